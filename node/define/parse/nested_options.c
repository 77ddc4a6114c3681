/* Nested connection options, such as API descriptions. The operator's settings
 * are merged over a built-in description, variables are substituted, and the
 * connector validates the result, which the cluster then stores. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/config/nearest.h"
#include "node/config/value.h"
#include "node/define/parse/internal.h"
#include "proto/limits.h"

enum { VARS_MAX = 64 };

/*
 * connector_tree.origin is the key or list item in the operator's file. It is
 * NULL for a node from the built-in description.
 */
struct trees {
	struct config_problems *problems;
	struct arena *arena;
	const struct define_text *text;
	const struct define_connection *k;
	/* NULL without a built-in description */
	const struct yaml_node *known_key;
	const struct connector_tree *vars[VARS_MAX];
	bool is_var_used[VARS_MAX];
	size_t n_vars, put_bytes;
	/* A problem was reported that makes further checks unreliable. */
	bool is_broken;
};

/* -- problems -------------------------------------------------------------- */
static struct config_place place_of(const struct trees *t,
				    const struct connector_problem *p)
{
	const struct yaml_node *key = p->at->origin;
	if (!key)
		return (t->known_key ? t->known_key : t->k->key)->place;
	const struct yaml_node *node = key->value ? key->value : key;
	if (p->kind == CONNECTOR_UNKNOWN_KEY ||
	    p->kind == CONNECTOR_MISSING_KEY || node->kind != TREE_TEXT ||
	    node->len == 0)
		return key->place;
	/* Once a variable is substituted, the offset does not fit the file. */
	return p->offset > 0 && strcmp(node->text, p->at->text) == 0
		       ? define_place(node, p->offset)
		       : node->place;
}

static void add_problem(void *ctx, const struct connector_problem *p)
{
	static const enum problem_code codes[] = {
		[CONNECTOR_BAD_VALUE] = PROBLEM_BAD_VALUE,
		[CONNECTOR_BAD_TYPE] = PROBLEM_BAD_TYPE,
		[CONNECTOR_UNKNOWN_KEY] = PROBLEM_UNKNOWN_KEY,
		[CONNECTOR_MISSING_KEY] = PROBLEM_MISSING_KEY,
		[CONNECTOR_CONFLICT] = PROBLEM_CONFLICT,
		[CONNECTOR_REFERENCE] = PROBLEM_REFERENCE,
		[CONNECTOR_SECRET] = PROBLEM_SECRET};
	const struct trees *t = ctx;
	const struct yaml_node *key = p->at->origin;

	if (!key && t->known_key)
		config_problem_add(
			t->problems, place_of(t, p), codes[p->kind],
			"in the API description '%s', at '%.64s': %s",
			t->known_key->value->text, p->at->name, p->text);
	else
		config_problem_add(t->problems, place_of(t, p), codes[p->kind],
				   "%s", p->text);
	config_problem_note(t->problems, "%s", p->note);
	const struct yaml_node *node = key && key->value ? key->value : key;
	if (p->kind == CONNECTOR_SECRET && node && node->kind == TREE_TEXT)
		config_problems_hide(t->problems, node->place, node->end);
}

static const char *nearest(const char *typed, const char *const *words,
			   size_t n)
{
	struct config_nearest near = config_nearest_init(typed);
	for (size_t i = 0; i < n; i++)
		config_nearest_try(&near, words[i]);
	return near.best;
}

static struct config_place name_place(const struct trees *t,
				      const struct connector_tree *at)
{
	struct connector_problem p = {.at = at, .kind = CONNECTOR_UNKNOWN_KEY};
	return place_of(t, &p);
}

/* -- from YAML ------------------------------------------------------------- */
/* Converts a YAML node, which is a mapping key or a list item.
 * NOLINTNEXTLINE(misc-no-recursion): yaml_tree_read limits the depth. */
static struct connector_tree *tree_of(struct trees *t,
				      const struct yaml_node *node, bool is_key,
				      bool is_known)
{
	const struct yaml_node *v = is_key ? node->value : node;
	struct connector_tree *out = connector_tree_add(
		NULL, is_key ? arena_strdup(t->arena, node->text) : "",
		t->arena);

	out->origin = is_known ? NULL : node;
	if (!v || v->kind == TREE_BROKEN || node->kind == TREE_BROKEN) {
		t->is_broken = true;
	} else if (v->kind == TREE_TEXT) {
		out->kind = v->is_plain ? connector_tree_plain(v->text)
					: CONNECTOR_TREE_TEXT;
		if (out->kind != CONNECTOR_TREE_NULL)
			out->text = arena_strdup(t->arena, v->text);
	} else {
		struct connector_tree **tail = &out->first;
		out->kind = v->kind == TREE_MAPPING ? CONNECTOR_TREE_MAPPING
						    : CONNECTOR_TREE_LIST;
		for (const struct yaml_node *m = v->first; m; m = m->next) {
			*tail = tree_of(t, m, v->kind == TREE_MAPPING,
					is_known);
			tail = &(*tail)->next;
		}
	}
	return out;
}

const char *parse_as_json(struct define_text *d, const struct yaml_node *key)
{
	struct trees t = {.arena = &d->tree.arena};

	return connector_tree_json(tree_of(&t, key, true, false), t.arena);
}

static struct connector_tree *written_tree(struct trees *t)
{
	const struct define_connection *k = t->k;
	struct connector_tree *out =
		connector_tree_add(NULL, k->name, t->arena);
	struct connector_tree **tail = &out->first;

	out->kind = CONNECTOR_TREE_MAPPING;
	out->origin = k->key;
	for (size_t i = 0; i < k->options.n; i++) {
		*tail = tree_of(t, k->options.keys[i], true, false);
		tail = &(*tail)->next;
	}
	return out;
}

/* -- built-in descriptions ------------------------------------------------- */
static void take_out(struct connector_tree *mapping, const char *name)
{
	struct connector_tree **at = &mapping->first;
	while (*at && strcmp((*at)->name, name) != 0)
		at = &(*at)->next;
	if (*at)
		*at = (*at)->next;
}

const struct connector_known *define_known(const struct connector *kind,
					   const char *name, const char **meant)
{
	struct config_nearest near = config_nearest_init(name);
	for (const struct connector_known *k = kind->trees.known; k && k->name;
	     k++) {
		if (strcmp(k->name, name) == 0)
			return k;
		config_nearest_try(&near, k->name);
	}
	if (near.best)
		*meant = near.best;
	return NULL;
}

/* Parses a built-in description. Returns NULL if it is invalid. */
static struct connector_tree *read_known(struct trees *t,
					 const struct connector_known *known)
{
	struct connector_tree *out = NULL;
	struct config_problems own;
	struct yaml_tree yaml;

	config_problems_init(&own);
	yaml_tree_read(&yaml, bytes_of_text(known->text), &own);
	if (own.n == 0 && yaml.root && yaml.root->kind == TREE_MAPPING) {
		out = tree_of(t, yaml.root, false, true);
		take_out(out, "type");
	}
	yaml_tree_clear(&yaml);
	config_problems_clear(&own);
	return out;
}

/* Returns the named description, or reports a problem and returns NULL. */
static struct connector_tree *known_tree(struct trees *t,
					 const struct yaml_node *name)
{
	const char *meant = NULL;
	const struct connector_known *known =
		define_known(t->k->connector, name->text, &meant);
	struct connector_tree *out = known ? read_known(t, known) : NULL;

	if (out)
		return out;
	config_problem_add(
		t->problems, name->place, PROBLEM_REFERENCE,
		known ? "the API description '%.64s' is not valid YAML; "
			"it is built in, so report this bug"
		      : "unknown API '%.64s'",
		name->text);
	config_problem_guess(
		t->problems, meant,
		"to list the known APIs: synodctl connection types %s",
		t->k->connector->type);
	return NULL;
}

void define_sample(const struct connector *kind,
		   const struct connector_known *known, FILE *out)
{
	struct arena arena;

	arena_init(&arena, 16384);
	kind->trees.sample(known->name,
			   read_known(&(struct trees){.arena = &arena}, known),
			   &arena, out);
	arena_free(&arena);
}

/* Expands "GET /x" to {call: GET /x}, so that other keys can be merged in. */
static void write_long(struct trees *t, struct connector_tree *base,
		       const struct connector_option *main_word)
{
	struct connector_tree *m =
		connector_tree_add(base, main_word->name, t->arena);
	m->kind = base->kind;
	m->text = base->text;
	base->kind = CONNECTOR_TREE_MAPPING;
	base->text = "";
}

static void report_absent(struct trees *t, const struct connector_tree *base,
			  const struct connector_tree *m)
{
	struct config_nearest near = config_nearest_init(m->name);
	for (const struct connector_tree *b = base->first; b; b = b->next)
		config_nearest_try(&near, b->name);
	config_problem_add(
		t->problems, name_place(t, m), PROBLEM_REFERENCE,
		"the API description '%s' has no '%.64s' here to remove",
		t->known_key->value->text, m->name);
	config_problem_guess(t->problems, near.best,
			     "give it a value, or delete the key");
}

/*
 * Merges `over` into `base`, reusing its nodes. A null value removes a key.
 * NOLINTNEXTLINE(misc-no-recursion): as deep as a built-in description. */
static void lay_over(struct trees *t, const struct connector_option *words,
		     struct connector_tree *base, struct connector_tree *over)
{
	struct connector_tree *added = NULL, **tail = &added, *next;

	base->origin = over->origin;
	for (struct connector_tree *m = over->first; m; m = next) {
		const struct connector_option *w = define_word(words, m->name);
		const struct connector_option *below = w ? w->below : NULL;
		struct connector_tree *b = connector_tree_at(base, m->name);
		bool merges = m->kind == CONNECTOR_TREE_MAPPING &&
			      !(w && w->is_whole);
		next = m->next;
		if (b && merges && b->kind == CONNECTOR_TREE_TEXT && below &&
		    below->is_main)
			write_long(t, b, below);
		if (m->kind == CONNECTOR_TREE_NULL && !b) {
			report_absent(t, base, m);
		} else if (m->kind == CONNECTOR_TREE_NULL) {
			take_out(base, m->name);
		} else if (b && merges && b->kind == CONNECTOR_TREE_MAPPING) {
			lay_over(t, below, b, m);
		} else if (b) {
			m->next = b->next;
			*b = *m;
		} else {
			m->next = NULL;
			*tail = m;
			tail = &m->next;
		}
	}
	for (tail = &base->first; *tail;)
		tail = &(*tail)->next;
	*tail = added;
}

static bool lacks_secret(const struct connector_option *words,
			 const struct connector_tree *t)
{
	for (const struct connector_option *w = words; w && w->name; w++)
		if (w->is_secret && w->is_required &&
		    !connector_tree_at(t, w->name))
			return true;
	return false;
}

/*
 * Has the operator overridden this request? Changing only a duration, such as
 * the polling interval, or a key that keeps_variants does not count.
 */
static bool is_overridden(const struct connector_option *words,
			  const struct connector_tree *t)
{
	bool has_setting = false;

	for (const struct connector_tree *m = t->first; m; m = m->next) {
		const struct connector_option *w = define_word(words, m->name);

		if (!m->origin)
			continue;
		if (!w || !(w->keeps_variants ||
			    (w->form && strcmp(w->form, "DURATION") == 0)))
			return true;
		has_setting = true;
	}
	return t->origin && !has_setting;
}

static bool has_yielded(const struct connector_option *w,
			const struct connector_tree *t)
{
	const struct connector_tree *other =
		w->yields_to ? connector_tree_at(t, w->yields_to) : NULL;

	return other && other->origin;
}

/*
 * Removes the built-in parts that the operator has not mentioned and that
 * lack their secret, as a webhook does, or that are a variant of something
 * overridden, or yield to it.
 * NOLINTNEXTLINE(misc-no-recursion): as deep as the table of options. */
static void drop_dormant(const struct connector_option *words,
			 struct connector_tree *t)
{
	for (struct connector_tree **at = &t->first; words && *at;) {
		const struct connector_option *w =
			define_word(words, (*at)->name);
		const struct connector_option *below = w ? w->below : NULL;
		if (!(*at)->origin &&
		    (lacks_secret(below, *at) || (w && has_yielded(w, t)) ||
		     (w && w->is_variant && is_overridden(words, t)))) {
			*at = (*at)->next;
			continue;
		}
		drop_dormant(below, *at);
		at = &(*at)->next;
	}
}

/* -- variables ------------------------------------------------------------- */
static void take_vars(struct trees *t, const struct connector_tree *vars)
{
	bool is_good = vars->kind == CONNECTOR_TREE_MAPPING;
	for (const struct connector_tree *m = vars->first; m && is_good;
	     m = m->next) {
		is_good = t->n_vars < VARS_MAX &&
			  m->kind != CONNECTOR_TREE_MAPPING &&
			  m->kind != CONNECTOR_TREE_LIST;
		if (is_good)
			t->vars[t->n_vars++] = m;
	}
	if (is_good)
		return;
	config_problem_add(t->problems, name_place(t, vars), PROBLEM_BAD_TYPE,
			   "'%s' must be a mapping of names to strings",
			   vars->name);
	config_problem_note(
		t->problems,
		"write it like { repo: acme/shop }, with at most %d entries",
		VARS_MAX);
	t->is_broken = true;
}

/*
 * Returns the index of the variable if the text at `at` is "{", its name and
 * `end`. Otherwise returns t->n_vars.
 */
static size_t var_at(struct trees *t, const char *at, const char *end)
{
	for (size_t i = 0; *at == '{' && i < t->n_vars; i++) {
		size_t len = strlen(t->vars[i]->name);
		if (strncmp(at + 1, t->vars[i]->name, len) != 0 ||
		    strncmp(at + 1 + len, end, strlen(end)) != 0)
			continue;
		t->is_var_used[i] = true;
		return i;
	}
	return t->n_vars;
}

static const char *with_vars(struct trees *t, const char *text)
{
	struct value_buf buf = {0};

	if (!strchr(text, '{'))
		return text;
	for (const char *at = text; *at;) {
		size_t i = var_at(t, at, "}");
		if (i == t->n_vars || t->put_bytes > LIMIT_CONFIG_BYTES) {
			value_buf_put(&buf, at++, 1);
			continue;
		}
		/*
		 * Use the name of an unset variable, to avoid further errors.
		 */
		const struct connector_tree *var = t->vars[i];
		const char *value = *var->text ? var->text : var->name;
		value_buf_put(&buf, value, strlen(value));
		t->put_bytes += strlen(value);
		at += strlen(var->name) + 2;
	}
	text = arena_text(t->arena, buf.data, buf.len);
	value_buf_free(&buf);
	return text;
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the YAML was. */
static void put_vars(struct trees *t, struct connector_tree *node)
{
	size_t i = var_at(t, node->text, ":number}");
	bool is_number = i < t->n_vars && !strchr(node->text, '}')[1];

	node->name = with_vars(t, node->name);
	node->text = is_number ? t->vars[i]->text : with_vars(t, node->text);
	if (is_number &&
	    connector_tree_plain(node->text) == CONNECTOR_TREE_WORD)
		node->kind = CONNECTOR_TREE_WORD;
	for (struct connector_tree *m = node->first; m; m = m->next)
		put_vars(t, m);
}

static void check_var(struct trees *t, size_t i)
{
	const struct connector_tree *var = t->vars[i];
	struct config_nearest near = config_nearest_init(var->name);

	if (t->is_var_used[i] && !*var->text) {
		config_problem_add(t->problems, name_place(t, var),
				   PROBLEM_MISSING_KEY,
				   "variable '%.64s' has no value", var->name);
		config_problem_note(t->problems, "write %s: { %.64s: TEXT }",
				    t->k->connector->trees.vars_option,
				    var->name);
	}
	/* A built-in variable may be unused because its table was removed. */
	if (t->is_var_used[i] || !var->origin)
		return;
	for (size_t j = 0; j < t->n_vars; j++)
		if (t->is_var_used[j])
			config_nearest_try(&near, t->vars[j]->name);
	config_problem_add(t->problems, name_place(t, var), PROBLEM_UNKNOWN_KEY,
			   "the API description does not use {%.64s}",
			   var->name);
	config_problem_guess(t->problems, near.best, "remove the variable");
}

static bool names_empty_var(struct trees *t, const struct connector_tree *m)
{
	const char *json = connector_tree_json(m, t->arena);

	for (const char *at = json; (at = strchr(at, '{')); at++)
		for (size_t i = 0; i < t->n_vars; i++) {
			const size_t len = strlen(t->vars[i]->name);

			if (!*t->vars[i]->text &&
			    strncmp(at + 1, t->vars[i]->name, len) == 0 &&
			    at[len + 1] == '}')
				return true;
		}
	return false;
}

/* A definition may have removed the tables that need a variable. An option that
 * a later release adds to the description must not make it required again. */
static void drop_unfilled(struct trees *t, struct connector_tree *options)
{
	for (const struct connector_option *w = t->k->connector->options;
	     w->name; w++) {
		const struct connector_tree *m =
			connector_tree_at(options, w->name);

		if (w->level && m && !m->origin && names_empty_var(t, m))
			take_out(options, w->name);
	}
}

static void use_vars(struct trees *t, struct connector_tree *options)
{
	const char *name = t->k->connector->trees.vars_option;
	const struct connector_tree *vars = connector_tree_at(options, name);

	if (!vars)
		return;
	take_out(options, name);
	take_vars(t, vars);
	if (t->is_broken)
		return;
	drop_unfilled(t, options);
	put_vars(t, options);
	if (t->put_bytes > LIMIT_CONFIG_BYTES) {
		config_problem_add(
			t->problems, name_place(t, vars), PROBLEM_LIMIT,
			"the variables expand to more than %zu bytes; "
			"shorten their values",
			LIMIT_CONFIG_BYTES);
		t->is_broken = true;
		return;
	}
	for (size_t i = 0; i < t->n_vars; i++)
		check_var(t, i);
}

/* -- building the merged tree ---------------------------------------------- */
/* Only where a Boolean is expected: elsewhere, TRUE is text for the API.
 * NOLINTNEXTLINE(misc-no-recursion): as deep as the table of options. */
static void lower_booleans(const struct connector_option *words,
			   struct connector_tree *t)
{
	for (struct connector_tree *m = t->first; words && m; m = m->next) {
		const struct connector_option *w = define_word(words, m->name);
		bool flag;

		if (t->kind != CONNECTOR_TREE_MAPPING)
			lower_booleans(words, m);
		else if (w && w->below)
			lower_booleans(w->below, m);
		else if (w && w->form && strcmp(w->form, "true|false") == 0 &&
			 m->kind == CONNECTOR_TREE_TEXT &&
			 config_value_bool(m->text, &flag))
			m->text = flag ? "true" : "false";
	}
}

/* Returns the merged options, or NULL if they are too broken to validate. */
static struct connector_tree *whole_tree(struct trees *t)
{
	const struct connector *kind = t->k->connector;
	struct connector_tree *options = written_tree(t);

	if (t->is_broken)
		return NULL;
	t->known_key = define_key(&t->k->options, kind->trees.known_option);
	if (t->known_key) {
		const struct yaml_node *name =
			parse_key_value(t->problems, t->known_key);
		struct connector_tree *base = name ? known_tree(t, name) : NULL;
		if (!base)
			return NULL;
		base->name = options->name;
		parse_api_additions(t->text, t->k->name, options, base);
		lay_over(t, kind->options, base, options);
		drop_dormant(kind->options, base);
		options = base;
	}
	use_vars(t, options);
	lower_booleans(kind->options, options);
	return t->is_broken ? NULL : options;
}

void parse_nested_options(struct define_text *d, struct define_connection *k,
			  struct config_problems *problems)
{
	struct trees t = {.problems = problems,
			  .arena = &d->tree.arena,
			  .text = d,
			  .k = k};
	const struct connector_problems port = {&t, add_problem, nearest};
	const struct connector_option *words = k->connector->options;
	struct connector_tree *options =
		d->tree.is_whole ? whole_tree(&t) : NULL;
	size_t n = 0;

	while (words[n].name)
		n++;
	k->stored = arena_zero(t.arena, n, sizeof k->stored[0]);
	if (!options)
		return;
	k->connector->trees.vet(options, t.arena, &port);
	k->is_stored = true;
	k->tree = options;
	for (size_t i = 0; i < n; i++) {
		const struct connector_tree *m =
			connector_tree_at(options, words[i].name);
		if (m && m->kind != CONNECTOR_TREE_NULL)
			k->stored[i] = m->kind == CONNECTOR_TREE_MAPPING
					       ? connector_tree_json(m, t.arena)
					       : m->text;
	}
}
