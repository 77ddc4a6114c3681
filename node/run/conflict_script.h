/* Conflicts that a definition leaves to a script. The node that leads
 * finds them in the journal, calls the script, on a thread of its own, and
 * proposes what it says; a script that fails or takes too long leaves the
 * conflict to a person. The result stands in the log, so nobody else has to run
 * the script, and another leader goes on where this one was.
 *
 * From LEVEL_STILL on the conflicts of a row are answered one after the other,
 * each against the row as it is by then, and again if it goes on meanwhile
 * (docs/internals/design/versions.md).
 *
 * Holds nothing that must survive. Loop thread. */
#ifndef NODE_RUN_CONFLICT_SCRIPT_H
#define NODE_RUN_CONFLICT_SCRIPT_H

#include "base/arena.h"
#include "cluster/core/definitions/catalog.h"
#include "cluster/core/ledger/conflict/question.h"
#include "node/ground/worker.h"
#include "node/script/script.h"

struct running;

struct referee {
	struct worker worker;
	uint64_t from_id;  /* conflicts below it were looked at */
	uint64_t again_id; /* the first of those that still waits; 0: none */
	size_t n_proposed; /* their fates come before the next look */
	int64_t due_us;
	bool is_busy;
	bool is_at_end; /* of the journal, with the last look */
};

int referee_open(struct running *run, struct err *e);
void referee_close(struct running *run);
/* Begin to look, when it is time and this node leads. */
void referee_turn(struct running *run);

/* -- conflict_script_call.c: one conflict, pure
 * ------------------------------------ */
struct referee_verdict {
	struct bytes
		change; /* a PATCH, in the arena; empty: a person decides */
	char text[LEDGER_TEXT_MAX]; /* which scripts, or why not */
};
struct referee_case {
	const struct ledger_conflict *conflict;
	struct question_now now; /* empty: the pair is judged as it was */
};
/* Ask the scripts of all its fields that wait for one. meters: what they count
 * into, or NULL. */
void referee_call(const struct catalog *catalog,
		  const struct referee_case *asked, struct arena *arena,
		  const struct script_meters *meters,
		  struct referee_verdict *out);

#endif
