/* The small files of a folder of certificates: read whole, and written so that
 * each is the old or the new one whenever the process dies. Any thread. */
#ifndef NODE_CERT_FOLDER_H
#define NODE_CERT_FOLDER_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"

/* What does not fit becomes a path that no call accepts. */
struct folder_path {
	char text[PATH_MAX + 1];
};
struct folder_path folder_path(const char *dir, const char *name);

struct folder_rights {
	mode_t mode;
	bool has_owner; /* else it belongs to this process */
	uid_t uid;
	gid_t gid;
};

/* False only when it surely is not there. */
bool folder_has(const char *path);
/* Makes it with these rights; one that is there stays as it is. */
int folder_make(const char *dir, struct folder_rights rights, struct err *e);
/* Makes the name of this file or folder durable. */
int folder_sync_above(const char *path, struct err *e);
/* ERR_LOCKED: another process writes there. Closing *fd unlocks. */
int folder_lock(const char *dir, int *fd, struct err *e);

/* Gives *text, for folder_forget. ERR_NOTFOUND, ERR_PERMISSION, ERR_IO. */
int folder_read(const char *path, char **text, struct err *e);
/* Wipes and frees it, as it may be a key. NULL is allowed. */
void folder_forget(char *text);
/* Never readable by more than the rights say, not for a moment. */
int folder_write(const char *path, const char *text,
		 struct folder_rights rights, struct err *e);

#endif
