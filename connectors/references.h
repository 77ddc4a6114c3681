/* References: foreign keys as a system has them, and what they mean for a sync:
 * what they change by themselves, and whom they refer to. Each connector lists
 * its own. Pure; everything lives in the caller's arena. */
#ifndef CONNECTORS_REFERENCES_H
#define CONNECTORS_REFERENCES_H

#include "connectors/refs.h"

/* What becomes of rows that refer to one that is deleted, or gets another key.
 * In the order of fact texts: add at the end only. */
enum reference_action {
	REFERENCE_NOTHING, /* refused, now or at the end */
	REFERENCE_CASCADE,
	REFERENCE_SET_NULL,
	REFERENCE_SET_DEFAULT,
	REFERENCE__N
};
/* "CASCADE", "SET NULL", ...; anything else is NOTHING. */
enum reference_action reference_action_of(const char *text);
const char *reference_action_name(enum reference_action a);

struct reference {
	/* NULL: it is not among the tables. */
	const struct connector_table *child, *parent;
	/* As the system calls them. Of connector_schema.keys: without a parent
	 * it is values that are unique. */
	const char *child_name, *parent_name;
	const char *name; /* of the foreign key */
	size_t n;         /* columns */
	const char *columns[REFS_COLUMNS], *parent_columns[REFS_COLUMNS];
	enum reference_action on_delete, on_update;
	/* It may be broken within a transaction, and that without asking. */
	bool is_deferrable, is_deferred;
	bool is_numbered; /* the system numbers the parent's rows */
	/* Of connector_schema.keys. Rows may violate it: it was not validated,
	 * or such rows were found. */
	bool is_violated;
	/* Likewise: a collation lets it match texts that are not the same. */
	bool is_collated;
	bool is_partial; /* values that are unique only among some rows */
	const char
		*add_index; /* what to type: the columns have none; or NULL */
	/* To have another one in its place: "ALTER TABLE ... REFERENCES t (x)",
	 * to be followed by what it shall do; or NULL. */
	const char *replace;
};
struct references {
	struct arena *arena;
	struct reference *list;
	size_t n, cap;
};
struct reference *references_add(struct references *r);
/* The table that the system calls so; NULL: none of them. */
const struct connector_table *
references_table(const struct connector_table *tables, size_t n,
		 const char *name);
/* Finds the field that the table's side stores in this column. False: the
 * column is not replicated. */
bool references_field(const struct connector_table *t, const char *column,
		      uint32_t *out);
/* Are they one table of the system? Several syncs may have it, and a reference
 * names any of them. NULL is none. */
bool references_is_same(const struct connector_table *a,
			const struct connector_table *b);
/* The foreign key as the change log has it: a column that its side translates
 * (Side.references) refers to the column to which it is translated. */
struct reference reference_as_logged(const struct reference *r);
/* What apply needs to know of it, or of values that are unique; false: some
 * column of the child is not synced. */
bool reference_key(const struct reference *r, struct refs_key *out);

/* Places of the tables, each behind those that it refers to, as far as there is
 * such an order: rows of a load come in it. */
void references_order(const struct references *r,
		      const struct connector_table *tables, size_t n,
		      size_t *out);

/* For that order: a trigger of the table `of`, with this text, refuses its rows
 * by what stands in others (a month is closed). These come behind it, unless it
 * refers to them. */
void references_ask(struct references *r, const struct connector_table *tables,
		    size_t n, const struct connector_table *of,
		    const char *body);

/* What a person has to know. is_hidden: what the system changes by itself, its
 * capture does not tell; then the other sides have to do the same. */
void references_check(const struct references *r, bool is_hidden,
		      struct connector_findings *out);

/* -- the same on all sides? ------------------------------------------------ */
/* A foreign key that changes rows, in words that all kinds of system share:
 * connector_finding.fact. */
struct reference_fact {
	uint32_t child_id, parent_id; /* of the definition */
	size_t n;
	uint32_t fields[REFS_COLUMNS], parent_fields[REFS_COLUMNS];
	enum reference_action on_delete, on_update;
};
const char *reference_fact_text(const struct reference_fact *f,
				struct arena *arena);
bool reference_fact_read(const char *text, struct reference_fact *out);

#endif
