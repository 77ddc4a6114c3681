/* The transforms are those of the Iceberg table specification. */
#include "connectors/iceberg/partition.h"

#include <stdlib.h>

#include "connectors/iceberg/bytes.h"
#include "connectors/iceberg/container.h"
#include "proto/calendar.h"

#define HOUR_US (3600 * CALENDAR_SECOND_US)
enum { EPOCH_YEAR = 1970, MONTHS = 12 };

static const char *const transform_names[ICE__TRANSFORMS] = {
	"identity", "year",   "month",    "day",
	"hour",     "bucket", "truncate", "void"};

/* -- specs ----------------------------------------------------------------- */
bool ice_transform_parse(const char *text, struct ice_partition_field *out)
{
	const size_t len = strcspn(text, "[");

	for (enum ice_transform i = 0; i < ICE__TRANSFORMS; i++) {
		if (strlen(transform_names[i]) != len ||
		    strncmp(text, transform_names[i], len) != 0)
			continue;
		out->transform = i;
		out->width = text[len] ? strtoll(text + len + 1, NULL, 10) : 0;
		return i == ICE_BUCKET || i == ICE_TRUNCATE
			       ? out->width > 0 && out->width <= INT32_MAX
			       : !text[len];
	}
	return false;
}

bool ice_transform_accepts(enum ice_transform transform, enum value_type type)
{
	const bool has_time = type == VALUE_DATETIME || type == VALUE_TIMESTAMP;

	switch (transform) {
	case ICE_IDENTITY:
		return type == VALUE_BOOL || type == VALUE_INT64 ||
		       type == VALUE_TEXT || type == VALUE_DATE || has_time;
	case ICE_HOUR:
		return has_time;
	case ICE_BUCKET:
		return type != VALUE_BOOL && type != VALUE_F32 &&
		       type != VALUE_F64;
	case ICE_TRUNCATE:
		return type == VALUE_INT64 || type == VALUE_TEXT;
	default:
		return has_time || type == VALUE_DATE;
	}
}

static bool parse_field(const json_t *json, const struct ice_layout *layout,
			struct ice_partition_field *f)
{
	const int64_t source_id = ice_json_number(json, "source-id");

	f->id = ice_json_number(json, "field-id");
	f->result.type = VALUE_INT64;
	f->result.max = INT32_MAX;
	while (f->column < layout->n &&
	       layout->columns[f->column].id != source_id)
		f->column++;
	if (!ice_transform_parse(ice_json_text(json, "transform"), f))
		return false;
	if (f->column == layout->n)
		return f->transform == ICE_VOID;
	const struct warehouse_column *source = &layout->columns[f->column];

	if (f->transform == ICE_IDENTITY || f->transform == ICE_TRUNCATE ||
	    (f->transform == ICE_VOID &&
	     ice_transform_accepts(ICE_IDENTITY, source->type)))
		ice_type_copy(&f->result, source);
	if (f->transform == ICE_DAY)
		f->result = (struct warehouse_column){.type = VALUE_DATE};
	return f->transform == ICE_VOID ||
	       ice_transform_accepts(f->transform, source->type);
}

int ice_spec_parse(const json_t *json, const struct ice_layout *layout,
		   struct arena *arena, struct ice_spec *out, struct err *e)
{
	const json_t *fields = json_object_get(json, "fields");
	char *text = json_dumps(fields, JSON_COMPACT);

	*out = (struct ice_spec){
		.id = ice_json_number(json, "spec-id"),
		.json = arena_strdup(arena, text ? text : "[]"),
		.n = json_array_size(fields)};
	free(text);
	out->fields = arena_zero(arena, out->n + 1, sizeof *out->fields);
	for (size_t i = 0; i < out->n; i++) {
		const json_t *f = json_array_get(fields, i);

		if (!parse_field(f, layout, &out->fields[i]))
			return err_set(
				e, ERR_SCHEMA,
				"Synod cannot compute the partition field %.100s (%.40s) for the type of its column; "
				"re-create the table with another partitioning",
				ice_json_text(f, "name"),
				ice_json_text(f, "transform"));
		out->fields[i].result.name =
			arena_strdup(arena, ice_json_text(f, "name"));
	}
	return 0;
}

/* -- buckets --------------------------------------------------------------- */
static uint32_t rotate_left(uint32_t n, unsigned by)
{
	return n << by | n >> (32 - by);
}

static uint32_t scramble(const uint8_t *data, size_t len)
{
	const uint32_t word = (uint32_t)ice_load_little_endian(data, len);

	return rotate_left(word * 0xcc9e2d51U, 15) * 0x1b873593U;
}

/* Austin Appleby's MurmurHash3 for 32 bits, with the seed 0. */
static uint32_t murmur3(struct bytes b)
{
	uint32_t hash = 0;
	size_t at = 0;

	for (; at + 4 <= b.len; at += 4) {
		hash ^= scramble(b.data + at, 4);
		hash = rotate_left(hash, 13) * 5 + 0xe6546b64U;
	}
	if (at < b.len)
		hash ^= scramble(b.data + at, b.len - at);
	hash ^= (uint32_t)b.len;
	hash = (hash ^ hash >> 16) * 0x85ebca6bU;
	hash = (hash ^ hash >> 13) * 0xc2b2ae35U;
	return hash ^ hash >> 16;
}

static int64_t number_of(const struct value *v)
{
	if (v->type == VALUE_BOOL)
		return v->boolean;
	return v->type == VALUE_INT64 || v->type == VALUE_TIME
		       ? v->i64
		       : warehouse_moment(v);
}

uint32_t ice_bucket_hash(const struct warehouse_column *c,
			 const struct value *v)
{
	uint8_t buf[WAREHOUSE_DECIMAL_BYTES];
	size_t from = 0;

	if (c->type == VALUE_TEXT || c->type == VALUE_BYTES)
		return murmur3(v->bytes);
	if (c->type == VALUE_UUID)
		return murmur3((struct bytes){v->uuid, sizeof v->uuid});
	if (c->type != VALUE_DECIMAL) {
		ice_store_little_endian(buf, (uint64_t)number_of(v));
		return murmur3((struct bytes){buf, sizeof(uint64_t)});
	}
	/* A decimal is hashed in the fewest bytes that keep its sign. */
	warehouse_unscaled(c, v->bytes, buf);
	while (from + 1 < sizeof buf &&
	       buf[from] == (buf[from + 1] & 0x80 ? 0xff : 0))
		from++;
	return murmur3((struct bytes){buf + from, sizeof buf - from});
}

/* -- partitions ------------------------------------------------------------ */
/* Iceberg's results have 32 bits, and overflow for an infinite timestamp. */
static int32_t transform_time(enum ice_transform transform,
			      const struct value *v)
{
	const int64_t n = warehouse_moment(v);
	const int64_t days =
		v->type == VALUE_DATE ? n : put_floor(n, CALENDAR_DAY_US);

	if (transform == ICE_HOUR)
		return (int32_t)put_floor(n, HOUR_US);
	if (transform == ICE_DAY)
		return (int32_t)days;
	const struct calendar_date date = calendar_date_of(days);
	const int64_t years = date.year - EPOCH_YEAR;

	return (int32_t)(transform == ICE_YEAR
				 ? years
				 : years * MONTHS + date.month - 1);
}

static struct bytes first_characters(struct bytes text, int64_t n)
{
	size_t len = 0;

	for (; len < text.len; len++)
		if ((text.data[len] & 0xc0) != 0x80 && n-- == 0)
			break;
	return (struct bytes){text.data, len};
}

static int64_t transform_number(const struct ice_partition_field *f,
				const struct warehouse_column *c,
				const struct value *v)
{
	switch (f->transform) {
	case ICE_IDENTITY:
		return number_of(v);
	case ICE_BUCKET:
		return (ice_bucket_hash(c, v) & INT32_MAX) % f->width;
	case ICE_TRUNCATE:
		return (int64_t)((uint64_t)put_floor(v->i64, f->width) *
				 (uint64_t)f->width);
	default:
		return transform_time(f->transform, v);
	}
}

void ice_spec_partition(const struct ice_spec *spec,
			const struct ice_layout *layout,
			const struct value *row, struct value_buf *out)
{
	for (size_t i = 0; i < spec->n; i++) {
		const struct ice_partition_field *f = &spec->fields[i];
		const bool is_set = f->transform != ICE_VOID &&
				    row[f->column].state == VALUE_SET;

		value_buf_zigzag(out, is_set); /* the branch of the union */
		if (!is_set)
			continue;
		const struct value *v = &row[f->column];

		if (f->result.type == VALUE_TEXT)
			ice_avro_put_bytes(
				out,
				f->transform == ICE_TRUNCATE
					? first_characters(v->bytes, f->width)
					: v->bytes);
		else if (f->result.type == VALUE_BOOL)
			put_char(out, (char)v->boolean);
		else
			value_buf_zigzag(
				out,
				transform_number(f, &layout->columns[f->column],
						 v));
	}
}

struct value ice_partition_next(const struct ice_partition_field *f,
				struct value_reader *in)
{
	struct value v = {VALUE_SET, VALUE_INT64, .i64 = 0};

	if (value_read_zigzag(in) == 0)
		return (struct value){.state = VALUE_NULL};
	v.i64 = f->result.type == VALUE_BOOL ? (int64_t)value_read_varint(in)
					     : value_read_zigzag(in);
	if (f->result.type != VALUE_TEXT)
		return v;
	const size_t len = (size_t)v.i64;

	if (len > (size_t)(in->end - in->at))
		return (struct value){.state = VALUE_NULL};
	in->at += len;
	return (struct value){VALUE_SET, VALUE_TEXT,
			      .bytes = {in->at - len, len}};
}
