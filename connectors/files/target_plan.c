#include "connectors/files/target_plan.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "connectors/common/event/put.h"
#include "connectors/common/store/store.h"
#include "connectors/files/files.h"
#include "connectors/files/target.h"
#include "proto/definition.pb-c.h"

enum { FOLDER_BYTES_MAX = 200 };

static bool is_set_to(const struct option_source *o, const char *name,
		      const char *word)
{
	const char *value = option_find(o, name);

	return value && strcmp(value, word) == 0;
}

int lake_read_settings(const struct option_source *o, struct lake_settings *s,
		       struct err *e)
{
	*s = (struct lake_settings){
		.format = option_find(o, "format"),
		.style = {.guards_formulas = is_set_to(o, "formulas", "guard"),
			  .quotes_numbers = is_set_to(o, "numbers", "text")}};
	s->style.has_native_types = is_set_to(o, "parquet_types", "native");
	if (is_set_to(o, "format", "csv"))
		s->style.format = SHEET_CSV;
	if (is_set_to(o, "format", "parquet"))
		s->style.format = SHEET_PARQUET;
	if (is_set_to(o, "partition", "date"))
		s->slot_us = PUT_DAY_US;
	if (is_set_to(o, "partition", "hour"))
		s->slot_us = LAKE_HOUR_US;
	return warehouse_read_options(o, &s->warehouse, e);
}

/* Nothing of a name may lead elsewhere, be a pattern, or hide the folder. */
static void put_escaped(struct value_buf *out, const char *name)
{
	for (; *name; name++) {
		const uint8_t c = (uint8_t)*name;
		char escape[sizeof "%FF"];

		snprintf(escape, sizeof escape, "%%%02X", c);
		if (c > 127 || isalnum(c) || (out->len && strchr("._-", c)))
			put_char(out, *name);
		else
			put_raw(out, escape);
	}
}

int lake_plan_table(const struct connector_table *of,
		    const struct lake_settings *s, struct arena *arena,
		    struct lake_table *out, struct err *e)
{
	const struct warehouse_table t =
		warehouse_table_of(of, &s->warehouse, arena);
	struct value_buf folder = {0};

	if (t.schema) {
		put_escaped(&folder, t.schema);
		put_char(&folder, '.');
	}
	put_escaped(&folder, t.name);
	*out = (struct lake_table){
		.folder = arena_text(arena, folder.data, folder.len)};
	value_buf_free(&folder);
	if (strlen(out->folder) > FOLDER_BYTES_MAX)
		return err_set(
			e, ERR_INVALID,
			"the name of table %.200s is too long for a directory (at most %d bytes, percent-encoded); "
			"give it a shorter name on this connection",
			t.name, FOLDER_BYTES_MAX);
	return sheet_lay_out(&t, &s->style, arena, &out->layout, e);
}

static void check_table(const struct connector_table *of,
			const struct lake_settings *s,
			struct connector_findings *out)
{
	struct err why = {0};
	struct lake_table t;

	if (lake_plan_table(of, s, out->arena, &t, &why)) {
		connector_find(out, true, of->side->table, NULL, "%s",
			       why.text);
		return;
	}
	if (s->style.format == SHEET_PARQUET)
		warehouse_check_texts(&t.layout.table, out);
	for (size_t i = 0; s->slot_us && i < t.layout.table.n; i++) {
		const char *name = t.layout.columns[i].name;

		if (strcasecmp(name, LAKE_DATE) == 0 ||
		    (s->slot_us == LAKE_HOUR_US &&
		     strcasecmp(name, LAKE_HOUR) == 0))
			connector_find(
				out, false, of->side->table, NULL,
				"column %s has the same name as a partition key, so readers replace its values; "
				"turn off partition discovery in the reader, or remove `partition`",
				name);
	}
}

/* S3 tells of a right only by refusing its use. A plan writes nothing, so it
 * tries only the listing. */
static void check_bucket(const struct option_source *o,
			 struct connector_findings *out)
{
	struct map *names = map_new();
	struct err why = {0};
	struct store s;

	if (store_open(&s, o, &why) ||
	    s.calls->list(&s, "_synod/none", names, &why))
		connector_find(out, true, NULL, NULL, "%s", why.text);
	store_close(&s);
	map_free(names);
}

/* The dot between schema and table may also be part of either name. */
static void check_folders(const struct connector_table *tables, size_t n,
			  const struct lake_settings *s,
			  struct connector_findings *out)
{
	const char **folders = arena_zero(out->arena, n + 1, sizeof *folders);

	for (size_t i = 0; i < n; i++) {
		const char *name = tables[i].side->table;
		struct err ignored = {0};
		struct lake_table t;

		if (!tables[i].side->is_target ||
		    lake_plan_table(&tables[i], s, out->arena, &t, &ignored))
			continue;
		folders[i] = t.folder;
		for (size_t j = 0; j < i; j++)
			if (folders[j] && strcmp(folders[j], t.folder) == 0 &&
			    strcmp(tables[j].side->table, name) != 0)
				connector_find(
					out, true, name, NULL,
					"the table would share directory %s with table %s; "
					"rename one of them on this connection",
					t.folder, tables[j].side->table);
	}
}

void lake_check(const struct connector_target *t,
		const struct connector_table *tables, size_t n,
		struct connector_findings *out)
{
	const struct option_source o = files_options(t);
	struct err why = {0};
	struct lake_settings s;
	char path[PATH_MAX];
	bool is_target = false;

	if (lake_read_settings(&o, &s, &why)) {
		connector_find(out, true, NULL, NULL, "%s", why.text);
		return;
	}
	for (size_t i = 0; i < n; i++) {
		if (!tables[i].side->is_target)
			continue;
		check_table(&tables[i], &s, out);
		is_target = true;
	}
	if (!is_target)
		return;
	check_folders(tables, n, &s, out);
	connector_find(out, false, NULL, NULL,
		       "each change is written to the files exactly once; "
		       "new files appear every %s",
		       option_find(&o, "every"));
	connector_find_label(out, FINDING_NOTE);
	if (store_is_bucket(&o)) {
		check_bucket(&o, out);
		return;
	}
	if (option_path(path, sizeof path, &o, "path", &why))
		return;
	if (access(path, W_OK | X_OK))
		connector_find(
			out, true, NULL, NULL,
			"%s: give the user that runs synodd write access",
			path);
	warehouse_check_host(path, out);
}
