/* Refounding: what of the old cluster's state stays, and what does not. */
#include "cluster/core/control/cluster_restore.h"

#include <string.h>

#include "commands.h"
#include "entries.h"
#include "proto/codec.h"
#include "tests/unit/unit.h"

enum { SHOP = 1, CRM = 2, SYNC = 1, TABLE = 1, LATER = 1000000 };

static void found(struct machine *m, bool uses_adapter)
{
	Synod__Command__Cluster body;
	Synod__Command__Command command = SYNOD__COMMAND__COMMAND__INIT;
	uint8_t id[CONTROL_ID_BYTES] = {1};
	char name[] = "old";
	struct declare a;

	synod__command__cluster__init(&body);
	body.cluster_id = (ProtobufCBinaryData){sizeof id, id};
	body.name = name;
	codec_wrap(&command.base, &body.base);
	machine_command(m, &command);
	entry_member(m, 1, "n1");
	declare_init(&a);
	declare_connection(&a, SHOP, "shop");
	declare_connection(&a, CRM, "crm")->has_book = uses_adapter;
	declare_table(&a, declare_sync(&a, SYNC, "one", 6, false), TABLE,
		      "contacts");
	entry_revision(m, 0, &a);
	entry_assign(m, SHOP, 1, 0);
	declare_free(&a);
}

static struct refounding_report refound(struct machine *m, uint8_t id)
{
	const struct refounding r = {
		.cluster_id = {id}, .index = (uint64_t)id * LATER, .how = "so"};
	struct refounding_report report;

	control_flush(&m->control, &m->kv);
	refounding_apply(&m->control, &m->kv, &r, &report);
	return report;
}

static void test_the_databases_keep_the_first_id(void **state)
{
	struct machine *m = *state;
	struct control_cluster cluster;
	struct control_member member;

	found(m, false);

	refound(m, 2);
	assert_int_equal(refound(m, 3).n_tables, 1);

	assert_true(control_cluster(&m->kv, &cluster));
	assert_int_equal(cluster.id[0], 3);
	assert_int_equal(cluster.origin_id[0], 1);
	assert_false(control_member(&m->kv, 1, &member));
	assert_int_equal(tasks_find(&m->control.tasks, SHOP)->node_id, 0);
	assert_int_equal(tasks_low_index(&m->control.tasks), 3 * LATER);
	assert_false(tasks_is_paused(&m->control.tasks, SYNC, TABLE));
}

static void test_a_table_of_an_api_pauses(void **state)
{
	struct machine *m = *state;

	found(m, true);

	assert_int_equal(refound(m, 2).n_paused, 1);

	const struct tasks_pause *p =
		tasks_pause_of(&m->control.tasks, SYNC, TABLE);
	assert_non_null(p);
	assert_non_null(strstr(p->reason, "duplicates"));
	assert_true(p->blind == (catalog_bit(CRM) | catalog_bit(SHOP)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			test_the_databases_keep_the_first_id, machine_setup,
			machine_teardown),
		cmocka_unit_test_setup_teardown(test_a_table_of_an_api_pauses,
						machine_setup,
						machine_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
