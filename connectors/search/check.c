/* The checks of a plan. They write nothing. */
#include <stdio.h>

#include "connectors/search/index.h"
#include "connectors/search/search.h"
#include "connectors/search/state.h"
#include "proto/definition.pb-c.h"

struct checking {
	const struct connector_target *target;
	struct search_client *client;
	struct search_server server;
	struct connector_findings *out;
};

#define ANY_TEXT " text keyword wildcard match_only_text search_as_you_type "
#define ANY_FLOAT " double float half_float scaled_float "
#define ANY_DATE " date date_nanos "

/* The field types that can index every ordinary value of a column. */
static const char *const fitting_types[VALUE__N] = {
	[VALUE_BOOL] = " boolean " ANY_TEXT,
	[VALUE_INT64] =
		" long unsigned_long integer short byte " ANY_FLOAT ANY_DATE
			ANY_TEXT,
	[VALUE_UINT64] = " unsigned_long " ANY_FLOAT ANY_TEXT,
	[VALUE_DECIMAL] = ANY_FLOAT ANY_TEXT,
	[VALUE_F32] = ANY_FLOAT ANY_TEXT,
	[VALUE_F64] = ANY_FLOAT ANY_TEXT,
	[VALUE_TEXT] = " completion semantic_text " ANY_TEXT,
	[VALUE_BYTES] = " binary " ANY_TEXT,
	[VALUE_DATE] = ANY_DATE ANY_TEXT,
	[VALUE_DATETIME] = ANY_DATE ANY_TEXT,
	[VALUE_TIMESTAMP] = ANY_DATE ANY_TEXT,
	[VALUE_UUID] = ANY_TEXT,
	[VALUE_ENUM] = ANY_TEXT,
};

static const char *const metadata_fields[] = {
	"_id",          "_index",
	"_source",      "_routing",
	"_version",     "_seq_no",
	"_ignored",     "_primary_term",
	"_field_names", "_type",
	"_tier",        "_nested_path",
	"_doc_count",   "_data_stream_timestamp"};

/* -- the definition -------------------------------------------------------- */
static bool is_field_name(const struct search_column *c)
{
	for (size_t i = 0; i < sizeof metadata_fields / sizeof *metadata_fields;
	     i++)
		if (strcmp(c->name, metadata_fields[i]) == 0)
			return c->form == SEARCH_FORM_ID;
	return c->name[0] != '.' && c->name[strlen(c->name) - 1] != '.' &&
	       !strstr(c->name, "..") && c->name[strspn(c->name, " ")];
}

/* The server stores the field a.b in an object a, which leaves no room for a
 * column a. */
static void check_dotted_name(const struct search_table *t, const char *name,
			      struct connector_findings *out)
{
	for (size_t i = 0; strchr(name, '.') && i < t->n_columns; i++) {
		const char *other = t->columns[i].name;
		const size_t len = strlen(other);

		if (strncmp(name, other, len) == 0 && name[len] == '.')
			connector_find(
				out, true, t->of->side->table, NULL,
				"columns \"%s\" and \"%s\" cannot both be fields, because a dot denotes an object; "
				"rename one, or leave it out with `fields`",
				other, name);
	}
}

static void check_definition(const struct search_table *t,
			     struct connector_findings *out)
{
	const char *table = t->of->side->table;

	if (t->of->side->n_constants)
		connector_find(
			out, true, table, NULL,
			"an index cannot be shared through constant columns; "
			"give each table its own index");
	for (size_t i = 0; i < t->n_columns; i++)
		check_dotted_name(t, t->columns[i].name, out);
	for (size_t i = 0; i < t->n_columns; i++)
		if (!is_field_name(&t->columns[i]))
			connector_find(
				out, true, table, NULL,
				"column \"%s\" has a name that is not allowed for a field; "
				"rename it, or leave it out with `fields`",
				t->columns[i].name);
}

static void check_index_is_unique(const struct search_table *tables, size_t i,
				  const char *state_index,
				  struct connector_findings *out)
{
	const struct search_table *t = &tables[i];

	if (strcmp(t->index, state_index) == 0)
		connector_find(out, true, t->of->side->table, NULL,
			       "index %s holds Synod's checkpoints; "
			       "change the option index or state_index",
			       t->index);
	for (size_t j = 0; j < i; j++)
		if (tables[j].index && strcmp(tables[j].index, t->index) == 0 &&
		    strcmp(tables[j].of->table->name, t->of->table->name) != 0)
			connector_find(
				out, true, t->of->side->table, NULL,
				"table %s is written to index %s too; "
				"add {schema} and {table} to the option index, or rename one table on this connection",
				tables[j].of->table->name, t->index);
}

/* -- an existing index ----------------------------------------------------- */
static void check_field(const struct search_table *t,
			const struct search_index *index,
			const struct search_column *c,
			struct connector_findings *out)
{
	const struct bytes field = search_index_field(index, c);
	const struct bytes dynamic =
		search_json_get(index->mappings, "dynamic");
	char type[SEARCH_ERROR_TYPE_BYTES], word[sizeof type + 2];

	if (c->form == SEARCH_FORM_ID)
		return;
	if (!field.len && search_json_is(dynamic, "strict"))
		connector_find(
			out, true, t->of->side->table, NULL,
			"index %s has a strict mapping without the field %s; "
			"add the field, or leave the column out with `fields`",
			t->index, c->name);
	search_json_text(search_json_get(field, "type"), type, sizeof type);
	(void)snprintf(word, sizeof word, " %s ", type[0] ? type : "object");
	if (field.len && fitting_types[c->type] &&
	    !strstr(fitting_types[c->type], word))
		connector_find(
			out, false, t->of->side->table, NULL,
			"column %s has type %s, "
			"but index %s maps it as%sand a row whose value does not fit becomes a dead letter",
			c->name, value_type_name(c->type), t->index, word);
}

static void check_mapping(const struct search_table *t,
			  const struct search_index *index,
			  struct connector_findings *out)
{
	static const char *const pipelines[] = {"index.default_pipeline",
						"index.final_pipeline"};

	for (size_t i = 0; i < t->n_columns; i++)
		check_field(t, index, &t->columns[i], out);
	for (size_t i = 0; i < sizeof pipelines / sizeof *pipelines; i++) {
		const struct bytes name =
			search_json_get(index->settings, pipelines[i]);

		if (name.len && !search_json_is(name, "_none"))
			connector_find(
				out, false, t->of->side->table, NULL,
				"index %s has an ingest pipeline (%s); "
				"verification reports the columns that it changes as different",
				t->index, pipelines[i]);
	}
}

static int check_documents(struct checking *k, const struct search_table *t,
			   struct err *e)
{
	struct search_request r = {
		.method = "GET", .index = t->index, .endpoint = "_count"};

	if (search_client_call(k->client, &r, e))
		return e->code;
	if (!search_json_number(search_json_get(r.response, "count")))
		return 0;
	connector_find(
		k->out, false, t->of->side->table, NULL,
		"index %s already has documents; "
		"those whose ID is a key of the table are overwritten, and the others remain; "
		"if they have other IDs, use a new index, or searches find each row twice",
		t->index);
	connector_find_label(k->out, FINDING_FIRST);
	r.method = "POST";
	r.body = bytes_of_text(
		"{\"query\":{\"exists\":{\"field\":\"_routing\"}}}");
	if (search_client_call(k->client, &r, e))
		return e->code;
	if (search_json_number(search_json_get(r.response, "count")))
		connector_find(k->out, true, t->of->side->table, NULL,
			       SEARCH_HAS_ROUTING, t->index);
	return 0;
}

/* Turns an error about one index into a finding. Returns any other error. */
static int report_problem(struct checking *k, const char *table,
			  const struct err *why, struct err *e)
{
	if (why->code != ERR_PERMISSION && why->code != ERR_SCHEMA &&
	    why->code != ERR_INVALID && why->code != ERR_BUSY)
		return err_copy(e, why);
	connector_find(k->out, why->code != ERR_BUSY, table,
		       why->code == ERR_PERMISSION
			       ? search_account(k->target, k->out->arena)
			       : NULL,
		       "%s", why->text);
	return 0;
}

static int check_index(struct checking *k, struct search_table *t,
		       struct err *e)
{
	struct search_index index;
	struct err why = {0};
	int rc = search_index_describe(k->client, t, &index, &why);

	if (rc == 0 && index.exists) {
		check_mapping(t, &index, k->out);
		rc = check_documents(k, t, &why);
	}
	return rc ? report_problem(k, t->of->side->table, &why, e) : 0;
}

/* -- privileges ------------------------------------------------------------ */
/* Only Elasticsearch can be asked, and only if its security is enabled. */
static void check_privileges(struct checking *k, const char *index,
			     const char *table)
{
	struct value_buf body = {0};

	if (k->server.is_opensearch)
		return;
	search_put(&body, "{\"index\":[{\"privileges\":[\"read\",\"write\","
			  "\"manage\"],\"names\":[");
	search_put_string(&body, index);
	if (table) {
		search_put(&body, ",");
		search_put_string(&body, index);
		body.len--;
		search_put(&body, SEARCH_ALIAS_SUFFIX "\"");
	}
	search_put(&body, "]}]}");
	struct search_request r = {.method = "POST",
				   .endpoint = "_security/user/_has_privileges",
				   .body = value_buf_view(&body)};

	if (search_client_call(k->client, &r, &(struct err){0}) == 0 &&
	    search_json_is(search_json_get(r.response, "has_all_requested"),
			   "false"))
		connector_find(k->out, true, table,
			       search_account(k->target, k->out->arena),
			       "the account lacks one of the privileges read, "
			       "write and manage on the indexes %s*",
			       index);
	value_buf_free(&body);
}

static int check_state_index(struct checking *k, struct err *e)
{
	struct search_state state;
	struct err why = {0};

	/* No task has the ID 0, so this only tests the access. */
	if (search_state_init(&state, k->client, k->target, 0, &why) ||
	    search_state_check(&state, &why) < 0)
		return report_problem(k, NULL, &why, e);
	check_privileges(k, state.index, NULL);
	return 0;
}

static int check_tables(struct checking *k,
			const struct connector_table *tables, size_t n,
			struct err *e)
{
	const char *state_index =
		option_find(&(struct option_source){k->target, search_options},
			    "state_index");
	struct search_table *list = arena_zero(k->out->arena, n, sizeof *list);
	struct err why = {0};

	for (size_t i = 0; i < n; i++) {
		const char *table = tables[i].side->table;

		if (search_table_init(&list[i], k->target, &tables[i],
				      k->out->arena, &why)) {
			connector_find(k->out, true, table, NULL, "%s",
				       why.text);
			continue;
		}
		check_definition(&list[i], k->out);
		check_index_is_unique(list, i, state_index, k->out);
		if (tables[i].side->is_target)
			check_privileges(k, list[i].index, table);
		if (check_index(k, &list[i], e))
			return e->code;
	}
	return 0;
}

/* As in shadow mode, which stores no checkpoint. */
static bool is_only_read(const struct connector_table *tables, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (tables[i].side->is_target)
			return false;
	return n > 0;
}

int search_check(const struct connector_target *t,
		 const struct connector_table *tables, size_t n,
		 struct connector_findings *out, struct err *e)
{
	struct checking k = {.target = t, .out = out};
	int rc = search_client_open(t, &k.client, e);

	if (rc == 0)
		rc = search_client_connect(k.client, &k.server, e);
	if (rc == 0 && !is_only_read(tables, n))
		rc = check_state_index(&k, e);
	if (rc == 0)
		rc = check_tables(&k, tables, n, e);
	search_client_close(k.client);
	if (rc)
		return rc;
	connector_find(
		out, false, NULL, NULL,
		"each row is one document, versioned by its position in the change log; "
		"missing indexes and fields are created, and existing mappings are kept");
	connector_find_label(out, FINDING_NOTE);
	return 0;
}
