/* synod-bench soak: two databases are written to while nodes die and freeze;
 * in the end their own rows say whether anything was lost or came twice. */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/rng.h"
#include "base/thread.h"
#include "bench/database.h"
#include "bench/figures.h"
#include "bench/result.h"
#include "bench/run.h"
#include "bench/work.h"

enum {
	SIDES = 2,
	SOAK_ACCOUNTS = 10,
	/* From one fault to the next, and how long one lasts. A node that is
	 * silent for 2 s is taken for lost: some are, some are not. */
	SOAK_QUIET_MS = 1500,
	SOAK_FAULT_MS = 4000,
	SOAK_REST_MS = 60000,
};

/* Each transaction adds to an account and notes it: the notes say what the
 * accounts must hold. A trigger counts how often a note was written. */
static const char schema[] =
	"CREATE TABLE note (id bigint PRIMARY KEY, account integer NOT NULL, "
	"delta bigint NOT NULL);"
	"CREATE TABLE account (id integer PRIMARY KEY, points bigint NOT NULL);"
	"ALTER TABLE account REPLICA IDENTITY FULL;"
	"INSERT INTO account SELECT i, 0 FROM generate_series(0, 9) i;"
	"CREATE TABLE hit (id bigint NOT NULL);"
	"CREATE FUNCTION hit() RETURNS trigger LANGUAGE plpgsql "
	"SET search_path = public AS $$ BEGIN "
	"INSERT INTO hit VALUES (NEW.id); RETURN NULL; END $$;"
	"CREATE TRIGGER hit AFTER INSERT OR UPDATE ON note "
	"FOR EACH ROW EXECUTE FUNCTION hit()";

static const char lines[] =
	"    between: [a, b]\n    tables: [note, account]\n"
	"    conflicts: { fields: { points: { merge: add-deltas } } }\n";

struct writer {
	struct thread thread;
	struct side_link *link;
	int side;
	atomic_bool is_stopping;
	uint64_t n_confirmed;
	struct err why;
};

struct soak {
	const struct args *args;
	struct clock clock;
	struct pg_server *server;
	struct fleet *fleet;
	struct side sides[SIDES];
	struct side_link *links[SIDES];
	struct writer writers[SIDES];
	struct rng rng;
	uint64_t seed;
	unsigned n_kills, n_stops;
	double rate;
};

static void pause_ms(uint64_t ms)
{
	const struct timespec t = {(time_t)(ms / 1000),
				   (long)(ms % 1000) * 1000000};

	nanosleep(&t, NULL);
}

/* -- the application ------------------------------------------------------- */
static int write_one(struct writer *w)
{
	uint64_t i = w->n_confirmed;
	char sql[256];
	int rc;

	snprintf(sql, sizeof(sql),
		 "INSERT INTO note VALUES (%" PRIu64 ", %d, %d); "
		 "UPDATE account SET points = points + %d WHERE id = %d",
		 i * SIDES + (uint64_t)w->side, (int)(i * 7 % SOAK_ACCOUNTS),
		 (int)(i % 20) - 5, (int)(i % 20) - 5,
		 (int)(i * 7 % SOAK_ACCOUNTS));
	do
		rc = side_run(w->link, sql, &w->why);
	while (rc == ERR_BUSY);
	if (rc == 0)
		w->n_confirmed++;
	return rc;
}

static void *soak_writer(void *ctx)
{
	struct writer *w = ctx;

	while (!atomic_load(&w->is_stopping) && write_one(w) == 0)
		;
	return NULL;
}

static int start_writers(struct soak *s, struct err *e)
{
	int rc = 0;

	for (int i = 0; i < SIDES && rc == 0; i++) {
		struct writer *w = &s->writers[i];
		w->side = i;
		rc = side_open(&s->sides[i], &w->link, e);
		if (rc == 0)
			rc = thread_start(&w->thread, "writer", soak_writer, w,
					  e);
	}
	return rc;
}

static int stop_writers(struct soak *s, struct err *e)
{
	int rc = 0;

	for (int i = 0; i < SIDES; i++) {
		struct writer *w = &s->writers[i];
		/* One that ended before it was asked to has failed. */
		atomic_store(&w->is_stopping, true);
		thread_join(&w->thread);
		if (w->why.code && w->why.code != ERR_BUSY)
			rc = err_set(e, w->why.code, "%s", w->why.text);
	}
	return rc;
}

/* -- faults ---------------------------------------------------------------- */
static int inject_fault(struct soak *s, struct err *e)
{
	unsigned leader, i = (unsigned)rng_below(&s->rng, s->args->nodes);
	bool is_kill = rng_chance(&s->rng, 0.5);
	int rc = 0;

	if (is_kill)
		fleet_kill(s->fleet, i);
	else
		fleet_freeze(s->fleet, i);
	s->n_kills += is_kill;
	s->n_stops += !is_kill;
	pause_ms(rng_below(&s->rng, SOAK_FAULT_MS));
	if (is_kill)
		rc = fleet_start(s->fleet, i, e);
	else
		fleet_thaw(s->fleet, i);
	return rc ? rc : fleet_wait_ready(s->fleet, FLEET_START_MS, &leader, e);
}

static int run_faults(struct soak *s, struct err *e)
{
	int64_t begin_us = clock_mono_us(&s->clock);
	int64_t until = begin_us + (int64_t)(s->args->seconds * 1e6);
	int rc = 0;

	while (rc == 0 && clock_mono_us(&s->clock) < until) {
		pause_ms(rng_below(&s->rng, SOAK_QUIET_MS));
		rc = inject_fault(s, e);
	}
	int stopped = stop_writers(s, rc ? NULL : e);
	double took_s = (double)(clock_mono_us(&s->clock) - begin_us) / 1e6;
	for (int i = 0; i < SIDES; i++)
		s->rate += (double)s->writers[i].n_confirmed / took_s;
	return rc ? rc : stopped;
}

/* -- the verdict ----------------------------------------------------------- */
static int expect_number(struct soak *s, int side, int64_t want,
			 const char *sql, struct err *e)
{
	int64_t n = 0;
	int rc = side_number(s->links[side], sql, &n, e);

	if (rc == 0 && n != want)
		rc = err_set(e, ERR_CORRUPT,
			     "%s has %" PRId64 ", not %" PRId64 ": %s",
			     s->sides[side].name, n, want, sql);
	return rc;
}

static int judge_side(struct soak *s, int side, struct err *e)
{
	int64_t ours = (int64_t)s->writers[0].n_confirmed;
	int64_t theirs = (int64_t)s->writers[1].n_confirmed;
	int rc = expect_number(s, side, ours,
			       "SELECT count(*) FROM note WHERE id % 2 = 0", e);

	if (rc == 0)
		rc = expect_number(s, side, theirs,
				   "SELECT count(*) FROM note WHERE id % 2 = 1",
				   e);
	if (rc == 0)
		rc = expect_number(
			s, side, 0,
			"SELECT count(*) FROM account a WHERE points <> "
			"(SELECT coalesce(sum(delta), 0) FROM note "
			"WHERE account = a.id)",
			e);
	return rc ? rc
		  : expect_number(s, side, ours + theirs,
				  "SELECT count(*) FROM hit", e);
}

/* Everything comes to rest; what holds then must hold. */
static int judge_soak(struct soak *s, struct err *e)
{
	int64_t until = clock_mono_us(&s->clock) + SOAK_REST_MS * 1000LL;

	for (;;) {
		int rc = judge_side(s, 0, e);
		if (rc == 0)
			rc = judge_side(s, 1, e);
		if (rc != ERR_CORRUPT || clock_mono_us(&s->clock) > until)
			return rc;
		pause_ms(50);
	}
}

/* A last transaction of each side goes behind all that was on its way. */
static int judge_twice(struct soak *s, struct err *e)
{
	int rc = judge_soak(s, e);

	for (int i = 0; i < SIDES && rc == 0; i++) {
		rc = write_one(&s->writers[i]);
		if (rc)
			err_set(e, rc, "%s", s->writers[i].why.text);
	}
	return rc ? rc : judge_soak(s, e);
}

/* -- the whole ------------------------------------------------------------- */
static int set_stage(struct soak *s, struct err *e)
{
	static const char *const names[] = {"a", "b"};
	const struct fleet_config cfg = {.synodd = s->args->synodd,
					 .n_nodes = s->args->nodes,
					 .keep_files = s->args->keep_files};
	char text[4096];
	unsigned leader;
	int rc = pg_server_open(&s->server, NULL, e);

	for (int i = 0; i < SIDES && rc == 0; i++) {
		rc = database_make(s->server, names[i], names[i], &s->sides[i],
				   e);
		if (rc == 0)
			rc = side_open(&s->sides[i], &s->links[i], e);
		if (rc == 0)
			rc = side_run(s->links[i], schema, e);
	}
	if (rc == 0)
		rc = fleet_open(&s->fleet, &cfg, e);
	if (rc == 0)
		rc = fleet_start_all(s->fleet, e);
	if (rc == 0)
		rc = fleet_wait_ready(s->fleet, FLEET_START_MS, &leader, e);
	if (rc)
		return rc;
	snprintf(text, sizeof(text),
		 "synod: 1\nconnections:\n%s%ssyncs:\n  pair:\n%s",
		 s->sides[0].yaml, s->sides[1].yaml, lines);
	rc = work_define(s->fleet, text, e);
	return rc ? rc : work_wait_running(s->fleet, e);
}

static void clear_stage(struct soak *s)
{
	stop_writers(s, NULL);
	for (int i = 0; i < SIDES; i++) {
		side_hang_up(s->writers[i].link);
		side_hang_up(s->links[i]);
	}
	fleet_close(s->fleet);
	pg_server_close(s->server);
}

static void report_soak(const struct soak *s)
{
	static const char durability[] = "fsync on a quorum";
	uint64_t n = s->writers[0].n_confirmed + s->writers[1].n_confirmed;
	json_t *cases = json_array();

	if (s->args->is_json) {
		json_array_append_new(
			cases,
			json_pack("{s:s, s:i, s:I, s:i, s:i, s:{s:o}, s:I, "
				  "s:s}",
				  "scenario", "soak", "nodes",
				  (int)s->args->nodes, "seed",
				  (json_int_t)s->seed, "kills", (int)s->n_kills,
				  "stops", (int)s->n_stops, "synod", "rate_s",
				  result_value(s->rate), "transactions",
				  (json_int_t)n, "verdict", "equal"));
		json_print_line(result_json(s->args, 1, durability, cases));
	} else {
		printf("%u times kill -9, %u times SIGSTOP, seed %" PRIu64 "\n"
		       "%" PRIu64 " transactions, %.0f/s: both sides are "
		       "equal, nothing is lost, nothing came twice\n"
		       "durability: %s\n",
		       s->n_kills, s->n_stops, s->seed, n, s->rate, durability);
	}
	json_decref(cases);
}

int run_soak(const struct args *a)
{
	static struct soak s;
	struct err e = {0};

	s.args = a;
	s.clock = clock_system();
	s.seed = a->seed;
	if (!s.seed)
		s.seed = (uint64_t)clock_mono_us(&s.clock) % 1000000 + 1;
	rng_init(&s.rng, s.seed);
	int rc = set_stage(&s, &e);
	if (rc == 0)
		rc = start_writers(&s, &e);
	if (rc == 0)
		rc = run_faults(&s, &e);
	if (rc == 0)
		rc = judge_twice(&s, &e);
	if (rc == 0)
		report_soak(&s);
	else
		fprintf(stderr, "seed %" PRIu64 "\n", s.seed);
	clear_stage(&s);
	return rc ? run_error(&e) : RUN_OK;
}
