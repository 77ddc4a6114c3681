/* Schema changes for the targets that publish them (connectors/common/stream/
 * describe.h): each table as it is when its capture begins, and then the
 * statements of the binlog that name it. The columns are not derived from a
 * statement, but read from the server when the statement is captured. */
#include <stdlib.h>
#include <string.h>

#include "connectors/common/stream/describe.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/sql.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"

/* position_table.described. Statements about a stale table were missed. */
enum { DESCRIBED_CURRENT = 1, DESCRIBED_STALE = 2 };

/* One change under construction. Its texts live in the arena. */
struct ddl_report {
	struct capture_handle *h;
	struct arena arena;
	Synod__Ddl__Place place;
	Synod__Ddl__Change change;
	size_t len; /* of all that were reported */
};

static void report_open(struct ddl_report *r, struct capture_handle *h)
{
	*r = (struct ddl_report){.h = h};
	arena_init(&r->arena, 4096);
	synod__ddl__place__init(&r->place);
}

static char *copy_text(struct ddl_report *r, struct bytes text)
{
	return arena_text(&r->arena, text.len ? (const char *)text.data : "",
			  text.len);
}

static void report_begin(struct ddl_report *r, Synod__Ddl__Change__Type type,
			 uint32_t table_id, const struct table_name *name)
{
	synod__ddl__change__init(&r->change);
	r->change.type = type;
	r->change.table_id = table_id;
	r->change.database = arena_strdup(&r->arena, name->database);
	r->change.table = arena_strdup(&r->arena, name->name);
	r->change.place = &r->place;
}

static void report_end(struct ddl_report *r, struct bytes statement)
{
	r->change.statement = codec_lend(statement);
	r->len += describe_report(&r->h->setup, &r->change);
}

/* -- columns --------------------------------------------------------------- */
/* `created` is the table's SHOW CREATE TABLE. */
static void add_columns(struct ddl_report *r, const struct my_schema_table *t,
			const char *created)
{
	static const char label[] = " DEFAULT CHARSET=";
	const char *options = strstr(created, "\n)");
	const char *charset = options ? strstr(options, label) : NULL;
	Synod__Ddl__Change *c = &r->change;

	if (charset) {
		charset += sizeof label - 1;
		c->charset =
			arena_text(&r->arena, charset, strcspn(charset, " \n"));
	}
	c->n_columns = t->n;
	c->columns =
		arena_zero(&r->arena, t->n + 1, sizeof(Synod__Ddl__Column *));
	for (size_t i = 0; i < t->n; i++) {
		const struct my_schema_column *from = &t->columns[i];
		Synod__Ddl__Column *to = arena_alloc(&r->arena, sizeof *to);

		synod__ddl__column__init(to);
		to->name = arena_strdup(&r->arena, from->name);
		to->native = arena_strdup(&r->arena, from->text_native
							     ? from->text_native
							     : from->native);
		if (from->preset)
			to->preset = arena_strdup(&r->arena, from->preset);
		to->is_nullable = from->is_nullable;
		to->key_place =
			t->key && t->key->is_primary ? from->key_place : 0;
		to->is_auto = from->is_auto;
		c->columns[i] = to;
	}
}

/* Adds the columns of the table that the change names, and returns the
 * statement that would create it. A table that is gone or inaccessible by now
 * has neither. SHOW CREATE TABLE comes first because it waits for an ALTER that
 * is in the binlog but not yet in information_schema. */
static int read_table(struct ddl_report *r, struct bytes *created,
		      struct err *e)
{
	struct capture_handle *h = r->h;
	struct my_schema_table t = {.database = r->change.database,
				    .name = r->change.table};
	struct value_buf text = {0};
	int rc = my_capture_side(h, e);

	if (rc)
		return rc;
	rc = my_schema_statement(&h->side, &t, &text, e);
	if (rc == 0)
		rc = my_schema_read(&h->side,
				    my_sql_path(&r->arena, t.database, t.name),
				    &r->arena, &t, e);
	*created = (struct bytes){0};
	if (rc == 0) {
		*created = bytes_of_text(copy_text(r, value_buf_view(&text)));
		add_columns(r, &t, (const char *)created->data);
	}
	value_buf_free(&text);
	return rc == ERR_NOTFOUND || rc == ERR_SCHEMA || rc == ERR_PERMISSION
		       ? 0
		       : rc;
}

/* -- when capture begins --------------------------------------------------- */
static int compare_names(const void *a, const void *b)
{
	const struct table_name *x = *(const struct table_name *const *)a;
	const struct table_name *y = *(const struct table_name *const *)b;
	const int order = strcmp(x->database, y->database);

	return order ? order : strcmp(x->name, y->name);
}

void my_capture_ddl_start(struct capture_handle *h)
{
	struct capture_ddl *d = &h->ddl;

	*d = (struct capture_ddl){
		.is_first = true,
		.pending = arena_zero(&h->schema_arena, h->setup.n_tables + 1,
				      sizeof(struct table_name *))};
	for (size_t i = 0; i < h->at.tables.n; i++) {
		struct position_table *at = &h->at.tables.list[i];
		const size_t k = align_place(&h->setup, at->id);
		const bool is_captured = k < h->setup.n_tables;

		d->is_first &= !at->described;
		if (is_captured && !describe_is_wanted(&h->setup.tables[k]))
			at->described = 0;
		else if (is_captured && at->described != DESCRIBED_CURRENT)
			d->pending[d->n++] = &h->names[k];
	}
	qsort((void *)d->pending, d->n, sizeof(struct table_name *),
	      compare_names);
}

void my_capture_ddl_miss(struct position_tables *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->list[i].described)
			p->list[i].described = DESCRIBED_STALE;
}

static uint32_t id_of(const struct capture_handle *h,
		      const struct table_name *name)
{
	return h->setup.tables[name - h->names].table->id;
}

static void end_snapshot_report(struct ddl_report *r, struct bytes statement)
{
	r->change.is_snapshot = r->change.is_leading = true;
	report_end(r, statement);
}

static void report_of_database(struct ddl_report *r, const char *database,
			       const char *statement)
{
	report_begin(r, SYNOD__DDL__CHANGE__TYPE__DATABASE, 0,
		     &(struct table_name){.database = database, .name = ""});
	end_snapshot_report(r, bytes_of_text(statement));
}

/* Like Debezium's, the first snapshot is a script that can be run again. */
static int report_server(struct ddl_report *r, struct err *e)
{
	struct capture_handle *h = r->h;
	char text[CONNECTOR_TEXT_MAX];
	const int rc = my_session_text(
		&h->side,
		"SELECT CONCAT('SET character_set_server=', "
		"@@character_set_server, ', collation_server=', "
		"@@collation_server)",
		text, sizeof text, e);

	if (rc)
		return rc;
	report_of_database(r, "", text);
	for (size_t i = 0; i < h->ddl.n; i++) {
		const struct table_name *name = h->ddl.pending[i];

		report_begin(r, SYNOD__DDL__CHANGE__TYPE__DROP, id_of(h, name),
			     name);
		end_snapshot_report(
			r, bytes_of_text(my_sql_print(
				   &r->arena, "DROP TABLE IF EXISTS {%s.%s}",
				   name->database, name->name)));
	}
	return 0;
}

static int report_database(struct ddl_report *r, const char *name,
			   struct err *e)
{
	struct arena *arena = &r->arena;
	char settings[CONNECTOR_TEXT_MAX];
	const int rc = my_session_text(
		&r->h->side,
		my_sql_print(
			arena,
			"SELECT COALESCE(MAX(CONCAT(' CHARSET ', default_character_set_name, "
			"' COLLATE ', default_collation_name)), '') "
			"FROM information_schema.schemata "
			"WHERE schema_name = {'%s'}",
			name),
		settings, sizeof settings, e);

	if (rc)
		return rc;
	report_of_database(
		r, name,
		my_sql_print(arena, "DROP DATABASE IF EXISTS {%s}", name));
	report_of_database(
		r, name,
		my_sql_print(arena, "CREATE DATABASE {%s}%s", name, settings));
	report_of_database(r, name, my_sql_print(arena, "USE {%s}", name));
	return 0;
}

static int report_pending(struct ddl_report *r, struct err *e)
{
	struct capture_handle *h = r->h;
	struct capture_ddl *d = &h->ddl;
	const struct table_name *name = d->pending[d->next];
	struct bytes created;
	int rc = my_capture_side(h, e);

	if (rc == 0 && d->is_first && d->next == 0)
		rc = report_server(r, e);
	if (rc == 0 && d->is_first &&
	    (d->next == 0 ||
	     strcmp(d->pending[d->next - 1]->database, name->database) != 0))
		rc = report_database(r, name->database, e);
	if (rc)
		return rc;
	report_begin(r, SYNOD__DDL__CHANGE__TYPE__CREATE, id_of(h, name), name);
	rc = read_table(r, &created, e);
	if (rc)
		return rc;
	if (created.len)
		end_snapshot_report(r, created);
	position_find(&h->at.tables, id_of(h, name))->described =
		DESCRIBED_CURRENT;
	d->next++;
	return 0;
}

int my_capture_ddl_step(struct capture_handle *h, struct err *e)
{
	struct capture_ddl *d = &h->ddl;
	struct ddl_report r;
	int rc = 0;

	if (d->next == d->n)
		return 0;
	report_open(&r, h);
	r.place.file = h->at.file;
	r.place.at = h->at.pos;
	r.place.time_us = connector_wall_us();
	while (rc == 0 && d->next < d->n && r.len < DESCRIBE_BYTES)
		rc = report_pending(&r, e);
	arena_free(&r.arena);
	h->is_news = true;
	h->given_ms = 0;
	/* Some statements may have been reported; only a new start drops them.
	 */
	if (rc)
		h->is_streaming = false;
	return rc ? rc : d->next < d->n && !h->at.cut_pos;
}

/* -- statements of the binlog ---------------------------------------------- */
/* The statement at hand, and the table that it is checked against. */
struct ddl_match {
	struct ddl_report report;
	struct statement statement;
	struct bytes text;
	Synod__Ddl__Change__Type type;
	uint32_t table_id;
	struct table_name table;
};

static bool is_match(const struct ddl_match *m,
		     const struct statement_name *name)
{
	return my_capture_is_named(&m->table, name,
				   m->report.h->in.event.query.database);
}

static bool names_table(const struct ddl_match *m)
{
	struct bytes at = m->statement.names;
	struct statement_name name;

	while (m->statement.kind != STATEMENT_RENAME &&
	       my_statement_next_name(&m->statement, &at, &name))
		if (is_match(m, &name))
			return true;
	return false;
}

/* True if the table gets or loses its name. *out is what it is called then. */
static bool find_renamed(struct ddl_match *m, struct table_name *out)
{
	struct bytes at = m->statement.names;
	struct statement_renamed renamed;
	bool is_found = false;

	while (my_statement_next_renamed(&m->statement, &at, &renamed)) {
		const struct statement_name *to = &renamed.to;

		if (is_match(m, to)) {
			*out = m->table;
			is_found = true;
		} else if (is_match(m, &renamed.from)) {
			out->database = copy_text(
				&m->report,
				to->database.len
					? to->database
					: m->report.h->in.event.query.database);
			out->name = copy_text(&m->report, to->name);
			is_found = true;
		}
	}
	return is_found;
}

/* The words before the first name of a table. */
static struct bytes head_of(const struct ddl_match *m)
{
	return (struct bytes){m->text.data,
			      (size_t)(m->statement.names.data - m->text.data)};
}

/* Debezium has one such statement for each table, without the server's comment.
 */
static struct bytes spell_drop(struct ddl_match *m)
{
	return bytes_of_text(my_sql_print(
		&m->report.arena, "DROP TABLE %s{%s.%s}",
		my_statement_mentions(head_of(m), "exists") ? "IF EXISTS " : "",
		m->table.database, m->table.name));
}

/* 1: the statement is about a whole database, and has been reported. */
static int match_database(struct ddl_match *m)
{
	struct bytes at = m->statement.names;
	struct statement_name name;

	if (!my_statement_next_name(&m->statement, &at, &name) ||
	    !my_charset_is_name(name.name, bytes_of_text(m->table.database)))
		return 0;
	m->table.name = "";
	report_begin(&m->report, SYNOD__DDL__CHANGE__TYPE__DATABASE,
		     m->table_id, &m->table);
	report_end(&m->report, m->text);
	return 1;
}

/* Negative: an error. 1: no other table needs to be checked. */
static int match_table(struct ddl_match *m, struct err *e)
{
	struct ddl_report *r = &m->report;
	struct table_name now = m->table;
	struct bytes created;

	if (m->statement.kind == STATEMENT_DROP_DATABASE)
		return match_database(m);
	if (!find_renamed(m, &now) && !names_table(m))
		return 0;
	if (m->type == SYNOD__DDL__CHANGE__TYPE__DATABASE)
		now.name = "";
	report_begin(r, m->type, m->table_id, &now);
	if (m->type == SYNOD__DDL__CHANGE__TYPE__DROP) {
		report_end(r, spell_drop(m));
		return 0;
	}
	const int rc = now.name[0] ? read_table(r, &created, e) : 0;

	if (rc == 0)
		report_end(r, m->text);
	return rc;
}

/* A table is paused when it is dropped, and the statement is then read again.
 */
static int match_tables(struct ddl_match *m, struct err *e)
{
	const struct capture_handle *h = m->report.h;
	const struct capture_setup *s = &h->setup;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < s->n_tables; i++) {
		m->table_id = s->tables[i].table->id;
		m->table = h->names[i];
		if (describe_is_wanted(&s->tables[i]))
			rc = match_table(m, e);
	}
	for (size_t i = 0; rc == 0 && s->paused_names && i < s->n_paused; i++) {
		struct sql_path path;

		if (!my_sql_parse_path(s->paused_names[i], &m->report.arena,
				       &path))
			continue;
		m->table_id = s->paused[i];
		m->table = (struct table_name){
			.database =
				path.schema ? path.schema : h->options.database,
			.name = path.name};
		rc = match_table(m, e);
	}
	return rc < 0 ? rc : 0;
}

/* False: it changes the schema of no table. */
static bool classify(struct ddl_match *m)
{
	bool is_index = false;

	if (m->statement.kind == STATEMENT_OTHER)
		m->statement = my_statement_read_created(m->text, &is_index);
	switch (m->statement.kind) {
	case STATEMENT_REPLACE:
		m->type = SYNOD__DDL__CHANGE__TYPE__CREATE;
		break;
	case STATEMENT_ALTER:
		is_index = my_statement_mentions(head_of(m), "index");
		m->type = SYNOD__DDL__CHANGE__TYPE__ALTER;
		break;
	case STATEMENT_RENAME:
		m->type = SYNOD__DDL__CHANGE__TYPE__ALTER;
		break;
	case STATEMENT_DROP:
	case STATEMENT_DROP_DATABASE:
		m->type = SYNOD__DDL__CHANGE__TYPE__DROP;
		break;
	default:
		return false;
	}
	/* CREATE INDEX and DROP INDEX leave the columns as they are. */
	if (is_index)
		m->type = SYNOD__DDL__CHANGE__TYPE__DATABASE;
	return !m->statement.is_temporary;
}

int my_capture_ddl_take(struct capture_handle *h, const struct statement *s,
			struct bytes text, struct err *e)
{
	struct ddl_match m = {.statement = *s, .text = text};
	struct ddl_report *r = &m.report;

	if (!h->setup.callbacks.schema_change || h->txn.is_known ||
	    !h->txn.is_alone || !classify(&m))
		return 0;
	const struct origin_place place = my_capture_origin(h);

	report_open(r, h);
	r->place.file = copy_text(r, place.file);
	r->place.gtid = copy_text(r, place.gtid);
	r->place.at = place.at;
	r->place.server_id = place.server_id;
	r->place.thread_id = place.thread_id;
	r->place.time_us = place.time_s ? place.time_s * INT64_C(1000000)
					: h->txn.stamp_us;
	const int rc = match_tables(&m, e);

	h->ddl.ends_batch |= r->len > 0;
	arena_free(&r->arena);
	return rc;
}
