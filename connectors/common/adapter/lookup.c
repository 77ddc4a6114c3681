#include "connectors/common/adapter/lookup.h"

#include "base/endian.h"
#include "connectors/common/adapter/field.h"

enum {
	/* Nothing reports a change in a table that is not synced, so an answer
	 * can be wrong for this long. */
	CACHE_US = 60 * 1000 * 1000,
	/* A slow listing is kept this many times as long as it took. */
	LISTING_SHARE = 10,
	CACHE_ENTRIES_MAX = 500000,
	CALL_US = 1000 * 1000,
	/* The service is not asked again for a missing value for this long. */
	SEARCH_AGAIN_US = 2 * 1000 * 1000,
	LIST_AGAIN_US = 30 * 1000 * 1000
};

/* The first byte of a cache key. The table and the field follow. */
enum cache_kind {
	CACHE_VALUE = 'v', /* By ID: the value, or nothing. */
	CACHE_ID = 'i',    /* By folded value: the ID, or nothing if several. */
	CACHE_ASKED = 'a'  /* By folded value, or for the table: the time. */
};

static struct bytes cache_key(enum cache_kind kind,
			      const struct service_reference *reference,
			      struct bytes text, struct arena *arena)
{
	enum { HEAD = 9 };
	uint8_t *key = arena_alloc(arena, HEAD + text.len);

	key[0] = (uint8_t)kind;
	put_u32(key + 1, (uint32_t)reference->table);
	put_u32(key + 5, (uint32_t)reference->by);
	for (size_t i = 0; i < text.len; i++) {
		const uint8_t c = text.data[i];
		const bool folds = kind != CACHE_VALUE && c >= 'A' && c <= 'Z';

		key[HEAD + i] = folds ? (uint8_t)(c - 'A' + 'a') : c;
	}
	return (struct bytes){key, HEAD + text.len};
}

static bool cache_get(const struct lookup *l, struct bytes key,
		      struct arena *arena, struct bytes *out)
{
	if (!l->cache || !map_get(l->cache, key, out))
		return false;
	if (out->len)
		out->data = arena_copy(arena, out->data, out->len);
	return true;
}

static int64_t now_us(const struct lookup *l)
{
	return l->service->now_us(l->service->ctx);
}

static void cache_put(struct lookup *l, struct bytes key, struct bytes value)
{
	if (!l->cache) {
		l->cache = map_new();
		l->expires_us = now_us(l) + CACHE_US;
	}
	map_put(l->cache, key, value);
}

void lookup_clear(struct lookup *l)
{
	if (l->cache)
		map_free(l->cache);
	l->cache = NULL;
}

void lookup_expire(struct lookup *l)
{
	if (l->cache && (now_us(l) >= l->expires_us ||
			 map_count(l->cache) > CACHE_ENTRIES_MAX))
		lookup_clear(l);
}

struct bytes lookup_value(const struct lookup *l,
			  const struct service_reference *reference,
			  struct bytes id, struct arena *arena)
{
	struct bytes value = {0};

	(void)cache_get(l, cache_key(CACHE_VALUE, reference, id, arena), arena,
			&value);
	return value;
}

void lookup_note(struct lookup *l, const struct service_reference *reference,
		 const struct record *r, struct arena *arena)
{
	const struct value v =
		r->state == RECORD_WHOLE
			? adapter_field_convert(&r->values[reference->by],
						VALUE_TEXT, arena)
			: (struct value){.state = VALUE_NULL};
	const struct bytes value =
		v.state == VALUE_SET ? v.bytes : (struct bytes){0};
	const struct bytes old_key =
		cache_key(CACHE_ID, reference,
			  lookup_value(l, reference, r->id, arena), arena);
	const struct bytes key = cache_key(CACHE_ID, reference, value, arena);
	struct bytes id;

	if (cache_get(l, old_key, arena, &id) && !bytes_compare(id, r->id))
		map_delete(l->cache, old_key);
	cache_put(l, cache_key(CACHE_VALUE, reference, r->id, arena), value);
	if (value.len)
		cache_put(l, key,
			  cache_get(l, key, arena, &id) ? (struct bytes){0}
							: r->id);
}

/* -- asking the service ---------------------------------------------------- */
static struct service_call call_for(const struct lookup *l,
				    const struct service_reference *reference,
				    struct arena *arena)
{
	return (struct service_call){.table = reference->table,
				     .until_us = now_us(l) + CALL_US,
				     .arena = arena};
}

/* Reads the records that are RECORD_UNASKED, and caches all of the page. */
static int read_records(struct lookup *l,
			const struct service_reference *reference,
			struct service_page *page, struct arena *arena,
			struct err *e)
{
	struct record *records = page->records;

	for (size_t i = 0; i < page->n; i++) {
		while (records[i].state == RECORD_UNASKED) {
			const struct service_call call =
				call_for(l, reference, arena);
			size_t end = i;

			while (end < page->n &&
			       records[end].state == RECORD_UNASKED)
				end++;
			const int rc = l->service->get(l->service->ctx, &call,
						       records + i, end - i, e);
			if (rc)
				return rc;
		}
		lookup_note(l, reference, &records[i], arena);
	}
	return 0;
}

static int learn_page(struct lookup *l,
		      const struct service_reference *reference,
		      struct service_page *page, struct arena *arena,
		      struct err *e)
{
	const bool can_get = l->service->tables[reference->table].can_get;

	for (size_t i = 0; can_get && i < page->n; i++)
		if (page->records[i].state == RECORD_NAMED)
			page->records[i] =
				(struct record){.id = page->records[i].id};
	return read_records(l, reference, page, arena, e);
}

static bool was_asked(const struct lookup *l, struct bytes key,
		      int64_t within_us, struct arena *arena)
{
	struct bytes time;

	return cache_get(l, key, arena, &time) &&
	       now_us(l) < (int64_t)get_u64(time.data) + within_us;
}

static void note_asked(struct lookup *l, struct bytes key)
{
	uint8_t time[8];

	put_u64(time, (uint64_t)now_us(l));
	cache_put(l, key, (struct bytes){time, sizeof time});
}

static int list_table(struct lookup *l,
		      const struct service_reference *reference,
		      struct arena *arena, struct err *e)
{
	const struct bytes key =
		cache_key(CACHE_ASKED, reference, (struct bytes){0}, arena);
	struct value_buf cursor = {0};
	struct arena pages;
	bool is_last = was_asked(l, key, LIST_AGAIN_US, arena);
	const int64_t begun_us = now_us(l);
	int rc = 0;

	arena_init(&pages, 16384);
	while (!is_last && rc >= 0) {
		const struct service_call call = call_for(l, reference, &pages);
		struct service_page page = {0};

		arena_clear(&pages);
		rc = l->service->list(l->service->ctx, &call,
				      value_buf_view(&cursor), &page, e);
		if (rc <= 0)
			continue;
		value_buf_set(&cursor, page.cursor);
		is_last = page.is_last;
		rc = learn_page(l, reference, &page, &pages, e);
		if (is_last && rc == 0)
			note_asked(l, key);
	}
	arena_free(&pages);
	value_buf_free(&cursor);
	const int64_t keep_us =
		begun_us + LISTING_SHARE * (now_us(l) - begun_us);

	if (rc >= 0 && keep_us > l->expires_us)
		l->expires_us = keep_us;
	return rc < 0 ? rc : 0;
}

static int search_table(struct lookup *l,
			const struct service_reference *reference,
			struct bytes value, struct arena *arena, struct err *e)
{
	const struct bytes key =
		cache_key(CACHE_ASKED, reference, value, arena);
	const struct service_search what = {reference->by, value};
	struct service_page page = {0};
	int rc = 0;

	if (was_asked(l, key, SEARCH_AGAIN_US, arena))
		return 0;
	while (rc == 0) {
		const struct service_call call = call_for(l, reference, arena);

		rc = l->service->search(l->service->ctx, &call, &what, &page,
					e);
	}
	if (rc > 0)
		rc = learn_page(l, reference, &page, arena, e);
	if (rc == 0)
		note_asked(l, key);
	return rc;
}

int lookup_fetch(struct lookup *l, const struct service_reference *reference,
		 struct id_list ids, struct arena *arena, struct err *e)
{
	struct service_page missing = {
		.records = arena_zero(arena, ids.n, sizeof *missing.records)};
	struct map *seen = map_new();
	struct bytes unused;

	for (size_t i = 0; i < ids.n; i++) {
		const struct bytes id = ids.items[i];

		if (!id.len || map_get(seen, id, &unused) ||
		    cache_get(l, cache_key(CACHE_VALUE, reference, id, arena),
			      arena, &unused))
			continue;
		map_put(seen, id, (struct bytes){0});
		missing.records[missing.n++].id = id;
	}
	map_free(seen);
	if (missing.n && !l->service->tables[reference->table].can_get)
		return list_table(l, reference, arena, e);
	return read_records(l, reference, &missing, arena, e);
}

int lookup_id(struct lookup *l, const struct service_reference *reference,
	      struct bytes *item, struct arena *arena, struct err *e)
{
	const struct service_table *t = &l->service->tables[reference->table];
	const struct bytes key = cache_key(CACHE_ID, reference, *item, arena);
	const struct bytes asked =
		cache_key(CACHE_ASKED, reference,
			  t->can_search ? *item : (struct bytes){0}, arena);
	struct bytes id, unused;

	/* One record that was read by its ID does not show that no other record
	 * has the same value. */
	if (!cache_get(l, key, arena, &id) ||
	    !cache_get(l, asked, arena, &unused)) {
		const int rc =
			t->can_search
				? search_table(l, reference, *item, arena, e)
				: list_table(l, reference, arena, e);

		if (rc)
			return rc;
		if (!cache_get(l, key, arena, &id))
			return LOOKUP_NONE;
	}
	if (!id.len)
		return LOOKUP_AMBIGUOUS;
	*item = id;
	return LOOKUP_FOUND;
}
