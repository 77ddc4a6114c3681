/* The three cases that enterprises ask for first, each with a kill -9:
 * customers in a CRM and an ERP, incidents in an issue tracker and a help desk,
 * and employees from an HRIS to several others. Their definitions stand in
 * tests/e2e/cases. */
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/world.h"

/* -- customers ------------------------------------------------------------- */
static void test_customers_of_crm_and_erp(void **state)
{
	const struct faults busy = {.late_ms = 300, .busy = 2, .page = 10};
	struct world *w = world_open();
	const struct world_system *crm = world_add(
		w, 0,
		(struct world_system){.table = "contacts",
				      .fields = {"email", "company", "phone"}},
		(struct mock_config){.client = "synod",
				     .client_secret = WORLD_SECRET});
	const struct world_system *erp = world_add(
		w, 1,
		(struct world_system){.table = "debtors",
				      .fields = {"mail", "name1", "tel"}},
		(struct mock_config){.token = WORLD_SECRET});
	const uint16_t port = world_listen(w);

	/* Ten are in both since an hour, under other ids. */
	mock_switch(crm->mock, (struct faults){.skew_ms = -3600000});
	world_enter(w, crm, 0, 20);
	world_enter(w, erp, 10, 15);
	mock_switch(crm->mock, busy);
	mock_switch(erp->mock,
		    (struct faults){.hooks_twice = 30, .hooks_shuffle_ms = 50});
	world_define(w, "customers");
	world_wait_right(w);
	stage_wait_running(w->stage);
	mock_send_hooks(erp->mock, port, "/hook/erp", WORLD_SECRET);

	mock_end_tokens(crm->mock);
	world_edit(w, crm, 12, 1, "renamed in the CRM");
	world_edit(w, erp, 12, 2, "dialled in the ERP");
	world_erase(w, erp, 13);
	world_erase(w, crm, 22);
	world_turn_away(w, crm, busy);
	world_wait_right(w);

	mock_switch(crm->mock, (struct faults){.holds_writes = 1});
	world_enter(w, erp, 25, 10);
	world_kill_at_write(w, crm, "crm/capture", busy);
	world_enter(w, crm, 35, 10);
	world_edit(w, erp, 3, 1, "renamed while it was down");
	world_wait_rest(w);

	world_check_written(crm, 5 + 10, 1);
	world_check_written(erp, 10 + 10, 1);
	assert_true(mock_truth(crm->mock).n_denied > 0);
	assert_true(mock_truth(erp->mock).n_hooks_taken > 0);
	world_finish(w);
}

/* -- incidents ------------------------------------------------------------- */
static void test_incidents_of_tracker_and_desk(void **state)
{
	const struct faults losing = {.close_after = 10, .late_ms = 100};
	struct world *w = world_open();
	const struct mock_config cfg = {.token = WORLD_SECRET};
	const struct world_system *tracker = world_add(
		w, 0,
		(struct world_system){.table = "issues",
				      .fields = {"title", "body", "state"}},
		cfg);
	const struct world_system *desk = world_add(
		w, 1,
		(struct world_system){.table = "tickets",
				      .fields = {"subject", "text", "status"}},
		cfg);

	world_define(w, "incidents");
	stage_wait_running(w->stage);
	world_enter(w, tracker, 0, 5);
	world_enter(w, desk, 5, 5);
	world_wait_right(w);

	/* Neither has heard of the other's edit. */
	acts_pause(w->stage, "incidents", "", true);
	world_edit(w, tracker, 1, 1, "the cause is found");
	world_edit(w, desk, 1, 2, "pending");
	world_edit(w, desk, 6, 2, "solved");
	world_edit(w, tracker, 6, 2, "reopened");
	acts_pause(w->stage, "incidents", "", false);
	world_wait_right(w);

	mock_switch(tracker->mock, (struct faults){.holds_writes = 1});
	mock_switch(desk->mock, losing);
	world_enter(w, desk, 10, 10);
	world_enter(w, tracker, 20, 10);
	world_kill_at_write(w, tracker, "tracker/capture", losing);
	world_edit(w, desk, 2, 2, "solved");
	world_erase(w, desk, 7);
	world_wait_rest(w);

	world_check_written(tracker, 5 + 10, 1);
	world_check_written(desk, 5 + 10, 0);
	world_finish(w);
}

/* -- employees ------------------------------------------------------------- */
/* What a receiver has that counts each message once, by its id. */
static json_t *read_messages(const struct world_system *s)
{
	char *text = mock_received(s->mock);
	json_t *messages = json_loads(text, 0, NULL), *ids = json_object();
	json_t *by_key = json_object(), *records = json_array(), *record;
	const char *name;

	for (size_t i = 0; i < json_array_size(messages); i++) {
		const json_t *message = json_array_get(messages, i);
		const json_t *body = json_object_get(message, "body");

		if (json_object_get(ids, world_text(message, "id")))
			continue;
		json_object_set_new(ids, world_text(message, "id"),
				    json_true());
		name = world_text(json_object_get(body, "key"), "id");
		if (strstr(world_text(body, "type"), ".deleted"))
			json_object_del(by_key, name);
		else
			json_object_set(by_key, name,
					json_object_get(body, "data"));
	}
	json_object_foreach(by_key, name, record)
		json_array_append(records, record);
	json_decref(by_key);
	json_decref(ids);
	json_decref(messages);
	free(text);
	return records;
}

static json_t *read_rows(const struct world_system *s)
{
	struct side_link *link = link_dial(s->side);
	struct side_rows rows = {0};
	json_t *records = json_array();

	if (!side_query(link,
			"SELECT json_object('mail', mail, 'name', name, "
			"'unit', unit) FROM staff",
			&rows, NULL))
		for (size_t i = 0; i < rows.n; i++)
			json_array_append_new(
				records, json_loads(rows.rows[i], 0, NULL));
	side_rows_free(&rows);
	side_hang_up(link);
	return records;
}

static void test_employees_go_from_hris_to_all(void **state)
{
	struct world *w = world_open();
	const struct mock_config cfg = {.token = WORLD_SECRET,
					.receiver_secret =
						"whsec_" WORLD_SIGNING_KEY};
	const struct world_system *hris = world_add(
		w, 0,
		(struct world_system){.table = "workers",
				      .fields = {"mail", "name", "unit"}},
		cfg);
	const struct world_system *directory =
		world_add(w, 1,
			  (struct world_system){
				  .table = "users",
				  .fields = {"login", "display", "department"}},
			  cfg);
	const struct world_system *badges = world_add(
		w, 2,
		(struct world_system){.table = "people",
				      .fields = {"mail", "name", "unit"},
				      .read = read_messages},
		cfg);

	w->systems[3] =
		(struct world_system){.table = "staff",
				      .fields = {"mail", "name", "unit"},
				      .read = read_rows,
				      .side = &w->rig.a};
	link_once(&w->rig.a, "CREATE TABLE staff (id text NOT NULL PRIMARY "
			     "KEY, mail text, name text, unit text)");
	world_enter(w, hris, 0, 10);
	world_define(w, "employees");
	world_wait_right(w);

	mock_switch(directory->mock, (struct faults){.holds_writes = 1});
	mock_switch(badges->mock, (struct faults){.close_after = 10});
	world_enter(w, hris, 10, 10);
	world_kill_at_write(w, directory, "directory/capture",
			    (struct faults){0});
	world_edit(w, hris, 3, 2, "sales");
	world_erase(w, hris, 4);
	stage_restart_owner(w->stage, "hris/capture");
	world_enter(w, hris, 20, 1);
	world_wait_rest(w);

	world_check_written(directory, 21, 1);
	assert_int_equal(mock_truth(hris->mock).n_writes, 0);
	assert_int_equal(mock_truth(badges->mock).n_badly_signed, 0);
	world_finish(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_customers_of_crm_and_erp),
		cmocka_unit_test(test_incidents_of_tracker_and_desk),
		cmocka_unit_test(test_employees_go_from_hris_to_all),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.api_cases", tests, NULL, NULL);
}
