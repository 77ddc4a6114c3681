#include "node/config/decode.h"

#include <iconv.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "proto/limits.h"

#define FENCE "```"

static bool begins(const void *text, size_t len, const char *with)
{
	return len >= strlen(with) && memcmp(text, with, strlen(with)) == 0;
}

/* Replaces *text if all of it can be converted. */
static void convert_utf16(char **text, size_t *len)
{
	iconv_t codec = iconv_open("UTF-8", "UTF-16");

	if ((intptr_t)codec == -1)
		return;
	size_t left = *len, room = 2 * *len;
	char *out = mem_zero(room + 1, 1), *src = *text, *dst = out;

	if (iconv(codec, &src, &left, &dst, &room) == (size_t)-1) {
		free(out);
	} else {
		free(*text);
		*text = out;
		*len = (size_t)(dst - out);
	}
	iconv_close(codec);
}

static void comment_out_fence(char *text, size_t len)
{
	char *first = text + strspn(text, "\r\n"), *last = text + len;

	while (last > first && strchr(" \r\n", last[-1]))
		last--;
	if (!begins(first, (size_t)(last - first), FENCE) ||
	    (size_t)(last - first) <= 2 * strlen(FENCE))
		return;
	last -= strlen(FENCE);
	if (last[-1] == '\n' && begins(last, strlen(FENCE), FENCE))
		*first = *last = '#';
}

char *config_decode(struct bytes file, size_t *len)
{
	char *text = mem_zero(file.len + 1, 1);

	*len = file.len;
	if (file.len)
		memcpy(text, file.data, file.len);
	/* It was cut off, and must stay too long. */
	if (file.len > LIMIT_CONFIG_BYTES)
		return text;
	if (begins(text, *len, "\xff\xfe") || begins(text, *len, "\xfe\xff"))
		convert_utf16(&text, len);
	if (begins(text, *len, "\xef\xbb\xbf")) {
		*len -= 3;
		memmove(text, text + 3, *len + 1);
	}
	comment_out_fence(text, *len);
	return text;
}
