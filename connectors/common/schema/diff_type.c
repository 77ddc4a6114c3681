/* The steps for PostgreSQL's domains and composite types. Their checks and
 * attributes are called members here. */
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/diff_inner.h"
#include "connectors/common/schema/syntax.h"

struct type_differ {
	struct schema_differ *d;
	const struct schema_object *wanted, *found;
	const char *alter; /* how each statement begins */
	struct sql early, late;
};

/* -- the baseline ---------------------------------------------------------- */
static struct baseline_entry member_entry(const struct type_differ *x,
					  const char *member)
{
	return (struct baseline_entry){
		.kind = BASELINE_MEMBER,
		.name = (uint32_t)digest64_seed(
			member, strlen(member),
			digest64(x->found->name, strlen(x->found->name)))};
}

/* The number of an attribute in the source; 0 for a check. */
static uint32_t number_member(const struct schema_object *type, size_t place)
{
	const char *at = type->is_composite ? type->options : "";
	char *end = NULL;
	unsigned long number = 0;

	for (size_t i = 0; i <= place; i++, at = end)
		number = strtoul(at, &end, 10);
	return (uint32_t)number;
}

/* Returns false if the target's member is its own. Otherwise *place is where
 * the source has it, or SIZE_MAX. */
static bool find_member(const struct type_differ *x, const char *member,
			size_t *place)
{
	struct baseline_entry entry = member_entry(x, member);
	const bool is_known = baseline_get(x->d->before, &entry);

	*place = name_list_find(x->wanted->columns, member);
	if (is_known && x->wanted->is_composite) {
		*place = SIZE_MAX;
		for (size_t i = 0; i < x->wanted->columns.n; i++)
			if (number_member(x->wanted, i) == entry.digest)
				*place = i;
	}
	if (!is_known && *place == SIZE_MAX)
		return false;
	if (!is_known)
		entry.digest = number_member(x->wanted, *place);
	baseline_put(x->d->after, entry);
	return true;
}

static void put_action(const struct type_differ *x, struct sql *out,
		       const char *action)
{
	sql_add(out, "%s %s; ", x->alter, action);
}

/* -- domains --------------------------------------------------------------- */
static void compare_domains(struct type_differ *x)
{
	const struct schema_object *wanted = x->wanted, *found = x->found;
	const struct ddl_writer *w = &x->d->others.target;

	/* In a bidirectional sync, it may be the target's that has changed. */
	const bool has_changed =
		match_has_changed(&x->d->others, wanted, found);
	struct baseline_entry not_null = member_entry(x, "");

	diff_watch_reuse(x->d, &x->d->others, found, false);
	for (size_t i = 0; i < found->columns.n; i++) {
		size_t place = 0;

		if (find_member(x, found->columns.names[i], &place) &&
		    (place == SIZE_MAX ||
		     (has_changed &&
		      !syntax_is_alike(wanted->details.names[place],
				       found->details.names[i]))))
			put_action(x, &x->early,
				   writer_text(w, "DROP CONSTRAINT {%s}",
					       found->columns.names[i]));
	}
	if (wanted->is_constraint ||
	    (found->is_constraint && baseline_get(x->d->before, &not_null))) {
		baseline_put(x->d->after, not_null);
		if (!wanted->is_constraint)
			put_action(x, &x->early, "DROP NOT NULL");
		else if (!found->is_constraint)
			put_action(x, &x->late, "SET NOT NULL");
	}
	if (!syntax_is_alike(wanted->options, found->options))
		put_action(x, &x->late,
			   wanted->options[0] ? writer_text(w, "SET DEFAULT %s",
							    wanted->options)
					      : "DROP DEFAULT");
	for (size_t i = 0; i < wanted->columns.n; i++) {
		if (name_list_has(found->columns, wanted->columns.names[i]))
			continue;
		baseline_put(x->d->after,
			     member_entry(x, wanted->columns.names[i]));
		put_action(x, &x->late,
			   writer_text(w, "ADD CONSTRAINT {%s} %s",
				       wanted->columns.names[i],
				       wanted->details.names[i]));
	}
}

/* -- composite types ------------------------------------------------------- */
/* Returns why they cannot be made equal, or NULL. */
static const char *compare_composites(struct type_differ *x)
{
	const struct schema_object *wanted = x->wanted, *found = x->found;
	const struct ddl_writer *w = &x->d->others.target;
	const char *why = NULL;
	size_t n_kept = 0;

	for (size_t i = 0; i < found->columns.n; i++) {
		const char *name = found->columns.names[i];
		size_t place = 0;

		if (!find_member(x, name, &place) ||
		    (place != SIZE_MAX && place != n_kept++)) {
			why = "the target's type has other attributes";
		} else if (place == SIZE_MAX) {
			if (!x->d->q->allows_drops)
				why = "dropping an attribute requires 'schema_drops: allow'";
			put_action(x, &x->late,
				   writer_text(w, "DROP ATTRIBUTE {%s}", name));
		} else if (strcmp(wanted->columns.names[place], name) != 0) {
			put_action(x, &x->late,
				   writer_text(
					   w, "RENAME ATTRIBUTE {%s} TO {%s}",
					   name, wanted->columns.names[place]));
		} else if (strcmp(wanted->details.names[place],
				  found->details.names[i]) != 0) {
			put_action(x, &x->late,
				   writer_text(
					   w, "ALTER ATTRIBUTE {%s} TYPE %s",
					   name, wanted->details.names[place]));
		}
	}
	diff_watch_reuse(x->d, &x->d->others, found, n_kept < found->columns.n);
	for (size_t i = n_kept; i < wanted->columns.n; i++)
		put_action(x, &x->late,
			   writer_text(w, "ADD ATTRIBUTE {%s} %s",
				       wanted->columns.names[i],
				       wanted->details.names[i]));
	return why;
}

/* -- the whole ------------------------------------------------------------- */
/* A row only fits one version of a composite type. */
static enum step_time choose_type_time(struct schema_differ *d,
				       const struct schema_object *type)
{
	if (type->is_composite && diff_time_between_rows(d) == STEP_EARLY)
		return STEP_EARLY;
	for (size_t i = 0; i < d->wanted.n; i++)
		if (name_list_has(d->wanted.objects[i].uses, type->name) &&
		    diff_late_time(d, d->wanted.objects[i].table) ==
			    STEP_DEFERRED)
			return STEP_DEFERRED;
	return STEP_LATE;
}

/* A domain's base type cannot be altered. Its rows may need the new one, and
 * the cast may round or truncate, so the tables are then resynchronized. */
static bool replace_domain(struct schema_differ *d,
			   const struct schema_object *wanted,
			   const struct schema_object *found)
{
	struct name_list tables = {0};

	if (d->q->mode != DIFF_MIRROR || d->q->first_key || wanted->obstacle ||
	    wanted->is_composite || !diff_keep_entry(d, &d->others, found))
		return false;
	for (size_t i = 0; i < d->q->x.n_tables; i++)
		if (diff_uses_type(d, &d->q->x.tables[i], found->name))
			name_list_add(&tables, d->q->x.tables[i].target,
				      d->arena);
	diff_watch_reuse(d, &d->others, found, true);
	diff_add_step(d, "replace", wanted,
		      writer_replace_type(&d->others.target, wanted, tables),
		      diff_time_between_rows(d));
	return true;
}

bool diff_alter_type(struct schema_differ *d,
		     const struct schema_object *wanted,
		     const struct schema_object *found)
{
	if (!d->q->has_level_deploys || !wanted->definition ||
	    wanted->is_composite != found->is_composite)
		return false;
	if (strcmp(wanted->parent, found->parent) != 0)
		return replace_domain(d, wanted, found);
	if (match_is_equal(&d->others, wanted, found))
		baseline_put(d->after, match_entry(&d->others, found, wanted));
	else if (!diff_keep_entry(d, &d->others, found))
		return false;
	const struct ddl_writer *w = &d->others.target;
	struct type_differ x = {
		.d = d,
		.wanted = wanted,
		.found = found,
		.alter = writer_text(w, "ALTER %s %s",
				     found->is_composite ? "TYPE" : "DOMAIN",
				     writer_path(w, found->name))};
	const char *why = wanted->obstacle;

	if (found->is_composite)
		why = compare_composites(&x);
	else
		compare_domains(&x);
	if (x.early.len && d->q->mode >= DIFF_RELAX)
		diff_add_step(d, "relax", found,
			      diff_make_change(d, x.early.text), STEP_EARLY);
	if (x.late.len && !x.early.len &&
	    d->q->mode >= (found->is_composite ? DIFF_RELAX : DIFF_MIRROR))
		diff_add_step(d, "alter", wanted,
			      why ? (struct ddl_change){.obstacle = why}
				  : diff_make_change(d, x.late.text),
			      choose_type_time(d, wanted));
	sql_free(&x.early);
	sql_free(&x.late);
	return true;
}
