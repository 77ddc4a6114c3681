/* Resolves `backlog` and `key_index`, and determines whether the sync's targets
 * could be resynchronized after their changes were skipped. */
#include <string.h>

#include "base/phrase.h"
#include "connectors/common/table/recovery.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* What a resynchronization could do for the targets of a sync. */
struct survey {
	const char *obstacle; /* why it must hold the log; or NULL */
	bool has_events, has_history;
	size_t n_indexed; /* tables that get a key index now */
};

static bool is_new_table(const struct sync_work *w,
			 const Synod__Definition__Table *t)
{
	for (size_t i = 0; w->old && i < w->old->n_tables; i++)
		if (w->old->tables[i]->id == t->id)
			return w->old->has_no_key_index !=
			       w->out->has_no_key_index;
	return true;
}

static const char *find_obstacle(const struct recovery_case *c,
				 struct recovery r)
{
	if (r.kind == RECOVERY_NONE)
		return r.why;
	if (c->target->traits.uses_adapter)
		return "the writes to an HTTP API cannot be skipped";
	if (catalog_is_load_off(c->sync) && c->target->read.open)
		return "with `load: none` a resynchronization cannot tell deleted rows from a target's own";
	return NULL;
}

static void warn_of_loss(struct compile *c, const struct recovery_case *one,
			 struct recovery r)
{
	if (r.kind == RECOVERY_INDEXED && c->env->level < LEVEL_COMPLETE_LOG)
		r.why = "the key index requires all nodes to be upgraded";
	if (!r.why || one->target->read.open || !one->source->capture.leave_gap)
		return;
	line_warn(
		c->plan, of_sync(one->sync->name), one->table->name,
		line_format(
			c->plan,
			"after a lost replication position, "
			"%s receives all rows again but may miss %s from that period, "
			"because %s",
			one->place.connection->name,
			r.kind == RECOVERY_NONE ? "changes" : "deletes",
			r.why));
}

static void survey_table(struct compile *c, const struct sync_work *w,
			 const Synod__Definition__Table *t, struct survey *s)
{
	const struct compile_connection *source =
		compile_connection_of(c, t->sides[0]->connection_id);
	bool is_indexed = false;

	for (size_t i = 1; source && source->connector && i < t->n_sides; i++) {
		const struct compile_connection *k =
			compile_connection_of(c, t->sides[i]->connection_id);

		if (!k || !k->connector)
			continue;
		const struct recovery_case one = {.source = source->connector,
						  .target = k->connector,
						  .place = compile_target(c, k),
						  .sync = w->out,
						  .table = t,
						  .side = t->sides[i]};
		const struct recovery r = recovery_of(&one);
		const struct tracking_options o =
			tracking_options_of(k->connector, k->definition);

		s->has_history |= tracking_has_history(&o, t, t->sides[i]);
		if (!s->obstacle)
			s->obstacle =
				s->has_history
					? "its history tables need every change"
					: find_obstacle(&one, r);
		s->has_events |= !k->connector->read.open;
		is_indexed |= r.kind == RECOVERY_INDEXED;
		if (is_new_table(w, t))
			warn_of_loss(c, &one, r);
	}
	s->n_indexed += is_indexed && is_new_table(w, t);
}

/* The ledger must know exactly which changes a returning side has. */
static void survey_sides(struct compile *c, const struct sync_work *w,
			 struct survey *s)
{
	for (size_t i = 0; i < w->out->n_connection_ids; i++) {
		const struct compile_connection *k =
			compile_connection_of(c, w->out->connection_ids[i]);

		if (k && k->connector && !k->connector->traits.has_transactions)
			s->obstacle =
				"a side has no transactions, so its checkpoint does not tell what it has";
	}
}

static void describe_obstacle(struct compile *c, const char *sync,
			      bool is_unexpected, const char *obstacle)
{
	line_add(
		c->plan, is_unexpected ? LINE_WARNING : LINE_NOTE,
		of_sync(sync),
		"a target that is down or paused holds the change log even beyond the backlog limit, "
		"because %s",
		obstacle);
}

static void describe_backlog(struct compile *c, const struct sync_work *w,
			     const struct survey *s)
{
	const struct line_subject what = of_sync(w->out->name);

	if (s->obstacle)
		describe_obstacle(c, w->out->name,
				  w->old || w->text->backlog.at_limit_key,
				  s->obstacle);
	else if (s->has_events && !(w->old && w->old->skips_backlog))
		line_add(
			c->plan, LINE_NOTE, what,
			"a target that is down or paused beyond the backlog limit gets the current rows instead of each change; "
			"to keep every change, set `backlog: { at_limit: hold }`");
}

static void refuse_early(struct compile *c, const struct define_sync *s)
{
	if (s->backlog.limit_key || !s->has_key_index ||
	    (s->backlog.at_limit_key &&
	     s->backlog.at_limit == DEFINE_BACKLOG_RESYNC))
		config_problem_add(c->problems, s->key->place, PROBLEM_CONFLICT,
				   "'%s' requires all nodes to be upgraded; "
				   "finish the upgrade, or remove it",
				   s->has_key_index ? "backlog" : "key_index");
}

void resolve_backlog(struct compile *c, const struct sync_work *w)
{
	const struct define_backlog *b = &w->text->backlog;
	const bool wants_skip = b->at_limit_key
					? b->at_limit == DEFINE_BACKLOG_RESYNC
					: !w->old || w->old->skips_backlog;
	struct survey s = {0};

	w->out->backlog_limit = (uint64_t)b->limit;
	w->out->has_no_key_index = !w->text->has_key_index;
	w->out->splits_transactions = b->large == DEFINE_LARGE_SPLIT;
	if (w->out->splits_transactions && c->env->level < LEVEL_SPLITS)
		config_problem_add(
			c->problems, b->large_key->place, PROBLEM_CONFLICT,
			"'large_transactions' requires all nodes to be upgraded; finish the upgrade, or remove it");
	if (w->out->is_two_way)
		survey_sides(c, w, &s);
	for (size_t i = 0; !w->out->is_two_way && i < w->out->n_tables; i++)
		survey_table(c, w, w->out->tables[i], &s);
	if (s.has_history && w->out->splits_transactions)
		config_problem_add(
			c->problems, b->large_key->place, PROBLEM_CONFLICT,
			"a history table needs whole transactions; remove 'large_transactions: split'");
	if (c->env->level < LEVEL_COMPLETE_LOG) {
		refuse_early(c, w->text);
		return;
	}
	w->out->skips_backlog = wants_skip && !s.obstacle;
	if (wants_skip)
		describe_backlog(c, w, &s);
	if (s.n_indexed)
		line_add(
			c->plan, LINE_NOTE, of_sync(w->out->name),
			"the keys of %zu table%s are indexed so that deletes survive a lost position, "
			"which takes 2 MB (serial keys) to 100 MB (UUIDs) per million rows in each node's state%s; "
			"`key_index: false` turns this off",
			s.n_indexed, phrase_s(s.n_indexed),
			catalog_is_load_off(w->out) ||
					(w->old && w->old->has_no_key_index)
				? " and one scan of the source's keys"
				: "");
}

static bool is_resync_written(const struct compile *c, const char *sync)
{
	for (size_t i = 0; i < c->text->n_syncs; i++)
		if (strcmp(c->text->syncs[i].name, sync) == 0)
			return c->text->syncs[i].backlog.at_limit_key != NULL;
	return false;
}

/* Without reported cascades, a parent that was deleted and inserted again would
 * keep its former children. With them, a re-sent delete can still cascade to a
 * row that waits for its new parent. The cascade check restores that row's
 * descendants only if they are replicated and were loaded. */
void resolve_backlog_cascade(struct compile *c, uint32_t table_id,
			     bool is_reported)
{
	for (size_t i = 0; i < c->out->n_syncs; i++) {
		Synod__Definition__Sync *s = c->out->syncs[i];
		const Synod__Definition__Sync *old =
			lookup_sync_named(c->env->current, s->name);

		if (s == old || !s->is_two_way || !s->skips_backlog ||
		    !lookup_table(s, table_id))
			continue;
		if (is_reported && !catalog_is_load_off(s) &&
		    is_resync_written(c, s->name))
			continue;
		s->skips_backlog = false;
		describe_obstacle(
			c, s->name, old != NULL,
			is_reported
				? "a re-sent delete could cascade to rows that cannot be restored"
				: "a side does not report the changes that its foreign keys cascade to");
	}
}
