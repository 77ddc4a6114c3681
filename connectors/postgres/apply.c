#include "connectors/postgres/apply.h"

#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/backoff.h"
#include "base/check.h"
#include "connectors/common/table/reshape.h"
#include "connectors/common/types/contract.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/apply_parallel.h"
#include "connectors/postgres/catalog_cache.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/collation.h"
#include "connectors/postgres/history.h"
#include "connectors/postgres/key.h"
#include "connectors/postgres/numbers.h"
#include "connectors/postgres/partition.h"
#include "connectors/postgres/replica_mode.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* -- opening --------------------------------------------------------------- */
static void on_slow(void *ctx)
{
	const struct apply_handle *h = ctx;

	if (h->setup.is_slow)
		h->setup.is_slow(h->setup.ctx, h->at_work);
}

static int dial_target(struct apply_handle *h, struct err *e)
{
	char name[CHECKPOINT_NAME_BYTES];

	pg_checkpoint_name(h, name);
	const struct session_spec spec = {.options = &h->options,
					  .bell = &h->bell,
					  .kind = SESSION_PLAIN,
					  .name = name};
	int error = pg_session_open(&h->session, &spec, e);
	h->session.on_slow = on_slow;
	h->session.ctx = h;
	if (!error && h->setup.is_replica_mode)
		error = pg_replica_mode_enter(&h->session, h->options.user, e);
	/* The server gives up on a result that we do not take. */
	return error ? error
		     : pg_session_runf(&h->session, e,
				       "set tcp_user_timeout = %d",
				       APPLY_PAUSE_MS);
}

void pg_apply_arm(struct apply_handle *h, int stall_s)
{
	char name[CHECKPOINT_NAME_BYTES];

	pg_checkpoint_name(h, name);
	const struct session_spec spec = {.options = &h->options,
					  .bell = &h->bell,
					  .kind = SESSION_PLAIN,
					  .name = name};
	pg_watchdog_arm(&h->watchdog, &spec, stall_s);
}

int pg_apply_limit(struct apply_target *t, size_t i, struct err *e)
{
	const Synod__Definition__Field *field = t->table->table->fields[i];
	const struct schema_column *c = t->columns[i];
	const struct native native = native_parse(NATIVE_POSTGRES, c->native);
	const char *why = NULL;

	if (limit_of(&native, (enum value_type)field->type, field->is_key,
		     &t->limits[i], &why)) {
		struct limit *l = &t->limits[i];
		connection_set bit = (connection_set)1
				     << t->table->side->connection_id;
		/* The blanks that it fills up with are part of the text. */
		if (field->type == VALUE_TEXT &&
		    !(connection_set_padded(field) & bit) &&
		    contract_pads(NATIVE_POSTGRES, c->native)) {
			l->is_exact = true;
			l->loses_blanks = false;
		}
		return 0;
	}
	return err_set_about(e, ERR_SCHEMA, t->schema.path, c->name,
			     "table %s: column %s: %s", t->schema.path, c->name,
			     why);
}

static int read_key(struct apply_handle *h, struct apply_target *t,
		    struct err *e)
{
	if (keyless_is(t->table->table)) {
		const int n = pg_session_count_with(
			&h->session,
			"select from pg_index where indrelid = $1::oid and not "
			"indisprimary",
			t->schema.oid, e);

		t->lacks_index = n == 0;
		return n < 0 ? n : 0;
	}
	return pg_key_require(&h->session, t->table, &t->schema, e);
}

/* Rows are written by column name, so they must wait until the definition knows
 * which column has that name now. */
static int check_same_column(const struct apply_target *t, size_t field,
			     struct err *e)
{
	const struct schema_column *c = t->columns[field];

	if (!reshape_is_unseen(t->table->side, c->number))
		return 0;
	return err_set_about(e, ERR_SCHEMA, t->schema.path, c->name,
			     "table %s: column %s has replaced another of that "
			     "name; the table is held until capture reaches "
			     "that migration",
			     t->schema.path, c->name);
}

static int read_target(struct apply_handle *h, size_t i, struct err *e)
{
	struct apply_target *t = &h->targets[i];
	size_t n = h->setup.tables[i].table->n_fields;

	t->table = &h->setup.tables[i];
	const char *encoding =
		PQparameterStatus(h->session.conn, "server_encoding");
	t->takes_any_bytes = encoding && strcmp(encoding, "SQL_ASCII") == 0;
	int error = pg_schema_read(&h->session, t->table->side->table,
				   &h->schema_arena, &t->schema, e);
	if (error == ERR_NOTFOUND)
		return connector_table_gone(t->table, e);
	if (h->setup.is_replica_mode)
		pg_replica_mode_hide_keys(&t->schema);
	if (!error)
		error = pg_schema_match(&t->schema, t->table, e);
	if (!error)
		error = read_key(h, t, e);
	if (!error)
		error = pg_collation_read(&h->session, t->table, e);
	if (!error)
		error = pg_heir_read(&h->session,
				     &(struct heir_place){&t->schema, t->table,
							  &h->schema_arena},
				     &t->heirs, e);
	if (error)
		return error;
	t->columns =
		arena_alloc(&h->schema_arena, (n + 1) * sizeof *t->columns);
	t->limits = arena_alloc(&h->schema_arena, (n + 1) * sizeof *t->limits);
	for (size_t j = 0; j < n && !error; j++) {
		t->columns[j] =
			pg_schema_find(&t->schema, t->table->side->columns[j]);
		bool is_retired = t->table->table->fields[j]->is_retired;
		CHECK(t->columns[j] || is_retired); /* pg_schema_match */
		if (!is_retired)
			error = check_same_column(t, j, e);
		if (!is_retired && !error)
			error = pg_apply_limit(t, j, e);
	}
	if (error)
		return error;
	/* TRUNCATE waits for all who read, and lets none in: not in a copy. */
	t->can_truncate = t->table->is_two_way && t->schema.can_truncate &&
			  !t->schema.is_referenced;
	h->has_deferrable |= t->schema.has_deferrable;
	pg_apply_choose_forms(t);
	while (h->n_arrays < n) {
		h->arrays = mem_grow(h->arrays,
				     (h->n_arrays + 1) * sizeof *h->arrays);
		h->arrays[h->n_arrays++] = (struct value_buf){0};
	}
	return 0;
}

/* A statement over a set shall find each row by its key, also one that was
 * planned when the table was still small. Not where triggers of the application
 * run: their statements would be planned like that, too. */
static int set_planner(struct apply_handle *h, struct err *e)
{
	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (h->targets[i].schema.is_watched)
			return 0;
	h->forces_nested_loops = true;
	return pg_session_run(&h->session,
			      "set enable_seqscan = off; set enable_hashjoin = "
			      "off; set enable_mergejoin = off",
			      e);
}

/* The application's triggers, and the functions of its indexes, defaults and
 * checks, mostly use unqualified names. So the session gets the path of the
 * role or the database, or otherwise the schemas of the tables and public.
 * pg_catalog is removed from it, which puts it first (sql.h). The catalog must
 * be read before this, because the names that it prints depend on the path. */
static int set_path(struct apply_handle *h, struct err *e)
{
	const char *last = "";
	struct sql path;

	sql_init(&path);
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct schema_table *s = &h->targets[i].schema;
		if (strcmp(s->schema, last) == 0)
			continue;
		last = s->schema;
		pg_sql_add(&path, "{%s}, ", s->schema);
	}
	sql_add(&path, "public");
	/* clang-format off */
	static const char query[] =
		"select set_config('search_path', concat_ws(', ', "
			"string_agg(name, ',' order by place), "
			PG_SQL_EXTENSIONS "), false) "
		"from unnest(string_to_array(coalesce(("
			"select substr(line, length('search_path=') + 1) "
			"from pg_db_role_setting, unnest(setconfig) as line "
			"where line like 'search_path=%' "
			"and setrole in (0, (select oid from pg_roles "
				"where rolname = current_user)) "
			"and setdatabase in (0, (select oid from pg_database "
				"where datname = current_database())) "
			"order by setrole = 0, setdatabase = 0 limit 1), $1), ',')) "
		"with ordinality p (name, place) "
		"where btrim(name, ' \"') not in ('pg_catalog', 'pg_temp')";
	/* clang-format on */
	int error =
		pg_session_query_with(&h->session, query, path.text, NULL, e);
	sql_free(&path);
	return error;
}

/* The log has what is applied until it hears that it is safe here: commits need
 * not wait for the disk one by one. They do if a capture waits for them,
 * because a server only streams what it has flushed. */
static int be_lazy(struct apply_handle *h, struct err *e)
{
	if (h->setup.is_application ||
	    strcmp(h->options.synchronous_commit, "auto") != 0)
		return 0;
	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (h->setup.tables[i].is_two_way ||
		    h->setup.tables[i].has_consumer)
			return 0;
	h->is_lazy = true;
	return pg_session_run(&h->session, "set synchronous_commit = off", e);
}

/* A commit that waits takes all before it along, but only if it has written
 * something. Where that is not allowed all commits wait from now on; the server
 * has the earlier ones on its disk before we are asked again. */
int pg_apply_flush(struct apply_handle *h, struct err *e)
{
	if (!h->is_lazy)
		return 0;
	if (!pg_session_is_open(&h->session))
		return err_set(
			e, ERR_NETWORK,
			"the connection to the server was lost" ADVICE_RETRY);
	int error = pg_session_run(
		&h->session,
		"set local synchronous_commit = on; "
		"select pg_logical_emit_message(true, 'synod', '')",
		e);
	if (error == ERR_PERMISSION &&
	    !pg_session_run(&h->session, "set synchronous_commit = on", e))
		h->is_lazy = false;
	if (!h->is_lazy)
		pg_parallel_disconnect(h); /* they were lazy, too */
	return error;
}

/* Rows that somebody changed just now are kept where our capture tells of it.
 * Only a table of its own has rows that name their writer. */
static int watch_writers(struct apply_handle *h, struct err *e)
{
	bool is_wanted = false;
	uint64_t next;

	for (size_t i = 0; i < h->setup.n_tables; i++)
		is_wanted |= h->setup.tables[i].is_two_way &&
			     h->setup.tables[i].side->is_source;
	if (!is_wanted || !h->setup.may_mark)
		return 0;
	int error = pg_checkpoint_take_marks(&h->session, &h->options,
					     &h->has_marks, e);
	if (error || !h->has_marks)
		return error;
	error = pg_session_number(
		&h->session,
		"select txid_snapshot_xmax(txid_current_snapshot())", &next, e);
	if (error)
		return error;
	const uint64_t promoted =
		pg_history_full_xid((uint32_t)h->setup.writer, next) + 1;
	pg_writers_begin(&h->writers,
			 h->setup.writer && promoted < next ? promoted : next);
	for (size_t i = 0; i < h->setup.n_tables; i++)
		h->targets[i].tells_writers =
			h->setup.tables[i].is_two_way &&
			h->setup.tables[i].side->is_source &&
			h->targets[i].schema.kind == 'r';
	return 0;
}

bool pg_apply_has_marks(const struct apply_handle *h)
{
	return h->has_marks;
}

int pg_apply_list_checkpoints(struct apply_handle *h, struct value_buf *out,
			      struct err *e)
{
	return pg_checkpoint_list(&h->session, &h->options, h->owner.cluster,
				  out, e);
}

void pg_apply_learn(struct apply_handle *h, struct bytes writers)
{
	if (h->has_marks)
		pg_writers_learn(&h->writers, writers);
}

bool pg_apply_has_own_writer(const struct apply_handle *h, struct bytes writers)
{
	return pg_writers_have_own(&h->writers, writers);
}

void pg_apply_rest(const struct apply_handle *h, struct apply_rest *r)
{
	enum { CALLS_MIN = 16, CALLS_MAX = 1024 };

	r->wait =
		(uint64_t)backoff_next(CALLS_MIN, CALLS_MAX, (int64_t)r->wait);
	r->from = h->n_calls + r->wait;
}

void pg_apply_back_off(const struct apply_handle *h, struct apply_rest *r)
{
	if (h->n_calls > r->from + r->wait)
		r->wait = 0;
	pg_apply_rest(h, r);
}

static void write_uncaptured_sql(struct apply_handle *h)
{
	enum { SCHEMA_PUBLICATION_VERSION = 150000 };
	struct sql *s = &h->uncaptured_sql;
	const char *table = pg_sql_print(&h->schema_arena, "{%s.%s}",
					 h->options.schema, CHECKPOINT_TABLE);

	sql_init(s);
	pg_sql_add(s,
		   "select 1 / (count(*) = 0)::int from pg_class c, "
		   "pg_publication p where c.oid = {'%s'}::regclass and "
		   "(puballtables or exists (select from pg_publication_rel "
		   "where prpubid = p.oid and prrelid = c.oid)%s)",
		   table,
		   PQserverVersion(h->session.conn) < SCHEMA_PUBLICATION_VERSION
			   ? ""
			   : " or exists (select from pg_publication_namespace "
			     "where pnpubid = p.oid and pnnspid = "
			     "c.relnamespace)");
}

int pg_apply_open_extra(struct apply_handle *h, struct apply_handle **out,
			struct err *e)
{
	struct apply_handle *s = mem_zero(1, sizeof *s);

	s->setup = h->setup;
	s->owner = h->owner;
	s->options = h->options;
	s->bell = h->bell;
	s->targets = h->targets;
	s->checkpoint_sql = h->checkpoint_sql;
	s->uncaptured_sql = h->uncaptured_sql;
	s->n_arrays = h->n_arrays;
	s->arrays = mem_zero(h->n_arrays + 1, sizeof *s->arrays);
	arena_init(&s->arena, (size_t)64 << 10);
	pg_apply_forget_statements(s);
	int error = dial_target(s, e);
	if (!error)
		error = set_planner(s, e);
	if (!error)
		error = set_path(s, e);
	if (!error && h->is_lazy)
		error = be_lazy(s, e);
	if (error)
		pg_apply_close_extra(s);
	else
		*out = s;
	return error;
}

static void free_own(struct apply_handle *h)
{
	pg_session_close(&h->session);
	if (h->statements)
		map_free(h->statements);
	for (size_t i = 0; i < h->n_arrays; i++)
		value_buf_free(&h->arrays[i]);
	free(h->arrays);
	value_buf_free(&h->text);
	value_buf_free(&h->copy);
	arena_free(&h->arena);
	free(h);
}

void pg_apply_close_extra(struct apply_handle *extra)
{
	free_own(extra);
}

static int take_checkpoint(struct apply_handle *h, uint64_t *index,
			   struct err *e)
{
	if (h->setup.is_application)
		return pg_session_runf(&h->session, e, "set lock_timeout = %d",
				       APPLY_LOCK_MS);
	const int error = pg_checkpoint_ensure(&h->session, &h->options, e);

	return error ? error : pg_checkpoint_take(h, index, e);
}

/* No plan has checked these privileges, because a source needs none of them. */
static int check_source_writable(struct apply_handle *h,
				 const struct schema_table *t, struct err *e)
{
	if (t->can_insert && t->can_update && t->can_delete)
		return 0;
	return err_set(
		e, ERR_PERMISSION, "role %s may not write to table %s; run: %s",
		h->options.user, t->path,
		pg_sql_print(&h->schema_arena,
			     "GRANT INSERT, UPDATE, DELETE ON {%s.%s} TO "
			     "{%s};",
			     t->schema, t->name, h->options.user));
}

int pg_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		  uint64_t *applied_index, struct err *e)
{
	struct apply_handle *h = mem_zero(1, sizeof *h);
	uint64_t index = 0;

	h->setup = *setup;
	h->owner = (struct fence_owner){setup->target.cluster, setup->task_id,
					setup->epoch};
	arena_init(&h->schema_arena, (size_t)16 << 10);
	arena_init(&h->model_arena, (size_t)4 << 10);
	arena_init(&h->arena, (size_t)64 << 10);
	arena_init(&h->ahead_arena, (size_t)64 << 10);
	h->targets = mem_zero(setup->n_tables + 1, sizeof *h->targets);
	pg_apply_forget_statements(h);
	int error = pg_options_read(&h->options, &setup->target, e);
	if (!error)
		error = wait_bell_open(&h->bell, e);
	if (!error)
		error = dial_target(h, e);
	if (!error)
		error = take_checkpoint(h, &index, e);
	if (!error)
		error = pg_parallel_open(h, e);
	if (!error)
		error = pg_catalog_begin_task(&h->session, setup->tables,
					      setup->n_tables, e);
	for (size_t i = 0; i < setup->n_tables && !error; i++) {
		error = read_target(h, i, e);
		if (!error && setup->is_application)
			error = check_source_writable(h, &h->targets[i].schema,
						      e);
	}
	if (!error)
		error = pg_guard_open(h, e);
	if (!error)
		error = pg_apply_read_model(h, e);
	pg_catalog_end(&h->session);
	if (!error)
		error = set_planner(h, e);
	if (!error)
		error = be_lazy(h, e);
	if (!error)
		error = pg_checkpoint_signal_open(h, e);
	if (!error)
		error = watch_writers(h, e);
	if (!error)
		error = set_path(h, e);
	if (error) {
		pg_apply_close(h);
		return error;
	}
	pg_checkpoint_prepare(h);
	write_uncaptured_sql(h);
	*applied_index = index;
	*out = h;
	return 0;
}

void pg_apply_close(struct apply_handle *h)
{
	if (!h)
		return;
	pg_parallel_close(h);
	pg_apply_end_spans(h);
	pg_watchdog_close(&h->watchdog);
	pg_session_close(&h->session);
	wait_bell_close(&h->bell);
	sql_free(&h->checkpoint_sql);
	sql_free(&h->transactions.known);
	sql_free(&h->transactions.awaited);
	sql_free(&h->uncaptured_sql);
	arena_free(&h->schema_arena);
	arena_free(&h->model_arena);
	arena_free(&h->ahead_arena);
	pg_options_clear(&h->options);
	free(h->targets);
	free_own(h);
}

/* Said here, too, for it has to be known before the first one comes. */
static int look_partitions(struct apply_handle *h, struct err *e)
{
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct schema_table *t = &h->targets[i].schema;
		const char *lacks;
		bool stops;

		if (!h->setup.tables[i].side->is_source || t->is_owned)
			continue;
		int rc = pg_partition_lacks(&h->session, t, &lacks, &stops, e);
		if (rc || stops)
			return rc ? rc : numbers_tell(t->path, lacks, 1, e);
	}
	return 0;
}

/* With set_planner(), the catalog query would join its list of tables in nested
 * loops, which is quadratic. */
static int read_numbers(struct apply_handle *h,
			const struct pg_numbers_place *places,
			struct pg_numbers *out, struct err *e)
{
	enum { NESTED_TABLES_MAX = 64 };
	const size_t n = h->setup.n_tables;

	if (n <= NESTED_TABLES_MAX)
		return pg_numbers_read(&h->session, places, n, out, e);
	int rc = pg_session_run(&h->session, "reset enable_hashjoin", e);

	if (rc == 0)
		rc = pg_numbers_read(&h->session, places, n, out, e);
	return rc ? rc : set_planner(h, e);
}

int pg_apply_numbers(struct apply_handle *h, struct err *e)
{
	size_t n = h->setup.n_tables;
	struct arena arena;

	/* This is the one call that an idle task makes regularly. */
	pg_parallel_disconnect_idle(h);
	arena_init(&arena, 4096);
	struct pg_numbers_place *places =
		arena_alloc(&arena, (n + 1) * sizeof *places);
	for (size_t i = 0; i < n; i++)
		places[i] = (struct pg_numbers_place){
			.table = h->targets[i].table,
			.oid = h->targets[i].schema.oid,
			.path = h->targets[i].schema.path};
	struct pg_numbers found = {.arena = &arena,
				   .user = h->options.user,
				   .is_watch = true,
				   .may_pass = h->setup.is_behind_gap};
	int rc = read_numbers(h, places, &found, e);
	if (!rc && found.n)
		rc = numbers_tell(places[found.list[0].place].path,
				  found.list[0].text, (int)found.n, e);
	arena_free(&arena);
	return rc ? rc : look_partitions(h, e);
}

void pg_apply_interrupt(struct apply_handle *h)
{
	wait_bell_ring(&h->bell);
}
