/* MySQL's side of the load driver (connectors/common/stream/loader.h).
 *
 * Each read lies between two binlog positions (fetch.h). Its rows wait until
 * the stream has passed the second one, and has brought the rows that were
 * being written meanwhile (doubt.h). A row is then outdated if the stream has
 * changed it after the first one (history.h). All functions belong to the
 * capture's thread. */
#ifndef CONNECTORS_MYSQL_LOAD_H
#define CONNECTORS_MYSQL_LOAD_H

#include "connectors/common/stream/loader.h"
#include "connectors/mysql/doubt.h"
#include "connectors/mysql/load_standby.h"

struct my_load_result {
	MYSQL_RES *rows; /* NULL for the snapshot of a table without a key */
	/* The rows contain all changes before `from`, and none after `to`. */
	uint64_t from, to;
	bool is_from_standby;
	struct doubt doubt;
	struct fetch fetch;
	struct arena arena; /* of `fetch` */
};

struct load {
	struct my_load_result results[LOAD_PURPOSE__N];
	struct history history;
	struct my_load_standby standby;
	int64_t held_ms; /* since when writers block the load, or 0 */
	/* These two concern tables without a key. */
	uint64_t written_place; /* of the last change of such a table */
	unsigned n_lock_tries;
};

/* These three manage h->load and h->loader. */
void my_load_init(struct capture_handle *h);
void my_load_free(struct capture_handle *h);
void my_load_start(struct capture_handle *h);
/* Can the stream say which rows of the current table have changed since this
 * place? */
bool my_load_can_judge(const struct load *l, uint64_t place);
/* Returns true if rows can be emitted now. The stream must pause for them,
 * because the binlog does not show what later cascades do to them. */
bool my_load_is_due(const struct capture_handle *h);
/* Takes one step of the initial load, between transactions. */
int my_load_step(struct capture_handle *h, const struct load_room *room,
		 struct err *e);

#endif
