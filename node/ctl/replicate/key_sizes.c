/* Fits keys and rows into the limits of InnoDB with 16 KB pages. */
#include <string.h>

#include "node/ctl/replicate/choice.h"

enum {
	CHAR_BYTES = 4, /* in utf8mb4 */
	KEY_BYTES = 3072,
	KEY_CHARS_USUAL = 255,
	FIXED_BYTES = 8,
	DECIMAL_BYTES = 30,
	ROW_BYTES = 65000,
	/* A value that can have more than 255 bytes may leave the page. */
	PAGE_ROW_BYTES = 8000,
	INLINE_BYTES_MAX = 255,
	POINTER_BYTES = 22,
	TEXT_BYTES = 65535,
};

static const char large_types[] = "text|mediumtext|longtext|longblob|json";

static struct native chosen_type(const struct column_choice *c)
{
	return native_parse(NATIVE_MARIADB, c->rule.type);
}

/* The bytes of one unit of its length; 0: it has no length. */
static int unit_bytes(const struct native *n)
{
	if (native_is(n, "binary|varbinary") ||
	    strcmp(n->charset, "ascii") == 0)
		return 1;
	return native_is(n, "char|varchar") ? CHAR_BYTES : 0;
}

static int max_bytes(const struct native *n)
{
	if (unit_bytes(n))
		return unit_bytes(n) * n->first;
	return native_is(n, "decimal")     ? DECIMAL_BYTES
	       : native_is(n, large_types) ? POINTER_BYTES
					   : FIXED_BYTES;
}

/* Keeps the character set and the collation. */
static void replace_base(struct chooser *k, struct column_choice *c,
			 const char *base)
{
	const char *rest = strchr(c->rule.type, ' ');

	c->rule.type = REPLICATE_TEXT(k->r, "%s%s", base, rest ? rest : "");
}

static void set_key_length(struct chooser *k, struct column_choice *c,
			   int length)
{
	const struct native n = chosen_type(c);

	replace_base(k, c,
		     REPLICATE_TEXT(k->r, "%s(%d)",
				    native_is(&n, "longblob|varbinary")
					    ? "varbinary"
					    : "varchar",
				    length));
	c->key_length = length;
}

static void make_indexable(struct chooser *k, struct column_choice *c)
{
	const struct native n = chosen_type(c);
	const bool is_binary = native_is(&n, "longblob");
	const int most = is_binary ? KEY_BYTES : KEY_BYTES / CHAR_BYTES;

	if (c->is_cast || (!is_binary && !native_is(&n, "varchar|longtext")))
		return;
	/* create_type names the collation that the server has. */
	if (!is_binary && (c->is_unique || c->ignores_case))
		c->rule.type = REPLICATE_TEXT(
			k->r,
			"%.*s character set utf8mb4 collate utf8mb4_0900_%s",
			(int)strcspn(n.text, " "), n.text,
			c->ignores_case ? "as_ci" : "bin");
	/* MariaDB enforces other unique indexes on long values with a hash. */
	if (!c->is_unique || (n.first > 0 && n.first <= most) ||
	    (c->values.chars_max > (uint64_t)most && !c->is_linked))
		return;
	set_key_length(k, c,
		       c->values.chars_max <= KEY_CHARS_USUAL / 2
			       ? KEY_CHARS_USUAL
			       : most);
}

/* Shortens the column with the most unused room, until the key fits. */
static void fit_key(struct chooser *k, struct table_choice *t,
		    struct name_list names)
{
	struct key_part {
		struct column_choice *column;
		int unit, length, spare;
	} *parts = arena_zero(&k->r->arena, names.n + 1, sizeof *parts);
	int bytes = 0;

	for (size_t i = 0; i < names.n; i++) {
		struct column_choice *c = choice_find(t, names.names[i]);

		if (!c)
			continue;
		const struct native n = chosen_type(c);

		bytes += max_bytes(&n);
		if (native_is(&n, "varchar|varbinary") && !c->is_cast &&
		    c->source->type != VALUE_INTERVAL)
			parts[i] = (struct key_part){
				c, unit_bytes(&n), n.first,
				n.first - (int)c->values.chars_max};
	}
	while (bytes > KEY_BYTES) {
		struct key_part *most = parts;

		for (size_t i = 1; i < names.n; i++)
			most = parts[i].spare > most->spare ? &parts[i] : most;
		if (most->spare <= 0)
			return;
		most->spare--;
		most->length--;
		bytes -= most->unit;
	}
	for (size_t i = 0; i < names.n; i++)
		if (parts[i].column &&
		    parts[i].length < chosen_type(parts[i].column).first)
			set_key_length(k, parts[i].column, parts[i].length);
}

/* Turns the widest varchar that counts against the limit into a text. False:
 * the row fits, or cannot be made shorter. */
static bool shorten_row(struct chooser *k, struct table_choice *t,
			bool is_in_page)
{
	struct column_choice *widest = NULL;
	int bytes = 0, most = POINTER_BYTES;

	for (struct column_choice *c = t->columns; c < t->columns + t->n; c++) {
		const struct native n = chosen_type(c);
		const int own = is_in_page && max_bytes(&n) > INLINE_BYTES_MAX
					? POINTER_BYTES
					: max_bytes(&n);

		bytes += own + 2;
		if (own > most && own <= TEXT_BYTES && !c->is_unique &&
		    !c->is_cast && native_is(&n, "varchar")) {
			widest = c;
			most = own;
		}
	}
	if (!widest || bytes <= (is_in_page ? PAGE_ROW_BYTES : ROW_BYTES))
		return false;
	replace_base(k, widest, "text");
	choice_add_note(
		k, widest,
		"text without a length limit, so that the row is not too long");
	return true;
}

void key_sizes_fit(struct chooser *k, struct table_choice *t)
{
	for (size_t i = 0; i < t->n; i++)
		make_indexable(k, &t->columns[i]);
	for (const struct schema_object *o = t->objects.begin;
	     o != t->objects.end; o++)
		if (o->is_unique || o->kind == OBJECT_FOREIGN_KEY)
			fit_key(k, t, o->columns);
	for (struct column_choice *c = t->columns; c < t->columns + t->n; c++)
		if (c->key_length)
			choice_add_note(
				k, c,
				REPLICATE_TEXT(
					k->r,
					"limited to a length of %d, so that it can be in a key",
					c->key_length));
	while (shorten_row(k, t, false) || shorten_row(k, t, true))
		;
}
