/* The DDL writer: the statements that create, alter and drop the objects of a
 * schema model, in the forms that block applications least. What the dialects
 * share is in writer.c, and the rest in one file for each.
 *
 * Pure; one thread. Results live in the writer's arena. */
#ifndef CONNECTORS_COMMON_SCHEMA_WRITER_H
#define CONNECTORS_COMMON_SCHEMA_WRITER_H

#include "connectors/common/schema/model.h"
#include "connectors/common/sql/sql.h"
#include "connectors/interface/alter.h"

/* The name of a constraint that exists only during a change. */
#define WRITER_TEMPORARY_NAME "synod_temporary"

struct ddl_writer {
	enum native_kind dialect;
	struct arena *arena;
	/* the target's objects of the table in question */
	struct object_span table;
	/* where a new table's counter starts; 0: as the source's */
	uint64_t first_key;
	/* A PostgreSQL index is built in one scan, and beside others. */
	bool may_block_writers;
};

/* One change of one object. Its statements run in order until one fails. */
struct ddl_change {
	struct connector_statement *statements;
	size_t n;
	/* Runs after a failure, so that no half-built constraint
	 * rejects rows. */
	struct connector_statement cleanup;
	/* In place of statements, if it names one: a column that is added or
	 * gets another type (writer_column.h). */
	struct connector_alter column;
	const char *obstacle; /* why the dialect cannot make it; or NULL */
};

struct ddl_change writer_add(const struct ddl_writer *w,
			     const struct schema_object *o);
struct ddl_change writer_drop(const struct ddl_writer *w,
			      const struct schema_object *o);
/* For the kinds that can be altered in place, and for a constraint or an index
 * that differs only in its name or in being unfinished. A type, sequence or
 * view with another name is only renamed. */
struct ddl_change writer_alter(const struct ddl_writer *w,
			       const struct schema_object *from,
			       const struct schema_object *to);
/* Makes the table that has this partition's name that partition. If its columns
 * or rows prevent that, may_replace lets an empty partition take its place.
 * Only for PostgreSQL. */
struct ddl_change writer_attach(const struct ddl_writer *w,
				const struct schema_object *partition,
				bool may_replace);
/* Renames an index of each of these PostgreSQL partitions, in one transaction.
 * One may take another's name. */
struct ddl_change writer_rename_indexes(const struct ddl_writer *w,
					struct name_list partitions,
					struct name_list from,
					struct name_list to);
/* Gives each label of a PostgreSQL enum type the name at its place in `names`,
 * in one transaction. */
struct ddl_change writer_rename_labels(const struct ddl_writer *w,
				       const struct schema_object *type,
				       struct name_list names);
/* SQL that fails if other objects than these tables and views use the type. */
const char *writer_require_only_users(const struct ddl_writer *w,
				      const struct schema_object *type,
				      struct name_list tables);
/* Creates a PostgreSQL enum or domain again, and converts the columns of these
 * tables, in one transaction. It fails if anything else uses the type, except
 * the tables' constraints, indexes and views. */
struct ddl_change writer_replace_type(const struct ddl_writer *w,
				      const struct schema_object *type,
				      struct name_list tables);
/* Drops a view that is going to be added again. In PostgreSQL, a placeholder
 * keeps its owner and grants until writer_add finds that in w->table. */
struct ddl_change writer_suspend_view(const struct ddl_writer *w,
				      const struct schema_object *view);
/* Is it the placeholder of that view, or with NULL of any? */
bool writer_is_placeholder(const struct ddl_writer *w,
			   const struct schema_object *o, const char *view);
/* Lets the routines that the change runs find the objects that their bodies
 * name without a schema. */
void writer_set_search_path(const struct ddl_writer *w,
			    const struct schema_object *o,
			    struct ddl_change *change);
static inline bool writer_is_empty(const struct ddl_change *c)
{
	return !c->n && !c->column.column && !c->obstacle;
}

/* Makes the change. The only function here that is not pure. */
int writer_run(const struct connector *k, const struct connector_target *t,
	       const struct ddl_change *c, struct err *e);

/* The statements that create w->table without the objects that have an
 * obstacle. They are safe to repeat. */
const char *writer_create_table(const struct ddl_writer *w);
/* Creates the schema of this name if it is missing. NULL: it cannot
 * be missing. */
const char *writer_create_schema(const struct ddl_writer *w, const char *path);
/* A statement that fails unless the table is empty. */
const char *writer_require_empty(const struct ddl_writer *w, const char *table);
/* SQL that drops a table only if it is empty. A lock keeps it empty between the
 * check and the drop. */
const char *writer_drop_if_empty(const struct ddl_writer *w, const char *table,
				 bool ignores_dependents);
const char *writer_rename_table(const struct ddl_writer *w, const char *from,
				const char *to);
/* One plain statement, for a table that has just been created. */
const char *writer_add_constraint(const struct ddl_writer *w,
				  const struct schema_object *o);
/* The counter of an identity, a sequence or a default with nextval() continues
 * after the column's rows, and not before next_value. It never moves back. */
struct ddl_change writer_advance(const struct ddl_writer *w,
				 const struct schema_object *o,
				 const char *next_value);

/* A text as by sql_format. {'%s'} must not be used for MariaDB and MySQL. */
__attribute__((format(printf, 2, 3))) const char *
writer_text(const struct ddl_writer *w, const char *fmt, ...);
/* The quoted form of a name that may have a schema. */
const char *writer_path(const struct ddl_writer *w, const char *path);
struct sql_path writer_split(enum native_kind dialect, const char *path,
			     struct arena *arena);
/* A name that every product accepts: a long one ends with a digest. */
const char *writer_shorten(const char *name, struct arena *arena);
char writer_quote(enum native_kind dialect);
/* The definition of an OBJECT_FOREIGN_KEY. */
const char *writer_key_actions(enum native_kind dialect,
			       const struct foreign_key *key,
			       struct arena *arena);

#endif
