/* The source of a backup: an image of the state, as the pieces of an archive.
 * The log is no part of it: what was on its way is found in the databases
 * (docs/internals/design/restore.md).
 *
 * One thread at a time, and not the loop's: it blocks. */
#ifndef NODE_ADMIN_BACKUP_SOURCE_H
#define NODE_ADMIN_BACKUP_SOURCE_H

#include "cluster/core/control/control.h"
#include "node/backup/archive.h"

struct ground;

/* Zeros: not open. */
struct backup_source {
	struct ground *ground;
	Synod__Admin__Backup about;
	char cluster_id[2 * CONTROL_ID_BYTES + 1];
	struct archive_writer writer;
	FILE *image;
	uint64_t state_bytes; /* given so far */
	bool is_begun, is_ended;
};

/* Makes the image. caveat is borrowed until the close. */
int backup_source_open(struct backup_source *s, struct ground *ground,
		       const char *caveat, struct err *e);
/* Gives the next bytes of the file; NULL: it failed. Not once is_ended. */
struct blob *backup_source_next(struct backup_source *s, struct err *e);
void backup_source_close(struct backup_source *s);

#endif
