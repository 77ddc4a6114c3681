/* The schema model: the objects of an SQL database, in one form for all
 * dialects. `--create`, `schema: evolve`, `schema: mirror` and `sync cutover`
 * share it (docs/internals/design/migrations.md):
 *
 *   connector.alter.read   reads a catalog into a model
 *   translate.h            turns the source's model into the one a target needs
 *   diff.h                 compares that with the target's model
 *   writer.h               writes the statements
 *
 * Pure; one thread. A model lives in its arena. No text of an object is NULL,
 * except where it says so. */
#ifndef CONNECTORS_COMMON_SCHEMA_MODEL_H
#define CONNECTORS_COMMON_SCHEMA_MODEL_H

#include "connectors/common/constraint/foreign_key.h"

/* In the order of creation. Baselines store these numbers. Each comment says
 * what the object's fields contain. */
enum object_kind {
	OBJECT_ENUM, /* columns: the labels; details: their OIDs */
	/* Or a composite type. definition: what follows AS; columns, details:
	 * its checks and their definitions, or its attributes and their types;
	 * options: its default, or the numbers of its attributes; parent: its
	 * base type; is_constraint: NOT NULL */
	OBJECT_DOMAIN,
	OBJECT_SEQUENCE, /* table, columns: its owner, if any; options: START */
	OBJECT_TABLE,    /* definition: table options; options: PARTITION BY */
	/* definition: the bounds; options: PARTITION BY; parent: the
	 * next level */
	OBJECT_PARTITION,
	/* definition: the type and collation; in MariaDB and MySQL, everything
	 * that follows the name. parent: the previous column. */
	OBJECT_COLUMN,
	OBJECT_GENERATED, /* likewise, but complete; options: the expression */
	OBJECT_NOT_NULL,  /* these three have the name of their column */
	OBJECT_DEFAULT,
	/* definition: ALWAYS or BY DEFAULT; options, parent: of the sequence */
	OBJECT_IDENTITY,
	OBJECT_PRIMARY_KEY, /* as an index that is a constraint */
	/* definition: what follows the name of the table, or in MariaDB and
	 * MySQL that of the index. options: the constraint's own text, or
	 * FULLTEXT or SPATIAL. uses, details: the partitions, and the index's
	 * names there. */
	OBJECT_INDEX,
	OBJECT_CHECK, /* definition: what follows CHECK */
	/* parent, details: the referenced table and columns; definition: what
	 * follows them */
	OBJECT_FOREIGN_KEY,
	/* definition: the query; options: WITH (...); parent: the result's
	 * columns and types; columns, details: the columns that it reads, and
	 * their types */
	OBJECT_VIEW,
	/* Never copied. definition: what it is, as "trigger". With
	 * wants_everything, options: its state, to compare; parent: what
	 * identifies it, if its name does not; uses: a view without which it
	 * means nothing. */
	OBJECT_OTHER,
	OBJECT__N
};

/* What the loss of an OBJECT_OTHER means (missing.h). */
enum other_class {
	OTHER_PLAIN,
	OTHER_LOCAL, /* nothing to another product */
	OTHER_SECURITY,
	OTHER_ROWS, /* options: how many */
	/* Objects that the account may not list. options: why, for people. */
	OTHER_HIDDEN,
	/* These three are too numerous to be listed one by one. */
	OTHER_COMMENT,
	OTHER_OWNER,
	OTHER_GRANT,
	OTHER__N
};

struct name_list {
	const char **names;
	size_t n;
};

struct schema_object {
	enum object_kind kind;
	const char *table; /* canonical; "": it belongs to none */
	const char *name;  /* canonical if it has a schema; "": it has none */
	/* NULL: after translation, it has no form in the target's dialect. */
	const char *definition;
	const char *options, *parent;
	struct name_list columns; /* of its table, that it depends on */
	struct name_list details;
	/* types, sequences, and the relations of a view */
	struct name_list uses;
	/* Of a PostgreSQL type, sequence or view: its OID, which survives a
	 * rename. 0: it has none. */
	uint32_t identity;
	struct name_list calls; /* with wants_code: routines, by key (code.h) */
	enum foreign_key_action on_delete, on_update;
	bool is_unique, is_constraint;
	bool is_plain; /* its columns say which rows it rejects */
	/* NOT VALID, an index whose build has failed, or a materialized view
	 * without its rows */
	bool is_invalid;
	bool is_composite, is_materialized;
	bool is_in_column; /* the definition of a column includes it */
	/* Translation has rewritten it, so only its meaning can be compared. */
	bool is_rewritten;
	const char *obstacle;   /* why it cannot be copied; or NULL */
	const char *next_value; /* of a counter; "": unknown */
	const char *extension;  /* of PostgreSQL, that it needs; or NULL */
	enum other_class other_class;
	/* With wants_everything: the SQL that creates it; or NULL. */
	const char *statement;
	/* After translation: the source's object, or NULL if there is none. */
	const struct schema_object *origin;
	size_t order;
};

struct schema_model {
	struct arena *arena;
	enum native_kind dialect;
	/* Of MariaDB and MySQL, whose definitions only suit the same product in
	 * the same or a later release series. */
	bool is_mysql;
	unsigned series;
	/* Of PostgreSQL, whose major versions print queries differently. */
	unsigned major;
	uint64_t version; /* changes with the catalog */
	/* Costs less to read than the version, and stays the same only if that
	 * does. It is also set if nothing else was read. 0: there is none. */
	uint64_t stamp;
	/* All tables, also those that were not read. */
	struct name_list tables;
	struct name_list extensions;
	struct schema_object *objects;
	size_t n;
	struct code_list *code; /* NULL: it was not read */
	/* PostgreSQL's partitions as tables, with only the indexes, constraints
	 * and defaults that they do not inherit. A default with an empty
	 * definition means that it lacks its parent's. NULL: not read. */
	struct schema_model *partitions;
};

struct schema_query {
	struct name_list tables; /* canonical; missing ones are skipped */
	bool wants_others;       /* also the objects that belong to no table */
	bool wants_counters;     /* schema_object.next_value */
	/* With wants_others: all that the catalog has, as OBJECT_OTHER. The
	 * model then lacks Synod's own objects and tables. */
	bool wants_everything;
	/* With wants_others: composite types as OBJECT_DOMAIN. */
	bool wants_composites;
	/* With wants_others: schema_model.code, and materialized views as
	 * OBJECT_VIEW. A call of a user's routine is then no obstacle. */
	bool wants_code;
	bool wants_partitions; /* schema_model.partitions */
	/* Of an earlier result; or 0. */
	uint64_t version, stamp;
};

/* Consecutive objects of a finished model. */
struct object_span {
	struct schema_object *begin, *end;
};

void name_list_add(struct name_list *l, const char *name, struct arena *arena);
/* Its place, or SIZE_MAX. */
size_t name_list_find(struct name_list l, const char *name);
static inline bool name_list_has(struct name_list l, const char *name)
{
	return name_list_find(l, name) != SIZE_MAX;
}
bool name_list_equals(struct name_list a, struct name_list b);

/* The result is valid until the next object is added. It borrows the texts. */
struct schema_object *schema_add(struct schema_model *m, enum object_kind kind,
				 const char *table, const char *name);
/* Sorts the objects by table and kind, which all lookups need. */
void schema_finish(struct schema_model *m);
/* The objects of a table, or with "" those that belong to none. */
struct object_span schema_span(const struct schema_model *m, const char *table);
/* The first of this kind and name, or of any name if that is NULL; or NULL. */
struct schema_object *schema_find(struct object_span span,
				  enum object_kind kind, const char *name);
/* A column, generated or not; or NULL. */
struct schema_object *schema_find_column(struct object_span span,
					 const char *name);
/* Does an object use this type, sequence or relation? */
bool schema_is_used(const struct schema_model *m, const char *name);
/* A version for a catalog that has none of its own. */
uint64_t schema_digest(const struct schema_model *m);
bool schema_is_same_product(const struct schema_model *source,
			    const struct schema_model *target);

/* Does the object restrict which rows its table can have? */
bool schema_is_restriction(const struct schema_object *o);
/* "unique index email of public.customer" */
const char *schema_label(const struct schema_object *o, struct arena *arena);
__attribute__((format(printf, 2, 3))) const char *
schema_text(struct arena *arena, const char *fmt, ...);

#endif
