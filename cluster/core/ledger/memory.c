/* What the ledger mirrors in memory: figures, and what every target is seen to
 * have applied. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/position.h"
#include "cluster/core/ledger/row/skipped.h"

enum { N_FIGURES = 20, FIGURES_FORMAT = 3, ARENA_BYTES = 4096 };

/* -- figures --------------------------------------------------------------- */
/* In the order of the record; add at the end. */
static void list_figures(struct ledger_figures *f, struct ledger_counts *m,
			 uint64_t *out[N_FIGURES])
{
	uint64_t *const list[] = {
		&f->n_batches,        &f->n_refused,        &f->n_changes,
		&f->n_echoes,         &f->n_reads,          &f->n_reads_dropped,
		&f->n_conflicts,      &f->n_conflicts_open, &f->n_letters,
		&f->n_parked_keys,    &f->n_rows,           &f->n_resent,
		&m->last_conflict_id, &m->last_letter_id,   &m->n_decided,
		&m->low_conflict_id,  &m->n_waiting,        &m->n_emptied,
		&f->n_replays,        &m->letter_bytes,
	};

	_Static_assert(sizeof(list) / sizeof(list[0]) == N_FIGURES, "all");
	memcpy(out, list, sizeof(list));
}

static void read_figures(const struct kv *kv, struct ledger_figures *f,
			 struct ledger_counts *m)
{
	uint64_t *list[N_FIGURES];
	struct bytes v;

	list_figures(f, m, list);
	f->n_unread = unread_count(kv);
	if (!key_get(kv, key_table(KEY_FIGURES), &v))
		return;
	struct value_reader in = value_reader(v);
	CHECK(value_read_varint(&in) == FIGURES_FORMAT);
	for (size_t i = 0; i < N_FIGURES; i++)
		*list[i] = value_read_varint(&in);
	CHECK(!in.is_bad && in.at == in.end);
}

void ledger_figures(const struct kv *kv, struct ledger_figures *out)
{
	struct ledger_counts m = {0};

	*out = (struct ledger_figures){0};
	read_figures(kv, out, &m);
}

struct ledger_counts ledger_read_counts(const struct kv *kv)
{
	struct ledger_figures figures = {0};
	struct ledger_counts counts = {0};

	read_figures(kv, &figures, &counts);
	return counts;
}

void ledger_flush(struct ledger *l, const struct kv *kv)
{
	uint64_t *list[N_FIGURES];

	if (!l->is_dirty)
		return;
	ledger_position_flush(l, kv);
	list_figures(&l->figures, &l->memory->counts, list);
	l->scratch.len = 0;
	value_buf_varint(&l->scratch, FIGURES_FORMAT);
	for (size_t i = 0; i < N_FIGURES; i++)
		value_buf_varint(&l->scratch, *list[i]);
	key_put(kv, key_table(KEY_FIGURES), value_buf_view(&l->scratch));
	l->is_dirty = false;
}

/* -- seen ------------------------------------------------------------------ */
static struct key seen_key(uint32_t task_id)
{
	return key_of_u32(KEY_POSITION, task_id);
}

static uint64_t seen_value(struct bytes v)
{
	CHECK(v.len == 8);
	return get_u64(v.data);
}

uint64_t ledger_seen(const struct kv *kv, uint32_t apply_task_id)
{
	struct bytes v;

	if (task_kind(apply_task_id) != TASK_APPLY ||
	    !key_get(kv, seen_key(apply_task_id), &v))
		return 0;
	return seen_value(v);
}

struct bytes ledger_position(const struct kv *kv, uint32_t task_id)
{
	struct bytes v;

	if (task_kind(task_id) != TASK_CAPTURE ||
	    !key_get(kv, seen_key(task_id), &v))
		return (struct bytes){0};
	return v;
}

/* The first of a task that is not smaller. */
static size_t seen_place(const struct ledger_memory *m, uint32_t task_id)
{
	size_t low = 0, high = m->n_seen;

	while (low < high) {
		size_t mid = low + (high - low) / 2;
		if (m->seen[mid].task_id < task_id)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

uint64_t memory_seen(const struct ledger_memory *m, uint32_t task_id)
{
	size_t i = seen_place(m, task_id);

	if (i == m->n_seen || m->seen[i].task_id != task_id)
		return 0;
	return m->seen[i].index;
}

static struct ledger_seen *seen_of(struct ledger_memory *m, uint32_t task_id)
{
	size_t i = seen_place(m, task_id);

	if (i < m->n_seen && m->seen[i].task_id == task_id)
		return &m->seen[i];
	m->seen =
		mem_room(m->seen, m->n_seen, &m->cap_seen, sizeof(m->seen[0]));
	memmove(m->seen + i + 1, m->seen + i,
		(m->n_seen - i) * sizeof(m->seen[0]));
	m->seen[i] = (struct ledger_seen){task_id, 0};
	m->n_seen++;
	return &m->seen[i];
}

bool memory_see(struct ledger *l, const struct kv *kv, uint32_t task_id,
		uint64_t index)
{
	struct ledger_seen *s = seen_of(l->memory, task_id);
	uint8_t buf[8];

	if (index <= s->index)
		return false;
	s->index = index;
	put_u64(buf, index);
	key_put(kv, seen_key(task_id), (struct bytes){buf, sizeof(buf)});
	return true;
}

void memory_forget_task(struct ledger *l, const struct kv *kv, uint32_t task_id)
{
	struct ledger_memory *m = l->memory;
	size_t i = seen_place(m, task_id);

	if (task_kind(task_id) == TASK_CAPTURE)
		ledger_position_put(l, kv, task_id, (struct bytes){0});
	else
		key_del(kv, seen_key(task_id));
	if (i == m->n_seen || m->seen[i].task_id != task_id)
		return;
	memmove(m->seen + i, m->seen + i + 1,
		(m->n_seen - i - 1) * sizeof(m->seen[0]));
	m->n_seen--;
}

/* -- life ------------------------------------------------------------------ */
void memory_load(struct ledger *l, const struct kv *kv)
{
	struct key at = key_table(KEY_POSITION);
	struct bytes v;

	if (l->is_loaded)
		return;
	if (!l->memory) {
		l->memory = mem_zero(1, sizeof(*l->memory));
		row_init(&l->memory->row);
		row_init(&l->memory->table_row);
		arena_init(&l->memory->arena, ARENA_BYTES);
	}
	read_figures(kv, &l->figures, &l->memory->counts);
	l->memory->is_behind = l->figures.n_rows > 0;
	l->memory->n_seen = 0;
	while (key_next(kv, &at, 5, &v)) {
		uint32_t id = key_id(&at);
		if (task_kind(id) == TASK_APPLY)
			seen_of(l->memory, id)->index = seen_value(v);
	}
	paused_load(l->memory, kv);
	l->memory->is_behind |= l->memory->n_paused > 0;
	l->memory->may_have_skips = skipped_has_any(kv);
	l->memory->is_behind |= l->memory->may_have_skips;
	l->memory->has_erasures = erasure_last_index(kv) != 0;
	l->memory->is_behind |= erasure_is_sweeping(kv);
	l->is_loaded = true;
}

void memory_free(struct ledger_memory *m)
{
	if (!m)
		return;
	for (size_t i = 0; i <= CATALOG_CONNECTIONS; i++)
		value_buf_free(&m->positions[i]);
	free(m->seen);
	free(m->paused);
	row_free(&m->row);
	row_free(&m->table_row);
	value_buf_free(&m->record);
	value_buf_free(&m->image);
	value_buf_free(&m->merged);
	value_buf_free(&m->moved);
	value_buf_free(&m->waiters);
	arena_free(&m->arena);
	free(m);
}
