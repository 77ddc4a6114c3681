/* Purging the data of removed syncs (`config apply --purge`).
 *
 * Every removal deletes the sync's conflicts, dead letters and rows in flight.
 * A purging revision also starts a pass (pass.h) that deletes all else that
 * this or an earlier removal has left, and then requests a purge of the log.
 * Until that is done, readers of the log hide the tables.
 *
 * Deterministic. Writer: the thread that applies. Readers: any kv. */
#ifndef CLUSTER_CORE_EXPIRY_REMOVAL_H
#define CLUSTER_CORE_EXPIRY_REMOVAL_H

#include "cluster/core/definitions/catalog.h"
#include "proto/command.pb-c.h"
#include "proto/value.h"

struct control_turn;

/* The last purging revision. All zero: there was none. */
struct expiry_removal {
	uint32_t revision;
	connection_set captured; /* their captures may send late batches */
	int64_t time_us;
	/* The purged tables have lower IDs than this, and are not among the
	 * kept ones: big-endian u32, in ascending order. */
	uint32_t next_table_id;
	struct value_buf kept;
	/* Connector state to delete: all of the unused connections, and that of
	 * api_tables, each a u32 connection and the u32 digest of a name. */
	connection_set unused;
	struct value_buf api_tables;
};

void removal_load(const struct kv *kv, struct expiry_removal *out);
void removal_free(struct expiry_removal *r);
bool removal_has_table(const struct expiry_removal *r, uint32_t table_id);
/* Must readers of the log hide the changes of this table? */
bool removal_hides(const struct kv *kv, uint32_t table_id);
/* Does the state still have records to delete? */
bool removal_is_unfinished(const struct kv *kv);

/* Before any revision: it could put a half-deleted ID map to use again. */
void removal_prepare_revision(struct control_turn *t);
/* After an accepted revision, while the catalog has the dropped tables. */
void removal_take_revision(struct control_turn *t,
			   const Synod__Command__Revision *in);
/* After any batch, which may have been captured before the removal. */
void removal_take_batch(struct control_turn *t,
			const Synod__Command__Batch *in);

/* -- connector_state.c ----------------------------------------------------- */
/* Sets unused and api_tables. */
void removal_find_connector_state(struct expiry_removal *r,
				  const struct catalog *catalog);
bool removal_has_connector_key(const struct expiry_removal *r,
			       uint32_t connection_id, struct bytes key);

#endif
