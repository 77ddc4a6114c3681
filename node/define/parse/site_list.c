/* Reads `sites`, with which one connection entry declares many connections. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/define/parse/internal.h"
#include "proto/limits.h"

static const char digits[] = "0123456789";
enum { DIGITS_MAX = 9 };

struct reader {
	struct define_text *d;
	struct config_problems *problems;
	struct arena *arena;
	size_t n_sites; /* of all lists */
};

const struct define_list *define_list_named(const struct define_text *d,
					    const char *name)
{
	for (size_t i = 0; i < d->n_lists; i++)
		if (strcmp(d->lists[i].name, name) == 0)
			return &d->lists[i];
	return NULL;
}

const struct define_list *define_list_of(const struct define_text *d,
					 const char *connection)
{
	for (size_t i = 0; i < d->n_lists; i++)
		for (size_t j = 0; j < d->lists[i].n; j++)
			if (strcmp(d->lists[i].connections[j], connection) == 0)
				return &d->lists[i];
	return NULL;
}

/* Finds or adds a list. Returns NULL if there are too many. */
static struct define_list *open_list(struct reader *r, const char *name)
{
	const size_t bytes = LIMIT_CONNECTIONS * sizeof(const char *);
	struct define_text *d = r->d;

	for (size_t i = 0; i < d->n_lists; i++)
		if (strcmp(d->lists[i].name, name) == 0)
			return &d->lists[i];
	if (d->n_lists == LIMIT_CONNECTIONS)
		return NULL;
	if (!d->lists)
		d->lists = arena_alloc(r->arena,
				       LIMIT_CONNECTIONS * sizeof(d->lists[0]));
	d->lists[d->n_lists] = (struct define_list){
		.name = arena_strdup(r->arena, name),
		.sites = arena_alloc(r->arena, bytes),
		.connections = arena_alloc(r->arena, bytes)};
	return &d->lists[d->n_lists++];
}

/*
 * Adds a site to the list. Returns NULL on success, and otherwise the reason.
 */
static const char *add_site(struct reader *r, struct define_list *l,
			    const char *site)
{
	char name[2 * LIMIT_NAME_BYTES];

	snprintf(name, sizeof name, "%s-%s", l->name, site);
	if (!site[0] || !config_value_name(name))
		return "is not a valid name: "
		       "use letters, digits, '-', '_' and '.', at most 63 including the connection name";
	if (define_list_of(r->d, name))
		return "is listed twice";
	if (r->n_sites == LIMIT_CONNECTIONS)
		return "exceeds the limit";
	r->n_sites++;
	l->connections[l->n] = arena_strdup(r->arena, name);
	l->sites[l->n] = l->connections[l->n] + strlen(l->name) + 1;
	l->has_words |= site[strspn(site, digits)] != '\0';
	l->n++;
	return NULL;
}

/* -- lists in the file ----------------------------------------------------- */

static bool take_site(struct reader *r, struct define_list *l,
		      const struct yaml_node *item, const char *site)
{
	const char *why = add_site(r, l, site);
	bool is_full = r->n_sites == LIMIT_CONNECTIONS;

	if (!why)
		return true;
	config_problem_add(r->problems, item->place,
			   is_full ? PROBLEM_LIMIT : PROBLEM_BAD_VALUE,
			   "site '%.64s' %s", site, why);
	if (is_full)
		config_problem_note(r->problems,
				    "a cluster can have at most %d connections",
				    LIMIT_CONNECTIONS);
	return false;
}

/* Adds a range such as "1..100". "001..100" keeps its leading zeros. */
static void take_range(struct reader *r, struct define_list *l,
		       const struct yaml_node *item, const char *dots)
{
	size_t n_first = strspn(item->text, digits);
	size_t n_last = strspn(dots + 2, digits);
	unsigned long first = strtoul(item->text, NULL, 10);
	unsigned long last = strtoul(dots + 2, NULL, 10);
	char site[2 * DIGITS_MAX];

	if (item->text + n_first != dots || dots[2 + n_last] || !n_first ||
	    !n_last || n_first > DIGITS_MAX || n_last > DIGITS_MAX ||
	    first > last) {
		config_problem_add(r->problems, item->place, PROBLEM_BAD_VALUE,
				   "'%.64s' is not a valid range", item->text);
		config_problem_note(r->problems,
				    "write two numbers, the smaller one first: "
				    "1..100, or 001..100");
		return;
	}
	for (unsigned long i = first; i <= last; i++) {
		snprintf(site, sizeof site, "%0*lu", (int)n_first, i);
		if (!take_site(r, l, item, site))
			return;
	}
}

static void take_item(struct reader *r, struct define_list *l,
		      const struct yaml_node *item)
{
	const char *dots = strstr(item->text, "..");

	if (item->kind == TREE_BROKEN)
		return;
	if (item->kind != TREE_TEXT)
		config_problem_add(
			r->problems, item->place, PROBLEM_BAD_TYPE,
			"a site must be a name or a range such as 1..100");
	else if (dots)
		take_range(r, l, item, dots);
	else
		take_site(r, l, item, item->text);
}

/*
 * A list must not be named like a setting, because that key in a table or a
 * field would be expanded for each site.
 */
static bool is_setting(const char *name)
{
	return parse_is_setting(name) || strcmp(name, "on_leave") == 0 ||
	       strcmp(name, "value") == 0;
}

static void take_written_list(struct reader *r,
			      const struct yaml_node *connection,
			      const struct yaml_node *key)
{
	const struct yaml_node *v = key->value;
	size_t before = r->problems->n;

	if (is_setting(connection->text)) {
		parse_report_reserved_name(r->problems, connection);
		return;
	}
	struct define_list *l = open_list(r, connection->text);
	if (!l || !v)
		return;
	if (v->kind == TREE_LIST)
		for (const struct yaml_node *i = v->first; i; i = i->next)
			take_item(r, l, i);
	else if (v->kind != TREE_TEXT || v->len > 0)
		take_item(r, l, v);
	if (l->n > 0)
		return;
	if (r->problems->n == before)
		config_problem_add(r->problems, key->place, PROBLEM_BAD_VALUE,
				   "'sites' is empty; list at least one site, "
				   "or remove it");
	/* Add a dummy site, so that the rest of the file can be checked. */
	add_site(r, l, "1");
}

static const struct yaml_node *mapping_key(const struct yaml_node *mapping,
					   const char *name)
{
	return mapping && mapping->kind == TREE_MAPPING
		       ? config_schema_key(mapping, name)
		       : NULL;
}

static const struct yaml_node *first_below(const struct yaml_node *key)
{
	return key && key->value && key->value->kind == TREE_MAPPING
		       ? key->value->first
		       : NULL;
}

/* -- a file without connections -------------------------------------------- */

static void take_current(struct reader *r,
			 const Synod__Definition__Definition *current)
{
	for (size_t i = 0; i < current->n_connections; i++) {
		const Synod__Definition__Connection *k =
			current->connections[i];
		size_t len = strlen(k->list);
		struct define_list *l = len && len < strlen(k->name)
						? open_list(r, k->list)
						: NULL;
		if (l)
			add_site(r, l, k->name + len + 1);
	}
}

static bool says_site(const struct yaml_node *node)
{
	if (!node)
		return false;
	for (const struct yaml_node *i = node->first; i; i = i->next)
		if (says_site(i) || says_site(i->value))
			return true;
	return strstr(node->text, "$site") != NULL;
}

static void guess_site(struct reader *r, const char *name, const char *site)
{
	struct define_list *l = is_setting(name) ? NULL : open_list(r, name);

	if (l)
		add_site(r, l, site);
}

/*
 * Treats the member as a site list if its key has a value with $site, or if a
 * key is named MEMBER-SITE.
 */
static void guess_from_keys(struct reader *r, const struct yaml_node *node,
			    const char *member, const struct yaml_node *members)
{
	size_t len = strlen(member);

	for (const struct yaml_node *i = node ? node->first : NULL; i;
	     i = i->next) {
		const char *name =
			i->value ? i->text + parse_mapping_prefix(i->text) : "";
		bool is_member = false;
		for (const struct yaml_node *m = members; m; m = m->next)
			is_member |= strcmp(m->text, name) == 0;
		if (strcmp(name, member) == 0 && says_site(i->value))
			guess_site(r, member, "0");
		else if (!is_member && strncmp(name, member, len) == 0 &&
			 name[len] == '-')
			guess_site(r, member, name + len + 1);
		guess_from_keys(r, i->value ? i->value : i, member, members);
	}
}

/*
 * Guesses a sync's site lists when the active definition is not known. Any
 * member that is used like a list is treated as one, so that the file passes
 * this check and reaches a node that knows.
 */
static void guess_sync(struct reader *r, const struct yaml_node *sync)
{
	static const char *const keys[] = {"between", "to", "from"};
	const struct yaml_node *tables = mapping_key(sync, "tables");

	for (size_t i = 0; tables && i < sizeof keys / sizeof keys[0]; i++) {
		const struct yaml_node *key = mapping_key(sync, keys[i]);
		const struct yaml_node *m = key ? key->value : NULL;
		const struct yaml_node *members =
			m && m->kind == TREE_LIST ? m->first : m;
		if (m && m->n > LIMIT_CONNECTIONS)
			continue;
		for (m = members; m; m = m->next)
			guess_from_keys(r, tables->value, m->text, members);
		if (members && strcmp(keys[i], "from") == 0 &&
		    r->d->n_lists == 0 && says_site(sync))
			guess_site(r, members->text, "0");
	}
}

void parse_site_lists(struct define_text *d,
		      const Synod__Definition__Definition *current,
		      struct config_problems *problems)
{
	struct reader r = {d, problems, &d->tree.arena, 0};
	const struct yaml_node *connections =
		mapping_key(d->tree.root, "connections");
	const struct yaml_node *k;

	for (k = first_below(connections); k; k = k->next) {
		const struct yaml_node *sites = mapping_key(k->value, "sites");
		if (sites && k->kind == TREE_TEXT)
			take_written_list(&r, k, sites);
	}
	if (connections)
		return;
	if (current)
		take_current(&r, current);
	else
		for (k = first_below(mapping_key(d->tree.root, "syncs")); k;
		     k = k->next)
			guess_sync(&r, k->value);
}
