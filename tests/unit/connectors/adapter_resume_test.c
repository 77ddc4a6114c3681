/* An interrupted write ends in the same state as an uninterrupted one. The real
 * adapter runs against an issue tracker and a log that are both in memory. */
#include <stdio.h>

#include "base/map.h"
#include "connectors/common/adapter/adapter.h"
#include "proto/connector_state.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { KEY, SUBJECT, BODY, STATUS, OWNER, PRIORITY, LABEL, N_FIELDS };
enum { ISSUES_MAX = 3, TEXT_MAX = 32, REPORT_MAX = 512, STEPS = 150 };
enum { TASK = 7, STEP_US = 50 * 1000, ROWS_MAX = 3 };
enum fault { FAULT_NONE, FAULT_LOST, FAULT_KILLED, FAULT_KILLED_AFTER };

static const struct service_reference to_users = {.table = 1,
						  .by = 1,
						  .item_type = VALUE_TEXT,
						  .is_lookup = true,
						  .skips_missing = true};
static const struct service_field fields[N_FIELDS] = {
	{.name = "key", .type = VALUE_TEXT},
	{.name = "subject", .type = VALUE_TEXT},
	{.name = "body", .type = VALUE_TEXT},
	{.name = "status", .type = VALUE_TEXT, .is_transition = true},
	{.name = "owner", .type = VALUE_TEXT, .reference = &to_users},
	{.name = "priority", .type = VALUE_TEXT},
	{.name = "label", .type = VALUE_TEXT}};

/* An empty text is NULL. */
struct issue {
	char values[N_FIELDS][TEXT_MAX];
};

struct rig {
	struct service_field fields[N_FIELDS];
	struct service_table tables[2];
	struct issue issues[ISSUES_MAX];
	size_t n_issues;
	int64_t now_us;
	/* The fault hits this write, and a user then edits this field. */
	enum fault fault;
	int fault_at, n_writes;
	size_t edited;
	const char *edit;
	bool is_killed, is_dying;

	struct map *view;
	struct value_buf position;
	uint64_t index, applied, cut_over_index;
	char captured[REPORT_MAX]; /* echoes and changes, in their order */

	Synod__Definition__Connection connection;
	Synod__Definition__Field field_list[N_FIELDS],
		*field_pointers[N_FIELDS];
	Synod__Definition__Table definition;
	Synod__Definition__Side side;
	char names[N_FIELDS + 2][TEXT_MAX], *columns[N_FIELDS];
	struct connector_table table;
	struct connector_node node;
	struct capture_setup setup;
	struct capture_handle *capture;
};

static void append(char out[REPORT_MAX], const char *text, size_t len)
{
	const size_t at = strlen(out);

	assert_true(at + len + 2 <= REPORT_MAX);
	memcpy(out + at, text, len);
	out[at + len] = ' ';
	out[at + len + 1] = '\0';
}

static struct value text_value(const char *text)
{
	return (struct value){.state = text[0] ? VALUE_SET : VALUE_NULL,
			      .type = VALUE_TEXT,
			      .bytes = bytes_of_text(text)};
}

static void set(struct issue *issue, size_t field, const char *text)
{
	(void)snprintf(issue->values[field], TEXT_MAX, "%s", text);
}

/* -- the tracker ----------------------------------------------------------- */
static struct service_record record_of(const struct rig *r, size_t at,
				       struct arena *arena)
{
	const char id[] = {(char)('0' + at), '\0'};
	struct value *values = arena_zero(arena, N_FIELDS, sizeof *values);

	for (size_t i = 0; i < N_FIELDS; i++)
		values[i] = text_value(
			arena_strdup(arena, r->issues[at].values[i]));
	return (struct service_record){
		.state = RECORD_WHOLE,
		.id = bytes_of_text(arena_strdup(arena, id)),
		.values = values};
}

/* The tracker has no users. */
static int list(void *ctx, const struct service_call *call, struct bytes cursor,
		struct service_page *out, struct err *e)
{
	const struct rig *r = ctx;

	*out = (struct service_page){.records =
					     arena_zero(call->arena, ISSUES_MAX,
							sizeof *out->records),
				     .n = call->table == 0 ? r->n_issues : 0,
				     .is_last = true};
	for (size_t i = 0; i < out->n; i++)
		out->records[i] = record_of(r, i, call->arena);
	return 1;
}

static int get(void *ctx, const struct service_call *call,
	       struct service_record *records, size_t n, struct err *e)
{
	for (size_t i = 0; i < n; i++)
		records[i] =
			record_of(ctx, (size_t)(records[i].id.data[0] - '0'),
				  call->arena);
	return 0;
}

/* It stores tabs as spaces, has a default priority, and a create ignores the
 * status and the label. */
static size_t store(struct rig *r, const struct service_write *w)
{
	const bool is_create = w->op == SERVICE_CREATE;
	const size_t at =
		is_create ? r->n_issues++ : (size_t)(w->id.data[0] - '0');
	struct issue *issue = &r->issues[at];

	assert_true(at < ISSUES_MAX);
	if (is_create)
		set(issue, PRIORITY, "Normal");
	for (size_t i = 0; i < N_FIELDS; i++) {
		const struct value *v = &w->values[i];
		char *text = issue->values[i];

		if (value_is_told(v))
			memset(text, 0, TEXT_MAX);
		for (size_t k = 0; v->state == VALUE_SET && k < v->bytes.len;
		     k++)
			text[k] = (char)(v->bytes.data[k] == '\t'
						 ? ' '
						 : v->bytes.data[k]);
	}
	if (is_create) {
		set(issue, STATUS, "New");
		set(issue, LABEL, "none");
	}
	if (r->fields[BODY].describes_file)
		set(issue, BODY, "file_.txt");
	if (r->tables[0].key == SERVICE_KEY_OURS)
		set(issue, KEY, "");
	return at;
}

static int write_all(void *ctx, const struct service_call *call,
		     struct service_write *writes, size_t n, struct err *e)
{
	struct rig *r = ctx;
	const size_t at = store(r, writes);

	writes->outcome = SERVICE_DONE;
	writes->record = record_of(r, at, call->arena);
	if (++r->n_writes != r->fault_at)
		return 0;
	if (r->edit)
		set(&r->issues[at], r->edited, r->edit);
	if (r->fault == FAULT_LOST)
		writes->outcome = SERVICE_LOST;
	r->is_killed = r->fault == FAULT_KILLED;
	r->is_dying = r->fault == FAULT_KILLED_AFTER;
	return 0;
}

static int64_t read_clock(void *ctx)
{
	return ((const struct rig *)ctx)->now_us;
}

static void do_nothing(void *ctx)
{
}

/* -- the node -------------------------------------------------------------- */
static bool get_state(void *ctx, uint32_t id, struct bytes key,
		      struct value_buf *value)
{
	struct bytes found;

	if (!map_get(((struct rig *)ctx)->view, key, &found))
		return false;
	value_buf_set(value, found);
	return true;
}

static bool seek_state(void *ctx, uint32_t id, struct value_buf *key,
		       struct value_buf *value)
{
	struct bytes name, found;

	if (!map_seek(((struct rig *)ctx)->view, value_buf_view(key), false,
		      &name, &found))
		return false;
	value_buf_set(key, name);
	value_buf_set(value, found);
	return true;
}

static void get_state_position(void *ctx, uint32_t id, struct value_buf *out)
{
	value_buf_set(out, value_buf_view(&((struct rig *)ctx)->position));
}

static uint64_t confirmed_index(void *ctx)
{
	return ((const struct rig *)ctx)->index;
}

static bool is_written(void *ctx, const char *table)
{
	return strcmp(table, "issues") == 0;
}

static bool is_mapped(void *ctx, const char *table, const char *column)
{
	return is_written(ctx, table);
}

static void report(void *ctx, const struct err *e, const char *hint)
{
	assert_null(e);
}

static void event(void *ctx, const char *type, const struct err *e)
{
	assert_string_equal(type, "value_bent");
}

static void no_figures(void *ctx, struct capture_requests *out)
{
}

static void start(struct rig *r)
{
	const struct service service = {.ctx = r,
					.tables = r->tables,
					.n_tables = 2,
					.now_us = read_clock,
					.wall_us = read_clock,
					.list = list,
					.get = get,
					.write = write_all,
					.figures = no_figures,
					.interrupt = do_nothing,
					.close = do_nothing};

	r->is_killed = r->is_dying = false;
	assert_int_equal(adapter_open(&r->setup, &service, &r->capture, NULL),
			 0);
	assert_int_equal(
		adapter_start(r->capture, value_buf_view(&r->position), NULL),
		0);
}

/* An omitted value is shown as "=". */
static void note_changes(struct rig *r, struct bytes changes)
{
	struct value values[N_FIELDS];
	struct change_reader in;
	struct change_txn txn;
	struct change c;

	change_reader_init(&in, changes);
	while (change_next_txn(&in, &txn) > 0) {
		if (txn.kind == TXN_ECHO) {
			append(r->captured, "echo", 4);
			r->applied = txn.applied_index;
		}
		while (change_next(&in, &c) > 0) {
			assert_int_equal(c.n_values, N_FIELDS);
			assert_true(change_values(&c, values) >= 0);
			for (size_t i = 1; i < N_FIELDS; i++)
				if (values[i].state == VALUE_SET)
					append(r->captured,
					       (const char *)values[i]
						       .bytes.data,
					       values[i].bytes.len);
				else
					append(r->captured,
					       value_is_told(&values[i]) ? "-"
									 : "=",
					       1);
		}
	}
}

/* Polls once, and commits the batch unless the node was killed. */
static void step(struct rig *r)
{
	struct value_buf position = {0};
	struct change_writer w;
	struct bytes key, value;

	r->now_us += STEP_US;
	change_writer_init(&w);
	assert_int_equal(
		adapter_poll(r->capture, 1 << 20, 0, &w, &position, NULL), 0);
	if (position.len && !r->is_killed) {
		struct bytes edits = value_buf_view(&w.state_edits);

		while (state_edit_next(&edits, &key, &value))
			if (value.len)
				map_put(r->view, key, value);
			else
				map_delete(r->view, key);
		note_changes(r, value_buf_view(&w.buf));
		value_buf_set(&r->position, value_buf_view(&position));
		r->index++;
		assert_int_equal(adapter_confirm(r->capture,
						 value_buf_view(&position),
						 NULL),
				 0);
	}
	value_buf_free(&position);
	change_writer_free(&w);
}

static void idle(struct rig *r)
{
	for (int i = 0; i < STEPS / 10; i++)
		step(r);
}

static void find_cut_overs(void *ctx, const struct apply_row *row,
			   uint64_t *indexes)
{
	for (size_t i = 0; i < N_FIELDS; i++)
		indexes[i] = ((const struct rig *)ctx)->cut_over_index;
}

/* False: the node was killed, and has restarted. */
static bool deliver(struct rig *r, const struct apply_group *g)
{
	const struct apply_setup setup = {.target = r->setup.target,
					  .task_id = TASK,
					  .ctx = r,
					  .find_cut_overs = find_cut_overs};
	struct apply_rejects rejects = {0};
	struct apply_handle *h = NULL;
	uint64_t checkpoint = 0;
	bool is_done[ROWS_MAX] = {false};
	int rc = 1;

	assert_int_equal(adapter_apply_open(&setup, &h, &checkpoint, NULL), 0);
	assert_int_equal(adapter_apply_write(h, g, &rejects, NULL), 1);
	for (int i = 0; rc > 0 && !r->is_killed && !r->is_dying; i++) {
		assert_true(i < STEPS);
		step(r);
		rc = adapter_apply_await(h, 0, is_done, &rejects, NULL);
		apply_rejects_clear(&rejects);
	}
	adapter_apply_close(h);
	if (!r->is_killed && !r->is_dying) {
		assert_int_equal(rc, 0);
		return true;
	}
	adapter_close(r->capture);
	start(r);
	idle(r); /* The record is found before its row comes again. */
	return false;
}

struct row {
	enum change_op op;
	const struct issue *issue;
	enum txn_kind kind; /* 0 in a one-way sync: a repair */
};

/* The rows have the same key. */
static void write_group(struct rig *r, const struct row *rows, size_t n)
{
	struct value values[ROWS_MAX][N_FIELDS];
	struct apply_row changes[ROWS_MAX];
	const struct value id = text_value(rows->issue->values[KEY]);
	struct value_buf key = {0};

	change_key(&key, &id, 1);
	for (size_t k = 0; k < n; k++) {
		for (size_t i = 0; i < N_FIELDS; i++)
			values[k][i] = text_value(rows[k].issue->values[i]);
		changes[k] = (struct apply_row){
			.table = &r->table,
			.index = ++r->index,
			.kind = rows[k].kind,
			.is_authority = !r->table.is_two_way,
			.change = {.op = rows[k].op,
				   .key = value_buf_view(&key),
				   .n_values = N_FIELDS},
			.values = values[k]};
	}
	const struct apply_group g = {.rows = changes,
				      .n = n,
				      .from_index = r->applied,
				      .to_index = r->index};

	r->captured[0] = '\0';
	if (!deliver(r, &g))
		assert_true(deliver(r, &g));
	value_buf_free(&key);
	idle(r);
}

static void write_row(struct rig *r, enum change_op op, const struct issue *row)
{
	write_group(r, &(struct row){.op = op, .issue = row}, 1);
}

static void define(struct rig *r)
{
	for (size_t i = 0; i < N_FIELDS; i++) {
		(void)snprintf(r->names[i], TEXT_MAX, "%s", fields[i].name);
		r->fields[i] = fields[i];
		r->columns[i] = r->names[i];
		r->field_list[i] = (Synod__Definition__Field){
			.type = VALUE_TEXT, .is_key = i == KEY};
		r->field_pointers[i] = &r->field_list[i];
	}
	(void)snprintf(r->names[N_FIELDS], TEXT_MAX, "issues");
	r->definition = (Synod__Definition__Table){
		.id = 1, .n_fields = N_FIELDS, .fields = r->field_pointers};
	r->side = (Synod__Definition__Side){.table = r->names[N_FIELDS],
					    .condition = r->names[N_FIELDS + 1],
					    .n_columns = N_FIELDS,
					    .columns = r->columns,
					    .is_source = true};
	r->table = (struct connector_table){
		.table = &r->definition, .side = &r->side, .is_two_way = true};
}

static void init_rig(struct rig *r, enum service_key key)
{
	*r = (struct rig){.view = map_new(), .now_us = STEP_US};
	r->tables[0] = (struct service_table){.name = "issues",
					      .fields = r->fields,
					      .n_fields = N_FIELDS,
					      .key = key,
					      .can_list = true,
					      .can_get = true,
					      .can_create = true,
					      .can_update = true,
					      .n_at_once = 1,
					      .every_us = STEP_US,
					      .settle_us = STEP_US};
	r->tables[1] = (struct service_table){.name = "users",
					      .fields = fields,
					      .n_fields = 2,
					      .can_list = true};
	define(r);
	r->node.state = (struct connector_state_reader){
		r, get_state, seek_state, get_state_position};
	r->setup = (struct capture_setup){
		.target = {.connection = &r->connection,
			   .cluster = "test",
			   .node = &r->node},
		.tables = &r->table,
		.n_tables = 1,
		.level = LEVEL_NOW,
		.callbacks = {.ctx = r,
			      .confirmed_index = confirmed_index,
			      .is_written = is_written,
			      .is_mapped = is_mapped,
			      .report = report,
			      .event = event}};
}

static void close_rig(struct rig *r)
{
	adapter_close(r->capture);
	map_free(r->view);
	value_buf_free(&r->position);
}

/* -- the cases ------------------------------------------------------------- */
struct scenario {
	enum service_key key;
	enum change_op op;
	const struct issue *before, *row; /* before: written first, or NULL */
	bool has_file_name; /* in the body, where the tracker renames it */
	int n_writes;
	size_t edited; /* by a user, right after the first write */
	const char *edit;
	/* What is captured, the record, and what a later edit of its subject
	 * captures. */
	const char *expected;
};

static void run(const struct scenario *s, enum fault fault, int fault_at)
{
	char result[REPORT_MAX] = "";
	struct rig r;

	init_rig(&r, s->key);
	start(&r);
	idle(&r);
	r.fields[BODY].describes_file = s->has_file_name;
	if (s->before)
		write_row(&r, CHANGE_PUT, s->before);
	r.n_writes = 0;
	r.fault = fault;
	r.fault_at = fault_at;
	r.edited = s->edited;
	r.edit = s->edit;
	write_row(&r, s->op, s->row);
	struct issue *issue = &r.issues[r.n_issues - 1];

	append(r.captured, "|", 1);
	for (size_t i = 1; i < N_FIELDS; i++)
		if (issue->values[i][0])
			append(r.captured, issue->values[i],
			       strlen(issue->values[i]));
	append(r.captured, "|", 1);
	set(issue, SUBJECT, "later");
	idle(&r);
	memcpy(result, r.captured, strlen(r.captured) - 1);
	close_rig(&r);
	if (strcmp(result, s->expected) != 0)
		print_error("fault %d at write %d\n", fault, fault_at);
	assert_string_equal(result, s->expected);
	assert_int_equal(r.n_writes, s->n_writes);
}

static void interrupt_each_write(const struct scenario *s)
{
	run(s, FAULT_NONE, 0);
	for (int at = 1; at <= s->n_writes; at++) {
		run(s, FAULT_LOST, at);
		run(s, FAULT_KILLED, at);
		run(s, FAULT_KILLED_AFTER, at);
	}
}

static void interrupt_the_create(const struct scenario *s)
{
	run(s, FAULT_LOST, 1);
	run(s, FAULT_KILLED, 1);
}

static const struct issue other = {{"a", "s", "b", "New", "", "High", "bug"}};
static const struct issue closed = {
	{"k", "t", "x\ty", "Closed", "dave", "", "none"}};

static void test_a_create_is_finished(void **state)
{
	struct scenario s = {
		.key = SERVICE_KEY_FIELD,
		.op = CHANGE_PUT,
		.row = &closed,
		.n_writes = 2,
		.expected = "echo t = Closed = Normal none | t x y Closed "
			    "Normal none | later = Closed = Normal none"};

	interrupt_each_write(&s);
	s.op = CHANGE_READ;
	interrupt_each_write(&s);
	s.key = SERVICE_KEY_OURS;
	interrupt_each_write(&s);
}

static void test_a_field_that_creates_ignore_follows(void **state)
{
	const struct issue row = {{"k", "t", "b", "Closed", "", "Low", "idea"}};

	interrupt_each_write(
		&(struct scenario){.key = SERVICE_KEY_FIELD,
				   .op = CHANGE_PUT,
				   .before = &other,
				   .row = &row,
				   .n_writes = 3,
				   .expected = "echo | t b Closed Low idea | "
					       "later b Closed - Low idea"});
}

static void test_an_update_is_finished(void **state)
{
	const struct issue row = {
		{"a", "t", "x\ty", "Closed", "dave", "High", "bug"}};

	interrupt_each_write(
		&(struct scenario){.key = SERVICE_KEY_FIELD,
				   .op = CHANGE_PUT,
				   .before = &other,
				   .row = &row,
				   .n_writes = 2,
				   .expected = "echo | t x y Closed High bug | "
					       "later = Closed = High bug"});
}

static void test_an_edit_omits_what_the_create_left(void **state)
{
	struct scenario s = {
		.key = SERVICE_KEY_FIELD,
		.op = CHANGE_PUT,
		.row = &closed,
		.n_writes = 1,
		.edited = SUBJECT,
		.edit = "mine",
		.expected = "mine = = = Normal none echo | mine x y New Normal "
			    "none | later = = = Normal none"};

	interrupt_the_create(&s);
	s.op = CHANGE_READ;
	s.n_writes = 2;
	s.expected = "echo mine = Closed = Normal none | mine x y Closed "
		     "Normal none | later = Closed = Normal none";
	interrupt_the_create(&s);
}

static void test_a_status_that_a_user_set_is_captured(void **state)
{
	struct issue row = {{"k", "t", "b", "New", "", "Low", "none"}};
	struct scenario s = {.key = SERVICE_KEY_FIELD,
			     .op = CHANGE_PUT,
			     .before = &other,
			     .row = &row,
			     .n_writes = 1,
			     .edited = STATUS,
			     .edit = "Hold",
			     .expected = "echo t b Hold - Low none | t b Hold "
					 "Low none | later b Hold - Low none"};

	interrupt_the_create(&s);
	/* Before the echo, it conflicts with the row's status. */
	set(&row, STATUS, "Closed");
	s.expected = "t b Hold - Low none echo | t b Hold Low none | later b "
		     "Hold - Low none";
	interrupt_the_create(&s);
}

static void test_a_renamed_file_is_found(void **state)
{
	const struct issue row = {
		{"k", "t", "file?.txt", "New", "", "Low", "none"}};

	interrupt_each_write(&(struct scenario){
		.key = SERVICE_KEY_OURS,
		.op = CHANGE_PUT,
		.row = &row,
		.has_file_name = true,
		.n_writes = 1,
		.expected = "echo | t file_.txt New Low none | later = New - "
			    "Low none"});
}

/* -- several rows of one key in a group of a one-way sync ------------------ */
static const struct issue first = {{"k", "s", "b", "New", "", "Low", "none"}};
static const struct issue second = {{"k", "t", "b", "New", "", "Low", "none"}};

/* A user has edited the body, and the last row changes only the subject. */
struct chain {
	struct row rows[ROWS_MAX];
	size_t n_rows;
	bool is_cut_over, is_old_sync;
	const char *body; /* afterward */
	int n_writes;
};

static void run_chain(const struct chain *s, enum fault fault, int fault_at)
{
	struct rig r;
	Synod__Definition__Table *tables[] = {&r.definition};
	Synod__Definition__Sync sync = {.n_tables = 1,
					.tables = tables,
					.created_level =
						s->is_old_sync ? 0 : LEVEL_NOW};
	Synod__Definition__Sync *syncs[] = {&sync};
	const Synod__Definition__Definition all = {.n_syncs = 1,
						   .syncs = syncs};

	init_rig(&r, SERVICE_KEY_FIELD);
	r.table.definition = &all;
	r.table.is_two_way = false;
	r.side.is_source = false;
	r.setup.n_tables = 0;
	start(&r);
	idle(&r);
	write_group(&r, &(struct row){CHANGE_PUT, &first, TXN_LOCAL}, 1);
	set(&r.issues[0], BODY, "edited");
	r.cut_over_index = s->is_cut_over ? ++r.index : 0;
	r.n_writes = 0;
	r.fault = fault;
	r.fault_at = fault_at;
	write_group(&r, s->rows, s->n_rows);
	close_rig(&r);
	assert_int_equal(r.n_issues, 1);
	assert_string_equal(r.issues[0].values[SUBJECT], "t");
	assert_string_equal(r.issues[0].values[BODY], s->body);
	assert_int_equal(r.n_writes, s->n_writes);
}

static void interrupt_chain(const struct chain *s)
{
	run_chain(s, FAULT_NONE, 0);
	for (int at = 1; at <= s->n_writes; at++) {
		run_chain(s, FAULT_LOST, at);
		run_chain(s, FAULT_KILLED, at);
		run_chain(s, FAULT_KILLED_AFTER, at);
	}
}

static void test_a_repair_survives_later_changes(void **state)
{
	struct chain s = {.rows = {{CHANGE_PUT, &first, 0},
				   {CHANGE_PUT, &second, TXN_LOCAL},
				   {CHANGE_PUT, &second, TXN_LOCAL}},
			  .n_rows = 2,
			  .body = "b",
			  .n_writes = 2};

	interrupt_chain(&s);
	s.rows[1].op = CHANGE_DELETE;
	s.n_rows = 3;
	interrupt_chain(&s);
}

static void test_other_rows_of_a_key_are_merged(void **state)
{
	const struct issue row = {{"k", "u", "b", "New", "", "Low", "none"}};
	struct chain s = {.rows = {{CHANGE_PUT, &row, TXN_LOCAL},
				   {CHANGE_PUT, &second, TXN_LOCAL}},
			  .n_rows = 2,
			  .body = "edited",
			  .n_writes = 1};

	interrupt_chain(&s);
	/* After a cut-over, the update itself overwrites the edit. */
	s.rows[0] = (struct row){CHANGE_READ, &first, TXN_HEAL};
	s.is_cut_over = true;
	s.body = "b";
	interrupt_chain(&s);
	/* So it does in a sync without baselines. */
	s.rows[0] = (struct row){CHANGE_PUT, &first, 0};
	s.is_cut_over = false;
	s.is_old_sync = true;
	interrupt_chain(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_create_is_finished),
		cmocka_unit_test(test_a_field_that_creates_ignore_follows),
		cmocka_unit_test(test_an_update_is_finished),
		cmocka_unit_test(test_a_renamed_file_is_found),
		cmocka_unit_test(test_an_edit_omits_what_the_create_left),
		cmocka_unit_test(test_a_status_that_a_user_set_is_captured),
		cmocka_unit_test(test_a_repair_survives_later_changes),
		cmocka_unit_test(test_other_rows_of_a_key_are_merged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
