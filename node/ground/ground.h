/* Ground: what all rooms of the daemon stand on: its node file and its clock,
 * the stores, the replica, the members, the metrics. It knows of no task and of
 * no request. node.c opens and closes it.
 *
 * Loop thread, unless a member's own header says otherwise. */
#ifndef NODE_GROUND_GROUND_H
#define NODE_GROUND_GROUND_H

#include "cluster/replica/replica.h"
#include "cluster/store/state.h"
#include "cluster/wire/wire.h"
#include "node/config/config.h"
#include "node/ground/keystore.h"
#include "node/ground/mapped_memory.h"
#include "node/ground/members.h"
#include "node/ground/state_machine.h"
#include "node/ground/stats.h"
#include "node/ground/submissions.h"
#include "node/ground/worker.h"

enum node_phase {
	NODE_BLANK,    /* waits for members: found or join? (start.c) */
	NODE_STARTING, /* entry 1 is on its way to the disk */
	NODE_RUNNING,
	NODE_LEAVING, /* hands over leadership (stop.c) */
	NODE_STOPPING /* the loop ends with this turn */
};

/* Proposals of the node itself carry such tags; the rest are the door's. */
#define NODE_TAG_OWN ((uint64_t)1 << 63)

/* Those of tasks, of the placement, of people's commands. */
#define NODE_TAG_TASK ((uint64_t)1 << 62)
#define NODE_TAG_ASSIGN ((uint64_t)1 << 61)
#define NODE_TAG_ADMIN ((uint64_t)1 << 60)

/* An election, as the one who won it saw it; microseconds, 0: unknown. */
struct election_record {
	int64_t lost_us, stood_us, won_us;
	uint64_t lost_id; /* who led before; 0: nobody known */
	bool is_told;
};

/* From one of those moments to a later one; 0: unknown. */
static inline uint64_t election_span_us(int64_t from_us, int64_t to_us)
{
	return from_us && to_us > from_us ? (uint64_t)(to_us - from_us) : 0;
}

struct ground {
	char *config_path;
	struct node_config config;
	struct clock clock;
	uint64_t boot;
	uint32_t level;          /* that this program speaks */
	int64_t started_us;      /* monotonic */
	int64_t started_wall_us; /* for people */
	enum node_phase phase;
	int exit_code;
	/* Not 0: at this time (monotonic) the node stops, to found a new
	 * cluster from its data directory and start again. */
	int64_t recover_us;

	struct mailbox mailbox;
	struct worker reader;  /* the log, for followers and operators */
	struct worker definer; /* databases, for plans and people */
	const struct keyring *keyring; /* NULL: data rests in clear */
	struct worker imager;          /* images and backups */
	struct log_store *log;
	struct state_store *state;
	uint64_t state_done; /* durable in the state, as far as we were told */
	struct machine machine;
	struct mapped mapped;
	struct wire *wire;
	struct replica *replica;  /* NULL until NODE_RUNNING */
	struct replica_view view; /* as of the last turn */
	struct members members;
	struct election_record election;
	struct submissions submissions;
	struct keystore keystore;
	struct external_secrets *external_secrets; /* the runner owns it */
	struct stats stats;
	bool is_full; /* the log or the state is at its limit */
	/* As operators are told: also while a source waits for space in it. */
	bool is_log_full, is_state_full;
	bool has_new_events; /* in the state, since the last look */
};

int64_t ground_now_us(const struct ground *ground);
/* Does this node run and lead, with all that was committed before decided? */
bool ground_leads(const struct ground *ground);
/* Does that member get nothing of the log? So does one that is none. */
bool ground_is_spare(const struct ground *ground, uint64_t id);
/* The id by which the databases know the cluster, as connectors are told it. */
void ground_cluster_hex(const struct ground *ground,
			char out[2 * CONTROL_ID_BYTES + 1]);
/* Of this node, now; it borrows the texts. Any thread. */
Synod__Command__Event ground_event(const struct ground *ground,
				   const char *type, const char *text);
/* Have the loop make a turn. Any thread. */
void ground_wake(struct ground *ground);
/* Relative paths of databases begin there. */
const char *ground_base_dir(const struct ground *ground);
/* Something that must not be: say why and stop with a code of sysexits. */
__attribute__((format(printf, 3, 4))) void
ground_fatal(struct ground *ground, int exit_code, const char *fmt, ...);
/* The same for an error, with its code. */
void ground_fail(struct ground *ground, const struct err *e);
/* The exit code for an error. */
int ground_exit_code(int err);

/* As replica_propose, for a sealed command; ERR_REFUSED when it is newer than
 * the cluster's level. */
int ground_propose(struct ground *ground, struct bytes command, uint64_t tag,
		   struct err *e);
/* What a person does about its error. */
const char *ground_propose_hint(int code);
/* The level that this program speaks; lower when SYNOD_LEVEL says so: then it
 * behaves as an older one (tests of upgrades). */
uint32_t ground_level(void);

#endif
