/* What --trace prints of the log. A row is written as "row TABLE/KEY ", so that
 * grep finds its whole history. An absent value is "-", an unchanged one "=".
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "proto/definition.pb-c.h"
#include "tests/sim/product/migration/migration.h"

enum { HEAD_BYTES = 64, TEXT_BYTES = SITE_FIELDS_MAX * (SITE_NAME_BYTES + 2) };

static void trace_change(struct world *w, const char *head,
			 const struct change *c)
{
	struct value values[SITE_FIELDS_MAX];
	char text[TEXT_BYTES] = "";
	int len = 0;

	CHECK(c->n_values <= SITE_FIELDS_MAX && !change_values(c, values));
	for (uint32_t i = 1; i < c->n_values; i++) {
		const size_t room = sizeof text - (size_t)len;

		if (value_is_told(&values[i]))
			len += snprintf(text + len, room, " %u",
					site_cell(&values[i]));
		else
			len += snprintf(text + len, room, " %c",
					"-="[values[i].state != VALUE_ABSENT]);
	}
	const struct bytes other = change_other_key(c);
	const uint32_t table = site_table_of(c->table_id);

	if (other.len)
		snprintf(text + len, sizeof text - (size_t)len,
			 " with row %u/%u ", table, site_decode_key(other));
	world_trace(w, "%s %s row %u/%u :%s", head,
		    c->is_insert ? "insert" : change_op_name(c->op), table,
		    site_decode_key(c->key), text);
}

static void trace_batch(struct world *w, uint64_t index,
			const Synod__Command__Batch *b)
{
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	char head[HEAD_BYTES];

	change_reader_init(&r, (struct bytes){b->changes.data, b->changes.len});
	while (change_next_txn(&r, &txn) > 0) {
		snprintf(head, sizeof head,
			 "entry %" PRIu64 ": from %u kind %d", index,
			 b->task_id, txn.kind);
		if (txn.kind == TXN_ECHO)
			world_trace(w, "%s echo of %" PRIu64, head,
				    txn.applied_index);
		while (change_next(&r, &c) > 0)
			trace_change(w, head, &c);
	}
}

static void trace_deliveries(struct member *node, uint64_t index, uint32_t id)
{
	const struct delivery_source source =
		log_deliveries(&node->w->log[index], id);
	struct delivery_reader r;
	struct delivery d;
	char head[HEAD_BYTES];

	snprintf(head, sizeof head, "entry %" PRIu64 ":   to %u", index, id);
	if (delivery_begin(&r, node->control.catalog, &source) == 0)
		while (delivery_next(&r, &d) > 0)
			trace_change(node->w, head, &d.change);
}

static void trace_columns(struct world *w, const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];
		char text[TEXT_BYTES] = "";
		int len = 0;

		for (size_t f = 1; f < s->n_columns; f++)
			len += snprintf(text + len, sizeof text - (size_t)len,
					" %s",
					s->columns[f][0] ? s->columns[f] : "-");
		world_trace(w, "  table ID %u on site %u:%s", t->id,
			    s->connection_id, text);
	}
}

static void trace_command(struct member *node, uint64_t index,
			  const Synod__Command__Command *c)
{
	const ProtobufCFieldDescriptor *field =
		protobuf_c_message_descriptor_get_field(c->base.descriptor,
							c->body_case);
	const struct err *refusal = control_refusal(&node->control);
	const struct catalog_table *t;
	struct change change;

	world_trace(node->w, "entry %" PRIu64 ": %s %s", index, field->name,
		    refusal->code ? refusal->text : "");
	if (refusal->code)
		return;
	if (c->body_case == SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER &&
	    !change_decode((struct bytes){c->dead_letter->change.data,
					  c->dead_letter->change.len},
			   &change))
		trace_change(node->w, "  dead letter", &change);
	if (c->body_case == SYNOD__COMMAND__COMMAND__BODY_DIFFERENCE &&
	    !change_decode((struct bytes){c->difference->existing.data,
					  c->difference->existing.len},
			   &change))
		trace_change(node->w, "  the target has", &change);
	if (c->body_case == SYNOD__COMMAND__COMMAND__BODY_REVISION)
		for (size_t i = 0; (t = catalog_at(node->control.catalog, i));
		     i++)
			trace_columns(node->w, t->table);
}

void entries_trace(struct member *node, uint64_t index)
{
	const struct entry *e = &node->w->log[index];

	if (e->view.kind == COMMAND_OTHER && e->view.tree)
		trace_command(node, index, e->view.tree);
	if (e->is_refused)
		return;
	if (e->view.kind == COMMAND_BATCH)
		trace_batch(node->w, index, &e->view.batch);
	for (uint32_t id = 1; id <= MIGRATION_BROKER; id++)
		trace_deliveries(node, index, id);
}
