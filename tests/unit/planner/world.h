/* World: a random schema with foreign keys, cascades and unique columns, a
 * model of a database that enforces them, and random histories that are valid
 * in it. The model shares no code with the planner. One thread. */
#ifndef TESTS_UNIT_PLANNER_WORLD_H
#define TESTS_UNIT_PLANNER_WORLD_H

#include "base/rng.h"
#include "connectors/common/planner/model.h"
#include "connectors/interface/apply.h"

enum { WORLD_TABLES = 4, WORLD_IDS = 40, WORLD_KEYS = 2 * WORLD_TABLES };
/* Every table has these integer columns, in which 0 stands for NULL. */
enum world_column { ID, CODE, OWNER, OTHER, PAYLOAD, WORLD_COLUMNS };
extern const char *const world_table_names[WORLD_TABLES];
extern const char *const world_column_names[WORLD_COLUMNS];

enum world_unique { UNIQUE_NONE, UNIQUE_CODE, UNIQUE_CODE_AND_OWNER };

struct world_key {
	size_t child, parent;
	enum world_column column, parent_column;
	enum foreign_key_action on_delete, on_update;
};

struct world_database {
	/* By ID. A row whose ID is 0 does not exist. */
	int64_t rows[WORLD_TABLES][WORLD_IDS + 1][WORLD_COLUMNS];
};

struct world {
	struct rng rng;
	struct arena arena;
	struct world_key keys[WORLD_KEYS];
	size_t n_keys;
	enum world_unique uniques[WORLD_TABLES];
	int64_t n_ids;
	/* What the source's log has. */
	bool logs_cascades, marks_inserts, has_key_changes;
	/* The IDs of the definitions are 1 to WORLD_TABLES. */
	struct connector_table tables[WORLD_TABLES];
	struct world_database source;
};

/* SYNOD_SEED, or a random seed. It is printed. */
uint64_t world_choose_seed(void);

/* The source is empty, and has no key changes until the caller says so. */
struct world *world_new(uint64_t seed);
void world_free(struct world *w);

/* The planner's model of the schema. It takes some columns for inexact. */
const struct model *world_model(struct world *w);

/* Changes the source, and returns its log as a group of at least n rows in the
 * world's arena. Each row is a log entry of its own, counted from 1. */
struct apply_group world_run(struct world *w, size_t n);

/* Writes a change as a target does. False: it was rejected, and has no effect.
 */
bool world_write(const struct world *w, struct world_database *d,
		 const struct change *c, const struct value *values);

#endif
