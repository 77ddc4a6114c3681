/* synodctl cert ca, node and user: certificates, made without a cluster. */
#include "node/ctl/security/cert.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "node/cert/folder.h"
#include "node/cert/seed.h"
#include "node/ctl/command.h"

enum {
	DAY_S = 86400,
	DAYS_MAX = 36500,
	PORT_DEFAULT = 7400,
};

/* By this the authority tells its cluster; the handbook has always had it. */
static const char authority_tail[] = " synod CA";

static const struct column columns[] = {
	{"file", "FILE", COLUMN_TEXT, 0},
	{"kind", "KIND", COLUMN_TEXT, 0},
	{"name", "NAME", COLUMN_TEXT, 0},
	{"role", "ROLE", COLUMN_TEXT, COLUMN_IS_SPARSE},
	{"ends", "ENDS", COLUMN_TIME, 0},
	{"done", "DONE", COLUMN_TEXT, 0},
	{"serial", "SERIAL", COLUMN_TEXT, COLUMN_IS_WIDE},
};

const char *cert_kind_name(enum cert_kind kind)
{
	static const char *const names[CERT__N] = {"authority", "node", "user"};

	return names[kind];
}

static const char *dir_of(const struct ctl *c)
{
	return c->options.dir ? c->options.dir : CTL_CERT_DIR;
}

static int refuse_name(struct ctl *c, const char *name)
{
	return ctl_usage(c,
			 "invalid name '%.80s': use up to %d letters, digits, "
			 "'-', '_' and '.', starting with a letter or digit",
			 name, LIMIT_NAME_BYTES);
}

int cert_take_member(struct ctl *c, const char *text, struct ctl_member *out)
{
	const char *address = strchr(text, '=');
	struct ctl_member m = {0};
	char longer[CONFIG_VALUE_TEXT_MAX];

	snprintf(m.name, sizeof m.name, "%.*s", (int)strcspn(text, "="), text);
	if (!config_value_name(m.name))
		return refuse_name(c, m.name);
	if (address) {
		address++;
		snprintf(longer, sizeof longer, "%s:%d", address, PORT_DEFAULT);
		if (!config_value_address(address, m.host, &m.port) &&
		    !config_value_address(longer, m.host, &m.port))
			return ctl_usage(
				c,
				"invalid address '%.80s': use HOST or HOST:PORT, with an IPv6 address in brackets",
				address);
		config_value_put_address(
			&(struct config_address){m.host, m.port}, m.address);
	}
	*out = m;
	return 0;
}

/* Without --days, *days stays. */
static bool read_days(const struct ctl *c, int64_t *days)
{
	return !c->options.days ||
	       (config_value_integer(c->options.days, days) && *days >= 1 &&
		*days <= DAYS_MAX);
}

/* Dates and folder are filled in here. */
static int issue(struct ctl *c, struct cert_order order, int64_t days)
{
	const bool was_there = folder_has(order.cert_file);
	struct cert_facts made;
	struct err e = {0};

	(void)read_days(c, &days); /* run_locked has refused a bad one */
	order.dir = dir_of(c);
	order.now_s = ctl_now_us(c) / 1000000;
	order.until_s = order.now_s + days * DAY_S;
	order.wants_new_key = c->options.wants_new_key;
	if (cert_issue(&order, &made, &e))
		return ctl_fail(c, &e, NULL);
	if (made.until_s < order.until_s)
		ctl_note(
			c,
			"the certificate of %s expires earlier than requested, together with the CA; "
			"extend the CA with `synodctl cert ca --renew`",
			made.name);
	struct cell cells[] = {
		cell_text(order.cert_file),
		cell_text(cert_kind_name(made.kind)),
		cell_text(made.name),
		cell_filled(made.role),
		cell_time(made.until_s * 1000000),
		cell_text(was_there ? "renewed" : "made"),
		cell_text(made.serial),
	};

	if (!c->output.is_begun)
		output_begin(&c->output, columns, N_OF(columns));
	output_row(&c->output, cells);
	return 0;
}

static int run_locked(struct ctl *c, int (*run)(struct ctl *c))
{
	struct err e = {0};
	int64_t days = 0;
	int fd = -1;

	if (!read_days(c, &days))
		return ctl_usage(c, "--days must be a number from 1 to %d",
				 DAYS_MAX);
	if (folder_lock(dir_of(c), &fd, &e))
		return ctl_fail(c, &e, NULL);
	int rc = run(c);

	close(fd);
	return rc;
}

static int run_with_authority(struct ctl *c, int (*run)(struct ctl *c))
{
	if (folder_has(folder_path(dir_of(c), "ca.crt").text))
		return run_locked(c, run);
	return ctl_error(c, ERR_NOTFOUND,
			 "synodctl cert ca CLUSTER  # creates one; "
			 "or use --dir to name the directory of an existing CA",
			 "no certificate authority (ca.crt) found in %.300s",
			 dir_of(c));
}

/* -- the authority --------------------------------------------------------- */

static int make_authority(struct ctl *c)
{
	struct folder_path cert = folder_path(dir_of(c), "ca.crt");
	struct folder_path key = folder_path(dir_of(c), "ca.key");
	char name[CERT_NAME_MAX];

	if (!c->options.is_renew && folder_has(cert.text))
		return ctl_error(
			c, ERR_EXISTS,
			"use --renew to extend it, or --dir to create another CA in a different directory",
			"a certificate authority already exists: %.300s",
			cert.text);
	snprintf(name, sizeof name, "%s%s", c->n_args ? c->args[0] : "",
		 authority_tail);
	int rc = issue(c,
		       (struct cert_order){.kind = CERT_AUTHORITY,
					   .name = name,
					   .cert_file = cert.text,
					   .key_file = key.text},
		       3650);

	if (rc)
		return rc;
	output_flush(&c->output);
	if (c->options.is_renew)
		ctl_note(
			c,
			"next: run synodctl cert node NAME..., "
			"then synodctl init on each host to install the renewed CA certificate");
	else
		ctl_note(c,
			 "keep %s secret and do not copy it to the nodes; "
			 "next: synodctl cert node NAME=HOST...",
			 key.text);
	return 0;
}

static int run_cert_ca(struct ctl *c)
{
	struct err e = {0};

	if (c->options.is_renew)
		return run_with_authority(c, make_authority);
	if (c->n_args == 0)
		return ctl_usage(
			c, "missing argument CLUSTER: the name of the cluster");
	if (!config_value_name(c->args[0]))
		return refuse_name(c, c->args[0]);
	if (folder_make(dir_of(c), (struct folder_rights){.mode = 0700}, &e))
		return ctl_fail(c, &e, NULL);
	return run_locked(c, make_authority);
}

/* -- nodes ----------------------------------------------------------------- */

static int find_cluster(struct ctl *c, char cluster[CERT_NAME_MAX])
{
	struct cert_facts ca;
	struct err e = {0};

	if (cert_read_authority(dir_of(c), &ca, &e))
		return ctl_fail(c, &e, NULL);
	const char *given = c->options.cluster;
	char *tail = strstr(ca.name, authority_tail);

	if (tail)
		*tail = '\0';
	if (!given && (!tail || !config_value_name(ca.name)))
		return ctl_usage(
			c,
			"could not derive the cluster name from the CA certificate: specify --cluster");
	if (given && !config_value_name(given))
		return refuse_name(c, given);
	snprintf(cluster, CERT_NAME_MAX, "%s", given ? given : ca.name);
	return 0;
}

static int write_beside(struct ctl *c, const char *dir, const struct seed *s)
{
	struct err e = {0};
	char *ca = NULL;
	bool has_failed =
		folder_read(folder_path(dir_of(c), "ca.crt").text, &ca, &e) ||
		folder_write(folder_path(dir, "ca.crt").text, ca,
			     (struct folder_rights){.mode = 0644}, &e) ||
		seed_write(dir, s, &e);

	folder_forget(ca);
	return has_failed ? ctl_fail(c, &e, NULL) : 0;
}

static int make_node(struct ctl *c, const struct ctl_member *m,
		     const char *cluster)
{
	struct folder_path dir = folder_path(dir_of(c), m->name);
	struct folder_path cert = folder_path(dir.text, "node.crt");
	struct folder_path key = folder_path(dir.text, "node.key");
	char name[CERT_NAME_MAX];
	struct seed s = {0};
	struct err e = {0};

	if (seed_read(dir.text, &s, NULL) == 0 &&
	    strcmp(s.cluster, cluster) != 0)
		return ctl_error(
			c, ERR_EXISTS,
			"to renew it, name its cluster with --cluster; "
			"for another cluster, use another --dir",
			"%.300s belongs to cluster %.64s, not to cluster %.64s",
			dir.text, s.cluster, cluster);
	if (folder_make(dir.text, (struct folder_rights){.mode = 0700}, &e))
		return ctl_fail(c, &e, NULL);
	snprintf(s.name, sizeof s.name, "%s", m->name);
	snprintf(s.cluster, sizeof s.cluster, "%s", cluster);
	if (m->address[0])
		snprintf(s.address, sizeof s.address, "%s", m->address);
	snprintf(name, sizeof name, "%.63s.%.63s.synod", m->name, cluster);
	int rc = write_beside(c, dir.text, &s);

	return rc ? rc
		  : issue(c,
			  (struct cert_order){.kind = CERT_NODE,
					      .name = name,
					      .cert_file = cert.text,
					      .key_file = key.text},
			  365);
}

static int confirm_new_key(struct ctl *c)
{
	return c->options.wants_new_key
		       ? ctl_confirm(
				 c,
				 "The private key will be replaced. "
				 "Certificates for the old key remain valid until they expire or are revoked.")
		       : 0;
}

static int make_nodes(struct ctl *c)
{
	char cluster[CERT_NAME_MAX];
	struct ctl_member m = {0};
	struct err e = {0};
	int rc = find_cluster(c, cluster);

	/* A slip in the last name shall leave nothing half made. */
	for (int i = 0; rc == 0 && i < c->n_args; i++) {
		rc = cert_take_member(c, c->args[i], &m);
		if (rc == 0 && strcmp(m.name, "issued") == 0)
			rc = ctl_usage(c, "the name 'issued' is reserved: "
					  "choose another node name");
	}
	if (rc == 0)
		rc = confirm_new_key(c);
	for (int i = 0; rc == 0 && i < c->n_args; i++)
		if (cert_take_member(c, c->args[i], &m) == 0)
			rc = make_node(c, &m, cluster);
	if (rc)
		return rc;
	if (seed_share(dir_of(c), cluster, &e))
		return ctl_fail(c, &e, NULL);
	output_flush(&c->output);
	ctl_note(
		c,
		"next: copy each node's directory, "
		"such as %s, to its host and run there: "
		"synodctl init %s --start (add --join for a new node of a running cluster)",
		folder_path(dir_of(c), m.name).text, m.name);
	return 0;
}

static int run_cert_node(struct ctl *c)
{
	return run_with_authority(c, make_nodes);
}

/* -- people ---------------------------------------------------------------- */

static bool is_role(const char *role)
{
	return role &&
	       (strcmp(role, "viewer") == 0 || strcmp(role, "operator") == 0 ||
		strcmp(role, "admin") == 0);
}

static int make_user(struct ctl *c)
{
	const char *name = c->args[0];
	const char *role = c->options.role;
	char file[CERT_NAME_MAX];
	struct cert_facts old = {0};

	snprintf(file, sizeof file, "%s.key", name);
	struct folder_path key = folder_path(dir_of(c), file);

	snprintf(file, sizeof file, "%s.crt", name);
	struct folder_path cert = folder_path(dir_of(c), file);
	const bool is_renewal = cert_read_facts(cert.text, &old, NULL) == 0;

	if (is_renewal && old.kind != CERT_USER)
		return ctl_error(
			c, ERR_EXISTS, NULL,
			"%.300s is the certificate of '%s', which is not a user certificate; "
			"choose another user name",
			cert.text, old.name);
	if (!role)
		role = old.role;
	if (!is_role(role))
		return ctl_usage(c, "--role must be viewer, operator or admin");
	int rc = confirm_new_key(c);

	if (rc == 0)
		rc = issue(c,
			   (struct cert_order){.kind = CERT_USER,
					       .name = name,
					       .role = role,
					       .cert_file = cert.text,
					       .key_file = key.text},
			   90);
	if (rc == 0 && is_renewal && strcmp(role, old.role) != 0)
		ctl_note(
			c,
			"the previous certificate (serial %s) keeps its role until it expires or is revoked",
			old.serial);
	return rc;
}

static int run_cert_user(struct ctl *c)
{
	const char *name = c->args[0];
	const char *last = strrchr(name, '.');

	if (!config_value_name(name))
		return refuse_name(c, name);
	if (strcasecmp(name, "ca") == 0 || strcmp(name, "node") == 0 ||
	    (last && strcasecmp(last, ".synod") == 0))
		return ctl_usage(
			c,
			"the name '%s' is reserved for the CA or for nodes: choose another name",
			name);
	return run_with_authority(c, make_user);
}

#define OPTION_DIR                                                              \
	OPTION_TEXT(                                                            \
		"dir", 0, "DIR", dir,                                           \
		"directory of the certificate authority (default " CTL_CERT_DIR \
		")")
#define OPTION_DAYS(preset)                   \
	OPTION_TEXT("days", 0, "COUNT", days, \
		    "validity in days (default " preset ")")
#define OPTION_NEW_KEY                             \
	OPTION_SWITCH("new-key", 0, wants_new_key, \
		      "also replace the private key; asks for confirmation")

static const struct ctl_flag ca_flags[] = {
	OPTION_DIR,
	OPTION_DAYS("3650"),
	OPTION_SWITCH("renew", 0, is_renew,
		      "extend the validity of the existing CA"),
	{0},
};

static const struct ctl_flag node_flags[] = {
	OPTION_DIR,
	OPTION_DAYS("365"),
	OPTION_NEW_KEY,
	OPTION_TEXT(
		"cluster", 0, "NAME", cluster,
		"cluster name, if it cannot be derived from the CA certificate"),
	{0},
};

static const struct ctl_flag user_flags[] = {
	OPTION_TEXT(
		"role", 0, "ROLE", role,
		"viewer, operator or admin (default for a renewal: the current role)"),
	OPTION_DIR,
	OPTION_DAYS("90"),
	OPTION_NEW_KEY,
	{0},
};

static const char CERT_WITHOUT_ROUTE[] =
	"works on the files of the certificate authority, whose key no node has";

const struct ctl_command command_cert_ca = {
	.noun = "cert",
	.verb = "ca",
	.args = "CLUSTER",
	.summary = "create the cluster's certificate authority (CA)",
	.detail =
		"Writes ca.crt and ca.key. An existing CA is never replaced. "
		"--renew extends its validity, and the certificates that it has signed remain valid.",
	.flags = ca_flags,
	.examples = {"synodctl cert ca prod", "synodctl cert ca --renew"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.is_offline = true,
	.without_route = CERT_WITHOUT_ROUTE,
	.group = GROUP_CLUSTER,
	.task = "Begin to create the certificates of a cluster",
	.order = 761,
	.api_order = 930,
	.run = run_cert_ca,
};

const struct ctl_command command_cert_node = {
	.noun = "cert",
	.verb = "node",
	.args = "NAME[=HOST]...",
	.summary = "create or renew node certificates",
	.detail =
		"Writes one directory per node, to be installed on its host with `synodctl init`. "
		"The directory contains ca.crt, node.crt, "
		"node.key and a file named seed with the addresses of all nodes. "
		"The port is 7400 unless you specify HOST:PORT. "
		"For an existing node, the command renews the certificate and keeps the key and the address.",
	.flags = node_flags,
	.examples = {"synodctl cert node n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3",
		     "synodctl cert node n1 n2 n3"},
	.risk = RISK_SAFE,
	.args_max = -1,
	.without_args = "missing argument NAME[=HOST]: one or more nodes",
	.is_offline = true,
	.without_route = CERT_WITHOUT_ROUTE,
	.group = GROUP_CLUSTER,
	.order = 762,
	.api_order = 940,
	.run = run_cert_node,
};

const struct ctl_command command_cert_user = {
	.noun = "cert",
	.verb = "user",
	.args = "NAME",
	.summary = "create or renew a user certificate",
	.detail =
		"Writes NAME.crt and NAME.key, for use with --cert and --key. "
		"For an existing user, the command renews the certificate and keeps the key.",
	.flags = user_flags,
	.examples = {"synodctl cert user alice --role admin",
		     "synodctl cert user nagios --role viewer --days 365"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args = "missing argument NAME: the name of the user",
	.is_offline = true,
	.without_route = CERT_WITHOUT_ROUTE,
	.group = GROUP_CLUSTER,
	.order = 763,
	.api_order = 950,
	.run = run_cert_user,
};
