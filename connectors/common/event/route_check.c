/* What a plan says of routes, message keys and outbox tables. */
#include "connectors/common/event/maker.h"
#include "connectors/common/event/outbox.h"
#include "connectors/common/event/put.h"
#include "proto/definition.pb-c.h"

static const char *end_text(struct value_buf *b, struct arena *arena)
{
	put_char(b, 0);
	return (const char *)value_buf_end(b, arena).data;
}

static void check_unused(const struct route_rules *rules,
			 struct connector_findings *out)
{
	const size_t from = out->n;

	if (rules->outbox && !rules->outbox_filter.is_used)
		connector_find(
			out, true, NULL, NULL,
			"option outbox matches no table of this connection; "
			"correct its pattern, or add the outbox table to a sync");
	for (size_t i = 0; i < rules->n_keys; i++)
		if (!rules->keys[i].filter.is_used)
			connector_find(
				out, true, NULL, NULL,
				"option message_keys: '%.100s' matches no table of this connection that has change events; "
				"correct or remove it",
				rules->keys[i].table);
	/* A rule may be meant for tables that do not exist yet. */
	for (size_t i = 0; i < rules->n; i++)
		if (!rules->list[i].filter.is_used)
			connector_find(
				out, false, NULL, NULL,
				"option routes: rule %zu matches no table or topic; "
				"a pattern must match the whole name",
				i + 1);
	for (size_t i = from; i < out->n; i++)
		out->list[i].labels |= FINDING_ALL_TABLES;
}

static void describe_outbox(const struct envelope_layout *l,
			    struct connector_findings *out)
{
	const struct outbox_table *o = l->route.outbox;

	connector_find(
		out, false, l->table->side->table, NULL,
		"outbox table: "
		"each inserted or loaded row goes to topic %s by column %s%s, with key %s and value %s; "
		"updates %s, and deletes are skipped",
		o->topic, o->route_by->name,
		l->route.n_steps ? " and then through routes" : "",
		o->key->name, o->payload->name,
		o->rejects_updates ? "become dead letters" : "are skipped");
	connector_find_label(out, FINDING_NOTE);
}

static void describe_table(const struct envelope_layout *l,
			   struct connector_findings *out)
{
	const struct event_route *r = &l->route;
	struct value_buf b = {0};

	put_raw(&b,
		l->is_routed
			? "goes to the topic that its expression returns, or else to "
			: "goes to topic ");
	put_raw(&b, l->topic);
	for (size_t i = 0; i < r->n_keys; i++) {
		put_raw(&b, i ? ", " : ", with key ");
		put_raw(&b, r->keys[i]->name);
	}
	if (r->key_members.len) {
		put_raw(&b, " and ");
		put_bytes(&b, (struct bytes){r->key_members.data + 1,
					     r->key_members.len - 1});
	}
	for (size_t i = 0; i < r->n_steps; i++) {
		if (!r->steps[i].n_fields)
			continue;
		put_raw(&b, ", partitioned by ");
		put_raw(&b, r->steps[i].rule->partition_by);
	}
	connector_find(out, false, l->table->side->table, NULL, "%s",
		       end_text(&b, out->arena));
	connector_find_label(out, FINDING_NOTE);
}

static bool is_primary(const struct envelope_layout *l,
		       const struct event_form *f)
{
	return l->table->table->fields[f->field]->is_key;
}

/* The first column outside the primary key that the steps read, or NULL. */
static const struct event_form *find_read(const struct envelope_layout *l)
{
	for (size_t i = 0; i < l->n_forms; i++)
		if (l->route.is_read[l->forms[i].field] &&
		    !is_primary(l, &l->forms[i]))
			return &l->forms[i];
	return NULL;
}

static enum connector_addressing addressing_of(const struct envelope_layout *l)
{
	if (l->route.outbox)
		return ADDRESSING_OUTBOX;
	for (size_t i = 0; l->sent.is_key && i < l->n_forms; i++)
		if (l->sent.is_key[l->forms[i].field] &&
		    !is_primary(l, &l->forms[i]))
			return ADDRESSING_ROW;
	for (size_t i = 0; i < l->route.n_keys; i++)
		if (!is_primary(l, l->route.keys[i]))
			return ADDRESSING_ROW;
	return find_read(l) ? ADDRESSING_ROW : ADDRESSING_KEY;
}

/* Invalid options are reported by the plan and by the apply task. */
enum connector_addressing event_addressing(const struct option_source *options,
					   const struct event_manner *manner,
					   const struct connector_table *table)
{
	const struct apply_setup setup = {
		.target = *options->target, .tables = table, .n_tables = 1};
	struct event_maker *m;
	struct err e = {0};

	if (event_open(&setup, options, manner, &m, &e))
		return ADDRESSING_KEY;
	const enum connector_addressing addressing = addressing_of(m->layouts);

	event_close(m);
	return addressing;
}

static void need_old_row(const struct envelope_layout *l,
			 const struct event_form *f, const char *consequence,
			 struct connector_findings *out)
{
	const char *table = l->table->side->table;

	if (l->origin.kind == NATIVE_POSTGRES)
		connector_find(
			out, false, table, NULL,
			"the source does not send the old value of column %s, so %s; "
			"if rows are updated or deleted, run at the source: ALTER TABLE %s REPLICA IDENTITY FULL",
			f->name, consequence, l->table->table->sides[0]->table);
	else
		connector_find(
			out, false, table, NULL,
			"the source does not send the old value of column %s, so %s",
			f->name, consequence);
	/* SQLite's triggers record only the key of a deleted row. */
	if (l->origin.kind != NATIVE_SQLITE)
		connector_find_label(out, FINDING_NEEDS_OLD_ROW);
}

static void check_table(const struct envelope_layout *l,
			struct connector_findings *out)
{
	const struct event_route *r = &l->route;
	const struct event_form *read = find_read(l);
	size_t key = 0;

	while (key < r->n_keys && is_primary(l, r->keys[key]))
		key++;
	if (key < r->n_keys)
		need_old_row(
			l, r->keys[key],
			"a delete has a wrong message key, "
			"and a change of the column does not delete the old key",
			out);
	if (read)
		need_old_row(
			l, read,
			!l->is_routed ? "a delete goes to a wrong partition"
			: r->splits_moves
				? "each update and delete becomes a dead letter"
				: "each delete becomes a dead letter",
			out);
	if (!read || !l->is_routed || r->splits_moves)
		return;
	connector_find(
		out, false, l->table->side->table, NULL,
		"if an update gives a row another topic, consumers of the old topic keep the row, "
		"as in Debezium; "
		"set moves: delete in the rule to send them a delete");
	connector_find_label(out, FINDING_NOTE | FINDING_ALIKE);
}

void route_check(const struct event_maker *m, struct connector_findings *out)
{
	bool has_problem = false;

	/* Without a table, so that a pattern does not just leave it out. */
	for (size_t i = 0; i < m->setup->n_tables; i++) {
		const struct envelope_layout *l = &m->layouts[i];

		if (l->route.problem)
			connector_find(out, true, NULL, NULL, "table %s: %s",
				       l->table->side->table, l->route.problem);
		has_problem |= l->route.problem != NULL;
	}
	if (has_problem)
		return;
	check_unused(&m->rules, out);
	for (size_t i = 0; i < m->setup->n_tables; i++) {
		const struct envelope_layout *l = &m->layouts[i];

		if (l->route.outbox) {
			describe_outbox(l, out);
		} else if (l->route.is_active || l->route.is_renamed) {
			describe_table(l, out);
			check_table(l, out);
		}
	}
}

int route_partitions(const struct event_maker *m, size_t table)
{
	const struct event_route *r = &m->layouts[table].route;
	int n = 0;

	for (size_t i = 0; i < r->n_steps; i++)
		if (r->steps[i].n_fields)
			n = r->steps[i].rule->n_partitions;
	return n;
}

const char *route_sample_topic(const struct event_maker *m, size_t table,
			       struct arena *arena)
{
	const struct event_route *r = &m->layouts[table].route;
	const char *topic = "Example";
	struct err e = {0};

	if (!r->outbox ||
	    pattern_replace(r->outbox->route_match, r->outbox->topic, &topic,
			    arena, &e) != 1)
		return NULL;
	for (const struct route_step *s = r->steps; s < r->steps + r->n_steps;
	     s++)
		if (s->expression ||
		    (s->rule->topic && pattern_replace(s->match, s->rule->topic,
						       &topic, arena, &e) < 0))
			return NULL;
	return topic;
}
