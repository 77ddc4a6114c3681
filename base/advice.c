#include "base/advice.h"

#include <stdio.h>
#include <string.h>

#define STEP_MARK "; "
#define COMMAND_MARK "run: "

/* A command may displace all of the cause but this much. */
enum { CAUSE_BYTES_MIN = 32 };

/* ADVICE_REBUILD for a buffer that is too small for it: the same conditions,
 * with the steps left to the manual. */
#define REBUILD_SHORT                                                           \
	"; if the other nodes are a healthy majority and none is catching up, " \
	"rebuild the node (docs/operations/members.md), "                       \
	"otherwise see docs/operations/recovery.md"

bool advice_has_step(const char *text)
{
	const char *at = strstr(text, STEP_MARK);

	/* That Synod retries does not say how to remove the cause. */
	return at && strcmp(at, ADVICE_RETRY) != 0;
}

/* The step that introduces the command. SQL has semicolons of its own. */
static const char *step_of_command(const char *text, const char *command)
{
	const char *step = command;

	for (const char *at = strstr(text, STEP_MARK); at && at < command;
	     at = strstr(at + 1, STEP_MARK))
		step = at;
	return step;
}

void advice_copy(char *out, size_t cap, const char *text)
{
	static const char dots[] = "...";
	const size_t len = strlen(text);
	const char *rebuild = len >= cap ? strstr(text, ADVICE_REBUILD) : NULL;
	const char *command = len >= cap ? strstr(text, COMMAND_MARK) : NULL;
	const char *step = NULL;

	/* The step may take up to two thirds of the room. */
	if (len >= cap && cap >= 4 * sizeof dots)
		step = strstr(text + len - cap / 3 * 2, STEP_MARK);
	if (command) {
		step = step_of_command(text, command);
		/* A part of a command must not be offered for pasting. */
		if (strlen(step) + CAUSE_BYTES_MIN > cap) {
			(void)snprintf(out, cap, "%.*s", (int)(step - text),
				       text);
			return;
		}
	}
	if (rebuild && cap / 3 * 2 >= sizeof REBUILD_SHORT) {
		const int cause = (int)(rebuild - text);

		step = REBUILD_SHORT;
		if ((size_t)cause + sizeof REBUILD_SHORT <= cap) {
			(void)snprintf(out, cap, "%.*s%s", cause, text, step);
			return;
		}
	}
	if (!step) {
		(void)snprintf(out, cap, "%s", text);
		return;
	}
	size_t head = cap - strlen(step) - sizeof dots;

	while (head && ((unsigned char)text[head] & 0xc0) == 0x80)
		head--;
	(void)snprintf(out, cap, "%.*s%s%s", (int)head, text, dots, step);
}
