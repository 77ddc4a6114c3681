#include "connectors/files/files.h"

#include <limits.h>
#include <stdio.h>

#include "connectors/aws/aws.h"
#include "connectors/files/drop.h"

static const char *const formats[] = {"ndjson", "csv", "parquet", NULL};

static const struct connector_option options[] = {
	{.name = "path",
	 .doc = "The folder, or s3://BUCKET/PREFIX.",
	 .is_required = true},
	{.name = "format",
	 .doc = "The form of the files.",
	 .preset = "ndjson",
	 .words = formats},
	/* -- as a target -- */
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
	char path[PATH_MAX];
	int rc = option_path(path, sizeof path, &o, "path", e);

	if (rc == 0)
		snprintf(text, cap, "the folder %.200s", path);
	return rc;
}

static int files_describe(const struct connector_target *t, const char *name,
			  struct arena *arena, struct connector_schema *out,
			  struct err *e)
{
	return err_set(e, ERR_NOTFOUND, "files have no tables of their own");
}

static int files_describe_all(const struct connector_target *t,
			      struct connector_look *looks, size_t n,
			      struct arena *arena, struct err *e)
{
	for (size_t i = 0; i < n; i++) {
		struct err why = {0};

		files_describe(t, looks[i].name, arena, &looks[i].schema, &why);
		connector_looked(&looks[i], arena, &why);
	}
	return 0;
}

static int files_tables(const struct connector_target *t, struct arena *arena,
			const char **names, size_t max, struct err *e)
{
	return 0;
}

static const char *files_refuses(const struct connector_column *column,
				 enum value_type type, const char *native)
{
	return NULL;
}

static int files_check(const struct connector_target *t,
		       const struct connector_table *tables, size_t n,
		       struct connector_findings *out, struct err *e)
{
	drop_check(t, tables, n, out);
	return 0;
}

/* What was written is its readers'. */
static int files_forget(const struct connector_target *t, uint32_t task_id,
			struct err *e)
{
	return 0;
}

const struct connector connector_files = {
	.type = "files",
	.options = options,
	.traits = {.gives_what_fits = true,
		   .takes_what_comes = true,
		   .is_on_one_host = true},
	.test = files_test,
	.describe = files_describe,
	.describe_all = files_describe_all,
	.tables = files_tables,
	.refuses = files_refuses,
	.check = files_check,
	.forget = files_forget,
	.capture = DROP_CAPTURE,
};
