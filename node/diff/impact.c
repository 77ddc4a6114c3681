#include "node/diff/impact.h"

#include <stdlib.h>

#include "base/thread.h"
#include "connectors/common/table/mapping.h"
#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "node/task/condition.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "node/task/reconcile/compare/compare_set.h"
#include "node/task/reconcile/compare/compare_sides.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"

enum {
	PAGE_ROWS = 500,
	/* Small tables are compared whole for longer. After that, only the
	 * first page is, and in the end nothing is read at all. */
	SMALL_ROWS = 2000,
	SMALL_BUDGET_US = 20 * 1000 * 1000,
	GIVE_UP_US = 120 * 1000 * 1000,
	/* A source up to this size settles the count for any target. */
	SOURCE_ROWS = 20000,
	API_PAGES = 5 /* of one table, because an API limits its requests */
};

enum { SOURCE, TARGET, SIDES };

struct open_reader {
	const struct connector_read *read;
	struct reader_handle *handle;
};

struct impact_counter {
	struct task_spec spec;
	struct task_ports ports;
	connection_set unreached;
	int64_t start_us, budget_us;
	struct value_buf deleted_keys;
	struct open_reader readers[CATALOG_CONNECTIONS + 1];
};

/* The work on one request. */
struct counting {
	struct impact_counter *counter;
	const struct impact_request *request;
	struct compare_sides sides;
	struct open_reader *readers[SIDES]; /* NULL: it is not open */
	bool is_compared;
	struct compare_set page;
	size_t side, scanned; /* that is being read; that the page is from */
	struct value_buf buf;
	uint64_t n_sized, bytes; /* of the target's rows */
	uint64_t
		n_adoptable; /* records of the target that cannot be compared */
	struct impact_result found[SIDES]; /* by the scan of each side */
};

static const struct connector *counter_connector(void *ctx, const char *type)
{
	return connectors_find(type);
}

struct impact_counter *impact_new(const struct task_spec *spec,
				  connection_set unreached, int64_t budget_us)
{
	struct impact_counter *c = mem_zero(1, sizeof *c);

	c->spec = *spec;
	c->ports.connector = counter_connector;
	c->unreached = unreached;
	c->budget_us = budget_us;
	c->start_us = thread_now_us();
	return c;
}

/* -- sessions -------------------------------------------------------------- */
static void close_reader(struct open_reader *r)
{
	if (r->handle)
		r->read->close(r->handle);
	r->handle = NULL;
}

void impact_free(struct impact_counter *c)
{
	for (size_t i = 0; i <= CATALOG_CONNECTIONS; i++)
		close_reader(&c->readers[i]);
	value_buf_free(&c->deleted_keys);
	free(c);
}

static int open_side(struct counting *k, size_t side, struct err *e)
{
	const struct compare_side *s = &k->sides.list[side];
	const uint32_t id = s->target.connection->id;
	struct open_reader *r = &k->counter->readers[id];
	int rc = 0;

	if (k->readers[side])
		return 0;
	if (k->counter->unreached & catalog_bit(id))
		return err_set(e, ERR_NETWORK, "this node cannot reach it");
	if (!r->handle || r->read != &s->connector->read ||
	    r->read->turn(r->handle, s->table, e)) {
		close_reader(r);
		r->read = &s->connector->read;
		rc = r->read->open(&s->target, s->table, &r->handle, e);
	}
	if (rc == ERR_NETWORK)
		k->counter->unreached |= catalog_bit(id);
	if (rc)
		return rc;
	/* This keeps a table without a key from being read in one snapshot. */
	if (r->read->seek)
		r->read->seek(r->handle, (struct bytes){0});
	if (side == TARGET && k->request->includes_foreign &&
	    r->read->include_foreign)
		r->read->include_foreign(r->handle);
	k->readers[side] = r;
	return 0;
}

static void release_sides(struct counting *k, bool is_reusable)
{
	for (size_t i = 0; i < SIDES; i++) {
		struct open_reader *r = k->readers[i];

		if (r && (!is_reusable || !r->read->turn))
			close_reader(r);
		k->readers[i] = NULL;
	}
}

/* -- one page -------------------------------------------------------------- */
static bool has_value_from(const struct reader_row *row, size_t field)
{
	for (size_t i = field; i < row->n_values; i++)
		if (row->values[i].state != VALUE_NULL)
			return true;
	return field == 0;
}

static void take_counted_row(void *ctx, const struct reader_row *row)
{
	struct counting *k = ctx;
	const struct compare_side *s = &k->sides.list[k->side];
	struct reader_row alike = *row;

	if (!row->values) {
		k->n_adoptable++;
		return;
	}
	k->found[k->scanned].n_read += k->side == k->scanned;
	if (!compare_scope_has_key(&k->sides.list[SOURCE], row->key) ||
	    (k->side == TARGET &&
	     !has_value_from(row, k->request->first_field)))
		return;
	if (k->is_compared && k->sides.alike)
		canonical_row(k->sides.alike, k->side, &alike);
	const struct compare_cell cell = {
		.foreign = compare_foreign(s, row),
		.digest = compare_digest(s->table->table, &alike, &k->buf),
		.is_there = true,
		.is_in = row->is_in};

	if (k->side == TARGET) {
		k->n_sized++;
		k->bytes += row->key.len + k->buf.len;
	}
	if (!k->is_compared) {
		k->found[TARGET].n_overwritten++;
		return;
	}
	const size_t at = k->side == k->scanned
				  ? compare_set_add(&k->page, row->key)
				  : compare_set_find(&k->page, row->key);

	if (at < k->page.n)
		compare_set_cells(&k->page, at)[k->side] = cell;
}

static int look_up_page(struct counting *k, struct err *e)
{
	const struct reader_sink sink = {k, take_counted_row};
	struct bytes keys[PAGE_ROWS];
	size_t n = 0;

	k->side = k->scanned == TARGET ? SOURCE : TARGET;
	int rc = k->page.n ? open_side(k, k->side, e) : 0;
	const struct open_reader *r = k->readers[k->side];

	for (size_t i = 0; rc == 0 && r && i < k->page.n; i++) {
		keys[n] = compare_set_key(&k->page, i);
		n += connector_may_have_key(k->sides.list[k->side].connector,
					    keys[n]);
		if (n == PAGE_ROWS || (n && i + 1 == k->page.n)) {
			rc = r->read->find(r->handle, keys, n, &sink, e);
			n = 0;
		}
	}
	return rc;
}

static void count_pair(struct counting *k, size_t at)
{
	struct compare_cell *cells = compare_set_cells(&k->page, at);
	const struct compare_side *sides = k->sides.list;
	struct impact_result *out = &k->found[k->scanned];
	const bool is_sent = cells[SOURCE].is_in &&
			     !compare_is_stray(&cells[SOURCE], &sides[TARGET]);

	if (!cells[TARGET].is_there)
		return;
	out->may_have_extra |= !is_sent;
	compare_parts(cells, sides, SIDES);
	if (!compare_differs(cells, SIDES, sides[SOURCE].table))
		return;
	out->n_overwritten += is_sent;
	if (!is_sent && k->request->deletes &&
	    out->n_deleted++ < IMPACT_KEYS_MAX)
		value_buf_bytes(&k->counter->deleted_keys,
				compare_set_key(&k->page, at));
}

/* Reads the next rows of one side and looks them up in the other. Returns 1 if
 * there may be more. */
static int count_page(struct counting *k, size_t side, struct err *e)
{
	const struct reader_sink sink = {k, take_counted_row};
	const struct open_reader *r = k->readers[side];

	compare_set_reset(&k->page);
	k->side = k->scanned = side;
	const int more = r->read->next(r->handle, PAGE_ROWS, &sink, e);
	const int rc = more < 0 ? more : look_up_page(k, e);

	for (size_t i = 0; rc == 0 && i < k->page.n; i++)
		count_pair(k, i);
	return rc ? rc : more;
}

/* -- one table ------------------------------------------------------------- */
/* A load changes only rows that both sides have, so the scan that ends first
 * has found them all. */
static bool is_source_worth_scanning(const struct counting *k)
{
	return !k->request->deletes && k->readers[SOURCE] &&
	       k->readers[SOURCE]->read->seek &&
	       k->readers[TARGET]->read->seek &&
	       k->found[TARGET].n_read >= PAGE_ROWS &&
	       k->found[SOURCE].n_read < SOURCE_ROWS;
}

static bool has_time(const struct counting *k, int64_t begun_us)
{
	const int64_t start_us = k->counter->start_us;

	return thread_now_us() <
	       (k->found[TARGET].n_read < SMALL_ROWS
			? start_us + SMALL_BUDGET_US
			: (begun_us + start_us + k->counter->budget_us) / 2);
}

static bool has_api_target(const struct counting *k)
{
	return k->sides.list[TARGET].connector->traits.uses_adapter;
}

/* Any of them may be overwritten. A part of them is no bound at all. */
static void count_adoptable(const struct counting *k, struct impact_result *out)
{
	out->is_compared = false;
	if (!out->is_partial || out->n_unread)
		out->n_overwritten += k->n_adoptable;
}

/* A directory lists only the entries that Synod has adopted. Its estimate
 * includes the others, which are found by the source's keys. */
static int count_unlisted(struct counting *k, int64_t begun_us,
			  struct impact_result *out, struct err *e)
{
	const struct open_reader *r = k->readers[TARGET];
	const uint64_t n_rows = r->read->estimate(r->handle);

	if (n_rows <= out->n_read)
		return 0;
	if (has_api_target(k)) {
		if (k->n_adoptable < n_rows - out->n_read)
			k->n_adoptable = n_rows - out->n_read;
		return 0;
	}
	if (!k->is_compared) {
		out->n_overwritten = n_rows;
		return 0;
	}
	k->side = SOURCE;
	int rc = open_side(k, SOURCE, e);

	if (rc)
		return rc;
	do
		rc = count_page(k, SOURCE, e);
	while (rc > 0 && has_time(k, begun_us));
	out->n_overwritten = k->found[SOURCE].n_overwritten;
	out->n_read = k->found[SOURCE].n_read;
	out->is_partial = rc > 0;
	return rc < 0 ? rc : 0;
}

static int scan_sides(struct counting *k, struct impact_result *out,
		      struct err *e)
{
	const int64_t begun_us = thread_now_us();
	size_t n_pages_left = has_api_target(k) ? API_PAGES : SIZE_MAX;

	k->side = TARGET;
	k->sides.tables[TARGET].wants_adoptable = true;
	k->n_adoptable = 0;
	k->counter->deleted_keys.len = 0;
	k->found[SOURCE] = k->found[TARGET] = (struct impact_result){0};
	int rc = open_side(k, TARGET, e);

	if (rc)
		return rc;
	do {
		rc = count_page(k, TARGET, e);
		if (rc > 0 && is_source_worth_scanning(k))
			rc = count_page(k, SOURCE, e);
	} while (rc > 0 && --n_pages_left && has_time(k, begun_us));
	if (rc < 0)
		return rc;
	const struct open_reader *r = k->readers[TARGET];
	const uint64_t n_rows = rc ? r->read->estimate(r->handle) : 0;

	*out = k->found[rc ? TARGET : k->scanned];
	out->n_read = k->found[TARGET].n_read;
	out->may_have_extra = k->found[TARGET].may_have_extra || rc > 0 ||
			      k->scanned != TARGET || k->n_adoptable ||
			      (out->n_read && !k->is_compared);
	out->deleted_keys = value_buf_view(&k->counter->deleted_keys);
	out->is_compared = k->is_compared;
	out->is_partial = rc > 0;
	out->n_unread = n_rows > out->n_read ? n_rows - out->n_read : 0;
	if (rc == 0 && k->scanned == TARGET &&
	    k->sides.list[TARGET].connector->kind == NATIVE_NONE)
		rc = count_unlisted(k, begun_us, out, e);
	if (k->n_adoptable)
		count_adoptable(k, out);
	out->row_bytes = k->n_sized ? k->bytes / k->n_sized : 0;
	return rc < 0 ? rc : 0;
}

static int count_table(struct counting *k, struct impact_result *out,
		       struct err *e)
{
	const struct connector *source = k->sides.list[SOURCE].connector;
	const bool has_key = !keyless_is(k->request->table->table);

	/* An API limits its requests, and messages cannot be looked up. */
	k->is_compared = has_key && source->read.open &&
			 !source->traits.uses_adapter &&
			 !source->traits.gives_what_fits;
	int rc = scan_sides(k, out, e);

	if (rc && k->side == SOURCE) {
		release_sides(k, false);
		k->is_compared = false;
		rc = scan_sides(k, out, e);
	}
	release_sides(k, rc == 0 && has_key);
	return rc;
}

int impact_count(struct impact_counter *c, const struct impact_request *request,
		 struct impact_result *out, struct err *e)
{
	struct counting k = {
		.counter = c, .request = request, .page.n_sides = SIDES};
	struct arena arena;

	if (thread_now_us() > c->start_us + GIVE_UP_US)
		return err_set(e, ERR_TIMEOUT,
			       "counting the other tables took too long");
	arena_init(&arena, 4096);
	struct connector_table table = {
		.table = mapping_table(request->table->table, request->source,
				       &arena),
		.side = request->source,
		.is_two_way = request->table->sync->is_two_way,
		.may_odd = c->spec.level >= LEVEL_ODD};
	const struct compare_first first = {
		.table = &table, .only_id = request->target->connection_id};

	c->spec.target.connection = catalog_connection(
		c->spec.catalog, request->source->connection_id);
	c->spec.connector = tracking_connector(
		connectors_find(c->spec.target.connection->type),
		c->spec.target.connection);
	condition_open(&table, c->spec.scripts);
	int rc = compare_sides_open(&k.sides, &c->spec, &c->ports, &first, e);

	if (rc == 0)
		rc = count_table(&k, out, e);
	compare_sides_close(&k.sides);
	compare_set_clear(&k.page);
	value_buf_free(&k.buf);
	condition_close(&table);
	arena_free(&arena);
	return rc;
}
