/* Runs the steps of the parse stage (see parse.h). */
#include "node/define/parse/parse.h"

#include <stdlib.h>
#include <string.h>

#include "node/define/parse/internal.h"

/*
 * -- connections that are named like a setting -------------------------------
 *
 * In the mapping of a table or a field, connection names and settings share one
 * namespace. The first release accepted connection names that have since become
 * settings. Its definitions must keep their meaning, so in a sync with such a
 * connection, that key with a scalar value refers to the connection.
 */
bool parse_is_newer_setting(const char *name)
{
	static const char *const released[] = {"table", "fields",    "key",
					       "where", "conflicts", "lossy",
					       "column"};

	for (size_t i = 0; i < sizeof released / sizeof released[0]; i++)
		if (strcmp(name, released[i]) == 0)
			return false;
	return name[0] && parse_is_setting(name);
}

/* Returns the first item of the key's list, or its value if that is no list. */
static struct yaml_node *first_item(const struct yaml_node *mapping,
				    const char *name)
{
	const struct yaml_node *key = mapping->kind == TREE_MAPPING
					      ? config_schema_key(mapping, name)
					      : NULL;

	if (!key || !key->value)
		return NULL;
	return key->value->kind == TREE_LIST ? key->value->first : key->value;
}

static void mark_namesake(struct yaml_node *items, const char *name)
{
	for (struct yaml_node *i = items; i; i = i->next)
		for (struct yaml_node *key = i->kind == TREE_MAPPING ? i->first
								     : NULL;
		     key; key = key->next)
			key->is_namesake |= key->kind == TREE_TEXT &&
					    strcmp(key->text, name) == 0 &&
					    key->value &&
					    key->value->kind == TREE_TEXT;
}

static void mark_member(const struct yaml_node *sync,
			const struct yaml_node *member)
{
	struct yaml_node *tables = first_item(sync, "tables");

	if (member->kind != TREE_TEXT || !parse_is_newer_setting(member->text))
		return;
	mark_namesake(tables, member->text);
	for (const struct yaml_node *t = tables; t; t = t->next) {
		mark_namesake(first_item(t, "fields"), member->text);
		mark_namesake(first_item(t, "key"), member->text);
	}
}

static void mark_namesakes(const struct yaml_node *root)
{
	static const char *const roles[] = {"between", "from", "to"};
	const struct yaml_node *syncs = first_item(root, "syncs");

	if (!syncs || syncs->kind != TREE_MAPPING)
		return;
	for (const struct yaml_node *s = syncs->first; s; s = s->next)
		for (size_t i = 0;
		     s->value && i < sizeof roles / sizeof roles[0]; i++)
			for (const struct yaml_node *m =
				     first_item(s->value, roles[i]);
			     m; m = m->next)
				mark_member(s->value, m);
}

/* -- reading --------------------------------------------------------------- */
/* Reports the blanks of `config new --template`, and returns their number. */
/* NOLINTNEXTLINE(misc-no-recursion): yaml_tree_read limits the depth. */
static size_t report_blanks(const struct yaml_node *node,
			    struct config_problems *problems)
{
	size_t n = 0;

	for (; node; node = node->next) {
		const char *blank = node->kind == TREE_TEXT
					    ? strstr(node->text, "FILL_IN(")
					    : NULL;

		n += report_blanks(node->first, problems) +
		     report_blanks(node->value, problems);
		if (!blank)
			continue;
		n++;
		config_problem_add(
			problems,
			define_place(node, (size_t)(blank - node->text)),
			PROBLEM_BAD_VALUE,
			"a blank of the template has not been filled in");
		config_problem_note(problems,
				    "replace FILL_IN(...) with your value; "
				    "the text in parentheses is an example");
	}
	return n;
}

/* config_schema_read() clears its target, so restore what was already set. */
static void read_settings(struct define_text *d,
			  struct config_problems *problems)
{
	struct define_text kept = *d;

	config_schema_read(define_fields(), &kept.tree, d, &kept.settings,
			   problems);
	d->tree = kept.tree;
	d->settings = kept.settings;
	d->lists = kept.lists;
	d->n_lists = kept.n_lists;
	d->is_diff = kept.is_diff;
}

/*
 * Parses into the empty d, and frees it on failure. current is NULL if the
 * active definition is not known.
 */
static struct define_text *
read_text(struct define_text *d, const Synod__Definition__Definition *current,
	  const struct define_source *source, struct config_problems *problems)
{
	const struct bytes text = source->text;
	size_t before = problems->n;

	config_problems_about(problems, source->file, text);
	config_settings_init(&d->settings);
	d->settings.is_brief = true;
	yaml_tree_read(&d->tree, text, problems);
	if (d->tree.root && report_blanks(d->tree.root, problems) == 0) {
		parse_site_lists(d, current, problems);
		problems->folds = d->n_lists > 0;
		parse_expand_sites(d, problems);
		mark_namesakes(d->tree.root);
		if (parse_expand_urls(&d->tree, source->kinds, problems)) {
			read_settings(d, problems);
			parse_validate(d, source->kinds, problems);
		}
	}
	if (problems->n == before)
		return d;
	define_text_free(d);
	return NULL;
}

struct define_text *define_read(struct bytes text, const char *file,
				connector_list kinds,
				struct config_problems *problems)
{
	return read_text(mem_zero(1, sizeof(struct define_text)), NULL,
			 &(struct define_source){text, file, kinds}, problems);
}

struct define_text *
define_read_for(const Synod__Definition__Definition *current, struct bytes text,
		const char *file, connector_list kinds,
		struct config_problems *problems)
{
	static const Synod__Definition__Definition none =
		SYNOD__DEFINITION__DEFINITION__INIT;

	return read_text(mem_zero(1, sizeof(struct define_text)),
			 current ? current : &none,
			 &(struct define_source){text, file, kinds}, problems);
}

struct define_text *
define_read_diff(const Synod__Definition__Definition *current,
		 const struct define_source *source,
		 struct config_problems *problems)
{
	struct define_text *d = mem_zero(1, sizeof *d);

	d->is_diff = true;
	return read_text(d, current, source, problems);
}

void define_text_free(struct define_text *d)
{
	if (!d)
		return;
	config_settings_clear(&d->settings);
	yaml_tree_clear(&d->tree);
	free(d);
}
