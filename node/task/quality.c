#include "node/task/quality.h"

#include <stdlib.h>
#include <string.h>

#include "node/script/script.h"
#include "node/task/row_names.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

struct rule {
	const Synod__Definition__Quality *definition;
	int function;
};
struct table {
	const Synod__Definition__Table *definition;
	int names; /* of its fields, as the script has them */
	struct rule *rules;
};

struct quality {
	struct script *script;
	struct table *tables;
	size_t n;
	quality_failed failed; /* NULL: nobody wants to know */
	void *ctx;
};

static int add_ruled_table(struct quality *q, const Synod__Definition__Table *t,
			   struct err *e)
{
	struct table *out = &q->tables[q->n++];

	*out = (struct table){.definition = t};
	out->rules = mem_zero(t->n_quality, sizeof out->rules[0]);
	out->names = row_names_of_table(q->script, t, e);
	int rc = out->names < 0 ? out->names : 0;
	for (size_t i = 0; i < t->n_quality && rc == 0; i++) {
		struct rule *r = &out->rules[i];

		r->definition = t->quality[i];
		const struct script_source source = {
			.name = r->definition->name,
			.text = r->definition->check,
			.parameters = "row"};
		rc = script_compile(q->script, &source, &r->function, NULL, e);
	}
	return rc;
}

int quality_new(const struct task_spec *spec,
		const struct connector_table *tables, size_t n,
		struct quality **out, struct err *e)
{
	struct quality *q = NULL;
	int rc = 0;

	for (size_t i = 0; i < n && rc == 0; i++) {
		if (tables[i].table->n_quality == 0)
			continue;
		if (!q) {
			q = mem_zero(1, sizeof *q);
			q->script = script_new();
			script_meter(q->script, spec->scripts);
			q->tables = mem_zero(n, sizeof q->tables[0]);
		}
		rc = add_ruled_table(q, tables[i].table, e);
	}
	if (rc) {
		quality_free(q);
		return rc;
	}
	*out = q;
	return 0;
}

void quality_free(struct quality *q)
{
	if (!q)
		return;
	for (size_t i = 0; i < q->n; i++)
		free(q->tables[i].rules);
	free(q->tables);
	script_free(q->script);
	free(q);
}

void quality_hear(struct quality *q, quality_failed failed, void *ctx)
{
	q->failed = failed;
	q->ctx = ctx;
}

/* -- asking ---------------------------------------------------------------- */

static const struct table *find_ruled(const struct quality *q, uint32_t id)
{
	for (size_t i = 0; q && i < q->n; i++)
		if (q->tables[i].definition->id == id)
			return &q->tables[i];
	return NULL;
}

/* 1: it holds; 0: it does not, or fails, and e says so. */
static bool is_rule_met(struct quality *q, const struct table *t,
			const struct rule *rule, const struct value *values,
			struct err *e)
{
	const struct script_row row = {t->names, values};
	const struct script_call call = {.function = rule->function,
					 .arguments = {{.row = &row}},
					 .n = 1};
	const char *name = rule->definition->name;
	struct value result;
	struct err why;
	int rc = script_run(q->script, &call, &result, &why);

	if (rc == ERR_NOTFOUND || (rc == 0 && result.boolean))
		return true;
	if (rc)
		err_set(e, ERR_DATA, "quality rule %s", why.text);
	else
		err_set(e, ERR_DATA, "quality rule %s failed: %.300s", name,
			rule->definition->check);
	return false;
}

static void clear_fields(const struct table *t,
			 const Synod__Definition__Quality *rule,
			 struct value *values, uint32_t n)
{
	for (size_t i = 0; i < rule->n_fields; i++) {
		const size_t at =
			lookup_rule_field(t->definition, rule->fields[i]);

		if (at < n)
			values[at] = (struct value){.state = VALUE_NULL};
	}
}

enum quality_verdict quality_ask(struct quality *q,
				 const struct convert_row *row,
				 const struct value **out, struct err *e)
{
	const struct table *t = find_ruled(q, row->table_id);
	struct value *values = NULL;

	*out = row->values;
	if (!t || row->n == 0)
		return QUALITY_GOOD;
	for (size_t i = 0; i < t->definition->n_quality; i++) {
		const struct rule *rule = &t->rules[i];

		if (is_rule_met(q, t, rule, *out, e))
			continue;
		if (q->failed)
			q->failed(q->ctx, rule->definition);
		if (rule->definition->on_fail ==
		    SYNOD__DEFINITION__QUALITY__ON_FAIL__STOP)
			return QUALITY_STOP;
		if (rule->definition->on_fail !=
		    SYNOD__DEFINITION__QUALITY__ON_FAIL__CLEAR)
			return QUALITY_LETTER;
		if (!values)
			values = arena_copy(row->arena, row->values,
					    row->n * sizeof values[0]);
		clear_fields(t, rule->definition, values, row->n);
		*out = values;
	}
	return QUALITY_GOOD;
}
