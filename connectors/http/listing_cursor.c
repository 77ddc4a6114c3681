#include "connectors/http/listing.h"

#include <stddef.h>

/* The first byte. Whoever changes the tables below gives another one. */
enum { CURSOR_FORMAT = 1 };

#define AT(member) offsetof(struct http_listing, member)
static const struct {
	size_t at, n;
} numbers[] = {
	{AT(form), 1},
	{AT(since_us), 1},
	{AT(is_later), 1},
	{AT(skew_us), 1},
	{AT(longest), 1},
	{AT(is_size_wrong), 1},
	{AT(run.is_begun), 1},
	{AT(run.from_us), 1},
	{AT(run.ends_us), LISTING_SPANS_MAX},
	{AT(run.n_ends), 1},
	{AT(run.began_us), 1},
	{AT(run.wall_us), 1},
	{AT(run.newest_us), 1},
	{AT(run.n_passes), 1},
	{AT(run.n_refusals), 1},
	{AT(run.is_unsure), 1},
	{AT(run.query.last.ids), 1},
	{AT(run.query.last.anchors), LISTING_ANCHORS},
	{AT(run.query.doubted.ids), 1},
	{AT(run.query.doubted.anchors), LISTING_ANCHORS},
	{AT(run.query.is_checking), 1},
	{AT(run.query.turn), 1},
	{AT(run.query.has_moved), 1},
	{AT(run.query.is_loose), 1},
	{AT(run.query.is_shaken), 1},
	{AT(run.query.n_pages), 1},
	{AT(run.query.n_rows), 1},
	{AT(run.query.n_empty), 1},
	{AT(run.query.oldest_us), 1},
	{AT(run.query.newest_us), 1},
	{AT(run.query.is_unsorted), 1},
	{AT(run.query.loop), 1},
	{AT(run.query.n_loops), 1},
	{AT(run.query.refused_us), 1},
};
static const size_t texts[] = {AT(feed), AT(run.query.page),
			       AT(run.query.last.page),
			       AT(run.query.doubted.page)};

/* A job is appended only if there is one, so that all releases can read the
 * other cursors. */
static void write_job(struct value_buf *buf, const struct listing_job *job)
{
	value_buf_zigzag(buf, job->state);
	value_buf_zigzag(buf, job->form);
	value_buf_zigzag(buf, job->due_us);
	value_buf_zigzag(buf, job->n_waits);
	value_buf_zigzag(buf, job->size);
	value_buf_bytes(buf, job->id);
	value_buf_bytes(buf, job->locator);
}

static void read_job(struct value_reader *r, struct listing_job *job)
{
	job->state = value_read_zigzag(r);
	job->form = value_read_zigzag(r);
	job->due_us = value_read_zigzag(r);
	job->n_waits = value_read_zigzag(r);
	job->size = value_read_zigzag(r);
	job->id = value_read_bytes(r);
	job->locator = value_read_bytes(r);
}

/* Zeros at the end of a list are left out. */
struct bytes listing_write(const struct http_listing *l, struct arena *arena)
{
	const uint8_t *base = (const uint8_t *)l;
	struct value_buf buf = {0};

	value_buf_varint(&buf, CURSOR_FORMAT);
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
		int64_t list[LISTING_SPANS_MAX];
		size_t n = numbers[i].n;
		memcpy(list, base + numbers[i].at, n * sizeof *list);
		while (n && list[n - 1] == 0)
			n--;
		value_buf_varint(&buf, n);
		for (size_t k = 0; k < n; k++)
			value_buf_zigzag(&buf, list[k]);
	}
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		struct bytes text;
		memcpy(&text, base + texts[i], sizeof text);
		value_buf_bytes(&buf, text);
	}
	if (l->run.query.job.state != LISTING_JOB_NONE)
		write_job(&buf, &l->run.query.job);
	return value_buf_end(&buf, arena);
}

bool listing_read(struct bytes cursor, struct http_listing *out)
{
	struct value_reader r = value_reader(cursor);
	struct http_listing l = {0};
	uint8_t *base = (uint8_t *)&l;

	if (value_read_varint(&r) != CURSOR_FORMAT)
		return false;
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
		uint64_t n = value_read_varint(&r);
		if (n > numbers[i].n)
			return false;
		for (size_t k = 0; k < n; k++) {
			int64_t number = value_read_zigzag(&r);
			memcpy(base + numbers[i].at + k * sizeof number,
			       &number, sizeof number);
		}
	}
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		struct bytes text = value_read_bytes(&r);
		memcpy(base + texts[i], &text, sizeof text);
	}
	if (!r.is_bad && r.at != r.end)
		read_job(&r, &l.run.query.job);
	if (r.is_bad || r.at != r.end || l.run.n_ends > LISTING_SPANS_MAX ||
	    l.run.n_ends < (l.run.is_begun != 0))
		return false;
	*out = l;
	return true;
}
