#include "cluster/core/delivery/hold.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/key.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/tasks/tasks_internal.h"
#include "proto/definition.pb-c.h"
#include "proto/value.h"

enum { HOLD_KEY = 9, IS_RELEASE = 1, IS_PART = 2, IS_HELD = 4 };

/* -- one hold -------------------------------------------------------------- */
const struct hold_step *hold_step_at(const struct hold *h, uint64_t index)
{
	for (size_t i = h ? h->n_steps : 0; i > 0; i--)
		if (h->steps[i - 1].index <= index)
			return &h->steps[i - 1];
	return NULL;
}

uint64_t hold_position(const struct hold *h, uint64_t index)
{
	const struct hold_step *s = hold_step_at(h, index);

	return s && s->is_held && s->to < index ? s->to : index;
}

bool hold_is_pending(const struct hold *h, uint64_t index)
{
	return h && (hold_last(h)->is_held ||
		     (hold_last(h)->is_release && hold_last(h)->index > index));
}

/* -- readers --------------------------------------------------------------- */
static size_t find_place(const struct tasks *t, uint32_t task_id,
			 uint32_t table_id)
{
	size_t low = 0, high = t->n_holds;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		const struct hold *h = &t->holds[middle];

		if (h->task_id < task_id ||
		    (h->task_id == task_id && h->table_id < table_id))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct hold *holds_find(const struct tasks *t, uint32_t task_id,
			uint32_t table_id)
{
	const size_t at = find_place(t, task_id, table_id);

	return at < t->n_holds && t->holds[at].task_id == task_id &&
			       t->holds[at].table_id == table_id
		       ? &t->holds[at]
		       : NULL;
}

size_t holds_of_task(const struct tasks *t, uint32_t task_id, struct hold **out)
{
	const size_t at = find_place(t, task_id, 0);

	*out = t->holds;
	if (at)
		*out += at;
	return find_place(t, task_id + 1, 0) - at;
}

uint64_t holds_position(const struct tasks *t, uint32_t task_id,
			uint32_t table_id, uint64_t index)
{
	uint64_t low = index;
	struct hold *list;

	if (t->n_holds == 0)
		return index;
	if (table_id)
		return hold_position(holds_find(t, task_id, table_id), index);
	for (size_t i = holds_of_task(t, task_id, &list); i-- > 0;)
		if (hold_position(&list[i], index) < low)
			low = hold_position(&list[i], index);
	return low;
}

uint64_t holds_version(const struct tasks *t, uint32_t task_id)
{
	uint64_t version = 0;
	struct hold *list;

	for (size_t i = holds_of_task(t, task_id, &list); i-- > 0;)
		if (list[i].version > version)
			version = list[i].version;
	return version;
}

connection_set holds_targets(const struct tasks *t, uint32_t table_id)
{
	connection_set targets = 0;

	for (size_t i = 0; i < t->n_holds; i++) {
		const struct hold *h = &t->holds[i];

		if (h->table_id == table_id &&
		    hold_is_pending(h, tasks_find(t, h->task_id)->upto))
			targets |= catalog_bit(task_connection(h->task_id));
	}
	return targets;
}

bool holds_delay_load(const struct tasks *t, const struct catalog *catalog,
		      const struct catalog_table *table)
{
	for (size_t i = 0; table->is_two_way && i < t->n_holds; i++) {
		const struct catalog_table *old =
			catalog_table(catalog, t->holds[i].table_id);

		if (old && !old->is_current &&
		    old->sync->id == table->sync->id &&
		    strcmp(old->table->name, table->table->name) == 0 &&
		    holds_targets(t, old->table->id))
			return true;
	}
	return false;
}

bool holds_is_failing(const struct tasks *t, const struct hold *h)
{
	return h->code && hold_is_pending(h, tasks_find(t, h->task_id)->upto);
}

bool holds_drain_in_pause(const struct catalog_table *table, int32_t code)
{
	const Synod__Definition__Sync *s = table->sync;

	return pause_is_missing(code) && !s->is_two_way && !s->mirrored_id &&
	       !sync_is_shadow(s);
}

bool holds_is_paused(const struct tasks *t, const struct catalog *catalog,
		     uint32_t table_id)
{
	const struct catalog_table *table = catalog_table(catalog, table_id);

	if (table && !table->is_current)
		table = catalog_table(catalog, table->successor_id);
	if (!table)
		return false;
	const struct tasks_pause *p =
		tasks_pause_of(t, table->sync->id, table->table->id);

	return p && !holds_drain_in_pause(table, p->code);
}

/* -- changes --------------------------------------------------------------- */
static struct key key_of_hold(const struct hold *h)
{
	struct key key = key_of_u32(KEY_HOLD, h->task_id);

	key_u32(&key, h->table_id);
	return key;
}

struct hold *holds_add(struct tasks *t, uint32_t task_id, uint32_t table_id)
{
	const size_t at = find_place(t, task_id, table_id);
	struct hold *h = holds_find(t, task_id, table_id);

	if (h)
		return h;
	t->holds = mem_grow(t->holds, (t->n_holds + 1) * sizeof *h);
	h = &t->holds[at];
	memmove(h + 1, h, (t->n_holds++ - at) * sizeof *h);
	*h = (struct hold){.task_id = task_id, .table_id = table_id};
	return h;
}

void hold_add_step(struct hold *h, struct hold_step step)
{
	CHECK(h->n_steps == 0 || hold_last(h)->index <= step.index);
	h->steps = mem_grow(h->steps, (h->n_steps + 1) * sizeof step);
	h->steps[h->n_steps++] = step;
}

void hold_save(const struct hold *h, const struct kv *kv)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, h->version);
	value_buf_varint(&buf, h->horizon);
	value_buf_zigzag(&buf, h->since_us);
	value_buf_zigzag(&buf, h->code);
	value_buf_varint(&buf, h->awaited_id);
	value_buf_bytes(&buf, bytes_of_text(h->reason));
	value_buf_varint(&buf, h->n_steps);
	for (const struct hold_step *s = h->steps; s <= hold_last(h); s++) {
		value_buf_varint(&buf, s->index);
		value_buf_varint(&buf, s->from);
		value_buf_varint(&buf, s->to);
		value_buf_varint(&buf, (s->is_release ? IS_RELEASE : 0U) |
					       (s->is_part ? IS_PART : 0U) |
					       (s->is_held ? IS_HELD : 0U));
	}
	key_put(kv, key_of_hold(h), value_buf_view(&buf));
	value_buf_free(&buf);
}

void holds_remove(struct tasks *t, const struct kv *kv, struct hold *h)
{
	key_del(kv, key_of_hold(h));
	free(h->steps);
	t->n_holds--;
	memmove(h, h + 1, (size_t)(t->holds + t->n_holds - h) * sizeof *h);
}

void holds_abandon(struct tasks *t, const struct kv *kv, uint32_t task_id,
		   uint32_t table_id, uint64_t index)
{
	struct hold *list;

	for (size_t i = holds_of_task(t, task_id, &list); i-- > 0;) {
		struct hold *h = &list[i];

		if (table_id && h->table_id != table_id)
			continue;
		for (struct hold_step *s = h->steps; s <= hold_last(h); s++)
			*s = (struct hold_step){.index = s->index,
						.to = index,
						.is_held = s->is_held};
		h->version = index;
		hold_save(h, kv);
	}
}

/* -- the list -------------------------------------------------------------- */
static void read_hold(struct hold *h, struct bytes record)
{
	struct value_reader in = value_reader(record);

	h->version = value_read_varint(&in);
	h->horizon = value_read_varint(&in);
	h->since_us = value_read_zigzag(&in);
	h->code = (int32_t)value_read_zigzag(&in);
	h->awaited_id = (uint32_t)value_read_varint(&in);
	const struct bytes reason = value_read_bytes(&in);

	CHECK(reason.len < sizeof h->reason);
	if (reason.len)
		memcpy(h->reason, reason.data, reason.len);
	for (uint64_t n = value_read_varint(&in); n > 0 && !in.is_bad; n--) {
		struct hold_step s = {.index = value_read_varint(&in)};

		s.from = value_read_varint(&in);
		s.to = value_read_varint(&in);
		const uint64_t flags = value_read_varint(&in);

		s.is_release = flags & IS_RELEASE;
		s.is_part = flags & IS_PART;
		s.is_held = flags & IS_HELD;
		hold_add_step(h, s);
	}
	CHECK(!in.is_bad && h->n_steps > 0);
}

void holds_load(struct tasks *t, const struct kv *kv)
{
	struct key at = key_table(KEY_HOLD);
	struct bytes record;

	while (key_next(kv, &at, HOLD_KEY, &record))
		read_hold(holds_add(t, key_id(&at),
				    key_get_u32(key_bytes(&at), 5)),
			  record);
}

void holds_clear(struct tasks *t)
{
	for (size_t i = 0; i < t->n_holds; i++)
		free(t->holds[i].steps);
	free(t->holds);
	t->holds = NULL;
	t->n_holds = 0;
}

void holds_copy(struct tasks *out, const struct hold *list, size_t n)
{
	out->holds = n ? mem_alloc(n * sizeof *list) : NULL;
	out->n_holds = n;
	for (size_t i = 0; i < n; i++) {
		const size_t bytes = list[i].n_steps * sizeof *list[i].steps;

		out->holds[i] = list[i];
		out->holds[i].steps =
			memcpy(mem_alloc(bytes), list[i].steps, bytes);
	}
}
