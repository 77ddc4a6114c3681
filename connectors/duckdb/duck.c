#include "connectors/duckdb/duck.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/check.h"
#include "connectors/common/session/wait.h"
#include "connectors/common/value/text.h"
#include "connectors/duckdb/duck_calls.h"

/* MERGE came with 1.4. */
enum { MINOR_LEAST = 4, LOOK_MS = 20, LOCK_MODE = 0666 };
enum {
	HOLDER_BYTES = 96,
	/* A task of this process is not frozen, and is waited for so many times
	 * as long as anybody else. */
	NEIGHBOUR_WAITS = 10
};

/* -- the library ----------------------------------------------------------- */
/* clang-format off */
static const struct {
	const char *name;
	size_t offset;
} symbols[] = {
#define SYMBOL(type, name, arguments) \
	{"duckdb_" #name, offsetof(struct duck_calls, name)},
	CALLS(SYMBOL)
};
/* clang-format on */

#define GET_IT                                                                      \
	"install libduckdb.so 1.4 or a later 1.x (from duckdb.org) on every host, " \
	"and set the option `library` to its path"

/* A process has one libstdc++, and may have loaded the system's before it knew
 * of this library (base/dynlib.h). */
static int explain_dlerror(struct err *e)
{
	/* In glibc each thread has its own.
	 * NOLINTNEXTLINE(concurrency-mt-unsafe) */
	const char *why = dlerror();

	if (strstr(why, "libstdc++") && strstr(why, "version `"))
		return err_set(
			e, ERR_INVALID,
			"the DuckDB library needs a newer libstdc++ than this process has: %.250s; "
			"use the build from duckdb.org, "
			"or start synodd with LD_PRELOAD set to the library's own libstdc++.so.6",
			why);
	return err_set(e, ERR_INVALID, "%.300s; " GET_IT, why);
}

int duck_load(struct duck_calls *calls, const char *path, struct err *e)
{
	void *library = dlopen(path[0] ? path : "libduckdb.so",
			       RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);

	if (!library)
		return explain_dlerror(e);
	for (size_t i = 0; i < sizeof symbols / sizeof *symbols; i++) {
		const void *symbol = dlsym(library, symbols[i].name);

		if (!symbol) {
			dlclose(library);
			return err_set(
				e, ERR_INVALID,
				"the DuckDB library has no symbol %s; " GET_IT,
				symbols[i].name);
		}
		memcpy((char *)calls + symbols[i].offset, &symbol,
		       sizeof symbol);
	}
	dlclose(library);
	const char *version = calls->library_version();

	if (strncmp(version, "v1.", 3) != 0 ||
	    strtol(version + 3, NULL, 10) < MINOR_LEAST)
		return err_set(e, ERR_INVALID,
			       "the DuckDB library has version %.30s; " GET_IT,
			       version);
	return 0;
}

void duck_folder(const struct duck *d, char out[PATH_MAX])
{
	const char *slash = strrchr(d->path, '/');

	snprintf(out, PATH_MAX, "%.*s", (int)(slash - d->path) + 1, d->path);
}

int duck_init(struct duck *d, const struct option_source *options,
	      struct err *e)
{
	char path[PATH_MAX - 2], folder[PATH_MAX], library[PATH_MAX];

	*d = (struct duck){.calls = mem_zero(1, sizeof *d->calls),
			   .lock_fd = -1};
	CHECK(pthread_mutex_init(&d->lock, NULL) == 0);
	sql_init(&d->sql);
	snprintf(d->memory, sizeof d->memory, "%.20sMiB",
		 option_find(options, "memory_mib"));
	if (option_path(path, sizeof path, options, "path", e) ||
	    option_path(library, sizeof library, options, "library", e))
		return e->code;
	/* DuckDB takes "md:..." and ":memory:" for something else than files.
	 */
	snprintf(d->path, sizeof d->path, "%s%s", path[0] == '/' ? "" : "./",
		 path);
	duck_folder(d, folder);
	/* This class has the task tried on other nodes. */
	if (access(folder, W_OK | X_OK))
		return err_set(
			e, errno == ENOENT ? ERR_NETWORK : ERR_PERMISSION,
			"%.300s: %s; "
			"create the directory on the task's node and make it writable by the user that runs synodd",
			folder, strerror(errno));
	if (duck_load(d->calls, library, e))
		return ERR_INVALID;
	snprintf(d->version, sizeof d->version, "%s",
		 d->calls->library_version());
	return 0;
}

void duck_clear(struct duck *d)
{
	duck_close(d);
	pthread_mutex_destroy(&d->lock);
	sql_free(&d->sql);
	free(d->calls);
}

/* -- errors ---------------------------------------------------------------- */
static const struct {
	const char *part;
	int code;
	const char *way_out;
} classes[] = {
	{"Could not set lock", ERR_BUSY, ""},
	{"No space left", ERR_FULL,
	 "; free up disk space, and writing resumes automatically"},
	{"Permission denied", ERR_PERMISSION,
	 "; give the user that runs synodd write access"},
	{"Out of Memory", ERR_LIMIT, "; raise the option memory_mib"},
	{"not a valid DuckDB", ERR_INVALID, "; check the option `path`"},
	{"Cannot change the type", ERR_SCHEMA,
	 "; re-create the table without that index or constraint"},
	{"Binder Error", ERR_SCHEMA,
	 "; make the table's columns match the source's"},
	{"Catalog Error", ERR_SCHEMA,
	 "; check that the table exists and has the source's columns"},
	{"Constraint Error", ERR_SCHEMA,
	 "; re-create the table without the constraint"},
	{"Dependency Error", ERR_SCHEMA,
	 "; remove the table's indexes and the foreign keys that reference it"},
};

static int fail(struct duck *d, const char *text, struct err *e)
{
	enum { QUOTE_BYTES = 280 };
	const char *way_out = "";
	int code = ERR_IO;

	if (atomic_exchange(&d->is_interrupted, false))
		return err_set(e, ERR_CLOSED, "interrupted");
	text = text ? text : "DuckDB gave no reason";
	for (size_t i = 0; i < sizeof classes / sizeof *classes; i++)
		if (code == ERR_IO && strstr(text, classes[i].part)) {
			code = classes[i].code;
			way_out = classes[i].way_out;
		}
	/* What follows the first line repeats the statement, and what follows
	 * the quote of a constraint is a value of a row. */
	const size_t len = strcspn(
		text, strstr(text, "Constraint Error") == text ? "\n\"" : "\n");

	/* DuckDB's words for it would leave no room for the way out. */
	if (code == ERR_FULL)
		return err_set(e, code, "%.300s: %s%s", d->path,
			       strerror(ENOSPC), way_out);
	return err_set(e, code, "%.150s: %.*s%s", d->path,
		       (int)(len < QUOTE_BYTES ? len : QUOTE_BYTES), text,
		       way_out);
}

/* -- the file -------------------------------------------------------------- */
static void name_process(char out[HOLDER_BYTES])
{
	char host[HOST_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof host - 1);
	snprintf(out, HOLDER_BYTES, "process %ld on %s", (long)getpid(), host);
}

/* The holder has left its name in the file of the lock. The way out comes
 * before the path, for a status has room for the beginning only. */
static int tell_holder(struct duck *d, const char *we, struct err *e)
{
	char holder[HOLDER_BYTES] = "";

	if (pread(d->lock_fd, holder, sizeof holder - 1, 0) < 0)
		holder[0] = 0;
	holder[strcspn(holder, "\n")] = 0;
	d->has_neighbour = strcmp(holder, we) == 0;
	if (d->has_neighbour)
		return err_set(
			e, ERR_BUSY,
			"waiting for another sync on this node to finish writing the file (%.300s); "
			"no action is needed",
			d->path);
	return err_set(
		e, ERR_BUSY,
		"another synodd (%s) is writing the file; "
		"if this persists, that process is frozen: resume it (kill -CONT) or kill it (kill -9); "
		"no data is lost (%.200s)",
		holder[0] ? holder : "on another node", d->path);
}

/* DuckDB's own lock is of the process: it would let two of our tasks in. */
static int take_lock(struct duck *d, struct err *e)
{
	char real[PATH_MAX], name[PATH_MAX + sizeof ".lock"];
	char we[HOLDER_BYTES];

	snprintf(name, sizeof name, "%s.lock",
		 realpath(d->path, real) ? real : d->path);
	name_process(we);
	d->has_neighbour = false;
	d->lock_fd =
		open(name, O_RDWR | O_CLOEXEC | (d->is_read_only ? 0 : O_CREAT),
		     LOCK_MODE);
	/* No task has had the file yet. */
	if (d->lock_fd < 0 && errno == ENOENT && d->is_read_only)
		return 0;
	if (d->lock_fd < 0 || flock(d->lock_fd, LOCK_EX | LOCK_NB))
		return errno == EWOULDBLOCK ? tell_holder(d, we, e)
					    : fail(d, strerror(errno), e);
	/* On a full disk it goes without the name. */
	if (!d->is_read_only)
		(void)dprintf(d->lock_fd, "%s\n", we);
	return 0;
}

/* DuckDB says "... is held in PROGRAM (PID 7) by user ...", where it knows. */
static void tell_reader(const struct duck *d, const char *why, struct err *e)
{
	static const char words[] = "is held in ";
	const char *who = why ? strstr(why, words) : NULL;
	const char *end = who ? strchr(who, ')') : NULL;
	char reader[HOLDER_BYTES] = "";

	if (end) {
		who += strlen(words);
		snprintf(reader, sizeof reader, ", %.*s", (int)(end - who) + 1,
			 who);
	}
	err_set(e, ERR_BUSY,
		"another program has the file open%s; "
		"changes wait until it closes %.300s",
		reader, d->path);
}

static int open_once(struct duck *d, struct err *e)
{
	const char *const settings[][2] = {
		{"access_mode", d->is_read_only ? "read_only" : "automatic"},
		{"threads", "1"},
		{"max_memory", d->memory},
		{"autoinstall_known_extensions", "false"},
		{"autoload_known_extensions", "false"},
		{"enable_external_access", "false"}};
	const struct duck_calls *k = d->calls;
	void *cfg = NULL, *connection = NULL;
	char *why = NULL;
	int rc = take_lock(d, e);

	if (rc)
		return rc;
	rc = k->create_config(&cfg);
	for (size_t i = 0; !rc && i < sizeof settings / sizeof *settings; i++)
		rc = k->set_config(cfg, settings[i][0], settings[i][1]);
	if (rc || k->open_ext(d->path, &d->database, cfg, &why) ||
	    k->connect(d->database, &connection))
		rc = fail(d, why, e);
	if (rc == ERR_BUSY)
		tell_reader(d, why, e);
	k->destroy_config(&cfg);
	k->free(why);
	pthread_mutex_lock(&d->lock);
	d->connection = connection;
	pthread_mutex_unlock(&d->lock);
	return rc;
}

static int read_catalog(struct duck *d, struct err *e)
{
	struct arena arena;
	struct duck_rows rows = {.arena = &arena};

	arena_init(&arena, sizeof d->catalog);
	duck_add(d, "SELECT current_database()");
	const int rc = duck_run(d, &rows, e);

	if (rc == 0 && rows.n)
		snprintf(d->catalog, sizeof d->catalog, "%s", rows.cells[0]);
	arena_free(&arena);
	return rc;
}

int duck_open(struct duck *d, int wait_ms, struct err *e)
{
	const int64_t from_ms = wait_now_ms();

	for (;; poll(NULL, 0, LOOK_MS)) {
		int rc = d->is_interrupted ? fail(d, NULL, e) : open_once(d, e);

		if (rc == 0)
			rc = read_catalog(d, e);
		if (rc)
			duck_close(d);
		if (rc != ERR_BUSY ||
		    wait_now_ms() - from_ms >=
			    (int64_t)wait_ms *
				    (d->has_neighbour ? NEIGHBOUR_WAITS : 1))
			return rc;
	}
}

void duck_close(struct duck *d)
{
	pthread_mutex_lock(&d->lock);
	void *connection = d->connection;

	d->connection = NULL;
	pthread_mutex_unlock(&d->lock);
	if (connection)
		d->calls->disconnect(&connection);
	if (d->database)
		d->calls->close(&d->database);
	if (d->lock_fd >= 0)
		close(d->lock_fd);
	d->lock_fd = -1;
}

void duck_interrupt(struct duck *d)
{
	atomic_store(&d->is_interrupted, true);
	pthread_mutex_lock(&d->lock);
	if (d->connection)
		d->calls->interrupt(d->connection);
	pthread_mutex_unlock(&d->lock);
}

/* -- statements ------------------------------------------------------------ */
static void quote_text(struct sql *s, const char *text)
{
	sql_quote(s, text, '\'');
}

void duck_add(struct duck *d, const char *fmt, ...)
{
	static const struct sql_dialect dialect = {.name_quote = '"',
						   .text = quote_text};
	va_list args;

	va_start(args, fmt);
	sql_format(&d->sql, &dialect, fmt, args);
	va_end(args);
}

static void take_rows(const struct duck_calls *k, struct duck_result *result,
		      struct duck_rows *rows)
{
	const size_t width = k->column_count(result);

	rows->n = k->row_count(result);
	rows->cells = arena_zero(rows->arena, rows->n * width, sizeof(char *));
	for (size_t i = 0; i < rows->n * width; i++) {
		char *text = k->value_varchar(result, i % width, i / width);

		rows->cells[i] = arena_strdup(rows->arena, text ? text : "");
		k->free(text);
	}
}

int duck_run(struct duck *d, struct duck_rows *rows, struct err *e)
{
	const struct duck_calls *k = d->calls;
	struct duck_result result = {0};
	int rc = 0;

	if (d->is_interrupted)
		rc = fail(d, NULL, e);
	else if (k->query(d->connection, d->sql.text, &result))
		rc = fail(d, k->result_error(&result), e);
	else if (rows)
		take_rows(k, &result, rows);
	k->destroy_result(&result);
	sql_clear(&d->sql);
	return rc;
}

/* -- appenders ------------------------------------------------------------- */
int duck_appender_open(struct duck *d, const char *table, void **out,
		       struct err *e)
{
	if (d->calls->appender_create_ext(d->connection, "temp", "main", table,
					  out))
		return fail(d, d->calls->appender_error(*out), e);
	return 0;
}

static int append_uuid(const struct duck_calls *k, void *to,
		       const struct value *v)
{
	struct value_buf text = {0};

	text_write_uuid(&text, v->uuid);
	const int rc = k->append_varchar_length(to, text.data, text.len);

	value_buf_free(&text);
	return rc;
}

static int append_value(const struct duck_calls *k, void *to,
			const struct value *v)
{
	if (v->state != VALUE_SET)
		return k->append_null(to);
	switch (v->type) {
	case VALUE_BOOL:
		return k->append_bool(to, v->boolean);
	case VALUE_INT64:
		return k->append_int64(to, v->i64);
	case VALUE_UINT64:
		return k->append_uint64(to, v->u64);
	case VALUE_F32:
		return k->append_float(to, v->f32);
	case VALUE_F64:
		return k->append_double(to, v->f64);
	case VALUE_DATE:
		return k->append_date(
			to, (struct days){(int32_t)warehouse_moment(v)});
	case VALUE_TIME:
		return k->append_time(to, (struct micros){v->i64});
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return k->append_timestamp(
			to, (struct micros){warehouse_moment(v)});
	case VALUE_INTERVAL:
		return k->append_interval(to,
					  (struct interval){v->interval.months,
							    v->interval.days,
							    v->interval.us});
	case VALUE_UUID:
		return append_uuid(k, to, v);
	default:
		return (v->type == VALUE_BYTES ? k->append_blob
					       : k->append_varchar_length)(
			to, v->bytes.len ? (const void *)v->bytes.data : "",
			v->bytes.len);
	}
}

int duck_append(struct duck *d, void *appender, const struct value *values,
		size_t n, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < n; i++)
		rc = append_value(d->calls, appender, &values[i]);
	if (rc || d->calls->appender_end_row(appender))
		return fail(d, d->calls->appender_error(appender), e);
	return 0;
}

int duck_appender_flush(struct duck *d, void *appender, struct err *e)
{
	if (d->calls->appender_flush(appender))
		return fail(d, d->calls->appender_error(appender), e);
	return 0;
}

void duck_appender_close(struct duck *d, void **appender)
{
	if (*appender)
		d->calls->appender_destroy(appender);
	*appender = NULL;
}
