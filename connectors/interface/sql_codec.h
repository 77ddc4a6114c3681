/* Reads and writes the values of a table through an SQL client (sql_client.h),
 * in the same form as the connector's capture and apply. Pure; any thread. */
#ifndef CONNECTORS_INTERFACE_SQL_CODEC_H
#define CONNECTORS_INTERFACE_SQL_CODEC_H

#include "connectors/interface/describe.h"

struct sql;

struct sql_field {
	const struct connector_column *column;
	/* The column's own type, or one that it carries. SQLite takes any. */
	enum value_type type;
	/* The values move between two columns of the same product and type.
	 * `type` is then ignored, and values are opaque to the caller: they are
	 * not parsed, so that even invalid ones arrive. */
	bool is_verbatim;
};

struct sql_codec {
	/* Appends the item of a select list for the field. The expression is
	 * the quoted column, or one that replaces some of its values. */
	void (*select)(struct sql *s, const struct sql_field *f,
		       const char *expression);
	/* Decodes a result of that item that is not NULL. A value that is not
	 * of the field's type is VALUE_RAW, or fails. `out` borrows from the
	 * cell and the arena. */
	int (*read)(const struct sql_field *f, struct bytes cell,
		    struct arena *arena, struct value *out, struct err *e);
	/* Appends an expression for a set or raw value. The caller has checked
	 * the column's limits (limit.h). */
	int (*write)(struct sql *s, const struct sql_field *f,
		     const struct value *v, struct err *e);
};

#endif
