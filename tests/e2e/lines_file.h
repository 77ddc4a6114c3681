/* Files of connectors/lines, by their names in the folder of a stage. */
#ifndef TESTS_E2E_LINES_FILE_H
#define TESTS_E2E_LINES_FILE_H

#include "tests/e2e/stage.h"

void lines_append(struct stage *s, const char *name, const char *text);

/* The lines that have a text; the rest is of the last one. */
struct lines_found {
	int n;
	uint64_t index;
	int64_t commit_us;
	char line[1024];
};
struct lines_found lines_find(struct stage *s, const char *name,
			      const char *text);
/* Likewise, as soon as there are n; one. */
struct lines_found lines_wait_for(struct stage *s, const char *name,
				  const char *text, int n);
struct lines_found lines_wait(struct stage *s, const char *name,
			      const char *text);
/* The place of each line is behind that of the one before. */
void lines_expect_rising(struct stage *s, const char *name);

#endif
