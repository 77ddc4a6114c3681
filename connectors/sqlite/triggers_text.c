#include "connectors/sqlite/triggers_text.h"

#include <stdio.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/constraint/unique.h"
#include "connectors/sqlite/columns.h"
#include "connectors/sqlite/key.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

/* What one table's triggers are made of. */
struct maker {
	const struct triggers *g;
	const struct connector_table *ct;
	const struct table *table;
	bool has_where, has_suspects, has_spare;
	char suspect[64], spare[64]; /* tables of ours, in quotes */
};

/* SQLite's own limit is 2000, for a subquery, too. */
enum { COLUMNS_MAX = 1900 };

const char sqlite_triggers_at[] =
	"CAST(round((julianday('now') - 2440587.5) * 86400000.0) AS INTEGER)";

const char *sqlite_triggers_event_name(enum triggers_event event)
{
	static const char *const names[] = {"bi", "ai", "bu", "au", "ad", "cn"};

	return names[event];
}

static bool is_keyless(const struct maker *m)
{
	return keyless_is(m->ct->table);
}

/* Without a key, rows are told apart by all their fields. */
static bool is_key_field(const struct maker *m, size_t field)
{
	return m->ct->table->fields[field]->is_key || is_keyless(m);
}

static bool is_asked_by_where(const struct maker *m, size_t field)
{
	for (size_t i = 0; i < m->ct->side->n_where; i++) {
		if (m->ct->side->where[i]->field == field)
			return true;
	}
	return false;
}

/* A column of the row that is called alias: of the table, or of the suspects,
 * where it is c<field>. */
static void put_column_of(struct sql *s, const struct maker *m,
			  const char *alias, size_t field)
{
	if (m->ct->table->fields[field]->is_retired) {
		/* The side may have gained the column when this is read. */
		sql_add(s, "%s",
			m->g->tracks_columns ? "'" TRIGGERS_UNTOLD "'"
					     : "NULL");
		return;
	}
	sql_add(s, "%s.", alias);
	if (strcmp(alias, "s") == 0)
		sql_add(s, "c%zu", field);
	else
		sqlite_sql_name(s, m->ct->side->columns[field]);
}

/* -- columns that go -------------------------------------------------------
 * SQLite refuses to drop a column that a trigger names and would not find any
 * more. So there is a spare, a table of one row, with a column of each name:
 * of two equal names in a subquery the first one counts, and (SELECT OLD.a)
 * looks at the trigger's OLD before a table of that name around it. */

/* FROM the rows of the table, as t. A renamed key column keeps its alias. */
static void put_from(struct sql *s, const struct maker *m)
{
	if (!m->has_spare) {
		sqlite_sql_add(s, " FROM {%s} AS t", m->table->name);
		return;
	}
	sql_add(s, " FROM (SELECT ");
	for (size_t i = 0; i < m->ct->table->n_fields; i++) {
		const char *name = m->ct->side->columns[i];

		if (m->g->tracks_columns && !is_keyless(m) &&
		    is_key_field(m, i) && !m->ct->table->fields[i]->is_retired)
			sqlite_sql_add(s, "t.{%s} AS {%s}, ", name, name);
	}
	sqlite_sql_add(s, "t.*, f.* FROM {%s} AS t, %s AS f) AS t",
		       m->table->name, m->spare);
}

/* A value of the trigger's OLD or NEW. Where the column may go, the spare
 * stands around it under the same name. */
static void put_value_of(struct sql *s, const struct maker *m, const char *row,
			 const char *name)
{
	sql_add(s, m->has_spare ? "(SELECT %s." : "%s.", row);
	sqlite_sql_add(s, "{%s}%s", name, m->has_spare ? ")" : "");
}

/* RENAME COLUMN rewrites NEW.a but not t.a, which then reads the spare.
 * Counters and events need the value of each write, so they take it from NEW.
 * Other tables do not, because SQLite would refuse to drop the renamed column.
 */
static void put_written_value(struct sql *s, const struct maker *m,
			      size_t field)
{
	const char *name = m->ct->side->columns[field];

	if (!m->has_spare || !m->g->tracks_columns || is_key_field(m, field) ||
	    !sqlite_triggers_tell(m->ct)) {
		put_column_of(s, m, "t", field);
		return;
	}
	sqlite_sql_add(s,
		       "CASE t.{%s} COLLATE BINARY WHEN {'%s'} THEN (SELECT ",
		       name, TRIGGERS_UNTOLD);
	put_value_of(s, m, "NEW", name);
	sqlite_sql_add(s, " FROM %s AS NEW) ELSE t.{%s} END", m->spare, name);
}

/* The two rows have the same key. IS, for a key may be NULL in SQLite. */
static void same_key(struct sql *s, const struct maker *m, const char *a,
		     const char *b)
{
	const char *between = "(";

	for (size_t i = 0; i < m->ct->table->n_fields; i++) {
		if (!is_key_field(m, i))
			continue;
		sql_add(s, "%s", between);
		put_column_of(s, m, a, i);
		sql_add(s, " IS ");
		put_column_of(s, m, b, i);
		sql_add(s, "%s", is_keyless(m) ? " COLLATE BINARY" : "");
		between = " AND ";
	}
	sql_add(s, ")");
}

/* Is this field part of an image: of a whole one, or of the old one? */
static bool is_in(const struct maker *m, size_t field, bool is_whole)
{
	return is_whole || is_key_field(m, field) ||
	       is_asked_by_where(m, field);
}

static void image_names(struct sql *s, const struct maker *m, bool is_whole)
{
	for (size_t i = 0; i < m->ct->table->n_fields; i++) {
		if (is_in(m, i, is_whole))
			sql_add(s, ", c%zu", i);
	}
}

static void image_values(struct sql *s, const struct maker *m,
			 const char *alias, bool is_whole)
{
	for (size_t i = 0; i < m->ct->table->n_fields; i++) {
		if (!is_in(m, i, is_whole))
			continue;
		sql_add(s, ", ");
		const bool exists = !m->ct->table->fields[i]->is_retired;

		if (exists &&
		    (strcmp(alias, "OLD") == 0 || strcmp(alias, "NEW") == 0))
			put_value_of(s, m, alias, m->ct->side->columns[i]);
		else if (exists && is_whole)
			put_written_value(s, m, i);
		else
			put_column_of(s, m, alias, i);
	}
}

/* INSERT INTO change SELECT the image of alias; FROM and WHERE follow. */
static void put_record(struct sql *s, const struct maker *m,
		       enum triggers_op op, const char *alias)
{
	bool tells_old = op == TRIGGERS_UPDATE;
	bool is_whole = op == TRIGGERS_PUT || tells_old;

	sql_add(s, " INSERT INTO \"_synod_%lld_change\"(op, tab, at, total",
		(long long)m->g->id);
	image_names(s, m, is_whole);
	for (size_t i = 0; tells_old && i < m->ct->table->n_fields; i++)
		sql_add(s, ", b%zu", i);
	sql_add(s, ") SELECT %zu, %u, %s, total_changes()",
		TRIGGERS_OPS * m->ct->table->n_fields + (size_t)op,
		m->ct->table->id, sqlite_triggers_at);
	image_values(s, m, alias, is_whole);
	if (tells_old)
		image_values(s, m, "OLD", true);
}

/* Tasks of other connections have another tag, so they need not be listed. */
static void put_forwarded(struct sql *s, const struct maker *m)
{
	const struct echo_filter *f = &m->ct->echoes;
	const uint32_t id = m->g->target->connection->id;

	sql_add(s,
		" OR (SELECT task FROM \"_synod_%lld_writer\") NOT IN (0, %u",
		(long long)m->g->id, task_apply_id(f->sync_id, id));
	for (size_t i = 0; i < f->n_skipped; i++)
		if (task_connection(f->skipped[i]) == id)
			sql_add(s, ", %u", f->skipped[i]);
	sql_add(s, ")");
}

static void put_trigger_head(struct sql *s, const struct maker *m,
			     const char *event)
{
	char side[BOOKKEEPING_NAME_MAX];

	sqlite_bookkeeping_name(m->g->target, side);
	sqlite_sql_add(s,
		       " %s ON {%s} WHEN (SELECT applying FROM "
		       "\"_synod_state\") IS NOT {'%s'}",
		       event, m->table->name, side);
	if (m->ct->echoes.sync_id && m->g->tracks_columns)
		put_forwarded(s, m);
	sql_add(s, " BEGIN");
}

/* -- suspects -------------------------------------------------------------- */
static bool is_suspicious(const struct maker *m, const struct table_index *i)
{
	return !i->has_expression && !sqlite_key_is_of(m->ct, i);
}

/* The rowid is unique without an index. NULL: it is the sync's key, or no
 * column is an alias for it. */
static const char *suspicious_rowid(const struct maker *m)
{
	for (size_t i = 0; m->table->is_rowid_key && i < m->table->n; i++) {
		const struct table_column *c = &m->table->columns[i];

		if (c->key_place == 1 && !unique_is_key(m->ct, c->name) &&
		    !keyless_is(m->ct->table))
			return c->name;
	}
	return NULL;
}

static bool needs_suspects(const struct maker *m)
{
	if (m->has_where || suspicious_rowid(m))
		return true;
	for (size_t i = 0; i < m->table->n_indexes; i++) {
		if (is_suspicious(m, &m->table->indexes[i]))
			return true;
	}
	return false;
}

/* INSERT INTO suspect SELECT ... FROM the table WHERE; conditions follow, which
 * may use values of around. A row that is in the way twice is there once. */
static void put_suspect(struct sql *s, const struct maker *m,
			const char *around)
{
	sql_add(s, " INSERT INTO %s(tab", m->suspect);
	image_names(s, m, false);
	sql_add(s, ") SELECT %u", m->ct->table->id);
	image_values(s, m, "t", false);
	put_from(s, m);
	if (m->has_spare && around)
		sql_add(s, ", %s AS %s", m->spare, around);
	sql_add(s, " WHERE NOT EXISTS (SELECT 1 FROM %s AS s WHERE ",
		m->suspect);
	same_key(s, m, "s", "t");
	sql_add(s, ")");
}

/* Without its column, a row has none in common with others. */
static void same_value(struct sql *s, const struct maker *m,
		       const struct table_index_column *c)
{
	sqlite_sql_add(s, " AND t.{%s} = ", c->name);
	put_value_of(s, m, "NEW", c->name);
	sqlite_sql_add(s, " COLLATE {%s}", c->collation);
	if (!m->has_spare)
		return;
	sqlite_sql_add(s, " AND t.{%s} IS NOT {'%s'}", c->name,
		       TRIGGERS_UNTOLD);
}

/* An update is not in its own way. Of an insert nobody knows the key yet:
 * before SQLite has chosen one, NEW has any, and -1 in fact, which may be
 * another row's. So it is no reason to pass a row over; whether that one is
 * gone is seen afterwards. */
static void put_suspects(struct sql *s, const struct maker *m, bool is_update)
{
	struct table_index_column id = {suspicious_rowid(m), "BINARY"};
	const struct table_index rowid = {.columns = &id, .n = 1};

	sql_add(s, " DELETE FROM %s;", m->suspect);
	for (size_t i = 0; i < m->table->n_indexes + (id.name != NULL); i++) {
		const struct table_index *index =
			i < m->table->n_indexes ? &m->table->indexes[i]
						: &rowid;

		if (index != &rowid && !is_suspicious(m, index))
			continue;
		put_suspect(s, m, "NEW");
		for (size_t c = 0; c < index->n; c++)
			same_value(s, m, &index->columns[c]);
		if (is_update) {
			sql_add(s, " AND NOT ");
			same_key(s, m, "t", "OLD");
		}
		sql_add(s, ";");
	}
	if (!m->has_where)
		return;
	/* What is replaced under the same key was perhaps another side's. */
	put_suspect(s, m, NULL);
	sql_add(s, " AND ");
	same_key(s, m, "t", "NEW");
	if (is_update) {
		sql_add(s, " AND NOT ");
		same_key(s, m, "t", "OLD");
	}
	sql_add(s, ";");
}

/* Those that are gone, but for the row itself under its old key. */
static void put_verify(struct sql *s, const struct maker *m, bool is_update)
{
	put_record(s, m, TRIGGERS_DELETE, "s");
	sql_add(s, " FROM %s", m->suspect);
	sqlite_sql_add(s, " AS s WHERE %s FROM {%s} AS t WHERE ",
		       is_keyless(m) ? "(SELECT count(*)"
				     : "NOT EXISTS (SELECT 1",
		       m->table->name);
	same_key(s, m, "t", "s");
	sql_add(s, ")");
	if (is_keyless(m)) { /* an identical row may have replaced it */
		sql_add(s, " <= ");
		same_key(s, m, "s", "NEW");
	}
	if (is_update) {
		sql_add(s, " AND NOT ");
		same_key(s, m, "s", "OLD");
	}
	sql_add(s, ";");
	if (m->has_where) {
		put_record(s, m, TRIGGERS_BEFORE, "s");
		sql_add(s, " FROM %s AS s WHERE ", m->suspect);
		same_key(s, m, "s", "NEW");
		sql_add(s, ";");
	}
	sql_add(s, " DELETE FROM %s;", m->suspect);
}

/* -- events ---------------------------------------------------------------- */
static void record_new(struct sql *s, const struct maker *m,
		       enum triggers_op op)
{
	if (is_keyless(m)) {
		put_record(s, m, op, "NEW");
		if (m->has_spare)
			sql_add(s, " FROM %s AS NEW", m->spare);
		if (m->has_spare && op == TRIGGERS_UPDATE)
			sql_add(s, ", %s AS OLD", m->spare);
		sql_add(s, "; END");
		return;
	}
	put_record(s, m, op, "t");
	put_from(s, m);
	if (m->has_spare && op == TRIGGERS_UPDATE)
		sql_add(s, ", %s AS OLD", m->spare);
	sql_add(s, " WHERE ");
	same_key(s, m, "t", "NEW");
	sql_add(s, "; END");
}

/* FROM what values of OLD have around them. */
static void around_old(struct sql *s, const struct maker *m)
{
	if (m->has_spare)
		sql_add(s, " FROM %s AS OLD", m->spare);
}

static void on_insert(struct triggers_text *x, const struct maker *m)
{
	struct sql *before = &x->event[TRIGGERS_BEFORE_INSERT];
	struct sql *after = &x->event[TRIGGERS_AFTER_INSERT];

	put_trigger_head(after, m, "AFTER INSERT");
	if (m->has_suspects) {
		put_trigger_head(before, m, "BEFORE INSERT");
		put_suspects(before, m, false);
		sql_add(before, " END");
		put_verify(after, m, false);
	}
	record_new(after, m, TRIGGERS_PUT);
}

static void on_update(struct triggers_text *x, const struct maker *m)
{
	struct sql *before = &x->event[TRIGGERS_BEFORE_UPDATE];
	struct sql *after = &x->event[TRIGGERS_AFTER_UPDATE];

	put_trigger_head(after, m, "AFTER UPDATE");
	if (m->has_suspects) {
		put_trigger_head(before, m, "BEFORE UPDATE");
		put_suspects(before, m, true);
		sql_add(before, " END");
		put_verify(after, m, true);
	}
	if (is_keyless(m)) {
		record_new(after, m, TRIGGERS_UPDATE);
		return;
	}
	put_record(after, m, TRIGGERS_BEFORE, "OLD");
	if (m->has_where) {
		around_old(after, m);
	} else {
		sql_add(after, " WHERE NOT ");
		same_key(after, m, "OLD", "NEW");
	}
	sql_add(after, ";");
	record_new(after, m,
		   sqlite_triggers_tell(m->ct) ? TRIGGERS_UPDATE
					       : TRIGGERS_PUT);
}

/* A new name of a column is written into a trigger only where it stands for one
 * of OLD or NEW, and that tells us of it: triggers.c. */
static void name_all(struct sql *s, const struct maker *m)
{
	const char *between = " WHERE 1 OR 0 IN (";

	for (size_t i = 0; i < m->ct->table->n_fields; i++) {
		if (m->ct->table->fields[i]->is_retired)
			continue;
		sql_add(s, "%s", between);
		put_value_of(s, m, "OLD", m->ct->side->columns[i]);
		between = ", ";
	}
	sql_add(s, ")");
}

static void on_delete(struct triggers_text *x, const struct maker *m)
{
	struct sql *after = &x->event[TRIGGERS_AFTER_DELETE];

	put_trigger_head(after, m, "AFTER DELETE");
	if (m->has_suspects) {
		/* recursive_triggers is on there: it is recorded here. */
		sql_add(after, " DELETE FROM %s", m->suspect);
		sql_add(after,
			" WHERE rowid IN (SELECT s.rowid FROM %s AS s WHERE ",
			m->suspect);
		same_key(after, m, "s", "OLD");
		sql_add(after, ");");
	}
	put_record(after, m, TRIGGERS_DELETE, "OLD");
	around_old(after, m);
	if (m->has_spare && !m->g->tracks_columns)
		name_all(after, m);
	sql_add(after, "; END");
}

void sqlite_triggers_text(struct triggers_text *x, const struct triggers *g,
			  const struct connector_table *ct,
			  const struct table *table)
{
	struct maker m = {.g = g, .ct = ct, .table = table};
	uint64_t hash = 0;

	(void)snprintf(m.suspect, sizeof m.suspect,
		       "\"_synod_%lld_t%u_suspect\"", (long long)g->id,
		       ct->table->id);
	(void)snprintf(m.spare, sizeof m.spare, "\"_synod_%lld_t%u_spare\"",
		       (long long)g->id, ct->table->id);
	m.has_where = ct->side->n_where > 0 && !is_keyless(&m);
	m.has_suspects = needs_suspects(&m);
	m.has_spare = 2 * table->n <= COLUMNS_MAX;
	*x = (struct triggers_text){.has_suspects = m.has_suspects,
				    .has_spare = m.has_spare};
	on_insert(x, &m);
	on_update(x, &m);
	on_delete(x, &m);
	if (g->tracks_columns)
		sqlite_columns_trigger(&x->event[TRIGGERS_COLUMNS], ct, table);
	for (size_t i = 0; i < TRIGGERS_EVENT__N; i++) {
		if (x->event[i].text)
			hash = digest64_seed(x->event[i].text, x->event[i].len,
					     hash);
	}
	x->hash = (uint32_t)(hash ^ hash >> 32);
}

void sqlite_triggers_text_free(struct triggers_text *x)
{
	for (size_t i = 0; i < TRIGGERS_EVENT__N; i++)
		sql_free(&x->event[i]);
}
