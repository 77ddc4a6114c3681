#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "ctl_work_access.h"
#include "ctl_work_backup.h"
#include "ctl_work_node.h"
#include "tests/unit/unit.h"

/* -- answers --------------------------------------------------------------- */

/* Endpoints are asked by a thread each. The second node has not decided as much
 * as the others. */
static Synod__Admin__OverviewResponse *overview_of(struct work *w, size_t node)
{
	static _Thread_local Synod__Admin__OverviewResponse all;
	static _Thread_local Synod__Admin__TaskInfo tasks[WORK_TASKS];
	static _Thread_local Synod__Admin__TaskInfo *list[WORK_TASKS];
	const char name[] = {'n', (char)('1' + node), 0};

	all = w->overview;
	all.tasks = list;
	for (size_t i = 0; i < WORK_TASKS; i++) {
		tasks[i] = w->tasks[i];
		list[i] = &tasks[i];
		if (tasks[i].behind && strcmp(tasks[i].node, name) != 0)
			tasks[i].behind = w->behind_elsewhere;
	}
	if (node == 1)
		all.decided_index -= 2;
	return &all;
}

static void answer_overview(struct work *w, size_t node,
			    Synod__Admin__Response *response)
{
	if (w->move_to && ++w->n_looks == w->moves_at_look)
		for (size_t i = 0; i < WORK_TASKS; i++)
			if (strcmp(w->tasks[i].node, "n1") == 0)
				work_text(&w->tasks[i].node, w->move_to);
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_OVERVIEW;
	response->overview = &w->overview;
	if (w->behind_elsewhere)
		response->overview = overview_of(w, node);
}

static void answer_done(struct work *w, const Synod__Admin__Request *request,
			Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__DoneResponse done;

	size_t len = synod__admin__request__get_packed_size(request);
	uint8_t *packed = mem_zero(1, len + 1);

	synod__admin__request__pack(request, packed);
	synod__admin__request__free_unpacked(w->asked, NULL);
	w->asked = synod__admin__request__unpack(NULL, len, packed);
	free(packed);
	w->n_acts++;
	synod__admin__done_response__init(&done);
	done.index = 902;
	work_text(&done.text, "it is done");
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_DONE;
	response->done = &done;
}

/* What the node would write, field by field; it writes nothing. */
static void answer_effects(Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__DoneResponse done;
	static _Thread_local Synod__Admin__FieldEffect effects[2];
	static _Thread_local Synod__Admin__FieldEffect *list[2];

	synod__admin__done_response__init(&done);
	for (size_t i = 0; i < 2; i++) {
		synod__admin__field_effect__init(&effects[i]);
		list[i] = &effects[i];
	}
	work_text(&effects[0].field, "qty");
	work_text(&effects[0].now, "9");
	work_text(&effects[0].then, "7");
	work_text(&effects[1].field, "name");
	work_text(&effects[1].now, "Anvil");
	work_text(&effects[1].reason, "changed since");
	done.n_effects = 2;
	done.effects = list;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_DONE;
	response->done = &done;
}

const Synod__Admin__Request *work_asked(const struct work *w)
{
	assert_non_null(w->asked);
	return w->asked;
}

/* In pages of two, oldest first. */
static void answer_conflicts(struct work *w,
			     const Synod__Admin__ConflictsRequest *in,
			     Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__ConflictsResponse body;
	static _Thread_local Synod__Admin__ConflictInfo *list[WORK_CONFLICTS];

	synod__admin__conflicts_response__init(&body);
	body.conflicts = list;
	for (size_t i = 0; i < w->n_conflicts; i++) {
		Synod__Admin__ConflictInfo *k = &w->conflicts[i];
		if (in->id ? k->id != in->id : k->id < in->from_id)
			continue;
		if (in->only_open && strcmp(k->state, "open") != 0)
			continue;
		if (in->kind[0] && strcmp(in->kind, k->kind) != 0)
			continue;
		if (in->table[0] && strcmp(in->table, k->table) != 0)
			continue;
		if (in->state[0] && strcmp(in->state, k->state) != 0)
			continue;
		if (in->rule[0] && strcmp(in->rule, k->rule) != 0)
			continue;
		if (in->key[0] && !strstr(k->key, in->key))
			continue;
		if (k->time_us < in->since_us)
			continue;
		if (body.n_conflicts == WORK_PAGE) {
			body.next_id = k->id;
			break;
		}
		list[body.n_conflicts++] = k;
	}
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_CONFLICTS;
	response->conflicts = &body;
	if (in->id && body.n_conflicts == 0)
		fake_problem(response, ERR_NOTFOUND,
			     "there is no conflict of this number",
			     "synodctl conflict list");
}

static void answer_letters(struct work *w,
			   const Synod__Admin__LettersRequest *in,
			   Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__LettersResponse body;
	static _Thread_local Synod__Admin__LetterInfo *list[WORK_LETTERS];

	synod__admin__letters_response__init(&body);
	body.letters = list;
	body.is_tried = in->n_replays > 0;
	for (size_t i = 0; i < w->n_letters; i++)
		if (in->id ? w->letters[i].id == in->id
			   : w->letters[i].id >= in->from_id)
			list[body.n_letters++] = &w->letters[i];
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_LETTERS;
	response->letters = &body;
	if (in->id && body.n_letters == 0)
		fake_problem(response, ERR_NOTFOUND,
			     "there is no dead letter of this number",
			     "synodctl dlq list");
}

static void answer_connection(struct work *w, const char *url,
			      const Synod__Admin__ConnectionRequest *in,
			      Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__ConnectionResponse body;
	static _Thread_local Synod__Admin__ColumnInfo column;
	static _Thread_local Synod__Admin__ColumnInfo *columns[1];
	static _Thread_local char *tables[1];
	static _Thread_local Synod__Admin__Finding finding;
	static _Thread_local Synod__Admin__Finding *findings[1];

	synod__admin__connection_response__init(&body);
	synod__admin__column_info__init(&column);
	work_text(&body.text, "SQLite 3.40.1");
	work_text(&body.node, "n1");
	work_text(&tables[0], "items");
	work_text(&column.name, "sku");
	work_text(&column.type, "text");
	work_text(&column.native, "varchar(20)");
	columns[0] = &column;
	synod__admin__finding__init(&finding);
	finding.is_fatal = w->finding_marks == 0;
	finding.marks = w->finding_marks;
	work_text(&finding.table, "items");
	work_text(&finding.text, "no primary key");
	work_text(&finding.repair, "ALTER TABLE items ADD PRIMARY KEY (sku);");
	findings[0] = &finding;
	body.n_findings = in->with_check && !w->is_fit ? 1 : 0;
	body.findings = findings;
	body.took_us = 900;
	body.n_tables = 1;
	body.tables = tables;
	body.n_columns = 1;
	body.columns = columns;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_CONNECTION;
	response->connection = &body;
	if (w->broken_url && strstr(url, w->broken_url) &&
	    strcmp(in->name, "paris") == 0)
		fake_problem(response, ERR_NETWORK, "unable to open database",
			     "is the file there on this host?");
}

static void answer_define(Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__DefineResponse body;
	static _Thread_local Synod__Admin__DefineChange change;
	static _Thread_local Synod__Admin__DefineChange *changes[1];
	static _Thread_local Synod__Admin__ConflictTest test;
	static _Thread_local Synod__Admin__ConflictTest *tests[1];

	synod__admin__define_response__init(&body);
	synod__admin__define_change__init(&change);
	work_text(&change.mark, "+");
	work_text(&change.what, "sync stock");
	work_text(&change.class_name, "new");
	changes[0] = &change;
	body.base_revision = 3;
	body.revision = 4;
	body.index = 903;
	work_text(&body.plan_hash, "9f3a2c7119d04b5e");
	body.n_changes = 1;
	body.changes = changes;
	synod__admin__conflict_test__init(&test);
	test.id = 41;
	work_text(&test.sync, "stock");
	work_text(&test.table, "items");
	work_text(&test.key, "sku=A-1001");
	work_text(&test.was, "last-write-wins: paris");
	work_text(&test.becomes, "queue: open");
	tests[0] = &test;
	body.n_tests = 1;
	body.tests = tests;
	body.n_tested = 5;
	body.n_otherwise = 1;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_DEFINE;
	response->define = &body;
}

static void answer_revisions(Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__RevisionsResponse body;
	static _Thread_local Synod__Admin__RevisionInfo revision;
	static _Thread_local Synod__Admin__RevisionInfo *list[1];

	synod__admin__revisions_response__init(&body);
	synod__admin__revision_info__init(&revision);
	revision.revision = 3;
	revision.index = 700;
	revision.time_us = WORK_NOW_US;
	work_text(&revision.author, "alice");
	work_text(&revision.change, "+stock");
	work_text(&revision.text,
		  "synod: 1\nsyncs: { stock: { tables: [items] } }\n");
	list[0] = &revision;
	body.n_revisions = 1;
	body.revisions = list;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_REVISIONS;
	response->revisions = &body;
}

/* Two gaps of berlin, the second of which heals. */
static const struct {
	uint64_t index;
	int64_t after_s;
	const char *type, *text;
} of_gaps[] = {
	{810, 0, "gap_found", "berlin: slot synod_1 is not there any more"},
	{811, 0, "gap_left", "berlin: it goes on from now"},
	{820, 90, "gap_healed",
	 "berlin: 2 tables agree with the other sides; 12 rows were told "
	 "again, in 90000 ms"},
	{830, 100, "gap_found", "berlin: the server was restored"},
	{831, 101, "gap_found", "berlin: the server was restored"},
	{832, 102, "gap_left", "berlin: it goes on from now"},
	{840, 110, "gap_found", "paris: the file was replaced"},
};

enum { PLAIN_EVENTS = 2, ALL_EVENTS = PLAIN_EVENTS + 7 };

static void add_gaps(Synod__Admin__Event *events)
{
	for (size_t i = 0; i < ALL_EVENTS - PLAIN_EVENTS; i++) {
		events[i].index = of_gaps[i].index;
		events[i].time_us = WORK_NOW_US + of_gaps[i].after_s * 1000000;
		events[i].detect_us = events[i].elect_us = 0;
		work_text(&events[i].type, of_gaps[i].type);
		work_text(&events[i].text, of_gaps[i].text);
	}
}

static void answer_events(Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__EventsResponse body;
	static _Thread_local Synod__Admin__Event events[ALL_EVENTS];
	static _Thread_local Synod__Admin__Event *list[ALL_EVENTS];

	synod__admin__events_response__init(&body);
	for (size_t i = 0; i < ALL_EVENTS; i++) {
		synod__admin__event__init(&events[i]);
		events[i].index = 800 + i;
		events[i].time_us = WORK_NOW_US;
		work_text(&events[i].type,
			  i == 0 ? "leader_elected" : "task_working");
		work_text(&events[i].node, "n2");
		events[i].detect_us = 21033;
		events[i].elect_us = 4000;
		list[i] = &events[i];
	}
	events[1].assign_us = 2500;
	events[1].first_change_us = 61000;
	add_gaps(events + PLAIN_EVENTS);
	body.n_events = ALL_EVENTS;
	body.events = list;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_EVENTS;
	response->events = &body;
}

/* Three rows in two pages; the log begins with entry 815. */
static void answer_gap(const Synod__Admin__GapRequest *in,
		       Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__GapResponse body;
	static _Thread_local Synod__Admin__GapRow rows[3];
	static _Thread_local Synod__Admin__GapRow *list[3];
	static _Thread_local Synod__Admin__Cell cells[2];
	static _Thread_local Synod__Admin__Cell *cell_list[2];
	size_t first = in->from_index == 817 ? 2 : 0;

	synod__admin__gap_response__init(&body);
	body.first_index = 815;
	body.rows = list;
	for (size_t i = 0; i < 2; i++) {
		synod__admin__cell__init(&cells[i]);
		work_text(&cells[i].name, i ? "qty" : "sku");
		work_text(&cells[i].value, i ? "7" : "'A-1'");
		cells[i].is_key = i == 0;
		cell_list[i] = &cells[i];
	}
	for (size_t i = first; i < first + (first ? 1 : 2); i++) {
		synod__admin__gap_row__init(&rows[i]);
		rows[i].index = 816 + i / 2;
		rows[i].time_us = WORK_NOW_US;
		rows[i].is_there = i != 2;
		work_text(&rows[i].sync, "stock");
		work_text(&rows[i].table, "items");
		work_text(&rows[i].key, i == 0   ? "sku='A-1'"
					: i == 1 ? "sku='A-2'"
						 : "sku='A-3'");
		rows[i].n_cells = rows[i].is_there ? 2 : 0;
		rows[i].cells = cell_list;
		list[body.n_rows++] = &rows[i];
	}
	body.next_index = first ? 0 : 817;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_GAP;
	response->gap = &body;
	if (strcmp(in->connection, "berlin") != 0)
		fake_problem(response, ERR_NOTFOUND,
			     "there is no connection of this name",
			     "synodctl connection list");
}

static void answer_history(Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__HistoryResponse body;
	static _Thread_local Synod__Admin__HistoryLine line;
	static _Thread_local Synod__Admin__HistoryLine *lines[1];

	synod__admin__history_line__init(&line);
	line.time_us = WORK_NOW_US;
	work_text(&line.event, "update");
	lines[0] = &line;
	synod__admin__history_response__init(&body);
	body.is_done = true;
	body.first_us = WORK_NOW_US;
	body.n_lines = 1;
	body.lines = lines;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_HISTORY;
	response->history = &body;
}

static void answer_log(const Synod__Admin__Request *request,
		       Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__TailResponse tail;
	static _Thread_local Synod__Admin__LogEntry entry;
	static _Thread_local Synod__Admin__LogEntry *entries[1];
	static _Thread_local Synod__Admin__LogRow row;
	static _Thread_local Synod__Admin__LogRow *rows[1];
	static _Thread_local Synod__Admin__AppendResponse append;
	static _Thread_local Synod__Admin__Fate fate;
	static _Thread_local Synod__Admin__Fate *fates[1];

	if (request->body_case == SYNOD__ADMIN__REQUEST__BODY_TAIL) {
		synod__admin__tail_response__init(&tail);
		synod__admin__log_entry__init(&entry);
		entry.index = 900;
		entry.term = 14;
		work_text(&entry.type, "append");
		synod__admin__log_row__init(&row);
		rows[0] = &row;
		entry.n_rows = request->tail->with_rows ? 1 : 0;
		entry.rows = rows;
		entries[0] = &entry;
		tail.n_entries = 1;
		tail.entries = entries;
		tail.commit_index = 900;
		response->body_case = SYNOD__ADMIN__RESPONSE__BODY_TAIL;
		response->tail = &tail;
		return;
	}
	synod__admin__append_response__init(&append);
	synod__admin__fate__init(&fate);
	fate.index = 901;
	fates[0] = &fate;
	append.n_fates = 1;
	append.fates = fates;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_APPEND;
	response->append = &append;
}

static void answer_schema(const Synod__Admin__Request *request, struct work *w,
			  Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__SchemaResponse body;
	static _Thread_local Synod__Admin__SchemaChange change;
	static _Thread_local Synod__Admin__SchemaChange *changes[1];
	static _Thread_local Synod__Admin__SchemaLine line[2];
	static _Thread_local Synod__Admin__SchemaLine *lines[2];

	if (request->schema->action >=
	    SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__APPROVE) {
		answer_done(w, request, response);
		return;
	}
	synod__admin__schema_response__init(&body);
	synod__admin__schema_change__init(&change);
	for (size_t i = 0; i < 2; i++) {
		synod__admin__schema_line__init(&line[i]);
		work_text(&line[i].mark, "+");
		work_text(&line[i].connection, i ? "paris" : "berlin");
		lines[i] = &line[i];
	}
	work_text(&line[0].text, "items has a new column colour text");
	work_text(&line[1].text, "ALTER TABLE items ADD COLUMN colour text");
	change.id = 3;
	work_text(&change.sync, "stock");
	work_text(&change.table, "items");
	work_text(&change.connection, "berlin");
	work_text(&change.reason, "schema: berlin: column colour is new");
	work_text(&change.revision, "items: + colour");
	work_text(&change.plan_hash, "5f1c");
	change.time_us = WORK_NOW_US;
	change.n_differences = 1;
	change.differences = lines;
	change.n_statements = 1;
	change.statements = lines + 1;
	changes[0] = &change;
	body.n_changes = 1;
	body.changes = changes;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_SCHEMA;
	response->schema = &body;
}

/* Row A-1 differs in its name, and paris lacks A-2, which is a dead letter. */
static void answer_compare(struct work *w,
			   const Synod__Admin__CompareRequest *in,
			   Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__CompareResponse body;
	static _Thread_local Synod__Admin__CompareTable table, *tables[1];
	static _Thread_local Synod__Admin__CompareSide sides[2], *side_list[2];
	static _Thread_local Synod__Admin__CompareRow rows[2], *row_list[2];
	static _Thread_local Synod__Admin__CompareField field, *fields[1];
	static _Thread_local char *values[2], *lacking[1];

	assert_int_equal(in->id, w->n_compare_looks ? 5 : 0);
	synod__admin__compare_response__init(&body);
	synod__admin__compare_table__init(&table);
	synod__admin__compare_field__init(&field);
	for (size_t i = 0; i < 2; i++) {
		synod__admin__compare_side__init(&sides[i]);
		synod__admin__compare_row__init(&rows[i]);
		work_text(&sides[i].connection, i ? "paris" : "berlin");
		sides[i].n_rows = 120 - i;
		side_list[i] = &sides[i];
		work_text(&rows[i].table, "items");
		work_text(&rows[i].key, i ? "sku=\"A-2\"" : "sku=\"A-1\"");
		row_list[i] = &rows[i];
	}
	work_text(&field.name, "name");
	work_text(&values[0], "berlin: \"Anvil\"");
	work_text(&values[1], "paris: \"Amboss\"");
	field.n_values = 2;
	field.values = values;
	fields[0] = &field;
	rows[0].n_fields = 1;
	rows[0].fields = fields;
	work_text(&lacking[0], "paris");
	rows[1].n_lacking = 1;
	rows[1].lacking = lacking;
	rows[1].letter = 17;
	work_text(&rows[1].reason, "CHECK constraint failed: qty");
	work_text(&table.name, "items");
	work_text(&table.problem, w->compare_problem ? w->compare_problem : "");
	table.n_sides = 2;
	table.sides = side_list;
	table.n_differing = w->is_equal ? 0 : 3;
	table.n_moving = w->n_moving;
	tables[0] = &table;
	body.id = 5;
	work_text(&body.table, "items");
	body.n_read = 80;
	body.n_estimate = 240;
	body.is_done = w->n_compare_looks++ >= w->compare_done_at;
	body.n_tables = body.is_done ? 1 : 0;
	body.tables = tables;
	body.n_rows = body.is_done && !w->is_equal ? 2 : 0;
	body.rows = row_list;
	w->is_compare_over |= in->is_over != 0;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_COMPARE;
	response->compare = &body;
}

/* The change has ended at once. */
static void answer_members(const Synod__Admin__MembersRequest *asked,
			   Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__MembersResponse body;
	const char *role = "voter";

	if (asked->action == SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__REMOVE)
		role = "none";
	if (asked->action == SYNOD__ADMIN__MEMBERS_REQUEST__ACTION__DEMOTE)
		role = "standby";
	synod__admin__members_response__init(&body);
	work_text(&body.role, role);
	body.index = 9;
	body.n_voters = 3;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_MEMBERS;
	response->members = &body;
}

static void answer_rest(const Synod__Admin__Request *request,
			Synod__Admin__Response *response)
{
	static _Thread_local Synod__Admin__MetricsResponse metrics;
	static _Thread_local Synod__Admin__TransferResponse transfer;

	if (request->body_case == SYNOD__ADMIN__REQUEST__BODY_DEBUG) {
		/* As an older node. */
		fake_problem(response, ERR_INVALID, "unknown request", "");
		return;
	}
	if (request->body_case == SYNOD__ADMIN__REQUEST__BODY_BACKUP) {
		work_answer_backup(response);
		return;
	}
	if (request->body_case == SYNOD__ADMIN__REQUEST__BODY_MEMBERS) {
		answer_members(request->members, response);
		return;
	}
	if (request->body_case == SYNOD__ADMIN__REQUEST__BODY_METRICS) {
		synod__admin__metrics_response__init(&metrics);
		work_text(&metrics.text, "synod_x{a=\"b\"} 5\n");
		response->body_case = SYNOD__ADMIN__RESPONSE__BODY_METRICS;
		response->metrics = &metrics;
		return;
	}
	assert_int_equal(request->body_case,
			 SYNOD__ADMIN__REQUEST__BODY_TRANSFER);
	synod__admin__transfer_response__init(&transfer);
	work_text(&transfer.to, "n3");
	transfer.term = 15;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_TRANSFER;
	response->transfer = &transfer;
}

static void answer_secrets(Synod__Admin__Response *response)
{
	static Synod__Admin__SecretInfo one;
	static Synod__Admin__SecretInfo *list = &one;
	static Synod__Admin__SecretResponse all =
		SYNOD__ADMIN__SECRET_RESPONSE__INIT;

	synod__admin__secret_info__init(&one);
	work_text(&one.name, "paris");
	all.secrets = &list;
	all.n_secrets = 1;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_SECRET;
	response->secret = &all;
}

static void answer_stats(Synod__Admin__Response *response)
{
	static Synod__Admin__SyncInterval interval, *list = &interval;
	static Synod__Admin__SyncStatsResponse body;

	synod__admin__sync_interval__init(&interval);
	interval.start_us = INT64_C(1767225600000000);
	interval.is_lag_known = true;
	interval.lag_us = 12000;
	interval.per_second = 40;
	synod__admin__sync_stats_response__init(&body);
	body.step_us = 2000000;
	body.n_intervals = 1;
	body.intervals = &list;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_SYNC_STATS;
	response->sync_stats = &body;
}

static void answer_login(Synod__Admin__Response *response)
{
	static Synod__Admin__LoginResponse login;

	synod__admin__login_response__init(&login);
	work_text(&login.state, "s");
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_LOGIN;
	response->login = &login;
}

static void answer_snapshot(struct work *w,
			    const Synod__Admin__Request *request,
			    Synod__Admin__Response *response)
{
	static Synod__Admin__SnapshotResponse body;
	static Synod__Admin__SnapshotInfo info, *list = &info;

	if (request->snapshot->action !=
	    SYNOD__ADMIN__SNAPSHOT_REQUEST__ACTION__LIST) {
		answer_done(w, request, response);
		return;
	}
	synod__admin__snapshot_response__init(&body);
	synod__admin__snapshot_info__init(&info);
	info.id = 900;
	work_text(&info.state, "finished");
	body.n_snapshots = 1;
	body.snapshots = &list;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_SNAPSHOT;
	response->snapshot = &body;
}

static void answer_cutover(Synod__Admin__Response *response)
{
	static Synod__Admin__CutoverResponse body;
	static Synod__Admin__CutoverItem item, *list = &item;

	synod__admin__cutover_response__init(&body);
	synod__admin__cutover_item__init(&item);
	body.n_items = 1;
	body.items = &list;
	response->body_case = SYNOD__ADMIN__RESPONSE__BODY_CUTOVER;
	response->cutover = &body;
}

static void answer_differences(struct work *w,
			       const Synod__Admin__Request *request,
			       Synod__Admin__Response *response)
{
	switch (request->body_case) {
	case SYNOD__ADMIN__REQUEST__BODY_GAP:
		answer_gap(request->gap, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_CUTOVER:
		answer_cutover(response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_WAIT:
		work_answer_wait(request->wait, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_HISTORY:
		answer_history(response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_COMPARE:
		answer_compare(w, request->compare, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_ERASE:
		work_answer_erase(response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_LINK:
		work_answer_link(request->link, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_SHADOW_REPORT:
	case SYNOD__ADMIN__REQUEST__BODY_DIFF:
		work_answer_diff(w, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_SYNC_STATS:
		answer_stats(response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_LOGIN:
		answer_login(response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_SNAPSHOT:
		answer_snapshot(w, request, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_REPAIR:
		work_answer_repair(w, request->repair, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_RECONCILE:
		work_answer_reconcile(w, request->reconcile, response);
		break;
	default:
		answer_rest(request, response);
		break;
	}
}

void work_answer(struct fake *f, const char *url,
		 const Synod__Admin__Request *request,
		 Synod__Admin__Response *response)
{
	struct work *w = f->ctx;
	size_t i = (size_t)(url[strlen(url) - 1] - '1');

	switch (request->body_case) {
	case SYNOD__ADMIN__REQUEST__BODY_STATUS:
		response->body_case = SYNOD__ADMIN__RESPONSE__BODY_STATUS;
		response->status = &w->status[i < WORK_NODES ? i : 0];
		break;
	case SYNOD__ADMIN__REQUEST__BODY_OVERVIEW:
		answer_overview(w, i, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_PAUSE:
	case SYNOD__ADMIN__REQUEST__BODY_ACKNOWLEDGE:
	case SYNOD__ADMIN__REQUEST__BODY_BATCH:
	case SYNOD__ADMIN__REQUEST__BODY_MOVE:
	case SYNOD__ADMIN__REQUEST__BODY_LIMIT:
	case SYNOD__ADMIN__REQUEST__BODY_HELD_EXPORT:
	case SYNOD__ADMIN__REQUEST__BODY_DRAIN:
	case SYNOD__ADMIN__REQUEST__BODY_RECOVER:
	case SYNOD__ADMIN__REQUEST__BODY_LETTERS_ACT:
		answer_done(w, request, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_RESOLVE:
		if (request->resolve->is_dry_run)
			answer_effects(response);
		else
			answer_done(w, request, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_CONFLICTS:
		answer_conflicts(w, request->conflicts, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_LETTERS:
		answer_letters(w, request->letters, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_CONNECTION:
		answer_connection(w, url, request->connection, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_SCHEMA:
		answer_schema(request, w, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_DEFINE:
		answer_define(response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_REVISIONS:
		answer_revisions(response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_EVENTS:
		answer_events(response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_SECRET:
		answer_secrets(response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_AUDIT:
	case SYNOD__ADMIN__REQUEST__BODY_PAGE:
	case SYNOD__ADMIN__REQUEST__BODY_REVOKE:
	case SYNOD__ADMIN__REQUEST__BODY_TOKEN:
		work_answer_access(request, response);
		break;
	case SYNOD__ADMIN__REQUEST__BODY_TAIL:
	case SYNOD__ADMIN__REQUEST__BODY_APPEND:
		answer_log(request, response);
		break;
	default:
		answer_differences(w, request, response);
		break;
	}
}

int work_setup(void **state)
{
	struct work *w = mem_zero(1, sizeof *w);

	work_init(w);
	return fake_setup(state, work_answer, w);
}

int work_teardown(void **state)
{
	const struct fake *f = *state;

	work_clear(f->ctx);
	return fake_teardown(state);
}
