/* Shape: the columns and the key that a table has at one position of its change
 * stream. The source's catalog may be several migrations ahead of it.
 *
 * From LEVEL_COMPLETE_LOG, a capture keeps each table's shape in its position.
 * When the shape changes, the capture returns all earlier changes, calls
 * capture_callbacks.reshaped and fails with an ERR_SCHEMA that names the
 * table's ID. It does so after every start, until Side.shape_digest equals
 * `digest`. The side's column names then have to be those of this shape. */
#ifndef CONNECTORS_INTERFACE_SHAPE_H
#define CONNECTORS_INTERFACE_SHAPE_H

#include "connectors/interface/describe.h"

enum shape_identity {
	SHAPE_KNOWN, /* it is the column `known_as` */
	/* It was added, even if an earlier column had its name, or it is no
	 * longer generated. */
	SHAPE_NEW,
	/* The source cannot tell whether it is new or one of the known columns
	 * that are missing from the shape. */
	SHAPE_UNKNOWN
};

struct shape_link {
	enum shape_identity identity;
	/* Its name in Side.columns or Side.ignored of the capture's definition.
	 * NULL unless SHAPE_KNOWN. */
	const char *known_as;
	bool is_retyped; /* its native type or its labels have changed */
};

/* A known column that no link names was dropped, unless a column is
 * SHAPE_UNKNOWN. */
struct capture_shape {
	uint32_t table_id;
	uint64_t digest; /* never 0 */
	/* Only the table's name and its columns are set. `is_key` and
	 * `key_place` describe the source's own key. */
	struct connector_schema schema;
	struct shape_link *links; /* one for each column */
	bool is_key_changed;      /* that key has other columns than before */
	/* The table was renamed. Only table_id and schema.table are set. */
	bool is_renamed;
};

/* Returns a deep copy in the arena. */
struct capture_shape *capture_shape_copy(const struct capture_shape *shape,
					 struct arena *arena);

#endif
