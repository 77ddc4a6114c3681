/* What writer.c and the file of each dialect provide to each other. */
#ifndef CONNECTORS_COMMON_SCHEMA_WRITER_DIALECT_H
#define CONNECTORS_COMMON_SCHEMA_WRITER_DIALECT_H

#include "connectors/common/schema/writer.h"

/* A change while it is written. */
struct ddl_draft {
	const struct ddl_writer *w;
	const struct schema_object *o;
	const char *table; /* that of the object, quoted */
	struct ddl_change change;
};

struct writer_dialect {
	/* What follows a column's name in CREATE TABLE. */
	const char *(*column)(const struct ddl_writer *w,
			      const struct schema_object *o);
	/* A constraint or an index in CREATE TABLE; NULL: it is not written
	 * there. */
	const char *(*element)(const struct ddl_writer *w,
			       const struct schema_object *o);
	/* Completes "CREATE TABLE name (...)" with its options, and with the
	 * statements before and after it. */
	void (*finish_table)(const struct ddl_writer *w,
			     const struct schema_object *table,
			     struct sql *out);
	void (*add)(struct ddl_draft *d);
	void (*drop)(struct ddl_draft *d);
	void (*alter)(struct ddl_draft *d, const struct schema_object *from);
	void (*advance)(struct ddl_draft *d, const char *next_value);
};
extern const struct writer_dialect writer_postgres, writer_mysql, writer_sqlite;

/* Appends a statement, formatted as by writer_text. */
__attribute__((format(printf, 3, 4))) void
writer_put(struct ddl_draft *d, enum statement_mode mode, const char *fmt, ...);
/* "(a, b)" */
const char *writer_names(const struct ddl_writer *w, struct name_list names);
/* The standard form of a constraint, with its name. */
const char *writer_constraint(const struct ddl_writer *w,
			      const struct schema_object *o);
/* "CREATE INDEX", where `how` is "CONCURRENTLY " or the like. */
const char *writer_index(const struct ddl_writer *w,
			 const struct schema_object *o, const char *how);
/* The column's NOT NULL, default or identity, unless that has an obstacle. */
const struct schema_object *writer_property(const struct ddl_writer *w,
					    const struct schema_object *column,
					    enum object_kind kind);
/* What follows DEFAULT. NULL: o is NULL, or its column cannot have it. */
const char *writer_default(const struct ddl_writer *w,
			   const struct schema_object *o);
/* Appends the statement for that text, or with NULL sets the obstacle. */
void writer_set_default(struct ddl_draft *d, const char *value);
/* `kind` is "TABLE" or "TYPE". The new name may be in another schema. */
const char *writer_rename(const struct ddl_writer *w, const char *kind,
			  const char *from, const char *to);
/* PostgreSQL: runs the statement only if the condition holds. */
const char *writer_if(const struct ddl_writer *w, const char *condition,
		      const char *statement);

/* -- only for PostgreSQL --------------------------------------------------- */
/* `statement`, after one that creates the schema of `path`. */
const char *writer_in_schema(const struct ddl_writer *w, const char *path,
			     const char *statement);
/* `how` is "IF NOT EXISTS " for the partition of a new table, or "". */
const char *writer_create_partition(const struct ddl_writer *w,
				    const struct schema_object *o,
				    const char *how);
/* Marks the draft's last statement as one that adds or drops its partition. */
void writer_mark_partition(struct ddl_draft *d);
void writer_add_partition(struct ddl_draft *d);
const char *writer_create_type(const struct ddl_writer *w,
			       const struct schema_object *o);
/* Adds the labels that `from` lacks. */
void writer_alter_enum(struct ddl_draft *d, const struct schema_object *from);
void writer_add_view(struct ddl_draft *d);
void writer_alter_view(struct ddl_draft *d);
/* Of a row of aclexplode(). */
#define WRITER_GRANTEE \
	"CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END"

#endif
