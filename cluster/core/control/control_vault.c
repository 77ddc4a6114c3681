/* The entries about secrets (vault.h). */
#include "cluster/core/control/control_internal.h"
#include "cluster/core/security/vault.h"

void control_take_recipient(struct control_turn *t,
			    const Synod__Command__Recipient *in)
{
	struct err e = {0};

	if (vault_take_recipient(t->kv, in, &e))
		control_refuse(t, e.code, "%s", e.text);
	else
		t->changed |= CONTROL_CHANGED_MEMBERS;
}

void control_take_secret(struct control_turn *t,
			 const Synod__Command__Secret *in)
{
	const bool is_set = in->action == SYNOD__COMMAND__SECRET__ACTION__SET;
	const struct control_note note = {.type = is_set ? "secret_set"
							 : "secret_removed",
					  .time_us = in->time_us};
	struct err e = {0};

	if (vault_take_secret(t->kv, catalog_definition(t->c->catalog), in,
			      &e)) {
		control_refuse(t, e.code, "%s", e.text);
		return;
	}
	if (is_set || in->action == SYNOD__COMMAND__SECRET__ACTION__REMOVE)
		control_say(t, &note, "%s", in->name);
	t->changed |= CONTROL_CHANGED_MEMBERS;
}
