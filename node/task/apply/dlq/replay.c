/* A replay is logged as one placeholder for each key. This file replaces it by
 * the changes that are queued under that key. */
#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "node/task/apply/dlq/internal.h"
#include "node/task/apply/target/target.h"
#include "proto/keyless.h"

/* The changes of all chains that a group replays. */
struct replayed_chains {
	struct apply_row *rows;
	size_t n, cap;
	size_t *starts; /* of each chain in rows, followed by n */
};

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

/* Appends the changes of the list, which replace the placeholder at `at`. */
static int decode_chain(struct apply *a, size_t at, struct bytes list,
			struct replayed_chains *out, struct err *e)
{
	const struct apply_row stand_in = a->group.rows[at];
	const struct row_notes held = apply_row_notes(&stand_in);
	struct value_reader in = value_reader(list);

	for (uint32_t nth = 0; in.at != in.end; nth++) {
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
		notes.held_ordinal = held.held_ordinal + nth;
		apply_row_set_notes(a, &row, &notes);
		row.index = stand_in.index;
		row.ordinal = stand_in.ordinal + nth;
		row.is_interposed = stand_in.is_interposed;
		row.is_replay = stand_in.is_replay;
		row.is_automatic = stand_in.is_automatic;
		row.is_authority = stand_in.is_authority;
		out->rows = mem_room(out->rows, out->n, &out->cap,
				     sizeof *out->rows);
		out->rows[out->n++] = row;
	}
	return 0;
}

static int read_replayed_chains(struct apply *a, struct replayed_chains *out,
				struct err *e)
{
	struct value_buf changes = {0};
	int rc = 0;

	for (size_t i = 0; i < a->dlq->letters.n_replays && rc == 0; i++) {
		const size_t at = a->dlq->letters.replays[i];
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
		rc = decode_chain(a, at, value_buf_view(&changes), out, e);
		out->starts[i + 1] = out->n;
	}
	value_buf_free(&changes);
	return rc;
}

/* Inserts each chain after its placeholder, which it excludes. It works from
 * the end, so that each row of the group moves only once. */
static void insert_chains(struct target_group *g, const struct dlq_entries *l,
			  const struct replayed_chains *chains)
{
	size_t end = g->n;

	group_make_room(g, end, chains->n);
	for (size_t i = l->n_replays; i-- > 0;) {
		const size_t at = l->replays[i] + 1;
		const size_t first = chains->starts[i];
		const size_t shift = chains->starts[i + 1];

		while (end > at) {
			end--;
			g->rows[end + shift] = g->rows[end];
			g->is_excluded[end + shift] = g->is_excluded[end];
			g->attempts[end + shift] = g->attempts[end];
		}
		g->is_excluded[at - 1] = true;
		for (size_t j = first; j < shift; j++) {
			g->rows[at + j] = chains->rows[j];
			g->is_excluded[at + j] = false;
			g->attempts[at + j] = (struct row_attempts){0};
		}
		for (size_t j = 0; j < g->n_omitted; j++)
			if (g->omitted[j] >= at)
				g->omitted[j] += shift - first;
	}
}

int dlq_expand_replays(struct apply *a, struct err *e)
{
	struct dlq_entries *l = &a->dlq->letters;

	CHECK(!dlq_is_pending(a));
	if (l->n_replays == 0)
		return 0;
	struct replayed_chains chains = {
		.starts = mem_zero(l->n_replays + 1, sizeof *chains.starts)};

	dlq_clear(a);
	const int rc = read_replayed_chains(a, &chains, e);

	if (rc == 0)
		insert_chains(&a->group, l, &chains);
	for (size_t i = 0; i < l->n_replays && rc == 0; i++)
		dlq_check_inserted(a, l->replays[i] + 1 + chains.starts[i],
				   chains.starts[i + 1] - chains.starts[i]);
	l->n_replays = 0;
	a->group.is_expanded = true;
	dlq_queue_followers(a);
	free(chains.rows);
	free(chains.starts);
	return rc;
}
