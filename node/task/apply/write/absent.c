/* Rows that have no value for a column of the target, because their source
 * lacked it. Normally the column is left alone, or gets its default. But a
 * migration may drop the default with which it added a NOT NULL column. */
#include <ctype.h>
#include <string.h>

#include "cluster/core/ledger/backfill/backfill.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/write/internal.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* Is a column absent from the whole row? Unless `error` is NULL, only one that
 * it names counts. */
static bool lacks_column(const struct apply_row *row, const char *error)
{
	if (row->change.op != CHANGE_PUT && row->change.op != CHANGE_READ)
		return false;
	for (size_t i = 0; i < row->table->side->n_waiting; i++)
		if (!error || strstr(error, row->table->side->waiting[i]))
			return true;
	for (size_t i = 0; i < row->table->table->n_fields; i++)
		if (apply_row_lacks(row, i) &&
		    (!error || strstr(error, row->table->side->columns[i])))
			return true;
	return false;
}

/* Does the error mention the column, as "name", 'name' or table.name? */
static bool names_column(const char *error, const char *column)
{
	const size_t len = strlen(column);

	for (const char *at = error; len && (at = strstr(at, column)); at++)
		if (at > error && strchr("\"'.", at[-1]) && at[len] != '_' &&
		    !isalnum((uint8_t)at[len]))
			return true;
	return false;
}

static uint64_t column_id(const struct apply_row *row, size_t field)
{
	return (uint64_t)row->change.table_id << 32U | field;
}

static bool lacks_required(const struct remedies *known,
			   const struct apply_row *row)
{
	for (size_t i = 0; i < known->n_required; i++) {
		const size_t field = (uint32_t)known->required[i];

		if (known->required[i] == column_id(row, field) &&
		    field < row->table->table->n_fields &&
		    apply_row_lacks(row, field))
			return true;
	}
	return false;
}

static bool is_upsert(const struct apply_row *row)
{
	return !keyless_is(row->table->table) &&
	       (row->change.op == CHANGE_PUT ||
		(row->change.op == CHANGE_READ && row->is_authority));
}

/* Records a required column that the error names. Returns true if it is new. */
static bool learn_required(struct remedies *known, const struct apply_row *row,
			   const char *error)
{
	const Synod__Definition__Side *side = row->table->side;

	if (!is_upsert(row) || known->n_required == REMEDY_REQUIRED_MAX ||
	    lacks_required(known, row))
		return false;
	for (uint32_t i = 0; i < row->table->table->n_fields; i++)
		if (apply_row_lacks(row, i) &&
		    names_column(error, side->columns[i]) &&
		    backfill_initial(side, i).state != VALUE_SET) {
			known->required[known->n_required++] =
				column_id(row, i);
			return true;
		}
	return false;
}

static bool is_new_row(const struct apply *a, const struct apply_row *row)
{
	for (size_t i = 0; i < write_remedies(a)->n_missing; i++)
		if (write_remedies(a)->missing[i] == apply_row_digest(row))
			return true;
	if (is_upsert(row) && lacks_required(write_remedies(a), row))
		return false;
	if (row->change.op == CHANGE_READ)
		return row->kind == TXN_LOAD || !row->is_authority;
	return keyless_is(row->table->table) ||
	       ((row->is_insert || row->change.is_insert) &&
		!row->change.is_key_changed);
}

void absent_avoid(struct apply *a, size_t n)
{
	for (size_t i = 0; write_remedies(a)->avoids_absent && i < n; i++) {
		struct apply_row *row = &a->sent[i];

		if (!lacks_column(row, NULL))
			continue;
		if (is_new_row(a, row))
			apply_row_fill_initial(a, row, row->table->side, 0);
		else
			row->change.op = CHANGE_PATCH;
	}
}

/* Returns true if the next attempt will write the row in another way. */
static bool learn_from(struct apply *a, const struct apply_reject *r)
{
	const struct apply_row *sent = &a->sent[r->row];
	struct remedies *known = write_remedies(a);

	if (r->verdict != APPLY_REFUSED)
		return false;
	if (learn_required(known, sent, r->text)) {
		known->avoids_absent = true;
		return true;
	}
	if (!known->avoids_absent) {
		known->avoids_absent = lacks_column(sent, r->text);
		return known->avoids_absent;
	}
	if (sent->change.op != CHANGE_PATCH ||
	    known->n_missing == REMEDY_MISSING_MAX ||
	    !lacks_column(&a->group.rows[a->sent_row[r->row]], NULL) ||
	    !strstr(r->text, "the row to update does not exist"))
		return false;
	known->missing[known->n_missing++] = apply_row_digest(sent);
	return true;
}

bool absent_retry(struct apply *a, const struct apply_rejects *rejects)
{
	bool is_retried = false;

	if (a->spec->level < LEVEL_COMPLETE_LOG || a->large.is_refused ||
	    !a->spec->connector->apply.references.list_foreign_keys)
		return false;
	for (size_t i = 0; i < rejects->n; i++)
		is_retried |= learn_from(a, &rejects->list[i]);
	if (is_retried)
		large_retry_piece(a, rejects);
	return is_retried;
}
