#include "tests/sim/product/migration/ingredient.h"

#include <string.h>

static const char *const names[WITH__N] = {
	[WITH_ONE_WAY] = "one-way",
	[WITH_TWO_WAY] = "two-way",
	[WITH_THREE] = "three",
	[WITH_SECOND_SYNC] = "second-sync",
	[WITH_EVENTS] = "events",
	[WITH_PARTIAL] = "partial",
	[WITH_KEYS] = "keys",
	[WITH_RACES] = "races",
	[WITH_SEGMENTS] = "segments",
	[WITH_LETTERS] = "letters",
	[WITH_PARKED_MOVES] = "parked-moves",
	[WITH_CRASHES] = "crashes",
	[WITH_PAUSES] = "pauses",
	[WITH_REJECTS] = "rejects",
	[WITH_ADD] = "add",
	[WITH_DROP] = "drop",
	[WITH_RENAME] = "rename",
	[WITH_READD] = "readd",
	[WITH_OVERLAP] = "overlap",
	[WITH_EVOLVE] = "evolve",
	[WITH_GAPS] = "gaps",
	[WITH_MIRROR] = "mirror",
	[WITH_CONSTRAINTS] = "constraints",
	[WITH_JOINS] = "joins",
};

const char *ingredient_name(enum ingredient i)
{
	return names[i];
}

static bool is_word(const char *text, size_t len, const char *word)
{
	return strlen(word) == len && memcmp(text, word, len) == 0;
}

bool ingredient_parse(const char *list, uint32_t *set)
{
	uint32_t result = 0;

	while (*list) {
		const bool is_removed = *list == '-';
		const char *word = list + is_removed;
		const size_t len = strcspn(word, ",");
		uint32_t bits = 0;

		for (unsigned i = 0; i < WITH__N; i++)
			if (is_word(word, len, names[i]) ||
			    (i < WITH_MIRROR && is_word(word, len, "all")))
				bits |= 1U << i;
		if (!bits)
			return false;
		result = is_removed ? result & ~bits : result | bits;
		list = word + len + (word[len] == ',');
	}
	if (result)
		*set = result;
	return result != 0;
}
