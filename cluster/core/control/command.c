#include "cluster/core/control/command.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "proto/codec.h"
#include "proto/compression.h"
#include "proto/definition.pb-c.h"
#include "proto/ids.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "proto/stored_definition.h"

/* Protobuf tags, field << 3 | wire type 2: Command.append and Append.value. */
enum { TAG_APPEND = 3 << 3 | 2, TAG_VALUE = 1 << 3 | 2 };

/* Reads a varint of at most five bytes; false at the end or beyond. */
static bool varint_get(struct bytes *in, size_t *out)
{
	size_t v = 0;

	for (unsigned i = 0; i < 5 && i < in->len; i++) {
		v |= (size_t)(in->data[i] & 0x7f) << (7 * i);
		if (in->data[i] & 0x80)
			continue;
		in->data += i + 1;
		in->len -= i + 1;
		*out = v;
		return true;
	}
	return false;
}

/* An empty value is not written at all, as protobuf has it. */
static size_t append_body_bytes(size_t value_len)
{
	return value_len ? 1 + codec_varint_size(value_len) + value_len : 0;
}

size_t command_append_bytes(size_t value_len)
{
	size_t body = append_body_bytes(value_len);

	return CODEC_HEADER_BYTES + 1 + codec_varint_size(body) + body;
}

void command_append_write(struct bytes value, uint8_t *buf)
{
	size_t body = append_body_bytes(value.len);
	uint8_t *p = buf + CODEC_HEADER_BYTES;

	*p++ = TAG_APPEND;
	p = codec_varint_put(p, body);
	if (value.len) {
		*p++ = TAG_VALUE;
		p = codec_varint_put(p, value.len);
		memcpy(p, value.data, value.len);
		p += value.len;
	}
	codec_seal_in_place(CODEC_COMMAND, buf,
			    (size_t)(p - buf) - CODEC_HEADER_BYTES);
}

struct blob *command_seal(const Synod__Command__Command *command)
{
	return codec_seal(CODEC_COMMAND, &command->base);
}

struct blob *command_seal_body(const ProtobufCMessage *body)
{
	Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;

	codec_wrap(&command.base, body);
	return command_seal(&command);
}

/* The input is one field with this tag, and nothing else: on to its body. */
static bool enter_field(struct bytes *in, uint8_t tag)
{
	size_t len;

	if (in->len == 0 || in->data[0] != tag)
		return false;
	in->data++;
	in->len--;
	return varint_get(in, &len) && len == in->len;
}

/* Exactly what command_append_write writes. Other encodings of an append are
 * right as well and take the long way. */
static bool append_lend(struct bytes in, struct bytes *value)
{
	if (!enter_field(&in, TAG_APPEND) ||
	    (in.len && !enter_field(&in, TAG_VALUE)))
		return false;
	*value = in;
	return true;
}

/* -- a batch without a copy ------------------------------------------------ */
enum { TAG_BATCH = 9 << 3 | 2 };
enum {
	FIELD_ORIGINS = 16,
	FIELD_DELTA = 20,
	FIELD_REVISION = 24,
	FIELD_COMPRESSED = 25
};
enum { WIRE_VARINT = 0, WIRE_BYTES = 2 };

static bool wide_varint_get(struct bytes *in, uint64_t *out)
{
	uint64_t v = 0;

	for (unsigned i = 0; i < 10 && i < in->len; i++) {
		/* The tenth byte has room for one bit. */
		if (i == 9 && in->data[i] > 1)
			return false;
		v |= (uint64_t)(in->data[i] & 0x7f) << (7 * i);
		if (in->data[i] & 0x80)
			continue;
		in->data += i + 1;
		in->len -= i + 1;
		*out = v;
		return true;
	}
	return false;
}

static bool batch_bytes(struct bytes *in, ProtobufCBinaryData *out)
{
	size_t len;

	if (!varint_get(in, &len) || len > in->len)
		return false;
	*out = codec_lend((struct bytes){in->data, len});
	in->data += len;
	in->len -= len;
	return true;
}

static bool batch_field(unsigned field, struct bytes *in,
			Synod__Command__Batch *b)
{
	uint64_t n = 0;

	switch (field) {
	case 1:
	case FIELD_REVISION:
		if (!wide_varint_get(in, &n) || n > UINT32_MAX)
			return false;
		*(field == 1 ? &b->task_id : &b->revision) = (uint32_t)n;
		return true;
	case 2:
		return wide_varint_get(in, &b->epoch);
	case 3:
		return batch_bytes(in, &b->from);
	case 4:
		return batch_bytes(in, &b->to);
	case 5:
		return batch_bytes(in, &b->changes);
	case 6:
		if (!wide_varint_get(in, &n))
			return false;
		b->time_us = (int64_t)n;
		return true;
	case 7:
		if (!wide_varint_get(in, &n))
			return false;
		b->is_clock_off = n != 0;
		return true;
	case 8:
		return batch_bytes(in, &b->kept);
	case 9:
		return batch_bytes(in, &b->writers);
	case 10:
		return batch_bytes(in, &b->cargo);
	case FIELD_DELTA:
		return batch_bytes(in, &b->delta);
	case FIELD_COMPRESSED:
		return batch_bytes(in, &b->compressed);
	default:
		return batch_bytes(in, &b->origins);
	}
}

/* What protobuf-c writes: known fields, ascending, each at most once. */
static bool batch_lend(struct bytes in, Synod__Command__Batch *b)
{
	static const uint8_t wire[] = {
		[1] = WIRE_VARINT, [2] = WIRE_VARINT, [3] = WIRE_BYTES,
		[4] = WIRE_BYTES,  [5] = WIRE_BYTES,  [6] = WIRE_VARINT,
		[7] = WIRE_VARINT, [8] = WIRE_BYTES,  [9] = WIRE_BYTES,
		[10] = WIRE_BYTES,
	};
	unsigned last = 0;

	if (!enter_field(&in, TAG_BATCH))
		return false;
	synod__command__batch__init(b);
	while (in.len) {
		unsigned tag = in.data[0], field = tag >> 3;
		/* The tags of these fields take two bytes. */
		const bool is_long =
			(tag == (FIELD_ORIGINS << 3 | WIRE_BYTES) ||
			 tag == (FIELD_DELTA << 3 | WIRE_BYTES) ||
			 tag == (FIELD_COMPRESSED << 3 | WIRE_BYTES) ||
			 tag == (FIELD_REVISION << 3 | WIRE_VARINT)) &&
			in.len > 1 && in.data[1] == 1;

		if (field <= last || (!is_long && (field >= sizeof(wire) ||
						   (tag & 7) != wire[field])))
			return false;
		in.data += 1U + is_long;
		in.len -= 1U + is_long;
		last = field;
		if (!batch_field(field, &in, b))
			return false;
	}
	return true;
}

/* -- opening --------------------------------------------------------------- */
static int frame_open(struct bytes frame, struct bytes *body, struct err *e)
{
	return codec_open(CODEC_COMMAND, frame,
			  LIMIT_ENTRY_BYTES + CODEC_HEADER_BYTES, body, e);
}

static int body_open(struct bytes payload, struct bytes *body, struct err *e)
{
	if (payload.len < COMMAND_ID_BYTES)
		return err_set(e, ERR_CORRUPT,
			       "the command has no proposal id, so nothing was "
			       "changed" ADVICE_BUG);
	return frame_open((struct bytes){payload.data + COMMAND_ID_BYTES,
					 payload.len - COMMAND_ID_BYTES},
			  body, e);
}

static int tree_open(struct bytes body, Synod__Command__Command **tree,
		     struct err *e)
{
	ProtobufCMessage *m =
		codec_unpack(&synod__command__command__descriptor, body, e);

	if (!m)
		return e ? e->code : ERR_CORRUPT;
	*tree = (Synod__Command__Command *)m;
	return 0;
}

/* Sets the batch's changes to new memory, which the caller frees. */
static int expand_changes(Synod__Command__Batch *b, struct err *e)
{
	size_t len = 0;
	uint8_t *changes =
		b->changes.len ? NULL
			       : compression_unpack(codec_bytes(b->compressed),
						    LIMIT_ENTRY_BYTES, &len);

	if (!changes)
		return err_set(
			e, ERR_CORRUPT,
			"the changes of a batch cannot be decompressed" ADVICE_BUG);
	b->changes = (ProtobufCBinaryData){len, changes};
	return 0;
}

int command_open(struct bytes payload, struct bytes *value,
		 Synod__Command__Command **command, struct err *e)
{
	struct bytes body;
	int rc = body_open(payload, &body, e);

	*command = NULL;
	if (rc || append_lend(body, value))
		return rc;
	rc = tree_open(body, command, e);
	if (rc ||
	    (*command)->body_case != SYNOD__COMMAND__COMMAND__BODY_BATCH ||
	    (*command)->batch->compressed.len == 0)
		return rc;
	rc = expand_changes((*command)->batch, e);
	if (rc) {
		synod__command__command__free_unpacked(*command, NULL);
		*command = NULL;
	}
	return rc;
}

int command_view_peek(struct command_view *v, struct bytes payload,
		      struct err *e)
{
	struct bytes body;
	int rc = body_open(payload, &body, e);

	v->tree = NULL;
	v->expanded = NULL;
	if (rc)
		return rc;
	v->kind = COMMAND_APPEND;
	if (append_lend(body, &v->value))
		return 0;
	v->kind = COMMAND_BATCH;
	if (batch_lend(body, &v->batch))
		return 0;
	rc = tree_open(body, &v->tree, e);
	if (rc)
		return rc;
	v->kind = COMMAND_OTHER;
	if (v->tree->body_case == SYNOD__COMMAND__COMMAND__BODY_APPEND) {
		v->kind = COMMAND_APPEND;
		v->value = codec_bytes(v->tree->append->value);
	}
	if (v->tree->body_case == SYNOD__COMMAND__COMMAND__BODY_BATCH) {
		v->kind = COMMAND_BATCH;
		v->batch = *v->tree->batch;
	}
	return 0;
}

static bool is_compressed(const struct command_view *v)
{
	return v->kind == COMMAND_BATCH && v->batch.compressed.len;
}

size_t command_view_size(const struct command_view *v)
{
	return is_compressed(v)
		       ? compression_size(codec_bytes(v->batch.compressed))
		       : v->batch.changes.len;
}

int command_view_expand(struct command_view *v, struct err *e)
{
	if (!is_compressed(v))
		return 0;
	const int rc = expand_changes(&v->batch, e);

	if (rc)
		return rc;
	v->expanded = v->batch.changes.data;
	v->batch.compressed = (ProtobufCBinaryData){0};
	return 0;
}

int command_view_open(struct command_view *v, struct bytes payload,
		      struct err *e)
{
	int rc = command_view_peek(v, payload, e);

	if (rc == 0 && (rc = command_view_expand(v, e)))
		command_view_clear(v);
	return rc;
}

void command_view_clear(struct command_view *v)
{
	free(v->expanded);
	v->expanded = NULL;
	if (v->tree)
		synod__command__command__free_unpacked(v->tree, NULL);
	v->tree = NULL;
}

/* -- levels ---------------------------------------------------------------- */
static bool has_high_id(const Synod__Definition__Definition *d)
{
	for (size_t i = 0; i < d->n_connections; i++)
		if (d->connections[i]->id >= TASK_LOW)
			return true;
	return false;
}

static uint32_t definition_level(ProtobufCBinaryData packed)
{
	Synod__Definition__Definition *d =
		stored_definition_unpack(codec_bytes(packed), NULL);
	/* No definition at all is refused by every program alike. */
	uint32_t level = d ? level_of(&d->base) : LEVEL_FIRST;

	if (d && level < LEVEL_SITES && has_high_id(d))
		level = LEVEL_SITES;
	if (level < LEVEL_COMPRESSION &&
	    stored_definition_is_compressed(codec_bytes(packed)))
		level = LEVEL_COMPRESSION;
	if (d)
		synod__definition__definition__free_unpacked(d, NULL);
	return level;
}

uint32_t command_level(const Synod__Command__Command *c)
{
	uint32_t level = level_of(&c->base);

	if (c->body_case == SYNOD__COMMAND__COMMAND__BODY_REVISION) {
		uint32_t inside = definition_level(c->revision->definition);
		level = inside > level ? inside : level;
	}
	return level;
}

uint32_t command_level_sealed(struct bytes sealed)
{
	struct bytes body, value;
	Synod__Command__Batch batch;
	Synod__Command__Command *tree;

	if (frame_open(sealed, &body, NULL))
		return LEVEL_BEYOND;
	if (append_lend(body, &value))
		return LEVEL_FIRST;
	if (batch_lend(body, &batch))
		return batch.compressed.len ? LEVEL_COMPRESSION
		       : batch.revision     ? LEVEL_COMPLETE_LOG
					    : LEVEL_FIRST;
	if (tree_open(body, &tree, NULL))
		return LEVEL_BEYOND;
	uint32_t level = command_level(tree);
	synod__command__command__free_unpacked(tree, NULL);
	return level;
}
