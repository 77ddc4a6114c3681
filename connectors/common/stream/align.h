/* Alignment: the tables of a position, and those that the capture is set up
 * with now. Pure; one thread. */
#ifndef CONNECTORS_COMMON_STREAM_ALIGN_H
#define CONNECTORS_COMMON_STREAM_ALIGN_H

#include "connectors/common/stream/position.h"

struct capture_setup; /* interface/capture.h */

/* Among the tables of the setup; n_tables: it is none of them. */
size_t align_place(const struct capture_setup *setup, uint32_t table_id);
/* Right after a position is read: a table whose key has changed continues under
 * its new ID. */
void align_successors(struct position_tables *p,
		      const struct capture_setup *setup);
/* At a start. Afterwards the position names the tables of the setup, each with
 * the load or the comparison that its side asks for, and those that are paused.
 * One that went away otherwise and comes back is loaded anew. */
void align_tables(struct position_tables *p, const struct capture_setup *setup);

#endif
