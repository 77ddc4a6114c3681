/* What the files of capture.h share. */
#ifndef CONNECTORS_MONGODB_CAPTURE_INNER_H
#define CONNECTORS_MONGODB_CAPTURE_INNER_H

#include "base/map.h"
#include "connectors/common/stream/loader.h"
#include "connectors/common/stream/resync.h"
#include "connectors/mongodb/capture.h"
#include "connectors/mongodb/document.h"
#include "connectors/mongodb/snapshot.h"
#include "connectors/mongodb/stream.h"

/* The most _ids in one query. */
enum { MONGODB_FIND_IDS_MAX = 1000 };

struct mongodb_source {
	const struct connector_table *table;
	struct mongodb_mapping *mapping;
	bool wants_before, wants_after; /* of an update */
	int64_t report_ms; /* missing images are not reported before then */
	/* Of a natural key; its indexes are read at the first delete. */
	bool knows_indexes, has_unique_key;
	/* Another table of the same collection, in another sync; or NULL. */
	struct mongodb_source *next;
};

struct capture_handle {
	struct capture_setup setup;
	struct mongodb_client client;
	struct mongodb_source *sources; /* as in the setup */
	struct map *by_collection;      /* its name to the first source */
	const char **collections, **described; /* of the watch */
	struct mongodb_watch watch;

	struct mongodb_position at;
	struct mongodb_stream stream;
	size_t next_event;  /* in the stream's batch */
	size_t images_end;  /* the events before it have their documents */
	size_t images_held; /* no event from here on uses image_arena */
	uint64_t echo_time; /* of Synod's last own transaction */
	/* `at` has changed in a way that the task must learn at once. */
	bool is_position_due;
	bool is_failed;
	bool is_read_turn; /* the next poll serves the load or the look-up */
	int64_t position_due_us, hello_due_us;
	uint64_t catch_up_time;

	struct arena row_arena;   /* of the current event */
	struct arena image_arena; /* of the documents of the current updates */
	struct mongodb_snapshot snapshot;
	size_t find_limit; /* _ids in the next query */

	struct loader loader;
	size_t first_document; /* of the open chunk, in the snapshot */
	struct map *found;     /* the open look-up's keys to their documents */

	struct capture_figures figures;
	uint64_t majority_write;
	int64_t majority_moved_us;
};

/* -- capture.c ------------------------------------------------------------- */
/* The first table of a collection; NULL if it is not captured. */
struct mongodb_source *mongodb_capture_source(const struct capture_handle *h,
					      const char *collection);
/* Adapts find_limit to the last read. False: that was cut, so repeat it. */
bool mongodb_capture_found_all(struct capture_handle *h, size_t n_ids);

/* -- capture_start.c ------------------------------------------------------- */
/* Opens the stream again at h->at. */
int mongodb_capture_reopen(struct capture_handle *h, struct err *e);

/* -- capture_event.c ------------------------------------------------------- */
/* Emits whole transactions of the stream, or a segment of a large one. */
int mongodb_capture_events(struct capture_handle *h,
			   const struct load_room *room, int wait_ms,
			   struct err *e);

/* -- capture_image.c ------------------------------------------------------- */
/* Makes sure that the next event has the document after it, if it is an update
 * that needs one and the document still existed. */
int mongodb_capture_find_images(struct capture_handle *h, struct err *e);

/* -- capture_load.c -------------------------------------------------------- */
extern const struct load_source mongodb_load_source;
/* Is a load or a look-up waiting? */
bool mongodb_capture_has_reads(const struct capture_handle *h);
/* Between transactions: emits a part of the look-up, or a chunk of the load. */
int mongodb_capture_read(struct capture_handle *h, struct change_writer *w,
			 struct err *e);

#endif
