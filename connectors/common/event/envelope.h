/* All that the messages of a table have in common, made once. A value
 * is a list of steps: a text that is always the same, and then something of
 * the row. Pure; any thread; lives in an arena. */
#ifndef CONNECTORS_COMMON_EVENT_ENVELOPE_H
#define CONNECTORS_COMMON_EVENT_ENVELOPE_H

#include "connectors/common/event/document.h"
#include "connectors/common/event/route.h"

enum step_way {
	STEP_END,
	STEP_FACT,
	STEP_QUOTED, /* a fact; if it is a number, in quotes */
	STEP_BEFORE,
	STEP_AFTER,
	STEP_UPDATE,  /* of a document */
	STEP_COLUMNS, /* of the row, or of a deleted one; without braces */
	STEP__N
};
struct envelope_step {
	struct bytes text;
	enum step_way way;
	enum fact_way fact;
};

struct layout_header {
	const char *name;
	enum fact_way fact;
};

struct envelope_layout {
	const struct connector_table *table;
	struct origin_table origin;
	const char *topic, *unrouted_topic;
	bool is_routed; /* see event_is_routed */
	struct event_route route;
	const char *schema_name;  /* what the names of its schemas begin with */
	struct event_form *forms; /* in the order of the source's columns */
	size_t n_forms;
	struct document_forms document;
	/* In the order of its primary key; nth: in the key of a change. */
	struct layout_key {
		const struct event_form *form;
		size_t nth;
	} * keys;
	size_t n_keys;
	/* NULL unless a converter needs them. */
	const struct event_schema *key_schema, *value_schema;
	/* After the option `transforms`. */
	struct layout_sent {
		const struct event_schema *key_schema, *value_schema;
		bool *is_key; /* by field, after key_from; otherwise NULL */
		const char *problem; /* why they do not fit; or NULL */
	} sent;
	struct envelope_step *steps;
	struct layout_header headers[STYLE_ITEMS_MAX];
	size_t n_headers;
	/* The list of layout_of_version, with the last one built first. */
	const struct connector_table *version;
	struct envelope_layout *older;
};

/* Borrows the table, and uses the maker's style, arena and schemas.
 * ERR_INVALID: an option. */
int layout_init(struct envelope_layout *l, struct event_maker *m,
		const struct connector_table *t, struct err *e);
void layout_clear(struct envelope_layout *l, const struct event_maker *m);
/* The layout for an earlier version of l's table (apply_row.version), or l for
 * NULL. It is built once, in the maker's arena. */
const struct envelope_layout *
layout_of_version(struct envelope_layout *l, struct event_maker *m,
		  const struct connector_table *version);

/* Appends a name, with _ for each character that a topic cannot have. */
void layout_put_name(struct value_buf *b, const char *name);
/* Appends the schema of an envelope's field `source`. */
void layout_put_source_schema(struct value_buf *b,
			      const struct origin_table *origin);

#endif
