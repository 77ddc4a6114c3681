/* Form: how the values of one column are written, and what a schema says of
 * them. It follows from the field's type, the type that its source declares,
 * and the style. Pure; any thread. */
#ifndef CONNECTORS_COMMON_EVENT_FORM_H
#define CONNECTORS_COMMON_EVENT_FORM_H

#include "connectors/common/event/style.h"

enum form_way {
	WAY_TEXT,
	WAY_BOOL,
	WAY_INTEGER,
	WAY_YEAR,
	WAY_FLOAT,
	WAY_DOUBLE,
	WAY_DECIMAL,
	WAY_BYTES,
	WAY_BITS,
	WAY_DATE,
	WAY_TIME,
	WAY_DATETIME,
	WAY_INSTANT,
	WAY_INTERVAL,
	/* Those whose values come as the texts of their systems. */
	WAY_OID,
	WAY_MONEY,
	WAY_ZONED_TIME,
	WAY_HSTORE,
	WAY_VECTOR,
	WAY_SPARSE,
	WAY_POINT,
	WAY_LINE,
	WAY_CIRCLE,
	WAY_GEOMETRY,
	WAY_GEOGRAPHY,
	WAY__N
};

struct event_form {
	const struct style *style;
	const char *name;
	size_t field;
	struct origin_column origin;
	bool is_array;
	/* These are about its elements, where it is an array. */
	struct native native;
	enum value_type type;
	enum form_way way;
	unsigned unit;   /* of a time: never UNIT_ADAPTIVE */
	int scale;       /* of a decimal; -1: each value has its own */
	bool is_padded;  /* with blanks, to the length of the column */
	bool is_unknown; /* Debezium leaves such a column out, or knows more */
	bool is_postgis;
	bool is_lost; /* Debezium has a schema for it, but always sends null */
	const char *schema_type, *schema_name; /* the name may be NULL */

	/* JSON: "NAME":, and its default, which may be empty. */
	struct bytes label, preset;
};

void form_init(struct event_form *f, const struct style *s,
	       const struct connector_table *t, size_t field,
	       struct arena *arena);
/* Whether `unknown_types: debezium` is set and applies to its type. */
bool form_is_omitted(const struct event_form *f);
/* May its array have them? Debezium's schema of one of enums says no. */
bool form_has_null_elements(const struct event_form *f);
/* Its member of a schema's "fields". */
void form_put_schema(struct value_buf *b, const struct event_form *f,
		     bool is_key);
/* The same without the name of the field and the closing brace. */
void form_begin_schema(struct value_buf *b, const struct event_form *f,
		       bool is_key);
/* The default that Debezium makes of origin.preset; nothing, where it has none.
 */
void form_put_preset(struct value_buf *b, const struct event_form *f,
		     struct arena *arena);

#endif
