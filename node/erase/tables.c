/* The tables that an erasure can concern. */
#include <stdlib.h>
#include <strings.h>

#include "cluster/core/definitions/revision.h"
#include "connectors/common/value/fold_key.h"
#include "node/erase/inner.h"
#include "node/task/history/history.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

struct revision_listing {
	struct revision list[LIMIT_REVISIONS]; /* newest first */
	size_t n;
};

static void add_catalog(struct erase_work *w, const struct catalog *catalog,
			struct map *known)
{
	const struct catalog_table *entry;
	struct bytes none = {0};

	for (size_t i = 0; (entry = catalog_at(catalog, i)); i++) {
		const Synod__Definition__Table *def = entry->table;
		const struct bytes id = {(const uint8_t *)&def->id,
					 sizeof def->id};

		if (!entry->is_current || map_get(known, id, &none))
			continue;
		struct erase_table *t = arena_zero(&w->arena, 1, sizeof *t);

		map_put(known, id, none);
		t->catalog = catalog;
		t->entry = entry;
		t->def = def;
		t->is_current = catalog == w->spec.catalog;
		t->is_kept = erase_is_anonymizing(w);
		while (t->n_key_fields < def->n_fields &&
		       def->fields[t->n_key_fields]->is_key)
			t->n_key_fields++;
		ERASE_APPEND(&w->arena, w->tables, w->n_tables, t);
	}
}

static void free_revision(const struct erase_revision *r)
{
	catalog_free(r->catalog);
	protobuf_c_message_free_unpacked(r->definition, NULL);
}

static void add_revision(struct erase_work *w,
			 const struct history_entry *entry, struct map *known)
{
	Synod__Definition__Definition *d = history_open_revision(entry);
	const size_t n_before = w->n_tables;

	if (!d)
		return;
	const struct erase_revision r = {&d->base, catalog_of(d)};

	add_catalog(w, r.catalog, known);
	if (w->n_tables == n_before)
		free_revision(&r);
	else
		ERASE_APPEND(&w->arena, w->revisions, w->n_revisions,
			     arena_copy(&w->arena, &r, sizeof r));
}

static void read_revision_list(const struct kv *kv, void *arg)
{
	struct revision_listing *l = arg;

	l->n = revision_list(kv, l->list, LIMIT_REVISIONS);
}

int erase_list_tables(struct erase_work *w, struct err *e)
{
	struct revision_listing *l = mem_zero(1, sizeof *l);
	struct history_page page = {0};
	struct map *known = map_new();
	int rc = 0;

	add_catalog(w, w->spec.catalog, known);
	if (w->request->action != ERASE_ACTION(SHOW))
		erase_read_state(w, read_revision_list, l);
	for (size_t i = 1; i < l->n && rc == 0; i++) {
		const struct history_range one = {l->list[i].index,
						  l->list[i].index, false};

		rc = history_read(w->ports.history, one, &page, e);
		if (rc == 0)
			add_revision(w, &page.list[0], known);
	}
	history_page_free(&page);
	map_free(known);
	free(l);
	return rc == ERR_NOTFOUND ? 0 : rc;
}

void erase_free_tables(struct erase_work *w)
{
	for (size_t i = 0; i < w->n_reached; i++) {
		const struct erase_table *t = w->reached[i];

		map_free(t->by_key);
		for (size_t k = 0; k < t->n_edges; k++)
			if (t->edges[k]->from == t)
				map_free(t->edges[k]->tuples);
	}
	for (size_t i = 0; i < w->n_revisions; i++)
		free_revision(w->revisions[i]);
}

void erase_reach(struct erase_work *w, struct erase_table *t)
{
	if (t->by_key)
		return;
	t->by_key = map_new();
	t->is_used = arena_zero(&w->arena, t->def->n_fields, sizeof(bool));
	t->place = w->n_reached;
	ERASE_APPEND(&w->arena, w->reached, w->n_reached, t);
}

struct erase_table *erase_referrers_of(struct erase_work *w,
				       struct erase_table *t)
{
	if (t->is_referrer)
		return t;
	if (!t->twin) {
		t->twin = arena_alloc(&w->arena, sizeof *t);
		*t->twin = (struct erase_table){.catalog = t->catalog,
						.entry = t->entry,
						.def = t->def,
						.n_key_fields = t->n_key_fields,
						.is_current = t->is_current,
						.is_kept = true,
						.is_referrer = true,
						.twin = t};
	}
	return t->twin;
}

/* -- the table of the request ---------------------------------------------- */
static const char *requested_table(const struct erase_work *w)
{
	return erase_is_anonymizing(w) ? w->request->anonymized_table
				       : w->request->table;
}

static bool has_name(const char *name, const char *typed)
{
	const char *dot = strrchr(name, '.');

	return strcasecmp(name, typed) == 0 ||
	       (dot && strcasecmp(dot + 1, typed) == 0);
}

/* 0: the request does not name it. A current table outranks a former one, and
 * its own name that of a side. */
static int rank_of(const struct erase_work *w, const struct erase_table *t)
{
	const char *sync = w->request->sync, *name = requested_table(w);
	int rank = has_name(t->def->name, name) ? 2 : 0;

	if (sync[0] && strcmp(t->entry->sync->name, sync) != 0)
		return 0;
	for (size_t i = 0; i < t->def->n_sides && !rank; i++)
		rank = has_name(t->def->sides[i]->table, name);
	return rank && t->is_current ? rank + 2 : rank;
}

static int find_root(struct erase_work *w, struct err *e)
{
	int best = 0;

	for (size_t i = 0; i < w->n_tables; i++)
		if (rank_of(w, w->tables[i]) > best) {
			w->root = w->tables[i];
			best = rank_of(w, w->root);
		}
	if (!w->root)
		return err_set(
			e, ERR_NOTFOUND,
			"no sync%s has a table '%.200s', now or in the change log; "
			"see synodctl sync list",
			w->request->sync[0] ? " of that name" : "",
			requested_table(w));
	if (!w->root->n_key_fields)
		return err_set(
			e, ERR_INVALID,
			"table %s has no key; "
			"delete the rows in its source, and let retention remove their history",
			w->root->def->name);
	erase_reach(w, w->root);
	w->root->is_root = true;
	w->root->reason = "requested";
	return 0;
}

/* With constants, one key means different rows in the syncs that share a table.
 */
static bool extends_root(const struct erase_edge *edge)
{
	for (size_t i = 0; i < edge->n; i++)
		if (edge->from_terms[i].constant || edge->to_terms[i].constant)
			return false;
	return edge->is_same_table && edge->from->is_root && !edge->to->is_root;
}

static int check_root_is_unique(struct erase_work *w, struct err *e)
{
	for (size_t i = 0; i < w->n_reached;) {
		const struct erase_table *t = w->reached[i++];

		for (size_t k = 0; k < t->n_edges; k++)
			if (extends_root(t->edges[k])) {
				t->edges[k]->to->is_root = true;
				i = 0;
			}
	}
	for (size_t i = 0; i < w->n_tables; i++) {
		const struct erase_table *t = w->tables[i];

		if (!t->is_root && rank_of(w, t) == rank_of(w, w->root))
			return err_set(
				e, ERR_INVALID,
				"%s of sync %s and %s of sync %s are different tables; "
				"choose one with --sync or its schema",
				w->root->def->name, w->root->entry->sync->name,
				t->def->name, t->entry->sync->name);
	}
	return 0;
}

/* Reading the foreign keys has loaded the collations of the reachable sides. */
static int check_collations(const struct erase_table *t, struct err *e)
{
	for (size_t i = 0; i < t->n_key_fields; i++) {
		const char *collation = t->def->fields[i]->collation;

		if (collation[0] && !fold_find(collation))
			return err_set(
				e, ERR_NETWORK,
				"could not load collation %s of table %s; "
				"try again when one of its databases is reachable",
				collation, t->def->name);
	}
	return 0;
}

int erase_reach_tables(struct erase_work *w, struct err *e)
{
	if (w->spec.level < LEVEL_KEPT_ROWS &&
	    (erase_is_anonymizing(w) || w->kept_scopes.n))
		return err_set(e, ERR_REFUSED,
			       "keeping rows needs cluster feature version %d; "
			       "upgrade all nodes first",
			       LEVEL_KEPT_ROWS);
	if (!w->request->is_reapply && find_root(w, e))
		return e->code;
	for (size_t i = 0; i < w->n_tables; i++) {
		struct erase_table *t = w->tables[i];

		if (erase_scopes_of(w, &w->scopes, t).n) {
			erase_reach(w, t);
			t->reason = "in the export";
		}
		if (erase_scopes_of(w, &w->kept_scopes, t).n) {
			erase_reach(w, erase_referrers_of(w, t));
			t->twin->reason = "in the export";
		}
	}
	for (size_t i = 0; i < w->n_reached; i++)
		erase_add_edges(w, w->reached[i]);
	for (size_t i = 0; i < w->n_reached; i++)
		if (w->reached[i]->is_current &&
		    check_collations(w->reached[i], e))
			return e->code;
	return w->root ? check_root_is_unique(w, e) : 0;
}
