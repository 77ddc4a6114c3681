/* A teller: who gives a stage its secrets with the real synodctl, in the folder
 * of the fleet. All that synodctl says is added to the file "told" there. As
 * stage.h: every wait has a deadline and fails the test. */
#ifndef TESTS_E2E_TELLER_H
#define TESTS_E2E_TELLER_H

#include "tests/e2e/stage.h"

/* Gives the exit code of a line for the shell. */
int teller_shell(struct stage *s, const char *line);
/* The words, as a shell reads them, end with that code and say that text. */
void teller_expect(struct stage *s, const char *words, int code,
		   const char *text);
/* Again and again, until they say it. */
void teller_wait(struct stage *s, const char *words, const char *text);
/* The value stands in no file afterwards. */
void teller_set(struct stage *s, const char *name, const char *value);

#endif
