/* Checkpoints and echoes. The ledger assumes that all rows of a group were
 * written at the position of its echo, but the adapter writes them one by one
 * before that. A user's change to such a record therefore waits for the echo.
 * If it cannot wait, a row echo gives the ledger the version that the record
 * had, and the group's echo lists the row as omitted. */
#include "base/check.h"
#include "base/endian.h"
#include "connectors/common/adapter/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/omitted.h"

/*
 * Changes stop waiting for the echo of an apply task that has had no job here
 * for this long.
 */
enum { WRITER_SILENT_US = 5 * 1000 * 1000 };

uint64_t adapter_checkpoint_read(struct state_view *view, uint32_t task_id,
				 struct arena *arena)
{
	const struct state_key name =
		state_key(PREFIX_CHECKPOINT, task_id, (struct bytes){0});
	struct bytes value;

	return state_view_get(view, &name, arena, &value) ? get_u64(value.data)
							  : 0;
}

struct adapter_writer *adapter_echo_writer(struct adapter *c, uint32_t task_id)
{
	for (size_t i = 0; i < c->n_writers; i++)
		if (c->writers[i].task_id == task_id)
			return &c->writers[i];
	c->writers =
		mem_grow(c->writers, (c->n_writers + 1) * sizeof *c->writers);
	c->writers[c->n_writers] = (struct adapter_writer){
		task_id, adapter_checkpoint_read(&c->view, task_id, &c->turn),
		adapter_now(c)};
	return &c->writers[c->n_writers++];
}

static bool is_ahead(struct adapter *c, const struct id_map_entry *entry)
{
	return entry->written.task_id &&
	       entry->written.index >
		       adapter_echo_writer(c, entry->written.task_id)
			       ->checkpoint;
}

bool adapter_echo_is_awaited(struct adapter *c,
			     const struct id_map_entry *entry)
{
	return adapter_echo_is_coming(c, &entry->written);
}

bool adapter_echo_is_coming(struct adapter *c,
			    const struct adapter_place *place)
{
	const struct adapter_writer *w =
		place->task_id ? adapter_echo_writer(c, place->task_id) : NULL;

	return w && place->index > w->checkpoint &&
	       adapter_now(c) < w->heard_us + WRITER_SILENT_US;
}

/* -- omitted rows ---------------------------------------------------------- */
static struct state_key name_omitted(uint32_t task_id, uint32_t table_id,
				     struct bytes row_key)
{
	struct state_key name =
		state_key(PREFIX_OMITTED, task_id, (struct bytes){0});

	CHECK(name.len + 4 + row_key.len <= CONNECTOR_STATE_KEY_MAX);
	put_u32(name.data + name.len, table_id);
	memcpy(name.data + name.len + 4, row_key.data, row_key.len);
	name.len += 4 + row_key.len;
	return name;
}

void adapter_echo_omit(struct adapter *c, const struct mutation *o)
{
	const struct state_key name =
		name_omitted(o->place.task_id, o->table->id, o->row_key);

	state_view_put(&c->view, &name, bytes_of_text("1"));
}

bool adapter_echo_omits(struct adapter *c, const struct mutation *o)
{
	const struct state_key name =
		name_omitted(o->place.task_id, o->table->id, o->row_key);
	struct bytes value;

	return state_view_get(&c->view, &name, &c->turn, &value);
}

void adapter_echo_forgo(struct adapter *c, const struct resource *s,
			struct id_map_entry *entry)
{
	if (!is_ahead(c, entry))
		return;
	for (const struct adapter_source *to = s->sources; to; to = to->next) {
		const Synod__Definition__Table *t = to->table->table;
		const struct emission key = {.key = entry->key};
		struct value_buf row_key = {0};

		adapter_emit_key(to, adapter_emit_row(to, &key, &c->turn),
				 &row_key);
		if (to->table->is_two_way && row_key.len) {
			const struct state_key name =
				name_omitted(entry->written.task_id, t->id,
					     value_buf_view(&row_key));

			state_view_put(&c->view, &name, bytes_of_text("1"));
			row_echo_add(&c->w->omitted,
				     &(struct row_echo){
					     entry->written.index,
					     entry->written.ordinal, t->id,
					     value_buf_view(&row_key)});
		}
		value_buf_free(&row_key);
	}
	entry->written = (struct adapter_place){0};
}

void adapter_echo_empty(struct adapter *c, const struct mutation *o)
{
	const struct state_key name =
		state_key(PREFIX_EMPTIED, o->table->id, (struct bytes){0});
	struct value_buf place = {0};

	if (!o->table->is_two_way)
		return;
	adapter_place_write(&place, &o->place);
	state_view_put(&c->view, &name, value_buf_view(&place));
	value_buf_free(&place);
}

static struct adapter_place read_emptied(struct bytes value)
{
	struct value_reader in = value_reader(value);

	return adapter_place_read(&in);
}

void adapter_echo_note_emitted(struct adapter *c, uint32_t table_id,
			       struct bytes row_key)
{
	struct state_key name =
		state_key(PREFIX_EMPTIED, table_id, (struct bytes){0});
	struct bytes value;

	if (!state_view_get(&c->view, &name, &c->turn, &value))
		return;
	name = name_omitted(read_emptied(value).task_id, table_id, row_key);
	state_view_put(&c->view, &name, bytes_of_text("1"));
}

static void end_emptied(struct adapter *c, const struct adapter_job *job)
{
	struct state_key at = {.data = {PREFIX_EMPTIED}, .len = 1};
	struct bytes value;

	while (state_view_next(&c->view, &at, 1, &c->turn, &value)) {
		const struct adapter_place place = read_emptied(value);

		if (place.task_id == job->task_id &&
		    place.index <= job->to_index)
			state_view_delete(&c->view, &at);
	}
}

/*
 * Adds the list of omitted rows to the batch, including those that the apply
 * task itself has omitted.
 */
static void emit_omitted(struct adapter *c, const struct adapter_job *job)
{
	struct state_key at =
		state_key(PREFIX_OMITTED, job->task_id, (struct bytes){0});
	struct value_buf mark = {0};
	struct bytes value;

	value_buf_set(&mark, job->mark);
	while (state_view_next(&c->view, &at, STATE_KEY_HEAD, &c->turn,
			       &value)) {
		const struct bytes rest = state_key_rest(&at);

		if (mark.len == 0)
			mark_begin(&mark, job->to_index);
		mark_add(&mark, get_u32(rest.data),
			 (struct bytes){rest.data + 4, rest.len - 4});
		state_view_delete(&c->view, &at);
	}
	if (mark.len)
		omitted_list_add(&c->w->omitted, job->task_id, job->to_index,
				 value_buf_view(&mark));
	value_buf_free(&mark);
}

void adapter_echo(struct adapter *c, const struct adapter_job *job)
{
	const struct state_key name =
		state_key(PREFIX_CHECKPOINT, job->task_id, (struct bytes){0});
	struct adapter_writer *writer = adapter_echo_writer(c, job->task_id);
	uint8_t index[8];

	if (job->to_index <= writer->checkpoint)
		return;
	writer->checkpoint = job->to_index;
	put_u64(index, job->to_index);
	state_view_put(&c->view, &name, (struct bytes){index, sizeof index});
	pending_writes_pass(c, job->task_id, job->to_index);
	end_emptied(c, job);
	emit_omitted(c, job);
	if (c->w->is_open)
		change_end(c->w);
	change_echo(c->w, job->task_id, job->to_index);
}
