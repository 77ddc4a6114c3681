#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "connectors/common/constraint/slice.h"
#include "connectors/common/sql/online.h"
#include "connectors/common/sql/unfit.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/table/origin.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/discovery.h"
#include "node/admin/admin.h"
#include "node/define/check/check.h"
#include "node/define/define.h"
#include "node/script/script_expression.h"

struct connection_job {
	struct job job; /* first */
	struct admin *admin;
	struct door_request *request;
	Synod__Admin__ConnectionRequest__Action action;
	Synod__Definition__Connection *connection; /* a copy */
	bool with_check;
	struct view *view; /* whose catalog holds the tables */
	char *table;
	char cluster[2 * CONTROL_ID_BYTES + 1];
	/* What came out. */
	char text[CONNECTOR_TEXT_MAX];
	struct arena arena;
	const char **tables;
	int n_tables;
	uint64_t by; /* another node that was asked; 0: none */
	struct connector_schema schema;
	struct connector_findings findings;
	struct discovery discovery; /* its arena is NULL if there is none */
	int64_t took_us;
	int code;
	struct err e;
};

static void free_connection_job(struct connection_job *j)
{
	protobuf_c_message_free_unpacked(&j->connection->base, NULL);
	arena_free(&j->arena);
	view_unref(j->view);
	free(j->table);
	free(j);
}

/* -- on the definer -------------------------------------------------------- */

/* Every table that takes part there. */
static struct connector_table *tables_of(struct connection_job *j, size_t *n)
{
	const struct catalog *c = j->view->catalog;
	const struct catalog_table *t;
	size_t max = 0;

	while (catalog_at(c, max))
		max++;
	struct connector_table *list =
		arena_alloc(&j->arena, (max + 1) * sizeof(*list));
	*n = 0;
	for (size_t i = 0; (t = catalog_at(c, i)); i++) {
		const Synod__Definition__Side *side =
			catalog_side(t, j->connection->id);
		if (!side || !t->is_current)
			continue;
		list[*n] = (struct connector_table){
			.table = mapping_raw(t->table, side, &j->arena),
			.side = side,
			.is_two_way = t->sync->is_two_way};
		origin_attach(&list[*n], &j->arena);
		resolve_before_images(t->sync, &list[(*n)++]);
	}
	return list;
}

struct connection_check {
	struct connection_job *j;
	const struct connector *connector;
	const struct connector_target *target;
	size_t n;
};

static const Synod__Definition__Sync *active_sync(void *ctx, uint32_t table_id)
{
	const struct connection_check *x = ctx;

	return catalog_table(x->j->view->catalog, table_id)->sync;
}

static int check_active(void *ctx, const struct connector_table *tables,
			struct connector_findings *out, struct err *e)
{
	const struct connection_check *x = ctx;

	return x->connector->check(x->target,
				   slice_widen(tables, x->n, &x->j->arena),
				   x->n, out, e);
}

static int test_connection(struct connection_job *j, const struct connector *c,
			   const struct connector_target *target)
{
	struct err why = {0};
	size_t n = 0;

	if (secrets_test(c, target, j->text, sizeof(j->text), &j->e))
		return j->e.code;
	if (!j->with_check || !c->check)
		return 0;
	const struct connector_table *tables = tables_of(j, &n);
	struct connection_check x = {j, c, target, n};
	const struct mode_check check = {.tables = tables,
					 .n = n,
					 .ctx = &x,
					 .sync_of = active_sync,
					 .check = check_active};

	j->findings.arena = &j->arena;
	/* The log-in went well: that is an answer, too. */
	if (mode_check_tables(&check, &j->findings, &why))
		connector_find(
			&j->findings, true, NULL, NULL,
			"the check could not be completed: %s; run the command again",
			why.text);
	const Synod__Definition__Definition *d =
		catalog_definition(j->view->catalog);

	unfit_filter(&(struct unfit_check){tables, n, d, d}, &j->findings);
	return 0;
}

static int look_at_tables(struct connection_job *j, const struct connector *c,
			  const struct connector_target *target)
{
	if (j->action == SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__SCHEMA)
		return c->describe(target, j->table, &j->arena, &j->schema,
				   &j->e);
	j->n_tables = c->tables(target, &j->arena, j->tables,
				REMOTE_CHECK_NAMES_MAX, &j->e);
	return j->n_tables < 0 ? j->n_tables : 0;
}

/* Behind a look that failed: by a node that reaches it, if there is one. */
static int look_elsewhere(struct connection_job *j,
			  const struct connector_target *target)
{
	const struct define_others others = remote_checks_port(j->admin->run);
	struct remote_check q = {
		.others = &others, .target = target, .arena = &j->arena};
	struct err theirs = {0};

	if (j->e.code == ERR_NOTFOUND || remote_check_test(&q, &theirs))
		return j->e.code;
	j->e = (struct err){0};
	j->by = q.node;
	if (j->action == SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__SCHEMA)
		return remote_check_describe(&q, j->table, &j->schema, &j->e);
	j->n_tables = remote_check_tables(&q, j->tables, REMOTE_CHECK_NAMES_MAX,
					  &j->e);
	return j->n_tables < 0 ? j->n_tables : 0;
}

/* An object that the definition does not declare is no error if the system has
 * it. rc: the result of look_at_tables. */
static int discover(struct connection_job *j, const struct connector *c,
		    const struct connector_target *target, int rc)
{
	const bool has_table =
		j->action == SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__SCHEMA;

	j->discovery.arena = &j->arena;
	c->discover(target, has_table ? j->table : NULL, &j->discovery);
	if (!rc || j->discovery.n_items > 0)
		return 0;
	if (j->discovery.n_notes == 0)
		return rc;
	return err_set(&j->e, rc, "table '%.64s' is not declared; %s", j->table,
		       j->discovery.notes[0]);
}

struct connector_target admin_target(struct admin *admin,
				     const Synod__Definition__Connection *k,
				     const char *cluster)
{
	return (struct connector_target){
		.connection = k,
		.cluster = cluster,
		.secrets = &admin->run->runner.secrets_port,
		.node = &admin->run->runner.node,
		.base_dir = ground_base_dir(admin->ground),
		.expressions = &script_expressions};
}

static int ask_connector(struct connection_job *j)
{
	const struct connector *c = tracking_connector(
		connectors_find(j->connection->type), j->connection);
	struct connector_target target =
		admin_target(j->admin, j->connection, j->cluster);

	if (!c)
		return err_set(
			&j->e, ERR_INVALID,
			"this node has no connector of type %s; "
			"run a build that includes it (synodctl connection types)",
			j->connection->type);
	/* A test is of this very node. */
	if (j->action == SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__TEST)
		return test_connection(j, c, &target);
	j->tables = arena_alloc(&j->arena,
				REMOTE_CHECK_NAMES_MAX * sizeof(j->tables[0]));
	const int rc = look_at_tables(j, c, &target);

	if (c->discover && (!rc || rc == ERR_NOTFOUND))
		return discover(j, c, &target, rc);
	return rc ? look_elsewhere(j, &target) : 0;
}

static void run_ask(struct job *job)
{
	struct connection_job *j = (struct connection_job *)job;
	int64_t begin_us = clock_mono_us(&j->admin->ground->clock);

	j->code = ask_connector(j);
	j->took_us = clock_mono_us(&j->admin->ground->clock) - begin_us;
}

/* -- the answer ------------------------------------------------------------ */

static void fill_column(const struct connector_column *c,
			Synod__Admin__ColumnInfo *out)
{
	const char *type = value_type_name(c->type);

	out->name = command_text(c->name);
	out->type = command_text(type ? type : "");
	out->native = command_text(c->native ? c->native : "");
	out->is_key = c->is_key;
	out->is_nullable = c->is_nullable;
	out->is_generated = c->is_generated;
}

static char *or_empty(const char *text)
{
	return command_text(text ? text : "");
}

static void fill_discovered(const struct discovery_item *from,
			    Synod__Admin__Discovered *to)
{
	synod__admin__discovered__init(to);
	to->name = or_empty(from->name);
	to->label = or_empty(from->label);
	to->declared_as = or_empty(from->declared_as);
	to->is_custom = from->is_custom;
	to->column = or_empty(from->column);
	to->native = or_empty(from->native);
	to->type = or_empty(from->type);
	to->write = or_empty(from->write);
	to->is_required = from->is_required;
	to->references = or_empty(from->references);
	to->values = (char **)(uintptr_t)from->values;
	to->n_values = from->n_values;
	to->yaml = or_empty(from->yaml);
}

static Synod__Admin__Discovery *discovery_message(const struct discovery *d)
{
	Synod__Admin__Discovery *out = arena_alloc(d->arena, sizeof *out);
	Synod__Admin__Discovered *items =
		arena_zero(d->arena, d->n_items, sizeof *items);

	synod__admin__discovery__init(out);
	out->items = arena_zero(d->arena, d->n_items, sizeof items);
	for (size_t i = 0; i < d->n_items; i++) {
		fill_discovered(&d->items[i], &items[i]);
		out->items[out->n_items++] = &items[i];
	}
	out->yaml = or_empty(d->yaml);
	out->is_new = d->is_new;
	out->notes = (char **)(uintptr_t)d->notes;
	out->n_notes = d->n_notes;
	return out;
}

/* Two syncs may have one table: what is found twice is told once. */
static bool is_finding_told(const struct connector_findings *f, size_t at)
{
	const struct connector_finding *a = &f->list[at];

	for (size_t i = 0; i < at; i++) {
		const struct connector_finding *b = &f->list[i];
		if (strcmp(a->text, b->text) == 0 &&
		    strcmp(a->table ? a->table : "",
			   b->table ? b->table : "") == 0)
			return true;
	}
	return false;
}

static void fill_findings(struct connection_job *j,
			  Synod__Admin__ConnectionResponse *body)
{
	const struct connector_findings *f = &j->findings;
	const struct connector *c = connectors_find(j->connection->type);

	body->findings =
		arena_alloc(&j->arena, (f->n + 1) * sizeof(body->findings[0]));
	for (size_t i = 0; i < f->n; i++) {
		const struct connector_finding *from = &f->list[i];
		Synod__Admin__Finding *to = arena_alloc(&j->arena, sizeof(*to));
		/* Whether all sides do the same, the plan of them says. */
		if (is_finding_told(f, i) || from->fact)
			continue;
		synod__admin__finding__init(to);
		to->is_fatal = from->is_fatal;
		to->table = command_text(from->table ? from->table : "");
		to->text = command_text(from->text);
		const char *repair = online_repair(c ? c->kind : NATIVE_NONE,
						   from->repair, &j->arena);
		to->repair = command_text(repair ? repair : "");
		to->marks = from->labels;
		body->findings[body->n_findings++] = to;
	}
}

static void answer_connection(struct connection_job *j)
{
	Synod__Admin__ConnectionResponse body;

	synod__admin__connection_response__init(&body);
	body.n_columns = j->schema.n;
	body.columns = admin_messages(&synod__admin__column_info__descriptor,
				      body.n_columns);
	for (size_t i = 0; i < body.n_columns; i++)
		fill_column(&j->schema.columns[i], body.columns[i]);
	body.text = j->text;
	body.n_tables = j->n_tables > 0 ? (size_t)j->n_tables : 0;
	body.tables = (char **)(uintptr_t)j->tables;
	fill_findings(j, &body);
	if (j->discovery.arena)
		body.discovery = discovery_message(&j->discovery);
	body.took_us = (uint64_t)j->took_us;
	body.node = command_text(
		j->by ? members_name(&j->admin->ground->members, j->by)
		      : j->admin->ground->config.name);
	admin_reply(j->request, &body.base);
	free(body.columns);
}

static const char *hint_of_failure(const struct connection_job *j, char *buf,
				   size_t cap)
{
	switch (j->code) {
	case ERR_NOTFOUND:
		(void)snprintf(buf, cap, "synodctl connection schema %s",
			       SHELL_Q(j->connection->name));
		return buf;
	case ERR_NETWORK:
	case ERR_TIMEOUT:
		return "check that the system is running and reachable from this node, "
		       "or connect to another node: --endpoint URL";
	case ERR_PERMISSION:
		return "check the user name and the secret";
	default:
		return NULL;
	}
}

static void end_asking(struct job *job)
{
	struct connection_job *j = (struct connection_job *)job;
	char hint[ERR_TEXT_MAX];

	if (!j->code &&
	    j->action == SYNOD__ADMIN__CONNECTION_REQUEST__ACTION__TEST)
		runner_reached(j->admin->run, j->connection->id);
	if (j->code)
		admin_refuse(j->request, j->code, j->e.text,
			     hint_of_failure(j, hint, sizeof(hint)));
	else
		answer_connection(j);
	free_connection_job(j);
}

static void drop_connection_job(struct job *job)
{
	struct connection_job *j = (struct connection_job *)job;

	admin_refuse(j->request, ERR_CLOSED, "the node is shutting down", NULL);
	free_connection_job(j);
}

/* -- the request ----------------------------------------------------------- */

static void admin_connection(struct admin *admin, struct door_request *request,
			     const Synod__Admin__Request *asked)
{
	const Synod__Admin__ConnectionRequest *body = asked->connection;
	const Synod__Definition__Connection *c =
		admin_find_connection(admin, request, body->name);

	if (!c)
		return;
	struct connection_job *j = mem_zero(1, sizeof(*j));
	j->job = (struct job){.run = run_ask,
			      .done = end_asking,
			      .drop = drop_connection_job};
	j->admin = admin;
	j->request = request;
	j->action = body->action;
	j->connection = admin_copy_message(&c->base);
	j->table = mem_strdup(body->table);
	j->with_check = body->with_check;
	j->view = decided_view(&admin->ground->machine.decided);
	arena_init(&j->arena, 16384);
	for (size_t i = 0; i < CONTROL_ID_BYTES; i++)
		snprintf(j->cluster + 2 * i, 3, "%02x",
			 admin->ground->members.cluster.origin_id[i]);
	worker_give(&admin->ground->definer, &j->job);
}

/* A viewer can reach only the systems that an admin has declared. */
const struct request_type request_connection = {
	.body = SYNOD__ADMIN__REQUEST__BODY_CONNECTION,
	.handle = admin_connection,
	.rules = {{.role = ROLE_VIEWER,
		   .audit = AUDIT_NONE,
		   .fields = "name table"}},
};
