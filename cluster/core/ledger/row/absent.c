#include "cluster/core/ledger/row/absent.h"

#include "base/check.h"
#include "proto/level.h"
#include "proto/value_scan.h"

connection_set absent_sides_with(const Synod__Definition__Table *t,
				 size_t field)
{
	connection_set sides = 0;

	for (size_t i = 0; i < t->n_sides; i++)
		if (field < t->sides[i]->n_columns &&
		    t->sides[i]->columns[field][0])
			sides |= catalog_bit(t->sides[i]->connection_id);
	return sides;
}

struct value *absent_values(struct ledger_turn *t, struct bytes image)
{
	const struct change c = image_decode(image);
	const size_t n = t->table->table->n_fields;
	struct value *values = arena_zero(
		&t->m->arena, n > c.n_values ? n : c.n_values, sizeof *values);

	CHECK(!change_values(&c, values));
	return values;
}

static bool take_is_present(struct value_reader *in)
{
	return in->at != in->end &&
	       value_encoded_is_told(value_take_encoded(in));
}

/* The sides with a column that `under` would add to `over`. */
static connection_set find_gainers(const struct ledger_turn *t,
				   struct bytes under, struct bytes over)
{
	const struct change a = image_decode(under), b = image_decode(over);
	struct value_reader lower = value_reader(a.values);
	struct value_reader upper = value_reader(b.values);
	connection_set sides = 0;

	if (b.n_values >= a.n_values && !image_has_absent(&b))
		return 0;
	for (uint32_t i = 0; i < a.n_values; i++) {
		const bool is_offered = take_is_present(&lower);

		if (!take_is_present(&upper) && is_offered)
			sides |= absent_sides_with(t->table->table, i);
	}
	return sides;
}

connection_set absent_gainers(const struct ledger_turn *t, struct bytes under,
			      struct bytes over)
{
	if (t->w->level < LEVEL_COMPLETE_LOG || !image_is_row(over))
		return 0;
	return find_gainers(t, under, over) & t->table->targets;
}

struct bytes absent_overlay(const struct ledger_turn *t, struct value_buf *buf,
			    struct bytes under, struct bytes over)
{
	if (t->w->level < LEVEL_COMPLETE_LOG)
		return image_overlay(buf, under, over);
	/* The value of a retired field is no reason for another version. */
	if (image_is_row(over) && !find_gainers(t, under, over))
		return over;
	return image_complete(buf, under, over);
}

bool absent_is_same(const struct ledger_turn *t, struct bytes a, struct bytes b)
{
	if (t->w->level < LEVEL_COMPLETE_LOG || !image_is_row(a) ||
	    !image_is_row(b))
		return image_is_same(a, b);
	const Synod__Definition__Table *table = t->table->table;
	struct value_reader left = value_reader(image_decode(a).values);
	struct value_reader right = value_reader(image_decode(b).values);
	struct value x, y;

	for (size_t i = 0; value_read(&left, &x) && value_read(&right, &y); i++)
		if (value_is_told(&x) && value_is_told(&y) &&
		    !(i < table->n_fields && table->fields[i]->is_retired) &&
		    !value_equal(&x, &y))
			return false;
	return true;
}
