#include "tests/e2e/teller.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/phrase.h"
#include "tests/e2e/acts.h"

enum { LINE_BYTES = 1024 };

int teller_shell(struct stage *s, const char *line)
{
	char whole[2 * LINE_BYTES];
	const char *const argv[] = {"/bin/sh", "-c", whole, NULL};
	struct process p = {0};
	struct err e = {0};
	int status;

	(void)snprintf(whole, sizeof whole, "cd %s || exit 99; %s",
		       fleet_dir(s->fleet), line);
	if (process_start(&p, &(struct process_spec){argv, "/dev/null"}, &e) ||
	    process_wait(&p, STAGE_WAIT_MS, &status))
		stage_fail(s, "%s: %s", line, e.text);
	return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void write_file(struct stage *s, const char *name, const char *mode,
		       const char *text)
{
	char path[2 * FLEET_PATH_MAX];

	(void)snprintf(path, sizeof path, "%s/%s", fleet_dir(s->fleet), name);
	FILE *out = fopen(path, mode);

	if (!out || fputs(text, out) < 0 || fclose(out))
		stage_fail(s, "cannot write %s", path);
}

static struct acts_said run_words(struct stage *s, const char *words)
{
	char line[LINE_BYTES] = "", path[2 * FLEET_PATH_MAX];
	const char *comma = "";

	phrase_add(line, sizeof line,
		   "%s >said 2>&1 %s --timeout 60s --endpoint ", SYNODCTL,
		   words);
	for (unsigned i = 0; i < fleet_size(s->fleet); i++) {
		if (!fleet_pid(s->fleet, i))
			continue;
		phrase_add(line, sizeof line, "%s%s", comma,
			   fleet_url(s->fleet, i));
		comma = ",";
	}
	(void)snprintf(path, sizeof path, "%s/said", fleet_dir(s->fleet));
	const int code = teller_shell(s, line);
	const struct acts_said said = {code, acts_read_file(path)};

	write_file(s, "told", "ae", said.text);
	return said;
}

void teller_expect(struct stage *s, const char *words, int code,
		   const char *text)
{
	struct acts_said said = run_words(s, words);

	if (said.code != code || !strstr(said.text, text))
		stage_fail(s, "%s: not %d and '%s', but %d and: %s", words,
			   code, text, said.code, said.text);
	free(said.text);
}

void teller_wait(struct stage *s, const char *words, const char *text)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;

	for (bool is_said = false; !is_said;) {
		struct acts_said said = run_words(s, words);

		is_said = strstr(said.text, text);
		if (!is_said) {
			stage_nap_until(s, until_ms, "%s: '%s' is not in: %s",
					words, text, said.text);
			stage_nap_ms(50);
		}
		free(said.text);
	}
}

/* To set it twice does no harm, and a leader may just have been lost. */
void teller_set(struct stage *s, const char *name, const char *value)
{
	char words[LINE_BYTES], row[LINE_BYTES];

	(void)snprintf(words, sizeof words, "secret set %s --verbose <value",
		       name);
	(void)snprintf(row, sizeof row, "%s\t", name);
	write_file(s, "value", "we", value);
	teller_wait(s, words, row);
	write_file(s, "value", "we", "");
}
