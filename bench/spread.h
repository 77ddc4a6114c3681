/* What several runs gave of one figure. Pure. */
#ifndef BENCH_SPREAD_H
#define BENCH_SPREAD_H

#include <jansson.h>

struct spread {
	double median, min, max;
};

/* Of n > 0 values, at most FIGURES_RUNS_MAX. All NAN if any value is. */
struct spread spread_of(const double *values, unsigned n);
/* {"median", "min", "max"}. */
json_t *spread_json(const struct spread *s);

#endif
