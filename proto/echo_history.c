#include "proto/echo_history.h"

#include <string.h>

#include "proto/omitted.h"

#define HISTORY_TABLE_ID 0
#define BLIND_TABLE_ID UINT32_MAX

struct echo_record {
	uint64_t from, to;
	struct bytes mark;
};

static struct bytes rest_of(const struct value_reader *in)
{
	return (struct bytes){in->at, (size_t)(in->end - in->at)};
}

/* Advances `rows` past its next record. False: there is none. */
static bool next_record(struct bytes *rows, struct echo_record *out)
{
	uint32_t table_id;
	struct bytes key;

	while (omitted_next(rows, &table_id, &key)) {
		struct value_reader in = value_reader(key);

		out->from = value_read_varint(&in);
		out->mark = rest_of(&in);
		out->to = value_read_varint(&in);
		if (table_id == HISTORY_TABLE_ID && !in.is_bad)
			return true;
	}
	return false;
}

void echo_history_add(struct value_buf *history, uint64_t from,
		      struct bytes mark)
{
	struct value_buf key = {0};

	value_buf_varint(&key, from);
	value_buf_put(&key, mark.data, mark.len);
	mark_add(history, HISTORY_TABLE_ID, value_buf_view(&key));
	value_buf_free(&key);
}

void echo_history_trim(struct value_buf *history, uint64_t seen,
		       uint64_t applied, size_t bytes_max,
		       struct value_buf *lost)
{
	struct bytes rest = value_buf_view(history);
	size_t start = 0, end = 0;
	struct echo_record record;

	while (next_record(&rest, &record) && record.to <= applied)
		end = history->len - rest.len;
	rest = (struct bytes){history->data, end};
	while (next_record(&rest, &record) &&
	       (record.to <= seen || end - start > bytes_max)) {
		if (record.to > seen)
			blind_write_add_skipped(lost, record.mark);
		start = end - rest.len;
	}
	if (start)
		memmove(history->data, history->data + start, end - start);
	history->len = end - start;
}

void echo_history_load(struct value_buf *history, struct bytes rows)
{
	struct echo_record record;

	while (next_record(&rows, &record))
		echo_history_add(history, record.from, record.mark);
}

void blind_write_add(struct value_buf *mark, struct blind_write write)
{
	struct value_buf key = {0};

	value_buf_varint(&key, write.table_id);
	value_buf_varint(&key, write.index);
	mark_add(mark, BLIND_TABLE_ID, value_buf_view(&key));
	value_buf_free(&key);
}

void blind_write_add_skipped(struct value_buf *out, struct bytes mark)
{
	struct value_reader in = value_reader(mark);
	struct blind_write write = {.index = value_read_varint(&in)};
	struct bytes rows = rest_of(&in), key;

	while (omitted_next(&rows, &write.table_id, &key))
		blind_write_add(out, write);
}

bool blind_write_next(struct bytes *rows, struct blind_write *out)
{
	uint32_t table_id;
	struct bytes key;

	while (omitted_next(rows, &table_id, &key)) {
		struct value_reader in = value_reader(key);

		out->table_id = (uint32_t)value_read_varint(&in);
		out->index = value_read_varint(&in);
		if (table_id == BLIND_TABLE_ID && !in.is_bad)
			return true;
	}
	return false;
}

void echo_history_add_checkpoint(struct value_buf *list, uint32_t task_id,
				 uint64_t applied, struct bytes mark)
{
	value_buf_varint(list, task_id);
	value_buf_varint(list, applied);
	value_buf_bytes(list, mark);
}

/* The ledger ignores an echo that it has already seen. */
static void replay_checkpoint(uint32_t task_id, uint64_t applied,
			      struct bytes mark, struct change_writer *w)
{
	struct value_reader in = value_reader(mark);
	struct bytes rows = {0};
	struct echo_record record;

	if (value_read_varint(&in) == applied && !in.is_bad)
		rows = rest_of(&in);
	while (next_record(&rows, &record) && record.from <= record.to &&
	       record.to <= applied) {
		change_echo(w, task_id, record.from);
		change_echo(w, task_id, record.to);
		omitted_list_add(&w->omitted, task_id, record.to, record.mark);
	}
	change_echo(w, task_id, applied);
	omitted_list_add(&w->omitted, task_id, applied, mark);
}

void echo_history_replay(struct bytes list, struct change_writer *w)
{
	struct value_reader in = value_reader(list);

	while (in.at != in.end && !in.is_bad) {
		const uint32_t task_id = (uint32_t)value_read_varint(&in);
		const uint64_t applied = value_read_varint(&in);

		replay_checkpoint(task_id, applied, value_read_bytes(&in), w);
	}
}
