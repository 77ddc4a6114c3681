/* Features: what a sync may do with a type of connector, derived from its
 * traits and functions. The plan, the tasks and the manual's table of features
 * all ask here. Pure; any thread. */
#ifndef CONNECTORS_INTERFACE_FEATURES_H
#define CONNECTORS_INTERFACE_FEATURES_H

#include "connectors/interface/list.h"
#include "proto/definition_types.h"

enum feature {
	FEATURE_SOURCE,
	FEATURE_TARGET,
	/* The rest are features of a target. */
	FEATURE_BIDIRECTIONAL,
	FEATURE_VERIFICATION,
	FEATURE_SHADOW,
	FEATURE_BIDIRECTIONAL_SHADOW,
	FEATURE_FLAGS, /* of tables and shares of their keys */
	FEATURE_FIELD_FLAGS,
	FEATURE_NET_BATCHES,
	FEATURE_EVOLVE,
	FEATURE_KEYLESS,
	FEATURE_REFERENCES, /* declared in the fields of a sync */
	FEATURE__N
};

/* Its heading in the manual. */
const char *feature_name(enum feature f);

/* Why the type lacks the feature, as a clause that can follow "because". NULL:
 * it has it. */
const char *feature_obstacle(const struct connector *k, enum feature f);
static inline bool feature_is_supported(const struct connector *k,
					enum feature f)
{
	return !feature_obstacle(k, f);
}

/* The cluster feature version that FEATURE_SHADOW or FEATURE_FLAGS needs with a
 * target of this type. */
uint32_t feature_cut_over_level(const struct connector *k, enum feature f);

/* -- as feature_obstacle, of one table of a type that has the feature ------ */
/* Shadow mode and flags. */
const char *
feature_cut_over_obstacle(const struct connector *k,
			  const Synod__Definition__Connection *connection,
			  const Synod__Definition__Side *side);
const char *feature_netting_obstacle(const Synod__Definition__Table *table,
				     const Synod__Definition__Side *side);

#endif
