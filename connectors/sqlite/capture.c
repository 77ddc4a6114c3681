#include "connectors/sqlite/capture.h"

#include <limits.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/common/stream/layout.h"
#include "connectors/sqlite/columns.h"
#include "connectors/sqlite/rekey.h"
#include "connectors/sqlite/replaced.h"
#include "proto/definition.pb-c.h"

enum {
	/* How long a file rests after a migration; and how long at the most one
	 * is waited for. */
	TORN_REST_US = 1000 * 1000,
	TORN_MOST_US = 10 * 1000 * 1000,
	/* One transaction of the set-up: the application waits for it. */
	SLICE_US = 150 * 1000,
	SLICE_TABLES = 128,
};

struct captured *sqlite_capture_table(struct capture_handle *h,
				      uint32_t table_id)
{
	/* Tables mostly come in the order of consecutive ids. */
	const size_t guess =
		h->n_tables ? table_id - h->tables[0].ct.table->id : 0;

	if (guess < h->n_tables && h->tables[guess].ct.table->id == table_id)
		return &h->tables[guess];
	for (size_t i = 0; i < h->n_tables; i++) {
		if (h->tables[i].ct.table->id == table_id)
			return &h->tables[i];
	}
	return NULL;
}

void sqlite_capture_values(struct capture_handle *h, const struct captured *t,
			   sqlite3_stmt *row,
			   const struct captured_image *image)
{
	const struct captured_room room = {&h->row, h->values};

	sqlite_captured_values(t, row, image, &room);
}

/* -- opening --------------------------------------------------------------- */
static void find_widest(struct capture_handle *h,
			const struct capture_setup *setup)
{
	h->n_fields_max = 1;
	for (size_t i = 0; i < setup->n_tables; i++) {
		const struct connector_table *t = &setup->tables[i];
		size_t n = t->table->n_fields;

		if (n > h->n_fields_max)
			h->n_fields_max = n;
		if (n > h->n_before_max && sqlite_triggers_tell(t))
			h->n_before_max = n;
	}
}

/* Of a set-up in several transactions. */
struct slices {
	int64_t version;   /* of the schema, when the one at hand began */
	int64_t n_altered; /* by others in between, as struct remade counts */
	/* That count when the one at hand began, and the statements of others
	 * that only the triggers which it has renewed could explain. */
	int64_t n_first, n_explained;
};

/* Before each commit, because the set-up may end after any of them. *n gets
 * the current count. */
static int discount_slice(struct capture_handle *h, struct slices *s,
			  int64_t *n, struct err *e)
{
	int rc = sqlite_remade_count(h, n, e);

	if (rc == 0)
		rc = sqlite_remade_discount(h, *n - s->n_first + s->n_explained,
					    e);
	s->n_first = *n;
	s->n_explained = 0;
	return rc;
}

static int read_version(struct capture_handle *h, int64_t *out, struct err *e)
{
	return sqlite_db_number(&h->db, "PRAGMA schema_version", 0, out, e);
}

/* Commit, and begin again behind those who have waited. */
static int let_others_in(struct capture_handle *h, struct slices *s,
			 struct err *e)
{
	int64_t was = 0, before = 0;
	struct bookkeeping_capture record = {0};
	int rc = read_version(h, &was, e);

	if (rc == 0)
		rc = discount_slice(h, s, &before, e);
	if (rc == 0)
		rc = sqlite_db_commit(&h->db, e);
	if (rc == 0 && was != s->version)
		sqlite_db_stand_back(&h->db);
	sqlite_db_call(&h->db, 0);
	if (rc == 0)
		rc = sqlite_db_begin(&h->db, e);
	if (rc == 0)
		rc = sqlite_bookkeeping_take(&h->db, &h->target, h->epoch,
					     &record, e);
	if (rc == 0 && record.incarnation != h->record.incarnation)
		rc = err_set(e, ERR_NETWORK,
			     "%s: Synod's triggers and tables were removed; "
			     "Synod reinstalls them and resynchronizes the "
			     "tables automatically",
			     h->db.options.path);
	if (rc == 0)
		rc = read_version(h, &s->version, e);
	if (rc || s->version == was)
		return rc;
	sqlite_listing_clear(&h->triggers.listing);
	rc = sqlite_remade_count(h, &s->n_first, e);
	s->n_altered += s->n_first - before;
	/* Renewing a table's triggers would erase a rename made meanwhile. */
	if (rc == 0)
		rc = sqlite_columns_check(h, e);
	return rc < 0 ? rc : 0;
}

/* SQLite goes through all of its schema for each trigger that it makes, so
 * thousands of tables take minutes. No table depends on another one's
 * triggers, and what happens to those that are done, the first poll finds. */
static int open_tables(struct capture_handle *h, struct slices *s,
		       struct err *e)
{
	int64_t end_us = connector_now_us() + SLICE_US;
	size_t from = 0;
	int rc = read_version(h, &s->version, e);

	/* All of the schema, for that time: else each trigger reads it anew. */
	if (rc == 0)
		rc = sqlite_db_exec(&h->db, "PRAGMA cache_size=-65536", e);
	for (size_t i = 0; rc == 0 && i < h->n_tables; i++) {
		if (i - from == SLICE_TABLES || connector_now_us() > end_us) {
			rc = let_others_in(h, s, e);
			end_us = connector_now_us() + SLICE_US;
			from = i;
		}
		if (rc == 0)
			rc = sqlite_verify_open(h, &h->tables[i],
						&s->n_explained, e);
	}
	return rc ? rc : sqlite_db_exec(&h->db, "PRAGMA cache_size=-2000", e);
}

/* Under the write lock, so that no older owner can be at it. */
static int set_up_capture(struct capture_handle *h, struct err *e)
{
	struct connector_table *list = mem_zero(h->n_tables + 1, sizeof(*list));
	struct slices slices = {0};
	int rc = sqlite_remade_count(h, &slices.n_first, e);

	if (rc == 0)
		rc = sqlite_bookkeeping_create(&h->db, e);

	for (size_t i = 0; i < h->n_tables; i++)
		list[i] = h->tables[i].ct;
	if (rc == 0)
		rc = sqlite_bookkeeping_take(&h->db, &h->target, h->epoch,
					     &h->record, e);
	h->triggers.id = h->record.id;
	if (rc == 0)
		rc = sqlite_triggers_prepare(&h->triggers, h->n_fields_max,
					     h->n_before_max, e);
	if (rc == 0)
		rc = sqlite_columns_check(h, e);
	if (rc >= 0)
		rc = sqlite_remade_open(h, slices.n_first - rc, e);
	if (rc == 0)
		rc = sqlite_rekey_records(h, e);
	if (rc == 0)
		rc = sqlite_triggers_retain(&h->triggers, list, h->n_tables, e);
	if (rc == 0)
		rc = open_tables(h, &slices, e);
	if (rc == 0)
		rc = discount_slice(h, &slices, &h->remade.now, e);
	if (rc == 0)
		rc = sqlite_remade_summarize(h, e);
	sqlite_remade_accept(h, h->remade.now - slices.n_altered);
	if (rc == 0)
		rc = sqlite_remade_store(h, e);
	h->remade.is_due = false;
	free(list);
	return rc;
}

static int prepare_all(struct capture_handle *h, struct err *e)
{
	struct sql s = {0};
	long long id = (long long)h->record.id;

	sql_add(&s,
		"SELECT (SELECT max(seq) FROM \"_synod_%lld_change\"), epoch,"
		" incarnation, (SELECT at FROM \"_synod_%lld_change\" WHERE"
		" seq = ?1) FROM \"_synod_capture\" WHERE id = %lld",
		id, id, id);
	int rc = sqlite_db_prepare(&h->db, s.text, &h->head, e);
	if (rc == 0)
		rc = sqlite_db_prepare(&h->db, "PRAGMA schema_version",
				       &h->version, e);
	sql_clear(&s);
	sql_add(&s, "SELECT seq, op, tab, at, total");
	for (size_t i = 0; i < h->n_fields_max; i++)
		sql_add(&s, ", c%zu", i);
	for (size_t i = 0; i < h->n_before_max; i++)
		sql_add(&s, ", b%zu", i);
	sql_add(&s,
		" FROM \"_synod_%lld_change\" WHERE seq >= ?1 AND seq <= ?2"
		" ORDER BY seq",
		id);
	if (rc == 0)
		rc = sqlite_db_prepare(&h->db, s.text, &h->changes, e);
	sql_free(&s);
	return rc;
}

static void take_setup(struct capture_handle *h,
		       const struct capture_setup *setup)
{
	arena_init(&h->arena, 1024);
	arena_init(&h->row, 4096);
	h->setup = *setup;
	h->target = setup->target;
	h->epoch = setup->epoch;
	h->triggers =
		(struct triggers){.db = &h->db,
				  .target = &h->target,
				  .tracks_columns = layout_is_reported(setup)};
	find_widest(h, setup);
	h->values = mem_zero(h->n_fields_max, sizeof(*h->values));
	h->before = mem_zero(h->n_before_max + 1, sizeof(*h->before));
	h->tables = mem_zero(setup->n_tables + 1, sizeof(*h->tables));
	h->n_tables = setup->n_tables;
	for (size_t i = 0; i < setup->n_tables; i++) {
		h->tables[i].ct = setup->tables[i];
		h->is_two_way |= setup->tables[i].is_two_way;
	}
	h->schema_version = -1;
	h->purged = -1;
	loader_init(&h->loader, &sqlite_load_source, h, &h->setup,
		    &h->next.tables);
}

int sqlite_capture_open(const struct capture_setup *setup,
			struct capture_handle **out, struct err *e)
{
	struct capture_handle *h = mem_zero(1, sizeof(*h));

	take_setup(h, setup);
	int rc = sqlite_db_open(&h->db, &setup->target,
				h->is_two_way ? DB_WRITE : DB_FOLLOW, e);
	if (rc)
		goto fail;
	/* What is lost with a power cut was set up behind what is kept. */
	if (h->db.gate.is_wal)
		rc = sqlite_db_exec(&h->db, "PRAGMA synchronous=NORMAL", e);
	if (rc == 0)
		rc = sqlite_db_begin(&h->db, e);
	if (rc == 0)
		rc = set_up_capture(h, e);
	sqlite_listing_clear(&h->triggers.listing);
	if (rc == 0)
		rc = sqlite_db_commit(&h->db, e);
	if (rc)
		goto fail;
	rc = prepare_all(h, e);
	if (rc)
		goto fail;
	sqlite_wake_open(&h->wake, h->db.file, h->db.is_site);
	*out = h;
	return 0;
fail:
	sqlite_db_rollback(&h->db);
	sqlite_capture_close(h);
	return rc;
}

void sqlite_capture_close(struct capture_handle *h)
{
	if (!h)
		return;
	loader_free(&h->loader);
	for (size_t i = 0; i < h->n_tables; i++)
		sqlite3_finalize(h->tables[i].find);
	sqlite_keyless_clear(&h->keyless);
	sqlite3_finalize(h->head);
	sqlite3_finalize(h->version);
	sqlite3_finalize(h->changes);
	sqlite_db_close(&h->db);
	sqlite_wake_close(&h->wake);
	sqlite_position_free(&h->at);
	sqlite_position_free(&h->next);
	value_buf_free(&h->lookups);
	value_buf_free(&h->key);
	value_buf_free(&h->remade.objects);
	value_buf_free(&h->remade.objects_now);
	arena_free(&h->arena);
	arena_free(&h->row);
	free(h->tables);
	free(h->values);
	free(h->before);
	free(h);
}

/* -- polling --------------------------------------------------------------- */
static int older_copy(struct capture_handle *h, struct err *e)
{
	return err_set(
		e, ERR_GAP,
		"%s: the file was replaced by an older copy, such as a backup; "
		"Synod reopens it and resynchronizes the tables if needed, so "
		"act only if the replacement was unintended",
		h->db.options.path);
}

/* Where the file stands, within a read transaction. It may be another one than
 * a moment ago: an older copy can be written over it in place. */
static int step_head(struct capture_handle *h, struct err *e)
{
	(void)sqlite3_bind_int64(h->head, 1, h->at.seq);
	int rc = sqlite_db_step(&h->db, h->head, e);
	if (rc < 0 && rc != ERR_SCHEMA)
		return rc;
	if (rc <= 0)
		return err_set(e, ERR_GAP,
			       "%s: Synod's triggers and tables were removed; "
			       "Synod reinstalls them and resynchronizes the "
			       "tables automatically",
			       h->db.options.path);
	h->last_seq = sqlite3_column_int64(h->head, 0);
	uint64_t epoch = (uint64_t)sqlite3_column_int64(h->head, 1);
	int64_t incarnation = sqlite3_column_int64(h->head, 2);
	bool is_there = sqlite3_column_type(h->head, 3) != SQLITE_NULL &&
			sqlite3_column_int64(h->head, 3) == h->at.at;
	(void)sqlite3_reset(h->head);
	/* First: a newer owner has purged where we stand. */
	if (epoch > h->epoch)
		return err_set(e, ERR_FENCED,
			       "a newer owner of the task is capturing "
			       "%s" ADVICE_FENCED,
			       h->db.options.path);
	if (incarnation != h->record.incarnation || !is_there)
		return older_copy(h, e);
	/* Nothing that was read is lost, but what we set up at the opening. */
	if (epoch < h->epoch)
		return err_set(e, ERR_NETWORK,
			       "%s: the file was replaced by an older copy, "
			       "such as a backup; Synod reopens it and "
			       "resynchronizes the tables if needed, so act "
			       "only if the replacement was unintended",
			       h->db.options.path);
	return 0;
}

/* A table is not there, or has no rows yet. */
static bool is_being_made(struct capture_handle *h)
{
	bool is_any = false, is_empty = false;

	for (size_t i = 0; i < h->n_tables && !is_empty; i++) {
		int64_t n = 0;
		struct sql s = {0};
		if (!h->tables[i].is_lost)
			continue;
		is_any = true;
		sqlite_sql_add(&s, "SELECT 1 FROM {%s} LIMIT 1",
			       h->tables[i].ct.side->table);
		is_empty = sqlite_db_number(&h->db, s.text, 0, &n, NULL) || !n;
		sql_free(&s);
	}
	return is_empty || !is_any;
}

/* A table is gone, or was made anew. A migration does that in several steps,
 * and what we wrote between them would be in its way: the schema has to be at
 * rest for a moment, and all of the file as long as rows are to come. */
static bool is_unsettled(struct capture_handle *h, int64_t version)
{
	int64_t now_us = connector_now_us();

	if (is_being_made(h))
		(void)sqlite_db_number(&h->db, "PRAGMA data_version", 0,
				       &version, NULL);
	if (!h->torn_us)
		h->torn_us = now_us;
	if (version != h->torn_version)
		h->rest_us = now_us;
	h->torn_version = version;
	return now_us - h->rest_us < TORN_REST_US &&
	       now_us - h->torn_us < TORN_MOST_US;
}

/* 1: not now. */
static int read_capture_head(struct capture_handle *h, struct err *e)
{
	int rc = step_head(h, e);

	if (rc)
		return rc;
	rc = sqlite_db_step(&h->db, h->version, e);
	if (rc < 0)
		return rc;
	int64_t version = sqlite3_column_int64(h->version, 0);
	(void)sqlite3_reset(h->version);
	if (version != h->schema_version) {
		rc = sqlite_verify_all(h, e);
		bool is_torn =
			rc == ERR_GAP || (rc == ERR_SCHEMA && e->about.is_away);
		if (is_torn && is_unsettled(h, version))
			return 1;
		/* A drop is reported after the table's last record. The schema
		 * stays unverified until then, so each poll comes back here. */
		for (size_t i = 0; is_torn && rc != ERR_GAP && i < h->n_tables;
		     i++) {
			const int n =
				sqlite_verify_has_records(h, &h->tables[i], e);

			if (n)
				return n < 0 ? n : 0;
		}
		h->torn_us = 0;
		/* Of a gap, the tables know. */
		if (rc == 0 || rc == ERR_GAP)
			sqlite_remade_accept(h, h->remade.now);
		if (rc == 0)
			rc = sqlite_replaced_record(h, version, e);
		if (rc)
			return rc;
		h->schema_version = version;
	}
	return 0;
}

static bool is_loading(const struct capture_handle *h)
{
	return !loader_is_resting(&h->loader) &&
	       load_next_table(&h->at.tables, &h->setup, NULL) < h->n_tables;
}

/* Emits what must be read in the same transaction as the records. */
static int read_behind(struct capture_handle *h, size_t bytes_max,
		       struct change_writer *w, struct err *e)
{
	int rc = 0;

	if (h->next.wants_echoes) {
		rc = sqlite_gap_echoes(h, w, e);
		h->next.wants_echoes = false;
	}
	if (rc == 0 && is_loading(h) && change_writer_bytes(w) < bytes_max / 2)
		rc = sqlite_load_read(h, bytes_max, w, e);
	if (rc == 0 && !h->keyless.table &&
	    change_writer_bytes(w) < bytes_max / 2)
		rc = sqlite_lookup_read(h, bytes_max, w, e);
	return rc;
}

/* 1: something, with h->next behind it; 0: nothing new. */
static int read_new(struct capture_handle *h, size_t bytes_max,
		    struct change_writer *w, struct err *e)
{
	int rc = read_capture_head(h, e);

	if (rc)
		return rc < 0 ? rc : 0;
	if (h->keyless.table && h->last_seq > h->keyless.seq)
		h->last_seq = h->keyless.seq;
	bool is_new = h->last_seq > h->at.seq;
	if (!is_new && !is_loading(h) && !h->at.wants_echoes &&
	    !sqlite_lookup_is_due(h))
		return 0;
	sqlite_position_copy(&h->next, &h->at);
	h->lookup_next = h->lookup_at;
	rc = is_new ? sqlite_changes_read(h, bytes_max, w, e) : 0;
	if (rc == 0)
		rc = read_behind(h, bytes_max, w, e);
	return rc < 0 ? rc : 1;
}

static int look_for_changes(struct capture_handle *h, size_t bytes_max,
			    struct change_writer *w, struct err *e)
{
	/* Whoever replaces the file moves another one to its name. */
	int rc = h->wake.is_moved ? sqlite_db_check(&h->db, e) : 0;

	h->wake.is_moved = false;
	if (rc == 0)
		rc = sqlite_db_exec(&h->db, "BEGIN", e);
	if (rc)
		return rc;
	rc = read_new(h, bytes_max, w, e);
	/* Nothing was written: this cannot fail in a way that matters. */
	sqlite_db_rollback(&h->db);
	if (change_writer_bytes(w) < bytes_max / 2)
		h->caught_up_us = connector_now_us();
	if (h->is_renewed) {
		h->is_renewed = false;
		return 0;
	}
	if (rc == 1) {
		int sync = sqlite_db_sync(&h->db, e);

		if (sync)
			return sync;
	}
	return rc;
}

/* Without a WAL nobody commits while we read, and one who never waits is
 * refused. So we read when the writers pause, or have not for long. */
static bool may_look(struct capture_handle *h)
{
	enum { PAUSE_US = 20 * 1000, PATIENCE_US = 500 * 1000 };
	int64_t now_us = connector_now_us();

	return h->db.gate.is_wal ||
	       now_us - sqlite_wake_written_us(&h->wake) > PAUSE_US ||
	       now_us - h->caught_up_us > PATIENCE_US;
}

static void tell_position(struct capture_handle *h, struct change_writer *w,
			  struct value_buf *position)
{
	sqlite_position_write(&h->at, position);
	/* For sqlite_replaced_place. The apply task uses the last pair. */
	if (h->at.schema_rows) {
		value_buf_varint(&w->writers, 0);
		value_buf_varint(&w->writers, (uint64_t)h->at.schema_rows);
	}
	/* What the apply task hears: newer.c. */
	value_buf_varint(&w->writers, h->at.incarnation);
	value_buf_varint(&w->writers, (uint64_t)h->at.seq);
	h->must_tell = false;
}

int sqlite_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
			struct change_writer *w, struct value_buf *position,
			struct err *e)
{
	int64_t end_us = connector_now_us() + (int64_t)wait_ms * 1000;

	if (!h->is_started)
		return err_set(e, ERR_INVALID,
			       "capture has not started" ADVICE_BUG);
	sqlite_db_call(&h->db, 0);
	/* Once, even where nobody tells that it was moved. */
	h->wake.is_moved = true;
	for (;;) {
		int rc = may_look(h) ? look_for_changes(h, bytes_max, w, e) : 0;

		if (rc < 0)
			return rc;
		sqlite_remade_flush(h);
		if (rc == 1) {
			struct position old = h->at;

			h->at = h->next;
			h->next = (struct position){0};
			h->lookup_at = h->lookup_next;
			sqlite_position_free(&old);
			sqlite_wake_hot(&h->wake);
			tell_position(h, w, position);
			return 0;
		}
		if (h->must_tell) {
			tell_position(h, w, position);
			return 0;
		}
		if (sqlite_db_take_interrupt(&h->db))
			return err_set(e, ERR_CLOSED, "interrupted");
		if (!sqlite_wake_is_hot(&h->wake))
			sqlite_db_rest(&h->db);
		int64_t left_us = end_us - connector_now_us();
		if (left_us <= 0 ||
		    !sqlite_wake_wait(&h->wake, h->db.wake_fd, left_us))
			return 0;
	}
}

/* -- the rest -------------------------------------------------------------- */
int sqlite_capture_confirm(struct capture_handle *h, struct bytes position,
			   struct err *e)
{
	struct position p = {0};
	int rc = sqlite_position_read_head(&p, position, e);

	if (rc == 0 && p.incarnation == (uint64_t)h->record.incarnation &&
	    p.seq > h->confirmed) {
		h->confirmed = p.seq;
		h->confirmed_at = p.at;
	}
	return rc ? rc : sqlite_purge_some(h, e);
}

void sqlite_capture_figures(struct capture_handle *h,
			    struct capture_figures *out)
{
	enum { RECORD_BYTES = 100 }; /* about */
	/* Its triggers take the time of the host that writes: ours. */
	struct capture_figures f = {.is_connected = true,
				    .has_clock = true,
				    .position_us = h->at.at * 1000};

	if (h->last_seq > h->purged && h->purged >= 0)
		f.retained_bytes =
			(uint64_t)(h->last_seq - h->purged) * RECORD_BYTES;
	for (size_t i = 0; i < h->at.tables.n; i++) {
		const struct position_table *p = &h->at.tables.list[i];
		const struct captured *t =
			position_has_loaded(p) ? NULL
					       : sqlite_capture_table(h, p->id);

		f.n_loaded += p->n_loaded;
		if (position_has_loaded(p))
			f.n_to_load += p->n_loaded;
		else if (t)
			f.n_to_load += (uint64_t)t->n_estimated;
		if (!t)
			continue;
		struct capture_loading l = {.table_id = p->id,
					    .n_loaded = p->n_loaded,
					    .n_to_load =
						    (uint64_t)t->n_estimated};
		if (!f.table_loading)
			f.table_loading = p->id;
		capture_figures_loading(&f, &l);
	}
	*out = f;
}

void sqlite_capture_interrupt(struct capture_handle *h)
{
	sqlite_db_interrupt(&h->db);
}
