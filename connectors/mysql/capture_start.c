#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/table/origin.h"
#include "connectors/mysql/after.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/catalog_cache.h"
#include "connectors/mysql/checkpoint.h"
#include "connectors/mysql/collation.h"
#include "connectors/mysql/foreign.h"
#include "connectors/mysql/sql.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* One that is being replaced may be away for a moment. No longer: whoever drops
 * a hundred would have the others wait for each. */
enum { CAPTURE_START_WAIT_MS = 300 };

/* -- tables ---------------------------------------------------------------- */
static bool has_missing_table(const struct capture_handle *h)
{
	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (h->schemas[i].n == 0)
			return true;
	return false;
}

/* A mirror's other sides have the same key, and repeat the cascades when the
 * parent is resynchronized. */
static bool awaits_parent(const struct capture_handle *h, size_t child,
			  const struct foreign_key *key)
{
	const struct capture_setup *s = &h->setup;

	if (s->level < LEVEL_DEPLOYS || !s->tables[child].is_two_way ||
	    !s->tables[child].shares_cascades)
		return false;
	for (size_t i = 0; s->paused_names && i < s->n_paused; i++)
		if (s->paused_names[i] &&
		    strcmp(s->paused_names[i], key->parent_name) == 0)
			return true;
	return false;
}

/* What a foreign key does to a table by itself is not in the binlog. The plan
 * has seen to it that the other sides do the same; they cannot where the other
 * table is not synced. */
int my_capture_read_cascades(struct capture_handle *h, size_t i, struct err *e)
{
	struct foreign_keys *found = &h->references;
	size_t from = found->n;
	const struct my_foreign_spec spec = {.session = &h->side,
					     .home = h->options.database,
					     .tables = h->setup.tables,
					     .n = h->setup.n_tables};

	if (my_foreign_is_told(&h->side.flavour))
		return 0;
	int error = my_foreign_read(&spec, &h->schemas[i], found, e);
	struct my_schema_table now;

	/* The stream has yet to reach the table's drop or rename. */
	if (error == ERR_SCHEMA &&
	    my_schema_read(&h->side, h->setup.tables[i].side->table, &h->arena,
			   &now, NULL) == ERR_NOTFOUND)
		return 0;
	/* A missing table may be the parent under a new name. The capture
	 * starts again when the stream has reached that rename. */
	if (has_missing_table(h))
		return error;
	for (size_t j = from; j < found->n && !error; j++) {
		const struct foreign_key *r = &found->list[j];
		if (r->parent || (!r->on_delete && !r->on_update) ||
		    awaits_parent(h, i, r))
			continue;
		error = err_set_about(e, ERR_SCHEMA, r->child_name, NULL,
				      "table %s: the binlog omits the cascades "
				      "of foreign key %.64s; change the key to "
				      "RESTRICT, or also replicate table %.64s",
				      r->child_name, r->name, r->parent_name);
	}
	return error;
}

/* Its former name, unless another table has that by now. */
static int find_former(struct capture_handle *h, size_t i, struct err *e)
{
	const char *former = h->setup.tables[i].side->former;
	struct my_schema_table other;

	if (!former[0] || strpbrk(former, ".`"))
		return 0;
	int error = my_capture_look_at_place(h, &h->names[i].free_at, e);
	if (!error)
		error = my_schema_read(&h->side, former, &h->schema_arena,
				       &other, e);
	if (error == ERR_NOTFOUND)
		h->names[i].former = former;
	return error == ERR_NOTFOUND ? 0 : error;
}

/* Without a stored layout, the catalog must agree with the definition. */
static int check_columns(struct my_schema_table *schema,
			 const struct connector_table *t, struct err *e)
{
	int error = my_schema_match(schema, t, e);

	for (size_t i = 0; i < t->side->n_declared && !error; i++) {
		const struct my_schema_column *c =
			my_schema_find(schema, t->side->columns[i]);

		error = c ? origin_check(t, i, c->native, e) : 0;
	}
	return error;
}

static int read_schema(struct capture_handle *h, size_t i, int64_t wait_ms,
		       struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];
	struct my_schema_table *schema = &h->schemas[i];

	int error = my_capture_await(h, i, wait_ms, schema, e);
	if (error == ERR_NOTFOUND)
		return my_capture_missing(h, i, e);
	if (!error && !layout_is_reported(&h->setup))
		error = check_columns(schema, t, e);
	if (!error)
		error = my_collation_read(&h->side, t, e);
	if (error)
		return error;
	h->names[i] = (struct table_name){.database = schema->database,
					  .name = schema->name};
	return find_former(h, i, e);
}

static int read_schemas(struct capture_handle *h, struct err *e)
{
	size_t n = h->setup.n_tables;
	struct arena *arena = &h->schema_arena;
	int64_t wait_ms = CAPTURE_START_WAIT_MS;

	arena_clear(arena);
	h->references = (struct foreign_keys){.arena = arena};
	h->schemas = arena_alloc(arena, (n + 1) * sizeof *h->schemas);
	h->names = arena_alloc(arena, (n + 1) * sizeof *h->names);
	h->columns = arena_zero(arena, n + 1, sizeof *h->columns);
	int error = my_catalog_begin_task(&h->side, h->setup.tables, n, e);

	for (size_t i = 0; i < n && !error; i++) {
		error = read_schema(h, i, wait_ms, e);
		if (!error && h->schemas[i].n == 0)
			wait_ms = 0; /* One wait serves all missing tables. */
	}
	for (size_t i = 0; i < n && !error; i++)
		if (h->schemas[i].n)
			error = my_capture_read_cascades(h, i, e);
	my_catalog_end(&h->side);
	if (error)
		return error;
	h->spec = (struct table_spec){
		.tables = h->setup.tables,
		.names = h->names,
		.tracker = &h->tracker,
		.n = n,
		.checkpoint = {.database = my_options_schema(&h->options),
			       .name = MY_CHECKPOINT_TABLE},
		.charsets = &h->charsets};
	return my_capture_track(h, e);
}

static int read_charsets(struct capture_handle *h, struct err *e)
{
	MYSQL_RES *r;
	MYSQL_ROW row;

	my_charset_numbers_free(&h->charsets);
	int error = my_session_query(
		&h->side, my_flavour_charsets(&h->side.flavour), &r, e);
	if (error)
		return error;
	while ((row = mysql_fetch_row(r)))
		if (row[0] && row[1])
			my_charset_number_put(
				&h->charsets,
				(uint32_t)strtoul(row[0], NULL, 10), row[1]);
	mysql_free_result(r);
	return 0;
}

static bool has_position_moved(const struct capture_handle *h,
			       struct bytes position)
{
	struct value_buf now = {0};

	my_position_write(&h->at, &now);
	bool is = bytes_compare((struct bytes){now.data, now.len}, position);
	value_buf_free(&now);
	return is;
}

/* -- starting -------------------------------------------------------------- */
static int open_stream(struct capture_handle *h, struct err *e)
{
	char name[64];

	snprintf(name, sizeof name, "synod:%s:stream:%" PRIu64,
		 h->options.cluster, h->setup.epoch);
	const struct my_session_spec spec = {
		.options = &h->options, .bell = &h->bell, .name = name};
	struct position from = h->at; /* borrows */
	int error = 0;
	if (!from.file[0] && !my_flavour_has_places(&h->side.flavour))
		error = my_capture_find_file(h, &from, e);
	if (!error)
		error = my_stream_open(&h->stream, &spec, e);
	if (!error)
		error = my_stream_start(&h->stream, &from, h->options.server_id,
					e);
	return error;
}

static void reset_capture(struct capture_handle *h)
{
	my_stream_close(&h->stream);
	my_table_free_all(&h->tables);
	my_position_free(&h->at);
	my_position_free(&h->now);
	my_capture_xa_clear(h);
	h->txn = (struct capture_txn){0};
	h->in = (struct capture_event){0};
	h->next = (struct binlog_gtid){0};
	h->next_us = 0;
	h->stop = (struct err){0};
	h->reshaped = NULL;
	h->format = (struct binlog_format){.has_checksum = true};
	my_capture_drop_echoes(h);
	h->is_streaming = false;
	h->is_other_file = h->has_recreated = false;
	h->started_s = 0;
	h->figures.is_promoted = false;
}

/* What a first event will be compared with. */
static void remember_start(struct capture_handle *h)
{
	snprintf(h->now.file, sizeof h->now.file, "%s", h->at.file);
	h->now.pos = h->at.pos;
	h->now.file_time_s = h->at.file_time_s;
	snprintf(h->opened.file, sizeof h->opened.file, "%s", h->at.file);
	h->opened.file_time_s = h->at.file_time_s;
}

/* Now, or where another reader has stopped. */
static int begin_first(struct capture_handle *h, struct err *e)
{
	int error = my_capture_begin_first(h, &h->at, e);

	if (error || !h->options.after_pos)
		return error;
	my_gtid_free(&h->at.gtids);
	snprintf(h->at.file, sizeof h->at.file, "%s", h->options.after_file);
	h->at.pos = h->options.after_pos;
	return my_after_look(&h->side, &h->options, &h->at.gtids, e);
}

/* A restart empties a MEMORY table, and the server logs that. A table without a
 * key would be loaded again, which locks a large one for too long. */
static bool needs_comparison(struct capture_handle *h, size_t i)
{
	const struct connector_table *t = &h->setup.tables[i];
	const struct my_schema_table *schema = &h->schemas[i];

	if (my_schema_is_transactional(schema) ||
	    strcasecmp(schema->engine, "MEMORY") == 0 || !t->wants_load ||
	    lookup_rowless(t->table))
		return false;
	return !keyless_is(t->table) ||
	       my_fetch_is_small(&h->side, schema, 1, NULL) != 0;
}

/* A crash can leave changes in a MyISAM or Aria table that are not in the
 * binlog. MariaDB's binlog does not reliably show whether the server crashed,
 * so the targets are compared after any restart. */
static void compare_after_restart(struct capture_handle *h)
{
	const struct capture_setup *s = &h->setup;

	if (s->level < LEVEL_WAREHOUSE || !s->callbacks.altered ||
	    !h->started_s || h->started_s == h->at.started_s)
		return;
	for (size_t i = 0; i < s->n_tables; i++) {
		if (!needs_comparison(h, i))
			continue;
		s->callbacks.altered(s->callbacks.ctx, s->tables[i].table->id);
		h->given_ms = 0; /* The next position carries the request. */
	}
}

int my_capture_start(struct capture_handle *h, struct bytes position,
		     struct err *e)
{
	reset_capture(h);
	my_load_start(h);
	int error = my_capture_side(h, e);
	if (!error && position.len)
		error = my_position_read(&h->at, position, e);
	align_successors(&h->at.tables, &h->setup);
	if (!error)
		error = read_charsets(h, e);
	if (!error)
		error = read_schemas(h, e);
	if (!error)
		error = position.len ? my_capture_find_place(h, &h->at, e)
				     : begin_first(h, e);
	if (!error)
		error = my_capture_xa_start(h, e);
	if (!error)
		error = open_stream(h, e);
	if (!error)
		error = my_capture_start_heartbeat(h, e);
	if (error) {
		/* Broken or not: the next try begins with new connections. */
		my_stream_close(&h->stream);
		my_session_close(&h->side);
		return error;
	}
	remember_start(h);
	my_capture_want_echoes(h);
	h->is_streaming = true;
	/* A first poll gives a position, with or without changes. */
	align_tables(&h->at.tables, &h->setup);
	my_position_fold(&h->at);
	tracker_store(&h->tracker);
	my_capture_ddl_start(h);
	h->is_news = has_position_moved(h, position);
	h->given_ms = h->is_news ? 0 : wait_now_ms();
	h->heard_ms = h->begun_ms = wait_now_ms();
	compare_after_restart(h);
	return 0;
}
