#include "node/config/combine.h"

#include <stdlib.h>
#include <string.h>

#include "node/config/yaml_tree.h"

enum { INDENT = 2 };

struct taken {
	const char *section;
	const struct yaml_node *key;
};

struct config_combine {
	struct yaml_tree *trees; /* the newest first */
	size_t n_trees;
	struct taken *taken;
	size_t n_taken;
};

struct config_combine *config_combine_new(void)
{
	return mem_zero(1, sizeof(struct config_combine));
}

void config_combine_free(struct config_combine *m)
{
	for (size_t i = 0; i < m->n_trees; i++)
		yaml_tree_clear(&m->trees[i]);
	free(m->trees);
	free(m->taken);
	free(m);
}

void config_combine_add(struct config_combine *m, const char *text)
{
	struct config_problems problems; /* none: it was in force */

	config_problems_init(&problems);
	m->trees = mem_grow(m->trees, (m->n_trees + 1) * sizeof m->trees[0]);
	yaml_tree_read(&m->trees[m->n_trees++], bytes_of_text(text), &problems);
	config_problems_clear(&problems);
}

/* -- choosing -------------------------------------------------------------- */

static const struct yaml_node *key_in(const struct yaml_node *mapping,
				      const char *name)
{
	if (!mapping || mapping->kind != TREE_MAPPING)
		return NULL;
	for (const struct yaml_node *k = mapping->first; k; k = k->next)
		if (k->value && strcmp(k->text, name) == 0)
			return k;
	return NULL;
}

bool config_combine_take(struct config_combine *m, const char *section,
			 const char *name)
{
	const struct yaml_node *key = NULL;

	for (size_t i = 0; !key && i < m->n_trees; i++) {
		const struct yaml_node *all = key_in(m->trees[i].root, section);
		key = all ? key_in(all->value, name) : NULL;
	}
	if (!key)
		return false;
	for (size_t i = 0; i < m->n_taken; i++)
		if (m->taken[i].key == key)
			return true;
	m->taken = mem_grow(m->taken, (m->n_taken + 1) * sizeof m->taken[0]);
	m->taken[m->n_taken++] = (struct taken){section, key};
	return true;
}

/* As deep as yaml_tree_read lets a tree be. depth: of its keys below
 * `conflicts`, 0: elsewhere. At 2 stand columns, and one may be called
 * "script". Gives the name of one that is missing, or NULL. */
static const char *take_scripts(struct config_combine *m,
				const struct yaml_node *node, unsigned depth)
{
	const char *missing = NULL;

	for (const struct yaml_node *n = node->first; n && !missing;
	     n = n->next) {
		const struct yaml_node *v = n->value ? n->value : n;
		const char *key = n->value ? n->text : "";
		if (v->kind != TREE_TEXT)
			missing = take_scripts(
				m, v,
				depth ? depth + 1
				      : strcmp(key, "conflicts") == 0);
		else if (depth && depth != 2 && strcmp(key, "script") == 0 &&
			 !config_combine_take(m, "scripts", v->text))
			missing = v->text;
	}
	return missing;
}

const char *config_combine_take_scripts(struct config_combine *m)
{
	const char *missing = NULL;

	for (size_t i = 0; i < m->n_taken && !missing; i++)
		if (strcmp(m->taken[i].section, "connections") != 0)
			missing = take_scripts(m, m->taken[i].key->value, 0);
	return missing;
}

/* -- printing -------------------------------------------------------------- */

/* Bytes of the character at s if YAML wants it escaped, else 0: controls, and
 * what it takes for the end of a line or for no character. */
static size_t odd_at(const uint8_t *s, unsigned *code)
{
	*code = s[0];
	if (s[0] < 0x20 || s[0] == 0x7f)
		return 1;
	*code = s[1];
	if (s[0] == 0xc2 && s[1] < 0xa0)
		return 2;
	if (s[0] != 0xe2 && s[0] != 0xef)
		return 0;
	*code = (s[0] & 0x0fu) << 12 | (s[1] & 0x3fu) << 6 | (s[2] & 0x3fu);
	bool is_odd = *code == 0x2028 || *code == 0x2029 || *code == 0xfeff ||
		      *code >= 0xfffe;
	return is_odd ? 3 : 0;
}

/* Does it hold such a one, other than those allowed? */
static bool has_odd(const char *text, const char *allowed)
{
	unsigned code;

	for (; *text; text++)
		if (odd_at((const uint8_t *)text, &code) &&
		    !strchr(allowed, *text))
			return true;
	return false;
}

static void print_text(FILE *out, const struct yaml_node *n)
{
	if (n->is_plain && !has_odd(n->text, "") && strcmp(n->text, "-") != 0) {
		fputs(n->text, out);
		return;
	}
	fputc('"', out);
	for (const char *at = n->text; *at;) {
		unsigned code;
		size_t len = odd_at((const uint8_t *)at, &code);
		if (len)
			fprintf(out, "\\u%04x", code);
		else
			fprintf(out, "%s%c", strchr("\"\\", *at) ? "\\" : "",
				*at);
		at += len ? len : 1;
	}
	fputc('"', out);
}

/* A script stays one to read. */
static bool is_lines(const struct yaml_node *n)
{
	return n->len > 1 && n->text[n->len - 1] == '\n' &&
	       !strchr(" \t\n", n->text[n->len - 2]) &&
	       !strchr(" \t\n", n->text[0]) && !has_odd(n->text, "\t\n");
}

static void print_lines(FILE *out, const char *text, int indent)
{
	fputs(" |\n", out);
	while (*text) {
		int len = (int)strcspn(text, "\n");
		fprintf(out, "%*s%.*s\n", len ? indent : 0, "", len, text);
		text += len + 1;
	}
}

static void print_value(FILE *out, const struct yaml_node *v, int indent);

/* A key with its value, or an item of a list. */
static void print_entry(FILE *out, const struct yaml_node *n, int indent)
{
	fprintf(out, "%*s", indent, "");
	if (n->value)
		print_text(out, n);
	fputc(n->value ? ':' : '-', out);
	print_value(out, n->value ? n->value : n, indent + INDENT);
}

static void print_value(FILE *out, const struct yaml_node *v, int indent)
{
	if (v->kind == TREE_TEXT && is_lines(v)) {
		print_lines(out, v->text, indent);
		return;
	}
	if (v->kind == TREE_TEXT) {
		fputc(' ', out);
		print_text(out, v);
	} else if (!v->first) {
		fputs(v->kind == TREE_LIST ? " []" : " {}", out);
	}
	fputc('\n', out);
	for (const struct yaml_node *n = v->first; n; n = n->next)
		print_entry(out, n, indent);
}

static void put_section(const struct config_combine *m, const char *section,
			FILE *out)
{
	bool has_head = false;

	for (size_t i = 0; i < m->n_taken; i++) {
		if (strcmp(m->taken[i].section, section) != 0)
			continue;
		if (!has_head)
			fprintf(out, "%s:\n", section);
		has_head = true;
		print_entry(out, m->taken[i].key, INDENT);
	}
}

void config_combine_print(struct config_combine *m, FILE *out)
{
	fputs("synod: 1\n", out);
	put_section(m, "connections", out);
	put_section(m, "syncs", out);
	put_section(m, "scripts", out);
}
