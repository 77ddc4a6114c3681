/* Requests by which a person decides conflicts, and what their files share.
 * Loop thread, but for what undo.c and check_values.c ask a database. */
#ifndef NODE_ADMIN_CONFLICT_RESOLVE_H
#define NODE_ADMIN_CONFLICT_RESOLVE_H

#include "cluster/core/control/command.h"
#include "node/admin/admin.h"
#include "node/admin/cells.h"
#include "node/admin/conflict/amend.h"
#include "node/task/viewer/viewer.h"

/* The n effects for people; the list lives in the arena. */
Synod__Admin__FieldEffect **admin_effects(struct arena *arena,
					  const struct shown_table *shown,
					  const struct amend_effect *effects,
					  size_t n);
/* Answer what was done, or would be (index 0). Takes the request. */
struct admin_told {
	uint64_t index;
	const char *text;
	const struct catalog_table *table;
	const struct amend_result *result;
	const struct catalog *catalog;
};
void admin_tell_effects(struct door_request *request,
			const struct admin_told *told, struct arena *arena);
/* Adds to the text of an answer that it waits, where the table is paused. */
void admin_tell_pause(struct admin *admin, const struct catalog_table *table,
		      char *text, size_t cap);
/* The values that are typed; they lend from the request. */
const struct amend_value *admin_values(const Synod__Admin__ResolveRequest *in,
				       struct arena *arena);
/* Proposes what is asked, or tells what it would write. Takes the request. */
void admin_decide(struct admin *admin, struct door_request *request,
		  const Synod__Admin__ResolveRequest *in);

/* -- check_values.c -----------------------------------------------------------
 */
/* admin_decide, unless a side would refuse a value. Takes the request. */
void admin_vet(struct admin *admin, struct door_request *request,
	       const Synod__Admin__ResolveRequest *in);

/* -- undo.c ---------------------------------------------------------- */
/* Take a verdict back. Takes the request. */
void admin_undo(struct admin *admin, struct door_request *request,
		const Synod__Admin__ResolveRequest *in);

#endif
