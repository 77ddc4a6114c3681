/* Compares what a sync requires with what its connectors support. */
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/export.h"
#include "connectors/interface/features.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"

void resolve_unreported_changes(struct compile *c,
				const struct define_connection *k,
				Synod__Definition__Connection *out)
{
	const struct connector_traits *t = &k->connector->traits;
	uint32_t untold = (t->tells_inserts ? 0u : UNTOLD_INSERTS) |
			  (t->tells_cascades ? 0u : UNTOLD_CASCADES);

	out->untold = untold & ~catalog_untold(out);
	out->has_book = t->uses_adapter;
	if ((out->untold && c->env->level < LEVEL_UNTOLD) ||
	    (out->has_book && c->env->level < LEVEL_CONNECTOR_STATE))
		config_problem_add(
			c->problems, k->key->place, PROBLEM_CONFLICT,
			"connection '%.64s': type %s requires all nodes to be upgraded; "
			"finish the upgrade first (synodctl node list -o wide)",
			k->name, k->type);
}

/* Returns why the connector cannot fill its role in the sync, or NULL. */
static const char *find_lack(const struct define_sync *s, size_t member,
			     const struct connector *k)
{
	const struct connector_traits *t = &k->traits;
	bool is_target = s->is_two_way || member > 0;

	if ((s->is_two_way || member == 0) && tracking_wraps(k) &&
	    feature_is_supported(tracking_plain(k), FEATURE_SOURCE))
		return "can only be a one-way target if it has `deletes: mark`, synced_at, index or history_tables; "
		       "remove those options, or add another connection without them";
	if ((s->is_two_way || member == 0) &&
	    !feature_is_supported(k, FEATURE_SOURCE))
		return "cannot be a source; it can only be listed in 'to'";
	if (t->gives_what_fits && !is_target && define_has_pattern(s))
		return "cannot list its tables for 'all' or a pattern; "
		       "list each table by name";
	if (!is_target)
		return NULL;
	if (!feature_is_supported(k, FEATURE_TARGET))
		return "cannot be a target; it can only be listed in 'from'";
	if (s->is_two_way && !feature_is_supported(k, FEATURE_BIDIRECTIONAL))
		return "cannot be synced bidirectionally; use 'from' and 'to'";
	/* If the options describe the tables, each table is checked later. */
	if (define_evolves_schema(s) && !k->trees.vet &&
	    !feature_is_supported(k, FEATURE_EVOLVE))
		return "does not support adding columns; remove 'schema: "
		       "evolve'";
	return NULL;
}

/*
 * Returns why a source cannot be resynchronized, or NULL. That requires reading
 * it for a comparison, and resuming capture after a lost position.
 */
static const char *find_resync_obstacle(const struct define_sync *s,
					size_t member,
					const struct connector *k)
{
	if (member == 0 && k->traits.gives_what_fits)
		return NULL;
	if (s->is_two_way || member == 0)
		return k->read.open && k->capture.leave_gap
			       ? NULL
			       : "cannot be resynchronized: "
				 "rows missed after a lost replication position or while a table was paused may remain missing";
	return NULL; /* backlog.c judges the targets, table by table */
}

/* Returns why the connection cannot take part in a diff, or NULL. */
static const char *find_diff_lack(const struct define_sync *s, size_t member,
				  const struct compile_connection *k)
{
	const struct connector_traits *t = &k->connector->traits;

	if (!k->connector->read.open)
		return "cannot be read back; remove it from the comparison";
	if (t->takes_what_comes && (s->is_two_way || member == 0))
		return "takes its columns from the other side; list it in 'to'";
	/* Records get their keys from the id map of the connection. */
	if (t->uses_adapter && k->place.line > 0)
		return "can only be compared as a connection of a cluster; "
		       "remove it from 'connections' and use --endpoint";
	return NULL;
}

/* Full exports need a readable target, in which deleted rows can be found. */
static const char *find_export_lack(struct compile *c,
				    const struct define_sync *s,
				    const struct compile_connection *source)
{
	const struct connector_exports *x = source->connector->capture.exports;

	if (!x || !x->is_on(source->definition))
		return NULL;
	for (size_t i = 1; i < s->n_members; i++) {
		const struct compile_connection *k =
			compile_connection(c, s->members[i].text);

		if (!k || !k->connector || k->connector->read.open)
			return NULL;
	}
	return "needs a target that can be read back to find the rows that full exports lack; "
	       "add a database to 'to', or remove 'export'";
}

void resolve_capabilities(struct compile *c, const struct define_sync *s,
			  size_t member, const struct compile_connection *k)
{
	if (!k->connector)
		return; /* resolve_reachability says so */
	const char *lack = c->text->is_diff
				   ? find_diff_lack(s, member, k)
				   : find_lack(s, member, k->connector);

	if (!lack && member == 0)
		lack = find_export_lack(c, s, k);
	if (lack) {
		config_problem_add(
			c->problems, s->members[member].node->place,
			PROBLEM_CONFLICT, "'%.64s' is of type %s, which %s",
			k->definition->name, k->connector->type, lack);
		return;
	}
	lack = find_resync_obstacle(s, member, k->connector);
	if (lack)
		line_add(c->plan, LINE_WARNING, of_sync(s->name),
			 "connection '%s' is of type %s, which %s",
			 k->definition->name, k->connector->type, lack);
}

/*
 * An API reports no old values, so its fields can only be merged if the base is
 * kept. That is therefore the default.
 */
bool resolve_keeps_base(struct compile *c, const struct define_sync *s)
{
	for (size_t i = 0; s->is_two_way && !s->base_key && i < s->n_members;
	     i++) {
		const struct compile_connection *k =
			compile_connection(c, s->members[i].text);
		if (k && k->definition->has_book)
			return true;
	}
	return s->base == BASE_KEEP;
}

void resolve_address_change(struct compile *c,
			    const struct define_connection *k,
			    const Synod__Definition__Connection *old,
			    const Synod__Definition__Connection *now)
{
	const struct connector_trees *trees = &k->connector->trees;
	const char *why = trees->refuse_move
				  ? trees->refuse_move(old, now, c->arena)
				  : NULL;

	if (why)
		line_add(c->plan, LINE_FAILED, of_connection(k->name), "%s",
			 why);
}
