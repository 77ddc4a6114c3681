#include "cluster/core/security/key_hasher_order.h"

#include "cluster/core/control/key.h"
#include "proto/value.h"

enum {
	/* The highest page has some 32 keys when there are 30 million. */
	HEIGHT_MAX = 4,
	HEIGHT_BITS = 5,
	PAGE_KEY_BYTES = 2 + SIPHASH_BYTES,
};

/* Which page: its height, and the higher key in front of it, if there is one.
 */
struct page {
	uint8_t data[1 + LIMIT_KEY_BYTES];
	size_t len;
};

static int height_of(const struct key_hasher *v, struct bytes key)
{
	uint8_t digest[SIPHASH_BYTES];
	int height = 0;

	siphash(v->key, key.data, key.len, digest);
	for (uint64_t bits = get_u64(digest + 8);
	     height < HEIGHT_MAX && bits % (1U << HEIGHT_BITS) == 0;
	     bits >>= HEIGHT_BITS)
		height++;
	return height;
}

static void page_behind(struct page *p, struct bytes key)
{
	CHECK(key.len < sizeof p->data);
	memcpy(p->data + 1, key.data, key.len);
	p->len = 1 + key.len;
}

static struct bytes page_key(const struct key_hasher *v, const struct page *p,
			     uint8_t out[PAGE_KEY_BYTES])
{
	out[0] = KEY_KEY_HASHER;
	out[1] = 0; /* no letter */
	siphash(v->key, p->data, p->len, out + 2);
	return (struct bytes){out, PAGE_KEY_BYTES};
}

static struct bytes page_read(const struct key_hasher *v, const struct page *p)
{
	uint8_t key[PAGE_KEY_BYTES];
	struct bytes list;

	return v->under->get(v->under->ctx, page_key(v, p, key), &list)
		       ? list
		       : bytes_of_text("");
}

static void page_write(const struct key_hasher *v, const struct page *p,
		       struct bytes list)
{
	uint8_t key[PAGE_KEY_BYTES];

	if (list.len)
		v->under->put(v->under->ctx, page_key(v, p, key), list);
	else
		v->under->del(v->under->ctx, page_key(v, p, key));
}

static struct bytes listed_at(struct bytes list, size_t at)
{
	CHECK(list.len >= at + 2);
	const size_t len = get_u16(list.data + at);

	CHECK(list.len >= at + 2 + len);
	return (struct bytes){list.data + at + 2, len};
}

/* Where in the list the key belongs; with after: behind its equal. The page
 * below is named by what stands in front of that place. */
static size_t find_place(struct bytes list, struct bytes key, bool after,
			 struct page *below)
{
	struct bytes before = {0};
	size_t at = 0;

	while (at < list.len) {
		const struct bytes listed = listed_at(list, at);

		if (bytes_compare(listed, key) >= (after ? 1 : 0))
			break;
		before = listed;
		at += 2 + listed.len;
	}
	if (before.len)
		page_behind(below, before);
	return at;
}

bool key_hasher_order_seek(const struct key_hasher *v, struct bytes from,
			   bool after, struct bytes *found)
{
	struct page p = {.len = 1};
	bool is_found = false;

	for (int height = HEIGHT_MAX; height >= 0; height--) {
		p.data[0] = (uint8_t)height;
		const struct bytes list = page_read(v, &p);
		const size_t at = find_place(list, from, after, &p);

		if (at == list.len)
			continue;
		*found = listed_at(list, at);
		is_found = true;
	}
	return is_found;
}

/* One height of the way to a key: the page and its two halves. They are copies,
 * because a write ends what the kv has lent. */
struct halves {
	struct page page, below, behind_key;
	struct value_buf front, back;
};

static void halves_read(struct halves *h, const struct key_hasher *v,
			int height, struct bytes key)
{
	h->below.data[0] = h->behind_key.data[0] = (uint8_t)height;
	h->page = h->below;
	const struct bytes list = page_read(v, &h->page);
	const size_t at = find_place(list, key, false, &h->below);

	value_buf_set(&h->front, (struct bytes){list.data, at});
	value_buf_set(&h->back, (struct bytes){list.data + at, list.len - at});
}

/* The key comes into the page of its height, and parts those below it. */
void key_hasher_order_add(const struct key_hasher *v, struct bytes key)
{
	const int own = height_of(v, key);
	struct halves h = {.below.len = 1};
	uint8_t len[2];

	put_u16(len, (uint16_t)key.len);
	page_behind(&h.behind_key, key);
	for (int height = HEIGHT_MAX; height >= 0; height--) {
		halves_read(&h, v, height, key);
		if (height > own || (height < own && h.back.len == 0))
			continue;
		if (height == own) {
			value_buf_put(&h.front, len, sizeof len);
			value_buf_put(&h.front, key.data, key.len);
			value_buf_put(&h.front, h.back.data, h.back.len);
		} else {
			page_write(v, &h.behind_key, value_buf_view(&h.back));
		}
		page_write(v, &h.page, value_buf_view(&h.front));
	}
	value_buf_free(&h.front);
	value_buf_free(&h.back);
}

void key_hasher_order_remove(const struct key_hasher *v, struct bytes key)
{
	const int own = height_of(v, key);
	struct halves h = {.below.len = 1};

	page_behind(&h.behind_key, key);
	for (int height = HEIGHT_MAX; height >= 0; height--) {
		halves_read(&h, v, height, key);
		if (height > own)
			continue;
		struct bytes rest = value_buf_view(&h.back);

		if (height == own) {
			CHECK(bytes_compare(listed_at(rest, 0), key) == 0);
			rest.data += 2 + key.len;
			rest.len -= 2 + key.len;
		} else {
			rest = page_read(v, &h.behind_key);
		}
		value_buf_put(&h.front, rest.data, rest.len);
		page_write(v, &h.page, value_buf_view(&h.front));
		if (height < own)
			page_write(v, &h.behind_key, (struct bytes){0});
	}
	value_buf_free(&h.front);
	value_buf_free(&h.back);
}
