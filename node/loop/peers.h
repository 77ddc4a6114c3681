/* Peers: what is heard of the members (ground/members.h), and what follows from
 * it: who is in quarantine, what our hello says, which connection is kept. The
 * decisions are cluster/core/members/admission.h's.
 *
 * Loop thread. */
#ifndef NODE_LOOP_PEERS_H
#define NODE_LOOP_PEERS_H

#include "cluster/wire/wire.h"

struct node;

void peers_init(struct node *n);
/* What our hello says now. */
struct wire_hello peers_hello(struct node *n);
void peers_heard(struct node *n, const struct wire_hello *hello);
/* NOTE_WIRE_STRANGER. */
void peers_knocked(struct node *n, const struct wire_note *note);
/* Which frames of a peer are looked at. */
enum peers_say { PEERS_SAY_NOTHING, PEERS_SAY_RAFT, PEERS_SAY_ALL };
enum peers_say peers_say(struct node *n, uint64_t peer);
void peers_up(struct node *n, uint64_t peer);
void peers_down(struct node *n, uint64_t peer);
/* A frame came from it. */
void peers_alive(struct node *n, uint64_t peer);
/* The replicated state may say something new: read members and cluster.
 * peers_refresh draws the conclusions. */
void peers_read_state(struct node *n);
/* Quarantine, hello and records follow from the facts: make it so. */
void peers_refresh(struct node *n);
/* Members may have come or gone, or time has passed. */
void peers_turn(struct node *n);
/* The wire asks: may this incarnation speak? */
bool peers_admit(void *node, const struct wire_hello *hello);

#endif
