#include "connectors/common/schema/match.h"

#include <string.h>

#include "base/digest.h"
#include "connectors/common/schema/defaults.h"
#include "connectors/common/schema/expression.h"
#include "connectors/common/schema/syntax.h"

static bool is_same_text(const char *a, const char *b)
{
	return strcmp(a, b) == 0;
}

static uint32_t digest_object(const struct schema_object *o)
{
	struct schema_object bare = *o;

	bare.table = bare.name = "";
	bare.definition = o->definition ? o->definition : "";
	return (uint32_t)schema_digest(
		&(struct schema_model){.objects = &bare, .n = 1});
}

struct baseline_entry match_entry(const struct matching *m,
				  const struct schema_object *found,
				  const struct schema_object *wanted)
{
	return (struct baseline_entry){
		m->table_id, found->kind,
		found->name[0]
			? (uint32_t)digest64(found->name, strlen(found->name))
			: digest_object(found),
		digest_object(wanted)};
}

bool match_has_changed(const struct matching *m,
		       const struct schema_object *wanted,
		       const struct schema_object *found)
{
	struct baseline_entry entry = match_entry(m, found, wanted);
	const uint32_t digest = entry.digest;

	return baseline_get(m->baseline, &entry) && entry.digest != digest;
}

/* The target's check or index, as translation would have written it. */
static const char *reformat_found(const struct matching *m,
				  const struct schema_object *found)
{
	const struct expression_scope scope =
		expression_own_scope(m->target.dialect, m->target.table,
				     found->columns, m->target.arena);

	return found->kind == OBJECT_INDEX
		       ? expression_port_index(found->definition, false, &scope)
		       : expression_port(found->definition, EXPRESSION_CHECK,
					 &scope);
}

/* Texts that are only alike may differ in meaning, as (a + b) * c and
 * a + (b * c) do. That counts if the source's text has changed. */
static bool is_same_expression(const struct matching *m,
			       const struct schema_object *wanted,
			       const struct schema_object *found)
{
	if (wanted->is_rewritten && is_same_text(wanted->name, found->name))
		return !match_has_changed(m, wanted, found);
	const char *text =
		wanted->is_rewritten && !is_same_text(wanted->definition,
						      found->definition)
			? reformat_found(m, found)
			: found->definition;

	return text && (is_same_text(wanted->definition, text) ||
			(syntax_is_alike(wanted->definition, text) &&
			 !match_has_changed(m, wanted, found)));
}

static bool is_same_default(const struct matching *m,
			    const struct schema_object *wanted,
			    const struct schema_object *found)
{
	/* PostgreSQL prints the cast of a constant as it was written. */
	if (!wanted->is_rewritten)
		return m->is_exact && m->target.dialect == NATIVE_POSTGRES &&
				       wanted->definition[0] == '\''
			       ? is_same_text(wanted->definition,
					      found->definition)
			       : syntax_is_alike(wanted->definition,
						 found->definition);
	const struct column_type type =
		column_type_of(m->target.dialect, m->target.table, found->name);

	return defaults_match(wanted->definition, found->definition, &type,
			      m->target.arena);
}

static bool is_same_index(const struct matching *m,
			  const struct schema_object *wanted,
			  const struct schema_object *found)
{
	if (wanted->is_unique != found->is_unique)
		return false;
	if (wanted->is_plain && (wanted->is_rewritten || !m->is_exact ||
				 wanted->kind == OBJECT_PRIMARY_KEY))
		return found->is_plain &&
		       name_list_equals(wanted->columns, found->columns);
	/* A plain index becomes a constraint in a second statement. */
	return is_same_expression(m, wanted, found) &&
	       (syntax_is_alike(wanted->options, found->options) ||
		(wanted->is_constraint && wanted->is_unique &&
		 !found->is_constraint));
}

static bool is_same_foreign_key(const struct matching *m,
				const struct schema_object *wanted,
				const struct schema_object *found)
{
	return is_same_text(wanted->parent, found->parent) &&
	       name_list_equals(wanted->columns, found->columns) &&
	       name_list_equals(wanted->details, found->details) &&
	       wanted->on_delete == found->on_delete &&
	       wanted->on_update == found->on_update &&
	       (wanted->is_rewritten || !m->is_exact ||
		is_same_text(wanted->definition, found->definition));
}

bool match_is_equal(const struct matching *m,
		    const struct schema_object *wanted,
		    const struct schema_object *found)
{
	if (!wanted->definition)
		return true;
	switch (wanted->kind) {
	case OBJECT_ENUM:
		return name_list_equals(wanted->columns, found->columns);
	case OBJECT_DOMAIN:
		return syntax_is_alike(wanted->definition, found->definition);
	case OBJECT_DEFAULT:
		return is_same_default(m, wanted, found);
	case OBJECT_PRIMARY_KEY:
	case OBJECT_INDEX:
		return is_same_index(m, wanted, found);
	case OBJECT_FOREIGN_KEY:
		return is_same_foreign_key(m, wanted, found);
	case OBJECT_GENERATED:
	case OBJECT_CHECK:
		return is_same_expression(m, wanted, found);
	case OBJECT_VIEW:
		return is_same_text(wanted->options, found->options) &&
		       is_same_text(wanted->parent, found->parent) &&
		       is_same_expression(m, wanted, found);
	case OBJECT_TABLE:
		return wanted->is_rewritten ||
		       (is_same_text(wanted->options, found->options) &&
			is_same_text(wanted->definition, found->definition));
	case OBJECT_PARTITION:
		return is_same_text(wanted->parent, found->parent) &&
		       is_same_text(wanted->definition, found->definition);
	default:
		return wanted->is_rewritten ||
		       is_same_text(wanted->definition, found->definition);
	}
}

enum match_round { ROUND_EQUAL_AND_NAMED, ROUND_EQUAL, ROUND_NAMED, ROUNDS };

static bool is_match(const struct matching *m,
		     const struct schema_object *wanted,
		     const struct schema_object *found, enum match_round round)
{
	const enum object_kind kind = wanted->kind;
	const bool is_named = is_same_text(wanted->name, found->name);

	if (round == ROUND_EQUAL_AND_NAMED)
		return is_named && match_is_equal(m, wanted, found);
	if (round == ROUND_NAMED)
		return (is_named && wanted->name[0]) || kind == OBJECT_TABLE ||
		       kind == OBJECT_PRIMARY_KEY;
	if (kind == OBJECT_SEQUENCE)
		return wanted->columns.n &&
		       name_list_equals(wanted->columns, found->columns);
	return (kind == OBJECT_PARTITION ||
		(kind >= OBJECT_INDEX && kind <= OBJECT_FOREIGN_KEY)) &&
	       wanted->definition && match_is_equal(m, wanted, found);
}

void match_run(struct matching *m)
{
	const struct schema_object *wanted = m->wanted.begin,
				   *found = m->target.table.begin;
	const size_t n_wanted = (size_t)(m->wanted.end - wanted);
	const size_t n_found = (size_t)(m->target.table.end - found);

	m->found = arena_zero(m->target.arena, n_wanted + 1, sizeof(void *));
	m->wanted_as = arena_zero(m->target.arena, n_found + 1, sizeof(void *));
	for (enum match_round round = 0; round < ROUNDS; round++)
		for (size_t i = 0; i < n_wanted; i++)
			for (size_t j = 0; j < n_found && !m->found[i]; j++) {
				if (m->wanted_as[j] ||
				    wanted[i].kind != found[j].kind ||
				    !is_match(m, &wanted[i], &found[j], round))
					continue;
				m->found[i] = &found[j];
				m->wanted_as[j] = &wanted[i];
			}
}
