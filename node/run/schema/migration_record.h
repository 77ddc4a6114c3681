/* What a pass knows about its attempts, and the migration record that reports
 * them. Only for the files of migration_pass.h. */
#ifndef NODE_RUN_SCHEMA_MIGRATION_RECORD_H
#define NODE_RUN_SCHEMA_MIGRATION_RECORD_H

#include "cluster/core/tasks/tasks.h"
#include "node/run/schema/migration_pass.h"

enum {
	MIGRATION_RETRY_US = 500 * 1000, /* the first rest after a failure */
	/* If a step has succeeded so often and is still planned, the server
	 * prints its result in another way than the source does. */
	MIGRATION_SUCCESSES_MAX = 2,
	MIGRATION_NOTES_MAX = 100,
};

struct migration_attempt {
	unsigned n_succeeded, n_failed;
	int code;
	int64_t due_us;
	char why[TASK_TEXT_MAX];
};

/* -- migration_pass.c ------------------------------------------------------ */
/* Also sets the step's key in p->attempts. */
struct migration_attempt migration_find_attempt(const struct migration_pass *p,
						const struct diff_step *s,
						uint64_t *key);
bool migration_is_due(const struct migration_attempt *a);
bool migration_is_step_due(const struct migration_pass *p,
			   const struct diff_step *s);
/* May another statement begin? Any thread. */
bool migration_may_go_on(const struct migration_pass *p);
/* Records an attempt, which has failed if e has a code. */
void migration_note_result(struct migration_pass *p, const struct diff_step *s,
			   const struct err *e);
/* Makes and records an attempt, if one is due. */
void migration_run_step(struct migration_pass *p, const struct diff_step *s);

/* -- migration_record.c ---------------------------------------------------- */
/* Fills p->record from p->diff, and notes when the steps are due. */
void migration_record_make(struct migration_pass *p);
void migration_record_note(struct migration_pass *p, bool is_failure,
			   const char *text);
/* Adds the stored record's tables whose triggers have gone since. */
void migration_record_keep_triggered(struct migration_pass *p,
				     const Synod__Command__Migration *stored);

#endif
