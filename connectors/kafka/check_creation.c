#include "connectors/kafka/check_creation.h"

#include "connectors/common/event/put.h"
#include "connectors/common/event/route.h"

/* The brokers only validate a request for this topic. */
#define TRIAL_TOPIC "synod-plan-trial"

enum { NAMES_MAX = 5 };

struct group_check {
	struct kafka_client *client;
	const struct event_maker *maker;
	size_t n_tables;
	size_t *groups; /* by table; SIZE_MAX: its topics are not known */
	struct connector_findings *out;
};

static void put_settings(struct value_buf *b, const struct kafka_creation *how)
{
	const size_t from = b->len;

	if (how->n_partitions > 0) {
		put_raw(b, " partitions=");
		put_i64(b, how->n_partitions);
	}
	if (how->n_replicas > 0) {
		put_raw(b, " replicas=");
		put_i64(b, how->n_replicas);
	}
	for (const struct kafka_setting *s = how->settings; s->name; s++) {
		put_char(b, ' ');
		put_raw(b, s->name);
		put_char(b, '=');
		put_raw(b, s->value);
	}
	put_raw(b, b->len == from ? " the brokers' defaults" : "");
}

static void describe_group(const struct group_check *g,
			   const struct kafka_creation *how)
{
	struct value_buf b = {0};
	size_t n = 0;

	put_raw(&b, "missing topics ");
	if (how->group) {
		put_raw(&b, "of group ");
		put_u64(&b, how->group);
		put_char(&b, ' ');
	}
	put_raw(&b, "are created with");
	put_settings(&b, how);
	for (size_t i = 0; i < g->n_tables; i++) {
		if (g->groups[i] != how->group || n++ > NAMES_MAX)
			continue;
		put_raw(&b, n > 1 ? ", " : ": ");
		put_raw(&b, n > NAMES_MAX ? "..." : event_topic(g->maker, i));
	}
	put_char(&b, 0);
	if (n || event_has_other_topics(g->maker)) {
		connector_find(g->out, false, NULL, NULL, "%s",
			       (const char *)b.data);
		connector_find_label(g->out, FINDING_NOTE);
	} else if (how->group) {
		connector_find(
			g->out, false, NULL, NULL,
			"option topic_groups: entry %zu matches no topic; "
			"a pattern must match the whole name",
			how->group);
		connector_find_label(g->out, FINDING_ALL_TABLES);
	}
	value_buf_free(&b);
}

/* An ACL or a policy may object to the name of the trial alone. */
static int try_group(const struct group_check *g,
		     const struct kafka_creation *how, struct err *e)
{
	struct err why = {0};
	const int rc =
		kafka_topic_try_settings(g->client, TRIAL_TOPIC, how, &why);

	if (rc == ERR_INVALID)
		connector_find(
			g->out,
			!strstr(why.text,
				rd_kafka_err2str(
					RD_KAFKA_RESP_ERR_POLICY_VIOLATION)),
			NULL, NULL, "%s", why.text);
	return rc == 0 || rc == ERR_INVALID || rc == ERR_PERMISSION
		       ? 0
		       : err_copy(e, &why);
}

static int find_groups(const struct group_check *g, struct err *e)
{
	for (size_t i = 0; i < g->n_tables; i++) {
		struct kafka_creation how;

		if (kafka_creation_of_topic(g->client->options,
					    event_topic(g->maker, i),
					    g->out->arena, &how, e))
			return ERR_INVALID;
		g->groups[i] =
			event_is_routed(g->maker, i) ? SIZE_MAX : how.group;
	}
	return 0;
}

int kafka_check_creation(struct kafka_client *c,
			 const struct event_maker *maker, size_t n_tables,
			 struct connector_findings *out, struct err *e)
{
	const struct group_check g = {
		c, maker, n_tables,
		arena_zero(out->arena, n_tables, sizeof *g.groups), out};
	struct kafka_creation how;
	struct err why = {0};
	int rc = 0;

	if (!option_find(c->options, "topic_config") &&
	    !option_find(c->options, "topic_groups"))
		return 0;
	if (find_groups(&g, &why)) {
		connector_find(out, true, NULL, NULL, "%s", why.text);
		return 0;
	}
	for (size_t i = 0; rc == 0 && kafka_creation_of_group(c->options, i,
							      out->arena, &how);
	     i++) {
		describe_group(&g, &how);
		rc = try_group(&g, &how, e);
	}
	return rc;
}

void kafka_check_cleanup(const struct option_source *options,
			 const struct kafka_topic *t, const char *table,
			 struct connector_findings *out)
{
	struct kafka_creation how;

	if (t->is_secret ||
	    kafka_creation_of_topic(options, t->name, out->arena, &how, NULL))
		return;
	for (const struct kafka_setting *s = how.settings; s->name; s++)
		if (strcmp(s->name, "cleanup.policy") == 0 &&
		    (t->is_compacted != (strstr(s->value, "compact") != NULL) ||
		     t->is_expiring != (strstr(s->value, "delete") != NULL)))
			connector_find(
				out, false, table, NULL,
				"topic %s exists with another cleanup.policy than %s, "
				"and Synod does not change existing topics; "
				"change it with kafka-configs.sh",
				t->name, s->value);
}

/* Fills in what the options say of a topic that Synod would create. */
static struct kafka_topic as_created(const struct option_source *options,
				     const char *name, struct arena *arena)
{
	struct kafka_topic t = {.name = name};
	struct kafka_creation how;

	if (kafka_creation_of_topic(options, name, arena, &how, NULL))
		return t;
	t.n_partitions = how.n_partitions > 0 ? how.n_partitions : 0;
	for (const struct kafka_setting *s = how.settings; s->name; s++)
		t.is_compacted |= strcmp(s->name, "cleanup.policy") == 0 &&
				  strstr(s->value, "compact") != NULL;
	return t;
}

void kafka_check_fit(const struct kafka_fit *f, const struct kafka_topic *found)
{
	const struct kafka_topic t =
		found->n_partitions
			? *found
			: as_created(f->options, found->name, f->out->arena);
	const int needed = route_partitions(f->maker, f->index);

	if (t.n_partitions && t.n_partitions < needed)
		connector_find(
			f->out, true, f->table, NULL,
			"partition_by chooses from %d partitions, but topic %s %s only %d; "
			"lower the rule's `partitions`, or give the topic more",
			needed, t.name,
			found->n_partitions ? "has" : "would be created with",
			t.n_partitions);
	if (t.is_compacted && kafka_option_is(f->options, "truncates", "true"))
		connector_find(
			f->out, false, f->table, NULL,
			"a TRUNCATE is not emitted, because its message has no key and topic %s is compacted",
			t.name);
}

void kafka_check_outbox(const struct kafka_fit *f)
{
	const char *name =
		route_sample_topic(f->maker, f->index, f->out->arena);

	if (!name)
		return;
	if (!kafka_topic_is_name(name))
		connector_find(
			f->out, true, f->table, NULL,
			"option outbox gives topics such as '%.100s', which is not a valid name; "
			"write ${routedByValue} or $1 for the column's value, "
			"and otherwise only A-Z, a-z, 0-9 and ._-",
			name);
	else if (as_created(f->options, name, f->out->arena).is_compacted)
		connector_find(
			f->out, false, f->table, NULL,
			"outbox topics such as %s are created compacted, "
			"so Kafka deletes all but the last event of each key; "
			"give them cleanup.policy: delete in topic_groups",
			name);
}

void kafka_check_schema_topic(const struct option_source *options,
			      const char *name, struct connector_findings *out)
{
	if (as_created(options, name, out->arena).is_compacted)
		connector_find(
			out, false, NULL, NULL,
			"topic %s is created compacted, so Kafka deletes all but the last schema change; "
			"give it cleanup.policy: delete in topic_groups",
			name);
}
