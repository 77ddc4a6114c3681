#include "node/admin/definition/overwrites.h"

#include <inttypes.h>

#include "base/phrase.h"
#include "base/thread.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/security/scrub.h"
#include "connectors/common/constraint/replica_mode.h"
#include "connectors/interface/connector.h"
#include "node/admin/admin.h"
#include "node/define/common/plan_line.h"
#include "node/diff/cascade_count.h"
#include "node/diff/impact.h"
#include "proto/keyless.h"
#include "proto/level.h"

/* What the repair journal needs for a row besides its two versions. */
enum { JOURNAL_ROW_BYTES = 64 };
enum { PLAN_BUDGET_US = 8 * 1000 * 1000, RESUME_BUDGET_US = 2 * 1000 * 1000 };

struct overwrites {
	struct admin *admin;
	struct define_plan *plan;
	struct catalog *before, *after;
	struct impact_counter *counter;
	uint64_t journal_bytes; /* of the entries that exist */
	uint64_t journal_limit;
	const char *cluster;
	uint32_t resumed_id; /* a table; 0: a revision is planned */
	int64_t budget_us, dependents_us; /* in all; left for foreign keys */
	uint32_t level;
	bool has_backlog;
};

/* One target of one sync, which is what an entry of the journal holds. */
struct target_total {
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Connection *connection;
	struct cascade_count *dependents;
	bool is_journaled, is_unbounded, keeps_extra;
	uint64_t bytes;
};

/* -- which tables are written ---------------------------------------------- */
/* The side whose rows replace those of the others. */
static const Synod__Definition__Side *
winning_side(const struct catalog_table *t)
{
	const Synod__Definition__Policy *policy = t->sync->policy;
	const Synod__Definition__Side *side =
		catalog_side(t, t->sync->initial->authority_id);

	if (!side && policy &&
	    policy->rule == SYNOD__DEFINITION__POLICY__RULE__PREFER)
		side = catalog_side(t, policy->prefer_id);
	return side && side->is_source ? side : t->table->sides[0];
}

/* At another address, the connection may be another database. */
static bool has_moved(const struct overwrites *o,
		      const Synod__Definition__Side *side)
{
	const Synod__Definition__Connection *was =
		catalog_connection(o->before, side->connection_id);
	const struct connector *connector = connectors_find(was->type);

	return connector->kind != NATIVE_NONE &&
	       !define_is_same_address(
		       connector, was,
		       catalog_connection(o->after, side->connection_id));
}

/* Completes the request. False: the revision leaves the target's rows alone. */
static bool is_rewritten(const struct overwrites *o, struct impact_request *r)
{
	const struct catalog_table *t = r->table;
	const struct catalog_table *old =
		catalog_current(o->before, t->table->id);

	if (!r->target || !r->target->is_target || write_gate_is_closed(t))
		return false;
	if (o->resumed_id && t->table->id != o->resumed_id)
		return false;
	r->deletes = o->resumed_id ||
		     resync_replica_is_resynchronized(o->before, t, r->target);
	r->includes_foreign = resync_replica_cuts_over(o->before, t);
	r->source = r->deletes ? t->table->sides[0] : winning_side(t);
	if (r->deletes)
		return true;
	if (r->source == r->target || catalog_is_load_off(t->sync))
		return false;
	/* With an inventory, only the applications' changes are replicated. */
	if (!old)
		return !t->table->inventory_id;
	if (!catalog_side(old, r->source->connection_id) ||
	    !catalog_side(old, r->target->connection_id))
		return true;
	r->deletes = !t->is_two_way &&
		     (has_moved(o, r->source) || has_moved(o, r->target));
	if (r->deletes)
		return true;
	r->first_field = old->table->n_fields;
	return t->table->n_fields > r->first_field;
}

/* Conflict rules then choose the winner, and the conflict journal keeps the
 * loser, as the line of class "first load" says. */
static bool is_resolved_by_rules(const struct impact_request *r)
{
	return r->table->is_two_way && !r->deletes &&
	       !r->table->sync->initial->authority_id;
}

/* -- one table ------------------------------------------------------------- */
static struct line_counts counts_of(const struct overwrites *o,
				    const struct impact_request *r,
				    const struct impact_result *found)
{
	struct line_counts counts = {.n_overwritten = found->n_overwritten +
						      found->n_unread,
				     .n_deleted = found->n_deleted};

	if (r->deletes && !r->table->table->keeps_deleted)
		counts.n_deleted += found->is_compared ? found->n_unread
						       : counts.n_overwritten;
	if (found->is_partial && !found->n_unread)
		counts.accuracy = LINE_AT_LEAST;
	else if (found->is_partial || !found->is_compared || o->has_backlog ||
		 (r->table->is_two_way &&
		  (r->deletes || is_resolved_by_rules(r))))
		counts.accuracy = LINE_AT_MOST;
	return counts;
}

static void put_effect(struct plan_text *l, const struct line_counts *counts,
		       const char *source)
{
	const char *bound = line_bound(counts->accuracy);
	const uint64_t n = counts->n_overwritten ? counts->n_overwritten
						 : counts->n_deleted;

	if (n == 0) {
		line_put(l, "rows in %s may be replaced from %s",
			 counts->target, source);
		return;
	}
	line_put(l, "%s%" PRIu64 " row%s in %s will be %s", bound, n,
		 phrase_s(n), counts->target,
		 counts->n_overwritten ? "overwritten" : "deleted");
	if (counts->n_overwritten && counts->n_deleted)
		line_put(l, ", and %s%" PRIu64 " deleted,", bound,
			 counts->n_deleted);
	line_put(l, " to match %s", source);
}

static void put_basis(struct plan_text *l, const struct impact_result *found)
{
	if (!found->is_compared)
		line_put(l, "; the rows could not be compared");
	else if (found->is_partial)
		line_put(
			l,
			"; only the first %" PRIu64
			" rows were compared, of which %" PRIu64 " will change",
			found->n_read, found->n_overwritten + found->n_deleted);
	if (found->n_unread)
		line_put(l, ", and the table's size is an estimate");
}

static void report_table(struct overwrites *o, const struct impact_request *r,
			 struct target_total *total)
{
	struct line_counts counts = {.accuracy = LINE_UNKNOWN};
	struct impact_result found = {0};
	struct plan_text l = {0};
	struct err e = {0};
	const int rc = impact_count(o->counter, r, &found, &e);

	total->keeps_extra |= found.may_have_extra && !r->deletes &&
			      !r->first_field && !r->table->is_two_way &&
			      !keyless_is(r->table->table);
	if (is_resolved_by_rules(r) && !found.is_compared)
		return;
	if (rc == 0 && !is_resolved_by_rules(r))
		cascade_count_add(total->dependents, r, &found);
	if (rc == 0 && !found.is_partial &&
	    found.n_overwritten + found.n_deleted == 0)
		return;
	if (rc == 0)
		counts = counts_of(o, r, &found);
	/* The plan cannot tell which records are in the ID map. */
	const bool has_id_map = total->connection->has_book && counts.n_deleted;

	if (has_id_map && counts.accuracy == LINE_EXACT)
		counts.accuracy = LINE_AT_MOST;
	counts.sync = total->sync->name;
	counts.table = r->table->table->name;
	counts.target = total->connection->name;
	put_effect(&l, &counts,
		   catalog_name(o->after, r->source->connection_id, ""));
	if (rc)
		line_put(&l, "; they could not be counted: %s",
			 SCRUB(o->after, &e));
	else
		put_basis(&l, &found);
	if (has_id_map)
		line_put(
			&l,
			r->includes_foreign
				? "; this includes records that Synod has never written, if they have a key"
				: "; records that Synod has never written or matched are kept");
	line_add_counts(o->plan, LINE_OVERWRITE, &counts, l.text);
	if (is_resolved_by_rules(r))
		return;
	total->is_journaled = true;
	total->is_unbounded |= rc || counts.accuracy == LINE_AT_LEAST;
	total->bytes += counts.n_overwritten *
				(JOURNAL_ROW_BYTES + 2 * found.row_bytes) +
			found.n_deleted * (JOURNAL_ROW_BYTES + found.row_bytes);
}

/* An API limits its requests, so it is not asked for rows that conflict rules
 * resolve. A table that wants history is sent messages, which replace nothing.
 */
static void report_api_table(struct overwrites *o,
			     const struct impact_request *r,
			     struct target_total *total)
{
	const struct connector *k = connectors_find(total->connection->type);
	const struct line_counts counts = {.sync = total->sync->name,
					   .table = r->table->table->name,
					   .target = total->connection->name,
					   .accuracy = LINE_UNKNOWN};
	struct plan_text l = {0};

	if (is_resolved_by_rules(r) || r->target->wants_history)
		return;
	if (!k->trees.writes_unread ||
	    !k->trees.writes_unread(total->connection, r->target->table)) {
		report_table(o, r, total);
		return;
	}
	put_effect(&l, &counts,
		   catalog_name(o->after, r->source->connection_id, ""));
	line_add_counts(o->plan, LINE_OVERWRITE, &counts, l.text);
	line_add(
		o->plan, LINE_IRREVERSIBLE, of_sync(counts.sync),
		"table %s of %s cannot be read before a write, "
		"so its records may be overwritten without a way back; "
		"export them first, or describe its 'get' and 'changes' requests",
		r->target->table, counts.target);
}

/* -- one target ------------------------------------------------------------ */
static void report_dependent(struct overwrites *o, struct target_total *total,
			     const struct cascade_total *c)
{
	const uint64_t n = c->n_deleted + c->n_changed;
	const struct line_counts counts = {.sync = total->sync->name,
					   .table = c->table,
					   .target = total->connection->name,
					   .n_overwritten = c->n_changed,
					   .n_deleted = c->n_deleted,
					   .accuracy = !n ? LINE_UNKNOWN
						       : c->is_partial
							       ? LINE_AT_LEAST
							       : LINE_EXACT};
	const char *bound = line_bound(counts.accuracy);
	struct plan_text l = {0};

	line_put(&l, "foreign keys in %s %s", counts.target,
		 n ? "will"
		   : "may delete or change rows, which were not counted");
	if (c->n_deleted)
		line_put(&l, " delete %s%" PRIu64 " row%s%s", bound,
			 c->n_deleted, phrase_s(c->n_deleted),
			 c->n_changed ? " and" : "");
	if (c->n_changed)
		line_put(&l, " clear references in %s%" PRIu64 " row%s", bound,
			 c->n_changed, phrase_s(c->n_changed));
	if (n && c->follows_updates)
		line_put(&l, ", and may update references");
	line_add_counts(o->plan, LINE_OVERWRITE, &counts, l.text);
	total->is_unbounded |= c->is_partial;
	total->bytes += n * JOURNAL_ROW_BYTES + c->bytes;
}

static void report_dependents(struct overwrites *o, struct target_total *total)
{
	const int64_t begun_us = thread_now_us();
	const struct cascade_total *c;
	struct err e = {0};

	if (cascade_count_run(total->dependents, o->dependents_us, &e))
		line_add(
			o->plan, LINE_WARNING, of_sync(total->sync->name),
			"the counts omit what the foreign keys of %s delete or change: %s",
			total->connection->name, SCRUB(o->after, &e));
	o->dependents_us -= thread_now_us() - begun_us;
	for (size_t at = 0; (c = cascade_count_next(total->dependents, &at));)
		report_dependent(o, total, c);
}

static void report_journal(struct overwrites *o, const struct target_total *t)
{
	const struct line_subject what = of_sync(t->sync->name);
	const char *name = t->connection->name;
	const int limit_mib = (int)(o->journal_limit >> 20);

	if (o->level < LEVEL_JOURNAL)
		line_add(
			o->plan, LINE_IRREVERSIBLE, what,
			"the repair journal cannot keep the old rows of %s until all nodes are upgraded; "
			"back them up first",
			name);
	else if (t->bytes > o->journal_limit)
		line_add(
			o->plan, LINE_IRREVERSIBLE, what,
			"the old rows of %s need up to %" PRIu64
			" MiB, but the repair journal holds only the first %d MiB; "
			"back them up first",
			name, (t->bytes >> 20) + 1, limit_mib);
	else if (t->is_unbounded)
		line_add(o->plan, LINE_IRREVERSIBLE, what,
			 "the size of the old rows of %s is unknown, "
			 "and the repair journal holds only the first %d MiB; "
			 "back them up first",
			 name, limit_mib);
	else
		line_add(o->plan, LINE_NOTE, what,
			 "the repair journal keeps the old rows of %s; "
			 "to put them back, see synodctl repair journal",
			 name);
	if (o->level >= LEVEL_JOURNAL && o->journal_bytes &&
	    o->journal_bytes + t->bytes > o->journal_limit)
		line_add(
			o->plan, LINE_WARNING, what,
			"the old rows of %s will evict the oldest entries of the repair journal, "
			"which then cannot be undone; "
			"see synodctl repair journal",
			name);
}

static void read_journal_bytes(const struct kv *kv, void *ctx)
{
	struct overwrites *o = ctx;

	o->journal_bytes = repair_journal_bytes(kv);
	o->journal_limit = repair_journal_limit(kv);
}

static void report_target(struct overwrites *o, struct target_total *total)
{
	const struct connector *k = connectors_find(total->connection->type);

	if (!k || !k->read.open)
		return;
	for (size_t i = 0; i < total->sync->n_tables &&
			   !worker_is_closing(&o->admin->ground->definer);
	     i++) {
		struct impact_request r = {
			.table = catalog_table(o->after,
					       total->sync->tables[i]->id)};

		r.target = catalog_side(r.table, total->connection->id);
		if (!is_rewritten(o, &r))
			continue;
		if (k->traits.uses_adapter)
			report_api_table(o, &r, total);
		else
			report_table(o, &r, total);
	}
	if (!replica_mode_is_on(total->sync, k))
		report_dependents(o, total);
	if (total->keeps_extra)
		line_add(
			o->plan, LINE_NOTE, of_sync(total->sync->name),
			"in tables with a key, the load keeps any rows that only %s has",
			total->connection->name);
	if (total->is_journaled)
		report_journal(o, total);
}

static void report_sync(struct overwrites *o,
			const Synod__Definition__Sync *sync)
{
	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		const struct connector_target target = admin_target(
			o->admin,
			catalog_connection(o->after, sync->connection_ids[i]),
			o->cluster);
		struct target_total total = {
			.sync = sync,
			.connection = target.connection,
			.dependents = cascade_count_new(&target)};

		report_target(o, &total);
		cascade_count_free(total.dependents);
	}
}

static void report_definition(struct overwrites *o,
			      const struct define_env *env,
			      const Synod__Definition__Definition *d)
{
	const Synod__Definition__Definition none =
		SYNOD__DEFINITION__DEFINITION__INIT;

	o->before = catalog_of(env->current ? env->current : &none);
	o->after = catalog_of(d);
	o->cluster = env->cluster;
	o->level = env->level;
	o->dependents_us = o->budget_us / 2;
	const struct task_spec spec = {
		.catalog = o->after,
		.target = admin_target(o->admin, NULL, env->cluster),
		.level = env->level,
		.scripts = &o->admin->ground->stats.scripts};

	o->counter = impact_new(&spec, o->plan->unreached, o->budget_us);
	for (size_t i = 0; i < d->n_syncs; i++)
		report_sync(o, d->syncs[i]);
	impact_free(o->counter);
	catalog_free(o->after);
	catalog_free(o->before);
}

void overwrites_report(struct admin *admin, const struct define_env *env,
		       bool has_backlog, struct define_plan *plan)
{
	struct overwrites o = {.admin = admin,
			       .plan = plan,
			       .budget_us = PLAN_BUDGET_US,
			       .has_backlog = has_backlog};

	state_read(admin->ground->state, read_journal_bytes, &o);
	report_definition(&o, env, plan->definition);
}

void overwrites_report_resume(struct admin *admin, const struct define_env *env,
			      uint32_t table_id, struct define_plan *plan)
{
	struct overwrites o = {.admin = admin,
			       .plan = plan,
			       .budget_us = RESUME_BUDGET_US,
			       .resumed_id = table_id};

	report_definition(&o, env, env->current);
}
