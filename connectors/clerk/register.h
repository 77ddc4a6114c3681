/* Register: for each record of a table their id, our key, and digests of its
 * fields as the log knows them. A field without a digest there is news.
 *
 * One thread; what comes out lives in the register's arena. */
#ifndef CONNECTORS_CLERK_REGISTER_H
#define CONNECTORS_CLERK_REGISTER_H

#include "connectors/clerk/book.h"
#include "connectors/clerk/field.h"

struct clerk_entry;

struct clerk_register {
	struct clerk_book *book;
	const struct service_table *table;
	uint32_t number; /* clerk_name_table */
	struct arena *arena;
	/* One a field: how many the table had had when it got this one. NULL
	 * for who only reads. */
	uint32_t *ranks;
	uint32_t n_ranks; /* fields that it ever had */
	/* Called with each entry that is stored; or NULL. */
	void (*on_put)(void *ctx, const struct clerk_register *r,
		       const struct clerk_entry *entry);
	void *ctx;
};

/* A row of the log, on its way here. */
struct clerk_place {
	uint32_t task_id; /* 0: none */
	uint64_t index;
	uint32_t ordinal;
};

struct clerk_entry {
	struct bytes key, id;
	/* Of a record that was ripe when it was read by id; else 0. */
	uint64_t sign;
	struct bytes version;       /* where the table is guarded */
	struct clerk_place written; /* the last one that it has got */
	bool lacks_key;             /* the record is yet to carry it */
	/* The API did not store the key, or the field has another value. */
	bool is_keyless;
	/* The record is inactive because its row says so, and was not deleted.
	 */
	bool has_inactive_row;
	/* Its last write was rejected. Only kept for a child that can be moved
	 * to another parent. */
	bool has_rejected_write;
	/* The row at `written` has created the record, but has yet to write the
	 * fields whose digests have CLERK_BENT. */
	bool is_unfinished;
	const uint64_t *digests; /* those that are 0 are not kept */
	size_t n_digests;
	uint32_t n_ranks; /* of the table, when they were taken */
};

bool clerk_register_get(const struct clerk_register *r, struct bytes key,
			struct clerk_entry *out);
bool clerk_register_by_id(const struct clerk_register *r, struct bytes id,
			  struct clerk_entry *out);
/* A key that follows from the id. The book keeps the table's first seed, so
 * that nothing else has to lead from an id to a key that was made of it. */
struct value clerk_register_make_uuid(const struct clerk_register *r,
				      uint64_t seed, struct bytes id);
/* The next one, in the order of keys; at: clerk_register_begin at first. */
struct clerk_name clerk_register_begin(const struct clerk_register *r);
bool clerk_register_next(const struct clerk_register *r, struct clerk_name *at,
			 struct clerk_entry *out);
void clerk_register_add(const struct clerk_register *r,
			const struct clerk_entry *entry);
/* Of one that is there; nothing is written where it stays as it is. */
void clerk_register_put(const struct clerk_register *r,
			const struct clerk_entry *entry);
void clerk_register_delete(const struct clerk_register *r,
			   const struct clerk_entry *entry);

/* Where the original of a rich text field is kept (original.h), or for field 0
 * the baseline (baseline.h). It is deleted with the entry. */
struct clerk_name clerk_register_name_original(const struct clerk_register *r,
					       struct bytes key, size_t field);

/* The digest of this value of a field as the entry has it, with CLERK_BENT or
 * without; 0: it has another value. */
uint64_t clerk_register_knows(const struct clerk_register *r,
			      const struct clerk_entry *entry, size_t field,
			      const struct value *v);
/* Would sending this value leave the field as the entry has it? */
bool clerk_register_has_value(const struct clerk_register *r,
			      const struct clerk_entry *entry, size_t field,
			      const struct value *v);
/* The table has got the field since: whatever it holds is nobody's change. */
bool clerk_register_is_new_field(const struct clerk_register *r,
				 const struct clerk_entry *entry, size_t field);
/* Does it know every field of the table? */
bool clerk_register_is_whole(const struct clerk_register *r,
			     const struct clerk_entry *entry);
/* The entry gets the record's version and sign, and these digests, one a field.
 */
void clerk_register_renew(const struct clerk_register *r,
			  struct clerk_entry *entry,
			  const struct record *record, const uint64_t *digests);
/* Is it known to be newer than this record, which cannot be read by id? */
bool clerk_register_is_later(const struct clerk_register *r,
			     const struct clerk_entry *entry,
			     const struct record *record);
bool clerk_register_has_sign(const struct clerk_entry *entry, uint64_t sign);

/* Digests and places as the book holds them. */
void clerk_digests_write(struct value_buf *buf, const uint64_t *list, size_t n);
const uint64_t *clerk_digests_read(struct value_reader *in, struct arena *arena,
				   size_t *n);
void clerk_place_write(struct value_buf *buf, const struct clerk_place *place);
struct clerk_place clerk_place_read(struct value_reader *in);

#endif
