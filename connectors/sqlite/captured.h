/* Captured: a table whose rows are read, by a capture or by a comparison: its
 * fields in the columns of the file, the statements that read it, and rows as
 * values. Lives in the arena of its owner, on the owner's thread. */
#ifndef CONNECTORS_SQLITE_CAPTURED_H
#define CONNECTORS_SQLITE_CAPTURED_H

#include "connectors/sqlite/sql.h"
#include "connectors/sqlite/types.h"

struct captured {
	struct connector_table ct;
	struct types_field *fields;  /* n of them, in their order */
	const char *const *declared; /* the columns' types as they stand */
	uint32_t n, n_key;           /* the key comes first */
	int64_t n_estimated;         /* rows, when it is loaded */
	sqlite3_stmt *find;          /* one row by its key; or NULL */
	/* It had triggers once, and has not all of them now; or a column of it
	 * may have been made anew, without what was in it. */
	bool is_lost;
	bool is_remade; /* it is lost for the second reason */
	/* ALTER statements that its triggers show, until they are renewed. */
	int n_altered;
	/* The name of a column has passed to another one. */
	bool has_wrong_records;
	bool is_dropped; /* only its records are left */
};

/* Which rows. The key's values are bound from place CAPTURED_KEY on, the number
 * of rows to place 1. */
enum captured_rows {
	CAPTURED_FIRST,  /* from the first key on */
	CAPTURED_BEHIND, /* from behind this key on */
	CAPTURED_THAT,   /* the one with this key; no number */
};
enum { CAPTURED_KEY = 2 };

/* Look the table up: t->ct is set, all else is found. ERR_SCHEMA: it is not
 * what was planned. */
int sqlite_captured_read(struct captured *t, struct db *db, struct arena *arena,
			 struct table *table, struct err *e);
/* Takes the fields of a dropped table from the definition. t->declared stays
 * NULL. */
void sqlite_captured_assume(struct captured *t, struct arena *arena);
/* A field's column, and how its values are read. */
int sqlite_captured_field(const struct captured *t, const struct table *table,
			  uint32_t i, struct types_field *out, struct err *e);
/* ERR_SCHEMA, or another code, that names the table. */
int sqlite_captured_changed(const struct captured *t, struct err *e,
			    const char *what, const char *name);

/* All fields of the rows, in the order of the key. */
int sqlite_captured_prepare(const struct captured *t, struct db *db,
			    enum captured_rows which, sqlite3_stmt **out,
			    struct err *e);
/* The statement lends the key until it is reset. */
int sqlite_captured_bind(const struct captured *t, sqlite3_stmt *stmt,
			 struct bytes key, struct err *e);
/* Step to the row with exactly this key, in t->find. 1: it is there; the caller
 * resets. 0: it is not. */
int sqlite_captured_find(struct captured *t, struct db *db, struct bytes key,
			 struct err *e);

/* Where a row's fields stand in a result. */
struct captured_image {
	int first;     /* place of the first field */
	bool is_whole; /* else only key and what `where` asks for are known */
	uint32_t n;    /* fields that are told */
};
/* Where its values go: as many as the table has fields. */
struct captured_room {
	struct arena *arena;
	struct value *values;
};
/* The row into room->values; what is not known is absent, and a value that does
 * not fit is VALUE_UNREAD. */
void sqlite_captured_values(const struct captured *t, sqlite3_stmt *row,
			    const struct captured_image *image,
			    const struct captured_room *room);
/* One field of it, from this place. */
void sqlite_captured_value(const struct captured *t, sqlite3_stmt *row,
			   int place, uint32_t i,
			   const struct captured_room *room);
/* Does a row with these values belong to this side? 1, 0, or an error. */
int sqlite_captured_is_in(const struct captured *t, const struct value *values,
			  struct err *e);
/* Rows, roughly; is_exact: counted, if that can be. */
int64_t sqlite_captured_count(const struct captured *t, struct db *db,
			      bool is_exact);

#endif
