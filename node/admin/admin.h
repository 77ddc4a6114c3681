/* Admin: requests of synodctl and synod-bench, taken from the door and answered
 * exactly once. What is not known at once waits in struct admin: an append for
 * the fates of its values, a tail or a look at the events for something new, a
 * transfer for its end.
 *
 * Loop thread. Answers to tails are packed on the reader's thread. */
#ifndef NODE_ADMIN_ADMIN_H
#define NODE_ADMIN_ADMIN_H

#include <stdint.h>

#include "base/arena.h"
#include "cluster/wire/door.h"
#include "node/admin/backup/backup.h"
#include "node/admin/comparison.h"
#include "node/admin/request.h"
#include "node/run/running.h"
#include "proto/admin.pb-c.h"
#include "proto/command.pb-c.h"
#include "proto/limits.h"

/* Requests that wait. The door holds back what is beyond its own limit; on its
 * two sockets together that is twice as many. */
enum { ADMIN_APPENDS = 2 * LIMIT_DOOR_REQUESTS };

struct append_fate {
	int32_t code;
	uint64_t index;
};

/* An append: its place in the table and the number of a value are the tag of
 * the value's proposal. */
struct append_call {
	struct door_request *request; /* NULL once answered */
	bool is_used;
	uint32_t life; /* makes tags of earlier uses of the place differ */
	size_t n, n_left;
	int64_t deadline_us;
	struct append_fate *fates;
	size_t fates_cap;
};

/* Waits until index can be shown or the deadline passes. */
struct waiting_call {
	struct waiting_call *next;
	struct door_request *request;
	uint64_t from_index; /* first wanted; events: behind this one */
	uint32_t count;
	bool with_values, with_rows, is_events;
	int64_t deadline_us;
};

/* What only the node as a whole can do for a request. */
struct admin_ports {
	void *node;
	void (*read_members)(void *node); /* anew, from the state */
	void (*read_gauges)(void *node);
	/* Answers with a token of the page; takes the request. */
	void (*give_token)(void *node, struct door_request *request);
	/* Likewise, with the history of a sync. */
	void (*give_stats)(void *node, struct door_request *request,
			   const Synod__Admin__SyncStatsRequest *asked);
};

/* What the files of this room share. */
/* Conflicts by the place of their sync in a revision. The journal is too long
 * to be read for each request, so only new entries are. */
struct conflict_counts {
	uint32_t revision;
	uint64_t last_id;
	uint64_t first_open_id, n_open;
	struct {
		uint64_t n, n_open;
	} * syncs;
};

struct admin {
	struct ground *ground;
	struct running *run;
	struct admin_ports ports;
	struct comparisons comparisons;
	struct conflict_counts conflict_counts;
	struct log_scans *scans;   /* log_scan.h; NULL until the first one */
	struct alerter *alerter;   /* alerter.h; NULL unless it has work */
	struct pressure *pressure; /* quota_pressure.h; likewise */
	struct backup *backup;     /* NULL: none is being made */
	struct append_call appends[ADMIN_APPENDS];
	struct waiting_call *waiting;
	struct door_request *transfer; /* one at a time */
	/* Of a transfer that a follower has forwarded; term 0: it was not. */
	struct {
		uint64_t term, from, to;
		int64_t until_us;
	} forwarded;
	struct arena arena; /* of the request that is being read */
	uint8_t *scratch;   /* a command that is being packed */
	size_t scratch_cap;
	struct door *door;
	struct audit_log *audit_log; /* NULL once it is closed */
	enum node_roles roles;       /* admin.roles, as last reloaded */
	int64_t look_us;             /* for deadlines: not before */
	int64_t holds_due_us;        /* see wait_turn() */
	struct err inventory_note;   /* see admin_take_inventory */
};

void admin_open(struct admin *a, struct running *run, struct admin_ports ports);
/* Drops what waits: the door is closing. Comparisons and jobs still run, and
 * may use the context. */
void admin_close(struct admin *admin);

/* Takes the request. */
void admin_request(struct admin *admin, struct door_request *request);
/* Something may be new, or time has passed. */
void admin_turn(struct admin *admin);

/* -- between the files of the admin ---------------------------------------- */
/* Answer with the body of a Response: a StatusResponse, and so on. Takes the
 * request. */
void admin_reply(struct door_request *request, const ProtobufCMessage *body);
/* The same for a change that stands in the log at index; 0: none does. */
void admin_reply_at(struct door_request *request, uint64_t index,
		    const ProtobufCMessage *body);
/* The same with a DoneResponse that has nothing but a text. */
void admin_reply_done(struct door_request *request, uint64_t index,
		      const char *text);
/* The frame of such an answer. Any thread. */
struct blob *admin_seal(const ProtobufCMessage *body);
/* The same with a frame that is packed already; takes it, too. */
void admin_reply_packed(struct door_request *request, struct blob *frame);
/* Answer that it failed. hint may be NULL. */
void admin_refuse(struct door_request *request, int code, const char *text,
		  const char *hint);
/* Likewise, with ERR_NOTFOUND: "sync 'shop' does not exist". */
void admin_refuse_unknown(struct door_request *request, const char *noun,
			  const char *name, const char *hint);
/* Likewise, because this node is not ready: the client asks another one. */
void admin_decline(struct door_request *request, int code, const char *text,
		   const char *hint);

/* n messages of that type, each as its init leaves it, for a list of an answer.
 * The caller frees the list, and they go with it. */
void *admin_messages(const ProtobufCMessageDescriptor *type, size_t n);
/* A copy that lives on its own, until protobuf_c_message_free_unpacked. */
void *admin_copy_message(const ProtobufCMessage *m);

/* Takes a request that the audit log has held back. */
void admin_carry_out(struct admin *admin, struct door_request *request);

/* -- access.c: who may do what -----------------------------------------------
 */
/* False: it was refused. Else its field `author`, if it has one, has become the
 * name of the caller, and lives as long as the request. */
bool admin_allows(struct admin *admin, struct door_request *request,
		  const Synod__Admin__Request *asked);
/* The role that he has now; none once his certificate is revoked or has ended.
 */
enum role admin_role_of(struct admin *admin, const struct caller *c);
/* That name for a command that may say it only from LEVEL_AUDIT on. */
char *admin_author(const struct admin *admin, struct door_request *request);
/* For a job that asks a database, on its worker; k and cluster are borrowed. */
struct connector_target admin_target(struct admin *admin,
				     const Synod__Definition__Connection *k,
				     const char *cluster);
/* Of a sync of the view, as proto/flow.h has it. UINT64_MAX: not known. Also
 * gives the rate of its applied changes. */
uint64_t admin_sync_lag_us(struct admin *admin, struct view *view,
			   const Synod__Definition__Sync *sync,
			   double *per_second);

/* -- lookup.c: what a request names ----------------------------------- */

/* NULL: there is none of this name, and the request was refused. */
const Synod__Definition__Sync *admin_find_sync(struct admin *admin,
					       struct door_request *request,
					       const char *name);
const Synod__Definition__Connection *
admin_find_connection(struct admin *admin, struct door_request *request,
		      const char *name);
/* The name may omit the schema and differ in case. */
bool admin_is_table_called(const char *is, const char *name);
/* The one sync that has a table of this name, as admin_find_table takes it. */
const Synod__Definition__Sync *admin_find_sync_of(struct admin *admin,
						  struct door_request *request,
						  const char *table);
/* As a definition may call it, too: without its schema, if one table alone is
 * called so. */
const Synod__Definition__Table *
admin_find_table(const Synod__Definition__Sync *sync,
		 struct door_request *request, const char *name);
/* NULL: there is none; nothing is refused. */
struct cluster_member *admin_member_named(struct admin *admin,
					  const char *name);

/* -- propose.c ------------------------------------------------------- */
/* Propose the body of a Command: a Pause, and so on. As submissions_propose. */
int admin_propose(struct admin *admin, const ProtobufCMessage *body,
		  struct submission submission, struct err *e);
/* Within the done of a submission that failed: why. */
const char *admin_why(const struct admin *admin, int code);
/* Propose and answer "done" with that text; takes the request. hint: a literal,
 * for a refusal. */
void admin_do(struct admin *admin, struct door_request *request,
	      const ProtobufCMessage *body, const char *text, const char *hint);

/* -- backup_inventory.c ---------------------------------------------------- */
/* Puts into the state which rows the two-way tables have, for a backup; that
 * takes about LIMIT_INVENTORY_MS at most. done is called with code 0, perhaps
 * within this call, and not when the node stops while the tables are read.
 * Within done, a inventory_note with a code says what the state lacks, and why.
 */
void admin_take_inventory(struct admin *admin, struct submission submission);

/* -- requests that wait ---------------------------------------------------- */
/* append.c */
void admin_fate(struct admin *admin, uint64_t tag, int code, uint64_t index);
void admin_append_turn(struct admin *admin, int64_t now_us);

/* tail.c */
void admin_read_turn(struct admin *admin, int64_t now_us);

/* wait.c: on the leader, ends the sync holds whose lease has run out. */
void wait_turn(struct admin *admin, int64_t now_us);

/* leader_transfer.c */
void admin_transfer_turn(struct admin *admin, int64_t now_us);
void admin_transferred(struct admin *admin, int code);

#endif
