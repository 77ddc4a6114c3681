/* Rows that a change is about to overwrite in a two-way table, while the
 * target's capture may have missed writes there. They are read first and
 * reported to the ledger (Difference.is_overwritten), which decides whether
 * they are a conflict: cluster/core/ledger/heal/uncaptured.h. The change is
 * then written as usual.
 *
 * Writes may have been missed while the table is being resynchronized, and as
 * long as the capture has not shown that it works. In the initial load the
 * target may have a row that the rules of its columns protect.
 *
 * A transaction that is written in pieces cannot stop for a report. So all its
 * pieces are checked in a pass of their own, before the first is written. */
#include <stdlib.h>

#include "base/map.h"
#include "cluster/core/ledger/conflict/initial.h"
#include "node/task/apply/inner.h"
#include "proto/level.h"

enum {
	/* A capture that reports a problem counts as working while its echoes
	 * keep coming at least so often. */
	OVERWRITE_ECHO_US = 1000 * 1000,
	OVERWRITE_REPEAT_US = 100 * 1000, /* between two empty transactions */
	/* So long after a row was omitted the target may lack that version. */
	OVERWRITE_OMITTED_US = 60 * 1000 * 1000
};

enum doubt { DOUBT_UNKNOWN, DOUBT_NONE, DOUBT_LOADING, DOUBT_MISSED };

/* One check of the rows of a group. */
struct check {
	struct apply *a;
	bool is_capture_unproven;
	struct value_buf position; /* of the target's capture */
	enum doubt *doubts;        /* one a table of the task */
	struct apply_row *probes;  /* ask what the target has under a key */
	size_t *rows;              /* of each probe, its place in the group */
	size_t n;
};

void overwrite_free(struct overwrite *o)
{
	map_free(o->written);
	o->written = NULL;
}

/* -- which tables ---------------------------------------------------------- */
static bool is_supported(const struct apply *a)
{
	const Synod__Definition__Sync *sync = apply_sync(a);

	return a->spec->level >= LEVEL_UNCAPTURED && sync && sync->is_two_way &&
	       a->ports->seen && a->ports->is_captured && !apply_has_book(a) &&
	       !apply_tells_events(a) && a->spec->connector->capture.leave_gap;
}

static bool is_capture_unproven(struct apply *a)
{
	const struct task_ports *p = a->ports;
	struct overwrite *o = &a->overwrite;
	const uint64_t seen = p->seen(p->ctx);
	const int64_t now_us = apply_now(a);

	if (o->announced != a->announcement.index) {
		o->announced = a->announcement.index;
		o->opened_at = a->applied > seen ? a->applied : seen;
	}
	if (seen != o->seen && now_us - o->looked_us < OVERWRITE_ECHO_US)
		o->echoed_us = now_us;
	o->seen = seen;
	o->looked_us = now_us;
	return seen <= o->opened_at ||
	       (now_us - o->echoed_us >= OVERWRITE_ECHO_US &&
		!p->is_captured(p->ctx));
}

static enum doubt find_doubt(const struct check *c,
			     const struct connector_table *t)
{
	const struct connector_capture *capture =
		&c->a->spec->connector->capture;
	const struct bytes position = value_buf_view(&c->position);
	const uint32_t id = t->table->id;
	const struct catalog_table *table =
		catalog_current(c->a->spec->catalog, id);

	if (!table || !t->is_two_way || !t->side->is_source)
		return DOUBT_NONE;
	if (initial_has_rules(table) && !catalog_is_load_off(table->sync) &&
	    capture->has_loaded && !capture->has_loaded(position, id))
		return DOUBT_LOADING;
	if (c->is_capture_unproven ||
	    (capture->owes && capture->owes(position, id, t->side->load)))
		return DOUBT_MISSED;
	return DOUBT_NONE;
}

static enum doubt doubt_of(struct check *c, uint32_t table_id)
{
	const struct task_tables *tables = &c->a->tables;
	const struct connector_table *t = task_tables_find(tables, table_id);

	if (!t)
		return DOUBT_NONE;
	enum doubt *doubt = &c->doubts[t - tables->list];

	if (*doubt == DOUBT_UNKNOWN)
		*doubt = find_doubt(c, t);
	return *doubt;
}

static bool has_any_doubt(struct check *c)
{
	for (size_t i = 0; i < c->a->tables.n; i++)
		if (doubt_of(c, c->a->tables.list[i].table->id) != DOUBT_NONE)
			return true;
	return false;
}

/* -- which rows ------------------------------------------------------------ */
/* False: the transaction has written that row before. An empty key stands for
 * the whole table. */
static bool note_written(struct overwrite *o, uint32_t table_id,
			 struct bytes key)
{
	const uint64_t row = task_row_digest(table_id, key);
	const uint64_t all = task_row_digest(table_id, (struct bytes){0});
	const struct bytes name = {(const uint8_t *)&row, sizeof row};
	struct bytes unused;

	if (!o->written)
		o->written = map_new();
	if (map_get(o->written, name, &unused) ||
	    map_get(o->written,
		    (struct bytes){(const uint8_t *)&all, sizeof all}, &unused))
		return false;
	map_put(o->written, name, name);
	return true;
}

static bool overwrites(const struct apply *a, const struct apply_row *row)
{
	const enum change_op op = row->change.op;

	/* An older copy of the target gets the others again. */
	return (op == CHANGE_PUT || op == CHANGE_PATCH ||
		op == CHANGE_DELETE) &&
	       row->change.key.len && row->index > a->lost;
}

/* The rows of a whole table are not read first. A target that logs before
 * images reports them itself, because there it is a DELETE. */
static void warn_of_truncate(struct check *c, const struct apply_row *row)
{
	struct apply *a = c->a;
	const uint32_t id = row->change.table_id;

	if (row->change.op != CHANGE_TRUNCATE || row->index <= a->lost ||
	    doubt_of(c, id) != DOUBT_MISSED ||
	    (catalog_current(a->spec->catalog, id)->log_overwrites &
	     catalog_bit(apply_connection(a))))
		return;
	task_event(
		a->ports, "truncate_unverified", NULL,
		"%.64s: applying a TRUNCATE to table %.64s while its capture "
		"may have missed writes; rows from such writes are removed "
		"without a conflict, and only a backup has them",
		catalog_name(a->spec->catalog, apply_connection(a), ""),
		row->table->side->table);
}

static void choose_rows(struct check *c)
{
	struct apply *a = c->a;
	const struct group *g = &a->group;

	for (size_t i = g->n_checked; i < g->n_whole; i++) {
		const struct apply_row *row = &g->rows[i];
		const uint32_t id = row->change.table_id;

		if (g->is_out[i] || doubt_of(c, id) == DOUBT_NONE ||
		    !note_written(&a->overwrite, id, row->change.key))
			continue;
		warn_of_truncate(c, row);
		if (!overwrites(a, row))
			continue;
		if (!c->probes) {
			c->probes = mem_zero(g->n_whole, sizeof *c->probes);
			c->rows = mem_zero(g->n_whole, sizeof *c->rows);
		}
		c->rows[c->n] = i;
		c->probes[c->n++] =
			(struct apply_row){.table = row->table,
					   .index = row->index,
					   .ordinal = row->ordinal,
					   .change = {.op = CHANGE_ABSENT,
						      .table_id = id,
						      .key = row->change.key},
					   .values = row->values};
	}
}

/* -- what is there --------------------------------------------------------- */
/* Is it the row that the change was made from? Empty: there is none. */
static bool is_expected(struct apply *a, const struct apply_row *row,
			struct bytes existing)
{
	const struct change *c = &row->change;
	struct change found;

	if (!existing.len)
		return c->is_insert || c->op == CHANGE_DELETE;
	if (!c->has_before || change_decode(existing, &found) ||
	    found.n_values != c->n_values)
		return false;
	struct value *there = arena_alloc(
		&a->group.arena, 2 * sizeof *there * (c->n_values + 1));
	struct value *before = there + c->n_values;

	for (uint32_t i = 0; i < c->n_values; i++)
		before[i] = (struct value){.state = VALUE_ABSENT};
	if (change_values(&found, there) || change_before(c, before))
		return false;
	for (uint32_t i = 0; i < c->n_values; i++) {
		const struct value *was = value_is_told(&before[i])
						  ? &before[i]
						  : &row->values[i];
		if (value_is_told(was) && !value_equal(was, &there[i]))
			return false;
	}
	return true;
}

/* The old values of a change say what the target should have, unless the change
 * before it was omitted. Then the ledger must not see them. */
static void distrust_old_values(struct apply *a, struct apply_row *row)
{
	const struct omit *omit =
		a->omits ? &a->omits[apply_row_digest(row) % OMIT_ROWS] : NULL;
	struct value_buf plain = {0};

	if (!row->change.has_before || !omit || !omit->last_us ||
	    apply_now(a) - omit->last_us > OVERWRITE_OMITTED_US)
		return;
	change_plain(&plain, &row->change);
	row->change.whole = value_buf_end(&plain, &a->group.arena);
	row->change.has_before = false;
}

/* Several deliveries of an entry may share an ordinal: they are counted. */
static void report_rows(struct check *c, const struct apply_rejects *rejects)
{
	struct apply *a = c->a;
	const struct group *g = &a->group;
	const struct apply_reject **found = mem_zero(c->n, sizeof(void *));
	bool are_all_read = true;
	size_t first = 0;

	for (size_t i = 0; i < rejects->n; i++) {
		found[rejects->list[i].row] = &rejects->list[i];
		are_all_read &= rejects->list[i].verdict == APPLY_DIFFERS;
	}
	for (size_t i = 0; i < c->n; i++) {
		struct apply_row *row = &g->rows[c->rows[i]];
		const struct overwritten report = {
			.existing =
				found[i] ? value_buf_view(&found[i]->existing)
					 : (struct bytes){0},
			.is_loading = doubt_of(c, row->change.table_id) ==
				      DOUBT_LOADING};

		while (g->rows[first].index != row->index)
			first++;
		const bool is_read =
			found[i] ? found[i]->verdict == APPLY_DIFFERS
				 : are_all_read;

		if (!is_read || is_expected(a, row, report.existing))
			continue;
		distrust_old_values(a, row);
		letters_report(a, c->rows[i], (uint32_t)(c->rows[i] - first),
			       &report);
	}
	free(found);
}

/* A transaction of probes alone writes nothing, and the checkpoint stays. */
static int read_rows(struct check *c, struct err *e)
{
	struct apply *a = c->a;
	const struct apply_group probes = {.rows = c->probes,
					   .n = c->n,
					   .from_index = a->applied,
					   .to_index = a->applied,
					   .writes_over = true};
	struct apply_rejects rejects = {0};

	int rc = slices_write(a, &probes, &rejects, e);
	if (rc == 0 || (rc == ERR_DATA && rejects.n)) {
		rejects_convert(a, &rejects);
		report_rows(c, &rejects);
		rc = 0;
	}
	apply_rejects_clear(&rejects);
	return rc;
}

/* -- a step ---------------------------------------------------------------- */
static int check_group(struct apply *a, struct err *e)
{
	struct group *g = &a->group;
	struct large *l = &a->large;
	struct check c = {.a = a,
			  .is_capture_unproven = is_capture_unproven(a),
			  .doubts =
				  mem_zero(a->tables.n + 1, sizeof *c.doubts)};
	int rc = 0;

	task_position(a->ports, apply_connection(a), &c.position);
	if (g->n_checked == 0 && l->check != LARGE_CHECKING)
		overwrite_free(&a->overwrite);
	if (l->is_on && l->check == LARGE_UNCHECKED)
		l->check =
			!l->has_begun && !a->rebuild.n_open && has_any_doubt(&c)
				? LARGE_CHECKING
				: LARGE_CHECKED;
	if (l->check != LARGE_CHECKED)
		choose_rows(&c);
	if (c.n)
		rc = read_rows(&c, e);
	g->n_checked = g->n_whole;
	value_buf_free(&c.position);
	free(c.doubts);
	free(c.probes);
	free(c.rows);
	return rc;
}

/* Again and again: the new stream may begin some time after the gap was left.
 */
int overwrite_repeat_echo(struct apply *a, struct err *e)
{
	const struct apply_group empty = {.from_index = a->applied,
					  .to_index = a->applied};
	struct overwrite *o = &a->overwrite;
	struct apply_rejects rejects = {0};

	if (o->gap_index == a->older.gap_index || a->large.is_on ||
	    !is_supported(a) ||
	    apply_now(a) - o->repeated_us < OVERWRITE_REPEAT_US)
		return 0;
	const uint64_t seen = a->ports->seen(a->ports->ctx);

	if (seen >= a->applied || seen > a->older.gap_index) {
		o->gap_index = a->older.gap_index;
		return 0;
	}
	o->repeated_us = apply_now(a);
	int rc = slices_write(a, &empty, &rejects, e);
	apply_rejects_clear(&rejects);
	return rc;
}

/* The piece was checked and not written. After the last one the transaction
 * begins again. */
static int pass_piece(struct apply *a, struct err *e)
{
	if (!large_goes_on(a)) {
		a->large.check = LARGE_CHECKED;
		large_undone(a);
		return 0;
	}
	int rc = large_written(a, 0, e);

	a->large.has_begun = false;
	apply_got_on(a);
	return rc;
}

int overwrite_step(struct apply *a, struct err *e)
{
	if (a->large.check == LARGE_CHECKED || !is_supported(a))
		return 0;
	if (a->group.n_checked < a->group.n_whole) {
		int rc = check_group(a, e);

		if (rc)
			return rc;
		if (a->letters.n) {
			letters_step(a);
			return 1;
		}
	}
	if (a->large.check != LARGE_CHECKING)
		return 0;
	int rc = pass_piece(a, e);
	return rc ? rc : 1;
}
