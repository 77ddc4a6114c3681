/* Foreign: the foreign keys of a table, as its declaration has them. One
 * thread. */
#ifndef CONNECTORS_SQLITE_FOREIGN_H
#define CONNECTORS_SQLITE_FOREIGN_H

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/apply_abilities.h"
#include "connectors/interface/describe.h"
#include "connectors/sqlite/db.h"
#include "connectors/sqlite/table.h"

struct foreign_spec {
	struct db *db;
	const struct connector_table *tables;
	size_t n;
};
/* Those of the planned table are added. */
int sqlite_foreign_read(const struct foreign_spec *p,
			const struct connector_table *of,
			struct foreign_keys *out, struct err *e);
/* What no two rows of the table have alike, beside its key; no parent. of: also
 * what only some rows do not. */
void sqlite_foreign_unique(const struct table *t,
			   const struct connector_table *of,
			   struct foreign_keys *out);
/* connector_schema.keys of one table. */
int sqlite_foreign_describe(struct db *db, const struct table *t,
			    struct arena *arena, struct connector_schema *out,
			    struct err *e);
/* Sets is_violated and is_collated of these keys. It reads the rows. */
void sqlite_foreign_verify(struct db *db, struct arena *arena,
			   struct connector_schema *of);
/* As apply.references.list_foreign_keys. */
int sqlite_foreign_referrers(struct db *db, const struct apply_referrers *to,
			     struct err *e);

#endif
