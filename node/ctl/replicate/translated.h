/* The target's schema as a translation of the source's schema model, with
 * column types that are chosen from the source's values. The choices are stored
 * in r->state under "columns", so they survive a resume once that is saved.
 * Tables are given by their canonical names in the source. */
#ifndef NODE_CTL_REPLICATE_TRANSLATED_H
#define NODE_CTL_REPLICATE_TRANSLATED_H

#include "node/ctl/replicate/ddl_step.h"
#include "node/ctl/replicate/replicate.h"

/* -- translated.c ---------------------------------------------------------- */
/* Adds the steps that create the selected tables that the target lacks, and
 * their objects. An object that cannot be translated gets a step without `sql`.
 * The steps of tables that an interrupted run has created are repeated. */
int translated_steps(struct replicate *r, const struct schema_translation *x,
		     struct ddl_steps *out);

/* -- translated_cutover.c -------------------------------------------------- */
/* Adds the PHASE_AT_CUTOVER steps, from the catalogs as they are then. */
int translated_cutover_steps(struct replicate *r,
			     const struct schema_translation *x,
			     struct ddl_steps *out);

/* Is this translated object a foreign key that only those steps add? */
bool translated_is_late_key(const struct replicate *r,
			    const struct schema_object *o);

/* -- choice_state.c -------------------------------------------------------- */
/* Prints the plan's lines about the chosen types and value rules. */
void translated_show_choices(struct replicate *r);
/* Does the table need options in the definition? */
bool translated_has_fields(const struct replicate *r, const char *table);
/* Writes them, indented as keys of its entry under `tables:`. */
void translated_put_fields(struct replicate *r, const char *table, FILE *out);
/* Why a node cannot convert the table's values, so that it must be copied at
 * the cut-over; NULL: it can. */
const char *translated_why_unstreamed(const struct replicate *r,
				      const char *table);

#endif
