/* Capture over a source that says what the test wants. */
#include "node/task/capture/capture.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/core/control/command.h"
#include "connectors/interface/connector.h"
#include "declare.h"
#include "ports.h"
#include "proto/level.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

struct rig {
	struct declare declare;
	struct catalog *catalog;
	struct connector_secrets secrets; /* carries the rig */
	struct task_spec spec;
	struct task_ports ports;
	struct capture *capture;
	/* the source */
	int poll_code, start_code;
	size_t n_opened, n_closed, n_tables, n_started, n_confirmed;
	char started_at; /* 0: at no position */
	char next;       /* what the next poll finds; 0: nothing */
	/* the node */
	struct blob *proposed[64];
	uint64_t tickets[64];
	size_t n_proposed;
	int propose_code;
	int reported_code; /* of the last report */
	char reported_hint[TASK_TEXT_MAX];
	size_t n_reported;
	uint64_t decided;
	char position;
	bool is_paused;
	int64_t now_us;
	bool has_change; /* polls give one */
	int64_t clock_ahead_us, host_ahead_us;
	unsigned n_events;
	struct task_count counted; /* the last batch */
	bool is_span;              /* ... that targets read by themselves */
	uint64_t arrived;
	char has_arrived; /* the position that the source heard of */
	bool is_hindered, is_withdrawn;
	size_t text_bytes; /* of a row that polls give; 0: another change */
	size_t n_brought;
	int bring_code;
};

/* -- the source ------------------------------------------------------------ */
struct capture_handle {
	struct rig *rig;
};

static int fake_open(const struct capture_setup *s, struct capture_handle **out,
		     struct err *e)
{
	struct rig *r = s->target.secrets->ctx;

	r->n_opened++;
	r->n_tables = s->n_tables;
	*out = mem_zero(1, sizeof **out);
	(*out)->rig = r;
	return 0;
}

static int fake_start(struct capture_handle *h, struct bytes position,
		      struct err *e)
{
	h->rig->n_started++;
	h->rig->started_at = position.len ? (char)position.data[0] : 0;
	if (h->rig->start_code)
		return err_set(e, h->rig->start_code, "it is gone");
	return 0;
}

static void give_row(const struct rig *r, struct change_writer *w)
{
	static uint8_t text[TASK_LARGE_BYTES + 1];
	const struct value row[] = {int_value(1),
				    {.state = VALUE_SET,
				     .type = VALUE_TEXT,
				     .bytes = {text, r->text_bytes}}};
	struct value_buf key = {0};

	change_key(&key, row, 1);
	change_begin(w, TXN_LOCAL, 1);
	change_add(w, &(struct change_row){.op = CHANGE_PUT,
					   .table_id = 1,
					   .key = {key.data, key.len},
					   .values = row,
					   .n_values = 2});
	change_end(w);
	value_buf_free(&key);
}

static int fake_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		     struct change_writer *w, struct value_buf *position,
		     struct err *e)
{
	struct rig *r = h->rig;
	int code = r->poll_code;

	r->poll_code = 0;
	if (code)
		return err_about(e,
				 err_set(e, code, "table stock is another one"),
				 "stock", NULL);
	if (r->next)
		value_buf_put(position, &r->next, 1);
	if (r->next && r->text_bytes) {
		give_row(r, w);
	} else if (r->next && r->has_change) {
		const struct value span = {.state = VALUE_SET,
					   .type = VALUE_BYTES};
		change_begin(w, r->is_span ? TXN_LOAD : TXN_LOCAL, 1);
		change_add(w, &(struct change_row){
				      .op = r->is_span ? CHANGE_SPAN
						       : CHANGE_TRUNCATE,
				      .table_id = 1,
				      .values = &span,
				      .n_values = r->is_span});
		change_end(w);
	}
	r->next = 0;
	return 0;
}

static void fake_figures(struct capture_handle *h, struct capture_figures *out)
{
	*out = (struct capture_figures){
		.has_clock = true, .clock_ahead_us = h->rig->clock_ahead_us};
}

static int fake_confirm(struct capture_handle *h, struct bytes position,
			struct err *e)
{
	h->rig->n_confirmed++;
	return 0;
}

static int fake_arrived(struct capture_handle *h, struct bytes position,
			struct err *e)
{
	h->rig->has_arrived = (char)position.data[0];
	return 0;
}

static void fake_withdraw(struct capture_handle *h, uint32_t table_id)
{
	h->rig->is_withdrawn = true;
}

static void fake_close(struct capture_handle *h)
{
	h->rig->n_closed++;
	free(h);
}

static const struct connector fake = {
	.type = "fake",
	.capture.open = fake_open,
	.capture.start = fake_start,
	.capture.poll = fake_poll,
	.capture.confirm = fake_confirm,
	.capture.figures = fake_figures,
	.capture.arrived = fake_arrived,
	.capture.withdraw = fake_withdraw,
	.capture.close = fake_close,
};

/* -- the node -------------------------------------------------------------- */
static int fake_propose(void *ctx, struct blob *command, uint64_t ticket)
{
	struct rig *r = ctx;

	if (r->propose_code)
		return r->propose_code;
	assert_true(r->n_proposed < 64);
	r->tickets[r->n_proposed] = ticket;
	r->proposed[r->n_proposed++] = blob_ref(command);
	return 0;
}

static int fake_bring(void *ctx, const struct cargo_item *item)
{
	struct rig *r = ctx;

	assert_int_equal(item->content->len, r->text_bytes);
	r->n_brought += r->bring_code == 0;
	return r->bring_code;
}

static uint64_t fake_decided(void *ctx)
{
	return ((struct rig *)ctx)->decided;
}

static uint64_t fake_position(void *ctx, uint32_t task_id,
			      struct value_buf *buf)
{
	struct rig *r = ctx;

	if (r->position)
		value_buf_put(buf, &r->position, 1);
	return r->decided;
}

static bool fake_is_paused(void *ctx, uint32_t sync_id, uint32_t table_id)
{
	return table_id && ((struct rig *)ctx)->is_paused;
}

static bool fake_is_blind(void *ctx, uint32_t table_id)
{
	return ((struct rig *)ctx)->is_paused;
}

static void fake_report(void *ctx, enum task_state state, const struct err *e,
			const char *hint)
{
	struct rig *r = ctx;

	r->n_reported++;
	r->reported_code = e ? e->code : 0;
	snprintf(r->reported_hint, sizeof r->reported_hint, "%s",
		 hint ? hint : "");
}

static int64_t fake_now(void *ctx)
{
	return ((struct rig *)ctx)->now_us;
}

static void fake_event(void *ctx, const char *type, const char *text,
		       const struct err_subject *about)
{
	((struct rig *)ctx)->n_events++;
}

static void fake_count(void *ctx, const struct task_count *c)
{
	if (c->kind == TASK_COUNT_CAPTURED)
		((struct rig *)ctx)->counted = *c;
}

static int64_t fake_clock_ahead(void *ctx)
{
	return ((struct rig *)ctx)->host_ahead_us;
}

static uint64_t fake_arrived_upto(void *ctx, uint32_t sync_id)
{
	return ((struct rig *)ctx)->arrived;
}

static bool fake_is_hindered(void *ctx, uint32_t sync_id)
{
	return ((struct rig *)ctx)->is_hindered;
}

static int setup(void **state)
{
	struct rig *r = mem_zero(1, sizeof *r);

	declare_pair(&r->declare);
	r->catalog = catalog_of(&r->declare.d);
	r->secrets.ctx = r;
	r->spec = (struct task_spec){
		.id = 1,
		.epoch = 5,
		.catalog = r->catalog,
		.connector = &fake,
		.target = {.secrets = &r->secrets,
			   .connection = catalog_connection(r->catalog, 1)},
	};
	r->ports = ports_quiet(r);
	r->ports.propose = fake_propose;
	r->ports.bring = fake_bring;
	r->ports.decided = fake_decided;
	r->ports.position = fake_position;
	r->ports.is_paused = fake_is_paused;
	r->ports.is_blind = fake_is_blind;
	r->ports.report = fake_report;
	r->ports.now_us = fake_now;
	r->ports.wall_us = fake_now;
	r->ports.event = fake_event;
	r->ports.count = fake_count;
	r->ports.clock_ahead_us = fake_clock_ahead;
	r->ports.arrived = fake_arrived_upto;
	r->ports.is_hindered = fake_is_hindered;
	r->decided = 5;
	r->position = 'a';
	r->capture = capture_new(&r->spec, &r->ports);
	*state = r;
	return 0;
}

static int teardown(void **state)
{
	struct rig *r = *state;

	capture_free(r->capture);
	catalog_free(r->catalog);
	declare_free(&r->declare);
	for (size_t i = 0; i < r->n_proposed; i++)
		blob_unref(r->proposed[i]);
	free(r);
	return 0;
}

static void step(struct rig *r)
{
	r->now_us += 1000;
	capture_step(r->capture, 0);
}

static void steps(struct rig *r, size_t n)
{
	for (size_t i = 0; i < n; i++)
		step(r);
}

/* The i-th proposal is committed at index. */
static void commit(struct rig *r, size_t i, uint64_t index)
{
	capture_fate(r->capture, &(struct task_fate){.ticket = r->tickets[i],
						     .index = index});
}

static Synod__Command__Command *command_at(struct rig *r, size_t i)
{
	return ports_unpack(blob_bytes(r->proposed[i]));
}

static void test_capture_confirms_only_what_the_ledger_took(void **state)
{
	struct rig *r = *state;

	r->next = 'b';
	steps(r, 3);
	assert_int_equal(r->started_at, 'a');
	assert_int_equal(r->n_proposed, 1);
	commit(r, 0, 6);
	step(r);
	assert_int_equal(r->n_confirmed, 0); /* committed, not decided */
	r->decided = 6;
	r->position = 'b';
	step(r);
	assert_int_equal(r->n_confirmed, 1);
	assert_int_equal(r->n_started, 1);
}

/* From the proposal until the ledger has it, by the same clock. */
static void test_capture_tells_how_long_the_order_took(void **state)
{
	struct rig *r = *state;

	r->next = 'b';
	r->has_change = true;
	while (r->n_proposed == 0)
		step(r);
	int64_t from_us = r->now_us;
	commit(r, 0, 6);
	r->now_us += 5000;
	step(r);
	assert_int_equal(r->counted.n, 0); /* committed, not decided */
	r->decided = 6;
	r->position = 'b';
	step(r);
	assert_int_equal(r->counted.n, 1);
	assert_int_equal(r->counted.took_us, r->now_us - from_us);
}

static void test_capture_begins_anew_when_a_batch_is_refused(void **state)
{
	struct rig *r = *state;

	r->next = 'b';
	steps(r, 3);
	commit(r, 0, 6);
	r->decided = 6;
	r->position = 'x'; /* somebody else's */
	steps(r, 3);
	assert_int_equal(r->n_confirmed, 0);
	assert_int_equal(r->n_started, 2);
	assert_int_equal(r->started_at, 'x');
}

/* The ledger takes nothing that stands where it is already: rows would be lost
 * without a word. */
static void test_capture_refuses_changes_without_a_new_position(void **state)
{
	struct rig *r = *state;

	r->next = r->position;
	r->has_change = true;
	steps(r, 2);
	assert_int_equal(r->reported_code, ERR_SYSTEM);
	assert_int_equal(r->n_proposed, 0);
}

static void test_capture_lets_small_batches_gather(void **state)
{
	struct rig *r = *state;

	steps(r, 10);
	for (char next = 'b'; next <= 'd'; next++) {
		r->next = next;
		capture_step(r->capture, 0);
	}
	assert_int_equal(r->n_proposed, 2);
	assert_int_equal(r->next, 'd'); /* the source is not even asked */
	commit(r, 0, 6);
	commit(r, 1, 7);
	capture_step(r->capture, 0);
	assert_int_equal(r->n_proposed, 3);
}

static void pause_alone(struct rig *r, int code)
{
	step(r);
	r->poll_code = code;
	steps(r, 3);
	assert_int_equal(r->n_proposed, 1);
	Synod__Command__Command *c = command_at(r, 0);
	assert_int_equal(c->pause->table_id, 1);
	assert_true(c->pause->is_paused);
	synod__command__command__free_unpacked(c, NULL);
	assert_int_equal(r->n_opened, 2);
	assert_int_equal(r->n_tables, 0);
	assert_int_equal(capture_state(r->capture), TASK_RUNNING);
}

static void test_capture_a_changed_table_is_paused_alone(void **state)
{
	pause_alone(*state, ERR_SCHEMA);
}

static void test_capture_a_table_without_a_right_is_paused_alone(void **state)
{
	pause_alone(*state, ERR_PERMISSION);
}

/* Whether or not the node begins it anew. */
static void test_capture_takes_a_resumed_table_in_again(void **state)
{
	struct rig *r = *state;

	step(r);
	r->poll_code = ERR_SCHEMA;
	steps(r, 3);
	assert_int_equal(r->n_tables, 0);
	r->is_paused = true;
	step(r);
	r->now_us += 2 * 1000 * 1000;
	steps(r, 3);
	assert_int_equal(r->n_opened, 2);
	r->is_paused = false; /* a person resumes it */
	r->now_us += 2 * 1000 * 1000;
	steps(r, 3);
	assert_int_equal(r->n_opened, 3);
	assert_int_equal(r->n_tables, 1);
	assert_int_equal(capture_state(r->capture), TASK_RUNNING);
}

static void test_capture_a_gap_gives_the_position_up(void **state)
{
	struct rig *r = *state;

	r->start_code = ERR_GAP;
	step(r);
	assert_int_equal(capture_state(r->capture), TASK_BLOCKED);
	assert_int_equal(r->n_proposed, 1); /* the pause */
	r->is_paused = true;
	steps(r, 3);
	assert_int_equal(r->n_proposed, 2);
	Synod__Command__Command *c = command_at(r, 1);
	assert_int_equal(c->batch->from.len, 1);
	assert_int_equal(c->batch->to.len, 0);
	synod__command__command__free_unpacked(c, NULL);
	commit(r, 1, 7);
	r->decided = 7;
	r->position = 0;
	r->start_code = 0;
	r->is_paused = false; /* a person resumes the table */
	r->now_us += 60 * 1000 * 1000;
	capture_free(r->capture); /* and the node begins the task again */
	r->capture = capture_new(&r->spec, &r->ports);
	step(r);
	assert_int_equal(r->n_tables, 1);
	assert_int_equal(r->started_at, 0);
	assert_int_equal(capture_state(r->capture), TASK_RUNNING);
}

/* -- a full log ------------------------------------------------------------ */
enum { SECOND_US = 1000 * 1000 };

static void pass(struct rig *r, int64_t span_us)
{
	r->now_us += span_us;
	step(r);
}

static void test_capture_lets_the_source_go_when_the_log_is_full(void **state)
{
	struct rig *r = *state;

	r->propose_code = ERR_FULL;
	r->next = 'b';
	steps(r, 3);
	assert_int_equal(capture_state(r->capture), TASK_RUNNING);
	assert_int_equal(r->n_closed, 0); /* it may be over in a moment */
	pass(r, SECOND_US);
	assert_int_equal(capture_state(r->capture), TASK_RETRYING);
	assert_int_equal(r->n_closed, 1);
	assert_int_equal(r->reported_code, ERR_FULL);
	assert_contains(r->reported_hint,
			"raise the log limit (synodctl limit set log SIZE)");
	/* It stays full: the source is left alone, and so is the log. */
	size_t n_reported = r->n_reported;
	for (int i = 0; i < 60; i++)
		pass(r, SECOND_US);
	assert_int_equal(r->n_opened, 1);
	assert_int_equal(r->n_reported, n_reported);
	assert_int_equal(capture_state(r->capture), TASK_RETRYING);
}

static void test_capture_goes_on_when_the_log_has_room_again(void **state)
{
	struct rig *r = *state;

	r->propose_code = ERR_FULL;
	r->next = 'b';
	steps(r, 3);
	for (int i = 0; i < 3; i++)
		pass(r, SECOND_US);
	assert_int_equal(r->n_closed, 1);
	r->propose_code = 0;
	pass(r, SECOND_US);
	assert_int_equal(r->n_proposed, 1);
	assert_int_equal(r->n_opened, 1); /* its fate is not known */
	commit(r, 0, 6);
	r->decided = 6;
	r->position = 'b';
	step(r);
	assert_int_equal(capture_state(r->capture), TASK_RUNNING);
	assert_int_equal(r->n_opened, 2);
	assert_int_equal(r->started_at, 'b'); /* and not before it, or behind */
	assert_int_equal(r->reported_code, 0);
}

/* This node has room and the leader has none: the batch is refused later. */
static void
test_capture_lets_the_source_go_when_the_leader_is_full(void **state)
{
	struct rig *r = *state;
	size_t n_opened;

	for (int i = 0; i < 60; i++) {
		r->next = 'b';
		step(r);
		if (r->n_proposed > 40)
			break;
		if (r->n_proposed)
			capture_fate(
				r->capture,
				&(struct task_fate){
					.ticket = r->tickets[r->n_proposed - 1],
					.code = ERR_FULL});
		r->now_us += SECOND_US / 10;
	}
	assert_int_equal(capture_state(r->capture), TASK_RETRYING);
	assert_int_equal(r->reported_code, ERR_FULL);
	assert_true(r->n_closed > 0);
	assert_int_equal(r->n_closed, r->n_opened);
	n_opened = r->n_opened;
	pass(r, 60 * SECOND_US);
	assert_int_equal(r->n_opened, n_opened + 1); /* another try */
}

/* Once a second the clock is looked at; gives whether the next batch says that
 * it is off. */
static bool is_off(struct rig *r, int64_t ahead_us)
{
	size_t i = r->n_proposed;

	r->clock_ahead_us = ahead_us;
	r->has_change = true;
	r->next = (char)(r->position + 1);
	r->now_us += 2 * SECOND_US;
	steps(r, 4);
	assert_int_equal(r->n_proposed, i + 1);
	Synod__Command__Command *c = command_at(r, i);
	bool is = c->batch->is_clock_off;
	synod__command__command__free_unpacked(c, NULL);
	r->decided++;
	r->position++;
	commit(r, i, r->decided);
	step(r);
	return is;
}

static void test_capture_says_when_the_sources_clock_is_off(void **state)
{
	struct rig *r = *state;

	assert_false(is_off(r, 100 * 1000));
	assert_int_equal(r->n_events, 0);
	assert_true(is_off(r, -600 * SECOND_US));
	assert_true(is_off(r, 400 * 1000)); /* not yet well within the limit */
	assert_int_equal(r->n_events, 1);
	assert_false(is_off(r, 100 * 1000));
	assert_int_equal(r->n_events, 2);
	/* It is this host that is wrong, says the cluster. */
	r->host_ahead_us = 10 * SECOND_US;
	assert_true(is_off(r, 0));
	assert_false(is_off(r, -10 * SECOND_US));

	r->host_ahead_us = 0;
	assert_false(is_off(r, LIMIT_CLOCK_MS * INT64_C(1000)));
	assert_true(is_off(r, LIMIT_CLOCK_MS * INT64_C(1000) + 1));
}

/* -- rows that targets read by themselves ---------------------------------- */
/* The ledger takes it at once. */
static void tell_span(struct rig *r, char position)
{
	size_t n = r->n_proposed;

	r->has_change = r->is_span = true;
	r->next = position;
	steps(r, 3);
	assert_int_equal(r->n_proposed, n + 1);
	commit(r, n, ++r->decided);
	r->position = position;
	step(r);
}

/* A target that is down for hours: the source tells the rows again and again.
 */
static void test_capture_tells_spans_that_nobody_comes_to(void **state)
{
	struct rig *r = *state;

	for (char at = 'b'; at <= 'y'; at++)
		tell_span(r, at);
	assert_int_equal(r->has_arrived, 0);
	r->arrived = r->decided - 1;
	step(r);
	assert_int_equal(r->has_arrived, 'x');
	r->arrived = r->decided;
	step(r);
	assert_int_equal(r->has_arrived, 'y');
}

/* What it said may be of a span that is void by now. */
static void test_capture_withdraws_what_a_target_goes_on_refusing(void **state)
{
	struct rig *r = *state;

	r->is_hindered = true;
	tell_span(r, 'b');
	step(r);
	assert_false(r->is_withdrawn);
	pass(r, 2 * SECOND_US);
	assert_true(r->is_withdrawn);
}

/* It is in the log when the batch that names it comes. */
static void test_capture_brings_large_values_in_front(void **state)
{
	struct rig *r = *state;

	capture_free(r->capture);
	r->spec.level = LEVEL_CARGO;
	r->spec.apart_min = 100;
	r->capture = capture_new(&r->spec, &r->ports);
	r->next = 'b';
	r->text_bytes = 500;
	r->bring_code = ERR_BUSY;
	steps(r, 4);
	assert_int_equal(r->n_proposed, 0);
	r->bring_code = 0;
	step(r);
	assert_int_equal(r->n_brought, 1);
	assert_int_equal(r->n_proposed, 1);
	Synod__Command__Command *c = command_at(r, 0);
	assert_int_equal(c->batch->cargo.len, FINGERPRINT_BYTES);
	assert_true(c->batch->changes.len < r->text_bytes);
	synod__command__command__free_unpacked(c, NULL);
}

static void test_capture_finds_its_unsent_batch_committed(void **state)
{
	struct rig *r = *state;

	capture_free(r->capture);
	r->spec.level = LEVEL_CARGO;
	r->spec.apart_min = 100;
	r->capture = capture_new(&r->spec, &r->ports);
	r->next = 'b';
	while (r->n_proposed == 0)
		step(r);
	commit(r, 0, 6);
	r->next = 'c';
	r->text_bytes = 500;
	r->bring_code = ERR_BUSY;
	steps(r, 4);

	r->decided = 7;
	r->position = 'c';
	r->bring_code = 0;
	steps(r, 2);

	assert_int_equal(r->n_proposed, 1);
	assert_int_equal(capture_state(r->capture), TASK_RUNNING);
}

/* What a client library keeps of a large row goes with its connection. */
static void test_capture_gives_the_room_of_a_large_row_back(void **state)
{
	struct rig *r = *state;

	capture_free(r->capture);
	r->spec.level = LEVEL_CARGO;
	r->capture = capture_new(&r->spec, &r->ports);
	r->next = 'b';
	r->text_bytes = TASK_LARGE_BYTES + 1;
	while (r->n_proposed == 0)
		step(r);
	commit(r, 0, 6);
	r->decided = 6;
	r->position = 'b';
	step(r);
	assert_int_equal(r->n_opened, 1);
	r->now_us += (int64_t)TASK_LARGE_MS * 1000;
	steps(r, 2);
	assert_int_equal(r->n_opened, 2);
	assert_int_equal(r->started_at, 'b');
	r->now_us += (int64_t)TASK_LARGE_MS * 2000;
	steps(r, 2);
	assert_int_equal(r->n_opened, 2); /* once is enough */
}

/* Older nodes know no values that stand apart. */
static void test_capture_keeps_rows_whole_for_an_old_cluster(void **state)
{
	struct rig *r = *state;

	capture_free(r->capture);
	r->spec.level = LEVEL_CARGO - 1;
	r->spec.apart_min = 100;
	r->capture = capture_new(&r->spec, &r->ports);
	r->next = 'b';
	r->text_bytes = 500;
	while (r->n_proposed == 0)
		step(r);
	assert_int_equal(r->n_brought, 0);
	Synod__Command__Command *c = command_at(r, 0);
	assert_int_equal(c->batch->cargo.len, 0);
	assert_true(c->batch->changes.len > r->text_bytes);
	synod__command__command__free_unpacked(c, NULL);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_capture_confirms_only_what_the_ledger_took),
		TEST(test_capture_tells_how_long_the_order_took),
		TEST(test_capture_begins_anew_when_a_batch_is_refused),
		TEST(test_capture_refuses_changes_without_a_new_position),
		TEST(test_capture_lets_small_batches_gather),
		TEST(test_capture_a_changed_table_is_paused_alone),
		TEST(test_capture_a_table_without_a_right_is_paused_alone),
		TEST(test_capture_takes_a_resumed_table_in_again),
		TEST(test_capture_a_gap_gives_the_position_up),
		TEST(test_capture_lets_the_source_go_when_the_log_is_full),
		TEST(test_capture_goes_on_when_the_log_has_room_again),
		TEST(test_capture_lets_the_source_go_when_the_leader_is_full),
		TEST(test_capture_says_when_the_sources_clock_is_off),
		TEST(test_capture_tells_spans_that_nobody_comes_to),
		TEST(test_capture_withdraws_what_a_target_goes_on_refusing),
		TEST(test_capture_brings_large_values_in_front),
		TEST(test_capture_keeps_rows_whole_for_an_old_cluster),
		TEST(test_capture_finds_its_unsent_batch_committed),
		TEST(test_capture_gives_the_room_of_a_large_row_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
