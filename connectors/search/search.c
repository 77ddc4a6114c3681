#include "connectors/search/search.h"

#include <stdio.h>

#include "connectors/common/aws/credentials.h"
#include "connectors/common/event/kind.h"
#include "connectors/interface/connector.h"
#include "connectors/search/state.h"
#include "connectors/search/table.h"

enum { LEVEL = 4, BATCH_ROWS_MAX = 10000, BATCH_KIB_MAX = 100 << 10 };

const struct connector_option search_options[] = {
	{.name = "url",
	 .doc = "URL of the cluster, as https://HOST:9200. "
		"Separate the URLs of several nodes with commas; "
		"the next one is used when one fails.",
	 .is_required = true,
	 .level = LEVEL},
	{.name = "user", .doc = "User name for basic authentication."},
	{.name = "password",
	 .doc = "Password of the user, as secret://NAME.",
	 .is_secret = true},
	{.name = "api_key",
	 .doc = "Encoded Elasticsearch API key, as secret://NAME.",
	 .is_secret = true},
	{.name = "region",
	 .doc = "AWS region of an Amazon OpenSearch Service domain."},
	{.name = "access_key",
	 .doc = "AWS access key ID that signs the requests, as secret://NAME.",
	 .is_secret = true},
	{.name = "secret_key",
	 .doc = "AWS secret access key, as secret://NAME.",
	 .is_secret = true},
	{.name = "session_token",
	 .doc = "AWS session token for temporary credentials, as secret://NAME.",
	 .is_secret = true},
	AWS_PROVIDER_OPTIONS,
	{.name = "ca",
	 .doc = "File with the certificate authority (CA) that signed the server's certificate. "
		"The default is the host's trust store.",
	 .is_path = true},
	{.name = "cert",
	 .doc = "File with a client certificate, in PEM format.",
	 .is_path = true},
	{.name = "key",
	 .doc = "File with the private key of the client certificate.",
	 .is_path = true},
	{.name = "index",
	 .doc = "Template for the name of a table's index or alias, "
		"with the placeholders {database}, {schema} and {table}.",
	 .preset = "{table}"},
	{.name = "state_index",
	 .doc = "Index in which Synod stores its checkpoints.",
	 .preset = "synod-state"},
	{.name = "batch_rows",
	 .doc = "Maximum number of documents in one bulk request.",
	 .preset = "2000",
	 .is_number = true,
	 .max = BATCH_ROWS_MAX},
	{.name = "batch_kib",
	 .doc = "Maximum size of one bulk request, in KiB. "
		"A larger document is sent alone.",
	 .preset = "5120",
	 .is_number = true,
	 .max = BATCH_KIB_MAX},
	{.name = NULL},
};

static const struct contract_row types[] = {
	{.type = VALUE_BOOL, .natives = "boolean"},
	{.type = VALUE_INT64, .natives = "long"},
	{.type = VALUE_UINT64, .natives = "unsigned_long"},
	{.type = VALUE_DECIMAL, .natives = "double"},
	{.type = VALUE_F32, .natives = "float"},
	{.type = VALUE_F64, .natives = "double"},
	{.type = VALUE_TEXT, .natives = "text"},
	{.type = VALUE_BYTES, .natives = "binary"},
	{.type = VALUE_DATE, .natives = "date"},
	{.type = VALUE_TIME, .natives = "keyword"},
	{.type = VALUE_DATETIME, .natives = "date"},
	{.type = VALUE_TIMESTAMP, .natives = "date"},
	{.type = VALUE_INTERVAL, .natives = "keyword"},
	{.type = VALUE_UUID, .natives = "keyword"},
	{.type = VALUE_JSON,
	 .natives = "flat_object|flattened",
	 .write = CONTRACT_CONDITION,
	 .condition =
		 "no duplicate keys, and within the server's limits for depth and length"},
	{.type = VALUE_ENUM, .natives = "keyword"},
	{.type = VALUE_BIT, .natives = "keyword"},
	{.type = VALUE_NATIVE, .natives = "keyword|long|double|boolean|text"},
};

static int search_test(const struct connector_target *t, char *text, size_t cap,
		       struct err *e)
{
	struct search_client *c = NULL;
	struct search_server server;
	int rc = search_client_open(t, &c, e);

	if (rc == 0)
		rc = search_client_connect(c, &server, e);
	if (rc == 0)
		(void)snprintf(text, cap, "%s %s",
			       server.is_opensearch ? "OpenSearch"
						    : "Elasticsearch",
			       server.version);
	search_client_close(c);
	return rc;
}

static int search_identify(const struct connector_target *t, char *text,
			   size_t cap, struct err *e)
{
	struct search_client *c = NULL;
	struct search_request r = {.method = "GET"};
	int rc = search_client_open(t, &c, e);

	rc = rc ? rc : search_client_call(c, &r, e);
	if (rc == 0)
		search_json_text(search_json_get(r.response, "cluster_uuid"),
				 text, cap);
	if (rc == 0 && !text[0])
		rc = search_report_malformed(&r, e);
	search_client_close(c);
	return rc;
}

static const char *search_destination(const struct connector_target *t,
				      const struct connector_table *table,
				      struct arena *arena)
{
	struct search_table out;
	struct err e = {0};

	return search_table_init(&out, t, table, arena, &e) ? NULL : out.index;
}

static int search_round_trip(const struct connector_target *t, int64_t *us,
			     struct err *e)
{
	struct search_client *c = NULL;
	struct search_server server;
	int rc = search_client_open(t, &c, e);

	*us = INT64_MAX;
	for (int i = 0; rc == 0 && i <= CONNECTOR_ROUND_TRIPS; i++) {
		const int64_t start_us = connector_now_us();

		rc = search_client_connect(c, &server, e);
		const int64_t took_us = connector_now_us() - start_us;

		if (took_us < *us)
			*us = took_us;
	}
	search_client_close(c);
	return rc;
}

/* The indexes and their documents belong to the user, and stay. */
static int search_forget(const struct connector_target *t, uint32_t task_id,
			 struct err *e)
{
	struct search_client *c = NULL;
	struct search_state state;
	int rc = search_client_open(t, &c, e);

	if (rc == 0)
		rc = search_state_init(&state, c, t, task_id, e);
	if (rc == 0)
		rc = search_state_delete(&state, e);
	search_client_close(c);
	return rc;
}

/* It asks for events because only they have positions that always increase, and
 * bring the source's table name. */
#define SEARCH_CONNECTOR(name)                                                \
	{                                                                     \
		.type = (name), .options = search_options,                    \
		.traits = {EVENT_TRAITS, .stores_checkpoint = true,           \
			   .replaces_rows = true},                            \
		.meters = {EVENT_METERS, [METER_REPEATS] = true,              \
			   [METER_THROTTLED] = true, [METER_DELETES] = true}, \
		.types = types, .n_types = sizeof types / sizeof *types,      \
		.test = search_test, .round_trip = search_round_trip,         \
		.account = search_account, .describe = event_describe,        \
		.describe_all = event_describe_all, .tables = event_tables,   \
		.refuses = event_refuses, .check = search_check,              \
		.forget = search_forget, .identify = search_identify,         \
		.destination = search_destination,                            \
		.apply = {.open = search_apply_open,                          \
			  .submit = search_apply_write,                       \
			  .references.list_dependencies = search_apply_refer, \
			  .monitor.checkpoint = search_apply_checkpoint,      \
			  .monitor.look = search_apply_look,                  \
			  .durability.flush = search_apply_flush,             \
			  .interrupt = search_apply_interrupt,                \
			  .close = search_apply_close},                       \
		.read = {.open = search_reader_open,                          \
			 .next = search_reader_next,                          \
			 .find = search_reader_find,                          \
			 .normalize = search_reader_normalize,                \
			 .estimate = search_reader_estimate,                  \
			 .interrupt = search_reader_interrupt,                \
			 .close = search_reader_close},                       \
	}

const struct connector connector_opensearch = SEARCH_CONNECTOR("opensearch");
const struct connector connector_elasticsearch =
	SEARCH_CONNECTOR("elasticsearch");
