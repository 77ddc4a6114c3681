/* How long the cache of natural keys keeps an answer. */
#include "connectors/common/adapter/lookup.h"

#include "tests/unit/unit.h"

#define SECOND_US 1000000LL

/* A table with one record, which has the code EUR. */
struct currencies {
	const char *id;
	int64_t now_us, listing_us;
	int n_listings;
};

static int64_t read_clock(void *ctx)
{
	return ((struct currencies *)ctx)->now_us;
}

static int list_currencies(void *ctx, const struct service_call *call,
			   struct bytes cursor, struct service_page *out,
			   struct err *e)
{
	struct currencies *t = ctx;
	struct service_record *r = arena_zero(call->arena, 1, sizeof *r);
	struct value *values = arena_zero(call->arena, 2, sizeof *values);

	values[1] = (struct value){.state = VALUE_SET,
				   .type = VALUE_TEXT,
				   .bytes = bytes_of_text("EUR")};
	*r = (struct service_record){.state = RECORD_WHOLE,
				     .id = bytes_of_text(t->id),
				     .values = values};
	*out = (struct service_page){.records = r, .n = 1, .is_last = true};
	t->now_us += t->listing_us;
	t->n_listings++;
	return 1;
}

static void expect_id(struct lookup *l, const char *id)
{
	const struct service_reference reference = {.by = 1, .is_lookup = true};
	struct bytes item = bytes_of_text("EUR");
	struct arena arena;

	arena_init(&arena, 4096);
	lookup_expire(l);
	assert_int_equal(lookup_id(l, &reference, &item, &arena, NULL),
			 LOOKUP_FOUND);
	assert_int_equal(bytes_compare(item, bytes_of_text(id)), 0);
	arena_free(&arena);
}

/* The code moves to another record, which is noticed between two times. */
static void expect_refresh(int64_t listing_s, int64_t from_s, int64_t to_s)
{
	struct currencies t = {.id = "1", .listing_us = listing_s * SECOND_US};
	const struct service_table table = {.can_list = true};
	const struct service service = {.ctx = &t,
					.tables = &table,
					.n_tables = 1,
					.now_us = read_clock,
					.list = list_currencies};
	struct lookup l = {.service = &service};

	expect_id(&l, "1");
	t.id = "2";
	t.now_us = from_s * SECOND_US;
	expect_id(&l, "1");
	assert_int_equal(t.n_listings, 1);
	t.now_us = to_s * SECOND_US;
	expect_id(&l, "2");
	lookup_clear(&l);
}

static void test_moved_natural_key_is_noticed_within_a_minute(void **state)
{
	expect_refresh(0, 59, 60);
}

static void test_slow_listing_is_kept_longer(void **state)
{
	expect_refresh(100, 999, 1000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_moved_natural_key_is_noticed_within_a_minute),
		cmocka_unit_test(test_slow_listing_is_kept_longer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
