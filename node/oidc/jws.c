#include "node/oidc/jws.h"

#include <stdlib.h>

#include "base/base64.h"
#include "node/oidc/claims.h"

#include <cjose/cjose.h>
#include <openssl/err.h>

enum { RSA_BITS_MIN = 2048, RSA_BITS_MAX = 8192 };

struct jws_algorithm {
	const char *name, *key_type;
	const char *curve; /* NULL for RSA */
};

static const struct jws_algorithm algorithms[] = {
	{"RS256", "RSA", NULL},   {"RS384", "RSA", NULL},
	{"RS512", "RSA", NULL},   {"PS256", "RSA", NULL},
	{"PS384", "RSA", NULL},   {"PS512", "RSA", NULL},
	{"ES256", "EC", "P-256"}, {"ES384", "EC", "P-384"},
	{"ES512", "EC", "P-521"}, {0},
};

struct jws_key {
	json_t *members;
	cjose_jwk_t *jwk;
	size_t signature_bytes;
};

struct jws_keys {
	struct jws_key list[JWS_KEYS_MAX];
	size_t n;
};

/* The length of the base64url at the start of text; 0 if no data has it. cjose
 * aborts the process on some malformed input, so it gets only what passes. */
static size_t encoded_len(const char *text)
{
	const size_t len =
		strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
			     "abcdefghijklmnopqrstuvwxyz0123456789-_");

	return len % 4 == 1 ? 0 : len;
}

/* -- tokens ---------------------------------------------------------------- */
/* NULL: the part is not a JSON object in base64url. */
static json_t *decode_part(const char *text, size_t len)
{
	uint8_t *raw = mem_alloc(len + 1);
	size_t raw_len = 0;
	json_t *object = NULL;

	if (base64_read((struct bytes){(const uint8_t *)text, len}, raw,
			&raw_len))
		object = json_loadb((const char *)raw, raw_len,
				    JSON_REJECT_DUPLICATES, NULL);
	free(raw);
	if (json_is_object(object))
		return object;
	json_decref(object);
	return NULL;
}

static bool split(struct jws *t)
{
	const char *parts[3], *at = t->text;
	size_t lens[3];

	if (strlen(at) > JWS_TEXT_MAX)
		return false;
	for (size_t i = 0; i < 3; i++) {
		parts[i] = at;
		lens[i] = encoded_len(at);
		if (at[lens[i]] != (i < 2 ? '.' : '\0'))
			return false;
		at += lens[i] + 1;
	}
	t->header = decode_part(parts[0], lens[0]);
	t->claims = decode_part(parts[1], lens[1]);
	t->signature_bytes = lens[2] * 3 / 4;
	return t->header && t->claims;
}

int jws_parse(struct jws *t, const char *text, const struct node_texts *allowed,
	      struct err *e)
{
	*t = (struct jws){.text = text};
	if (!split(t))
		return err_set(e, ERR_IDENTITY,
			       "the token is not a signed JWT; "
			       "opaque and encrypted tokens are not supported");
	const char *name = claims_text(t->header, "alg");
	const struct jws_algorithm *a = algorithms;

	while (a->name && strcmp(a->name, name) != 0)
		a++;
	if (!a->name || (allowed->n && !claims_is_listed(allowed, name)))
		return err_set(
			e, ERR_IDENTITY,
			"the token's signature algorithm '%.16s' is not allowed; "
			"see oidc.algorithms",
			name);
	if (json_object_get(t->header, "crit"))
		return err_set(
			e, ERR_IDENTITY,
			"the token requires an extension (crit) that is not supported");
	t->algorithm = a;
	t->key_id = json_string_value(json_object_get(t->header, "kid"));
	return 0;
}

void jws_clear(struct jws *t)
{
	json_decref(t->header);
	json_decref(t->claims);
	*t = (struct jws){0};
}

/* -- keys ------------------------------------------------------------------ */
static bool is_unset_or(const json_t *members, const char *name,
			const char *value)
{
	return !json_object_get(members, name) ||
	       strcmp(claims_text(members, name), value) == 0;
}

/* Copies a number without the padding that some providers add. */
static bool copy_number(const json_t *from, const char *name, json_t *to)
{
	const char *text = claims_text(from, name);
	const size_t len = encoded_len(text);

	return len && !text[len + strspn(text + len, "=")] &&
	       json_object_set_new(to, name, json_stringn(text, len)) == 0;
}

/* Gives cjose only the public members, and only complete ones. */
static cjose_jwk_t *import_key(const json_t *members, bool is_rsa)
{
	json_t *bare = json_pack("{s:s,s:s}", "kty", is_rsa ? "RSA" : "EC",
				 "crv", claims_text(members, "crv"));
	const bool is_complete =
		copy_number(members, is_rsa ? "n" : "x", bare) &&
		copy_number(members, is_rsa ? "e" : "y", bare);
	cjose_jwk_t *jwk =
		is_complete ? cjose_jwk_import_json(bare, NULL) : NULL;

	json_decref(bare);
	ERR_clear_error();
	return jwk;
}

static void add_key(struct jws_keys *keys, const json_t *members)
{
	const char *type = claims_text(members, "kty");
	const bool is_rsa = strcmp(type, "RSA") == 0;

	if ((!is_rsa && strcmp(type, "EC") != 0) ||
	    !is_unset_or(members, "use", "sig"))
		return;
	cjose_jwk_t *jwk = import_key(members, is_rsa);
	if (!jwk)
		return;
	const size_t bits = cjose_jwk_get_keysize(jwk, NULL);
	if (is_rsa && (bits < RSA_BITS_MIN || bits > RSA_BITS_MAX)) {
		cjose_jwk_release(jwk);
		return;
	}
	keys->list[keys->n++] =
		(struct jws_key){json_deep_copy(members), jwk,
				 (bits + 7) / 8 * (is_rsa ? 1 : 2)};
}

struct jws_keys *jws_keys_new(const json_t *set)
{
	struct jws_keys *keys = mem_zero(1, sizeof *keys);
	const json_t *list = json_object_get(set, "keys");

	for (size_t i = 0; i < json_array_size(list) && keys->n < JWS_KEYS_MAX;
	     i++)
		add_key(keys, json_array_get(list, i));
	return keys;
}

size_t jws_keys_count(const struct jws_keys *keys)
{
	return keys->n;
}

void jws_keys_free(struct jws_keys *keys)
{
	for (size_t i = 0; keys && i < keys->n; i++) {
		json_decref(keys->list[i].members);
		cjose_jwk_release(keys->list[i].jwk);
	}
	free(keys);
}

/* -- signatures ------------------------------------------------------------ */
/* The key decides which algorithms it serves, and not the token. */
static bool fits(const struct jws *t, const struct jws_key *key)
{
	const struct jws_algorithm *a = t->algorithm;

	return strcmp(claims_text(key->members, "kty"), a->key_type) == 0 &&
	       (!a->curve ||
		strcmp(claims_text(key->members, "crv"), a->curve) == 0) &&
	       is_unset_or(key->members, "alg", a->name) &&
	       t->signature_bytes == key->signature_bytes;
}

static bool is_signed_by(const struct jws *t, const struct jws_key *key)
{
	cjose_jws_t *jws = cjose_jws_import(t->text, strlen(t->text), NULL);
	const bool is_valid = jws && cjose_jws_verify(jws, key->jwk, NULL);

	cjose_jws_release(jws);
	ERR_clear_error();
	return is_valid;
}

int jws_verify(const struct jws *t, const struct jws_keys *keys, struct err *e)
{
	bool has_named_key = false;

	for (size_t i = 0; keys && i < keys->n; i++) {
		const struct jws_key *key = &keys->list[i];

		if (t->key_id &&
		    strcmp(claims_text(key->members, "kid"), t->key_id) != 0)
			continue;
		has_named_key = t->key_id != NULL;
		if (fits(t, key) && is_signed_by(t, key))
			return 0;
	}
	if (has_named_key)
		return err_set(e, ERR_IDENTITY,
			       "the token's signature is not valid");
	return err_set(
		e, ERR_NOTFOUND,
		"the token is not signed with a current key of the OpenID provider; "
		"get a new token");
}
