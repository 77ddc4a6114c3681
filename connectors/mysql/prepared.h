/* Prepared: XA transactions between their two phases. The binlog has their rows
 * where they were prepared; whether they count says a statement of its own, by
 * any session, a moment or a month later. Until then the events of our tables
 * wait here, as they came.
 *
 * Pure; one thread. */
#ifndef CONNECTORS_MYSQL_PREPARED_H
#define CONNECTORS_MYSQL_PREPARED_H

#include "connectors/mysql/table.h"

struct prepared_txn {
	struct value_buf xid; /* as its XA END says it */
	uint64_t place;       /* in front of it, as my_position_order has it */
	struct binlog_format format;
	/* Each: the bytes of all its rows up to and with this event, and the
	 * event. */
	struct value_buf events;
	/* Some of what it did is no row, or was too much to keep. */
	bool is_untold;
};

struct prepared {
	struct prepared_txn *list;
	size_t n, bytes;
	/* The one whose events are coming. */
	bool is_open;
	struct prepared_txn open;
	uint64_t rows_bytes;
	struct value_buf table_ids; /* of ours in it */
};

void my_prepared_free(struct prepared *p); /* zeroed: nothing to do */
/* One that was open is given up. */
void my_prepared_begin(struct prepared *p, uint64_t place,
		       struct binlog_format format);
/* An event of the open one; bytes: as it came. */
void my_prepared_take(struct prepared *p, const struct table_spec *spec,
		      const struct binlog_event *event, struct bytes bytes);
/* It is prepared, in place of any other of its xid. Transactions are lent until
 * the next one ends or is dropped. */
struct prepared_txn *my_prepared_end(struct prepared *p);
struct prepared_txn *my_prepared_find(const struct prepared *p,
				      struct bytes xid); /* or NULL */
void my_prepared_drop(struct prepared *p, struct prepared_txn *t);
/* Takes t over from the other set. */
void my_prepared_move(struct prepared *p, struct prepared *from,
		      struct prepared_txn *t);
/* The first place of one, from this one on; 0: there is none. */
uint64_t my_prepared_first(const struct prepared *p, uint64_t from);

#endif
