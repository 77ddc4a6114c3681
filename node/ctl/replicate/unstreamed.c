/* synodctl replicate: the selected tables that the sync cannot stream. They are
 * created like the others, stay empty, and are copied at the cutover. */
#include <string.h>
#include <strings.h>

#include "node/ctl/replicate/lake.h"
#include "node/define/common/names.h"

enum { REASONS_SHOWN = 10 };

void replicate_leave_out(struct replicate *r, const char *table,
			 const char *why)
{
	if (name_list_has(r->unstreamed, table))
		return;
	name_list_add(&r->unstreamed, table, &r->arena);
	name_list_add(&r->unstreamed_reasons, arena_strdup(&r->arena, why),
		      &r->arena);
}

const char *replicate_find_table(struct replicate *r, const char *name)
{
	const char *plain = names_plain(&r->arena, name), *found = NULL;

	if (name_list_has(r->tables, name))
		return r->tables.names[name_list_find(r->tables, name)];
	for (size_t i = 0; name[0] && i < r->tables.n; i++) {
		const char *source = r->tables.names[i];

		if (strcmp(names_plain(&r->arena, source), plain) == 0)
			return source;
		if (strcasecmp(r->target_tables.names[i], plain) == 0)
			found = source;
	}
	return found;
}

/* A table that cannot be read has none here, and the plan reports it. A primary
 * key without an index is the rowid, which is never NULL. */
static bool has_null_key(struct replicate *r, struct sql_client *source,
			 const char *table)
{
	const struct ddl_writer *w = &r->sides[REPLICATE_SOURCE].writer;
	struct sql_result columns = {0}, found = {0};

	(void)sql_client_query(
		source,
		writer_text(
			w,
			"SELECT c.name FROM temp.pragma_index_list({'%s'}) i, "
			"temp.pragma_table_xinfo({'%s'}) c "
			"WHERE i.origin = 'pk' AND c.pk AND NOT c.\"notnull\"",
			table, table),
		&r->arena, &columns, &(struct err){0});
	for (size_t i = 0; i < columns.n && !found.n; i++)
		(void)sql_client_query(
			source,
			writer_text(
				w,
				"SELECT 1 FROM %s WHERE {%s} IS NULL LIMIT 1",
				writer_path(w, table), columns.rows[i][0]),
			&r->arena, &found, &(struct err){0});
	return found.n != 0;
}

int replicate_list_null_keys(struct replicate *r, struct name_list *out)
{
	struct sql_client source = {0};

	*out = (struct name_list){0};
	if (r->c->options.is_two_way ||
	    r->sides[REPLICATE_SOURCE].writer.dialect != NATIVE_SQLITE ||
	    r->sides[REPLICATE_TARGET].writer.dialect != NATIVE_SQLITE)
		return 0;
	const int rc =
		replicate_connect(r, &r->sides[REPLICATE_SOURCE], &source);

	for (size_t i = 0; rc == 0 && i < r->tables.n; i++)
		if (has_null_key(r, &source, r->tables.names[i]))
			name_list_add(out, r->tables.names[i], &r->arena);
	sql_client_close(&source);
	return rc;
}

/* A finding begins with the name of its table. */
static const char *skip_table(const Synod__Admin__DefineChange *d)
{
	const size_t len = strlen(d->table);

	return strncmp(d->text, d->table, len) == 0 && d->text[len] == ':'
		       ? d->text + len + 2
		       : d->text;
}

/* False: the table is unknown, or the definition excludes it already. */
static bool exclude_table(struct replicate *r, const char *table,
			  const char *why)
{
	if (!table || name_list_has(r->excluded, table))
		return false;
	replicate_leave_out(r, table, why);
	name_list_add(&r->excluded, table, &r->arena);
	return true;
}

/* Can the setup SQL fix all that the plan holds against a table? */
static bool is_repairable(struct replicate *r,
			  const Synod__Admin__DefineResponse *plan,
			  const char *table)
{
	bool has_repair = false;

	for (size_t i = 0; i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = plan->changes[i];

		if (!d->repair[0] || replicate_find_table(r, d->table) != table)
			continue;
		if (!replicate_can_repair(r, d))
			return false;
		has_repair = true;
	}
	return has_repair;
}

bool replicate_leave_out_unfit(struct replicate *r,
			       const Synod__Admin__DefineResponse *plan)
{
	bool is_changed = false;

	r->repairable = (struct name_list){0};
	for (size_t i = 0; i < plan->n_problem_list; i++) {
		const Synod__Admin__DefineProblem *p = plan->problem_list[i];
		const char *why = p->note[0] ? REPLICATE_TEXT(r, "%s: %s",
							      p->text, p->note)
					     : p->text;

		is_changed |=
			exclude_table(r, replicate_table_at(r, p->line), why);
		/* It only names the first of them. */
		for (size_t j = 0;
		     strstr(p->text, "none of the matching") && j < r->tables.n;
		     j++)
			if (!replicate_has_entry(r, r->tables.names[j]))
				is_changed |= exclude_table(
					r, r->tables.names[j], why);
	}
	for (size_t i = 0; i < plan->n_changes; i++) {
		const Synod__Admin__DefineChange *d = plan->changes[i];
		const char *table = d->mark[0] == '!'
					    ? replicate_find_table(r, d->table)
					    : NULL;
		const bool is_left_out = strcmp(d->class_name, "left out") == 0;

		if (table && is_left_out && lake_is_target(r) &&
		    is_repairable(r, plan, table))
			name_list_add(&r->repairable, table, &r->arena);
		/* While rows stream, `status` reports it, and it joins the sync
		 * once it is fixed. */
		else if (table && is_left_out && !r->c->options.is_once)
			replicate_leave_out(r, table, skip_table(d));
		else if (is_left_out)
			(void)exclude_table(r, table, skip_table(d));
		else if (strcmp(d->class_name, "check failed") == 0 &&
			 !replicate_can_repair(r, d) && !d->is_login_refused)
			is_changed |= exclude_table(r, table, skip_table(d));
	}
	return is_changed;
}

void replicate_show_unstreamed(struct replicate *r)
{
	const struct ctl_options *o = &r->c->options;
	const struct name_list all = r->unstreamed_reasons;
	struct name_list reasons = {0};

	if (all.n == 0)
		return;
	replicate_say(
		r,
		"  left out    %zu table%s that cannot be streamed, %s:", all.n,
		all.n == 1 ? "" : "s",
		lake_is_target(r) ? "and will be missing in the target"
		: o->is_two_way   ? "and will stay empty in the target"
		: o->is_once
			? "to be copied at the cutover"
			: "and will stay empty in the target until --once");
	for (size_t i = 0; i < all.n; i++) {
		struct name_list tables = {0};

		if (name_list_has(reasons, all.names[i]))
			continue;
		name_list_add(&reasons, all.names[i], &r->arena);
		if (reasons.n > REASONS_SHOWN && !o->is_verbose) {
			replicate_say(
				r, "              --verbose shows the others");
			return;
		}
		for (size_t j = i; j < all.n; j++)
			if (strcmp(all.names[j], all.names[i]) == 0)
				name_list_add(&tables, r->unstreamed.names[j],
					      &r->arena);
		replicate_say(r, "              %s: %s",
			      replicate_list(r, tables), all.names[i]);
	}
}
