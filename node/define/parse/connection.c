/* Validates the type and the options of each connection. A secret must be a
 * reference, never plain text. */
#include <inttypes.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/config/nearest.h"
#include "node/define/parse/internal.h"

struct check {
	struct define_text *text;
	struct config_problems *problems;
	connector_list kinds;
};

static const char secret_prefix[] = "secret://";

const struct yaml_node *parse_key_value(struct config_problems *problems,
					const struct yaml_node *key)
{
	const struct yaml_node *node = key->value;
	if (!node || node->kind == TREE_BROKEN)
		return NULL;
	if (node->kind != TREE_TEXT) {
		config_problem_add(
			problems, node->place, PROBLEM_BAD_TYPE,
			"'%.64s' must be a single value; remove the list or mapping",
			key->text);
		return NULL;
	}
	if (node->len == 0) {
		config_problem_add(
			problems, key->place, PROBLEM_BAD_VALUE,
			"'%.64s' has no value; give it one, or remove the line",
			key->text);
		return NULL;
	}
	return node;
}

static const struct connector_option *find_option(const struct connector *k,
						  const char *name)
{
	for (const struct connector_option *o = k->options; o && o->name; o++)
		if (strcmp(o->name, name) == 0)
			return o;
	return NULL;
}

static void report_option(struct check *c, const struct connector *k,
			  const struct yaml_node *key)
{
	struct config_nearest near = config_nearest_init(key->text);
	for (const struct connector_option *o = k->options; o && o->name; o++)
		config_nearest_try(&near, o->name);
	config_problem_add(c->problems, key->place, PROBLEM_UNKNOWN_KEY,
			   "unknown key '%.64s' for %s %s connection",
			   key->text, strchr("aeiou", k->type[0]) ? "an" : "a",
			   k->type);
	config_problem_guess(
		c->problems, near.best,
		"to list the valid keys: synodctl explain connections.%s",
		k->type);
}

/* A Boolean is stored in lower case, however it was written. */
static void check_word(struct check *c, const struct connector_option *o,
		       struct yaml_node *node)
{
	const char *word = node->text;
	bool flag;

	if (config_value_bool(word, &flag))
		word = flag ? "true" : "false";
	for (size_t i = 0; o->words[i]; i++)
		if (strcmp(o->words[i], word) == 0) {
			node->text = word;
			return;
		}
	config_problem_add(c->problems, node->place, PROBLEM_BAD_VALUE,
			   "'%.64s' is not an allowed value", node->text);
	config_field_note_words(o->words, node->text, c->problems);
}

/* A secret option must be a secret:// reference, and no other option may be. */
static void check_secret(struct check *c, const struct connector_option *o,
			 const struct yaml_node *node)
{
	bool is_reference = strncmp(node->text, secret_prefix,
				    sizeof secret_prefix - 1) == 0;
	if (o->is_secret && !is_reference) {
		config_problem_add(c->problems, node->place, PROBLEM_SECRET,
				   "'%s' must not be written in plain text",
				   o->name);
		config_problem_note(
			c->problems,
			"write secret://NAME, and store the value with synodctl secret set NAME");
		config_problems_hide(c->problems, node->place, node->end);
	} else if (!o->is_secret && is_reference) {
		config_problem_add(c->problems, node->place, PROBLEM_SECRET,
				   "'%s' does not accept a secret reference",
				   o->name);
		config_problem_note(c->problems, "write the value itself");
	} else if (is_reference &&
		   !config_value_name(node->text + sizeof secret_prefix - 1)) {
		config_problem_add(c->problems, node->place, PROBLEM_BAD_VALUE,
				   "the secret has no name, or an invalid one");
		config_problem_note(
			c->problems,
			"write secret://NAME, where NAME has letters, digits, '-', '_' and '.'");
	}
}

/*
 * A path must not be a block scalar, because paths.c may rewrite it in place.
 */
static void check_paths(struct check *c, const struct define_connection *k)
{
	for (size_t i = 0; i < k->options.n; i++) {
		const struct yaml_node *key = k->options.keys[i];
		const struct connector_option *o =
			find_option(k->connector, key->text);
		if (o && o->is_path && key->value && key->value->is_block)
			config_problem_add(
				c->problems, key->value->place,
				PROBLEM_BAD_VALUE,
				"'%s' must be on the same line as its key, not in a block scalar",
				o->name);
	}
}

static void check_scalar(struct check *c, const struct connector_option *o,
			 const struct yaml_node *key)
{
	const struct yaml_node *node = parse_key_value(c->problems, key);
	int64_t number = 0;

	if (!node)
		return;
	check_secret(c, o, node);
	if (o->words)
		check_word(c, o, key->value);
	if (o->is_number && !config_value_integer(node->text, &number)) {
		config_problem_add(
			c->problems, node->place, PROBLEM_BAD_VALUE,
			"'%.64s' is not a whole number; write digits only",
			node->text);
		config_problem_note(c->problems, "%s", o->doc);
	} else if (o->is_number && o->max > 0 &&
		   (number < 1 || number > o->max)) {
		config_problem_add(c->problems, node->place, PROBLEM_RANGE,
				   "'%.64s' is out of range", node->text);
		config_problem_note(c->problems, "allowed: 1 to %" PRId64,
				    o->max);
	}
}

/* -- nested options -------------------------------------------------------- */

static void report_nested_key(struct check *c, const struct connector_option *o,
			      const struct yaml_node *key)
{
	struct config_nearest near = config_nearest_init(key->text);

	for (const struct connector_option *w = o->below; w->name; w++)
		config_nearest_try(&near, w->name);
	config_problem_add(c->problems, key->place, PROBLEM_UNKNOWN_KEY,
			   "unknown key '%.64s' in '%s'", key->text, o->name);
	config_problem_guess(
		c->problems, near.best,
		"to list the valid keys: synodctl explain connections.TYPE");
}

static void check_nested(struct check *c, const struct connector_option *o,
			 const struct yaml_node *key);

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the table of options. */
static void check_mapping(struct check *c, const struct connector_option *o,
			  const struct yaml_node *node)
{
	if (!node || node->kind == TREE_BROKEN)
		return;
	if (node->kind != TREE_MAPPING) {
		config_problem_add(c->problems, node->place, PROBLEM_BAD_TYPE,
				   "'%s' must be written as %s", o->name,
				   o->form);
		config_problem_note(c->problems, "%s", o->doc);
		return;
	}
	for (const struct yaml_node *key = node->first; key; key = key->next) {
		const struct yaml_node *first = node->first;
		const struct connector_option *w =
			key->text ? define_word(o->below, key->text) : NULL;

		if (!key->text)
			continue;
		while (!first->text || strcmp(first->text, key->text) != 0)
			first = first->next;
		if (first != key)
			config_problem_add(c->problems, key->place,
					   PROBLEM_CONFLICT,
					   "'%.64s' appears twice in '%s'; "
					   "remove one",
					   key->text, o->name);
		else if (!w)
			report_nested_key(c, o, key);
		else if (w->below)
			check_nested(c, w, key);
		else
			check_scalar(c, w, key);
	}
}

/* A mapping, or a list of them if the option's form is one.
 * NOLINTNEXTLINE(misc-no-recursion): as deep as the table of options. */
static void check_nested(struct check *c, const struct connector_option *o,
			 const struct yaml_node *key)
{
	const struct yaml_node *node = key->value;

	if (!node || node->kind != TREE_LIST || o->form[0] != '[') {
		check_mapping(c, o, node);
		return;
	}
	for (node = node->first; node; node = node->next)
		check_mapping(c, o, node);
}

/* The cluster stores a nested option as JSON. */
static void store_options(struct check *c, struct define_connection *k)
{
	const struct connector_option *options = k->connector->options;
	size_t n = 0;

	while (options[n].name)
		n++;
	const char **stored =
		arena_zero(&c->text->tree.arena, n, sizeof *stored);
	for (size_t i = 0; i < n; i++) {
		const struct yaml_node *key =
			define_key(&k->options, options[i].name);

		stored[i] = key && options[i].is_tree
				    ? parse_as_json(c->text, key)
				    : define_given(k, &options[i]);
	}
	k->stored = stored;
	k->is_stored = true;
}

/* Returns whether the option is nested. */
static bool check_option(struct check *c, const struct connector *k,
			 const struct yaml_node *key)
{
	const struct connector_option *o = find_option(k, key->text);

	if (!o)
		report_option(c, k, key);
	else if (o->is_tree)
		check_nested(c, o, key);
	else
		check_scalar(c, o, key);
	return o && o->is_tree;
}

static void report_type(struct check *c, const struct define_connection *k)
{
	/* Each is built only where its library is. */
	static const char *const optional[] = {"files", "kafka", "ldap",
					       "nats"};
	const struct yaml_node *node = k->type_key->value;
	struct config_nearest near = config_nearest_init(k->type);
	char types[128];

	connector_types(c->kinds, "|", types, sizeof types);
	for (size_t i = 0; c->kinds(i); i++)
		config_nearest_try(&near, c->kinds(i)->type);
	for (size_t i = 0; i < sizeof(optional) / sizeof(optional[0]); i++) {
		if (strcmp(optional[i], k->type) != 0)
			continue;
		config_problem_add(
			c->problems, node->place, PROBLEM_LATER,
			"this program was built without support for type '%s'; "
			"install a build that includes it",
			k->type);
		config_problem_note(c->problems, "available types: %s", types);
		return;
	}
	config_problem_add(c->problems, node->place, PROBLEM_BAD_VALUE,
			   "unknown connection type '%.64s'", k->type);
	config_problem_note(c->problems, "%s%s%sallowed: %s",
			    near.best ? "did you mean '" : "",
			    near.best ? near.best : "", near.best ? "'? " : "",
			    types);
}

void parse_report_reserved_name(struct config_problems *problems,
				const struct yaml_node *key)
{
	config_problem_add(problems, key->place, PROBLEM_BAD_VALUE,
			   "a connection cannot be named '%s'", key->text);
	config_problem_note(problems,
			    "the name is reserved for a table setting; "
			    "choose another name");
}

/*
 * Rejects a connection that is named like a table setting, because a table's
 * entry could not refer to it. The list is fixed, unlike parse_is_setting():
 * the first release accepted all other names, and its definitions must stay
 * valid.
 */
static void check_name(struct check *c, const struct yaml_node *key)
{
	static const char *const taken[] = {"table", "fields", "key", "where",
					    "on_leave"};
	for (size_t i = 0; i < sizeof(taken) / sizeof(taken[0]); i++)
		if (strcmp(taken[i], key->text) == 0)
			parse_report_reserved_name(c->problems, key);
}

static void check_connection(struct check *c, struct define_connection *k)
{
	check_name(c, k->key);
	if (!k->type || !k->type_key)
		return;
	k->connector = connector_in(c->kinds, k->type);
	if (!k->connector) {
		report_type(c, k);
		return;
	}
	check_paths(c, k);
	if (k->connector->trees.vet) {
		parse_nested_options(c->text, k, c->problems);
		return;
	}
	bool has_nested = false;
	for (size_t i = 0; i < k->options.n; i++)
		has_nested |= check_option(c, k->connector, k->options.keys[i]);
	if (has_nested && c->text->tree.is_whole)
		store_options(c, k);
	for (const struct connector_option *o = k->connector->options;
	     o && o->name; o++) {
		if (!o->is_required || define_key(&k->options, o->name))
			continue;
		config_problem_add(
			c->problems, k->key->place, PROBLEM_MISSING_KEY,
			"'connections.%.64s.%s' is missing; add it to the connection",
			k->name, o->name);
		config_problem_note(c->problems, "%s", o->doc);
	}
}

/* -- duplicate connections ------------------------------------------------- */

static bool is_same_option(const struct define_connection *a,
			   const struct define_connection *b,
			   const struct connector_option *o)
{
	const char *x = define_option(a, o);
	const char *y = define_option(b, o);
	return x == y || (x && y && strcmp(x, y) == 0);
}

/*
 * Rejects two connections with equal options. A sync between them would
 * replicate a database into itself.
 */
static void check_twins(struct check *c, const struct define_connection *a,
			const struct define_connection *b)
{
	if (!a->connector || a->connector != b->connector ||
	    (a->stored && !a->is_stored))
		return;
	for (const struct connector_option *o = a->connector->options;
	     o && o->name; o++)
		if (!is_same_option(a, b, o))
			return;
	config_problem_add(c->problems, b->key->place, PROBLEM_CONFLICT,
			   "'%.64s' and '%.64s' are the same database", a->name,
			   b->name);
	bool are_sites = a->key->origin && a->key->origin == b->key->origin;
	config_problem_note(
		c->problems,
		are_sites
			? "use $site in the settings that differ between sites"
			: "define it once; a connection can be used in many syncs");
}

void parse_connection_options(struct define_text *d, connector_list kinds,
			      struct config_problems *problems)
{
	struct check c = {d, problems, kinds};

	for (size_t i = 0; i < d->n_connections; i++) {
		check_connection(&c, &d->connections[i]);
		for (size_t j = 0; j < i; j++)
			check_twins(&c, &d->connections[j], &d->connections[i]);
	}
}
