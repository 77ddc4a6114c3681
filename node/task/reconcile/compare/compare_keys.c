/* Validates the foreign keys of targets that do not check them. A target
 * commits whole source transactions, but the parents of loaded rows may still
 * be in flight. With awaits_arrival, a violation therefore counts only if it is
 * found after a watermark has arrived.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/journal/layout.h"
#include "node/task/reconcile/compare/compare_inner.h"
#include "proto/lookup.h"

enum { KEY_CHECK_ROWS = 10000 }; /* of one statement */

static const char *other_name(const struct compare_key_check *k)
{
	return k->other.len ? (const char *)k->other.data : "";
}

static int check_part(struct compare *c, struct reader_handle *h, struct err *e)
{
	struct compare_key_check *k = &c->key_check;
	const struct compare_side *side = &c->spec.sides[k->side];
	struct reader_key_check check = {
		.after = value_buf_view(&k->position),
		.max_rows = KEY_CHECK_ROWS,
		.only_parent = k->other.len ? side->table->side->table : NULL};
	const int rc = side->connector->read.check_keys(h, &check, e);

	if (rc)
		return rc;
	if (!check.name)
		value_buf_set(&k->position, check.last);
	else
		(void)snprintf(
			k->violation, sizeof k->violation,
			"on %.63s, rows%s%.90s violate foreign key %.63s, because values of (%.64s) are missing from %.90s (%.64s)",
			side->target.connection->name,
			k->other.len ? " of " : "", other_name(k), check.name,
			check.columns, check.parent, check.parent_columns);
	return 0;
}

/* -- tables outside the sync ----------------------------------------------- */
/* Nobody deletes their rows along with a parent, and no other comparison reads
 * them. They are checked in the order of their names. */
static bool is_in_sync(const struct compare *c, const char *name)
{
	const Synod__Definition__Sync *sync = c->spec.keys_of;
	const uint32_t id =
		c->spec.sides[c->key_check.side].table->side->connection_id;

	for (size_t i = 0; i < sync->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(sync->tables[i], id);

		if (side && strcmp(side->table, name) == 0)
			return true;
	}
	return false;
}

/* Leaves `other` empty after the last one. */
static int choose_other(struct compare *c, struct err *e)
{
	struct compare_key_check *k = &c->key_check;
	const struct compare_side *side = &c->spec.sides[k->side];
	const struct referrer_search search = {
		.connector = side->connector,
		.handle = c->readers[k->side].handle,
		.parent = side->table->side,
		.now_us = c->spec.now_us,
		.ctx = c->spec.ctx,
	};
	struct value_buf name = {0};
	int rc;

	value_buf_set(&name, value_buf_view(&k->other));
	do
		rc = referrer_cache_next(c->spec.referrers, &search, &name, e);
	while (rc == 0 && name.len && is_in_sync(c, (const char *)name.data));
	if (rc == 0) {
		value_buf_set(&k->other, value_buf_view(&name));
		k->layout = (struct connector_table){0};
	}
	value_buf_free(&name);
	return rc;
}

static int describe_other(struct compare_key_check *k,
			  const struct compare_side *side, struct err *e)
{
	struct connector_look look = {.name = other_name(k)};

	arena_clear(&k->arena);
	if (side->connector->describe_all(&side->target, &look, 1, &k->arena,
					  e))
		return e->code;
	if (look.code)
		return err_set(e, look.code, "%s", look.why);
	k->layout = layout_of_other(&look.schema, side->target.connection->id,
				    &k->arena);
	return 0;
}

static int check_other_part(struct compare *c, struct err *e)
{
	struct compare_key_check *k = &c->key_check;
	const struct compare_side *side = &c->spec.sides[k->side];
	struct reader_handle *h = NULL;
	struct err why = {0};
	int rc = k->layout.table ? 0 : describe_other(k, side, &why);

	if (rc == 0)
		rc = side->connector->read.open_beside(
			c->readers[k->side].handle, &k->layout, &h, &why);
	if (rc == 0)
		rc = check_part(c, h, &why);
	side->connector->read.close(h);
	if (rc == 0)
		return 0;
	k->layout = (struct connector_table){0};
	if (rc == ERR_NOTFOUND) /* It was dropped after the cursor was saved. */
		k->position.len = 0;
	else if (rc == ERR_PERMISSION)
		(void)snprintf(
			k->violation, sizeof k->violation,
			"on %.63s, the foreign key of %.128s cannot be validated without SELECT on that table",
			side->target.connection->name, other_name(k));
	else
		return err_copy(e, &why);
	return 0;
}

/* -- steps ----------------------------------------------------------------- */
static int check_side(struct compare *c, struct err *e)
{
	struct compare_key_check *k = &c->key_check;
	int rc = compare_open_side(c, k->side, e);

	if (rc == 0)
		rc = k->other.len
			     ? check_other_part(c, e)
			     : check_part(c, c->readers[k->side].handle, e);
	return rc || k->violation[0] || k->position.len ? rc
							: choose_other(c, e);
}

/* The position is still before the violation. */
static void prepare_second_check(struct compare *c)
{
	c->key_check.violation[0] = '\0';
	c->key_check.has_watermark = true;
	compare_close_side(c, c->key_check.side);
	compare_take_watermark(c);
}

int compare_keys_step(struct compare *c, int64_t *wait_us, struct err *e)
{
	struct compare_key_check *k = &c->key_check;

	CHECK(c->is_searched && c->spec.keys_of);
	k->side += k->side == 0;
	if (k->side >= c->spec.n_sides)
		return 0;
	if (k->has_watermark &&
	    !c->spec.has_arrived(c->spec.ctx, c->watermark)) {
		*wait_us = COMPARE_POLL_US;
		return 1;
	}
	const int rc =
		compare_read_ops(c, k->side)->check_keys ? check_side(c, e) : 0;

	if (k->violation[0] && c->spec.awaits_arrival && !k->has_watermark) {
		prepare_second_check(c);
		return 1;
	}
	if (rc || k->violation[0])
		return rc;
	if (k->position.len == 0 && k->other.len == 0)
		compare_close_side(c, k->side++);
	return 1;
}

const char *compare_violation(const struct compare *c)
{
	return c->key_check.violation;
}
