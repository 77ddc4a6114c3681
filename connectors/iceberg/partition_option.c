#include "connectors/iceberg/partition_option.h"

#include <ctype.h>
#include <strings.h>

#include "connectors/common/schema/model.h"
#include "proto/definition.pb-c.h"

enum { FIRST_PARTITION_ID = 1000, ARENA_BYTES = 1024 };

/* -- parsing --------------------------------------------------------------- */
/* Returns the text up to one of these characters, without surrounding blanks.
 */
static char *take_word(const char **at, const char *ends, struct arena *arena)
{
	const char *from = *at + strspn(*at, " \t\r\n");
	size_t len = strcspn(from, ends);

	*at = from + len;
	while (len && isspace((unsigned char)from[len - 1]))
		len--;
	return arena_text(arena, from, len);
}

static bool take_char(const char **at, char c)
{
	*at += strspn(*at, " \t\r\n");
	if (**at != c)
		return false;
	++*at;
	return true;
}

/* COLUMN, TRANSFORM(COLUMN) or TRANSFORM(N, COLUMN), as in Spark's SQL. That
 * also has the plural of the units of time. */
static bool take_term(const char **at, struct arena *arena,
		      struct ice_partition_term *out)
{
	struct ice_partition_field parsed;
	char *word = take_word(at, "(),;:", arena);
	const size_t len = strlen(word);

	out->column = word;
	out->transform = "identity";
	if (!take_char(at, '('))
		return len > 0;
	for (size_t i = 0; i < len; i++)
		word[i] = (char)tolower((unsigned char)word[i]);
	if (len && word[len - 1] == 's')
		word[len - 1] = 0;
	out->transform = word;
	out->column = take_word(at, "(),;", arena);
	if (take_char(at, ',')) {
		if (out->column[strspn(out->column, "0123456789")])
			return false;
		out->transform =
			schema_text(arena, "%s[%s]", word, out->column);
		out->column = take_word(at, "(),;", arena);
	}
	return take_char(at, ')') && out->column[0] &&
	       ice_transform_parse(out->transform, &parsed) &&
	       parsed.transform != ICE_VOID;
}

static bool take_entry(const char **at, struct arena *arena,
		       struct ice_partition_option *o)
{
	const char *table = take_word(at, ":;", arena);

	if (!table[0] || !take_char(at, ':'))
		return false;
	do {
		o->terms[o->n].table = table;
		if (!take_term(at, arena, &o->terms[o->n++]))
			return false;
	} while (take_char(at, ','));
	return take_char(at, ';') || !**at;
}

int ice_partition_option_parse(const char *text, struct arena *arena,
			       struct ice_partition_option *out, struct err *e)
{
	const char *at = text ? text : "";

	*out = (struct ice_partition_option){
		.terms = arena_zero(arena, strlen(at) / 2 + 1,
				    sizeof *out->terms)};
	while (*(at += strspn(at, " \t\r\n"))) {
		const char *entry = at;

		if (!take_entry(&at, arena, out))
			return err_set(
				e, ERR_INVALID,
				"option partition_by is not valid at \"%.60s\"; "
				"write it like \"orders: day(created_at); events: bucket(16, id)\"",
				entry);
	}
	return 0;
}

bool ice_partition_term_names(const struct ice_partition_term *term,
			      const struct connector_table *t,
			      struct arena *arena)
{
	const struct warehouse_table w =
		warehouse_table_of(t, &(struct warehouse_options){0}, arena);

	return strcasecmp(term->table, w.name) == 0 ||
	       (w.schema &&
		strcasecmp(term->table,
			   schema_text(arena, "%s.%s", w.schema, w.name)) == 0);
}

/* -- planning -------------------------------------------------------------- */
/* An earlier name still counts, so that a rename in the source does not stop
 * the table. */
static const struct warehouse_column *
find_column(const struct ice_schema_plan *schema, const char *name)
{
	const struct warehouse_column *renamed = NULL;

	for (size_t i = 0; i < schema->layout.n; i++) {
		const size_t field = schema->binding.fields[i];

		if (strcasecmp(schema->layout.columns[i].name, name) == 0)
			return &schema->layout.columns[i];
		if (field == ICE_NO_FIELD)
			continue;
		const Synod__Definition__Field *f =
			schema->binding.of->table->fields[field];

		for (size_t j = 0; j <= f->n_aliases; j++)
			if (strcasecmp(j ? f->aliases[j - 1] : f->former,
				       name) == 0)
				renamed = &schema->layout.columns[i];
	}
	return renamed;
}

/* A field that an earlier spec has keeps its ID and name. */
static json_t *find_earlier(const struct ice_metadata *m, int32_t source_id,
			    const char *transform)
{
	for (size_t i = 0; i < json_array_size(m->specs); i++) {
		const json_t *fields =
			json_object_get(json_array_get(m->specs, i), "fields");

		for (size_t j = 0; j < json_array_size(fields); j++) {
			json_t *f = json_array_get(fields, j);

			if (ice_json_number(f, "source-id") == source_id &&
			    !strcmp(ice_json_text(f, "transform"), transform))
				return json_incref(f);
		}
	}
	return NULL;
}

struct spec_draft {
	const struct ice_metadata *metadata;
	const struct ice_schema_plan *schema;
	struct arena arena;
	json_t *fields;
	int64_t last_id;
};

/* A field keeps its name for ever. Even an identity field does not take its
 * column's, which another column may get after a rename. */
static const char *field_name(struct spec_draft *d,
			      const struct warehouse_column *c,
			      const char *transform)
{
	const char *name = schema_text(&d->arena, "%s_%.*s", c->name,
				       (int)strcspn(transform, "["), transform);

	/* It must differ from the columns, and from earlier partition fields.
	 */
	if (d->metadata->last_partition_id < FIRST_PARTITION_ID &&
	    !find_column(d->schema, name))
		return name;
	return schema_text(&d->arena, "%s_%lld", name, (long long)d->last_id);
}

static int add_field(struct spec_draft *d,
		     const struct ice_partition_term *term, struct err *e)
{
	const struct warehouse_column *c = find_column(d->schema, term->column);
	struct ice_partition_field parsed = {0};
	char type[ICE_TYPE_NAME_BYTES];

	(void)ice_transform_parse(term->transform, &parsed);
	if (!c)
		return err_set(
			e, ERR_SCHEMA,
			"it has no column %.100s; correct the option partition_by",
			term->column);
	if (!ice_transform_accepts(parsed.transform, c->type))
		return err_set(
			e, ERR_SCHEMA,
			"column %.100s has type %s, which cannot be partitioned by %s; "
			"correct the option partition_by",
			c->name, ice_type_name(c, type), term->transform);
	json_t *field = find_earlier(d->metadata, c->id, term->transform);

	if (!field) {
		d->last_id++;
		field = json_pack("{s:s,s:s,s:i,s:I}", "name",
				  field_name(d, c, term->transform),
				  "transform", term->transform, "source-id",
				  c->id, "field-id", (json_int_t)d->last_id);
	}
	json_array_append_new(d->fields, field);
	return 0;
}

/* A catalog does not add a spec that the table has had before. */
static int64_t choose_spec_id(const struct ice_metadata *m,
			      const json_t *fields)
{
	int64_t next_id = 0;

	for (size_t i = 0; i < json_array_size(m->specs); i++) {
		const json_t *spec = json_array_get(m->specs, i);
		const int64_t id = ice_json_number(spec, "spec-id");

		if (json_equal(json_object_get(spec, "fields"), fields))
			return id;
		next_id = id >= next_id ? id + 1 : next_id;
	}
	return next_id;
}

int ice_partition_option_plan(const struct ice_partition_option *o,
			      const struct ice_metadata *m,
			      const struct ice_schema_plan *schema,
			      json_t **out, struct err *e)
{
	struct spec_draft d = {m, schema, .fields = json_array(),
			       .last_id = m->last_partition_id};
	int rc = 0;

	if (d.last_id < FIRST_PARTITION_ID)
		d.last_id = FIRST_PARTITION_ID - 1;
	arena_init(&d.arena, ARENA_BYTES);
	for (size_t i = 0; rc == 0 && i < o->n; i++)
		if (ice_partition_term_names(&o->terms[i], schema->binding.of,
					     &d.arena))
			rc = add_field(&d, &o->terms[i], e);
	const json_int_t id = choose_spec_id(m, d.fields);

	*out = rc == 0 && json_array_size(d.fields) &&
			       (!m->specs || id != m->spec_id)
		       ? json_pack("{s:I,s:O}", "spec-id", id, "fields",
				   d.fields)
		       : NULL;
	json_decref(d.fields);
	arena_free(&d.arena);
	return rc;
}
