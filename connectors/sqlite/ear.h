/* Ear: hears that a database file is written. All ears of a process share one
 * inotify and one thread: a user has 128 of those, and a write to one of a
 * hundred files in a folder shall wake one reader and not all.
 *
 * An ear is owned by one thread. */
#ifndef CONNECTORS_SQLITE_EAR_H
#define CONNECTORS_SQLITE_EAR_H

#include <stdbool.h>
#include <stdint.h>

struct ear;

struct ear_news {
	bool is_written;    /* the file itself, or its -wal */
	bool is_moved;      /* another file may have taken its name */
	int64_t written_us; /* last, its journal too; 0: never */
};

/* NULL: nothing can be heard of it. */
struct ear *sqlite_ear_open(const char *path);
void sqlite_ear_close(struct ear *ear); /* NULL is allowed */
/* Readable while there is news. */
int sqlite_ear_fd(const struct ear *ear);
/* Of all that has happened until now, and was not taken yet. */
struct ear_news sqlite_ear_take(struct ear *ear);

#endif
