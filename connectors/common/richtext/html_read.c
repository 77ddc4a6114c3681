/* Reads HTML with libxml2's SAX parser, which repairs unbalanced tags. Unknown
 * elements contribute their text; scripts and style sheets do not. */
#include <ctype.h>
#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/dynlib.h"
#include "connectors/common/richtext/document.h"

#include <libxml/HTMLparser.h>

/* libxml2's cost is quadratic in both. */
enum { NESTING_MAX = 512, TAG_WORDS_MAX = 1024, TAG_SCANS_MAX = 8 };

/* Loaded at first use: libxml2 brings in the system's libstdc++, which would
 * keep a DuckDB library that needs a newer one from loading. */
static struct {
	bool is_loaded;
	__typeof__(xmlInitParser) *init;
	__typeof__(htmlNewParserCtxt) *new_parser;
	__typeof__(htmlCtxtReadMemory) *read;
	__typeof__(xmlStopParser) *stop;
	__typeof__(htmlFreeParserCtxt) *free_parser;
} libxml;

static bool find_function(void *library, const char *name, void *function)
{
	const void *symbol = dlsym(library, name);

	memcpy(function, &symbol, sizeof symbol);
	return symbol != NULL;
}

static void load_libxml(void)
{
	void *library = dynlib_open("libxml2.so.2");

	libxml.is_loaded =
		library &&
		find_function(library, "xmlInitParser", &libxml.init) &&
		find_function(library, "htmlNewParserCtxt",
			      &libxml.new_parser) &&
		find_function(library, "htmlCtxtReadMemory", &libxml.read) &&
		find_function(library, "xmlStopParser", &libxml.stop) &&
		find_function(library, "htmlFreeParserCtxt",
			      &libxml.free_parser);
	if (libxml.is_loaded)
		libxml.init();
}

enum boundary { BOUNDARY_NONE, BOUNDARY_LINE, BOUNDARY_BLOCK, BOUNDARY__N };

/* An open element. */
struct frame {
	struct document_node *parent;
	struct document_style style;
	enum boundary boundary;
	bool is_hidden, is_preformatted;
};

struct reader {
	struct document *d;
	struct frame frames[NESTING_MAX];
	size_t depth;
	struct value_buf text; /* since the last tag */
	bool has_text;         /* on the current line */
	/* Collapsed white space, which counts only if text follows it. */
	bool has_space;
	struct document_style space_style;
};

static const struct {
	const char *name;
	struct document_node block;
} blocks[] = {
	{"h1", {.kind = DOCUMENT_HEADING, .number = 1}},
	{"h2", {.kind = DOCUMENT_HEADING, .number = 2}},
	{"h3", {.kind = DOCUMENT_HEADING, .number = 3}},
	{"h4", {.kind = DOCUMENT_HEADING, .number = 4}},
	{"h5", {.kind = DOCUMENT_HEADING, .number = 5}},
	{"h6", {.kind = DOCUMENT_HEADING, .number = 6}},
	{"pre", {.kind = DOCUMENT_CODE}},
	{"blockquote", {.kind = DOCUMENT_QUOTE}},
	{"ul", {.kind = DOCUMENT_LIST}},
	{"ol", {.kind = DOCUMENT_LIST, .is_ordered = true, .number = 1}},
	{"li", {.kind = DOCUMENT_ITEM}},
	{"table", {.kind = DOCUMENT_TABLE}},
	{"tr", {.kind = DOCUMENT_ROW}},
	{"td", {.kind = DOCUMENT_CELL}},
	{"th", {.kind = DOCUMENT_CELL, .is_header = true}},
	{"hr", {.kind = DOCUMENT_RULE}},
};

/* Each name in the list has a space on both sides. */
static bool is_among(const char *name, const char *list)
{
	const size_t len = strlen(name);

	for (const char *at = len ? strstr(list, name) : NULL; at;
	     at = strstr(at + 1, name))
		if (at[-1] == ' ' && at[len] == ' ')
			return true;
	return false;
}

unsigned html_mark_of(const char *name)
{
	static const char *const names[MARK__N] = {
		" strong b ", " em i ", " del s strike ",    " u ins ",
		" sub ",      " sup ",  " code tt kbd samp "};

	for (unsigned i = 0; i < MARK__N; i++)
		if (is_among(name, names[i]))
			return 1U << i;
	return 0;
}

static bool is_space(uint8_t c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

static bool is_no_break_space(struct bytes text, size_t at)
{
	return at + 1 < text.len && text.data[at] == 0xC2 &&
	       text.data[at + 1] == 0xA0;
}

static void begin_word(struct reader *r)
{
	if (r->has_space && r->has_text)
		document_text(r->d, r->frames[r->depth].parent,
			      bytes_of_text(" "), r->space_style);
	r->has_space = false;
	r->has_text = true;
}

/* Editors write no-break spaces to keep ordinary ones from collapsing. Only a
 * single one between two words is meant as such. */
static void add_words(struct reader *r, struct bytes text)
{
	const struct frame *f = &r->frames[r->depth];
	bool follows_word = false;

	for (size_t at = 0; at < text.len;) {
		struct bytes word = {text.data + at, 0};

		if (is_space(text.data[at])) {
			if (!r->has_space)
				r->space_style = f->style;
			r->has_space = true;
			follows_word = false;
			at++;
			continue;
		}
		while (at < text.len && !is_space(text.data[at]) &&
		       !is_no_break_space(text, at)) {
			word.len++;
			at++;
		}
		const bool is_word = word.len > 0;

		if (!is_word) {
			at += word.len = 2;
			if (!follows_word || at == text.len ||
			    is_space(text.data[at]) ||
			    is_no_break_space(text, at))
				word = bytes_of_text(" ");
		}
		follows_word = is_word;
		begin_word(r);
		document_text(r->d, f->parent, word, f->style);
	}
}

static void flush_text(struct reader *r)
{
	const struct frame *f = &r->frames[r->depth];

	if (!f->is_hidden && !f->is_preformatted) {
		add_words(r, value_buf_view(&r->text));
	} else if (!f->is_hidden && r->text.len) {
		document_text(r->d, f->parent, value_buf_view(&r->text),
			      f->style);
		r->has_text = true;
	}
	r->text.len = 0;
}

static void add_break(struct reader *r)
{
	document_text(r->d, r->frames[r->depth].parent, bytes_of_text("\n"),
		      (struct document_style){0});
	r->has_text = false;
}

static void add_boundary(struct reader *r, enum boundary boundary)
{
	if (boundary == BOUNDARY_LINE && r->has_text)
		add_break(r);
	if (boundary == BOUNDARY_BLOCK) {
		document_end(r->d);
		r->has_text = false;
	}
}

/* NULL: the element has no such attribute. */
static const char *attribute(const xmlChar **attributes, const char *name)
{
	for (; attributes && attributes[0]; attributes += 2)
		if (strcmp((const char *)attributes[0], name) == 0)
			return attributes[1] ? (const char *)attributes[1] : "";
	return NULL;
}

static struct bytes attribute_text(const xmlChar **attributes, const char *name)
{
	const char *value = attribute(attributes, name);

	return bytes_of_text(value ? value : "");
}

static void open_block(struct reader *r, const char *name,
		       const xmlChar **attributes)
{
	struct frame *f = &r->frames[r->depth];
	const char *start = attribute(attributes, "start");

	if (is_among(name, " p dl figure details "))
		f->boundary = BOUNDARY_BLOCK;
	if (is_among(
		    name,
		    " div dt dd section article header footer address aside nav main center caption figcaption summary "))
		f->boundary = BOUNDARY_LINE;
	for (size_t i = 0; i < sizeof blocks / sizeof blocks[0]; i++) {
		if (strcmp(name, blocks[i].name) != 0)
			continue;
		struct document_node block = blocks[i].block;

		if (block.is_ordered && start)
			block.number = (unsigned)strtoul(start, NULL, 10);
		f->parent = document_open(r->d, f->parent, block);
		f->is_preformatted |= block.kind == DOCUMENT_CODE;
		f->boundary = BOUNDARY_BLOCK;
	}
	add_boundary(r, f->boundary);
}

static void open_inline(struct reader *r, const char *name,
			const xmlChar **attributes)
{
	static const char language[] = "language-";
	struct frame *f = &r->frames[r->depth];
	const char *class = attribute(attributes, "class");
	const char *type = attribute(attributes, "type");

	f->style.marks |= html_mark_of(name);
	if (strcmp(name, "a") == 0) {
		f->style.link =
			document_url(r->d, attribute_text(attributes, "href"));
	} else if (strcmp(name, "br") == 0) {
		add_break(r);
	} else if (strcmp(name, "img") == 0) {
		begin_word(r);
		document_image(
			r->d, f->parent, attribute_text(attributes, "alt"),
			document_url(r->d, attribute_text(attributes, "src")));
	} else if (strcmp(name, "input") == 0 && type &&
		   strcmp(type, "checkbox") == 0) {
		f->parent->task = attribute(attributes, "checked") ? TASK_DONE
								   : TASK_OPEN;
	} else if (f->parent->kind == DOCUMENT_CODE && class &&
		   strncmp(class, language, strlen(language)) == 0) {
		f->parent->text = document_language(
			r->d, bytes_of_text(class + strlen(language)));
	}
}

static void on_start(void *ctx, const xmlChar *element,
		     const xmlChar **attributes)
{
	struct reader *r = ((htmlParserCtxtPtr)ctx)->_private;
	const char *name = (const char *)element;

	flush_text(r);
	if (r->depth + 1 == NESTING_MAX)
		r->d->flaw = "rich text that is nested too deeply";
	if (r->d->flaw) {
		libxml.stop(ctx);
		return;
	}
	struct frame *f = &r->frames[++r->depth];

	*f = f[-1];
	f->boundary = BOUNDARY_NONE;
	f->is_hidden |= is_among(name, " script style title template ");
	if (f->is_hidden)
		return;
	open_block(r, name, attributes);
	open_inline(r, name, attributes);
}

static void on_end(void *ctx, const xmlChar *element)
{
	struct reader *r = ((htmlParserCtxtPtr)ctx)->_private;

	flush_text(r);
	add_boundary(r, r->frames[r->depth].boundary);
	r->depth -= r->depth > 0;
}

static void on_text(void *ctx, const xmlChar *text, int len)
{
	struct reader *r = ((htmlParserCtxtPtr)ctx)->_private;

	value_buf_put(&r->text, text, (size_t)len);
}

/* Does a tag have far too many attributes? Every "<" before a letter is taken
 * for the start of a tag, wherever it is. */
static bool has_huge_tag(struct bytes html)
{
	size_t n_scanned = 0;

	for (size_t i = 0; i + 1 < html.len; i++) {
		size_t n_words = 0, at = i + 1;
		uint8_t quote = 0, last = 0;

		if (html.data[i] != '<' || !isalpha(html.data[at]))
			continue;
		for (; at < html.len && (quote || html.data[at] != '>'); at++) {
			const uint8_t c = html.data[at];

			n_words += !quote && !isalnum(c);
			if (c == quote)
				quote = 0;
			else if (!quote && last == '=' &&
				 (c == '"' || c == '\''))
				quote = c;
			last = is_space(c) ? last : c;
		}
		n_scanned += at - i;
		if (n_words > TAG_WORDS_MAX ||
		    n_scanned > (size_t)TAG_SCANS_MAX * RICHTEXT_BYTES_MAX)
			return true;
	}
	return false;
}

void html_read(struct document *d, struct bytes html)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct value_buf input = {0};

	pthread_once(&once, load_libxml);
	if (!libxml.is_loaded) {
		d->flaw = "HTML, and this host lacks libxml2.so.2 to parse it";
		return;
	}
	if (has_huge_tag(html)) {
		d->flaw = "an HTML tag with too many attributes";
		return;
	}
	/* The parser would stop at a NUL. */
	document_puts(&input, "<body>");
	for (size_t i = 0; i < html.len; i++)
		if (html.data[i])
			value_buf_put(&input, &html.data[i], 1);
	htmlParserCtxtPtr parser = libxml.new_parser();
	struct reader *r = arena_zero(&d->arena, 1, sizeof *r);

	CHECK(parser);
	r->d = d;
	r->frames[0].parent = &d->root;
	parser->_private = r;
	*parser->sax = (htmlSAXHandler){.startElement = on_start,
					.endElement = on_end,
					.characters = on_text,
					.ignorableWhitespace = on_text};
	/* Without a handler that builds it, there is no tree to free. */
	(void)libxml.read(
		parser, (const char *)input.data, (int)input.len, NULL, "UTF-8",
		HTML_PARSE_NONET | HTML_PARSE_NOERROR | HTML_PARSE_NOWARNING |
			HTML_PARSE_NOIMPLIED | HTML_PARSE_IGNORE_ENC);
	flush_text(r);
	libxml.free_parser(parser);
	value_buf_free(&r->text);
	value_buf_free(&input);
}
