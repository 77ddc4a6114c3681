/* The state that the engine and its causes share within one capture task. It
 * belongs to the capture's thread. Workers read only spec, ports and tables. */
#ifndef NODE_TASK_RECONCILE_ENGINE_CONTEXT_H
#define NODE_TASK_RECONCILE_ENGINE_CONTEXT_H

#include "node/task/reconcile/engine/barrier.h"
#include "node/task/reconcile/engine/engine.h"
#include "node/task/reconcile/reconcile.h"
#include "proto/definition.pb-c.h"

/* An idle cause checks the state for new work at this interval. */
enum { RECONCILE_CHECK_US = 1000 * 1000 };

struct reconcile_context {
	const struct task_spec *spec;
	const struct task_ports *ports;
	struct reconcile_host host;
	struct verifier *verifier;
	struct read_budget budget;        /* Workers use it, too. */
	struct referrer_cache *referrers; /* Likewise. */
	uint64_t command_index;           /* UINT64_MAX until one is noted. */
	bool is_replica_reported; /* The task's status names a replica. */

	/* Batches name the tables that were rewound, and the bidirectional
	 * tables that may hold uncaptured writes. They do so until rewound_us
	 * and resynced_us, because rows are still in flight when a gap ends. */
	uint32_t *rewound_ids, *resyncing_ids;
	size_t n_rewound, n_resyncing;
	int64_t rewound_us, resynced_us;
	bool is_leaving_rewind; /* The batch being sealed leaves such a gap. */

	/* These are set while the context is attached. */
	struct capture_handle *handle;
	struct translate_capture *translate;

	/* These are set while it is started. */
	struct engine *engine;
	struct reconcile_gap *gap; /* NULL if there is no gap. */
	struct barrier_answer answer;
	int64_t completion_us; /* The next check for finished tables. */
};

static inline uint32_t context_connection(const struct reconcile_context *c)
{
	return task_connection(c->spec->id);
}

static inline const char *context_name(const struct reconcile_context *c)
{
	return catalog_name(c->spec->catalog, context_connection(c), "");
}

static inline uint32_t context_sync_of(const struct reconcile_context *c,
				       const struct connector_table *t)
{
	return catalog_table(c->spec->catalog, t->table->id)->sync->id;
}

static inline int64_t context_now(const struct reconcile_context *c)
{
	return c->ports->now_us(c->ports->ctx);
}

static inline uint64_t context_decided(const struct reconcile_context *c)
{
	return c->ports->decided(c->ports->ctx);
}

/* The command can be lost. Only the state shows whether it took effect. */
static inline int context_propose(struct reconcile_context *c,
				  const ProtobufCMessage *body)
{
	return task_propose(c->ports, body, ++*c->host.last_ticket);
}

static inline bool context_is_accepted(const struct reconcile_context *c,
				       uint64_t ticket)
{
	return c->host.is_accepted(c->host.ctx, ticket);
}

static inline void context_report(struct reconcile_context *c,
				  const struct err *e, const char *hint)
{
	c->host.report(c->host.ctx, e, hint);
}

/* Returns true if the table's sources, except those in `without`, have finished
 * their initial loads. Until then, a comparison would mistake their rows for
 * rows that this side has deleted. */
bool context_is_loaded(const struct reconcile_context *c,
		       const struct connector_table *t, connection_set without);

#endif
