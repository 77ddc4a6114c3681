#include "tests/it/sync/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/clock.h"
#include "connectors/mysql/flavour.h"
#include "tests/unit/proto/told.h"

static struct my_server *shared;
static const char cluster[] = "0123456789abcdef0123456789abcdef";

static void must(int error, const struct err *e)
{
	if (error)
		fail_msg("%s: %s", err_name(error), e->text);
}

struct my_server *mysql_rig_server(const char *conf)
{
	struct err e;

	if (!shared)
		must(my_server_open(&shared, conf, &e), &e);
	return shared;
}

void mysql_rig_end(void)
{
	my_server_close(shared);
	shared = NULL;
}

void mysql_rig_option(struct mysql_rig *r, const char *name, const char *value)
{
	size_t n = r->connection.n_options++;

	synod__definition__option__init(&r->options[n]);
	r->options[n].name = arena_strdup(&r->arena, name);
	r->options[n].value = arena_strdup(&r->arena, value);
	r->option_list[n] = &r->options[n];
}

/* What MySQL calls otherwise, and what only newer ones do. */
static const struct {
	const char *from, *to;
	bool is_old;
} renamed[] = {
	{"set skip_replication = 1", "set @synod_applies = 1", true},
	{" compressed", "", true},
	{"k uuid ", "k char(36) character set ascii ", true},
	{"k inet6 ", "k varchar(45) character set ascii ", true},
	{" uuid,", " char(36) character set ascii,", true},
	{" inet4,", " varchar(15),", true},
	{" inet6,", " varchar(45),", true},
	{"utf8mb4_nopad_bin", "utf8mb4_0900_bin", true},
	{"latin1_nopad_bin", "latin1_bin", true},
	{"show master status", "show binary log status", false},
	{"reset master", "reset binary logs and gtids", false},
};

unsigned mysql_rig_mysql(struct my_server *server)
{
	static char version[MY_SERVER_TEXT_MAX];
	struct err e;

	if (!my_server_is_mysql())
		return 0;
	if (!version[0])
		must(my_server_text(server, NULL, "select version()", version,
				    &e),
		     &e);
	return my_flavour_of(version).version;
}

/* One word or phrase of MariaDB in MySQL's; how long it was, or 0. */
static int translate_one(const char *sql, bool is_new, FILE *out)
{
	unsigned from, to;
	int n = 0;

	/* A table of numbers, seq_1_to_100. */
	if (sscanf(sql, "seq_%u_to_%u%n", &from, &to, &n) == 2) {
		fprintf(out,
			"(with recursive s(seq) as (select %u union all select "
			"seq + 1 from s where seq < %u) select seq from s) q",
			from, to);
		return n;
	}
	for (size_t i = 0; i < sizeof renamed / sizeof *renamed; i++)
		if ((is_new || renamed[i].is_old) &&
		    strncmp(sql, renamed[i].from, strlen(renamed[i].from)) ==
			    0) {
			fputs(renamed[i].to, out);
			return (int)strlen(renamed[i].from);
		}
	return 0;
}

/* The tests speak MariaDB. Free it. */
static char *translate(struct mysql_rig *r, const char *sql)
{
	bool is_new = mysql_rig_mysql(r->server) >= 80100;
	char *text = NULL;
	size_t len;

	FILE *out = open_memstream(&text, &len);
	assert_non_null(out);
	while (*sql) {
		int n = my_server_is_mysql() ? translate_one(sql, is_new, out)
					     : 0;
		if (n == 0)
			fputc(*sql, out);
		sql += n ? n : 1;
	}
	fclose(out);
	return text;
}

void mysql_rig_run(struct mysql_rig *r, const char *sql)
{
	struct err e;
	char *said = translate(r, sql);

	must(my_server_run(r->server, r->database, said, &e), &e);
	free(said);
}

const char *mysql_rig_text(struct mysql_rig *r, const char *sql)
{
	static char text[MY_SERVER_TEXT_MAX];
	struct err e;
	char *said = translate(r, sql);

	must(my_server_text(r->server, r->database, said, text, &e), &e);
	free(said);
	return text;
}

static void make_account(struct mysql_rig *r)
{
	char sql[512];
	struct err e;

	snprintf(
		sql, sizeof sql,
		"create database %s character set utf8mb4; create user "
		"%s@'%%' identified by 'secret'; grant all on %s.* to %s@'%%'; "
		"grant replication slave, %s on *.* to %s@'%%'",
		r->database, r->user, r->database, r->user,
		my_server_is_mysql() ? "replication client" : "binlog monitor",
		r->user);
	must(my_server_run(r->server, NULL, sql, &e), &e);
}

void mysql_rig_open(struct mysql_rig *r, const char *database)
{
	*r = (struct mysql_rig){.server = mysql_rig_server(NULL)};
	arena_init(&r->arena, 65536);
	snprintf(r->database, sizeof r->database, "%s", database);
	snprintf(r->user, sizeof r->user, "u_%s", database);
	snprintf(r->port, sizeof r->port, "%u", my_server_port(r->server));
	make_account(r);
	synod__definition__connection__init(&r->connection);
	r->connection.id = 1;
	r->connection.name = r->database;
	r->connection.type = arena_strdup(
		&r->arena, my_server_is_mysql() ? "mysql" : "mariadb");
	r->connection.options = r->option_list;
	mysql_rig_option(r, "host", my_server_host(r->server));
	mysql_rig_option(r, "port", r->port);
	mysql_rig_option(r, "database", r->database);
	mysql_rig_option(r, "user", r->user);
	mysql_rig_option(r, "password", "secret");
	r->target = (struct connector_target){.connection = &r->connection,
					      .cluster = cluster};
}

void mysql_rig_close(struct mysql_rig *r)
{
	mysql_rig_stop(r);
	mysql_rig_clear(r);
	value_buf_free(&r->position);
	arena_free(&r->arena);
}

static Synod__Definition__Field *field_of(struct mysql_rig *r,
					  const struct connector_column *c)
{
	Synod__Definition__Field *f = arena_alloc(&r->arena, sizeof *f);

	synod__definition__field__init(f);
	f->type = (uint32_t)c->type;
	f->native = arena_strdup(&r->arena, c->native);
	f->is_key = c->is_key;
	f->is_nullable = c->is_nullable;
	return f;
}

/* Key fields first, generated columns left out: as a plan does. */
struct connector_table *mysql_rig_plan(struct mysql_rig *r, uint32_t id,
				       const char *name, bool wants_load)
{
	struct connector_schema schema;
	struct err e;

	must(connector_mariadb.describe(&r->target, name, &r->arena, &schema,
					&e),
	     &e);
	Synod__Definition__Table *t = arena_alloc(&r->arena, sizeof *t);
	Synod__Definition__Side *s = arena_alloc(&r->arena, sizeof *s);
	synod__definition__table__init(t);
	synod__definition__side__init(s);
	t->id = id;
	t->name = s->table = arena_strdup(&r->arena, schema.table);
	t->fields = arena_alloc(&r->arena, schema.n * sizeof *t->fields);
	s->columns = arena_alloc(&r->arena, schema.n * sizeof *s->columns);
	s->connection_id = r->connection.id;
	s->is_source = s->is_target = true;
	for (int round = 0; round < 2; round++)
		for (size_t i = 0; i < schema.n; i++) {
			const struct connector_column *c = &schema.columns[i];
			if (c->is_generated || c->is_key != (round == 0))
				continue;
			t->fields[t->n_fields++] = field_of(r, c);
			s->columns[s->n_columns++] =
				arena_strdup(&r->arena, c->name);
		}
	assert_true(r->n_tables < MYSQL_RIG_TABLES);
	struct connector_table *out = &r->tables[r->n_tables++];
	*out = (struct connector_table){
		.table = t, .side = s, .wants_load = wants_load};
	return out;
}

/* -- capture ---------------------------------------------------------------
 */
int mysql_rig_try_start(struct mysql_rig *r, uint64_t epoch, struct err *e)
{
	const struct capture_setup setup = {.target = r->target,
					    .tables = r->tables,
					    .n_tables = r->n_tables,
					    .task_id = 1,
					    .epoch = epoch,
					    .level = r->level};
	struct bytes position = {r->position.data, r->position.len};

	mysql_rig_stop(r);
	int error = connector_mariadb.capture.open(&setup, &r->capture, e);
	if (error)
		return error;
	return connector_mariadb.capture.start(r->capture, position, e);
}

void mysql_rig_start(struct mysql_rig *r, uint64_t epoch)
{
	struct err e;

	must(mysql_rig_try_start(r, epoch, &e), &e);
}

void mysql_rig_stop(struct mysql_rig *r)
{
	connector_mariadb.capture.close(r->capture);
	r->capture = NULL;
}

static void add_text(char *line, size_t cap, const char *text)
{
	size_t len = strlen(line);

	snprintf(line + len, cap - len, "%s", text);
}

static void add_values(char *line, size_t cap, const struct value *values,
		       int n)
{
	char text[256];

	for (int i = 0; i < n; i++) {
		static const char *const states[] = {"absent", "unchanged",
						     "null"};
		if (values[i].state == VALUE_SET)
			value_print(&values[i], text, sizeof text);
		else
			snprintf(text, sizeof text, "%s",
				 states[values[i].state]);
		add_text(line, cap, i ? "," : "");
		add_text(line, cap, text);
	}
}

static void add_change(char *line, size_t cap, const struct change *c)
{
	struct value values[64];
	char head[64], told[512];

	snprintf(head, sizeof head, " %s %u ", change_op_name(c->op),
		 c->table_id);
	add_text(line, cap, head);
	if (c->op == CHANGE_MOVE) {
		int n = change_key_values(c->old_key, values, 64);
		add_values(line, cap, values, n);
		add_text(line, cap, " to ");
	}
	if (c->n_values) {
		assert_int_equal(change_values(c, values), 0);
		add_values(line, cap, values, (int)c->n_values);
	} else {
		add_values(line, cap, values,
			   change_key_values(c->key, values, 64));
	}
	add_text(line, cap, told_text(c, told, sizeof told));
}

static void add_line(struct mysql_rig *r, const char *line)
{
	size_t len = r->lines ? strlen(r->lines) : 0;

	r->lines = mem_grow(r->lines, len + strlen(line) + 2);
	snprintf(r->lines + len, strlen(line) + 2, "%s\n", line);
	r->n_lines++;
}

static int render(struct mysql_rig *r, struct bytes changes)
{
	static const char *const kinds[] = {"?",    "local", "echo",   "load",
					    "part", "heal",  "restore"};
	static char line[1 << 20];
	struct change_reader reader;
	struct change_txn txn;
	struct change c;
	int n = 0;

	change_reader_init(&reader, changes);
	for (; change_next_txn(&reader, &txn) == 1; n++) {
		snprintf(line, sizeof line, "%s", kinds[txn.kind]);
		if (txn.kind == TXN_ECHO)
			snprintf(line, sizeof line, "echo %u %llu", txn.task_id,
				 (unsigned long long)txn.applied_index);
		while (change_next(&reader, &c) == 1)
			add_change(line, sizeof line, &c);
		add_line(r, line);
	}
	assert_int_equal(change_check(changes), 0);
	return n;
}

int mysql_rig_poll(struct mysql_rig *r, size_t bytes_max, int wait_ms,
		   struct err *e)
{
	struct change_writer w;
	struct value_buf position = {0};

	change_writer_init(&w);
	w.tells_unread = true;
	int error = connector_mariadb.capture.poll(r->capture, bytes_max,
						   wait_ms, &w, &position, e);
	int n = 0;
	if (!error)
		n = render(r, (struct bytes){w.buf.data, w.buf.len});
	if (!error && w.buf.len)
		assert_true(position.len > 0);
	if (!error && position.len) {
		value_buf_free(&r->position);
		r->position = position;
	} else {
		value_buf_free(&position);
	}
	change_writer_free(&w);
	return error ? error : n;
}

static void poll_once(struct mysql_rig *r)
{
	struct err e;

	int n = mysql_rig_poll(r, MYSQL_RIG_BATCH, 20, &e);
	if (n < 0)
		must(n, &e);
	must(connector_mariadb.capture.confirm(
		     r->capture,
		     (struct bytes){r->position.data, r->position.len}, &e),
	     &e);
}

void mysql_rig_wait(struct mysql_rig *r, size_t n_lines)
{
	struct clock clock = clock_system();
	int64_t end_us =
		clock_mono_us(&clock) + MYSQL_RIG_WAIT_MS * INT64_C(1000);

	while (r->n_lines < n_lines) {
		if (clock_mono_us(&clock) > end_us)
			fail_msg("%zu of %zu lines came: %s", r->n_lines,
				 n_lines, r->lines ? r->lines : "");
		poll_once(r);
	}
}

void mysql_rig_expect(struct mysql_rig *r, const char *lines)
{
	size_t n = 0;

	for (const char *at = lines; *at; at++)
		n += *at == '\n';
	mysql_rig_wait(r, n);
	assert_string_equal(r->lines ? r->lines : "", lines);
	mysql_rig_clear(r);
}

void mysql_rig_clear(struct mysql_rig *r)
{
	free(r->lines);
	r->lines = NULL;
	r->n_lines = 0;
}

/* -- gaps -------------------------------------------------------------------
 */
void mysql_rig_await_gap(struct mysql_rig *r, const char *text)
{
	struct err e = {0};
	int n = 0;

	for (int i = 0; n >= 0 && i < 200; i++)
		n = mysql_rig_poll(r, MYSQL_RIG_BATCH, 50, &e);
	if (n != ERR_GAP || !strstr(e.text, text))
		fail_msg("%s: %s instead of %s", err_name(n), e.text, text);
}

void mysql_rig_expect_gap(struct mysql_rig *r, uint64_t epoch, const char *text)
{
	struct err e = {0};

	int error = mysql_rig_try_start(r, epoch, &e);
	if (!error)
		mysql_rig_await_gap(r, text);
	else if (error != ERR_GAP || !strstr(e.text, text))
		fail_msg("%s: %s instead of %s", err_name(error), e.text, text);
}

int mysql_rig_try_leave_gap(struct mysql_rig *r, bool *is_restore,
			    struct err *e)
{
	struct value_buf to = {0};

	int error = connector_mariadb.capture.leave_gap(
		r->capture, (struct bytes){r->position.data, r->position.len},
		&to, is_restore, e);
	if (error) {
		value_buf_free(&to);
		return error;
	}
	value_buf_free(&r->position);
	r->position = to;
	return 0;
}

bool mysql_rig_leave_gap(struct mysql_rig *r, uint64_t epoch)
{
	bool is_restore;
	struct err e;

	must(mysql_rig_try_leave_gap(r, &is_restore, &e), &e);
	mysql_rig_start(r, epoch);
	return is_restore;
}

size_t mysql_rig_healing(struct mysql_rig *r)
{
	struct capture_healing list[MYSQL_RIG_TABLES];

	return connector_mariadb.capture.healing(r->capture, list,
						 MYSQL_RIG_TABLES);
}

void mysql_rig_probe(struct mysql_rig *r, uint32_t table_id, const int64_t *ids,
		     size_t n, bool is_last)
{
	struct value_buf bufs[8] = {{0}};
	struct bytes keys[8] = {{0}};
	struct err e;

	for (size_t i = 0; i < n; i++) {
		const struct value id = {
			.state = VALUE_SET, .type = VALUE_INT64, .i64 = ids[i]};
		change_key(&bufs[i], &id, 1);
		keys[i] = (struct bytes){bufs[i].data, bufs[i].len};
	}
	const struct capture_probe probe = {
		.table_id = table_id, .keys = keys, .n = n, .is_last = is_last};
	must(connector_mariadb.capture.probe(r->capture, &probe, &e), &e);
	for (size_t i = 0; i < n; i++)
		value_buf_free(&bufs[i]);
}

void mysql_rig_await_loaded(struct mysql_rig *r)
{
	struct capture_figures f = {.n_tables_loading = 1};

	while (f.n_tables_loading) {
		poll_once(r);
		connector_mariadb.capture.figures(r->capture, &f);
	}
}

/* -- apply -----------------------------------------------------------------
 */
static const struct connector_table *table_of(struct mysql_rig *r, uint32_t id)
{
	for (size_t i = 0; i < r->n_tables; i++)
		if (r->tables[i].table->id == id)
			return &r->tables[i];
	fail_msg("no table %u", id);
	return NULL;
}

void mysql_rig_group(struct mysql_rig *r, struct bytes changes,
		     bool is_authority, struct mysql_rig_group *out)
{
	struct change_reader reader;
	struct change_txn txn;
	struct change c;
	size_t n = 0, cap = 16;

	struct apply_row *rows = mem_alloc(cap * sizeof *rows);
	change_reader_init(&reader, changes);
	while (change_next_txn(&reader, &txn) == 1) {
		while (change_next(&reader, &c) == 1) {
			if (n == cap)
				rows = mem_grow(rows,
						(cap *= 2) * sizeof *rows);
			struct value *values = arena_alloc(
				&r->arena, (c.n_values + 1) * sizeof *values);
			assert_int_equal(change_values(&c, values), 0);
			rows[n] = (struct apply_row){
				.table = table_of(r, c.table_id),
				.ordinal = (uint32_t)n,
				.change = c,
				.values = values,
				.is_authority = is_authority};
			n++;
		}
	}
	*out = (struct mysql_rig_group){.rows = rows};
	out->group.rows = rows;
	out->group.n = n;
}
