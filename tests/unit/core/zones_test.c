/* Placement by zone and round trip, and the spreading of voters. */
#include <stdio.h>
#include <string.h>

#include "base/rng.h"
#include "cluster/core/members/membership.h"
#include "cluster/core/tasks/proximity.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

#define NOW ((int64_t)1000000000000)

enum { NODES = 6, TASKS = 12, CONNECTIONS = 3, MS = 1000 };

static char zone_names[][2] = {"", "a", "b", "c"};

/* 'a' to 'c'; anything else is no zone. */
static char *zone_of(char letter)
{
	return zone_names[letter >= 'a' && letter <= 'c' ? letter - 'a' + 1
							 : 0];
}

/* -- tasks ----------------------------------------------------------------- */
struct world {
	struct placement_node nodes[NODES];
	uint32_t trips_us[NODES][CONNECTIONS + 1];
	struct task list[TASKS];
	struct tasks_reach reach;
	struct tasks tasks;
	Synod__Definition__Connection connections[CONNECTIONS],
		*connection_list[CONNECTIONS];
	Synod__Definition__Definition definition;
	struct placement_input in;
	const char *reason; /* of the last move */
	char owners[TASKS + 1];
};

/* A letter for each node and a digit for each task. All tasks are of connection
 * 1, and the first one is its capture. */
static void world_init(struct world *w, const char *zones, const char *owners)
{
	*w = (struct world){.tasks = {.list = w->list, .reach = &w->reach},
			    .in = {.tasks = &w->tasks,
				   .nodes = w->nodes,
				   .n_nodes = strlen(zones),
				   .now_wall_us = NOW}};
	for (size_t i = 0; zones[i]; i++)
		w->nodes[i] = (struct placement_node){
			.id = i + 1,
			.is_well = true,
			.has_log = true,
			.zone = zone_of(zones[i]),
			.round_trips_us = w->trips_us[i],
			.n_round_trips = CONNECTIONS + 1};
	for (uint32_t i = 0; owners[i]; i++)
		w->list[w->tasks.n++] = (struct task){
			.id = i ? task_apply_id(i, 1) : task_capture_id(1),
			.node_id = (uint64_t)(owners[i] - '0')};
	synod__definition__definition__init(&w->definition);
	for (uint32_t i = 0; i < CONNECTIONS; i++) {
		synod__definition__connection__init(&w->connections[i]);
		w->connections[i].id = i + 1;
		w->connections[i].name = zone_names[i + 1];
		w->connection_list[i] = &w->connections[i];
	}
	w->definition.connections = w->connection_list;
	w->definition.n_connections = CONNECTIONS;
}

static void measure(struct world *w, uint32_t us1, uint32_t us2, uint32_t us3)
{
	w->trips_us[0][1] = us1;
	w->trips_us[1][1] = us2;
	w->trips_us[2][1] = us3;
}

static size_t step(struct world *w)
{
	struct placement_move moves[TASKS];
	struct catalog *catalog = catalog_of(&w->definition);

	w->in.catalog = catalog;
	const size_t n = placement_moves(&w->in, moves);

	w->in.catalog = NULL;
	catalog_free(catalog);
	for (size_t i = 0; i < n; i++) {
		for (size_t j = 0; j < w->tasks.n; j++)
			if (w->list[j].id == moves[i].task_id)
				w->list[j].node_id = moves[i].node_id;
		w->reason = moves[i].reason;
	}
	return n;
}

/* The owners once nothing moves any more. */
static const char *settle(struct world *w)
{
	for (int rounds = 0; step(w); rounds++)
		assert_true(rounds < TASKS * TASKS);
	for (size_t i = 0; i < w->tasks.n; i++)
		w->owners[i] = (char)('0' + w->list[i].node_id);
	return w->owners;
}

static void test_tasks_go_to_the_declared_zone_and_return(void **state)
{
	struct world w;

	world_init(&w, "abbc", "0014");
	w.connections[0].zone = zone_of('b');
	measure(&w, 100, 40 * MS, 40 * MS);
	assert_string_equal(settle(&w), "2323");
	assert_string_equal(w.reason, "zone");
	w.nodes[1].is_well = false;
	assert_string_equal(settle(&w), "3333");
	w.nodes[2].is_well = false;
	assert_string_equal(settle(&w), "1414");
	w.nodes[1].is_well = w.nodes[1].is_recent = true;
	assert_string_equal(settle(&w), "1414");
	w.nodes[1].is_recent = false;
	w.in.last_assigned_us = NOW - 1;
	assert_string_equal(settle(&w), "1414");
	w.in.last_assigned_us = 0;
	assert_string_equal(settle(&w), "2222");
}

static void test_only_a_clear_difference_moves_a_task(void **state)
{
	static const struct {
		uint32_t own_us, other_us;
		const char *after;
	} rows[] = {
		{40 * MS, 200, "2"},     {5300, 200, "2"},
		{5200, 200, "1"},        {60 * MS, 40 * MS, "1"},
		{61 * MS, 40 * MS, "2"}, {0, 200, "1"},
		{40 * MS, 0, "1"},       {200, 40 * MS, "1"},
	};
	struct world w;

	for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
		world_init(&w, "--", "1");
		measure(&w, rows[i].own_us, rows[i].other_us, 0);
		assert_string_equal(settle(&w), rows[i].after);
	}
}

static void test_balance_uses_only_near_nodes(void **state)
{
	struct world w;

	world_init(&w, "---", "1111");
	measure(&w, 200, 3 * MS, 40 * MS);
	assert_string_equal(settle(&w), "1111");
	measure(&w, 200, 0, 40 * MS);
	assert_string_equal(settle(&w), "1111");
	measure(&w, 0, 40 * MS, 40 * MS);
	assert_string_equal(settle(&w), "1111");
	measure(&w, 200, 2 * MS, 40 * MS);
	assert_string_equal(settle(&w), "2211");
	measure(&w, 200, 3 * MS, 40 * MS);
	assert_string_equal(settle(&w), "2211");
}

static void test_a_near_node_must_be_usable(void **state)
{
	struct world w;

	for (int obstacle = 0; obstacle < 5; obstacle++) {
		world_init(&w, "---", "2");
		measure(&w, 200, 80 * MS, 40 * MS);
		w.nodes[0].is_full = obstacle == 0;
		w.nodes[0].is_leaving = obstacle == 1;
		w.nodes[0].has_log = obstacle != 2;
		w.tasks.drained[0] = 1;
		w.tasks.n_drained = obstacle == 3;
		w.reach =
			(struct tasks_reach){.node_id = 1, .connection_id = 1};
		w.tasks.n_reach = obstacle == 4;
		assert_string_equal(settle(&w), "3");
		assert_string_equal(w.reason, "nearer");
	}
}

static void test_a_pin_counts_more_than_distance(void **state)
{
	struct world w;

	world_init(&w, "abc", "33");
	measure(&w, 200, 40 * MS, 40 * MS);
	w.list[0].pinned_id = 3;
	assert_string_equal(settle(&w), "31");
}

static void test_tasks_without_a_preference_spread_over_zones(void **state)
{
	struct world w;

	world_init(&w, "aabbcc", "000");
	assert_string_equal(settle(&w), "135");
	world_init(&w, "aab", "12");
	assert_string_equal(settle(&w), "32");
	world_init(&w, "---", "12");
	assert_string_equal(settle(&w), "12");
}

static void test_the_leader_follows_sources_in_one_zone(void **state)
{
	const bool all[NODES] = {true, true, true, true, true};
	const bool not_first[NODES] = {false, true, true};
	struct world w;

	world_init(&w, "abc", "1");
	assert_int_equal(placement_leader(&w.in, all, 2), 0);
	measure(&w, 200, 40 * MS, 40 * MS);
	assert_int_equal(placement_leader(&w.in, all, 2), 1);
	assert_int_equal(placement_leader(&w.in, all, 1), 0);
	assert_int_equal(placement_leader(&w.in, not_first, 2), 0);
	w.nodes[0].is_recent = true;
	assert_int_equal(placement_leader(&w.in, all, 2), 0);
	w.nodes[0].is_recent = false;
	w.nodes[2].zone = zone_of('b');
	assert_int_equal(placement_leader(&w.in, all, 2), 0);
	w.nodes[2].zone = zone_of('c');
	w.list[w.tasks.n++] =
		(struct task){.id = task_capture_id(2), .node_id = 2};
	w.trips_us[1][2] = 200;
	w.trips_us[0][2] = 40 * MS;
	assert_int_equal(placement_leader(&w.in, all, 3), 0);
}

static void draw_world(struct world *w, struct rng *r)
{
	static const uint32_t trips_us[] = {0,       200,     1500,   4 * MS,
					    40 * MS, 55 * MS, 90 * MS};

	world_init(w, "------", "");
	for (size_t i = 0; i < NODES; i++) {
		w->nodes[i].zone = zone_names[rng_below(r, 4)];
		w->nodes[i].is_well = i == 0 || rng_chance(r, 0.8);
		for (size_t c = 1; c <= CONNECTIONS; c++)
			w->trips_us[i][c] = trips_us[rng_below(r, 7)];
	}
	w->connections[0].zone = zone_names[rng_below(r, 4)];
	for (uint32_t i = 0; i < TASKS; i++)
		w->list[w->tasks.n++] = (struct task){
			.id = task_apply_id(i + 1, 1 + i % CONNECTIONS),
			.node_id = rng_below(r, NODES + 1)};
}

static void test_any_cluster_settles_near(void **state)
{
	struct world w;
	struct rng r;

	for (uint64_t seed = 1; seed <= 500; seed++) {
		rng_init(&r, seed);
		draw_world(&w, &r);
		settle(&w);
		struct catalog *catalog = catalog_of(&w.definition);

		w.in.catalog = catalog;
		for (size_t i = 0; i < TASKS; i++) {
			const struct proximity p = proximity_of(
				&w.in, task_connection(w.list[i].id));

			if (proximity_rank(&p,
					   &w.nodes[w.list[i].node_id - 1]) ==
			    PROXIMITY_FAR)
				fail_msg("seed %d: a task is far", (int)seed);
		}
		catalog_free(catalog);
	}
}

/* The second node's round trip swings around either threshold. */
static void test_noise_moves_no_task_back_and_forth(void **state)
{
	static const uint32_t thresholds_us[] = {2200, 5200};
	struct world w;

	for (size_t i = 0; i < 2; i++) {
		world_init(&w, "---", "1112");
		for (int round = 0; round < 10; round++) {
			measure(&w, 200,
				round % 2 ? thresholds_us[i] + MS
					  : thresholds_us[i] - MS,
				40 * MS);
			if (round < 2)
				settle(&w);
			assert_int_equal(step(&w), 0);
		}
	}
}

/* -- voters ---------------------------------------------------------------- */
struct members {
	struct membership r;
	struct membership_fact facts[LIMIT_NODES];
	const char *zones[LIMIT_NODES];
	char wanted[LIMIT_NODES + 1];
};

/* Roles: v voter, s standby; in upper case pinned. The first member leads. */
static void members_init(struct members *m, const char *zones,
			 const char *roles)
{
	*m = (struct members){.r.n = strlen(zones)};
	for (size_t i = 0; zones[i]; i++) {
		const enum membership_role role = strchr("vV", roles[i])
							  ? MEMBERSHIP_VOTER
							  : MEMBERSHIP_STANDBY;

		m->zones[i] = zone_of(zones[i]);
		m->r.seats[i] = (struct membership_seat){
			.id = i + 1, .want = role, .is_pinned = roles[i] < 'a'};
		m->facts[i] = (struct membership_fact){.role = role,
						       .is_leader = i == 0,
						       .is_up = true,
						       .is_admitted = true,
						       .is_caught_up = true,
						       .has_old_log = true};
	}
}

static const char *wanted(struct members *m)
{
	for (size_t i = 0; i < m->r.n; i++)
		m->wanted[i] =
			m->r.seats[i].want == MEMBERSHIP_VOTER ? 'v' : 's';
	return m->wanted;
}

static void test_voters_are_exchanged_until_zones_are_even(void **state)
{
	static const char *const rows[][3] = {
		{"aabc", "vvvs", "vsvv"}, {"aaabc", "vvvss", "vssvv"},
		{"abca", "vvvs", "vvvs"}, {"aabb", "vvvs", "vvvs"},
		{"aabc", "vvvS", "vvvs"}, {"aabc", "vVvs", "svvv"},
		{"aabc", "VVvs", "vvvs"}, {"aa-c", "vvvs", "vvvs"},
		{"aab-", "vvvs", "vvvs"}, {"aaabbc", "vvvvvs", "vsvvvv"},
	};
	struct members m;

	for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
		members_init(&m, rows[i][0], rows[i][1]);
		for (int n = 0; membership_spread(&m.r, m.facts, m.zones);
		     n++) {
			assert_true(n < LIMIT_NODES);
			membership_settle(&m.r);
		}
		assert_string_equal(wanted(&m), rows[i][2]);
	}
	for (size_t down = 1; down < 4; down++) {
		members_init(&m, "aabc", "vvvs");
		m.facts[down].is_up = false;
		assert_false(membership_spread(&m.r, m.facts, m.zones));
	}
}

static void test_an_exchange_promotes_first_or_is_canceled(void **state)
{
	struct members m;

	members_init(&m, "aabc", "vvvs");
	assert_true(membership_spread(&m.r, m.facts, m.zones));
	assert_int_equal(membership_step(&m.r, m.facts).kind,
			 MEMBERSHIP_STEP_PROMOTE);
	m.facts[3].is_up = false;
	assert_int_equal(membership_step(&m.r, m.facts).kind,
			 MEMBERSHIP_STEP_CANCEL);
	membership_spread_cancel(&m.r);
	assert_string_equal(wanted(&m), "vvvs");
	assert_int_equal(membership_step(&m.r, m.facts).kind,
			 MEMBERSHIP_STEP_SETTLE);
}

static void test_an_exchange_keeps_no_voter_that_is_down(void **state)
{
	struct members m;

	members_init(&m, "aabc", "vvvs");
	assert_true(membership_spread(&m.r, m.facts, m.zones));
	m.facts[3].role = MEMBERSHIP_VOTER;
	m.facts[3].is_up = false;
	assert_int_equal(membership_step(&m.r, m.facts).kind,
			 MEMBERSHIP_STEP_CANCEL);
	membership_spread_cancel(&m.r);
	assert_string_equal(wanted(&m), "vvvs");
	assert_int_equal(membership_step(&m.r, m.facts).kind,
			 MEMBERSHIP_STEP_DEMOTE);
	assert_int_equal(membership_step(&m.r, m.facts).seat, 3);
}

static void test_an_operator_overrules_the_whole_exchange(void **state)
{
	const struct membership_wish demote = {
		.verb = MEMBERSHIP_DEMOTE, .who.id = 4, .pins = true};
	struct members m;

	members_init(&m, "aabc", "vvvs");
	assert_true(membership_spread(&m.r, m.facts, m.zones));
	assert_int_equal(membership_wish(&m.r, m.facts, &demote, NULL), 0);
	assert_string_equal(wanted(&m), "vvvs");
	membership_settle(&m.r);
	assert_false(membership_spread(&m.r, m.facts, m.zones));
}

static void test_a_node_that_has_just_returned_gets_no_task(void **state)
{
	struct world w;

	world_init(&w, "aa", "0000");
	w.nodes[1].is_well = false;
	assert_string_equal(settle(&w), "1111");
	w.nodes[1].is_well = w.nodes[1].is_recent = true;
	w.list[0].pinned_id = 2;
	assert_string_equal(settle(&w), "1111");
	w.nodes[1].is_recent = false;
	assert_string_equal(settle(&w), "2211");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_node_that_has_just_returned_gets_no_task),
		cmocka_unit_test(test_tasks_go_to_the_declared_zone_and_return),
		cmocka_unit_test(test_only_a_clear_difference_moves_a_task),
		cmocka_unit_test(test_balance_uses_only_near_nodes),
		cmocka_unit_test(test_a_near_node_must_be_usable),
		cmocka_unit_test(test_a_pin_counts_more_than_distance),
		cmocka_unit_test(
			test_tasks_without_a_preference_spread_over_zones),
		cmocka_unit_test(test_the_leader_follows_sources_in_one_zone),
		cmocka_unit_test(test_any_cluster_settles_near),
		cmocka_unit_test(test_noise_moves_no_task_back_and_forth),
		cmocka_unit_test(
			test_voters_are_exchanged_until_zones_are_even),
		cmocka_unit_test(
			test_an_exchange_promotes_first_or_is_canceled),
		cmocka_unit_test(test_an_exchange_keeps_no_voter_that_is_down),
		cmocka_unit_test(test_an_operator_overrules_the_whole_exchange),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
