/* Binds `quality` rules to tables. A rule that names no table applies to every
 * table that has the fields which it uses. */
#include <string.h>

#include "connectors/common/table/lineage.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/internal.h"
#include "proto/lookup.h"

/* -- compile --------------------------------------------------------------- */

/* The fields that a rule needs, and the first one that a table lacks. */
struct search {
	const Synod__Definition__Table *table;
	const char *missing; /* in the arena; NULL: it has all */
	size_t at;
	struct arena *arena;
};

static void note_asked(void *ctx, struct bytes name, size_t at)
{
	struct search *s = ctx;
	const char *field = arena_text(s->arena, name.data, name.len);

	if (s->missing || lookup_rule_field(s->table, field) != SIZE_MAX)
		return;
	s->missing = field;
	s->at = at;
}

/*
 * Returns a field that the rule needs and the table lacks, with its position in
 * the file, or NULL.
 */
static const char *find_missing(struct compile *c,
				const struct define_quality *q,
				const Synod__Definition__Table *t,
				struct config_place *place)
{
	struct search s = {.table = t, .arena = c->arena};

	(void)script_asks(q->check, note_asked, &s, NULL, NULL);
	if (s.missing)
		*place = define_place(q->check_key->value, s.at);
	for (size_t i = 0; i < q->n_fields && !s.missing; i++) {
		const char *name = q->fields[i].text;

		if (lookup_rule_field(t, name) != SIZE_MAX)
			continue;
		s.missing = name;
		*place = q->fields[i].node->place;
	}
	return s.missing;
}

/* Returns 1 if the rule names this table, 0 if another, and -1 if none. */
static int names_table(const struct define_quality *q,
		       const struct define_sync *s,
		       const struct define_table *text,
		       const Synod__Definition__Table *t)
{
	const char *written = define_table_name(text, s->members[0].text, NULL);
	const char *listed_as = t->sides[0]->listed_as;

	if (!q->table)
		return -1;
	return strcmp(q->table, t->name) == 0 ||
	       strcmp(q->table, listed_as) == 0 ||
	       strcmp(q->table, lineage_unqualified(listed_as)) == 0 ||
	       (written && strcmp(q->table, written) == 0);
}

static bool check_keys(struct compile *c, const struct define_quality *q,
		       const Synod__Definition__Table *t)
{
	bool is_good = true;

	for (size_t i = 0; i < q->n_fields; i++) {
		const char *name = q->fields[i].text;
		const Synod__Definition__Field *f = resolve_rule_field(t, name);

		if (!f->is_key)
			continue;
		config_problem_add(c->problems, q->fields[i].node->place,
				   PROBLEM_KEY,
				   "'%.64s' is part of the key of '%.100s'",
				   name, t->name);
		config_problem_note(
			c->problems,
			"a key field cannot be set to NULL; "
			"remove it from the rule's fields, or choose another on_fail");
		is_good = false;
	}
	return is_good;
}

static Synod__Definition__Quality *make_quality(struct compile *c,
						const struct define_quality *q)
{
	Synod__Definition__Quality *out = arena_alloc(c->arena, sizeof *out);

	synod__definition__quality__init(out);
	out->name = lend(q->name);
	out->check = lend(q->check);
	out->on_fail = (Synod__Definition__Quality__OnFail)q->on_fail;
	out->fields = arena_alloc(c->arena,
				  (q->n_fields + 1) * sizeof(out->fields[0]));
	for (size_t i = 0; i < q->n_fields; i++)
		out->fields[out->n_fields++] = lend(q->fields[i].text);
	return out;
}

bool resolve_quality_rules(struct compile *c, const struct define_sync *s,
			   const struct define_table *text,
			   Synod__Definition__Table *t)
{
	bool is_good = true;

	t->quality = arena_alloc(c->arena,
				 (s->n_quality + 1) * sizeof(t->quality[0]));
	for (size_t i = 0; i < s->n_quality; i++) {
		const struct define_quality *q = &s->quality[i];
		int meant = names_table(q, s, text, t);
		struct config_place place = {0};
		const char *name = meant ? find_missing(c, q, t, &place) : NULL;

		if (meant == 0 || (meant < 0 && name))
			continue;
		if (name)
			resolve_report_field(c, place, name, t);
		is_good &= !name && check_keys(c, q, t);
		t->quality[t->n_quality++] = make_quality(c, q);
	}
	return is_good;
}

/* -- unused rules ---------------------------------------------------------- */

static bool is_used(const Synod__Definition__Sync *s, const char *rule)
{
	for (size_t i = 0; i < s->n_tables; i++)
		for (size_t j = 0; j < s->tables[i]->n_quality; j++)
			if (strcmp(s->tables[i]->quality[j]->name, rule) == 0)
				return true;
	return false;
}

void resolve_report_unused_quality(struct compile *c,
				   const struct define_sync *s,
				   const Synod__Definition__Sync *out)
{
	/* The rule may be for a table that failed or has yet to be created. */
	if (out->n_tables < s->n_tables || c->n_missing > 0)
		return;
	for (size_t i = 0; i < s->n_quality; i++) {
		const struct define_quality *q = &s->quality[i];
		struct config_place place = q->node->place;

		if (is_used(out, q->name))
			continue;
		if (q->table) {
			config_problem_add(c->problems,
					   q->table_key->value->place,
					   PROBLEM_REFERENCE,
					   "sync '%.64s' has no table '%.100s'",
					   s->name, q->table);
			config_problem_note(c->problems,
					    "use the table's name on '%.64s'",
					    s->members[0].text);
			continue;
		}
		const char *name = find_missing(c, q, out->tables[0], &place);
		if (out->n_tables == 1) {
			resolve_report_field(c, place, name, out->tables[0]);
			continue;
		}
		config_problem_add(
			c->problems, place, PROBLEM_REFERENCE,
			"no table of sync '%.64s' has all the fields that '%.64s' uses",
			s->name, q->name);
		config_problem_note(c->problems,
				    "'%.64s' is not a field of '%.100s'", name,
				    out->tables[0]->name);
	}
}
