#include "node/loop/retention.h"

#include "base/log.h"
#include "node/loop/purger.h"
#include "node/loop/state_retention.h"
#include "node/node.h"
#include "node/task/stores.h"
#include "proto/codec.h"

enum { RETENTION_US = 5000, TRAILING_SHARE = 8 };
/* Half of what the map of a store has beyond its quota (cluster/store/env.h).
 */
enum { OVERRUN_SHARE = 8, OVERRUN_BYTES = 32 << 20 };
/* A source that waits again and again is reported once. */
enum { HELD_US = 10 * 1000 * 1000 };

static uint64_t smaller(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* Entries that stay for a follower that is a little behind. Large ones would
 * fill a small quota, and then nothing could ever make room. */
static uint64_t count_trailing(const struct log_bounds *bounds)
{
	uint64_t n = bounds->last_index - bounds->first_index + 1;
	uint64_t average = bounds->bytes_used / n;
	uint64_t fitting =
		bounds->bytes_max / TRAILING_SHARE / (average ? average : 1);

	return fitting == 0 ? 1 : smaller(fitting, LIMIT_RAFT_TRAILING_MIN);
}

/* The trailing entries normally end at safe_index. If that is far back, they
 * can be much larger than the average, and would fill the log although no
 * backlog includes them. A log that is short of space therefore counts the
 * entries after safe_index too. */
static uint64_t count_kept(const struct log_bounds *bounds, uint64_t safe_index)
{
	const struct store_usage log = {.used = bounds->bytes_used,
					.quota = bounds->bytes_max};
	const uint64_t trailing = count_trailing(bounds);
	const uint64_t n_after =
		bounds->last_index - smaller(safe_index, bounds->last_index);

	if (!store_reaches(log, LIMIT_BULK_LOG_PERCENT))
		return trailing;
	return n_after < trailing ? trailing - n_after : 1;
}

uint64_t retention_target(const struct log_bounds *bounds, uint64_t safe_index)
{
	size_t half = bounds->bytes_max / 2;
	uint64_t first = bounds->first_index, last = bounds->last_index;

	if (bounds->bytes_used <= half || last < first)
		return 0;
	uint64_t kept = count_kept(bounds, safe_index);
	if (safe_index < first + kept)
		return 0;
	/* As many as the excess would be at the average size; the next look
	 * corrects it. */
	double share = (double)(bounds->bytes_used - half) /
		       (double)bounds->bytes_used;
	uint64_t excess = (uint64_t)((double)(last - first + 1) * share);
	return smaller(first + excess, safe_index - kept);
}

/* Cargo begins with the id of its task. */
static bool is_of_capture(struct bytes command)
{
	struct value_reader in =
		value_reader((struct bytes){command.data + CODEC_HEADER_BYTES,
					    command.len - CODEC_HEADER_BYTES});

	value_read_varint(&in); /* tag and length of the body, tag */
	value_read_varint(&in);
	value_read_varint(&in);
	return task_kind((uint32_t)value_read_varint(&in)) == TASK_CAPTURE;
}

/* The writes to a connection with connector state wait for such batches. Whose
 * are let through while the log is full is decided by the node of the task. */
static bool has_state_edits(struct bytes command)
{
	enum {
		WIRE_BYTES = 2,
		WIRE_MASK = 7,
		TAG_STATE_EDITS = 15 << 3 | WIRE_BYTES
	};
	struct value_reader in =
		value_reader((struct bytes){command.data + CODEC_HEADER_BYTES,
					    command.len - CODEC_HEADER_BYTES});

	value_read_varint(&in); /* tag and length of the body */
	value_read_varint(&in);
	while (!in.is_bad && in.at != in.end) {
		const uint64_t tag = value_read_varint(&in);

		if (tag == TAG_STATE_EDITS)
			return true;
		if ((tag & WIRE_MASK) == WIRE_BYTES)
			value_read_bytes(&in);
		else
			value_read_varint(&in);
	}
	return false;
}

bool retention_is_vital(struct bytes command)
{
	enum {
		TAG_FIELD_SHIFT = 3,
		FIELD_APPEND = 3,
		FIELD_BATCH = 9,
		FIELD_CARGO = 21,
		FIELD_INBOX = 27
	};

	if (command.len <= CODEC_HEADER_BYTES)
		return false;
	/* Packed messages begin with their first field; a oneof has one. */
	unsigned field = command.data[CODEC_HEADER_BYTES] >> TAG_FIELD_SHIFT;
	if (field == FIELD_CARGO)
		return !is_of_capture(command);
	if (field == FIELD_BATCH)
		return has_state_edits(command);
	return field != FIELD_APPEND && field != FIELD_INBOX;
}

static void say_full(struct node *n, bool is_full)
{
	const char *why = "capture is waiting: an apply task is far behind, "
			  "or limits.log is too small (see synodctl status)";

	if (n->run.fitness.told.is_disk_full)
		why = "the node's disk is full; "
		      "free some space (see synodctl status)";
	else if (!n->ground.is_log_full)
		why = "capture is waiting: the cluster state has reached "
		      "limits.state (see synodctl status)";
	runner_say(&n->run, is_full ? "store_full" : "store_has_room",
		   is_full ? why : "capture has resumed");
}

static bool is_within_quota(size_t used, size_t max)
{
	return used < max / 100 * LIMIT_LOG_FULL_PERCENT;
}

static bool log_is_within_quota(struct node *n)
{
	struct log_bounds bounds;

	log_bounds(n->ground.log, &bounds);
	return is_within_quota(bounds.bytes_used, bounds.bytes_max);
}

static bool state_is_within_quota(struct node *n)
{
	size_t used = 0, max = 0;

	state_bytes(n->ground.state, &used, &max);
	return is_within_quota(used, max);
}

/* A store that is full within its quota lacks disk. It commits meanwhile, so
 * the quota is looked at before and after. */
static bool is_disk_full(struct node *n)
{
	return (log_is_within_quota(n) && log_is_full(n->ground.log) &&
		log_is_within_quota(n)) ||
	       (state_is_within_quota(n) && state_is_full(n->ground.state) &&
		state_is_within_quota(n));
}

/* A full state is emptied by the echoes in further batches, so the captures
 * decide which of them go on (node/task/capture/flow.c). The bound protects a
 * leader whose quota is smaller than theirs. */
static bool must_refuse_batches(struct node *n)
{
	size_t used = 0, max = 0;

	state_bytes(n->ground.state, &used, &max);
	return log_is_full(n->ground.log) ||
	       state_lacks_disk(n->ground.state) ||
	       used >= max + max / OVERRUN_SHARE + OVERRUN_BYTES;
}

/* Every apply task has looked through the log up to here. */
static uint64_t low_index(struct node *n)
{
	struct view *view = decided_view(&n->ground.machine.decided);
	uint64_t low = view->low_index;

	view_unref(view);
	return low;
}

/* Entries up to here are needed by nobody: durable in the state, and looked
 * through. */
static uint64_t safe_index(struct node *n, uint64_t low)
{
	return smaller(low, smaller(n->ground.view.applied_index,
				    n->ground.view.commit_index));
}

/* A task whose target has reverted may ask for entries that are purged. */
static uint64_t first_needed(struct node *n, uint64_t low,
			     const struct log_bounds *bounds)
{
	if (low == UINT64_MAX)
		return 0;
	const uint64_t purged =
		low + 1 < bounds->first_index ? purger_floor(n->purger) : 0;

	return (low > purged ? low : purged) + 1;
}

static bool is_any_source_held(struct node *n)
{
	struct view *view = decided_view(&n->ground.machine.decided);
	bool is_held = false;

	for (size_t i = 0; i < view->tasks.n; i++) {
		const struct task *t = &view->tasks.list[i];

		is_held |=
			task_kind(t->id) == TASK_CAPTURE &&
			t->code == ERR_FULL &&
			t->state != SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING;
	}
	view_unref(view);
	return is_held;
}

/* Flow control stops a source before the store itself would refuse it. */
static bool holds_sources(const struct node *n, struct store_usage store,
			  bool was_full, int64_t now_us)
{
	return n->source_held_us && now_us - n->source_held_us < HELD_US &&
	       store_reaches(store, was_full ? LIMIT_BULK_LOG_PERCENT
					     : LIMIT_TIGHT_PERCENT);
}

static void report_full(struct node *n, const struct log_bounds *bounds,
			int64_t now_us)
{
	const struct store_usage log = {.used = bounds->bytes_used,
					.quota = bounds->bytes_max};
	const bool was_full = n->ground.is_log_full || n->ground.is_state_full;
	size_t used = 0, max = 0;

	state_bytes(n->ground.state, &used, &max);
	if (is_any_source_held(n))
		n->source_held_us = now_us;
	n->ground.is_log_full =
		log_is_full(n->ground.log) ||
		holds_sources(n, log, n->ground.is_log_full, now_us);
	n->ground.is_state_full =
		state_is_full(n->ground.state) ||
		holds_sources(n,
			      (struct store_usage){.used = used, .quota = max},
			      n->ground.is_state_full, now_us);
	const bool is_full = n->ground.is_log_full || n->ground.is_state_full;

	if (is_full == was_full)
		return;
	log_event(is_full ? LOG_WARN : LOG_INFO,
		  is_full ? "store_full" : "store_has_room",
		  "log_bytes=%zu log_limit_bytes=%zu%s", bounds->bytes_used,
		  bounds->bytes_max,
		  is_full ? " next=\"synodctl status  "
			    "# capture waits until there is room; "
			    "shows whether the disk or a quota is full\""
			  : "");
	say_full(n, is_full);
}

void retention_turn(struct node *n)
{
	struct log_bounds bounds;
	int64_t now_us = ground_now_us(&n->ground);

	/* Often, but not at every write: a small quota fills in milliseconds.
	 */
	if (now_us < n->retention_us)
		return;
	n->retention_us = now_us + RETENTION_US;
	log_bounds(n->ground.log, &bounds);
	bool is_full =
		log_is_full(n->ground.log) || state_is_full(n->ground.state);
	fitness_set_disk_full(&n->run, is_full && is_disk_full(n));
	report_full(n, &bounds, now_us);
	n->ground.is_full = is_full;
	const bool is_closed = is_full && must_refuse_batches(n);

	replica_set_full(n->ground.replica, is_closed);
	atomic_store(&n->run.runner.is_full, is_closed);
	const uint64_t low = low_index(n);

	state_retention_turn(n, low, now_us);
	/* A log that begins behind an image is made to reach back to what is
	 * still read: so it is on as many disks as before. */
	replica_need_log(n->ground.replica, first_needed(n, low, &bounds),
			 bounds.first_index);
	uint64_t to = retention_target(&bounds, safe_index(n, low));
	if (to)
		log_forget(n->ground.log, to);
}
