/* Obstacles: what keeps tasks from running somewhere, or at all. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/tasks/tasks_internal.h"
#include "proto/definition.pb-c.h"

/* Values:
 *   "h"  i64 time_us
 *   "n"  i64 time_us
 *   "z"  i64 time_us, reason */
enum { REACH_KEY = 13, DRAIN_KEY = 9, PAUSE_KEY = 9, TIME_BYTES = 8 };
/* Time and blind at the most, then the reason. */
enum { PAUSE_HEAD = TIME_BYTES + CONNECTION_SET_BYTES };
/* Behind that, if it is said: NUL, code, connection, column. */
enum {
	PAUSE_CODE = 1 + 4 + 4,
	PAUSE_SUBJECT = PAUSE_CODE + ERR_COLUMN_MAX + 1
};

static void put_time(const struct kv *kv, const struct key *key, int64_t us)
{
	uint8_t buf[TIME_BYTES];

	put_u64(buf, (uint64_t)us);
	key_put(kv, *key, (struct bytes){buf, sizeof(buf)});
}

static int64_t time_read(struct bytes v)
{
	CHECK(v.len >= TIME_BYTES);
	return (int64_t)get_u64(v.data);
}

static struct key reach_key(uint64_t node_id, uint32_t connection_id)
{
	struct key k = key_of_u64(KEY_UNREACHABLE, node_id);

	key_u32(&k, connection_id);
	return k;
}

static struct key pause_key(uint32_t sync_id, uint32_t table_id)
{
	struct key k = key_of_u32(KEY_PAUSE, sync_id);

	key_u32(&k, table_id);
	return k;
}

/* -- what is not reachable ------------------------------------------------- */
static struct tasks_reach *reach_get(const struct tasks *t, uint64_t node_id,
				     uint32_t connection_id)
{
	for (size_t i = 0; i < t->n_reach; i++) {
		if (t->reach[i].node_id == node_id &&
		    t->reach[i].connection_id == connection_id)
			return &t->reach[i];
	}
	return NULL;
}

static void reach_add(struct tasks *t, const struct tasks_reach *r)
{
	size_t at = t->n_reach;

	t->reach = mem_grow(t->reach, (t->n_reach + 1) * sizeof(*t->reach));
	while (at > 0 && (t->reach[at - 1].node_id > r->node_id ||
			  (t->reach[at - 1].node_id == r->node_id &&
			   t->reach[at - 1].connection_id > r->connection_id)))
		at--;
	memmove(t->reach + at + 1, t->reach + at,
		(t->n_reach - at) * sizeof(*t->reach));
	t->reach[at] = *r;
	t->n_reach++;
}

static void reach_drop(struct tasks *t, const struct kv *kv, size_t i)
{
	struct key key =
		reach_key(t->reach[i].node_id, t->reach[i].connection_id);

	key_del(kv, key);
	t->n_reach--;
	memmove(t->reach + i, t->reach + i + 1,
		(t->n_reach - i) * sizeof(*t->reach));
}

bool tasks_is_reachable(const struct tasks *t, uint64_t node_id,
			uint32_t connection_id)
{
	return reach_get(t, node_id, connection_id) == NULL;
}

bool tasks_take_reach(struct tasks *t, const struct kv *kv,
		      const Synod__Command__Reach *c)
{
	struct tasks_reach r = {c->node_id, c->connection_id, false,
				c->time_us};
	struct tasks_reach *old = reach_get(t, c->node_id, c->connection_id);
	struct key key = reach_key(c->node_id, c->connection_id);

	if (c->node_id == 0 || c->connection_id == 0 ||
	    c->connection_id > CATALOG_CONNECTIONS)
		return false;
	if (c->is_reachable) {
		if (old)
			reach_drop(t, kv, (size_t)(old - t->reach));
		return true;
	}
	if (old)
		*old = r; /* tried again, in vain */
	else
		reach_add(t, &r);
	put_time(kv, &key, c->time_us);
	return true;
}

void tasks_forget_reach(struct tasks *t, const struct kv *kv,
			uint32_t connection_id)
{
	for (size_t i = t->n_reach; i > 0; i--) {
		if (t->reach[i - 1].connection_id == connection_id)
			reach_drop(t, kv, i - 1);
	}
}

/* -- who is drained -------------------------------------------------------- */
static size_t drain_place(const struct tasks *t, uint64_t node_id)
{
	size_t i = 0;

	while (i < t->n_drained && t->drained[i] < node_id)
		i++;
	return i;
}

bool tasks_is_drained(const struct tasks *t, uint64_t node_id)
{
	size_t i = drain_place(t, node_id);

	return i < t->n_drained && t->drained[i] == node_id;
}

bool tasks_take_drain(struct tasks *t, const struct kv *kv,
		      const Synod__Command__Drain *c)
{
	struct key key = key_of_u64(KEY_DRAINED, c->node_id);
	size_t i = drain_place(t, c->node_id);
	bool is_drained = tasks_is_drained(t, c->node_id);

	if (c->node_id == 0 ||
	    (c->is_drained && !is_drained && t->n_drained == LIMIT_NODES))
		return false;
	if (c->is_drained == is_drained)
		return true;
	if (c->is_drained) {
		memmove(t->drained + i + 1, t->drained + i,
			(t->n_drained - i) * sizeof(t->drained[0]));
		t->drained[i] = c->node_id;
		t->n_drained++;
		put_time(kv, &key, c->time_us);
		return true;
	}
	t->n_drained--;
	memmove(t->drained + i, t->drained + i + 1,
		(t->n_drained - i) * sizeof(t->drained[0]));
	key_del(kv, key);
	return true;
}

void tasks_forget_node(struct tasks *t, const struct kv *kv, uint64_t node_id)
{
	Synod__Command__Drain undrain;

	synod__command__drain__init(&undrain);
	undrain.node_id = node_id;
	(void)tasks_take_drain(t, kv, &undrain);
	for (size_t i = t->n_reach; i > 0; i--) {
		if (t->reach[i - 1].node_id == node_id)
			reach_drop(t, kv, i - 1);
	}
	for (size_t i = 0; i < t->n; i++)
		if (t->list[i].pinned_id == node_id)
			tasks_pin(t, kv, NULL, t->list[i].id, 0);
}

/* -- what is paused -------------------------------------------------------- */
static struct tasks_pause *pause_get(const struct tasks *t, uint32_t sync_id,
				     uint32_t table_id)
{
	for (size_t i = 0; i < t->n_pauses; i++) {
		if (t->pauses[i].sync_id == sync_id &&
		    t->pauses[i].table_id == table_id)
			return &t->pauses[i];
	}
	return NULL;
}

static void pause_add(struct tasks *t, const struct tasks_pause *p)
{
	size_t at = t->n_pauses;

	t->pauses = mem_grow(t->pauses, (t->n_pauses + 1) * sizeof(*t->pauses));
	while (at > 0 && (t->pauses[at - 1].sync_id > p->sync_id ||
			  (t->pauses[at - 1].sync_id == p->sync_id &&
			   t->pauses[at - 1].table_id > p->table_id)))
		at--;
	memmove(t->pauses + at + 1, t->pauses + at,
		(t->n_pauses - at) * sizeof(*t->pauses));
	t->pauses[at] = *p;
	t->n_pauses++;
}

/* It takes the place of the column's name, which cannot begin with a NUL. */
static const uint8_t rebuild_mark[] = {0, 'R'};

static void pause_put(const struct kv *kv, const struct tasks_pause *p)
{
	uint8_t buf[PAUSE_HEAD + TASK_TEXT_MAX + PAUSE_SUBJECT];
	struct key key = pause_key(p->sync_id, p->table_id);
	size_t head =
		TIME_BYTES + connection_set_put(buf + TIME_BYTES, p->blind);
	size_t len = head + strlen(p->reason);

	put_u64(buf, (uint64_t)p->time_us);
	memcpy(buf + head, p->reason, len - head);
	if (p->code) {
		buf[len] = 0;
		put_u32(buf + len + 1, (uint32_t)p->code);
		put_u32(buf + len + 5, p->connection_id);
		memcpy(buf + len + PAUSE_CODE, p->column, strlen(p->column));
		len += PAUSE_CODE + strlen(p->column);
		if (p->has_column)
			buf[len++] = 0;
	}
	if (p->is_for_rebuild) {
		memcpy(buf + len, rebuild_mark, sizeof rebuild_mark);
		len += sizeof rebuild_mark;
	}
	key_put(kv, key, (struct bytes){buf, len});
}

/* Behind the head: the reason, and what it is about behind a NUL. */
static void pause_read(struct tasks_pause *p, struct bytes text)
{
	const uint8_t *end = memchr(text.data, 0, text.len);
	size_t len = end ? (size_t)(end - text.data) : text.len;

	CHECK(len < TASK_TEXT_MAX);
	memcpy(p->reason, text.data, len);
	if (!end)
		return;
	p->is_for_rebuild =
		text.len == len + PAUSE_CODE + sizeof rebuild_mark &&
		memcmp(end + PAUSE_CODE, rebuild_mark, sizeof rebuild_mark) ==
			0;
	text.len -= p->is_for_rebuild ? sizeof rebuild_mark : 0;
	p->has_column = text.len > len + PAUSE_CODE && !text.data[text.len - 1];
	text.len -= p->has_column;
	CHECK(text.len >= len + PAUSE_CODE &&
	      text.len - len - PAUSE_CODE < sizeof(p->column));
	p->code = (int32_t)get_u32(end + 1);
	p->connection_id = get_u32(end + 5);
	memcpy(p->column, end + PAUSE_CODE, text.len - len - PAUSE_CODE);
}

static void pause_drop(struct tasks *t, const struct kv *kv, size_t i)
{
	key_del(kv, pause_key(t->pauses[i].sync_id, t->pauses[i].table_id));
	t->n_pauses--;
	memmove(t->pauses + i, t->pauses + i + 1,
		(t->n_pauses - i) * sizeof(*t->pauses));
}

bool tasks_is_paused(const struct tasks *t, uint32_t sync_id, uint32_t table_id)
{
	return pause_get(t, sync_id, 0) ||
	       (table_id && pause_get(t, sync_id, table_id));
}

const struct tasks_pause *tasks_pause_of(const struct tasks *t,
					 uint32_t sync_id, uint32_t table_id)
{
	return table_id ? pause_get(t, sync_id, table_id) : NULL;
}

bool tasks_take_pause(struct tasks *t, const struct kv *kv,
		      const Synod__Command__Pause *c)
{
	struct tasks_pause p = {.sync_id = c->sync_id,
				.table_id = c->table_id,
				.time_us = c->time_us};
	struct tasks_pause *old = pause_get(t, c->sync_id, c->table_id);

	if (c->sync_id == 0 || c->connection_id > CATALOG_CONNECTIONS)
		return false;
	if (!c->is_paused) {
		if (old)
			pause_drop(t, kv, (size_t)(old - t->pauses));
		return true;
	}
	task_text_set(p.reason, c->reason);
	p.code = c->code;
	p.connection_id = c->code ? c->connection_id : 0;
	if (c->code && strlen(c->column) < sizeof(p.column))
		memcpy(p.column, c->column, strlen(c->column));
	p.has_column = p.column[0] && c->has_column;
	p.is_for_rebuild = c->code && !p.column[0] && c->is_for_rebuild;
	p.blind = (old ? old->blind : 0) |
		  (c->connection_id && !c->is_captured
			   ? catalog_bit(c->connection_id)
			   : 0);
	if (old)
		*old = p;
	else
		pause_add(t, &p);
	pause_put(kv, &p);
	return true;
}

/* -- coming and going ------------------------------------------------------ */
bool tasks_may_pause(const struct catalog *catalog, uint32_t sync_id,
		     uint32_t table_id)
{
	const struct catalog_table *t = catalog_current(catalog, table_id);

	return table_id ? t && t->sync->id == sync_id
			: catalog_sync(catalog, sync_id) != NULL;
}

void obstacles_upgrade(struct tasks *t, const struct kv *kv,
		       const struct catalog *catalog)
{
	for (size_t i = 0; i < t->n_pauses; i++) {
		struct tasks_pause *p = &t->pauses[i];
		const struct catalog_table *table =
			catalog_current(catalog, p->table_id);

		if (!table || table->is_two_way)
			continue;
		p->blind |= table->sources;
		pause_put(kv, p);
	}
}

/* A change of a table's key does not end its pause. */
static void pass_on_pauses(struct tasks *t, const struct kv *kv,
			   const struct catalog *catalog)
{
	for (size_t i = 0; i < t->n_pauses; i++) {
		struct tasks_pause p = t->pauses[i];
		const struct catalog_table *table =
			catalog_table(catalog, p.table_id);

		if (!table || !table->successor_id || p.blind ||
		    pause_get(t, p.sync_id, table->successor_id))
			continue;
		p.table_id = table->successor_id;
		pause_add(t, &p);
		pause_put(kv, &p);
	}
}

void obstacles_follow(struct tasks *t, const struct kv *kv,
		      const struct catalog *catalog)
{
	pass_on_pauses(t, kv, catalog);
	for (size_t i = t->n_pauses; i > 0; i--) {
		if (!tasks_may_pause(catalog, t->pauses[i - 1].sync_id,
				     t->pauses[i - 1].table_id))
			pause_drop(t, kv, i - 1);
	}
	for (size_t i = t->n_reach; i > 0; i--) {
		if (!catalog_connection(catalog, t->reach[i - 1].connection_id))
			reach_drop(t, kv, i - 1);
	}
}

static void load_reach(struct tasks *t, const struct kv *kv)
{
	struct key at = key_table(KEY_UNREACHABLE);
	struct bytes v;

	while (key_next(kv, &at, REACH_KEY, &v)) {
		struct tasks_reach r = {.node_id = get_u64_be(at.data + 1),
					.connection_id =
						key_get_u32(key_bytes(&at), 9),
					.time_us = time_read(v)};

		reach_add(t, &r);
	}
}

static void load_drained(struct tasks *t, const struct kv *kv)
{
	struct key at = key_table(KEY_DRAINED);
	struct bytes v;

	while (key_next(kv, &at, DRAIN_KEY, &v)) {
		CHECK(t->n_drained < LIMIT_NODES);
		t->drained[t->n_drained++] = get_u64_be(at.data + 1);
	}
}

static void load_pauses(struct tasks *t, const struct kv *kv)
{
	struct key at = key_table(KEY_PAUSE);
	struct bytes v;

	while (key_next(kv, &at, PAUSE_KEY, &v)) {
		struct tasks_pause p = {.sync_id = key_id(&at),
					.table_id =
						key_get_u32(key_bytes(&at), 5),
					.time_us = time_read(v)};

		size_t head = TIME_BYTES +
			      connection_set_get(v.data + TIME_BYTES, &p.blind);
		CHECK(v.len >= head);
		pause_read(&p, (struct bytes){v.data + head, v.len - head});
		pause_add(t, &p);
	}
}

void obstacles_load(struct tasks *t, const struct kv *kv)
{
	load_reach(t, kv);
	load_drained(t, kv);
	load_pauses(t, kv);
}
