/* The decisions for each kind of subject, and the timing that they share. */
#ifndef NODE_EVOLUTION_CONTROLLER_INTERNAL_H
#define NODE_EVOLUTION_CONTROLLER_INTERNAL_H

#include "node/evolution/controller/controller.h"

enum { CONTROLLER_MS = 1000, CONTROLLER_S = 1000 * 1000 };

/* The limits of the rest between two attempts. */
struct controller_pace {
	int64_t min_us, max_us;
};

/* The subject as it is once these facts are noted. */
struct schema_subject controller_recall(const struct schema_subject *s,
					uint64_t facts, int64_t now_us);
/* When an attempt is due: at once for new facts or after progress, and then the
 * less often the longer the facts stay the same. An attempt that found work but
 * was interrupted gets the shortest rest. */
int64_t controller_due_us(const struct schema_subject *s,
			  struct controller_pace pace);
/* A table that pauses again and again is resumed less often. */
int64_t controller_resume_rest_us(const struct schema_subject *s);
uint64_t controller_mix(uint64_t digest, uint64_t fact);
/* NULL: the task has none. */
const Synod__Command__Migration *
controller_find_record(const struct schema_facts *f, uint32_t task_id);

/* Does the target's record list the table as swapped or as one to rebuild, or
 * does it have a rebuild to finish? */
bool controller_has_rebuild(const struct schema_facts *f,
			    const struct catalog_table *t);
/* Is a side of a renamed table stuck, perhaps because it has repeated the
 * rename? */
bool controller_awaits_rename(const struct schema_facts *f,
			      const Synod__Definition__Sync *s,
			      const Synod__Definition__Table *t);

struct schema_decision controller_decide_table(const struct schema_facts *f,
					       const struct schema_subject *s);
/* Changes the decision d about a table if a rebuild is due sooner. `s` has the
 * facts of d noted. is_resuming: d checks whether a paused table fits again. */
void controller_decide_rebuild(const struct schema_facts *f,
			       const struct schema_subject *s, bool is_resuming,
			       struct schema_decision *d);
struct schema_decision controller_decide_sync(const struct schema_facts *f,
					      const struct schema_subject *s);
struct schema_decision controller_decide_target(const struct schema_facts *f,
						const struct schema_subject *s);

#endif
