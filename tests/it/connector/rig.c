#include "tests/it/connector/rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/connector.h"

static const char cluster[] = "0123456789abcdef0123456789abcdef";

void rig_must(int error, const struct err *e)
{
	if (error)
		fail_msg("%s: %s", err_name(error), e->text);
}

int64_t rig_now_ms(void)
{
	struct clock clock = clock_system();

	return clock_mono_us(&clock) / 1000;
}

void rig_option(struct rig *r, const char *name, const char *value)
{
	size_t n = r->connection.n_options++;

	synod__definition__option__init(&r->options[n]);
	r->options[n].name = arena_strdup(&r->arena, name);
	r->options[n].value = arena_strdup(&r->arena, value);
	r->option_list[n] = &r->options[n];
}

void rig_open(struct rig *r, const char *database)
{
	static unsigned n_unnamed;

	*r = (struct rig){.is_unnamed = !database};
	arena_init(&r->arena, 65536);
	if (database)
		snprintf(r->database, sizeof r->database, "%s", database);
	else
		snprintf(r->database, sizeof r->database, "d%u", ++n_unnamed);
	synod__definition__connection__init(&r->connection);
	r->connection.id = 1;
	r->connection.name = r->database;
	r->connection.options = r->option_list;
	r->target = (struct connector_target){.connection = &r->connection,
					      .cluster = cluster};
	rig_kind.open(r);
}

void rig_close(struct rig *r)
{
	rig_stop(r);
	rig_clear(r);
	value_buf_free(&r->position);
	value_buf_free(&r->kept);
	value_buf_free(&r->writers);
	if (rig_kind.close)
		rig_kind.close(r);
	arena_free(&r->arena);
}

int rig_tear_down(void **state)
{
	rig_kind.end();
	return 0;
}

/* -- statements ------------------------------------------------------------ */
void rig_answer_add(struct rig_answer *a, int column, const char *value)
{
	if (column || a->n_rows)
		value_buf_put(&a->text, column ? "=" : ",", 1);
	else
		a->first_len = strlen(value);
	a->n_rows += column == 0;
	value_buf_put(&a->text, value, strlen(value));
}

/* One word or phrase in the kind's own; how long it was, or 0. */
static int translate_one(const struct rig_word *words, const char *sql,
			 FILE *out)
{
	const char *form = rig_kind.numbers();
	char first[16], last[16];
	int n = 0;

	if (form && strncmp(sql, "seq_", 4) == 0 &&
	    sscanf(sql, "seq_%15[0-9]_to_%15[0-9]%n", first, last, &n) == 2) {
		const char *a = strstr(form, "FIRST"),
			   *b = strstr(form, "LAST");
		fprintf(out, "%.*s%s%.*s%s%s", (int)(a - form), form, first,
			(int)(b - a - 5), a + 5, last, b + 4);
		return n;
	}
	for (; words && words->from; words++)
		if (strncmp(sql, words->from, strlen(words->from)) == 0) {
			fputs(words->to, out);
			return (int)strlen(words->from);
		}
	return 0;
}

/* The answer stays until the next call. */
static struct rig_answer *ask(struct rig *r, void *session, const char *sql)
{
	static struct rig_answer answer;
	const struct rig_word *words = rig_kind.words(r);
	char *said = NULL;
	size_t len;

	FILE *out = open_memstream(&said, &len);
	assert_non_null(out);
	while (*sql) {
		int n = translate_one(words, sql, out);
		if (n == 0)
			fputc(*sql, out);
		sql += n ? n : 1;
	}
	fclose(out);
	answer.text.len = answer.n_rows = 0;
	void *own = session ? NULL : rig_kind.dial(r);
	if (!rig_kind.ask(own ? own : session, said, &answer))
		fail_msg("%s: %s", said, answer.why);
	if (own)
		rig_kind.hang_up(own);
	free(said);
	value_buf_put(&answer.text, "", 1);
	return &answer;
}

void rig_run_in(struct rig *r, void *session, const char *sql)
{
	ask(r, session, sql);
}

void rig_run(struct rig *r, const char *sql)
{
	ask(r, NULL, sql);
}

const char *rig_text(struct rig *r, const char *sql)
{
	static char text[4096];
	const struct rig_answer *a = ask(r, NULL, sql);

	if (a->n_rows == 0)
		fail_msg("no row: %s", sql);
	snprintf(text, sizeof text, "%.*s", (int)a->first_len,
		 (const char *)a->text.data);
	return text;
}

const char *rig_rows(struct rig *r, const char *sql)
{
	return (const char *)ask(r, NULL, sql)->text.data;
}

/* -- tables ---------------------------------------------------------------- */
Synod__Definition__Field *rig_field(struct rig *r,
				    const struct connector_column *c)
{
	Synod__Definition__Field *f = arena_alloc(&r->arena, sizeof *f);

	synod__definition__field__init(f);
	f->name = arena_strdup(&r->arena, c->name);
	f->type = (uint32_t)c->type;
	f->native = arena_strdup(&r->arena, c->native);
	f->is_key = c->is_key;
	f->is_nullable = c->is_nullable;
	return f;
}

/* Key fields first, generated columns left out: as a plan does. */
struct connector_table *rig_plan(struct rig *r, uint32_t id, const char *name,
				 bool wants_load)
{
	struct connector_schema schema;
	struct err e;

	rig_must(rig_kind.connector->describe(&r->target, name, &r->arena,
					      &schema, &e),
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
			t->fields[t->n_fields++] = rig_field(r, c);
			s->columns[s->n_columns++] =
				arena_strdup(&r->arena, c->name);
		}
	assert_true(r->n_tables < RIG_TABLES);
	struct connector_table *out = &r->tables[r->n_tables++];
	*out = (struct connector_table){
		.table = t, .side = s, .wants_load = wants_load};
	return out;
}

struct connector_table *rig_open_with(struct rig *r, const char *database,
				      const char *sql)
{
	rig_open(r, database);
	rig_run(r, sql);
	return rig_plan(r, 1, "t", false);
}

Synod__Definition__Side *rig_side(const struct connector_table *t)
{
	return (Synod__Definition__Side *)(uintptr_t)t->side;
}

struct bytes rig_key(struct rig *r, int64_t id)
{
	const struct value v = {
		.state = VALUE_SET, .type = VALUE_INT64, .i64 = id};
	struct value_buf buf = {0};

	change_key(&buf, &v, 1);
	struct bytes key = {arena_copy(&r->arena, buf.data, buf.len), buf.len};
	value_buf_free(&buf);
	return key;
}

static const struct connector_table *table_of(struct rig *r, uint32_t id)
{
	for (size_t i = 0; i < r->n_tables; i++)
		if (r->tables[i].table->id == id)
			return &r->tables[i];
	fail_msg("no table %u", id);
	return NULL;
}

void rig_group(struct rig *r, struct bytes changes, bool is_authority,
	       struct rig_group *out)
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
			const struct connector_table *t =
				table_of(r, c.table_id);
			struct value *values = arena_zero(
				&r->arena, t->table->n_fields + c.n_values + 1,
				sizeof *values);
			assert_int_equal(change_values(&c, values), 0);
			rows[n] = (struct apply_row){.table = t,
						     .ordinal = (uint32_t)n,
						     .change = c,
						     .values = values,
						     .is_authority =
							     is_authority};
			n++;
		}
	}
	*out = (struct rig_group){.rows = rows};
	out->group.rows = rows;
	out->group.n = n;
}

/* -- preflight ------------------------------------------------------------- */
static bool is_about_replica_mode(const struct connector_finding *f)
{
	struct foreign_key_fact key;

	return (f->labels & FINDING_IF_REPLICA) ||
	       (f->fact && !foreign_key_fact_read(f->fact, &key));
}

void rig_drop_replica_findings(struct connector_findings *f)
{
	size_t n = 0;

	for (size_t i = 0; i < f->n; i++)
		if (!is_about_replica_mode(&f->list[i]))
			f->list[n++] = f->list[i];
	f->n = n;
}

size_t rig_preflight(struct rig *r)
{
	struct err e;
	size_t n = 0;

	r->findings = (struct connector_findings){.arena = &r->arena};
	rig_must(rig_kind.connector->check(&r->target, r->tables, r->n_tables,
					   &r->findings, &e),
		 &e);
	rig_drop_replica_findings(&r->findings);
	for (size_t i = 0; i < r->findings.n; i++)
		n += r->findings.list[i].is_fatal;
	return n;
}

const struct connector_finding *rig_said(const struct rig *r, const char *part)
{
	for (size_t i = 0; i < r->findings.n; i++)
		if (strstr(r->findings.list[i].text, part))
			return &r->findings.list[i];
	return NULL;
}

const struct connector_finding *rig_finding(const struct rig *r,
					    const char *part)
{
	const struct connector_finding *f = rig_said(r, part);

	if (f)
		return f;
	for (size_t i = 0; i < r->findings.n; i++)
		print_message("said: %s\n", r->findings.list[i].text);
	fail_msg("nobody says: %s", part);
	abort();
}
