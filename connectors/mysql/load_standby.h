/* Lets an initial load read a replica.
 *
 * A chunk that is read there lies between two places of the primary's binlog:
 * the newest mark that the replica had passed before the read, and the end of
 * the binlog after it (standby.h). As on the primary, its rows wait until the
 * stream has reached the second place, and a row is dropped if the stream has
 * changed it since the first one (load.h). So a steady lag delays only the
 * first chunk of a table.
 *
 * That relies on the stream bringing each change as a whole row. A cascade, a
 * partial row image or a DDL statement does not, so it outdates all earlier
 * marks. The chunk is then read again once the replica has passed a later one.
 *
 * All functions belong to the capture's thread. */
#ifndef CONNECTORS_MYSQL_LOAD_STANDBY_H
#define CONNECTORS_MYSQL_LOAD_STANDBY_H

#include "connectors/mysql/fetch.h"
#include "connectors/mysql/standby.h"

struct my_load_standby {
	struct my_standby standby;
	bool is_table_checked;
	uint64_t outdated_place; /* reads up to here cannot be used */
	int64_t waiting_ms;      /* since when no chunk could be used, or 0 */
	bool has_warned;         /* for standby_report_rest() */
};

/* Returns an enum load_server for the next chunk, or an error. */
int my_load_choose_server(struct capture_handle *h, struct err *e);
/* Runs the query after LOAD_ON_STANDBY. Returns 1 with *out, 0 if the standby
 * has failed and now rests, or an error. */
int my_load_fetch_standby(struct capture_handle *h, const char *sql,
			  struct fetch_rows *out, struct err *e);
/* Call it when the stream has passed such a chunk. Returns false if the chunk
 * must be read again. */
bool my_load_accept_standby(struct capture_handle *h, uint64_t from);

/* The transaction at hand changes table i of the setup in a way that the stream
 * does not bring as whole rows. */
void my_load_outdate_marks(struct capture_handle *h, size_t i);
/* Lowers the place so that pruning the history keeps what the marks need. */
uint64_t my_load_keep_marks(const struct my_load_standby *s, uint64_t place);
/* Call it when the load of a table begins. */
void my_load_forget_marks(struct my_load_standby *s);
/* Also closes the session. */
void my_load_leave_standby(struct my_load_standby *s);

#endif
