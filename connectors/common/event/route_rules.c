/* Reads the options of route.h, and checks what does not depend on a table. */
#include <stdlib.h>

#include "connectors/common/event/route.h"

static int refuse_target(const char *what, struct err *e)
{
	return err_set(e, ERR_INVALID,
		       "%s requires a connection of type kafka; "
		       "remove it, or send these tables to Kafka",
		       what);
}

static int read_filter(const struct connector_tree *t, struct arena *arena,
		       struct route_filter *out, struct err *e)
{
	if (nested_pattern(t, "table", arena, &out->table, e))
		return ERR_INVALID;
	return nested_pattern(t, "match", arena, &out->match, e);
}

/* A key that would have no effect is more likely a mistake than intended. */
static int check_needs(const struct connector_tree *t, struct err *e)
{
	static const char *const needs[][2] = {{"merge", "topic"},
					       {"key_field", "merge"},
					       {"key_match", "merge"},
					       {"key_match", "key_value"},
					       {"key_value", "key_match"},
					       {"moves", "expression"},
					       {"partitions", "partition_by"},
					       {"partition_by", "partitions"}};

	for (size_t i = 0; i < sizeof needs / sizeof needs[0]; i++)
		if (connector_tree_at(t, needs[i][0]) &&
		    (!connector_tree_at(t, needs[i][1]) ||
		     (strcmp(needs[i][1], "merge") == 0 &&
		      !nested_is(t, "merge", "true"))))
			return err_set(
				e, ERR_INVALID,
				"`%s` requires `%s`; set both, or neither",
				needs[i][0], needs[i][1]);
	return 0;
}

static int check_replacements(struct route_rule *r, struct arena *arena,
			      struct err *e)
{
	if (!r->topic)
		return 0;
	if (!r->filter.match &&
	    pattern_compile(".+", false, arena, &r->filter.match, e))
		return ERR_INVALID;
	if (pattern_check_replacement(r->filter.match, r->topic, e))
		return ERR_INVALID;
	return r->key_match ? pattern_check_replacement(r->key_match,
							r->key_value, e)
			    : 0;
}

static int read_rule(const struct connector_tree *t, bool takes_any_topic,
		     struct arena *arena, struct route_rule *r, struct err *e)
{
	*r = (struct route_rule){
		.topic = nested_text(t, "topic", NULL),
		.expression = nested_text(t, "expression", NULL),
		.partition_by = nested_text(t, "partition_by", NULL),
		.is_merge = nested_is(t, "merge", "true"),
		.splits_moves = nested_is(t, "moves", "delete"),
		.key_value = nested_text(t, "key_value", NULL),
		.n_partitions = (int)strtol(nested_text(t, "partitions", "0"),
					    NULL, 10)};
	if (!nested_is(t, "key_field", "none"))
		r->key_field = nested_text(t, "key_field", ROUTE_KEY_FIELD);
	if (!r->topic + !r->expression + !r->partition_by != 2)
		return err_set(
			e, ERR_INVALID,
			"a rule must have exactly one of topic, expression and partition_by; "
			"write a rule for each");
	if (!r->topic && !takes_any_topic)
		return refuse_target(
			r->expression ? "`expression`" : "`partition_by`", e);
	if (check_needs(t, e) || read_filter(t, arena, &r->filter, e) ||
	    nested_pattern(t, "key_match", arena, &r->key_match, e))
		return ERR_INVALID;
	return check_replacements(r, arena, e);
}

static int read_routes(const struct connector_tree *first, bool takes_any_topic,
		       struct arena *arena, struct route_rules *out,
		       struct err *e)
{
	size_t n = 0;

	for (const struct connector_tree *t = first; t; t = t->next)
		n++;
	out->list = arena_zero(arena, n, sizeof *out->list);
	for (const struct connector_tree *t = first; t; t = t->next) {
		struct err why = {0};

		if (read_rule(t, takes_any_topic, arena, &out->list[out->n++],
			      &why))
			return err_set(e, ERR_INVALID,
				       "option routes, rule %zu: %s", out->n,
				       why.text);
	}
	return 0;
}

static int read_keys(const struct connector_tree *mapping, struct arena *arena,
		     struct route_rules *out, struct err *e)
{
	out->keys = arena_zero(arena, connector_tree_count(mapping),
			       sizeof *out->keys);
	for (const struct connector_tree *t = mapping ? mapping->first : NULL;
	     t; t = t->next) {
		struct route_key *key = &out->keys[out->n_keys++];

		*key = (struct route_key){.table = t->name, .columns = t->text};
		if (pattern_compile(t->name, true, arena, &key->filter.table,
				    e))
			return err_wrap(e, "option message_keys");
	}
	return 0;
}

int route_rules_read(const struct option_source *options,
		     const struct event_manner *manner, struct arena *arena,
		     struct route_rules *out, struct err *e)
{
	const bool takes_any_topic = manner && manner->takes_any_topic;
	struct route_filter *filter = &out->outbox_filter;

	*out = (struct route_rules){
		.outbox = nested_option(options, "outbox", arena)};
	if (read_routes(nested_option(options, "routes", arena),
			takes_any_topic, arena, out, e) ||
	    read_keys(nested_option(options, "message_keys", arena), arena, out,
		      e))
		return ERR_INVALID;
	if (out->n_keys && manner && manner->lacks_keys)
		return err_set(e, ERR_INVALID,
			       "messages on this connection have no key; "
			       "remove the option message_keys");
	if (!out->outbox)
		return 0;
	if (!takes_any_topic)
		return refuse_target("option outbox", e);
	if (read_filter(out->outbox, arena, filter, e))
		return err_wrap(e, "option outbox");
	return filter->table || filter->match
		       ? 0
		       : err_set(e, ERR_INVALID,
				 "option outbox names no table; "
				 "add one, as in outbox: { table: public.outbox }");
}
