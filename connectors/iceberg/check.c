#include "connectors/iceberg/check.h"

#include <stdio.h>

#include "connectors/common/aws/credentials.h"
#include "connectors/common/schema/model.h"
#include "connectors/iceberg/reader.h"
#include "connectors/iceberg/takeover.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"
#include "proto/keyless.h"

/* Lists a directory that does not exist, which needs the bucket and valid
 * credentials. */
static int probe_storage(struct ice_session *s, struct err *e)
{
	const char *root = ice_storage_root(s->storage);
	struct map *names = map_new();
	const int rc =
		root ? ice_storage_list(
			       s->storage,
			       schema_text(&s->arena, "%s/synod-probe", root),
			       names, e)
		     : 0;

	map_free(names);
	if (rc || root || aws_credentials_are_set(&s->options))
		return rc;
	return err_set(
		e, ERR_INVALID,
		"the connection does not say how to reach the tables' files; "
		"set `path` to their directory, or add S3 credentials (access_key and secret_key, or aws_role)");
}

int ice_check_connection(const struct connector_target *t, char *text,
			 size_t cap, struct err *e)
{
	struct ice_session s;
	int rc = ice_session_open(&s, t, e);

	if (rc == 0 && (rc = ice_catalog_connect(s.catalog, e)) == 0 &&
	    (rc = probe_storage(&s, e)) == 0) {
		const char *root = ice_storage_root(s.storage);

		snprintf(text, cap, "Iceberg REST catalog at %.200s%s%.200s",
			 option_find(&s.options, "catalog"),
			 root ? ", files in " : "", root ? root : "");
	}
	ice_session_close(&s);
	return rc;
}

/* -- tables ---------------------------------------------------------------- */
/* In shadow mode and with flags, the job that Synod replaces writes it too. */
static bool has_old_job(const struct connector_table *t)
{
	return !t->side->is_target || flag_has_any(t->table);
}

static void check_types(const struct ice_table *t,
			struct connector_findings *out)
{
	const struct warehouse_table types =
		ice_types_choose(t->of, &t->session->warehouse, out->arena);
	const char *name = t->of->side->table;
	struct err why = {0};

	warehouse_check_texts(&types, out);
	if (ice_reader_check_key(t->of, &why))
		connector_find(out, has_old_job(t->of), name, NULL, "%s",
			       why.text);
	for (size_t i = 0; t->of->origin &&
			   t->of->origin->kind == NATIVE_MARIADB && i < types.n;
	     i++)
		if (types.columns[i].type == VALUE_DATE ||
		    types.columns[i].type == VALUE_DATETIME ||
		    types.columns[i].type == VALUE_TIMESTAMP) {
			connector_find(
				out, false, name, NULL,
				"zero dates (0000-00-00) are written as NULL");
			connector_find_label(out, FINDING_NOTE | FINDING_ALIKE);
			break;
		}
}

/* Finds what the apply task would find when it takes the table over. */
static int try_table(struct ice_table *t, struct err *e)
{
	json_t *spec = NULL;

	if (ice_takeover_look(t, e) || ice_table_plan(t, false, e) ||
	    ice_partition_option_plan(&t->session->partition_by, &t->metadata,
				      &t->plan, &spec, e))
		return e->code;
	json_decref(spec);
	if (!t->metadata.uuid || json_object_get(t->metadata.properties,
						 t->session->columns_property))
		return 0;
	if (ice_storage_check(t->session->storage, t->metadata.location, e))
		return e->code;
	return ice_files_load(t, e);
}

static int check_table(struct ice_table *t, struct connector_findings *out,
		       struct err *e)
{
	const char *name = t->of->side->table;
	struct err why = {0};

	check_types(t, out);
	if (ice_table_blame(t, try_table(t, &why), &why)) {
		if (!err_is_about(&why, name))
			return err_copy(e, &why);
		/* Shadow mode repeats the check as if the sync were live. */
		if (!connector_is_only_read(t->of))
			connector_find(out, !flag_is_table_off(t->of->table),
				       name, NULL, "%s", why.text);
	} else if (has_old_job(t->of) && (!t->metadata.uuid || t->plan.added)) {
		connector_find(
			out, false, name, NULL,
			"Iceberg table %s %s%s, so it cannot be compared",
			ice_name_text(&t->name, out->arena),
			t->metadata.uuid ? "has no column " : "does not exist",
			t->metadata.uuid ? t->plan.added : "");
	} else if (keyless_is(t->of->table) && t->files.n) {
		connector_find(
			out, false, name, NULL,
			"it has no key, so the load replaces all rows of Iceberg table %s",
			ice_name_text(&t->name, out->arena));
		connector_find_label(out, FINDING_FIRST);
	}
	return 0;
}

/* With the option `namespace`, tables of different schemas can get one name. */
static void check_name(const struct ice_table *t, struct map *taken,
		       struct connector_findings *out)
{
	const char *name = ice_name_text(&t->name, out->arena);
	const char *own = t->of->side->table;
	struct bytes other;

	if (!map_get(taken, bytes_of_text(name), &other))
		map_put(taken, bytes_of_text(name), bytes_of_text(own));
	else if (bytes_compare(other, bytes_of_text(own)) != 0)
		connector_find(
			out, true, own, NULL,
			"it would be written to Iceberg table %s, like %.*s; "
			"remove the option `namespace`, or give it another name in the sync's `tables`",
			name, (int)other.len, (const char *)other.data);
}

static void check_partition_tables(const struct ice_session *s,
				   const struct connector_table *tables,
				   size_t n, struct connector_findings *out)
{
	for (size_t i = 0; i < s->partition_by.n; i++) {
		const struct ice_partition_term *term =
			&s->partition_by.terms[i];
		bool is_known = i > 0 && term[-1].table == term->table;

		for (size_t j = 0; !is_known && j < n; j++)
			is_known = ice_partition_term_names(term, &tables[j],
							    out->arena);
		if (is_known)
			continue;
		connector_find(
			out, false, NULL, NULL,
			"option partition_by names table %s, which is not replicated to this connection",
			term->table);
		connector_find_label(out, FINDING_ALL_TABLES);
	}
}

static int check_tables(struct ice_session *s,
			const struct connector_table *tables, size_t n,
			struct connector_findings *out, struct err *e)
{
	const struct ice_name checkpoints = ice_session_checkpoints(s);
	struct map *taken = map_new();
	int rc = 0;

	map_put(taken, bytes_of_text(ice_name_text(&checkpoints, out->arena)),
		bytes_of_text("Synod's checkpoints"));
	for (size_t i = 0; rc == 0 && i < n; i++) {
		struct ice_table t;

		ice_table_init(&t, s, &tables[i]);
		check_name(&t, taken, out);
		rc = check_table(&t, out, e);
		ice_table_clear(&t);
	}
	map_free(taken);
	check_partition_tables(s, tables, n, out);
	return rc;
}

int ice_check(const struct connector_target *t,
	      const struct connector_table *tables, size_t n,
	      struct connector_findings *out, struct err *e)
{
	struct ice_session s;
	struct err why = {0};
	int rc = 0;

	if (ice_session_open(&s, t, &why)) {
		connector_find(out, true, NULL, NULL, "%s", why.text);
	} else if ((rc = check_tables(&s, tables, n, out, e)) == 0) {
		connector_find(
			out, false, NULL, NULL,
			"each table gets the latest state of its rows exactly once, every %s; "
			"tables are created and altered as needed; "
			"Synod's snapshots expire after %s",
			option_find(&s.options, "every"),
			option_find(&s.options, "keep_snapshots"));
		connector_find_label(out, FINDING_NOTE);
	}
	ice_session_close(&s);
	return rc;
}
