/* Reads a table's `nested`, and connects its fields to it. */
#include <string.h>

#include "connectors/http/api_draft.h"
#include "connectors/http/nested.h"

static void read_members(const struct api_reader *r,
			 const struct connector_option *words,
			 const struct connector_tree *all, struct nested *out)
{
	struct nested_member *members = arena_zero(
		r->arena, connector_tree_count(all), sizeof *members);

	out->members = members;
	if (!all || !api_is_mapping(r, all))
		return;
	for (const struct connector_tree *m = all->first; m; m = m->next) {
		struct api_draft_field d = {.type = VALUE_TEXT};

		api_read_word(r, api_word(words, "members")->below, m, &d);
		if (!d.f.path)
			d.f.path =
				api_text_as(r, API_HOW_PATH,
					    &(struct connector_tree){
						    .kind = CONNECTOR_TREE_TEXT,
						    .name = m->name,
						    .text = m->name,
						    .origin = m->origin});
		members[out->n_members++] = (struct nested_member){
			.name = m->name,
			.path = d.f.path,
			.to = d.f.to ? d.f.to : d.f.path,
			.type = (enum value_type)d.type,
			.is_quoted = d.f.is_quoted,
			.is_written = d.writes != SERVICE_NEVER};
	}
}

static void read_names(const struct api_reader *r,
		       const struct connector_tree *list, struct nested *out)
{
	const char **names =
		arena_zero(r->arena, connector_tree_count(list), sizeof *names);

	out->names = names;
	if (list && list->kind != CONNECTOR_TREE_LIST) {
		api_report(r, list, CONNECTOR_BAD_TYPE,
			   "'names' must be a list",
			   "write it like names: [lines.quantity]");
		return;
	}
	for (const struct connector_tree *m = list ? list->first : NULL; m;
	     m = m->next) {
		names[out->n_names] = api_text(r, m);
		out->n_names += names[out->n_names] != NULL;
	}
}

static struct nested read_nested(const struct api_reader *r,
				 const struct connector_tree *tree)
{
	const struct connector_option *table =
		api_word(api_options, "tables")->below->below;
	const struct connector_option *words =
		api_word(table, "nested")->below->below;
	struct nested out = {.name = tree->name};

	api_read_words(r, words, tree, &out);
	read_members(r, words, connector_tree_at(tree, "members"), &out);
	read_names(r, connector_tree_at(tree, "names"), &out);
	if (out.path && !*out.path)
		out.path = NULL;
	if (!out.n_members && (out.remove || out.query || out.get.method))
		api_report(r, tree, CONNECTOR_MISSING_KEY,
			   "`delete`, `query` and `get` apply only to a list",
			   "add `members`, or remove them");
	if (out.n_members && (!out.path || out.update))
		api_report(
			r, tree, CONNECTOR_CONFLICT,
			"a list needs a `path`, and cannot have `update`",
			"a list is replaced by `create`, together with `delete` or `query`");
	return out;
}

static void vet_list(const struct api_reader *r,
		     const struct connector_tree *at, const struct api_field *f,
		     const struct service_field *column)
{
	const struct nested *list = f->nested;
	bool has_item = !f->reference.table;

	for (size_t i = 0; f->reference.item && i < list->n_members; i++)
		has_item |= !strcmp(list->members[i].name, f->reference.item);
	if (column->type != VALUE_JSON)
		api_report(r, at, CONNECTOR_CONFLICT,
			   "a field that holds a list must have the type json",
			   "write type: json");
	if (!has_item || f->reference.is_many ||
	    (f->reference.table && (!f->reference.by || list->get.method)))
		api_report(r, at, CONNECTOR_CONFLICT,
			   "a reference in a list needs `item` and `by`, "
			   "and works with neither `many` nor the list's `get`",
			   "name the member that holds the ID, as in { "
			   "references: products, by: code, item: sku }");
	if (column->writes == SERVICE_ALWAYS && !list->remove && !list->query)
		api_report(
			r, at, CONNECTOR_CONFLICT,
			"an update would add the list's records a second time",
			"give the list `delete` or `query`, or give the field write: create or write: never");
}

static void connect_field(const struct api_reader *r,
			  const struct nested *nested, struct api_field *f)
{
	f->nested = nested;
	if (nested->n_members) {
		f->path = nested->path;
		f->reference.is_in_list = true;
	} else if (nested->path) {
		f->path = api_say(r, "%s.%s", nested->path, f->path);
	}
}

static void read_field(const struct api_reader *r,
		       const struct connector_tree *table,
		       const struct nested *all, struct api_table *t, size_t i)
{
	const size_t n =
		connector_tree_count(connector_tree_at(table, "nested"));
	const struct connector_tree *at = connector_tree_at(
		connector_tree_at(table, "fields"), t->columns[i].name);
	struct api_field *f = &t->fields[i];
	size_t k = 0;

	while (k < n && (!all[k].name || strcmp(all[k].name, f->in) != 0))
		k++;
	if (k == n) {
		api_report(r, at, CONNECTOR_REFERENCE,
			   api_say(r, "'%.64s' has no nested record '%.64s'",
				   table->name, f->in),
			   "add it to `nested`");
		return;
	}
	connect_field(r, &all[k], f);
	if (all[k].n_members)
		vet_list(r, at, f, &t->columns[i]);
	if (all[k].query && (t->update.max > 1 || t->update.batch))
		api_report(
			r, at, CONNECTOR_CONFLICT,
			"a list's `query` cannot apply to a batch of updates",
			"remove `max` and `batch` from `update`");
}

void api_read_nested(const struct api_reader *r,
		     const struct connector_tree *table,
		     struct service_table *s, struct api_table *t)
{
	const struct connector_tree *tree = connector_tree_at(table, "nested");
	struct nested *all =
		arena_zero(r->arena, connector_tree_count(tree), sizeof *all);
	size_t n = 0;

	if (tree && api_is_mapping(r, tree))
		for (const struct connector_tree *m = tree->first; m;
		     m = m->next)
			all[n++] = read_nested(r, m);
	for (size_t i = 0; i < s->n_fields; i++)
		if (t->fields[i].in)
			read_field(r, table, all, t, i);
	/* Their IDs are taken from the record as it was just read. */
	for (size_t i = 0; i < n; i++)
		s->is_whole |= all[i].update || all[i].remove;
	if (n && !s->can_get)
		api_report(r, tree, CONNECTOR_MISSING_KEY,
			   "a table with nested records needs a 'get' request",
			   "add `get`");
}
