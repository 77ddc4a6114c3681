#include "node/task/link_duplicates.h"

#include <stdlib.h>

#include "base/map.h"
#include "cluster/core/security/scrub.h"
#include "connectors/common/value/match.h"
#include "connectors/interface/connector.h"
#include "node/task/link_reader.h"
#include "proto/definition.pb-c.h"

enum {
	SCAN_FRESH_US = 5 * 1000 * 1000,
	SCAN_REST_FACTOR = 20, /* times the duration, until the next scan */
	SCAN_IDLE_US = 60 * 1000 * 1000,
	SCAN_READS_MAX = 1000,
	ASKED_ROWS_MAX = 100000
};

struct scanned_row {
	uint64_t id, match;
	size_t order;
};

struct duplicate_scan {
	struct duplicate_scan *next;
	uint32_t table_id;
	const struct catalog_table *table; /* NULL: the task does not know it */
	/* Digests are of values in the form of the side that is written. */
	struct link_reader target, source;
	size_t side;              /* the one being read */
	struct scanned_row *rows; /* of that side */
	size_t n_rows, rows_cap;
	struct map *shared; /* match digests that several rows have */
	struct map *asked;  /* match digest: the key of the first row */
	/* For find_row. Match digest: the key of the target's row, or nothing
	 * if there are several. */
	struct map *keys;
	uint64_t next_number;
	bool has_read_source;
	struct arena arena; /* of one row */
	int64_t begun_us, used_us, stale_us;
	uint64_t replay_index; /* of the row that began it */
	bool is_done, is_partial, has_unreadable;
};

struct duplicates {
	struct link_duplicates port;
	struct link_readers readers;
	struct duplicate_scan *scans;
};

static int64_t duplicates_now(const struct duplicates *d)
{
	return d->readers.ports->now_us(d->readers.ports->ctx);
}

static struct bytes digest_bytes(const uint64_t *digest)
{
	return (struct bytes){(const uint8_t *)digest, sizeof *digest};
}

static void drop_scan(struct duplicate_scan **at)
{
	struct duplicate_scan *s = *at;

	*at = s->next;
	link_reader_close(&s->target);
	link_reader_close(&s->source);
	free(s->rows);
	map_free(s->shared);
	map_free(s->asked);
	map_free(s->keys);
	arena_free(&s->arena);
	free(s);
}

static int begin_scan(struct duplicates *d, const struct link_row *row,
		      struct duplicate_scan **at, struct err *e)
{
	const struct task_spec *spec = d->readers.spec;
	const struct catalog_table *t =
		catalog_table(spec->catalog, row->table_id);
	const Synod__Definition__Side *side = link_target_of(
		&d->readers, row->table_id, spec->target.connection->id);

	if (t && !side)
		side = catalog_side(t, spec->target.connection->id);
	struct duplicate_scan *s = mem_alloc(sizeof *s);

	*s = (struct duplicate_scan){.next = *at,
				     .table_id = row->table_id,
				     .table = side ? t : NULL,
				     .is_partial = !side,
				     .replay_index = row->replay_index,
				     .shared = map_new(),
				     .asked = map_new(),
				     .keys = map_new(),
				     .begun_us = duplicates_now(d)};
	arena_init(&s->arena, 4096);
	*at = s;
	if (!side)
		return 0;
	const int rc = link_reader_open(&s->target, &d->readers, t, side, e);

	for (size_t i = 0; i < row->n && i < t->table->n_fields; i++)
		s->target.rules.is_matched[i] = row->is_matched[i];
	return rc;
}

static void take_scanned(void *ctx, const struct link_record *r)
{
	struct duplicate_scan *s = ctx;

	arena_clear(&s->arena);
	s->rows = mem_room(s->rows, s->n_rows, &s->rows_cap, sizeof *s->rows);
	s->rows[s->n_rows] = (struct scanned_row){
		digest64(r->id.data, r->id.len),
		r->row.is_in ? link_reader_digest(&s->source, &s->target,
						  &r->row, &s->arena)
			     : 0,
		s->n_rows};
	s->n_rows++;
}

static int compare_scanned(const void *left, const void *right)
{
	const struct scanned_row *a = left, *b = right;

	if (a->id != b->id)
		return a->id < b->id ? -1 : 1;
	return (a->order > b->order) - (a->order < b->order);
}

/* Keeps the last version of each record, and then sorts these by match. */
static void note_shared(struct duplicate_scan *s)
{
	size_t n = 0;

	if (!s->n_rows)
		return;
	qsort(s->rows, s->n_rows, sizeof *s->rows, compare_scanned);
	for (size_t i = 0; i < s->n_rows; i++)
		if (s->rows[i].match &&
		    (i + 1 == s->n_rows || s->rows[i + 1].id != s->rows[i].id))
			s->rows[n++].id = s->rows[i].match;
	qsort(s->rows, n, sizeof *s->rows, compare_scanned);
	for (size_t i = 1; i < n; i++)
		if (s->rows[i].id == s->rows[i - 1].id)
			map_put(s->shared, digest_bytes(&s->rows[i].id),
				(struct bytes){0});
	free(s->rows);
	s->rows = NULL;
	s->n_rows = s->rows_cap = 0;
}

/* Would a retry fail too, although the source's own capture works? */
static bool is_unreadable(const struct link_reader *r, int rc)
{
	return rc == ERR_INVALID ||
	       (rc != ERR_CLOSED && rc != ERR_BUSY && !r->handle &&
		r->spec.connector->traits.is_on_one_host);
}

static void finish_scan(const struct duplicates *d, struct duplicate_scan *s,
			int64_t begun_us)
{
	const int64_t now_us = duplicates_now(d);
	const int64_t rest_us = SCAN_REST_FACTOR * (now_us - begun_us);

	s->stale_us =
		now_us + (rest_us > SCAN_FRESH_US ? rest_us : SCAN_FRESH_US);
	s->is_done = true;
}

/* 1: a page was read, and there are more. */
static int scan_page(struct duplicates *d, struct duplicate_scan *s,
		     struct err *e)
{
	const struct link_sink sink = {s, take_scanned, SCAN_READS_MAX};

	for (; s->table && s->side < s->table->table->n_sides; s->side++) {
		const Synod__Definition__Side *side =
			s->table->table->sides[s->side];

		if (!side->is_source || side == s->target.table.side)
			continue;
		int rc = s->source.all
				 ? 0
				 : link_reader_open(&s->source, &d->readers,
						    s->table, side, e);

		if (rc == 0)
			rc = link_reader_next(&s->source, &sink, e);
		if (rc > 0 || (rc < 0 && !is_unreadable(&s->source, rc)))
			return rc;
		s->is_partial |= rc < 0 || s->source.spec.connector->links;
		s->has_unreadable |= rc < 0;
		note_shared(s);
		link_reader_close(&s->source);
	}
	finish_scan(d, s, s->begun_us);
	return 0;
}

/* Rows that the scan may have missed are also compared with each other. */
static bool is_duplicate(struct duplicate_scan *s, const struct link_row *row)
{
	struct bytes first;

	arena_clear(&s->arena);
	const uint64_t match =
		match_digest(row->values, row->is_matched, row->n, &s->arena);
	const struct bytes key = match_plain(&row->values[0], &s->arena);

	if (map_get(s->shared, digest_bytes(&match), &first))
		return true;
	if (map_get(s->asked, digest_bytes(&match), &first))
		return bytes_compare(first, key) != 0;
	if (match && (s->is_partial || !row->is_loaded) &&
	    map_count(s->asked) < ASKED_ROWS_MAX)
		map_put(s->asked, digest_bytes(&match), key);
	return false;
}

/* Begins a scan unless there is a current one. *out is set in any case. */
static int find_scan(struct duplicates *d, const struct link_row *row,
		     struct duplicate_scan ***out, struct err *e)
{
	struct duplicate_scan **at = &d->scans;

	while (*at && (*at)->table_id != row->table_id)
		at = &(*at)->next;
	if (*at && (*at)->is_done && !row->is_loaded &&
	    (duplicates_now(d) > (*at)->stale_us ||
	     row->replay_index > (*at)->replay_index))
		drop_scan(at);
	*out = at;
	return *at && (*at)->table_id == row->table_id
		       ? 0
		       : begin_scan(d, row, at, e);
}

static int check_row(void *ctx, const struct link_row *row, struct err *e)
{
	struct duplicates *d = ctx;
	struct duplicate_scan **at;
	struct err why = {0};
	int rc = find_scan(d, row, &at, &why);

	if (rc == 0 && !(*at)->is_done)
		rc = scan_page(d, *at, &why);
	(*at)->used_us = duplicates_now(d);
	if (rc > 0)
		return LINK_PENDING;
	if (rc == 0 && is_duplicate(*at, row))
		return LINK_DUPLICATE;
	if (rc == 0)
		return (*at)->has_unreadable ? LINK_UNCHECKED : LINK_UNIQUE;
	drop_scan(at);
	/* The source's error must not pause the target's table or reject the
	 * row. */
	return err_set(
		e, rc == ERR_CLOSED ? rc : ERR_NETWORK,
		"cannot check whether several rows match one record: %.400s",
		SCRUB(NULL, &why));
}

/* -- a connection that is only a source ------------------------------------ */
static bool has_link_target(void *ctx, uint32_t table_id)
{
	const struct duplicates *d = ctx;

	return link_target_of(&d->readers, table_id,
			      d->readers.spec->target.connection->id);
}

/* The row may have got its key from an ID map that has since been deleted. */
static void skip_used_number(struct duplicate_scan *s, struct bytes key)
{
	char *end;
	const int64_t number = strtoll(link_key_text(key, &s->arena), &end, 10);
	const uint64_t n = -(uint64_t)number;

	if (number < 0 && !*end &&
	    n % LINK_NUMBER_STEP == s->source.table.side->connection_id &&
	    n / LINK_NUMBER_STEP >= s->next_number)
		s->next_number = n / LINK_NUMBER_STEP + 1;
}

static void take_target_row(void *ctx, const struct link_record *r)
{
	struct duplicate_scan *s = ctx;
	const struct connector_links *links = s->source.spec.connector->links;
	struct bytes other;

	arena_clear(&s->arena);
	const uint64_t match =
		link_reader_digest(&s->target, &s->target, &r->row, &s->arena);

	skip_used_number(s, r->row.key);
	if (match && r->row.is_in &&
	    links->by_key(s->source.handle, r->row.key).tie == TIE_NONE)
		map_put(s->keys, digest_bytes(&match),
			map_get(s->keys, digest_bytes(&match), &other)
				? (struct bytes){0}
				: r->row.key);
}

static int scan_whole(struct link_reader *r, const struct link_sink *sink,
		      struct err *e)
{
	int rc = 1;

	while (rc > 0)
		rc = link_reader_next(r, sink, e);
	return rc;
}

static int scan_target(struct duplicates *d, struct duplicate_scan *s,
		       struct err *e)
{
	if (link_reader_open(&s->source, &d->readers, s->table,
			     s->table->table->sides[0], e) ||
	    link_reader_connect(&s->source, e))
		return e->code;
	const int rc = scan_whole(
		&s->target, &(struct link_sink){s, take_target_row, 0}, e);

	s->has_unreadable = rc && is_unreadable(&s->target, rc);
	finish_scan(d, s, s->begun_us);
	return s->has_unreadable ? 0 : rc;
}

/* The source is listed only if a row matches, which spares most syncs that. */
static int match_target_row(struct duplicates *d, struct duplicate_scan *s,
			    const struct link_row *row, struct bytes *key,
			    struct err *e)
{
	const struct reader_row record = {.values = row->values,
					  .n_values = (uint32_t)row->n};
	struct bytes none;

	arena_clear(&s->arena);
	const uint64_t match =
		row->values ? link_reader_digest(&s->source, &s->target,
						 &record, &s->arena)
			    : 0;

	if (s->has_unreadable)
		return LINK_UNCHECKED;
	if (!map_get(s->keys, digest_bytes(&match), key))
		return LINK_UNIQUE;
	if (!s->has_read_source) {
		const int64_t begun_us = duplicates_now(d);

		if (scan_whole(&s->source,
			       &(struct link_sink){s, take_scanned, SIZE_MAX},
			       e))
			return e->code;
		note_shared(s);
		finish_scan(d, s, begun_us);
		s->has_read_source = true;
	}
	return !key->len || map_get(s->shared, digest_bytes(&match), &none)
		       ? LINK_DUPLICATE
		       : LINK_UNIQUE;
}

static int find_target_row(void *ctx, const struct link_row *row,
			   struct bytes *key, uint64_t *next_number,
			   struct err *e)
{
	struct duplicates *d = ctx;
	struct duplicate_scan **at;
	struct err why = {0};
	int rc = find_scan(d, row, &at, &why);

	*key = (struct bytes){0};
	if (rc == 0 && !(*at)->is_done)
		rc = scan_target(d, *at, &why);
	if (rc == 0)
		rc = match_target_row(d, *at, row, key, &why);
	*next_number = (*at)->next_number;
	(*at)->used_us = duplicates_now(d);
	if (rc >= 0)
		return rc;
	drop_scan(at);
	return err_set(
		e, rc == ERR_CLOSED ? rc : ERR_NETWORK,
		"cannot compare the records with the target's rows for `match`: %.400s",
		SCRUB(NULL, &why));
}

const struct link_duplicates *
link_duplicates_new(const struct task_spec *spec,
		    const struct task_ports *ports)
{
	if (!spec->connector || !spec->connector->links)
		return NULL;
	struct duplicates *d = mem_zero(1, sizeof *d);

	d->port = (struct link_duplicates){d, check_row, has_link_target,
					   find_target_row};
	link_readers_init(&d->readers, spec, ports);
	return &d->port;
}

void link_duplicates_expire(const struct link_duplicates *port)
{
	if (!port)
		return;
	struct duplicates *d = port->ctx;

	for (struct duplicate_scan **at = &d->scans; *at;) {
		const int64_t now_us = duplicates_now(d);

		if (now_us > (*at)->used_us + SCAN_IDLE_US &&
		    now_us > (*at)->stale_us)
			drop_scan(at);
		else
			at = &(*at)->next;
	}
}

void link_duplicates_stop(const struct link_duplicates *port)
{
	if (port)
		link_readers_stop(&((struct duplicates *)port->ctx)->readers);
}

void link_duplicates_free(const struct link_duplicates *port)
{
	if (!port)
		return;
	struct duplicates *d = port->ctx;

	while (d->scans)
		drop_scan(&d->scans);
	link_readers_clear(&d->readers);
	free(d);
}
