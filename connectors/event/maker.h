/* What the files of event.h share. */
#ifndef CONNECTORS_EVENT_MAKER_H
#define CONNECTORS_EVENT_MAKER_H

#include "connectors/event/layout.h"

/* What is counted of the transaction at hand. */
struct maker_count {
	uint64_t round; /* in which n was counted */
	uint64_t n;
};

struct event_maker {
	const struct apply_setup *setup;
	struct style style;
	struct route_rules rules;
	struct arena arena;
	struct layout *layouts; /* one a table of the setup */
	const char *id_head, *run_id;
	struct style_item headers[STYLE_ITEMS_MAX];
	size_t n_headers;
	struct value_buf buf;

	struct map *schemas; /* text to the address of its event_schema */
	struct event_serializer serializer;
	struct value_buf converted;

	struct maker_count *counts; /* one a table */
	struct maker_count total;
	struct event_place last; /* of the last row that was counted */
	uint64_t last_order;
	struct value_buf txn; /* what its transaction is known by */
};

/* The place in the setup of the table of a row. */
size_t maker_table(const struct event_maker *m, const struct apply_row *row);
/* Empties the buffer, and returns what it held as a copy in the arena. */
struct bytes maker_take(struct value_buf *b, struct arena *arena);
/* Appends what JsonConverter writes with schemas.enable. */
void convert_put_wrapped(struct value_buf *b, struct bytes schema,
			 struct bytes json);

#endif
