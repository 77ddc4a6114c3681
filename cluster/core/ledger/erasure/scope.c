/* A scope identifies a table by the names of its sources and of its key fields.
 * Each table ID is bound to the scopes that match it, and stays bound when it
 * is renamed or dropped. */
#include <stdio.h>

#include "base/siphash.h"
#include "cluster/core/ledger/conflict/dropped.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "proto/codec.h"
#include "proto/unpack.h"

/* No table has this ID. It is bound to all scopes. */
enum { ANY_TABLE = 0 };

static Synod__Command__ErasureScope *unpack_scope(struct bytes packed,
						  struct arena *arena)
{
	Synod__Command__ErasureScope *scope = unpack_into(
		arena, &synod__command__erasure_scope__descriptor, packed);

	CHECK(scope);
	return scope;
}

/* -- matching -------------------------------------------------------------- */
static bool has_source(const Synod__Command__ErasureScope *scope,
		       const char *connection, const char *table)
{
	const size_t len = strlen(connection);

	for (size_t i = 0; i < scope->n_names; i++) {
		const char *name = scope->names[i];

		if (strncmp(name, connection, len) == 0 && name[len] == '/' &&
		    strcmp(name + len + 1, table) == 0)
			return true;
	}
	return false;
}

static bool shares_source(const Synod__Command__ErasureScope *scope,
			  const struct catalog *catalog,
			  const Synod__Definition__Table *table)
{
	for (size_t i = 0; i < table->n_sides; i++) {
		const Synod__Definition__Side *s = table->sides[i];

		if (s->is_source &&
		    has_source(scope,
			       catalog_name(catalog, s->connection_id, ""),
			       s->table))
			return true;
	}
	return false;
}

static void add_sources(Synod__Command__ErasureScope *scope,
			const struct catalog *catalog,
			const Synod__Definition__Table *table,
			struct arena *arena)
{
	for (size_t i = 0; i < table->n_sides; i++) {
		const Synod__Definition__Side *s = table->sides[i];
		const char *name = catalog_name(catalog, s->connection_id, "");
		const size_t cap = strlen(name) + strlen(s->table) + 2;

		if (!s->is_source || has_source(scope, name, s->table))
			continue;
		char *text = arena_alloc(arena, cap);

		(void)snprintf(text, cap, "%s/%s", name, s->table);
		scope->names =
			(char **)arena_widen(arena, (void *)scope->names,
					     scope->n_names, 1, sizeof(char *));
		scope->names[scope->n_names++] = text;
	}
}

static size_t count_key_fields(const Synod__Definition__Table *table)
{
	size_t n = 0;

	while (n < table->n_fields && table->fields[n]->is_key)
		n++;
	return n;
}

static void name_key_fields(Synod__Command__ErasureScope *scope,
			    const Synod__Definition__Table *table,
			    struct arena *arena)
{
	scope->n_key_fields = count_key_fields(table);
	scope->key_fields =
		(char **)arena_zero(arena, scope->n_key_fields, sizeof(char *));
	for (size_t i = 0; i < scope->n_key_fields; i++)
		scope->key_fields[i] = table->fields[i]->name;
}

/* Finds a field by its current or former name, or returns n_fields. */
static size_t find_named_field(const Synod__Definition__Table *table,
			       const char *name)
{
	size_t renamed = table->n_fields;

	for (size_t i = 0; i < table->n_fields; i++) {
		const Synod__Definition__Field *f = table->fields[i];

		if (!f->is_retired && strcmp(f->name, name) == 0)
			return i;
		for (size_t j = 0; j < f->n_aliases; j++)
			if (strcmp(f->aliases[j], name) == 0)
				renamed = i;
	}
	return renamed;
}

/* Sets erasure_binding.fields. Returns false if the table lacks a key field. */
static bool map_key(const Synod__Command__ErasureScope *scope,
		    const Synod__Definition__Table *table,
		    struct value_buf *fields)
{
	bool is_own = scope->n_key_fields == count_key_fields(table);

	for (size_t i = 0; i < scope->n_key_fields; i++) {
		const size_t at = find_named_field(table, scope->key_fields[i]);

		if (at == table->n_fields)
			return false;
		is_own &= at == i;
		value_buf_varint(fields, at);
	}
	if (is_own)
		fields->len = 0;
	return true;
}

bool erasure_scope_is_of(const Synod__Command__ErasureScope *scope,
			 const struct catalog *catalog,
			 const Synod__Definition__Table *table)
{
	struct value_buf fields = {0};
	const bool is_of = shares_source(scope, catalog, table) &&
			   map_key(scope, table, &fields) && fields.len == 0;

	value_buf_free(&fields);
	return is_of;
}

static const char *unqualified(const char *name)
{
	const char *at = name + strlen(name);

	while (at > name && at[-1] != '.' && at[-1] != '/')
		at--;
	return at;
}

bool erasure_scope_has_table(const struct kv *kv, uint64_t scope,
			     const char *table)
{
	bool has = false;
	struct arena arena;
	struct bytes v;

	CHECK(key_get(kv, erasure_key(ERASURE_SCOPE, scope), &v));
	arena_init(&arena, ERASURE_ARENA_BYTES);
	const Synod__Command__ErasureScope *s = unpack_scope(v, &arena);

	for (size_t i = 0; i < s->n_names; i++)
		has |= !strcmp(unqualified(s->names[i]), unqualified(table));
	arena_free(&arena);
	return has;
}

/* -- bindings -------------------------------------------------------------- */
struct value_reader erasure_bindings(const struct kv *kv, uint32_t table_id)
{
	struct bytes v;

	if (!key_get(kv, erasure_key(ERASURE_BINDING, table_id), &v) &&
	    !key_get(kv, erasure_key(ERASURE_BINDING, ANY_TABLE), &v))
		v = (struct bytes){0};
	return value_reader(v);
}

bool erasure_next_binding(struct value_reader *in, struct erasure_binding *out)
{
	if (in->at == in->end)
		return false;
	out->scope = value_read_varint(in);
	const struct bytes salt = value_read_bytes(in);

	out->fields = value_read_bytes(in);
	CHECK(!in->is_bad && salt.len == sizeof out->salt);
	memcpy(out->salt, salt.data, salt.len);
	return true;
}

bool erasure_affects(const struct kv *kv, uint32_t table_id)
{
	const struct value_reader in = erasure_bindings(kv, table_id);

	return in.at != in.end;
}

/* One scope, while it is bound to the tables. */
struct binder {
	const struct ledger_world *w;
	uint64_t number;
	Synod__Command__ErasureScope *scope;
	struct arena arena;
};

static void append_binding(const struct binder *b, uint32_t table_id,
			   struct bytes fields)
{
	const struct key key = erasure_key(ERASURE_BINDING, table_id);
	struct value_buf buf = {0};
	struct bytes v;

	if (key_get(b->w->kv, key, &v))
		value_buf_set(&buf, v);
	value_buf_varint(&buf, b->number);
	value_buf_bytes(&buf, codec_bytes(b->scope->salt));
	value_buf_bytes(&buf, fields);
	key_put(b->w->kv, key, value_buf_view(&buf));
	value_buf_free(&buf);
}

/*
 * Binds a table to the scope if they match. If it is already bound, the scope
 * records the table's current names, so that later table IDs match too.
 */
static void bind_table(struct binder *b, const Synod__Definition__Table *table)
{
	const struct key key = erasure_key(ERASURE_BINDING, table->id);
	const struct catalog *catalog = b->w->catalog;
	struct erasure_binding old;
	struct value_buf fields = {0};
	struct bytes v;

	if (!key_get(b->w->kv, key, &v)) {
		v = bytes_of_text("");
		key_put(b->w->kv, key, v);
	}
	for (struct value_reader in = value_reader(v);
	     erasure_next_binding(&in, &old);) {
		if (old.scope != b->number)
			continue;
		if (old.fields.len == 0 &&
		    catalog_current(catalog, table->id)) {
			add_sources(b->scope, catalog, table, &b->arena);
			name_key_fields(b->scope, table, &b->arena);
		}
		return;
	}
	if (shares_source(b->scope, catalog, table) &&
	    map_key(b->scope, table, &fields))
		append_binding(b, table->id, value_buf_view(&fields));
	value_buf_free(&fields);
}

static void bind_scope(struct binder *b)
{
	struct key at = key_of_u32(KEY_CONFLICT_TABLE, 0);
	const struct catalog_table *t;
	const struct kv *kv = b->w->kv;
	struct bytes v;

	for (size_t i = 0; (t = catalog_at(b->w->catalog, i)); i++)
		bind_table(b, t->table);
	while (key_next(kv, &at, at.len, &v))
		bind_table(b, dropped_read(kv, key_id(&at), &b->arena));
	erasure_put_message(kv, erasure_key(ERASURE_SCOPE, b->number),
			    &b->scope->base);
}

void erasure_bind_tables(const struct ledger_world *w)
{
	struct binder b = {.w = w};
	struct bytes v;

	arena_init(&b.arena, ERASURE_ARENA_BYTES);
	while (erasure_seek(w->kv, ERASURE_SCOPE, &b.number, &v)) {
		b.scope = unpack_scope(v, &b.arena);
		bind_scope(&b);
		arena_clear(&b.arena);
	}
	arena_free(&b.arena);
}

/* -- new scopes ------------------------------------------------------------ */
uint64_t erasure_add_scope(const struct ledger_world *w,
			   const Synod__Command__ErasureScope *scope)
{
	struct value_reader in = erasure_bindings(w->kv, ANY_TABLE);
	Synod__Command__ErasureScope copy = *scope;
	struct binder b = {.w = w, .number = 1, .scope = &copy};
	struct erasure_binding old;

	for (; erasure_next_binding(&in, &old); b.number++)
		if (memcmp(old.salt, scope->salt.data, sizeof old.salt) == 0)
			return old.scope;
	copy.digests.len = 0;
	arena_init(&b.arena, ERASURE_ARENA_BYTES);
	append_binding(&b, ANY_TABLE, (struct bytes){0});
	bind_scope(&b);
	arena_free(&b.arena);
	return b.number;
}

struct erasure_binding erasure_open_scope(const struct ledger_world *w,
					  uint32_t table_id,
					  uint64_t erasure_id)
{
	const struct catalog_table *table = catalog_table(w->catalog, table_id);
	struct bytes v;
	const bool is_bound =
		key_get(w->kv, erasure_key(ERASURE_BINDING, table_id), &v);
	struct value_reader in = value_reader(is_bound ? v : (struct bytes){0});
	const struct key seed = erasure_key(ERASURE_SCOPE, table_id);
	Synod__Command__ErasureScope scope;
	struct erasure_binding b;
	struct arena arena;

	while (erasure_next_binding(&in, &b))
		if (b.fields.len == 0)
			return b;
	b = (struct erasure_binding){0};
	arena_init(&arena, ERASURE_ARENA_BYTES);
	siphash(erasure_get(w->kv, erasure_id, &arena)->salt.data, seed.data,
		seed.len, b.salt);
	synod__command__erasure_scope__init(&scope);
	scope.salt = (ProtobufCBinaryData){sizeof b.salt, b.salt};
	if (table) {
		add_sources(&scope, w->catalog, table->table, &arena);
		name_key_fields(&scope, table->table, &arena);
	}
	b.scope = erasure_add_scope(w, &scope);
	if (!table && is_bound)
		append_binding(&(struct binder){.w = w,
						.number = b.scope,
						.scope = &scope},
			       table_id, (struct bytes){0});
	arena_free(&arena);
	return b;
}
