/* The statements that turn the stored documents of a batch into its results.
 * Each phase is one bulk command. Their order frees a unique value before
 * another document takes it. */
#include <stdio.h>
#include <stdlib.h>

#include "connectors/common/value/canonical.h"
#include "connectors/mongodb/batch.h"
#include "connectors/mongodb/checkpoint.h"
#include "connectors/mongodb/element.h"
#include "connectors/mongodb/merge.h"
#include "proto/definition.pb-c.h"

enum {
	DOCUMENT_BYTES_MAX = 16 << 20,
	/* A command has the limit of a document. A larger statement goes alone.
	 */
	COMMAND_BYTES = 4 << 20,
	OUT_OF_DISK_SPACE = 14031,
};

enum phase {
	PHASE_DELETE,
	PHASE_TEMPORARY, /* gives up unique values that others take */
	PHASE_LOCK,
	PHASE_UPDATE,
	PHASE_INSERT,
	PHASE__N
};

struct mongodb_statement {
	bson_t *body;
	const struct batch_item *item;
};

struct writer {
	struct batch_attempt *attempt;
	const struct target_collection *target;
	struct mongodb_mapping *mapping;
	struct map *wanted; /* new values of unique fields; NULL: none */
	struct {
		struct mongodb_statement *list;
		size_t n, cap;
	} phases[PHASE__N];
};

/* -- making statements ----------------------------------------------------- */
/* Takes the body. */
static void add_statement(struct writer *w, enum phase phase,
			  const struct batch_item *item, bson_t *body)
{
	w->phases[phase].list = mem_room(
		w->phases[phase].list, w->phases[phase].n,
		&w->phases[phase].cap, sizeof(struct mongodb_statement));
	w->phases[phase].list[w->phases[phase].n++] =
		(struct mongodb_statement){body, item};
}

static void append_id(struct bytes document, bson_t *out)
{
	bson_iter_t id;
	bson_t view;

	if (element_view(document, &view) && element_find(&view, "_id", &id))
		(void)bson_append_iter(out, NULL, 0, &id);
}

static bson_t *new_filtered(struct bytes document)
{
	bson_t *body = bson_new(), filter;

	BSON_APPEND_DOCUMENT_BEGIN(body, "q", &filter);
	append_id(document, &filter);
	bson_append_document_end(body, &filter);
	return body;
}

/* Takes the update. */
static void add_update(struct writer *w, enum phase phase,
		       const struct batch_item *item, bson_t *update)
{
	bson_t *body = new_filtered(item->base.document);

	BSON_APPEND_DOCUMENT(body, "u", update);
	bson_destroy(update);
	add_statement(w, phase, item, body);
}

static void add_delete(struct writer *w, const struct batch_item *item)
{
	bson_t *body = new_filtered(item->stored.document);

	BSON_APPEND_INT32(body, "limit", 1);
	add_statement(w, PHASE_DELETE, item, body);
}

static int check_size(const bson_t *document, struct err *e)
{
	if (document->len <= DOCUMENT_BYTES_MAX)
		return 0;
	return err_set(
		e, ERR_DATA,
		"the document would have %u bytes, and MongoDB allows 16 MiB; "
		"shorten the value or exclude its column",
		document->len);
}

/* In a replacement, the server would take such a field for an operator. */
static int check_names(const bson_t *document, struct err *e)
{
	bson_iter_t it;

	for (bool has_more = bson_iter_init(&it, document);
	     has_more && bson_iter_next(&it);)
		if (bson_iter_key(&it)[0] == '$')
			return err_set(
				e, ERR_DATA,
				"the top-level field %.64s begins with $; "
				"rename it in the source",
				bson_iter_key(&it));
	return 0;
}

/* Appends the spare fields (schema/kept.h) that the item's base lacks. */
static void append_spares(const struct writer *w, const struct batch_item *item,
			  bson_t *out)
{
	bson_t base;

	if (!item->base.document.len ||
	    !element_view(item->base.document, &base))
		bson_init(&base);
	for (size_t i = 0; i < w->target->kept.n; i++) {
		const struct kept_name *k = &w->target->kept.list[i];
		bson_iter_t value, it;
		bool has_value = element_find(&base, k->name, &value);

		for (size_t j = 0; j < k->spares.n; j++) {
			const char *spare = k->spares.names[j];

			if (element_find(&base, spare, &it))
				continue;
			if (has_value)
				(void)bson_append_iter(out, spare, -1, &value);
			else
				BSON_APPEND_NULL(out, spare);
			has_value = false;
		}
	}
}

/* Replaces the document by one with the types and field order of the base. */
static void model_on_base(const struct writer *w, const struct batch_item *item,
			  bson_t *document)
{
	const struct mongodb_mapping *m = w->mapping;
	bson_t now = BSON_INITIALIZER, base;

	if (m->whole && m->whole->storage == MONGODB_STORAGE_DOCUMENT &&
	    element_view(item->base.document, &base)) {
		if (m->has_natural_key)
			append_id(item->base.document, &now);
		bson_concat(&now, document);
		bson_reinit(document);
		/* A text column keeps the order itself, and is compared with
		 * it. */
		if (m->whole->type == VALUE_JSON)
			mongodb_merge_document(&base, &now, document);
		else
			bson_concat(document, &now);
	}
	bson_destroy(&now);
}

static int add_document(struct writer *w, enum phase phase,
			const struct batch_item *item, struct err *e)
{
	bson_t *document = bson_new();
	int rc = mongodb_document_build(w->mapping, item->key, item->values,
					document, e);

	if (rc == 0) {
		model_on_base(w, item, document);
		append_spares(w, item, document);
	}
	rc = rc ? rc : check_size(document, e);
	rc = rc ? rc : check_names(document, e);
	if (rc)
		bson_destroy(document);
	else if (phase == PHASE_UPDATE)
		add_update(w, phase, item, document);
	else
		add_statement(w, phase, item, document);
	return rc;
}

/* A number with another scale, or JSON with other formatting, is left as it is
 * stored, and so keeps its BSON type. */
static bool is_changed(const struct writer *w, const struct batch_item *item,
		       size_t i)
{
	const struct value *was = &item->base.values[i],
			   *now = &item->values[i];

	if (!w->mapping->fields[i].path || !value_is_told(now))
		return false;
	/* Beside a natural key, the server generates the _id. */
	if (now->state == VALUE_NULL &&
	    strcmp(w->mapping->fields[i].path, "_id") == 0)
		return false;
	return !value_is_told(was) || !canonical_equal(was, now);
}

/* Appends the base, with the item's changes, to an empty document. */
static int build_result(const struct writer *w, const struct batch_item *item,
			bson_t *out, struct err *e)
{
	const struct mongodb_mapping *m = w->mapping;
	bson_t base;
	int rc = 0;

	append_id(m->has_natural_key ? item->base.document : item->id, out);
	if (element_view(item->base.document, &base))
		bson_copy_to_excluding_noinit(&base, out, "_id", NULL);
	for (size_t i = m->has_natural_key ? 0 : m->n_keys;
	     rc == 0 && i < m->n_fields; i++)
		if (is_changed(w, item, i))
			rc = mongodb_merge_field(&m->fields[i],
						 &item->values[i], out, e);
	return rc;
}

static int add_copy(struct writer *w, const struct batch_item *item,
		    struct err *e)
{
	bson_t *document = bson_new();
	int rc = build_result(w, item, document, e);

	append_spares(w, item, document);
	rc = rc ? rc : check_size(document, e);
	if (rc)
		bson_destroy(document);
	else
		add_statement(w, PHASE_INSERT, item, document);
	return rc;
}

/* The path up to the first element that is not an embedded document. $set would
 * fail below a null, and create a document in place of an array. */
static char *new_written_path(struct bytes document, const char *path)
{
	char *part = bson_strdup(path);
	bson_iter_t it;
	bson_t view;

	for (char *dot = strchr(part, '.'); dot; dot = strchr(dot + 1, '.')) {
		*dot = 0;
		if (!element_view(document, &view) ||
		    !element_find(&view, part, &it) ||
		    !BSON_ITER_HOLDS_DOCUMENT(&it))
			break;
		*dot = '.';
	}
	return part;
}

static int add_changed_fields(struct writer *w, const struct batch_item *item,
			      struct err *e)
{
	const struct mongodb_mapping *m = w->mapping;
	bson_t set = BSON_INITIALIZER, unset = BSON_INITIALIZER;
	bson_t result = BSON_INITIALIZER;
	bson_iter_t value, it;
	int rc = build_result(w, item, &result, e);

	for (size_t i = m->n_keys; rc == 0 && i < m->n_fields; i++) {
		if (!is_changed(w, item, i))
			continue;
		char *path = new_written_path(item->base.document,
					      m->fields[i].path);

		if (!element_find(&result, path, &value))
			BSON_APPEND_UTF8(&unset, m->fields[i].path, "");
		else if (!bson_iter_init_find(&it, &set, path))
			(void)bson_append_iter(&set, path, -1, &value);
		bson_free(path);
	}
	bson_destroy(&result);
	if (rc == 0)
		append_spares(w, item, &set);
	rc = rc ? rc : check_size(&set, e);
	if (rc == 0 && (!bson_empty(&set) || !bson_empty(&unset)))
		add_update(w, PHASE_UPDATE, item,
			   BCON_NEW("$set", BCON_DOCUMENT(&set), "$unset",
				    BCON_DOCUMENT(&unset)));
	bson_destroy(&set);
	bson_destroy(&unset);
	return rc;
}

/* -- documents that exchange unique values --------------------------------- */
static bool changes_unique(const struct writer *w,
			   const struct batch_item *item, size_t i)
{
	return w->target->is_unique[i] && item->values && item->base.values &&
	       !w->mapping->whole && is_changed(w, item, i);
}

static void name_value(size_t field, const struct value *v,
		       struct value_buf *out)
{
	out->len = 0;
	value_buf_varint(out, field);
	if (value_is_told(v))
		value_write(out, v);
}

static void list_wanted(struct writer *w, const struct batch_collection *c)
{
	struct value_buf name = {0};

	for (size_t i = w->mapping->n_keys; i < w->mapping->n_fields; i++)
		for (const struct batch_item *item = c->first;
		     item && w->target->is_unique[i]; item = item->next) {
			if (!changes_unique(w, item, i))
				continue;
			w->wanted = w->wanted ? w->wanted : map_new();
			name_value(i, &item->values[i], &name);
			map_put(w->wanted, value_buf_view(&name),
				(struct bytes){0});
		}
	value_buf_free(&name);
}

/* It has the type of the stored value where it can, for a validator's sake. */
static void append_temporary(const struct batch_item *item, const char *path,
			     size_t serial, bson_t *out)
{
	bson_iter_t it;
	bson_oid_t oid;
	bson_t base;
	char text[2 * sizeof oid + 1];
	const bson_type_t type = element_view(item->base.document, &base) &&
						 element_find(&base, path, &it)
					 ? bson_iter_type(&it)
					 : BSON_TYPE_OID;

	bson_oid_init(&oid, NULL);
	bson_oid_to_string(&oid, text);
	if (type == BSON_TYPE_UTF8)
		BSON_APPEND_UTF8(out, path, text);
	else if (type == BSON_TYPE_INT32)
		BSON_APPEND_INT32(out, path, INT32_MAX - 1 - (int32_t)serial);
	else if (type == BSON_TYPE_INT64)
		BSON_APPEND_INT64(out, path, INT64_MAX - 1 - (int64_t)serial);
	else
		BSON_APPEND_OID(out, path, &oid);
}

/* Only fields that the update replaces get one, so that none survives. */
static void add_temporary_values(struct writer *w,
				 const struct batch_item *item)
{
	bson_t set = BSON_INITIALIZER;
	struct value_buf name = {0};
	struct bytes unused;

	for (size_t i = w->mapping->n_keys; i < w->mapping->n_fields; i++) {
		if (!changes_unique(w, item, i))
			continue;
		name_value(i, &item->base.values[i], &name);
		if (map_get(w->wanted, value_buf_view(&name), &unused))
			append_temporary(item, w->mapping->fields[i].path,
					 w->phases[PHASE_TEMPORARY].n, &set);
	}
	if (!bson_empty(&set))
		add_update(w, PHASE_TEMPORARY, item,
			   BCON_NEW("$set", BCON_DOCUMENT(&set)));
	bson_destroy(&set);
	value_buf_free(&name);
}

/* -- one item -------------------------------------------------------------- */
/* MongoDB does not lock a document that a write leaves as it is. An application
 * could then change it before this transaction commits, and the change stream
 * would show that change as overwritten although it is not. So a collection
 * that is captured gets a real write, which the transaction undoes again. */
static void add_lock(struct writer *w, const struct batch_item *item)
{
	add_update(w, PHASE_LOCK, item,
		   BCON_NEW("$set", "{", MONGODB_LOCK_FIELD, BCON_BOOL(true),
			    "}"));
	add_update(w, PHASE_LOCK, item,
		   BCON_NEW("$unset", "{", MONGODB_LOCK_FIELD, "", "}"));
}

static int add_item(struct writer *w, const struct batch_item *item,
		    struct err *e)
{
	const struct mongodb_mapping *m = w->mapping;
	bool is_in_place = item->values && item->stored.values &&
			   item->base.values == item->stored.values;
	const bool is_equal =
		is_in_place &&
		mongodb_batch_is_equal(m, item->stored.values, item->values);

	if (is_equal && m->table->is_two_way) {
		/* Deleting and inserting it locks it, too. */
		if (w->attempt->avoids_lock_field && w->target->has_validator)
			is_in_place = false;
		else
			add_lock(w, item);
	}
	if (item->stored.values && !is_in_place)
		add_delete(w, item);
	if (!item->values)
		return 0;
	if (m->whole && is_in_place)
		return is_equal ? 0 : add_document(w, PHASE_UPDATE, item, e);
	if (m->whole || !item->base.values)
		return add_document(w, PHASE_INSERT, item, e);
	if (!is_in_place)
		return add_copy(w, item, e);
	if (w->wanted)
		add_temporary_values(w, item);
	return add_changed_fields(w, item, e);
}

/* -- errors ---------------------------------------------------------------- */
/* The server's reason for a validation failure is a document. */
static void describe_failure(const bson_t *failure, char *text, size_t cap)
{
	bson_iter_t it;
	bson_t details;
	char *json = element_find(failure, "errInfo.details", &it) &&
				     element_document(&it, &details)
			     ? bson_as_relaxed_extended_json(&details, NULL)
			     : NULL;

	(void)snprintf(text, cap, "%s%s%s",
		       element_find(failure, "errmsg", &it) ? element_text(&it)
							    : "",
		       json ? ": " : "", json ? json : "");
	bson_free(json);
	/* A cut must not leave a part of a character. */
	for (size_t n = strlen(text); n && !bson_utf8_validate(text, n, false);)
		text[--n] = 0;
}

static int64_t failure_number(const bson_t *failure, const char *name)
{
	bson_iter_t it;

	return element_find(failure, name, &it) ? bson_iter_as_int64(&it) : -1;
}

/* 0 if the failure is the statement's own, and otherwise the error. */
static int classify_failure(struct mongodb_client *c, const bson_t *failure,
			    struct err *e)
{
	bson_error_t error = {
		.domain = MONGOC_ERROR_SERVER,
		.code = (uint32_t)failure_number(failure, "code")};

	describe_failure(failure, error.message, sizeof error.message);
	const int rc = mongodb_error(c, &error, e);

	return rc == ERR_DATA || (rc == ERR_SYSTEM &&
				  !mongodb_is_transaction_limit(error.code) &&
				  error.code != OUT_OF_DISK_SPACE)
		       ? 0
		       : rc;
}

static bson_t *new_duplicate_filter(const bson_t *failure)
{
	bson_iter_t it, field;

	if (!element_find(failure, "keyValue", &it) ||
	    !BSON_ITER_HOLDS_DOCUMENT(&it) || !bson_iter_recurse(&it, &field))
		return NULL;
	bson_t *filter = bson_new();

	while (bson_iter_next(&field)) {
		bson_t equal = BSON_INITIALIZER;

		(void)bson_append_iter(&equal, "$eq", -1, &field);
		BSON_APPEND_DOCUMENT(filter, bson_iter_key(&field), &equal);
		bson_destroy(&equal);
	}
	return filter;
}

static int take_failure(struct writer *w, enum phase phase,
			const struct batch_item *item, const bson_t *failure)
{
	struct batch_attempt *a = w->attempt;
	const int64_t code = failure_number(failure, "code");
	char text[CONNECTOR_TEXT_MAX];

	if (!a->group->has_begun) {
		bool *remedy = phase == PHASE_LOCK ? &a->avoids_lock_field
			       : phase == PHASE_TEMPORARY
				       ? &a->avoids_temporary_values
			       : item->n_rows > 1 ? &a->is_stepwise
						  : NULL;

		if (remedy && !*remedy) {
			*remedy = true;
			return BATCH_RETRY;
		}
	}
	describe_failure(failure, text, sizeof text);
	/* The index or the validator may be newer than the handle. */
	mongodb_batch_reject(a, item->last_row, text)->is_remembered =
		code == MONGODB_DUPLICATE_KEY || phase == PHASE_LOCK;
	if (code == MONGODB_DUPLICATE_KEY)
		a->duplicate = new_duplicate_filter(failure);
	return BATCH_RETRY;
}

/* -- sending --------------------------------------------------------------- */
static bson_t *new_command(const struct writer *w, enum phase phase,
			   size_t *next)
{
	const bool is_insert = phase == PHASE_INSERT;
	const char *verb = phase == PHASE_DELETE ? "delete"
			   : is_insert           ? "insert"
						 : "update";
	const char *list = phase == PHASE_DELETE ? "deletes"
			   : is_insert           ? "documents"
						 : "updates";
	bson_t *command =
		BCON_NEW(verb, BCON_UTF8(w->mapping->table->side->table));
	bson_t array;

	bson_append_array_begin(command, list, -1, &array);
	for (unsigned n = 0; *next < w->phases[phase].n; n++, ++*next) {
		const bson_t *body = w->phases[phase].list[*next].body;

		if (n && array.len + body->len > COMMAND_BYTES)
			break;
		bson_append_document(&array, ELEMENT_INDEX(n), -1, body);
	}
	bson_append_array_end(command, &array);
	return command;
}

static bool find_failure(const bson_t *reply, bson_t *out)
{
	bson_iter_t it;

	return element_find(reply, "writeErrors.0", &it) &&
	       element_document(&it, out);
}

static int send_phase(struct writer *w, enum phase phase, struct err *e)
{
	struct mongodb_client *c = &w->attempt->handle->client;
	int rc = 0;

	for (size_t next = 0; rc == 0 && next < w->phases[phase].n;) {
		const size_t first = next;
		bson_t reply, failure;
		bson_t *command = new_command(w, phase, &next);

		w->attempt->handle->sent_bytes += command->len;
		rc = mongodb_command(c, command, &reply, e);
		if (rc == 0 && find_failure(&reply, &failure)) {
			const size_t i =
				(size_t)failure_number(&failure, "index");

			rc = i < next - first
				     ? classify_failure(c, &failure, e)
				     : err_set(e, ERR_CORRUPT,
					       "MongoDB reported an error for a statement that was not sent");
			if (rc == 0)
				rc = take_failure(
					w, phase,
					w->phases[phase].list[first + i].item,
					&failure);
		}
		bson_destroy(&reply);
	}
	return rc;
}

static int add_items(struct writer *w, const struct batch_collection *c)
{
	struct batch_attempt *a = w->attempt;
	int rc = 0;

	for (const struct batch_item *item = c->first; item;
	     item = item->next) {
		struct err why = {0};

		if (!item->n_rows || add_item(w, item, &why) == 0)
			continue;
		if (item->n_rows > 1 && !a->is_stepwise) {
			a->is_stepwise = true;
			return BATCH_RETRY;
		}
		mongodb_batch_reject(a, item->last_row, why.text);
		rc = BATCH_RETRY;
	}
	return rc;
}

int mongodb_batch_write(struct mongodb_batch *b,
			const struct batch_collection *c, struct err *e)
{
	struct writer w = {.attempt = b->attempt,
			   .target = c->target,
			   .mapping = c->target->mapping};

	if (!b->attempt->avoids_temporary_values)
		list_wanted(&w, c);
	int rc = add_items(&w, c);

	for (int phase = 0; phase < PHASE__N; phase++) {
		rc = rc ? rc : send_phase(&w, (enum phase)phase, e);
		for (size_t i = 0; i < w.phases[phase].n; i++)
			bson_destroy(w.phases[phase].list[i].body);
		free(w.phases[phase].list);
	}
	map_free(w.wanted);
	return rc < 0 ? err_about(e, rc, w.mapping->table->side->table, NULL)
		      : rc;
}

int mongodb_batch_delete(struct batch_attempt *a, size_t row, bson_t *filter,
			 struct err *e)
{
	const char *collection = a->group->rows[row].table->side->table;
	struct mongodb_client *c = &a->handle->client;
	char text[CONNECTOR_TEXT_MAX];
	bson_t reply, failure;
	int rc = mongodb_long_command(c,
				      BCON_NEW("delete", BCON_UTF8(collection),
					       "deletes", "[", "{", "q",
					       BCON_DOCUMENT(filter), "limit",
					       BCON_INT32(0), "}", "]"),
				      &reply, e);

	if (rc == 0 && find_failure(&reply, &failure)) {
		rc = classify_failure(c, &failure, e);
		if (rc == 0) {
			describe_failure(&failure, text, sizeof text);
			mongodb_batch_reject(a, row, text);
			rc = ERR_DATA;
		}
	}
	bson_destroy(&reply);
	bson_destroy(filter);
	return rc;
}
