/* Encoded keys as the parameters and conditions of a fetch. */
#include "connectors/postgres/fetch.h"

#include <string.h>

#include "base/advice.h"
#include "connectors/common/value/text.h"
#include "connectors/postgres/sql.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"

static int key_values(struct bytes key, struct value values[FETCH_KEYS_MAX],
		      struct err *e)
{
	int n = change_key_values(key, values, FETCH_KEYS_MAX);

	return n >= 0 ? n
		      : err_set(e, ERR_CORRUPT,
				"a row cannot be looked up because its key is corrupt" ADVICE_BUG);
}

static char *text_in(struct arena *arena, const struct value_buf *buf)
{
	char *text = arena_alloc(arena, buf->len + 1);

	if (buf->len)
		memcpy(text, buf->data, buf->len);
	text[buf->len] = 0;
	return text;
}

int pg_fetch_key_texts(struct bytes key, struct arena *arena,
		       struct fetch_texts *out, struct err *e)
{
	struct value values[FETCH_KEYS_MAX];

	out->n = 0;
	int n = key_values(key, values, e);
	for (int i = 0; i < n; i++) {
		struct value_buf buf = {0};
		int error = value_to_text(&values[i], &buf, e);
		out->list[out->n++] = text_in(arena, &buf);
		value_buf_free(&buf);
		if (error)
			return error;
	}
	return n < 0 ? n : 0;
}

/* An element of an array: in double quotes, where only these two are more than
 * themselves. */
static void put_element(struct value_buf *out, const struct value_buf *text)
{
	value_buf_put(out, out->len ? ",\"" : "{\"", 2);
	for (size_t i = 0; i < text->len; i++) {
		if (text->data[i] == '"' || text->data[i] == '\\')
			value_buf_put(out, "\\", 1);
		value_buf_put(out, &text->data[i], 1);
	}
	value_buf_put(out, "\"", 1);
}

static int add_key_to_arrays(struct bytes key, int n_columns,
			     struct value_buf *arrays, struct err *e)
{
	struct value values[FETCH_KEYS_MAX];
	struct value_buf text = {0};
	int error = 0;

	int n = key_values(key, values, e);
	if (n < 0)
		return n;
	if (n != n_columns)
		return err_set(
			e, ERR_CORRUPT,
			"could not look up a row: its key has %d columns, but the table's key has %d" ADVICE_BUG,
			n, n_columns);
	for (int i = 0; i < n && !error; i++) {
		text.len = 0;
		error = value_to_text(&values[i], &text, e);
		if (!error)
			put_element(&arrays[i], &text);
	}
	value_buf_free(&text);
	return error;
}

int pg_fetch_key_arrays(const struct fetch_keys *keys, size_t n_columns,
			struct fetch_texts *out, struct err *e)
{
	struct value_buf arrays[FETCH_KEYS_MAX] = {{0}};
	int error = 0;

	if (n_columns > FETCH_KEYS_MAX)
		return err_set(
			e, ERR_INVALID,
			"the table's key has more than %d columns; "
			"set `key` in the table's definition to fewer columns",
			FETCH_KEYS_MAX);
	for (size_t i = 0; i < keys->n && !error; i++)
		error = add_key_to_arrays(keys->list[i], (int)n_columns, arrays,
					  e);
	for (size_t i = 0; i < n_columns; i++) {
		if (!error) {
			value_buf_put(&arrays[i], "}", 1);
			out->list[i] = text_in(keys->arena, &arrays[i]);
		}
		value_buf_free(&arrays[i]);
	}
	out->n = n_columns;
	return error;
}

void pg_fetch_add_key_columns(const struct fetch *f, struct sql *sql)
{
	const Synod__Definition__Table *t = f->table->table;
	size_t n = 0;

	for (size_t i = 0; i < t->n_fields; i++)
		if (t->fields[i]->is_key) {
			sql_comma(sql, n++);
			pg_sql_add(sql, "r.{%s}", f->table->side->columns[i]);
		}
}

/* As literals, because two keys may have more columns than a call has
 * parameters. */
int pg_fetch_add_key_bound(const struct fetch *f, const char *op,
			   const struct fetch_from *key, struct sql *sql,
			   struct err *e)
{
	struct fetch_texts texts = {.n = 0};
	const int error =
		key->key.len
			? pg_fetch_key_texts(key->key, key->arena, &texts, e)
			: 0;

	if (error || texts.n == 0)
		return error;
	sql_add(sql, " and (");
	pg_fetch_add_key_columns(f, sql);
	sql_add(sql, ") %s (", op);
	for (size_t i = 0; i < texts.n; i++)
		pg_sql_add(sql, "%s{'%s'}", i ? ", " : "", texts.list[i]);
	sql_add(sql, ")");
	return 0;
}
