#include "connectors/kafka/position.h"

#include <stdlib.h>

enum { VERSION_FIRST = 1, VERSION_IDLE = 2 };

size_t kafka_position_mark(struct kafka_position *p, uint32_t table_id)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->marks[i].table_id == table_id)
			return i;
	p->marks = mem_room(p->marks, p->n, &p->cap, sizeof *p->marks);
	p->marks[p->n] = (struct kafka_mark){.table_id = table_id};
	return p->n++;
}

static int64_t read_number(struct value_reader *r)
{
	return (int64_t)(value_read_varint(r) & INT64_MAX);
}

static bool read_mark(struct kafka_position *p, struct value_reader *r,
		      uint64_t version)
{
	size_t at = kafka_position_mark(p, (uint32_t)value_read_varint(r));
	struct kafka_mark *m = &p->marks[at];

	m->load = (uint32_t)value_read_varint(r);
	m->topic = (uint32_t)value_read_varint(r);
	m->landmark_ms = read_number(r);
	m->idle_ms = version == VERSION_IDLE ? read_number(r) : 0;
	uint64_t n = value_read_varint(r);
	if (r->is_bad || m->partitions || n > (uint64_t)(r->end - r->at))
		return false;
	m->n_partitions = (int)n;
	m->partitions = mem_zero(n + 1, sizeof *m->partitions);
	for (size_t i = 0; i < n; i++) {
		m->partitions[i].next = read_number(r);
		m->partitions[i].landmark = read_number(r);
		m->partitions[i].last = read_number(r);
		m->partitions[i].digest = (uint32_t)read_number(r);
	}
	return !r->is_bad;
}

int kafka_position_read(struct kafka_position *p, struct bytes bytes,
			struct err *e)
{
	if (!bytes.len)
		return 0;
	struct value_reader r = value_reader(bytes);
	const uint64_t version = value_read_varint(&r);
	bool is_good = version == VERSION_FIRST || version == VERSION_IDLE;

	while (is_good && r.at < r.end)
		is_good = read_mark(p, &r, version);
	return is_good ? 0
		       : err_set(e, ERR_FORMAT,
				 "the stored Kafka offsets cannot be read, probably because a newer Synod release wrote them; "
				 "upgrade Synod on the node that runs this task (synodctl node list -o wide shows the versions)");
}

void kafka_position_write(const struct kafka_position *p, struct value_buf *out)
{
	bool has_idle = false;

	for (size_t i = 0; i < p->n; i++)
		has_idle |= p->marks[i].idle_ms != 0;
	value_buf_varint(out, has_idle ? VERSION_IDLE : VERSION_FIRST);
	for (size_t i = 0; i < p->n; i++) {
		const struct kafka_mark *m = &p->marks[i];

		value_buf_varint(out, m->table_id);
		value_buf_varint(out, m->load);
		value_buf_varint(out, m->topic);
		value_buf_varint(out, (uint64_t)m->landmark_ms);
		if (has_idle)
			value_buf_varint(out, (uint64_t)m->idle_ms);
		value_buf_varint(out, (uint64_t)m->n_partitions);
		for (int k = 0; k < m->n_partitions; k++) {
			const struct kafka_partition *at = &m->partitions[k];

			value_buf_varint(out, (uint64_t)at->next);
			value_buf_varint(out, (uint64_t)at->landmark);
			value_buf_varint(out, (uint64_t)at->last);
			value_buf_varint(out, at->digest);
		}
	}
}

void kafka_position_clear(struct kafka_position *p)
{
	for (size_t i = 0; i < p->n; i++)
		free(p->marks[i].partitions);
	free(p->marks);
	*p = (struct kafka_position){0};
}
