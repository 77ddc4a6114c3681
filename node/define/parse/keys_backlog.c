/* The keys below `backlog`. */
#include "node/define/parse/keys.h"

static const char *const actions[] = {[DEFINE_BACKLOG_RESYNC] = "resync",
				      [DEFINE_BACKLOG_HOLD] = "hold",
				      NULL};

static const char *const transactions[] = {
	[DEFINE_LARGE_WAIT] = "wait", [DEFINE_LARGE_SPLIT] = "split", NULL};

const struct config_field define_backlog_fields[] = {
	{.name = "limit",
	 .kind = FIELD_SIZE,
	 .doc = "How much of the change log one target may keep from being deleted. "
		"Synod warns at half of it. "
		"Default and maximum: two thirds of `limits.log`.",
	 KEYED(define_backlog, limit, limit_key),
	 .min = INT64_C(1) << 20,
	 .max = INT64_C(1) << 44},
	{.name = "at_limit",
	 .kind = FIELD_WORD,
	 .doc = "What happens to a target that is at the limit and makes no progress. "
		"`resync`: its changes are skipped, and it is resynchronized when it returns. "
		"`hold`: they are kept, and all capture stops when the log is full. "
		"Default: `resync` for a new sync; "
		"an existing sync keeps its setting.",
	 KEYED(define_backlog, at_limit, at_limit_key),
	 .words = actions},
	{.name = "large_transactions",
	 .kind = FIELD_WORD,
	 .doc = "What happens to a source transaction that does not fit in the change log or the state. "
		"`wait`: its source waits for a higher limit, unless other syncs would then fill the log. "
		"`split`: the targets commit it in several parts. "
		"Default: `wait`.",
	 KEYED(define_backlog, large, large_key),
	 .words = transactions},
	{0},
};
