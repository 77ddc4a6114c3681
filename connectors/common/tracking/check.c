/* The plan's findings on a target with tracking options. */
#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/schema/model.h"
#include "connectors/common/tracking/catalog.h"
#include "connectors/common/tracking/ddl.h"
#include "connectors/common/tracking/layout.h"
#include "connectors/interface/connector.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

static void check_names(const struct tracking_options *o,
			struct connector_findings *out)
{
	static const char safe[] = "abcdefghijklmnopqrstuvwxyz0123456789_";
	const char *suffix = o->history_suffix;

	if (!suffix[0] || suffix[strspn(suffix, safe)])
		connector_find(
			out, true, NULL, NULL,
			"option history_suffix must consist of lowercase letters, digits and underscores");
	for (size_t i = 0; i < TRACKING__N; i++)
		for (size_t j = 0; o->columns[i] && j < i; j++)
			if (o->columns[j] &&
			    strcasecmp(o->columns[i], o->columns[j]) == 0)
				connector_find(
					out, true, NULL, NULL,
					"two added columns would be named %s; "
					"give synced_at, deleted, deleted_at and index different names",
					o->columns[i]);
}

static void check_table(const struct tracking_options *o,
			const struct connector_table *t,
			struct connector_findings *out)
{
	const char *name = t->side->table;

	if (keyless_is(t->table) &&
	    (tracking_selects(o, name) || o->columns[TRACKING_DELETED] ||
	     o->columns[TRACKING_SYNCED_AT] || o->columns[TRACKING_INDEX]))
		connector_find(
			out, false, name, NULL,
			"the table has no primary key, so its deleted rows are removed, "
			"and it gets no added columns and no history table; "
			"add a primary key to get them");
	if (t->table->keeps_deleted &&
	    (o->columns[TRACKING_DELETED] || tracking_selects(o, name)))
		connector_find(
			out, true, name, NULL,
			"with the sync's `deletes: keep`, no delete would mark a row or end a version; "
			"remove that setting, because `deletes: mark` on the connection also keeps the rows");
	if (t->side->n_constants)
		connector_find(
			out, true, name, NULL,
			"a table with constant columns cannot have marked deletes, added columns or a history table; "
			"write it through a connection without those options");
	if (t->table->n_fields + TRACKING__N > CHANGE_VALUES_MAX)
		connector_find(out, true, name, NULL,
			       "the table has too many columns to add more; "
			       "exclude some with 'except'");
}

static void check_history(const struct tracking_options *o,
			  const struct connector_table *tables, size_t n,
			  size_t at, struct connector_findings *out)
{
	const Synod__Definition__Side *side = tables[at].side;
	const char *name =
		tracking_history_name(o, layout_final_name(side), out->arena);

	for (size_t i = 0; i < n; i++)
		if (strcasecmp(tables[i].side->table, name) == 0)
			connector_find(
				out, true, side->table, NULL,
				"its history table would have the name of the replicated table %s; "
				"set another history_suffix",
				name);
	for (size_t i = 0; i < side->n_columns; i++)
		if (strcasecmp(side->columns[i], TRACKING_VALID_FROM) == 0 ||
		    strcasecmp(side->columns[i], TRACKING_VALID_TO) == 0)
			connector_find(
				out, true, side->table, NULL,
				"its history table needs the name of column %s; "
				"exclude the column, or omit the table from history_tables",
				side->columns[i]);
}

/* A target that chooses its own types cannot return every key as it was. */
static void check_readable_key(const struct connector *k,
			       const struct connector_target *target,
			       const struct connector_table *t,
			       struct connector_findings *out)
{
	struct reader_handle *h = NULL;
	struct err why = {0};

	if (k->traits.takes_what_comes &&
	    k->read.open(target, t, &h, &why) == ERR_SCHEMA)
		connector_find(
			out, true, t->side->table, NULL,
			"its rows must be read back for a history table or for marks, but %s",
			why.text);
	k->read.close(h);
}

static void check_unique(const struct connector_look *look,
			 struct connector_findings *out)
{
	for (size_t i = 0; !look->code && i < look->schema.n_keys; i++) {
		const struct foreign_key *key = &look->schema.keys[i];

		if (key->parent_name || key->is_partial)
			continue;
		connector_find(
			out, false, look->name, NULL,
			"a marked row keeps its value in the unique index on %s, "
			"so a row that reuses the value becomes a dead letter; "
			"drop the index, or limit it to rows that are not marked",
			key->n ? key->columns[0] : "an expression");
	}
}

static int check_constraints(const struct connector_target *t,
			     const struct connector_table *tables, size_t n,
			     struct connector_findings *out, struct err *e)
{
	struct connector_look *looks = arena_zero(out->arena, n, sizeof *looks);

	for (size_t i = 0; i < n; i++)
		looks[i] = (struct connector_look){
			.name = tables[i].side->table, .wants_keys = true};
	const int rc =
		tracking_wrapped(t)->describe_all(t, looks, n, out->arena, e);

	for (size_t i = 0; rc == 0 && i < n; i++)
		if (!keyless_is(tables[i].table))
			check_unique(&looks[i], out);
	return rc;
}

static int report_ddl(const struct connector_target *t,
		      const struct connector_table *tables, size_t n,
		      struct connector_findings *out, struct err *e)
{
	struct tracking_ddl d = {
		.k = tracking_wrapped(t), .target = t, .arena = out->arena};
	const int rc = tracking_ddl_plan(&d, tables, n, e);

	for (size_t i = 0; rc == 0 && i < d.n; i++) {
		const struct tracking_step *s = &d.steps[i];

		if (s->is_obstacle) {
			connector_find(out, true, s->table, NULL, "%s",
				       s->what);
			continue;
		}
		connector_find(out, false, s->table,
			       s->grant ? schema_text(d.arena, "%s %s", s->sql,
						      s->grant)
					: s->sql,
			       "Synod will %s", s->what);
		connector_find_label(out, FINDING_NOTE | FINDING_ALIKE);
		out->list[out->n - 1].shape =
			s->column.column
				? "Synod will add or widen columns"
				: "Synod will create or alter history tables";
	}
	return rc;
}

int tracking_check(const struct connector_target *t,
		   const struct connector_table *tables, size_t n,
		   struct connector_findings *out, struct err *e)
{
	const struct connector *k = tracking_wrapped(t);
	const struct tracking_options o = tracking_options_of(k, t->connection);
	const size_t n_before = out->n;
	bool has_history = false;

	check_names(&o, out);
	if (out->n > n_before)
		return 0;
	if (o.columns[TRACKING_DELETED] || !k->traits.takes_what_comes)
		tracking_check_options(k->options, t->connection, out);
	int rc = k->check(t, tables, n, out, e);

	for (size_t i = 0; rc == 0 && i < n; i++) {
		const bool is_selected = tracking_has_history(
			&o, tables[i].table, tables[i].side);

		has_history |= is_selected;
		check_table(&o, &tables[i], out);
		if (is_selected)
			check_history(&o, tables, n, i, out);
		if (is_selected || o.columns[TRACKING_DELETED])
			check_readable_key(k, t, &tables[i], out);
	}
	if (rc == 0 && o.history_tables && !has_history) {
		connector_find(
			out, false, NULL, NULL,
			"option history_tables matches no table with a primary key");
		connector_find_label(out, FINDING_ALL_TABLES);
	}
	if (rc == 0 && o.columns[TRACKING_DELETED] && k->kind != NATIVE_NONE)
		rc = check_constraints(t, tables, n, out, e);
	return rc ? rc : report_ddl(t, tables, n, out, e);
}
