/* Applies the rules to a table. */
#include "connectors/common/event/route.h"

#include <ctype.h>
#include <stdio.h>

#include "connectors/common/event/maker.h"
#include "connectors/common/event/outbox.h"
#include "connectors/common/event/put.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

const struct event_form *route_column(const struct envelope_layout *l,
				      const char *name)
{
	const Synod__Definition__Table *t = l->table->table;

	for (size_t i = 0; i < l->n_forms; i++)
		if (strcmp(l->forms[i].name, name) == 0)
			return &l->forms[i];
	/* The option may be older than the column's name. */
	for (size_t i = 0; i < l->n_forms; i++)
		if (t->fields[l->forms[i].field]->n_aliases &&
		    lookup_rule_field(t, name) == l->forms[i].field)
			return &l->forms[i];
	return NULL;
}

int route_lacks_column(const char *name, struct err *e)
{
	return err_set(e, ERR_SCHEMA,
		       "there is no synced column '%.64s'; correct the name",
		       name);
}

/* By SCHEMA.TABLE, as in Debezium, or by the table's name alone. */
static int matches_table(const struct pattern *p,
			 const struct envelope_layout *l, struct err *e)
{
	const struct origin_table *o = &l->origin;
	char name[CONNECTOR_TEXT_MAX];

	if (!p)
		return 1;
	snprintf(name, sizeof name, "%s.%s",
		 o->schema[0] ? o->schema : o->database, o->table);
	const int rc = pattern_matches(p, name, e);
	return rc ? rc : pattern_matches(p, o->table, e);
}

/* 1 or 0, or an error. The topic of a routed table is not known yet. */
static int passes(struct route_filter *f, const struct envelope_layout *l,
		  struct err *e)
{
	int rc = matches_table(f->table, l, e);

	if (rc == 1 && f->match && !l->is_routed)
		rc = pattern_matches(f->match, l->topic, e);
	f->is_used |= rc == 1;
	return rc;
}

/* -- keys ------------------------------------------------------------------ */
static void add_key(struct event_route *r, const struct event_form *f)
{
	for (size_t i = 0; i < r->n_keys; i++)
		if (r->keys[i] == f)
			return;
	r->keys[r->n_keys++] = f;
}

static int add_keys_like(struct envelope_layout *l, const char *column,
			 struct arena *arena, struct err *e)
{
	const struct event_form *named = route_column(l, column);
	const struct pattern *p;
	bool is_found = false;

	if (named) {
		add_key(&l->route, named);
		return 0;
	}
	if (pattern_compile(column, true, arena, &p, e))
		return ERR_INVALID;
	for (size_t i = 0; i < l->n_forms; i++) {
		const int rc = pattern_matches(p, l->forms[i].name, e);

		if (rc < 0)
			return rc;
		if (rc)
			add_key(&l->route, &l->forms[i]);
		is_found |= rc != 0;
	}
	return is_found ? 0 : route_lacks_column(column, e);
}

static int add_keys(struct envelope_layout *l, struct route_key *key,
		    struct arena *arena, struct err *e)
{
	struct style_item items[STYLE_ITEMS_MAX];
	int rc = passes(&key->filter, l, e);

	if (rc <= 0)
		return rc;
	const int n = style_items(key->columns, ',', arena, items, e);
	if (n <= 0)
		return n ? n : route_lacks_column(key->columns, e);
	for (int i = 0; i < n; i++)
		if ((rc = add_keys_like(l, items[i].front, arena, e)))
			return rc;
	return 0;
}

static int find_keys(struct envelope_layout *l, struct event_maker *m,
		     struct err *e)
{
	struct event_route *r = &l->route;

	r->keys =
		arena_zero(&m->arena, l->n_forms, sizeof(struct event_form *));
	for (size_t i = 0; !r->outbox && i < m->rules.n_keys; i++)
		if (add_keys(l, &m->rules.keys[i], &m->arena, e))
			return err_wrap(e, "option message_keys");
	r->has_own_key = r->n_keys > 0;
	for (size_t i = 0; !r->has_own_key && i < l->n_keys; i++)
		add_key(r, l->keys[i].form);
	return 0;
}

/* -- rules ----------------------------------------------------------------- */
static int add_key_field(struct envelope_layout *l,
			 const struct route_rule *rule, struct event_maker *m,
			 struct err *e)
{
	struct event_route *r = &l->route;
	const char *value = l->topic;
	const char *name = schema_adjust_field(rule->key_field,
					       m->style.field_names, &m->arena);
	struct value_buf b = {0};

	for (size_t i = 0; i < r->n_keys; i++)
		if (strcmp(r->keys[i]->name, rule->key_field) == 0)
			return err_set(e, ERR_SCHEMA,
				       "the key already has a field '%.64s'; "
				       "choose another key_field",
				       rule->key_field);
	if (rule->key_match && pattern_replace(rule->key_match, rule->key_value,
					       &value, &m->arena, e) < 0)
		return ERR_INVALID;
	put_bytes(&b, r->key_members);
	put_char(&b, ',');
	put_text(&b, name);
	put_char(&b, ':');
	put_text(&b, value);
	r->key_members = value_buf_end(&b, &m->arena);
	put_bytes(&b, r->key_schemas);
	put_raw(&b, ",{\"type\":\"string\",\"optional\":false,\"field\":");
	put_text(&b, name);
	put_char(&b, '}');
	r->key_schemas = value_buf_end(&b, &m->arena);
	return 0;
}

static int rename_topic(struct envelope_layout *l,
			const struct route_rule *rule, struct event_maker *m,
			struct err *e)
{
	struct event_route *r = &l->route;
	const char *topic = l->topic;

	if (pattern_replace(rule->filter.match, rule->topic, &topic, &m->arena,
			    e) < 0)
		return ERR_INVALID;
	if (!topic[0])
		return err_set(
			e, ERR_SCHEMA,
			"the new name of topic %s is empty; correct `topic`",
			l->topic);
	if (rule->is_merge && rule->key_field && r->n_keys &&
	    add_key_field(l, rule, m, e))
		return e->code;
	if (rule->is_merge)
		l->schema_name = schema_adjust_name(
			topic, m->style.schema_names, &m->arena);
	r->is_renamed = true;
	l->topic = topic;
	return 0;
}

static bool has_word(const char *text, const char *word)
{
	for (const char *at = text; *word && (at = strstr(at, word)); at++) {
		const uint8_t before = at > text ? (uint8_t)at[-1] : 0;
		const uint8_t after = (uint8_t)at[strlen(word)];

		if (!isalnum(before) && before != '_' && !isalnum(after) &&
		    after != '_')
			return true;
	}
	return false;
}

/* A renamed column keeps the name by which the expression knows it. */
static const char *const *name_columns(const struct envelope_layout *l,
				       const char *expression,
				       struct arena *arena)
{
	const Synod__Definition__Table *t = l->table->table;
	const char **names = arena_copy(arena, l->table->side->columns,
					t->n_fields * sizeof *names);

	for (const struct event_form *f = l->forms; f < l->forms + l->n_forms;
	     f++)
		for (size_t i = 0; i < t->fields[f->field]->n_aliases; i++) {
			const char *alias = t->fields[f->field]->aliases[i];

			if (!has_word(expression, f->name) &&
			    has_word(expression, alias) &&
			    route_column(l, alias) == f)
				names[f->field] = alias;
		}
	return names;
}

static int compile_expression(struct route_step *step,
			      struct envelope_layout *l, struct event_maker *m,
			      struct err *e)
{
	const struct connector_expressions *x = m->setup->target.expressions;
	const struct expression_columns columns = {
		name_columns(l, step->rule->expression, &m->arena),
		l->table->table->n_fields, l->route.is_read};

	if (!x)
		return err_set(e, ERR_INVALID,
			       "this program cannot evaluate expressions");
	if (x->compile(step->rule->expression, &columns, &step->expression, e))
		return e->code = ERR_SCHEMA;
	l->is_routed = true;
	l->route.splits_moves |= step->rule->splits_moves;
	return 0;
}

static int apply_rule(struct envelope_layout *l, struct route_rule *rule,
		      struct event_maker *m, struct err *e)
{
	struct event_route *r = &l->route;

	/* The message of an outbox row has no envelope to merge or hash. */
	if (r->outbox && (rule->is_merge || rule->partition_by))
		return 0;
	const int rc = passes(&rule->filter, l, e);
	if (rc <= 0)
		return rc;
	if (rule->topic && !l->is_routed)
		return rename_topic(l, rule, m, e);
	if (rule->is_merge)
		return err_set(e, ERR_SCHEMA,
			       "a merge cannot follow an expression; "
			       "move the rule up, or restrict it with `table`");
	struct route_step *step = &r->steps[r->n_steps++];
	*step = (struct route_step){.rule = rule,
				    .match = l->is_routed ? rule->filter.match
							  : NULL};
	if (rule->expression)
		return compile_expression(step, l, m, e);
	return rule->partition_by ? partition_init(step, l, &m->arena, e) : 0;
}

static int apply_rules(struct envelope_layout *l, struct event_maker *m,
		       struct err *e)
{
	struct route_rules *rules = &m->rules;
	struct event_route *r = &l->route;
	int rc = rules->outbox ? passes(&rules->outbox_filter, l, e) : 0;

	if (rc < 0 || (rc && outbox_init(l, m, e)))
		return err_wrap(e, "option outbox");
	l->is_routed = r->outbox != NULL;
	if (find_keys(l, m, e))
		return e->code;
	r->steps = arena_zero(&m->arena, rules->n, sizeof *r->steps);
	for (size_t i = 0; i < rules->n; i++) {
		char what[CONNECTOR_TEXT_MAX];

		if (apply_rule(l, &rules->list[i], m, e) == 0)
			continue;
		snprintf(what, sizeof what, "option routes, rule %zu", i + 1);
		return err_wrap(e, what);
	}
	if (l->document.body && (r->has_own_key || r->splits_moves))
		return err_set(
			e, ERR_SCHEMA,
			"message_keys and moves: delete do not apply to whole documents; "
			"declare the fields in the table's types");
	r->is_active =
		r->outbox || r->has_own_key || r->key_members.len || r->n_steps;
	return 0;
}

int route_init(struct envelope_layout *l, struct event_maker *m, struct err *e)
{
	struct err why = {0};

	l->route.is_read =
		arena_zero(&m->arena, l->table->table->n_fields, sizeof(bool));
	if (apply_rules(l, m, &why) == 0)
		return 0;
	if (why.code != ERR_SCHEMA)
		return err_set(e, ERR_INVALID, "%s", why.text);
	/* A column may have been dropped since the plan. An error would stop
	 * the other tables. */
	l->route.problem = arena_strdup(&m->arena, why.text);
	l->route.is_active = l->is_routed = true;
	return 0;
}

void route_clear(struct event_route *r, const struct event_maker *m)
{
	for (size_t i = 0; i < r->n_steps; i++)
		if (r->steps[i].expression)
			m->setup->target.expressions->close(
				r->steps[i].expression);
	r->n_steps = 0;
}
