/* NAME-finish.sql, with which a user completes a move by hand: each object that
 * the target lacks, with the reason as a comment, and its SQL. Any thread. */
#ifndef NODE_CTL_FINISH_FILE_H
#define NODE_CTL_FINISH_FILE_H

#include "base/arena.h"
#include "base/err.h"
#include "connectors/common/schema/missing.h"

/* Writes the file with mode 0600 into the current directory, or if that fails
 * into fallback_dir, which may be NULL. A file with other contents is never
 * replaced: the next names are NAME-finish-2.sql and so on. Characters of
 * `name` that a shell would need quoted become underscores.
 *
 * Returns the path, which lives in the arena, or NULL after an error. */
const char *finish_file_write(const char *name, struct missing_list missing,
			      const char *fallback_dir, struct arena *arena,
			      struct err *e);

#endif
