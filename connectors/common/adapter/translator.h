/* Translator: the adapter's only way to read and write records of a service. It
 * replaces the remote IDs in reference fields by the keys of the referenced
 * rows, or by their natural keys, and back. Digests, comparisons and the log
 * therefore never see a remote ID.
 *
 * It also makes a child table, whose records the service lists only parent by
 * parent, look like any other table.
 *
 * The functions have the contracts of their namesakes in service.h. One thread;
 * used by the capture task and by readers. */
#ifndef CONNECTORS_COMMON_ADAPTER_TRANSLATOR_H
#define CONNECTORS_COMMON_ADAPTER_TRANSLATOR_H

#include "connectors/common/adapter/id_map.h"
#include "connectors/common/adapter/lookup.h"

struct translator {
	const struct service *service;
	struct state_view *view;
	struct lookup lookup;
	/* One per table, then one per field; NULL if the table has none. A
	 * reference that no sync maps is left alone, and costs no request. */
	bool **is_translated;
	/* One per table, then one per field: a sync maps the API's own IDs. */
	bool **has_raw_ids;
	/* One per table: a create has an unknown outcome. */
	bool *has_open_create;
};

struct translator_columns {
	void *ctx;
	bool (*is_mapped)(void *ctx, const char *table, const char *column);
};
/* Borrows the service and the connector state, and allocates from the arena. */
void translator_init(struct translator *t, const struct service *service,
		     struct state_view *view, struct translator_columns columns,
		     struct arena *arena);
void translator_clear(struct translator *t);

/* Returns NULL if the field is not a reference, or is not translated. */
const struct service_reference *
translator_reference(const struct translator *t, size_t table, size_t field);
struct id_map translator_id_map(const struct translator *t, size_t table,
				struct arena *arena);
/* Translates a WHOLE record again, after the ID map has gained entries.
 * Natural keys stay as they were read. */
void translator_refresh(const struct translator *t, size_t table,
			const struct service_record *r, struct arena *arena);

int translator_list(struct translator *t, const struct service_call *call,
		    struct bytes cursor, struct service_page *out,
		    struct err *e);
int translator_get(struct translator *t, const struct service_call *call,
		   struct service_record *records, size_t n, struct err *e);
int translator_find(struct translator *t, const struct service_call *call,
		    const struct value *key, struct service_page *out,
		    struct err *e);
int translator_history(struct translator *t, const struct service_call *call,
		       struct bytes id, struct value *before, struct err *e);
int translator_unpack(struct translator *t, const struct service_call *call,
		      struct bytes payload, struct service_record *out,
		      struct err *e);
int translator_write(struct translator *t, const struct service_call *call,
		     struct service_write *writes, size_t n, struct err *e);

/* -- between the translator's files ---------------------------------------- */
/* Translates those of the records that are WHOLE. After an error none is. */
int translator_read(struct translator *t, const struct service_call *call,
		    struct service_record *records, size_t n, struct err *e);
/* Gives a record that was read through call->parent its full ID and its parent.
 * ERR_DATA: the ID cannot be stored. */
int translator_adopt(const struct translator *t,
		     const struct service_call *call, struct service_record *r,
		     struct err *e);
/* As list and get, for a table that can_list_children; untranslated. */
int translator_list_children(struct translator *t,
			     const struct service_call *call,
			     struct bytes cursor, struct service_page *out,
			     struct err *e);
int translator_get_children(struct translator *t,
			    const struct service_call *call,
			    struct service_record *records, size_t n,
			    struct err *e);

/* The value of a PREFIX_CHANGED entry ends with this byte if Synod is creating
 * a child of that parent. */
enum { TRANSLATOR_CREATING = 'c' };

#endif
