/* A ring as people write it. */
#include <ctype.h>
#include <string.h>

#include "base/base64.h"
#include "cluster/seal/keyring_internal.h"

enum { HEX_CHARS = 2 * KEYRING_KEY_BYTES, BASE64_CHARS = 43 };

static int hex_digit(uint8_t c)
{
	if (!isxdigit(c))
		return -1;
	return isdigit(c) ? c - '0' : tolower(c) - 'a' + 10;
}

static bool read_key(struct bytes word, uint8_t key[KEYRING_KEY_BYTES])
{
	if (word.len == HEX_CHARS + 2 && memcmp(word.data, "0x", 2) == 0)
		word = (struct bytes){word.data + 2, HEX_CHARS};
	if (word.len == BASE64_CHARS + 1 && word.data[BASE64_CHARS] == '=')
		word.len--;
	if (word.len == BASE64_CHARS) {
		size_t len;
		return base64_read(word, key, &len) && len == KEYRING_KEY_BYTES;
	}
	if (word.len != HEX_CHARS)
		return false;
	for (size_t i = 0; i < word.len; i += 2) {
		const int high = hex_digit(word.data[i]);
		const int low = hex_digit(word.data[i + 1]);
		if (high < 0 || low < 0)
			return false;
		key[i / 2] = (uint8_t)(high << 4 | low);
	}
	return true;
}

/* Without its comment and the space around it. */
static struct bytes take_line(struct bytes *text)
{
	const uint8_t *end = memchr(text->data, '\n', text->len);
	size_t len = end ? (size_t)(end - text->data) + 1 : text->len;
	const uint8_t *comment = memchr(text->data, '#', len);
	struct bytes line = {text->data,
			     comment ? (size_t)(comment - text->data) : len};

	*text = (struct bytes){text->data + len, text->len - len};
	while (line.len && isspace(line.data[line.len - 1]))
		line.len--;
	while (line.len && isspace(line.data[0]))
		line = (struct bytes){line.data + 1, line.len - 1};
	return line;
}

static int add_lines(struct keyring *ring, struct bytes text, struct err *e)
{
	uint8_t key[KEYRING_KEY_BYTES];
	int rc = 0;

	if (text.len >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0)
		text = (struct bytes){text.data + 3, text.len - 3};
	for (size_t number = 1; !rc && text.len; number++) {
		struct bytes line = take_line(&text);
		if (line.len == 0)
			continue;
		rc = read_key(line, key)
			     ? keyring_add(ring, key, e)
			     : err_set(e, ERR_INVALID,
				       "line %zu is not a valid key (32 bytes, as 64 hex digits or 44 base64 characters); "
				       "correct it, "
				       "or if no data is encrypted yet, generate a key with `synodctl encryption keygen FILE`",
				       number);
	}
	explicit_bzero(key, sizeof(key));
	return rc;
}

/* Random bytes are never all printable; a password of 32 characters is, and is
 * no key. */
static bool is_raw(struct bytes text)
{
	if (text.len % KEYRING_KEY_BYTES)
		return false;
	for (size_t at = 0; at < text.len; at += KEYRING_KEY_BYTES) {
		size_t n = 0;
		while (n < KEYRING_KEY_BYTES && (isprint(text.data[at + n]) ||
						 isspace(text.data[at + n])))
			n++;
		if (n == KEYRING_KEY_BYTES)
			return false;
	}
	return true;
}

int keyring_parse(struct keyring **out, struct bytes text, struct err *e)
{
	struct keyring *ring = keyring_new();
	int rc = 0;

	if (is_raw(text))
		for (size_t at = 0; !rc && at < text.len;
		     at += KEYRING_KEY_BYTES)
			rc = keyring_add(ring, text.data + at, e);
	else
		rc = add_lines(ring, text, e);
	if (!rc && !keyring_first(ring))
		rc = err_set(
			e, ERR_INVALID,
			"no key found; "
			"restore the key, "
			"or if no data is encrypted yet, generate one with `synodctl encryption keygen FILE`");
	if (rc)
		keyring_free(ring);
	else
		*out = ring;
	return rc;
}
