/* The kind "http": an API, as the adapter shows it. */
#include <stdlib.h>

#include "connectors/common/adapter/adapter.h"
#include "connectors/common/types/contract.h"
#include "connectors/http/discover.h"
#include "connectors/http/estimate.h"
#include "connectors/http/events.h"
#include "connectors/http/oauth_tokens.h"
#include "connectors/http/preflight.h"
#include "connectors/http/webhook_receive.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

enum { ARENA_BLOCK_BYTES = 16384 };

/* -- the service ----------------------------------------------------------- */
static void close_remote(void *ctx)
{
	struct remote *r = ctx;

	events_stop(r->events);
	client_close(r->client);
	arena_free(&r->arena);
	free(r);
}

/* timeout_us replaces the connection's timeout, unless it is 0. */
static int open_timed(const struct connector_target *t, int64_t timeout_us,
		      struct remote **out, struct err *e)
{
	struct remote *r = mem_zero(1, sizeof *r);

	r->target = *t;
	arena_init(&r->arena, ARENA_BLOCK_BYTES);
	int rc = api_read(t->connection, &r->arena, &r->api, e);
	if (timeout_us)
		r->api.timeout_us = timeout_us;
	if (!rc)
		rc = client_open(&r->target, &r->api, &r->client, e);
	if (rc) {
		close_remote(r);
		return rc;
	}
	*out = r;
	return 0;
}

static int open_remote(const struct connector_target *t, struct remote **out,
		       struct err *e)
{
	return open_timed(t, 0, out, e);
}

static int64_t now_us(void *ctx)
{
	return client_now_us();
}

static int64_t wall_us(void *ctx)
{
	return connector_wall_us();
}

static void figures(void *ctx, struct capture_requests *out)
{
	const struct remote *r = ctx;

	client_figures(r->client, out);
	events_count(r->events, out);
}

static void listen_to_events(void *ctx, void (*wake)(void *arg), void *arg)
{
	struct remote *r = ctx;

	r->events = events_start(r, wake, arg);
}

static bool take_event(void *ctx, size_t table)
{
	return events_take(((struct remote *)ctx)->events, table);
}

static bool take_event_failure(void *ctx, struct err *out)
{
	return events_take_failure(((struct remote *)ctx)->events, out);
}

static void share(void *ctx, int64_t until_us)
{
	client_share(((struct remote *)ctx)->client, until_us);
}

static void interrupt(void *ctx)
{
	client_interrupt(((struct remote *)ctx)->client);
}

static int open_service(const struct connector_target *t, struct service *out,
			struct err *e)
{
	struct remote *r;
	int rc = open_remote(t, &r, e);

	if (rc)
		return rc;
	*out = (struct service){
		.ctx = r,
		.tables = r->api.services,
		.n_tables = r->api.n_tables,
		.now_us = now_us,
		.wall_us = wall_us,
		.list = remote_list,
		.list_deleted = remote_list_deleted,
		.poll_together = remote_poll_together,
		.n_together = r->api.together.request.max,
		.get = remote_get,
		.find = remote_find,
		.search = remote_search,
		.list_children = remote_list_children,
		.history = remote_history,
		.write = remote_write,
		.download = remote_download,
		.unpack = remote_unpack,
		.listen = r->api.events.bayeux ? listen_to_events : NULL,
		.take_event = take_event,
		.take_event_failure = take_event_failure,
		.share = r->api.n_limits ? share : NULL,
		.figures = figures,
		.interrupt = interrupt,
		.close = close_remote};
	return 0;
}

static int http_capture_open(const struct capture_setup *setup,
			     struct capture_handle **out, struct err *e)
{
	struct service service;
	int rc = open_service(&setup->target, &service, e);

	return rc ? rc : adapter_open(setup, &service, out, e);
}

static int http_reader_open(const struct connector_target *t,
			    const struct connector_table *table,
			    struct reader_handle **out, struct err *e)
{
	struct service service;
	int rc = open_service(t, &service, e);

	return rc ? rc : adapter_reader_open(t, table, &service, out, e);
}

static int http_refer(struct apply_handle *h, const struct apply_row *rows,
		      size_t n, struct row_deps *r, struct err *e)
{
	const struct connector_target *t = adapter_apply_target(h);
	struct arena arena;
	struct api api;

	arena_init(&arena, ARENA_BLOCK_BYTES);
	const int rc = api_read(t->connection, &arena, &api, e);

	if (!rc)
		adapter_apply_refer(t,
				    &(struct service){.tables = api.services,
						      .n_tables = api.n_tables},
				    rows, n, r);
	arena_free(&arena);
	return rc;
}

static int http_test(const struct connector_target *t, char *text, size_t cap,
		     struct err *e)
{
	struct remote *r;
	int rc = open_remote(t, &r, e);

	if (rc)
		return rc;
	rc = remote_test(r, text, cap, e);
	close_remote(r);
	return rc;
}

/* -- login ----------------------------------------------------------------- */
static int http_login_begin(const struct connector_target *t,
			    struct arena *arena, struct connector_consent *out,
			    struct err *e)
{
	struct remote *r;
	int rc = open_remote(t, &r, e);

	if (rc)
		return rc;
	rc = client_consent_begin(r->client, arena, out, e);
	close_remote(r);
	return rc;
}

static int http_login_finish(const struct connector_target *t,
			     const struct connector_consent *consent,
			     struct err *e)
{
	struct remote *r;
	int rc = open_remote(t, &r, e);

	if (rc)
		return rc;
	rc = client_consent_finish(r->client, consent, &r->arena, e);
	close_remote(r);
	return rc;
}

static bool http_login_uses(const Synod__Definition__Connection *connection,
			    const char *secret)
{
	struct arena arena;
	struct api api;
	struct err e = {0};

	if (!grant_is_secret_of(connection->name, secret))
		return false;
	arena_init(&arena, ARENA_BLOCK_BYTES);
	const bool is_used = api_read(connection, &arena, &api, &e) == 0 &&
			     api.auth.kind == API_AUTH_CONSENT;

	arena_free(&arena);
	return is_used;
}

/* -- tables, as the definition has them ------------------------------------ */
static int http_describe(const struct connector_target *t, const char *name,
			 struct arena *arena, struct connector_schema *out,
			 struct err *e)
{
	struct api api;
	int rc = api_read(t->connection, arena, &api, e);

	return rc ? rc : api_describe(&api, name, arena, out, e);
}

static int http_describe_all(const struct connector_target *t,
			     struct connector_look *looks, size_t n,
			     struct arena *arena, struct err *e)
{
	struct api api;
	int rc = api_read(t->connection, arena, &api, e);

	for (size_t i = 0; !rc && i < n; i++) {
		struct err why = {0};

		(void)api_describe(&api, looks[i].name, arena, &looks[i].schema,
				   &why);
		if (connector_looked(&looks[i], arena, &why))
			rc = err_copy(e, &why);
	}
	return rc;
}

static int http_tables(const struct connector_target *t, struct arena *arena,
		       const char **names, size_t max, struct err *e)
{
	struct api api;
	int rc = api_read(t->connection, arena, &api, e);
	size_t n = 0;

	for (; !rc && n < max && n < api.n_tables; n++)
		names[n] = api.services[n].name;
	return rc ? rc : (int)n;
}

static int http_check(const struct connector_target *t,
		      const struct connector_table *tables, size_t n,
		      struct connector_findings *out, struct err *e)
{
	struct api api;
	int rc = api_read(t->connection, out->arena, &api, e);
	struct remote *r;

	if (rc)
		return rc;
	api_check(&api, tables, n, out);
	rc = open_remote(t, &r, e);
	if (rc)
		return rc;
	preflight_check(r, tables, n, out);
	close_remote(r);
	return 0;
}

static void http_estimate(const struct connector_target *t,
			  const Synod__Definition__Definition *definition,
			  struct connector_findings *out)
{
	struct remote *r;

	if (open_timed(t, ESTIMATE_WITHIN_US, &r, &(struct err){0}))
		return;
	estimate_requests(r, definition, out);
	close_remote(r);
}

/* Nothing of ours stands there: the connector state goes with the
 * connection. */
static int http_forget(const struct connector_target *t, uint32_t task_id,
		       struct err *e)
{
	return 0;
}

/* -- types ----------------------------------------------------------------- */
static bool is_integer(enum value_type type)
{
	return type == VALUE_INT64 || type == VALUE_UINT64;
}

static bool is_moment(enum value_type type)
{
	return type == VALUE_DATETIME || type == VALUE_TIMESTAMP;
}

/* The adapter converts through text, and refuses each value that does not
 * fit. */
static const char *http_refuses(const struct connector_column *column,
				enum value_type type, const char *native)
{
	enum value_type to = column->type;

	if (to == type || to == VALUE_TEXT ||
	    (type == VALUE_TEXT &&
	     (to == VALUE_UUID || to == VALUE_ENUM || to == VALUE_JSON)) ||
	    (is_integer(type) &&
	     (is_integer(to) || to == VALUE_DECIMAL || to == VALUE_BOOL)) ||
	    (type == VALUE_BOOL && is_integer(to)) ||
	    (is_moment(type) && is_moment(to)))
		return NULL;
	if ((type == VALUE_DATE && is_moment(to)) ||
	    (is_moment(type) && to == VALUE_DATE))
		return "give both sides one type; "
		       "in `fields`, an API's timestamp can get `type: date`, "
		       "with `time_of_day` if the API requires a time";
	return "the field has a different type; in the connection's `fields`, "
	       "give it the other side's type, or text";
}

#define SAME(of, name)                          \
	{                                       \
		.type = (of), .natives = (name) \
	}
#define IF(of, name, what)                                                    \
	{                                                                     \
		.type = (of), .natives = (name), .write = CONTRACT_CONDITION, \
		.condition = (what)                                           \
	}
static const struct contract_row types[] = {
	SAME(VALUE_BOOL, "bool"),
	SAME(VALUE_INT64, "int64"),
	SAME(VALUE_UINT64, "uint64"),
	IF(VALUE_DECIMAL, "decimal", "except NaN and infinity"),
	IF(VALUE_F32, "f32", "except NaN and infinity"),
	IF(VALUE_F64, "f64", "except NaN and infinity"),
	SAME(VALUE_TEXT, "text"),
	SAME(VALUE_BYTES, "bytes"),
	IF(VALUE_DATE, "date", "years 1 to 9999"),
	SAME(VALUE_TIME, "time"),
	IF(VALUE_DATETIME, "datetime", "years 1 to 9999"),
	IF(VALUE_TIMESTAMP, "timestamp", "years 1 to 9999"),
	SAME(VALUE_INTERVAL, "interval"),
	SAME(VALUE_UUID, "uuid"),
	SAME(VALUE_JSON, "json"),
	SAME(VALUE_ENUM, "enum"),
	SAME(VALUE_BIT, "bit"),
};

const struct connector connector_http = {
	.type = "http",
	API_MEMBERS,
	HOOK_MEMBERS,
	.types = types,
	.n_types = sizeof types / sizeof types[0],
	.traits = {.tells_inserts = true,
		   .stores_checkpoint = true,
		   .uses_adapter = true},
	.test = http_test,
	.login = {http_login_begin, http_login_finish, http_login_uses},
	.describe = http_describe,
	.describe_all = http_describe_all,
	.tables = http_tables,
	.discover = discover_run,
	.refuses = http_refuses,
	.is_streamed = remote_is_file,
	.check = http_check,
	.estimate = http_estimate,
	.forget = http_forget,
	.links = &adapter_links,
	ADAPTER_GROUPS(http_capture_open, http_reader_open, http_refer),
};
