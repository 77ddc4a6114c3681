/* A one-way mirror between two throw-away servers, with three nodes. Its tables
 * are t0, t1 and so on, each with the columns id, n and parent. From t2 on,
 * parent references the previous table. One thread, the main one. */
#ifndef BENCH_MIRROR_H
#define BENCH_MIRROR_H

#include "bench/args.h"
#include "bench/side.h"

enum { MIRROR_SOURCE, MIRROR_TARGET, MIRROR_SIDES, MIRROR_NODES = 3 };

struct mirror {
	const struct args *args;
	unsigned n_tables;
	/* One of the two for each side. */
	struct pg_server *postgres[MIRROR_SIDES];
	struct my_server *mariadb[MIRROR_SIDES];
	struct side sides[MIRROR_SIDES];
	struct side_link *links[MIRROR_SIDES];
	struct fleet *fleet;
};

/* What the source's server has done since it started. */
struct mirror_load {
	double cpu_s;
	int64_t n_queries; /* PostgreSQL counts transactions */
};

/* Returns when all tables are loaded. Close it also after an error. */
int mirror_open(struct mirror *m, const struct args *a, unsigned n_tables,
		struct err *e);
void mirror_close(struct mirror *m);
int mirror_read_load(struct mirror *m, struct mirror_load *out, struct err *e);

#endif
