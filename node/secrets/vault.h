/* The client of HashiCorp Vault and OpenBao: requests (vault_http.c), the login
 * (vault_login.c) and secrets (vault.c). It is unrelated to
 * cluster/core/security/vault.h, which holds the cluster's own secrets. The
 * backend's thread only. */
#ifndef NODE_SECRETS_VAULT_H
#define NODE_SECRETS_VAULT_H

#include <jansson.h>

#include "connectors/common/httpclient/httpclient.h"
#include "node/secrets/backend.h"

enum {
	HCV_CREDENTIAL_BYTES = 16384, /* a token, a JWT, a secret ID */
	HCV_PATH_BYTES = BACKEND_LOCATION_BYTES + 32,
	HCV_MOUNTS_MAX = 8
};

struct hcv_mount {
	char path[SECRET_STORE_TEXT_MAX + 2]; /* with its last slash; or "" */
	bool is_kv, is_versioned;
};

struct hcv {
	struct backend backend; /* first */
	struct arena arena;
	struct node_vault cfg;      /* paths have no empty segments */
	struct connector_node node; /* only its proxy settings */

	struct backend_call *call; /* the one under way */
	int64_t until_us;          /* its deadline */

	char token[HCV_CREDENTIAL_BYTES]; /* "": not logged in */
	int64_t login_ttl_s;
	bool is_renewable, is_lifetime_known;
	/* AppRole credentials that were rejected, and are not sent again. */
	bool was_rejected;
	uint64_t rejected_digest;

	struct hcv_mount mounts[HCV_MOUNTS_MAX];
	size_t n_mounts_found;
};

struct hcv_response {
	long status;
	json_t *body;    /* NULL: it is not JSON */
	char error[160]; /* "403 permission denied" */
};

/* -- vault_http.c ---------------------------------------------------------- */
/* A GET of /v1/PATH, or a POST if body is not NULL. ERR_NETWORK, in the call's
 * error: the server did not respond, or is sealed or otherwise unavailable. Any
 * other status is the caller's to judge. Clear the response in any case. */
int hcv_request(struct hcv *v, const char *path, const json_t *body,
		struct hcv_response *out);
void hcv_response_clear(struct hcv_response *r);
/* Overwrites the strings in it and releases it. Accepts NULL. */
void hcv_json_wipe(json_t *json);

/* -- vault_login.c --------------------------------------------------------- */
/* Provides a token: reads its file, logs in, or renews it if that is due. Both
 * functions fail only with ERR_NETWORK. */
int hcv_login_prepare(struct hcv *v);
/* Asks the server whether the token is valid, and logs in again if not. */
int hcv_login_verify(struct hcv *v, bool *is_new);

#endif
