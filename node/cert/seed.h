/* The file "seed" in the folder of a node: what `synodctl init` needs beside
 * the certificates. Lines of KEY=VALUE. It does not judge the values. Any
 * thread. */
#ifndef NODE_CERT_SEED_H
#define NODE_CERT_SEED_H

#include "base/err.h"

enum { SEED_WORD_MAX = 320, SEED_MEMBERS_MAX = 8192 };

struct seed {
	char name[SEED_WORD_MAX], cluster[SEED_WORD_MAX];
	char address[SEED_WORD_MAX];    /* host:port, or "" */
	char members[SEED_MEMBERS_MAX]; /* name=host:port,... */
};

int seed_read(const char *node_dir, struct seed *out, struct err *e);
int seed_write(const char *node_dir, const struct seed *s, struct err *e);
/* Tell each node below dir the addresses of all nodes of that cluster. */
int seed_share(const char *dir, const char *cluster, struct err *e);

#endif
