/* Compares conflict rules and scripts. A new rule applies from the next change,
 * without a restart or a load. */
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/conflict/policy.h"
#include "node/define/common/lend.h"
#include "node/define/plan/internal.h"
#include "proto/lookup.h"

/* -- texts ----------------------------------------------------------------- */

/* "prefer crm", "last-write-wins by updated_at", "script resolve_status" */
static void put_rule(struct plan_text *l,
		     const Synod__Definition__Definition *d,
		     const Synod__Definition__Policy *p)
{
	line_put(l, "%s", policy_rule_name(p->rule));
	if (p->rule == SYNOD__DEFINITION__POLICY__RULE__PREFER)
		line_put(l, " %s", lookup_connection_name(d, p->prefer_id));
	if (p->by[0])
		line_put(l, " by %s", p->by);
	if (p->script[0])
		line_put(l, " %s", p->script);
}

static const char *delete_rule(Synod__Definition__Policy__DeleteRule rule,
			       const char *others)
{
	static const char *const rules[] = {NULL, "update-wins", "delete-wins",
					    "queue"};

	return rules[rule] ? rules[rule] : others;
}

static const char *unit_name(const Synod__Definition__Policy *p)
{
	return p->is_whole ? "rows" : "columns";
}

/* Describes a table's own conflict settings. p is NULL if it has none. */
static void put_own(struct plan_text *l, const Synod__Definition__Definition *d,
		    const Synod__Definition__Policy *p)
{
	if (!p) {
		line_put(l, "same as the sync");
		return;
	}
	put_rule(l, d, p);
	line_put(l, ", merge %s, delete_vs_update %s, key_vs_update %s",
		 unit_name(p), delete_rule(p->delete_vs_update, "as-default"),
		 delete_rule(p->key_vs_update, "as-delete"));
}

static void put_field_rule(struct plan_text *l,
			   const Synod__Definition__Definition *d,
			   const Synod__Definition__Field *f)
{
	if (f->authority_id)
		line_put(l, "authority %s",
			 lookup_connection_name(d, f->authority_id));
	else if (f->policy)
		put_rule(l, d, f->policy);
	else if (f->tie[0])
		line_put(
			l,
			"resolved together with all columns that a CHECK constraint ties to %s",
			f->tie);
	else
		line_put(l, "default");
}

/* "mail: row.mail ~= nil (dlq), ..." */
static void put_quality(struct plan_text *l, const Synod__Definition__Table *t)
{
	static const char *const fails[] = {"dlq", "stop", "null"};

	for (size_t i = 0; i < t->n_quality; i++) {
		const Synod__Definition__Quality *q = t->quality[i];

		line_put(l, "%s%s: %s (%s", i ? ", " : "", q->name, q->check,
			 fails[q->on_fail]);
		for (size_t j = 0; j < q->n_fields; j++)
			line_put(l, " %s", q->fields[j]);
		line_put(l, ")");
	}
	if (t->n_quality == 0)
		line_put(l, "none");
}

/* -- a sync ---------------------------------------------------------------- */

void compare_policies(struct plan_comparison *k,
		      const Synod__Definition__Sync *was,
		      const Synod__Definition__Sync *s,
		      struct line_subject what)
{
	Synod__Definition__Policy preset;
	struct plan_text a = {0}, b = {0};

	synod__definition__policy__init(&preset);
	const Synod__Definition__Policy *old =
		was->policy ? was->policy : &preset;
	const Synod__Definition__Policy *new = s->policy ? s->policy : &preset;
	put_rule(&a, k->old, old);
	put_rule(&b, k->new, new);
	compare_setting(k, what, "conflicts.default", a.text, b.text);
	compare_setting(k, what, "conflicts.merge", unit_name(old),
			unit_name(new));
	compare_setting(k, what, "conflicts.delete_vs_update",
			delete_rule(old->delete_vs_update, "as-default"),
			delete_rule(new->delete_vs_update, "as-default"));
	compare_setting(k, what, "conflicts.key_vs_update",
			delete_rule(old->key_vs_update, "as-delete"),
			delete_rule(new->key_vs_update, "as-delete"));
	compare_setting(k, what, "base", was->keeps_base ? "keep" : "in-flight",
			s->keeps_base ? "keep" : "in-flight");
	compare_setting(k, what, "history",
			was->keeps_history ? "true" : "false",
			s->keeps_history ? "true" : "false");
}

/* -- a table and its fields ------------------------------------------------ */

void compare_table_rules(struct plan_comparison *k, struct line_subject what,
			 const Synod__Definition__Table *was,
			 const Synod__Definition__Table *t)
{
	struct plan_text a = {0}, b = {0};

	put_own(&a, k->old, was->policy);
	put_own(&b, k->new, t->policy);
	compare_setting(k, what, "conflicts", a.text, b.text);
	a = b = (struct plan_text){0};
	put_quality(&a, was);
	put_quality(&b, t);
	compare_setting(k, what, "quality", a.text, b.text);
	for (size_t i = 0; i < t->n_fields; i++) {
		const Synod__Definition__Field *f = t->fields[i];
		const Synod__Definition__Field *old =
			lookup_field(was, f->name);
		struct plan_text setting = {0};

		a = b = (struct plan_text){0};
		if (old)
			put_field_rule(&a, k->old, old);
		else
			line_put(&a, "default");
		put_field_rule(&b, k->new, f);
		line_put(&setting, "conflicts.fields.%.200s", f->name);
		compare_setting(k, what, setting.text, a.text, b.text);
	}
}

static Synod__Definition__Field bare_field(const Synod__Definition__Field *f)
{
	Synod__Definition__Field out = *f;

	out.policy = NULL;
	out.authority_id = out.off_percent = 0;
	out.tie = lend("");
	return out;
}

bool compare_same_field(const Synod__Definition__Field *a,
			const Synod__Definition__Field *b)
{
	const Synod__Definition__Field x = bare_field(a);
	const Synod__Definition__Field y = bare_field(b);

	return definition_same(&x.base, &y.base);
}

static Synod__Definition__Table *bare_table(struct plan_comparison *k,
					    const Synod__Definition__Table *t)
{
	struct arena *arena = &k->plan->arena;
	Synod__Definition__Table *out = arena_copy(arena, t, sizeof *t);
	Synod__Definition__Field *fields =
		arena_alloc(arena, (t->n_fields + 1) * sizeof fields[0]);

	out->policy = NULL;
	out->n_quality = 0;
	out->fields =
		arena_alloc(arena, (t->n_fields + 1) * sizeof out->fields[0]);
	for (size_t i = 0; i < t->n_fields; i++) {
		fields[i] = bare_field(t->fields[i]);
		out->fields[i] = &fields[i];
	}
	return out;
}

bool compare_same_table(struct plan_comparison *k,
			const Synod__Definition__Table *a,
			const Synod__Definition__Table *b)
{
	return definition_same(&bare_table(k, a)->base,
			       &bare_table(k, b)->base);
}

/* -- scripts --------------------------------------------------------------- */

void compare_scripts(struct plan_comparison *k)
{
	for (size_t i = 0; i < k->new->n_scripts; i++) {
		const Synod__Definition__Script *s = k->new->scripts[i];
		const Synod__Definition__Script *was =
			lookup_script(k->old, s->name);
		const struct line_subject what = {"script", s->name};
		if (!was)
			line_add(
				k->plan, LINE_NEW, what,
				"resolves conflicts where a rule refers to it");
		else if (strcmp(was->text, s->text) != 0)
			line_add(k->plan, LINE_LIVE, what,
				 "the script has changed");
	}
	for (size_t i = 0; i < k->old->n_scripts; i++) {
		const struct line_subject what = {"script",
						  k->old->scripts[i]->name};
		if (!lookup_script(k->new, what.name))
			line_add(k->plan, LINE_UNUSED, what,
				 "no rule refers to it");
	}
}
