#include "connectors/ldap/clears.h"

#include <stdio.h>
#include <stdlib.h>

#include "connectors/ldap/adopt.h"
#include "proto/definition.pb-c.h"
#include "proto/held.h"

enum { CLEARS_HOUR_MS = 3600 * 1000 };

/* Sets a flag for each column in which the row empties its entry. */
static int find_cleared(struct directory *d, const struct entry_shape *s,
			const struct apply_row *row, bool *out, struct err *e)
{
	struct entry entry = {0};
	struct bytes key = {0};
	int rc = 0;

	/* Neither a repair nor an operator's replay is limited. */
	if (row->table->table->id != s->table->table->id ||
	    (row->is_replay ? !row->is_automatic : !row->kind))
		return 0;
	arena_clear(&d->scratch);
	for (size_t i = 1; rc == 0 && i < s->n && i < row->change.n_values;
	     i++) {
		struct bytes old = {0};

		if (!held_is_empty(&row->values[i]) ||
		    !(s->columns[i].attribute || i == s->groups))
			continue;
		if (!entry.dn &&
		    ((rc = shape_key(d, row->change.key, &key, e)) ||
		     (rc = shape_find(d, s, key, &entry, e)) || !entry.dn))
			break;
		if (i == s->groups)
			rc = group_read(&(struct refer_from){s, i, key}, d,
					entry.dn, &old, e);
		else
			old = entry_first(&entry, s->columns[i].attribute);
		out[i] = old.len && bytes_compare(old, bytes_of_text("[]"));
		if (!out[i] || i == s->groups)
			continue;
		struct entry_work w = {
			.d = d, .s = s, .key = key, .entry = entry};
		const int kept =
			adopt_would_keep(&w, s->columns[i].attribute, e);

		out[i] = kept == 0;
		rc = kept < 0 ? kept : 0;
	}
	/* Such a row is rejected when it is written. */
	return rc == ERR_DATA ? 0 : rc;
}

/* flags: of each row, one per column. */
static void hold_column(const struct entry_shape *s, const bool *flags,
			size_t n_rows, size_t column,
			const struct clears_limit *limit)
{
	struct apply_reject r = {.code = ERR_DATA};

	snprintf(r.text, sizeof r.text, HELD_CLEARS_FORMAT,
		 s->table->side->columns[column],
		 (unsigned long long)limit->max);
	for (r.row = 0; r.row < n_rows; r.row++)
		if (flags[r.row * s->n + column])
			apply_rejects_add(limit->rejects, &r);
}

int clears_guard(struct clears *c, struct directory *d,
		 const struct apply_group *g, struct clears_limit *limit,
		 struct err *e)
{
	const struct entry_shape *s = c->shape;
	int rc = 0;

	if (d->max_clears < 0 && !s->is_new_sync)
		return 0;
	if (directory_now_ms() >= c->until_ms) {
		memset(c->counts, 0, s->n * sizeof *c->counts);
		c->until_ms = directory_now_ms() + CLEARS_HOUR_MS;
	}
	bool *flags = mem_zero(g->n + 1, s->n * sizeof *flags);

	for (size_t i = 0; rc == 0 && i < g->n; i++)
		rc = find_cleared(d, s, &g->rows[i], flags + i * s->n, e);
	for (size_t column = 1; rc == 0 && column < s->n; column++) {
		uint64_t n = c->counts[column];

		for (size_t i = 0; i < g->n; i++)
			n += flags[i * s->n + column];
		if (n == c->counts[column] ||
		    (n > limit->max && d->max_clears < 0 &&
		     (rc = limit->raise(limit->ctx, &limit->max, e))))
			continue;
		if (n <= limit->max) {
			c->counts[column] = n;
			continue;
		}
		hold_column(s, flags, g->n, column, limit);
		rc = err_set(e, ERR_DATA, "%s", limit->rejects->list[0].text);
	}
	free(flags);
	return rc;
}
