/* A replay is logged as one placeholder for each key. This file replaces it by
 * the changes that are queued under that key. */
#include "base/advice.h"
#include "base/check.h"
#include "node/task/apply/dlq/internal.h"
#include "node/task/apply/target/target.h"
#include "proto/keyless.h"

/* Only a replay of each change has origins; a final state may merge several. */
static bool has_origins(const struct apply *a, const struct apply_row *row)
{
	return apply_wants_events(a) &&
	       apply_replays_history(a->spec->connector, row->table->side);
}

static int read_letter(struct apply *a, struct value_reader *in,
		       struct apply_row *row, struct err *e)
{
	const struct bytes whole = value_read_bytes(in);
	struct bytes origin = {0};
	struct change change;

	if (has_origins(a, row)) {
		origin = value_read_bytes(in);
		row->revision = (uint32_t)value_read_varint(in);
	}
	if (in->is_bad || change_decode(whole, &change))
		return ERR_CORRUPT;
	const int rc = version_row(a, &change, row, e);

	return rc || !apply_wants_events(a)
		       ? rc
		       : event_load_origin(a, origin, row, e);
}

/* Inserts the *n changes of the list after the placeholder, which it
 * excludes. */
static int expand_chain(struct apply *a, size_t at, struct bytes list,
			size_t *n, struct err *e)
{
	struct target_group *g = &a->group;
	const struct apply_row stand_in = g->rows[at];
	const struct row_notes held = apply_row_notes(&stand_in);
	struct value_reader in = value_reader(list);

	*n = 0;
	g->is_excluded[at] = true;
	while (in.at != in.end) {
		struct apply_row row = {.table = stand_in.table,
					.revision = stand_in.revision};
		const int rc = read_letter(a, &in, &row, e);

		if (rc == ERR_NOTFOUND || rc == ERR_BUSY)
			return rc;
		if (rc)
			return err_set(
				e, ERR_CORRUPT,
				"could not read the dead letters replayed at log entry %llu" ADVICE_BUG,
				(unsigned long long)stand_in.index);
		struct row_notes notes = apply_row_notes(&row);

		notes.held_index = held.held_index;
		notes.held_ordinal = held.held_ordinal + (uint32_t)*n;
		apply_row_set_notes(a, &row, &notes);
		row.index = stand_in.index;
		row.ordinal = stand_in.ordinal + (uint32_t)(*n)++;
		row.is_interposed = stand_in.is_interposed;
		row.is_replay = stand_in.is_replay;
		row.is_automatic = stand_in.is_automatic;
		row.is_authority = stand_in.is_authority;
		group_make_room(g, at + *n, 1);
		g->rows[at + *n] = row;
		g->is_excluded[at + *n] = false;
	}
	return 0;
}

int dlq_expand_replays(struct apply *a, struct err *e)
{
	struct value_buf changes = {0};
	size_t shift = 0, n = 0;
	int rc = 0;

	CHECK(!dlq_is_pending(a));
	if (a->dlq->letters.n_replays == 0)
		return 0;
	dlq_clear(a);
	for (size_t i = 0; i < a->dlq->letters.n_replays && rc == 0; i++) {
		size_t at = a->dlq->letters.replays[i] + shift;
		const struct apply_row *row = &a->group.rows[at];
		struct ledger_place place =
			apply_place(a, row, row->change.key);

		place.wants_origins = place.wants_revisions =
			has_origins(a, row);
		/* In a table without a key, every change must be replayed. */
		place.wants_history = apply_replays_history(a->spec->connector,
							    row->table->side) ||
				      keyless_is(row->table->table);
		changes.len = 0;
		a->ports->replay(a->ports->ctx, &place, &changes);
		rc = expand_chain(a, at, value_buf_view(&changes), &n, e);
		if (rc == 0)
			dlq_check_inserted(a, at + 1, n);
		shift += n;
	}
	a->dlq->letters.n_replays = 0;
	a->group.is_expanded = true;
	dlq_queue_followers(a);
	value_buf_free(&changes);
	return rc;
}
