#include "node/loop/sealing.h"

#include <stdlib.h>

#include "node/node.h"

struct sealing {
	struct keyring *ring;
};

int sealing_open(struct node *n, struct err *e)
{
	n->sealing = mem_zero(1, sizeof(*n->sealing));
	int rc = node_config_keyring(&n->ground.config, &n->sealing->ring, e);
	if (!n->ground.config.encryption.is_decrypting)
		n->ground.keyring = n->sealing->ring;
	return rc;
}

void sealing_close(struct sealing *s)
{
	if (s)
		keyring_free(s->ring);
	free(s);
}
