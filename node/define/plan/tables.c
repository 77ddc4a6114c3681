/* Compares the tables of a sync: which are added, changed, reloaded or
 * removed. */
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/constraint/slice.h"
#include "node/define/plan/internal.h"
#include "proto/flag.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/resend.h"
#include "proto/value.h"

static void put_fields(struct plan_text *l, const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_fields; i++)
		line_put(l, "%s%s%s", i > 0 ? ", " : "", t->fields[i]->name,
			 t->fields[i]->is_key ? " (key)" : "");
}

/* Finds the previous version of a table that has a new ID. */
static const Synod__Definition__Table *
find_former(const Synod__Definition__Sync *old,
	    const Synod__Definition__Sync *new,
	    const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < old->n_tables; i++)
		if (strcmp(old->tables[i]->name, t->name) == 0 &&
		    !lookup_table(new, old->tables[i]->id))
			return old->tables[i];
	return NULL;
}

/* "+ loyalty, - notes, qty int64 -> decimal" */
static void put_differences(struct plan_text *l,
			    const Synod__Definition__Table *a,
			    const Synod__Definition__Table *b)
{
	for (size_t i = 0; i < b->n_fields; i++) {
		const Synod__Definition__Field *f = b->fields[i];
		const Synod__Definition__Field *was = lookup_field(a, f->name);
		if (f->is_retired)
			continue;
		if (!was)
			line_put_item(l, "+ %s", f->name);
		else if (was->type != f->type)
			line_put_item(
				l, "%s %s -> %s", f->name,
				value_type_name((enum value_type)was->type),
				value_type_name((enum value_type)f->type));
		else if (was->is_long != f->is_long)
			line_put_item(l, "%s gets generated values of %s",
				      f->name,
				      f->is_long ? "64 bits" : "32 bits");
		else if (!compare_same_field(was, f))
			line_put_item(l, "%s differs", f->name);
	}
	for (size_t i = 0; i < a->n_fields; i++)
		if (!a->fields[i]->is_retired &&
		    !lookup_field(b, a->fields[i]->name))
			line_put_item(l, "- %s", a->fields[i]->name);
	for (size_t i = 0; i < b->n_sides; i++)
		if (!b->sides[i]->is_site &&
		    !lookup_side(a, b->sides[i]->connection_id))
			line_put_item(l, "+ side %s", b->sides[i]->table);
	compare_put_sites(l, a, b);
	compare_put_sensitive(l, a, b);
}

/*
 * Is a load or a comparison newly requested for one of the table's sources or,
 * if is_source is false, for one of its replicas?
 */
static bool is_loaded(const Synod__Definition__Table *a,
		      const Synod__Definition__Table *b, bool is_source)
{
	for (size_t i = 0; i < b->n_sides; i++) {
		const Synod__Definition__Side *was =
			lookup_side(a, b->sides[i]->connection_id);
		if (was && !was->is_source == !is_source &&
		    resend_between(was, b->sides[i]))
			return true;
	}
	return false;
}

static bool is_backfilled(const Synod__Definition__Table *a,
			  const Synod__Definition__Table *b)
{
	for (size_t i = 0; i < b->n_sides; i++) {
		const Synod__Definition__Side *s = b->sides[i];

		for (size_t j = 0; j < s->n_altered; j++) {
			const Synod__Definition__Column *c = s->altered[j];
			const Synod__Definition__Column *was = lookup_altered(
				lookup_side(a, s->connection_id), c->field - 1);

			if (c->field && c->backfill > (was ? was->backfill : 0))
				return true;
		}
	}
	return false;
}

static bool has_other_names(const Synod__Definition__Table *a,
			    const Synod__Definition__Table *b)
{
	for (size_t i = 0; i < b->n_sides; i++) {
		const Synod__Definition__Side *s = b->sides[i];
		const Synod__Definition__Side *was =
			lookup_side(a, s->connection_id);
		for (size_t j = 0; was && j < was->n_columns; j++)
			if (strcmp(was->columns[j], s->columns[j]) != 0)
				return true;
	}
	return false;
}

static void put_stated(struct plan_text *l, const Synod__Definition__Side *was,
		       const Synod__Definition__Side *s)
{
	for (size_t i = 0; i < was->n_declared && i < s->n_declared; i++) {
		const Synod__Definition__Declared *a = was->declared[i],
						  *b = s->declared[i];

		if (a->is_stated != b->is_stated ||
		    (b->is_stated && strcmp(a->native, b->native) != 0))
			line_put_item(l, "%s is read as %s", s->columns[i],
				      b->is_stated ? b->native
						   : "its column type");
		else if (a->is_lossy != b->is_lossy ||
			 (b->has_positions && a->may_lack != b->may_lack) ||
			 strcmp(a->column_type, b->column_type) != 0 ||
			 bytes_compare((struct bytes){a->fallback.data,
						      a->fallback.len},
				       (struct bytes){b->fallback.data,
						      b->fallback.len}) != 0)
			line_put_item(
				l,
				"%s follows the type and default of its column%s",
				s->columns[i],
				b->is_lossy ? ", with rounding" : "");
	}
}

/* Lists the sides whose updates start or stop including old values. */
static void put_before(struct plan_text *l, const Synod__Definition__Table *a,
		       const Synod__Definition__Table *b)
{
	for (size_t i = 0; i < b->n_sides; i++) {
		const Synod__Definition__Side *s = b->sides[i];
		const Synod__Definition__Side *was =
			lookup_side(a, s->connection_id);
		if (was && was->tells_before != s->tells_before)
			line_put_item(l, "updates on side %s %s the old values",
				      s->table,
				      s->tells_before ? "include"
						      : "no longer include");
	}
}

/* Lists the sides whose table is renamed. */
static void put_moved(struct plan_text *l, const Synod__Definition__Table *a,
		      const Synod__Definition__Table *b)
{
	for (size_t i = 0; i < b->n_sides; i++) {
		const Synod__Definition__Side *s = b->sides[i];
		const Synod__Definition__Side *was =
			lookup_side(a, s->connection_id);
		if (was && strcmp(was->table, s->table) != 0)
			line_put_item(l, "%s is renamed to %s", was->table,
				      s->table);
	}
}

static bool has_api_replica(const struct plan_comparison *k,
			    const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Connection *c =
			lookup_connection(k->new, t->sides[i]->connection_id);

		if (c && c->has_book && !t->sides[i]->is_source)
			return true;
	}
	return false;
}

static void put_compared(const struct plan_comparison *k, struct plan_text *l,
			 const Synod__Definition__Table *t)
{
	line_put(
		l,
		"; its replicas are resynchronized%s: rows that differ are overwritten, ",
		flag_has_any(t) ? " within what is on" : "");
	if (t->keeps_deleted)
		line_put(l, "all other rows are kept (deletes: keep)");
	else if (t->sides[0]->keeps_left)
		line_put(
			l,
			"rows that no longer match the filter are kept (on_leave: keep), "
			"and rows that the source lacks are deleted");
	else
		line_put(
			l,
			"and rows that the source lacks or the filter excludes are deleted");
	if (!t->keeps_deleted && has_api_replica(k, t))
		line_put(
			l,
			", except API records that Synod has never written or matched");
}

static bool has_where(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->n_where || t->sides[i]->condition[0])
			return true;
	return false;
}

static bool lacks_field(const Synod__Definition__Table *was,
			const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < was->n_fields; i++)
		if (!was->fields[i]->is_retired &&
		    !lookup_field(t, was->fields[i]->name))
			return true;
	return false;
}

/* Describes what happens to the existing rows of a table that gets a new ID. */
static void put_fate(const struct plan_comparison *k, struct plan_text *l,
		     const Synod__Definition__Sync *s,
		     const Synod__Definition__Table *t)
{
	bool is_compared = false;

	for (size_t i = 0; i < t->n_sides; i++)
		is_compared |=
			!t->sides[i]->is_source && resend_stamp(t->sides[i]);
	if (is_compared) {
		put_compared(k, l, t);
		return;
	}
	if (s->initial && s->initial->is_off)
		line_put(l, "; existing rows are left unchanged");
	else
		line_put(
			l, "; its rows are reloaded%s",
			has_where(t)
				? ", and rows that the filter excludes are left in place"
				: "");
	if (s->is_two_way && !(s->initial && s->initial->is_off))
		line_put(
			l,
			"; rows that differ are resolved as in an initial load");
}

/* A per-side setting, and what a change of it does to that side's rows. */
struct side_setting {
	const char *name;
	bool (*is_other)(const Synod__Definition__Table *was,
			 const Synod__Definition__Side *s);
	const char *fate;
};

static const struct side_setting side_settings[] = {
	{"holds", definition_holds_otherwise,
	 "rows that now match are sent there, and the others are deleted on that side only"},
	{"where", definition_tells_otherwise,
	 "rows that now match are written where they are missing or differ; "
	 "nothing is deleted, so rows that it now filters out, "
	 "or deleted while they were filtered out, remain on the other sides"},
};

/*
 * Appends a text such as "holds of b and 2 more has changed; ". Returns false
 * if the setting has changed on no side.
 */
static bool put_others(struct plan_comparison *k, struct plan_text *l,
		       const struct side_setting *setting,
		       const Synod__Definition__Table *was,
		       const Synod__Definition__Table *t)
{
	const Synod__Definition__Side *first = NULL;
	size_t n = 0;

	for (size_t i = t->n_sides; i-- > 0;)
		if (setting->is_other(was, t->sides[i])) {
			first = t->sides[i];
			n++;
		}
	if (!first)
		return false;
	line_put_item(l, "%s of %s", setting->name,
		      lookup_connection_name(k->new, first->connection_id));
	if (n > 1)
		line_put(l, " and %zu more", n - 1);
	line_put(l, " has changed; ");
	return true;
}

/* Describes the changes to a table that keeps its ID. */
static void compare_kept_table(struct plan_comparison *k,
			       struct line_subject what,
			       const Synod__Definition__Sync *s,
			       const Synod__Definition__Table *was,
			       const Synod__Definition__Table *t)
{
	const bool is_off = s->initial && s->initial->is_off;
	bool is_moved = false; /* sides are compared for a setting */
	struct plan_text l = {0};
	compare_table_rules(k, what, was, t);
	flags_put_changes(&l, was, t);
	if (l.len == 0 && compare_same_table(k, was, t))
		return;
	put_differences(&l, was, t);
	if (s->is_two_way && lacks_field(was, t))
		line_put(&l, " (its values remain on each side)");
	put_before(&l, was, t);
	put_moved(&l, was, t);
	for (size_t i = 0; i < was->n_sides && i < t->n_sides; i++)
		if (i == 0 || s->is_two_way)
			put_stated(&l, was->sides[i], t->sides[i]);
	if (was->keeps_deleted != t->keeps_deleted)
		line_put_item(&l, "deletes  %s",
			      t->keeps_deleted ? "follow  ->  keep"
					       : "keep  ->  follow");
	for (size_t i = 0; i < sizeof side_settings / sizeof *side_settings;
	     i++) {
		if (!put_others(k, &l, &side_settings[i], was, t))
			continue;
		line_put(
			&l, "%s",
			is_off ? "existing rows are left in place until they change"
			       : side_settings[i].fate);
		is_moved = !is_off;
	}
	if (l.len == 0 && !sync_is_shadow(s) && is_loaded(was, t, true) &&
	    sync_is_shadow(lookup_sync_of(k->compile->env->current, t->id)))
		line_put(&l, "all rows are read again for the cut-over");
	if (l.len == 0)
		line_put(&l, "%s",
			 has_other_names(was, t)
				 ? "columns were renamed"
				 : "its unsynced columns have changed");
	const bool is_read = is_loaded(was, t, true) || is_backfilled(was, t);
	const bool is_compared =
		is_loaded(was, t, false) ||
		(flag_gains(was, t) && !is_off && !sync_is_shadow(s));
	if (is_read)
		line_put(&l, "; the new data is loaded");
	if (is_compared)
		put_compared(k, &l, t);
	const bool is_switched_off = flag_gains(t, was) && !sync_is_shadow(s);
	const enum line_kind kind = is_switched_off ? LINE_RESTART : LINE_LIVE;
	if (is_switched_off)
		line_put(&l, "; what is switched off is no longer written");
	line_add(k->plan, is_read || is_compared || is_moved ? LINE_LOAD : kind,
		 what, "%s", l.text);
}

/* Notes that rows are left behind when a key constant changes or is removed. */
static void put_left(struct plan_text *l, const Synod__Definition__Table *a,
		     const Synod__Definition__Table *b, struct arena *arena)
{
	for (size_t i = 0; i < a->n_sides; i++) {
		const Synod__Definition__Side *was = a->sides[i];
		const Synod__Definition__Side *s =
			lookup_side(b, was->connection_id);
		for (size_t j = 0; s && j < was->n_constants; j++) {
			const Synod__Definition__Constant *c =
				was->constants[j];
			const Synod__Definition__Constant *now =
				slice_constant(s, c->column);
			const char *text = slice_text(c, arena);
			if (c->is_key &&
			    (!now || strcmp(text, slice_text(now, arena)) != 0))
				line_put_item(
					l,
					"rows with %s = %s are left unchanged",
					c->column, text);
		}
	}
}

/* Returns the side's expression for a field, or "" if it has none. */
static const char *form_of(const Synod__Definition__Table *t,
			   const Synod__Definition__Side *s, const char *field)
{
	for (size_t i = 0; i < s->n_mappings; i++)
		if (strcmp(t->fields[s->mappings[i]->field]->name, field) == 0)
			return s->is_target ? s->mappings[i]->to
					    : s->mappings[i]->from;
	return "";
}

static bool has_other_form(const Synod__Definition__Table *was,
			   const Synod__Definition__Table *t, const char *field)
{
	for (size_t i = 0; lookup_field(was, field) && i < t->n_sides; i++) {
		const Synod__Definition__Side *old =
			lookup_side(was, t->sides[i]->connection_id);
		if (old && strcmp(form_of(was, old, field),
				  form_of(t, t->sides[i], field)) != 0)
			return true;
	}
	return false;
}

/*
 * Warns if an expression changes under `deletes: keep`. A kept row is never
 * written again, so it may show a value that is now meant to be masked.
 */
static void warn_kept(struct plan_comparison *k, struct line_subject what,
		      const Synod__Definition__Table *was,
		      const Synod__Definition__Table *t)
{
	for (size_t i = 0; was && t->keeps_deleted && i < t->n_fields; i++) {
		const Synod__Definition__Field *f = t->fields[i];

		if (f->is_retired || !has_other_form(was, t, f->name))
			continue;
		line_add(
			k->plan, LINE_WARNING, what,
			"rows that only the replica has (deletes: keep) keep the old value of %s, "
			"possibly in clear text; "
			"UPDATE them there, or apply once with deletes: follow to delete them",
			f->name);
	}
}

static void compare_table(struct plan_comparison *k,
			  const Synod__Definition__Sync *was,
			  const Synod__Definition__Sync *s,
			  const Synod__Definition__Table *t)
{
	const Synod__Definition__Table *former = find_former(was, s, t);
	struct plan_text l = {0};
	const struct line_subject what = of_table(k->plan, s->name, t->name);

	warn_kept(k, what, former ? former : lookup_table(was, t->id), t);
	if (lookup_table(was, t->id)) {
		compare_kept_table(k, what, s, lookup_table(was, t->id), t);
		return;
	}
	if (former) {
		flags_put_changes(&l, former, t);
		put_differences(&l, former, t);
		put_left(&l, former, t, k->compile->arena);
		if (l.len == 0)
			line_put(&l, "sides or conditions differ");
		put_fate(k, &l, s, t);
		if (was->is_two_way)
			line_put(&l, "; open conflicts are %s",
				 k->compile->env->level < LEVEL_JOURNAL
					 ? "discarded"
					 : "closed and stay in the journal");
		if (s->is_two_way && lacks_field(former, t))
			line_put(
				&l,
				"; removed columns keep their values on each side");
	} else {
		put_fields(&l, t);
	}
	line_add(k->plan, former ? LINE_RELOAD : LINE_NEW, what, "%s", l.text);
}

static void compare_gone(struct plan_comparison *k,
			 const Synod__Definition__Sync *was,
			 const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < was->n_tables; i++) {
		const Synod__Definition__Table *t = was->tables[i];
		if (lookup_table(s, t->id) || lookup_table_named(s, t->name))
			continue;
		const struct line_subject what =
			of_table(k->plan, s->name, t->name);
		if (create_is_missing(k->compile, t))
			line_add(k->plan, LINE_LOAD, what,
				 "resumes when the table exists on all sides; "
				 "its rows are then re-read");
		else
			line_add(
				k->plan, LINE_GONE, what,
				"no longer synced; its rows are left in place");
	}
}

void compare_tables(struct plan_comparison *k,
		    const Synod__Definition__Sync *was,
		    const Synod__Definition__Sync *s)
{
	for (size_t i = 0; i < s->n_tables; i++)
		compare_table(k, was, s, s->tables[i]);
	compare_gone(k, was, s);
}
