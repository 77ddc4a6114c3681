#include "tests/e2e/brokers.h"

#include <inttypes.h>
#include <string.h>

#include "tests/e2e/acts.h"

#include <jansson.h>

enum { OPTIONS_MAX = 12, MANY_ROWS = 12000, MANY_BYTES = 600 };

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

size_t brokers_live(struct rig *r, const struct broker *b)
{
	struct stage *s = &r->stage;

	rig_open(r, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&r->a,
		  "CREATE TABLE item (id bigint PRIMARY KEY, n bigint, "
		  "note text); INSERT INTO item VALUES (1, 1, 'loaded')");
	stage_definef(s,
		      "synod: 1\nconnections:\n%s%ssyncs:\n"
		      "  pair: {from: a, to: b, tables: [public.item]}\n",
		      r->a.yaml, b->connection);
	stage_wait_running(s);
	brokers_wait(r, b, 1, 1);

	link_oncef(
		&r->a,
		"INSERT INTO item VALUES (2, 2, repeat('x', %d)), (3, 3, '')",
		BROKERS_LARGE_BYTES);
	acts_wait_letters(s, 1);
	brokers_wait(r, b, 2, 3);
	b->raise_limit(b->ctx);
	acts_on_letters(s, "pair", true);
	brokers_wait(r, b, 3, 2);
	acts_wait_letters(s, 0);

	link_oncef(&r->a,
		   "INSERT INTO item SELECT i, i, repeat('y', %d) "
		   "FROM generate_series(4, %d) i",
		   MANY_BYTES, MANY_ROWS);
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	for (int64_t last; b->count(b->ctx, &last) == 3;)
		stage_nap_until(s, until_ms, "a large transaction stays away");
	stage_restart_owner(s, "pair/b/apply");
	brokers_wait(r, b, MANY_ROWS, MANY_ROWS);

	b->remember(b->ctx);
	link_once(&r->a, "UPDATE item SET n = -1 WHERE id = 1");
	brokers_wait(r, b, MANY_ROWS + 1, -1);
	b->go_back(b->ctx);
	brokers_wait(r, b, MANY_ROWS + 1, -1);
	return MANY_ROWS + 1;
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
