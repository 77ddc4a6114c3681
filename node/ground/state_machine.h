/* The control state (cluster/core) under the state store. Applies on
 * the state thread and shows what is decided at once (decided.h); tells the
 * loop what changed, at once and again once it is durable. */
/* The event loop decides small entries in place of the idle state thread
 * (state_decide), and never at the same time. "State thread" covers both. */
#ifndef NODE_GROUND_STATE_MACHINE_H
#define NODE_GROUND_STATE_MACHINE_H

#include <stdatomic.h>

#include "cluster/core/control/command.h"
#include "cluster/core/control/control.h"
#include "cluster/store/state.h"
#include "node/ground/decided.h"

enum { MACHINE_HEARD_BYTES = 4096 };

struct machine {
	struct control control; /* state thread */
	unsigned pending;       /* changed by the open transaction, likewise */
	unsigned step;          /* changed since applied() was called, too */
	bool is_awaited;        /* it has more than routine entries, too */
	struct view_catalog *catalog; /* that of the newest view, likewise */
	atomic_uint changed;          /* durable and not yet taken, bits */
	atomic_uint live;             /* the same, decided */
	struct decided decided;
	/* Rows wait for a Tidy; how many of these there were. */
	atomic_bool is_behind;
	atomic_ulong n_tidied;
	/* Something was decided, bits of enum control_change. State thread. */
	void (*wake)(void *ctx, unsigned changed);
	/* Before that, of each command: the batch that it is, or NULL. Not of
	 * what tasks say of themselves. NULL: nobody listens. Of changes above
	 * MACHINE_HEARD_BYTES, only the length is given. */
	void (*hear)(void *ctx, const struct delivery_source *batch);
	void *wake_ctx;
};

/* False: the entry is no command, or none that can be read. Else the caller
 * clears the view. Any thread. */
bool machine_open_command(struct command_view *v,
			  const struct log_entry *entry);
/* The same with command_view_peek. */
bool machine_peek_command(struct command_view *v,
			  const struct log_entry *entry);

void machine_init(struct machine *m, void (*wake)(void *, unsigned), void *ctx);
void machine_clear(struct machine *m);
struct state_machine machine_hooks(struct machine *m);
/* Show what the state holds. The state thread is idle: before the first entry
 * is given to it, and after an image replaced the state. */
void machine_load(struct machine *m, struct state_store *state);
/* What changed since the last call, bits of enum control_change: durable; and
 * decided. Any thread. */
unsigned machine_take_changed(struct machine *m);
unsigned machine_take_live(struct machine *m);
/* The state was replaced by an image; the state thread is idle. */
void machine_replaced(struct machine *m, struct state_store *state);

#endif
