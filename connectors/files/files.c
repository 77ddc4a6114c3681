#include "connectors/files/files.h"

#include <stdio.h>

#include "connectors/common/aws/aws.h"
#include "connectors/common/event/kind.h"
#include "connectors/common/store/store.h"
#include "connectors/common/warehouse/warehouse.h"
#include "connectors/files/source/source.h"
#include "connectors/files/target.h"
#include "connectors/interface/connector.h"

static const char *const formats[] = {"ndjson", "csv", "parquet", NULL};
static const char *const partitions[] = {"none", "date", "hour", NULL};
static const char *const formulas[] = {"guard", "keep", NULL};
static const char *const numbers[] = {"plain", "text", NULL};
static const char *const parquet_types[] = {"portable", "native", NULL};

static const struct connector_option options[] = {
	{.name = "path",
	 .doc = "Directory of the files, or s3://BUCKET/PREFIX.",
	 .is_required = true,
	 .is_path = true},
	{.name = "format",
	 .doc = "File format.",
	 .preset = "ndjson",
	 .words = formats},
	/* -- as a target -- */
	WAREHOUSE_OPTIONS,
	{.name = "partition",
	 .doc = "Whether to write one subdirectory per day or hour, by commit time (UTC).",
	 .preset = "none",
	 .words = partitions},
	{.name = "formulas",
	 .doc = "Protection against CSV formula injection. "
		"For a target, guard prefixes ' to text that a spreadsheet would evaluate. "
		"For a source, keep never strips that prefix.",
	 .preset = "guard",
	 .words = formulas},
	{.name = "numbers",
	 .doc = "NDJSON targets only: "
		"text writes integers as strings, for readers that round numbers above 2^53.",
	 .preset = "plain",
	 .words = numbers},
	{.name = "parquet_types",
	 .doc = "Parquet targets only: portable (the default) writes UUIDs and times of day as text; "
		"native uses Parquet's own types, which Spark rejects.",
	 .words = parquet_types,
	 .level = LEVEL_FILES},
	AWS_OPTIONS,
	/* -- as a source -- */
	DROP_OPTIONS,
	{.name = NULL},
};

struct option_source files_options(const struct connector_target *t)
{
	return (struct option_source){.target = t, .list = options};
}

static int files_test(const struct connector_target *t, char *text, size_t cap,
		      struct err *e)
{
	const struct option_source o = files_options(t);
	struct map *names = map_new();
	struct store s;
	int rc = store_open(&s, &o, e);

	if (rc == 0 && s.aws)
		rc = s.calls->list(&s, "_synod/none", names, e);
	if (rc == 0)
		snprintf(text, cap, "%s %.200s", s.aws ? "bucket" : "directory",
			 s.path);
	store_close(&s);
	map_free(names);
	return rc;
}

static int files_check(const struct connector_target *t,
		       const struct connector_table *tables, size_t n,
		       struct connector_findings *out, struct err *e)
{
	drop_check(t, tables, n, out);
	lake_check(t, tables, n, out);
	return 0;
}

/* What was written is its readers'. The last record stays, so that a sync which
 * comes back goes on with the numbers of its manifests. */
static int files_forget(const struct connector_target *t, uint32_t task_id,
			struct err *e)
{
	return 0;
}

const struct connector connector_files = {
	.type = "files",
	.options = options,
	.traits = {EVENT_TRAITS, .wants_versions = true,
		   .gives_what_fits = true, .has_transactions = true,
		   .stores_checkpoint = true, .is_on_one_host = true},
	EVENT_KIND,
	.meters = {[METER_BYTES] = true,
		   [METER_FILES] = true,
		   [METER_FILES_READ] = true,
		   [METER_FILES_REFUSED] = true,
		   [METER_FILES_WAITING] = true},
	.test = files_test,
	.check = files_check,
	.forget = files_forget,
	.capture = DROP_CAPTURE,
	.apply = {.open = lake_open,
		  .submit = lake_write,
		  .pacing.period_us = lake_period_us,
		  .interrupt = lake_interrupt,
		  .close = lake_close},
};
