/* Parallel apply against a real server: what is committed is always a prefix of
 * the group, and whatever goes wrong ends on the serial path. */
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/metrics.h"
#include "base/rng.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/postgres/apply_parallel.h"

enum { ENTRY = 100, ENTRIES = 4, ROWS = ENTRY * ENTRIES };

static const char TABLE[] = "create table t(id bigint primary key, a text)";
static const char TRANSACTIONS[] = "select count(distinct xmin::text) from t";

static struct metric series[METER__N];
static struct meter_board board;

/* Table t, and table u if the statements create it. */
static void open_with(const char *name, const char *sql, const char *sessions)
{
	for (size_t i = 0; i < METER__N; i++) {
		atomic_store(&series[i].value, 0);
		series[i].kind =
			i == METER_SESSIONS ? METRIC_GAUGE : METRIC_COUNTER;
		board.of[i] = &series[i];
	}
	rig_open_with(&sink.target, name, sql)->is_two_way = sink.may_mark;
	if (strstr(sql, "table u("))
		rig_plan(&sink.target, 2, "u", false)->is_two_way = false;
	rig_option(&sink.target, "apply_sessions", sessions);
	sink.target.target.meters = &board;
	sink_must(sink_open_apply(10, &sink.apply));
}

static void expect_count(enum meter which, int64_t n)
{
	assert_int_equal(metric_get(&series[which]), n);
}

/* -- groups ---------------------------------------------------------------- */
struct change_of_test {
	uint32_t table;
	enum change_op op;
	bool is_insert;
	int64_t id;
	char a[16];
};
static struct change_of_test changes[ROWS];

/* Rows of t with the keys from `first` on, and distinct values. */
static void fill(int64_t first, const char *prefix)
{
	for (int i = 0; i < ROWS; i++) {
		changes[i] = (struct change_of_test){.table = 1,
						     .op = CHANGE_PUT,
						     .is_insert = true,
						     .id = first + i};
		(void)snprintf(changes[i].a, sizeof changes[i].a, "%.4s%d",
			       prefix, i);
	}
}

static void put(int at, int64_t id, const char *a)
{
	changes[at].id = id;
	changes[at].is_insert = false;
	changes[at].op = a ? CHANGE_PUT : CHANGE_DELETE;
	(void)snprintf(changes[at].a, sizeof changes[at].a, "%.15s",
		       a ? a : "");
}

struct call {
	struct change_writer writer;
	struct rig_group group;
	size_t entry_rows;
	int error;
};

/* The changes as a group. The target counts as slow and near, so that the
 * speed of the machine does not decide whether the group is split. */
static void prepare(struct call *c)
{
	const size_t entry = c->entry_rows ? c->entry_rows : ENTRY;

	sink_begin(&c->writer);
	for (int i = 0; i < ROWS; i++) {
		const struct value values[] = {sink_int(changes[i].id),
					       sink_text(changes[i].a)};

		sink_add_values(&c->writer, changes[i].table, changes[i].op,
				values, 2);
	}
	change_end(&c->writer);
	rig_group(&sink.target, value_buf_view(&c->writer.buf), true,
		  &c->group);
	for (size_t i = 0; i < ROWS; i++) {
		c->group.rows[i].index = sink.applied + 1 + i / entry;
		c->group.rows[i].change.is_insert = changes[i].is_insert;
		c->group.rows[i].is_end = (i + 1) % entry == 0;
	}
	c->group.group.from_index = sink.applied;
	c->group.group.to_index = sink.applied + ROWS / entry;
	sink.apply->parallel->pace = (struct pg_pace){{1000000, 1000000}};
	sink.apply->parallel->round_trip_us = 1;
	sink.apply->parallel->n_serial = 0;
}

static void *run(void *ctx)
{
	struct call *c = ctx;

	apply_rejects_clear(&sink.rejects);
	c->error = connector_postgres.apply.submit(sink.apply, &c->group.group,
						   &sink.rejects, &sink.why);
	if (!c->error)
		sink.applied = c->group.group.to_index;
	free(c->group.rows);
	change_writer_free(&c->writer);
	return NULL;
}

static int write_changes(void)
{
	struct call c = {0};

	prepare(&c);
	run(&c);
	return c.error;
}

static void await_text(const char *sql, const char *text)
{
	const int64_t until_ms = rig_now_ms() + RIG_WAIT_MS;

	while (strcmp(rig_text(&sink.target, sql), text) != 0)
		assert_true(rig_now_ms() < until_ms);
}

/* -- when all goes well ---------------------------------------------------- */
static void test_a_key_in_several_parts_ends_as_its_last_change(void **state)
{
	open_with("keys", TABLE, "4");
	fill(1, "a");
	put(150, 1, "second");
	put(250, 2, NULL);
	put(350, 1, "last");
	put(351, 101, NULL);
	sink_must(write_changes());
	sink_expect(TRANSACTIONS, "4");
	sink_expect("select a from t where id = 1", "last");
	sink_expect("select count(*) from t where id in (2, 101)", "0");
	sink_expect("select count(*) from t", "394");
	sink_expect_checkpoint("4");
	expect_count(METER_GROUPS_PARALLEL, 1);
	expect_count(METER_SESSIONS, 4);
	sink_close();
}

static void test_foreign_keys_and_unique_values_are_awaited(void **state)
{
	open_with("parents",
		  "create table t(id bigint primary key, a text unique); "
		  "create table u(id bigint primary key, a text references "
		  "t(a)); insert into t values (900, 'old'); insert into u "
		  "values (900, 'old')",
		  "4");
	fill(1, "a");
	put(110, 1, "a5");
	changes[110].table = 2;
	/* These release unknown values, so all later inserts must wait. */
	put(297, 900, NULL);
	changes[297].table = 2;
	put(298, 900, NULL);
	put(299, 7, "free");
	put(310, 901, "a6");
	sink_must(write_changes());
	expect_count(METER_GROUPS_PARALLEL, 1);
	sink_expect("select string_agg(a, ',') from u", "a5");
	sink_expect("select id from t where a = 'a6'", "901");
	sink_close();
}

static void test_the_checkpoint_schema_may_have_quotes(void **state)
{
	open_with("quotes", TABLE, "4");
	rig_option(&sink.target, "schema", "it's \"ours\"");
	sink_reopen(11);
	fill(1, "a");
	sink_must(write_changes());
	sink_expect(TRANSACTIONS, "4");
	expect_count(METER_GROUPS_PARALLEL, 1);
	sink_close();
}

static void test_one_entry_asks_for_more(void **state)
{
	struct call c = {.entry_rows = ROWS};

	open_with("entry", TABLE, "4");
	expect_count(METER_SESSIONS, 1);
	fill(1, "a");
	prepare(&c);
	run(&c);
	sink_must(c.error);
	sink_expect(TRANSACTIONS, "1");
	expect_count(METER_SESSIONS, 4);
	sink_close();
}

/* -- when it is not used --------------------------------------------------- */
static void expect_serial(enum meter why, const char *n_transactions)
{
	char sql[128];

	fill(1, "a");
	sink_must(write_changes());
	/* Each check connects, and the previous one may not have exited yet. */
	(void)snprintf(sql, sizeof sql, "alter role %.64s connection limit -1",
		       sink.target.user);
	postgres_rig_super(&sink.target, sql);
	sink_expect(TRANSACTIONS, n_transactions);
	sink_expect("select count(*) from t", "400");
	sink_expect_checkpoint("4");
	expect_count(why, 1);
	expect_count(METER_GROUPS_PARALLEL, 0);
	expect_count(METER_SESSIONS, 1);
	sink_close();
}

static void test_the_reason_for_a_serial_write_is_counted(void **state)
{
	open_with("off", TABLE, "1");
	expect_serial(METER_GROUPS_ONE_SESSION, "1");

	sink.may_mark = true;
	open_with("both_ways", TABLE, "4");
	sink.may_mark = false;
	expect_serial(METER_GROUPS_CAPTURED, "1");

	open_with("triggered",
		  "create table t(id bigint primary key, a text); create "
		  "function f() returns trigger language plpgsql as $$ begin "
		  "return new; end $$; create trigger f before insert on t for "
		  "each row execute function f()",
		  "4");
	expect_serial(METER_GROUPS_DEPENDENT, "1");

	open_with("crowded", TABLE, "4");
	postgres_rig_super(&sink.target,
			   "alter role role_crowded connection limit 3");
	expect_serial(METER_GROUPS_NO_CONNECTION, "1");
}

/* A capture must see the checkpoint before the rows, as in the first part. */
static void test_a_published_checkpoint_stays_first(void **state)
{
	open_with("published", TABLE, "4");
	rig_run(&sink.target,
		"create publication p for table synod.checkpoint");
	expect_serial(METER_GROUPS_CAPTURED, "2");

	open_with("all_published", TABLE, "4");
	postgres_rig_super(&sink.target, "create publication p for all tables");
	expect_serial(METER_GROUPS_CAPTURED, "2");
}

#define FUNCTION                                                          \
	"create function f() returns trigger language plpgsql as 'begin " \
	"return new; end'; "

/* Only the first part, which is an ordinary transaction, is committed. After
 * the reconnect, the side effect is known and stops nothing. */
static void test_a_new_side_effect_reopens_the_target(void **state)
{
	static const char *const cases[][3] = {
		{"new_trigger", TABLE,
		 FUNCTION "create trigger f before insert on t for each row "
			  "execute function f()"},
		{"new_rule", TABLE,
		 "create rule r as on delete to t do also notify deleted"},
		{"new_cascade", TABLE,
		 "create table c(id bigint references t on delete cascade)"},
		{"new_update",
		 "create table t(id bigint primary key, a text unique)",
		 "create table c(a text references t(a) on update cascade)"},
		{"new_leaf",
		 "create table t(id bigint primary key, a text) partition by "
		 "range (id); create table p partition of t default",
		 FUNCTION "create trigger f before insert on p for each row "
			  "execute function f()"},
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		open_with(cases[i][0], cases[i][1], "4");
		fill(1, "a");
		sink_must(write_changes());
		expect_count(METER_GROUPS_PARALLEL, 1);
		rig_run(&sink.target, cases[i][2]);
		fill(1001, "b");
		assert_int_equal(write_changes(), ERR_CLOSED);
		sink_reopen(10);
		assert_int_equal(sink.applied, 5);
		sink_expect("select count(*) from t", "500");
		fill(2001, "c");
		sink_must(write_changes());
		expect_count(METER_GROUPS_ROLLED_BACK, 0);
		sink_close();
	}
}

/* -- when something goes wrong --------------------------------------------- */
static const char CHECKED[] =
	"create table t(id bigint primary key, a text check (a <> 'bad'))";

static void test_a_rejected_row_in_the_first_part_undoes_all(void **state)
{
	open_with("first", CHECKED, "4");
	fill(1, "a");
	put(5, 6, "bad");
	assert_int_equal(write_changes(), ERR_DATA);
	assert_int_equal(sink.rejects.n, 1);
	assert_int_equal(sink.rejects.list[0].row, 5);
	sink_expect("select count(*) from t", "0");
	sink_expect_checkpoint("0");
	sink_close();
}

static void test_the_checkpoint_matches_the_committed_parts(void **state)
{
	struct call c = {0};

	open_with("later", CHECKED, "4");
	fill(1, "a");
	put(250, 251, "bad");
	prepare(&c);
	run(&c);
	assert_int_equal(c.error, ERR_CLOSED);
	assert_int_equal(sink.rejects.n, 0);
	sink_reopen(10);
	assert_int_equal(sink.applied, 2);
	sink_expect("select count(*) || ' ' || max(id) from t", "200 200");
	sink_close();
}

/* The first part is slow, so the third one takes 'X' before the first one needs
 * 'x' for a moment. The model does not have that index yet. */
static void test_a_lock_of_a_later_part_is_given_up(void **state)
{
	open_with("expression",
		  "create table t(id bigint primary key, a text check (a <> "
		  "'slow' or pg_sleep(0.4) is not null)); create table "
		  "u(id bigint primary key, a text)",
		  "4");
	rig_run(&sink.target, "create unique index on t(lower(a))");
	fill(1, "a");
	put(0, 1, "slow");
	put(ENTRY - 1, 1000, "x");
	put(ENTRY, 1000, "y");
	put(250, 1001, "X");
	sink_must(write_changes());
	expect_count(METER_GROUPS_ROLLED_BACK, 1);
	sink_expect("select string_agg(a, ',' order by id) from t where id >= "
		    "1000",
		    "y,X");
	sink_expect_checkpoint("4");
	/* The index is known now, so t keeps its order, and u does not. */
	sink.apply->parallel->no_split = (struct apply_rest){0};
	fill(2000, "b");
	for (int i = 0; i < ROWS; i++)
		changes[i].table = i % 10 ? 2 : 1;
	sink_must(write_changes());
	expect_count(METER_GROUPS_PARALLEL, 1);
	sink_close();
}

static void test_a_lost_session_is_no_error(void **state)
{
	open_with("lost", TABLE, "4");
	fill(1, "a");
	sink_must(write_changes());
	char sql[96];

	(void)snprintf(
		sql, sizeof sql, "select pg_terminate_backend(%d)",
		PQbackendPID(sink.apply->parallel->extra[1]->session.conn));
	rig_run(&sink.target, sql);
	(void)snprintf(
		sql, sizeof sql,
		"select count(*) from pg_stat_activity where pid = %d",
		PQbackendPID(sink.apply->parallel->extra[1]->session.conn));
	await_text(sql, "0");
	fill(1, "b");
	sink_must(write_changes());
	expect_count(METER_GROUPS_ROLLED_BACK, 1);
	sink_expect("select count(*) from t where a like 'b%'", "400");
	sink_expect_checkpoint("8");
	sink_close();
}

/* An application holds row 1, and the first part waits for it. */
static void *block_first_part(struct call *c, pthread_t *thread)
{
	void *application = rig_kind.dial(&sink.target);

	fill(1, "a");
	sink_must(write_changes());
	rig_run_in(&sink.target, application,
		   "begin; update t set a = 'mine' where id = 1");
	fill(1, "b");
	prepare(c);
	assert_int_equal(pthread_create(thread, NULL, run, c), 0);
	await_text("select count(*) > 0 from pg_locks where not granted", "t");
	return application;
}

/* The server cannot see this deadlock, because the last part is idle. */
/* The look at the range of the keys misses it, so the plain INSERT fails. */
static void test_a_concurrent_insert_is_overwritten(void **state)
{
	struct call c = {0};
	pthread_t thread;

	open_with("race", TABLE, "1");
	void *application = rig_kind.dial(&sink.target);

	rig_run_in(&sink.target, application,
		   "begin; insert into t values (7, 'mine')");
	fill(1, "a");
	prepare(&c);
	assert_int_equal(pthread_create(&thread, NULL, run, &c), 0);
	await_text("select count(*) > 0 from pg_locks where not granted", "t");
	rig_run_in(&sink.target, application, "commit");
	assert_int_equal(pthread_join(thread, NULL), 0);
	sink_must(c.error);
	sink_expect("select count(*) from t where a like 'a%'", "400");
	rig_kind.hang_up(application);
	sink_close();
}

static void test_the_application_wins_a_deadlock(void **state)
{
	struct call c = {0};
	pthread_t thread;

	open_with("deadlock", TABLE, "4");
	void *application = block_first_part(&c, &thread);

	rig_run_in(&sink.target, application,
		   "update t set a = 'mine' where id = 400; commit");
	assert_int_equal(pthread_join(thread, NULL), 0);
	sink_must(c.error);
	sink_expect("select count(*) from t where a like 'b%'", "400");
	rig_kind.hang_up(application);
	sink_close();
}

static void test_an_interrupt_ends_all_sessions(void **state)
{
	struct call c = {0};
	pthread_t thread;

	open_with("interrupt", TABLE, "4");
	void *application = block_first_part(&c, &thread);

	connector_postgres.apply.interrupt(sink.apply);
	assert_int_equal(pthread_join(thread, NULL), 0);
	assert_int_equal(c.error, ERR_CLOSED);
	await_text("select count(*) from pg_stat_activity where datname = "
		   "current_database() and application_name like 'synod:%'",
		   "0");
	sink_expect("select count(*) from t where a like 'b%'", "0");
	rig_kind.hang_up(application);
	sink_close();
}

/* -- random groups --------------------------------------------------------- */
enum { KEYS = 3000, RANDOM_GROUPS = 30 };

/* The source: parents with a unique value, and children that refer to it. */
struct source {
	struct rng rng;
	int64_t values[2][KEYS];   /* of t and u; 0: no row */
	int64_t parent_of[KEYS];   /* of a child */
	unsigned n_children[KEYS]; /* of a parent */
	int64_t last_value, freed_value;
};

/* False: the change would violate a constraint. */
static bool change_source(struct source *s, size_t table, int64_t id)
{
	const int64_t parent = (int64_t)rng_below(&s->rng, KEYS);
	const bool is_delete = rng_chance(&s->rng, 0.1);
	int64_t *value = &s->values[table][id];

	if (table == 1 ? !s->values[0][parent] : s->n_children[id] > 0)
		return false;
	if (table == 1) {
		s->n_children[s->parent_of[id]] -= *value != 0;
		s->n_children[parent] += !is_delete;
		s->parent_of[id] = parent;
		*value = is_delete ? 0 : s->values[0][parent];
		return true;
	}
	const int64_t was = *value;
	const bool reuses = s->freed_value && rng_chance(&s->rng, 0.005);

	*value = is_delete ? 0 : reuses ? s->freed_value : ++s->last_value;
	if (reuses || !s->freed_value)
		s->freed_value = was;
	return true;
}

static void draw_changes(struct source *s)
{
	for (int i = 0; i < ROWS;) {
		const size_t table = rng_below(&s->rng, 2);
		const int64_t id = (int64_t)rng_below(&s->rng, KEYS);
		char text[24];

		if (!change_source(s, table, id))
			continue;
		(void)snprintf(text, sizeof text, "%lld",
			       (long long)s->values[table][id]);
		changes[i].table = (uint32_t)table + 1;
		put(i++, id, s->values[table][id] ? text : NULL);
	}
}

static void expect_table(const char *sql, const int64_t *values)
{
	long long sum = 0;
	char text[24];

	for (int64_t id = 0; id < KEYS; id++)
		sum += values[id] * (id + 1);
	(void)snprintf(text, sizeof text, "%lld", sum);
	sink_expect(sql, text);
}

/* SYNOD_SEED=N repeats a run. */
static void test_random_groups_end_as_their_source(void **state)
{
	static struct source s;
	const char *text = getenv("SYNOD_SEED");
	uint64_t seed;

	rng_entropy(&seed, sizeof seed);
	seed = text ? strtoull(text, NULL, 10) : seed % 1000000;
	print_message("SYNOD_SEED=%llu\n", (unsigned long long)seed);
	rng_init(&s.rng, seed);
	open_with("drawn",
		  "create table t(id bigint primary key, a text unique); "
		  "create table u(id bigint primary key, a text references "
		  "t(a)); create index on u(a)",
		  "4");
	for (int i = 0; i < RANDOM_GROUPS; i++) {
		draw_changes(&s);
		sink_must(write_changes());
		expect_table("select sum(a::int8 * (id + 1)) from t",
			     s.values[0]);
		expect_table("select sum(a::int8 * (id + 1)) from u",
			     s.values[1]);
	}
	expect_count(METER_GROUPS_ROLLED_BACK, 0);
	expect_count(METER_SLOW_PLAN_FAILED, 0);
	assert_true(metric_get(&series[METER_GROUPS_PARALLEL]) > 0);
	sink_close();
}

/* -- fencing --------------------------------------------------------------- */
static void test_an_older_epoch_commits_no_part(void **state)
{
	struct apply_handle *newer;

	open_with("fenced", TABLE, "4");
	sink_must(sink_open_apply(11, &newer));
	fill(1, "a");
	assert_int_equal(write_changes(), ERR_FENCED);
	sink_expect("select count(*) from t", "0");
	sink_close_apply(newer);
	sink_close();
}

static void test_a_new_owner_ends_a_part_that_holds_rows(void **state)
{
	struct apply_handle *newer;

	open_with("taken_over", TABLE, "4");
	fill(1, "a");
	sink_must(write_changes());
	sink_must(pg_session_run(
		&sink.apply->parallel->extra[0]->session,
		"set idle_in_transaction_session_timeout = 0; begin; update t "
		"set a = 'stale'",
		&sink.why));
	sink_must(sink_open_apply(11, &newer));
	await_text("select count(*) from (select from t for update skip "
		   "locked) unlocked",
		   "400");
	sink_close_apply(newer);
	sink_close();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_key_in_several_parts_ends_as_its_last_change),
		cmocka_unit_test(
			test_foreign_keys_and_unique_values_are_awaited),
		cmocka_unit_test(test_the_checkpoint_schema_may_have_quotes),
		cmocka_unit_test(test_one_entry_asks_for_more),
		cmocka_unit_test(test_the_reason_for_a_serial_write_is_counted),
		cmocka_unit_test(test_a_published_checkpoint_stays_first),
		cmocka_unit_test(test_a_new_side_effect_reopens_the_target),
		cmocka_unit_test(
			test_a_rejected_row_in_the_first_part_undoes_all),
		cmocka_unit_test(
			test_the_checkpoint_matches_the_committed_parts),
		cmocka_unit_test(test_a_lock_of_a_later_part_is_given_up),
		cmocka_unit_test(test_a_lost_session_is_no_error),
		cmocka_unit_test(test_a_concurrent_insert_is_overwritten),
		cmocka_unit_test(test_the_application_wins_a_deadlock),
		cmocka_unit_test(test_an_interrupt_ends_all_sessions),
		cmocka_unit_test(test_random_groups_end_as_their_source),
		cmocka_unit_test(test_an_older_epoch_commits_no_part),
		cmocka_unit_test(test_a_new_owner_ends_a_part_that_holds_rows),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("sync.postgres_parallel", tests,
					   NULL, sink_tear_down);
}
