#include "cluster/core/members/membership.h"

#include <stdio.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "proto/codec.h"
#include "tests/unit/core/machine.h"
#include "tests/unit/unit.h"

/* Members 1 to n, all well; the first one leads. */
struct scene {
	struct membership r;
	struct membership_fact f[LIMIT_NODES];
	struct err e;
};

static const struct membership_fact well = {.is_up = true,
					    .is_admitted = true,
					    .is_caught_up = true,
					    .has_old_log = true};

static struct membership_seat seat(uint64_t id)
{
	struct membership_seat s = {.id = id, .host = "h"};

	s.port = (uint16_t)(10 * id);
	snprintf(s.name, sizeof(s.name), "n%u", (unsigned)id);
	return s;
}

static struct scene scene(size_t n)
{
	struct scene s = {.r.n = n};

	for (size_t i = 0; i < LIMIT_NODES; i++) {
		s.r.seats[i] = seat(i + 1);
		s.f[i] = i < n ? well
			       : (struct membership_fact){
					 .role = MEMBERSHIP_GONE};
	}
	s.f[0].is_leader = true;
	return s;
}

static int wish(struct scene *s, enum membership_verb verb, uint64_t id)
{
	struct membership_wish w = {.verb = verb, .who = seat(id)};

	return membership_wish(&s->r, s->f, &w, &s->e);
}

static int replace(struct scene *s, uint64_t old_id, uint64_t id)
{
	struct membership_wish w = {
		.verb = MEMBERSHIP_REPLACE, .who = seat(id), .old_id = old_id};

	return membership_wish(&s->r, s->f, &w, &s->e);
}

static void expect_step(const struct scene *s, enum membership_step_kind kind,
			size_t at)
{
	struct membership_step step = membership_step(&s->r, s->f);

	assert_int_equal(step.kind, kind);
	assert_int_equal(step.seat, at);
}

/* -- steps ----------------------------------------------------------------- */
static void test_a_newcomer_votes_only_when_it_has_everything(void **state)
{
	struct scene s = scene(1);

	expect_step(&s, MEMBERSHIP_STEP_NONE, 0);
	assert_int_equal(wish(&s, MEMBERSHIP_ADD, 2), 0);

	expect_step(&s, MEMBERSHIP_STEP_ADD, 1);
	s.f[1].role = MEMBERSHIP_STANDBY;
	expect_step(&s, MEMBERSHIP_WAIT_START, 1);
	s.f[1].is_up = true;
	expect_step(&s, MEMBERSHIP_WAIT_ADMISSION, 1);
	s.f[1].is_admitted = true;
	expect_step(&s, MEMBERSHIP_WAIT_LOG, 1);
	s.f[1].is_caught_up = true;
	expect_step(&s, MEMBERSHIP_WAIT_OLD_LOG, 1);
	s.f[1].has_old_log = true;
	expect_step(&s, MEMBERSHIP_STEP_PROMOTE, 1);
	s.f[1].role = MEMBERSHIP_VOTER;
	expect_step(&s, MEMBERSHIP_STEP_SETTLE, 0);
}

static void test_a_replaced_leader_goes_last(void **state)
{
	struct scene s = scene(3);

	s.f[0].has_tasks = true;
	assert_int_equal(replace(&s, 1, 4), 0);

	expect_step(&s, MEMBERSHIP_STEP_ADD, 3);
	s.f[3].role = MEMBERSHIP_STANDBY;
	expect_step(&s, MEMBERSHIP_WAIT_START, 3);
	s.f[3] = well;
	expect_step(&s, MEMBERSHIP_WAIT_TASKS, 0);
	s.f[0].has_tasks = false;
	s.f[0].has_sole_secret = true;
	expect_step(&s, MEMBERSHIP_WAIT_SECRETS, 0);
	s.f[0].has_sole_secret = false;
	expect_step(&s, MEMBERSHIP_STEP_HAND_OVER, 0);
	assert_int_equal(membership_step(&s.r, s.f).heir, 3);
	s.f[0].is_leader = false;
	expect_step(&s, MEMBERSHIP_STEP_REMOVE, 0);
	s.f[0].role = MEMBERSHIP_GONE;
	expect_step(&s, MEMBERSHIP_STEP_SETTLE, 0);
	membership_settle(&s.r);
	assert_int_equal(s.r.n, 3);
	assert_null(membership_find(&s.r, 1));
	assert_false(membership_is_changing(&s.r));
}

static void test_a_dead_member_holds_nothing_up(void **state)
{
	struct scene s = scene(3);

	s.f[2] = (struct membership_fact){.has_tasks = true};
	assert_int_equal(replace(&s, 3, 4), 0);
	s.f[3] = well;

	expect_step(&s, MEMBERSHIP_STEP_REMOVE, 2);
}

static void test_a_removal_waits_when_others_die_meanwhile(void **state)
{
	struct scene s = scene(3);

	assert_int_equal(wish(&s, MEMBERSHIP_REMOVE, 3), 0);

	s.f[1].is_up = false;
	expect_step(&s, MEMBERSHIP_WAIT_QUORUM, 2);
	s.f[1].is_up = true;
	s.f[1].has_old_log = false;
	expect_step(&s, MEMBERSHIP_WAIT_QUORUM, 2);
	s.r.is_forced = true;
	expect_step(&s, MEMBERSHIP_STEP_REMOVE, 2);
}

/* -- wishes ---------------------------------------------------------------- */
static void test_the_quorum_is_given_up_only_by_force(void **state)
{
	struct scene s = scene(3);
	struct membership_wish forced = {
		.verb = MEMBERSHIP_DEMOTE, .who = seat(2), .is_forced = true};

	s.f[2].is_up = false;

	assert_int_equal(wish(&s, MEMBERSHIP_REMOVE, 2), ERR_REFUSED);
	assert_non_null(strstr(s.e.text, "(down: n3)"));
	assert_int_equal(wish(&s, MEMBERSHIP_DEMOTE, 2), ERR_REFUSED);
	assert_false(membership_is_changing(&s.r));
	assert_int_equal(membership_wish(&s.r, s.f, &forced, NULL), 0);
	expect_step(&s, MEMBERSHIP_STEP_DEMOTE, 1);
}

static void test_the_last_voter_stays_even_by_force(void **state)
{
	struct scene s = scene(1);
	struct membership_wish forced = {
		.verb = MEMBERSHIP_REMOVE, .who = seat(1), .is_forced = true};

	assert_int_equal(membership_wish(&s.r, s.f, &forced, NULL),
			 ERR_INVALID);
}

static void test_one_change_at_a_time_and_it_can_be_taken_back(void **state)
{
	struct scene s = scene(3);

	assert_int_equal(replace(&s, 2, 4), 0);
	s.f[3].role = MEMBERSHIP_STANDBY;

	assert_int_equal(replace(&s, 2, 4), 0);
	assert_int_equal(wish(&s, MEMBERSHIP_ADD, 5), ERR_REFUSED);
	assert_int_equal(wish(&s, MEMBERSHIP_REMOVE, 3), ERR_REFUSED);
	assert_non_null(strstr(s.e.text, "node remove n4"));
	assert_int_equal(wish(&s, MEMBERSHIP_REMOVE, 4), 0);
	assert_int_equal(s.r.seats[1].want, MEMBERSHIP_VOTER);
	expect_step(&s, MEMBERSHIP_STEP_REMOVE, 3);
}

static void test_names_addresses_and_room_are_checked(void **state)
{
	struct scene s = scene(3), full = scene(LIMIT_NODES);
	struct membership_wish w = {.verb = MEMBERSHIP_ADD, .who = seat(4)};

	assert_int_equal(wish(&s, MEMBERSHIP_PROMOTE, 7), ERR_NOTFOUND);
	assert_int_equal(replace(&s, 1, 1), ERR_EXISTS);
	assert_int_equal(replace(&s, 1, 2), ERR_EXISTS);
	assert_int_equal(wish(&full, MEMBERSHIP_ADD, 10), ERR_LIMIT);
	w.who.port = 21;
	assert_int_equal(membership_wish(&s.r, s.f, &w, NULL), ERR_EXISTS);
	w.who.id = 2;
	assert_int_equal(membership_wish(&s.r, s.f, &w, NULL), 0);
	assert_int_equal(s.r.seats[1].port, 21);
	assert_false(membership_is_changing(&s.r));
}

/* -- in the state ---------------------------------------------------------- */
/* Gives the code of the refusal. */
static int give(struct machine *m, const ProtobufCMessage *body)
{
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;

	codec_wrap(&c.base, body);
	machine_command(m, &c);
	return control_refusal(&m->control)->code;
}

static int give_membership(struct machine *m, const struct membership *r)
{
	struct membership_command c;

	membership_command(r, "text", 1, &c);
	return give(m, &c.body.base);
}

static int give_member(struct machine *m, uint64_t id, uint64_t incarnation)
{
	Synod__Command__Member body;

	synod__command__member__init(&body);
	body.node_id = id;
	body.name = command_text("n");
	body.incarnation = incarnation;
	return give(m, &body.base);
}

/* From the wish to its end. */
static void dismiss(struct machine *m, uint64_t id)
{
	struct membership r;

	membership_read(&m->kv, &r);
	r.n = 2;
	r.seats[0] = seat(1);
	r.seats[1] = seat(id);
	r.seats[1].want = MEMBERSHIP_GONE;
	assert_int_equal(give_membership(m, &r), 0);
	membership_read(&m->kv, &r);
	membership_settle(&r);
	assert_int_equal(give_membership(m, &r), 0);
}

static void test_of_two_wishes_at_once_one_counts(void **state)
{
	struct scene a = scene(3), b = scene(3);
	struct machine *m = *state;
	struct membership r;

	assert_int_equal(wish(&a, MEMBERSHIP_ADD, 4), 0);
	assert_int_equal(wish(&b, MEMBERSHIP_REMOVE, 2), 0);

	assert_int_equal(give_membership(m, &a.r), 0);
	assert_int_equal(give_membership(m, &b.r), ERR_CHANGED);

	membership_read(&m->kv, &r);
	assert_int_equal(r.n, 4);
	assert_true(r.seats[3].is_new && r.seats[3].port == 40);
	r.seats[3].id = 1;
	assert_int_equal(give_membership(m, &r), ERR_INVALID);
}

static void test_a_removed_name_comes_back_only_empty(void **state)
{
	Synod__Command__Drain drain;
	struct machine *m = *state;

	synod__command__drain__init(&drain);
	drain.node_id = 2;
	drain.is_drained = true;
	assert_int_equal(give_member(m, 2, 77), 0);
	assert_int_equal(give(m, &drain.base), 0);

	dismiss(m, 2);

	assert_false(tasks_is_drained(&m->control.tasks, 2));
	assert_int_equal(give_member(m, 2, 77), ERR_INVALID);
	assert_int_equal(give_member(m, 2, 78), 0);
}

static void test_members_come_and_go_without_end(void **state)
{
	struct control_member found;
	struct machine *m = *state;

	assert_int_equal(give_member(m, 1, 1), 0);
	for (uint64_t id = 2; id < (uint64_t)3 * CONTROL_MEMBERS; id++) {
		assert_int_equal(give_member(m, id, id), 0);
		dismiss(m, id);
	}

	assert_true(control_member(&m->kv, 1, &found));
	assert_false(control_member(&m->kv, 2, &found));
}

#define IN_STATE(fn) \
	cmocka_unit_test_setup_teardown(fn, machine_setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_newcomer_votes_only_when_it_has_everything),
		cmocka_unit_test(test_a_replaced_leader_goes_last),
		cmocka_unit_test(test_a_dead_member_holds_nothing_up),
		cmocka_unit_test(
			test_a_removal_waits_when_others_die_meanwhile),
		cmocka_unit_test(test_the_quorum_is_given_up_only_by_force),
		cmocka_unit_test(test_the_last_voter_stays_even_by_force),
		cmocka_unit_test(
			test_one_change_at_a_time_and_it_can_be_taken_back),
		cmocka_unit_test(test_names_addresses_and_room_are_checked),
		IN_STATE(test_of_two_wishes_at_once_one_counts),
		IN_STATE(test_a_removed_name_comes_back_only_empty),
		IN_STATE(test_members_come_and_go_without_end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
