/* What each event makes of what is known of a row's sides. */
#include "cluster/core/ledger/row/row_life.h"

#include "cluster/core/definitions/catalog.h"
#include "tests/unit/unit.h"

enum { MAKER = 1, OTHER = 2, THIRD = 100 };

/* Large; the cases run one after the other. */
static struct ledger_row row;

/* "hspj": it has the head, was sent it, is spared, is judged. */
static void assert_side(uint32_t id, const char *expected)
{
	const connection_set bit = catalog_bit(id);
	const char is[] = {
		row.has & bit ? 'h' : '-', row.sent & bit ? 's' : '-',
		row.spared & bit ? 'p' : '-', row.judged & bit ? 'j' : '-', 0};

	assert_string_equal(is, expected);
}

static void crown(uint32_t maker, bool is_read)
{
	row_crown(&row, &(struct row_head){.index = 7,
					   .maker = maker,
					   .is_read = is_read});
}

static void test_a_head_goes_its_way_to_a_side(void **state)
{
	static const struct {
		enum row_event event;
		const char *then;
	} steps[] = {
		{ROW_SENT, "-s--"},     {ROW_GOT, "hs--"},
		{ROW_SPARED, "-sp-"},   {ROW_UNSPARED, "-s--"},
		{ROW_OWED, "----"},     {ROW_AGREES, "hs--"},
		{ROW_JUDGED, "hs-j"},   {ROW_LACKS, "-s-j"},
		{ROW_UNJUDGED, "-s--"}, {ROW_DEPARTED, "----"},
	};

	crown(MAKER, false);
	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		row_note(&row, steps[i].event, catalog_bit(THIRD));
		assert_side(THIRD, steps[i].then);
		assert_side(MAKER, "hs--");
		assert_side(OTHER, "----");
		row_check(&row);
	}
}

static void test_only_takes_it_from_all_others(void **state)
{
	crown(MAKER, false);

	row_note(&row, ROW_ONLY_GOT, catalog_bit(OTHER));
	row_note(&row, ROW_ONLY_SENT, catalog_bit(THIRD));

	assert_side(MAKER, "----");
	assert_side(OTHER, "h---");
	assert_side(THIRD, "-s--");
}

static void test_who_was_judged_stays_so_among_read_rows(void **state)
{
	crown(MAKER, true);
	row_note(&row, ROW_JUDGED, catalog_bit(OTHER));
	row_note(&row, ROW_SPARED, catalog_bit(OTHER));

	crown(THIRD, true);
	assert_side(MAKER, "----");
	assert_side(OTHER, "---j");

	crown(0, false);
	assert_side(OTHER, "----");
	assert_side(THIRD, "----");
	row_check(&row);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_head_goes_its_way_to_a_side),
		cmocka_unit_test(test_only_takes_it_from_all_others),
		cmocka_unit_test(test_who_was_judged_stays_so_among_read_rows),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
