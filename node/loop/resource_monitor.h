/* What this node can run out of, room and the time of its certificates.
 * Gives the stores their quotas (that of the cluster, else that of the node
 * file), and tells how it stands: to peers and the door by the fitness, and as
 * metrics. Loop thread. */
#ifndef NODE_LOOP_RESOURCE_MONITOR_H
#define NODE_LOOP_RESOURCE_MONITOR_H

#include "base/err.h"
#include "cluster/core/storage/quota.h"
#include "proto/supply.pb-c.h"

struct node;
struct node_limits;

enum supply_use {
	SUPPLY_NODE,
	SUPPLY_CA,
	SUPPLY_HTTP,
	SUPPLY_HOOKS,
	SUPPLY_PAGE,
	SUPPLY__N
};

struct supply {
	Synod__Supply__Supply told; /* points to what follows */
	Synod__Supply__Store stores[QUOTA__N], *store_list[QUOTA__N];
	Synod__Supply__Certificate certificates[SUPPLY__N];
	Synod__Supply__Certificate *certificate_list[SUPPLY__N];
	uint64_t read_index;  /* of the state, when its quotas were read */
	int64_t disk_look_us; /* not before */
	char reload_problem[ERR_TEXT_MAX];
};

/* Once the stores are open, and before they are given anything. */
void supply_open(struct node *n);
/* Several times a second. */
void supply_turn(struct node *n, int64_t now_us);
/* The node file was read again. A limit below what is in use is not taken. */
void supply_reload(struct node *n, const struct node_limits *limits);
/* The node runs on what it had, and its next start may fail: so status tells
 * the first such reason of a reload. "": a reload begins. */
void supply_note_reload(struct node *n, const char *why);
/* That reason no longer applies. */
void supply_withdraw_reload(struct node *n, const char *why);
void supply_show(struct node *n);

#endif
