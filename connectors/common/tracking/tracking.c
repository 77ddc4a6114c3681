/* Builds the wrapping connectors, and passes on the calls that need no more
 * than the wrapped handle. */
#include "connectors/common/tracking/tracking.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/tracking/catalog.h"
#include "connectors/common/tracking/layer.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { WRAPPERS_MAX = 16 };

/* A connector's functions get no context, so they find the wrapped one here.
 * Entries are added under the lock, and never change. */
static struct {
	const struct connector *plain;
	struct connector wrapper;
} wrappers[WRAPPERS_MAX];
static size_t n_wrappers;
static pthread_mutex_t wrappers_lock = PTHREAD_MUTEX_INITIALIZER;

static const struct connector *find_plain(const char *type)
{
	const struct connector *k = NULL;

	pthread_mutex_lock(&wrappers_lock);
	for (size_t i = 0; i < n_wrappers; i++)
		if (strcmp(wrappers[i].plain->type, type) == 0)
			k = wrappers[i].plain;
	pthread_mutex_unlock(&wrappers_lock);
	CHECK(k);
	return k;
}

const struct connector *tracking_wrapped(const struct connector_target *t)
{
	return find_plain(t->connection->type);
}

bool tracking_wraps(const struct connector *k)
{
	return k && k->apply.open == layer_open;
}

const struct connector *tracking_plain(const struct connector *k)
{
	return tracking_wraps(k) ? find_plain(k->type) : k;
}

/* A table that was renamed keeps its history, although the option still has an
 * earlier name. A side without tables of its own takes the source's names. */
bool tracking_has_history(const struct tracking_options *o,
			  const Synod__Definition__Table *table,
			  const Synod__Definition__Side *side)
{
	const Synod__Definition__Side *source = table->sides[0];
	const char *const names[] = {
		layout_final_name(side), side->former, side->listed_as,
		strcmp(source->table, side->table) == 0 ? source->listed_as
							: ""};
	bool is_selected = false;

	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		is_selected |= names[i][0] && tracking_selects(o, names[i]);
	return is_selected && !keyless_is(table);
}

/* -- calls that are passed on ---------------------------------------------- */
static const struct connector_apply *apply_of(const struct apply_handle *h)
{
	return &layer_of(h)->source.k->apply;
}

static int pass_flush(struct apply_handle *h, struct err *e)
{
	return apply_of(h)->durability.flush(layer_of(h)->inner, e);
}

static int64_t pass_unsynced_us(const struct apply_handle *h)
{
	return apply_of(h)->durability.unsynced_us(layer_of(h)->inner);
}

static bool pass_has_partial_group(const struct apply_handle *h)
{
	return apply_of(h)->durability.has_partial_group(layer_of(h)->inner);
}

static int64_t pass_period_us(const struct apply_handle *h)
{
	return apply_of(h)->pacing.period_us(layer_of(h)->inner);
}

/* An idle sync gets its history tables here. */
static int seed_and_maintain(struct apply_handle *h, struct err *e)
{
	const int rc = layer_seed(layer_of(h), NULL, e);

	if (rc || !apply_of(h)->maintenance.step)
		return rc;
	return apply_of(h)->maintenance.step(layer_of(h)->inner, e);
}

static int pass_list_dependencies(struct apply_handle *h,
				  const struct apply_row *rows, size_t n,
				  struct row_deps *r, struct err *e)
{
	struct layer *l = layer_of(h);

	l->n_out = 0;
	for (size_t i = 0; i < n; i++) {
		l->row = &rows[i];
		(void)rows_pass(l, layer_table(l, rows[i].table));
	}
	const int rc = apply_of(h)->references.list_dependencies(
		l->inner, l->out, n, r, e);

	l->n_out = 0;
	arena_clear(&l->out_arena);
	return rc;
}

static int pass_is_referenced(struct apply_handle *h,
			      const struct connector_table *t, struct err *e)
{
	const struct layer *l = layer_of(h);

	for (size_t i = 0; i < l->n_tables; i++)
		if (l->tables[i].plain->table->id == t->table->id)
			return apply_of(h)->references.is_referenced(
				l->inner, l->tables[i].wide, e);
	return apply_of(h)->references.is_referenced(l->inner, t, e);
}

static int pass_list_foreign_keys(struct apply_handle *h,
				  const struct apply_referrers *to,
				  struct err *e)
{
	return apply_of(h)->references.list_foreign_keys(layer_of(h)->inner, to,
							 e);
}

static int pass_checkpoint(struct apply_handle *h, uint64_t *out, struct err *e)
{
	return apply_of(h)->monitor.checkpoint(layer_of(h)->inner, out, e);
}

static int pass_look(struct apply_handle *h, size_t table,
		     struct apply_sight *out, struct err *e)
{
	return apply_of(h)->monitor.look(layer_of(h)->inner,
					 layer_of(h)->n_added + table, out, e);
}

static int pass_count_writes(struct apply_handle *h, struct apply_writes *out,
			     struct err *e)
{
	const struct layer *l = layer_of(h);
	struct apply_writes *all =
		mem_zero(l->n_added + l->n_tables + 1, sizeof *all);
	const int rc = apply_of(h)->monitor.count_writes(l->inner, all, e);

	for (size_t i = 0; i < l->n_tables; i++)
		out[i] = all[l->n_added + i];
	free(all);
	return rc;
}

static void pass_expire_cache(struct apply_handle *h)
{
	apply_of(h)->monitor.expire_cache(layer_of(h)->inner);
}

static int pass_run(struct apply_handle *h, const char *sql, struct err *e)
{
	return apply_of(h)->sql.run(layer_of(h)->inner, sql, e);
}

static int open_session_reader(struct apply_handle *h,
			       const struct connector_table *table,
			       struct reader_handle **out, struct err *e)
{
	return tracking_reader_open(&layer_of(h)->source, table, out, e);
}

static int open_own_reader(const struct connector_target *t,
			   const struct connector_table *table,
			   struct reader_handle **out, struct err *e)
{
	const struct reader_source source = {.k = tracking_wrapped(t),
					     .target = t};

	return tracking_reader_open(&source, table, out, e);
}

/* -- the wrapper ----------------------------------------------------------- */
/* It omits all that would write rows past the layer or out of order: spans,
 * further sessions, speculation and pipelining. The monitor's samples and
 * row counts would include marked rows. */
static struct connector_apply wrap_apply(const struct connector_apply *a)
{
	const struct apply_durability *d = &a->durability;
	const struct apply_references *r = &a->references;

	return (struct connector_apply){
		.open = layer_open,
		.submit = layer_submit,
		.abort = a->abort ? layer_abort : NULL,
		.interrupt = layer_interrupt,
		.close = layer_close,
		.durability = {d->flush ? pass_flush : NULL,
			       d->unsynced_us ? pass_unsynced_us : NULL,
			       d->has_partial_group ? pass_has_partial_group
						    : NULL},
		.pacing.period_us = a->pacing.period_us ? pass_period_us : NULL,
		.maintenance.step = seed_and_maintain,
		.references = {r->list_dependencies ? pass_list_dependencies
						    : NULL,
			       r->is_referenced ? pass_is_referenced : NULL,
			       r->list_foreign_keys ? pass_list_foreign_keys
						    : NULL},
		.monitor.checkpoint = a->monitor.look ? pass_checkpoint : NULL,
		.monitor.look = a->monitor.look ? pass_look : NULL,
		.monitor.count_writes =
			a->monitor.count_writes ? pass_count_writes : NULL,
		.monitor.expire_cache =
			a->monitor.expire_cache ? pass_expire_cache : NULL,
		.sql.run = a->sql.run ? pass_run : NULL,
		.sql.open_reader =
			a->sql.open_reader ? open_session_reader : NULL};
}

static struct connector wrap(const struct connector *k)
{
	struct connector out = *k;

	CHECK(k->traits.has_transactions && k->traits.stores_checkpoint);
	CHECK(k->read.open);
	out.describe = tracking_describe;
	out.describe_all = tracking_describe_all;
	out.tables = tracking_tables;
	out.check = tracking_check;
	out.alter.read = k->alter.read ? tracking_read_model : NULL;
	out.capture = (struct connector_capture){0};
	out.apply = wrap_apply(&k->apply);
	out.read = tracking_reader_functions(k);
	out.read.open = open_own_reader;
	out.traits.wants_history = true;
	out.traits.has_replica_mode = false;
	/* States that outlive a call cannot be undone with it. */
	out.traits.undoes_calls &= k->apply.sql.open_reader != NULL;
	return out;
}

const struct connector *
tracking_connector(const struct connector *k,
		   const Synod__Definition__Connection *connection)
{
	const struct tracking_options o = tracking_options_of(k, connection);
	size_t i = 0;

	if (!k || !tracking_is_on(&o) || tracking_wraps(k))
		return k;
	pthread_mutex_lock(&wrappers_lock);
	while (i < n_wrappers && wrappers[i].plain != k)
		i++;
	CHECK(i < WRAPPERS_MAX);
	if (i == n_wrappers) {
		wrappers[i].plain = k;
		wrappers[i].wrapper = wrap(k);
		n_wrappers++;
	}
	pthread_mutex_unlock(&wrappers_lock);
	return &wrappers[i].wrapper;
}
