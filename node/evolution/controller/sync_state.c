/* When the leader checks whether tables have to join or leave a sync. */
#include <string.h>

#include "base/backoff.h"
#include "base/digest.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/tasks/task_reached.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/resolve.h"
#include "node/evolution/controller/internal.h"
#include "proto/level.h"

enum {
	/* A restore or a reload drops a table and creates it again. */
	DROP_GRACE_US = 10 * CONTROLLER_S,
	ROUND_US = LIMIT_JOIN_MS * CONTROLLER_MS,
	/* A database that does not answer is asked less often. */
	FAILED_MAX_US = 32 * ROUND_US,
};

/* -- dropped tables -------------------------------------------------------- */
bool schema_is_drop_final(const struct tasks_pause *p, int64_t wall_us)
{
	return wall_us - p->time_us > DROP_GRACE_US;
}

static bool has_migrated(const struct schema_facts *f, uint32_t task_id,
			 uint32_t table_id)
{
	const Synod__Command__Migration *m = controller_find_record(f, task_id);

	for (size_t i = 0; m && i < m->n_dropped_ids; i++)
		if (m->dropped_ids[i] == table_id)
			return true;
	return false;
}

/* The pause has opened a hold after the table's last change. If the pause lets
 * that hold be released, the target must have passed its end. */
static bool has_last_rows(const struct schema_facts *f, uint32_t task_id,
			  uint32_t table_id)
{
	const struct hold *h = holds_find(f->tasks, task_id, table_id);
	const uint64_t reached = task_reached(f->tasks, task_id);

	if (holds_is_paused(f->tasks, f->catalog, table_id))
		return h && !h->code && reached >= hold_last(h)->index;
	return f->level >= LEVEL_COMPLETE_LOG && !hold_is_pending(h, reached);
}

/* A target that keeps a dropped table must first get its last rows. */
static bool has_finished(const struct schema_facts *f,
			 const Synod__Definition__Sync *s, uint32_t target_id,
			 uint32_t table_id)
{
	const uint32_t task_id = task_apply_id(s->id, target_id);
	const struct connector *k = connector_in(
		f->connector, catalog_connection(f->catalog, target_id)->type);
	const bool has_rows = has_last_rows(f, task_id, table_id);

	if (k && !k->alter.read)
		return has_rows;
	return has_migrated(f, task_id, table_id) &&
	       (has_rows || s->mirrored_id);
}

/* Where partitions are captured as tables, dropping one is routine. */
static bool follows_drops(const struct schema_facts *f,
			  const Synod__Definition__Sync *s)
{
	const Synod__Definition__Connection *k =
		catalog_connection(f->catalog, s->connection_ids[0]);

	for (size_t i = 0; !s->is_two_way && i < k->n_options; i++)
		if (strcmp(k->options[i]->name, "partitions") == 0 &&
		    strcmp(k->options[i]->value, "tables") == 0)
			return true;
	return mirror_origin_id(s) != 0;
}

static bool is_finished(const struct schema_facts *f,
			const Synod__Definition__Sync *s,
			const struct tasks_pause *p)
{
	if (!follows_drops(f, s) ||
	    (evolve_is_away(p) && !schema_is_drop_final(p, f->wall_us)))
		return false;
	for (size_t i = !s->is_two_way; i < s->n_connection_ids; i++)
		if (s->connection_ids[i] != mirror_origin_id(s) &&
		    !has_finished(f, s, s->connection_ids[i], p->table_id))
			return false;
	return true;
}

/* -- the request ----------------------------------------------------------- */
/* Data migrations often set a sequence to the table's highest key. */
static bool needs_ranges(const struct schema_facts *f,
			 const Synod__Definition__Sync *s)
{
	for (size_t i = 0;
	     s->is_two_way && s->mirrored_id && i < s->n_connection_ids; i++) {
		const struct task *t = tasks_find(
			f->tasks, task_apply_id(s->id, s->connection_ids[i]));

		if (t && t->code == ERR_EXISTS)
			return true;
	}
	return false;
}

struct evolve_request schema_request_tables(const struct schema_facts *f,
					    const Synod__Definition__Sync *s)
{
	struct evolve_request ask = {.table_id = s->tables[0]->id,
				     .goal = EVOLVE_JOIN,
				     .needs_ranges = needs_ranges(f, s)};

	for (size_t i = 0; i < s->n_tables; i++) {
		const uint32_t id = s->tables[i]->id;
		const struct tasks_pause *p =
			tasks_pause_of(f->tasks, s->id, id);

		if (!p || !p->blind)
			capture_tables_add(&ask.captured, id);
		else if (is_finished(f, s, p))
			capture_tables_add(evolve_is_away(p) ? &ask.dropped
							     : &ask.stopped,
					   id);
	}
	return ask;
}

/* -- the decision ---------------------------------------------------------- */
static bool has_missing_table(const struct schema_facts *f,
			      const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < f->tasks->n_pauses; i++)
		if (f->tasks->pauses[i].sync_id == s->id &&
		    evolve_is_away(&f->tasks->pauses[i]))
			return true;
	return false;
}

/* Returns 0 unless a table waits for a side to repeat a rename. */
static uint64_t digest_renames(const struct schema_facts *f,
			       const Synod__Definition__Sync *s)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < s->n_tables && !sum; i++)
		if (controller_awaits_rename(f, s, s->tables[i]))
			sum = 1 + (uint64_t)catalog_revision(f->catalog);
	for (size_t i = 0; sum && i < f->tasks->n_holds; i++)
		if (f->tasks->holds[i].code)
			sum += f->tasks->holds[i].version;
	return sum;
}

/* A target's comparison sees a new table sooner than the next round would. */
static uint64_t digest_tables(const struct schema_facts *f,
			      const Synod__Definition__Sync *s)
{
	const struct evolve_request ask = schema_request_tables(f, s);
	uint64_t digest = digest64_seed(&ask.dropped, sizeof ask.dropped,
					ask.needs_ranges);

	digest = digest64_seed(&ask.stopped, sizeof ask.stopped, digest);
	for (size_t i = 0; mirror_origin_id(s) && i < s->n_connection_ids;
	     i++) {
		const Synod__Command__Migration *m = controller_find_record(
			f, task_apply_id(s->id, s->connection_ids[i]));

		digest = controller_mix(digest, m ? m->tables_digest : 0);
	}
	return digest;
}

struct schema_decision controller_decide_sync(const struct schema_facts *f,
					      const struct schema_subject *of)
{
	const Synod__Definition__Sync *sync = catalog_sync(f->catalog, of->id);
	struct schema_decision d = {.due_us = INT64_MAX};

	if (!sync || !sync->n_tables)
		return d;
	const uint64_t renames = digest_renames(f, sync);

	if (!sync->takes_tables && !renames && !has_missing_table(f, sync))
		return d;
	d.action = ACTION_UPDATE_TABLES;
	d.facts = controller_mix(digest_tables(f, sync), renames);
	struct schema_subject s = controller_recall(of, d.facts, f->now_us);
	int64_t rest_us = ROUND_US;

	if (s.result == RESULT_FAILED)
		rest_us = backoff_delay(ROUND_US, FAILED_MAX_US, s.n_results);
	else if (s.result == RESULT_RETRY && s.n_results < SCHEMA_RETRIES_MAX)
		rest_us = CONTROLLER_S;
	else if (s.result == RESULT_CONTINUE &&
		 s.n_results % SCHEMA_RETRIES_MAX == 0)
		s.result = RESULT_CHANGED;
	d.due_us = controller_due_us(
		&s, (struct controller_pace){rest_us, rest_us});
	return d;
}
