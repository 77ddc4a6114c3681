/* Apply: a change of a row's key is written as one, and not as a row that goes
 * and another that comes. */
#include "apply_rig.h"

#include "cluster/core/control/command.h"
#include "proto/definition_types.h"
#include "proto/level.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* One row of a log entry: from, or to, or both: a change of the key. */
struct moved {
	int64_t from, to;
	bool tells_heir;
};

static struct bytes key_of(struct value_buf *buf, int64_t n)
{
	const struct value v = int_value(n);

	buf->len = 0;
	change_key(buf, &v, 1);
	return (struct bytes){buf->data, buf->len};
}

static void add(struct change_writer *w, const struct moved *m)
{
	struct value_buf from = {0}, to = {0};
	const struct value values[2] = {int_value(m->to),
					{.state = VALUE_NULL}};
	struct bytes heir = key_of(&to, m->to);

	if (m->from)
		change_add(w,
			   &(struct change_row){
				   .op = CHANGE_DELETE,
				   .table_id = RIG_TWO_WAY,
				   .key = key_of(&from, m->from),
				   .is_key_changed = m->to != 0,
				   .heir = m->tells_heir ? heir
							 : (struct bytes){0}});
	if (m->to && m->to < 100)
		change_add(w, &(struct change_row){.op = CHANGE_PUT,
						   .table_id = RIG_TWO_WAY,
						   .key = heir,
						   .values = values,
						   .n_values = 2,
						   .is_key_changed = m->from});
	value_buf_free(&from);
	value_buf_free(&to);
}

/* Entry 3. A row that went to a key from 100 on comes without the other half.
 */
static void move(struct rig *r, const struct moved *list, size_t n)
{
	struct change_writer w;

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 500);
	for (size_t i = 0; i < n; i++)
		add(&w, &list[i]);
	change_end(&w);
	value_buf_put(&r->log[3].changes, w.buf.data, w.buf.len);
	change_writer_free(&w);
	r->log[3].is_there = true;
	if (r->decided < 3)
		r->decided = 3;
	rig_steps(r, 5);
	assert_int_equal(r->applied, 3);
}

/* Row i of the group that was written. */
static void assert_row(const struct rig *r, size_t i, enum change_op op,
		       int64_t key)
{
	const struct change *c = &r->last.rows[i].change;
	struct value v;

	assert_true(i < r->last.n);
	assert_int_equal(c->op, op);
	assert_int_equal(change_key_values(c->key, &v, 1), 1);
	assert_int_equal(v.i64, key);
	if (op != CHANGE_MOVE)
		return;
	assert_true(c->is_key_changed);
	assert_int_equal(change_key_values(c->old_key, &v, 1), 1);
	assert_int_equal(v.i64, 1);
}

static void test_row_gets_its_new_key(void **state)
{
	struct rig *r = *state;
	const struct moved list[] = {{1, 9, true}, {0, 5, false}};

	move(r, list, 2);
	assert_int_equal(r->last.n, 3);
	assert_row(r, 0, CHANGE_MOVE, 9);
	assert_row(r, 1, CHANGE_PUT, 9);
	assert_row(r, 2, CHANGE_PUT, 5);
}

static void test_halves_of_an_older_entry_stand_side_by_side(void **state)
{
	struct rig *r = *state;
	const struct moved list[] = {{1, 9, false}};

	move(r, list, 1);
	assert_row(r, 0, CHANGE_MOVE, 9);
	assert_row(r, 1, CHANGE_PUT, 9);
}

/* The other one may be there: the target looks. */
static void test_half_that_comes_alone_names_its_heir(void **state)
{
	struct rig *r = *state;
	const struct moved list[] = {{1, 109, true}};

	move(r, list, 1);
	assert_row(r, 0, CHANGE_DELETE, 1);
	assert_true(r->last.rows[0].change.heir.len > 0);
}

static void test_half_whose_heir_is_parked_waits_for_it(void **state)
{
	struct rig *r = *state;
	const struct moved list[] = {{1, 109, true}};

	rig_park(r, 109);
	move(r, list, 1);
	assert_row(r, 0, CHANGE_MOVE, 109);
}

/* The row as it was when its key changed may refer to the old one. */
static void test_half_that_is_written_over_is_left_out(void **state)
{
	struct rig *r = *state;
	const struct moved list[] = {
		{1, 9, true}, {0, 5, false}, {0, 9, false}};

	move(r, list, 3);
	assert_int_equal(r->last.n, 3);
	assert_row(r, 0, CHANGE_MOVE, 9);
	assert_row(r, 1, CHANGE_PUT, 5);
	assert_row(r, 2, CHANGE_PUT, 9);
}

static void test_half_stays_if_a_partial_key_change_needs_it(void **state)
{
	struct rig *r = *state;
	const struct value values[2] = {int_value(5),
					{.state = VALUE_UNCHANGED}};
	struct value_buf from = {0}, to = {0};
	struct change_writer w;

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 500);
	add(&w, &(struct moved){1, 9, true});
	change_add(&w, &(struct change_row){.op = CHANGE_MOVE,
					    .table_id = RIG_TWO_WAY,
					    .old_key = key_of(&from, 9),
					    .key = key_of(&to, 5),
					    .values = values,
					    .n_values = 2});
	change_end(&w);
	value_buf_put(&r->log[3].changes, w.buf.data, w.buf.len);
	change_writer_free(&w);
	value_buf_free(&from);
	value_buf_free(&to);

	move(r, &(struct moved){0, 9, false}, 1);

	assert_int_equal(r->last.n, 4);
	assert_row(r, 1, CHANGE_PUT, 9);
}

static int is_referred(struct apply_handle *h, const struct connector_table *t,
		       struct err *e)
{
	return 0;
}

/* Under its old key it could go along with others, and nobody would find it. */
static void test_row_whose_new_key_has_to_wait_leaves_the_old_one(void **state)
{
	struct rig *r = *state;
	struct change_writer w;
	const struct moved to = {1, 9, true};

	r->connector.apply.references.is_referenced = is_referred;
	r->spec.level = LEVEL_NOW;
	r->orphan_key = 9;
	r->parent_key = 77;
	r->tells_all = true;
	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 500);
	add(&w, &to);
	change_end(&w);
	value_buf_put(&r->log[3].changes, w.buf.data, w.buf.len);
	change_writer_free(&w);
	r->log[3].is_there = true;
	r->decided = 3;
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 1);
	rig_park(r, 9);
	rig_fate(r, 0, 4);
	rig_steps(r, 5);
	assert_int_equal(r->applied, 3);
	assert_int_equal(r->last.n, 1);
	assert_row(r, 0, CHANGE_DELETE, 1);
}

/* Entry 3, of such a source: row 7 goes, and is there again. */
static void replace(struct rig *r, const char *type)
{
	Synod__Definition__Connection *source =
		(void *)(uintptr_t)catalog_connection(r->catalog, RIG_SOURCE);
	char *own_type = source->type;
	struct value_buf key = {0};
	struct change_writer w;
	const struct value values[2] = {int_value(7), {.state = VALUE_NULL}};
	struct change_row row = {.op = CHANGE_DELETE,
				 .table_id = RIG_TWO_WAY,
				 .key = key_of(&key, 7)};

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 500);
	change_add(&w, &row);
	row.op = CHANGE_PUT;
	row.values = values;
	row.n_values = 2;
	row.is_insert = true;
	change_add(&w, &row);
	change_end(&w);
	value_buf_put(&r->log[3].changes, w.buf.data, w.buf.len);
	change_writer_free(&w);
	value_buf_free(&key);
	r->log[3].is_there = true;
	r->decided = 3;
	source->type = command_text(type);
	rig_steps(r, 5);
	source->type = own_type;
	assert_int_equal(r->applied, 3);
}

/* What others let refer to it stays. */
static void test_row_that_is_there_again_is_not_deleted(void **state)
{
	struct rig *r = *state;

	replace(r, "postgresql");
	assert_int_equal(r->last.n, 1);
	assert_row(r, 0, CHANGE_PUT, 7);
}

/* Its rows that referred to it are gone, and it says nothing of them. */
static void test_what_a_silent_source_lost_goes_here_too(void **state)
{
	struct rig *r = *state;

	replace(r, "mariadb");
	assert_int_equal(r->last.n, 2);
	assert_row(r, 0, CHANGE_DELETE, 7);
	assert_row(r, 1, CHANGE_PUT, 7);
}

/* Somebody changed it here under its old key. */
static void test_row_that_moves_is_left_for_now(void **state)
{
	struct rig *r = *state;
	const struct moved list[] = {{1, 9, true}};

	r->overtaken_key = 1;
	r->decided = 9; /* there is more behind it */
	move(r, list, 1);
	assert_int_equal(r->last.n, 1);
	assert_row(r, 0, CHANGE_PUT, 9);
	assert_int_not_equal(r->mark.len, 0);
}

/* Somebody else wrote it under its old key since: what refers to it there has
 * to find it. */
static void test_row_that_comes_back_does_not_move(void **state)
{
	struct rig *r = *state;
	const struct moved list[] = {{1, 9, true}, {0, 1, false}};
	Synod__Definition__Connection *source =
		(void *)(uintptr_t)catalog_connection(r->catalog, RIG_SOURCE);
	char *own_type = source->type;

	source->type = command_text("postgresql");
	move(r, list, 2);
	source->type = own_type;
	assert_int_equal(r->last.n, 2);
	assert_row(r, 0, CHANGE_PUT, 9);
	assert_row(r, 1, CHANGE_PUT, 1);
}

static int is_bound(struct apply_handle *h, const struct connector_table *t,
		    struct err *e)
{
	return 1;
}

/* The source would not tell that what refers to the row went along. */
static void test_row_with_others_moves_at_once(void **state)
{
	struct rig *r = *state;
	const struct moved list[] = {{1, 9, true}};
	Synod__Definition__Connection *source =
		(void *)(uintptr_t)catalog_connection(r->catalog, RIG_SOURCE);
	char *own_type = source->type;

	source->type = command_text("mariadb");
	r->connector.apply.references.is_referenced = is_bound;
	r->overtaken_key = 1;
	r->decided = 9;
	move(r, list, 1);
	source->type = own_type;
	assert_row(r, 0, CHANGE_MOVE, 9);
	assert_int_equal(r->mark.len, 0);
}

/* Somebody deleted the row of the new key here. */
static void test_row_does_not_move_in_place_of_one_that_stays(void **state)
{
	struct rig *r = *state;
	const struct moved list[] = {{1, 9, true}};

	r->overtaken_key = 9;
	r->decided = 9;
	move(r, list, 1);
	assert_int_equal(r->last.n, 1);
	assert_row(r, 0, CHANGE_DELETE, 1);
	assert_int_not_equal(r->mark.len, 0);
}

/* It may refer to the row that moves, and would be another one by the time that
 * its DELETE comes again. */
static void test_a_delete_beside_a_new_key_is_written(void **state)
{
	static const struct moved rows[] = {{.from = 5},
					    {1, 8, .tells_heir = true}};
	struct rig *r = *state;

	r->newer_key = 5;
	move(r, rows, 2);
	assert_row(r, 0, CHANGE_DELETE, 5);
	assert_row(r, 1, CHANGE_MOVE, 8);
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, rig_setup_two_way, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_row_gets_its_new_key),
		TEST(test_halves_of_an_older_entry_stand_side_by_side),
		TEST(test_half_that_comes_alone_names_its_heir),
		TEST(test_half_whose_heir_is_parked_waits_for_it),
		TEST(test_half_stays_if_a_partial_key_change_needs_it),
		TEST(test_half_that_is_written_over_is_left_out),
		TEST(test_row_whose_new_key_has_to_wait_leaves_the_old_one),
		TEST(test_row_that_is_there_again_is_not_deleted),
		TEST(test_what_a_silent_source_lost_goes_here_too),
		TEST(test_row_that_moves_is_left_for_now),
		TEST(test_row_that_comes_back_does_not_move),
		TEST(test_row_with_others_moves_at_once),
		TEST(test_row_does_not_move_in_place_of_one_that_stays),
		TEST(test_a_delete_beside_a_new_key_is_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
