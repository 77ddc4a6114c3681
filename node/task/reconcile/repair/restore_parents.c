#include "node/task/reconcile/repair/restore_parents.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/digest.h"
#include "base/map.h"
#include "proto/definition.pb-c.h"

enum {
	/* Further removals of a parent table count for all of its rows. */
	PARENT_REMOVALS_MAX = 1 << 20,
	PARENT_TEXT_BYTES = 256,
	PARENT_STEP_BUCKETS = HISTORY_BUCKETS / 16,
};

/* The last time that a parent row was deleted, or got another key. */
struct removal {
	struct history_place place;
	uint64_t digest; /* of the exact values */
	bool is_final;   /* it was deleted, and did not exist at the point */
};

/* One foreign key, with the columns that both tables replicate. */
struct restored_parent {
	const struct foreign_key *key;
	const struct catalog_table *table;
	size_t n, fields[ROW_DEPS_COLUMNS], parent_fields[ROW_DEPS_COLUMNS];
	bool is_exact;        /* a logged delete is one of the referenced row */
	bool is_child;        /* cascades change this table, too */
	struct map *removals; /* by loose digest */
	struct history_place any; /* of a row that is not known */
};

struct restore_parents {
	struct compare_side side;
	struct history_query query;
	struct restored_parent *list;
	size_t n, n_done;
	struct row_history *history; /* of list[n_done] */
	size_t bucket;
	struct value_buf loose, exact;
	struct arena arena;
};

struct parent_digests {
	uint64_t loose, exact;
};

/* -- life ------------------------------------------------------------------ */
static const Synod__Definition__Side *side_here(const struct restore_parents *p,
						const struct catalog_table *t)
{
	return catalog_side(t, p->side.table->side->connection_id);
}

/* Prefers the exact spelling, and then the child's own sync. */
static const struct catalog_table *find_parent(const struct restore_parents *p,
					       const char *name)
{
	const struct catalog *c = p->query.catalog;
	const struct catalog_table *child = catalog_table(c, p->query.table_id);
	const Synod__Definition__Definition *d = catalog_definition(c);
	const struct catalog_table *best = NULL;
	int best_rank = -1;

	for (size_t i = 0; i < d->n_syncs; i++) {
		const Synod__Definition__Sync *sync = d->syncs[i];

		for (size_t k = 0; k < sync->n_tables; k++) {
			const struct catalog_table *t =
				catalog_table(c, sync->tables[k]->id);
			const Synod__Definition__Side *side = side_here(p, t);

			if (!side || strcasecmp(side->table, name) != 0)
				continue;
			const int rank = 2 * (strcmp(side->table, name) == 0) +
					 (sync->id == child->sync->id);

			if (rank > best_rank) {
				best = t;
				best_rank = rank;
			}
		}
	}
	return best;
}

static void match_columns(const struct restore_parents *p,
			  struct restored_parent *x)
{
	const Synod__Definition__Table *t = x->table->table;
	const Synod__Definition__Side *own = p->side.table->side;
	const Synod__Definition__Side *other = side_here(p, x->table);

	x->is_exact = true;
	for (size_t i = 0; i < x->key->n; i++) {
		const size_t field =
			cascade_keys_field(own, x->key->columns[i]);
		const size_t referenced =
			cascade_keys_field(other, x->key->parent_columns[i]);

		if (field == own->n_columns || referenced == other->n_columns) {
			x->is_exact = false;
			continue;
		}
		x->is_exact &= t->fields[referenced]->is_key != 0;
		x->fields[x->n] = field;
		x->parent_fields[x->n++] = referenced;
	}
	/* A row that leaves a filter is logged as deleted. */
	for (size_t i = 0; i < t->n_sides; i++)
		x->is_exact &= !cascade_keys_is_filtered(t->sides[i]);
}

struct restore_parents *restore_parents_new(const struct compare_side *side,
					    const struct cascade_keys *cascades,
					    const struct history_query *query)
{
	struct restore_parents *p = mem_zero(1, sizeof *p);

	p->side = *side;
	p->query = *query;
	p->list = mem_zero(cascades->n + 1, sizeof *p->list);
	arena_init(&p->arena, 16384);
	for (size_t i = 0; i < cascades->n; i++) {
		struct restored_parent *x = &p->list[p->n];

		x->key = &cascades->list[i];
		x->table = find_parent(p, x->key->parent_name);
		/* A capture refuses a cascade from a table that it lacks. */
		if (!x->table)
			continue;
		match_columns(p, x);
		x->removals = map_new();
		p->n++;
	}
	return p;
}

void restore_parents_free(struct restore_parents *p)
{
	if (!p)
		return;
	history_close(p->history);
	for (size_t i = 0; i < p->n; i++)
		map_free(p->list[i].removals);
	free(p->list);
	value_buf_free(&p->loose);
	value_buf_free(&p->exact);
	arena_free(&p->arena);
	free(p);
}

/* -- removals -------------------------------------------------------------- */
/* The loose digest leaves out case and spaces, which a collation may ignore.
 * False: a value is not known. */
static bool digest_fields(struct restore_parents *p, const struct value *values,
			  const size_t *fields, size_t n,
			  struct parent_digests *out)
{
	char buf[PARENT_TEXT_BYTES];

	p->loose.len = p->exact.len = 0;
	value_buf_varint(&p->loose, n);
	value_buf_varint(&p->exact, n);
	for (size_t i = 0; i < n; i++) {
		const struct value *v = &values[fields[i]];

		if (!value_is_told(v))
			return false;
		value_write(&p->exact, v);
		for (const char *at = value_print(v, buf, sizeof buf); *at;
		     at++)
			if (*at != ' ')
				value_buf_varint(
					&p->loose,
					(uint64_t)tolower((unsigned char)*at));
		value_buf_varint(&p->loose, 0);
	}
	out->loose = digest64(p->loose.data, p->loose.len);
	out->exact = digest64(p->exact.data, p->exact.len);
	return true;
}

static bool is_place_before(struct history_place a, struct history_place b)
{
	return a.index != b.index ? a.index < b.index : a.ordinal < b.ordinal;
}

static bool get_removal(const struct restored_parent *x, uint64_t loose,
			struct removal *out)
{
	struct bytes found;

	if (!map_get(x->removals,
		     (struct bytes){(const uint8_t *)&loose, sizeof loose},
		     &found))
		return false;
	memcpy(out, found.data, sizeof *out);
	return true;
}

static void put_removal(struct restored_parent *x, uint64_t loose,
			const struct removal *r)
{
	map_put(x->removals,
		(struct bytes){(const uint8_t *)&loose, sizeof loose},
		(struct bytes){(const uint8_t *)r, sizeof *r});
}

/* False: the referenced values of the row before the event are not known. */
static bool digest_earlier(struct restore_parents *p,
			   const struct restored_parent *x,
			   const struct history_version *v,
			   struct parent_digests *out)
{
	const uint32_t n = (uint32_t)x->table->table->n_fields;
	const struct value *values = v->was.values;

	if (!values) {
		struct value *key = arena_zero(&p->arena, n + 1, sizeof *key);

		for (uint32_t i = 0; i < n; i++)
			key[i].state = VALUE_ABSENT;
		if (change_key_values(v->key, key, n) < 0)
			return false;
		values = key;
	}
	return digest_fields(p, values, x->parent_fields, x->n, out);
}

static void note_removal(struct restored_parent *x,
			 const struct history_version *v,
			 const struct parent_digests *was)
{
	const struct change *c = &v->event->change;
	struct removal r = {
		.place = {v->event->index, v->event->ordinal, false},
		.digest = was ? was->exact : 0,
		.is_final = x->is_exact && c->op == CHANGE_DELETE &&
			    !c->heir.len && !v->now.values};
	struct removal last;

	if (!was || map_count(x->removals) >= PARENT_REMOVALS_MAX) {
		if (is_place_before(x->any, r.place))
			x->any = r.place;
	} else if (!get_removal(x, was->loose, &last) ||
		   is_place_before(last.place, r.place)) {
		put_removal(x, was->loose, &r);
	}
}

/* A one-way table's inserts are not marked, so only old values prove an update.
 */
static bool may_be_inserted(const struct restored_parent *x,
			    const struct history_version *v)
{
	return v->is_new || (v->event && !x->table->is_two_way &&
			     v->event->cause == HISTORY_CHANGE &&
			     v->event->change.op == CHANGE_PUT &&
			     !v->event->change.has_before);
}

static int take_parent_version(void *ctx, const struct history_version *v,
			       struct err *e)
{
	struct restore_parents *p = ctx;
	struct restored_parent *x = &p->list[p->n_done];
	/* A cascade deleted it at an unknown time, maybe before the point. */
	const bool had_vanished =
		x->is_child && may_be_inserted(x, v) && v->was.values;
	struct parent_digests was = {0}, now = {0};
	struct removal last;

	if (!v->event || v->event->change.op == CHANGE_TRUNCATE ||
	    (v->is_after && !had_vanished))
		return 0;
	arena_clear(&p->arena);
	const bool knows_was = digest_earlier(p, x, v, &was);
	const bool knows_now =
		v->now.values &&
		digest_fields(p, v->now.values, x->parent_fields, x->n, &now);

	if (knows_now && get_removal(x, now.loose, &last)) {
		last.is_final = false;
		put_removal(x, now.loose, &last);
	}
	if (had_vanished ||
	    (v->is_different && v->now.presence == HISTORY_ABSENT) ||
	    (v->was.values && knows_was && knows_now && was.exact != now.exact))
		note_removal(x, v, knows_was ? &was : NULL);
	return 0;
}

static int open_parent(struct restore_parents *p, struct restored_parent *x,
		       struct err *e)
{
	const struct connector_table table = {.table = x->table->table,
					      .side = side_here(p, x->table)};
	struct compare_side side = p->side;
	struct history_query query = p->query;
	struct cascade_keys cascades;

	side.table = &table;
	if (cascade_keys_find(&side, &p->arena, &cascades, e))
		return e->code;
	x->is_child = cascades.n > 0;
	query.table_id = x->table->table->id;
	query.wants_all = query.wants_content = false;
	p->bucket = 0;
	return history_open(&query, &p->history, e);
}

int restore_parents_step(struct restore_parents *p, struct err *e)
{
	if (p->n_done == p->n)
		return 0;
	int rc = p->history ? 0 : open_parent(p, &p->list[p->n_done], e);

	if (rc || (rc = history_step(p->history, e)))
		return rc;
	for (size_t i = 0; i < PARENT_STEP_BUCKETS && rc == 0; i++)
		rc = history_fold(p->history, p->bucket++, take_parent_version,
				  p, e);
	if (p->bucket == HISTORY_BUCKETS) {
		history_close(p->history);
		p->history = NULL;
		p->n_done++;
	}
	return rc ? rc : 1;
}

/* -- a row of the child ---------------------------------------------------- */
static enum restore_version judge_by_parent(struct restore_parents *p,
					    const struct restored_parent *x,
					    const struct value *values,
					    struct history_place place)
{
	struct parent_digests d;
	struct removal r;

	for (size_t i = 0; i < x->n; i++)
		if (values[x->fields[i]].state == VALUE_NULL)
			return RESTORE_VERSION_VALID;
	if (is_place_before(place, x->any))
		return RESTORE_VERSION_STALE;
	/* A value that is not known is not restored. */
	if (!digest_fields(p, values, x->fields, x->n, &d) ||
	    !get_removal(x, d.loose, &r) || !is_place_before(place, r.place))
		return RESTORE_VERSION_VALID;
	return r.is_final && r.digest == d.exact && !place.is_changed &&
			       x->key->on_delete == FOREIGN_KEY_CASCADE
		       ? RESTORE_VERSION_DELETED
		       : RESTORE_VERSION_STALE;
}

enum restore_version restore_parents_judge(struct restore_parents *p,
					   const struct value *values,
					   struct history_place place)
{
	enum restore_version result = RESTORE_VERSION_VALID;

	for (size_t i = 0; i < p->n && result != RESTORE_VERSION_DELETED; i++) {
		const enum restore_version one =
			judge_by_parent(p, &p->list[i], values, place);

		if (one != RESTORE_VERSION_VALID)
			result = one;
	}
	return result;
}
