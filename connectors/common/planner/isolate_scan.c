#include "connectors/common/planner/isolate_scan.h"

#include <stdlib.h>

#include "base/check.h"
#include "proto/definition.pb-c.h"

enum {
	FIRST_BATCH_ROWS = 128, /* of a scan for new rows */
	/* Every row that references a cycle fails by itself, so a cycle is
	 * looked for when so many rows wait, and whenever they have doubled. */
	CYCLE_WAITING_MIN = 32,
};

bool scan_is_out_of_time(const struct isolation *x)
{
	return x->rejects->n && x->deadline_us &&
	       x->target->now_us() > x->deadline_us;
}

int scan_begin_release(struct isolation *x, struct err *e)
{
	if (x->has_savepoint)
		return 0;
	x->has_savepoint = true;
	return x->target->execute(x->target->lookups.ctx,
				  "SAVEPOINT synod_release", e);
}

/* -- rows ------------------------------------------------------------------ */
/* The key under which the target has the row before the change. */
static struct bytes key_before(const struct change *c)
{
	return c->op == CHANGE_MOVE ? c->old_key : c->key;
}

bool scan_is_change_of(const struct change *c, uint32_t table_id,
		       struct bytes key)
{
	return c->table_id == table_id &&
	       bytes_compare(key_before(c), key) == 0;
}

bool scan_is_waiting_delete(const struct isolation *x, size_t place)
{
	const struct change *c = &x->g->rows[place].change;

	return x->rows[place].state == ROW_WAITING && c->op == CHANGE_DELETE &&
	       !change_is_removal(c) && !c->heir.len;
}

static void set_state(struct isolation *x, size_t place,
		      enum isolate_row_state state)
{
	struct isolated_row *row = &x->rows[place];
	const struct change *c = &x->g->rows[place].change;

	CHECK(row->state != ROW_DONE);
	x->n_waiting -= row->state == ROW_WAITING;
	x->n_waiting += state == ROW_WAITING;
	row->state = (uint8_t)state;
	if (state != ROW_DONE)
		return;
	x->n_done++;
	/* The change may have overwritten the temporary values. */
	for (size_t i = place; x->n_released && i < x->g->n; i++)
		if (x->rows[i].has_released &&
		    scan_is_change_of(&x->g->rows[i].change, c->table_id,
				      key_before(c))) {
			x->rows[i].has_released = false;
			x->n_released--;
		}
}

/* Adds the row that blocks this one, which the dead letter reports. */
static int reject_row(struct isolation *x, size_t place,
		      struct apply_reject *reject, struct err *e)
{
	const struct isolate_target *t = x->target;
	const struct apply_row *row = &x->g->rows[place];
	const bool is_blocked =
		reject->code == ERR_EXISTS || reject->code == ERR_BUSY;
	int rc = 0;

	if (reject->code == ERR_EXISTS && reject->existing.len == 0)
		rc = row_deps_find_duplicate(&t->lookups, row,
					     &reject->existing, NULL, e);
	else if (reject->code == ERR_BUSY)
		rc = t->read(t->lookups.ctx, row, &reject->existing, e);
	/* An index on an expression does not show the other row. Such a row is
	 * retried where Synod has copied that index, because the side that has
	 * accepted it can make the other row go. */
	if (is_blocked && reject->existing.len == 0)
		reject->code = reject->code == ERR_EXISTS &&
					       row->table->is_two_way &&
					       row->table->side->is_created
				       ? ERR_UNFIT
				       : ERR_DATA;
	reject->row = place;
	apply_rejects_add(x->rejects, reject);
	set_state(x, place, ROW_DONE);
	return rc < 0 ? rc : 0;
}

/* -- batches --------------------------------------------------------------- */
static struct isolate_batch make_batch(const struct isolation *x)
{
	struct isolate_batch b = {.group = *x->g,
				  .failure = {.row = SIZE_MAX,
					      .verdict = APPLY_REFUSED,
					      .code = ERR_DATA}};

	for (size_t i = 0; i < x->n_places; i++)
		x->batch_rows[i] = x->g->rows[x->places[i]];
	b.group.rows = x->batch_rows;
	b.group.n = x->n_places;
	b.group.has_begun = b.group.goes_on = b.group.writes_over = true;
	b.group.mode = SUBMIT_COMMIT;
	return b;
}

/* Records the result of a call to the target, and returns it. */
static int finish_batch(struct isolation *x, struct isolate_batch *b, int rc)
{
	for (size_t i = 0; i < b->differing.n && rc != ISOLATE_FAILED; i++) {
		struct apply_reject *r = &b->differing.list[i];

		r->row = x->places[r->row];
		apply_rejects_add(x->rejects, r);
		r->existing = (struct value_buf){0};
	}
	apply_rejects_clear(&b->differing);
	for (size_t i = 0; i < x->n_places && rc == 0; i++)
		if (!b->group.is_written || b->group.is_written[i]) {
			set_state(x, x->places[i], ROW_DONE);
			x->n_changes++;
		}
	return rc;
}

static int write_batch(struct isolation *x, struct isolate_batch *b,
		       struct err *e)
{
	return finish_batch(x, b,
			    x->target->write(x->target->lookups.ctx, b, e));
}

int scan_write_chosen(struct isolation *x, isolate_write_fn *write,
		      struct err *e)
{
	struct isolate_batch b = make_batch(x);
	const int rc =
		finish_batch(x, &b, write(x->target->lookups.ctx, &b, e));

	x->failed_row = rc == ISOLATE_FAILED && b.failure.row < x->n_places
				? &x->rows[x->places[b.failure.row]]
				: NULL;
	return rc < 0 ? rc : 0;
}

/* -- cycles ---------------------------------------------------------------- */
static bool may_insert(const struct apply_row *row)
{
	return row->change.op == CHANGE_READ ||
	       (row->change.op == CHANGE_PUT && !row->is_there);
}

int scan_write_cycle(struct isolation *x, struct err *e)
{
	x->n_places = 0;
	for (size_t i = 0; i < x->horizon; i++)
		if (x->rows[i].state == ROW_WAITING &&
		    !scan_needs_value(x, i) && may_insert(&x->g->rows[i]))
			x->places[x->n_places++] = i;
	if (x->n_places < 2)
		return 0;
	struct isolate_batch b = make_batch(x);

	b.group.is_written = mem_zero(x->n_places, sizeof(bool));
	const int rc = finish_batch(
		x, &b, x->target->write_cycle(x->target->lookups.ctx, &b, e));

	free(b.group.is_written);
	return rc < 0 ? rc : 0;
}

/* -- scans ----------------------------------------------------------------- */
/* How far a scan has come, and what it knows about the next rows. */
struct isolate_cursor {
	enum isolate_scan scan;
	size_t next;
	size_t n_written, n_failed, n_since_failure;
	size_t n_suspects; /* one of the next so many rows fails; 0: unknown */
};

static size_t place_at(const struct isolation *x, enum isolate_scan scan,
		       size_t step)
{
	return scan == SCAN_WAITING_BACKWARD ? x->g->n - 1 - step : step;
}

static bool is_wanted(struct isolation *x, enum isolate_scan scan, size_t place)
{
	const struct isolated_row *row = &x->rows[place];

	if (scan == SCAN_FINAL)
		return row->state != ROW_DONE;
	if (place >= x->horizon)
		return false;
	/* The first stage recurs after each transaction that needed another.
	 * Retrying all rows there would be quadratic. */
	if (scan != SCAN_READY)
		return row->state == ROW_WAITING &&
		       row->failed_at != x->n_changes &&
		       (x->stage > 0 || !row->was_retried);
	if (!ready_visit(x->ready, place) || row->state == ROW_WAITING)
		return false;
	ready_settle(x->ready, place);
	return row->state == ROW_NEW;
}

/* A failure wastes about one batch, so a batch has a fraction of the rows that
 * are expected before the next one. */
static size_t choose_size(const struct isolate_cursor *c)
{
	if (c->n_suspects)
		return (c->n_suspects + 1) / 2;
	if (c->n_failed == 0)
		return c->n_written / 2 +
		       (c->scan == SCAN_READY ? FIRST_BATCH_ROWS : 1);
	const size_t interval = c->n_written / c->n_failed;

	return (interval > c->n_since_failure ? interval : c->n_since_failure) /
		       4 +
	       1;
}

/* The cursor stays at the first row of the batch, because the scan has assumed
 * that the batch succeeds. */
static void choose_batch(struct isolation *x, struct isolate_cursor *c)
{
	const size_t size = choose_size(c);

	x->n_places = 0;
	for (size_t step = c->next; step < x->g->n && x->n_places < size;
	     step++) {
		const size_t place = place_at(x, c->scan, step);

		if (!is_wanted(x, c->scan, place))
			continue;
		if (x->n_places == 0)
			c->next = step;
		x->places[x->n_places++] = place;
	}
}

/* With a partial index, the lookup may find a row that is not in it. */
int scan_find_holder(const struct isolation *x, size_t place,
		     struct value_buf *out, struct change *holder,
		     struct err *e)
{
	const struct row_deps_key *key = NULL;
	const int rc = row_deps_find_duplicate(
		&x->target->lookups, &x->g->rows[place], out, &key, e);

	return rc ? rc
		  : key && !key->is_partial &&
			       change_decode(value_buf_view(out), holder) == 0;
}

/* 1: no change that is still to come is of the row that has the value. That row
 * is then in the reject. */
static int is_lasting_conflict(const struct isolation *x, size_t place,
			       struct apply_reject *reject, struct err *e)
{
	struct change holder = {0};
	int rc = scan_find_holder(x, place, &reject->existing, &holder, e);

	for (size_t i = 0; i < x->g->n && rc > 0; i++) {
		const struct change *c = &x->g->rows[i].change;

		/* A delete or a key change may reach it by a cascade. */
		if (x->rows[i].state != ROW_DONE &&
		    (scan_is_change_of(c, holder.table_id, holder.key) ||
		     (x->g->rows[i].txn == x->g->rows[place].txn &&
		      c->op != CHANGE_PUT && c->op != CHANGE_PATCH &&
		      c->op != CHANGE_READ)))
			rc = 0;
	}
	if (rc <= 0)
		value_buf_free(&reject->existing);
	return rc;
}

static int handle_failed_row(struct isolation *x, size_t place, bool is_final,
			     struct isolate_batch *b, struct err *e)
{
	struct isolated_row *row = &x->rows[place];
	int rc = is_final || !b->may_succeed_later;

	x->n_failures++;
	if (rc == 0 && b->failure.code == ERR_EXISTS && row->state == ROW_NEW)
		rc = is_lasting_conflict(x, place, &b->failure, e);
	if (rc)
		return rc < 0 ? rc : reject_row(x, place, &b->failure, e);
	row->was_retried = row->state == ROW_WAITING;
	set_state(x, place, ROW_WAITING);
	if (!row->failure)
		row->failure = mem_alloc(sizeof *row->failure);
	*row->failure = b->failure;
	row->failed_at = x->n_changes;
	return !row->was_retried && scan_needs_value(x, place)
		       ? scan_release_ahead(x, place, e)
		       : 0;
}

/* A failure is that of its row only after the rows before it are written. */
static int try_batch(struct isolation *x, struct isolate_cursor *c,
		     struct err *e)
{
	struct isolate_batch b = make_batch(x), before;

	b.is_suspect = c->n_suspects > 0;
	int rc = write_batch(x, &b, e);
	const bool has_failed_row =
		rc == ISOLATE_FAILED && b.failure.row < x->n_places;

	CHECK(rc != ISOLATE_FAILED || has_failed_row || x->n_places > 1);
	if (has_failed_row) {
		x->n_places = b.failure.row;
		before = make_batch(x);
		rc = x->n_places ? write_batch(x, &before, e) : 0;
	}
	if (rc) {
		c->n_suspects = x->n_places;
		return rc < 0 ? rc : 0;
	}
	c->n_written += x->n_places;
	c->n_since_failure += x->n_places;
	c->n_suspects -=
		x->n_places < c->n_suspects ? x->n_places : c->n_suspects;
	if (!has_failed_row)
		return 0;
	c->n_suspects = c->n_since_failure = 0;
	c->n_failed++;
	return handle_failed_row(x, x->places[b.failure.row],
				 c->scan == SCAN_FINAL, &b, e);
}

static bool should_look_for_cycle(struct isolation *x, enum isolate_scan scan)
{
	if (scan != SCAN_READY || !x->target->write_cycle ||
	    x->n_waiting < CYCLE_WAITING_MIN ||
	    x->n_waiting < 2 * x->cycle_waiting)
		return false;
	x->cycle_waiting = x->n_waiting;
	return true;
}

int scan_run(struct isolation *x, enum isolate_scan scan, struct err *e)
{
	struct isolate_cursor c = {.scan = scan};
	int rc = 0;

	/* Giving up during the last scan would waste all earlier ones. */
	while (rc == 0 && (scan == SCAN_FINAL || !scan_is_out_of_time(x))) {
		choose_batch(x, &c);
		if (x->n_places == 0)
			break;
		struct isolated_row *first = &x->rows[x->places[0]];

		if (first->state == ROW_WAITING &&
		    first->failed_at == x->n_changes)
			rc = reject_row(x, x->places[0], first->failure, e);
		else
			rc = try_batch(x, &c, e);
		if (rc == 0 && should_look_for_cycle(x, scan)) {
			rc = scan_write_cycle(x, e);
			c.next = 0;
		}
	}
	return rc;
}
