/* The request of `synodctl sync acknowledge`. Loop thread. */
#ifndef NODE_ADMIN_ACKNOWLEDGE_H
#define NODE_ADMIN_ACKNOWLEDGE_H

#include "node/admin/admin.h"

admin_handler admin_acknowledge;

#endif
