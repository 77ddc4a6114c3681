#include "connectors/create.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "connectors/preset.h"

enum { NATIVE_BYTES = 1024, PRESET_BYTES = 200 };

/* -- columns --------------------------------------------------------------- */

/* It stands in the statement as it is: words, lengths, labels and names in
 * quotes, and nothing that would end any of these. */
static bool is_type(const char *text)
{
	char quote = 0;

	for (const char *at = text; *at; at++) {
		if (quote)
			quote = *at == quote ? 0 : quote;
		else if (*at == '\'' || *at == '"')
			quote = *at;
		else if (!isalnum((unsigned char)*at) &&
			 !strchr("_ .,()[]", *at) && (unsigned char)*at < 128)
			return false;
		if (*at == '\\')
			return false;
	}
	return !quote;
}

/* A value that is looked for by an index. */
static bool is_indexed(const struct connector_schema *s, const char *column)
{
	for (size_t i = 0; i < s->n_keys; i++)
		for (size_t j = 0; j < s->keys[i].n; j++)
			if (strcasecmp(s->keys[i].columns[j], column) == 0)
				return true;
	return false;
}

/* Collations that only some versions know: there the server's own one, or that
 * of the bytes, which each has. */
static void settle_collation(char *native, size_t cap)
{
	static const char by[] = " collate ";
	char *collation = strstr(native, by);

	if (!collation ||
	    (!strstr(collation, "_0900_") && !strstr(collation, "_uca1400_")))
		return;
	size_t len = strlen(collation);
	char *behind = strchr(collation, '_'); /* the name of the charset */
	if (strcmp(collation + len - 4, "_bin") == 0)
		snprintf(behind, cap - (size_t)(behind - native), "_bin");
	else
		*collation = '\0';
}

/* An enum of another system would need a type of its own in PostgreSQL, and its
 * labels are texts. */
static bool is_labels(const struct connector *into, enum native_kind from,
		      const struct connector_column *of)
{
	return into->kind == NATIVE_POSTGRES && of->type == VALUE_ENUM &&
	       from != NATIVE_POSTGRES;
}

/* c becomes one of that system. */
static int take_column(const struct connector *into, enum native_kind from,
		       struct connector_column *c, struct arena *arena,
		       struct err *e)
{
	char native[NATIVE_BYTES], preset[PRESET_BYTES];

	if (is_labels(into, from, c))
		snprintf(native, sizeof native, "text");
	else if (into->alter.column_type(c, from, native, sizeof native, e))
		return e->code;
	if (into->kind == NATIVE_MARIADB)
		settle_collation(native, sizeof native);
	if (!is_type(native))
		return err_set(e, ERR_INVALID,
			       "column %.64s: %.100s cannot be written there",
			       c->name, native);
	c->native = arena_strdup(arena, native);
	c->preset = preset_is(c) && preset_literal(c, preset, sizeof preset)
			    ? arena_strdup(arena, preset)
			    : NULL;
	if (from != into->kind)
		c->make_type = NULL;
	return 0;
}

struct connector_schema *create_schema(const struct connector *into,
				       enum native_kind from,
				       const struct connector_schema *of,
				       struct arena *arena, struct err *e)
{
	struct connector_schema *out = arena_copy(arena, of, sizeof *of);

	out->columns = arena_alloc(arena, (of->n + 1) * sizeof *out->columns);
	out->n = 0;
	for (size_t i = 0; i < of->n; i++) {
		struct connector_column *c = &out->columns[out->n];
		*c = of->columns[i];
		if (c->is_generated)
			continue;
		/* Else texts of a length that no index takes. A system of the
		 * same kind takes its own type. */
		c->is_key = from != into->kind &&
			    (c->is_key || is_indexed(of, c->name));
		if (take_column(into, from, c, arena, e))
			return NULL;
		c->is_key = of->columns[i].is_key;
		c->is_counted = false;
		out->n++;
	}
	return out;
}

/* -- names ----------------------------------------------------------------- */

static void put_quoted(FILE *out, const struct connector *into,
		       const char *name, size_t len)
{
	char quote = into->kind == NATIVE_MARIADB ? '`' : '"';

	fputc(quote, out);
	for (size_t i = 0; i < len; i++) {
		if (name[i] == quote)
			fputc(quote, out);
		fputc(name[i], out);
	}
	fputc(quote, out);
}

static void put_name(FILE *out, const struct connector *into, const char *name)
{
	put_quoted(out, into, name, strlen(name));
}

/* The part of a path up to a dot; one in quotes is as it has to be. */
static const char *put_part(FILE *out, const struct connector *into,
			    const char *at)
{
	char quote = into->kind == NATIVE_MARIADB ? '`' : '"';
	size_t len = strcspn(at, ".");

	if (*at != quote) {
		put_quoted(out, into, at, len);
		return at + len;
	}
	fputc(*at++, out);
	while (*at && (*at != quote || at[1] == quote)) {
		if (*at == quote)
			fputc(*at++, out);
		fputc(*at++, out);
	}
	fputc(quote, out);
	return *at ? at + 1 : at;
}

static void put_table(FILE *out, const struct connector *into,
		      const char *table)
{
	if (into->kind == NATIVE_SQLITE) {
		bool is_main = strncasecmp(table, "main.", 5) == 0;
		put_name(out, into, table + (is_main ? 5 : 0));
		return;
	}
	/* Not in the schema that is called like the account. */
	if (into->kind == NATIVE_POSTGRES && table[0] != '"' &&
	    !strchr(table, '.'))
		fputs("\"public\".", out);
	const char *at = put_part(out, into, table);
	while (*at == '.') {
		fputc('.', out);
		at = put_part(out, into, at + 1);
	}
}

static void put_list(FILE *out, const struct connector *into,
		     const char *const *names, size_t n)
{
	fputc('(', out);
	for (size_t i = 0; i < n; i++) {
		fputs(i ? ", " : "", out);
		put_name(out, into, names[i]);
	}
	fputc(')', out);
}

/* -- statements ------------------------------------------------------------ */

static bool is_numbered(const struct connector *into,
			const struct connector_column *c)
{
	return into->kind == NATIVE_SQLITE && c->is_counted;
}

static void put_column(FILE *out, const struct connector *into,
		       const struct connector_column *c)
{
	/* Texts without a length take an expression there, and no literal. */
	bool is_long = into->kind == NATIVE_MARIADB &&
		       strncmp(c->native, "longtext", 8) == 0;

	put_name(out, into, c->name);
	if (is_numbered(into, c)) {
		fputs(" INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL", out);
		return;
	}
	fprintf(out, "%s%s%s", c->native[0] ? " " : "", c->native,
		!c->is_nullable || c->is_key   ? " NOT NULL"
		: into->kind == NATIVE_MARIADB ? " NULL"
					       : "");
	if (c->preset)
		fprintf(out, is_long ? " DEFAULT (%s)" : " DEFAULT %s",
			c->preset);
}

static void put_key(FILE *out, const struct connector *into,
		    const struct connector_schema *s)
{
	size_t n = 0;

	for (size_t i = 0; i < s->n; i++) {
		if (!s->columns[i].is_key || is_numbered(into, &s->columns[i]))
			continue;
		fputs(n++ ? ", " : ", PRIMARY KEY (", out);
		put_name(out, into, s->columns[i].name);
	}
	fputs(n ? ")" : "", out);
}

static void put_reference(FILE *out, const struct connector *into,
			  const struct reference *r)
{
	fputs("FOREIGN KEY ", out);
	put_list(out, into, r->columns, r->n);
	fputs(" REFERENCES ", out);
	put_table(out, into, r->parent_name);
	fputc(' ', out);
	put_list(out, into, r->parent_columns, r->n);
	if (r->on_delete != REFERENCE_NOTHING)
		fprintf(out, " ON DELETE %s",
			reference_action_name(r->on_delete));
	if (r->on_update != REFERENCE_NOTHING)
		fprintf(out, " ON UPDATE %s",
			reference_action_name(r->on_update));
	if (r->is_deferrable && into->kind != NATIVE_MARIADB)
		fprintf(out, " DEFERRABLE%s",
			r->is_deferred ? " INITIALLY DEFERRED" : "");
}

/* What was written to it, in the arena. */
static const char *keep(FILE *out, char **text, struct arena *arena)
{
	CHECK(fclose(out) == 0);
	const char *kept = arena_strdup(arena, *text);
	free(*text);
	return kept;
}

const char *create_table(const struct connector *into,
			 const struct connector_schema *s, struct arena *arena)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	fputs("CREATE TABLE IF NOT EXISTS ", out);
	put_table(out, into, s->table);
	for (size_t i = 0; i < s->n; i++) {
		fputs(i ? ", " : " (", out);
		put_column(out, into, &s->columns[i]);
	}
	put_key(out, into, s);
	for (size_t i = 0; i < s->n_keys; i++) {
		fputs(", ", out);
		if (s->keys[i].parent_name) {
			put_reference(out, into, &s->keys[i]);
			continue;
		}
		fputs("UNIQUE ", out);
		put_list(out, into, s->keys[i].columns, s->keys[i].n);
	}
	fputs(into->kind == NATIVE_MARIADB ? ") DEFAULT CHARACTER SET utf8mb4;"
					   : ");",
	      out);
	return keep(out, &text, arena);
}

const char *create_home(const struct connector *into, const char *table,
			struct arena *arena)
{
	char *home = NULL, *text = NULL;
	size_t len = 0;

	if (into->kind != NATIVE_POSTGRES)
		return NULL;
	FILE *out = open_memstream(&home, &len);
	CHECK(out);
	bool is_named = *put_part(out, into, table) == '.';
	const char *name = keep(out, &home, arena);
	if (!is_named || strcmp(name, "\"public\"") == 0)
		return NULL;
	out = open_memstream(&text, &len);
	CHECK(out);
	fputs("DO $synod$ BEGIN IF to_regnamespace('", out);
	for (const char *at = name; *at; at++)
		fprintf(out, *at == '\'' ? "''" : "%c", *at);
	fprintf(out, "') IS NULL THEN CREATE SCHEMA %s; END IF; END $synod$;",
		name);
	return keep(out, &text, arena);
}

const char *create_reference(const struct connector *into, const char *table,
			     const struct reference *r, struct arena *arena)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	fputs("ALTER TABLE ", out);
	put_table(out, into, table);
	fputs(" ADD ", out);
	put_reference(out, into, r);
	fputc(';', out);
	return keep(out, &text, arena);
}

const char *create_whole_rows(const struct connector *into, const char *table,
			      struct arena *arena)
{
	char *text = NULL;
	size_t len = 0;

	if (into->kind != NATIVE_POSTGRES)
		return NULL;
	FILE *out = open_memstream(&text, &len);
	CHECK(out);
	fputs("ALTER TABLE ", out);
	put_table(out, into, table);
	fputs(" REPLICA IDENTITY FULL;", out);
	return keep(out, &text, arena);
}

const char *create_nullable(const struct connector *into, const char *table,
			    const struct connector_column *c,
			    struct arena *arena)
{
	struct native n = native_parse(into->kind, c->native);
	char *text = NULL;
	size_t len = 0;

	/* There a column is defined anew, and those may stamp themselves. */
	if (into->kind == NATIVE_SQLITE || into->kind == NATIVE_NONE ||
	    (into->kind == NATIVE_MARIADB &&
	     native_is(&n, "timestamp|datetime")))
		return NULL;
	FILE *out = open_memstream(&text, &len);
	CHECK(out);
	fputs("ALTER TABLE ", out);
	put_table(out, into, table);
	if (into->kind == NATIVE_MARIADB) {
		fputs(" MODIFY ", out);
		put_name(out, into, c->name);
		fprintf(out, " %s NULL", c->native);
		if (c->preset)
			fprintf(out, " DEFAULT %s", c->preset);
	} else {
		fputs(" ALTER ", out);
		put_name(out, into, c->name);
		fputs(" DROP NOT NULL", out);
	}
	fputc(';', out);
	return keep(out, &text, arena);
}

const char *create_emptying(const struct connector *into, const char *table,
			    const char *column, struct arena *arena)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	fputs("UPDATE ", out);
	put_table(out, into, table);
	fputs(" SET ", out);
	put_name(out, into, column);
	fputs(" = NULL WHERE ", out);
	put_name(out, into, column);
	fputs(" IS NOT NULL;", out);
	return keep(out, &text, arena);
}

const char *create_dropping(const struct connector *into, const char *table,
			    const char *column, struct arena *arena)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	fputs("ALTER TABLE ", out);
	put_table(out, into, table);
	fputs(" DROP COLUMN ", out);
	put_name(out, into, column);
	fputc(';', out);
	return keep(out, &text, arena);
}
