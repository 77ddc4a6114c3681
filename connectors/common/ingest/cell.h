/* Cell: what a message says of one field, and the value that this is in the
 * field's type. Nothing is rounded, and what can be read in two ways is not
 * read. Pure; any thread. */
#ifndef CONNECTORS_COMMON_INGEST_CELL_H
#define CONNECTORS_COMMON_INGEST_CELL_H

#include "proto/value.h"

/* Debezium's placeholder for a large value that an update did not touch. */
#define CELL_UNAVAILABLE "__debezium_unavailable_value"

/* Names in a cell's schema, for a JSON string that is known to be bytes in
 * base64, or known to be a string that encodes nothing. */
#define CELL_BYTES "synod.Bytes"
#define CELL_STRING "synod.String"

enum ingest_cell_kind {
	CELL_MISSING,
	CELL_JSON, /* one value, as it stands there */
	CELL_TEXT, /* no JSON: a level of a topic, a cell of CSV */
	CELL__N
};

struct ingest_cell {
	enum ingest_cell_kind kind;
	struct bytes text;
	struct bytes schema; /* of Kafka Connect, an object; or empty */
};

/* The options of a connection that say how values are written. */
enum cell_decimal { CELL_UNSAID, CELL_PRECISE, CELL_DIGITS };
struct cell_manner {
	enum cell_decimal decimal;
	bool is_hex;            /* bytes; else base64 */
	bool has_encoded_bytes; /* even in a CELL_STRING */
	int64_t unit_ns; /* of times that are numbers; 0: it is not said */
	const char *unavailable; /* beside Debezium's own text; "": none */
	bool is_debezium;        /* of the message at hand */
};

struct cell_field {
	const char *name;
	enum value_type type;
	const char *native; /* as the column was declared */
	bool is_stated;     /* that is the source's, and not only a target's */
	const struct cell_manner *manner;
	struct arena *arena;
};

/* The cell is not missing. out is set, NULL or UNCHANGED, and lends from the
 * cell or the arena. ERR_DATA says why not. */
int cell_read(const struct ingest_cell *c, const struct cell_field *f,
	      struct value *out, struct err *e);

/* Is it known where the point of a decimal in base64 stands? */
bool cell_has_scale(const struct cell_field *f);
/* Takes the name of the field. */
#define CELL_SCALE_ADVICE      \
	"add types: { %.64s: " \
	"'decimal(P,S)' } to the table, with the precision and scale of the source column"

/* The last member of that name; empty: there is none, or that is no object. */
struct bytes cell_member(struct bytes object, const char *name);
/* Is it this text, in quotes? */
bool cell_is(struct bytes json, const char *text);
/* What a text in quotes says, with a NUL behind it. False: it is none. */
bool cell_unquote(struct bytes quoted, struct arena *arena, struct bytes *out);
/* The number at this place in the brackets of a type; -1: there is none. */
int cell_bracket(const char *native, int place);

/* -- datetime.c ------------------------------------------------------- */
/* A number as a date, a time, a moment or an interval. */
int moment_read(const struct ingest_cell *c, const struct cell_field *f,
		struct value *out, struct err *e);
/* P1Y2M3DT4H5M6.7S. */
int moment_read_period(struct bytes text, const struct cell_field *f,
		       struct value *out, struct err *e);

#endif
