#include "connectors/mysql/preflight.h"

#include "connectors/common/constraint/replica_mode.h"
#include "connectors/mysql/after.h"
#include "connectors/mysql/foreign.h"
#include "proto/definition.pb-c.h"

bool my_preflight_is_source(const struct my_preflight *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->tables[i].side->is_source)
			return true;
	return p->n == 0;
}

bool my_preflight_is_target(const struct my_preflight *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->tables[i].side->is_target)
			return true;
	return p->n == 0;
}

/* Replica mode needs no privilege here. MariaDB opens all tables to list the
 * keys that reference ours, so that is done only if the mode would gain
 * something. */
static int check_replica_mode(const struct my_preflight *p, bool has_keys,
			      struct err *e)
{
	struct replica_mode_check c = {p->tables, p->n, p->findings};
	const struct apply_referrers to = {&c, replica_mode_take_key};

	if (!replica_mode_is_relevant(&c))
		return 0;
	if (has_keys)
		return my_foreign_referrers(p->session, p->options->database,
					    &to, e);
	connector_find(
		p->findings, false, NULL, NULL,
		"no replicated table has a foreign key, so replica mode gains nothing, "
		"and it skips the keys of any other table that references them");
	connector_find_label(p->findings, FINDING_IF_REPLICA);
	return 0;
}

int my_preflight_check(const struct my_preflight *p, struct err *e)
{
	int rc = my_preflight_server(p, e);
	bool has_keys = false;

	if (rc)
		return rc;
	my_preflight_standby(p);
	for (size_t i = 0; i < p->n; i++) {
		if (connector_is_only_read(&p->tables[i]))
			continue;
		rc = my_preflight_table(p, &p->tables[i], e);
		if (rc < 0)
			return rc;
		/* A table that Synod has created may get its keys after the
		 * load. */
		has_keys |= rc > 0 || p->tables[i].side->is_created;
	}
	rc = check_replica_mode(p, has_keys, e);
	return rc ? rc : my_after_check(p, e);
}
