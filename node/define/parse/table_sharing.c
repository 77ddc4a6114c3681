/* Decides which syncs may use the same table of a connection. Any number may
 * read it. Several may write it if all are bidirectional, or if constants
 * distinguish their rows. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "connectors/common/constraint/slice.h"
#include "node/define/parse/parse.h"
#include "proto/limits.h"

struct declared_table_use use_of_text(const struct define_sync *s,
				      const struct define_table *t, size_t side,
				      struct arena *arena)
{
	const char *connection = s->members[side].text;
	struct declared_table_use u = {
		.connection = connection,
		.table = define_table_name(t, connection, NULL),
		.sync = s->name,
		.is_source = s->is_two_way || side == 0,
		.is_target = s->is_two_way || side > 0};
	struct use_constant list[LIMIT_CONSTANTS];
	struct define_constant c = {0};

	while (u.n_constants < LIMIT_CONSTANTS &&
	       define_next_constant(s, t, side, &c))
		list[u.n_constants++] =
			(struct use_constant){c.column, c.value->text, true};
	if (u.n_constants)
		u.constants =
			arena_copy(arena, list, u.n_constants * sizeof *list);
	return u;
}

void use_take_constants(struct declared_table_use *u,
			const Synod__Definition__Side *side,
			struct arena *arena)
{
	struct use_constant *list =
		arena_alloc(arena, (side->n_constants + 1) * sizeof *list);

	for (size_t i = 0; i < side->n_constants; i++) {
		const Synod__Definition__Constant *c = side->constants[i];

		list[i] = (struct use_constant){c->column, slice_text(c, arena),
						c->is_key};
	}
	u->constants = list;
	u->n_constants = side->n_constants;
}

/* -- constants that distinguish rows --------------------------------------- */

/*
 * Returns the next character in lowercase and without a Latin-1 accent, or 0 if
 * only blanks remain.
 */
static int next_plain(const char **at)
{
	static const char plain[] = "aaaaaaaceeeeiiiidnooooo*ouuuuyps"
				    "aaaaaaaceeeeiiiidnooooo/ouuuuypy";
	const unsigned char *c = (const unsigned char *)*at;

	if (!c[strspn(*at, " ")])
		return 0;
	bool is_latin = c[0] == 0xc3 && (c[1] & 0xc0) == 0x80;
	*at += is_latin ? 2 : 1;
	return is_latin      ? plain[c[1] & 0x3f]
	       : c[0] < 0x80 ? tolower(c[0])
			     : c[0];
}

/*
 * Are the texts equal except for case, accents and trailing blanks? Most
 * collations treat them as equal, and a column may get such a collation later.
 */
static bool are_alike(const char *a, const char *b)
{
	int c;

	do {
		c = next_plain(&a);
		if (c != next_plain(&b))
			return false;
	} while (c);
	return true;
}

/*
 * Returns a constant whose value differs between the two uses, preferably one
 * in the key, or NULL.
 */
static const struct use_constant *find_apart(const struct declared_table_use *a,
					     const struct declared_table_use *b)
{
	const struct use_constant *found = NULL;

	for (size_t i = 0; i < a->n_constants * b->n_constants; i++) {
		const struct use_constant *x =
			&a->constants[i % a->n_constants];
		const struct use_constant *y =
			&b->constants[i / a->n_constants];

		if (strcasecmp(x->column, y->column) != 0 ||
		    are_alike(x->text, y->text))
			continue;
		if (x->is_key && y->is_key)
			return x;
		found = x->is_key ? y : x;
	}
	return found;
}

/* -- advice ---------------------------------------------------------------- */

static void advise_targets(const struct declared_table_use *a,
			   const struct declared_table_use *b, char *out,
			   size_t cap)
{
	const struct use_constant *c = find_apart(a, b);

	if (c)
		snprintf(out, cap,
			 "rows from both could have the same key; "
			 "add '%.64s' to the target's primary key, "
			 "or to a unique key together with the source's key",
			 c->column);
	else if (a->n_constants && b->n_constants)
		snprintf(
			out, cap,
			"give each a different constant in one column; "
			"the values must differ by more than case and accents");
	else
		snprintf(out, cap,
			 "distinguish their rows by a key column, with { "
			 "%.64s: COLUMN, value: ... } in the fields of each",
			 a->connection);
}

static void advise_sharing(const struct declared_table_use *a,
			   const struct declared_table_use *b, char *out,
			   size_t cap)
{
	if (strcmp(a->sync, b->sync) == 0)
		snprintf(
			out, cap,
			"to replicate it in another form, use a separate sync");
	else if (!a->is_source && !b->is_source)
		advise_targets(a, b, out, cap);
	else
		snprintf(
			out, cap,
			"a replica cannot also be written by a bidirectional sync; "
			"list all of its sides in one 'between'");
}

bool use_may_share(const struct declared_table_use *a,
		   const struct declared_table_use *b)
{
	const struct use_constant *c = find_apart(a, b);

	if (strcmp(a->sync, b->sync) == 0)
		return false;
	return !a->is_target || !b->is_target ||
	       (a->is_source && b->is_source) || (c && c->is_key);
}

bool use_check(struct config_problems *problems,
	       const struct declared_table_use *first, unsigned line,
	       const struct declared_table_use *second,
	       struct config_place place)
{
	char way[320], where[32] = "";

	if (use_may_share(first, second))
		return true;
	advise_sharing(first, second, way, sizeof way);
	if (line)
		snprintf(where, sizeof where, " on line %u", line);
	config_problem_add(problems, place, PROBLEM_CONFLICT,
			   "table '%.100s' of '%.64s' is synced twice",
			   second->table, second->connection);
	config_problem_note(problems, "it is already in sync '%.64s'%s; %s",
			    first->sync, where, way);
	return false;
}
