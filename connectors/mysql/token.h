/* Token: the words, names and strings of a statement in the binlog. Comments
 * are skipped, except for the contents of version comments. `at` is the rest of
 * the text. Pure; any thread; tokens borrow from the text. */
#ifndef CONNECTORS_MYSQL_TOKEN_H
#define CONNECTORS_MYSQL_TOKEN_H

#include <stdbool.h>

#include "base/bytes.h"

struct token {
	struct bytes text; /* without the outer quotes, and not unescaped */
	uint8_t quote;     /* 0: none */
	bool is_quoted;    /* a name in backticks or double quotes */
	bool is_word;      /* that, or letters and digits */
};

/* Returns false at the end of the text. */
bool my_token_next(struct bytes *at, struct token *out);
void my_token_skip_blanks(struct bytes *at);
/* Is it this keyword, in any case? */
bool my_token_is(const struct token *t, const char *word);
/* Skips the keyword if it comes next. */
bool my_token_accept(struct bytes *at, const char *word);
/* Likewise for IF [NOT] EXISTS. */
bool my_token_accept_if(struct bytes *at);
bool my_token_reads_as(struct bytes text, const char *word); /* in any case */
bool my_token_begins(struct bytes b, const char *with);

#endif
