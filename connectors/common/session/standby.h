/* What the SQL connectors share about option `standby`, which names a server
 * that loads and verifications read instead of the primary.
 *
 * When a standby fails a reader, it rests: all readers of this process use the
 * primary for STANDBY_REST_MS. Any thread may call these functions. */
#ifndef CONNECTORS_COMMON_SESSION_STANDBY_H
#define CONNECTORS_COMMON_SESSION_STANDBY_H

#include "connectors/common/session/option.h"

struct capture_callbacks; /* interface/capture.h */

enum {
	/* A standby that needs longer to reach a mark is too far behind. */
	STANDBY_LAG_MS = 10000,
	STANDBY_REST_MS = 60000,
	/* The pause between two looks at its progress doubles up to this. */
	STANDBY_LOOK_MS_MAX = 100,
	STANDBY_TEXT_BYTES = 512,
};

/* The beginning of the plan's warning about a standby that cannot be read. */
#define STANDBY_PLAN_FALLBACK "loads and verifications will read the primary: "

struct standby_option {
	char text[STANDBY_TEXT_BYTES]; /* as written; "" without a standby */
	char host[STANDBY_TEXT_BYTES];
	uint16_t port;
	char database[STANDBY_TEXT_BYTES];
	uint64_t key; /* connections with the same key share their rests */
};

/* Where a load reads its next rows. LOAD_ON_NEITHER means to ask again soon. */
enum load_server { LOAD_ON_NEITHER, LOAD_ON_PRIMARY, LOAD_ON_STANDBY };

/* Reads the option. The port defaults to that of option `port`. */
int standby_option_read(struct standby_option *o, const struct option_source *s,
			struct err *e);

/* Logs why the standby cannot be read, and begins its rest. */
void standby_rest(const struct standby_option *o, const struct err *why);
/* Returns true if there is a standby, and it does not rest. */
bool standby_is_available(const struct standby_option *o);

/* Shows a warning about the standby in the status of a capture. */
void standby_warn(const struct capture_callbacks *task, const char *effect,
		  const struct err *why);
/* Shows such a warning while the standby rests, and withdraws it afterward. The
 * caller keeps *has_warned between calls. */
void standby_report_rest(const struct standby_option *o,
			 const struct capture_callbacks *task,
			 bool *has_warned);

#endif
