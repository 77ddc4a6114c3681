/* The sections of the manual page that describe definitions. */
#include "connectors/interface/connector.h"
#include "node/config/man.h"
#include "node/define/define.h"

static void put_option(const struct connector_option *o, const char *path,
		       FILE *out)
{
	fputs(".It Ic ", out);
	config_man_word(path, out);
	fputs(" : No ", out);
	if (o->form)
		config_man_word(o->form, out);
	else
		fputs(o->is_secret   ? "secret://NAME"
		      : o->is_number ? "a whole number"
		      : o->is_path   ? "a file name"
		      : o->words     ? "an allowed value"
				     : "a string",
		      out);
	fputc('\n', out);
	config_man_text(o->doc, out);
	if (o->words) {
		fputs("Allowed: ", out);
		for (size_t i = 0; o->words[i]; i++)
			fprintf(out, "%s%s", i > 0 ? ", " : "", o->words[i]);
		fputs(".\n", out);
	}
	if (o->is_required)
		fputs("Must be set.\n", out);
	if (o->preset)
		fprintf(out, "Default: %s.\n", o->preset);
}

/*
 * Keys that several mappings share are printed only for the first of them.
 * NOLINTNEXTLINE(misc-no-recursion): as deep as the table of options. */
static void put_options(const struct connector_option *words, const char *above,
			FILE *out)
{
	for (const struct connector_option *o = words; o && o->name; o++) {
		const struct connector_option *first = words;
		char path[CONNECTOR_TEXT_MAX];

		snprintf(path, sizeof path, "%s%s%s", above, *above ? "." : "",
			 o->name[0] == '*' ? "NAME" : o->name);
		put_option(o, path, out);
		while (first->below != o->below)
			first++;
		if (o->below && first != o)
			fprintf(out, "It has the same settings as %s.\n",
				first->name);
		else
			put_options(o->below, path, out);
	}
}

static void put_kind(const struct connector *c, FILE *out)
{
	fprintf(out, ".Ss Connections of type %s\n", c->type);
	fputs(".Bl -tag -width Ds\n", out);
	put_options(c->options, "", out);
	fputs(".El\n", out);
}

void define_man(const struct connector *const *kinds, FILE *out)
{
	fputs(".Sh SETTINGS\n", out);
	config_man_fields(define_fields(), out);
	fputs(".Sh KINDS OF SYSTEMS\n", out);
	for (; *kinds; kinds++)
		put_kind(*kinds, out);
	fputs(".Sh NOT BUILT YET\n", out);
	config_man_later(define_fields(), out);
}
