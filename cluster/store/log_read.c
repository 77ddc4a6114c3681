/* Reading the log: a read transaction and a cursor that moves along. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "cluster/store/log_internal.h"

enum {
	OPENED_BLOCK_BYTES = 32 << 10,
	/* A reader that is so many entries behind may find none of them in the
	 * page cache, and asks for so much in advance. */
	BEHIND_ENTRIES = 64,
	AHEAD_BYTES = 2 << 20,
	AHEAD_RUNS = 256,
};

static void pin_intake(struct log_reader *r)
{
	struct log_store *s = r->store;
	pthread_mutex_lock(&s->lock);
	r->last_index = s->bounds.last_index;
	if (s->intake.runs->n > 0) {
		r->intake = s->intake.runs;
		r->n_intake = r->intake->n;
		r->intake->refs++;
	}
	pthread_mutex_unlock(&s->lock);
}

static void drop_intake(struct log_reader *r)
{
	if (!r->intake)
		return;
	pthread_mutex_lock(&r->store->lock);
	intake_unref(r->intake);
	pthread_mutex_unlock(&r->store->lock);
	r->intake = NULL;
	r->n_intake = 0;
}

static int begin_reader(struct log_reader *r, struct err *e)
{
	struct log_store *s = r->store;
	struct log_meta meta;
	int rc = mdb_txn_begin(r->handle->mdb, NULL, MDB_RDONLY,
			       (MDB_txn **)&r->txn);
	if (rc == MDB_READERS_FULL)
		return err_set(e, ERR_BUSY,
			       "too many readers of the log; stop any other "
			       "process that reads the data directory");
	if (rc)
		return env_error(e, rc, "read log");
	rc = log_meta_get(r->txn, s->env.dbi[LOG_DBI_META], &meta, e);
	if (rc)
		return rc;
	r->first_index = meta.first_index;
	/* Held before the transaction began, so LMDB has what it has lost. */
	if (r->intake && r->intake->generation != meta.generation)
		drop_intake(r);
	rc = mdb_cursor_open(r->txn, s->env.dbi[LOG_DBI_LOG],
			     (MDB_cursor **)&r->cursor);
	return rc ? env_error(e, rc, "read log") : 0;
}

int log_read_begin(struct log_store *s, struct log_reader *r, struct err *e)
{
	*r = (struct log_reader){.store = s,
				 .since_us = clock_mono_us(&s->clock)};
	arena_init(&r->opened, OPENED_BLOCK_BYTES);
	pin_intake(r);
	r->handle = env_acquire(&s->env.share);
	int rc = begin_reader(r, e);
	if (rc) {
		if (r->txn)
			mdb_txn_abort(r->txn);
		env_release(&s->env.share, r->handle);
		drop_intake(r);
		r->txn = NULL;
	}
	return rc;
}

/* Not there. Is that right, or does the tree hide it? */
static int fail_missing(struct log_reader *r, uint64_t index, struct err *e)
{
	MDB_val k, v;
	uint64_t first;
	if (mdb_cursor_get(r->cursor, &k, &v, MDB_LAST) == 0 &&
	    !log_key_read((struct bytes){k.mv_data, k.mv_size}, &first, NULL)) {
		uint64_t n =
			log_run_count((struct bytes){v.mv_data, v.mv_size});
		/* A last run that does not add up ends nowhere. */
		if (!n || index < first + n)
			return err_set(e, ERR_CORRUPT,
				       "log entry %" PRIu64
				       " is missing" LOG_ADVICE_CORRUPT,
				       index);
	}
	return err_set(e, ERR_NOTFOUND,
		       "the log has no entry %" PRIu64
		       "; it was removed by retention, or this node has not "
		       "received it yet",
		       index);
}

/* The intake's run that should hold the index. False: it begins behind it. */
static bool find_in_intake(struct log_reader *r, uint64_t index,
			   uint64_t *first)
{
	size_t low = 0, high = r->n_intake;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		if (r->intake->run[middle].first <= index)
			low = middle + 1;
		else
			high = middle;
	}
	if (low == 0)
		return false;
	*first = r->intake->run[low - 1].first;
	r->rest = intake_run_bytes(r->intake, low - 1);
	return true;
}

/* Runs lie anywhere in the file, so a second cursor finds the next ones. */
static void read_ahead(struct log_reader *r, uint64_t index)
{
	uint8_t key[LOG_KEY_BYTES];
	MDB_val k = {sizeof key, key}, v;
	MDB_cursor *cursor;
	size_t bytes = 0;

	if (index < r->ahead_index || index + BEHIND_ENTRIES > r->last_index ||
	    mdb_cursor_open(r->txn, r->store->env.dbi[LOG_DBI_LOG], &cursor))
		return;
	log_key_write(key, index + 1);
	int rc = mdb_cursor_get(cursor, &k, &v, MDB_SET_RANGE);

	for (size_t n = 0; rc == 0 && n < AHEAD_RUNS && bytes < AHEAD_BYTES;
	     n++) {
		if (n < AHEAD_RUNS / 2 && bytes < AHEAD_BYTES / 2)
			(void)log_key_read((struct bytes){k.mv_data, k.mv_size},
					   &r->ahead_index, NULL);
		env_prefetch(v);
		bytes += v.mv_size;
		rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT);
	}
	mdb_cursor_close(cursor);
}

/* Put the run that should hold the index into r->rest: the last one that begins
 * at or before it. */
static int find_run(struct log_reader *r, uint64_t index, uint64_t *first,
		    struct err *e)
{
	if (find_in_intake(r, index, first))
		return 0;
	uint8_t key[LOG_KEY_BYTES];
	log_key_write(key, index);
	MDB_val k = {sizeof(key), key}, v;
	int rc = mdb_cursor_get(r->cursor, &k, &v, MDB_SET_RANGE);
	if (rc == MDB_NOTFOUND)
		rc = mdb_cursor_get(r->cursor, &k, &v, MDB_LAST);
	else if (!rc && (k.mv_size != sizeof(key) ||
			 memcmp(k.mv_data, key, sizeof(key)) != 0))
		rc = mdb_cursor_get(r->cursor, &k, &v, MDB_PREV);
	if (rc == MDB_NOTFOUND)
		return fail_missing(r, index, e);
	if (rc)
		return env_error(e, rc, "read log");
	rc = log_key_read((struct bytes){k.mv_data, k.mv_size}, first, e);
	if (rc)
		return rc;
	if (*first > index)
		return err_set(e, ERR_CORRUPT,
			       "the log is out of order" LOG_ADVICE_CORRUPT);
	env_prefetch(v);
	r->rest = (struct bytes){v.mv_data, v.mv_size};
	return 0;
}

/* The run behind the last one read, if it goes on with index. */
static bool next_run(struct log_reader *r, uint64_t index)
{
	MDB_val k, v;
	uint64_t first;
	if (find_in_intake(r, index, &first))
		return first == index;
	if (mdb_cursor_get(r->cursor, &k, &v, MDB_NEXT) ||
	    log_key_read((struct bytes){k.mv_data, k.mv_size}, &first, NULL) ||
	    first != index)
		return false;
	if (index > r->ahead_index)
		env_prefetch(v);
	read_ahead(r, index);
	r->rest = (struct bytes){v.mv_data, v.mv_size};
	return true;
}

static int seek_entry(struct log_reader *r, uint64_t index, struct err *e)
{
	bool is_next = r->next_index && index == r->next_index;
	if (is_next && (r->rest.len || next_run(r, index)))
		return 0;
	uint64_t first;
	int rc = find_run(r, index, &first, e);
	if (rc)
		return rc;
	/* Too short: the entry is missing, or a length on the way is rotten. */
	if (!log_run_skip(&r->rest, index - first) || !r->rest.len)
		return fail_missing(r, index, e);
	return 0;
}

int log_read(struct log_reader *r, uint64_t index, struct log_entry *out,
	     struct err *e)
{
	/* Forgotten entries may still stand at the front of the first run. */
	if (index < r->first_index)
		return err_set(e, ERR_NOTFOUND,
			       "the log has no entry %" PRIu64
			       "; it was removed by retention, or this node "
			       "has not received it yet",
			       index);
	int rc = seek_entry(r, index, e);
	r->next_index = 0;
	if (rc)
		return rc;
	size_t size = log_record_size(r->rest);
	if (!size)
		return err_set(e, ERR_CORRUPT,
			       "log entry %" PRIu64
			       " has an invalid length" LOG_ADVICE_CORRUPT,
			       index);
	const struct log_opener opener = {r->store->keyring, &r->opened};
	rc = log_record_open((struct bytes){r->rest.data, size}, index, &opener,
			     out, e);
	if (rc)
		return rc;
	log_run_skip(&r->rest, 1);
	r->next_index = index + 1;
	return 0;
}

/* The run before the one that begins at *at becomes r->rest, and *at where it
 * begins. */
static int run_before(struct log_reader *r, uint64_t *at, struct err *e)
{
	uint64_t first = 0;
	int rc = find_run(r, *at - 1, &first, e);
	if (rc)
		return rc;
	if (first + log_run_count(r->rest) != *at)
		return err_set(e, ERR_CORRUPT,
			       "log entry %" PRIu64
			       " is missing" LOG_ADVICE_CORRUPT,
			       *at - 1);
	*at = first;
	return 0;
}

int log_read_start(struct log_reader *r, uint64_t last, size_t bytes,
		   uint64_t *out, struct err *e)
{
	uint64_t at;

	if (last < r->first_index)
		return err_set(e, ERR_NOTFOUND,
			       "the log has no entry %" PRIu64
			       "; it was removed by retention, or this node "
			       "has not received it yet",
			       last);
	r->next_index = 0;
	int rc = find_run(r, last, &at, e);
	if (rc)
		return rc;
	if (log_run_count(r->rest) <= last - at)
		return fail_missing(r, last, e);
	size_t total = r->rest.len;
	while (at > r->first_index && (total < bytes || at == last)) {
		rc = run_before(r, &at, e);
		if (rc)
			return rc;
		total += r->rest.len;
	}
	*out = at > r->first_index ? at : r->first_index;
	return 0;
}

void log_read_release(struct log_reader *r)
{
	arena_clear(&r->opened);
}

void log_read_end(struct log_reader *r)
{
	if (!r->txn)
		return;
	arena_free(&r->opened);
	mdb_cursor_close(r->cursor);
	mdb_txn_abort(r->txn);
	env_release(&r->store->env.share, r->handle);
	drop_intake(r);
	int64_t age_ms = (clock_mono_us(&r->store->clock) - r->since_us) / 1000;
	if (age_ms > LOG_READER_MS)
		log_event(LOG_WARN, "log_reader_slow",
			  "ms=%" PRId64
			  " next=\"a slow read of the change log delayed the "
			  "reuse of its space; if this recurs, check the "
			  "node's disk and CPU load\"",
			  age_ms);
	*r = (struct log_reader){0};
}
