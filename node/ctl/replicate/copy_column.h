/* One column of a table that synodctl replicate copies itself: the logical type
 * in which its values travel, and their conversion to it. Pure; any thread. */
#ifndef NODE_CTL_REPLICATE_COPY_COLUMN_H
#define NODE_CTL_REPLICATE_COPY_COLUMN_H

#include "connectors/common/types/contract.h"
#include "connectors/interface/sql_codec.h"

struct copy_column {
	struct sql_field source, target;
	enum native_kind target_dialect;
	struct limit limit; /* of the target */
	bool has_limit;
	bool takes_integers;
	/* The SQL that reads it on each side, and that writes a NULL. */
	const char *source_sql, *target_sql, *null_sql;
};

/* The column of this name, or else of this name in another case; or NULL. */
const struct connector_column *
copy_column_find(const struct connector_schema *table, const char *name);
/* Chooses the type as the plan of a sync does. Borrows the columns, and leaves
 * source_sql and target_sql to the caller. */
struct copy_column copy_column_pair(struct contract_side source,
				    struct contract_side target);
/* Converts a value of the source to the target's type. ERR_DATA: the target
 * cannot store it unchanged. The result may borrow from the arena. */
int copy_column_convert(const struct copy_column *c, struct value *v,
			struct arena *arena, struct err *e);
/* A text column of SQLite also carries dates, but only valid ones. After this,
 * it gets each value as the source spells it. */
void copy_column_use_text(struct copy_column *c);

#endif
