/* Messages of the schema change topic. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "base/advice.h"
#include "connectors/common/event/convert.h"
#include "connectors/common/event/meta_inner.h"
#include "connectors/common/event/put.h"
#include "proto/ddl.pb-c.h"

/* clang-format off */
#define STRINGS(name) \
	"{\"type\":\"array\",\"items\":{\"type\":\"string\",\"optional\":" \
	"false},\"optional\":true,\"field\":\"" name "\"}"

/* The fields of a value that follow `source`. */
static const char value_fields[] =
	META_FIELD("int64", false, "ts_ms") ","
	META_FIELD("string", true, "databaseName") ","
	META_FIELD("string", true, "schemaName") ","
	META_FIELD("string", true, "ddl") ","
	"{\"type\":\"array\",\"items\":" META_STRUCT
		META_FIELD("string", false, "type") ","
		META_FIELD("string", false, "id") ","
		META_STRUCT
			META_FIELD("string", true, "defaultCharsetName") ","
			STRINGS("primaryKeyColumnNames") ","
			"{\"type\":\"array\",\"items\":" META_STRUCT
				META_FIELD("string", false, "name") ","
				META_FIELD("int32", false, "jdbcType") ","
				META_FIELD("int32", true, "nativeType") ","
				META_FIELD("string", false, "typeName") ","
				META_FIELD("string", true, "typeExpression") ","
				META_FIELD("string", true, "charsetName") ","
				META_FIELD("int32", true, "length") ","
				META_FIELD("int32", true, "scale") ","
				META_FIELD("int32", false, "position") ","
				META_FIELD("boolean", true, "optional") ","
				META_FIELD("boolean", true,
					   "autoIncremented") ","
				META_FIELD("boolean", true, "generated") ","
				META_FIELD("string", true, "comment") ","
				META_FIELD("string", true,
					   "defaultValueExpression") ","
				STRINGS("enumValues")
				META_NAMED(false,
					"io.debezium.connector.schema.Column")
			"},\"optional\":false,\"field\":\"columns\"},"
			META_FIELD("string", true, "comment")
			META_NAMED(true, "io.debezium.connector.schema.Table")
		",\"field\":\"table\"}"
		META_NAMED(false, "io.debezium.connector.schema.Change")
	"},\"optional\":false,\"field\":\"tableChanges\"}";
/* clang-format on */

/* The constants of java.sql.Types. The first match counts. */
enum { JDBC_OTHER = 1111, JDBC_ARRAY = 2003 };
static const struct {
	enum native_kind only; /* NATIVE_NONE: both dialects */
	const char *names;
	int type;
} jdbc_types[] = {
	{NATIVE_NONE, "tinyint", -6},
	{NATIVE_NONE, "smallint", 5},
	{NATIVE_NONE, "int|integer|mediumint|year", 4},
	{NATIVE_NONE, "bigint|oid", -5},
	{NATIVE_NONE, "float", 6},
	{NATIVE_NONE, "real", 7},
	{NATIVE_NONE, "double|double precision|money", 8},
	{NATIVE_NONE, "numeric", 2},
	{NATIVE_NONE, "decimal", 3},
	{NATIVE_NONE, "bit", -7},
	{NATIVE_NONE, "boolean", 16},
	{NATIVE_MARIADB, "enum|set", 1},
	{NATIVE_NONE, "char|character|bpchar", 1},
	{NATIVE_NONE,
	 "varchar|character varying|text|tinytext|mediumtext|longtext|enum",
	 12},
	{NATIVE_NONE, "binary|bytea", -2},
	{NATIVE_NONE, "varbinary", -3},
	{NATIVE_NONE, "blob|tinyblob|mediumblob|longblob", 2004},
	{NATIVE_NONE, "date", 91},
	{NATIVE_MARIADB, "timestamp", 2014},
	{NATIVE_NONE, "timestamp with time zone", 2014},
	{NATIVE_NONE, "datetime|timestamp*", 93},
	{NATIVE_NONE, "time with time zone", 2013},
	{NATIVE_NONE, "time*", 92},
	{NATIVE_NONE, "xml", 2009},
};

/* -- columns --------------------------------------------------------------- */
static void put_optional(struct value_buf *b, const char *text)
{
	if (text[0])
		put_text(b, text);
	else
		put_raw(b, "null");
}

/* Negative: null. */
static void put_size(struct value_buf *b, int64_t n)
{
	if (n >= 0)
		put_i64(b, n);
	else
		put_raw(b, "null");
}

static int jdbc_type_of(const struct native *n)
{
	const size_t len = strlen(n->text);

	if (n->kind == NATIVE_POSTGRES && len && n->text[len - 1] == ']')
		return JDBC_ARRAY;
	for (size_t i = 0; i < sizeof jdbc_types / sizeof *jdbc_types; i++)
		if ((!jdbc_types[i].only || jdbc_types[i].only == n->kind) &&
		    native_is(n, jdbc_types[i].names))
			return jdbc_types[i].type;
	return JDBC_OTHER;
}

static void put_type_name(struct value_buf *b, const struct native *n)
{
	char name[NATIVE_BASE_MAX + sizeof " UNSIGNED ZEROFILL"];
	size_t len = 0;

	if (n->kind != NATIVE_MARIADB) {
		put_text(b, n->base);
		return;
	}
	for (; n->base[len]; len++)
		name[len] = (char)toupper((uint8_t)n->base[len]);
	(void)snprintf(name + len, sizeof name - len, "%s%s",
		       n->is_unsigned ? " UNSIGNED" : "",
		       n->is_unsigned && strstr(n->text, " zerofill")
			       ? " ZEROFILL"
			       : "");
	put_text(b, name);
}

/* The label that starts at *at, with its quotes. Empty: there is none. */
static struct bytes next_label(const struct native *n, size_t *at)
{
	const size_t from = *at;
	bool is_quoted = false;

	for (; *at < n->labels_len && (is_quoted || n->labels[*at] != ',');
	     ++*at)
		is_quoted ^= n->labels[*at] == '\'';
	const struct bytes label = {(const uint8_t *)n->labels + from,
				    *at - from};

	*at += *at < n->labels_len;
	return label;
}

static void put_labels(struct value_buf *b, const struct native *n)
{
	if (!n->labels || !n->labels_len) {
		put_raw(b, "null");
		return;
	}
	for (size_t at = 0; at < n->labels_len;) {
		put_char(b, at ? ',' : '[');
		put_string(b, next_label(n, &at));
	}
	put_char(b, ']');
}

/* Debezium takes each label for one character, and counts the commas. */
static int64_t length_of(const struct native *n)
{
	int64_t n_labels = 0;

	if (n->kind != NATIVE_MARIADB || !n->labels)
		return n->first;
	for (size_t at = 0; at < n->labels_len; n_labels++)
		next_label(n, &at);
	return native_is(n, "set") ? 2 * n_labels - 1 : 1;
}

/* Of MariaDB and MySQL it is the value, and null for most expressions. */
static const char *default_of(const struct native *n, const char *preset,
			      struct arena *arena)
{
	static const char now[] = "current_timestamp";

	if (n->kind != NATIVE_MARIADB)
		return preset;
	if (strncasecmp(preset, now, sizeof now - 1) == 0)
		return "1970-01-01 00:00:00";
	preset += strncmp(preset, "b'", 2) == 0;
	const size_t len = strlen(preset);

	if (len > 1 && preset[0] == '\'' && preset[len - 1] == '\'')
		return arena_text(arena, preset + 1, len - 2);
	return strchr(preset, '(') ? NULL : preset;
}

static void put_column(struct event_meta *x, enum native_kind kind,
		       const Synod__Ddl__Column *c, size_t position)
{
	const struct native n = native_parse(kind, c->native);
	const char *preset =
		c->preset[0] ? default_of(&n, c->preset, &x->scratch) : NULL;
	struct value_buf *b = &x->buf;

	put_raw(b, "{\"name\":");
	put_text(b, c->name);
	put_raw(b, ",\"jdbcType\":");
	put_i64(b, jdbc_type_of(&n));
	put_raw(b, ",\"nativeType\":null,\"typeName\":");
	put_type_name(b, &n);
	put_raw(b, ",\"typeExpression\":");
	if (kind == NATIVE_MARIADB)
		put_type_name(b, &n);
	else
		put_text(b, c->native);
	put_raw(b, ",\"charsetName\":");
	put_optional(b, n.charset);
	put_raw(b, ",\"length\":");
	put_size(b, length_of(&n));
	put_raw(b, ",\"scale\":");
	put_size(b, n.second);
	put_raw(b, ",\"position\":");
	put_u64(b, position);
	put_raw(b,
		c->is_nullable ? ",\"optional\":true" : ",\"optional\":false");
	put_raw(b, c->is_auto
			   ? ",\"autoIncremented\":true,\"generated\":true"
			   : ",\"autoIncremented\":false,\"generated\":false");
	put_raw(b, ",\"comment\":null,\"defaultValueExpression\":");
	if (preset)
		put_text(b, preset);
	else
		put_raw(b, "null");
	put_raw(b, ",\"enumValues\":");
	put_labels(b, &n);
	put_char(b, '}');
}

/* -- tables ---------------------------------------------------------------- */
static void put_key_names(struct value_buf *b, const Synod__Ddl__Change *c)
{
	size_t n_keys = 0;

	for (size_t i = 0; i < c->n_columns; i++)
		n_keys += c->columns[i]->key_place != 0;
	put_char(b, '[');
	for (size_t place = 1; place <= n_keys; place++)
		for (size_t i = 0; i < c->n_columns; i++) {
			if (c->columns[i]->key_place != place)
				continue;
			put_raw(b, b->data[b->len - 1] == '[' ? "" : ",");
			put_text(b, c->columns[i]->name);
		}
	put_char(b, ']');
}

static void put_table(struct event_meta *x, enum native_kind kind,
		      const Synod__Ddl__Change *c)
{
	struct value_buf *b = &x->buf;

	if (c->n_columns == 0) {
		put_raw(b, "null");
		return;
	}
	put_raw(b, "{\"defaultCharsetName\":");
	put_optional(b, c->charset);
	put_raw(b, ",\"primaryKeyColumnNames\":");
	put_key_names(b, c);
	put_raw(b, ",\"columns\":");
	for (size_t i = 0; i < c->n_columns; i++) {
		put_char(b, i ? ',' : '[');
		put_column(x, kind, c->columns[i], i + 1);
	}
	put_raw(b, "],\"comment\":null}");
}

/* "schema"."table" */
static struct bytes make_table_id(struct event_meta *x,
				  const struct origin_table *o)
{
	const char *const parts[] = {o->schema[0] ? o->schema : o->database,
				     o->table};

	for (size_t i = 0; o->table && i < 2; i++) {
		put_raw(&x->buf, i ? ".\"" : "\"");
		for (const char *at = parts[i]; *at; at++) {
			put_raw(&x->buf, *at == '"' ? "\"" : "");
			put_char(&x->buf, *at);
		}
		put_char(&x->buf, '"');
	}
	return maker_take(&x->buf, &x->scratch);
}

/* -- messages -------------------------------------------------------------- */
void meta_put_source(struct event_meta *x, const struct fact_source *facts)
{
	char separator = '{';

	for (const struct fact *f = fact_list; f->name; f++) {
		if (strcmp(f->part, "source") != 0 ||
		    !fact_is_of(f, facts->origin))
			continue;
		put_char(&x->buf, separator);
		put_text(&x->buf, f->name);
		put_char(&x->buf, ':');
		fact_put(&x->buf, f->way, facts);
		separator = ',';
	}
	put_char(&x->buf, '}');
}

static void put_source(struct event_meta *x, const struct origin_table *origin,
		       const Synod__Ddl__Change *c)
{
	Synod__Ddl__Place nowhere;

	synod__ddl__place__init(&nowhere);
	const Synod__Ddl__Place *p = c->place ? c->place : &nowhere;
	const struct origin_place place = {.at = p->at,
					   .file = bytes_of_text(p->file),
					   .gtid = bytes_of_text(p->gtid),
					   .server_id = p->server_id,
					   .thread_id = p->thread_id};
	const struct apply_row row = {.kind = TXN_LOCAL,
				      .commit_us = p->time_us};
	const struct fact_source facts = {.style = &x->maker->style,
					  .origin = origin,
					  .row = &row,
					  .place = &place,
					  .op = c->is_snapshot ? 'r' : 'c',
					  .made_us = connector_wall_us()};

	meta_put_source(x, &facts);
}

static struct bytes make_value(struct event_meta *x,
			       const struct origin_table *origin,
			       const Synod__Ddl__Change *c)
{
	const struct bytes id = make_table_id(x, origin);
	struct value_buf *b = &x->buf;

	put_raw(b, "{\"source\":");
	put_source(x, origin, c);
	put_raw(b, ",\"ts_ms\":");
	put_i64(b, connector_wall_us() / 1000);
	put_raw(b, ",\"databaseName\":");
	put_text(b, c->database);
	put_raw(b, ",\"schemaName\":");
	put_optional(b, origin->schema);
	put_raw(b, ",\"ddl\":");
	if (c->statement.len)
		put_string(b,
			   (struct bytes){c->statement.data, c->statement.len});
	else
		put_raw(b, "null");
	put_raw(b, ",\"tableChanges\":[");
	if (c->type != SYNOD__DDL__CHANGE__TYPE__DATABASE) {
		put_raw(b, "{\"type\":");
		put_text(b,
			 c->type == SYNOD__DDL__CHANGE__TYPE__CREATE ? "CREATE"
			 : c->type == SYNOD__DDL__CHANGE__TYPE__DROP ? "DROP"
								     : "ALTER");
		put_raw(b, ",\"id\":");
		put_string(b, id);
		put_raw(b, ",\"table\":");
		put_table(x, origin->kind, c);
		put_char(b, '}');
	}
	put_raw(b, "]}");
	return maker_take(b, &x->scratch);
}

static const struct event_schema *
end_schema(struct event_meta *x, const char *connector, const char *name)
{
	put_raw(&x->buf,
		"],\"optional\":false,\"name\":\"io.debezium.connector.");
	layout_put_name(&x->buf, connector);
	put_raw(&x->buf, name);
	put_raw(&x->buf, "\",\"version\":1}");
	return event_schema(x->maker, maker_take(&x->buf, &x->scratch));
}

static void make_schemas(struct event_meta *x,
			 const struct origin_table *origin)
{
	struct meta_stream *s = &x->streams[META_SCHEMA];

	put_raw(&x->buf,
		META_STRUCT META_FIELD("string", false, "databaseName"));
	s->key_schema = end_schema(x, origin->type, ".SchemaChangeKey");
	put_raw(&x->buf, META_STRUCT);
	layout_put_source_schema(&x->buf, origin);
	put_char(&x->buf, ',');
	put_raw(&x->buf, value_fields);
	s->value_schema = end_schema(x, origin->type, ".SchemaChangeValue");
}

static int send_change(struct event_meta *x, const struct origin_table *source,
		       const Synod__Ddl__Change *c, struct event_place place,
		       struct err *e)
{
	/* Debezium has an empty name for none, except in a snapshot. */
	const bool has_table = c->table[0] || !c->is_snapshot;
	const struct origin_table origin = {.type = source->type,
					    .kind = source->kind,
					    .database = c->database,
					    .schema = c->schema,
					    .table = has_table ? c->table
							       : NULL};
	struct meta_draft d = {
		.topic = META_SCHEMA, .place = place, .connector = origin.type};

	put_raw(&x->buf, "{\"databaseName\":");
	put_text(&x->buf, c->database);
	put_char(&x->buf, '}');
	d.key = maker_take(&x->buf, &x->scratch);
	d.value = make_value(x, &origin, c);
	return meta_send(x, &d, e);
}

int meta_ddl_send(struct event_meta *x, const struct apply_ddl *ddl,
		  struct err *e)
{
	const struct origin_table *source = ddl->table->origin;
	const Synod__Ddl__Changes *changes = x->changes;
	struct event_place place = {
		ddl->index - ddl->is_leading, EVENT_ORDINAL_LAST,
		ddl->is_leading ? META_PIECE_LEADING : META_PIECE_TRAILING};
	int rc = 0;

	if (!changes || (changes->n_list && !source))
		return err_set(
			e, ERR_CORRUPT,
			"could not read the schema changes of log entry %" PRIu64
				ADVICE_BUG,
			ddl->index);
	/* Another target of the sync may be the one that wants them. */
	if (!x->streams[META_SCHEMA].topic || changes->n_list == 0)
		return 0;
	rc = meta_txn_end(x, ddl->is_interposed, e);
	if (event_needs_schemas(x->maker))
		make_schemas(x, source);
	for (size_t i = 0; rc == 0 && i < changes->n_list; i++, place.piece++)
		rc = send_change(x, source, changes->list[i], place, e);
	return rc;
}
