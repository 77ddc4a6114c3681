/* Column lists, masks, hashes and truncation.
 *
 * A value that Debezium hides must never be published. So where a rule cannot
 * be reproduced, the column is excluded, or the definition gets a blank. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "node/define/common/names.h"
#include "node/import/tables.h"

enum { DECIMAL = 10, LENGTH_MAX = 65535 };

struct imported_column_rule {
	struct import_option *option;
	struct table_names names;
	const char *expression; /* NULL in a list of columns. */
};

struct column_rules {
	struct imported_column_rule included, excluded;
	struct imported_column_rule
		*masks; /* The first that matches a column counts. */
	size_t n_masks;
};

/* The N of a name that ends in "N.chars", or -1. */
static long length_in(const char *text)
{
	char *end = NULL;
	const long n = strtol(text, &end, DECIMAL);

	return end > text && n <= LENGTH_MAX && strcmp(end, ".chars") == 0 ? n
									   : -1;
}

static const char *truncation(struct import_translation *t,
			      struct import_option *o, const char *rest)
{
	const long n = length_in(rest);

	(void)o;
	return n < 0 ? NULL : import_format(t, "left(v, %ld)", n);
}

static const char *asterisks(struct import_translation *t,
			     struct import_option *o, const char *rest)
{
	const long n = length_in(rest);

	(void)o;
	return n < 0 ? NULL : import_format(t, "rpad('', %ld, '*')", n);
}

static const char *lua_string(struct import_translation *t, const char *text)
{
	struct pattern_list bytes = {0};

	for (const unsigned char *c = (const unsigned char *)text; *c; c++)
		pattern_list_add(&bytes,
				 import_format(t,
					       *c < ' ' || strchr("'\\", *c)
						       ? "\\%03d"
						       : "%c",
					       *c),
				 t->arena);
	return pattern_list_join(&bytes, "", t->arena);
}

static const char *hash(struct import_translation *t, struct import_option *o,
			const char *rest)
{
	static const char marker[] = ".with.salt.", same[] = "v2.SHA-256.with.";
	const char *salt = strstr(rest, marker);

	if (!salt)
		return NULL;
	if (strncasecmp(rest, same, strlen(same)) == 0)
		import_mark(
			t, o, IMPORT_DIFFERS,
			"the hashes are the same, but Debezium cuts them to the column's length; "
			"for varchar(N) below 64, put left(..., N) around the expression");
	else
		import_mark(
			t, o, IMPORT_DIFFERS,
			"the column is hashed with SHA-256, but the hashes are not Debezium's; "
			"only column.mask.hash.v2.SHA-256 can be reproduced");
	return import_format(t, "v and sha256(concat('%s', v))",
			     lua_string(t, salt + strlen(marker)));
}

/* In Debezium's order of precedence. */
static const struct {
	const char *prefix;
	const char *(*expression)(struct import_translation *t,
				  struct import_option *o, const char *rest);
} masks[] = {
	{"column.truncate.to.", truncation},
	{"column.mask.with.", asterisks},
	{"column.mask.hash.", hash},
};

static struct imported_column_rule read_rule(struct import_translation *t,
					     struct table_selection *selection,
					     struct import_option *o,
					     const char *result)
{
	const struct imported_column_rule rule = {o, import_names(t, o, 3),
						  NULL};

	import_mark(t, o, IMPORT_TRANSLATED, "%s", result);
	for (size_t i = 0; i < rule.names.n; i++)
		import_single_out(t, selection, rule.names.items[i]);
	return rule;
}

static void read_mask(struct import_translation *t, struct column_rules *rules,
		      struct table_selection *selection,
		      struct import_option *o, const char *expression)
{
	struct imported_column_rule *rule = &rules->masks[rules->n_masks++];

	*rule = read_rule(
		t, selection, o,
		import_format(t, "the field's expression %s", expression));
	rule->expression = expression;
	if (strcmp(import_text(t->kafka, "schemas"), "true") == 0 ||
	    strcmp(import_text(t->kafka, "encoding"), "avro") == 0)
		import_mark(
			t, o, IMPORT_DIFFERS,
			"the column's schema lacks Debezium's parameter `masked` or `truncateLength`");
}

struct column_rules *import_column_rules(struct import_translation *t,
					 struct table_selection *selection)
{
	struct column_rules *rules = arena_zero(t->arena, 1, sizeof *rules);

	if (t->type == SOURCE_MONGODB)
		return rules;
	rules->included =
		read_rule(t, selection, import_get(t, "column.include.list"),
			  "the table's `fields`, which always include its key");
	rules->excluded =
		read_rule(t, selection, import_get(t, "column.exclude.list"),
			  "the table's `except`");
	rules->masks = arena_zero(t->arena, t->n_options, sizeof *rules->masks);
	for (size_t i = 0; i < sizeof masks / sizeof masks[0]; i++) {
		const size_t len = strlen(masks[i].prefix);

		for (size_t j = 0; j < t->n_options; j++) {
			struct import_option *o = &t->options[j];

			if (o->finding.is_worker || !*o->value ||
			    strncmp(o->name, masks[i].prefix, len) != 0)
				continue;
			const char *text =
				masks[i].expression(t, o, o->name + len);

			if (text)
				read_mask(t, rules, selection, o, text);
		}
	}
	return rules;
}

/* The index of the first name or field that covers the column, or -1. */
static long find_column(const json_t *list, const char *column)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *item = json_array_get(list, i);

		if (pattern_covers(json_is_object(item)
					   ? import_text(item, "column")
					   : json_string_value(item),
				   column))
			return (long)i;
	}
	return -1;
}

static void exclude(json_t *entry, const char *column)
{
	json_t *except = import_member(entry, "except", json_array());
	json_t *fields = json_object_get(entry, "fields");

	if (find_column(except, column) < 0)
		json_array_append_new(except, json_string(column));
	/* `except` does not apply to the columns that `fields` lists. */
	for (size_t i = json_array_size(fields); i > 0; i--) {
		const char *field =
			json_string_value(json_array_get(fields, i - 1));

		if (field && strcmp(field, "all") != 0 &&
		    pattern_covers(column, field))
			json_array_remove(fields, i - 1);
	}
}

/* Whether a rule applies to the entry. Where it covers only some of an entry's
 * tables, those have an earlier entry if import_single_out() could make one. */
static bool applies(struct import_translation *t,
		    const struct imported_column_rule *rule,
		    struct table_name name, struct table_name table)
{
	if (import_covers(name, table))
		return true;
	const bool has_own_entry = import_covers(table, name) ||
				   (pattern_covers(name.schema, table.schema) &&
				    pattern_covers(table.table, name.table) &&
				    names_is_pattern(name.table));

	if (has_own_entry || !import_overlaps(name, table))
		return false;
	import_mark(t, rule->option, IMPORT_DIFFERS,
		    "'%s' is excluded from all of '%s.%s'; "
		    "name the schema and the table to narrow that",
		    name.column, table.schema, table.table);
	return true;
}

static bool add_included(struct import_translation *t,
			 const struct imported_column_rule *rule,
			 struct table_name table, json_t *entry)
{
	json_t *fields = import_member(entry, "fields", json_array());

	for (size_t i = 0; i < rule->names.n; i++) {
		const struct table_name name = rule->names.items[i];

		if (!import_covers(name, table))
			continue;
		if (strcmp(name.column, "*") == 0)
			return json_object_del(entry, "fields") == 0;
		if (names_is_pattern(name.column))
			import_mark(
				t, rule->option, IMPORT_UNSUPPORTED,
				"`fields` takes no patterns, so list the columns that '%s' matches",
				name.column);
		else if (find_column(fields, name.column) < 0)
			json_array_append_new(
				fields, strcmp(name.column, "all") == 0
						? json_pack("{s:s}", "column",
							    name.column)
						: json_string(name.column));
	}
	if (json_array_size(fields) == 0)
		import_mark(t, rule->option, IMPORT_DIFFERS,
			    "'%s.%s' is omitted unless its columns are listed",
			    table.schema, table.table);
	return json_array_size(fields) > 0;
}

static void add_mask(const char *expression, const char *column, json_t *entry)
{
	if (find_column(json_object_get(entry, "except"), column) >= 0)
		return;
	json_t *fields =
		import_member(entry, "fields", json_pack("[s]", "all"));
	const long index = find_column(fields, column);
	const json_t *old = json_array_get(fields, (size_t)index);
	const char *first = json_string_value(json_array_get(fields, 0));
	const bool has_all = first && strcmp(first, "all") == 0;

	if (json_object_size(old) > 1 || (!old && !has_all))
		return;
	json_t *field = json_pack("{s:s,s:s}", "column", column,
				  IMPORT_EXPRESSION, expression);

	if (old && (index > 0 || !has_all))
		json_array_set_new(fields, (size_t)index, field);
	else
		json_array_append_new(fields, field);
}

static void apply_rule(struct import_translation *t,
		       const struct imported_column_rule *rule,
		       struct table_name table, json_t *entry)
{
	for (size_t i = 0; i < rule->names.n; i++) {
		const struct table_name name = rule->names.items[i];

		if (!applies(t, rule, name, table))
			continue;
		if (rule->expression && !names_is_pattern(name.table) &&
		    !names_is_pattern(name.column) &&
		    import_covers(name, table)) {
			add_mask(rule->expression, name.column, entry);
			continue;
		}
		if (rule->expression)
			import_mark(
				t, rule->option, IMPORT_DIFFERS,
				"'%s.%s' is excluded instead, "
				"because an expression needs the exact names of its table and column",
				name.table, name.column);
		exclude(entry, name.column);
	}
	if (rule->names.is_incomplete)
		exclude(entry, "FILL_IN(columns)");
}

bool import_columns(struct import_translation *t,
		    const struct column_rules *rules, struct table_name table,
		    json_t *entry)
{
	if (rules->included.option &&
	    !add_included(t, &rules->included, table, entry))
		return false;
	apply_rule(t, &rules->excluded, table, entry);
	for (size_t i = 0; i < rules->n_masks; i++)
		apply_rule(t, &rules->masks[i], table, entry);
	const json_t *fields = json_object_get(entry, "fields");

	return !fields || json_array_size(fields) > 0;
}
