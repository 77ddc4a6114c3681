#include "node/config/man.h"

#include <ctype.h>
#include <string.h>

/* Lines are cut there: for those who read or compare the source. */
enum { LINE_WIDTH = 72 };

/* A backslash begins an escape; a double hyphen is that of a flag, to be
 * copied, not one of prose. */
static void put_escaped(const char *text, size_t len, FILE *out)
{
	for (size_t i = 0; i < len; i++) {
		bool is_double =
			text[i] == '-' && ((i > 0 && text[i - 1] == '-') ||
					   (i + 1 < len && text[i + 1] == '-'));
		if (text[i] == '\\')
			fputs("\\e", out);
		else if (is_double)
			fputs("\\-", out);
		else
			fputc(text[i], out);
	}
}

/* A dot or a quote at its begin would make it a request. */
static void put_line(const char *text, size_t len, FILE *out)
{
	if (len > 0 && (text[0] == '.' || text[0] == '\''))
		fputs("\\&", out);
	put_escaped(text, len, out);
	fputc('\n', out);
}

/* In lines: cut at the last blank that fits, else at the first. */
static void put_sentence(const char *text, size_t len, FILE *out)
{
	while (len > LINE_WIDTH) {
		size_t cut = LINE_WIDTH;
		while (cut > 0 && text[cut] != ' ')
			cut--;
		while (cut == 0 || (cut < len && text[cut] != ' '))
			cut++;
		if (cut >= len)
			break;
		put_line(text, cut, out);
		text += cut + 1;
		len -= cut + 1;
	}
	put_line(text, len, out);
}

/* The length of the sentence that text begins with: up to ". " and a capital.
 */
static size_t sentence_len(const char *text)
{
	for (size_t i = 0; text[i]; i++)
		if (text[i] == '.' && text[i + 1] == ' ' &&
		    isupper((unsigned char)text[i + 2]))
			return i + 1;
	return strlen(text);
}

void config_man_text(const char *text, FILE *out)
{
	while (*text) {
		size_t len = sentence_len(text);
		put_sentence(text, len, out);
		text += len;
		text += strspn(text, " ");
	}
}

void config_man_lines(const char *const *lines, FILE *out)
{
	fputs(".Bd -literal -offset indent\n", out);
	for (; *lines; lines++)
		put_line(*lines, strlen(*lines), out);
	fputs(".Ed\n", out);
}

/* Quotes keep blanks together; a zero width in front keeps a word from being a
 * macro or a punctuation of its own. */
void config_man_word(const char *word, FILE *out)
{
	fputs("\"\\&", out);
	for (const char *c = word; *c; c++)
		if (*c == '"')
			fputs("\\(dq", out);
		else
			put_escaped(c, 1, out);
	fputc('"', out);
}

void config_man_head(const struct config_man_head *h, FILE *out)
{
	/* Left-align: groff cannot justify the lines of deeply nested keys. */
	fputs(".ds AD l\n", out);
	fprintf(out, ".Dd %s\n.Dt ", h->date);
	for (const char *c = h->name; *c; c++)
		fputc(toupper((unsigned char)*c), out);
	fprintf(out, " %s\n.Os\n.Sh NAME\n.Nm %s\n.Nd %s\n", h->section,
		h->name, h->summary);
}

/* -- fields ---------------------------------------------------------------- */

static void put_limits(const struct config_field *field, FILE *out)
{
	char min[CONFIG_VALUE_TEXT_MAX];
	char max[CONFIG_VALUE_TEXT_MAX];
	bool is_many = field->kind == FIELD_NAMES || field->kind == FIELD_LIST;

	if (field->kind == FIELD_WORD) {
		fputs("Allowed: ", out);
		for (size_t i = 0; field->words[i]; i++)
			fprintf(out, "%s%s", i > 0 ? ", " : "",
				field->words[i]);
		fputs(".\n", out);
	}
	if (field->min == 0 && field->max == 0)
		return;
	config_field_put_limit(field, field->min, min);
	config_field_put_limit(field, field->max, max);
	if (strcmp(min, max) == 0)
		return;
	fprintf(out, "Allowed: %s to %s%s.\n", min, max,
		is_many                        ? " entries"
		: field->kind == FIELD_ADDRESS ? " for the port"
					       : "");
}

/* "election: a duration"; what an operator chooses is set off. */
static void put_item(const struct config_field *field, FILE *out)
{
	bool is_chosen = field->kind == FIELD_OTHERS || !field->name[0];

	fprintf(out, ".It %s ", is_chosen ? "Ar" : "Ic");
	/* The plain value that may stand for the whole table. */
	config_man_word(field->name[0] ? field->name : "VALUE", out);
	if (field->kind != FIELD_OTHERS)
		fprintf(out, " : No %s", config_field_what(field->kind));
	fputc('\n', out);
}

/* What stands behind each name that the operator chose. */
static void put_named(const struct config_field *fields, FILE *out)
{
	fputs(".Bl -tag -width Ds\n.It Ar NAME", out);
	if (config_field_is_plain(fields)) {
		fprintf(out, " : No %s\n", config_field_what(fields->kind));
		config_man_text(fields->doc, out);
		put_limits(fields, out);
	} else {
		fputs(" : No a mapping\n", out);
		config_man_fields(fields, out);
	}
	fputs(".El\n", out);
}

static void put_setting(const struct config_field *field, FILE *out)
{
	put_item(field, out);
	config_man_text(field->doc, out);
	put_limits(field, out);
	if (field->is_required)
		fputs("Must be set.\n", out);
	if (field->preset)
		fprintf(out, "Default: %s.\n", field->preset);
	if (field->kind == FIELD_NAMES)
		put_named(field->fields, out);
	else if (field->fields && !config_field_is_plain(field->fields))
		config_man_fields(field->fields, out);
}

void config_man_fields(const struct config_field *fields, FILE *out)
{
	fputs(".Bl -tag -width Ds\n", out);
	for (const struct config_field *f = fields; f->name; f++)
		if (f->kind != FIELD_LATER)
			put_setting(f, out);
	fputs(".El\n", out);
}

static void put_later(const struct config_field *fields, FILE *out)
{
	for (const struct config_field *f = fields; f && f->name; f++) {
		if (f->kind == FIELD_LATER) {
			fputs(".It Ic ", out);
			config_man_word(f->name, out);
			fputc('\n', out);
			config_man_text(f->doc, out);
		}
		put_later(f->fields, out);
	}
}

static bool has_later(const struct config_field *fields)
{
	for (const struct config_field *f = fields; f && f->name; f++)
		if (f->kind == FIELD_LATER || has_later(f->fields))
			return true;
	return false;
}

void config_man_later(const struct config_field *fields, FILE *out)
{
	if (!has_later(fields))
		return;
	config_man_text("These settings are reserved. "
			"They are not implemented yet and are rejected.",
			out);
	fputs(".Bl -tag -width Ds\n", out);
	put_later(fields, out);
	fputs(".El\n", out);
}
