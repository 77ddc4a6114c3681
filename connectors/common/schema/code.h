/* The objects that contain a user's code, or only make sense with it: routines,
 * triggers, policies, comments and the like. The server prints their SQL, so
 * they only suit the same product. A mirror copies them if its sync allows
 * that, and otherwise names those that differ (diff_code.c).
 *
 * Pure; one thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_CODE_H
#define CONNECTORS_COMMON_SCHEMA_CODE_H

#include "connectors/common/schema/writer.h"

/* In the order of creation. */
enum code_kind {
	CODE_ROUTINE,
	CODE_TRIGGER,
	CODE_POLICY,
	CODE_ROW_SECURITY,
	CODE_FORCED_SECURITY,
	CODE_INDEX, /* of a materialized view */
	CODE_COMMENT,
	CODE_OTHER /* always has an obstacle */
};

struct code_object {
	/* An OBJECT_OTHER. `options` is its state, to compare. `statement`
	 * creates it. A routine can only replace a version whose `parent` is a
	 * prefix of its own. `uses` has the names of relations
	 * and types, and the keys of their members. A trigger's `details` are
	 * the triggers that must fire after it. */
	struct schema_object base;
	enum code_kind kind;
	/* How `uses` and `calls` refer to it; "": they do not. */
	const char *key;
	const char *path; /* of a routine, without its arguments; or "" */
	const char *drop; /* SQL */
	/* SQL that fails if `statement` must not run, and ends with a
	 * semicolon; or "". */
	const char *check;
	bool replaces; /* `statement` needs no `drop` of an earlier version */
	/* SQL that admits no rows while a restrictive policy is missing; or "".
	 */
	const char *substitute;
	/* A trigger that fires for replicated rows. No `statement` creates one.
	 */
	bool is_unguarded;
	/* A routine that writing a row or building an object may call. */
	bool is_evaluated;
	bool has_superuser_owner;
};

struct code_list {
	struct code_object *objects;
	size_t n;
	/* Of Synod's role in PostgreSQL. */
	bool is_superuser, bypasses_row_security;
};

/* Adds one to m->code. The result is valid until the next one is added. */
struct code_object *code_add(struct schema_model *m, enum code_kind kind,
			     const char *noun, const char *table,
			     const char *name);
/* The key of a column, index, constraint, trigger or policy of a relation. */
const char *code_member_key(const char *relation, const char *name,
			    struct arena *arena);
/* The same MariaDB or MySQL statement, in a session with the settings that its
 * object keeps. `sql_mode` may be NULL. */
const char *code_with_settings(const struct ddl_writer *w, const char *sql,
			       const char *sql_mode, const char *charset,
			       const char *collation);

#endif
