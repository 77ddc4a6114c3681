/* Binds `flags` to tables and fields (proto/flag.h), and rejects flags that
 * cannot work. */
#include <string.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/features.h"
#include "node/config/nearest.h"
#include "node/define/resolve/internal.h"
#include "node/script/bucket.h"
#include "proto/flag.h"
#include "proto/keyless.h"
#include "proto/lookup.h"

/* What a flag names. */
struct part {
	const Synod__Definition__Table *table;
	const Synod__Definition__Field *field; /* NULL: the table */
};

/* -- parsing --------------------------------------------------------------- */
static uint32_t off_percent_of(const struct define_named *flag)
{
	uint32_t off_percent = 0;

	(void)flag_parse(flag->text, &off_percent);
	return off_percent;
}

/* -- a table --------------------------------------------------------------- */
/* As flag_field_of. A flag may name a renamed table by either name. */
static const char *field_of_flag(const char *flag,
				 const Synod__Definition__Table *t)
{
	const char *field = flag_field_of(flag, t->name);

	return field || !t->sides[0]->listed_as[0]
		       ? field
		       : flag_field_of(flag, t->sides[0]->listed_as);
}

static void keep_off(uint32_t *off_percent, uint32_t at_least)
{
	if (*off_percent < at_least)
		*off_percent = at_least;
}

void flags_inherit(const Synod__Definition__Table *was,
		   Synod__Definition__Table *t)
{
	if (!was || !flag_has_any(was))
		return;
	keep_off(&t->off_percent, was->off_percent);
	for (size_t i = 0; i < t->n_fields; i++) {
		Synod__Definition__Field *f = t->fields[i];
		const Synod__Definition__Field *old =
			lookup_field(was, f->name);

		if (old && !f->is_retired && !f->is_key)
			keep_off(&f->off_percent, old->off_percent);
	}
}

void flags_take(const struct compile *c, const struct define_sync *s,
		Synod__Definition__Table *t)
{
	for (size_t i = 0; i < s->n_flags && !c->text->is_diff; i++) {
		const char *name = field_of_flag(s->flags[i].name, t);
		Synod__Definition__Field *f =
			name ? resolve_rule_field(t, name) : NULL;

		if (name && !name[0])
			t->off_percent = off_percent_of(&s->flags[i]);
		else if (f && !f->is_key)
			f->off_percent = off_percent_of(&s->flags[i]);
	}
}

static void put_change(struct plan_text *l, const char *field, uint32_t was,
		       uint32_t now)
{
	char a[FLAG_TEXT_BYTES], b[FLAG_TEXT_BYTES];

	if (was != now)
		line_put_item(l, "flag%s%s  %s  ->  %s", field[0] ? " " : "",
			      field, flag_text(was, a), flag_text(now, b));
}

void flags_put_changes(struct plan_text *l, const Synod__Definition__Table *was,
		       const Synod__Definition__Table *t)
{
	if (!flag_has_any(was) && !flag_has_any(t))
		return;
	put_change(l, "", was->off_percent, t->off_percent);
	for (size_t i = 0; i < t->n_fields; i++) {
		const Synod__Definition__Field *f = t->fields[i];
		const Synod__Definition__Field *old =
			lookup_field(was, f->name);

		if (!f->is_retired)
			put_change(l, f->name, old ? old->off_percent : 0,
				   f->off_percent);
	}
}

/* -- what a flag names ----------------------------------------------------- */
static void report_unknown(struct compile *c, const struct define_named *flag,
			   const Synod__Definition__Sync *out)
{
	struct config_nearest near = config_nearest_init(flag->name);

	for (size_t i = 0; i < out->n_tables; i++) {
		const Synod__Definition__Table *t = out->tables[i];
		const char *field = field_of_flag(flag->name, t);
		const char *dot = strchr(t->name, '.');

		if (field) {
			resolve_report_field(c, flag->key->place, field, t);
			return;
		}
		config_nearest_try(&near, t->name);
		config_nearest_try(&near, dot ? dot + 1 : t->name);
	}
	config_problem_add(c->problems, flag->key->place, PROBLEM_REFERENCE,
			   "flag '%.100s' names no table of sync '%.64s'",
			   flag->name, out->name);
	config_problem_guess(
		c->problems, near.best,
		"write TABLE or TABLE.FIELD, named as in the source");
}

/* Returns how many parts have this name; *found is the last. */
static size_t find_part(const char *name, const Synod__Definition__Sync *out,
			struct part *found)
{
	size_t n = 0;

	for (size_t i = 0; i < out->n_tables; i++) {
		const Synod__Definition__Table *t = out->tables[i];
		const char *field = field_of_flag(name, t);

		if (!field || (field[0] && !resolve_rule_field(t, field)))
			continue;
		*found = (struct part){t, resolve_rule_field(t, field)};
		n++;
	}
	return n;
}

/* -- what cannot work ------------------------------------------------------ */
static void refuse_flag(struct compile *c, const struct define_named *flag,
			const char *why, const char *note)
{
	config_problem_add(c->problems, flag->key->place, PROBLEM_CONFLICT,
			   "flag '%.100s' %s", flag->name, why);
	config_problem_note(c->problems, "%s", note);
}

static void check_share(struct compile *c, const struct define_named *flag,
			const Synod__Definition__Table *t)
{
	const Synod__Definition__Field *key = t->fields[0];
	const char *why = NULL;

	if (!bucket_takes_type((enum value_type)key->type))
		why = "is not an integer, decimal, text, enum, UUID or date";
	else if (key->collation[0])
		why = "has a collation under which different texts are one key";
	if (why)
		refuse_flag(
			c, flag,
			line_format(c->plan,
				    "cannot be a share: key column '%.64s' %s",
				    key->name, why),
			"the old job could not compute which keys are its own; "
			"use on or off");
}

/*
 * Rejects a flag for a NOT NULL column without a default. A database checks NOT
 * NULL before it finds the row to update, so not even an update could be
 * written.
 */
static void check_default(struct compile *c, const struct define_named *flag,
			  struct part part)
{
	const Synod__Definition__Table *t = part.table;
	size_t at = 0;

	while (t->fields[at] != part.field)
		at++;
	for (size_t i = 1; i < t->n_sides; i++) {
		const Synod__Definition__Side *side = t->sides[i];
		const struct compile_connection *k =
			compile_connection_of(c, side->connection_id);
		const struct connector_schema *schema =
			compile_cached_schema(k, side->table);
		const struct connector_column *column =
			schema ? resolve_find_column(schema, side->columns[at])
			       : NULL;

		if (!column || column->is_nullable || column->preset ||
		    column->is_counted)
			continue;
		refuse_flag(
			c, flag,
			line_format(
				c->plan,
				"cannot be off: column '%.64s' is NOT NULL without a default in '%.64s'",
				column->name, k->definition->name),
			"Synod could not insert rows without it; "
			"give the column a default, or allow NULL");
	}
}

static void check_field(struct compile *c, const struct define_named *flag,
			struct part part)
{
	for (size_t i = 1; i < part.table->n_sides; i++) {
		const struct compile_connection *k = compile_connection_of(
			c, part.table->sides[i]->connection_id);
		const char *why =
			feature_obstacle(k->connector, FEATURE_FIELD_FLAGS);

		if (why)
			refuse_flag(
				c, flag,
				line_format(
					c->plan,
					"names a field, which '%.64s' does not support because %s",
					k->definition->name, why),
				"put the flag on the table instead");
	}
	check_default(c, flag, part);
}

static void check_part(struct compile *c, const struct define_named *flag,
		       struct part part)
{
	const uint32_t off_percent = off_percent_of(flag);

	if (off_percent == 0)
		return;
	if (keyless_is(part.table)) {
		if (part.field || flag_is_share(off_percent))
			refuse_flag(
				c, flag, "needs a table with a primary key",
				"a table without one can only be on or off as a whole");
		return;
	}
	if (part.field && part.field->is_key) {
		refuse_flag(c, flag, "names a column of the key",
			    "put the flag on the table instead");
		return;
	}
	if (flag_is_share(off_percent))
		check_share(c, flag, part.table);
	if (part.field)
		check_field(c, flag, part);
}

static void check_names(struct compile *c, const struct define_sync *s,
			const Synod__Definition__Sync *out)
{
	/* A table that is missing has been reported, or is to be created. */
	const bool has_all = c->problems->n == c->n_problems && !c->is_broken &&
			     c->n_missing == 0;
	struct part *parts = arena_zero(c->arena, s->n_flags, sizeof *parts);

	for (size_t i = 0; i < s->n_flags; i++) {
		const struct define_named *flag = &s->flags[i];
		const size_t n = find_part(flag->name, out, &parts[i]);

		if (n == 0 && has_all)
			report_unknown(c, flag, out);
		else if (n > 1)
			refuse_flag(c, flag, "matches several tables",
				    "write the table with its schema");
		else if (n == 1)
			check_part(c, flag, parts[i]);
		for (size_t j = 0; n == 1 && j < i; j++)
			if (parts[j].table == parts[i].table &&
			    parts[j].field == parts[i].field)
				refuse_flag(
					c, flag,
					line_format(
						c->plan,
						"names the same as '%.100s'",
						s->flags[j].name),
					"remove one of them");
	}
}

/* -- foreign keys ---------------------------------------------------------- */
/* Returns the column's index, or n_columns if the side lacks it. */
static size_t field_of_column(const Synod__Definition__Side *side,
			      const char *column)
{
	size_t i = 0;

	while (i < side->n_columns && strcmp(side->columns[i], column) != 0)
		i++;
	return i;
}

/* Do the flags always switch a child row together with its parent? */
static bool is_switched_together(const Synod__Definition__Table *child,
				 const Synod__Definition__Table *parent,
				 size_t side, const struct foreign_key *r)
{
	bool is_keyed_alike = false;

	for (size_t i = 0; i < r->n; i++) {
		const size_t from =
			field_of_column(child->sides[side], r->columns[i]);
		const size_t to = field_of_column(parent->sides[side],
						  r->parent_columns[i]);

		if (flag_off_percent(child, from) != parent->off_percent ||
		    flag_off_percent(parent, to) != parent->off_percent)
			return false;
		is_keyed_alike |= from == 0 && to == 0;
	}
	return is_keyed_alike || !flag_is_share(parent->off_percent);
}

static void warn_of_reference(struct compile *c,
			      const Synod__Definition__Sync *out,
			      const Synod__Definition__Table *child,
			      size_t side, const struct foreign_key *r)
{
	for (size_t i = 0; r->parent_name && i < out->n_tables; i++) {
		const Synod__Definition__Table *parent = out->tables[i];

		if (strcmp(parent->sides[side]->table, r->parent_name) != 0 ||
		    is_switched_together(child, parent, side, r))
			continue;
		line_add(
			c->plan, LINE_WARNING,
			of_table(c->plan, out->name, child->name),
			"its foreign key to %s in %s connects rows that Synod writes with rows that the old job writes: "
			"a row whose parent is missing waits in the dead-letter queue, "
			"and a delete by one flow %s the other's rows. "
			"To avoid this, switch both tables together",
			r->parent_name,
			lookup_connection_name(
				c->out, child->sides[side]->connection_id),
			r->on_delete == FOREIGN_KEY_NO_ACTION ? "is blocked by"
							      : "cascades to");
	}
}

static void warn_of_references(struct compile *c,
			       const Synod__Definition__Sync *out,
			       const Synod__Definition__Table *t)
{
	for (size_t i = 1; i < t->n_sides; i++) {
		struct compile_connection *k =
			compile_connection_of(c, t->sides[i]->connection_id);
		const struct connector_look *look =
			k->is_down || k->away || create_is_missing(c, t)
				? NULL
				: compile_fetch_keys(c, k, t->sides[i]->table);

		for (size_t j = 0; look && j < look->schema.n_keys; j++)
			warn_of_reference(c, out, t, i, &look->schema.keys[j]);
	}
}

/* -- the sync -------------------------------------------------------------- */
/* Notes a new table's flags. Those of an active table are shown as changes. */
static void note_new_table(struct compile *c,
			   const Synod__Definition__Sync *out,
			   const Synod__Definition__Table *t)
{
	Synod__Definition__Table all_on;
	struct plan_text l = {0};

	if (lookup_table_named(lookup_sync_named(c->env->current, out->name),
			       t->name))
		return;
	synod__definition__table__init(&all_on);
	flags_put_changes(&l, &all_on, t);
	if (l.len)
		line_add(c->plan, LINE_NOTE,
			 of_table(c->plan, out->name, t->name),
			 "%s; Synod neither writes nor verifies what is off",
			 l.text);
}

void flags_check(struct compile *c, const struct define_sync *s,
		 const Synod__Definition__Sync *out)
{
	bool has_any = false;

	if (s->n_flags == 0 || c->text->is_diff ||
	    !mode_check_targets(c, s, FEATURE_FLAGS))
		return;
	check_names(c, s, out);
	for (size_t i = 0; i < out->n_tables; i++)
		has_any |= flag_has_any(out->tables[i]);
	for (size_t i = 0; has_any && i < out->n_tables; i++) {
		note_new_table(c, out, out->tables[i]);
		warn_of_references(c, out, out->tables[i]);
	}
}
