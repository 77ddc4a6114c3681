#include "connectors/iceberg/container.h"

#include "base/check.h"
#include "base/digest.h"
#include "connectors/iceberg/bytes.h"

#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>

enum {
	SYNC_BYTES = 16,
	BLOCK_BYTES_MAX = 64 << 20, /* after decompression */
	INFLATE_STEP_BYTES = 64 << 10,
	/* Values can take no bytes at all, so a record's size is no limit. */
	RECORD_VALUES_MAX = 1 << 18,
	DEPTH_MAX = 16,
	RAW_DEFLATE =
		-15, /* zlib's window bits for a stream without a header */
	DEFLATE_MEMORY_LEVEL = 8,
	ARENA_BYTES = 16384
};

static const char magic[] = {'O', 'b', 'j', 1};
static const struct avro_type null_type = {.base = TYPE_NULL};
static const struct ice_datum null_datum = {.type = &null_type};

/* -- values ---------------------------------------------------------------- */
struct datum_reader {
	struct value_reader in;
	struct arena *arena;
	size_t n_values;
	int depth;
};

static struct bytes take_fixed(struct value_reader *in, uint64_t len)
{
	if (in->is_bad || len > (uint64_t)(in->end - in->at)) {
		in->is_bad = true;
		return (struct bytes){0};
	}
	in->at += len;
	return (struct bytes){in->at - len, len};
}

static struct bytes take_sized(struct value_reader *in)
{
	return take_fixed(in, (uint64_t)value_read_zigzag(in));
}

/* After a negative count, a block has its size in bytes. */
static uint64_t take_count(struct value_reader *in)
{
	const int64_t n = value_read_zigzag(in);

	if (n >= 0)
		return (uint64_t)n;
	(void)value_read_zigzag(in);
	return -(uint64_t)n;
}

static void read_datum(struct datum_reader *r, const struct avro_type *type,
		       struct ice_datum *out);

static bool add_items(struct datum_reader *r, struct ice_datum *d, uint64_t n)
{
	r->in.is_bad |=
		n + d->n < n || n + d->n > RECORD_VALUES_MAX - r->n_values;
	if (r->in.is_bad)
		return false;
	r->n_values += n + d->n;
	d->items = arena_widen(r->arena, d->items, d->n, n, sizeof *d->items);
	return true;
}

/* The keys of a map are skipped. Iceberg's own maps are arrays of records. */
static void read_blocks(struct datum_reader *r, struct ice_datum *d)
{
	for (uint64_t n; (n = take_count(&r->in)) && add_items(r, d, n);)
		while (n--) {
			if (d->type->base == TYPE_MAP)
				(void)take_sized(&r->in);
			read_datum(r, d->type->members->type,
				   &d->items[d->n++]);
		}
}

static void read_plain(struct datum_reader *r, struct ice_datum *d)
{
	switch (d->type->base) {
	case TYPE_NULL:
		break;
	case TYPE_BOOLEAN:
		d->bytes = take_fixed(&r->in, 1);
		d->number = d->bytes.len && d->bytes.data[0];
		break;
	case TYPE_FLOAT:
	case TYPE_DOUBLE:
		d->bytes =
			take_fixed(&r->in, d->type->base == TYPE_FLOAT ? 4 : 8);
		break;
	case TYPE_FIXED:
		d->bytes = take_fixed(&r->in, d->type->size);
		break;
	case TYPE_BYTES:
	case TYPE_STRING:
		d->bytes = take_sized(&r->in);
		break;
	case TYPE_ARRAY:
	case TYPE_MAP:
		read_blocks(r, d);
		break;
	case TYPE_RECORD:
		if (!add_items(r, d, d->type->n_members))
			break;
		for (; d->n < d->type->n_members; d->n++)
			read_datum(r, d->type->members[d->n].type,
				   &d->items[d->n]);
		break;
	default:
		d->number = value_read_zigzag(&r->in);
	}
}

static void read_datum(struct datum_reader *r, const struct avro_type *type,
		       struct ice_datum *out)
{
	*out = null_datum;
	r->in.is_bad |= r->depth == DEPTH_MAX;
	if (r->in.is_bad)
		return;
	r->depth++;
	if (type->base == TYPE_UNION) {
		const uint64_t branch = (uint64_t)value_read_zigzag(&r->in);

		r->in.is_bad |= branch >= type->n_members;
		if (!r->in.is_bad)
			read_datum(r, type->members[branch].type, out);
	} else {
		const uint8_t *from = r->in.at;

		out->type = type;
		read_plain(r, out);
		out->encoded = (struct bytes){from, (size_t)(r->in.at - from)};
	}
	r->depth--;
}

const struct ice_datum *ice_datum_field(const struct ice_datum *record,
					const char *name)
{
	const size_t len = strlen(name);

	for (size_t i = 0; record->type->base == TYPE_RECORD && i < record->n;
	     i++) {
		const struct bytes quoted = record->type->members[i].label;

		if (quoted.len == len + 2 &&
		    memcmp(quoted.data + 1, name, len) == 0)
			return &record->items[i];
	}
	return &null_datum;
}

/* -- codecs ---------------------------------------------------------------- */
static bool inflate_block(struct bytes block, struct value_buf *out)
{
	z_stream z = {.next_in = block.data, .avail_in = (uInt)block.len};
	int rc = inflateInit2(&z, RAW_DEFLATE);

	CHECK(rc == Z_OK);
	while (rc == Z_OK && out->len < BLOCK_BYTES_MAX) {
		z.next_out = put_room(out, INFLATE_STEP_BYTES);
		z.avail_out = INFLATE_STEP_BYTES;
		rc = inflate(&z, Z_NO_FLUSH);
		out->len -= z.avail_out;
	}
	inflateEnd(&z);
	return rc == Z_STREAM_END;
}

static bool unzstd_block(struct bytes block, struct value_buf *out)
{
	ZSTD_DCtx *z = ZSTD_createDCtx();
	ZSTD_inBuffer in = {block.data, block.len, 0};
	size_t rc = 1;

	CHECK(z);
	for (bool has_moved = true; has_moved && rc && !ZSTD_isError(rc) &&
				    out->len < BLOCK_BYTES_MAX;) {
		ZSTD_outBuffer to = {put_room(out, INFLATE_STEP_BYTES),
				     INFLATE_STEP_BYTES, 0};

		rc = ZSTD_decompressStream(z, &to, &in);
		out->len -= to.size - to.pos;
		has_moved = to.pos > 0 || in.pos < in.size;
	}
	ZSTD_freeDCtx(z);
	return rc == 0;
}

static bool copy_block(struct bytes block, struct value_buf *out)
{
	put_bytes(out, block);
	return true;
}

/* -- reading --------------------------------------------------------------- */
struct container_header {
	struct type_scope scope;
	const struct avro_type *type;
	bool (*decompress)(struct bytes block, struct value_buf *out);
	struct bytes sync;
};

static bool is_text(struct bytes b, const char *text)
{
	return bytes_compare(b, bytes_of_text(text)) == 0;
}

static int fail_malformed(struct err *e)
{
	return err_set(e, ERR_CORRUPT, "it is not a valid Avro file");
}

static int read_header(struct value_reader *in, struct container_header *h,
		       struct err *e)
{
	const struct bytes begin = take_fixed(in, sizeof magic);
	struct bytes schema = {0}, codec = bytes_of_text("null");

	if (begin.len == 0 || memcmp(begin.data, magic, sizeof magic) != 0)
		return fail_malformed(e);
	for (uint64_t n; (n = take_count(in));)
		while (n-- && !in->is_bad) {
			const struct bytes name = take_sized(in);
			const struct bytes value = take_sized(in);

			if (is_text(name, "avro.schema"))
				schema = value;
			if (is_text(name, "avro.codec"))
				codec = value;
		}
	h->sync = take_fixed(in, SYNC_BYTES);
	if (in->is_bad || schema.len == 0 ||
	    type_parse(&h->scope, schema, &h->type, e))
		return fail_malformed(e);
	h->decompress = is_text(codec, "null")        ? copy_block
			: is_text(codec, "deflate")   ? inflate_block
			: is_text(codec, "zstandard") ? unzstd_block
						      : NULL;
	if (h->decompress)
		return 0;
	return err_set(
		e, ERR_CORRUPT,
		"its Avro codec is not deflate or zstandard; "
		"set the table property write.avro.compression-codec to gzip and rewrite the manifests");
}

static int read_records(const struct avro_type *type, struct bytes block,
			uint64_t n, const struct ice_record_sink *sink,
			struct err *e)
{
	struct arena arena;
	struct datum_reader r = {.in = value_reader(block), .arena = &arena};
	int rc = n > block.len ? fail_malformed(e) : 0;

	arena_init(&arena, ARENA_BYTES);
	while (rc == 0 && n--) {
		struct ice_datum record;

		arena_clear(&arena);
		r.n_values = 0;
		read_datum(&r, type, &record);
		rc = r.in.is_bad ? fail_malformed(e)
				 : sink->take(sink->ctx, &record, e);
	}
	arena_free(&arena);
	return rc;
}

int ice_container_read(struct bytes file, const struct ice_record_sink *sink,
		       struct err *e)
{
	struct value_reader in = value_reader(file);
	struct container_header h = {.type = &null_type};
	struct value_buf plain = {0};

	type_scope_init(&h.scope);
	int rc = read_header(&in, &h, e);

	while (rc == 0 && h.decompress && in.at < in.end) {
		const uint64_t n = (uint64_t)value_read_zigzag(&in);
		const struct bytes block = take_sized(&in);
		const struct bytes sync = take_fixed(&in, SYNC_BYTES);

		plain.len = 0;
		if (in.is_bad || bytes_compare(sync, h.sync) != 0 ||
		    !h.decompress(block, &plain))
			rc = fail_malformed(e);
		else if (n)
			rc = read_records(h.type, value_buf_view(&plain), n,
					  sink, e);
	}
	value_buf_free(&plain);
	type_scope_clear(&h.scope);
	return rc;
}

/* -- writing --------------------------------------------------------------- */
void ice_avro_put_bytes(struct value_buf *out, struct bytes data)
{
	value_buf_zigzag(out, (int64_t)data.len);
	put_bytes(out, data);
}

static void put_deflated(struct value_buf *out, struct bytes plain)
{
	z_stream z = {.next_in = plain.data, .avail_in = (uInt)plain.len};
	struct value_buf packed = {0};

	CHECK(deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, RAW_DEFLATE,
			   DEFLATE_MEMORY_LEVEL, Z_DEFAULT_STRATEGY) == Z_OK);
	z.avail_out = (uInt)deflateBound(&z, plain.len);
	z.next_out = put_room(&packed, z.avail_out);
	CHECK(deflate(&z, Z_FINISH) == Z_STREAM_END);
	ice_avro_put_bytes(out, (struct bytes){packed.data, z.total_out});
	deflateEnd(&z);
	value_buf_free(&packed);
}

void ice_container_write(const char *const *metadata, struct bytes records,
			 size_t n_records, struct value_buf *out)
{
	uint8_t sync[SYNC_BYTES];
	size_t n = 0;

	/* The marker only has to be unlikely in the file's contents. */
	ice_store_little_endian(sync, digest64(records.data, records.len));
	ice_store_little_endian(sync + 8, digest64(sync, 8));
	while (metadata[n])
		n++;
	put_bytes(out, (struct bytes){(const uint8_t *)magic, sizeof magic});
	value_buf_zigzag(out, (int64_t)(n / 2 + 1));
	for (size_t i = 0; i < n; i++)
		ice_avro_put_bytes(out, bytes_of_text(metadata[i]));
	ice_avro_put_bytes(out, bytes_of_text("avro.codec"));
	ice_avro_put_bytes(out, bytes_of_text("deflate"));
	put_char(out, 0);
	put_bytes(out, (struct bytes){sync, sizeof sync});
	if (n_records == 0)
		return;
	value_buf_zigzag(out, (int64_t)n_records);
	put_deflated(out, records);
	put_bytes(out, (struct bytes){sync, sizeof sync});
}
