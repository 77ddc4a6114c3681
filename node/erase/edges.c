/* How the rows of one table lead to those of another. */
#include "connectors/common/constraint/replica_mode.h"
#include "connectors/common/constraint/slice.h"
#include "node/erase/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

/* By name, because a later revision can reuse a connection's ID. */
static const char *database_of(const struct erase_side *s)
{
	const Synod__Definition__Connection *c =
		catalog_connection(s->table->catalog, s->side->connection_id);

	return c ? catalog_name(s->table->catalog, c->same_as, c->name) : "";
}

/* Finds the next table from *at on that has a side of this name in the database
 * of s. */
static bool next_use(const struct erase_side *s, const char *name, size_t *at,
		     struct erase_side *out)
{
	while (*at < s->w->n_tables) {
		struct erase_table *t = s->w->tables[(*at)++];

		for (size_t i = 0; i < t->def->n_sides; i++) {
			*out = (struct erase_side){s->w, t, t->def->sides[i]};
			if (strcmp(out->side->table, name) == 0 &&
			    strcmp(database_of(out), database_of(s)) == 0)
				return true;
		}
	}
	return false;
}

static bool find_term(const struct erase_side *s, const char *column,
		      struct erase_term *out)
{
	const struct connector_table t = {.table = s->table->def,
					  .side = s->side};

	*out = (struct erase_term){.constant = slice_constant(s->side, column)};
	return out->constant || (foreign_keys_field(&t, column, &out->field) &&
				 !erase_side_maps(s->side, out->field));
}

static bool is_same_edge(const struct erase_edge *a, const struct erase_edge *b)
{
	bool is_same = a->from == b->from && a->to == b->to && a->n == b->n &&
		       a->is_same_table == b->is_same_table;

	for (size_t i = 0; is_same && i < a->n; i++)
		is_same = a->from_terms[i].field == b->from_terms[i].field &&
			  a->to_terms[i].field == b->to_terms[i].field &&
			  !a->from_terms[i].constant &&
			  !a->to_terms[i].constant;
	return is_same;
}

static void keep_edge(struct erase_work *w, const struct erase_edge *found)
{
	struct erase_table *from = found->from, *to = found->to;

	for (size_t i = 0; i < from->n_edges; i++)
		if (is_same_edge(from->edges[i], found)) {
			from->edges[i]->is_cleared |= found->is_cleared;
			return;
		}
	struct erase_edge *edge = arena_copy(&w->arena, found, sizeof *edge);

	erase_reach(w, to);
	edge->tuples = map_new();
	for (size_t i = 0; i < edge->n; i++) {
		from->is_used[edge->from_terms[i].field] = true;
		to->is_used[edge->to_terms[i].field] = true;
	}
	ERASE_APPEND(&w->arena, from->edges, from->n_edges, edge);
	if (to != from)
		ERASE_APPEND(&w->arena, to->edges, to->n_edges, edge);
}

static void add_gap(const struct erase_side *s, const char *table,
		    const char *detail)
{
	Synod__Admin__EraseItem *item = erase_new_item(
		s->w, erase_side_name(s), ERASE_BEYOND_REACH, detail);

	item->table = command_text(table);
	ERASE_APPEND(&s->w->arena, s->table->gaps, s->table->n_gaps, item);
}

/* -- other syncs of the same table ----------------------------------------- */
static const char *translation_of(const struct erase_side *s,
				  const struct erase_term *term)
{
	for (size_t i = 0; !term->constant && i < s->side->n_references; i++)
		if (s->side->references[i]->field == term->field)
			return s->side->references[i]->by->name;
	return "";
}

static bool add_shared_column(struct erase_edge *edge,
			      const struct erase_side pair[2],
			      const char *column)
{
	struct erase_term from, to;

	if (edge->n == ROW_DEPS_COLUMNS ||
	    !find_term(&pair[0], column, &from) ||
	    !find_term(&pair[1], column, &to) ||
	    strcmp(translation_of(&pair[0], &from),
		   translation_of(&pair[1], &to)) != 0)
		return false;
	edge->from_terms[edge->n] = from;
	edge->to_terms[edge->n++] = to;
	return true;
}

/* Joins the pair on the key that one of the two has. */
static bool join_on_key(struct erase_edge *edge,
			const struct erase_side pair[2], size_t keyed)
{
	const Synod__Definition__Side *side = pair[keyed].side;

	edge->n = 0;
	edge->gives_key = keyed == 1;
	for (size_t i = 0; i < pair[keyed].table->n_key_fields; i++)
		if (!add_shared_column(edge, pair, side->columns[i]))
			return false;
	for (size_t i = 0; i < side->n_constants; i++)
		if (!add_shared_column(edge, pair,
				       side->constants[i]->column) &&
		    side->constants[i]->is_key)
			return false;
	return true;
}

static void add_other_syncs(const struct erase_side *s)
{
	struct erase_side pair[2] = {*s}, *other = &pair[1];

	for (size_t at = 0; next_use(s, s->side->table, &at, other);) {
		if (s->table->is_referrer)
			other->table = erase_referrers_of(s->w, other->table);
		struct erase_edge edge = {.from = s->table,
					  .to = other->table,
					  .from_side = s->side,
					  .to_side = other->side,
					  .is_same_table = true};

		/* Two writers of a table have different rows. */
		if (other->table == s->table ||
		    (!s->side->is_source && !other->side->is_source))
			continue;
		edge.reason = erase_text(s->w, "same table in %s",
					 erase_side_name(s));
		if (other->table->n_key_fields &&
		    (join_on_key(&edge, pair, 1) ||
		     join_on_key(&edge, pair, 0)))
			keep_edge(s->w, &edge);
		else if (other->table->is_current)
			add_gap(s, s->side->table,
				erase_text(
					s->w,
					"sync %s identifies these rows differently; "
					"erase them with --sync%s",
					other->table->entry->sync->name,
					s->table->is_kept ? " and --anonymize"
							  : ""));
	}
}

bool erase_carry_edge(struct erase_work *w, const struct erase_edge *shared,
		      struct erase_edge *key)
{
	const struct erase_side from = {w, shared->from, shared->from_side},
				to = {w, shared->to, shared->to_side};
	struct erase_edge out = *key;

	for (size_t i = 0; i < key->n; i++) {
		const struct erase_term *old = &key->to_terms[i];
		struct erase_term *term = &out.to_terms[i];

		if (old->constant)
			continue;
		if (erase_side_maps(from.side, old->field) ||
		    !find_term(&to, from.side->columns[old->field], term) ||
		    term->constant ||
		    strcmp(translation_of(&from, old),
			   translation_of(&to, term)) != 0 ||
		    from.table->def->fields[old->field]->type !=
			    to.table->def->fields[term->field]->type)
			return false;
	}
	out.to = shared->to;
	*key = out;
	return true;
}

/* -- foreign keys ---------------------------------------------------------- */
static bool add_foreign_key(const struct erase_side *parent,
			    const struct erase_side *child,
			    struct foreign_key r)
{
	const struct connector_table t = {.table = child->table->def,
					  .side = child->side};
	struct erase_edge edge = {
		.from = parent->table,
		.to = child->table,
		.is_cascade = r.on_delete == FOREIGN_KEY_CASCADE,
		.is_cleared = r.on_delete > FOREIGN_KEY_CASCADE &&
			      !parent->table->is_kept};
	bool has_field = false;

	r.child = &t;
	r = foreign_key_as_logged(&r);
	for (; edge.n < r.n; edge.n++) {
		if (edge.n == ROW_DEPS_COLUMNS || !r.parent_columns[edge.n] ||
		    !find_term(parent, r.parent_columns[edge.n],
			       &edge.from_terms[edge.n]) ||
		    !find_term(child, r.columns[edge.n],
			       &edge.to_terms[edge.n]))
			return false;
		has_field |= !edge.to_terms[edge.n].constant;
	}
	if (!has_field || !child->table->n_key_fields)
		return false;
	edge.reason = erase_text(parent->w, "%s references %s",
				 r.columns[r.n - 1], parent->table->def->name);
	keep_edge(parent->w, &edge);
	return true;
}

static bool skips_actions(const struct erase_side *s)
{
	return s->side->is_target &&
	       replica_mode_is_on(s->table->entry->sync,
				  task_connector(&s->w->spec, &s->w->ports,
						 s->side->connection_id));
}

static const char *advice_for(const struct erase_side *s,
			      const struct foreign_key *r)
{
	if (!r->on_delete)
		return "delete its rows first";
	return skips_actions(s) ? "replica mode skips its ON DELETE action, "
				  "so delete or change the rows that remain"
				: "its ON DELETE action applies";
}

/* The rows that stay lose the versions in which they reference an erased row.
 * Returns false if a sync has the table, but its rows cannot be found. */
static bool add_kept_referrers(const struct erase_side *s,
			       const struct foreign_key *r)
{
	struct erase_side child;
	bool is_followed = true;

	for (size_t at = 0; next_use(s, r->child_name, &at, &child);) {
		child.table = erase_referrers_of(s->w, child.table);
		const bool is_added = s->w->spec.level >= LEVEL_KEPT_ROWS &&
				      add_foreign_key(s, &child, *r);

		is_followed &= is_added || !child.table->is_current;
	}
	return is_followed;
}

static void add_referrer(const struct erase_side *s,
			 const struct foreign_key *r)
{
	const bool stays =
		s->table->is_kept || r->on_delete > FOREIGN_KEY_CASCADE;
	const char *why = "is not replicated";
	struct erase_side child;
	bool is_followed = false;

	if (!add_kept_referrers(s, r) && stays)
		add_gap(s, r->child_name,
			erase_text(
				s->w,
				"its reference to %s cannot be followed, "
				"so journals and archives can keep the referenced value; "
				"erase those rows too if it is personal",
				s->side->table));
	if (stays && (s->table->is_kept || !skips_actions(s) ||
		      next_use(s, r->child_name, &(size_t){0}, &child)))
		return;
	for (size_t at = 0; next_use(s, r->child_name, &at, &child);) {
		const bool is_added = add_foreign_key(s, &child, *r);

		if (!child.table->is_current)
			continue;
		is_followed |= is_added;
		why = child.table->n_key_fields ? "not by replicated columns"
						: "has no key";
	}
	if (!is_followed)
		add_gap(s, r->child_name,
			erase_text(s->w, "references %s, but %s; %s",
				   s->side->table, why, advice_for(s, r)));
}

void erase_add_edges(struct erase_work *w, struct erase_table *t)
{
	for (size_t i = 0; i < t->def->n_sides; i++) {
		const struct erase_side s = {w, t, t->def->sides[i]};
		struct foreign_keys keys = {.arena = &w->arena};

		add_other_syncs(&s);
		if (!t->is_referrer)
			(void)erase_side_referrers(&s, &keys);
		for (size_t k = 0; k < keys.n; k++)
			add_referrer(&s, &keys.list[k]);
	}
}
