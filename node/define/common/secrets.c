/* Resolves secret://NAME from files, or else from the cluster. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/secret_file.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/option_tree.h"
#include "node/config/value.h"
#include "node/define/define.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"

static const char prefix[] = "secret://";

static void folder_below(char *dst, const char *folder, size_t len)
{
	int n = snprintf(dst, SECRETS_DIR_MAX, "%.*s%ssecrets", (int)len,
			 folder, len > 0 ? "/" : "");
	if (n < 0 || n >= SECRETS_DIR_MAX)
		dst[0] = '\0';
}

void secrets_init(struct secrets *s, const char *folder,
		  const char *config_file, const char *data)
{
	const char *slash = config_file ? strrchr(config_file, '/') : NULL;

	*s = (struct secrets){0};
	if (folder && strlen(folder) < SECRETS_DIR_MAX)
		memcpy(s->dirs[0], folder, strlen(folder) + 1);
	else if (config_file && config_file[0])
		folder_below(s->dirs[0], config_file,
			     slash ? (size_t)(slash - config_file) : 0);
	if (data)
		folder_below(s->dirs[1], data, strlen(data));
}

/* Reads a whole regular file, and removes a trailing newline. */
static int read_file(int fd, const char *path, char *buf, size_t cap,
		     struct err *e)
{
	struct stat st;
	size_t len = 0;

	if (fstat(fd, &st))
		return err_set(e, ERR_IO, "%s: %s", path, strerror(errno));
	if (!S_ISREG(st.st_mode))
		return err_set(
			e, ERR_INVALID,
			"%s: not a regular file; "
			"a secret must be a file that contains only its value",
			path);
	if (secret_file_is_exposed(fd, path))
		return err_set(
			e, ERR_PERMISSION,
			"%s: the file is readable by all users; run chmod 600 %s",
			path, path);
	for (;;) {
		ssize_t n = read(fd, buf + len, cap - len);
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return err_set(e, ERR_IO, "%s: %s", path,
				       strerror(errno));
		if (n == 0)
			break;
		len += (size_t)n;
		if (len == cap)
			return err_set(e, ERR_LIMIT,
				       "%s: longer than %zu bytes; "
				       "the file must contain only the secret",
				       path, cap - 1);
	}
	if (len > 0 && buf[len - 1] == '\n')
		len--;
	if (len == 0)
		return err_set(
			e, ERR_INVALID,
			"%s: the file is empty; write the secret into it",
			path);
	if (memchr(buf, '\0', len))
		return err_set(
			e, ERR_INVALID,
			"%s: the file contains a NUL byte; write the secret as text",
			path);
	buf[len] = '\0';
	return 0;
}

/* Returns ERR_NOTFOUND without a message if the directory lacks the file. */
static int read_secret(const char *dir, const char *name, char *buf, size_t cap,
		       struct err *e)
{
	char path[SECRETS_DIR_MAX + LIMIT_NAME_BYTES + 2];

	int n = snprintf(path, sizeof path, "%s/%s", dir, name);
	if (!dir[0] || n < 0 || (size_t)n >= sizeof path)
		return ERR_NOTFOUND;
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0 && (errno == ENOENT || errno == ENOTDIR))
		return ERR_NOTFOUND;
	if (fd < 0)
		return err_set(
			e, ERR_PERMISSION,
			"%s: %s; check the owner and permissions of this secret file and its directory",
			path, strerror(errno));
	int rc = read_file(fd, path, buf, cap, e);
	close(fd);
	return rc;
}

static int get_secret(void *ctx, const char *reference, char *buf, size_t cap,
		      struct err *e)
{
	const struct secrets *s = ctx;
	const char *name = reference + sizeof prefix - 1;
	const char *given = getenv("CREDENTIALS_DIRECTORY");

	if (strncmp(reference, prefix, sizeof prefix - 1) != 0) {
		size_t len = strlen(reference);
		if (len >= cap)
			return err_set(
				e, ERR_LIMIT,
				"a connection option has %zu bytes, but the limit is %zu; "
				"shorten the value or its secret",
				len, cap - 1);
		memcpy(buf, reference, len + 1);
		return 0;
	}
	/* A valid name has no slash, so it cannot leave the directories. */
	if (!config_value_name(name))
		return err_set(e, ERR_INVALID,
			       "%.80s is not a valid secret name; "
			       "use only letters, digits, '-', '_' and '.'",
			       reference);
	int rc = read_secret(given ? given : "", name, buf, cap, e);
	for (size_t i = 0; i < SECRETS_DIRS && rc == ERR_NOTFOUND; i++)
		rc = read_secret(s->dirs[i], name, buf, cap, e);
	struct err why = {0};
	if (rc == ERR_NOTFOUND && s->ask_cluster)
		rc = s->ask_cluster(s->ctx, name, buf, cap, &why);
	if (why.code)
		err_copy(e, &why);
	else if (rc == ERR_NOTFOUND)
		return err_set(
			e, ERR_NOTFOUND,
			"secret '%s' was not found on this node; "
			"run synodctl secret set %s, put it in %.120s%s%.120s (mode 600), "
			"or provide it with LoadCredential=",
			name, name, s->dirs[0],
			s->dirs[0][0] && s->dirs[1][0] ? " or " : "",
			s->dirs[1]);
	if (rc)
		explicit_bzero(buf, cap);
	return rc;
}

struct connector_secrets secrets_port(struct secrets *s)
{
	return (struct connector_secrets){.ctx = s, .get = get_secret};
}

bool secrets_find_file(void *secrets, const char *name, char *path, size_t cap)
{
	const struct secrets *s = secrets;
	const char *const dirs[] = {getenv("CREDENTIALS_DIRECTORY"), s->dirs[0],
				    s->dirs[1]};
	char whole[SECRETS_DIR_MAX + LIMIT_NAME_BYTES + 2];

	for (size_t i = 0; i < sizeof dirs / sizeof dirs[0]; i++) {
		if (!dirs[i] || !dirs[i][0] ||
		    snprintf(whole, sizeof whole, "%s/%s", dirs[i], name) < 0 ||
		    (access(whole, F_OK) &&
		     (errno == ENOENT || errno == ENOTDIR)))
			continue;
		snprintf(path, cap, "%.*s", (int)cap - 1, whole);
		return true;
	}
	return false;
}

/* -- secrets in nested options --------------------------------------------- */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the kind's table of words. */
static int find_secrets(const struct connector_secrets *secrets,
			const struct connector_option *word,
			const struct connector_tree *t, struct err *e)
{
	int rc = 0;

	if (word && word->is_secret && t->kind == CONNECTOR_TREE_TEXT) {
		char buf[SECRET_EXTERNAL_BYTES_MAX + 1];
		rc = secrets->get(secrets->ctx, t->text, buf, sizeof buf, e);
		explicit_bzero(buf, sizeof buf);
	}
	for (const struct connector_tree *m = t->first; word && m && !rc;
	     m = m->next)
		rc = find_secrets(secrets,
				  t->kind == CONNECTOR_TREE_LIST
					  ? word
					  : define_word(word->below, m->name),
				  m, e);
	return rc;
}

int secrets_test(const struct connector *kind, const struct connector_target *t,
		 char *text, size_t cap, struct err *e)
{
	const Synod__Definition__Connection *k = t->connection;
	struct arena arena;
	int rc = 0;

	arena_init(&arena, 16384);
	for (size_t i = 0; t->secrets && i < k->n_options && !rc; i++) {
		const struct connector_option *word =
			define_word(kind->options, k->options[i]->name);
		struct connector_tree tree = {.name = "", .text = ""};
		if (word && word->is_tree &&
		    connector_tree_read(
			    &tree, bytes_of_text(k->options[i]->value), &arena))
			rc = find_secrets(t->secrets, word, &tree, e);
	}
	arena_free(&arena);
	return rc ? rc : kind->test(t, text, cap, e);
}
