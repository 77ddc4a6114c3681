/* ZIP archives, through libzip. The members are the parts, in the order of
 * their names. No name is ever used as a path. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>
#include <zip.h>

#include "connectors/files/source/inner.h"

struct zip_member {
	const char *name; /* libzip's */
	uint64_t index;
};

struct drop_archive {
	zip_t *zip;
	zip_file_t *file; /* NULL: no member is open */
	uint64_t n_left;  /* of the size that the directory gives for it */
	struct zip_member *members;
	size_t cap;
};

static int refuse_zip(zip_error_t *error, struct err *e)
{
	const int code = zip_error_code_zip(error);
	const int cause = zip_error_code_system(error);

	if (zip_error_system_type(error) == ZIP_ET_SYS &&
	    (cause == EIO || cause == ESTALE || cause == ETIMEDOUT ||
	     cause == EMFILE || cause == ENFILE))
		return err_set(e, ERR_IO, "%s", strerror(cause));
	if (code == ZIP_ER_NOPASSWD || code == ZIP_ER_ENCRNOTSUPP)
		return err_set(
			e, ERR_DATA,
			"the archive is encrypted; deliver it without a password");
	if (code == ZIP_ER_COMPNOTSUPP)
		return err_set(e, ERR_DATA,
			       "the compression method is not supported; "
			       "create the archive with Deflate");
	return err_set(
		e, ERR_DATA,
		"the ZIP archive or .xlsx workbook is incomplete or corrupt (%.60s)" DROP_ADVICE_COPY,
		zip_error_strerror(error));
}

static int begin_member(struct drop_archive *a, uint64_t index, struct err *e)
{
	zip_stat_t s;

	if (a->file)
		(void)zip_fclose(a->file);
	a->file = zip_fopen_index(a->zip, index, 0);
	if (!a->file || zip_stat_index(a->zip, index, 0, &s))
		return refuse_zip(zip_get_error(a->zip), e);
	a->n_left = s.size;
	return 0;
}

/* Some Windows programs write the parts of a workbook with backslashes. */
static zip_int64_t locate_part(const struct drop_archive *a, const char *name)
{
	zip_int64_t index = zip_name_locate(a->zip, name, ZIP_FL_NOCASE);

	if (index >= 0)
		return index;
	char *other = mem_zero(strlen(name) + 1, 1);

	for (size_t i = 0; name[i]; i++)
		other[i] = (char)(name[i] == '/' ? '\\' : name[i]);
	index = zip_name_locate(a->zip, other, ZIP_FL_NOCASE);
	free(other);
	return index;
}

int drop_archive_begin(struct drop_archive *a, const char *name, struct err *e)
{
	const zip_int64_t index = locate_part(a, name);

	return index < 0
		       ? err_set(e, ERR_DATA,
				 "the workbook lacks its part %.80s" DROP_ADVICE_COPY,
				 name)
		       : begin_member(a, (uint64_t)index, e);
}

int drop_archive_read(struct drop_archive *a, uint8_t *buf, size_t cap,
		      struct err *e)
{
	const zip_int64_t n = zip_fread(a->file, buf, cap);

	if (n < 0)
		return refuse_zip(zip_file_get_error(a->file), e);
	if ((uint64_t)n > a->n_left || (n == 0 && a->n_left))
		return err_set(
			e, ERR_DATA,
			"the archive is corrupt (a member does not have its declared size)" DROP_ADVICE_COPY);
	a->n_left -= (uint64_t)n;
	return (int)n;
}

void drop_archive_close(struct drop_archive *a)
{
	if (!a)
		return;
	if (a->file)
		(void)zip_fclose(a->file);
	if (a->zip)
		zip_discard(a->zip);
	free(a->members);
	free(a);
}

/* -- as a format ----------------------------------------------------------- */
static int open_archive(struct drop_input *in, struct err *e)
{
	struct drop_archive *a = in->state;
	const int fd = fcntl(in->fd, F_DUPFD_CLOEXEC, 0);
	zip_error_t error;
	int code = 0;

	if (fd < 0)
		return err_set(e, ERR_IO, "%s", strerror(errno));
	a->zip = zip_fdopen(fd, 0, &code);
	if (a->zip)
		return 0;
	zip_error_init_with_code(&error, code);
	close(fd);
	code = refuse_zip(&error, e);
	zip_error_fini(&error);
	return code;
}

/* Some Windows programs separate folders with a backslash. */
static bool is_wanted(const struct drop_input *in, const char *name)
{
	const char *base = drop_entry_base(name);

	if (strrchr(base, '\\'))
		base = strrchr(base, '\\') + 1;
	if (!base[0] || drop_name_is_ignored(base) || strstr(name, "__MACOSX/"))
		return false;
	return !in->selector ||
	       fnmatch(in->selector, strchr(in->selector, '/') ? name : base,
		       FNM_CASEFOLD) == 0;
}

static int by_member_name(const void *a, const void *b)
{
	const struct zip_member *x = a, *y = b;
	const int order = strcmp(x->name, y->name);

	return order ? order : (x->index > y->index) - (x->index < y->index);
}

/* The sizes are summed, because members can share their compressed data. */
static int list_members(struct drop_input *in, bool is_workbook, struct err *e)
{
	struct drop_archive *a = in->state;
	const uint64_t n = (uint64_t)zip_get_num_entries(a->zip, 0);
	uint64_t n_bytes = 0;
	zip_stat_t s;

	if (n > DROP_MEMBERS_MAX)
		return err_set(e, ERR_DATA,
			       "the archive has more than %d members; split it",
			       DROP_MEMBERS_MAX);
	for (uint64_t i = 0; i < n; i++) {
		if (zip_stat_index(a->zip, i, 0, &s))
			return refuse_zip(zip_get_error(a->zip), e);
		if (!is_workbook && !is_wanted(in, s.name))
			continue;
		n_bytes += s.size;
		if (drop_input_check_size(in, s.size, e) ||
		    drop_input_check_size(in, n_bytes, e))
			return ERR_DATA;
		a->members = mem_room(a->members, in->n_parts, &a->cap,
				      sizeof *a->members);
		a->members[in->n_parts++] = (struct zip_member){s.name, i};
	}
	if (in->n_parts == 0)
		return err_set(e, ERR_DATA,
			       "the archive has no member that matches %.80s; "
			       "check it with unzip -l",
			       in->selector ? in->selector : "*");
	qsort(a->members, in->n_parts, sizeof *a->members, by_member_name);
	return 0;
}

bool drop_archive_has(const struct drop_archive *a, const char *name)
{
	return locate_part(a, name) >= 0;
}

static int refuse_other_document(const struct drop_archive *a, struct err *e)
{
	const bool is_binary = drop_archive_has(a, "xl/workbook.bin");

	if (is_binary || (drop_archive_has(a, "mimetype") &&
			  drop_archive_has(a, "content.xml")))
		return err_set(
			e, ERR_DATA,
			"the file is an office document in the %s format; "
			"save it as .xlsx or CSV",
			is_binary ? ".xlsb" : "OpenDocument (.ods)");
	if (drop_archive_has(a, "[Content_Types].xml"))
		return err_set(
			e, ERR_DATA,
			"the file is an office document without the part xl/workbook.xml; "
			"if it is a workbook, save it again as .xlsx or CSV");
	return 0;
}

static int open_zip(struct drop_input *in, struct err *e)
{
	struct drop_archive *a = mem_zero(1, sizeof *a);

	in->state = a;
	if (open_archive(in, e))
		return e->code;
	const bool is_workbook = drop_archive_has(a, "xl/workbook.xml") ||
				 drop_archive_has(a, "_rels/workbook.xml.rels");

	if (!is_workbook && refuse_other_document(a, e))
		return e->code;
	if (list_members(in, is_workbook, e))
		return e->code;
	if (is_workbook)
		drop_xlsx_adopt(in, a);
	return 0;
}

static int rewind_zip(struct drop_input *in, struct err *e)
{
	struct drop_archive *a = in->state;

	in->part_name = a->members[in->part].name;
	return begin_member(a, a->members[in->part].index, e);
}

static int read_zip(struct drop_input *in, uint8_t *buf, size_t cap,
		    struct err *e)
{
	return drop_archive_read(in->state, buf, cap, e);
}

static void close_zip(struct drop_input *in)
{
	drop_archive_close(in->state);
}

const struct drop_format drop_zip = {.open = open_zip,
				     .rewind = rewind_zip,
				     .read = read_zip,
				     .close = close_zip};
