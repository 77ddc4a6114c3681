/* When the batches of a sync are due (Sync.batching). The times depend only on
 * the definition and the wall clock, so every node computes the same ones and a
 * failover does not move them. They are multiples of the interval, counted from
 * the start of the daily window or, without one, from 1970 in UTC.
 *
 * Times are microseconds since 1970. Pure; any thread. */
#ifndef PROTO_BATCHING_H
#define PROTO_BATCHING_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/definition_types.h"

/* The type of the event by which an operator asks for a batch. The apply tasks
 * of its sync find it in the change log. */
#define BATCHING_REQUEST "batch_requested"

enum { BATCHING_DAY_S = 24 * 3600, BATCHING_WINDOW_TEXT = 32 };

/* Is the time inside the window? True without one, and for NULL. */
bool batching_is_open(const Synod__Definition__Batching *b, int64_t time_us);
/* The first batch time later than after_us. */
int64_t batching_next_us(const Synod__Definition__Batching *b,
			 int64_t after_us);
/* When changes that have waited since since_us are due. If they missed a whole
 * window, they wait for the next one. */
int64_t batching_due_us(const Synod__Definition__Batching *b, int64_t since_us,
			int64_t now_us);

/* Sets the window from a text such as "22:00-06:00". False, and b unchanged: it
 * has another form, or both times are the same. */
bool batching_parse_window(const char *text, Synod__Definition__Batching *b);
/* In that form; "" without a window. Returns out. */
const char *batching_window_text(const Synod__Definition__Batching *b,
				 char out[BATCHING_WINDOW_TEXT]);

#endif
