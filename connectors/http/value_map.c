#include "connectors/http/value_map.h"

#include <string.h>

#include "connectors/http/path.h"

/* One entry for each of the API's values, in the order of the definition. */
struct value_map {
	const char *name;
	const struct connector_tree *member;
	struct value_map *next;
};

static bool is_wildcard(const struct connector_tree *member)
{
	return strcmp(member->text, "*") == 0;
}

static bool is_null(const struct connector_tree *member)
{
	return member->kind == CONNECTOR_TREE_NULL;
}

static void add_member(const struct api_reader *r, struct value_map **map,
		       const char *name, const struct connector_tree *member)
{
	if (!is_null(member) && !api_text(r, member))
		return;
	for (; *map; map = &(*map)->next)
		if (is_null((*map)->member) == is_null(member) &&
		    strcmp((*map)->member->text, member->text) == 0)
			api_report(
				r, member, CONNECTOR_CONFLICT,
				api_say(r,
					"this value is already listed for '%.64s'",
					(*map)->name),
				"list each of the API's values once");
	*map = arena_zero(r->arena, 1, sizeof **map);
	**map = (struct value_map){.name = name, .member = member};
}

const struct value_map *value_map_read(const struct api_reader *r,
				       const struct connector_tree *field,
				       enum value_type type)
{
	const struct connector_tree *all = connector_tree_at(field, "values");
	struct value_map *map = NULL;

	if (!all || !api_is_mapping(r, all))
		return NULL;
	if (type != VALUE_TEXT || connector_tree_at(field, "format") ||
	    connector_tree_at(field, "references"))
		api_report(
			r, all, CONNECTOR_CONFLICT,
			"`values` needs a text field without `references` or `format`",
			"set `type: text` and remove those keys; "
			"the API's values may still be numbers");
	for (const struct connector_tree *g = all->first; g; g = g->next) {
		const bool is_list = g->kind == CONNECTOR_TREE_LIST;
		const struct connector_tree *first = is_list ? g->first : g;

		if (!first || is_wildcard(first))
			api_report(
				r, g, CONNECTOR_BAD_VALUE,
				api_say(r, "'%.64s' has no value to write",
					g->name),
				"list the value that Synod should write first");
		for (const struct connector_tree *m = first; m;
		     m = is_list ? m->next : NULL)
			add_member(r, &map, g->name, m);
	}
	return map;
}

static struct value text_value(enum value_type type, const char *text)
{
	return (struct value){
		.state = VALUE_SET, .type = type, .bytes = bytes_of_text(text)};
}

bool value_map_name(const struct value_map *map, struct bytes json,
		    struct arena *arena, struct value *name)
{
	const struct value_map *found = NULL;
	struct bytes text = {0};
	const bool has_text = map && path_text(json, NULL, arena, &text);

	for (; map; map = map->next) {
		const struct connector_tree *m = map->member;
		const bool is_listed =
			is_null(m)
				? json.len && json.data[0] == 'n'
				: has_text &&
					  !bytes_compare(
						  text, bytes_of_text(m->text));

		if (is_listed || (has_text && is_wildcard(m) && !found))
			found = map;
	}
	if (found)
		*name = text_value(VALUE_TEXT, found->name);
	return found != NULL;
}

bool value_map_choice(const struct value_map *map, const struct value *name,
		      size_t i, struct value *out)
{
	size_t n = 0;

	for (; map && name->state == VALUE_SET; map = map->next) {
		const struct connector_tree *m = map->member;

		if (bytes_compare(name->bytes, bytes_of_text(map->name)) ||
		    is_wildcard(m) || n++ < i)
			continue;
		*out = is_null(m) ? (struct value){.state = VALUE_NULL}
				  : text_value(m->kind == CONNECTOR_TREE_WORD
						       ? VALUE_JSON
						       : VALUE_TEXT,
					       m->text);
		return true;
	}
	if (n || i)
		return false;
	*out = *name;
	return true;
}
