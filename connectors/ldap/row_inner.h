/* A row while it is written: shared by row.c, account.c, late_write.c and
 * watch.c. */
#ifndef CONNECTORS_LDAP_ROW_INNER_H
#define CONNECTORS_LDAP_ROW_INNER_H

#include "connectors/ldap/directory.h"

/* What the note of a row says of its entry. */
#define NOTE_NEW "new" /* it is being made, or not enabled yet */
#define NOTE_KEPT "kept"
#define NOTE_GONE "gone"     /* we have disabled it */
#define NOTE_UNUSED "unused" /* likewise, and it was never enabled */
#define NOTE_LOCKED "locked" /* gone, but an administrator had disabled it */
#define NOTE_MOVED "moved"   /* it has gone to move_to, and no more */

struct ldap_cell {
	bool is_told;
	bool is_naming;      /* its attribute stands in the DN */
	struct bytes text;   /* of a reference: the DN */
	struct bytes wanted; /* of a reference whose entry is not there */
};

struct entry_work {
	struct refer *r;
	struct directory *d;
	const struct entry_shape *s;
	struct bytes key;
	struct ldap_cell *cells;
	const char *container; /* NULL: the row does not say */
	struct entry entry;
	bool is_stale;    /* of entry only the DN holds: it was written since */
	const char *note; /* NULL: there is none */
	bool knows_note;
};

/* Behind it, w->entry is what the directory has now. */
int row_refresh(struct entry_work *w, struct err *e);
int row_modify(struct entry_work *w, const struct entry_changes *c,
	       struct err *e);
/* Writes those of the w->s->n values that are not absent. The entry of a
 * deleted row stays disabled, and keeps its DN. */
int row_restore(struct entry_work *w, const struct value *values,
		struct err *e);

/* Behind it, w->note is known. */
int account_read(struct entry_work *w, struct err *e);
/* NOTE_NEW, with the DN. ERR_DATA: that is too long. */
int account_begin(struct entry_work *w, struct err *e);
/* That DN, while the note has it; else NULL. */
int account_making(struct entry_work *w, const char **out, struct err *e);
/* NOTE_GONE, NOTE_UNUSED or NOTE_LOCKED. */
int account_leave(struct entry_work *w, struct err *e);
/* state: NOTE_. */
int account_note(struct entry_work *w, const char *state, struct err *e);
/* Likewise, but an entry that is ours to enable stays so. */
int account_adopt(struct entry_work *w, const char *state, struct err *e);
int account_forget(struct entry_work *w, struct err *e);
bool account_is_off(const struct directory *d, const struct entry *entry);
/* Is it disabled, or below move_to? */
bool account_is_inactive(struct directory *d, const struct entry *entry);
/* bits_gone: of an account of Active Directory, cleared on the way. */
int account_turn(struct entry_work *w, bool to_off, int64_t bits_gone,
		 struct err *e);
/* If its note allows that, which says NOTE_KEPT then. */
int account_enable(struct entry_work *w, struct err *e);

/* Returns ERR_DATA if the text is not a valid list of groups. */
int group_check(struct directory *d, struct bytes text, struct err *e);
/* Makes w->entry a member of these groups, and removes it from the others that
 * its row listed before. NULL stands for the list that was applied last. These
 * functions do nothing if the table has no column for groups. */
int group_write(const struct entry_work *w, const struct bytes *text,
		struct err *e);
/* Revokes the memberships, which group_write() can restore. */
int group_suspend(const struct entry_work *w, struct err *e);
/* Moves the record of the memberships from the row's old key to its new one. */
int group_inherit(const struct entry_work *w, const struct entry_work *old,
		  struct err *e);

/* In front of all else, once w->entry was looked for. */
int watch_begin(struct entry_work *w, struct err *e);

#endif
