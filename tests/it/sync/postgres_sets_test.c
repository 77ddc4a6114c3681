/* Many rows of a group are written by one statement, and the result is that of
 * the rows in order: the same tables, the same rejects. */
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/metrics.h"
#include "base/rng.h"
#include "connectors/postgres/apply_plan.h"

enum { MANY = 3 * APPLY_SET_ROWS_MIN };

/* How the rows would be written: sets, and how many rows they have. */
static struct apply_plan plan_of(struct change_writer *w)
{
	struct rig_group g;
	struct apply_plan plan;

	change_end(w);
	rig_group(&sink.target, (struct bytes){w->buf.data, w->buf.len}, false,
		  &g);
	sink_must(pg_apply_plan(sink.apply, &g.group, false, &plan, &sink.why));
	free(g.rows); /* the sets are counted, not read */
	change_writer_free(w);
	return plan;
}

static size_t n_planned(const struct apply_plan *plan)
{
	size_t n = 0;

	for (size_t i = 0; i < plan->n; i++)
		n += plan->sets[i].n;
	return n;
}

/* -- how rows come together ------------------------------------------------ */
static void test_sets_have_the_net_change_of_each_row(void **state)
{
	struct change_writer w;

	sink_open("net", "");
	sink_begin(&w);
	for (int i = 0; i < MANY; i++) {
		sink_add(&w, CHANGE_PUT, i, "first");
		sink_add(&w, CHANGE_DELETE, 1000 + i, NULL);
		sink_add(&w, CHANGE_PUT, 1000 + i, "again");
		sink_add(&w, CHANGE_PATCH, i, "last");
		sink_add(&w, CHANGE_PUT, 2000 + i, "in between");
		sink_add(&w, CHANGE_DELETE, 2000 + i, NULL);
	}
	struct apply_plan plan = plan_of(&w);
	assert_int_equal(n_planned(&plan), 3 * MANY);
	assert_int_equal(plan.n, 2); /* PUT and DELETE */
	sink_close();
}

static void test_sets_gather_rows_of_parents_and_children(void **s)
{
	struct change_writer w;

	rig_open(&sink.target, "family");
	rig_run(&sink.target,
		"create table parent(id bigint primary key); create "
		"table child(id bigint primary key, up bigint "
		"references parent)");
	rig_plan(&sink.target, 1, "parent", false);
	rig_plan(&sink.target, 2, "child", false);
	sink_must(sink_open_apply(10, &sink.apply));
	for (int round = 0; round < 2; round++) {
		sink_begin(&w);
		for (int i = 0; i < MANY; i++) {
			const struct value v[2] = {sink_int(i), sink_int(i)};
			sink_add_values(&w, 1, CHANGE_PUT, v, 1);
			sink_add_values(&w, 2, CHANGE_PUT, v, 2);
		}
		for (int i = 0; i < MANY / 2; i++) {
			const struct value v[1] = {sink_int(1000 + i)};
			sink_add_values(&w, 2, CHANGE_DELETE, v, 1);
			sink_add_values(&w, 1, CHANGE_DELETE, v, 1);
		}
		if (round == 0)
			assert_int_equal(plan_of(&w).n, 4);
		else
			sink_accept(&w, true);
	}
	assert_int_equal(sink.apply->n_again, 0);
	sink_expect("select count(*) from child join parent on up = parent.id",
		    "48");
	sink_close();
}

/* An update of row 1, and inserts of every other key from `first` on. */
static void begin_inserts(struct change_writer *w, int64_t first)
{
	struct value_buf key = {0};

	sink_begin(w);
	sink_add(w, CHANGE_PUT, 1, "updated");
	for (int64_t i = APPLY_RANGE_ROWS_MIN; i-- > 0;) {
		const struct value v[2] = {sink_int(first + 2 * i),
					   sink_text("new")};

		key.len = 0;
		change_key(&key, v, 1);
		change_add(w, &(struct change_row){.op = CHANGE_PUT,
						   .table_id = 1,
						   .key = value_buf_view(&key),
						   .values = v,
						   .n_values = 2,
						   .is_insert = true});
	}
	value_buf_free(&key);
}

/* A load may have brought a row before its insert arrives. */
static void test_sets_insert_without_an_error_over_existing_rows(void **state)
{
	enum { SPAN = 2 * (APPLY_RANGE_ROWS_MIN - 1) };
	/* Before the range, at each end, in it, and between two of its keys. */
	const int offsets[] = {-1, 0, SPAN, 2, 3};
	struct change_writer w;
	char sql[96];

	sink_open("inserts", "");
	begin_inserts(&w, 1000);
	const struct apply_plan plan = plan_of(&w);

	assert_int_equal(plan.n, 2);
	assert_null(plan.sets[0].inserted);
	assert_int_equal(plan.sets[1].inserted->bounds[0], 1000);
	assert_int_equal(plan.sets[1].inserted->bounds[1], 1000 + SPAN);
	for (int i = 0; i < 5; i++) {
		const int first = 1000 * (i + 1);

		snprintf(sql, sizeof sql, "insert into t values (%d, 'old')",
			 first + offsets[i]);
		rig_run(&sink.target, sql);
		begin_inserts(&w, first);
		sink_accept(&w, false);
	}
	assert_int_equal(sink.apply->n_again, 0);
	sink_expect("select count(*) from t where a = 'new'", "320");
	sink_expect("select string_agg(id || '=' || a, ',' order by id) from t "
		    "where a <> 'new'",
		    "1=updated,999=old,5003=old");
	sink_close();
}

/* For each of four tenants: an update of row 1, and inserts from `first` on. */
static void begin_tenant_inserts(struct change_writer *w, int64_t first)
{
	struct value_buf key = {0};

	sink_begin(w);
	for (int64_t i = 0; i < APPLY_RANGE_ROWS_MIN + 4; i++) {
		const bool is_insert = i < APPLY_RANGE_ROWS_MIN;
		const struct value v[3] = {
			sink_int(i % 4),
			sink_int(is_insert ? first + i / 4 : 1),
			sink_text("new")};

		key.len = 0;
		change_key(&key, v, 2);
		change_add(w, &(struct change_row){.op = CHANGE_PUT,
						   .table_id = 1,
						   .key = value_buf_view(&key),
						   .values = v,
						   .n_values = 3,
						   .is_insert = is_insert});
	}
	value_buf_free(&key);
}

static void test_sets_insert_ranges_of_a_composite_key(void **state)
{
	const int64_t last_range[] = {3, 100, 115};
	struct change_writer w;

	rig_open_with(&sink.target, "tenants",
		      "create table t(tenant int, id bigint, a text, primary "
		      "key (tenant, id)); insert into t values (0, 1, 'old'), "
		      "(1, 99, 'old'), (0, 200, 'old'), (3, 315, 'old')");
	sink_must(sink_open_apply(10, &sink.apply));
	begin_tenant_inserts(&w, 100);
	const struct apply_plan plan = plan_of(&w);

	assert_int_equal(plan.n, 2);
	assert_int_equal(plan.sets[1].inserted->n, 4);
	assert_memory_equal(plan.sets[1].inserted->bounds + 9, last_range,
			    sizeof last_range);
	for (int first = 100; first <= 300; first += 100) {
		begin_tenant_inserts(&w, first);
		sink_accept(&w, false);
	}
	assert_int_equal(sink.apply->n_again, 0);
	sink_expect("select count(*) from t where a = 'new'", "196");
	sink_expect("select sum(id) from t where a = 'old'", "99");
	sink_close();
}

/* -- the result is that of the rows in order ------------------------------- */
enum { KEYS = 60, GROUPS = 30 };

struct source {
	struct rng rng;
	bool is_there[2][KEYS];
};

static void add_random(struct source *m, struct change_writer *w)
{
	static const char *const texts[] = {
		"", "NULL", "a\\\"b", "{1,2}", "x,y", " blank ", "\\N", "(",
	};
	uint32_t table = 1 + (uint32_t)rng_below(&m->rng, 2);
	int64_t id = (int64_t)rng_below(&m->rng, KEYS);
	bool *is_there = &m->is_there[table - 1][id];
	static const uint8_t raw[] = {0, 255, '\\', '"', 10};
	struct value v[5] = {
		sink_int(id),
		sink_text(texts[rng_below(&m->rng, 8)]),
		sink_int((int64_t)rng_below(&m->rng, 1000)),
		{.state = VALUE_SET,
		 .type = VALUE_BYTES,
		 .bytes = {raw, (size_t)rng_below(&m->rng, 6)}},
		{.state = VALUE_SET,
		 .type = VALUE_NATIVE,
		 .bytes = {(const uint8_t *)"{{1,NULL},{3,4}}", 16}}};

	for (int i = 1; i < 5; i++)
		if (rng_chance(&m->rng, 0.2))
			v[i] = (struct value){.state = VALUE_NULL};
	if (rng_chance(&m->rng, 0.25)) {
		sink_add_values(w, table, CHANGE_DELETE, v, 1);
		*is_there = false;
	} else if (*is_there && rng_chance(&m->rng, 0.5)) {
		for (int i = 1; i < 5; i++)
			if (rng_chance(&m->rng, 0.4))
				v[i].state = VALUE_UNCHANGED;
		sink_add_values(w, table, CHANGE_PATCH, v, 5);
	} else {
		sink_add_values(w, table, CHANGE_PUT, v, 5);
		*is_there = true;
	}
}

/* In groups of so many rows. */
static void write_random(uint64_t seed, int n_rows, const char *name,
			 char *digest, size_t cap)
{
	static struct source m;
	struct change_writer w;

	m = (struct source){.is_there = {{false}}};
	rng_init(&m.rng, seed);
	rig_open_with(
		&sink.target, name,
		"create table t(id bigint primary key, a text default 'd', n "
		"int, b bytea, r int[]); create table v(id bigint primary key,"
		" a varchar, n numeric(9,2), b bytea, r int[])");
	rig_plan(&sink.target, 2, "v", false);
	/* A column that nobody tells. */
	rig_run(&sink.target,
		"alter table v add more int default 7; insert into v "
		"select i, 'old', i, null, null, 1 from "
		"generate_series(0, 59) i");
	for (int i = 0; i < KEYS; i++)
		m.is_there[1][i] = true;
	sink_must(sink_open_apply(10, &sink.apply));
	for (int i = 0; i < GROUPS * 100 / n_rows; i++) {
		/* What a row that comes anew does not have. */
		if (i * n_rows % 100 == 0)
			rig_run(&sink.target, "update v set more = 1");
		sink_begin(&w);
		for (int j = 0; j < n_rows; j++)
			add_random(&m, &w);
		sink_accept(&w, true);
	}
	assert_int_equal(sink.apply->n_again, 0);
	snprintf(
		digest, cap, "%s",
		rig_text(&sink.target,
			 "select md5((select string_agg(t::text, '|' order by "
			 "id) from t) || (select string_agg(v::text, '|' order "
			 "by id) from v)) || (select count(*) from t)"));
	sink_close();
}

static void test_sets_do_what_the_rows_in_order_do(void **state)
{
	char by_sets[64], by_rows[64];

	for (uint64_t seed = 1; seed <= 2; seed++) {
		char name[32];
		snprintf(name, sizeof name, "sets_%d", (int)seed);
		write_random(seed, 100, name, by_sets, sizeof by_sets);
		snprintf(name, sizeof name, "rows_%d", (int)seed);
		write_random(seed, 5, name, by_rows, sizeof by_rows);
		assert_string_equal(by_sets, by_rows);
	}
}

/* -- where a set does not do ----------------------------------------------- */
static void test_sets_keep_the_order_of_moving_unique_values(void **state)
{
	struct change_writer w;
	char text[32];

	sink_open("exchange", " unique");
	sink_begin(&w);
	for (int i = 0; i < MANY; i++) {
		snprintf(text, sizeof text, "%d", i);
		sink_add(&w, CHANGE_PUT, i, text);
	}
	sink_accept(&w, true);
	/* Each takes the text of the next, which has let go of it: the last
	 * first. */
	sink_begin(&w);
	sink_add(&w, CHANGE_PATCH, MANY - 1, "free");
	for (int i = MANY - 2; i >= 0; i--) {
		snprintf(text, sizeof text, "%d", i + 1);
		sink_add(&w, CHANGE_PATCH, i, text);
	}
	sink_add(&w, CHANGE_PATCH, MANY - 1, "0");
	sink_accept(&w, true);
	assert_int_equal(sink.apply->n_again, 0);
	sink_expect("select count(*) from t where a = ((id + 1) % 48)::text",
		    "48");
	sink_close();
}

static void test_sets_name_the_rows_that_are_refused(void **state)
{
	/* Of a larger group a slow target names only the first. */
	enum { GOOD = 24, MISSING = 8 };
	struct change_writer w;

	sink_open("bad_sets", " check (a <> 'bad')");
	/* Invalid rows are named first, and the others once those are out. */
	for (int round = 0; round < 2; round++) {
		const char *bad = round ? "good" : "bad";

		sink_begin(&w);
		for (int i = 0; i < GOOD; i++)
			sink_add(&w, CHANGE_PUT, i,
				 i == 7 || i == 20 ? bad : "good");
		for (int i = 0; i < MISSING; i++)
			sink_add(&w, CHANGE_PATCH, i == 3 ? 999 : 500 + i,
				 "not there");
		sink_refuse(&w, true, round ? MISSING : 2);
		assert_int_equal(sink.rejects.list[0].row, round ? GOOD : 7);
		assert_int_equal(sink.rejects.list[1].row,
				 round ? GOOD + 1 : 20);
		assert_non_null(
			strstr(sink.rejects.list[0].text,
			       round ? "does not exist" : "check constraint"));
	}
	sink_expect("select count(*) from t", "0");

	/* One that is missing among many that are there. */
	rig_run(&sink.target, "insert into t select i, 'x' from "
			      "generate_series(0, 99) i where i <> 5");
	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_PATCH, i, "changed");
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, 5);
	sink_expect("select count(*) from t where a = 'changed'", "0");
	sink_close();
}

/* The sequence counts the rows that were tried, which a rollback does not undo.
 */
static void test_sets_find_invalid_rows_without_writing_others(void **state)
{
	struct change_writer w;

	rig_open(&sink.target, "screened");
	rig_run(&sink.target,
		"create table t(id bigint primary key, a varchar(4) not null "
		"check (a <> 'bad'))");
	rig_plan(&sink.target, 1, "t", false);
	rig_run(&sink.target, "alter table t add tried serial");
	sink_must(sink_open_apply(10, &sink.apply));
	for (int round = 0; round < 2; round++) {
		rig_run(&sink.target, "select setval('t_tried_seq', 1, false)");
		sink_begin(&w);
		for (int i = 0; i < MANY; i++)
			sink_add(&w, CHANGE_PUT, i,
				 i == 5 || i == 40 ? "bad"
				 : i == 20         ? NULL
				 : i == 30         ? "too long"
						   : "good");
		sink_refuse(&w, true, 4);
		assert_int_equal(sink.rejects.list[0].row, 5);
		assert_non_null(strstr(sink.rejects.list[0].text, "t_a_check"));
		assert_int_equal(sink.rejects.list[1].row, 20);
		assert_int_equal(sink.rejects.list[1].code, ERR_UNFIT);
		assert_int_equal(sink.rejects.list[2].row, 30);
		assert_true(sink.rejects.list[2].is_remembered);
		assert_int_equal(sink.rejects.list[3].row, 40);
		sink_expect("select last_value from t_tried_seq", "3");
		sink_expect("select count(*) from t", "0");
	}
	/* Only the server's answer rejects a row. */
	rig_run(&sink.target, "alter table t drop constraint t_a_check, alter "
			      "a drop not null");
	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_PUT, i, i % 2 ? "bad" : NULL);
	sink_accept(&w, true);
	sink_expect("select count(*) || ',' || max(tried) from t", "48,75");
	sink_close();
}

/* Rows from `first` on, one of which has the text; returns as apply.submit. */
static int send_ahead(uint64_t from_index, int first, const char *text)
{
	struct change_writer w;
	struct rig_group g;

	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_PUT, first + i, i == 30 ? text : "good");
	change_end(&w);
	rig_group(&sink.target, value_buf_view(&w.buf), false, &g);
	g.group.from_index = from_index;
	g.group.to_index = from_index + 1;
	g.group.mode = SUBMIT_PIPELINE;
	const int rc = pg_apply_submit(sink.apply, &g.group,
				       &(struct apply_rejects){0}, &sink.why);

	free(g.rows);
	change_writer_free(&w);
	return rc;
}

static int poll_ahead(void)
{
	return pg_ahead_poll(sink.apply, 0, NULL, &(struct apply_rejects){0},
			     &sink.why);
}

static void test_sets_never_commit_after_a_failed_group(void **state)
{
	/* They fail in a statement, at the commit, and before they are sent. */
	static const char *const texts[] = {"bad", "late", "too long"};

	rig_open(&sink.target, "ahead");
	rig_option(&sink.target, "apply_sessions", "1");
	rig_run(&sink.target,
		"create table word(a text primary key); insert into word "
		"values "
		"('good'); create table t(id bigint primary key, a varchar(4) "
		"check (a <> 'bad') references word initially deferred)");
	rig_plan(&sink.target, 1, "t", false);
	sink_must(sink_open_apply(10, &sink.apply));
	assert_int_equal(send_ahead(0, 0, "good"), APPLY_DECLINED);
	rig_run(&sink.target, "update synod.checkpoint set applied_index = 1");
	assert_int_equal(send_ahead(1, 0, "good"), APPLY_PENDING);
	assert_int_equal(send_ahead(2, 100, "good"), APPLY_PENDING);
	assert_int_equal(poll_ahead(), APPLY_DONE);
	assert_int_equal(poll_ahead(), APPLY_DONE);
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		sink_reopen(11 + i);
		assert_int_equal(send_ahead(3, 200, texts[i]), APPLY_PENDING);
		assert_int_equal(send_ahead(4, 300, "good"),
				 i == 2 ? APPLY_DECLINED : APPLY_PENDING);
		assert_int_equal(poll_ahead(), APPLY_DECLINED);
		assert_int_equal(send_ahead(3, 200, "good"), APPLY_DECLINED);
		sink_expect("select count(*) from t", "96");
		sink_expect_checkpoint("3");
	}
	sink_close();
}

/* An old snapshot would keep the server from pruning the rows that sets update.
 * The watch lasts 2 s, and must renew its snapshot meanwhile. */
static void test_sets_leave_no_old_snapshot_behind(void **state)
{
	struct change_writer w;

	sink_open("snapshots", "");
	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_PUT, i, "first");
	sink_accept(&w, true);
	rig_run(&sink.target,
		"do $$ declare first xid; now xid; is_over boolean; begin "
		"for i in 1 .. 4000 loop "
		"perform txid_current(), pg_sleep(0.005); commit; "
		"select backend_xmin, state = 'idle' "
		"into now, is_over from pg_stat_activity where "
		"application_name = 'synod watchdog' and "
		"datname = current_database() and query like 'do%'; "
		"if now <> first then return; end if; "
		"first := coalesce(first, now); exit when is_over; "
		"end loop; raise 'the watch has kept one snapshot'; end $$");
	sink_close();
}

/* A PATCH of a row that a DELETE before it removed is refused; it must not
 * become one change with it, nor with a PUT behind it. */
static void test_sets_refuse_a_patch_behind_a_delete(void **state)
{
	struct change_writer w;

	sink_open("behind", "");
	rig_run(&sink.target, "insert into t select i, 'x' from "
			      "generate_series(0, 99) i");
	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_DELETE, i, NULL);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_PATCH, i + MANY - 1, "changed");
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_PUT, i, "new");
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, MANY);
	sink_close();
}

/* A trigger of the application sees every change of a row, in order. */
static void test_sets_hide_nothing_from_triggers(void **state)
{
	struct change_writer w;

	sink_open("watched", "");
	rig_run(&sink.target,
		"create table seen(n serial, id bigint, a text); create "
		"function see() returns trigger language plpgsql as $$ begin "
		"insert into seen(id, a) values (new.id, new.a); return "
		"null; end $$; create trigger see after insert or update on t "
		"for each row execute function see()");
	sink_reopen(11);
	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_PUT, 1 + i % 2, i % 3 ? "x" : "y");
	sink_accept(&w, true);
	sink_expect("select count(*) || ',' || sum(id * n) from seen",
		    "48,1776");
	/* Its names are looked for where they are looked for there. */
	rig_run(&sink.target,
		"create schema aside; create table aside.seen(like "
		"seen including defaults); alter database watched set "
		"search_path = aside, public");
	sink_reopen(12);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 7, "z");
	sink_accept(&w, true);
	sink_expect("select string_agg(id || a, ' ') from aside.seen", "7z");
	sink_close();
}

/* What a deletion takes with it depends on its place. */
static void test_sets_keep_deletions_that_spread_in_their_place(void **state)
{
	struct change_writer w;

	rig_open(&sink.target, "cascade");
	rig_run(&sink.target,
		"create table parent(id bigint primary key); create "
		"table child(id bigint primary key, up bigint "
		"references parent on delete cascade)");
	rig_plan(&sink.target, 1, "parent", false);
	rig_plan(&sink.target, 2, "child", false);
	rig_run(&sink.target,
		"alter table child add kept int default 1; insert "
		"into parent values (1), (2); insert into child "
		"select i, 1, 2 from generate_series(1, 100) i");
	sink_must(sink_open_apply(10, &sink.apply));
	sink_begin(&w);
	for (int i = 1; i <= MANY; i++) { /* these go to the other one */
		const struct value v[2] = {sink_int(i), sink_int(2)};
		sink_add_values(&w, 2, CHANGE_PUT, v, 2);
	}
	const struct value one[1] = {sink_int(1)};
	sink_add_values(&w, 1, CHANGE_DELETE, one, 1);
	sink_add_values(&w, 1, CHANGE_PUT, one, 1);
	for (int i = 60; i < 60 + MANY; i++) { /* these come anew */
		const struct value v[2] = {sink_int(i), sink_int(1)};
		sink_add_values(&w, 2, CHANGE_PUT, v, 2);
	}
	sink_accept(&w, true);
	sink_expect("select string_agg(s, ' ') from (select up || ':' || kept "
		    "|| ':' || count(*) as s from child group by up, kept "
		    "order by 1) x",
		    "1:1:48 2:2:48");
	sink_close();
}

/* Two encodings that are one key to the server. */
static void test_sets_do_not_part_keys_that_are_equal(void **state)
{
	struct change_writer w;
	char text[32];

	rig_open_with(&sink.target, "equal",
		      "create table t(id numeric primary key, n int)");
	sink_must(sink_open_apply(10, &sink.apply));
	/* Were the deletions behind the rows that come, nothing would be left.
	 */
	sink_begin(&w);
	for (int i = 0; i < 2 * MANY; i++) {
		snprintf(text, sizeof text, i % 2 ? "%d.0" : "%d.00", i / 2);
		struct value v[2] = {sink_text(text), sink_int(i)};
		v[0].type = VALUE_DECIMAL;
		if (i == 0)
			sink_add_values(&w, 1, CHANGE_PUT, v, 2);
		sink_add_values(&w, 1, i % 2 ? CHANGE_PUT : CHANGE_DELETE, v,
				2);
	}
	sink_accept(&w, true);
	sink_expect("select count(*) from t", "48");
	sink_close();
}

/* The source checked its foreign keys at the end of each statement. */
static void test_sets_take_rows_that_reference_later_ones(void **state)
{
	static const char *const triggers[] = {
		"select", "create function f() returns trigger language "
			  "plpgsql as 'begin "
			  "return null; end'; create trigger f after insert or "
			  "delete on t "
			  "for each row execute function f()"};
	struct change_writer w;

	for (size_t i = 0; i < 2; i++) {
		rig_open_with(&sink.target, i ? "cycle_trigger" : "cycle",
			      "create table t(id bigint primary key, up bigint "
			      "references t)");
		rig_run(&sink.target, triggers[i]);
		sink_must(sink_open_apply(10, &sink.apply));
		struct metric n_slow = {.kind = METRIC_COUNTER};
		const struct meter_board board = {.of[METER_SLOW_PLAN_FAILED] =
							  &n_slow};

		sink.apply->setup.target.meters = &board;
		for (int round = 0; round < 2; round++) {
			sink_begin(&w);
			for (int64_t id = 0; id < 3; id++) {
				const struct value v[] = {
					sink_int(id), sink_int((id + 1) % 3)};
				struct change_row row = {
					.op = round ? CHANGE_DELETE
						    : CHANGE_PUT,
					.table_id = 1,
					.key = rig_key(&sink.target, id),
					.values = v,
					.n_values = round ? 0 : 2,
					.is_insert = !round};

				change_add(&w, &row);
			}
			sink_accept(&w, true);
			sink_expect("select count(*) from t",
				    round ? "0" : "3");
		}
		assert_int_equal(metric_get(&n_slow), 0);
		sink_close();
	}
}

/* Without the key, the delete would be written before the updates that take the
 * children away from it. */
static void test_sets_notice_a_new_cascade(void **s)
{
	struct change_writer w;

	rig_open_with(&sink.target, "new_cascade",
		      "create table t(id bigint primary key); create table "
		      "child(id bigint primary key, up bigint); insert into t "
		      "values (1), (2); insert into child select i, 1 from "
		      "generate_series(1, 48) i");
	rig_plan(&sink.target, 2, "child", false);
	rig_run(&sink.target,
		"alter table child add own int; update child set own = 7");
	sink_must(sink_open_apply(10, &sink.apply));
	rig_run(&sink.target, "alter table child add foreign key (up) "
			      "references t on delete cascade");
	for (int attempt = 0; attempt < 2; attempt++) {
		sink_begin(&w);
		for (int i = 1; i <= MANY; i++)
			sink_add_values(
				&w, 2, CHANGE_PUT,
				(struct value[]){sink_int(i), sink_int(2)}, 2);
		sink_add(&w, CHANGE_DELETE, 1, NULL);
		assert_int_equal(
			sink_write(sink.apply, &w, true, &sink.rejects),
			attempt ? 0 : ERR_CLOSED);
		sink_reopen(10);
	}
	sink_expect("select sum(own) || ' ' || min(up) from child", "336 2");
	sink_close();
}

/* -- the initial load ------------------------------------------------------ */
static void test_sets_tell_reads_that_differ(void **state)
{
	struct change_writer w;

	sink_open("reads", "");
	rig_run(&sink.target,
		"insert into t select i, case when i in (3, 40) then "
		"'mine' when i = 4 then null else 'same' end from "
		"generate_series(0, 99, 1) i where i % 2 = 0 or i = "
		"3");
	sink_begin(&w);
	for (int i = MANY; i-- > 0;) /* the set has them in another order */
		sink_add(&w, CHANGE_READ, i, "same");
	sink_refuse(&w, false, 3);
	assert_int_equal(sink.rejects.list[0].row, MANY - 41);
	assert_int_equal(sink.rejects.list[1].row, MANY - 5);
	assert_int_equal(sink.rejects.list[2].row, MANY - 4);
	for (size_t i = 0; i < sink.rejects.n; i++) {
		assert_int_equal(sink.rejects.list[i].verdict, APPLY_DIFFERS);
		assert_true(sink.rejects.list[i].existing.len > 0);
	}
	sink_expect("select count(*) from t", "51");

	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		if (i != 3 && i != 4 && i != 40)
			sink_add(&w, CHANGE_READ, i, "same");
	sink_accept(&w, false);
	sink_begin(&w);
	for (int i = 0; i < MANY; i++)
		sink_add(&w, CHANGE_READ, i, "theirs");
	sink_accept(&w, true);
	sink_expect("select count(*) filter (where a = 'theirs') || ',' || "
		    "count(*) from t",
		    "48,74");
	sink_close();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sets_have_the_net_change_of_each_row),
		cmocka_unit_test(test_sets_gather_rows_of_parents_and_children),
		cmocka_unit_test(
			test_sets_insert_without_an_error_over_existing_rows),
		cmocka_unit_test(test_sets_insert_ranges_of_a_composite_key),
		cmocka_unit_test(test_sets_do_what_the_rows_in_order_do),
		cmocka_unit_test(
			test_sets_keep_the_order_of_moving_unique_values),
		cmocka_unit_test(test_sets_name_the_rows_that_are_refused),
		cmocka_unit_test(
			test_sets_find_invalid_rows_without_writing_others),
		cmocka_unit_test(test_sets_never_commit_after_a_failed_group),
		cmocka_unit_test(test_sets_leave_no_old_snapshot_behind),
		cmocka_unit_test(test_sets_refuse_a_patch_behind_a_delete),
		cmocka_unit_test(test_sets_hide_nothing_from_triggers),
		cmocka_unit_test(
			test_sets_keep_deletions_that_spread_in_their_place),
		cmocka_unit_test(test_sets_do_not_part_keys_that_are_equal),
		cmocka_unit_test(test_sets_take_rows_that_reference_later_ones),
		cmocka_unit_test(test_sets_notice_a_new_cascade),
		cmocka_unit_test(test_sets_tell_reads_that_differ),
	};

	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
