/* What sources with a stream share: the tables of a position at a start and
 * after a gap, and the load driver. */
#include <string.h>

#include "connectors/common/stream/keyless.h"
#include "connectors/common/stream/loader.h"
#include "connectors/common/stream/resync.h"
#include "connectors/common/stream/rows.h"
#include "connectors/common/table/row_filter.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

enum { TABLE = 7, PAUSED = 8, GONE = 9 };

static Synod__Definition__Table table = {.id = TABLE};
static Synod__Definition__Side side = {.table = (char[]){"t"}};
static struct connector_table planned = {.table = &table, .side = &side};
static uint32_t paused = PAUSED;
static const struct capture_setup setup = {
	.tables = &planned, .n_tables = 1, .paused = &paused, .n_paused = 1};

static void test_a_start_names_what_is_set_up_or_paused(void **state)
{
	struct position_tables p = {0};

	planned.wants_load = true;
	position_reach(position_put(&p, PAUSED, POSITION_LOADING),
		       (struct bytes){(const uint8_t *)"k", 1});
	position_put(&p, GONE, POSITION_LOADED);

	align_tables(&p, &setup);

	assert_null(position_find(&p, GONE));
	assert_int_equal(position_find(&p, TABLE)->state, POSITION_LOADING);
	assert_int_equal(position_find(&p, PAUSED)->resync, POSITION_RESYNCING);
	assert_int_equal(position_find(&p, PAUSED)->key_len, 0);
	assert_int_equal(load_next_table(&p, &setup, NULL), 0);
	position_free(&p);
}

static void test_once_the_others_win_they_go_on_winning(void **state)
{
	static const enum position_resync steps[][2] = {
		{POSITION_RESYNCING, POSITION_RESYNCING},
		{POSITION_REGAINING, POSITION_REGAINING},
		{POSITION_RESYNCING, POSITION_REGAINING},
		{POSITION_RESTORING, POSITION_RESTORING},
		{POSITION_REGAINING, POSITION_RESTORING},
		{POSITION_RESYNCING, POSITION_RESTORING}};
	struct position_table t = {.id = TABLE, .state = POSITION_LOADED};

	planned.wants_load = true;
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
		assert_int_equal(
			resync_mark_table(&t, &setup, steps[i][0], NULL), 0);
		assert_int_equal(t.resync, steps[i][1]);
	}
	planned.wants_load = false;
	assert_int_equal(
		resync_mark_table(&t, &setup, POSITION_RESYNCING, NULL),
		ERR_SCHEMA);
}

static void test_chunks_grow_by_steps_and_shrink_at_once(void **state)
{
	assert_int_equal(load_next_limit(12, 1000, 12, 120), 48);
	assert_int_equal(load_next_limit(768, 1000, 768, 7680), 1000);
	assert_int_equal(load_next_limit(768, 1000, 2, 4 * LOAD_CHUNK_BYTES),
			 1);
	assert_int_equal(load_next_limit(12, 1000, 0, 0), 48);
}

static void test_one_way_tells_history_where_it_is_wanted(void **state)
{
	struct connector_table ct = {.table = &table, .side = &side};
	const struct rows_table t = {.table = &ct};
	struct value was = {.state = VALUE_NULL}, is = was;
	struct rows_image old = {.values = &was,
				 .n_told = 1,
				 .is_there = true,
				 .is_whole = true,
				 .key = bytes_of_text("k"),
				 .where = WHERE_TRUE};
	struct rows_image now = old;
	struct rows_out out;

	now.values = &is;
	for (int i = 0; i < 2; i++) {
		ct.wants_history = i;
		rows_insert(&t, &now, &out);
		assert_true(out.list[0].is_insert);
		rows_update(&t, &old, &now, &out);
		assert_false(out.list[0].is_insert);
		assert_ptr_equal(out.list[0].before, i ? &was : NULL);
	}
	old.is_key_only = true;
	rows_update(&t, &old, &now, &out);
	assert_null(out.list[0].before);
	ct.wants_history = false;
	now.key = bytes_of_text("another");
	rows_update(&t, &old, &now, &out);
	assert_true(out.list[1].is_insert);
}

static uint64_t estimate_by_place(struct capture_handle *h, size_t place)
{
	(void)h;
	return 100 * (place + 1);
}

static void test_load_estimate_includes_waiting_tables(void **state)
{
	const Synod__Definition__Table defined[] = {{.id = 1}, {.id = 2}};
	struct connector_table both[] = {{.table = &defined[0]},
					 {.table = &defined[1]}};
	const struct capture_setup two = {.tables = both, .n_tables = 2};
	struct position_tables p = {0};
	struct load_count count = {0};
	struct capture_figures f = {0};

	position_put(&p, 1, POSITION_LOADING);
	position_put(&p, 2, POSITION_LOADING);
	for (size_t i = 0; i < 2; i++) {
		load_estimate_waiting(&count, &p, &two, estimate_by_place,
				      NULL);
		load_count_table(&count, estimate_by_place(NULL, i));
		load_figures(&count, &both[i], &p, &two, &f);
		assert_int_equal(f.n_to_load, 300);
		count.n_loaded += estimate_by_place(NULL, i);
	}
	position_free(&p);
}

/* -- the load driver ------------------------------------------------------- */
/* A table with the keys a to e. The tests dictate the races with the stream,
 * which a real server produces only by chance. */
static const char letters[] = "abcde";
static struct script {
	struct loader loader;
	struct position_tables tables;
	struct position_table *at;
	char result[sizeof letters];
	enum load_progress progress;
	const char *overtaken, *partial;
	char failing;
	size_t bytes_max;
} script;

static int script_chunk(struct capture_handle *h, struct load_read *r,
			struct err *e)
{
	const char *from =
		r->after.len ? strchr(letters, r->after.data[0]) + 1 : letters;

	r->n_rows = strnlen(from, r->limit);
	r->is_last = r->n_rows < r->limit;
	memcpy(script.result, from, r->n_rows);
	return 1;
}

static int script_keys(struct capture_handle *h, struct load_read *r,
		       struct err *e)
{
	for (size_t i = r->n_keys; i-- > 0;)
		if (strchr(letters, r->keys[i].data[0]))
			script.result[r->n_rows++] = (char)r->keys[i].data[0];
	return 1;
}

static int script_next(struct capture_handle *h, struct load_read *r,
		       struct load_row *row, struct err *e)
{
	static struct value value = {.state = VALUE_NULL};
	const char *key = &script.result[r->next_row];

	if (!*key)
		return 0;
	*row = (struct load_row){.values = &value,
				 .key = {(const uint8_t *)key, 1},
				 .has_key = true};
	return *key == script.failing ? ERR_SCHEMA : 1;
}

static void script_release(struct capture_handle *h, const struct load_read *r)
{
	memset(script.result, 0, sizeof script.result);
}

static enum load_progress script_await(struct capture_handle *h,
				       const struct load_read *r)
{
	return script.progress;
}

static enum history_verdict script_check(struct capture_handle *h,
					 const struct load_read *r,
					 struct bytes key)
{
	if (strchr(script.partial, key.data[0]))
		return HISTORY_PARTLY;
	return strchr(script.overtaken, key.data[0]) ? HISTORY_OVERTAKEN
						     : HISTORY_NEWEST;
}

static int open_script(void **state)
{
	static const struct load_source source = {.read_chunk = script_chunk,
						  .read_keys = script_keys,
						  .next = script_next,
						  .release = script_release,
						  .n_keys_first = 4,
						  .n_keys_max = 4,
						  .await = script_await,
						  .check = script_check};
	static char none[1];
	static const Synod__Definition__Table defined = {.id = TABLE,
							 .n_fields = 1};
	static const Synod__Definition__Side whole = {.table = none,
						      .condition = none};
	static const struct connector_table t = {
		.table = &defined, .side = &whole, .load_chunk = 4};
	static const struct capture_setup one = {.tables = &t, .n_tables = 1};

	script = (struct script){.progress = LOAD_READY,
				 .overtaken = "",
				 .partial = "",
				 .bytes_max = SIZE_MAX};
	script.at = position_put(&script.tables, TABLE, POSITION_LOADING);
	loader_init(&script.loader, &source, NULL, &one, &script.tables);
	return 0;
}

static int close_script(void **state)
{
	loader_free(&script.loader);
	position_free(&script.tables);
	return 0;
}

/* Takes a step that must return rc. The result has the emitted keys, with -
 * before an absent one, and then @ and the key of the position. */
static const char *step_script(int rc)
{
	static char text[32];
	struct loader *l = &script.loader;
	struct change_writer w;
	const struct load_room room = {.w = &w, .bytes_max = script.bytes_max};
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	size_t n = 0;

	change_writer_init(&w);
	assert_int_equal(loader_choose(l, NULL)
				 ? loader_step(l, &room, NULL)
				 : loader_lookup_step(l, &room, NULL),
			 rc);
	change_reader_init(&r, value_buf_view(&w.buf));
	while (change_next_txn(&r, &txn) == 1)
		while (change_next(&r, &c) == 1) {
			if (c.op == CHANGE_ABSENT)
				text[n++] = '-';
			text[n++] = (char)c.key.data[0];
		}
	text[n++] = '@';
	if (script.at->key_len)
		text[n++] = (char)script.at->key[0];
	text[n] = 0;
	change_writer_free(&w);
	return text;
}

static void test_load_position_waits_for_rereads(void **state)
{
	script.progress = LOAD_WAIT;
	assert_string_equal(step_script(0), "@");
	script.progress = LOAD_READY;
	script.overtaken = "d";
	script.partial = "bc";
	assert_string_equal(step_script(1), "a@");
	script.partial = "";
	script.bytes_max = 1;
	assert_string_equal(step_script(1), "c@");
	assert_int_equal(script.at->n_steps, 2);
	assert_string_equal(step_script(1), "b@d");
	script.partial = "e";
	assert_string_equal(step_script(1), "@d");
	assert_int_equal(script.at->state, POSITION_LOADING);
	script.partial = "";
	assert_string_equal(step_script(1), "e@");
	assert_int_equal(script.at->state, POSITION_LOADED);
	assert_int_equal(script.loader.count.n_loaded, 5);
}

static void test_load_retries_with_smaller_chunk(void **state)
{
	script.progress = LOAD_RETRY;
	assert_string_equal(step_script(0), "@");
	script.progress = LOAD_READY;
	assert_string_equal(step_script(1), "ab@b");
	assert_string_equal(step_script(1), "cde@");
}

static void test_failed_step_is_read_again(void **state)
{
	script.bytes_max = 1;
	assert_string_equal(step_script(1), "a@a");
	script.bytes_max = SIZE_MAX;
	script.failing = 'd';
	assert_string_equal(step_script(ERR_SCHEMA), "@a");
	script.failing = 0;
	assert_string_equal(step_script(1), "bcde@e");
}

static void test_lookup_repeats_partial_rows(void **state)
{
	static const char asked[] = "axbce";
	struct loader *l = &script.loader;
	struct bytes *keys = mem_zero(strlen(asked), sizeof *keys);

	for (size_t i = 0; asked[i]; i++)
		keys[i] = (struct bytes){(const uint8_t *)&asked[i], 1};
	l->lookup = (struct key_lookup){.table = l->setup->tables,
					.keys = keys,
					.n = strlen(asked),
					.is_last = true};
	script.at->state = POSITION_LOADED;
	script.at->resync = POSITION_RESYNCING;
	script.partial = "b";
	script.overtaken = "c";
	assert_string_equal(step_script(1), "a-x@");
	assert_string_equal(step_script(1), "e@");
	assert_false(loader_lookup_is_answered(l));
	script.partial = "";
	assert_string_equal(step_script(1), "b@");
	assert_int_equal(script.at->n_steps, 3);
	loader_lookup_end(l);
	assert_int_equal(script.at->resync, POSITION_IN_SYNC);
}

static void test_a_keyless_load_defers_512_mib_of_changes(void **state)
{
	enum { ROW_BYTES = 64 << 10, N_ROWS = (512 << 20) / ROW_BYTES };
	/* The key counts, too, and so do 32 bytes for each value. */
	static const uint8_t key[16], text[ROW_BYTES - sizeof key - 32];
	const struct value note = {.state = VALUE_SET,
				   .type = VALUE_BYTES,
				   .bytes = {text, sizeof text}};
	const struct change_row row = {.op = CHANGE_DELETE,
				       .table_id = TABLE,
				       .key = {key, sizeof key},
				       .values = &note,
				       .n_values = 1};
	struct keyless_load l = {0};
	struct change_writer w;
	struct err e = {0};

	change_writer_init(&w);
	keyless_load_begin(&l, &planned, &(struct keyless_snapshot){0});
	for (size_t i = 0; i < N_ROWS; i++)
		assert_int_equal(keyless_load_add(&l, &w, &row, false, &e), 0);
	assert_int_equal(l.deferred.n, N_ROWS);
	assert_int_equal(keyless_load_add(&l, &w, &row, true, &e), 0);
	assert_int_equal(keyless_load_add(&l, &w, &row, false, &e), ERR_LIMIT);
	assert_non_null(strstr(e.text, "more than 512 MiB"));

	keyless_load_clear(&l);
	keyless_load_begin(&l, &planned, &(struct keyless_snapshot){0});
	assert_int_equal(keyless_load_add(&l, &w, &row, false, &e), 0);
	keyless_load_clear(&l);
	change_writer_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			test_load_position_waits_for_rereads, open_script,
			close_script),
		cmocka_unit_test_setup_teardown(
			test_load_retries_with_smaller_chunk, open_script,
			close_script),
		cmocka_unit_test_setup_teardown(test_failed_step_is_read_again,
						open_script, close_script),
		cmocka_unit_test_setup_teardown(
			test_lookup_repeats_partial_rows, open_script,
			close_script),
		cmocka_unit_test(test_load_estimate_includes_waiting_tables),
		cmocka_unit_test(test_a_start_names_what_is_set_up_or_paused),
		cmocka_unit_test(test_once_the_others_win_they_go_on_winning),
		cmocka_unit_test(test_one_way_tells_history_where_it_is_wanted),
		cmocka_unit_test(test_chunks_grow_by_steps_and_shrink_at_once),
		cmocka_unit_test(test_a_keyless_load_defers_512_mib_of_changes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
