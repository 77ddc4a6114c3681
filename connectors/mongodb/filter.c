#include "connectors/mongodb/filter.h"

#include "connectors/common/value/text.h"
#include "connectors/mongodb/element.h"
#include "proto/definition.pb-c.h"

#define OP(name) SYNOD__DEFINITION__COMPARISON__OP__##name

/* NULL: it is none that compares with a value. */
static const char *operator_of(Synod__Definition__Comparison__Op op)
{
	static const char *const names[] = {[OP(EQ)] = "$eq", [OP(NE)] = "$ne",
					    [OP(LT)] = "$lt", [OP(LE)] = "$lte",
					    [OP(GT)] = "$gt", [OP(GE)] = "$gte",
					    [OP(IN)] = "$in"};

	return (size_t)op < sizeof names / sizeof *names ? names[op] : NULL;
}

/* Could a value of another BSON type be read as this text? */
static bool may_be_converted(struct bytes text)
{
	uint8_t uuid[16];
	double number;
	bool truth;

	return mongodb_text_is_oid(text) ||
	       (text.len && strchr("-0123456789[{", text.data[0])) ||
	       !text_read_bool(text, &truth) || !text_read_f64(text, &number) ||
	       !text_read_uuid(text, uuid);
}

/* Is every BSON value that is read as v equal to what v is written as, and in
 * the same order? A collation orders strings differently, and a text column
 * also takes other types. */
static bool is_comparable(const struct mongodb_field *f, const struct value *v,
			  bool is_equality)
{
	if (v->state != VALUE_SET || v->type != f->type || f->is_lossy ||
	    f->is_rounded)
		return false;
	if (is_equality &&
	    (f->is_key || f->storage == MONGODB_STORAGE_OBJECTID))
		return true;
	switch (f->type) {
	case VALUE_INT64:
	case VALUE_UINT64:
	case VALUE_BOOL:
	case VALUE_DATE:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return f->storage != MONGODB_STORAGE_STRING &&
		       f->storage != MONGODB_STORAGE_DOUBLE;
	case VALUE_TEXT:
	case VALUE_ENUM:
		return is_equality && !may_be_converted(v->bytes);
	default:
		return false;
	}
}

/* False: the server cannot make the comparison, and out is of no use. */
static bool append_operator(const struct mongodb_field *f,
			    const Synod__Definition__Comparison *c, bson_t *out)
{
	struct value_reader in =
		value_reader((struct bytes){c->value.data, c->value.len});
	const char *op = operator_of(c->op);
	const bool is_list = c->op == OP(IN);
	bson_t list = BSON_INITIALIZER;
	bool is_usable = op != NULL;
	struct value v;

	if (c->op == OP(NOT_NULL))
		return BSON_APPEND_BOOL(out, "$exists", true);
	for (unsigned i = 0; is_usable && in.at != in.end; i++) {
		const char *place = ELEMENT_INDEX(i);

		is_usable = value_read(&in, &v) &&
			    is_comparable(f, &v, is_list || c->op == OP(EQ)) &&
			    !mongodb_field_append(f, &v, is_list ? place : op,
						  is_list ? &list : out, NULL);
	}
	if (is_usable && is_list)
		BSON_APPEND_ARRAY(out, op, &list);
	bson_destroy(&list);
	return is_usable;
}

static void append_item(bson_t *array, const bson_t *item)
{
	bson_append_document(array, ELEMENT_INDEX(bson_count_keys(array)), -1,
			     item);
}

/* An empty document matches everything. */
static void append_comparison(const struct mongodb_mapping *m,
			      const Synod__Definition__Comparison *c,
			      bson_t *all)
{
	const struct mongodb_field *f = &m->fields[c->field];
	bson_t item = BSON_INITIALIZER, test = BSON_INITIALIZER;

	if (f->path && f->fallback.state != VALUE_SET &&
	    append_operator(f, c, &test))
		BSON_APPEND_DOCUMENT(&item, f->path, &test);
	append_item(all, &item);
	bson_destroy(&test);
	bson_destroy(&item);
}

void mongodb_filter_append(const struct mongodb_mapping *m, bson_t *command)
{
	const Synod__Definition__Side *side = m->table->side;
	bson_t any = BSON_INITIALIZER, filter = BSON_INITIALIZER;

	for (size_t i = 0; i < side->n_where;) {
		bson_t all = BSON_INITIALIZER, item = BSON_INITIALIZER;

		do
			append_comparison(m, side->where[i++], &all);
		while (i < side->n_where && !side->where[i]->is_or);
		BSON_APPEND_ARRAY(&item, "$and", &all);
		append_item(&any, &item);
		bson_destroy(&item);
		bson_destroy(&all);
	}
	if (side->n_where)
		BSON_APPEND_ARRAY(&filter, "$or", &any);
	BSON_APPEND_DOCUMENT(command, "filter", &filter);
	bson_destroy(&filter);
	bson_destroy(&any);
}

/* Unlike a query operator, an expression compares values of different types in
 * the order of an index. Only the test of the first field uses that index. */
static void append_bound(const bson_t *after, bson_t *all)
{
	bson_t paths = BSON_INITIALIZER, values = BSON_INITIALIZER,
	       item = BSON_INITIALIZER;
	bson_iter_t id, it;
	const bool is_valid =
		element_find(after, "_id", &id) && element_enter(&id, &it);

	for (uint32_t i = 0; is_valid && bson_iter_next(&it); i++) {
		char *path = bson_strdup_printf("$%s", bson_iter_key(&it));

		bson_append_utf8(&paths, ELEMENT_INDEX(i), -1, path, -1);
		(void)bson_append_iter(&values, ELEMENT_INDEX(i), -1, &it);
		if (i == 0)
			BCON_APPEND(&item, "$expr", "{", "$gte", "[",
				    BCON_UTF8(path), "{", "$literal",
				    BCON_ITER(&it), "}", "]", "}");
		bson_free(path);
	}
	append_item(all, &item);
	bson_reinit(&item);
	BCON_APPEND(&item, "$expr", "{", "$gt", "[", BCON_ARRAY(&paths), "{",
		    "$literal", BCON_ARRAY(&values), "}", "]", "}");
	append_item(all, &item);
	bson_destroy(&item);
	bson_destroy(&values);
	bson_destroy(&paths);
}

/* An array sorts by its smallest element, so it cannot be a bound. */
static void require_scalar(const char *path, bson_t *all)
{
	for (size_t len = strlen(path); len; len--) {
		if (path[len] && path[len] != '.')
			continue;
		char *part = bson_strndup(path, len);
		bson_t *item = BCON_NEW(part, "{", "$ne", BCON_NULL, "$not",
					"{", "$type", "array", "}", "}");

		append_item(all, item);
		bson_destroy(item);
		bson_free(part);
	}
}

void mongodb_filter_after(const struct mongodb_mapping *m, const bson_t *after,
			  bson_t *command)
{
	bson_t all = BSON_INITIALIZER, order = BSON_INITIALIZER;

	for (size_t i = 0; i < m->n_keys; i++) {
		require_scalar(m->fields[i].path, &all);
		BSON_APPEND_INT32(&order, m->fields[i].path, 1);
	}
	if (after)
		append_bound(after, &all);
	BCON_APPEND(command, "filter", "{", "$and", BCON_ARRAY(&all), "}",
		    "sort", BCON_DOCUMENT(&order));
	bson_destroy(&order);
	bson_destroy(&all);
}
