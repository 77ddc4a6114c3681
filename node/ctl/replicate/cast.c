/* --cast: the types that the user gives to columns. */
#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/phrase.h"
#include "connectors/common/schema/syntax.h"
#include "connectors/common/types/limit.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/ctl/replicate/choice.h"
#include "node/define/common/names.h"

enum { TYPE_BYTES_MAX = 100, TYPE_DIGITS_MAX = 6 };

static const char cast_hint[] =
	"write --cast TABLE.COLUMN=TYPE or --cast SOURCE_TYPE=TYPE";

/* -- the type -------------------------------------------------------------- */
/* The words that can follow the name of a type. All others could begin a
 * constraint or a default. */
static const char *skip_modifier(const char *at, struct arena *arena)
{
	static const char *const alone[] = {
		"varying",        "precision",         "unsigned",
		"with time zone", "without time zone", "[ ]"};
	const char *rest = NULL;

	for (size_t i = 0; !rest && i < N_OF(alone); i++)
		rest = syntax_skip(at, alone[i]);
	if (rest)
		return rest;
	rest = syntax_skip(at, "collate");
	rest = rest ? rest : syntax_skip(at, "character set");
	if (rest && isalpha((unsigned char)*rest)) {
		(void)syntax_take_name(&rest, arena);
		return rest;
	}
	if (*at != '(')
		return NULL;
	for (int i = 0; i < 2 && *at == "(,"[i]; i++) {
		at += 1 + strspn(at + 1, " ");
		const size_t n = strspn(at, "0123456789");

		if (n == 0 || n > TYPE_DIGITS_MAX)
			return NULL;
		at += n;
	}
	return *at == ')' ? at + 1 : NULL;
}

static bool is_type_name(const char *text, struct arena *arena)
{
	static const char letters[] =
		"abcdefghijklmnopqrstuvwxyz0123456789_. (),[]";
	const char *at = text + strcspn(text, " (),[]");

	if (!isalpha((unsigned char)*text) || text[strspn(text, letters)] ||
	    strlen(text) > TYPE_BYTES_MAX)
		return false;
	while (at && *(at += strspn(at, " ")))
		at = skip_modifier(at, arena);
	return at != NULL;
}

/* The name that PostgreSQL's catalog will have; NULL: there is no such type. */
static const char *resolve_postgres_type(struct chooser *k, const char *type)
{
	const char *modifier = strchr(type, '(');
	struct replicate *r = k->r;
	struct sql_result found;

	if (strcmp(type, "citext") == 0)
		return k->citext;
	if (sql_client_query(
		    &k->target,
		    writer_text(
			    k->reader,
			    "SELECT coalesce(to_regtype({'%s'}), to_regtype({'%s'}))",
			    type, REPLICATE_TEXT(r, "public.%s", type)),
		    &r->arena, &found, &(struct err){0}) ||
	    !found.rows[0][0])
		return NULL;
	const char *name = found.rows[0][0], *rest = strstr(name, " with");

	rest = rest ? rest : name + strcspn(name, "[");
	return !modifier ? name
			 : REPLICATE_TEXT(r, "%.*s%.*s%s", (int)(rest - name),
					  name, (int)strcspn(modifier, ")") + 1,
					  modifier, rest);
}

static const char *resolve_type(struct chooser *k, const char *type)
{
	static const char *const mysql_aliases[][2] = {
		{"boolean", "tinyint(1)"}, {"bool", "tinyint(1)"},
		{"integer", "int"},        {"numeric", "decimal"},
		{"real", "double"},        {"double precision", "double"}};

	if (k->into->kind == NATIVE_POSTGRES)
		return resolve_postgres_type(k, type);
	for (size_t i = 0;
	     k->into->kind == NATIVE_MARIADB && i < N_OF(mysql_aliases); i++) {
		const size_t len = strlen(mysql_aliases[i][0]);

		if (strncmp(type, mysql_aliases[i][0], len) == 0 &&
		    strchr(" (", type[len]))
			return REPLICATE_TEXT(k->r, "%s%s", mysql_aliases[i][1],
					      type + len);
	}
	return type;
}

/* -- the columns ----------------------------------------------------------- */
/* `int` matches `int(10) unsigned`, and `int unsigned` only that. */
static bool is_of_type(const struct chooser *k, const struct column_choice *c,
		       const char *type)
{
	const char *declared = declared_type(c->source);
	const struct native has = native_parse(k->from->kind, declared),
			    wanted = native_parse(k->from->kind, type);

	if (wanted.first >= 0 &&
	    (has.first != wanted.first || has.second != wanted.second))
		return false;
	if (k->from->kind != NATIVE_SQLITE)
		return strcmp(has.base, wanted.base) == 0 &&
		       has.is_unsigned >= wanted.is_unsigned;
	const size_t len = strcspn(type, "(");

	return strncasecmp(declared, type, len) == 0 &&
	       strchr(" (", declared[len]);
}

static size_t cast_columns(struct chooser *k, const char *subject,
			   const char *type)
{
	struct replicate *r = k->r;
	const bool is_by_name = strchr(subject, '.') != NULL;
	const char *pattern = names_plain(&r->arena, subject);
	size_t n = 0;

	for (struct table_choice *t = k->tables; t < k->tables + k->n; t++)
		for (struct column_choice *c = t->columns;
		     c < t->columns + t->n; c++) {
			if (is_by_name ? !names_match(
						 pattern,
						 choice_label(r, t->name,
							      c->source->name))
				       : !is_of_type(k, c, subject))
				continue;
			c->is_cast = true;
			c->rule.is_retyped = true;
			c->rule.type = type;
			c->rule.note = REPLICATE_TEXT(r, "%s, by --cast", type);
			n++;
		}
	return n;
}

static int apply_one_cast(struct chooser *k, const char *given)
{
	struct replicate *r = k->r;
	char *subject = arena_strdup(&r->arena, given);
	char *type = strrchr(subject, '=');

	if (!type || type == subject)
		return ctl_usage_hint(r->c, cast_hint, "invalid --cast '%s'",
				      given);
	*type++ = '\0';
	for (char *at = type; *at; at++)
		*at = (char)tolower((unsigned char)*at);
	if (!is_type_name(type, &r->arena))
		return ctl_usage_hint(
			r->c,
			"give only a type, such as text, numeric(12,2) or timestamp with time zone",
			"invalid type in --cast '%s'", given);
	const char *resolved = resolve_type(k, type);

	if (!resolved)
		return ctl_usage_hint(
			r->c, "correct the type, or create it first",
			"the target has no type %s for --cast '%s'", type,
			given);
	/* A resumed command repeats the casts of tables that exist by now. */
	if (cast_columns(k, subject, resolved) == 0 &&
	    !json_object_get(json_object_get(r->state, "casts"), given))
		return ctl_usage_hint(
			r->c, cast_hint,
			"--cast '%s' matches no column of the tables that will be created",
			given);
	if (!json_is_object(json_object_get(r->state, "casts")))
		json_object_set_new(r->state, "casts", json_object());
	json_object_set_new(json_object_get(r->state, "casts"), given,
			    json_true());
	return 0;
}

int cast_apply(struct chooser *k)
{
	const struct ctl_texts *casts =
		&k->r->c->options.own[REPLICATE_CAST].texts;
	int rc = 0;

	for (size_t i = 0; rc == 0 && i < casts->n; i++)
		rc = apply_one_cast(k, casts->list[i]);
	return rc;
}

/* -- the values ------------------------------------------------------------ */
struct cast_check {
	struct limit limit;
	struct arena scratch;
	uint64_t n_unfit;
};

static int check_cast_value(void *ctx, const struct sql_row *row, struct err *e)
{
	struct cast_check *x = ctx;
	const enum value_type type = x->limit.type;
	struct bytes text = {(const uint8_t *)row->values[0], row->lengths[0]};
	struct err ignored = {0};
	struct value v;

	(void)e;
	if (!text.data)
		return 0;
	arena_clear(&x->scratch);
	/* 12.0 is an integer. */
	const char *point = strchr(row->values[0], '.');

	if (type == VALUE_INT64 && point && !point[1 + strspn(point + 1, "0")])
		text.len = (size_t)(point - row->values[0]);
	x->n_unfit += text_to_value(type, text, &x->scratch, &v, &ignored) ||
		      limit_check(&x->limit, &v, false, &ignored);
	return 0;
}

/* Binary values have no common text form, so only the load checks them. */
static int count_unfit(struct chooser *k, const struct column_choice *c,
		       uint64_t *out, struct err *e)
{
	const struct native n = native_parse(k->into->kind, c->rule.type);
	enum value_type type = conversion_type_of(n.kind, n.text);
	struct cast_check x = {0};
	const char *why = NULL;

	if (type == VALUE_DATETIME && c->source->type == VALUE_TIMESTAMP)
		type = VALUE_TIMESTAMP;
	if (type == VALUE_BYTES || c->source->type == VALUE_BIT ||
	    !limit_of(&n, type, false, &x.limit, &why))
		return 0;
	const char *value = c->rule.read ? c->rule.read : c->name;

	if (c->source->type == VALUE_BYTES && k->from->kind == NATIVE_POSTGRES)
		return 0;
	if (c->source->type == VALUE_BOOL && k->from->kind == NATIVE_POSTGRES)
		value = REPLICATE_TEXT(k->r, "%s::int", c->name);
	arena_init(&x.scratch, 4096);
	const int rc = sql_client_visit(
		&k->source,
		REPLICATE_TEXT(k->r, "SELECT %s FROM %s", value,
			       writer_path(k->reader, c->table->name)),
		(struct sql_visitor){check_cast_value, &x}, e);

	arena_free(&x.scratch);
	*out = x.n_unfit;
	return rc;
}

int cast_check_values(struct chooser *k)
{
	struct replicate *r = k->r;
	const char *list = "";
	struct err e = {0};

	for (struct table_choice *t = k->tables; t < k->tables + k->n; t++)
		for (struct column_choice *c = t->columns;
		     c < t->columns + t->n; c++) {
			uint64_t n = 0;

			if (c->is_cast && count_unfit(k, c, &n, &e))
				return ctl_error(
					r->c, e.code, "run the command again",
					"cannot read table %s of the source: %s",
					t->name, e.text);
			if (n)
				list = REPLICATE_TEXT(
					r,
					"%s%s%" PRIu64 " value%s of %s as %s",
					list, list[0] ? ", " : "", n,
					phrase_s(n),
					choice_label(r, t->name,
						     c->source->name),
					c->rule.type);
		}
	return !list[0]
		       ? 0
		       : ctl_error(
				 r->c, ERR_REFUSED,
				 "choose a type that holds them, or correct them in the source",
				 "--cast cannot store %s; nothing was changed",
				 list);
}
