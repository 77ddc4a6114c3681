/* Options that are more than a word. A definition writes them in YAML, a
 * Connection stores each as JSON, and a connector reads both as this tree: so
 * one reader finds the problems of a text and makes sense of what was stored.
 *
 * Pure; any thread; a tree lives in the arena of whoever made it. */
#ifndef CONNECTORS_INTERFACE_OPTION_TREE_H
#define CONNECTORS_INTERFACE_OPTION_TREE_H

#include <stdio.h>

#include "proto/definition_types.h"
#include "proto/value.h"

enum connector_tree_kind {
	CONNECTOR_TREE_NULL,
	CONNECTOR_TREE_TEXT,
	CONNECTOR_TREE_WORD, /* a number, true or false, as JSON writes it */
	CONNECTOR_TREE_MAPPING,
	CONNECTOR_TREE_LIST
};

struct connector_tree {
	enum connector_tree_kind kind;
	const char *name; /* in its mapping; else "" */
	const char *text; /* of a text or a word; else "" */
	struct connector_tree *first, *next;
	const void *origin; /* for whoever made it */
};

/* A new last member of parent, which may be NULL. Borrows the name. */
struct connector_tree *connector_tree_add(struct connector_tree *parent,
					  const char *name,
					  struct arena *arena);
/* The member of that name; NULL: none, or t is NULL or no mapping. */
struct connector_tree *connector_tree_at(const struct connector_tree *t,
					 const char *name);
size_t connector_tree_count(const struct connector_tree *t);
/* Gives t what the JSON says. False: it is none. */
bool connector_tree_read(struct connector_tree *t, struct bytes json,
			 struct arena *arena);
/* As JSON without blanks, members in their order. */
const char *connector_tree_json(const struct connector_tree *t,
				struct arena *arena);
/* What it is where it stands without quotes. */
enum connector_tree_kind connector_tree_plain(const char *text);

/* -- problems -------------------------------------------------------------- */
enum connector_problem_kind {
	CONNECTOR_BAD_VALUE,
	CONNECTOR_BAD_TYPE,
	CONNECTOR_UNKNOWN_KEY, /* these two are about its name */
	CONNECTOR_MISSING_KEY,
	CONNECTOR_CONFLICT,
	CONNECTOR_REFERENCE,
	CONNECTOR_SECRET /* its text must not be shown */
};
struct connector_problem {
	const struct connector_tree *at;
	size_t offset; /* in its text */
	enum connector_problem_kind kind;
	const char *text, *note; /* what is wrong, and the way out */
};
struct connector_problems {
	void *ctx;
	void (*add)(void *ctx, const struct connector_problem *p);
	/* The one of n words that may have been meant; or NULL. */
	const char *(*nearest)(const char *typed, const char *const *words,
			       size_t n);
};

/* -- a kind with such options ---------------------------------------------- */
/* Options that come with the program, as the YAML of one connection. Its first
 * line is a comment that says what it is. */
struct connector_known {
	const char *name; /* NULL ends the list */
	const char *text;
};

struct connector_trees {
	/* The option that names a known text, over which the others are laid,
	 * and the one with names and what is put in for each {name}. The second
	 * is not stored. */
	const char *known_option, *vars_option;
	const struct connector_known *known;
	/* Tells every problem of a mapping of all options, to which both was
	 * done. NULL: no option of this kind is a tree. */
	void (*vet)(const struct connector_tree *options, struct arena *arena,
		    const struct connector_problems *problems);
	/* Prints a whole definition that begins with the known text. */
	void (*sample)(const char *name, const struct connector_tree *known,
		       struct arena *arena, FILE *out);
	/* Why the connector state that was kept under `old` must not be used
	 * under `now`, with the ways out; NULL: it may. */
	const char *(*refuse_move)(const Synod__Definition__Connection *old,
				   const Synod__Definition__Connection *now,
				   struct arena *arena);
	/* Is the table only written, so that its reader gives no rows? */
	bool (*is_unreadable)(const Synod__Definition__Connection *connection,
			      const char *table);
	/* Is read.include_foreign unable to find the table's rows? Optional. */
	bool (*hides_foreign)(const Synod__Definition__Connection *connection,
			      const char *table);
	/* Can a write replace a record that could not be read before? */
	bool (*writes_unread)(const Synod__Definition__Connection *connection,
			      const char *table);
	/* Adds to the options whatever keeps the tables of `current` working as
	 * they do under `old`, although a built-in description has changed. */
	void (*carry_over)(struct connector_tree *options,
			   const Synod__Definition__Definition *current,
			   const Synod__Definition__Connection *old,
			   struct arena *arena);
};

#endif
