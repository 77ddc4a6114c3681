#include "base/metrics.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/digest.h"

void metrics_init(struct metrics *m)
{
	*m = (struct metrics){0};
	m->tail = &m->head;
}

void metrics_clear(struct metrics *m)
{
	struct metric *metric = m->head;

	while (metric) {
		struct metric *next = metric->next;
		if (metric->histogram)
			munmap(metric->histogram, sizeof *metric->histogram);
		free(metric);
		metric = next;
	}
	metrics_init(m);
}

static bool is_name(const char *name)
{
	return strncmp(name, "synod_", 6) == 0 &&
	       name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_")] ==
		       '\0';
}

static size_t slot_of(const char *name, const char *label)
{
	uint64_t seed = digest64(name, strlen(name));

	return digest64_seed(label, strlen(label), seed) % METRICS_SLOTS;
}

struct metric *metrics_find(const struct metrics *m, const char *name,
			    const char *label)
{
	struct metric *found = m->slots[slot_of(name, label)];

	while (found && (strcmp(found->label, label) != 0 ||
			 strcmp(found->name, name) != 0))
		found = found->next_in_slot;
	return found;
}

/* After the others of its name: the exposition shows them as one group. Whole
 * groups are skipped, because each table has series of its own. */
static void link_metric(struct metrics *m, struct metric *fresh)
{
	struct metric *first = m->head;

	while (first && strcmp(first->name, fresh->name) != 0)
		first = first->last_of_name->next;
	struct metric **at = first ? &first->last_of_name->next : m->tail;

	first = first ? first : fresh;
	/* One name of two kinds would make the exposition unreadable. */
	CHECK(first->kind == fresh->kind);
	first->last_of_name = fresh;
	fresh->next = *at;
	*at = fresh;
	if (!fresh->next)
		m->tail = &fresh->next;
}

static struct metric *add_metric(struct metrics *m, enum metric_kind kind,
				 const char *name, const char *help,
				 const char *label)
{
	size_t len = label ? strlen(label) : 0;
	struct metric *fresh = mem_zero(1, sizeof *fresh + len + 1);

	CHECK(len < METRIC_LABEL_MAX);
	CHECK(is_name(name));
	fresh->name = name;
	fresh->help = help;
	fresh->kind = kind;
	if (label)
		memcpy(fresh->label, label, len);
	CHECK(!metrics_find(m, name, fresh->label));
	struct metric **slot = &m->slots[slot_of(name, fresh->label)];
	fresh->next_in_slot = *slot;
	*slot = fresh;
	link_metric(m, fresh);
	return fresh;
}

struct metric *metrics_counter(struct metrics *m, const char *name,
			       const char *help, const char *label)
{
	return add_metric(m, METRIC_COUNTER, name, help, label);
}

struct metric *metrics_counter_us(struct metrics *m, const char *name,
				  const char *help, const char *label)
{
	struct metric *metric = metrics_counter(m, name, help, label);

	metric->is_us = true;
	return metric;
}

struct metric *metrics_gauge(struct metrics *m, const char *name,
			     const char *help, const char *label)
{
	return add_metric(m, METRIC_GAUGE, name, help, label);
}

struct metric *metrics_histogram(struct metrics *m, const char *name,
				 const char *help, const char *label)
{
	struct metric *metric =
		add_metric(m, METRIC_HISTOGRAM, name, help, label);

	/* Pages of its own cost nothing until something is counted there, and
	 * an idle task has five. */
	metric->histogram =
		mmap(NULL, sizeof *metric->histogram, PROT_READ | PROT_WRITE,
		     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	CHECK(metric->histogram != MAP_FAILED);
	return metric;
}

void metric_add(struct metric *m, int64_t n)
{
	CHECK(m->kind == METRIC_GAUGE || (m->kind == METRIC_COUNTER && n >= 0));
	atomic_fetch_add_explicit(&m->value, n, memory_order_relaxed);
}

void metric_set(struct metric *m, int64_t value)
{
	CHECK(m->kind != METRIC_HISTOGRAM);
	atomic_store_explicit(&m->value, value, memory_order_relaxed);
}

void metric_observe_us(struct metric *m, uint64_t us)
{
	CHECK(m->kind == METRIC_HISTOGRAM);
	histogram_add(m->histogram, us);
}

void metric_hide(struct metric *m, bool is_hidden)
{
	m->is_hidden = is_hidden;
}

int64_t metric_get(const struct metric *m)
{
	return atomic_load_explicit(&m->value, memory_order_relaxed);
}
