/* Copies the large objects of a PostgreSQL database to another, with their OIDs
 * and comments, and with their owners and grants where the roles exist. The
 * objects that the target had before the first attempt are never changed.
 *
 * The functions do nothing for other products. One thread. */
#ifndef NODE_CTL_REPLICATE_LARGE_OBJECTS_H
#define NODE_CTL_REPLICATE_LARGE_OBJECTS_H

#include "node/ctl/replicate/copy_job.h"

/* Adds a label such as "12 large objects", if the source has any. */
int large_objects_list(struct copier *c, struct name_list *labels,
		       struct err *e);
/* Copies, verifies and reports them as one entry. Returns an exit code. The
 * digest is left alone unless all were copied. */
int large_objects_copy(struct copier *c, struct copy_digest *digest);
/* ERR_CHANGED: the source no longer has the objects of this digest. An empty
 * digest is not checked. */
int large_objects_recheck(struct copier *c, const struct copy_digest *digest,
			  struct err *e);

#endif
