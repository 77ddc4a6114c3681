/* Writing to a simulated server: the checkpoint, rows that its users have just
 * changed, and what an apply task asks about its tables. */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/planner/model.h"
#include "proto/definition.pb-c.h"
#include "tests/sim/product/reconcile/session.h"
#include "tests/sim/product/speculation.h"

enum { WRITER_LOGGED = 1, WRITER_OWN };

static struct checkpoint *checkpoint_of(const struct target *h,
					struct contents *c)
{
	return &c->checkpoints[task_sync(h->setup.task_id)];
}

static void read_constraints(struct target *h)
{
	const struct apply_setup *s = &h->setup;
	static const bool is_exact[SERVER_FIELDS] = {true, true, true};
	struct model_facts facts[WORLD_TABLES];
	struct foreign_keys keys = {.arena = &h->model_arena};
	struct foreign_key r;

	arena_init(&h->model_arena, 4096);
	for (size_t i = 0; i < s->n_tables; i++) {
		facts[i] = (struct model_facts){.table = &s->tables[i],
						.is_exact = is_exact,
						.has_exact_key = true};
		if (!session_constraint(h->session.w, s->tables[i].table->id,
					&r))
			continue;
		r.child = &s->tables[i];
		if (r.parent_name)
			r.parent = foreign_keys_table(s->tables, s->n_tables,
						      r.parent_name);
		CHECK(foreign_key_to_deps(&r, &h->keys[h->n_keys]));
		h->n_keys++;
		*foreign_keys_add(&keys) = r;
	}
	h->model = model_build(facts, s->n_tables, &keys, &h->model_arena);
}

static int open_target(const struct apply_setup *setup,
		       struct apply_handle **out, uint64_t *applied,
		       struct err *e)
{
	struct session session;

	if (session_open(&session, &setup->target, e))
		return e->code;
	struct server *s = session.server;
	struct checkpoint *c = &s->now.checkpoints[task_sync(setup->task_id)];

	if (setup->epoch < c->epoch)
		return err_set(e, ERR_FENCED, "the target has a newer owner");
	c->epoch = setup->epoch;
	*applied = c->applied;
	struct target *h = mem_zero(1, sizeof *h);

	h->session = session;
	h->setup = *setup;
	h->horizon =
		1 + (setup->writer ? (uint32_t)setup->writer : s->last_xid);
	read_constraints(h);
	*out = (struct apply_handle *)h;
	return 0;
}

/* -- rows that users have just changed ------------------------------------- */
static bool has_marks(const struct apply_handle *handle)
{
	return true;
}

static void learn_writers(struct apply_handle *handle, struct bytes writers)
{
	struct target *h = (struct target *)handle;
	struct value_reader in = value_reader(writers);

	while (in.at != in.end && !in.is_bad) {
		const uint32_t xid = (uint32_t)value_read_varint(&in);

		if (h->writers[xid] != WRITER_OWN)
			h->writers[xid] = WRITER_LOGGED;
		else if (xid > h->horizon)
			h->horizon = xid;
	}
}

static bool is_newer(const struct target *h, const struct apply_row *row)
{
	const struct change *c = &row->change;
	const struct tuple *r =
		&h->session.server->now
			 .rows[c->table_id][server_key_number(c->key)];

	if (!row->table->is_two_way ||
	    (c->op != CHANGE_PUT && c->op != CHANGE_PATCH &&
	     c->op != CHANGE_DELETE))
		return false;
	return r->uid ? r->xid >= h->horizon && !h->writers[r->xid]
		      : row->is_there;
}

static int reject_newer(const struct target *h, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e)
{
	for (size_t i = 0; i < g->n && !g->writes_over; i++)
		if (is_newer(h, &g->rows[i]))
			apply_rejects_add(
				rejects,
				&(struct apply_reject){.row = i,
						       .verdict = APPLY_NEWER,
						       .code = ERR_DATA});
	return rejects->n ? err_set(e, ERR_DATA, "rows were just changed") : 0;
}

/* -- a transaction --------------------------------------------------------- */
static void commit_group(struct target *h, const struct apply_group *g)
{
	struct world *w = h->session.w;
	struct transaction *t = h->open;

	t->echo_task = h->setup.task_id;
	t->echo_index = g->to_index;
	if (g->mark.len)
		t->mark = (struct bytes){
			arena_copy(&w->arena, g->mark.data, g->mark.len),
			g->mark.len};
	checkpoint_of(h, &t->contents)->applied = g->to_index;
	h->writers[t->xid % SERVER_XIDS] = WRITER_OWN;
	oracle_applied(h->session.server, t, g);
	cutover_applied(h->session.server, t, g);
	modes_applied(h->session.server, g);
	w->counts.rows += g->n;
	server_commit(h->session.server, t);
}

static int write_group(struct apply_handle *handle, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	struct target *h = (struct target *)handle;
	struct server *s = h->session.server;
	const struct checkpoint *c = checkpoint_of(h, &s->now);

	CHECK(apply_is_one_call(g));
	speculations_writing(h->session.runner);
	if (session_check(&h->session, e))
		return e->code;
	if (c->epoch != h->setup.epoch || c->applied != g->from_index)
		return err_set(e, ERR_FENCED, "the checkpoint has moved");
	if (reject_newer(h, g, rejects, e))
		return e->code;
	h->open = server_begin(s);
	const int rc = target_rows_write(h, g, rejects, e);

	if (rc)
		server_rollback(h->open);
	else
		commit_group(h, g);
	h->open = NULL;
	/* The answer to the commit may be lost. */
	return rc ? rc : session_check(&h->session, e);
}

static int submit_group(struct apply_handle *handle,
			const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e)
{
	struct session *s = &((struct target *)handle)->session;

	if (g->mode != SUBMIT_SPECULATE)
		return write_group(handle, g, rejects, e);
	return session_check(s, e) ? e->code : speculations_begin(s->runner, g);
}

static int commit_speculation(struct apply_handle *handle, struct err *e)
{
	return speculations_commit(((struct target *)handle)->session.runner,
				   handle, e);
}

static int roll_back(struct apply_handle *handle, struct err *e)
{
	struct session *s = &((struct target *)handle)->session;

	speculations_roll_back(s->runner);
	return session_check(s, e);
}

/* -- foreign keys ---------------------------------------------------------- */
static int refer_rows(struct apply_handle *handle, const struct apply_row *rows,
		      size_t n, struct row_deps *r, struct err *e)
{
	struct target *h = (struct target *)handle;
	const struct row_deps_target ask = target_rows_ask(h);

	return session_check(&h->session, e)
		       ? e->code
		       : row_deps_add_rows(r, &ask, rows, n, e);
}

static int is_referred(struct apply_handle *handle,
		       const struct connector_table *t, struct err *e)
{
	const struct target *h = (struct target *)handle;

	return server_is_parent(t->table->id) &&
	       h->session.w->scenario->constraints.has_foreign_key;
}

static int list_referrers(struct apply_handle *handle,
			  const struct apply_referrers *to, struct err *e)
{
	const struct target *h = (struct target *)handle;
	struct foreign_key r;

	for (uint32_t id = 1; id <= WORLD_TABLES; id++)
		if (session_constraint(h->session.w, id, &r) && r.parent_name)
			to->take(to->ctx, r.child_name, r.parent_name,
				 r.on_delete == FOREIGN_KEY_CASCADE);
	return 0;
}

/* -- one-way replicas ------------------------------------------------------ */
static int read_checkpoint(struct apply_handle *handle, uint64_t *out,
			   struct err *e)
{
	struct target *h = (struct target *)handle;

	*out = checkpoint_of(h, &h->session.server->now)->applied;
	return session_check(&h->session, e);
}

static int look_at_table(struct apply_handle *handle, size_t table,
			 struct apply_sight *out, struct err *e)
{
	struct target *h = (struct target *)handle;
	const struct server *s = h->session.server;
	const uint32_t id = h->setup.tables[table].table->id;

	*out = (struct apply_sight){.stamp = 1 + s->now.stamps[id],
				    .touch = 1 + s->touches[id]};
	for (uint32_t key = 1; key <= SERVER_KEYS; key++) {
		if (!s->now.rows[id][key].uid)
			continue;
		out->first = out->first ? out->first : key;
		out->last = key;
	}
	return session_check(&h->session, e);
}

static int find_digest(struct apply_handle *handle, const struct apply_row *row,
		       uint64_t *digest, struct err *e)
{
	struct target *h = (struct target *)handle;
	const struct tuple *r =
		&h->session.server->now
			 .rows[row->change.table_id]
			      [server_key_number(row->change.key)];

	*digest = r->uid ? (uint64_t)r->link << 32 | r->uid : 0;
	return session_check(&h->session, e);
}

static int count_rows(struct apply_handle *handle, size_t table, uint64_t *n,
		      struct err *e)
{
	struct target *h = (struct target *)handle;
	const uint32_t id = h->setup.tables[table].table->id;

	*n = 0;
	for (uint32_t key = 1; key <= SERVER_KEYS; key++)
		*n += h->session.server->now.rows[id][key].uid != 0;
	return session_check(&h->session, e);
}

static void interrupt_target(struct apply_handle *handle)
{
}

static void close_target(struct apply_handle *handle)
{
	if (handle)
		arena_free(&((struct target *)handle)->model_arena);
	free(handle);
}

void target_equip(struct connector_apply *a)
{
	a->open = open_target;
	a->submit = submit_group;
	a->can_speculate = true;
	a->commit = commit_speculation;
	a->abort = roll_back;
	a->references.list_dependencies = refer_rows;
	a->references.is_referenced = is_referred;
	a->references.list_foreign_keys = list_referrers;
	a->monitor.checkpoint = read_checkpoint;
	a->monitor.look = look_at_table;
	a->monitor.find = find_digest;
	a->monitor.count = count_rows;
	a->local_changes.has_marks = has_marks;
	a->local_changes.learn = learn_writers;
	a->interrupt = interrupt_target;
	a->close = close_target;
}
