#include "bench/work.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"

static int64_t now_ms(void)
{
	struct clock clock = clock_system();

	return clock_mono_us(&clock) / 1000;
}

static void nap(void)
{
	const struct timespec t = {.tv_nsec = 5000000};

	nanosleep(&t, NULL);
}

/* protobuf-c declares its strings writable and never writes them. */
static char *text_of(const char *s)
{
	return (char *)(uintptr_t)s;
}

static int ask_one(struct fleet *f, unsigned i,
		   const Synod__Admin__Request *question,
		   Synod__Admin__Response **answer, struct err *e)
{
	struct door_client *client;

	if (fleet_pid(f, i) == 0)
		return err_set(e, ERR_CLOSED, "%s is not running",
			       fleet_name(f, i));
	int rc = fleet_dial(f, i, 1, &client, e);
	if (rc)
		return rc;
	rc = ask(client, question, WORK_WAIT_MS, answer, e);
	door_hang_up(client);
	return rc;
}

int work_ask(struct fleet *f, const Synod__Admin__Request *question,
	     Synod__Admin__Response **answer, struct err *e)
{
	int64_t until = now_ms() + WORK_WAIT_MS;
	unsigned *asked = fleet_asked(f);

	while (ask_one(f, *asked, question, answer, e)) {
		if (now_ms() > until)
			return err_wrap(e, "no node accepted the request");
		*asked = (*asked + 1) % fleet_size(f);
		nap();
	}
	return 0;
}

/* The problems of the text, or the first check that failed. */
static int say_refused(const Synod__Admin__DefineResponse *r, struct err *e)
{
	if (!r)
		return err_set(e, ERR_FORMAT,
			       "unexpected response to a definition");
	for (size_t i = 0; i < r->n_changes; i++)
		if (strcmp(r->changes[i]->class_name, "check failed") == 0)
			return err_set(e, ERR_INVALID, "%s: %s (%s)",
				       r->changes[i]->what, r->changes[i]->text,
				       r->changes[i]->repair);
	return err_set(e, ERR_INVALID, "%s", r->problems);
}

static int submit_definition(struct fleet *f, const char *text,
			     Synod__Admin__DefineRequest__Action action,
			     struct err *e)
{
	Synod__Admin__DefineRequest body;
	Synod__Admin__Request question;
	Synod__Admin__Response *answer;

	synod__admin__define_request__init(&body);
	synod__admin__request__init(&question);
	body.action = action;
	body.text = text_of(text);
	body.file = text_of("bench.yaml");
	body.author = text_of("synod-bench");
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_DEFINE;
	question.define = &body;
	int rc = work_ask(f, &question, &answer, e);
	if (rc)
		return rc;
	const Synod__Admin__DefineResponse *r = answer->define;
	if (!r || r->n_problems || r->n_failed)
		rc = say_refused(r, e);
	answer_free(answer);
	return rc;
}

int work_define(struct fleet *f, const char *text, struct err *e)
{
	return submit_definition(
		f, text, SYNOD__ADMIN__DEFINE_REQUEST__ACTION__APPLY, e);
}

int work_plan(struct fleet *f, const char *text, struct err *e)
{
	return submit_definition(f, text,
				 SYNOD__ADMIN__DEFINE_REQUEST__ACTION__PLAN, e);
}

static int ask_overview(struct fleet *f, Synod__Admin__Response **answer,
			struct err *e)
{
	Synod__Admin__OverviewRequest body;
	Synod__Admin__Request question;

	synod__admin__overview_request__init(&body);
	synod__admin__request__init(&question);
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_OVERVIEW;
	question.overview = &body;
	return work_ask(f, &question, answer, e);
}

static bool is_running(const Synod__Admin__OverviewResponse *r, struct err *e)
{
	err_set(e, ERR_TIMEOUT, "there are no tasks");
	for (size_t i = 0; i < r->n_tasks; i++) {
		const Synod__Admin__TaskInfo *t = r->tasks[i];
		if (strcmp(t->state, "running") != 0 ||
		    t->n_tables_loading > 0) {
			err_set(e, ERR_TIMEOUT, "task %s is %s: %s", t->name,
				t->state, t->problem);
			return false;
		}
	}
	return r->n_tasks > 0;
}

int work_wait_running(struct fleet *f, struct err *e)
{
	return work_wait_running_for(f, WORK_WAIT_MS, e);
}

int work_wait_running_for(struct fleet *f, int timeout_ms, struct err *e)
{
	int64_t until = now_ms() + timeout_ms;

	for (;;) {
		const int64_t asked_ms = now_ms();
		Synod__Admin__Response *answer;
		int rc = ask_overview(f, &answer, e);
		if (rc)
			return rc;
		bool is_good = is_running(answer->overview, e);
		answer_free(answer);
		if (is_good)
			return 0;
		if (now_ms() > until)
			return ERR_TIMEOUT;
		/* Overviews of many tables would slow down what is measured. */
		const int64_t next_ms = asked_ms + 5 * (now_ms() - asked_ms);

		do
			nap();
		while (now_ms() < next_ms);
	}
}

int work_conflicts(struct fleet *f, uint64_t *out, struct err *e)
{
	Synod__Admin__Response *answer;
	int rc = ask_overview(f, &answer, e);

	if (rc)
		return rc;
	*out = 0;
	for (size_t i = 0; i < answer->overview->n_syncs; i++)
		*out += answer->overview->syncs[i]->conflicts;
	answer_free(answer);
	return 0;
}

int work_owner(struct fleet *f, const char *task, unsigned *out, struct err *e)
{
	Synod__Admin__Response *answer;
	int rc = ask_overview(f, &answer, e);

	if (rc)
		return rc;
	const Synod__Admin__OverviewResponse *r = answer->overview;
	rc = err_set(e, ERR_NOTFOUND, "task %s is not assigned to any node",
		     task);
	for (size_t i = 0; i < r->n_tasks && rc; i++)
		for (unsigned k = 0; k < fleet_size(f) && rc; k++)
			if (strcmp(r->tasks[i]->name, task) == 0 &&
			    strcmp(r->tasks[i]->node, fleet_name(f, k)) == 0) {
				*out = k;
				rc = 0;
			}
	answer_free(answer);
	return rc;
}

int work_move(struct fleet *f, const char *task, unsigned to, struct err *e)
{
	Synod__Admin__MoveRequest body;
	Synod__Admin__Request question;
	Synod__Admin__Response *answer;
	unsigned owner;

	if (work_owner(f, task, &owner, e) == 0 && owner == to)
		return 0;
	synod__admin__move_request__init(&body);
	synod__admin__request__init(&question);
	body.task = text_of(task);
	body.node = text_of(fleet_name(f, to));
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_MOVE;
	question.move = &body;
	int rc = work_ask(f, &question, &answer, e);
	if (rc)
		return rc;
	answer_free(answer);
	return work_wait_running(f, e);
}

int work_pause(struct fleet *f, const char *sync, bool is_paused, struct err *e)
{
	Synod__Admin__PauseRequest body;
	Synod__Admin__Request question = SYNOD__ADMIN__REQUEST__INIT;
	Synod__Admin__Response *answer = NULL;

	synod__admin__pause_request__init(&body);
	body.sync = text_of(sync);
	body.is_paused = is_paused;
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_PAUSE;
	question.pause = &body;
	const int rc = work_ask(f, &question, &answer, e);

	answer_free(answer);
	return rc;
}

int work_log_bytes(struct fleet *f, uint64_t *out, struct err *e)
{
	Synod__Admin__Response *answer = NULL;

	if (fleet_status(f, 0, &answer, e))
		return e->code;
	*out = answer->status->self->log_bytes;
	answer_free(answer);
	return 0;
}

int work_drain(struct fleet *f, unsigned i, bool is_drained, struct err *e)
{
	Synod__Admin__DrainRequest body;
	Synod__Admin__Request question;
	Synod__Admin__Response *answer;

	synod__admin__drain_request__init(&body);
	synod__admin__request__init(&question);
	body.node = text_of(fleet_name(f, i));
	body.is_drained = is_drained;
	question.body_case = SYNOD__ADMIN__REQUEST__BODY_DRAIN;
	question.drain = &body;
	int rc = work_ask(f, &question, &answer, e);
	if (rc == 0)
		answer_free(answer);
	return rc;
}

/* -- members --------------------------------------------------------------- */
static int ask_members(struct fleet *f, Synod__Admin__MembersRequest *body,
		       Synod__Admin__Response **answer, struct err *e)
{
	Synod__Admin__Request question = SYNOD__ADMIN__REQUEST__INIT;

	question.body_case = SYNOD__ADMIN__REQUEST__BODY_MEMBERS;
	question.members = body;
	return work_ask(f, &question, answer, e);
}

int work_replace(struct fleet *f, unsigned old, unsigned new, uint64_t *index,
		 struct err *e)
{
	Synod__Admin__MembersRequest body;
	Synod__Admin__Response *answer;
	char address[FLEET_ADDRESS_MAX];

	synod__admin__members_request__init(&body);
	if (new == WORK_NOBODY) {
		body.action = SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__REMOVE;
		body.name = text_of(fleet_name(f, old));
	} else {
		body.action = SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__ADD;
		body.name = text_of(fleet_name(f, new));
		fleet_address(f, new, address);
		body.address = address;
	}
	if (old != WORK_NOBODY && new != WORK_NOBODY) {
		body.action = SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__REPLACE;
		body.old_name = text_of(fleet_name(f, old));
	}
	int rc = ask_members(f, &body, &answer, e);
	if (rc)
		return rc;
	*index = answer->members->index;
	answer_free(answer);
	if (old != WORK_NOBODY)
		fleet_forget(f, old);
	return 0;
}

int work_change(struct fleet *f, uint64_t index, struct work_change *out,
		struct err *e)
{
	Synod__Admin__MembersRequest body;
	Synod__Admin__Response *answer;

	synod__admin__members_request__init(&body);
	int rc = ask_members(f, &body, &answer, e);

	if (rc)
		return rc;
	const Synod__Admin__MembersResponse *r = answer->members;
	bool knows = r->index >= index;
	out->has_ended = knows && (!r->is_changing || r->is_removed);
	snprintf(out->step, sizeof(out->step), "%s", knows ? r->step : "");
	answer_free(answer);
	return 0;
}
