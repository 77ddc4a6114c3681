/* Sink: the target of an apply task in a test: a rig, the handle that writes to
 * it, and groups made by hand. One for the program. Everything fails the test
 * when it cannot. One thread. */
#ifndef TESTS_IT_CONNECTOR_SINK_H
#define TESTS_IT_CONNECTOR_SINK_H

#include "tests/it/connector/rig.h"

enum { SINK_TASK = 65 };

struct sink {
	struct rig target;
	struct apply_handle *apply;
	uint64_t applied; /* the checkpoint, as far as we were told */
	bool may_mark, writes_over;
	bool are_there;    /* the log says so of rows that are PUT */
	bool are_updates;  /* their source says so */
	bool are_moves;    /* deletes with an heir, as the task makes them */
	struct bytes mark; /* of the next groups */
	int per_txn; /* so many rows were one transaction; 0: nobody knows */
	struct err why;
	struct apply_rejects rejects; /* of the last sink_refuse */
};
extern struct sink sink;

void sink_must(int error); /* with the text in sink.why */
int sink_open_apply(uint64_t epoch, struct apply_handle **out);
void sink_close_apply(struct apply_handle *h);
/* The sink gets a new owner. */
void sink_reopen(uint64_t epoch);
/* All of a batch as one group. */
int sink_write_bytes(struct apply_handle *h, struct bytes changes,
		     bool is_authority, struct apply_rejects *rejects);

/* -- a table t(id bigint primary key, a text, ...) as number 1 ------------- */
/* In a database of this name; `more` follows in its definition. Opens epoch 10.
 */
void sink_open(const char *name, const char *more);
void sink_close(void);
/* The integer and the text as values. */
struct value sink_int(int64_t n);
struct value sink_text(const char *text);
/* Rows by hand: begin, add, and write, which takes them. */
void sink_begin(struct change_writer *w);
void sink_add(struct change_writer *w, enum change_op op, int64_t id,
	      const char *a);
void sink_add_text(struct change_writer *w, enum change_op op, int64_t id,
		   struct bytes a);
/* Of any table; the first value is the key, of a DELETE or ABSENT the only
 * one. */
void sink_add_values(struct change_writer *w, uint32_t table_id,
		     enum change_op op, const struct value *values, uint32_t n);
int sink_write(struct apply_handle *h, struct change_writer *w,
	       bool is_authority, struct apply_rejects *rejects);
/* Likewise by the sink's own handle: all are written; so many are refused. */
void sink_accept(struct change_writer *w, bool is_authority);
void sink_refuse(struct change_writer *w, bool is_authority, size_t n);
/* A call of a transaction of several; or one that is not committed yet (the
 * caller moves `applied` when it is). */
enum sink_piece { SINK_FIRST, SINK_NEXT, SINK_LAST, SINK_WAITING };
int sink_write_piece(struct apply_handle *h, struct change_writer *w,
		     enum sink_piece piece, struct apply_rejects *rejects);
/* The first value of the answer is this. */
void sink_expect(const char *sql, const char *text);
void sink_expect_checkpoint(const char *index);
/* What t has: "1=first,2=null". */
void sink_expect_rows(const char *rows);

/* For the end of the program. */
int sink_tear_down(void **state);

#endif
