/*
 * Reports the rows that a group removes or changes without naming them, by a
 * TRUNCATE or by a foreign key's action, while the target's capture may have
 * missed writes. overwrite.c does the same for the rows that a change names.
 *
 * A cascade walk finds them. It continues over as many steps of the task as it
 * needs, and the ledger takes each step's reports before the next one reads
 * more. The group is written after the last.
 */
#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/security/scrub.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/conflict/overwrite.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/target/target.h"
#include "node/task/cascade/cascade_walk.h"
#include "node/task/convert.h"
#include "node/task/reconcile/rules.h"
#include "node/task/table_keys.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

enum {
	STEP_REPORTS = 2000,
	STEP_BYTES = 4 << 20,
	STEP_US = 100 * 1000,
	/* The reports of one transaction may fill this fraction of a store. */
	QUOTA_DIVISOR = 8,
	REPORT_BYTES = 128,  /* about what a report takes besides its row */
	NTH_FIRST = 1 << 30, /* after all rows of an entry */
	GRAPH_US = 60 * 1000 * 1000, /* lifetime of the cached foreign keys */
};

static const connection_set ALL_SIDES = ~(connection_set)0;

/* A delete or a TRUNCATE of the group. */
struct removal {
	size_t row;
	enum overwrite_risk risk;
};

struct indirect {
	struct cascade_graph graph;
	int64_t expires_us; /* of its edges; 0 if they were not read */
	struct reader_cache readers;
	uint64_t bytes_max; /* of the reports of one transaction */

	/* The rest is set during a walk, which is for this many rows. */
	struct cascade_walk *walk;
	size_t n_checked;
	struct cascade_write *writes;
	struct removal *removals; /* one for each write */
	size_t n_writes;
	/* For each replicated table, the least risk of a row that a cascade
	 * deletes there. */
	enum overwrite_risk *risks;
	bool has_warned;
};

static void end_walk(struct indirect *x)
{
	cascade_walk_free(x->walk);
	reader_cache_close(&x->readers);
	free(x->writes);
	free(x->removals);
	free(x->risks);
	x->walk = NULL;
	x->writes = NULL;
	x->removals = NULL;
	x->risks = NULL;
	x->n_writes = 0;
	x->has_warned = false;
}

void overwrite_close_indirect(struct apply *a)
{
	struct indirect *x = a->conflict->overwrite.indirect;

	if (!x)
		return;
	end_walk(x);
	cascade_graph_clear(&x->graph);
	free(x);
	a->conflict->overwrite.indirect = NULL;
}

bool overwrite_has_indirect(struct apply *a)
{
	struct indirect *x = a->conflict->overwrite.indirect;

	/* The group may have been discarded, and its keys with it. */
	if (x && x->walk && x->n_checked != a->group.n_checked)
		end_walk(x);
	return x && x->walk;
}

static bool is_captured_table(const struct connector_table *t)
{
	return t->is_two_way && t->side->is_source;
}

/* -- warnings -------------------------------------------------------------- */
static void warn_of_cascade(struct apply *a, const char *why)
{
	task_event(
		a->ports, "cascade_unverified", NULL,
		"%.64s: deleting rows during a resynchronization; "
		"rows that a foreign key deletes or changes are not all in the conflict journal, "
		"so keep your latest backup: %.80s",
		catalog_name(a->spec->catalog, apply_connection(a), ""), why);
}

static void raise_unjournaled(struct apply *a, uint32_t table_id)
{
	notice_raise(
		a, table_id,
		"a delete or TRUNCATE was applied during a resynchronization, "
		"and the conflict journal may lack some of the rows that it removed or changed; "
		"keep your latest backup");
}

/* A capture that is only unproven usually turns out to have missed nothing. So
 * this leaves the notice to the ledger, which raises it if a gap precedes the
 * echo of this row of the group. The report's key has no meaning. */
static void report_unjournaled(struct apply *a, const struct connector_table *t,
			       size_t cause)
{
	const struct value no_key = {.state = VALUE_SET, .type = VALUE_TEXT};
	struct overwrite *o = &a->conflict->overwrite;
	struct value_buf key = {0}, absent = {0};

	if (a->spec->level < LEVEL_GUARDED_WRITES || !is_captured_table(t))
		return;
	change_key(&key, &no_key, 1);
	change_encode(&absent,
		      &(struct change_row){.op = CHANGE_ABSENT,
					   .table_id = t->table->id,
					   .key = value_buf_view(&key)});
	const struct overwritten report = {
		.existing = value_buf_view(&absent),
		.result = value_buf_view(&absent),
		.origin = overwrite_origin_of_risk(RISK_UNPROVEN)};

	if (overwrite_note_report(a, &a->group.rows[cause], &report))
		dlq_report_overwrite(a, cause,
				     NTH_FIRST + o->n_taken++ % NTH_FIRST,
				     &report, o->read_index);
	value_buf_free(&absent);
	value_buf_free(&key);
}

static bool is_gap_certain(const struct apply *a, const struct cascade_row *row)
{
	const struct indirect *x = a->conflict->overwrite.indirect;

	for (size_t i = 0; i < x->n_writes; i++)
		if (x->removals[i].risk >= RISK_SOURCE)
			return true;
	for (size_t i = 0; row->edge && i < a->tables.n; i++)
		if (x->risks[i] >= RISK_SOURCE)
			return true;
	return false;
}

/* Says once for each walk that rows like this one are not reported. */
static void warn_of_row(struct apply *a, const struct cascade_row *row,
			const char *why)
{
	struct indirect *x = a->conflict->overwrite.indirect;
	bool is_truncate = false, is_at_risk = false;

	for (size_t i = 0; !row->edge && i < x->n_writes; i++) {
		if (x->writes[i].kind != CASCADE_TRUNCATE ||
		    x->writes[i].table != row->table)
			continue;
		is_truncate = true;
		is_at_risk |= x->removals[i].risk != RISK_NONE;
	}
	/* A mere suspicion is too common for a warning. */
	if (x->has_warned || (is_truncate && !is_at_risk))
		return;
	x->has_warned = true;
	const size_t place =
		row->table < a->tables.n ? row->table : x->writes[0].table;

	if (is_gap_certain(a, row))
		raise_unjournaled(a, a->tables.list[place].table->id);
	else
		report_unjournaled(a, &a->tables.list[place],
				   x->removals[0].row);
	if (!is_truncate) {
		warn_of_cascade(a, why);
		return;
	}
	task_event(
		a->ports, "truncate_unverified", NULL,
		"%.64s: applying a TRUNCATE to table %.64s while its capture may have missed writes; "
		"its rows are not all in the conflict journal, "
		"so keep your latest backup: %.80s",
		catalog_name(a->spec->catalog, apply_connection(a), ""),
		x->graph.looks[row->table].name, why);
}

/* -- which writes ---------------------------------------------------------- */
static enum overwrite_risk higher_risk(enum overwrite_risk a,
				       enum overwrite_risk b)
{
	return a > b ? a : b;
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

	if (risk != RISK_NONE || !is_captured_table(row->table))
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

/* A row that the target has called newer may be the only sign of a capture that
 * hangs. */
static bool is_risky_truncate(struct overwrite_check *c,
			      const struct apply_row *row)
{
	if (!overwrite_is_unlogged_truncate(c->a, row))
		return false;
	const enum overwrite_risk risk = risk_of_truncate(c, row);

	return risk >= RISK_UNPROVEN ||
	       (risk == RISK_NONE && row->table->is_two_way &&
		c->a->conflict->overwrite.suspects);
}

/* A key change is not a delete, because the referencing rows follow the new
 * key.
 */
static bool is_delete(const struct apply_row *row)
{
	const struct change *c = &row->change;

	return c->op == CHANGE_DELETE && c->key.len && !c->heir.len;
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
	const struct target_group *g = &c->a->group;
	size_t i = c->first;

	while (i < g->n_complete &&
	       (g->is_excluded[i] || g->rows[i].change.op != CHANGE_DELETE))
		i++;
	if (i == g->n_complete)
		return false;
	return g->rows[i].index <= c->a->lost ||
	       (may_have_risk(c) && (find_any_risk(c->a) != RISK_NONE ||
				     overwrite_has_any_risk(c)));
}

static bool has_risky_truncate(struct overwrite_check *c)
{
	const struct target_group *g = &c->a->group;

	for (size_t i = c->first; c->has_truncate && i < g->n_complete; i++)
		if (!g->is_excluded[i] && is_risky_truncate(c, &g->rows[i]))
			return true;
	return false;
}

/* Returns the highest risk of the writes. */
static enum overwrite_risk list_writes(struct overwrite_check *c,
				       struct indirect *x)
{
	const struct task_tables *tables = &c->a->tables;
	const struct target_group *g = &c->a->group;
	enum overwrite_risk most = RISK_NONE;

	x->writes = mem_zero(g->n_complete, sizeof *x->writes);
	x->removals = mem_zero(g->n_complete, sizeof *x->removals);
	for (size_t i = c->first; i < g->n_complete; i++) {
		const struct apply_row *row = &g->rows[i];
		const struct connector_table *t =
			task_tables_find(tables, row->change.table_id);

		if (!t || g->is_excluded[i] ||
		    !(is_delete(row) || is_risky_truncate(c, row)))
			continue;
		const enum overwrite_risk risk =
			is_delete(row) ? overwrite_risk_of_row(c, row)
				       : risk_of_truncate(c, row);

		x->removals[x->n_writes] = (struct removal){i, risk};
		x->writes[x->n_writes++] = (struct cascade_write){
			is_delete(row) ? CASCADE_DELETE : CASCADE_TRUNCATE,
			(size_t)(t - tables->list), row->change.key};
		most = higher_risk(most, risk);
	}
	return most;
}

/* -- starting a walk ------------------------------------------------------- */
/* Any delete of the group may cascade. */
static void warn_of_unknown_keys(struct apply *a, const char *why)
{
	const struct target_group *g = &a->group;
	const bool is_certain = find_any_risk(a) == RISK_SOURCE;
	const struct connector_table *last = NULL;

	warn_of_cascade(a, why);
	for (size_t i = 0; i < g->n_complete; i++) {
		if (g->is_excluded[i] || !is_delete(&g->rows[i]) ||
		    g->rows[i].table == last)
			continue;
		last = g->rows[i].table;
		if (is_certain)
			raise_unjournaled(a, g->rows[i].change.table_id);
		else
			report_unjournaled(a, last, i);
	}
}

/* If the foreign keys cannot be read, the graph has no edges. */
static int refresh_graph(struct apply *a, struct indirect *x, struct err *e)
{
	const struct connector *k = a->spec->connector;
	struct cascade_graph *g = &x->graph;
	struct err why = {0};

	if (apply_now(a) < x->expires_us)
		return 0;
	cascade_graph_clear(g);
	cascade_graph_init(g, a->tables.list, a->tables.n);
	if (a->spec->level < LEVEL_RECONCILE || !k->read.find_by ||
	    !reconcile_obeys(a->spec, RECONCILE_JOURNAL_CASCADES))
		return 0;
	int rc = table_keys_list(a->spec, a->handle, &g->names, &why);

	if (rc == 0)
		rc = cascade_graph_describe(g, k, &a->spec->target, &why);
	if (overwrite_is_transient(rc))
		return err_copy(e, &why);
	if (rc) {
		warn_of_unknown_keys(a, SCRUB(a->spec->catalog, &why));
		return 0;
	}
	cascade_graph_link(g);
	x->expires_us = apply_now(a) + GRAPH_US;
	return 0;
}

static void start_walk(struct overwrite_check *c, struct indirect *x)
{
	const struct task_tables *tables = &c->a->tables;
	const enum overwrite_risk most = list_writes(c, x);
	const enum overwrite_risk any = find_any_risk(c->a);
	bool *is_wanted = mem_zero(x->graph.n_tables + 1, sizeof *is_wanted);

	x->risks = mem_zero(tables->n + 1, sizeof *x->risks);
	for (size_t i = 0; i < x->graph.edges.n; i++) {
		const size_t child = x->graph.edges.list[i].child;

		if (child >= tables->n ||
		    !is_captured_table(&tables->list[child]))
			continue;
		x->risks[child] = higher_risk(
			any,
			overwrite_risk_of(c, tables->list[child].table->id));
		is_wanted[child] =
			higher_risk(most, x->risks[child]) >= RISK_UNPROVEN;
	}
	x->n_checked = c->a->group.n_complete;
	x->walk = cascade_walk_new(
		&(struct cascade_setup){.graph = &x->graph,
					.readers = &x->readers,
					.writes = x->writes,
					.n_writes = x->n_writes,
					.is_wanted = is_wanted,
					.wants_causes = true});
	free(is_wanted);
}

/* More rows would only evict the earlier ones from the conflict journal. The
 * log and the state hold the reports until the transaction's echo arrives,
 * which a full store would prevent. */
static bool is_journal_full(const struct overwrite *o)
{
	return o->n_indirect > LIMIT_CONFLICTS ||
	       (o->indirect && o->indirect_bytes > o->indirect->bytes_max);
}

static uint64_t find_bytes_max(const struct apply *a)
{
	const struct task_stores s = task_stores(a->ports);
	const uint64_t quota =
		s.log.quota < s.state.quota ? s.log.quota : s.state.quota;

	return quota ? quota / QUOTA_DIVISOR : UINT64_MAX;
}

int overwrite_begin_indirect(struct overwrite_check *c, struct err *e)
{
	struct apply *a = c->a;
	struct overwrite *o = &a->conflict->overwrite;

	CHECK(!o->indirect || !o->indirect->walk);
	if (is_journal_full(o) ||
	    !(has_risky_truncate(c) || has_risky_delete(c)))
		return 0;
	if (!o->indirect) {
		o->indirect = mem_zero(1, sizeof *o->indirect);
		o->indirect->readers =
			(struct reader_cache){.connector = a->spec->connector,
					      .target = &a->spec->target};
	}
	if (refresh_graph(a, o->indirect, e))
		return e->code;
	o->indirect->bytes_max = find_bytes_max(a);
	start_walk(c, o->indirect);
	return 0;
}

/* -- reporting ------------------------------------------------------------- */
/* Encodes the row as a READ in the form of the log, as it is or as SET NULL
 * will leave it. A value that cannot be read is left out. */
static int encode_row(struct apply *a, const struct cascade_row *row,
		      bool is_cleared, struct value_buf *out, struct err *e)
{
	const Synod__Definition__Table *t = a->tables.list[row->table].table;
	const uint32_t n = row->before.n_values;
	struct value *values = mem_zero(n + 1, sizeof *values);

	for (uint32_t i = 0; i < n; i++)
		if (row->before.values[i].state != VALUE_UNREAD)
			values[i] = is_cleared && t->fields[i]->is_nullable
					    ? row->after[i]
					    : row->before.values[i];
	change_encode(out, &(struct change_row){.op = CHANGE_READ,
						.table_id = t->id,
						.key = row->before.key,
						.values = values,
						.n_values = n});
	free(values);
	return convert_change(a->convert, out, e);
}

/* Returns RISK_UNKNOWN if the row is not to be reported. Other tables are read
 * only because a cascade passes through them. */
static enum overwrite_risk risk_of_removed(const struct apply *a,
					   const struct cascade_row *row)
{
	const struct indirect *x = a->conflict->overwrite.indirect;
	const enum overwrite_risk cause = x->removals[row->write].risk;

	if (!row->before.values || row->table >= a->tables.n)
		return RISK_UNKNOWN;
	if (!row->edge)
		return cause;
	const enum overwrite_risk risk =
		higher_risk(cause, x->risks[row->table]);

	return row->before.is_in && risk >= RISK_UNPROVEN &&
			       is_captured_table(&a->tables.list[row->table])
		       ? risk
		       : RISK_UNKNOWN;
}

static void report_existing(struct apply *a, const struct cascade_row *row,
			    const struct overwritten *report)
{
	struct overwrite *o = &a->conflict->overwrite;
	const size_t cause = o->indirect->removals[row->write].row;

	if (!overwrite_note_report(a, &a->group.rows[cause], report))
		return;
	o->n_indirect++;
	o->indirect_bytes +=
		report->existing.len + report->result.len + REPORT_BYTES;
	if (is_journal_full(o))
		warn_of_row(a, row, "they are more than the journal can hold");
	else
		dlq_report_overwrite(a, cause,
				     NTH_FIRST + o->n_taken++ % NTH_FIRST,
				     report, o->read_index);
}

/* A source that logs the effects of SET NULL sends them as ordinary updates,
 * which overwrite.c has checked. */
static bool is_updated_by_group(const struct apply *a,
				const struct cascade_row *row)
{
	return overwrite_has_digest(
		a->conflict->overwrite.written,
		task_row_digest(a->tables.list[row->table].table->id,
				row->before.key));
}

static void report_row(struct apply *a, const struct cascade_row *row)
{
	const enum overwrite_risk risk = risk_of_removed(a, row);
	struct value_buf buf = {0}, result = {0};
	struct err why = {0};

	if (risk == RISK_UNKNOWN ||
	    (row->after && (row->is_repeated || is_updated_by_group(a, row))))
		return;
	if (row->after && row->edge->action == FOREIGN_KEY_SET_DEFAULT)
		warn_of_row(a, row, "the result of SET DEFAULT is not known");
	else if (encode_row(a, row, false, &buf, &why) ||
		 (row->after && encode_row(a, row, true, &result, &why)))
		warn_of_row(a, row, SCRUB(a->spec->catalog, &why));
	else
		report_existing(
			a, row,
			&(struct overwritten){
				.existing = value_buf_view(&buf),
				.result = value_buf_view(&result),
				.origin = overwrite_origin_of_risk(risk)});
	value_buf_free(&result);
	value_buf_free(&buf);
}

int overwrite_report_indirect(struct apply *a, struct err *e)
{
	const struct overwrite *o = &a->conflict->overwrite;
	struct indirect *x = o->indirect;

	if (!overwrite_has_indirect(a))
		return 0;
	const size_t n_end = o->n_indirect + STEP_REPORTS;
	const size_t end_bytes = o->indirect_bytes + STEP_BYTES;
	const int64_t end_us = apply_now(a) + STEP_US;

	do {
		struct cascade_row row;
		struct err why = {0};
		const int rc = cascade_walk_next(x->walk, &row, &why);

		if (overwrite_is_transient(rc))
			return err_copy(e, &why);
		if (rc < 0) {
			warn_of_row(a, &row, SCRUB(a->spec->catalog, &why));
			cascade_walk_skip(x->walk);
		}
		if (rc == CASCADE_ROW)
			report_row(a, &row);
		if (rc == CASCADE_END || is_journal_full(o))
			end_walk(x);
	} while (x->walk && o->n_indirect < n_end &&
		 o->indirect_bytes < end_bytes && apply_now(a) < end_us);
	if (x->walk)
		stall_note_work(&a->stall);
	return 0;
}
