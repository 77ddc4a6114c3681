/* Reader: a table as it stands, in the order of its key, over a session of its
 * own. As interface/read.h says. */
#ifndef CONNECTORS_POSTGRES_READER_H
#define CONNECTORS_POSTGRES_READER_H

#include "connectors/interface/apply_abilities.h"
#include "connectors/interface/read.h"

int pg_reader_open(const struct connector_target *t,
		   const struct connector_table *table,
		   struct reader_handle **out, struct err *e);
/* On a borrowed session. */
struct session;
int pg_reader_open_on(struct session *session,
		      const struct connector_table *table,
		      struct reader_handle **out, struct err *e);
int pg_reader_open_beside(struct reader_handle *h,
			  const struct connector_table *table,
			  struct reader_handle **out, struct err *e);
int pg_reader_turn(struct reader_handle *h, const struct connector_table *t,
		   struct err *e);
/* Of a table without a key: takes the snapshot that pg_reader_next reads from.
 * Returns as pg_fetch_judge; ERR_BUSY: the table is locked. */
struct history;
struct fetch_point;
int pg_reader_snapshot(struct reader_handle *h, const struct history *history,
		       struct fetch_point *out, struct err *e);
int pg_reader_next(struct reader_handle *h, size_t max,
		   const struct reader_sink *sink, struct err *e);
int pg_reader_find(struct reader_handle *h, const struct bytes *keys, size_t n,
		   const struct reader_sink *sink, struct err *e);
int pg_reader_find_by(struct reader_handle *h, const struct reader_match *match,
		      const struct reader_sink *sink, struct err *e);
int pg_reader_check_keys(struct reader_handle *h,
			 struct reader_key_check *check, struct err *e);
int pg_reader_referrers(struct reader_handle *h,
			const struct apply_referrers *to, struct err *e);
void pg_reader_allow_standby(struct reader_handle *h);
void pg_reader_seek(struct reader_handle *h, struct bytes after);
int pg_reader_select(struct reader_handle *h, struct reader_selection *range,
		     const struct reader_sink *sink, struct err *e);
int pg_reader_checksum_start(struct reader_handle *h,
			     const struct reader_range *range, struct err *e);
int pg_reader_checksum_finish(struct reader_handle *h,
			      struct reader_checksum *out, struct err *e);
uint64_t pg_reader_estimate(struct reader_handle *h);
void pg_reader_interrupt(struct reader_handle *h);
void pg_reader_close(struct reader_handle *h);

#endif
