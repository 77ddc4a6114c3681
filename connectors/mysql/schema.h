/* Schema: tables as they are now, from information_schema. Everything lives in
 * the caller's arena. One thread. */
#ifndef CONNECTORS_MYSQL_SCHEMA_H
#define CONNECTORS_MYSQL_SCHEMA_H

#include "connectors/common/constraint/unique.h"
#include "connectors/mysql/session.h"

struct my_schema_column {
	const char *name;
	enum value_type type; /* what it is to us, of its own */
	/* COLUMN_TYPE; "json" where it is checked to be that; characters with
	 * " character set X collate Y". */
	const char *native;
	/* MariaDB's JSON is a text with a check: that text; else NULL. */
	const char *text_native;
	bool is_key, is_nullable;
	uint32_t key_place; /* in the primary key, from 1 */
	bool is_generated;
	const char *preset; /* its default, an expression; NULL: none */
	bool has_default;   /* or NULL, or a number of its own */
	bool is_auto_updated;
	bool is_auto; /* AUTO_INCREMENT */
	bool is_compressed;
	const char *charset, *collation; /* "" when it has none */
	uint64_t max_chars, max_octets;  /* 0 when it is not of characters */
};

struct my_schema_table {
	const char *database, *name;
	uint64_t created_s; /* most ALTERs change it, too */
	const char *path;   /* canonical; the database only where it is not that
			       of the connection */
	const char *engine;
	bool is_versioned; /* WITH SYSTEM VERSIONING */
	bool is_partitioned;
	struct unique *uniques; /* each unique index */
	size_t n_uniques;
	const struct unique *key; /* that of them; or NULL */
	bool has_prefix_key;      /* it takes only the beginning of a column */
	struct my_schema_column *columns; /* in the order of the table */
	size_t n;
};

/* By a name as a person wrote it. ERR_NOTFOUND. */
int my_schema_read(struct my_session *s, const char *name, struct arena *arena,
		   struct my_schema_table *out, struct err *e);
/* False for MEMORY, MyISAM and Aria: their reads have no snapshot, and their
 * changes cannot be rolled back. */
bool my_schema_is_transactional(const struct my_schema_table *t);
/* Does the primary key's index fail to return the rows in key order? */
bool my_schema_needs_sort(const struct my_schema_table *t);
/* A copy that shares nothing with t. */
struct my_schema_table my_schema_copy(const struct my_schema_table *t,
				      struct arena *arena);
/* NULL when it has none of that name. */
const struct my_schema_column *my_schema_find(const struct my_schema_table *t,
					      const char *name);
struct connector_column my_schema_describe(const struct my_schema_column *c);
/* All tables of the connection's database that may take part, canonical; at
 * most max. How many, or an error. */
int my_schema_list(struct my_session *s, struct arena *arena,
		   const char **names, size_t max, struct err *e);
/* Does the table still have what was planned? ERR_SCHEMA names table and
 * column. A JSON that was planned as text becomes that again. */
int my_schema_match(struct my_schema_table *t,
		    const struct connector_table *planned, struct err *e);
/* The statement that makes the table, as the server shows it, and a NUL behind
 * it; "": it shows none. */
int my_schema_statement(struct my_session *s, const struct my_schema_table *t,
			struct value_buf *out, struct err *e);
/* Does the server still see to it that no two rows have one key? ERR_SCHEMA.
 * Without that, what is written over a row would become a second one. */
int my_schema_has_key(const struct my_schema_table *t,
		      const struct connector_table *planned, struct err *e);

#endif
