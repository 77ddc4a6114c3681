/* Rows that a group removes without naming them, by a TRUNCATE or by a foreign
 * key's cascade, while the target's capture may have missed writes. They are
 * read and reported first, as overwrite.c does for the rows of a change. */
#include "base/map.h"
#include "cluster/core/scrub.h"
#include "node/task/apply/conflict/cascade.h"
#include "node/task/apply/conflict/overwrite.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/reconcile/rules.h"
#include "proto/level.h"

static const connection_set ALL_SIDES = ~(connection_set)0;

static void report_taken(struct apply *a, const struct apply_row *row,
			 const struct overwritten *report)
{
	enum { NTH_FIRST = 1 << 30 }; /* after all rows of an entry */

	if (overwrite_note_report(a, row, report))
		dlq_report_overwrite(a, (size_t)(row - a->group.rows),
				     NTH_FIRST +
					     a->conflict->overwrite.n_taken++ %
						     NTH_FIRST,
				     report, a->conflict->overwrite.read_index);
}

static bool is_passing(int rc)
{
	return rc == ERR_NETWORK || rc == ERR_TIMEOUT || rc == ERR_CLOSED;
}

static void warn_of_truncate(struct apply *a, const struct apply_row *row)
{
	task_event(
		a->ports, "truncate_unverified", NULL,
		"%.64s: applying a TRUNCATE to table %.64s while its capture may have missed writes; "
		"the table is too large for the conflict journal, "
		"so only a backup has rows from such writes; "
		"keep your latest backup of that table",
		catalog_name(a->spec->catalog, apply_connection(a), ""),
		row->table->side->table);
}

/*
 * The target cannot report truncated rows as newer, so any problem of its
 * capture counts as a risk at once.
 */
static enum overwrite_risk risk_of_truncate(struct overwrite_check *c,
					    const struct apply_row *row)
{
	const struct task_ports *p = c->a->ports;
	const enum overwrite_risk risk = overwrite_risk_of_row(c, row);

	if (risk != RISK_NONE || !row->table->is_two_way ||
	    !row->table->side->is_source)
		return risk;
	return p->is_captured(p->ctx) ? RISK_NONE : RISK_UNPROVEN;
}

/* A target that logs before images reports the rows itself, because there it is
 * a DELETE. */
bool overwrite_is_unlogged_truncate(const struct apply *a,
				    const struct apply_row *row)
{
	return row->change.op == CHANGE_TRUNCATE &&
	       row->table->side->is_source &&
	       !(catalog_table(a->spec->catalog, row->change.table_id)
			 ->log_overwrites &
		 catalog_bit(apply_connection(a)));
}

/* Only a small table is read. A row that the target has called newer may be the
 * only sign of a capture that hangs, but is too common for a warning. */
static int report_truncate(struct overwrite_check *c, size_t at, struct err *e)
{
	struct apply *a = c->a;
	const struct apply_row *row = &a->group.rows[at];
	const enum overwrite_risk risk = risk_of_truncate(c, row);
	struct overwritten report = {.origin = overwrite_origin_of_risk(risk)};
	struct bytes key = {0};
	struct err why = {0};
	const bool is_suspected = risk == RISK_NONE && row->table->is_two_way &&
				  a->conflict->overwrite.suspects;

	if ((risk < RISK_UNPROVEN && !is_suspected) ||
	    !overwrite_is_unlogged_truncate(a, row))
		return 0;
	struct map *rows = map_new();
	const int rc = truncate_read_rows(a, row->table, rows, &why);

	while (rc == 0 &&
	       map_seek(rows, key, key.len > 0, &key, &report.existing))
		report_taken(a, row, &report);
	map_free(rows);
	if (is_passing(rc))
		return err_copy(e, &why);
	if (rc && !is_suspected)
		warn_of_truncate(a, row);
	return 0;
}

int overwrite_report_truncates(struct overwrite_check *c, struct err *e)
{
	const struct group *g = &c->a->group;
	int rc = 0;

	for (size_t i = c->first; i < g->n_complete && rc == 0; i++)
		if (!g->is_excluded[i] &&
		    g->rows[i].change.op == CHANGE_TRUNCATE)
			rc = report_truncate(c, i, e);
	return rc;
}

static enum overwrite_risk risk_of_child(struct overwrite_check *c,
					 const struct apply_row *deleted,
					 uint32_t table_id)
{
	const enum overwrite_risk parent = overwrite_risk_of_row(c, deleted);
	const enum overwrite_risk child = overwrite_risk_of(c, table_id);
	const enum overwrite_risk most = parent > child ? parent : child;

	return most > c->any_risk ? most : c->any_risk;
}

static bool is_child_wanted(void *ctx, const struct apply_row *deleted,
			    const struct connector_table *child)
{
	return child->is_two_way && child->side->is_source &&
	       risk_of_child(ctx, deleted, child->table->id) >= RISK_UNPROVEN;
}

static void report_child(void *ctx, const struct apply_row *deleted,
			 const struct change *child)
{
	struct overwrite_check *c = ctx;
	const enum overwrite_risk risk =
		risk_of_child(c, deleted, child->table_id);

	report_taken(c->a, deleted,
		     &(struct overwritten){
			     .existing = child->whole,
			     .origin = overwrite_origin_of_risk(risk)});
}

/*
 * Returns the risk for rows that a cascade deletes. The target cannot report a
 * child as newer, so any problem of its capture counts at once. A gap on any
 * side counts too, because the delete may come from a conflict resolution.
 */
static enum overwrite_risk find_any_risk(const struct apply *a)
{
	for (size_t i = 0; i < a->tables.n; i++)
		if (overwrite_has_source_gap(a, a->tables.list[i].table->id,
					     ALL_SIDES))
			return RISK_SOURCE;
	return a->ports->is_captured(a->ports->ctx) ? RISK_NONE : RISK_UNPROVEN;
}

/*
 * A quick check that parses each side's position once. Checking the risk of
 * each table would parse it once per table.
 */
static bool may_have_risk(const struct overwrite_check *c)
{
	const struct apply *a = c->a;

	return c->is_capture_unproven ||
	       !a->ports->is_captured(a->ports->ctx) ||
	       task_has_gap(a->spec, a->ports, 0, ALL_SIDES);
}

static bool has_risky_delete(struct overwrite_check *c)
{
	const struct group *g = &c->a->group;
	size_t i = c->first;

	while (i < g->n_complete &&
	       (g->is_excluded[i] || g->rows[i].change.op != CHANGE_DELETE))
		i++;
	if (i == g->n_complete)
		return false;
	const bool is_replayed = g->rows[i].index <= c->a->lost;

	if (!is_replayed && !may_have_risk(c))
		return false;
	c->any_risk = find_any_risk(c->a);
	return is_replayed || c->any_risk != RISK_NONE ||
	       overwrite_has_any_risk(c);
}

int overwrite_report_cascades(struct overwrite_check *c, struct err *e)
{
	const struct cascade_sink sink = {c, is_child_wanted, report_child};
	struct apply *a = c->a;
	struct err why = {0};

	if (a->spec->level < LEVEL_RECONCILE || !has_risky_delete(c) ||
	    !reconcile_obeys(a->spec, RECONCILE_JOURNAL_CASCADES))
		return 0;
	const int rc = cascade_read(a, c->first, &sink, &why);

	if (is_passing(rc))
		return err_copy(e, &why);
	if (rc)
		task_event(
			a->ports, "cascade_unverified", NULL,
			"%.64s: deleting rows during a resynchronization; "
			"rows that a foreign key deletes with them are not all in the conflict journal, "
			"so keep your latest backup: %.80s",
			catalog_name(a->spec->catalog, apply_connection(a), ""),
			SCRUB(a->spec->catalog, &why));
	return 0;
}
