#include "cluster/wire/wire_trust.h"

#include <stdio.h>

#include "base/log.h"
#include "cluster/wire/wire_tls.h"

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

int wire_trust_load(struct wire_trust *t, const struct wire_tls *tls,
		    const char *node, const char *cluster, struct err *e)
{
	char name[SERVER_NAME_BYTES];
	SSL_CTX *context;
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
	rc = wire_pem_node(&pem, &context, e);
	if (rc == 0) {
		SSL_CTX_free(t->context);
		t->context = context;
		t->ca_until_s = pem.ca_until_s;
		t->cert_until_s = pem.cert_until_s;
		snprintf(t->cluster, sizeof t->cluster, "%s", cluster);
	}
	wire_pem_clear(&pem);
	return rc;
}

void wire_trust_clear(struct wire_trust *t)
{
	SSL_CTX_free(t->context);
	*t = (struct wire_trust){0};
}

SSL *wire_trust_server(const struct wire_trust *t)
{
	return t->context ? wire_ssl_server(t->context) : NULL;
}

SSL *wire_trust_client(const struct wire_trust *t, const char *node)
{
	char name[SERVER_NAME_BYTES];

	server_name(name, node, t->cluster);
	return t->context ? wire_ssl_client(t->context, name) : NULL;
}
