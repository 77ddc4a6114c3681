#include "bench/args_workload.h"

#include "bench/args_value.h"
#include "bench/workload.h"

enum { RTT_MS_MAX = 1000, REJECT_EVERY_MIN = 10, REJECT_EVERY_MAX = 1000000 };

int args_set_workload(struct args *a, const char *value, struct err *e)
{
	a->workload = workload_find(value);
	if (a->workload)
		return 0;
	return err_set(
		e, ERR_INVALID,
		"--workload %s: expected forum, pgbench, shop, tpcc or sysbench",
		value);
}

int args_set_rtt(struct args *a, const char *value, struct err *e)
{
	if (count_read(value, &a->rtt_ms) && a->rtt_ms <= RTT_MS_MAX)
		return 0;
	return err_set(e, ERR_INVALID,
		       "--rtt %s: expected 0 to %d milliseconds", value,
		       RTT_MS_MAX);
}

int args_set_reject(struct args *a, const char *value, struct err *e)
{
	if (count_read(value, &a->reject_every) &&
	    a->reject_every >= REJECT_EVERY_MIN &&
	    a->reject_every <= REJECT_EVERY_MAX)
		return 0;
	return err_set(e, ERR_INVALID, "--reject-every %s: expected %d to %d",
		       value, REJECT_EVERY_MIN, REJECT_EVERY_MAX);
}

/* An option that applies only to the default table, or NULL. */
static const char *find_misfit(const struct args *a)
{
	if (a->has_per_transaction)
		return "--per-transaction";
	if (a->stall_every)
		return "--stall-every";
	return a->n_tables ? "--tables" : NULL;
}

int args_resolve_workload(struct args *a, struct err *e)
{
	const struct workload *w = a->workload;
	const bool rows_need_workload = a->scenario == SCENARIO_DRAIN ||
					a->scenario == SCENARIO_LATENCY ||
					a->scenario == SCENARIO_TWOWAY;

	if (a->reject_every && !(w && w->rejects.table))
		return err_set(e, ERR_INVALID,
			       "--reject-every requires --workload shop");
	if (!w && a->has_rows && rows_need_workload)
		return err_set(e, ERR_INVALID, "--rows requires --workload");
	if (!w)
		return 0;
	if (find_misfit(a))
		return err_set(e, ERR_INVALID,
			       "%s cannot be combined with --workload",
			       find_misfit(a));
	if (w->kind == SIDE_MARIADB && a->has_rival &&
	    a->rival == RELAY_PGLOGICAL)
		return err_set(
			e, ERR_INVALID,
			"--vs pglogical requires PostgreSQL, and --workload %s runs on MariaDB",
			w->name);
	if (!a->has_rows && rows_need_workload)
		a->n_rows = w->n_rows;
	return 0;
}
