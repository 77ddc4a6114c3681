#include "node/task/apply/sweep.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "node/task/spool.h"

/* A record: varint note, varint its number, the key. */
struct record {
	uint64_t digest, nth;
	struct bytes key;
	enum sweep_note note;
};

struct sweep {
	struct spool *spool;
	/* Notes are numbered from 1; SWEEP_THERE is in front of all. */
	uint64_t last, emptied, watermark;
	bool is_complete;
	struct value_buf buf;
};

/* All that was noted of one key. */
struct story {
	enum sweep_note end; /* the last that says whether it is there */
	uint64_t end_nth;
	bool was_there, was_removed, is_needed;
};

int sweep_open(struct sweep **out, const char *folder, struct err *e)
{
	struct spool *spool;
	int rc = spool_open(&spool, folder, SWEEP_BUCKETS, e);

	if (rc)
		return rc;
	*out = mem_zero(1, sizeof **out);
	(*out)->spool = spool;
	return 0;
}

void sweep_close(struct sweep *s)
{
	if (!s)
		return;
	spool_close(s->spool);
	value_buf_free(&s->buf);
	free(s);
}

int sweep_note(struct sweep *s, enum sweep_note note, struct bytes key,
	       struct err *e)
{
	s->buf.len = 0;
	value_buf_varint(&s->buf, note);
	value_buf_varint(&s->buf, note == SWEEP_THERE ? 0 : ++s->last);
	value_buf_put(&s->buf, key.data, key.len);
	return spool_put(s->spool, digest64(key.data, key.len) % SWEEP_BUCKETS,
			 value_buf_view(&s->buf), e);
}

void sweep_empty(struct sweep *s)
{
	s->emptied = ++s->last;
}

void sweep_complete(struct sweep *s)
{
	s->is_complete = true;
}

void sweep_watermark(struct sweep *s)
{
	s->watermark = s->last;
}

/* -- one bucket ------------------------------------------------------------ */
static int by_key_and_number(const void *a, const void *b)
{
	const struct record *x = a, *y = b;

	if (x->digest != y->digest)
		return x->digest < y->digest ? -1 : 1;
	int order = bytes_compare(x->key, y->key);
	return order ? order : (x->nth > y->nth) - (x->nth < y->nth);
}

/* Those of one key together, and in their order. They lend from all. */
static struct record *sort_records(const struct value_buf *all, size_t *n)
{
	struct value_reader in = value_reader(value_buf_view(all));
	struct record *list = NULL;
	size_t cap = 0;

	for (*n = 0; in.at != in.end; ++*n) {
		struct value_reader one = value_reader(value_read_bytes(&in));

		list = mem_room(list, *n, &cap, sizeof *list);
		struct record *r = &list[*n];
		r->note = (enum sweep_note)value_read_varint(&one);
		r->nth = value_read_varint(&one);
		CHECK(!in.is_bad && !one.is_bad);
		r->key = (struct bytes){one.at, (size_t)(one.end - one.at)};
		r->digest = digest64(r->key.data, r->key.len);
	}
	if (*n)
		qsort(list, *n, sizeof *list, by_key_and_number);
	return list;
}

static void add_to_story(const struct sweep *s, const struct record *r,
			 struct story *x)
{
	x->was_there |= r->note == SWEEP_THERE || r->note == SWEEP_WRITTEN;
	x->was_removed |= r->note == SWEEP_REMOVED;
	x->is_needed |= r->nth > s->watermark && r->note != SWEEP_REMOVED;
	if (r->note == SWEEP_TOUCHED)
		return;
	x->end = r->note;
	x->end_nth = r->nth;
}

/* True: it goes. */
static bool judge_story(const struct sweep *s, const struct story *x,
			struct sweep_counts *counts)
{
	if (x->end_nth < s->emptied || x->end == SWEEP_REMOVED)
		return x->was_there || (x->was_removed && !s->is_complete);
	counts->n_staying += x->end == SWEEP_THERE && x->was_there;
	counts->n_written += x->end == SWEEP_WRITTEN;
	counts->n_again +=
		x->end == SWEEP_WRITTEN && (x->was_removed || s->emptied);
	return false;
}

/* sink may be NULL. */
static int walk_bucket(struct sweep *s, size_t bucket,
		       const struct sweep_sink *sink,
		       struct sweep_counts *counts, struct err *e)
{
	struct value_buf all = {0};
	struct story story = {0};
	size_t n = 0;
	int rc = spool_read(s->spool, bucket, &all, e);
	struct record *list = rc || !all.len ? NULL : sort_records(&all, &n);

	for (size_t i = 0; i < n; i++) {
		add_to_story(s, &list[i], &story);
		if (i + 1 < n && !bytes_compare(list[i].key, list[i + 1].key))
			continue;
		bool goes = judge_story(s, &story, counts);
		counts->n_going += goes;
		if (goes && sink)
			sink->take(sink->ctx, list[i].key, story.is_needed);
		story = (struct story){0};
	}
	free(list);
	value_buf_free(&all);
	return rc;
}

int sweep_count(struct sweep *s, struct sweep_counts *out, struct err *e)
{
	struct sweep_counts counts = {0};
	int rc = 0;

	for (size_t i = 0; i < SWEEP_BUCKETS && rc == 0; i++)
		rc = walk_bucket(s, i, NULL, &counts, e);
	if (rc == 0)
		*out = counts;
	return rc;
}

int sweep_bucket(struct sweep *s, size_t bucket, const struct sweep_sink *sink,
		 struct err *e)
{
	return walk_bucket(s, bucket, sink, &(struct sweep_counts){0}, e);
}
