#include "node/task/reconcile/compare/compare_sides.h"

#include <stdlib.h>

#include "base/advice.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/table/mapping.h"
#include "connectors/interface/connector.h"
#include "node/task/cleared_columns.h"
#include "node/task/condition.h"
#include "node/task/reconcile/compare/index_reader.h"
#include "node/task/translate/translate.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"
#include "proto/keyless.h"
#include "proto/level.h"

/* Who asks, and about which table. */
struct asker {
	const struct task_spec *spec;
	const struct task_ports *ports;
	const Synod__Definition__Table *table;
	uint32_t only_id;
	connection_set without;
	bool may_be_alone;
};

static void init_sides(struct compare_sides *s,
		       const Synod__Definition__Table *t)
{
	*s = (struct compare_sides){0};
	arena_init(&s->arena, 4096);
	s->tables = mem_zero(t->n_sides + 1, sizeof *s->tables);
	s->list = mem_zero(t->n_sides + 1, sizeof *s->list);
}

/* -- a target that cannot be read -------------------------------------------
 * For healing it has no rows. So all of the source's differ, and are told
 * again. */
static int open_nothing(const struct connector_target *t,
			const struct connector_table *table,
			struct reader_handle **out, struct err *e)
{
	*out = NULL;
	return 0;
}

static int read_nothing(struct reader_handle *h, size_t max,
			const struct reader_sink *sink, struct err *e)
{
	return 0;
}

static int find_nothing(struct reader_handle *h, const struct bytes *keys,
			size_t n, const struct reader_sink *sink, struct err *e)
{
	return 0;
}

static uint64_t count_nothing(struct reader_handle *h)
{
	return 0;
}

static const struct connector *as_empty(const struct connector *k,
					struct arena *arena)
{
	struct connector *empty = arena_copy(arena, k, sizeof *k);

	empty->read = (struct connector_read){.open = open_nothing,
					      .next = read_nothing,
					      .find = find_nothing,
					      .estimate = count_nothing};
	return empty;
}

/* A connector that creates its own tables may be unable to read one back. */
static bool can_be_read(const struct compare_side *s, struct err *why)
{
	const struct connector *k = s->connector;
	struct reader_handle *h = NULL;
	struct err e = {0};

	if (!k->read.open || !k->traits.takes_what_comes)
		return k->read.open;
	const int rc = k->read.open(&s->target, s->table, &h, &e);

	k->read.close(h);
	if (rc != ERR_REFUSED && rc != ERR_SCHEMA)
		return true;
	*why = e;
	return false;
}

/* -- the sides ------------------------------------------------------------- */
/* A SQL replica is cleared by one statement after its resynchronization. In
 * older syncs, the column is the replica's own from then on. */
static bool checks_cleared(const struct asker *a, const struct connector *k,
			   const Synod__Definition__Side *side)
{
	const Synod__Definition__Sync *sync =
		catalog_table(a->spec->catalog, a->table->id)->sync;

	if (!side->n_cleared || keyless_is(a->table) ||
	    flag_has_any(a->table) || sync_is_shadow(sync))
		return false;
	return !k->apply.sql.run || (!a->only_id && sync->created_level);
}

/* In all else it is like the first one. */
static int add_side(struct compare_sides *s, const struct asker *a,
		    const Synod__Definition__Side *side, struct err *e)
{
	const Synod__Definition__Connection *c =
		catalog_connection(a->spec->catalog, side->connection_id);
	const struct connector *connector =
		task_connector(a->spec, a->ports, side->connection_id);
	struct connector_table *table = &s->tables[s->n];

	if (!connector || (!connector->read.open && s->owns_first))
		return err_set(e, ERR_INVALID,
			       "table %s: %s does not support comparison; "
			       "compare only sides that can be read back",
			       a->table->name, c ? c->name : "a removed side");
	*table = s->tables[0];
	table->side = side;
	table->table = mapping_table(a->table, side, &s->arena);
	condition_open(table, a->spec->scripts);
	s->list[s->n] =
		(struct compare_side){translate_side(connector, side),
				      a->spec->target, table, COMPARE_ON, NULL};
	s->list[s->n].target.connection = c;
	if (!s->owns_first && !can_be_read(&s->list[s->n], &s->why_unread)) {
		s->list[s->n].connector = as_empty(connector, &s->arena);
		s->unread |= catalog_bit(side->connection_id);
	} else if (checks_cleared(a, connector, side)) {
		s->list[s->n].cleared =
			arena_zero(&s->arena, 1, sizeof(struct cleared_view));
	}
	s->n++;
	return 0;
}

/* Returns true if the side takes part. An operator's comparison includes all
 * sides unless it selects some. */
static bool is_heeded(const struct compare_sides *s, const struct asker *a,
		      const Synod__Definition__Side *side)
{
	const struct catalog *c = a->spec->catalog;

	if (a->without & catalog_bit(side->connection_id))
		return false;
	if (a->only_id)
		return a->only_id == side->connection_id;
	return s->owns_first ||
	       definition_heeds(c, catalog_table(c, a->table->id)->sync->id,
				s->tables[0].side->connection_id,
				side->connection_id);
}

/* A broker or a folder, which has no rows to look at. */
static bool has_only_events(const struct asker *a,
			    const Synod__Definition__Side *side)
{
	const Synod__Definition__Connection *c =
		catalog_connection(a->spec->catalog, side->connection_id);
	const struct connector *k =
		c ? a->ports->connector(a->ports->ctx, c->type) : NULL;

	return k && k->traits.wants_events && !k->read.open;
}

static int add_others(struct compare_sides *s, const struct asker *a,
		      struct err *e)
{
	const Synod__Definition__Table *t = a->table;
	int rc = 0;

	for (size_t i = 0; i < t->n_sides && rc == 0; i++)
		if (t->sides[i] != s->tables[0].side &&
		    t->sides[i]->is_target && is_heeded(s, a, t->sides[i]) &&
		    !(s->owns_first && has_only_events(a, t->sides[i])))
			rc = add_side(s, a, t->sides[i], e);
	if (rc)
		return rc;
	if (s->n == 1 && a->may_be_alone)
		return 0;
	if (s->n == 1)
		return err_set(
			e, ERR_INVALID, "table %s: no side to compare with%s",
			t->name,
			s->owns_first
				? ", because brokers and files cannot be read back"
				: "");
	return canonical_new(a->spec, s->list, s->n, &s->alike, e) ? ERR_INVALID
								   : 0;
}

static void use_key_index(struct compare_sides *s, const struct asker *a,
			  uint64_t since)
{
	if (!a->ports->state || a->spec->level < LEVEL_COMPLETE_LOG)
		return;
	for (size_t i = 1; i < s->n; i++) {
		const uint32_t id = s->tables[i].side->connection_id;

		if (compare_sides_recovery(a->spec, a->ports, a->table->id, id)
			    .kind != RECOVERY_INDEXED)
			continue;
		index_reader_attach(&s->list[i], a->ports, since, &s->arena);
		s->indexed |= catalog_bit(id);
	}
}

int compare_sides_open(struct compare_sides *s, const struct task_spec *spec,
		       const struct task_ports *ports,
		       const struct compare_first *of, struct err *e)
{
	const struct connector_table *first = of->table;
	const struct asker a = {
		spec,
		ports,
		catalog_table(spec->catalog, first->table->id)->table,
		of->only_id,
		of->without,
		of->may_be_alone};

	init_sides(s, a.table);
	s->tables[0] = *first;
	s->tables[0].wants_unknown = of->wants_unknown;
	s->list[0] = (struct compare_side){
		translate_side(spec->connector, first->side), spec->target,
		&s->tables[0], COMPARE_ON, NULL};
	s->n = 1;
	const int rc = add_others(s, &a, e);

	if (rc == 0 && of->uses_key_index && s->unread)
		use_key_index(s, &a, of->skipped_since);
	return rc;
}

int compare_sides_open_table(struct compare_sides *s,
			     const struct task_spec *spec,
			     const struct task_ports *ports,
			     const struct catalog_table *t, struct err *e)
{
	const struct asker a = {spec, ports, t->table, 0, 0, false};
	size_t i = 0;

	init_sides(s, a.table);
	s->owns_first = true;
	s->tables[0].is_two_way = t->sync->is_two_way;
	s->tables[0].may_odd = spec->level >= LEVEL_ODD;
	while (i < a.table->n_sides && !a.table->sides[i]->is_source)
		i++;
	if (i == a.table->n_sides)
		return err_set(e, ERR_INVALID,
			       "table %s has no source" ADVICE_BUG,
			       a.table->name);
	int rc = add_side(s, &a, a.table->sides[i], e);

	/* Flags do not count before the sync is live. */
	if (sync_is_shadow(t->sync))
		s->list[0].scope = COMPARE_ALL;
	return rc ? rc : add_others(s, &a, e);
}

void compare_sides_close(struct compare_sides *s)
{
	canonical_free(s->alike);
	for (size_t i = s->owns_first ? 0 : 1; i < s->n; i++)
		condition_close(&s->tables[i]);
	for (size_t i = 0; i < s->n; i++)
		if (s->list[i].cleared)
			arena_free(&s->list[i].cleared->arena);
	free(s->tables);
	free(s->list);
	arena_free(&s->arena);
	*s = (struct compare_sides){0};
}

struct recovery compare_sides_recovery(const struct task_spec *spec,
				       const struct task_ports *ports,
				       uint32_t table_id, uint32_t target_id)
{
	const struct catalog_table *t = catalog_table(spec->catalog, table_id);
	struct recovery_case c = {
		.source = spec->connector,
		.target = task_connector(spec, ports, target_id),
		.place = spec->target,
		.sync = t->sync,
		.table = t->table,
		.side = catalog_side(t, target_id)};

	c.place.connection = catalog_connection(spec->catalog, target_id);
	return recovery_of(&c);
}
