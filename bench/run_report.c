/* synod-bench report: the last lines of other runs (-o json), as one page with
 * everything in it. */
#include <stdio.h>
#include <string.h>

#include "bench/plot.h"
#include "bench/result.h"
#include "bench/run.h"

enum { BAR_WIDTH = 420, BAR_HEIGHT = 16 };

static const char page_head[] =
	"<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\">"
	"<title>synod-bench</title>\n<style>"
	"body{font:14px/1.5 sans-serif;max-width:60em;margin:2em auto;"
	"padding:0 1em;color:#222}td,th{padding:.1em .8em .1em 0;"
	"text-align:right}td:first-child,th:first-child{text-align:left}"
	".synod{fill:#2a6}.peer{fill:#999}text{font:12px sans-serif}"
	"line{stroke:#222}</style>\n<h1>synod-bench</h1>\n";

static double spread_at(const json_t *figures, const char *gauge,
			const char *which)
{
	return json_number_value(
		json_object_get(json_object_get(figures, gauge), which));
}

/* One bar for the median, and a line from the least to the most. */
static void print_bar(const json_t *figures, const char *gauge,
		      const char *class, double most, int line)
{
	double scale = most > 0 ? BAR_WIDTH / most : 0;
	double median = spread_at(figures, gauge, "median");
	int y = line * (BAR_HEIGHT + 4);

	printf("<rect class=\"%s\" x=\"60\" y=\"%d\" width=\"%.1f\" "
	       "height=\"%d\"/><line x1=\"%.1f\" x2=\"%.1f\" y1=\"%d\" "
	       "y2=\"%d\"/><text x=\"0\" y=\"%d\">%s</text>"
	       "<text x=\"%d\" y=\"%d\">%.*f</text>",
	       class, y, median * scale, BAR_HEIGHT,
	       60 + spread_at(figures, gauge, "min") * scale,
	       60 + spread_at(figures, gauge, "max") * scale,
	       y + BAR_HEIGHT / 2, y + BAR_HEIGHT / 2, y + 12, class,
	       BAR_WIDTH + 70, y + 12, median < 1000 ? 2 : 0, median);
}

static void print_plot(const json_t *row, const char *gauge)
{
	const json_t *ours = json_object_get(row, "synod");
	const json_t *theirs = json_object_get(row, "peer");
	double most = spread_at(ours, gauge, "max");

	if (spread_at(theirs, gauge, "max") > most)
		most = spread_at(theirs, gauge, "max");
	printf("<p>%s<br><svg width=\"%d\" height=\"%d\">", gauge,
	       BAR_WIDTH + 160, 2 * (BAR_HEIGHT + 4));
	print_bar(ours, gauge, "synod", most, 0);
	if (theirs)
		print_bar(theirs, gauge, "peer", most, 1);
	printf("</svg>\n");
}

static void print_table(const json_t *row)
{
	json_t *ours = json_object_get(row, "synod");
	const json_t *theirs = json_object_get(row, "peer");
	const char *gauge;
	json_t *spread;

	printf("<table><tr><th>median (min&ndash;max)<th>synod<th>peer\n");
	json_object_foreach(ours, gauge, spread)
	{
		printf("<tr><td>%s<td>%.2f (%.2f&ndash;%.2f)", gauge,
		       spread_at(ours, gauge, "median"),
		       spread_at(ours, gauge, "min"),
		       spread_at(ours, gauge, "max"));
		if (json_object_get(theirs, gauge))
			printf("<td>%.2f (%.2f&ndash;%.2f)",
			       spread_at(theirs, gauge, "median"),
			       spread_at(theirs, gauge, "min"),
			       spread_at(theirs, gauge, "max"));
		putchar('\n');
	}
	printf("</table>\n");
}

/* What a case was: its numbers and names, without the figures. */
static void print_case(json_t *row)
{
	const char *key;
	json_t *value;

	printf("<h3>");
	json_object_foreach(row, key, value)
	{
		if (json_is_integer(value))
			printf("%s %lld ", key,
			       (long long)json_integer_value(value));
		else if (json_is_string(value) && strcmp(key, "scenario") != 0)
			printf("%s %s ", key, json_string_value(value));
	}
	printf("</h3>\n");
	if (json_object_get(row, "ratio"))
		printf("<p>ratio %.2f (%.2f&ndash;%.2f)\n",
		       spread_at(row, "ratio", "median"),
		       spread_at(row, "ratio", "min"),
		       spread_at(row, "ratio", "max"));
	/* The first figure is what the case is about. */
	json_t *ours = json_object_get(row, "synod");
	print_plot(row, json_object_iter_key(json_object_iter(ours)));
	print_table(row);
}

static void print_scenario(const json_t *line)
{
	const char *peer = json_string_value(json_object_get(line, "vs"));
	json_t *row;
	size_t i;

	printf("<h2>%s</h2>\n<p>synod: %s",
	       json_string_value(json_object_get(line, "scenario")),
	       json_string_value(json_object_get(line, "durability")));
	if (peer)
		printf("<br>peer: %s, %s", peer,
		       json_string_value(
			       json_object_get(line, "peer_durability")));
	printf("<br>%lld runs, %lld cores\n",
	       (long long)json_integer_value(json_object_get(line, "runs")),
	       (long long)json_integer_value(json_object_get(line, "cores")));
	json_array_foreach(json_object_get(line, "cases"), i, row)
		print_case(row);
}

int run_report(const struct args *a)
{
	struct err e = {0};
	json_t *lines = NULL, *line;
	size_t i;

	if (result_read(a->input, &lines, &e))
		return run_error(&e);
	if (a->wants_svg) {
		plot_print(lines);
	} else {
		printf("%s", page_head);
		json_array_foreach(lines, i, line) print_scenario(line);
	}
	json_decref(lines);
	return RUN_OK;
}
