/* Applies the quality rules and then the expressions to the rows that are about
 * to be written. A row that fails either counts as rejected by the target. */
#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/common/value/native_type.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/target/internal.h"
#include "proto/definition.pb-c.h"

static void reject_row(struct apply_rejects *rejects, size_t row,
		       const struct err *e)
{
	rejects->list = mem_grow(rejects->list,
				 (rejects->n + 1) * sizeof *rejects->list);
	struct apply_reject *r = &rejects->list[rejects->n++];

	*r = (struct apply_reject){
		.row = row, .verdict = APPLY_REFUSED, .code = e->code};
	snprintf(r->text, sizeof r->text, "%s", e->text);
}

/* Adds the table and the key to the error, so that an operator can find the
 * row. */
static int name_row(const struct apply_row *row, struct err *e)
{
	char key[APPLY_KEY_TEXT];
	struct err why = *e;

	return err_set(e, ERR_DATA, "table %.100s, row %s: %.250s",
		       row->table->table->name,
		       apply_key_text(row, row->change.key, key), why.text);
}

static struct convert_row row_of(struct apply *a, const struct apply_row *row)
{
	return (struct convert_row){.table_id = row->change.table_id,
				    .values = row->values,
				    .n = row->change.n_values,
				    .arena = &a->group.arena};
}

static void count_failed(void *ctx, const Synod__Definition__Quality *rule)
{
	const struct apply *a = ctx;

	a->ports->count(a->ports->ctx,
			&(struct task_count){.kind = TASK_COUNT_FAILED,
					     .n = 1,
					     .rule = rule});
}

/* A replay alone would fail the same rule again. */
static void reject_by_rule(struct apply_rejects *rejects, size_t row,
			   const struct err *why)
{
	struct err full, e = *why;

	if (!advice_has_step(why->text)) {
		err_set(&full, why->code,
			"%.400s; correct the row in the source, or change the rule and replay",
			why->text);
		advice_copy(e.text, TASK_TEXT_MAX, full.text);
	}
	reject_row(rejects, row, &e);
}

bool transform_has_rules(const struct apply *a)
{
	return a->target->quality != NULL;
}

int transform_check_rules(struct apply *a, size_t n,
			  struct apply_rejects *rejects, struct err *e)
{
	for (size_t i = 0; i < n; i++)
		if (apply_row_check_size(a, &a->sent[i], e))
			reject_row(rejects, i, e);
	if (rejects->n)
		return ERR_DATA;
	if (a->target->quality)
		quality_hear(a->target->quality, count_failed, a);
	for (size_t i = 0; a->target->quality && i < n; i++) {
		struct apply_row *row = &a->sent[i];
		const struct convert_row from = row_of(a, row);
		enum quality_verdict verdict =
			quality_ask(a->target->quality, &from, &row->values, e);

		if (verdict == QUALITY_LETTER)
			reject_by_rule(rejects, i, e);
		if (verdict != QUALITY_STOP)
			continue;
		apply_rejects_clear(rejects);
		return name_row(row, e);
	}
	return rejects->n ? ERR_DATA : 0;
}

/*
 * A text that is not valid UTF-8 may only be written to the kind of database
 * that it came from.
 */
static int check_texts(const struct apply *a, const struct apply_row *row,
		       struct err *e)
{
	const Synod__Definition__Table *t = apply_row_version(row)->table;

	if (row->change.op != CHANGE_PUT && row->change.op != CHANGE_PATCH &&
	    row->change.op != CHANGE_READ)
		return 0;
	for (size_t i = 0; i < row->change.n_values && i < t->n_fields; i++) {
		const struct value *v = &row->values[i];
		if (v->state == VALUE_RAW && !t->fields[i]->is_retired &&
		    raw_value_of(v).kind != a->spec->connector->kind &&
		    raw_value_is_bad_text(v))
			return err_set(
				e, ERR_DATA,
				"column %.200s: " RAW_VALUE_BAD_TEXT,
				apply_row_version(row)->side->columns[i]);
	}
	return 0;
}

int transform_rows(struct apply *a, size_t n, struct apply_rejects *rejects,
		   struct err *e)
{
	for (size_t i = 0; i < n; i++) {
		struct apply_row *row = &a->sent[i];
		struct convert_row from = row_of(a, row);
		struct convert *convert = version_convert(a, row);

		if ((convert && convert_values(convert, CONVERT_TO_SIDE, &from,
					       &row->values, e)) ||
		    check_texts(a, row, e))
			reject_row(rejects, i, e);
		if (!convert)
			continue;
		/*
		 * An expression may mask a column, so convert the old values
		 * too.
		 */
		from.values = row->old;
		from.n = (uint32_t)row->table->table->n_fields;
		row->old = convert_old(convert, &from);
		convert_before(convert, &row->change, from.arena);
	}
	return rejects->n ? ERR_DATA : 0;
}

void transform_rejects(struct apply *a, struct apply_rejects *rejects)
{
	for (size_t i = 0; i < rejects->n; i++) {
		struct apply_reject *r = &rejects->list[i];
		struct err e = {0};

		if (convert_change(a->convert, &r->existing, &e) == 0)
			continue;
		value_buf_free(&r->existing);
		r->verdict = APPLY_REFUSED;
		r->code = e.code;
		snprintf(r->text, sizeof r->text,
			 "the existing row in the target: %.400s", e.text);
	}
}
