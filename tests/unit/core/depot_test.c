#include "cluster/core/storage/depot.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"
#include "depot_audit.h"
#include "ledger_rig.h"
#include "tests/unit/unit.h"

enum { WEST = 1, EAST = 2 }; /* captures */

static const char content[] = "all of a large value";
enum { SIZE = sizeof content };

struct fixture {
	struct map *map;
	struct kv kv;
	struct depot depot;
	uint8_t digest[FINGERPRINT_BYTES];
};

static void begin(struct fixture *f)
{
	*f = (struct fixture){.map = map_new()};
	f->kv = kv_mem(f->map);
	fingerprint(content, SIZE, f->digest);
}

static void end(struct fixture *f)
{
	assert_null(depot_audit(&f->kv, &f->depot));
	map_free(f->map);
}

static bool bring(struct fixture *f, uint32_t task_id, size_t at, size_t len)
{
	Synod__Command__Cargo c;

	synod__command__cargo__init(&c);
	c.task_id = task_id;
	c.digest = (ProtobufCBinaryData){sizeof f->digest, f->digest};
	c.size = SIZE;
	c.at = at;
	c.data = (ProtobufCBinaryData){len, (uint8_t *)(uintptr_t)content + at};
	return depot_take(&f->depot, &f->kv, &c);
}

static struct bytes name(const struct fixture *f)
{
	return (struct bytes){f->digest, sizeof f->digest};
}

static void test_pieces_make_a_value(void **state)
{
	struct fixture f;
	uint8_t got[SIZE];

	begin(&f);
	assert_true(bring(&f, WEST, 0, 8));
	assert_true(bring(&f, WEST, 0, 8)); /* again */
	assert_false(depot_has(&f.kv, name(&f)));
	assert_false(depot_read(&f.kv, f.digest, SIZE, got));
	assert_false(bring(&f, WEST, 10, 4)); /* one in between is missing */
	assert_true(bring(&f, WEST, 4, SIZE - 4));
	assert_true(depot_has(&f.kv, name(&f)));
	assert_true(depot_read(&f.kv, f.digest, SIZE, got));
	assert_memory_equal(got, content, SIZE);
	assert_int_equal(f.depot.bytes, SIZE);
	end(&f);
}

/* Who read the row before us was killed. */
static void test_another_task_goes_on_with_a_value(void **state)
{
	struct fixture f;
	uint64_t size;

	begin(&f);
	bring(&f, WEST, 0, 8);
	assert_int_equal(depot_bytes(&f.kv, f.digest, &size), 8);
	assert_true(bring(&f, EAST, 8, SIZE - 8));
	depot_release(&f.depot, &f.kv, WEST);
	assert_true(depot_has(&f.kv, name(&f)));
	end(&f);
}

static void test_a_value_goes_when_nobody_names_it(void **state)
{
	struct fixture f;

	begin(&f);
	bring(&f, WEST, 0, SIZE);
	depot_pin(&f.depot, &f.kv, 7, name(&f));
	depot_release(&f.depot, &f.kv, WEST);
	depot_forget(&f.depot, &f.kv, 6);
	assert_int_equal(f.depot.n, 1);
	depot_forget(&f.depot, &f.kv, 7);
	assert_int_equal(f.depot.n, 0);
	assert_int_equal(f.depot.bytes, 0);
	assert_int_equal(map_count(f.map), 0);
	end(&f);
}

static void test_a_letter_retains_the_large_value_of_its_old_row(void **state)
{
	const struct value old = {.state = VALUE_SET,
				  .type = VALUE_BYTES,
				  .bytes = {(const uint8_t *)content, SIZE}};
	struct value *named = cargo_take(NULL, &old, 1, 0);
	struct value_buf values = {0}, origin = {0}, change = {0};
	struct ledger_watch watch;
	struct fixture f;
	struct rig r;

	value_write(&values, named);
	origin_keep(&origin,
		    &(struct origin_kept){
			    1, &(struct change_origin){
				       .old = value_buf_view(&values)}});
	change_encode(&change, &(struct change_row){.op = CHANGE_TRUNCATE,
						    .table_id = 1});
	rig_init(&r, 2);
	memory_load(&r.ledger, &r.kv);
	begin(&f);
	bring(&f, WEST, 0, SIZE);
	const struct kv *kv = ledger_watch(&watch, &f.depot, &f.kv);

	letter_put(&r.ledger, kv,
		   &(struct ledger_letter){.id = 1,
					   .change = value_buf_view(&change),
					   .origin = value_buf_view(&origin)});
	depot_release(&f.depot, &f.kv, WEST);

	assert_true(depot_has(&f.kv, name(&f)));
	letter_remove(&r.ledger, kv, 1);
	assert_int_equal(f.depot.n, 0);
	end(&f);
	rig_free(&r);
	free(named);
	value_buf_free(&values);
	value_buf_free(&origin);
	value_buf_free(&change);
}

static void test_a_batch_that_names_what_is_not_there_is_void(void **state)
{
	struct rig r;
	uint8_t digest[FINGERPRINT_BYTES] = {1}, to = 1;
	Synod__Command__Batch b;

	rig_init(&r, 2);
	rig_start(&r);
	r.index++;
	synod__command__batch__init(&b);
	b.task_id = WEST;
	b.epoch = rig_epoch(&r, WEST);
	b.to = (ProtobufCBinaryData){1, &to};
	b.cargo = (ProtobufCBinaryData){sizeof digest, digest};
	struct ledger_world w = rig_world(&r);
	assert_false(ledger_batch(&r.ledger, &w, &b));
	assert_int_equal(ledger_position(&r.kv, WEST).len, 0);
	b.cargo.len = 0;
	r.index++;
	w = rig_world(&r);
	assert_true(ledger_batch(&r.ledger, &w, &b));
	ledger_flush(&r.ledger, &r.kv);
	rig_free(&r);
}

/* Both had one letter: what a removed task had brought stayed for ever. */
static void test_tasks_are_found_behind_a_row_that_is_unread(void **state)
{
	struct key unread = key_of_u32(KEY_UNREAD, WEST);
	struct fixture f;
	uint32_t id = 0;

	begin(&f);
	key_u32(&unread, 1);
	f.kv.put(f.kv.ctx, key_bytes(&unread), name(&f));
	assert_true(bring(&f, EAST, 0, SIZE));

	assert_true(depot_next_task(&f.kv, 0, &id));

	assert_int_equal(id, EAST);
	end(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_pieces_make_a_value),
		cmocka_unit_test(
			test_tasks_are_found_behind_a_row_that_is_unread),
		cmocka_unit_test(test_another_task_goes_on_with_a_value),
		cmocka_unit_test(test_a_value_goes_when_nobody_names_it),
		cmocka_unit_test(
			test_a_letter_retains_the_large_value_of_its_old_row),
		cmocka_unit_test(
			test_a_batch_that_names_what_is_not_there_is_void),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
