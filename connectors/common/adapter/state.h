/* The state of the API adapter: its tables, listings, write-ahead records and
 * jobs. All of it belongs to the capture's thread. inner.h declares the
 * functions that work on it. */
#ifndef CONNECTORS_COMMON_ADAPTER_STATE_H
#define CONNECTORS_COMMON_ADAPTER_STATE_H

#include "connectors/common/adapter/job.h"
#include "connectors/common/adapter/translator.h"
#include "connectors/common/stream/position.h"

enum {
	/* A read waits this long for the rate limit, and then yields. */
	ADAPTER_SLICE_US = 100 * 1000,
	/* A reader on another node announces itself at the first interval, and
	 * then shares the rate limit for the second. */
	ADAPTER_KNOCK_US = 2 * 1000 * 1000,
	ADAPTER_SHARED_US = 5 * 1000 * 1000,
	ADAPTER_DEPTH_MAX = 16, /* levels of parents read for a child */
	/* Writes in one round, and the most for a table that takes more at
	 * once. */
	ADAPTER_ROUND_USUAL = 200,
	ADAPTER_ROUND_MAX = 1000
};

/* A table of a sync that is captured here. */
struct adapter_source {
	const struct connector_table *table;
	const struct service_table *of;
	struct resource *resource; /* NULL in a reader */
	size_t *fields; /* the field of each column; SIZE_MAX: retired */
	struct adapter_source *next;
};

enum call_problem_kind {
	CALL_PROBLEM_READS,
	CALL_PROBLEM_WRITES,
	CALL_PROBLEM_GONE,
	CALL_PROBLEM_DELETES,
	CALL_PROBLEM_ABSENT,
	CALL_PROBLEM_NO_ID,
	CALL_PROBLEM_LINKS,
	CALL_PROBLEM_QUOTA, /* of the connection; the first table has it */
	CALL_PROBLEM__N
};
struct call_problem {
	struct err err;   /* code 0: nothing to report */
	const char *hint; /* If set, it is a warning, and the task runs. */
	unsigned n_failures;
	int64_t due_us;
};

enum pass_kind {
	PASS_LOAD,
	PASS_CHANGES,
	PASS_RECENT,
	PASS_DELETED,
	PASS_SWEEP,
	PASS__N
};

/* A listing that is repeated periodically. */
struct lister {
	struct value_buf cursor;
	int64_t due_us;
	int64_t begun_us; /* of the current run; 0: none */
	int64_t done_us;  /* when the last complete run began */
	bool has_deletes; /* The current run has found some, and continues. */
};

/* Deletes that wait to be captured (delete_queue.h). */
struct delete_queue {
	uint64_t n;
	int64_t latest_us; /* when the last one was queued */
	int64_t due_us;    /* of the next attempt to release some */
	struct state_key at;
	bool has_too_many; /* among the records that are being observed */
	bool is_doubted;   /* See delete_queue_doubt(). */
	bool must_reread;  /* The records may have returned unnoticed. */
	bool is_blocked;   /* delete_queue_needs_decision(), at the last turn */
	/* The children of the deletes before checked_us have been read. The
	 * running check, if it is this table's, will reach checking_us. */
	int64_t checked_us, checking_us;
	/* These describe a hold. */
	uint64_t n_reported;
	uint32_t n_samples; /* in a row in which no record had returned */
	int64_t sample_us;  /* of the next one */
};

/* Passes over the records whose download failed (file.c). */
struct file_retries {
	struct state_key at; /* empty between passes */
	int64_t due_us;
	unsigned n_passes; /* since the last new failure */
	bool has_passed, has_failure, is_idle;
};

/* Values of one field that were cleared in the current hour (clear_limit.c). */
struct clear_count {
	uint64_t n;
	int64_t until_us;
	bool is_exceeded;
};

struct absent_counts {
	uint64_t n_held, n_omitted;
};

struct field_watch {
	bool is_captured;
	struct clear_count incoming, outgoing;
	uint64_t n_omitted_in_a_row;
	struct absent_counts counted, counting; /* by the last pass, and this */
	/*
	 * A record shows the field again, so the next pass rereads the others.
	 */
	bool has_returned, is_reread;
};

/* Passes over the notes of absent fields (absent_audit.c). */
struct absent_audit {
	struct state_key at; /* empty between passes */
	int64_t due_us, took_us;
	bool is_stale, is_periodic;
};

/* A table of the service, with all that the adapter knows about it. */
struct resource {
	const struct service_table *table;
	size_t place;
	struct id_map entries;
	struct adapter_source *sources;
	bool is_written, is_two_way;
	/* Unmapped records wait for the rows of the other sides, which may
	 * match them or may have numeric keys that were generated earlier. */
	bool pairs;
	/* Its records take the keys of the target's rows (link_source.c). */
	bool takes_keys, has_hold_news, has_skipped_match;
	bool marks_absent; /* It is captured, and all nodes know the markers. */
	bool has_new_sync; /* A sync with a created_level captures it. */
	struct field_watch *watches; /* one per field */
	struct absent_audit audit;
	uint64_t n_without_id;        /* in the current listing of changes */
	int64_t page_due_us[PASS__N]; /* from service_page.wait_us */

	/* -- polling.c -- */
	struct lister recent;
	int64_t active_us; /* when a poll last had records, or the task began */
	bool is_quiet;     /* The last listing of changes had none. */
	bool has_event;    /* One has arrived since the last poll began. */

	/* -- stored in the connector state -- */
	bool is_surveyed; /* all records were listed once */
	struct lister changes, deleted;
	struct value_buf names; /* u32 digests of all field names so far */
	uint64_t n_records, n_numbers;
	int64_t swept_us;   /* wall clock */
	int64_t deletes_us; /* wall clock; start of the hour of n_deletes */
	uint64_t n_deletes;
	/* The same for the deletes that came from the API. */
	int64_t captured_deletes_us;
	uint64_t n_captured_deletes;
	bool is_dirty;
	int64_t saved_us;

	struct call_problem problems[CALL_PROBLEM__N];
	/* No other record was readable, so a missing one may only be hidden. It
	 * is not requested again before this time, but listings continue. */
	int64_t unseen_us;
	/* Listings of changes that must still end before the ID map is trusted
	 * to lack no record (plan.c); and whether a mutation waits. */
	unsigned n_listings_owed;
	bool is_listing_awaited;
	/* A row that matches no record is not created before a listing that
	 * began at this time has ended. 0: it need not wait. */
	int64_t matched_us;
	int64_t created_us; /* of a create that no listing has shown; 0: none */
	bool is_sweep_asked; /* since the last one began */
	bool has_due; /* Records may be queued for reading (read_queue.c). */
	int64_t due_us;
	struct state_key due_at, witness_at;
	uint64_t n_loaded;
	struct delete_queue deletes;
	struct file_retries files;
	/* Records wait for a parent, so the read queue pauses until then. */
	int64_t parents_due_us;
	bool has_arrivals; /* Children may wait to be released (dangling.c). */
	struct state_key dangling_at; /* the last note that was examined */
	/* Records may have to be restored, once this batch is committed. */
	bool has_unlinked;
	uint64_t unlinked_batch;
	int64_t unlink_due_us;
	/* For a child table, these track the progress of index_parents(). */
	bool is_indexed;
	struct state_key index_at;
};

/* A write whose outcome is unknown. write_ahead.c explains the states. */
enum pending_state {
	PENDING_OPEN,
	PENDING_RETRY, /* a create that can be repeated with its token */
	PENDING_MANUAL /* a create that needs a manual decision */
};
struct pending_write {
	struct pending_write *next;
	struct resource *resource;
	struct bytes key;
	enum service_op action;
	struct adapter_place place;
	uint8_t token[16];
	const uint64_t *loose_digests; /* of the fields to be changed */
	size_t n_loose_digests;
	int64_t lease_us;
	bool is_suspect; /* A record was found that may result from it. */

	enum pending_state state;
	bool must_know;   /* its row is deleted, so it will not be repeated */
	int64_t until_us; /* It may take effect until then. */
	int64_t look_us;
	struct arena arena;
};

/* An apply task. */
struct adapter_writer {
	uint32_t task_id;
	uint64_t checkpoint;
	int64_t heard_us;
};

/* The writes whose write-ahead records are in one batch. */
struct adapter_round {
	struct adapter_job *job; /* NULL: there is none */
	struct mutation *mutations[ADAPTER_ROUND_MAX];
	size_t n, at, n_sent;
	uint64_t batch;
	int64_t begun_us, until_us;
	/* These are the limits of the next round. */
	size_t n_max;
	int64_t lease_us;
	int64_t reads_us; /* until then reads come first */
};

/* The page of a listing that is being processed. */
struct pass {
	struct resource *resource; /* NULL: there is none */
	enum pass_kind kind;
	const struct adapter_source *load;
	struct service_page page;
	size_t at;
	struct arena arena;
	size_t next; /* round-robin index over resources and pass kinds */
};

/* The recently captured keys of bidirectional tables, with their log
 * indexes. */
struct recent {
	struct map *young, *old;
	struct value_buf waiting; /* u64 batch, u64 digest */
};

struct parent_batch;
struct child_check;
struct delete_sweep;

struct adapter {
	struct capture_setup setup;
	struct service service;
	struct job_queue *queue;
	bool is_woken; /* under the lock of the job queue */
	struct arena life, turn;
	struct arena file_arena; /* of the latest download in this turn */
	struct resource *resources;
	size_t n_resources;
	struct state_view view;
	struct translator translator;
	struct map *memo; /* memo.c; or NULL */
	uint64_t n_marks; /* children.c */

	/* -- the position -- */
	uint64_t batch; /* number of the last one */
	int64_t run_us; /* wall clock; distinguishes the batches of two runs */
	struct position_tables tables;
	int64_t rest_wall_us; /* The API wants no request before then. */
	bool has_moved;

	struct value_buf begun_at; /* the position passed to adapter_start */
	bool is_ready; /* The replicated state has reached begun_at. */
	uint64_t confirmed, settled;
	struct change_writer *w; /* within a poll */
	size_t bytes_max;
	bool is_stopping, is_listening;
	enum request_purpose purpose; /* of the requests of this turn */
	bool has_scanned; /* This turn has read a page of another side. */
	int64_t due_us;   /* of the next turn that has something to do */
	int64_t rest_us;
	struct err resting, reported;
	int64_t event_us;
	unsigned n_events;

	struct adapter_job *jobs, *keying;
	struct adapter_writer *writers;
	size_t n_writers;
	struct adapter_round round;
	struct pending_write *pending_writes;
	struct recent recent;
	struct pass pass;
	struct delete_sweep *sweep;
	struct child_check *child_check;
	struct parent_batch *parent_batches; /* in the arena of the turn */
	size_t next_reader;
	int64_t inbox_us;
	int64_t catch_up_us;     /* when capture.catch_up began */
	struct value_buf probes; /* table id, kind of transaction, key */
	size_t probes_at;
};

static inline size_t adapter_round_limit(const struct resource *s)
{
	const size_t n = s ? s->table->n_at_once : 0;

	if (n < ADAPTER_ROUND_USUAL)
		return ADAPTER_ROUND_USUAL;
	return n < ADAPTER_ROUND_MAX ? n : ADAPTER_ROUND_MAX;
}

static inline int64_t adapter_now(const struct adapter *c)
{
	return c->service.now_us(c->service.ctx);
}

static inline int64_t adapter_wall(const struct adapter *c)
{
	return c->service.wall_us(c->service.ctx);
}

/* Has this time been reached? If not, the poll is scheduled to wake up then. */
static inline bool adapter_is_due(struct adapter *c, int64_t at_us)
{
	if (at_us <= adapter_now(c))
		return true;
	if (at_us < c->due_us)
		c->due_us = at_us;
	return false;
}

static inline bool adapter_has_room(const struct adapter *c)
{
	return change_writer_bytes(c->w) < c->bytes_max;
}

#endif
