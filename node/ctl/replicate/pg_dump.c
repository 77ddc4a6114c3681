/* synodctl replicate: finds a pg_dump that suits the source, and runs it. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/ctl/replicate/dump.h"

enum { VERSIONS_PER_MAJOR = 10000 };

static const char *read_output(struct replicate *r, int fd)
{
	const off_t len = lseek(fd, 0, SEEK_END);
	char *text = arena_zero(&r->arena, len > 0 ? (size_t)len + 1 : 1, 1);

	return len >= 0 && pread(fd, text, (size_t)len, 0) == len ? text : NULL;
}

/* The password is passed in the environment, which other users cannot read. */
static struct name_list make_environment(struct replicate *r)
{
	const char *password = r->sides[REPLICATE_SOURCE].password;
	struct name_list all = {0};

	if (password)
		name_list_add(&all,
			      REPLICATE_TEXT(r, "PGPASSWORD=%s", password),
			      &r->arena);
	for (char **entry = environ; *entry; entry++)
		if (strncmp(*entry, "PGPASSWORD=", strlen("PGPASSWORD=")) != 0)
			name_list_add(&all, *entry, &r->arena);
	name_list_add(&all, NULL, &r->arena);
	return all;
}

/* Returns 0 and the program's exit status, or an errno. */
static int spawn_and_wait(struct replicate *r, struct name_list arguments,
			  const int *fds, int *status)
{
	const struct name_list environment = make_environment(r);
	posix_spawn_file_actions_t actions;
	pid_t pid = 0;

	name_list_add(&arguments, NULL, &r->arena);
	char **argv = arena_copy(&r->arena, arguments.names,
				 arguments.n * sizeof *argv);
	char **envp = arena_copy(&r->arena, environment.names,
				 environment.n * sizeof *envp);

	(void)posix_spawn_file_actions_init(&actions);
	(void)posix_spawn_file_actions_adddup2(&actions, fds[0], STDOUT_FILENO);
	(void)posix_spawn_file_actions_adddup2(&actions, fds[1], STDERR_FILENO);
	const int error =
		posix_spawn(&pid, argv[0], &actions, NULL, argv, envp);

	(void)posix_spawn_file_actions_destroy(&actions);
	return error || waitpid(pid, status, 0) == pid ? error : errno;
}

static int run_program(struct replicate *r, struct name_list arguments,
		       const char **output, struct err *e)
{
	const int fds[] = {memfd_create("output", MFD_CLOEXEC),
			   memfd_create("errors", MFD_CLOEXEC)};
	int status = 0;
	const int error = fds[0] < 0 || fds[1] < 0
				  ? errno
				  : spawn_and_wait(r, arguments, fds, &status);
	const char *text = error ? NULL : read_output(r, fds[status != 0]);

	for (size_t i = 0; i < N_OF(fds); i++)
		if (fds[i] >= 0)
			(void)close(fds[i]);
	if (!text)
		return err_set(e, ERR_SYSTEM, "cannot run %s: %s",
			       arguments.names[0],
			       strerror(error ? error : EIO));
	if (status)
		return err_set(e, ERR_REFUSED, "%s failed: %.*s",
			       arguments.names[0], (int)strcspn(text, "\n"),
			       text);
	*output = text;
	return 0;
}

/* -- finding it ------------------------------------------------------------ */
/* On the PATH, and where the packages of Debian and Red Hat install it. */
static struct name_list list_candidates(struct replicate *r)
{
	static const char *const places[] = {
		"/usr/lib/postgresql/*/bin/pg_dump",
		"/usr/pgsql-*/bin/pg_dump"};
	const char *path = getenv("PATH");
	struct name_list all = {0};

	for (char *rest = path ? arena_strdup(&r->arena, path) : NULL; rest;) {
		const char *dir = strsep(&rest, ":");
		const char *program = REPLICATE_TEXT(r, "%s/pg_dump", dir);

		if (dir[0] == '/' && access(program, X_OK) == 0)
			name_list_add(&all, program, &r->arena);
	}
	for (size_t i = 0; i < N_OF(places); i++) {
		glob_t found = {0};

		/* NOLINTNEXTLINE(concurrency-mt-unsafe): no tilde expansion */
		if (glob(places[i], 0, NULL, &found))
			continue;
		for (size_t j = 0; j < found.gl_pathc; j++)
			name_list_add(
				&all,
				arena_strdup(&r->arena, found.gl_pathv[j]),
				&r->arena);
		globfree(&found);
	}
	return all;
}

/* 0: it does not run. */
static long read_major(struct replicate *r, const char *program)
{
	struct name_list arguments = {0};
	const char *text = "";

	name_list_add(&arguments, program, &r->arena);
	name_list_add(&arguments, "--version", &r->arena);
	(void)run_program(r, arguments, &text, &(struct err){0});
	return strtol(text + strcspn(text, "0123456789"), NULL, 10);
}

/* pg_dump refuses a newer server, and a newer pg_dump may write what an older
 * target does not understand. So the oldest that works is best. */
static int find_pg_dump(struct dump *d, const char **out)
{
	const struct name_list candidates = list_candidates(d->r);
	struct sql_result version;
	long best = 0;

	if (dump_query(d, &d->source, "SHOW server_version_num", &version))
		return d->e.code;
	const long wanted =
		strtol(version.rows[0][0], NULL, 10) / VERSIONS_PER_MAJOR;

	for (size_t i = 0; i < candidates.n && best != wanted; i++) {
		const long major = read_major(d->r, candidates.names[i]);

		if (major >= wanted && (!best || major < best)) {
			best = major;
			*out = candidates.names[i];
		}
	}
	d->method = REPLICATE_TEXT(d->r, "pg_dump %ld", best);
	return best ? 0
		    : err_set(&d->e, ERR_NOTFOUND,
			      "there is no pg_dump of version %ld or later; "
			      "install the package postgresql-client-%ld",
			      wanted, wanted);
}

/* -- running it ------------------------------------------------------------ */
static const char *make_conninfo(struct replicate *r)
{
	/* Our option, libpq's keyword, and the value if the URL has none. */
	static const char *const keywords[][3] = {
		{"host", "host", "127.0.0.1"},
		{"port", "port", "5432"},
		{"database", "dbname", NULL},
		{"user", "user", NULL},
		{"tls", "sslmode", "prefer"},
		{"ca", "sslrootcert", NULL},
		{"cert", "sslcert", NULL},
		{"key", "sslkey", NULL},
		{"channel_binding", "channel_binding", NULL}};
	const struct db_url *url = &r->sides[REPLICATE_SOURCE].url;
	struct sql s = {0};

	/* Without keepalives, a cut network would block it for hours. */
	sql_add(&s, "--dbname=connect_timeout=30 keepalives_idle=10 "
		    "keepalives_interval=5 keepalives_count=4 "
		    "tcp_user_timeout=30000");
	for (size_t i = 0; i < N_OF(keywords); i++) {
		const char *value = db_url_get(url, keywords[i][0]);

		value = value ? value : keywords[i][2];
		if (!value)
			continue;
		sql_add(&s, " %s='", keywords[i][1]);
		for (; *value; value++)
			sql_add(&s, "%s%c", strchr("'\\", *value) ? "\\" : "",
				*value);
		sql_add(&s, "'");
	}
	return sql_finish(&s, &r->arena);
}

int dump_run_pg_dump(struct dump *d, struct name_list excluded,
		     const char **script)
{
	/* --create adds the database's settings. */
	static const char *const options[] = {
		"--schema-only",      "--create",
		"--no-subscriptions", "--exclude-schema=synod",
		"--encoding=UTF8",    "--lock-wait-timeout=60s",
		"--no-password"};
	struct replicate *r = d->r;
	struct name_list arguments = {0};
	const char *program = NULL;

	if (find_pg_dump(d, &program))
		return d->e.code;
	name_list_add(&arguments, program, &r->arena);
	name_list_add(&arguments, make_conninfo(r), &r->arena);
	for (size_t i = 0; i < N_OF(options); i++)
		name_list_add(&arguments, options[i], &r->arena);
	for (size_t i = 0; i < excluded.n; i++)
		name_list_add(&arguments,
			      REPLICATE_TEXT(r, "--exclude-table=%s",
					     excluded.names[i]),
			      &r->arena);
	return run_program(r, arguments, script, &d->e);
}
