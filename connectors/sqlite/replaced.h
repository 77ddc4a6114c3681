/* Recognizes a bidirectional table that was replaced, and how. SQLite logs no
 * DDL, but sqlite_schema numbers its objects in the order of their creation,
 * and a rename keeps the number. The capture's thread. */
#ifndef CONNECTORS_SQLITE_REPLACED_H
#define CONNECTORS_SQLITE_REPLACED_H

#include "connectors/sqlite/capture.h"

/* Records the schema in h->at, once all tables have been verified. */
int sqlite_replaced_record(struct capture_handle *h, int64_t version,
			   struct err *e);
/* Decides in h->at how replaced tables are resynchronized. Call it before their
 * triggers are reinstalled. */
int sqlite_replaced_classify(struct capture_handle *h, struct err *e);
/* If a paused table is gone, any later one of its name is another. */
void sqlite_replaced_check_paused(struct capture_handle *h,
				  struct position_table *t);
/* capture.place_batch */
enum copy_order sqlite_replaced_place(const struct capture_healing *table,
				      struct bytes writers);

#endif
