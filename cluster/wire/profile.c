#include "cluster/wire/profile.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/phrase.h"

enum { PATH_BYTES = 4096, FLAG_BYTES = 32 };
static const char FOLDER[] = "contexts/";
static const char DEFAULT_FILE[] = "default-context";

const char *profile_flag(enum profile_setting setting)
{
	static const char *const flags[PROFILE__N] = {"endpoint", "server-name",
						      "ca", "cert", "key"};
	return flags[setting];
}

/* It becomes the name of a file. */
static bool is_name(const char *name)
{
	size_t len = 0;

	while (isalnum((unsigned char)name[len]) ||
	       (len && name[len] && strchr("-_.", name[len])))
		len++;
	return len && !name[len] && len < PROFILE_NAME_MAX;
}

static int find_path(const char *folder, const char *name,
		     char path[PATH_BYTES], struct err *e)
{
	const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
	const bool has_config = config && config[0] == '/';

	path[0] = '\0';
	if (!has_config && (!home || !home[0]))
		return err_set(e, ERR_INVALID,
			       "could not determine where contexts are stored; "
			       "set HOME or XDG_CONFIG_HOME");
	if (phrase_add(path, PATH_BYTES, "%s%s/synod/%s%s",
		       has_config ? config : home, has_config ? "" : "/.config",
		       folder, name))
		return 0;
	return err_set(e, ERR_INVALID,
		       "the path of the contexts directory is too long; "
		       "set XDG_CONFIG_HOME to a shorter path");
}

static int find_profile(const char *name, char path[PATH_BYTES], struct err *e)
{
	path[0] = '\0';
	if (is_name(name))
		return find_path(FOLDER, name, path, e);
	return err_set(e, ERR_INVALID,
		       "'%.64s' is not a valid context name; "
		       "use up to %d letters, digits, '-', '_' and '.'",
		       name, PROFILE_NAME_MAX - 1);
}

static int refuse_file(const char *name, const char *path, struct err *e)
{
	if (errno == ENOENT)
		return err_set(
			e, ERR_INVALID,
			"context '%s' does not exist; see synodctl context list",
			name);
	return err_set(e, ERR_INVALID, "%s: %s", path, strerror(errno));
}

/* -- reading --------------------------------------------------------------- */
void profile_default(char name[PROFILE_NAME_MAX])
{
	char path[PATH_BYTES];
	FILE *f = find_path("", DEFAULT_FILE, path, NULL) ? NULL
							  : fopen(path, "re");

	if (!f || !fgets(name, PROFILE_NAME_MAX, f))
		name[0] = '\0';
	name[strcspn(name, "\n")] = '\0';
	if (f)
		(void)fclose(f);
}

static bool take_line(struct profile *p, char *line)
{
	size_t len = strlen(line);

	while (len && isspace((unsigned char)line[len - 1]))
		line[--len] = '\0';
	if (!len || line[0] == '#')
		return true;
	char *value = strchr(line, ':');
	if (!value)
		return false;
	*value++ = '\0';
	value += strspn(value, " ");
	for (enum profile_setting i = 0; i < PROFILE__N; i++)
		if (strcmp(line, profile_flag(i)) == 0 && !p->values[i][0])
			return phrase_add(p->values[i], PROFILE_VALUE_MAX, "%s",
					  value);
	return false;
}

int profile_read(const char *name, struct profile *p, struct err *e)
{
	char path[PATH_BYTES], usual[PROFILE_NAME_MAX];
	char line[FLAG_BYTES + PROFILE_VALUE_MAX];

	memset(p, 0, sizeof *p);
	if (!name) {
		profile_default(usual);
		if (!usual[0])
			return 0;
		name = usual;
	}
	if (find_profile(name, path, e))
		return ERR_INVALID;
	FILE *f = fopen(path, "re");
	if (!f)
		return refuse_file(name, path, e);
	int rc = 0;
	for (int n = 1; !rc && fgets(line, sizeof line, f); n++)
		if (!take_line(p, line))
			rc = err_set(
				e, ERR_INVALID,
				"%s:%d: expected 'KEY: VALUE', where KEY is endpoint, server-name, ca, "
				"cert or key, each at most once",
				path, n);
	(void)fclose(f);
	/* The local node would be asked in the name of another cluster. */
	if (!rc && !p->values[PROFILE_ENDPOINT][0])
		rc = err_set(e, ERR_INVALID,
			     "%s has no endpoint; add a line 'endpoint: URL'",
			     path);
	(void)snprintf(p->name, sizeof p->name, "%s", name);
	return rc;
}

static const char *next_item(const char *list)
{
	list += strcspn(list, ",");
	return list + (*list == ',');
}

void profile_narrow(struct profile *p, const char *urls)
{
	char *names = p->values[PROFILE_SERVER_NAME];
	const bool is_list = strchr(names, ',') != NULL;
	char found[PROFILE_VALUE_MAX] = "";

	for (; *urls; urls = next_item(urls)) {
		const char *url = p->values[PROFILE_ENDPOINT], *name = names;
		const size_t len = strcspn(urls, ",");

		while (*url && (strcspn(url, ",") != len ||
				strncmp(url, urls, len) != 0)) {
			url = next_item(url);
			name = is_list ? next_item(name) : name;
		}
		if (!*url) {
			found[0] = '\0';
			break;
		}
		phrase_add(found, sizeof found, "%s%.*s", found[0] ? "," : "",
			   (int)strcspn(name, ","), name);
	}
	memcpy(names, found, sizeof found);
}

bool profile_exists(const char *name)
{
	char path[PATH_BYTES];

	return !find_profile(name, path, NULL) && access(path, F_OK) == 0;
}

void profile_each(void (*fn)(void *ctx, const char *name), void *ctx)
{
	char path[PATH_BYTES];
	struct dirent **list = NULL;
	const int n = find_path(FOLDER, "", path, NULL)
			      ? 0
			      : scandir(path, &list, NULL, alphasort);

	for (int i = 0; i < n; i++) {
		if (is_name(list[i]->d_name))
			fn(ctx, list[i]->d_name);
		free(list[i]);
	}
	free(list);
}

/* -- writing --------------------------------------------------------------- */
/* What could not be made shows when the file is. */
static void make_folders(char *path)
{
	for (char *at = strchr(path + 1, '/'); at; at = strchr(at + 1, '/')) {
		*at = '\0';
		(void)mkdir(path, 0700);
		*at = '/';
	}
}

/* The tilde keeps what a kill leaves behind from being a profile. */
static int replace_file(char *path, const char *text, struct err *e)
{
	char draft[PATH_BYTES + 8];
	const size_t len = strlen(text);

	make_folders(path);
	(void)snprintf(draft, sizeof draft, "%s~XXXXXX", path);
	const int fd = mkstemp(draft);
	const bool is_done = fd >= 0 && write(fd, text, len) == (ssize_t)len &&
			     !fsync(fd) && !rename(draft, path);
	const int rc =
		is_done ? 0
			: err_set(e, ERR_IO,
				  "could not write %s: %s; "
				  "check the directory and its permissions",
				  path, strerror(errno));
	if (fd >= 0)
		close(fd);
	if (fd >= 0 && rc)
		unlink(draft);
	return rc;
}

int profile_write(const struct profile *p, struct err *e)
{
	char path[PATH_BYTES];
	char text[PROFILE__N * (FLAG_BYTES + PROFILE_VALUE_MAX)] = "";

	if (find_profile(p->name, path, e))
		return ERR_INVALID;
	for (enum profile_setting i = 0; i < PROFILE__N; i++) {
		if (strchr(p->values[i], '\n'))
			return err_set(e, ERR_INVALID,
				       "--%s must not contain a line break",
				       profile_flag(i));
		if (p->values[i][0])
			phrase_add(text, sizeof text, "%s: %s\n",
				   profile_flag(i), p->values[i]);
	}
	return replace_file(path, text, e);
}

int profile_set_default(const char *name, struct err *e)
{
	char path[PATH_BYTES], text[PROFILE_NAME_MAX + 1];

	if (find_path("", DEFAULT_FILE, path, e))
		return ERR_INVALID;
	(void)snprintf(text, sizeof text, "%s\n", name);
	return replace_file(path, text, e);
}

int profile_remove(const char *name, struct err *e)
{
	char path[PATH_BYTES], usual[PROFILE_NAME_MAX];

	if (find_profile(name, path, e))
		return ERR_INVALID;
	profile_default(usual);
	/* First, so that no default is left that names nothing. */
	const bool is_default = strcmp(usual, name) == 0;
	const int rc = is_default ? profile_set_default("", e) : 0;
	if (rc || !unlink(path) || (is_default && errno == ENOENT))
		return rc;
	return refuse_file(name, path, e);
}
