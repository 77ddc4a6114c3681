/* Sift: of a load for sites that join, what none of them holds stays out of the
 * log (docs/why/join.md). */
#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/ledger_join.h"
#include "node/task/capture_inner.h"
#include "proto/comparison.h"

struct sieve {
	const struct catalog_table *table;
	connection_set joining; /* rows of these alone pass; 0: all do */
};

/* -- which tables ---------------------------------------------------------- */
static bool may_be_sifted(const struct capture *c,
			  const struct catalog_table *t)
{
	return t->parts && ledger_join_gives(t, task_connection(c->spec->id));
}

void capture_sift_end(struct capture *c)
{
	free(c->sift.list);
	c->sift = (struct capture_sift){0};
}

void capture_sift_begin(struct capture *c)
{
	struct capture_sift *x = &c->sift;

	capture_sift_end(c);
	for (size_t i = 0; c->ports->state && i < c->tables.n; i++) {
		const struct connector_table *own = &c->tables.list[i];
		const struct catalog_table *t =
			catalog_table(c->spec->catalog, own->table->id);

		if (!may_be_sifted(c, t) ||
		    !task_has_to_load(c->spec, c->ports, t->table->id,
				      own->side))
			continue;
		x->list = mem_grow(x->list, (x->n + 1) * sizeof *x->list);
		x->list[x->n++] = (struct sieve){.table = t};
	}
	x->awaited = x->n ? c->ports->decided(c->ports->ctx) : 0;
}

static void read_sieves(const struct kv *kv, void *arg)
{
	struct capture *c = arg;
	const uint32_t id = task_connection(c->spec->id);

	for (size_t i = 0; i < c->sift.n; i++) {
		struct sieve *s = &c->sift.list[i];
		const connection_set served =
			ledger_join_served(kv, s->table, id);

		s->joining =
			served ? s->table->targets & ~served & ~catalog_bit(id)
			       : 0;
	}
}

bool capture_sift_is_ready(struct capture *c)
{
	struct capture_sift *x = &c->sift;

	if (x->awaited &&
	    c->ports->state(c->ports->ctx, read_sieves, c) >= x->awaited)
		x->awaited = 0;
	return x->awaited == 0;
}

/* -- their rows ------------------------------------------------------------ */
static struct sieve *sieve_of(const struct capture *c, uint32_t table_id)
{
	for (size_t i = 0; i < c->sift.n; i++)
		if (c->sift.list[i].table->table->id == table_id)
			return &c->sift.list[i];
	return NULL;
}

static bool is_wanted(const struct sieve *s, const struct comparison_row *row)
{
	const struct comparison_homes homes =
		comparison_homes(s->table->table, row);

	return !s->joining || ((homes.in | homes.unknown) & s->joining);
}

static void sift_row(const struct sieve *s, const struct change *change,
		     struct change_writer *out)
{
	struct value *values =
		mem_alloc((change->n_values + 1) * sizeof *values);

	CHECK(!change_values(change, values));
	if (is_wanted(s, &(struct comparison_row){values, change->n_values}))
		change_add_again(out, change);
	free(values);
}

static void sift_txn(struct capture *c, struct change_reader *r,
		     const struct change_txn *txn, struct change_writer *out)
{
	const bool is_part = txn->kind == TXN_PART;
	struct change change;

	change_begin(out, is_part ? TXN_LOCAL : txn->kind, txn->stamp_us);
	while (change_next(r, &change) > 0) {
		const struct sieve *s =
			txn->kind == TXN_LOAD && change.op == CHANGE_READ
				? sieve_of(c, change.table_id)
				: NULL;
		if (s)
			sift_row(s, &change, out);
		else
			change_add_again(out, &change);
	}
	if (is_part)
		change_part(out);
	else
		change_end(out);
}

/* False: nothing of what was polled is to be sifted. */
static bool survey(struct capture *c)
{
	struct change_reader r;
	struct change_txn txn;
	struct change change;
	bool has_any = false;

	change_reader_init(&r, capture_span(&c->writer.buf));
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &change) > 0) {
			struct sieve *s =
				txn.kind == TXN_LOAD || change.is_early
					? sieve_of(c, change.table_id)
					: NULL;
			if (s && ledger_join_is_ended_by(s->table, &change))
				s->joining = 0;
			has_any |= s && s->joining;
		}
	return has_any;
}

void capture_sift(struct capture *c)
{
	struct change_writer out;
	struct change_reader r;
	struct change_txn txn;

	if (c->sift.n == 0 || !survey(c))
		return;
	change_writer_init(&out);
	change_reader_init(&r, capture_span(&c->writer.buf));
	while (change_next_txn(&r, &txn) > 0)
		if (txn.kind == TXN_ECHO)
			change_echo(&out, txn.task_id, txn.applied_index);
		else
			sift_txn(c, &r, &txn, &out);
	change_writer_replace(&c->writer, &out);
}
