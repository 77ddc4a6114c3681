/* A baseline lists the objects of a target that its source has had too. Synod
 * drops such an object when the source does. Any other one is the target's own,
 * and stays.
 *
 * Stored as sorted entries of four big-endian u32: the table's first ID (0:
 * none), the kind, a digest of the name, and a digest of the source's
 * definition. Pure; one thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_BASELINE_H
#define CONNECTORS_COMMON_SCHEMA_BASELINE_H

#include "base/arena.h"
#include "base/map.h"

/* Kinds besides those of enum object_kind. */
enum {
	/* The table has been compared. The digest is 1 once it has
	 * its indexes. */
	BASELINE_TABLE = 100,
	/* A foreign key of the target that changes rows; the digest says how.
	 * Or a partition whose drop or replacement may take current rows with
	 * it. */
	BASELINE_CHANGES_ROWS,
	/* A NOT NULL by its field, which survives a rename of the column. */
	BASELINE_FIELD,
	/* An enum label. The name is its OID in the source, and the digest its
	 * OID in the target. */
	BASELINE_LABEL,
	/* An enum type in which one label is about to take another's name. */
	BASELINE_REUSED_LABEL,
	BASELINE_ORDER, /* the table's columns once had the source's order */
	/* An object that belongs to no table. The name is its identity in the
	 * source, and the digest its identity in the target. */
	BASELINE_IDENTITY,
	/* An object of code.h, under the table ID 0. */
	BASELINE_CODE = 200,
	/* A check of a domain, or an attribute of a composite type. The digest
	 * is the attribute's number in the source. */
	BASELINE_MEMBER,
};

struct baseline_entry {
	uint32_t table, kind, name, digest;
};

/* The caller frees the map. */
struct map *baseline_read(struct bytes stored);
struct bytes baseline_write(const struct map *b, struct arena *arena);
void baseline_put(struct map *b, struct baseline_entry entry);
/* Sets the digest. */
bool baseline_get(const struct map *b, struct baseline_entry *entry);
/* Advances to the next entry of the same table. False: there is none. */
bool baseline_next(const struct map *b, struct baseline_entry *entry);

#endif
