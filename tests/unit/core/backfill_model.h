/* Three modeled databases around a real ledger. Each can add a label and a
 * counter to its table. */
#ifndef TESTS_UNIT_CORE_BACKFILL_MODEL_H
#define TESTS_UNIT_CORE_BACKFILL_MODEL_H

#include "ledger_pair.h"
#include "proto/definition_types.h"

enum { NORTH = 3, N_SIDES = 3, N_ROWS = 4, STREAM_MAX = 512, SEEDS = 300 };
enum { ID, VISITS, LABEL, POINTS, N_FIELDS };

struct record {
	bool is_there;
	int64_t values[N_FIELDS];
};

struct database {
	struct record rows[N_ROWS];
	bool has_columns, is_declared, rejects, is_resyncing;
	bool is_in_doubt; /* its apply task reports all rows that it replaces */
	int64_t default_label; /* of new rows; the initial value is 0 */
	uint64_t applied, backfill_id;
	int n_read;
	struct change_writer stream[STREAM_MAX];
	size_t n_written, n_captured;
};

struct backfill_model {
	struct rig rig;
	Synod__Definition__Definition *definition; /* of the catalog */
	struct database sides[N_SIDES + 1];
	struct value_buf key;
	int64_t now_us;
	bool has_before;
	uint64_t random;
};

extern struct backfill_model m;

Synod__Definition__Table *table(void);
void revise(void);
void begin_model(bool has_before);
void end_model(void);
void log_row(uint32_t id, int key, enum txn_kind kind, struct change_row row);
/* Sets the label, or adds to a counter. */
void update(uint32_t id, int key, int field, int64_t n);
void delete_or_insert(uint32_t id, int key);
void change_key_of(uint32_t id, int from, int to);
bool capture(uint32_t id);
void capture_all(uint32_t id);
/* Capture resumes after a gap. A test makes the hidden writes in `rows`. */
void leave_gap(uint32_t id);
/* The resynchronization sends the side's row. */
void resync_row(uint32_t id, int key);
/* Applies the next entry that has something for the side, or skips its row. */
bool apply(uint32_t id, bool skips);
/* Adds the columns unless it has them, and maps them from the next revision. */
void declare_columns(uint32_t id);
void migrate(uint32_t id);
/* The sides that had the columns earlier get them mapped at the same time. */
void migrate_with_earlier(uint32_t id);
void read_next(uint32_t id);
void settle(void);
/* On every side that has the column. */
void expect(int key, int field, int64_t value);
/* The conflicts in which this value lost. */
size_t count_journaled(int key, int field, int64_t value);

#endif
