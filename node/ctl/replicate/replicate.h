/* synodctl replicate: from two URLs to a running sync. It runs an ordinary node
 * as a child process, and sends it the requests of the other commands. It calls
 * connectors itself to check, set up and clean up the two databases, to create
 * the target's schema, and to copy the tables that cannot be streamed.
 *
 * The process may die at any point, so every step is safe to repeat. Functions
 * that return an int return 0, or the exit code with the failure set. Strings
 * live in the arena. One thread. */
#ifndef NODE_CTL_REPLICATE_REPLICATE_H
#define NODE_CTL_REPLICATE_REPLICATE_H

#include "connectors/common/schema/translate.h"
#include "connectors/common/schema/writer.h"
#include "connectors/interface/sql_client.h"
#include "node/ctl/config_plan.h"
#include "node/define/common/db_url.h"

#define REPLICATE_SYNC "replica"
#define REPLICATE_RETRY_HINT                    \
	"fix that, and run the command again; " \
	"without --once, the node stays up for other commands"
#define REPLICATE_STOPPED                                                    \
	"Stopped. The same command resumes. To end for good, add --remove: " \
	"until then, the source may retain changes."

/* The places of the command's flags in ctl_options.own. */
enum {
	REPLICATE_CAST,
	REPLICATE_NO_CODE,
	REPLICATE_FULL,
	REPLICATE_WORKERS,
	REPLICATE_RATE
};

/* How often progress is printed if the output is not a terminal. */
enum { REPLICATE_LINE_MS = 2000 };

enum { REPLICATE_SOURCE, REPLICATE_TARGET, REPLICATE_SIDES };

struct replicate_side {
	const char *name; /* of its connection and its secret */
	struct db_url url;
	const char *password; /* NULL: none */
	const char *address;  /* the URL without credentials and parameters */
	/* HOST:PORT for the node's `outbound.allow`, which `node` has too. */
	struct name_list allowed;
	struct connector_node node;
	struct connector_secrets secrets;
	struct connector_target target;
	struct ddl_writer writer;
};

/* The state file stores these numbers. */
enum replicate_phase {
	REPLICATE_PLANNING, /* no database was changed */
	REPLICATE_STARTED,  /* setup SQL was run or printed */
	REPLICATE_REMOVING, /* the sync is being removed */
	REPLICATE_CLEANING  /* it is gone, and the node is no longer needed */
};

struct replicate {
	struct ctl *c;
	struct arena arena;
	struct replicate_side sides[REPLICATE_SIDES];
	/* The selected tables: canonical names in the source, and the same
	 * tables' plain names in the target. */
	struct name_list tables, target_tables;
	/* Those of them that the sync cannot stream, with the reasons, and
	 * those of these that the definition has to exclude by name. */
	struct name_list unstreamed, unstreamed_reasons, excluded;
	/* Those that the latest plan leaves out only until the setup SQL has
	 * run. In a database they would not exist yet, and so fail the plan. */
	struct name_list repairable;
	/* For each line of the definition: the table of its entry, or "". */
	struct name_list definition_lines;
	/* Tables that only show other tables' rows, and are never copied. */
	struct name_list proxy_tables;
	/* The labels of objects whose definer the target lacks. */
	struct name_list redefined;
	struct name_list unequal;        /* see replicate_compare_again */
	struct name_list special_tables; /* see table_copy_list_special */
	const char *created_file;        /* a new SQLite target, or NULL */
	const char *dir;                 /* absolute */
	int dir_fd; /* locked; -1: the directory is not ours */
	const char *endpoint;
	char cluster_id[33];
	enum replicate_phase phase;
	json_t *state;
	bool has_sync;
	bool is_replica_mode;  /* the definition gets `apply_mode: replica` */
	bool is_interrupted;   /* an earlier run has begun the removal */
	bool can_ask;          /* the cluster knows `recovery: ask` */
	bool is_node_shared;   /* it has peers, or another process started it */
	bool is_progress_open; /* the terminal's last line will be redrawn */
	int64_t progress_due_us;
	uint64_t n_loaded; /* rows of the initial load, as far as it was seen */
};

#define REPLICATE_TEXT(r, ...) schema_text(&(r)->arena, __VA_ARGS__)

/* -- database.c: the two databases ----------------------------------------- */
/* Also erases passwords from the process's arguments and environment. */
int replicate_read_urls(struct replicate *r);
/* Stores the passwords and keys of both sides as secrets of the cluster. */
int replicate_store_secrets(struct replicate *r);
int replicate_check_logins(struct replicate *r);
/* What would keep the service or another host from logging in, as a new array
 * of texts. `synodctl init --from` reads it from the state file. */
json_t *replicate_move_warnings(struct replicate *r);
/* Runs statements in one session. Each gets its own result. */
void replicate_run_sql(struct replicate *r, const struct replicate_side *side,
		       struct connector_statement *list, size_t n);
/* The caller closes the session. */
int replicate_connect(struct replicate *r, const struct replicate_side *side,
		      struct sql_client *out);

/* -- schemas.c: the two catalogs ------------------------------------------- */
/* Reads both, and pairs the selected tables and their columns by name. A table
 * that the target lacks is paired with the name that it will get. */
int replicate_read_schemas(struct replicate *r, struct schema_query query,
			   struct schema_translation *out);

/* -- definition.c: the selected tables as a definition --------------------- */
int replicate_select_tables(struct replicate *r);
/* Does --tables name the tables to take, and not only those to exclude? */
bool replicate_names_tables(struct replicate *r);
/* Does --tables select this table, which the connector need not list? */
bool replicate_is_selected(struct replicate *r, const char *table);
/* Of these selected tables, except those that the command has begun to copy. */
int replicate_check_target_empty(struct replicate *r, struct name_list tables);
char *replicate_definition(struct replicate *r);
/* Puts --workers and --rate, where given, into the active definition. */
int replicate_update_limits(struct replicate *r);
/* Does the definition name the table, instead of leaving it to a pattern? */
bool replicate_has_entry(struct replicate *r, const char *table);
/* The table whose entry has this line of the definition; or NULL. */
const char *replicate_table_at(const struct replicate *r, size_t line);

/* -- unstreamed.c: tables that are copied at the cutover ------------------- */
void replicate_leave_out(struct replicate *r, const char *table,
			 const char *why);
/* Leaves out the tables that the plan has left out or refused. True: the
 * definition has changed. */
bool replicate_leave_out_unfit(struct replicate *r,
			       const Synod__Admin__DefineResponse *plan);
/* The selected table with this name in either database; or NULL. */
const char *replicate_find_table(struct replicate *r, const char *name);
/* The selected tables that have NULL in their primary key, for a new one-way
 * sync within SQLite. Between products, the choice of types finds them. */
int replicate_list_null_keys(struct replicate *r, struct name_list *out);
void replicate_show_unstreamed(struct replicate *r);

/* -- state.c: the data directory ------------------------------------------- */
int replicate_open_state(struct replicate *r);
/* Once the sync exists, --tables and --bidirectional must not change. */
int replicate_check_flags(struct replicate *r);
int replicate_save_state(struct replicate *r, enum replicate_phase phase);
/* A member of the state that is a JSON object. It is added if it is missing. */
json_t *replicate_state_object(struct replicate *r, const char *key);
int replicate_delete_state(struct replicate *r);
/* Replaces a file in the directory atomically and durably. */
int replicate_write_file(struct replicate *r, const char *name,
			 const char *text);

/* -- process.c: the node --------------------------------------------------- */
/* From now on, SIGINT and SIGTERM stop the node and end the process. */
void replicate_trap_signals(void);
/* While deferred, they decline a question or make replicate_sleep true. */
void replicate_defer_signals(bool is_deferred);
bool replicate_sleep(int64_t ms);
/* The tarball has its own authentication plugins for MySQL. */
void replicate_use_bundled_plugins(struct replicate *r);
int replicate_start_node(struct replicate *r);
/* Fails if the child process has exited. */
int replicate_check_node(struct replicate *r);
void replicate_stop_node(void);

/* -- setup.c: plan, setup SQL, apply --------------------------------------- */
int replicate_set_up(struct replicate *r);
/* May the command run the repair of this finding? Otherwise a person must. */
bool replicate_can_repair(const struct replicate *r,
			  const Synod__Admin__DefineChange *d);
/* Does the command run the repair of this finding? */
bool replicate_is_setup_step(const struct replicate *r,
			     const Synod__Admin__DefineChange *d);

/* -- report.c: text on standard error -------------------------------------- */
__attribute__((format(printf, 2, 3))) void replicate_say(struct replicate *r,
							 const char *fmt, ...);
/* A line that is redrawn on a terminal, and otherwise printed occasionally. */
void replicate_show_progress(struct replicate *r, const char *text,
			     int64_t interval_ms);
void replicate_end_progress(struct replicate *r);
/* Measures the rate of one phase. It starts as zero. */
struct phase_meter {
	int64_t begun_us;
	uint64_t n_first, n_last;
};
struct phase_state {
	const char *name;
	uint64_t n_done, n_all;
	bool has_rows; /* it counts rows, and n_all is an estimate */
};
/* Shows how much is done, and the time left. */
void replicate_show_phase(struct replicate *r, struct phase_meter *m,
			  struct phase_state s);
void replicate_show_plan(struct replicate *r, size_t n_created);
void replicate_show_findings(struct replicate *r,
			     const Synod__Admin__DefineResponse *plan);
/* Lists the repairs of these findings. */
void replicate_show_setup(struct replicate *r,
			  const Synod__Admin__DefineResponse *steps);
/* "a, b, c and 7 more" */
const char *replicate_list(struct replicate *r, struct name_list names);

/* -- progress.c ------------------------------------------------------------ */
/* Waits for the initial load, the backlog and the index builds. */
int replicate_catch_up(struct replicate *r);
/* Reports lag and problems until a signal arrives. */
int replicate_stream(struct replicate *r);

/* -- verify.c -------------------------------------------------------------- */
/* Differences are reported, but are no failure. */
int replicate_verify(struct replicate *r);
/* Waits until the source is quiet, copies the unstreamed tables, and checks
 * that all rows are equal. */
int replicate_cut_over(struct replicate *r);
/* After an interrupted cutover, which no longer captures changes: compares all
 * rows without the node. Differences are no failure, and go to r->unequal. */
int replicate_compare_again(struct replicate *r);

/* -- finish.c: the rest of the target's schema ----------------------------- */
/* Adds what had to wait for the load, and the mirror does not add. */
int replicate_complete_schema(struct replicate *r);
/* Builds the missing indexes, so that they cost no downtime. With --once, it
 * names the remaining steps that read a large table. */
int replicate_prepare_cutover(struct replicate *r);
/* Gathers the statistics of the tables that lack them. */
void replicate_analyze(struct replicate *r);
/* Once no more rows arrive: adds the remaining objects, advances the counters,
 * and reports what the target lacks. *unready is the number of missing objects
 * that are essential. */
int replicate_finish(struct replicate *r, size_t *unready);

/* -- membership.c: PostgreSQL roles ---------------------------------------- */
/* Does a setup step grant the role that this finding asks for? */
bool replicate_grants_membership(struct replicate *r,
				 const Synod__Admin__DefineResponse *plan,
				 const Synod__Admin__DefineChange *d);
/* Adds to the state the new memberships that this SQL is about to grant. */
void replicate_record_memberships(struct replicate *r,
				  const struct replicate_side *side,
				  const char *sql);
/* Warns about each one that has to stay. */
void replicate_revoke_memberships(struct replicate *r,
				  const struct replicate_side *side);

/* -- remove.c -------------------------------------------------------------- */
/* Adds to the state what is needed to undo this setup step. */
void replicate_record_undo(struct replicate *r,
			   const struct replicate_side *side,
			   const Synod__Admin__DefineChange *step);
/* Has the setup given this table of the source REPLICA IDENTITY FULL? */
bool replicate_has_changed_identity(const struct replicate *r,
				    const char *table);
/* Removes the sync, its objects in both databases, and the data directory.
 * After a cutover, it also finishes the target. */
int replicate_remove(struct replicate *r);

#endif
