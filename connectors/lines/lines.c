#include "connectors/lines/lines.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

static const struct connector_option options[] = {
	{.name = "path",
	 .doc = "Path of the text file, which must exist.",
	 .is_required = true,
	 .is_path = true},
	{.name = NULL},
};

static const struct contract_row types[] = {
	{.type = VALUE_TEXT,
	 .natives = "word",
	 .write = CONTRACT_CONDITION,
	 .condition = "at most 200 bytes"},
};

static const struct connector_column columns[] = {
	{.name = "name", .type = VALUE_TEXT, .native = "word", .is_key = true},
	{.name = "word", .type = VALUE_TEXT, .native = "word"},
};

int lines_open(const struct connector_target *t, int flags, struct err *e)
{
	/* It is the only option, and a definition has to give it. */
	const char *name = t->connection->options[0]->value;
	const char *dir = name[0] != '/' && t->base_dir ? t->base_dir : "";
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s%s%s", dir, dir[0] ? "/" : "", name);
	int fd = open(path, flags | O_CLOEXEC);
	return fd >= 0 ? fd
		       : err_set(e, ERR_NOTFOUND, "%.200s: %s", path,
				 strerror(errno));
}

static int lines_test(const struct connector_target *t, char *text, size_t cap,
		      struct err *e)
{
	int fd = lines_open(t, O_RDONLY, e);

	if (fd < 0)
		return fd;
	close(fd);
	snprintf(text, cap, "a file of lines");
	return 0;
}

static int lines_describe(const struct connector_target *t, const char *name,
			  struct arena *arena, struct connector_schema *out,
			  struct err *e)
{
	if (strcmp(name, "lines") != 0)
		return err_set(
			e, ERR_NOTFOUND,
			"the connection has no such table; its only table is 'lines'");
	*out = (struct connector_schema){
		.table = "lines",
		.columns = arena_copy(arena, columns, sizeof columns),
		.n = sizeof columns / sizeof columns[0]};
	return 0;
}

static int lines_describe_all(const struct connector_target *t,
			      struct connector_look *looks, size_t n,
			      struct arena *arena, struct err *e)
{
	for (size_t i = 0; i < n; i++) {
		struct err why = {0};

		lines_describe(t, looks[i].name, arena, &looks[i].schema, &why);
		connector_looked(&looks[i], arena, &why);
	}
	return 0;
}

static int lines_tables(const struct connector_target *t, struct arena *arena,
			const char **names, size_t max, struct err *e)
{
	names[0] = "lines";
	return 1;
}

static const char *lines_refuses(const struct connector_column *column,
				 enum value_type type, const char *native)
{
	return column->type == type ? NULL
				    : "this connector does not convert types";
}

/* What the capture would not heed has to be refused here. */
static int lines_check(const struct connector_target *t,
		       const struct connector_table *tables, size_t n,
		       struct connector_findings *out, struct err *e)
{
	for (size_t i = 0; i < n; i++) {
		const Synod__Definition__Side *s = tables[i].side;

		if (s->is_source &&
		    (s->n_where || s->n_holds || s->condition[0]))
			connector_find(
				out, true, s->table, NULL,
				"this connector does not support row filters; "
				"remove the condition");
	}
	return 0;
}

/* Nothing of ours stands in the file: no slot, no trigger, no checkpoint. */
static int lines_forget(const struct connector_target *t, uint32_t task_id,
			struct err *e)
{
	return 0;
}

/* Old lines stay, so there is nothing that the file may forget. */
static int lines_confirm(struct capture_handle *h, struct bytes position,
			 struct err *e)
{
	return 0;
}

static void lines_figures(struct capture_handle *h, struct capture_figures *out)
{
	*out = (struct capture_figures){.is_connected = true};
}

static void lines_capture_interrupt(struct capture_handle *h)
{
}

static void lines_apply_interrupt(struct apply_handle *h)
{
}

const struct connector connector_lines = {
	.type = "lines",
	.options = options,
	.types = types,
	.n_types = sizeof types / sizeof types[0],
	.traits = {.takes_what_comes = true,
		   .wants_events = true,
		   .keeps_no_rows = true,
		   .is_on_one_host = true},
	.test = lines_test,
	.describe = lines_describe,
	.describe_all = lines_describe_all,
	.tables = lines_tables,
	.refuses = lines_refuses,
	.check = lines_check,
	.forget = lines_forget,
	.capture = {.open = lines_capture_open,
		    .start = lines_capture_start,
		    .poll = lines_capture_poll,
		    .confirm = lines_confirm,
		    .figures = lines_figures,
		    .interrupt = lines_capture_interrupt,
		    .close = lines_capture_close},
	.apply = {.open = lines_apply_open,
		  .submit = lines_apply_write,
		  .interrupt = lines_apply_interrupt,
		  .close = lines_apply_close},
};
