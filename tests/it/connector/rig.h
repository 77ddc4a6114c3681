/* Rig: one database of some kind in a test. It has the connector as the product
 * calls it, tables planned from their own description, and what a capture gives
 * as lines of text. What differs between kinds stands in rig_kind, of which a
 * program is linked with one.
 *
 * Everything fails the test when it cannot. One thread. */
#ifndef TESTS_IT_CONNECTOR_RIG_H
#define TESTS_IT_CONNECTOR_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/arena.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/capture.h"
#include "connectors/interface/describe.h"
#include "proto/definition.pb-c.h"

enum { RIG_TABLES = 8, RIG_WAIT_MS = 120000, RIG_BATCH = 256 << 10 };

/* One connection to one database. */
struct rig {
	void *server; /* the kind's own; borrowed */
	struct arena arena;
	char database[32], user[32], port[8];
	bool is_unnamed; /* its kind may empty the one before it instead */
	Synod__Definition__Option options[8], *option_list[8];
	Synod__Definition__Connection connection;
	struct connector_target target;
	struct connector_table tables[RIG_TABLES];
	size_t n_tables;
	const uint32_t *paused; /* of the next captures */
	size_t n_paused;
	uint32_t level;                     /* likewise; 0: the first */
	struct capture_callbacks callbacks; /* likewise */

	struct connector_findings findings; /* of the last preflight */

	/* The capture, and what it gave. */
	struct capture_handle *capture;
	struct value_buf position;
	char *lines; /* one transaction a line */
	size_t n_lines;
	struct value_buf kept, writers; /* and beside them, all of it */
};

/* -- a kind ---------------------------------------------------------------- */
/* What a kind may lack, and conform all the same. */
enum rig_trait {
	RIG_SERVER = 1 << 0,   /* a process that may die, and ends sessions */
	RIG_TRUNCATE = 1 << 1, /* the statement */
	RIG_WIDTHS = 1 << 2,   /* a column holds only so much */
	RIG_SELF_DELETE = 1 << 3, /* of a row that refers to itself */
	/* Its capture tells: */
	RIG_INSERTS = 1 << 4,           /* an insert from an update */
	RIG_TXNS = 1 << 5,              /* where each transaction ends */
	RIG_IDLE_UPDATES = 1 << 6,      /* updates that changed nothing */
	RIG_ROWS_AS_THEY_WERE = 1 << 7, /* without columns that came later */
	/* An older epoch cannot open its capture. */
	RIG_CAPTURE_FENCE = 1 << 9,
	/* A table heals while it is loaded; else by another gap behind it. */
	RIG_HEALS_IN_LOAD = 1 << 10,
	/* Rejects stand as their rows do in the group. */
	RIG_REJECTS_IN_ORDER = 1 << 11,
	/* An ALTER that gives rows other values is a gap in its stream; else
	 * the capture sees it in the catalog, and begins anew. */
	RIG_ALTER_IS_GAP = 1 << 12,
};
/* The last answer of a session: "1=a,2=b". */
struct rig_answer {
	struct value_buf text;
	size_t n_rows, first_len; /* of the first value */
	char why[256];
};
void rig_answer_add(struct rig_answer *a, int column, const char *value);

struct rig_word {
	const char *from, *to;
};

/* A statement that alters a table; lists end with an empty one. */
struct rig_alteration {
	const char *sql;
	/* Whether the table heals. RIG_CALM_IF_READ: no; but with
	 * RIG_ALTER_IS_GAP only who has read the column before knows that. */
	enum { RIG_CALM, RIG_CALM_IF_READ, RIG_HEALS } outcome;
};

struct rig_kind {
	const struct connector *connector;
	unsigned traits;
	/* Makes the database, and gives the connection its type and options. */
	void (*open)(struct rig *r);
	void (*close)(struct rig *r); /* or NULL */
	void (*end)(void);            /* of the program */

	/* A session of the application; any thread. ask runs statements, and
	 * says false, with why, when one was refused. */
	void *(*dial)(const struct rig *r);
	bool (*ask)(void *session, const char *sql, struct rig_answer *out);
	void (*hang_up)(void *session);

	/* Tests speak MariaDB. What this kind says instead, up to an empty
	 * one; NULL: nothing. */
	const struct rig_word *(*words)(const struct rig *r);
	/* A table of the numbers FIRST to LAST in a column seq, for
	 * seq_1_to_9; NULL: as it is. */
	const char *(*numbers)(void);
	/* Statements; NULL where none is needed. */
	struct {
		const char *text_type;  /* of the column a of a sink */
		const char *checkpoint; /* the name of our table */
		const char *drop_ours;  /* what apply_open made */
		const char *whole_rows; /* changes of t tell the old row */
		const char *turn_log;   /* its log goes on in another file */
		const char *audit; /* each write of item adds its id to audit */
	} sql;
	/* What only this kind can do to the table of alter.h, and the columns
	 * that it needs for that. NULL: its ALTERs are not tried. */
	const struct rig_alteration *alterations;
	const char *altered_columns;
	/* Parts of the texts of errors. */
	struct {
		const char *table; /* t */
		const char *check, *duplicate, *gap;
		const char *new_column, *wider_column; /* b; a */
	} says;
	int ousted[2];   /* what a capture hears that another one took over */
	int takeover_ms; /* at most so long a newer owner waits for an older */

	/* While no capture runs: statements of which it will never hear. */
	void (*lose)(struct rig *r, const char *sql);
	/* With RIG_SERVER: kill it; start it again. */
	void (*crash)(struct rig *r);
	void (*revive)(struct rig *r);
	/* A capture hears of commits long before readers see them, or no more.
	 * NULL: that cannot be had. */
	void (*delay_commits)(struct rig *r, bool is_delayed);
	/* PostgreSQL only: see postgres_rig.h. */
	struct pg_conn *(*commit_unseen)(struct rig *r, const char *sql);
	void (*let_go)(struct rig *r, struct pg_conn *c);
	/* Does a capture wait for rows that somebody writes? NULL: no. */
	bool (*waits_for_writers)(void);
};
extern const struct rig_kind rig_kind;
/* The numbers for a kind that has nothing better. */
#define RIG_NUMBERS                                                         \
	"(with recursive s(seq) as (select FIRST union all select seq + 1 " \
	"from s where seq < LAST) select seq from s) q"

/* -- the database ---------------------------------------------------------- */
void rig_must(int error, const struct err *e);
int64_t rig_now_ms(void);
/* A database of its own; NULL: of any name, and only one such at a time. */
void rig_open(struct rig *r, const char *database);
void rig_close(struct rig *r);
/* One more of its connection. */
void rig_option(struct rig *r, const char *name, const char *value);
/* As the application: in a session of its own; in one of rig_kind.dial. */
void rig_run(struct rig *r, const char *sql);
void rig_run_in(struct rig *r, void *session, const char *sql);
/* The first value of the answer; all of it. Until the next call. */
const char *rig_text(struct rig *r, const char *sql);
const char *rig_rows(struct rig *r, const char *sql);

/* Plan a table from its description: both ways, loaded or not. */
struct connector_table *rig_plan(struct rig *r, uint32_t id, const char *name,
				 bool wants_load);
Synod__Definition__Field *rig_field(struct rig *r,
				    const struct connector_column *c);
/* The tests own what the contract lends as const. */
Synod__Definition__Side *rig_side(const struct connector_table *t);

/* rig_open, rig_run, and t is planned as table 1, without a load. */
struct connector_table *rig_open_with(struct rig *r, const char *database,
				      const char *sql);
/* For the end of the program. */
int rig_tear_down(void **state);

/* -- preflight ------------------------------------------------------------- */
void rig_drop_replica_findings(struct connector_findings *f);
/* Checks the connection with its tables, and keeps the findings that matter in
 * checked mode. Returns how many of them are fatal. */
size_t rig_preflight(struct rig *r);
/* The first finding of it that has this in its text, or NULL; one that there
 * must be. */
const struct connector_finding *rig_said(const struct rig *r, const char *part);
const struct connector_finding *rig_finding(const struct rig *r,
					    const char *part);

/* -- capture --------------------------------------------------------------- */
/* From the position that the rig holds (none: the first time). */
void rig_start(struct rig *r, uint64_t epoch);
int rig_try_start(struct rig *r, uint64_t epoch, struct err *e);
/* Only the first half of that: the source is taken over. */
int rig_try_open(struct rig *r, uint64_t epoch, struct err *e);
void rig_stop(struct rig *r);
/* One poll, into a writer that the caller has made; the position moves. */
int rig_poll_into(struct rig *r, size_t bytes_max, int wait_ms,
		  struct change_writer *w, struct err *e);
/* One poll; what came is added to lines. How many lines came, or an error. */
int rig_poll(struct rig *r, size_t bytes_max, int wait_ms, struct err *e);
int rig_confirm(struct rig *r, struct err *e);
/* Poll and confirm until the lines are these; they are taken away. A kind
 * without RIG_TXNS may give local ones that follow each other as one. */
void rig_expect(struct rig *r, const char *lines);
/* Until so many lines are there. */
void rig_wait(struct rig *r, size_t n_lines);
void rig_add_line(struct rig *r, const char *line);
void rig_clear(struct rig *r);
/* Poll until that fails: with this code, and this in its text. */
void rig_await_error(struct rig *r, int code, const char *text);
/* Likewise with ERR_SCHEMA, behind these lines, which are taken away. */
void rig_expect_stop(struct rig *r, const char *lines, const char *text);
struct capture_figures rig_figures(struct rig *r);
/* Until every table that wants it is loaded, and the position says so. */
void rig_await_loaded(struct rig *r);

/* -- gaps ------------------------------------------------------------------ */
/* A new capture is refused, or soon its poll; the text says what was lost. */
void rig_expect_gap(struct rig *r, uint64_t epoch, const char *text);
/* The position becomes the one behind the gap. */
int rig_try_leave_gap(struct rig *r, bool *is_rewound, struct err *e);
/* And a new capture goes on from there. True: what others have is newer. */
bool rig_leave_gap(struct rig *r, uint64_t epoch);
size_t rig_healing(struct rig *r); /* tables */
/* Have rows looked up by their ids; n is 0 or at most 8. */
struct rig_probe {
	uint32_t table_id;
	const int64_t *ids;
	size_t n;
	bool is_last;
};
int rig_try_probe(struct rig *r, const struct rig_probe *p, struct err *e);
void rig_probe(struct rig *r, uint32_t table_id, const int64_t *ids, size_t n,
	       bool is_last);
/* Nothing more of it is to be looked up: until it has healed. */
void rig_heal(struct rig *r, uint32_t table_id);

/* -- apply ----------------------------------------------------------------- */
/* A group of all changes of a batch; is_authority for its READs. The caller
 * frees the rows. */
struct rig_group {
	struct apply_group group;
	struct apply_row *rows;
};
void rig_group(struct rig *r, struct bytes changes, bool is_authority,
	       struct rig_group *out);
/* The key of a row that has a number for one, in the arena. */
struct bytes rig_key(struct rig *r, int64_t id);
/* Values as lines have them, appended to the text in buf. */
void rig_print(char *buf, size_t cap, const struct value *values, int n);

#endif
