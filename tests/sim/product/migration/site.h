/* A simulated SQL database whose tables can be altered, with the stream of its
 * transactions. Owned by the world; one thread.
 *
 * A column's number is its identity for the applications and the oracle, and is
 * the same on all sites. Synod sees only its name and its ID on one site. */
#ifndef TESTS_SIM_PRODUCT_MIGRATION_SITE_H
#define TESTS_SIM_PRODUCT_MIGRATION_SITE_H

#include "connectors/interface/shape.h"
#include "tests/sim/product/world.h"

enum {
	SITE_TABLES = 2, /* numbered from 0 */
	SITE_KEYS = 18,  /* numbered from 1 */
	SITE_COLUMNS = 10,
	SITE_FIELDS_MAX = 32,
	SITE_SYNCS = 2,
	SITE_NAME_BYTES = 16,
};

/* The first columns of every table. These three are never dropped. */
enum { COLUMN_KEY, COLUMN_VERSION, COLUMN_COUNTER, COLUMN_FIRST_PLAIN };

struct site_column {
	uint32_t id; /* 0: the site lacks it */
	char name[SITE_NAME_BYTES];
	uint32_t preset; /* the default; 0: NULL */
};

/* Immutable: an ALTER TABLE makes a new one in the world's arena. */
struct site_layout {
	uint32_t version; /* the number of ALTERs so far */
	struct site_column columns[SITE_COLUMNS];
	const struct site_layout *previous;
};

struct site_row {
	/* 0 is NULL. A row whose key is NULL does not exist. */
	uint32_t cells[SITE_COLUMNS];
	size_t writer; /* 1 + its transaction's place in the stream; 0: Synod */
};

struct site_write {
	uint32_t table;
	const struct site_layout *layout;
	struct site_row before, after;
	bool is_partial; /* the stream omits the values that did not change */
};

/* An application's writes, an ALTER TABLE, or a transaction of Synod. */
struct site_transaction {
	int64_t stamp_us;
	struct site_write *writes;
	size_t n;
	size_t segment; /* the most writes in one batch; 0: all */
	uint32_t altered_table;
	const struct site_layout *altered;
	uint32_t echo_task;
	uint64_t echo_index;
	struct bytes mark;
};

struct site_table {
	const struct site_layout *layout;
	struct site_row rows[SITE_KEYS + 1];
	uint32_t n_constraints;
	int rejection;         /* the error for any write of Synod, or 0 */
	uint32_t rejected_key; /* Synod cannot write this row; 0: none */
};

struct site {
	struct world *w;
	uint32_t id;
	bool has_marks;      /* it skips rows that were just changed */
	bool checks_at_open; /* else it finds an unfit table at its first row */
	struct site_table tables[SITE_TABLES];
	struct checkpoint checkpoints[SITE_SYNCS + 1];
	uint64_t last_event; /* of a broker without transactions: its place */
	struct site_transaction *stream;
	size_t n, cap;
	size_t first; /* the stream is readable from here on */
	uint64_t slot_epoch, boot;
	int64_t down_until_us;
};

static inline uint32_t site_key(const struct site_row *row)
{
	return row->cells[COLUMN_KEY];
}
/* It changes with each constraint, which the stream does not show. */
static inline uint32_t site_catalog_version(const struct site *s)
{
	return s->tables[0].n_constraints + s->tables[1].n_constraints;
}
/* Each sync has its own IDs for the same tables. */
static inline uint32_t site_table_of(uint32_t table_id)
{
	return (table_id - 1) % SITE_TABLES;
}
const char *site_table_name(uint32_t table);
/* The column's number; SITE_COLUMNS if there is none. */
uint32_t site_find_column(const struct site_layout *layout, const char *name);
/* A row with this key and the defaults. */
struct site_row site_new_row(const struct site_layout *layout, uint32_t key);
/* Appends it to the stream. The caller has changed the rows. */
void site_commit(struct site *s, struct site_transaction t);
/* Adds, renames or, if `to` has no name, drops a column. */
void site_alter(struct site *s, uint32_t table, uint32_t column,
		struct site_column to);
void site_trace_row(const struct site *s, const char *what, uint32_t table,
		    const struct site_row *row);

/* -- rows in the forms of the product -------------------------------------- */
struct value site_value(uint32_t cell);
uint32_t site_cell(const struct value *v);
/* One value for each field of t; absent where the layout has no column. */
void site_values(const struct connector_table *t,
		 const struct site_layout *layout, const struct site_row *row,
		 struct value out[SITE_FIELDS_MAX]);
uint32_t site_decode_key(struct bytes key);
/* How `now` differs from an earlier layout. Its digest is its version. Lives in
 * the world's arena. */
const struct capture_shape *site_shape(struct world *w, uint32_t table_id,
				       const struct site_layout *known,
				       const struct site_layout *now);

#endif
