/* Handout: makes the files of a transaction appear once, whoever dies or
 * freezes. Files are first put where no reader looks. The transaction is
 * committed by making the next of the task's numbered records, which only one
 * can do; it has the epoch, the checkpoint and the names that the files get.
 * From then on anybody may move them there, and each new owner does so first.
 *
 *   _synod/WRITER/records/NUMBER
 *   _synod/WRITER/parts/NUMBER-EPOCH-NTH.part
 *
 * A new owner makes a record without files, so the number that an older one
 * is about to take is gone. Only the last record is kept; who makes an old one
 * anew finds a later one beside it, and moves nothing.
 *
 * One thread. Behind an error it can only be closed. */
#ifndef CONNECTORS_FILES_HANDOUT_H
#define CONNECTORS_FILES_HANDOUT_H

#include "connectors/common/store/store.h"
#include "connectors/interface/apply.h"

enum { HANDOUT_WRITER_BYTES = 32 };

struct handout_state {
	uint64_t index;                  /* the checkpoint */
	uint64_t n_manifests, n_changes; /* so far */
};

struct handout {
	struct store *store;
	char writer[HANDOUT_WRITER_BYTES]; /* CLUSTER8-TASK */
	uint64_t epoch, number;            /* of our last record */
	struct handout_state state;        /* likewise */
	struct value_buf names;            /* of the parts, a line each */
	size_t n_parts;
};

/* Takes the task over. ERR_FENCED. Borrows the store. */
int handout_open(struct handout *j, struct store *store,
		 const struct apply_setup *setup, struct err *e);
/* Gives up what is not committed; accepts a zeroed one. */
void handout_close(struct handout *j);

/* A file that is to have this name. They appear in this order. */
int handout_add(struct handout *j, const char *name, struct bytes data,
		struct err *e);
void handout_abort(struct handout *j);
/* Behind an error the next handout_open tells whether it was committed. */
int handout_commit(struct handout *j, const struct handout_state *state,
		   struct err *e);

#endif
