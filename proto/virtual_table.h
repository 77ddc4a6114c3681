/* SQLite's virtual tables cannot be captured, and are not among the tables that
 * its connector lists. Its check names them in notes with the reason below, and
 * a sync whose pattern matches one stores that in Sync.left_out.
 *
 * The cause is SINGLE, so that an index such as FTS5 fails no verification or
 * cutover. The reason is stored data and must not change. Pure; any thread. */
#ifndef PROTO_VIRTUAL_TABLE_H
#define PROTO_VIRTUAL_TABLE_H

#include <stdbool.h>
#include <string.h>

#define VIRTUAL_TABLE_REASON "a virtual table cannot be captured"

static inline bool virtual_table_is_reason(const char *why)
{
	return strcmp(why, VIRTUAL_TABLE_REASON) == 0;
}

#endif
