#include "node/run/round_trip.h"

#include <string.h>

#include "base/backoff.h"
#include "base/err.h"
#include "cluster/core/tasks/proximity.h"

/* The wait after a failure doubles up to about four minutes. */
enum { FAILURE_US = 4 * 1000 * 1000, FAILURE_MAX_US = 256 * 1000 * 1000 };
/* Without a zone, the wait doubles up to eight minutes. */
enum { EVERY_MAX_US = 480 * 1000 * 1000 };
#define REJECTED_US (INT64_C(3600) * 1000 * 1000)

uint32_t round_trip_estimate_us(const struct round_trip_probe *r)
{
	uint32_t shortest_us = r->samples_us[0];

	for (size_t i = 1; i < ROUND_TRIP_SAMPLES; i++)
		if (r->samples_us[i] < shortest_us)
			shortest_us = r->samples_us[i];
	return shortest_us;
}

void round_trip_note(struct round_trip_probe *r, int64_t sample_us,
		     bool has_zone, int64_t now_us)
{
	memmove(r->samples_us + 1, r->samples_us,
		sizeof r->samples_us - sizeof r->samples_us[0]);
	r->samples_us[0] = sample_us < 1            ? 1
			   : sample_us > UINT32_MAX ? UINT32_MAX
						    : (uint32_t)sample_us;
	r->n_failed = 0;
	const uint32_t estimate_us = round_trip_estimate_us(r);
	const bool is_open =
		!estimate_us || proximity_is_far(r->samples_us[0], estimate_us);

	if (is_open || has_zone)
		r->n_doublings = 0;
	r->due_us = now_us +
		    (is_open ? ROUND_TRIP_SOON_US
			     : backoff_delay(ROUND_TRIP_EVERY_US, EVERY_MAX_US,
					     r->n_doublings));
	r->n_doublings += !is_open;
}

void round_trip_note_failure(struct round_trip_probe *r, int code,
			     int64_t now_us)
{
	r->due_us =
		now_us + (code == ERR_PERMISSION
				  ? REJECTED_US
				  : backoff_delay(FAILURE_US, FAILURE_MAX_US,
						  r->n_failed));
	r->n_failed++;
}
