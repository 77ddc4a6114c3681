#include "tests/e2e/schema/judge.h"

#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"

/* -- rest ------------------------------------------------------------------ */
/* Sides may be equal for a moment while a change that was written over is still
 * on its way. A row from each side, and when both have arrived a second one:
 * what the first pair brought about is applied before the second arrives. */
void judge_settle(struct stage *stage, const struct side sides[2],
		  int n_sources)
{
	enum { ROUNDS = 2 };

	for (int round = 0; round < ROUNDS; round++) {
		for (int i = 0; i < n_sources; i++)
			link_oncef(&sides[i], "INSERT INTO herald VALUES (%d)",
				   2 * round + i);
		for (int i = 0; i < 2; i++)
			acts_wait_number(stage, &sides[i],
					 "SELECT count(*) FROM herald",
					 (round + 1) * n_sources);
	}
}

/* -- content --------------------------------------------------------------- */
static int compare(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Servers sort texts in their own ways, so nobody is asked to. */
static void read_sorted(struct stage *stage, struct side_link *link,
			const char *sql, struct side_rows *out)
{
	struct err e = {0};

	if (side_query(link, sql, out, &e))
		stage_fail(stage, "%s: %s", sql, e.text);
	qsort(out->rows, out->n, sizeof *out->rows, compare);
}

/* The first row that only one of them has; its side, or -1. */
static int differs(const struct side_rows rows[2], const char **row)
{
	size_t n = rows[0].n < rows[1].n ? rows[0].n : rows[1].n;
	size_t i = 0;

	while (i < n && strcmp(rows[0].rows[i], rows[1].rows[i]) == 0)
		i++;
	if (i == rows[0].n && i == rows[1].n)
		return -1;
	int side =
		i == rows[0].n ||
		(i < rows[1].n && strcmp(rows[0].rows[i], rows[1].rows[i]) > 0);
	*row = rows[side].rows[i];
	return side;
}

static void wait_equal(struct stage *stage, const char *sql,
		       const size_t *n_rows, const struct side sides[2],
		       struct side_link *links[2])
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct side_rows rows[2];
	const char *row = NULL;
	int side;

	for (;;) {
		for (int i = 0; i < 2; i++)
			read_sorted(stage, links[i], sql, &rows[i]);
		side = differs(rows, &row);
		if (side >= 0 && stage_now_ms() > until)
			stage_fail(stage,
				   "%s: %zu and %zu rows; only %s has %s", sql,
				   rows[0].n, rows[1].n, sides[side].name, row);
		size_t n = rows[0].n;
		side_rows_free(&rows[0]);
		side_rows_free(&rows[1]);
		if (side < 0 && n_rows && n != *n_rows)
			stage_fail(stage, "%s: %zu rows, and there are %zu",
				   sql, n, *n_rows);
		if (side < 0)
			return;
		stage_nap_ms(20);
	}
}

/* -- letters --------------------------------------------------------------- */
/* A row that waits for another one is a letter until that one is there. */
static void wait_for_letters(struct stage *stage)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (;;) {
		Synod__Admin__Response *r = acts_letters(stage);
		size_t n = r->letters->n_letters;
		if (n && stage_now_ms() > until)
			stage_fail(stage, "%zu letters stay; %s of %s: %s", n,
				   r->letters->letters[0]->key,
				   r->letters->letters[0]->connection,
				   r->letters->letters[0]->text);
		answer_free(r);
		if (n == 0)
			return;
		stage_nap_ms(50);
	}
}

/* A trigger that fills a table which is not synced runs for rows that arrive,
 * too: nobody else fills it here. */
static void check_log(struct stage *stage, const char *table,
		      const struct side *side, struct side_link *link)
{
	char sql[128];

	snprintf(sql, sizeof sql, "SELECT count(*) FROM log_%s", table);
	int64_t n_log = link_number(link, sql);
	snprintf(sql, sizeof sql, "SELECT count(*) FROM %s", table);
	int64_t n_rows = link_number(link, sql);
	if (n_log < n_rows)
		stage_fail(stage, "%s: log_%s was told of %d rows of %d",
			   side->name, table, (int)n_log, (int)n_rows);
}

void judge_end(struct stage *stage, const struct schema *s,
	       const struct side sides[2], const size_t *n_rows)
{
	struct side_link *links[2] = {link_dial(&sides[0]),
				      link_dial(&sides[1])};

	wait_for_letters(stage);
	for (unsigned t = 0; t < s->n_tables; t++) {
		char *sql = NULL;
		size_t len = 0;
		FILE *out = open_memstream(&sql, &len);
		schema_print_content(s, &s->tables[t], out);
		fclose(out);
		wait_equal(stage, sql, n_rows ? &n_rows[t] : NULL, sides,
			   links);
		free(sql);
		for (int i = 0; i < 2 && s->tables[t].is_logged; i++)
			check_log(stage, s->tables[t].name, &sides[i],
				  links[i]);
	}
	wait_for_letters(stage);
	side_hang_up(links[0]);
	side_hang_up(links[1]);
}
