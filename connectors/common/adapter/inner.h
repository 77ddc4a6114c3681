/* The functions that the adapter's files share. They run on the capture thread.
 *
 * A poll consists of turns. Each turn does a small piece of work, usually one
 * call of the service, and adds the resulting changes and state edits to the
 * current batch, so that both commit or neither does. A function whose name
 * ends in _turn returns whether it found work. */
#ifndef CONNECTORS_COMMON_ADAPTER_INNER_H
#define CONNECTORS_COMMON_ADAPTER_INNER_H

#include "connectors/common/adapter/state.h"

/* -- position.c ------------------------------------------------------------ */
void adapter_position_write(const struct adapter *c, struct value_buf *out);
/* Returns ERR_FORMAT if the position is malformed. */
int adapter_position_read(struct adapter *c, struct bytes position,
			  struct err *e);
uint64_t adapter_position_batch(struct bytes position);

/* -- resource.c ------------------------------------------------------------ */
int resources_open(struct adapter *c, struct err *e);
/* Loads the cursors and counters from the connector state. */
void resources_read(struct adapter *c);
void resources_save(struct adapter *c);
void resources_close(struct adapter *c);
struct resource *resource_find(const struct adapter *c, struct bytes name);
/* Finds the service's field for each column, or returns ERR_SCHEMA. */
int resource_fields(const struct service_table *of,
		    const struct connector_table *t, struct arena *arena,
		    size_t **out, struct err *e);
uint64_t resource_count(const struct id_map *r);
void resource_add(struct resource *s, const struct id_map_entry *entry);
void resource_delete(struct resource *s, const struct id_map_entry *entry);
/* The default of max_deletes. */
uint64_t resource_share(const struct resource *s, uint64_t n_gone);
/* Gives an entry another key or ID. Its link and baseline go along. */
void resource_move(struct resource *s, const struct id_map_entry *was,
		   const struct id_map_entry *now);
/* Returns the number of records that may be deleted in one hour. */
uint64_t resource_allowance(const struct resource *s, uint64_t n_gone);

/* -- backoff.c: calls of the service and their errors ---------------------- */
struct service_call adapter_call(struct adapter *c, const struct resource *s);
/* Records the result of a call. Returns false if the call failed. */
bool adapter_problem_take(struct adapter *c, struct call_problem *t, int rc,
			  const struct err *e);
bool adapter_may_read(struct adapter *c, const struct resource *s);
/*
 * Reads one record, waiting for the rate limit. An error is returned but not
 * reported.
 */
int adapter_read_one(struct adapter *c, const struct resource *s,
		     struct service_record *r);
/*
 * Examines the result rc of service.get. If a record is forbidden while others
 * are readable, it becomes RECORD_NAMED and 0 is returned. Otherwise rc is
 * returned.
 */
int adapter_read_isolate(struct adapter *c, struct resource *s,
			 struct service_record *records, size_t n, int rc);
/* Calls service.get once. Returns false on failure; the records that were
 * filled in are valid even then. */
bool adapter_read(struct adapter *c, struct resource *s,
		  struct service_record *records, size_t n);
/* Repeats adapter_read until every record has been requested. */
bool adapter_read_all(struct adapter *c, struct resource *s,
		      struct service_record *records, size_t n);
/* Returns the error that blocks this table (any table if s is NULL), or
 * NULL. */
const struct err *adapter_problem_of(const struct adapter *c,
				     const struct resource *s);
void adapter_problem_report(struct adapter *c);
/* A type that names a record must be in RECORD_EVENTS
 * (cluster/core/security/scrub.c).
 */
__attribute__((format(printf, 5, 6))) void
adapter_event(struct adapter *c, const char *type, const struct resource *s,
	      struct bytes key, const char *fmt, ...);

/* -- emit.c: records as changes -------------------------------------------- */
struct emission {
	struct bytes key;
	const struct service_record *record; /* NULL for a delete */
	/* The result of id_map_knows for each field. NULL for a new record. */
	const uint64_t *known;
	bool is_part;  /* only some values; for bidirectional tables */
	bool is_rival; /* a concurrent insert; likewise */
	/* A load listed the record, so later loads will list it too. */
	bool is_listed;
	const struct adapter_source *without;
	uint64_t n_downloads; /* failed downloads of its file */
};
void adapter_emit_change(struct adapter *c, const struct resource *s,
			 const struct emission *t);
/* Emits a row of a load or a look-up. t->record may be NULL. */
void adapter_emit_read(struct adapter *c, const struct adapter_source *to,
		       enum txn_kind kind, const struct emission *t);
/* Returns one value per column. That of a file is NULL. */
struct value *adapter_emit_row(const struct adapter_source *to,
			       const struct emission *t, struct arena *arena);
/* Appends the key of such a row; nothing if it is not valid. */
void adapter_emit_key(const struct adapter_source *to, struct value *row,
		      struct value_buf *out);
/* Does the record pass the row filter of any sync? True if none captures it. */
bool adapter_emit_takes_part(struct adapter *c, const struct resource *s,
			     struct bytes key, const struct service_record *r);
/* The mutation is about to be written. Until the initial load of its table
 * ends, converted values of the records written from now on are not
 * captured. */
void adapter_emit_note_write(struct adapter *c, const struct mutation *o);
/* Does a change to this record delete its row on other sides? */
bool adapter_emit_has_left(struct adapter *c, const struct resource *s,
			   struct bytes key, const struct service_record *r);
/* Is a change to the record in flight, or in the log after this index? */
bool adapter_emit_is_newer(const struct adapter *c, const struct resource *s,
			   struct bytes key, uint64_t index);
void adapter_emit_confirmed(struct adapter *c, uint64_t index);
void adapter_emit_forget(struct adapter *c);

/* -- file.c ---------------------------------------------------------------- */
/* Returns the column of the file field, or 0 if the sync has none. */
size_t adapter_file_column(const struct adapter_source *source);
/* Downloads a file into call.arena, waiting for the rate limit. */
int adapter_file_download(const struct service *service,
			  struct service_call call,
			  const struct service_record *r, struct value *out,
			  struct err *e);
/*
 * Downloads the file into the row, unless the row omits that column. The value
 * is valid until the next download. Returns false if the row must not be
 * captured until a retry.
 */
bool adapter_file_fill(struct adapter *c, const struct adapter_source *to,
		       const struct emission *t, struct value *row);
/*
 * Checks that an update keeps the record's file. Returns false if the mutation
 * has been rejected or must wait.
 */
bool adapter_file_is_unchanged(struct adapter *c, struct mutation *o,
			       const struct service_record *there);
bool adapter_file_turn(struct adapter *c);
void adapter_file_release(struct adapter *c);

/* -- echo.c: checkpoints, and what waits for them -------------------------- */
uint64_t adapter_checkpoint_read(struct state_view *view, uint32_t task_id,
				 struct arena *arena);
struct adapter_writer *adapter_echo_writer(struct adapter *c, uint32_t task_id);
/* Has Synod written the record, and not yet emitted the echo? */
bool adapter_echo_is_awaited(struct adapter *c,
			     const struct id_map_entry *entry);
bool adapter_echo_is_coming(struct adapter *c,
			    const struct adapter_place *place);
/* Call this when a change to the record is emitted. If that precedes the echo
 * of our write, the echo will list the write as omitted. */
void adapter_echo_forgo(struct adapter *c, const struct resource *s,
			struct id_map_entry *entry);
void adapter_echo_omit(struct adapter *c, const struct mutation *o);
bool adapter_echo_omits(struct adapter *c, const struct mutation *o);
/* Begins a TRUNCATE. Until its echo, every row of the table that is emitted
 * counts as omitted: the ledger would assume it deleted, but only the rows that
 * were read earlier are. */
void adapter_echo_empty(struct adapter *c, const struct mutation *o);
void adapter_echo_note_emitted(struct adapter *c, uint32_t table_id,
			       struct bytes row_key);
void adapter_echo(struct adapter *c, const struct adapter_job *job);

/* -- detect_changes.c: change detection ------------------------------------ */
struct observation {
	struct resource *resource;
	const struct service_record *record; /* WHOLE, MISSING or DELETED */
	/* So many records follow it in its array, and are observed next. */
	size_t n_later;
	const struct adapter_source
		*load;       /* the table that is being loaded, or NULL */
	bool is_survey;      /* An unmapped record is not necessarily new. */
	bool cannot_wait;    /* The change cannot wait for an echo. */
	bool is_released;    /* Its delete has waited in the delete queue. */
	bool is_row_deleted; /* The other sides have deleted its row too. */
	int64_t asked_us;    /* when it was requested by ID; 0: unknown */
	const struct observation *child; /* that refers to it, or NULL */
	bool is_referenced;              /* A captured row refers to it. */
};
/* Captures any change. Returns false if the record must be read again later. */
bool adapter_observe(struct adapter *c, const struct observation *seen);
/* Does the entry already describe the whole record? */
bool adapter_observe_is_known(const struct resource *s,
			      const struct id_map_entry *entry,
			      const struct service_record *record);
/* Is an outcome or an echo awaited? */
bool adapter_observe_is_busy(struct adapter *c, const struct resource *s,
			     const struct id_map_entry *entry);
/* Can a mapped record other than `except`, which may be NULL, be read right
 * now? Sends a few requests, and ignores their errors. */
bool adapter_observe_is_readable(struct adapter *c, struct resource *s,
				 const struct service_record *except);
/* Reports that none of the requested records could be read. */
void adapter_observe_report_hidden(struct resource *s);
/* Turns MISSING records into DELETED ones, provided that the table is
 * readable. */
void adapter_observe_missing(struct adapter *c, struct resource *s,
			     struct service_record *records, size_t n);

/* -- unmapped.c: records that the ID map lacks ----------------------------- */
bool unmapped_observe(struct adapter *c, const struct observation *seen);
/* Would a record without a key wait for the rows of the other sides? */
bool unmapped_is_pairing(const struct adapter *c,
			 const struct observation *seen);
/* Returns false if the record belongs to no sync and is to be ignored. */
bool unmapped_is_wanted(struct adapter *c, const struct observation *seen);
/*
 * A record that carries the key of one that no longer exists takes over its
 * row: it results from a merge or a rename, or the ID map was rolled back. It
 * accepts any WHOLE record, and returns false if it cannot decide yet.
 */
bool unmapped_inherit(struct adapter *c, const struct observation *seen);
/* Stores the entry under a new record ID. */
void unmapped_rebind(struct adapter *c, struct resource *s,
		     struct id_map_entry *entry, struct bytes id);
/* Returns one digest per field. */
uint64_t *unmapped_digests(struct adapter *c, const struct resource *s,
			   const struct service_record *record);
/* Schedules a write of the key if the record can store it but lacks it. */
void unmapped_check_key(struct adapter *c, struct resource *s,
			struct id_map_entry *entry,
			const struct service_record *record);
/* Adds the record to the ID map: under this key, or as this entry has it. */
void unmapped_add(struct adapter *c, struct resource *s, struct bytes key,
		  const struct service_record *record);
void unmapped_add_entry(struct adapter *c, struct resource *s,
			struct id_map_entry *entry,
			const struct service_record *record);

/* -- inactive.c: records that are deactivated instead of deleted ----------- */
/* Turns a delete into an update, or adds the values that undo one. */
void adapter_inactive_plan(struct mutation *o,
			   const struct id_map_entry *entry);
/* Called when the mutation is done, before its entry is stored. */
void adapter_inactive_note(const struct mutation *o,
			   struct id_map_entry *entry);
bool adapter_inactive_is_entry(const struct resource *s,
			       const struct id_map_entry *entry);
/* Is this WHOLE record inactive? `match` must not link such a record. */
bool adapter_inactive_is_record(const struct service_table *t,
				const struct service_record *r);
/* Does this WHOLE record of a target stand for a deleted row? */
bool adapter_inactive_is_gone(const struct id_map *entries, struct bytes key,
			      const struct service_record *r);

/* -- parents.c: references to records that the ID map lacks ---------------- */
/*
 * Captures the parents of a WHOLE record, and completes its values. Returns
 * false if the record must be read again later.
 */
bool adapter_parents_resolve(struct adapter *c, const struct observation *seen);
/*
 * Checks that the records which the mutation refers to exist. Returns false if
 * it must wait, or has been deferred or rejected. entry is the mutation's own
 * ID map entry, or NULL.
 */
bool adapter_parents_are_ready(struct adapter *c, struct adapter_job *job,
			       struct mutation *o,
			       const struct id_map_entry *entry);
/* Finds the entry of the mutation's parent. Returns false if there is none. */
bool adapter_parent_of_mutation(struct adapter *c, const struct mutation *o,
				struct id_map_entry *out);

/* -- children.c: records that belong to another one ------------------------ */
enum parent_news {
	PARENT_UNCHANGED,
	PARENT_CHANGED, /* It has a new version. */
	PARENT_EDITED,  /* It has new values, which were captured. */
	PARENT_ENROLLED /* It is new to the ID map. */
};
/* Returns the parent table, or NULL if s is not a child table. */
struct resource *adapter_parent_resource(const struct adapter *c,
					 const struct resource *s);
/* Updates the child tables after a mapped parent record was read. */
void adapter_children_note(struct adapter *c, const struct resource *s,
			   struct bytes key, const struct service_record *r,
			   enum parent_news news);
/* Admits a parent that Synod has just created, without listing its children. */
void adapter_children_admit(struct adapter *c, const struct resource *s,
			    struct bytes id);
/* Updates the child tables after the parent with this ID was deleted. */
void adapter_children_drop(struct adapter *c, const struct resource *s,
			   struct bytes id);
/* Does only a new version of a record show that its children have changed? */
bool adapter_children_are_listed(const struct adapter *c,
				 const struct resource *s);
bool adapter_children_turn(struct adapter *c);
/*
 * Is the record's parent in the sync? This is true if the table has no parents.
 */
bool adapter_child_is_admitted(struct adapter *c, const struct resource *s,
			       const struct service_record *r);
/*
 * Marks the parent of a record that is about to be created, because a listing
 * may have to find that record if the response is lost.
 */
void adapter_child_expect(struct adapter *c, const struct mutation *o);

/* -- memo.c ---------------------------------------------------------------- */
enum memo_kind {
	MEMO_DANGLING, /* until when the ID counts as leading nowhere */
	MEMO_CREATED,  /* until when a matching record counts as a duplicate */
	MEMO_IGNORED,  /* the sign with which the record was ignored */
	MEMO_UNSTORED  /* the digest of a value that the API did not store */
};
/* Returns the cached number, or 0 if there is none. */
uint64_t adapter_memo_get(const struct adapter *c, enum memo_kind kind,
			  const struct resource *s, struct bytes id);
void adapter_memo_put(struct adapter *c, enum memo_kind kind,
		      const struct resource *s, struct bytes id,
		      uint64_t number);
void adapter_memo_clear(struct adapter *c);

/* -- listing.c, detect_deletes.c, read_queue.c, key_lookup.c: reading ------ */
bool adapter_listing_turn(struct adapter *c);
/* Is the table to be listed whole before anything is written? */
bool adapter_listing_is_owed(const struct resource *s);
/* Is the table's regular listing of changes running, rather than a load? */
bool adapter_listing_is_polled(const struct adapter *c,
			       const struct resource *s);
/* Ends a listing of changes that began at begun_us with this empty page. */
void adapter_listing_take_empty(struct adapter *c, struct resource *s,
				const struct service_page *page,
				int64_t begun_us);
/* Is a listing of all records yet to begin, which will capture them? */
bool adapter_listing_is_ahead(const struct adapter *c,
			      const struct resource *s);

/* Returns the cursor of the table's sweep, or NULL if no listing is due. */
struct value_buf *adapter_sweep_cursor(struct adapter *c, struct resource *s);
void adapter_sweep_note(struct adapter *c, const struct resource *s,
			struct bytes id);
void adapter_sweep_listed(struct adapter *c);
/* Is a sweep reading the records of this table that it has not listed? */
bool adapter_sweep_is_checking(const struct adapter *c,
			       const struct resource *s);
void adapter_sweep_ask(struct resource *s);
bool adapter_sweep_turn(struct adapter *c);
void adapter_sweep_end(struct adapter *c);

void adapter_due_add(struct adapter *c, struct resource *s, struct bytes id);
bool adapter_due_turn(struct adapter *c);
bool adapter_inbox_turn(struct adapter *c);

bool adapter_probe_turn(struct adapter *c);
int adapter_probe_add(struct adapter *c, const struct capture_probe *probe,
		      struct err *e);

/* -- write_ahead.c: write-ahead records and unknown outcomes --------------- */
void pending_writes_read(struct adapter *c);
void pending_writes_free(struct adapter *c);
struct pending_write *pending_write_find(const struct adapter *c,
					 const struct resource *s,
					 struct bytes key);
/* Stores the write-ahead record of a mutation. entry is NULL for a create. */
void write_ahead_put(struct adapter *c, const struct mutation *o,
		     const struct id_map_entry *entry);
void write_ahead_delete(struct adapter *c, const struct mutation *o);
/* Marks the mutation's outcome as unknown. It may take effect within
 * wait_us. */
void pending_write_begin(struct adapter *c, const struct mutation *o,
			 int64_t wait_us);
void pending_write_end(struct adapter *c, struct pending_write *d);
/* Ends the task's pending writes up to this log index, except for open ones. */
void pending_writes_pass(struct adapter *c, uint32_t task_id, uint64_t index);
/* Returns true if the record resolves the write. The ID map is then up to date,
 * and d is freed. */
bool pending_write_observe(struct adapter *c, struct pending_write *d,
			   const struct observation *seen);
/* Does an unmapped record, which carries this key or none, result from a
 * pending create? Returns 1 if so, and maps it; 0 if not; -1 if undecided. */
int pending_write_claims(struct adapter *c, const struct observation *seen,
			 struct bytes key);
bool pending_write_has_create(const struct adapter *c,
			      const struct resource *s);
bool pending_write_turn(struct adapter *c);
/* The plan in the write-ahead record; empty if it has none. */
struct bytes write_ahead_plan(struct adapter *c, const struct pending_write *d);

/* -- effect.c: writes that are found later --------------------------------- */
/*
 * These two functions build the parts of a write-ahead record. entry is NULL
 * for a create.
 */
struct bytes adapter_effect_plan(struct adapter *c, const struct mutation *o,
				 const struct id_map_entry *entry);
uint64_t *adapter_effect_digests(struct adapter *c, const struct mutation *o,
				 const struct id_map_entry *entry,
				 bool has_plan);
/* Does the record have the value that was sent for this field? */
bool adapter_effect_was_sent(struct adapter *c, const struct pending_write *d,
			     const struct service_record *r, size_t field);
/*
 * Gives the entry the digests of what the write did; other values are captured
 * as changes. Returns true if the write is complete.
 */
bool adapter_effect_take(struct adapter *c, const struct pending_write *d,
			 const struct service_record *r,
			 struct id_map_entry *entry);

/* -- mutation.c: the rows of a job ----------------------------------------- */
/* Takes jobs, ends those that are done, and answers them. */
bool mutations_turn(struct adapter *c);
bool mutations_await_log(const struct adapter *c);
void mutations_give_back(struct adapter *c);
/* Abandons the mutations from this index on. They will be delivered again. */
void mutations_leave(struct adapter_job *job, size_t from);
/* Returns the value of id_map_entry.written after this mutation. */
struct adapter_place mutation_stamp(const struct mutation *o);
/* Is this mutation the last one that was written to the entry's record? */
bool mutation_wrote(const struct mutation *o, const struct id_map_entry *entry);
/* Is it a create that may leave its entry is_unfinished? */
bool mutation_can_resume(const struct adapter *c, const struct mutation *o);
/* Completes the mutation, and stores the entry unless it is NULL. */
void mutation_done(struct mutation *o, struct id_map_entry *entry);
__attribute__((format(printf, 3, 4))) void
mutation_reject(struct adapter_job *job, struct mutation *o, const char *fmt,
		...);
/* Does the mutation only report its source's row, without overwriting? */
static inline bool mutation_is_read(const struct mutation *o)
{
	return o->is_linking ||
	       ((o->op == CHANGE_READ || o->op == CHANGE_ABSENT) &&
		!o->is_authority);
}
static inline bool mutation_is_final(const struct mutation *o)
{
	return o->state >= MUTATION_DONE;
}
/* Would it send this field, if that differed? */
bool mutation_writes(const struct mutation *o, size_t field);
/*
 * Skips the mutation and returns true if a newer change to its record has been
 * captured.
 */
bool mutation_yields(struct adapter *c, struct mutation *o);

/* -- idempotency.c --------------------------------------------------------- */
void adapter_token_make(struct adapter *c, struct mutation *o);
void adapter_token_keep(struct adapter *c, const struct mutation *o);
/* Records that the mutation's message was delivered. */
void adapter_token_spend(struct adapter *c, const struct mutation *o);
bool adapter_token_is_spent(struct adapter *c, const struct mutation *o);
/* Deletes the tokens of the job's messages when its echo is emitted. */
void adapter_tokens_drop(struct adapter *c, const struct adapter_job *job);

/* -- plan.c, write_round.c, outcome.c, readback.c: writing ----------------- */
bool adapter_plan_turn(struct adapter *c);
bool adapter_round_turn(struct adapter *c);
void adapter_round_end(struct adapter *c);
/* Returns a planned mutation that had no effect to MUTATION_WAITS. */
void adapter_round_send_back(struct adapter *c, struct mutation *o);

/* A write, with the ID map entry as it was before. */
struct adapter_attempt {
	struct mutation *mutation;
	struct id_map_entry entry; /* unset before a create */
	struct service_write *write;
};
/* edits.c. Does this field keep the edits that are made in the API? */
bool adapter_edits_are_kept(const struct resource *s, size_t field);
/* Does the record have such an edit? */
bool adapter_edits_exist(const struct resource *s,
			 const struct id_map_entry *entry,
			 const struct service_record *r);
enum adapter_edit {
	ADAPTER_EDIT_NONE,
	ADAPTER_EDIT_KEPT,
	ADAPTER_EDIT_CONFLICT
};
/* Classifies a field whose value in the record differs from the mutation's. */
enum adapter_edit adapter_edits_judge(const struct adapter_attempt *a,
				      const struct service_record *there,
				      size_t field);
/* Makes a conflict a dead letter, whose replay overwrites the edit. */
void adapter_edits_reject(struct adapter *c, struct adapter_attempt *a,
			  const struct service_record *there, size_t field);

/* ignored.c. Records whether the API ignored the value that was just sent. */
void adapter_ignored_note(struct adapter *c, const struct mutation *o,
			  size_t field, bool is_ignored);
/* Rejects an update that would send only such values again, and returns true.
 */
bool adapter_ignored_rejects(struct adapter *c,
			     const struct adapter_attempt *a);

/* Processes the responses to attempts that have the same table and action. */
void adapter_outcomes_take(struct adapter *c, struct adapter_attempt *list,
			   size_t n);
/* Defers or rejects a mutation that the API has refused. */
void adapter_outcome_refuse(struct adapter *c, struct adapter_attempt *a,
			    const char *why);
/* Checks the record after an attempt that was DONE or had nothing to send. */
void adapter_readback(struct adapter *c, struct adapter_attempt *a,
		      const struct service_record *record);
/*
 * Examines the record that was read before an update. Returns true if the
 * mutation finishes its own create, and changes to the record must not be
 * captured until after the echo.
 */
bool adapter_readback_resume(struct adapter *c, struct mutation *o,
			     const struct service_record *there);

/* -- default.c: values that creates leave in place of the row's ------------ */
void adapter_default_add(struct adapter *c, const struct resource *s,
			 size_t field, uint64_t digest);
/* Is this the digest of a value that a create has left in the field, in place
 * of the row's? */
enum adapter_default {
	ADAPTER_DEFAULT_UNKNOWN, /* No create has left any. */
	ADAPTER_DEFAULT_YES,
	ADAPTER_DEFAULT_NO
};
enum adapter_default adapter_default_check(struct adapter *c,
					   const struct resource *s,
					   size_t field, uint64_t digest);

#endif
