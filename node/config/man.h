/* Manual pages out of schema tables, in the mdoc language of man(1). Texts are
 * escaped here and nowhere else. One thread; errors of out are the caller's. */
#ifndef NODE_CONFIG_MAN_H
#define NODE_CONFIG_MAN_H

#include <stdio.h>

#include "node/config/field.h"

/* What begins every page. section is "5"; summary is one line, no full stop.
 * date as "November 1, 2026". */
struct config_man_head {
	const char *name, *section, *summary, *date;
};
void config_man_head(const struct config_man_head *h, FILE *out);

/* Sentences, each on a line of its own. */
void config_man_text(const char *text, FILE *out);
/* An example, shown as it is: lines, the last one NULL. */
void config_man_lines(const char *const *lines, FILE *out);
/* One argument of a macro: quoted where it must be. */
void config_man_word(const char *word, FILE *out);

/* A list of all fields of a table and of those below, each with what it takes,
 * its limits and its default. What is refused as not built is left out. */
void config_man_fields(const struct config_field *fields, FILE *out);
/* The names that are refused as not built yet; nothing when there are none. */
void config_man_later(const struct config_field *fields, FILE *out);

#endif
