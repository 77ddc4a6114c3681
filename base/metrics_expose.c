/* The text exposition of base/metrics.h: Prometheus 0.0.4. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/metrics.h"

/* Of the histogram's fine buckets, one line for each power of two of
 * microseconds: 15 us, 31 us, ... 67 s. */
enum { EXPOSE_BITS_MIN = 4, EXPOSE_BITS_MAX = 26, US_PER_SECOND = 1000000 };
/* Of numbers likewise: 1, 3, 7, ... about a million. */
enum { EXPOSE_PLAIN_MIN = 1, EXPOSE_PLAIN_MAX = 20 };

/* -- reading --------------------------------------------------------------- */
struct buckets {
	uint64_t below[EXPOSE_BITS_MAX + 1]; /* values below 2^i */
	uint64_t total, sum;
};

struct series {
	const struct metric *metric; /* only for what never changes of it */
	int64_t value;
	const struct buckets *buckets; /* NULL: nothing was counted */
	bool is_hidden;
};

/* One block: the buckets stand behind the series. */
struct metrics_reading {
	size_t n;
	struct series series[];
};

static unsigned bits_min(const struct metric *m)
{
	return m->is_plain ? EXPOSE_PLAIN_MIN : EXPOSE_BITS_MIN;
}

static unsigned bits_max(const struct metric *m)
{
	return m->is_plain ? EXPOSE_PLAIN_MAX : EXPOSE_BITS_MAX;
}

static void read_buckets(const struct metric *m, struct buckets *out)
{
	const struct histogram *h = m->histogram;
	uint64_t total = 0;
	unsigned next = 0;

	for (unsigned bits = bits_min(m); bits <= bits_max(m); bits++) {
		unsigned last = histogram_bucket(((uint64_t)1 << bits) - 1);

		for (; next <= last; next++)
			total += atomic_load(&h->count[next]);
		out->below[bits] = total;
	}
	for (; next < HISTOGRAM_BUCKETS; next++)
		total += atomic_load(&h->count[next]);
	/* The count is the total of this walk, not h->n: both must agree, and
	 * other threads add meanwhile. */
	out->total = total;
	out->sum = atomic_load(&h->sum);
}

struct metrics_reading *metrics_read(const struct metrics *m)
{
	size_t n = 0, n_histograms = 0;

	for (const struct metric *i = m->head; i; i = i->next) {
		n++;
		n_histograms += i->kind == METRIC_HISTOGRAM;
	}
	struct metrics_reading *r =
		mem_alloc(sizeof(*r) + n * sizeof(struct series) +
			  n_histograms * sizeof(struct buckets));
	struct buckets *room = (void *)(r->series + n);

	r->n = 0;
	for (const struct metric *i = m->head; i; i = i->next) {
		struct series *s = &r->series[r->n++];

		*s = (struct series){.metric = i,
				     .value = metric_get(i),
				     .is_hidden = i->is_hidden};
		if (i->histogram && atomic_load(&i->histogram->n)) {
			read_buckets(i, room);
			s->buckets = room++;
		}
	}
	return r;
}

/* -- printing -------------------------------------------------------------- */
struct text {
	char *data;
	size_t len, size;
};

__attribute__((format(printf, 2, 3))) static void text_add(struct text *t,
							   const char *fmt, ...)
{
	va_list args;

	for (;;) {
		size_t room = t->size - t->len;
		va_start(args, fmt);
		int n = vsnprintf(t->data + t->len, room, fmt, args);
		va_end(args);
		CHECK(n >= 0);
		if ((size_t)n < room) {
			t->len += (size_t)n;
			return;
		}
		t->size = t->size * 2 + (size_t)n;
		t->data = mem_grow(t->data, t->size);
	}
}

static const char *kind_name(enum metric_kind kind)
{
	switch (kind) {
	case METRIC_COUNTER:
		return "counter";
	case METRIC_GAUGE:
		return "gauge";
	case METRIC_HISTOGRAM:
		return "histogram";
	}
	return "untyped";
}

static void add_head(struct text *t, const struct metric *m)
{
	text_add(t, "# HELP %s ", m->name);
	for (const char *p = m->help; *p; p++) {
		if (*p == '\n')
			text_add(t, "\\n");
		else if (*p == '\\')
			text_add(t, "\\\\");
		else
			text_add(t, "%c", *p);
	}
	text_add(t, "\n# TYPE %s %s\n", m->name, kind_name(m->kind));
}

/* Microseconds as seconds, exactly: a double would round large sums. */
static void add_seconds(struct text *t, uint64_t us)
{
	text_add(t, "%" PRIu64 ".%06" PRIu64, us / US_PER_SECOND,
		 us % US_PER_SECOND);
}

/* What a histogram counts. */
static void add_counted(struct text *t, const struct metric *m, uint64_t value)
{
	if (m->is_plain)
		text_add(t, "%" PRIu64, value);
	else
		add_seconds(t, value);
}

static void add_bucket(struct text *t, const struct metric *m, uint64_t le,
		       uint64_t count)
{
	text_add(t, "%s_bucket{%s%sle=\"", m->name, m->label,
		 m->label[0] ? "," : "");
	if (le == UINT64_MAX)
		text_add(t, "+Inf");
	else
		add_counted(t, m, le);
	text_add(t, "\"} %" PRIu64 "\n", count);
}

static void add_suffixed(struct text *t, const struct metric *m,
			 const char *suffix)
{
	text_add(t, "%s%s", m->name, suffix);
	if (m->label[0])
		text_add(t, "{%s}", m->label);
	text_add(t, " ");
}

static void add_histogram(struct text *t, const struct series *s)
{
	const struct metric *m = s->metric;
	const struct buckets none = {0};
	const struct buckets *b = s->buckets ? s->buckets : &none;

	for (unsigned bits = bits_min(m); bits <= bits_max(m); bits++)
		add_bucket(t, m, ((uint64_t)1 << bits) - 1, b->below[bits]);
	add_bucket(t, m, UINT64_MAX, b->total);
	add_suffixed(t, m, "_sum");
	add_counted(t, m, b->sum);
	text_add(t, "\n");
	add_suffixed(t, m, "_count");
	text_add(t, "%" PRIu64 "\n", b->total);
}

static void add_series(struct text *t, const struct series *s)
{
	const struct metric *m = s->metric;

	if (s->is_hidden)
		return;
	if (m->kind == METRIC_HISTOGRAM) {
		add_histogram(t, s);
		return;
	}
	add_suffixed(t, m, "");
	if (m->is_us && s->value < 0)
		text_add(t, "-");
	if (m->is_us)
		add_seconds(t, (uint64_t)llabs(s->value));
	else
		text_add(t, "%" PRId64, s->value);
	text_add(t, "\n");
}

char *metrics_print(const struct metrics_reading *r, size_t *len)
{
	struct text t = {mem_alloc(4096), 0, 4096};
	const char *name = "";

	t.data[0] = '\0';
	for (size_t i = 0; i < r->n; i++) {
		const struct metric *m = r->series[i].metric;

		/* All series of a name stand together, under one head. */
		if (strcmp(m->name, name) != 0)
			add_head(&t, m);
		name = m->name;
		add_series(&t, &r->series[i]);
	}
	if (len)
		*len = t.len;
	return t.data;
}

char *metrics_expose(const struct metrics *m, size_t *len)
{
	struct metrics_reading *r = metrics_read(m);
	char *text = metrics_print(r, len);

	free(r);
	return text;
}
