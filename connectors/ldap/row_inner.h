/* A row while it is written: shared by row.c and account.c. */
#ifndef CONNECTORS_LDAP_ROW_INNER_H
#define CONNECTORS_LDAP_ROW_INNER_H

#include "connectors/ldap/directory.h"

#define NOTE_NEW "new"
#define NOTE_GONE "gone"

struct cell {
	bool is_told;
	struct bytes text;   /* of a reference: the DN */
	struct bytes wanted; /* of a reference whose entry is not there */
};

struct work {
	struct refer *r;
	struct directory *d;
	const struct shape *s;
	struct bytes key;
	struct cell *cells;
	const char *container; /* NULL: the row does not say */
	struct entry entry;
};

/* Behind these, w->entry is what the directory has now. */
int row_read_again(struct work *w, const char *dn, struct err *e);
int row_modify(struct work *w, const struct entry_changes *c, struct err *e);

/* The note comes first, NOTE_NEW or NOTE_GONE. */
int account_note(struct work *w, const char *text, struct err *e);
/* bits_gone: of an account of Active Directory, cleared on the way. */
int account_turn(struct work *w, bool to_off, int64_t bits_gone, struct err *e);
/* One that has a note, which goes then. */
int account_enable(struct work *w, struct err *e);

#endif
