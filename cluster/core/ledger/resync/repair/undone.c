#include "cluster/core/ledger/resync/repair/undone.h"

#include <stdlib.h>

#include "cluster/core/control/key.h"
#include "cluster/core/ledger/dead_letter/last.h"
#include "cluster/core/ledger/resync/repair/replaced.h"
#include "cluster/core/ledger/row/row.h"

enum { UNDONE_DIGEST_BYTES = 16 };

void repair_undone_free(struct repair_undone *u)
{
	map_free(u->rows);
	*u = (struct repair_undone){0};
}

static void add_undone(struct repair_undone *u, struct bytes image)
{
	const uint8_t is_deleted = image_is_delete(image);
	uint8_t digest[UNDONE_DIGEST_BYTES];

	if (!u->rows)
		u->rows = map_new();
	key_digest(digest, image_decode(image).key);
	map_put(u->rows, (struct bytes){digest, sizeof digest},
		(struct bytes){&is_deleted, 1});
}

void repair_undone_read(struct repair_undone *u, const struct kv *kv,
			struct resync_replica replica)
{
	const bool is_loss =
		resync_replica_observation(kv, replica).loss_index ==
		resync_replica_requested(kv, replica);
	const uint64_t first_id =
		is_loss ? repair_journal_table(kv, replica.table_id)
				  .suspended_by
			: 0;

	if (first_id != u->first_id) {
		repair_undone_free(u);
		u->first_id = u->repair_id = first_id;
	}
	struct repair_row row = {.repair_id = u->repair_id,
				 .table_id = replica.table_id,
				 .number = u->number};

	while (first_id && repair_journal_next_undone(kv, &row))
		if (row.connection_id == replica.connection_id)
			add_undone(u, row.after);
	u->repair_id = row.repair_id;
	u->number = row.number;
}

bool repair_undone_has(const struct repair_undone *u, struct bytes key,
		       bool is_on_replica)
{
	uint8_t digest[UNDONE_DIGEST_BYTES];
	struct bytes is_deleted;

	if (!u->rows)
		return false;
	key_digest(digest, key);
	return map_get(u->rows, (struct bytes){digest, sizeof digest},
		       &is_deleted) &&
	       (is_deleted.data[0] == 0) == is_on_replica;
}

/* -- single rows ----------------------------------------------------------- */
bool repair_undone_find(const struct kv *kv, const struct ledger_place *p,
			struct repair_row *out)
{
	const struct repair_table t = repair_journal_table(kv, p->table_id);
	bool is_found = false;

	if (!t.suspended_by)
		return false;
	struct repair_record r = {.id = t.suspended_by - 1};
	struct repair_row row = {.table_id = p->table_id};

	while (r.id < t.repair_id && repair_journal_next(kv, r.id, &r)) {
		row.repair_id = r.id;
		row.name = replaced_row_name(p->table_id, p->key,
					     p->connection_id);
		if (!r.undo_id || r.cause ||
		    !repair_journal_find_row(kv, &row) ||
		    row.connection_id != p->connection_id ||
		    bytes_compare(image_decode(row.after).key, p->key) != 0)
			continue;
		*out = row;
		is_found = true;
	}
	return is_found;
}

bool repair_undone_find_parked(const struct kv *kv,
			       const struct ledger_letter *l,
			       struct repair_row *out)
{
	const struct ledger_place end = {.connection_id = l->connection_id,
					 .table_id = l->table_id,
					 .key = l->key,
					 .index = UINT64_MAX};
	struct ledger_letter last;
	struct repair_row write;

	if (!repair_undone_find(kv, &end, &write))
		return false;
	const uint64_t id = ledger_last_letter(kv, &end);

	if (!id || !ledger_next_letter(kv, id, &last) ||
	    !image_is_same(last.change, write.after))
		return false;
	*out = write;
	return true;
}

bool repair_undone_is_replaying(const struct kv *kv,
				const struct repair_row *write)
{
	struct ledger_row *r = mem_alloc(sizeof *r);
	struct row_key name;

	row_init(r);
	row_key_of(&name, write->table_id, image_decode(write->after).key);
	row_load(r, kv, &name);
	const bool is_replaying =
		r->is_known && r->index <= write->index &&
		row_last(r, write->connection_id) > write->index;

	row_free(r);
	free(r);
	return is_replaying;
}
