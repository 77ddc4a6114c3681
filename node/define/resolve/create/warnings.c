/* Reports the foreign keys and values of a source table that its newly created
 * counterpart cannot accept. */
#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/schema/translate.h"
#include "connectors/common/tracking/unlogged_cascade.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/create/create.h"

static enum native_kind kind_of(const struct compile_connection *k)
{
	return k->connector->kind;
}

/* -- foreign keys ---------------------------------------------------------- */
static bool has_name(const char *const *names, size_t n, const char *name)
{
	for (size_t i = 0; i < n; i++)
		if (strcasecmp(names[i], name) == 0)
			return true;
	return false;
}

/* Does the source match texts that differ in case, accents or trailing blanks,
 * and the new table would not? A CHAR of MariaDB has no trailing blanks. */
static bool is_collated(const struct create_warnings *u,
			const struct foreign_key *r)
{
	bool is_so = r->is_collated;

	for (size_t i = 0;
	     i < u->source->n && kind_of(u->from) != kind_of(u->into); i++) {
		const struct connector_column *c = &u->source->columns[i];
		const struct native n =
			native_parse(kind_of(u->from), c->native);
		char collation[sizeof n.collation];
		if (!has_name(r->columns, r->n, c->name))
			continue;
		contract_collation(n.kind, c->native, collation,
				   sizeof collation);
		is_so |= collation[0] &&
			 !(native_is(&n, "char") && strstr(collation, "_bin"));
	}
	return is_so;
}

/* Are the referenced columns not unique? MariaDB and MySQL allow that. */
static bool refers_to_many(const struct create_warnings *u,
			   const struct foreign_key *r)
{
	const struct connector_schema *parent =
		compile_cached_schema(u->from, r->parent_name);
	size_t n_key = 0, n_met = 0;

	if (!parent || kind_of(u->from) != NATIVE_MARIADB)
		return false;
	for (size_t i = 0; i < parent->n; i++) {
		const struct connector_column *c = &parent->columns[i];
		n_key += c->is_key;
		n_met +=
			c->is_key && has_name(r->parent_columns, r->n, c->name);
	}
	bool is_unique = n_key == r->n && n_met == r->n;
	for (size_t i = 0; i < parent->n_keys && !is_unique; i++) {
		const struct foreign_key *k = &parent->keys[i];
		is_unique = !k->parent_name && k->n == r->n;
		for (size_t j = 0; j < k->n && is_unique; j++)
			is_unique = has_name(r->parent_columns, r->n,
					     k->columns[j]);
	}
	return !is_unique;
}

static bool refers_to_primary_key(const struct create_warnings *u,
				  const struct foreign_key *r)
{
	const struct connector_schema *parent =
		compile_cached_schema(u->from, r->parent_name);

	for (size_t i = 0; parent && i < parent->n; i++)
		if (!parent->columns[i].is_key &&
		    has_name(r->parent_columns, r->n, parent->columns[i].name))
			return false;
	return true;
}

/* The orphan check finds descendants only through rows that are still there. */
static bool would_bypass_history(const struct create_warnings *u,
				 const struct foreign_key *r)
{
	return (r->on_delete || r->on_update) && !u->keeps_deleted &&
	       unlogged_cascade_is_checked(u->from->connector,
					   u->into->connector,
					   u->into->definition);
}

/* Returns why the new table should not have the key, or NULL. */
static const char *flaw_of(const struct create_warnings *u,
			   const struct foreign_key *r)
{
	if (!r->parent_name || u->why_unkept)
		return u->why_unkept;
	if (u->keeps_deleted && !refers_to_primary_key(u, r))
		return TRANSLATE_KEPT_NOT_UNIQUE;
	if (would_bypass_history(u, r))
		return TRANSLATE_BYPASSES_HISTORY;
	if (r->is_violated)
		return "the source has not validated it, or has rows that violate it";
	if (is_collated(u, r))
		return "in the source it also matches texts that differ in case, accents or trailing blanks";
	return refers_to_many(u, r) ? "the referenced columns are not unique"
				    : NULL;
}

/*
 * Must the new table have this key? It must if the source does not capture the
 * key's cascades, so that each side has to perform them itself.
 */
static bool is_needed(const struct create_warnings *u,
		      const struct foreign_key *r)
{
	return (r->on_delete || r->on_update) && !u->keeps_deleted &&
	       !would_bypass_history(u, r) &&
	       !u->from->connector->traits.tells_cascades &&
	       kind_of(u->from) == NATIVE_MARIADB;
}

bool create_keeps_reference(const struct create_warnings *u,
			    const struct foreign_key *r)
{
	return !flaw_of(u, r) || is_needed(u, r);
}

void create_warn_of_reference(struct compile *c,
			      const struct create_warnings *u,
			      const struct foreign_key *r)
{
	static const char unenforced[] =
		"SQLite enforces foreign keys only on request; "
		"here a row that violates one is a dead letter until its parent arrives";
	const struct line_subject what =
		of_connection(u->into->definition->name);
	const char *flaw = flaw_of(u, r);
	struct plan_text columns = {0};
	struct define_change *change;

	if (!r->parent_name || (!flaw && kind_of(u->from) != NATIVE_SQLITE))
		return;
	for (size_t i = 0; i < r->n; i++)
		line_put_item(&columns, "%s", r->columns[i]);
	if (!flaw) {
		change = line_add(c->plan, LINE_NOTE, what,
				  "%s: foreign key (%s) to %s: %s", u->table,
				  columns.text, r->parent_name, unenforced);
		change->shape = unenforced;
	} else if (is_needed(u, r)) {
		change = line_add(
			c->plan, LINE_WARNING, what,
			"%s: rows may violate foreign key (%s) to %s here and become dead letters: %s. "
			"It is created anyway, because the source does not report cascaded changes; "
			"correct these rows in the source",
			u->table, columns.text, r->parent_name, flaw);
	} else {
		change = line_add(
			c->plan, LINE_WARNING, what,
			"%s: foreign key (%s) to %s is not created: %s",
			u->table, columns.text, r->parent_name, flaw);
	}
	change->table = u->table;
}

/* -- values ---------------------------------------------------------------- */
static bool takes_zero_dates(const struct create_warnings *u,
			     enum value_type type)
{
	return kind_of(u->from) == NATIVE_MARIADB &&
	       (type == VALUE_DATE || type == VALUE_DATETIME ||
		type == VALUE_TIMESTAMP);
}

static bool takes_any_type(const struct create_warnings *u,
			   enum value_type type)
{
	return kind_of(u->from) == NATIVE_SQLITE && type != VALUE_TEXT;
}

static bool takes_nul(const struct create_warnings *u, enum value_type type)
{
	return kind_of(u->into) == NATIVE_POSTGRES && type == VALUE_TEXT;
}

/* Values that one database accepts, but that no type of the other can store. */
static const struct {
	bool (*applies)(const struct create_warnings *u, enum value_type type);
	const char *text;
} strays[] = {
	{takes_zero_dates,
	 "a row with a zero date (0000-00-00) becomes a dead letter, "
	 "unless an expression replaces it"},
	{takes_any_type,
	 "SQLite stores any value in any column; "
	 "a row with one that is not of the declared type becomes a dead letter"},
	{takes_nul,
	 "a row with a NUL character in a string becomes a dead letter"},
};

static void warn_of_unstorable(struct compile *c,
			       const struct create_warnings *u)
{
	for (size_t i = 0; i < sizeof strays / sizeof *strays; i++) {
		struct plan_text columns = {0};
		for (size_t j = 0; j < u->source->n; j++)
			if (strays[i].applies(u, u->source->columns[j].type))
				line_put_item(&columns, "%s", u->made[j].name);
		if (columns.len == 0)
			continue;
		struct define_change *change = line_add(
			c->plan, LINE_NOTE,
			of_connection(u->into->definition->name), "%s: %s (%s)",
			u->table, strays[i].text, columns.text);
		change->table = u->table;
		change->shape = strays[i].text;
	}
}

static void warn_of_narrower(struct compile *c, const struct create_warnings *u,
			     size_t i)
{
	const struct connector_column *from = &u->source->columns[i];
	struct connector_column meant;
	struct contract_answer answer;

	if (contract_meant(from, &meant, NULL))
		return;
	const struct contract_pair pair = {
		.from = {kind_of(u->from), from},
		.into = {kind_of(u->into), &u->made[i]},
		.type = meant.type,
		.native = from->native,
		.is_key = from->is_key};
	contract_judge(&pair, &answer);
	if (answer.verdict != CONTRACT_CONDITION || answer.is_rare)
		return;
	struct define_change *change = line_add(
		c->plan, LINE_WARNING, of_connection(u->into->definition->name),
		"%s: column %s becomes %s, which cannot store all values of %s: %s; "
		"other rows become dead letters",
		u->table, u->made[i].name, u->made[i].native, meant.native,
		answer.reason);
	change->table = u->table;
	change->shape = "a column cannot store all values of its source";
}

void create_warn_of_values(struct compile *c, const struct create_warnings *u)
{
	if (kind_of(u->from) == kind_of(u->into) ||
	    kind_of(u->from) == NATIVE_NONE)
		return;
	warn_of_unstorable(c, u);
	for (size_t i = 0; i < u->source->n; i++)
		warn_of_narrower(c, u, i);
}
