/* An image is the content of a row version, encoded as one change: a PUT (the
 * full row), a PATCH (some values) or a DELETE. A READ is stored as a PUT. The
 * code is pure and may run on any thread. */
#ifndef CLUSTER_CORE_LEDGER_ROW_IMAGE_H
#define CLUSTER_CORE_LEDGER_ROW_IMAGE_H

#include "proto/change.h"
#include "proto/definition_types.h"

/* This is called for each image in a record of the ledger. */
typedef void (*image_visit)(void *ctx, struct bytes image);

/* Decodes an image that the ledger has made or validated. It must be valid. */
struct change image_decode(struct bytes image);
enum change_op image_op(struct bytes image);
bool image_is_delete(struct bytes image); /* TRUNCATE is one, too */
/* Is the image complete, that is, neither a PATCH nor a MOVE? */
bool image_is_whole(struct bytes image);
/* Is it a whole row, and not a delete? */
bool image_is_row(struct bytes image);
bool image_has_absent(const struct change *c);
/* Do both result in the same row? An absent value equals any other. */
bool image_is_same(struct bytes a, struct bytes b);
/* Is `now` the row `was` with additional columns, all of them NULL? */
bool image_is_grown(struct bytes was, struct bytes now);
/* Does `now` equal `was` in the columns that the table still has? */
bool image_is_shed(const Synod__Definition__Table *t, struct bytes was,
		   struct bytes now);
/* Is `now` the row `was` with some of its missing values filled in? */
bool image_is_filled(struct bytes was, struct bytes now);
/* Appends the change's image to buf, and returns it. */
struct bytes image_of(struct value_buf *buf, const struct change *c);
/* Encodes the row as an image in the arena. */
struct bytes image_encode(const struct change_row *row, struct arena *arena);
/* The row before a change that has old values, in the arena. */
struct bytes image_before(const struct change *c, struct arena *arena);
/* Appends the image of a deleted row to buf, and returns it. */
struct bytes image_delete(struct value_buf *buf, uint32_t table_id,
			  struct bytes key);
/*
 * Combines two images of one row: the values of `over`, and otherwise those of
 * `under`. The result is in buf, or is `over` itself if nothing was added.
 */
struct bytes image_overlay(struct value_buf *buf, struct bytes under,
			   struct bytes over);
/*
 * Replaces image_overlay() from feature version 5 on: a field that the table
 * got after both of them stays absent instead of becoming NULL.
 */
struct bytes image_complete(struct value_buf *buf, struct bytes under,
			    struct bytes over);

#endif
