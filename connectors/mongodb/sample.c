#include "connectors/mongodb/sample.h"

#include <stdio.h>

#include "connectors/mongodb/element.h"
#include "connectors/mongodb/field.h"

enum {
	END_DOCUMENTS = 500,
	FIELDS_MAX = 1000,
	DEPTH_MAX = 4,
	TEXT_BYTES = 256
};

#define TYPE_BIT(name) (UINT32_C(1) << BSON_TYPE_##name)

struct reading {
	mongodb_each each;
	void *ctx;
	bson_t *last; /* the _id that ended the ascending read */
	bool is_descending;
};

static int take_sampled(void *ctx, const bson_t *document, struct err *e)
{
	struct reading *r = ctx;
	bson_t *id = bson_new();
	bson_iter_t it;

	if (element_find(document, "_id", &it))
		(void)bson_append_iter(id, NULL, 0, &it);
	const bool is_repeated = r->last && bson_equal(id, r->last);

	bson_destroy(r->is_descending ? id : r->last);
	if (!r->is_descending)
		r->last = id;
	return is_repeated ? 1 : r->each(r->ctx, document, e);
}

int mongodb_sample(struct mongodb_client *c, const char *collection,
		   mongodb_each each, void *ctx, struct err *e)
{
	struct reading r = {.each = each, .ctx = ctx};
	int rc = 0;

	for (int32_t order = 1; rc == 0 && order >= -1; order -= 2) {
		r.is_descending = order < 0;
		rc = mongodb_query(
			c,
			BCON_NEW("find", BCON_UTF8(collection), "sort", "{",
				 "_id", BCON_INT32(order), "}", "limit",
				 BCON_INT32(END_DOCUMENTS), "batchSize",
				 BCON_INT32(END_DOCUMENTS), "singleBatch",
				 BCON_BOOL(true)),
			take_sampled, &r, e);
	}
	bson_destroy(r.last);
	return rc < 0 ? rc : 0;
}

/* -- discovery ------------------------------------------------------------- */
struct sampled_field {
	const char *path;
	uint32_t types;         /* TYPE_BIT */
	size_t n_values, n_ids; /* that are not null; that equal the _id */
	size_t n_uuids;
	bool is_unique;
};

struct field_counts {
	struct arena *arena;
	struct sampled_field *fields;
	size_t n_fields, n_documents;
};

/* NULL: there are too many, or the path cannot be shown. */
static struct sampled_field *field_at(struct field_counts *c, const char *path)
{
	for (size_t i = 0; i < c->n_fields; i++)
		if (strcmp(c->fields[i].path, path) == 0)
			return &c->fields[i];
	for (const char *at = path; *at; at++)
		if ((unsigned char)*at < ' ' || *at == 0x7f)
			return NULL;
	if (c->n_fields == FIELDS_MAX ||
	    !bson_utf8_validate(path, strlen(path), false))
		return NULL;
	c->fields[c->n_fields].path = arena_strdup(c->arena, path);
	return &c->fields[c->n_fields++];
}

static bool repeats_id(const bson_t *document, const bson_iter_t *value)
{
	bson_t a = BSON_INITIALIZER, b = BSON_INITIALIZER;
	bson_iter_t id;
	const bool is_equal = element_find(document, "_id", &id) &&
			      bson_iter_type(&id) == bson_iter_type(value) &&
			      bson_append_iter(&a, "v", -1, &id) &&
			      bson_append_iter(&b, "v", -1, value) &&
			      bson_equal(&a, &b);

	bson_destroy(&a);
	bson_destroy(&b);
	return is_equal;
}

static void count_fields(struct field_counts *c, const bson_t *document,
			 bson_iter_t *it, const char *parent, int depth)
{
	while (bson_iter_next(it)) {
		char *path = bson_strdup_printf(
			"%s%s%s", parent, depth ? "." : "", bson_iter_key(it));
		struct sampled_field *f = field_at(c, path);
		bson_subtype_t subtype = BSON_SUBTYPE_BINARY;
		bson_iter_t child;

		bson_free(path);
		if (!f)
			continue;
		if (bson_iter_type(it) <= BSON_TYPE_DECIMAL128)
			f->types |= UINT32_C(1) << bson_iter_type(it);
		if (BSON_ITER_HOLDS_BINARY(it))
			bson_iter_binary(it, &subtype, NULL, NULL);
		f->n_uuids += subtype == BSON_SUBTYPE_UUID;
		f->n_values += !BSON_ITER_HOLDS_NULL(it);
		f->n_ids += repeats_id(document, it);
		if (depth < DEPTH_MAX && BSON_ITER_HOLDS_DOCUMENT(it) &&
		    bson_iter_recurse(it, &child))
			count_fields(c, document, &child, f->path, depth + 1);
	}
}

static int count_document(void *ctx, const bson_t *document, struct err *e)
{
	struct field_counts *c = ctx;
	bson_iter_t it;

	c->n_documents++;
	if (bson_iter_init(&it, document))
		count_fields(c, document, &it, "", 0);
	return 0;
}

static int mark_unique(void *ctx, const bson_t *index, struct err *e)
{
	bson_iter_t it, path;

	if (!element_find(index, "unique", &it) || !bson_iter_as_bool(&it) ||
	    !element_find(index, "key", &it) || !element_enter(&it, &path))
		return 0;
	while (bson_iter_next(&path)) {
		struct sampled_field *f = field_at(ctx, bson_iter_key(&path));

		if (f)
			f->is_unique = true;
	}
	return 0;
}

/* The narrowest type that holds all sampled values. */
static enum value_type suggest_type(const struct sampled_field *f)
{
	static const struct {
		uint32_t types;
		enum value_type type;
	} choices[] = {
		{0, VALUE_TEXT},
		{TYPE_BIT(BOOL), VALUE_BOOL},
		{TYPE_BIT(DATE_TIME), VALUE_TIMESTAMP},
		{TYPE_BIT(BINARY), VALUE_BYTES},
		{TYPE_BIT(INT32) | TYPE_BIT(INT64), VALUE_INT64},
		{TYPE_BIT(INT32) | TYPE_BIT(DOUBLE), VALUE_F64},
		{TYPE_BIT(INT32) | TYPE_BIT(INT64) | TYPE_BIT(DOUBLE) |
			 TYPE_BIT(DECIMAL128),
		 VALUE_DECIMAL},
		{~(TYPE_BIT(DOCUMENT) | TYPE_BIT(ARRAY)), VALUE_TEXT},
	};

	if (f->n_uuids && f->n_uuids == f->n_values)
		return VALUE_UUID;
	for (size_t i = 0; i < sizeof choices / sizeof choices[0]; i++)
		if (!(f->types & ~choices[i].types & ~TYPE_BIT(NULL)))
			return choices[i].type;
	return VALUE_JSON;
}

static struct discovery_item describe_field(const struct field_counts *c,
					    const struct sampled_field *f)
{
	const bool is_id = strcmp(f->path, "_id") == 0;
	char types[TEXT_BYTES] = "", label[TEXT_BYTES];

	for (int type = 1; !is_id && type <= BSON_TYPE_DECIMAL128; type++) {
		const size_t len = strlen(types);

		if (f->types >> type & 1)
			(void)snprintf(types + len, sizeof types - len, "%s%s",
				       len ? "|" : "",
				       mongodb_type_name((bson_type_t)type));
	}
	(void)snprintf(label, sizeof label, "in %zu of %zu documents",
		       f->n_values, c->n_documents);
	return (struct discovery_item){
		.name = f->path,
		.column = f->path,
		.declared_as = is_id ? f->path : NULL,
		.label = arena_strdup(c->arena, label),
		.native = arena_strdup(c->arena, types),
		.type = value_type_name(suggest_type(f)),
		.is_required = f->n_values && f->n_values == c->n_documents,
		.may_be_key = f->n_values > f->n_ids
				      ? f->is_unique || f->n_values * 2 >=
								c->n_documents
				      : f->is_unique && !c->n_documents};
}

void mongodb_discover(const struct connector_target *t, const char *name,
		      struct discovery *out)
{
	if (!name)
		return;
	struct field_counts census = {
		.arena = out->arena,
		.fields = arena_zero(out->arena, FIELDS_MAX,
				     sizeof *census.fields)};
	struct mongodb_client c;
	struct err e = {0};
	int rc = mongodb_client_open(&c, t, &e);

	rc = rc ? rc : mongodb_sample(&c, name, count_document, &census, &e);
	/* A source need not have the privilege listIndexes. */
	if (rc == 0)
		(void)mongodb_query(&c,
				    BCON_NEW("listIndexes", BCON_UTF8(name)),
				    mark_unique, &census, NULL);
	mongodb_client_close(&c);
	if (rc) {
		err_wrap(&e, "the documents could not be sampled");
		out->notes[out->n_notes++] = arena_strdup(out->arena, e.text);
		return;
	}
	out->items =
		arena_zero(out->arena, census.n_fields + 1, sizeof *out->items);
	for (size_t i = 0; i < census.n_fields; i++)
		out->items[out->n_items++] =
			describe_field(&census, &census.fields[i]);
}
