#include "connectors/sqlite/keyless.h"

#include "connectors/common/value/fold_key.h"
#include "connectors/sqlite/capture.h"
#include "proto/definition.pb-c.h"

int sqlite_keyless_copy(const struct keyless_copy *c, int64_t *seq,
			sqlite3_stmt **out, struct err *e)
{
	struct sql s = {0};
	int rc = sqlite_db_exec(c->db, "PRAGMA temp_store=FILE; BEGIN", e);

	if (rc == 0 && c->seq_sql)
		rc = sqlite_db_number(c->db, c->seq_sql, 0, seq, e);
	sql_add(&s, "CREATE TEMP TABLE _synod_rows AS ");
	sqlite_sql_select(&s, c->table);
	sql_add(&s, "; COMMIT");
	if (rc == 0)
		rc = sqlite_db_exec(c->db, s.text, e);
	sql_free(&s);
	if (rc == 0)
		return sqlite_db_prepare(
			c->db, "SELECT * FROM temp._synod_rows", out, e);
	sqlite_db_rollback(c->db);
	return rc;
}

int sqlite_keyless_drop_copy(struct db *db, struct err *e)
{
	return sqlite_db_exec(db, "DROP TABLE IF EXISTS temp._synod_rows", e);
}

void sqlite_keyless_clear(struct sqlite_keyless *l)
{
	if (!l->table)
		return;
	sqlite3_finalize(l->rows);
	sqlite_db_close(&l->db);
	*l = (struct sqlite_keyless){0};
}

void sqlite_keyless_reload(struct position_table *p)
{
	p->state = POSITION_LOADING;
	p->resync = POSITION_IN_SYNC;
	p->n_loaded = 0;
	p->n_steps++;
}

static int open_copy(struct capture_handle *h, const struct captured *t,
		     const struct position_table *p, struct err *e)
{
	struct sqlite_keyless *l = &h->keyless;
	struct sql s = {0};

	sqlite_keyless_clear(l);
	int rc = sqlite_db_open(&l->db, &h->target, DB_LOOK, e);
	if (rc)
		return rc;
	l->table = t;
	l->is_first = p->n_steps == 0 && p->load == 0;
	sql_add(&s, "SELECT max(seq) FROM \"_synod_%lld_change\"",
		(long long)h->record.id);
	rc = sqlite_keyless_copy(&(struct keyless_copy){&l->db, &t->ct, s.text},
				 &l->seq, &l->rows, e);
	sql_free(&s);
	return rc;
}

static void emit_truncate(struct sqlite_keyless *l, struct change_writer *w)
{
	change_begin(w, l->is_first ? TXN_LOAD : TXN_RESTORE,
		     connector_wall_us());
	change_add(w, &(struct change_row){.op = CHANGE_TRUNCATE,
					   .table_id = l->table->ct.table->id});
	change_end(w);
	l->has_begun = true;
}

/* 1: the row is done with; 0: it is for the next entry. */
static int emit_row(struct capture_handle *h, struct change_writer *w,
		    struct err *e)
{
	const struct captured *t = h->keyless.table;
	const struct captured_image image = {0, true, t->n};
	struct value_buf key = {0};

	arena_clear(&h->row);
	sqlite_capture_values(h, t, h->keyless.rows, &image);
	const int holds = sqlite_captured_is_in(t, h->values, e);
	w->n_left_out += holds == 0;
	if (holds <= 0)
		return holds < 0 ? holds : 1;
	if (!change_has_room(w, change_size(h->values, t->n)))
		return 0;
	fold_key(t->ct.table, h->values, &key);
	change_add(w, &(struct change_row){.op = CHANGE_READ,
					   .table_id = t->ct.table->id,
					   .key = value_buf_view(&key),
					   .values = h->values,
					   .n_values = t->n});
	value_buf_free(&key);
	return 1;
}

static int emit_rows(struct capture_handle *h, struct position_table *p,
		     size_t bytes_max, struct change_writer *w, struct err *e)
{
	struct sqlite_keyless *l = &h->keyless;
	int rc = 1;

	change_begin(w, TXN_LOAD, connector_wall_us());
	for (int i = 0; rc > 0 && i < LOAD_CHUNK_DEFAULT &&
			change_writer_bytes(w) < bytes_max;
	     i++) {
		rc = l->has_row ? 1 : sqlite_db_step(&l->db, l->rows, e);
		if (rc == 0)
			p->state = POSITION_LOADED;
		if (rc <= 0)
			break;
		rc = emit_row(h, w, e);
		l->has_row = rc == 0;
		p->n_loaded += rc > 0;
	}
	if (rc < 0)
		change_abort(w);
	else
		change_end(w);
	return rc < 0 ? rc : 0;
}

int sqlite_keyless_step(struct capture_handle *h, const struct captured *t,
			size_t bytes_max, struct change_writer *w,
			struct err *e)
{
	struct sqlite_keyless *l = &h->keyless;
	struct position_table *p =
		position_find(&h->next.tables, t->ct.table->id);
	/* The rows of a poll that failed are gone from the statement. */
	int rc = l->table == t && l->n_steps == p->n_steps
			 ? 0
			 : open_copy(h, t, p, e);

	if (rc == 0 && h->next.seq >= l->seq) {
		if (!l->has_begun) {
			emit_truncate(l, w);
			p->n_loaded = 0;
		}
		/* It says that rows were emitted. */
		position_reach(p, bytes_of_text("1"));
		rc = emit_rows(h, p, bytes_max, w, e);
	}
	l->n_steps = ++p->n_steps;
	if (rc || position_has_loaded(p))
		sqlite_keyless_clear(l);
	return rc;
}
