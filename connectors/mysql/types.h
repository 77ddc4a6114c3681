/* Types: which logical type a column of MariaDB has, and values of fields to
 * and from what SQL says of them. Pure; any thread. */
#ifndef CONNECTORS_MYSQL_TYPES_H
#define CONNECTORS_MYSQL_TYPES_H

#include "base/arena.h"
#include "connectors/mysql/sql.h"

/* Of its own: data_type and column_type as in information_schema. */
enum value_type my_types_of(const char *data_type, const char *column_type,
			    bool is_json);
bool my_types_is_geometry(const char *native);
/* A column in a list of SELECT, so that its text is exact: `f` + 0e0 for a
 * float, which the server would print with six digits. */
void my_types_select(struct sql *sql, const char *column, const char *native);
/* What such a SELECT gave; text lives as long as out. ERR_DATA says what was
 * expected. Of bit(n): the raw bytes, as in the binlog. */
struct my_types_field {
	enum value_type type;
	const char *native; /* of the column */
};
int my_types_from_text(struct my_types_field f, struct bytes text,
		       struct arena *arena, struct value *out, struct err *e);

/* A set value or NULL, as a literal of a statement. ERR_DATA: no column of this
 * system holds it. */
int my_types_literal(struct sql *sql, const char *native, const struct value *v,
		     struct err *e);

#endif
