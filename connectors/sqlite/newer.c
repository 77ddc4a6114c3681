/* Rows that somebody changed in the file, and the log does not have it yet: the
 * records of our own capture that stand behind what the log has. There is one
 * writer, so within our transaction this is exact.
 *
 * Rows that stay as they are for it are told in the record that our checkpoint
 * leaves there, in the place of its index (proto/omitted.h begins with that).
 */
#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/sql.h"
#include "connectors/sqlite/triggers.h"
#include "connectors/sqlite/triggers_text.h"
#include "proto/definition.pb-c.h"

/* A capture that is so far behind is not asked: what is in doubt is written. */
enum { NEWER_RECORDS = 500 };

/* The capture may begin only after us. */
static int find_capture(struct apply_handle *h, struct err *e)
{
	struct err none = {0};

	if (h->capture.id || !h->may_mark)
		return 0;
	int rc = sqlite_bookkeeping_find(h->db, &h->target, &h->capture, &none);
	return rc == ERR_NOTFOUND || rc == 0 ? 0
					     : err_set(e, rc, "%s", none.text);
}

bool sqlite_newer_has_marks(const struct apply_handle *h)
{
	return h->capture.id != 0;
}

void sqlite_newer_learn(struct apply_handle *h, struct bytes writers)
{
	struct value_reader in = value_reader(writers);

	while (in.at != in.end && !in.is_bad) {
		int64_t incarnation = (int64_t)value_read_varint(&in);
		int64_t seq = (int64_t)value_read_varint(&in);
		h->known = seq;
		h->known_of = incarnation;
	}
}

/* -- rows ------------------------------------------------------------------ */
/* Records behind what the log has: table, and as many fields as a key has. */
static int prepare_newer(struct apply_handle *h, struct err *e)
{
	struct sql s = {0};
	uint32_t n_key = 1;

	if (h->newer)
		return 0;
	for (size_t i = 0; i < h->n_tables; i++)
		if (h->tables[i].n_key > n_key)
			n_key = h->tables[i].n_key;
	sql_add(&s, "SELECT tab");
	for (uint32_t i = 0; i < n_key; i++)
		sql_add(&s, ", c%u", i);
	sql_add(&s,
		" FROM \"_synod_%lld_change\" WHERE seq > ?1 AND op %% "
		"%d NOT IN (%d, %d)",
		(long long)h->capture.id, TRIGGERS_OPS, TRIGGERS_ECHO,
		TRIGGERS_MARK);
	int rc = sqlite_db_prepare(h->db, s.text, &h->newer, e);
	sql_free(&s);
	return rc;
}

/* The key of the record at hand. False: it is none of ours, or has none. */
static bool read_record_key(struct apply_handle *h, const struct applied *t,
			    struct value_buf *key)
{
	struct err why = {0};

	arena_clear(&h->row);
	for (uint32_t i = 0; i < t->n_key; i++) {
		const struct types_cell cell = {h->newer, (int)i + 1,
						&t->fields[i]};
		if (sqlite_types_read(&cell, &h->row, &h->keys[i], &why) ||
		    h->keys[i].state < VALUE_SET)
			return false;
	}
	key->len = 0;
	change_key(key, h->keys, t->n_key);
	return true;
}

static bool is_asked(const struct apply_group *g, const struct apply_row *row)
{
	enum change_op op = row->change.op;

	/* With a condition, not each record becomes a change. */
	if (apply_row_may_be_past(row))
		return row->table->side->n_where == 0;
	return !g->writes_over && row->table->is_two_way &&
	       row->table->side->is_source &&
	       (op == CHANGE_PUT || op == CHANGE_PATCH || op == CHANGE_DELETE);
}

static void reject_newer(const struct apply_group *g, uint32_t table_id,
			 const struct value_buf *key,
			 struct apply_rejects *rejects)
{
	struct apply_reject reject = {.verdict = APPLY_NEWER, .code = ERR_DATA};

	(void)snprintf(reject.text, sizeof(reject.text),
		       "the row was just modified in the target");
	for (size_t i = 0; i < g->n; i++) {
		const struct change *c = &g->rows[i].change;

		reject.row = i;
		if (c->table_id != table_id || c->key.len != key->len ||
		    memcmp(c->key.data, key->data, key->len) != 0 ||
		    !is_asked(g, &g->rows[i]))
			continue;
		/* One for each row, however often it was changed. */
		for (size_t k = 0; k < rejects->n; k++)
			if (rejects->list[k].row == i)
				return;
		apply_rejects_add(rejects, &reject);
	}
}

/* Returns 1 if the capture is too far behind. */
static int look_for_newer(struct apply_handle *h, const struct apply_group *g,
			  struct apply_rejects *rejects, struct err *e)
{
	struct value_buf key = {0};
	int rc = prepare_newer(h, e);

	if (rc)
		return rc;
	(void)sqlite3_bind_int64(h->newer, 1, h->known);
	for (int n = 0; (rc = sqlite_db_step(h->db, h->newer, e)) == 1; n++) {
		uint32_t id = (uint32_t)sqlite3_column_int64(h->newer, 0);
		const struct applied *t = sqlite_applied_table(h, id);

		if (n == NEWER_RECORDS) {
			apply_rejects_clear(rejects);
			*rejects = (struct apply_rejects){0};
			break;
		}
		if (t && read_record_key(h, t, &key))
			reject_newer(g, id, &key, rejects);
	}
	(void)sqlite3_reset(h->newer);
	value_buf_free(&key);
	return rc;
}

int sqlite_newer_find(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	int rc = find_capture(h, e);

	h->is_unchecked = false;
	if (rc || !h->capture.id || h->known_of != h->capture.incarnation)
		return rc;
	rc = g->goes_on ? 1 : look_for_newer(h, g, rejects, e);
	h->is_unchecked = rc > 0 || g->writes_over;
	if (rc > 0)
		return 0;
	if (rc == 0 && rejects->n)
		rc = err_set(e, ERR_DATA,
			     "%zu rows were concurrently modified in the "
			     "target" ADVICE_RETRY,
			     rejects->n);
	return rc;
}

/* -- the mark -------------------------------------------------------------- */
/* An empty transaction exists only for its echo, but the trigger ignores a
 * checkpoint that stays. Without a change table there is nobody to hear it. */
static void repeat_echo(struct apply_handle *h, uint64_t index)
{
	struct sql s = {0};

	sql_add(&s,
		"INSERT INTO \"_synod_%lld_change\"(op, tab, at, total, c0) "
		"VALUES (%d, %u, %s, total_changes(), %lld)",
		(long long)h->capture.id, TRIGGERS_ECHO, h->task_id,
		sqlite_triggers_at, (long long)index);
	(void)sqlite3_exec(h->db->conn, s.text, NULL, NULL, NULL);
	sql_free(&s);
}

int sqlite_newer_mark(struct apply_handle *h, const struct apply_group *g,
		      struct err *e)
{
	struct sql s = {0};
	sqlite3_stmt *stmt = NULL;

	if (h->capture.id && g->n == 0 && g->to_index == g->from_index &&
	    !g->has_begun)
		repeat_echo(h, g->to_index);
	if (g->mark.len == 0 || g->has_begun)
		return 0;
	sql_add(&s,
		"UPDATE \"_synod_%lld_change\" SET c0 = ?1 WHERE seq = "
		"(SELECT max(seq) FROM \"_synod_%lld_change\") AND op = "
		"%d AND tab = %u",
		(long long)h->capture.id, (long long)h->capture.id,
		TRIGGERS_ECHO, h->task_id);
	int rc = sqlite_db_prepare(h->db, s.text, &stmt, e);
	sql_free(&s);
	if (rc)
		return rc;
	(void)sqlite3_bind_blob(stmt, 1, g->mark.data, (int)g->mark.len,
				SQLITE_STATIC);
	rc = sqlite_db_step(h->db, stmt, e);
	sqlite3_finalize(stmt);
	if (rc == 0 && sqlite3_changes(h->db->conn) != 1)
		rc = err_set(e, ERR_BUSY,
			     "%s: the checkpoint update was not recorded in "
			     "the change table" ADVICE_RETRY,
			     h->db->options.path);
	return rc;
}
