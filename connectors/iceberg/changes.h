/* Collects the changes of a table in memory, as the last state of each key, and
 * turns them into data files and position deletes.
 *
 * A row that lacks values, such as an update without its unchanged large ones,
 * remembers the position of the stored row that has them. They are read when it
 * is written. One thread. */
#ifndef CONNECTORS_ICEBERG_CHANGES_H
#define CONNECTORS_ICEBERG_CHANGES_H

#include "connectors/iceberg/index.h"

/* Set `table`, and zero the rest. */
struct ice_changes {
	struct ice_table *table;
	const struct ice_binding *binding; /* of all collected changes */
	/* An element for each key, in order of arrival. Its owner is a struct
	 * ice_change. */
	struct ice_lookup *list;
	size_t n;
	uint32_t *
		slots; /* a hash table of 1 + their places, at most half full */
	size_t n_slots;
	struct arena arena;
	bool has_erasure; /* it stays set after a flush */
};

/* Some rows of a group, which all have one binding. */
struct ice_run {
	const struct ice_binding *binding;
	const struct apply_row *rows; /* of the group */
	const size_t *places;         /* among these, ascending */
	size_t n;
};

/* Applies the rows in order, and adds those that cannot be written to
 * `rejects`. The changes must be discarded then. */
int ice_changes_add(struct ice_changes *c, const struct ice_run *run,
		    struct apply_rejects *rejects, struct err *e);
/* Stages the collected changes in the table, and forgets them. */
int ice_changes_flush(struct ice_changes *c, struct err *e);
void ice_changes_discard(struct ice_changes *c);
/* The memory that they take. */
size_t ice_changes_bytes(const struct ice_changes *c);

/* -- shared by changes.c and changes_flush.c ------------------------------- */
struct ice_change {
	/* One encoded value for each column, or empty. Those that are absent
	 * are in the base row, if there is one, and otherwise NULL. */
	struct bytes values;
	struct ice_file *base;
	uint64_t base_row;
	/* Without a key: the number of such rows to add, or to delete. */
	int64_t count;
	bool is_changed; /* the stored rows with this key are replaced */
	bool exists;     /* a row has this key now */
	/* It is known whether the key had a row, and where its values are. A
	 * deleted row keeps these for the row that it may become. */
	bool is_known, had_row;
	bool is_erased;
};

/* Replaces the values of `row` that are absent with the encoded ones. */
void ice_change_fill(struct bytes values, struct value *row, size_t n);

#endif
