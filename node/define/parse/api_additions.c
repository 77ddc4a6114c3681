/* Tables and fields that a built-in API description gained after it was first
 * released. The description lists them under `added`:
 *
 *   added: { Account: [OwnerId], Opportunity: all }
 *
 * They must not change what an older definition means. That may have its own
 * table or field of the same name, or sync all columns of a table. Pure. */
#include <string.h>

#include "node/define/common/names.h"
#include "node/define/parse/internal.h"

/* How the syncs use a table of the connection, and one of its fields. */
struct usage {
	bool has_pattern; /* A sync takes all tables, or several by pattern. */
	bool is_named, takes_all, is_field_named;
};

static bool is_listed(const struct define_name *names, size_t n,
		      const char *name)
{
	for (size_t i = 0; i < n; i++)
		if (names[i].text && strcmp(names[i].text, name) == 0)
			return true;
	return false;
}

static bool is_side(const struct define_sync *s, const char *connection)
{
	return is_listed(s->between, s->n_between, connection) ||
	       is_listed(s->to, s->n_to, connection) ||
	       (s->from && strcmp(s->from, connection) == 0);
}

static void note_fields(const struct define_table *t, const char *connection,
			const char *field, struct usage *u)
{
	u->takes_all |= !t->fields_key;
	for (size_t i = 0; i < t->n_fields; i++) {
		const struct define_field *f = &t->fields[i];
		const char *column = define_column(f, connection, NULL);

		u->takes_all |= define_is_all(f->column, f->node);
		u->is_field_named |= column && strcmp(column, field) == 0;
	}
}

static struct usage find_usage(const struct define_text *d,
			       const char *connection, const char *table,
			       const char *field)
{
	struct usage u = {0};

	for (size_t i = 0; i < d->n_syncs; i++) {
		const struct define_sync *s = &d->syncs[i];

		for (size_t k = 0; is_side(s, connection) && k < s->n_tables;
		     k++) {
			const struct define_table *t = &s->tables[k];
			const char *name =
				define_table_name(t, connection, NULL);

			if (!name)
				continue;
			u.has_pattern |= define_is_all(t->table, t->node) ||
					 names_is_pattern(name);
			if (strcmp(name, table) != 0)
				continue;
			u.is_named = true;
			note_fields(t, connection, field, &u);
		}
	}
	return u;
}

/*
 * Is this a complete table description? A mere override lacks either fields or
 * a request of its own.
 */
static bool is_whole_table(const struct connector_tree *t)
{
	static const char *const requests[] = {"changes", "get", "create",
					       "upsert"};
	bool has_request = false;

	for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
		const struct connector_tree *r =
			connector_tree_at(t, requests[i]);

		has_request |= r && (r->kind == CONNECTOR_TREE_TEXT ||
				     connector_tree_at(r, "call"));
	}
	return connector_tree_at(t, "push") ||
	       (has_request && connector_tree_at(t, "fields"));
}

static bool is_whole_field(const struct connector_tree *f)
{
	return connector_tree_at(f, "type") || connector_tree_at(f, "path");
}

static void remove_member(struct connector_tree *mapping, const char *name)
{
	struct connector_tree **at = mapping ? &mapping->first : NULL;

	while (at && *at && strcmp((*at)->name, name) != 0)
		at = &(*at)->next;
	if (at && *at)
		*at = (*at)->next;
}

void parse_api_additions(const struct define_text *d, const char *connection,
			 const struct connector_tree *written,
			 struct connector_tree *description)
{
	const struct connector_tree *added =
		connector_tree_at(description, "added");
	struct connector_tree *tables =
		connector_tree_at(description, "tables");

	remove_member(description, "added");
	for (const struct connector_tree *t = added ? added->first : NULL; t;
	     t = t->next) {
		const struct connector_tree *own = connector_tree_at(
			connector_tree_at(written, "tables"), t->name);
		struct connector_tree *fields = connector_tree_at(
			connector_tree_at(tables, t->name), "fields");
		struct usage u = find_usage(d, connection, t->name, "");

		if (t->kind != CONNECTOR_TREE_LIST &&
		    (own ? is_whole_table(own) : u.has_pattern && !u.is_named))
			remove_member(tables, t->name);
		for (const struct connector_tree *f = t->first; f;
		     f = f->next) {
			const struct connector_tree *given = connector_tree_at(
				connector_tree_at(own, "fields"), f->text);

			u = find_usage(d, connection, t->name, f->text);
			if (given ? is_whole_field(given)
				  : (u.takes_all || u.has_pattern) &&
					    !u.is_field_named)
				remove_member(fields, f->text);
		}
	}
}
