#include "tests/e2e/load.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/rng.h"

enum {
	SQL_MAX = 1024,
	HOT_KEYS = 5,
	TXN_ROWS_MAX = 100,
	STILL_MS = 120000,
};

struct load {
	struct load_spec plan;
	struct rng rng;
	pthread_t thread;
	atomic_bool is_stopping;
	atomic_uint_fast64_t confirmed;
	struct load_write *writes;
	size_t n, cap;
	uint64_t counter;
	char *sql;
};

void load_create_table(const struct side *s, const char *table)
{
	struct side_link *link = link_dial(s);
	char sql[512];

	/* LONGTEXT holds what a text of the others does, nearly. */
	const char *text = s->kind == SIDE_MARIADB
				   ? "LONGTEXT CHARACTER SET utf8mb4"
				   : "TEXT";
	snprintf(sql, sizeof(sql),
		 "CREATE TABLE %s (id %s PRIMARY KEY, uid %s NOT NULL, "
		 "saw %s, n BIGINT NOT NULL, note %s)",
		 table, s->kind == SIDE_SQLITE ? "INTEGER" : "BIGINT", text,
		 text, text);
	if (s->kind == SIDE_SQLITE)
		link_must(link, "PRAGMA journal_mode=WAL");
	link_must(link, sql);
	side_hang_up(link);
	/* Texts may be stored apart, and a two-way sync wants rows whole. */
	link_want_whole_rows(s, table);
}

void load_add_types(const struct side *s, const char *table)
{
	static const char *const types[][5] = {
		[SIDE_SQLITE] = {"TEXT", "TEXT", "TEXT", "BOOLEAN", "TEXT"},
		[SIDE_POSTGRES] = {"NUMERIC(12,2)", "DATE", "TIMESTAMP(6)",
				   "BOOLEAN", "UUID"},
		[SIDE_MARIADB] = {"DECIMAL(12,2)", "DATE", "DATETIME(6)",
				  "BOOLEAN", "UUID"}};
	static const char *const names[] = {"amount", "day", "seen", "is_on",
					    "token"};
	struct side_link *link = link_dial(s);

	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
		const char *type = types[s->kind][i];
		if (s->is_mysql && strcmp(type, "UUID") == 0)
			type = "CHAR(36) CHARACTER SET ascii";
		link_mustf(link, "ALTER TABLE %s ADD COLUMN %s %s", table,
			   names[i], type);
	}
	side_hang_up(link);
}

void load_put_rows(const struct side *s, unsigned n)
{
	struct side_link *link = link_dial(s);

	for (unsigned i = 1; i <= n; i++)
		link_mustf(link,
			   "INSERT INTO item VALUES (%u,'init%u',NULL,0,NULL)",
			   i, i);
	side_hang_up(link);
}

void load_create_ballast(const struct side *s)
{
	link_once(s, "CREATE TABLE ballast (id BIGINT PRIMARY KEY, body TEXT)");
	link_want_whole_rows(s, "ballast");
}

void load_add_ballast(const struct side *s, int round)
{
	struct side_link *link = link_dial(s);

	for (int i = 0; i < LOAD_BALLAST_ROWS; i++)
		link_mustf(
			link,
			s->kind == SIDE_SQLITE
				? "INSERT INTO ballast VALUES (%d, hex(randomblob(%d)))"
				: "INSERT INTO ballast SELECT %d, "
				  "string_agg(md5(random()::text), '') "
				  "FROM generate_series(1, %d / 16)",
			round * LOAD_BALLAST_ROWS + i, LOAD_BALLAST_BYTES);
	side_hang_up(link);
}

/* -- one row --------------------------------------------------------------- */
__attribute__((format(printf, 2, 3))) static void form(struct load *l,
						       const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	int n = vsnprintf(l->sql, SQL_MAX, fmt, args);
	va_end(args);
	assert_in_range(n, 1, SQL_MAX - 1);
}

static int64_t draw_key(struct load *l)
{
	uint64_t n = rng_chance(&l->rng, 0.3) ? HOT_KEYS : l->plan.n_keys;

	return (int64_t)rng_below(&l->rng, n) + 1;
}

static void new_uid(struct load *l, char *uid, size_t cap)
{
	snprintf(uid, cap, "%s%llu", l->plan.prefix,
		 (unsigned long long)++l->counter);
}

static long long draw_unique(struct load *l)
{
	return (long long)(rng_u64(&l->rng) >> 8);
}

static int64_t wall_us(void)
{
	struct clock clock = clock_system();

	return clock_wall_us(&clock);
}

static struct load_write *next_write(struct load *l)
{
	if (l->n == l->cap) {
		l->cap = l->cap ? 2 * l->cap : 1024;
		l->writes = mem_grow(l->writes, l->cap * sizeof(*l->writes));
	}
	l->writes[l->n] = (struct load_write){0};
	return &l->writes[l->n];
}

/* saw: what the row held, and behind a blank what the writer made of it. */
static void note(struct load *l, int64_t key, const char *uid, const char *saw)
{
	struct load_write *w = next_write(l);

	w->key = key;
	snprintf(w->uid, sizeof(w->uid), "%s", uid);
	snprintf(w->saw, sizeof(w->saw), "%.*s", (int)strcspn(saw, " "), saw);
	l->n++;
}

/* Run what is formed; the only value of its only row, or nothing. */
static int ask(struct load *l, struct side_link *link, char out[64],
	       struct err *e)
{
	struct side_rows rows;
	int rc = side_query(link, l->sql, &rows, e);

	out[0] = '\0';
	if (rc)
		return rc;
	if (rows.n)
		snprintf(out, 64, "%s", rows.rows[0]);
	side_rows_free(&rows);
	return 0;
}

static int insert_row(struct load *l, struct side_link *link, int64_t key,
		      struct err *e)
{
	bool is_mariadb = l->plan.side->kind == SIDE_MARIADB;
	char uid[24], found[64], result[128] = " RETURNING id";

	new_uid(l, uid, sizeof(uid));
	if (l->plan.side->is_mysql)
		snprintf(result, sizeof(result),
			 ";SELECT id FROM %s WHERE id=%lld AND uid='%s'",
			 l->plan.table, (long long)key, uid);
	form(l,
	     "INSERT %sINTO %s (id,uid,saw,n,note) VALUES "
	     "(%lld,'%s','- %s',%lld,'new %s')%s%s",
	     is_mariadb ? "IGNORE " : "", l->plan.table, (long long)key, uid,
	     uid, draw_unique(l), uid,
	     is_mariadb ? "" : " ON CONFLICT (id) DO NOTHING", result);
	int rc = ask(l, link, found, e);
	if (rc == 0 && found[0])
		note(l, key, uid, "");
	return rc;
}

/* Digits that every system prints alike: none is a zero at the end. */
static void form_typed(struct load *l, char *out, size_t cap)
{
	unsigned n = (unsigned)rng_below(&l->rng, 1000000);

	out[0] = '\0';
	if (l->plan.is_typed)
		snprintf(out, cap,
			 ", amount='%s%u.%02u', day='%04u-02-28', "
			 "seen='%04u-12-31 23:59:59.%05u1', is_on=%s, "
			 "token='%08x-0000-4000-8000-0000000000%02x'",
			 n % 2 ? "-" : "", n, n % 100, 1000 + n % 8999,
			 1000 + n % 8999, n % 100000, n % 3 ? "true" : "false",
			 n, n % 256);
}

/* What it saw is what the row held at the very moment: the transaction itself
 * says so. to: the key that the row gets, or the one that it has. */
static int update_row(struct load *l, struct side_link *link, int64_t key,
		      int64_t to, struct err *e)
{
	/* MariaDB has no RETURNING there, and sets columns one by one. */
	bool is_mariadb = l->plan.side->kind == SIDE_MARIADB;
	const char *t = l->plan.table;
	char uid[24], saw[64], is_free[128] = "",
			       result[128] = " RETURNING saw";
	char typed[256];

	form_typed(l, typed, sizeof(typed));
	new_uid(l, uid, sizeof(uid));
	/* MySQL does not look into the table that it changes, save so. */
	if (to != key)
		snprintf(is_free, sizeof(is_free),
			 " AND NOT EXISTS (SELECT 1 FROM (SELECT id FROM %s "
			 "WHERE id=%lld LIMIT 1) there)",
			 t, (long long)to);
	if (is_mariadb)
		snprintf(result, sizeof(result),
			 ";SELECT saw FROM %s WHERE id=%lld AND uid='%s'", t,
			 (long long)to, uid);
	form(l,
	     "UPDATE %s SET saw=%suid%s' %s'%s, id=%lld, uid='%s', n=%lld, "
	     "note='note %s'%s WHERE id=%lld%s%s",
	     t, is_mariadb ? "CONCAT(" : "", is_mariadb ? "," : "||", uid,
	     is_mariadb ? ")" : "", (long long)to, uid, draw_unique(l), uid,
	     typed, (long long)key, is_free, result);
	int rc = ask(l, link, saw, e);
	if (rc || !saw[0])
		return rc;
	if (to != key)
		note(l, key, "", saw);
	note(l, to, uid, to == key ? saw : "");
	return 0;
}

static int delete_row(struct load *l, struct side_link *link, int64_t key,
		      struct err *e)
{
	char saw[64];

	if (l->plan.side->is_mysql)
		form(l,
		     "SELECT uid FROM %s WHERE id=%lld FOR UPDATE;"
		     "DELETE FROM %s WHERE id=%lld",
		     l->plan.table, (long long)key, l->plan.table,
		     (long long)key);
	else
		form(l, "DELETE FROM %s WHERE id=%lld RETURNING uid",
		     l->plan.table, (long long)key);
	int rc = ask(l, link, saw, e);
	if (rc == 0 && saw[0])
		note(l, key, "", saw);
	return rc;
}

static int churn_row(struct load *l, struct side_link *link, struct err *e)
{
	int64_t key = draw_key(l);
	unsigned dice = (unsigned)rng_below(&l->rng, 100);

	if (dice < 35)
		return insert_row(l, link, key, e);
	if (dice < 75)
		return update_row(l, link, key, key, e);
	if (dice < 90)
		return delete_row(l, link, key, e);
	return update_row(l, link, key, draw_key(l), e);
}

/* -- one transaction ------------------------------------------------------- */
static unsigned draw_rows(struct load *l)
{
	if (l->plan.kind == LOAD_REGISTER)
		return 1;
	/* Most transactions are small, some are not. */
	return rng_chance(&l->rng, 0.9)
		       ? (unsigned)rng_below(&l->rng, 4) + 1
		       : (unsigned)rng_below(&l->rng, TXN_ROWS_MAX) + 1;
}

static int run_rows(struct load *l, struct side_link *link, struct err *e)
{
	const char *begin =
		l->plan.side->kind == SIDE_SQLITE ? "BEGIN IMMEDIATE" : "BEGIN";
	int rc = side_run(link, begin, e);

	for (unsigned n = draw_rows(l); n > 0 && rc == 0; n--) {
		int64_t key = draw_key(l);
		rc = l->plan.kind == LOAD_REGISTER
			     ? update_row(l, link, key, key, e)
			     : churn_row(l, link, e);
	}
	return rc ? rc : side_run(link, "COMMIT", e);
}

/* What was rolled back never was. */
static int run_txn(struct load *l, struct side_link *link, struct err *e)
{
	int64_t from_us = wall_us();
	size_t first = l->n;
	int rc = run_rows(l, link, e);

	if (rc)
		l->n = first;
	int64_t to_us = wall_us();
	for (size_t i = first; i < l->n; i++) {
		l->writes[i].from_us = from_us;
		l->writes[i].to_us = to_us;
	}
	return rc;
}

static int run_append(struct load *l, struct side_link *link, struct err *e)
{
	struct load_write *w = next_write(l);

	new_uid(l, w->uid, sizeof(w->uid));
	w->key = l->plan.first_key + (int64_t)l->counter;
	form(l,
	     "INSERT INTO %s (id,uid,saw,n,note) VALUES (%lld,'%s',NULL,"
	     "0,'x')",
	     l->plan.table, (long long)w->key, w->uid);
	int rc = side_run(link, l->sql, e);
	w->is_unknown = rc == ERR_NETWORK;
	if (rc == 0 || rc == ERR_NETWORK)
		l->n++;
	return rc;
}

static int run_one(struct load *l, struct side_link *link, struct err *e)
{
	return l->plan.kind == LOAD_APPEND ? run_append(l, link, e)
					   : run_txn(l, link, e);
}

/* -- the thread ------------------------------------------------------------ */
static void pace(struct load *l)
{
	if (l->plan.per_second == 0)
		return;
	/* Exponential-like gaps: no rhythm. */
	uint64_t mean_ns = 1000000000ull / l->plan.per_second;
	struct timespec t = {.tv_nsec = (long)rng_below(&l->rng, 2 * mean_ns)};
	nanosleep(&t, NULL);
}

static struct side_link *try_link(const struct side *s)
{
	struct side_link *link = NULL;

	return side_open(s, &link, NULL) ? NULL : link;
}

static void *load_main(void *ctx)
{
	struct load *l = ctx;
	struct side_link *link = NULL;
	struct err e = {0};

	while (!atomic_load(&l->is_stopping)) {
		if (!link)
			link = try_link(l->plan.side);
		int rc = link ? run_one(l, link, &e) : ERR_NETWORK;
		if (rc == 0)
			atomic_fetch_add(&l->confirmed, 1);
		if (rc == ERR_NETWORK) {
			side_hang_up(link);
			link = NULL;
		}
		/* A statement of ours that is wrong would be a test of
		 * nothing. */
		if (rc == ERR_INVALID) {
			print_error("writer %s: %s\n", l->plan.prefix, e.text);
			abort();
		}
		pace(l);
	}
	side_hang_up(link);
	return NULL;
}

struct load *load_start(const struct load_spec *plan)
{
	struct load *l = mem_zero(1, sizeof(*l));

	l->plan = *plan;
	l->sql = mem_alloc(SQL_MAX);
	rng_init(&l->rng, plan->seed);
	assert_int_equal(pthread_create(&l->thread, NULL, load_main, l), 0);
	return l;
}

uint64_t load_confirmed(struct load *l)
{
	return atomic_load(&l->confirmed);
}

static uint64_t least_confirmed(struct load *const *list, size_t n)
{
	uint64_t least = UINT64_MAX;

	for (size_t i = 0; i < n; i++)
		if (load_confirmed(list[i]) < least)
			least = load_confirmed(list[i]);
	return least;
}

void load_await(struct load *const *list, size_t n, uint64_t wanted)
{
	const struct timespec nap = {.tv_nsec = 20000000};
	uint64_t least = 0, before = 0;

	for (int i = 0; least < wanted; i++) {
		least = least_confirmed(list, n);
		if (least > before)
			i = 0;
		before = least;
		if (i > STILL_MS / 20)
			fail_msg("a writer stands still behind %llu",
				 (unsigned long long)least);
		nanosleep(&nap, NULL);
	}
}

void load_stop(struct load **list, size_t n)
{
	for (size_t i = 0; i < n; i++)
		atomic_store(&list[i]->is_stopping, true);
	for (size_t i = 0; i < n; i++)
		assert_int_equal(pthread_join(list[i]->thread, NULL), 0);
}

void load_run(const struct side *const *sides, size_t n_sides,
	      struct load_spec spec, uint64_t wanted, struct load **list)
{
	static const char *const prefixes[] = {"a0-", "a1-", "b0-",
					       "b1-", "c0-", "c1-"};
	const size_t n = 2 * n_sides;

	assert_true(n <= sizeof prefixes / sizeof *prefixes);
	for (size_t i = 0; i < n; i++, spec.seed++) {
		spec.side = sides[i / 2];
		spec.prefix = prefixes[i];
		list[i] = load_start(&spec);
	}
	load_await(list, n, wanted);
	load_stop(list, n);
}

void load_free(struct load **list, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		free(list[i]->writes);
		free(list[i]->sql);
		free(list[i]);
	}
}

const struct load_write *load_writes(const struct load *l, size_t *n)
{
	*n = l->n;
	return l->writes;
}
