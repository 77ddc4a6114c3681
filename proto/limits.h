/* The limits that a user or another room can meet: what each bounds and what
 * happens there. One that concerns a single file is named in that file. */
#ifndef PROTO_LIMITS_H
#define PROTO_LIMITS_H

/* -- the cluster ---------------------------------------------------------- */
enum {
	/* Members of a cluster. A definition beyond it is refused. */
	LIMIT_NODES = 9,
	/* Others that a node speaks with: members, and non-members that wait to
	 * become one or to hear that they are none. More are refused. */
	LIMIT_PEERS = 2 * LIMIT_NODES,
	/* Bytes of a node, cluster or user name. Refused beyond. */
	LIMIT_NAME_BYTES = 63,
	/* Bytes of an address or URL. Refused beyond. */
	LIMIT_ADDRESS_BYTES = 255,
};

/* -- one log entry -------------------------------------------------------- */
/* Payload of one entry. A larger proposal is refused with ERR_LIMIT. */
#define LIMIT_ENTRY_BYTES ((size_t)4 << 20)

/* -- large values --------------------------------------------------------- */
/* A row with more texts and the like has them beside it (proto/cargo.h). */
#define LIMIT_APART_BYTES ((size_t)1 << 20)
/* All values of one row. Beyond: the row is refused by name. A node that reads
 * or writes such a row takes about eight times as much memory for that. */
#define LIMIT_ROW_BYTES ((size_t)72 << 20)
/* One streamed file. It must fit into the repair journal, and several into the
 * dead-letter queue. Beyond: the definition or the row is rejected. */
#define LIMIT_FILE_BYTES ((size_t)250 << 20)
/* One piece of them, an entry. */
#define LIMIT_PIECE_BYTES ((size_t)1 << 20)
/* Pieces that wait on a node for their turn. Beyond: ERR_BUSY, the task waits.
 */
#define LIMIT_CARGO_BYTES ((size_t)160 << 20)
/* What the state keeps of them. Beyond, only what is needed: no more entries
 * behind the slowest apply task (CONTROL_SLACK), and of decided conflicts that
 * have large values the oldest go. */
#define LIMIT_DEPOT_BYTES ((size_t)256 << 20)

/* -- proposals on one node ------------------------------------------------ */
/* Accepted and not yet decided. Beyond: ERR_BUSY, the caller tries again. */
#define LIMIT_PROPOSALS_BYTES ((size_t)32 << 20)
#define LIMIT_PROPOSALS_COUNT 65536
/* Handed to Raft and not yet committed: the window. Beyond: they wait. */
#define LIMIT_WINDOW_BYTES ((size_t)16 << 20)
#define LIMIT_WINDOW_COUNT 8192
/* One group: entries given to Raft, and so to the disk, at once. */
#define LIMIT_GROUP_BYTES ((size_t)4 << 20)
#define LIMIT_GROUP_COUNT 1024

/* -- Raft's memory -------------------------------------------------------- */
/* Bytes of log tail that Raft keeps in memory before it is told to forget. */
#define LIMIT_RAFT_CACHE_BYTES ((size_t)16 << 20)
/* Entries of tail it keeps behind a snapshot at the least. */
#define LIMIT_RAFT_TRAILING_MIN 64
/* Entries of tail at the most, whatever their size. */
#define LIMIT_RAFT_TRAILING_MAX 8192

/* -- the wire ------------------------------------------------------------- */
/* One frame between nodes, bulk and requests at the door. Longer ones close
 * the connection. Holds one entry of the largest size with room to spare. */
#define LIMIT_FRAME_BYTES ((size_t)8 << 20)
/* Memory that one message may take once it is unpacked. Refused beyond: two
 * bytes on the wire can ask for a struct of a hundred. */
#define LIMIT_UNPACK_BYTES ((size_t)24 << 20)
/* Payload that a sender packs into one frame of Raft messages. */
#define LIMIT_FRAME_FILL_BYTES ((size_t)1 << 20)
/* Queue per peer. Beyond: the frame is dropped, Raft repeats. */
#define LIMIT_PEER_QUEUE_BYTES ((size_t)24 << 20)
/* Bytes of log in flight to a follower that is fed from disk. */
#define LIMIT_FEED_WINDOW_BYTES ((size_t)4 << 20)
/* Messages in one frame, entries in one message: more is a broken peer. */
#define LIMIT_FRAME_MESSAGES 4096
#define LIMIT_MESSAGE_ENTRIES 65536
/* Received frames waiting for the loop. Beyond: dropped, Raft repeats. */
#define LIMIT_INBOX_BYTES ((size_t)64 << 20)
/* One chunk of a state image. */
#define LIMIT_CHUNK_BYTES ((size_t)1 << 20)
/* Of an image that arrives, written and not synced. Beyond: the next chunk
 * waits for the disk. */
#define LIMIT_IMAGE_UNSYNCED_BYTES ((size_t)16 << 20)
/* Connections to a node's two ports. Beyond: the stranger that has said no
 * hello for the longest time goes. */
#define LIMIT_WIRE_CONNECTIONS 64
/* A certificate, key or CA file. Refused beyond. */
#define LIMIT_TLS_FILE_BYTES ((size_t)1 << 20)

/* Free on the disk of a data directory: what log and state reserve next. Below:
 * status warns, and the node is given no work of one whose disk is full. */
#define LIMIT_DISK_LOW_BYTES ((uint64_t)128 << 20)

/* -- the door (synodctl, synod-bench) ------------------------------------- */
/* Requests a node works on at once; more wait in the kernel. */
#define LIMIT_DOOR_REQUESTS 64
/* Clients connected to a door. Beyond: the new one is closed. */
#define LIMIT_DOOR_CLIENTS 256
/* Of these, places that only the local socket gets: the network locks nobody
 * out of his own host. */
#define LIMIT_DOOR_LOCAL 16
/* Requests that wait for news (--follow), beside those that are worked on.
 * Fewer than clients, so that others still get in. Beyond: refused. */
#define LIMIT_DOOR_WAITING 224
/* Clients of a local door whose user is in none of its groups. Beyond: the new
 * one is closed. */
#define LIMIT_DOOR_STRANGERS 8
/* Records of the audit log that the state retains. Beyond: the oldest
 * goes. All nodes must agree on it: another number needs another level. */
#define LIMIT_AUDIT_RECORDS 50000
/* One record, packed; longer arguments are cut. */
#define LIMIT_AUDIT_BYTES 1536
/* Refusals of one caller that get a record each, within so many seconds. More
 * of them, and all appends, are summed up in one record when that time ends. */
#define LIMIT_AUDIT_REFUSALS 5
#define LIMIT_AUDIT_SUM_S 600
/* Revoked certificates. Refused beyond. */
#define LIMIT_REVOKED 4096
/* Values in one append request. Refused beyond. */
#define LIMIT_APPEND_VALUES 1024
/* Entries in one answer of `log tail` or `events`. Clamped. */
#define LIMIT_TAIL_ENTRIES 1000
#define LIMIT_TAIL_BYTES ((size_t)2 << 20)

enum {
	/* Syncs whose sides one node compares for people at once. Refused
	 * beyond. */
	LIMIT_COMPARING = 4,
	/* Rows that each of them tells, LIMIT_TAIL_BYTES at most. The others
	 * are counted. */
	LIMIT_COMPARE_ROWS = 1000,
	/* Nobody asks how far it is: it ends. */
	LIMIT_COMPARE_QUIET_MS = 30000,
};

/* -- the store ------------------------------------------------------------ */
/* One group commit of the log writer. The rest waits for the next. */
#define LIMIT_COMMIT_BYTES ((size_t)8 << 20)
#define LIMIT_COMMIT_RECORDS 8192
/* Less goes into a file in front of the log (cluster/store/intake.h), which is
 * so long; then all of it is committed. */
#define LIMIT_INTAKE_BYTES ((size_t)2 << 20)
#define LIMIT_INTAKE_RUN_BYTES ((size_t)64 << 10)
/* Records deleted per commit while a prefix is forgotten. */
#define LIMIT_FORGET_RECORDS 4096
/* Applied in one transaction of the state machine. */
#define LIMIT_APPLY_RECORDS 16384
#define LIMIT_APPLY_BYTES ((size_t)16 << 20)
/* Each may take a page of memory; a state of fewer pages takes four times as
 * many. */
#define LIMIT_APPLY_WRITES 8192
/* Committed and not yet durable in the state. Beyond: proposals are refused
 * with ERR_BUSY until the state has caught up. */
#define LIMIT_APPLY_LAG_BYTES ((size_t)64 << 20)
#define LIMIT_APPLY_LAG_RECORDS 200000
/* Fill of the log's quota at which proposals are refused, in percent; what is
 * left is for elections, membership and the way down. */
#define LIMIT_LOG_FULL_PERCENT 90
/* Flow control (docs/internals/design/flow-control.md), in percent of a quota.
 * From these levels on: bidirectional bulk work waits for its echoes (state);
 * bulk work stops (log); a source with a large backlog waits (both); and an
 * unfinished transaction is split (log). */
enum {
	LIMIT_BULK_STATE_PERCENT = 60,
	LIMIT_BULK_LOG_PERCENT = 75,
	LIMIT_TIGHT_PERCENT = 80,
	LIMIT_SPLIT_PERCENT = 85,
};
/* How far bulk work reads ahead of a target that keeps advancing. A small quota
 * lowers both. */
#define LIMIT_BULK_WINDOW_BYTES_MIN ((uint64_t)4 << 20)
#define LIMIT_BULK_WINDOW_BYTES_MAX ((uint64_t)256 << 20)
/* Pages of the stores' files (and of our program) that a node holds in its map.
 * Beyond: let go, and got from the page cache when they are needed again. */
#define LIMIT_MAPPED_BYTES ((size_t)48 << 20)
/* Key of the state's kv. */
#define LIMIT_KEY_BYTES 511

/* -- the node file -------------------------------------------------------- */
#define LIMIT_CONFIG_BYTES ((size_t)1 << 20)
/* Nesting of a YAML document, problems shown at once. */
#define LIMIT_CONFIG_DEPTH 32
#define LIMIT_CONFIG_PROBLEMS 100

/* -- definitions ----------------------------------------------------------- */
enum {
	/* Refused beyond, when a definition is planned. */
	LIMIT_CONNECTIONS = 127,
	LIMIT_SYNCS = 256,
	LIMIT_TASKS = 1024,
	LIMIT_TABLES = 4096, /* of all syncs */
	LIMIT_FIELDS = 1024, /* of a table */
	LIMIT_COMPARISONS = 16,
	LIMIT_CONSTANTS = 4,      /* of a side; they count as fields */
	LIMIT_QUALITY_RULES = 32, /* of a sync */
	/* Revisions kept; the oldest go first. */
	LIMIT_REVISIONS = 100,
	LIMIT_COPIES = 1000, /* older ones are loaded as if they were new */
	/* Sites that have left a table, counted for each table. Older ones join
	 * as if they were new. */
	LIMIT_DEPARTED = 10000,
	/* Author and message of a revision. Refused beyond. */
	LIMIT_MESSAGE_BYTES = 1024,
	/* A secret that the cluster stores. Refused beyond. */
	LIMIT_SECRET_BYTES = 4096,
	/* Secrets that the cluster keeps. Refused beyond. */
	LIMIT_SECRETS = 1024,
};
/* A definition file, and a compiled definition that is stored uncompressed
 * (proto/stored_definition.h). Refused beyond. */
#define LIMIT_DEFINITION_BYTES ((size_t)1 << 20)
/* A larger compiled definition: packed, compressed and unpacked. The compressed
 * form shares one log entry with the file. Refused beyond. */
#define LIMIT_COMPILED_BYTES ((size_t)64 << 20)
#define LIMIT_COMPILED_STORED_BYTES ((size_t)3000 << 10)
#define LIMIT_COMPILED_UNPACK_BYTES ((size_t)1 << 30)
/* A text in memory, with all of its sites written out. Refused beyond. */
#define LIMIT_SITES_BYTES ((size_t)64 << 20)

/* -- inventories of two-way tables that were taken out --------------------- */
enum {
	/* Of all of them, 8 bytes each. Beyond, the oldest go; a table without
	 * one is loaded when it is put back, and the plan says so. */
	LIMIT_INVENTORY_ROWS = 8 << 20,
	LIMIT_INVENTORY_PIECE_ROWS = 32768, /* an entry; refused beyond */
	/* One plan reads tables for so long. Those behind go without. */
	LIMIT_INVENTORY_MS = 60000,
};

/* -- XA transactions of MariaDB and MySQL ---------------------------------- */
/* Rows of those that are prepared and not committed, of one connection. The
 * tables are compared behind the commit of one that goes beyond. */
#define LIMIT_PREPARED_BYTES ((size_t)256 << 20)
/* Binlog files in which one is looked for that was prepared before the stream
 * began. Beyond: likewise. */
#define LIMIT_PREPARED_FILES 8

/* -- scripts --------------------------------------------------------------- */
/* What one call of an expression may take. Beyond: ERR_LIMIT, the row becomes a
 * dead letter or the table stops, and the next call begins anew. */
#define LIMIT_SCRIPT_BYTES ((size_t)1 << 20)        /* at once */
#define LIMIT_SCRIPT_CHURN_BYTES ((size_t)16 << 20) /* one after the other */
#define LIMIT_SCRIPT_RESULT_BYTES ((size_t)512 << 10)
enum {
	LIMIT_SCRIPT_INSTRUCTIONS = 10000,
	LIMIT_SCRIPT_DEPTH = 100,    /* functions that wait for another one */
	LIMIT_SCRIPT_STEPS = 200000, /* of patterns */
	/* Processor time: what the others do not catch. */
	LIMIT_SCRIPT_CPU_MS = 20,
	/* A text; functions of one state; a pattern, and how many are kept. */
	LIMIT_SCRIPT_TEXT_BYTES = 16384,
	LIMIT_SCRIPT_FUNCTIONS = 65536,
	LIMIT_SCRIPT_PATTERN_BYTES = 1024,
	LIMIT_SCRIPT_PATTERNS = 64,
};
/* All that is compiled in one state. Refused beyond. */
#define LIMIT_SCRIPT_CODE_BYTES ((size_t)32 << 20)

/* -- connector states ------------------------------------------------------ */
/* What waits in the inbox of one connection. From there on: more is refused,
 * and its sender tries again. */
#define LIMIT_POSTS_BYTES ((size_t)64 << 20)
enum {
	LIMIT_POSTS = 100000,
	/* An event that comes again within so long is passed over. Beyond: it
	 * counts as a new one. */
	LIMIT_EVENT_ID_S = 3 * 24 * 3600,
};

/* -- tasks ----------------------------------------------------------------- */
/* Changes of one batch: capture closes it here, at the end of a transaction; a
 * larger one is cut into segments. */
#define LIMIT_BATCH_BYTES ((size_t)256 << 10)
/* Batches of one capture that are under way. Beyond: it waits. The bytes and
 * changes are allowed once more for each LIMIT_CAPTURE_WINDOW_MS of a commit's
 * round trip, the bytes up to LIMIT_WINDOW_BYTES. */
#define LIMIT_CAPTURE_WINDOW_BYTES ((size_t)4 << 20)
enum {
	LIMIT_CAPTURE_WINDOW_COUNT = 64,
	LIMIT_CAPTURE_WINDOW_CHANGES = 4096,
	LIMIT_CAPTURE_WINDOW_MS = 10,
	/* Small changes of one batch, about: where LIMIT_BATCH_BYTES would hold
	 * more. */
	LIMIT_BATCH_CHANGES = 1024,
	/* One target transaction. Beyond: the next one. A single source
	 * transaction that is larger is one all the same, written in pieces of
	 * so much. */
	LIMIT_APPLY_GROUP_ROWS = 4000,
	/* Likewise with rows that were read: nobody waits for one of them. */
	LIMIT_APPLY_LOAD_ROWS = 10000,
	/* How long one may hold what it has locked in the target. Beyond: the
	 * next one is smaller. */
	LIMIT_APPLY_GROUP_MS = 200,
	/* An apply task that has not got on for so long says its phase. */
	LIMIT_STUCK_MS = 5000,
	/* An apply task looks so often whether its copies are what it left, for
	 * so long at once, and rests so many times as long as it has looked. */
	LIMIT_SIGHT_MS = 3000,
	LIMIT_SIGHT_TURN_MS = 50,
	LIMIT_SIGHT_SHARE = 20,
	/* It reads back what it has just written there at most so often, and
	 * rests so many times as long as that took. */
	LIMIT_TRACE_MS = 100,
	LIMIT_TRACE_SHARE = 100,
	/* It counts a copy that was touched, and then rests so long for each
	 * row: while it writes the table, and while it does not. A table with
	 * so many rows is not counted again. */
	LIMIT_COUNT_BUSY_US = 400,
	LIMIT_COUNT_REST_US = 40,
	LIMIT_COUNT_ROWS = 250000,
	/* A copy that loses rows again and again is compared less and less
	 * often, down to once in so long. */
	LIMIT_SIGHT_CALM_MS = 600 * 1000,
	/* Of a table that was emptied elsewhere, and has to be emptied row by
	 * row for others refer to some of it. Beyond: a person has to see to
	 * that. */
	LIMIT_EMPTIED_ROWS = 1000000,
	/* A copy waits so long for the rows of an emptied table to come again,
	 * and so long for more of them, unless its sync says `refill`. Beyond:
	 * the others go. */
	LIMIT_REFILL_WAIT_MS = 5 * 60 * 1000,
	LIMIT_REFILL_PAUSE_MS = 5000,
	LIMIT_REFILL_MS_MAX = 24 * 3600 * 1000,
	/* Fewer deletes, one after the other, are not waited for. */
	LIMIT_REFILL_ROWS_MIN = 10,
	/* Rows of a rebuilt table that want the unique value of another one.
	 * Beyond: its keys mean nothing, and it is emptied. */
	LIMIT_REFILL_RIVALS = 100,
	/* Between two hints of how far an apply task is. */
	LIMIT_CHECKPOINT_MS = 1000,
	/* Likewise, when the comparison of a copy has just begun to wait for
	   it. */
	LIMIT_CHECKPOINT_HASTE_MS = 50,
	/* Likewise, while it reads full batches, whose source may be waiting.
	 */
	LIMIT_CHECKPOINT_BULK_MS = 100,
	/* Between two looks whether all sides of a sync have got a table that
	 * its text means. */
	LIMIT_JOIN_MS = 15000,
	/* Without a leader for so long: the node stops its tasks. */
	LIMIT_LEASE_MS = 1500,
	/* A connection that broke and did not come back: the node counts as
	 * lost. Silence of a node that is connected. */
	LIMIT_LOST_MS = 60,
	LIMIT_SILENT_MS = 2000,
	/* A source's clock that is further from the cluster's: its times decide
	 * no conflict. */
	LIMIT_CLOCK_MS = 500,
	/* Tasks of a node that open their database at the same time. Each asks
	 * the catalog a good deal, and hundreds would take the time that the
	 * nodes need to stay one cluster. After so long one counts no more: its
	 * database does not answer. */
	LIMIT_TASKS_OPENING = 8,
	LIMIT_TASK_OPENING_MS = 500,
	/* A stop that waits for a task's worker. Beyond: it is left alone. */
	LIMIT_TASK_STOP_MS = 5000,
};
#define LIMIT_APPLY_GROUP_BYTES ((size_t)4 << 20)
/* The changes that an apply task holds for one net batch. Beyond it the batch
 * ends at the next commit of the source. Beyond twice as much, that source
 * transaction is written in order. */
#define LIMIT_NET_BYTES ((size_t)64 << 20)
/* A source transaction, as it stands in the log, that arrives as one for sure.
 * Beyond: a source that cannot tell where its transactions end (SQLite) cuts
 * what was committed since it was looked at last; others never do. */
#define LIMIT_TRANSACTION_BYTES ((size_t)2 << 30)
/* Proposals of a node's tasks that wait for a leader or for room. Beyond: the
 * task waits. */
#define LIMIT_TASK_QUEUE_BYTES ((size_t)64 << 20)
/* Outcomes that apply tasks get from memory; older ones from the state. */
#define LIMIT_OUTCOME_WINDOW_BYTES ((size_t)16 << 20)
/* Outcomes that the state keeps for a row's history alone. Beyond: the oldest
 * go, and history no longer reaches back to them. */
#define LIMIT_OUTCOME_ARCHIVE_BYTES ((size_t)256 << 20)

/* Keys of rows that a capture shall look up. Beyond: ERR_BUSY. */
#define LIMIT_PROBE_BYTES ((size_t)1 << 20)

enum {
	/* Changes that a promoted standby lacks, and gets back one by one.
	 * Beyond, it counts as an older copy. */
	LIMIT_TAIL_CHANGES = 1000000,
	/* Deletes among them are repeated there if the first one is no older.
	 * Else it may be a backup that somebody chose for these rows. */
	LIMIT_TAIL_DELETES_S = 600,
};
/* Of a tail, told once more in one batch. Beyond: it is found by comparing. */
#define LIMIT_LOST_BYTES (LIMIT_ENTRY_BYTES / 2)

/* -- the ledger ------------------------------------------------------------ */
enum {
	/* Decided conflicts and discarded letters kept; open ones always. */
	LIMIT_CONFLICTS = 100000,
	/* Chains: beyond it the apply task blocks instead of parking more. */
	LIMIT_LETTERS = 100000,
	/* The changes that let the queue empty may fill it to this multiple of
	 * its limits. Beyond that, the apply task blocks at them too. */
	LIMIT_LETTERS_RESERVE_FACTOR = 3,
	/* Deliveries of one row to one connection that are known by number.
	 * They take two to four bytes each, written anew with each change of
	 * the row. Beyond: a conflict may be journaled that is none. */
	LIMIT_ROW_DELIVERIES = 1024,
};

/* Defaults of `reconcile`: every, and share in percent. */
enum { LIMIT_RECONCILE_EVERY_S = 6 * 3600, LIMIT_RECONCILE_SHARE = 5 };
/* Without `every`, a table waits a week for each minute that its last
 * verification spent in queries, but at most this long. */
enum {
	LIMIT_RECONCILE_WAIT_FACTOR = 7 * 24 * 60,
	LIMIT_RECONCILE_EVERY_MAX_S = 30 * 24 * 3600
};
enum {
	/* Differences that one verification of a table lists, and their bytes.
	 * Beyond: they are only counted. */
	LIMIT_DIFFERENCES = 50000,
	LIMIT_DIFFERENCES_BYTES = 2 << 20,
	/* Of all tables. Beyond: a table lists LIMIT_DIFFERENCES_BYTES_MIN. */
	LIMIT_DIFFERENCES_BYTES_ALL = 64 << 20,
	LIMIT_DIFFERENCES_BYTES_MIN = 4 << 10,
	/* Beyond: the cursor is not stored, and an earlier one is resumed. */
	LIMIT_RECONCILE_CURSOR_BYTES = 16 << 10
};

enum {
	/* Refused rows that a dry run retains for each table and target.
	 * Beyond: the oldest is dropped, and all are counted. */
	LIMIT_DRY_RUN_REFUSALS = 20,
	/* Beyond: the refusal is retained without its key. */
	LIMIT_DRY_RUN_KEY_BYTES = 512
};

enum {
	/* The repair journal: repairs, and bytes of their rows. Beyond: the
	 * oldest go. A repair that fills it alone stops. */
	LIMIT_REPAIRS = 1000,
	LIMIT_REPAIR_JOURNAL_BYTES = 256 << 20,
	/* Deletes of `repair: auto` in one table, as a number and as a share of
	 * its rows. Beyond both, or with an empty source: an operator decides.
	 */
	LIMIT_REPAIR_DELETES = 10,
	LIMIT_REPAIR_DELETES_PERCENT = 10
};

/* Letters of rows that their source cannot tell, of them all. Beyond: they are
 * counted by their table and not kept. */
enum { LIMIT_UNREAD = 10000 };
/* Of the message that such a letter has. Beyond: it has the beginning, and says
 * so. */
enum { LIMIT_UNREAD_MESSAGE_BYTES = 16384 };
/* What all letters take. Beyond it likewise. */
#define LIMIT_LETTERS_BYTES ((uint64_t)1 << 30)
/* What one command replays; the rest of its letters stays. */
#define LIMIT_REPLAY_BYTES ((size_t)16 << 20)

/* -- requests to an API ---------------------------------------------------- */
enum {
	/* Of an answer, unpacked; the request fails. */
	LIMIT_API_ANSWER_BYTES = 16 << 20,
	/* Whatever longer rest an API asks for, it is tried again then. */
	LIMIT_API_REST_S = 3600,
};

/* -- webhooks that come in ------------------------------------------------- */
enum {
	/* Of one request; beyond: 413. */
	LIMIT_HOOK_BYTES = 1 << 20,
	LIMIT_HOOK_EVENTS = 10000,
	LIMIT_HOOK_EVENT_BYTES = 256, /* its id in a header; beyond: 400 */
	/* In all, and from one address; one more is cut. */
	LIMIT_HOOK_CONNECTIONS = 128,
	LIMIT_HOOK_CONNECTIONS_EACH = 32,
	LIMIT_HOOK_READ_S = 10, /* for a whole request; then it is cut */
	/* For a quorum, then 503: less than most senders wait. */
	LIMIT_HOOK_WAIT_S = 8,
};

/* -- the HTTP door --------------------------------------------------------- */
enum {
	LIMIT_HTTP_CONNECTIONS = 64,
	LIMIT_HTTP_TIMEOUT_S = 10,
};

/* -- the page -------------------------------------------------------------- */
enum {
	/* Beyond: the one that has rested longest is closed. */
	LIMIT_PAGE_CONNECTIONS = 256,
	/* Beyond: the caller's oldest one ends; in all, the oldest of no higher
	 * role than his, or else he is refused. */
	LIMIT_PAGE_TOKENS = 1024,
	LIMIT_PAGE_TOKENS_EACH = 128,
	LIMIT_PAGE_TOKEN_HOURS = 12,
	/* Commands at once, of each role. The next waits so long; then: 503. */
	LIMIT_PAGE_RUNS = 4,
	LIMIT_PAGE_WAIT_S = 5,
	/* A request's body, and that of an admin, which may have a definition
	 * in it. Beyond: 413. */
	LIMIT_PAGE_BODY_BYTES = 64 << 10,
	LIMIT_PAGE_ADMIN_BODY_BYTES = 2 << 20,
	LIMIT_PAGE_ARGS = 256, /* of a command; beyond: 400 */
	/* A command that was told so much is refused its next request. */
	LIMIT_PAGE_ANSWER_BYTES = 2 << 20,
};

/* -- waits (every wait has a deadline) ------------------------------------ */
enum {
	LIMIT_ELECTION_MS_MIN = 50,
	LIMIT_ELECTION_MS_MAX = 60000,
	/* Fate of a proposal: beyond it the answer is "unknown". */
	LIMIT_PROPOSAL_MS = 10000,
	/* A stream waits for the other sides to get a column: beyond it the
	 * table pauses. */
	LIMIT_EVOLVE_MS = 5000,
	/* A connection that has not said hello. */
	LIMIT_HELLO_MS = 5000,
	/* A connection that takes no frame, a client that takes no answer:
	 * closed. */
	LIMIT_SEND_MS = 10000,
	/* A reader of stderr that takes no line. Beyond: lines are lost and
	 * counted, without a wait, until it reads again. */
	LIMIT_LOG_WAIT_MS = 100,
	/* An attempt to connect to a peer. Beyond: given up, tried anew. */
	LIMIT_DIAL_MS = 5000,
	/* A look-up of its name before it. Beyond: the look-up goes on, and the
	 * address that is known is dialed. */
	LIMIT_LOOK_UP_MS = 25,
	/* Nothing sent to a peer: the hello is said again. */
	LIMIT_PROBE_MS = 1000,
	/* Not heard of a peer: its process may be dead (another boot of it may
	 * take its place), and then its connection is closed. */
	LIMIT_ALIVE_MS = 3000,
	LIMIT_SILENCE_MS = 10000,
	/* Two processes speak as one node: time for the older to be gone. */
	LIMIT_CLONE_MS = 300,
	LIMIT_RECONNECT_MS_MIN = 10,
	LIMIT_RECONNECT_MS_MAX = 500,
	/* Nothing confirmed by a follower that is fed from disk: asked again.
	 */
	LIMIT_FEED_SILENCE_MS = 500,
	/* No chunk of an image: asked again; beyond the second, given up until
	 * it is offered again. */
	LIMIT_IMAGE_WINDOW_CHUNKS = 12, /* requested and not yet written */
	LIMIT_IMAGE_SILENCE_MS = 1000,
	LIMIT_IMAGE_GIVE_UP_MS = 15000,
	/* No answer to a request for older entries: the next peer is asked.
	 * Nobody has them: all are asked again after a pause, which doubles. */
	LIMIT_BACKFILL_SILENCE_MS = 1000,
	LIMIT_BACKFILL_PAUSE_MS_MIN = 1000,
	LIMIT_BACKFILL_PAUSE_MS_MAX = 10000,
	/* Hand-over of leadership at a stop. */
	LIMIT_HANDOVER_MS = 2000,
	/* Closing sockets and threads at a stop, then the process just ends. */
	LIMIT_STOP_MS = 10000,
	/* A backup of which nobody fetches a piece is given up. */
	LIMIT_BACKUP_IDLE_MS = 60000,
	/* A read transaction of the log that is older is counted and logged. */
	LIMIT_READER_MS = 1000,
};

/* -- events --------------------------------------------------------------- */
/* Kept in the replicated event log; the oldest go first. */
#define LIMIT_EVENTS 1000
#define LIMIT_EVENT_BYTES 2048
enum {
	/* Notifications that wait for one webhook of a sync. Beyond it the
	 * oldest is dropped, and counted. */
	LIMIT_WEBHOOK_QUEUE = 256,
	/* For the response to one of them. Then it is sent again. */
	LIMIT_WEBHOOK_MS = 10000,
	/* Dead letters that status and alerts count for each sync. */
	LIMIT_LETTERS_COUNTED = 10000,
};

#endif
