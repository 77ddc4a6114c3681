/*
 * The archive of a row in flight has the earlier versions that no longer fit in
 * its list (ROW_OLDS), and that a lagging side has yet to apply. With
 * `base: keep`, one of them can become the base of that side's next update.
 *
 * A busy row's record is written for every change, so the archive is compact
 * and stays encoded until a version is needed. The newest version comes first.
 * Each later one has only the values that differ from the one before it. The
 * code is pure.
 */
#ifndef CLUSTER_CORE_LEDGER_ROW_ARCHIVE_H
#define CLUSTER_CORE_LEDGER_ROW_ARCHIVE_H

#include "base/arena.h"
#include "cluster/core/ledger/row/image.h"

/* The oldest versions are dropped beyond this size. The newest is not counted.
 */
enum { ARCHIVE_BYTES_MAX = 64 << 10 };

struct archived_version {
	uint64_t index; /* of the entry at which it became the winner */
	struct bytes image;
};

/*
 * Returns a new archive, in the arena, with v as its newest version. It omits
 * the versions that had been replaced by the entry `needed_from`.
 */
struct bytes archive_add(struct bytes archive, const struct archived_version *v,
			 uint64_t needed_from, struct arena *arena);
/* Returns the version that was the winner at this entry, or else nothing. */
struct bytes archive_find(struct bytes archive, uint64_t index,
			  struct arena *arena);
/* Calls visit for each stored image, most of which are partial. */
void archive_images(struct bytes archive, image_visit visit, void *ctx);

#endif
