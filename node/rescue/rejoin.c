#include "node/rescue/rejoin.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/log.h"
#include "cluster/store/file.h"

static const char marker[] = "removed";

int rejoin_mark(const char *data, struct err *e)
{
	return file_replace(data, marker, bytes_of_text("\n"), e);
}

/* The names of docs/internals/formats.md, and their temporary forms. */
static bool is_node_data(const char *name)
{
	static const char *const names[] = {"identity", "peers",  "hard",
					    "keypair",  "log",    "state",
					    "incoming", "images", "installing"};
	const size_t len = strcspn(name, ".");
	const char *end = name + len;

	if (*end && strcmp(end, ".new") != 0 && strcmp(end, ".old") != 0)
		return false;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (strlen(names[i]) == len && !strncmp(names[i], name, len))
			return true;
	}
	return false;
}

static int remove_entry(const char *data, const char *name, struct err *e)
{
	char path[FILE_PATH_MAX];
	const int rc = file_path(path, data, name, e);

	if (rc || unlink(path) == 0)
		return rc;
	return errno == EISDIR ? file_remove_dir(path, e)
			       : file_error(e, "remove", path);
}

static int remove_node_data(const char *data, struct err *e)
{
	DIR *dir = opendir(data);
	int rc = 0;

	if (!dir)
		return file_error(e, "open", data);
	for (const struct dirent *d; !rc && (d = readdir(dir));) {
		if (is_node_data(d->d_name))
			rc = remove_entry(data, d->d_name, e);
	}
	closedir(dir);
	return rc;
}

int rejoin_unmark(const char *data, struct err *e)
{
	char path[FILE_PATH_MAX];
	const int rc = file_path(path, data, marker, e);

	if (rc || !file_exists(path))
		return rc;
	return unlink(path) ? file_error(e, "remove", path)
			    : file_sync_dir(data, e);
}

/* The marker goes last, and must be gone before new data is written. */
static int erase_locked(const char *data, const char *mark, struct err *e)
{
	if (!file_exists(mark))
		return 0;
	if (remove_node_data(data, e) || file_sync_dir(data, e) ||
	    rejoin_unmark(data, e))
		return e->code;
	log_event(
		LOG_WARN, "data_erased", "path=%s next=%s", LOG_Q(data),
		LOG_Q("this node was removed from the cluster, and now waits to be added again"));
	return 0;
}

int rejoin_erase(const char *data, struct err *e)
{
	char mark[FILE_PATH_MAX], lock[FILE_PATH_MAX];

	if (file_path(mark, data, marker, e) ||
	    file_path(lock, data, "lock", e))
		return e->code;
	if (!file_exists(mark))
		return 0;
	const int fd = open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return file_error(e, "open", lock);
	const int rc = flock(fd, LOCK_EX | LOCK_NB)
			       ? err_set(e, ERR_LOCKED,
					 "%s is in use by another process; "
					 "stop that process",
					 data)
			       : erase_locked(data, mark, e);

	close(fd);
	return rc;
}
