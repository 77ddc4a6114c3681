/* The requests of `synodctl link`. Loop thread. */
#ifndef NODE_ADMIN_LINK_H
#define NODE_ADMIN_LINK_H

#include "node/admin/admin.h"

admin_handler admin_link;

#endif
