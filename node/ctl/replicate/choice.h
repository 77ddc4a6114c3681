/* The choice of the target's column types (docs/guides/change-product.md):
 *
 *   cast.c          applies --cast
 *   survey.c        counts the kinds of values in the source
 *   choice.c        picks a type that holds them, with choice_server.c or
 *                   choice_sqlite.c, and then the collation
 *   key_sizes.c     fits keys and rows into the limits of MariaDB and MySQL
 *   conversion.c    writes the expressions that convert the values
 *   choice_state.c  stores the result, and shows it in the plan
 *
 * One thread. Everything lives in the arena of the command. */
#ifndef NODE_CTL_REPLICATE_CHOICE_H
#define NODE_CTL_REPLICATE_CHOICE_H

#include "node/ctl/replicate/replicate.h"

/* Each value of SQLite has one kind. A server enforces its types, so there only
 * zero dates, NUL characters and unfit values are counted. */
enum cell_kind {
	CELL_FLAG,    /* the integers 0 and 1 */
	CELL_SECONDS, /* integers that can be a Unix time */
	CELL_MILLIS,
	CELL_INTEGER,
	CELL_REAL,
	CELL_BLOB,
	CELL_BAD_TEXT, /* not UTF-8; this and the following ones are text */
	CELL_NUL,
	CELL_DIGITS,
	CELL_TRUTH, /* t, f, true or false */
	CELL_ZERO_DATE,
	CELL_DATE,
	CELL_TIME,
	CELL_DATETIME,
	CELL_ZONED,
	CELL_NANOS,
	CELL_UUID,
	CELL_HEX_UUID,
	CELL_TEXT,
	CELL_UNFIT, /* column_choice.unfit holds, or a real is infinite */
	CELL__N
};

#define CELLS(kind) (1U << CELL_##kind)
#define CELLS_INTEGERS \
	(CELLS(FLAG) | CELLS(SECONDS) | CELLS(MILLIS) | CELLS(INTEGER))
#define CELLS_TEXTS (CELLS(UNFIT) - CELLS(NUL))

struct type_survey {
	uint64_t counts[CELL__N];
	unsigned kinds; /* a bit for each count that is not 0 */
	uint64_t chars_max, bytes_max;
	/* The rest is only known for SQLite. */
	int whole_max, scale_max; /* digits before and after the point */
	uint64_t n_nulls;
	bool has_offset, has_non_json;
	bool has_odd_key; /* a date or UUID is not in the form of Synod's keys
			   */
	bool has_case_twins; /* texts differ only in the case of non-ASCII */
};

/* What is stored for a column. Texts other than `type` may be NULL. */
struct column_rule {
	const char *type;
	const char *final_type; /* from the cut-over on */
	const char *to, *from;  /* expressions of the definition */
	const char *read;       /* SQL that has the effect of `to` */
	const char *why_unstreamed;
	const char *note; /* for the plan, with `count` values */
	json_int_t count;
	const char *default_value; /* replaces the source's; "": none */
	int is_nullable;           /* although the source's is not */
	int is_retyped;            /* its values are of another kind now */
};

struct column_choice {
	struct table_choice *table;
	const struct connector_column *source;
	const char *name;             /* quoted for the source */
	struct column_choice *parent; /* that a foreign key references */
	bool is_unique; /* it is in a unique index or a foreign key */
	bool is_linked; /* it is in the primary key or a foreign key */
	bool ignores_case, has_zero_default, is_cast;
	enum value_type meant; /* by its declaration; 0: that says nothing */
	/* A server's column gets `preferred` unless a row meets this condition.
	 * Both may be NULL. */
	const char *preferred, *unfit;
	int key_length; /* to which it was limited; or 0 */
	struct type_survey values;
	struct column_rule rule;
};

struct table_choice {
	const char *name; /* canonical, in the source */
	struct object_span objects;
	struct column_choice *columns;
	size_t n;
};

struct chooser {
	struct replicate *r;
	const struct connector *from, *into;
	const struct ddl_writer *reader; /* quotes for the source */
	struct sql_client source, target;
	struct table_choice *tables;
	size_t n;
	const char *citext; /* its qualified name; NULL: it is unavailable */
	bool is_django;
};

/* -- choice.c -------------------------------------------------------------- */
/* Chooses and stores the rules of the tables that the target lacks. */
int choice_run(struct replicate *r, const struct schema_translation *x);
/* NULL: the table has no such column. */
struct column_choice *choice_find(const struct table_choice *t,
				  const char *column);
/* Appends to the column's note. */
void choice_add_note(struct chooser *k, struct column_choice *c,
		     const char *note);
/* "table.column" */
const char *choice_label(struct replicate *r, const char *table,
			 const char *column);
/* The target's usual type for such values. */
const char *choice_home_type(const struct chooser *k, enum value_type type);
/* For the plan. A key may yet get a shorter type. */
const char *choice_describe_type(const struct chooser *k, const char *type);
/* A key cannot be NULL, and only PostgreSQL has -infinity. */
bool choice_takes_zero_dates(const struct chooser *k,
			     const struct column_choice *c);

/* -- choice_server.c ------------------------------------------------------- */
/* Before the survey: sets `preferred` and `unfit`. */
void choice_server_prefer(struct chooser *k, struct column_choice *c);
void choice_server_pick(struct chooser *k, struct column_choice *c);

/* -- choice_sqlite.c ------------------------------------------------------- */
/* Can a column of this type hold all values that the survey has found? */
bool choice_sqlite_holds(const struct chooser *k, const struct column_choice *c,
			 enum value_type type);
void choice_sqlite_pick(struct chooser *k, struct column_choice *c);

/* -- cast.c ---------------------------------------------------------------- */
int cast_apply(struct chooser *k);
/* Fails if the source has values that their casts would reject. */
int cast_check_values(struct chooser *k);

/* -- survey.c -------------------------------------------------------------- */
int survey_run(struct chooser *k);

/* -- key_sizes.c ----------------------------------------------------------- */
/* Gives text and binary columns of keys types that can be indexed, and shortens
 * the table's keys and rows to the server's limits. */
void key_sizes_fit(struct chooser *k, struct table_choice *t);

/* -- conversion.c ---------------------------------------------------------- */
/* The logical type that a connector reports for a column of this type. */
enum value_type conversion_type_of(enum native_kind dialect, const char *type);
/* Completes a rule whose type is final. */
int conversion_choose(struct chooser *k, struct column_choice *c);

/* -- choice_state.c -------------------------------------------------------- */
void choice_store(struct replicate *r, const struct table_choice *t);
bool choice_is_stored(const struct replicate *r, const char *table);
/* All zero if there is none. It borrows from r->state. */
struct column_rule choice_load(const struct replicate *r, const char *table,
			       const char *column);

#endif
