/* Plans and runs the statements that add or widen a column on the other
 * sides. */
#include <stdio.h>
#include <string.h>

#include "cluster/core/delivery/write_gate.h"
#include "connectors/common/schema/writer.h"
#include "connectors/common/types/column_default.h"
#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/evolution/internal.h"
#include "proto/level.h"
#include "proto/lookup.h"

enum { NATIVE_MAX_BYTES = 256, PRESET_MAX_BYTES = 200, TEXT_MAX_BYTES = 700 };

/* -- the list -------------------------------------------------------------- */
void evolve_add_ddl(struct evolve *v, size_t side,
		    const struct connector_alter *alter)
{
	struct evolution *out = v->out;
	const struct evolve_side *s = &v->sides[side];
	char text[TEXT_MAX_BYTES];

	if (alter->is_new)
		snprintf(text, sizeof text,
			 "ALTER TABLE %.200s ADD COLUMN %.100s %.150s%s%.150s",
			 alter->table, alter->column, alter->native,
			 alter->preset ? " DEFAULT " : "",
			 alter->preset ? alter->preset : "");
	else
		snprintf(text, sizeof text,
			 "ALTER TABLE %.200s: column %.100s becomes %.150s",
			 alter->table, alter->column, alter->native);
	out->ddl = arena_widen(&out->arena, out->ddl, out->n_ddl, 1,
			       sizeof *out->ddl);
	out->ddl[out->n_ddl++] = (struct evolve_ddl){
		.side = side,
		.connection = s->connection->name,
		.alter = *alter,
		.text = arena_strdup(&out->arena, text),
	};
}

bool evolve_is_outdated(const struct evolve *v)
{
	return v->ask->is_current && !v->ask->is_current(v->ask->ctx);
}

int evolve_run_change(struct evolve *v, size_t side, struct ddl_change change,
		      struct err *e)
{
	const struct evolve_side *s = &v->sides[side];
	struct evolution *out = v->out;

	/* A later revision may have given the name to another column. */
	if (!v->ask->is_look && !change.obstacle && evolve_is_outdated(v))
		return err_set(
			e, ERR_BUSY,
			"this node's definition of the table may be outdated; "
			"check synodctl status, then try again");
	if ((!v->ask->is_look || change.obstacle) &&
	    writer_run(s->connector, &s->target, &change, e))
		return err_wrap(e, s->connection->name);
	if (change.column.column)
		evolve_add_ddl(v, side, &change.column);
	out->ddl = arena_widen(&out->arena, out->ddl, out->n_ddl, change.n,
			       sizeof *out->ddl);
	for (size_t i = 0; i < change.n; i++)
		out->ddl[out->n_ddl++] =
			(struct evolve_ddl){.side = side,
					    .connection = s->connection->name,
					    .text = change.statements[i].sql};
	return 0;
}

int evolve_type_for(struct evolve *v, const struct evolve_new_column *news,
		    size_t side, const char **out, struct err *e)
{
	const struct evolve_side *s = &v->sides[side];
	char buf[NATIVE_MAX_BYTES];

	if (!s->connector->alter.column_type)
		return err_set(
			e, ERR_SCHEMA,
			"Synod cannot add columns on %.60s; add %.60s there manually",
			s->connection->name, news->column->name);
	/* Choose the same type as for a table that Synod creates. */
	if (news->column->type == VALUE_ENUM &&
	    s->connector->kind == NATIVE_POSTGRES &&
	    v->sides[news->from].connector->kind != NATIVE_POSTGRES) {
		*out = "text";
		return 0;
	}
	if (v->sync->mirrored_id &&
	    mirror_wants_boolean(s->connector, news->column)) {
		*out = "boolean";
		return 0;
	}
	if (s->connector->alter.column_type(
		    news->column, v->sides[news->from].connector->kind, buf,
		    sizeof buf, e))
		return e->code == ERR_INVALID ? err_wrap(e, s->connection->name)
					      : e->code;
	*out = arena_strdup(&v->out->arena, buf);
	return 0;
}

/* -- a new column ---------------------------------------------------------- */
static int check_alone(const struct evolve *v,
		       const struct evolve_new_column *news, bool is_constant,
		       struct err *e)
{
	const struct connector_column *c = news->column;

	if (c->is_key)
		return err_set(
			e, ERR_SCHEMA,
			"column %.60s is now part of the key; "
			"add the column on the other sides yourself, and include it in their keys",
			c->name);
	/* The column is added as nullable, and backfilled. That would break the
	 * inserts of another side's application, unless it also gets the
	 * default later. */
	if (v->ask->goal == EVOLVE_APPROVE ||
	    (v->env->level >= LEVEL_COMPLETE_LOG &&
	     (!v->sync->is_two_way || v->sync->mirrored_id)))
		return 0;
	if (!c->is_nullable && !preset_is(c))
		return err_set(e, ERR_SCHEMA,
			       "column %.60s is NOT NULL and has no default; "
			       "add the column on the other sides yourself",
			       c->name);
	if (preset_is(c) && !is_constant)
		return err_set(
			e, ERR_SCHEMA,
			"the default of column %.60s is not a simple constant: "
			"%.100s; add the column on the other sides yourself",
			c->name, c->preset);
	return 0;
}

int evolve_plan_column(struct evolve *v, const struct evolve_new_column *news,
		       size_t side, struct connector_alter *out, struct err *e)
{
	const struct connector_column *c = news->column;
	char preset[PRESET_MAX_BYTES] = "";
	bool is_constant =
		preset_is(c) && preset_literal(c, preset, sizeof preset);
	int rc = check_alone(v, news, is_constant, e);

	*out = (struct connector_alter){.table = v->sides[side].was->table,
					.column = c->name,
					.is_new = true};
	if (is_constant)
		out->preset = arena_strdup(&v->out->arena, preset);
	return rc ? rc : evolve_type_for(v, news, side, &out->native, e);
}

static int add_column(struct evolve *v, struct evolve_new_column *news,
		      struct err *e)
{
	for (size_t i = 0; i < v->n_sides; i++) {
		const struct evolve_side *s = &v->sides[i];
		const struct connector_column *other =
			resolve_find_column(&s->schema, news->column->name);
		struct connector_alter alter;

		if (other) {
			/* Existing rows have a value that no change carries. */
			news->is_told &=
				!preset_is(other) &&
				(other->is_nullable || i != news->from) &&
				!lookup_is_ignored(s->was, other->name);
			continue;
		}
		const int rc = evolve_plan_column(v, news, i, &alter, e);

		if (rc)
			return rc;
		evolve_add_ddl(v, i, &alter);
	}
	return 0;
}

/* -- a wider column -------------------------------------------------------- */
/* Can one column store every value of another? */
enum column_fit { FITS_NOT, FITS_USUAL_VALUES, FITS_ALL };

static enum column_fit fit_of_column(const struct evolve *v, size_t field,
				     const struct contract_side *from,
				     const struct contract_side *into)
{
	const Synod__Definition__Field *f = v->was->fields[field];
	const struct contract_pair pair = {
		.from = *from,
		.into = *into,
		.type = (enum value_type)f->type,
		.native = f->native,
		.is_key = f->is_key,
	};
	struct contract_answer answer;

	if (!from->kind || !into->kind)
		return strcmp(from->column->native, into->column->native) == 0
			       ? FITS_ALL
			       : FITS_NOT;
	contract_judge(&pair, &answer);
	if (answer.verdict == CONTRACT_CONDITION && answer.is_rare)
		return FITS_USUAL_VALUES;
	return answer.verdict == CONTRACT_LOSSLESS ? FITS_ALL : FITS_NOT;
}

static enum column_fit fit_of_side(const struct evolve *v, size_t field,
				   size_t from, size_t into)
{
	const struct evolve_side *a = &v->sides[from], *b = &v->sides[into];
	const struct contract_side x = {a->connector->kind,
					evolve_column(a, field)};
	const struct contract_side y = {b->connector->kind,
					evolve_column(b, field)};

	return fit_of_column(v, field, &x, &y);
}

/*
 * Is the side's column already as wide as this type? A database's widest type
 * may still lack some of the source's values, such as NUL characters. Without
 * this check, the same ALTER would be repeated forever.
 */
static bool is_wide_enough(const struct evolve *v, size_t field, size_t side,
			   const char *native)
{
	const struct evolve_side *s = &v->sides[side];
	const struct connector_column *now = evolve_column(s, field);
	struct connector_column wanted = *now;
	const struct contract_side from = {s->connector->kind, &wanted};
	const struct contract_side into = {s->connector->kind, now};

	wanted.native = native;
	return fit_of_column(v, field, &from, &into) == FITS_ALL;
}

/* A column is widened only if the source's type is strictly wider. */
int evolve_widen(struct evolve *v, size_t field, size_t from, struct err *e)
{
	const struct evolve_side *a = &v->sides[from];
	const struct connector_column *c = evolve_column(a, field);

	for (size_t i = 0; i < v->n_sides; i++) {
		const struct evolve_side *b = &v->sides[i];
		struct connector_alter alter = {.table = b->was->table};
		const struct connector_column *other = evolve_column(b, field);
		if (i == from || !other || other->type != c->type ||
		    fit_of_side(v, field, from, i) >=
			    fit_of_side(v, field, i, from))
			continue;
		const struct evolve_new_column wanted = {.column = c,
							 .from = from};
		int rc = evolve_type_for(v, &wanted, i, &alter.native, e);
		if (rc)
			return rc;
		if (is_wide_enough(v, field, i, alter.native))
			continue;
		/* The labels of a named enum type are not the column's. */
		if (c->type == VALUE_ENUM && !strchr(alter.native, '('))
			continue;
		alter.column = other->name;
		evolve_add_ddl(v, i, &alter);
	}
	return 0;
}

bool evolve_is_retyped(const struct evolve_side *s, size_t field)
{
	const struct connector_column *c = evolve_column(s, field);

	return c && !s->was->origin && field < s->was->n_declared &&
	       !s->connector->traits.gives_what_fits &&
	       strcmp(s->was->declared[field]->native, declared_type(c)) != 0;
}

static bool may_be_wider(const struct evolve *v, const struct evolve_side *s,
			 size_t field)
{
	const struct connector_column *c = evolve_column(s, field);

	if (v->is_types_only)
		return evolve_is_retyped(s, field);
	return c && v->ask->column && strcmp(v->ask->column, c->name) == 0;
}

static int widen_all(struct evolve *v, struct err *e)
{
	for (size_t i = 0; i < v->n_sides; i++) {
		const struct evolve_side *s = &v->sides[i];
		for (size_t j = 0; j < v->was->n_fields; j++) {
			const Synod__Definition__Field *f = v->was->fields[j];
			const struct connector_column *c = evolve_column(s, j);
			if (!s->was->is_source || !c ||
			    !may_be_wider(v, s, j) ||
			    c->type != (enum value_type)f->type ||
			    s->connector->refuses(c, (enum value_type)f->type,
						  f->native))
				continue;
			int rc = evolve_widen(v, j, i, e);
			if (rc)
				return rc;
		}
	}
	return 0;
}

/* -- planning and running -------------------------------------------------- */
int evolve_ddl(struct evolve *v, struct err *e)
{
	/* If the file lists the fields, new columns are not replicated. */
	if (!v->is_types_only && define_takes_unlisted(v->text_table))
		for (size_t i = 0; i < v->n_new_columns; i++) {
			if (define_excludes_column(
				    v->text_table,
				    v->new_columns[i].column->name))
				continue;
			int rc = add_column(v, &v->new_columns[i], e);
			if (rc)
				return rc;
		}
	const int rc = widen_all(v, e);

	return rc ? rc : evolve_check_shadow(v, e);
}

int evolve_check_shadow(const struct evolve *v, struct err *e)
{
	if (v->out->n_ddl == 0 || !sync_is_shadow(v->sync))
		return 0;
	return err_set(
		e, ERR_SCHEMA,
		"shadow mode does not alter %.63s; "
		"make the change there yourself (%.200s) and approve it, or reject it",
		v->out->ddl[0].connection, v->out->ddl[0].text);
}

int evolve_alter(struct evolve *v, struct err *e)
{
	for (size_t i = 0; i < v->out->n_ddl; i++) {
		const struct evolve_ddl *d = &v->out->ddl[i];
		const struct evolve_side *s = &v->sides[d->side];
		if (writer_run(s->connector, &s->target,
			       &(struct ddl_change){.column = d->alter}, e))
			return err_wrap(e, s->connection->name);
	}
	return 0;
}
