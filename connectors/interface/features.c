#include "connectors/interface/features.h"

#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"

static const char *why_no_source(const struct connector *k)
{
	return k->capture.open ? NULL : "its changes cannot be captured";
}

static const char *why_no_target(const struct connector *k)
{
	return k->apply.open ? NULL : "it cannot be written";
}

static const char *why_unreadable(const struct connector *k)
{
	return k->read.open ? NULL : "it cannot be read back";
}

/* Synod recognizes its own changes by the checkpoint that commits with them.
 * With connector state, the capture itself reports where the checkpoint
 * moved. */
static const char *why_one_way(const struct connector *k)
{
	const struct connector_traits *t = &k->traits;

	if (why_no_source(k))
		return why_no_source(k);
	if (t->gives_what_fits || t->takes_what_comes)
		return "it has no tables of its own";
	if (!t->stores_checkpoint || (!t->has_transactions && !t->uses_adapter))
		return "it cannot commit a checkpoint together with the rows";
	return why_unreadable(k);
}

static const char *why_no_field_flags(const struct connector *k)
{
	if (k->traits.replaces_rows)
		return "it writes whole rows, which could undo the old job's change of a field";
	return why_unreadable(k);
}

static const char *why_not_netted(const struct connector *k)
{
	const struct connector_traits *t = &k->traits;

	if (t->wants_events || t->wants_history)
		return "it receives every change";
	if (!t->has_transactions || !t->stores_checkpoint || t->uses_adapter)
		return "it cannot commit a batch in one transaction";
	return NULL;
}

static const char *why_no_evolve(const struct connector *k)
{
	if (k->alter.column || k->traits.has_documents ||
	    k->traits.takes_what_comes)
		return NULL;
	return "Synod cannot add columns to it";
}

/* SQL finds a row by all of its values, and a stream never has to find one. A
 * target that stores events as rows must also notice that they are gone,
 * because only a reload can repair such a table. */
static const char *why_needs_key(const struct connector *k)
{
	if (k->traits.wants_events ? !k->read.open || k->apply.monitor.look
				   : k->kind != NATIVE_NONE)
		return NULL;
	return "it finds rows only by their key";
}

static const char *why_no_references(const struct connector *k)
{
	if (k->read.open_beside)
		return NULL;
	return "it cannot look up a referenced row within a write";
}

static const struct {
	const char *name;
	const char *(*obstacle)(const struct connector *k);
} features[FEATURE__N] = {
	[FEATURE_SOURCE] = {"Source", why_no_source},
	[FEATURE_TARGET] = {"Target", why_no_target},
	[FEATURE_BIDIRECTIONAL] = {"Bidirectional", why_one_way},
	[FEATURE_VERIFICATION] = {"Verification", why_unreadable},
	/* These skip changes, and catch up by comparing the target. */
	[FEATURE_SHADOW] = {"Shadow mode", why_unreadable},
	[FEATURE_BIDIRECTIONAL_SHADOW] = {"Bidirectional shadow", why_one_way},
	[FEATURE_FLAGS] = {"Flags", why_unreadable},
	[FEATURE_FIELD_FLAGS] = {"Field flags", why_no_field_flags},
	[FEATURE_NET_BATCHES] = {"Net batches", why_not_netted},
	[FEATURE_EVOLVE] = {"Evolve", why_no_evolve},
	[FEATURE_KEYLESS] = {"No key", why_needs_key},
	[FEATURE_REFERENCES] = {"References", why_no_references},
};

const char *feature_name(enum feature f)
{
	return features[f].name;
}

const char *feature_obstacle(const struct connector *k, enum feature f)
{
	if (f != FEATURE_SOURCE && why_no_target(k))
		return why_no_target(k);
	return features[f].obstacle(k);
}

uint32_t feature_cut_over_level(const struct connector *k, enum feature f)
{
	const bool is_sql = k->kind != NATIVE_NONE;

	if (f == FEATURE_SHADOW && (is_sql || k->traits.has_documents))
		return LEVEL_SHADOW;
	return f == FEATURE_FLAGS && is_sql ? LEVEL_FLAGS : LEVEL_COMPLETE_LOG;
}

const char *
feature_cut_over_obstacle(const struct connector *k,
			  const Synod__Definition__Connection *connection,
			  const Synod__Definition__Side *side)
{
	if (!k->trees.hides_foreign ||
	    !k->trees.hides_foreign(connection, side->table))
		return NULL;
	return "the old job's records cannot be found; "
	       "that needs 'get' and 'changes' requests, the key as the ID or in a field (or 'match'), "
	       "and no parent table";
}

const char *feature_netting_obstacle(const Synod__Definition__Table *table,
				     const Synod__Definition__Side *side)
{
	if (keyless_is(table))
		return "it has no key";
	return side->wants_history ? "it stores the history of its rows" : NULL;
}
