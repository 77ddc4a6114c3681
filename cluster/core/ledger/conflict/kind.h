/* The kinds of conflicts. Their names stand in the journal's records, in what
 * synodctl prints and in metrics, and so never change. Pure. */
#ifndef CLUSTER_CORE_LEDGER_CONFLICT_KIND_H
#define CLUSTER_CORE_LEDGER_CONFLICT_KIND_H

/* Two words: what the head did, and what the version did that came then. */
enum conflict_kind {
	CONFLICT_NO_KIND,
	CONFLICT_UPDATE_UPDATE,
	CONFLICT_INSERT_INSERT,
	CONFLICT_UPDATE_DELETE,
	CONFLICT_DELETE_UPDATE,
	CONFLICT_UPDATE_KEY, /* the row got another key */
	CONFLICT_KEY_UPDATE,
	CONFLICT_UNIQUE,    /* two rows want one value: a clash */
	CONFLICT_AUTHORITY, /* a side wrote a field that is another one's */
	CONFLICT_INITIAL,   /* two loads read different rows */
	CONFLICT_GAP,       /* a heal did */
	CONFLICT__KINDS
};

const char *conflict_kind_name(enum conflict_kind kind);
/* CONFLICT_NO_KIND: no kind has this name. */
enum conflict_kind conflict_kind_named(const char *name);

#endif
