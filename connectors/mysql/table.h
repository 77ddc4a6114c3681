/* Table: a table as the stream describes it (TABLE_MAP), matched with what is
 * captured of it: which column of a row is which field of which planned table.
 * One table may take part in several syncs. Owned by one thread. */
#ifndef CONNECTORS_MYSQL_TABLE_H
#define CONNECTORS_MYSQL_TABLE_H

#include "connectors/connector.h"
#include "connectors/mysql/cell.h"
#include "connectors/mysql/width.h"

/* One planned table on it. */
struct table_use {
	size_t table; /* place in the setup */
	/* It tells a column that nobody knows and that is not there any more:
	 * it went again, or got the name of one that is synced by now. */
	bool has_lost;
	/* A plan a field; of one that has no column column is NULL. places: the
	 * columns; TABLE_NOT_YET: the rows are older than their column. */
	struct cell_spec *cells;
	uint32_t *places;
};
enum { TABLE_NOT_YET = UINT32_MAX };

struct table {
	uint64_t id;
	struct arena arena;
	struct bytes body; /* as it was told */
	struct binlog_map map;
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
	} * names; /* one a table */
	/* As they were looked at, one a table. */
	const struct my_schema_table *schemas;
	size_t n;
	struct table_name checkpoint;
	const struct charset_numbers *charsets;
	/* What comes was written before the tables were looked at, and may know
	 * less columns than they have. */
	bool is_old;
	/* Before anybody began to look: what became of it since is seen. */
	bool is_seen;
	/* Of a table that stops at news: how wide each field was seen last;
	 * else NULL. */
	struct width **widths;
};

void my_table_free_all(struct table_set *set);
/* Takes a TABLE_MAP. ERR_SCHEMA names a table that is no longer as it was
 * planned, and the column. */
int my_table_take(struct table_set *set, const struct table_spec *spec,
		  const struct binlog_event *map, struct err *e);
/* ERR_SCHEMA: since the capture began, a column of the table has become wider,
 * is new, or is declared otherwise than events say. For an ALTER that no change
 * may follow. */
int my_table_check_altered(const struct table_spec *spec, size_t table,
			   const struct my_schema_table *now, struct err *e);
/* Is a TABLE_MAP of a table of the plan? So it is when that cannot be told. */
bool my_table_is_ours(const struct table_spec *spec,
		      const struct binlog_event *map);
/* NULL: the stream has not described it. */
const struct table *my_table_find(struct table_set *set, uint64_t id);

#endif
