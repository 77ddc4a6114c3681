/* synodctl replicate: removes or reports the tables and columns that only the
 * target has, because the source has dropped them while rows streamed. */
#include <string.h>

#include "node/ctl/replicate/target_schema.h"

/* The command's last response stays valid. The caller clears the answer. */
static bool ask_node(struct replicate *r,
		     const Synod__Admin__SchemaRequest *request,
		     Synod__Admin__Response__BodyCase expected,
		     struct link_answer *out)
{
	return link_call_any(&r->c->link, &request->base,
			     ctl_timeout_ms(r->c, 0), out) == 0 &&
	       out->response->body_case == expected;
}

static const char *name_change(struct replicate *r,
			       const Synod__Admin__SchemaChange *k)
{
	return REPLICATE_TEXT(r, "%u %s", k->id, k->plan_hash);
}

static bool is_only_drop(struct replicate *r,
			 const Synod__Admin__SchemaChange *k)
{
	for (size_t i = 0; i < k->n_differences; i++)
		if (strcmp(k->differences[i]->mark, "-") != 0)
			return false;
	/* A sync's last table stays pending although its drop is approved. */
	return !json_object_get(replicate_state_object(r, "approved"),
				name_change(r, k)) &&
	       k->n_differences && !k->problem[0] && k->plan_hash[0] &&
	       strcmp(k->connection, r->sides[REPLICATE_SOURCE].name) == 0 &&
	       target_schema_creates(r, k->table);
}

static bool approve_drop(struct replicate *r,
			 const Synod__Admin__SchemaChange *k)
{
	Synod__Admin__SchemaRequest request;
	struct link_answer answer = {0};

	synod__admin__schema_request__init(&request);
	request.action = SYNOD__ADMIN__SCHEMA_REQUEST__ACTION__APPROVE;
	request.id = k->id;
	request.plan_hash = k->plan_hash;
	request.author = ctl_text("synodctl replicate");
	const bool is_done = ask_node(
		r, &request, SYNOD__ADMIN__RESPONSE__BODY_DONE, &answer);

	link_answer_clear(&answer);
	if (!is_done)
		return false;
	json_object_set_new(replicate_state_object(r, "approved"),
			    name_change(r, k), json_true());
	replicate_say(r, "Following the source: %s", k->revision);
	return true;
}

bool surplus_approve_drop(struct replicate *r)
{
	Synod__Admin__SchemaRequest request;
	struct link_answer answer = {0};
	bool is_approved = false;

	synod__admin__schema_request__init(&request);
	const Synod__Admin__SchemaResponse *pending =
		ask_node(r, &request, SYNOD__ADMIN__RESPONSE__BODY_SCHEMA,
			 &answer)
			? answer.response->schema
			: NULL;

	for (size_t i = 0; pending && !is_approved && i < pending->n_changes;
	     i++)
		is_approved = is_only_drop(r, pending->changes[i]) &&
			      approve_drop(r, pending->changes[i]);
	link_answer_clear(&answer);
	return is_approved;
}

static size_t count_columns(struct object_span table)
{
	size_t n = 0;

	for (const struct schema_object *o = table.begin; o != table.end; o++)
		n += o->kind == OBJECT_COLUMN;
	return n;
}

/* Only the source's own DDL gives a column the same definition. */
static bool is_outdated(struct replicate *r, const struct schema_translation *x,
			const struct table_pair *t)
{
	const struct object_span source = schema_span(x->source, t->source);
	const struct object_span target = schema_span(x->target, t->target);

	if (target.begin == target.end)
		return false;
	for (size_t i = 0; i < t->n_columns; i++) {
		const struct schema_object *own =
			schema_find_column(source, t->columns[i].source);
		const struct schema_object *twin =
			schema_find_column(target, t->columns[i].target);

		if (!twin || (target_schema_has_code(r) &&
			      strcmp(own->definition, twin->definition) != 0))
			return true;
	}
	return target_schema_has_code(r) &&
	       count_columns(target) > count_columns(source);
}

bool surplus_drop_outdated(struct replicate *r,
			   const struct schema_translation *x)
{
	const struct replicate_side *side = &r->sides[REPLICATE_TARGET];
	const json_t *copied = json_object_get(r->state, "copied_tables");
	bool is_any = false;

	for (size_t i = 0; i < r->unstreamed.n; i++) {
		const struct table_pair *t =
			translation_find(x, r->unstreamed.names[i]);

		if (!t || !target_schema_creates(r, t->source) ||
		    !is_outdated(r, x, t))
			continue;
		/* If it fails, the copy names the column. */
		struct connector_statement drop = {
			.sql = json_object_get(copied, t->source)
				       ? REPLICATE_TEXT(
						 r, "DROP TABLE %s",
						 writer_path(&side->writer,
							     t->target))
				       : writer_drop_if_empty(&side->writer,
							      t->target,
							      false)};

		target_schema_forget_steps(r);
		if (replicate_save_state(r, r->phase) == 0)
			replicate_run_sql(r, side, &drop, 1);
		is_any = true;
	}
	return is_any;
}

void surplus_show_columns(struct replicate *r,
			  const struct schema_translation *x)
{
	for (size_t i = 0; i < x->n_tables; i++) {
		const struct table_pair *t = &x->tables[i];
		const struct object_span source =
			schema_span(x->source, t->source);
		const struct object_span target =
			schema_span(x->target, t->target);

		if (!target_schema_creates(r, t->source))
			continue;
		for (const struct schema_object *o = target.begin;
		     o != target.end; o++)
			if (o->kind == OBJECT_COLUMN &&
			    !schema_find_column(source, o->name))
				replicate_say(r,
					      "warning: only the target has %s",
					      schema_label(o, &r->arena));
	}
}
