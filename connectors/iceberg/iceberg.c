/* Apache Iceberg as a target. docs/connectors/iceberg.md is the manual, and
 * docs/internals/design/iceberg.md gives the reasons. */
#include "connectors/common/aws/aws.h"
#include "connectors/common/event/kind.h"
#include "connectors/common/tracking/options.h"
#include "connectors/iceberg/apply.h"
#include "connectors/iceberg/check.h"
#include "connectors/iceberg/reader.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/row_deps.h"
#include "proto/definition.pb-c.h"

static const char *const write_modes[] = {"merge-on-read", "copy-on-write",
					  NULL};

const struct connector_option ice_options[] = {
	{.name = "catalog",
	 .doc = "URI of the REST catalog, without /v1.",
	 .is_required = true,
	 .level = LEVEL_WAREHOUSE},
	{.name = "warehouse",
	 .doc = "Warehouse to request from the catalog, if it has several."},
	{.name = "namespace",
	 .doc = "Namespace of all tables, with dots between its levels. "
		"By default, a table is in the namespace of its source's schema or database."},
	{.name = "path",
	 .doc = "Directory or s3://BUCKET/PREFIX in which tables are created. "
		"By default, the catalog chooses a location in S3."},
	{.name = "token",
	 .doc = "Bearer token for the catalog, as secret://NAME.",
	 .is_secret = true},
	{.name = "client_id", .doc = "OAuth 2 client ID for the catalog."},
	{.name = "client_secret",
	 .doc = "OAuth 2 client secret, as secret://NAME.",
	 .is_secret = true},
	{.name = "oauth_url",
	 .doc = "URL of the OAuth 2 token endpoint. "
		"The default is the catalog's /v1/oauth/tokens."},
	{.name = "scope",
	 .doc = "OAuth 2 scope to request.",
	 .preset = "catalog"},
	{.name = "sigv4_service",
	 .doc = "Signs requests to the catalog with the AWS credentials for this service, "
		"such as glue."},
	AWS_OPTIONS,
	{.name = "every",
	 .form = "DURATION",
	 .doc = "How often changes are committed, as in 3s or 5m.",
	 .preset = "3s"},
	{.name = "keep_snapshots",
	 .form = "DURATION",
	 .doc = "How long a snapshot stays readable after the next one. "
		"It must exceed the longest query.",
	 .preset = "30m"},
	{.name = "write_mode",
	 .doc = "Whether an update or delete writes a position delete (merge-on-read), "
		"or rewrites the row's data file (copy-on-write).",
	 .preset = "merge-on-read",
	 .words = write_modes},
	{.name = "partition_by",
	 .doc = "Partitioning of tables, as in \"orders: day(created_at); events: bucket(16, id)\"."},
	{.name = "scale",
	 .doc = "Scale for decimals whose source declares no scale or a precision above 38. "
		"By default, they are written as strings.",
	 .is_number = true,
	 .max = WAREHOUSE_DIGITS_MAX - 1},
	TRACKING_OPTIONS,
	{.name = NULL},
};

static const char *name_destination(const struct connector_target *t,
				    const struct connector_table *table,
				    struct arena *arena)
{
	const struct ice_name name =
		ice_session_name(&(struct option_source){t, ice_options}, table,
				 table->side->table, arena);

	return ice_name_text(&name, arena);
}

static int forget_task(const struct connector_target *t, uint32_t task_id,
		       struct err *e)
{
	struct ice_session s;
	int rc = ice_session_open(&s, t, e);

	ice_session_set_task(&s, task_id, UINT64_MAX);
	if (rc == 0)
		rc = ice_checkpoint_remove(&s, e);
	ice_session_close(&s);
	return rc;
}

/* Iceberg has no foreign keys, so a dead letter never waits for another row. */
static int list_dependencies(struct apply_handle *h,
			     const struct apply_row *rows, size_t n,
			     struct row_deps *r, struct err *e)
{
	for (size_t i = 0; i < n; i++)
		row_deps_add_row(r);
	return 0;
}

static int is_referenced(struct apply_handle *h,
			 const struct connector_table *t, struct err *e)
{
	return 0;
}

const struct connector connector_iceberg = {
	.type = "iceberg",
	.options = ice_options,
	/* As events, rows come with the types that their source declares. */
	.traits = {EVENT_TRAITS, .has_transactions = true,
		   .stores_checkpoint = true, .follows_renames = true,
		   .has_zero_date_keys = true},
	EVENT_KIND,
	.meters = {[METER_FILES] = true,
		   [METER_BYTES] = true,
		   [METER_REPEATS] = true},
	.test = ice_check_connection,
	.destination = name_destination,
	.check = ice_check,
	.forget = forget_task,
	.read = {.open = ice_reader_open,
		 .next = ice_reader_next,
		 .find = ice_reader_find,
		 .normalize = ice_reader_normalize,
		 .estimate = ice_reader_estimate,
		 .interrupt = ice_reader_interrupt,
		 .close = ice_reader_close},
	.apply = {.open = ice_apply_open,
		  .submit = ice_apply_submit,
		  .interrupt = ice_apply_interrupt,
		  .close = ice_apply_close,
		  .pacing.period_us = ice_apply_period_us,
		  .maintenance.step = ice_maintenance_step,
		  .references.list_dependencies = list_dependencies,
		  .references.is_referenced = is_referenced,
		  .monitor.checkpoint = ice_monitor_checkpoint,
		  .monitor.look = ice_monitor_look,
		  .monitor.expire_cache = ice_monitor_expire_cache},
};
