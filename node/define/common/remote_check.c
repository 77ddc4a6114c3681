#include "node/define/common/remote_check.h"

#include "base/advice.h"
#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/table/origin.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/alter.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/script/script_expression.h"

/* This limits the tables of one request, whose answer must fit into a frame. */
enum { LOOKS_MAX = 100 };

/* -- the requesting node --------------------------------------------------- */
static Synod__Peer__ErrandQuestion
question_of(const struct remote_check *q,
	    Synod__Peer__ErrandQuestion__What what)
{
	Synod__Peer__ErrandQuestion out;

	synod__peer__errand_question__init(&out);
	out.what = what;
	out.connection = (Synod__Definition__Connection *)(uintptr_t)
				 q->target->connection;
	out.cluster = lend(q->target->cluster);
	return out;
}

/* Sends a question. On success, the caller must free *out. */
static int ask_others(struct remote_check *q,
		      const Synod__Peer__ErrandQuestion *question,
		      Synod__Peer__ErrandAnswer **out, struct err *e)
{
	Synod__Peer__ErrandAnswer *answer =
		q->others->ask(q->others->ctx, question, &q->node, e);

	if (!answer)
		return e->code;
	if (answer->code) {
		err_set(e, answer->code, "%s", answer->text);
		synod__peer__errand_answer__free_unpacked(answer, NULL);
		return e->code;
	}
	*out = answer;
	return 0;
}

int remote_check_test(struct remote_check *q, struct err *e)
{
	const Synod__Peer__ErrandQuestion question =
		question_of(q, SYNOD__PEER__ERRAND_QUESTION__WHAT__TEST);
	Synod__Peer__ErrandAnswer *answer = NULL;
	int rc = ask_others(q, &question, &answer, e);

	synod__peer__errand_answer__free_unpacked(answer, NULL);
	return rc;
}

void remote_check_foresee_test(const struct remote_check *q)
{
	const Synod__Peer__ErrandQuestion question =
		question_of(q, SYNOD__PEER__ERRAND_QUESTION__WHAT__TEST);

	if (q->others && q->others->foresee)
		q->others->foresee(q->others->ctx, &question);
}

void remote_check_withdraw(const struct remote_check *q)
{
	if (q->others && q->others->foresee)
		q->others->foresee(q->others->ctx, NULL);
}

/* An empty text stands for none. */
static const char *take_text(struct arena *arena, const char *text)
{
	return text[0] ? arena_strdup(arena, text) : NULL;
}

static struct connector_column take_column(struct arena *arena,
					   const Synod__Peer__ErrandColumn *c)
{
	return (struct connector_column){
		.name = arena_strdup(arena, c->name),
		.type = (enum value_type)c->type,
		.native = arena_strdup(arena, c->native),
		.is_key = c->is_key,
		.key_place = c->key_place,
		.is_nullable = c->is_nullable,
		.is_generated = c->is_generated,
		.is_large = c->is_large,
		.is_theirs = c->is_theirs,
		.is_apart = c->is_apart,
		.is_counted = c->is_counted,
		.tie = c->tie,
		.referred_max = c->referred_max,
		.preset = c->has_preset ? arena_strdup(arena, c->preset) : NULL,
		.declared = take_text(arena, c->declared),
		.make_type = take_text(arena, c->make_type),
	};
}

static void take_columns(struct arena *arena,
			 Synod__Peer__ErrandColumn *const *columns, size_t n,
			 struct connector_schema *out)
{
	out->columns = arena_zero(arena, n, sizeof(out->columns[0]));
	out->n = n;
	for (size_t i = 0; i < n; i++)
		out->columns[i] = take_column(arena, columns[i]);
}

int remote_check_describe(struct remote_check *q, const char *name,
			  struct connector_schema *out, struct err *e)
{
	Synod__Peer__ErrandQuestion question =
		question_of(q, SYNOD__PEER__ERRAND_QUESTION__WHAT__DESCRIBE);
	Synod__Peer__ErrandAnswer *answer = NULL;

	question.table = lend(name);
	int rc = ask_others(q, &question, &answer, e);
	if (rc)
		return rc;
	*out = (struct connector_schema){
		.table = arena_strdup(q->arena, answer->table),
		.tells_before = answer->tells_before,
		.needs_identity = answer->needs_identity,
		.is_unlogged = answer->is_unlogged,
		.takes_what_comes = answer->takes_what_comes,
		.wants_history = answer->wants_history,
	};
	take_columns(q->arena, answer->columns, answer->n_columns, out);
	synod__peer__errand_answer__free_unpacked(answer, NULL);
	return 0;
}

static void take_keys(struct arena *arena,
		      const Synod__Peer__ErrandSchema *from,
		      struct connector_schema *out)
{
	struct foreign_keys keys = {.arena = arena};

	for (size_t i = 0; i < from->n_keys; i++) {
		const Synod__Peer__ErrandKey *k = from->keys[i];
		struct foreign_key *r = foreign_keys_add(&keys);
		r->name = arena_strdup(arena, k->name);
		r->parent_name = take_text(arena, k->parent);
		r->on_delete = k->on_delete < FOREIGN_KEY__N
				       ? (enum foreign_key_action)k->on_delete
				       : FOREIGN_KEY_NO_ACTION;
		r->on_update = k->on_update < FOREIGN_KEY__N
				       ? (enum foreign_key_action)k->on_update
				       : FOREIGN_KEY_NO_ACTION;
		r->is_deferrable = k->is_deferrable;
		r->is_deferred = k->is_deferred;
		r->is_violated = k->is_violated;
		r->is_collated = k->is_collated;
		for (; r->n < k->n_columns && r->n < ROW_DEPS_COLUMNS; r->n++) {
			r->columns[r->n] =
				arena_strdup(arena, k->columns[r->n]);
			r->parent_columns[r->n] = arena_strdup(
				arena, r->n < k->n_parent_columns
					       ? k->parent_columns[r->n]
					       : "");
		}
	}
	out->keys = keys.list;
	out->n_keys = keys.n;
}

static void take_schema(struct arena *arena,
			const Synod__Peer__ErrandSchema *from,
			struct connector_look *l)
{
	l->code = from->code;
	l->why = from->code ? arena_strdup(arena, from->text) : NULL;
	l->schema = (struct connector_schema){
		.table = arena_strdup(arena, from->table),
		.tells_before = from->tells_before,
		.needs_identity = from->needs_identity,
		.is_unlogged = from->is_unlogged,
		.takes_what_comes = from->takes_what_comes,
		.wants_history = from->wants_history,
	};
	take_columns(arena, from->columns, from->n_columns, &l->schema);
	take_keys(arena, from, &l->schema);
}

/* Describes the tables one by one, for a node that cannot do all at once. */
static int describe_each(struct remote_check *q, struct connector_look *looks,
			 size_t n, struct err *e)
{
	for (size_t i = 0; i < n; i++) {
		struct err why = {0};
		remote_check_describe(q, looks[i].name, &looks[i].schema, &why);
		if (!connector_looked(&looks[i], q->arena, &why))
			continue;
		*e = why;
		return e->code;
	}
	return 0;
}

static int describe_some(struct remote_check *q, struct connector_look *looks,
			 size_t n, struct err *e)
{
	Synod__Peer__ErrandQuestion question = question_of(
		q, SYNOD__PEER__ERRAND_QUESTION__WHAT__DESCRIBE_ALL);
	Synod__Peer__ErrandAnswer *answer = NULL;

	question.names = arena_zero(q->arena, n, sizeof(question.names[0]));
	for (size_t i = 0; i < n; i++)
		question.names[question.n_names++] = lend(looks[i].name);
	question.wants_keys = n > 0 && looks[0].wants_keys;
	question.wants_orphans = n > 0 && looks[0].wants_orphans;
	int rc = ask_others(q, &question, &answer, e);
	if (rc == ERR_INVALID) {
		*e = (struct err){0};
		return describe_each(q, looks, n, e);
	}
	if (rc)
		return rc;
	if (answer->n_schemas == n)
		for (size_t i = 0; i < n; i++)
			take_schema(q->arena, answer->schemas[i], &looks[i]);
	else
		rc = err_set(
			e, ERR_FORMAT,
			"the other node's response is missing tables" ADVICE_VERSIONS);
	synod__peer__errand_answer__free_unpacked(answer, NULL);
	return rc;
}

int remote_check_describe_all(struct remote_check *q,
			      struct connector_look *looks, size_t n,
			      struct err *e)
{
	int rc = 0;

	for (size_t i = 0; i < n && !rc; i += LOOKS_MAX)
		rc = describe_some(q, &looks[i],
				   n - i < LOOKS_MAX ? n - i : LOOKS_MAX, e);
	return rc;
}

int remote_check_run(struct remote_check *q, struct connector_statement *list,
		     size_t n, struct err *e)
{
	Synod__Peer__ErrandQuestion question =
		question_of(q, SYNOD__PEER__ERRAND_QUESTION__WHAT__RUN);
	Synod__Peer__ErrandAnswer *answer = NULL;

	question.names = arena_zero(q->arena, n, sizeof(question.names[0]));
	for (size_t i = 0; i < n; i++)
		question.names[question.n_names++] = lend(list[i].sql);
	int rc = ask_others(q, &question, &answer, e);
	if (rc)
		return rc;
	if (answer->n_schemas != n)
		rc = err_set(
			e, ERR_FORMAT,
			"the other node's response is missing statements" ADVICE_VERSIONS);
	for (size_t i = 0; i < n && !rc; i++) {
		list[i].code = answer->schemas[i]->code;
		list[i].why = arena_strdup(q->arena, answer->schemas[i]->text);
	}
	synod__peer__errand_answer__free_unpacked(answer, NULL);
	return rc;
}

int remote_check_tables(struct remote_check *q, const char **names, size_t max,
			struct err *e)
{
	const Synod__Peer__ErrandQuestion question =
		question_of(q, SYNOD__PEER__ERRAND_QUESTION__WHAT__TABLES);
	Synod__Peer__ErrandAnswer *answer = NULL;
	int rc = ask_others(q, &question, &answer, e);

	if (rc)
		return rc;
	size_t n = answer->n_tables < max ? answer->n_tables : max;
	for (size_t i = 0; i < n; i++)
		names[i] = arena_strdup(q->arena, answer->tables[i]);
	synod__peer__errand_answer__free_unpacked(answer, NULL);
	return (int)n;
}

static Synod__Peer__ErrandTable *pack_table(struct arena *arena,
					    const struct connector_table *t)
{
	Synod__Peer__ErrandTable *out = arena_alloc(arena, sizeof(*out));

	synod__peer__errand_table__init(out);
	out->table = (Synod__Definition__Table *)(uintptr_t)t->table;
	out->side = (Synod__Definition__Side *)(uintptr_t)t->side;
	out->is_two_way = t->is_two_way;
	out->wants_load = t->wants_load;
	out->load_chunk = t->load_chunk;
	out->wants_before = t->wants_before;
	out->needs_before = t->needs_before;
	return out;
}

int remote_check_check(struct remote_check *q,
		       const struct connector_table *tables, size_t n,
		       struct connector_findings *out, struct err *e)
{
	Synod__Peer__ErrandQuestion question =
		question_of(q, SYNOD__PEER__ERRAND_QUESTION__WHAT__CHECK);
	Synod__Peer__ErrandAnswer *answer = NULL;

	question.tables = arena_zero(q->arena, n, sizeof(question.tables[0]));
	question.n_tables = n;
	for (size_t i = 0; i < n; i++)
		question.tables[i] = pack_table(q->arena, &tables[i]);
	int rc = ask_others(q, &question, &answer, e);
	if (rc)
		return rc;
	for (size_t i = 0; i < answer->n_findings; i++) {
		const Synod__Peer__ErrandFinding *f = answer->findings[i];
		connector_find(out, f->is_fatal, f->table[0] ? f->table : NULL,
			       f->repair[0] ? f->repair : NULL, "%s", f->text);
		connector_find_label(out, f->marks);
		if (f->shape[0])
			out->list[out->n - 1].shape =
				arena_strdup(out->arena, f->shape);
		out->list[out->n - 1].fact = take_text(out->arena, f->fact);
		out->list[out->n - 1].needs_fact = f->needs_fact;
		out->list[out->n - 1].lacks = take_text(out->arena, f->lacks);
	}
	synod__peer__errand_answer__free_unpacked(answer, NULL);
	return 0;
}

/* -- the answering node ---------------------------------------------------- */
struct doing {
	const Synod__Peer__ErrandQuestion *question;
	const struct connector *connector;
	struct connector_target target;
	struct arena *arena;
	Synod__Peer__ErrandAnswer *out;
};

static Synod__Peer__ErrandColumn **
encode_described_columns(struct arena *arena,
			 const struct connector_schema *schema)
{
	Synod__Peer__ErrandColumn **list =
		arena_zero(arena, schema->n, sizeof(list[0]));

	for (size_t i = 0; i < schema->n; i++) {
		const struct connector_column *c = &schema->columns[i];
		Synod__Peer__ErrandColumn *to = arena_alloc(arena, sizeof(*to));
		synod__peer__errand_column__init(to);
		to->name = lend(c->name);
		to->type = (uint32_t)c->type;
		to->native = lend(c->native);
		to->is_key = c->is_key;
		to->key_place = c->key_place;
		to->is_nullable = c->is_nullable;
		to->is_generated = c->is_generated;
		to->is_large = c->is_large;
		to->is_theirs = c->is_theirs;
		to->is_apart = c->is_apart;
		to->is_counted = c->is_counted;
		to->tie = c->tie;
		to->referred_max = c->referred_max;
		to->has_preset = c->preset != NULL;
		to->preset = lend(c->preset);
		to->declared = lend(c->declared);
		to->make_type = lend(c->make_type);
		list[i] = to;
	}
	return list;
}

static int describe_table(struct doing *d, struct err *e)
{
	struct connector_schema schema = {0};
	Synod__Peer__ErrandAnswer *out = d->out;

	if (d->connector->describe(&d->target, d->question->table, d->arena,
				   &schema, e))
		return e->code;
	out->table = lend(schema.table);
	out->tells_before = schema.tells_before;
	out->needs_identity = schema.needs_identity;
	out->is_unlogged = schema.is_unlogged;
	out->takes_what_comes = schema.takes_what_comes;
	out->wants_history = schema.wants_history;
	out->columns = encode_described_columns(d->arena, &schema);
	out->n_columns = schema.n;
	return 0;
}

static void encode_described_keys(struct arena *arena,
				  const struct connector_schema *schema,
				  Synod__Peer__ErrandSchema *out)
{
	out->keys = arena_zero(arena, schema->n_keys, sizeof(out->keys[0]));
	for (size_t i = 0; i < schema->n_keys; i++) {
		const struct foreign_key *r = &schema->keys[i];
		Synod__Peer__ErrandKey *to = arena_alloc(arena, sizeof(*to));
		synod__peer__errand_key__init(to);
		to->name = lend(r->name);
		to->parent = lend(r->parent_name);
		to->columns = (char **)(uintptr_t)r->columns;
		to->n_columns = r->n;
		to->parent_columns = (char **)(uintptr_t)r->parent_columns;
		to->n_parent_columns = r->parent_name ? r->n : 0;
		to->on_delete = r->on_delete;
		to->on_update = r->on_update;
		to->is_deferrable = r->is_deferrable;
		to->is_deferred = r->is_deferred;
		to->is_violated = r->is_violated;
		to->is_collated = r->is_collated;
		out->keys[out->n_keys++] = to;
	}
}

/* Appends the result for one name of the question. */
static Synod__Peer__ErrandSchema *add_result(struct doing *d, int code,
					     const char *why)
{
	Synod__Peer__ErrandAnswer *out = d->out;
	Synod__Peer__ErrandSchema *to = arena_alloc(d->arena, sizeof(*to));

	if (!out->schemas)
		out->schemas =
			arena_zero(d->arena, d->question->n_names, sizeof to);
	synod__peer__errand_schema__init(to);
	to->code = code;
	to->text = lend(why);
	out->schemas[out->n_schemas++] = to;
	return to;
}

static int run_statements(struct doing *d, struct err *e)
{
	const Synod__Peer__ErrandQuestion *q = d->question;
	struct connector_statement *list =
		arena_zero(d->arena, q->n_names, sizeof(list[0]));

	if (!d->connector->alter.run)
		return err_set(
			e, ERR_INVALID,
			"Synod cannot run SQL statements on a connection of this type; "
			"make the change in that system yourself");
	for (size_t i = 0; i < q->n_names; i++)
		list[i] = (struct connector_statement){.sql = q->names[i]};
	if (d->connector->alter.run(&d->target, list, q->n_names, d->arena, e))
		return e->code;
	for (size_t i = 0; i < q->n_names; i++)
		add_result(d, list[i].code, list[i].why);
	return 0;
}

static int describe_all(struct doing *d, struct err *e)
{
	const Synod__Peer__ErrandQuestion *q = d->question;
	struct connector_look *looks =
		arena_zero(d->arena, q->n_names, sizeof(looks[0]));

	for (size_t i = 0; i < q->n_names; i++)
		looks[i] = (struct connector_look){.name = q->names[i],
						   .wants_keys = q->wants_keys,
						   .wants_orphans =
							   q->wants_orphans};
	if (d->connector->describe_all(&d->target, looks, q->n_names, d->arena,
				       e))
		return e->code;
	for (size_t i = 0; i < q->n_names; i++) {
		const struct connector_look *l = &looks[i];
		Synod__Peer__ErrandSchema *to = add_result(d, l->code, l->why);
		if (l->code)
			continue;
		to->table = lend(l->schema.table);
		to->n_columns = l->schema.n;
		to->columns = encode_described_columns(d->arena, &l->schema);
		encode_described_keys(d->arena, &l->schema, to);
		to->tells_before = l->schema.tells_before;
		to->needs_identity = l->schema.needs_identity;
		to->is_unlogged = l->schema.is_unlogged;
		to->takes_what_comes = l->schema.takes_what_comes;
		to->wants_history = l->schema.wants_history;
	}
	return 0;
}

static int list_tables(struct doing *d, struct err *e)
{
	const char **names = arena_alloc(d->arena, REMOTE_CHECK_NAMES_MAX *
							   sizeof(names[0]));
	int n = d->connector->tables(&d->target, d->arena, names,
				     REMOTE_CHECK_NAMES_MAX, e);

	if (n < 0)
		return n;
	d->out->tables = (char **)(uintptr_t)names;
	d->out->n_tables = (size_t)n;
	return 0;
}

static int check_tables(struct doing *d, struct err *e)
{
	const Synod__Peer__ErrandQuestion *q = d->question;
	struct connector_findings found = {.arena = d->arena};
	struct connector_table *tables =
		arena_zero(d->arena, q->n_tables, sizeof(tables[0]));

	for (size_t i = 0; i < q->n_tables; i++) {
		const Synod__Peer__ErrandTable *t = q->tables[i];
		if (!t->table || !t->side)
			return err_set(
				e, ERR_INVALID,
				"another node asked this node to check a table but did not name it" ADVICE_VERSIONS);
		tables[i] = (struct connector_table){
			.table = t->table,
			.side = t->side,
			.is_two_way = t->is_two_way,
			.wants_load = t->wants_load,
			.load_chunk = t->load_chunk,
			.wants_before = t->wants_before,
			.needs_before = t->needs_before,
		};
		origin_attach(&tables[i], d->arena);
	}
	if (d->connector->check(&d->target, tables, q->n_tables, &found, e))
		return e->code;
	d->out->findings =
		arena_zero(d->arena, found.n, sizeof(d->out->findings[0]));
	for (size_t i = 0; i < found.n; i++) {
		Synod__Peer__ErrandFinding *to =
			arena_alloc(d->arena, sizeof(*to));
		synod__peer__errand_finding__init(to);
		to->is_fatal = found.list[i].is_fatal;
		to->table = lend(found.list[i].table);
		to->text = lend(found.list[i].text);
		to->repair = lend(found.list[i].repair);
		to->shape = lend(found.list[i].shape);
		to->marks = found.list[i].labels;
		to->fact = lend(found.list[i].fact);
		to->needs_fact = found.list[i].needs_fact;
		to->lacks = lend(found.list[i].lacks);
		d->out->findings[d->out->n_findings++] = to;
	}
	return 0;
}

static int answer_question(struct doing *d, struct err *e)
{
	char line[CONNECTOR_TEXT_MAX];

	if (!d->connector)
		return err_set(
			e, ERR_INVALID,
			"the node that can reach the connection has no connector for its type; "
			"install a build that includes it (synodctl connection types)");
	switch (d->question->what) {
	case SYNOD__PEER__ERRAND_QUESTION__WHAT__TEST:
		return secrets_test(d->connector, &d->target, line,
				    sizeof(line), e);
	case SYNOD__PEER__ERRAND_QUESTION__WHAT__DESCRIBE:
		return describe_table(d, e);
	case SYNOD__PEER__ERRAND_QUESTION__WHAT__DESCRIBE_ALL:
		return describe_all(d, e);
	case SYNOD__PEER__ERRAND_QUESTION__WHAT__RUN:
		return run_statements(d, e);
	case SYNOD__PEER__ERRAND_QUESTION__WHAT__TABLES:
		return list_tables(d, e);
	case SYNOD__PEER__ERRAND_QUESTION__WHAT__CHECK:
		return check_tables(d, e);
	default:
		return err_set(
			e, ERR_INVALID,
			"the node that can reach the connection is too old for this check; "
			"upgrade it (synodctl node list -o wide)");
	}
}

void remote_check_do(const Synod__Peer__ErrandQuestion *question,
		     const struct define_env *env, struct arena *arena,
		     Synod__Peer__ErrandAnswer *out)
{
	const Synod__Definition__Connection *connection = question->connection;
	struct err e = {0};
	struct doing d = {
		.question = question,
		.connector = connection
				     ? tracking_connector(
					       connector_in(env->connector,
							    connection->type),
					       connection)
				     : NULL,
		.target = {.connection = connection,
			   .cluster = question->cluster,
			   .secrets = env->secrets,
			   .node = env->node,
			   .base_dir = env->base_dir,
			   .expressions = &script_expressions},
		.arena = arena,
		.out = out};

	synod__peer__errand_answer__init(out);
	int rc = answer_question(&d, &e);
	if (rc == 0)
		return;
	synod__peer__errand_answer__init(out);
	out->code = rc;
	out->text = arena_strdup(arena, e.text);
}
