/* Ordeal: the one campaign for all targets that are no SQL server. A writer
 * inserts, updates and deletes rows 1 to ORDEAL_KEYS of PostgreSQL's
 *   public.item (id bigint primary key, n bigint, note text)
 * which is empty at first; each write has an n of its own, from 1 on, and the
 * note "note N". The sync "pair" goes from "a" to the connection "b". Meanwhile
 * its owners are killed (SYNOD_KILLS, 3) and frozen until another has gone on
 * (SYNOD_ZOMBIES, 1). Then the target must have what the writer did.
 *
 * One thread: the main one. As stage.h, it fails the test. */
#ifndef TESTS_E2E_ORDEAL_H
#define TESTS_E2E_ORDEAL_H

#include "tests/e2e/rig.h"

enum { ORDEAL_KEYS = 200 };

enum ordeal_promise {
	ORDEAL_ONCE,       /* each change once, in order for its key */
	ORDEAL_MAY_REPEAT, /* likewise, when ids that came before are dropped */
	ORDEAL_LAST_STATE, /* the rows that there are in the end */
	ORDEAL__N
};

struct ordeal;

struct ordeal_spec {
	const char *connection; /* "  b: {type: redis, ...}\n" */
	const char *node_lines; /* more for each node file, or NULL */
	const char *table;      /* the item of `tables`, in one line; NULL:
				 * "public.item" */
	const char
		*sync_lines; /* more for the sync, four blanks deep, or NULL */
	bool creates_tables; /* as acts_define_creating */
	bool is_short;       /* 3 kills and 1 zombie, also at night */
	long slower_ms; /* between transactions, for a target that is slow */
	enum ordeal_promise promise;
	/* Tells ALL that the target has now, from its beginning, by the
	 * functions below. It is called again and again; where the target
	 * cannot be read at the moment, it may tell less. */
	void (*read)(void *ctx, struct ordeal *o);
	/* Before the definition is given, for secrets and the like; or NULL. */
	void (*prepare)(void *ctx, struct rig *r);
	/* Behind the kills, while the writer goes on: what else is to be
	 * survived, such as a server that dies and returns; or NULL. */
	void (*disturb)(void *ctx, struct ordeal *o);
	void *ctx;
};

void ordeal_run(const struct ordeal_spec *spec);
/* SYNOD_KILLS is set: cases that are too long for a push run, too. */
bool ordeal_is_nightly(void);

/* -- for `read` ------------------------------------------------------------ */
/* A message in Debezium's format, with or without schema. One of no bytes is a
 * tombstone, and passed over. */
void ordeal_message(struct ordeal *o, const char *id, const void *json,
		    size_t len);
/* A file of such messages, one a line, whose ids stand in them. */
void ordeal_lines(struct ordeal *o, const char *path);
/* The same of any other format. n 0: the row was deleted. */
void ordeal_change(struct ordeal *o, const char *id, int64_t key, int64_t n);
/* With ORDEAL_LAST_STATE: a row that is there. */
void ordeal_row(struct ordeal *o, int64_t key, int64_t n);

/* -- for `disturb` --------------------------------------------------------- */
struct rig *ordeal_rig(struct ordeal *o);
/* Until the target has something that is written from now on. */
void ordeal_wait_progress(struct ordeal *o);

#endif
