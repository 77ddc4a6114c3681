/* Ingest: messages of a broker become changes of the tables that a definition
 * makes of its topics. docs/guides/ingest.md is the manual.
 *
 * What a kind has to fill (it links synod_ingest):
 *   traits   gives_what_fits. Then no plan asks `describe` about a table that
 *            is read, and `refuses` may say NULL to all.
 *   options  INGEST_OPTIONS, and for a broker EVENT_OPTIONS. If the broker
 *            keeps past messages, also INGEST_START_OPTION, which the
 *            connector evaluates itself.
 *   check    calls ingest_check with all its tables.
 *   capture  ingest_open in open; in poll ingest_take for each message, then
 *            change_end if w->is_open. A table that is paused is not in the
 *            setup, and its messages would be passed over: while
 *            setup.n_paused, keep its position or read nothing.
 *
 * A handle belongs to one thread, and does no I/O. */
#ifndef CONNECTORS_COMMON_INGEST_INGEST_H
#define CONNECTORS_COMMON_INGEST_INGEST_H

#include "connectors/common/session/option.h"
#include "connectors/interface/capture.h"
#include "connectors/interface/describe.h"
#include "proto/change.h"

extern const char *const ingest_missings[], *const ingest_epochs[],
						    *const ingest_starts[];

/* clang-format off */
#define INGEST_OPTIONS \
	{.name = "missing", \
	 .doc = "Source only: what happens when a message omits a field. " \
		"keep leaves the column unchanged (a new row gets the " \
		"default), null sets it to NULL if it is nullable, and " \
		"refuse makes the message a dead letter.", \
	 .preset = "keep", .words = ingest_missings}, \
	{.name = "epoch", \
	 .doc = "Source only: unit of timestamps that arrive as numbers. " \
		"auto picks the unit that gives a date between 1980 and " \
		"2200.", \
	 .preset = "auto", .words = ingest_epochs}
#define INGEST_START_OPTION \
	{.name = "start", \
	 .doc = "Source only: whether to start with the oldest available " \
		"message or with the next new one.", \
	 .preset = "earliest", .words = ingest_starts}
/* clang-format on */

/* What stands in the way of those tables that are read, and what their messages
 * have to be like. separator: as of ingest_open. */
void ingest_check(const struct option_source *options, char separator,
		  const struct connector_table *tables, size_t n,
		  struct connector_findings *out);

struct ingest_message {
	const char *topic;  /* as it came; a table's name may be a pattern */
	struct bytes key;   /* data NULL: it has none */
	struct bytes value; /* data NULL: a tombstone */
	int64_t time_us;    /* 0: not known */
	const char *place;  /* for people: "partition 3, offset 17" */
	bool is_load;       /* it is a state that was there: retained */
	bool is_object;     /* it has to be one: a line of a file */
	/* The headers synod-unchanged and synod-moved-to; or empty. */
	struct bytes unchanged, moved_to;
	/* If the key or the value was decoded into JSON: what a Kafka Connect
	 * schema would say of it. Otherwise empty. */
	struct bytes key_schema, value_schema;
	/* Not NULL: why it could not be decoded. It becomes a dead letter. */
	const char *unreadable;
	/* One a table of the setup: those that may take it. NULL: all. */
	const bool *tables;
};

struct ingest;

/* separator: between the levels of a topic's name, of which a table's name may
 * take one as a field: plant/{machine}/temperature. 0: there are no levels.
 * Borrows all until it is closed. ERR_INVALID: an option. */
int ingest_open(const struct capture_setup *setup,
		const struct option_source *options, char separator,
		struct ingest **out, struct err *e);
void ingest_close(struct ingest *in); /* NULL is allowed */

/* What to subscribe to for the table at this place of the setup: its name, with
 * `any` for each level that is a field. It lives as long as the handle. */
const char *ingest_topic(struct ingest *in, size_t table, const char *any);

/* Adds what the message says to w, within a transaction that it begins where
 * none is open; the caller ends the last. A message that cannot be read becomes
 * a dead letter; one of no table is passed over. */
void ingest_take(struct ingest *in, const struct ingest_message *m,
		 struct change_writer *w);

#endif
