/* Accessors for a parsed definition file. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/common/names.h"
#include "node/define/parse/internal.h"

const Synod__Definition__Connection *
define_connection_named(const struct define_text *d, const char *name,
			struct arena *arena)
{
	const struct define_connection *k = d->connections;
	size_t i = 0, n = 0;

	while (i < d->n_connections && strcmp(k[i].name, name) != 0)
		i++;
	if (i == d->n_connections)
		return NULL;
	const struct connector_option *options = k[i].connector->options;
	Synod__Definition__Connection *out = arena_alloc(arena, sizeof *out);

	while (options && options[n].name)
		n++;
	synod__definition__connection__init(out);
	out->name = arena_strdup(arena, name);
	out->type = arena_strdup(arena, k[i].type);
	out->options = arena_zero(arena, n + 1, sizeof(void *));
	for (size_t at = 0; at < n; at++) {
		const char *value = define_given(&k[i], &options[at]);

		if (!value)
			continue;
		Synod__Definition__Option *o = arena_alloc(arena, sizeof *o);

		synod__definition__option__init(o);
		o->name = arena_strdup(arena, options[at].name);
		o->value = arena_strdup(arena, value);
		out->options[out->n_options++] = o;
	}
	return out;
}

/* -- counting -------------------------------------------------------------- */
void define_count(const struct define_text *d, size_t *n_connections,
		  size_t *n_syncs, size_t *n_tables)
{
	*n_connections = d->n_connections;
	*n_syncs = d->n_syncs;
	*n_tables = 0;
	for (size_t i = 0; i < d->n_syncs; i++)
		*n_tables += d->syncs[i].n_tables;
}

/* -- look-ups -------------------------------------------------------------- */

const struct define_sync *define_sync_named(const struct define_text *d,
					    const char *name)
{
	for (size_t i = 0; d && i < d->n_syncs; i++)
		if (strcmp(d->syncs[i].name, name) == 0)
			return &d->syncs[i];
	return NULL;
}

bool define_has_connection(const struct define_text *d, const char *name)
{
	for (size_t i = 0; i < d->n_connections; i++)
		if (strcmp(d->connections[i].name, name) == 0)
			return true;
	return false;
}

const struct connector *define_connector_of(const struct define_text *d,
					    const char *connection)
{
	for (size_t i = 0; i < d->n_connections; i++)
		if (strcmp(d->connections[i].name, connection) == 0)
			return d->connections[i].connector;
	return NULL;
}

bool define_is_member(const struct define_sync *s, const char *connection)
{
	for (size_t i = 0; i < s->n_members; i++)
		if (strcmp(s->members[i].text, connection) == 0)
			return true;
	return false;
}

bool define_has_pattern(const struct define_sync *s)
{
	for (size_t i = 0; i < s->n_tables; i++)
		if (s->tables[i].is_pattern)
			return true;
	return false;
}

const struct yaml_node *define_key(const struct config_others *others,
				   const char *name)
{
	for (size_t i = 0; i < others->n; i++)
		if (strcmp(others->keys[i]->text, name) == 0)
			return others->keys[i];
	return NULL;
}

const char *define_key_text(const struct yaml_node *key)
{
	const struct yaml_node *node = key ? key->value : NULL;
	return node && node->kind == TREE_TEXT && node->len > 0 ? node->text
								: NULL;
}

const char *define_given(const struct define_connection *c,
			 const struct connector_option *option)
{
	return c->stored
		       ? c->stored[option - c->connector->options]
		       : define_key_text(define_key(&c->options, option->name));
}

const char *define_option(const struct define_connection *c,
			  const struct connector_option *option)
{
	const char *text = define_given(c, option);
	return text ? text : option->preset;
}

/* Returns the name given for this connection, or else the one for all sides. */
static const char *choose_name(const struct config_others *sides,
			       const char *connection, const char *all,
			       const struct yaml_node **node)
{
	const struct yaml_node *key = define_key(sides, connection);
	const char *text = define_key_text(key);
	if (text && node)
		*node = key->value;
	return text ? text : all;
}

bool define_is_all(const char *text, const struct yaml_node *node)
{
	return text && node && node->kind == TREE_TEXT &&
	       strcmp(text, "all") == 0;
}

const char *define_table_name(const struct define_table *t,
			      const char *connection,
			      const struct yaml_node **node)
{
	if (node)
		*node = t->node;
	for (size_t i = 0; i < t->n_called; i++)
		if (strcmp(t->called[i].name, connection) == 0)
			return t->called[i].text;
	return choose_name(&t->sides, connection, t->table, node);
}

bool define_takes_unlisted(const struct define_table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (t->fields[i].is_all)
			return true;
	return !t->fields_key;
}

bool define_excludes_column(const struct define_table *t, const char *column)
{
	for (size_t i = 0; i < t->n_except; i++)
		if (t->except[i].text && names_match(t->except[i].text, column))
			return true;
	return false;
}

const char *define_column(const struct define_field *f, const char *connection,
			  const struct yaml_node **node)
{
	if (node)
		*node = f->node;
	return choose_name(&f->sides, connection, f->column, node);
}

struct config_place define_place(const struct yaml_node *node, size_t at)
{
	struct config_place place = node->place;
	/* Escapes and line breaks shift the positions after them. */
	bool is_straight = node->place.line == node->end.line &&
			   node->end.column - node->place.column ==
				   node->len + (node->is_plain ? 0 : 2);
	if (is_straight)
		place.column += (unsigned)at + (node->is_plain ? 0 : 1);
	return place;
}

bool define_choose_sync(struct define_text *d, const char *name)
{
	for (size_t i = 0; i < d->n_syncs; i++) {
		if (strcmp(d->syncs[i].name, name) != 0)
			continue;
		d->syncs += i;
		d->n_syncs = 1;
		return true;
	}
	return false;
}

const char *define_foreign_connection(const struct define_text *d)
{
	for (size_t i = 0; i < d->n_syncs; i++) {
		const struct define_sync *s = &d->syncs[i];

		for (size_t j = 0; j < s->n_members; j++) {
			const char *name = s->only_connection
						   ? s->only_connection
						   : s->members[j].text;

			if (!define_has_connection(d, name))
				return name;
		}
	}
	return NULL;
}

bool define_has_sync(const struct define_text *d, const char *sync)
{
	return define_sync_named(d, sync) != NULL;
}
