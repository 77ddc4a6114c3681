/* What a connection costs: bytes of the state for each record of its register,
 * memory of its owner while it loads, and requests and CPU while it is idle.
 * One way from an API of SYNOD_RECORDS records to SQLite. Prints its figures.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/digest.h"
#include "bench/api/internal.h"
#include "proto/limits.h"
#include "tests/e2e/api_rig.h"

enum { RECORD_BYTES_MAX = 200, GROWTH_BYTES_MAX = 16 << 20 };
/* Of one core, for the whole node with its heartbeats. */
enum { IDLE_PER_MILLE_MAX = 50 };
enum { PAGE_ROWS = 200, IDLE_POLLS = 4, EVERY_MS = 500, LOOK_MS = 50 };
/* The records were changed long ago, a second apart. */
#define FIRST_MS INT64_C(1600000000000)

/* -- the API: its records are computed, so that a million cost nothing ----- */
static int64_t count_records(void)
{
	return stage_setting("SYNOD_RECORDS", 10000);
}

/* Ids are as long as those of a large CRM, and in no order. */
static json_t *make_record(int64_t i)
{
	char id[24], time[CLOCK_TEXT_MAX], name[48], mail[48];

	(void)snprintf(id, sizeof id, "%010llx%08llx",
		       (unsigned long long)digest64_seed(&i, sizeof i, 1) >> 24,
		       (unsigned long long)i);
	(void)snprintf(name, sizeof name, "Customer %lld", (long long)i);
	(void)snprintf(mail, sizeof mail, "%lld@example.org", (long long)i);
	clock_format((FIRST_MS + i * 1000) * 1000, time);
	return json_pack("{sssssssssssssI}", "id", id, "updated_at", time,
			 "name", name, "mail", mail, "city", "Lisbon", "state",
			 "active", "points", (json_int_t)i);
}

static int64_t number_of(const struct exchange *x, const char *name)
{
	const char *text = exchange_query(x, name);
	return text ? strtoll(text, NULL, 10) : 0;
}

/* A token that is a plain number would have each page read twice. */
static void answer(struct mock *m, struct exchange *x)
{
	const int64_t n = count_records(), after = number_of(x, "after");
	int64_t i = (number_of(x, "since") - FIRST_MS + 999) / 1000;
	json_t *rows = json_array();

	for (i = i > after ? i : after;
	     i < n && json_array_size(rows) < PAGE_ROWS; i++)
		json_array_append_new(rows, make_record(i));
	m->truth.n_lists++;
	exchange_answer(
		x, 200,
		json_pack("{soso?}", "rows", rows, "next",
			  i < n ? json_sprintf("%lldth", (long long)i) : NULL));
}

/* -- measures -------------------------------------------------------------- */
struct meter {
	struct rig rig;
	struct stage *stage;
	struct mock *mock;
	int64_t state_bytes;
	int64_t own_bytes[STAGE_NODES], peak_bytes[STAGE_NODES];
};

static struct process_use use_of(struct meter *m, unsigned node)
{
	struct process_use use = {0};
	struct err e = {0};

	if (process_use(fleet_pid(m->stage->fleet, node), &use, &e))
		stage_fail(m->stage, "%s", e.text);
	return use;
}

/* The pages that the state of one node uses, however full they are. */
static int64_t state_bytes(struct meter *m)
{
	return acts_metric(m->stage, "synod_store_state_bytes") / STAGE_NODES;
}

static void define(struct meter *m, const char *key)
{
	stage_definef(
		m->stage,
		"synod: 1\nconnections:\n%s"
		"  api:\n"
		"    type: http\n"
		"    url: http://127.0.0.1:%u\n"
		"    tables:\n"
		"      item:\n"
		"        key: %s\n"
		"        version: updated_at\n"
		"        rows: rows\n"
		"        fields: { id: text, name: text, mail: text, "
		"city: text, state: text, points: int64 }\n"
		"        changes:\n"
		"          call: GET /item?since={since:ms}&after={page}\n"
		"          next: next\n"
		"          every: %dms\n"
		"syncs:\n  pair: { from: api, to: a, tables: [item], "
		"reconcile: off }\n",
		m->rig.a.yaml, mock_port(m->mock), key, EVERY_MS);
}

static void look_at_memory(struct meter *m)
{
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		const int64_t bytes = (int64_t)use_of(m, i).own_bytes;

		if (m->peak_bytes[i] < bytes)
			m->peak_bytes[i] = bytes;
	}
}

/* Whatever is written, each node keeps the tail of the log and the pages of one
 * transaction of the state, for all connections together. So the connection's
 * own is what its owner grows by beyond a node without a task. */
static void check_memory(struct meter *m, unsigned owner)
{
	const unsigned writer = stage_owner(m->stage, "pair/a/apply");
	int64_t grown[STAGE_NODES], shared = INT64_MAX;

	for (unsigned i = 0; i < STAGE_NODES; i++) {
		grown[i] = m->peak_bytes[i] - m->own_bytes[i];
		if (i != owner && i != writer && grown[i] < shared)
			shared = grown[i];
		print_message("memory: %s grew by %lld KiB%s%s\n",
			      fleet_name(m->stage->fleet, i),
			      (long long)grown[i] / 1024,
			      i == owner ? "; it reads the API" : "",
			      i == writer ? "; it writes the rows" : "");
	}
	assert_true(grown[owner] - shared <= GROWTH_BYTES_MAX);
	assert_in_range(shared, 0,
			LIMIT_RAFT_CACHE_BYTES +
				LIMIT_APPLY_WRITES *
					(size_t)sysconf(_SC_PAGESIZE));
}

/* A count would read the whole table at each look. */
static void watch_load(struct meter *m)
{
	struct side_link *link = link_dial(&m->rig.a);
	int64_t until = 0;

	for (int64_t n = 0, was = -1; n < count_records();) {
		if (n != was)
			until = stage_now_ms() + STAGE_WAIT_MS;
		was = n;
		stage_nap_until(m->stage, until, "only %lld rows arrive",
				(long long)n);
		stage_nap_ms(LOOK_MS);
		n = link_number(link,
				"SELECT coalesce(max(rowid), 0) FROM item");
		look_at_memory(m);
	}
	stage_wait_running(m->stage);
	assert_int_equal(link_number(link, "SELECT count(DISTINCT points) "
					   "FROM item"),
			 count_records());
	side_hang_up(link);
}

static void wait_requests(struct meter *m, int n)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	const int64_t wanted = mock_truth(m->mock).n_requests + n;

	while (mock_truth(m->mock).n_requests < wanted)
		stage_nap_until(m->stage, until, "the API is not polled");
}

static void check_idle(struct meter *m, unsigned owner)
{
	wait_requests(m, 3);
	const int64_t begin_ms = stage_now_ms();
	const uint64_t cpu_us = use_of(m, owner).cpu_us;
	wait_requests(m, IDLE_POLLS);
	const int64_t took_ms = stage_now_ms() - begin_ms;
	const int64_t per_mille =
		(int64_t)(use_of(m, owner).cpu_us - cpu_us) / took_ms;

	print_message("idle: %d requests in %lld ms, one every %d ms is "
		      "asked; the owner uses %.1f %% of a core\n",
		      IDLE_POLLS, (long long)took_ms, EVERY_MS,
		      (double)per_mille / 10);
	assert_true(took_ms > (int64_t)(IDLE_POLLS - 1) * EVERY_MS);
	assert_in_range(per_mille, 0, IDLE_PER_MILLE_MAX);
}

static void measure(const char *key)
{
	struct meter m = {.stage = &m.rig.stage};
	struct err e = {0};

	rig_open_with(&m.rig, SIDE_SQLITE, SIDE_SQLITE,
		      "outbound: { allow: [127.0.0.1] }\n");
	stage_wait_ready(m.stage);
	if (mock_open(&m.mock, &(struct mock_config){.dialect = answer}, &e))
		stage_fail(m.stage, "%s", e.text);
	link_once(&m.rig.a, "CREATE TABLE item (id text NOT NULL PRIMARY KEY, "
			    "name text, mail text, city text, state text, "
			    "points bigint)");
	m.state_bytes = state_bytes(&m);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		m.own_bytes[i] = (int64_t)use_of(&m, i).own_bytes;

	const int64_t begin_ms = stage_now_ms();
	define(&m, key);
	watch_load(&m);
	print_message("key %s: %lld records in %lld ms and %lld requests\n",
		      key, (long long)count_records(),
		      (long long)(stage_now_ms() - begin_ms),
		      (long long)mock_truth(m.mock).n_requests);

	const unsigned owner = stage_owner(m.stage, API_TASK);
	check_idle(&m, owner);
	const int64_t bytes =
		(state_bytes(&m) - m.state_bytes) / count_records();
	print_message("state: %lld bytes a record\n", (long long)bytes);
	assert_in_range(bytes, 1, RECORD_BYTES_MAX);
	check_memory(&m, owner);
	rig_finish(&m.rig);
	mock_close(m.mock);
}

static void test_id_as_key_costs_little(void **state)
{
	measure("id");
}

static void test_own_key_costs_little(void **state)
{
	measure("{ new: uuid, name: id }");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_id_as_key_costs_little),
		cmocka_unit_test(test_own_key_costs_little),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.api_cost", tests, NULL, NULL);
}
