/* Listing: what sqlite_schema says of all objects of one type, by their names.
 *
 * That table has no index, and five rows of ours for each table that is
 * captured: to ask it for one table after the other takes time by the square of
 * their number. It is read once, and does not follow what happens afterwards.
 *
 * Of one thread. */
#ifndef CONNECTORS_SQLITE_LISTING_H
#define CONNECTORS_SQLITE_LISTING_H

#include "base/map.h"
#include "connectors/sqlite/db.h"

/* Zeroed: not read. */
struct listing {
	struct map *objects; /* name -> its table and its text, each with a 0 */
};

/* Borrowed until the listing is cleared. */
struct listed {
	struct bytes name;
	const char *table, *sql;
};

/* type: "table", "trigger". Nothing to do when it was read. */
int sqlite_listing_read(struct listing *l, struct db *db, const char *type,
			struct err *e);
void sqlite_listing_clear(struct listing *l);
/* By its name, to the letter. */
bool sqlite_listing_find(const struct listing *l, const char *name,
			 struct listed *out);
/* The next one whose name begins so; *at is zeroed for the first. */
bool sqlite_listing_next(const struct listing *l, const char *begin,
			 struct listed *at);

#endif
