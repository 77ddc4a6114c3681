/* The schema that synodctl replicate gives the target. The command creates it
 * in phases (ddl_step.h), and the state file records which steps are done:
 *
 *   target_schema.c   makes the steps
 *   foreign_keys.c    decides when each foreign key is added
 *   install.c         rehearses and runs them
 *   surplus*.c        remove what the source has lost meanwhile
 *   schema_report.c   shows them in the plan */
#ifndef NODE_CTL_REPLICATE_TARGET_SCHEMA_H
#define NODE_CTL_REPLICATE_TARGET_SCHEMA_H

#include "node/ctl/replicate/ddl_step.h"
#include "node/ctl/replicate/replicate.h"

struct target_schema {
	struct replicate *r;
	struct schema_translation x;
	struct ddl_steps steps;
	const char
		*method; /* of reading the source's own DDL; NULL: translated */
	const char
		*why_translated; /* although the product is the same; or NULL */
	bool lacks_privileges;   /* to create a table in the rehearsal */
};

/* -- target_schema.c ------------------------------------------------------- */
/* Before the load: chooses the method, and makes the steps. */
int target_schema_plan(struct replicate *r, struct target_schema *out);
/* After the load: makes the steps again, from the catalogs as they are now. */
int target_schema_refresh(struct replicate *r, struct target_schema *out);
/* Has the plan chosen the source's own DDL? */
bool target_schema_has_code(const struct replicate *r);
/* Does the definition get `schema_code: allow`? */
bool target_schema_mirrors_code(const struct replicate *r);
/* Does the command create this table? Or did the target have it before? */
bool target_schema_creates(const struct replicate *r, const char *table);
bool target_schema_is_own(const struct replicate *r, const char *table);
/* Had the mirror added the step's object when the catalogs were read? */
bool target_schema_has_added(const struct target_schema *s,
			     const struct ddl_step *step);

/* -- large_tables.c -------------------------------------------------------- */
/* Records which of the selected tables are large. */
int target_schema_find_large_tables(struct replicate *r);
bool target_schema_is_large(const struct replicate *r, const char *table);
bool target_schema_has_large(const struct replicate *r);
/* Is this object of the source an index that waits for the load? It may be
 * NULL. */
bool target_schema_defers_index(const struct replicate *r,
				const struct schema_model *source,
				const struct schema_object *index);

/* -- foreign_keys.c -------------------------------------------------------- */
/* Counts the source's rows that violate each key. */
int target_schema_find_orphans(struct target_schema *s);
/* Does so for the keys that it has left to this target's validation. */
void target_schema_count_late_orphans(struct target_schema *s,
				      const struct schema_model *target);
/* May the target need this key of the source during the load? */
bool target_schema_may_need_key(const struct replicate *r,
				const struct schema_object *key);
/* Sets the phases of the foreign keys. A table whose rows could not be kept
 * equal without one of them is added to the unstreamed tables. */
void target_schema_place_keys(struct target_schema *s);

/* -- install.c ------------------------------------------------------------- */
/* Tries the steps without changing the target, and sets their errors. */
int target_schema_rehearse(struct target_schema *s);
/* Runs the steps up to this phase that are not done yet. The failure of a step
 * is its `error`, and only that of a table fails the call. */
int target_schema_install(struct target_schema *s, enum ddl_phase phase);
/* Lets all steps run again. */
void target_schema_forget_steps(struct replicate *r);

/* -- surplus.c ------------------------------------------------------------- */
/* Approves the drop of one table or column that the command has created. False:
 * none is pending, or it cannot be approved now. */
bool surplus_approve_drop(struct replicate *r);
/* Drops those of the unstreamed tables that no longer have the source's
 * columns, so that they are created again. False: there was none. */
bool surplus_drop_outdated(struct replicate *r,
			   const struct schema_translation *x);
/* Warns of the columns that such tables still have beyond the source's. */
void surplus_show_columns(struct replicate *r,
			  const struct schema_translation *x);

/* -- surplus_grants.c ------------------------------------------------------ */
/* Revokes the privileges on copied relations that the source does not grant. */
int surplus_revoke_grants(struct replicate *r,
			  const struct schema_translation *x);

/* -- schema_report.c ------------------------------------------------------- */
int target_schema_show(struct target_schema *s);
/* Fails, and lists them all, if tables could not be created. */
int target_schema_check_tables(const struct target_schema *s,
			       bool is_rehearsal);
void target_schema_show_orphans(struct replicate *r, const char *prefix);
bool target_schema_has_orphans(const struct replicate *r);

#endif
