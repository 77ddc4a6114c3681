/* Amend: what a person wants of a row that was fought over becomes one change,
 * which goes through the log as a Resolve. Two ways: some fields are to have
 * other values; or a verdict is taken back, as far as nobody has changed the
 * row since.
 *
 * Pure; any thread. What comes out lives in the arena. */
#ifndef NODE_ADMIN_CONFLICT_AMEND_H
#define NODE_ADMIN_CONFLICT_AMEND_H

#include "base/arena.h"
#include "cluster/core/definitions/catalog.h"
#include "cluster/core/ledger/conflict/question.h"
#include "connectors/interface/describe.h"

/* What becomes of a field. */
struct amend_effect {
	uint32_t field;
	struct value now, then;
	const char *reason; /* static; not NULL: it stays as it is */
};

struct amend_result {
	struct bytes change; /* empty: nothing is left to do */
	enum change_op op;
	struct amend_effect *effects;
	size_t n_effects;
};

/* -- other values ---------------------------------------------------------- */
struct amend_value {
	const char *field;
	const char *text; /* as people write the field's type; NULL: NULL */
};
struct amend_set {
	const struct catalog_table *table;
	struct bytes from; /* the row that gets the values, a change */
	const struct amend_value *list;
	size_t n;
	/* A PATCH in any case: of the row only these fields count beside those
	 * that are listed. NULL: all of them. */
	const struct conflict_question *only;
};
/* A PUT of the whole row, or a PATCH of these fields where not all of it is
 * known. ERR_INVALID, ERR_DATA: a field that is not there, or of the
 * key; a text that is no such value; a deleted row. Effects lend from what came
 * in. */
int amend_set(const struct amend_set *in, struct arena *arena,
	      struct amend_result *out, struct err *e);
/* A side as its database describes it. */
struct amend_side {
	const Synod__Definition__Side *side;
	enum native_kind kind;
	struct connector_schema schema;
};
/* ERR_DATA: a column there would refuse a value of the list, or make another
 * one of it. What amend_set refuses passes, and so does a field that an
 * expression makes something else of for that side. */
int amend_fits(const struct amend_set *in, const struct amend_side *there,
	       struct arena *arena, struct err *e);

/* -- back ------------------------------------------------------------------ */
struct amend_undo {
	const struct catalog_table *table;
	const struct ledger_conflict *conflict;
	/* Whose version comes back; 0: that of who lost, field by field. */
	uint32_t connection_id;
	/* The row as it stands in a database now, a PUT; empty: it is not
	 * there. */
	struct bytes now;
	bool is_forced; /* though it was changed since */
};
/* A PATCH of the fields that the verdict made other than the version that lost
 * and that are still so; a PUT where it had deleted the row; a DELETE where it
 * had kept one. ERR_CHANGED: the row as a whole is another one by now; of two
 * that never met, any field of it.
 * ERR_INVALID: there is no such version, or not all of it is known. */
int amend_undo(const struct amend_undo *in, struct arena *arena,
	       struct amend_result *out, struct err *e);

#endif
