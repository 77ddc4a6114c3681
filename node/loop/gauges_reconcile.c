/* Metrics of verification, for each table. They come from the replicated state,
 * so all nodes report the same values, and counters survive a restart. */
#include <string.h>

#include "base/phrase.h"
#include "cluster/core/delivery/write_gate.h"
#include "node/admin/overview/overview.h"
#include "node/loop/gauges.h"
#include "node/node.h"
#include "proto/parity.h"

enum {
	US_PER_S = 1000 * 1000,
	/* Leaves room in METRIC_LABEL_MAX for one more label. */
	TABLE_LABEL_MAX = METRIC_LABEL_MAX - 32
};

static const char prefix[] = "synod_reconcile_";

enum series {
	SERIES_STATE,
	SERIES_VERIFIED,
	SERIES_INTERVAL,
	SERIES_DIFFERENCES,
	SERIES_COMPARED,
	SERIES_REPAIRED,
	SERIES__N
};

static const char *const series[SERIES__N] = {
	"synod_reconcile_state",
	"synod_reconcile_last_success_timestamp_seconds",
	"synod_reconcile_interval_seconds",
	"synod_reconcile_differences",
	"synod_reconcile_rows_verified_total",
	"synod_reconcile_rows_repaired_total",
};

struct table_series {
	struct stats *stats;
	char label[TABLE_LABEL_MAX];
};

/* A table's name can contain anything, and can be too long. */
static void set_table_label(struct table_series *t, const char *sync,
			    const char *table)
{
	t->label[0] = '\0';
	phrase_add(t->label, sizeof t->label, "sync=\"%s\",table=\"", sync);
	for (const char *c = table; *c; c++) {
		const bool is_continuation = (*c & 0xc0) == 0x80;

		if (!is_continuation && strlen(t->label) + 8 > sizeof t->label)
			break;
		phrase_add(t->label, sizeof t->label, "%s%c",
			   strchr("\"\\\n", *c) ? "\\" : "",
			   *c == '\n' ? 'n' : *c);
	}
	phrase_add(t->label, sizeof t->label, "\"");
}

/* key NULL: it has no further label. */
static void set_series(const struct table_series *t, enum series which,
		       const char *key, const char *value, uint64_t number)
{
	char label[METRIC_LABEL_MAX] = "";

	phrase_add(label, sizeof label, "%s", t->label);
	if (key)
		phrase_add(label, sizeof label, ",%s=\"%s\"", key, value);
	struct metric *m = stats_series(t->stats, series[which], label);

	metric_set(m, (int64_t)number);
	metric_hide(m, false);
}

static void set_table_series(const struct table_series *t,
			     const Synod__Admin__TableVerification *v,
			     uint64_t every_us)
{
	const enum parity_state state = parity_state_of(v);

	set_series(t, SERIES_STATE, "state", parity_name(state), 1);
	if (state == PARITY_NOT_SYNCED)
		return;
	set_series(t, SERIES_VERIFIED, NULL, NULL,
		   (uint64_t)v->verified_us / US_PER_S);
	if (v->obstacle == SYNOD__ADMIN__TABLE_VERIFICATION__OBSTACLE__CLEAR)
		set_series(t, SERIES_INTERVAL, NULL, NULL, every_us / US_PER_S);
	set_series(t, SERIES_COMPARED, NULL, NULL, v->n_verified_total);
	set_series(t, SERIES_REPAIRED, NULL, NULL, v->n_repaired_total);
	/* Before the first verification, 0 would read as equal. */
	if (!v->verified_us)
		return;
	set_series(t, SERIES_DIFFERENCES, "kind", "missing", v->n_missing);
	set_series(t, SERIES_DIFFERENCES, "kind", "extra", v->n_extra);
	set_series(t, SERIES_DIFFERENCES, "kind", "changed", v->n_changed);
}

void gauges_read_reconcile(struct node *n)
{
	struct table_series t = {.stats = &n->ground.stats};
	struct arena arena;
	struct overview_builder o = {
		.admin = &n->admin,
		.arena = &arena,
		.view = decided_view(&n->ground.machine.decided)};

	/* Tables go, and states change. */
	for (struct metric *m = t.stats->registry.head; m; m = m->next)
		if (strncmp(m->name, prefix, sizeof prefix - 1) == 0)
			metric_hide(m, true);
	o.all = o.view ? catalog_definition(o.view->catalog) : NULL;
	arena_init(&arena, 16384);
	for (size_t i = 0; o.all && i < o.all->n_syncs; i++) {
		/* Its targets are expected to differ. */
		if (sync_is_shadow(o.all->syncs[i]))
			continue;
		const Synod__Admin__SyncVerification *v =
			overview_verification(&o, o.all->syncs[i]);

		for (size_t j = 0; j < v->n_tables; j++) {
			set_table_label(&t, o.all->syncs[i]->name,
					v->tables[j]->table);
			set_table_series(&t, v->tables[j], v->every_us);
		}
	}
	arena_free(&arena);
	view_unref(o.view);
}
