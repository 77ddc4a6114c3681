#include "cluster/wire/wire_trust.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"

enum { SERVER_NAME_BYTES = 2 * LIMIT_NAME_BYTES + 16 };

static void server_name(char name[SERVER_NAME_BYTES], const char *node,
			const char *cluster)
{
	snprintf(name, SERVER_NAME_BYTES, "%s.%s.synod", node, cluster);
}

int wire_check_tls(const struct wire_tls *tls, const char *node,
		   const char *cluster, struct err *e)
{
	char name[SERVER_NAME_BYTES];
	struct err local;

	server_name(name, node, cluster);
	return wire_pem_check(tls, name, e ? e : &local);
}

static void retain_config(struct wire_trust *t, const char *node,
			  nng_tls_config *config)
{
	t->list = mem_grow(t->list, (t->n + 1) * sizeof(*t->list));
	struct wire_trusted *last = &t->list[t->n++];

	snprintf(last->node, sizeof last->node, "%s", node);
	last->config = config;
}

int wire_trust_load(struct wire_trust *t, const struct wire_tls *tls,
		    const char *node, const char *cluster, struct err *e)
{
	char name[SERVER_NAME_BYTES];
	nng_tls_config *config;
	struct wire_pem pem;
	struct err why;

	server_name(name, node, cluster);
	int rc = wire_pem_load(&pem, tls, name, e);
	if (rc)
		return rc;
	/* No reason to stay down: the peers may have other CA files. */
	if (wire_pem_check_issuer(&pem, &why))
		log_event(LOG_WARN, "certificate_foreign", "why=%s",
			  LOG_Q(why.text));
	rc = wire_pem_server(&pem, &config, e);
	if (rc) {
		wire_pem_clear(&pem);
		return rc;
	}
	wire_pem_clear(&t->pem);
	t->pem = pem;
	/* The names of the files were only lent. */
	t->pem.ca_file = "tls.ca";
	t->pem.cert_file = "tls.cert";
	snprintf(t->cluster, sizeof t->cluster, "%s", cluster);
	t->first = t->n;
	retain_config(t, "", config);
	return 0;
}

void wire_trust_clear(struct wire_trust *t)
{
	for (size_t i = 0; i < t->n; i++)
		nng_tls_config_free(t->list[i].config);
	free(t->list);
	wire_pem_clear(&t->pem);
	*t = (struct wire_trust){0};
}

nng_tls_config *wire_trust_server(const struct wire_trust *t)
{
	return t->n ? t->list[t->first].config : NULL;
}

int wire_trust_client(struct wire_trust *t, const char *node,
		      nng_tls_config **out, struct err *e)
{
	char name[SERVER_NAME_BYTES];

	for (size_t i = t->first + 1; i < t->n; i++)
		if (strcmp(t->list[i].node, node) == 0) {
			*out = t->list[i].config;
			return 0;
		}
	server_name(name, node, t->cluster);
	int rc = wire_pem_client(&t->pem, name, out, e);
	if (rc == 0)
		retain_config(t, node, *out);
	return rc;
}
