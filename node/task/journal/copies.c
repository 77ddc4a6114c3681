#include "node/task/journal/copies.h"

#include "base/check.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "connectors/interface/row_deps.h"

enum { SCAN_ROWS = 1000, SEARCH_ROWS = 100000 };

struct copy {
	struct bytes key; /* which all identical rows share */
	struct value *values;
	uint32_t nth;
	uint64_t n_present;
	struct repair_write *write;
};

struct counting {
	const struct put_back *page;
	const struct connector_table *table;
	struct copy *copies;
	size_t n;
	size_t from, to; /* the copies that the current read is for */
	size_t n_read;
	struct arena arena;
};

static void list_copies(struct counting *x)
{
	const struct put_back *p = x->page;

	x->copies = arena_zero(&x->arena, p->n, sizeof *x->copies);
	for (size_t i = 0; i < p->n; i++) {
		const struct change c = image_decode(p->rows[i].before);
		const uint32_t number = replaced_row_copy(&p->rows[i]);

		if (!(number & COPIES_ARE_ALL) ||
		    !image_is_delete(p->rows[i].after) ||
		    p->writes[i].outcome != REPAIR_PENDING)
			continue;
		struct value *values =
			arena_zero(&x->arena, p->table->n_fields + c.n_values,
				   sizeof *values);

		CHECK(!change_values(&c, values));
		x->copies[x->n++] =
			(struct copy){c.key, values, number & ~COPIES_ARE_ALL,
				      0, &p->writes[i]};
	}
}

static void count_row(void *ctx, const struct reader_row *row)
{
	struct counting *x = ctx;

	x->n_read++;
	for (size_t i = x->from; i < x->to; i++)
		x->copies[i].n_present +=
			bytes_compare(x->copies[i].key, row->key) == 0;
}

/* Every database compares these types exactly, and most foreign keys have one.
 */
static bool is_searchable(const struct counting *x, uint32_t field)
{
	for (size_t i = 0; i < x->n; i++) {
		const struct value *v = &x->copies[i].values[field];

		if (v->state != VALUE_SET ||
		    (v->type != VALUE_INT64 && v->type != VALUE_UUID))
			return false;
	}
	return true;
}

/* False: the table has to be scanned instead. */
static bool search_copies(struct counting *x, struct reader_handle *reader)
{
	const size_t n_fields = x->table->table->n_fields;
	uint32_t *fields = arena_zero(&x->arena, n_fields, sizeof *fields);
	size_t n = 0;
	struct err e = {0};

	for (uint32_t i = 0; i < n_fields && n < ROW_DEPS_COLUMNS; i++)
		if (is_searchable(x, i))
			fields[n++] = i;
	if (n == 0 || !x->page->connector->read.find_by)
		return false;
	struct value *values = arena_zero(&x->arena, x->n * n, sizeof *values);

	for (size_t i = 0; i < x->n * n; i++)
		values[i] = x->copies[i / n].values[fields[i % n]];
	for (x->from = 0; x->from < x->n; x->from = x->to) {
		x->to = x->n - x->from > READER_TUPLES_MAX
				? x->from + READER_TUPLES_MAX
				: x->n;
		const struct reader_match match = {fields, values + x->from * n,
						   n, SEARCH_ROWS,
						   x->to - x->from};

		x->n_read = 0;
		if (x->page->connector->read.find_by(
			    reader, &match, &(struct reader_sink){x, count_row},
			    &e) ||
		    x->n_read >= SEARCH_ROWS)
			return false;
	}
	return true;
}

static int count_copies(struct counting *x, struct err *e)
{
	const struct connector_read *read = &x->page->connector->read;
	struct reader_handle *reader = NULL;
	int rc = 1;

	if (read->open(&x->page->target, x->table, &reader, e))
		return e->code;
	const bool is_counted = search_copies(x, reader);

	read->close(reader);
	if (is_counted)
		return 0;
	if (read->open(&x->page->target, x->table, &reader, e))
		return e->code;
	x->from = 0;
	for (x->to = 0; x->to < x->n; x->to++)
		x->copies[x->to].n_present = 0;
	while (rc > 0)
		rc = read->next(reader, SCAN_ROWS,
				&(struct reader_sink){x, count_row}, e);
	read->close(reader);
	return rc;
}

int copies_skip_present(const struct put_back *p,
			const struct connector_table *table, struct err *e)
{
	struct counting x = {.page = p, .table = table};

	arena_init(&x.arena, 65536);
	list_copies(&x);
	const int rc = x.n ? count_copies(&x, e) : 0;

	for (size_t i = 0; rc == 0 && i < x.n; i++) {
		const struct copy *c = &x.copies[i];

		x.from = i + 1;
		x.to = x.n;
		if (c->n_present >= c->nth)
			c->write->outcome = REPAIR_UNNEEDED;
		else
			count_row(&x, &(struct reader_row){.key = c->key});
	}
	arena_free(&x.arena);
	return rc;
}
