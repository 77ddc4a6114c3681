#include "node/config/environment.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "node/config/nearest.h"

static const char prefix[] = "SYNOD_";

enum { PREFIX_LEN = sizeof prefix - 1, BLOCKS_MAX = 8 };

const char *environment_name(const char *path,
			     char name[ENVIRONMENT_NAME_BYTES])
{
	(void)snprintf(name, ENVIRONMENT_NAME_BYTES, "%s%.100s", prefix, path);
	for (char *c = name; *c; c++)
		*c = (char)(isalnum((unsigned char)*c)
				    ? toupper((unsigned char)*c)
				    : '_');
	return name;
}

const char *environment_get(char *const *variables, const char *name)
{
	const size_t len = strlen(name);

	for (; *variables; variables++)
		if (strncmp(*variables, name, len) == 0 &&
		    (*variables)[len] == '=')
			return (*variables)[len + 1] ? *variables + len + 1
						     : NULL;
	return NULL;
}

/* -- the keys of a table --------------------------------------------------- */

/* A key that has a variable. It is the last of fields, after its blocks. */
struct environment_key {
	const struct config_field *fields[BLOCKS_MAX];
	size_t n;
	char variable[ENVIRONMENT_NAME_BYTES];
};

typedef void key_fn(void *ctx, const struct environment_key *key);

/* NOLINTNEXTLINE(misc-no-recursion): at most BLOCKS_MAX deep. */
static void visit_keys(const struct config_field *fields,
		       const struct environment_key *block, key_fn *visit,
		       void *ctx)
{
	for (const struct config_field *f = fields; f->name; f++) {
		struct environment_key key = *block;
		char path[ENVIRONMENT_NAME_BYTES];

		/* `synod` is the version of the file, not a setting. */
		if (!f->name[0] || f->kind == FIELD_OTHERS ||
		    f->kind == FIELD_LATER || key.n == BLOCKS_MAX ||
		    (key.n == 0 && strcmp(f->name, "synod") == 0))
			continue;
		(void)snprintf(path, sizeof path, "%.70s%s%.30s",
			       key.n ? key.variable + PREFIX_LEN : "",
			       key.n ? "." : "", f->name);
		environment_name(path, key.variable);
		key.fields[key.n++] = f;
		if (f->kind != FIELD_BLOCK ||
		    config_field_takes_plain(f->fields))
			visit(ctx, &key);
		if (f->kind == FIELD_BLOCK)
			visit_keys(f->fields, &key, visit, ctx);
	}
}

struct search {
	char *const *variables;
	bool is_found;
};

static void find_setting(void *ctx, const struct environment_key *key)
{
	struct search *s = ctx;

	s->is_found |= environment_get(s->variables, key->variable) != NULL;
}

bool environment_has_settings(const struct config_field *fields,
			      char *const *variables)
{
	struct search s = {.variables = variables};

	visit_keys(fields, &(struct environment_key){0}, find_setting, &s);
	return s.is_found;
}

/* -- values ---------------------------------------------------------------- */

struct merge {
	char *const *variables;
	struct yaml_tree *tree;
	struct config_problems *problems;
	struct config_place place; /* of the variable at hand */
};

static struct yaml_node *new_node(struct merge *m, enum yaml_kind kind,
				  const char *text, size_t len)
{
	struct yaml_node *node = arena_alloc(&m->tree->arena, sizeof *node);
	char *copy = arena_zero(&m->tree->arena, len + 1, 1);

	memcpy(copy, text, len);
	*node = (struct yaml_node){.kind = kind,
				   .place = m->place,
				   .end = m->place,
				   .text = copy,
				   .len = len};
	return node;
}

static struct yaml_node *new_trimmed(struct merge *m, const char *text,
				     size_t len)
{
	for (; len && isspace((unsigned char)text[0]); len--)
		text++;
	while (len && isspace((unsigned char)text[len - 1]))
		len--;
	return new_node(m, TREE_TEXT, text, len);
}

static void append_node(struct yaml_node *parent, struct yaml_node *node)
{
	struct yaml_node **tail = &parent->first;

	while (*tail)
		tail = &(*tail)->next;
	*tail = node;
	parent->n++;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most LIMIT_CONFIG_DEPTH deep. */
static struct yaml_node *copy_node(struct merge *m,
				   const struct yaml_node *from)
{
	struct yaml_node *to = new_node(m, from->kind, from->text, from->len);

	if (from->value)
		to->value = copy_node(m, from->value);
	for (const struct yaml_node *i = from->first; i; i = i->next)
		append_node(to, copy_node(m, i));
	return to;
}

/* A list may also start with an IPv6 address in brackets. */
static bool is_json(const char *text)
{
	return text[0] == '{' ||
	       (text[0] == '[' &&
		strchr("\"{]", text[1 + strspn(text + 1, " ")]));
}

static struct yaml_node *read_json(struct merge *m, const char *text)
{
	struct config_problems problems;
	struct yaml_tree tree;

	config_problems_init(&problems);
	yaml_tree_read(&tree, bytes_of_text(text), &problems);
	if (problems.n)
		config_problem_add(m->problems, m->place, PROBLEM_SYNTAX,
				   "the value is not valid JSON: %s",
				   problems.items[0].text);
	struct yaml_node *node = problems.n ? new_node(m, TREE_BROKEN, "", 0)
					    : copy_node(m, tree.root);
	yaml_tree_clear(&tree);
	config_problems_clear(&problems);
	return node;
}

/* NAME=VALUE. An address with a host name is enough, and is then named after
 * the first label of that name. */
static void add_entry(struct merge *m, const struct config_field *field,
		      struct yaml_node *map, struct yaml_node *item)
{
	const char *text = item->text, *equals = strchr(text, '=');
	const bool is_host = field->fields[0].kind == FIELD_ADDRESS &&
			     isalpha((unsigned char)text[0]);

	if (!equals && !is_host) {
		config_problem_add(m->problems, m->place, PROBLEM_BAD_VALUE,
				   "'%.64s' is not NAME=VALUE", text);
		config_problem_note(
			m->problems,
			"write NAME=VALUE,NAME=VALUE, or a JSON object if a value contains a comma");
		map->kind = TREE_BROKEN;
		return;
	}
	struct yaml_node *key =
		new_trimmed(m, text, strcspn(text, equals ? "=" : ".:"));

	key->value =
		equals ? new_trimmed(m, equals + 1, strlen(equals + 1)) : item;
	if (!yaml_tree_key(map, key->text)) {
		append_node(map, key);
		return;
	}
	config_problem_add(m->problems, m->place, PROBLEM_DUPLICATE_KEY,
			   "'%.64s' is listed twice", key->text);
	config_problem_note(m->problems, "give each entry its own NAME=");
}

static struct yaml_node *
read_value(struct merge *m, const struct config_field *field, const char *text)
{
	if (field->kind != FIELD_NAMES && field->kind != FIELD_LIST)
		return new_node(m, TREE_TEXT, text, strlen(text));
	text += strspn(text, " \t\r\n");
	if (is_json(text))
		return read_json(m, text);
	struct yaml_node *all = new_node(
		m, field->kind == FIELD_LIST ? TREE_LIST : TREE_MAPPING, "", 0);

	for (; *text; text += strspn(text, ",")) {
		const size_t len = strcspn(text, ",");
		struct yaml_node *item = new_trimmed(m, text, len);

		text += len;
		if (item->len && field->kind == FIELD_LIST)
			append_node(all, item);
		else if (item->len)
			add_entry(m, field, all, item);
	}
	return all;
}

/* -- merging --------------------------------------------------------------- */

static struct yaml_node *open_key(struct merge *m, struct yaml_node *mapping,
				  const char *name)
{
	for (struct yaml_node *key = mapping->first; key; key = key->next)
		if (key->kind == TREE_TEXT && strcmp(key->text, name) == 0)
			return key;
	struct yaml_node *key = new_node(m, TREE_TEXT, name, strlen(name));

	append_node(mapping, key);
	return key;
}

static void merge_key(void *ctx, const struct environment_key *key)
{
	struct merge *m = ctx;
	const char *text = environment_get(m->variables, key->variable);
	struct yaml_node *mapping = m->tree->root;

	if (!text)
		return;
	m->place = config_problems_add_variable(m->problems, key->variable);
	for (size_t i = 0; i + 1 < key->n; i++) {
		struct yaml_node *block =
			open_key(m, mapping, key->fields[i]->name);

		if (!block->value)
			block->value = new_node(m, TREE_MAPPING, "", 0);
		/* The schema reports what the file has instead. */
		if (block->value->kind != TREE_MAPPING)
			return;
		mapping = block->value;
	}
	const struct config_field *field = key->fields[key->n - 1];
	struct yaml_node *node = open_key(m, mapping, field->name);

	node->place = m->place;
	node->value = read_value(m, field, text);
}

void environment_merge(const struct config_field *fields,
		       char *const *variables, struct yaml_tree *tree,
		       struct config_problems *problems)
{
	struct merge m = {
		.variables = variables, .tree = tree, .problems = problems};

	visit_keys(fields, &(struct environment_key){0}, merge_key, &m);
}

/* -- typos ----------------------------------------------------------------- */

struct typo {
	const char *name;
	struct config_nearest nearest;
	char meant[ENVIRONMENT_NAME_BYTES];
	bool is_known;
};

/* A suffix is a common mistake too, as in SYNOD_DATA_DIR. */
static void compare_key(void *ctx, const struct environment_key *key)
{
	struct typo *t = ctx;
	const size_t len = strlen(key->variable), before = t->nearest.distance;

	t->is_known |= strcmp(t->name, key->variable) == 0;
	config_nearest_try(&t->nearest, key->variable + PREFIX_LEN);
	if (t->nearest.distance < before ||
	    (!t->meant[0] && strncmp(t->name, key->variable, len) == 0 &&
	     t->name[len] == '_'))
		memcpy(t->meant, key->variable, sizeof t->meant);
}

/* Kubernetes defines these for each Service whose name starts with synod. */
static bool is_service_link(const char *name)
{
	const char *port = strstr(name, "_PORT");

	return strstr(name, "_SERVICE_") ||
	       (port && (!port[5] || port[5] == '_'));
}

void environment_find_typos(const struct config_field *fields,
			    char *const *variables,
			    void (*report)(const char *name, const char *meant))
{
	for (; *variables; variables++) {
		char name[ENVIRONMENT_NAME_BYTES];

		(void)snprintf(name, sizeof name, "%.*s",
			       (int)strcspn(*variables, "="), *variables);
		if (strncmp(name, prefix, PREFIX_LEN) != 0 ||
		    is_service_link(name))
			continue;
		struct typo t = {
			.name = name,
			.nearest = config_nearest_init(name + PREFIX_LEN)};

		visit_keys(fields, &(struct environment_key){0}, compare_key,
			   &t);
		if (!t.is_known && t.meant[0])
			report(name, t.meant);
	}
}
