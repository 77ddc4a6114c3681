#include "erasure_rig.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/row/image.h"
#include "commands.h"
#include "declare.h"
#include "entries.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { SETTLE_ROUNDS = 4, WITHIN_US = 1000 };

const struct kv *world_kv(struct world *w)
{
	return key_hasher_over(&w->m->control.key_hasher, &w->m->kv);
}

const struct task *world_task(struct world *w, uint32_t task_id)
{
	return tasks_find(&w->m->control.tasks, task_id);
}

uint64_t world_command(struct world *w, const Synod__Command__Command *c)
{
	assert_true(w->m->next_index < ENTRIES_MAX);
	machine_command(w->m, c);
	if (w->m->control.refusal.code)
		fail_msg("%s", w->m->control.refusal.text);
	return w->m->next_index - 1;
}

static void assign_tasks(struct world *w)
{
	const struct tasks *tasks = &w->m->control.tasks;

	for (size_t i = 0; i < tasks->n; i++)
		if (!tasks->list[i].epoch)
			entry_assign(w->m, tasks->list[i].id, 1, 0);
}

void world_define(struct world *w, uint32_t id, unsigned options)
{
	static const char *const names[] = {"", "a", "b", "c"};
	Synod__Definition__Origin origin;
	Synod__Definition__Policy policy;
	struct declare d;

	declare_init(&d);
	for (uint32_t i = A; i <= C; i++)
		declare_connection(&d, i, names[i])->type = command_text(
			options & UNMARKED ? "sqlite" : "postgres");
	Synod__Definition__Sync *sync = declare_sync(
		&d, id, "s", catalog_bit(A) | catalog_bit(B) | catalog_bit(C),
		options & TWO_WAY);
	Synod__Definition__Table *t = declare_table(
		&d, sync, id, options & RENAMED ? "human" : "person");

	synod__definition__origin__init(&origin);
	synod__definition__policy__init(&policy);
	policy.rule = SYNOD__DEFINITION__POLICY__RULE__QUEUE;
	sync->policy = options & QUEUED ? &policy : NULL;
	sync->keeps_base = sync->is_two_way;
	sync->skips_backlog = true;
	t->fields[0]->type = VALUE_TEXT;
	t->fields[0]->name = command_text(options & REKEYED ? "name" : "id");
	t->fields[1]->name = command_text(options & REKEYED ? "id" : "name");
	t->sides[0]->origin = sync->is_two_way ? NULL : &origin;
	for (size_t i = 0; i < t->n_sides; i++) {
		t->sides[i]->tells_before = sync->is_two_way;
		t->sides[i]->former =
			command_text(options & RENAMED ? "person" : "");
	}
	entry_revision(w->m, catalog_revision(w->m->control.catalog), &d);
	if (w->m->control.refusal.code)
		fail_msg("%s", w->m->control.refusal.text);
	declare_free(&d);
	assign_tasks(w);
	w->id = id;
	w->options = options;
}

struct world *world_new(unsigned options)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;
	Synod__Command__Veil key_hasher = SYNOD__COMMAND__VEIL__INIT;
	struct world *w = mem_zero(1, sizeof *w);
	void *machine;

	machine_setup(&machine);
	w->m = machine;
	arena_init(&w->arena, 4096);
	for (uint32_t id = A; id <= C; id++) {
		w->sites[id].rows = map_new();
		change_writer_init(&w->sites[id].stream);
	}
	level.level = LEVEL_NOW;
	world_command(w, COMMAND(LEVEL, level, &level));
	key_hasher.key = codec_lend(bytes_of_text("0123456789abcdef"));
	if (options & HASHED)
		world_command(w, COMMAND(VEIL, veil, &key_hasher));
	world_define(w, 1, options);
	return w;
}

void world_free(struct world *w)
{
	for (uint32_t id = A; id <= C; id++) {
		map_free(w->sites[id].rows);
		change_writer_free(&w->sites[id].stream);
	}
	machine_teardown(&(void *){w->m});
	arena_free(&w->arena);
	free(w);
}

/* -- rows ------------------------------------------------------------------ */
static struct value text_value(const char *text)
{
	return (struct value){.state = VALUE_SET,
			      .type = VALUE_TEXT,
			      .bytes = bytes_of_text(text)};
}

struct bytes world_key(struct world *w, const char *key)
{
	const struct value v = text_value(key);
	struct value_buf buf = {0};

	change_key(&buf, &v, 1);
	return value_buf_end(&buf, &w->arena);
}

static struct change_row make_row(struct world *w, enum change_op op,
				  const char *key, const char *value)
{
	const struct value values[] = {text_value(key),
				       text_value(value ? value : "")};

	return (struct change_row){
		.op = op,
		.table_id = w->id,
		.key = world_key(w, key),
		.values = arena_copy(&w->arena, values, sizeof values),
		.n_values = value ? 2 : 0};
}

struct bytes world_image(struct world *w, enum change_op op, const char *key,
			 const char *value)
{
	const struct change_row row = make_row(w, op, key, value);

	return image_encode(&row, &w->arena);
}

/* -- sites ----------------------------------------------------------------- */
const char *site_get(struct world *w, uint32_t id, const char *key)
{
	struct bytes v;

	return map_get(w->sites[id].rows, world_key(w, key), &v)
		       ? arena_text(&w->arena, v.data, v.len)
		       : "";
}

static void commit_row(struct site *s, enum txn_kind kind,
		       const struct change_row *row, int64_t now_us)
{
	if (row->n_values)
		map_put(s->rows, row->key, row->values[1].bytes);
	else
		map_delete(s->rows, row->key);
	change_begin(&s->stream, kind, now_us);
	change_add(&s->stream, row);
	change_end(&s->stream);
}

void site_write(struct world *w, uint32_t id, const char *key,
		const char *value)
{
	struct change_row row =
		make_row(w, value ? CHANGE_PUT : CHANGE_DELETE, key, value);
	const char *old = site_get(w, id, key);

	row.is_insert = value && !old[0] && !(w->options & UNMARKED);
	if (value && old[0] && (w->options & TWO_WAY))
		row.before = make_row(w, CHANGE_PUT, key, old).values;
	if (value || old[0])
		commit_row(&w->sites[id], TXN_LOCAL, &row, ++w->now_us);
}

void site_rekey(struct world *w, uint32_t id, const char *from, const char *to)
{
	struct change_row gone = make_row(w, CHANGE_DELETE, from, NULL);
	struct change_row come =
		make_row(w, CHANGE_PUT, to, site_get(w, id, from));

	gone.heir = come.key;
	gone.is_key_changed = come.is_key_changed = true;
	commit_row(&w->sites[id], TXN_LOCAL, &gone, ++w->now_us);
	commit_row(&w->sites[id], TXN_LOCAL, &come, w->now_us);
}

void site_load(struct world *w, uint32_t id, const char *key, const char *value)
{
	const struct change_row row = make_row(w, CHANGE_READ, key, value);

	commit_row(&w->sites[id], TXN_LOAD, &row, ++w->now_us);
}

uint64_t site_capture(struct world *w, uint32_t id)
{
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;
	struct change_writer *stream = &w->sites[id].stream;
	struct bytes changes = value_buf_view(&stream->buf);

	batch.task_id = task_capture_id(id);
	if (changes.len == 0 || !world_task(w, batch.task_id))
		return 0;
	changes.data = arena_copy(&w->arena, changes.data, changes.len);
	change_writer_clear(stream);
	batch.epoch = world_task(w, batch.task_id)->epoch;
	batch.from = codec_lend(ledger_position(world_kv(w), batch.task_id));
	batch.to = codec_lend(bytes_of_text("p"));
	batch.changes = codec_lend(changes);
	batch.time_us = ++w->now_us;
	const uint64_t index = world_command(w, COMMAND(BATCH, batch, &batch));

	w->log[index] =
		(struct delivery_source){.source_id = id, .changes = changes};
	return index;
}

/* Unlike an apply task, it also writes what precedes an erasure, as one does
 * that has read those entries already. */
void site_apply(struct world *w, uint32_t id)
{
	struct site *s = &w->sites[id];
	bool has_written = false;
	struct delivery_reader r;
	struct value values[2];
	struct delivery d;
	int rc;

	while (s->applied + 1 < w->m->next_index) {
		struct delivery_source entry = w->log[++s->applied];

		entry.connection_id = id;
		entry.outcome = ledger_read_outcome(world_kv(w), s->applied);
		assert_int_equal(
			delivery_begin(&r, w->m->control.catalog, &entry), 0);
		while ((rc = delivery_next(&r, &d)) > 0) {
			assert_int_equal(change_values(&d.change, values), 0);
			if (d.change.n_values)
				map_put(s->rows, d.change.key, values[1].bytes);
			else
				map_delete(s->rows, d.change.key);
			has_written = true;
		}
		assert_int_equal(rc, 0);
	}
	if (has_written)
		change_echo(&s->stream, task_apply_id(w->id, id), s->applied);
}

void world_settle(struct world *w)
{
	for (int round = 0; round < SETTLE_ROUNDS; round++) {
		for (uint32_t id = A; id <= C; id++)
			site_capture(w, id);
		for (uint32_t id = A; id <= C; id++)
			site_apply(w, id);
	}
}

/* -- erasures -------------------------------------------------------------- */
Synod__Command__Erasure world_erasure(struct world *w)
{
	Synod__Command__Erasure in;

	synod__command__erasure__init(&in);
	in.salt = codec_lend(bytes_of_text("fedcba9876543210"));
	in.time_us = ++w->now_us;
	in.within_us = WITHIN_US;
	in.is_last = true;
	return in;
}

uint64_t world_erase(struct world *w, const char *key)
{
	Synod__Command__Erasure__Row row = SYNOD__COMMAND__ERASURE__ROW__INIT;
	Synod__Command__Erasure__Row *rows[] = {&row};
	Synod__Command__Erasure in = world_erasure(w);
	struct value_buf changes = {0};
	uint32_t absent[C];

	row.table_id = w->id;
	row.key = codec_lend(world_key(w, key));
	row.absent_ids = absent;
	for (uint32_t id = A; id <= C; id++)
		if (!site_get(w, id, key)[0])
			absent[row.n_absent_ids++] = id;
	in.rows = rows;
	in.n_rows = 1;
	const uint64_t index = world_command(w, COMMAND(ERASURE, erasure, &in));

	erasure_changes(&in, &changes);
	w->log[index].changes = value_buf_end(&changes, &w->arena);
	return index;
}

size_t world_sweep(struct world *w)
{
	Synod__Command__Tidy tidy = SYNOD__COMMAND__TIDY__INIT;
	size_t n = 0;

	for (; erasure_is_sweeping(world_kv(w)); n++) {
		assert_true(ledger_is_behind(&w->m->control.ledger));
		machine_restart(w->m);
		world_command(w, COMMAND(TIDY, tidy, &tidy));
	}
	return n;
}

static bool has_text(struct bytes b, const char *text)
{
	for (size_t at = 0; at + strlen(text) <= b.len; at++)
		if (memcmp(b.data + at, text, strlen(text)) == 0)
			return true;
	return false;
}

const char *world_search(struct world *w, const char *text)
{
	char *letters = arena_zero(&w->arena, UINT8_MAX + 1, 1);
	bool is_found[UINT8_MAX + 1] = {0};
	struct bytes key = bytes_of_text(""), value;
	size_t n = 0;

	while (map_seek(w->m->map, key, true, &key, &value))
		if (has_text(key, text) || has_text(value, text))
			is_found[key.data[key.data[0] == KEY_KEY_HASHER]] =
				true;
	for (size_t i = 1; i <= UINT8_MAX; i++)
		if (is_found[i])
			letters[n++] = (char)i;
	return letters;
}
