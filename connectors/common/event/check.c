/* What a plan says of the format. */
#include "connectors/common/event/cell.h"
#include "connectors/common/event/maker.h"
#include "connectors/common/event/put.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { NAMES_MAX = 5 };

static bool hides_null(const struct event_form *f)
{
	return !f->style->is_exact && f->origin.is_nullable && f->preset.len;
}

static bool overflows(const struct event_form *f)
{
	return !f->style->is_exact && f->type == VALUE_UINT64;
}

static bool is_unknown(const struct event_form *f)
{
	return f->is_unknown && !f->style->has_debezium_types;
}

static bool differs_from_debezium(const struct event_form *f)
{
	if (!f->style->has_debezium_types)
		return false;
	return f->is_unknown && !native_is(&f->native, "\"char\"|name|isbn");
}

static bool is_lost(const struct event_form *f)
{
	return f->is_lost;
}

/* Times of a column that has more digits than milliseconds. */
static bool is_cut(const struct event_form *f)
{
	const int digits = f->native.first >= 0               ? f->native.first
			   : f->native.kind == NATIVE_MARIADB ? 0
							      : 6;

	return (f->way == WAY_TIME || f->way == WAY_DATETIME) &&
	       f->unit == UNIT_CONNECT && digits > 3;
}

static bool is_short_lived(const struct event_form *f)
{
	return !f->style->is_exact && f->way == WAY_DATETIME &&
	       f->unit == UNIT_NANO;
}

static bool is_rounded(const struct event_form *f)
{
	return (f->way == WAY_DECIMAL || f->way == WAY_MONEY) &&
	       f->style->decimal == DECIMAL_DOUBLE;
}

static bool may_become_null(const struct event_form *f)
{
	const struct style *s = f->style;

	if (s->is_exact)
		return false;
	if (f->native.kind != NATIVE_MARIADB)
		return f->is_array ||
		       (f->way == WAY_DECIMAL && s->decimal == DECIMAL_PRECISE);
	return f->way >= WAY_DATE && f->way <= WAY_INSTANT &&
	       (f->way != WAY_TIME || s->time == UNIT_ISO ||
		s->time == UNIT_CONNECT);
}

static bool hides_unchanged(const struct event_form *f)
{
	return f->style->lacks_headers &&
	       (f->is_array || f->is_postgis || f->way == WAY_VECTOR ||
		f->way == WAY_SPARSE) &&
	       !cell_has_placeholder(f);
}

static const struct {
	bool (*is_about)(const struct event_form *f);
	const char *text;
	unsigned labels;
} losses[] = {
	{hides_null,
	 "NULL is emitted as the column's default, as in Debezium; set values: "
	 "exact to emit null",
	 0},
	{overflows,
	 "numbers of 2^63 and above are emitted as negative numbers, as in Debezium; "
	 "set values: exact to emit them unchanged",
	 0},
	{is_cut, "time: connect truncates times to milliseconds", 0},
	{is_short_lived,
	 "time: nanoseconds emits null for times before 1678 or after 2261, as in Debezium; "
	 "set values: exact to emit a string",
	 0},
	{hides_unchanged,
	 "a large value that an UPDATE does not change is emitted as null; "
	 "set REPLICA IDENTITY FULL on the table, or schemas: false and unknown_types: text",
	 0},
	{is_rounded, "decimal: double preserves only 15 digits", 0},
	{may_become_null,
	 "NaN, zero dates, times above 24 hours and nested arrays are emitted as null, "
	 "as in Debezium; "
	 "set values: exact to emit them",
	 FINDING_NOTE},
	{is_lost,
	 "values are always emitted as null, as in Debezium; "
	 "set unknown_types: text to emit them",
	 0},
	{differs_from_debezium,
	 "values are emitted as text, and their type differs from Debezium's; "
	 "check that consumers can read them",
	 0},
	{is_unknown,
	 "values are emitted in the source's text form, "
	 "whereas Debezium omits the column or uses a specific type",
	 FINDING_NOTE},
};

static void check_loss(const struct envelope_layout *l, size_t loss,
		       struct connector_findings *out)
{
	struct value_buf names = {0};
	size_t n = 0;

	for (size_t i = 0; i < l->n_forms; i++) {
		if (!losses[loss].is_about(&l->forms[i]) || n++ > NAMES_MAX)
			continue;
		put_raw(&names, n > 1 ? ", " : "");
		put_raw(&names, n > NAMES_MAX ? "..." : l->forms[i].name);
	}
	put_char(&names, 0);
	if (n) {
		connector_find(out, false, l->table->side->table, NULL,
			       "in %s: %s", (const char *)names.data,
			       losses[loss].text);
		connector_find_label(out, losses[loss].labels | FINDING_ALIKE);
		/* By the format alone all losses would be one. */
		out->list[out->n - 1].shape = losses[loss].text;
	}
	value_buf_free(&names);
}

static void check_keyless(const struct style *s,
			  const struct envelope_layout *l,
			  struct connector_findings *out)
{
	if (s->format == FORMAT_ROW && keyless_is(l->table->table) &&
	    !l->route.n_keys && !l->route.outbox)
		connector_find(
			out, false, l->table->side->table, NULL,
			"the table has no key and format row omits the old row, "
			"so consumers cannot tell which row was updated or deleted; "
			"use format debezium");
}

static void check_style(const struct style *s, struct connector_findings *out)
{
	if (!s->has_truncates) {
		connector_find(
			out, false, NULL, NULL,
			"TRUNCATE is not emitted, as in Debezium, so consumers keep the rows; %s",
			s->format == FORMAT_ROW
				? "format row has no message for it"
				: "set truncates: true to emit it");
		connector_find_label(out, FINDING_NOTE);
	}
	if (s->format == FORMAT_ROW && s->deletes == DELETES_DROP)
		connector_find(
			out, false, NULL, NULL,
			"with deletes: drop, consumers never learn that a row was deleted; "
			"remove that option if they must");
	if (s->lacks_headers && (s->headers[0] || s->add_headers[0]))
		connector_find(out, true, NULL, NULL,
			       "messages on this connection have no headers; "
			       "remove the options headers and add_headers");
}

static const char *schema_of(const struct origin_table *o)
{
	return o->schema[0] ? o->schema : o->database;
}

static bool has_own_topic(const struct envelope_layout *l)
{
	return l->topic == l->table->side->table;
}

/* Was the pattern meant to give the two tables different topics? */
static bool is_collision(const char *pattern, const struct envelope_layout *a,
			 const struct envelope_layout *b)
{
	const struct origin_table *x = &a->origin, *y = &b->origin;

	if (has_own_topic(a) || has_own_topic(b) || a->route.is_renamed ||
	    b->route.is_renamed)
		return false;
	return (strstr(pattern, "{table}") &&
		strcmp(x->table, y->table) != 0) ||
	       (strstr(pattern, "{schema}") &&
		strcmp(schema_of(x), schema_of(y)) != 0) ||
	       (strstr(pattern, "{database}") &&
		strcmp(x->database, y->database) != 0);
}

/* True: the pair has a finding. */
static bool check_pair(const struct style *s, const struct envelope_layout *l,
		       const struct envelope_layout *other,
		       struct connector_findings *out)
{
	const char *table = l->table->side->table;
	const struct origin_table *o = &other->origin;

	if (strcmp(l->topic, other->topic) != 0 || l->route.outbox ||
	    other->route.outbox ||
	    bytes_compare(l->route.key_members, other->route.key_members) != 0)
		return false;
	if (is_collision(s->topic, l, other)) {
		connector_find(
			out, true, table, NULL,
			"the table would share topic %s with table %s and their rows would mix, "
			"because topic names have _ in place of any character other than a-z, A-Z, 0-9, . and -; "
			"name a topic for one of them, as in { SOURCE: TABLE, TARGET: TOPIC }",
			l->topic, other->table->side->table);
		connector_find(out, false, other->table->side->table, NULL,
			       "topic %s is also used by table %s; "
			       "name another topic for one of them",
			       l->topic, table);
		return true;
	}
	if (strcmp(l->origin.table, o->table) == 0 &&
	    strcmp(schema_of(&l->origin), schema_of(o)) == 0)
		return false;
	connector_find(
		out, false, table, NULL,
		"the table shares topic %s with table %s.%s; "
		"for consumers that rely on the key, rows with equal keys overwrite each other; %s",
		l->topic, schema_of(o), o->table,
		l->route.is_renamed || other->route.is_renamed
			? "give the rule merge: true and a key_field that distinguishes them"
			: "add {table} to `topic` to separate them");
	/* One topic for all tables is a choice. */
	if (!strstr(s->topic, "{table}"))
		connector_find_label(out, FINDING_NOTE | FINDING_ALIKE);
	return true;
}

static void check_topics(const struct event_maker *m,
			 struct connector_findings *out)
{
	for (size_t i = 0; i < m->setup->n_tables; i++)
		for (size_t j = 0; j < i; j++)
			if (check_pair(&m->style, &m->layouts[i],
				       &m->layouts[j], out))
				break;
}

void event_check(const struct option_source *options,
		 const struct event_manner *manner,
		 const struct connector_table *tables, size_t n,
		 struct connector_findings *out)
{
	struct apply_setup setup = {.target = *options->target};
	struct connector_table *targets =
		arena_zero(out->arena, n + 1, sizeof *targets);
	struct event_maker *m;
	struct err e = {0};

	for (size_t i = 0; i < n; i++)
		if (tables[i].side->is_target)
			targets[setup.n_tables++] = tables[i];
	if (setup.n_tables == 0)
		return;
	setup.tables = targets;
	if (event_open(&setup, options, manner, &m, &e)) {
		connector_find(out, true, NULL, NULL, "%s", e.text);
		return;
	}
	check_style(&m->style, out);
	check_topics(m, out);
	route_check(m, out);
	transform_check(m, out);
	for (size_t i = 0; i < setup.n_tables; i++) {
		check_keyless(&m->style, &m->layouts[i], out);
		for (size_t k = 0; k < sizeof losses / sizeof losses[0]; k++)
			check_loss(&m->layouts[i], k, out);
	}
	event_close(m);
}
