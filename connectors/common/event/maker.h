/* What the files of event.h share. */
#ifndef CONNECTORS_COMMON_EVENT_MAKER_H
#define CONNECTORS_COMMON_EVENT_MAKER_H

#include "connectors/common/event/envelope.h"
#include "connectors/common/event/transform.h"

/* What is counted of the transaction at hand. */
struct maker_count {
	uint64_t round; /* in which n was counted */
	uint64_t n;
};

/* The events of a row's transaction so far. event_make adds those of the row.
 */
struct maker_order {
	const char *txn_name; /* as of fact_source; NULL: the row is in none */
	uint64_t total, table;
};

struct event_maker {
	const struct apply_setup *setup;
	struct style style;
	struct route_rules rules;
	struct transform *transforms; /* the first, or NULL */
	struct arena arena;
	struct envelope_layout *layouts; /* one a table of the setup */
	const char *id_head, *run_id;
	struct style_item headers[STYLE_ITEMS_MAX];
	size_t n_headers;
	struct value_buf buf;

	struct map *schemas; /* text to the address of its event_schema */
	struct event_serializer serializer;
	struct value_buf converted;

	/* Of the next row, if meta.h does the counting; else NULL. */
	struct maker_order *order;
	struct maker_count *counts; /* one a table */
	struct maker_count total;
	struct event_place last; /* of the last row that was counted */
	uint64_t last_order;
	struct value_buf txn; /* what its transaction is known by */
};

/* The place in the setup of the table of a row. */
size_t maker_table(const struct event_maker *m, const struct apply_row *row);
/* Has the change a position in a transaction of its source? */
bool maker_is_in_txn(const struct envelope_layout *l,
		     const struct apply_row *row,
		     const struct origin_place *place);
/* Appends the ID of the message at this place. */
void maker_put_id(const struct event_maker *m, const struct event_place *place,
		  struct value_buf *b);
enum { MAKER_CONTEXT_HEADERS = 4 };
/* Writes Debezium's context headers, if they are on; returns how many. */
size_t maker_add_context(const struct event_maker *m, const char *connector,
			 struct event_header *out);
/* Empties the buffer, and returns what it held as a copy in the arena. */
struct bytes maker_take(struct value_buf *b, struct arena *arena);
/* Appends what JsonConverter writes with schemas.enable. */
void convert_put_wrapped(struct value_buf *b, struct bytes schema,
			 struct bytes json);

#endif
