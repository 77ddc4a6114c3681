/* One SVG chart of benchmark results, for the documentation. */
#ifndef BENCH_PLOT_H
#define BENCH_PLOT_H

#include <jansson.h>

/* Prints a pair of bars to stdout for each case that was compared with another
 * system. results is an array of the lines that bench/result.h describes. */
void plot_print(const json_t *results);

#endif
