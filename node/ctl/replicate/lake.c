#include "node/ctl/replicate/lake.h"

#include <string.h>

#include "node/ctl/overview.h"

#define ACTION(name) SYNOD__ADMIN__WAIT_REQUEST__ACTION__##name
#define STATE(name) SYNOD__ADMIN__WAIT_RESPONSE__STATE__##name

int lake_check_empty(struct replicate *r,
		     const Synod__Admin__DefineResponse *plan)
{
	struct name_list filled = {0};
	bool has_other_keys = false;

	for (size_t i = 0; i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = plan->changes[i];

		if (strcmp(d->class_name, "overwrite") == 0 &&
		    (d->n_overwritten || d->n_deleted))
			name_list_add(&filled, d->table, &r->arena);
		has_other_keys |=
			strstr(d->text, "the load keeps any rows") != NULL;
	}
	if (filled.n == 0 && !has_other_keys)
		return 0;
	return ctl_error(
		r->c, ERR_REFUSED,
		"choose another namespace, drop these tables, or exclude them with --tables '!NAME'. "
		"To replace existing rows, use `synodctl config new`",
		"the target already has rows in %s%s",
		filled.n ? replicate_list(r, filled) : "some of the tables",
		r->phase == REPLICATE_PLANNING ? "; nothing was changed" : "");
}

static int ask_lake_step(struct ctl *c, const struct lake_wait *w,
			 Synod__Admin__WaitRequest__Action action)
{
	const struct ctl_due due = {
		.body_case = action == ACTION(PROGRESS)
				     ? SYNOD__ADMIN__RESPONSE__BODY_WAIT
				     : SYNOD__ADMIN__RESPONSE__BODY_DONE,
		.otherwise = "not a step of a wait"};
	Synod__Admin__WaitRequest body;

	synod__admin__wait_request__init(&body);
	body.action = action;
	body.sync = ctl_text(REPLICATE_SYNC);
	body.token = w->token;
	body.index = w->index;
	const int rc = ctl_ask(c, &body.base, &due);

	/* An election must not end the replication. */
	c->failure.is_set = false;
	return rc;
}

const char *lake_find_wait(struct replicate *r, struct lake_wait *w)
{
	struct ctl *c = r->c;

	if (ask_lake_step(c, w, ACTION(PROGRESS)))
		return c->failure.text;
	const Synod__Admin__WaitResponse *progress = c->response->wait;

	if (progress->state == STATE(COPYING))
		*w = (struct lake_wait){0};
	if (progress->state == STATE(BLOCKED))
		return progress->index ? ""
				       : "an operator; see synodctl status";
	if (progress->state != STATE(READY))
		return progress->text;
	if (w->index)
		return "";
	if (ask_lake_step(c, w, w->token ? ACTION(FLUSH) : ACTION(MARK)))
		return c->failure.text;
	*(w->token ? &w->index : &w->token) = c->response->done->index;
	return "the source";
}

int lake_catch_up(struct replicate *r, uint64_t *checkpoint)
{
	struct overview o = {0};
	int rc = replicate_catch_up(r);

	rc = rc ? rc : overview_ask(r->c, OVERVIEW_ANYONE, &o);
	const Synod__Admin__TaskInfo *task =
		rc ? NULL : overview_task(&o, REPLICATE_SYNC "/target/apply");

	if (task)
		*checkpoint = task->applied_index;
	overview_clear(&o);
	return rc;
}
