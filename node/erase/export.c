/* The file of `erasure export`: one JSON object per line, each with digests of
 * one table's erased keys. Those of kept rows have another name, so that no
 * version of Synod can take them for rows to delete. */
#include <jansson.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/endian.h"
#include "node/erase/inner.h"
#include "proto/definition.pb-c.h"

enum { LINE_BYTES = 10000 * ERASURE_DIGEST_BYTES, CURSOR_BYTES = 13 };

#define DIGESTS_NAME(is_kept) ((is_kept) ? "kept" : "digests")

/* -- writing --------------------------------------------------------------- */
static json_t *texts_json(char *const *texts, size_t n)
{
	json_t *list = json_array();

	for (size_t i = 0; i < n; i++)
		json_array_append_new(list, json_string(texts[i]));
	return list;
}

static char *to_base64(const uint8_t *data, size_t len, struct arena *arena)
{
	char *text = arena_zero(arena, base64_len(len) + 1, 1);

	base64_write((struct bytes){data, len}, text);
	return text;
}

static char *print_scope(const Synod__Command__ErasureScope *s, bool is_kept,
			 size_t at, size_t len, struct arena *arena)
{
	json_t *line =
		json_pack("{s:o, s:o, s:s, s:s}", "tables",
			  texts_json(s->names, s->n_names), "key",
			  texts_json(s->key_fields, s->n_key_fields), "salt",
			  to_base64(s->salt.data, s->salt.len, arena),
			  DIGESTS_NAME(is_kept),
			  to_base64(s->digests.data + at, len, arena));
	const size_t size = json_dumpb(line, NULL, 0, JSON_COMPACT);
	char *text = arena_zero(arena, size + 2, 1);

	text[json_dumpb(line, text, size, JSON_COMPACT)] = '\n';
	json_decref(line);
	return text;
}

/* The cursor has that of the scope, an offset in its digests, and whether the
 * kept rows have begun. */
void erase_export(const struct kv *kv, void *query)
{
	struct erase_query *q = query;
	uint8_t *cursor = arena_zero(q->arena, CURSOR_BYTES, 1);

	if (q->request->cursor.len == CURSOR_BYTES)
		memcpy(cursor, q->request->cursor.data, CURSOR_BYTES);
	uint32_t next = get_u32(cursor);
	const size_t at = get_u64(cursor + 4);
	uint8_t *is_kept = &cursor[CURSOR_BYTES - 1];
	const Synod__Command__ErasureScope *s =
		*is_kept ? erasure_export_kept(kv, 0, &next, q->arena)
			 : erasure_export(kv, 0, &next, q->arena);

	if (!s && !*is_kept) {
		memset(cursor, 0, CURSOR_BYTES);
		*is_kept = 1;
		q->response.cursor =
			(ProtobufCBinaryData){CURSOR_BYTES, cursor};
	}
	if (!s)
		return;
	const size_t left = at < s->digests.len ? s->digests.len - at : 0;

	if (left)
		q->response.text = print_scope(
			s, *is_kept, at, left < LINE_BYTES ? left : LINE_BYTES,
			q->arena);
	if (left <= LINE_BYTES)
		put_u32(cursor, next);
	put_u64(cursor + 4, left <= LINE_BYTES ? 0 : at + LINE_BYTES);
	q->response.cursor = (ProtobufCBinaryData){CURSOR_BYTES, cursor};
}

/* -- reading --------------------------------------------------------------- */
/* Returns how many; 0 if it is not a list of texts. */
static size_t read_texts(const json_t *list, struct arena *arena, char ***out)
{
	*out = arena_zero(arena, json_array_size(list), sizeof **out);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *text = json_string_value(json_array_get(list, i));

		if (!text)
			return 0;
		(*out)[i] = arena_strdup(arena, text);
	}
	return json_array_size(list);
}

static ProtobufCBinaryData from_base64(const json_t *text, struct arena *arena)
{
	ProtobufCBinaryData out = {
		0, arena_alloc(arena, json_string_length(text) + 1)};

	if (!json_is_string(text) ||
	    !base64_read(bytes_of_text(json_string_value(text)), out.data,
			 &out.len))
		out.len = 0;
	return out;
}

static int compare_digests(const void *a, const void *b)
{
	return memcmp(a, b, ERASURE_DIGEST_BYTES);
}

static bool add_scope(struct erase_work *w, const json_t *line)
{
	struct arena *arena = &w->arena;
	Synod__Command__ErasureScope *s = arena_alloc(arena, sizeof *s);
	const bool is_kept = json_object_get(line, DIGESTS_NAME(true)) != NULL;
	struct erase_scopes *all = is_kept ? &w->kept_scopes : &w->scopes;

	synod__command__erasure_scope__init(s);
	s->n_names =
		read_texts(json_object_get(line, "tables"), arena, &s->names);
	s->n_key_fields =
		read_texts(json_object_get(line, "key"), arena, &s->key_fields);
	s->salt = from_base64(json_object_get(line, "salt"), arena);
	s->digests = from_base64(json_object_get(line, DIGESTS_NAME(is_kept)),
				 arena);
	if (s->salt.len != ERASURE_SALT_BYTES || !s->digests.len ||
	    s->digests.len % ERASURE_DIGEST_BYTES)
		return false;
	qsort(s->digests.data, s->digests.len / ERASURE_DIGEST_BYTES,
	      ERASURE_DIGEST_BYTES, compare_digests);
	ERASE_APPEND(arena, all->list, all->n, s);
	return true;
}

int erase_read_export(struct erase_work *w, struct err *e)
{
	const char *at = w->request->text;

	while (at[strspn(at, " \t\r\n")]) {
		json_error_t end;
		json_t *line = json_loads(at, JSON_DISABLE_EOF_CHECK, &end);
		const bool is_valid = add_scope(w, line);

		json_decref(line);
		if (!is_valid)
			return err_set(
				e, ERR_INVALID,
				"record %zu of the file is not valid; "
				"use the output of synodctl erasure export",
				w->scopes.n + w->kept_scopes.n + 1);
		at += end.position;
	}
	return w->scopes.n || w->kept_scopes.n
		       ? 0
		       : err_set(e, ERR_INVALID,
				 "the file has no erasures; "
				 "use the output of synodctl erasure export");
}

/* -- matching -------------------------------------------------------------- */
struct erase_scopes erase_scopes_of(struct erase_work *w,
				    const struct erase_scopes *from,
				    const struct erase_table *t)
{
	struct erase_scopes out = {0};

	for (size_t i = 0; t->n_key_fields && i < from->n; i++)
		if (from->list[i]->digests.len &&
		    erasure_scope_is_of(from->list[i], t->catalog, t->def))
			ERASE_APPEND(&w->arena, out.list, out.n, from->list[i]);
	return out;
}

bool erase_scopes_have(const struct erase_scopes *s, struct bytes key)
{
	uint8_t digest[ERASURE_DIGEST_BYTES];

	for (size_t i = 0; key.len && i < s->n; i++) {
		const ProtobufCBinaryData all = s->list[i]->digests;

		erasure_digest(s->list[i], key, digest);
		if (bsearch(digest, all.data, all.len / sizeof digest,
			    sizeof digest, compare_digests))
			return true;
	}
	return false;
}

struct export_search {
	struct erase_side side;
	struct erase_scopes scopes;
};

static void take_exported(const struct export_search *s, struct bytes key)
{
	if (erase_scopes_have(&s->scopes, key))
		erase_add_row(s->side.w, s->side.table, key)->is_named = true;
}

static void take_exported_row(void *ctx, const struct reader_row *row)
{
	take_exported(ctx, row->key);
}

static void take_exported_version(void *ctx, const struct erase_version *v)
{
	take_exported(ctx, v->key);
}

static void warn_if_unused(struct erase_work *w,
			   const Synod__Command__ErasureScope *scope)
{
	for (size_t i = 0; i < w->n_reached; i++)
		if (erasure_scope_is_of(scope, w->reached[i]->catalog,
					w->reached[i]->def))
			return;
	if (scope->n_names)
		erase_warn(
			w,
			erase_text(
				w,
				"no sync reads %s with the exported key, so its rows were not searched",
				scope->names[0]));
}

int erase_find_exported(struct erase_work *w, struct err *e)
{
	for (size_t i = 0; i < w->scopes.n; i++)
		warn_if_unused(w, w->scopes.list[i]);
	for (size_t i = 0; i < w->kept_scopes.n; i++)
		warn_if_unused(w, w->kept_scopes.list[i]);
	if (w->kept_scopes.n)
		erase_warn(
			w,
			command_text(
				"kept rows are not changed; if a restored database has their earlier values, "
				"anonymize them there and reapply again"));
	for (size_t i = 0; i < w->n_reached; i++) {
		struct erase_table *t = w->reached[i];
		struct export_search s = {
			{w, t, NULL},
			erase_scopes_of(
				w, t->is_kept ? &w->kept_scopes : &w->scopes,
				t)};
		const struct reader_sink sink = {&s, take_exported_row};

		if (!s.scopes.n)
			continue;
		for (size_t k = 0; k < t->def->n_sides; k++) {
			s.side.side = t->def->sides[k];
			(void)erase_side_scan(&s.side, &sink);
		}
		if (erase_walk_past(w, t, take_exported_version, &s, e))
			return e->code;
	}
	return 0;
}
