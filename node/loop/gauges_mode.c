/* Metrics of syncs that are, or have been, in shadow mode. They come from the
 * replicated state, so all nodes report the same values. */
#include <string.h>

#include "base/phrase.h"
#include "node/admin/overview/overview.h"
#include "node/loop/gauges.h"
#include "node/node.h"

static const char shadow_prefix[] = "synod_shadow_";

static void show_mode_series(struct stats *stats, const char *name,
			     const char *label, uint64_t number)
{
	struct metric *m = stats_series(stats, name, label);

	metric_set(m, (int64_t)number);
	metric_hide(m, false);
}

/* The tables of one target are adjacent. Returns where the next one begins. */
static size_t set_target_series(struct stats *stats, const char *sync,
				const Synod__Admin__ModeInfo *mode, size_t at)
{
	static const char *const results[] = {"written", "deleted", "refused"};
	const char *target = mode->tables[at]->connection;
	uint64_t sums[3] = {0};

	for (; at < mode->n_tables &&
	       strcmp(mode->tables[at]->connection, target) == 0;
	     at++) {
		sums[0] += mode->tables[at]->n_written;
		sums[1] += mode->tables[at]->n_deleted;
		sums[2] += mode->tables[at]->n_refused;
	}
	for (size_t i = 0; i < 3; i++) {
		char label[METRIC_LABEL_MAX] = "";

		phrase_add(label, sizeof label,
			   "sync=\"%s\",side=\"%s\",result=\"%s\"", sync,
			   target, results[i]);
		show_mode_series(stats, "synod_shadow_changes_total", label,
				 sums[i]);
	}
	return at;
}

static void set_mode_series(struct stats *stats, const char *sync,
			    const Synod__Admin__ModeInfo *mode)
{
	char label[METRIC_LABEL_MAX] = "";

	phrase_add(label, sizeof label, "sync=\"%s\"", sync);
	show_mode_series(stats, "synod_shadow_mode", label,
			 mode->is_shadow != 0);
	show_mode_series(stats, "synod_shadow_switching", label,
			 mode->n_pending);
	for (size_t at = 0; at < mode->n_tables;)
		at = set_target_series(stats, sync, mode, at);
}

void gauges_read_modes(struct node *n)
{
	struct stats *stats = &n->ground.stats;
	struct arena arena;
	struct overview_builder o = {
		.admin = &n->admin,
		.arena = &arena,
		.view = decided_view(&n->ground.machine.decided)};

	for (struct metric *m = stats->registry.head; m; m = m->next)
		if (strncmp(m->name, shadow_prefix, strlen(shadow_prefix)) == 0)
			metric_hide(m, true);
	o.all = o.view ? catalog_definition(o.view->catalog) : NULL;
	arena_init(&arena, 16384);
	for (size_t i = 0; o.all && i < o.all->n_syncs; i++) {
		const Synod__Admin__ModeInfo *mode =
			overview_mode(&o, o.all->syncs[i]);

		if (mode)
			set_mode_series(stats, o.all->syncs[i]->name, mode);
	}
	arena_free(&arena);
	view_unref(o.view);
}
