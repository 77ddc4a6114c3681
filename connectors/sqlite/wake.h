/* Wake: when to look at a database file again.
 *
 * inotify tells of a write before it is a commit that readers see, so an event
 * says only "look often for a while": every 50 us at first, then ever more
 * seldom up to FLOOR. The floor alone would find everything; where inotify is
 * missing it is shorter. Owned by one thread. */
#ifndef CONNECTORS_SQLITE_WAKE_H
#define CONNECTORS_SQLITE_WAKE_H

#include <stdbool.h>
#include <stdint.h>

struct wake {
	struct ear *ear; /* NULL: none */
	int64_t step_us; /* of the next wait */
	int64_t floor_us;
	bool is_moved; /* another file may have taken its name */
};

/* Never fails: without inotify it looks more often. One that is all zero may
 * be closed. */
void sqlite_wake_open(struct wake *w, const char *path, bool is_site);
void sqlite_wake_close(struct wake *w);
/* Something was found: look often for a while. */
void sqlite_wake_hot(struct wake *w);
bool sqlite_wake_is_hot(const struct wake *w);
/* When the file or its journal was last seen to be written; 0: never. */
int64_t sqlite_wake_written_us(struct wake *w);
/* Wait until it is time to look, or for max_us, or until other_fd is readable.
 * False: all of a long wait has passed in silence, the next call may look. */
bool sqlite_wake_wait(struct wake *w, int other_fd, int64_t max_us);

#endif
