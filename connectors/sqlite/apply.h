/* Apply to a SQLite file: what its parts share.
 *
 * One BEGIN IMMEDIATE transaction: the checkpoint moves by a conditional
 * update, the tag of bookkeeping.h is set, the rows are written in their
 * order, the tag is cleared, COMMIT, which is on the disk when the call
 * returns. Foreign keys are enforced, all of them at the commit
 * (defer_foreign_keys), unless the connection says foreign_keys: off.
 *
 * If a constraint refuses a row, connectors/common/planner/isolate.h takes
 * over.
 *
 * A group of several calls keeps the transaction, and its turn (writer.h),
 * between them. Rows are tried again within their call only; foreign keys are
 * looked at with the last one, and the text alone says which is broken. */
#ifndef CONNECTORS_SQLITE_APPLY_H
#define CONNECTORS_SQLITE_APPLY_H

#include "base/map.h"
#include "connectors/common/constraint/key_cache.h"
#include "connectors/common/constraint/key_ranges.h"
#include "connectors/common/sql/sql.h"
#include "connectors/common/table/expected.h"
#include "connectors/sqlite/bookkeeping.h"
#include "connectors/sqlite/types.h"
#include "connectors/sqlite/writer.h"

/* A foreign key that refers to a table by its key, or a part of it. */
struct applied_reference {
	const char *table;
	size_t n;
	const char **columns;
	uint32_t *places; /* of what they refer to, in the key; from 0 */
};

/* A table as it is written to. */
struct applied {
	const struct connector_table *ct;
	struct types_field *fields;
	bool *is_unique;        /* of another unique index than the key's */
	bool *releases_to_null; /* NULL is its temporary value in a swap */
	uint32_t n, n_key;
	const char *name;
	bool has_rowid;
	bool has_missed;  /* no key, and a delete found no row: apply_sight */
	int64_t learn_us; /* the next look for forms */
	/* See numbers.h. passed: within a call, it gives none below any more.
	 */
	bool gives_numbers;
	struct numbers numbers;
	uint64_t passed;
	/* See heir.c; read when the first key changes. */
	bool has_references;
	struct applied_reference *references;
	size_t n_references;
	struct sql bound; /* sqlite_heir_bound; it lasts for one call */
};

struct apply_handle {
	struct writer_seat *seat;
	struct db *db; /* within a turn of the seat */
	struct connector_target target;
	char tag[BOOKKEEPING_NAME_MAX];
	uint32_t task_id;
	uint64_t epoch;
	const struct connector_table *setup_tables;
	struct applied *tables;
	size_t n_tables;
	struct key_cache key_cache;
	uint64_t count_stamp; /* for apply.monitor.count_writes */
	/* For apply_plan.c, as of this schema_version; NULL: not read yet. */
	const struct model *model;
	struct arena model_arena;
	int64_t model_version;
	bool avoids_plans;
	struct {
		int64_t version;      /* of the schema; 0: not read yet */
		uint64_t generations; /* their sum */
	} watched;                    /* for apply_watch.c */
	struct arena arena;           /* tables */
	struct arena row;             /* one row at a time */
	struct map *statements;       /* what it does -> sqlite3_stmt * */
	struct value *keys;           /* room for the widest row */
	/* See newer.c: the capture of this connection, and up to which record,
	 * of which set-up, the log has what it gave. */
	struct bookkeeping_capture capture; /* id 0: none yet */
	int64_t known, known_of;
	bool is_application; /* as in apply_setup */
	bool may_mark;
	bool is_unchecked; /* the open transaction is written without that check
			    */
	sqlite3_stmt *newer;
	/* What the last look at the numbers found: numbers.c. */
	const struct applied *misnumbered;
	int n_misnumbered;
};

/* What became of a row that was tried. */
enum applied_fate {
	APPLIED_DONE,
	APPLIED_REFUSED, /* by a constraint: perhaps not so later */
	APPLIED_BAD,     /* it will never do */
	APPLIED_DIFFERS, /* CHANGE_READ */
};

/* By its place in the definition; NULL: none. */
struct applied *sqlite_applied_table(struct apply_handle *h, uint32_t table_id);
/* Before its rows are written: applied_form.c. */
void sqlite_applied_learn(struct apply_handle *h, const struct apply_group *g);
/* Write one row within the transaction. An error is one of the connection, of
 * the schema, or the end of the transaction; else *fate says it, why the text
 * and existing (APPLIED_DIFFERS) the row that is there. */
int sqlite_applied_row(struct apply_handle *h, const struct apply_row *row,
		       enum applied_fate *fate, struct apply_reject *why,
		       struct err *e);
/* What the target has of the row itself into why->existing. */
int sqlite_applied_there(struct apply_handle *h, const struct apply_row *row,
			 struct apply_reject *why, struct err *e);
/* Compares the target's row with row->expected. A key or a value that cannot be
 * converted is left to the write. */
int sqlite_applied_expect(struct apply_handle *h, const struct apply_row *row,
			  struct expected_misses *misses, struct err *e);
/* As row_deps_target.rival; ctx is the handle. */
int sqlite_find_rival(void *ctx, const struct row_deps_key *key,
		      const struct apply_row *row, struct value_buf *out,
		      struct err *e);
/* Let a row of the target go of its unique values for a moment: of those that
 * the row changes, or of all if it takes it away. */
int sqlite_applied_yield(struct apply_handle *h, const struct apply_row *row,
			 struct err *e);

/* A statement, prepared once, and valid until the next one is. */
int sqlite_statement_get(struct apply_handle *h, struct bytes key,
			 const char *sql, sqlite3_stmt **out, struct err *e);
/* Likewise one whose text is its key. */
int sqlite_statement_of(struct apply_handle *h, const char *sql,
			sqlite3_stmt **out, struct err *e);
sqlite3_stmt *sqlite_statement_find(struct apply_handle *h, struct bytes key);
void sqlite_statement_clear(struct apply_handle *h);

/* -- apply_plan.c ----------------------------------------------------------
 * Within the transaction. Returns an enum plan_outcome, or an error. Only with
 * PLAN_WRITTEN has anything been written. */
enum plan_outcome { PLAN_UNUSED, PLAN_WRITTEN, PLAN_FAILED };
int sqlite_plan_write(struct apply_handle *h, const struct apply_group *g,
		      struct err *e);
/* Sets h->model. Within the transaction, which keeps the schema as it is. */
int sqlite_plan_refresh_model(struct apply_handle *h, struct err *e);
enum apply_side_effects sqlite_plan_side_effects(const struct apply_handle *h,
						 uint32_t table_id);
/* Do all foreign keys hold in the open transaction? In group.c. */
bool sqlite_group_is_clean(const struct apply_handle *h);

/* -- apply_watch.c ---------------------------------------------------------
 * Within a transaction. ERR_CLOSED: captured tables or their triggers have been
 * replaced since the last call. */
int sqlite_watch_triggers(struct apply_handle *h, struct err *e);

/* -- heir.c -----------------------------------------------------------------
 * A row that gets another key, or whose place another one has taken: what
 * refers to it goes along. */
int sqlite_heir_read(struct apply_handle *h, struct applied *t, struct err *e);
/* Statement number i, from 0, with the places 1 to n_key for the new key and
 * those behind them for the old one. False: there are no more. is_rename:
 * unless another row has it, the row gets the new key; else it goes. */
bool sqlite_heir_sql(const struct applied *t, bool is_rename, size_t i,
		     struct sql *s);
/* A statement that gives a row if deleting the one whose key has the places 1
 * to n_key would delete or change others. NULL: no foreign key does that. */
int sqlite_heir_bound(struct apply_handle *h, struct applied *t,
		      sqlite3_stmt **out, struct err *e);

/* -- orphans.c ------------------------------------------------------------- */
/* The lookups for the tables' keys, which it reads if necessary. */
int sqlite_orphans_lookups(struct apply_handle *h, struct row_deps_target *out,
			   struct err *e);
/* As interface/apply.h says. */
int sqlite_apply_refer(struct apply_handle *h, const struct apply_row *rows,
		       size_t n, struct row_deps *r, struct err *e);
int sqlite_apply_open_reader(struct apply_handle *h,
			     const struct connector_table *table,
			     struct reader_handle **out, struct err *e);
int sqlite_apply_rollback(struct apply_handle *h, struct err *e);
int sqlite_apply_referrers(struct apply_handle *h,
			   const struct apply_referrers *to, struct err *e);
int sqlite_apply_is_referred(struct apply_handle *h,
			     const struct connector_table *t, struct err *e);

/* -- newer.c --------------------------------------------------------------- */
/* Within the transaction, before anything but the checkpoint is written.
 * ERR_DATA: rows that somebody changed just now. */
int sqlite_newer_find(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e);
/* Likewise: the group's mark into the record of the checkpoint. */
int sqlite_newer_mark(struct apply_handle *h, const struct apply_group *g,
		      struct err *e);
bool sqlite_newer_has_marks(const struct apply_handle *h);
void sqlite_newer_learn(struct apply_handle *h, struct bytes writers);

/* One more; a list for n of them. */
/* Write all rows of the group. ERR_DATA: rejects says why. */
int sqlite_group_write(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e);

/* The functions of struct connector. */
int sqlite_apply_open(const struct apply_setup *setup,
		      struct apply_handle **out, uint64_t *applied_index,
		      struct err *e);
int sqlite_apply_write(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e);
int sqlite_apply_checkpoint(struct apply_handle *h, uint64_t *out,
			    struct err *e);
int sqlite_apply_find(struct apply_handle *h, const struct apply_row *row,
		      uint64_t *digest, struct err *e);
int sqlite_apply_count(struct apply_handle *h, size_t table, uint64_t *n,
		       struct err *e);
int sqlite_apply_count_writes(struct apply_handle *h, struct apply_writes *out,
			      struct err *e);
int sqlite_apply_look(struct apply_handle *h, size_t table,
		      struct apply_sight *out, struct err *e);
int sqlite_apply_run(struct apply_handle *h, const char *sql, struct err *e);
void sqlite_apply_interrupt(struct apply_handle *h);
void sqlite_apply_close(struct apply_handle *h);

#endif
