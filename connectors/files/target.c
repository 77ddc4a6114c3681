#include "connectors/files/target.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/common/aws/sigv4.h"
#include "connectors/common/event/put.h"
#include "connectors/files/files.h"
#include "connectors/files/handout.h"
#include "connectors/files/target_plan.h"
#include "proto/definition.pb-c.h"

enum {
	/* Of all files that are being made. Beyond: the largest one is ended,
	 * and its table gets another. */
	SHEETS_BYTES_MAX = 32 << 20,
	ARENA_BYTES = 16384
};

/* A file that is being made. */
struct output_draft {
	struct sheet sheet;
	int64_t slot; /* its partition */
	uint64_t first_index, last_index;
	struct output_draft *next;
};

struct file_table {
	struct lake_table plan;
	struct output_draft *drafts;
	struct file_table *next; /* among those of the handle */
};

struct apply_handle {
	struct lake_settings settings;
	struct store store;
	struct handout handout;
	struct arena arena, row_arena;
	const struct meter_board *meters;
	const struct connector_table *first;
	struct file_table *tables; /* of the setup */
	/* A file has one set of columns, so each earlier version of a table
	 * counts as a table. These come first in the list, oldest first. */
	struct file_table *list;

	/* -- of the transaction at hand -- */
	struct handout_state state;
	struct value_buf files; /* for its manifest */
	size_t n_bytes;         /* of its drafts */
};

/* -- files ----------------------------------------------------------------- */
static void drop_draft(struct apply_handle *h, struct output_draft **link)
{
	struct output_draft *d = *link;

	*link = d->next;
	h->n_bytes -= sheet_bytes(&d->sheet);
	sheet_clear(&d->sheet);
	free(d);
}

static void drop_drafts(struct apply_handle *h)
{
	for (struct file_table *t = h->list; t; t = t->next)
		while (t->drafts)
			drop_draft(h, &t->drafts);
}

static const char *name_of(struct apply_handle *h, const struct file_table *t,
			   const struct output_draft *d)
{
	const int64_t us = d->slot * h->settings.slot_us;
	struct value_buf name = {0};
	char rest[STORE_NAME_BYTES];

	put_raw(&name, t->plan.folder);
	if (h->settings.slot_us) {
		put_raw(&name, "/" LAKE_DATE "=");
		put_date(&name, us / PUT_DAY_US);
	}
	if (h->settings.slot_us == LAKE_HOUR_US) {
		put_raw(&name, "/" LAKE_HOUR "=");
		put_padded(&name, (uint64_t)d->slot % 24, 2);
	}
	snprintf(rest, sizeof rest,
		 "/%020" PRIu64 "-%020" PRIu64 "-%s-%04zu.%s", d->first_index,
		 d->last_index, h->handout.writer, h->handout.n_parts + 1,
		 h->settings.format);
	value_buf_put(&name, rest, strlen(rest) + 1);
	return (const char *)value_buf_end(&name, &h->row_arena).data;
}

static void put_columns(struct value_buf *out, const struct sheet_layout *l)
{
	const Synod__Definition__Table *of = l->table.of->table;

	for (size_t i = 0; i < l->table.n; i++) {
		const struct warehouse_column *c = &l->columns[i];

		put_raw(out, i ? ",{\"name\":" : "{\"name\":");
		put_text(out, c->name);
		put_raw(out, ",\"type\":");
		put_text(out,
			 value_type_name(
				 (enum value_type)of->fields[c->field]->type));
		put_raw(out, c->is_key ? ",\"key\":true}" : "}");
	}
}

static void note_file(struct value_buf *out, const char *name,
		      const struct sheet *s, struct bytes data)
{
	char digest[SIGV4_HEX_BYTES];

	sigv4_digest(data, digest);
	put_raw(out, out->len ? ",\n{\"path\":" : "\n{\"path\":");
	put_text(out, name);
	put_raw(out, ",\"table\":");
	put_text(out, s->layout->table.of->side->table);
	put_raw(out, ",\"rows\":");
	put_u64(out, s->n_rows);
	put_raw(out, ",\"bytes\":");
	put_u64(out, data.len);
	put_raw(out, ",\"sha256\":");
	put_text(out, digest);
	put_raw(out, ",\"columns\":[");
	put_columns(out, s->layout);
	put_raw(out, "]}");
}

static int end_draft(struct apply_handle *h, const struct file_table *t,
		     struct output_draft **link, struct err *e)
{
	struct sheet *s = &(*link)->sheet;
	const char *name = name_of(h, t, *link);
	const struct bytes data = sheet_end(s);
	const int rc = handout_add(&h->handout, name, data, e);

	meter_add(h->meters, METER_FILES, rc == 0);
	meter_add(h->meters, METER_BYTES, rc ? 0 : data.len);
	note_file(&h->files, name, s, data);
	drop_draft(h, link);
	return rc;
}

static int end_largest(struct apply_handle *h, struct err *e)
{
	struct output_draft **largest = NULL;
	const struct file_table *of = NULL;

	for (struct file_table *t = h->list; t; t = t->next)
		for (struct output_draft **d = &t->drafts; *d; d = &(*d)->next)
			if (!largest ||
			    sheet_bytes(&(*d)->sheet) >
				    sheet_bytes(&(*largest)->sheet)) {
				largest = d;
				of = t;
			}
	return largest ? end_draft(h, of, largest, e) : 0;
}

static int add_manifest(struct apply_handle *h, struct err *e)
{
	struct value_buf text = {0};
	char name[STORE_NAME_BYTES], head[STORE_NAME_BYTES];

	h->state.n_manifests++;
	snprintf(name, sizeof name, "_manifest/%s/%020" PRIu64 ".json",
		 h->handout.writer, h->state.n_manifests);
	snprintf(head, sizeof head,
		 "{\"manifest\":%" PRIu64 ",\"index\":%" PRIu64
		 ",\"sequence\":%" PRIu64 ",\"format\":\"%s\",\"files\":[",
		 h->state.n_manifests, h->state.index, h->state.n_changes,
		 h->settings.format);
	put_raw(&text, head);
	put_bytes(&text, value_buf_view(&h->files));
	put_raw(&text, "\n]}\n");
	const int rc = handout_add(&h->handout, name, value_buf_view(&text), e);

	value_buf_free(&text);
	return rc;
}

/* The manifest is the last to appear, so all that it names is there. */
static int commit(struct apply_handle *h, uint64_t index, struct err *e)
{
	int rc = 0;

	h->state.index = index;
	for (struct file_table *t = h->list; t; t = t->next)
		while (rc == 0 && t->drafts)
			rc = end_draft(h, t, &t->drafts, e);
	if (rc == 0 && h->files.len)
		rc = add_manifest(h, e);
	return rc ? rc : handout_commit(&h->handout, &h->state, e);
}

/* -- rows ------------------------------------------------------------------ */
/* NULL: the format cannot hold the columns of the row's version. */
static struct file_table *find_table(struct apply_handle *h,
				     const struct apply_row *row, struct err *e)
{
	struct file_table **link = &h->list;
	struct file_table t = {.next = h->tables};

	if (!row->version)
		return &h->tables[row->table - h->first];
	for (; *link != h->tables; link = &(*link)->next)
		if ((*link)->plan.layout.table.of == row->version)
			return *link;
	if (lake_plan_table(row->version, &h->settings, &h->arena, &t.plan, e))
		return NULL;
	*link = arena_copy(&h->arena, &t, sizeof t);
	return *link;
}

static struct output_draft *find_draft(struct apply_handle *h,
				       struct file_table *t,
				       const struct apply_row *row)
{
	const int64_t us =
		row->commit_us > 0 ? row->commit_us : connector_wall_us();
	const int64_t slot = h->settings.slot_us ? us / h->settings.slot_us : 0;
	struct output_draft *d = t->drafts;

	while (d && d->slot != slot)
		d = d->next;
	if (d)
		return d;
	d = mem_zero(1, sizeof *d);
	*d = (struct output_draft){
		.slot = slot, .first_index = row->index, .next = t->drafts};
	sheet_init(&d->sheet, &t->plan.layout);
	h->n_bytes += sheet_bytes(&d->sheet);
	t->drafts = d;
	return d;
}

static struct value text_value(struct bytes text)
{
	return (struct value){
		.state = VALUE_SET, .type = VALUE_TEXT, .bytes = text};
}

static struct value number_value(enum value_type type, int64_t n)
{
	return (struct value){
		.state = n ? VALUE_SET : VALUE_NULL, .type = type, .i64 = n};
}

/* The columns that a change of a row does not tell, as a list of JSON. */
static struct value unchanged_of(const struct warehouse_table *t,
				 const struct value *values,
				 struct arena *arena)
{
	struct value_buf list = {0};

	for (size_t i = 0; i < t->n; i++) {
		if (value_is_told(&values[i]))
			continue;
		put_char(&list, list.len ? ',' : '[');
		put_text(&list, t->columns[i].name);
	}
	if (list.len == 0)
		return (struct value){.state = VALUE_ABSENT};
	put_char(&list, ']');
	return text_value(value_buf_end(&list, arena));
}

/* NULL: it tells no values. */
static const char *op_with_values(const struct change *c)
{
	if (c->op == CHANGE_READ)
		return "load";
	if (c->op != CHANGE_PUT && c->op != CHANGE_PATCH &&
	    c->op != CHANGE_MOVE)
		return NULL;
	return c->is_insert || c->is_key_changed || c->op == CHANGE_MOVE
		       ? "insert"
		       : "update";
}

static int add_line(struct apply_handle *h, const struct apply_row *row,
		    struct err *e)
{
	struct file_table *t = find_table(h, row, e);

	if (!t)
		return ERR_DATA;
	const struct warehouse_table *of = &t->plan.layout.table;
	const struct change *c = &row->change;
	struct value *values =
		arena_zero(&h->row_arena, t->plan.layout.n, sizeof *values);
	struct value *own = values + of->n;
	struct output_draft *d = find_draft(h, t, row);
	const char *op = op_with_values(c);

	if (op) {
		warehouse_values(of, c->key, row->values, c->n_values, values);
		own[SHEET_UNCHANGED] = unchanged_of(of, values, &h->row_arena);
	} else {
		warehouse_values(of, c->key, row->old, of->of->table->n_fields,
				 values);
		op = c->op == CHANGE_TRUNCATE ? "truncate" : "delete";
	}
	own[SHEET_OP] = text_value(bytes_of_text(op));
	own[SHEET_SEQUENCE] =
		number_value(VALUE_INT64, (int64_t)++h->state.n_changes);
	own[SHEET_INDEX] = number_value(VALUE_INT64, (int64_t)row->index);
	own[SHEET_TIME] = number_value(VALUE_TIMESTAMP, row->commit_us);
	d->last_index = row->index;
	h->n_bytes -= sheet_bytes(&d->sheet);
	const int rc = sheet_add(&d->sheet, values, &h->row_arena, e);

	h->n_bytes += sheet_bytes(&d->sheet);
	return rc;
}

/* A delete says what the row was only as far as the format holds that. */
static int add_row(struct apply_handle *h, const struct apply_row *row,
		   struct err *e)
{
	struct apply_row gone = *row;

	gone.old = NULL;
	gone.change.op = CHANGE_DELETE;
	if (row->change.op == CHANGE_MOVE) {
		gone.change.key = row->change.old_key;
		if (add_line(h, &gone, e))
			return ERR_DATA;
	}
	const uint64_t n_changes = h->state.n_changes;
	const int rc = add_line(h, row, e);

	if (rc == 0 || row->change.op != CHANGE_DELETE)
		return rc;
	h->state.n_changes = n_changes;
	return add_line(h, &gone, e);
}

/* A replay would bring the same value again. */
static void reject(struct apply_rejects *rejects, size_t row,
		   const struct err *why)
{
	struct err whole = {0};

	err_set(&whole, ERR_DATA, "%.300s, then discard this dead letter",
		why->text);
	warehouse_reject(rejects, row, &whole);
}

int lake_write(struct apply_handle *h, const struct apply_group *g,
	       struct apply_rejects *rejects, struct err *e)
{
	int rc = 0;

	if (!g->has_begun) {
		drop_drafts(h);
		handout_abort(&h->handout);
		h->state = h->handout.state;
		h->files.len = 0;
	}
	if (g->from_index != h->handout.state.index)
		return err_set(
			e, ERR_FENCED,
			"%.300s has an unexpected checkpoint" ADVICE_FENCED,
			h->store.path);
	for (size_t i = 0; rc == 0 && i < g->n; i++) {
		arena_clear(&h->row_arena);
		if (add_row(h, &g->rows[i], e))
			reject(rejects, i, e);
		if (rejects->n)
			drop_drafts(h);
		else if (h->n_bytes > SHEETS_BYTES_MAX)
			rc = end_largest(h, e);
	}
	if (rejects->n)
		return err_set(e, ERR_DATA, "%s", rejects->list[0].text);
	return rc || g->goes_on ? rc : commit(h, g->to_index, e);
}

/* -- its life -------------------------------------------------------------- */
int lake_open(const struct apply_setup *setup, struct apply_handle **out,
	      uint64_t *applied_index, struct err *e)
{
	const struct option_source o = files_options(&setup->target);
	struct apply_handle *h = mem_zero(1, sizeof *h);
	int rc = lake_read_settings(&o, &h->settings, e);

	arena_init(&h->arena, ARENA_BYTES);
	arena_init(&h->row_arena, ARENA_BYTES);
	h->meters = setup->target.meters;
	h->first = setup->tables;
	h->tables = arena_zero(&h->arena, setup->n_tables, sizeof *h->tables);
	for (size_t i = setup->n_tables; i-- > 0;) {
		h->tables[i].next = h->list;
		h->list = &h->tables[i];
	}
	for (size_t i = 0; rc == 0 && i < setup->n_tables; i++)
		rc = lake_plan_table(&setup->tables[i], &h->settings, &h->arena,
				     &h->tables[i].plan, e);
	if (rc || (rc = store_open(&h->store, &o, e)) ||
	    (rc = handout_open(&h->handout, &h->store, setup, e))) {
		lake_close(h);
		return rc;
	}
	*applied_index = h->handout.state.index;
	*out = h;
	return 0;
}

int64_t lake_period_us(const struct apply_handle *h)
{
	return h->settings.warehouse.every_us;
}

void lake_interrupt(struct apply_handle *h)
{
	store_interrupt(&h->store);
}

void lake_close(struct apply_handle *h)
{
	if (!h)
		return;
	drop_drafts(h);
	handout_close(&h->handout);
	store_close(&h->store);
	value_buf_free(&h->files);
	arena_free(&h->arena);
	arena_free(&h->row_arena);
	free(h);
}
