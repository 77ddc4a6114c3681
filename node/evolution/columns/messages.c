/* Describes a table's column changes for operators. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/table/reshape.h"
#include "node/define/common/plan_line.h"
#include "node/evolution/columns/columns.h"
#include "proto/codec.h"
#include "proto/lookup.h"
#include "proto/withheld.h"

const char *reshaping_former_owner(const Synod__Definition__Side *s,
				   const Synod__Definition__Column *c)
{
	for (size_t i = 0; !c->field && i < s->n_altered; i++)
		if (s->altered[i]->field &&
		    reshape_was_called(s->altered[i], c->name))
			return s->altered[i]->name;
	return NULL;
}

/* Describes a pending change, and returns its mark (see evolve_line). */
static char describe_pending(const Synod__Definition__Side *s,
			     const Synod__Definition__Column *c,
			     char text[RESHAPING_TEXT_MAX])
{
	const char *what = "was dropped", *detail = "";

	if (c->state == COLUMN_STATE(EXPECTED)) {
		what = "could not be added";
	} else if (c->state == COLUMN_STATE(NARROW) &&
		   c->pending == COLUMN_PENDING(RETYPE)) {
		what = "could not be widened";
	} else if (c->pending == COLUMN_PENDING(ADD) &&
		   reshaping_former_owner(s, c)) {
		what = "is not replicated; "
		       "in the definition, its name still means column ";
		detail = reshaping_former_owner(s, c);
	} else if (c->pending == COLUMN_PENDING(ADD)) {
		(void)snprintf(text, RESHAPING_TEXT_MAX,
			       "%.100s has a new column %.60s %.60s%s%s%.80s",
			       s->table, c->name, c->native,
			       c->is_nullable ? "" : " not null",
			       c->preset[0] ? " default " : "", c->preset);
		return '+';
	} else if (c->pending == COLUMN_PENDING(RENAME)) {
		what = "was renamed from ";
		detail = c->n_formers ? c->formers[c->n_formers - 1] : "?";
	} else if (c->pending == COLUMN_PENDING(RETYPE)) {
		what = "now has type ";
		detail = c->native;
	} else if (c->pending == COLUMN_PENDING(ADD_OR_RENAME)) {
		what = s->is_source ? "is new or was renamed"
				    : "was dropped or renamed";
		detail = ", and the database cannot tell which";
	}
	(void)snprintf(text, RESHAPING_TEXT_MAX,
		       "column %.60s of %.100s %s%.100s", c->name, s->table,
		       what, detail);
	return c->pending == COLUMN_PENDING(DROP) ? '-' : '~';
}

static bool was_pending(const Synod__Definition__Side *was,
			const Synod__Definition__Column *c)
{
	for (size_t i = 0; was && i < was->n_altered; i++)
		if (was->altered[i]->pending == c->pending &&
		    ((c->field && was->altered[i]->field == c->field) ||
		     strcmp(was->altered[i]->name, c->name) == 0))
			return true;
	return false;
}

bool reshaping_find_pending(const Synod__Definition__Table *t,
			    const Synod__Definition__Table *was,
			    struct reshaping_pending *out)
{
	const Synod__Definition__Column *found = NULL;

	if (t && withheld_column(t) && !withheld_column(was)) {
		out->connection_id = t->sides[0]->connection_id;
		out->column = withheld_column(t);
		(void)snprintf(out->text, sizeof out->text,
			       "column %.60s of %.100s %s", out->column,
			       t->name, withheld_cause(t));
		return true;
	}
	for (size_t i = 0; t && i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];

		for (size_t j = 0; j < s->n_altered; j++) {
			if (!s->altered[j]->pending ||
			    was_pending(lookup_side(was, s->connection_id),
					s->altered[j]))
				continue;
			/*
			 * Prefer an open question to the drop that it concerns.
			 */
			if (found && s->altered[j]->pending !=
					     COLUMN_PENDING(ADD_OR_RENAME))
				continue;
			found = s->altered[j];
			describe_pending(s, found, out->text);
			out->connection_id = s->connection_id;
			out->column = found->name;
		}
	}
	return found != NULL;
}

void reshaping_list_pending(struct reshaping *r)
{
	struct evolution *out = r->v->out;
	char text[RESHAPING_TEXT_MAX];

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];

		out->lines = arena_widen(r->arena, out->lines, out->n_lines,
					 s->n_altered + 1, sizeof *out->lines);
		for (size_t j = 0; j < s->n_altered; j++) {
			if (!s->altered[j]->pending)
				continue;
			struct evolve_line *line = &out->lines[out->n_lines++];

			line->mark = describe_pending(s, s->altered[j], text);
			line->connection = r->v->sides[i].connection->name;
			line->text = arena_strdup(r->arena, text);
		}
	}
}

/* -- the message of the revision ------------------------------------------- */
static void put_added(const struct reshaping *r, size_t field,
		      struct plan_text *l)
{
	const Synod__Definition__Column *record = NULL;

	for (size_t i = 0; i < r->t->n_sides; i++) {
		const Synod__Definition__Side *s = r->t->sides[i];

		if (lookup_altered(s, field) &&
		    (!record || s->connection_id == r->v->ask->shape_at))
			record = lookup_altered(s, field);
	}
	line_put_item(l, "+ %.60s %.60s", r->t->fields[field]->name,
		      record ? record->native : "");
}

static void put_field_change(const struct reshaping *r, size_t field,
			     struct plan_text *l)
{
	const Synod__Definition__Field *was = r->v->was->fields[field];

	if (r->t->fields[field]->is_retired) {
		if (!was->is_retired && !lookup_field(r->t, was->name))
			line_put_item(l, "- %.60s", was->name);
		return;
	}
	for (size_t i = 0; i < r->t->n_sides; i++) {
		const char *a = r->v->was->sides[i]->columns[field];
		const char *b = r->t->sides[i]->columns[field];
		const char *side = r->v->sides[i].connection->name;

		if (r->is_derived[i] || strcmp(a, b) == 0)
			continue;
		r->v->out->is_renamed |= a[0] && b[0];
		if (a[0] && b[0])
			line_put_item(l, "%.60s is renamed to %.60s on %s", a,
				      b, side);
		else
			line_put_item(l, "%c %.60s on %s", b[0] ? '+' : '-',
				      b[0] ? b : a, side);
	}
}

static void put_unsynced(const struct reshaping *r, size_t side,
			 struct plan_text *l)
{
	const Synod__Definition__Side *s = r->t->sides[side];

	for (size_t i = 0; i < s->n_altered; i++) {
		const Synod__Definition__Column *c = s->altered[i];
		const Synod__Definition__Column *was =
			reshape_find_ignored(r->v->was->sides[side], c->name);
		bool waits = false;

		for (size_t j = 0; j < s->n_waiting; j++)
			waits |= strcmp(s->waiting[j], c->name) == 0;
		if (!c->field && (!was || was->state != c->state))
			line_put_item(l, "%.60s is not synced%s", c->name,
				      waits ? " until another side has it"
					    : "");
	}
}

static bool has_initial_values(const struct reshaping *r)
{
	for (size_t i = r->v->was->n_fields; i < r->t->n_fields; i++) {
		const Synod__Definition__Column *c =
			lookup_altered(r->t->sides[0], i);
		struct value v;

		if (!c)
			continue;
		struct value_reader in = value_reader(codec_bytes(c->initial));

		if (!c->initial.len || !value_read(&in, &v) ||
		    v.state != VALUE_NULL)
			return true;
	}
	return false;
}

void reshaping_write_message(struct reshaping *r)
{
	const Synod__Definition__Side *rowless = lookup_rowless(r->t);
	const Synod__Definition__Table *was = r->v->was;
	struct plan_text l = {0};

	for (size_t i = was->n_fields; i < r->t->n_fields; i++)
		put_added(r, i, &l);
	for (size_t i = 0; i < was->n_fields; i++)
		put_field_change(r, i, &l);
	for (size_t i = 0; i < r->t->n_sides && !r->obstacle.code; i++)
		put_unsynced(r, i, &l);
	if (r->obstacle.code)
		line_put_item(&l, "not synced: %.250s", r->obstacle.text);
	if (l.len == 0)
		line_put(&l, "updated to its current schema");
	if (rowless && has_initial_values(r))
		line_put(
			&l,
			"; values that the ALTER TABLE set in existing rows are not sent to %.63s",
			lookup_connection_name(r->v->env->current,
					       rowless->connection_id));
	(void)snprintf(r->v->out->message, sizeof r->v->out->message,
		       "%.300s: %.700s", was->name, l.text);
}
