/* Renamed types, sequences and views. The baseline pairs each one's identity in
 * the source with its identity in the target, so a rename is not mistaken for a
 * drop and an addition. That spares the columns of a type a rewrite, and keeps
 * the position of a sequence and the grants of a view. */
#include "connectors/common/schema/diff_inner.h"

static struct baseline_entry entry_of(const struct schema_object *wanted)
{
	return (struct baseline_entry){.kind = BASELINE_IDENTITY,
				       .name = wanted->identity};
}

/* The target's object that was last paired with this one, if it has no other
 * counterpart by now; or NULL. */
static const struct schema_object *
find_partner(const struct schema_differ *d, const struct matching *m,
	     const struct schema_object *wanted)
{
	struct baseline_entry entry = entry_of(wanted);

	if (!baseline_get(d->before, &entry))
		return NULL;
	for (const struct schema_object *o = m->target.table.begin;
	     o != m->target.table.end; o++)
		if (o->identity == entry.digest && o->kind == wanted->kind &&
		    !m->wanted_as[o - m->target.table.begin])
			return o;
	return NULL;
}

static void plan_rename(struct schema_differ *d, const struct matching *m,
			const struct schema_object *wanted,
			const struct schema_object *found)
{
	struct baseline_entry entry = match_entry(m, found, found);

	/* The object stays shared, and keeps the digest that shows whether its
	 * definition has changed too. */
	if (baseline_get(d->before, &entry)) {
		entry.name = match_entry(m, wanted, wanted).name;
		baseline_put(d->after, entry);
	}
	diff_add_step(d, "rename", found,
		      writer_alter(&m->target, found, wanted), STEP_EARLY);
}

struct name_list diff_rename_others(struct schema_differ *d,
				    const struct matching *m)
{
	struct name_list renamed = {0};

	for (const struct schema_object *o = m->wanted.begin;
	     o != m->wanted.end; o++) {
		const struct schema_object *found =
			m->found[o - m->wanted.begin];
		struct baseline_entry entry = entry_of(o);

		if (!o->identity || o->obstacle || d->q->mode < DIFF_EVOLVE ||
		    (d->q->mode == DIFF_EVOLVE && o->kind != OBJECT_ENUM))
			continue;
		const struct schema_object *partner =
			found ? found : find_partner(d, m, o);

		if (!partner)
			continue;
		entry.digest = partner->identity;
		baseline_put(d->after, entry);
		if (found)
			continue;
		plan_rename(d, m, o, partner);
		m->found[o - m->wanted.begin] = partner;
		m->wanted_as[partner - m->target.table.begin] = o;
		name_list_add(&renamed, partner->name, d->arena);
	}
	return renamed;
}
