#include "node/cert/seed.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "node/cert/folder.h"

static void take_value(const char *line, const char *key, char *buf, size_t cap)
{
	if (strncmp(line, key, strlen(key)) == 0)
		snprintf(buf, cap, "%s", line + strlen(key));
}

int seed_read(const char *node_dir, struct seed *out, struct err *e)
{
	struct folder_path path = folder_path(node_dir, "seed");
	struct seed s = {0};
	char *text = NULL;
	char *rest = NULL;
	int rc = folder_read(path.text, &text, e);

	if (rc)
		return rc;
	for (const char *line = strtok_r(text, "\r\n", &rest); line;
	     line = strtok_r(NULL, "\r\n", &rest)) {
		take_value(line, "name=", s.name, sizeof s.name);
		take_value(line, "cluster=", s.cluster, sizeof s.cluster);
		take_value(line, "address=", s.address, sizeof s.address);
		take_value(line, "members=", s.members, sizeof s.members);
	}
	folder_forget(text);
	if (!s.name[0] || !s.cluster[0])
		return err_set(e, ERR_INVALID,
			       "%.300s does not specify a node and a cluster; "
			       "it needs the lines name= and cluster=",
			       path.text);
	*out = s;
	return 0;
}

int seed_write(const char *node_dir, const struct seed *s, struct err *e)
{
	char text[sizeof *s + 64];

	snprintf(text, sizeof text,
		 "name=%s\ncluster=%s\naddress=%s\nmembers=%s\n", s->name,
		 s->cluster, s->address, s->members);
	return folder_write(folder_path(node_dir, "seed").text, text,
			    (struct folder_rights){.mode = 0644}, e);
}

/* A copy under another name, such as n1.old, is no node. */
static bool read_node(const char *dir, const char *name, const char *cluster,
		      struct seed *out)
{
	return seed_read(folder_path(dir, name).text, out, NULL) == 0 &&
	       strcmp(out->name, name) == 0 &&
	       strcmp(out->cluster, cluster) == 0;
}

int seed_share(const char *dir, const char *cluster, struct err *e)
{
	struct dirent **all = NULL;
	int n = scandir(dir, &all, NULL, alphasort);
	char members[SEED_MEMBERS_MAX] = "";
	struct seed s;
	int rc = 0;

	if (n < 0)
		return err_set(e, ERR_IO,
			       "could not list %.300s: %s; "
			       "check the path and its permissions",
			       dir, strerror(errno));
	for (int i = 0; i < n && rc == 0; i++)
		if (read_node(dir, all[i]->d_name, cluster, &s) &&
		    s.address[0] &&
		    !phrase_add(members, sizeof members, "%s%s=%s",
				members[0] ? "," : "", s.name, s.address))
			rc = err_set(
				e, ERR_LIMIT,
				"%.300s contains too many nodes, so their member lists were not updated; "
				"delete the directories of removed nodes and run the command again",
				dir);
	for (int i = 0; i < n; i++) {
		if (rc == 0 && read_node(dir, all[i]->d_name, cluster, &s) &&
		    strcmp(s.members, members) != 0) {
			memcpy(s.members, members, sizeof members);
			rc = seed_write(folder_path(dir, s.name).text, &s, e);
		}
		free(all[i]);
	}
	free((void *)all);
	return rc;
}
