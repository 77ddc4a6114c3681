/* Reader: a table as it stands, in the order of its key, for a comparison. See
 * interface/read.h; one thread, save my_reader_interrupt. */
#ifndef CONNECTORS_MYSQL_READER_H
#define CONNECTORS_MYSQL_READER_H

#include "connectors/interface/apply_abilities.h"
#include "connectors/interface/read.h"

int my_reader_open(const struct connector_target *t,
		   const struct connector_table *table,
		   struct reader_handle **out, struct err *e);
/* On a borrowed session. */
struct my_session;
int my_reader_open_on(struct my_session *session,
		      const struct connector_table *table,
		      struct reader_handle **out, struct err *e);
int my_reader_open_beside(struct reader_handle *h,
			  const struct connector_table *table,
			  struct reader_handle **out, struct err *e);
int my_reader_turn(struct reader_handle *h, const struct connector_table *t,
		   struct err *e);
/* Of a table without a key: takes the snapshot that my_reader_next reads from.
 * out: its position in the binlog, which only MariaDB reports; or NULL. */
struct fetch_place;
int my_reader_snapshot(struct reader_handle *h, struct fetch_place *out,
		       struct err *e);
/* If the table's engine has no snapshots, my_reader_copy takes its place. It
 * reads all rows into memory under a lock, which is "READ" or "WRITE". */
bool my_reader_has_snapshots(const struct reader_handle *h);
int my_reader_copy(struct reader_handle *h, const char *lock,
		   struct fetch_place *out, struct err *e);
void my_reader_allow_standby(struct reader_handle *h);
int my_reader_next(struct reader_handle *h, size_t max,
		   const struct reader_sink *sink, struct err *e);
int my_reader_find(struct reader_handle *h, const struct bytes *keys, size_t n,
		   const struct reader_sink *sink, struct err *e);
int my_reader_find_locked(struct reader_handle *h, const struct bytes *keys,
			  size_t n, const struct reader_sink *sink,
			  struct err *e);
int my_reader_find_by(struct reader_handle *h, const struct reader_match *match,
		      const struct reader_sink *sink, struct err *e);
int my_reader_check_keys(struct reader_handle *h,
			 struct reader_key_check *check, struct err *e);
int my_reader_referrers(struct reader_handle *h,
			const struct apply_referrers *to, struct err *e);
void my_reader_seek(struct reader_handle *h, struct bytes after);
int my_reader_select(struct reader_handle *h, struct reader_selection *range,
		     const struct reader_sink *sink, struct err *e);
int my_reader_checksum_start(struct reader_handle *h,
			     const struct reader_range *range, struct err *e);
int my_reader_checksum_finish(struct reader_handle *h,
			      struct reader_checksum *out, struct err *e);
uint64_t my_reader_estimate(struct reader_handle *h);
void my_reader_interrupt(struct reader_handle *h);
void my_reader_close(struct reader_handle *h); /* NULL is allowed */

#endif
