/* A follower that has a bad time alone disturbs nobody: the leader leads on, in
 * the same term. */
#include "tests/it/node/support.h"

enum { NODES = 3 };

static struct fleet *fleet_with_links(void)
{
	/* Long enough that a busy machine holds no election of its own. */
	const struct fleet_config cfg = {
		.synodd = SYNODD,
		.n_nodes = NODES,
		.node_lines = "raft: { election: 1500ms }\n",
		.has_links = true,
	};
	struct fleet *f;
	struct err e = {0};

	must(fleet_open(&f, &cfg, &e), &e);
	return f;
}

static uint64_t term_of(struct fleet *f, unsigned i)
{
	Synod__Admin__Response *answer = status_of(f, i);
	uint64_t term = answer->status->self->term;

	synod__admin__response__free_unpacked(answer, NULL);
	return term;
}

/* It wants to stand, in vain, and then gets what it has missed. */
static void expect_quiet_return(struct fleet *f, unsigned leader,
				unsigned follower, uint64_t term)
{
	wait_state(f, follower, "candidate");
	assert_int_equal(term_of(f, follower), term);

	fleet_cut(f, follower, false);
	wait_state(f, follower, "follower");
	append_values(f, follower, (struct values){0, 1, 64});
	fleet_equal(f);

	wait_state(f, leader, "leader");
	for (unsigned i = 0; i < NODES; i++)
		assert_int_equal(term_of(f, i), term);
}

static void test_who_was_cut_off_deposes_nobody(void **state)
{
	struct fleet *f = fleet_with_links();
	unsigned leader = fleet_up(f), follower = (leader + 1) % NODES;

	fleet_equal(f);
	uint64_t term = term_of(f, leader);

	fleet_cut(f, follower, true);

	expect_quiet_return(f, leader, follower, term);
	fleet_close(f);
}

static void test_who_starts_and_hears_nobody_deposes_nobody(void **state)
{
	struct fleet *f = fleet_with_links();
	unsigned leader = fleet_up(f), follower = (leader + 1) % NODES;
	struct err e = {0};

	fleet_equal(f);
	uint64_t term = term_of(f, leader);

	fleet_kill(f, follower);
	fleet_cut(f, follower, true);
	must(fleet_start(f, follower, &e), &e);

	expect_quiet_return(f, leader, follower, term);
	fleet_close(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_who_was_cut_off_deposes_nobody),
		cmocka_unit_test(
			test_who_starts_and_hears_nobody_deposes_nobody),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
