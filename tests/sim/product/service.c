/* The kind whose groups are the adapter's, over the simulated API. Its faults
 * come from here: calls that fail or are turned away, answers that get lost,
 * people who come between two calls. A call takes none of the world's time. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/storage/connector_state.h"
#include "connectors/common/adapter/adapter.h"
#include "tests/sim/product/api.h"

enum { PAGE_RECORDS = 4, REST_US = 250 * 1000 };

/* -- the connector state --------------------------------------------------- */
static bool get_state(void *ctx, uint32_t connection_id, struct bytes key,
		      struct value_buf *value)
{
	return connector_state_get(&((struct member *)ctx)->kv, connection_id,
				   key, value);
}

static bool seek_state(void *ctx, uint32_t connection_id, struct value_buf *key,
		       struct value_buf *value)
{
	return connector_state_seek(&((struct member *)ctx)->kv, connection_id,
				    key, value);
}

static void get_state_position(void *ctx, uint32_t connection_id,
			       struct value_buf *out)
{
	connector_state_position(&((struct member *)ctx)->kv, connection_id,
				 out);
}

struct connector_node service_node(struct member *m)
{
	return (struct connector_node){
		.state = {.ctx = m,
			  .get = get_state,
			  .seek = seek_state,
			  .position = get_state_position}};
}

/* -- records --------------------------------------------------------------- */
static struct bytes text_of(int64_t number, struct arena *arena)
{
	char text[24];

	(void)snprintf(text, sizeof text, "%lld", (long long)number);
	return bytes_of_text(arena_strdup(arena, text));
}

static int64_t number_of(struct bytes text, struct arena *arena)
{
	return text.len ? strtoll(arena_text(arena, text.data, text.len), NULL,
				  10)
			: 0;
}

static uint32_t table_of(const struct service_call *call)
{
	return (uint32_t)call->table + 1;
}

static struct service_record record_of(struct world *w,
				       const struct api_version *v,
				       bool is_whole, struct arena *arena)
{
	const int64_t second = v->at_us / API_SECOND_US;
	struct service_record r = {
		.state = is_whole ? RECORD_WHOLE : RECORD_NAMED,
		.id = text_of(v->id, arena),
		.sign = digest64(&second, sizeof second) | 1,
		.is_ripe = world_wall(w) / API_SECOND_US > second,
		.changed_us = second * API_SECOND_US};

	if (v->is_deleted)
		return (struct service_record){.state = RECORD_DELETED,
					       .id = r.id};
	if (w->api->tables[0].is_guarded)
		r.version = text_of(v - w->api->versions, arena);
	if (!is_whole)
		return r;
	r.values = arena_zero(arena, 2, sizeof *r.values);
	r.values[0] =
		(struct value){.state = v->has_key ? VALUE_SET : VALUE_NULL,
			       .type = VALUE_INT64,
			       .i64 = v->key};
	r.values[1] =
		database_value(&v->image, arena_alloc(arena, IMAGE_BYTES));
	return r;
}

/* -- reads ----------------------------------------------------------------- */
static bool is_hurt(struct world *w, double p)
{
	return !w->is_calm && world_chance(w, p);
}

/* An error: nothing has left. */
static int reach(struct world *w, struct err *e)
{
	if (w->dbs[API_SIDE].down_until_us > w->now_us || is_hurt(w, 0.02))
		return err_set(e, ERR_NETWORK, "the API is away");
	if (is_hurt(w, 0.005))
		return err_set(e, ERR_BUSY, "too many requests");
	return 0;
}

struct cursor {
	int64_t since_us, begun_us, id;
};

/* A listing begins in front of the last one by as much as it may be late. */
static int list_page(struct world *w, const struct service_call *call,
		     struct bytes from, bool of_deleted,
		     struct service_page *out)
{
	const struct api *a = w->api;
	struct cursor at = {0};

	if (from.len)
		memcpy(&at, from.data, sizeof at);
	if (at.begun_us == 0)
		at.begun_us = world_wall(w);
	*out = (struct service_page){
		.records = arena_zero(call->arena, PAGE_RECORDS,
				      sizeof *out->records)};
	for (; at.id < a->n_ids[table_of(call)] && out->n < PAGE_RECORDS;
	     at.id++) {
		const struct api_version *v =
			api_record(w, table_of(call), at.id, a->lag_us);

		if (!v || v->at_us < at.since_us ||
		    (v->is_deleted != of_deleted && a->gone != API_GONE_LISTED))
			continue;
		world_trace(w, "listed: table %u record %lld uid %llu",
			    v->table_id, (long long)v->id,
			    (unsigned long long)v->image.uid);
		w->counts.api_old += v != api_record(w, v->table_id, v->id, 0);
		out->records[out->n++] =
			record_of(w, v, a->lists_whole, call->arena);
	}
	out->is_last = at.id >= a->n_ids[table_of(call)];
	if (out->is_last)
		at = (struct cursor){.since_us = (at.begun_us - a->lag_us) /
						 API_SECOND_US * API_SECOND_US};
	out->cursor = (struct bytes){arena_copy(call->arena, &at, sizeof at),
				     sizeof at};
	return 1;
}

static int list(void *ctx, const struct service_call *call, struct bytes cursor,
		struct service_page *out, struct err *e)
{
	const int rc = reach(ctx, e);

	if (!rc && cursor.len && is_hurt(ctx, 0.01))
		return err_set(e, ERR_GAP, "the cursor is too old");
	return rc ? rc : list_page(ctx, call, cursor, false, out);
}

static int list_deleted(void *ctx, const struct service_call *call,
			struct bytes cursor, struct service_page *out,
			struct err *e)
{
	const int rc = reach(ctx, e);

	return rc ? rc : list_page(ctx, call, cursor, true, out);
}

static int get(void *ctx, const struct service_call *call,
	       struct service_record *records, size_t n, struct err *e)
{
	struct world *w = ctx;

	w->api->busy_us = w->now_us;
	for (size_t i = 0; i < n && !is_hurt(w, 0.01); i++) {
		const int64_t id = number_of(records[i].id, call->arena);
		const int rc = reach(w, e);

		if (rc)
			return rc;
		const struct api_version *v =
			api_record(w, table_of(call), id, 0);

		world_trace(w, "get: table %u record %lld", table_of(call),
			    (long long)id);
		if (!v || (v->is_deleted && w->api->gone != API_GONE_LISTED))
			records[i].state = RECORD_MISSING;
		else
			records[i] = record_of(w, v, true, call->arena);
	}
	return 0;
}

static int find(void *ctx, const struct service_call *call,
		const struct value *key, struct service_page *out,
		struct err *e)
{
	struct world *w = ctx;
	const struct api *a = w->api;
	const int rc = reach(w, e);

	if (rc)
		return rc;
	w->api->busy_us = w->now_us;
	*out = (struct service_page){
		.records = arena_zero(call->arena, PAGE_RECORDS,
				      sizeof *out->records),
		.is_last = true};
	for (int64_t id = 0;
	     id < a->n_ids[table_of(call)] && out->n < PAGE_RECORDS; id++) {
		const struct api_version *v =
			api_record(w, table_of(call), id, a->lag_us);

		if (v && !v->is_deleted && v->has_key && v->key == key->i64)
			out->records[out->n++] =
				record_of(w, v, a->lists_whole, call->arena);
	}
	w->counts.api_finds++;
	return 1;
}

/* -- writes ---------------------------------------------------------------- */
static struct api_request request_of(const struct service_call *call,
				     const struct service_write *x)
{
	struct api_request r = {
		.op = x->op,
		.table_id = table_of(call),
		.id = number_of(x->id, call->arena),
		.version = (size_t)number_of(x->version, call->arena)};

	memcpy(r.token, x->token, sizeof r.token);
	if (x->op == SERVICE_DELETE)
		return r;
	r.has_key = x->values[0].state == VALUE_SET;
	r.key = x->values[0].i64;
	r.has_image = x->values[1].state == VALUE_SET;
	CHECK(!r.has_image || database_value_image(&x->values[1], &r.image));
	return r;
}

static void write_one(struct world *w, const struct service_call *call,
		      struct service_write *x)
{
	const struct api *a = w->api;
	const struct api_request r = request_of(call, x);
	const bool is_lost = is_hurt(w, 0.12);
	const uint64_t fate = is_lost ? rng_below(&w->rng, 3) : 0;
	size_t version = 0;

	/* Without a guard nothing could save what he writes now. */
	if (r.op == SERVICE_UPDATE && a->tables[0].is_guarded &&
	    is_hurt(w, 0.1))
		api_edit(w, r.table_id, r.id);
	if (fate == 0)
		x->outcome = api_take(w, &r, &version);
	else if (fate == 1)
		api_take_later(w, &r);
	if (is_lost)
		x->outcome = SERVICE_LOST;
	w->counts.api_lost += is_lost;
	x->why = "the API says so";
	world_trace(w, "write %d: table %u key %lld uid %llu: outcome %d", r.op,
		    r.table_id, (long long)x->key.i64,
		    (unsigned long long)r.image.uid, x->outcome);
	if (version == 0 || r.op == SERVICE_DELETE)
		return;
	if (!is_lost)
		x->record = record_of(w, &a->versions[version],
				      a->answers_whole, call->arena);
	/* Without a version nobody can tell his change of a record that was
	 * just made from a create that passed over a field. */
	const bool is_blind = r.op == SERVICE_CREATE && !a->answers_whole &&
			      !a->tables[0].is_guarded;

	if (!is_blind && is_hurt(w, 0.05))
		api_edit(w, r.table_id, a->versions[version].id);
}

static int write_all(void *ctx, const struct service_call *call,
		     struct service_write *writes, size_t n, struct err *e)
{
	struct world *w = ctx;

	w->api->busy_us = w->now_us;
	for (size_t i = 0; i < n && w->now_us < call->until_us; i++) {
		const int rc = reach(w, e);

		if (rc)
			return rc;
		write_one(w, call, &writes[i]);
	}
	return 0;
}

/* -- the kind -------------------------------------------------------------- */
static int64_t now_us(void *ctx)
{
	return ((const struct world *)ctx)->now_us;
}

static int64_t wall_us(void *ctx)
{
	return world_wall(ctx);
}

static void figures(void *ctx, struct capture_requests *out)
{
	*out = (struct capture_requests){.rest_us = REST_US};
}

/* No call blocks, and nothing is held. */
static void leave(void *ctx)
{
}

static struct service service_of(const struct connector_target *t)
{
	const struct runner *r = t->secrets->ctx;

	return (struct service){.ctx = r->w,
				.tables = r->w->api->tables,
				.n_tables = WORLD_TABLES,
				.now_us = now_us,
				.wall_us = wall_us,
				.list = list,
				.list_deleted = list_deleted,
				.get = get,
				.find = find,
				.write = write_all,
				.figures = figures,
				.interrupt = leave,
				.close = leave};
}

static int open_capture(const struct capture_setup *setup,
			struct capture_handle **out, struct err *e)
{
	const struct service service = service_of(&setup->target);

	return adapter_open(setup, &service, out, e);
}

static int open_reader(const struct connector_target *t,
		       const struct connector_table *table,
		       struct reader_handle **out, struct err *e)
{
	const struct service service = service_of(t);

	return adapter_reader_open(t, table, &service, out, e);
}

const struct connector connector_api = {
	.type = "api",
	.traits = {.tells_inserts = true,
		   .stores_checkpoint = true,
		   .uses_adapter = true},
	ADAPTER_GROUPS(open_capture, open_reader, NULL),
};
