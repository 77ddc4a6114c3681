/* Events of a table that holds whole MongoDB documents. As in Debezium's
 * connector, `before` and `after` are strings of Extended JSON, and an update
 * has an updateDescription. Pure; any thread. */
#ifndef CONNECTORS_COMMON_EVENT_DOCUMENT_H
#define CONNECTORS_COMMON_EVENT_DOCUMENT_H

#include "connectors/common/event/form.h"

/* The columns of such a table; `body` is NULL for any other table. */
struct document_forms {
	const struct event_form *id, *body;
	const struct event_form *update; /* may be NULL */
};

/* Also gives the key the name that it has in Debezium's messages. */
struct document_forms document_find(struct event_form *forms, size_t n);

/* The fields of the envelope's schema, each followed by a comma. */
extern const char document_images_schema[], document_update_schema[];

/* These append a part of the envelope, or null. */
void document_put_image(struct value_buf *b, const struct document_forms *d,
			const struct apply_row *row, bool is_before);
void document_put_update(struct value_buf *b, const struct document_forms *d,
			 const struct apply_row *row);

/* For format: row. Appends Extended JSON as plain JSON, as Debezium's
 * ExtractNewDocumentState does: an ObjectId becomes its digits, a date its
 * milliseconds, and so on. */
void document_put_plain(struct value_buf *b, struct bytes json,
			struct arena *arena);
/* Likewise the fields of the row's document, without braces. There is at least
 * one, since `id` stands in for a document that is not known. */
void document_put_fields(struct value_buf *b, const struct document_forms *d,
			 const struct apply_row *row, struct bytes id,
			 struct arena *arena);

#endif
