#include "connectors/mysql/charset.h"

#include <iconv.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <wchar.h>
#include <wctype.h>

enum charset_way {
	CHARSET_UTF8,
	CHARSET_LATIN1, /* cp1252, its five holes filled as the server does */
	CHARSET_ICONV,
};

/* Where the next character begins. */
enum charset_form {
	CHARSET_SINGLE,
	CHARSET_DOUBLE, /* two bytes from 0x81 on */
	CHARSET_SJIS,   /* likewise, with katakana of one in between */
	CHARSET_EUC,    /* two, three behind 0x8f */
};

struct charset {
	const char *name;
	enum charset_way way;
	bool has_ascii; /* bytes below 128 are ASCII, wherever they stand */
	const char *iconv;
	enum charset_form form;
};

/* Where iconv says something else than the server, in MariaDB and MySQL alike:
 * n codes from `from` on are the characters from `to` on. Found by converting
 * all codes both ways (tests/it/sync/mysql_charsets_test.c). */
struct charset_odd {
	const char *charset;
	uint32_t from, n, to;
};
static const struct charset_odd odd_list[] = {
	{"armscii8", 0xa1, 1, 0x2741}, {"armscii8", 0xa2, 1, 0xa7},
	{"armscii8", 0xad, 1, 0x55f},  {"armscii8", 0xfe, 1, 0x2019},
	{"armscii8", 0xff, 1, 0x27},   {"cp866", 0xfc, 1, 0x207f},
	{"cp866", 0xfd, 1, 0xb2},      {"dec8", 0xa0, 1, 0xa0},
	{"geostd8", 0x80, 1, 0x20ac},  {"geostd8", 0xfd, 1, 0x2116},
	{"greek", 0xa1, 1, 0x2bd},     {"greek", 0xa2, 1, 0x2bc},
	{"hebrew", 0xaf, 1, 0x203e},   {"koi8u", 0x95, 1, 0x2022},
	{"macroman", 0xc6, 1, 0x2206}, {"macroman", 0xf0, 1, 0xf8ff},
	{"tis620", 0x80, 32, 0x80},    {"tis620", 0xa0, 1, 0xfffd},
	{"sjis", 0x815f, 1, 0x5c},     {"sjis", 0x8160, 1, 0x301c},
	{"sjis", 0x8161, 1, 0x2016},   {"sjis", 0x817c, 1, 0x2212},
	{"sjis", 0x8191, 2, 0xa2},     {"sjis", 0x81ca, 1, 0xac},
	{"ujis", 0xa1c0, 1, 0x5c},     {"ujis", 0xa1c1, 1, 0x301c},
	{"ujis", 0xa1c2, 1, 0x2016},   {"ujis", 0xa1dd, 1, 0x2212},
	{"ujis", 0xa1f1, 2, 0xa2},     {"ujis", 0xa2cc, 1, 0xac},
	{"ujis", 0x8fa2b7, 1, 0x7e},   {"ujis", 0x8fa2c3, 1, 0xa6},
	{"big5", 0xa145, 1, 0x2022},   {"big5", 0xa14e, 1, 0xff64},
	{"big5", 0xa15a, 1, 0xfffd},   {"big5", 0xa1c2, 1, 0x203e},
	{"big5", 0xa1c3, 1, 0xfffd},   {"big5", 0xa1c5, 1, 0xfffd},
	{"big5", 0xa1e3, 1, 0x223c},   {"big5", 0xa1f2, 1, 0x2641},
	{"big5", 0xa1f3, 1, 0x2609},   {"big5", 0xa1fe, 1, 0xfffd},
	{"big5", 0xa240, 1, 0xfffd},   {"big5", 0xa241, 1, 0xff0f},
	{"big5", 0xa242, 1, 0xff3c},   {"big5", 0xa244, 1, 0xa5},
	{"big5", 0xa246, 2, 0xa2},     {"big5", 0xa2cc, 1, 0xfffd},
	{"big5", 0xa2ce, 1, 0xfffd},   {"big5", 0xc6a1, 1, 0x30fe},
	{"big5", 0xc6a2, 2, 0x309d},   {"big5", 0xc6a4, 1, 0x3005},
	{"big5", 0xc6a5, 83, 0x3041},  {"big5", 0xc6f8, 7, 0x30a1},
	{"big5", 0xc740, 63, 0x30a8},  {"big5", 0xc7a1, 16, 0x30e7},
	{"big5", 0xc7b1, 2, 0x414},    {"big5", 0xc7b3, 1, 0x401},
	{"big5", 0xc7b4, 7, 0x416},    {"big5", 0xc7bb, 19, 0x423},
	{"big5", 0xc7ce, 1, 0x451},    {"big5", 0xc7cf, 26, 0x436},
	{"big5", 0xc7e9, 10, 0x2460},  {"big5", 0xc7f3, 10, 0x2474},
};

static const struct charset charsets[] = {
	{"utf8mb4", CHARSET_UTF8, true, NULL, CHARSET_SINGLE},
	{"utf8mb3", CHARSET_UTF8, true, NULL, CHARSET_SINGLE},
	{"utf8", CHARSET_UTF8, true, NULL, CHARSET_SINGLE},
	{"ascii", CHARSET_UTF8, true, NULL, CHARSET_SINGLE},
	{"latin1", CHARSET_LATIN1, true, NULL, CHARSET_SINGLE},
	{"ucs2", CHARSET_ICONV, false, "UCS-2BE", CHARSET_SINGLE},
	{"utf16", CHARSET_ICONV, false, "UTF-16BE", CHARSET_SINGLE},
	{"utf16le", CHARSET_ICONV, false, "UTF-16LE", CHARSET_SINGLE},
	{"utf32", CHARSET_ICONV, false, "UTF-32BE", CHARSET_SINGLE},
	{"latin2", CHARSET_ICONV, true, "ISO-8859-2", CHARSET_SINGLE},
	{"latin5", CHARSET_ICONV, true, "ISO-8859-9", CHARSET_SINGLE},
	{"latin7", CHARSET_ICONV, true, "ISO-8859-13", CHARSET_SINGLE},
	{"greek", CHARSET_ICONV, true, "ISO-8859-7", CHARSET_SINGLE},
	{"hebrew", CHARSET_ICONV, true, "ISO-8859-8", CHARSET_SINGLE},
	{"cp1250", CHARSET_ICONV, true, "CP1250", CHARSET_SINGLE},
	{"cp1251", CHARSET_ICONV, true, "CP1251", CHARSET_SINGLE},
	{"cp1256", CHARSET_ICONV, true, "CP1256", CHARSET_SINGLE},
	{"cp1257", CHARSET_ICONV, true, "CP1257", CHARSET_SINGLE},
	{"cp850", CHARSET_ICONV, true, "CP850", CHARSET_SINGLE},
	{"cp852", CHARSET_ICONV, true, "CP852", CHARSET_SINGLE},
	{"cp866", CHARSET_ICONV, true, "CP866", CHARSET_SINGLE},
	{"koi8r", CHARSET_ICONV, true, "KOI8-R", CHARSET_SINGLE},
	{"koi8u", CHARSET_ICONV, true, "KOI8-U", CHARSET_SINGLE},
	{"tis620", CHARSET_ICONV, true, "TIS-620", CHARSET_SINGLE},
	{"euckr", CHARSET_ICONV, false, "CP949", CHARSET_DOUBLE},
	{"gb2312", CHARSET_ICONV, true, "EUC-CN", CHARSET_SINGLE},
	{"gbk", CHARSET_ICONV, false, "GBK", CHARSET_DOUBLE},
	{"big5", CHARSET_ICONV, false, "BIG5", CHARSET_DOUBLE},
	{"cp932", CHARSET_ICONV, false, "CP932", CHARSET_SJIS},
	{"sjis", CHARSET_ICONV, false, "CP932", CHARSET_SJIS},
	{"ujis", CHARSET_ICONV, true, "EUC-JP-MS", CHARSET_EUC},
	{"eucjpms", CHARSET_ICONV, true, "EUC-JP-MS", CHARSET_EUC},
	{"armscii8", CHARSET_ICONV, true, "ARMSCII-8", CHARSET_SINGLE},
	{"dec8", CHARSET_ICONV, true, "DEC-MCS", CHARSET_SINGLE},
	{"geostd8", CHARSET_ICONV, true, "GEORGIAN-PS", CHARSET_SINGLE},
	{"hp8", CHARSET_ICONV, true, "HP-ROMAN8", CHARSET_SINGLE},
	{"macce", CHARSET_ICONV, true, "MAC-CENTRALEUROPE", CHARSET_SINGLE},
	{"macroman", CHARSET_ICONV, true, "MACINTOSH", CHARSET_SINGLE},
};

const struct charset *my_charset_find(const char *name)
{
	for (size_t i = 0; i < sizeof charsets / sizeof *charsets; i++)
		if (strcmp(charsets[i].name, name) == 0)
			return &charsets[i];
	return NULL;
}

const char *my_charset_name(const struct charset *cs)
{
	return cs->name;
}

/* Bytes of the character that begins here; 0: it is none. */
static size_t utf8_len(const uint8_t *at, size_t left)
{
	static const struct {
		uint8_t mask, bits;
		uint32_t least;
	} forms[] = {
		{0xe0, 0xc0, 0x80}, {0xf0, 0xe0, 0x800}, {0xf8, 0xf0, 0x10000}};

	if (at[0] < 0x80)
		return 1;
	for (size_t i = 0; i < 3; i++) {
		if ((at[0] & forms[i].mask) != forms[i].bits)
			continue;
		size_t len = i + 2;
		uint32_t code = at[0] & (uint8_t)~forms[i].mask;
		if (left < len)
			return 0;
		for (size_t j = 1; j < len; j++) {
			if ((at[j] & 0xc0) != 0x80)
				return 0;
			code = code << 6 | (at[j] & 0x3f);
		}
		bool is_half = code >= 0xd800 && code < 0xe000;
		return code >= forms[i].least && code <= 0x10ffff && !is_half
			       ? len
			       : 0;
	}
	return 0;
}

bool my_charset_is_utf8(struct bytes text)
{
	for (size_t i = 0; i < text.len;) {
		size_t len = utf8_len(text.data + i, text.len - i);
		if (len == 0)
			return false;
		i += len;
	}
	return true;
}

bool my_charset_is_ascii(struct bytes text)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.data[i] >= 0x80)
			return false;
	return true;
}

/* As small letters; how many, or -1: that is no text. */
static int to_small(struct bytes text, wchar_t *out, size_t cap)
{
	mbstate_t state = {0};
	size_t n = 0;

	while (text.len && n < cap) {
		size_t len = mbrtowc(&out[n], (const char *)text.data, text.len,
				     &state);
		if (len == 0 || len > text.len)
			return -1;
		out[n] = (wchar_t)towlower((wint_t)out[n]);
		n++;
		text.data += len;
		text.len -= len;
	}
	return text.len ? -1 : (int)n;
}

bool my_charset_is_name(struct bytes a, struct bytes b)
{
	enum { NAME_CHARS = 64 };
	wchar_t small[2][NAME_CHARS];

	if (my_charset_is_ascii(a) && my_charset_is_ascii(b))
		return a.len == b.len &&
		       strncasecmp((const char *)a.data, (const char *)b.data,
				   a.len) == 0;
	if (bytes_compare(a, b) == 0)
		return true;
	locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
	if (!utf8)
		return false;
	locale_t was = uselocale(utf8);
	int n = to_small(a, small[0], NAME_CHARS);
	bool is = n >= 0 && to_small(b, small[1], NAME_CHARS) == n &&
		  wmemcmp(small[0], small[1], (size_t)n) == 0;
	uselocale(was);
	freelocale(utf8);
	return is;
}

/* Codes of 0x80 to 0x9f. */
static const uint16_t latin1_high[32] = {
	0x20ac, 0x81,   0x201a, 0x192,  0x201e, 0x2026, 0x2020, 0x2021,
	0x2c6,  0x2030, 0x160,  0x2039, 0x152,  0x8d,   0x17d,  0x8f,
	0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
	0x2dc,  0x2122, 0x161,  0x203a, 0x153,  0x9d,   0x17e,  0x178};

static size_t put_utf8(uint8_t *to, uint32_t code)
{
	if (code < 0x80) {
		to[0] = (uint8_t)code;
		return 1;
	}
	if (code < 0x800) {
		to[0] = (uint8_t)(0xc0 | code >> 6);
		to[1] = (uint8_t)(0x80 | (code & 0x3f));
		return 2;
	}
	to[0] = (uint8_t)(0xe0 | code >> 12);
	to[1] = (uint8_t)(0x80 | (code >> 6 & 0x3f));
	to[2] = (uint8_t)(0x80 | (code & 0x3f));
	return 3;
}

static struct bytes from_latin1(struct bytes text, struct arena *arena)
{
	uint8_t *to = arena_alloc(arena, text.len * 3 + 1);
	size_t n = 0;

	for (size_t i = 0; i < text.len; i++) {
		uint32_t code = text.data[i];
		if (code >= 0x80 && code < 0xa0)
			code = latin1_high[code - 0x80];
		n += put_utf8(to + n, code);
	}
	return (struct bytes){to, n};
}

/* Bytes of the character that begins here; more than there are is for iconv to
 * refuse. */
static size_t length_of(enum charset_form form, uint8_t first)
{
	if (form == CHARSET_SINGLE || first <= 0x80)
		return 1;
	if (form == CHARSET_EUC)
		return first == 0x8f                    ? 3
		       : first == 0x8e || first >= 0xa1 ? 2
							: 1;
	if (form == CHARSET_SJIS && first >= 0xa0 && first < 0xe0)
		return 1;
	return 2;
}

static const struct charset_odd *find_odd(const struct charset *cs,
					  uint32_t code)
{
	for (size_t i = 0; i < sizeof odd_list / sizeof *odd_list; i++)
		if (code - odd_list[i].from < odd_list[i].n &&
		    strcmp(odd_list[i].charset, cs->name) == 0)
			return &odd_list[i];
	return NULL;
}

static bool has_odd(const struct charset *cs)
{
	for (size_t i = 0; i < sizeof odd_list / sizeof *odd_list; i++)
		if (strcmp(odd_list[i].charset, cs->name) == 0)
			return true;
	return false;
}

struct converting {
	iconv_t with;
	char *at;
	size_t left;
};

static int convert_text(struct converting *c, struct bytes text)
{
	char *from = (char *)(uintptr_t)text.data;
	size_t from_left = text.len;

	size_t n = iconv(c->with, &from, &from_left, &c->at, &c->left);
	return n != 0 || from_left != 0 ? ERR_DATA : 0;
}

/* In runs between the characters that iconv has otherwise. */
static int convert_all(const struct charset *cs, struct bytes text,
		       struct converting *c)
{
	size_t begin = 0, i = has_odd(cs) ? 0 : text.len;

	while (i < text.len) {
		size_t len = length_of(cs->form, text.data[i]);
		uint32_t code = 0;
		for (size_t j = i; j < i + len && j < text.len; j++)
			code = code << 8 | text.data[j];
		const struct charset_odd *odd =
			code < 0x80 ? NULL : find_odd(cs, code);
		if (odd) {
			if (convert_text(c, (struct bytes){text.data + begin,
							   i - begin}))
				return ERR_DATA;
			size_t n = put_utf8((uint8_t *)c->at,
					    odd->to + code - odd->from);
			c->at += n;
			c->left -= n;
			begin = i + len;
		}
		i += len;
	}
	return convert_text(
		c, (struct bytes){text.data + begin, text.len - begin});
}

static int from_iconv(const struct charset *cs, struct bytes text,
		      struct arena *arena, struct bytes *out)
{
	size_t room = text.len * 4 + 4;
	uint8_t *to = arena_alloc(arena, room);
	struct converting c = {iconv_open("UTF-8", cs->iconv), (char *)to,
			       room};

	if (c.with == (iconv_t)-1)
		return ERR_DATA;
	int error = convert_all(cs, text, &c);
	iconv_close(c.with);
	if (!error)
		*out = (struct bytes){to, room - c.left};
	return error;
}

int my_charset_to_utf8(const struct charset *cs, struct bytes text,
		       struct arena *arena, struct bytes *out)
{
	if (text.len == 0 || (cs->has_ascii && my_charset_is_ascii(text))) {
		*out = text;
		return 0;
	}
	switch (cs->way) {
	case CHARSET_UTF8:
		if (!my_charset_is_utf8(text))
			return ERR_DATA;
		*out = text;
		return 0;
	case CHARSET_LATIN1:
		*out = from_latin1(text, arena);
		return 0;
	case CHARSET_ICONV:
		break;
	}
	return from_iconv(cs, text, arena, out);
}

void my_charset_numbers_free(struct charset_numbers *s)
{
	free(s->list);
	*s = (struct charset_numbers){0};
}

void my_charset_number_put(struct charset_numbers *s, uint32_t collation,
			   const char *name)
{
	s->list = mem_grow(s->list, (s->n + 1) * sizeof *s->list);
	struct charset_number *number = &s->list[s->n++];

	*number = (struct charset_number){.collation = collation,
					  .charset = my_charset_find(name)};
	snprintf(number->name, sizeof number->name, "%s", name);
}

const struct charset_number *my_charset_number(const struct charset_numbers *s,
					       uint32_t collation)
{
	for (size_t i = 0; i < s->n; i++)
		if (s->list[i].collation == collation)
			return &s->list[i];
	return NULL;
}
