/* World: the whole product in one process, without a clock, a disk or a net of
 * its own: nodes with the real control state, ledger, placement and tasks, over
 * a simulated log and simulated databases. One seed is one run; everything that
 * happens follows from it. See docs/internals/testing.md. */
#ifndef TESTS_SIM_PRODUCT_WORLD_H
#define TESTS_SIM_PRODUCT_WORLD_H

#include "base/arena.h"
#include "base/map.h"
#include "base/rng.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control.h"
#include "cluster/core/tasks/placement.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/apply.h"
#include "node/task/capture/capture.h"
#include "node/task/history/log.h"
#include "tests/sim/product/excuse.h"

enum {
	WORLD_NODES = 3,
	WORLD_DBS = 3,
	WORLD_DBS_MAX = 5, /* with --graph */
	WORLD_TABLES = 4,
	WORLD_RUNNERS = 16,
	WORLD_WHY = 256,
	WORLD_IDS = 31,     /* of tables, of all revisions */
	TABLE_REGISTER = 1, /* two-way, puts only: the journal is exact */
	TABLE_CHURN = 2,    /* two-way, puts and deletes */
	TABLE_BANK = 3,     /* one-way 1 -> 2, 3: the sum never changes */
	TABLE_COPY = 4,     /* likewise; refused often */
	SYNC_PAIR = 1,
	SYNC_BANK = 2,
	BANK_ACCOUNTS = 6,
	BANK_EACH = 100,
};

/* Rules that can be switched off in the simulated parts, to see that the
 * simulation finds out. */
#define WORLD_RULES(X)                            \
	X(log_from, "from-position")              \
	X(log_epoch, "log-epoch")                 \
	X(target_fence, "target-fence")           \
	X(echo, "echo")                           \
	X(give_back, "give-back")                 \
	X(mark, "mark")                           \
	X(breaker_state, "breaker-state")         \
	X(replay_place, "replay-place")           \
	X(speculation_waits, "speculation-waits") \
	X(speculation_term, "speculation-term")   \
	X(speculation_outcome, "speculation-outcome")

struct rules_off {
#define RULE(field, name) bool field;
	WORLD_RULES(RULE)
#undef RULE
	uint32_t reconcile; /* as task_spec.rules_off */
};

/* clang-format off */
#define WORLD_COUNTS(X) \
	X(entries) X(commits) X(echoes) X(conflicts) X(letters) \
	X(rows) X(crashes) X(freezes) X(db_crashes) X(lost_commits) \
	X(refused) X(unknown) X(void_batches) X(moves) X(drains) \
	X(pauses) X(parts) X(fenced) X(reads) X(differences) \
	X(resolves) X(revisions) X(truncates) X(gaps) X(table_pauses) \
	X(replays) X(one_way_replays) X(kept) X(pieces) \
	X(netted) X(drain_ms_max)
/* Those of worlds with an API. */
#define WORLD_API_COUNTS(X) \
	X(api_edits) X(api_lost) X(api_late) X(api_stale) X(api_old) \
	X(api_finds) X(api_repeats)
/* Those of worlds with circuit breakers. */
#define WORLD_BREAKER_COUNTS(X) \
	X(breaker_opens) X(breaker_closes) X(breaker_probes) \
	X(breaker_takeovers) X(breaker_outdated) X(breaker_slow_writes) \
	X(breaker_overdue) X(notice_repeats)
/* Those of --speculate. */
#define WORLD_SPECULATION_COUNTS(X) \
	X(speculation_commits) X(speculation_replaced) X(speculation_refused) \
	X(speculation_outcomes) X(speculation_timeouts) X(speculation_failures)
/* Those of the reconciliation worlds. */
#define WORLD_RECONCILE_COUNTS(X) \
	X(lost_positions) X(restores) X(promotions) X(unseen_edits) \
	X(unseen_truncates) X(swaps) X(cluster_restores) X(tails) \
	X(takeovers) X(probes) X(cascades) X(checksums) \
	X(verified_rows) X(repaired_rows)
/* Those of the directed scenarios: how often a promise was checked. */
#define WORLD_PROMISE_COUNTS(X) X(promises)
/* Those of the scenario `switched`. */
#define WORLD_MODE_COUNTS(X) \
	X(cut_overs) X(ways_back) X(late_switches) X(dry_runs) X(old_job_runs)
/* Those of --promise flags. */
#define WORLD_FLAG_COUNTS(X) \
	X(flag_switches) X(flag_catch_ups) X(flag_switch_failovers) \
	X(flag_catch_up_failovers) X(flag_job_writes) X(flag_partial_writes) \
	X(flag_truncates) X(flag_replays)
/* Those of the migration worlds. */
#define WORLD_MIGRATION_COUNTS(X) \
	X(partial_updates) X(key_changes) X(segments) X(events) \
	X(table_rejections) X(columns_added) X(columns_dropped) \
	X(columns_renamed) X(columns_readded) X(columns_evolved) \
	X(table_versions) X(purges)
/* Those of the ingredients `constraints` and `joins`. */
#define WORLD_MIRROR_COUNTS(X) X(constraints_built) X(tables_joined)
/* Those of --ask. */
#define WORLD_ASK_COUNTS(X) X(named_winners) X(merged_sides) X(double_gaps)
/* Those of --quota. */
#define WORLD_QUOTA_COUNTS(X) X(tight_logs) X(tight_states) X(paced_loads)
/* Too rare for --covered. */
#define WORLD_RARE_COUNTS(X) X(manual_repairs)
/* clang-format on */

struct counts {
#define COUNT(name) uint64_t name;
	WORLD_COUNTS(COUNT)
	WORLD_API_COUNTS(COUNT)
	WORLD_BREAKER_COUNTS(COUNT)
	WORLD_SPECULATION_COUNTS(COUNT)
	WORLD_ASK_COUNTS(COUNT)
	COUNT(skips)
	COUNT(forwarded)
	WORLD_RECONCILE_COUNTS(COUNT)
	WORLD_PROMISE_COUNTS(COUNT)
	WORLD_FLAG_COUNTS(COUNT)
	WORLD_MODE_COUNTS(COUNT)
	WORLD_MIGRATION_COUNTS(COUNT)
	WORLD_MIRROR_COUNTS(COUNT)
	WORLD_QUOTA_COUNTS(COUNT)
	WORLD_RARE_COUNTS(COUNT)
	COUNT(resynchronizations) /* in a migration world, each is a violation
				   */
#undef COUNT
};

/* -- databases ------------------------------------------------------------- */
struct op {
	enum change_op op;
	uint32_t table_id;
	struct bytes key, values; /* encoded, in the world's arena */
};
struct commit {
	int64_t stamp_us;
	uint32_t echo_task; /* 0: a local one */
	uint64_t echo_index;
	struct bytes mark; /* with the echo: proto/omitted.h */
	struct op *ops;
	size_t n;
};
struct checkpoint {
	uint32_t task_id;
	uint64_t epoch, applied;
};
struct database {
	uint32_t id;
	struct map *tables[WORLD_TABLES + 1]; /* key -> values */
	struct map *written; /* task, index, ordinal: what was ever applied */
	struct commit *stream;
	size_t n, cap;
	uint64_t slot_epoch, boot;
	size_t lost; /* what the stream has up to here cannot be read any more
		      */
	int64_t down_until_us;
	struct checkpoint checkpoints[WORLD_RUNNERS];
	size_t n_checkpoints;
	bool is_poisoned;
};

/* -- nodes ----------------------------------------------------------------- */
struct world;
struct member;
struct api;
struct scenario;
struct migration;
/* What breaker.c has seen of one run of an apply task. */
struct breaker_watch {
	int64_t ahead_us; /* of its clock, by slow writes */
	int64_t not_before_us;
	uint32_t n_failed; /* connections, in a row */
	uint32_t n_slow;   /* times `slow` that the last write lasted */
	bool is_connected;
};
/* And of the events of one sync. */
struct breaker_events {
	bool is_open[WORLD_DBS + 1];
	uint64_t n_events, n_received, received_index;
};
/* What speculation.c knows of an apply task. */
struct speculation_watch {
	struct task_entry entry; /* that it was shown last */
	bool is_waiting;         /* for the next one */
	bool is_open;            /* the target has these rows, since then */
	struct apply_group group;
	int64_t begun_us;
};
struct runner {
	struct world *w;
	struct member *m;
	bool is_used;
	uint64_t instance;
	uint64_t paused; /* mask of tables; when it began */
	uint64_t revision_at;
	struct task_spec spec;
	struct catalog *catalog;
	struct connector_secrets secrets; /* carries the runner */
	struct capture *capture;
	struct apply *apply;
	enum task_state state, reported;
	struct err problem;
	int64_t due_us, hint_us;
	int64_t cargo_us; /* its last piece is in the log */
	uint64_t hinted;
	struct history_log history;
	struct breaker_watch breaker;
	struct speculation_watch speculation;
	/* Of the reconciliation worlds: no step before busy_until_us; the last
	 * poll would have waited for blocked_us. */
	int64_t busy_until_us, blocked_us, report_us;
};
struct member {
	struct world *w;
	uint64_t id, boot;
	struct control control;
	struct map *map;
	struct kv stored, kv; /* the map, and the same through the key hasher */
	struct key_hasher key_hasher;
	struct connector_node node;
	uint64_t applied, revision_at; /* entries */
	bool is_up;
	int64_t down_until_us, frozen_until_us, cut_until_us;
	int64_t entry_due_us, last_assigned_us;
	bool has_news;
	struct runner runners[WORLD_RUNNERS];
};

/* -- the log --------------------------------------------------------------- */
struct entry {
	struct blob *payload; /* with the proposal id */
	struct command_view view;
	struct blob *outcome; /* as the first node decided */
	bool is_decided, is_refused;
	int64_t at_us;
	uint64_t term; /* of its proposal */
};
struct proposal {
	struct blob *command;
	uint64_t node_id, boot, instance, ticket;
	int64_t commit_us; /* INT64_MAX: never, or done */
	int64_t fate_us;
	struct task_fate fate;
	bool has_fate;
	uint64_t term;           /* no other proposal has it */
	struct task_entry batch; /* with --speculate, if it is one */
};

/* The state that a restored cluster starts from. */
struct origin {
	struct map *map; /* NULL: the cluster is the first one */
	uint64_t index, revision_at;
};

struct world {
	struct rng rng;
	uint64_t seed;
	struct rules_off off;
	bool is_traced, is_calm;
	/* Changes get lost to the capture (gaps, paused tables): no deletes
	 * then, for a load does not tell of them, and no exact journal. */
	bool is_lossy;
	uint64_t gap_index; /* the next entry when that first happened, or 0 */
	/* Rows are so large that all values but the key stand apart. */
	bool has_cargo;
	/* The third side is no database: api.h. */
	bool has_api;
	/* At some time the key hasher is drawn, and moves two records an entry.
	 */
	bool has_key_hasher;
	bool is_graph;    /* graph.c */
	bool has_breaker; /* breaker.h */
	bool skips;       /* bidirectional sides reach the backlog limit */
	bool has_quotas;  /* quota.h */
	bool asks;        /* reconcile/decision.h */
	bool speculates;  /* speculation.h */
	struct breaker_events breakers[SYNC_BANK + 1];
	struct api *api;
	struct scenario *scenario;   /* reconcile/scenario.h; or NULL */
	struct migration *migration; /* migration/migration.h; or NULL */
	const char *scratch;         /* as task_spec.scratch */
	struct origin origin;
	/* Each proposal that fails makes a capture begin anew: where few do, it
	 * gets much further. */
	bool has_good_log;
	double pace; /* the chance of a side to be written in a millisecond */
	int64_t now_us;
	struct arena arena;
	struct database dbs[WORLD_DBS_MAX + 1];
	struct member members[WORLD_NODES + 1];
	struct entry *log; /* from 1 */
	size_t n_log, cap_log;
	struct proposal *proposals;
	size_t n_proposals, cap_proposals;
	uint64_t leader, next_instance, next_uid, next_term;
	int64_t leader_change_us, plan_us;
	struct map *saw; /* uid -> the uid that its writer saw */
	struct counts counts;
	uint64_t n_excused[EXCUSE__N];
	bool is_bad;
	char why[WORLD_WHY];
};

void world_run(struct world *w);
void graph_run(struct world *w);
void world_end_faults(struct world *w);
/* For a mode with databases of its own: the nodes, without a definition. */
void world_init(struct world *w);
/* Time jumps to the next event, at most to until_us. */
void world_advance(struct world *w, int64_t until_us);
static inline bool world_skips_time(const struct world *w)
{
	return w->scenario || w->migration;
}
/* The leader, or any node while there is none. */
static inline const struct member *world_leader(const struct world *w)
{
	return &w->members[w->leader ? w->leader : 1];
}
void world_wake_capture(struct world *w, uint32_t connection_id);
void world_hurt_node(struct world *w);
void world_free(struct world *w);
__attribute__((format(printf, 2, 3))) void world_bad(struct world *w,
						     const char *fmt, ...);
__attribute__((format(printf, 2, 3))) void world_trace(struct world *w,
						       const char *fmt, ...);
bool world_chance(struct world *w, double p);
static inline int64_t world_wall(const struct world *w)
{
	return w->now_us + (int64_t)1700000000 * 1000000;
}

/* A revision that declares the two-way tables anew, under ids of their own:
 * WORLD_TABLES more each time. */
void world_declare(struct world *w, uint32_t base_revision,
		   uint32_t generation);
static inline uint32_t world_physical(uint32_t table_id)
{
	return (table_id - 1) % WORLD_TABLES + 1;
}
static inline uint32_t world_sync(uint32_t table_id)
{
	return world_physical(table_id) < TABLE_BANK ? SYNC_PAIR : SYNC_BANK;
}

/* database.c */
struct image {
	uint64_t uid, saw;
	int64_t amount;
};
enum { IMAGE_BYTES = 24 };
/* As the value of a column, which lends from raw. */
struct value database_value(const struct image *i, uint8_t raw[IMAGE_BYTES]);
bool database_value_image(const struct value *v, struct image *out);
/* What somebody writes who saw that uid. */
struct image database_next_image(struct world *w, uint64_t saw);
void database_init(struct world *w, uint32_t id);
void database_free(struct database *d);
struct bytes database_key(struct world *w, int64_t key);
struct bytes database_values(struct world *w, int64_t key,
			     const struct image *i);
/* Also where the values only name it. */
bool database_image(struct bytes values, struct image *out);
void database_cargo(const struct cargo_item *item);
bool database_get(const struct database *d, uint32_t table_id, struct bytes key,
		  struct image *out);
/* Ops are the world's; they are written and appended to the stream. */
void database_commit(struct world *w, struct database *d,
		     const struct commit *c);
struct op *database_ops(struct world *w, size_t n);
/* The users of one millisecond. */
void database_users(struct world *w);
void database_first_rows(struct world *w);

/* people.c */
void people_resolve(struct world *w);
void people_revise(struct world *w);
/* Proposes skipping the backlog of a side, or of its held tables. */
void people_skip(struct world *w);
/* Some of the dead letters. */
void people_replay(struct world *w);
/* Take back what was paused, drained and parked. */
void people_mend(struct world *w);
void people_pause(struct world *w, uint32_t sync_id, uint32_t table_id,
		  bool is_paused);
void people_drain(struct world *w, uint64_t id, bool is_drained);

/* connector.c */
extern const struct connector connector_sim;

/* log.c */
int log_propose(struct runner *r, struct blob *command, uint64_t ticket);
/* A large value of a task, in pieces. */
int log_bring(struct runner *r, const struct cargo_item *item);
/* By nobody in particular: an operator, a leader. */
void log_command(struct world *w, const Synod__Command__Command *c);
void log_body(struct world *w, const ProtobufCMessage *body);
void log_revision(struct world *w, uint32_t base_revision,
		  const Synod__Definition__Definition *d);
/* For delivery_begin: what a decided entry sends to this connection. */
struct delivery_source log_deliveries(const struct entry *e,
				      uint32_t connection_id);
/* Drops all proposals. Returns the index at which a new cluster starts. */
uint64_t log_abandon(struct world *w);
void log_turn(struct world *w);
void log_free(struct world *w);

/* member.c */
void member_init(struct world *w, uint64_t id);
void member_free(struct member *m);
void member_turn(struct member *m);
void member_crash(struct member *m, int64_t for_us);
/* It has lost its state, and starts from the world's origin. */
void member_wipe(struct member *m);
struct map *member_copy_map(const struct map *map);
bool member_is_awake(const struct member *m);

/* runner.c */
void runner_follow(struct member *m);
void runner_step(struct runner *r);
void runner_stop(struct runner *r);
/* Entries up to here can no longer be read. */
uint64_t runner_floor(const struct runner *r);

/* judge.c */
bool judge_is_quiet(struct world *w);
void judge_bank(struct world *w, const struct database *d);
/* From now on, changes may be missing from the log. */
void judge_note_gap(struct world *w);
void judge_end(struct world *w);
const char *judge_open(struct world *w);

#endif
