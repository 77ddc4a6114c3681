/* The rows of one target transaction against the constraints of a simulated
 * server, which are checked after each statement. */
#include <stdio.h>

#include "base/check.h"
#include "connectors/settle.h"
#include "tests/sim/product/reconcile/session.h"

struct writing {
	struct target *h;
	const struct apply_group *g;
	struct apply_rejects *rejects;
	const struct constraints *constraints;
	bool has_yielded;
	struct contents unyielded; /* before the first row gave up its link */
};

static const struct contents *contents_of(const struct target *h)
{
	return h->open ? &h->open->contents : &h->session.server->now;
}

static const struct tuple *tuple_of(const struct target *h,
				    const struct apply_row *row)
{
	return &contents_of(h)->rows[row->change.table_id]
				    [server_key_number(row->change.key)];
}

/* The row as it will be; values that the change omits stay. */
static struct tuple result_of(const struct target *h,
			      const struct apply_row *row)
{
	struct tuple r = *tuple_of(h, row);
	const struct value *v = row->values;

	r.tombstone = 0;
	if (row->change.n_values > 1 && value_is_told(&v[1]))
		r.uid = (uint32_t)v[1].i64;
	if (row->change.n_values > 2 && value_is_told(&v[2]))
		r.link = v[2].state == VALUE_SET ? (uint32_t)v[2].i64 : 0;
	return r;
}

/* -- the questions of refs.h ----------------------------------------------- */
static void encode_row(const struct target *h, const struct apply_row *row,
		       uint32_t key, struct value_buf *out)
{
	const struct tuple *r =
		&contents_of(h)->rows[row->change.table_id][key];
	struct value values[SERVER_FIELDS];

	server_values(key, r, values);
	if (r->uid)
		refs_tell(row->table->table, values, out);
}

static int encode_existing(void *ctx, const struct apply_row *row,
			   struct value_buf *out, struct err *e)
{
	encode_row(ctx, row, server_key_number(row->change.key), out);
	return 0;
}

static int find_parents(void *ctx, const struct refs_key *key,
			struct refs_parent *list, size_t n, struct err *e)
{
	for (size_t i = 0; i < n; i++)
		list[i].is_there =
			contents_of(ctx)
				->rows[key->parent_id]
				      [result_of(ctx, list[i].row).link]
				.uid != 0;
	return 0;
}

static int is_there(void *ctx, const struct apply_row *row, struct err *e)
{
	return tuple_of(ctx, row)->uid != 0;
}

static int find_rival(void *ctx, const struct refs_key *key,
		      const struct apply_row *row, struct value_buf *out,
		      struct err *e)
{
	encode_row(ctx, row,
		   server_find_link(contents_of(ctx), row->change.table_id,
				    result_of(ctx, row).link,
				    server_key_number(row->change.key)),
		   out);
	return 0;
}

struct refs_ask target_rows_ask(struct target *h)
{
	return (struct refs_ask){.ctx = h,
				 .keys = h->keys,
				 .n_keys = h->n_keys,
				 .find = find_parents,
				 .there = is_there,
				 .rival = find_rival};
}

/* -- statements: each returns 0, or the code of its refusal -----------------
 */
static void set_row(struct writing *x, uint32_t table_id, uint32_t key,
		    struct tuple after)
{
	server_set(x->h->session.server, x->h->open,
		   &(struct write){table_id, key, .after = after}, false);
}

static int delete_row(struct writing *x, uint32_t table_id, uint32_t key)
{
	const struct contents *c = contents_of(x->h);
	uint32_t child;

	if (!c->rows[table_id][key].uid)
		return 0;
	while (server_is_parent(table_id) && x->constraints->has_foreign_key &&
	       (child = server_find_link(c, table_id + 1, key, 0))) {
		if (x->constraints->on_delete != REFERENCE_CASCADE)
			return ERR_BUSY;
		oracle_cascaded(x->h->session.w,
				c->rows[table_id + 1][child].uid);
		set_row(x, table_id + 1, child, (struct tuple){0});
		x->h->session.w->counts.cascades++;
	}
	set_row(x, table_id, key, (struct tuple){0});
	return 0;
}

static int put_row(struct writing *x, const struct apply_row *row)
{
	const struct contents *c = contents_of(x->h);
	const struct tuple r = result_of(x->h, row);
	const uint32_t id = row->change.table_id;
	const uint32_t key = server_key_number(row->change.key);

	if (row->change.op == CHANGE_PATCH && !tuple_of(x->h, row)->uid)
		return row->change.is_early ? 0 : ERR_DATA;
	if (server_is_parent(id) && x->constraints->has_unique &&
	    server_find_link(c, id, r.link, key))
		return ERR_EXISTS;
	if (!server_is_parent(id) && x->constraints->has_foreign_key &&
	    r.link && !c->rows[id - 1][r.link].uid)
		return ERR_NOTFOUND;
	set_row(x, id, key, r);
	return 0;
}

/* ERR_CHANGED: a row that was read meets another one. */
static int run_statement(struct writing *x, const struct apply_row *row)
{
	const struct change *c = &row->change;
	const struct tuple *now = tuple_of(x->h, row);
	const bool may_write = row->is_authority || !now->uid;
	int rc = 0;

	switch (c->op) {
	case CHANGE_TRUNCATE:
		for (uint32_t key = 1; key <= SERVER_KEYS && rc == 0; key++)
			rc = delete_row(x, c->table_id, key);
		return rc;
	case CHANGE_ABSENT:
	case CHANGE_DELETE:
		if (c->op == CHANGE_ABSENT && !may_write)
			return ERR_CHANGED;
		rc = delete_row(x, c->table_id, server_key_number(c->key));
		if (rc)
			oracle_refused(x->h->session.server, row);
		return rc;
	case CHANGE_READ:
		if (now->uid == result_of(x->h, row).uid &&
		    now->link == result_of(x->h, row).link)
			return 0;
		return may_write ? put_row(x, row) : ERR_CHANGED;
	default:
		CHECK(c->op == CHANGE_PUT || c->op == CHANGE_PATCH);
		return put_row(x, row);
	}
}

/* -- the callbacks of settle.h --------------------------------------------- */
static int write_row(void *ctx, size_t i, bool is_last, struct err *e)
{
	struct writing *x = ctx;
	const struct apply_row *row = &x->g->rows[i];
	const int code = run_statement(x, row);
	struct apply_reject reject = {
		.row = i,
		.verdict = code == ERR_CHANGED ? APPLY_DIFFERS : APPLY_REFUSED,
		.code = code == ERR_CHANGED ? ERR_DATA : code};

	if (code == 0)
		return 0;
	if (!is_last && code == ERR_EXISTS)
		return SETTLE_WANTS_VALUE;
	if (!is_last && (code == ERR_NOTFOUND || code == ERR_BUSY))
		return SETTLE_WAITS;
	if (code == ERR_EXISTS)
		find_rival(x->h, NULL, row, &reject.existing, e);
	else if (code == ERR_CHANGED || code == ERR_BUSY)
		encode_existing(x->h, row, &reject.existing, e);
	snprintf(reject.text, sizeof reject.text, "refused: %s",
		 err_name(code));
	apply_rejects_add(x->rejects, &reject);
	return 0;
}

static int join_rows(void *ctx, const size_t *rows, size_t n, struct err *e)
{
	return 0;
}

static int yield_link(void *ctx, size_t i, struct err *e)
{
	struct writing *x = ctx;
	const struct apply_row *row = &x->g->rows[i];
	const struct change *c = &row->change;
	struct tuple r = *tuple_of(x->h, row);

	if (!server_is_parent(c->table_id) || !r.uid ||
	    (c->op == CHANGE_READ && !row->is_authority) ||
	    (c->op == CHANGE_PATCH && !value_is_told(&row->values[2])))
		return 0;
	if (!x->has_yielded)
		x->unyielded = x->h->open->contents;
	x->has_yielded = true;
	r.link = 0;
	set_row(x, c->table_id, server_key_number(c->key), r);
	return 0;
}

int target_rows_write(struct target *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	struct writing x = {.h = h,
			    .g = g,
			    .rejects = rejects,
			    .constraints =
				    &h->session.w->scenario->constraints};
	const struct settle settle = {.ctx = &x,
				      .g = g,
				      .keys = h->keys,
				      .n_keys = h->n_keys,
				      .write = write_row,
				      .join = join_rows,
				      .yield = yield_link};
	int rc = settle_rows(&settle, e);

	if (rc || rejects->n == 0)
		return rc;
	if (x.has_yielded) {
		h->open->contents = x.unyielded;
		rc = settle_tell_again(g, rejects, encode_existing, h, e);
	}
	return rc ? rc : err_set(e, ERR_DATA, "rows were refused");
}
