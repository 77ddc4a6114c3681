/* What every unit test begins with: cmocka, behind the four headers that it
 * wants in front of it, and assertions about parts of a text. */
#ifndef TESTS_UNIT_UNIT_H
#define TESTS_UNIT_UNIT_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

/* Unlike an assertion about strstr(), these show the text when they fail. */
#define assert_contains(text, part) \
	unit_contains(text, part, __FILE__, __LINE__)
#define assert_lacks(text, part) unit_lacks(text, part, __FILE__, __LINE__)

static inline void unit_contains(const char *text, const char *part,
				 const char *file, int line)
{
	if (strstr(text, part))
		return;
	print_error("'%s' is missing in:\n%s\n", part, text);
	_fail(file, line);
}

static inline void unit_lacks(const char *text, const char *part,
			      const char *file, int line)
{
	if (!strstr(text, part))
		return;
	print_error("'%s' is not to be in:\n%s\n", part, text);
	_fail(file, line);
}

#endif
