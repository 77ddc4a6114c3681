#include "cluster/core/ledger/resync/verify/record.h"

#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"

enum {
	RECORD_FORMAT = 1,
	DIFFERENCE_PREFIX_BYTES = 1 + 4 + 1,
	DIFFERENCE_KEY_BYTES = DIFFERENCE_PREFIX_BYTES + 16,
	/* This unused table ID stores the total size of all differences. */
	TOTAL_ID = 0
};

/* -- the table's record ---------------------------------------------------- */
static void write_run(struct value_buf *buf, const struct verification_run *run)
{
	value_buf_varint(buf, run->begun_index);
	value_buf_zigzag(buf, run->begun_us);
	value_buf_zigzag(buf, run->updated_us);
	connection_set_write(buf, run->sides);
	value_buf_varint(buf, run->index);
	value_buf_varint(buf, run->n_rows);
	value_buf_varint(buf, run->n_estimate);
	for (size_t i = 0; i < VERIFICATION_KIND__N; i++)
		value_buf_varint(buf, run->n_differing[i]);
	value_buf_varint(buf, run->n_moving);
	value_buf_varint(buf, run->n_listed);
	value_buf_varint(buf, run->listed_bytes);
	value_buf_varint(buf, run->digest);
}

static void read_run(struct value_reader *in, struct verification_run *run)
{
	run->begun_index = value_read_varint(in);
	run->begun_us = value_read_zigzag(in);
	run->updated_us = value_read_zigzag(in);
	run->sides = connection_set_read(in);
	run->index = value_read_varint(in);
	run->n_rows = value_read_varint(in);
	run->n_estimate = value_read_varint(in);
	for (size_t i = 0; i < VERIFICATION_KIND__N; i++)
		run->n_differing[i] = value_read_varint(in);
	run->n_moving = value_read_varint(in);
	run->n_listed = value_read_varint(in);
	run->listed_bytes = value_read_varint(in);
	run->digest = value_read_varint(in);
}

/* out is zeroed. */
static void read_text(struct value_reader *in, char *out, size_t cap)
{
	const struct bytes text = value_read_bytes(in);

	CHECK(text.len < cap);
	if (text.len)
		memcpy(out, text.data, text.len);
}

static void write_problem(struct value_buf *buf,
			  const struct verification_problem *p)
{
	value_buf_varint(buf, p->obstacle);
	connection_set_write(buf, p->left_out);
	value_buf_varint(buf, p->is_total);
	value_buf_varint(buf, p->n_attempts);
	value_buf_zigzag(buf, p->time_us);
	value_buf_bytes(buf, bytes_of_text(p->reason));
}

static void read_problem(struct value_reader *in,
			 struct verification_problem *p)
{
	p->obstacle = (enum verification_obstacle)value_read_varint(in);
	p->left_out = connection_set_read(in);
	p->is_total = value_read_varint(in) != 0;
	p->n_attempts = (uint32_t)value_read_varint(in);
	p->time_us = value_read_zigzag(in);
	read_text(in, p->reason, sizeof p->reason);
}

static void write_table(struct value_buf *buf,
			const struct verification_table *t)
{
	value_buf_varint(buf, RECORD_FORMAT);
	value_buf_varint(buf, t->generation);
	value_buf_varint(buf, t->version);
	value_buf_varint(buf, t->request_index);
	value_buf_varint(buf, t->answered_index);
	value_buf_varint(buf, t->stale_index);
	value_buf_zigzag(buf, t->suspected_us);
	value_buf_varint(buf, t->n_suspicions);
	value_buf_varint(buf, t->repaired_index);
	value_buf_varint(buf, t->auto_repair_index);
	value_buf_varint(buf, t->n_rows_verified);
	value_buf_varint(buf, t->n_rows_repaired);
	value_buf_varint(buf, t->is_announced);
	write_run(buf, &t->result);
	write_run(buf, &t->run);
	value_buf_bytes(buf, t->cursor);
	write_problem(buf, &t->problem);
	/* A record of an older level keeps its bytes. */
	const bool has_times = t->result.read_us || t->run.read_us ||
			       t->rested_us || t->violation[0];

	if (t->replayed_index || has_times)
		value_buf_varint(buf, t->replayed_index);
	if (!has_times)
		return;
	value_buf_varint(buf, t->result.read_us);
	value_buf_varint(buf, t->run.read_us);
	value_buf_zigzag(buf, t->rested_us);
	if (t->violation[0])
		value_buf_bytes(buf, bytes_of_text(t->violation));
}

void verification_table_read(const struct kv *kv, uint32_t table_id,
			     struct verification_table *out)
{
	struct bytes value;

	*out = (struct verification_table){0};
	if (table_id == TOTAL_ID ||
	    !key_get(kv, key_of_u32(KEY_VERIFICATION, table_id), &value))
		return;
	struct value_reader in = value_reader(value);
	const uint64_t format = value_read_varint(&in);

	CHECK(format == RECORD_FORMAT);
	out->generation = (uint8_t)value_read_varint(&in);
	out->version = value_read_varint(&in);
	out->request_index = value_read_varint(&in);
	out->answered_index = value_read_varint(&in);
	out->stale_index = value_read_varint(&in);
	out->suspected_us = value_read_zigzag(&in);
	out->n_suspicions = (uint32_t)value_read_varint(&in);
	out->repaired_index = value_read_varint(&in);
	out->auto_repair_index = value_read_varint(&in);
	out->n_rows_verified = value_read_varint(&in);
	out->n_rows_repaired = value_read_varint(&in);
	out->is_announced = value_read_varint(&in) != 0;
	read_run(&in, &out->result);
	read_run(&in, &out->run);
	out->cursor = value_read_bytes(&in);
	read_problem(&in, &out->problem);
	if (in.at != in.end)
		out->replayed_index = value_read_varint(&in);
	if (in.at != in.end) {
		out->result.read_us = value_read_varint(&in);
		out->run.read_us = value_read_varint(&in);
		out->rested_us = value_read_zigzag(&in);
	}
	if (in.at != in.end)
		read_text(&in, out->violation, sizeof out->violation);
	CHECK(!in.is_bad);
}

static uint64_t bytes_of_table(const struct verification_table *t)
{
	return t->result.listed_bytes + t->run.listed_bytes;
}

static uint64_t bytes_of_other_tables(const struct verification_record *r)
{
	struct bytes value;

	if (!key_get(r->kv, key_of_u32(KEY_VERIFICATION, TOTAL_ID), &value))
		return 0;
	CHECK(value.len == 8);
	CHECK(get_u64(value.data) >= r->bytes_before);
	return get_u64(value.data) - r->bytes_before;
}

static void save_total(const struct verification_record *r)
{
	const struct key key = key_of_u32(KEY_VERIFICATION, TOTAL_ID);
	uint8_t value[8];

	if (bytes_of_table(&r->table) == r->bytes_before)
		return;
	const uint64_t total =
		bytes_of_other_tables(r) + bytes_of_table(&r->table);

	put_u64(value, total);
	if (total)
		key_put(r->kv, key, (struct bytes){value, sizeof value});
	else
		key_del(r->kv, key);
}

void record_open(struct verification_record *r, const struct kv *kv,
		 uint32_t table_id)
{
	*r = (struct verification_record){.kv = kv, .table_id = table_id};
	verification_table_read(kv, table_id, &r->table);
	record_set_cursor(r, r->table.cursor);
	r->bytes_before = bytes_of_table(&r->table);
}

void record_close(struct verification_record *r)
{
	value_buf_free(&r->cursor);
}

void record_save(struct verification_record *r)
{
	struct value_buf buf = {0};

	write_table(&buf, &r->table);
	key_put(r->kv, key_of_u32(KEY_VERIFICATION, r->table_id),
		value_buf_view(&buf));
	value_buf_free(&buf);
	save_total(r);
	record_close(r);
}

void record_delete(struct verification_record *r)
{
	record_drop_run(r);
	record_drop_result(r);
	key_del(r->kv, key_of_u32(KEY_VERIFICATION, r->table_id));
	save_total(r);
	record_close(r);
}

void record_set_cursor(struct verification_record *r, struct bytes cursor)
{
	value_buf_set(&r->cursor, cursor);
	r->table.cursor = value_buf_view(&r->cursor);
}

/* -- differences ----------------------------------------------------------- */
struct difference_key {
	uint8_t data[DIFFERENCE_KEY_BYTES];
};

static struct difference_key prefix_of(uint32_t table_id, uint8_t generation)
{
	struct difference_key key = {{KEY_VERIFIED_ROW}};

	put_u32_be(key.data + 1, table_id);
	key.data[DIFFERENCE_PREFIX_BYTES - 1] = generation;
	return key;
}

static struct difference_key key_of_row(uint32_t table_id, uint8_t generation,
					struct bytes row_key)
{
	struct difference_key key = prefix_of(table_id, generation);

	key_digest(key.data + DIFFERENCE_PREFIX_BYTES, row_key);
	return key;
}

static struct bytes whole_key(const struct difference_key *key)
{
	return (struct bytes){key->data, sizeof key->data};
}

static bool has_prefix(struct bytes found, const struct difference_key *key)
{
	return found.len == DIFFERENCE_KEY_BYTES &&
	       memcmp(found.data, key->data, DIFFERENCE_PREFIX_BYTES) == 0;
}

void verification_difference_write(struct value_buf *buf,
				   const struct verification_difference *d)
{
	value_buf_bytes(buf, d->key);
	connection_set_write(buf, d->present);
	connection_set_write(buf, d->differing);
	value_buf_varint(buf, d->digest);
}

void verification_difference_read(struct value_reader *in,
				  struct verification_difference *d)
{
	*d = (struct verification_difference){.key = value_read_bytes(in)};
	d->present = connection_set_read(in);
	d->differing = connection_set_read(in);
	d->digest = value_read_varint(in);
}

static void read_stored(struct bytes value, struct verification_difference *d)
{
	struct value_reader in = value_reader(value);

	verification_difference_read(&in, d);
	d->first_seen_us = value_read_zigzag(&in);
	d->index = value_read_varint(&in);
	CHECK(!in.is_bad);
}

static bool find_row(const struct kv *kv, const struct difference_key *key,
		     struct verification_difference *out)
{
	struct bytes value;

	if (!kv->get(kv->ctx, whole_key(key), &value))
		return false;
	read_stored(value, out);
	return true;
}

static uint8_t visible_generation(const struct kv *kv, uint32_t table_id)
{
	struct verification_table t;

	verification_table_read(kv, table_id, &t);
	return t.generation;
}

bool verification_difference_find(const struct kv *kv, uint32_t table_id,
				  struct bytes key,
				  struct verification_difference *out)
{
	const struct difference_key stored =
		key_of_row(table_id, visible_generation(kv, table_id), key);

	return find_row(kv, &stored, out);
}

bool verification_difference_next(const struct kv *kv, uint32_t table_id,
				  struct verification_walk *walk,
				  struct verification_difference *out)
{
	struct difference_key key =
		prefix_of(table_id, visible_generation(kv, table_id));
	const struct bytes from = {key.data, walk->has_begun
						     ? DIFFERENCE_KEY_BYTES
						     : DIFFERENCE_PREFIX_BYTES};
	struct bytes found, value;

	memcpy(key.data + DIFFERENCE_PREFIX_BYTES, walk->key_digest,
	       sizeof walk->key_digest);
	if (!kv->seek(kv->ctx, from, walk->has_begun, &found, &value) ||
	    !has_prefix(found, &key))
		return false;
	walk->has_begun = true;
	memcpy(walk->key_digest, found.data + DIFFERENCE_PREFIX_BYTES,
	       sizeof walk->key_digest);
	read_stored(value, out);
	return true;
}

bool verification_are_differences(struct bytes items)
{
	struct value_reader in = value_reader(items);
	struct verification_difference d;

	while (in.at != in.end && !in.is_bad)
		verification_difference_read(&in, &d);
	return !in.is_bad;
}

/*
 * Can another difference be stored? Each table has a minimum allowance, so that
 * other tables cannot keep it from listing its first rows.
 */
static bool has_room(const struct verification_record *r, uint64_t other_bytes,
		     size_t len)
{
	const struct verification_run *run = &r->table.run;
	const uint64_t bytes = run->listed_bytes + len;

	return run->n_listed < LIMIT_DIFFERENCES &&
	       bytes <= LIMIT_DIFFERENCES_BYTES &&
	       (bytes <= LIMIT_DIFFERENCES_BYTES_MIN ||
		other_bytes + bytes <= LIMIT_DIFFERENCES_BYTES_ALL);
}

static void add_difference(struct verification_record *r,
			   struct verification_difference *d, struct bytes item,
			   struct value_buf *buf)
{
	const uint8_t visible = r->table.generation;
	const struct difference_key old_key =
		key_of_row(r->table_id, visible, d->key);
	const struct difference_key key =
		key_of_row(r->table_id, !visible, d->key);
	struct verification_run *run = &r->table.run;
	struct verification_difference old;

	if (find_row(r->kv, &key, &old))
		return;
	d->first_seen_us = run->updated_us;
	d->index = run->index;
	if (find_row(r->kv, &old_key, &old)) {
		d->first_seen_us = old.first_seen_us;
		d->index = old.digest == d->digest ? old.index : d->index;
	}
	value_buf_set(buf, item);
	value_buf_zigzag(buf, d->first_seen_us);
	value_buf_varint(buf, d->index);
	r->kv->put(r->kv->ctx, whole_key(&key), value_buf_view(buf));
	run->n_listed++;
	run->listed_bytes += item.len;
	run->digest ^= digest64(item.data, item.len);
}

void record_add_differences(struct verification_record *r, struct bytes items)
{
	const uint64_t other_bytes = bytes_of_other_tables(r);
	struct value_reader in = value_reader(items);
	struct value_buf buf = {0};
	struct verification_difference d;

	while (in.at != in.end) {
		struct bytes item = {in.at, 0};

		verification_difference_read(&in, &d);
		CHECK(!in.is_bad);
		item.len = (size_t)(in.at - item.data);
		if (has_room(r, other_bytes, item.len))
			add_difference(r, &d, item, &buf);
	}
	value_buf_free(&buf);
}

static void unlist_row(struct verification_record *r, uint8_t generation,
		       struct verification_run *run, struct bytes row_key)
{
	const struct difference_key key =
		key_of_row(r->table_id, generation, row_key);
	struct verification_difference d;
	struct bytes value;

	if (!r->kv->get(r->kv->ctx, whole_key(&key), &value))
		return;
	struct value_reader in = value_reader(value);

	verification_difference_read(&in, &d);
	const size_t len = (size_t)(in.at - value.data);

	run->n_listed--;
	run->listed_bytes -= len;
	run->digest ^= digest64(value.data, len);
	r->kv->del(r->kv->ctx, whole_key(&key));
}

void record_unlist(struct verification_record *r, struct bytes key)
{
	unlist_row(r, r->table.generation, &r->table.result, key);
	unlist_row(r, !r->table.generation, &r->table.run, key);
}

static void drop_generation(struct verification_record *r, uint8_t generation,
			    struct verification_run *run)
{
	const struct difference_key key = prefix_of(r->table_id, generation);
	const struct bytes from = {key.data, DIFFERENCE_PREFIX_BYTES};
	struct bytes found, value;

	for (uint64_t i = 0; i < run->n_listed; i++) {
		const bool is_found =
			r->kv->seek(r->kv->ctx, from, false, &found, &value);

		CHECK(is_found && has_prefix(found, &key));
		ledger_delete_found(r->kv, found);
	}
	*run = (struct verification_run){0};
}

void record_drop_run(struct verification_record *r)
{
	drop_generation(r, !r->table.generation, &r->table.run);
	record_set_cursor(r, (struct bytes){0});
}

void record_drop_result(struct verification_record *r)
{
	drop_generation(r, r->table.generation, &r->table.result);
}

void record_finish_run(struct verification_record *r)
{
	record_drop_result(r);
	r->table.result = r->table.run;
	r->table.run = (struct verification_run){0};
	r->table.generation = !r->table.generation;
	record_set_cursor(r, (struct bytes){0});
}
