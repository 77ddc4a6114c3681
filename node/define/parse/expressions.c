/* Validates Lua expressions: mappings (to_NAME and from_NAME), row filters and
 * scripts. */
#include <string.h>

#include "node/define/parse/internal.h"

size_t parse_mapping_prefix(const char *key)
{
	if (strncmp(key, "to_", 3) == 0)
		return 3;
	return strncmp(key, "from_", 5) == 0 ? 5 : 0;
}

/*
 * Splits a key such as "to_shop" into its direction and connection name.
 * Returns NULL for any other key.
 */
static const char *connection_of(const char *key, bool *is_to)
{
	size_t way = parse_mapping_prefix(key);

	*is_to = way && key[0] == 't';
	return way ? key + way : NULL;
}

bool define_is_mapping(const struct define_sync *s, const char *key)
{
	return !define_is_member(s, key) && parse_mapping_prefix(key) > 0;
}

const struct yaml_node *define_mapping(const struct define_sync *s,
				       const struct define_field *f,
				       const char *connection, bool is_to)
{
	/* With two sides, to_FIRST means the same as from_SECOND. */
	const char *first = s->members[0].text;
	bool may_turn = !is_to && s->n_members == 2;
	for (size_t i = 0; i < f->sides.n; i++) {
		const struct yaml_node *key = f->sides.keys[i];
		bool is_to_key;
		const char *name = connection_of(key->text, &is_to_key);
		if (!name || define_is_member(s, key->text))
			continue;
		if ((strcmp(name, connection) == 0 && is_to_key == is_to) ||
		    (may_turn && is_to_key && strcmp(name, first) == 0))
			return key->value;
	}
	return NULL;
}

/* Counts the leading spaces of a line of the file. */
static unsigned indent_of(struct bytes source, unsigned line)
{
	const uint8_t *at = source.data, *end = at + source.len;
	unsigned n = 0;
	for (; line > 1 && at < end; at++)
		line -= *at == '\n';
	while (at < end && *at++ == ' ')
		n++;
	return n;
}

void parse_expression(struct config_problems *problems,
		      const struct yaml_node *node,
		      const struct script_source *source)
{
	struct script *s = script_new();
	struct script_place at;
	struct err e;
	int function;
	if (script_compile(s, source, &function, &at, &e)) {
		struct config_place place = node->place;
		size_t offset = at.column ? at.column - 1 : 0;
		if (node->is_block && at.line) {
			unsigned first = node->place.line + 1;
			place.line += at.line;
			place.column =
				indent_of(problems->source, first) + at.column;
		} else if (at.line <= 1) {
			place = define_place(node, offset);
		}
		config_problem_add(problems, place, PROBLEM_BAD_VALUE, "%s",
				   e.text);
		config_problem_note(
			problems,
			"for the expression syntax, see docs/reference/expressions.md");
	}
	script_free(s);
}

static void count_asked(void *ctx, struct bytes name, size_t at)
{
	size_t *n = ctx;
	(*n)++;
}

void parse_row_expression(struct config_problems *problems,
			  const struct yaml_node *node, const char *name)
{
	const struct script_source source = {
		.name = name, .text = node->text, .parameters = "row"};
	size_t n_problems = problems->n, n = 0, at = 0;
	struct err e;
	parse_expression(problems, node, &source);
	if (problems->n == n_problems &&
	    script_asks(node->text, count_asked, &n, &at, &e))
		config_problem_add(problems, define_place(node, at),
				   PROBLEM_BAD_VALUE, "%s", e.text);
}

bool parse_filter_expression(struct config_problems *problems,
			     const struct yaml_node *node)
{
	size_t n = 0;
	(void)script_asks(node->text, count_asked, &n, NULL, NULL);
	if (n)
		parse_row_expression(problems, node, "where");
	return n > 0;
}

void parse_mapping_key(struct config_problems *problems,
		       const struct define_sync *s, const struct yaml_node *key)
{
	bool is_to;
	const char *name = connection_of(key->text, &is_to);
	const struct yaml_node *node = parse_key_value(problems, key);
	if (!node || s->n_members == 0)
		return;
	if (!define_is_member(s, name)) {
		config_problem_add(
			problems, key->place, PROBLEM_REFERENCE,
			"'%.64s' is not a connection of sync '%.64s'; "
			"correct the name",
			name, s->name);
		return;
	}
	bool is_first = strcmp(name, s->members[0].text) == 0;
	if (is_first && (is_to ? s->n_members != 2 : s->is_two_way)) {
		config_problem_add(
			problems, key->place, PROBLEM_CONFLICT,
			"'%.64s' is the first connection, "
			"so its values are the reference and cannot be transformed%s",
			name, is_to ? "" : " in a bidirectional sync");
		config_problem_note(
			problems,
			"put the expressions on the other connections: to_%.64s, from_%.64s",
			s->members[s->n_members - 1].text,
			s->members[s->n_members - 1].text);
		return;
	}
	const struct script_source source = {
		.name = key->text, .text = node->text, .parameters = "v"};
	parse_expression(problems, node, &source);
}
