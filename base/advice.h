/* Clauses that end many error messages: what happens next, or what to do. Each
 * is a string literal that follows the literal of the message. In every
 * message, such a clause comes last and starts with "; ". */
#ifndef BASE_ADVICE_H
#define BASE_ADVICE_H

#include <stdbool.h>
#include <stddef.h>

/* Only a defect of Synod can cause the failure. */
#define ADVICE_BUG "; report this bug (synodctl debug bundle synod.tar)"

/* An internal wait that ends by itself. `status` looks for the words
 * ADVICE_NO_ACTION, so that it does not present it as a failure. */
#define ADVICE_NO_ACTION "no action is needed"
#define ADVICE_WAIT "; Synod waits and tries again, and " ADVICE_NO_ACTION

/* A newer release wrote the data. */
#define ADVICE_UPGRADE "; upgrade this node"

/* Only for errors that always reach a task, which retries by itself. */
#define ADVICE_RETRY "; Synod retries automatically"

/* A healthy system should not cause the failure, but it may be transient. */
#define ADVICE_RECURS \
	"; if this recurs, report it as a bug (synodctl debug bundle synod.tar)"

/* The node cannot serve a request now. */
#define ADVICE_AGAIN "; try again, or connect to another node"

/* Two programs do not understand each other. */
#define ADVICE_VERSIONS \
	"; run the same version on all nodes (synodctl node list -o wide)"

/* A value is invalid in itself. */
#define ADVICE_VALUE "; correct it in the source"

/* A value is valid, but the column cannot store it. */
#define ADVICE_FIT "; change the value or the column's type"

/* A message or a line of a file cannot be read as a row. */
#define ADVICE_RESEND "; correct the data and send it again"

/* For ERR_FENCED. */
#define ADVICE_FENCED "; the task stops here, which is normal after a failover"

/* A message from another process could not be read. */
#define ADVICE_FRAME "; if this recurs, check the sender's version and network"

/* Whether the message ends with its own next step. If so, a generic hint for
 * its error code could contradict it and must not be added. */
bool advice_has_step(const char *text);

/* Copies a message. One that is too long loses its middle, not its next step.
 * The buffers must not overlap. */
void advice_copy(char *out, size_t cap, const char *text);

/* The node's own files are damaged. Use no other wording: without these
 * conditions, a rebuild can lose data or found a second cluster. advice_copy()
 * keeps them when it shortens a message. */
#define ADVICE_REBUILD                                                          \
	"; if the other nodes are a healthy majority and none is catching up, " \
	"rebuild the node from its peers: "                                     \
	"stop it, set join: "                                                   \
	"true in its node file, "                                               \
	"move its data directory away and start it (otherwise see docs/operations/recovery.md)"

#endif
