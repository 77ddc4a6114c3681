#include "tests/it/node/callers.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "tests/unit/wire/rig.h"

enum { TEXT_SIZE = 600 };

static const char server_name[] = "n1.fleet.synod";

void callers_up(struct callers *c, const char *admin_lines)
{
	unsigned port = rig_free_ports();
	char lines[TEXT_SIZE];
	const char *dir = c->certs.dir;

	certs_make(&c->certs);
	certs_issue(&c->certs, "n1", server_name, "ca", 20);
	certs_issue_subject(&c->certs, "vera", "/OU=viewer/CN=vera");
	certs_issue_subject(&c->certs, "otto", "/OU=operator/CN=otto");
	certs_issue_subject(&c->certs, "ada", "/OU=admin/CN=ada");
	certs_issue_subject(&c->certs, "nora", "/CN=nora");
	certs_issue_subject(&c->certs, "sam", "/OU=sales/CN=sam");
	snprintf(c->url, sizeof(c->url), "tls+tcp://127.0.0.1:%u", port);
	snprintf(lines, sizeof(lines),
		 "  listen: 127.0.0.1:%u\n%s"
		 "tls: { ca: %s/ca.pem, cert: %s/n1.pem, key: %s/n1.key }",
		 port, admin_lines, dir, dir, dir);
	c->fleet = fleet_of(1, lines);
	fleet_up(c->fleet);
	operator_wait(c->fleet, 0, "audit verify", "\tok\t");
}

void callers_close(struct callers *c)
{
	fleet_close(c->fleet);
	certs_free(&c->certs);
}

int callers_run(struct callers *c, const char *who, const char *words)
{
	const char *dir = c->certs.dir;
	char line[TEXT_SIZE];

	snprintf(line, sizeof(line),
		 "--endpoint=%s --server-name=%s --ca=%s/ca.pem "
		 "--cert=%s/%s.pem --key=%s/%s.key --timeout=60s %s",
		 c->url, server_name, dir, dir, who, dir, who, words);
	return operator_run(c->fleet, 0, line);
}

static unsigned count_reloads(struct fleet *f)
{
	FILE *in = fopen(fleet_log(f, 0), "re");
	char line[TEXT_SIZE];
	unsigned n = 0;

	assert_non_null(in);
	while (fgets(line, sizeof(line), in))
		n += strstr(line, "event=reloaded") != NULL;
	fclose(in);
	return n;
}

void callers_reload(struct callers *c)
{
	unsigned before = count_reloads(c->fleet);

	assert_int_equal(kill(fleet_pid(c->fleet, 0), SIGHUP), 0);
	for (int i = 0; i < WAIT_MS / 10 && count_reloads(c->fleet) == before;
	     i++)
		nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
	assert_int_equal(count_reloads(c->fleet), before + 1);
}

void callers_expect_not(const char *text)
{
	if (strstr(operator_seen(), text))
		fail_msg("\"%s\" is said:\n%s", text, operator_seen());
}
