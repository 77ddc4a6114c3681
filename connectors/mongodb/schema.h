/* What a MongoDB database looks like to a plan: its collections, and the types
 * that their fields can have. The functions are those of struct connector. */
#ifndef CONNECTORS_MONGODB_SCHEMA_H
#define CONNECTORS_MONGODB_SCHEMA_H

#include "connectors/common/types/contract.h"
#include "connectors/interface/describe.h"

enum { MONGODB_N_TYPES = 24 };
extern const struct contract_row mongodb_types[MONGODB_N_TYPES];

int mongodb_describe(const struct connector_target *t, const char *name,
		     struct arena *arena, struct connector_schema *out,
		     struct err *e);
int mongodb_describe_all(const struct connector_target *t,
			 struct connector_look *looks, size_t n,
			 struct arena *arena, struct err *e);
int mongodb_tables(const struct connector_target *t, struct arena *arena,
		   const char **names, size_t max, struct err *e);
const char *mongodb_refuses(const struct connector_column *column,
			    enum value_type type, const char *native);

#endif
