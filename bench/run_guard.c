/* synod-bench guard: the results of a run beside a file of ratios that were
 * measured before. Ratios of two things that stood side by side hold on any
 * machine, times do not.
 *
 * The file: {"margin_percent": 40, "ratios": [{"case": {"scenario": "drain",
 * "per_transaction": 10}, "figure": "ratio", "better": "more", "is": 0.8}]}. A
 * figure of "synod" is named by its own name. An entry may have its own
 * "margin_percent", and is skipped if it is "optional" and was not measured:
 * counts have tight margins, but need root. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/figures.h"
#include "bench/result.h"
#include "bench/run.h"

/* Each of the wanted parameters is there with this value. */
static bool is_case(const json_t *measured, json_t *wanted)
{
	const char *key;
	json_t *value;

	json_object_foreach(wanted, key, value)
	{
		if (!json_equal(json_object_get(measured, key), value))
			return false;
	}
	return true;
}

static double figure_of(const json_t *measured, const char *name)
{
	const json_t *spread = json_object_get(measured, name);

	if (!json_object_get(spread, "median"))
		spread = json_object_get(json_object_get(measured, "synod"),
					 name);
	const json_t *median = json_object_get(spread, "median");
	return median ? json_number_value(median) : NAN;
}

/* NAN: nobody measured it. */
static double find_figure(const json_t *results, const json_t *ratio)
{
	const char *name = json_string_value(json_object_get(ratio, "figure"));
	json_t *wanted = json_object_get(ratio, "case");
	json_t *result, *measured;
	size_t i, k;

	json_array_foreach(results, i, result) json_array_foreach(
		json_object_get(result, "cases"), k,
		measured) if (name &&
			      is_case(measured,
				      wanted)) return figure_of(measured, name);
	return NAN;
}

/* 0: as good as it was, or better. */
static int judge_ratio(json_t *ratio, double now, double margin, struct err *e)
{
	const char *better =
		json_string_value(json_object_get(ratio, "better"));
	const json_t *own_margin = json_object_get(ratio, "margin_percent");
	const bool is_skipped =
		isnan(now) && json_is_true(json_object_get(ratio, "optional"));

	if (own_margin)
		margin = json_number_value(own_margin) / 100;
	double was = json_number_value(json_object_get(ratio, "is"));
	bool is_less = better && strcmp(better, "less") == 0;
	double worst = is_less ? was * (1 + margin) : was * (1 - margin);
	bool is_good = is_less ? now <= worst : now >= worst;
	char *text = json_dumps(json_object_get(ratio, "case"), JSON_COMPACT);

	printf("%-6s %-60s %s: %.2f, was %.2f, %s %.2f\n",
	       is_skipped   ? "skip"
	       : isnan(now) ? "ABSENT"
	       : is_good    ? "ok"
			    : "WORSE",
	       text ? text : "",
	       json_string_value(json_object_get(ratio, "figure")), now, was,
	       is_less ? "at most" : "at least", worst);
	free(text);
	if (is_skipped)
		return 0;
	if (isnan(now))
		return err_set(e, ERR_NOTFOUND, "a ratio was not measured");
	return is_good ? 0
		       : err_set(e, ERR_LIMIT,
				 "a ratio is worse than the baseline");
}

static int write_baseline(const char *path, const json_t *baseline,
			  struct err *e)
{
	FILE *out = fopen(path, "we");

	if (!out)
		return err_set(e, ERR_IO, "cannot write %s", path);
	json_dumpf(baseline, out, JSON_INDENT(2) | JSON_REAL_PRECISION(6));
	fputc('\n', out);
	return fclose(out) ? err_set(e, ERR_IO, "cannot write %s", path) : 0;
}

static int run_baseline(const struct args *a, json_t *baseline,
			const json_t *results, struct err *e)
{
	double margin =
		json_number_value(json_object_get(baseline, "margin_percent"));
	json_t *ratio;
	size_t i;

	if (json_array_size(json_object_get(baseline, "ratios")) == 0)
		return err_set(e, ERR_FORMAT, "%s has no ratios", a->baseline);
	json_array_foreach(json_object_get(baseline, "ratios"), i, ratio)
	{
		double now = find_figure(results, ratio);
		if (!a->is_written)
			judge_ratio(ratio, now, margin / 100, e);
		else if (isnan(now))
			return err_set(e, ERR_NOTFOUND,
				       "ratio %zu was not measured", i + 1);
		else
			json_object_set_new(ratio, "is",
					    json_real(round(now * 100) / 100));
	}
	if (a->is_written && !e->code)
		return write_baseline(a->baseline, baseline, e);
	return e->code;
}

int run_guard(const struct args *a)
{
	struct err e = {0};
	json_error_t why;
	json_t *results = NULL;
	json_t *baseline = json_load_file(a->baseline, 0, &why);

	if (!baseline)
		err_set(&e, ERR_NOTFOUND, "%s:%d: %s", a->baseline, why.line,
			why.text);
	else if (result_read(a->input, &results, &e) == 0)
		run_baseline(a, baseline, results, &e);
	json_decref(baseline);
	json_decref(results);
	return e.code ? run_error(&e) : RUN_OK;
}
