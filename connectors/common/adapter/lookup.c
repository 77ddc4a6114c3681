#include "connectors/common/adapter/lookup.h"

#include "base/endian.h"
#include "connectors/common/adapter/field.h"

enum {
	/* From so many unknown IDs on, a listing is tried before single reads.
	 */
	LISTED_IDS_MIN = 6,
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
	CACHE_LISTED = 'l', /* For the table: a limited listing was tried. */
	CACHE_ASKED = 'a'   /* By folded value, or for the table: the time. */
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
		l->begun_us = now_us(l);
		l->expires_us = l->begun_us + LOOKUP_CACHE_US;
		l->spent_us = 0;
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
		 const struct service_record *r, struct arena *arena)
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
				     .arena = arena,
				     .purpose = l->purpose};
}

/* Reads the records that are RECORD_UNASKED, and caches all of the page. */
static int read_records(struct lookup *l,
			const struct service_reference *reference,
			struct service_page *page, struct arena *arena,
			struct err *e)
{
	struct service_record *records = page->records;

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
			page->records[i] = (struct service_record){
				.id = page->records[i].id};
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

/* Keeps the cache in proportion to the time that its answers took, most of
 * which may be spent waiting for the rate limit. */
static void keep_longer(struct lookup *l, int64_t begun_us)
{
	l->spent_us += now_us(l) - begun_us;
	if (begun_us < l->begun_us)
		l->begun_us = begun_us;
	if (l->begun_us + LOOKUP_KEEP_FACTOR * l->spent_us > l->expires_us)
		l->expires_us = l->begun_us + LOOKUP_KEEP_FACTOR * l->spent_us;
}

/* Lists at most n_pages pages of the table. */
static int list_table(struct lookup *l,
		      const struct service_reference *reference, size_t n_pages,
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
	for (size_t i = 0; !is_last && rc >= 0 && i < n_pages;) {
		const struct service_call call = call_for(l, reference, &pages);
		struct service_page page = {0};

		arena_clear(&pages);
		rc = l->service->list(l->service->ctx, &call,
				      value_buf_view(&cursor), &page, e);
		if (rc <= 0)
			continue;
		i++;
		value_buf_set(&cursor, page.cursor);
		is_last = page.is_last;
		/* A limited listing is not worth a read for each record. */
		if (n_pages != SIZE_MAX && page.n &&
		    page.records[0].state == RECORD_NAMED)
			break;
		rc = learn_page(l, reference, &page, &pages, e);
		if (is_last && rc == 0)
			note_asked(l, key);
	}
	arena_free(&pages);
	value_buf_free(&cursor);
	if (rc >= 0)
		keep_longer(l, begun_us);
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

/* Returns the distinct IDs that are not cached, as records to read. */
static struct service_page
find_uncached(const struct lookup *l, const struct service_reference *reference,
	      struct id_list ids, struct arena *arena)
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
	return missing;
}

/* A listing may cost half of the single reads that it could save. It is tried
 * once in the life of the cache, because the table may be far larger. */
static bool is_worth_listing(struct lookup *l,
			     const struct service_reference *reference,
			     size_t n_ids, struct arena *arena)
{
	const struct service_table *t = &l->service->tables[reference->table];
	const struct bytes key =
		cache_key(CACHE_LISTED, reference, (struct bytes){0}, arena);
	struct bytes unused;

	if (n_ids < LISTED_IDS_MIN || t->gets_many || !t->can_list ||
	    t->can_list_children || cache_get(l, key, arena, &unused))
		return false;
	note_asked(l, key);
	return true;
}

int lookup_fetch(struct lookup *l, const struct service_reference *reference,
		 struct id_list ids, struct arena *arena, struct err *e)
{
	struct service_page missing = find_uncached(l, reference, ids, arena);

	if (missing.n == 0)
		return 0;
	if (!l->service->tables[reference->table].can_get)
		return list_table(l, reference, SIZE_MAX, arena, e);
	if (is_worth_listing(l, reference, missing.n, arena)) {
		struct err why = {0};
		const int rc =
			list_table(l, reference, missing.n / 2, arena, &why);

		/* The account may be allowed to read records, but not to list
		 * them. */
		if (rc == ERR_CLOSED || rc == ERR_BUSY)
			return err_copy(e, &why);
		missing = find_uncached(l, reference, ids, arena);
	}
	const int64_t begun_us = now_us(l);
	const int rc = read_records(l, reference, &missing, arena, e);

	if (rc == 0)
		keep_longer(l, begun_us);
	return rc;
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
				: list_table(l, reference, SIZE_MAX, arena, e);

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
