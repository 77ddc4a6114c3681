#include "connectors/duckdb/mirror.h"

#include <inttypes.h>

/* The stage has the table's columns as c0, c1, ..., and these behind them:
 *   nth    the order of its rows
 *   entry  the index of the log
 *   gone   it is a delete
 *   fill   it is a backfill, which creates no row
 *   erased it is the delete of an erasure
 *   told   a 1 or 0 for each column; NULL: it tells all */
enum {
	STAGE_NTH,
	STAGE_ENTRY,
	STAGE_GONE,
	STAGE_FILL,
	STAGE_ERASED,
	STAGE_TOLD,
	STAGE__N
};

static int make_stage(struct mirror *m, struct err *e)
{
	duck_add(m->duck, "CREATE TEMP TABLE {%s} (", m->stage);
	for (size_t i = 0; i < m->table.n; i++) {
		duck_add(m->duck, "c%zu ", i);
		mirror_add_type(m->duck, &m->table.columns[i]);
		duck_add(m->duck, ", ");
	}
	duck_add(m->duck,
		 "nth BIGINT, entry BIGINT, gone BOOLEAN, fill BOOLEAN, "
		 "erased BOOLEAN, told VARCHAR)");
	const int rc = duck_run(m->duck, NULL, e);

	return rc ? rc : duck_appender_open(m->duck, m->stage, &m->appender, e);
}

void mirror_leave(struct mirror *m)
{
	duck_appender_close(m->duck, &m->appender);
	m->n_staged = 0;
	m->has_erasure = false;
}

/* -- statements ------------------------------------------------------------ */
static void add_is_told(const struct mirror *m, size_t column)
{
	duck_add(m->duck, "(told IS NULL OR told[%zu] = '1')", column + 1);
}

static void add_now(const struct mirror *m)
{
	duck_add(m->duck, "CAST(make_timestamp(%lld) AS TIMESTAMPTZ)",
		 (long long)connector_wall_us());
}

/* A flagged row would keep its values, so an erasure removes the row and its
 * staged changes. */
static void add_erasures(const struct mirror *m)
{
	struct duck *d = m->duck;

	duck_add(d, "DELETE FROM ");
	mirror_add_name(m);
	duck_add(d, " AS t USING temp.main.{%s} AS x WHERE x.erased", m->stage);
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(d, " AND t.{%s} = x.c%zu", m->table.columns[i].name,
			 i);
	duck_add(d,
		 "; DELETE FROM temp.main.{%s} AS s USING temp.main.{%s} AS x "
		 "WHERE x.erased AND s.nth <= x.nth",
		 m->stage, m->stage);
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(d, " AND s.c%zu = x.c%zu", i, i);
	duck_add(d, "; ");
}

/* A delete that a part of its row follows tells NULL for each column. */
static void add_clean_slates(const struct mirror *m)
{
	struct duck *d = m->duck;

	duck_add(d, "UPDATE temp.main.{%s} AS s SET told = NULL FROM (SELECT ",
		 m->stage);
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(d, "c%zu, ", i);
	duck_add(d,
		 "max(nth) AS nth "
		 "FROM temp.main.{%s} "
		 "WHERE told IS NOT NULL AND NOT gone "
		 "GROUP BY ALL) AS part "
		 "WHERE s.gone AND s.nth < part.nth",
		 m->stage);
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(d, " AND s.c%zu = part.c%zu", i, i);
	duck_add(d, "; ");
}

/* One row for each key: "is0" says whether c0 was told at all. */
static void add_last_words(const struct mirror *m)
{
	struct duck *d = m->duck;

	duck_add(d, "(SELECT ");
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(d, "c%zu, ", i);
	for (size_t i = m->table.n_keys; i < m->table.n; i++) {
		duck_add(d, "arg_max_null(c%zu, CASE WHEN ", i);
		add_is_told(m, i);
		duck_add(d, " THEN nth ELSE 0 END) AS c%zu, bool_or", i);
		add_is_told(m, i);
		duck_add(d, " AS is%zu, ", i);
	}
	duck_add(d,
		 "max(entry) AS entry, "
		 "arg_max(gone, CASE WHEN fill THEN 0 ELSE nth END) AS gone, "
		 "bool_and(fill) AS fill, bool_and(gone OR fill) AS never "
		 "FROM temp.main.{%s} GROUP BY ",
		 m->stage);
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(d, "%sc%zu", i ? ", " : "", i);
	duck_add(d, ") AS s");
}

static void add_own_value(const struct mirror *m, enum tracking_column which)
{
	if (which == TRACKING_SYNCED_AT) {
		add_now(m);
	} else if (which == TRACKING_DELETED_AT) {
		duck_add(m->duck, "CASE WHEN s.gone THEN ");
		add_now(m);
		duck_add(m->duck, " END");
	} else {
		duck_add(m->duck, "s.%s",
			 which == TRACKING_DELETED ? "gone" : "entry");
	}
}

static void add_update(const struct mirror *m)
{
	struct duck *d = m->duck;
	const char *lead = " WHEN MATCHED THEN UPDATE SET ";

	for (size_t i = m->table.n_keys; i < m->table.n; i++, lead = ", ") {
		const char *name = m->table.columns[i].name;

		duck_add(d, "%s{%s} = CASE WHEN s.is%zu THEN s.c%zu", lead,
			 name, i, i);
		/* A flagged row that comes again is a new one. */
		if (m->own[TRACKING_DELETED])
			duck_add(d, " WHEN t.{%s} AND NOT s.never THEN NULL",
				 m->own[TRACKING_DELETED]);
		duck_add(d, " ELSE t.{%s} END", name);
	}
	for (enum tracking_column i = 0; i < TRACKING__N; i++) {
		if (!m->own[i])
			continue;
		duck_add(d, "%s{%s} = ", lead, m->own[i]);
		add_own_value(m, i);
		lead = ", ";
	}
}

static void add_insert(const struct mirror *m)
{
	struct duck *d = m->duck;

	duck_add(d, " WHEN NOT MATCHED AND NOT s.never%s THEN INSERT (",
		 m->own[TRACKING_DELETED] ? "" : " AND NOT s.gone");
	for (size_t i = 0; i < m->table.n; i++)
		duck_add(d, "%s{%s}", i ? ", " : "", m->table.columns[i].name);
	for (size_t i = 0; i < TRACKING__N; i++)
		if (m->own[i])
			duck_add(d, ", {%s}", m->own[i]);
	duck_add(d, ") VALUES (");
	for (size_t i = 0; i < m->table.n; i++)
		duck_add(d, "%ss.c%zu", i ? ", " : "", i);
	for (enum tracking_column i = 0; i < TRACKING__N; i++) {
		if (!m->own[i])
			continue;
		duck_add(d, ", ");
		add_own_value(m, i);
	}
	duck_add(d, ")");
}

int mirror_merge(struct mirror *m, struct err *e)
{
	struct duck *d = m->duck;

	if (m->n_staged == 0)
		return 0;
	const int rc = duck_appender_flush(d, m->appender, e);

	if (rc)
		return rc;
	const bool has_erasure = m->has_erasure;

	mirror_leave(m);
	if (has_erasure)
		add_erasures(m);
	add_clean_slates(m);
	duck_add(d, "MERGE INTO ");
	mirror_add_name(m);
	duck_add(d, " AS t USING ");
	add_last_words(m);
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(d, " %s t.{%s} = s.c%zu", i ? "AND" : "ON",
			 m->table.columns[i].name, i);
	if (!m->own[TRACKING_DELETED])
		duck_add(d, " WHEN MATCHED AND s.gone THEN DELETE");
	else
		duck_add(d,
			 " WHEN MATCHED AND s.fill AND t.{%s} THEN DO NOTHING",
			 m->own[TRACKING_DELETED]);
	add_update(m);
	add_insert(m);
	duck_add(d, "; DROP TABLE temp.main.{%s}", m->stage);
	return duck_run(d, NULL, e) ? e->code : mirror_clear_excluded(m, e);
}

static int empty_table(struct mirror *m, uint64_t index, struct err *e)
{
	const char *deleted = m->own[TRACKING_DELETED];
	struct duck *d = m->duck;
	const int rc = mirror_merge(m, e);

	if (rc)
		return rc;
	duck_add(d, "%s", deleted ? "UPDATE " : "DELETE FROM ");
	mirror_add_name(m);
	if (!deleted)
		return duck_run(d, NULL, e);
	duck_add(d, " SET {%s} = true", deleted);
	if (m->own[TRACKING_INDEX])
		duck_add(d, ", {%s} = %" PRIu64, m->own[TRACKING_INDEX], index);
	for (enum tracking_column i = 0; i < TRACKING__N; i++) {
		if (!m->own[i] ||
		    (i != TRACKING_SYNCED_AT && i != TRACKING_DELETED_AT))
			continue;
		duck_add(d, ", {%s} = ", m->own[i]);
		add_now(m);
	}
	duck_add(d, " WHERE {%s} IS NOT true", deleted);
	return duck_run(d, NULL, e);
}

/* The last value of a column under the key of the last staged row but one. */
static void add_former_value(const struct mirror *m, size_t column)
{
	struct duck *d = m->duck;

	duck_add(d,
		 "(SELECT v FROM (SELECT s.c%zu AS v, s.nth FROM was, "
		 "temp.main.{%s} AS s WHERE s.nth < %lld AND ",
		 column, m->stage, (long long)m->n_staged);
	add_is_told(m, column);
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(d, " AND s.c%zu = was.c%zu", i, i);
	duck_add(d, " UNION ALL SELECT t.{%s}, 0 FROM was, ",
		 m->table.columns[column].name);
	mirror_add_name(m);
	for (size_t i = 0; i < m->table.n_keys; i++)
		duck_add(d, " %s t.{%s} = was.c%zu", i ? "AND" : "AS t WHERE",
			 m->table.columns[i].name, i);
	duck_add(d, ") ORDER BY nth DESC LIMIT 1)");
}

/* A row that got another key takes along what its source did not tell again. */
static int inherit(struct mirror *m, const struct value *values, struct err *e)
{
	struct duck *d = m->duck;
	const int rc = duck_appender_flush(d, m->appender, e);

	if (rc)
		return rc;
	duck_add(d,
		 "WITH was AS (SELECT * EXCLUDE (told) FROM temp.main.{%s} "
		 "WHERE nth = %lld) UPDATE temp.main.{%s} SET told = NULL",
		 m->stage, (long long)m->n_staged - 1, m->stage);
	for (size_t i = m->table.n_keys; i < m->table.n; i++) {
		if (value_is_told(&values[i]))
			continue;
		duck_add(d, ", c%zu = ", i);
		add_former_value(m, i);
	}
	duck_add(d, " WHERE nth = %lld", (long long)m->n_staged);
	return duck_run(d, NULL, e);
}

/* -- rows ------------------------------------------------------------------ */
/* A row of the stage but for its nth. NULL: e says which value does not fit. */
static struct value *line_of(const struct mirror *m,
			     const struct apply_row *row, struct arena *arena,
			     struct err *e)
{
	const struct change *c = &row->change;
	const size_t n = m->table.n;
	const bool is_gone = c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT;
	struct value *line = arena_zero(arena, n + STAGE__N, sizeof *line);
	uint8_t *told = arena_alloc(arena, n);

	warehouse_values(&m->table, c->key, is_gone ? NULL : row->values,
			 c->n_values, line);
	for (size_t i = 0; i < n; i++) {
		if (warehouse_fit(&m->table.columns[i], &line[i], arena, e))
			return NULL;
		told[i] = value_is_told(&line[i]) ? '1' : '0';
	}
	line[n + STAGE_ENTRY] = (struct value){VALUE_SET, VALUE_INT64,
					       .i64 = (int64_t)row->index};
	line[n + STAGE_GONE] =
		(struct value){VALUE_SET, VALUE_BOOL, .boolean = is_gone};
	line[n + STAGE_FILL] = (struct value){
		VALUE_SET, VALUE_BOOL, .boolean = row->kind == TXN_BACKFILL};
	line[n + STAGE_ERASED] =
		(struct value){VALUE_SET, VALUE_BOOL, .boolean = c->is_erasure};
	if (memchr(told, '0', n))
		line[n + STAGE_TOLD] = (struct value){VALUE_SET, VALUE_TEXT,
						      .bytes = {told, n}};
	return line;
}

static int append(struct mirror *m, struct value *line, struct err *e)
{
	const int rc = m->appender ? 0 : make_stage(m, e);

	line[m->table.n + STAGE_NTH] =
		(struct value){VALUE_SET, VALUE_INT64, .i64 = ++m->n_staged};
	return rc ? rc
		  : duck_append(m->duck, m->appender, line,
				m->table.n + STAGE__N, e);
}

int mirror_stage(struct mirror *m, const struct apply_row *row, bool is_trial,
		 struct arena *arena, struct err *e)
{
	const struct change *c = &row->change;
	struct value *line, *former = NULL;
	struct apply_row gone = *row;
	int rc;

	if (c->op == CHANGE_TRUNCATE)
		return is_trial ? 0 : empty_table(m, row->index, e);
	gone.change.op = CHANGE_DELETE;
	gone.change.key = c->old_key;
	if (!(line = line_of(m, row, arena, e)))
		return ERR_DATA;
	const bool inherits = c->old_key.len &&
			      line[m->table.n + STAGE_TOLD].state == VALUE_SET;

	if ((inherits || c->op == CHANGE_MOVE) &&
	    !(former = line_of(m, &gone, arena, e)))
		return ERR_DATA;
	if (is_trial)
		return 0;
	m->has_erasure |= c->is_erasure;
	if ((former && (rc = append(m, former, e))) ||
	    (rc = append(m, line, e)))
		return rc;
	return inherits ? inherit(m, line, e) : 0;
}
