#include "connectors/sqlite/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/session/url_option.h"
#include "connectors/common/sql/dead_letter_table.h"
#include "connectors/common/tracking/options.h"
#include "proto/definition.pb-c.h"

enum { BUSY_MS = 5000 };

static const char *const on_off[] = {"on", "off", NULL};

const struct connector_option sqlite_options_list[] = {
	{.name = "path",
	 .doc = "Path of the database file. It must be on a local disk of "
		"every node that can run this connection's tasks.",
	 .is_required = true,
	 .is_path = true},
	{.name = "busy_timeout_ms",
	 .doc = "How long to wait for another process to release the write "
		"lock, in milliseconds (1 to 9000).",
	 .preset = "5000",
	 .is_number = true},
	{.name = "foreign_keys",
	 .doc = "Whether Synod enforces foreign keys when it writes rows "
		"(checked at the end of each transaction). SQLite sets this "
		"per connection, so use the same setting as your applications.",
	 .preset = "on",
	 .words = on_off},
	DEAD_LETTER_TABLE_OPTION,
	TRACKING_OPTIONS,
	FILE_URL_OPTION("sqlite"),
	{.name = NULL},
};

static const char *find_option(const struct connector_target *t,
			       const char *name)
{
	for (size_t i = 0; i < t->connection->n_options; i++) {
		const Synod__Definition__Option *o = t->connection->options[i];

		if (strcmp(o->name, name) == 0)
			return o->value;
	}
	return NULL;
}

int sqlite_options_read(struct options *o, const struct connector_target *t,
			struct err *e)
{
	const char *path = find_option(t, "path");
	const char *busy = find_option(t, "busy_timeout_ms");
	const char *keys = find_option(t, "foreign_keys");
	struct options out = {.busy_ms = BUSY_MS, .has_foreign_keys = true};

	if (!path || !path[0])
		return err_set(
			e, ERR_INVALID,
			"option path is missing; add it to the connection");
	int n = path[0] != '/' && t->base_dir && t->base_dir[0]
			? snprintf(out.path, sizeof(out.path), "%s/%s",
				   t->base_dir, path)
			: snprintf(out.path, sizeof(out.path), "%s", path);
	if (n < 0 || (size_t)n >= sizeof(out.path))
		return err_set(e, ERR_INVALID,
			       "option path is longer than %d bytes: %.64s...; "
			       "use a shorter path",
			       OPTIONS_PATH_MAX - 1, path);
	if (busy && busy[0]) {
		char *end = NULL;
		long ms = strtol(busy, &end, 10);

		if (*end != '\0' || ms < 1 || ms > 9000)
			return err_set(e, ERR_INVALID,
				       "option busy_timeout_ms: %.32s is not a "
				       "number from 1 to 9000",
				       busy);
		out.busy_ms = (int)ms;
	}
	if (keys && keys[0]) {
		out.has_foreign_keys = strcmp(keys, "on") == 0;
		if (!out.has_foreign_keys && strcmp(keys, "off") != 0)
			return err_set(
				e, ERR_INVALID,
				"option foreign_keys: %.32s is not on or off",
				keys);
	}
	*o = out;
	return 0;
}
