/* A source transaction is written only when its end is in the log. If it fills
 * the log or the state first, flow control holds its source, and the end never
 * comes. The task then asks for a higher limit, or commits what it has read. */
#include <stdio.h>

#include "cluster/core/delivery/backlog.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/gather/internal.h"
#include "node/task/apply/read/read.h"
#include "proto/definition.pb-c.h"

/* Longer than flow control needs to let a smaller transaction end. */
enum { REPORT_US = 5 * 1000 * 1000 };

struct pinned {
	uint64_t index, bytes;
};

static void read_pinned(const struct kv *kv, void *arg)
{
	struct pinned *p = arg;

	p->bytes = backlog_bytes_after(kv, p->index);
}

/* The log is freed from its beginning, so other sources would soon stop too. */
static bool endangers_others(const struct apply *a, struct store_usage log)
{
	struct pinned p = {.index = a->upto};

	if (!a->ports->state || !store_reaches(log, LIMIT_SPLIT_PERCENT))
		return false;
	a->ports->state(a->ports->ctx, read_pinned, &p);
	return p.bytes >= log.quota / 2;
}

/* Held changes have filled the store, and their release follows the beginning
 * of the transaction. */
static bool blocks_release(const struct apply *a)
{
	return holding_next_release(a, a->upto) <= a->group.at;
}

/* Such a source reports a whole backlog as one transaction. */
static bool source_joins_transactions(const struct apply *a)
{
	const struct connector *c = task_connector(
		a->spec, a->ports, connection_first(a->group.open));

	return c && c->traits.joins_txns;
}

static enum store_kind find_tight_store(const struct apply *a,
					const struct task_stores *s)
{
	if (store_reaches(s->log, LIMIT_TIGHT_PERCENT))
		return STORE_LOG;
	return apply_sync(a)->is_two_way &&
			       store_reaches(s->state, LIMIT_TIGHT_PERCENT)
		       ? STORE_STATE
		       : STORE_NONE;
}

static const char *open_source(const struct apply *a)
{
	return catalog_name(a->spec->catalog, connection_first(a->group.open),
			    "a former source");
}

static void report_oversize(struct apply *a, enum store_kind store)
{
	char hint[TASK_TEXT_MAX];
	struct err e = {0};

	err_set(&e, ERR_FULL,
		"a transaction of %.63s does not fit in the %s, so that source is waiting; nothing is lost",
		open_source(a), store_name(store));
	snprintf(
		hint, sizeof hint,
		"raise the limit (synodctl limit set %s SIZE), "
		"or commit it in parts with `backlog: { large_transactions: split }` in the sync",
		store == STORE_LOG ? "log" : "state");
	task_report(a->ports, &e, hint);
}

/* Returns why the transaction is committed in parts, or NULL if it waits. */
static const char *find_split_reason(const struct apply *a,
				     struct store_usage log)
{
	_Static_assert(LIMIT_SPLIT_PERCENT == 85, "the message names it");
	if (apply_sync(a)->splits_transactions)
		return "the sync has `large_transactions: split`";
	if (source_joins_transactions(a))
		return "this source reports its whole backlog as one transaction";
	if (blocks_release(a))
		return "it cannot wait, because it blocks the release of held changes that fill the store";
	if (endangers_others(a, log))
		return "it cannot wait, because the log is 85% full and every other sync would stop";
	return NULL;
}

static void split_oversize(struct apply *a, enum store_kind store,
			   const char *reason)
{
	task_event(
		a->ports, "transaction_split", NULL,
		"a transaction of %.63s does not fit in the %s, and is committed in parts: %s; no change is lost",
		open_source(a), store_name(store), reason);
	a->cut_upto = a->group.at;
	large_clear(a);
}

void oversize_clear(struct apply *a)
{
	struct oversize *o = &a->gather->oversize;

	if (o->is_reported)
		task_report(a->ports, NULL, NULL);
	*o = (struct oversize){0};
}

bool oversize_step(struct apply *a)
{
	struct oversize *o = &a->gather->oversize;
	const struct target_group *g = &a->group;
	const struct task_stores stores = task_stores(a->ports);
	const enum store_kind store =
		g->open && !g->n_complete && !a->large.end && apply_sync(a)
			? find_tight_store(a, &stores)
			: STORE_NONE;

	if (!store || o->heard_index != g->heard_index) {
		oversize_clear(a);
		o->heard_index = g->heard_index;
	}
	if (!store)
		return false;
	if (!o->since_us)
		o->since_us = apply_now(a);
	/* A source also waits while earlier transactions are being freed. */
	if (apply_now(a) - o->since_us < REPORT_US)
		return false;
	const char *reason = find_split_reason(a, stores.log);

	if (reason) {
		split_oversize(a, store, reason);
		oversize_clear(a);
		return true;
	}
	/* The task is not stuck, and must not be skipped at its backlog limit.
	 */
	apply_note_progress(a);
	if (!o->is_reported)
		report_oversize(a, store);
	o->is_reported = true;
	return false;
}
