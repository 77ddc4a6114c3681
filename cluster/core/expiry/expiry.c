#include "cluster/core/expiry/expiry.h"

#include <inttypes.h>

#include "cluster/core/expiry/pass.h"
#include "cluster/core/storage/purge.h"

enum { PASSES_PER_AGE = 8, INTERVAL_MAX_S = 86400, MARK_KEY_BYTES = 11 };
#define EXPIRY_SECOND_US INT64_C(1000000)

/* -- the settings ---------------------------------------------------------- */
struct expiry expiry_read(const struct kv *kv)
{
	struct expiry x = {0};
	struct bytes v;

	if (!key_get(kv, expiry_key(EXPIRY_AGES), &v))
		return x;
	struct value_reader in = value_reader(v);

	for (size_t i = 0; i < AGE__N; i++)
		x.ages_s[i] = value_read_varint(&in);
	x.set_index = value_read_varint(&in);
	x.pass_us = value_read_zigzag(&in);
	x.log_upto = value_read_varint(&in);
	x.journal_upto = value_read_varint(&in);
	CHECK(!in.is_bad);
	return x;
}

static void store_expiry(const struct kv *kv, const struct expiry *x)
{
	struct value_buf buf = {0};

	for (size_t i = 0; i < AGE__N; i++)
		value_buf_varint(&buf, x->ages_s[i]);
	value_buf_varint(&buf, x->set_index);
	value_buf_zigzag(&buf, x->pass_us);
	value_buf_varint(&buf, x->log_upto);
	value_buf_varint(&buf, x->journal_upto);
	key_put(kv, expiry_key(EXPIRY_AGES), value_buf_view(&buf));
	value_buf_free(&buf);
}

int64_t expiry_cutoff(const struct expiry *x, enum age_limit age,
		      int64_t now_us)
{
	const int64_t age_s = (int64_t)x->ages_s[age];
	int64_t interval_s = (age_s + PASSES_PER_AGE - 1) / PASSES_PER_AGE;

	if (age_s == 0 || now_us <= 0)
		return INT64_MIN;
	if (interval_s > INTERVAL_MAX_S)
		interval_s = INTERVAL_MAX_S;
	return now_us - now_us % (interval_s * EXPIRY_SECOND_US) -
	       age_s * EXPIRY_SECOND_US;
}

static bool has_cutoff_moved(const struct expiry *x, enum age_limit age,
			     int64_t now_us)
{
	return expiry_cutoff(x, age, now_us) !=
	       expiry_cutoff(x, age, x->pass_us);
}

bool expiry_is_due(const struct expiry *x, int64_t now_us)
{
	for (enum age_limit age = 0; age < AGE__N; age++)
		if (has_cutoff_moved(x, age, now_us))
			return true;
	return false;
}

/* -- marks: the times of log entries --------------------------------------- */
static struct key marks_of(enum age_limit age)
{
	struct key key = expiry_key(EXPIRY_MARK);

	key.data[key.len++] = (uint8_t)age;
	return key;
}

/* Moves *at to the next mark, if that is from before time_us. Returns its
 * entry, or 0. */
static uint64_t next_mark_before(const struct kv *kv, struct key *at,
				 int64_t time_us)
{
	const struct key prefix = marks_of((enum age_limit)at->data[2]);
	struct bytes v;

	if (!key_next(kv, at, MARK_KEY_BYTES, &v) ||
	    memcmp(at->data, prefix.data, prefix.len) != 0 ||
	    (int64_t)get_u64(v.data) >= time_us)
		return 0;
	return get_u64_be(at->data + prefix.len);
}

uint64_t expiry_entry_before(const struct kv *kv, enum age_limit age,
			     int64_t time_us)
{
	struct key at = marks_of(age);
	uint64_t last = 0, entry;

	while ((entry = next_mark_before(kv, &at, time_us)))
		last = entry;
	return last;
}

static void advance_marks(const struct control_turn *t, const struct expiry *x,
			  enum age_limit age, int64_t now_us)
{
	struct key at = marks_of(age), key = at;
	uint8_t time[8];

	if (!has_cutoff_moved(x, age, now_us))
		return;
	while (next_mark_before(t->kv, &at, expiry_cutoff(x, age, now_us)))
		key_del(t->kv, at);
	key_u64(&key, t->index);
	put_u64(time, (uint64_t)now_us);
	key_put(t->kv, key, (struct bytes){time, sizeof time});
}

/* -- commands -------------------------------------------------------------- */
static void take_age(struct control_turn *t, const Synod__Command__Expiry *in)
{
	const struct control_note note = {.type = "limit_changed",
					  .time_us = in->time_us};
	const unsigned named = age_limits_named(in->limit);
	struct expiry x = expiry_read(t->kv);

	if (!named || in->age_s > AGE_LIMIT_MAX_S) {
		control_refuse(t, ERR_INVALID,
			       "specify age, log-age, journal-age or dlq-age, "
			       "and at most 36500d; nothing was changed");
		return;
	}
	for (size_t i = 0; i < AGE__N; i++)
		if (named & 1U << i)
			x.ages_s[i] = in->age_s;
	x.set_index = t->index;
	x.pass_us = 0;
	x.journal_upto = 0;
	store_expiry(t->kv, &x);
	if (in->age_s)
		control_say(t, &note, "%s: %" PRIu64 " s", in->limit,
			    in->age_s);
	else
		control_say(t, &note, "%s: no limit", in->limit);
}

/* If a task holds back the first request, no earlier one covers the entries
 * that it has passed. */
static void request_log_purge(const struct control_turn *t, struct expiry *x,
			      const Synod__Command__Expiry *in)
{
	const uint64_t low = tasks_low_index(&t->c->tasks);

	if (in->log_upto <= x->log_upto)
		return;
	if (x->pass_us == 0 && low < in->log_upto)
		purge_request(t->kv, low, in->time_us);
	purge_request(t->kv, in->log_upto, in->time_us);
	x->log_upto = in->log_upto;
}

static void take_pass(struct control_turn *t, const Synod__Command__Expiry *in)
{
	struct expiry x = expiry_read(t->kv);

	if (in->time_us <= 0 || !expiry_is_due(&x, in->time_us) ||
	    in->set_index != x.set_index || in->log_upto > t->index ||
	    expiry_unfinished_step(t->kv))
		return;
	advance_marks(t, &x, AGE_LOG, in->time_us);
	advance_marks(t, &x, AGE_JOURNAL, in->time_us);
	request_log_purge(t, &x, in);
	if (in->journal_upto > x.journal_upto)
		x.journal_upto = in->journal_upto;
	x.pass_us = in->time_us;
	store_expiry(t->kv, &x);
	expiry_pass_begin(t, false);
}

void expiry_take(struct control_turn *t, const Synod__Command__Expiry *in)
{
	if (in->step == SYNOD__COMMAND__EXPIRY__STEP__SET)
		take_age(t, in);
	else if (in->step == SYNOD__COMMAND__EXPIRY__STEP__BEGIN)
		take_pass(t, in);
	else
		expiry_pass_continue(t);
}
