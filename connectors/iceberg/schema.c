#include "connectors/iceberg/schema.h"

#include <stdlib.h>
#include <strings.h>

#include "connectors/common/schema/model.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/common/value/text.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"
#include "proto/keyless.h"
#include "proto/lookup.h"
#include "proto/retype.h"

/* A column while the plan is made. */
struct column_draft {
	struct warehouse_column column, stored;
	const json_t *declaration; /* in the current schema, or NULL */
	const json_t *entry;       /* in the column record, or NULL */
	const struct warehouse_column *wanted; /* its field, or NULL */
	const char *recorded_type; /* of the field, when it was last followed */
	bool is_decided; /* the record has shown what became of its field */
	bool is_dropped, is_reloaded;
};

struct schema_draft {
	const struct ice_schema_request *request;
	struct arena *arena;
	struct warehouse_table wanted;
	struct column_draft *list;
	size_t n;
	struct ice_schema_plan *plan;
};

/* -- the current schema ---------------------------------------------------- */
static const json_t *find_entry(const json_t *record, int32_t id)
{
	const json_t *entries = json_object_get(record, "columns");

	for (size_t i = 0; i < json_array_size(entries); i++)
		if (ice_json_number(json_array_get(entries, i), "id") == id)
			return json_array_get(entries, i);
	return NULL;
}

static int read_columns(struct schema_draft *d, struct err *e)
{
	const json_t *fields =
		json_object_get(d->request->metadata->schema, "fields");

	/* A conversion can turn a column into two. */
	d->list = arena_zero(d->arena,
			     2 * json_array_size(fields) + d->wanted.n + 1,
			     sizeof *d->list);
	for (; d->n < json_array_size(fields); d->n++) {
		const json_t *f = json_array_get(fields, d->n);
		struct column_draft *c = &d->list[d->n];

		c->declaration = f;
		c->column = (struct warehouse_column){
			.name = arena_strdup(d->arena,
					     ice_json_text(f, "name")),
			.id = (int32_t)ice_json_number(f, "id"),
			.is_required =
				json_is_true(json_object_get(f, "required"))};
		c->entry = find_entry(d->request->record, c->column.id);
		if (!ice_type_parse(ice_json_text(f, "type"), &c->column))
			return err_set_about(
				e, ERR_SCHEMA, NULL, c->column.name,
				"column %.100s has a nested or fixed-length type, which Synod cannot write; "
				"drop the column, or use another table",
				c->column.name);
		c->stored = c->column;
	}
	return 0;
}

static bool is_partition_source(const struct schema_draft *d, int32_t id)
{
	const json_t *specs = d->request->metadata->specs;

	for (size_t i = 0; i < json_array_size(specs); i++) {
		const json_t *fields =
			json_object_get(json_array_get(specs, i), "fields");

		for (size_t j = 0; j < json_array_size(fields); j++)
			if (ice_json_number(json_array_get(fields, j),
					    "source-id") == id)
				return true;
	}
	return false;
}

/* -- matching fields and columns ------------------------------------------- */
static bool had_name(const Synod__Definition__Field *f, const char *name)
{
	bool is_found =
		strcmp(f->name, name) == 0 || strcmp(f->former, name) == 0;

	for (size_t i = 0; i < f->n_aliases; i++)
		is_found |= strcmp(f->aliases[i], name) == 0;
	return is_found;
}

static bool is_taken(const struct schema_draft *d,
		     const struct warehouse_column *wanted)
{
	for (size_t i = 0; i < d->n; i++)
		if (d->list[i].wanted == wanted)
			return true;
	return false;
}

/* Under one table ID, a field keeps its place. */
static void match_by_place(struct schema_draft *d, struct column_draft *c)
{
	const Synod__Definition__Table *t = d->request->table->table;
	const uint64_t place = (uint64_t)ice_json_number(c->entry, "field");

	if (ice_record_table_id(d->request->record) != t->id) {
		c->is_reloaded = true;
		return;
	}
	if (place >= t->n_fields ||
	    !had_name(t->fields[place], ice_json_text(c->entry, "name")))
		return;
	const size_t field = retype_follow(t, place);

	c->is_decided = true;
	c->is_reloaded = field != place;
	for (size_t i = 0; i < d->wanted.n; i++)
		if (d->wanted.columns[i].field == field)
			c->wanted = &d->wanted.columns[i];
}

enum name_match { MATCH_RECORDED, MATCH_FORMER, MATCH_EXACT, MATCH_ANY_CASE };

static bool has_name(const struct schema_draft *d, const struct column_draft *c,
		     const struct warehouse_column *wanted, enum name_match how)
{
	const Synod__Definition__Field *f =
		d->request->table->table->fields[wanted->field];
	const char *recorded = ice_json_text(c->entry, "name");

	if (how == MATCH_RECORDED)
		return c->entry && strcmp(f->name, recorded) == 0;
	if (how == MATCH_FORMER)
		return c->entry && had_name(f, recorded);
	return !c->entry && (how == MATCH_EXACT ? strcmp : strcasecmp)(
				    c->column.name, wanted->name) == 0;
}

static void match_by_name(struct schema_draft *d, enum name_match how)
{
	for (size_t i = 0; i < d->n; i++) {
		struct column_draft *c = &d->list[i];

		for (size_t j = 0;
		     !c->wanted && !c->is_decided && j < d->wanted.n; j++)
			if (has_name(d, c, &d->wanted.columns[j], how) &&
			    !is_taken(d, &d->wanted.columns[j]))
				c->wanted = &d->wanted.columns[j];
	}
}

static uint32_t place_in_source(const struct connector_table *t, size_t field)
{
	return t->origin ? t->origin->columns[field].place : 0;
}

/* A column that Synod adds by itself has no type in the source, and no backfill
 * that would give it values. Format version 2 has no defaults either. */
static struct value initial_value(const struct schema_draft *d,
				  const struct warehouse_column *w)
{
	const struct origin_table *origin = d->request->table->origin;
	const struct origin_column *c =
		origin ? &origin->columns[w->field] : NULL;
	struct value v = {.state = VALUE_ABSENT};

	if (c && c->preset && c->native && !c->native[0] &&
	    d->request->metadata->current)
		(void)text_to_value(w->type, bytes_of_text(c->preset), d->arena,
				    &v, NULL);
	return v;
}

/* New columns follow the order of the source's table. */
static void add_columns(struct schema_draft *d)
{
	const struct connector_table *t = d->request->table;
	const size_t first = d->n;

	for (size_t i = 0; i < d->wanted.n; i++) {
		const struct warehouse_column *w = &d->wanted.columns[i];
		size_t at = d->n;

		if (is_taken(d, w))
			continue;
		if (initial_value(d, w).state == VALUE_SET &&
		    !d->request->converts) {
			d->plan->needs_conversion = true;
			continue;
		}
		for (; at > first &&
		       place_in_source(t, d->list[at - 1].wanted->field) >
			       place_in_source(t, w->field);
		     at--)
			d->list[at] = d->list[at - 1];
		d->list[at] = (struct column_draft){.column.name = w->name,
						    .wanted = w};
		ice_type_copy(&d->list[at].column, w);
		d->n++;
	}
	for (size_t i = first; i < d->n; i++) {
		d->list[i].column.id = (int32_t)++d->plan->last_column_id;
		d->list[i].stored = d->list[i].column;
		d->plan->added = d->list[i].column.name;
	}
}

/* -- changing columns ------------------------------------------------------ */
/* A history table has no source from which its values could come again. */
static bool is_history(const struct schema_draft *d)
{
	return d->request->table->table->id >= TRACKING_FIRST_ID;
}

/* Such a column of a history table stays, without a field. */
static bool has_lost_type(const struct column_draft *c)
{
	char buf[ICE_TYPE_NAME_BYTES];

	return c->entry && c->wanted &&
	       strcmp(ice_json_text(c->entry, "type"),
		      ice_type_name(c->wanted, buf)) != 0 &&
	       !ice_type_holds(&c->column, c->wanted) &&
	       !ice_type_promotes(&c->column, c->wanted);
}

/* Was the column excluded from the sync? It may have been set aside before. */
static bool is_cleared(const struct schema_draft *d,
		       const struct column_draft *c)
{
	const Synod__Definition__Side *side = d->request->table->side;

	for (size_t i = 0; i < side->n_cleared; i++) {
		const size_t len = strlen(side->cleared[i]);

		if (strncasecmp(c->column.name, side->cleared[i], len) != 0 ||
		    lookup_is_synced(side, side->cleared[i]))
			continue;
		const char *rest = c->column.name + len;

		if (!rest[0] || (strncmp(rest, "_old", 4) == 0 &&
				 !rest[4 + strspn(rest + 4, "0123456789")]))
			return true;
	}
	return false;
}
/* The source of a partition field cannot be dropped, so it stays behind. */
static void convert_column(struct schema_draft *d, struct column_draft *c)
{
	const int32_t id = (int32_t)++d->plan->last_column_id;

	if (is_partition_source(d, c->column.id)) {
		struct column_draft *kept = &d->list[d->n++];

		*kept = (struct column_draft){.column = c->column,
					      .stored = c->column};
		kept->column.is_required = false;
		kept->stored.id = id; /* No file has this one yet. */
	}
	c->column.id = id;
	c->column.is_required = false;
	ice_type_copy(&c->column, c->wanted);
}

static int follow_type(struct schema_draft *d, struct column_draft *c,
		       struct err *e)
{
	char has[ICE_TYPE_NAME_BYTES], buf[ICE_TYPE_NAME_BYTES];
	const char *wants = ice_type_name(c->wanted, buf);
	const char *was = ice_json_text(c->entry, "type");

	c->recorded_type = arena_strdup(d->arena, wants);
	if (strcmp(was, wants) == 0 || ice_type_holds(&c->column, c->wanted))
		return 0;
	if (ice_type_promotes(&c->column, c->wanted)) {
		ice_type_copy(&c->column, c->wanted);
		c->stored = c->column;
	} else if (c->entry && d->request->converts) {
		convert_column(d, c);
	} else if (c->entry) {
		c->recorded_type = was;
		d->plan->needs_conversion = true;
	} else if (!ice_type_may_take(&c->column, c->wanted)) {
		return err_set_about(
			e, ERR_SCHEMA, NULL, c->column.name,
			"column %.100s has type %s but would receive values of type %s; "
			"drop or rename the column in Iceberg, and Synod adds a new one",
			c->column.name, ice_type_name(&c->column, has), wants);
	}
	return 0;
}

static bool is_renamed(const struct schema_draft *d,
		       const struct column_draft *c)
{
	const Synod__Definition__Field *f =
		d->request->table->table->fields[c->wanted->field];

	return c->entry &&
	       strcmp(f->name, ice_json_text(c->entry, "name")) != 0;
}

static int follow_column(struct schema_draft *d, struct column_draft *c,
			 struct err *e)
{
	if (is_history(d) && has_lost_type(c))
		c->wanted = NULL;
	if (c->wanted) {
		if (is_renamed(d, c))
			c->column.name = c->wanted->name;
		return follow_type(d, c, e);
	}
	/* With flags, the job that Synod replaces may still write it. */
	c->is_dropped = (is_history(d) ? is_cleared(d, c) : c->entry != NULL) &&
			!is_partition_source(d, c->column.id) &&
			!flag_has_any(d->request->table->table);
	if (c->entry)
		c->column.is_required = false;
	if (!c->column.is_required)
		return 0;
	return err_set_about(
		e, ERR_SCHEMA, NULL, c->column.name,
		"column %.100s is required, but the source has no such column; "
		"make it optional in Iceberg",
		c->column.name);
}

static bool is_name_used(const struct schema_draft *d,
			 const struct column_draft *by, const char *name)
{
	for (size_t i = 0; i < d->n; i++)
		if (&d->list[i] != by && !d->list[i].is_dropped &&
		    strcmp(d->list[i].column.name, name) == 0)
			return true;
	return false;
}

/* A column that stays without a field gives up a name that a field needs. */
static void set_aside(struct schema_draft *d, struct column_draft *c)
{
	const char *name = c->column.name;

	for (unsigned i = 1; is_name_used(d, c, c->column.name); i++)
		c->column.name =
			i == 1 ? schema_text(d->arena, "%s_old", name)
			       : schema_text(d->arena, "%s_old%u", name, i);
}

/* -- the result ------------------------------------------------------------ */
static json_t *declare_column(const struct column_draft *c)
{
	json_t *f =
		c->declaration ? json_deep_copy(c->declaration) : json_object();
	struct warehouse_column was = {0};
	char buf[ICE_TYPE_NAME_BYTES];

	json_object_set_new(f, "id", json_integer(c->column.id));
	json_object_set_new(f, "name", json_string(c->column.name));
	json_object_set_new(f, "required", json_boolean(c->column.is_required));
	/* Catalogs differ in how they spell a decimal. */
	if (!ice_type_parse(ice_json_text(f, "type"), &was) ||
	    !ice_type_holds(&was, &c->column) ||
	    !ice_type_holds(&c->column, &was))
		json_object_set_new(
			f, "type", json_string(ice_type_name(&c->column, buf)));
	return f;
}

/* Identifier fields must exist and be required. */
static void keep_identifier(const struct schema_draft *d, json_t *schema)
{
	json_t *ids = json_object_get(d->request->metadata->schema,
				      "identifier-field-ids");
	const struct ice_layout *l = &d->plan->layout;
	size_t n_found = 0;

	for (size_t i = 0; i < json_array_size(ids); i++)
		for (size_t j = 0; j < l->n; j++)
			n_found += l->columns[j].is_required &&
				   l->columns[j].id ==
					   json_integer_value(
						   json_array_get(ids, i));
	if (n_found && n_found == json_array_size(ids))
		json_object_set(schema, "identifier-field-ids", ids);
}

static json_t *record_column(const struct schema_draft *d,
			     const struct column_draft *c)
{
	const Synod__Definition__Table *t = d->request->table->table;
	char buf[ICE_TYPE_NAME_BYTES];

	return json_pack("{s:i,s:I,s:s,s:s}", "id", c->column.id, "field",
			 (json_int_t)c->wanted->field, "name",
			 t->fields[c->wanted->field]->name, "type",
			 c->recorded_type ? c->recorded_type
					  : ice_type_name(c->wanted, buf));
}

/* Is it known that the column's values are about to be written again? The
 * record remembers this until the conversion. */
static bool is_reloaded(const struct column_draft *c)
{
	return c->is_reloaded || json_object_get(c->entry, "reloaded");
}

static void write_column(struct schema_draft *d, const struct column_draft *c)
{
	struct ice_schema_plan *p = d->plan;
	const size_t at = p->layout.n++;
	char buf[ICE_TYPE_NAME_BYTES];

	p->layout.columns[at] = c->column;
	p->layout.columns[at].is_key = c->wanted && c->wanted->is_key;
	p->layout.stored[at] = c->stored;
	p->layout.is_reloaded[at] = is_reloaded(c);
	if (c->wanted && !c->declaration)
		p->layout.initial[at] = initial_value(d, c->wanted);
	p->binding.fields[at] = c->wanted ? c->wanted->field : ICE_NO_FIELD;
	json_array_append_new(json_object_get(p->schema, "fields"),
			      declare_column(c));
	if (!c->wanted)
		return;
	json_t *entry = record_column(d, c);

	if (is_reloaded(c) && strcmp(ice_json_text(entry, "type"),
				     ice_type_name(c->wanted, buf)) != 0)
		json_object_set_new(entry, "reloaded", json_true());
	json_array_append_new(json_object_get(p->record, "columns"), entry);
}

static int find_keys(struct ice_binding *b, const struct ice_layout *layout,
		     struct arena *arena, struct err *e)
{
	const Synod__Definition__Table *t = b->of->table;
	const size_t n_columns = layout->n;

	b->is_keyless = keyless_is(t);
	b->keys = arena_zero(arena, n_columns + 1, sizeof *b->keys);
	for (size_t field = 0; field < t->n_fields; field++) {
		size_t at = 0;

		while (at < n_columns && b->fields[at] != field)
			at++;
		if (at < n_columns &&
		    (b->is_keyless || t->fields[field]->is_key))
			b->keys[b->n_keys++] = at;
		else if (t->fields[field]->is_key)
			return err_set_about(
				e, ERR_SCHEMA, NULL, t->fields[field]->name,
				"key column %.100s no longer exists",
				t->fields[field]->name);
	}
	b->key_columns =
		arena_zero(arena, b->n_keys + 1, sizeof *b->key_columns);
	for (size_t i = 0; i < b->n_keys; i++)
		b->key_columns[i] = layout->stored[b->keys[i]];
	return b->n_keys ? 0
			 : err_set(e, ERR_SCHEMA,
				   "none of its columns exists any more");
}

static bool is_same_member(const json_t *a, const json_t *b, const char *name)
{
	const json_t *x = json_object_get(a, name),
		     *y = json_object_get(b, name);

	return json_equal(x, y) || json_array_size(x) + json_array_size(y) == 0;
}

/* A catalog does not add a schema that the table has had before. */
static int64_t choose_schema_id(const struct ice_metadata *m,
				const json_t *schema)
{
	if (!m->schema || is_same_member(schema, m->schema, "fields"))
		return m->schema_id;
	for (size_t i = 0; i < json_array_size(m->schemas); i++) {
		const json_t *earlier = json_array_get(m->schemas, i);

		if (is_same_member(schema, earlier, "fields") &&
		    is_same_member(schema, earlier, "identifier-field-ids"))
			return ice_json_number(earlier, "schema-id");
	}
	return m->last_schema_id + 1;
}

static void write_plan(struct schema_draft *d)
{
	const struct ice_metadata *m = d->request->metadata;
	struct ice_schema_plan *p = d->plan;
	struct ice_layout *l = &p->layout;

	l->columns = arena_zero(d->arena, d->n, sizeof *l->columns);
	l->stored = arena_zero(d->arena, d->n, sizeof *l->stored);
	l->is_reloaded = arena_zero(d->arena, d->n, sizeof *l->is_reloaded);
	l->initial = arena_zero(d->arena, d->n, sizeof *l->initial);
	p->binding.of = d->request->table;
	p->binding.fields = arena_zero(d->arena, d->n, sizeof(size_t));
	p->schema = json_pack("{s:s,s:[]}", "type", "struct", "fields");
	p->record =
		json_pack("{s:I,s:[]}", "table",
			  (json_int_t)d->request->table->table->id, "columns");
	for (size_t i = 0; i < d->n; i++)
		if (!d->list[i].is_dropped)
			write_column(d, &d->list[i]);
	keep_identifier(d, p->schema);
	json_object_set_new(p->schema, "schema-id",
			    json_integer(choose_schema_id(m, p->schema)));
}

/* The current versions could not be found by another key. */
static int check_history_key(struct schema_draft *d, struct err *e)
{
	const json_t *recorded = json_object_get(d->request->record, "key");
	const struct ice_layout *l = &d->plan->layout;
	json_t *key = json_array();

	for (size_t i = 0; i < l->n; i++)
		if (l->columns[i].is_key)
			json_array_append_new(key,
					      json_integer(l->columns[i].id));
	json_object_set_new(d->plan->record, "key", key);
	if (!recorded || json_equal(recorded, key))
		return 0;
	return err_set(e, ERR_SCHEMA,
		       "it has another primary key than the table; "
		       "rename it, and Synod starts a new one");
}

/* Plans the existing columns, without any field. */
static void keep_columns(struct schema_draft *d)
{
	d->wanted.n = 0;
	write_plan(d);
	json_decref(d->plan->record);
	d->plan->record = json_deep_copy(d->request->record);
}

int ice_schema_plan(const struct ice_schema_request *r, struct arena *arena,
		    struct ice_schema_plan *out, struct err *e)
{
	struct schema_draft d = {r, arena,
				 ice_types_choose(r->table, r->options, arena),
				 .plan = out};

	*out = (struct ice_schema_plan){.last_column_id =
						r->metadata->last_column_id};
	int rc = read_columns(&d, e);

	/* A table ID that has a successor must not undo its changes. */
	if (rc == 0 && ice_record_table_id(r->record) > r->table->table->id) {
		keep_columns(&d);
		return ice_schema_bind(&out->layout, r->table, arena,
				       &out->binding, e);
	}
	const size_t n_existing = d.n;

	for (size_t i = 0; rc == 0 && i < n_existing; i++)
		if (d.list[i].entry)
			match_by_place(&d, &d.list[i]);
	for (enum name_match how = 0; rc == 0 && how <= MATCH_ANY_CASE; how++)
		match_by_name(&d, how);
	for (size_t i = 0; rc == 0 && i < n_existing; i++)
		rc = follow_column(&d, &d.list[i], e);
	if (rc)
		return rc;
	add_columns(&d);
	for (size_t i = 0; i < d.n; i++)
		if (!d.list[i].wanted && !d.list[i].is_dropped)
			set_aside(&d, &d.list[i]);
	write_plan(&d);
	if (is_history(&d) && check_history_key(&d, e))
		return e->code;
	return find_keys(&out->binding, &out->layout, arena, e);
}

void ice_schema_plan_clear(struct ice_schema_plan *p)
{
	json_decref(p->schema);
	json_decref(p->record);
	*p = (struct ice_schema_plan){0};
}

int ice_schema_bind(const struct ice_layout *layout,
		    const struct connector_table *table, struct arena *arena,
		    struct ice_binding *out, struct err *e)
{
	*out = (struct ice_binding){
		.of = table,
		.fields = arena_zero(arena, layout->n, sizeof *out->fields)};
	for (size_t i = 0; i < layout->n; i++) {
		out->fields[i] = ICE_NO_FIELD;
		for (size_t j = 0; j < table->table->n_fields; j++)
			if (!table->table->fields[j]->is_retired &&
			    strcasecmp(table->side->columns[j],
				       layout->columns[i].name) == 0)
				out->fields[i] = j;
	}
	return find_keys(out, layout, arena, e);
}
