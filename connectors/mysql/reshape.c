#include "connectors/mysql/reshape.h"

#include <string.h>

#include "connectors/common/types/contract.h"
#include "connectors/mysql/charset.h"
#include "connectors/mysql/types.h"
#include "proto/definition.pb-c.h"

static const char charset_words[] = " character set ";
static const char text_types[] =
	"char|varchar|tinytext|text|mediumtext|longtext|enum|set";

static int compare_names(const char *a, const char *b)
{
	return strlen(a) != strlen(b) ||
	       !my_charset_is_name(bytes_of_text(a), bytes_of_text(b));
}

static bool carries(const struct connector_column *c,
		    const Synod__Definition__Field *field)
{
	return contract_carries(NATIVE_MARIADB, c->native,
				(enum value_type)field->type);
}

const struct layout_dialect my_layout_dialect = {compare_names, carries};

bool my_reshape_is_lossless(const struct connector_column *was,
			    const struct connector_column *now)
{
	const struct connector_column from = {
		.name = was->name, .type = was->type, .native = was->native};
	const struct contract_pair pair = {.from = {NATIVE_MARIADB, &from},
					   .into = {NATIVE_MARIADB, now},
					   .type = was->type,
					   .native = was->native,
					   .is_key = was->is_key};
	struct contract_answer answer;

	if (strcmp(was->native, now->native) == 0)
		return true;
	if (was->type == VALUE_INT64 && now->type == VALUE_UINT64)
		return strstr(was->native, "unsigned") != NULL;
	if (was->type != now->type)
		return false;
	contract_judge(&pair, &answer);
	return answer.verdict == CONTRACT_LOSSLESS;
}

/* -- types ----------------------------------------------------------------- */
/* MariaDB shows a display width for every integer, and MySQL hardly any. */
static const char *spell_arguments(const struct reshape_input *in,
				   const struct clause *c)
{
	static const char *const widths[][3] = {
		{"tinyint", "(4)", "(3)"},   {"smallint", "(6)", "(5)"},
		{"mediumint", "(9)", "(8)"}, {"int", "(11)", "(10)"},
		{"bigint", "(20)", "(20)"},  {"year", "(4)", "(4)"}};

	for (size_t i = 0; i < sizeof widths / sizeof *widths; i++) {
		if (strcmp(c->type, widths[i][0]) != 0)
			continue;
		const bool is_bool = i == 0 && !c->is_unsigned &&
				     strcmp(c->arguments, "(1)") == 0;

		if (!in->is_mariadb && !c->is_zerofill && !is_bool)
			return "";
		if (!c->arguments[0])
			return widths[i][1 + c->is_unsigned];
	}
	return c->arguments;
}

/* The end of a native type that names its character set; or NULL. */
static const char *charset_of(const struct layout_column *c)
{
	const char *labels_end = c ? strrchr(c->column.native, ')') : NULL;

	return c ? strstr(labels_end ? labels_end : c->column.native,
			  charset_words)
		 : NULL;
}

/* The statement may imply the table's character set, or the default collation
 * of one, so the first column that agrees with it is the model. Rows are
 * decoded by their own metadata, and the catalog corrects a wrong model. */
static const char *spell_charset(const struct reshape_input *in,
				 const struct clause *c, const char *name,
				 const struct layout_column *old)
{
	const char *stated = c->charset ? c->charset : c->collation;
	const int len = stated ? (int)strcspn(stated, "_") : 0;
	const char *charset =
		my_sql_print(in->arena, "%.*s", len, stated ? stated : "");
	const struct layout_column *first[] = {old,
					       layout_find(in->catalog, name)};

	if (strcmp(charset, "utf8") == 0)
		charset = "utf8mb3";
	for (size_t i = 0; i < in->catalog->n + 2; i++) {
		const char *model = charset_of(
			i < 2 ? first[i] : &in->catalog->columns[i - 2]);

		if (model && strstr(model, charset) &&
		    (!c->collation ||
		     strstr(model, c->collation + strcspn(c->collation, "_"))))
			return model;
	}
	if (!charset[0])
		charset = "utf8mb4";
	return my_sql_print(in->arena, "%s%s collate %s%s", charset_words,
			    charset, c->collation ? c->collation : charset,
			    c->collation ? "" : "_general_ci");
}

static void define_type(const struct reshape_input *in, const struct clause *c,
			struct layout_column *to)
{
	const struct layout_column *now = layout_find(in->catalog, c->new_name);
	const char *type = my_sql_print(in->arena, "%s%s%s%s", c->type,
					spell_arguments(in, c),
					c->is_unsigned ? " unsigned" : "",
					c->is_zerofill ? " zerofill" : "");
	const struct native n = native_parse(NATIVE_MARIADB, type);

	to->column.type = my_types_of(c->type, type, false);
	to->column.native =
		native_is(&n, text_types)
			? my_sql_print(in->arena, "%s%s", type,
				       spell_charset(in, c, c->new_name,
						     to->previous))
			: type;
	/* MariaDB's JSON is a LONGTEXT with a check. */
	if (now && in->is_mariadb && native_is(&n, "longtext") &&
	    now->column.type == VALUE_JSON) {
		to->column.type = now->column.type;
		to->column.native = now->column.native;
	}
}

static void convert_columns(const struct reshape_input *in,
			    const struct clause *c, struct layout *next)
{
	for (size_t i = 0; i < next->n; i++) {
		struct connector_column *to = &next->columns[i].column;
		const char *charset = charset_of(&next->columns[i]);

		if (charset)
			to->native = my_sql_print(
				in->arena, "%.*s%s",
				(int)(charset - to->native), to->native,
				spell_charset(in, c, to->name, NULL));
	}
}

/* -- defaults -------------------------------------------------------------- */
/* NULL if the server would round the number. */
static const char *pad_decimal(const char *text, int scale, struct arena *arena)
{
	static const char zeros[] = "00000000000000000000000000000000000000";
	const char *point = strchr(text, '.');
	const int n = point ? (int)strlen(point + 1) : 0;

	if (n > scale || text[strspn(text, "-.0123456789")])
		return NULL;
	return my_sql_print(arena, "%s%s%.*s", text, point || !scale ? "" : ".",
			    scale - n, zeros);
}

/* The value that the column stores for a literal; NULL if that is not certain.
 */
static const char *stored_text(const struct connector_column *c,
			       const char *literal, struct arena *arena)
{
	const struct native n = native_parse(NATIVE_MARIADB, c->native);
	const size_t len = strlen(literal);

	switch (c->type) {
	case VALUE_BOOL:
	case VALUE_INT64:
	case VALUE_UINT64:
		return native_is(&n, "year") ? NULL : literal;
	case VALUE_DECIMAL:
		return pad_decimal(literal, n.second, arena);
	case VALUE_TEXT:
		return len && literal[len - 1] == ' ' ? NULL : literal;
	case VALUE_ENUM:
		return native_has_label(&n, bytes_of_text(literal)) ? literal
								    : NULL;
	case VALUE_DATE:
		return len == strlen("2000-01-01") ? literal : NULL;
	default:
		return NULL;
	}
}

static bool is_number(enum value_type type)
{
	return type == VALUE_BOOL || type == VALUE_INT64 ||
	       type == VALUE_UINT64 || type == VALUE_DECIMAL;
}

static const char *stored_default(const struct clause *c,
				  const struct connector_column *column,
				  struct arena *arena)
{
	if (!c->literal || (c->preset[0] != '\'' && !is_number(column->type)))
		return NULL;
	return stored_text(column, c->literal, arena);
}

static void define_default(const struct reshape_input *in,
			   const struct clause *c, struct connector_column *to)
{
	const struct layout_column *now = layout_find(in->catalog, to->name);
	const char *stored = stored_default(c, to, in->arena);

	to->preset = stored && is_number(to->type) ? stored : c->preset;
	if (c->preset && !stored && now && now->column.preset)
		to->preset = now->column.preset;
}

static void define_initial(const struct clause *c, struct connector_column *to,
			   struct arena *arena)
{
	const char *text = stored_default(c, to, arena);

	/* A TIMESTAMP may get NOT NULL and the current time implicitly. */
	if (c->is_generated || c->is_auto || to->type == VALUE_TIMESTAMP)
		return;
	if (!c->preset && c->is_not_null && to->type != VALUE_ENUM)
		text = stored_text(to, is_number(to->type) ? "0" : "", arena);
	if (text || (!c->preset && !c->is_not_null))
		layout_set_initial(to, text, arena);
}

/* -- columns --------------------------------------------------------------- */
static void define_column(const struct reshape_input *in,
			  const struct clause *c, struct layout_column *to)
{
	to->column.name = c->new_name;
	to->column.is_nullable = !c->is_not_null && !to->column.is_key;
	to->column.is_generated = c->is_generated;
	to->column.is_counted = c->is_auto;
	to->column.is_auto_updated = c->is_auto_updated;
	to->column.initial = (struct bytes){0};
	define_type(in, c, to);
	define_default(in, c, &to->column);
	if (!to->previous)
		define_initial(c, &to->column, in->arena);
}

static void remove_column(struct layout *l, struct layout_column *c)
{
	l->n--;
	memmove(c, c + 1, (l->n - (size_t)(c - l->columns)) * sizeof *c);
}

static void place_column(struct layout *l, struct layout_column *column,
			 const struct clause *c)
{
	const struct layout_column moved = *column;

	if (!c->is_first && !c->after)
		return;
	remove_column(l, column);
	const struct layout_column *after =
		c->after ? layout_find(l, c->after) : NULL;
	const size_t at = after ? (size_t)(after - l->columns) + 1 : 0;

	l->is_uncertain |= c->after && !after;
	memmove(&l->columns[at + 1], &l->columns[at],
		(l->n++ - at) * sizeof moved);
	l->columns[at] = moved;
}

/* These clauses use the names from before the statement, so that it can swap
 * two of them. */
static void drop_or_rename(const struct reshape_input *in,
			   const struct clause *c, struct layout *next)
{
	const struct layout_column *old = layout_find(in->was, c->name);
	struct layout_column *column =
		old ? layout_find_id(next, old->column.id) : NULL;

	if (!column)
		next->is_uncertain |= !c->is_optional;
	else if (c->kind == CLAUSE_DROP)
		remove_column(next, column);
	else
		column->column.name = c->new_name;
}

static void add_or_change(const struct reshape_input *in,
			  const struct clause *c, struct layout *next)
{
	struct layout_column *column = layout_find(next, c->new_name);
	const bool is_add = c->kind == CLAUSE_ADD;

	if (c->is_optional && is_add == (layout_find(in->was, c->name) != NULL))
		return;
	if (is_add == (column != NULL)) {
		next->is_uncertain = true;
		return;
	}
	if (!column) {
		column = &next->columns[next->n++];
		*column = (struct layout_column){.link.identity = SHAPE_NEW};
	}
	define_column(in, c, column);
	place_column(next, column, c);
}

/* A dropped key stays until the next one is added, which is usually at once. */
static void add_to_key(struct layout *next, struct connector_column *column,
		       uint32_t place)
{
	for (size_t i = 0; place == 1 && i < next->n; i++) {
		next->columns[i].column.is_key = false;
		next->columns[i].column.key_place = 0;
	}
	if (column->is_nullable && !column->preset)
		column->initial = (struct bytes){0};
	column->is_key = true;
	column->is_nullable = false;
	column->key_place = place;
}

struct layout my_reshape(const struct reshape_input *in,
			 const struct clause *clauses)
{
	size_t n_max = in->was->n;
	uint32_t n_key = 0;

	for (const struct clause *c = clauses; c; c = c->next)
		n_max++;
	struct layout next = layout_begin(in->was, n_max, in->arena);

	for (; next.n < in->was->n; next.n++) {
		next.columns[next.n] = in->was->columns[next.n];
		next.columns[next.n].previous = &in->was->columns[next.n];
	}
	for (const struct clause *c = clauses; c; c = c->next)
		if (c->kind == CLAUSE_DROP || c->kind == CLAUSE_CHANGE ||
		    c->kind == CLAUSE_RENAME)
			drop_or_rename(in, c, &next);
	for (const struct clause *c = clauses; c; c = c->next)
		if (c->kind == CLAUSE_ADD || c->kind == CLAUSE_CHANGE)
			add_or_change(in, c, &next);
	for (const struct clause *c = clauses; c; c = c->next) {
		struct layout_column *column = layout_find(&next, c->name);

		if (c->kind == CLAUSE_CONVERT) {
			convert_columns(in, c, &next);
		} else if (column && c->kind == CLAUSE_KEY) {
			add_to_key(&next, &column->column, ++n_key);
		} else if (column && c->kind == CLAUSE_DEFAULT) {
			define_default(in, c, &column->column);
			column->column.initial = (struct bytes){0};
		}
	}
	return next;
}
