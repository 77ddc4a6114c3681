/* Cell: the value that the bytes of a column stand for, as the field of the
 * planned table that it is. It is the value that the same row gives when it is
 * read with SELECT (types.h). Pure; any thread. */
#ifndef CONNECTORS_MYSQL_CELL_H
#define CONNECTORS_MYSQL_CELL_H

#include "connectors/mysql/binlog_rows.h"
#include "connectors/mysql/charset.h"
#include "proto/value.h"

/* How a column is read: borrowed. */
struct cell_spec {
	const struct binlog_column *column;
	/* NULL: bytes; or it is not known: then charset_name says which. */
	const struct charset *charset;
	const char *charset_name;
	enum value_type type; /* of the field */
	const char *native;   /* likewise; or NULL */
	/* double(16,4): the binlog has what rounding left of the number, and a
	 * SELECT the digits that it stands for. */
	bool has_scale;
	int scale;
};

/* Can such a column give values of such a field at all, or has it become
 * another one? NULL: it can; else why not. */
const char *my_cell_refuses(const struct cell_spec *p);

/* A cell that is set. Lends from it or the arena. ERR_DATA and a text: no value
 * of the field is like it ("0000-00-00", a number that is no bool). */
int my_cell_read(const struct cell_spec *p, struct bytes data,
		 struct arena *arena, struct value *out, struct err *e);

/* A value as another type, where both mean the same: what my_cell_read does
 * behind the column's own type. ERR_DATA. */
int my_cell_convert(enum value_type type, const char *native,
		    struct arena *arena, struct value *v, struct err *e);

#endif
