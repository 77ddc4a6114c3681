#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cluster/core/ledger/row/image.h"
#include "node/run/conflict_script.h"
#include "node/script/script.h"
#include "node/task/row_names.h"
#include "proto/lookup.h"

/* One conflict while its scripts are asked. */
#define RESOLVE_MANUALLY                                                              \
	"; the conflict stays open until you run: synodctl conflict resolve %" PRIu64 \
	" --pick CONNECTION"

struct call {
	const struct catalog *catalog;
	const struct catalog_table *table;
	const struct ledger_conflict *c;
	struct arena *arena;
	struct script *script;
	int names; /* of the table's fields */
	/* One value a field; ABSENT where nothing is known. */
	struct value *a, *b, *base, *now, *out;
	const struct credit *made; /* of now; NULL: it is not looked at */
	size_t n_scripts;
};

static const struct value absent = {.state = VALUE_ABSENT};

static struct value *open_row(struct call *k, struct bytes change)
{
	size_t n = k->table->table->n_fields;
	struct value *out = arena_alloc(k->arena, (n + 1) * sizeof out[0]);
	struct value *all =
		arena_alloc(k->arena, CHANGE_VALUES_MAX * sizeof all[0]);
	struct change c = {0};
	bool is_read = change.len > 0 && !change_decode(change, &c) &&
		       !change_values(&c, all);

	for (size_t i = 0; i < n; i++)
		out[i] = is_read && i < c.n_values ? all[i] : absent;
	return out;
}

static struct script_version version_of(const struct call *k,
					const struct credit *v,
					const struct value *value,
					const struct script_row *row)
{
	const Synod__Definition__Connection *from =
		v->connection_id
			? catalog_connection(k->catalog, v->connection_id)
			: NULL;

	return (struct script_version){.value = value,
				       .row = row,
				       .from = from ? from->name : NULL,
				       .time_us = v->stamp_us};
}

/* What it lends goes with the next call. */
static void retain_value(struct call *k, const struct value *v,
			 struct value *out)
{
	struct value_buf buf = {0};

	value_write(&buf, v);
	struct value_reader r = value_reader(value_buf_end(&buf, k->arena));
	value_read(&r, out);
}

/* b against the value that these fields have, and that was made so. */
static int ask_script(struct call *k, uint32_t i, const struct value *against,
		      const struct credit *made, struct err *e)
{
	const Synod__Definition__Field *f = k->table->table->fields[i];
	const char *name = f->policy ? f->policy->script : "";
	const Synod__Definition__Script *script =
		lookup_script(catalog_definition(k->catalog), name);
	const struct script_source source = {
		.name = name,
		.text = script ? script->text : NULL,
		.parameters = SCRIPT_RESOLVE_PARAMETERS,
		.is_body = true};
	const struct script_row a = {k->names, against}, b = {k->names, k->b},
				base = {k->names, k->base};
	const struct credit of_b = {i, k->c->b.connection_id, k->c->b.stamp_us};
	struct script_conflict conflict = {
		.a = version_of(k, made, &against[i], &a),
		.b = version_of(k, &of_b, &k->b[i], &b),
		.type = (enum value_type)f->type};
	struct value out;
	int function;

	if (!source.text)
		return err_set(
			e, ERR_NOTFOUND,
			"field %.64s no longer has a conflict script" RESOLVE_MANUALLY,
			f->name, k->c->id);
	if (k->base[i].state != VALUE_ABSENT)
		conflict.base = (struct script_version){.value = &k->base[i],
							.row = &base};
	int rc = script_compile(k->script, &source, &function, NULL, e);
	if (!rc)
		rc = script_resolve(k->script, function, &conflict, &out, e);
	if (!rc && out.state == VALUE_NULL && !f->is_nullable)
		rc = err_set(
			e, ERR_DATA,
			"script %.64s returned nil, but %.64s cannot be NULL; "
			"correct the script, or resolve the conflict manually",
			name, f->name);
	if (!rc)
		retain_value(k, &out, &k->out[i]);
	return rc;
}

/* The field has gone on since the two met. What b's own side wrote over a, it
 * wrote knowing both: that stands, unless the script wants something of b. What
 * b was made from is no rival of it. Any other value is. */
static int judge_field(struct call *k, uint32_t i, struct err *e)
{
	const struct credit of_a = {i, k->c->a.connection_id, k->c->a.stamp_us};
	const struct ledger_version *b = &k->c->b;

	if (!value_is_told(&k->now[i]) || value_equal(&k->now[i], &k->a[i]))
		return ask_script(k, i, k->a, &of_a, e);
	const struct credit *made = &k->made[i];
	const bool is_base = value_equal(&k->now[i], &k->base[i]);
	if (made->connection_id == b->connection_id &&
	    (!is_base || made->stamp_us > b->stamp_us)) {
		int rc = ask_script(k, i, k->a, &of_a, e);
		if (rc)
			return rc;
		if (value_equal(&k->out[i], &k->a[i])) {
			k->out[i] = k->now[i];
			return 0;
		}
	}
	if (!is_base)
		return ask_script(k, i, k->now, made, e);
	k->out[i] = k->b[i];
	return 0;
}

/* Every field that waits for a script; one that waits for a person keeps all of
 * it open. */
static int ask_scripts(struct call *k, struct err *e)
{
	struct bytes left = k->c->choices;
	struct ledger_choice choice;
	int rc = 0;

	while (!rc && ledger_next_choice(&left, &choice)) {
		if (!choice.is_open)
			continue;
		if (choice.field >= k->table->table->n_fields)
			return err_set(
				e, ERR_NOTFOUND,
				"a conflicting field is no longer in table %.64s" RESOLVE_MANUALLY,
				k->table->table->name, k->c->id);
		if (strcmp(choice.rule, "script") != 0)
			return err_set(
				e, ERR_INVALID,
				"field %.64s needs manual resolution" RESOLVE_MANUALLY,
				k->table->table->fields[choice.field]->name,
				k->c->id);
		rc = judge_field(k, choice.field, e);
		k->n_scripts++;
	}
	if (!rc && k->n_scripts == 0)
		rc = err_set(
			e, ERR_NOTFOUND,
			"no conflicting field has a script" RESOLVE_MANUALLY,
			k->c->id);
	return rc;
}

static int tell_names(struct call *k, struct err *e)
{
	k->names = row_names_of_table(k->script, k->table->table, e);
	return k->names < 0 ? k->names : 0;
}

static void write_change(struct call *k, struct referee_verdict *out)
{
	const Synod__Definition__Table *t = k->table->table;
	struct value_buf buf = {0};

	for (size_t i = 0; i < t->n_fields; i++) {
		if (t->fields[i]->is_key)
			k->out[i] = k->b[i];
		if (!value_is_told(&k->now[i]))
			k->now[i] = k->a[i];
		if (!value_is_told(&k->out[i]))
			k->now[i] = absent;
	}
	change_encode(&buf,
		      &(struct change_row){.op = CHANGE_PATCH,
					   .table_id = t->id,
					   .key = k->c->key,
					   .values = k->out,
					   .before = k->made ? k->now : NULL,
					   .n_values = (uint32_t)t->n_fields});
	out->change = value_buf_end(&buf, k->arena);
}

void referee_call(const struct catalog *catalog,
		  const struct referee_case *asked, struct arena *arena,
		  const struct script_meters *meters,
		  struct referee_verdict *out)
{
	const struct ledger_conflict *c = asked->conflict;
	struct call k = {.catalog = catalog,
			 .table = catalog_table(catalog, c->table_id),
			 .c = c,
			 .made = asked->now.made,
			 .arena = arena};
	struct err e = {0};

	*out = (struct referee_verdict){0};
	if (!k.table || !k.table->is_current) {
		snprintf(out->text, sizeof(out->text),
			 "the table of this conflict is no longer synced");
		return;
	}
	if (asked->now.image.len && image_is_delete(asked->now.image)) {
		snprintf(
			out->text, sizeof(out->text),
			"the row was deleted before the conflict script's result could be applied");
		return;
	}
	k.now = open_row(&k, asked->now.image);
	k.a = open_row(&k, c->a.change);
	k.b = open_row(&k, c->b.change);
	k.base = open_row(&k, c->base);
	k.out = open_row(&k, (struct bytes){0});
	k.script = script_new();
	script_meter(k.script, meters);
	int rc = tell_names(&k, &e);
	if (!rc)
		rc = ask_scripts(&k, &e);
	if (!rc)
		write_change(&k, out);
	snprintf(out->text, sizeof(out->text), "%.255s",
		 rc ? e.text : "resolved by its script");
	script_free(k.script);
}
