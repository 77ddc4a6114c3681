#include "tests/it/node/operator.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"

enum { PATH_SIZE = 600, WORDS_MAX = 24, TEXT_SIZE = 1 << 18 };

static char seen[TEXT_SIZE];

static void read_file(const char *path, char text[TEXT_SIZE])
{
	FILE *in = fopen(path, "re");

	assert_non_null(in);
	text[fread(text, 1, TEXT_SIZE - 1, in)] = '\0';
	fclose(in);
}

static int64_t now_ms(void)
{
	struct clock clock = clock_system();

	return clock_mono_us(&clock) / 1000;
}

/* False: it is too late for another try. */
static bool pause_before(int64_t until_ms)
{
	nanosleep(&(struct timespec){.tv_nsec = 50000000}, NULL);
	return now_ms() < until_ms;
}

static void list_urls(struct fleet *f, unsigned i, char *urls, size_t size)
{
	for (unsigned k = 0; k < fleet_size(f); k++) {
		size_t len = strlen(urls);
		if (k == i || (i == OPERATOR_ALL && fleet_pid(f, k)))
			snprintf(urls + len, size - len, "%s%s", len ? "," : "",
				 fleet_url(f, k));
	}
}

int operator_run(struct fleet *f, unsigned i, const char *words)
{
	char urls[FLEET_NODES_MAX * PATH_SIZE] = "";
	char line[PATH_SIZE], path[PATH_SIZE], *rest = NULL;
	const char *argv[WORDS_MAX] = {SYNODCTL, "--endpoint", urls};
	struct process p = {0};
	struct err e = {0};
	size_t n = 3;
	int status;

	list_urls(f, i, urls, sizeof(urls));
	join(line, sizeof(line), words, "");
	for (char *word = strtok_r(line, " ", &rest); word;
	     word = strtok_r(NULL, " ", &rest)) {
		assert_true(n + 1 < WORDS_MAX);
		argv[n++] = word;
	}
	join(path, sizeof(path), fleet_dir(f), "/synodctl.out");
	unlink(path);
	must(process_start(&p, &(struct process_spec){argv, path}, &e), &e);
	assert_int_equal(process_wait(&p, WAIT_MS, &status), 0);
	read_file(path, seen);
	if (!WIFEXITED(status))
		fail_msg("synodctl %s was killed: %s", words, seen);
	return WEXITSTATUS(status);
}

const char *operator_seen(void)
{
	return seen;
}

void operator_expect(const char *text)
{
	if (!strstr(seen, text))
		fail_msg("\"%s\" is not said:\n%s", text, seen);
}

int operator_wait(struct fleet *f, unsigned i, const char *words,
		  const char *text)
{
	int64_t until_ms = now_ms() + WAIT_MS;
	int rc;

	do
		rc = operator_run(f, i, words);
	while (!strstr(seen, text) && pause_before(until_ms));
	operator_expect(text);
	return rc;
}

void operator_edit(struct fleet *f, unsigned i, const char *what,
		   const char *with)
{
	static char text[TEXT_SIZE];
	char path[PATH_SIZE];

	snprintf(path, sizeof(path), "%s/%s.yaml", fleet_dir(f),
		 fleet_name(f, i));
	read_file(path, text);
	const char *at = strstr(text, what);
	FILE *out = fopen(path, "we");
	if (!at || !out) {
		fail_msg("cannot replace \"%s\" in %s", what, path);
		return;
	}
	fprintf(out, "%.*s%s%s", (int)(at - text), text, with,
		at + strlen(what));
	assert_int_equal(fclose(out), 0);
}

static int take_number(void *ctx, int n, char **values, char **names)
{
	*(int *)ctx = values[0] ? (int)strtol(values[0], NULL, 10) : 0;
	return 0;
}

int operator_sql(struct fleet *f, const char *name, const char *sql)
{
	char path[PATH_SIZE];
	sqlite3 *db = NULL;
	int number = 0;

	snprintf(path, sizeof(path), "%s/%s.db", fleet_dir(f), name);
	assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
	sqlite3_busy_timeout(db, WAIT_MS);
	if (sqlite3_exec(db, sql, take_number, &number, NULL) != SQLITE_OK)
		fail_msg("%s: %s", sql, sqlite3_errmsg(db));
	sqlite3_close(db);
	return number;
}

void operator_wait_sql(struct fleet *f, const char *name, const char *sql,
		       int wanted)
{
	int64_t until_ms = now_ms() + WAIT_MS;
	int got;

	do
		got = operator_sql(f, name, sql);
	while (got != wanted && pause_before(until_ms));
	assert_int_equal(got, wanted);
}

void operator_apply(struct fleet *f, const char *text)
{
	char path[PATH_SIZE], words[PATH_SIZE];

	join(path, sizeof(path), fleet_dir(f), "/definition.yaml");
	FILE *out = fopen(path, "we");
	assert_non_null(out);
	fputs(text, out);
	assert_int_equal(fclose(out), 0);
	join(words, sizeof(words), "config apply --timeout 100s -y -f ", path);
	if (operator_run(f, OPERATOR_ALL, words))
		fail_msg("%s", seen);
}
