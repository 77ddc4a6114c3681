/* Parallel apply: a reader of the target always sees a prefix of the source's
 * commit order, while the task's owner is killed or frozen in the middle of a
 * write on several sessions. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { FAULTS = 6, FREEZE_EVERY = 3, BURST = 2000, BACKLOG = 6000 };

static const char TASK[] = "pair/b/apply";

static const char SCHEMA[] =
	"CREATE TABLE journal (n bigint PRIMARY KEY);"
	"CREATE TABLE account (id bigint PRIMARY KEY, total bigint NOT NULL);"
	"CREATE TABLE parent (id bigint PRIMARY KEY);"
	"CREATE TABLE child (id bigint PRIMARY KEY, parent bigint NOT NULL "
	"REFERENCES parent);"
	"CREATE INDEX ON child (parent);"
	"CREATE TABLE seat (id bigint PRIMARY KEY, holder bigint UNIQUE);"
	"CREATE TABLE lamp (id bigint PRIMARY KEY)";

/* The state after transaction n follows from n. A unique value passes from seat
 * to seat, and a lamp is deleted and inserted again, in different transactions.
 * The accounts are updated twice, so that the task has updates to sort. */
static const char SOURCE[] =
	"INSERT INTO account SELECT i, 0 FROM generate_series(0, 4999) i;"
	"INSERT INTO seat SELECT i, NULL FROM generate_series(0, 9) i;"
	"CREATE PROCEDURE work(first bigint, last bigint) LANGUAGE plpgsql AS "
	"$$ BEGIN FOR i IN first .. last LOOP "
	"UPDATE account SET total = total + 2 * i WHERE id = i * 79 % 5000; "
	"INSERT INTO journal VALUES (i); INSERT INTO parent VALUES (i); "
	"INSERT INTO child VALUES (i, greatest(i - 5, 1)); "
	"IF i % 500 = 0 THEN DELETE FROM child WHERE id = i - 100; "
	"DELETE FROM parent WHERE id = i - 105; END IF; "
	"IF i % 700 = 350 THEN UPDATE seat SET holder = 1 WHERE id = "
	"i / 700 % 10; END IF; "
	"IF i % 700 = 0 THEN UPDATE seat SET holder = NULL WHERE holder = 1; "
	"END IF; "
	"IF i % 900 = 300 THEN INSERT INTO lamp VALUES (1); END IF; "
	"IF i % 900 = 0 THEN DELETE FROM lamp; END IF; "
	"UPDATE account SET total = total - i WHERE id = i * 83 % 5000; "
	"COMMIT; END LOOP; END $$";

/* The target waits now and then, so that a backlog builds up. */
static const char TARGET[] = "ALTER TABLE journal ADD CHECK (n % 4 > 0 OR "
			     "pg_sleep(0.001) IS NOT NULL)";

/* The last transaction that is visible; -1 if the rows are not its state. */
static const char PREFIX[] =
	"SELECT CASE WHEN k = m "
	"AND (SELECT sum(total) FROM account) = m * (m + 1) / 2 "
	"AND (SELECT count(*) FROM parent) = m - m / 500 "
	"AND (SELECT count(*) FROM child) = m - m / 500 "
	"AND (SELECT count(*) FROM lamp) = (m % 900 >= 300)::int "
	"AND (SELECT id FROM seat WHERE holder = 1) IS NOT DISTINCT FROM "
	"CASE WHEN m % 700 >= 350 THEN m / 700 % 10 END "
	"THEN m ELSE -1 END FROM (SELECT count(*) AS k, coalesce(max(n), 0) "
	"AS m FROM journal) j";

static const char WRITING_SESSIONS[] =
	"SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE "
	"'synod:%' AND state = 'active' AND backend_xid IS NOT NULL GROUP BY "
	"application_name UNION ALL SELECT 0 ORDER BY 1 DESC";

struct reader {
	struct side_link *link;
	pthread_t thread;
	_Atomic int64_t seen;
	atomic_bool is_stopping, has_failed;
	unsigned n_states; /* the thread's, until it is joined */
};

static void *read_prefixes(void *ctx)
{
	struct reader *r = ctx;

	while (!atomic_load(&r->is_stopping)) {
		struct err e = {0};
		int64_t n = -1;

		if (side_number(r->link, PREFIX, &n, &e) ||
		    n < atomic_load(&r->seen)) {
			atomic_store(&r->has_failed, true);
			break;
		}
		r->n_states += n > atomic_exchange(&r->seen, n);
		stage_nap_ms(1);
	}
	return NULL;
}

struct run {
	struct rig rig;
	struct reader reader;
	struct side_link *source, *target;
	int64_t n_written;
};

static void nap(struct run *r, int64_t until_ms, const char *awaited)
{
	if (atomic_load(&r->reader.has_failed))
		stage_fail(&r->rig.stage,
			   "after transaction %lld, the reader saw a state "
			   "that the source never had",
			   (long long)atomic_load(&r->reader.seen));
	stage_nap_until(&r->rig.stage, until_ms, "waiting for %s", awaited);
}

static void keep_backlog(struct run *r)
{
	if (r->n_written - atomic_load(&r->reader.seen) >= BACKLOG)
		return;
	link_mustf(r->source, "CALL work(%lld, %lld)",
		   (long long)r->n_written + 1,
		   (long long)r->n_written + BURST);
	r->n_written += BURST;
}

/* Until the target has made progress, and two sessions of one owner write. */
static void await_overlap(struct run *r)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	const int64_t goal = atomic_load(&r->reader.seen) + BURST;

	while (atomic_load(&r->reader.seen) < goal ||
	       link_number(r->target, WRITING_SESSIONS) < 2) {
		keep_backlog(r);
		nap(r, until_ms, "sessions that write at the same time");
	}
}

static void inject_fault(struct run *r, bool is_freeze)
{
	struct stage *stage = &r->rig.stage;
	const unsigned owner = stage_owner(stage, TASK);

	await_overlap(r);
	if (is_freeze) {
		fleet_freeze(stage->fleet, owner);
		await_overlap(r);
		fleet_thaw(stage->fleet, owner);
	} else {
		fleet_kill(stage->fleet, owner);
		stage_start(stage, owner);
	}
	stage_wait_ready(stage);
}

static void open_run(struct run *r)
{
	rig_open(&r->rig, SIDE_POSTGRES, SIDE_POSTGRES);
	char *end = strrchr(r->rig.b.yaml, '}');

	(void)snprintf(end,
		       sizeof r->rig.b.yaml - (size_t)(end - r->rig.b.yaml),
		       ", apply_sessions: 4 }\n");
	rig_run_both(&r->rig, SCHEMA);
	r->source = link_dial(&r->rig.a);
	r->target = link_dial(&r->rig.b);
	link_must(r->source, SOURCE);
	link_must(r->source, "SET synchronous_commit = off");
	link_must(r->target, TARGET);
	rig_sync(&r->rig, "    from: a\n    to: b\n    tables: [journal, "
			  "account, parent, child, seat, lamp]\n");
	rig_wait_equal(&r->rig, "SELECT count(*) FROM account UNION ALL SELECT "
				"count(*) FROM seat");
}

static void test_a_reader_sees_a_prefix_of_the_commit_order(void **state)
{
	static struct run r;

	open_run(&r);
	r.reader.link = link_dial(&r.rig.b);
	assert_int_equal(pthread_create(&r.reader.thread, NULL, read_prefixes,
					&r.reader),
			 0);
	for (int i = 1; i <= FAULTS; i++)
		inject_fault(&r, i % FREEZE_EVERY == 0);
	await_overlap(&r);
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	while (atomic_load(&r.reader.seen) < r.n_written)
		nap(&r, until_ms, "the last transaction");
	atomic_store(&r.reader.is_stopping, true);
	assert_int_equal(pthread_join(r.reader.thread, NULL), 0);
	print_message("%u states of %lld transactions were read\n",
		      r.reader.n_states, (long long)r.n_written);
	acts_wait_metric_from(&r.rig.stage,
			      "synod_apply_large_groups_total{sync=\"pair\","
			      "side=\"b\",result=\"parallel\"}",
			      1);
	rig_wait_equal(&r.rig, "SELECT id, total FROM account ORDER BY id");
	rig_wait_equal(&r.rig, "SELECT id, parent FROM child ORDER BY id");
	side_hang_up(r.reader.link);
	side_hang_up(r.source);
	side_hang_up(r.target);
	rig_finish(&r.rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_reader_sees_a_prefix_of_the_commit_order),
	};

	return cmocka_run_group_tests_name("e2e.parallel", tests, NULL, NULL);
}
