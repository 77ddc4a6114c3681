/* Users of this host at the local door: which role their groups give them. */
#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "cluster/wire/door_port.h"
#include "cluster/wire/door_server.h"
#include "proto/role.h"

/* The entry of a group has the names of all its members. */
enum { GROUP_BYTES = 1 << 20, WIDE_MODE = 0666 };

static bool is_in_group(const struct door_line *l, gid_t group)
{
	for (size_t i = 0; i < l->n_groups; i++)
		if (l->groups[i] == group)
			return true;
	return false;
}

struct caller door_user_caller(const struct door *d, const struct door_line *l)
{
	struct caller c = l->caller;

	if (c.kind != CALLER_USER)
		return c;
	for (enum role role = ROLE_VIEWER; role < ROLE__N; role++)
		if (d->groups.has[role] && is_in_group(l, d->groups.ids[role]))
			c.role = role;
	/* These two can change the data directory, whatever we say. */
	if (c.uid == 0 || c.uid == geteuid())
		c.role = ROLE_ADMIN;
	c.is_stranger =
		!c.role && d->was_widened && !is_in_group(l, d->ipc_group);
	return c;
}

static bool find_group(const char *name, uint32_t *id)
{
	struct group entry, *found = NULL;
	char *space = mem_alloc(GROUP_BYTES);

	if (getgrnam_r(name, &entry, space, GROUP_BYTES, &found) == 0 && found)
		*id = found->gr_gid;
	free(space);
	return found != NULL;
}

/* An access list may let in whom the mode does not. */
static bool keeps_out(const char *folder, gid_t group)
{
	struct stat st;

	return stat(folder, &st) == 0 &&
	       !(st.st_mode & (st.st_gid == group ? S_IXGRP : S_IXOTH)) &&
	       getxattr(folder, "system.posix_acl_access", NULL, 0) <= 0;
}

static int check_way(const char *path, const char *name, gid_t group,
		     struct err *e)
{
	char folder[PATH_MAX];
	char *end;

	snprintf(folder, sizeof(folder), "%s", path);
	while ((end = strrchr(folder, '/')) && end != folder) {
		*end = '\0';
		if (keeps_out(folder, group))
			return err_set(
				e, ERR_PERMISSION,
				"admin.groups: group %s cannot access %s; "
				"put admin.socket in a directory that it can access, such as /run/synod",
				name, folder);
	}
	return 0;
}

int door_find_groups(const char *const names[ROLE__N], const char *ipc_path,
		     struct door_groups *out, struct err *e)
{
	struct door_groups all = {0};

	for (enum role role = ROLE_VIEWER; role < ROLE__N; role++) {
		if (!names[role])
			continue;
		if (!find_group(names[role], &all.ids[role]))
			return err_set(
				e, ERR_NOTFOUND,
				"admin.groups.%s: group %s does not exist on this host; "
				"create it with groupadd",
				role_name(role), names[role]);
		int rc = check_way(ipc_path, names[role], all.ids[role], e);
		if (rc)
			return rc;
		all.has[role] = true;
	}
	*out = all;
	return 0;
}

int door_set_groups(struct door *d, const struct door_groups *groups,
		    struct err *e)
{
	bool is_wide = groups->has[ROLE_VIEWER] || groups->has[ROLE_OPERATOR] ||
		       groups->has[ROLE_ADMIN];

	thread_lock(&d->lock);
	d->groups = *groups;
	/* For good: who has connected meanwhile is still there afterwards. */
	d->was_widened |= is_wide;
	bool is_ours = d->was_widened && d->ipc_path;
	thread_unlock(&d->lock);
	if (is_ours && chmod(d->ipc_path, is_wide ? WIDE_MODE : DOOR_PORT_MODE))
		return err_set(e, ERR_PERMISSION,
			       "could not change the permissions of %s: %s; "
			       "run synodd as the owner of its directory",
			       d->ipc_path, strerror(errno));
	return 0;
}
