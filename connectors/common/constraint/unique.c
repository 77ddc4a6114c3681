#include "connectors/common/constraint/unique.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/slice.h"
#include "proto/definition.pb-c.h"

static int compare_names(const void *a, const void *b)
{
	return strcasecmp(*(const char *const *)a, *(const char *const *)b);
}

static bool is_better(const struct unique *a, const struct unique *b)
{
	if (a->is_primary != b->is_primary)
		return a->is_primary;
	for (size_t i = 0; a->n == b->n && i < a->n; i++) {
		int order = strcasecmp(a->columns[i], b->columns[i]);

		if (order)
			return order < 0;
	}
	return a->n < b->n;
}

int unique_is_gone(const char *table, struct err *e)
{
	return err_about_away(
		e,
		err_set(e, ERR_SCHEMA,
			"table %s: the unique index on its key was dropped, so rows cannot be identified; "
			"re-create the index",
			table),
		table);
}

int unique_is_missing(const struct connector_table *planned, struct err *e)
{
	char key[128] = "";

	for (size_t i = 0; i < planned->table->n_fields; i++) {
		const size_t len = strlen(key);

		if (planned->table->fields[i]->is_key)
			(void)snprintf(key + len, sizeof key - len, "%s%s",
				       len ? ", " : "",
				       planned->side->columns[i]);
	}
	err_set(e, ERR_SCHEMA,
		"table %s has no unique index on the replicated key (%s); "
		"give all sides the same primary key",
		planned->side->table, key);
	err_about_away(e, ERR_SCHEMA, planned->side->table);
	if (e)
		e->about.table_id = planned->table->id;
	return ERR_SCHEMA;
}

const struct unique *unique_key(struct unique *list, size_t n)
{
	const struct unique *best = NULL;

	for (size_t i = 0; i < n; i++) {
		struct unique *u = &list[i];

		if (!u->is_primary && !u->is_whole)
			continue;
		qsort(u->columns, u->n, sizeof(*u->columns), compare_names);
		if (!best || is_better(u, best))
			best = u;
	}
	return best;
}

bool unique_is_planned(const struct unique *u,
		       const struct connector_table *planned)
{
	const Synod__Definition__Table *t = planned->table;
	size_t n_key = 0, n_found = 0;

	for (size_t i = 0; i < t->n_fields; i++) {
		if (!t->fields[i]->is_key)
			continue;
		n_key++;
		for (size_t c = 0; c < u->n; c++)
			n_found += strcasecmp(u->columns[c],
					      planned->side->columns[i]) == 0;
	}
	return n_found == n_key && u->n == n_key;
}

/* -- a one-way copy -------------------------------------------------------- */
bool unique_is_of_copy(const struct connector_table *planned)
{
	return planned->side->is_target && !planned->side->is_source;
}

static const Synod__Definition__Field *
field_of(const struct connector_table *planned, const char *column)
{
	for (size_t i = 0; column[0] && i < planned->table->n_fields; i++)
		if (strcasecmp(planned->side->columns[i], column) == 0)
			return planned->table->fields[i];
	return NULL;
}

bool unique_is_key(const struct connector_table *planned, const char *column)
{
	const Synod__Definition__Field *f = field_of(planned, column);

	return f && f->is_key;
}

bool unique_is_wider(const struct unique *u,
		     const struct connector_table *planned)
{
	size_t n_key = 0, n_found = 0;

	for (size_t i = 0; i < planned->table->n_fields; i++)
		n_key += planned->table->fields[i]->is_key != 0;
	for (size_t i = 0; i < u->n; i++) {
		const Synod__Definition__Field *f =
			field_of(planned, u->columns[i]);

		/* Rows with another constant there are another source's. */
		if (!f || (!f->is_key &&
			   slice_constant(planned->side, u->columns[i])))
			return false;
		n_found += unique_is_key(planned, u->columns[i]);
	}
	return n_found == n_key && u->n > n_key;
}

void unique_tell_none(struct connector_findings *f, const char *table,
		      const char *repair)
{
	connector_find(
		f, true, table, repair,
		"rows are looked up by the source's key, but %s",
		repair ? "those columns have no unique index of their own in this table"
		       : "this table has no unique index on those columns; "
			 "create one on them plus the partition key, and replicate the partition key too");
	connector_find_label(f, FINDING_UNFIT);
}

void unique_tell_slow(struct connector_findings *f, const char *table,
		      const char *repair)
{
	connector_find(
		f, false, table, repair,
		"rows are looked up by the source's key, but no index starts with it, "
		"so every change scans the table; "
		"create one");
}

/* -- a table without any key ----------------------------------------------- */
void unique_tell_filled(struct connector_findings *f, const char *table,
			const char *empty_sql)
{
	connector_find(
		f, true, table, empty_sql,
		"the source table has no key, and the target already has rows, "
		"which the initial load would replace; "
		"empty the target table, then apply the definition again");
	connector_find_label(f, FINDING_UNFIT | FINDING_FIRST | FINDING_CHOICE);
}

void unique_tell_referred(struct connector_findings *f, const char *table)
{
	connector_find(
		f, true, table, NULL,
		"the source table has no key, "
		"so an update is applied as a delete and an insert, "
		"which a foreign key that references the target table would reject or cascade; "
		"add a primary key to the source table");
	connector_find_label(f, FINDING_UNFIT);
}

/* It is not fatal, because a table that is already in a sync must stay. */
void unique_tell_mirrored(struct connector_findings *f, const char *table,
			  const struct connector_table *planned)
{
	if (!planned->needs_ddl)
		return;
	unique_tell_referred(f, table);
	f->list[f->n - 1].is_fatal = false;
}
