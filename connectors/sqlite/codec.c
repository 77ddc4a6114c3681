/* SQL text cannot express every value of SQLite exactly: it rounds reals, and
 * has no literal for text with a NUL. So values pass through the SQL client in
 * the encoding of proto/value.h, and two SQL functions convert them:
 *
 *   synod_encode(value, declared type, logical type, is dynamic, is key)
 *   synod_decode(encoding, declared type, logical type, is dynamic, is key)
 *
 * They use the conversions of capture and apply, which work on statements. */
#include "connectors/sqlite/codec.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/common/value/text.h"
#include "connectors/sqlite/sql.h"
#include "connectors/sqlite/types.h"

enum { ARG_VALUE, ARG_DECLARED, ARG_TYPE, ARG_IS_DYNAMIC, ARG_IS_KEY, ARG__N };
enum { CODEC_ARENA_BYTES = 256 };

/* -- the SQL functions ----------------------------------------------------- */
static struct types_field field_of_arguments(sqlite3_value **args)
{
	const char *text = (const char *)sqlite3_value_text(args[ARG_DECLARED]);
	const struct table_column column = {
		.declared = text ? text : "",
		.affinity = sqlite_affinity_of(text, false)};
	const enum value_type type =
		(enum value_type)sqlite3_value_int(args[ARG_TYPE]);
	struct types_field f = sqlite_types_field(
		&column, value_type_name(type) ? type : VALUE_NATIVE, NULL,
		sqlite3_value_int(args[ARG_IS_KEY]));

	f.is_dynamic = sqlite3_value_int(args[ARG_IS_DYNAMIC]);
	f.may_odd = true;
	return f;
}

/* Returns the session's statement that yields its parameter, or NULL. */
static sqlite3_stmt *find_echo(sqlite3_context *ctx)
{
	sqlite3_stmt **echo = sqlite3_user_data(ctx);

	if (!*echo)
		(void)sqlite3_prepare_v2(sqlite3_context_db_handle(ctx),
					 "SELECT ?1", -1, echo, NULL);
	return *echo;
}

/* The result is text, because the client would convert a blob from UTF-16. */
static void call_encode(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct types_field f = field_of_arguments(args);
	const struct types_cell cell = {.row = find_echo(ctx), .field = &f};
	struct value_buf encoding = {0}, text = {0};
	struct arena arena;
	struct value v;

	arena_init(&arena, CODEC_ARENA_BYTES);
	if (!cell.row || sqlite3_bind_value(cell.row, 1, args[ARG_VALUE]) ||
	    sqlite3_step(cell.row) != SQLITE_ROW ||
	    sqlite_types_read(&cell, &arena, &v, NULL)) {
		sqlite3_result_error(ctx, "cannot read a value", -1);
	} else if (v.state != VALUE_NULL) {
		value_write(&encoding, &v);
		text_write_bytes(&text, value_buf_view(&encoding));
		sqlite3_result_text64(ctx, (const char *)text.data, text.len,
				      free, SQLITE_UTF8);
	}
	(void)sqlite3_reset(cell.row);
	value_buf_free(&encoding);
	arena_free(&arena);
}

static void call_decode(sqlite3_context *ctx, int n, sqlite3_value **args)
{
	const struct types_field f = field_of_arguments(args);
	const uint8_t *data = sqlite3_value_blob(args[ARG_VALUE]);
	const size_t len = (size_t)sqlite3_value_bytes(args[ARG_VALUE]);
	struct value_reader reader = value_reader(
		data ? (struct bytes){data, len} : bytes_of_text(""));
	sqlite3_stmt *echo = find_echo(ctx);
	struct err e = {.text = "cannot write a value"};
	struct value v;

	if (echo && value_read(&reader, &v) &&
	    sqlite_types_bind(echo, 1, &f, &v, &e) == 0 &&
	    sqlite3_step(echo) == SQLITE_ROW)
		sqlite3_result_value(ctx, sqlite3_column_value(echo, 0));
	else
		sqlite3_result_error(ctx, e.text, -1);
	(void)sqlite3_reset(echo);
}

int sqlite_codec_install(struct db *db, sqlite3_stmt **echo, struct err *e)
{
	/* A database's own views and triggers cannot call them. */
	const int flags = SQLITE_UTF8 | SQLITE_DIRECTONLY;
	int rc = sqlite3_create_function(db->conn, "synod_encode", ARG__N,
					 flags, echo, call_encode, NULL, NULL);

	rc = rc ? rc
		: sqlite3_create_function(db->conn, "synod_decode", ARG__N,
					  flags, echo, call_decode, NULL, NULL);
	return rc ? sqlite_db_error(db, rc, e) : 0;
}

/* -- the codec ------------------------------------------------------------- */
static void put_arguments(struct sql *s, const struct sql_field *f, bool is_key)
{
	const struct connector_column *c = f->column;
	const char *declared = c->declared ? c->declared : c->native;

	/* ANY has no affinity in a STRICT table. */
	if (strcmp(c->native, "sqlite:none") == 0)
		declared = "";
	sqlite_sql_add(s, ", {'%s'}, %d, %d, %d)", declared,
		       f->is_verbatim ? VALUE_NATIVE : f->type, f->is_verbatim,
		       is_key);
}

/* No row has to be found again, so a key may have any form. */
static void select_field(struct sql *s, const struct sql_field *f,
			 const char *expression)
{
	sql_add(s, "synod_encode(%s", expression);
	put_arguments(s, f, false);
}

static int read_field(const struct sql_field *f, struct bytes cell,
		      struct arena *arena, struct value *out, struct err *e)
{
	struct bytes encoding;

	if (text_read_bytes(cell, arena, &encoding) == 0) {
		struct value_reader reader = value_reader(encoding);

		if (value_read(&reader, out))
			return 0;
	}
	return err_set(e, ERR_DATA, "cannot decode the value");
}

static int write_field(struct sql *s, const struct sql_field *f,
		       const struct value *v, struct err *e)
{
	const size_t prefix = strlen("\\x");
	struct value_buf encoding = {0}, hex = {0};

	value_write(&encoding, v);
	text_write_bytes(&hex, value_buf_view(&encoding));
	sql_add(s, "synod_decode(x'");
	sql_put(s, (const char *)hex.data + prefix, hex.len - prefix);
	sql_add(s, "'");
	put_arguments(s, f, f->column->is_key);
	value_buf_free(&encoding);
	value_buf_free(&hex);
	return 0;
}

const struct sql_codec sqlite_codec = {select_field, read_field, write_field};
