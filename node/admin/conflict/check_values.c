/* Values that a person has typed are held against the columns that shall take
 * them, before a conflict is closed with them: a target that refused one would
 * leave a dead letter that no replay mends. The databases are asked on the
 * definer. One that does not answer holds no decision up. */
#include <stdlib.h>

#include "connectors/interface/connector.h"
#include "node/admin/conflict/resolve.h"
#include "node/define/define.h"

struct vet_job {
	struct job job; /* first */
	struct admin *admin;
	struct door_request *request;
	Synod__Admin__ResolveRequest *in; /* a copy */
	char cluster[2 * CONTROL_ID_BYTES + 1];
	struct view *view; /* whose catalog holds the tables */
	struct arena arena;
	const struct catalog_table **tables; /* of the conflicts, each once */
	size_t n_tables;
	struct err e;
};

static void free_vet_job(struct vet_job *j)
{
	view_unref(j->view);
	protobuf_c_message_free_unpacked(&j->in->base, NULL);
	arena_free(&j->arena);
	free(j);
}

static void read_tables(const struct kv *kv, void *ctx)
{
	struct vet_job *j = ctx;
	struct ledger_conflict c;

	for (size_t i = 0; i < j->in->n_ids; i++) {
		if (!ledger_next_conflict(kv, j->in->ids[i], &c) ||
		    c.id != j->in->ids[i] || !conflict_is_open(c.state))
			continue;
		const struct catalog_table *t =
			catalog_table(j->view->catalog, c.table_id);
		size_t at = 0;
		while (at < j->n_tables && j->tables[at] != t)
			at++;
		if (t && at == j->n_tables)
			j->tables[j->n_tables++] = t;
	}
}

/* -- on the definer -------------------------------------------------------- */
static int vet_side(struct vet_job *j, const struct amend_set *set,
		    const Synod__Definition__Side *side)
{
	const Synod__Definition__Connection *k =
		catalog_connection(j->view->catalog, side->connection_id);
	const struct connector *c = k ? connectors_find(k->type) : NULL;
	const struct connector_target target =
		admin_target(j->admin, k, j->cluster);
	struct amend_side there = {.side = side};
	struct err why = {0};

	if (!c || c->kind == NATIVE_NONE || !side->is_target ||
	    c->describe(&target, side->table, &j->arena, &there.schema, &why))
		return 0;
	there.kind = c->kind;
	if (amend_fits(set, &there, &j->arena, &why))
		return err_set(&j->e, why.code,
			       "%.64s cannot store the value: %.300s", k->name,
			       why.text);
	return 0;
}

static void run_vet(struct job *job)
{
	struct vet_job *j = (struct vet_job *)job;
	struct amend_set set = {.list = admin_values(j->in, &j->arena),
				.n = j->in->n_values};

	for (size_t i = 0; i < j->n_tables; i++) {
		set.table = j->tables[i];
		for (size_t s = 0; s < set.table->table->n_sides; s++)
			if (vet_side(j, &set, set.table->table->sides[s]))
				return;
	}
}

/* -- on the loop ----------------------------------------------------------- */
static void end_vet(struct job *job)
{
	struct vet_job *j = (struct vet_job *)job;

	if (j->e.code)
		admin_refuse(j->request, j->e.code, j->e.text,
			     "the conflict was not resolved; "
			     "specify a value that all sides can store");
	else
		admin_decide(j->admin, j->request, j->in);
	free_vet_job(j);
}

static void drop_vet(struct job *job)
{
	struct vet_job *j = (struct vet_job *)job;

	admin_refuse(j->request, ERR_CLOSED, "the node is shutting down", NULL);
	free_vet_job(j);
}

void admin_vet(struct admin *admin, struct door_request *request,
	       const Synod__Admin__ResolveRequest *in)
{
	struct vet_job *j = mem_zero(1, sizeof(*j));

	j->job =
		(struct job){.run = run_vet, .done = end_vet, .drop = drop_vet};
	j->admin = admin;
	j->request = request;
	j->in = admin_copy_message(&in->base);
	ground_cluster_hex(admin->ground, j->cluster);
	j->view = decided_view(&admin->ground->machine.decided);
	arena_init(&j->arena, 16384);
	j->tables = arena_alloc(&j->arena, in->n_ids * sizeof(j->tables[0]));
	if (j->view && j->view->catalog)
		state_read(admin->ground->state, read_tables, j);
	worker_give(&admin->ground->definer, &j->job);
}
