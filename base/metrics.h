/* Metrics registry: counters, gauges, histograms, by name and one optional
 * label. Registered at start by the owner (not thread safe), updated from any
 * thread without a lock, walked for exposition and for `status`. Names are
 * snake_case with the unit last and begin with synod_. */
#ifndef BASE_METRICS_H
#define BASE_METRICS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/histogram.h"

enum metric_kind { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM };

enum { METRIC_LABEL_MAX = 256 }; /* with its NUL */

struct metric {
	const char *name, *help; /* string literals */
	enum metric_kind kind;
	bool is_us;     /* counted in microseconds, exposed in seconds */
	bool is_plain;  /* a histogram of numbers: exposed as they are */
	bool is_hidden; /* see metric_hide */
	atomic_int_fast64_t value;
	struct histogram *histogram; /* METRIC_HISTOGRAM only */
	struct metric *next, *next_in_slot;
	/* Set in the first series of each name. */
	struct metric *last_of_name;
	char label[]; /* `peer="n2"` or empty */
};

enum { METRICS_SLOTS = 512 };

struct metrics {
	struct metric *head, **tail;
	struct metric *slots[METRICS_SLOTS]; /* by name and label */
};

void metrics_init(struct metrics *m);
void metrics_clear(struct metrics *m);
struct metric *metrics_counter(struct metrics *m, const char *name,
			       const char *help, const char *label);
/* A counter of microseconds; exposition prints seconds. */
struct metric *metrics_counter_us(struct metrics *m, const char *name,
				  const char *help, const char *label);
struct metric *metrics_gauge(struct metrics *m, const char *name,
			     const char *help, const char *label);
/* Values in microseconds; exposition prints seconds. */
struct metric *metrics_histogram(struct metrics *m, const char *name,
				 const char *help, const char *label);
/* label: "" for none. NULL: there is no such series. */
struct metric *metrics_find(const struct metrics *m, const char *name,
			    const char *label);

void metric_add(struct metric *m, int64_t n);
void metric_set(struct metric *m, int64_t value);
void metric_observe_us(struct metric *m, uint64_t us);
/* Leave it out of the exposition: what it tells of is not here any more, and
 * its last value would be a lie. The thread that exposes. */
void metric_hide(struct metric *m, bool is_hidden);
int64_t metric_get(const struct metric *m);

/* The values of all series at one moment. They are cheap to take; to print
 * them is not, and any thread may do it until the registry is cleared. */
struct metrics_reading;

/* The thread that registers. The caller frees the result with free(). */
struct metrics_reading *metrics_read(const struct metrics *m);
/* Prometheus text exposition 0.0.4 into a malloc'ed string, NUL-terminated. */
char *metrics_print(const struct metrics_reading *r, size_t *len);
/* Read and print at once. */
char *metrics_expose(const struct metrics *m, size_t *len);

#endif
