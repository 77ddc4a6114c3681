#include "tests/sim/product/reconcile/oracle.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "cluster/core/ledger/resync/resync.h"
#include "tests/sim/product/reconcile/scenario.h"

/* -- what happens ---------------------------------------------------------- */
uint32_t oracle_write(const struct server *s, const struct transaction *t,
		      const struct write *write, unsigned flags)
{
	struct oracle *o = &s->w->scenario->oracle;
	const uint32_t replaced =
		t->contents.rows[write->table_id][write->key].uid;
	const uint32_t uid = (uint32_t)++o->n;

	o->versions = mem_room(o->versions, uid, &o->cap, sizeof *o->versions);
	o->versions[uid] = (struct version){
		.table_id = write->table_id,
		.key = write->key,
		.server_id = s->id,
		.replaced = replaced,
		.tombstone =
			t->contents.rows[write->table_id][write->key].tombstone,
		.insert = replaced ? o->versions[replaced].insert : uid,
		.stamp_us = t->stamp_us,
		.is_delete = flags & WRITE_DELETES,
		.is_unseen = flags & WRITE_IS_UNSEEN,
		.is_of_old_job = (flags & WRITE_IS_OLD_JOB) ||
				 s->w->scenario->promise == PROMISE_SWITCHED,
		.is_hidden = flags & WRITE_IS_CASCADE,
		.is_unpublished = s->is_unpublished[write->table_id]};
	if ((flags & WRITE_IS_UNSEEN) || s->is_unpublished[write->table_id])
		alarm_note_cause(s->w, write->table_id, write->key,
				 ALARM_UNCAPTURED);
	else if (flags & WRITE_IS_CASCADE)
		alarm_note_cause(s->w, write->table_id, write->key,
				 ALARM_CASCADED);
	else if (flags & WRITE_DELETES)
		alarm_note_cause(s->w, write->table_id, write->key,
				 ALARM_DELETED);
	world_trace(s->w, "USER of %u %s row %u/%u uid %u link %u over %u%s",
		    s->id, flags & WRITE_DELETES ? "deletes" : "puts",
		    write->table_id, write->key, uid, write->after.link,
		    replaced,
		    flags & WRITE_IS_UNSEEN    ? " unseen"
		    : flags & WRITE_IS_CASCADE ? " by cascade"
					       : "");
	return uid;
}

static bool is_command(const struct world *w, uint64_t index,
		       Synod__Command__Command__BodyCase body)
{
	const struct command_view *v = &w->log[index].view;

	return v->kind == COMMAND_OTHER && v->tree &&
	       v->tree->body_case == body;
}

/* Was the row written because a comparison had read it? A resynchronization
 * cannot tell a row that was deleted unseen from one inserted in the gap. */
static bool is_compared(const struct apply_row *row, bool was_deleted)
{
	return row->kind == TXN_RESTORE ||
	       (row->kind == TXN_HEAL && !was_deleted);
}

/* Was the version written after the log had this delivery? */
static bool is_newer_than(const struct world *w, const struct version *v,
			  const struct apply_row *row)
{
	return v->stamp_us >=
	       w->log[row->index].at_us + world_wall(w) - w->now_us;
}

/* What replaces a row that the group does not name is a cascade or a TRUNCATE.
 */
static enum excuse excuse_on_replica(const struct world *w,
				     const struct version *v,
				     const struct apply_row *named,
				     const struct apply_group *g)
{
	for (const struct apply_row *row = g->rows; row < g->rows + g->n;
	     row++) {
		const enum change_op op = row->change.op;

		if (named ? row != named
			  : op != CHANGE_DELETE && op != CHANGE_ABSENT &&
				    op != CHANGE_TRUNCATE)
			continue;
		if (row->kind != TXN_HEAL && row->kind != TXN_RESTORE &&
		    row->kind != TXN_LOAD)
			return v->is_of_old_job ? EXCUSE_NONE
						: EXCUSE_REPLICA_WRITE;
		if (is_newer_than(w, v, row))
			return EXCUSE_REPLICA_RACE;
	}
	return EXCUSE_NONE;
}

static void note_overwritten(const struct server *s, uint32_t table_id,
			     uint32_t key, const struct apply_group *g)
{
	const struct tuple *was = &s->now.rows[table_id][key];
	const uint32_t uid = was->uid ? was->uid : was->tombstone;
	const struct apply_row *row = g->rows, *end = g->rows + g->n;

	while (row < end && (row->change.table_id != table_id ||
			     server_key_number(row->change.key) != key))
		row++;
	if (!uid)
		return;
	struct version *v = &s->w->scenario->oracle.versions[uid];

	if (row < end && is_command(s->w, row->index,
				    SYNOD__COMMAND__COMMAND__BODY_REPAIR)) {
		v->is_repaired = true;
		return;
	}
	if (!scenario_is_two_way(table_id)) {
		v->excuse =
			excuse_on_replica(s->w, v, row < end ? row : NULL, g);
		return;
	}
	if (row < end && is_compared(row, !was->uid) &&
	    !(v->is_unseen && is_newer_than(s->w, v, row)))
		return;
	v->is_replaced |= v->server_id == s->id;
	v->is_overwritten |=
		v->is_unseen || v->is_hidden ||
		(v->is_unpublished && !progress_is_resynchronized(s, table_id));
}

void oracle_applied(const struct server *s, const struct transaction *t,
		    const struct apply_group *g)
{
	decision_applied(s, g);
	for (uint32_t id = 1; id <= WORLD_TABLES; id++) {
		for (uint32_t key = 1; key <= SERVER_KEYS; key++) {
			const struct tuple *was = &s->now.rows[id][key];
			const struct tuple *r = &t->contents.rows[id][key];

			if (r->uid == was->uid && r->link == was->link)
				continue;
			note_overwritten(s, id, key, g);
			s->w->scenario->changed_us = s->w->now_us;
			world_trace(s->w,
				    "apply at %u up to %" PRIu64
				    ": row %u/%u uid %u link %u over %u",
				    s->id, g->to_index, id, key, r->uid,
				    r->link, was->uid);
		}
	}
}

void oracle_cascaded(struct world *w, uint32_t uid)
{
	const struct scenario *s = w->scenario;
	struct version *v = &s->oracle.versions[uid];
	bool has_gap = false;

	for (uint32_t id = 1; id <= s->n_servers; id++)
		has_gap |= progress_is_resynchronized(&s->servers[id],
						      v->table_id);
	v->is_crossed |= !has_gap && scenario_is_two_way(v->table_id);
	v->is_cascaded = true;
	alarm_note_cause(w, v->table_id, v->key, ALARM_CASCADED);
}

void oracle_refused(const struct server *s, const struct apply_row *row)
{
	const uint32_t id = row->change.table_id;
	const uint32_t key = server_key_number(row->change.key);
	uint64_t *last_index = &s->w->scenario->oracle.blocked_index[id][key];

	if (row->kind != TXN_HEAL || *last_index == row->index)
		return;
	*last_index = row->index;
	if (scenario_is_two_way(id))
		excuse_use(s->w, EXCUSE_DELETE_BLOCKED, id, key);
	else
		world_bad(s->w,
			  "order: row %u/%u is deleted before its children", id,
			  key);
}

static void note_rejected(struct world *w, const Synod__Command__DeadLetter *d)
{
	const struct change c =
		image_decode((struct bytes){d->change.data, d->change.len});

	w->scenario->oracle.was_refused[c.table_id][server_key_number(c.key)] =
		true;
	alarm_note_cause(w, c.table_id, server_key_number(c.key),
			 ALARM_REJECTED);
}

static void check_healed(struct world *w, uint32_t server_id,
			 const struct change *c)
{
	const uint32_t key = server_key_number(c->key);

	if (!scenario_is_two_way(c->table_id) ||
	    w->scenario->servers[server_id].has_had_gap ||
	    (w->scenario->decisions.winners & catalog_bit(server_id)))
		return;
	if (w->scenario->oracle.was_refused[c->table_id][key])
		excuse_use(w, EXCUSE_REJECTED_ROW_RESENT, c->table_id, key);
	else
		world_bad(w, "overruled: row %u/%u by server %u", c->table_id,
			  key, server_id);
}

static void note_logged(struct oracle *o, const struct change *c)
{
	if (server_uid(c))
		o->versions[server_uid(c)].is_logged = true;
	if (c->op != CHANGE_DELETE && c->op != CHANGE_TRUNCATE)
		return;
	/* By its time, which includes the cascades of the transaction. */
	for (size_t uid = 1; uid <= o->n; uid++)
		if (o->versions[uid].stamp_us == c->stamp_us &&
		    o->versions[uid].table_id == c->table_id &&
		    (!c->key.len ||
		     o->versions[uid].key == server_key_number(c->key)))
			o->versions[uid].is_logged = true;
}

static void read_batch(struct world *w, const Synod__Command__Batch *b)
{
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_reader_init(&r, (struct bytes){b->changes.data, b->changes.len});
	while (change_next_txn(&r, &txn) > 0) {
		while (change_next(&r, &c) > 0) {
			note_logged(&w->scenario->oracle, &c);
			if (c.op == CHANGE_DELETE)
				alarm_clear_cause(w, c.table_id,
						  server_key_number(c.key),
						  ALARM_DELETED);
			if (txn.kind == TXN_HEAL)
				check_healed(w, task_connection(b->task_id),
					     &c);
		}
	}
}

void oracle_decided(const struct member *m, uint64_t index)
{
	struct world *w = m->w;
	const struct entry *e = &w->log[index];

	if (e->is_refused)
		return;
	if (e->view.kind == COMMAND_BATCH)
		read_batch(w, &e->view.batch);
	else if (is_command(w, index,
			    SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER))
		note_rejected(w, e->view.tree->dead_letter);
	else if (is_command(w, index, SYNOD__COMMAND__COMMAND__BODY_VERIFIED))
		alarm_check(m, index);
}

void oracle_discard(const struct server *s, int64_t stamp_us)
{
	struct oracle *o = &s->w->scenario->oracle;

	for (size_t uid = 1; uid <= o->n; uid++)
		if (o->versions[uid].stamp_us > stamp_us)
			o->versions[uid].lost_at |= catalog_bit(s->id);
}

/* -- what the cluster has recorded ----------------------------------------- */
static void note_entry(struct world *w, struct bytes image, uint64_t index)
{
	struct oracle *o = &w->scenario->oracle;
	const struct change c = image_decode(image);
	int64_t *time_us =
		&o->journaled_us[c.table_id][server_key_number(c.key)];
	const int64_t at_us = w->log[index].at_us + world_wall(w) - w->now_us;

	if (server_uid(&c))
		o->versions[server_uid(&c)].is_journaled = true;
	if (at_us > *time_us)
		*time_us = at_us;
}

static void read_journal(struct world *w, const struct kv *kv)
{
	struct repair_record repair = {0};
	struct verification_table v;
	struct ledger_conflict c;

	for (uint64_t id = 1; ledger_next_conflict(kv, id, &c); id = c.id + 1) {
		note_entry(w, c.a.change, c.index);
		note_entry(w, c.b.change, c.index);
		w->counts.conflicts++;
	}
	while (repair_journal_next(kv, repair.id, &repair)) {
		struct repair_row row = {.repair_id = repair.id};

		while (repair_journal_next_row(kv, &row))
			note_entry(w, row.before, row.index);
		w->counts.repaired_rows += repair.n_rows;
	}
	for (uint32_t id = 1; id <= WORLD_TABLES; id++) {
		verification_table_read(kv, id, &v);
		w->counts.verified_rows += v.n_rows_verified;
	}
}

void oracle_abandon(struct world *w, const struct kv *kv)
{
	struct oracle *o = &w->scenario->oracle;

	read_journal(w, kv);
	for (size_t uid = 1; uid <= o->n; uid++)
		o->versions[uid].is_abandoned |= o->versions[uid].is_replaced &&
						 !o->versions[uid].is_logged;
}

/* -- the verdict ----------------------------------------------------------- */
bool oracle_has_two_gaps(const struct world *w)
{
	uint32_t n = 0;

	for (uint32_t id = 1; id <= w->scenario->n_servers; id++)
		n += w->scenario->servers[id].has_had_gap;
	return n >= 2;
}

uint32_t oracle_differing_server(const struct world *w, uint32_t table_id,
				 uint32_t key)
{
	const struct scenario *s = w->scenario;
	const struct tuple *a = &s->servers[1].now.rows[table_id][key];

	for (uint32_t id = 2; id <= s->n_servers; id++) {
		const struct tuple *b = &s->servers[id].now.rows[table_id][key];

		if (a->uid != b->uid || a->link != b->link)
			return id;
	}
	return 0;
}

const char *oracle_difference(const struct world *w)
{
	static char text[WORLD_WHY];
	const struct scenario *s = w->scenario;

	for (uint32_t t = s->first_table; t <= s->last_table; t++) {
		for (uint32_t key = 1; key <= SERVER_KEYS; key++) {
			const uint32_t id = oracle_differing_server(w, t, key);

			if (!id)
				continue;
			snprintf(text, sizeof text,
				 "row %u/%u is uid %u at 1 and %u at %u", t,
				 key, s->servers[1].now.rows[t][key].uid,
				 s->servers[id].now.rows[t][key].uid, id);
			return text;
		}
	}
	return NULL;
}

/* It was lost with its server before anything had read it, or all servers went
 * back to before it. */
static bool is_lost(const struct world *w, const struct version *v)
{
	bool is_anywhere = false;

	for (uint32_t id = 1; id <= w->scenario->n_servers; id++)
		is_anywhere |= !(v->lost_at & catalog_bit(id));
	return !is_anywhere ||
	       ((v->lost_at & catalog_bit(v->server_id)) && !v->is_logged);
}

/* Why Synod may have replaced this version without a journal entry. */
static enum excuse find_excuse(const struct version *v)
{
	if (v->is_overwritten && !v->is_logged)
		return v->is_unseen || v->is_unpublished
			       ? EXCUSE_UNCAPTURED_WRITE
			       : EXCUSE_UNLOGGED_CASCADE;
	if (v->is_abandoned)
		return EXCUSE_LOST_WITH_CLUSTER;
	return v->excuse;
}

/* final: the uid of the row at the end. */
static bool is_accounted(const struct oracle *o, uint32_t uid, uint32_t final)
{
	const struct version *v = &o->versions[uid];

	if (!v->is_delete)
		return uid == final || v->is_journaled;
	if (!scenario_is_two_way(v->table_id) && !v->is_repaired)
		return true;
	return !final || o->versions[final].insert != v->insert ||
	       o->journaled_us[v->table_id][v->key] >= v->stamp_us;
}

static void judge_version(struct world *w, uint32_t uid)
{
	struct oracle *o = &w->scenario->oracle;
	struct version *v = &o->versions[uid];
	const uint32_t final =
		w->scenario->servers[1].now.rows[v->table_id][v->key].uid;

	const enum excuse excuse = find_excuse(v);

	/* What hid this write also hid the earlier ones that it replaced. */
	if (v->replaced && v->is_overwritten && !v->is_logged &&
	    (o->versions[v->replaced].is_unseen ||
	     o->versions[v->replaced].is_unpublished))
		o->versions[v->replaced].is_overwritten = true;
	if (v->tombstone && excuse)
		o->versions[v->tombstone].excuse = excuse;
	if (v->is_settled || is_accounted(o, uid, final)) {
		o->versions[v->replaced].is_settled = true;
	} else if (excuse) {
		excuse_use(w, excuse, v->table_id, v->key);
		o->versions[v->replaced].is_settled = true;
	} else if (is_lost(w, v)) {
		excuse_use(w, EXCUSE_LOST_WITH_SERVER, v->table_id, v->key);
	} else if (v->is_crossed) {
		excuse_use(w, EXCUSE_CROSSED_CASCADE, v->table_id, v->key);
		o->versions[v->replaced].is_settled = true;
	} else {
		world_bad(w, "%s: row %u/%u uid %u of server %u",
			  v->is_delete     ? "revived"
			  : v->is_cascaded ? "cascaded"
					   : "undone",
			  v->table_id, v->key, uid, v->server_id);
	}
}

void oracle_judge(struct world *w)
{
	struct oracle *o = &w->scenario->oracle;

	read_journal(w, &w->members[1].kv);
	for (uint32_t uid = (uint32_t)o->n; uid > 0; uid--)
		if (scenario_is_two_way(o->versions[uid].table_id) ||
		    o->versions[uid].server_id != 1)
			judge_version(w, uid);
}
