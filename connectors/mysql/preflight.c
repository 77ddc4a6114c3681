#include "connectors/mysql/preflight.h"

#include "connectors/common/constraint/replica_mode.h"
#include "connectors/mysql/after.h"
#include "connectors/mysql/foreign.h"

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

/* Replica mode needs no privilege here. */
static int check_replica_mode(const struct my_preflight *p, struct err *e)
{
	struct replica_mode_check c = {p->tables, p->n, p->findings};
	const struct apply_referrers to = {&c, replica_mode_take_key};

	return replica_mode_is_relevant(&c)
		       ? my_foreign_referrers(p->session, p->options->database,
					      &to, e)
		       : 0;
}

int my_preflight_check(const struct my_preflight *p, struct err *e)
{
	int error = my_preflight_server(p, e);

	if (!error)
		my_preflight_standby(p);
	for (size_t i = 0; i < p->n && !error; i++)
		if (!connector_is_only_read(&p->tables[i]))
			error = my_preflight_table(p, &p->tables[i], e);
	if (!error)
		error = check_replica_mode(p, e);
	return error ? error : my_after_check(p, e);
}
