/* Foreign: the foreign keys of a table, from SHOW CREATE TABLE: the views of
 * information_schema hide them from an account that may only read and write the
 * rows. One thread. */
#ifndef CONNECTORS_MYSQL_FOREIGN_H
#define CONNECTORS_MYSQL_FOREIGN_H

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/apply_abilities.h"
#include "connectors/mysql/schema.h"

struct my_foreign_spec {
	struct my_session *session;
	const char *home;                     /* database of the connection */
	const struct connector_table *tables; /* NULL: all are meant */
	size_t n;
};
/* Those of one table are added. */
int my_foreign_read(const struct my_foreign_spec *p,
		    const struct my_schema_table *t, struct foreign_keys *out,
		    struct err *e);
/* Likewise from the text. */
void my_foreign_parse(const struct my_foreign_spec *p,
		      const struct my_schema_table *t, const char *text,
		      struct foreign_keys *out);
/* What no two rows of the table have alike, beside its key; no parent. */
int my_foreign_unique(struct my_session *s, const struct my_schema_table *t,
		      const struct connector_table *of,
		      struct foreign_keys *out, struct err *e);
/* connector_schema.keys of one table. */
int my_foreign_describe(struct my_session *s, const struct my_schema_table *t,
			struct arena *arena, struct connector_schema *out,
			struct err *e);
/* Does the binlog tell what a foreign key changes? */
bool my_foreign_is_told(const struct my_flavour *f);

/* The database of the connection, `home`, is not named in a path. */
const char *my_foreign_path(const char *home, const char *database,
			    const char *name, struct arena *arena);
/* Sets is_violated of these keys, for rows that were written without
 * foreign_key_checks. It reads the rows. */
void my_foreign_verify(struct my_session *s, const struct my_schema_table *t,
		       struct arena *arena, struct connector_schema *of);
/* Adds a condition that holds for the table's rows that violate the key.
 * Returns false, and adds nothing, if the parent's name is malformed. */
struct sql;
bool my_foreign_add_violation(const struct my_schema_table *t,
			      const struct foreign_key *r, struct arena *arena,
			      struct sql *sql);
/* As apply.references.list_foreign_keys. */
int my_foreign_referrers(struct my_session *s, const char *home,
			 const struct apply_referrers *to, struct err *e);

#endif
