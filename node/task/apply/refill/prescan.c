/* Scans a window before it is written, without keeping its rows. The first pass
 * counts each table's changes. The second reads the target's keys of the tables
 * that were opened, and the third records what the window does to those
 * keys. */
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/internal.h"
#include "proto/keyless.h"

enum { PRESCAN_ENTRIES = 64, PRESCAN_ROWS = 10000 }; /* a step */

typedef int prescan_fn(struct apply *a, size_t place, const struct delivery *d,
		       const struct task_entry *entry, struct err *e);

/* -- the log --------------------------------------------------------------- */
void prescan_rewind(struct refill_stage *r)
{
	r->at = r->from;
	r->txn_index = 0;
	r->open_source = 0;
}

static void count_txn(struct refill_stage *r, const struct task_entry *entry,
		      const struct delivery *d)
{
	bool is_rest = d->txn == 0 && r->open_source == entry->source_id &&
		       entry->is_batch;

	if (!is_rest && (r->txn_index != apply_entry_log_index(entry) ||
			 r->txn_nth != d->txn))
		r->txn++;
	r->txn_index = apply_entry_log_index(entry);
	r->txn_nth = d->txn;
}

static int read_entry(struct apply *a, const struct task_entry *entry,
		      prescan_fn *take, struct err *e)
{
	struct refill_stage *r = a->refill;
	struct delivery_reader in;
	struct delivery d;
	int rc = group_deliveries(a, entry, &in);

	while (rc == 0 && (rc = holding_next_delivery(a, entry, &in, &d)) > 0) {
		const struct connector_table *t =
			task_tables_find(&a->tables, d.change.table_id);

		rc = 0;
		if (!t || gate_skips(a, entry->index, &d) ||
		    apply_keeps_row(d.table->table, &d.change))
			continue;
		count_txn(r, entry, &d);
		if (take(a, r->tables[t - a->tables.list].successor, &d, entry,
			 e))
			return e->code;
	}
	if (rc)
		return group_fail_entry(entry, rc, e);
	if (entry->is_batch && !in.is_void &&
	    (r->txn_index == apply_entry_log_index(entry) ||
	     r->open_source == entry->source_id))
		r->open_source =
			in.at.kind == TXN_SEGMENT ? entry->source_id : 0;
	return 0;
}

static int read_release(struct apply *a, uint64_t index, prescan_fn *take,
			struct err *e)
{
	struct held_reader in = holding_open_release(a, index);
	struct task_entry entry;
	int rc = 0;

	while (rc == 0 && (rc = holding_read(a, &in, &entry, e)) > 0)
		rc = read_entry(a, &entry, take, e);
	return rc;
}

static int prescan_log(struct apply *a, prescan_fn *take, struct err *e)
{
	struct refill_stage *r = a->refill;
	struct task_entry entry;
	uint64_t upto;

	for (size_t i = 0; i < PRESCAN_ENTRIES && r->at < r->end; i++) {
		int rc = holding_next_entry(a, r->at, &entry, &upto, e);
		if (rc < 0)
			return rc;
		if (rc == 0 && upto > r->at && upto < r->end) {
			r->at = upto;
			return 0;
		}
		if (rc == 0 || entry.index > r->end)
			return 1;
		rc = entry.is_release ? read_release(a, entry.index, take, e)
				      : read_entry(a, &entry, take, e);
		if (rc)
			return rc;
		r->at = entry.index;
	}
	return r->at >= r->end;
}

/* -- counting changes ------------------------------------------------------ */
/* A sweep would delete rows whose keys are not recorded. During recovery, the
 * table is known to have been swept before them. */
static void see_untracked(struct refill_stage *r, size_t place, uint64_t index)
{
	struct refill_table *t = &r->tables[place];

	if (r->is_recovering) {
		t->summary = (struct refill_summary){0};
		t->noted = index;
	} else {
		t->summary.has_untracked_rows = true;
	}
}

static void see_emptying(const struct refill_stage *r, struct refill_summary *s)
{
	s->emptied_txn = r->txn;
	s->is_emptied = true;
	s->is_whole = false;
}

static void see_write(const struct refill_stage *r, struct refill_summary *s)
{
	s->n_writes++;
	s->run = 0;
	s->is_filled = true;
	s->is_followed |= s->has_truncate || s->n_deletes;
	s->is_whole |= s->emptied_txn == r->txn;
}

static int see_change(struct apply *a, size_t place, const struct delivery *d,
		      const struct task_entry *entry, struct err *e)
{
	struct refill_stage *r = a->refill;
	struct refill_summary *s = &r->tables[place].summary;
	const struct change *c = &d->change;

	for (size_t i = r->tables[place].twin; i != place;
	     i = r->tables[i].twin)
		see_untracked(r, i, entry->index);
	/* Nothing refers to rows without a key, so no sweep has to keep any. */
	if (!entry->is_batch || keyless_is(d->table->table) ||
	    flags_is_table_off(a, place, entry->index))
		return 0;
	s->source_id = entry->source_id;
	if (c->op == CHANGE_SPAN || apply_row_may_insert(d->table->table, c)) {
		see_untracked(r, place, entry->index);
	} else if (c->op == CHANGE_TRUNCATE) {
		s->has_truncate = true;
		see_emptying(r, s);
	} else if (c->op == CHANGE_ABSENT) {
		s->n_absents++;
		s->is_filled = true;
	} else if (c->op == CHANGE_DELETE && !c->is_key_changed) {
		s->n_deletes++;
		if (++s->run >= LIMIT_REFILL_ROWS_MIN)
			see_emptying(r, s);
	} else if (c->op == CHANGE_READ || c->op == CHANGE_PUT) {
		see_write(r, s);
	}
	return 0;
}

int prescan_count(struct apply *a, struct err *e)
{
	return prescan_log(a, see_change, e);
}

/* -- keys of the target ---------------------------------------------------- */
struct reading {
	struct refill_table *t;
	int code;
	struct err *e;
};

/* Every row of the target counts, because a TRUNCATE would have removed them
 * all. */
static void note_target_key(void *ctx, const struct reader_row *row)
{
	struct reading *x = ctx;

	x->t->n_before++;
	if (!x->code)
		x->code = sweep_note(x->t->sweep, SWEEP_THERE, row->key, x->e);
}

/* Deletes alone have not emptied a table that has more rows than this. */
static uint64_t most_of(const struct refill_stage *r,
			const struct refill_summary *s)
{
	if (s->has_truncate || s->n_absents)
		return UINT64_MAX - 1;
	return s->n_deletes + (r->is_recovering ? s->n_writes : 0);
}

static int read_table_keys(struct apply *a, size_t place, struct err *e)
{
	const struct connector *c = a->spec->connector;
	struct refill_stage *r = a->refill;
	struct refill_table *t = &r->tables[place];
	struct reading x = {.t = t, .e = e};
	const struct reader_sink sink = {&x, note_target_key};
	const uint64_t most = most_of(r, &t->summary);
	const uint64_t n = most + 1 - t->n_before;
	int rc = r->reader
			 ? 0
			 : c->read.open(&a->spec->target,
					&a->tables.list[place], &r->reader, e);

	if (rc == 0)
		rc = c->read.next(r->reader,
				  n < PRESCAN_ROWS ? n : PRESCAN_ROWS, &sink,
				  e);
	if (rc < 0 || x.code)
		return rc < 0 ? rc : x.code;
	if (rc > 0 && t->n_before <= most)
		return 0;
	c->read.close(r->reader);
	r->reader = NULL;
	t->wants_keys = false;
	t->is_read = rc == 0;
	if (t->is_read)
		sweep_complete(t->sweep);
	return 0;
}

int prescan_read_target(struct apply *a, struct err *e)
{
	for (size_t i = 0; i < a->refill->n; i++)
		if (a->refill->tables[i].wants_keys)
			return read_table_keys(a, i, e);
	return 1;
}

/* -- recording keys -------------------------------------------------------- */
bool prescan_is_deferred(const struct refill_table *t, const struct change *c)
{
	return c->op == CHANGE_TRUNCATE || c->op == CHANGE_ABSENT ||
	       (c->op == CHANGE_DELETE && !c->is_key_changed &&
		!t->writes_deletes);
}

/* A replayed dead letter was already recorded at its original entry. */
static enum sweep_note note_of(const struct refill_table *t,
			       const struct delivery *d)
{
	const struct change *c = &d->change;

	if (!d->kind || c->op == CHANGE_PATCH)
		return SWEEP_TOUCHED;
	if (prescan_is_deferred(t, c))
		return SWEEP_REMOVED;
	return c->op == CHANGE_DELETE ? SWEEP_LEFT : SWEEP_WRITTEN;
}

static int note_change(struct apply *a, size_t place, const struct delivery *d,
		       const struct task_entry *entry, struct err *e)
{
	struct refill_table *t = &a->refill->tables[place];
	const struct change *c = &d->change;

	if (!t->sweep || entry->index <= t->noted)
		return 0;
	t->is_counted = false;
	if (c->op == CHANGE_TRUNCATE && d->kind) {
		sweep_empty(t->sweep);
		return 0;
	}
	int rc = c->op == CHANGE_MOVE && d->kind
			 ? sweep_note(t->sweep, SWEEP_LEFT, c->old_key, e)
			 : 0;
	return rc ? rc : sweep_note(t->sweep, note_of(t, d), c->key, e);
}

int prescan_record(struct apply *a, struct err *e)
{
	return prescan_log(a, note_change, e);
}
