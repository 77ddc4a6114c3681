/* Links between rows and entries that existed before them. The link itself is
 * the entry's key attribute. Two kinds of notes record the rest:
 *
 *   of a key   "made KEY ATTRIBUTE… DIGEST…", "reserved KEY DN", "removed KEY"
 *   of a DN    "reserved KEY", "removed KEY"
 *
 * KEY is in base64. The attributes are those whose values the entry keeps until
 * the source has one. A reservation counts only if the key's note has it.
 * undo.h describes the digests. */
#ifndef CONNECTORS_LDAP_ADOPT_H
#define CONNECTORS_LDAP_ADOPT_H

#include "connectors/ldap/row_inner.h"

struct adopt_note {
	const char *name, *text; /* text is NULL if there is no note */
	enum link_tie tie;
	struct bytes key;
	const char *rest;
};

const char *adopt_entry_name(struct directory *d, const char *dn);
/* The notes of w->key and of w->entry. */
int adopt_read_key(const struct entry_work *w, struct adopt_note *out,
		   struct err *e);
int adopt_read_entry(const struct entry_work *w, struct adopt_note *out,
		     struct err *e);
/* Replaces the note by one for w->key. TIE_NONE deletes it. */
int adopt_write(const struct entry_work *w, struct adopt_note *note,
		enum link_tie tie, const char *rest, struct err *e);

/* For a key without an entry: sets w->entry to the reserved one, if any.
 * ERR_DATA: the row waits for an operator. */
int adopt_find_reserved(struct entry_work *w, struct err *e);
/* Before w->entry is updated: takes the kept attributes out of w->cells. */
int adopt_keep_values(struct entry_work *w, bool is_move, struct err *e);
/* Would an empty value leave the attribute as it is? 1, 0 or an error. */
int adopt_would_keep(struct entry_work *w, const char *attribute,
		     struct err *e);
bool adopt_is_kept(const struct adopt_note *note, const char *attribute);
/* The row has a new key. */
int adopt_inherit(const struct entry_work *w, const struct entry_work *old,
		  struct err *e);
/* The row's entry no longer exists. An operator's decision stays. */
int adopt_forget(const struct entry_work *w, struct err *e);

#endif
