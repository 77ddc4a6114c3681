#include "connectors/mysql/schema.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/advice.h"
#include "connectors/common/types/contract.h"
#include "connectors/mysql/catalog_cache.h"
#include "connectors/mysql/sql.h"
#include "connectors/mysql/types.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

static char *copy_cell(struct arena *arena, const char *text)
{
	return arena_strdup(arena, text ? text : "");
}

static bool is_yes(const char *text)
{
	return text && text[0] != '0' && strcasecmp(text, "NO") != 0;
}

/* -- the table ------------------------------------------------------------- */
static int take_schema_table(MYSQL_RES *rows, const char *name,
			     struct arena *arena, struct my_schema_table *t,
			     struct err *e)
{
	int error = 0;
	MYSQL_ROW row = mysql_fetch_row(rows);
	if (row) {
		t->database = copy_cell(arena, row[0]);
		t->name = copy_cell(arena, row[1]);
		t->engine = copy_cell(arena, row[2]);
		t->is_versioned = is_yes(row[3]);
		t->created_s = row[6] ? strtoull(row[6], NULL, 10) : 0;
		t->is_partitioned = is_yes(row[5]);
		t->path = my_sql_path(
			arena, is_yes(row[4]) ? NULL : t->database, t->name);
	} else {
		error = err_set(e, ERR_NOTFOUND,
				"table %s does not exist; create it, or "
				"correct its name in the definition",
				name);
	}
	return error;
}

/* -- unique indexes -------------------------------------------------------- */
/* 0 index, 1 column, 2 it takes NULLs, 3 only its beginning counts, 4 it is the
 * first one. Of an expression there is no column. */
static void index_column(struct my_schema_table *t, struct arena *arena,
			 const MYSQL_ROW row, const char **column)
{
	struct unique *u = &t->uniques[t->n_uniques - 1];
	bool is_part = is_yes(row[3]);

	*column = copy_cell(arena, row[1]);
	if (u->n++ == 0)
		u->columns = column;
	u->is_whole &= row[1] && !is_yes(row[2]) && !is_part;
	u->has_prefix |= is_part;
	t->has_prefix_key |= u->is_primary && is_part;
}

static void take_uniques(MYSQL_RES *rows, struct arena *arena,
			 struct my_schema_table *t)
{
	size_t n = (size_t)mysql_num_rows(rows);
	t->uniques = arena_alloc(arena, (n + 1) * sizeof *t->uniques);
	const char **columns = arena_alloc(arena, (n + 1) * sizeof *columns);
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)); columns++) {
		if (is_yes(row[4])) /* its first column */
			t->uniques[t->n_uniques++] = (struct unique){
				.name = copy_cell(arena, row[0]),
				.is_primary = strcmp(row[0], "PRIMARY") == 0,
				.is_whole = true};
		index_column(t, arena, row, columns);
	}
	t->key = unique_key(t->uniques, t->n_uniques);
}

/* -- columns --------------------------------------------------------------- */
static const char *native_of_column(struct arena *arena, const MYSQL_ROW row,
				    bool is_json, bool *is_compressed)
{
	*is_compressed = strstr(row[2], "COMPRESSED") != NULL;
	if (is_json)
		return "json";
	/* "longtext /M!100301 COMPRESSED/", as a comment. */
	const char *comment = strstr(row[2], " /*");
	int len = (int)(comment ? (size_t)(comment - row[2]) : strlen(row[2]));
	if (!row[3])
		return my_sql_print(arena, "%.*s", len, row[2]);
	return my_sql_print(arena, "%.*s character set %s collate %s", len,
			    row[2], row[3], row[4]);
}

/* In the text that makes a table: "  `a` longtext ... CHECK (json_valid(`a`))".
 * The view of such checks is empty for who may only read the rows. */
static bool is_checked(const char *text, const char *column,
		       struct arena *arena)
{
	const char *check =
		my_sql_print(arena, " CHECK (json_valid({%s}))", column);
	const char *line =
		strstr(text, my_sql_print(arena, "\n  {%s} ", column));
	const char *at = line ? strstr(line, check) : NULL;

	return at && at < line + 1 + strcspn(line + 1, "\n");
}

/* 0 name, 1 data_type, 2 column_type, 3 charset, 4 collation, 5 nullable,
 * 6 extra, 7 default, 8 chars, 9 octets, 10 generated */
static void take_schema_column(struct arena *arena, const MYSQL_ROW row,
			       const char *made_by, struct my_schema_column *c)
{
	bool is_text = strcmp(row[1], "longtext") == 0 &&
		       is_checked(made_by, row[0], arena);
	bool is_json = is_text || strcmp(row[1], "json") == 0;

	*c = (struct my_schema_column){
		.name = copy_cell(arena, row[0]),
		.type = my_types_of(row[1], row[2], is_json),
		.is_nullable = is_yes(row[5]),
		.is_auto = row[6] && strstr(row[6], "auto_increment"),
		.is_auto_updated = row[6] && strstr(row[6], "on update"),
		.charset = copy_cell(arena, row[3]),
		.collation = copy_cell(arena, row[4]),
		.max_chars = row[8] ? strtoull(row[8], NULL, 10) : 0,
		.max_octets = row[9] ? strtoull(row[9], NULL, 10) : 0,
		.is_generated = is_yes(row[10]),
		.preset = row[7] && strcmp(row[7], "NULL") != 0
				  ? copy_cell(arena, row[7])
				  : NULL,
	};
	c->native = native_of_column(arena, row, is_json, &c->is_compressed);
	if (is_text)
		c->text_native =
			native_of_column(arena, row, false, &(bool){false});
	c->has_default = c->is_nullable || c->is_auto || row[7];
}

int my_schema_statement(struct my_session *s, const struct my_schema_table *t,
			struct value_buf *out, struct err *e)
{
	const char *known = my_catalog_statement(s, t->database, t->name);
	MYSQL_RES *rows;

	out->len = 0;
	if (known) {
		value_buf_put(out, known, strlen(known) + 1);
		return 0;
	}
	int error = my_session_queryf(s, &rows, e, "SHOW CREATE TABLE {%s.%s}",
				      t->database, t->name);
	if (error)
		return error;
	MYSQL_ROW row = mysql_fetch_row(rows);
	const char *text = row && row[0] && row[1] ? row[1] : "";
	value_buf_put(out, text, strlen(text) + 1);
	mysql_free_result(rows);
	return 0;
}

static bool has_longtext(MYSQL_RES *columns)
{
	bool is_found = false;

	for (MYSQL_ROW row; !is_found && (row = mysql_fetch_row(columns));)
		is_found = strcmp(row[1], "longtext") == 0;
	mysql_data_seek(columns, 0);
	return is_found;
}

static int take_schema_columns(struct my_session *s, MYSQL_RES *rows,
			       struct arena *arena, struct my_schema_table *t,
			       struct err *e)
{
	struct value_buf made_by = {0};

	/* How it is made tells JSON from other texts. */
	value_buf_put(&made_by, "", 1);
	const int error =
		my_flavour_has_json_check(&s->flavour) && has_longtext(rows)
			? my_schema_statement(s, t, &made_by, e)
			: 0;
	size_t n = (size_t)mysql_num_rows(rows);
	t->columns = arena_alloc(arena, (n + 1) * sizeof *t->columns);
	for (MYSQL_ROW row; !error && (row = mysql_fetch_row(rows));)
		take_schema_column(arena, row, (const char *)made_by.data,
				   &t->columns[t->n++]);
	value_buf_free(&made_by);
	return error;
}

/* -- one request for all three --------------------------------------------- */
enum { RESULT_TABLE, RESULT_UNIQUES, RESULT_COLUMNS, RESULT__N };

static void write_schema_request(const struct my_session *s, const char *where,
				 struct sql *sql)
{
	sql_add(sql,
		"SELECT table_schema, table_name, engine, table_type <> 'BASE TABLE', "
		"table_schema = DATABASE(), create_options LIKE '%%partitioned%%', "
		"UNIX_TIMESTAMP(create_time) FROM information_schema.tables "
		"WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND %s; ",
		where);
	sql_add(sql,
		"SELECT index_name, column_name, nullable = 'YES', sub_part IS NOT NULL, "
		"seq_in_index = 1 FROM information_schema.statistics "
		"WHERE %s AND non_unique = 0 ORDER BY index_name, seq_in_index; ",
		where);
	sql_add(sql,
		"SELECT c.column_name, c.data_type, c.column_type, c.character_set_name, "
		"c.collation_name, c.is_nullable, c.extra, %s, c.character_maximum_length, "
		"c.character_octet_length, "
		"c.generation_expression IS NOT NULL AND c.generation_expression <> '' OR "
		"c.extra LIKE '%%GENERATED%%' AND c.extra NOT LIKE '%%DEFAULT_GENERATED%%' "
		"FROM information_schema.columns c WHERE %s ORDER BY c.ordinal_position",
		my_flavour_default(&s->flavour), where);
}

static int query_schema(struct my_session *s, const struct sql_path *path,
			MYSQL_RES *results[RESULT__N], struct err *e)
{
	struct sql where = {0}, sql = {0};

	sql_add(&where, "table_schema = ");
	if (path->schema)
		my_sql_text(&where, path->schema);
	else
		sql_add(&where, "DATABASE()");
	my_sql_add(&where, " AND table_name = {'%s'}", path->name);
	write_schema_request(s, where.text, &sql);
	int rc = my_session_send(s, sql.text, sql.len, e);

	for (size_t i = 0; rc >= 0 && i < RESULT__N; i++) {
		rc = my_session_store(s, &results[i], e);
		if (rc == 0 && !results[i])
			rc = err_set(
				e, ERR_NETWORK,
				"the server's results do not match the statements sent" ADVICE_RETRY);
		rc = rc ? rc : my_session_next(s, e);
	}
	sql_free(&where);
	sql_free(&sql);
	return rc < 0 ? rc : 0;
}

int my_schema_read(struct my_session *s, const char *name, struct arena *arena,
		   struct my_schema_table *out, struct err *e)
{
	MYSQL_RES *results[RESULT__N] = {0};
	struct sql_path path;

	*out = (struct my_schema_table){0};
	if (!my_sql_parse_path(name, arena, &path))
		return err_set(
			e, ERR_NOTFOUND,
			"%s is not a valid table name; use database.table",
			name);
	int error = query_schema(s, &path, results, e);

	if (!error)
		error = take_schema_table(results[RESULT_TABLE], name, arena,
					  out, e);
	if (!error) {
		take_uniques(results[RESULT_UNIQUES], arena, out);
		error = take_schema_columns(s, results[RESULT_COLUMNS], arena,
					    out, e);
	}
	for (size_t i = 0; i < RESULT__N; i++)
		mysql_free_result(results[i]);
	for (size_t i = 0; !error && i < out->n; i++)
		for (size_t k = 0; out->key && k < out->key->n; k++) {
			if (strcasecmp(out->columns[i].name,
				       out->key->columns[k]) != 0)
				continue;
			out->columns[i].is_key = true;
			out->columns[i].key_place = (uint32_t)k + 1;
		}
	return error;
}

static void copy_text(const char **text, struct arena *arena)
{
	if (*text)
		*text = arena_strdup(arena, *text);
}

struct my_schema_table my_schema_copy(const struct my_schema_table *t,
				      struct arena *arena)
{
	struct my_schema_table out = *t;

	copy_text(&out.database, arena);
	copy_text(&out.name, arena);
	copy_text(&out.path, arena);
	copy_text(&out.engine, arena);
	out.uniques = arena_widen(arena, t->uniques, t->n_uniques, 1,
				  sizeof *t->uniques);
	out.key = t->key ? out.uniques + (t->key - t->uniques) : NULL;
	for (size_t i = 0; i < out.n_uniques; i++) {
		struct unique *u = &out.uniques[i];

		copy_text(&u->name, arena);
		u->columns = (const char **)arena_widen(
			arena, (const void *)u->columns, u->n, 1,
			sizeof *u->columns);
		for (size_t j = 0; j < u->n; j++)
			copy_text(&u->columns[j], arena);
	}
	out.columns =
		arena_widen(arena, t->columns, t->n, 1, sizeof *t->columns);
	for (size_t i = 0; i < out.n; i++) {
		struct my_schema_column *c = &out.columns[i];

		copy_text(&c->name, arena);
		copy_text(&c->native, arena);
		copy_text(&c->text_native, arena);
		copy_text(&c->preset, arena);
		copy_text(&c->charset, arena);
		copy_text(&c->collation, arena);
	}
	return out;
}

const struct my_schema_column *my_schema_find(const struct my_schema_table *t,
					      const char *name)
{
	for (size_t i = 0; i < t->n; i++)
		if (strcasecmp(t->columns[i].name, name) == 0)
			return &t->columns[i];
	return NULL;
}

struct connector_column my_schema_describe(const struct my_schema_column *c)
{
	return (struct connector_column){
		.name = c->name,
		.type = c->type,
		.native = c->native,
		.is_key = c->is_key,
		.key_place = c->key_place,
		.is_nullable = c->is_nullable,
		.is_generated = c->is_generated,
		.is_auto_updated = c->is_auto_updated,
		.is_counted = c->is_auto,
		.preset = c->preset,
	};
}

bool my_schema_is_transactional(const struct my_schema_table *t)
{
	static const char *const engines[] = {"MEMORY", "MyISAM", "Aria"};

	for (size_t i = 0; t->engine && i < sizeof engines / sizeof *engines;
	     i++)
		if (strcasecmp(t->engine, engines[i]) == 0)
			return false;
	return true;
}

bool my_schema_needs_sort(const struct my_schema_table *t)
{
	return t->has_prefix_key ||
	       (t->key && t->engine && strcasecmp(t->engine, "MEMORY") == 0);
}

int my_schema_list(struct my_session *s, struct arena *arena,
		   const char **names, size_t max, struct err *e)
{
	MYSQL_RES *rows;

	int error = my_session_query(
		s,
		"SELECT table_name FROM information_schema.tables WHERE "
		"table_schema = DATABASE() AND table_type IN ('BASE TABLE', "
		"'SYSTEM VERSIONED') AND table_name NOT LIKE '\\_synod\\_%' "
		"ORDER BY 1",
		&rows, e);
	if (error)
		return error;
	int n = 0;
	for (MYSQL_ROW row; (size_t)n < max && (row = mysql_fetch_row(rows));)
		names[n++] = my_sql_path(arena, NULL, row[0]);
	mysql_free_result(rows);
	return n;
}

/* A plan made when the check was not seen. */
static void take_as_text(struct my_schema_table *t, const char *column,
			 enum value_type type)
{
	for (size_t i = 0; i < t->n; i++) {
		struct my_schema_column *c = &t->columns[i];
		if (type != VALUE_TEXT || !c->text_native ||
		    strcasecmp(c->name, column) != 0)
			continue;
		c->native = c->text_native;
		c->type = VALUE_TEXT;
	}
}

int my_schema_match(struct my_schema_table *t,
		    const struct connector_table *planned, struct err *e)
{
	const Synod__Definition__Table *table = planned->table;
	const Synod__Definition__Side *side = planned->side;

	for (size_t i = 0; i < table->n_fields && i < side->n_columns; i++) {
		if (!side->columns[i][0]) /* retired */
			continue;
		enum value_type type = (enum value_type)table->fields[i]->type;
		take_as_text(t, side->columns[i], type);
		const struct my_schema_column *c =
			my_schema_find(t, side->columns[i]);
		const char *was = value_type_name(type);
		if (!c)
			return connector_column_gone(t->path, side->columns[i],
						     e);
		if (!contract_carries(NATIVE_MARIADB, c->native, type))
			return err_set_about(
				e, ERR_SCHEMA, t->path, c->name,
				"table %s: column %s is now %s, but was %s "
				"when the definition was applied",
				t->path, c->name, c->native, was ? was : "?");
	}
	return 0;
}

int my_schema_has_key(const struct my_schema_table *t,
		      const struct connector_table *planned, struct err *e)
{
	for (size_t i = 0; i < t->n_uniques; i++)
		if (unique_is_planned(&t->uniques[i], planned))
			return 0;
	return keyless_is(planned->table) ? 0 : unique_is_gone(t->path, e);
}
