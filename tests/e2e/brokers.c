#include "tests/e2e/brokers.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/target.h"
#include "proto/definition.pb-c.h"
#include "tests/e2e/acts.h"

#include <jansson.h>

enum { OPTIONS_MAX = 12, MANY_ROWS = 12000, MANY_BYTES = 600 };
enum { LOG_MIB = 32, STEP_ROWS = 500, NEVER_S = 3600 };

int64_t brokers_n(struct bytes json)
{
	json_t *all = json_loadb((const char *)json.data, json.len, 0, NULL);
	const int64_t n = json_integer_value(
		json_object_get(json_object_get(all, "after"), "n"));

	json_decref(all);
	return n;
}

void brokers_wait(struct rig *r, const struct broker *b, size_t n,
		  int64_t last_n)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	int64_t last = 0;
	size_t found;

	while ((found = b->count(b->ctx, &last)) < n)
		stage_nap_until(&r->stage, until_ms, "%zu messages of %zu",
				found, n);
	assert_int_equal(found, n);
	assert_int_equal(last, last_n);
}

static void define(struct rig *r, const struct broker *b, int sync_s)
{
	stage_definef(&r->stage,
		      "synod: 1\nconnections:\n%s%s, sync_s: %d}\nsyncs:\n"
		      "  pair: {from: a, to: b, tables: [public.item]}\n",
		      r->a.yaml, b->connection, sync_s);
	stage_wait_running(&r->stage);
}

/* It has three messages then, and would take the dead letter that was amid
 * them. */
static void begin_with_letter(struct rig *r, const struct broker *b, int sync_s)
{
	link_once(&r->a,
		  "CREATE TABLE item (id bigint PRIMARY KEY, n bigint, "
		  "note text); INSERT INTO item VALUES (1, 1, 'loaded')");
	define(r, b, sync_s);
	brokers_wait(r, b, 1, 1);

	link_oncef(&r->a,
		   "INSERT INTO item VALUES (0, 0, ''), (2, 2, repeat('x', "
		   "%d)), (3, 3, '')",
		   BROKERS_LARGE_BYTES);
	acts_wait_letters(&r->stage, 1);
	brokers_wait(r, b, 3, 3);
	b->raise_limit(b->ctx);
}

#define OF_B "{sync=\"pair\",side=\"b\"}"

size_t brokers_live(struct rig *r, const struct broker *b)
{
	struct stage *s = &r->stage;

	rig_open(r, SIDE_POSTGRES, SIDE_SQLITE);
	begin_with_letter(r, b, 1);
	acts_on_letters(s, "pair", true);
	brokers_wait(r, b, 4, 2);
	acts_wait_metric(s, "synod_apply_messages_total" OF_B, 4);
	acts_wait_metric_from(s, "synod_apply_sent_bytes_total" OF_B,
			      BROKERS_LARGE_BYTES);

	link_oncef(&r->a,
		   "INSERT INTO item SELECT i, i, repeat('y', %d) "
		   "FROM generate_series(4, %d) i",
		   MANY_BYTES, MANY_ROWS);
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	for (int64_t last; b->count(b->ctx, &last) == 4;)
		stage_nap_until(s, until_ms, "a large transaction stays away");
	stage_restart_owner(s, "pair/b/apply");
	brokers_wait(r, b, MANY_ROWS + 1, MANY_ROWS);

	b->remember(b->ctx);
	link_once(&r->a, "UPDATE item SET n = -1 WHERE id = 1");
	brokers_wait(r, b, MANY_ROWS + 2, -1);
	b->go_back(b->ctx);
	brokers_wait(r, b, MANY_ROWS + 2, -1);
	acts_wait_letters(s, 0);
	return MANY_ROWS + 2;
}

/* The log forgets from the half of its quota on, and is full at nine tenths. */
static bool is_log_to_shrink(struct stage *s)
{
	return acts_metric(s, "synod_store_log_bytes") / STAGE_NODES >
	       (int64_t)LOG_MIB * 3 / 4 << 20;
}

void brokers_lose_much(struct rig *r, const struct broker *b)
{
	struct stage *s = &r->stage;
	char limits[sizeof "limits: {log: 000MiB}\n"];
	int last = 3;

	snprintf(limits, sizeof limits, "limits: {log: %dMiB}\n", LOG_MIB);
	rig_open_with(r, SIDE_POSTGRES, SIDE_SQLITE, limits);
	begin_with_letter(r, b, NEVER_S);
	b->remember(b->ctx);
	acts_on_letters(s, "pair", true);
	brokers_wait(r, b, 4, 2);
	for (; !is_log_to_shrink(s); last += STEP_ROWS) {
		assert_true(last < (LOG_MIB << 20) / MANY_BYTES);
		/* The log compresses these to MANY_BYTES. */
		link_oncef(&r->a,
			   "INSERT INTO item SELECT i, i, "
			   "(SELECT string_agg(md5(i || '.' || k), '') "
			   "FROM generate_series(0, %d / 16) k) "
			   "FROM generate_series(%d, %d) i",
			   MANY_BYTES, last + 1, last + STEP_ROWS);
		brokers_wait(r, b, (size_t)last + STEP_ROWS + 1,
			     last + STEP_ROWS);
	}

	stage_kill_all(s);
	b->go_back(b->ctx);
	stage_start_all(s);
	brokers_wait(r, b, (size_t)last + 1, last);

	stage_wait_ready(s);
	define(r, b, 1);
	acts_wait_letters(s, 0);
	for (const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	     is_log_to_shrink(s);)
		stage_nap_until(s, until_ms, "the log retains what is synced");
}

void brokers_expect(const struct connector *kind, const char *const *options,
		    int code, const char *text)
{
	Synod__Definition__Option list[OPTIONS_MAX], *pointers[OPTIONS_MAX];
	Synod__Definition__Connection c;
	char said[CONNECTOR_TEXT_MAX] = "";
	struct err e = {0};

	synod__definition__connection__init(&c);
	c.options = pointers;
	for (; options[0]; options += 2, c.n_options++) {
		Synod__Definition__Option *o = &list[c.n_options];

		synod__definition__option__init(o);
		o->name = (char *)(uintptr_t)options[0];
		o->value = (char *)(uintptr_t)options[1];
		pointers[c.n_options] = o;
	}
	const int rc = kind->test(&(struct connector_target){.connection = &c},
				  said, sizeof said, &e);
	if (rc != code || !strstr(rc ? e.text : said, text))
		fail_msg("%s: %s%s; wanted %s: %s", err_name(rc), e.text, said,
			 err_name(code), text);
}

void brokers_expect_plan(struct rig *r, const char *tables, const char *text,
			 const char *settings, ...)
{
	char path[FLEET_PATH_MAX + sizeof "/plan.yaml"];
	char words[sizeof "config plan -f " + sizeof path];
	va_list args;

	snprintf(path, sizeof path, "%s/plan.yaml", r->dir);
	FILE *out = fopen(path, "w");
	assert_non_null(out);
	fprintf(out, "synod: 1\nconnections:\n%s  t: {", r->a.yaml);
	va_start(args, settings);
	vfprintf(out, settings, args);
	va_end(args);
	fprintf(out, "}\nsyncs:\n  tried: {from: a, to: t, tables: [%s]}\n",
		tables);
	assert_int_equal(fclose(out), 0);

	snprintf(words, sizeof words, "config plan -f %s", path);
	const struct acts_said said =
		acts_synodctl(&r->stage, SYNODCTL_PATH, words);
	if (!strstr(said.text, text))
		fail_msg("wanted %s in %s", text, said.text);
	free(said.text);
}
