#include "connectors/common/tracking/reader.h"

#include <stdlib.h>

#include "connectors/common/tracking/layout.h"
#include "connectors/interface/apply_abilities.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

struct live_reader {
	const struct connector_read *read;
	struct reader_handle *inner;
	struct connector_table wide; /* has the flag as its last field */
	uint32_t n_fields;           /* without the flag */
	struct arena arena;

	/* These belong to the call in progress. */
	const struct reader_sink *sink;
	size_t n_given;
};

static struct live_reader *live_of(struct reader_handle *h)
{
	return (struct live_reader *)(void *)h;
}

static void live_close(struct reader_handle *h)
{
	struct live_reader *r = live_of(h);

	if (!r)
		return;
	r->read->close(r->inner);
	arena_free(&r->arena);
	free(r);
}

static int open_inner(const struct reader_source *s,
		      const struct connector_table *table,
		      struct reader_handle **out, struct err *e)
{
	return s->session
		       ? s->k->apply.sql.open_reader(s->session, table, out, e)
		       : s->k->read.open(s->target, table, out, e);
}

/* A plan and shadow mode read a table before Synod has added the flag. */
static bool lacks_flag(const struct err *e, const char *flag)
{
	return e->code == ERR_SCHEMA && flag &&
	       (strcmp(e->about.column, flag) == 0 || strstr(e->text, flag));
}

int tracking_reader_open(const struct reader_source *source,
			 const struct connector_table *table,
			 struct reader_handle **out, struct err *e)
{
	const struct tracking_options o =
		tracking_options_of(source->k, source->target->connection);
	const char *flag = table->table->id < TRACKING_FIRST_ID
				   ? o.columns[TRACKING_DELETED]
				   : NULL;
	const char *const columns[TRACKING__N] = {[TRACKING_DELETED] = flag};
	struct live_reader *r = mem_zero(1, sizeof *r);
	struct err why = {0};

	arena_init(&r->arena, 4096);
	r->read = &source->k->read;
	r->n_fields = (uint32_t)table->table->n_fields;
	r->wide = layout_widen(table, columns, &r->arena);
	int rc = open_inner(source, &r->wide, &r->inner, &why);

	/* A target without SQL looks at the table only when it is read. */
	if (rc == 0 && flag && source->k->kind == NATIVE_NONE &&
	    (table->refuses_null_keys || table->wants_unknown))
		(void)r->read->find(r->inner, NULL, 0, &(struct reader_sink){0},
				    &why);
	if (lacks_flag(&why, flag)) {
		r->read->close(r->inner);
		r->inner = NULL;
		rc = open_inner(source, table, &r->inner, &why);
	}
	if (rc) {
		live_close((struct reader_handle *)(void *)r);
		return err_copy(e, &why);
	}
	*out = (struct reader_handle *)(void *)r;
	return 0;
}

static void give_if_live(void *ctx, const struct reader_row *row)
{
	struct live_reader *r = ctx;
	struct reader_row narrow = *row;

	if (row->n_values > r->n_fields) {
		const struct value *flag = &row->values[r->n_fields];

		if (flag->state == VALUE_SET && flag->type == VALUE_BOOL &&
		    flag->boolean)
			return;
		narrow.n_values = r->n_fields;
	}
	r->n_given++;
	r->sink->row(r->sink->ctx, &narrow);
}

static struct reader_sink begin_call(struct live_reader *r,
				     const struct reader_sink *sink)
{
	r->sink = sink;
	r->n_given = 0;
	return (struct reader_sink){r, give_if_live};
}

/* Callers resume after the last key that they got, so a page is never empty. */
static int live_next(struct reader_handle *h, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	struct live_reader *r = live_of(h);
	const struct reader_sink own = begin_call(r, sink);
	int rc = 1;

	while (rc > 0 && r->n_given == 0)
		rc = r->read->next(r->inner, max, &own, e);
	return rc;
}

static int live_find(struct reader_handle *h, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e)
{
	struct live_reader *r = live_of(h);
	const struct reader_sink own = begin_call(r, sink);

	return r->read->find(r->inner, keys, n, &own, e);
}

static int live_find_by(struct reader_handle *h,
			const struct reader_match *match,
			const struct reader_sink *sink, struct err *e)
{
	struct live_reader *r = live_of(h);
	const struct reader_sink own = begin_call(r, sink);

	return r->read->find_by(r->inner, match, &own, e);
}

static int live_referrers(struct reader_handle *h,
			  const struct apply_referrers *to, struct err *e)
{
	return live_of(h)->read->referrers(live_of(h)->inner, to, e);
}

static void live_seek(struct reader_handle *h, struct bytes after)
{
	live_of(h)->read->seek(live_of(h)->inner, after);
}

static uint64_t live_estimate(struct reader_handle *h)
{
	return live_of(h)->read->estimate(live_of(h)->inner);
}

static void live_interrupt(struct reader_handle *h)
{
	live_of(h)->read->interrupt(live_of(h)->inner);
}

/* There are no checksums, because they would include the marked rows. */
struct connector_read tracking_reader_functions(const struct connector *k)
{
	return (struct connector_read){
		.next = live_next,
		.find = live_find,
		.find_by = k->read.find_by ? live_find_by : NULL,
		.referrers = k->read.referrers ? live_referrers : NULL,
		.seek = k->read.seek ? live_seek : NULL,
		.estimate = live_estimate,
		.interrupt = live_interrupt,
		.close = live_close};
}
