/* Requests by which a person decides conflicts, and what their files share.
 * Loop thread, but for what undo.c asks a database. */
#ifndef NODE_ADMIN_RESOLVE_H
#define NODE_ADMIN_RESOLVE_H

#include "cluster/core/command.h"
#include "node/admin/admin.h"
#include "node/admin/amend.h"
#include "node/admin/cells.h"

/* For people; lives in the arena. Returns how many. */
size_t admin_effects(struct arena *arena, const struct catalog_table *table,
		     const struct amend_result *from,
		     Synod__Admin__FieldEffect ***out);
/* Answer what was done, or would be (index 0). Takes the request. */
struct admin_told {
	uint64_t index;
	const char *text;
	Synod__Admin__FieldEffect **effects;
	size_t n_effects;
};
void admin_tell_effects(struct door_request *request,
			const struct admin_told *told);

/* -- undo.c ---------------------------------------------------------- */
/* Take a verdict back. Takes the request. */
void admin_undo(struct admin *admin, struct door_request *request,
		const Synod__Admin__ResolveRequest *in);

#endif
