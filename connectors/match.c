#include "connectors/match.h"

#include <limits.h>
#include <locale.h>
#include <pthread.h>
#include <wchar.h>
#include <wctype.h>

static locale_t unicode; /* 0: this host has none, and only ASCII is folded */

static void open_locale(void)
{
	unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
}

struct value match_lowercase(const struct value *v, struct arena *arena)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct value out = *v;
	size_t n = 0;

	if (v->state != VALUE_SET || v->type != VALUE_TEXT)
		return out;
	(void)pthread_once(&once, open_locale);
	locale_t before = uselocale(unicode);
	const char *from = (const char *)v->bytes.data;
	char *to = arena_alloc(arena, 2 * v->bytes.len + MB_LEN_MAX);

	for (size_t i = 0; i < v->bytes.len;) {
		mbstate_t state = {0};
		wchar_t c = 0;
		const size_t len =
			mbrtowc(&c, from + i, v->bytes.len - i, &state);

		if (len == 0 || len > MB_LEN_MAX) {
			to[n++] = from[i++];
			continue;
		}
		/* Upper case first: Greek has two small sigmas. */
		n += wcrtomb(to + n, (wchar_t)towlower(towupper((wint_t)c)),
			     &state);
		i += len;
	}
	(void)uselocale(before);
	out.bytes = (struct bytes){(const uint8_t *)to, n};
	return out;
}
