/* The options of a files source. */
#include "connectors/common/value/text_scan.h"
#include "connectors/files/files.h"
#include "connectors/files/source/inner.h"
#include "connectors/files/source/source.h"

#define DELETES_MAX "10%"

const char *const drop_separators[] = {"auto", "comma", "semicolon",
				       "tab",  "bar",   NULL};
const char *const drop_marks[] = {"auto", "point", "comma", NULL};
const char *const drop_orders[] = {"auto", "dmy", "mdy", NULL};
const char *const drop_totals[] = {"auto", "skip", "read", NULL};
const char *const drop_dialects[] = {"auto",    "csv",   "plain", "copy",
				     "outfile", "mysql", NULL};
const char *const drop_exports[] = {"changes", "full", NULL};

static unsigned find_word(const struct option_source *o, const char *name,
			  const char *const *words)
{
	const char *word = option_find(o, name);

	for (unsigned i = 0; word && words[i]; i++)
		if (strcmp(words[i], word) == 0)
			return i;
	return 0;
}

bool drop_manner_is_full(const Synod__Definition__Connection *connection)
{
	const struct connector_target t = {.connection = connection};
	const struct option_source o = files_options(&t);

	return find_word(&o, "export", drop_exports) != 0;
}

static int read_guard(const struct option_source *o, struct drop_manner *m,
		      struct err *e)
{
	const char *text = option_find(o, "max_deletes");
	struct text_scan s =
		text_scan(bytes_of_text(text ? text : DELETES_MAX));
	int64_t n = 0;

	if (text && !m->is_full)
		return err_set(
			e, ERR_INVALID,
			"option max_deletes applies only to full exports; "
			"add export: full, or remove it");
	if (!text_scan_number(&s, 1, 3, &n) || n > 100 ||
	    !text_scan_is(&s, '%') || !text_scan_is_end(&s))
		return err_set(
			e, ERR_INVALID,
			"option max_deletes must be a whole percentage from 0%% to 100%%");
	m->deletes_max_percent = (uint32_t)n;
	return 0;
}

int drop_manner_read(const struct option_source *o, struct drop_manner *m,
		     char *root, struct err *e)
{
	*m = (struct drop_manner){
		.encoding = option_find(o, "encoding"),
		.separator =
			"\0,;\t|"[find_word(o, "separator", drop_separators)],
		.mark = (enum drop_mark)find_word(o, "decimal_mark",
						  drop_marks),
		.order = (enum drop_order)find_word(o, "date_order",
						    drop_orders),
		.totals = (enum drop_total)find_word(o, "totals", drop_totals),
		.dialect = (enum drop_dialect)find_word(o, "dialect",
							drop_dialects),
		.columns = option_find(o, "columns"),
		.is_full = drop_manner_is_full(o->target->connection),
		.keeps_formulas =
			strcmp(option_find(o, "formulas"), "keep") == 0};
	if (strstr(option_find(o, "path"), "://"))
		return err_set(e, ERR_INVALID,
			       "a source must be a directory, not a bucket; "
			       "set `path` to a local directory");
	if (!option_duration(option_find(o, "settle"), &m->settle_us))
		return err_set(
			e, ERR_INVALID,
			"option settle must be a duration such as 500ms, 5s or 2m");
	if (m->encoding) {
		iconv_t codec = iconv_open("UTF-8", m->encoding);
		if ((intptr_t)codec == -1)
			return err_set(
				e, ERR_INVALID,
				"unknown encoding %.40s; iconv -l lists the valid names",
				m->encoding);
		iconv_close(codec);
	}
	if (read_guard(o, m, e) ||
	    option_path(m->library, sizeof m->library, o, "library", e))
		return e->code;
	return option_path(root, PATH_MAX, o, "path", e);
}
