/* The key `url` of database connections in a definition. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/config/yaml_tree.h"
#include "node/define/common/db_url.h"
#include "node/define/define.h"
#include "node/define/parse/internal.h"

bool define_is_from_url(const struct yaml_node *key)
{
	return key && key->origin && strcmp(key->origin->text, "url") == 0 &&
	       strcmp(key->text, "url") != 0;
}

static const char *scalar_of(const struct yaml_node *key)
{
	return key && key->value->kind == TREE_TEXT ? key->value->text : "";
}

static struct yaml_node *derive_node(struct arena *arena,
				     const struct yaml_node *origin,
				     const char *text)
{
	struct yaml_node *node = arena_alloc(arena, sizeof *node);

	*node = (struct yaml_node){.kind = TREE_TEXT,
				   .place = origin->place,
				   .end = origin->end,
				   .text = text,
				   .len = strlen(text),
				   .origin = origin};
	return node;
}

static void add_derived(struct arena *arena, struct yaml_node *connection,
			const struct yaml_node *url, struct db_url_option o)
{
	struct yaml_node *key = derive_node(arena, url, o.name);

	key->value = derive_node(arena, url->value, o.value);
	key->next = connection->first;
	connection->first = key;
	connection->n++;
}

static void replace_url(const struct db_url *u, struct yaml_node *connection,
			const struct yaml_node *url)
{
	struct yaml_node **at = &connection->first;

	while (*at != url)
		at = &(*at)->next;
	*at = url->next;
	connection->n--;
	for (size_t i = 0; i < u->n_options; i++)
		add_derived(u->arena, connection, url, u->options[i]);
	if (!yaml_tree_key(connection, "type"))
		add_derived(u->arena, connection, url,
			    (struct db_url_option){"type", u->kind->type});
}

/* In a flow mapping, a comma in a password turns the rest into other keys. */
static bool has_password(const struct db_url *u, const struct yaml_node *url)
{
	for (const struct yaml_node *key = url->next; key; key = key->next)
		if (key->text && strchr(key->text, '@'))
			return true;
	return db_url_get(u, "password") != NULL;
}

static int check_url_options(const struct db_url *u,
			     const struct yaml_node *connection, struct err *e)
{
	if (!define_word(u->kind->options, "url"))
		return err_set(e, ERR_INVALID,
			       "a connection of type %s has no 'url'; "
			       "see synodctl explain connections.%s",
			       u->kind->type, u->kind->type);
	if (u->ignored[0])
		return err_set(e, ERR_INVALID,
			       "unsupported URL parameters: %s; remove them",
			       u->ignored);
	for (size_t i = 0; i < u->n_options; i++) {
		const struct db_url_option *o = &u->options[i];
		const struct connector_option *known =
			define_word(u->kind->options, o->name);

		if (yaml_tree_key(connection, o->name))
			return err_set(
				e, ERR_INVALID,
				"'%s' is set both in the URL and as a key; remove one",
				o->name);
		if (known && known->is_path && o->value[0] != '/')
			return err_set(e, ERR_INVALID,
				       "the URL has a relative path; "
				       "make it absolute, or use the key '%s'",
				       o->name);
	}
	return 0;
}

static bool expand_url(struct db_url *u, struct yaml_node *connection,
		       const struct yaml_node *url,
		       struct config_problems *problems)
{
	const struct config_place place = url->value->place;
	const bool is_secret = strncmp(scalar_of(url), "secret://", 9) == 0;
	struct err e = {0};

	u->has_tls = yaml_tree_key(connection, "tls") != NULL;
	u->has_ca = yaml_tree_key(connection, "ca") != NULL;
	const int rc =
		scalar_of(url)[0]
			? db_url_parse(u, scalar_of(url), &e)
			: err_set(&e, ERR_INVALID,
				  "'url' must be a single value; write the URL in quotes");

	if (is_secret || has_password(u, url)) {
		config_problem_add(problems, place, PROBLEM_SECRET,
				   "'url' must not %s",
				   is_secret ? "be a secret reference"
					     : "contain a password");
		config_problem_note(
			problems,
			"write the URL without the password, add password: secret://NAME, "
			"and store the value with synodctl secret set NAME");
	} else if (rc || check_url_options(u, connection, &e)) {
		config_problem_add(problems, place, PROBLEM_BAD_VALUE, "%s",
				   e.text);
		if (!u->kind)
			config_problem_note(
				problems,
				"for any other system, add 'type' to the connection");
	} else {
		replace_url(u, connection, url);
		return true;
	}
	config_problems_hide(
		problems, place,
		(struct config_place){url->value->end.line + 1, 1});
	return false;
}

static bool expand_connection(struct db_url *u, struct yaml_node *connection,
			      struct config_problems *problems)
{
	const struct yaml_node *type = yaml_tree_key(connection, "type");
	const struct yaml_node *host = yaml_tree_key(connection, "host");
	const struct yaml_node *url = yaml_tree_key(connection, "url");

	u->kind = connector_in(u->kinds, scalar_of(type));
	if (type && !(u->kind && db_url_is_supported(u->kind)))
		return true;
	/* Connection errors quote the host. */
	if (strstr(scalar_of(host), "://") &&
	    db_url_kind(u->kinds, scalar_of(host))) {
		config_problem_add(problems, host->place, PROBLEM_BAD_VALUE,
				   "'host' is a URL; use the key 'url'");
		return false;
	}
	return !url || expand_url(u, connection, url, problems);
}

bool parse_expand_urls(struct yaml_tree *tree, connector_list kinds,
		       struct config_problems *problems)
{
	const struct yaml_node *all = yaml_tree_key(tree->root, "connections");
	bool is_valid = true;

	for (struct yaml_node *key = all ? all->value->first : NULL; key;
	     key = key->next) {
		struct db_url u = {.arena = &tree->arena, .kinds = kinds};

		is_valid &= expand_connection(&u, key->value, problems);
	}
	return is_valid;
}
