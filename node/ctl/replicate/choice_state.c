/* The stored rules of columns, in the plan and in the definition. */
#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "node/config/scalar.h"
#include "node/ctl/replicate/choice.h"
#include "node/ctl/replicate/translated.h"

enum { NOTE_COLUMNS_SHOWN = 6, NOTE_LINE_BYTES = 72 };

static json_t *find_rules(const struct replicate *r, const char *table)
{
	return json_object_get(json_object_get(r->state, "columns"), table);
}

void choice_store(struct replicate *r, const struct table_choice *t)
{
	json_t *rules = json_object();

	for (size_t i = 0; i < t->n; i++) {
		const struct column_rule *u = &t->columns[i].rule;

		json_object_set_new(
			rules, t->columns[i].source->name,
			json_pack("{ss* ss* ss* ss* ss* ss* ss* sI ss* sb sb}",
				  "type", u->type, "final_type", u->final_type,
				  "to", u->to, "from", u->from, "read", u->read,
				  "why_unstreamed", u->why_unstreamed, "note",
				  u->note, "count", u->count, "default",
				  u->default_value, "is_nullable",
				  u->is_nullable, "is_retyped", u->is_retyped));
	}
	if (!json_is_object(json_object_get(r->state, "columns")))
		json_object_set_new(r->state, "columns", json_object());
	json_object_set_new(json_object_get(r->state, "columns"), t->name,
			    rules);
}

static struct column_rule parse_rule(json_t *stored)
{
	struct column_rule u = {0};

	(void)json_unpack(
		stored, "{s?s s?s s?s s?s s?s s?s s?s s?I s?s s?b s?b}", "type",
		&u.type, "final_type", &u.final_type, "to", &u.to, "from",
		&u.from, "read", &u.read, "why_unstreamed", &u.why_unstreamed,
		"note", &u.note, "count", &u.count, "default", &u.default_value,
		"is_nullable", &u.is_nullable, "is_retyped", &u.is_retyped);
	return u;
}

bool choice_is_stored(const struct replicate *r, const char *table)
{
	return find_rules(r, table) != NULL;
}

struct column_rule choice_load(const struct replicate *r, const char *table,
			       const char *column)
{
	return parse_rule(json_object_get(find_rules(r, table), column));
}

/* The first value of this key among the table's columns; or NULL. */
static const char *find_in_rules(const struct replicate *r, const char *table,
				 const char *key)
{
	json_t *rules = find_rules(r, table);
	const json_t *found = NULL;

	for (void *at = json_object_iter(rules); at && !found;
	     at = json_object_iter_next(rules, at))
		found = json_object_get(json_object_iter_value(at), key);
	return json_string_value(found);
}

const char *translated_why_unstreamed(const struct replicate *r,
				      const char *table)
{
	return find_in_rules(r, table, "why_unstreamed");
}

/* -- the definition -------------------------------------------------------- */
bool translated_has_fields(const struct replicate *r, const char *table)
{
	return find_in_rules(r, table, "to") != NULL;
}

static void put_field_key(FILE *out, const char *before, const char *value)
{
	if (!value)
		return;
	(void)fputs(before, out);
	config_scalar_put(out, value, false);
	(void)fputc('\n', out);
}

void translated_put_fields(struct replicate *r, const char *table, FILE *out)
{
	json_t *rules = find_rules(r, table), *stored;
	const char *column;

	if (translated_has_fields(r, table))
		(void)fputs("        fields:\n          - all\n", out);
	json_object_foreach(rules, column, stored)
	{
		const struct column_rule u = parse_rule(stored);

		if (!u.to)
			continue;
		put_field_key(out, "          - column: ", column);
		put_field_key(out, "            to_target: ", u.to);
		put_field_key(out, "            from_target: ", u.from);
	}
}

/* -- the plan -------------------------------------------------------------- */
/* Adds the table's columns to the list of their note. Those with counts come
 * first. */
static void group_by_note(struct replicate *r, const char *table, json_t *notes)
{
	json_t *rules = find_rules(r, table), *stored;
	const char *column;

	json_object_foreach(rules, column, stored)
	{
		const struct column_rule u = parse_rule(stored);

		if (!u.note)
			continue;
		if (!json_object_get(notes, u.note))
			json_object_set_new(notes, u.note, json_array());
		json_array_insert_new(
			json_object_get(notes, u.note),
			u.count ? 0
				: json_array_size(
					  json_object_get(notes, u.note)),
			json_pack("[sI]", choice_label(r, table, column),
				  u.count));
	}
}

/* A column whose values are changed is always named. */
static void show_note(struct replicate *r, const char *note, json_t *columns)
{
	const size_t n = json_array_size(columns);
	const char *line = "";

	replicate_say(r, "  types       %zu column%s: %s", n, phrase_s(n),
		      note);
	for (size_t i = 0; i < n; i++) {
		const char *label = "";
		json_int_t count = 0;

		(void)json_unpack(json_array_get(columns, i), "[sI]", &label,
				  &count);
		if (!count && i >= NOTE_COLUMNS_SHOWN &&
		    !r->c->options.is_verbose) {
			line = REPLICATE_TEXT(r, "%s and %zu more", line,
					      n - i);
			break;
		}
		if (count)
			label = REPLICATE_TEXT(r, "%s (%" PRId64 " value%s)",
					       label, (int64_t)count,
					       phrase_s((size_t)count));
		if (i && strlen(line) + strlen(label) > NOTE_LINE_BYTES) {
			replicate_say(r, "                %s,", line);
			line = "";
		}
		line = REPLICATE_TEXT(r, "%s%s%s", line, line[0] ? ", " : "",
				      label);
	}
	replicate_say(r, "                %s", line);
}

void translated_show_choices(struct replicate *r)
{
	json_t *notes = json_object(), *columns;
	const char *note;

	for (size_t i = 0; i < r->tables.n; i++)
		group_by_note(r, r->tables.names[i], notes);
	json_object_foreach(notes, note, columns)
	{
		show_note(r, note, columns);
	}
	json_decref(notes);
}
