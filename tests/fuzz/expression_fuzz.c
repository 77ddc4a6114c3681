/* The translators of expressions and defaults, between all dialects and types.
 * A translation is SQL that cannot end the statement that it is put into. */
#include "replay.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/schema/defaults.h"
#include "connectors/common/schema/expression.h"
#include "connectors/common/value/sql_token.h"

enum { N_DIALECTS = 3, N_COLUMNS = 12 };

static const enum native_kind dialects[N_DIALECTS] = {
	NATIVE_POSTGRES, NATIVE_MARIADB, NATIVE_SQLITE};
static const char *names[N_COLUMNS] = {"a", "b", "c", "d", "e", "f",
				       "g", "h", "i", "j", "k", "l"};
/* clang-format off */
static const char *const types[N_DIALECTS][N_COLUMNS] = {
	{"character varying(9)", "numeric(8,2)", "bigint", "boolean", "bytea", "date",
	 "timestamp(3) with time zone", "time", "bit(3)", "jsonb", "uuid", "text[]"},
	{"varchar(9)", "decimal(8,2)", "bigint", "tinyint(1)", "binary(4)", "date",
	 "datetime(3)", "time(6)", "bit(3)", "json", "char(36)", "enum('x','y')"},
	{"TEXT COLLATE NOCASE", "REAL", "INTEGER", "BOOLEAN", "BLOB", "DATE",
	 "DATETIME", "TIME", "INTEGER", "JSON", "UUID", ""}};
/* clang-format on */

static struct column_type type_of(size_t dialect, size_t i)
{
	struct schema_object column = {.kind = OBJECT_COLUMN,
				       .name = names[i],
				       .definition = types[dialect][i]};

	return column_type_of(dialects[dialect],
			      (struct object_span){&column, &column + 1},
			      names[i]);
}

static void check_enclosed(const char *sql, struct arena *arena)
{
	int depth = 0;

	if (!sql)
		return;
	/* An open quote or a comment would swallow the semicolon. */
	struct token t = token_read(schema_text(arena, "%s;", sql));

	for (; !token_is(&t, ";"); t = token_read(t.at + t.len)) {
		depth += token_is(&t, "(") - token_is(&t, ")");
		CHECK(t.kind != TOKEN_END && depth >= 0);
	}
	CHECK(depth == 0 && t.at[1] == '\0');
}

static void translate(const char *text, size_t from, size_t to,
		      struct arena *arena)
{
	struct expression_column columns[N_COLUMNS];
	const struct expression_scope scope = {dialects[from],
					       dialects[to],
					       {names, N_COLUMNS},
					       columns,
					       arena};

	for (size_t i = 0; i < N_COLUMNS; i++) {
		columns[i] = (struct expression_column){
			names[i], type_of(from, i), type_of(to, i)};
		const char *portable =
			defaults_read(text, &columns[i].source, arena);

		if (!portable)
			continue;
		check_enclosed(
			defaults_write(portable, &columns[i].target, arena),
			arena);
		CHECK(defaults_why_unfit(portable, arena));
		(void)defaults_match(portable, text, &columns[i].target, arena);
	}
	for (int use = EXPRESSION_CHECK; use <= EXPRESSION_UNIQUE_KEY; use++)
		check_enclosed(
			expression_port(text, (enum expression_use)use, &scope),
			arena);
	check_enclosed(expression_port_value(text, FAMILY_DECIMAL, &scope),
		       arena);
	check_enclosed(expression_port_index(text, true, &scope), arena);
}

/* The first byte chooses the two dialects. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct arena arena;

	if (len == 0)
		return 0;
	char *text = strndup((const char *)data + 1, len - 1);

	CHECK(text);
	arena_init(&arena, 4096);
	translate(text, data[0] % N_DIALECTS, data[0] / N_DIALECTS % N_DIALECTS,
		  &arena);
	arena_free(&arena);
	free(text);
	return 0;
}
