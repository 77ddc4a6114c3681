#include "connectors/duckdb/duckdb.h"

#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "connectors/common/event/kind.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"

enum {
	MEMORY_MIB_MAX = 1 << 20,
	/* For somebody who holds the file, as another node does that looks at
	 * the same time. Beyond: nothing is said of what is in it. */
	LOOK_WAIT_MS = 1000
};

static const struct connector_option options[] = {
	{.name = "path",
	 .doc = "Path of the DuckDB file. Synod creates the file; "
		"its directory must exist.",
	 .is_required = true,
	 .is_path = true},
	{.name = "library",
	 .doc = "Path of libduckdb.so, version 1.4 or later. "
		"By default, the host's library path is searched.",
	 .is_path = true},
	WAREHOUSE_OPTIONS,
	{.name = "deletes",
	 .doc = "Whether a deleted row is kept and flagged (mark) or removed (remove).",
	 .preset = "mark",
	 .words = tracking_deletes_words},
	{.name = "synced_at",
	 .doc = "Name of the column that records when a row was last written, "
		"or none to omit it.",
	 .preset = "_synod_synced_at"},
	{.name = "deleted",
	 .doc = "Name of the Boolean column that flags deleted rows (with deletes: mark).",
	 .preset = "_synod_deleted"},
	{.name = "deleted_at",
	 .doc = "Name of a column that records when a row was flagged as deleted (NULL until then), "
		"or none to omit it.",
	 .preset = "none"},
	{.name = "index",
	 .doc = "Name of the column that holds the log index of a row's last change, "
		"or none to omit it.",
	 .preset = "_synod_index"},
	TRACKING_HISTORY_OPTIONS,
	{.name = "memory_mib",
	 .doc = "Memory limit for DuckDB while it writes, in MiB.",
	 .preset = "512",
	 .is_number = true,
	 .max = MEMORY_MIB_MAX},
	{.name = NULL},
};

struct option_source mart_options(const struct connector_target *t)
{
	return (struct option_source){.target = t, .list = options};
}

void mart_own(const struct option_source *o, const char *out[TRACKING__N])
{
	tracking_name_columns(o->list, o->target->connection, out);
}

const char *const *mart_own_of(const struct connector_table *t,
			       const char *const own[TRACKING__N])
{
	static const char *const none[TRACKING__N];

	return t->table->id < TRACKING_FIRST_ID ? own : none;
}

static int mart_test(const struct connector_target *t, char *text, size_t cap,
		     struct err *e)
{
	const struct option_source o = mart_options(t);
	struct duck d;
	int rc = duck_init(&d, &o, e);
	const bool is_there = rc == 0 && access(d.path, F_OK) == 0;

	d.is_read_only = true;
	if (is_there)
		rc = duck_open(&d, LOOK_WAIT_MS, e);
	if (rc == 0 || rc == ERR_BUSY)
		snprintf(text, cap, "DuckDB %s, %.200s%s", d.version, d.path,
			 !is_there ? ", which will be created"
			 : rc      ? ", which is currently in use"
				   : "");
	duck_clear(&d);
	if (rc != ERR_BUSY)
		return rc;
	*e = (struct err){0};
	return 0;
}

/* DuckDB does not tell names apart by their case. */
static void check_names(const struct warehouse_table *t,
			const char *const own[TRACKING__N],
			struct connector_findings *out)
{
	const size_t n = t->n + TRACKING__N;
	const char **names = arena_zero(out->arena, n, sizeof *names);

	for (size_t i = 0; i < n; i++) {
		names[i] = i < t->n ? t->columns[i].name : own[i - t->n];
		for (size_t j = 0; names[i] && j < i; j++)
			if (names[j] && strcasecmp(names[i], names[j]) == 0)
				connector_find(
					out, true, t->of->side->table, NULL,
					"two columns would be named %s; %s",
					names[i],
					i < t->n
						? "remove one from `fields`"
						: "choose another name with the option synced_at, deleted, deleted_at or index");
	}
}

/* Nor those of tables: the rows of two would go over each other. */
static void check_twins(const struct mirror *mirrors, size_t n,
			struct connector_findings *out)
{
	for (size_t i = 0; i < n; i++)
		for (size_t j = 0; j < i; j++) {
			const char *one = mirrors[i].table.of->side->table;
			const char *other = mirrors[j].table.of->side->table;

			if (mirror_is_twin(&mirrors[i], &mirrors[j]) &&
			    strcmp(one, other) != 0)
				connector_find(
					out, true, one, NULL,
					"DuckDB treats this table and %s as the same table; "
					"rename one of them on this connection",
					other);
		}
}

/* In shadow mode and with flags, the old job writes the table too. */
static bool has_old_job(const struct connector_table *t)
{
	return !t->side->is_target || flag_has_any(t->table);
}

static void check_existing_table(struct mirror *m,
				 struct connector_findings *out)
{
	const struct connector_table *t = m->table.of;
	const char *name = t->side->table;
	struct err why = {0};

	if (mirror_check_foreign_keys(m, out->arena, &why))
		connector_find(out, false, name, NULL, "%s", why.text);
	if (mirror_learn(m, out->arena, &why)) {
		/* Shadow mode repeats the check as if the sync were live. */
		if (!connector_is_only_read(t))
			connector_find(out, !flag_is_table_off(t->table), name,
				       NULL, "%s", why.text);
		return;
	}
	if (has_old_job(t) && mirror_check_exists(m, out->arena, &why))
		connector_find(out, false, name, NULL, "%s", why.text);
	if (m->blocked)
		connector_find(
			out, false, name, NULL,
			"column %s needs a wider type, "
			"but an index or a constraint prevents the change, which stops the sync; "
			"remove it before Synod writes",
			m->blocked->name);
}

/* Tables that are there already have to take what comes. */
static void check_file(struct duck *d, struct mirror *mirrors, size_t n,
		       struct connector_findings *out)
{
	struct err why = {0};

	if (access(d->path, F_OK))
		return;
	d->is_read_only = true;
	const int rc = duck_open(d, LOOK_WAIT_MS, &why);

	if (rc && rc != ERR_BUSY)
		connector_find(out, true, NULL, NULL, "%s", why.text);
	for (size_t i = 0; rc == 0 && i < n; i++)
		check_existing_table(&mirrors[i], out);
}

/* Only a comparison finds the deletes that shadow mode or a flag has skipped.
 */
static void check_comparison(const struct warehouse_table *t,
			     struct connector_findings *out)
{
	const bool is_needed = has_old_job(t->of);
	struct err why = {0};

	if (mart_can_read(t, &why))
		connector_find(
			out, is_needed, t->of->side->table, NULL, "%s; %s",
			why.text,
			is_needed
				? "shadow mode and flags need a comparison"
				: "deletes may be missed after a lost replication position or a pause");
}

static int mart_check(const struct connector_target *t,
		      const struct connector_table *tables, size_t n,
		      struct connector_findings *out, struct err *e)
{
	const struct option_source o = mart_options(t);
	struct warehouse_options settings;
	const char *own[TRACKING__N];
	char folder[PATH_MAX];
	struct err why = {0};
	struct duck d;

	if (duck_init(&d, &o, &why) ||
	    warehouse_read_options(&o, &settings, &why)) {
		connector_find(out, true, NULL, NULL, "%s", why.text);
		duck_clear(&d);
		return 0;
	}
	struct mirror *mirrors = arena_zero(out->arena, n + 1, sizeof *mirrors);

	mart_own(&o, own);
	tracking_check_options(options, t->connection, out);
	for (size_t i = 0; i < n; i++) {
		const struct warehouse_table table =
			warehouse_table_of(&tables[i], &settings, out->arena);

		mirrors[i] =
			(struct mirror){.duck = &d, .table = table, .own = own};
		check_names(&table, own, out);
		warehouse_check_texts(&table, out);
		check_comparison(&table, out);
	}
	check_twins(mirrors, n, out);
	check_file(&d, mirrors, n, out);
	connector_find(out, false, NULL, NULL,
		       "the latest state of each row is merged exactly once, "
		       "every %s; tables are created and widened as needed; "
		       "changes wait while a reader has the file open",
		       option_find(&o, "every"));
	connector_find_label(out, FINDING_NOTE);
	duck_folder(&d, folder);
	if (warehouse_check_host(folder, out))
		connector_find(
			out, false, NULL, NULL,
			"other hosts cannot read the file; "
			"if capture runs on one of them, "
			"deletes may be missed after a lost replication position or while a table is paused");
	duck_clear(&d);
	return 0;
}

const struct connector connector_duckdb = {
	.type = "duckdb",
	.options = options,
	/* Events, for they come with the types that their source declares. */
	.traits = {EVENT_TRAITS, .has_transactions = true,
		   .stores_checkpoint = true, .is_on_one_host = true},
	EVENT_KIND,
	.meters = {[METER_FILE_SIZE] = true},
	.test = mart_test,
	.check = mart_check,
	.forget = mart_forget,
	.read = {.open = mart_reader_open,
		 .next = mart_reader_next,
		 .find = mart_reader_find,
		 .estimate = mart_reader_estimate,
		 .interrupt = mart_reader_interrupt,
		 .close = mart_reader_close},
	.apply = {.open = mart_open,
		  .submit = mart_write,
		  .abort = mart_abort,
		  .sql.open_reader = mart_open_reader,
		  .references.list_dependencies = mart_refer,
		  .references.is_referenced = mart_is_referred,
		  .pacing.period_us = mart_period_us,
		  .interrupt = mart_interrupt,
		  .close = mart_close},
};
