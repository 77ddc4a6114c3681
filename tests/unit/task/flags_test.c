/* What an apply task writes, and a comparison sees, of a table with flags. Keys
 * 1, 3, 4 and 6 are in buckets below 25, key 7 is in 43, and 2 and 5 are above
 * 50. */
#include "apply_rig.h"

#include <inttypes.h>

#include "base/phrase.h"
#include "connectors/interface/apply.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* "put 1 -, delete 2": "-" is a row without its name. */
static char written[512];

static int64_t number_of(struct bytes key)
{
	struct value v = {0};

	(void)change_key_values(key, &v, 1);
	return v.i64;
}

static int record_rows(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	for (size_t i = 0; i < g->n; i++) {
		const struct change *c = &g->rows[i].change;
		const bool lacks_name = c->op != CHANGE_DELETE &&
					c->n_values == 2 &&
					!value_is_told(&g->rows[i].values[1]);

		phrase_add(written, sizeof written, "%s%s %" PRId64 "%s",
			   written[0] ? ", " : "",
			   change_is_removal(c) ? "remove"
						: change_op_name(c->op),
			   number_of(c->key), lacks_name ? " -" : "");
	}
	return 0;
}

static Synod__Definition__Table *set_flags(struct rig *r, uint32_t rows_off,
					   uint32_t names_off)
{
	Synod__Definition__Table *t = r->declare.d.syncs[0]->tables[0];

	t->off_percent = rows_off;
	t->fields[1]->off_percent = names_off;
	r->connector.apply.submit = record_rows;
	written[0] = '\0';
	rig_restart(r);
	return t;
}

static struct bytes key_of(struct value_buf *buf, int64_t n)
{
	const struct value v = int_value(n);

	buf->len = 0;
	if (n)
		change_key(buf, &v, 1);
	return value_buf_view(buf);
}

struct step {
	enum change_op op;
	int64_t key, other; /* the heir of a DELETE, the old key of a MOVE */
};

static void assert_writes(struct rig *r, const struct step *steps,
			  const char *expected)
{
	struct value_buf key = {0}, other = {0};
	struct change_writer w;

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 500);
	for (const struct step *s = steps; s->op; s++) {
		const bool is_move = s->op == CHANGE_MOVE;
		const struct value values[] = {
			int_value(s->key),
			is_move ? (struct value){.state = VALUE_UNCHANGED}
				: text_value("x")};
		struct change_row row = {.op = s->op,
					 .table_id = RIG_ONE_WAY,
					 .key = key_of(&key, s->key),
					 .is_key_changed = s->other && !is_move,
					 .values = values};

		*(is_move ? &row.old_key : &row.heir) =
			key_of(&other, s->other);
		row.n_values = s->key && s->op != CHANGE_DELETE ? 2 : 0;
		change_add(&w, &row);
	}
	change_end(&w);
	r->decided += 3;
	r->log[r->decided].is_there = true;
	value_buf_set(&r->log[r->decided].changes, value_buf_view(&w.buf));
	change_writer_free(&w);
	value_buf_free(&key);
	value_buf_free(&other);
	written[0] = '\0';
	rig_steps(r, 10);
	assert_string_equal(written, expected);
	uint64_t applied = 0, upto = 0;

	apply_progress(r->apply, &applied, &upto);
	assert_int_equal(upto, r->decided);
}
#define STEPS(...) ((const struct step[]){__VA_ARGS__, {0}})

static void test_a_table_that_is_off_is_passed(void **state)
{
	set_flags(*state, 100, 0);
	assert_writes(*state,
		      STEPS({CHANGE_PUT, 1, 0}, {CHANGE_DELETE, 3, 0},
			    {CHANGE_TRUNCATE, 0, 0}),
		      "");
}

static void test_shares_of_rows_and_of_a_field(void **state)
{
	set_flags(*state, 50, 75);
	assert_writes(*state,
		      STEPS({CHANGE_PUT, 1, 0}, {CHANGE_PUT, 2, 0},
			    {CHANGE_PATCH, 7, 0}, {CHANGE_DELETE, 5, 0},
			    {CHANGE_DELETE, 3, 0}),
		      "put 1, patch 7 -, delete 3");
}

static void test_a_shared_table_is_never_truncated(void **state)
{
	set_flags(*state, 0, 100);
	assert_writes(*state,
		      STEPS({CHANGE_TRUNCATE, 0, 0}, {CHANGE_PUT, 1, 0}),
		      "put 1 -");
}

static void test_a_changed_key_never_moves_a_row_across_a_share(void **state)
{
	set_flags(*state, 50, 0);
	assert_writes(*state, STEPS({CHANGE_DELETE, 1, 3}, {CHANGE_PUT, 3, 0}),
		      "move 3 -, put 3");
	assert_writes(*state, STEPS({CHANGE_DELETE, 1, 2}, {CHANGE_PUT, 2, 0}),
		      "remove 1");
	assert_writes(*state, STEPS({CHANGE_DELETE, 2, 1}, {CHANGE_PUT, 1, 0}),
		      "put 1");
	/* These lack a value, so a row that comes on is left to the source. */
	assert_writes(*state,
		      STEPS({CHANGE_MOVE, 3, 1}, {CHANGE_MOVE, 2, 4},
			    {CHANGE_MOVE, 6, 5}, {CHANGE_MOVE, 5, 2}),
		      "move 3 -, remove 4");
}

/* '-': the row does not count; 'k': without its name; 'n': with it. */
static char seen_of(const struct compare_side *side, int64_t number)
{
	struct value values[] = {int_value(number), text_value("x")};
	struct value_buf buf = {0};
	const struct bytes key = key_of(&buf, number);
	const bool has_key = compare_scope_has_key(side, key);

	compare_scope_mask(side, key, values, 2);
	value_buf_free(&buf);
	if (!has_key)
		return '-';
	return values[1].state == VALUE_SET ? 'n' : 'k';
}

static void test_scopes_of_a_comparison(void **state)
{
	static const char *const expected[] = {[COMPARE_ON] = "nk-",
					       [COMPARE_ALL] = "nnn",
					       [COMPARE_OFF] = "-nn"};
	const struct connector_table table = {
		.table = set_flags(*state, 50, 75)};

	for (enum compare_scope i = COMPARE_ON; i <= COMPARE_OFF; i++) {
		const struct compare_side side = {.table = &table, .scope = i};
		const char seen[] = {seen_of(&side, 1), seen_of(&side, 7),
				     seen_of(&side, 2), '\0'};

		assert_string_equal(seen, expected[i]);
	}
}

int main(void)
{
#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_a_table_that_is_off_is_passed),
		TEST(test_shares_of_rows_and_of_a_field),
		TEST(test_a_shared_table_is_never_truncated),
		TEST(test_a_changed_key_never_moves_a_row_across_a_share),
		TEST(test_scopes_of_a_comparison),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
