/* A change log in memory, decided by the real state machine, for the tests of
 * node/task/history/. Times are seconds. The table has an id and the text
 * fields name and note; a row is written as one letter for each of these, with
 * `_` for an unchanged value. */
#ifndef TESTS_UNIT_TASK_HISTORY_RIG_H
#define TESTS_UNIT_TASK_HISTORY_RIG_H

#include "declare.h"
#include "machine.h"
#include "node/task/history/history.h"

enum { A = 1, B = 2, SYNC = 1 };

struct rig {
	struct machine *m;
	struct declare d;
	Synod__Definition__Table *table;
	struct history_log log;
	struct history_page entries; /* entry i has the index i + 1 */
	uint64_t first;              /* that retention has left */
	int64_t now_s;
	uint64_t epochs[3];
	unsigned n_batches;
	bool wants_all;
	char text[4096];
};

/* Declares the table at time 1, with A as the source or both ways. */
struct rig *rig_new(bool is_two_way);
struct rig *rig_new_at(uint32_t level, bool is_two_way);
void rig_free(struct rig *r);
uint64_t rig_last(const struct rig *r);
void rig_give(struct rig *r, const ProtobufCMessage *body);
/* Puts r->d in force. */
void rig_revise(struct rig *r, int64_t now_s);
void rig_pause(struct rig *r, int64_t now_s, bool is_paused);

/* A batch, proposed at now_s. The script's words:
 *   @T, load@T, heal@T   begin a transaction that was committed at T
 *   backfill@T           likewise
 *   echo=N               the source has applied entry N
 *   cut                  the transaction continues in the next batch
 *   put:K:ROW, ins:K:ROW, upd:K:ROW:OLD, patch:K:ROW, read:K:ROW,
 *   move:K:ROW:OLDKEY, del:K, absent:K, unread:K, truncate, span
 *   ~T                   the following changes were written at T
 *   large                the following values go apart from their changes
 *   loading, healing     what its position says; otherwise neither
 *   gap, stale           it follows a lost position; it has an old epoch */
void rig_batch(struct rig *r, uint32_t source, int64_t now_s,
	       const char *script);

struct row_history *rig_scan(struct rig *r, struct history_point at);
/* The rows that changed after the point, by key: "1=ab 2=- 3=?N", where - is
 * absent and N an enum history_unknown_reason. In a row, `.` is a field that
 * did not exist, `0` NULL and `#` a reference. Or the text of the refusal. */
const char *rig_rows(struct rig *r, struct history_point at);
const char *rig_as_of(struct rig *r, int64_t time_s);

#endif
