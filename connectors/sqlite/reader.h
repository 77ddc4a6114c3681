/* Reader: a table as it stands, row by row, for a comparison. See struct
 * connector. */
#ifndef CONNECTORS_SQLITE_READER_H
#define CONNECTORS_SQLITE_READER_H

#include "connectors/interface/apply_abilities.h"
#include "connectors/interface/read.h"

int sqlite_reader_open(const struct connector_target *t,
		       const struct connector_table *table,
		       struct reader_handle **out, struct err *e);
int sqlite_reader_turn(struct reader_handle *h,
		       const struct connector_table *table, struct err *e);
/* On a borrowed connection: that of the seat, unless this is NULL. */
struct db;
struct writer_seat;
int sqlite_reader_open_on(struct db *db, struct writer_seat *seat,
			  const struct connector_table *table,
			  struct reader_handle **out, struct err *e);
int sqlite_reader_open_beside(struct reader_handle *h,
			      const struct connector_table *table,
			      struct reader_handle **out, struct err *e);
int sqlite_reader_next(struct reader_handle *h, size_t max,
		       const struct reader_sink *sink, struct err *e);
int sqlite_reader_find(struct reader_handle *h, const struct bytes *keys,
		       size_t n, const struct reader_sink *sink, struct err *e);
int sqlite_reader_find_by(struct reader_handle *h,
			  const struct reader_match *match,
			  const struct reader_sink *sink, struct err *e);
int sqlite_reader_referrers(struct reader_handle *h,
			    const struct apply_referrers *to, struct err *e);
void sqlite_reader_seek(struct reader_handle *h, struct bytes after);
int sqlite_reader_checksum_start(struct reader_handle *h,
				 const struct reader_range *range,
				 struct err *e);
int sqlite_reader_checksum_finish(struct reader_handle *h,
				  struct reader_checksum *out, struct err *e);
uint64_t sqlite_reader_estimate(struct reader_handle *h);
void sqlite_reader_interrupt(struct reader_handle *h);
void sqlite_reader_close(struct reader_handle *h);

#endif
