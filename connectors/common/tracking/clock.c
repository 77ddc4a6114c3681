/* The clock gives each source transaction the instant at which its versions
 * begin and end. That is its commit time, or one microsecond after the previous
 * instant if that is later, so instants rise strictly in log order.
 *
 * Each transaction of the target stores the clock in a row of TRACKING_CLOCK.
 * The row also has the time before that transaction, because a target that
 * commits its tables one by one may have the row and yet repeat the group. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/schema/kept.h"
#include "connectors/common/tracking/layer.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"
#include "proto/lookup.h"

static bool is_same_txn(const struct clock_time *t, const struct apply_row *row)
{
	if (!t->has_row)
		return false;
	/* A transaction loses its number after the first call. */
	if (t->is_segment && row->is_cut)
		return row->txn == 0 || row->txn == t->txn;
	/* So does one that the task has had to commit in parts. */
	if (t->is_segment && row->txn == 0 && row->commit_us == t->commit_us)
		return true;
	return row->index == t->index && row->txn == t->txn &&
	       (row->txn || row->commit_us == t->commit_us);
}

void clock_tick(struct clock_time *t, const struct apply_row *row)
{
	int64_t now_us = t->now_us;

	if (row->is_interposed && t->is_segment)
		return;
	if (!is_same_txn(t, row)) {
		now_us =
			row->commit_us > 0 && row->commit_us < LAYOUT_FOREVER_US
				? row->commit_us
				: connector_wall_us();
		if (now_us <= t->now_us)
			now_us = t->now_us + 1;
	}
	*t = (struct clock_time){.now_us = now_us,
				 .has_row = true,
				 .is_segment = row->kind == TXN_SEGMENT,
				 .txn = row->txn,
				 .index = row->index,
				 .commit_us = row->commit_us};
}

/* -- which history tables are complete ------------------------------------- */
static bool has_initial_value(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Column *c =
			lookup_altered(t->sides[i], field);
		struct value v;

		if (!c || !c->initial.len)
			continue;
		struct value_reader in = value_reader(
			(struct bytes){c->initial.data, c->initial.len});

		if (value_read(&in, &v) && v.state == VALUE_SET)
			return true;
	}
	return false;
}

static bool replaces_column(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < field; i++)
		if (t->fields[i]->is_retired &&
		    strcmp(t->fields[i]->name, t->fields[field]->name) == 0)
			return true;
	return false;
}

/* Another engine can roll back a history table alone. In a SQL database, the
 * stamp would also change with maintenance that keeps the rows. */
static uint64_t read_stamp(const struct layer *l,
			   const struct tracking_table *t)
{
	const struct connector_apply *apply = &l->source.k->apply;
	struct apply_sight sight = {0};

	if (!l->source.session && apply->monitor.look)
		(void)apply->monitor.look(l->inner,
					  (size_t)(t->history - l->clock.table),
					  &sight, &(struct err){0});
	return sight.stamp;
}

/* Returns the table's entry in clock_record.table_ids. It changes whenever the
 * table's rows may have changed without passing the layer: by DDL that gives
 * them values, or while flags leave them to another writer. */
static const char *describe_table(struct layer *l,
				  const struct tracking_table *t)
{
	const Synod__Definition__Table *table = t->plain->table;
	size_t last = 0;

	for (size_t i = 0; i < table->n_fields; i++)
		if (has_initial_value(table, i) || replaces_column(table, i))
			last = i;
	return schema_text(&l->arena, " %u.%zu.%" PRIx64 "%s ", table->id, last,
			   read_stamp(l, t), flag_has_any(table) ? "+" : "");
}

/* A table that is held now stays complete. */
static bool is_left_out(const struct layer *l, uint32_t table_id)
{
	for (size_t i = 0; i < l->n_tables; i++)
		if (l->tables[i].plain->table->id == table_id)
			return false;
	return l->first->definition &&
	       lookup_sync_of(l->first->definition, table_id);
}

static void note_row(void *ctx, const struct reader_row *row)
{
	*(bool *)ctx = true;
}

/* The history table may have been dropped or emptied. */
static int check_has_rows(struct layer *l, struct tracking_table *t,
			  struct err *e)
{
	bool has_row = false;
	struct reader_handle *h = NULL;
	int rc = states_open_reader(l, t->history, &h, e);

	if (rc == 0)
		rc = tracking_reader_functions(l->source.k)
			     .next(h, 1,
				   &(struct reader_sink){&has_row, note_row},
				   e);
	states_close_reader(l, h);
	t->needs_seed = !has_row;
	return rc < 0 ? rc : 0;
}

static int list_tables(struct layer *l, const char *stored, struct err *e)
{
	struct value_buf list = {0};
	int rc = 0;

	for (const char *at = stored; *(at += strspn(at, " "));) {
		const size_t len = strcspn(at, " ");

		if (is_left_out(l, (uint32_t)strtoul(at, NULL, 10))) {
			value_buf_put(&list, " ", 1);
			value_buf_put(&list, at, len);
			value_buf_put(&list, " ", 1);
		}
		at += len;
	}
	value_buf_put(&list, "", 1);
	l->clock.table_ids = (const char *)value_buf_end(&list, &l->arena).data;
	for (size_t i = 0; rc == 0 && i < l->n_tables; i++) {
		struct tracking_table *t = &l->tables[i];

		if (!t->history)
			continue;
		t->entry = describe_table(l, t);
		t->needs_seed = true;
		if (strstr(stored, t->entry))
			rc = check_has_rows(l, t, e);
	}
	return rc;
}

static struct value list_complete(struct layer *l)
{
	struct value_buf list = {0};

	value_buf_put(&list, " ", 1);
	value_buf_put(&list, l->clock.table_ids, strlen(l->clock.table_ids));
	for (size_t i = 0; i < l->n_tables; i++) {
		const struct tracking_table *t = &l->tables[i];

		if (t->history && !t->bypassed_us && !t->needs_seed)
			value_buf_put(&list, t->entry, strlen(t->entry));
	}
	return (struct value){VALUE_SET, VALUE_TEXT,
			      .bytes = value_buf_end(&list, &l->out_arena)};
}

/* -- the stored row -------------------------------------------------------- */
static void take_clock(void *ctx, const struct reader_row *row)
{
	struct layer *l = ctx;
	const struct value *v = row->values;

	for (size_t i = 0; i < CLOCK__N; i++)
		if (v[i].state != VALUE_SET)
			return;
	const uint64_t index = (uint64_t)v[CLOCK_INDEX].i64;

	l->clock.committed.now_us =
		v[index > l->applied ? CLOCK_PREVIOUS_TIME : CLOCK_TIME].i64;
	l->clock.index = index;
	l->clock.is_current = index >= l->applied;
	if (l->clock.is_current)
		l->clock.table_ids =
			arena_text(&l->arena, v[CLOCK_TABLES].bytes.data,
				   v[CLOCK_TABLES].bytes.len);
}

static struct bytes clock_key(struct layer *l)
{
	const struct value task = {VALUE_SET, VALUE_TEXT,
				   .bytes = bytes_of_text(l->clock.task)};
	struct value_buf key = {0};

	change_key(&key, &task, 1);
	return value_buf_end(&key, &l->out_arena);
}

int clock_open(struct layer *l, struct err *e)
{
	struct map *keys = map_new();
	struct finder finder = {.table = l->clock.table};

	l->clock.table_ids = "";
	map_put(keys, clock_key(l), (struct bytes){0});
	const int rc = states_read(l, &finder, keys,
				   &(struct reader_sink){l, take_clock}, e);

	states_close_reader(l, finder.reader);
	map_free(keys);
	return rc ? rc : list_tables(l, l->clock.table_ids, e);
}

void clock_store(struct layer *l)
{
	const struct clock_record *c = &l->clock;
	const struct apply_row end = {.index = l->group->to_index,
				      .ordinal = INT32_MAX};

	l->row = &end;
	struct value *v = layer_values(layer_add(
		l, c->table, c->has_stored_ids ? CHANGE_PATCH : CHANGE_PUT,
		clock_key(l)));

	l->row = NULL;
	v[CLOCK_INDEX] = (struct value){VALUE_SET, VALUE_INT64,
					.i64 = (int64_t)end.index};
	v[CLOCK_TIME] = layer_time(c->time.now_us);
	v[CLOCK_PREVIOUS_TIME] = layer_time(c->committed.now_us);
	if (!c->has_stored_ids)
		v[CLOCK_TABLES] = list_complete(l);
}
