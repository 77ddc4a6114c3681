#include "connectors/mongodb/path.h"

#include <stdlib.h>

#include "connectors/mongodb/element.h"

enum { POSITION_DIGITS_MAX = 5 };

/* The array index that the path begins with, or -1. */
static long position_of(const char *path)
{
	const size_t len = strcspn(path, ".");

	if (!len || len > POSITION_DIGITS_MAX ||
	    strspn(path, "0123456789") != len || (len > 1 && *path == '0'))
		return -1;
	return strtol(path, NULL, 10);
}

/* NULL after the last component. */
static const char *rest_of(const char *path)
{
	const char *dot = strchr(path, '.');

	return dot ? dot + 1 : NULL;
}

static enum path_result find_in(bson_iter_t *fields, const char *path,
				struct arena *arena, bson_iter_t *out);

/* An element without the field is null, so that positions correspond. */
static enum path_result find_in_all(bson_iter_t *elements, const char *path,
				    struct arena *arena, bson_iter_t *out)
{
	bson_t array = BSON_INITIALIZER, holder = BSON_INITIALIZER;
	bson_iter_t fields, value;

	for (uint32_t i = 0; bson_iter_next(elements); i++)
		if (element_enter(elements, &fields) &&
		    find_in(&fields, path, arena, &value) == PATH_FOUND)
			(void)bson_append_iter(&array, ELEMENT_INDEX(i), -1,
					       &value);
		else
			bson_append_null(&array, ELEMENT_INDEX(i), -1);
	BSON_APPEND_ARRAY(&holder, "v", &array);
	const bool is_valid =
		!elements->err_off &&
		bson_iter_init_from_data(
			out,
			arena_copy(arena, bson_get_data(&holder), holder.len),
			holder.len) &&
		bson_iter_next(out);

	bson_destroy(&array);
	bson_destroy(&holder);
	return is_valid ? PATH_FOUND : PATH_BLOCKED;
}

static enum path_result find_in(bson_iter_t *fields, const char *path,
				struct arena *arena, bson_iter_t *out)
{
	const char *rest = rest_of(path);
	bson_iter_t child;

	if (!bson_iter_find_w_len(fields, path, (int)strcspn(path, ".")))
		return fields->err_off ? PATH_BLOCKED : PATH_MISSING;
	if (!rest) {
		*out = *fields;
		return PATH_FOUND;
	}
	if (!element_enter(fields, &child))
		return BSON_ITER_HOLDS_NULL(fields) ? PATH_MISSING
						    : PATH_BLOCKED;
	return BSON_ITER_HOLDS_ARRAY(fields) && position_of(rest) < 0
		       ? find_in_all(&child, rest, arena, out)
		       : find_in(&child, rest, arena, out);
}

enum path_result mongodb_path_find(const bson_t *document, const char *path,
				   struct arena *arena, bson_iter_t *out)
{
	bson_iter_t fields;

	return bson_iter_init(&fields, document)
		       ? find_in(&fields, path, arena, out)
		       : PATH_BLOCKED;
}

/* -- writing: the functions return NULL, or why the path is blocked -------- */
struct edit {
	const char *path; /* NULL: the edit replaces the current element */
	const bson_iter_t *value;
	bool has_positions;
};

static const char *edit_element(struct edit edit, const bson_iter_t *old,
				const char *name, bson_t *out);

/* `fields` is NULL if the parent is new. */
static const char *edit_fields(struct edit edit, bson_iter_t *fields,
			       bool is_array, bson_t *out)
{
	char *name = bson_strndup(edit.path, strcspn(edit.path, "."));
	const char *why = NULL;
	bool is_found = false;
	uint32_t n = 0;

	edit.path = rest_of(edit.path);
	for (; !why && fields && bson_iter_next(fields); n++) {
		const bool is_named = strcmp(bson_iter_key(fields), name) == 0;

		is_found |= is_named;
		if (!is_named)
			(void)bson_append_iter(out, NULL, 0, fields);
		else if (is_array && !edit.path && !edit.value)
			BSON_APPEND_NULL(out, name);
		else
			why = edit_element(edit, fields, name, out);
	}
	if (!is_found && edit.value) {
		for (; is_array && n < position_of(name); n++)
			bson_append_null(out, ELEMENT_INDEX(n), -1);
		why = edit_element(edit, NULL, name, out);
	}
	bson_free(name);
	return why;
}

static const char *edit_all(struct edit edit, bson_iter_t *elements,
			    bson_t *out)
{
	static const char mismatch[] =
		"its path leads through an array, so it needs one value for each element; "
		"map that array to a JSON column to add or remove elements";
	const char *why = NULL;
	bson_iter_t values;

	if (!edit.value || !BSON_ITER_HOLDS_ARRAY(edit.value) ||
	    !bson_iter_recurse(edit.value, &values))
		return mismatch;
	while (!why && bson_iter_next(elements)) {
		if (!bson_iter_next(&values) || BSON_ITER_HOLDS_ARRAY(elements))
			return mismatch;
		edit.value = BSON_ITER_HOLDS_NULL(&values) ? NULL : &values;
		why = edit_element(edit, elements, bson_iter_key(elements),
				   out);
	}
	return !why && bson_iter_next(&values) ? mismatch : why;
}

static const char *edit_element(struct edit edit, const bson_iter_t *old,
				const char *name, bson_t *out)
{
	bson_iter_t child;
	const bool has_children = old && element_enter(old, &child);

	if (!edit.path || (!has_children && !edit.value)) {
		const bson_iter_t *result = edit.path ? old : edit.value;

		if (result)
			(void)bson_append_iter(out, name, -1, result);
		return NULL;
	}
	if (old && !has_children && !BSON_ITER_HOLDS_NULL(old))
		return "its path leads through a value that is neither a document nor an array; "
		       "correct the document";
	const long position = position_of(edit.path);
	const bool is_array =
		has_children
			? BSON_ITER_HOLDS_ARRAY(old)
			: edit.has_positions && position >= 0 && position <= 9;
	bson_t body = BSON_INITIALIZER;
	const char *why =
		is_array && position < 0
			? edit_all(edit, &child, &body)
			: edit_fields(edit, has_children ? &child : NULL,
				      is_array, &body);

	if (is_array)
		BSON_APPEND_ARRAY(out, name, &body);
	else
		BSON_APPEND_DOCUMENT(out, name, &body);
	bson_destroy(&body);
	return why;
}

int mongodb_path_set(const struct mongodb_field *f, const bson_iter_t *value,
		     bson_t *document, struct err *e)
{
	const struct edit edit = {f->path, value, f->has_positions};
	bson_t result = BSON_INITIALIZER;
	bson_iter_t fields;
	const char *why = bson_iter_init(&fields, document)
				  ? edit_fields(edit, &fields, false, &result)
				  : "the document is not valid BSON";

	if (!why) {
		bson_reinit(document);
		bson_concat(document, &result);
	}
	bson_destroy(&result);
	return why ? err_set_about(e, ERR_DATA, NULL, f->name,
				   "column %.64s: %s", f->name, why)
		   : 0;
}
