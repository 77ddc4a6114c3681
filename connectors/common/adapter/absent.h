/* Fields whose value a record does not show, and clearings that are held. The
 * other sides keep their value in both cases.
 *
 * The record has an empty value, and its entry in the ID map has a marker in
 * place of the field's digest. If the field had a value before, a note in the
 * connector state says why it is absent, and has the digest of that value. */
#ifndef CONNECTORS_COMMON_ADAPTER_ABSENT_H
#define CONNECTORS_COMMON_ADAPTER_ABSENT_H

#include "connectors/common/adapter/inner.h"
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
	struct id_map_entry before;
};
struct absent_note adapter_absent_note_read(struct bytes value,
					    struct arena *arena);
/* Stores the note, or deletes it if its cause is ABSENT_NONE. */
void adapter_absent_note_put(struct resource *s, struct bytes key, size_t field,
			     const struct absent_note *note);

uint64_t adapter_absent_marker(const struct service_field *f,
			       struct arena *arena);
/* Returns the field's marker if the entry has it, and otherwise 0. */
uint64_t adapter_absent_find(const struct id_map *r,
			     const struct id_map_entry *entry, size_t field);
/* Does the entry describe this WHOLE record? A field that is marked and still
 * omitted counts as unchanged. */
bool adapter_absent_entry_matches(const struct id_map *r,
				  const struct id_map_entry *entry,
				  const struct service_record *record);
/* Is a field that a record omits empty? */
bool adapter_absent_means_empty(const struct resource *s);
/* Is the field's value unknown, as opposed to empty? */
bool adapter_absent_is_unknown(const struct resource *s,
			       const struct service_record *r, size_t field);
/* Takes a mapped record that is about to be captured, and corrects `known` (see
 * struct emission). */
void adapter_absent_judge(struct adapter *c, const struct observation *seen,
			  const struct id_map_entry *entry, uint64_t *known);
/*
 * Sets the marked columns of the record's row to VALUE_ABSENT. Returns false if
 * no column is marked.
 */
bool adapter_absent_omit(const struct id_map *r,
			 const struct adapter_source *to,
			 const struct emission *t, struct value *row);
/* Is the field marked, and still not shown by the mutation's record (NULL: it
 * was not read)? */
bool adapter_absent_is_in(const struct mutation *o,
			  const struct service_record *there, size_t field);
/* For such a field: has the row's value changed since it became absent? */
bool adapter_absent_is_edited(const struct mutation *o, size_t field);
/* Updates the field's note after a write. Returns true if it stays marked. */
bool adapter_absent_read_back(const struct adapter_attempt *a,
			      const struct service_record *there, size_t field);

/* -- absent_audit.c: reports the notes, and releases held clearings -------- */
bool adapter_absent_turn(struct adapter *c);

/* -- clear_limit.c: max_clears --------------------------------------------- */
/* Looks ahead, so that none of a mass clearing in these records is captured. */
void adapter_clears_preview(struct adapter *c, struct resource *s,
			    const struct service_record *records, size_t n);
/*
 * Counts a value that was cleared in the API. Returns true if the change must
 * be held.
 */
bool adapter_clears_hold(struct adapter *c, const struct observation *seen,
			 const struct id_map_entry *entry, size_t field);
/* Rejects the job's mutations that are part of a mass clearing. */
void adapter_clears_guard(struct adapter *c, struct adapter_job *job,
			  struct resource *s);

#endif
