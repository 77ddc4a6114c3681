/* The ID map of a table has an entry for each replicated record: its remote ID,
 * the key of its row, and a digest of each field's value as the log knows it.
 * The digests are how changes are detected. If a record is read and the digest
 * of a field is not in its entry, someone else has changed that field.
 *
 * An ID map belongs to one thread. Results are allocated in its arena. */
#ifndef CONNECTORS_COMMON_ADAPTER_ID_MAP_H
#define CONNECTORS_COMMON_ADAPTER_ID_MAP_H

#include "connectors/common/adapter/field.h"
#include "connectors/common/adapter/state_view.h"

struct id_map_entry;

struct id_map {
	struct state_view *view;
	const struct service_table *table;
	uint32_t number; /* state_key_table */
	struct arena *arena;
	/* For each field, the number of fields that the table had had before
	 * this one was added. NULL in a read-only map. */
	uint32_t *ranks;
	uint32_t n_ranks; /* fields that it ever had */
	/* Called with each entry that is stored; or NULL. */
	void (*on_put)(void *ctx, const struct id_map *r,
		       const struct id_map_entry *entry);
	void *ctx;
};

/* Identifies a row in the log, and the apply task that delivers it. */
struct adapter_place {
	uint32_t task_id; /* 0: none */
	uint64_t index;
	uint32_t ordinal;
};

struct id_map_entry {
	struct bytes key, id;
	/*
	 * The record's signature (record.sign), or 0 if it cannot be relied on
	 * to change with the record's next edit.
	 */
	uint64_t sign;
	struct bytes version;         /* for conditional writes */
	struct adapter_place written; /* the last row written to the record */
	bool lacks_key; /* The key has yet to be written to the record. */
	/* The API did not store the key, or the field has another value. */
	bool is_keyless;
	/* The record is inactive because its row says so, and was not deleted.
	 */
	bool has_inactive_row;
	/* Its last write was rejected. Only kept for a child that can be moved
	 * to another parent. */
	bool has_rejected_write;
	/* The row at `written` has created the record, but has yet to write the
	 * fields whose digests have DIGEST_NORMALIZED. */
	bool is_unfinished;
	const uint64_t *digests; /* those that are 0 are not kept */
	size_t n_digests;
	uint32_t n_ranks; /* the table's n_ranks when the digests were stored */
};

bool id_map_get(const struct id_map *r, struct bytes key,
		struct id_map_entry *out);
bool id_map_by_id(const struct id_map *r, struct bytes id,
		  struct id_map_entry *out);
/* Derives a key from a remote ID. The table's first seed is stored, so keys
 * that are derived with it need no entry in the index by ID. */
struct value id_map_make_uuid(const struct id_map *r, uint64_t seed,
			      struct bytes id);
/* Iterates in key order, starting with the cursor from id_map_begin. */
struct state_key id_map_begin(const struct id_map *r);
bool id_map_next(const struct id_map *r, struct state_key *at,
		 struct id_map_entry *out);
void id_map_add(const struct id_map *r, const struct id_map_entry *entry);
/* Updates an existing entry. Nothing is written if it is unchanged. */
void id_map_put(const struct id_map *r, const struct id_map_entry *entry);
void id_map_delete(const struct id_map *r, const struct id_map_entry *entry);

/* Where the original of a rich text field is kept (original.h), or for field 0
 * the baseline (baseline.h). It is deleted with the entry. */
struct state_key id_map_name_original(const struct id_map *r, struct bytes key,
				      size_t field);

/* Returns the entry's digest for this value of a field, which may have
 * DIGEST_NORMALIZED set. Returns 0 if the entry has another value. */
uint64_t id_map_knows(const struct id_map *r, const struct id_map_entry *entry,
		      size_t field, const struct value *v);
/* Would sending this value leave the field as the entry has it? */
bool id_map_has_value(const struct id_map *r, const struct id_map_entry *entry,
		      size_t field, const struct value *v);
/* Was the field added after the entry was stored? Its value then does not count
 * as a change. */
bool id_map_is_new_field(const struct id_map *r,
			 const struct id_map_entry *entry, size_t field);
/* Does the entry have a digest for every field of the table? */
bool id_map_is_whole(const struct id_map *r, const struct id_map_entry *entry);
/* Gives the entry the record's version and sign, and one digest per field. */
void id_map_renew(const struct id_map *r, struct id_map_entry *entry,
		  const struct service_record *record, const uint64_t *digests);
/* Is the entry known to be newer than this record, which cannot be read by
 * ID? */
bool id_map_is_later(const struct id_map *r, const struct id_map_entry *entry,
		     const struct service_record *record);
bool id_map_has_sign(const struct id_map_entry *entry, uint64_t sign);

/* These encode and decode digests and places for the connector state. */
void adapter_digests_write(struct value_buf *buf, const uint64_t *list,
			   size_t n);
const uint64_t *adapter_digests_read(struct value_reader *in,
				     struct arena *arena, size_t *n);
void adapter_place_write(struct value_buf *buf,
			 const struct adapter_place *place);
struct adapter_place adapter_place_read(struct value_reader *in);

#endif
