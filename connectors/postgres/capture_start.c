#include "connectors/postgres/capture.h"

#include <inttypes.h>

#include "connectors/common/sql/online.h"
#include "connectors/common/table/origin.h"
#include "connectors/postgres/after.h"
#include "connectors/postgres/catalog_cache.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/collation.h"
#include "connectors/postgres/gap.h"
#include "connectors/postgres/identity.h"
#include "connectors/postgres/partition.h"
#include "connectors/postgres/publication.h"
#include "connectors/postgres/session_pool.h"
#include "connectors/postgres/slot.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"

/* -- tables ---------------------------------------------------------------- */
/* A table whose changes do not tell its key must not be published: its own
 * writers would fail from then on. */
static int check_identity(const struct schema_table *t, struct err *e)
{
	if (t->identity != 'n' && t->identity_has_key)
		return 0;
	return err_set_about(
		e, ERR_SCHEMA, t->path, NULL,
		"table %s: its replica identity does not include its key; add "
		"a primary key, or run: " ONLINE_POSTGRES
		" ALTER TABLE %s REPLICA IDENTITY FULL; COMMIT;",
		t->path, t->path);
}

static int cannot_read(const struct capture_handle *h,
		       const struct schema_table *t, struct err *e)
{
	struct sql user = {0};

	pg_sql_name(&user, h->options.user);
	int error = err_set(e, ERR_PERMISSION,
			    "permission denied to read table %s; run: GRANT "
			    "SELECT ON %s TO %s",
			    t->path, t->path, user.text);
	sql_free(&user);
	return err_about(e, error, t->path, NULL);
}

/* Without a stored layout, the catalog must agree with the definition. */
static int check_columns(const struct schema_table *schema,
			 const struct connector_table *t, struct err *e)
{
	int error = pg_schema_match(schema, t, e);

	for (size_t i = 0; i < t->side->n_declared && !error; i++) {
		const struct schema_column *c =
			pg_schema_find(schema, t->side->columns[i]);

		if (c)
			error = origin_check(
				t, i, c->declared ? c->declared : c->native, e);
	}
	return error;
}

static int read_captured_table(struct capture_handle *h, size_t i,
			       const struct position *at, struct err *e)
{
	const struct connector_table *t = &h->setup.tables[i];
	int error = pg_schema_read(&h->side, t->side->table, &h->schema_arena,
				   &h->schemas[i], e);

	if (!error && !layout_is_reported(&h->setup))
		error = check_columns(&h->schemas[i], t, e);
	if (!error)
		error = pg_collation_read(&h->side, t, e);
	if (!error)
		error = check_identity(&h->schemas[i], e);
	if (!error && !keyless_is(t->table))
		error = pg_schema_has_key(&h->schemas[i], e);
	if (!error && !h->schemas[i].can_select && t->wants_load)
		error = cannot_read(h, &h->schemas[i], e);
	/* A DROP between two queries looks like a lost key or privilege. */
	if (error == ERR_SCHEMA || error == ERR_PERMISSION) {
		pg_catalog_end(&h->side);
		if (pg_schema_read(&h->side, t->side->table, &h->schema_arena,
				   &h->schemas[i], NULL) == ERR_NOTFOUND)
			error = ERR_NOTFOUND;
	}
	if (error != ERR_NOTFOUND)
		return error;
	h->schemas[i] = (struct schema_table){0};
	return pg_capture_gone(h, i, position_find(&at->tables, t->table->id),
			       e);
}

int pg_capture_schemas(struct capture_handle *h, struct position *at,
		       struct err *e)
{
	size_t n = h->setup.n_tables;

	align_successors(&at->tables, &h->setup);
	arena_clear(&h->schema_arena);
	h->schemas =
		arena_alloc(&h->schema_arena, (n + 1) * sizeof *h->schemas);
	for (size_t i = 0; i < n; i++) {
		const int error = read_captured_table(h, i, at, e);

		if (error)
			return error;
	}
	h->spec = (struct relation_spec){.tables = h->setup.tables,
					 .schemas = h->schemas,
					 .n = n,
					 .own_schema = h->options.schema};
	return pg_partition_check_attached(
		&h->side,
		&(struct publication_spec){
			.options = &h->options, .tables = h->schemas, .n = n},
		e);
}

static struct publication_spec publication_of(struct capture_handle *h)
{
	return (struct publication_spec){.options = &h->options,
					 .tables = h->schemas,
					 .n = h->setup.n_tables};
}

/* What tells the next start that nothing was changed meanwhile. */
static int learn_publication(struct capture_handle *h, struct err *e)
{
	const struct publication_spec spec = publication_of(h);
	struct publication_members now;

	int error =
		pg_publication_look(&h->side, &spec, &h->schema_arena, &now, e);
	if (error)
		return error;
	h->at.publication = now.oid;
	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const Synod__Definition__Table *t = h->setup.tables[i].table;
		struct position_table *at = position_find(&h->at.tables, t->id);

		if (h->schemas[i].is_dropped)
			continue;
		at->member = now.list[i];
		if (!at->member && h->setup.level >= LEVEL_COMPLETE_LOG)
			at->member = h->schemas[i].oid;
		at->shape = pg_capture_shape(h, i);
	}
	return 0;
}

static void void_spans(struct capture_handle *h)
{
	for (size_t i = 0; i < h->at.tables.n; i++)
		if (h->at.tables.list[i].run &&
		    h->at.tables.list[i].state == POSITION_LOADING)
			pg_spans_void(&h->at.tables.list[i]);
}

/* -- where to begin -------------------------------------------------------- */
static int begin_first(struct capture_handle *h,
		       const struct stream_identity *now, struct err *e)
{
	h->at.system_id = now->system_id;
	h->at.timeline = now->timeline;
	return pg_capture_create_slot(h, &h->at.lsn, e);
}

int pg_capture_look_gap(struct capture_handle *h, const struct position *at,
			const struct stream_identity *now, struct err *e)
{
	const struct publication_spec spec = publication_of(h);
	struct gap_spec gap = {.at = at,
			       .now = now,
			       .publication = &spec,
			       .tables = h->setup.tables,
			       .arena = &h->schema_arena};
	const int error = pg_capture_slot_session(h, &gap.slot_session, e);

	return error ? error : pg_gap_look(&h->side, &gap, e);
}

/* One that is gone, or has another name, is no longer found in the publication
 * either. That concerns it alone: of the others nothing was missed. */
static int look_for_gone(struct capture_handle *h, struct err *e)
{
	struct schema_table now;

	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct connector_table *t = &h->setup.tables[i];
		uint64_t lsn = 0;

		if (h->schemas[i].is_dropped)
			continue;
		int error = pg_schema_read(&h->side, t->side->table,
					   &h->look_arena, &now, e);
		if (error == ERR_NOTFOUND)
			error = pg_capture_gone(
				h, i,
				position_find(&h->at.tables, t->table->id), e);
		if (!error && h->schemas[i].is_dropped)
			error = pg_capture_read_lsn(h, &lsn, e);
		/* After an interrupt, the next check must find it again. */
		h->schemas[i].is_dropped = lsn != 0;
		if (error)
			return error;
		tracker_set_missing(&h->tracker, i, lsn);
	}
	return 0;
}

int pg_capture_look_published(struct capture_handle *h, const PGresult *members,
			      struct err *e)
{
	const struct publication_spec spec = publication_of(h);
	const struct gap_spec gap = {.at = &h->at,
				     .publication = &spec,
				     .tables = h->setup.tables,
				     .arena = &h->look_arena};
	struct publication_members now;
	struct err why;

	if (!members)
		return 0;
	arena_clear(&h->look_arena);
	pg_publication_members(members, &spec, &h->look_arena, &now);
	enum gap_kind kind = pg_gap_judge_publication(&gap, &now, &why);
	int error = 0;

	if (kind == GAP_TABLES) {
		error = look_for_gone(h, e);
		kind = pg_gap_judge_publication(&gap, &now, &why);
	}
	if (!error)
		error = pg_capture_check_vacated(h, e);
	if (error)
		return error;
	return kind != GAP_NONE ? err_set(e, ERR_GAP, "%s", why.text) : 0;
}

/* A table that is dropped or renamed during the start seems to have left the
 * publication. The next start finds out what happened, and loses no change. */
static int check_table_exists(struct capture_handle *h, size_t i, struct err *e)
{
	const char *name = h->setup.tables[i].side->table;
	struct schema_table now;
	struct err why = {0};

	if (h->schemas[i].is_dropped)
		return 0;
	arena_clear(&h->look_arena);
	const int error =
		pg_schema_read(&h->side, name, &h->look_arena, &now, &why);

	if (error == ERR_NOTFOUND)
		return err_set(
			e, ERR_BUSY,
			"table %s was dropped or renamed while its capture was starting",
			name);
	return error ? err_copy(e, &why) : 0;
}

static int check_tables_exist(struct capture_handle *h, struct err *e)
{
	int error = 0;

	for (size_t i = 0; i < h->setup.n_tables && !error; i++)
		error = check_table_exists(h, i, e);
	return error;
}

/* An error that names a table pauses it, and the capture would then never
 * report its rename or read its last changes. */
static int publish_tables(struct capture_handle *h, struct err *e)
{
	const struct publication_spec spec = publication_of(h);
	struct err why = {0};

	if (!pg_publication_ensure(&h->side, &spec, &why))
		return 0;
	for (size_t i = 0; i < spec.n; i++) {
		const int error = err_is_about(&why, spec.tables[i].path)
					  ? check_table_exists(h, i, e)
					  : 0;

		if (error)
			return error;
	}
	return err_copy(e, &why);
}

/* Whether it is still the same history only its anchor tells, when the server
 * has not heard from us of it: an older state of the server has not. */
static int begin_again(struct capture_handle *h,
		       const struct stream_identity *now, uint64_t *from,
		       struct err *e)
{
	struct slot_state slot;

	int kind = pg_capture_look_gap(h, &h->at, now, e);
	int error = kind == GAP_TABLES ? check_tables_exist(h, e) : 0;

	if (error)
		return error;
	if (kind)
		return kind < 0 ? kind : ERR_GAP;
	error = pg_capture_look_slot(h, &slot, e);
	if (error)
		return error;
	h->at.lsn = pg_gap_resume_lsn(&h->at, now);
	h->figures.retained_bytes = slot.retained_bytes;
	h->at.timeline = now->timeline;
	h->is_anchor_due = slot.confirmed_lsn < h->at.anchor.lsn;
	*from = h->is_anchor_due ? slot.confirmed_lsn : h->at.lsn;
	return 0;
}

int pg_capture_stream(struct capture_handle *h, const struct position *at,
		      struct stream_identity *now, struct err *e)
{
	char name[SLOT_NAME_BYTES];

	pg_slot_reader_name(name, &h->options, h->setup.epoch);
	const struct options o = h->options.captures_standby
					 ? pg_options_of_standby(&h->options)
					 : h->options; /* borrows */
	const struct session_spec spec = {.options = &o,
					  .bell = &h->bell,
					  .kind = SESSION_REPLICATION,
					  .name = name,
					  .is_local = true};
	int error = pg_stream_open(&h->stream, &spec, now, e);

	if (!error)
		pg_session_forget_primaries();
	if (!error && at->lsn && at->system_id == now->system_id)
		error = pg_stream_branch(&h->stream, at->timeline, now, e);
	if (!error && h->options.captures_standby)
		error = pg_capture_identify_standby(h, now, e);
	return error;
}

/* A former primary looks like a restored backup, and a resynchronization would
 * undo everything since the failover. Unlike a base backup it still has the
 * slot, so dropping the slot is how an operator accepts the server. */
int pg_capture_refuse_former_primary(struct capture_handle *h,
				     const struct position *at, struct err *e)
{
	struct stream_identity now;
	struct slot_state slot;
	uint64_t timeline = 0;

	if (at->timeline <= 1)
		return 0;
	int error = pg_session_timeline(&h->side, &timeline, e);

	/* The replication connection reports the timeline to any role. */
	if (error != ERR_PERMISSION && (error || timeline >= at->timeline))
		return error;
	error = pg_capture_look_slot(h, &slot, e);
	if (error || !slot.is_there)
		return error;
	error = pg_capture_stream(h, at, &now, e);
	pg_stream_close(&h->stream);
	/* pg_upgrade starts again at timeline 1, with another identifier. */
	if (error || now.system_id != at->system_id ||
	    now.timeline >= at->timeline)
		return error;
	return err_set(
		e, ERR_REFUSED,
		"%.40s is a former primary (timeline %" PRIu32 ", not %" PRIu32
		"); start the current one, or to resynchronize as after a "
		"restore, run there: SELECT pg_drop_replication_slot('%s')",
		PQhost(h->side.conn), now.timeline, at->timeline,
		h->options.slot);
}

static void reset_capture(struct capture_handle *h)
{
	pg_stream_close(&h->stream);
	pg_load_leave_standby(&h->load.standby);
	pg_relation_free_all(&h->relations);
	pg_position_free(&h->at);
	h->txn = (struct capture_txn){0};
	h->writers.len = h->mark.len = 0;
	h->messages.pending.len = h->messages.batch_bytes = 0;
	h->is_streaming = false;
	h->passed_lsn = 0;
	h->is_anchor_due = false;
	h->n_described = 0;
	h->altered_sum = 0;
	h->is_heal_due = false;
	loader_reset(&h->loader);
	pg_spans_free(&h->spans);
}

/* Names of the publication and rights come before the slot: a slot that
 * exists holds WAL. */
static int prepare_start(struct capture_handle *h, struct bytes position,
			 struct stream_identity *now, struct err *e)
{
	int error = pg_capture_side(h, e);
	if (!error && position.len)
		error = pg_position_read(&h->at, position, e);
	h->at.has_leaves = h->setup.level >= LEVEL_LEAVES;
	/* This comes first, or its old schema would count as a migration. */
	if (!error)
		error = pg_capture_refuse_former_primary(h, &h->at, e);
	if (!error)
		error = pg_capture_free_slot(h, e);
	/* A schema that is created later would outdate the whole cache. */
	if (!error)
		error = pg_checkpoint_ensure(&h->side, &h->options, e);
	if (!error)
		error = pg_catalog_begin_task(&h->side, h->setup.tables,
					      h->setup.n_tables, e);
	if (!error)
		error = pg_capture_schemas(h, &h->at, e);
	pg_catalog_end(&h->side);
	if (!error)
		error = pg_identity_look(&h->side, h->schemas,
					 h->setup.n_tables, e);
	if (!error)
		pg_identity_give(&h->side, h->setup.tables, h->schemas,
				 h->setup.n_tables);
	if (!error)
		error = pg_capture_stream(h, &h->at, now, e);
	if (error)
		return error;
	h->system_id = now->system_id;
	return pg_capture_read_altered(h, e);
}

static int begin_stream(struct capture_handle *h, bool has_position,
			const struct stream_identity *now, struct err *e)
{
	bool is_first = h->at.lsn == 0;
	uint64_t from = 0;
	int error = 0;

	h->figures.is_promoted = h->at.system_id == now->system_id &&
				 h->at.timeline != now->timeline;
	/* A slot begins behind its publication, or the stream would end with
	 * an error where the publication does not exist yet. */
	if (!is_first)
		error = begin_again(h, now, &from, e);
	if (!error)
		error = pg_capture_note_dropped(h, e);
	if (!error)
		error = publish_tables(h, e);
	if (!error && is_first) {
		error = begin_first(h, now, e);
		/* Behind a gap it goes on from now in any case. */
		if (!error && !has_position && h->options.after_slot[0])
			error = pg_after_begin(h, e);
		from = h->at.lsn;
	}
	if (!error && h->setup.level >= LEVEL_RECOVERY)
		error = pg_gap_read_instance(&h->side, &h->at.instance, e);
	if (!error)
		error = pg_load_start(&h->load, &h->side, e);
	if (!error)
		error = pg_after_stream(h, from, e);
	return error;
}

static bool has_position_moved(const struct capture_handle *h,
			       struct bytes position)
{
	struct value_buf now = {0};

	pg_position_write(&h->at, &now);
	bool is = bytes_compare((struct bytes){now.data, now.len}, position);
	value_buf_free(&now);
	return is;
}

int pg_capture_start(struct capture_handle *h, struct bytes position,
		     struct err *e)
{
	struct stream_identity now;

	reset_capture(h);
	int error = prepare_start(h, position, &now, e);
	/* The server may no longer send a transaction that has no rows. */
	if (!h->options.captures_messages && !h->at.n_cut)
		h->at.cut_lsn = h->at.cut_message = 0;
	if (!error)
		error = begin_stream(h, position.len > 0, &now, e);
	if (!error) {
		pg_capture_heal_altered(h);
		align_tables(&h->at.tables, &h->setup);
		void_spans(h);
		tracker_store(&h->tracker);
		error = learn_publication(h, e);
	}
	if (!error)
		error = pg_capture_start_heartbeat(h, e);
	if (error) {
		/* Broken or not: the next try begins with new connections. */
		pg_stream_close(&h->stream);
		pg_session_close(&h->side);
		pg_standby_close(&h->standby.standby);
		return error;
	}
	h->is_streaming = true;
	/* 0: the first poll gives a position, with or without changes. */
	h->given_lsn = has_position_moved(h, position) ? 0 : h->at.lsn;
	/* But targets would take that for the end of a cut transaction. */
	if (h->at.cut_lsn) {
		h->given_lsn = h->at.lsn;
		h->tracker.is_moved = false;
	}
	h->started_ms = h->given_ms = h->heard_ms = wait_now_ms();
	pg_capture_begin_checks(h);
	return 0;
}
