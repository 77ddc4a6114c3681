/* Expands site lists in the YAML tree. An entry that names a list is copied for
 * each site, with $site replaced, so later steps see ordinary connections. An
 * entry for an individual site overrides the list's entry. */
#include <stdio.h>
#include <string.h>

#include "node/define/parse/internal.h"
#include "proto/limits.h"

static const char site_word[] = "$site";
enum { SITE_WORD_LEN = sizeof site_word - 1, KEY_MAX = LIMIT_NAME_BYTES * 3 };

struct writer {
	struct define_text *d;
	struct arena *arena;
	const struct yaml_node *members[3]; /* between, from, to of the sync */
	/* The source list, if the sync is copied for each of its sites. */
	const struct define_list *from;
};

/* One site of a list, by its index. */
struct site {
	const struct define_list *list;
	size_t at;
};

/* A mapping or a list whose children are being rebuilt. */
struct chain {
	struct yaml_node *node, **tail;
};

static struct chain chain_begin(struct yaml_node *node)
{
	node->first = NULL;
	node->n = 0;
	return (struct chain){node, &node->first};
}

static void chain_add(struct chain *c, struct yaml_node *node)
{
	node->next = NULL;
	*c->tail = node;
	c->tail = &node->next;
	c->node->n++;
}

static bool is_too_large(const struct writer *w)
{
	return w->arena->used_bytes > LIMIT_SITES_BYTES;
}

/* Returns the sibling with this name, or NULL. */
static struct yaml_node *find_yaml_sibling(struct yaml_node *first,
					   const char *name)
{
	while (first && strcmp(first->text, name) != 0)
		first = first->next;
	return first;
}

static struct yaml_node *value_of(const struct yaml_node *mapping,
				  const char *name)
{
	struct yaml_node *key =
		mapping && mapping->kind == TREE_MAPPING
			? find_yaml_sibling(mapping->first, name)
			: NULL;

	return key ? key->value : NULL;
}

/* -- copies ---------------------------------------------------------------- */

static struct yaml_node *twin_of(struct writer *w, const struct yaml_node *node,
				 const char *text)
{
	struct yaml_node *out = arena_copy(w->arena, node, sizeof *node);

	out->origin = node->origin ? node->origin : node;
	out->next = NULL;
	if (text) {
		out->text = arena_strdup(w->arena, text);
		out->len = strlen(text);
	}
	return out;
}

/*
 * Replaces $site in a node's text. In a filter or an expression, the site is a
 * number if all sites of its list are. Otherwise it is a string, and is quoted
 * unless it is already within quotes.
 */
static void replace_site(struct writer *w, struct yaml_node *node,
			 struct site s, bool is_code)
{
	const char *site = s.list->sites[s.at];
	size_t n = 0, len = 0;
	char quote = 0;

	for (const char *at = node->text; (at = strstr(at, site_word)); at++)
		n++;
	if (n == 0 || is_too_large(w))
		return;
	size_t cap = node->len + n * (strlen(site) + 2) + 1;
	char *out = arena_alloc(w->arena, cap);
	for (const char *at = node->text; *at;) {
		if (strncmp(at, site_word, SITE_WORD_LEN) == 0) {
			bool is_bare = is_code && !quote && s.list->has_words;
			len += (size_t)snprintf(out + len, cap - len,
						is_bare ? "'%s'" : "%s", site);
			at += SITE_WORD_LEN;
			continue;
		}
		if (*at == quote)
			quote = 0;
		else if (!quote && (*at == '\'' || *at == '"'))
			quote = *at;
		out[len++] = *at++;
	}
	out[len] = '\0';
	node->text = out;
	node->len = len;
}

static bool is_code_key(const char *key)
{
	return strcmp(key, "where") == 0 || strcmp(key, "holds") == 0 ||
	       strcmp(key, "check") == 0 || parse_mapping_prefix(key) > 0;
}

/* Copies a subtree, and replaces $site in it. */
static struct yaml_node *copy_for_site(struct writer *w,
				       const struct yaml_node *node,
				       struct site s, bool is_code)
{
	if (!node)
		return NULL;
	struct yaml_node *out = twin_of(w, node, NULL);
	struct chain c = chain_begin(out);
	replace_site(w, out, s, is_code);
	out->value = copy_for_site(w, node->value, s,
				   is_code || is_code_key(node->text));
	for (const struct yaml_node *i = node->first; i && !is_too_large(w);
	     i = i->next)
		chain_add(&c, copy_for_site(w, i, s, is_code));
	return out;
}

/* Copies a key under another name, and replaces $site in its value. */
static struct yaml_node *copy_key(struct writer *w, const struct yaml_node *key,
				  const char *name, struct site s, bool is_code)
{
	struct yaml_node *out = twin_of(w, key, name);

	out->value = copy_for_site(w, key->value, s, is_code);
	return out;
}

/*
 * Keeps a node by appending a copy of it. The original siblings must stay
 * linked, because they are searched until the expansion is complete.
 */
static void retain_node(struct writer *w, struct chain *c,
			const struct yaml_node *node)
{
	struct yaml_node *out = twin_of(w, node, NULL);

	out->origin = node->origin;
	chain_add(c, out);
}

/* -- connections ----------------------------------------------------------- */

static void drop_key(struct yaml_node *mapping, const char *name)
{
	struct yaml_node *next, *first = mapping->first;
	struct chain c = chain_begin(mapping);

	for (struct yaml_node *key = first; key; key = next) {
		next = key->next;
		if (strcmp(key->text, name) != 0)
			chain_add(&c, key);
	}
}

static void write_connections(struct writer *w, struct yaml_node *mapping)
{
	struct yaml_node *first = mapping->first;
	struct chain c = chain_begin(mapping);

	for (struct yaml_node *key = first; key; key = key->next) {
		const struct define_list *l =
			key->kind == TREE_TEXT && value_of(key->value, "sites")
				? define_list_named(w->d, key->text)
				: NULL;
		if (!l) {
			retain_node(w, &c, key);
			continue;
		}
		drop_key(key->value, "sites");
		for (size_t i = 0; i < l->n; i++)
			if (!find_yaml_sibling(first, l->connections[i]))
				chain_add(&c,
					  copy_key(w, key, l->connections[i],
						   (struct site){l, i}, false));
	}
}

/* -- the members of a sync ------------------------------------------------- */

/* Expands `between` or `to`, which is a list or a single name. */
static void write_members(struct writer *w, struct yaml_node *node)
{
	if (node && node->kind == TREE_TEXT &&
	    define_list_named(w->d, node->text)) {
		struct yaml_node *item = twin_of(w, node, NULL);
		*node = (struct yaml_node){.kind = TREE_LIST,
					   .place = node->place,
					   .text = "",
					   .first = item};
	}
	if (!node || node->kind != TREE_LIST || node->n > LIMIT_CONNECTIONS)
		return;
	struct yaml_node *first = node->first;
	struct chain c = chain_begin(node);
	for (struct yaml_node *item = first; item; item = item->next) {
		const struct define_list *l =
			define_list_named(w->d, item->text);
		if (!l)
			retain_node(w, &c, item);
		for (size_t i = 0; l && i < l->n && !is_too_large(w); i++)
			if (!find_yaml_sibling(first, l->connections[i]))
				chain_add(&c,
					  twin_of(w, item, l->connections[i]));
	}
}

static bool is_member(const struct writer *w, const char *name)
{
	for (size_t i = 0; i < 3; i++) {
		const struct yaml_node *m = w->members[i];
		if (m && (strcmp(m->text, name) == 0 ||
			  find_yaml_sibling(m->first, name)))
			return true;
	}
	return false;
}

/* -- keys of tables, fields and conditions --------------------------------- */

/* A mapping that is being expanded, with its original keys. */
struct keys {
	struct yaml_node *first;
	struct chain out;
	bool is_code;
	bool is_alone; /* a column of one side, which is not synced */
};

/*
 * Copies a key that names a site list for each site in the sync. Returns false
 * if it names no list, or if none of its sites is a member.
 */
static bool write_key(struct writer *w, struct keys *k,
		      const struct yaml_node *key)
{
	const struct define_list *l = define_list_named(w->d, key->text);
	size_t way = l ? 0 : parse_mapping_prefix(key->text);
	bool is_meant = false;
	char name[KEY_MAX];

	if (way && !is_member(w, key->text))
		l = define_list_named(w->d, key->text + way);
	for (size_t i = 0; l && i < l->n && !is_too_large(w); i++) {
		if (!is_member(w, l->connections[i]) ||
		    (is_meant && k->is_alone))
			continue;
		is_meant = true;
		snprintf(name, sizeof name, "%.*s%s", (int)way, key->text,
			 l->connections[i]);
		if (!find_yaml_sibling(k->first, name))
			chain_add(&k->out,
				  copy_key(w, key, name, (struct site){l, i},
					   k->is_code || way > 0));
	}
	return is_meant;
}

/*
 * Does the key name another site? One site's copy of a sync omits those keys.
 */
static bool is_of_another(const struct writer *w, const char *key)
{
	const char *name =
		key +
		(define_list_of(w->d, key) ? 0 : parse_mapping_prefix(key));

	return w->from && define_list_of(w->d, name) == w->from &&
	       !is_member(w, name);
}

/*
 * Expands the keys in a subtree, whose parent key is `above`. `conflicts` is
 * skipped, because its keys are column names.
 */
static void write_keys(struct writer *w, struct yaml_node *node,
		       const char *above)
{
	if (!node || strcmp(above, "conflicts") == 0)
		return;
	if (node->kind == TREE_LIST)
		for (struct yaml_node *i = node->first; i; i = i->next)
			write_keys(w, i, above);
	if (node->kind != TREE_MAPPING)
		return;
	struct keys k = {.first = node->first,
			 .is_code = is_code_key(above),
			 .is_alone =
				 node->n == 1 && strcmp(above, "fields") == 0};
	k.out = chain_begin(node);
	for (struct yaml_node *key = k.first; key; key = key->next) {
		write_keys(w, key->value, key->text);
		if (key->kind != TREE_TEXT ||
		    (!is_of_another(w, key->text) && !write_key(w, &k, key)))
			retain_node(w, &k.out, key);
	}
}

/* -- syncs ----------------------------------------------------------------- */

static void write_sync(struct writer *w, struct yaml_node *sync)
{
	write_members(w, value_of(sync, "between"));
	write_members(w, value_of(sync, "to"));
	w->members[0] = value_of(sync, "between");
	w->members[1] = value_of(sync, "from");
	w->members[2] = value_of(sync, "to");
	write_keys(w, value_of(sync, "tables"), "tables");
}

/*
 * A sync has only one source, so a sync from a site list becomes one sync for
 * each site, named NAME-SITE. Each is called a share.
 */
static void write_shares(struct writer *w, struct keys *k,
			 const struct yaml_node *key)
{
	char name[KEY_MAX];

	for (size_t i = 0; i < w->from->n && !is_too_large(w); i++) {
		snprintf(name, sizeof name, "%s-%s", key->text,
			 w->from->sites[i]);
		if (find_yaml_sibling(k->first, name))
			continue;
		struct yaml_node *share = copy_key(
			w, key, name, (struct site){w->from, i}, false);
		struct yaml_node *from = value_of(share->value, "from");
		if (from)
			*from = *twin_of(w, from, w->from->connections[i]);
		write_sync(w, share->value);
		chain_add(&k->out, share);
	}
}

static void write_syncs(struct writer *w, struct yaml_node *mapping)
{
	struct keys k = {.first = mapping->first};

	k.out = chain_begin(mapping);
	for (struct yaml_node *key = k.first; key; key = key->next) {
		const struct yaml_node *from = value_of(key->value, "from");
		w->from = from && key->kind == TREE_TEXT
				  ? define_list_named(w->d, from->text)
				  : NULL;
		if (w->from) {
			write_shares(w, &k, key);
			continue;
		}
		write_sync(w, key->value);
		retain_node(w, &k.out, key);
	}
}

void parse_expand_sites(struct define_text *d, struct config_problems *problems)
{
	struct writer w = {.d = d, .arena = &d->tree.arena};
	struct yaml_node *connections = value_of(d->tree.root, "connections");
	struct yaml_node *syncs = value_of(d->tree.root, "syncs");

	if (d->n_lists == 0)
		return;
	if (connections && connections->kind == TREE_MAPPING)
		write_connections(&w, connections);
	if (syncs && syncs->kind == TREE_MAPPING)
		write_syncs(&w, syncs);
	if (!is_too_large(&w))
		return;
	config_problem_add(problems, (struct config_place){0}, PROBLEM_LIMIT,
			   "the definition is too large for this many sites: "
			   "the limit is %zu MiB after expansion",
			   LIMIT_SITES_BYTES >> 20);
	d->tree.root->kind = TREE_BROKEN;
}
