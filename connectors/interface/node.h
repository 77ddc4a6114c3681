/* The node's services for connectors. Most are for those that use the API
 * adapter (connector_traits.uses_adapter). They live as long as the node. Any
 * thread. */
#ifndef CONNECTORS_INTERFACE_NODE_H
#define CONNECTORS_INTERFACE_NODE_H

#include "proto/cargo.h"
#include "proto/value.h"

/* Reads the replicated connector state (proto/connector_state.h), which may lag
 * but never goes back. Outputs are replaced, not appended to. */
struct connector_state_reader {
	void *ctx;
	bool (*get)(void *ctx, uint32_t connection_id, struct bytes key,
		    struct value_buf *value);
	/* The first entry whose key is at least what *key is. */
	bool (*seek)(void *ctx, uint32_t connection_id, struct value_buf *key,
		     struct value_buf *value);
	/* Of the last batch whose edits the two above show; empty: none. */
	void (*position)(void *ctx, uint32_t connection_id,
			 struct value_buf *out);
};

struct connector_node {
	struct connector_state_reader state;
	struct cargo_store cargo; /* for connector.is_streamed */
	/* Puts a hint into the inbox of a connection: the record of this id is
	 * to be read. With an empty id: a node that does not own the connection
	 * is sending it requests, too. It may be lost. NULL: nobody takes
	 * hints. */
	void (*knock)(void *ctx, uint32_t connection_id, const char *table,
		      struct bytes id);
	void *ctx;
	const char *scratch; /* a directory for temporary files, or NULL */
	/* Where the node file lets requests go although they would be refused:
	 * "HOST", "HOST:PORT" or "ADDRESS/BITS". */
	const char *const *allowed;
	size_t n_allowed;
	/* The proxy for HTTP requests, or NULL, and the destinations that
	 * bypass it. */
	const char *proxy;
	const char *const *no_proxy;
	size_t n_no_proxy;
};

#endif
