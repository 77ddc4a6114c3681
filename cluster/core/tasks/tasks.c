#include "cluster/core/tasks/tasks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/sync_hold.h"
#include "cluster/core/tasks/tasks_internal.h"
#include "proto/definition.pb-c.h"

/* Value of "t": u64 node, u64 epoch, i64 assigned_us, u32 state, i32 code,
 * i64 reported_us, u64 applied, u64 upto, u64 lag p50, u64 lag p99, u64 rows,
 * i64 checkpoint_us, u64 born index, u64 detect_us, u64 elect_us, u64
 * first_change_us, u64 begun index, twice u16 length and text: text, hint;
 * then, up to the last one that is not 0, u64 each: safe_applied with
 * safe_upto, ceiling, pinned node. A circuit breaker follows all of these: u64
 * version, i64 since_us, i64 probe_us, u64 times opened, u32 failures, u32
 * probes, u8 open, u8 fallback. */
enum {
	TASK_HEAD = 128,
	TASK_TAIL = 16,
	TASK_BREAKER = 42,
	TASK_BYTES = TASK_HEAD + 4 + 2 * TASK_TEXT_MAX + TASK_TAIL + 16 +
		     TASK_BREAKER,
	TASK_KEY = 5,
};

const char *task_kind_name(enum task_kind kind)
{
	return kind == TASK_CAPTURE ? "capture" : "apply";
}

char *task_name(const struct catalog *catalog, uint32_t id, char *buf,
		size_t cap)
{
	const Synod__Definition__Sync *s = catalog_sync(catalog, task_sync(id));
	const char *name = catalog_name(catalog, task_connection(id), "?");

	if (task_kind(id) == TASK_CAPTURE)
		snprintf(buf, cap, "%s/capture", name);
	else
		snprintf(buf, cap, "%s/%s/apply", s ? s->name : "?", name);
	return buf;
}

void task_text_set(char out[TASK_TEXT_MAX], const char *text)
{
	size_t len = strlen(text);

	if (len >= TASK_TEXT_MAX) {
		len = TASK_TEXT_MAX - 1;
		while (len > 0 && ((uint8_t)text[len] & 0xc0) == 0x80)
			len--;
	}
	memset(out, 0, TASK_TEXT_MAX);
	memcpy(out, text, len);
	out[len] = '\0';
}

/* -- the list -------------------------------------------------------------- */
/* Where the task is, or belongs. */
static size_t task_place(const struct tasks *t, uint32_t id)
{
	size_t from = 0, to = t->n;

	while (from < to) {
		size_t at = from + (to - from) / 2;

		if (t->list[at].id < id)
			from = at + 1;
		else
			to = at;
	}
	return from;
}

static struct task *task_get(const struct tasks *t, uint32_t id)
{
	size_t at = task_place(t, id);

	return at < t->n && t->list[at].id == id ? &t->list[at] : NULL;
}

const struct task *tasks_find(const struct tasks *t, uint32_t id)
{
	return task_get(t, id);
}

bool tasks_is_owner(const struct tasks *t, uint32_t id, uint64_t epoch)
{
	const struct task *task = tasks_find(t, id);

	return task && task->epoch && task->epoch == epoch;
}

static struct task *task_insert(struct tasks *t, uint32_t id)
{
	size_t at = task_place(t, id);

	t->list = mem_room(t->list, t->n, &t->cap, sizeof(*t->list));
	memmove(t->list + at + 1, t->list + at, (t->n - at) * sizeof(*t->list));
	t->n++;
	t->list[at] = (struct task){.id = id};
	return &t->list[at];
}

/* -- in the kv ------------------------------------------------------------- */
static void breaker_put(uint8_t *at, const struct task_breaker *b)
{
	put_u64(at, b->version);
	put_u64(at + 8, (uint64_t)b->since_us);
	put_u64(at + 16, (uint64_t)b->probe_us);
	put_u64(at + 24, b->n_opened);
	put_u32(at + 32, b->n_failures);
	put_u32(at + 36, b->n_probes);
	at[40] = b->is_open;
	at[41] = b->is_fallback;
}

static struct task_breaker breaker_get(const uint8_t *at)
{
	return (struct task_breaker){.version = get_u64(at),
				     .since_us = (int64_t)get_u64(at + 8),
				     .probe_us = (int64_t)get_u64(at + 16),
				     .n_opened = get_u64(at + 24),
				     .n_failures = get_u32(at + 32),
				     .n_probes = get_u32(at + 36),
				     .is_open = at[40],
				     .is_fallback = at[41]};
}

static void task_put(const struct kv *kv, const struct task *t)
{
	uint8_t buf[TASK_BYTES];

	put_u64(buf, t->node_id);
	put_u64(buf + 8, t->epoch);
	put_u64(buf + 16, (uint64_t)t->assigned_us);
	put_u32(buf + 24, (uint32_t)t->state);
	put_u32(buf + 28, (uint32_t)t->code);
	put_u64(buf + 32, (uint64_t)t->reported_us);
	put_u64(buf + 40, t->applied);
	put_u64(buf + 48, t->upto);
	put_u64(buf + 56, t->lag_p50_us);
	put_u64(buf + 64, t->lag_p99_us);
	put_u64(buf + 72, t->n_rows);
	put_u64(buf + 80, (uint64_t)t->checkpoint_us);
	put_u64(buf + 88, t->born_index);
	put_u64(buf + 96, t->detect_us);
	put_u64(buf + 104, t->elect_us);
	put_u64(buf + 112, t->first_change_us);
	put_u64(buf + 120, t->begun_index);
	size_t at = key_text_write(buf, TASK_HEAD, t->text);
	at = key_text_write(buf, at, t->hint);
	const bool has_pin = t->pinned_id || t->breaker.version;

	if (t->safe_upto || t->ceiling || has_pin) {
		put_u64(buf + at, t->safe_applied);
		put_u64(buf + at + 8, t->safe_upto);
		at += TASK_TAIL;
	}
	if (t->ceiling || has_pin) {
		put_u64(buf + at, t->ceiling);
		at += 8;
	}
	if (has_pin) {
		put_u64(buf + at, t->pinned_id);
		at += 8;
	}
	if (t->breaker.version) {
		breaker_put(buf + at, &t->breaker);
		at += TASK_BREAKER;
	}
	key_put(kv, key_of_u32(KEY_TASK, t->id), (struct bytes){buf, at});
}

static void task_read(struct bytes v, struct task *t)
{
	CHECK(v.len >= TASK_HEAD);
	t->node_id = get_u64(v.data);
	t->epoch = get_u64(v.data + 8);
	t->assigned_us = (int64_t)get_u64(v.data + 16);
	t->state = (Synod__Command__TaskReport__State)get_u32(v.data + 24);
	t->code = (int32_t)get_u32(v.data + 28);
	t->reported_us = (int64_t)get_u64(v.data + 32);
	t->applied = get_u64(v.data + 40);
	t->upto = get_u64(v.data + 48);
	t->lag_p50_us = get_u64(v.data + 56);
	t->lag_p99_us = get_u64(v.data + 64);
	t->n_rows = get_u64(v.data + 72);
	t->checkpoint_us = (int64_t)get_u64(v.data + 80);
	t->born_index = get_u64(v.data + 88);
	t->detect_us = get_u64(v.data + 96);
	t->elect_us = get_u64(v.data + 104);
	t->first_change_us = get_u64(v.data + 112);
	t->begun_index = get_u64(v.data + 120);
	size_t at = key_text_read(v, TASK_HEAD, t->text, TASK_TEXT_MAX - 1);
	at = key_text_read(v, at, t->hint, TASK_TEXT_MAX - 1);
	if (v.len >= at + TASK_TAIL) {
		t->safe_applied = get_u64(v.data + at);
		t->safe_upto = get_u64(v.data + at + 8);
	}
	if (v.len >= at + TASK_TAIL + 8)
		t->ceiling = get_u64(v.data + at + TASK_TAIL);
	if (v.len >= at + TASK_TAIL + 16)
		t->pinned_id = get_u64(v.data + at + TASK_TAIL + 8);
	if (v.len >= at + TASK_TAIL + 16 + TASK_BREAKER)
		t->breaker = breaker_get(v.data + at + TASK_TAIL + 16);
}

/* -- what the owners say --------------------------------------------------- */
bool tasks_take_assign(struct tasks *t, const struct kv *kv, uint64_t index,
		       const Synod__Command__Assign *c)
{
	struct task *task = task_get(t, c->task_id);

	if (!task || task->epoch != c->expected_epoch)
		return false;
	task->node_id = c->node_id;
	task->epoch = index;
	task->assigned_us = c->time_us;
	task->detect_us = c->detect_us;
	task->elect_us = c->elect_us;
	/* The reports of the one before are not those of this one. */
	task->state = SYNOD__COMMAND__TASK_REPORT__STATE__STARTING;
	task->code = 0;
	task_text_set(task->text, "");
	task_text_set(task->hint, "");
	task->reported_us = 0;
	task->first_change_us = 0;
	task->begun_index = 0;
	task_put(kv, task);
	return true;
}

void tasks_take_along(struct tasks *t, const struct kv *kv, uint64_t index,
		      const Synod__Command__Assign *c)
{
	Synod__Command__Assign along = *c;

	for (size_t i = 0; i < t->n; i++) {
		const struct task *task = &t->list[i];

		if (task_connection(task->id) != task_connection(c->task_id) ||
		    task->node_id == c->node_id)
			continue;
		along.task_id = task->id;
		along.expected_epoch = task->epoch;
		CHECK(tasks_take_assign(t, kv, index, &along));
	}
}

void tasks_pin(struct tasks *t, const struct kv *kv,
	       const struct catalog *catalog, uint32_t task_id,
	       uint64_t node_id)
{
	const uint32_t connection = task_connection(task_id);
	const bool is_tied =
		catalog && catalog_uses_adapter(catalog, connection);

	for (size_t i = 0; i < t->n; i++) {
		struct task *task = &t->list[i];

		if (is_tied ? task_connection(task->id) != connection
			    : task->id != task_id)
			continue;
		task->pinned_id = node_id;
		task_put(kv, task);
	}
}

bool tasks_take_checkpoint(struct tasks *t, const struct kv *kv, uint64_t index,
			   const Synod__Command__Checkpoint *c)
{
	struct task *task = task_get(t, c->task_id);

	if (!task || task_kind(task->id) != TASK_APPLY || task->epoch == 0 ||
	    task->epoch != c->epoch || c->upto < c->applied)
		return false;
	task->applied = c->applied;
	task->upto = c->upto;
	task->safe_applied = c->safe_upto ? c->safe_applied : 0;
	task->safe_upto = c->safe_upto;
	task->lag_p50_us = c->lag_p50_us;
	task->lag_p99_us = c->lag_p99_us;
	task->n_rows = c->n_rows;
	task->checkpoint_us = c->time_us;
	if (c->is_begin)
		task->begun_index = index;
	task_put(kv, task);
	return true;
}

bool tasks_take_report(struct tasks *t, const struct kv *kv,
		       const Synod__Command__TaskReport *c)
{
	struct task *task = task_get(t, c->task_id);

	if (!task || task->epoch == 0 || task->epoch != c->epoch ||
	    (unsigned)c->state > SYNOD__COMMAND__TASK_REPORT__STATE__BLOCKED)
		return false;
	task->state = c->state;
	task->code = c->code;
	task_text_set(task->text, c->text);
	task_text_set(task->hint, c->hint);
	task->reported_us = c->time_us;
	if (!task->first_change_us)
		task->first_change_us = c->first_change_us;
	if (c->state == SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING)
		task->ceiling = 0;
	task_put(kv, task);
	return true;
}

void tasks_set_breaker(struct tasks *t, const struct kv *kv, uint32_t task_id,
		       const struct task_breaker *breaker)
{
	struct task *task = task_get(t, task_id);

	CHECK(task);
	task->breaker = *breaker;
	task_put(kv, task);
}

void tasks_start_after(struct tasks *t, const struct kv *kv, uint32_t task_id,
		       uint64_t index)
{
	struct task *task = task_get(t, task_id);

	CHECK(task);
	task->born_index = index;
	task_put(kv, task);
}

void tasks_set_ceilings(struct tasks *t, const struct kv *kv, uint64_t index,
			uint64_t born_from)
{
	for (size_t i = 0; i < t->n; i++) {
		struct task *task = &t->list[i];

		if (task->ceiling || task->born_index < born_from)
			continue;
		task->ceiling = index;
		task_put(kv, task);
	}
}

void tasks_begin_anew(struct tasks *t, const struct kv *kv, uint64_t index)
{
	for (size_t i = 0; i < t->n; i++) {
		/* A webhook that heard of an open breaker waits for its end. */
		t->list[i] = (struct task){.id = t->list[i].id,
					   .born_index = index,
					   .breaker = t->list[i].breaker};
		task_put(kv, &t->list[i]);
	}
	while (t->n_holds)
		holds_remove(t, kv, &t->holds[t->n_holds - 1]);
	sync_holds_follow(t, kv, NULL);
}

uint64_t task_low_index(const struct task *task)
{
	const uint64_t at = task->safe_upto && task->safe_upto < task->upto
				    ? task->safe_upto
				    : task->upto;

	return at > task->born_index ? at : task->born_index;
}

uint64_t tasks_low_index(const struct tasks *t)
{
	uint64_t low = UINT64_MAX;

	for (size_t i = 0; i < t->n; i++) {
		const struct task *task = &t->list[i];
		const uint64_t held =
			holds_position(t, task->id, 0, task_low_index(task));
		/* The holds of a skipped side stay as they were (backlog.h). */
		const uint64_t at =
			held > task->born_index ? held : task->born_index;

		if (task_kind(task->id) == TASK_APPLY && at < low)
			low = at;
	}
	return low;
}

/* -- coming and going ------------------------------------------------------ */
static int compare_ids(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return (x > y) - (x < y);
}

/* The ids that the definition in force wants, in order and once each. */
static uint32_t *wanted_ids(const struct catalog *catalog, size_t *n)
{
	uint32_t *ids = NULL;
	size_t n_ids = 0, cap = 0;
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		if (!t->is_current)
			continue;
		if (n_ids + 2 * t->table->n_sides > cap) {
			cap = 2 * (n_ids + 2 * t->table->n_sides);
			ids = mem_grow(ids, cap * sizeof(*ids));
		}
		for (size_t j = 0; j < t->table->n_sides; j++) {
			const Synod__Definition__Side *s = t->table->sides[j];

			if (s->is_source ||
			    catalog_uses_adapter(catalog, s->connection_id))
				ids[n_ids++] =
					task_capture_id(s->connection_id);
			if (s->is_target)
				ids[n_ids++] = task_apply_id(t->sync->id,
							     s->connection_id);
		}
	}
	if (n_ids)
		qsort(ids, n_ids, sizeof(*ids), compare_ids);
	*n = 0;
	for (size_t i = 0; i < n_ids; i++) {
		if (*n == 0 || ids[*n - 1] != ids[i])
			ids[(*n)++] = ids[i];
	}
	return ids;
}

static void drop_unwanted(struct tasks *t, const struct kv *kv,
			  const uint32_t *ids, size_t n_ids)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n; i++) {
		uint32_t id = t->list[i].id;

		if (n_ids &&
		    bsearch(&id, ids, n_ids, sizeof(*ids), compare_ids)) {
			if (n != i)
				t->list[n] = t->list[i];
			n++;
			continue;
		}
		key_del(kv, key_of_u32(KEY_TASK, id));
	}
	t->n = n;
}

void tasks_follow(struct tasks *t, const struct kv *kv,
		  const struct catalog *catalog, uint64_t index)
{
	size_t n;
	uint32_t *ids = wanted_ids(catalog, &n);

	drop_unwanted(t, kv, ids, n);
	for (size_t i = 0; i < n; i++) {
		if (tasks_find(t, ids[i]))
			continue;
		struct task *task = task_insert(t, ids[i]);
		task->born_index = index;
		task_put(kv, task);
	}
	free(ids);
	obstacles_follow(t, kv, catalog);
	sync_holds_follow(t, kv, catalog);
}

/* -- the whole ------------------------------------------------------------- */
void tasks_load(struct tasks *t, const struct kv *kv)
{
	struct key at = key_table(KEY_TASK);
	struct bytes v;

	*t = (struct tasks){0};
	while (key_next(kv, &at, TASK_KEY, &v))
		task_read(v, task_insert(t, key_id(&at)));
	obstacles_load(t, kv);
	holds_load(t, kv);
	sync_holds_load(t, kv);
}

void tasks_clear(struct tasks *t)
{
	free(t->list);
	free(t->reach);
	free(t->pauses);
	free(t->sync_holds);
	holds_clear(t);
	*t = (struct tasks){0};
}

static void *copy_list(const void *from, size_t n, size_t size)
{
	if (n == 0)
		return NULL;
	void *to = mem_alloc(n * size);
	memcpy(to, from, n * size);
	return to;
}

void tasks_copy(struct tasks *out, const struct tasks *t)
{
	*out = *t;
	out->list = copy_list(t->list, t->n, sizeof(*t->list));
	out->cap = t->n;
	out->reach = copy_list(t->reach, t->n_reach, sizeof(*t->reach));
	out->pauses = copy_list(t->pauses, t->n_pauses, sizeof(*t->pauses));
	out->sync_holds = copy_list(t->sync_holds, t->n_sync_holds,
				    sizeof(*t->sync_holds));
	holds_copy(out, t->holds, t->n_holds);
}
