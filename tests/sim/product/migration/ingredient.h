/* What a migration world can contain. A set has one bit for each. */
#ifndef TESTS_SIM_PRODUCT_MIGRATION_INGREDIENT_H
#define TESTS_SIM_PRODUCT_MIGRATION_INGREDIENT_H

#include <stdbool.h>
#include <stdint.h>

enum ingredient {
	WITH_ONE_WAY,
	WITH_TWO_WAY,
	WITH_THREE,
	WITH_SECOND_SYNC,
	WITH_EVENTS,
	WITH_PARTIAL,
	WITH_KEYS,
	WITH_RACES,
	WITH_SEGMENTS,
	WITH_LETTERS,
	WITH_PARKED_MOVES,
	WITH_CRASHES,
	WITH_PAUSES,
	WITH_REJECTS,
	WITH_ADD,
	WITH_DROP,
	WITH_RENAME,
	WITH_READD,
	WITH_OVERLAP,
	WITH_EVOLVE,
	WITH_GAPS,
	/* The rest is not drawn, and not part of "all". Each implies a mirror.
	 */
	WITH_MIRROR,
	WITH_CONSTRAINTS,
	WITH_JOINS,
	WITH__N
};

const char *ingredient_name(enum ingredient i);
/* Parses a list such as "two-way,add" or "all,-crashes". */
bool ingredient_parse(const char *list, uint32_t *set);

#endif
