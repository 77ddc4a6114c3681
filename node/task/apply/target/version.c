/* Version: gives a target with traits.wants_versions each change with the table
 * that it was captured from (apply_row.version). What the definition has hidden
 * since stays hidden: a column that was excluded is omitted, and an expression
 * that was added is applied. Table names are always the newest, because a
 * target looks for its checkpoint in the topics that they name.
 *
 * The task's thread. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/table_version.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/table/origin.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/target/internal.h"
#include "node/task/history/log.h"
#include "node/task/viewer/masked.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

enum { BLOCK_BYTES = 4096 };

struct version {
	struct connector_table table; /* first: apply_row.version */
	const struct connector_table *widened;
	struct convert *convert;
	uint32_t last_revision;
	struct version *next; /* among those that own their convert */
};

/* The revisions that are known to share a version. */
struct range {
	uint32_t table_id;
	uint32_t n_fields; /* 0, except for the result of version_narrow */
	uint32_t first, last;
	struct version *version; /* NULL: the task's own table */
};

struct versions {
	struct arena arena;
	struct map *ranges; /* by range_key */
	struct range recent;
	struct version *owners;
};

void versions_clear(struct apply *a)
{
	struct versions *all = a->target->versions;

	if (!all)
		return;
	for (struct version *v = all->owners; v; v = v->next)
		convert_free(v->convert);
	map_free(all->ranges);
	arena_free(&all->arena);
	free(all);
	a->target->versions = NULL;
}

static struct key range_key(const struct range *r)
{
	struct key k = {0};

	key_u32(&k, r->table_id);
	key_u32(&k, r->n_fields);
	key_u32(&k, r->last);
	return k;
}

static bool covers(const struct range *known, const struct range *r)
{
	return known->table_id == r->table_id &&
	       known->n_fields == r->n_fields && known->first <= r->last &&
	       r->last <= known->last;
}

/* Sets the version of the range, if that of its last revision is known. */
static bool recall(struct versions *all, struct range *r)
{
	if (!covers(&all->recent, r)) {
		const struct key k = range_key(r);
		struct bytes key, found;

		if (map_seek(all->ranges, key_bytes(&k), false, &key, &found))
			memcpy(&all->recent, found.data, found.len);
		if (!covers(&all->recent, r))
			return false;
	}
	r->version = all->recent.version;
	return true;
}

static void remember(struct versions *all, const struct range *r)
{
	const struct key k = range_key(r);

	map_put(all->ranges, key_bytes(&k),
		(struct bytes){(const uint8_t *)r, sizeof *r});
}

/* -- what became of the table ---------------------------------------------- */
/* The table of a change, and then each later one that the target has had. */
struct succession {
	const struct apply *a;
	struct range range; /* of the first */
	struct arena first, later;
	const Synod__Definition__Table **list;
	size_t n, cap;
};

static void add_table(struct succession *s, const Synod__Definition__Table *t,
		      uint32_t last_revision)
{
	if (!lookup_side(t, apply_connection(s->a)))
		return;
	if (s->n == 0)
		s->range.last = last_revision;
	s->list = mem_room(s->list, s->n, &s->cap, sizeof(void *));
	s->list[s->n++] = t;
}

/* A new expression or exclusion gives a one-way table a new ID. */
static const struct catalog_table *
find_successor(const struct catalog *catalog, const struct catalog_table *old)
{
	const Synod__Definition__Side *was = old->table->sides[0];
	const struct catalog_table *t;

	for (size_t i = 0; !old->is_current && (t = catalog_at(catalog, i));
	     i++) {
		const Synod__Definition__Side *source = t->table->sides[0];

		if (t->order_at >= old->dropped_at &&
		    t->sync->id == old->sync->id &&
		    source->connection_id == was->connection_id &&
		    (strcmp(source->table, was->table) == 0 ||
		     strcmp(source->former, was->table) == 0 ||
		     strcmp(source->listed_as, was->table) == 0))
			return t;
	}
	return NULL;
}

/* The list stays empty if the state lacks the catalog's revision. */
static void read_succession(const struct kv *kv, void *arg)
{
	struct succession *s = arg;
	const struct catalog *catalog = s->a->spec->catalog;
	const uint32_t newest = catalog_revision(catalog);
	struct revision_current stored = {0};
	struct table_version v;

	(void)revision_current(kv, &stored);
	if (stored.revision < newest)
		return;
	for (const struct catalog_table *t =
		     catalog_table(catalog, s->range.table_id);
	     t; t = find_successor(catalog, t)) {
		for (uint32_t r = s->range.first;
		     table_version_find(kv, t->table->id, r,
					s->n ? &s->later : &s->first, &v) &&
		     v.last_revision < newest;
		     r = v.last_revision + 1)
			add_table(s, v.table, v.last_revision);
		add_table(s, t->table, newest);
	}
}

/* Returns the field of `next` that continues this one of `t`, or SIZE_MAX. */
static size_t follow_field(const Synod__Definition__Table *t,
			   const Synod__Definition__Table *next, size_t field)
{
	char *const *columns = next->sides[0]->columns;

	if (t->id == next->id && columns[field][0])
		return field;
	/* Under the same ID, a column with a new type is a new field. */
	for (size_t i = t->id == next->id ? t->n_fields : 0; i < next->n_fields;
	     i++)
		if (strcmp(columns[i], t->sides[0]->columns[field]) == 0)
			return i;
	return SIZE_MAX;
}

static const Synod__Definition__Mapping *
find_mapping(const struct succession *s, size_t nth, size_t field)
{
	const Synod__Definition__Side *side =
		lookup_side(s->list[nth], apply_connection(s->a));

	for (size_t i = 0; i < side->n_mappings; i++)
		if (side->mappings[i]->field == field)
			return side->mappings[i];
	return NULL;
}

/* May the target get the field? *mapping is its newest expression, or NULL. */
static bool is_shown(const struct succession *s, size_t field,
		     const Synod__Definition__Mapping **mapping)
{
	const Synod__Definition__Field *own = s->list[0]->fields[field];

	*mapping = find_mapping(s, 0, field);
	if (!s->list[0]->sides[0]->columns[field][0])
		return false;
	for (size_t i = 1; i < s->n && !own->is_key; i++) {
		const Synod__Definition__Table *t = s->list[i];
		const char *column = s->list[i - 1]->sides[0]->columns[field];

		field = follow_field(s->list[i - 1], t, field);
		if (field == SIZE_MAX)
			return !lookup_is_ignored(t->sides[0], column);
		const Synod__Definition__Mapping *m = find_mapping(s, i, field);

		if (!m || !m->to[0] ||
		    (*mapping && strcmp((*mapping)->to, m->to) == 0))
			continue;
		if (t->fields[field]->type == own->type)
			*mapping = m;
		else if (masked_is_field(t, t->fields[field]->name))
			return false; /* the mask is for another type */
	}
	return true;
}

/* -- the version as the target sees it ------------------------------------- */
static const Synod__Definition__Side *
make_side(const struct succession *s, const struct connector_table *now)
{
	struct arena *arena = &s->a->target->versions->arena;
	const size_t n = s->list[0]->n_fields;
	const Synod__Definition__Side *was =
		lookup_side(s->list[0], apply_connection(s->a));
	Synod__Definition__Side *side = arena_copy(arena, was, sizeof *side);

	side->table = now->side->table;
	side->columns = arena_copy(arena, was->columns, n * sizeof(char *));
	side->mappings = arena_zero(arena, n, sizeof(void *));
	side->n_mappings = 0;
	for (size_t i = 0; i < n; i++) {
		const Synod__Definition__Mapping *newest;

		if (!is_shown(s, i, &newest))
			side->columns[i] = command_text("");
		if (!side->columns[i][0] || !newest)
			continue;
		Synod__Definition__Mapping *m =
			arena_copy(arena, newest, sizeof *m);

		m->field = (uint32_t)i;
		m->to = arena_strdup(arena, m->to);
		m->from = arena_strdup(arena, m->from);
		m->native = arena_strdup(arena, m->native);
		side->mappings[side->n_mappings++] = m;
	}
	return side;
}

static const Synod__Definition__Table *
with_newest_names(const Synod__Definition__Table *was,
		  const Synod__Definition__Table *now, struct arena *arena)
{
	Synod__Definition__Table *t = arena_copy(arena, was, sizeof *t);

	t->name = now->name;
	t->sides = arena_copy(arena, t->sides, t->n_sides * sizeof(void *));
	t->sides[0] = arena_copy(arena, t->sides[0], sizeof *t->sides[0]);
	t->sides[0]->table = now->sides[0]->table;
	t->sides[0]->origin = now->sides[0]->origin;
	return t;
}

static int make_version(struct succession *s, const struct connector_table *now,
			struct err *e)
{
	struct versions *all = s->a->target->versions;
	struct arena *arena = &all->arena;
	struct version *v = arena_zero(arena, 1, sizeof *v);

	arena_adopt(arena, &s->first);
	v->last_revision = s->range.last;
	v->table = *now;
	v->table.side = make_side(s, now);
	v->table.table =
		mapping_table(with_newest_names(s->list[0], now->table, arena),
			      v->table.side, arena);
	origin_attach(&v->table, arena);
	v->widened = slice_widen(&v->table, 1, arena);
	v->next = all->owners;
	s->range.version = all->owners = v;
	return convert_new(s->a->spec, &v->table, 1, &v->convert, e);
}

static int find_version(struct apply *a, const struct apply_row *row,
			struct version **out, struct err *e)
{
	const uint32_t newest = catalog_revision(a->spec->catalog);
	const uint32_t r = row->revision < newest ? row->revision : newest;
	const struct task_ports *p = a->ports;
	struct succession s = {.a = a,
			       .range = {row->table->table->id, 0, r, r, NULL}};
	int rc = 0;

	if (recall(a->target->versions, &s.range) || !p->state) {
		*out = s.range.version;
		return 0;
	}
	arena_init(&s.first, BLOCK_BYTES);
	arena_init(&s.later, BLOCK_BYTES);
	p->state(p->ctx, read_succession, &s);
	if (s.n == 0 && p->history) /* this port waits for the state */
		p->history->state(p->history->ctx, read_succession, &s);
	if (s.n == 0)
		rc = err_set(
			e, ERR_BUSY,
			"this node has not yet stored the newest revision; "
			"no action is needed");
	else if (s.n > 1 && !recall(a->target->versions, &s.range))
		rc = make_version(&s, row->table, e);
	if (rc == 0)
		remember(a->target->versions, &s.range);
	*out = s.range.version;
	arena_free(&s.first);
	arena_free(&s.later);
	free(s.list);
	return rc;
}

/* -- versions that the target rejects -------------------------------------- */
static struct rejected_revisions *find_rejected(const struct apply *a,
						uint32_t table_id)
{
	for (size_t i = 0; i < a->target->n_rejected; i++)
		if (a->target->rejected[i].table_id == table_id)
			return &a->target->rejected[i];
	return NULL;
}

static bool is_rejected(const struct apply *a, const struct apply_row *row)
{
	const struct rejected_revisions *r =
		find_rejected(a, row->table->table->id);

	return r && row->revision >= r->first && row->revision <= r->last;
}

static void add_rejected(struct apply *a, uint32_t table_id, uint32_t revision)
{
	struct target_stage *s = a->target;
	struct rejected_revisions *r = find_rejected(a, table_id);

	if (!r) {
		s->rejected =
			mem_grow(s->rejected, (s->n_rejected + 1) * sizeof *r);
		r = &s->rejected[s->n_rejected++];
		*r = (struct rejected_revisions){table_id, revision, revision};
	}
	if (revision < r->first)
		r->first = revision;
	if (revision > r->last)
		r->last = revision;
}

bool version_try_newest(struct apply *a, uint32_t table_id)
{
	const struct connector_apply *target = &a->spec->connector->apply;
	const struct connector_table *asked = NULL;

	for (size_t i = 0; a->handle && target->events.needs_newest &&
			   i < a->group.n_complete;
	     i++) {
		const struct apply_row *row = &a->group.rows[i];

		if (row->change.table_id != table_id || !row->version ||
		    row->version == asked || is_rejected(a, row))
			continue;
		asked = row->version;
		if (target->events.needs_newest(a->handle,
						target_widen_rows(a, row, 1))) {
			add_rejected(a, table_id, row->revision);
			return true;
		}
	}
	struct rejected_revisions *r = find_rejected(a, table_id);

	if (r)
		*r = a->target->rejected[--a->target->n_rejected];
	return false;
}

bool version_uses_newest(const struct apply *a, uint32_t table_id)
{
	return find_rejected(a, table_id) != NULL;
}

/* -- rows ------------------------------------------------------------------ */
static int set_version(struct apply *a, struct apply_row *row, size_t n_values,
		       struct err *e)
{
	struct apply_row newest = {.table = row->table, .revision = UINT32_MAX};
	struct version *v;

	if (!a->target->versions) {
		a->target->versions = mem_zero(1, sizeof *a->target->versions);
		a->target->versions->ranges = map_new();
		arena_init(&a->target->versions->arena, BLOCK_BYTES);
	}
	int rc = find_version(a, is_rejected(a, row) ? &newest : row, &v, e);

	/* What the ledger sends by itself may be newer than its entry. */
	if (rc == 0 && v && n_values > v->table.table->n_fields)
		rc = find_version(a, &newest, &v, e);
	row->version = v ? &v->table : NULL;
	return rc;
}

int version_row(struct apply *a, const struct change *change,
		struct apply_row *row, struct err *e)
{
	struct apply_row made;
	int rc = a->spec->connector->traits.wants_versions
			 ? set_version(a, row, change->n_values, e)
			 : 0;

	if (rc || (rc = apply_row_decode(a, apply_row_version(row), change,
					 &made, e)))
		return rc;
	row->change = made.change;
	row->values = made.values;
	version_narrow(a, row, row->change.n_values);
	return 0;
}

static struct version *make_narrower(struct apply *a,
				     const struct apply_row *row,
				     const struct range *r)
{
	const struct connector_table *full = apply_row_version(row);
	struct arena *arena = &a->target->versions->arena;
	Synod__Definition__Table *t = arena_copy(arena, full->table, sizeof *t);
	Synod__Definition__Side *side =
		arena_copy(arena, full->side, sizeof *side);
	struct version *v = arena_alloc(arena, sizeof *v);

	t->n_fields = side->n_columns = r->n_fields;
	*v = (struct version){.table = *full,
			      .convert = version_convert(a, row),
			      .last_revision = r->last};
	v->table.table = t;
	v->table.side = side;
	v->widened = slice_widen(&v->table, 1, arena);
	return v;
}

void version_narrow(struct apply *a, struct apply_row *row, size_t n)
{
	const struct version *v = (const struct version *)row->version;
	const Synod__Definition__Table *t = apply_row_version(row)->table;

	if (!a->target->versions || n == 0 || n >= t->n_fields)
		return;
	const uint32_t last = v ? v->last_revision : UINT32_MAX;
	struct range r = {t->id, (uint32_t)n, last, last, NULL};

	if (!recall(a->target->versions, &r)) {
		r.version = make_narrower(a, row, &r);
		remember(a->target->versions, &r);
	}
	row->version = &r.version->table;
}

struct convert *version_convert(const struct apply *a,
				const struct apply_row *row)
{
	const struct version *v = (const struct version *)row->version;

	return v ? v->convert : a->convert;
}

const struct connector_table *version_widened(const struct apply_row *row)
{
	const struct version *v = (const struct version *)row->version;

	return v ? v->widened : NULL;
}
