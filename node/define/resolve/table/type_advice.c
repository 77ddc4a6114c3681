/* Suggests a column type after a type mismatch. The candidates are the other
 * sides' types, translated to this database. Only one that passes the type
 * check is suggested. */
#include <stdio.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/resolve/internal.h"

enum { NATIVE_MAX = 256, CHOICES_MAX = 3 };

/* MariaDB and MySQL do not accept these types as a key without a length. */
static bool may_be_key(enum native_kind kind, const char *native)
{
	static const char large[] =
		"tinytext|text|mediumtext|longtext|tinyblob|blob|mediumblob|"
		"longblob|json";
	struct native n = native_parse(kind, native);

	return kind != NATIVE_MARIADB || !native_is(&n, large);
}

/*
 * Appends utf8mb4 to a suggested text type if the column has another character
 * set. Otherwise the column would get the table's default.
 */
static void say_charset(const struct compile_column *c, char *native)
{
	struct native was = native_parse(c->connector->kind, c->column->native);
	struct native is = native_parse(c->connector->kind, native);
	size_t len = strlen(native);

	if (was.charset[0] && strcmp(was.charset, "utf8mb4") != 0 &&
	    !is.charset[0] &&
	    native_is(&is, "char|varchar|tinytext|text|mediumtext|longtext"))
		snprintf(native + len, NATIVE_MAX - len,
			 " character set utf8mb4");
}

struct choice {
	enum value_type type;
	char native[NATIVE_MAX];
};

static void add_home(enum native_kind kind, enum value_type type,
		     struct choice *list, size_t *n)
{
	const char *home = kind ? contract_home(kind, type) : NULL;

	if (!home || type == VALUE_ENUM || type == VALUE_NATIVE)
		return;
	list[*n].type = type;
	snprintf(list[(*n)++].native, NATIVE_MAX, "%s", home);
}

/*
 * Lists the types to try on a side: the widest for its current logical type,
 * the translation of the other side's type, and the widest for that one.
 */
static size_t find_choices(const struct compile_field *f, size_t side,
			   size_t other, struct choice *list)
{
	const struct connector *c = f->columns[side].connector;
	const struct connector *from = f->columns[other].connector;
	const struct connector_column *column = f->columns[other].column;
	size_t n = 0;

	add_home(c->kind, f->columns[side].column->type, list, &n);
	list[n].type = column->type;
	if (c->alter.column_type &&
	    c->alter.column_type(column, from->kind, list[n].native, NATIVE_MAX,
				 NULL) == 0)
		n++;
	add_home(c->kind, column->type, list, &n);
	return n;
}

/* Returns how many notes remain with this column, or SIZE_MAX if it fails. */
static size_t try_column(const struct compile_field *f, size_t side,
			 const struct connector_column *column)
{
	struct compile_field trial = *f;
	struct compile_column *columns =
		arena_copy(f->arena, f->columns, f->n * sizeof f->columns[0]);
	Synod__Definition__Field field;
	struct compile_types types;

	synod__definition__field__init(&field);
	columns[side].column = column;
	trial.columns = columns;
	trial.is_trial = true;
	return resolve_field_type(&trial, &field, &types) ? types.n_notes
							  : SIZE_MAX;
}

/* Abbreviates "timestamp(3) with time zone" to "timestamptz(3)", and so on. */
static void shorten_type(char *native)
{
	static const struct {
		const char *tail, *from, *to;
	} names[] = {{" with time zone", "timestamp", "timestamptz"},
		     {" with time zone", "time", "timetz"},
		     {" without time zone", "time", "time"},
		     {"", "character varying", "varchar"}};
	char text[NATIVE_MAX];

	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
		size_t len = strlen(native), cut = strlen(names[i].tail);
		size_t from = strlen(names[i].from);
		if (len < cut ||
		    strcmp(native + len - cut, names[i].tail) != 0 ||
		    strncmp(native, names[i].from, from) != 0)
			continue;
		snprintf(text, sizeof text, "%s%.*s", names[i].to,
			 (int)(len - cut - from), native + from);
		memcpy(native, text, sizeof text);
		return;
	}
}

struct best {
	size_t n_notes, side;
	char native[NATIVE_MAX];
};

static void try_side(const struct compile_field *f, size_t side,
		     struct best *best)
{
	enum native_kind kind = f->columns[side].connector->kind;
	struct choice list[CHOICES_MAX];

	for (size_t other = 0; other < f->n; other++) {
		size_t n =
			other == side ? 0 : find_choices(f, side, other, list);
		for (size_t i = 0; i < n; i++) {
			struct connector_column column =
				*f->columns[side].column;
			if (f->is_key && !may_be_key(kind, list[i].native))
				continue;
			column.type = list[i].type;
			column.native = list[i].native;
			size_t left = try_column(f, side, &column);
			if (left >= best->n_notes)
				continue;
			best->n_notes = left;
			best->side = side;
			memcpy(best->native, list[i].native, NATIVE_MAX);
		}
	}
}

/*
 * Suggests the wider type. For fractional seconds, which may not be needed, it
 * also suggests a narrower type on another side.
 */
static const char *say_type(const struct compile_field *f, size_t into,
			    const struct best *best, size_t n_notes)
{
	enum value_type type = f->columns[into].column->type;
	struct best other = {.n_notes = n_notes};
	char text[3 * NATIVE_MAX];

	for (size_t i = 0; i < f->n && !other.native[0]; i++)
		if (i != into &&
		    (type == VALUE_TIME || type == VALUE_DATETIME ||
		     type == VALUE_TIMESTAMP))
			try_side(f, i, &other);
	shorten_type(other.native);
	if (other.native[0])
		snprintf(
			text, sizeof text,
			"; change it to %s there, or declare it as %s on '%.60s'",
			best->native, other.native,
			f->columns[other.side].connection);
	else
		snprintf(text, sizeof text, "; declare it as %s", best->native);
	return arena_strdup(f->arena, text);
}

/*
 * Returns the side for which Synod generates UUID keys while another side has
 * integer keys, or NULL.
 */
static const char *could_give_numbers(const struct compile_field *f)
{
	const char *name = NULL;
	bool has_numbers = false;

	for (size_t i = 0; f->is_key && i < f->n; i++) {
		const struct connector_column *c = f->columns[i].column;
		has_numbers |= c->type == VALUE_INT64;
		if (c->is_apart && c->type == VALUE_UUID)
			name = f->columns[i].connection;
	}
	return has_numbers ? name : NULL;
}

/*
 * Returns advice for an API's reference to a table with UUID keys if another
 * side has integers, and otherwise NULL.
 */
static const char *advise_reference(const struct compile_field *f)
{
	const struct compile_column *api = NULL;
	bool has_numbers = false;
	char text[NATIVE_MAX];

	for (size_t i = 0; i < f->n; i++) {
		const struct connector_column *c = f->columns[i].column;

		has_numbers |= c->type == VALUE_INT64;
		if (c->references && !c->by && c->type == VALUE_UUID &&
		    f->columns[i].connector->traits.uses_adapter)
			api = &f->columns[i];
	}
	if (!api || !has_numbers)
		return NULL;
	snprintf(
		text, sizeof text,
		"; add key: { new: number } to table %.60s of '%.60s', "
		"or add references to the field if the integers are not sync keys",
		api->column->references, api->connection);
	return arena_strdup(f->arena, text);
}

const char *resolve_type_advice(const struct compile_field *f, size_t into,
				const struct compile_types *types)
{
	struct compile_field lossy = *f;
	size_t n_notes = types->n_fatal ? SIZE_MAX : types->n_notes;
	struct best best = {.n_notes = n_notes};
	bool may_lose = false;
	char text[3 * NATIVE_MAX] = "";
	int len = 0;
	const char *giver = could_give_numbers(f);
	const char *for_reference = advise_reference(f);

	if (for_reference)
		return for_reference;
	if (giver) {
		snprintf(text, sizeof text,
			 "; add key: { new: number } to the table of '%.60s'",
			 giver);
		return arena_strdup(f->arena, text);
	}
	try_side(f, into, &best);
	for (size_t i = 0; i < f->n && !best.native[0]; i++)
		if (i != into)
			try_side(f, i, &best);
	shorten_type(best.native);
	if (best.native[0])
		say_charset(&f->columns[best.side], best.native);
	lossy.is_lossy = true;
	if (types->n_fatal)
		may_lose = try_column(&lossy, into, f->columns[into].column) !=
			   SIZE_MAX;
	if (best.native[0] && best.side == into)
		len = snprintf(text, sizeof text, "%s",
			       say_type(f, into, &best, n_notes));
	else if (best.native[0])
		len = snprintf(text, sizeof text,
			       "; declare the column on '%.60s' as %s",
			       f->columns[best.side].connection, best.native);
	else if (types->n_fatal && !f->is_key)
		len = snprintf(
			text, sizeof text,
			"; exclude the column, or convert its values with an expression (to_%.60s)",
			f->columns[into].connection);
	if (may_lose && len >= 0 && (size_t)len < sizeof text)
		snprintf(text + len, sizeof text - (size_t)len,
			 ", or allow the loss with lossy: allow");
	return arena_strdup(f->arena, text);
}
