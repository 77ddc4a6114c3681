#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "connectors/common/schema/kept.h"
#include "connectors/duckdb/mirror.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"
#include "proto/lookup.h"
#include "proto/retype.h"

static const char *const type_names[VALUE__N] = {
	[VALUE_BOOL] = "BOOLEAN",
	[VALUE_INT64] = "BIGINT",
	[VALUE_UINT64] = "UBIGINT",
	[VALUE_DECIMAL] = "DECIMAL",
	[VALUE_F32] = "FLOAT",
	[VALUE_F64] = "DOUBLE",
	[VALUE_TEXT] = "VARCHAR",
	[VALUE_BYTES] = "BLOB",
	[VALUE_DATE] = "DATE",
	[VALUE_TIME] = "TIME",
	[VALUE_DATETIME] = "TIMESTAMP",
	[VALUE_TIMESTAMP] = "TIMESTAMP WITH TIME ZONE",
	[VALUE_INTERVAL] = "INTERVAL",
	[VALUE_UUID] = "UUID"};

static const char *const own_types[TRACKING__N] = {
	[TRACKING_SYNCED_AT] = "TIMESTAMPTZ",
	/* Without the quotes, DuckDB adds the column with an UPDATE, after
	   which it cannot commit another ALTER. */
	[TRACKING_DELETED] = "BOOLEAN DEFAULT 'false'",
	[TRACKING_DELETED_AT] = "TIMESTAMPTZ",
	[TRACKING_INDEX] = "BIGINT"};

enum { INT64_DIGITS = 19, UINT64_DIGITS = 20 };

/* The comment of the column that has the flags, by which it is found when the
 * options call it otherwise, or not at all. */
#define FLAG_COMMENT "Synod: the row was deleted at its source"

static const char *schema_of(const struct mirror *m)
{
	return m->table.schema ? m->table.schema : "main";
}

bool mirror_is_twin(const struct mirror *a, const struct mirror *b)
{
	return !strcasecmp(a->table.name, b->table.name) &&
	       !strcasecmp(schema_of(a), schema_of(b));
}

/* With the catalog, for a schema may be called like the file. */
void mirror_add_name(const struct mirror *m)
{
	duck_add(m->duck, "{%s}.{%s.%s}", m->duck->catalog, schema_of(m),
		 m->table.name);
}

void mirror_add_type(struct duck *d, const struct warehouse_column *c)
{
	duck_add(d, "%s", type_names[c->type]);
	if (c->type == VALUE_DECIMAL)
		duck_add(d, "(%d,%d)", c->precision, c->scale);
}

/* -- what is there --------------------------------------------------------- */
enum { COLUMN_NAME, COLUMN_TYPE, COLUMN_COMMENT, COLUMN_PINNED, COLUMN__N };

/* DuckDB cannot change the type of a column that has a constraint, or of any
 * column of a table that is indexed or referenced. */
/* clang-format off */
static const char pinned_sql[] =
	"c.table_oid IN (SELECT table_oid FROM duckdb_indexes()) "
	"OR EXISTS (FROM duckdb_constraints() k "
		"WHERE k.schema_oid = c.schema_oid "
		"AND (lower(k.referenced_table) = lower(c.table_name) "
			"OR k.table_oid = c.table_oid AND k.constraint_type <> 'NOT NULL' "
			"AND list_contains(k.constraint_column_names, c.column_name)))";
/* clang-format on */

/* None: there is no such table. */
static int read_columns(const struct mirror *m, const char *name,
			struct duck_rows *out, struct err *e)
{
	duck_add(
		m->duck,
		"SELECT column_name, data_type, comment, %s FROM duckdb_columns() c "
		"WHERE database_name = current_database() "
		"AND lower(schema_name) = lower({'%s'}) "
		"AND lower(table_name) = lower({'%s'})",
		pinned_sql, schema_of(m), name);
	return duck_run(m->duck, out, e);
}

static const char *cell_in(const struct duck_rows *columns, const char *name,
			   size_t cell)
{
	for (size_t i = 0; i < columns->n; i++)
		if (!strcasecmp(columns->cells[COLUMN__N * i + COLUMN_NAME],
				name))
			return columns->cells[COLUMN__N * i + cell];
	return NULL;
}

static const char *type_in(const struct duck_rows *columns, const char *name)
{
	return cell_in(columns, name, COLUMN_TYPE);
}

static bool is_pinned(const struct duck_rows *columns, const char *name)
{
	const char *cell = cell_in(columns, name, COLUMN_PINNED);

	return cell && strcmp(cell, "true") == 0;
}

static const char *flag_in(const struct duck_rows *columns)
{
	for (size_t i = 0; i < columns->n; i++)
		if (!strcmp(columns->cells[COLUMN__N * i + COLUMN_COMMENT],
			    FLAG_COMMENT))
			return columns->cells[COLUMN__N * i + COLUMN_NAME];
	return NULL;
}

/* Type 0: we write none like it. */
static struct warehouse_column parse_type(const char *name)
{
	static const struct {
		const char *name;
		int64_t max;
	} narrow[] = {{"INTEGER", INT32_MAX},
		      {"SMALLINT", INT16_MAX},
		      {"TINYINT", INT8_MAX}};
	struct warehouse_column c = {0};
	char *comma;

	for (int type = 1; type < VALUE__N; type++)
		if (type_names[type] && strcmp(name, type_names[type]) == 0)
			c.type = (enum value_type)type;
	for (size_t i = 0; i < sizeof narrow / sizeof *narrow; i++)
		if (strcmp(name, narrow[i].name) == 0)
			c = (struct warehouse_column){.type = VALUE_INT64,
						      .max = narrow[i].max};
	if (strncmp(name, "DECIMAL(", strlen("DECIMAL(")) != 0 ||
	    strchr(name, '['))
		return c;
	c.type = VALUE_DECIMAL;
	c.precision = (int)strtol(name + strlen("DECIMAL("), &comma, 10);
	c.scale = *comma ? (int)strtol(comma + 1, NULL, 10) : 0;
	return c;
}

/* -- widening -------------------------------------------------------------- */
/* Digits in front of the point; -1: it is no exact number. */
static int whole_of(const struct warehouse_column *c)
{
	if (c->type == VALUE_DECIMAL)
		return c->precision - c->scale;
	if (c->type == VALUE_UINT64)
		return UINT64_DIGITS;
	return c->type == VALUE_INT64 ? INT64_DIGITS : -1;
}

static int larger(int a, int b)
{
	return a > b ? a : b;
}

/* `has` becomes what also holds the values of `wants`. Where a decimal cannot
 * grow so far it stays, and refuses single values. False: nothing would do. */
static bool widen(struct warehouse_column *has,
		  const struct warehouse_column *wants, bool is_decimal)
{
	const int whole = larger(whole_of(has), whole_of(wants));
	const int scale = larger(has->scale, wants->scale);
	const bool is_unsized = is_decimal && wants->type == VALUE_TEXT;

	if (has->type == VALUE_TEXT ||
	    (has->type == VALUE_DECIMAL && is_unsized) ||
	    (has->type == VALUE_F64 && wants->type == VALUE_F32))
		return true;
	if (has->type == wants->type && has->type != VALUE_DECIMAL) {
		/* A key may have an index, under which no type can change. */
		has->max = wants->is_key ? has->max : 0;
		return true;
	}
	if (whole_of(has) >= 0 && whole_of(wants) >= 0) {
		if (whole + scale <= WAREHOUSE_DIGITS_MAX)
			*has = (struct warehouse_column){.type = VALUE_DECIMAL,
							 .precision =
								 whole + scale,
							 .scale = scale};
		return has->type == VALUE_DECIMAL;
	}
	if (!has->type ||
	    (wants->type != VALUE_TEXT &&
	     !(has->type == VALUE_F32 && wants->type == VALUE_F64) &&
	     !(has->type == VALUE_DATE && wants->type == VALUE_DATETIME)))
		return false;
	*has = (struct warehouse_column){.type = wants->type};
	return true;
}

static void add_alter(const struct mirror *m)
{
	duck_add(m->duck, "ALTER TABLE ");
	mirror_add_name(m);
}

static void add_comment(const struct mirror *m, const char *column,
			const char *comment)
{
	duck_add(m->duck, "COMMENT ON COLUMN ");
	mirror_add_name(m);
	duck_add(m->duck, ".{%s} IS {'%s'};", column, comment);
}

/* The comment of a column that has a dropped one's name; otherwise NULL. */
static const char *successor_comment(const struct mirror *m,
				     const struct warehouse_column *c,
				     struct arena *arena)
{
	const Synod__Definition__Table *t = m->table.of->table;
	unsigned n = 0;

	for (size_t i = 0; i < t->n_fields; i++)
		n += kept_is_dropped(t->fields[i]) &&
		     !strcasecmp(t->fields[i]->name, c->name);
	return n && !c->is_key && lookup_altered(m->table.of->side, c->field)
		       ? schema_text(arena, "Synod: column %u of this name",
				     n + 1)
		       : NULL;
}

static void mark_successors(const struct mirror *m, struct arena *arena)
{
	for (size_t i = 0; i < m->table.n; i++) {
		const char *comment =
			successor_comment(m, &m->table.columns[i], arena);

		if (comment)
			add_comment(m, m->table.columns[i].name, comment);
	}
}

/* Is the file's column of this name one that the source has dropped? */
static bool is_dropped(const struct mirror *m, const struct warehouse_column *c,
		       const struct duck_rows *there)
{
	const char *comment = successor_comment(m, c, there->arena);

	for (size_t i = 0; comment && i < there->n; i++)
		if (!strcasecmp(there->cells[COLUMN__N * i + COLUMN_NAME],
				c->name))
			return strcmp(there->cells[COLUMN__N * i +
						   COLUMN_COMMENT],
				      comment) != 0;
	return false;
}

static bool was_retyped(const Synod__Definition__Table *t, size_t field)
{
	for (size_t i = 0; i < field; i++)
		if (retype_follow(t, i) == field)
			return true;
	return false;
}

/* With `schema: evolve`, a column that has to go keeps its values. */
static void set_aside(const struct mirror *m, const struct warehouse_column *c,
		      const struct duck_rows *there, const char *suffix)
{
	const char *spare = schema_text(there->arena, "%s_%s", c->name, suffix);

	for (unsigned i = 2; type_in(there, spare); i++)
		spare = schema_text(there->arena, "%s_%s%u", c->name, suffix,
				    i);
	add_alter(m);
	duck_add(m->duck, " RENAME COLUMN {%s} TO {%s};", c->name, spare);
}

static void add_column(const struct mirror *m, const struct warehouse_column *c)
{
	add_alter(m);
	duck_add(m->duck, " ADD COLUMN {%s} ", c->name);
	mirror_add_type(m->duck, c);
	duck_add(m->duck, ";");
}

static int shape_column(struct mirror *m, struct warehouse_column *c,
			const struct duck_rows *there, struct err *e)
{
	const Synod__Definition__Field *f =
		m->table.of->table->fields[c->field];
	const char *type = type_in(there, c->name);
	struct duck *d = m->duck;

	if (m->table.of->needs_ddl && is_dropped(m, c, there)) {
		set_aside(m, c, there, "dropped");
		type = NULL;
	}
	if (!type && (type = type_in(there, f->former))) {
		add_alter(m);
		duck_add(d, " RENAME COLUMN {%s} TO {%s};", f->former, c->name);
	}
	if (!type) {
		add_column(m, c);
		return 0;
	}
	if (f->type == VALUE_JSON && strcmp(type, "JSON") == 0)
		return 0;
	const struct warehouse_column was = parse_type(type);
	struct warehouse_column now = was;
	const bool is_widened = widen(&now, c, f->type == VALUE_DECIMAL);

	/* The table is resynchronized after a retype, which fills the column.
	 */
	if (!is_widened && m->table.of->needs_ddl &&
	    was_retyped(m->table.of->table, c->field)) {
		set_aside(m, c, there, "old");
		add_column(m, c);
		return 0;
	}
	if (!is_widened)
		return err_set_about(
			e, ERR_SCHEMA, NULL, c->name,
			"column %.100s has type %.60s in DuckDB but receives values of type %s; "
			"change its type in DuckDB",
			c->name, type, type_names[c->type]);
	/* A narrow integer then rejects only the values that do not fit. */
	if (now.type == VALUE_INT64 && is_pinned(there, c->name))
		now.max = was.max;
	c->type = now.type;
	c->precision = now.precision;
	c->scale = now.scale;
	c->max = now.max;
	if (now.type == was.type && now.precision == was.precision &&
	    now.scale == was.scale && now.max == was.max)
		return 0;
	if (is_pinned(there, c->name))
		m->blocked = c;
	add_alter(m);
	duck_add(d, " ALTER COLUMN {%s} TYPE ", c->name);
	mirror_add_type(d, c);
	duck_add(d, ";");
	return 0;
}

/* -- our own columns ------------------------------------------------------- */
static void add_set(const struct mirror *m, const char *column)
{
	duck_add(m->duck, "UPDATE ");
	mirror_add_name(m);
	duck_add(m->duck, " SET {%s} = ", column);
}

/* What the table says of deleted rows in other columns than those of now: they
 * must not come back to life. `was` has our flags, or is NULL. */
static void add_carried_flags(const struct mirror *m, const char *was,
			      const struct duck_rows *there)
{
	const char *flag = m->own[TRACKING_DELETED];
	const char *at = m->own[TRACKING_DELETED_AT];
	struct duck *d = m->duck;

	if (was && !flag) {
		duck_add(d, "DELETE FROM ");
		mirror_add_name(m);
		duck_add(d, " WHERE {%s};", was);
	} else if (was && strcasecmp(was, flag) != 0) {
		add_set(m, flag);
		duck_add(d, "{%s};", was);
	} else if (!was && at && type_in(there, at)) {
		add_set(m, flag);
		duck_add(d, "true WHERE {%s} IS NOT NULL;", at);
	}
	if (!at || type_in(there, at))
		return;
	add_set(m, at);
	duck_add(d, "CAST(make_timestamp(%lld) AS TIMESTAMPTZ) WHERE {%s};",
		 (long long)connector_wall_us(), flag);
}

static int shape_own(struct mirror *m, const struct duck_rows *there,
		     struct err *e)
{
	const char *flag = m->own[TRACKING_DELETED], *was = flag_in(there);
	const char *type = flag ? type_in(there, flag) : NULL;
	const bool is_renamed = was && flag && !type;

	if (type && strcmp(type, "BOOLEAN") != 0)
		return err_set_about(e, ERR_SCHEMA, NULL, flag,
				     "column %.100s has type %.60s in DuckDB, "
				     "but option `deleted` needs a BOOLEAN; "
				     "for a timestamp, use option `deleted_at`",
				     flag, type);
	if (is_renamed) {
		add_alter(m);
		duck_add(m->duck, " RENAME COLUMN {%s} TO {%s};", was, flag);
		was = flag;
	}
	for (size_t i = 0; i < TRACKING__N; i++) {
		if (!m->own[i] || type_in(there, m->own[i]) ||
		    (i == TRACKING_DELETED && is_renamed))
			continue;
		add_alter(m);
		duck_add(m->duck, " ADD COLUMN {%s} %s;", m->own[i],
			 own_types[i]);
	}
	if (flag && (!was || strcasecmp(was, flag) != 0)) {
		add_comment(m, flag, FLAG_COMMENT);
		if (was)
			add_comment(m, was, "");
	}
	add_carried_flags(m, was, there);
	return 0;
}

/* -- tables ---------------------------------------------------------------- */
/* Without a primary key: its index would have to fit into memory. */
static int create(struct mirror *m, struct arena *arena, struct err *e)
{
	struct duck *d = m->duck;

	duck_add(d, "CREATE SCHEMA IF NOT EXISTS {%s.%s}; CREATE TABLE ",
		 d->catalog, schema_of(m));
	mirror_add_name(m);
	for (size_t i = 0; i < m->table.n; i++) {
		duck_add(d, "%s{%s} ", i ? ", " : " (",
			 m->table.columns[i].name);
		mirror_add_type(d, &m->table.columns[i]);
	}
	for (size_t i = 0; i < TRACKING__N; i++)
		if (m->own[i])
			duck_add(d, ", {%s} %s", m->own[i], own_types[i]);
	duck_add(d, ");");
	mark_successors(m, arena);
	if (m->own[TRACKING_DELETED])
		add_comment(m, m->own[TRACKING_DELETED], FLAG_COMMENT);
	return duck_run(d, NULL, e);
}

/* Gives the table of its former name the new one, if there is such a table. */
static int take_former(struct mirror *m, struct duck_rows *there, struct err *e)
{
	struct sql_path former;

	if (!sql_parse_path(m->table.of->side->former, '"', there->arena,
			    &former))
		return 0;
	const int rc = read_columns(m, former.name, there, e);

	if (rc == 0 && there->n)
		duck_add(m->duck, "ALTER TABLE {%s}.{%s.%s} RENAME TO {%s};",
			 m->duck->catalog, schema_of(m), former.name,
			 m->table.name);
	return rc;
}

int mirror_shape(struct mirror *m, bool is_known, struct arena *arena,
		 struct err *e)
{
	struct duck_rows there = {.arena = arena};
	struct duck *d = m->duck;
	int rc = read_columns(m, m->table.name, &there, e);

	if (rc == 0 && there.n == 0)
		rc = take_former(m, &there, e);
	if (rc)
		return rc;
	if (there.n == 0 && is_known)
		return err_set(
			e, ERR_SCHEMA,
			"the table was dropped or renamed in DuckDB; "
			"restore it, or remove it from the sync and add it again to reload it");
	if (there.n == 0)
		return create(m, arena, e);
	for (size_t i = 0; rc == 0 && i < m->table.n; i++)
		rc = shape_column(m, &m->table.columns[i], &there, e);
	mark_successors(m, arena);
	if (rc == 0)
		rc = shape_own(m, &there, e);
	if (rc)
		sql_clear(&d->sql);
	return d->sql.len ? duck_run(d, NULL, e) : rc;
}

static bool is_written(const struct mirror *m, const char *column)
{
	for (size_t i = 0; i < m->table.n; i++)
		if (strcasecmp(m->table.columns[i].name, column) == 0)
			return true;
	return false;
}

int mirror_clear_excluded(const struct mirror *m, struct err *e)
{
	const Synod__Definition__Side *side = m->table.of->side;
	struct arena arena;
	struct duck_rows nullable = {.arena = &arena};

	if (!side->n_cleared || flag_has_any(m->table.of->table))
		return 0;
	arena_init(&arena, 1024);
	duck_add(m->duck,
		 "SELECT column_name FROM duckdb_columns() "
		 "WHERE is_nullable AND database_name = current_database() "
		 "AND lower(schema_name) = lower({'%s'}) "
		 "AND lower(table_name) = lower({'%s'})",
		 schema_of(m), m->table.name);
	int rc = duck_run(m->duck, &nullable, e);

	for (size_t i = 0; rc == 0 && i < nullable.n; i++)
		for (size_t j = 0; rc == 0 && j < side->n_cleared; j++) {
			if (is_written(m, side->cleared[j]) ||
			    strcasecmp(nullable.cells[i], side->cleared[j]) !=
				    0)
				continue;
			add_set(m, side->cleared[j]);
			duck_add(m->duck, "NULL WHERE {%s} IS NOT NULL",
				 side->cleared[j]);
			rc = duck_run(m->duck, NULL, e);
		}
	arena_free(&arena);
	return rc;
}

int mirror_learn(struct mirror *m, struct arena *arena, struct err *e)
{
	struct duck_rows there = {.arena = arena};
	int rc = read_columns(m, m->table.name, &there, e);

	for (size_t i = 0; rc == 0 && i < m->table.n; i++)
		rc = shape_column(m, &m->table.columns[i], &there, e);
	sql_clear(&m->duck->sql);
	if (rc)
		return rc;
	m->lacks_table = there.n == 0;
	m->lacks_flag = !m->own || !m->own[TRACKING_DELETED] ||
			!type_in(&there, m->own[TRACKING_DELETED]);
	m->lacks_column = arena_zero(arena, m->table.n, sizeof(bool));
	for (size_t i = 0; i < m->table.n; i++)
		m->lacks_column[i] = !type_in(&there, m->table.columns[i].name);
	return 0;
}

/* -- tables that another program has created ------------------------------- */
static int report_missing_table(const struct mirror *m, struct arena *arena,
				struct err *e)
{
	struct duck_rows other = {.arena = arena};

	duck_add(m->duck,
		 "SELECT schema_name FROM duckdb_tables() "
		 "WHERE database_name = current_database() "
		 "AND lower(table_name) = lower({'%s'}) "
		 "ORDER BY 1 LIMIT 1",
		 m->table.name);
	const int rc = duck_run(m->duck, &other, e);

	if (rc)
		return rc;
	if (other.n)
		return err_set(
			e, ERR_SCHEMA,
			"the table is not in DuckDB's schema %.64s, but schema %.64s has one of that name; "
			"to use it, name it %.64s.%.100s for this connection in the sync's `tables`",
			schema_of(m), other.cells[0], other.cells[0],
			m->table.name);
	return err_set(
		e, ERR_SCHEMA,
		"the table does not exist in DuckDB, so it cannot be compared; "
		"create it, or correct the option `path` or its name in the sync's `tables`");
}

int mirror_check_exists(const struct mirror *m, struct arena *arena,
			struct err *e)
{
	if (m->lacks_table)
		return report_missing_table(m, arena, e);
	for (size_t i = 0; i < m->table.n; i++)
		if (m->lacks_column[i])
			return err_set(
				e, ERR_SCHEMA,
				"column %.100s does not exist in DuckDB, so the table cannot be compared; "
				"add the column, or map or omit it in `fields`",
				m->table.columns[i].name);
	return 0;
}

int mirror_check_foreign_keys(const struct mirror *m, struct arena *arena,
			      struct err *e)
{
	struct duck_rows key = {.arena = arena};

	duck_add(
		m->duck,
		"SELECT table_name, referenced_table FROM duckdb_constraints() "
		"WHERE constraint_type = 'FOREIGN KEY' "
		"AND lower(schema_name) = lower({'%s'}) "
		"AND lower({'%s'}) IN (lower(table_name), lower(referenced_table)) "
		"ORDER BY ALL LIMIT 1",
		schema_of(m), m->table.name);
	const int rc = duck_run(m->duck, &key, e);

	if (rc || key.n == 0)
		return rc;
	return err_set(
		e, ERR_SCHEMA,
		"the foreign key from %.100s to %.100s can make DuckDB reject valid changes, "
		"which stops the sync; "
		"re-create %.100s without it before Synod writes",
		key.cells[0], key.cells[1], key.cells[0]);
}
