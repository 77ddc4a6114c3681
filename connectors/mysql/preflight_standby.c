/* Checks the replica of option `standby`. A problem does not block the plan,
 * because loads and verifications can read the primary. */
#include "connectors/mysql/preflight.h"
#include "connectors/mysql/standby.h"

/* The grant reaches the replica through replication. */
static const char *write_monitor_grant(const struct my_preflight *p)
{
	const struct my_flavour *f = &p->session->flavour;
	struct sql grant = {0};

	sql_add(&grant, "GRANT %s%s ON *.* TO ", my_flavour_monitor(f),
		f->is_mariadb ? ", SLAVE MONITOR" : "");
	my_preflight_put_account(p, &grant);
	sql_add(&grant, ";");
	return sql_finish(&grant, p->findings->arena);
}

void my_preflight_standby(const struct my_preflight *p)
{
	const struct my_session_spec spec = {.options = p->options,
					     .name = "synod"};
	struct my_standby s = {0};
	struct err why = {0};
	const char *repair = NULL;

	if (!p->options->standby.text[0])
		return;
	if (my_standby_open(&s, &spec, p->session, &why) == 0 &&
	    my_standby_await(&s, CONNECTOR_QUICK_MS, &why) == ERR_PERMISSION)
		repair = write_monitor_grant(p);
	/* The plan waits for a shorter time than a reader. */
	const bool is_only_behind = why.code == ERR_BUSY && s.pending.gtids;

	my_standby_close(&s);
	if (why.code)
		connector_find(p->findings, false, NULL, repair, "%s%s",
			       is_only_behind ? "" : STANDBY_PLAN_FALLBACK,
			       why.text);
}
