/* Fields whose value a record does not show, and clearings that are held. The
 * other sides keep their value in both cases.
 *
 * The record has an empty value, and its entry in the ID map has a marker in
 * place of the field's digest. If the field had a value before, a note in the
 * connector state says why it is absent, and has the digest of that value. */
#ifndef CONNECTORS_CLERK_ABSENT_H
#define CONNECTORS_CLERK_ABSENT_H

#include "connectors/clerk/inner.h"
#include "proto/held.h"

/* -- absent.c -------------------------------------------------------------- */
/* Stored in the connector state. */
enum absent_cause {
	ABSENT_NONE,
	ABSENT_UNRESOLVED,
	ABSENT_OMITTED,
	ABSENT_NOT_IN_EVENT,
	ABSENT_HELD,
	ABSENT_RELEASED
};

struct absent_note {
	enum absent_cause cause;
	int64_t max_clears; /* as it was set when the note was made */
	/* One of them is that of the value which the other sides have. */
	struct clerk_entry before;
};
struct absent_note clerk_absent_note_read(struct bytes value,
					  struct arena *arena);
/* ABSENT_NONE deletes it. */
void clerk_absent_note_put(struct shelf *s, struct bytes key, size_t field,
			   const struct absent_note *note);

uint64_t clerk_absent_marker(const struct service_field *f,
			     struct arena *arena);
/* The marker, if the entry has it; otherwise 0. */
uint64_t clerk_absent_find(const struct clerk_register *r,
			   const struct clerk_entry *entry, size_t field);
/* Is a field that a record omits empty? */
bool clerk_absent_means_empty(const struct shelf *s);
/* Is the field's value unknown, as opposed to empty? */
bool clerk_absent_is_unknown(const struct shelf *s, const struct record *r,
			     size_t field);
/* Takes a registered record that is about to be captured, and corrects `known`
 * (see struct telling). */
void clerk_absent_judge(struct clerk *c, const struct sighting *seen,
			const struct clerk_entry *entry, uint64_t *known);
/* Makes the marked columns of the record's row VALUE_ABSENT. False: none is. */
bool clerk_absent_omit(const struct clerk_register *r, const struct source *to,
		       const struct telling *t, struct value *row);
/* Is the field marked, and still not shown by the order's record (NULL: it was
 * not read)? */
bool clerk_absent_is_in(const struct order *o, const struct record *there,
			size_t field);
/* For such a field: has the row's value changed since it became absent? */
bool clerk_absent_is_edited(const struct order *o, size_t field);
/* After a write. True: the field stays marked. */
bool clerk_absent_read_back(const struct attempt *a, const struct record *there,
			    size_t field);

/* -- absent_audit.c: reports the notes, and releases held clearings -------- */
bool clerk_absent_turn(struct clerk *c);

/* -- clears.c: max_clears -------------------------------------------------- */
/* Looks ahead, so that none of a mass clearing in these records is captured. */
void clerk_clears_preview(struct clerk *c, struct shelf *s,
			  const struct record *records, size_t n);
/* Counts a clearing in the API. True: it must be held. */
bool clerk_clears_hold(struct clerk *c, const struct sighting *seen,
		       const struct clerk_entry *entry, size_t field);
/* Rejects the job's orders that are part of a mass clearing. */
void clerk_clears_guard(struct clerk *c, struct job *job, struct shelf *s);

#endif
