#include "cluster/core/ledger/dead_letter/superseded.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/core/ledger/dead_letter/chain.h"
#include "cluster/core/ledger/internal.h"
#include "proto/held.h"
#include "proto/keyless.h"

/* Stored, so it must not change. */
#define STRIPPED_TEXT "its values have expired; a later change replaces them"

enum { LETTERS_AHEAD = 16 };

bool superseded_is_stripped(const struct ledger_letter *letter)
{
	return strcmp(letter->text, STRIPPED_TEXT) == 0;
}

static bool keeps_its_key(const struct change *c)
{
	return !c->is_key_changed && c->heir.len == 0 &&
	       (c->op == CHANGE_PUT || c->op == CHANGE_READ ||
		c->op == CHANGE_PATCH || c->op == CHANGE_DELETE);
}

/* Some targets are replayed every change, and some texts have a function. */
static bool may_strip(const struct catalog *catalog,
		      const struct ledger_letter *letter)
{
	const struct catalog_table *t =
		catalog_current(catalog, letter->table_id);
	const Synod__Definition__Side *side =
		catalog_side(t, letter->connection_id);

	return side && !side->wants_history && !keyless_is(t->table) &&
	       letter->origin.len == 0 && letter->code != ERR_RULE &&
	       held_kind_of(letter->code, letter->text) == HELD_NONE &&
	       !superseded_is_stripped(letter);
}

/* Must imply that essence_add (replay.c) drops all of the letter. */
static bool is_superseded(const struct kv *kv,
			  const struct ledger_letter *letter)
{
	const struct chain_key name =
		chain_of(letter->connection_id, letter->table_id, letter->key);
	const struct change own = image_decode(letter->change);
	struct chain_key at = chain_link(&name, letter->index, letter->ordinal);
	struct ledger_letter later;
	struct letter_chain chain;
	uint64_t id;

	if (!keeps_its_key(&own) || !chain_read(kv, &name, &chain) ||
	    chain.replay_at)
		return false;
	for (int i = 0; i < LETTERS_AHEAD && chain_next(kv, &name, &at, &id);
	     i++) {
		if (id == 0)
			continue;
		letter_get(kv, id, &later);
		const struct change c = image_decode(later.change);

		if (!keeps_its_key(&c))
			return false;
		if (c.op == CHANGE_DELETE ||
		    (c.op != CHANGE_PATCH && c.n_values >= own.n_values &&
		     !image_has_absent(&c)))
			return true;
	}
	return false;
}

static void encode_key_only(struct value_buf *out, const struct change *c)
{
	struct value *values = mem_zero(c->n_values + 1, sizeof *values);

	for (uint32_t i = 0; i < c->n_values; i++)
		values[i].state = VALUE_ABSENT;
	(void)change_key_values(c->key, values, c->n_values);
	change_encode(out, &(struct change_row){.op = c->op,
						.table_id = c->table_id,
						.key = c->key,
						.values = values,
						.n_values = c->n_values,
						.is_insert = c->is_insert,
						.is_early = c->is_early});
	free(values);
}

bool superseded_strip(struct ledger *l, const struct ledger_world *w,
		      uint64_t id)
{
	struct value_buf record = {0}, stripped = {0};
	struct ledger_letter letter;
	const bool is_stripped = letter_find(w->kv, id, &record, &letter) &&
				 may_strip(w->catalog, &letter) &&
				 is_superseded(w->kv, &letter);

	if (is_stripped) {
		const struct change c = image_decode(letter.change);

		encode_key_only(&stripped, &c);
		letter.change = value_buf_view(&stripped);
		snprintf(letter.text, sizeof letter.text, STRIPPED_TEXT);
		memory_load(l, w->kv);
		letter_remove(l, w->kv, id);
		letter_put(l, w->kv, &letter);
		l->is_dirty = true;
	}
	value_buf_free(&stripped);
	value_buf_free(&record);
	return is_stripped;
}
