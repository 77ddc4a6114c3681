#include "bench/figures.h"

#include <math.h>
#include <string.h>

#include "bench/spread.h"
#include "tests/unit/unit.h"

static void test_figures_are_rates_of_the_measured_time(void **state)
{
	static struct load_result r;
	const struct watch_use use[] = {{.cpu_s = 1.5, .own_bytes = 10},
					{.cpu_s = 0.5, .own_bytes = 20}};

	memset(&r, 0, sizeof r);
	r.n_entries = 1000;
	r.seconds = 4;
	for (unsigned i = 0; i < 100; i++)
		latency_add(&r.latency, (i + 1) * 1000000ULL);
	struct figures f = figures_of(&r, 4000, use, 2);

	assert_true(fabs(f.entries_s - 250) < 1e-9);
	assert_true(fabs(f.mb_s - 1) < 1e-9);
	assert_true(fabs(f.p50_ms - 50) < 0.2);
	assert_true(fabs(f.p99_ms - 99) < 0.3);
	assert_true(fabs(f.max_ms - 100) < 1e-9);
	assert_int_equal(f.n_nodes, 2);
	assert_int_equal(f.nodes[1].own_bytes, 20);
}

static void test_figures_of_runs_are_medians_and_largest_memory(void **state)
{
	struct figures runs[3] = {
		{.entries_s = 10, .p50_ms = 3, .n_nodes = 1},
		{.entries_s = 30, .p50_ms = 1, .n_nodes = 1},
		{.entries_s = 20, .p50_ms = 9, .n_nodes = 1},
	};
	runs[0].nodes[0] = (struct watch_use){1, 100, 7};
	runs[1].nodes[0] = (struct watch_use){5, 300, 8};
	runs[2].nodes[0] = (struct watch_use){2, 200, 9};

	struct figures f = figures_median(runs, 3);

	assert_true(fabs(f.entries_s - 20) < 1e-9);
	assert_true(fabs(f.p50_ms - 3) < 1e-9);
	assert_true(fabs(f.nodes[0].cpu_s - 2) < 1e-9);
	assert_int_equal(f.nodes[0].own_bytes, 300);
	assert_int_equal(f.nodes[0].peak_rss_bytes, 9);
}

static double spread_at(const json_t *object, const char *name,
			const char *which)
{
	const json_t *v = json_object_get(json_object_get(object, name), which);

	if (!json_is_real(v))
		fail_msg("no %s of %s", which, name);
	return json_real_value(v);
}

static void test_json_of_runs_has_median_least_and_most(void **state)
{
	struct figures runs[3] = {{.entries_s = 1.23456789, .n_nodes = 2},
				  {.entries_s = 4, .n_nodes = 2},
				  {.entries_s = 2, .n_nodes = 2}};

	runs[0].nodes[0] = (struct watch_use){1, 4096, 8192};
	runs[0].nodes[1] = (struct watch_use){0.25, 9000, 100};
	json_t *object = figures_json(runs, 3);

	/* Rounded, and not to nothing. */
	assert_true(fabs(spread_at(object, "entries_s", "min") - 1.234568) <
		    1e-12);
	assert_true(fabs(spread_at(object, "entries_s", "median") - 2) < 1e-12);
	assert_true(fabs(spread_at(object, "entries_s", "max") - 4) < 1e-12);
	/* CPU of all nodes, memory of the largest. */
	assert_true(fabs(spread_at(object, "cpu_s", "max") - 1.25) < 1e-12);
	assert_true(fabs(spread_at(object, "rss_bytes", "max") - 9000) < 1e-9);
	assert_true(fabs(spread_at(object, "vm_hwm_bytes", "max") - 8192) <
		    1e-9);
	json_decref(object);
}

static void test_sizes_are_shown_as_they_are_typed(void **state)
{
	static const struct {
		uint64_t bytes;
		const char *text;
	} cases[] = {{128, "128 B"},     {1000, "1000 B"},
		     {4096, "4 KiB"},    {65536, "64 KiB"},
		     {1 << 20, "1 MiB"}, {(uint64_t)2 << 30, "2 GiB"}};
	char text[SIZE_TEXT_MAX];

	for (unsigned i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		size_text(cases[i].bytes, text);
		assert_string_equal(text, cases[i].text);
	}
}

static void test_a_figure_that_one_run_lacks_is_unknown(void **state)
{
	for (unsigned i = 0; i < 3; i++) {
		double values[] = {1, 2, 3};

		values[i] = NAN;
		assert_true(isnan(spread_of(values, 3).median));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_figures_are_rates_of_the_measured_time),
		cmocka_unit_test(
			test_figures_of_runs_are_medians_and_largest_memory),
		cmocka_unit_test(test_json_of_runs_has_median_least_and_most),
		cmocka_unit_test(test_sizes_are_shown_as_they_are_typed),
		cmocka_unit_test(test_a_figure_that_one_run_lacks_is_unknown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
