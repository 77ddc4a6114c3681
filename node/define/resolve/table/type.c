/* Chooses a field's logical type: the first of its columns' types that every
 * side can store and return unchanged. Portable types are preferred to native
 * ones. Each direction of replication is then checked against the type
 * contract. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "connectors/interface/connector.h"
#include "node/define/common/lend.h"
#include "node/define/resolve/internal.h"

static const char *native_of(const struct connector_column *c)
{
	return c->native ? c->native : "";
}

/* Returns the index of a column that rejects the candidate's type, or f->n. */
static size_t find_refusal(const struct compile_field *f,
			   const struct connector_column *candidate,
			   const char **reason)
{
	for (size_t i = 0; i < f->n; i++) {
		const struct compile_column *k = &f->columns[i];
		*reason = k->connector->refuses(k->column, candidate->type,
						candidate->native);
		if (*reason)
			return i;
	}
	return f->n;
}

/* Sets the field's type. It is marked lossy only if a value can be altered. */
static void take_type(const struct compile_field *f,
		      const struct connector_column *c, bool has_notes,
		      Synod__Definition__Field *out)
{
	bool has_name = c->type == VALUE_NATIVE || c->type == VALUE_ENUM;
	out->type = (uint32_t)c->type;
	out->native = lend(has_name ? native_of(c) : "");
	out->is_lossy = f->is_lossy && has_notes;
}

/* Formats a note such as "TYPE on 'crm' cannot store TYPE from 'shop': why". */
static const char *explain_answer(struct arena *arena,
				  const struct compile_column *from,
				  const struct compile_column *at,
				  const struct contract_answer *answer)
{
	char text[1024];
	bool is_some = answer->verdict == CONTRACT_CONDITION;

	snprintf(text, sizeof text,
		 "%.80s on '%.60s' %s %.80s from '%.60s': %.250s",
		 native_of(at->column), at->connection,
		 is_some ? "cannot store all values of" : "cannot store",
		 native_of(from->column), from->connection, answer->reason);
	return arena_strdup(arena, text);
}

static void add_note(struct compile_types *out, bool is_fatal, size_t into,
		     const char *text, const char *reason)
{
	out->notes[out->n_notes++] =
		(struct compile_note){is_fatal, into, text, reason};
	out->n_fatal += is_fatal;
}

/* Adds a note if side `into` cannot store all values of side `from`. */
static void judge_pair(const struct compile_field *f, size_t from, size_t into,
		       const struct connector_column *c,
		       struct compile_types *out)
{
	const struct compile_column *a = &f->columns[from];
	const struct compile_column *b = &f->columns[into];
	const struct contract_pair pair = {
		.from = {a->connector->kind, a->column},
		.into = {b->connector->kind, b->column},
		.type = c->type,
		.native = native_of(c),
		.is_key = f->is_key};
	struct contract_answer answer;

	if (!a->connector->kind || !b->connector->kind)
		return;
	contract_judge(&pair, &answer);
	if (answer.verdict == CONTRACT_LOSSLESS || answer.is_rare)
		return;
	bool is_fatal = answer.verdict == CONTRACT_REFUSED ||
			(answer.verdict == CONTRACT_LOSSY && !f->is_lossy);
	add_note(out, is_fatal, into, explain_answer(f->arena, a, b, &answer),
		 arena_strdup(f->arena, answer.reason));
}

/* Checks each direction in which the field is replicated. */
static void judge_all(const struct compile_field *f,
		      const struct connector_column *c,
		      struct compile_types *out)
{
	size_t n_from = f->is_two_way ? f->n : 1;

	*out = (struct compile_types){
		.notes = arena_alloc(f->arena, (n_from * f->n + 1) *
						       sizeof(out->notes[0]))};
	for (size_t from = 0; from < n_from; from++)
		for (size_t into = 0; into < f->n; into++)
			if (into != from)
				judge_pair(f, from, into, c, out);
}

static void note_refusal(const struct compile_field *f, size_t candidate,
			 size_t at, const char *reason,
			 struct compile_types *out)
{
	const struct compile_column *k = &f->columns[at];
	struct contract_answer answer = {.verdict = CONTRACT_REFUSED};

	snprintf(answer.reason, sizeof answer.reason, "%s", reason);
	*out = (struct compile_types){
		.notes = arena_alloc(f->arena, sizeof(out->notes[0]))};
	add_note(out, true, at,
		 explain_answer(f->arena, &f->columns[candidate], k, &answer),
		 reason);
}

static bool is_in_force(const struct compile_field *f,
			const struct connector_column *c)
{
	return f->was && (enum value_type)f->was->type == c->type &&
	       (c->type != VALUE_NATIVE ||
		strcmp(f->was->native, native_of(c)) == 0);
}

/*
 * Types are tried in this order: the active type, portable types, and native
 * types.
 */
enum turn { TURN_IN_FORCE, TURN_SHARED, TURN_NATIVE, TURN__N };

static bool is_turn(const struct compile_field *f,
		    const struct connector_column *c, enum turn turn)
{
	if (turn == TURN_IN_FORCE)
		return is_in_force(f, c);
	return (c->type == VALUE_NATIVE) == (turn == TURN_NATIVE);
}

static bool choose_type(const struct compile_field *f,
			Synod__Definition__Field *field,
			struct compile_types *out)
{
	bool is_judged = false;
	struct compile_types first = {0};

	for (enum turn turn = 0; turn < TURN__N; turn++) {
		for (size_t i = 0; i < f->n; i++) {
			const struct connector_column *c = f->columns[i].column;
			const char *reason = NULL;
			struct compile_types tried = {0};
			if (!is_turn(f, c, turn))
				continue;
			size_t at = find_refusal(f, c, &reason);
			if (at < f->n)
				note_refusal(f, i, at, reason, &tried);
			else
				judge_all(f, c, &tried);
			if (tried.n_fatal == 0) {
				take_type(f, c, tried.n_notes > 0, field);
				*out = tried;
				return true;
			}
			/* Report the candidate that came closest to fitting. */
			if (first.n_notes == 0 || (at == f->n && !is_judged))
				first = tried;
			is_judged |= at == f->n;
		}
	}
	*out = first;
	return false;
}

static void add_advice(const struct compile_field *f, struct compile_types *out)
{
	const char *last = NULL;
	size_t into = f->n;

	for (size_t i = 0; i < out->n_notes; i++) {
		struct compile_note *note = &out->notes[i];
		char text[1536];
		if (!last || note->into != into)
			last = resolve_type_advice(f, note->into, out);
		into = note->into;
		snprintf(text, sizeof text, "%s%s", note->text, last);
		note->text = arena_strdup(f->arena, text);
	}
}

bool resolve_field_type(const struct compile_field *f,
			Synod__Definition__Field *field,
			struct compile_types *out)
{
	bool is_found = choose_type(f, field, out);

	if (!f->is_trial)
		add_advice(f, out);
	return is_found;
}
