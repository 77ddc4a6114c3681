/* Foreign: the foreign keys of tables, from the catalog. One thread. */
#ifndef CONNECTORS_POSTGRES_FOREIGN_H
#define CONNECTORS_POSTGRES_FOREIGN_H

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/apply_abilities.h"
#include "connectors/interface/describe.h"
#include "connectors/postgres/session.h"

struct foreign_spec {
	struct session *session;
	const struct connector_table *tables;
	size_t n;
	const char *name; /* of the table at hand, as its side has it */
	/* Those, too, by which other tables than these refer to it. */
	bool wants_strangers;
	/* Those, too, that refer to a table whose rows we may not read. */
	bool wants_hidden;
};
/* Those of one table are added. */
int pg_foreign_read(const struct foreign_spec *p, uint32_t oid,
		    struct foreign_keys *out, struct err *e);
/* What no two rows of the table have alike, beside its key; no parent. of: also
 * what only some rows do not. */
int pg_foreign_unique(struct session *s, uint32_t oid,
		      const struct connector_table *of,
		      struct foreign_keys *out, struct err *e);
/* connector_schema.keys of one table. */
int pg_foreign_describe(struct session *s, uint32_t oid, struct arena *arena,
			struct connector_schema *out, struct err *e);
/* As apply.references.list_foreign_keys. */
int pg_foreign_referrers(struct session *s, const struct apply_referrers *to,
			 struct err *e);

#endif
