/* Finds the active table that a resolved table continues. Its ID must be kept
 * where possible, because conflicts, dead letters and logged changes refer to
 * it. */
#include <string.h>

#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/resend.h"

/* Returns the table's name without its schema. */
static const char *last_name(const char *table)
{
	const char *dot = strrchr(table, '.');

	return dot ? dot + 1 : table;
}

static bool is_table_gone(struct compile *c, uint32_t connection_id,
			  const char *table)
{
	const struct compile_connection *k =
		compile_connection_of(c, connection_id);
	struct connector_schema schema;
	struct err e = {0};

	return k && !k->is_down && !k->connector->traits.gives_what_fits &&
	       compile_describe(c, k, table, &schema, &e) == ERR_NOTFOUND;
}

/*
 * Is t the active table `was`, renamed on some sides? The old name must no
 * longer exist there. An unrelated table may have the same columns, so also one
 * side must have kept its name, or all sides their unqualified names.
 */
static bool was_moved(struct compile *c, const Synod__Definition__Table *was,
		      const Synod__Definition__Table *t)
{
	bool has_kept = false, is_called_so = true;

	if (was->n_sides != t->n_sides)
		return false;
	for (size_t i = 0; i < was->n_sides; i++) {
		const char *name = was->sides[i]->table;
		const char *now = t->sides[i]->table;
		uint32_t id = was->sides[i]->connection_id;
		if (t->sides[i]->connection_id != id)
			return false;
		if (strcmp(name, now) == 0)
			has_kept = true;
		else if (!is_table_gone(c, id, name))
			return false;
		is_called_so &= strcmp(last_name(name), last_name(now)) == 0;
	}
	return has_kept || is_called_so;
}

/* Returns true if t continues a renamed table under that table's ID. */
static bool follow_moved(struct compile *c, const Synod__Definition__Table *was,
			 Synod__Definition__Table *t,
			 const struct inherit_spec *spec)
{
	if (c->env->level < LEVEL_MOVED || !was_moved(c, was, t))
		return false;
	for (size_t i = 0; i < t->n_sides; i++)
		if (strcmp(was->sides[i]->table, t->sides[i]->table) != 0)
			t->sides[i]->former = was->sides[i]->table;
	if (inherit_table(c->arena, was, t, spec))
		return true;
	for (size_t i = 0; i < t->n_sides; i++)
		t->sides[i]->former = lend("");
	return false;
}

static bool has_new_field(const Synod__Definition__Table *was,
			  const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (!inherit_has_field(was, t->fields[i]))
			return true;
	return false;
}

/*
 * Lets t continue the active table of the same name. A bidirectional table
 * keeps its ID even if it only loses fields, because a new ID would discard its
 * open conflicts and its unread changes.
 */
static bool follow_named(struct compile *c, const Synod__Definition__Table *was,
			 Synod__Definition__Table *t, struct inherit_spec spec)
{
	spec.may_retire = spec.may_filter && !has_new_field(was, t);
	return inherit_table(c->arena, was, t, &spec);
}

static const char *flag_column(const struct compile *c,
			       const Synod__Definition__Connection *k)
{
	const struct tracking_options o = tracking_options_of(
		k ? connector_in(c->env->connector, k->type) : NULL, k);

	return o.columns[TRACKING_DELETED];
}

/* Without their flag, marked rows look like live ones. A comparison finds them.
 */
static void compare_unmarked(const struct compile *c,
			     Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const uint32_t id = t->sides[i]->connection_id;
		const char *was =
			flag_column(c, lookup_connection(c->env->current, id));
		const char *now = flag_column(c, lookup_connection(c->out, id));

		if (was && (!now || strcmp(was, now) != 0))
			resend_request_comparison(t->sides[i], c->env->level);
	}
}

void resolve_table_id(struct compile *c, const Synod__Definition__Sync *old,
		      const Synod__Definition__Sync *new,
		      Synod__Definition__Table *t)
{
	const struct inherit_spec spec = {
		.level = c->env->level,
		.authority_id = new->initial->authority_id,
		.is_load_off = new->initial->is_off,
		.may_backfill =
			altered_can_backfill(c->env, t) && !lookup_rowless(t),
		.may_filter = new->is_two_way && c->env->level >= LEVEL_SITES,
		.may_mend =
			!new->initial->is_off && c->env->level >= LEVEL_SITES,
	};

	/* A bidirectional table has no row versions in shadow mode. */
	const bool may_continue = old && old->is_two_way == new->is_two_way &&
				  !(new->is_two_way &&sync_is_shadow(old) &&
				    !sync_is_shadow(new));

	for (size_t i = 0; may_continue && i < old->n_tables; i++)
		if (strcmp(old->tables[i]->name, t->name) == 0 &&
		    follow_named(c, old->tables[i], t, spec)) {
			compare_unmarked(c, t);
			return;
		}
	for (size_t i = 0; may_continue && i < old->n_tables; i++)
		if (!lookup_table(new, old->tables[i]->id) &&
		    follow_moved(c, old->tables[i], t, &spec))
			return;
	t->id = c->out->next_table_id++;
}
