#include "bench/spread.h"

#include <math.h>

#include "base/check.h"
#include "bench/figures.h"

struct spread spread_of(const double *values, unsigned n)
{
	double sorted[FIGURES_RUNS_MAX];

	CHECK(n > 0 && n <= FIGURES_RUNS_MAX);
	for (unsigned i = 0; i < n; i++) {
		if (isnan(values[i]))
			return (struct spread){NAN, NAN, NAN};
		sorted[i] = values[i];
	}
	double middle = median(sorted, n);
	return (struct spread){middle, sorted[0], sorted[n - 1]};
}

json_t *spread_json(const struct spread *s)
{
	json_t *o = json_object();

	json_object_set_new(o, "median", json_number(s->median));
	json_object_set_new(o, "min", json_number(s->min));
	json_object_set_new(o, "max", json_number(s->max));
	return o;
}
