/* Reads Markdown with cmark-gfm. As in the comments of issue trackers, a line
 * end within a paragraph is a line break. Raw HTML is text, except for comments
 * and the plain tags of marks. */
#include <ctype.h>
#include <pthread.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/richtext/document.h"
#include "connectors/common/richtext/richtext.h"

#include <cmark-gfm-core-extensions.h>

/* Limits for the inputs on which cmark-gfm's cost is quadratic. */
enum {
	CONTAINERS_MAX =
		100, /* markers of quotes and lists that begin a line */
	STEPS_MAX = 1 << 26,
	CELLS_MAX = DOCUMENT_NODES_MAX,
	REFERENCE_BYTES_MAX = DOCUMENT_OUTPUT_MAX,
	NESTING_MAX = 256
};

/* Counts for the lines between two empty ones. */
struct markdown_chunk {
	uint64_t len, n_lines, n_pipes_max, n_brackets, n_links, n_declarations;
	bool has_definition;
};

struct cost {
	uint64_t n_steps, n_cells, n_brackets, definition_len_max;
};

struct reader {
	struct document *d;
	unsigned tag_marks; /* opened by HTML tags in the current block */
	size_t n_skipped;   /* bytes of the next text that are a task's box */
	unsigned depth;
};

/* Returns the number of container markers that the line may begin with. */
static size_t count_line(struct markdown_chunk *c, struct bytes line)
{
	size_t n_markers = 0;
	uint64_t n_pipes = 0;
	bool is_prefix = true;

	for (size_t i = 0; i < line.len; i++) {
		const uint8_t at = line.data[i];
		const uint8_t next = i + 1 < line.len ? line.data[i + 1] : 0;

		is_prefix = is_prefix && strchr(" \t>-+*.)0123456789", at);
		n_markers += is_prefix &&
			     (at == '>' ||
			      (at > ' ' && (next == ' ' || next == '\t')));
		n_pipes += at == '|';
		c->n_brackets += at == '[';
		c->n_links += at == ']';
		c->n_declarations += at == '<' && (next == '!' || next == '?');
		c->has_definition |= at == ']' && next == ':';
	}
	c->len += line.len + 1;
	c->n_lines++;
	if (n_pipes > c->n_pipes_max)
		c->n_pipes_max = n_pipes;
	return n_markers;
}

static void add_chunk(struct cost *total, struct markdown_chunk *c)
{
	total->n_steps += c->n_declarations * c->len +
			  c->n_links * c->n_brackets +
			  (c->n_pipes_max ? c->n_lines * c->len / 64 : 0);
	total->n_cells += c->n_lines * c->n_pipes_max;
	total->n_brackets += c->n_brackets;
	if (c->has_definition && c->len > total->definition_len_max)
		total->definition_len_max = c->len;
	*c = (struct markdown_chunk){0};
}

static bool is_too_costly(struct bytes text)
{
	struct cost total = {0};
	struct markdown_chunk chunk = {0};

	for (size_t at = 0; at < text.len; at++) {
		struct bytes line = {text.data + at, 0};

		while (at < text.len && text.data[at] != '\n' &&
		       text.data[at] != '\r')
			at++;
		line.len = (size_t)(text.data + at - line.data);
		at += at + 1 < text.len && text.data[at] == '\r' &&
		      text.data[at + 1] == '\n';
		if (line.len == 0)
			add_chunk(&total, &chunk);
		else if (count_line(&chunk, line) > CONTAINERS_MAX)
			return true;
	}
	add_chunk(&total, &chunk);
	return total.n_steps > STEPS_MAX || total.n_cells > CELLS_MAX ||
	       total.n_brackets * total.definition_len_max >
		       REFERENCE_BYTES_MAX;
}

static struct bytes text_or_empty(const char *text)
{
	return bytes_of_text(text ? text : "");
}

static struct bytes literal_of(cmark_node *n)
{
	return text_or_empty(cmark_node_get_literal(n));
}

static bool is_comment(struct bytes html)
{
	const uint8_t *end = memmem(html.data, html.len, "-->", 3);

	while (html.len && isspace(html.data[html.len - 1]))
		html.len--;
	return end && end + 3 == html.data + html.len && html.len >= 7 &&
	       memcmp(html.data, "<!--", 4) == 0;
}

/* Applies a tag such as <b>, </b> or <br/>. False: it is something else. */
static bool read_tag(struct reader *r, struct document_node *parent,
		     struct bytes tag)
{
	const bool is_end = tag.len > 1 && tag.data[1] == '/';
	char name[8] = "";
	size_t at = 1 + (size_t)is_end, len = 0;

	while (at < tag.len && len + 1 < sizeof name && isalpha(tag.data[at]))
		name[len++] = (char)tolower(tag.data[at++]);
	while (at < tag.len && (tag.data[at] == ' ' || tag.data[at] == '/'))
		at++;
	const unsigned mark = html_mark_of(name);

	if (at + 1 != tag.len || (!mark && strcmp(name, "br") != 0))
		return false;
	if (!mark)
		document_text(r->d, parent, bytes_of_text("\n"),
			      (struct document_style){0});
	r->tag_marks = is_end ? r->tag_marks & ~mark : r->tag_marks | mark;
	return true;
}

static void read_image(struct reader *r, struct document_node *parent,
		       cmark_node *image)
{
	cmark_iter *iter = cmark_iter_new(image);
	struct value_buf description = {0};

	while (cmark_iter_next(iter) != CMARK_EVENT_DONE)
		document_put(&description,
			     literal_of(cmark_iter_get_node(iter)));
	cmark_iter_free(iter);
	document_image(
		r->d, parent, value_buf_view(&description),
		document_url(r->d, text_or_empty(cmark_node_get_url(image))));
	value_buf_free(&description);
}

static void read_inline(struct reader *r, struct document_node *parent,
			cmark_node *n, struct document_style style)
{
	const cmark_node_type type = cmark_node_get_type(n);
	struct bytes text = literal_of(n);

	if (type == CMARK_NODE_IMAGE) {
		read_image(r, parent, n);
		return;
	}
	if (type == CMARK_NODE_HTML_INLINE &&
	    (is_comment(text) || read_tag(r, parent, text)))
		return;
	if (type == CMARK_NODE_SOFTBREAK || type == CMARK_NODE_LINEBREAK)
		text = bytes_of_text("\n");
	else if (type == CMARK_NODE_CODE)
		style.marks |= 1U << MARK_CODE;
	else if (type == CMARK_NODE_STRONG)
		style.marks |= 1U << MARK_STRONG;
	else if (type == CMARK_NODE_EMPH)
		style.marks |= 1U << MARK_EMPHASIS;
	else if (type == CMARK_NODE_LINK)
		style.link = document_url(r->d,
					  text_or_empty(cmark_node_get_url(n)));
	else if (strcmp(cmark_node_get_type_string(n), "strikethrough") == 0)
		style.marks |= 1U << MARK_STRIKE;
	text = (struct bytes){text.data + r->n_skipped,
			      text.len - r->n_skipped};
	r->n_skipped = 0;
	document_text(r->d, parent, text,
		      (struct document_style){style.marks | r->tag_marks,
					      style.link});
	if (++r->depth > NESTING_MAX)
		r->d->flaw = "rich text that is nested too deeply";
	for (n = cmark_node_first_child(n); n && !r->d->flaw;
	     n = cmark_node_next(n))
		read_inline(r, parent, n, style);
	r->depth--;
}

/* The library's extension misses the boxes of lists in quotes. */
static enum document_task read_task(struct reader *r, cmark_node *item)
{
	cmark_node *paragraph = cmark_node_first_child(item);
	cmark_node *first = cmark_node_first_child(paragraph);

	if (cmark_node_get_type(paragraph) != CMARK_NODE_PARAGRAPH ||
	    cmark_node_get_type(first) != CMARK_NODE_TEXT)
		return TASK_NONE;
	const struct bytes text = literal_of(first);

	if (text.len < 4 || text.data[0] != '[' ||
	    !strchr(" xX", text.data[1]) || memcmp(text.data + 2, "] ", 2) != 0)
		return TASK_NONE;
	r->n_skipped = 4;
	return text.data[1] == ' ' ? TASK_OPEN : TASK_DONE;
}

/* The kind is ROOT if the node only groups its content. */
static struct document_node block_of(struct reader *r, cmark_node *n)
{
	const char *name = cmark_node_get_type_string(n);
	struct document_node b = {.kind = DOCUMENT_ROOT};

	switch ((int)cmark_node_get_type(n)) {
	case CMARK_NODE_BLOCK_QUOTE:
		b.kind = DOCUMENT_QUOTE;
		break;
	case CMARK_NODE_LIST:
		b.kind = DOCUMENT_LIST;
		b.is_ordered =
			cmark_node_get_list_type(n) == CMARK_ORDERED_LIST;
		b.number = (unsigned)cmark_node_get_list_start(n);
		break;
	case CMARK_NODE_ITEM:
		b.kind = DOCUMENT_ITEM;
		b.task = read_task(r, n);
		break;
	case CMARK_NODE_CODE_BLOCK:
		b.kind = DOCUMENT_CODE;
		b.text = document_language(
			r->d, text_or_empty(cmark_node_get_fence_info(n)));
		break;
	case CMARK_NODE_HEADING:
		b.kind = DOCUMENT_HEADING;
		b.number = (unsigned)cmark_node_get_heading_level(n);
		break;
	case CMARK_NODE_THEMATIC_BREAK:
		b.kind = DOCUMENT_RULE;
		break;
	default:
		if (strcmp(name, "table") == 0)
			b.kind = DOCUMENT_TABLE;
		else if (strcmp(name, "table_cell") == 0)
			b.kind = DOCUMENT_CELL;
		else if (strncmp(name, "table_", strlen("table_")) == 0)
			b.kind = DOCUMENT_ROW;
		b.is_header = b.kind == DOCUMENT_CELL &&
			      cmark_gfm_extensions_get_table_row_is_header(
				      cmark_node_parent(n));
	}
	return b;
}

static void read_block(struct reader *r, struct document_node *parent,
		       cmark_node *n)
{
	const struct document_node block = block_of(r, n);
	const struct document_style plain = {0};

	r->tag_marks = 0;
	if (block.kind != DOCUMENT_ROOT)
		parent = document_open(r->d, parent, block);
	if (block.kind == DOCUMENT_CODE || !is_comment(literal_of(n)))
		document_text(r->d, parent, literal_of(n), plain);
	if (++r->depth > NESTING_MAX)
		r->d->flaw = "rich text that is nested too deeply";
	for (n = cmark_node_first_child(n); n && !r->d->flaw;
	     n = cmark_node_next(n)) {
		if ((cmark_node_get_type(n) & CMARK_NODE_TYPE_MASK) ==
		    CMARK_NODE_TYPE_INLINE)
			read_inline(r, parent, n, plain);
		else
			read_block(r, parent, n);
	}
	r->depth--;
	document_end(r->d);
}

/* The library keeps the special characters of extensions in global tables,
 * which each parse changes. */
static cmark_node *parse(struct bytes markdown)
{
	static const char *const extensions[] = {"table", "strikethrough"};
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

	pthread_mutex_lock(&lock);
	cmark_gfm_core_extensions_ensure_registered();
	cmark_parser *parser =
		cmark_parser_new(CMARK_OPT_STRIKETHROUGH_DOUBLE_TILDE);

	for (size_t i = 0; i < sizeof extensions / sizeof extensions[0]; i++)
		CHECK(cmark_parser_attach_syntax_extension(
			parser, cmark_find_syntax_extension(extensions[i])));
	cmark_parser_feed(parser, (const char *)markdown.data, markdown.len);
	cmark_node *root = cmark_parser_finish(parser);

	cmark_parser_free(parser);
	pthread_mutex_unlock(&lock);
	CHECK(root);
	return root;
}

void markdown_read(struct document *d, struct bytes markdown)
{
	/* Markdown is readable as it is, so nothing is lost this way. */
	if (markdown.len == 0 || is_too_costly(markdown)) {
		document_text(d, &d->root, markdown,
			      (struct document_style){0});
		return;
	}
	cmark_node *root = parse(markdown);

	read_block(&(struct reader){.d = d}, &d->root, root);
	cmark_node_free(root);
}

/* Lines are counted from 1. */
static size_t line_offset(struct bytes text, int line)
{
	size_t at = 0;

	for (; line > 1 && at < text.len; at++)
		line -= text.data[at] == '\n' ||
			(text.data[at] == '\r' &&
			 (at + 1 == text.len || text.data[at + 1] != '\n'));
	return at;
}

size_t richtext_open_fence(struct bytes markdown, struct arena *arena)
{
	struct value_buf probe = {0};

	if (markdown.len == 0 || markdown.len > RICHTEXT_BYTES_MAX ||
	    (!memchr(markdown.data, '`', markdown.len) &&
	     !memchr(markdown.data, '~', markdown.len)) ||
	    is_too_costly(markdown))
		return markdown.len;
	value_buf_set(&probe, markdown);
	value_buf_put(&probe, "\n\nx", 3);
	cmark_node *root = parse(value_buf_end(&probe, arena));
	cmark_node *last = cmark_node_last_child(root);
	const size_t at =
		cmark_node_get_type(last) == CMARK_NODE_CODE_BLOCK
			? line_offset(markdown, cmark_node_get_start_line(last))
			: markdown.len;

	cmark_node_free(root);
	return at;
}
