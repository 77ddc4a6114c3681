/* Decides which tables are opened, and takes each window through its scan. */
#include "node/task/apply/refill/refill.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/internal.h"
#include "node/task/apply/target/target.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"
#include "proto/level.h"

/* -- opening and closing --------------------------------------------------- */
void refill_stage_new(struct apply *a)
{
	const struct task_spec *spec = a->spec;

	a->refill = mem_zero(1, sizeof *a->refill);
	*a->refill = (struct refill_stage){
		.has_floor = true,
		.floor = spec->hint_upto > spec->start_index
				 ? spec->hint_upto
				 : spec->start_index,
		.floor_applied = spec->hint_applied};
}

void refill_stage_free(struct apply *a)
{
	CHECK(!a->refill->tables);
	free(a->refill);
}

void refill_stage_assert(const struct apply *a)
{
	const struct refill_stage *r = a->refill;
	size_t n_open = 0;

	for (size_t i = 0; r->n_open && i < r->n; i++) {
		const struct refill_table *t = &r->tables[i];

		CHECK(!t->sweep || (r->has_floor && r->floor <= t->floor));
		n_open += t->sweep != NULL;
	}
	CHECK(n_open == r->n_open);
	CHECK(!r->is_decided || r->phase == REFILL_READY);
	CHECK(r->is_decided || !r->n_order);
	CHECK(!r->reader || r->phase == REFILL_READING_TARGET);
}

void refill_enter_period(struct apply *a)
{
	struct refill_stage *r = a->refill;

	if (r->floor < gate_period(a)->from)
		r->floor = gate_period(a)->from;
	r->has_floor &= !gate_is_shadow(a);
}

static void close_table(struct refill_stage *r, struct refill_table *t)
{
	r->n_open -= t->sweep != NULL;
	sweep_close(t->sweep);
	*t = (struct refill_table){.remedy = t->remedy,
				   .successor = t->successor,
				   .twin = t->twin};
}

static void close_all(struct apply *a)
{
	struct refill_stage *r = a->refill;

	for (size_t i = 0; i < r->n; i++)
		close_table(r, &r->tables[i]);
	if (r->reader)
		a->spec->connector->read.close(r->reader);
	r->reader = NULL;
	r->n_order = 0;
	r->is_decided = r->is_separate = false;
	r->phase = REFILL_READY;
}

static void read_window(struct refill_stage *r, uint64_t from, uint64_t end)
{
	r->from = from;
	r->end = end;
	r->phase = REFILL_COUNTING;
	prescan_rewind(r);
}

/* Finds the open tables again by scanning from the floor to the checkpoint. */
static void recover_open_tables(struct apply *a)
{
	struct refill_stage *r = a->refill;

	close_all(a);
	r->has_floor &= r->floor < a->upto;
	r->is_recovering = r->has_floor;
	if (r->is_recovering)
		read_window(r, r->floor, a->upto);
}

static size_t find_twin(const struct apply *a, size_t place)
{
	const struct connector_table *list = a->tables.list;
	size_t i = place;

	do
		i = (i + 1) % a->tables.n;
	while (a->refill->tables[i].successor != i ||
	       strcmp(list[i].side->table, list[place].side->table) != 0);
	return i;
}

void refill_stage_open(struct apply *a)
{
	struct refill_stage *r = a->refill;
	const Synod__Definition__Sync *sync = apply_sync(a);

	/* A window may have to be rolled back, which needs transactions. */
	if (!sync || sync->is_two_way || !a->spec->scratch ||
	    apply_uses_adapter(a) || apply_wants_events(a) ||
	    tracking_wraps(a->spec->connector) ||
	    !a->spec->connector->read.open) {
		r->has_floor = false;
		return;
	}
	r->n = a->tables.n;
	r->tables = mem_zero(r->n + 1, sizeof *r->tables);
	r->order = mem_zero(r->n + 1, sizeof *r->order);
	for (size_t i = 0; i < r->n; i++)
		r->tables[i].successor = refill_successor(a, i);
	for (size_t i = 0; i < r->n; i++)
		r->tables[i].twin = find_twin(a, i);
	r->has_floor &= a->spec->level >= LEVEL_SITES;
	recover_open_tables(a);
}

void refill_stage_close(struct apply *a)
{
	struct refill_stage *r = a->refill;

	close_all(a);
	lookahead_clear(&r->ahead);
	free(r->tables);
	free(r->order);

	*r = (struct refill_stage){.has_floor = r->has_floor,
				   .floor = r->floor,
				   .floor_applied = r->floor_applied};
}

/* Discards the window, but keeps the remedies. */
static void restart_window(struct apply *a)
{
	dlq_clear(a);
	large_clear(a);
	recover_open_tables(a);
}

static void find_floor(struct refill_stage *r)
{
	r->has_floor = false;
	for (size_t i = 0; i < r->n; i++) {
		const struct refill_table *t = &r->tables[i];

		if (!t->sweep || (r->has_floor && r->floor <= t->floor))
			continue;
		r->has_floor = true;
		r->floor = t->floor;
		r->floor_applied = t->floor_applied;
	}
}

/* -- which tables are opened ----------------------------------------------- */
void refill_count_change(struct apply *a, const struct change *c)
{
	struct refill_stage *r = a->refill;

	r->n_deletes += c->op == CHANGE_DELETE;
	r->has_emptying |= c->op == CHANGE_TRUNCATE || c->op == CHANGE_ABSENT;
}

uint64_t refill_delete_count(const struct apply *a)
{
	return a->refill->n_deletes;
}

void refill_set_delete_count(struct apply *a, uint64_t n)
{
	a->refill->n_deletes = n;
}

/* Returns false if the window is not worth scanning. */
static bool may_be_refill(const struct apply *a)
{
	const struct refill_stage *r = a->refill;

	if (r->has_emptying)
		return true;
	if (a->large.is_on)
		return r->n_deletes > 0;
	return r->n_deletes >= LIMIT_REFILL_ROWS_MIN &&
	       (a->tables.n_behind || !refill_has_ordinary_deletes(a));
}

static bool has_removals(const struct refill_summary *s)
{
	return s->has_truncate || s->n_deletes || s->n_absents;
}

static bool may_be_emptied(const struct refill_summary *s)
{
	return s->emptied_txn || s->n_absents;
}

/* Within one group, the write stage already merges a delete with a later
 * insert. */
static bool may_come_again(const struct apply *a,
			   const struct refill_summary *s)
{
	return s->is_followed && (s->emptied_txn || a->large.is_on);
}

static bool may_open(const struct apply *a, const struct refill_table *t)
{
	return !t->sweep && has_removals(&t->summary) &&
	       !t->summary.has_untracked_rows &&
	       (a->refill->is_recovering || a->upto >= t->remedy.plain_upto);
}

/* A table that was open must be swept, even if the reason is gone. Only a sweep
 * can truncate just the rows that are switched on. */
static bool wants_open(const struct apply *a, size_t place)
{
	const struct refill_summary *s = &a->refill->tables[place].summary;

	return a->refill->is_recovering || may_come_again(a, s) ||
	       (s->has_truncate && flag_has_any(a->tables.list[place].table)) ||
	       (may_be_emptied(s) && refill_may_wait(a, place));
}

static int open_table(struct apply *a, size_t place, struct err *e)
{
	struct refill_stage *r = a->refill;
	struct refill_table *t = &r->tables[place];
	const struct refill_summary *s = &t->summary;

	t->writes_deletes =
		fk_graph_cached(a)->cascades_deletes[place] &&
		!catalog_tells_cascades(a->spec->catalog, s->source_id);
	int rc = sweep_open(&t->sweep, a->spec->scratch, e);
	if (rc)
		return rc;
	r->n_open++;
	t->wants_keys = s->has_truncate ||
			(may_be_emptied(s) && refill_may_wait(a, place));
	t->floor = r->is_recovering ? r->floor : a->upto;
	t->floor_applied = r->is_recovering ? r->floor_applied : a->applied;
	return 0;
}

/* Returns 1 if a table may have to be opened. The foreign keys are then
 * fresh. */
static int refresh_fk_graph(struct apply *a, struct err *e)
{
	const struct refill_stage *r = a->refill;
	bool is_wanted = false, is_urgent = false;

	for (size_t i = 0; i < r->n; i++) {
		const struct refill_table *t = &r->tables[i];

		if (!may_open(a, t))
			continue;
		is_urgent |= t->summary.has_truncate;
		is_wanted |= r->n_open || may_be_emptied(&t->summary) ||
			     may_come_again(a, &t->summary);
	}
	if (!is_wanted)
		return 0;
	return fk_graph_refresh(a, is_urgent, e) ? e->code : 1;
}

/* Rows whose deletes are deferred still refer to their parents, so the parent
 * tables are opened too. */
static int open_refilled_tables(struct apply *a, struct err *e)
{
	struct refill_stage *r = a->refill;
	int rc = refresh_fk_graph(a, e);

	if (rc <= 0)
		return rc;
	rc = 0;
	bool *is_open = mem_zero(r->n + 1, sizeof *is_open);
	for (size_t i = 0; i < r->n; i++)
		is_open[i] = r->tables[i].sweep ||
			     (may_open(a, &r->tables[i]) && wants_open(a, i));
	fk_graph_mark_ancestors(fk_graph_cached(a), is_open);
	for (size_t i = 0; i < r->n && rc == 0; i++)
		if (is_open[i] && may_open(a, &r->tables[i]))
			rc = open_table(a, i, e);
	free(is_open);
	if (!r->is_recovering)
		find_floor(r);
	return rc;
}

/* Returns true if an open table must be swept before this window is written. */
static bool sweep_before_untracked(struct apply *a)
{
	struct refill_stage *r = a->refill;
	bool has_any = false;

	for (size_t i = 0; i < r->n; i++) {
		struct refill_table *t = &r->tables[i];

		t->remedy.is_forced |=
			t->sweep && t->summary.has_untracked_rows;
		has_any |= t->sweep && t->summary.has_untracked_rows;
	}
	if (has_any)
		restart_window(a);
	return has_any;
}

/* -- what is decided ------------------------------------------------------- */
/* If the window has only ordinary deletes, they are written in their log
 * order. */
static void close_ordinary(struct refill_stage *r)
{
	for (size_t i = 0; i < r->n; i++) {
		const struct refill_table *t = &r->tables[i];

		if (t->sweep &&
		    (!t->is_due || t->opened_us || r->is_recovering ||
		     t->summary.has_truncate || t->counts.n_again))
			return;
	}
	for (size_t i = 0; i < r->n; i++)
		close_table(r, &r->tables[i]);
	find_floor(r);
}

static int decide_window(struct apply *a, struct err *e)
{
	struct refill_stage *r = a->refill;

	if (r->n_open && refill_find_due(a, e))
		return e->code;
	close_ordinary(r);
	deletes_order(a);
	r->phase = REFILL_READY;
	r->is_decided = true;
	return 0;
}

/* -- a window -------------------------------------------------------------- */
void refill_written(struct apply *a, bool was_status_cleared)
{
	struct refill_stage *r = a->refill;

	if (!r->is_recovering) {
		r->has_emptying = false;
		r->n_deletes = r->n_collisions = 0;
	}
	if (!r->is_decided)
		return;
	/* A sweep needs a flush even if the checkpoint has not moved. */
	if (r->n_order)
		a->settled = 0;
	for (size_t i = 0; i < r->n; i++) {
		struct refill_table *t = &r->tables[i];

		if (t->is_due && t->is_missed)
			refill_report_timeout(a, i);
		if (t->sweep && !t->is_due)
			refill_wait(a, t);
		else
			close_table(r, t);
		t->remedy.is_forced = false;
	}
	r->is_separate &= r->n_order == 0 && r->end > a->upto;
	if (r->is_separate)
		read_window(r, r->end, r->end);
	r->n_order = 0;
	r->is_decided = r->is_recovering = false;
	find_floor(r);
	refill_report(a, was_status_cleared);
}

static int read_on(struct apply *a, struct err *e)
{
	struct refill_stage *r = a->refill;
	int rc = 1;

	if (r->phase == REFILL_COUNTING && (rc = prescan_count(a, e)) > 0) {
		if (sweep_before_untracked(a))
			return 0;
		if (open_refilled_tables(a, e))
			return e->code;
		r->phase = REFILL_READING_TARGET;
		prescan_rewind(r);
	}
	if (r->phase == REFILL_READING_TARGET &&
	    (rc = prescan_read_target(a, e)) > 0)
		r->phase = REFILL_RECORDING;
	if (r->phase == REFILL_RECORDING && r->n_open)
		rc = prescan_record(a, e);
	if (rc > 0 && decide_window(a, e))
		return e->code;
	return rc;
}

/* A span is a group by itself, so a sweep has to precede it. */
static bool may_write_span(struct apply *a)
{
	struct refill_stage *r = a->refill;
	size_t place = (size_t)(a->group.rows[0].table - a->tables.list);

	if (r->n_open == 0 || place >= r->n)
		return true;
	place = r->tables[place].successor;
	for (size_t i = r->tables[place].twin;; i = r->tables[i].twin) {
		r->tables[i].summary.has_untracked_rows =
			r->tables[i].sweep != NULL;
		if (i == place)
			return !sweep_before_untracked(a);
	}
}

int refill_step(struct apply *a, uint64_t end, struct err *e)
{
	struct refill_stage *r = a->refill;

	if (r->is_decided && r->end != end) {
		/* The window has changed, so the recorded keys are invalid. */
		recover_open_tables(a);
		if (r->is_recovering)
			restart_window(a);
	}
	if (a->group.span_source)
		return may_write_span(a);
	if (!refill_is_scanning(a) && !r->is_decided) {
		if (!r->n_open &&
		    (!r->tables || end == a->upto || !may_be_refill(a)))
			return 1;
		read_window(r, a->upto, end);
	}
	int rc = refill_is_scanning(a) ? read_on(a, e) : 1;
	if (rc <= 0)
		return rc;
	if (r->n_order && !a->large.end) {
		deletes_rewind(a);
		large_start(a, r->end);
	}
	if (r->n_order || r->end > a->upto)
		return 1;
	const bool was_recovering = r->is_recovering;
	refill_written(a, false);
	return !was_recovering;
}

/* -- its rows -------------------------------------------------------------- */
/* Returns NULL unless the row's table is open. */
static struct refill_table *open_table_of(const struct apply *a,
					  const struct apply_row *row)
{
	const struct refill_stage *r = a->refill;
	const size_t place = (size_t)(row->table - a->tables.list);

	if (r->n_open == 0 || place >= r->n)
		return NULL;
	struct refill_table *t = &r->tables[r->tables[place].successor];
	return t->sweep ? t : NULL;
}

bool refill_frees_key(const struct apply *a, const struct apply_row *row)
{
	const struct refill_stage *r = a->refill;
	const size_t place = (size_t)(row->table - a->tables.list);

	return row->change.op == CHANGE_MOVE && row->kind && place < r->n &&
	       a->upto < r->tables[r->tables[place].successor].remedy.free_upto;
}

/* The row is one of the group. */
static bool precedes_its_move(const struct apply *a,
			      const struct apply_row *row)
{
	const struct apply_row *next = row + 1;

	return next < a->group.rows + a->group.n && next->index == row->index &&
	       next->ordinal == row->ordinal && refill_frees_key(a, next);
}

bool refill_defers(const struct apply *a, const struct apply_row *row)
{
	const struct refill_table *t = open_table_of(a, row);

	return (t && row->kind && prescan_is_deferred(t, &row->change) &&
		!precedes_its_move(a, row)) ||
	       lookahead_spares(a, row);
}

void refill_skip_unchanged(struct apply *a, size_t n)
{
	for (size_t i = 0; i < n && a->refill->n_open; i++) {
		struct apply_row *row = &a->sent[i];

		if (row->change.op == CHANGE_PUT && row->kind &&
		    !row->change.is_key_changed && open_table_of(a, row))
			row->change.op = CHANGE_READ;
	}
}

/* Returns true if only the deferral explains the reject. The delete of a row
 * with local children would fail in any order. */
static bool is_caused_by_deferral(const struct apply *a,
				  const struct apply_reject *x)
{
	const struct apply_row *row = &a->sent[x->row];

	return open_table_of(a, row) &&
	       (x->code == ERR_EXISTS ||
		(x->code == ERR_BUSY && !row->kind && !row->is_replay &&
		 !fk_graph_cached(a)
			  ->has_local_children[row->table - a->tables.list]));
}

/* Sets a remedy for the table and its descendants, and restarts the window. */
static void set_remedy(struct apply *a, size_t place, bool is_plain)
{
	struct refill_stage *r = a->refill;
	bool *is_reached = mem_zero(r->n, sizeof *is_reached);

	is_reached[place] = true;
	fk_graph_mark_descendants(fk_graph_cached(a), is_reached);
	for (size_t i = 0; i < r->n; i++) {
		struct refill_remedy *l = &r->tables[i].remedy;

		if (is_reached[i] && is_plain) {
			l->plain_upto = r->end;
			l->is_forced = r->tables[i].opened_us != 0;
		} else if (is_reached[i]) {
			l->first_upto = r->end;
		}
	}
	free(is_reached);
	r->n_collisions = 0;
	restart_window(a);
}

/*
 * A MOVE lacks some values, so unlike a PUT it cannot overwrite a row whose
 * removal is deferred. Returns true if the window is written again, with those
 * deletes.
 */
static bool frees_keys(struct apply *a, const struct apply_rejects *rejects)
{
	bool has_any = false;

	for (size_t i = 0; i < rejects->n; i++) {
		const struct apply_reject *x = &rejects->list[i];
		const struct apply_row *row = &a->sent[x->row];
		struct refill_table *t = open_table_of(a, row);

		if (!t || row->change.op != CHANGE_MOVE ||
		    row->change.is_key_changed || !row->kind ||
		    (x->code != ERR_EXISTS && x->code != ERR_DATA) ||
		    a->upto < t->remedy.free_upto || a->refill->end <= a->upto)
			continue;
		t->remedy.free_upto = a->refill->end;
		has_any = true;
	}
	if (has_any)
		restart_window(a);
	return has_any;
}

/* A row needs the unique value of one that is not swept yet. The first remedy
 * is to sweep before the inserts, and the second is to empty the table after
 * all. But local children are not sacrificed for a few rows, which become dead
 * letters instead. */
bool refill_reorder(struct apply *a, const struct apply_rejects *rejects)
{
	struct refill_stage *r = a->refill;
	const struct apply_reject *last = NULL;

	if (frees_keys(a, rejects))
		return true;
	for (size_t i = 0; i < rejects->n; i++)
		if (is_caused_by_deferral(a, &rejects->list[i])) {
			last = &rejects->list[i];
			r->n_collisions++;
		}
	if (!last || r->end <= a->upto)
		return false;
	const size_t place =
		r->tables[a->sent[last->row].table - a->tables.list].successor;
	const struct refill_table *t = &r->tables[place];
	const bool are_many = r->n_collisions > LIMIT_REFILL_RIVALS;
	const bool has_local_children =
		fk_graph_cached(a)->has_local_children[place];

	if (has_local_children && a->upto >= t->remedy.first_upto &&
	    (t->is_due || are_many))
		set_remedy(a, place, false);
	else if (are_many || (!has_local_children && t->is_due))
		set_remedy(a, place, true);
	else
		return false;
	return true;
}

static bool has_swept(const struct apply *a,
		      const struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n; i++) {
		const struct apply_row *row = &a->sent[rejects->list[i].row];
		const struct refill_table *t = row->ordinal == SWEPT_ORDINAL
						       ? open_table_of(a, row)
						       : NULL;

		if (t && a->upto >= t->remedy.first_upto)
			return true;
	}
	return false;
}

/* On some targets each rejected delete would restart the whole large
 * transaction, and a deferred constraint would not even name the row. */
bool refill_separate_sweep(struct apply *a, const struct apply_rejects *rejects)
{
	struct refill_stage *r = a->refill;

	if (!r->n_order || r->is_separate || !a->large.has_begun ||
	    a->spec->level < LEVEL_SITES ||
	    (rejects->n && !has_swept(a, rejects)))
		return false;
	r->is_separate = true;
	for (size_t i = 0; i < r->n && r->end > a->upto; i++) {
		r->tables[i].is_late = r->tables[i].is_due;
		r->tables[i].is_due = false;
	}
	deletes_order(a);
	large_rolled_back(a);
	return true;
}
