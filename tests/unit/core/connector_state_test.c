/* Connector states: edits count with their batch, the inbox, and who owns the
 * tasks. */
#include "cluster/core/storage/connector_state.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/core/tasks/placement.h"
#include "commands.h"
#include "entries.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { SHOP = 1, CRM = 2, SYNC = 1 };
#define NOW ((int64_t)1000000000000)
#define DAY ((int64_t)24 * 3600 * 1000000)

struct world {
	struct machine *m;
	struct declare a;
	struct value_buf edits, key, value;
	uint64_t n_batches;
};

static void revise(struct world *w)
{
	entry_revision(w->m, catalog_revision(w->m->control.catalog), &w->a);
	assert_int_equal(control_refusal(&w->m->control)->code, 0);
}

static const struct task *task_of(const struct world *w, uint32_t id)
{
	return tasks_find(&w->m->control.tasks, id);
}

static void assign(struct world *w, uint32_t id, uint64_t node_id)
{
	entry_assign(w->m, id, node_id, task_of(w, id)->epoch);
}

/* The CRM is only written. */
static int setup(void **state)
{
	struct world *w = mem_zero(1, sizeof *w);

	machine_setup((void **)&w->m);
	entry_member(w->m, 1, "n1");
	declare_init(&w->a);
	declare_connection(&w->a, SHOP, "shop");
	declare_connection(&w->a, CRM, "crm")->has_book = true;
	declare_table(&w->a, declare_sync(&w->a, SYNC, "one", 6, false), 1,
		      "contacts");
	revise(w);
	assign(w, CRM, 1);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;
	void *m = w->m;

	machine_teardown(&m);
	declare_free(&w->a);
	value_buf_free(&w->edits);
	value_buf_free(&w->key);
	value_buf_free(&w->value);
	free(w);
	return 0;
}

static struct bytes text(const char *s)
{
	return (struct bytes){(const uint8_t *)s, strlen(s)};
}

static void edit(struct world *w, const char *key, const char *value)
{
	state_edit_add(&w->edits, text(key), text(value));
}

/* With the edits that have gathered. Gives the code of its refusal. */
static int give_batch(struct world *w, uint32_t id, uint64_t epoch)
{
	Synod__Command__Batch b = SYNOD__COMMAND__BATCH__INIT;
	struct value_buf from = {0}, to = {0};

	connector_state_position(&w->m->kv, id, &from);
	value_buf_varint(&to, ++w->n_batches);
	b.task_id = id;
	b.epoch = epoch;
	b.from = codec_lend(value_buf_view(&from));
	b.to = codec_lend(value_buf_view(&to));
	b.state_edits = codec_lend(value_buf_view(&w->edits));
	b.time_us = NOW;
	machine_command(w->m, COMMAND(BATCH, batch, &b));
	w->edits.len = 0;
	value_buf_free(&from);
	value_buf_free(&to);
	return control_refusal(&w->m->control)->code;
}

static void commit(struct world *w)
{
	assert_int_equal(give_batch(w, CRM, task_of(w, CRM)->epoch), 0);
}

static bool has(struct world *w, const char *key, const char *value)
{
	return connector_state_get(&w->m->kv, CRM, text(key), &w->value) &&
	       bytes_compare(value_buf_view(&w->value), text(value)) == 0;
}

static bool seek(struct world *w, const char *from)
{
	value_buf_set(&w->key, text(from));
	return connector_state_seek(&w->m->kv, CRM, &w->key, &w->value);
}

static size_t count_entries(struct world *w)
{
	size_t n = 0;

	for (bool is = seek(w, ""); is; n++) {
		value_buf_put(&w->key, "", 1);
		is = connector_state_seek(&w->m->kv, CRM, &w->key, &w->value);
	}
	return n;
}

static int post(struct world *w, const char *table, const char *event_id,
		struct bytes content, int64_t time_us)
{
	Synod__Command__Inbox in;
	Synod__Command__Inbox__Item item = SYNOD__COMMAND__INBOX__ITEM__INIT;
	Synod__Command__Inbox__Item *items[] = {&item};

	synod__command__inbox__init(&in);
	item.event_id = codec_lend(text(event_id));
	item.content = codec_lend(content);
	in.connection_id = CRM;
	in.table = command_text(table);
	in.is_payload = true;
	in.time_us = time_us;
	in.items = items;
	in.n_items = 1;
	assert_int_equal(command_level(COMMAND(INBOX, inbox, &in)),
			 LEVEL_CONNECTOR_STATE);
	machine_command(w->m, COMMAND(INBOX, inbox, &in));
	return control_refusal(&w->m->control)->code;
}

/* -- edits ----------------------------------------------------------------- */
static void test_edits_count_in_order_with_their_batch(void **state)
{
	struct world *w = *state;

	edit(w, "b", "1");
	edit(w, "d", "2");
	edit(w, "b", "3");
	edit(w, "a", "4");
	edit(w, "a", "");
	commit(w);
	machine_restart(w->m);

	assert_true(has(w, "b", "3"));
	assert_int_equal(count_entries(w), 2);
	assert_true(seek(w, "c"));
	assert_memory_equal(w->key.data, "d", 1);
	assert_false(seek(w, "e"));
	assert_false(
		connector_state_get(&w->m->kv, SHOP, text("b"), &w->value));
}

static void test_a_refused_batch_edits_nothing(void **state)
{
	struct world *w = *state;

	edit(w, "a", "1");
	assert_int_not_equal(give_batch(w, CRM, task_of(w, CRM)->epoch - 1), 0);
	edit(w, "a", "1");
	value_buf_varint(&w->edits, 9); /* a key that is not there */
	assert_int_not_equal(give_batch(w, CRM, task_of(w, CRM)->epoch), 0);
	assign(w, SHOP, 1);
	edit(w, "a", "1");
	assert_int_not_equal(give_batch(w, SHOP, task_of(w, SHOP)->epoch), 0);

	assert_int_equal(count_entries(w), 0);
	connector_state_position(&w->m->kv, CRM, &w->value);
	assert_int_equal(w->value.len, 0);
}

static void test_a_state_stays_while_no_sync_uses_it(void **state)
{
	struct world *w = *state;

	edit(w, "a", "1");
	commit(w);
	w->a.d.n_syncs = 0;
	revise(w);

	assert_null(task_of(w, CRM));
	assert_true(has(w, "a", "1"));
	assert_int_equal(post(w, "t", "", text("7"), NOW), ERR_NOTFOUND);
}

static void test_a_dropped_state_is_deleted_in_steps(void **state)
{
	enum { N = 5000 };
	struct world *w = *state;
	Synod__Command__Tidy tidy = SYNOD__COMMAND__TIDY__INIT;
	char key[16];
	size_t n_steps = 0;

	for (int i = 0; i < N; i++) {
		(void)snprintf(key, sizeof key, "k%d", i);
		edit(w, key, "old");
	}
	commit(w);
	assert_int_equal(post(w, "t", "e1", text("7"), NOW), 0);
	w->a.d.n_syncs = 0;
	w->a.d.n_connections = 1;
	revise(w);
	declare_connection(&w->a, CRM, "desk")->has_book = true;
	declare_table(&w->a, declare_sync(&w->a, 2, "two", 6, false), 2, "u");
	revise(w);

	assert_int_equal(count_entries(w), 0);
	assert_int_equal(post(w, "t", "e1", text("7"), NOW), 0);
	assert_true(map_count(w->m->map) > N);
	for (; w->m->control.has_state_garbage && n_steps < 9; n_steps++)
		machine_command(w->m, COMMAND(TIDY, tidy, &tidy));
	assert_int_equal(n_steps, 3);
	assert_true(map_count(w->m->map) < 100);
	assert_int_equal(count_entries(w), 1);
}

/* -- the inbox ------------------------------------------------------------- */
static void test_a_post_stands_under_its_entry(void **state)
{
	struct world *w = *state;
	struct inbox_message got;

	assert_int_equal(post(w, "contacts", "", text("{}"), NOW), 0);

	assert_true(seek(w, ""));
	assert_int_equal(w->key.len, 13);
	assert_int_equal(w->key.data[0], CONNECTOR_STATE_INBOX);
	assert_int_equal(w->key.data[8], w->m->next_index - 1);
	assert_true(inbox_message_read(value_buf_view(&w->value), &got));
	assert_true(got.is_payload);
	assert_int_equal(bytes_compare(got.table, text("contacts")), 0);
	assert_int_equal(bytes_compare(got.content, text("{}")), 0);
}

static void test_an_event_counts_once_in_three_days(void **state)
{
	struct world *w = *state;

	post(w, "t", "e1", text("7"), NOW);
	assert_int_equal(post(w, "t", "e1", text("7"), NOW + 3 * DAY), 0);
	post(w, "t", "e1", text("7"), NOW - DAY); /* another node's clock */
	assert_int_equal(count_entries(w), 1);
	post(w, "u", "e1", text("7"), NOW);
	post(w, "t", "", text("7"), NOW);
	post(w, "t", "", text("7"), NOW);
	assert_int_equal(count_entries(w), 4);

	const size_t n = map_count(w->m->map);
	post(w, "t", "e1", text("7"), NOW + 3 * DAY + 1);
	post(w, "t", "e1", text("7"), NOW + 4 * DAY);
	assert_int_equal(count_entries(w), 5);
	/* One post more, and the two keys of the other table's event less. */
	assert_int_equal(map_count(w->m->map), n + 1 - 2);
}

static void test_a_full_inbox_refuses_until_it_is_emptied(void **state)
{
	enum { BYTES = 2 << 20 };
	struct world *w = *state;
	uint8_t *large = mem_zero(1, BYTES);

	for (size_t i = 0; i < LIMIT_POSTS_BYTES / BYTES; i++)
		assert_int_equal(
			post(w, "t", "", (struct bytes){large, BYTES}, NOW), 0);
	free(large);
	assert_int_equal(post(w, "t", "e1", text("7"), NOW), ERR_FULL);

	assert_true(seek(w, ""));
	state_edit_add(&w->edits, value_buf_view(&w->key), text(""));
	commit(w);
	assert_int_equal(post(w, "t", "e1", text("7"), NOW), 0);
	assert_int_equal(count_entries(w), LIMIT_POSTS_BYTES / BYTES);
}

/* -- tasks ----------------------------------------------------------------- */
/* One round of the leader; nodes from 1 on, that one is lost. */
static size_t place(struct world *w, uint64_t lost_id)
{
	struct placement_node nodes[3];
	struct placement_move moves[16];

	for (uint64_t id = 1; id <= 3; id++)
		nodes[id - 1] = (struct placement_node){
			.id = id, .is_well = id != lost_id, .has_log = true};
	size_t n = placement_moves(
		&(struct placement_input){.tasks = &w->m->control.tasks,
					  .catalog = w->m->control.catalog,
					  .nodes = nodes,
					  .n_nodes = 3,
					  .now_wall_us = NOW},
		moves);
	for (size_t i = 0; i < n; i++) {
		entry_assign(w->m, moves[i].task_id, moves[i].node_id,
			     moves[i].expected_epoch);
		assert_int_equal(control_refusal(&w->m->control)->code, 0);
	}
	return n;
}

/* Gives the node of the tasks, which is the same after each round. */
static uint64_t settle(struct world *w, uint64_t lost_id)
{
	const struct tasks *t = &w->m->control.tasks;
	size_t n_rounds = 0, n;

	do {
		n = place(w, lost_id);
		for (size_t i = 0; i < t->n; i++)
			if (task_connection(t->list[i].id) == CRM)
				assert_int_equal(t->list[i].node_id,
						 task_of(w, CRM)->node_id);
		assert_true(++n_rounds < 8);
	} while (n);
	return task_of(w, CRM)->node_id;
}

static void add_syncs(struct world *w)
{
	declare_table(&w->a, declare_sync(&w->a, 2, "two", 6, true), 2, "u");
	declare_table(&w->a, declare_sync(&w->a, 3, "three", 6, false), 3, "v");
	revise(w);
}

static void test_new_tasks_join_their_capture(void **state)
{
	struct world *w = *state;
	const uint64_t epoch = task_of(w, CRM)->epoch;

	add_syncs(w);

	assert_int_equal(settle(w, 0), 1);
	assert_int_equal(task_of(w, CRM)->epoch, epoch);
	assert_int_not_equal(task_of(w, SHOP)->node_id, 1);
}

static void test_tasks_move_as_one(void **state)
{
	struct world *w = *state;

	add_syncs(w);
	settle(w, 0);

	const uint64_t second = settle(w, 1);
	assert_int_not_equal(second, 1);
	entry_drain(w->m, second, true);
	assert_int_not_equal(settle(w, 0), second);
	entry_drain(w->m, second, false);
	assign(w, task_apply_id(2, CRM), second);
	assert_int_equal(task_of(w, CRM)->node_id, second);
	assert_int_equal(task_of(w, CRM)->epoch, w->m->next_index - 1);
	settle(w, 0);
}

static void test_balance_weighs_them_together(void **state)
{
	struct world *w = *state;

	assign(w, SHOP, 2);

	/* Two on one node and none on another: moving both is no better. */
	assert_int_equal(place(w, 0), 0);
	assign(w, SHOP, 1);
	assert_int_equal(place(w, 0), 1);
	settle(w, 0);
	assert_int_not_equal(task_of(w, SHOP)->node_id,
			     task_of(w, CRM)->node_id);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_edits_count_in_order_with_their_batch),
		TEST(test_a_refused_batch_edits_nothing),
		TEST(test_a_state_stays_while_no_sync_uses_it),
		TEST(test_a_dropped_state_is_deleted_in_steps),
		TEST(test_a_post_stands_under_its_entry),
		TEST(test_an_event_counts_once_in_three_days),
		TEST(test_a_full_inbox_refuses_until_it_is_emptied),
		TEST(test_new_tasks_join_their_capture),
		TEST(test_tasks_move_as_one),
		TEST(test_balance_weighs_them_together),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
