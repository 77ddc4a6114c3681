#include "cluster/core/definitions/table_version.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/map.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/ledger.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"
#include "proto/unpack.h"

enum { KEY_BYTES = 9, AT_REVISION = 5 };
enum { AT_END_US = 8, AT_NAMED = 16, HEAD_BYTES = 24 };

static struct key version_key(uint32_t table_id, uint32_t revision)
{
	struct key k = key_of_u32(KEY_TABLE_VERSION, table_id);

	key_u32(&k, revision);
	return k;
}

/* Moves the key to the version that covers its revision. */
static bool seek_version(const struct kv *kv, struct key *at, struct bytes *v)
{
	const uint32_t table_id = key_id(at);

	return key_seek(kv, at, false, KEY_BYTES, v) && key_id(at) == table_id;
}

/* -- reading --------------------------------------------------------------- */
bool table_version_find(const struct kv *kv, uint32_t table_id,
			uint32_t revision, struct arena *arena,
			struct table_version *out)
{
	struct key at = version_key(table_id, revision);
	struct bytes v;

	if (!seek_version(kv, &at, &v))
		return false;
	CHECK(v.len >= HEAD_BYTES);
	*out = (struct table_version){
		.table = unpack_into(arena,
				     &synod__definition__table__descriptor,
				     (struct bytes){v.data + HEAD_BYTES,
						    v.len - HEAD_BYTES}),
		.last_revision = key_get_u32(key_bytes(&at), AT_REVISION),
		.end_index = get_u64(v.data),
		.end_us = (int64_t)get_u64(v.data + AT_END_US)};
	CHECK(out->table);
	return true;
}

bool table_version_next(const struct kv *kv, struct arena *arena,
			struct table_version *at)
{
	struct key k = at->table ? version_key(at->table->id, at->last_revision)
				 : key_table(KEY_TABLE_VERSION);
	struct bytes v;

	return key_next(kv, &k, KEY_BYTES, &v) &&
	       table_version_find(kv, key_id(&k),
				  key_get_u32(key_bytes(&k), AT_REVISION),
				  arena, at);
}

static const struct catalog_table *
describe_removed(const Synod__Definition__Table *table, struct arena *arena)
{
	Synod__Definition__Sync *sync = arena_alloc(arena, sizeof *sync);
	const struct catalog_table t = {.table = table, .sync = sync};

	synod__definition__sync__init(sync);
	sync->name = command_text("?");
	return arena_copy(arena, &t, sizeof t);
}

const struct catalog_table *
table_version_describe(const struct kv *kv, const struct catalog *catalog,
		       uint32_t table_id, uint32_t revision,
		       struct arena *arena)
{
	const struct catalog_table *now = catalog_table(catalog, table_id);
	struct table_version v;

	if ((now && !revision) ||
	    !table_version_find(kv, table_id, revision, arena, &v))
		return now;
	if (!now)
		return describe_removed(v.table, arena);
	struct catalog_table *out = arena_copy(arena, now, sizeof *out);
	Synod__Definition__Table *t = arena_copy(arena, now->table, sizeof *t);

	/* Later fields stay: a conflict's winner may be newer than its entry.
	 */
	t->name = v.table->name;
	t->fields = arena_copy(arena, t->fields, t->n_fields * sizeof(void *));
	for (size_t i = 0; i < t->n_fields && i < v.table->n_fields; i++)
		t->fields[i] = v.table->fields[i];
	out->table = t;
	return out;
}

/* -- revisions ------------------------------------------------------------- */
static bool has_same_fields(const Synod__Definition__Table *a,
			    const Synod__Definition__Table *b)
{
	if (a->n_fields != b->n_fields)
		return false;
	for (size_t i = 0; i < a->n_fields; i++) {
		const Synod__Definition__Field *x = a->fields[i];
		const Synod__Definition__Field *y = b->fields[i];

		if (strcmp(x->name, y->name) != 0 ||
		    strcmp(x->native, y->native) != 0 ||
		    x->is_nullable != y->is_nullable ||
		    x->is_retired != y->is_retired)
			return false;
	}
	return true;
}

static bool has_same_columns(const Synod__Definition__Side *a,
			     const Synod__Definition__Side *b)
{
	if (a->n_declared != b->n_declared || a->n_ignored != b->n_ignored)
		return false;
	/* These tell a column that was excluded from one that was dropped. */
	for (size_t i = 0; i < a->n_ignored; i++)
		if (strcmp(a->ignored[i], b->ignored[i]) != 0)
			return false;
	for (size_t i = 0; i < a->n_declared; i++)
		if (!definition_same(&a->declared[i]->base,
				     &b->declared[i]->base))
			return false;
	for (size_t i = 0; i < a->n_columns; i++)
		if (strcmp(a->columns[i], b->columns[i]) != 0)
			return false;
	return true;
}

/* Only events show the columns of a side. Otherwise a table with many sites
 * would get a version whenever one of them joins or migrates. */
static bool is_same_version(const Synod__Definition__Table *was,
			    const Synod__Definition__Table *t)
{
	if (strcmp(was->name, t->name) != 0 || !has_same_fields(was, t))
		return false;
	for (size_t i = 0; i < was->n_sides; i++) {
		const Synod__Definition__Side *old = was->sides[i];
		const Synod__Definition__Side *side =
			old->origin || old->wants_history
				? lookup_side(t, old->connection_id)
				: NULL;

		if (side && !has_same_columns(old, side))
			return false;
	}
	return true;
}

static void put_version(const struct kv *kv, const Synod__Definition__Table *t,
			const struct revision *next)
{
	const size_t len =
		HEAD_BYTES + synod__definition__table__get_packed_size(t);
	uint8_t *buf = mem_alloc(len);

	put_u64(buf, next->index);
	put_u64(buf + AT_END_US, (uint64_t)next->time_us);
	put_u64(buf + AT_NAMED, next->index);
	synod__definition__table__pack(t, buf + HEAD_BYTES);
	key_put(kv, version_key(t->id, next->number - 1),
		(struct bytes){buf, len});
	free(buf);
}

void table_versions_follow(const struct kv *kv, const struct catalog *before,
			   const struct catalog *after,
			   const struct revision *r)
{
	const struct catalog_table *was;
	connection_set sources = 0;
	uint8_t buf[4];

	for (size_t i = 0; (was = catalog_at(before, i)); i++) {
		const struct catalog_table *t =
			catalog_current(after, was->table->id);

		if (!was->is_current ||
		    (t && is_same_version(was->table, t->table)))
			continue;
		put_version(kv, was->table, r);
		sources |= was->sources;
	}
	put_u32(buf, r->number - 1);
	for (; sources; sources &= sources - 1)
		key_put(kv,
			key_of_u32(KEY_SOURCE_REVISION,
				   connection_first(sources)),
			(struct bytes){buf, sizeof buf});
}

/* -- batches --------------------------------------------------------------- */
static void name_version(const struct kv *kv, struct key at, uint64_t index)
{
	struct value_buf copy = {0};
	struct bytes v;

	if (!seek_version(kv, &at, &v))
		return;
	value_buf_set(&copy, v);
	put_u64(copy.data + AT_NAMED, index);
	key_put(kv, at, value_buf_view(&copy));
	value_buf_free(&copy);
}

void table_versions_take_batch(const struct kv *kv,
			       const struct catalog *catalog, uint64_t index,
			       const Synod__Command__Batch *batch)
{
	const uint32_t source_id = task_connection(batch->task_id);
	const struct catalog_table *t;
	struct bytes v;

	if (!batch->revision || batch->revision == catalog_revision(catalog) ||
	    !key_get(kv, key_of_u32(KEY_SOURCE_REVISION, source_id), &v) ||
	    get_u32(v.data) < batch->revision)
		return;
	for (size_t i = 0; (t = catalog_at(catalog, i)); i++)
		if (t->sources & catalog_bit(source_id))
			name_version(kv,
				     version_key(t->table->id, batch->revision),
				     index);
}

/* -- pruning --------------------------------------------------------------- */
struct pruning {
	const struct kv *kv;
	uint64_t index;
	struct key at;
	struct map
		*letters; /* their tables and revisions; NULL: not read yet */
};

static struct map *list_letters(const struct kv *kv)
{
	struct map *m = map_new();
	struct ledger_letter l = {0};

	while (ledger_next_letter(kv, l.id + 1, &l)) {
		const struct key k = version_key(l.table_id, l.revision);

		map_put(m, key_bytes(&k), (struct bytes){0});
	}
	return m;
}

/* Does a dead letter name the version at hand, or an older one? */
static bool has_letter(struct pruning *p)
{
	const struct key first = version_key(key_id(&p->at), 0);
	struct bytes key, v;

	if (!p->letters)
		p->letters = list_letters(p->kv);
	return map_seek(p->letters, key_bytes(&first), false, &key, &v) &&
	       bytes_compare(key, key_bytes(&p->at)) <= 0;
}

static bool next_obsolete(struct pruning *p)
{
	struct bytes v;

	while (key_next(p->kv, &p->at, KEY_BYTES, &v)) {
		if (get_u64(v.data + AT_NAMED) < p->index && !has_letter(p))
			return true;
		p->at = version_key(key_id(&p->at), UINT32_MAX);
	}
	return false;
}

bool table_versions_are_obsolete(const struct kv *kv, uint64_t index)
{
	struct pruning p = {kv, index, key_table(KEY_TABLE_VERSION), NULL};
	const bool has_any = next_obsolete(&p);

	map_free(p.letters);
	return has_any;
}

void table_versions_prune(const struct kv *kv, uint64_t index)
{
	struct pruning p = {kv, index, key_table(KEY_TABLE_VERSION), NULL};

	while (next_obsolete(&p))
		key_del(kv, p.at);
	map_free(p.letters);
}
