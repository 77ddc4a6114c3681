/* The group "capture" of a connector: it reads what a system did. A kind
 * without it can only be written to. */
#ifndef CONNECTORS_INTERFACE_CAPTURE_H
#define CONNECTORS_INTERFACE_CAPTURE_H

#include "connectors/interface/target.h"

struct change_writer;     /* proto/change.h */
struct connector_exports; /* export.h */
struct capture_shape;     /* shape.h */

/* Whether rows may be read for a load or a resynchronization. */
enum bulk_pace {
	BULK_GO,
	BULK_WAIT,   /* the targets are still writing earlier rows */
	BULK_STOPPED /* they are paused or failing, perhaps for long */
};

/* The task provides these to its connector. They may be called only on the
 * task's thread, during a call of the handle. */
struct capture_callbacks {
	void *ctx;
	/* Within confirm: the entry of the batch that is confirmed. */
	uint64_t (*confirmed_index)(void *ctx);
	/* Does the table take part as a target here, in any sync? */
	bool (*is_written)(void *ctx, const char *table);
	/* Does any sync map this column of the table here? */
	bool (*is_mapped)(void *ctx, const char *table, const char *column);
	/* Have the loads of the other sides arrived here? Of sides that have
	 * connector state, too, only those listed before this one count. */
	bool (*have_loads_arrived)(void *ctx, uint32_t table_id);
	/* Is asked before each chunk of a load. May be NULL. */
	enum bulk_pace (*pace)(void *ctx, uint32_t table_id);
	/* What stands in the way, while the handle stays open and tries again
	 * by itself; NULL: nothing any more. A text without a code is only a
	 * warning. hint may be NULL. */
	void (*report)(void *ctx, const struct err *e, const char *hint);
	/* For operators; it may be lost. */
	void (*event)(void *ctx, const char *type, const struct err *e);
	/* Changes of this table (0: of any table) are lost for good. The task
	 * stores the text as a notice of possible loss before it logs another
	 * position. May be NULL. */
	void (*report_loss)(void *ctx, uint32_t table_id, const char *text);
	/* For capture_hand_over. Table 0: see common/stream/ddl_notice.h. */
	void (*altered)(void *ctx, uint32_t table_id);
	/* A packed synod.ddl.Changes about this table (0: about a database). It
	 * is logged with the next position, if a target wants it. */
	void (*schema_change)(void *ctx, uint32_t table_id,
			      struct bytes packed);
	/* A table has a new shape, which is valid only during the call. The
	 * start or poll then fails with ERR_SCHEMA. May be NULL. */
	void (*reshaped)(void *ctx, const struct capture_shape *shape);
};

struct capture_setup {
	struct connector_target target;
	const struct connector_table *tables; /* is_source */
	size_t n_tables;
	/* Ids of those that are paused: nothing of them is given, and the
	 * position keeps that they heal when they are among the tables again.
	 */
	const uint32_t *paused;
	const char *const *paused_names; /* on this side; NULL: not said */
	const Synod__Definition__Definition *definition; /* has all; or NULL */
	size_t n_paused;
	uint32_t task_id;
	uint64_t epoch;
	uint32_t level; /* what changes may tell: proto/level.h */
	struct capture_callbacks callbacks;
};
bool capture_is_paused(const struct capture_setup *s, uint32_t table_id);
/* Does any table get the rows that this apply task writes? */
bool capture_forwards(const struct capture_setup *s, uint32_t task_id);
/* The ID that a table of a stored position has now, after any key changes. */
uint32_t capture_current_id(const struct capture_setup *s, uint32_t table_id);
/* Reports that a table has this canonical name now. Returns ERR_SCHEMA. */
int capture_report_rename(const struct capture_setup *s,
			  const struct connector_table *t, const char *name,
			  struct err *e);
/* Calls callbacks.report_loss, if there is one. */
void capture_report_loss(const struct capture_setup *s, uint32_t table_id,
			 const char *text);
/* An ALTER may have changed rows of the table at this place, which no change
 * tells. In front of the first position that has passed it. True: the task sees
 * to it, as a target keeps no rows; false: the table has to heal. */
bool capture_hand_over(const struct capture_setup *s, size_t table);
/* An ALTER has converted the table's values. Reports a possible loss if it has
 * a target that keeps no rows, because that one does not get them. */
void capture_report_rewrite(const struct capture_setup *s, size_t table);
/* A table that is loaded, or waits for it. */
struct capture_loading {
	uint32_t table_id;
	uint64_t n_loaded, n_to_load; /* rows; an estimate, 0: not known yet */
};
enum { CAPTURE_LOADING_MAX = 16, CAPTURE_TABLES_BITS = 4096 };
/* A set of tables, by their IDs modulo the number of bits. */
struct capture_tables {
	uint8_t bits[CAPTURE_TABLES_BITS / 8];
};
void capture_tables_add(struct capture_tables *set, uint32_t table_id);
bool capture_tables_has(const struct capture_tables *set, uint32_t table_id);
/* What a request to an API is for. Peers and synodctl rely on the order. */
enum request_purpose {
	REQUEST_OTHER,   /* plans, tests, and the reads of repairs */
	REQUEST_CHANGES, /* reading and writing changed records */
	REQUEST_POLLING,
	REQUEST_EVENTS,
	REQUEST_LOAD,
	REQUEST_VERIFICATION, /* including comparisons of all IDs */
	REQUEST__N
};
/* The daily quota of an account, as the API reports it. limit 0: unknown. */
struct request_quota {
	uint64_t used, limit;
};
/* Of a system that is asked by requests; counted since the process began. */
struct capture_requests {
	uint64_t n_by_purpose[REQUEST__N];
	struct request_quota quota;
	bool waits_for_quota; /* A request was just held back because of it. */
	uint64_t n_sent, n_failed;
	uint64_t n_limited; /* it said that they were too many */
	bool is_circuit_open;
	int64_t rest_us; /* so long nothing is sent, for either reason */
};
struct capture_figures {
	struct capture_requests requests;
	bool is_connected;
	/* For how long a source that sends heartbeats, or was asked for one,
	 * has sent nothing. 0: it has no heartbeats. */
	int64_t silent_ms;
	bool is_promoted;        /* it began at a server that took over */
	int64_t position_us;     /* commit time of the newest change read */
	uint64_t retained_bytes; /* what the source keeps for us */
	/* The source's clock, that its commits are stamped by, minus this
	 * host's, as they were last compared. */
	bool has_clock;
	int64_t clock_ahead_us;
	bool is_clock_off;            /* too far; filled in by the task */
	uint64_t n_loaded, n_to_load; /* rows; an estimate */
	uint32_t n_tables_loading;
	uint32_t table_loading; /* id of the one at hand; 0: none */
	/* So long it has waited for rows that somebody is writing. */
	int64_t load_held_ms;
	const char *load_held_hint; /* where to find him; a constant */
	/* The first of those that are not loaded yet. */
	struct capture_loading loading[CAPTURE_LOADING_MAX];
	/* What heals; filled in by the task. Rows of the table at hand. */
	uint32_t n_tables_healing, table_healing;
	uint32_t healing[CAPTURE_LOADING_MAX]; /* the first ones that wait */
	uint64_t n_compared, n_to_compare, n_differing;
	/* The tables that do not fit in the two lists. */
	struct capture_tables more_loading, more_healing;
};
/* A table that heals behind a gap: keys of rows that may differ are looked up
 * (capture.probe) and given as READ or ABSENT. */
struct capture_healing {
	uint32_t table_id;
	bool is_rewound;    /* TXN_RESTORE instead of TXN_HEAL */
	bool lacks_tail;    /* see capture.leave_tail */
	bool is_numbered;   /* the source counts the first field of new rows */
	bool is_incomplete; /* the rows that it lacks come back */
	/* If a copy has replaced the table: when that was created, in the terms
	 * of capture.place_batch. Otherwise 0. */
	uint64_t copied_at;
};

/* Did a copy miss the writes that a batch's echoes stand for? */
enum copy_order {
	COPY_MAY_LACK,
	COPY_IS_LATER, /* it was created after these and all earlier writes */
	COPY_HAS,      /* they did not touch the old table */
};

/* What a capture has told, for a source that may lack the end of it. */
struct capture_past {
	void *ctx;
	/* Shows its batches, the newest first, until the source has one. False:
	 * the log does not reach back so far, or that is too much. */
	bool (*look_back)(void *ctx,
			  bool (*has)(void *arg, struct bytes position,
				      struct bytes writers),
			  void *arg);
	/* The connector's answers. Writers behind this one came when the source
	 * had taken over; 0: its rows do not say who wrote them. */
	uint64_t writer;
	bool is_again; /* a table still lacked an earlier tail */
	bool is_told;  /* its stream tells all that was written there since */
};

/* Rows that a capture is to look up. */
struct capture_probe {
	uint32_t table_id;
	const struct bytes *keys;
	size_t n;
	/* The table is healed with them (n may be 0), and the position says so
	 * from then on. */
	bool is_last;
	/* What others have of them counts, whatever the table's state: they
	 * are given as TXN_RESTORE. */
	bool are_lost;
	/* They are given as TXN_HEAL even if the table is rewound. */
	bool are_newest;
	/* Not 0, capture_past.writer: those are that nobody wrote behind it. */
	uint64_t writer;
};

/* What becomes of a CHANGE_SPAN that a target has not written. */
enum span_state {
	SPAN_OFFERED,
	SPAN_VOID, /* its rows are told behind it: pass it over */
	SPAN_GONE  /* nobody tells them again */
};

struct connector_capture {
	/* Take the source over from whoever reads it (an older epoch), create
	 * there what is missing. */
	int (*open)(const struct capture_setup *setup,
		    struct capture_handle **out, struct err *e);
	/* Begin behind position (of the last poll that the log has accepted);
	 * empty: begin now, for the first time. Again after an error of a
	 * proposal. */
	int (*start)(struct capture_handle *h, struct bytes position,
		     struct err *e);
	/* Whole transactions, echoes and chunks of the load, about bytes_max of
	 * them, into w. A transaction in which a checkpoint of ours moved is an
	 * echo of that task (see forwards_echoes). One that is larger
	 * than bytes_max is cut (change_segment), and position then stands
	 * within it. position (appended to an empty buf) is where the source
	 * stands behind them. Waits up to wait_ms for the first. Nothing new: 0
	 * with an unchanged w; a position without changes is worth proposing
	 * (the source would keep too much otherwise). */
	int (*poll)(struct capture_handle *h, size_t bytes_max, int wait_ms,
		    struct change_writer *w, struct value_buf *position,
		    struct err *e);
	/* The log has this position: the source may forget what is before. */
	int (*confirm)(struct capture_handle *h, struct bytes position,
		       struct err *e);
	/* Between polls. 1: polls have given everything that was committed
	 * before the last call with is_new; 0: not yet, poll and ask again.
	 * NULL: a poll that brings nothing shows that. */
	int (*catch_up)(struct capture_handle *h, bool is_new, struct err *e);
	/* Between polls, if a table has Side.references or Side.has_old_key.
	 * 1: a new read sees every transaction of the last poll; 0: not yet.
	 * NULL: it always does, or there is read.find_locked. */
	int (*is_visible)(struct capture_handle *h, struct err *e);
	/* -- healing; all of these but leave_tail, or NULL -- */
	/* Is called after start or poll has returned ERR_GAP. Appends to `out`
	 * the source's current position, in which each replicated table is
	 * marked for resynchronization, and an unfinished load starts again.
	 * Sets *is_rewound if the source was restored or replaced. Returns 1 if
	 * that cannot be ruled out, and then marks the tables of syncs with
	 * `recovery: ask` as restored. The source is not changed until start is
	 * called with `out`. It is NULL if the source cannot resynchronize. */
	int (*leave_gap)(struct capture_handle *h, struct bytes position,
			 struct value_buf *out, bool *is_rewound,
			 struct err *e);
	/* After leave_gap: the checkpoints that apply tasks had committed in
	 * the part of the stream that was skipped (proto/echo_history.h). Lent
	 * by the handle. NULL: the stream reports them itself. */
	struct bytes (*skipped_checkpoints)(struct capture_handle *h);
	/* Before leave_gap. 1: the source is a standby that took over without
	 * the end of what was told; out is where to go on, at best where it
	 * left the other one, and its tables heal and lack a tail. 0: it is
	 * none. NULL: this kind has no standbys. */
	int (*leave_tail)(struct capture_handle *h, struct bytes position,
			  struct capture_past *past, struct value_buf *out,
			  struct err *e);
	/* The position is that of an old cluster, which read on behind it and
	 * let the source forget. Appends to out where to go on, and each table
	 * heals; one of which sides hold parts is loaded in front of that. 1:
	 * at the oldest place that the source still tells, if that is wanted;
	 * 0: now. ERR_GAP: it is another source, or an older state; leave_gap
	 * follows. NULL: this kind goes on from the position. */
	int (*take_over)(struct capture_handle *h, struct bytes position,
			 bool wants_past, struct value_buf *out, struct err *e);
	/* Tables that heal, as the position says; at most max. Between start
	 * and close. */
	size_t (*healing)(struct capture_handle *h, struct capture_healing *out,
			  size_t max);
	/* For a table with copied_at, from a nonempty Batch.writers. Pure. */
	enum copy_order (*place_batch)(const struct capture_healing *table,
				       struct bytes writers);
	/* Look these rows up, of a table that heals or is whole, and give them
	 * with polls to come: each as of one point of the stream, so that what
	 * the stream brings before and behind agrees with it. Copies the keys.
	 * ERR_BUSY: LIMIT_PROBE_BYTES of them wait, poll first; for a probe of
	 * nothing, any do. */
	int (*probe)(struct capture_handle *h,
		     const struct capture_probe *probe, struct err *e);
	/* Had all rows of the table been given, or were never to be, when a
	 * capture stood there? Reads nothing but the position. Any thread. */
	bool (*has_loaded)(struct bytes position, uint32_t table_id);
	/* Likewise: has it yet to heal the table, or to learn of this
	 * resend_stamp? Table 0: has it any table to resynchronize? */
	bool (*owes)(struct bytes position, uint32_t table_id, uint32_t load);
	/* So long a table may have a gap before a position says so. */
	int gap_unnoticed_ms;
	/* Beside an echo, poll gives the rows that connector_table.echoes lets
	 * pass. */
	bool forwards_echoes;
	/* NULL: this type of source has no full exports. */
	const struct connector_exports *exports;
	/* -- spans; all of these, or NULL -- */
	/* Every target has written the spans up to this position. */
	int (*arrived)(struct capture_handle *h, struct bytes position,
		       struct err *e);
	/* A target cannot read spans of this table: its rows are told. */
	void (*withdraw)(struct capture_handle *h, uint32_t table_id);
	/* Does a capture that stands there still stand by the span? Reads
	 * nothing but the position. Any thread. */
	enum span_state (*span)(struct bytes position, uint32_t table_id,
				struct bytes span);

	void (*figures)(struct capture_handle *h, struct capture_figures *out);
	void (*interrupt)(struct capture_handle *h);
	void (*close)(struct capture_handle *h); /* NULL is allowed */
};

/* The source said what time it is (microseconds since 1970) between these two
 * readings of connector_wall_us. */
void capture_figures_clock(struct capture_figures *f, int64_t asked_us,
			   int64_t source_us, int64_t answered_us);
/* One more table that is not loaded yet. */
void capture_figures_loading(struct capture_figures *f,
			     const struct capture_loading *l);

#endif
