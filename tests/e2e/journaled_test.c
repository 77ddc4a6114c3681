/* A write that Synod undoes, and a deleted row that it brings back, are in the
 * conflict journal; and the sides end equal. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/divergence.h"

#define TWO_WAY "    between: [a, b]\n    tables: all\n"
#define TABLES                                                            \
	"CREATE TABLE shop (id bigint PRIMARY KEY, note varchar(40));"    \
	"CREATE TABLE sale (id bigint PRIMARY KEY, shop bigint, note "    \
	"varchar(40), FOREIGN KEY (shop) REFERENCES shop (id) ON DELETE " \
	"CASCADE);"                                                       \
	"CREATE TABLE line (id bigint PRIMARY KEY, sale bigint, note "    \
	"varchar(40), FOREIGN KEY (sale) REFERENCES sale (id) ON DELETE " \
	"CASCADE)"
#define FILL                                                               \
	"INSERT INTO shop VALUES (1, 'north'), (2, 'south'), (3, 'east');" \
	"INSERT INTO sale VALUES (1, 1, 'first'), (2, 2, 'second');"       \
	"INSERT INTO line VALUES (1, 1, 'bread'), (2, 2, 'milk')"

enum { PATH_BYTES = FLEET_PATH_MAX + 64 };

static const char ROWS[] =
	"SELECT 1, id, note FROM shop UNION ALL SELECT 2, id, note FROM sale "
	"UNION ALL SELECT 3, id, note FROM line ORDER BY 1, 2";

static void begin(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_open(r, a, b);
	rig_run_both(r, TABLES);
	link_once(&r->a, FILL);
	rig_sync(r, TWO_WAY);
	rig_wait_equal(r, ROWS);
	divergence_verify(&r->stage);
}

static void end(struct rig *r)
{
	rig_wait_equal(r, ROWS);
	acts_wait_letters(&r->stage, 0);
	rig_finish(r);
}

/* -- cascades -------------------------------------------------------------- */
static void cascade_two_levels(enum side_kind a, enum side_kind b)
{
	struct rig r;

	begin(&r, a, b);
	rig_write_apart(&r, "DELETE FROM shop WHERE id = 1",
			"INSERT INTO line VALUES (3, 1, 'added');"
			"UPDATE line SET note = 'edited' WHERE id = 1");
	divergence_wait_journaled(&r.stage, "added");
	divergence_wait_journaled(&r.stage, "edited");
	end(&r);
}

static void test_a_cascade_of_mariadb_takes_new_children(void **state)
{
	cascade_two_levels(SIDE_MARIADB, SIDE_SQLITE);
}

static void test_a_cascade_of_postgres_takes_new_children(void **state)
{
	cascade_two_levels(SIDE_POSTGRES, SIDE_MARIADB);
}

/* -- sites ----------------------------------------------------------------- */
struct chain {
	struct rig rig;
	struct side tills[3]; /* from 1 */
};

static void define_chain(struct chain *c, const char *sites)
{
	stage_definef(&c->rig.stage,
		      "synod: 1\nconnections:\n%s  tills: { type: sqlite, "
		      "path: %s/$site/till.db, sites: %s }\nsyncs:\n  pair:\n"
		      "    between: [a, tills]\n"
		      "    tables: [shop, sale, line]\n",
		      c->rig.a.yaml, c->rig.dir, sites);
}

static void wait_chain_equal(struct chain *c)
{
	for (int i = 1; i <= 2; i++)
		stage_wait_equal(&c->rig.stage, &c->rig.a, &c->tills[i], ROWS);
}

static void begin_chain(struct chain *c)
{
	char dir[PATH_BYTES];

	rig_open(&c->rig, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&c->rig.a, TABLES ";" FILL);
	for (int i = 1; i <= 2; i++) {
		(void)snprintf(dir, sizeof dir, "%s/%d", c->rig.dir, i);
		assert_int_equal(mkdir(dir, 0700), 0);
		side_sqlite(&c->tills[i], "till", dir);
		link_once(&c->tills[i], "PRAGMA journal_mode = wal;" TABLES);
	}
	define_chain(c, "1..2");
	stage_wait_running(&c->rig.stage);
	wait_chain_equal(c);
	divergence_verify(&c->rig.stage);
}

static void end_chain(struct chain *c)
{
	wait_chain_equal(c);
	acts_wait_letters(&c->rig.stage, 0);
	rig_finish(&c->rig);
}

static void test_a_returning_site_has_lines_of_a_deleted_sale(void **state)
{
	struct chain c;

	begin_chain(&c);
	define_chain(&c, "[1]");
	link_once(&c.rig.a, "DELETE FROM sale WHERE id = 1");
	acts_wait_number(&c.rig.stage, &c.tills[1], "SELECT count(*) FROM line",
			 1);
	link_once(&c.tills[2], "INSERT INTO line VALUES (3, 1, 'added')");
	define_chain(&c, "1..2");
	divergence_wait_journaled(&c.rig.stage, "added");
	end_chain(&c);
}

static void replace_file(const char *path, const char *by)
{
	static const char *const ends[] = {"-wal", "-shm"};
	char other[2 * PATH_BYTES];

	for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
		(void)snprintf(other, sizeof other, "%s%s", path, ends[i]);
		(void)unlink(other);
	}
	assert_int_equal(rename(by, path), 0);
}

/* The file of till 2 is replaced by an older one of that till. */
static void restore_till(int from)
{
	struct chain c;
	struct stage *s = &c.rig.stage;
	char backup[PATH_BYTES];

	begin_chain(&c);
	(void)snprintf(backup, sizeof backup, "%s/backup", c.rig.dir);
	link_oncef(&c.tills[from], "VACUUM INTO '%s'", backup);
	link_once(&c.tills[2], "DELETE FROM shop WHERE id = 3");
	acts_wait_number(s, &c.tills[1], "SELECT count(*) FROM shop", 2);
	wait_chain_equal(&c);
	acts_wait_in_flight(s, false);
	stage_kill_all(s);
	replace_file(c.tills[2].where, backup);
	stage_start_all(s);
	stage_wait_ready(s);
	acts_wait_event(s, "gap_healed");
	wait_chain_equal(&c);
	if (link_number_once(&c.rig.a, "SELECT count(*) FROM shop") == 3)
		divergence_wait_journaled(s, "east");
	end_chain(&c);
}

static void test_an_old_backup_of_a_site_has_a_deleted_row(void **state)
{
	restore_till(2);
}

static void test_a_file_of_another_site_has_a_deleted_row(void **state)
{
	restore_till(1);
}

/* -- a server -------------------------------------------------------------- */
static void must(struct rig *r, int rc, const struct err *e)
{
	if (rc)
		stage_fail(&r->stage, "%s", e->text);
}

/* Side b has changed shop 1 since the backup, and has left shop 2 alone. */
static void test_a_restored_server_is_written_unnoticed(void **state)
{
	struct rig r;
	struct stage *s = &r.stage;
	struct err e = {0};

	begin(&r, SIDE_POSTGRES, SIDE_SQLITE);
	must(&r, pg_server_backup(r.servers[0], &e), &e);
	link_once(&r.b, "UPDATE shop SET note = 'of b' WHERE id = 1");
	link_once(&r.a, "UPDATE shop SET note = 'of a' WHERE id = 3");
	rig_wait_equal(&r, ROWS);
	acts_wait_in_flight(s, false);
	stage_kill_all(s);
	must(&r, pg_server_restore(r.servers[0], &e), &e);
	link_once(&r.a, "UPDATE shop SET note = 'contested' WHERE id = 1;"
			"UPDATE shop SET note = 'unnoticed' WHERE id = 2;"
			"INSERT INTO shop VALUES (4, 'west')");
	stage_start_all(s);
	stage_wait_ready(s);
	divergence_wait_journaled(s, "contested");
	divergence_wait_journaled(s, "unnoticed");
	acts_wait_number(s, &r.b, "SELECT count(*) FROM shop WHERE id = 4", 1);
	end(&r);
}

static void test_a_write_within_a_gap_meets_a_change(void **state)
{
	struct rig r;
	struct stage *s = &r.stage;

	begin(&r, SIDE_POSTGRES, SIDE_SQLITE);
	stage_kill_all(s);
	rig_stop_postgres(&r, 0);
	rig_start_postgres(&r, 0);
	rig_run_as_admin(&r, 0,
			 "SELECT pg_drop_replication_slot(slot_name) FROM "
			 "pg_replication_slots");
	link_once(&r.a, "UPDATE shop SET note = 'missed' WHERE id = 2;"
			"UPDATE shop SET note = 'doomed' WHERE id = 3");
	link_once(&r.b, "UPDATE shop SET note = 'captured' WHERE id = 2;"
			"DELETE FROM shop WHERE id = 3");
	stage_start_all(s);
	stage_wait_ready(s);
	divergence_wait_journaled(s, "missed");
	divergence_wait_journaled(s, "doomed");
	end(&r);
}

/* -- a table that is declared anew ----------------------------------------- */
/* A change of the former table is still on its way to b, which writes the row
 * after another expression has made it a new table. */
static void test_a_late_row_of_a_replaced_table(void **state)
{
	static const char tables[] =
		"    between: [a, b]\n    tables:\n      - table: shop\n"
		"        fields: [id, { a: note, b: note, to_a: lower(v), "
		"to_b: lower(v) }]\n";
	static const char shops[] = "SELECT id, note FROM shop ORDER BY id";
	struct rig r;
	struct stage *s = &r.stage;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	rig_run_both(&r, TABLES);
	link_once(&r.a, FILL);
	rig_sync(&r, "    between: [a, b]\n    tables: [shop]\n");
	divergence_verify(s);
	acts_pause(s, "pair", "", true);
	acts_wait_view(s, &(struct acts_view){"pair", "paused", "", ""});
	acts_wait_in_flight(s, false);
	link_once(&r.a, "UPDATE shop SET note = 'late' WHERE id = 1");
	acts_wait_in_flight(s, true);
	rig_define(&r, tables);
	link_once(&r.b, "UPDATE shop SET note = 'newer' WHERE id = 1");
	acts_pause(s, "pair", "", false);
	divergence_wait_journaled(s, "newer");
	rig_wait_equal(&r, shops);
	divergence_verify(s);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_cascade_of_mariadb_takes_new_children),
		cmocka_unit_test(test_a_cascade_of_postgres_takes_new_children),
		cmocka_unit_test(
			test_a_returning_site_has_lines_of_a_deleted_sale),
		cmocka_unit_test(
			test_an_old_backup_of_a_site_has_a_deleted_row),
		cmocka_unit_test(test_a_file_of_another_site_has_a_deleted_row),
		cmocka_unit_test(test_a_restored_server_is_written_unnoticed),
		cmocka_unit_test(test_a_write_within_a_gap_meets_a_change),
		cmocka_unit_test(test_a_late_row_of_a_replaced_table),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	cmocka_set_skip_filter(getenv("SYNOD_SKIP"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
