#include "connectors/search/document.h"

#include "base/advice.h"
#include "base/base64.h"
#include "base/fingerprint.h"
#include "connectors/common/value/json.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "connectors/search/array.h"
#include "connectors/search/client.h"
#include "connectors/search/unwrap.h"
#include "proto/definition.pb-c.h"

enum {
	ID_BYTES_MAX = 512, /* the servers' limit */
	DATE_LEN = sizeof "2026-01-31" - 1,
	BASE64_CHUNK_BYTES = 3 * 256,
};

/* A flat field accepts only objects, so other JSON values are wrapped. */
#define WRAPPER "_value"

static void put_quoted(struct value_buf *out, struct bytes text)
{
	json_quote(out, text.len ? text : bytes_of_text(""), JSON_STYLE_SHORT);
}

static bool starts_with(struct bytes text, const char *prefix)
{
	return text.len >= strlen(prefix) &&
	       memcmp(text.data, prefix, strlen(prefix)) == 0;
}

/* -- IDs ------------------------------------------------------------------- */
/* The parts of a composite key are joined by |, with \ as the escape. */
static bool put_key_text(struct bytes key, struct value_buf *id)
{
	struct value_reader in = value_reader(key);
	struct value_buf part = {0};
	bool is_valid = key.len > 0;
	struct value v;

	for (size_t i = 0; is_valid && in.at != in.end; i++) {
		part.len = 0;
		is_valid = value_read(&in, &v) && v.state == VALUE_SET &&
			   value_to_text(&v, &part, NULL) == 0;
		const bool is_composite = i > 0 || in.at != in.end;

		search_put(id, i ? "|" : "");
		for (size_t j = 0; j < part.len; j++) {
			if (is_composite &&
			    (part.data[j] == '|' || part.data[j] == '\\'))
				search_put(id, "\\");
			value_buf_put(id, &part.data[j], 1);
		}
	}
	value_buf_free(&part);
	return is_valid && (!id->len || text_is_utf8(value_buf_view(id)));
}

static void hash_id(struct value_buf *id)
{
	uint8_t hash[FINGERPRINT_BYTES];

	fingerprint(id->len ? id->data : (const uint8_t *)"", id->len, hash);
	id->len = 0;
	search_put(id, SEARCH_HASHED_ID_PREFIX);
	for (size_t i = 0; i < sizeof hash; i++) {
		value_buf_put(id, &"0123456789abcdef"[hash[i] >> 4], 1);
		value_buf_put(id, &"0123456789abcdef"[hash[i] & 15], 1);
	}
}

bool search_document_put_id(struct bytes key, struct value_buf *out)
{
	struct value_buf id = {0};
	const bool is_valid = put_key_text(key, &id);

	if (is_valid &&
	    (id.len == 0 || id.len > ID_BYTES_MAX ||
	     starts_with(value_buf_view(&id), SEARCH_HASHED_ID_PREFIX)))
		hash_id(&id);
	if (is_valid)
		put_quoted(out, value_buf_view(&id));
	value_buf_free(&id);
	return is_valid;
}

/* -- writing values -------------------------------------------------------- */
static void put_base64(struct value_buf *out, struct bytes data)
{
	char text[BASE64_CHUNK_BYTES / 3 * 4];

	search_put(out, "\"");
	for (size_t at = 0; at < data.len; at += BASE64_CHUNK_BYTES) {
		const size_t left = data.len - at;
		const size_t len =
			left < BASE64_CHUNK_BYTES ? left : BASE64_CHUNK_BYTES;

		base64_write((struct bytes){data.data + at, len}, text);
		value_buf_put(out, text, base64_len(len));
	}
	search_put(out, "\"");
}

static int put_json(const struct search_column *c, struct bytes text,
		    struct value_buf *out, struct err *e)
{
	struct bytes json;

	if (!json_walk_whole(text, &json))
		return err_set(e, ERR_DATA,
			       "the value is not valid JSON" ADVICE_VALUE);
	const bool is_wrapped =
		c->is_flat &&
		(json.data[0] != '{' || search_json_get(json, WRAPPER).len);
	const size_t start = out->len;

	search_put(out, is_wrapped ? "{\"" WRAPPER "\":" : "");
	if (c->is_searchable && !c->keeps_wrappers)
		search_unwrap(json, out);
	else
		value_buf_put(out, json.data, json.len);
	search_put(out, is_wrapped ? "}" : "");
	/* A line break would end the document in a bulk request. */
	for (size_t i = start; i < out->len; i++)
		if (out->data[i] == '\n' || out->data[i] == '\r')
			out->data[i] = ' ';
	return 0;
}

static bool is_integer(struct bytes text)
{
	int64_t integer;

	return text_read_i64(text, &integer) == 0;
}

/* The letter of SQLite's storage class, as a value's JSON form implies it. */
static char find_storage_class(struct bytes text, bool is_string)
{
	if (is_string)
		return starts_with(text, "\\x") ? 'b' : 't';
	return is_integer(text) ? 'i' : 'r';
}

static int put_untyped(struct bytes tagged, struct value_buf *out,
		       struct err *e)
{
	const struct bytes text = {tagged.data + 1, tagged.len - 1};
	const char class = (char)tagged.data[0];

	if ((class == 'i' || class == 'r') && search_is_number(text)) {
		value_buf_put(out, text.data, text.len);
		search_put(out, class == 'r' && is_integer(text) ? ".0" : "");
		return 0;
	}
	if (find_storage_class(text, true) != class)
		return err_set(
			e, ERR_DATA,
			"the value would be read back with another SQLite storage class; "
			"give the column a type");
	put_quoted(out, text);
	return 0;
}

/* PostgreSQL's form becomes ISO 8601, except in years that have no such form.
 */
static void convert_to_iso(enum value_type type, struct value_buf *text)
{
	if (text->len <= DATE_LEN || text->data[DATE_LEN] != ' ' ||
	    text->data[text->len - 1] == 'C')
		return;
	text->data[DATE_LEN] = 'T';
	if (type == VALUE_TIMESTAMP) {
		text->len -= strlen("+00");
		search_put(text, "Z");
	}
}

static int put_as_text(const struct value *v, struct value_buf *out,
		       struct err *e)
{
	const bool is_numeric = v->type == VALUE_INT64 ||
				v->type == VALUE_UINT64 ||
				v->type == VALUE_DECIMAL ||
				v->type == VALUE_F32 || v->type == VALUE_F64;
	struct value_buf text = {0};
	const int rc = value_to_text(v, &text, e);

	if (v->type == VALUE_DATETIME || v->type == VALUE_TIMESTAMP)
		convert_to_iso(v->type, &text);
	if (is_numeric && search_is_number(value_buf_view(&text)))
		value_buf_put(out, text.data, text.len);
	else
		put_quoted(out, value_buf_view(&text));
	value_buf_free(&text);
	return rc;
}

static int put_value(const struct search_column *c, const struct value *v,
		     struct value_buf *out, struct err *e)
{
	if (v->state == VALUE_RAW)
		return raw_value_check(v, NATIVE_NONE, false, e);
	if (v->state != VALUE_SET)
		search_put(out, "null");
	else if (v->type == VALUE_BOOL)
		search_put(out, v->boolean ? "true" : "false");
	else if (v->type == VALUE_BYTES)
		put_base64(out, v->bytes);
	else if (v->type == VALUE_JSON)
		return put_json(c, v->bytes, out, e);
	else if (v->type == VALUE_TEXT)
		put_quoted(out, v->bytes);
	else if (v->type == VALUE_NATIVE && c->form == SEARCH_FORM_ARRAY)
		search_array_to_json(v->bytes, c->indexed_as, out);
	else if (v->type == VALUE_NATIVE && c->form == SEARCH_FORM_UNTYPED &&
		 v->bytes.len)
		return put_untyped(v->bytes, out, e);
	else
		return put_as_text(v, out, e);
	return 0;
}

/* -- writing documents ----------------------------------------------------- */
static const struct value *value_of(const struct apply_row *row,
				    const struct search_column *c)
{
	static const struct value absent = {.state = VALUE_ABSENT};

	return c->field < row->change.n_values ? &row->values[c->field]
					       : &absent;
}

bool search_document_is_partial(const struct search_table *t,
				const struct apply_row *row)
{
	for (size_t i = t->n_keys; i < t->n_columns; i++)
		if (!value_is_told(value_of(row, &t->columns[i])))
			return true;
	return false;
}

/* Another writer may have indented the document. */
static void put_previous(struct bytes json, struct value_buf *out)
{
	(void)put_json(&(struct search_column){0}, json, out, NULL);
}

/* Adds a field to the document that begins at `start`. */
static void put_kept_field(const char *name, struct bytes json, size_t start,
			   struct value_buf *out)
{
	search_put(out, out->len > start + 1 ? "," : "");
	search_put_string(out, name);
	search_put(out, ":");
	put_previous(json.len ? json : bytes_of_text("null"), out);
}

static void put_kept(const struct kept_name *k, struct bytes previous,
		     size_t start, struct value_buf *out)
{
	struct bytes value = search_json_get(previous, k->name);

	for (size_t i = 0; i < k->spares.n; i++) {
		struct bytes spare =
			search_json_get(previous, k->spares.names[i]);

		if (!spare.len) {
			spare = value;
			value.len = 0;
		}
		put_kept_field(k->spares.names[i], spare, start, out);
	}
	if (value.len && !k->is_in_use)
		put_kept_field(k->name, value, start, out);
}

/* Copies the fields that other writers have added. */
static void put_unmapped(const struct search_table *t, struct bytes previous,
			 size_t start, struct value_buf *out)
{
	const size_t n = t->owned.n;
	size_t next = 0; /* fields usually come in the order of the columns */

	for (struct json_walk w = search_json_walk(previous);
	     w.is_object && json_walk_next(&w);) {
		size_t i = 0;

		while (i < n &&
		       !search_json_is(w.name, t->owned.names[(next + i) % n]))
			i++;
		if (i < n) {
			next += i + 1;
			continue;
		}
		search_put(out, out->len > start + 1 ? "," : "");
		value_buf_put(out, w.name.data, w.name.len);
		search_put(out, ":");
		put_previous(w.value, out);
	}
}

int search_document_put(const struct search_table *t,
			const struct apply_row *row, struct bytes previous,
			struct value_buf *out, struct err *e)
{
	struct value_reader key = value_reader(row->change.key);
	const char *separator = "";
	const size_t start = out->len;

	search_put(out, "{");
	for (size_t i = 0; i < t->n_columns; i++) {
		const struct search_column *c = &t->columns[i];
		struct value v = *value_of(row, c), key_part;
		struct bytes kept = {0};

		if (i < t->n_keys && value_read(&key, &key_part) &&
		    !value_is_told(&v))
			v = key_part;
		if (!value_is_told(&v))
			kept = search_json_get(previous, c->name);
		/* In a JSON column, null is a value, so NULL is omitted. */
		if (c->form == SEARCH_FORM_ID ||
		    (!kept.len &&
		     (v.state == VALUE_ABSENT ||
		      (c->type == VALUE_JSON && v.state < VALUE_SET))))
			continue;
		search_put(out, separator);
		separator = ",";
		search_put_string(out, c->name);
		search_put(out, ":");
		if (kept.len) {
			put_previous(kept, out);
		} else if (put_value(c, &v, out, e)) {
			err_wrap(e, c->name);
			return err_reword(e, ERR_DATA, "column %s", e->text);
		}
	}
	for (size_t i = 0; i < t->kept.n; i++)
		put_kept(&t->kept.list[i], previous, start, out);
	put_unmapped(t, previous, start, out);
	search_put(out, "}");
	return 0;
}

/* -- reading --------------------------------------------------------------- */
static struct bytes keep(struct value_buf *buf, struct arena *arena)
{
	const struct bytes kept = value_buf_end(buf, arena);

	return kept.len ? kept : bytes_of_text("");
}

static struct value read_json(const struct search_column *c, struct bytes json)
{
	const struct bytes wrapped =
		c->is_flat ? search_json_get(json, WRAPPER) : (struct bytes){0};

	return (struct value){VALUE_SET, VALUE_JSON,
			      .bytes = wrapped.len ? wrapped : json};
}

/* The text that value_to_text would give, for all types but binary data. */
static struct bytes read_text(const struct search_column *c, struct bytes json,
			      struct arena *arena)
{
	const bool is_string = json.data[0] == '"';
	const size_t start = c->form == SEARCH_FORM_UNTYPED;
	struct value_buf text = {0};

	value_buf_put(&text, "?", start);
	if (is_string ? !json_unquote(json, &text)
		      : c->form != SEARCH_FORM_ARRAY ||
				!search_array_from_json(json, &text)) {
		text.len = start;
		value_buf_put(&text, json.data, json.len);
	}
	if (start)
		text.data[0] = (uint8_t)find_storage_class(
			(struct bytes){text.data + 1, text.len - 1}, is_string);
	/* put_untyped adds .0 to a whole real number. */
	if (start && text.data[0] == 'r' && text.len > 3 &&
	    memcmp(text.data + text.len - 2, ".0", 2) == 0)
		text.len -= 2;
	return keep(&text, arena);
}

static struct value read_value(const struct search_column *c, struct bytes json,
			       struct arena *arena)
{
	const bool is_null = json.data[0] == 'n';
	struct value v = {.state = VALUE_NULL};

	if (c->type == VALUE_JSON && !(is_null && c->is_flat))
		return read_json(c, json);
	if (is_null)
		return v;
	const struct bytes text = read_text(c, json, arena);

	if (c->type != VALUE_BYTES) {
		text_read_value(c->type, text, arena, &v);
		return v;
	}
	uint8_t *data = arena_alloc(arena, text.len + 1);

	v = (struct value){VALUE_SET, VALUE_BYTES, .bytes = {data, 0}};
	return base64_read(text, data, &v.bytes.len)
		       ? v
		       : value_unread("the field is not Base64");
}

/* Fields usually come in the order of the columns, so the search begins after
 * the last match. */
static void read_fields(const struct search_table *t, struct bytes source,
			struct arena *arena, struct value *values)
{
	size_t next = 0;

	for (struct json_walk w = search_json_walk(source);
	     w.is_object && json_walk_next(&w);)
		for (size_t i = 0; i < t->n_columns; i++) {
			const struct search_column *c =
				&t->columns[(next + i) % t->n_columns];

			if (!search_json_is(w.name, c->name))
				continue;
			values[c->field] = read_value(c, w.value, arena);
			next += i + 1;
			break;
		}
}

static void parse_id(const struct search_table *t, struct bytes id,
		     struct arena *arena, struct value *parts)
{
	struct text_scan s = text_scan(id);
	const bool is_composite = t->n_keys > 1;

	for (size_t i = 0; i < t->n_keys; i++) {
		struct value_buf part = {0};

		while (s.left && !(is_composite && text_scan_is(&s, '|'))) {
			if (is_composite && s.left > 1)
				(void)text_scan_is(&s, '\\');
			value_buf_put(&part, s.at++, 1);
			s.left--;
		}
		text_read_value(t->columns[i].type, keep(&part, arena), arena,
				&parts[i]);
	}
}

/* Returns the key with these parts if it has this ID, or else an empty key. */
static struct bytes match_key(const struct value *parts, size_t n,
			      struct bytes id, struct arena *arena)
{
	struct value_buf key = {0}, json = {0}, text = {0};

	for (size_t i = 0; i < n; i++)
		if (parts[i].state != VALUE_SET)
			return (struct bytes){0};
	change_key(&key, parts, (uint32_t)n);
	if (!search_document_put_id(value_buf_view(&key), &json) ||
	    !json_unquote(value_buf_view(&json), &text) ||
	    bytes_compare(value_buf_view(&text), id) != 0)
		key.len = 0;
	value_buf_free(&json);
	value_buf_free(&text);
	return value_buf_end(&key, arena);
}

struct bytes search_document_read(const struct search_table *t,
				  const struct search_document *document,
				  struct arena *arena, struct value *values)
{
	struct value *parts = arena_zero(arena, t->n_keys, sizeof *parts);
	const struct bytes id =
		read_text(&(struct search_column){0}, document->id, arena);

	for (size_t i = 0; i < t->of->table->n_fields; i++)
		values[i] = (struct value){
			.state = t->of->table->fields[i]->is_retired
					 ? VALUE_NULL
					 : VALUE_ABSENT};
	for (size_t i = 0; i < t->n_columns; i++)
		values[t->columns[i].field].state = VALUE_NULL;
	read_fields(t, document->source, arena, values);
	/* A hash cannot be parsed, so the fields have to give the key. */
	if (starts_with(id, SEARCH_HASHED_ID_PREFIX))
		return match_key(values, t->n_keys, id, arena);
	parse_id(t, id, arena, parts);
	for (size_t i = 0; i < t->n_keys; i++)
		if (t->columns[i].form == SEARCH_FORM_ID)
			values[i] = parts[i];
	return match_key(parts, t->n_keys, id, arena);
}
