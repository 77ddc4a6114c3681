/* Hashes, by OpenSSL. The key of hmac is a secret of the node. It is read when
 * a text is compiled and stands where no text can look: so it gets into no
 * result and no error, and a node that lacks it writes no row. */
#include <string.h>

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "connectors/interface/target.h"
#include "node/script/script_inner.h"
#include "proto/limits.h"

/* Secrets by their reference, in the registry. */
static const char secrets_key;

static int push_hex(lua_State *L, const uint8_t *digest, size_t len)
{
	static const char digits[] = "0123456789abcdef";
	char text[2 * EVP_MAX_MD_SIZE];

	for (size_t i = 0; i < len; i++) {
		text[2 * i] = digits[digest[i] >> 4];
		text[2 * i + 1] = digits[digest[i] & 15];
	}
	lua_pushlstring(L, text, 2 * len);
	return 1;
}

static int hash_sha256(lua_State *L)
{
	uint8_t digest[EVP_MAX_MD_SIZE];
	unsigned len = 0;

	if (script_has_nil(L, 1))
		return 1;
	struct bytes text = script_text_at(L, 1);
	if (!EVP_Digest(text.data, text.len, digest, &len, EVP_sha256(), NULL))
		return luaL_error(L,
				  "OpenSSL does not provide SHA-256; check "
				  "the providers in openssl.cnf on each node");
	return push_hex(L, digest, len);
}

static int hash_hmac(lua_State *L)
{
	uint8_t digest[EVP_MAX_MD_SIZE];
	unsigned len = 0;
	size_t key_len;

	if (script_has_nil(L, 1))
		return 1;
	luaL_checktype(L, 2, LUA_TSTRING);
	struct bytes text = script_text_at(L, 1);
	lua_rawgetp(L, LUA_REGISTRYINDEX, &secrets_key);
	lua_pushvalue(L, 2);
	if (lua_rawget(L, -2) != LUA_TSTRING)
		return luaL_error(L, SCRIPT_HMAC_RULE);
	const char *key = lua_tolstring(L, -1, &key_len);
	if (!HMAC(EVP_sha256(), key, (int)key_len, text.data, text.len, digest,
		  &len))
		return luaL_error(L,
				  "OpenSSL does not provide SHA-256; check "
				  "the providers in openssl.cnf on each node");
	return push_hex(L, digest, len);
}

const luaL_Reg script_hash_functions[] = {
	{"sha256", hash_sha256},
	{"hmac", hash_hmac},
	{NULL, NULL},
};

void script_hash_open(lua_State *L)
{
	lua_newtable(L);
	lua_rawsetp(L, LUA_REGISTRYINDEX, &secrets_key);
}

void script_secrets(struct script *s, const struct connector_secrets *secrets)
{
	s->secrets = secrets;
}

void script_hash_learn(lua_State *L, struct bytes reference)
{
	struct script *s = script_of(L);
	struct err e = {0};

	if (!s->secrets)
		return;
	lua_rawgetp(L, LUA_REGISTRYINDEX, &secrets_key);
	const char *name =
		lua_pushlstring(L, (const char *)reference.data, reference.len);
	char *key = lua_newuserdatauv(L, LIMIT_SECRET_BYTES + 1, 0);
	s->lacks_secret = s->secrets->get(s->secrets->ctx, name, key,
					  LIMIT_SECRET_BYTES + 1, &e) != 0;
	if (s->lacks_secret)
		script_fail(L, "%s", e.text);
	lua_pushstring(L, key);
	explicit_bzero(key, LIMIT_SECRET_BYTES + 1);
	lua_remove(L, -2);
	lua_rawset(L, -3);
	lua_pop(L, 1);
}
