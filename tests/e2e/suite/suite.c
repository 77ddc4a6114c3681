#include "tests/e2e/suite/suite.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/e2e/acts.h"

#include <jansson.h>

enum {
	/* The promise: a problem is named within this time. */
	NAMED_MS = 10000,
	/* A problem that lasts so long without progress is a stop. */
	STOPPED_MS = 6000,
	LOOK_MS = 200,
	/* `status` is asked when nothing has arrived for so long. */
	ASK_MS = 1000,
	/* Runnable threads for each processor beyond which a machine is too
	 * busy to be held to the promise, and how much longer it may take. */
	BUSY_LOAD = 4,
	BUSY_FACTOR = 3,
};

#define TABLE "CREATE TABLE item (ref INTEGER PRIMARY KEY, n INTEGER)"

/* -- life ------------------------------------------------------------------ */
void suite_open(struct suite *s)
{
	*s = (struct suite){.adapter = s->adapter,
			    .is_source = s->is_source,
			    .is_tight = s->is_tight,
			    .may_repeat = s->adapter->may_repeat,
			    .table = "item"};
	if (s->adapter->prepare)
		s->adapter->prepare(s);
	s->is_open = s->is_spoiled = true;
	rig_open_with(&s->rig, SIDE_SQLITE, s->adapter->side,
		      "outbound: { allow: [127.0.0.1] }\n");
	link_once(&s->rig.a, TABLE);
	s->adapter->open(s);
}

void suite_close(struct suite *s)
{
	if (!s->is_open)
		return;
	s->is_open = false;
	if (s->adapter->release)
		s->adapter->release(s);
	rig_close(&s->rig);
	if (s->peer.port)
		peer_close(&s->peer);
	free(s->is_seen);
}

void suite_connect(struct suite *s, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(s->connection, sizeof s->connection, fmt, args);
	va_end(args);
}

bool suite_define(struct suite *s)
{
	char text[4 * SUITE_TEXT_BYTES];
	struct err e = {0};

	(void)snprintf(text, sizeof text,
		       "synod: 1\nconnections:\n  local%s  system: %s\n"
		       "syncs:\n  pair: { %s, tables: [%s] }\n",
		       strchr(s->rig.a.yaml, ':'), s->connection,
		       s->is_source ? "from: system, to: local"
				    : "from: local, to: system",
		       s->table);
	const int rc = work_define(s->rig.stage.fleet, text, &e);
	if (rc && rc != ERR_INVALID)
		stage_fail(&s->rig.stage, "%s", e.text);
	if (rc)
		print_message("the plan refuses: %s\n", e.text);
	return rc == 0;
}

void suite_set_peer_down(struct suite *s, bool is_down)
{
	if (is_down)
		peer_stop(&s->peer);
	else
		peer_restart(&s->peer);
}

bool suite_set_peer_frozen(struct suite *s, bool is_frozen)
{
	if (is_frozen)
		peer_freeze(&s->peer);
	else
		peer_thaw(&s->peer);
	return true;
}

/* -- records --------------------------------------------------------------- */
void suite_insert(const struct side *side, int first, int last)
{
	enum { STATEMENT_ROWS = 250, ROW_BYTES = 32 };
	struct side_link *link = link_dial(side);
	char sql[(STATEMENT_ROWS + 1) * ROW_BYTES];

	for (int ref = first; ref <= last;) {
		size_t len = (size_t)snprintf(sql, sizeof sql,
					      "INSERT INTO item VALUES");

		for (int i = 0; i < STATEMENT_ROWS && ref <= last; i++, ref++)
			len += (size_t)snprintf(sql + len, sizeof sql - len,
						"%s(%d,%d)", i ? "," : " ", ref,
						SUITE_FACTOR * ref);
		link_must(link, sql);
	}
	side_hang_up(link);
}

void suite_select(struct suite *s, const struct side *side)
{
	struct side_link *link = link_dial(side);
	struct side_rows rows = {0};

	/* A query that meets a lock shows nothing this time. */
	(void)side_query(link, "SELECT ref, n FROM item", &rows, NULL);
	side_hang_up(link);
	for (size_t i = 0; i < rows.n; i++) {
		char *end;
		const int64_t ref = strtoll(rows.rows[i], &end, 10);

		suite_see(s, ref, strtoll(end + 1, NULL, 10));
	}
	side_rows_free(&rows);
}

void suite_put(struct suite *s, int n)
{
	const int first = s->n_put + 1;

	s->n_put += n;
	if (s->is_source)
		s->adapter->put(s, first, s->n_put);
	else
		suite_insert(&s->rig.a, first, s->n_put);
}

void suite_see(struct suite *s, int64_t ref, int64_t n)
{
	if (ref < 1 || ref > s->n_put || n != SUITE_FACTOR * ref)
		stage_fail(&s->rig.stage, "nobody wrote the record %lld, %lld",
			   (long long)ref, (long long)n);
	if (s->is_seen[ref] && !s->may_repeat)
		stage_fail(&s->rig.stage, "the target has record %lld twice",
			   (long long)ref);
	s->n_seen += !s->is_seen[ref];
	s->is_seen[ref] = true;
}

void suite_see_json(struct suite *s, struct bytes json)
{
	json_t *all = json_loadb((const char *)json.data, json.len, 0, NULL);
	const json_t *after = json_object_get(all, "after");
	const json_t *row = after ? after : all;

	if (!all)
		stage_fail(&s->rig.stage, "no JSON: %.*s", (int)json.len,
			   (const char *)json.data);
	suite_see(s, json_integer_value(json_object_get(row, "ref")),
		  json_integer_value(json_object_get(row, "n")));
	json_decref(all);
}

void suite_see_file(struct suite *s, const char *name)
{
	char path[SUITE_TEXT_BYTES];

	(void)snprintf(path, sizeof path, "%s/%s", s->peer.dir.path, name);
	char *text = acts_read_file(path);

	for (const char *at = text, *end; (end = strchr(at, '\n'));
	     at = end + 1)
		suite_see_json(s, (struct bytes){(const uint8_t *)at,
						 (size_t)(end - at)});
	free(text);
}

static void read_target(struct suite *s)
{
	free(s->is_seen);
	s->is_seen = mem_zero((size_t)s->n_put + 1, sizeof *s->is_seen);
	s->n_seen = 0;
	if (s->is_source)
		suite_select(s, &s->rig.a);
	else
		s->adapter->read(s);
}

/* -- verdicts -------------------------------------------------------------- */
struct status {
	bool has_problem; /* of the sync or one of its connections */
	bool is_running;  /* as the sync's row says */
	char text[2 * SUITE_TEXT_BYTES];
};

static bool starts_with(const char *line, const char *word)
{
	return strncmp(line, word, strlen(word)) == 0;
}

static void read_status(struct suite *s, struct status *out)
{
	const struct acts_said said = acts_synodctl(
		&s->rig.stage, SYNODCTL_PATH, "status --exit-code -o table");
	char *rest = NULL;

	*out = (struct status){0};
	(void)snprintf(out->text, sizeof out->text, "%s", said.text);
	for (const char *line = strtok_r(said.text, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest)) {
		out->is_running |=
			starts_with(line, "pair ") && strstr(line, " running ");
		out->has_problem |=
			said.code != 0 && starts_with(line, "problem ") &&
			(strstr(line, "pair") || strstr(line, "system") ||
			 strstr(line, "local"));
	}
	free(said.text);
}

static int64_t named_ms(void)
{
	const double busy = (double)(BUSY_LOAD * sysconf(_SC_NPROCESSORS_ONLN));
	double load = 0;

	return getloadavg(&load, 1) == 1 && load > busy ? BUSY_FACTOR * NAMED_MS
							: NAMED_MS;
}

static const char *problems_in(const struct status *status)
{
	const char *at = strstr(status->text, "\nproblem ");

	return at ? at + 1 : status->text;
}

bool suite_wait_whole(struct suite *s, bool may_stop)
{
	/* When a record last arrived, a problem was last named, or none was. */
	int64_t moved_ms = stage_now_ms(), told_ms = moved_ms,
		well_ms = moved_ms;
	struct status status;

	for (int n_most = 0;; stage_nap_ms(LOOK_MS)) {
		const int64_t now_ms = stage_now_ms();

		read_target(s);
		if (s->n_seen == s->n_put)
			return true;
		if (s->n_seen > n_most) {
			n_most = s->n_seen;
			moved_ms = told_ms = well_ms = stage_now_ms();
		}
		if (now_ms - moved_ms < ASK_MS)
			continue;
		read_status(s, &status);
		*(status.has_problem ? &told_ms : &well_ms) = now_ms;
		if (may_stop && now_ms - well_ms > STOPPED_MS)
			break;
		if (now_ms - told_ms > named_ms() ||
		    now_ms - moved_ms > STAGE_WAIT_MS)
			stage_fail(&s->rig.stage,
				   "%d of %d records, no more for %lld ms:\n%s",
				   s->n_seen, s->n_put,
				   (long long)(now_ms - moved_ms), status.text);
	}
	print_message("stopped at %d of %d records:\n%s", s->n_seen, s->n_put,
		      problems_in(&status));
	return false;
}

void suite_wait_problem(struct suite *s)
{
	const int64_t from_ms = stage_now_ms();
	struct status status;

	for (;; stage_nap_ms(LOOK_MS)) {
		const int64_t took_ms = stage_now_ms() - from_ms;

		read_status(s, &status);
		if (status.has_problem && !status.is_running)
			break;
		if (took_ms > named_ms())
			stage_fail(&s->rig.stage,
				   "no problem after %lld ms:\n%s",
				   (long long)took_ms, status.text);
	}
	print_message("named after %lld ms:\n%s",
		      (long long)(stage_now_ms() - from_ms),
		      problems_in(&status));
}

void suite_wait_well(struct suite *s)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct status status;

	for (read_status(s, &status); status.has_problem || !status.is_running;
	     read_status(s, &status)) {
		stage_nap_until(&s->rig.stage, until_ms, "%s", status.text);
		stage_nap_ms(LOOK_MS);
	}
}
