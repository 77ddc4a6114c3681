#include "connectors/redis/redis.h"

#include <stdio.h>

#include "connectors/common/event/kind.h"
#include "proto/definition.pb-c.h"

enum { SYNC_S_MAX = 86400 };

static const char *const entry_words[] = {"compact", "extended", NULL};

static const struct connector_option options[] = {
	SOCKET_OPTIONS,
	{.name = "port",
	 .doc = "TCP port of the server.",
	 .preset = "6379",
	 .is_number = true,
	 .max = UINT16_MAX},
	{.name = "user",
	 .doc = "ACL user name. If it is not set, the user `default` is used."},
	{.name = "password",
	 .doc = "Password of the user, as secret://NAME.",
	 .is_secret = true},
	{.name = "database",
	 .doc = "Redis database number.",
	 .preset = "0",
	 .is_number = true},
	{.name = "stream",
	 .doc = "Template for the key of a table's stream, used instead of `topic`, "
		"as in shop:{table}."},
	{.name = "entry",
	 .doc = "Layout of a stream entry. "
		"compact is a single key-value pair; "
		"extended has the fields key and value, plus one field per header.",
	 .preset = "compact",
	 .words = entry_words},
	{.name = "keep",
	 .doc = "Approximate number of entries to keep in each stream, whether or not they were read. "
		"By default, streams are not trimmed.",
	 .is_number = true,
	 .max = INT64_MAX},
	{.name = "sync_s",
	 .doc = "Maximum time until the server has persisted a write, in seconds. "
		"The change log retains each change for twice this time. "
		"The default is 2 if the server syncs an append-only file, and 300 otherwise.",
	 .is_number = true,
	 .max = SYNC_S_MAX},
	EVENT_OPTIONS,
	{.name = NULL},
};

const struct event_manner redis_manner = {.topic_option = "stream"};

/* Settings under which the server loses what it has taken. */
static const struct risk {
	const char *info, *begin; /* a line of INFO, and how its value begins */
	const char *text, *repair;
} risks[] = {
	{"aof_enabled", "0",
	 "the server has no append-only file, "
	 "so a restart loses the writes since its last snapshot; "
	 "Synod re-sends them if they are still in the change log",
	 "CONFIG SET appendonly yes"},
	{"maxmemory_policy", "allkeys",
	 "the server evicts any key when its memory is full, including streams and the checkpoint",
	 "CONFIG SET maxmemory-policy noeviction"},
	{"role", "slave", "the server is a read-only replica",
	 "set the option host to the primary"},
};
enum { N_RISKS = sizeof risks / sizeof risks[0] };

static bool has_risk(struct redis_link *l, const struct risk *r)
{
	char word[REDIS_WORD_BYTES];

	redis_link_info(l, r->info, word);
	return strncmp(word, r->begin, strlen(r->begin)) == 0;
}

void redis_name_hash(const struct connector_target *t, uint32_t task_id,
		     char out[REDIS_WORD_BYTES])
{
	snprintf(out, REDIS_WORD_BYTES, "synod:%.8s:%u", t->cluster, task_id);
}

static const char *const empty_script[] = {"EVAL", "return 1", "0", NULL};

/* A script that does nothing shows whether we may run any. */
static int reach(struct redis_link *l, const struct connector_target *t,
		 struct err *e)
{
	const int rc =
		redis_link_open(l, &(struct option_source){t, options}, e);

	return rc ? rc : redis_link_ask(l, empty_script, NULL, e);
}

static int redis_test(const struct connector_target *t, char *text, size_t cap,
		      struct err *e)
{
	char version[REDIS_WORD_BYTES];
	struct redis_link l;
	const int rc = reach(&l, t, e);

	if (rc == 0) {
		redis_link_info(&l, "redis_version", version);
		snprintf(text, cap, "Redis %s",
			 version[0] ? version
				    : "(version unknown: INFO failed)");
	}
	for (size_t i = 0; rc == 0 && i < N_RISKS; i++)
		if (has_risk(&l, &risks[i]))
			snprintf(text + strlen(text), cap - strlen(text),
				 "; %s (%s)", risks[i].text, risks[i].repair);
	redis_link_close(&l);
	return rc;
}

static int redis_round_trip(const struct connector_target *t, int64_t *us,
			    struct err *e)
{
	struct redis_link l;
	int error = redis_link_open(&l, &(struct option_source){t, options}, e);

	*us = INT64_MAX;
	for (int i = 0; !error && i < CONNECTOR_ROUND_TRIPS; i++) {
		const int64_t from_us = connector_now_us();

		error = redis_link_ask(&l, empty_script, NULL, e);
		const int64_t took_us = connector_now_us() - from_us;

		if (took_us < *us)
			*us = took_us;
	}
	redis_link_close(&l);
	return error;
}

/* Fails only where the server does not answer. */
static int check_streams(struct redis_link *l, const struct apply_setup *setup,
			 struct connector_findings *out, struct err *e)
{
	const struct option_source source = {&setup->target, options};
	struct event_maker *maker = NULL;
	char hash[REDIS_WORD_BYTES];
	struct err why = {0};

	/* What is wrong with the options is told by event_check. */
	if (event_open(setup, &source, &redis_manner, &maker, &why))
		return 0;
	redis_name_hash(&setup->target, 0, hash);
	for (size_t i = 0; i < setup->n_tables && !l->is_broken; i++)
		if (redis_look_at_stream(l, hash, event_topic(maker, i),
					 &why) &&
		    (why.code == ERR_INVALID || why.code == ERR_PERMISSION))
			connector_find(out, true, setup->tables[i].side->table,
				       NULL, "%s", why.text);
	event_close(maker);
	return l->is_broken ? err_copy(e, &why) : 0;
}

static void check_entry(const struct option_source *o,
			struct connector_findings *out)
{
	if (strcmp(option_find(o, "entry"), "compact") == 0 &&
	    (option_find(o, "headers") || option_find(o, "add_headers")))
		connector_find(out, true, NULL, NULL,
			       "compact entries have no headers; set entry: "
			       "extended, or remove headers and add_headers");
}

static int redis_check(const struct connector_target *t,
		       const struct connector_table *tables, size_t n,
		       struct connector_findings *out, struct err *e)
{
	const struct option_source source = {t, options};
	const struct apply_setup setup = {
		.target = *t, .tables = tables, .n_tables = n};
	struct redis_link l;
	int rc = reach(&l, t, e);

	if (rc == 0)
		rc = check_streams(&l, &setup, out, e);
	for (size_t i = 0; rc == 0 && i < N_RISKS; i++) {
		if (!has_risk(&l, &risks[i]))
			continue;
		connector_find(out, false, NULL, risks[i].repair, "%s",
			       risks[i].text);
		connector_find_label(out, FINDING_BY_HAND);
	}
	redis_link_close(&l);
	if (rc)
		return rc;
	event_check(&source, &redis_manner, tables, n, out);
	check_entry(&source, out);
	connector_find(
		out, false, NULL, NULL,
		"each change is added to its stream exactly once, in source order; %s",
		option_find(&source, "keep")
			? "old entries are trimmed whether or not they were read"
			: "streams grow without limit unless the option keep is set");
	connector_find_label(out, FINDING_NOTE);
	return 0;
}

/* The streams are their readers', and stay. */
static int redis_forget(const struct connector_target *t, uint32_t task_id,
			struct err *e)
{
	char hash[REDIS_WORD_BYTES];
	struct redis_link l;
	int rc = redis_link_open(&l, &(struct option_source){t, options}, e);

	redis_name_hash(t, task_id, hash);
	if (rc == 0)
		rc = redis_link_ask(&l, (const char *[]){"DEL", hash, NULL},
				    NULL, e);
	redis_link_close(&l);
	return rc;
}

static enum connector_addressing
redis_addressing(const struct connector_target *t,
		 const struct connector_table *table)
{
	const struct option_source o = {t, connector_redis.options};

	return event_addressing(&o, &redis_manner, table);
}

const struct connector connector_redis = {
	.type = "redis",
	.options = options,
	EVENT_KIND,
	.traits = {EVENT_BROKER_TRAITS, .stores_checkpoint = true},
	.meters = {EVENT_METERS, [METER_REPEATS] = true},
	.test = redis_test,
	.round_trip = redis_round_trip,
	.addressing = redis_addressing,
	.check = redis_check,
	.forget = redis_forget,
	.apply = {.open = redis_apply_open,
		  .submit = redis_apply_write,
		  .durability.has_partial_group = redis_apply_has_partial_group,
		  .durability.flush = redis_apply_flush,
		  .durability.unsynced_us = redis_apply_unsynced_us,
		  .interrupt = redis_apply_interrupt,
		  .close = redis_apply_close},
};
