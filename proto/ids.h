/* Ids of connections, sets of them, and the ids of tasks, which are made of
 * them. They stand in the log, in the state and in people's databases: what was
 * written when there were 63 connections at most still means the same.
 *
 * Pure; any thread. */
#ifndef PROTO_IDS_H
#define PROTO_IDS_H

#include "proto/definition_types.h"
#include "proto/value.h"

/* -- sets of connections: bit id ------------------------------------------- */
typedef unsigned __int128 connection_set;

/* The lowest id of a set that is not empty. */
static inline uint32_t connection_first(connection_set s)
{
	return (uint64_t)s
		       ? (uint32_t)__builtin_ctzll((uint64_t)s)
		       : 64 + (uint32_t)__builtin_ctzll((uint64_t)(s >> 64));
}

/* A set is written as its lower half, and the upper one behind it if it has
 * any: bit 0, of no connection, says so. As varints: */
void connection_set_write(struct value_buf *buf, connection_set s);
connection_set connection_set_read(struct value_reader *r);
/* As u64; both give how many bytes that is. */
enum { CONNECTION_SET_BYTES = 16 };
size_t connection_set_put(uint8_t *at, connection_set s);
size_t connection_set_get(const uint8_t *at, connection_set *out);

/* Field.padded_ids, whole. */
connection_set connection_set_padded(const Synod__Definition__Field *f);
void connection_set_pad(Synod__Definition__Field *f, connection_set s);

/* -- tasks ------------------------------------------------------------------
 * sync id * 64 + connection id, with sync 0 for a capture. Of a connection from
 * 64 on, TASK_HIGH stands for the 64. */
enum { TASK_LOW = 64, TASK_HIGH = 1 << 30 };
enum { TASK_SYNC_MAX = TASK_HIGH / TASK_LOW - 1 };
enum task_kind { TASK_CAPTURE, TASK_APPLY };

static inline uint32_t task_apply_id(uint32_t sync_id, uint32_t connection_id)
{
	return connection_id / TASK_LOW * TASK_HIGH + sync_id * TASK_LOW +
	       connection_id % TASK_LOW;
}
static inline uint32_t task_capture_id(uint32_t connection_id)
{
	return task_apply_id(0, connection_id);
}
static inline uint32_t task_connection(uint32_t id)
{
	return (id & TASK_HIGH ? TASK_LOW : 0) + id % TASK_LOW;
}
/* 0: a capture task. */
static inline uint32_t task_sync(uint32_t id)
{
	return (id & ~(uint32_t)TASK_HIGH) / TASK_LOW;
}
static inline enum task_kind task_kind(uint32_t id)
{
	return task_sync(id) ? TASK_APPLY : TASK_CAPTURE;
}

#endif
