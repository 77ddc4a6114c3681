#include "connectors/common/constraint/key_cache.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/interface/apply_row.h"
#include "proto/definition.pb-c.h"

int key_cache_fill(struct key_cache *c, struct err *e)
{
	struct foreign_keys found = {.arena = c->arena};
	int error = 0;

	if (c->keys)
		return 0;
	for (size_t i = 0; i < c->n_tables && !error; i++)
		error = c->read(c->ctx, i, &found, e);
	if (error)
		return error;
	c->keys = arena_zero(c->arena, found.n + 1, sizeof *c->keys);
	for (size_t i = 0; i < found.n; i++)
		c->n_keys += foreign_key_to_deps(&found.list[i],
						 &c->keys[c->n_keys]);
	return 0;
}

static uint64_t digest_text(const char *text, uint64_t seed)
{
	return digest64_seed(text, strlen(text) + 1, seed);
}

static uint64_t digest_key(const struct row_deps_key *key)
{
	uint64_t digest = digest_text(key->parent ? key->parent : "", 0);

	for (size_t i = 0; i < key->n; i++)
		digest = digest_text(key->columns[i], digest + key->fields[i]);
	return digest;
}

static int check_table(struct key_cache *c, size_t table, struct err *e)
{
	struct arena arena;
	struct foreign_keys found = {.arena = &arena};
	struct row_deps_key key;
	struct err why = {0};
	uint64_t cached = 0, now = 0;

	arena_init(&arena, 4096);
	const int error = c->read(c->ctx, table, &found, &why);

	for (size_t i = 0; !error && i < found.n; i++)
		if (foreign_key_to_deps(&found.list[i], &key))
			now += digest_key(&key);
	arena_free(&arena);
	if (error == ERR_NOTFOUND || error == ERR_SCHEMA ||
	    error == ERR_PERMISSION)
		return 0;
	if (error)
		return err_copy(e, &why);
	for (size_t i = 0; i < c->n_keys; i++)
		if (c->keys[i].child_id == c->tables[table].table->id)
			cached += digest_key(&c->keys[i]);
	if (cached != now) {
		c->keys = NULL;
		c->n_keys = 0;
	}
	return 0;
}

int key_cache_check(struct key_cache *c, const struct apply_row *rows, size_t n,
		    struct err *e)
{
	bool *is_checked = mem_zero(c->n_tables + 1, sizeof *is_checked);
	int error = 0;

	for (size_t i = 0; i < n && c->keys && !error; i++) {
		size_t at = 0;

		if (i && rows[i].table == rows[i - 1].table)
			continue;
		while (at < c->n_tables &&
		       c->tables[at].table->id != rows[i].table->table->id)
			at++;
		if (at < c->n_tables && !is_checked[at])
			error = check_table(c, at, e);
		is_checked[at] = true;
	}
	free(is_checked);
	return error;
}
