/* Undoes the adoption of an entry. The old values are only in the repair
 * journal, because notes lack the entry's access rules. The journal can have
 * rows of several entries under one key, so the link's note lists a short
 * digest of each value that the adoption has replaced. */
#ifndef CONNECTORS_LDAP_UNDO_H
#define CONNECTORS_LDAP_UNDO_H

#include "connectors/ldap/reader.h"

/* Each digest is a word that begins with this. */
#define UNDO_MARK "#"

/* The digests of the values that w->cells are about to replace; or "". */
const char *undo_digests(const struct entry_work *w);

/* Values for row_restore. */
struct undo_plan {
	const struct link_entry *link;
	const char *digests;
	struct value *old, *current;
};
/* Sets the values of the columns that are as the adoption left them.
 * ERR_NOTFOUND: the journal lacks an old value. */
int undo_plan(struct reader_handle *h, const struct entry_work *w,
	      struct undo_plan *p, struct err *e);

#endif
