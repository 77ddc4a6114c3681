/* The store that is a folder. */
#include "connectors/common/store/store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "connectors/common/aws/aws.h"

/* Less what the umask takes. */
enum { FILE_MODE = 0666, FOLDER_MODE = 0777, READ_BYTES = 16384 };

static int fail(const struct store *s, const char *name, struct err *e)
{
	const int why = errno;
	const bool is_full = why == ENOSPC || why == EDQUOT || why == EFBIG;
	const bool is_shut = why == EACCES || why == EPERM || why == EROFS;
	const char *way_out =
		is_full ? "; free up disk space, and writing resumes automatically"
		: is_shut ? "; give the user that runs synodd write access"
			  : "";

	return err_set(e,
		       is_full   ? ERR_FULL
		       : is_shut ? ERR_PERMISSION
				 : ERR_IO,
		       "%.200s/%.200s: %s%s", s->path, name, strerror(why),
		       way_out);
}

/* Closes it, and keeps errno of what went wrong before. */
static bool finish(int fd, bool is_good)
{
	is_good = is_good && fsync(fd) == 0;
	const int why = errno;

	if (close(fd) && is_good)
		return false;
	errno = why;
	return is_good;
}

static bool sync_folder_of(const struct store *s, const char *name)
{
	const char *slash = strrchr(name, '/');
	char folder[STORE_NAME_BYTES] = ".";

	if (slash)
		snprintf(folder, sizeof folder, "%.*s", (int)(slash - name),
			 name);
	const int fd = openat(s->fd, folder, O_DIRECTORY | O_CLOEXEC);

	return fd >= 0 && finish(fd, true);
}

static bool make_folders_of(const struct store *s, const char *name)
{
	char folder[STORE_NAME_BYTES];

	for (const char *at = name; (at = strchr(at, '/')); at++) {
		snprintf(folder, sizeof folder, "%.*s", (int)(at - name), name);
		if (mkdirat(s->fd, folder, FOLDER_MODE) == 0
			    ? !sync_folder_of(s, folder)
			    : errno != EEXIST)
			return false;
	}
	return true;
}

static bool write_file(const struct store *s, const char *name,
		       struct bytes data)
{
	const int fd =
		openat(s->fd, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
		       FILE_MODE);
	size_t at = 0;

	if (fd < 0)
		return false;
	while (at < data.len) {
		const ssize_t n = write(fd, data.data + at, data.len - at);

		if (n < 0 && errno != EINTR)
			break;
		at += n > 0 ? (size_t)n : 0;
	}
	return finish(fd, at == data.len);
}

static int folder_put(struct store *s, const char *name, struct bytes data,
		      struct err *e)
{
	if (make_folders_of(s, name) && write_file(s, name, data) &&
	    sync_folder_of(s, name))
		return 0;
	const int rc = fail(s, name, e);

	unlinkat(s->fd, name, 0);
	return rc;
}

/* A link, for a rename would go over what is there. */
static int folder_claim(struct store *s, const char *name, const char *draft,
			struct bytes data, struct err *e)
{
	int rc = folder_put(s, draft, data, e);

	if (rc)
		return rc;
	if (!make_folders_of(s, name) || linkat(s->fd, draft, s->fd, name, 0) ||
	    !sync_folder_of(s, name))
		rc = errno == EEXIST ? err_set(e, ERR_EXISTS, "%s", name)
				     : fail(s, name, e);
	unlinkat(s->fd, draft, 0);
	return rc;
}

static int folder_get(struct store *s, const char *name, struct value_buf *out,
		      struct err *e)
{
	const int fd = openat(s->fd, name, O_RDONLY | O_CLOEXEC);
	char piece[READ_BYTES];
	ssize_t n = 0;

	if (fd < 0)
		return errno == ENOENT ? err_set(e, ERR_NOTFOUND, "%s", name)
				       : fail(s, name, e);
	out->len = 0;
	while (out->len <= STORE_GET_BYTES_MAX &&
	       (n = read(fd, piece, sizeof piece)) > 0)
		value_buf_put(out, piece, (size_t)n);
	if (n > 0)
		errno = EOVERFLOW;
	const int rc = n ? fail(s, name, e) : 0;

	close(fd);
	return rc;
}

int store_fail_short(const struct store *s, const char *name, struct err *e)
{
	return err_set(e, ERR_CORRUPT, "%.200s/%.200s is shorter than expected",
		       s->path, name);
}

static int folder_read(struct store *s, const char *name,
		       struct store_range range, struct value_buf *out,
		       struct err *e)
{
	const int fd = openat(s->fd, name, O_RDONLY | O_CLOEXEC);
	int rc = 0;

	if (fd < 0)
		return errno == ENOENT ? err_set(e, ERR_NOTFOUND, "%s", name)
				       : fail(s, name, e);
	if (out->cap < range.len) {
		out->data = mem_grow(out->data, range.len);
		out->cap = range.len;
	}
	for (out->len = 0; rc == 0 && out->len < range.len;) {
		const ssize_t n =
			pread(fd, out->data + out->len, range.len - out->len,
			      (off_t)(range.offset + out->len));

		if (n > 0)
			out->len += (size_t)n;
		else if (n == 0)
			rc = store_fail_short(s, name, e);
		else if (errno != EINTR)
			rc = fail(s, name, e);
	}
	close(fd);
	return rc;
}

/* Who moved it before may have died in front of the fsync. */
static int folder_move(struct store *s, const char *from, const char *to,
		       struct err *e)
{
	const bool is_gone = faccessat(s->fd, from, F_OK, 0) && errno == ENOENT;

	if (is_gone)
		return sync_folder_of(s, to) || errno == ENOENT
			       ? 0
			       : fail(s, to, e);
	return make_folders_of(s, to) && !renameat(s->fd, from, s->fd, to) &&
			       sync_folder_of(s, to)
		       ? 0
		       : fail(s, to, e);
}

static int folder_remove(struct store *s, const char *name, struct err *e)
{
	return unlinkat(s->fd, name, 0) && errno != ENOENT ? fail(s, name, e)
							   : 0;
}

/* What it tells is built upon, so it has to stay. */
static int folder_list(struct store *s, const char *folder, struct map *out,
		       struct err *e)
{
	const int fd = openat(s->fd, folder, O_DIRECTORY | O_CLOEXEC);
	DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
	const struct dirent *entry;

	if (!dir) {
		const int rc = errno == ENOENT ? 0 : fail(s, folder, e);

		if (fd >= 0)
			close(fd);
		return rc;
	}
	for (errno = 0; (entry = readdir(dir)); errno = 0)
		if (entry->d_name[0] != '.')
			map_put(out, bytes_of_text(entry->d_name),
				bytes_of_text(""));
	const int rc = errno || fsync(fd) ? fail(s, folder, e) : 0;

	closedir(dir);
	return rc;
}

static const struct store_calls folder_calls = {
	folder_put,  folder_claim,  folder_get, folder_read,
	folder_move, folder_remove, folder_list};

bool store_is_bucket(const struct option_source *options)
{
	return strncmp(option_find(options, "path"), "s3://", 5) == 0;
}

int store_open(struct store *s, const struct option_source *options,
	       struct err *e)
{
	*s = (struct store){.calls = &folder_calls, .fd = -1};
	if (store_is_bucket(options))
		return store_open_bucket(s, options,
					 option_find(options, "path"), e);
	if (strstr(option_find(options, "path"), "://"))
		return err_set(
			e, ERR_INVALID,
			"option path must be a directory or s3://BUCKET/PREFIX (with `endpoint` for an S3-compatible server)");
	if (option_path(s->path, sizeof s->path, options, "path", e))
		return e->code;
	s->fd = open(s->path, O_DIRECTORY | O_CLOEXEC);
	if (s->fd >= 0)
		return 0;
	/* This class has the task tried on other nodes. */
	return err_set(
		e, errno == EACCES ? ERR_PERMISSION : ERR_NETWORK,
		"%.300s: %s; "
		"create the directory and make it writable by the user that runs synodd",
		s->path, strerror(errno));
}

void store_close(struct store *s)
{
	if (s->calls && s->fd >= 0)
		close(s->fd);
	aws_close(s->aws);
	*s = (struct store){0};
}

void store_interrupt(struct store *s)
{
	if (s->aws)
		aws_interrupt(s->aws);
}
