/* The comparisons of the plan stage. */
#ifndef NODE_DEFINE_PLAN_INTERNAL_H
#define NODE_DEFINE_PLAN_INTERNAL_H

#include "node/define/plan/plan.h"

struct plan_comparison {
	struct define_plan *plan;
	const struct compile *compile;
	const Synod__Definition__Definition *old, *new;
};

/* -- breaker.c ------------------------------------------------------------- */
void compare_breaker(struct plan_comparison *k,
		     const Synod__Definition__Sync *was,
		     const Synod__Definition__Sync *s,
		     struct line_subject what);

/* -- conflict_rules.c ------------------------------------------------------ */
void compare_policies(struct plan_comparison *k,
		      const Synod__Definition__Sync *was,
		      const Synod__Definition__Sync *s,
		      struct line_subject what);
void compare_table_rules(struct plan_comparison *k, struct line_subject what,
			 const Synod__Definition__Table *was,
			 const Synod__Definition__Table *t);
/* These two ignore conflict rules. */
bool compare_same_field(const Synod__Definition__Field *a,
			const Synod__Definition__Field *b);
bool compare_same_table(struct plan_comparison *k,
			const Synod__Definition__Table *a,
			const Synod__Definition__Table *b);
void compare_scripts(struct plan_comparison *k);

/* -- plan.c ---------------------------------------------------------------- */
/* Adds the line "SETTING WAS -> NOW" if the values differ. */
void compare_setting(struct plan_comparison *k, struct line_subject what,
		     const char *setting, const char *was, const char *now);

/* -- settings.c ------------------------------------------------------------ */
/* These return a setting as the plan shows it, in the plan's arena. */
const char *compare_backlog_text(struct define_plan *p,
				 const Synod__Definition__Sync *s);
const char *compare_batching_text(struct define_plan *p,
				  const Synod__Definition__Batching *b);
const char *compare_schema_text(struct define_plan *p,
				const Synod__Definition__Definition *d,
				const Synod__Definition__Sync *s);
void compare_put_sensitive(struct plan_text *l,
			   const Synod__Definition__Table *was,
			   const Synod__Definition__Table *t);

/* -- shadow_mode.c --------------------------------------------------------- */
/* `was` is NULL for a new sync. */
void compare_shadow_mode(struct plan_comparison *k,
			 const Synod__Definition__Sync *was,
			 const Synod__Definition__Sync *s);

/* -- sites.c --------------------------------------------------------------- */
/* Returns the name to show for a member of a sync. A site list is shown once,
 * so this is the list's name for its first site and NULL for the others. */
const char *compare_member(const Synod__Definition__Definition *d,
			   const Synod__Definition__Sync *s, size_t at);
/* Appends a summary such as "+ 2 sites, - 1 site". */
void compare_put_sites(struct plan_text *l, const Synod__Definition__Table *was,
		       const Synod__Definition__Table *t);

/* -- tables.c -------------------------------------------------------------- */
/* The sync must exist in both definitions. */
void compare_tables(struct plan_comparison *k,
		    const Synod__Definition__Sync *was,
		    const Synod__Definition__Sync *s);

#endif
