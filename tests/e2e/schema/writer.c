#include "tests/e2e/schema/writer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "tests/e2e/schema/rival.h"
#include "tests/e2e/stage.h"

enum { PAUSE_MS = 3 };

int writer_run(struct side_link *link, const char *sql, unsigned *n_again,
	       struct err *e)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	int rc;

	while ((rc = side_run(link, sql, e)) == ERR_BUSY &&
	       stage_now_ms() < until)
		++*n_again;
	return rc;
}

/* False: something was refused. */
static bool write_one(struct writer *w, struct side_link *link)
{
	struct err e = {0};
	size_t len = 0;
	FILE *out = open_memstream(&w->refused, &len);

	(w->is_rival ? rival_write : author_write)(&w->author, out);
	fclose(out);
	int rc = writer_run(link, w->refused, &w->n_again, &e);
	if (rc && !(w->is_rival && rc == ERR_DATA)) {
		snprintf(w->problem, sizeof w->problem, "%s", e.text);
		return false;
	}
	free(w->refused);
	w->refused = NULL;
	w->n++;
	return true;
}

static void *run(void *ctx)
{
	struct writer *w = ctx;
	unsigned least = w->is_rival ? WRITER_RIVAL_LEAST : WRITER_LEAST;
	struct side_link *link = NULL;
	struct err e = {0};

	if (side_open(w->side, &link, &e) ||
	    (w->side->kind == SIDE_SQLITE &&
	     side_run(link, "PRAGMA foreign_keys = ON", &e)))
		snprintf(w->problem, sizeof w->problem, "%s", e.text);
	else
		while ((!atomic_load(&w->must_stop) || w->n < least) &&
		       write_one(w, link))
			stage_nap_ms(PAUSE_MS);
	side_hang_up(link);
	return NULL;
}

void writer_start(struct writer *w, const struct side *side)
{
	w->side = side;
	CHECK(pthread_create(&w->thread, NULL, run, w) == 0);
}

void writer_stop(struct writer *w)
{
	atomic_store(&w->must_stop, true);
	pthread_join(w->thread, NULL);
}
