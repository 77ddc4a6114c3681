/* One column of a collection: the conversion between a BSON element and a
 * value. What does not fit is refused, or rounded with lossy: allow.
 * docs/connectors/mongodb-mapping.md lists the rules. Pure; any thread. */
#ifndef CONNECTORS_MONGODB_FIELD_H
#define CONNECTORS_MONGODB_FIELD_H

#include "connectors/common/types/limit.h"

#include <bson/bson.h>

/* How a column is stored, as `types` or the plan declared it. */
enum mongodb_storage {
	MONGODB_STORAGE_DEFAULT, /* follows from the column's type */
	MONGODB_STORAGE_OBJECTID,
	MONGODB_STORAGE_STRING,
	MONGODB_STORAGE_INT,
	MONGODB_STORAGE_LONG,
	MONGODB_STORAGE_DOUBLE,
	MONGODB_STORAGE_ARRAY,
	MONGODB_STORAGE_DOCUMENT,        /* all fields but _id, relaxed */
	MONGODB_STORAGE_STRICT_DOCUMENT, /* all fields, as Debezium has them */
	MONGODB_STORAGE_UPDATE,          /* Debezium's updateDescription */
	MONGODB_STORAGE_JSON_ID,         /* Debezium's key */
	MONGODB_STORAGE__N
};

struct mongodb_field {
	const char *name; /* of the column; "" if it is retired */
	/* Dotted; NULL if the column is not one field of the document. */
	const char *path;
	enum value_type type;
	enum mongodb_storage storage;
	bool is_key, is_lossy;
	/* The value is written back or looked up, so only a BSON type that
	 * writing would reproduce is read. */
	bool is_reversible;
	bool has_positions;      /* a digit in the path creates an array */
	bool is_rounded;         /* values that are read are rounded to fit */
	enum value_type element; /* of an array */
	/* Of the SQL column or its elements; NULL if it is not known. */
	const struct limit *limit;
	bool may_be_absent; /* if it is missing, the targets compute a value */
	struct value fallback; /* of a missing field, if it is VALUE_SET */
};

/* The storage that a declared type names. */
enum mongodb_storage mongodb_storage_of(const char *declared);
/* The type of the elements of a declared array; otherwise 0. */
enum value_type mongodb_element_of(const char *declared);
const char *mongodb_type_name(bson_type_t type);

/* The result is set, NULL, or VALUE_UNREAD with the reason. It borrows from the
 * document and the arena. */
struct value mongodb_field_read(const struct mongodb_field *f,
				const bson_iter_t *it, struct arena *arena);
/* Appends a value that is not NULL under this name. ERR_DATA, about the column:
 * BSON cannot store it, and nothing was appended. */
int mongodb_field_append(const struct mongodb_field *f, const struct value *v,
			 const char *name, bson_t *out, struct err *e);

/* -- shared by the field_*.c files ----------------------------------------- */
#define MONGODB_DAY_MS INT64_C(86400000)
#define MONGODB_AMBIGUOUS                                     \
	"it contains a field such as $date, or a DBPointer, " \
	"which JSON would turn into another type"

/* A text key stands for an _id of any type: 24 hex digits for an ObjectId, a
 * string for itself, and {"_id": VALUE} for the rest, including the strings
 * that have one of these two forms. Each text stands for exactly one _id. */
bool mongodb_text_is_oid(struct bytes text);
/* True if the text has the third form; *holder must then be destroyed. */
bool mongodb_text_is_wrapped_id(struct bytes text, bson_t *holder,
				bson_iter_t *id);
/* The double with the shortest decimal form of the float: 0.1f becomes 0.1. */
double mongodb_widen_float(float f);
/* Rounds a canonical decimal half away from zero, or pads it with zeros. */
struct bytes mongodb_rescale(struct bytes digits, int scale,
			     struct arena *arena);
/* The values of an array column are PostgreSQL's text of an array. Appending
 * fails unless each dimension starts at 1. */
struct value mongodb_array_read(const struct mongodb_field *f,
				const bson_iter_t *array, struct arena *arena);
bool mongodb_array_append(const struct mongodb_field *f, struct bytes text,
			  const char *name, bson_t *out);

#endif
