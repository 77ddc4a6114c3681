/* An additional session of the target, with a thread of its own, that writes
 * rows of an initial load. It has no checkpoint, so its owner must make sure
 * that it still has the task before it lets the session commit.
 *
 *   connecting ─▶ idle ─write─▶ busy ─▶ idle ─commit─▶ busy ─▶ idle
 *
 * After any error the session is failed for good. Only the task's thread may
 * call these functions, unless one says otherwise. */
#ifndef NODE_TASK_APPLY_WRITE_LOAD_SESSION_H
#define NODE_TASK_APPLY_WRITE_LOAD_SESSION_H

#include "connectors/interface/apply.h"

struct load_session;

/* Connects in the background. It borrows what the setup points to. */
struct load_session *load_session_open(const struct connector *k,
				       const struct apply_setup *setup);
/* Rolls back what is open, and frees the session. */
void load_session_close(struct load_session *s);
/* Makes the current call fail. Any thread may call it. */
void load_session_interrupt(struct load_session *s);
bool load_session_is_idle(struct load_session *s);

/* Each of these starts a call on an idle session. The rows are borrowed until
 * load_session_await returns. */
void load_session_write(struct load_session *s, const struct apply_row *rows,
			size_t n);
void load_session_commit(struct load_session *s);
/* Calls apply_monitor.count_writes. No transaction may be open. */
void load_session_count(struct load_session *s, struct apply_writes *out);
/* Waits for that call. Returns false if the session has failed. */
bool load_session_await(struct load_session *s);

#endif
