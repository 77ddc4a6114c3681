#include "node/run/rate.h"

/* Nothing that runs here lasts longer; what would is no estimate. */
static const double left_us_max = 366.0 * 86400 * 1e6;

void rate_take(struct rate *r, uint64_t of, uint64_t value, int64_t now_us)
{
	size_t last = (r->n + RATE_SAMPLES - 1) % RATE_SAMPLES;

	if (r->n && (r->of != of || value < r->samples[last].value))
		*r = (struct rate){0};
	r->of = of;
	r->samples[r->n % RATE_SAMPLES].value = value;
	r->samples[r->n % RATE_SAMPLES].us = now_us;
	r->n++;
}

double rate_per_second(const struct rate *r)
{
	if (r->n < 2)
		return 0;
	size_t last = (r->n - 1) % RATE_SAMPLES;
	size_t first = r->n > RATE_SAMPLES ? r->n % RATE_SAMPLES : 0;
	int64_t span_us = r->samples[last].us - r->samples[first].us;
	uint64_t grown = r->samples[last].value - r->samples[first].value;

	return span_us < RATE_SPAN_US ? 0
				      : (double)grown * 1e6 / (double)span_us;
}

uint64_t rate_left_us(uint64_t n_done, uint64_t n_estimate, double per_second)
{
	if (n_done >= n_estimate || per_second <= 0)
		return 0;
	double us = (double)(n_estimate - n_done) * 1e6 / per_second;

	return us > left_us_max ? 0 : (uint64_t)us;
}
