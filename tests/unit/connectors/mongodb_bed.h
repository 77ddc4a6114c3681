/* A table of a MongoDB connection, for tests of the mapping. */
#ifndef TESTS_UNIT_CONNECTORS_MONGODB_BED_H
#define TESTS_UNIT_CONNECTORS_MONGODB_BED_H

#include "connectors/mongodb/document.h"

struct bed_column {
	const char *name; /* NULL ends the list */
	enum value_type type;
	const char *declared; /* or NULL */
	bool is_key, is_lossy;
};

/* A two-way table, which lives in the arena. */
const struct connector_table *
mongodb_bed_table(const struct bed_column *columns, struct arena *arena);

#endif
