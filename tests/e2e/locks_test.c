/* Applications that lock rows in the order of their keys never stand in each
 * other's way for ever. Nor do they when the other side's changes come in: no
 * transaction of theirs is ended by its server, and all of them count. */
#include <stdio.h>

#include "base/rng.h"
#include "base/thread.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { ACCOUNTS = 20, WORKERS = 4, TXNS = 200, ROWS = 3 };

struct worker {
	const struct side *side;
	const char *column; /* that it adds to: each side has one */
	struct thread thread;
	struct rng rng;
	long n_txns, n_failed;
	struct err first;
};

/* SYNOD_TXNS: of each side. */
static long txns(void)
{
	return stage_setting("SYNOD_TXNS", TXNS);
}

static int run_rows(struct worker *w, struct side_link *link, struct err *e)
{
	char sql[96];
	int rc = side_run(link, "BEGIN", e);
	unsigned left = ROWS;

	/* ROWS of them at random, in order. */
	for (unsigned id = 0; id < ACCOUNTS && left > 0 && rc == 0; id++) {
		if (rng_below(&w->rng, ACCOUNTS - id) >= left)
			continue;
		snprintf(sql, sizeof sql,
			 "UPDATE account SET %s = %s + 1 WHERE id = %u",
			 w->column, w->column, id);
		rc = side_run(link, sql, e);
		left--;
	}
	return rc ? rc : side_run(link, "COMMIT", e);
}

static void *work(void *ctx)
{
	struct worker *w = ctx;
	struct side_link *link = link_dial(w->side);

	for (long i = 0; i < w->n_txns; i++) {
		struct err e = {0};
		if (run_rows(w, link, &e)) {
			if (w->n_failed++ == 0)
				w->first = e;
			(void)side_run(link, "ROLLBACK", &e);
		}
		stage_nap_ms(2);
	}
	side_hang_up(link);
	return NULL;
}

static void create(struct rig *r)
{
	char sql[96];

	rig_run_both(r, "CREATE TABLE account (id BIGINT PRIMARY KEY, a BIGINT "
			"NOT NULL, b BIGINT NOT NULL)");
	for (int id = 0; id < ACCOUNTS; id++) {
		snprintf(sql, sizeof sql, "INSERT INTO account VALUES (%d,0,0)",
			 id);
		rig_run_both(r, sql);
	}
	link_want_whole_rows(&r->a, "account");
	link_want_whole_rows(&r->b, "account");
}

static void check(struct rig *r, struct worker *list)
{
	for (size_t i = 0; i < (size_t)2 * WORKERS; i++) {
		const struct worker *w = &list[i];
		thread_join(&list[i].thread);
		if (w->n_failed)
			stage_fail(&r->stage, "%ld of %ld on %s failed: %s",
				   w->n_failed, w->n_txns, w->side->name,
				   w->first.text);
	}
}

static void run(enum side_kind a_kind, enum side_kind b_kind)
{
	static struct worker list[2 * WORKERS];
	const long wanted = ROWS * (txns() / WORKERS) * WORKERS;
	struct rig r;
	struct err e = {0};
	char sum[96];

	rig_open(&r, a_kind, b_kind);
	create(&r);
	rig_sync(&r, "    between: [a, b]\n"
		     "    tables: [account]\n"
		     "    conflicts:\n"
		     "      fields: { a: { merge: add-deltas }, b: { merge: "
		     "add-deltas } }\n");
	for (size_t i = 0; i < (size_t)2 * WORKERS; i++) {
		list[i] = (struct worker){.side = i % 2 ? &r.b : &r.a,
					  .column = i % 2 ? "b" : "a",
					  .n_txns = txns() / WORKERS};
		rng_init(&list[i].rng, rig_seed() + i);
		assert_int_equal(thread_start(&list[i].thread, "worker", work,
					      &list[i], &e),
				 0);
	}
	check(&r, list);
	snprintf(sum, sizeof sum,
		 "SELECT abs(sum(a) - %ld) + abs(sum(b) - %ld) FROM account",
		 wanted, wanted);
	/* A change of one side may still be under way: both come to it. */
	acts_wait_number(&r.stage, &r.a, sum, 0);
	acts_wait_number(&r.stage, &r.b, sum, 0);
	rig_finish(&r);
}

static void test_postgres_and_mariadb_end_no_transaction(void **state)
{
	run(SIDE_POSTGRES, SIDE_MARIADB);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_and_mariadb_end_no_transaction),
	};

	return cmocka_run_group_tests_name("e2e.locks", tests, NULL, NULL);
}
