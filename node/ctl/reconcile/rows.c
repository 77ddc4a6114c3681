/* Differing rows as lines of the output. */
#include <inttypes.h>
#include <string.h>

#include "base/phrase.h"
#include "node/ctl/reconcile/reconcile.h"

#define LINE_COLUMNS                                                        \
	{"table", "TABLE", COLUMN_TEXT, 0}, {"key", "KEY", COLUMN_TEXT, 0}, \
		{"kind", "KIND", COLUMN_TEXT, 0},                           \
		{"field", "FIELD", COLUMN_TEXT, COLUMN_IS_SPARSE},          \
		{"side", "SIDE", COLUMN_TEXT, 0},                           \
		{"value", "VALUE", COLUMN_TEXT, COLUMN_IS_SPARSE},          \
		{"other_side", "OTHER-SIDE", COLUMN_TEXT, 0},               \
	{                                                                   \
		"other_value", "OTHER-VALUE", COLUMN_TEXT, COLUMN_IS_SPARSE \
	}

enum { N_LINE_COLUMNS = 8 };

static const struct column shadow_columns[] = {
	LINE_COLUMNS,
	{"since", "SINCE", COLUMN_TIME, 0},
	{"note", "NOTE", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"sync", "SYNC", COLUMN_TEXT, COLUMN_IS_WIDE},
};
SHAPE(shadow_difference, shadow_columns);

static const struct column columns[] = {
	LINE_COLUMNS,
	{"note", "NOTE", COLUMN_TEXT, COLUMN_IS_SPARSE | COLUMN_IS_LONG},
	{"sync", "SYNC", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"first_seen", "FIRST-SEEN", COLUMN_TIME, COLUMN_IS_WIDE},
	{"dead_letter", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
	{"conflict", NULL, COLUMN_NUMBER, COLUMN_IS_HIDDEN},
};
SHAPE(difference, columns);

void reconcile_begin_rows(struct output *o)
{
	output_begin(o, columns, N_OF(columns));
}

void reconcile_begin_shadow_rows(struct output *o)
{
	output_begin(o, shadow_columns, N_OF(shadow_columns));
}

/* A line compares two sides: in one field, or in whether they have the row. */
struct row_line {
	const struct reconcile_row *row;
	const char *key, *note, *field;
	const char *side, *value, *other_side, *other_value;
	int64_t since_us;
};

/* Without a key, a row's dead letter is found only by reading the row. */
static uint64_t letter_of(const struct reconcile_row *row)
{
	return row->current ? row->current->letter : row->recorded->letter;
}

static void put_line(struct output *o, const struct row_line *l)
{
	const Synod__Admin__Difference *d = l->row->recorded;
	struct cell cells[] = {
		cell_text(l->row->table),    cell_filled(l->key),
		cell_text(d->kind),          cell_text(l->field),
		cell_text(l->side),          cell_text(l->value),
		cell_text(l->other_side),    cell_text(l->other_value),
		cell_filled(l->note),        cell_filled(l->row->sync),
		cell_time(d->first_seen_us), cell_some(letter_of(l->row)),
		cell_some(d->conflict),
	};

	_Static_assert(N_OF(cells) == N_OF(columns), "one cell a column");
	if (o->columns == shadow_columns) {
		cells[N_LINE_COLUMNS] = cell_time(l->since_us);
		cells[N_LINE_COLUMNS + 1] = cell_filled(l->note);
		cells[N_LINE_COLUMNS + 2] = cell_filled(l->row->sync);
	}
	output_row(o, cells);
}

/* Masked and shortened values can look alike although they differ. */
static void put_field(struct output *o, struct row_line l,
		      const Synod__Admin__DifferenceField *f)
{
	const size_t n =
		f->n_values < f->n_connections ? f->n_values : f->n_connections;
	bool looks_alike = true;

	for (size_t i = 1; i < n; i++)
		looks_alike &= strcmp(f->values[i], f->values[0]) == 0;
	l.field = f->name;
	l.since_us = f->since_us;
	for (size_t i = 1; i < n; i++) {
		if (!looks_alike && strcmp(f->values[i], f->values[0]) == 0)
			continue;
		l.side = f->connections[0];
		l.value = f->values[0];
		l.other_side = f->connections[i];
		l.other_value = f->values[i];
		put_line(o, &l);
	}
}

static void put_absences(struct output *o, struct row_line l)
{
	const Synod__Admin__Difference *d = l.row->recorded;

	l.side = d->n_having ? d->having[0] : NULL;
	l.since_us = d->since_us;
	l.value = "(present)";
	l.other_value = "(absent)";
	for (size_t i = 0; i < d->n_lacking; i++) {
		l.other_side = d->lacking[i];
		put_line(o, &l);
	}
}

/* Without a key, the count of each side already shows which one lacks the row.
 */
static bool has_counts(const Synod__Admin__Difference *d)
{
	return d && d->n_fields && strcmp(d->fields[0]->name, "(rows)") == 0;
}

void reconcile_put_row(struct output *o, const struct reconcile_row *row)
{
	const Synod__Admin__Difference *d = row->recorded, *now = row->current;
	const size_t n_before = o->n_rows;
	char note[PARITY_REASON_MAX] = "";
	struct row_line l = {
		.row = row, .key = now ? now->key : d->key, .note = note};

	if (letter_of(row))
		phrase_add(note, sizeof note, "dead letter %" PRIu64,
			   letter_of(row));
	if (d->conflict)
		phrase_add(note, sizeof note, "%sopen conflict %" PRIu64,
			   note[0] ? "; " : "", d->conflict);
	if (row->note)
		phrase_add(note, sizeof note, "%s%s", note[0] ? "; " : "",
			   row->note);
	if (!has_counts(now))
		put_absences(o, l);
	for (size_t i = 0; now && i < now->n_fields; i++)
		put_field(o, l, now->fields[i]);
	if (o->n_rows > n_before)
		return;
	l.side = d->n_having ? d->having[0] : NULL;
	l.other_side = d->n_differing ? d->differing[0] : NULL;
	put_line(o, &l);
}
