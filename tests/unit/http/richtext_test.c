/* Conversions between the formats of rich text. */
#include "tests/unit/unit.h"

#include <string.h>

#include "connectors/common/richtext/richtext.h"

#define DOC(content) \
	"{\"type\":\"doc\",\"version\":1,\"content\":[" content "]}"
#define NODE(type, content) "{\"type\":\"" type "\",\"content\":[" content "]}"
#define TEXT(text) "{\"type\":\"text\",\"text\":\"" text "\"}"
#define LEAF(type, attrs) "{\"type\":\"" type "\",\"attrs\":{" attrs "}}"

static struct arena arena;

/* Returns the error message on failure. */
static const char *convert(enum richtext_format from, enum richtext_format to,
			   const char *text)
{
	struct bytes out;
	struct err e;

	if (richtext_convert((struct richtext){from, bytes_of_text(text)}, to,
			     &arena, &out, &e))
		return arena_strdup(&arena, e.text);
	return arena_text(&arena, out.data, out.len);
}

static const char *round_trip(enum richtext_format from,
			      enum richtext_format via, const char *text)
{
	return convert(via, from, convert(from, via, text));
}

static void test_text_survives_every_format(void **state)
{
	static const char *const texts[] = {
		"",
		"*a* _b_ ~~c~~ `d` **e**",
		"<script>alert(1)</script> &amp; &#35; <a@b.c> <!-- x -->",
		"# a\n> b\n- c\n+ d\n1. e\n2) f\n===\n---\n***\n~~~\n```",
		"[a](b) ![c](d)\n\n[e]: f",
		"a | b\n--- | ---\nc\\\nd\\* \\",
		"one\ntwo\n\nthree\n\n\n\nfour",
		"    indented\n  and  spaced",
		"Grüße, 世界 😀 10\xC2\xA0km \"q\""};

	for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
		for (int via = 0; via < RICHTEXT__N; via++)
			assert_string_equal(
				round_trip(RICHTEXT_TEXT,
					   (enum richtext_format)via, texts[i]),
				texts[i]);
}

static void test_prose_is_not_escaped(void **state)
{
	static const char prose[] =
		"Hi! Ticket #12 (see my_file.txt) costs $5 & takes ~3 min.\n"
		"[ERROR] C:\\Temp: 2 * 3 < 7 > 1 - ok | https://a.org/?b=1&c=2"
		"\n\n3.5 is fine!\n-1 too\n#hash";

	assert_string_equal(convert(RICHTEXT_TEXT, RICHTEXT_MARKDOWN, prose),
			    prose);
}

static void test_markdown_survives_html_and_adf(void **state)
{
	static const char markdown[] =
		"## Title\n\n"
		"**Bold _both_** ~~old~~ `a*b` un<em>believ</em>able x<sup>2"
		"</sup>\n[a **link**](https://example.org/a_\\(b\\)?c=1&d) "
		"<https://example.org>\n\n"
		"> quoted\n>\n> twice\n\n"
		"3. three\n   - nested\n4. four\n\n"
		"- [x] done\n- [ ] open\n\n"
		"````c\nif (a < b)\n\n\t```\n````\n\n"
		"| a | b |\n| --- | --- |\n| 1 \\| 2 | x<br>y |\n|  | z |\n\n"
		"---";

	assert_string_equal(
		round_trip(RICHTEXT_MARKDOWN, RICHTEXT_HTML, markdown),
		markdown);
	assert_string_equal(
		round_trip(RICHTEXT_MARKDOWN, RICHTEXT_ADF, markdown),
		markdown);
}

static void test_markdown_becomes_text(void **state)
{
	assert_string_equal(
		convert(RICHTEXT_MARKDOWN, RICHTEXT_TEXT,
			"# A\r\n\r\n*b* [c](http://d) <e@f.g> List<String>"
			"<!-- h -->\r\n\r\n* i\r\n\r\n```\r\nj\r\n```\r\n"),
		"A\n\nb c (http://d) e@f.g List<String>\n\n- i\n\nj");
}

static void test_adf_nodes_keep_their_text(void **state)
{
	/* clang-format off */
	static const char adf[] = DOC(
		NODE("panel", NODE("paragraph",
			LEAF("mention", "\"id\":\"7\",\"text\":\"@Ann\"") ","
			TEXT(" ") ","
			LEAF("emoji", "\"shortName\":\":ok:\"") ","
			"{\"type\":\"hardBreak\"},"
			LEAF("date", "\"timestamp\":\"86400000\"") ","
			TEXT(" ") ","
			LEAF("inlineCard", "\"url\":\"https://a.org\""))) ","
		NODE("mediaSingle", LEAF("media", "\"alt\":\"a.png\"")) ","
		NODE("mediaSingle", LEAF("media", "\"url\":\"http://b\"")) ","
		NODE("future", NODE("paragraph", TEXT("kept"))));
	/* clang-format on */

	assert_string_equal(convert(RICHTEXT_ADF, RICHTEXT_MARKDOWN, adf),
			    "> @Ann :ok:\n> 1970-01-02 <https://a.org>\n\n"
			    "[a.png]\n\n![](http://b)\n\nkept");
	assert_string_equal(convert(RICHTEXT_ADF, RICHTEXT_TEXT, "[1]"),
			    "JSON that is not an Atlassian document");
}

static void test_adf_follows_the_schema(void **state)
{
	assert_string_equal(
		convert(RICHTEXT_MARKDOWN, RICHTEXT_ADF, "> > # a"),
		DOC(NODE("blockquote", NODE("paragraph", TEXT("a")))));
	assert_string_equal(
		convert(RICHTEXT_MARKDOWN, RICHTEXT_ADF, "**`a`**"),
		DOC(NODE("paragraph", "{\"type\":\"text\",\"text\":\"a\","
				      "\"marks\":[{\"type\":\"code\"}]}")));
}

static void test_html_of_mail_is_read(void **state)
{
	assert_string_equal(
		convert(RICHTEXT_HTML, RICHTEXT_MARKDOWN,
			"<html><head><meta charset=latin1><title>t</title>"
			"<style>p{}</style></head><body>\n<div>Grüße,</div>"
			"<div><br></div><div><b>Note: </b>a < b &amp;\n c</div>"
			"<DIV><o:p>d</o:p> <i>e</i></DIV><ul><li>f<li>g</ul>"
			"</body></html>h"),
		"Grüße,\n\n**Note:** a < b & c\nd _e_\n\n- f\n- g\n\nh");
}

static void test_html_has_no_active_content(void **state)
{
	assert_string_equal(
		convert(RICHTEXT_HTML, RICHTEXT_HTML,
			"<p onclick=x()><script>x()</script>"
			"<a href=' Java&#9;Script:x()'>a</a>"
			"<img src='data:text/html,x' alt=b onerror=x()>"
			"<a href='/\"onclick=x()'>c</a>"),
		"<p>ab<a href=\"/%22onclick=x()\">c</a></p>");
	assert_string_equal(convert(RICHTEXT_MARKDOWN, RICHTEXT_HTML,
				    "[a](javascript:x()) <img onerror=x()>"),
			    "<p>a &lt;img onerror=x()&gt;</p>");
}

static const char *repeat(const char *start, const char *part, size_t n)
{
	struct value_buf buf = {0};

	value_buf_set(&buf, bytes_of_text(start));
	while (n--)
		value_buf_put(&buf, part, strlen(part));
	value_buf_put(&buf, "z", 2);
	return (const char *)value_buf_end(&buf, &arena).data;
}

static void test_the_largest_value_is_converted(void **state)
{
	const char *text =
		repeat("Chapter", " of text", RICHTEXT_BYTES_MAX / 8 - 1);

	assert_int_equal(strlen(text), RICHTEXT_BYTES_MAX);
	assert_true(strstr(convert(RICHTEXT_TEXT, RICHTEXT_ADF, text), text));
	assert_true(
		strstr(convert(RICHTEXT_MARKDOWN, RICHTEXT_HTML, text), text));
}

static void test_extreme_input_is_bounded(void **state)
{
	static const char *const costly[] = {"> ", "- ", "![[]()", "a <!--",
					     "a <?"};

	assert_string_equal(
		convert(RICHTEXT_HTML, RICHTEXT_TEXT, repeat("", "<b>", 600)),
		"rich text that is nested too deeply");
	assert_string_equal(
		convert(RICHTEXT_HTML, RICHTEXT_TEXT, repeat("<a", " b", 2000)),
		"an HTML tag with too many attributes");
	assert_string_equal(
		convert(RICHTEXT_TEXT, RICHTEXT_ADF,
			repeat("", "12345678", RICHTEXT_BYTES_MAX / 8)),
		"rich text larger than 2 MiB");
	assert_string_equal(
		convert(RICHTEXT_TEXT, RICHTEXT_ADF, repeat("a", "\n", 300000)),
		"rich text with more than 250,000 elements");
	assert_string_equal(convert(RICHTEXT_HTML, RICHTEXT_TEXT,
				    repeat("", "<blockquote>", 100)),
			    repeat("", "> ", 24));
	for (size_t i = 0; i < sizeof costly / sizeof costly[0]; i++) {
		const char *text = repeat("", costly[i], 20000);

		assert_string_equal(
			convert(RICHTEXT_MARKDOWN, RICHTEXT_TEXT, text), text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_text_survives_every_format),
		cmocka_unit_test(test_prose_is_not_escaped),
		cmocka_unit_test(test_markdown_survives_html_and_adf),
		cmocka_unit_test(test_markdown_becomes_text),
		cmocka_unit_test(test_adf_nodes_keep_their_text),
		cmocka_unit_test(test_adf_follows_the_schema),
		cmocka_unit_test(test_html_of_mail_is_read),
		cmocka_unit_test(test_html_has_no_active_content),
		cmocka_unit_test(test_the_largest_value_is_converted),
		cmocka_unit_test(test_extreme_input_is_bounded),
	};

	arena_init(&arena, 4096);
	int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

	arena_free(&arena);
	return n_failed;
}
