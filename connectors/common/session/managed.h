/* Managed servers: nobody may change their settings by SQL. A repair names the
 * place where their provider has them, and what it calls them. Pure. */
#ifndef CONNECTORS_COMMON_SESSION_MANAGED_H
#define CONNECTORS_COMMON_SESSION_MANAGED_H

#include "connectors/interface/describe.h"

enum managed {
	MANAGED_NOT,
	MANAGED_AMAZON, /* RDS and Aurora */
	MANAGED_GOOGLE,
	MANAGED_AZURE,
	MANAGED_SUPABASE,
	MANAGED_NEON,
	MANAGED__N
};

/* The finding that was added last asks for this setting of the server: where
 * that is a managed one, its repair says so in words. */
void managed_repair(struct connector_findings *f, enum managed provider,
		    const char *name, const char *value);

#endif
