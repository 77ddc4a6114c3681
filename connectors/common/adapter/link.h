/* Links between rows and the records that an API had before the sync
 * (docs/internals/design/links.md). Capture thread.
 *
 *   a record is listed ─▶ candidate ─┬─ one row matches ────────▶ linked
 *                                    ├─ ambiguous or inactive ──▶ held
 *                                    └─ no row matches ─▶ captured as a new row
 *
 * A held row is a dead letter, and its candidates are not captured until an
 * operator has decided. */
#ifndef CONNECTORS_COMMON_ADAPTER_LINK_H
#define CONNECTORS_COMMON_ADAPTER_LINK_H

#include "connectors/common/adapter/inner.h"
#include "connectors/common/adapter/link_state.h"

/* -- candidates.c: records that wait for a row ----------------------------- */
void adapter_candidate_add(struct adapter *c, const struct resource *s,
			   const struct service_record *r);
/*
 * Returns how many candidates match these values: 0, 1, or 2 for several. If
 * there is one, *id is its ID.
 */
int adapter_candidates_find(struct adapter *c, const struct resource *s,
			    const struct value *values, struct bytes *id);
void adapter_candidates_remove(struct adapter *c, const struct resource *s,
			       const struct value *values, struct bytes id);
/*
 * If several candidates match the mutation's row, reads them and drops those
 * that no longer do. Returns false if the mutation must wait.
 */
bool adapter_candidates_refresh(struct adapter *c, struct mutation *o);
/* Does the record, as it is now, match the mutation's row? */
bool adapter_candidate_fits(struct adapter *c, const struct mutation *o,
			    const struct service_record *r);
/*
 * For a source that cannot be scanned: remembers that the mutation's row
 * matches the record. Returns false if another row does too.
 */
bool adapter_candidate_claim(struct adapter *c, struct adapter_job *job,
			     const struct mutation *o, struct bytes id);
/*
 * Returns 1 and sets *out if the row matches a claimed record that is linked to
 * another row, 0 if it does not, and -1 if the mutation must wait.
 */
int adapter_candidate_find_taken(struct adapter *c, const struct mutation *o,
				 struct id_map_entry *out);
/* A rejected mutation's candidates wait for it, until its key is released. */
void adapter_candidates_hold(struct adapter *c, const struct mutation *o);
void adapter_candidates_release(struct adapter *c, struct resource *s,
				struct bytes key);
/*
 * Returns true if a held row matches the record. The record is read again when
 * that row is released.
 */
bool adapter_candidate_waits(struct adapter *c, const struct resource *s,
			     const struct service_record *r);
enum adapter_hold { ADAPTER_NOT_HELD, ADAPTER_HELD, ADAPTER_HELD_FOR_OPERATOR };
enum adapter_hold adapter_candidates_held_by(struct adapter *c,
					     const struct resource *s,
					     struct bytes key);
/* The mutation's record was created because none matched. One that is listed
 * soon afterward is reported as a duplicate. */
void adapter_candidates_note_none(struct adapter *c, const struct mutation *o);
void adapter_candidate_report_late(struct adapter *c, const struct resource *s,
				   const struct service_record *r);

/* -- link.c: linking a row to its record ----------------------------------- */
/* Remembers a listed candidate, so that it need not be read by its ID. */
void adapter_link_note_listed(struct adapter *c, const struct resource *s,
			      const struct service_record *r);
bool adapter_link_was_listed(struct adapter *c, const struct resource *s,
			     const struct service_record *r);
/*
 * Chooses the record for a whole row that the ID map lacks. Returns true if the
 * mutation continues, to link the record in pair_id or else to create one.
 * Returns false if it must wait or is final.
 */
bool adapter_link_plan(struct adapter *c, struct adapter_job *job,
		       struct mutation *o);
/*
 * Links the row to r, the record that pair_id names. Returns false if the
 * mutation was rejected or must be planned again.
 */
bool adapter_link_make(struct adapter *c, struct mutation *o,
		       const struct service_record *r);
/* For a mutation of a mapped record: sets is_linking, and omits the empty
 * values that must not replace the record's. */
void adapter_link_prepare(struct adapter *c, struct mutation *o);
/*
 * Has the ledger yet to merge the row with its newly linked record? An edit of
 * the record is not captured until then.
 */
bool adapter_link_is_merging(struct adapter *c, const struct resource *s,
			     const struct id_map_entry *entry);
/* Drops the link state of a row that was deleted or gets a new record. */
void adapter_link_forget(struct adapter *c, struct resource *s,
			 struct bytes key);
/* Does the row lack a record only because its link is undecided or removed? */
bool adapter_link_is_open(struct adapter *c, const struct resource *s,
			  struct bytes key);

/* -- link_source.c: an API that is only a source --------------------------- */
/*
 * Marks the columns that `match` names. Returns false and marks none if there
 * is no `match`, or if the sync lacks one of its fields.
 */
bool adapter_link_mark_columns(const struct adapter_source *to,
			       bool *is_matched);
bool adapter_link_source_applies(struct adapter *c, const struct resource *s);
/* The first listing waits until the target has been read. */
bool adapter_link_source_is_ready(struct adapter *c, struct resource *s);
/*
 * Matches an unmapped record with the target's rows. Returns LINK_MADE with the
 * key of an existing row in *key, or LINK_NONE if the record is to be captured
 * as usual. After any other result it must not be captured now.
 */
enum link_state adapter_link_source_match(struct adapter *c,
					  const struct observation *seen,
					  struct bytes *key);
void adapter_link_source_warn(struct adapter *c);

/* -- link_requests.c: an operator's decisions ------------------------------ */
/* Carries out a request. Returns false if it must wait for a write to end. */
bool adapter_link_take_request(struct adapter *c, struct resource *s,
			       struct bytes content);
/* Writes the records whose links were removed. */
bool adapter_unlink_turn(struct adapter *c);

#endif
