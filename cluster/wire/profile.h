/* Profile: how the door of one cluster is reached, kept under a name. People
 * call it a context. Below $XDG_CONFIG_HOME/synod (else ~/.config/synod),
 * contexts/NAME has a line "flag: value" for each setting, and default-context
 * the name of the one that is used when none is named. A profile holds paths,
 * never a key. Files are replaced whole.
 *
 * Any thread that may read the environment; holds no state. */
#ifndef CLUSTER_WIRE_PROFILE_H
#define CLUSTER_WIRE_PROFILE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

enum profile_setting {
	PROFILE_ENDPOINT,
	PROFILE_SERVER_NAME,
	PROFILE_CA,
	PROFILE_CERT,
	PROFILE_KEY,
	PROFILE__N
};

enum { PROFILE_NAME_MAX = 64, PROFILE_VALUE_MAX = 4096 };

struct profile {
	char name[PROFILE_NAME_MAX];                /* "": there is none */
	char values[PROFILE__N][PROFILE_VALUE_MAX]; /* "": not said */
};

/* "server-name": the flag without its dashes. */
const char *profile_flag(enum profile_setting setting);
/* name NULL: the default; without one, p is empty and that is no error.
 * ERR_INVALID: there is no such profile, or its file is wrong. */
int profile_read(const char *name, struct profile *p, struct err *e);
/* Somebody names other endpoints. Server names go by position, so they become
 * those of the given URLs, or none if one of these is not in the profile. */
void profile_narrow(struct profile *p, const char *urls);

bool profile_exists(const char *name);
int profile_write(const struct profile *p, struct err *e);
/* If it was the default, there is none afterwards. */
int profile_remove(const char *name, struct err *e);
/* "" when there is none. */
void profile_default(char name[PROFILE_NAME_MAX]);
int profile_set_default(const char *name, struct err *e);
/* By name. */
void profile_each(void (*fn)(void *ctx, const char *name), void *ctx);

#endif
