/* Cell: one value, written in the form of its column. Pure; any thread. */
#ifndef CONNECTORS_COMMON_EVENT_CELL_H
#define CONNECTORS_COMMON_EVENT_CELL_H

#include "connectors/common/event/form.h"

struct pen {
	struct value_buf *b;
	struct arena *arena; /* for what is needed on the way */
	bool is_load;
	/* It writes a row as it was: nobody can mend that one, so no value of
	 * it may cost the change. */
	bool is_past;
};

/* NULL: it is written. Else why it cannot be, and the buffer has rubbish. */
const char *cell_put(struct pen *p, const struct event_form *f,
		     const struct value *v);
/* In place of a value that an update did not tell, and one of the old row. */
void cell_put_unavailable(struct pen *p, const struct event_form *f);
void cell_put_untold(struct pen *p, const struct event_form *f);
/* False: its schema has no room for one, and the former writes the latter. */
bool cell_has_placeholder(const struct event_form *f);
/* A JSON string, encoded as the option `bytes` says. */
void cell_put_binary(struct value_buf *b, const struct style *s,
		     struct bytes data);

/* -- among the files of cells ---------------------------------------------- */
/* Behind all but the first the buffer has rubbish. */
enum cell_end {
	CELL_TOLD,
	CELL_LOST,  /* the form has no such value, and Debezium writes null */
	CELL_UNFIT, /* the form has no such value */
	CELL__N
};
enum cell_end cell_put_set(struct pen *p, const struct event_form *f,
			   const struct value *v);
/* Of canonical texts. */
enum cell_end cell_put_decimal(struct pen *p, const struct event_form *f,
			       struct bytes text);
/* Of the ways from WAY_DATE to WAY_INTERVAL. */
enum cell_end cell_put_time(struct pen *p, const struct event_form *f,
			    const struct value *v);
/* Of those from WAY_OID to WAY_HSTORE, of those behind, and of arrays. */
enum cell_end cell_put_native(struct pen *p, const struct event_form *f,
			      struct bytes text);
enum cell_end cell_put_shape(struct pen *p, const struct event_form *f,
			     struct bytes text);
enum cell_end cell_put_vector(struct pen *p, const struct event_form *f,
			      struct bytes text);
enum cell_end cell_put_array(struct pen *p, const struct event_form *f,
			     struct bytes text);

#endif
