/* synodctl log tail and log rows: the change log itself. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "node/ctl/command.h"
#include "node/ctl/watch.h"
#include "node/ctl/work.h"

enum {
	COUNT_DEFAULT = 10,
	/* A stream asks this often whether it was told to stop. */
	FOLLOW_WAIT_MS = 500,
};

static const struct column columns[] = {
	{"index", "INDEX", COLUMN_NUMBER, 0},
	{"term", "TERM", COLUMN_NUMBER, 0},
	{"type", "TYPE", COLUMN_TEXT, 0},
	{"time", "TIME", COLUMN_TIME, 0},
	{"size", "SIZE", COLUMN_BYTES, 0},
	{"text", "TEXT", COLUMN_TEXT, COLUMN_IS_LONG},
	{"value", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
	{"value_hex", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
};
SHAPE(log_entry, columns);

static const struct column row_columns[] = {
	{"index", "INDEX", COLUMN_NUMBER, 0},
	{"time", "TIME", COLUMN_TIME, COLUMN_IS_FINE},
	{"connection", "FROM", COLUMN_TEXT, 0},
	{"sync", "SYNC", COLUMN_TEXT, 0},
	{"table", "TABLE", COLUMN_TEXT, 0},
	{"op", "CHANGE", COLUMN_TEXT, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"more", "MORE", COLUMN_NUMBER, 0},
	{"values", "VALUES", COLUMN_LIST, COLUMN_IS_LONG},
};
SHAPE(log_row, row_columns);

struct tail {
	struct ctl *ctl;
	bool wants_rows;
	uint64_t next; /* index that is asked for next */
	uint64_t left; /* entries still wanted */
	uint64_t commit_index, first_index;
	bool is_forgotten_said;
};

static char *hex_of(const ProtobufCBinaryData *value)
{
	static const char digits[] = "0123456789abcdef";
	char *text = mem_alloc(value->len * 2 + 1);
	for (size_t i = 0; i < value->len; i++) {
		text[i * 2] = digits[value->data[i] >> 4];
		text[i * 2 + 1] = digits[value->data[i] & 15];
	}
	text[value->len * 2] = '\0';
	return text;
}

static char *text_of_value(const ProtobufCBinaryData *value)
{
	char *text = mem_alloc(value->len + 1);
	if (value->len > 0)
		memcpy(text, value->data, value->len);
	text[value->len] = '\0';
	return text;
}

static void put_log_entry(struct tail *t, const Synod__Admin__LogEntry *entry)
{
	bool is_append = strcmp(entry->type, "append") == 0;
	/* Without a NUL, or a C string would show only its beginning. */
	bool is_plain = is_append &&
			output_is_plain(entry->value.data, entry->value.len);
	char *value = is_plain ? text_of_value(&entry->value) : NULL;
	char *hex = is_append && !is_plain ? hex_of(&entry->value) : NULL;
	const char *text = entry->text;
	if (is_append)
		text = value ? value : hex;
	struct cell cells[] = {
		cell_number(entry->index), cell_number(entry->term),
		cell_text(entry->type),    cell_time(entry->time_us),
		cell_number(entry->size),  cell_text(text),
		cell_text(value),          cell_text(hex),
	};
	output_row(&t->ctl->output, cells);
	free(value);
	free(hex);
}

static void put_log_rows(struct tail *t, const Synod__Admin__LogEntry *entry)
{
	for (size_t i = 0; i < entry->n_rows; i++) {
		const Synod__Admin__LogRow *row = entry->rows[i];
		char *values = work_values(row->cells, row->n_cells);
		bool has_more = i + 1 == entry->n_rows &&
				entry->n_changes > entry->n_rows;
		struct cell cells[] = {
			cell_number(entry->index),
			cell_time(entry->time_us),
			cell_text(entry->connection),
			cell_text(row->sync),
			cell_text(row->table),
			cell_text(row->op),
			cell_filled(row->key),
			has_more ? cell_number(entry->n_changes - entry->n_rows)
				 : cell_none(),
			cell_text(values),
		};
		output_row(&t->ctl->output, cells);
		free(values);
	}
}

static int ask_tail(struct tail *t, uint64_t from, uint64_t count, int wait_ms)
{
	struct ctl *c = t->ctl;
	Synod__Admin__TailRequest tail = SYNOD__ADMIN__TAIL_REQUEST__INIT;
	const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_TAIL,
		.otherwise = "not a part of the change log",
		.wait_ms = wait_ms,
	};
	tail.from_index = from;
	tail.count =
		(uint32_t)(count < LIMIT_TAIL_ENTRIES ? count
						      : LIMIT_TAIL_ENTRIES);
	tail.wait_ms = (uint32_t)wait_ms;
	tail.with_values = !t->wants_rows;
	tail.with_rows = t->wants_rows;
	int rc = ctl_ask(c, &tail.base, &due);
	if (rc)
		return rc;
	t->commit_index = c->response->tail->commit_index;
	t->first_index = c->response->tail->first_index;
	return 0;
}

/* One answer into rows. Moves next behind what was shown. */
static size_t take_entries(struct tail *t, const Synod__Admin__TailResponse *r)
{
	if (r->n_entries > 0 && r->entries[0]->index > t->next &&
	    !t->is_forgotten_said) {
		ctl_note(t->ctl,
			 "entries %" PRIu64 " to %" PRIu64
			 " are no longer retained",
			 t->next, r->entries[0]->index - 1);
		t->is_forgotten_said = true;
	}
	size_t n = 0;
	for (; n < r->n_entries && t->left > 0; n++) {
		if (t->wants_rows)
			put_log_rows(t, r->entries[n]);
		else
			put_log_entry(t, r->entries[n]);
		t->next = r->entries[n]->index + 1;
		if (t->left != UINT64_MAX)
			t->left--;
	}
	return n;
}

/* Where the last `count` entries begin: a node may answer with fewer than were
 * asked for, so only the position of the end is believed. */
static int find_start(struct tail *t)
{
	uint64_t count = t->ctl->options.count;
	int rc = ask_tail(t, 0, 1, 0);
	if (rc)
		return rc;
	uint64_t first = t->first_index > 0 ? t->first_index : 1;
	t->next = t->commit_index >= count ? t->commit_index - count + 1 : 1;
	if (t->next < first)
		t->next = first;
	return 0;
}

/* Everything that is there now. */
static int show_present(struct tail *t)
{
	int rc = 0;
	uint64_t end = 0;
	while (t->left > 0) {
		rc = ask_tail(t, t->next, t->left, 0);
		if (rc)
			return rc;
		/* What is written meanwhile is left to --follow. */
		if (end == 0)
			end = t->commit_index;
		size_t n = take_entries(t, t->ctl->response->tail);
		if (n == 0 || t->next > end)
			break;
	}
	return 0;
}

static int follow_log(struct tail *t, struct stop *stop)
{
	output_flush(&t->ctl->output);
	t->left = UINT64_MAX;
	while (!ferror(t->ctl->world->out) && !stop_wait(stop, 0)) {
		int rc = ask_tail(t, t->next, LIMIT_TAIL_ENTRIES,
				  FOLLOW_WAIT_MS);
		if (rc)
			return rc;
		take_entries(t, t->ctl->response->tail);
		output_flush(&t->ctl->output);
	}
	return 0;
}

static int show_tail(struct ctl *c, struct stop *stop)
{
	struct tail t = {.ctl = c,
			 .wants_rows = c->command == &command_log_rows,
			 .next = c->options.from,
			 .left = c->options.count};

	if (t.wants_rows)
		output_begin(&c->output, row_columns, N_OF(row_columns));
	else
		output_begin(&c->output, columns, N_OF(columns));
	int rc = t.next == 0 ? find_start(&t) : 0;
	uint64_t from = t.next;
	if (rc == 0)
		rc = show_present(&t);
	if (rc == 0 && stop)
		rc = follow_log(&t, stop);
	output_summary_number(&c->output, "first_index", t.first_index);
	output_summary_number(&c->output, "commit_index", t.commit_index);
	if (t.wants_rows) {
		output_summary_number(&c->output, "from_index", from);
		output_summary_number(&c->output, "next_index", t.next);
	}
	return rc;
}

static int run_log_tail(struct ctl *c)
{
	if (c->options.count == 0)
		c->options.count =
			c->options.from > 0 ? UINT64_MAX : COUNT_DEFAULT;
	return watch_follow(c, show_tail);
}

/* The first one is only for `log rows`. */
static const struct ctl_flag flags[] = {
	OPTION_REVEAL,
	OPTION_NUMBER("from", 0, "INDEX", from,
		      "start at this log index and continue to the end "
		      "(default: the newest entries)"),
	OPTION_COUNT("number of log entries to show (default 10, or all with "
		     "--from)"),
	OPTION_SWITCH("follow", 'f', is_follow,
		      "keep printing new entries until Ctrl-C"),
	{0},
};

static const struct result_member log_summary[] = {
	{.name = "first_index", .kind = COLUMN_NUMBER},
	{.name = "commit_index", .kind = COLUMN_NUMBER},
	{.name = "from_index", .kind = COLUMN_NUMBER},
	{.name = "next_index", .kind = COLUMN_NUMBER},
	{0},
};

const struct ctl_command command_log_tail = {
	.noun = "log",
	.verb = "tail",
	.args = "",
	.summary = "show entries of the change log",
	.detail = "Only committed entries are shown. Values that are not UTF-8 "
		  "text are shown in hex (value_hex in json).",
	.flags = flags + 1,
	.examples = {"synodctl log tail",
		     "synodctl log tail --from 1 -n 100 -o jsonl",
		     "synodctl log tail --follow"},
	.risk = RISK_READ,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET",
		  .path = "/log",
		  .paging = {"index", "first_index", "commit_index"},
		  .traits = API_STREAMS},
	.result = {.rows = {&shape_log_entry}, .summary = log_summary},
	.group = GROUP_OTHER,
	.order = 1190,
	.run = run_log_tail,
};

const struct ctl_command command_log_rows = {
	.noun = "log",
	.verb = "rows",
	.args = "",
	.summary = "show captured row changes in the change log",
	.detail = "Shows the first five rows of each log entry; MORE counts "
		  "the rest. Many entries contain no rows. The output does not "
		  "show whether a target applied a row; for that, see "
		  "`conflict list` and `dlq list`.",
	.flags = flags,
	.examples = {"synodctl log rows -n 100", "synodctl log rows --follow"},
	.risk = RISK_READ,
	.role = ROLE_OPERATOR,
	.route = {.method = "GET",
		  .path = "/log/rows",
		  .paging = {"index", "first_index", "commit_index"},
		  .traits = API_STREAMS},
	.result = {.rows = {&shape_log_row}, .summary = log_summary},
	.group = GROUP_OTHER,
	.order = 1200,
	.run = run_log_tail,
};
