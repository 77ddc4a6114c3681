/* The part of the manual that is about definitions. */
#include <string.h>

#include "node/config/man.h"
#include "node/define/text.h"

static void put_option(const struct connector_option *o, FILE *out)
{
	fputs(".It Ic ", out);
	config_man_word(o->name, out);
	fprintf(out, " : No %s\n",
		o->is_secret   ? "secret://NAME"
		: o->is_number ? "a whole number"
		: o->is_path   ? "a file name"
		: o->words     ? "an allowed value"
			       : "a text");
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

static void put_kind(const struct connector *c, FILE *out)
{
	fprintf(out, ".Ss Connections of type %s\n", c->type);
	fputs(".Bl -tag -width Ds\n", out);
	for (const struct connector_option *o = c->options; o && o->name; o++)
		put_option(o, out);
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
