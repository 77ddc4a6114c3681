#include "tests/e2e/lines_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static FILE *open_file(struct stage *s, const char *name, const char *mode)
{
	char path[2 * FLEET_PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", fleet_dir(s->fleet), name);
	FILE *f = fopen(path, mode);
	assert_non_null(f);
	return f;
}

void lines_append(struct stage *s, const char *name, const char *text)
{
	FILE *f = open_file(s, name, "a");

	fputs(text, f);
	fclose(f);
}

struct lines_found lines_find(struct stage *s, const char *name,
			      const char *text)
{
	FILE *f = open_file(s, name, "r");
	struct lines_found found = {0};

	for (char line[sizeof found.line]; fgets(line, sizeof line, f);) {
		const char *time = strchr(line, ' ');

		if (!time || !strstr(line, text))
			continue;
		found.n++;
		found.index = strtoull(line, NULL, 10);
		found.commit_us = strtoll(time, NULL, 10);
		snprintf(found.line, sizeof found.line, "%s", line);
	}
	fclose(f);
	return found;
}

struct lines_found lines_wait_for(struct stage *s, const char *name,
				  const char *text, int n)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (; lines_find(s, name, text).n < n; stage_nap_ms(20))
		if (stage_now_ms() > until)
			stage_fail(
				s, "%s has not %d lines with %s; its last: %s",
				name, n, text, lines_find(s, name, " ").line);
	return lines_find(s, name, text);
}

struct lines_found lines_wait(struct stage *s, const char *name,
			      const char *text)
{
	return lines_wait_for(s, name, text, 1);
}

void lines_expect_rising(struct stage *s, const char *name)
{
	enum { PARTS = 3 };
	FILE *f = open_file(s, name, "r");
	uint64_t last[PARTS] = {0};
	char *line = NULL;

	for (size_t cap = 0; getline(&line, &cap, f) > 0;) {
		char *at = line;
		int order = 0;

		for (size_t i = 0; i < PARTS; i++) {
			uint64_t n = strtoull(at + (i > 0), &at, 10);
			order = order ? order : (n > last[i]) - (n < last[i]);
			last[i] = n;
		}
		assert_int_equal(order, 1);
	}
	free(line);
	fclose(f);
}
