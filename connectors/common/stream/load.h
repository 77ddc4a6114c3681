/* The calculations behind initial loads: the next table, chunk sizes, the room
 * in a batch, snapshot markers and progress figures. The driver (loader.h) and
 * the connectors' readers share them. They belong to one thread. */
#ifndef CONNECTORS_COMMON_STREAM_LOAD_H
#define CONNECTORS_COMMON_STREAM_LOAD_H

#include "connectors/common/stream/align.h"
#include "connectors/interface/target.h"

struct capture_figures; /* interface/capture.h */
struct capture_setup;   /* interface/capture.h */
struct change_writer;   /* proto/change.h */

enum {
	LOAD_CHUNK_DEFAULT = 1000,
	/* The first chunk is small, because the size of the rows is unknown. */
	LOAD_CHUNK_FIRST = 12,
	/* The delay after a read whose rows could not be used. */
	LOAD_RETRY_MS = 50,
};
/* The approximate size of a chunk in memory. */
#define LOAD_CHUNK_BYTES ((size_t)2 << 20)

/* Returns the index in the setup of the first table that needs a load, or
 * n_tables. `order` lists all indexes, or is NULL for the setup's order. */
size_t load_next_table(const struct position_tables *p,
		       const struct capture_setup *setup, const size_t *order);
/* Returns the next limit, from 1 to `most`, after a read of n_rows with so many
 * bytes. It grows gradually, because later rows may be larger. */
size_t load_next_limit(size_t limit, size_t most, size_t n_rows, size_t bytes);
/* The most rows that a chunk of the table may have. */
uint32_t load_limit_max(const struct connector_table *t);

/* The batch that one poll fills with rows and changes. */
struct load_room {
	struct change_writer *w;
	size_t bytes_max;
	/* The batch continues a transaction, and must end with it. A target
	 * commits only after a batch that leaves no transaction open. */
	bool is_continuation;
};
/* Returns false if a change of this size must wait for the next batch. */
bool load_has_room(const struct load_room *room, size_t size);
/* Ends the batch within a source transaction. Returns true if the writer had a
 * part of it, which is now a segment. */
bool load_cut(struct change_writer *w);

/* Returns the bits of enum origin_load that the next chunk can have. */
unsigned load_ends(const struct position_tables *p,
		   const struct capture_setup *setup,
		   const struct position_table *at);
/* Sets the origin of the next row, which may be the first of its chunk or the
 * last of its table. place->load comes from load_ends. */
void load_place(struct change_writer *w, const struct origin_place *place,
		bool is_first, bool is_last);
/* Returns ERR_SCHEMA for a chunk in which no key can be read. */
int load_refuse_keyless(const struct connector_table *t, uint64_t n_rows,
			struct err *e);
/* Returns ERR_DATA for a range whose last key cannot be read. */
int load_refuse_key(const struct connector_table *t, struct err *e);

/* Rows of all tables, since the capture was opened. */
struct load_count {
	uint64_t n_loaded, n_to_load;
	uint64_t n_begun; /* n_loaded when the current table was chosen */
	/* Estimated rows of the tables whose load has not begun. */
	uint64_t n_waiting;
	bool is_estimated;
};
/* Sets n_waiting before the first table. Later calls do nothing. */
void load_estimate_waiting(struct load_count *count,
			   const struct position_tables *p,
			   const struct capture_setup *setup,
			   uint64_t (*estimate)(struct capture_handle *h,
						size_t place),
			   struct capture_handle *h);
/* A table with an estimated n_rows has been chosen. */
void load_count_table(struct load_count *count, uint64_t n_rows);
/* Sets the figures about loads. `current` may be NULL. */
void load_figures(const struct load_count *count,
		  const struct connector_table *current,
		  const struct position_tables *p,
		  const struct capture_setup *setup,
		  struct capture_figures *out);

#endif
