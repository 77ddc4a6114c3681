/* Matches what the API reported with what the definition declares, and writes
 * the declarations that are missing. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "connectors/http/discover_inner.h"
#include "connectors/http/path.h"
#include "proto/definition.pb-c.h"

#define OBJECT_BYTES \
	"0123456789_abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-. "
#define FIELD_INDENT "          "

/* A derived column name leaves room for a suffix within PostgreSQL's limit. */
enum { COLUMN_BYTES_MAX = 48 };

/* A column that the table has, or that a line of the YAML gives it. */
struct declared_column {
	const char *name, *path; /* path: relative to `at`, or NULL */
};

struct discovered_table {
	struct discover *d;
	struct arena *arena;
	struct declared_column *columns;
	size_t n_declared, n;
	const char *id; /* of a new table with `key: id` */
};

static const char *end_text(struct value_buf *buf, struct arena *arena)
{
	value_buf_put(buf, "", 1);
	return (const char *)value_buf_end(buf, arena).data;
}

/* -- objects --------------------------------------------------------------- */
/* The name that stands for {object} in a request's text, or NULL. */
static const char *match_object(const char *pattern, const char *text,
				struct arena *arena)
{
	const char *slot = strstr(pattern, "{object}");

	if (!slot || !text)
		return NULL;
	const char *before =
		arena_text(arena, pattern, (size_t)(slot - pattern));
	const char *after = slot + strlen("{object}");
	const char *name =
		strstr(discover_replace(text, "%20", " ", arena), before);

	if (!name)
		return NULL;
	name += strlen(before);
	const size_t len_max = strspn(name, OBJECT_BYTES);
	const char *end = *after ? strstr(name, after) : name + len_max;

	if (!end || end == name || end > name + len_max)
		return NULL;
	return arena_text(arena, name, (size_t)(end - name));
}

const char *discover_object_of(const struct discover *d, size_t table)
{
	const struct api_table *t = &d->api.tables[table];
	const struct api_request *const requests[] = {
		&t->changes.request, &t->get, &t->create, &t->update};

	for (size_t i = 0;
	     d->plan.object && i < sizeof requests / sizeof requests[0]; i++) {
		const char *name = match_object(
			d->plan.object, requests[i]->path, d->out->arena);

		if (!name)
			name = match_object(d->plan.object, requests[i]->body,
					    d->out->arena);
		if (name)
			return name;
	}
	return d->api.services[table].name;
}

const char *discover_table_of(const struct discover *d, const char *object)
{
	for (size_t i = 0; i < d->api.n_tables; i++)
		if (strcmp(d->objects[i], object) == 0)
			return d->api.services[i].name;
	return NULL;
}

void discover_declare_objects(struct discover *d)
{
	for (size_t i = 0; i < d->list.n; i++) {
		struct discovery_item *item = &d->list.found[i].item;

		item->declared_as = discover_table_of(d, item->name);
	}
}

/* -- the declaration of one field ------------------------------------------ */
/* A path cannot hold a double quote, and a definition would take {...} and
 * $site for placeholders. */
static bool can_be_named(const struct discover_found *f)
{
	return !f->is_altered && !strpbrk(f->item.name, "\"{}$");
}

static const char *as_path(const char *name, struct arena *arena)
{
	if (!strpbrk(name, ".[]=") && name[0] != '/')
		return name;
	return discover_replace("\"{name}\"", "{name}", name, arena);
}

static void set_text(struct connector_tree *mapping, const char *key,
		     const char *text, struct arena *arena)
{
	struct connector_tree *t = connector_tree_at(mapping, key);

	if (!t)
		t = connector_tree_add(mapping, key, arena);
	t->kind = CONNECTOR_TREE_TEXT;
	t->text = text;
}

static const char *text_of(const struct connector_tree *mapping,
			   const char *key)
{
	const struct connector_tree *t = connector_tree_at(mapping, key);

	return t && t->kind == CONNECTOR_TREE_TEXT ? t->text : NULL;
}

/* Settings always have one, although a definition may have written a number. */
static const char *path_of(const struct connector_tree *settings)
{
	return connector_tree_at(settings, "path")->text;
}

static const char *lower_case(const char *text, struct arena *arena)
{
	char *lower = arena_strdup(arena, text);

	for (char *at = lower; *at; at++)
		if (*at >= 'A' && *at <= 'Z')
			*at += 'a' - 'A';
	return lower;
}

static void add_settings(struct connector_tree *to,
			 const struct connector_tree *from, const char *name,
			 struct arena *arena)
{
	if (from && from->kind == CONNECTOR_TREE_TEXT)
		set_text(to, "type", from->text, arena);
	for (const struct connector_tree *m = from ? from->first : NULL; m;
	     m = m->next) {
		const bool is_path = strcmp(m->name, "path") == 0 ||
				     strcmp(m->name, "to") == 0;
		const char *const slot[] = {
			"{name}", is_path ? as_path(name, arena) : name};

		if (strcmp(m->name, "type") == 0) {
			set_text(to, "type", m->text, arena);
			continue;
		}
		discover_remove(to, m->name);
		struct connector_tree *copy = discover_copy(to, m, slot, arena);

		copy->text =
			discover_replace(copy->text, "{name:lower}",
					 lower_case(slot[1], arena), arena);
	}
}

/* Its settings, always with `type` and `path`. */
static struct connector_tree *settings_of(const struct discover_found *f,
					  struct arena *arena)
{
	struct connector_tree *t = connector_tree_add(NULL, "", arena);

	t->kind = CONNECTOR_TREE_MAPPING;
	set_text(t, "type", "text", arena);
	set_text(t, "path", as_path(f->item.name, arena), arena);
	add_settings(t, f->source->defaults, f->item.name, arena);
	add_settings(t, f->type, f->item.name, arena);
	if (f->item.write && !text_of(t, "write"))
		set_text(t, "write", f->item.write, arena);
	if (text_of(t, "write") && strcmp(text_of(t, "write"), "never") == 0) {
		discover_remove(t, "to");
		discover_remove(t, "clear");
		discover_remove(t, "quoted");
	}
	return t;
}

/* -- columns --------------------------------------------------------------- */
static bool starts_with_name(const char *path, const char *name)
{
	struct bytes head;

	return path_head(path, &head) &&
	       bytes_compare(head, bytes_of_text(name)) == 0;
}

/* The declared column that reads the field, or a part of it; or NULL. */
static const char *find_declared(const struct discovered_table *t,
				 const char *name, const char *path)
{
	const bool is_at_top = starts_with_name(path, name);

	for (size_t i = 0; i < t->n_declared; i++)
		if (t->columns[i].path && strcmp(t->columns[i].path, path) == 0)
			return t->columns[i].name;
	for (size_t i = 0; is_at_top && i < t->n_declared; i++)
		if (t->columns[i].path &&
		    starts_with_name(t->columns[i].path, name))
			return t->columns[i].name;
	return NULL;
}

/* "Story Points (est.)" becomes story_points_est. */
static const char *snake_case(const char *text, struct arena *arena)
{
	char name[COLUMN_BYTES_MAX + 4];
	size_t n = 0;

	for (const uint8_t *at = (const uint8_t *)text; *at; at++) {
		if (n >= COLUMN_BYTES_MAX && (*at & 0xc0) != 0x80)
			break;
		if (*at >= 0x80)
			name[n++] = (char)*at;
		else if (isalnum(*at))
			name[n++] = (char)tolower(*at);
		else if (n > 0 && name[n - 1] != '_')
			name[n++] = '_';
	}
	n -= n > 0 && name[n - 1] == '_';
	return n > 0 ? arena_text(arena, name, n) : "field";
}

/* A sync matches column names without regard to case. */
static bool is_taken(const struct discovered_table *t, const char *name)
{
	for (size_t i = 0; i < t->n; i++)
		if (strcasecmp(t->columns[i].name, name) == 0)
			return true;
	return false;
}

/* On a clash, the field's own name is appended: unlike a counter, it is the
 * same in every run. */
static const char *add_column(struct discovered_table *t,
			      const struct discover_found *f)
{
	const char *name = f->item.is_custom && f->column_hint
				   ? snake_case(f->column_hint, t->arena)
				   : f->item.name;

	for (int i = 0; is_taken(t, name); i++) {
		struct value_buf buf = {0};

		discover_put(&buf, "%s_%s", name,
			     snake_case(f->item.name, t->arena));
		if (i > 0)
			discover_put(&buf, "_%zu", t->n);
		name = end_text(&buf, t->arena);
	}
	t->columns[t->n++] = (struct declared_column){.name = name};
	return name;
}

/* -- lines ----------------------------------------------------------------- */
/* Adds `references`. Returns why the field cannot be declared as a reference,
 * or NULL. Its raw ID would be wrong in any other system. */
static const char *link_reference(const struct discovered_table *t,
				  struct discover_found *f,
				  struct connector_tree *settings)
{
	const struct discover *d = t->d;
	const char *fixed = text_of(settings, "references");
	const char *object = fixed ? fixed : f->item.references;

	if (!object)
		return NULL;
	const char *table =
		fixed && api_find(&d->api, fixed) < d->api.n_tables ? fixed
		: strcmp(object, d->object) == 0                    ? d->table
						 : discover_table_of(d, object);

	f->item.references = table ? table : object;
	if (table && !f->is_polymorphic) {
		/* The ID of a reference is a number or a text. */
		if (strcmp(text_of(settings, "type"), "int64") != 0)
			set_text(settings, "type", "text", t->arena);
		set_text(settings, "references", table, t->arena);
		return NULL;
	}
	discover_remove(settings, "references");
	discover_remove(settings, "by");
	discover_remove(settings, "many");
	discover_remove(settings, "item");
	return f->is_polymorphic
		       ? "raw ID; it can refer to several objects"
		       : discover_replace(
				 "raw ID; declare {object} first to make it a reference",
				 "{object}", object, t->arena);
}

static void put_remark(struct value_buf *buf, const struct discovery_item *item,
		       const char *problem)
{
	const bool has_label =
		item->label && strcasecmp(item->label, item->column) != 0;
	const char *const parts[] = {has_label ? item->label : NULL,
				     item->is_required ? "required" : NULL,
				     problem};
	const char *lead = " # ";

	for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
		if (!parts[i])
			continue;
		discover_put(buf, "%s%s", lead, parts[i]);
		lead = "; ";
	}
}

static const char *line_of(struct discovered_table *t, struct discover_found *f,
			   struct connector_tree *settings, const char *problem)
{
	struct discovery_item *item = &f->item;
	const char *path = path_of(settings);
	struct value_buf buf = {0};

	discover_put(&buf, FIELD_INDENT);
	if (!can_be_named(f)) {
		discover_put(&buf, "# %s: this name cannot be used in a path",
			     item->name);
	} else if (!f->type) {
		discover_put(&buf, "# %s: type %s is not in `discover.types`",
			     item->column,
			     item->native ? item->native : "(none)");
	} else {
		settings->name = item->column;
		if (text_of(settings, "to") &&
		    strcmp(text_of(settings, "to"), path) == 0)
			discover_remove(settings, "to");
		if (strcmp(path, item->column) == 0)
			discover_remove(settings, "path");
		if (!settings->first->next)
			*settings = (struct connector_tree){
				.kind = CONNECTOR_TREE_TEXT,
				.name = item->column,
				.text = item->type};
		discover_put(&buf, "%s", problem ? "# " : "");
		discover_put_member(&buf, settings);
		put_remark(&buf, item, problem);
	}
	discover_put(&buf, "\n");
	return end_text(&buf, t->arena);
}

static void declare_field(struct discovered_table *t, struct discover_found *f)
{
	struct discovery_item *item = &f->item;
	struct connector_tree *settings = settings_of(f, t->arena);
	const char *problem = link_reference(t, f, settings);

	/* A new record's ID is sent even if the system's forms do not allow it.
	 */
	if (t->id && strcmp(t->id, item->name) == 0)
		discover_remove(settings, "write");
	const char *write = text_of(settings, "write");

	item->type = f->type ? text_of(settings, "type") : NULL;
	item->write = write ? write : "always";
	item->column = can_be_named(f)
			       ? find_declared(t, item->name, path_of(settings))
			       : NULL;
	if (item->column) {
		item->declared_as = t->d->out->is_new ? NULL : item->column;
		return;
	}
	item->column = add_column(t, f);
	item->yaml = line_of(t, f, settings, problem);
}

/* -- the table ------------------------------------------------------------- */
static void take_declared(struct discovered_table *t, size_t at)
{
	const struct service_table *s = &t->d->api.services[at];
	const struct api_table *a = &t->d->api.tables[at];

	for (size_t i = 0; i < s->n_fields; i++)
		t->columns[t->n++] = (struct declared_column){
			s->fields[i].name, a->fields[i].path};
}

static bool has_field(const struct discover *d, const char *name)
{
	for (size_t i = 0; i < d->list.n; i++)
		if (strcasecmp(d->list.found[i].item.name, name) == 0)
			return true;
	return false;
}

/* NULL, with a note, if the pattern does not fit the object. */
static struct connector_tree *fill_pattern(struct discover *d)
{
	const char *const slot[] = {"{object}", d->object};

	if (!d->plan.table) {
		discover_note(d->out,
			      "the table for %s must be written by hand, "
			      "because `discover` has no `table` pattern",
			      d->object);
		return NULL;
	}
	for (const struct connector_tree *m = NULL;
	     (m = discover_next(d->plan.needs, m));) {
		if (has_field(d, m->text))
			continue;
		discover_note(
			d->out,
			"no table can be derived for %s, because it has no field %s; "
			"add that field in the system",
			d->object, m->text);
		return NULL;
	}
	return discover_copy(NULL, d->plan.table, slot, d->out->arena);
}

/* Without the key field, nothing can be upserted or found by key. */
static void fit_key(struct discovered_table *t, struct connector_tree *table,
		    struct value_buf *yaml)
{
	struct connector_tree *key = connector_tree_at(table, "key");
	struct connector_tree *fields = connector_tree_at(table, "fields");
	const char *field = text_of(key, "field");

	if (field && has_field(t->d, field)) {
		if (!connector_tree_at(fields, field))
			t->columns[t->n++] =
				(struct declared_column){field, field};
		/* Unlike a create, an upsert is safe to repeat. */
		if (connector_tree_at(table, "upsert"))
			discover_remove(table, "create");
		return;
	}
	if (key && key->kind == CONNECTOR_TREE_MAPPING)
		t->columns[t->n++] =
			(struct declared_column){"synod_key", NULL};
	else
		t->id = text_of(table, "id") ? text_of(table, "id") : "id";
	if (!field)
		return;
	discover_put(
		yaml,
		"        # The object has no field %s, so only Synod stores the keys. "
		"To make\n"
		"        # creates safe to retry, add it as a unique text field and run this command again.\n",
		field);
	if (fields)
		discover_remove(fields, field);
	discover_remove(key, "field");
	discover_remove(table, "upsert");
	discover_remove(table, "find");
}

static void put_pattern(struct discovered_table *t,
			struct connector_tree *table, struct value_buf *yaml)
{
	const struct connector_tree *fields =
		connector_tree_at(table, "fields");

	fit_key(t, table, yaml);
	discover_remove(table, "fields");
	for (const struct connector_tree *m = table->first; m; m = m->next) {
		discover_put(yaml, "        ");
		discover_put_member(yaml, m);
		discover_put(yaml, "\n");
	}
	discover_put(yaml, "        fields:\n");
	for (const struct connector_tree *m = fields ? fields->first : NULL; m;
	     m = m->next) {
		const char *path = text_of(m, "path");

		t->columns[t->n++] = (struct declared_column){
			m->name, path ? path : m->name};
		discover_put(yaml, FIELD_INDENT);
		discover_put_member(yaml, m);
		discover_put(yaml, "\n");
	}
}

void discover_declare_fields(struct discover *d)
{
	const size_t at = api_find(&d->api, d->table);
	struct connector_tree *pattern =
		d->out->is_new ? fill_pattern(d) : NULL;
	const size_t n_declared =
		d->out->is_new ? 1 + connector_tree_count(connector_tree_at(
					     pattern, "fields"))
			       : d->api.services[at].n_fields;
	struct discovered_table t = {.d = d, .arena = d->out->arena};
	struct value_buf yaml = {0};

	t.columns =
		arena_zero(t.arena, n_declared + d->list.n, sizeof *t.columns);
	discover_put(&yaml, "    # In the connection %s:\n    tables:\n      ",
		     d->target->connection->name);
	discover_put_text(&yaml, d->table);
	discover_put(&yaml, ":\n");
	if (pattern) {
		put_pattern(&t, pattern, &yaml);
	} else if (!d->out->is_new) {
		take_declared(&t, at);
		discover_put(&yaml, "        fields:\n");
	}
	t.n_declared = t.n;
	for (size_t i = 0; i < d->list.n; i++)
		declare_field(&t, &d->list.found[i]);
	const char *text = end_text(&yaml, t.arena);

	d->out->yaml = pattern || !d->out->is_new ? text : NULL;
}
