/* A transform is planned once for each schema that it meets. The plan lists the
 * fields of the result, and where each one comes from. */
#include "connectors/common/event/transform.h"

#include <stdio.h>

#include "connectors/common/event/maker.h"
#include "connectors/common/event/put.h"
#include "connectors/common/value/json_walk.h"
#include "proto/definition.pb-c.h"

struct transform_plan {
	const char *problem; /* why the transform does not fit; or NULL */
	const struct event_schema *schema;
	/* Without `from`, a member is inserted. Without `field`, it is copied.
	 */
	struct transform_value *members;
	size_t n_members;
	bool is_bare; /* the result is its only member, not a struct */
};

/* -- plans ----------------------------------------------------------------- */
struct transform_draft {
	struct transform *rule;
	struct arena *arena;
	const struct schema *from;
	struct schema to;
	struct transform_plan *plan;
};

static void refuse(struct transform_draft *d, const char *field,
		   const char *why)
{
	char text[ERR_TEXT_MAX];

	if (field)
		snprintf(text, sizeof text, "field '%.64s' %s", field, why);
	else
		snprintf(text, sizeof text, "the %s %s",
			 d->rule->is_for_key ? "key" : "value", why);
	d->plan->problem = arena_strdup(d->arena, text);
}

static const struct schema *find_child(const struct schema *s, const char *name)
{
	for (size_t i = 0; i < s->n_children; i++)
		if (strcmp(s->children[i].field, name) == 0)
			return &s->children[i];
	return NULL;
}

static void add_member(struct transform_draft *d, const char *name,
		       const struct schema *from,
		       const struct transform_field *conversion)
{
	const struct schema inserted = {.type = SCHEMA_STRING,
					.is_optional = !d->rule->is_required};
	struct transform_value *v = &d->plan->members[d->plan->n_members++];

	if (name && find_child(&d->to, name))
		refuse(d, name, "would exist twice; choose another name");
	struct schema *to = &d->to.children[d->to.n_children++];

	*v = (struct transform_value){d->rule, conversion, from};
	*to = from ? *from : inserted;
	to->field = name;
	const char *why =
		conversion ? transform_value_schema(v, d->arena, to) : NULL;

	if (why)
		refuse(d, name, why);
	d->rule->has_effect |= conversion || !from;
}

static void pick_fields(struct transform_draft *d)
{
	d->to = (struct schema){.type = SCHEMA_STRUCT,
				.children = d->to.children};
	d->rule->has_effect = true;
	for (size_t i = 0; i < d->rule->n_fields; i++) {
		const char *name = d->rule->fields[i].name;
		const struct schema *from = find_child(d->from, name);

		if (from)
			add_member(d, name, from, NULL);
		else
			refuse(d, name,
			       "does not exist; "
			       "correct the name, or restrict the entry with `match`");
	}
}

static void edit_field(struct transform_draft *d, const struct schema *from)
{
	struct transform *r = d->rule;
	const struct transform_field *f = NULL;

	for (size_t i = 0; i < r->n_fields; i++)
		if (strcmp(r->fields[i].name, from->field) == 0)
			f = &r->fields[i];
	r->has_effect |= f != NULL;
	if (r->action == (f ? TRANSFORM_EXCLUDE : TRANSFORM_INCLUDE))
		return;
	add_member(d,
		   f && r->action == TRANSFORM_RENAME ? f->new_name
						      : from->field,
		   from, r->action >= TRANSFORM_MASK ? f : NULL);
}

static void edit_fields(struct transform_draft *d)
{
	const enum transform_action action = d->rule->action;

	/* Connect's ReplaceField and InsertField make a struct required. */
	d->to.is_optional &= action >= TRANSFORM_MASK;
	for (size_t i = 0; i < d->from->n_children; i++)
		edit_field(d, &d->from->children[i]);
	if (action == TRANSFORM_INSERT || action == TRANSFORM_INSERT_TOPIC)
		add_member(d, d->rule->fields->name, NULL, NULL);
}

static struct transform_plan *
make_plan(struct event_maker *m, struct transform *r, const struct schema *from)
{
	const size_t max = from->n_children + r->n_fields;
	struct transform_plan *p = arena_zero(&m->arena, 1, sizeof *p);
	struct transform_draft d = {r, &m->arena, from, *from, p};
	struct value_buf b = {0};

	d.to.children = arena_zero(&m->arena, max, sizeof *d.to.children);
	d.to.n_children = 0;
	p->members = arena_zero(&m->arena, max, sizeof *p->members);
	p->is_bare = !r->fields->name || r->action == TRANSFORM_EXTRACT;
	if (!r->fields->name)
		add_member(&d, NULL, from, r->fields);
	else if (from->type != SCHEMA_STRUCT)
		refuse(&d, NULL,
		       "has no fields; "
		       "move the entry up, or restrict it with `match`");
	else if (p->is_bare || r->action == TRANSFORM_KEY_FROM)
		pick_fields(&d);
	else
		edit_fields(&d);
	if (p->problem)
		return p;
	struct schema *result = p->is_bare ? d.to.children : &d.to;

	result->field = NULL;
	schema_put(&b, result);
	p->schema = event_schema(m, value_buf_view(&b));
	value_buf_free(&b);
	return p;
}

static const struct transform_plan *find_plan(struct event_maker *m,
					      struct transform *r,
					      const struct event_schema *s)
{
	static const struct transform_plan unusable = {
		.problem = "the message has no usable schema; "
			   "restrict the entry with `match`"};

	if (!s)
		return &unusable;
	if (s->index >= r->n_plans) {
		const size_t n = 2 * (s->index + 1);
		void *plans = arena_zero(&m->arena, n, sizeof(void *));

		if (r->n_plans)
			memcpy(plans, (void *)r->plans,
			       r->n_plans * sizeof(void *));
		r->plans = (struct transform_plan **)plans;
		r->n_plans = n;
	}
	if (!r->plans[s->index])
		r->plans[s->index] = make_plan(m, r, &s->root);
	const struct transform_plan *p = r->plans[s->index];

	return p->schema || p->problem ? p : &unusable;
}

/* -- messages -------------------------------------------------------------- */
struct work {
	struct event_maker *m;
	struct event_message *message;
	const char *topic; /* as the transform at hand sees it */
	struct arena *arena;
	struct err *e;
	/* A tombstone has no value for key_from, so its original key passes
	 * through the transforms of the value instead. Without a schema, one
	 * did not fit. */
	struct bytes stand_in;
	const struct event_schema *stand_in_schema;
};

static bool is_null(struct bytes json)
{
	return !json.data || (json.len && json.data[0] == 'n');
}

/* The value of each field of a struct; absent if the object lacks it. */
static struct bytes *split(const struct schema *s, struct bytes json,
			   struct arena *arena)
{
	const size_t n = s->n_children;
	struct bytes *values = arena_zero(arena, n + 1, sizeof *values);
	size_t next = 0;

	if (json.data[0] != '{')
		return values;
	for (struct json_walk w = json_walk(json); json_walk_next(&w);)
		for (size_t tried = 0; tried < n; tried++) {
			const size_t i = next++ % n;

			if (bytes_compare(s->children[i].label, w.name) == 0) {
				values[i] = w.value;
				break;
			}
		}
	return values;
}

static int put_member(const struct work *w, const struct transform_value *v,
		      struct bytes json)
{
	struct value_buf *b = &w->m->converted;

	if (!v->from)
		put_text(b, v->rule->value ? v->rule->value : w->topic);
	else if (is_null(json))
		put_raw(b, "null");
	else if (!v->field)
		put_bytes(b, json);
	else if (!transform_value_put(v, json, w->arena, b))
		return err_set(
			w->e, ERR_DATA,
			"option transforms, entry %zu: could not convert the value of %.64s; "
			"correct the row or the entry",
			v->rule->number,
			v->field->name ? v->field->name : "the message");
	return 0;
}

static int rewrite(const struct work *w, const struct transform_plan *p,
		   const struct schema *from, struct bytes *json)
{
	const struct bytes *values = split(from, *json, w->arena);
	struct value_buf *b = &w->m->converted;

	b->len = 0;
	put_raw(b, p->is_bare ? "" : "{");
	for (size_t i = 0; i < p->n_members; i++) {
		const struct transform_value *v = &p->members[i];
		const bool is_field = v->from && v->from != from;

		if (!p->is_bare) {
			put_raw(b, i ? "," : "");
			put_bytes(b, p->schema->root.children[i].label);
			put_char(b, ':');
		}
		if (put_member(w, v,
			       is_field ? values[v->from - from->children]
					: *json))
			return ERR_DATA;
	}
	put_raw(b, p->is_bare ? "" : "}");
	*json = maker_take(b, w->arena);
	return 0;
}

/* Of an empty key or value, only the schema is transformed. After an error both
 * are unchanged. */
static int apply_to(const struct work *w, struct transform *r,
		    struct bytes *json, const struct event_schema **schema)
{
	if (!json->data)
		return 0;
	const struct transform_plan *p = find_plan(w->m, r, *schema);

	if (p->problem)
		return err_set(w->e, ERR_DATA,
			       "option transforms, entry %zu: %s", r->number,
			       p->problem);
	if (json->len && !is_null(*json) &&
	    rewrite(w, p, &(*schema)->root, json))
		return ERR_DATA;
	*schema = p->schema;
	return 0;
}

static int copy_to_key(const struct work *w, struct transform *r)
{
	struct event_message *m = w->message;
	const bool is_tombstone = is_null(m->value);
	const struct event_schema *schema =
		is_tombstone ? w->stand_in_schema : m->value_schema;
	struct bytes json = is_tombstone ? w->stand_in : m->value;

	if (apply_to(w, r, &json, &schema))
		return is_tombstone
			       ? err_set(w->e, ERR_DATA,
					 "option transforms, entry %zu: a tombstone lacks the fields of key_from; "
					 "use message_keys instead, or deletes: rewrite",
					 r->number)
			       : ERR_DATA;
	m->key = json;
	m->key_schema = schema;
	return 0;
}

static int apply(struct work *w, struct transform *r)
{
	struct event_message *m = w->message;

	if (r->action == TRANSFORM_KEY_FROM)
		return copy_to_key(w, r);
	if (r->is_for_key)
		return apply_to(w, r, &m->key, &m->key_schema);
	if (is_null(m->value)) {
		struct work quiet = *w;

		quiet.e = NULL;
		if (apply_to(&quiet, r, &w->stand_in, &w->stand_in_schema))
			w->stand_in_schema = NULL;
	}
	return apply_to(w, r, &m->value, &m->value_schema);
}

/* 1: the transform was applied; 0: it is for other topics; or ERR_DATA. */
static int apply_if_matching(struct work *w, const struct envelope_layout *l,
			     struct transform *r)
{
	w->topic = l && r->is_before_routes ? l->unrouted_topic
					    : w->message->topic;
	const int rc = r->match ? pattern_matches(r->match, w->topic, w->e) : 1;

	return rc == 1 && apply(w, r) ? ERR_DATA : rc;
}

int transform_message(struct event_maker *m, const struct envelope_layout *l,
		      struct event_message *message, struct arena *arena,
		      struct err *e)
{
	struct work w = {.m = m,
			 .message = message,
			 .arena = arena,
			 .e = l ? e : NULL,
			 .stand_in = message->key,
			 .stand_in_schema = message->key_schema};

	for (struct transform *r = m->transforms; r; r = r->next)
		if (apply_if_matching(&w, l, r) < 0 && l)
			return ERR_DATA;
	return 0;
}

/* -- tables ---------------------------------------------------------------- */
/* A field that is not named after a column may come from any column. */
static void note_key_columns(struct envelope_layout *l,
			     const struct transform *r, struct arena *arena)
{
	l->sent.is_key =
		arena_zero(arena, l->table->table->n_fields, sizeof(bool));
	for (size_t i = 0; i < r->n_fields; i++) {
		const struct event_form *f = route_column(l, r->fields[i].name);

		for (size_t j = 0; j < l->table->table->n_fields; j++)
			l->sent.is_key[j] |= !f || f->field == j;
	}
}

void transform_layout(struct event_maker *m, struct envelope_layout *l)
{
	const struct bytes empty = bytes_of_text("");
	struct event_message sample = {.topic = l->topic,
				       .value = empty,
				       .value_schema = l->value_schema};
	struct err why = {0};
	struct work w = {
		.m = m, .message = &sample, .arena = &m->arena, .e = &why};

	l->sent = (struct layout_sent){0};
	if (l->route.n_keys) {
		sample.key = empty;
		sample.key_schema = l->key_schema;
	}
	for (struct transform *r = m->transforms; r && !l->sent.problem;
	     r = r->next) {
		/* The rows decide which topics and schemas it will meet. */
		if (l->route.outbox || (l->is_routed && r->match)) {
			for (; r; r = r->next)
				r->has_effect = true;
			break;
		}
		const int rc = apply_if_matching(&w, l, r);

		if (rc < 0)
			l->sent.problem = arena_strdup(&m->arena, why.text);
		else if (rc && r->action == TRANSFORM_KEY_FROM)
			note_key_columns(l, r, &m->arena);
	}
	l->sent.key_schema = sample.key_schema;
	l->sent.value_schema = sample.value_schema;
}

static void check_deletes(const struct style *s,
			  const struct envelope_layout *l,
			  struct connector_findings *out)
{
	const Synod__Definition__Table *t = l->table->table;
	bool needs_row = false;

	for (size_t i = 0; l->sent.is_key && i < t->n_fields; i++)
		needs_row |= l->sent.is_key[i] && !t->fields[i]->is_key;
	if (!needs_row || s->deletes == DELETES_DROP)
		return;
	connector_find(
		out, false, l->table->side->table, NULL,
		"key_from uses fields outside the primary key, so %s",
		s->deletes == DELETES_REWRITE
			? "a delete has a wrong message key; "
			  "make the source send whole old rows"
			: "a delete with a tombstone becomes a dead letter; "
			  "use message_keys instead");
	if (s->deletes == DELETES_REWRITE && l->origin.kind != NATIVE_SQLITE)
		connector_find_label(out, FINDING_NEEDS_OLD_ROW);
}

void transform_check(const struct event_maker *m,
		     struct connector_findings *out)
{
	bool has_problem = false;

	/* Without a table, so that a pattern does not just leave it out. */
	for (size_t i = 0; i < m->setup->n_tables; i++) {
		const struct envelope_layout *l = &m->layouts[i];

		if (l->sent.problem)
			connector_find(out, true, NULL, NULL, "table %s: %s",
				       l->table->side->table, l->sent.problem);
		has_problem |= l->sent.problem != NULL;
		check_deletes(&m->style, l, out);
	}
	for (const struct transform *r = m->transforms; r && !has_problem;
	     r = r->next) {
		if (r->has_effect)
			continue;
		connector_find(
			out, false, NULL, NULL,
			"option transforms: entry %zu matches no field of any table; "
			"check its names, and set format: row to reach the columns of a value",
			r->number);
		connector_find_label(out, FINDING_ALL_TABLES);
	}
}
