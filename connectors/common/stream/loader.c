/* The initial load of the driver. loader_lookup.c has its key look-ups. */
#include "connectors/common/stream/loader.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/stream/load_read.h"
#include "connectors/common/table/row_filter.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	LOADER_ARENA_BYTES = 64 << 10,
	SECOND_US = 1000 * 1000,
	WAIT_REST_US = 10 * 1000,
	STOPPED_REST_US = 500 * 1000,
};

void loader_init(struct loader *l, const struct load_source *source,
		 struct capture_handle *handle,
		 const struct capture_setup *setup,
		 struct position_tables *tables)
{
	CHECK(!source->await == !source->check);
	CHECK(source->read_keys || source->find);
	*l = (struct loader){.source = source,
			     .handle = handle,
			     .setup = setup,
			     .tables = tables,
			     .chunk.purpose = LOAD_INITIAL,
			     .answer.purpose = LOAD_LOOKUP};
	arena_init(&l->chunk.arena, LOADER_ARENA_BYTES);
	arena_init(&l->answer.arena, LOADER_ARENA_BYTES);
}

void loader_reset(struct loader *l)
{
	loader_leave_table(l);
	load_read_close(l, &l->answer);
	key_lookup_clear(&l->lookup);
	l->rest_us = 0;
	free(l->order);
	l->order = NULL;
}

void loader_free(struct loader *l)
{
	loader_reset(l);
	arena_free(&l->chunk.arena);
	arena_free(&l->answer.arena);
	value_buf_free(&l->resume);
	value_buf_free(&l->rereads);
	value_buf_free(&l->scratch);
}

void loader_figures(const struct loader *l, struct capture_figures *out)
{
	load_figures(&l->count, l->table, l->tables, l->setup, out);
}

/* -- flow control ---------------------------------------------------------- */
static enum bulk_pace pace_of(const struct loader *l,
			      const struct connector_table *t)
{
	const struct capture_callbacks *task = &l->setup->callbacks;

	return task->pace ? task->pace(task->ctx, t->table->id) : BULK_GO;
}

/* The time that a read has taken counts toward its pause, up to a second. */
void loader_charge(struct loader *l, uint64_t n_rows)
{
	if (!l->rate || !n_rows)
		return;
	const int64_t earliest_us = connector_now_us() - SECOND_US;

	if (l->allowed_us < earliest_us)
		l->allowed_us = earliest_us;
	l->allowed_us += (int64_t)(n_rows * SECOND_US / l->rate);
}

bool loader_is_throttled(const struct loader *l)
{
	return l->rate && connector_now_us() < l->allowed_us;
}

enum bulk_pace loader_pace(struct loader *l)
{
	const enum bulk_pace pace =
		loader_is_throttled(l) ? BULK_WAIT : pace_of(l, l->table);

	if (pace != BULK_GO)
		l->rest_us =
			connector_now_us() +
			(pace == BULK_WAIT ? WAIT_REST_US : STOPPED_REST_US);
	return pace;
}

bool loader_is_resting(const struct loader *l)
{
	return l->rest_us && connector_now_us() < l->rest_us;
}

/* -- choosing a table ------------------------------------------------------ */
bool loader_is_idle(const struct loader *l)
{
	return !l->chunk.is_open && l->n_rereads == 0;
}

void loader_discard(struct loader *l)
{
	load_read_close(l, &l->chunk);
	read_ahead_stop(&l->ahead);
	l->rereads.len = l->n_rereads = 0;
}

void loader_leave_table(struct loader *l)
{
	loader_discard(l);
	keyless_load_clear(&l->keyless);
	l->table = NULL;
	l->is_external = false;
}

void loader_enter_table(struct loader *l, const struct connector_table *t)
{
	CHECK(loader_is_idle(l));
	const size_t most = load_limit_max(t);

	read_ahead_stop(&l->ahead);
	l->table = l->chunk.table = t;
	l->rate = t->load_rate;
	l->chunk.limit = most < LOAD_CHUNK_FIRST ? most : LOAD_CHUNK_FIRST;
	l->chunk.tried_ms = 0;
	l->chunk.is_last = false;
	l->count.n_begun = l->count.n_loaded;
}

static bool needs_load(const struct loader *l, const struct connector_table *t)
{
	const struct position_table *at =
		position_find(l->tables, t->table->id);

	return at && at->state == POSITION_LOADING && !t->is_load_put_off;
}

/* Returns the first table that needs a load and whose targets have not stopped,
 * else any that needs one, or NULL. Ordering the tables takes catalog queries,
 * so it waits until there is such a table. */
static const struct connector_table *find_due_table(struct loader *l)
{
	const size_t n = l->setup->n_tables;
	const struct connector_table *stopped = NULL;

	if (load_next_table(l->tables, l->setup, NULL) == n)
		return NULL;
	if (!l->order && l->source->order) {
		l->order = mem_zero(n + 1, sizeof *l->order);
		l->source->order(l->handle, l->order);
	}
	for (size_t i = 0; i < n; i++) {
		const struct connector_table *t =
			&l->setup->tables[l->order ? l->order[i] : i];

		if (!needs_load(l, t))
			continue;
		if (pace_of(l, t) != BULK_STOPPED)
			return t;
		if (!stopped || t == l->table)
			stopped = t;
	}
	return stopped;
}

/* An exact source keeps nothing between steps and may roll its position back,
 * so the position decides. A table without a key would have to start over. */
static bool keeps_table(const struct loader *l)
{
	if (!l->table)
		return false;
	if (load_read_is_exact(l))
		return keyless_is(l->table->table) && needs_load(l, l->table);
	return l->n_rereads || l->is_external || l->keyless.table ||
	       pace_of(l, l->table) != BULK_STOPPED;
}

int loader_choose(struct loader *l, struct err *e)
{
	const struct load_source *s = l->source;

	if (l->chunk.is_open)
		return 1;
	if (loader_is_resting(l))
		return 0;
	const struct connector_table *t =
		keeps_table(l) ? l->table : find_due_table(l);
	int rc = t ? load_read_is_allowed(l, t, e) : 0;

	if (rc <= 0 || t == l->table)
		return rc;
	loader_enter_table(l, t);
	if (s->estimate) {
		const size_t place = (size_t)(t - l->setup->tables);

		load_estimate_waiting(&l->count, l->tables, l->setup,
				      s->estimate, l->handle);
		load_count_table(&l->count, s->estimate(l->handle, place));
	}
	rc = s->begin_table ? s->begin_table(l->handle, t, e) : 0;
	return rc ? rc : 1;
}

/* -- reading --------------------------------------------------------------- */
void loader_reread(struct loader *l, struct bytes key)
{
	value_buf_bytes(&l->rereads, key);
	l->n_rereads++;
}

static int open_rereads(struct loader *l, struct err *e)
{
	struct value_reader in = value_reader(value_buf_view(&l->rereads));
	struct bytes *keys = mem_zero(l->n_rereads, sizeof *keys);

	for (size_t i = 0; i < l->n_rereads; i++)
		keys[i] = value_read_bytes(&in);
	l->chunk.keys = keys;
	l->chunk.n_keys = l->n_rereads;
	const int rc = load_read_open(l, &l->chunk, e);

	l->chunk.keys = NULL;
	free(keys);
	/* The keys stay queued until a read has succeeded. */
	if (rc > 0)
		l->rereads.len = l->n_rereads = 0;
	return rc;
}

static int open_next_chunk(struct loader *l, const struct position_table *at,
			   struct err *e)
{
	CHECK(!l->is_external);
	struct load_read *r = &l->chunk;

	r->after = (struct bytes){at->key, at->key_len};
	r->n_keys = 0;
	r->is_last = false;
	l->resume.len = 0;
	const int rc = load_read_open(l, r, e);

	if (rc > 0)
		r->limit = load_next_limit(r->limit, load_limit_max(l->table),
					   r->n_rows, r->bytes);
	return rc;
}

static int apply_load_filter(const struct loader *l, struct err *e)
{
	if (l->source->selects)
		return l->source->selects(l->table, &l->row, e);
	const int rc = where_is_met(l->table, l->row.values,
				    (uint32_t)l->table->table->n_fields, e);

	return rc < 0 ? rc : rc == WHERE_TRUE;
}

/* Returns 1 if l->row has a row, 0 at the end of the chunk, or an error. */
static int peek_chunk_row(struct loader *l, struct err *e)
{
	if (l->row.values)
		return 1;
	arena_clear(&l->chunk.arena);
	int rc = load_read_next(l, &l->chunk, &l->row, e);

	if (rc <= 0)
		return rc;
	/* The filter comes first, because encoding a key replaces each NULL in
	 * it with an unreadable value. */
	rc = apply_load_filter(l, e);
	l->is_row_selected = rc > 0;
	load_read_key(l, &l->chunk, &l->row);
	return rc < 0 ? rc : 1;
}

/* -- emitting -------------------------------------------------------------- */
static struct origin_place locate_chunk(const struct loader *l,
					const struct position_table *at)
{
	struct origin_place origin = {0};

	if (l->source->origin) {
		origin.load = load_ends(l->tables, l->setup, at);
		l->source->origin(l->handle, &l->chunk, &origin);
	}
	return origin;
}

/* Emits l->row, drops it, or queues it for another read. */
static void process_chunk_row(struct loader *l, struct change_writer *w)
{
	const struct connector_table *t = l->table;
	const struct change_row change = {
		.op = CHANGE_READ,
		.table_id = t->table->id,
		.key = l->row.key,
		.is_event = t->wants_events && l->source->origin,
		.values = l->row.values,
		.n_values = (uint32_t)t->table->n_fields};
	const struct bytes resume =
		l->row.resume.len ? l->row.resume : l->row.key;
	const enum history_verdict verdict =
		load_read_check(l, &l->chunk, l->row.key);

	if (verdict == HISTORY_PARTLY)
		loader_reread(l, l->row.key);
	else
		l->count.n_loaded++;
	if (verdict == HISTORY_NEWEST && l->is_row_selected)
		change_add(w, &change);
	else if (verdict == HISTORY_NEWEST)
		w->n_left_out++;
	/* Re-read rows come in any order, so they do not move the resume key.
	 */
	if (resume.len && l->chunk.n_keys == 0)
		value_buf_set(&l->resume, resume);
	l->row.values = NULL;
}

/* Returns 1 if rows remain for the next batch, 0 if none do, or an error. */
static int emit_chunk_rows(struct loader *l, const struct position_table *at,
			   const struct load_room *room, struct err *e)
{
	const struct load_read *r = &l->chunk;
	const struct origin_place origin = locate_chunk(l, at);
	const uint32_t n = (uint32_t)l->table->table->n_fields;
	int rc;

	while ((rc = peek_chunk_row(l, e)) > 0) {
		if (!load_has_room(room, l->row.key.len +
						 change_size(l->row.values, n)))
			return 1;
		load_place(room->w, &origin,
			   r->next_row == 1 && !l->is_external,
			   r->is_last && r->next_row == r->n_rows);
		process_chunk_row(l, room->w);
	}
	/* Without a resume key, the load would read this chunk forever. */
	if (rc == 0 && r->n_keys == 0 && r->next_row && !r->is_last &&
	    l->resume.len == 0)
		return load_refuse_keyless(l->table, r->next_row, e);
	return rc;
}

/* Maintains invariant 2 of loader.h. */
static void advance_load(struct loader *l, struct position_table *at,
			 bool is_exhausted)
{
	const bool owes_rows =
		l->n_rereads || (l->chunk.n_keys && !is_exhausted);

	if (owes_rows || l->is_external) {
		/* A batch is accepted only if its position is a new one. */
		at->n_steps++;
	} else if (is_exhausted && l->chunk.is_last) {
		at->state = POSITION_LOADED;
		position_reach(at, (struct bytes){0});
		loader_leave_table(l);
	} else if (l->resume.len) {
		position_reach(at, value_buf_view(&l->resume));
	}
}

static int step_keyed_table(struct loader *l, struct position_table *at,
			    const struct load_room *room, struct err *e)
{
	struct load_read *r = &l->chunk;
	int rc = 1;

	if (loader_is_idle(l) && loader_pace(l) != BULK_GO)
		return 0;
	if (!r->is_open) {
		l->row.values = NULL;
		rc = l->n_rereads ? open_rereads(l, e)
				  : open_next_chunk(l, at, e);
	}
	if (rc <= 0)
		return rc;
	const enum load_progress progress = load_read_await(l, r);

	/* A smaller chunk is less likely to meet an open transaction. */
	if (progress == LOAD_RETRY && r->limit > 1)
		r->limit /= 2;
	if (progress != LOAD_READY)
		return 0;
	change_begin(room->w, TXN_LOAD, connector_wall_us());
	rc = emit_chunk_rows(l, at, room, e);
	if (rc < 0) {
		/* The aborted rows must be read again from the position. */
		change_abort(room->w);
		loader_discard(l);
		return rc;
	}
	change_end(room->w);
	/* The result may borrow the position's key, so it is released first. */
	if (rc == 0 || load_read_is_exact(l))
		load_read_close(l, r);
	advance_load(l, at, rc == 0);
	return 1;
}

static int step_keyless_table(struct loader *l, struct position_table *at,
			      const struct load_room *room, struct err *e)
{
	if ((!l->keyless.table || l->keyless.snapshot.reader) &&
	    loader_pace(l) != BULK_GO)
		return 0;
	if (!l->keyless.table) {
		struct keyless_snapshot snapshot = {0};
		const int rc = l->source->open_snapshot(l->handle, &l->chunk,
							&snapshot, e);

		if (rc <= 0)
			return rc;
		keyless_load_begin(&l->keyless, l->table, &snapshot);
	}
	const bool is_passed = load_read_await(l, &l->chunk) == LOAD_READY;
	const struct keyless_step step = {.room = room,
					  .at = at,
					  .count = &l->count,
					  .origin = locate_chunk(l, at),
					  .is_passed = is_passed};
	const int rc = keyless_load_step(&l->keyless, &step, e);

	if (rc > 0 && at->state == POSITION_LOADED)
		loader_leave_table(l);
	return rc;
}

int loader_step(struct loader *l, const struct load_room *room, struct err *e)
{
	CHECK(l->table);
	struct position_table *at =
		position_find(l->tables, l->table->table->id);

	CHECK(at);
	const uint64_t n_loaded = l->count.n_loaded;
	const int rc = l->source->open_snapshot && keyless_is(l->table->table)
			       ? step_keyless_table(l, at, room, e)
			       : step_keyed_table(l, at, room, e);

	loader_charge(l, l->count.n_loaded - n_loaded);
	return rc;
}
