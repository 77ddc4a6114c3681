/* Records the sites that have left a table. A site that returns has stale rows,
 * and loading them would restore everything that was deleted since
 * (docs/internals/design/join.md). */
#include <string.h>

#include "base/digest.h"
#include "node/define/resolve/internal.h"
#include "proto/limits.h"
#include "proto/lookup.h"
#include "proto/resend.h"

#define BEFORE "this site was synced with the table before "
static const char copy_back[] = BEFORE
	"and becomes a replica again: rows that the source does not have will be deleted from it";
static const char copy_back_keeping[] = BEFORE
	"and becomes a replica again: rows that the source does not have are kept (deletes: keep)";
#define OLDER                                                                                           \
	BEFORE "and is out of date: rows that the other sides have deleted since are deleted from it, " \
	       "unless it changed them; "                                                               \
	       "rows inserted on it are replicated to the others; "                                     \
	       "rows deleted on it are restored; "                                                      \
	       "where a row differs from the "
static const char older[] = OLDER
	"other sides, their version wins, and `synodctl conflict list` shows both";
static const char older_by_authority[] =
	OLDER "authority, it is overwritten and no conflict is recorded";
static const char untold[] = BEFORE
	"and its old rows cannot be distinguished from rows written there since";
static const char way_out[] =
	"all of its rows will be replicated to the other sides, "
	"including rows deleted in the meantime. "
	"To avoid this, empty the table there before you apply, "
	"and afterward re-enter the rows that were written there";

/* Digests the table's properties that affect the digest of a row. */
static uint64_t form_of(const Synod__Definition__Table *t)
{
	uint64_t form = 0;

	for (size_t i = 0; i < t->n_fields; i++) {
		const uint8_t traits[] = {t->fields[i]->is_lossy != 0,
					  t->fields[i]->is_retired != 0};
		form = digest64_seed(traits, sizeof traits, form);
	}
	return form;
}

/* -- returning sites ------------------------------------------------------- */

/* A new side of a table, and the record of its site's departure. */
struct returning {
	struct compile *c;
	const Synod__Definition__Sync *sync;
	const Synod__Definition__Table *table;
	Synod__Definition__Side *side;
	const Synod__Definition__Departure *departure;
};

static void warn_of_site(const struct returning *r, const char *text)
{
	const char *site =
		lookup_connection_name(r->c->out, r->side->connection_id);

	line_warn(r->c->plan, of_connection(site), r->table->name, text);
}

/*
 * Returns why the site's stale rows cannot be recognized, or NULL if the
 * inventory identifies them and the first side can correct them.
 */
static const char *why_inventory_unusable(const struct returning *r)
{
	const Synod__Definition__Side *first = r->table->sides[0];
	const Synod__Definition__Departure *d = r->departure;
	const Synod__Definition__Policy *policy = r->sync->policy;
	const uint32_t id = r->side->connection_id;

	if (first->is_site || first->n_where || first->condition[0])
		return "the first connection of the sync is not a hub with all rows";
	if (r->sync->initial->authority_id == id ||
	    (policy && policy->prefer_id == id))
		return "the definition makes it the authority";
	if (d->table_id != r->table->id || d->form != form_of(r->table))
		return "the definition of the table has changed since";
	for (size_t i = 0; i < r->table->n_sides; i++)
		if (r->table->sides[i]->n_mappings)
			return "a side transforms the values";
	return d->inventory_id
		       ? NULL
		       : "no row inventory of the hub was recorded when the site was removed";
}

static void take_site_back(const struct returning *r)
{
	const char *why =
		r->sync->is_two_way ? why_inventory_unusable(r) : NULL;

	if (!r->sync->is_two_way) {
		resend_request_comparison(r->side, r->c->env->level);
		warn_of_site(r, r->table->keeps_deleted ? copy_back_keeping
							: copy_back);
	} else if (why) {
		warn_of_site(r, line_format(r->c->plan, "%s (%s): %s", untold,
					    why, way_out));
	} else {
		r->side->inventory_id = r->departure->inventory_id;
		warn_of_site(r, r->sync->initial->authority_id
					? older_by_authority
					: older);
	}
}

/* Returns the site's side of t if the active table lacks it, or else NULL. */
static Synod__Definition__Side *find_new(const struct compile *c,
					 const Synod__Definition__Table *t,
					 const char *site)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const uint32_t id = t->sides[i]->connection_id;

		if (t->sides[i]->is_target &&
		    strcmp(lookup_connection_name(c->out, id), site) == 0 &&
		    !lookup_side(lookup_any_table(c->env->current, t->id), id))
			return t->sides[i];
	}
	return NULL;
}

/*
 * Handles a departed site that returns. Returns false if it has not returned.
 */
static bool take_site(struct compile *c, const Synod__Definition__Departure *d,
		      const char *site)
{
	struct returning r = {.c = c, .departure = d};

	for (size_t i = 0; i < c->out->n_syncs; i++) {
		r.sync = c->out->syncs[i];
		for (size_t j = 0; j < r.sync->n_tables; j++) {
			r.table = r.sync->tables[j];
			r.side = strcmp(r.table->name, d->table) == 0
					 ? find_new(c, r.table, site)
					 : NULL;
			if (!r.side)
				continue;
			/* Without a load the sides may differ on purpose. */
			if (!r.sync->initial->is_off)
				take_site_back(&r);
			return true;
		}
	}
	return false;
}

static void retain_departed(struct compile *c,
			    const Synod__Definition__Departure *was)
{
	Synod__Definition__Departure *d = arena_copy(c->arena, was, sizeof *d);

	d->sites = arena_alloc(c->arena, (was->n_sites + 1) * sizeof(char *));
	d->n_sites = 0;
	for (size_t i = 0; i < was->n_sites; i++)
		if (!take_site(c, was, was->sites[i]))
			d->sites[d->n_sites++] = was->sites[i];
	if (d->n_sites)
		c->out->departures[c->out->n_departures++] = d;
}

/* -- departing sites ------------------------------------------------------- */

/*
 * Records the sites that leave a table. If the table is removed while its
 * connections stay, returning_tables.c records a Copy instead.
 */
static void add_departure(struct compile *c,
			  const Synod__Definition__Table *was)
{
	const Synod__Definition__Table *t = lookup_any_table(c->out, was->id);
	Synod__Definition__Departure d;

	synod__definition__departure__init(&d);
	d.sites = arena_alloc(c->arena, was->n_sides * sizeof(char *));
	for (size_t i = 0; i < was->n_sides; i++) {
		const Synod__Definition__Side *s = was->sides[i];
		const uint32_t id = s->connection_id;
		const Synod__Definition__Connection *k =
			lookup_connection(c->env->current, id);

		if (k && s->is_site && s->is_target &&
		    (t ? !lookup_side(t, id) : !lookup_connection(c->out, id)))
			d.sites[d.n_sites++] = k->name;
	}
	if (d.n_sites == 0)
		return;
	d.table = was->name;
	d.table_id = was->id;
	d.form = form_of(was);
	c->out->departures[c->out->n_departures++] =
		arena_copy(c->arena, &d, sizeof d);
}

static void forget_oldest(Synod__Definition__Definition *d)
{
	size_t first = d->n_departures, n = 0;

	while (first > 0 &&
	       (n += d->departures[first - 1]->n_sites) <= LIMIT_DEPARTED)
		first--;
	d->departures += first;
	d->n_departures -= first;
}

void resolve_returning_sites(struct compile *c)
{
	const Synod__Definition__Definition *old = c->env->current;
	size_t n = old ? old->n_departures : 0;

	if (!old)
		return;
	for (size_t i = 0; i < old->n_syncs; i++)
		n += old->syncs[i]->n_tables;
	c->out->departures = arena_alloc(
		c->arena, (n + 1) * sizeof(Synod__Definition__Departure *));
	for (size_t i = 0; i < old->n_departures; i++)
		retain_departed(c, old->departures[i]);
	for (size_t i = 0; i < old->n_syncs; i++)
		for (size_t j = 0;
		     old->syncs[i]->has_sites && j < old->syncs[i]->n_tables;
		     j++)
			add_departure(c, old->syncs[i]->tables[j]);
	forget_oldest(c->out);
}
