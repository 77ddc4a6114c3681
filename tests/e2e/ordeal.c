#include "tests/e2e/ordeal.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "tests/e2e/acts.h"

#include <jansson.h>

enum {
	KILLS = 3,
	ZOMBIES = 1,
	WRITES_MAX = 1 << 21,
	TXN_WRITES_MAX = 6,
	WRITER_NAP_MS = 10,
	READER_NAP_MS = 50,
	SQL_BYTES = 200, /* of one write */
	TEXT_BYTES = 8192,
};

#define APPLY "pair/b/apply"

struct write {
	int64_t key, n; /* n 0: it is deleted */
};

struct ordeal {
	const struct ordeal_spec *spec;
	struct rig rig;

	/* The writer's, until it is joined. */
	pthread_t writer;
	struct side_link *link;
	struct rng rng;
	struct write *writes;
	int64_t rows[ORDEAL_KEYS + 1]; /* n by key */
	struct err failure;
	atomic_size_t n_writes;
	atomic_bool is_stopped;

	/* What the last `read` has told. */
	struct write *told;
	size_t n_told, n_repeated;
	json_t *ids; /* to the place in `told` */
	int64_t newest;
};

/* -- the writer ------------------------------------------------------------ */
static void draw_write(struct ordeal *o, size_t nth, char *sql)
{
	const int64_t key = 1 + (int64_t)rng_below(&o->rng, ORDEAL_KEYS);
	const bool is_delete = o->rows[key] && rng_below(&o->rng, 5) == 0;
	const int64_t n = is_delete ? 0 : (int64_t)nth + 1;

	if (is_delete)
		snprintf(sql, SQL_BYTES,
			 "DELETE FROM item WHERE id=%" PRId64 ";", key);
	else
		snprintf(sql, SQL_BYTES,
			 "INSERT INTO item VALUES (%" PRId64 ",%" PRId64
			 ",'note %" PRId64 "') ON CONFLICT (id) DO UPDATE "
			 "SET n=excluded.n,note=excluded.note;",
			 key, n, n);
	o->rows[key] = n;
	o->writes[nth] = (struct write){key, n};
}

static void *keep_writing(void *ctx)
{
	struct ordeal *o = ctx;
	size_t n = 0;

	while (!o->is_stopped && n + TXN_WRITES_MAX <= WRITES_MAX) {
		const size_t end = n + 1 + rng_below(&o->rng, TXN_WRITES_MAX);
		char sql[TXN_WRITES_MAX * SQL_BYTES] = "";

		while (n < end)
			draw_write(o, n++, sql + strlen(sql));
		if (side_run(o->link, sql, &o->failure))
			break;
		o->n_writes = n;
		stage_nap_ms(WRITER_NAP_MS + o->spec->slower_ms);
	}
	return NULL;
}

/* -- what the target tells ------------------------------------------------- */
void ordeal_row(struct ordeal *o, int64_t key, int64_t n)
{
	assert_in_range(key, 1, ORDEAL_KEYS);
	assert_true(o->n_told < WRITES_MAX);
	o->told[o->n_told++] = (struct write){key, n};
	if (n > o->newest)
		o->newest = n;
}

void ordeal_change(struct ordeal *o, const char *id, int64_t key, int64_t n)
{
	assert_true(id && id[0]);
	const json_t *first = json_object_get(o->ids, id);

	if (!first) {
		json_object_set_new(o->ids, id,
				    json_integer((json_int_t)o->n_told));
		ordeal_row(o, key, n);
		return;
	}
	const struct write *w = &o->told[json_integer_value(first)];
	if (w->key != key || w->n != n)
		stage_fail(&o->rig.stage, "two changes have the id %s", id);
	if (o->spec->promise == ORDEAL_ONCE)
		stage_fail(&o->rig.stage, "%s came twice", id);
	o->n_repeated++;
}

void ordeal_message(struct ordeal *o, const char *id, const void *json,
		    size_t len)
{
	if (len == 0)
		return;
	json_t *all = json_loadb(json, len, 0, NULL);
	const json_t *payload = json_object_get(all, "payload");
	const json_t *envelope = payload ? payload : all;
	const json_t *after = json_object_get(envelope, "after");
	const bool is_there = json_is_object(after);
	const json_t *key = json_object_get(
		is_there ? after : json_object_get(envelope, "before"), "id");

	if (!json_is_integer(key))
		stage_fail(&o->rig.stage, "this is no change of item: %.*s",
			   (int)len, (const char *)json);
	if (!id)
		id = json_string_value(json_object_get(envelope, "synod_id"));
	ordeal_change(o, id, json_integer_value(key),
		      json_integer_value(json_object_get(after, "n")));
	json_decref(all);
}

void ordeal_lines(struct ordeal *o, const char *path)
{
	char *text = acts_read_file(path), *rest;

	for (char *line = strtok_r(text, "\n", &rest); line;
	     line = strtok_r(NULL, "\n", &rest))
		ordeal_message(o, NULL, line, strlen(line));
	free(text);
}

static void read_target(struct ordeal *o)
{
	o->n_told = o->n_repeated = 0;
	o->newest = 0;
	json_object_clear(o->ids);
	o->spec->read(o->spec->ctx, o);
}

struct rig *ordeal_rig(struct ordeal *o)
{
	return &o->rig;
}

void ordeal_wait_progress(struct ordeal *o)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	const int64_t wanted = (int64_t)o->n_writes + TXN_WRITES_MAX;

	for (read_target(o); o->newest <= wanted; read_target(o)) {
		stage_nap_ms(READER_NAP_MS);
		stage_nap_until(&o->rig.stage, until_ms,
				"the target stays at write %" PRId64 " of %zu",
				o->newest, (size_t)o->n_writes);
	}
}

/* -- the judge ------------------------------------------------------------- */
static size_t next_of(const struct write *list, size_t n, size_t from,
		      int64_t key)
{
	while (from < n && list[from].key != key)
		from++;
	return from;
}

/* n of the change at this place; -1 behind the last. */
static int64_t n_at(const struct write *list, size_t n, size_t at)
{
	return at < n ? list[at].n : -1;
}

static bool has_history(const struct ordeal *o, int64_t key, struct err *why)
{
	const size_t n = o->n_writes;

	for (size_t i = 0, k = 0; i < n || k < o->n_told; i++, k++) {
		i = next_of(o->writes, n, i, key);
		k = next_of(o->told, o->n_told, k, key);
		const int64_t done = n_at(o->writes, n, i);
		const int64_t told = n_at(o->told, o->n_told, k);
		if (done != told)
			return !err_set(why, ERR_DATA,
					"row %" PRId64
					": the target has %" PRId64
					" in place of %" PRId64
					" (0: a delete, -1: no more)",
					key, told, done);
	}
	return true;
}

static bool has_state(const struct ordeal *o, int64_t key, struct err *why)
{
	const size_t at = next_of(o->told, o->n_told, 0, key);
	const int64_t told = n_at(o->told, o->n_told, at);

	if (told != (o->rows[key] ? o->rows[key] : -1))
		return !err_set(why, ERR_DATA,
				"row %" PRId64 " has %" PRId64
				" in place of %" PRId64,
				key, told, o->rows[key]);
	if (next_of(o->told, o->n_told, at + 1, key) < o->n_told)
		return !err_set(why, ERR_DATA, "row %" PRId64 " is there twice",
				key);
	return true;
}

static bool has_all(struct ordeal *o, struct err *why)
{
	const bool is_state = o->spec->promise == ORDEAL_LAST_STATE;

	read_target(o);
	for (int64_t key = 1; key <= ORDEAL_KEYS; key++)
		if (!(is_state ? has_state : has_history)(o, key, why))
			return false;
	return true;
}

/* -- the campaign ---------------------------------------------------------- */
static void kill_owner(struct ordeal *o)
{
	stage_restart_owner(&o->rig.stage, APPLY);
	stage_wait_ready(&o->rig.stage);
	ordeal_wait_progress(o);
}

/* It wakes up in the middle of what it did, when another has gone on. */
static void freeze_owner(struct ordeal *o)
{
	struct stage *s = &o->rig.stage;
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	const unsigned owner = stage_owner(s, APPLY);

	fleet_freeze(s->fleet, owner);
	*fleet_asked(s->fleet) = (owner + 1) % STAGE_NODES;
	while (stage_owner(s, APPLY) == owner)
		stage_nap_until(s, until_ms, "a frozen node keeps its task");
	ordeal_wait_progress(o);
	fleet_thaw(s->fleet, owner);
	stage_wait_ready(s);
	ordeal_wait_progress(o);
}

static void begin(struct ordeal *o)
{
	const struct ordeal_spec *spec = o->spec;
	char text[TEXT_BYTES];

	rig_open_with(&o->rig, SIDE_POSTGRES, SIDE_SQLITE, spec->node_lines);
	link_once(&o->rig.a, "CREATE TABLE item (id bigint PRIMARY KEY, "
			     "n bigint, note text)");
	if (spec->prepare)
		spec->prepare(spec->ctx, &o->rig);
	snprintf(text, sizeof(text),
		 "synod: 1\nconnections:\n%s%ssyncs:\n  pair:\n    from: a\n"
		 "    to: b\n    tables:\n      - %s\n%s",
		 o->rig.a.yaml, spec->connection,
		 spec->table ? spec->table : "public.item",
		 spec->sync_lines ? spec->sync_lines : "");
	if (spec->creates_tables)
		acts_define_creating(&o->rig.stage, text);
	else
		stage_define(&o->rig.stage, text);
	stage_wait_running(&o->rig.stage);
	o->link = link_dial(&o->rig.a);
	rng_init(&o->rng, rig_seed());
	assert_int_equal(pthread_create(&o->writer, NULL, keep_writing, o), 0);
}

static void end(struct ordeal *o)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	struct err why = {0};

	o->is_stopped = true;
	pthread_join(o->writer, NULL);
	assert_string_equal(o->failure.text, "");
	while (!has_all(o, &why))
		stage_nap_until(&o->rig.stage, until_ms, "%s", why.text);
	print_message("%zu writes, %zu repeated\n", (size_t)o->n_writes,
		      o->n_repeated);
	side_hang_up(o->link);
	rig_finish(&o->rig);
}

bool ordeal_is_nightly(void)
{
	return stage_setting("SYNOD_KILLS", 0) != 0;
}

void ordeal_run(const struct ordeal_spec *spec)
{
	const int64_t n_kills =
		spec->is_short ? KILLS : stage_setting("SYNOD_KILLS", KILLS);
	const int64_t n_zombies =
		spec->is_short ? ZOMBIES
			       : stage_setting("SYNOD_ZOMBIES", ZOMBIES);
	/* Not on the stack: the writer outlives a test that fails. */
	struct ordeal *o = calloc(1, sizeof(*o));

	assert_non_null(o);
	o->spec = spec;
	o->writes = calloc(WRITES_MAX, sizeof(*o->writes));
	o->told = calloc(WRITES_MAX, sizeof(*o->told));
	o->ids = json_object();
	assert_true(o->writes && o->told && o->ids);

	begin(o);
	ordeal_wait_progress(o);
	for (int64_t i = 0; i < n_kills; i++)
		kill_owner(o);
	for (int64_t i = 0; i < n_zombies; i++)
		freeze_owner(o);
	if (spec->disturb) {
		spec->disturb(spec->ctx, o);
		ordeal_wait_progress(o);
	}
	print_message("%" PRId64 " kills, %" PRId64 " zombies\n", n_kills,
		      n_zombies);
	end(o);

	json_decref(o->ids);
	free(o->told);
	free(o->writes);
	free(o);
}
