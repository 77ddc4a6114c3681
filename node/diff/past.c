#include "node/diff/past.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/map.h"
#include "node/task/spool.h"
#include "proto/definition.pb-c.h"

/* When a bucket takes more memory than this, rows with more versions than that
 * become unknown. */
enum { PAST_BUCKET_BYTES = 128 << 20, PAST_HOT_VERSIONS = 1000 };

struct past_row {
	struct bytes key;
	struct asof_version *versions; /* malloc'ed */
	size_t n, cap;
	const struct asof_version *current;
	bool is_too_hot;
};

struct past {
	struct history_query query;
	struct row_history *history;
	struct spool *currents;
	int64_t earliest_us;
	/* A version from before this entry may have been replaced in a gap. */
	uint64_t gap_index;

	/* The bucket in memory, which is next_bucket - 1. */
	size_t next_bucket, next_row, n_versions;
	struct map *places; /* key to its place in `rows` */
	struct past_row *rows;
	size_t n_rows, rows_cap;
	struct arena arena;
	struct value_buf buf, records;
};

int past_open(const struct history_query *q, struct past **out, struct err *e)
{
	struct past *p = mem_zero(1, sizeof *p);
	const int rc = spool_open(&p->currents, q->scratch, HISTORY_BUCKETS, e);

	p->query = *q;
	arena_init(&p->arena, 65536);
	if (rc)
		past_close(p);
	else
		*out = p;
	return rc;
}

static void empty_bucket(struct past *p)
{
	for (size_t i = 0; i < p->n_rows; i++)
		free(p->rows[i].versions);
	p->n_rows = p->next_row = p->n_versions = 0;
	map_free(p->places);
	p->places = NULL;
	arena_clear(&p->arena);
}

void past_close(struct past *p)
{
	if (!p)
		return;
	empty_bucket(p);
	free(p->rows);
	history_close(p->history);
	spool_close(p->currents);
	value_buf_free(&p->buf);
	value_buf_free(&p->records);
	arena_free(&p->arena);
	free(p);
}

int past_add_current(struct past *p, struct bytes key,
		     const struct asof_version *v, struct err *e)
{
	p->buf.len = 0;
	value_buf_bytes(&p->buf, key);
	value_buf_varint(&p->buf, v->state);
	value_buf_varint(&p->buf, v->is_outside);
	value_buf_bytes(&p->buf, v->values);
	return spool_put(p->currents, history_bucket(key),
			 value_buf_view(&p->buf), e);
}

/* -- reading the log ------------------------------------------------------- */
/* A resynchronization reads only the rows that differ from the target, and here
 * the job may have brought the target up to date. So a gap ends what is known.
 */
static void take_gaps(struct past *p)
{
	const struct history_summary *s = history_summary(p->history);

	p->earliest_us = s->earliest_us;
	for (size_t i = 0; i < s->n_gaps && p->earliest_us; i++) {
		const struct history_gap *gap = &s->gaps[i];

		if (gap->cause == HISTORY_GAP_START)
			continue;
		p->gap_index = gap->begin_index;
		if (!gap->end_index)
			p->earliest_us = 0;
		else if (gap->end_us > p->earliest_us)
			p->earliest_us = gap->end_us;
	}
}

int past_read(struct past *p, struct err *e)
{
	int rc = p->history ? 0 : history_open(&p->query, &p->history, e);

	if (rc == 0)
		rc = history_step(p->history, e);
	if (rc == 0)
		take_gaps(p);
	return rc;
}

int64_t past_earliest_us(const struct past *p)
{
	return p->earliest_us;
}

/* -- one bucket ------------------------------------------------------------ */
static struct past_row *find_past_row(struct past *p, struct bytes key)
{
	struct bytes found;
	size_t place = p->n_rows;

	if (map_get(p->places, key, &found)) {
		memcpy(&place, found.data, sizeof place);
		return &p->rows[place];
	}
	map_put(p->places, key,
		(struct bytes){(const uint8_t *)&place, sizeof place});
	p->rows = mem_room(p->rows, p->n_rows, &p->rows_cap, sizeof *p->rows);
	p->rows[p->n_rows++] = (struct past_row){
		.key = {arena_copy(&p->arena, key.data, key.len), key.len}};
	return &p->rows[place];
}

static struct asof_version unknown_version(const char *why)
{
	return (struct asof_version){.state = ASOF_UNKNOWN, .why = why};
}

static struct asof_version version_of(struct past *p,
				      const struct history_row *row)
{
	const size_t n_fields =
		catalog_table(p->query.catalog, p->query.table_id)
			->table->n_fields;

	if (row->presence == HISTORY_UNKNOWN)
		return unknown_version(
			history_unknown_text(p->history, row->why));
	if (row->presence == HISTORY_ABSENT)
		return (struct asof_version){.state = ASOF_ABSENT};
	p->buf.len = 0;
	for (size_t i = 0; i < n_fields; i++)
		value_write(&p->buf, &row->values[i]);
	return (struct asof_version){
		.state = ASOF_PRESENT,
		.values = {arena_copy(&p->arena, p->buf.data, p->buf.len),
			   p->buf.len}};
}

static void append_version(struct past *p, struct past_row *row,
			   struct asof_version v)
{
	if (row->n && v.time_us < row->versions[row->n - 1].time_us)
		v.time_us = row->versions[row->n - 1].time_us;
	row->versions = mem_room(row->versions, row->n, &row->cap, sizeof v);
	row->versions[row->n++] = v;
	p->n_versions++;
}

static bool is_too_hot(const struct past *p, const struct past_row *row)
{
	return row->is_too_hot ||
	       (row->n > PAST_HOT_VERSIONS &&
		p->arena.used_bytes + p->n_versions * sizeof *row->versions >
			PAST_BUCKET_BYTES);
}

static const char in_gap[] =
	"the change log has no version of the row between the table's last resynchronization and the run";

/* A row's first change can reveal what the row was before. */
static struct asof_version first_version(struct past *p,
					 const struct history_version *change,
					 struct asof_version known)
{
	struct asof_version v = version_of(p, &change->was);

	if (p->gap_index && change->is_new)
		v = (struct asof_version){.state = ASOF_ABSENT};
	else if (p->gap_index)
		v = known.state == ASOF_PRESENT ? known
						: unknown_version(in_gap);
	v.is_assumed = known.is_assumed || known.state != v.state;
	return v;
}

static int take_version(void *ctx, const struct history_version *from,
			struct err *e)
{
	struct past *p = ctx;
	struct past_row *row = find_past_row(p, from->key);
	const struct history_event *event = from->event;
	const bool is_change = event && event->cause != HISTORY_LOAD &&
			       event->cause != HISTORY_RESYNC;

	if (row->n == 0) {
		append_version(p, row, version_of(p, &from->was));
		row->versions[0].is_assumed = true;
	}
	if (row->n == 1 && is_change)
		row->versions[0] = first_version(p, from, row->versions[0]);
	if (event && event->index < p->gap_index) {
		row->n = 0;
		append_version(p, row, unknown_version(in_gap));
	} else if (is_too_hot(p, row)) {
		row->is_too_hot = true;
		row->n = 0;
		append_version(
			p, row,
			unknown_version("the row has too many versions"));
		append_version(p, row, row->versions[0]);
		row->versions[1].time_us = from->time_us;
	} else if (!is_change && row->n == 1 &&
		   (!event || event->cause == HISTORY_LOAD ||
		    row->versions[0].state == ASOF_UNKNOWN)) {
		/* It was not changed, but read for the first time. */
		row->versions[0] = version_of(p, &from->now);
	} else if (from->is_different ||
		   (event && event->cause == HISTORY_CHANGE)) {
		struct asof_version v = version_of(p, &from->now);

		v.time_us = from->time_us > 0 ? from->time_us : 1;
		v.is_found = !is_change;
		v.is_new = from->is_new;
		append_version(p, row, v);
	}
	return 0;
}

static void take_current(struct past *p, struct bytes record)
{
	struct value_reader in = value_reader(record);
	struct past_row *row = find_past_row(p, value_read_bytes(&in));
	const int64_t emptied_us =
		history_summary(p->history)->blindly_emptied_us;
	struct asof_version *v = arena_zero(&p->arena, 1, sizeof *v);

	v->state = (enum asof_state)value_read_varint(&in);
	v->is_outside = value_read_varint(&in);
	v->values = value_read_bytes(&in);
	CHECK(!in.is_bad);
	row->current = v;
	if (row->n)
		return;
	if (v->state == ASOF_ABSENT && emptied_us) {
		append_version(
			p, row,
			unknown_version(
				"the table was emptied, and the change log does not have the rows that it had"));
		v->time_us = emptied_us;
	}
	append_version(p, row, *v);
	/* A log with all rows shows that there never was one. */
	row->versions[row->n - 1].is_assumed =
		row->n == 1 && (v->state != ASOF_ABSENT || p->gap_index ||
				!history_summary(p->history)->is_complete);
}

static int read_bucket(struct past *p, struct err *e)
{
	const size_t bucket = p->next_bucket++;

	empty_bucket(p);
	p->places = map_new();
	p->records.len = 0;
	int rc = history_fold(p->history, bucket, take_version, p, e);

	if (rc == 0)
		rc = spool_read(p->currents, bucket, &p->records, e);
	struct value_reader in = value_reader(value_buf_view(&p->records));

	while (rc == 0 && in.at != in.end)
		take_current(p, value_read_bytes(&in));
	return rc;
}

void past_rewind(struct past *p)
{
	empty_bucket(p);
	p->next_bucket = 0;
}

static struct asof_version *copy_versions(const struct asof_version *list,
					  size_t n, struct arena *arena)
{
	struct asof_version *out = arena_copy(arena, list, n * sizeof *list);

	for (size_t i = 0; i < n; i++)
		if (out[i].values.len)
			out[i].values.data = arena_copy(
				arena, out[i].values.data, out[i].values.len);
	return out;
}

int past_next(struct past *p, struct arena *arena, struct asof_row *out,
	      struct err *e)
{
	while (p->next_row == p->n_rows) {
		if (p->next_bucket == HISTORY_BUCKETS)
			return 0;
		const int rc = read_bucket(p, e);

		if (rc)
			return rc;
	}
	const struct past_row *row = &p->rows[p->next_row++];

	*out = (struct asof_row){
		.key = {arena_copy(arena, row->key.data, row->key.len),
			row->key.len},
		.versions = copy_versions(row->versions, row->n, arena),
		.n = row->n,
		.current = row->current ? copy_versions(row->current, 1, arena)
					: NULL};
	return 1;
}
