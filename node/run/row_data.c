#include "node/run/row_data.h"

#include "proto/change.h"
#include "proto/codec.h"
#include "proto/connector_state.h"

static bool batch_has_row_data(const Synod__Command__Batch *b)
{
	enum { CURSOR_KEY_BYTES = 5 }; /* a letter, and a table or a task */
	struct bytes edits = codec_bytes(b->state_edits), key, value;
	struct change_reader reader;
	struct change_txn txn;

	while (state_edit_next(&edits, &key, &value))
		if (key.len > CURSOR_KEY_BYTES)
			return true;
	change_reader_init(&reader, codec_bytes(b->changes));
	while (change_next_txn(&reader, &txn) > 0)
		if (txn.n_changes)
			return true;
	return b->kept.len || b->snapshot;
}

static bool verified_has_row_data(const Synod__Command__Verified *v)
{
	for (size_t i = 0; i < v->n_tables; i++)
		if (v->tables[i]->cursor.len || v->tables[i]->differences.len ||
		    v->tables[i]->reason[0])
			return true;
	return false;
}

/* A command counts as row data unless it is listed. */
static bool command_has_row_data(const Synod__Command__Command *c)
{
	switch (c->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_ASSIGN:
	case SYNOD__COMMAND__COMMAND__BODY_AUDIT:
	case SYNOD__COMMAND__COMMAND__BODY_BARRIER:
	case SYNOD__COMMAND__COMMAND__BODY_CHECKPOINT:
	case SYNOD__COMMAND__COMMAND__BODY_CONTINUITY:
	case SYNOD__COMMAND__COMMAND__BODY_EXPIRY:
	case SYNOD__COMMAND__COMMAND__BODY_PURGE:
	case SYNOD__COMMAND__COMMAND__BODY_REACH:
	case SYNOD__COMMAND__COMMAND__BODY_REVIEW:
	case SYNOD__COMMAND__COMMAND__BODY_SIGHTS:
	case SYNOD__COMMAND__COMMAND__BODY_SYNC_WAIT:
	case SYNOD__COMMAND__COMMAND__BODY_TIDY:
	case SYNOD__COMMAND__COMMAND__BODY_TOKEN:
	case SYNOD__COMMAND__COMMAND__BODY_VERIFY:
		return false;
	case SYNOD__COMMAND__COMMAND__BODY_DRY_RUN:
		return c->dry_run->n_tables > 0;
	case SYNOD__COMMAND__COMMAND__BODY_EVENT:
		return c->event->sync[0] || c->event->connection[0] ||
		       c->event->table[0] || c->event->key[0];
	case SYNOD__COMMAND__COMMAND__BODY_TASK_REPORT:
		return c->task_report->text[0] != '\0';
	case SYNOD__COMMAND__COMMAND__BODY_VERIFIED:
		return verified_has_row_data(c->verified);
	default:
		return true;
	}
}

static bool entry_has_row_data(const struct history_entry *entry)
{
	struct command_view v;

	if (entry->payload.len == 0)
		return false;
	if (entry->outcome.len || command_view_open(&v, entry->payload, NULL))
		return true;
	const bool has = v.kind == COMMAND_BATCH
				 ? batch_has_row_data(&v.batch)
				 : !v.tree || command_has_row_data(v.tree);

	command_view_clear(&v);
	return has;
}

bool row_data_is_in_log(const struct history_log *log, uint64_t from,
			uint64_t to)
{
	struct history_page page = {0};
	struct err e = {0};
	bool has = false;

	for (; !has && from <= to; from += page.n) {
		has = history_read(log, (struct history_range){from, to, false},
				   &page, &e) != 0;
		for (size_t i = 0; !has && i < page.n; i++)
			has = entry_has_row_data(&page.list[i]);
	}
	history_page_free(&page);
	return has;
}
