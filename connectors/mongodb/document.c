#include "connectors/mongodb/document.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/extjson.h"
#include "connectors/mongodb/merge.h"
#include "connectors/mongodb/path.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BYTES = 1024, PATH_DEPTH_MAX = 100 };
/* A buffer that one large document has grown is given back. */
enum { SCRATCH_BYTES_MAX = 1 << 20 };

#define ID_PREFIX "_id."

static bool is_whole(const struct mongodb_field *f)
{
	return f->storage == MONGODB_STORAGE_DOCUMENT ||
	       f->storage == MONGODB_STORAGE_STRICT_DOCUMENT;
}

static bool is_in_id(const char *path)
{
	return strncmp(path, ID_PREFIX, strlen(ID_PREFIX)) == 0;
}

/* Is the _id a document whose fields are the key columns? */
static bool has_embedded_id(const struct mongodb_mapping *m)
{
	return !m->has_natural_key && is_in_id(m->fields[0].path);
}

/* -- the mapping ----------------------------------------------------------- */
static const char *key_path(struct mongodb_mapping *m, const char *column)
{
	const size_t size = strlen(ID_PREFIX) + strlen(column) + 1;

	if (m->has_natural_key || is_in_id(column))
		return column;
	if (m->n_keys == 1)
		return "_id";
	char *path = arena_alloc(&m->arena, size);

	snprintf(path, size, ID_PREFIX "%s", column);
	return path;
}

static void declare_field(struct mongodb_field *f,
			  const Synod__Definition__Declared *d,
			  struct arena *arena)
{
	struct value_reader in =
		value_reader((struct bytes){d->fallback.data, d->fallback.len});
	struct value fallback;
	struct limit limit;
	const char *why;

	f->storage = mongodb_storage_of(d->native);
	f->element = mongodb_element_of(d->native);
	f->has_positions = d->has_positions;
	f->is_rounded = d->is_lossy && !f->is_key;
	f->is_lossy |= d->is_lossy && f->element;
	if (d->fallback.len && !f->is_key && value_read(&in, &fallback) &&
	    fallback.type == f->type)
		f->fallback = fallback;
	if (!d->column_kind)
		return;
	const struct native native = native_parse(
		(enum native_kind)d->column_kind,
		f->element ? arena_text(arena, d->column_type,
					strcspn(d->column_type, "["))
			   : d->column_type);

	if (limit_of(&native, f->element ? f->element : f->type, f->is_key,
		     &limit, &why))
		f->limit = arena_copy(arena, &limit, sizeof limit);
}

static void map_field(struct mongodb_mapping *m, size_t i)
{
	const Synod__Definition__Field *field = m->table->table->fields[i];
	const Synod__Definition__Side *side = m->table->side;
	struct mongodb_field *f = &m->fields[i];

	*f = (struct mongodb_field){.name = side->columns[i],
				    .type = (enum value_type)field->type,
				    .is_key = field->is_key,
				    .is_lossy = field->is_lossy,
				    .is_reversible =
					    field->is_key || side->is_target};
	if (!f->name[0])
		return;
	if (i < side->n_declared)
		declare_field(f, side->declared[i], &m->arena);
	f->may_be_absent = i < side->n_declared &&
			   side->declared[i]->may_lack &&
			   !where_needs(m->table, i);
	if (m->has_natural_key && f->type == VALUE_TEXT &&
	    f->storage == MONGODB_STORAGE_DEFAULT) {
		if (strcmp(f->name, "_id") == 0)
			f->is_key = true; /* it has the text form of any _id */
		else if (f->is_key)
			f->storage = MONGODB_STORAGE_STRING;
	}
	if (f->is_key)
		f->path = key_path(m, f->name);
	else if (is_whole(f))
		m->whole = f;
	else if (f->storage == MONGODB_STORAGE_UPDATE)
		m->update = f;
	else
		f->path = f->name;
}

struct mongodb_mapping *mongodb_mapping_new(const struct connector_table *t)
{
	struct mongodb_mapping *m = mem_zero(1, sizeof *m);

	arena_init(&m->arena, ARENA_BYTES);
	m->table = t;
	m->n_fields = t->table->n_fields;
	m->fields = arena_zero(&m->arena, m->n_fields, sizeof *m->fields);
	while (m->n_keys < m->n_fields && t->table->fields[m->n_keys]->is_key)
		m->n_keys++;
	for (size_t i = 0; i < t->side->n_declared; i++)
		m->has_natural_key |= t->side->declared[i]->is_natural_key;
	for (size_t i = 0; i < m->n_fields; i++)
		map_field(m, i);
	struct mongodb_field *id = m->fields;

	if (m->whole && m->whole->storage == MONGODB_STORAGE_STRICT_DOCUMENT &&
	    !has_embedded_id(m) && id->type == VALUE_TEXT &&
	    id->storage == MONGODB_STORAGE_DEFAULT)
		id->storage = MONGODB_STORAGE_JSON_ID;
	return m;
}

void mongodb_mapping_free(struct mongodb_mapping *m)
{
	if (!m)
		return;
	arena_free(&m->arena);
	value_buf_free(&m->scratch);
	free(m);
}

size_t mongodb_mapping_find(const struct mongodb_mapping *m, const char *path)
{
	size_t i = 0;

	while (i < m->n_fields &&
	       (!m->fields[i].path || strcmp(m->fields[i].path, path) != 0))
		i++;
	return i;
}

static bool is_valid_path(const char *path)
{
	for (int depth = 0; depth < PATH_DEPTH_MAX; depth++) {
		const size_t len = strcspn(path, ".");

		if (len == 0 || *path == '$')
			return false;
		if (!path[len])
			return true;
		path += len + 1;
	}
	return false;
}

static bool has_position(const char *path)
{
	for (const char *dot = strchr(path, '.'); dot;
	     dot = strchr(dot + 1, '.'))
		if (dot[1] >= '0' && dot[1] <= '9')
			return true;
	return false;
}

/* Is one of the two a field inside the other, or the same field? */
static bool paths_overlap(const char *a, const char *b)
{
	while (*a && *a == *b)
		a++, b++;
	return *a ? !*b && *a == '.' : !*b || *b == '.';
}

static const char *find_flaw(const struct mongodb_mapping *m,
			     const struct mongodb_field *f)
{
	const bool is_written = m->table->side->is_target;

	if (f->storage >= MONGODB_STORAGE_DOCUMENT &&
	    f->storage != MONGODB_STORAGE_JSON_ID &&
	    (f->is_key || (f->type != VALUE_JSON && f->type != VALUE_TEXT)))
		return "only a JSON or text column outside the key can hold a document; "
		       "correct the table's types";
	if (is_whole(f) && f != m->whole)
		return "another column holds the whole document, too; "
		       "remove one of them";
	if (!f->path)
		return NULL;
	if (m->has_natural_key && f->is_key && f->type == VALUE_JSON)
		return "a JSON column can be the key only as _id; correct 'key'";
	if (m->has_natural_key && f->is_key && has_position(f->path))
		return "an array element cannot be the key; correct 'key'";
	if (!is_valid_path(f->path))
		return "a part of the path is empty or begins with $; "
		       "pair the column with another path in 'fields'";
	if (f->is_key && is_in_id(f->path) &&
	    strchr(f->path + strlen(ID_PREFIX), '.'))
		return "a key column must be _id or a field directly in it; "
		       "correct 'key'";
	for (const struct mongodb_field *o = m->fields; is_written && o < f;
	     o++)
		if (o->path && paths_overlap(o->path, f->path))
			return "its path overlaps that of another column, so both cannot be written; "
			       "exclude one of them";
	return NULL;
}

void mongodb_mapping_check(const struct connector_table *t,
			   struct connector_findings *out)
{
	struct mongodb_mapping *m = mongodb_mapping_new(t);

	for (size_t i = 0; i < m->n_fields; i++) {
		const char *flaw = find_flaw(m, &m->fields[i]);

		if (flaw)
			connector_find(out, true, t->side->table, NULL,
				       "column %s: %s", m->fields[i].name,
				       flaw);
	}
	mongodb_mapping_free(m);
}

/* -- reading --------------------------------------------------------------- */
static struct value read_path(const struct mongodb_field *f,
			      const bson_t *document, struct arena *arena)
{
	bson_iter_t it;
	const enum path_result result =
		mongodb_path_find(document, f->path, arena, &it);

	if (result == PATH_FOUND)
		return mongodb_field_read(f, &it, arena);
	if (result == PATH_BLOCKED)
		return value_unread(
			"its path leads through a value that is neither a document nor an array; "
			"correct the document, or map that value to a JSON column");
	if (f->may_be_absent)
		return (struct value){.state = VALUE_ABSENT};
	return f->fallback.state == VALUE_SET
		       ? f->fallback
		       : (struct value){.state = VALUE_NULL};
}

/* MongoDB tells embedded _ids apart by the order of their fields, and by fields
 * that the key columns would not see. */
static bool is_id_of_key(const struct mongodb_mapping *m,
			 const bson_t *document)
{
	bson_iter_t id, it;

	if (!bson_iter_init_find(&id, document, "_id") ||
	    !BSON_ITER_HOLDS_DOCUMENT(&id) || !bson_iter_recurse(&id, &it))
		return false;
	for (size_t i = 0; i < m->n_keys; i++)
		if (!bson_iter_next(&it) ||
		    strcmp(bson_iter_key(&it),
			   m->fields[i].path + strlen(ID_PREFIX)) != 0)
			return false;
	return !bson_iter_next(&it);
}

void mongodb_document_read_id(const struct mongodb_mapping *m,
			      const bson_t *document, struct arena *arena,
			      struct value *values)
{
	for (size_t i = 0; i < m->n_keys; i++)
		values[i] = read_path(&m->fields[i], document, arena);
	for (size_t i = 0; m->has_natural_key && i < m->n_keys; i++)
		if (values[i].state == VALUE_NULL)
			values[i] = value_unread(
				"the key field is missing or null; set it in the document");
	if (has_embedded_id(m) && !is_id_of_key(m, document))
		values[0] = value_unread(
			"_id is not a document with exactly the key columns, "
			"in their order");
}

static struct bytes take_scratch(struct mongodb_mapping *m, struct arena *arena)
{
	const struct bytes copy = {
		arena_copy(arena, m->scratch.data, m->scratch.len),
		m->scratch.len};

	m->scratch.len = 0;
	if (m->scratch.cap > SCRATCH_BYTES_MAX)
		value_buf_free(&m->scratch);
	return copy;
}

static struct value read_whole(struct mongodb_mapping *m,
			       const bson_t *document, struct arena *arena)
{
	const bool is_strict =
		m->whole->storage == MONGODB_STORAGE_STRICT_DOCUMENT;
	struct extjson j = {.out = &m->scratch,
			    .style = is_strict ? EXTJSON_STRICT
					       : EXTJSON_RELAXED,
			    .omits_id = !is_strict};
	const char *why = extjson_write_document(&j, document);
	const struct value v = {.state = VALUE_SET,
				.type = m->whole->type,
				.bytes = take_scratch(m, arena)};

	/* A table that only becomes events has them as Debezium would. */
	if (j.is_ambiguous && !m->update)
		why = MONGODB_AMBIGUOUS;
	return why ? value_unread(why) : v;
}

void mongodb_document_read(struct mongodb_mapping *m, const bson_t *document,
			   struct arena *arena, struct value *values)
{
	mongodb_document_read_id(m, document, arena, values);
	for (size_t i = m->n_keys; i < m->n_fields; i++) {
		const struct mongodb_field *f = &m->fields[i];

		if (f->path)
			values[i] = read_path(f, document, arena);
		else if (f == m->whole)
			values[i] = read_whole(m, document, arena);
		else
			values[i] = (struct value){.state = VALUE_NULL};
	}
}

struct bytes mongodb_document_key(struct mongodb_mapping *m,
				  struct value *values, struct arena *arena)
{
	fold_key(m->table->table, values, &m->scratch);
	return take_scratch(m, arena);
}

/* -- writing --------------------------------------------------------------- */
/* In a filter, these would be operators or patterns rather than values. */
static bool is_valid_id(const bson_t *holder, const char *name)
{
	bson_iter_t id, it;

	if (!bson_iter_init_find(&id, holder, name) ||
	    BSON_ITER_HOLDS_REGEX(&id) || BSON_ITER_HOLDS_ARRAY(&id) ||
	    BSON_ITER_HOLDS_UNDEFINED(&id))
		return false;
	if (!BSON_ITER_HOLDS_DOCUMENT(&id) || !bson_iter_recurse(&id, &it) ||
	    !bson_iter_next(&it) || bson_iter_key(&it)[0] != '$')
		return true;
	/* A DBRef is a value. */
	return strcmp(bson_iter_key(&it), "$ref") == 0 && bson_iter_next(&it) &&
	       strcmp(bson_iter_key(&it), "$id") == 0;
}

void mongodb_ids_filter(const struct mongodb_mapping *m, bson_t *ids,
			bson_t *out)
{
	if (m && m->has_natural_key && !bson_empty(ids))
		BSON_APPEND_ARRAY(out, "$or", ids);
	else
		BCON_APPEND(out, "_id", "{", "$in", BCON_ARRAY(ids), "}");
}

int mongodb_id_append(const struct mongodb_mapping *m, struct bytes key,
		      const char *name, bson_t *out, struct err *e)
{
	struct value_reader r = value_reader(key);
	const bool is_embedded = has_embedded_id(m);
	bson_t id = BSON_INITIALIZER, holder = BSON_INITIALIZER;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < m->n_keys; i++) {
		const struct mongodb_field *f = &m->fields[i];
		struct value v;

		if (!value_read(&r, &v))
			rc = err_set(
				e, ERR_DATA,
				"the key does not match the table's key columns" ADVICE_BUG);
		else if (m->has_natural_key)
			rc = mongodb_field_append(f, &v, f->path, &id, e);
		else if (is_embedded)
			rc = mongodb_field_append(
				f, &v, f->path + strlen(ID_PREFIX), &id, e);
		else
			rc = mongodb_field_append(f, &v, name, &holder, e);
	}
	if (rc == 0 && (is_embedded || m->has_natural_key))
		BSON_APPEND_DOCUMENT(&holder, name, &id);
	if (rc == 0 && !is_valid_id(&holder, name))
		rc = err_set(e, ERR_DATA,
			     "an _id cannot be an array, a regular expression, "
			     "or a document whose fields begin with $");
	if (rc == 0)
		bson_concat(out, &holder);
	bson_destroy(&holder);
	bson_destroy(&id);
	return rc;
}

static int refuse_whole(const struct mongodb_field *f, const char *why,
			struct err *e)
{
	return err_set_about(e, ERR_DATA, NULL, f->name, "column %.64s: %s",
			     f->name, why);
}

/* Beside the whole document, other columns only repeat its fields. */
static int check_repeated(struct mongodb_mapping *m, const struct value *values,
			  const bson_t *document, struct err *e)
{
	struct arena arena;
	int rc = 0;

	arena_init(&arena, ARENA_BYTES);
	for (size_t i = m->has_natural_key ? 0 : m->n_keys;
	     rc == 0 && i < m->n_fields; i++) {
		const struct mongodb_field *f = &m->fields[i];

		if (!f->path || !value_is_told(&values[i]) ||
		    strcmp(f->path, "_id") == 0)
			continue;
		const struct value v = read_path(f, document, &arena);

		if (!value_equal(&v, &values[i]))
			rc = refuse_whole(
				f,
				"it differs from the same field in the column with the whole document",
				e);
	}
	arena_free(&arena);
	return rc;
}

/* A strict document has its own _id, which keeps a type that the key lacks. */
static int build_whole(struct mongodb_mapping *m, struct bytes key,
		       const struct value *v, bson_t *out, struct err *e)
{
	const struct mongodb_field *f = m->whole;
	bson_t holder = BSON_INITIALIZER, body;
	bson_iter_t it;
	int rc = v->state == VALUE_SET
			 ? mongodb_field_append(f, v, "v", &holder, e)
			 : refuse_whole(f, "a document cannot be NULL", e);

	if (rc == 0 && (!bson_iter_init_find(&it, &holder, "v") ||
			!element_document(&it, &body)))
		rc = refuse_whole(f, "a document must be a JSON object", e);
	else if (rc == 0 && !bson_has_field(&body, "_id"))
		rc = m->has_natural_key
			     ? 0
			     : mongodb_id_append(m, key, "_id", out, e);
	else if (rc == 0 && f->storage == MONGODB_STORAGE_DOCUMENT)
		rc = refuse_whole(
			f,
			"the document must not contain _id, which is the table's key",
			e);
	if (rc == 0)
		bson_concat(out, &body);
	bson_destroy(&holder);
	return rc;
}

int mongodb_document_build(struct mongodb_mapping *m, struct bytes key,
			   const struct value *values, bson_t *out,
			   struct err *e)
{
	int rc = 0;

	if (m->whole) {
		rc = build_whole(m, key, &values[m->whole - m->fields], out, e);
		return rc ? rc : check_repeated(m, values, out, e);
	}
	if (!m->has_natural_key)
		rc = mongodb_id_append(m, key, "_id", out, e);
	for (size_t i = m->has_natural_key ? 0 : m->n_keys;
	     rc == 0 && i < m->n_fields; i++) {
		const struct mongodb_field *f = &m->fields[i];

		if (f->path && values[i].state > VALUE_NULL)
			rc = strchr(f->path, '.')
				     ? mongodb_merge_field(f, &values[i], out,
							   e)
				     : mongodb_field_append(f, &values[i],
							    f->path, out, e);
	}
	return rc;
}

void mongodb_document_normalize(struct mongodb_mapping *m, struct value *values,
				struct arena *arena)
{
	for (size_t i = m->n_keys; i < m->n_fields; i++) {
		const struct mongodb_field *f = &m->fields[i];

		if (!f->is_lossy || values[i].state != VALUE_SET)
			continue;
		struct value stored = values[i];
		bson_t holder = BSON_INITIALIZER, copy, body;
		bson_iter_t it;

		if (mongodb_field_append(f, &values[i], "v", &holder, NULL) ==
			    0 &&
		    bson_init_static(&copy,
				     arena_copy(arena, bson_get_data(&holder),
						holder.len),
				     holder.len) &&
		    bson_iter_init_find(&it, &copy, "v"))
			stored = f == m->whole && element_document(&it, &body)
					 ? read_whole(m, &body, arena)
					 : mongodb_field_read(f, &it, arena);
		/* Otherwise the write would skip the value instead of rejecting
		 * it. */
		if (stored.state == VALUE_SET)
			values[i] = stored;
		bson_destroy(&holder);
	}
}
