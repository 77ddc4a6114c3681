/* Rows with large values (proto/cargo.h) between PostgreSQL, MariaDB and
 * SQLite, two-way: they arrive whole, updates that leave the value alone do,
 * too, two versions are one in the end, and a node that dies while it reads a
 * document costs nothing. SYNOD_MIB: how large the largest one is. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/e2e/rig.h"

enum { MIB_MAX = 6, TEXT_MAX = 1024 };

static const char ALL[] = "SELECT id, n, body FROM document ORDER BY id";

struct documents {
	struct rig rig;
	struct side lite;
	const struct side *sides[3];
};

static unsigned largest(void)
{
	return (unsigned)stage_setting("SYNOD_MIB", MIB_MAX);
}

static void begin(struct documents *d)
{
	rig_open(&d->rig, SIDE_POSTGRES, SIDE_MARIADB);
	side_sqlite(&d->lite, "c", d->rig.dir);
	rig_run_as_admin(&d->rig, 1,
			 "SET GLOBAL max_allowed_packet = 512 << 20");
	d->sides[0] = &d->rig.a;
	d->sides[1] = &d->rig.b;
	d->sides[2] = &d->lite;
	for (int i = 0; i < 3; i++)
		link_once(d->sides[i],
			  i == 1 ? "CREATE TABLE document (id INT PRIMARY KEY, "
				   "n INT, body LONGTEXT)"
				 : "CREATE TABLE document (id INTEGER PRIMARY "
				   "KEY, n INTEGER, body TEXT)");
	link_once(d->sides[0], "ALTER TABLE document REPLICA IDENTITY FULL");
	stage_definef(&d->rig.stage,
		      "synod: 1\nconnections:\n%s%s%ssyncs:\n  documents:\n"
		      "    between: [a, b, c]\n    tables: [document]\n",
		      d->rig.a.yaml, d->rig.b.yaml, d->lite.yaml);
	stage_wait_running(&d->rig.stage);
}

static void wait_equal(struct documents *d)
{
	stage_wait_equal(&d->rig.stage, d->sides[0], d->sides[1], ALL);
	stage_wait_equal(&d->rig.stage, d->sides[0], d->sides[2], ALL);
}

/* A text of so many MiB, none of which is like the other. */
static const char *body_of(int side, unsigned mib, char buf[TEXT_MAX])
{
	if (side == 0)
		snprintf(buf, TEXT_MAX,
			 "(SELECT string_agg(lpad(i::text, 16, '-'), '') FROM "
			 "generate_series(1, %u) i)",
			 mib << 16);
	else if (side == 1)
		snprintf(buf, TEXT_MAX,
			 "concat('first', repeat('sixteen letters ', %u), "
			 "'last')",
			 mib << 16);
	else
		snprintf(buf, TEXT_MAX,
			 "'one' || replace(hex(zeroblob(%u)), '00', "
			 "'sixteen letters ') || 'end'",
			 mib << 16);
	return buf;
}

static void write_body(struct documents *d, int side, int id, unsigned mib)
{
	char body[TEXT_MAX];

	link_oncef(d->sides[side],
		   "INSERT INTO document (id, n, body) VALUES (%d, 0, %s)", id,
		   body_of(side, mib, body));
}

static void test_documents_arrive_from_everywhere(void **state)
{
	struct documents d;
	char body[TEXT_MAX];

	begin(&d);
	for (int side = 0; side < 3; side++) {
		write_body(&d, side, side + 1, largest() >> side);
		write_body(&d, side, side + 11, 1);
	}
	wait_equal(&d);
	/* The value stays as it is; each row at another side than its own. */
	for (int side = 0; side < 3; side++)
		link_oncef(d.sides[side],
			   "UPDATE document SET n = %d WHERE id = %d", side + 5,
			   (side + 1) % 3 + 1);
	wait_equal(&d);
	/* Two versions that have not seen each other. */
	link_oncef(d.sides[1], "UPDATE document SET body = %s WHERE id = 1",
		   body_of(1, largest(), body));
	link_once(d.sides[2], "UPDATE document SET n = 9 WHERE id = 1");
	link_once(d.sides[0],
		  "UPDATE document SET body = 'short' WHERE id = 1");
	wait_equal(&d);
	link_once(d.sides[0], "DELETE FROM document WHERE id < 10");
	wait_equal(&d);
	rig_finish(&d.rig);
}

static void test_a_node_dies_while_it_reads_a_document(void **state)
{
	struct documents d;

	begin(&d);
	struct stage *stage = &d.rig.stage;
	for (int side = 0; side < 3; side += 2) {
		const char *task = side ? "c/capture" : "a/capture";
		unsigned node = stage_owner(stage, task);
		write_body(&d, side, side + 1, largest());
		stage_nap_ms(100);
		fleet_kill(stage->fleet, node);
		wait_equal(&d);
		stage_start(stage, node);
		stage_wait_ready(stage);
	}
	assert_int_equal(2, link_number_once(d.sides[1],
					     "SELECT count(*) FROM document"));
	rig_finish(&d.rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_documents_arrive_from_everywhere),
		cmocka_unit_test(test_a_node_dies_while_it_reads_a_document),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
