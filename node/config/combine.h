/* Several texts of definitions as one: each connection, sync and script as the
 * newest text has it that names it. Comments do not come along. Knows nothing
 * of what they mean. One thread. */
#ifndef NODE_CONFIG_COMBINE_H
#define NODE_CONFIG_COMBINE_H

#include <stdbool.h>
#include <stdio.h>

struct config_merge;

struct config_merge *config_merge_new(void);
void config_merge_free(struct config_merge *m);
/* A text that is older than those before it. */
void config_merge_add(struct config_merge *m, const char *text);
/* It shall be in the result. section: "connections" or "syncs". False: no text
 * names it. */
bool config_merge_take(struct config_merge *m, const char *section,
		       const char *name);
/* So shall the scripts be that are named by what was taken. Gives the name of
 * one that no text has, borrowed; NULL: none. */
const char *config_merge_take_scripts(struct config_merge *m);
/* What was taken. */
void config_merge_print(struct config_merge *m, FILE *out);

#endif
