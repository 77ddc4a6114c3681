#include "bench/pair.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/rng.h"
#include "base/thread.h"

enum { SQL_MAX = 1024, KINDS = 5 };

/* A statement that runs on one server while the other runs it, too. */
struct job {
	struct thread thread;
	const struct side *side;
	const char *sql;
	struct side_rows rows;
	int rc;
	struct err e;
};

static void *run_job(void *ctx)
{
	struct job *j = ctx;
	struct side_link *link = NULL;

	j->rc = side_open(j->side, &link, &j->e);
	if (j->rc == 0)
		j->rc = strncmp(j->sql, "SELECT", 6) == 0
				? side_query(link, j->sql, &j->rows, &j->e)
				: side_run(link, j->sql, &j->e);
	side_hang_up(link);
	return NULL;
}

/* A SELECT must give the same first row on both. */
static int run_on_both(struct pair *p, const char *sql, struct err *e)
{
	struct job jobs[2] = {{.side = &p->sides[0], .sql = sql},
			      {.side = &p->sides[1], .sql = sql}};
	int rc = thread_start(&jobs[1].thread, "pair", run_job, &jobs[1], e);

	if (rc)
		return rc;
	run_job(&jobs[0]);
	thread_join(&jobs[1].thread);
	for (size_t i = 0; i < 2 && rc == 0; i++)
		if (jobs[i].rc)
			rc = err_set(e, jobs[i].rc, "%s", jobs[i].e.text);
	if (rc == 0 && jobs[0].rows.n && jobs[1].rows.n &&
	    strcmp(jobs[0].rows.rows[0], jobs[1].rows.rows[0]) != 0)
		rc = err_set(e, ERR_CORRUPT, "the tables differ: %s and %s",
			     jobs[0].rows.rows[0], jobs[1].rows.rows[0]);
	side_rows_free(&jobs[0].rows);
	side_rows_free(&jobs[1].rows);
	return rc;
}

/* Keys are even, which leaves room for extra rows between them. */
int pair_open(struct pair *p, uint64_t n_rows, struct err *e)
{
	static const char *const names[] = {"a", "b"};
	char sql[SQL_MAX];

	*p = (struct pair){.n_rows = n_rows};
	for (size_t i = 0; i < 2; i++) {
		const int rc = pg_server_open(&p->servers[i], NULL, e);

		if (rc)
			return rc;
		side_postgres(&p->sides[i], names[i], "postgres",
			      &(struct side_server){
				      .host = pg_server_host(p->servers[i]),
				      .port = pg_server_port(p->servers[i]),
				      .user = PG_SERVER_USER});
	}
	/* clang-format off */
	(void)snprintf(sql, sizeof sql,
		"CREATE TABLE item AS "
		"SELECT 2 * n AS id, (n * 7919 %% 100003)::int AS account, "
			"(n %% 999983 / 100.0)::numeric(12,2) AS amount, "
			"('order number ' || n)::varchar(40) AS title, "
			"NULL::varchar(40) AS note, "
			"timestamptz '2024-01-01 00:00+00' + n * interval '1.000001 s' AS created "
		"FROM (SELECT generate_series(1::bigint, %" PRIu64 ") AS n) AS numbers; "
		"ALTER TABLE item ADD PRIMARY KEY (id)",
		n_rows);
	/* clang-format on */
	int rc = run_on_both(p, sql, e);

	/* Neither tool should pay for hint bits, or meet an autovacuum. */
	if (rc == 0)
		rc = run_on_both(p, "VACUUM (ANALYZE) item", e);
	return rc ? rc : run_on_both(p, "CHECKPOINT", e);
}

void pair_close(struct pair *p)
{
	pg_server_close(p->servers[0]);
	pg_server_close(p->servers[1]);
}

/* Difference i, in a part of the table of its own. */
static void plan_difference(struct pair *p, size_t i, struct rng *rng,
			    char sql[SQL_MAX])
{
	static const char *const statements[KINDS] = {
		"DELETE FROM item WHERE id = ",
		"INSERT INTO item (id, account) SELECT n, 1 FROM abs(",
		"UPDATE item SET amount = amount + 0.01 WHERE id = ",
		"UPDATE item SET note = '' WHERE id = "};
	const uint64_t part = p->n_rows / PAIR_PLANTED;
	const int64_t id =
		2 * (int64_t)(i * part + 1 + rng_below(rng, part - 1));
	const size_t kind = i % KINDS;

	p->planted[i] = id + (kind == 1);
	if (statements[kind]) {
		(void)snprintf(sql, SQL_MAX, "%s%" PRId64 "%s",
			       statements[kind], p->planted[i],
			       kind == 1 ? ") AS n" : "");
	} else if (i / KINDS % 2 == 0) {
		(void)snprintf(sql, SQL_MAX,
			       "UPDATE item SET account = other.account "
			       "FROM item AS other "
			       "WHERE item.id IN (%" PRId64 ", %" PRId64 ") "
			       "AND other.id = %" PRId64 " - item.id",
			       id, id + 2, 2 * id + 2);
	} else {
		/* The second row of the last swap. */
		p->planted[i] = p->planted[i - KINDS] + 2;
		sql[0] = '\0';
	}
}

int pair_plant(struct pair *p, struct err *e)
{
	struct side_link *link = NULL;
	struct rng rng;
	int rc = side_open(&p->sides[1], &link, e);

	rng_init(&rng, p->n_rows);
	if (rc == 0)
		rc = side_run(link, "BEGIN", e);
	for (size_t i = 0; i < PAIR_PLANTED && rc == 0; i++) {
		char sql[SQL_MAX];

		plan_difference(p, i, &rng, sql);
		rc = sql[0] ? side_run(link, sql, e) : 0;
	}
	if (rc == 0)
		rc = side_run(link, "COMMIT", e);
	side_hang_up(link);
	return rc;
}

int pair_check_equal(struct pair *p, struct err *e)
{
	return run_on_both(p,
			   "SELECT count(*), sum(('x' || left(md5(item::text), "
			   "15))::bit(60)::bigint) FROM item",
			   e);
}

double pair_cpu_s(const struct pair *p)
{
	return pg_server_cpu_s(p->servers[0]) + pg_server_cpu_s(p->servers[1]);
}
