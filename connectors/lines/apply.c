/* The file as a target. It has neither transactions nor a checkpoint, so a line
 * may come twice behind a failure: then it has the same INDEX.ORDINAL.NTH. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/check.h"
#include "connectors/lines/lines.h"
#include "proto/definition.pb-c.h"

/* Of a value, and of what it may take when it is printed. */
enum { VALUE_BYTES_MAX = 200, PRINTED_BYTES = 8 * VALUE_BYTES_MAX };

struct apply_handle {
	int fd;
};

int lines_apply_open(const struct apply_setup *setup, struct apply_handle **out,
		     uint64_t *applied_index, struct err *e)
{
	int fd = lines_open(&setup->target, O_WRONLY | O_APPEND, e);

	if (fd < 0)
		return fd;
	*out = mem_zero(1, sizeof **out);
	(*out)->fd = fd;
	return 0;
}

static bool has_line_room(const struct apply_row *row)
{
	for (uint32_t i = 0; i < row->change.n_values; i++) {
		const struct value *v = &row->values[i];

		if (v->state == VALUE_SET && value_size(v) > VALUE_BYTES_MAX)
			return false;
	}
	return true;
}

static void print_values(FILE *out, const struct apply_row *row,
			 const struct value *values, size_t n)
{
	char text[PRINTED_BYTES];

	for (size_t i = 0; i < n; i++)
		if (value_is_told(&values[i]))
			fprintf(out, " %s=%s", row->table->side->columns[i],
				value_print(&values[i], text, sizeof text));
}

static void print_key(FILE *out, const char *label, struct bytes key)
{
	struct value_reader r = value_reader(key);
	char text[PRINTED_BYTES];

	for (struct value v; r.at < r.end && value_read(&r, &v);)
		fprintf(out, " %s=%s", label,
			value_print(&v, text, sizeof text));
}

static void print_origin(FILE *out, const struct apply_row *row)
{
	const struct origin_table *t = row->table->origin;
	const struct origin_place *p = row->origin;

	fprintf(out, " | %s %s.%s.%s", t->type, t->database, t->schema,
		t->table);
	for (size_t i = 0; i < row->table->table->n_fields; i++)
		if (!row->table->table->fields[i]->is_retired)
			fprintf(out, " %s", t->columns[i].native);
	fprintf(out, " | load=%u order=%" PRIu64 " txn=%" PRIu64 " at=%" PRIu64,
		p->load, p->order, p->txn_id, p->at);
	if (p->gtid.len)
		fprintf(out, " gtid=%.*s", (int)p->gtid.len,
			(const char *)p->gtid.data);
}

static void print_row(FILE *out, const struct apply_row *row)
{
	const struct change *c = &row->change;

	fprintf(out, "%" PRIu64 ".%" PRIu32 ".%" PRIu32 " %" PRId64 " %s %s",
		row->index, row->ordinal, row->nth, row->commit_us,
		row->table->side->table,
		c->is_insert ? "insert" : change_op_name(c->op));
	if (c->n_values == 0)
		print_key(out, "key", c->key);
	print_values(out, row, row->values, c->n_values);
	print_key(out, "old_key", c->old_key);
	print_key(out, "heir", c->heir);
	if (row->old) {
		fputs(" was", out);
		print_values(out, row, row->old, row->table->table->n_fields);
	}
	if (row->origin)
		print_origin(out, row);
	fputc('\n', out);
}

/* Changes of a row keep their order: none passes one that was refused. */
static bool is_held_up(const struct apply_group *g, size_t at,
		       const struct apply_rejects *rejects)
{
	const struct change *c = &g->rows[at].change;

	for (size_t i = 0; i < rejects->n; i++) {
		const struct change *r = &g->rows[rejects->list[i].row].change;

		if (r->table_id == c->table_id &&
		    bytes_compare(r->key, c->key) == 0)
			return true;
	}
	return false;
}

#define TOO_LONG "a value is too long for a line"

int lines_apply_write(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	CHECK(out);
	for (size_t i = 0; i < g->n; i++) {
		const struct change *c = &g->rows[i].change;

		/* These are about more rows than that of their key. */
		if (rejects->n &&
		    (c->op == CHANGE_TRUNCATE || change_other_key(c).len))
			break;
		if (is_held_up(g, i, rejects))
			continue;
		g->is_written[i] = has_line_room(&g->rows[i]);
		if (g->is_written[i])
			print_row(out, &g->rows[i]);
		else
			apply_rejects_add(rejects, &(struct apply_reject){
							   .row = i,
							   .code = ERR_DATA,
							   .text = TOO_LONG});
	}
	CHECK(fclose(out) == 0);
	/* The log will say that they are there: they have to stay. */
	bool is_kept = write(h->fd, text, len) == (ssize_t)len &&
		       fdatasync(h->fd) == 0;
	free(text);
	if (!is_kept)
		return err_set(
			e, ERR_SYSTEM,
			"could not write to the connection's file (option path); "
			"check that its disk works and has free space");
	return rejects->n ? err_set(e, ERR_DATA, "%s", rejects->list[0].text)
			  : 0;
}

void lines_apply_close(struct apply_handle *h)
{
	if (h)
		close(h->fd);
	free(h);
}
