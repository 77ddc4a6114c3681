/* Groups of rows: which of them an older owner has written, the guard against
 * a flood of deletes, and the checkpoint behind them. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/interface/row_deps.h"
#include "connectors/ldap/clears.h"
#include "proto/definition.pb-c.h"
#include "proto/held.h"

/* As those of an API, docs/connectors/http.md. */
enum { DELETES_MIN = 20, DELETES_PERCENT = 5, HOUR_S = 3600 };

struct apply_handle {
	struct connector_target target;
	struct directory d;
	struct checkpoint checkpoint;
	struct refer refer;
	struct clears *clears; /* one per table */
	uint64_t n_entries; /* with those deleted within the hour; 0: unknown */
};

int directory_apply_open(const struct apply_setup *setup,
			 struct apply_handle **out, uint64_t *applied_index,
			 struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);
	struct err why = {0};
	int rc = directory_open(&h->d, &setup->target, &why);
	struct entry_shape *shapes =
		arena_zero(&h->d.arena, setup->n_tables + 1, sizeof *shapes);

	h->clears =
		arena_zero(&h->d.arena, setup->n_tables + 1, sizeof *h->clears);
	for (size_t i = 0; rc == 0 && i < setup->n_tables; i++) {
		shape_init(&h->d, &setup->tables[i], &shapes[i]);
		h->clears[i].shape = &shapes[i];
		h->clears[i].counts =
			arena_zero(&h->d.arena, shapes[i].n, sizeof(uint64_t));
	}
	h->target = setup->target;
	h->d.duplicates = setup->target.duplicates;
	h->refer = (struct refer){
		.d = &h->d, .shapes = shapes, .n_shapes = setup->n_tables};
	if (rc || checkpoint_open(&h->checkpoint, &h->d, setup, &why) ||
	    refer_open(&h->refer, &why) || watch_open(&h->d, &why)) {
		directory_apply_close(h);
		return err_copy(e, &why);
	}
	*applied_index = h->checkpoint.there.index;
	*out = h;
	return 0;
}

void directory_apply_interrupt(struct apply_handle *h)
{
	wait_bell_ring(&h->d.bell);
}

void directory_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	refer_close(&h->refer);
	directory_close(&h->d);
	free(h);
}

static const struct entry_shape *shape_of(const struct apply_handle *h,
					  const struct apply_row *row)
{
	size_t i = 0;

	while (i < h->refer.n_shapes &&
	       h->refer.shapes[i].table->table->id != row->table->table->id)
		i++;
	CHECK(i < h->refer.n_shapes);
	return &h->refer.shapes[i];
}

static void reject(struct apply_rejects *rejects, size_t row, const char *text)
{
	struct apply_reject r = {.row = row, .code = ERR_DATA};

	snprintf(r.text, sizeof r.text, "%s", text);
	apply_rejects_add(rejects, &r);
}

/* -- what is written already ----------------------------------------------- */
/* Rows that the task has made up, as to sweep a table, have no place. */
static struct checkpoint_place place_of(const struct apply_row *row)
{
	if (!row->kind && !row->is_replay)
		return (struct checkpoint_place){0};
	return (struct checkpoint_place){row->index, row->ordinal};
}

static bool is_before(struct checkpoint_place a, struct checkpoint_place b)
{
	return a.index != b.index ? a.index < b.index : a.ordinal < b.ordinal;
}

static bool is_delete(const struct apply_row *row)
{
	return row->change.op == CHANGE_DELETE ||
	       (row->change.op == CHANGE_ABSENT && row->is_authority);
}

/* The older owner may have put a delete off, to sweep its table later. So one
 * is passed only where its row comes again. Should it write, the mark goes back
 * to it, and all behind it is written again. */
static bool is_passed(const struct apply_handle *h, const struct apply_group *g,
		      size_t at)
{
	const struct apply_row *row = &g->rows[at];
	const struct checkpoint_place place = place_of(row);

	if (place.index <= g->from_index ||
	    !is_before(place, h->checkpoint.there.mark))
		return false;
	if (!is_delete(row))
		return row->change.op != CHANGE_TRUNCATE;
	for (size_t i = at + 1; i < g->n; i++)
		if (g->rows[i].change.table_id == row->change.table_id &&
		    bytes_compare(g->rows[i].change.key, row->change.key) == 0)
			return true;
	return false;
}

/* -- too many deletes ------------------------------------------------------ */
static bool is_approved(const struct apply_row *row)
{
	return row->is_replay && !row->is_automatic;
}

/* An account that may not list all sees fewer, and so may delete fewer. */
static int find_allowance(struct apply_handle *h, uint64_t *out, struct err *e)
{
	uint64_t n = h->checkpoint.next.n_deletes;

	for (size_t i = 0; !h->n_entries && i < h->refer.n_shapes; i++) {
		const int rc = account_count(&h->d, &h->refer.shapes[i], &n, e);

		if (rc && h->d.result != LDAP_SIZELIMIT_EXCEEDED)
			return rc;
	}
	if (!h->n_entries)
		h->n_entries = n;
	n = h->n_entries * DELETES_PERCENT / 100;
	*out = n > DELETES_MIN ? n : DELETES_MIN;
	return 0;
}

static struct bytes row_name(struct directory *d, const struct change *c)
{
	return bytes_of_text(name_format(&d->scratch, "%" PRIu32 " %s",
					 c->table_id,
					 name_escape(&d->scratch, c->key)));
}

/* Deletes that would take an entry away, also one that the group makes. */
static int list_deletes(struct apply_handle *h, const struct apply_group *g,
			struct apply_rejects *out, struct err *e)
{
	struct map *written = map_new();
	struct bytes none;
	int rc = 0;

	for (size_t i = 0; rc >= 0 && i < g->n; i++) {
		const struct apply_row *row = &g->rows[i];

		arena_clear(&h->d.scratch);
		if (is_passed(h, g, i) || is_approved(row))
			continue;
		const struct bytes name = row_name(&h->d, &row->change);

		if (!is_delete(row)) {
			map_put(written, name, (struct bytes){0});
			continue;
		}
		rc = map_get(written, name, &none)
			     ? 1
			     : row_is_there(&h->d, shape_of(h, row),
					    &row->change, e);
		if (rc > 0)
			reject(out, i, "");
		rc = rc == ERR_DATA ? 0 : rc;
	}
	map_free(written);
	return rc < 0 ? rc : 0;
}

/* Starts a new hour of the allowance if the last one is over. */
static void renew_allowance(struct apply_handle *h)
{
	struct checkpoint_state *s = &h->checkpoint.next;
	const uint64_t now_s = (uint64_t)connector_wall_us() / 1000000;

	if (now_s > s->deletes_s + HOUR_S) {
		s->deletes_s = now_s;
		s->n_deletes = h->n_entries = 0;
	}
}

/* Of a flood none goes, not even the first few. */
static int guard_deletes(struct apply_handle *h, const struct apply_group *g,
			 struct apply_rejects *rejects, struct err *e)
{
	struct checkpoint_state *s = &h->checkpoint.next;
	const bool is_preset = h->d.max_deletes < 0;
	uint64_t n = 0;
	uint64_t n_max = is_preset ? DELETES_MIN : (uint64_t)h->d.max_deletes;

	for (size_t i = 0; i < g->n; i++)
		n += is_delete(&g->rows[i]) && !is_approved(&g->rows[i]);
	if (n)
		renew_allowance(h);
	if (n == 0 || s->n_deletes + n <= n_max)
		return 0;
	int rc = is_preset ? find_allowance(h, &n_max, e) : 0;

	if (rc || s->n_deletes + n <= n_max)
		return rc;
	rc = list_deletes(h, g, rejects, e);
	if (rc || rejects->n == 0 || s->n_deletes + rejects->n <= n_max) {
		apply_rejects_clear(rejects);
		return rc;
	}
	h->n_entries = 0; /* there may be more by the next time */
	err_set(e, ERR_DATA,
		"more than %" PRIu64 " entries" HELD_DELETES_TEXT
		"use synodctl dlq replay --held deletes to delete them, "
		"or dlq discard to keep them and drop the later changes queued for them",
		n_max);
	for (size_t i = 0; i < rejects->n; i++)
		snprintf(rejects->list[i].text, sizeof rejects->list[i].text,
			 "%s", e->text);
	return ERR_DATA;
}

static int raise_clears(void *ctx, uint64_t *max, struct err *e)
{
	struct apply_handle *h = ctx;
	uint64_t share = 0;

	renew_allowance(h);
	const int rc = find_allowance(h, &share, e);

	*max = share > *max ? share : *max;
	return rc;
}

static int guard_clears(struct apply_handle *h, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e)
{
	const int64_t preset =
		h->d.max_deletes > DELETES_MIN ? h->d.max_deletes : DELETES_MIN;
	struct clears_limit limit = {
		h, raise_clears,
		(uint64_t)(h->d.max_clears < 0 ? preset : h->d.max_clears),
		rejects};
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < h->refer.n_shapes; i++)
		rc = clears_guard(&h->clears[i], &h->d, g, &limit, e);
	return rc;
}

/* -- dead letters whose row has changed ------------------------------------ */
/* No entry waits for another, so each row can be tried again. */
int directory_apply_refer(struct apply_handle *h, const struct apply_row *rows,
			  size_t n, struct row_deps *r, struct err *e)
{
	for (size_t i = 0; i < n; i++)
		(void)row_deps_add_row(r);
	return 0;
}

/* -- writing --------------------------------------------------------------- */
/* row: NULL between rows. Returns the error at hand, which stops the task. */
static int confess(struct apply_handle *h, const struct apply_row *row,
		   struct err *e)
{
	struct late late = {.target = &h->target, .checkpoint = &h->checkpoint};
	const struct err first = *e;
	struct err why = {0};

	if (row && is_delete(row) &&
	    shape_key(&h->d, row->change.key, &late.key, NULL) == 0)
		late.shape = shape_of(h, row);
	h->d.is_late = false;
	if (late_confess(&late, &why) == 0)
		return first.code;
	return err_set(
		e, first.code,
		"%.150s, and a delayed write could not be recorded (%.200s); "
		"it may have overwritten newer data, so run synodctl verify run",
		first.text, why.text);
}

static int write_row(struct apply_handle *h, const struct apply_row *row,
		     struct err *e)
{
	/* The task then deletes row by row, and the guard counts them. */
	if (row->change.op == CHANGE_TRUNCATE)
		return err_set(
			e, ERR_DATA,
			"the source table was truncated; "
			"use synodctl dlq replay to delete all its entries, or dlq discard to keep them");
	const int rc = row_write(&h->refer, shape_of(h, row), row, e);

	if (h->d.is_late)
		return confess(h, row, e);
	meter_add(h->target.meters, METER_DELETES, rc > 0);
	if (rc > 0 && !is_approved(row))
		h->checkpoint.next.n_deletes++;
	if (rc == ERR_SCHEMA)
		return err_about(e, rc, row->table->side->table, NULL);
	return rc < 0 ? rc : 0;
}

/* It ends at the first row that is refused: the mark never passes one that is
 * neither written nor a dead letter. */
static int write_rows(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	struct checkpoint_place *marks = mem_zero(g->n + 1, sizeof *marks);
	int rc = 0;

	for (size_t i = g->n; i-- > 0;) {
		marks[i] = place_of(&g->rows[i]);
		if (i + 1 < g->n && is_before(marks[i + 1], marks[i]))
			marks[i] = marks[i + 1];
	}
	for (size_t i = 0; rc == 0 && i < g->n; i++) {
		arena_clear(&h->d.scratch);
		if (!is_passed(h, g, i)) {
			h->checkpoint.next.mark = marks[i];
			rc = write_row(h, &g->rows[i], e);
		} else {
			meter_add(h->target.meters, METER_REPEATS, 1);
		}
		if (rc == ERR_DATA)
			reject(rejects, i, e->text);
		g->is_written[i] = rc == 0;
	}
	free(marks);
	h->checkpoint.next.mark = h->checkpoint.there.mark;
	return rc;
}

static int write_group(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	struct checkpoint *c = &h->checkpoint;

	if (g->from_index != c->there.index)
		return err_set(e, ERR_FENCED,
			       "the checkpoint is at log index %" PRIu64
			       ", expected %" PRIu64 ADVICE_FENCED,
			       c->there.index, g->from_index);
	arena_clear(&h->d.scratch);
	int rc = guard_deletes(h, g, rejects, e);

	if (rc || (rc = guard_clears(h, g, rejects, e)) ||
	    (rc = write_rows(h, g, rejects, e)) || g->goes_on)
		return rc;
	/* Notes are in the midst of a row while its writes are not over. */
	if (c->there.mark.index <= g->to_index &&
	    (rc = refer_try_some(&h->refer, e)))
		return h->d.is_late ? confess(h, NULL, e) : rc;
	c->next.index = g->to_index;
	if (c->next.mark.index <= g->to_index)
		c->next.mark = (struct checkpoint_place){0};
	return checkpoint_store(c, e);
}

int directory_apply_write(struct apply_handle *h, const struct apply_group *g,
			  struct apply_rejects *rejects, struct err *e)
{
	struct err why = {0};

	return write_group(h, g, rejects, &why) ? err_copy(e, &why) : 0;
}

/* -- between groups -------------------------------------------------------- */
/* The watch is here, since tables of a sync without a load get no look. */
int directory_apply_checkpoint(struct apply_handle *h, uint64_t *out,
			       struct err *e)
{
	struct checkpoint_state now = {0};

	arena_clear(&h->d.scratch);
	const int rc = checkpoint_read(&h->checkpoint, &now, e);

	if (rc < 0)
		return rc;
	if (now.index >= h->checkpoint.there.index &&
	    watch_look(&h->checkpoint, &h->refer, e)) {
		if (h->d.is_late)
			confess(h, NULL, e);
		return e->code = ERR_CLOSED;
	}
	*out = now.index;
	return 0;
}

int directory_apply_look(struct apply_handle *h, size_t table,
			 struct apply_sight *out, struct err *e)
{
	uint64_t stamp = 0;

	arena_clear(&h->d.scratch);
	const int rc = late_stamp(&h->checkpoint, &stamp, e);

	if (rc == 0)
		*out = (struct apply_sight){.stamp = stamp};
	return rc;
}
