/* Which messages a commit takes, and when an election begins: three replicas in
 * virtual time, on disks and a network that move only when the test says so. */
#include <stdlib.h>
#include <string.h>

#include "cluster/replica/replica.h"
#include "proto/codec.h"
#include "proto/limits.h"
#include "proto/peer.pb-c.h"
#include "tests/unit/unit.h"

enum { NODES = 3, FRAMES = 256, DELAY_US = 20000, STEP_US = 100 };
enum { ROUTINE = 'r', URGENT = 'u' };

struct counts {
	unsigned groups, notices, replies, fates; /* messages that it got */
	unsigned writes, committed;               /* the latter: its fates */
};

struct member {
	struct rig *rig;
	struct replica *replica;
	uint64_t id, ticket, commit;
	bool is_frozen, is_disk_stuck;
	struct blob *frames[FRAMES];
	uint64_t senders[FRAMES];
	size_t n_frames;
	struct counts counts;
};

struct rig {
	int64_t now_us;
	struct blob *first;
	struct member members[NODES];
	struct member *leader, *a, *b;
};

static int64_t read_clock(void *ctx)
{
	return ((struct rig *)ctx)->now_us;
}

static void disk_load(void *ctx, struct replica_loaded *out)
{
	*out = (struct replica_loaded){
		.term = 1, .first_index = 1, .last_index = 1};
}

static bool disk_read(void *ctx, uint64_t index, struct log_entry *out)
{
	const struct blob *first = ((struct member *)ctx)->rig->first;

	*out = (struct log_entry){.index = 1,
				  .term = 1,
				  .type = LOG_CHANGE,
				  .data = first->data,
				  .len = first->len};
	return true;
}

static void disk_set_hard_state(void *ctx, uint64_t term, uint64_t vote)
{
}

static void disk_append(void *ctx, const struct log_entry *entries, size_t n,
			uint64_t ticket)
{
	struct member *m = ctx;

	m->ticket = ticket;
	m->counts.writes++;
}

static void disk_commit(void *ctx, uint64_t index)
{
	((struct member *)ctx)->commit = index;
}

static void count_messages(struct counts *c, const struct blob *frame)
{
	struct bytes body;

	assert_int_equal(codec_open(CODEC_ENVELOPE, blob_bytes(frame),
				    LIMIT_FRAME_BYTES, &body, NULL),
			 0);
	Synod__Peer__Envelope *all =
		synod__peer__envelope__unpack(NULL, body.len, body.data);
	for (size_t i = 0; i < all->n_messages; i++) {
		const Synod__Peer__Message *m = all->messages[i];

		c->replies += m->body_case ==
			      SYNOD__PEER__MESSAGE__BODY_APPEND_RESULT;
		c->fates += m->body_case == SYNOD__PEER__MESSAGE__BODY_FATE;
		if (m->body_case != SYNOD__PEER__MESSAGE__BODY_APPEND_ENTRIES)
			continue;
		c->groups += m->append_entries->n_entries > 0;
		c->notices += m->append_entries->is_notice != 0;
	}
	synod__peer__envelope__free_unpacked(all, NULL);
}

static void net_send(void *ctx, uint64_t peer, struct blob *frame, bool bulk)
{
	struct member *from = ctx, *to = &from->rig->members[peer - 1];

	assert_true(to->n_frames < FRAMES);
	count_messages(&to->counts, frame);
	to->senders[to->n_frames] = from->id;
	to->frames[to->n_frames++] = frame;
}

static void on_fate(void *ctx, uint64_t tag, int code, uint64_t index)
{
	((struct member *)ctx)->counts.committed += code == 0;
}

static void on_changed(void *ctx)
{
}

static void on_fatal(void *ctx, const char *why)
{
	fail_msg("%s", why);
}

static int64_t max_delay_us(struct bytes payload, bool is_proposer)
{
	return payload.data[0] == ROUTINE ? DELAY_US : 0;
}

/* Returns whether there was anything to take in. */
static bool step(struct member *m)
{
	const bool is_written = m->ticket && !m->is_disk_stuck;
	const size_t n_frames = m->n_frames;

	if (m->is_frozen)
		return false;
	if (is_written) {
		replica_disk_done(m->replica, m->ticket);
		m->ticket = 0;
	}
	for (size_t i = 0; i < n_frames; i++) {
		replica_recv(m->replica, m->senders[i], m->frames[i]);
		blob_unref(m->frames[i]);
	}
	m->n_frames = 0;
	(void)replica_turn(m->replica);
	return is_written || n_frames > 0 || (m->ticket && !m->is_disk_stuck);
}

/* No time passes. */
static void settle(struct rig *rig)
{
	for (int quiet = 0; quiet < 2 * NODES;)
		for (int i = 0; i < NODES; i++)
			quiet = step(&rig->members[i]) ? 0 : quiet + 1;
}

static void pass(struct rig *rig, int64_t us)
{
	for (; us > 0; us -= STEP_US) {
		rig->now_us += STEP_US;
		settle(rig);
	}
}

static struct replica_view view_of(const struct member *m)
{
	struct replica_view view;

	replica_view(m->replica, &view);
	return view;
}

static void propose(struct member *m, uint8_t kind)
{
	assert_int_equal(
		replica_propose(m->replica, (struct bytes){&kind, 1}, 1, NULL),
		0);
}

static void commit(struct rig *rig, struct member *m, uint8_t kind)
{
	propose(m, kind);
	settle(rig);
}

static void reset_counts(struct rig *rig)
{
	for (int i = 0; i < NODES; i++)
		rig->members[i].counts = (struct counts){0};
}

static void start_member(struct rig *rig, struct member *m, uint64_t id)
{
	const struct replica_config cfg = {
		.id = id,
		.boot = id,
		.seed = id,
		.election_ms = 400,
		.heartbeat_ms = 60,
		.clock = {rig, read_clock, read_clock},
		.disk = {.ctx = m,
			 .load = disk_load,
			 .read = disk_read,
			 .set_hard_state = disk_set_hard_state,
			 .append = disk_append,
			 .commit = disk_commit},
		.net = {m, net_send},
		.events = {.ctx = m,
			   .fate = on_fate,
			   .changed = on_changed,
			   .fatal = on_fatal},
		.max_delay_us = max_delay_us,
	};

	*m = (struct member){.rig = rig, .id = id};
	assert_int_equal(replica_open(&m->replica, &cfg, NULL), 0);
	assert_int_equal(replica_start(m->replica, NULL), 0);
}

static int setup(void **state)
{
	static const struct replica_member all[NODES] = {
		{1, "one", REPLICA_VOTER},
		{2, "two", REPLICA_VOTER},
		{3, "three", REPLICA_VOTER}};
	struct rig *rig = mem_zero(1, sizeof(*rig));

	rig->now_us = 1000000;
	rig->first = replica_first_entry(all, NODES);
	for (unsigned i = 0; i < NODES; i++)
		start_member(rig, &rig->members[i], i + 1);
	pass(rig, 1000000);
	const uint64_t id = view_of(&rig->members[0]).leader_id;
	assert_in_range(id, 1, NODES);
	rig->leader = &rig->members[id - 1];
	rig->a = &rig->members[id % NODES];
	rig->b = &rig->members[(id + 1) % NODES];
	reset_counts(rig);
	*state = rig;
	return 0;
}

static int teardown(void **state)
{
	struct rig *rig = *state;

	for (int i = 0; i < NODES; i++) {
		struct member *m = &rig->members[i];

		replica_close(m->replica);
		while (m->n_frames > 0)
			blob_unref(m->frames[--m->n_frames]);
	}
	blob_unref(rig->first);
	free(rig);
	return 0;
}

/* The leader hears of it in the replies, and has just released both. */
static void make_passive(struct rig *rig, struct member *m)
{
	replica_set_passive(m->replica, true);
	commit(rig, rig->leader, URGENT);
	reset_counts(rig);
}

/* -- notices --------------------------------------------------------------- */
static void test_a_notice_is_not_answered(void **state)
{
	struct rig *rig = *state;

	commit(rig, rig->leader, URGENT);
	assert_int_equal(rig->a->commit, view_of(rig->leader).last_index);
	assert_int_equal(rig->a->counts.groups, 1);
	assert_int_equal(rig->a->counts.notices, 1);
	assert_int_equal(rig->leader->counts.replies, 2);
}

static void test_a_proposer_that_is_notified_gets_no_fate(void **state)
{
	struct rig *rig = *state;

	commit(rig, rig->a, ROUTINE);
	assert_int_equal(rig->a->counts.committed, 1);
	assert_int_equal(rig->a->counts.fates, 0);
}

static void test_a_follower_commits_when_both_disks_have_it(void **state)
{
	struct rig *rig = *state;
	const uint64_t before = rig->leader->commit;

	propose(rig->leader, URGENT);
	step(rig->leader);
	step(rig->a);
	step(rig->b);
	step(rig->a);
	assert_int_equal(rig->a->commit, before); /* only its own has */

	/* The leader finishes its write and never hears a reply. */
	replica_disk_done(rig->leader->replica, rig->leader->ticket);
	rig->leader->ticket = 0;
	(void)replica_turn(rig->leader->replica);
	rig->leader->is_frozen = rig->b->is_disk_stuck = true;
	settle(rig);
	assert_int_equal(rig->leader->commit, before);
	assert_int_equal(rig->a->commit, before + 1);
	assert_int_equal(rig->b->commit, before); /* only the leader's has */
}

static void test_a_quarantined_follower_waits_for_the_leader(void **state)
{
	struct rig *rig = *state;
	const uint64_t before = rig->leader->commit;

	replica_quarantine(rig->a->replica, rig->a->id, true);
	propose(rig->leader, URGENT);
	step(rig->leader);
	step(rig->leader);
	rig->leader->is_frozen = true;
	settle(rig);
	assert_int_equal(rig->b->commit, before + 1);
	assert_int_equal(rig->a->commit, before);
}

static void test_notices_do_not_split_a_group(void **state)
{
	struct rig *rig = *state;

	rig->a->is_frozen = true;
	for (int i = 0; i < 5; i++)
		commit(rig, rig->leader, URGENT);
	assert_int_equal(rig->a->counts.notices, 5);
	rig->a->is_frozen = false;
	settle(rig);
	assert_int_equal(rig->a->counts.writes, 1);
	assert_int_equal(rig->a->commit, rig->leader->commit);
}

static void test_a_commit_does_not_wait_for_the_next_write(void **state)
{
	struct rig *rig = *state;
	const uint64_t before = rig->leader->commit;

	propose(rig->leader, URGENT);
	step(rig->leader);
	step(rig->a);
	step(rig->a);
	propose(rig->leader, URGENT);
	step(rig->leader);
	assert_int_equal(rig->a->counts.notices, 0);
	step(rig->a);
	assert_int_not_equal(rig->a->ticket, 0);
	assert_int_equal(rig->a->commit, before + 1);
}

/* -- passive followers ----------------------------------------------------- */
static void test_a_passive_follower_gets_one_group_for_many(void **state)
{
	struct rig *rig = *state;

	make_passive(rig, rig->b);
	for (int i = 0; i < 10; i++) {
		commit(rig, rig->leader, ROUTINE);
		assert_int_equal(rig->a->commit,
				 view_of(rig->leader).last_index);
		pass(rig, 1000);
	}
	assert_int_equal(rig->b->counts.groups, 0);
	pass(rig, DELAY_US - 10 * 1000);
	assert_int_equal(rig->b->counts.groups, 1);
	assert_int_equal(rig->b->commit, rig->leader->commit);
}

static void test_urgent_and_isolated_entries_go_at_once(void **state)
{
	struct rig *rig = *state;

	make_passive(rig, rig->b);
	commit(rig, rig->leader, ROUTINE);
	commit(rig, rig->leader, URGENT);
	assert_int_equal(rig->b->commit, view_of(rig->leader).last_index);
	pass(rig, DELAY_US);
	commit(rig, rig->leader, ROUTINE);
	assert_int_equal(rig->b->commit, view_of(rig->leader).last_index);
}

static void test_a_passive_proposer_gets_fates_and_is_not_blocked(void **state)
{
	struct rig *rig = *state;

	make_passive(rig, rig->b);
	for (unsigned i = 1; i < LIMIT_CAPTURE_WINDOW_COUNT; i++) {
		commit(rig, rig->b, ROUTINE);
		assert_int_equal(rig->b->counts.committed, i);
	}
	assert_int_equal(rig->b->counts.groups, 1);
}

static void test_one_of_two_passive_followers_makes_the_quorum(void **state)
{
	struct rig *rig = *state;

	make_passive(rig, rig->a);
	make_passive(rig, rig->b);
	for (unsigned i = 0; i < 10; i++)
		commit(rig, rig->leader, ROUTINE);
	assert_int_equal(rig->leader->counts.committed, 10);
	assert_int_equal(rig->a->counts.writes + rig->b->counts.writes, 10);
	assert_int_equal(rig->a->counts.notices + rig->b->counts.notices, 0);
}

static void test_a_stalled_follower_delays_only_one_commit(void **state)
{
	struct rig *rig = *state;

	make_passive(rig, rig->b);
	rig->a->is_disk_stuck = true;
	commit(rig, rig->leader, ROUTINE);
	assert_int_equal(rig->leader->counts.committed, 0);
	assert_in_range(replica_turn(rig->leader->replica), 0, 2000);
	pass(rig, 2000);
	assert_int_equal(rig->leader->counts.committed, 1);
	commit(rig, rig->leader, ROUTINE);
	assert_int_equal(rig->leader->counts.committed, 2);
}

static void test_nothing_is_deferred_while_round_trips_are_long(void **state)
{
	struct rig *rig = *state;

	make_passive(rig, rig->b);
	for (int i = 0; i < 5; i++) {
		propose(rig->leader, URGENT);
		step(rig->leader);
		rig->now_us += 5000;
		settle(rig);
	}
	reset_counts(rig);
	commit(rig, rig->leader, ROUTINE);
	assert_int_equal(rig->b->counts.groups, 1);
}

/* -- elections ------------------------------------------------------------- */
/* All have just heard from each other, and tolerate 600 ms of silence. */
static uint64_t make_patient(struct rig *rig)
{
	for (int i = 0; i < NODES; i++)
		replica_set_patience(rig->members[i].replica, 600);
	commit(rig, rig->leader, URGENT);
	return view_of(rig->leader).term;
}

static bool has_new_leader(const struct rig *rig)
{
	return view_of(rig->a).state == REPLICA_LEADER ||
	       view_of(rig->b).state == REPLICA_LEADER;
}

static void test_a_silent_leader_is_replaced_after_the_patience(void **state)
{
	struct rig *rig = *state;

	make_patient(rig);
	rig->leader->is_frozen = true;
	pass(rig, 595000);
	assert_false(has_new_leader(rig));
	pass(rig, 35000);
	assert_true(has_new_leader(rig));
}

static void test_a_leader_is_patient_with_a_silent_quorum(void **state)
{
	struct rig *rig = *state;

	make_patient(rig);
	replica_set_patience(rig->leader->replica, 1000);
	rig->a->is_frozen = rig->b->is_frozen = true;
	pass(rig, 990000);
	assert_int_equal(view_of(rig->leader).state, REPLICA_LEADER);
	pass(rig, 1050000);
	assert_int_not_equal(view_of(rig->leader).state, REPLICA_LEADER);
}

static void test_a_common_stall_elects_nobody(void **state)
{
	struct rig *rig = *state;
	const uint64_t term = make_patient(rig);

	rig->now_us += 5000000;
	rig->leader->is_frozen = true; /* it resumes last */
	pass(rig, 100000);
	rig->leader->is_frozen = false;
	pass(rig, 1500000);
	assert_int_equal(view_of(rig->leader).state, REPLICA_LEADER);
	assert_int_equal(view_of(rig->a).term, term);
}

static void test_a_dead_leader_is_replaced_at_once(void **state)
{
	struct rig *rig = *state;

	make_patient(rig);
	rig->leader->is_frozen = true;
	replica_peer_down(rig->a->replica, rig->leader->id);
	replica_peer_down(rig->b->replica, rig->leader->id);
	pass(rig, 5000);
	assert_false(has_new_leader(rig));
	replica_peer_gone(rig->a->replica, rig->leader->id);
	replica_peer_gone(rig->b->replica, rig->leader->id);
	settle(rig);
	assert_true(has_new_leader(rig));
}

static void test_a_candidate_with_an_older_log_wakes_the_newer(void **state)
{
	struct rig *rig = *state;

	make_patient(rig);
	rig->b->is_frozen = true;
	commit(rig, rig->leader, URGENT);
	while (rig->b->n_frames > 0)
		blob_unref(rig->b->frames[--rig->b->n_frames]);
	rig->b->is_frozen = false;
	rig->leader->is_frozen = true;
	replica_set_patience(rig->b->replica, 401);
	pass(rig, 430000);
	assert_int_equal(view_of(rig->a).state, REPLICA_LEADER);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_a_notice_is_not_answered),
		T(test_a_proposer_that_is_notified_gets_no_fate),
		T(test_a_follower_commits_when_both_disks_have_it),
		T(test_a_quarantined_follower_waits_for_the_leader),
		T(test_notices_do_not_split_a_group),
		T(test_a_commit_does_not_wait_for_the_next_write),
		T(test_a_passive_follower_gets_one_group_for_many),
		T(test_urgent_and_isolated_entries_go_at_once),
		T(test_a_passive_proposer_gets_fates_and_is_not_blocked),
		T(test_one_of_two_passive_followers_makes_the_quorum),
		T(test_a_stalled_follower_delays_only_one_commit),
		T(test_nothing_is_deferred_while_round_trips_are_long),
		T(test_a_silent_leader_is_replaced_after_the_patience),
		T(test_a_leader_is_patient_with_a_silent_quorum),
		T(test_a_common_stall_elects_nobody),
		T(test_a_dead_leader_is_replaced_at_once),
		T(test_a_candidate_with_an_older_log_wakes_the_newer),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
