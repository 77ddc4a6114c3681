/* Option: the value that a connection to a server has for one of its kind's
 * options. Nothing stays borrowed but what option_find gives. One thread. */
#ifndef CONNECTORS_COMMON_SESSION_OPTION_H
#define CONNECTORS_COMMON_SESSION_OPTION_H

#include "connectors/interface/option.h"
#include "connectors/interface/target.h"

struct option_source {
	const struct connector_target *target;
	const struct connector_option *list; /* of the kind, with the presets */
};

/* NULL: it is not set, and has no preset. */
const char *option_find(const struct option_source *s, const char *name);
/* "" where it has none. ERR_INVALID: it is too long. */
int option_copy(char *dst, size_t cap, const struct option_source *s,
		const char *name, struct err *e);
/* Likewise of a file; a relative one is below the target's base_dir. */
int option_path(char *dst, size_t cap, const struct option_source *s,
		const char *name, struct err *e);
/* The secret that it names, to be given to option_wipe; *out stays as it is
 * where there is none. ERR_NOTFOUND names the secret. */
int option_secret(const struct option_source *s, const char *name, char **out,
		  struct err *e);
/* The secret that the option `password` names, to be given to option_wipe; *out
 * stays as it is where there is none. ERR_INVALID: the connection has no
 * `database` or no `user` to log in with. ERR_NOTFOUND names the secret. */
int option_read_login(const struct option_source *s, char **out, struct err *e);
/* Overwrites and frees it; accepts NULL. */
void option_wipe(char *password);
/* "10s", in ms, s, m, h or d; false: it is none. */
bool option_duration(const char *text, int64_t *us);

#endif
