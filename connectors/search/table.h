/* A table as an index: the index's name, and a field for each column. Pure; any
 * thread. */
#ifndef CONNECTORS_SEARCH_TABLE_H
#define CONNECTORS_SEARCH_TABLE_H

#include "connectors/common/schema/kept.h"

/* Synod writes to a concrete index through an alias with this suffix. */
#define SEARCH_ALIAS_SUFFIX ".synod"

enum search_form {
	SEARCH_FORM_PLAIN,
	SEARCH_FORM_ARRAY,   /* of PostgreSQL */
	SEARCH_FORM_UNTYPED, /* of SQLite, whose values begin with their class
			      */
	SEARCH_FORM_ID,      /* a key column named _id, which is not a field */
	SEARCH_FORM__N
};

struct search_column {
	const char *name;
	size_t field;
	enum value_type type;
	enum search_form form;
	/* Decides the field type. It differs from `type` for an array, where it
	 * is BOOL, INT64, F64 or TEXT, and for an untyped column. */
	enum value_type indexed_as;
	/* A JSON column whose field accepts only objects. index.c sets it. */
	bool is_flat;
	/* A JSON column whose members are mapped dynamically (unwrap.h). */
	bool is_searchable;
	/* Its existing mapping expects Extended JSON. index.c sets it. */
	bool keeps_wrappers;
};

struct search_table {
	const struct connector_table *of;
	const char *index;
	struct search_column *columns; /* the key columns come first */
	size_t n_columns, n_keys;
	struct kept_names kept;
	/* Fields that Synod writes or has written. A write keeps all others. */
	struct name_list owned;
};

/* Borrows `of`, and allocates in the arena. ERR_INVALID: the option `index`
 * gives no valid name. */
int search_table_init(struct search_table *out,
		      const struct connector_target *target,
		      const struct connector_table *of, struct arena *arena,
		      struct err *e);
/* Is the name legal for an index, with room for SEARCH_ALIAS_SUFFIX? */
bool search_is_index_name(const char *name);

#endif
