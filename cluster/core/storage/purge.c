/* The records are specified in docs/internals/format-state.md. */
#include "cluster/core/storage/purge.h"

#include <stdio.h>

#include "base/advice.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "cluster/core/storage/connector_state.h"

/* The second byte of a key. */
enum purge_table {
	TABLE_REQUEST = 'q',  /* u64 due time, u64 entry */
	TABLE_ROUND = 'r',    /* one record */
	TABLE_RESTORED = 'x', /* one record, until the next ADVANCE */
	TABLE_REPORT = 'n',   /* u64 node */
	TABLE_TIME = 't',     /* u64 node, u64 entry */
};

enum { KEY_BYTES = 18, ROUND_BYTES = 24, FORGET_CALLS = 16 };

/* Entries that left a node before then get the time of a later round. */
#define TIMES_KEPT_US ((int64_t)3 * 366 * 24 * 3600 * 1000 * 1000)

/* -- records --------------------------------------------------------------- */
struct record_key {
	enum purge_table table;
	uint64_t major, minor;
};

static struct bytes encode_key(struct record_key k, uint8_t buf[KEY_BYTES])
{
	buf[0] = KEY_PURGE;
	buf[1] = (uint8_t)k.table;
	put_u64_be(buf + 2, k.major);
	put_u64_be(buf + 10, k.minor);
	return (struct bytes){buf, KEY_BYTES};
}

static bool get_record(const struct kv *kv, struct record_key k,
		       struct bytes *value)
{
	uint8_t buf[KEY_BYTES];

	return kv->get(kv->ctx, encode_key(k, buf), value);
}

static void put_record(const struct kv *kv, struct record_key k,
		       struct bytes value)
{
	uint8_t buf[KEY_BYTES];

	kv->put(kv->ctx, encode_key(k, buf), value);
}

static void put_flag(const struct kv *kv, struct record_key k)
{
	put_record(kv, k, (struct bytes){&(uint8_t){1}, 1});
}

static void delete_record(const struct kv *kv, struct record_key k)
{
	uint8_t buf[KEY_BYTES];

	kv->del(kv->ctx, encode_key(k, buf));
}

/* Moves *k to the first record of its table at or after it. */
static bool seek_record(const struct kv *kv, struct record_key *k,
			struct bytes *value)
{
	uint8_t buf[KEY_BYTES];
	struct bytes found;

	if (!kv->seek(kv->ctx, encode_key(*k, buf), false, &found, value) ||
	    found.len != KEY_BYTES || memcmp(found.data, buf, 2) != 0)
		return false;
	k->major = get_u64_be(found.data + 2);
	k->minor = get_u64_be(found.data + 10);
	return true;
}

static struct record_key first_key(enum purge_table table)
{
	return (struct record_key){.table = table};
}

/* -- requests -------------------------------------------------------------- */
void purge_request(const struct kv *kv, uint64_t entry, int64_t due_us)
{
	CHECK(entry < UINT64_MAX);
	put_flag(kv,
		 (struct record_key){TABLE_REQUEST,
				     due_us > 0 ? (uint64_t)due_us : 0, entry});
}

void purge_withdraw(const struct kv *kv, uint64_t entry, int64_t due_us)
{
	delete_record(kv, (struct record_key){TABLE_REQUEST,
					      due_us > 0 ? (uint64_t)due_us : 0,
					      entry});
}

bool purge_due_entry(const struct kv *kv, int64_t now_us, uint64_t limit,
		     uint64_t *entry)
{
	struct record_key k = first_key(TABLE_REQUEST);
	bool is_found = false;
	struct bytes v;

	*entry = 0;
	for (; seek_record(kv, &k, &v) && (int64_t)k.major <= now_us; k.minor++)
		if (k.minor <= limit && k.minor >= *entry) {
			*entry = k.minor;
			is_found = true;
		}
	return is_found;
}

bool purge_due_time(const struct kv *kv, uint64_t entry, int64_t *due_us)
{
	struct record_key k = first_key(TABLE_REQUEST);
	struct bytes v;

	for (; seek_record(kv, &k, &v); k.minor++)
		if (k.minor >= entry) {
			*due_us = (int64_t)k.major;
			return true;
		}
	return false;
}

static bool is_restored(const struct kv *kv)
{
	struct bytes v;

	return get_record(kv, first_key(TABLE_RESTORED), &v);
}

bool purge_can_advance(const struct kv *kv, int64_t now_us, uint64_t low_index)
{
	uint64_t entry;

	return is_restored(kv) ||
	       purge_due_entry(kv, now_us, low_index, &entry);
}

/* A recovery logs undelivered batches again, after the entries that the
 * requests name and before any proposal. */
static void extend_requests(const struct kv *kv, uint64_t entry)
{
	struct record_key k = first_key(TABLE_REQUEST);
	struct bytes v;

	for (; seek_record(kv, &k, &v); k.minor++)
		if (k.minor < entry) {
			delete_record(kv, k);
			purge_request(kv, entry, (int64_t)k.major);
		}
	delete_record(kv, first_key(TABLE_RESTORED));
}

static void delete_up_to(const struct kv *kv, enum purge_table table,
			 uint64_t minor)
{
	struct bytes v;

	for (struct record_key k = first_key(table); seek_record(kv, &k, &v);
	     k.minor++)
		if (k.minor <= minor)
			delete_record(kv, k);
}

void purge_take_over(const struct kv *kv)
{
	int64_t due_us;

	delete_up_to(kv, TABLE_REPORT, UINT64_MAX);
	delete_up_to(kv, TABLE_TIME, UINT64_MAX);
	if (purge_due_time(kv, 0, &due_us))
		put_flag(kv, first_key(TABLE_RESTORED));
}

/* -- rounds ---------------------------------------------------------------- */
struct purge_round purge_round(const struct kv *kv)
{
	struct bytes v;

	if (!get_record(kv, first_key(TABLE_ROUND), &v))
		return (struct purge_round){0};
	CHECK(v.len == ROUND_BYTES);
	return (struct purge_round){get_u64(v.data), get_u64(v.data + 8),
				    (int64_t)get_u64(v.data + 16)};
}

static bool has_record_up_to(const struct kv *kv, enum key_letter letter,
			     uint64_t entry)
{
	struct key at = key_table(letter);
	struct bytes v;

	return key_next(kv, &at, CONTROL_TABLE_KEY, &v) &&
	       get_u64_be(at.data + 1) <= entry;
}

/* Drops a bounded number of outcomes and large values. True: none is left. */
static bool drop_outcomes(struct control_turn *t, uint64_t upto)
{
	if (!outcome_archive_drop(t->kv, upto))
		return false;
	for (int i = 0; i < FORGET_CALLS; i++) {
		if (!has_record_up_to(t->kv, KEY_OUTCOME, upto) &&
		    !(t->c->depot.n &&
		      has_record_up_to(t->kv, KEY_CARGO_OF_ENTRY, upto)))
			return true;
		control_forget(t);
	}
	return false;
}

static void advance(struct control_turn *t, int64_t now_us)
{
	const uint64_t low = tasks_low_index(&t->c->tasks);
	const uint64_t purged = purge_round(t->kv).upto;
	uint8_t buf[ROUND_BYTES];
	uint64_t upto;

	if (is_restored(t->kv))
		extend_requests(t->kv, t->index - 1);
	if (!purge_due_entry(t->kv, now_us, low < t->index ? low : t->index - 1,
			     &upto))
		return;
	if (upto < purged)
		upto = purged;
	control_raise_floor(t, upto);
	/* Tidy entries delete the records of removed tables in steps. */
	if (!drop_outcomes(t, upto) || connector_state_has_garbage(t->kv) ||
	    key_index_has_garbage(t->kv))
		return;
	delete_up_to(t->kv, TABLE_REQUEST, upto);
	put_u64(buf, t->index);
	put_u64(buf + 8, upto);
	put_u64(buf + 16, (uint64_t)now_us);
	put_record(t->kv, first_key(TABLE_ROUND),
		   (struct bytes){buf, sizeof buf});
}

/* -- reports --------------------------------------------------------------- */
void purge_last_report(const struct kv *kv, uint64_t node_id,
		       struct purge_report *out)
{
	struct bytes v;

	*out = (struct purge_report){0};
	if (!get_record(kv, (struct record_key){TABLE_REPORT, node_id, 0}, &v))
		return;
	key_text_read(v, 8, out->problem, sizeof out->problem - 1);
	out->round = get_u64(v.data);
}

int64_t purge_time_on_node(const struct kv *kv, uint64_t node_id,
			   uint64_t entry)
{
	struct record_key k = {TABLE_TIME, node_id, entry};
	struct bytes v;

	if (!seek_record(kv, &k, &v) || k.major != node_id)
		return 0;
	CHECK(v.len == 8);
	return (int64_t)get_u64(v.data);
}

static void record_time(const struct kv *kv, const Synod__Command__Purge *in)
{
	struct record_key oldest = {TABLE_TIME, in->node_id, 0};
	uint8_t buf[8];
	struct bytes v;

	if (purge_time_on_node(kv, in->node_id, in->upto))
		return;
	if (seek_record(kv, &oldest, &v) && oldest.major == in->node_id &&
	    (int64_t)get_u64(v.data) < in->time_us - TIMES_KEPT_US)
		delete_record(kv, oldest);
	put_u64(buf, (uint64_t)in->time_us);
	put_record(kv, (struct record_key){TABLE_TIME, in->node_id, in->upto},
		   (struct bytes){buf, sizeof buf});
}

static void take_report(struct control_turn *t, const Synod__Command__Purge *in)
{
	const struct purge_round round = purge_round(t->kv);
	uint8_t buf[8 + 2 + PURGE_TEXT_MAX];
	struct control_member member;
	struct purge_report report;

	if (in->round > round.index || in->upto > round.upto ||
	    in->time_us <= 0 || !control_member(t->kv, in->node_id, &member)) {
		control_refuse(t, ERR_INVALID,
			       "invalid purge report" ADVICE_BUG);
		return;
	}
	purge_last_report(t->kv, in->node_id, &report);
	if (in->round <= report.round)
		return; /* proposed twice: the first one counts */
	if (!in->problem[0]) {
		report.round = in->round;
		record_time(t->kv, in);
	}
	snprintf(report.problem, sizeof report.problem, "%s", in->problem);
	put_u64(buf, report.round);
	put_record(t->kv, (struct record_key){TABLE_REPORT, in->node_id, 0},
		   (struct bytes){buf, key_text_write(buf, 8, report.problem)});
}

void purge_take(struct control_turn *t, const Synod__Command__Purge *in)
{
	if (in->step == SYNOD__COMMAND__PURGE__STEP__REPORT)
		take_report(t, in);
	else
		advance(t, in->time_us);
}
