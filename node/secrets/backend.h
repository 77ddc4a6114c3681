/* Backend: the client of one external secret store. It copies its settings. One
 * thread calls `read` and `maintain`, which block; any thread may call
 * `locate`. No error text contains a secret. */
#ifndef NODE_SECRETS_BACKEND_H
#define NODE_SECRETS_BACKEND_H

#include <stdatomic.h>

#include "base/secret_file.h"
#include "node/config/secret_stores.h"

enum { BACKEND_LOCATION_BYTES = 2 * SECRET_STORE_TEXT_MAX + 80 };

enum backend_claim {
	BACKEND_NEVER,  /* the store is not asked for this name */
	BACKEND_MAYBE,  /* it is asked, and may not have it */
	BACKEND_MAPPED, /* the settings say that it has it */
};

struct backend_call {
	const atomic_bool *is_stopping; /* ends the call early */
	char value[SECRET_EXTERNAL_BYTES_MAX + 1];
	struct err e;
};

struct backend {
	const char *address; /* for messages */
	int64_t refresh_us, timeout_us;
	int64_t renew_us; /* when the login needs `maintain`; 0: never */
	enum backend_claim (*locate)(const struct backend *b, const char *name,
				     char location[BACKEND_LOCATION_BYTES]);
	/* ERR_NOTFOUND: the store does not have it. ERR_NETWORK: no secret can
	 * be read from the store. Any other error concerns only this secret. */
	int (*read)(struct backend *b, const char *name,
		    struct backend_call *call);
	/* Checks the login, and renews or repeats it. May be NULL. */
	int (*maintain)(struct backend *b, struct backend_call *call);
	void (*free)(struct backend *b);
};

/* Each returns NULL if its section is not set. */
struct backend *backend_new_vault(const struct node_config *cfg);
struct backend *backend_new_command(const struct node_config *cfg);

#endif
