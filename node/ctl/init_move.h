/* synodctl init --from: moves a stopped node on this host, usually that of
 * `synodctl replicate`, into the service (docs/internals/design/package.md).
 *
 *   original ──▶ original, and a copy that is marked `moving`
 *            ──▶ original marked `moved` ──▶ copy unmarked ──▶ original deleted
 *
 * A marked directory does not start, so at most one of the two ever can. The
 * same command continues after a crash: before the second step it makes a new
 * copy, because the original may have run.
 *
 * Functions return 0, or the exit code with the failure set. One thread. */
#ifndef NODE_CTL_INIT_MOVE_H
#define NODE_CTL_INIT_MOVE_H

#include "node/cert/folder.h"
#include "node/cert/seed.h"
#include "node/config/config.h"
#include "node/ctl/ctl.h"

#define HOST_DIR "/etc/synod"
#define HOST_NODE_FILE HOST_DIR "/node.yaml"
/* The new node file, until the original is retired. */
#define MOVE_NODE_FILE HOST_NODE_FILE ".moving"
/* The key ring, in a node's directory of certificates and on its host. */
#define HOST_KEY_RING "data.key"

struct node_move {
	struct ctl *c;
	char dir[PATH_MAX]; /* has the original's node file */
	uid_t owner;        /* of dir; no other user's file is copied */
	struct node_config old;
	int dir_fd, lock_fd; /* locked, or -1 */
	bool is_retired;     /* the original is marked `moved` */
	bool has_key_ring;   /* it replaces the original's `encryption` */
};

/* Reads and locks the original in `dir`, and checks that it is the
 * seed's node. Afterward HOST_NODE_FILE exists if and only if is_retired. Call
 * move_close in any case. */
int move_open(struct node_move *m, struct ctl *c, const char *dir,
	      const struct seed *seed);
void move_close(struct node_move *m);

/* Prints the original's settings that init does not replace, with the paths
 * that their files will have. */
void move_put_settings(struct node_move *m, FILE *out);
/* Checks the new data directory, and asks for confirmation. Writes nothing. */
int move_confirm(struct node_move *m, const struct node_config *cfg);
/* Copies and checks the node, retires the original and renames MOVE_NODE_FILE,
 * which cfg describes. A child process that outlives this one keeps lock_fd. */
int move_node(struct node_move *m, const struct node_config *cfg,
	      struct folder_rights rights, int lock_fd);
/* Lets the copy start, and deletes the retired original's data. */
int move_finish(struct node_move *m, const struct node_config *cfg);
/* Asks the running service to add the other members of its node file. */
int move_add_members(struct node_move *m, const struct node_config *cfg);

#endif
