/* Apply comes to rows that the target reads from their source. */
#include "apply_rig.h"

#include "tests/unit/unit.h"

/* What the source's capture says of them, and what becomes of them here. */
static struct {
	enum span_state state;
	bool is_refused;
	unsigned n_asked;
	uint64_t from, to;
	uint64_t last_ahead; /* of the spans that followed the last one */
	unsigned n_ended;
} span;

static enum span_state span_state(struct bytes position, uint32_t table_id,
				  struct bytes bytes)
{
	assert_int_equal(table_id, RIG_ONE_WAY);
	return span.state;
}

static int apply_span(struct apply_handle *h, const struct apply_span *s,
		      uint64_t *n_rows, struct err *e)
{
	span.n_asked++;
	assert_int_equal(s->source.connection->id, RIG_SOURCE);
	if (span.is_refused) {
		err_set(e, ERR_SCHEMA, "column a is another one");
		return 1;
	}
	span.from = s->from_index;
	span.to = s->to_index;
	span.last_ahead = s->to_index;
	for (struct apply_span next; s->next(s->ctx, span.last_ahead, &next);)
		span.last_ahead = next.to_index;
	*n_rows = 1000;
	return 0;
}

static void end_spans(struct apply_handle *h)
{
	span.n_ended++;
}

static uint64_t position(void *ctx, uint32_t task_id, struct value_buf *buf)
{
	assert_int_equal(task_id, task_capture_id(RIG_SOURCE));
	return ((struct rig *)ctx)->decided;
}

static void add_span(struct rig *r, uint64_t index)
{
	const struct value v = {.state = VALUE_SET, .type = VALUE_BYTES};
	struct change_writer w;

	change_writer_init(&w);
	change_begin(&w, TXN_LOAD, 1);
	change_add(&w, &(struct change_row){.op = CHANGE_SPAN,
					    .table_id = RIG_ONE_WAY,
					    .values = &v,
					    .n_values = 1});
	change_end(&w);
	value_buf_put(&r->log[index].changes, w.buf.data, w.buf.len);
	r->log[index].is_there = true;
	r->decided = index;
	change_writer_free(&w);
}

static int setup(void **state)
{
	struct rig *r = mem_zero(1, sizeof *r);

	*state = r;
	rig_open(r, RIG_ONE_WAY);
	r->connector.capture.span = span_state;
	r->connector.apply.spans.copy = apply_span;
	r->connector.apply.spans.end = end_spans;
	r->ports.position = position;
	span.state = SPAN_OFFERED;
	span.is_refused = false;
	span.n_asked = span.n_ended = 0;
	return 0;
}

static uint64_t upto(const struct rig *r)
{
	uint64_t applied, upto;

	apply_progress(r->apply, &applied, &upto);
	return upto;
}

static void test_span_is_written_in_its_turn(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	add_span(r, 5);
	RIG_TXN(r, 6, 2);
	rig_steps(r, 2);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(r->writes[0].to, 3);
	assert_int_equal(span.n_asked, 0);
	rig_step(r);
	assert_int_equal(span.from, 3);
	assert_int_equal(span.to, 5);
	assert_int_equal(apply_awaited(r->apply), 5);
	r->applied = 5;
	rig_steps(r, 2);
	assert_int_equal(r->writes[1].from, 5);
	assert_int_equal(r->writes[1].to, 6);
}

static void test_read_ahead_stops_at_rows(void **state)
{
	struct rig *r = *state;

	add_span(r, 3);
	add_span(r, 5);
	RIG_TXN(r, 6, 2);
	add_span(r, 7);
	rig_steps(r, 2);
	assert_int_equal(span.to, 3);
	assert_int_equal(span.last_ahead, 5);
	rig_step(r);
	assert_int_equal(span.from, 3);
	assert_int_equal(span.to, 5);
	r->applied = 5;
	rig_steps(r, 2);
	assert_int_equal(span.to, 7);
	assert_int_equal(span.n_ended, 0);
	r->now_us += INT64_C(2) * 1000 * 1000;
	rig_steps(r, 2);
	assert_int_equal(span.n_ended, 1);
}

static void test_void_span_is_rolled_back(void **state)
{
	struct rig *r = *state;

	add_span(r, 3);
	add_span(r, 5);
	rig_steps(r, 2);
	assert_int_equal(span.last_ahead, 5);
	span.state = SPAN_VOID;
	rig_step(r);
	assert_int_equal(span.n_ended, 1);
	assert_int_equal(span.n_asked, 1);
}

/* Whoever asks may ask again and again; the target is tried once. */
static void test_span_that_is_refused_waits_until_it_is_void(void **state)
{
	struct rig *r = *state;

	span.is_refused = true;
	add_span(r, 5);
	RIG_TXN(r, 6, 2);
	rig_steps(r, 10);
	assert_int_equal(span.n_asked, 1);
	assert_int_equal(r->problem.code, ERR_BUSY);
	assert_true(upto(r) < 5);
	span.state = SPAN_VOID;
	rig_steps(r, 3);
	assert_int_equal(r->problem.code, 0);
	assert_int_equal(apply_awaited(r->apply), 5);
	assert_int_equal(r->n_writes, 1);
	assert_int_equal(upto(r), 6);
}

/* The report of a start says that all is well: the refusal has to come behind
 * it. */
static void test_span_is_refused_again_behind_a_start(void **state)
{
	struct rig *r = *state;

	span.is_refused = true;
	add_span(r, 5);
	rig_steps(r, 5);
	assert_int_equal(r->problem.code, ERR_BUSY);
	r->is_paused = true;
	span.state = SPAN_GONE; /* it fails, and comes back */
	rig_step(r);
	assert_int_equal(r->problem.code, ERR_GAP);
	span.state = SPAN_OFFERED;
	r->now_us += INT64_C(600) * 1000 * 1000;
	rig_steps(r, 5);
	assert_int_equal(r->problem.code, ERR_BUSY);
	assert_int_equal(span.n_asked, 2);
}

static void test_span_that_is_gone_stops_the_target(void **state)
{
	struct rig *r = *state;

	span.state = SPAN_GONE;
	add_span(r, 5);
	rig_steps(r, 5);
	assert_int_equal(apply_state(r->apply), TASK_BLOCKED);
	assert_int_equal(r->problem.code, ERR_GAP);
	assert_true(upto(r) < 5);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_span_is_written_in_its_turn),
		TEST(test_read_ahead_stops_at_rows),
		TEST(test_void_span_is_rolled_back),
		TEST(test_span_that_is_refused_waits_until_it_is_void),
		TEST(test_span_is_refused_again_behind_a_start),
		TEST(test_span_that_is_gone_stops_the_target),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
