#include "connectors/common/adapter/id_map.h"

#include "base/check.h"
#include "base/digest.h"
#include "base/endian.h"
#include "connectors/common/adapter/link_state.h"
#include "connectors/common/adapter/rich_text.h"

/*
 * A stored entry consists of these flags, the ID, n_ranks, then the sign, the
 * version and the place if their flags are set, and finally the digests.
 */
enum {
	HAS_SIGN = 1,
	HAS_VERSION = 2,
	HAS_PLACE = 4,
	LACKS_KEY = 8,
	IS_KEYLESS = 16,
	HAS_INACTIVE_ROW = 32,
	HAS_REJECTED_WRITE = 64,
	IS_UNFINISHED = 128
};

/* -- encoding -------------------------------------------------------------- */
void adapter_digests_write(struct value_buf *buf, const uint64_t *list,
			   size_t n)
{
	uint8_t bytes[8];

	for (size_t i = 0; i < n; i++) {
		put_u64(bytes, list[i]);
		value_buf_put(buf, bytes, list[i] ? ADAPTER_DIGEST_BYTES : 0);
	}
}

static uint64_t read_digest(struct value_reader *in)
{
	uint8_t bytes[8] = {0};

	CHECK(in->end - in->at >= ADAPTER_DIGEST_BYTES);
	memcpy(bytes, in->at, ADAPTER_DIGEST_BYTES);
	in->at += ADAPTER_DIGEST_BYTES;
	return get_u64(bytes);
}

const uint64_t *adapter_digests_read(struct value_reader *in,
				     struct arena *arena, size_t *n)
{
	*n = (size_t)(in->end - in->at) / ADAPTER_DIGEST_BYTES;
	uint64_t *list = arena_zero(arena, *n, sizeof *list);

	for (size_t i = 0; i < *n; i++)
		list[i] = read_digest(in);
	return list;
}

void adapter_place_write(struct value_buf *buf,
			 const struct adapter_place *place)
{
	value_buf_varint(buf, place->task_id);
	value_buf_varint(buf, place->index);
	value_buf_varint(buf, place->ordinal);
}

struct adapter_place adapter_place_read(struct value_reader *in)
{
	struct adapter_place place = {.task_id =
					      (uint32_t)value_read_varint(in)};

	place.index = value_read_varint(in);
	place.ordinal = (uint32_t)value_read_varint(in);
	return place;
}

static struct bytes write_entry(const struct id_map *r,
				const struct id_map_entry *entry)
{
	const bool is_id_key = !bytes_compare(
		entry->id, adapter_key_text(entry->key, r->arena));
	struct value_buf buf = {0};

	value_buf_varint(
		&buf,
		(entry->sign ? HAS_SIGN : 0U) |
			(entry->version.len ? HAS_VERSION : 0U) |
			(entry->written.task_id ? HAS_PLACE : 0U) |
			(entry->lacks_key ? LACKS_KEY : 0U) |
			(entry->has_inactive_row ? HAS_INACTIVE_ROW : 0U) |
			(entry->has_rejected_write ? HAS_REJECTED_WRITE : 0U) |
			(entry->is_unfinished ? IS_UNFINISHED : 0U) |
			(entry->is_keyless ? IS_KEYLESS : 0U));
	value_buf_bytes(&buf, is_id_key ? (struct bytes){0} : entry->id);
	value_buf_varint(&buf, entry->n_ranks);
	adapter_digests_write(&buf, &entry->sign, 1);
	if (entry->version.len)
		value_buf_bytes(&buf, entry->version);
	if (entry->written.task_id)
		adapter_place_write(&buf, &entry->written);
	adapter_digests_write(&buf, entry->digests, entry->n_digests);
	return value_buf_end(&buf, r->arena);
}

static void read_entry(const struct id_map *r, struct bytes key,
		       struct bytes value, struct id_map_entry *out)
{
	struct value_reader in = value_reader(value);
	const uint64_t flags = value_read_varint(&in);

	*out = (struct id_map_entry){
		.key = {arena_copy(r->arena, key.data, key.len), key.len},
		.id = value_read_bytes(&in),
		.lacks_key = flags & LACKS_KEY,
		.has_inactive_row = flags & HAS_INACTIVE_ROW,
		.has_rejected_write = flags & HAS_REJECTED_WRITE,
		.is_unfinished = flags & IS_UNFINISHED,
		.is_keyless = flags & IS_KEYLESS};
	out->n_ranks = (uint32_t)value_read_varint(&in);
	if (out->id.len == 0)
		out->id = adapter_key_text(out->key, r->arena);
	if (flags & HAS_SIGN)
		out->sign = read_digest(&in);
	if (flags & HAS_VERSION)
		out->version = value_read_bytes(&in);
	if (flags & HAS_PLACE)
		out->written = adapter_place_read(&in);
	CHECK(!in.is_bad);
	out->digests = adapter_digests_read(&in, r->arena, &out->n_digests);
}

/* -- keys derived from remote IDs ------------------------------------------ */
static struct value uuid_of(uint64_t seed, struct bytes id)
{
	struct value v = {.state = VALUE_SET, .type = VALUE_UUID};

	seed = digest64_seed(id.data, id.len, seed);
	put_u64(v.uuid, seed);
	put_u64(v.uuid + 8, digest64_seed(id.data, id.len, ~seed));
	/* Mark it as a version 8 (custom) UUID, as in RFC 9562. */
	v.uuid[6] = (uint8_t)((v.uuid[6] & 0x0f) | 0x80);
	v.uuid[8] = (uint8_t)((v.uuid[8] & 0x3f) | 0x80);
	return v;
}

struct value id_map_make_uuid(const struct id_map *r, uint64_t seed,
			      struct bytes id)
{
	const struct state_key name =
		state_key(PREFIX_SEED, r->number, (struct bytes){0});
	struct bytes kept;
	uint8_t bytes[8];

	put_u64(bytes, seed);
	if (!state_view_get(r->view, &name, r->arena, &kept))
		state_view_put(r->view, &name,
			       (struct bytes){bytes, sizeof bytes});
	return uuid_of(seed, id);
}

/* Returns the key derived from this ID, or nothing if the table has no seed. */
static struct bytes derived_key_of_id(const struct id_map *r, struct bytes id)
{
	const struct state_key name =
		state_key(PREFIX_SEED, r->number, (struct bytes){0});
	struct bytes seed;

	if (!state_view_get(r->view, &name, r->arena, &seed))
		return (struct bytes){0};
	CHECK(seed.len == sizeof(uint64_t));
	const struct value v = uuid_of(get_u64(seed.data), id);

	return adapter_key_pack(&v, r->arena);
}

/*
 * Finds an entry by the key derived from this ID. The entry's ID is checked,
 * because another record may carry that key.
 */
static bool get_by_derived_key(const struct id_map *r, struct bytes id,
			       struct id_map_entry *out)
{
	const struct bytes key = derived_key_of_id(r, id);
	struct id_map_entry entry;

	if (!key.len || !id_map_get(r, key, &entry) ||
	    bytes_compare(entry.id, id) != 0)
		return false;
	*out = entry;
	return true;
}

/* -- entries --------------------------------------------------------------- */
bool id_map_get(const struct id_map *r, struct bytes key,
		struct id_map_entry *out)
{
	const struct state_key name = state_key(PREFIX_RECORD, r->number, key);
	struct bytes value;

	if (!state_view_get(r->view, &name, r->arena, &value))
		return false;
	read_entry(r, key, value, out);
	return true;
}

/* If the ID is the key, no index entry is needed. */
bool id_map_by_id(const struct id_map *r, struct bytes id,
		  struct id_map_entry *out)
{
	const struct state_key name = state_key(PREFIX_ID, r->number, id);
	struct bytes key = {0};

	if (r->table->key == SERVICE_KEY_ID) {
		const struct value v = adapter_key_value(
			id, r->table->fields[0].type, r->arena);

		key = adapter_key_pack(&v, r->arena);
	} else if (!state_view_get(r->view, &name, r->arena, &key)) {
		return get_by_derived_key(r, id, out);
	}
	return key.len && id_map_get(r, key, out);
}

struct state_key id_map_begin(const struct id_map *r)
{
	return state_key(PREFIX_RECORD, r->number, (struct bytes){0});
}

bool id_map_next(const struct id_map *r, struct state_key *at,
		 struct id_map_entry *out)
{
	struct bytes value;

	if (!state_view_next(r->view, at, STATE_KEY_HEAD, r->arena, &value))
		return false;
	read_entry(r, state_key_rest(at), value, out);
	return true;
}

void id_map_put(const struct id_map *r, const struct id_map_entry *entry)
{
	const struct state_key name =
		state_key(PREFIX_RECORD, r->number, entry->key);
	const struct bytes value = write_entry(r, entry);
	struct bytes was;

	if (!state_view_get(r->view, &name, r->arena, &was) ||
	    bytes_compare(was, value) != 0)
		state_view_put(r->view, &name, value);
	if (r->on_put)
		r->on_put(r->ctx, r, entry);
}

void id_map_add(const struct id_map *r, const struct id_map_entry *entry)
{
	const struct state_key name =
		state_key(PREFIX_ID, r->number, entry->id);
	struct bytes older;

	id_map_put(r, entry);
	if (r->table->key == SERVICE_KEY_ID)
		return;
	/*
	 * A derived key normally needs no index entry. A child always gets one,
	 * because children are found by the prefix of their IDs.
	 */
	if (r->table->has_child_ids ||
	    bytes_compare(entry->key, derived_key_of_id(r, entry->id)) != 0 ||
	    state_view_get(r->view, &name, r->arena, &older))
		state_view_put(r->view, &name, entry->key);
}

struct state_key id_map_name_original(const struct id_map *r, struct bytes key,
				      size_t field)
{
	uint8_t *rest = arena_alloc(r->arena, 4 + key.len);

	put_u32(rest, state_key_table(r->table->fields[field].name));
	memcpy(rest + 4, key.data, key.len);
	return state_key(PREFIX_ORIGINAL, r->number,
			 (struct bytes){rest, 4 + key.len});
}

static void delete_originals(const struct id_map *r, struct bytes key)
{
	for (size_t i = 0; i < r->table->n_fields; i++) {
		if (i > 0 && !service_is_rich(&r->table->fields[i]))
			continue;
		const struct state_key name = id_map_name_original(r, key, i);
		struct bytes text;

		if (state_view_get(r->view, &name, r->arena, &text))
			state_view_delete(r->view, &name);
	}
}

void id_map_delete(const struct id_map *r, const struct id_map_entry *entry)
{
	struct state_key name = state_key(PREFIX_RECORD, r->number, entry->key);

	state_view_delete(r->view, &name);
	delete_originals(r, entry->key);
	link_note_put(r, PREFIX_LINK_KEY, entry->key, (struct link_note){0});
	name = state_key(PREFIX_ID, r->number, entry->id);
	if (r->table->key != SERVICE_KEY_ID)
		state_view_delete(r->view, &name);
}

/* -- comparing values with an entry ---------------------------------------- */
uint64_t id_map_knows(const struct id_map *r, const struct id_map_entry *entry,
		      size_t field, const struct value *v)
{
	const uint64_t digest =
		adapter_field_digest(&r->table->fields[field], v, r->arena);

	/* The digests are usually in field order, without the key. */
	for (size_t i = 0; i < entry->n_digests; i++) {
		const uint64_t known =
			entry->digests[(field - 1 + i) % entry->n_digests];

		if ((known & ~(uint64_t)DIGEST_NORMALIZED) == digest)
			return known;
	}
	return 0;
}

bool id_map_has_value(const struct id_map *r, const struct id_map_entry *entry,
		      size_t field, const struct value *v)
{
	if (id_map_knows(r, entry, field, v))
		return true;
	const struct service_field *f = &r->table->fields[field];
	const struct value stored = adapter_rich_round_trip(f, v, r->arena);

	return service_is_rich(f) && id_map_knows(r, entry, field, &stored);
}

bool id_map_is_new_field(const struct id_map *r,
			 const struct id_map_entry *entry, size_t field)
{
	return entry->n_ranks && r->ranks[field] >= entry->n_ranks;
}

bool id_map_is_whole(const struct id_map *r, const struct id_map_entry *entry)
{
	size_t n = 0;

	for (size_t i = 0; i < entry->n_digests; i++)
		n += entry->digests[i] != 0;
	return n + 1 == r->table->n_fields;
}

static uint64_t shorten_sign(uint64_t sign)
{
	return sign ? sign >> 16 | 1 : 0;
}

/* If a table cannot be read by ID, the time serves as the version. */
static struct bytes write_time(const struct id_map *r, int64_t time_us)
{
	struct value_buf buf = {0};

	value_buf_zigzag(&buf, time_us);
	return value_buf_end(&buf, r->arena);
}

bool id_map_is_later(const struct id_map *r, const struct id_map_entry *entry,
		     const struct service_record *record)
{
	if (r->table->can_get || r->table->is_guarded || !record->changed_us ||
	    entry->version.len == 0)
		return false;
	struct value_reader in = value_reader(entry->version);

	return value_read_zigzag(&in) > record->changed_us;
}

void id_map_renew(const struct id_map *r, struct id_map_entry *entry,
		  const struct service_record *record, const uint64_t *digests)
{
	entry->digests = digests + 1;
	entry->n_ranks = r->n_ranks;
	entry->n_digests = r->table->n_fields - 1;
	entry->sign = record->is_ripe && id_map_is_whole(r, entry)
			      ? shorten_sign(record->sign)
			      : 0;
	entry->version =
		r->table->is_guarded ? record->version : (struct bytes){0};
	if (!r->table->can_get && !r->table->is_guarded && record->changed_us)
		entry->version = write_time(r, record->changed_us);
}

bool id_map_has_sign(const struct id_map_entry *entry, uint64_t sign)
{
	return sign && entry->sign == shorten_sign(sign);
}
