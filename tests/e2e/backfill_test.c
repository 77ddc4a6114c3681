/* A target is down, so the log must keep what it has still to get; meanwhile
 * the nodes lose their disks, one after the other. Each is rebuilt by an image
 * of the state, which holds no log: it fetches the entries before it from its
 * peers. In the end no disk is left on which they were first written, and all
 * of it arrives, once. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/limits.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/audit.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

enum {
	/* More than half of the log: it forgets its beginning. */
	ROUNDS_BEFORE = 6,
	ROUNDS_DURING = 2,
};
/* Or a leader still has all entries in memory, and sends no image. */
_Static_assert(LIMIT_RAFT_CACHE_BYTES / 2 / LOAD_BALLAST_ROWS /
			       LOAD_BALLAST_BYTES <
		       ROUNDS_BEFORE,
	       "Raft has let go of the first entries");

static const char ITEMS[] = "SELECT id,uid FROM item ORDER BY id";

static void create_tables(const struct side *s)
{
	load_create_table(s, "item");
	audit_create(s, "item");
	load_create_ballast(s);
}

static void wait_ballast(struct rig *r, int rounds)
{
	acts_wait_number(&r->stage, &r->b, "SELECT count(*) FROM ballast",
			 (int64_t)rounds * LOAD_BALLAST_ROWS);
}

/* -- nodes ----------------------------------------------------------------- */
struct seen {
	uint64_t first_index, log_missing;
	bool is_member; /* its word counts */
};

static struct seen look(struct stage *s, unsigned i)
{
	Synod__Admin__Response *answer;
	struct err e = {0};

	if (fleet_status(s->fleet, i, &answer, &e))
		return (struct seen){0}; /* it is starting */
	const Synod__Admin__NodeStatus *self = answer->status->self;
	struct seen out = {
		.first_index = self->first_index,
		.log_missing = self->log_missing,
		.is_member = strcmp(self->state, "follower") == 0 ||
			     strcmp(self->state, "leader") == 0,
	};
	answer_free(answer);
	return out;
}

static void wait_forgotten(struct stage *s)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (unsigned i = 0; i < STAGE_NODES;) {
		if (look(s, i).first_index > 1)
			i++;
		else if (stage_now_ms() > until)
			stage_fail(s, "the log of node %u keeps everything", i);
		else
			stage_nap_ms(20);
	}
}

static bool is_rebuilt(struct stage *s, unsigned i)
{
	struct seen seen = look(s, i);

	return seen.is_member && seen.log_missing == 0 &&
	       stage_log_says(s, i, "event=log_backfilled ");
}

static void lose_disk(struct stage *s, unsigned i)
{
	char lost[FLEET_PATH_MAX + 16];

	fleet_kill(s->fleet, i);
	snprintf(lost, sizeof(lost), "%s.lost", fleet_data(s->fleet, i));
	assert_int_equal(rename(fleet_data(s->fleet, i), lost), 0);
	stage_start(s, i);
	stage_wait_ready(s);
	for (int64_t until = stage_now_ms() + STAGE_WAIT_MS; !is_rebuilt(s, i);)
		stage_nap_until(s, until, "the log of node %u stays short", i);
	assert_true(stage_log_says(s, i, "event=image_install "));
}

static void test_the_log_outlives_every_disk(void **state)
{
	struct rig r;

	rig_open_with(&r, SIDE_SQLITE, SIDE_POSTGRES, "limits: { log: 16MiB }");
	create_tables(&r.a);
	create_tables(&r.b);
	rig_sync(&r, "    between: [a, b]\n    tables: [item, ballast]\n"
		     "    backlog: { at_limit: hold }\n");
	struct load *writer = load_start(&(struct load_spec){
		.side = &r.a,
		.table = "item",
		.kind = LOAD_APPEND,
		.prefix = "a-",
		.per_second = 50,
		.seed = rig_seed(),
	});
	for (int i = 0; i < ROUNDS_BEFORE; i++)
		load_add_ballast(&r.a, i);
	wait_ballast(&r, ROUNDS_BEFORE);
	wait_forgotten(&r.stage);
	rig_stop_postgres(&r, 1);
	for (int i = 0; i < ROUNDS_DURING; i++)
		load_add_ballast(&r.a, ROUNDS_BEFORE + i);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		lose_disk(&r.stage, i);
	rig_start_postgres(&r, 1);
	wait_ballast(&r, ROUNDS_BEFORE + ROUNDS_DURING);
	load_stop(&writer, 1);
	rig_wait_equal(&r, ITEMS);
	rig_wait_equal(&r, LOAD_BALLAST);
	assert_true(audit_check(&r.stage, &r.b, &writer, 1) > 0);
	load_free(&writer, 1);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_log_outlives_every_disk),
	};

	return cmocka_run_group_tests_name("e2e.backfill", tests, NULL, NULL);
}
