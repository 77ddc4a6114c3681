/* synodctl events: what happened to the cluster itself. */
#include "node/ctl/events.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "node/ctl/command.h"
#include "node/ctl/watch.h"

enum {
	COUNT_DEFAULT = 20,
	FOLLOW_WAIT_MS = 500,
};

static const struct column columns[] = {
	{"index", "INDEX", COLUMN_NUMBER, 0},
	{"time", "TIME", COLUMN_TIME, 0},
	{"type", "TYPE", COLUMN_TEXT, 0},
	{"node", "NODE", COLUMN_TEXT, 0},
	{"detect_s", "DETECT", COLUMN_SECONDS, 0},
	{"elect_s", "ELECT", COLUMN_SECONDS, 0},
	{"assign_s", "ASSIGN", COLUMN_SECONDS, COLUMN_IS_SPARSE},
	{"first_change_s", "FIRST", COLUMN_SECONDS, COLUMN_IS_SPARSE},
	{"text", "TEXT", COLUMN_TEXT, COLUMN_IS_LONG},
	{"connection", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"sync", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"table", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"column", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"key", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"rows", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
};
SHAPE(event, columns);

/* As people type it: Leader-Elected is leader_elected. */
static bool is_typed_as(const char *word, size_t len, const char *type)
{
	for (size_t i = 0; i < len; i++) {
		int c = word[i] == '-' ? '_' : tolower((unsigned char)word[i]);
		if (c != type[i])
			return false;
	}
	return type[len] == '\0';
}

/* Is the type one of "a,b"? */
static bool is_wanted_type(const struct ctl *c, const char *type)
{
	const char *at = c->options.types;
	if (!at)
		return true;
	for (; *at; at += strcspn(at, ","), at += *at == ',')
		if (is_typed_as(at, strcspn(at, ","), type))
			return true;
	return false;
}

static void put_event(struct ctl *c, const Synod__Admin__Event *event)
{
	if (!is_wanted_type(c, event->type))
		return;
	struct cell cells[] = {
		cell_number(event->index),   cell_time(event->time_us),
		cell_text(event->type),      cell_filled(event->node),
		cell_some(event->detect_us), cell_some(event->elect_us),
		cell_some(event->assign_us), cell_some(event->first_change_us),
		cell_filled(event->text),    cell_filled(event->connection),
		cell_filled(event->sync),    cell_filled(event->table),
		cell_filled(event->column),  cell_filled(event->key),
		cell_some(event->n_rows),
	};
	output_row(&c->output, cells);
}

static int ask_events(struct ctl *c, uint64_t after, int wait_ms)
{
	Synod__Admin__EventsRequest body = SYNOD__ADMIN__EVENTS_REQUEST__INIT;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_EVENTS,
		.otherwise = "not a list of events",
		.wait_ms = wait_ms,
	};

	body.after_index = after;
	body.count = LIMIT_TAIL_ENTRIES;
	body.wait_ms = (uint32_t)wait_ms;
	return ctl_ask(c, &body.base, &due);
}

int events_read(struct ctl *c, struct events_retained *k)
{
	while (k->n_answers < N_OF(k->answers)) {
		int rc = ask_events(c, k->last_index, 0);
		if (rc)
			return rc;
		const Synod__Admin__EventsResponse *r = c->response->events;
		k->answers[k->n_answers++] = ctl_take_response(c);
		if (r->n_events > 0)
			k->last_index = r->events[r->n_events - 1]->index;
		if (r->n_events < LIMIT_TAIL_ENTRIES)
			break;
	}
	return 0;
}

void events_clear(struct events_retained *k)
{
	for (size_t i = 0; i < k->n_answers; i++)
		synod__admin__response__free_unpacked(k->answers[i], NULL);
	k->n_answers = 0;
}

static void show_last(struct ctl *c, const struct events_retained *k)
{
	size_t n = 0;
	for (size_t i = 0; i < k->n_answers; i++) {
		const Synod__Admin__EventsResponse *r = k->answers[i]->events;
		for (size_t j = 0; j < r->n_events; j++)
			n += is_wanted_type(c, r->events[j]->type);
	}
	size_t skip = n > c->options.count ? n - (size_t)c->options.count : 0;
	for (size_t i = 0; i < k->n_answers; i++) {
		const Synod__Admin__EventsResponse *r = k->answers[i]->events;
		for (size_t j = 0; j < r->n_events; j++) {
			if (!is_wanted_type(c, r->events[j]->type))
				continue;
			if (skip == 0)
				put_event(c, r->events[j]);
			else
				skip--;
		}
	}
}

static int follow_events(struct ctl *c, uint64_t last, struct stop *stop)
{
	output_flush(&c->output);
	while (!ferror(c->world->out) && !stop_wait(stop, 0)) {
		int rc = ask_events(c, last, FOLLOW_WAIT_MS);
		if (rc)
			return rc;
		const Synod__Admin__EventsResponse *r = c->response->events;
		for (size_t i = 0; i < r->n_events; i++) {
			put_event(c, r->events[i]);
			last = r->events[i]->index;
		}
		output_flush(&c->output);
	}
	return 0;
}

static int show_events(struct ctl *c, struct stop *stop)
{
	struct events_retained events = {0};

	output_begin(&c->output, columns, N_OF(columns));
	int rc = events_read(c, &events);
	if (rc == 0)
		show_last(c, &events);
	if (rc == 0 && stop)
		rc = follow_events(c, events.last_index, stop);
	events_clear(&events);
	return rc;
}

static int run_events(struct ctl *c)
{
	if (c->options.count == 0)
		c->options.count = COUNT_DEFAULT;
	return watch_follow(c, show_events);
}

static const struct ctl_flag flags[] = {
	OPTION_COUNT("number of events to show (default: the newest 20)"),
	OPTION_SWITCH("follow", 'f', is_follow,
		      "keep printing new events until Ctrl-C"),
	OPTION_TEXT("type", 0, "A[,B]", types, "only events of these types"),
	{0},
};

const struct ctl_command command_events = {
	.noun = "events",
	.args = "",
	.summary = "list elections, failovers and other events",
	.detail = "Four columns time the phases of a failover. DETECT runs "
		  "from the last heartbeat of the failed node until the "
		  "failure was detected, ELECT from then until a new leader "
		  "was elected, ASSIGN from then until the node's tasks were "
		  "reassigned, and FIRST from then until a new owner "
		  "replicated its first change, not counting the time that "
		  "it waited for an idle source.",
	.flags = flags,
	.examples = {"synodctl events", "synodctl events -n 100 -o json",
		     "synodctl events --follow",
		     "synodctl events --type leader_elected,task_working"},
	.risk = RISK_READ,
	.role = ROLE_VIEWER,
	.route = {.method = "GET",
		  .path = "/events",
		  .paging = {.key = "index"},
		  .traits = API_STREAMS},
	.result = {.rows = {&shape_event}},
	.group = GROUP_HEALTH,
	.order = 1040,
	.run = run_events,
};
