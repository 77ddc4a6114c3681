#include "tests/e2e/acts.h"

#include "proto/held.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

/* protobuf-c declares its strings writable and never writes them. */
static char *text_of(const char *s)
{
	return (char *)(uintptr_t)s;
}

static void ask_and_drop(struct stage *s, const Synod__Admin__Request *question)
{
	answer_free(stage_ask(s, question));
}

/* -- definitions, pauses --------------------------------------------------- */
Synod__Admin__Response *acts_ask_define(struct stage *s,
					Synod__Admin__DefineRequest *body)
{
	Synod__Admin__Request question;

	synod__admin__request__init(&question);
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_DEFINE;
	question.define = body;
	return stage_ask(s, &question);
}

static void define(struct stage *s, const char *text, bool creates)
{
	Synod__Admin__DefineRequest body;

	synod__admin__define_request__init(&body);
	body.action = SYNOD__ADMIN__DEFINE_REQUEST__ACTION__APPLY;
	body.text = text_of(text);
	body.file = text_of("test.yaml");
	body.author = text_of("test");
	body.prune = true;
	body.create = creates;
	Synod__Admin__Response *answer = acts_ask_define(s, &body);
	const Synod__Admin__DefineResponse *r = answer->define;
	for (size_t i = 0; i < r->n_changes; i++)
		if (r->changes[i]->mark[0] == '!' && r->n_failed)
			stage_fail(s, "%s: %s", r->changes[i]->what,
				   r->changes[i]->text);
	if (r->n_problems || r->n_failed)
		stage_fail(s, "%s", r->problems);
	answer_free(answer);
}

void acts_define_all(struct stage *s, const char *text)
{
	define(s, text, false);
}

void acts_define_creating(struct stage *s, const char *text)
{
	define(s, text, true);
}

void acts_pause(struct stage *s, const char *sync, const char *table,
		bool is_paused)
{
	Synod__Admin__PauseRequest body;
	Synod__Admin__Request question;

	synod__admin__pause_request__init(&body);
	synod__admin__request__init(&question);
	body.sync = text_of(sync);
	body.table = text_of(table);
	body.is_paused = is_paused;
	body.reason = text_of(is_paused ? "the test says so" : "");
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_PAUSE;
	question.pause = &body;
	ask_and_drop(s, &question);
}

void acts_move(struct stage *s, const char *task, unsigned to)
{
	Synod__Admin__MoveRequest body;
	Synod__Admin__Request question;

	if (stage_owner(s, task) == to)
		return;
	synod__admin__move_request__init(&body);
	synod__admin__request__init(&question);
	body.task = text_of(task);
	body.node = text_of(fleet_name(s->fleet, to));
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_MOVE;
	question.move = &body;
	ask_and_drop(s, &question);
}

/* -- schema changes that wait for a person --------------------------------- */
struct question {
	Synod__Admin__SchemaRequest body;
	Synod__Admin__Request request;
};

static const Synod__Admin__Request *
question_of(struct question *q, Synod__Admin__SchemaRequest__Action action,
	    uint32_t id)
{
	synod__admin__schema_request__init(&q->body);
	synod__admin__request__init(&q->request);
	q->body.action = action;
	q->body.id = id;
	q->request.body_case = SYNOD__ADMIN__REQUEST__BODY_SCHEMA;
	q->request.schema = &q->body;
	return &q->request;
}

uint32_t acts_pending(struct stage *s, const char *only)
{
	struct question q;
	Synod__Admin__Response *r = stage_ask(
		s,
		question_of(&q, SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__PENDING,
			    0));
	uint32_t id = 0;

	for (size_t i = 0; i < r->schema->n_changes; i++) {
		const Synod__Admin__SchemaChange *k = r->schema->changes[i];
		if (!only || !strstr(k->table, only))
			stage_fail(s, "%s is paused: %s", k->table, k->reason);
		id = k->id;
	}
	answer_free(r);
	return id;
}

uint32_t acts_wait_pending(struct stage *s, const char *table)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	uint32_t id;

	while (!(id = acts_pending(s, table)))
		stage_nap_until(s, until, "nothing is pending");
	return id;
}

void acts_decide(struct stage *s, uint32_t id, bool is_approved)
{
	struct question q;

	answer_free(stage_ask(
		s,
		question_of(
			&q,
			is_approved
				? SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__APPROVE
				: SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__REJECT,
			id)));
}

/* It asks only once, because the change may no longer be pending. */
void acts_try_approve(struct stage *s, uint32_t id)
{
	Synod__Admin__Response *answer = NULL;
	struct door_client *client;
	struct question q;
	struct err e = {0};

	if (fleet_dial(s->fleet, *fleet_asked(s->fleet), 1, &client, &e))
		return;
	if (ask(client,
		question_of(&q, SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__APPROVE,
			    id),
		STAGE_WAIT_MS, &answer, &e) == 0)
		answer_free(answer);
	else
		print_message("not approved: %s\n", e.text);
	door_hang_up(client);
}

/* -- the overview ---------------------------------------------------------- */
Synod__Admin__Response *acts_overview(struct stage *s, const char *sync)
{
	Synod__Admin__OverviewRequest body;
	Synod__Admin__Request question;

	synod__admin__overview_request__init(&body);
	synod__admin__request__init(&question);
	body.sync = text_of(sync);
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_OVERVIEW;
	question.overview = &body;
	return stage_ask(s, &question);
}

void acts_wait_view(struct stage *s, const struct acts_view *wanted)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (;; stage_nap_ms(20)) {
		Synod__Admin__Response *answer = acts_overview(s, wanted->sync);
		if (answer->overview->n_syncs != 1)
			stage_fail(s, "no sync %s", wanted->sync);
		const Synod__Admin__SyncInfo *is = answer->overview->syncs[0];
		if ((!wanted->state[0] ||
		     strcmp(is->state, wanted->state) == 0) &&
		    strstr(is->problem, wanted->problem) &&
		    strstr(is->hint, wanted->hint)) {
			answer_free(answer);
			return;
		}
		if (stage_now_ms() > until)
			stage_fail(s,
				   "sync %s is %s, problem '%s', hint '%s', "
				   "not %s, '%s', '%s'",
				   is->name, is->state, is->problem, is->hint,
				   wanted->state, wanted->problem,
				   wanted->hint);
		answer_free(answer);
	}
}

/* -- metrics --------------------------------------------------------------- */
int64_t acts_metric(struct stage *s, const char *series)
{
	Synod__Admin__MetricsRequest body;
	Synod__Admin__Request question;
	char line[160];
	int64_t sum = 0;

	synod__admin__metrics_request__init(&body);
	synod__admin__request__init(&question);
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_METRICS;
	question.metrics = &body;
	(void)snprintf(line, sizeof line, "\n%s ", series);
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		*fleet_asked(s->fleet) = i;
		Synod__Admin__Response *answer = stage_ask(s, &question);
		const char *at = strstr(answer->metrics->text, line);
		if (at)
			sum += strtoll(at + strlen(line), NULL, 10);
		answer_free(answer);
	}
	return sum;
}

static void wait_metric_within(struct stage *s, const char *series,
			       int64_t least, int64_t most)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (int64_t n; (n = acts_metric(s, series)) < least || n > most;)
		stage_nap_until(s, until, "%s is %lld", series, (long long)n);
}

void acts_wait_metric(struct stage *s, const char *series, int64_t n)
{
	wait_metric_within(s, series, n, n);
}

void acts_wait_metric_from(struct stage *s, const char *series, int64_t n)
{
	wait_metric_within(s, series, n, INT64_MAX);
}

void acts_wait_in_flight(struct stage *s, bool is_any)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	while ((acts_metric(s, "synod_rows_in_flight") > 0) != is_any)
		stage_nap_until(s, until, "%s rows are in flight",
				is_any ? "no" : "still");
}

/* -- events ---------------------------------------------------------------- */
Synod__Admin__Response *acts_events(struct stage *s)
{
	Synod__Admin__EventsRequest body;
	Synod__Admin__Request question;

	synod__admin__events_request__init(&body);
	synod__admin__request__init(&question);
	body.count = 1000;
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_EVENTS;
	question.events = &body;
	return stage_ask(s, &question);
}

static bool was_told(struct stage *s, const char *type)
{
	bool was = false;

	for (unsigned i = 0; i < STAGE_NODES && !was; i++) {
		*fleet_asked(s->fleet) = i;
		Synod__Admin__Response *answer = acts_events(s);
		for (size_t k = 0; k < answer->events->n_events; k++)
			was |= strcmp(answer->events->events[k]->type, type) ==
			       0;
		answer_free(answer);
	}
	return was;
}

void acts_wait_event(struct stage *s, const char *type)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	while (!was_told(s, type))
		stage_nap_until(s, until, "no event %s", type);
}

/* -- dead letters ---------------------------------------------------------- */
Synod__Admin__Response *acts_letters(struct stage *s)
{
	Synod__Admin__LettersRequest body;
	Synod__Admin__Request question;

	synod__admin__letters_request__init(&body);
	synod__admin__request__init(&question);
	body.count = 100;
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_LETTERS;
	question.letters = &body;
	return stage_ask(s, &question);
}

void acts_wait_letters(struct stage *s, size_t n)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (;; stage_nap_ms(20)) {
		Synod__Admin__Response *answer = acts_letters(s);
		size_t has = answer->letters->n_letters;
		answer_free(answer);
		if (has == n)
			return;
		if (stage_now_ms() > until)
			stage_fail(s, "%zu dead letters, not %zu", has, n);
	}
}

static void act_on_letters(struct stage *s, const char *sync, bool is_replay,
			   enum held_kind held)
{
	Synod__Admin__LettersActRequest body;
	Synod__Admin__Request question;

	synod__admin__letters_act_request__init(&body);
	synod__admin__request__init(&question);
	body.all = !held;
	body.held = held;
	body.sync = text_of(sync);
	body.is_replay = is_replay;
	body.author = text_of("test");
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_LETTERS_ACT;
	question.letters_act = &body;
	ask_and_drop(s, &question);
}

void acts_on_letters(struct stage *s, const char *sync, bool is_replay)
{
	act_on_letters(s, sync, is_replay, HELD_NONE);
}

void acts_release_deletes(struct stage *s, const char *sync)
{
	act_on_letters(s, sync, true, HELD_DELETES);
}

/* -- conflicts ------------------------------------------------------------- */
Synod__Admin__Response *acts_conflicts(struct stage *s,
				       Synod__Admin__ConflictsRequest *body)
{
	Synod__Admin__Request question;

	synod__admin__request__init(&question);
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_CONFLICTS;
	question.conflicts = body;
	return stage_ask(s, &question);
}

Synod__Admin__Response *acts_open_conflicts(struct stage *s)
{
	Synod__Admin__ConflictsRequest body;

	synod__admin__conflicts_request__init(&body);
	body.from_id = 1;
	body.count = 100;
	body.only_open = true;
	return acts_conflicts(s, &body);
}

Synod__Admin__Response *acts_wait_conflicts(struct stage *s, size_t n)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (;; stage_nap_ms(20)) {
		Synod__Admin__Response *answer = acts_open_conflicts(s);
		size_t has = answer->conflicts->n_conflicts;
		if (has == n)
			return answer;
		answer_free(answer);
		if (stage_now_ms() > until)
			stage_fail(s, "%zu open conflicts, not %zu", has, n);
	}
}

void acts_resolve_by(struct stage *s, uint64_t id,
		     Synod__Admin__ResolveRequest body)
{
	Synod__Admin__Request question;

	synod__admin__request__init(&question);
	body.n_ids = 1;
	body.ids = &id;
	body.author = text_of("test");
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_RESOLVE;
	question.resolve = &body;
	ask_and_drop(s, &question);
}

void acts_resolve(struct stage *s, uint64_t id, const char *connection)
{
	Synod__Admin__ResolveRequest body;

	synod__admin__resolve_request__init(&body);
	body.connection = text_of(connection);
	acts_resolve_by(s, id, body);
}

void acts_resolve_only(struct stage *s, const char *connection)
{
	Synod__Admin__Response *open = acts_wait_conflicts(s, 1);

	acts_resolve(s, open->conflicts->conflicts[0]->id, connection);
	answer_free(open);
}

void acts_wait_number(struct stage *s, const struct side *side, const char *sql,
		      int64_t wanted)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct side_link *link = link_dial(side);
	int64_t is;

	while ((is = link_number(link, sql)) != wanted)
		stage_nap_until(s, until, "%s on %s gives %lld, not %lld", sql,
				side->name, (long long)is, (long long)wanted);
	side_hang_up(link);
}

/* -- synodctl -------------------------------------------------------------- */
char *acts_read_file(const char *path)
{
	char *text = NULL;
	size_t cap = 0;
	FILE *f = fopen(path, "re");

	assert_non_null(f);
	ssize_t n = getdelim(&text, &cap, '\0', f);
	(void)fclose(f);
	if (n >= 0)
		return text;
	free(text);
	return strdup("");
}

struct acts_said acts_synodctl(struct stage *s, const char *program,
			       const char *words)
{
	char line[4096], out[FLEET_PATH_MAX + 16];
	const char *const argv[] = {"/bin/sh", "-c", line, NULL};
	const struct process_spec spec = {.argv = argv,
					  .log_path = "/dev/null"};
	struct process p = {0};
	struct err e = {0};
	int status;

	(void)snprintf(out, sizeof out, "%s/said", fleet_dir(s->fleet));
	(void)snprintf(
		line, sizeof line,
		"cd %s && exec %s >said %s --timeout 60s --endpoint %s,%s,%s",
		fleet_dir(s->fleet), program, words, fleet_url(s->fleet, 0),
		fleet_url(s->fleet, 1), fleet_url(s->fleet, 2));
	if (process_start(&p, &spec, &e) ||
	    process_wait(&p, STAGE_WAIT_MS, &status))
		stage_fail(s, "%s: %s", words, e.text);
	return (struct acts_said){WIFEXITED(status) ? WEXITSTATUS(status) : -1,
				  acts_read_file(out)};
}
