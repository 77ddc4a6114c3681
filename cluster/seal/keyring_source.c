/* Where a ring comes from: a file, a credential, a command. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/secret_file.h"
#include "base/subprocess.h"
#include "base/thread.h"
#include "cluster/seal/keyring.h"

struct text {
	size_t len;
	int64_t until_us;
	uint8_t data[KEYRING_TEXT_BYTES + 1];
};

static int fail_errno(struct err *e, int error)
{
	return err_set(e, ERR_INVALID, "%s", strerror(error));
}

static int fail_late(struct err *e)
{
	return err_set(e, ERR_INVALID,
		       "timed out after %d s; "
		       "run it manually as the node's user to see why",
		       KEYRING_COMMAND_MS / 1000);
}

static int fail_large(struct err *e)
{
	return err_set(e, ERR_INVALID,
		       "a key ring cannot be larger than %d bytes; "
		       "it must contain only keys, one per line",
		       KEYRING_TEXT_BYTES);
}

static int read_all(int fd, struct text *t, struct err *e)
{
	while (t->len < sizeof(t->data)) {
		struct pollfd wanted = {.fd = fd, .events = POLLIN};
		int64_t left_ms = (t->until_us - thread_now_us()) / 1000;
		int ready = left_ms > 0 ? poll(&wanted, 1, (int)left_ms) : 0;
		if (ready == 0)
			return fail_late(e);
		ssize_t n = ready < 0 ? -1
				      : read(fd, t->data + t->len,
					     sizeof(t->data) - t->len);
		if (n == 0)
			return 0;
		if (n > 0)
			t->len += (size_t)n;
		else if (errno != EINTR && errno != EAGAIN)
			return fail_errno(e, errno);
	}
	return fail_large(e);
}

static int read_file(const char *path, struct text *t, struct err *e)
{
	struct stat st;
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	int rc;

	if (fd < 0)
		return fail_errno(e, errno);
	if (fstat(fd, &st))
		rc = fail_errno(e, errno);
	else if (S_ISREG(st.st_mode) && secret_file_is_exposed(fd, path))
		rc = err_set(
			e, ERR_INVALID,
			"the file is accessible to all users on this host; "
			"run chmod 600 on it");
	else
		rc = read_all(fd, t, e);
	close(fd);
	return rc;
}

static int read_credential(const char *name, struct text *t, struct err *e)
{
	const char *dir = getenv("CREDENTIALS_DIRECTORY");
	char path[PATH_MAX];

	if (strchr(name, '/'))
		return err_set(
			e, ERR_INVALID,
			"the credential name must not contain a slash; "
			"correct it under `encryption` in the node file");
	snprintf(path, sizeof(path), "%s/%s", dir ? dir : "", name);
	if (!dir || access(path, F_OK))
		return err_set(
			e, ERR_INVALID,
			"not provided by systemd; "
			"the unit needs LoadCredential= or LoadCredentialEncrypted= with that name");
	return read_file(path, t, e);
}

static int read_command(const char *command, struct text *t, struct err *e)
{
	char shell[] = "/bin/sh", option[] = "-c", *copy = mem_strdup(command);
	struct subprocess p = {.argv = (char *[]){shell, option, copy, NULL},
			       .timeout_ms = KEYRING_COMMAND_MS,
			       .output = t->data,
			       .cap = sizeof(t->data)};
	struct err why = {0};
	const int rc = subprocess_run(&p, &why);

	free(copy);
	t->len = p.len;
	if (rc == ERR_LIMIT)
		return fail_large(e);
	return rc ? err_set(e, ERR_INVALID,
			    "%s; run it manually as the node's user to see why",
			    why.text)
		  : 0;
}

int keyring_load(struct keyring **out, const struct keyring_source *source,
		 struct err *e)
{
	struct text t = {.until_us = thread_now_us() +
				     (int64_t)KEYRING_COMMAND_MS * 1000};
	/* A command is not quoted: it may hold a token. */
	char what[ERR_TEXT_MAX / 2] = "the key command";
	int rc;

	if (source->file) {
		snprintf(what, sizeof(what), "key file %s", source->file);
		rc = read_file(source->file, &t, e);
	} else if (source->credential) {
		snprintf(what, sizeof(what), "credential %s",
			 source->credential);
		rc = read_credential(source->credential, &t, e);
	} else {
		rc = read_command(source->command, &t, e);
	}
	if (!rc)
		rc = keyring_parse(out, (struct bytes){t.data, t.len}, e);
	explicit_bzero(&t, sizeof(t));
	return rc && e ? err_wrap(e, what) : rc;
}
