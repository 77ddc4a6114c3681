/* The index of a table on the server: what it is like, and how Synod creates it
 * and completes its mapping. One thread.
 *
 * A bulk request creates a missing index unless it requires an alias. All
 * writes therefore go through an alias: the user's, if the configured name is
 * one, or else a hidden one that disappears together with the index. */
#ifndef CONNECTORS_SEARCH_INDEX_H
#define CONNECTORS_SEARCH_INDEX_H

#include "connectors/search/client.h"
#include "connectors/search/table.h"

enum { SEARCH_NAME_BYTES = 256 };

/* For the index's name. */
#define SEARCH_HAS_ROUTING                                  \
	"index %.100s has documents with a routing value, " \
	"which Synod can neither update nor delete; "       \
	"delete the documents that match the query _exists_:_routing, or use a new index"

struct search_index {
	bool exists;
	bool has_alias; /* `alias` exists */
	char alias[SEARCH_NAME_BYTES];
	uint64_t identity; /* changes when it is replaced or restored */
	/* How long the server remembers the version of a deleted document. */
	int64_t gc_deletes_us;
	/* Its mappings and flat settings, until the client's next request. */
	struct bytes mappings, settings;
};

/* Also sets is_flat in the table's columns. ERR_SCHEMA: Synod cannot replicate
 * to this index as it is set up. */
int search_index_describe(struct search_client *c, struct search_table *t,
			  struct search_index *out, struct err *e);
/* Creates an empty index, to which the server applies its templates. body may
 * be empty. It is no error if the index exists. */
int search_index_create(struct search_client *c, const char *name,
			struct bytes body, struct err *e);
/* Adds the missing fields and the alias to an index that was just described.
 * ERR_DATA: it has the alias, but the server has rejected the fields. */
int search_index_complete(struct search_client *c,
			  const struct search_server *server,
			  struct search_table *t, struct search_index *index,
			  struct err *e);
/* The mapping of a column's field; empty if it has none. */
struct bytes search_index_field(const struct search_index *index,
				const struct search_column *column);

#endif
