/* Rival: an application that does not ask whose a row is. All rivals of all
 * sides make, change, move and delete the same few rows, so parents go while
 * they get children elsewhere. A rival knows nothing of what is there, and the
 * database refuses much of what it says. Pure. */
#ifndef TESTS_E2E_SCHEMA_RIVAL_H
#define TESTS_E2E_SCHEMA_RIVAL_H

#include "tests/e2e/schema/author.h"

/* Two rows that want one value are for a person: schemas are drawn without. */
enum { RIVAL_WITHOUT = 1U << SCHEMA_UNIQUE };

/* The next transaction, in place of author_write. */
void rival_write(struct author *a, FILE *out);

#endif
