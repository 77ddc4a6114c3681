#include "node/diff/unlogged.h"

#include "connectors/common/value/canonical.h"
#include "node/diff/asof.h"
#include "proto/definition.pb-c.h"

const char unlogged_doubt[] =
	"a foreign key cascade may have changed the row, and the source does not log cascades";

struct unlogged unlogged_of(const struct cascade_keys *cascades,
			    const struct connector_table *source,
			    struct arena *arena)
{
	const Synod__Definition__Side *side = source->side;
	struct unlogged u = {0};

	if (cascades->n)
		u.may_set = arena_zero(arena, source->table->n_fields + 1,
				       sizeof *u.may_set);
	for (size_t i = 0; i < cascades->n; i++) {
		const struct foreign_key *key = &cascades->list[i];

		u.may_delete |= key->on_delete == FOREIGN_KEY_CASCADE;
		if (key->on_update == FOREIGN_KEY_NO_ACTION &&
		    key->on_delete == FOREIGN_KEY_CASCADE)
			continue;
		u.may_move |= cascade_keys_is_filtered(side);
		for (size_t k = 0; k < key->n; k++) {
			const size_t f =
				cascade_keys_field(side, key->columns[k]);

			if (f == side->n_columns)
				continue;
			if (source->table->fields[f]->is_key)
				u.may_move = true;
			else
				u.may_set[f] = true;
		}
	}
	return u;
}

/* The next version, or else the row as the source has it now. */
static const struct asof_version *next_version(const struct asof_row *row,
					       size_t at)
{
	return at + 1 < row->n ? &row->versions[at + 1]
	       : row->current  ? row->current
			       : &row->target;
}

static bool was_seen(const struct asof_version *v, enum asof_state state)
{
	return v->state == state && !v->is_assumed && !v->is_outside;
}

bool unlogged_may_lack(const struct unlogged *u, const struct asof_row *row,
		       size_t at)
{
	const struct asof_version *next = next_version(row, at);
	/* A delete shows that the row was still there. An update does not,
	 * because the log may not tell it from an insert. */
	const bool has_vanished = at + 1 < row->n
					  ? next->state != ASOF_ABSENT
					  : !was_seen(next, ASOF_PRESENT);

	return ((u->may_delete || u->may_move) && has_vanished) ||
	       (u->may_move && !was_seen(&row->versions[at], ASOF_PRESENT));
}

bool unlogged_may_have(const struct unlogged *u, const struct asof_row *row,
		       size_t at)
{
	const struct asof_version *v = &row->versions[at];
	const struct asof_version *next = next_version(row, at);
	const bool has_appeared =
		at + 1 < row->n ? !next->is_new : next->state != ASOF_ABSENT;

	if (!was_seen(v, ASOF_ABSENT))
		return u->may_delete || u->may_move;
	/* A row can pass through a key that the log never names. */
	return u->may_move && (has_appeared || !v->time_us);
}

static bool read_version_field(const struct asof_version *v, size_t field,
			       struct value *out)
{
	struct value_reader in = value_reader(v->values);

	for (size_t i = 0; i <= field; i++)
		if (in.at == in.end || !value_read(&in, out))
			return false;
	return value_is_told(out);
}

bool unlogged_may_change(const struct unlogged *u, const struct asof_row *row,
			 size_t at, size_t field)
{
	const struct asof_version *v = &row->versions[at];
	struct value before, after;

	if (!u->may_set || !u->may_set[field])
		return false;
	return v->is_assumed || !read_version_field(v, field, &before) ||
	       !read_version_field(next_version(row, at), field, &after) ||
	       !canonical_equal(&before, &after);
}
