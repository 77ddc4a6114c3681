/* Suite: the cases that every connector has to pass, as a source and as a
 * target (suite_test.c), and the adapter by which each kind takes part.
 *
 * The sync "pair" replicates records {ref, n} one way between the SQLite table
 * "item" of the connection "local" and the connection "system", which is the
 * one under test. Records are numbered from 1, and n is SUITE_FACTOR * ref.
 *
 * One thread: the main one. As in stage.h, whatever goes wrong fails the
 * test. */
#ifndef TESTS_E2E_SUITE_SUITE_H
#define TESTS_E2E_SUITE_SUITE_H

#include "base/bytes.h"
#include "tests/e2e/peer.h"
#include "tests/e2e/rig.h"

enum { SUITE_FACTOR = 7, SUITE_TEXT_BYTES = 2048 };

/* For printf, with ref and n. */
#define SUITE_RECORD "{\"ref\":%d,\"n\":%d}"

struct suite;

/* NAME.c defines `const struct suite_adapter suite_NAME`. */
struct suite_adapter {
	const char *name; /* of the ctest entry, and the program's argument */
	const char *type; /* of the connector */
	enum side_kind side; /* of rig.b, for a SQL database */
	/* How many records the connector's other tests write; 0: 1,000. */
	int n_usual;
	/* As a target it promises "at least once". */
	bool may_repeat;
	/* No server stands behind it whose limits could be lowered. */
	bool has_no_limits;

	/* Skips the case where its server is not installed. Comes before the
	 * nodes start. May be NULL. */
	void (*prepare)(struct suite *s);
	/* Starts the system, with tight limits if s->is_tight, and calls
	 * suite_connect. Without a server, it can keep files in s->rig.dir. */
	void (*open)(struct suite *s);
	/* Frees what is not the rig or the peer, before these are closed. May
	 * be NULL. */
	void (*release)(struct suite *s);

	/* As a source: somebody writes these records. NULL: it is none. */
	void (*put)(struct suite *s, int first, int last);
	/* As a target: reports all that it has by suite_see, each time from the
	 * beginning. NULL: it is none. */
	void (*read)(struct suite *s);

	/* The server stops, or starts again with its data. NULL: no server. */
	void (*set_down)(struct suite *s, bool is_down);
	/* It keeps its connections and answers nothing, or goes on. False: it
	 * cannot in this direction. May be NULL. */
	bool (*set_frozen)(struct suite *s, bool is_frozen);
};

struct suite {
	const struct suite_adapter *adapter;
	bool is_source, is_tight;
	struct rig rig;
	struct peer peer; /* for the adapter; closed by the suite */
	char connection[SUITE_TEXT_BYTES];
	/* The item of `tables`; an adapter may set another one than "item". */
	const char *table;

	/* -- suite.c -- */
	bool is_open;
	bool is_spoiled;   /* a case failed or ended in a stop: begin anew */
	bool may_repeat;   /* records may be in the target more than once */
	int n_put, n_seen; /* records: written, and distinct in the target */
	bool *is_seen;
};

/* -- for adapters ---------------------------------------------------------- */
/* The settings of the connection: "{ type: redis, ... }". */
__attribute__((format(printf, 2, 3))) void suite_connect(struct suite *s,
							 const char *fmt, ...);
void suite_see(struct suite *s, int64_t ref, int64_t n);
/* A record as JSON, alone or in Debezium's envelope. */
void suite_see_json(struct suite *s, struct bytes json);
/* A file in the peer's folder with one of those on each line. */
void suite_see_file(struct suite *s, const char *name);
/* set_down and set_frozen of a server that is s->peer. */
void suite_set_peer_down(struct suite *s, bool is_down);
bool suite_set_peer_frozen(struct suite *s, bool is_frozen);
/* The same as put and read, of the table "item" in a SQL database. */
void suite_insert(const struct side *side, int first, int last);
void suite_select(struct suite *s, const struct side *side);

/* -- for cases ------------------------------------------------------------- */
/* Starts nodes and system, as adapter, is_source and is_tight say. */
void suite_open(struct suite *s);
void suite_close(struct suite *s); /* accepts one that is not open */
/* False: the plan has refused the definition, and its reason is printed. */
bool suite_define(struct suite *s);
/* The source gets so many more records. */
void suite_put(struct suite *s, int n);
/* Until the target has every record. Fails when nothing arrives for 10 seconds
 * and `status` names no problem of the sync. may_stop: a problem that lasts
 * ends the wait, too, and the result is false. */
bool suite_wait_whole(struct suite *s, bool may_stop);
/* Fails unless `status` names a problem of the sync within 10 seconds, and
 * does not call it running. */
void suite_wait_problem(struct suite *s);
/* Until `status` names none. */
void suite_wait_well(struct suite *s);

#endif
