#include "connectors/redis/resp_decode.h"

bool resp_decode_number(struct bytes text, uint64_t *out)
{
	uint64_t n = 0;

	for (size_t i = 0; i < text.len; i++) {
		const unsigned digit = (unsigned)text.data[i] - '0';

		if (digit > 9 || n > (UINT64_MAX - digit) / 10)
			return false;
		n = n * 10 + digit;
	}
	if (text.len)
		*out = n;
	return text.len > 0;
}

int resp_decode(struct bytes *rest, struct resp_item *out)
{
	if (rest->len == 0)
		return 0;
	const uint8_t mark = rest->data[0];
	const uint8_t *end = memchr(rest->data, '\n', rest->len);

	if (!mark || !strchr("+-:$*", mark) || (end && end[-1] != '\r'))
		return -1;
	if (!end)
		return 0;
	size_t len = (size_t)(end - rest->data) + 1;
	const struct bytes line = {rest->data + 1, len - 3};
	struct resp_item item = {.text = {line.data, 0}};
	uint64_t n = 0;

	if (mark != '$' && mark != '*') {
		item.kind = mark == '-' ? RESP_ERROR : RESP_TEXT;
		item.text = line;
	} else if (bytes_compare(line, bytes_of_text("-1")) == 0) {
		item.kind = RESP_NIL;
	} else if (!resp_decode_number(line, &n) || n > UINT32_MAX) {
		return -1;
	} else if (mark == '*') {
		item.kind = RESP_LIST;
		item.n = n;
	} else if (rest->len - len < n + 2) {
		return 0;
	} else if (memcmp(end + 1 + n, "\r\n", 2) != 0) {
		return -1;
	} else {
		item.kind = RESP_TEXT;
		item.text = (struct bytes){end + 1, n};
		len += n + 2;
	}
	*rest = (struct bytes){rest->data + len, rest->len - len};
	*out = item;
	return 1;
}

int resp_decode_whole(struct bytes *rest)
{
	struct bytes at = *rest;

	for (uint64_t n_owed = 1; n_owed; n_owed--) {
		struct resp_item item;
		const int rc = resp_decode(&at, &item);

		if (rc != 1)
			return rc;
		n_owed += item.n;
	}
	*rest = at;
	return 1;
}
