#include "node/ctl/finish_file.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"

enum { FINISH_NAME_BYTES_MAX = 100, FINISH_FILES_MAX = 1000 };

static const char preamble[] =
	"-- These objects of the source are missing or different on the target.\n"
	"-- Review this file, and then run it with the target's command-line client.\n"
	"-- A definition that is commented out is the source's, and has to be adapted.\n";

/* The caller frees the text. */
static char *compose_text(struct missing_list missing, struct arena *arena)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	(void)fputs(preamble, out);
	for (size_t i = 0; i < missing.n; i++) {
		const struct missing_object *o = &missing.list[i];
		const char *heading = schema_text(
			arena, "%s%s: %s", o->is_essential ? "ESSENTIAL: " : "",
			o->object, o->why);

		(void)fprintf(out, "\n%s\n%s%s",
			      missing_comment(heading, arena), o->sql,
			      o->sql[0] ? "\n" : "");
	}
	const int rc = fclose(out);

	CHECK(rc == 0);
	return text;
}

/* Is it a private file of this user with exactly this text? */
static bool holds_text(const char *path, const char *text)
{
	const int fd =
		open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	const size_t len = strlen(text);
	struct stat status;

	if (fd < 0)
		return false;
	char *found = mem_zero(len + 1, 1);
	const bool is_same = fstat(fd, &status) == 0 &&
			     status.st_uid == geteuid() &&
			     !(status.st_mode & (S_IRWXG | S_IRWXO)) &&
			     read(fd, found, len + 1) == (ssize_t)len &&
			     memcmp(found, text, len) == 0;

	free(found);
	(void)close(fd);
	return is_same;
}

/* Returns 0 or an errno, and leaves no partial file. */
static int create_with_text(const char *path, const char *text)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
			    S_IRUSR | S_IWUSR);

	if (fd < 0)
		return errno;
	int error = dprintf(fd, "%s", text) < 0 || fsync(fd) ? errno : 0;

	if (close(fd) && !error)
		error = errno;
	if (error)
		(void)unlink(path);
	return error;
}

/* Returns 0 or an errno. */
static int sync_parent(const char *path, struct arena *arena)
{
	const char *slash = strrchr(path, '/');
	const int fd =
		open(slash ? arena_text(arena, path, (size_t)(slash - path) + 1)
			   : ".",
		     O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int error = fd < 0 || fsync(fd) ? errno : 0;

	if (fd >= 0)
		(void)close(fd);
	return error;
}

static const char *store_text(const char *stem, const char *text,
			      struct arena *arena, struct err *e)
{
	const char *path = schema_text(arena, "%s-finish.sql", stem);

	for (int i = 2;; i++) {
		int error = holds_text(path, text)
				    ? 0
				    : create_with_text(path, text);

		if (!error)
			error = sync_parent(path, arena);
		if (!error)
			return path;
		if (error != EEXIST || i > FINISH_FILES_MAX) {
			(void)err_set(e, ERR_IO, "could not write %s: %s", path,
				      strerror(error));
			return NULL;
		}
		path = schema_text(arena, "%s-finish-%d.sql", stem, i);
	}
}

const char *finish_file_write(const char *name, struct missing_list missing,
			      const char *fallback_dir, struct arena *arena,
			      struct err *e)
{
	char *stem =
		arena_text(arena, name, strnlen(name, FINISH_NAME_BYTES_MAX));
	char *text = compose_text(missing, arena);

	for (char *at = stem; *at; at++)
		if (!isalnum((unsigned char)*at) &&
		    (at == stem || !strchr(".-", *at)))
			*at = '_';
	const char *path =
		store_text(stem, text, arena, fallback_dir ? NULL : e);

	if (!path && fallback_dir)
		path = store_text(
			schema_text(arena, "%s/%s", fallback_dir, stem), text,
			arena, e);
	free(text);
	return path;
}
