/* Table: a table as the stream describes it (TABLE_MAP), matched with what is
 * captured of it: which column of a row is which field of which planned table.
 * One table may take part in several syncs. Owned by one thread. */
#ifndef CONNECTORS_MYSQL_TABLE_H
#define CONNECTORS_MYSQL_TABLE_H

#include "connectors/common/stream/tracker.h"
#include "connectors/mysql/cell.h"

/* One planned table on it. */
struct table_use {
	size_t table; /* place in the setup */
	struct tracker_match match;
	/* One for each field; its `column` is NULL if the rows have none. */
	struct cell_spec *cells;
};
enum { TABLE_NOT_YET = UINT32_MAX };

struct table {
	uint64_t id;
	struct arena arena;
	struct bytes body; /* as it was told */
	struct binlog_map map;
	const char **names; /* of its columns, if it has uses */
	bool is_matched;    /* all uses have been */
	struct table_use *uses;
	size_t n_uses;
	/* Our own checkpoint table: places of its columns. */
	bool is_checkpoint;
	bool is_elsewhere; /* it may be that of another connection */
	uint32_t cluster_at, task_at, applied_at;
	uint32_t mark_at; /* TABLE_NOT_YET: an older one */
};

struct table_set {
	struct table **list;
	size_t n, last; /* last: looked for most recently */
};

/* What a table is matched with. Borrowed. */
struct table_spec {
	const struct connector_table *tables;
	const struct table_name {
		const char *database, *name;
		/* It was renamed, and rows of before say this; or NULL. */
		const char *former;
		uint64_t free_at; /* a binlog place after which no table had it
				   */
		/* The place of a RENAME that the stream has yet to reach,
		 * before which the name is that of a replaced table; or 0. */
		uint64_t swapped_at;
	} * names; /* one a table */
	const struct tracker *tracker;
	size_t n;
	struct table_name checkpoint;
	const struct charset_numbers *charsets;
};

void my_table_free_all(struct table_set *set);
/* Takes a TABLE_MAP, whose uses are still to be matched if it is new. */
int my_table_take(struct table_set *set, const struct table_spec *spec,
		  const struct binlog_event *map, struct err *e);
/* Finds the column of each field, by the tracker's layout. ERR_SCHEMA: a column
 * cannot supply its field. */
int my_table_match(const struct table *t, const struct table_spec *spec,
		   struct table_use *use, struct err *e);
/* Is a TABLE_MAP of a table of the plan? So it is when that cannot be told. */
bool my_table_is_ours(const struct table_spec *spec,
		      const struct binlog_event *map);
/* NULL: the stream has not described it. */
struct table *my_table_find(struct table_set *set, uint64_t id);

#endif
