#include "bench/api/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <microhttpd.h>
#include <openssl/evp.h>

enum { TOKEN_MS = 3600000, CLIENT_TEXT_MAX = 256 };

static bool form_says(const char *form, const char *name, const char *value)
{
	char *copy = strdup(form), *rest = NULL;
	CHECK(copy);
	size_t len = strlen(name);
	bool is_said = false;
	for (char *pair = strtok_r(copy, "&", &rest); pair && !is_said;
	     pair = strtok_r(NULL, "&", &rest)) {
		MHD_http_unescape(pair);
		is_said = !strncmp(pair, name, len) && pair[len] == '=' &&
			  !strcmp(pair + len + 1, value);
	}
	free(copy);
	return is_said;
}

/* RFC 6749 lets a client name itself in the header or in the form. */
static bool is_client(const struct mock_config *cfg, const struct exchange *x)
{
	if (!cfg->client || !cfg->client_secret)
		return false;
	char pair[CLIENT_TEXT_MAX], basic[2 * CLIENT_TEXT_MAX] = "Basic ";
	snprintf(pair, sizeof pair, "%s:%s", cfg->client, cfg->client_secret);
	EVP_EncodeBlock((uint8_t *)basic + strlen(basic), (const uint8_t *)pair,
			(int)strlen(pair));
	const char *header = exchange_header(x, "authorization");
	return (header && !strcmp(header, basic)) ||
	       (form_says(x->body, "client_id", cfg->client) &&
		form_says(x->body, "client_secret", cfg->client_secret));
}

void login_give_token(struct mock *m, struct exchange *x)
{
	if (!form_says(x->body, "grant_type", "client_credentials")) {
		exchange_refuse(x, 400, "unsupported_grant_type");
		return;
	}
	if (!is_client(&m->cfg, x)) {
		m->truth.n_denied++;
		exchange_refuse(x, 401, "invalid_client");
		return;
	}
	int64_t life_ms = m->faults.token_ms ? m->faults.token_ms : TOKEN_MS;
	char token[32];
	snprintf(token, sizeof token, "mock-token-%lld",
		 (long long)++m->truth.n_tokens);
	json_object_set_new(m->tokens, token,
			    json_integer(thread_now_us() + life_ms * 1000));
	exchange_answer(x, 200,
			json_pack("{sssssI}", "access_token", token,
				  "token_type", "Bearer", "expires_in",
				  (json_int_t)((life_ms + 999) / 1000)));
}

bool login_check(struct mock *m, struct exchange *x)
{
	if (!m->cfg.token && !m->cfg.client)
		return true;
	const char *header = exchange_header(x, "authorization");
	const char *token =
		header && !strncmp(header, "Bearer ", 7) ? header + 7 : "";
	if ((m->cfg.token && !strcmp(token, m->cfg.token)) ||
	    json_integer_value(json_object_get(m->tokens, token)) >
		    thread_now_us())
		return true;
	m->truth.n_denied++;
	exchange_refuse(x, 401, "the token is not known, or has ended");
	return false;
}
