/* DDL for the partitions of PostgreSQL. */
#include <string.h>

#include "connectors/common/schema/writer_dialect.h"

const char *writer_create_partition(const struct ddl_writer *w,
				    const struct schema_object *o,
				    const char *how)
{
	const char *name = writer_path(w, o->name),
		   *parent = writer_path(w, o->parent);
	/* A partition does not inherit this, and capture may need it. */
	const char *identity = writer_if(
		w,
		writer_text(
			w,
			"(SELECT relreplident = 'f' FROM pg_class WHERE oid = {'%s'}::regclass)",
			parent),
		writer_text(w, "ALTER TABLE %s REPLICA IDENTITY FULL", name));

	return writer_in_schema(
		w, o->name,
		writer_text(w, "CREATE TABLE %s%s PARTITION OF %s %s%s%s;%s%s",
			    how, name, parent, o->definition,
			    o->options[0] ? " " : "", o->options,
			    how[0] ? "" : " ", how[0] ? "" : identity));
}

static const struct schema_object *find_default(const struct ddl_draft *d)
{
	for (const struct schema_object *o = d->w->table.begin;
	     o != d->w->table.end; o++)
		if (o->kind == OBJECT_PARTITION &&
		    strcmp(o->parent, d->o->parent) == 0 &&
		    strcmp(o->definition, "DEFAULT") == 0)
			return o;
	return NULL;
}

static const char *list_stored_columns(const struct ddl_writer *w)
{
	struct sql s = {0};

	for (const struct schema_object *o = w->table.begin; o != w->table.end;
	     o++)
		if (o->kind == OBJECT_COLUMN)
			sql_add(&s, "%s",
				writer_text(w, "%s{%s}", s.len ? ", " : "",
					    o->name));
	return sql_finish(&s, w->arena);
}

/* Rows that have arrived before their partition are in the default one, and are
 * moved, under a name for which guarded triggers do not fire. A bidirectional
 * side would capture that as its own change. */
static const char *create_and_fill(const struct ddl_draft *d)
{
	const struct ddl_writer *w = d->w;
	const struct schema_object *fallback = find_default(d);
	const char *create = writer_create_partition(w, d->o, "");

	if (!fallback || w->first_key)
		return create;
	const char *parent = writer_path(w, d->o->parent);
	const char *rest = writer_path(w, fallback->name);
	const char *columns = list_stored_columns(w);
	const char *move = writer_text(
		w,
		"EXECUTE {'%s'} || pg_get_partition_constraintdef({'%s'}::regclass) || {'%s'}",
		writer_text(w, "WITH moved AS (DELETE FROM %s WHERE ", rest),
		writer_path(w, d->o->name),
		writer_text(w,
			    " RETURNING *) INSERT INTO %s (%s) "
			    "OVERRIDING SYSTEM VALUE SELECT %s FROM moved",
			    parent, columns, columns));

	return writer_text(
		w, "DO {'%s'};",
		writer_text(w,
			    "BEGIN %s EXCEPTION WHEN check_violation THEN "
			    "SET LOCAL application_name = 'synod:schema'; "
			    "ALTER TABLE %s DETACH PARTITION %s; %s %s; "
			    "ALTER TABLE %s ATTACH PARTITION %s DEFAULT; END",
			    create, parent, rest, create, move, parent, rest));
}

void writer_mark_partition(struct ddl_draft *d)
{
	if (d->w->first_key && d->o->kind == OBJECT_PARTITION)
		d->change.statements[d->change.n - 1].partition = d->o->name;
}

void writer_add_partition(struct ddl_draft *d)
{
	writer_put(d, STATEMENT_BRIEF, "%s", create_and_fill(d));
	writer_mark_partition(d);
}

struct ddl_change writer_attach(const struct ddl_writer *w,
				const struct schema_object *partition,
				bool may_replace)
{
	struct ddl_draft d = {.w = w, .o = partition};
	const char *name = writer_path(w, partition->name);
	const char *attach = writer_text(
		w, "ALTER TABLE %s ATTACH PARTITION %s %s",
		writer_path(w, partition->parent), name, partition->definition);

	if (may_replace)
		attach = writer_text(
			w, "DO {'%s'}",
			writer_text(
				w,
				"BEGIN %s; EXCEPTION WHEN integrity_constraint_violation "
				"OR datatype_mismatch OR collation_mismatch "
				"OR invalid_table_definition OR invalid_object_definition THEN "
				"DROP TABLE %s; %s END",
				attach, name, create_and_fill(&d)));
	/* The scan may take long. It locks the table and the default partition,
	 * so their readers would queue behind a long wait for those locks. */
	writer_put(&d, STATEMENT_ONLINE, "SET lock_timeout = 200; %s", attach);
	writer_mark_partition(&d);
	return d.change;
}

struct ddl_change writer_rename_indexes(const struct ddl_writer *w,
					struct name_list partitions,
					struct name_list from,
					struct name_list to)
{
	struct ddl_draft d = {.w = w, .o = w->table.begin};
	struct sql s = {0};

	if (!partitions.n)
		return d.change;
	for (size_t i = 0; i < 2 * partitions.n; i++) {
		const size_t k = i % partitions.n;
		const char *temporary =
			schema_text(w->arena, WRITER_TEMPORARY_NAME "_%zu", k);

		sql_add(&s, "%s",
			writer_text(w, "ALTER INDEX {%s.%s} RENAME TO {%s}; ",
				    writer_split(w->dialect,
						 partitions.names[k], w->arena)
					    .schema,
				    i == k ? from.names[k] : temporary,
				    i == k ? temporary : to.names[k]));
	}
	writer_put(&d, STATEMENT_BRIEF, "%s", sql_finish(&s, w->arena));
	return d.change;
}
