/* Each revision restarts a sync's apply task, and a new monitor would inspect
 * every table before the first write. So a task with many tables leaves its
 * observations in this process for its own next run. Any task's thread. */
#include <pthread.h>
#include <stdlib.h>

#include "base/digest.h"
#include "node/task/apply/check/internal.h"

struct handover {
	struct handover *next;
	uint32_t task_id;
	uint64_t epoch, applied;
	struct monitor monitor;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct handover *handovers;

static uint64_t digest_table(const struct apply *a, uint32_t table_id)
{
	const struct catalog_table *t =
		catalog_table(a->spec->catalog, table_id);

	if (!t)
		return 0;
	const ProtobufCMessage *m = &t->table->base;
	uint8_t *packed = mem_alloc(protobuf_c_message_get_packed_size(m) + 1);
	const uint64_t digest =
		digest64(packed, protobuf_c_message_pack(m, packed));

	free(packed);
	return digest;
}

static void free_handover(struct handover *h)
{
	if (h)
		monitor_free(&h->monitor);
	free(h);
}

/* Removes the task's entry and returns it, or NULL. It frees those that are too
 * old. The caller holds the lock. */
static struct handover *take_handover(const struct apply *a)
{
	struct handover *found = NULL;

	for (struct handover **at = &handovers; *at;) {
		struct handover *h = *at;
		const bool is_usable = monitor_may_continue(a, &h->monitor);

		if (is_usable && h->task_id != a->spec->id) {
			at = &h->next;
			continue;
		}
		*at = h->next;
		if (is_usable)
			found = h;
		else
			free_handover(h);
	}
	return found;
}

bool monitor_may_continue(const struct apply *a, const struct monitor *x)
{
	return x->n > MONITOR_FEW_TABLES && x->stepped_us &&
	       apply_now(a) - x->stepped_us < MONITOR_BREAK_US &&
	       !x->is_fresh && !x->has_loss && !x->skip_to &&
	       !x->problem.code && !x->reported.code;
}

void monitor_hand_over(struct apply *a)
{
	struct monitor *x = &a->check->monitor;

	if (!monitor_may_continue(a, x))
		return;
	struct handover *h = mem_alloc(sizeof *h);

	for (size_t i = 0; i < x->n; i++)
		x->tables[i].digest = digest_table(a, x->tables[i].id);
	*h = (struct handover){.task_id = a->spec->id,
			       .epoch = a->spec->epoch,
			       .applied = a->applied,
			       .monitor = *x};
	*x = (struct monitor){0};
	pthread_mutex_lock(&lock);
	free_handover(take_handover(a));
	h->next = handovers;
	handovers = h;
	pthread_mutex_unlock(&lock);
}

bool monitor_take_over(struct apply *a, uint64_t applied)
{
	struct monitor *x = &a->check->monitor;

	pthread_mutex_lock(&lock);
	struct handover *h = take_handover(a);

	pthread_mutex_unlock(&lock);
	if (!h || h->epoch != a->spec->epoch || h->applied != applied) {
		free_handover(h);
		return false;
	}
	x->tables = h->monitor.tables;
	x->n = h->monitor.n;
	x->next = h->monitor.next;
	free(h);
	for (size_t i = 0; i < x->n; i++) {
		struct monitor_table *t = &x->tables[i];

		if (t->digest == digest_table(a, t->id))
			continue;
		sample_free(&t->sample);
		*t = (struct monitor_table){0};
	}
	return true;
}
