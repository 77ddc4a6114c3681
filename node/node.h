/* The daemon as a whole. Its rooms stand on each other, and each sees only its
 * own context and those below it:
 *
 *   loop/    struct node     what keeps it a member: start, leading, stop, the
 *                            replica's ports, retention, HTTP, signals
 *   page/    struct page     the page: synodctl for browsers
 *   admin/   struct admin    requests of synodctl and synod-bench
 *   run/     struct running  tasks: who owns which, their threads, and what
 *                            follows from the databases by itself
 *   ground/  struct ground   node file, clock, stores, members, metrics
 *
 * node.c opens and closes all of it in order, and makes the turn. No room
 * below loop/ includes this file. Everything here belongs to the loop thread
 * unless it says otherwise. */
#ifndef NODE_NODE_H
#define NODE_NODE_H

#include "cluster/store/dir.h"
#include "cluster/store/hard_state.h"
#include "node/admin/admin.h"
#include "node/console/console.h"
#include "node/httpd/https.h"
#include "node/loop/encryption_keys.h"
#include "node/loop/gauges.h"
#include "node/loop/http.h"
#include "node/loop/loop.h"
#include "node/loop/peers.h"
#include "node/loop/port_snapshot.h"
#include "node/loop/resource_monitor.h"
#include "node/loop/state_retention.h"
#include "node/loop/webhook_ingest.h"

/* Completion of what start.c gave to the log; Raft counts its own from 1. */
#define NODE_TICKET_START UINT64_MAX
/* Likewise: entries that were put in front of the log. */
#define NODE_TICKET_FRONT (UINT64_MAX - 1)

enum { NODE_HOUSEKEEPING_US = 100 * 1000 };

struct lead {
	uint64_t last_leader_id;
	bool is_cluster_proposed;
	uint32_t level_proposed;   /* 0: none */
	int64_t retry_us;          /* a proposal failed: not before */
	int64_t tidy_us;           /* the last Tidy was proposed; 0: none */
	unsigned long n_tidied;    /* as many had been decided then */
	uint64_t inherited_index;  /* committed when it began; 0: not looked */
	uint64_t membership_index; /* of the membership that was last looked at
				    */
	int64_t step_us; /* the next look at the membership: not before */
	enum membership_step_kind step_kind; /* the last one, for the log */
	bool is_settling; /* the membership is proposed as settled */
};

struct node {
	struct ground ground;
	struct running run;
	struct admin admin;

	struct loop loop;
	struct store_dir *dir;
	struct hard_state *hard;
	struct door *door;
	struct images images;
	struct sealing *sealing;
	struct rotation *rotation;
	struct purger *purger;
	struct lead lead;
	struct http *http; /* NULL: off */
	struct hooks *hooks;
	struct console *page; /* NULL: off */
	struct supply supply;

	struct blob *first_entry; /* borrowed by the log while NODE_STARTING */
	bool is_founder;
	bool has_heard_cluster; /* a peer has told an id */
	bool has_two_clusters;  /* peers tell different ones; it was said */
	int64_t listening_us;   /* since when others can knock */
	uint64_t state_wanted;  /* given to the state */
	uint64_t disk_wanted, disk_done; /* requests given and completed */
	int64_t disk_moved_us;           /* when the last one completed */
	uint64_t staged_ticket;          /* of log_stage; 0: none */
	uint64_t state_given;            /* of which the state has been told */
	struct stand_in *stand_in;       /* runs the loop during a slow write */
	uint8_t *read_buf;               /* lent by loop/port_disk.c */
	size_t read_cap;

	int signal; /* the one that asked to stop, 0: none */
	int64_t drain_until_us, leave_until_us;
	int64_t leave_from_us; /* of a deferred shutdown; 0: there is none */
	bool has_drained;
	bool is_handing_over;
	int64_t busy_us;     /* when it last had more to do than heartbeats */
	uint64_t busy_index; /* the end of the log at that time */
	int64_t housekeeping_us, retention_us; /* not before */
	struct state_retention state_retention;
	int64_t source_held_us; /* when a source last waited for space */
	int64_t watchdog_us, watchdog_next_us; /* 0: no watchdog */
	bool has_config, has_mailbox;
	bool is_closing; /* node_close has begun */
};

/* -- node.c ---------------------------------------------------------------- */
/* config_path is "" without a file. Half open on failure: node_close anyway. */
int node_open(struct node *n, const char *config_path, struct err *e);
/* Until it stops. Returns the exit code. */
int node_run(struct node *n);
void node_close(struct node *n);

/* -- node_notes.c ---------------------------------------------------------- */
/* Take everything that waits. False: there was nothing. */
bool node_take_notes(struct node *n);
/* The loop has ended: give back what nobody will look at. */
void node_drop_note(struct note *note);

/* -- loop/start.c ---------------------------------------------------------- */
/* A node without a log: found the cluster, join it, or wait for more members.
 */
void start_consider(struct node *n);
/* The log is durable as it begins: with entry 1, or empty. */
void start_written(struct node *n);
/* Open and run the replica on what the disk holds. */
int start_replica(struct node *n, struct err *e);

/* -- loop/lead.c ----------------------------------------------------------- */
/* State, term or leader changed; view is fresh. */
void lead_changed(struct node *n, const struct replica_view *before);
void lead_peer_up(struct node *n, uint64_t peer);
void lead_peer_down(struct node *n, uint64_t peer);
void lead_propose(struct node *n);
/* While rows of the ledger are due and we lead. Gives when to come again. */
int64_t lead_tidy(struct node *n);
void lead_fate(struct node *n, uint64_t tag, int code);

/* -- loop/lead_membership.c
 * ---------------------------------------------------- */
/* While members change and we lead. Gives when to come again. */
int64_t lead_membership(struct node *n);

/* -- loop/stop.c ----------------------------------------------------------- */
void stop_asked(struct node *n, int signum);
void stop_transferred(struct node *n, int code);
/* Leaving: is it time to go? */
void stop_consider(struct node *n);

/* -- loop/reload.c --------------------------------------------------------- */
void reload_config(struct node *n);
void reload_dump(struct node *n);

/* -- loop/retention.c ------------------------------------------------------ */
void retention_turn(struct node *n);

/* -- ports ----------------------------------------------------------------- */
struct replica_disk port_disk(struct node *n);
void port_disk_done(struct node *n, uint64_t ticket);
/* The loop's `between` hook, when the turn's frames have left: process what was
 * committed, and write the staged append. */
void port_disk_work(void *node);
struct replica_net port_net(struct node *n);

#endif
