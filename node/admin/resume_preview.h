/* The request for the rows that resuming a paused table would replace. */
#ifndef NODE_ADMIN_RESUME_PREVIEW_H
#define NODE_ADMIN_RESUME_PREVIEW_H

#include "node/admin/admin.h"

/* Takes the request. Loop thread. */
void resume_preview_answer(struct admin *admin, struct door_request *request,
			   const Synod__Admin__SchemaRequest *in);

#endif
