#include "base/base64.h"

static const char digits[] =
	"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_write(struct bytes data, char *dst)
{
	for (size_t at = 0; at < data.len; at += 3) {
		const size_t n = data.len - at < 3 ? data.len - at : 3;
		uint32_t bits = 0;

		for (size_t i = 0; i < n; i++)
			bits |= (uint32_t)data.data[at + i] << (16 - 8 * i);
		for (size_t i = 0; i <= n; i++)
			*dst++ = digits[bits >> (18 - 6 * i) & 63];
		for (size_t i = n; i < 3; i++)
			*dst++ = '=';
	}
}

static int digit_of(uint8_t c)
{
	if (c >= 'A' && c <= 'Z')
		return c - 'A';
	if (c >= 'a' && c <= 'z')
		return c - 'a' + 26;
	if (c >= '0' && c <= '9')
		return c - '0' + 52;
	if (c == '+' || c == '-')
		return 62;
	return c == '/' || c == '_' ? 63 : -1;
}

bool base64_read(struct bytes text, uint8_t *dst, size_t *len)
{
	uint32_t bits = 0;
	unsigned n_bits = 0, n_pads = 0;
	size_t n = 0;

	for (size_t i = 0; i < text.len; i++) {
		const uint8_t c = text.data[i];
		const int digit = digit_of(c);

		if (c == '\r' || c == '\n' || (c == '=' && ++n_pads <= 2))
			continue;
		if (digit < 0 || n_pads)
			return false;
		bits = (bits << 6 | (uint32_t)digit) & 0xfff;
		n_bits += 6;
		if (n_bits >= 8) {
			n_bits -= 8;
			dst[n++] = (uint8_t)(bits >> n_bits);
		}
	}
	if (n_bits == 6)
		return false;
	*len = n;
	return true;
}
