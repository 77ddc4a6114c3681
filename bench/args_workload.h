/* The options that choose a workload and its network, for args.c and
 * args_option.c. Pure. All functions fail with ERR_INVALID. */
#ifndef BENCH_ARGS_WORKLOAD_H
#define BENCH_ARGS_WORKLOAD_H

#include "bench/args.h"

int args_set_workload(struct args *a, const char *value, struct err *e);
int args_set_rtt(struct args *a, const char *value, struct err *e);
int args_set_reject(struct args *a, const char *value, struct err *e);
/* Call after all options are read. Rejects options that do not fit the
 * workload, and applies its default number of rows. */
int args_resolve_workload(struct args *a, struct err *e);

#endif
