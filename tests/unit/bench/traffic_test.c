#include "bench/traffic.h"

#include "tests/unit/unit.h"

struct talk {
	struct traffic traffic;
	struct traffic_counts counts;
};

/* One byte at a time, which splits every header. */
static void feed(struct talk *t, enum traffic_sender sender,
		 const uint8_t *data, size_t len)
{
	for (size_t i = 0; i < len; i++)
		traffic_read(&t->traffic, sender, (struct bytes){data + i, 1},
			     &t->counts);
}

/* One message for each type. The body looks like an error. */
static void pg_send(struct talk *t, enum traffic_sender sender,
		    const char *types)
{
	for (; *types; types++) {
		const uint8_t message[] = {(uint8_t)*types, 0, 0, 0, 6, 'E', 0};

		feed(t, sender, message, sizeof message);
	}
}

static void pg_exchange(struct talk *t, const char *requests,
			const char *responses)
{
	pg_send(t, TRAFFIC_CLIENT, requests);
	pg_send(t, TRAFFIC_SERVER, responses);
}

static struct talk pg_connect(void)
{
	static const uint8_t tls[] = {0, 0, 0, 8, 4, 210, 22, 47};
	static const uint8_t startup[] = {0, 0, 0, 9, 0, 3, 0, 0, 0};
	struct talk t = {.traffic.protocol = TRAFFIC_POSTGRES};

	feed(&t, TRAFFIC_CLIENT, tls, sizeof tls);
	feed(&t, TRAFFIC_SERVER, (const uint8_t *)"N", 1);
	feed(&t, TRAFFIC_CLIENT, startup, sizeof startup);
	pg_send(&t, TRAFFIC_SERVER, "RSKZ");
	return t;
}

static void my_send(struct talk *t, enum traffic_sender sender,
		    uint8_t sequence, uint8_t first)
{
	const uint8_t packet[] = {2, 0, 0, sequence, first, 0xff};

	feed(t, sender, packet, sizeof packet);
}

static void test_traffic_counts_a_pipeline_as_one_round_trip(void **state)
{
	struct talk t = pg_connect();

	pg_exchange(&t, "PBEBE", "12C");
	pg_exchange(&t, "BES", "2C2CZ");
	assert_int_equal(t.counts.n_round_trips, 1);
	pg_exchange(&t, "BEH", "2C");
	pg_exchange(&t, "S", "Z");
	pg_exchange(&t, "Q", "CTDCZ");
	assert_int_equal(t.counts.n_round_trips, 4);
	assert_int_equal(t.counts.n_statements, 6);
	assert_int_equal(t.counts.n_errors, 0);
}

static void test_traffic_goes_on_after_an_error_and_a_copy(void **state)
{
	struct talk t = pg_connect();

	pg_exchange(&t, "BEBE", "2E");
	pg_exchange(&t, "BES", "Z");
	pg_exchange(&t, "PBES", "12G");
	pg_exchange(&t, "ddcS", "CZ");
	pg_exchange(&t, "Q", "CZ");
	assert_int_equal(t.counts.n_round_trips, 5);
	assert_int_equal(t.counts.n_statements, 3);
	assert_int_equal(t.counts.n_errors, 1);
	pg_exchange(&t, "Q", "WdE");
	assert_true(t.traffic.is_stream);
	assert_int_equal(t.counts.n_errors, 1);
}

static void test_traffic_follows_mariadb(void **state)
{
	struct talk t = {.traffic.protocol = TRAFFIC_MARIADB};

	my_send(&t, TRAFFIC_SERVER, 0, 10);
	/* The login can start like the command that starts a stream. */
	my_send(&t, TRAFFIC_CLIENT, 1, 0x12);
	my_send(&t, TRAFFIC_SERVER, 2, 0);
	my_send(&t, TRAFFIC_CLIENT, 0, 3);
	my_send(&t, TRAFFIC_CLIENT, 0, 3);
	my_send(&t, TRAFFIC_SERVER, 1, 0);
	my_send(&t, TRAFFIC_SERVER, 1, 0xff);
	assert_int_equal(t.counts.n_round_trips, 2);
	assert_int_equal(t.counts.n_errors, 1);
	assert_false(t.traffic.is_stream);
	my_send(&t, TRAFFIC_CLIENT, 0, 0x12);
	assert_true(t.traffic.is_stream);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_traffic_counts_a_pipeline_as_one_round_trip),
		cmocka_unit_test(
			test_traffic_goes_on_after_an_error_and_a_copy),
		cmocka_unit_test(test_traffic_follows_mariadb),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
