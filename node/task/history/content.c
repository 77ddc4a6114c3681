#include "node/task/history/content.h"

#include <stdlib.h>
#include <string.h>

#include "base/endian.h"
#include "base/map.h"
#include "cluster/core/storage/depot.h"
#include "proto/cargo.h"
#include "proto/limits.h"

struct content {
	const struct history_log *log;
	/* By digest: the first and the last entry with a piece of the value's
	 * latest complete upload. */
	struct map *complete;
	struct map *begun; /* by digest: the first entry of an upload */
};

struct fetching {
	struct cargo name;
	uint8_t *data;
	uint64_t len; /* so far */
};

struct content *content_new(const struct history_log *log)
{
	struct content *c = mem_alloc(sizeof *c);

	*c = (struct content){log, map_new(), map_new()};
	return c;
}

void content_free(struct content *c)
{
	if (!c)
		return;
	map_free(c->complete);
	map_free(c->begun);
	free(c);
}

static const Synod__Command__Cargo *piece_of(const struct command_view *v)
{
	if (v->kind != COMMAND_OTHER ||
	    v->tree->body_case != SYNOD__COMMAND__COMMAND__BODY_CARGO)
		return NULL;
	const Synod__Command__Cargo *piece = v->tree->cargo;

	return piece->data.len && piece->digest.len == FINGERPRINT_BYTES ? piece
									 : NULL;
}

void content_note(struct content *c, uint64_t index,
		  const struct command_view *v)
{
	const Synod__Command__Cargo *piece = piece_of(v);
	uint8_t range[16];
	struct bytes first;

	if (!piece)
		return;
	const struct bytes digest = {piece->digest.data, piece->digest.len};

	put_u64(range, index);
	put_u64(range + 8, index);
	if (piece->at == 0)
		map_put(c->begun, digest, (struct bytes){range, 8});
	if (piece->at + piece->data.len != piece->size ||
	    !map_get(c->begun, digest, &first))
		return;
	memcpy(range, first.data, 8);
	map_put(c->complete, digest, (struct bytes){range, sizeof range});
	map_delete(c->begun, digest);
}

static void read_from_depot(const struct kv *kv, void *arg)
{
	struct fetching *f = arg;

	if (depot_read(kv, f->name.digest, f->name.len, f->data))
		f->len = f->name.len;
}

static void take_piece(struct fetching *f, const struct history_entry *entry)
{
	struct command_view v;

	if (!history_open_entry(entry, &v))
		return;
	const Synod__Command__Cargo *piece = piece_of(&v);

	if (piece && piece->at <= f->len &&
	    piece->data.len <= f->name.len - piece->at &&
	    memcmp(piece->digest.data, f->name.digest, FINGERPRINT_BYTES) ==
		    0) {
		memcpy(f->data + piece->at, piece->data.data, piece->data.len);
		if (f->len < piece->at + piece->data.len)
			f->len = piece->at + piece->data.len;
	}
	command_view_clear(&v);
}

static int read_from_log(struct content *c, struct fetching *f, struct err *e)
{
	struct history_page page = {0};
	struct bytes found;
	int rc = 0;

	if (!map_get(c->complete,
		     (struct bytes){f->name.digest, FINGERPRINT_BYTES}, &found))
		return 0;
	struct history_range range = {.from = get_u64(found.data),
				      .to = get_u64(found.data + 8)};

	while (rc == 0 && range.from <= range.to) {
		rc = history_read(c->log, range, &page, e);
		for (size_t i = 0; rc == 0 && i < page.n; i++)
			take_piece(f, &page.list[i]);
		range.from += page.n;
	}
	history_page_free(&page);
	return rc;
}

int content_fetch(struct content *c, struct value *v, struct arena *arena,
		  struct err *e)
{
	struct fetching f = {0};

	if (!cargo_open(v, &f.name))
		return 0;
	if (f.name.len > LIMIT_ROW_BYTES)
		return err_set(
			e, ERR_LIMIT,
			"a value is larger than the %zu MiB that a row may have",
			LIMIT_ROW_BYTES >> 20);
	f.data = arena_alloc(arena, f.name.len);
	c->log->state(c->log->ctx, read_from_depot, &f);
	const int rc = f.len < f.name.len ? read_from_log(c, &f, e) : 0;

	if (rc)
		return rc;
	if (f.len < f.name.len)
		return err_set(e, ERR_NOTFOUND,
			       "a large value is no longer in the change log");
	v->type = f.name.type;
	v->bytes = (struct bytes){f.data, f.name.len};
	return 0;
}
