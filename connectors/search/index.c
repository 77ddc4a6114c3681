#include "connectors/search/index.h"

#include <stdio.h>

#include "base/digest.h"
#include "proto/definition.pb-c.h"

enum {
	GC_DELETES_DEFAULT_US = 60 * 1000 * 1000,
	/* The server waits up to 30 s for the other nodes. */
	CLUSTER_CHANGE_MS = 40 * 1000,
};

/* With ignore_malformed, NaN, infinity and years BC stay in _source although
 * they cannot be indexed. ignore_above does the same for a keyword that could
 * exceed Lucene's limit of 32,766 bytes. */
#define LENIENT(type) "{\"type\":\"" type "\",\"ignore_malformed\":true}"
#define KEYWORD "{\"type\":\"keyword\",\"ignore_above\":8191}"
/* SQLite's dates are text, usually with a space in place of the T. */
#define SQLITE_DATE                                                    \
	"{\"type\":\"date\",\"ignore_malformed\":true,\"format\":\""   \
	"strict_date_optional_time||uuuu-MM-dd HH:mm[:ss][.SSSSSSSSS]" \
	"[.SSSSSSS][.SSSSSS][.SSS][XXX]\"}"

/* Begins the names of Synod's dynamic templates. */
#define TEMPLATE_PREFIX "synod:"

static const char *const field_mappings[VALUE__N] = {
	[VALUE_BOOL] = "{\"type\":\"boolean\"}",
	[VALUE_INT64] = LENIENT("long"),
	[VALUE_UINT64] = LENIENT("unsigned_long"),
	[VALUE_DECIMAL] = LENIENT("double"),
	[VALUE_F32] = LENIENT("float"),
	[VALUE_F64] = LENIENT("double"),
	[VALUE_TEXT] = ("{\"type\":\"text\",\"fields\":{\"keyword\":{\"type\":"
			"\"keyword\",\"ignore_above\":256}}}"),
	[VALUE_BYTES] = "{\"type\":\"binary\"}",
	[VALUE_DATE] = LENIENT("date"),
	[VALUE_TIME] = KEYWORD,
	[VALUE_DATETIME] = LENIENT("date"),
	[VALUE_TIMESTAMP] = LENIENT("date"),
	[VALUE_INTERVAL] = KEYWORD,
	[VALUE_UUID] = KEYWORD,
	[VALUE_JSON] = "{\"type\":\"object\",\"enabled\":false}",
	[VALUE_ENUM] = KEYWORD,
	[VALUE_BIT] = KEYWORD,
	[VALUE_NATIVE] = KEYWORD,
};

/* -- describing ------------------------------------------------------------ */
/* The server stores the field a.b as the field b of an object a. */
struct bytes search_index_field(const struct search_index *index,
				const struct search_column *column)
{
	struct bytes field = index->mappings;

	for (const char *at = column->name; *at; at += *at == '.') {
		const size_t len = strcspn(at, ".");
		char part[SEARCH_NAME_BYTES];

		(void)snprintf(part, sizeof part, "%.*s", (int)len, at);
		field = SEARCH_JSON_AT(field, "properties", part);
		at += len;
	}
	return field;
}

static const char *find_obstacle(struct bytes description, const char *name,
				 const struct search_index *index)
{
	const struct bytes source = search_json_get(index->mappings, "_source");
	const struct bytes durability =
		search_json_get(index->settings, "index.translog.durability");

	if (search_json_get(description, "data_stream").len)
		return "is a data stream, which cannot update documents; "
		       "set the option index to a regular index";
	if (search_json_is(durability, "async") ||
	    search_json_is(durability, "ASYNC"))
		return "acknowledges writes before they are on disk, so a crash could lose them; "
		       "set its index.translog.durability to request";
	if (search_json_is(
		    SEARCH_JSON_AT(index->mappings, "_routing", "required"),
		    "true"))
		return "requires a routing value, which Synod does not send; "
		       "use an index without _routing.required";
	if (SEARCH_JSON_AT(description, "aliases", name, "index_routing").len ||
	    SEARCH_JSON_AT(description, "aliases", name, "search_routing").len)
		return "is an alias with a routing value, which can hide documents from Synod; "
		       "use an alias without routing";
	if (search_json_is(search_json_get(source, "enabled"), "false") ||
	    search_json_get(source, "includes").len ||
	    search_json_get(source, "excludes").len ||
	    search_json_is(search_json_get(source, "mode"), "synthetic") ||
	    search_json_is(search_json_get(index->settings,
					   "index.mapping.source.mode"),
			   "synthetic"))
		return "does not store whole documents in _source, which updates and verification need; "
		       "use an index with the default _source";
	return NULL;
}

static void read_settings(struct search_index *index)
{
	const struct bytes uuid =
		search_json_get(index->settings, "index.uuid");
	const struct bytes history =
		search_json_get(index->settings, "index.history.uuid");
	char duration[SEARCH_VERSION_BYTES];

	index->identity = digest64_seed(history.data, history.len,
					digest64(uuid.data, uuid.len));
	search_json_text(search_json_get(index->settings, "index.gc_deletes"),
			 duration, sizeof duration);
	if (!option_duration(duration, &index->gc_deletes_us))
		index->gc_deletes_us = duration[0] ? 0 : GC_DELETES_DEFAULT_US;
}

static bool mentions(struct bytes json, const char *text)
{
	return json.len && memmem(json.data, json.len, text, strlen(text));
}

static void find_flat_columns(const struct search_index *index,
			      struct search_table *t)
{
	for (size_t i = 0; i < t->n_columns; i++) {
		struct search_column *c = &t->columns[i];

		if (c->type != VALUE_JSON)
			continue;
		const struct bytes field = search_index_field(index, c);
		const struct bytes type = search_json_get(field, "type");

		c->is_flat = search_json_is(type, "flattened") ||
			     search_json_is(type, "flat_object");
		c->keeps_wrappers = c->is_flat ||
				    mentions(field, "\"$date\"") ||
				    mentions(field, "\"$oid\"") ||
				    mentions(field, "\"$number");
	}
}

static int read_description(const struct search_request *r,
			    struct search_table *t, struct search_index *index,
			    struct err *e)
{
	struct json_walk w = search_json_walk(r->response);

	if (!w.is_object || !json_walk_next(&w))
		return search_report_malformed(r, e);
	const struct bytes description = w.value;
	const bool is_alias = !search_json_is(w.name, t->index);

	index->exists = true;
	index->mappings = search_json_get(description, "mappings");
	index->settings = search_json_get(description, "settings");
	(void)snprintf(index->alias, sizeof index->alias, "%s%s", t->index,
		       is_alias ? "" : SEARCH_ALIAS_SUFFIX);
	index->has_alias =
		is_alias ||
		SEARCH_JSON_AT(description, "aliases", index->alias).len;
	read_settings(index);
	find_flat_columns(index, t);
	const char *obstacle = find_obstacle(description, t->index, index);

	if (!obstacle && json_walk_next(&w))
		obstacle =
			"is an alias of several indexes, so an update could miss its document; "
			"point the alias to one index";
	return obstacle ? err_set_about(e, ERR_SCHEMA, t->of->side->table, NULL,
					"index %.100s %s", t->index, obstacle)
			: 0;
}

int search_index_describe(struct search_client *c, struct search_table *t,
			  struct search_index *out, struct err *e)
{
	static const struct sigv4_pair query[] = {{"flat_settings", "true"},
						  {NULL, NULL}};
	struct search_request r = {
		.method = "GET", .index = t->index, .query = query};
	struct search_index index = {.gc_deletes_us = GC_DELETES_DEFAULT_US};
	struct search_result result;
	int rc = search_client_send(c, &r, e);

	if (rc == 0 && r.status == 200) {
		rc = read_description(&r, t, &index, e);
	} else if (rc == 0) {
		search_decode_error(r.status, r.response, &result);
		if (result.outcome != SEARCH_NO_INDEX)
			rc = search_report(&result, t->index, e);
	}
	if (rc == 0)
		*out = index;
	return rc;
}

/* -- changing -------------------------------------------------------------- */
int search_index_create(struct search_client *c, const char *name,
			struct bytes body, struct err *e)
{
	struct search_request r = {.method = "PUT",
				   .index = name,
				   .body = body,
				   .silence_ms = CLUSTER_CHANGE_MS};
	struct search_result result;
	const int rc = search_client_send(c, &r, e);

	if (rc || r.status == 200)
		return rc;
	search_decode_error(r.status, r.response, &result);
	return strcmp(result.type, "resource_already_exists_exception") == 0
		       ? 0
		       : search_report(&result, name, e);
}

static void put_field_mapping(const struct search_server *server,
			      const struct search_column *c,
			      struct value_buf *body)
{
	const enum value_type type = c->indexed_as;

	search_put_string(body, c->name);
	search_put(body, ":");
	if (c->form == SEARCH_FORM_UNTYPED && type == VALUE_DATETIME) {
		search_put(body, SQLITE_DATE);
		return;
	}
	if (type != VALUE_JSON || !server->flat_type) {
		search_put(body, field_mappings[type]);
		return;
	}
	search_put(body, "{\"type\":");
	search_put_string(body, server->flat_type);
	search_put(body,
		   server->is_opensearch ? "}" : ",\"ignore_above\":4096}");
}

/* A dropped column's values are stored, but not indexed. `n` counts the fields
 * in the body. */
static void put_spare_fields(struct name_list spares,
			     const struct search_index *index, size_t *n,
			     struct value_buf *body)
{
	for (size_t i = 0; i < spares.n; i++) {
		const struct search_column c = {.name = spares.names[i],
						.indexed_as = VALUE_JSON};

		if (search_index_field(index, &c).len)
			continue;
		search_put(body, (*n)++ ? "," : "");
		put_field_mapping(&(struct search_server){0}, &c, body);
	}
}

/* A field that begins with a whole number may get fractions later, so it is a
 * double. Its subfield finds integers above 2^53 exactly. */
static void put_templates(const struct search_column *c, struct value_buf *list)
{
	static const char *const types[][2] = {
		{"long", "{\"type\":\"double\",\"ignore_malformed\":true,"
			 "\"fields\":{\"long\":" LENIENT("long") "}}"},
		{"double", LENIENT("double")},
		{"date", LENIENT("date")}};
	char text[2 * SEARCH_NAME_BYTES];

	for (size_t i = 0; i < 2 * (sizeof types / sizeof *types); i++) {
		const char *members = i % 2 ? ".*" : "";
		const char *const *type = types[i / 2];

		(void)snprintf(text, sizeof text, TEMPLATE_PREFIX "%s:%s%s",
			       type[0], c->name, members);
		search_put(list, list->len ? ",{" : "{");
		search_put_string(list, text);
		search_put(list, ":{\"path_match\":");
		(void)snprintf(text, sizeof text, "%s%s", c->name, members);
		search_put_string(list, text);
		search_put(list, ",\"match_mapping_type\":");
		search_put_string(list, type[0]);
		search_put(list, ",\"mapping\":");
		search_put(list, type[1]);
		search_put(list, "}}");
	}
}

static bool has_templates_for(struct bytes templates,
			      const struct search_column *c)
{
	char name[2 * SEARCH_NAME_BYTES];

	(void)snprintf(name, sizeof name, TEMPLATE_PREFIX "date:%s", c->name);
	for (struct json_walk w = search_json_walk(templates);
	     json_walk_next(&w);)
		if (search_json_get(w.value, name).len)
			return true;
	return false;
}

/* The request replaces all templates, so it repeats the existing ones, which
 * come first and take precedence. Returns whether any was missing. */
static bool put_missing_templates(const struct search_table *t,
				  const struct search_index *index,
				  struct value_buf *body)
{
	const struct bytes existing =
		search_json_get(index->mappings, "dynamic_templates");
	struct value_buf list = {0};

	for (size_t i = 0; i < t->n_columns; i++) {
		const struct search_column *c = &t->columns[i];

		if (c->is_searchable && !c->keeps_wrappers &&
		    !has_templates_for(existing, c))
			put_templates(c, &list);
	}
	if (!list.len)
		return false;
	search_put(body, ",\"dynamic_templates\":[");
	for (struct json_walk w = search_json_walk(existing);
	     json_walk_next(&w);) {
		value_buf_put(body, w.value.data, w.value.len);
		search_put(body, ",");
	}
	value_buf_put(body, list.data, list.len);
	search_put(body, "]");
	value_buf_free(&list);
	return true;
}

/* Returns whether the mapping needs a change. An owner who has restricted
 * dynamic mapping decides about new fields, and dynamic templates decide about
 * text. */
static bool put_missing_fields(const struct search_server *server,
			       const struct search_table *t,
			       const struct search_index *index,
			       struct value_buf *body)
{
	const struct bytes dynamic =
		search_json_get(index->mappings, "dynamic");
	struct json_walk templates = search_json_walk(
		search_json_get(index->mappings, "dynamic_templates"));
	const bool has_templates =
		json_walk_next(&templates) &&
		!mentions(templates.value, "\"" TEMPLATE_PREFIX);
	bool has_dynamic_text = false;
	size_t n = 0;

	if (dynamic.len && !search_json_is(dynamic, "true"))
		return false;
	search_put(body, "{\"properties\":{");
	for (size_t i = 0; i < t->n_columns; i++) {
		const struct search_column *c = &t->columns[i];

		if (c->form == SEARCH_FORM_ID || c->is_searchable ||
		    search_index_field(index, c).len)
			continue;
		if (has_templates && c->type == VALUE_TEXT) {
			has_dynamic_text = true;
			continue;
		}
		search_put(body, n++ ? "," : "");
		put_field_mapping(server, c, body);
	}
	for (size_t i = 0; i < t->kept.n; i++)
		put_spare_fields(t->kept.list[i].spares, index, &n, body);
	/* A first value such as 2026-01-31 would make a text column a date
	 * field, which rejects the other rows. */
	const bool guesses_dates =
		has_dynamic_text &&
		!search_json_get(index->mappings, "date_detection").len;

	search_put(body, guesses_dates ? "},\"date_detection\":false" : "}");
	n += put_missing_templates(t, index, body);
	search_put(body, "}");
	return n > 0 || guesses_dates;
}

static int add_alias(struct search_client *c, const struct search_table *t,
		     const struct search_index *index, struct err *e)
{
	char endpoint[sizeof "_alias/" + SEARCH_NAME_BYTES];

	(void)snprintf(endpoint, sizeof endpoint, "_alias/%s", index->alias);
	return search_client_call(
		c,
		&(struct search_request){
			.method = "PUT",
			.index = t->index,
			.endpoint = endpoint,
			.body = bytes_of_text("{\"is_hidden\":true}"),
			.silence_ms = CLUSTER_CHANGE_MS},
		e);
}

static int add_fields(struct search_client *c, const struct search_table *t,
		      struct bytes body, struct err *e)
{
	struct search_request r = {.method = "PUT",
				   .index = t->index,
				   .endpoint = "_mapping",
				   .body = body,
				   .silence_ms = CLUSTER_CHANGE_MS};
	struct search_result result;
	const int rc = search_client_send(c, &r, e);

	if (rc || r.status == 200)
		return rc;
	search_decode_error(r.status, r.response, &result);
	if (result.outcome != SEARCH_BAD_ROW)
		return search_report(&result, t->index, e);
	return err_set(
		e, ERR_DATA,
		"index %.80s rejected the table's fields: %s; "
		"correct its mapping or settings, then replay the dead letters",
		t->index, result.reason);
}

int search_index_complete(struct search_client *c,
			  const struct search_server *server,
			  struct search_table *t, struct search_index *index,
			  struct err *e)
{
	struct value_buf body = {0};
	const bool lacks_fields = put_missing_fields(server, t, index, &body);
	int rc = index->has_alias ? 0 : add_alias(c, t, index, e);

	if (rc == 0 && lacks_fields)
		rc = add_fields(c, t, value_buf_view(&body), e);
	value_buf_free(&body);
	if (rc || (!lacks_fields && index->has_alias))
		return rc;
	return search_index_describe(c, t, index, e);
}
