#include "node/task/reconcile/repair/restore_related.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "node/task/history/history.h"
#include "node/task/table_keys.h"
#include "proto/keyless.h"

enum related_role { RELATED_PARENT = 1, RELATED_CHILD = 2 };
enum related_state { RELATED_UNREAD, RELATED_IGNORED, RELATED_CHANGED };

struct restore_related {
	const struct repair_spec *spec;
	struct arena arena;
	/* One entry for each table of the sync: */
	struct connector_table *tables;
	unsigned *roles; /* none: it is not related, as far as is known */
	enum related_state *states;
	size_t n;
	struct table_keys found;

	struct row_history *history; /* of the table at `at`, or NULL */
	size_t at;
	bool is_taken;
};

/* Parents lead only to their parents, and children to their children. */
static void add_related(struct restore_related *r, size_t from, unsigned roles)
{
	for (size_t i = 0; i < r->found.keys.n; i++) {
		const struct foreign_key *key = &r->found.keys.list[i];

		if (!key->parent)
			continue;
		if ((roles & RELATED_PARENT) && key->child == &r->tables[from])
			r->roles[key->parent - r->tables] |= RELATED_PARENT;
		if ((roles & RELATED_CHILD) && key->parent == &r->tables[from])
			r->roles[key->child - r->tables] |= RELATED_CHILD;
	}
}

static void ignore_planned_tables(const struct kv *kv, void *arg)
{
	struct restore_related *r = arg;

	for (size_t i = 0; i < r->n; i++)
		if (keyless_is(r->tables[i].table) ||
		    repair_journal_table(kv, r->tables[i].table->id)
				    .repair_id == r->spec->restore->id)
			r->states[i] = RELATED_IGNORED;
}

static void list_sync_tables(struct restore_related *r)
{
	const struct catalog *catalog = r->spec->spec->catalog;
	const Synod__Definition__Sync *sync =
		catalog_table(catalog, r->spec->table->table->id)->sync;
	const size_t cap = sync->n_tables + 1;

	r->tables = arena_zero(&r->arena, cap, sizeof *r->tables);
	r->roles = arena_zero(&r->arena, cap, sizeof *r->roles);
	r->states = arena_zero(&r->arena, cap, sizeof *r->states);
	for (size_t i = 0; i < sync->n_tables; i++) {
		const struct catalog_table *t =
			catalog_current(catalog, sync->tables[i]->id);
		const Synod__Definition__Side *side =
			t ? catalog_side(t, r->spec->table->side->connection_id)
			  : NULL;

		if (!side)
			continue;
		r->tables[r->n++] = (struct connector_table){.table = t->table,
							     .side = side};
	}
}

int restore_related_open(const struct repair_spec *spec,
			 struct restore_related **out, struct err *e)
{
	struct restore_related *r = mem_zero(1, sizeof *r);

	r->spec = spec;
	arena_init(&r->arena, 16384);
	list_sync_tables(r);
	const struct table_keys_request request = {
		.spec = spec->spec, .tables = r->tables, .n = r->n};

	if (r->n > 1 && table_keys_read(&request, &r->arena, &r->found, e)) {
		restore_related_close(r);
		return e->code;
	}
	spec->ports->state(spec->ports->ctx, ignore_planned_tables, r);
	for (size_t i = 0; i < r->n; i++)
		if (r->tables[i].table->id == spec->table->table->id)
			add_related(r, i, RELATED_PARENT | RELATED_CHILD);
	*out = r;
	return 0;
}

void restore_related_close(struct restore_related *r)
{
	if (!r)
		return;
	history_close(r->history);
	arena_free(&r->arena);
	free(r);
}

/* 1: it has opened the history of another table; 0: none is left. */
static int open_next_related(struct restore_related *r, struct err *e)
{
	const struct repair_spec *spec = r->spec;

	for (r->at = 0; r->at < r->n; r->at++)
		if (r->roles[r->at] && r->states[r->at] == RELATED_UNREAD)
			break;
	if (r->at == r->n)
		return 0;
	const struct history_query query = {.log = spec->ports->history,
					    .catalog = spec->spec->catalog,
					    .table_id =
						    r->tables[r->at].table->id,
					    .scratch = spec->spec->scratch,
					    .at.time_us = spec->restore->at_us};

	return history_open(&query, &r->history, e) ? e->code : 1;
}

int restore_related_step(struct restore_related *r, struct err *e)
{
	struct history_row row;
	struct bytes key;
	struct err gap = {0};

	if (!r->history)
		return open_next_related(r, e);
	int rc = history_step(r->history, e);

	if (rc)
		return rc;
	/* A table whose past the log lacks could not be added to the plan. */
	if (!history_check(r->history, &gap))
		rc = history_next(r->history, &key, &row, e);
	if (rc < 0)
		return rc;
	r->states[r->at] = rc ? RELATED_CHANGED : RELATED_IGNORED;
	if (rc)
		add_related(r, r->at, r->roles[r->at]);
	history_close(r->history);
	r->history = NULL;
	return 1;
}

char *restore_related_take(struct restore_related *r)
{
	char ids[LEDGER_TEXT_MAX] = "";

	for (size_t i = 0; i < r->n && !r->is_taken; i++)
		if (r->states[i] == RELATED_CHANGED)
			phrase_add(ids, sizeof ids, "%" PRIu32 " ",
				   r->tables[i].table->id);
	r->is_taken = true;
	return ids[0] ? mem_strdup(ids) : NULL;
}
