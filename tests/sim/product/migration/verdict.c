/* Compares the sites and the events with what the writers did. */
#include <stdarg.h>
#include <stdio.h>

#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/ledger/row/skipped.h"
#include "proto/definition.pb-c.h"
#include "proto/resend.h"
#include "tests/sim/product/migration/migration.h"
#include "tests/sim/product/reconcile/place.h"

/* Valid until the next call with this buffer. */
__attribute__((format(printf, 2, 3))) static const char *
describe(char buf[WORLD_WHY], const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(buf, WORLD_WHY, fmt, ap);
	va_end(ap);
	return buf;
}

/* -- events ---------------------------------------------------------------- */
/* NULL: the event target has all writes to the table. */
static const struct site_write *next_write(struct migration *m, uint32_t table)
{
	const struct site *source = &m->sites[1];
	struct event_cursor *at = &m->cursors[table];

	for (; at->transaction < source->n; at->transaction++, at->write = 0) {
		const struct site_transaction *t =
			&source->stream[at->transaction];

		for (; at->write < t->n; at->write++)
			if (t->writes[at->write].table == table)
				return &t->writes[at->write];
	}
	return NULL;
}

static const char *compare_columns(const struct apply_row *row,
				   const struct site_write *write)
{
	const struct connector_table *t = apply_row_version(row);
	bool is_seen[SITE_COLUMNS] = {false};

	for (size_t i = 0; i < t->table->n_fields; i++) {
		if (t->table->fields[i]->is_retired)
			continue;
		const uint32_t c =
			site_find_column(write->layout, t->side->columns[i]);

		if (c == SITE_COLUMNS || is_seen[c])
			return "has a column that the table did not have";
		is_seen[c] = true;
		if (!site_key(&write->after) || row->change.op == CHANGE_DELETE)
			continue;
		if (i < row->change.n_values && value_is_told(&row->values[i])
			    ? site_cell(&row->values[i]) !=
				      write->after.cells[c]
			    : !write->is_partial ||
				      write->before.cells[c] !=
					      write->after.cells[c])
			return "has a wrong or missing value";
	}
	for (uint32_t c = 0; c < SITE_COLUMNS; c++)
		if (write->layout->columns[c].id && !is_seen[c])
			return "lacks a column that the table had";
	return NULL;
}

/* A key change is a delete and an insert. */
static const char *compare_event(struct migration *m, uint32_t table,
				 const struct apply_row *row)
{
	const struct site_write *write = next_write(m, table);
	struct event_cursor *at = &m->cursors[table];
	const struct change *c = &row->change;

	if (!write || c->op == CHANGE_READ || c->op == CHANGE_ABSENT)
		return "was not written by an application";
	const uint32_t from = site_key(&write->before);
	const uint32_t to = site_key(&write->after);
	const bool is_delete = from && from != to && !at->is_second_half;

	at->is_second_half = is_delete && to;
	at->write += !at->is_second_half;
	if (is_delete != (c->op == CHANGE_DELETE) ||
	    site_decode_key(c->key) != (is_delete ? from : to))
		return "is not the next change of its table";
	if (!is_delete && c->is_insert != (from != to))
		return "confuses an insert with an update";
	return compare_columns(row, write);
}

void verdict_event(struct world *w, const struct apply_row *row)
{
	const uint32_t table = site_table_of(row->change.table_id);
	const uint32_t key = site_decode_key(row->change.key);

	world_trace(w, "event %s row %u/%u of entry %llu",
		    change_op_name(row->change.op), table, key,
		    (unsigned long long)row->index);
	uint32_t *version = &w->migration->consumed[table][key];

	if (row->change.n_values == 0)
		*version = 0;
	else if (value_is_told(&row->values[COLUMN_VERSION]))
		*version = site_cell(&row->values[COLUMN_VERSION]);
	if (!w->migration->is_loaded || w->counts.purges)
		return;
	const char *flaw = compare_event(w->migration, table, row);

	w->counts.events++;
	if (flaw)
		world_bad(w, "wrong event: row %u/%u %s", table, key, flaw);
}

/* After a lost position, single changes are missing, but a consumer must still
 * end up with the last version of each row, and without the deleted ones. */
static const char *compare_consumer(struct world *w, uint32_t table)
{
	static char text[WORLD_WHY];
	struct migration *m = w->migration;

	if (!w->counts.purges && next_write(m, table))
		return "lost event: a change was never published";
	for (uint32_t key = 1; key <= SITE_KEYS; key++) {
		const uint32_t expected =
			m->expected[table].rows[key].cells[COLUMN_VERSION];

		if (m->consumed[table][key] != expected)
			return describe(text,
					"lost event: row %u/%u has version %u "
					"at the consumer, not %u",
					table, key, m->consumed[table][key],
					expected);
	}
	return NULL;
}

/* -- rows ------------------------------------------------------------------ */
static bool has_value(struct bytes image, uint32_t value)
{
	struct value values[SITE_FIELDS_MAX];
	struct change c;

	if (change_decode(image, &c) || change_values(&c, values))
		return false;
	for (uint32_t i = COLUMN_FIRST_PLAIN; i < c.n_values; i++)
		if (value_is_told(&values[i]) && site_cell(&values[i]) == value)
			return true;
	return false;
}

static bool is_journaled(const struct world *w, uint32_t value)
{
	struct ledger_conflict c = {0};

	while (ledger_next_conflict(&world_leader(w)->kv, c.id + 1, &c))
		if (has_value(c.a.change, value) ||
		    has_value(c.b.change, value))
			return true;
	return false;
}

static bool is_value_of(const struct expected_table *x, uint32_t column,
			uint32_t value)
{
	return value == 0 || value == x->layout.columns[column].preset ||
	       (value < MIGRATION_VALUES &&
		x->standing[value].column == column) ||
	       (x->restored_from[column] &&
		is_value_of(x, x->restored_from[column], value));
}

/* Is this value right although it is not the last one that was written? */
static bool is_alternative(const struct migration *m, uint32_t table,
			   uint32_t key, uint32_t column, uint32_t value)
{
	const struct expected_table *x = &m->expected[table];
	const enum row_class kind = migration_row_class(m, key);
	const uint32_t author = x->authors[key].cells[column];

	if (kind == ROW_CONTESTED || column < MIGRATION_FIRST_COLUMNS)
		return kind == ROW_CONTESTED;
	if (!author)
		return x->restored_from[column] &&
		       is_value_of(x, x->restored_from[column], value);
	/* The only copy of the last value may have been dropped unread. */
	if (!m->sites[author].tables[table].layout->columns[column].id)
		return is_value_of(x, column, value);
	/* A backfilled value has no commit time, so any of several concurrent
	 * writes may win. find_unjournaled checks the others. */
	return kind == ROW_SHARED && value < MIGRATION_VALUES &&
	       x->standing[value].key == key &&
	       x->standing[value].column == column;
}

/* A value of an added column that no writer has replaced must be in its row or
 * in the conflict journal. */
static const char *find_unjournaled(const struct world *w, uint32_t table)
{
	static char text[WORLD_WHY];
	const struct migration *m = w->migration;
	const struct expected_table *x = &m->expected[table];

	for (uint32_t value = 1; value <= m->last_value; value++) {
		const uint32_t key = x->standing[value].key;
		const uint32_t column = x->standing[value].column;
		bool is_lost = column >= MIGRATION_FIRST_COLUMNS &&
			       migration_row_class(m, key) == ROW_SHARED &&
			       site_key(&x->rows[key]);

		for (uint32_t id = 1; id <= m->n_sites; id++) {
			const struct site_table *t =
				&m->sites[id].tables[table];

			is_lost &= t->layout->columns[column].id &&
				   t->rows[key].cells[column] != value;
		}
		if (is_lost && !is_journaled(w, value))
			return describe(text,
					"lost value: row %u/%u had %u, which "
					"is in no journal",
					table, key, value);
	}
	return NULL;
}

/* If several values are right, the first site that has the column chooses. */
static uint32_t expected_cell(const struct migration *m, uint32_t table,
			      uint32_t key, uint32_t column)
{
	const struct site *s = &m->sites[1];

	while (!s->tables[table].layout->columns[column].id)
		s++;
	const uint32_t value = s->tables[table].rows[key].cells[column];

	return is_alternative(m, table, key, column, value)
		       ? value
		       : m->expected[table].rows[key].cells[column];
}

static const char *name_difference(uint32_t column, uint32_t expected)
{
	if (column == COLUMN_KEY)
		return expected ? "lost row" : "revived row";
	return column == COLUMN_COUNTER ? "wrong counter" : "wrong value";
}

static const char *compare_row(const struct site *s, uint32_t table,
			       uint32_t key)
{
	static char text[WORLD_WHY];
	const struct migration *m = s->w->migration;
	const struct site_table *t = &s->tables[table];

	for (uint32_t c = 0; c < SITE_COLUMNS; c++) {
		if (!t->layout->columns[c].id)
			continue;
		const uint32_t expected = expected_cell(m, table, key, c);

		if (t->rows[key].cells[c] != expected)
			return describe(
				text,
				"%s: row %u/%u has %s=%u on site %u, not %u",
				migration_row_class(m, key) == ROW_CONTESTED
					? "sites differ"
					: name_difference(c, expected),
				table, key, t->layout->columns[c].name,
				t->rows[key].cells[c], s->id, expected);
	}
	return NULL;
}

const char *verdict_difference(struct world *w)
{
	struct migration *m = w->migration;
	const char *what = NULL;

	if (migration_has(m, WITH_MIRROR) && !schema_is_mirrored(m))
		return "the sites have different columns";
	for (uint32_t t = 0; t < SITE_TABLES && !what; t++) {
		if (migration_has(m, WITH_EVENTS))
			what = compare_consumer(w, t);
		for (uint32_t id = 1; id <= m->n_sites; id++)
			for (uint32_t key = 1; key <= SITE_KEYS && !what; key++)
				what = compare_row(&m->sites[id], t, key);
		what = what ? what : find_unjournaled(w, t);
	}
	return what;
}

/* -- resynchronizations ---------------------------------------------------- */
void verdict_resynchronized(struct world *w, const char *how)
{
	if (w->counts.purges)
		return;
	w->counts.resynchronizations++;
	world_bad(w, "resynchronization: %s", how);
}

static bool has_read_rows(const Synod__Command__Batch *b)
{
	struct change_reader r;
	struct change_txn txn;

	change_reader_init(&r, (struct bytes){b->changes.data, b->changes.len});
	while (change_next_txn(&r, &txn) > 0)
		if (txn.kind == TXN_LOAD || txn.kind == TXN_HEAL ||
		    txn.kind == TXN_RESTORE)
			return true;
	return false;
}

static bool requests_rows(const struct catalog *catalog)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++)
		for (size_t j = 0; j < t->table->n_sides; j++)
			if (!t->is_current || resend_stamp(t->table->sides[j]))
				return true;
	return false;
}

void verdict_entry(struct member *node, uint64_t index)
{
	struct world *w = node->w;
	const struct entry *e = &w->log[index];

	if (e->is_refused || !w->migration->is_loaded || w->is_bad)
		return;
	if (e->view.kind != COMMAND_BATCH) {
		w->migration->has_had_letters |=
			node->control.ledger.figures.n_letters > 0;
		if (requests_rows(node->control.catalog))
			verdict_resynchronized(w, "a revision requests one");
	} else if (!w->migration->has_had_letters &&
		   has_read_rows(&e->view.batch)) {
		/* Only the row of a waiting dead letter may be looked up. */
		verdict_resynchronized(w, "rows are sent again");
	}
}

/* -- progress -------------------------------------------------------------- */
static const char *pending_task(struct world *w, const struct task *t)
{
	static char text[WORLD_WHY];
	struct place p = {0};

	if (t->state != SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING || t->code)
		return describe(text, "task %u reports: %s", t->id, t->text);
	if (task_kind(t->id) != TASK_CAPTURE)
		return NULL;
	place_read(&p, ledger_position(&world_leader(w)->kv, t->id));
	const bool is_done = p.seq == w->migration->sites[t->id].n &&
			     p.tables.n && position_is_settled(&p.tables);

	position_free(&p.tables);
	return is_done ? NULL : describe(text, "capture %u lags", t->id);
}

const char *verdict_pending(struct world *w)
{
	const struct member *leader = world_leader(w);
	const struct tasks *tasks = &leader->control.tasks;
	struct ledger_figures figures;

	for (size_t i = 0; i < tasks->n; i++) {
		const char *what = pending_task(w, &tasks->list[i]);

		if (what)
			return what;
	}
	ledger_figures(&leader->kv, &figures);
	for (size_t i = 0; i < tasks->n_holds; i++)
		if (holds_targets(tasks, tasks->holds[i].table_id))
			return "a table stays held";
	if (skipped_has_any(&leader->kv))
		return "a skipped side does not return";
	if (backfill_next_table(&leader->kv, 0))
		return "a backfill does not end";
	if (figures.n_letters)
		return "a dead letter is left";
	if (figures.n_conflicts_open)
		return "a conflict stays open";
	if (figures.n_rows)
		return "a row stays in flight";
	return tasks->n ? targets_pending(w->migration) : "there are no tasks";
}
