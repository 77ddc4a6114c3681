#include "node/run/overdue.h"

#include "cluster/core/delivery/hold.h"
#include "cluster/core/expiry/expiry.h"
#include "cluster/core/expiry/journals.h"
#include "cluster/core/ledger/dead_letter/superseded.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/storage/purge.h"

/* A healthy task reports its position within this time. */
enum { OVERDUE_TASK_GRACE_US = 3 * 1000 * 1000 };
enum { OVERDUE_ARENA_BYTES = 4096 };
#define RESWEEP_MIN_US (INT64_C(5) * 1000 * 1000)
#define RESWEEP_MAX_US (INT64_C(3600) * 1000 * 1000)

const char *overdue_kind_name(enum overdue_kind kind)
{
	static const char *const names[OVERDUE__N] = {
		"node",    "task",  "conflicts",   "dead_letters",
		"repairs", "undos", "differences", "erasure"};

	return names[kind];
}

static void count_overdue(struct overdue *o, enum overdue_kind kind,
			  uint64_t id, uint64_t count)
{
	o->totals[kind] += count;
	for (size_t i = 0; i < o->n_holders; i++)
		if (o->holders[i].kind == kind && o->holders[i].id == id) {
			o->holders[i].count += count;
			return;
		}
	if (o->n_holders < OVERDUE_LISTED)
		o->holders[o->n_holders++] =
			(struct overdue_holder){kind, id, count};
}

/* -- purges ---------------------------------------------------------------- */
static void find_unpurged_nodes(const struct kv *kv, int64_t now_us,
				struct overdue *o)
{
	struct purge_status s;

	if (!purge_round(kv).index)
		return;
	purge_status_overall(kv, now_us, &s);
	for (size_t i = 0; i < s.n_members; i++)
		if (!s.members[i].purged_us && !s.members[i].is_removed)
			count_overdue(o, OVERDUE_NODE, s.members[i].id, 1);
}

static void find_lagging_tasks(const struct kv *kv, int64_t now_us,
			       struct overdue *o)
{
	struct tasks tasks = {0};
	uint64_t entry;

	if (!purge_due_entry(kv, now_us - OVERDUE_TASK_GRACE_US, UINT64_MAX,
			     &entry))
		return;
	tasks_load(&tasks, kv);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct task *t = &tasks.list[i];

		if (task_kind(t->id) == TASK_APPLY && t->born_index < entry &&
		    holds_position(&tasks, t->id, 0, task_low_index(t)) < entry)
			count_overdue(o, OVERDUE_TASK, t->id, 1);
	}
	tasks_clear(&tasks);
}

static bool is_unpurged(const struct purge_status *s)
{
	return s->phase == PURGE_HELD || s->phase == PURGE_RUNNING;
}

/* The command needs a moment to finish an erasure that is due at once. An
 * incomplete one is never finished, because a repetition takes its place. */
static bool is_left_unfinished(const Synod__Command__ErasureRecord *r,
			       int64_t now_us)
{
	return r->is_complete && erasure_is_unfinished(r) &&
	       r->due_us <= now_us - OVERDUE_TASK_GRACE_US;
}

/* A closed erasure that waits only for deliveries needs no operator and no
 * database. The pauses double, because each sweep reads the whole state. */
static bool needs_resweep(const Synod__Command__ErasureRecord *r,
			  int64_t now_us)
{
	const int64_t paused_us = now_us - r->sweep_us;

	return r->kept_index && r->swept_index &&
	       r->obstacles == ERASURE_UNDELIVERED &&
	       paused_us >= RESWEEP_MIN_US &&
	       (paused_us >= RESWEEP_MAX_US ||
		paused_us >= r->sweep_us - r->closed_us);
}

/* Counts those that are unfinished, or whose purge is held or running. */
static void count_overdue_erasures(const struct kv *kv, int64_t now_us,
				   struct overdue *o)
{
	const Synod__Command__ErasureRecord *r;
	struct purge_status s;
	struct arena arena;

	purge_status_overall(kv, now_us, &s);
	const bool is_purging = is_unpurged(&s);

	arena_init(&arena, OVERDUE_ARENA_BYTES);
	for (uint64_t id = 0; (r = erasure_next(kv, id, &arena));) {
		id = r->id;
		if (needs_resweep(r, now_us))
			o->resweep_id = id;
		if (is_left_unfinished(r, now_us)) {
			count_overdue(o, OVERDUE_ERASURE, id, 1);
			o->n_erasures++;
		} else if (is_purging && r->due_us <= now_us) {
			purge_status(kv, r->purge_index, now_us, &s);
			o->n_erasures += is_unpurged(&s);
		}
		arena_clear(&arena);
	}
	arena_free(&arena);
}

/* -- records. Their IDs ascend with time. ---------------------------------- */
static void find_old_letters(const struct kv *kv, const struct catalog *catalog,
			     int64_t cutoff_us, struct overdue *o)
{
	struct ledger_letter l = {0};

	while (ledger_next_letter(kv, l.id + 1, &l) && l.time_us < cutoff_us) {
		const struct catalog_table *t =
			catalog_table(catalog, l.table_id);

		if (t && !superseded_is_stripped(&l))
			count_overdue(o, OVERDUE_DEAD_LETTERS, t->sync->id, 1);
	}
}

static void find_old_journals(const struct kv *kv,
			      const struct catalog *catalog, int64_t cutoff_us,
			      struct overdue *o)
{
	const struct catalog_table *t;
	struct ledger_conflict c = {0};
	struct repair_record r = {0};
	struct verification_table v;

	while (ledger_next_conflict(kv, c.id + 1, &c) && c.time_us < cutoff_us)
		if (conflict_is_open(c.state))
			count_overdue(o, OVERDUE_CONFLICTS, c.sync_id, 1);
	while (repair_journal_next(kv, r.id, &r) && r.started_us < cutoff_us) {
		const enum repair_use use = expiry_repair_use(kv, catalog, &r);

		if (use != REPAIR_USE_NONE)
			count_overdue(o,
				      use == REPAIR_USE_UNDO ? OVERDUE_UNDOS
							     : OVERDUE_REPAIRS,
				      r.sync_id, 1);
	}
	for (size_t i = 0; (t = catalog_at(catalog, i)); i++) {
		verification_table_read(kv, t->table->id, &v);
		if (v.result.n_listed && v.result.updated_us < cutoff_us)
			count_overdue(o, OVERDUE_DIFFERENCES, t->sync->id,
				      v.result.n_listed);
	}
}

void overdue_find(const struct kv *kv, int64_t now_us, struct overdue *out)
{
	const struct expiry x = expiry_read(kv);

	*out = (struct overdue){0};
	find_unpurged_nodes(kv, now_us, out);
	find_lagging_tasks(kv, now_us, out);
	count_overdue_erasures(kv, now_us, out);
	if (!x.ages_s[AGE_JOURNAL] && !x.ages_s[AGE_DLQ])
		return;
	struct catalog *catalog = catalog_load(kv);

	find_old_journals(kv, catalog, expiry_cutoff(&x, AGE_JOURNAL, now_us),
			  out);
	find_old_letters(kv, catalog, expiry_cutoff(&x, AGE_DLQ, now_us), out);
	catalog_free(catalog);
}
