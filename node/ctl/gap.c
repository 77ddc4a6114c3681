/* synodctl gap list and show: when a source had lost our place, and what was
 * told again behind it. A gap is read off its events. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "node/ctl/command.h"
#include "node/ctl/events.h"
#include "node/ctl/overview.h"
#include "node/ctl/work.h"
#include "proto/parity.h"

enum {
	COUNT_DEFAULT = 100,
	/* Rows of a comparison may still be on their way when it is over. */
	TAIL_ENTRIES = 4096
};

struct gap {
	const Synod__Admin__Event *found, *left, *healed; /* or NULL */
	char name[LIMIT_NAME_BYTES + 1]; /* of the connection */
	uint64_t n_rows;
	bool lacks_deletes; /* a target may */
	bool is_incomplete; /* dead letters or differences remain */
};

struct gaps {
	struct events_retained events;
	struct gap *list; /* oldest first */
	size_t n;
};

/* -- reading them off the events ------------------------------------------- */

/* Events from before level 3 have their subject in the text alone, and that
 * text stands as it was written: "paris: 12 rows were told again". */
static size_t name_before(const char *text)
{
	const char *end = strstr(text, ": ");
	return end ? (size_t)(end - text) : 0;
}

static uint64_t rows_before(const char *text)
{
	static const char ending[] = " rows were told";
	const char *end = strstr(text, ending), *at = end;
	while (at && at > text && at[-1] >= '0' && at[-1] <= '9')
		at--;
	return end ? strtoull(at, NULL, 10) : 0;
}

static void connection_of_event(const Synod__Admin__Event *event,
				char name[LIMIT_NAME_BYTES + 1])
{
	if (event->connection[0])
		snprintf(name, LIMIT_NAME_BYTES + 1, "%s", event->connection);
	else
		snprintf(name, LIMIT_NAME_BYTES + 1, "%.*s",
			 (int)name_before(event->text), event->text);
}

static struct gap *newest_of(struct gaps *g, const char *name)
{
	for (size_t i = g->n; i > 0; i--)
		if (strcmp(g->list[i - 1].name, name) == 0)
			return &g->list[i - 1];
	return NULL;
}

static void add_gap(struct gaps *g, const struct gap *gap)
{
	g->list = mem_grow(g->list, (g->n + 1) * sizeof g->list[0]);
	g->list[g->n++] = *gap;
}

static void take_event(struct gaps *g, const Synod__Admin__Event *event)
{
	struct gap now = {.found = event};
	const bool is_missed = strcmp(event->type, "deletes_missed") == 0;
	if (!is_missed && strncmp(event->type, "gap_", 4) != 0)
		return;
	connection_of_event(event, now.name);
	struct gap *last = newest_of(g, now.name);
	/* A paused table has missed changes, though no position was lost. */
	if (is_missed && last && !last->healed) {
		last->lacks_deletes = true;
	} else if (is_missed) {
		now.left = event;
		now.lacks_deletes = true;
		add_gap(g, &now);
	} else if (strcmp(event->type, "gap_found") == 0) {
		/* Another owner met the same one. */
		if (last && !last->left && !last->healed)
			return;
		add_gap(g, &now);
	} else if (last && strcmp(event->type, "gap_left") == 0) {
		last->left = event;
	} else if (last && strcmp(event->type, "gap_healed") == 0) {
		last->healed = event;
		last->n_rows = event->connection[0] ? event->n_rows
						    : rows_before(event->text);
		/* With it those that it came upon. */
		for (struct gap *x = g->list; x < last; x++)
			if (!x->healed && strcmp(x->name, now.name) == 0)
				x->healed = event;
	}
}

/* 0, or the exit code. Clear in any case. */
static int read_gaps(struct ctl *c, struct gaps *g)
{
	*g = (struct gaps){0};
	int rc = events_read(c, &g->events);
	for (size_t i = 0; rc == 0 && i < g->events.n_answers; i++) {
		const Synod__Admin__EventsResponse *r =
			g->events.answers[i]->events;
		for (size_t j = 0; j < r->n_events; j++)
			take_event(g, r->events[j]);
	}
	return rc;
}

static void clear_gaps(struct gaps *g)
{
	events_clear(&g->events);
	free(g->list);
}

static bool is_gap_of(const struct gap *gap, const char *connection)
{
	return !connection || strcmp(connection, gap->name) == 0;
}

/* -- list ------------------------------------------------------------------ */

static const struct column list_columns[] = {
	{"connection", "CONNECTION", COLUMN_TEXT, 0},
	{"found", "FOUND", COLUMN_TIME, 0},
	{"state", "STATE", COLUMN_TEXT, COLUMN_IS_STATE},
	{"rows", "ROWS", COLUMN_NUMBER, 0},
	{"took_s", "TOOK", COLUMN_SECONDS, 0},
	{"lost", "CAUSE", COLUMN_TEXT, COLUMN_IS_LONG},
	{"left", "RESUMED", COLUMN_TIME, COLUMN_IS_WIDE},
	{"healed", "RESYNCED", COLUMN_TIME, COLUMN_IS_WIDE},
	{"index", "INDEX", COLUMN_NUMBER, COLUMN_IS_WIDE},
	{"rule", "WHO WINS", COLUMN_TEXT, COLUMN_IS_WIDE},
};
SHAPE(gap, list_columns);

static bool has_unequal_sides(const Synod__Admin__SyncInfo *sync)
{
	const Synod__Admin__SyncVerification *v = sync->verification;

	for (size_t i = 0; v && i < v->n_tables; i++)
		if (parity_differing(v->tables[i]))
			return true;
	return sync->letters > 0;
}

/* The events only say that the rows were sent again. Whether the targets took
 * them shows in the syncs of the connection. 0, or the exit code. */
static int mark_incomplete(struct ctl *c, struct gaps *g)
{
	struct overview o;
	const int rc = overview_ask(c, OVERVIEW_ANYONE, &o);

	for (size_t i = 0; rc == 0 && i < o.all->n_syncs; i++) {
		const Synod__Admin__SyncInfo *sync = o.all->syncs[i];
		const size_t n = has_unequal_sides(sync) ? sync->n_tasks : 0;

		for (size_t j = 0; j < n; j++) {
			struct gap *gap =
				newest_of(g, sync->tasks[j]->connection);

			if (gap)
				gap->is_incomplete = true;
		}
	}
	overview_clear(&o);
	return rc;
}

static const char *state_of_gap(const struct gap *gap)
{
	if (gap->healed && gap->is_incomplete && !gap->lacks_deletes)
		return "incomplete";
	if (gap->healed)
		return gap->lacks_deletes ? "resent" : WORK_STATE_HEALED;
	return gap->left ? WORK_STATE_HEALING : "gap";
}

/* The name has a column of its own. */
static const char *behind_name(const struct gap *gap,
			       const Synod__Admin__Event *event)
{
	size_t len = strlen(gap->name);
	if (!event)
		return NULL;
	return strncmp(event->text, gap->name, len) == 0 &&
			       strncmp(event->text + len, ": ", 2) == 0
		       ? event->text + len + 2
		       : event->text;
}

static void put_gap(struct output *o, const struct gap *gap)
{
	const Synod__Admin__Event *end = gap->healed;
	int64_t took_us = end ? end->time_us - gap->found->time_us : 0;
	struct cell cells[] = {
		cell_text(gap->name),
		cell_time(gap->found->time_us),
		cell_text(state_of_gap(gap)),
		end ? cell_number(gap->n_rows) : cell_none(),
		took_us > 0 ? cell_number((uint64_t)took_us) : cell_none(),
		cell_text(behind_name(gap, gap->found)),
		cell_time(gap->left ? gap->left->time_us : 0),
		cell_time(end ? end->time_us : 0),
		cell_number(gap->found->index),
		cell_text(behind_name(gap, gap->left)),
	};
	_Static_assert(N_OF(cells) == N_OF(list_columns), "one cell a column");
	output_row(o, cells);
}

static int run_gap_list(struct ctl *c)
{
	struct gaps g;
	const char *only = c->n_args > 0 ? c->args[0] : NULL;
	size_t n = 0, skip = 0;
	uint64_t max = c->options.count ? c->options.count : COUNT_DEFAULT;
	int rc = read_gaps(c, &g);
	if (rc == 0 && g.n > 0)
		rc = mark_incomplete(c, &g);
	for (size_t i = 0; i < g.n; i++)
		n += is_gap_of(&g.list[i], only);
	if (!c->options.is_all && n > max)
		skip = n - (size_t)max;
	if (rc == 0) {
		output_begin(&c->output, list_columns, N_OF(list_columns));
		for (size_t i = 0; i < g.n; i++) {
			if (!is_gap_of(&g.list[i], only))
				continue;
			if (skip == 0)
				put_gap(&c->output, &g.list[i]);
			else
				skip--;
		}
		if (n == 0)
			ctl_note(c,
				 "no lost replication positions are recorded");
	}
	clear_gaps(&g);
	return rc;
}

static const struct ctl_flag list_flags[] = {
	OPTION_COUNT("number of gaps to show (default: the newest 100)"),
	OPTION_SWITCH("all", 0, is_all, "show all retained gaps"),
	{0},
};

const struct ctl_command command_gap_list = {
	.noun = "gap",
	.verb = "list",
	.args = "[CONNECTION]",
	.summary = "list lost replication positions (gaps)",
	.detail =
		"A gap occurs when a source cannot resume from its replication "
		"position, for example because the slot or binary log is gone, "
		"the server was restored or the file was replaced. Synod never "
		"skips the missing changes silently. STATE is gap until "
		"capture restarts, then resynchronizing, and finally resynchronized "
		"(`" WORK_STATE_HEALING "` and `" WORK_STATE_HEALED
		"` in JSON and tsv). "
		"It is resent if a "
		"target cannot be compared and may have missed deletes. The "
		"newest gap of a connection is incomplete while one of its "
		"syncs has dead letters or differing rows. ROWS is the number "
		"of rows that the comparison found to differ and re-sent. TOOK "
		"is the time from the detection of the gap to the end of the "
		"resynchronization. Gaps are listed for as long as "
		"events are retained.",
	.flags = list_flags,
	.examples = {"synodctl gap list", "synodctl gap list crm -o wide"},
	.risk = RISK_READ,
	.args_max = 1,
	.role = ROLE_VIEWER,
	.route = {.method = "GET",
		  .path = "/gaps",
		  .args = "connection?",
		  .paging = {.key = "index"}},
	.result = {.rows = {&shape_gap}},
	.group = GROUP_DECIDE,
	.order = 470,
	.run = run_gap_list,
};

/* -- show ------------------------------------------------------------------ */

static const struct column row_columns[] = {
	{"index", "INDEX", COLUMN_NUMBER, 0},
	{"time", "TIME", COLUMN_TIME, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"there", "EXISTS", COLUMN_BOOL, 0},
	{"values", "VALUES", COLUMN_LIST, COLUMN_IS_LONG},
	{"others_win", NULL, COLUMN_BOOL, COLUMN_IS_HIDDEN},
};
SHAPE(gap_row, row_columns);

static void put_gap_row(struct output *o, const Synod__Admin__GapRow *row)
{
	char *values = work_values(row->cells, row->n_cells);
	struct cell cells[] = {
		cell_number(row->index), cell_time(row->time_us),
		cell_text(row->sync),    cell_text(row->table),
		cell_text(row->key),     cell_bool(row->is_there),
		cell_filled(values),     cell_bool(row->is_restore),
	};
	_Static_assert(N_OF(cells) == N_OF(row_columns), "one cell a column");
	output_row(o, cells);
	free(values);
}

/* Where rows of a gap stand, and how far we are. */
struct range {
	const char *connection;
	uint64_t from, to, n_left;
	uint32_t ordinal;
};

static int ask_page(struct ctl *c, const struct range *r)
{
	Synod__Admin__GapRequest body;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_GAP,
		.otherwise = "not a list of re-sent rows",
	};
	synod__admin__gap_request__init(&body);
	body.connection = ctl_text(r->connection);
	body.from_index = r->from;
	body.from_ordinal = r->ordinal;
	body.to_index = r->to;
	body.count = r->n_left < UINT32_MAX ? (uint32_t)r->n_left : 0;
	return ctl_ask(c, &body.base, &due);
}

/* One page. False: it was the last one. */
static bool take_page(struct ctl *c, const Synod__Admin__GapResponse *page,
		      struct range *r)
{
	for (size_t i = 0; i < page->n_rows; i++)
		put_gap_row(&c->output, page->rows[i]);
	r->n_left -= page->n_rows < r->n_left ? page->n_rows : r->n_left;
	bool goes_on =
		page->next_index > r->from || (page->next_index == r->from &&
					       page->next_ordinal > r->ordinal);
	r->from = page->next_index;
	r->ordinal = page->next_ordinal;
	return goes_on;
}

static int show_rows(struct ctl *c, struct range *r)
{
	uint64_t begin = r->from, oldest = 0;
	bool goes_on = true;
	output_begin(&c->output, row_columns, N_OF(row_columns));
	while (goes_on && r->n_left > 0) {
		int rc = ask_page(c, r);
		if (rc)
			return rc;
		oldest = c->response->gap->first_index;
		goes_on = take_page(c, c->response->gap, r);
	}
	output_flush(&c->output);
	if (oldest > begin)
		ctl_note(c,
			 "the change log starts at entry %" PRIu64
			 " and the gap was detected at entry %" PRIu64
			 ": earlier rows are no longer retained",
			 oldest, begin);
	if (goes_on)
		ctl_note(c, "more rows exist; use --all to show them");
	if (c->output.n_rows == 0)
		ctl_note(c, "the retained change log has no re-sent rows for "
			    "this gap");
	return 0;
}

/* The newest of this connection, or the one that was found at --from. */
static const struct gap *choose_gap(struct ctl *c, const struct gaps *g,
				    const struct gap **next)
{
	const struct gap *found = NULL;
	*next = NULL;
	for (size_t i = 0; i < g->n; i++) {
		const struct gap *gap = &g->list[i];
		if (!is_gap_of(gap, c->args[0]))
			continue;
		if (found && c->options.from &&
		    found->found->index == c->options.from) {
			*next = gap;
			return found;
		}
		found = gap;
	}
	if (found && c->options.from && found->found->index != c->options.from)
		return NULL;
	return found;
}

static struct range range_of(struct ctl *c, const struct gap *gap,
			     const struct gap *next)
{
	struct range r = {.connection = c->args[0],
			  .from = gap->found->index,
			  .n_left = UINT64_MAX};
	if (gap->healed)
		r.to = gap->healed->index + TAIL_ENTRIES;
	if (next && (r.to == 0 || r.to >= next->found->index))
		r.to = next->found->index - 1;
	if (!c->options.is_all)
		r.n_left = c->options.count ? c->options.count : COUNT_DEFAULT;
	return r;
}

static int run_gap_show(struct ctl *c)
{
	struct gaps g;
	const struct gap *next = NULL;
	int rc = read_gaps(c, &g);
	const struct gap *gap = rc == 0 ? choose_gap(c, &g, &next) : NULL;
	if (gap) {
		struct range r = range_of(c, gap, next);
		rc = show_rows(c, &r);
	} else if (rc == 0) {
		rc = ctl_error(
			c, ERR_NOTFOUND, "synodctl gap list",
			"no gap of %.63s was found in the retained events",
			c->args[0]);
	}
	clear_gaps(&g);
	return rc;
}

static const struct ctl_flag show_flags[] = {
	OPTION_NUMBER("from", 0, "INDEX", from,
		      "show the gap that was detected at this log index "
		      "(default: the newest gap)"),
	OPTION_COUNT("number of rows to show (default 100)"),
	OPTION_SWITCH("all", 0, is_all, "show all rows"),
	OPTION_REVEAL,
	{0},
};

const struct ctl_command command_gap_show = {
	.noun = "gap",
	.verb = "show",
	.args = "CONNECTION",
	.summary = "show the rows re-sent after a lost position",
	.detail = "Lists the rows that were re-sent from this connection after "
		  "its replication position was lost, in log order. Each line "
		  "has the values in that connection; EXISTS is no if the row "
		  "does not exist there. Rows that another side also changed "
		  "during the gap can be missing here. For those, and for the "
		  "versions that were overwritten, see `synodctl conflict list "
		  "--since AGO`. The list can be longer than ROWS in `gap "
		  "list`, because it includes rows that were re-read shortly "
		  "after the resynchronization.",
	.flags = show_flags,
	.examples = {"synodctl gap show crm",
		     "synodctl gap show crm --all -o jsonl"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument CONNECTION; see synodctl gap list",
	.role = ROLE_OPERATOR,
	.route = {.method = "GET",
		  .path = "/gaps/{connection}",
		  .args = "connection",
		  .traits = API_STREAMS},
	.result = {.rows = {&shape_gap_row}},
	.group = GROUP_DECIDE,
	.order = 480,
	.run = run_gap_show,
};
