/* Validates reported differences (difference.h), and stores them until they can
 * be resolved.
 *
 * The target reports before it applies the entry, so the difference may be due
 * to an ordinary change that is still in its stream. The report therefore
 * waits, under "g", task, log index and ordinal, until the target echoes that
 * entry. All of its earlier changes have arrived by then.
 *
 * A report of a row that a change is about to overwrite waits in the same way,
 * but is resolved just before that change's echo takes effect. */
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/control/key.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/resync/gap/difference.h"
#include "cluster/core/ledger/resync/gap/uncaptured.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/codec.h"
#include "proto/counter.h"
#include "proto/level.h"

static struct key waiting_key(uint32_t task_id, uint64_t index,
			      uint32_t ordinal)
{
	struct key key = key_of_u32(KEY_DIFFERENCE, task_id);

	key_u64(&key, index);
	key_u32(&key, ordinal);
	return key;
}

/* In the key of an overwritten row; no ordinal reaches it. */
#define OVERWRITTEN_BIT (UINT32_C(1) << 31)
/* The ordinals at which choose_key begins to search. */
#define SPARE_ORDINAL (OVERWRITTEN_BIT | UINT32_C(1) << 30)
#define SPARE_ORDINALS (UINT32_C(1) << 29)
/* Replaces the ordinal in the digest of a row with counters. */
#define COUNTER_SEED UINT32_MAX

static uint32_t ordinal_of(const Synod__Command__Difference *c)
{
	return c->ordinal | (c->is_overwritten ? OVERWRITTEN_BIT : 0);
}

/* -- waiting --------------------------------------------------------------- */
/* Encodes a report: the time, the delivered row, the existing row, an optional
 * read index, and the origin. */
static void write_record(struct value_buf *buf,
			 const Synod__Command__Difference *c)
{
	buf->len = 0;
	value_buf_zigzag(buf, c->time_us);
	value_buf_bytes(buf, codec_bytes(c->change));
	value_buf_bytes(buf, codec_bytes(c->existing));
	if (c->read_index)
		value_buf_varint(buf, c->read_index);
	value_buf_varint(buf, (uint64_t)c->origin);
}

/* Decodes those fields. The rows are borrowed from the record. */
static void read_record(struct bytes record, Synod__Command__Difference *out)
{
	struct value_reader in = value_reader(record);

	out->time_us = value_read_zigzag(&in);
	out->change = codec_lend(value_read_bytes(&in));
	out->existing = codec_lend(value_read_bytes(&in));
	out->read_index = in.end - in.at > 1 ? value_read_varint(&in) : 0;
	out->origin =
		(Synod__Command__Difference__Origin)value_read_varint(&in);
	CHECK(!in.is_bad);
}

void difference_images(struct bytes record, image_visit visit, void *ctx)
{
	struct value_reader in = value_reader(record);

	value_read_zigzag(&in);
	visit(ctx, value_read_bytes(&in));
	visit(ctx, value_read_bytes(&in));
}

static void wait_for_echo(struct ledger *l, const struct ledger_world *w,
			  const struct key *key,
			  const Synod__Command__Difference *c)
{
	struct value_buf *buf = &l->memory->record;

	write_record(buf, c);
	key_put(w->kv, *key, value_buf_view(buf));
}

/* Advances *at to the task's first waiting report up to log index `seen`. */
static bool next_waiting(const struct kv *kv, struct key *at, uint64_t seen,
			 struct bytes *value)
{
	struct bytes found;

	if (!kv->seek(kv->ctx, key_bytes(at), false, &found, value) ||
	    found.len != 17 || memcmp(found.data, at->data, 5) != 0 ||
	    get_u64_be(found.data + 5) > seen)
		return false;
	memcpy(at->data, found.data, found.len);
	at->len = found.len;
	return true;
}

static uint32_t table_of_record(struct bytes record)
{
	struct value_reader in = value_reader(record);

	value_read_zigzag(&in);
	return image_decode(value_read_bytes(&in)).table_id;
}

static void settle_waiting(struct ledger_turn *t, uint32_t task_id,
			   uint64_t seen, bool is_overwritten)
{
	const struct kv *kv = t->w->kv;
	int64_t time_us = t->time_us;
	struct bytes value;

	if (t->m->counts.n_waiting == 0)
		return;
	struct key at = key_of_u32(KEY_DIFFERENCE, task_id);
	while (next_waiting(kv, &at, seen, &value)) {
		const uint64_t index = get_u64_be(at.data + 5);

		if (is_overwritten &&
		    !(key_get_u32(key_bytes(&at), 13) & OVERWRITTEN_BIT)) {
			at = waiting_key(task_id, index, OVERWRITTEN_BIT);
			continue;
		}
		if (t->w->tasks->n_holds &&
		    index > holds_position(t->w->tasks, task_id,
					   table_of_record(value), seen)) {
			at = waiting_key(task_id, index,
					 key_get_u32(key_bytes(&at), 13) + 1);
			continue;
		}
		Synod__Command__Difference report = {.task_id = task_id,
						     .index = index,
						     .is_overwritten =
							     is_overwritten};

		read_record(value, &report);
		difference_resolve(t, &report);
		key_del(kv, at);
		t->m->counts.n_waiting--;
	}
	t->time_us = time_us;
}

void difference_settle_overwritten(struct ledger_turn *t, uint32_t task_id,
				   uint64_t applied)
{
	if (t->w->level >= LEVEL_UNCAPTURED)
		settle_waiting(t, task_id, applied, true);
}

void difference_settle(struct ledger_turn *t, uint32_t task_id, uint64_t seen)
{
	settle_waiting(t, task_id, seen, false);
}

/* The origin is the last byte of a record. */
static void note_task_gap(struct ledger_turn *t, uint32_t task_id)
{
	struct value_buf *buf = &t->m->record;
	struct key at = key_of_u32(KEY_DIFFERENCE, task_id);
	struct bytes value;

	while (next_waiting(t->w->kv, &at, UINT64_MAX, &value)) {
		const uint32_t ordinal = key_get_u32(key_bytes(&at), 13);
		const uint8_t origin = value.data[value.len - 1];
		const bool had_no_gap =
			origin == ORIGIN_HEAL || origin == ORIGIN_UNEXPECTED;

		if ((ordinal & OVERWRITTEN_BIT) && origin != ORIGIN_LOAD &&
		    origin != ORIGIN_EDIT) {
			value_buf_set(buf, value);
			buf->data[buf->len - 1] =
				had_no_gap ? ORIGIN_RESTORE : ORIGIN_EDIT;
			key_put(t->w->kv, at, value_buf_view(buf));
		}
		at = waiting_key(task_id, get_u64_be(at.data + 5), ordinal + 1);
	}
}

void difference_note_gap(struct ledger_turn *t, uint32_t connection_id)
{
	const Synod__Definition__Definition *d =
		catalog_definition(t->w->catalog);

	for (size_t i = 0; t->w->level >= LEVEL_UNCAPTURED && i < d->n_syncs;
	     i++)
		note_task_gap(t, task_apply_id(d->syncs[i]->id, connection_id));
}

void difference_forget(struct ledger *l, const struct kv *kv, uint32_t task_id)
{
	struct key at = key_of_u32(KEY_DIFFERENCE, task_id);
	struct bytes value;

	while (next_waiting(kv, &at, UINT64_MAX, &value)) {
		key_del(kv, at);
		l->memory->counts.n_waiting--;
	}
}

/* -- the command ----------------------------------------------------------- */
/* Validates a change. `of` has one bit for each permitted operation. */
static bool is_row(struct bytes whole, unsigned of,
		   const struct catalog_table **table,
		   const struct ledger_world *w)
{
	struct change c;

	if (change_decode(whole, &c) || !(of >> c.op & 1) ||
	    (c.key.len == 0) != (c.op == CHANGE_TRUNCATE))
		return false;
	*table = catalog_table(w->catalog, c.table_id);
	return *table != NULL;
}

static bool are_of_one_row(struct bytes a, struct bytes b)
{
	struct change x, y;

	return !change_decode(a, &x) && !change_decode(b, &y) &&
	       x.table_id == y.table_id &&
	       (x.op == CHANGE_TRUNCATE || bytes_compare(x.key, y.key) == 0);
}

enum slot { SLOT_FREE, SLOT_SAME_ROW, SLOT_OTHER_ROW };

static enum slot find_slot(const struct kv *kv, struct key key,
			   struct bytes existing)
{
	struct bytes record;

	if (!key_get(kv, key, &record))
		return SLOT_FREE;
	struct value_reader in = value_reader(record);

	(void)value_read_zigzag(&in);
	(void)value_read_bytes(&in);
	return are_of_one_row(value_read_bytes(&in), existing) ? SLOT_SAME_ROW
							       : SLOT_OTHER_ROW;
}

/* Finds the spare key that has a report of the row, or else a free one. */
static enum slot find_spare_key(const struct kv *kv,
				const Synod__Command__Difference *c,
				uint32_t seed, struct key *out)
{
	const struct bytes existing = codec_bytes(c->existing);
	const struct change row = image_decode(existing);
	const uint64_t digest = digest64_seed(
		row.key.data, row.key.len, (uint64_t)row.table_id << 32 | seed);
	uint32_t ordinal = SPARE_ORDINAL + digest % SPARE_ORDINALS;
	enum slot slot;

	do {
		*out = waiting_key(c->task_id, c->index, ordinal++);
		slot = find_slot(kv, *out, existing);
	} while (slot == SLOT_OTHER_ROW);
	return slot;
}

/* A task numbers the overwritten rows of an entry within one transaction. The
 * rows of a held table come in another one, and get the same numbers. A report
 * must only replace one of its own row, so the later one gets a spare key.
 * So does every write to a row with counters, because difference_note_change()
 * must find its report without knowing the number. */
static struct key choose_key(const struct ledger_world *w,
			     const struct catalog_table *table,
			     const Synod__Command__Difference *c)
{
	const struct key key = waiting_key(c->task_id, c->index, ordinal_of(c));
	const struct change came = image_decode(codec_bytes(c->change));
	const bool is_write = came.op == CHANGE_PUT ||
			      (came.op == CHANGE_PATCH && !came.is_early);
	struct key spare;

	if (!c->is_overwritten || w->level < LEVEL_COMPLETE_LOG)
		return key;
	/* The row under its previous key must not replace that under this one.
	 */
	if (image_op(codec_bytes(c->existing)) == CHANGE_PATCH) {
		(void)find_spare_key(w->kv, c, ordinal_of(c), &spare);
		return spare;
	}
	if (is_write && counter_is_in(table->table)) {
		(void)find_spare_key(w->kv, c, COUNTER_SEED, &spare);
		return spare;
	}
	if (find_spare_key(w->kv, c, c->ordinal, &spare) == SLOT_SAME_ROW ||
	    find_slot(w->kv, key, codec_bytes(c->existing)) == SLOT_OTHER_ROW)
		return spare;
	return key;
}

static bool is_origin_valid(const Synod__Command__Difference *c)
{
	const unsigned origin = (unsigned)c->origin;

	if (origin <= ORIGIN_RESTORE)
		return true;
	return c->is_overwritten
		       ? origin == ORIGIN_MISSING || origin == ORIGIN_UNEXPECTED
		       : origin == ORIGIN_LINK;
}

static bool take_difference(struct ledger *l, const struct ledger_world *w,
			    const Synod__Command__Difference *c)
{
	const unsigned row = 1U << CHANGE_READ | 1U << CHANGE_PUT;
	const unsigned read = row | 1U << CHANGE_ABSENT;
	const unsigned change = row | 1U << CHANGE_PATCH | 1U << CHANGE_DELETE |
				1U << CHANGE_TRUNCATE |
				(w->level >= LEVEL_RECONCILE ? read : 0);
	/* A PATCH has the backfilled columns of a row whose key is changing. */
	const unsigned found =
		read | (w->level >= LEVEL_DEPLOYS ? 1U << CHANGE_PATCH : 0);
	struct bytes came = codec_bytes(c->change);
	struct bytes existing = codec_bytes(c->existing);
	const struct catalog_table *table;
	uint32_t target_id = task_connection(c->task_id);
	struct bytes old;

	if (task_kind(c->task_id) != TASK_APPLY ||
	    !tasks_is_owner(w->tasks, c->task_id, c->epoch) ||
	    !is_row(existing, c->is_overwritten ? found : row, &table, w) ||
	    !is_row(came, c->is_overwritten ? change : read, &table, w) ||
	    !is_origin_valid(c) || !are_of_one_row(came, existing) ||
	    c->index > w->index || !ledger_cargo_is_there(w->kv, existing) ||
	    table->sync->id != task_sync(c->task_id) ||
	    !(table->targets & catalog_bit(target_id)))
		return false;
	const struct key key = choose_key(w, table, c);
	/* A row that is read again before it is overwritten may have changed.
	 */
	const bool is_again = key_get(w->kv, key, &old);

	if (c->is_overwritten ? !(table->sources & catalog_bit(target_id))
			      : is_again)
		return false;
	const bool is_seen =
		holds_position(w->tasks, c->task_id, table->table->id,
			       memory_seen(l->memory, c->task_id)) >= c->index;
	/* A rewound target gets entries again whose echoes are long past. */
	const bool is_replayed =
		is_seen && c->is_overwritten &&
		c->origin == SYNOD__COMMAND__DIFFERENCE__ORIGIN__RESTORE &&
		ledger_cargo_is_there(w->kv, came);

	/* Resolve at once if no echo will come, as from a pure target. */
	if (!(table->sources & catalog_bit(target_id)) || is_replayed) {
		struct ledger_turn t = {.l = l, .m = l->memory, .w = w};

		difference_resolve(&t, c);
		return true;
	}
	if (is_seen)
		return false; /* a duplicate of a resolved report */
	wait_for_echo(l, w, &key, c);
	l->memory->counts.n_waiting += !is_again;
	return true;
}

bool ledger_difference(struct ledger *l, const struct ledger_world *w,
		       const Synod__Command__Difference *c)
{
	turn_begin(l, w);
	bool is_taken = take_difference(l, w, c);
	turn_end(l, w);
	return is_taken;
}

/* -- changes that are captured after a report ------------------------------ */
static void update_read_index(struct ledger_turn *t, const struct ledger_row *r,
			      const struct ledger_claim *c, uint64_t index)
{
	Synod__Command__Difference report = {
		.task_id = task_apply_id(t->table->sync->id, c->maker),
		.index = index,
		.existing = codec_lend(c->image)};
	struct value_buf buf = {0};
	struct bytes record;
	struct key key;

	if (find_spare_key(t->w->kv, &report, COUNTER_SEED, &key) == SLOT_FREE)
		return;
	CHECK(key_get(t->w->kv, key, &record));
	read_record(record, &report);
	/* An earlier change may already have followed the read. */
	if (!report.read_index ||
	    vvec_get(&r->vector, c->maker) > report.read_index)
		return;
	const struct change read = image_decode(codec_bytes(report.existing));
	const bool is_before_read =
		uncaptured_precedes_read(t, r, c, image_of(&buf, &read));

	report.read_index = is_before_read ? t->w->index : 0;
	write_record(&buf, &report);
	key_put(t->w->kv, key, value_buf_view(&buf));
	value_buf_free(&buf);
}

void difference_note_change(struct ledger_turn *t, const struct ledger_row *r,
			    const struct ledger_claim *c)
{
	if (t->m->counts.n_waiting == 0 || t->w->level < LEVEL_COMPLETE_LOG ||
	    c->is_read || !counter_is_in(t->table->table))
		return;
	const struct row_side *s = uncaptured_deliveries(r, c->maker);
	/* Bound the cost of an ordinary change to a busy row. */
	const uint32_t limit = c->is_reported ? LIMIT_ROW_DELIVERIES : ROW_OLDS;

	for (uint32_t i = 0; s && i < s->n && i < limit; i++)
		update_read_index(t, r, c, s->list[i].index);
}
