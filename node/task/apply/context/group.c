#include "node/task/apply/context/group.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/interface/apply_row.h"
#include "node/task/apply/context/context.h"

enum {
	BLOCK_BYTES = 64 * 1024,
	ROWS_FIRST = 500, /* until the target's speed is known */
	ROWS_LEAST = 20,  /* however slow the target is */
};

void group_init(struct target_group *g)
{
	*g = (struct target_group){.rows_max = ROWS_FIRST};
	arena_init(&g->arena, BLOCK_BYTES);
}

void group_free(struct target_group *g)
{
	arena_free(&g->arena);
	free(g->rows);
	free(g->is_excluded);
	free(g->attempts);
	value_buf_free(&g->mark);
	*g = (struct target_group){0};
}

void group_begin(struct target_group *g, uint64_t after)
{
	arena_clear(&g->arena);
	g->mark.len = 0;
	*g = (struct target_group){
		.arena = g->arena,
		.mark = g->mark,
		.rows = g->rows,
		.is_excluded = g->is_excluded,
		.attempts = g->attempts,
		.cap = g->cap,
		.rows_max = g->rows_max,
		.scale = g->scale,
		.at = after,
		.complete_index = after,
	};
}

static void reserve_rows(struct target_group *g, size_t n)
{
	if (g->n + n <= g->cap)
		return;
	g->cap = g->n + n < 256 ? 256 : (g->n + n) * 2;
	g->rows = mem_grow(g->rows, g->cap * sizeof *g->rows);
	g->is_excluded =
		mem_grow(g->is_excluded, g->cap * sizeof *g->is_excluded);
	g->attempts = mem_grow(g->attempts, g->cap * sizeof *g->attempts);
}

struct apply_row *group_push(struct target_group *g)
{
	reserve_rows(g, 1);
	g->is_excluded[g->n] = false;
	g->attempts[g->n] = (struct row_attempts){0};
	return &g->rows[g->n++];
}

void group_make_room(struct target_group *g, size_t at, size_t n)
{
	CHECK(at <= g->n && g->n == g->n_complete);
	reserve_rows(g, n);
	memmove(g->rows + at + n, g->rows + at, (g->n - at) * sizeof(*g->rows));
	memmove(g->is_excluded + at + n, g->is_excluded + at,
		(g->n - at) * sizeof(*g->is_excluded));
	memmove(g->attempts + at + n, g->attempts + at,
		(g->n - at) * sizeof(*g->attempts));
	memset(g->attempts + at, 0, n * sizeof(*g->attempts));
	g->n = g->n_complete = g->n + n;
	if (!g->omitted)
		return;
	size_t *omitted = arena_alloc(&g->arena, g->n * sizeof *omitted);
	for (size_t i = 0; i < g->n_omitted; i++)
		omitted[i] = g->omitted[i] + (g->omitted[i] >= at ? n : 0);
	g->omitted = omitted;
}

size_t group_bytes(const struct target_group *g)
{
	return g->arena.used_bytes + g->n * sizeof *g->rows;
}

static size_t scale_limit(const struct target_group *g, size_t limit)
{
	return g->scale ? g->scale * limit : limit;
}

void group_pace(struct target_group *g, size_t n, int64_t took_us)
{
	const int64_t most_us = (int64_t)LIMIT_APPLY_GROUP_MS * 1000;

	if (took_us > most_us)
		g->rows_max = (size_t)((int64_t)n * most_us / took_us);
	else if (n * 2 > g->rows_max)
		g->rows_max = n * 2;
	if (g->rows_max < ROWS_LEAST)
		g->rows_max = ROWS_LEAST;
	if (g->rows_max > scale_limit(g, LIMIT_APPLY_LOAD_ROWS))
		g->rows_max = scale_limit(g, LIMIT_APPLY_LOAD_ROWS);
}

bool group_is_full(const struct target_group *g)
{
	return g->n_changes >= LIMIT_APPLY_GROUP_ROWS || g->n >= g->rows_max ||
	       group_bytes(g) >= scale_limit(g, LIMIT_APPLY_GROUP_BYTES);
}

static bool is_written_later(const struct target_group *g, size_t at)
{
	for (size_t i = at + 1; i < g->n_complete; i++)
		if (g->attempts[i].is_written &&
		    apply_is_same_row(&g->rows[i], &g->rows[at]))
			return true;
	return false;
}

void group_exclude_written(struct apply *a, const bool *is_written, size_t n)
{
	struct target_group *g = &a->group;
	bool *is_sent = mem_zero(g->n_complete + 1, sizeof *is_sent);

	for (size_t i = 0; i < n; i++) {
		const size_t at = a->sent_row[i];

		is_sent[at] = true;
		g->attempts[at].is_written = is_written[i];
		g->is_excluded[at] |= is_written[i];
		g->n_written += is_written[i];
	}
	/* A change that was left out in favor of a later one must stay out.
	 * Otherwise the next attempt would overwrite that later one. */
	for (size_t i = 0; i < g->n_complete; i++)
		if (!is_sent[i] && !g->is_excluded[i] && is_written_later(g, i))
			g->is_excluded[i] = g->attempts[i].is_written = true;
	free(is_sent);
}

int group_deliveries(const struct apply *a, const struct task_entry *entry,
		     struct delivery_reader *out)
{
	const struct delivery_source source = {
		.connection_id = apply_connection(a),
		.source_id = entry->source_id,
		.changes = entry->changes,
		.outcome = entry->outcome,
	};

	return delivery_begin(out, a->spec->catalog, &source);
}

int group_fail_entry(const struct task_entry *entry, int code, struct err *e)
{
	return err_set(e, code,
		       "could not read log entry %llu; "
		       "run synodctl doctor if this persists",
		       (unsigned long long)entry->index);
}
