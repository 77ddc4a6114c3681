/* The state on disk: what the state machines decide from the committed log, in
 * an LMDB environment of its own, written with group commit by the state
 * thread. While that is idle, the owner may apply small entries in its place
 * (state_decide); "state thread" below then means the owner.
 *
 * The thread reads committed entries from the log (zero copy) and applies them
 * at once, in a transaction that stays open: only its commit is gathered. What
 * was decided is known in memory within microseconds (the hook `applied`), and
 * durable some time later; who acts on the former must be able to lose it,
 * which a decision that follows from the log can. The applied index is stored
 * in the same transaction: a crash repeats or keeps both, never one. Nobody
 * waits for it before answering a proposal; after a restart it goes on behind
 * its applied index. Its lag is the caller's to bound. Each value carries a
 * checksum that binds it to its key, verified at each get and seek. A write
 * error, a corrupt value and a corrupt log record stop the process (env_stop,
 * the reason in the log).
 *
 * dbi "kv":   key of the state machine (1..511 bytes); value: u64 checksum,
 *             then the value
 * dbi "meta": format and the point it stands at (see state_internal.h) */
#ifndef CLUSTER_STORE_STATE_H
#define CLUSTER_STORE_STATE_H

#include "base/kv.h"
#include "cluster/store/log.h"

/* LIMIT_APPLY_RECORDS, _BYTES and _WRITES of proto/limits.h: one transaction.
 * STATE_GATHER_US: a transaction stays open this long, or longer where commits
 * are expensive, unless it is a quarter full, so that the state's fsyncs do
 * not delay the log's. STATE_LAZY_US: how long it may
 * stay open instead while entries keep coming and nobody waits for it (the hook
 * `may_linger`). STATE_STEP_RECORDS, _WRITES: after so many the hook is called.
 * STATE_KEY_BYTES_MAX: LIMIT_KEY_BYTES. */
#define STATE_COMMIT_BYTES ((size_t)16 << 20)
enum {
	STATE_COMMIT_RECORDS = 16384,
	STATE_COMMIT_WRITES = 8192,
	STATE_GATHER_US = 50000,
	STATE_LAZY_US = 500000,
	STATE_STEP_RECORDS = 256,
	STATE_STEP_WRITES = 1024,
	STATE_KEY_BYTES_MAX = 511
};

enum { NOTE_STATE_APPLIED = 101 };

/* What the state stands at. Written in the transaction that applied it. */
struct state_point {
	uint64_t index, term; /* last applied entry */
	uint64_t conf_index;  /* last applied LOG_CHANGE ... */
	struct blob *conf;    /* ... and its payload; NULL when none */
};

/* Posted after each commit; free() it. */
struct state_applied {
	struct note note;
	uint64_t index;
};

/* Applies one committed entry. State thread, inside the transaction;
 * deterministic: same entries, same kv, on every node. */
struct state_machine {
	void *ctx;
	void (*apply)(void *ctx, const struct kv *kv,
		      const struct log_entry *entry);
	/* Before each commit, inside the transaction: write what apply kept
	 * back, so that a counter costs one write a commit and not one an
	 * entry. May be NULL. */
	void (*flush)(void *ctx, const struct kv *kv);
	/* After the transaction is durable: what apply learned may be shown. */
	void (*committed)(void *ctx, uint64_t index); /* may be NULL */
	/* After each batch of entries, the last of which has this index: they
	 * are applied, and not yet durable. State thread, inside the
	 * transaction. May be NULL. */
	void (*applied)(void *ctx, uint64_t index);
	/* After `applied`: true if nothing that was applied since the last
	 * commit needs to be durable soon. NULL: never. */
	bool (*may_linger)(void *ctx);
	/* Is this entry, if it is small, cheap enough for state_decide? Pure.
	 * NULL: none is. */
	bool (*is_cheap)(const struct log_entry *entry);
	/* Calls fn for state_read, with the kv as the machine's readers are to
	 * see it. Any thread. NULL: as it is stored. */
	void (*read)(const struct kv *kv, void (*fn)(const struct kv *, void *),
		     void *fn_ctx);
};

struct state_config {
	const char *path;
	size_t bytes_max;
	bool may_grow; /* by state_set_quota */
	struct log_store *log;
	struct mailbox *owner;
	struct state_machine machine;
	struct clock clock;
	/* As in struct log_config, for the values. */
	const struct keyring *keyring;
	bool is_decrypting;
	void (*alive)(void);
};

struct state_store;

int state_open(struct state_store **out, const struct state_config *cfg,
	       struct err *e);
/* Commits the transaction that is open; what was committed in the log and not
 * yet applied is applied after the next start. NULL is allowed. Close it before
 * the log, with no reader left. */
void state_close(struct state_store *s);

/* -- owner's thread ---------------------------------------------------- */
/* Entries up to index are committed and durable in the log: apply them. */
void state_commit(struct state_store *s, uint64_t index);
/* As state_commit, but while the state thread is idle in an open transaction,
 * the caller applies a few small entries itself, which saves a thread switch.
 * The hooks `apply` and `applied` then run on the caller's thread. */
void state_decide(struct state_store *s, uint64_t index);
/* As log_set_quota. */
void state_set_quota(struct state_store *s, size_t bytes);
size_t state_quota_most(struct state_store *s);
/* In one transaction fn changes the kv and the state comes to stand at point,
 * which is beyond all that it had; then the log is emptied, and goes on behind
 * that. Durable on return; in between a crash leaves a state that is ahead of
 * its log. All that was committed must be durable. Afterwards the state can
 * only be read and closed. */
void state_begin_anew(struct state_store *s, const struct state_point *point,
		      void (*fn)(const struct kv *, void *), void *ctx);

/* -- any thread -------------------------------------------------------- */
/* Read-only kv of the last durable state for the length of fn, on the caller's
 * thread; any number of threads at a time (up to ENV_READERS_MAX). fn must not
 * call state_read again and should be short: an install waits for it, and pages
 * that it may see are not used again meanwhile. */
void state_read(struct state_store *s, void (*fn)(const struct kv *, void *),
		void *ctx);
/* A sealed store holds each value that fn has seen until fn returns, so a long
 * walk goes in steps: fn is called again, on the same state, while it leaves
 * *has_more true. What the kv lends ends with each call. */
void state_read_steps(struct state_store *s,
		      void (*fn)(const struct kv *, void *), void *ctx,
		      const bool *has_more);
/* Somebody reads the durable state or waits for it: the entries that are
 * committed so far do not linger beyond STATE_GATHER_US. */
void state_hurry(struct state_store *s);
/* A task is blocked until they are durable: they are committed as soon as they
 * are applied. */
void state_demand(struct state_store *s);
/* Durable. Gives a reference to conf. */
void state_point(struct state_store *s, struct state_point *out);
/* As log_is_full, for the quota and the disk of the state. */
bool state_is_full(struct state_store *s);
/* The same for its disk alone. */
bool state_lacks_disk(struct state_store *s);
/* Bytes of the quota that are in use, and the quota. */
void state_bytes(struct state_store *s, size_t *used, size_t *max);
/* As log_keys and log_reseal. */
struct key_ids state_keys(struct state_store *s);
void state_reseal(struct state_store *s);
/* The next state_open writes the state into a new file, so that what was
 * deleted is gone from its free pages, too. Durable on return. */
int state_ask_rewrite(struct state_store *s, struct err *e);
/* As log_compact, for what was deleted in the durable state. */
int state_compact(struct state_store *s, const _Atomic bool *is_canceled,
		  struct err *e);
/* As log_let_go. */
void state_let_go(struct state_store *s);

/* -- images: the whole state at one point, as one file ----------------- */
/* Write a compact copy of the last durable state to path, verified and synced.
 * It contains no byte of a deleted record.
 * point: what it stands at (gives a reference to conf). Blocks for as long as
 * the copy takes: any thread but the loop. */
int state_image_write(struct state_store *s, const char *path,
		      struct state_point *point, struct err *e);
/* Size and digest of a file: what one node says about its image and the other
 * one checks. Blocks. */
int state_image_digest(const char *path, uint64_t *size, uint64_t *digest,
		       struct err *e);
/* Verify an image and sync it: ERR_CORRUPT, ERR_INVALID (another index or term
 * than said). Takes as long as it is large, changes nothing; any thread. */
int state_image_check(const char *path, uint64_t index, uint64_t term,
		      struct err *e);
/* The keys that an image needs; none: it is in clear. Quick; any thread. */
int state_image_keys(const char *path, struct key_ids *out, struct err *e);
/* Make an image that has passed that check fit for this store: sealed if the
 * store is, and else in clear. ERR_IDENTITY names a key that it needs and the
 * ring lacks. Takes as long as it is large if it does not fit yet; any thread.
 */
int state_image_fit(struct state_store *s, const char *path, struct err *e);
/* Replace state and log by an image that has passed that check and fits:
 * afterwards the state stands at its point and the log is empty behind it; the
 * image file is gone (it became the state). Crash-safe: a marker file names
 * what is under way, and store_install_finish (called before the environments
 * are opened) completes it. The image must lie on the disk of the data
 * directory. Both threads must be idle, the state's with nothing applied that
 * is not durable; nobody may be reading the log. Readers of the state are
 * waited for, and wait. Owner's thread. Blocks: before loop start or with Raft
 * stopped. */
int state_image_adopt(struct state_store *s, const char *path, uint64_t index,
		      uint64_t term, struct err *e);
int store_install_finish(const char *dir, struct err *e);

#endif
