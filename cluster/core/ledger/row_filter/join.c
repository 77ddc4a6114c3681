#include "cluster/core/ledger/row_filter/join.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/row/row.h"
#include "proto/keyless.h"
#include "proto/resend.h"

enum { KEY_BYTES = 1 + 4 + 4 };

static struct key key_of(uint32_t table_id, uint32_t source_id)
{
	struct key key = key_of_u32(KEY_SERVED, table_id);

	key_u32(&key, source_id);
	return key;
}

/* Returns the served sides. They include the source, so 0 means no record. */
static connection_set load(const struct kv *kv, const struct key *key)
{
	connection_set served = 0;
	struct bytes v;

	if (kv->get(kv->ctx, key_bytes(key), &v))
		CHECK(v.len == connection_set_get(v.data, &served));
	return served;
}

static void save(const struct kv *kv, const struct key *key,
		 connection_set served)
{
	uint8_t v[CONNECTION_SET_BYTES];

	kv->put(kv->ctx, key_bytes(key),
		(struct bytes){v, connection_set_put(v, served)});
}

/* -- readers --------------------------------------------------------------- */
bool ledger_join_is_on(const struct catalog_table *t)
{
	return t->sync->has_sites || t->table->sides[0]->origin;
}

bool ledger_join_gives(const struct catalog_table *t, uint32_t source_id)
{
	const Synod__Definition__Table *table = t->table;
	bool has_site = false, is_giver = false;

	if (!ledger_join_is_on(t) || !t->is_current ||
	    (t->sync->initial && t->sync->initial->is_off))
		return false;
	for (size_t i = 0; i < table->n_sides; i++) {
		const Synod__Definition__Side *s = table->sides[i];

		if (s->connection_id == source_id)
			is_giver = s->is_source && (i == 0 || !s->is_site);
		else
			has_site |= s->is_site && s->is_target;
	}
	return is_giver && (has_site || table->sides[0]->origin);
}

bool ledger_join_is_awaited(const struct kv *kv, const struct catalog_table *t,
			    uint32_t source_id)
{
	const struct key key = key_of(t->table->id, source_id);

	return ledger_join_gives(t, source_id) &&
	       (t->targets & ~load(kv, &key));
}

/* If no target is new, the source has its own reason to load, and all get
 * it. */
connection_set ledger_join_served(const struct kv *kv,
				  const struct catalog_table *t,
				  uint32_t source_id)
{
	const struct key key = key_of(t->table->id, source_id);
	/* The load of a table without a key replaces changes that were dropped
	 * for it, so every target needs it. */
	const connection_set served =
		ledger_join_is_on(t) && !keyless_is(t->table) ? load(kv, &key)
							      : 0;

	return t->targets & ~served ? served & ~catalog_bit(source_id) : 0;
}

bool ledger_join_is_ended_by(const struct catalog_table *t,
			     const struct change *c)
{
	const Synod__Definition__Side *from = t->table->sides[0];

	return c->is_early && ledger_join_is_on(t) &&
	       (t->parts || from->n_where || from->condition[0]);
}

static bool is_under_way(const struct ledger_row *r, connection_set mask)
{
	for (size_t i = 0; i < r->n_sides; i++)
		if (mask & catalog_bit(r->sides[i].connection_id))
			return true;
	return false;
}

bool ledger_join_under_way(const struct kv *kv, struct ledger_join_walk *walk,
			   void (*visit)(void *ctx, struct bytes key),
			   void *ctx)
{
	const struct key table = key_of_u32(KEY_ROW, walk->table_id);
	struct ledger_row *r = mem_alloc(sizeof *r);
	struct row_key at = {.len = walk->at_len ? walk->at_len : table.len};
	size_t bytes = 0;
	struct bytes found, value;
	struct change head;

	row_init(r);
	memcpy(at.data, walk->at_len ? walk->at : table.data, at.len);
	while (bytes < LEDGER_JOIN_STEP_BYTES &&
	       kv->seek(kv->ctx, row_key_bytes(&at), true, &found, &value) &&
	       found.len > table.len &&
	       memcmp(found.data, table.data, table.len) == 0) {
		CHECK(found.len <= sizeof at.data);
		memcpy(at.data, found.data, found.len);
		at.len = found.len;
		row_found(r, &at, value);
		CHECK(!change_decode(r->image, &head));
		if (is_under_way(r, walk->mask))
			visit(ctx, head.key);
		bytes += found.len + value.len;
	}
	memcpy(walk->at, at.data, at.len);
	walk->at_len = at.len;
	row_free(r);
	free(r);
	return bytes >= LEDGER_JOIN_STEP_BYTES;
}

/* -- commands -------------------------------------------------------------- */
void ledger_join_serve(const struct ledger_world *w, uint32_t table_id,
		       uint32_t source_id)
{
	const struct catalog_table *t = catalog_table(w->catalog, table_id);
	const struct key key = key_of(table_id, source_id);

	if (t && ledger_join_gives(t, source_id))
		save(w->kv, &key, t->members);
}

void ledger_join_forget(const struct ledger_world *w, uint32_t table_id,
			uint32_t source_id)
{
	struct key at = table_id ? key_of(table_id, 0) : key_table(KEY_SERVED);
	struct bytes v;

	while (key_next(w->kv, &at, KEY_BYTES, &v) &&
	       (!table_id || key_get_u32(key_bytes(&at), 1) == table_id))
		if (key_get_u32(key_bytes(&at), 5) == source_id)
			w->kv->del(w->kv->ctx, key_bytes(&at));
}

/* -- revisions ------------------------------------------------------------- */
/* Are the source's rows wanted once more for anything but new targets? */
static bool is_wanted_by_all(const struct catalog_table *was,
			     const struct catalog_table *t, uint32_t source_id)
{
	const Synod__Definition__Side *before = catalog_side(was, source_id);
	const Synod__Definition__Side *now = catalog_side(t, source_id);

	return resend_between(before, now) &&
	       (!resend_is_one_reload(before, now) ||
		!(t->targets & ~was->targets) ||
		t->table->n_fields != was->table->n_fields);
}

void ledger_join_follow(const struct ledger_world *w,
			const struct catalog *before)
{
	struct key at = key_table(KEY_SERVED);
	struct bytes v;

	while (key_next(w->kv, &at, KEY_BYTES, &v)) {
		const uint32_t table_id = key_get_u32(key_bytes(&at), 1);
		const uint32_t source_id = key_get_u32(key_bytes(&at), 5);
		const struct catalog_table *t =
			catalog_table(w->catalog, table_id);
		const struct catalog_table *was =
			catalog_table(before, table_id);

		if (!t || !was || !ledger_join_gives(t, source_id) ||
		    is_wanted_by_all(was, t, source_id))
			w->kv->del(w->kv->ctx, key_bytes(&at));
		else if (was->members & ~t->members)
			/* A connection that reuses an ID must get a load. */
			save(w->kv, &at, load(w->kv, &at) & t->members);
	}
}
