#include "connectors/iceberg/index.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/digest.h"
#include "connectors/iceberg/key.h"
#include "connectors/iceberg/manifest.h"
#include "connectors/iceberg/scan.h"

enum {
	/* A segment is built in memory, which takes 32 bytes for each row. */
	SEGMENT_ROWS = 1 << 19,
	BUCKET_ROWS = 32, /* on average */
	/* A search for more keys than this share of the buckets reads the whole
	 * segment at once. */
	WHOLE_SHARE = 8,
	BLOCK_BYTES = 4096 /* of the file system, so that space can be freed */
};

struct index_entry {
	uint64_t hash;
	uint32_t check;
	uint32_t row; /* within the segment */
};

/* The index of a range of a file's rows. */
struct ice_segment {
	uint64_t first_row;
	uint64_t offset; /* of its entries in the temporary file */
	uint32_t n_buckets;
	uint32_t *starts; /* of each bucket's entries, and of their end */
	struct value_buf min_key, max_key;
};

struct ice_lookup ice_index_lookup(const struct ice_session *s,
				   struct bytes key)
{
	return (struct ice_lookup){
		key, .hash = digest64_seed(key.data, key.len, s->hash_seed),
		.check = (uint32_t)digest64_seed(key.data, key.len,
						 ~s->hash_seed)};
}

static uint32_t bucket_of(const struct ice_segment *g, uint64_t hash)
{
	return (uint32_t)((hash >> 32) * g->n_buckets >> 32);
}

static size_t segment_bytes(const struct ice_segment *g)
{
	return g->starts[g->n_buckets] * sizeof(struct index_entry);
}

static uint64_t round_to_blocks(size_t len)
{
	return (len + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
}

/* -- the temporary file ---------------------------------------------------- */
static const char *temporary_directory(const struct ice_session *s)
{
	const struct connector_node *node = s->target.node;
	const char *directory =
		node && node->scratch ? node->scratch : getenv("TMPDIR");

	return directory && directory[0] ? directory : "/tmp";
}

static int fail_temporary(const struct ice_session *s, struct err *e)
{
	return err_set(
		e, errno == ENOSPC || errno == EDQUOT ? ERR_FULL : ERR_IO,
		"could not use a temporary file in %.200s for the key index: %s; "
		"check the free space there",
		temporary_directory(s), strerror(errno));
}

static int store_entries(struct ice_session *s, struct ice_segment *g,
			 const struct index_entry *entries, struct err *e)
{
	const size_t len = segment_bytes(g);

	if (s->index_fd < 0)
		s->index_fd = open(temporary_directory(s),
				   O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	if (s->index_fd < 0)
		return fail_temporary(s, e);
	g->offset = s->index_bytes;
	s->index_bytes += round_to_blocks(len);
	for (size_t at = 0; at < len;) {
		const ssize_t n =
			pwrite(s->index_fd, (const char *)entries + at,
			       len - at, (off_t)(g->offset + at));

		if (n < 0 && errno != EINTR)
			return fail_temporary(s, e);
		at += n > 0 ? (size_t)n : 0;
	}
	return 0;
}

static int load_entries(struct ice_session *s, struct store_range range,
			struct value_buf *out, struct err *e)
{
	if (out->cap < range.len) {
		out->data = mem_grow(out->data, range.len);
		out->cap = range.len;
	}
	for (out->len = 0; out->len < range.len;) {
		const ssize_t n = pread(s->index_fd, out->data + out->len,
					range.len - out->len,
					(off_t)(range.offset + out->len));

		if (n == 0)
			errno = EIO;
		if (n <= 0 && errno != EINTR)
			return fail_temporary(s, e);
		out->len += n > 0 ? (size_t)n : 0;
	}
	return 0;
}

void ice_index_drop(struct ice_session *s, struct ice_file *f)
{
	for (size_t i = 0; i < f->n_segments; i++) {
		struct ice_segment *g = &f->segments[i];

		/* Without this call, the space is freed with the session. */
		if (g->starts && s->index_fd >= 0)
			(void)fallocate(
				s->index_fd,
				FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
				(off_t)g->offset,
				(off_t)round_to_blocks(segment_bytes(g)));
		free(g->starts);
		value_buf_free(&g->min_key);
		value_buf_free(&g->max_key);
	}
	free(f->segments);
	f->segments = NULL;
	f->n_segments = 0;
}

/* -- building -------------------------------------------------------------- */
/* A counting sort by bucket. */
static int store_segment(struct ice_session *s, struct ice_segment *g,
			 const struct index_entry *entries, uint32_t n,
			 struct err *e)
{
	struct index_entry *sorted = mem_alloc(n * sizeof *sorted);

	g->n_buckets = n / BUCKET_ROWS + 1;
	g->starts = mem_zero(g->n_buckets + 1, sizeof *g->starts);
	for (uint32_t i = 0; i < n; i++)
		g->starts[bucket_of(g, entries[i].hash)]++;
	for (uint32_t i = 0; i < g->n_buckets; i++)
		g->starts[i + 1] += g->starts[i];
	for (uint32_t i = n; i-- > 0;)
		sorted[--g->starts[bucket_of(g, entries[i].hash)]] = entries[i];
	const int rc = store_entries(s, g, sorted, e);

	free(sorted);
	if (rc) {
		free(g->starts);
		g->starts = NULL;
	}
	return rc;
}

static int build_segment(struct ice_scan *scan, struct ice_segment *g,
			 struct err *e)
{
	struct ice_session *s = scan->table->session;
	const uint64_t left = scan->file->n_rows - g->first_row;
	const uint32_t n = left < SEGMENT_ROWS ? (uint32_t)left : SEGMENT_ROWS;
	struct index_entry *entries = mem_alloc(n * sizeof *entries);
	struct value_buf buf = {0};
	int rc = 0;

	for (uint32_t i = 0; i < n; i++) {
		if ((rc = ice_scan_read(scan, scan->file, g->first_row + i, e)))
			break;
		buf.len = 0;
		for (size_t j = 0; j < scan->n; j++)
			ice_key_put(&buf, &scan->columns[j], &scan->row[j]);
		const struct bytes key = value_buf_view(&buf);
		const struct ice_lookup hashed = ice_index_lookup(s, key);

		entries[i] = (struct index_entry){hashed.hash, hashed.check, i};
		if (i == 0 ||
		    bytes_compare(key, value_buf_view(&g->max_key)) > 0)
			value_buf_set(&g->max_key, key);
		if (i == 0 ||
		    bytes_compare(key, value_buf_view(&g->min_key)) < 0)
			value_buf_set(&g->min_key, key);
	}
	if (rc == 0)
		rc = store_segment(s, g, entries, n, e);
	value_buf_free(&buf);
	free(entries);
	return rc;
}

static int build_index(struct ice_table *t, const struct ice_binding *b,
		       struct ice_file *f, struct err *e)
{
	struct ice_scan scan = ice_scan_of_keys(t, b);
	int rc = ice_scan_open(&scan, f, e);

	f->n_segments = (size_t)((f->n_rows + SEGMENT_ROWS - 1) / SEGMENT_ROWS);
	f->segments = mem_zero(f->n_segments + 1, sizeof *f->segments);
	for (size_t i = 0; rc == 0 && i < f->n_segments; i++) {
		f->segments[i].first_row = (uint64_t)i * SEGMENT_ROWS;
		rc = build_segment(&scan, &f->segments[i], e);
	}
	if (rc)
		ice_index_drop(t->session, f);
	ice_scan_close(&scan);
	return rc;
}

/* -- searching ------------------------------------------------------------- */
static int compare_lookups(const void *a, const void *b)
{
	return bytes_compare(((const struct ice_lookup *)a)->key,
			     ((const struct ice_lookup *)b)->key);
}

/* The rows of a load are often in order already. */
void ice_index_sort(struct ice_search *search)
{
	struct ice_lookup *list = search->list;
	size_t n_sorted = 1;

	while (n_sorted < search->n &&
	       compare_lookups(&list[n_sorted - 1], &list[n_sorted]) < 0)
		n_sorted++;
	if (n_sorted < search->n)
		qsort(list, search->n, sizeof *list, compare_lookups);
}

/* Returns the number of keys before a limit. With is_inclusive, that includes
 * all keys that begin with it. */
static size_t count_before(const struct ice_search *s, struct bytes limit,
			   bool is_inclusive)
{
	size_t low = 0, high = s->n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;
		struct bytes key = s->list[middle].key;

		key.len = key.len < limit.len ? key.len : limit.len;
		if (bytes_compare(key, limit) < (int)is_inclusive)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* The bounds say nothing about NULLs, whose keys come first. */
static bool may_have_keys(const struct ice_search *s, const struct ice_file *f,
			  struct value_buf *buf)
{
	const struct warehouse_column *c = s->binding->key_columns;
	const struct ice_bounds bounds = ice_file_bounds(f, c->id);
	size_t from = 0;

	if (ice_key_starts_with_null(s->list[0].key))
		return true;
	buf->len = 0;
	if (ice_key_put_bound(buf, c, bounds.lower))
		from = count_before(s, value_buf_view(buf), false);
	buf->len = 0;
	return from < (ice_key_put_bound(buf, c, bounds.upper)
			       ? count_before(s, value_buf_view(buf), true)
			       : s->n);
}

struct index_probe {
	struct ice_session *session;
	const struct ice_search *search;
	struct ice_file *file;
	struct value_buf buf;
};

static int search_segment(struct index_probe *p, const struct ice_segment *g,
			  struct err *e)
{
	const struct ice_search *s = p->search;
	const size_t from = count_before(s, value_buf_view(&g->min_key), false);
	const size_t to = count_before(s, value_buf_view(&g->max_key), true);
	const bool is_whole = to > from + g->n_buckets / WHOLE_SHARE;
	const size_t size = sizeof(struct index_entry);

	if (is_whole &&
	    load_entries(p->session,
			 (struct store_range){g->offset, segment_bytes(g)},
			 &p->buf, e))
		return e->code;
	for (size_t i = from; i < to; i++) {
		const struct ice_lookup *l = &s->list[i];
		const uint32_t bucket = bucket_of(g, l->hash);
		const size_t start = g->starts[bucket];
		const size_t n = g->starts[bucket + 1] - start;

		if (!is_whole &&
		    load_entries(p->session,
				 (struct store_range){g->offset + start * size,
						      n * size},
				 &p->buf, e))
			return e->code;
		for (size_t j = 0; j < n; j++) {
			struct index_entry entry;

			memcpy(&entry,
			       p->buf.data + (is_whole ? start + j : j) * size,
			       size);
			if (entry.hash == l->hash && entry.check == l->check)
				s->found(l->owner, p->file,
					 g->first_row + entry.row);
		}
	}
	return 0;
}

int ice_index_search(struct ice_table *t, const struct ice_search *search,
		     struct err *e)
{
	struct index_probe p = {.session = t->session, .search = search};
	int rc = 0;

	for (size_t i = 0; rc == 0 && search->n && i < t->files.n; i++) {
		struct ice_file *f = p.file = t->files.list[i];

		if (!ice_file_is_live_data(f) ||
		    !(f->segments || may_have_keys(search, f, &p.buf)))
			continue;
		if (!f->segments)
			rc = build_index(t, search->binding, f, e);
		for (size_t j = 0; rc == 0 && j < f->n_segments; j++)
			rc = search_segment(&p, &f->segments[j], e);
	}
	value_buf_free(&p.buf);
	return rc;
}
