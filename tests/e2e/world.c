#include "tests/e2e/world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

enum { WHY_MAX = 512, REST_POLLS = 4 };

/* -- the world ------------------------------------------------------------- */
struct world *world_open(void)
{
	struct world *w = calloc(1, sizeof *w);

	CHECK(w);
	w->stage = &w->rig.stage;
	rig_open_with(&w->rig, SIDE_SQLITE, SIDE_SQLITE,
		      "outbound: { allow: [127.0.0.1] }\n");
	stage_wait_ready(w->stage);
	api_rig_give_secret(w->stage, "secret", WORLD_SECRET);
	api_rig_give_secret(w->stage, "signing", "whsec_" WORLD_SIGNING_KEY);
	return w;
}

struct world_system *world_add(struct world *w, int i, struct world_system s,
			       struct mock_config cfg)
{
	struct err e = {0};

	cfg.seed = rig_seed() + (uint64_t)i;
	if (mock_open(&s.mock, &cfg, &e))
		stage_fail(w->stage, "%s", e.text);
	w->systems[i] = s;
	return &w->systems[i];
}

uint16_t world_listen(struct world *w)
{
	char path[2 * FLEET_PATH_MAX];
	uint16_t port = 0;

	assert_int_equal(ports_take(&w->ports, NULL), 0);
	assert_int_equal(ports_give(&w->ports, 1, &port, NULL), 0);
	(void)snprintf(path, sizeof path, "%s/%s.yaml", w->rig.dir,
		       fleet_name(w->stage->fleet, 0));
	FILE *f = fopen(path, "ae");
	CHECK(f);
	(void)fprintf(f, "hooks: { listen: 127.0.0.1:%u }\n", port);
	assert_int_equal(fclose(f), 0);
	fleet_kill(w->stage->fleet, 0);
	stage_start(w->stage, 0);
	stage_wait_ready(w->stage);
	return port;
}

void world_define(struct world *w, const char *name)
{
	char *path = NULL, *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out && asprintf(&path, "%s/%s.yaml", CASES_DIR, name) > 0);
	char *file = acts_read_file(path);
	for (const char *at = file; *at; at++) {
		const struct world_system *s =
			*at == '$' ? &w->systems[*++at - '0'] : NULL;

		if (!s)
			(void)fputc(*at, out);
		else if (s->side)
			(void)fputs(s->side->yaml, out);
		else
			(void)fprintf(out, "http://127.0.0.1:%u",
				      mock_port(s->mock));
	}
	assert_int_equal(fclose(out), 0);
	stage_define(w->stage, text);
	free(file);
	free(text);
	free(path);
}

void world_finish(struct world *w)
{
	for (unsigned i = 0; i < STAGE_NODES; i++)
		if (stage_log_says(w->stage, i, WORLD_SECRET) ||
		    stage_log_says(w->stage, i, WORLD_SIGNING_KEY) ||
		    stage_log_says(w->stage, i, "mock-token-"))
			stage_fail(w->stage, "a log has a secret");
	rig_finish(&w->rig);
	for (int i = 0; i < WORLD_SYSTEMS_MAX; i++)
		mock_close(w->systems[i].mock);
	ports_return(&w->ports);
	free(w);
}

/* -- what a system has ----------------------------------------------------- */
static json_t *records_of(const struct world_system *s)
{
	if (s->read)
		return s->read(s);
	char *text = mock_records(s->mock, s->table);
	json_t *records = json_loads(text, 0, NULL);

	free(text);
	return records;
}

const char *world_text(const json_t *record, const char *field)
{
	const char *text = json_string_value(json_object_get(record, field));
	return text ? text : "NULL";
}

static const json_t *find(const struct world_system *s, const json_t *records,
			  const char *name)
{
	for (size_t i = 0; i < json_array_size(records); i++)
		if (!strcmp(world_text(json_array_get(records, i),
				       s->fields[0]),
			    name))
			return json_array_get(records, i);
	return NULL;
}

static bool is_right(const struct world *w, const struct world_system *s,
		     char why[WHY_MAX])
{
	json_t *records = records_of(s);
	size_t n = 0;

	why[0] = 0;
	for (int i = 0; i < WORLD_THINGS_MAX; i++) {
		if (!w->things[i][0][0])
			continue;
		const json_t *record = find(s, records, w->things[i][0]);
		n++;
		for (int k = 0; k < WORLD_FIELDS && !why[0]; k++) {
			const char *has = world_text(record, s->fields[k]);
			if (strcmp(has, w->things[i][k]) != 0)
				(void)snprintf(why, WHY_MAX,
					       "%s of '%s' is '%s', not '%s'",
					       s->fields[k], w->things[i][0],
					       has, w->things[i][k]);
		}
	}
	if (!why[0] && n != json_array_size(records))
		(void)snprintf(why, WHY_MAX, "%zu records, not %zu",
			       json_array_size(records), n);
	json_decref(records);
	return !why[0];
}

void world_wait_right(struct world *w)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char why[WHY_MAX];

	for (const struct world_system *s = w->systems; s->table;)
		if (is_right(w, s, why)) {
			s++;
		} else {
			stage_nap_until(w->stage, until, "%s: %s", s->table,
					why);
			s = w->systems;
		}
}

static int64_t count_writes(const struct world *w)
{
	int64_t n = 0;

	for (int i = 0; i < WORLD_SYSTEMS_MAX && w->systems[i].mock; i++)
		n += mock_truth(w->systems[i].mock).n_writes;
	return n;
}

void world_wait_rest(struct world *w)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct mock *polled = w->systems[0].mock;

	for (int64_t n_writes = -1; n_writes != count_writes(w);) {
		const int64_t n_lists = mock_truth(polled).n_lists + REST_POLLS;

		n_writes = count_writes(w);
		while (mock_truth(polled).n_lists < n_lists)
			stage_nap_until(w->stage, until, "there is no rest");
		world_wait_right(w);
	}
}

/* -- what people do -------------------------------------------------------- */
void world_enter(struct world *w, const struct world_system *s, int first,
		 int n)
{
	for (int i = first; i < first + n; i++) {
		char(*thing)[WORLD_TEXT_MAX] = w->things[i];
		char fields[WHY_MAX];

		(void)snprintf(thing[0], WORLD_TEXT_MAX, "%d@example.org", i);
		(void)snprintf(thing[1], WORLD_TEXT_MAX, "Zoë & Söhne {id} %d",
			       i);
		(void)snprintf(thing[2], WORLD_TEXT_MAX, "00%d", i);
		(void)snprintf(fields, sizeof fields,
			       "{\"%s\":\"%s\",\"%s\":\"%s\",\"%s\":\"%s\"}",
			       s->fields[0], thing[0], s->fields[1], thing[1],
			       s->fields[2], thing[2]);
		mock_create(s->mock, s->table, fields, NULL);
	}
}

void world_edit(struct world *w, const struct world_system *s, int i, int field,
		const char *text)
{
	json_t *records = records_of(s);
	char fields[WHY_MAX];

	(void)snprintf(w->things[i][field], WORLD_TEXT_MAX, "%s", text);
	(void)snprintf(fields, sizeof fields, "{\"%s\":\"%s\"}",
		       s->fields[field], text);
	assert_true(mock_edit(
		s->mock, s->table,
		world_text(find(s, records, w->things[i][0]), "id"), fields));
	json_decref(records);
}

void world_erase(struct world *w, const struct world_system *s, int i)
{
	json_t *records = records_of(s);

	assert_true(mock_delete(
		s->mock, s->table,
		world_text(find(s, records, w->things[i][0]), "id")));
	w->things[i][0][0] = 0;
	json_decref(records);
}

void world_kill_at_write(struct world *w, const struct world_system *s,
			 const char *task, struct faults faults)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	while (!mock_truth(s->mock).n_held)
		stage_nap_until(w->stage, until, "no write arrives");
	const unsigned owner = stage_owner(w->stage, task);
	fleet_kill(w->stage->fleet, owner);
	mock_switch(s->mock, faults);
	stage_start(w->stage, owner);
}

void world_turn_away(struct world *w, const struct world_system *s,
		     struct faults then)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	const int64_t n_busy = mock_truth(s->mock).n_busy;

	mock_switch(s->mock, (struct faults){.busy = 100, .retry_after_s = 1});
	while (mock_truth(s->mock).n_busy == n_busy)
		stage_nap_until(w->stage, until, "no request arrives");
	mock_switch(s->mock, then);
}

void world_check_written(const struct world_system *s, int n_created,
			 int n_deleted)
{
	const struct mock_truth truth = mock_truth(s->mock);

	assert_int_equal(truth.n_created, n_created);
	assert_int_equal(truth.n_deleted, n_deleted);
	assert_int_equal(truth.n_overwritten, 0);
	assert_int_equal(truth.n_deleted_unseen, 0);
}
