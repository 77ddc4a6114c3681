#include "base/digest_set.h"

#include <stdlib.h>

#include "base/bytes.h"
#include "base/check.h"

void digest_set_init(struct digest_set *s, size_t n_max)
{
	size_t n_slots = 1;

	while (n_slots <= 2 * n_max)
		n_slots *= 2;
	*s = (struct digest_set){.slots = mem_zero(n_slots, sizeof *s->slots),
				 .mask = n_slots - 1,
				 .n_max = n_max};
}

void digest_set_free(struct digest_set *s)
{
	free(s->slots);
	*s = (struct digest_set){0};
}

/* The slot that has the digest, or else the free one where it belongs. */
static uint64_t *find_slot(const struct digest_set *s, uint64_t digest)
{
	size_t at = digest >> 1 & s->mask;

	while (s->slots[at] && s->slots[at] != (digest | 1))
		at = (at + 1) & s->mask;
	return &s->slots[at];
}

void digest_set_make_room(struct digest_set *s)
{
	struct digest_set old = *s;

	if (s->n < s->n_max)
		return;
	digest_set_init(s, 2 * old.n_max + 1);
	for (size_t i = 0; i <= old.mask; i++)
		if (old.slots[i])
			digest_set_add(s, old.slots[i]);
	digest_set_free(&old);
}

void digest_set_add(struct digest_set *s, uint64_t digest)
{
	uint64_t *slot = find_slot(s, digest);

	s->n += *slot == 0;
	CHECK(s->n <= s->n_max);
	*slot = digest | 1;
}

bool digest_set_has(const struct digest_set *s, uint64_t digest)
{
	return *find_slot(s, digest) != 0;
}
