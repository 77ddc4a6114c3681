/* Validates the foreign keys of targets that do not check them. A target
 * commits whole source transactions, so changes in flight cause no violation.
 */
#include <stdio.h>

#include "base/check.h"
#include "node/task/reconcile/compare/compare_inner.h"

enum { KEY_CHECK_ROWS = 10000 }; /* of one statement */

static int check_part(struct compare *c, struct err *e)
{
	struct compare_key_check *k = &c->key_check;
	const struct compare_side *side = &c->spec.sides[k->side];
	struct reader_key_check check = {.after = value_buf_view(&k->position),
					 .max_rows = KEY_CHECK_ROWS};
	int rc = compare_open_side(c, k->side, e);

	if (rc == 0)
		rc = side->connector->read.check_keys(
			c->readers[k->side].handle, &check, e);
	if (rc)
		return rc;
	value_buf_set(&k->position, check.last);
	if (check.name)
		(void)snprintf(
			k->violation, sizeof k->violation,
			"on %.63s, rows violate foreign key %.63s, because their parents are missing from %.128s",
			side->target.connection->name, check.name,
			check.parent);
	return 0;
}

int compare_keys_step(struct compare *c, struct err *e)
{
	struct compare_key_check *k = &c->key_check;

	CHECK(c->is_searched && c->spec.checks_keys);
	k->side += k->side == 0;
	if (k->side >= c->spec.n_sides)
		return 0;
	const int rc =
		compare_read_ops(c, k->side)->check_keys ? check_part(c, e) : 0;

	if (rc || k->violation[0])
		return rc;
	if (k->position.len == 0)
		compare_close_side(c, k->side++);
	return 1;
}

const char *compare_violation(const struct compare *c)
{
	return c->key_check.violation;
}
