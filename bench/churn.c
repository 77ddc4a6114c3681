#include "bench/churn.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"

/* Often enough for a run of a second, and no load. */
enum { LOOK_NS = 2000000 };

/* Deletes take the lowest keys, updates walk over the rest, so that every
 * statement finds its row. The variable of a loop is an integer, whatever its
 * bounds are: what is made of it must not be one. */
const char churn_schema[] =
	"CREATE TABLE item (id bigint PRIMARY KEY, "
	"customer integer NOT NULL, state text NOT NULL, "
	"price numeric(12,2) NOT NULL, note text, "
	"changed timestamptz NOT NULL);"
	"CREATE PROCEDURE churn(n bigint, per bigint, rows bigint) "
	"LANGUAGE plpgsql AS $$ DECLARE dead bigint := (n + 9) / 10; "
	"BEGIN FOR i IN 0 .. n - 1 LOOP "
	"CASE i % 10 WHEN 3, 7 THEN "
	"INSERT INTO item VALUES (rows + i + 1, i % 1000, 'new', "
	"i * 0.01, 'inserted ' || i, now()); "
	"WHEN 9 THEN DELETE FROM item WHERE id = i / 10 + 1; "
	"ELSE UPDATE item SET state = 'changed', price = i * 0.03, "
	"note = 'updated for the time ' || i, changed = now() "
	"WHERE id = dead + 1 + i::bigint * 7919 % (rows - dead); END CASE; "
	"IF (i + 1) % per = 0 THEN COMMIT; END IF; "
	"END LOOP; END $$;"
	/* Commits of one row. Random, and the same in every run: one of 20
	 * deletes, and what finds no row makes it. */
	"CREATE PROCEDURE strive(n bigint, side integer, keys bigint, "
	"is_shared boolean) LANGUAGE plpgsql AS $$ "
	"DECLARE k bigint; BEGIN PERFORM setseed(0.1 * (side + 1)); "
	"FOR i IN 1 .. n LOOP k := floor(random() * keys); "
	"IF NOT is_shared THEN k := k / 2 * 2 + side; END IF; "
	"IF i % 20 = 0 THEN DELETE FROM item WHERE id = k + 1; END IF; "
	"IF i % 20 > 0 OR NOT FOUND THEN "
	"INSERT INTO item VALUES (k + 1, side, 'side ' || side, i * 0.01, "
	"'change ' || i, clock_timestamp()) ON CONFLICT (id) DO UPDATE SET "
	"customer = excluded.customer, state = excluded.state, "
	"price = excluded.price, note = excluded.note, "
	"changed = excluded.changed; END IF; COMMIT; "
	"END LOOP; END $$";

int churn_fill(struct side_link *link, uint64_t n_rows, struct err *e)
{
	char sql[512];

	snprintf(sql, sizeof(sql),
		 "INSERT INTO item SELECT i, i %% 1000, 'open', i * 0.25, "
		 "repeat(md5(i::text), 3), '2026-01-01Z'::timestamptz + "
		 "i * interval '1 ms' FROM generate_series(1, %" PRIu64 ") i",
		 n_rows);
	int rc = side_run(link, sql, e);
	return rc ? rc : side_run(link, "VACUUM ANALYZE item", e);
}

uint64_t churn_rows(const struct churn *c)
{
	return c->n_changes / 2 + 100;
}

/* Commits do not wait for the disk, so that it is not what is measured. */
static int call_server(struct side_link *link, const char *sql, struct err *e)
{
	int rc = side_run(link, "SET synchronous_commit = off", e);

	if (rc == 0)
		rc = side_run(link, sql, e);
	return rc ? rc : side_run(link, "RESET synchronous_commit", e);
}

int churn_write(struct side_link *link, const struct churn *c, uint64_t n_rows,
		struct err *e)
{
	char sql[128];

	snprintf(sql, sizeof(sql),
		 "CALL churn(%" PRIu64 ", %" PRIu64 ", %" PRIu64 ")",
		 c->n_changes, c->per_transaction, n_rows);
	return call_server(link, sql, e);
}

int churn_strive(struct side_link *link, const struct strife *s, int side,
		 struct err *e)
{
	char sql[128];

	snprintf(sql, sizeof(sql),
		 "CALL strive(%" PRIu64 ", %d, %" PRIu64 ", %s)", s->n_changes,
		 side, s->n_keys, s->is_shared ? "true" : "false");
	return call_server(link, sql, e);
}

int churn_mark(struct side_link *from, unsigned mark, struct err *e)
{
	char sql[128];

	snprintf(sql, sizeof(sql),
		 "INSERT INTO item VALUES (-%u, 0, 'mark', 0, NULL, now())",
		 mark);
	return side_run(from, sql, e);
}

int churn_wait_mark(struct side_link *to, unsigned mark, int timeout_ms,
		    struct err *e)
{
	const struct timespec nap = {.tv_nsec = LOOK_NS};
	const struct clock clock = clock_system();
	int64_t until = clock_mono_us(&clock) + timeout_ms * 1000LL;
	char sql[128];
	int64_t n = 0;

	snprintf(sql, sizeof(sql), "SELECT count(*) FROM item WHERE id = -%u",
		 mark);
	for (;;) {
		int rc = side_number(to, sql, &n, e);
		if (rc || n)
			return rc;
		if (clock_mono_us(&clock) > until)
			return err_set(
				e, ERR_TIMEOUT,
				"the last row did not arrive within %d ms",
				timeout_ms);
		nanosleep(&nap, NULL);
	}
}

int churn_differing(struct side_link *a, struct side_link *b, uint64_t *out,
		    struct err *e)
{
	static const char sql[] = "SELECT id, hashtextextended(item::text, 0) "
				  "FROM item ORDER BY id";
	struct side_rows x = {0}, y = {0};
	int rc = side_query(a, sql, &x, e);
	size_t i = 0, k = 0;

	if (rc == 0)
		rc = side_query(b, sql, &y, e);
	*out = 0;
	while (rc == 0 && (i < x.n || k < y.n)) {
		int64_t ours =
			i < x.n ? strtoll(x.rows[i], NULL, 10) : INT64_MAX;
		int64_t theirs =
			k < y.n ? strtoll(y.rows[k], NULL, 10) : INT64_MAX;
		*out += ours != theirs || strcmp(x.rows[i], y.rows[k]) != 0;
		i += ours <= theirs;
		k += theirs <= ours;
	}
	side_rows_free(&x);
	side_rows_free(&y);
	return rc;
}

int churn_compare(struct side_link *a, struct side_link *b, struct err *e)
{
	return churn_compare_table(a, b, "item", e);
}

int churn_compare_table(struct side_link *a, struct side_link *b,
			const char *table, struct err *e)
{
	struct side_rows ours = {0}, theirs = {0};
	char sql[160];

	snprintf(sql, sizeof(sql),
		 "SELECT count(*), sum(hashtextextended(t::text, 0)) FROM %s t",
		 table);
	int rc = side_query(a, sql, &ours, e);

	if (rc == 0)
		rc = side_query(b, sql, &theirs, e);
	if (rc == 0 && strcmp(ours.rows[0], theirs.rows[0]) != 0)
		rc = err_set(e, ERR_CORRUPT,
			     "the sides differ (rows|sum): %s and %s",
			     ours.rows[0], theirs.rows[0]);
	side_rows_free(&ours);
	side_rows_free(&theirs);
	return rc;
}
