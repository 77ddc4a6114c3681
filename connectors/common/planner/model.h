/* Model: what the write planner knows about a target's tables. These are their
 * keys, unique indexes, foreign keys with their actions, and triggers. A
 * connector reads them from its catalog, and the model states them in terms of
 * the replicated fields (docs/internals/design/write-planner.md).
 *
 * Pure; any thread. A model lives in the arena that it was built in, borrows
 * the connector's tables, and does not change. */
#ifndef CONNECTORS_COMMON_PLANNER_MODEL_H
#define CONNECTORS_COMMON_PLANNER_MODEL_H

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/apply_abilities.h"

/* What a connector states about one table. */
struct model_facts {
	const struct connector_table *table;
	/* One for each field: the target takes two values for equal only if
	 * they are encoded alike. A collation or rounding breaks that. */
	const bool *is_exact;
	bool has_exact_key; /* likewise for the encoded key */
	/* Triggers or rules may run, and must see each change in log order. */
	bool has_triggers;
	bool forbids_merging;
	/* Every column that can be written is replicated. */
	bool has_only_fields;
	/* Tables outside the model may reference it, and are not listed. */
	bool has_unknown_children;
	/* Applications may lock its rows, so we lock them in key order. */
	bool needs_lock_order;
};

/* The replicated columns of an index or a foreign key. */
struct model_columns {
	uint32_t fields[ROW_DEPS_COLUMNS];
	uint32_t n;
	bool is_any;    /* its value may depend on any field */
	bool is_in_key; /* an update cannot change it */
	uint32_t slot;  /* among the indexes and references of the table */
};

/* Columns that are unique, or that a foreign key references, or both. */
struct model_index {
	struct model_columns columns; /* in ascending order */
	uint32_t id;                  /* among all indexes of the model */
	bool is_unique;               /* and the key does not imply that */
	bool is_referenced;
	bool is_followed; /* an update can change it, and start a cascade */
	bool is_exact;    /* in this table and in all that reference it */
	struct model_index *next;
};

/* A foreign key between two tables of the model. */
struct model_reference {
	struct model_columns columns; /* in the order of the parent's index */
	const struct model_table *child, *parent;
	const struct model_index *index;
	bool acts_on_delete, acts_on_update; /* CASCADE or SET NULL */
	struct model_reference *next;        /* of the same child */
	struct model_reference *next_child;  /* of the same parent */
};

struct model_table {
	struct model_facts facts;
	uint32_t place; /* among the facts */
	/* Several definitions may write one table of the target. They all have
	 * the place of the first one here. */
	uint32_t first;
	uint32_t rank; /* above that of its parents, except within a cycle */
	struct model_index *indexes;
	struct model_reference *references, *children;
	uint32_t n_slots;
	bool is_keyless;
	bool is_self_referencing;
	bool may_be_referenced; /* by any table of the target */
	/* Such changes have effects that the model cannot follow. */
	bool has_opaque_deletes, has_opaque_key_changes, has_opaque_writes;
	struct model_table *next_shared;
};

struct model {
	struct model_table *tables; /* in the order of the facts */
	struct model_table **by_id;
	size_t n;
};

/* Is a value of this type equal only to itself? 1.0 equals 1.00, and a month
 * equals 30 days. */
bool model_type_is_exact(enum value_type type);

/* `keys` has the foreign keys from and to the tables, and their unique indexes
 * as references without a parent name. Such an index has is_collated set if
 * other values than equal ones can collide in it, and no columns if it may
 * depend on any of them. */
const struct model *model_build(const struct model_facts *facts, size_t n,
				const struct foreign_keys *keys,
				struct arena *arena);
/* By the ID of its definition; NULL: the model does not have it. */
const struct model_table *model_find(const struct model *m, uint32_t table_id);
/* For apply_local_changes.side_effects. The model may be NULL. */
enum apply_side_effects model_side_effects(const struct model *m,
					   uint32_t table_id);
/* For apply_load.is_independent. The model may be NULL. */
bool model_is_independent(const struct model *m, uint32_t table_id);
/* May one delete from the table remove a row that would block another one? The
 * table then references itself, or its cascade reaches a table that also has a
 * key without an action. */
bool model_has_ordered_deletes(const struct model *m,
			       const struct model_table *t);

#endif
