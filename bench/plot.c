#include "bench/plot.h"

#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

enum {
	WIDTH = 760,
	TOP = 34,
	ROW_HEIGHT = 44,
	BAR_LEFT = 320,
	BAR_WIDTH = 250,
	BAR_HEIGHT = 15
};

/* The figure that each scenario compares, and the parameter that tells its
 * cases apart. */
static const struct subject {
	const char *scenario, *figure, *unit, *title, *parameter;
} subjects[] = {
	{"latency", "p50_ms", "ms", "Median latency; commits/s", "commits_s"},
	{"drain", "rate_s", "changes/s", "Backlog; changes per transaction",
	 "per_transaction"},
	{"snapshot", "rate_s", "rows/s", "Initial load; rows", "rows"},
	{"twoway", "rate_s", "changes/s", "Bidirectional; keys", "keys"},
	{"events", "rate_s", "changes/s", "To Kafka; delivery", "delivery"},
	{"log", "entries_s", "entries/s", "Log; writers", "concurrency"},
};

struct bar {
	const char *system, *color;
	double median, min, max;
};

/* The results are read from a file, so they could contain markup. */
static void print_text(const char *text)
{
	for (; text && *text; text++)
		if (strchr("<>&", *text))
			printf("&#%d;", *text);
		else
			putchar(*text);
}

/* NULL: the case is not drawn. */
static const struct subject *subject_of(const json_t *row)
{
	const char *name = json_string_value(json_object_get(row, "scenario"));

	if (!name || !json_object_get(row, "peer"))
		return NULL;
	for (size_t i = 0; i < sizeof subjects / sizeof subjects[0]; i++)
		if (strcmp(subjects[i].scenario, name) == 0)
			return &subjects[i];
	return NULL;
}

static struct bar bar_of(const json_t *figures, const struct subject *s,
			 const char *system, const char *color)
{
	const json_t *spread = json_object_get(figures, s->figure);

	return (struct bar){
		.system = system,
		.color = color,
		.median = json_number_value(json_object_get(spread, "median")),
		.min = json_number_value(json_object_get(spread, "min")),
		.max = json_number_value(json_object_get(spread, "max"))};
}

static void print_bar(const struct bar *b, const char *unit, double scale,
		      int y)
{
	printf("<rect x=\"%d\" y=\"%d\" width=\"%.1f\" height=\"%d\" fill=\"%s\"/>\n"
	       "<path d=\"M%.1f %d.5H%.1f\" stroke=\"#222\"/>\n"
	       "<text x=\"%d\" y=\"%d\">",
	       BAR_LEFT, y, b->median * scale, BAR_HEIGHT, b->color,
	       BAR_LEFT + b->min * scale, y + BAR_HEIGHT / 2,
	       BAR_LEFT + b->max * scale, BAR_LEFT + BAR_WIDTH + 8, y + 12);
	print_text(b->system);
	printf(" %.*f %s</text>\n", b->median < 100 ? 2 : 0, b->median, unit);
}

/* The drain of a workload has no number of changes per transaction. */
static void print_label(const json_t *row, const struct subject *s)
{
	const json_t *value = json_object_get(row, s->parameter);
	const char *workload =
		json_string_value(json_object_get(row, "workload"));
	const json_int_t rtt_ms =
		json_integer_value(json_object_get(row, "rtt_ms"));

	if (value)
		printf("%s: ", s->title);
	else
		printf("%.*s", (int)strcspn(s->title, ";"), s->title);
	if (json_is_integer(value))
		printf("%lld", (long long)json_integer_value(value));
	else
		print_text(json_string_value(value));
	if (workload) {
		printf(", ");
		print_text(workload);
	}
	if (rtt_ms)
		printf(", %lld ms", (long long)rtt_ms);
}

static void print_row(const json_t *row, const struct subject *s,
		      const char *peer, int y)
{
	const struct bar ours =
		bar_of(json_object_get(row, "synod"), s, "synod", "#2a6");
	const struct bar theirs =
		bar_of(json_object_get(row, "peer"), s, peer, "#aaa");
	const double most = fmax(ours.max, theirs.max);
	const double scale = most > 0 ? BAR_WIDTH / most : 0;

	printf("<text x=\"10\" y=\"%d\">", y + 20);
	print_label(row, s);
	printf("</text>\n");
	print_bar(&ours, s->unit, scale, y);
	print_bar(&theirs, s->unit, scale, y + BAR_HEIGHT + 2);
}

/* Returns the y coordinate below the last row. */
static int lay_out_rows(const json_t *results, bool is_printed)
{
	int y = TOP;

	for (size_t i = 0; i < json_array_size(results); i++) {
		const json_t *line = json_array_get(results, i);
		const json_t *cases = json_object_get(line, "cases");
		const char *peer =
			json_string_value(json_object_get(line, "vs"));

		for (size_t k = 0; k < json_array_size(cases); k++) {
			const json_t *row = json_array_get(cases, k);
			const struct subject *s = subject_of(row);

			if (s && is_printed)
				print_row(row, s, peer, y);
			if (s)
				y += ROW_HEIGHT;
		}
	}
	return y;
}

void plot_print(const json_t *results)
{
	printf("<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" "
	       "height=\"%d\" font-family=\"sans-serif\" font-size=\"12\" "
	       "fill=\"#222\">\n<rect width=\"100%%\" height=\"100%%\" "
	       "fill=\"#fff\"/>\n<text x=\"10\" y=\"18\" fill=\"#555\">Bars "
	       "are medians and lines are ranges. Each pair has its own scale. "
	       "Longer is better, except for latency.</text>\n",
	       WIDTH, lay_out_rows(results, false));
	lay_out_rows(results, true);
	printf("</svg>\n");
}
