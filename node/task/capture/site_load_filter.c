/* Of a load for sites that join, what none of them holds stays out of the
 * log. Of the load of a site that returns, so do the rows that it had when it
 * left: only their keys are told (docs/internals/design/join.md). */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/ledger/row_filter/join.h"
#include "connectors/interface/connector.h"
#include "node/task/capture/inner.h"
#include "node/task/reconcile/compare/inventory.h"
#include "proto/comparison.h"

struct sieve {
	const struct catalog_table *table;
	connection_set joining; /* rows of these alone pass; 0: all do */
	struct inventory old;   /* rows that do not; sorted when it is ready */
};

/* -- which tables ---------------------------------------------------------- */
static bool may_be_sifted(const struct capture *c,
			  const struct catalog_table *t)
{
	const uint32_t id = capture_connection(c);

	return catalog_side(t, id)->inventory_id ||
	       (t->parts && ledger_join_gives(t, id));
}

void capture_sift_end(struct capture *c)
{
	for (size_t i = 0; i < c->sift.n; i++)
		inventory_clear(&c->sift.list[i].old);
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
	x->awaited = x->n ? capture_decided(c) : 0;
}

/* An inventory counts until the site has been compared. */
static void read_sieves(const struct kv *kv, void *arg)
{
	struct capture *c = arg;
	const uint32_t id = capture_connection(c);

	for (size_t i = 0; i < c->sift.n; i++) {
		struct sieve *s = &c->sift.list[i];
		const struct resync_replica copy = {
			.table_id = s->table->table->id, .connection_id = id};
		const uint32_t old_id =
			catalog_side(s->table, id)->inventory_id;
		const connection_set served =
			ledger_join_served(kv, s->table, id);

		if (served)
			s->joining =
				s->table->targets & ~served & ~catalog_bit(id);
		if (old_id && resync_replica_requested(kv, copy))
			inventory_read(&s->old, kv, old_id);
	}
}

static void read_nothing(const struct kv *kv, void *arg)
{
}

bool capture_sift_is_ready(struct capture *c)
{
	const struct task_ports *p = c->ports;
	struct capture_sift *x = &c->sift;

	if (x->awaited == 0)
		return true;
	if (p->state(p->ctx, read_nothing, NULL) < x->awaited)
		return false;
	x->awaited = 0;
	p->state(p->ctx, read_sieves, c);
	for (size_t i = 0; i < x->n; i++)
		inventory_sort(&x->list[i].old);
	return true;
}

/* -- their rows ------------------------------------------------------------ */
static struct sieve *sieve_of(const struct capture *c, uint32_t table_id)
{
	for (size_t i = 0; i < c->sift.n; i++)
		if (c->sift.list[i].table->table->id == table_id)
			return &c->sift.list[i];
	return NULL;
}

static bool is_for_joining(const struct sieve *s,
			   const struct comparison_row *row)
{
	const struct comparison_homes homes =
		comparison_homes(s->table->table, row);

	return !s->joining || ((homes.in | homes.unknown) & s->joining);
}

static bool is_streamed_anywhere(const struct capture *c,
				 const Synod__Definition__Table *t,
				 size_t field)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const uint32_t id = t->sides[i]->connection_id;
		const struct connector *k =
			task_connector(c->spec, c->ports, id);
		const struct connector_table side = {.table = t,
						     .side = t->sides[i]};

		if (k && connector_streams(
				 k, catalog_connection(c->spec->catalog, id),
				 &side, field))
			return true;
	}
	return false;
}

/* A digest is made of a large value itself, unless it is streamed
 * (canonical.c). */
static void unpack_cargo(const struct capture *c, const struct sieve *s,
			 size_t field, struct value *v)
{
	struct cargo name;

	if (!cargo_open(v, &name) ||
	    (name.len > LIMIT_APART_BYTES &&
	     is_streamed_anywhere(c, s->table->table, field)))
		return;
	const struct cargo_item *item =
		cargo_list_find(&c->writer.cargo, name.digest);

	if (!item || !item->content)
		return;
	v->type = name.type;
	v->bytes = blob_bytes(item->content);
}

static bool is_old(const struct capture *c, const struct sieve *s,
		   const struct change *change, struct value *values)
{
	const struct reader_row row = {.values = values,
				       .n_values = change->n_values};
	struct value_buf buf = {0};

	if (inventory_count(&s->old) == 0)
		return false;
	for (uint32_t i = 0; i < change->n_values; i++)
		unpack_cargo(c, s, i, &values[i]);
	const uint64_t digest = compare_digest(s->table->table, &row, &buf);
	value_buf_free(&buf);
	return inventory_has(&s->old, digest) ||
	       inventory_has(&s->old, ledger_inventory_unsure(change->key));
}

static void sift_row(const struct capture *c, const struct sieve *s,
		     const struct change *change, struct change_writer *out)
{
	struct value *values =
		mem_alloc((change->n_values + 1) * sizeof *values);
	const struct comparison_row row = {values, change->n_values};

	CHECK(!change_values(change, values));
	if (is_old(c, s, change, values))
		change_add(out,
			   &(struct change_row){.op = CHANGE_ABSENT,
						.table_id = change->table_id,
						.key = change->key});
	else if (is_for_joining(s, &row))
		change_add_again(out, change);
	free(values);
}

static void sift_txn(struct capture *c, struct change_reader *r,
		     const struct change_txn *txn, struct change_writer *out)
{
	const bool is_segment = txn->kind == TXN_SEGMENT;
	struct change change;

	change_begin(out, is_segment ? TXN_LOCAL : txn->kind, txn->stamp_us);
	while (change_next(r, &change) > 0) {
		const struct sieve *s =
			txn->kind == TXN_LOAD && change.op == CHANGE_READ
				? sieve_of(c, change.table_id)
				: NULL;
		if (s)
			sift_row(c, s, &change, out);
		else
			change_add_again(out, &change);
	}
	if (is_segment)
		change_segment(out);
	else
		change_end(out);
}

/* False: nothing of what was polled is to be sifted. */
static bool survey_polled(struct capture *c)
{
	struct change_reader r;
	struct change_txn txn;
	struct change change;
	bool has_any = false;

	change_reader_init(&r, value_buf_view(&c->writer.buf));
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &change) > 0) {
			struct sieve *s =
				txn.kind == TXN_LOAD || change.is_early
					? sieve_of(c, change.table_id)
					: NULL;
			if (s && ledger_join_is_ended_by(s->table, &change))
				s->joining = 0;
			has_any |=
				s && (s->joining || inventory_count(&s->old));
		}
	return has_any;
}

void capture_sift(struct capture *c)
{
	struct change_writer out;
	struct origin_reader origins;
	struct change_reader r;
	struct change_txn txn;

	if (c->sift.n == 0 || !survey_polled(c))
		return;
	change_writer_init(&out);
	change_reader_again(&r, &origins, &c->writer);
	while (change_next_txn(&r, &txn) > 0)
		if (txn.kind == TXN_ECHO)
			change_echo(&out, txn.task_id, txn.applied_index);
		else
			sift_txn(c, &r, &txn, &out);
	change_writer_replace(&c->writer, &out);
}
