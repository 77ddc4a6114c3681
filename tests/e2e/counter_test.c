/* Counters that both sides add to while nodes die: with `merge: add-deltas`
 * every addition counts, once. */
#include <stdatomic.h>
#include <stdio.h>

#include "base/rng.h"
#include "base/thread.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { COUNTERS = 10, KILLS = 6, ADDITIONS = 400 };

struct adder {
	const struct side *side;
	struct thread thread;
	struct rng rng;
	atomic_bool is_stopping;
	atomic_long n_done;
	int64_t sums[COUNTERS]; /* of what was committed */
};

/* As an application does: again until it is committed, once. Both kinds of
 * databases here say it for sure. */
static void add(struct adder *a, struct side_link *link)
{
	unsigned k = (unsigned)rng_below(&a->rng, COUNTERS);
	int64_t n = (int64_t)rng_below(&a->rng, 20) - 5;
	char sql[160];
	struct err e = {0};
	int rc;

	snprintf(sql, sizeof sql,
		 "UPDATE counter SET points = points + (%ld), last = '%s' "
		 "WHERE id = %u",
		 (long)n, a->side->name, k);
	do
		rc = side_run(link, sql, &e);
	while (rc == ERR_BUSY);
	assert_int_equal(rc, 0);
	a->sums[k] += n;
	atomic_fetch_add(&a->n_done, 1);
}

static void *work(void *ctx)
{
	struct adder *a = ctx;
	struct side_link *link = link_dial(a->side);

	while (!atomic_load(&a->is_stopping)) {
		add(a, link);
		stage_nap_ms(2);
	}
	side_hang_up(link);
	return NULL;
}

static void create(struct rig *r)
{
	char sql[128];

	rig_run_both(r, "CREATE TABLE counter (id BIGINT PRIMARY KEY, "
			"points BIGINT NOT NULL, last VARCHAR(20))");
	for (int k = 0; k < COUNTERS; k++) {
		snprintf(sql, sizeof sql,
			 "INSERT INTO counter VALUES (%d, 1000, '-')", k);
		rig_run_both(r, sql);
	}
	link_want_whole_rows(&r->b, "counter");
}

static void start(struct adder *a, const struct side *side, uint64_t seed)
{
	struct err e = {0};

	*a = (struct adder){.side = side};
	rng_init(&a->rng, seed);
	assert_int_equal(thread_start(&a->thread, "adder", work, a, &e), 0);
}

/* Until both have added so many more. */
static void wait_added(struct rig *r, struct adder *a, struct adder *b, long n)
{
	long a_end = atomic_load(&a->n_done) + n;
	long b_end = atomic_load(&b->n_done) + n;

	for (int i = 0;
	     atomic_load(&a->n_done) < a_end || atomic_load(&b->n_done) < b_end;
	     i++) {
		if (i > STAGE_WAIT_MS / 5)
			stage_fail(&r->stage, "nobody adds any more");
		stage_nap_ms(5);
	}
}

static void kill_one(struct rig *r, unsigned i, struct adder *a,
		     struct adder *b)
{
	fleet_kill(r->stage.fleet, i);
	wait_added(r, a, b, ADDITIONS / KILLS);
	stage_start(&r->stage, i);
	stage_wait_ready(&r->stage);
}

static void check_sums(struct rig *r, const struct side *side,
		       const struct adder *a, const struct adder *b)
{
	char sql[96];

	for (int k = 0; k < COUNTERS; k++) {
		snprintf(sql, sizeof sql,
			 "SELECT points FROM counter WHERE id = %d", k);
		acts_wait_number(&r->stage, side, sql,
				 1000 + a->sums[k] + b->sums[k]);
	}
}

static void run(enum side_kind a_kind, enum side_kind b_kind)
{
	static struct adder a, b;
	struct rig r;
	struct rng rng;

	rig_open(&r, a_kind, b_kind);
	create(&r);
	rig_sync(&r, "    between: [a, b]\n"
		     "    tables: [counter]\n"
		     "    conflicts:\n"
		     "      fields: { points: { merge: add-deltas } }\n");
	rng_init(&rng, rig_seed());
	start(&a, &r.a, rig_seed());
	start(&b, &r.b, rig_seed() + 1);
	for (int i = 0; i < KILLS; i++)
		kill_one(&r, (unsigned)rng_below(&rng, STAGE_NODES), &a, &b);
	atomic_store(&a.is_stopping, true);
	atomic_store(&b.is_stopping, true);
	thread_join(&a.thread);
	thread_join(&b.thread);
	print_message("%ld and %ld additions\n", atomic_load(&a.n_done),
		      atomic_load(&b.n_done));
	check_sums(&r, &r.a, &a, &b);
	check_sums(&r, &r.b, &a, &b);
	rig_wait_equal(&r, "SELECT id,points,last FROM counter ORDER BY id");
	rig_finish(&r);
}

static void test_sqlite_and_postgres_add_up(void **state)
{
	run(SIDE_SQLITE, SIDE_POSTGRES);
}

static void test_mariadb_and_postgres_add_up(void **state)
{
	run(SIDE_MARIADB, SIDE_POSTGRES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sqlite_and_postgres_add_up),
		cmocka_unit_test(test_mariadb_and_postgres_add_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
