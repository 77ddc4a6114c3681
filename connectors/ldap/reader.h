/* The read handle, shared by reader.c and reader_links.c. */
#ifndef CONNECTORS_LDAP_READER_H
#define CONNECTORS_LDAP_READER_H

#include "connectors/ldap/adopt.h"

struct reader_handle {
	struct directory d;
	struct entry_shape shape;
	struct map *keys; /* NULL: they are not listed yet */
	struct value_buf last;
	bool includes_foreign;
	struct err failure; /* for connector_links.check */
};

enum value_type directory_type_of(const struct entry_shape *s, size_t field);
struct bytes directory_container_of(struct reader_handle *h,
				    const struct entry *entry);
int directory_list_keys(struct reader_handle *h, struct err *e);
/* The column of the `match` attribute; 0: the table adopts nothing. */
size_t directory_match_column(const struct reader_handle *h);
/* The text of a column as a comparison reads it. */
int directory_read_cell(struct reader_handle *h, const struct entry *entry,
			const struct refer_from *at, struct bytes *out,
			struct err *e);

#endif
