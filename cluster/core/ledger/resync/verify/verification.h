/* Verification state: for each table the result of its last verification, the
 * rows that differ, the run in progress, and whether another one is due
 * (docs/internals/format-state.md has the bytes).
 *
 * Operators file requests; a request's id is the index of its entry. The
 * capture task of the table's first source does the work and reports it,
 * fenced by its epoch. The result of a run becomes visible when the run is
 * complete, so the previous result stays whole until then.
 *
 * Pure; readers take any kv. */
#ifndef CLUSTER_CORE_LEDGER_RESYNC_VERIFY_VERIFICATION_H
#define CLUSTER_CORE_LEDGER_RESYNC_VERIFY_VERIFICATION_H

#include "cluster/core/ledger/ledger.h"
#include "proto/definition.pb-c.h"

/* -- settings: Sync.reconcile with its defaults ---------------------------- */
struct verification_settings {
	bool is_off; /* no schedule; operators can still ask */
	uint32_t every_s, share_percent;
	bool is_adaptive; /* every_s is only the minimum: see below */
	/* When scheduled full scans may run, for proto/batching.h. */
	Synod__Definition__Batching window;
	bool is_repair_refused; /* `repair: never` */
	/* `repair: auto`, unless the sync was begun with `load: none`. */
	bool is_repair_automatic;
};
struct verification_settings
verification_settings_of(const Synod__Definition__Sync *sync);
/* The connection whose capture verifies and repairs the table. */
uint32_t verification_owner(const struct catalog_table *t);

/* -- tables ---------------------------------------------------------------- */
enum verification_status {
	VERIFICATION_NEVER,   /* not verified yet */
	VERIFICATION_RUNNING, /* likewise, and the first run has begun */
	VERIFICATION_EQUAL,   /* on all sides */
	VERIFICATION_DIFFERS, /* on the sides that were compared */
	VERIFICATION_PARTIAL, /* some sides were left out, the others agree */
	VERIFICATION_UNVERIFIABLE, /* the last attempt compared nothing */
	VERIFICATION__N
};

/* Why sides were left out; the numbers of Verified.Obstacle. */
enum verification_obstacle {
	VERIFICATION_NO_OBSTACLE,
	VERIFICATION_UNREADABLE, /* permanent: a broker, a file, a stream */
	VERIFICATION_PAUSED,
	VERIFICATION_BEHIND, /* loading, resynchronizing, lagging or stopped */
	VERIFICATION_FAILED, /* unreachable, or reading it failed */
	VERIFICATION_OBSTACLE__N
};

enum verification_kind {
	VERIFICATION_MISSING, /* the first side has the row, another lacks it */
	VERIFICATION_EXTRA,   /* the first side lacks it */
	VERIFICATION_CHANGED, /* all have it, with different values */
	VERIFICATION_KIND__N
};

struct verification_run {
	uint64_t begun_index; /* it began after this entry; 0: there is none */
	int64_t begun_us;     /* wall clock */
	int64_t updated_us;   /* last progress; of a result: when it ended */
	connection_set sides; /* that are compared */
	uint64_t index;       /* of the last entry that reported on it */
	uint64_t n_rows;      /* of the first side, so far */
	uint64_t n_estimate;  /* of its rows in all; 0: not known */
	uint64_t n_differing[VERIFICATION_KIND__N]; /* exact */
	uint64_t n_moving;               /* rows that kept changing */
	uint64_t n_listed, listed_bytes; /* differences that are stored */
	uint64_t digest;                 /* of those */
	uint64_t read_us; /* spent in queries; 0 before level 6 */
};

/* What kept the last attempt from comparing all sides. */
struct verification_problem {
	enum verification_obstacle obstacle;
	connection_set left_out;
	bool is_total;       /* it has no result: `result` is an older one */
	uint32_t n_attempts; /* in a row that had a problem */
	int64_t time_us;
	char reason[TASK_TEXT_MAX];
};

struct verification_table {
	uint64_t version;               /* Verified.Table.base_version */
	struct verification_run result; /* of the last complete run */
	struct verification_run run;    /* in progress */
	struct bytes cursor;            /* of that run; lent by the kv */
	struct verification_problem problem;
	/* The newest request to verify, and the entry up to which requests have
	 * a result or a problem. The end of an operator's repair is a request.
	 */
	uint64_t request_index, answered_index;
	/* This entry outdated the result: a repair, a resynchronization or a
	 * revision. A run that begins after it is due: at once, or at
	 * suspected_us if the entry only raised a suspicion. */
	uint64_t stale_index;
	int64_t suspected_us;
	uint32_t n_suspicions;   /* in close succession */
	uint64_t repaired_index; /* at which the last repair ended */
	uint64_t replayed_index; /* of the last dead-letter replay; level 5 */
	/* `repair: auto`: the result of this entry calls for a repair; 0: none
	 * is due. verification_note_repair ends that. */
	uint64_t auto_repair_index;
	uint64_t n_rows_verified, n_rows_repaired; /* of all runs and repairs */
	int64_t rested_us; /* Verified.Table.rested_us of the last report */
	char violation[TASK_TEXT_MAX]; /* of a foreign key, with the result */
	bool is_announced;  /* an event reported differences, none their end */
	uint8_t generation; /* under which the result's differences are stored
			     */
};

/* All zeroes where nothing is recorded. */
void verification_table_read(const struct kv *kv, uint32_t table_id,
			     struct verification_table *out);
enum verification_status
verification_status_of(const struct verification_table *t);

static inline uint64_t
verification_n_differing(const struct verification_run *run)
{
	return run->n_differing[VERIFICATION_MISSING] +
	       run->n_differing[VERIFICATION_EXTRA] +
	       run->n_differing[VERIFICATION_CHANGED];
}

/* Are there more differences than are stored? */
static inline bool verification_has_unlisted(const struct verification_run *run)
{
	return verification_n_differing(run) > run->n_listed;
}

static inline bool verification_is_requested(const struct verification_table *t)
{
	return t->request_index > t->answered_index;
}

/* The time from the end of a run to the start of the next. With is_adaptive, it
 * grows with the time that the last run spent in queries. */
int64_t verification_interval_us(const struct verification_table *t,
				 const struct verification_settings *settings);
/* The wall-clock time of the next run, whatever the window. INT64_MAX: none is
 * scheduled; 0: as soon as the sides allow it, which for a new table is shortly
 * after its load. */
int64_t verification_due_us(const struct verification_table *t,
			    const struct verification_settings *settings);

/* -- differences of the last complete run ---------------------------------- */
struct verification_difference {
	struct bytes key;         /* lent by the kv */
	connection_set present;   /* connections that have the row */
	connection_set differing; /* connections that are unlike the first */
	uint64_t digest;          /* of all sides' versions */
	int64_t first_seen_us;
	uint64_t index; /* of the entry that first stored this digest */
};

/* An iterator, initially zeroed. It stays valid across reads of the state. */
struct verification_walk {
	bool has_begun;
	uint8_t key_digest[16];
};
/* Iterates in the order of the keys' digests. Returns false at the end. */
bool verification_difference_next(const struct kv *kv, uint32_t table_id,
				  struct verification_walk *walk,
				  struct verification_difference *out);
bool verification_difference_find(const struct kv *kv, uint32_t table_id,
				  struct bytes key,
				  struct verification_difference *out);
/* sides: that were compared; first_id: verification_owner. */
enum verification_kind verification_kind_of(connection_set present,
					    connection_set sides,
					    uint32_t first_id);
/* missing, extra, changed */
const char *verification_kind_name(enum verification_kind kind);
/* Appends one item of Verified.Table.differences, without time and index. */
void verification_difference_write(struct value_buf *buf,
				   const struct verification_difference *d);
void verification_difference_read(struct value_reader *in,
				  struct verification_difference *d);
/* Returns true if the bytes are a well-formed sequence of such items. */
bool verification_are_differences(struct bytes items);

/* -- commands: an error means refused, and nothing has changed ------------- */
int verification_take_request(const struct ledger_world *w,
			      const Synod__Command__Verify *in, struct err *e);

/* Tables of one entry whose differences are new, and those that have none any
 * more. */
struct verification_news {
	struct verification_tally {
		uint32_t table_id; /* the first one */
		uint32_t n_tables;
		uint64_t n_rows;
	} found, gone;
};
/* A table whose base_version is outdated is skipped. */
int verification_take_verified(const struct ledger_world *w,
			       const Synod__Command__Verified *in,
			       struct verification_news *news, struct err *e);

/* -- what outdates a result ------------------------------------------------ */
/* Rows of the table were resynchronized, or are about to be. */
void verification_outdate(const struct ledger_world *w, uint32_t table_id);
/* Does the same for all tables of which this connection is a source. */
void verification_outdate_source(const struct ledger_world *w,
				 uint32_t connection_id);
/*
 * The sides may have come to differ. The table is verified early, and a run in
 * progress continues. Repeated suspicions are handled with an increasing delay.
 */
void verification_suspect(const struct ledger_world *w, uint32_t table_id,
			  int64_t time_us);
/* A dead letter is replayed. If a run has reported its row, or may be about to,
 * the table is verified early. */
void verification_note_replay(const struct ledger_world *w, uint32_t table_id,
			      bool is_reported, int64_t time_us);
/* A repair or its undo has finished the table, or given up: a verification is
 * due at once. After an operator's, this entry counts as a request. */
void verification_note_repair(const struct ledger_world *w, uint32_t table_id,
			      uint64_t n_rows, bool is_automatic);

#endif
