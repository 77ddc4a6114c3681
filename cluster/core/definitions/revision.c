#include "cluster/core/definitions/revision.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/definition.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/stored_definition.h"

enum {
	CURRENT_HEAD = 16,
	OLD_HEAD = 20,
	REVISION_HEAD = 28,
	REVISION_BYTES = REVISION_HEAD + 6 + LIMIT_NAME_BYTES +
			 LIMIT_MESSAGE_BYTES + REVISION_CHANGE_MAX,
};

/* -- reading --------------------------------------------------------------- */
/* What is read here was written below: another shape is a bug. */

bool revision_current(const struct kv *kv, struct revision_current *out)
{
	struct bytes v;

	if (!key_get(kv, key_table(KEY_DEFINITION), &v))
		return false;
	CHECK(v.len >= CURRENT_HEAD);
	size_t n = get_u32(v.data + 12);
	CHECK(v.len >= CURRENT_HEAD + 8 * n);
	*out = (struct revision_current){
		.revision = get_u32(v.data),
		.index = get_u64(v.data + 4),
		.n_born = n,
		.born = v.data + CURRENT_HEAD,
		.definition = {v.data + CURRENT_HEAD + 8 * n,
			       v.len - CURRENT_HEAD - 8 * n},
	};
	return true;
}

uint64_t revision_born(const uint8_t *born, size_t i)
{
	return get_u64(born + 8 * i);
}

bool revision_next_old(const struct kv *kv, uint32_t after_id,
		       struct revision_old *out)
{
	struct key at = key_of_u32(KEY_OLD_TABLE, after_id);
	struct bytes v;

	if (!key_next(kv, &at, at.len, &v))
		return false;
	CHECK(v.len >= OLD_HEAD);
	*out = (struct revision_old){
		.table_id = key_id(&at),
		.revision = get_u32(v.data),
		.dropped_at = get_u64(v.data + 4),
		.born_at = get_u64(v.data + 12),
		.sync = {v.data + OLD_HEAD, v.len - OLD_HEAD},
	};
	return true;
}

static void revision_parse(uint32_t number, struct bytes v,
			   struct revision *out)
{
	CHECK(v.len >= REVISION_HEAD);
	*out = (struct revision){
		.number = number,
		.index = get_u64(v.data),
		.time_us = (int64_t)get_u64(v.data + 8),
		.n_syncs = get_u32(v.data + 16),
		.n_connections = get_u32(v.data + 20),
		.n_tables = get_u32(v.data + 24),
	};
	size_t at =
		key_text_read(v, REVISION_HEAD, out->author, LIMIT_NAME_BYTES);
	at = key_text_read(v, at, out->message, LIMIT_MESSAGE_BYTES);
	key_text_read(v, at, out->change, REVISION_CHANGE_MAX - 1);
}

bool revision_read(const struct kv *kv, uint32_t number, struct revision *out)
{
	struct bytes v;

	if (!key_get(kv, key_of_u32(KEY_REVISION, number), &v))
		return false;
	revision_parse(number, v, out);
	return true;
}

uint32_t revision_before(const struct kv *kv, uint32_t number)
{
	const struct key previous = key_of_u32(KEY_REVISION, number - 1);
	struct key at = key_table(KEY_REVISION);
	uint32_t found = 0;
	struct bytes v;

	if (key_get(kv, previous, &v))
		return number - 1;
	while (key_next(kv, &at, previous.len, &v) && key_id(&at) < number)
		found = key_id(&at);
	return found;
}

size_t revision_list(const struct kv *kv, struct revision *out, size_t max)
{
	struct revision_current now;
	size_t n = 0;

	if (!revision_current(kv, &now))
		return 0;
	for (uint32_t r = now.revision; n < max && r > 0;
	     r = revision_before(kv, r))
		n += revision_read(kv, r, &out[n]);
	return n;
}

bool revision_text(const struct kv *kv, uint32_t number, struct bytes *text)
{
	return key_get(kv, key_of_u32(KEY_REVISION_TEXT, number), text);
}

/* -- writing --------------------------------------------------------------- */
static void put_revision(const struct kv *kv, const struct revision *r)
{
	uint8_t buf[REVISION_BYTES];
	struct key key = key_of_u32(KEY_REVISION, r->number);

	put_u64(buf, r->index);
	put_u64(buf + 8, (uint64_t)r->time_us);
	put_u32(buf + 16, r->n_syncs);
	put_u32(buf + 20, r->n_connections);
	put_u32(buf + 24, r->n_tables);
	size_t at = key_text_write(buf, REVISION_HEAD, r->author);
	at = key_text_write(buf, at, r->message);
	at = key_text_write(buf, at, r->change);
	key_put(kv, key, (struct bytes){buf, at});
}

/* The newest revision that is not kept in any case; 0: none. */
static uint32_t last_expired(const struct kv *kv)
{
	struct revision_current now = {0};

	(void)revision_current(kv, &now);
	return now.revision > LIMIT_REVISIONS ? now.revision - LIMIT_REVISIONS
					      : 0;
}

void revision_forget(const struct kv *kv, uint32_t number)
{
	struct bytes text;

	if (number > last_expired(kv) || !revision_text(kv, number, &text))
		return;
	key_del(kv, key_of_u32(KEY_REVISION, number));
	key_del(kv, key_of_u32(KEY_REVISION_TEXT, number));
}

/* A revision that follows a schema change repeats the previous text. */
static bool is_text_repeated(const struct kv *kv, uint32_t number)
{
	struct bytes text;

	if (!revision_text(kv, number, &text))
		return false;
	struct blob *copy = blob_copy(text.data, text.len);
	const bool is_repeated = revision_text(kv, number + 1, &text) &&
				 bytes_compare(text, blob_bytes(copy)) == 0;

	blob_unref(copy);
	return is_repeated;
}

void revision_expire(const struct kv *kv, uint32_t level)
{
	const uint32_t number = last_expired(kv);

	if (level < LEVEL_COMPLETE_LOG || is_text_repeated(kv, number))
		revision_forget(kv, number);
}

static void put_history(const struct kv *kv, const struct catalog *before,
			uint64_t index, const Synod__Command__Revision *c,
			const Synod__Definition__Definition *d)
{
	struct revision r = {.number = catalog_revision(before) + 1,
			     .index = index,
			     .time_us = c->time_us,
			     .n_syncs = (uint32_t)d->n_syncs,
			     .n_tables = (uint32_t)catalog_count_tables(d),
			     .n_connections = (uint32_t)d->n_connections};
	struct key text = key_of_u32(KEY_REVISION_TEXT, r.number);

	memcpy(r.author, c->author, strlen(c->author));
	memcpy(r.message, c->message, strlen(c->message));
	definition_summary(before, d, r.change, sizeof(r.change));
	put_revision(kv, &r);
	key_put(kv, text, codec_bytes(c->text));
}

/* The sync as it was, with this table only: policy and order of connections
 * are wanted as long as the table is. */
static void put_old(const struct kv *kv, const struct catalog_table *t,
		    uint32_t revision, uint64_t index)
{
	struct key key = key_of_u32(KEY_OLD_TABLE, t->table->id);
	Synod__Definition__Sync sync = *t->sync;
	Synod__Definition__Table *table =
		(Synod__Definition__Table *)(uintptr_t)t->table;

	sync.n_tables = 1;
	sync.tables = &table;
	size_t len = synod__definition__sync__get_packed_size(&sync);
	uint8_t *buf = mem_alloc(OLD_HEAD + len);
	put_u32(buf, revision);
	put_u64(buf + 4, index);
	put_u64(buf + 12, t->order_at);
	synod__definition__sync__pack(&sync, buf + OLD_HEAD);
	key_put(kv, key, (struct bytes){buf, OLD_HEAD + len});
	free(buf);
}

static void retain_dropped(const struct kv *kv, const struct catalog *before,
			   const Synod__Definition__Definition *d,
			   uint64_t index)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(before, i)); i++) {
		if (t->is_current && !lookup_any_table(d, t->table->id))
			put_old(kv, t, catalog_revision(before) + 1, index);
	}
}

static void put_current(const struct kv *kv, const struct catalog *before,
			uint64_t index, const Synod__Definition__Definition *d,
			struct bytes definition)
{
	struct key key = key_table(KEY_DEFINITION);
	size_t n = catalog_count_tables(d);
	size_t at = CURRENT_HEAD;
	uint8_t *buf = mem_alloc(at + 8 * n + definition.len);
	put_u32(buf, catalog_revision(before) + 1);
	put_u64(buf + 4, index);
	put_u32(buf + 12, (uint32_t)n);
	for (size_t i = 0; i < d->n_syncs; i++) {
		for (size_t j = 0; j < d->syncs[i]->n_tables; j++, at += 8) {
			const struct catalog_table *t = catalog_table(
				before, d->syncs[i]->tables[j]->id);

			put_u64(buf + at, t ? t->order_at : index);
		}
	}
	if (definition.len)
		memcpy(buf + at, definition.data, definition.len);
	key_put(kv, key, (struct bytes){buf, at + definition.len});
	free(buf);
}

static int check_frame(const struct catalog *before,
		       const Synod__Command__Revision *c, struct err *e)
{
	if (c->base_revision != catalog_revision(before))
		return err_set(
			e, ERR_CHANGED,
			"the change is based on revision %" PRIu32
			", but the active revision is %" PRIu32
			"; nothing was changed, so plan and apply it again",
			c->base_revision, catalog_revision(before));
	if (strlen(c->author) > LIMIT_NAME_BYTES ||
	    strlen(c->message) > LIMIT_MESSAGE_BYTES)
		return err_set(e, ERR_LIMIT,
			       "the author or message is too long; the limits "
			       "are %d bytes for the author and %d for the "
			       "message; shorten them",
			       LIMIT_NAME_BYTES, LIMIT_MESSAGE_BYTES);
	if (c->text.len > LIMIT_DEFINITION_BYTES ||
	    c->definition.len >
		    stored_definition_bytes_max(codec_bytes(c->definition)))
		return err_set(e, ERR_LIMIT,
			       "the definition is larger than %zu bytes; "
			       "remove tables or scripts that are not needed",
			       LIMIT_DEFINITION_BYTES);
	return 0;
}

int revision_take(const struct kv *kv, const struct catalog *before,
		  uint64_t index, const Synod__Command__Revision *c,
		  struct err *e)
{
	struct err local = {0};
	struct bytes definition = codec_bytes(c->definition);

	if (!e)
		e = &local;
	int rc = check_frame(before, c, e);
	if (rc)
		return rc;
	Synod__Definition__Definition *d =
		stored_definition_unpack(definition, e);
	if (!d)
		return e->code;
	rc = definition_check(before, d, e);
	if (!rc) {
		put_history(kv, before, index, c, d);
		retain_dropped(kv, before, d, index);
		put_current(kv, before, index, d, definition);
	}
	synod__definition__definition__free_unpacked(d, NULL);
	return rc;
}

bool revision_purge(const struct kv *kv, const struct catalog *c,
		    uint64_t index)
{
	const struct catalog_table *t;
	bool is_changed = false;

	for (size_t i = 0; (t = catalog_at(c, i)); i++) {
		if (t->is_current || t->dropped_at > index)
			continue;
		key_del(kv, key_of_u32(KEY_OLD_TABLE, t->table->id));
		is_changed = true;
	}
	return is_changed;
}
