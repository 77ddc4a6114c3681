/* synodctl cert check: each fault of the certificates in a folder. */
#include <dirent.h>
#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/phrase.h"
#include "cluster/wire/wire.h"
#include "node/cert/folder.h"
#include "node/cert/seed.h"
#include "node/config/config.h"
#include "node/ctl/command.h"
#include "node/ctl/security/cert.h"

enum { SOON_S = 30 * 86400 };

static const struct column columns[] = {
	{"file", "FILE", COLUMN_TEXT, 0},
	{"name", "NAME", COLUMN_TEXT, 0},
	{"role", "ROLE", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"ends", "ENDS", COLUMN_TIME, 0},
	{"result", "RESULT", COLUMN_TEXT, COLUMN_IS_STATE},
	{"fault", "FAULT", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"text", "WHY", COLUMN_TEXT, COLUMN_IS_SPARSE},
};

struct survey {
	struct ctl *c;
	size_t n_files, n_faults;
	const char *file; /* that is being examined */
	struct cert_facts facts;
};

static void put_finding(struct survey *s, const char *result, const char *fault,
			const char *text)
{
	struct cell cells[] = {
		cell_text(s->file),
		cell_filled(s->facts.name),
		cell_filled(s->facts.role),
		cell_time(s->facts.until_s * 1000000),
		cell_text(result),
		cell_text(fault),
		cell_text(text),
	};

	output_row(&s->c->output, cells);
}

static void on_fault(void *ctx, const char *fault, const char *text)
{
	struct survey *s = ctx;

	s->n_faults++;
	put_finding(s, "fail", fault, text);
}

/* node and cluster are NULL for what is not known to be a node's. */
static void examine(struct survey *s, struct cert_check k, const char *node,
		    const char *cluster)
{
	const struct wire_tls tls = {k.ca_file, k.cert_file, k.key_file};
	const size_t n_before = s->n_faults;
	char name[CERT_NAME_MAX];
	struct err e = {0};

	if (node) {
		snprintf(name, sizeof name, "%.63s.%.63s.synod", node, cluster);
		k.node_name = name;
	}
	k.now_s = ctl_now_us(s->c) / 1000000;
	k.on_fault = on_fault;
	k.ctx = s;
	s->n_files++;
	s->file = k.cert_file;
	s->facts = (struct cert_facts){0};
	cert_check(&k, &s->facts);
	if (s->n_faults > n_before)
		return;
	/* OpenSSL knows kinds of keys that the wire does not. */
	if (node && wire_check_tls(&tls, node, cluster, &e))
		on_fault(s, "use", e.text);
	else if (s->facts.until_s - k.now_s < SOON_S)
		put_finding(s, "warn", "end",
			    "the certificate expires within 30 days");
	else
		put_finding(s, "ok", NULL, NULL);
}

/* The folder of a host: only what its node file names is ours. */
static int survey_host(struct survey *s, const char *dir,
		       const struct node_config *cfg)
{
	const struct node_tls *tls = &cfg->tls;
	/* This command has one thread. */
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	const struct passwd *account = getpwnam(CTL_NODE_ACCOUNT);
	struct folder_path ca_key = folder_path(dir, "ca.key");
	struct cert_check k = {.ca_file = tls->ca,
			       .cert_file = tls->ca,
			       .key_file = ca_key.text};
	struct stat folder;

	if (!tls->ca)
		return ctl_error(s->c, ERR_NOTFOUND, "synodctl help init",
				 "the node file in %.300s has no tls section",
				 dir);
	if (account && stat(dir, &folder) == 0 &&
	    folder.st_gid == account->pw_gid) {
		k.has_reader = true;
		k.uid = account->pw_uid;
		k.gid = account->pw_gid;
	}
	examine(s, k, NULL, NULL);
	if (folder_has(ca_key.text))
		on_fault(
			s, "rights",
			"ca.key is stored on a node, "
			"so anyone who compromises this host can issue certificates; "
			"move it off the host");
	k.cert_file = tls->cert;
	k.key_file = tls->key;
	examine(s, k, cfg->name, cfg->cluster);
	return 0;
}

static int survey_node_file(struct survey *s, const char *dir)
{
	struct config_problems problems;
	struct node_config cfg = {0};

	config_problems_init(&problems);
	int rc = node_config_load_file(folder_path(dir, "node.yaml").text, &cfg,
				       &problems);

	if (rc) {
		config_problems_print(&problems, s->c->world->err);
		rc = ctl_error(s->c, rc, NULL,
			       "the node file in %.300s is invalid; "
			       "fix the problems shown above",
			       dir);
	} else {
		rc = survey_host(s, dir, &cfg);
	}
	node_config_clear(&cfg);
	config_problems_clear(&problems);
	return rc;
}

static void survey_seeded(struct survey *s, const char *dir,
			  const struct seed *seed)
{
	struct folder_path ca = folder_path(dir, "ca.crt");
	struct folder_path cert = folder_path(dir, "node.crt");
	struct folder_path key = folder_path(dir, "node.key");

	examine(s,
		(struct cert_check){.ca_file = ca.text,
				    .cert_file = cert.text,
				    .key_file = key.text},
		seed->name, seed->cluster);
}

static void survey_entry(struct survey *s, const char *dir, const char *name)
{
	struct folder_path ca = folder_path(dir, "ca.crt");
	struct folder_path path = folder_path(dir, name);
	struct folder_path key = path;
	char *ending = strrchr(key.text, '.');
	struct seed seed;

	if (name[0] == '.')
		return;
	if (seed_read(path.text, &seed, NULL) == 0) {
		survey_seeded(s, path.text, &seed);
	} else if (ending && strcmp(ending, ".crt") == 0) {
		memcpy(ending, ".key", sizeof ".key");
		examine(s,
			(struct cert_check){.ca_file = ca.text,
					    .cert_file = path.text,
					    .key_file = key.text},
			NULL, NULL);
	}
}

static int survey_folder(struct survey *s, const char *dir)
{
	struct dirent **all = NULL;
	int n = scandir(dir, &all, NULL, alphasort);
	struct seed seed;
	int rc = 0;

	if (n < 0)
		return ctl_error(
			s->c, errno == EACCES ? ERR_PERMISSION : ERR_NOTFOUND,
			NULL,
			"cannot list %.300s: %s; check the path and its permissions",
			dir, strerror(errno));
	output_begin(&s->c->output, columns, N_OF(columns));
	if (folder_has(folder_path(dir, "node.yaml").text))
		rc = survey_node_file(s, dir);
	else if (seed_read(dir, &seed, NULL) == 0)
		survey_seeded(s, dir, &seed);
	else
		for (int i = 0; i < n; i++)
			survey_entry(s, dir, all[i]->d_name);
	for (int i = 0; i < n; i++)
		free(all[i]);
	free((void *)all);
	return rc;
}

static int run_cert_check(struct ctl *c)
{
	const char *dir = c->n_args ? c->args[0] : CTL_CERT_DIR;
	struct survey s = {.c = c};
	int rc = survey_folder(&s, dir);

	if (rc)
		return rc;
	if (s.n_files == 0)
		return ctl_error(c, ERR_NOTFOUND, NULL,
				 "no certificates (*.crt) found in %.300s; "
				 "name the directory that contains them",
				 dir);
	output_summary_number(&c->output, "faults", s.n_faults);
	output_flush(&c->output);
	ctl_note(c, "%zu certificate%s, %zu problem%s", s.n_files,
		 phrase_s(s.n_files), s.n_faults, phrase_s(s.n_faults));
	return s.n_faults ? EXIT_UNHEALTHY : EXIT_DONE;
}

const struct ctl_command command_cert_check = {
	.noun = "cert",
	.verb = "check",
	.args = "[DIR]",
	.summary = "check the certificate files in a directory",
	.detail =
		"DIR is the directory of a certificate authority (default " CTL_CERT_DIR
		"), of one node's certificates, or of a node file. "
		"FAULT is the kind of problem: "
		"chain, name, key, use, end (validity period) or rights (file permissions). "
		"Exits with 5 if there is any problem. "
		"Expiry within 30 days is only a warning.",
	.examples = {"synodctl cert check", "synodctl cert check /etc/synod"},
	.risk = RISK_READ,
	.args_max = 1,
	.is_offline = true,
	.without_route = "reads certificate files on the caller's machine",
	.group = GROUP_CLUSTER,
	.order = 764,
	.api_order = 960,
	.run = run_cert_check,
};
