/* The tables that a connector captures, between tables.c and columns.c. */
#ifndef NODE_IMPORT_TABLES_H
#define NODE_IMPORT_TABLES_H

#include "node/import/translation.h"

/* Each part is a name or a pattern. Outside PostgreSQL, the schema is the
 * database. */
struct table_name {
	const char *schema, *table, *column;
};

struct table_names {
	struct table_name *items;
	size_t n;
	bool is_incomplete; /* An expression could not be converted. */
};

struct table_selection {
	struct table_names included, excluded;
};

/* Converts an option (or NULL) that lists names of 1 to 3 parts, and marks it.
 * The parts that the names lack are "*". */
struct table_names import_names(struct import_translation *t,
				struct import_option *o, size_t n_parts);
/* Adds the part of a name that the selection includes to it as entries of their
 * own, before those that they are taken from. */
void import_single_out(struct import_translation *t,
		       struct table_selection *selection,
		       struct table_name name);
bool import_covers(struct table_name wide, struct table_name narrow);
bool import_overlaps(struct table_name a, struct table_name b);

/* -- columns.c ------------------------------------------------------------- */
struct column_rules;

/* Reads the column options, and adds entries for the tables that they name. */
struct column_rules *import_column_rules(struct import_translation *t,
					 struct table_selection *selection);
/* Adds `fields` and `except` to the entry of a table. False: none of its
 * columns is included. */
bool import_columns(struct import_translation *t,
		    const struct column_rules *rules, struct table_name table,
		    json_t *entry);

#endif
