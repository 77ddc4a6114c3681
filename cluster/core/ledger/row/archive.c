#include "cluster/core/ledger/row/archive.h"

#include "base/check.h"
#include "proto/value_scan.h"

struct archive_item {
	struct archived_version version;
	bool is_difference; /* from the newer version; otherwise complete */
};

static bool take_item(struct value_reader *in, struct archive_item *item)
{
	if (in->at == in->end)
		return false;
	const uint64_t head = value_take_varint(in);

	*item = (struct archive_item){{head >> 1, value_take_bytes(in)},
				      head & 1};
	CHECK(!in->is_bad);
	return true;
}

static void put_item(struct value_buf *buf, const struct archive_item *item)
{
	value_add_varint(buf, item->version.index << 1 | item->is_difference);
	value_buf_bytes(buf, item->version.image);
}

static struct value *decode_values(const struct change *c, struct arena *arena)
{
	struct value *values = arena_zero(arena, c->n_values, sizeof *values);

	CHECK(!change_values(c, values));
	return values;
}

/* Reduces a complete item to a PATCH that turns the newer row into it. It stays
 * complete if there is no such PATCH, as across a delete or a schema change. */
static void reduce_item(struct archive_item *item, struct bytes newer,
			struct arena *arena)
{
	if (!image_is_row(item->version.image) || !image_is_row(newer))
		return;
	const struct change was = image_decode(item->version.image),
			    now = image_decode(newer);

	if (was.n_values != now.n_values)
		return;
	struct value *values = decode_values(&was, arena);
	const struct value *newer_values = decode_values(&now, arena);

	for (uint32_t i = 0; i < was.n_values; i++) {
		const bool is_present = value_is_told(&values[i]);

		if (is_present != value_is_told(&newer_values[i]))
			return;
		if (!is_present || value_equal(&values[i], &newer_values[i]))
			values[i] = (struct value){.state = VALUE_ABSENT};
	}
	item->is_difference = true;
	item->version.image =
		image_encode(&(struct change_row){.op = CHANGE_PATCH,
						  .table_id = was.table_id,
						  .key = was.key,
						  .values = values,
						  .n_values = was.n_values},
			     arena);
}

struct bytes archive_add(struct bytes archive, const struct archived_version *v,
			 uint64_t needed_from, struct arena *arena)
{
	struct value_reader in = value_scan_begin(archive);
	struct archive_item item = {.version = *v};
	struct value_buf buf = {0};

	put_item(&buf, &item);
	const size_t newest_len = buf.len;

	while (item.version.index > needed_from && take_item(&in, &item)) {
		const size_t len = buf.len;

		if (len == newest_len)
			reduce_item(&item, v->image, arena);
		put_item(&buf, &item);
		if (buf.len - newest_len > ARCHIVE_BYTES_MAX) {
			buf.len = len;
			break;
		}
	}
	return value_buf_end(&buf, arena);
}

struct bytes archive_find(struct bytes archive, uint64_t index,
			  struct arena *arena)
{
	struct value_reader in = value_scan_begin(archive);
	struct value_buf bufs[2] = {0};
	struct bytes image = {0}, found = {0};
	struct archive_item item;

	/* An overlay reads the previous result, so the buffers take turns. */
	for (size_t i = 0; !found.len && take_item(&in, &item); i++) {
		image = item.is_difference ? image_complete(&bufs[i % 2], image,
							    item.version.image)
					   : item.version.image;
		if (item.version.index <= index)
			found = (struct bytes){
				arena_copy(arena, image.data, image.len),
				image.len};
	}
	value_buf_free(&bufs[0]);
	value_buf_free(&bufs[1]);
	return found;
}

void archive_images(struct bytes archive, image_visit visit, void *ctx)
{
	struct value_reader in = value_scan_begin(archive);
	struct archive_item item;

	while (take_item(&in, &item))
		visit(ctx, item.version.image);
}
