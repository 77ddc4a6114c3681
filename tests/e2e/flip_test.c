/* Who has written a row sees his value until another one wins for good: an
 * older one that was under way does not take its place for a moment. A trigger
 * of the application notes every value that a row had, in its order. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/rng.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

enum { WRITERS = 2, ROWS = 30, WRITES = 500, DELETED = 400 };

/* What a transaction wrote in between nobody has seen: tx tells them apart.
 * Those of users write a row once. */
static void watch(const struct side *s)
{
	struct side_link *link = link_dial(s);

	if (s->kind == SIDE_MARIADB)
		link_must(link,
			  "CREATE TABLE had (at BIGINT AUTO_INCREMENT PRIMARY "
			  "KEY, id BIGINT NOT NULL, uid TEXT NOT NULL, tx "
			  "BIGINT NOT NULL);"
			  "CREATE TRIGGER had AFTER UPDATE ON item FOR EACH "
			  "ROW INSERT INTO had (id, uid, tx) VALUES (NEW.id, "
			  "NEW.uid, IF(@@skip_replication, (SELECT "
			  "max(applied_index) FROM _synod_checkpoint), "
			  "-CAST(uuid_short() AS SIGNED)))");
	else if (s->kind == SIDE_SQLITE)
		link_must(link,
			  "CREATE TABLE had (at INTEGER PRIMARY KEY, id BIGINT "
			  "NOT NULL, uid TEXT NOT NULL, tx BIGINT NOT NULL);"
			  "CREATE TRIGGER had AFTER UPDATE ON item BEGIN "
			  "INSERT INTO had (id, uid, tx) SELECT NEW.id, "
			  "NEW.uid, CASE applying WHEN '' THEN -(SELECT "
			  "coalesce(max(at), 0) + 1 FROM had) ELSE (SELECT "
			  "max(applied_index) FROM _synod_checkpoint) END FROM "
			  "_synod_state; END");
	else
		link_must(
			link,
			"CREATE TABLE public.had (at BIGSERIAL PRIMARY KEY, id "
			"BIGINT NOT NULL, uid TEXT NOT NULL, tx BIGINT NOT "
			"NULL DEFAULT txid_current());"
			"CREATE FUNCTION public.had() RETURNS trigger LANGUAGE "
			"plpgsql SET search_path = public AS $$ BEGIN INSERT "
			"INTO had (id, uid) VALUES (NEW.id, NEW.uid); RETURN "
			"NULL; END $$;"
			"CREATE TRIGGER had AFTER UPDATE ON item FOR EACH "
			"ROW EXECUTE FUNCTION public.had()");
	side_hang_up(link);
}

/* Values that were gone and came back. */
static int64_t count_flips(const struct side *s)
{
	struct side_link *link = link_dial(s);

	assert_true(link_number(link, "SELECT count(*) FROM had") >= WRITES);
	int64_t n = link_number(
		link,
		"WITH seen AS (SELECT at, id, uid FROM (SELECT at, id, uid, "
		"tx, "
		"lead(tx) OVER (PARTITION BY id ORDER BY at) AS next FROM had) "
		"AS a WHERE next IS NULL OR next <> tx), "
		"other AS (SELECT at, id, uid FROM (SELECT at, id, uid, "
		"lag(uid) OVER (PARTITION BY id ORDER BY at) AS prior FROM "
		"seen) AS b WHERE prior IS NULL OR prior <> uid) "
		"SELECT count(*) FROM (SELECT uid, lead(uid, 2) OVER "
		"(PARTITION "
		"BY id ORDER BY at) AS later FROM other) AS c WHERE uid = "
		"later");

	side_hang_up(link);
	return n;
}

/* On MariaDB the apply task waits for the side's capture only for a limited
 * time, and then writes regardless. That depends on the machine's speed. */
static bool was_capture_late(struct rig *r, const struct side *s)
{
	char text[128];
	bool was_late = false;

	snprintf(text, sizeof text, "event=capture_wait_timeout connection=%s",
		 s->name);
	for (unsigned i = 0; i < STAGE_NODES; i++)
		was_late |= stage_log_says(&r->stage, i, text);
	if (was_late)
		print_message("the capture of %s was late\n", s->name);
	return was_late;
}

static void write_both(struct rig *r)
{
	const struct side *const sides[] = {&r->a, &r->b};
	const struct load_spec spec = {.table = "item",
				       .kind = LOAD_REGISTER,
				       .n_keys = ROWS,
				       .per_second = 200,
				       .seed = rig_seed()};
	struct load *list[2 * WRITERS];

	load_run(sides, 2, spec, WRITES, list);
	load_free(list, 2 * WRITERS);
}

/* Both sides have these rows, and are kept in step. */
static void open_rows(struct rig *r, enum side_kind kind, unsigned n,
		      const char *conflicts)
{
	char sql[256];

	rig_open(r, kind, kind);
	rig_create_table(r, "item");
	load_put_rows(&r->a, n);
	load_put_rows(&r->b, n);
	snprintf(sql, sizeof sql,
		 "    between: [a, b]\n    tables: [item]\n"
		 "    conflicts: { default: last-write-wins, %s }\n",
		 conflicts);
	rig_sync(r, sql);
	/* A group with rows of the initial load omits no newer row. */
	rig_settle(r);
}

static void flips(enum side_kind kind)
{
	struct rig r;

	open_rows(&r, kind, ROWS, "merge: rows");
	watch(&r.a);
	watch(&r.b);
	write_both(&r);
	rig_end_equal(&r, "SELECT id,uid,saw,n,note FROM item ORDER BY id");
	rig_check(&r);
	int64_t at_a = count_flips(&r.a), at_b = count_flips(&r.b);
	print_message("%lld and %lld values came back\n", (long long)at_a,
		      (long long)at_b);
	if ((at_a && !was_capture_late(&r, &r.a)) ||
	    (at_b && !was_capture_late(&r, &r.b)))
		stage_fail(&r.stage, "values were gone for a moment");
	rig_close(&r);
}

/* -- rows that were deleted ------------------------------------------------ */
/* Rows that come into the table, save those that go in the same transaction:
 * nobody has seen them. */
static void watch_births(struct side_link *link, enum side_kind kind)
{
	link_must(link, kind == SIDE_POSTGRES
				? "CREATE TABLE public.born (id BIGINT, tx "
				  "BIGINT)"
				: "CREATE TABLE born (id BIGINT, tx BIGINT)");
	if (kind == SIDE_POSTGRES)
		link_must(link,
			  "CREATE FUNCTION public.born() RETURNS trigger "
			  "LANGUAGE "
			  "plpgsql SET search_path = public AS $$ BEGIN IF "
			  "TG_OP = 'INSERT' THEN INSERT INTO born VALUES "
			  "(NEW.id, txid_current()); ELSE DELETE FROM born "
			  "WHERE id = OLD.id AND tx = txid_current(); END IF; "
			  "RETURN NULL; END $$;"
			  "CREATE TRIGGER born AFTER INSERT OR DELETE ON item "
			  "FOR EACH ROW EXECUTE FUNCTION public.born()");
	else if (kind == SIDE_MARIADB)
		link_must(link,
			  "CREATE TRIGGER born AFTER INSERT ON item FOR EACH "
			  "ROW INSERT INTO born VALUES (NEW.id, (SELECT "
			  "max(applied_index) FROM _synod_checkpoint));"
			  "CREATE TRIGGER gone AFTER DELETE ON item FOR EACH "
			  "ROW DELETE FROM born WHERE id = OLD.id AND tx = "
			  "(SELECT max(applied_index) FROM _synod_checkpoint)");
	else
		link_must(link,
			  "CREATE TRIGGER born AFTER INSERT ON item BEGIN "
			  "INSERT INTO born SELECT NEW.id, max(applied_index) "
			  "FROM _synod_checkpoint; END;"
			  "CREATE TRIGGER gone AFTER DELETE ON item BEGIN "
			  "DELETE FROM born WHERE id = OLD.id AND tx = (SELECT "
			  "max(applied_index) FROM _synod_checkpoint); END");
}

/* One side changes a row, and while that is under way the other one deletes
 * it, which counts: it must not be there for a moment. */
static void deleted(enum side_kind kind)
{
	struct rig r;
	struct rng rng;

	rng_init(&rng, rig_seed());
	open_rows(&r, kind, DELETED, "delete_vs_update: delete-wins");
	struct side_link *at_a = link_dial(&r.a), *at_b = link_dial(&r.b);
	watch_births(at_b, kind);
	for (int i = 1; i <= DELETED; i++) {
		const struct timespec nap = {
			.tv_nsec = (long)rng_below(&rng, 8000000)};
		link_mustf(at_a, "UPDATE item SET n = n + 1 WHERE id = %d", i);
		nanosleep(&nap, NULL);
		link_mustf(at_b, "DELETE FROM item WHERE id = %d", i);
	}
	rig_end_equal(&r, "SELECT id,uid,saw,n,note FROM item ORDER BY id");
	/* Behind them are rows of rig_settle. */
	assert_int_equal(
		link_numberf(at_a, "SELECT count(*) FROM item WHERE id <= %d",
			     DELETED),
		0);
	int64_t n = link_numberf(
		at_b, "SELECT count(*) FROM born WHERE id <= %d", DELETED);
	if (n && !was_capture_late(&r, &r.b))
		stage_fail(&r.stage, "%lld rows came back, the first is %lld",
			   (long long)n,
			   (long long)link_number(at_b,
						  "SELECT min(id) FROM born"));
	side_hang_up(at_a);
	side_hang_up(at_b);
	rig_close(&r);
}

static void test_postgres_leaves_deleted_what_was_deleted(void **state)
{
	deleted(SIDE_POSTGRES);
}

static void test_sqlite_leaves_deleted_what_was_deleted(void **state)
{
	deleted(SIDE_SQLITE);
}

static void test_mariadb_leaves_deleted_what_was_deleted(void **state)
{
	deleted(SIDE_MARIADB);
}

static void test_postgres_keeps_what_was_just_written(void **state)
{
	flips(SIDE_POSTGRES);
}

static void test_sqlite_keeps_what_was_just_written(void **state)
{
	flips(SIDE_SQLITE);
}

static void test_mariadb_keeps_what_was_just_written(void **state)
{
	flips(SIDE_MARIADB);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_keeps_what_was_just_written),
		cmocka_unit_test(test_sqlite_keeps_what_was_just_written),
		cmocka_unit_test(test_mariadb_keeps_what_was_just_written),
		cmocka_unit_test(test_postgres_leaves_deleted_what_was_deleted),
		cmocka_unit_test(test_sqlite_leaves_deleted_what_was_deleted),
		cmocka_unit_test(test_mariadb_leaves_deleted_what_was_deleted),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.flip", tests, NULL, NULL);
}
