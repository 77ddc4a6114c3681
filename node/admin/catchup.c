#include "node/admin/catchup.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "cluster/core/ledger/resync/resync.h"
#include "node/admin/admin.h"

enum { CATCHUP_LOOK_US = 20 * 1000, CATCHUP_RETRY_US = 200 * 1000 };

struct catchup {
	struct admin *admin;
	_Atomic uint32_t connection_id;
	_Atomic uint64_t wanted, passed; /* waits, which are numbered */

	uint64_t asked; /* the wait that the last proposal was for */
	uint64_t token; /* the index of that proposal; 0: it has none */
	bool is_proposing, is_freed;
	int64_t due_us;
	struct ledger_barrier barrier;
};

struct catchup *catchup_new(struct admin *admin)
{
	struct catchup *c = mem_zero(1, sizeof *c);

	c->admin = admin;
	return c;
}

void catchup_free(struct catchup *c)
{
	if (c && c->is_proposing)
		c->is_freed = true;
	else
		free(c);
}

void catchup_begin(struct catchup *c, uint32_t connection_id)
{
	c->connection_id = connection_id;
	c->wanted++;
}

bool catchup_is_done(struct catchup *c)
{
	return c->passed == c->wanted;
}

uint64_t catchup_index(const struct catchup *c)
{
	return c->barrier.index;
}

static void take_token(void *room, void *ctx, int code, uint64_t index)
{
	struct catchup *c = ctx;

	c->is_proposing = false;
	c->token = code ? 0 : index;
	if (c->is_freed)
		free(c);
}

static void ask_capture(struct catchup *c, int64_t now_us)
{
	Synod__Command__Barrier body = SYNOD__COMMAND__BARRIER__INIT;
	struct err e = {0};

	c->asked = c->wanted;
	uint32_t id = c->connection_id;

	body.asked_ids = &id;
	body.n_asked_ids = 1;
	c->token = 0;
	c->due_us = now_us + CATCHUP_RETRY_US;
	c->is_proposing = true;
	if (admin_propose(c->admin, &body.base,
			  (struct submission){take_token, c->admin, c}, &e))
		c->is_proposing = false;
}

static void read_catchup_barrier(const struct kv *kv, void *ctx)
{
	struct catchup *c = ctx;

	c->barrier = ledger_barrier_of(kv, c->connection_id);
}

void catchup_turn(struct catchup *c, int64_t now_us)
{
	if (c->passed == c->wanted || c->is_proposing || now_us < c->due_us)
		return;
	if (c->asked != c->wanted || !c->token) {
		ask_capture(c, now_us);
		return;
	}
	c->due_us = now_us + CATCHUP_LOOK_US;
	state_read(c->admin->ground->state, read_catchup_barrier, c);
	if (c->barrier.passed >= c->token)
		c->passed = c->asked;
}
