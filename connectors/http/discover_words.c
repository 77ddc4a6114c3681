/* The keys of `discover`, and how they are read. */
#include <stddef.h>
#include <string.h>

#include "connectors/http/discover_inner.h"

#define OWN(n, f, text) .name = (n), .form = (f), .doc = (text)
#define WORD(n, h, member, f, text)          \
	OWN(n, f, text), .how = API_HOW_##h, \
			 .place = offsetof(struct discover_source, member)

/* clang-format off */
static const struct connector_option lookup_words[] = {
	{WORD("call", CALL, lookup, "METHOD /path",
		"HTTP method and path of the lookup."), .is_required = true},
	{WORD("id", TEXT, lookup_id, "PATH",
		"Path in its response of the value for {id}."),
		.is_required = true},
	{0}};

#define LISTING \
	{WORD("call", CALL, request, "METHOD /path", \
		"HTTP method and path. {object} is the object's name, and " \
		"{page} the position in the listing."), .is_required = true}, \
	{WORD("body", JSON, request.body, "JSON", \
		"Request body, written as YAML.")}, \
	{WORD("accept", TEXT, accept, "TEXT", \
		"Media type to request instead of application/json.")}, \
	{WORD("rows", PATH, request.shape.rows, "PATH", \
		"Path of the list in the response, or of a mapping whose " \
		"keys are the names. By default, it is the whole response.")}, \
	{WORD("next", TEXT, next, "Link | count | offset | PATH", \
		"Pagination method, as in `changes`.")}, \
	{WORD("error", PATH, request.error, "PATH", \
		"Path of an error in a response that has status 200.")}, \
	{WORD("name", PATH, name, "PATH", \
		"Path of the name in a row."), .preset = "name"}, \
	{WORD("label", PATH, label, "PATH", \
		"Path of the name that the system shows to its users.")}, \
	{OWN("skip", "CONDITION", \
		"Condition for rows to leave out. In `discover`, conditions " \
		"can be joined by `and` and `or`.")}, \
	{OWN("custom", "CONDITION", \
		"Condition for what the customer has added.")}

static const struct connector_option object_words[] = {LISTING, {0}};

static const struct connector_option reference_words[] = {
	{WORD("path", PATH, references, "PATH",
		"Path of the referenced object's name, or of a list of names."),
		.is_main = true, .is_required = true},
	{OWN("when", "CONDITION", "Condition for fields that are references.")},
	{0}};

static const struct connector_option value_words[] = {
	{WORD("rows", PATH, values, "PATH",
		"Path of the list of values, or of a text with one on each "
		"line."), .is_main = true, .is_required = true},
	{WORD("value", PATH, value, "PATH",
		"Path of the value in an item of that list. Where an item has "
		"none, its `name` is used.")},
	{WORD("call", CALL, values_request, "METHOD /path",
		"Request for the pick list of the field {id}, if the listing "
		"does not have it. `rows` then refers to its response.")},
	{WORD("id", PATH, values_id, "PATH",
		"Path in the field's row of the value for {id}."),
		.preset = "id"},
	{OWN("skip", "CONDITION", "Condition for items to leave out.")},
	{OWN("when", "CONDITION", "Condition for fields with a pick list.")},
	{0}};

static const struct connector_option field_words[] = {
	LISTING,
	{OWN("for", "[TABLE, ...]",
		"The tables that this request describes. By default, it "
		"describes those that no `for` names.")},
	{OWN("lookup", "{call, id}",
		"A request to send first, whose result replaces {id} in "
		"`call`."), .below = lookup_words},
	{OWN("type", "PATH | [PATH, ...]",
		"Path of the API's name for the field's type. Of several, the "
		"first whose value is listed in `types` counts."),
		.is_required = true},
	{OWN("defaults", "{path, clear, ...}",
		"Settings for the declaration of each field, unless `types` "
		"overrides them. {name} is the field's name, and {name:lower} "
		"the same in lower case.")},
	{OWN("types", "{API TYPE: TYPE}",
		"Overrides entries of the common `types` for this request.")},
	{WORD("column", PATH, column, "PATH",
		"Path of a text from which a custom field's column name is "
		"derived, if its name is only a number or code.")},
	{OWN("required", "CONDITION",
		"Condition for fields that a new record must have.")},
	{OWN("read_only", "CONDITION",
		"Condition for fields that cannot be written.")},
	{OWN("create_only", "CONDITION",
		"Condition for fields that cannot be updated.")},
	{OWN("references", "PATH | {path, when}",
		"Where a field names the object that it refers to."),
		.below = reference_words},
	{OWN("values", "PATH | {rows, value, ...}",
		"Where a field has its pick list."), .below = value_words},
	{0}};
static const struct connector_option source_words[] = {
	{OWN("*", "{call, rows, ...}",
		"A request that lists an object's fields. If several apply, "
		"the later ones add to what the earlier ones found."),
		.below = field_words},
	{0}};

const struct connector_option discover_words[] = {
	{OWN("object", "TEXT",
		"How a table's requests name its object, as in "
		"/items/{object}/. By default, the table's name is the "
		"object's name.")},
	{OWN("objects", "{call, rows, ...}",
		"Request that lists the objects."), .below = object_words},
	{OWN("fields", "{NAME: {...}}", "Requests that list fields."),
		.below = source_words},
	{OWN("types", "{API TYPE: TYPE}",
		"How to declare a field of each of the API's types, as under a "
		"table's `fields`. A key can list several types, separated by "
		"commas. {name} is the field's name.")},
	{OWN("table", "{key, changes, ...}",
		"Pattern for the table of an object that is not declared yet. "
		"{object} is the object's name.")},
	{OWN("needs", "[FIELD, ...]",
		"Fields that an object must have for `table` to work.")},
	{0}};
/* clang-format on */

/* -- conditions ------------------------------------------------------------ */
/* The length of the text up to the first `and` or `or` outside of quotes. */
static size_t clause_len(const char *text)
{
	char quote = 0;
	size_t len = 0;

	for (; text[len]; len++) {
		const char c = text[len];

		if (quote && c == quote)
			quote = 0;
		else if (!quote && (c == '\'' || c == '"'))
			quote = c;
		else if (!quote && (strncmp(text + len, " and ", 5) == 0 ||
				    strncmp(text + len, " or ", 4) == 0))
			break;
	}
	return len;
}

static const struct discover_test *read_test(const struct api_reader *r,
					     const struct connector_tree *in,
					     const char *key)
{
	static const struct connector_option word = {.how = API_HOW_CONDITION};
	const struct connector_tree *t = connector_tree_at(in, key);
	const struct discover_test *first = NULL, **tail = &first;

	for (const char *at = t ? api_text(r, t) : NULL; at;) {
		struct discover_test *test =
			arena_zero(r->arena, 1, sizeof *test);
		struct connector_tree *clause =
			arena_copy(r->arena, t, sizeof *t);
		const size_t len = clause_len(at);

		clause->text = arena_text(r->arena, at, len);
		api_read_word(r, &word, clause, &test->condition);
		test->is_and = at[len] && at[len + 1] == 'a';
		*tail = test;
		tail = &test->next;
		at = at[len] ? strchr(at + len + 1, ' ') + 1 : NULL;
	}
	return first;
}

/* -- lists ----------------------------------------------------------------- */
const struct connector_tree *discover_next(const struct connector_tree *t,
					   const struct connector_tree *last)
{
	if (!t || t->kind != CONNECTOR_TREE_LIST)
		return last ? NULL : t;
	return last ? last->next : t->first;
}

static const struct connector_tree *read_list(const struct api_reader *r,
					      const struct connector_tree *in,
					      const char *key, enum api_how how)
{
	const struct connector_tree *t = connector_tree_at(in, key);

	for (const struct connector_tree *m = NULL; (m = discover_next(t, m));)
		(void)api_text_as(r, how, m);
	return t;
}

static const struct connector_tree *
read_mapping(const struct api_reader *r, const struct connector_tree *in,
	     const char *key)
{
	const struct connector_tree *t = connector_tree_at(in, key);

	return t && api_is_mapping(r, t) ? t : NULL;
}

/* -- requests -------------------------------------------------------------- */
static void read_listing(const struct api_reader *r,
			 const struct connector_option *words,
			 const struct connector_tree *t,
			 struct discover_source *out)
{
	out->title = t->name;
	api_read_words(r, words, t, out);
	out->skip = read_test(r, t, "skip");
	out->custom = read_test(r, t, "custom");
}

static void read_source(const struct api_reader *r,
			const struct connector_tree *t,
			struct discover_source *out)
{
	const struct connector_tree *references =
		connector_tree_at(t, "references");
	const struct connector_tree *values = connector_tree_at(t, "values");

	read_listing(r, field_words, t, out);
	api_read_words(r, lookup_words, connector_tree_at(t, "lookup"), out);
	api_read_words(r, reference_words, references, out);
	api_read_words(r, value_words, values, out);
	out->tables = read_list(r, t, "for", API_HOW_TEXT);
	out->type = read_list(r, t, "type", API_HOW_PATH);
	out->defaults = read_mapping(r, t, "defaults");
	out->types = read_mapping(r, t, "types");
	out->required = read_test(r, t, "required");
	out->read_only = read_test(r, t, "read_only");
	out->create_only = read_test(r, t, "create_only");
	out->references_when = read_test(r, references, "when");
	out->values_when = read_test(r, values, "when");
	out->value_skip = read_test(r, values, "skip");
}

void discover_read(const struct api_reader *r, const struct connector_tree *t,
		   struct discover_plan *out)
{
	const struct connector_tree *object = connector_tree_at(t, "object");
	const struct connector_tree *objects = connector_tree_at(t, "objects");
	const struct connector_tree *fields = read_mapping(r, t, "fields");

	*out = (struct discover_plan){0};
	api_read_words(r, discover_words, t, out);
	out->object = object ? api_text_as(r, API_HOW_TEXT, object) : NULL;
	out->types = read_mapping(r, t, "types");
	out->table = read_mapping(r, t, "table");
	out->needs = read_list(r, t, "needs", API_HOW_TEXT);
	if (objects)
		read_listing(r, object_words, objects, &out->objects);
	out->sources = arena_zero(r->arena, connector_tree_count(fields),
				  sizeof *out->sources);
	for (const struct connector_tree *m = fields ? fields->first : NULL; m;
	     m = m->next)
		read_source(r, m, &out->sources[out->n_sources++]);
}

/* -- types ----------------------------------------------------------------- */
static bool is_listed(const char *names, const char *name)
{
	for (const char *at = names; *at;) {
		const size_t len = strcspn(at, ",");

		if (len == strlen(name) && strncmp(at, name, len) == 0)
			return true;
		at += len + strspn(at + len, ", ");
	}
	return false;
}

/* The last match counts, because a definition's own keys follow those of the
 * built-in description. */
const struct connector_tree *discover_type(const struct connector_tree *types,
					   const char *native)
{
	const struct connector_tree *found = NULL;

	for (const struct connector_tree *m = types ? types->first : NULL; m;
	     m = m->next)
		if (is_listed(m->name, native))
			found = m;
	return found;
}

/* -- a new definition ------------------------------------------------------ */
static void vet_types(const struct api_reader *r,
		      const struct connector_option *field,
		      const struct connector_tree *types)
{
	for (const struct connector_tree *m = types ? types->first : NULL; m;
	     m = m->next)
		api_read_word(r, field, m, &(struct api_draft_field){0});
}

void discover_vet(const struct api_reader *r, const struct connector_tree *t)
{
	const struct connector_option *table =
		api_word(api_options, "tables")->below->below;
	const struct connector_option *field = api_word(table, "fields")->below;
	struct discover_plan plan;

	if (!t)
		return;
	discover_read(r, t, &plan);
	if (plan.object && !strstr(plan.object, "{object}"))
		api_report(
			r, connector_tree_at(t, "object"), CONNECTOR_BAD_VALUE,
			"'object' does not contain {object}",
			"write the text around the object's name in a request, as in '/items/{object}/'");
	vet_types(r, field, plan.types);
	for (size_t i = 0; i < plan.n_sources; i++) {
		vet_types(r, field, plan.sources[i].types);
		api_read_word(r, field, plan.sources[i].defaults,
			      &(struct api_draft_field){0});
	}
	api_read_words(r, table, plan.table, &(struct api_draft_table){0});
}
