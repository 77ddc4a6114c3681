/* The definition of a reconciliation world. */
#include "tests/sim/product/reconcile/session.h"
#include "tests/unit/core/declare.h"

static void declare_policy(struct world *w, struct declare *a,
			   Synod__Definition__Sync *sync)
{
	Synod__Definition__Policy *p = arena_alloc(&a->arena, sizeof *p);

	synod__definition__policy__init(p);
	p->rule = (Synod__Definition__Policy__Rule)rng_below(&w->rng, 3);
	if (p->rule == SYNOD__DEFINITION__POLICY__RULE__PREFER)
		p->prefer_id =
			(uint32_t)rng_range(&w->rng, 1, w->scenario->n_servers);
	p->delete_vs_update =
		(Synod__Definition__Policy__DeleteRule)rng_below(&w->rng, 4);
	sync->policy = p;
	world_trace(w, "policy %d prefers %u, delete rule %d", p->rule,
		    p->prefer_id, p->delete_vs_update);
}

static void declare_columns(const struct scenario *s, struct declare *a,
			    Synod__Definition__Table *t)
{
	t->fields[1]->name = command_text("uid");
	t->fields[1]->type = VALUE_INT64;
	declare_field(a, t, "link")->type = VALUE_INT64;
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side *side = t->sides[i];

		side->columns[1] = t->fields[1]->name;
		side->tells_before =
			s->servers[side->connection_id].logs_before;
	}
}

static void declare_family(struct world *w, struct declare *a,
			   uint32_t parent_id)
{
	const struct scenario *s = w->scenario;
	const bool is_two_way = scenario_is_two_way(parent_id);
	Synod__Definition__Sync *sync = declare_sync(
		a, world_sync(parent_id), is_two_way ? "two_way" : "one_way",
		s->n_servers == 2 ? 0x06 : 0x0e, is_two_way);

	sync->reconcile = arena_alloc(&a->arena, sizeof *sync->reconcile);
	synod__definition__reconcile__init(sync->reconcile);
	sync->reconcile->every_s = 2 + (uint32_t)(w->seed % 5);
	if (s->promise != PROMISE_PLANNED)
		sync->reconcile->repair =
			SYNOD__DEFINITION__RECONCILE__REPAIR__AUTO;
	sync->asks_recovery = w->asks;
	if (s->promise == PROMISE_SWITCHED)
		modes_declare(w, sync);
	if (is_two_way)
		declare_policy(w, a, sync);
	for (uint32_t id = parent_id; id <= parent_id + 1; id++)
		declare_columns(
			s, a,
			declare_table(a, sync, id, server_table_name(id)));
}

static void name_cluster(struct world *w)
{
	uint8_t id[CONTROL_ID_BYTES] = {1};
	Synod__Command__Cluster body;

	synod__command__cluster__init(&body);
	body.cluster_id = (ProtobufCBinaryData){sizeof id, id};
	body.name = command_text("sim");
	log_body(w, &body.base);
}

void declaration_propose(struct world *w)
{
	static const char *const names[] = {"", "one", "two", "three"};
	const struct scenario *s = w->scenario;
	struct declare a;

	name_cluster(w);
	declare_init(&a);
	for (uint32_t id = 1; id <= s->n_servers; id++) {
		Synod__Definition__Connection *c =
			declare_connection(&a, id, names[id]);

		c->type = command_text(session_type(&s->servers[id]));
		c->untold = s->servers[id].has_binlog ? UNTOLD_CASCADES : 0;
	}
	for (uint32_t id = s->first_table; id <= s->last_table; id += 2)
		declare_family(w, &a, id);
	log_revision(w, 0, &a.d);
	declare_free(&a);
}
