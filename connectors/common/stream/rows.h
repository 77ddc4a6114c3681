/* Rows: from the images of a row, as a stream tells them before and behind a
 * change, to the changes of the planned table: what `where`, a new key and a
 * two-way sync make of them. How images are decoded belongs to the kind. Pure;
 * one thread. */
#ifndef CONNECTORS_COMMON_STREAM_ROWS_H
#define CONNECTORS_COMMON_STREAM_ROWS_H

#include "connectors/interface/target.h"
#include "proto/change.h"

struct rows_table {
	const struct connector_table *table;
	const char *name;    /* for errors */
	struct arena *arena; /* texts and keys live in it until it is cleared */
	bool tells_heirs;    /* LEVEL_HEIRS */
};

/* A row, taken apart for one planned table. */
struct rows_image {
	struct value *values; /* one a field */
	uint32_t n_told;      /* the table had no column for those behind yet */
	bool is_there;        /* false: the stream has not told this image */
	bool is_whole;        /* every column that the table had then is told */
	bool is_key_only; /* an old one, which says nothing of other values */
	bool has_hole;    /* a field had no column, and one behind it had */
	struct bytes key; /* empty: it could not be read */
	int where;        /* enum where_verdict */
};
/* Sets the key of an image from its values. ERR_SCHEMA: a column of it has no
 * value; `lacks` ends that sentence. */
int rows_find_key(const struct rows_table *t, struct rows_image *image,
		  const char *lacks, struct err *e);
/* ERR_SCHEMA: the table has no key, and an image is not whole. */
int rows_refuse_partial(const struct rows_table *t, struct err *e);

/* At most two changes come out of a row: DELETE and PUT of another key. They
 * borrow from the images. */
struct rows_out {
	struct change_row list[2];
	size_t n;
	/* Encoded keys before and after; the same where there is one image. */
	struct bytes old_key, new_key;
};
/* In a two-way sync `now` of an update is whole, unless `where` is false for
 * it. An update may lack `old`. */
void rows_insert(const struct rows_table *t, const struct rows_image *now,
		 struct rows_out *out);
void rows_update(const struct rows_table *t, const struct rows_image *old,
		 const struct rows_image *now, struct rows_out *out);
void rows_delete(const struct rows_table *t, const struct rows_image *old,
		 struct rows_out *out);

/* What so many changes take in an entry, at most. */
size_t rows_size(const struct change_row *list, size_t n);
/* These changes may stand in for a row that is being loaded or looked up, so a
 * collection must get all their values. */
void rows_write_whole(const struct connector_table *t, struct rows_out *out);

#endif
