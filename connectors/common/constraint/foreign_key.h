/* The foreign keys of a database, as its connector lists them, and their
 * consequences for a sync: the order of the initial load, and the cascades that
 * all sides must share.
 *
 * Pure. Everything is allocated in the caller's arena. */
#ifndef CONNECTORS_COMMON_CONSTRAINT_FOREIGN_KEY_H
#define CONNECTORS_COMMON_CONSTRAINT_FOREIGN_KEY_H

#include "connectors/interface/row_deps.h"
#include "connectors/interface/target.h"

struct connector_findings; /* interface/describe.h */

/* What becomes of rows that refer to one that is deleted, or gets another key.
 * In the order of fact texts: add at the end only. */
enum foreign_key_action {
	FOREIGN_KEY_NO_ACTION, /* refused, now or at the end */
	FOREIGN_KEY_CASCADE,
	FOREIGN_KEY_SET_NULL,
	FOREIGN_KEY_SET_DEFAULT,
	FOREIGN_KEY__N
};
/* "CASCADE", "SET NULL", ...; anything else is NOTHING. */
enum foreign_key_action foreign_key_action_of(const char *text);
const char *foreign_key_action_name(enum foreign_key_action a);

struct foreign_key {
	/* NULL: it is not among the tables. */
	const struct connector_table *child, *parent;
	/* As the system calls them. Of connector_schema.keys: without a parent
	 * it is values that are unique. */
	const char *child_name, *parent_name;
	const char *name; /* of the foreign key */
	size_t n;         /* columns */
	const char *columns[ROW_DEPS_COLUMNS],
		*parent_columns[ROW_DEPS_COLUMNS];
	enum foreign_key_action on_delete, on_update;
	/* It may be broken within a transaction, and that without asking. */
	bool is_deferrable, is_deferred;
	bool is_numbered; /* the system numbers the parent's rows */
	/* Of connector_schema.keys. Rows may violate it: it was not validated,
	 * or such rows were found. */
	bool is_violated;
	/* Likewise: a collation lets it match texts that are not the same. */
	bool is_collated;
	/* Likewise: the change stream omits the effects of its actions. */
	bool is_unlogged;
	bool is_partial; /* values that are unique only among some rows */
	const char
		*add_index; /* what to type: the columns have none; or NULL */
	/* To have another one in its place: "ALTER TABLE ... REFERENCES t (x)",
	 * to be followed by what it shall do; or NULL. */
	const char *replace;
};
struct foreign_keys {
	struct arena *arena;
	struct foreign_key *list;
	size_t n, cap;
};
struct foreign_key *foreign_keys_add(struct foreign_keys *r);
/* The table that the system calls so; NULL: none of them. */
const struct connector_table *
foreign_keys_table(const struct connector_table *tables, size_t n,
		   const char *name);
/* Finds the field that the table's side stores in this column. False: the
 * column is not replicated. */
bool foreign_keys_field(const struct connector_table *t, const char *column,
			uint32_t *out);
/* Are they one table of the system? Several syncs may have it, and a reference
 * names any of them. NULL is none. */
bool foreign_keys_is_same_table(const struct connector_table *a,
				const struct connector_table *b);
/* The foreign key as the change log has it: a column that its side translates
 * (Side.references) refers to the column to which it is translated. */
struct foreign_key foreign_key_as_logged(const struct foreign_key *r);
/* What apply needs to know of it, or of values that are unique; false: some
 * column of the child is not synced. */
bool foreign_key_to_deps(const struct foreign_key *r, struct row_deps_key *out);

/* Places of the tables, each behind those that it refers to, as far as there is
 * such an order: rows of a load come in it. */
void foreign_keys_order(const struct foreign_keys *r,
			const struct connector_table *tables, size_t n,
			size_t *out);

/* For that order: a trigger of the table `of`, with this text, refuses its rows
 * by what stands in others (a month is closed). These come behind it, unless it
 * refers to them. */
void foreign_keys_add_trigger(struct foreign_keys *r,
			      const struct connector_table *tables, size_t n,
			      const struct connector_table *of,
			      const char *body);

/* What a person has to know. is_hidden: what the system changes by itself, its
 * capture does not tell; then the other sides have to do the same. */
void foreign_keys_check(const struct foreign_keys *r, bool is_hidden,
			struct connector_findings *out);

/* -- the same on all sides? ------------------------------------------------ */
/* A foreign key that changes rows, in words that all kinds of system share:
 * connector_finding.fact. */
struct foreign_key_fact {
	uint32_t child_id, parent_id; /* of the definition */
	size_t n;
	uint32_t fields[ROW_DEPS_COLUMNS], parent_fields[ROW_DEPS_COLUMNS];
	enum foreign_key_action on_delete, on_update;
};
const char *foreign_key_fact_text(const struct foreign_key_fact *f,
				  struct arena *arena);
bool foreign_key_fact_read(const char *text, struct foreign_key_fact *out);

#endif
