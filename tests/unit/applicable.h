/* Distinguishes a test case that does not apply from one that could not run. */
#ifndef TESTS_UNIT_APPLICABLE_H
#define TESTS_UNIT_APPLICABLE_H

#include "tests/unit/unit.h"

/* Ends a case that has no meaning for this server or connector. A case that
 * lacks a prerequisite calls skip() instead, which fails the run in CI. */
#define not_applicable(reason) \
	(print_message("not applicable: %s\n", reason), skip())

#endif
