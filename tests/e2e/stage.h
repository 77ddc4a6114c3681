/* A stage: three real nodes and the definition that they were given, for tests
 * of the whole. Everything is asked at the nodes' doors; every wait has a
 * deadline and fails the test with what was seen last.
 *
 * One thread: the one that opened it. */
#ifndef TESTS_E2E_STAGE_H
#define TESTS_E2E_STAGE_H

#include "bench/work.h"
#include "tests/e2e/links.h"

/* STAGE_WAIT_MS: until something hangs for certain, on a busy machine, too. */
enum { STAGE_NODES = 3, STAGE_WAIT_MS = 120000 };

struct stage {
	struct fleet *fleet;
};

void stage_open(struct stage *s);
/* With more lines in each node file. */
void stage_open_with(struct stage *s, const char *node_lines);
/* With another synodd than this build's. */
void stage_open_program(struct stage *s, const char *synodd);
void stage_close(struct stage *s);
/* Fail the test; says where the nodes' logs are, and keeps them. */
__attribute__((noreturn, format(printf, 2, 3))) void
stage_fail(struct stage *s, const char *fmt, ...);

/* The number that a variable of the environment has, or else the preset. */
int64_t stage_setting(const char *name, int64_t preset);

/* For whoever waits: the time, and a nap between two looks. */
int64_t stage_now_ms(void);
void stage_nap_ms(long ms);
/* Such a nap of a wait that ends then: behind its end, stage_fail. */
__attribute__((format(printf, 3, 4))) void
stage_nap_until(struct stage *s, int64_t until_ms, const char *fmt, ...);

/* Nodes die by SIGKILL. One that was started may not answer yet. */
void stage_kill_all(struct stage *s);
void stage_start(struct stage *s, unsigned node);
void stage_start_all(struct stage *s);
/* The owner of the task dies, and is started at once. */
void stage_restart_owner(struct stage *s, const char *task);
/* All nodes answer, and have what their leader had. */
void stage_wait_ready(struct stage *s);

/* One request to some node that answers; free with answer_free. Fails the test
 * when none does within the wait, or when the answer is a problem. */
Synod__Admin__Response *stage_ask(struct stage *s,
				  const Synod__Admin__Request *question);

/* Declare `text` (connections and syncs). */
void stage_define(struct stage *s, const char *text);
__attribute__((format(printf, 2, 3))) void stage_definef(struct stage *s,
							 const char *fmt, ...);
/* "synod: 1", the sides' connections and one sync "pair" over `lines`. */
void stage_define_pair(struct stage *s, const struct side *a,
		       const struct side *b, const char *lines);
/* Every task has an owner that says it runs, and nothing is being loaded. */
void stage_wait_running(struct stage *s);
/* The place of the node that owns a task ("a/capture"), in the fleet. Fails
 * when nobody does within the wait. */
unsigned stage_owner(struct stage *s, const char *task);
/* The leader's place. */
unsigned stage_leader(struct stage *s);

/* Has the log of this node a line with the text; wait until some node's has. */
bool stage_log_says(struct stage *s, unsigned node, const char *text);
void stage_wait_logged(struct stage *s, const char *text);

/* Does the query give the same rows on both? Else why has the first ones that
 * differ. */
bool stage_is_equal(struct side_link *a, struct side_link *b, const char *sql,
		    char *why, size_t cap);
/* Both queries give the same rows within the deadline; else the test fails and
 * shows the first rows that differ. */
void stage_wait_equal(struct stage *s, const struct side *a,
		      const struct side *b, const char *sql);
/* Rows that were told again behind gaps of a connection, as `gap show` lists
 * them: page by page from the log. */
size_t stage_gap_rows(struct stage *s, const char *connection);

#endif
