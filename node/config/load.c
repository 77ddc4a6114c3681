/* Reads a node's settings from its file, from the environment, or from both. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "node/config/config.h"
#include "node/config/decode.h"
#include "node/config/environment.h"
#include "node/config/yaml_tree.h"
#include "proto/limits.h"

_Static_assert(LOG_DEBUG == 0 && LOG_ERROR == 3,
	       "the words of log_level follow enum log_level");
_Static_assert(LOG_FORMAT_LOGFMT == 0 && LOG_FORMAT_JSON == 1,
	       "the words of log_format follow enum log_format");

static void note_origins(struct config_settings *settings,
			 const struct config_problems *problems)
{
	for (struct config_setting *s = settings->first; s; s = s->next) {
		const char *name = config_problems_variable(problems, s->place);

		if (name)
			s->origin = arena_strdup(&settings->arena, name);
	}
}

/* variables may be NULL. */
static int parse_text(const char *path, struct bytes text,
		      char *const *variables, struct node_config *cfg,
		      struct config_problems *problems)
{
	struct yaml_tree tree;

	*cfg = (struct node_config){0};
	config_settings_init(&cfg->settings);
	config_problems_about(problems, path[0] ? path : "environment", text);
	yaml_tree_read(&tree, text, problems);
	if (variables && tree.root && tree.root->kind == TREE_MAPPING)
		environment_merge(node_config_fields(), variables, &tree,
				  problems);
	if (tree.root) {
		config_schema_read(node_config_fields(), &tree, cfg,
				   &cfg->settings, problems);
		note_origins(&cfg->settings, problems);
		if (!path[0])
			config_settings_derive(&cfg->settings, "synod", "1",
					       "default");
		node_config_derive(cfg, path, problems);
	}
	yaml_tree_clear(&tree);
	return problems->n > 0 ? ERR_INVALID : 0;
}

int node_config_parse(const char *path, struct bytes text,
		      struct node_config *cfg, struct config_problems *problems)
{
	return parse_text(path, text, NULL, cfg, problems);
}

static int report_unreadable(struct config_problems *problems, const char *path,
			     int error)
{
	config_problems_about(problems, path, (struct bytes){0});
	config_problem_add(problems, (struct config_place){0},
			   PROBLEM_UNREADABLE, "could not read the file: %s",
			   strerror(error));
	switch (error) {
	case ENOENT:
	case ENOTDIR:
		config_problem_note(problems,
				    "check the path, or create the file");
		return ERR_NOTFOUND;
	case EACCES:
	case EPERM:
		config_problem_note(
			problems,
			"the user that runs synodd needs permission to read it");
		return ERR_PERMISSION;
	case EISDIR:
		config_problem_note(
			problems,
			"this is a directory; "
			"specify the file in it, such as %s/node.yaml",
			path);
		return ERR_INVALID;
	default:
		return ERR_IO;
	}
}

/* Everything, but not more than one byte above the limit: the reader says what
 * is wrong with that. 0 or errno. */
static int read_node_file(FILE *file, uint8_t *buf, size_t max, size_t *len)
{
	struct stat st;
	if (fstat(fileno(file), &st))
		return errno;
	if (S_ISDIR(st.st_mode))
		return EISDIR;
	errno = 0;
	*len = fread(buf, 1, max, file);
	return ferror(file) ? (errno ? errno : EIO) : 0;
}

static int load_file(const char *path, char *const *variables,
		     struct node_config *cfg, struct config_problems *problems)
{
	*cfg = (struct node_config){0};
	config_settings_init(&cfg->settings);
	FILE *file = fopen(path, "re");
	if (!file)
		return report_unreadable(problems, path, errno);
	size_t max = LIMIT_CONFIG_BYTES + 1;
	size_t len = 0;
	uint8_t *buf = mem_alloc(max);
	int error = read_node_file(file, buf, max, &len);
	(void)fclose(file);
	int rc = 0;
	if (error) {
		rc = report_unreadable(problems, path, error);
	} else {
		config_settings_clear(&cfg->settings);
		char *text = config_decode((struct bytes){buf, len}, &len);
		rc = parse_text(path, (struct bytes){(uint8_t *)text, len},
				variables, cfg, problems);
		free(text);
	}
	free(buf);
	return rc;
}

int node_config_load_file(const char *path, struct node_config *cfg,
			  struct config_problems *problems)
{
	return load_file(path, NULL, cfg, problems);
}

bool node_config_reads_environment(const char *path)
{
	const char *named = environment_get(environ, "SYNOD_CONFIG");

	return !path[0] || (named && strcmp(named, path) == 0);
}

int node_config_load(const char *path, struct node_config *cfg,
		     struct config_problems *problems)
{
	if (!node_config_reads_environment(path))
		return node_config_load_file(path, cfg, problems);
	return path[0] ? load_file(path, environ, cfg, problems)
		       : parse_text(path, bytes_of_text("synod: 1\n"), environ,
				    cfg, problems);
}

const char *node_config_default_path(void)
{
	const char *path = environment_get(environ, "SYNOD_CONFIG");

	if (path)
		return path;
	return environment_has_settings(node_config_fields(), environ) ? ""
								       : NULL;
}

void node_config_clear(struct node_config *cfg)
{
	config_settings_clear(&cfg->settings);
	*cfg = (struct node_config){0};
}
