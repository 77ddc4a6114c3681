/* Archives, workbooks, files without a header and full exports. Files from
 * other programs are in tests/stories/batch_files_test.py. */
#include <fcntl.h>
#include <unistd.h>

#include "connectors/files/source/xlsx.h"
#include "tests/unit/connectors/drop_pack.h"
#include "tests/unit/connectors/drop_rig.h"

#define FIELDS "*id int64|v "

static void put_packed(struct value_buf *packed)
{
	fclose(begin_file("a.csv", value_buf_view(packed)));
	value_buf_free(packed);
}

static void put_zip(const char *first, const char *second, const char *password)
{
	const struct pack_member members[] = {
		{"data/b.csv", bytes_of_text(second), password},
		{"__MACOSX/data/._a.csv", bytes_of_text("\1\2"), NULL},
		{"data/.DS_Store", bytes_of_text("\1\2"), NULL},
		{"data/a.csv", bytes_of_text(first), NULL}};
	struct value_buf packed = {0};

	pack_zip(members, sizeof members / sizeof *members, &packed);
	put_packed(&packed);
}

static void test_members_resume_after_any_row(void **state)
{
	begin_table(FIELDS "text", "");
	put_zip("id,v\n1,a\n2,b\n", "v;id\nc;3\nd;4\n", NULL);
	assert_string_equal(take(1), "put 1,a;");
	assert_string_equal(take(1), "put 2,b;");
	assert_string_equal(take(1), "put 3,c;");
	assert_string_equal(take(SIZE_MAX), "put 4,d;");
	assert_string_equal(take(SIZE_MAX), "");
	end();
}

static void test_one_bad_member_rejects_the_archive(void **state)
{
	const char *const cases[][3] = {
		{"id,v\n2,\"b\n", NULL, "the row at line 2 has an unclosed"},
		{"id,v\n2,b\n", "secret", "the archive is encrypted"}};

	for (size_t i = 0; i < 2; i++) {
		begin_table(FIELDS "text", "");
		put_zip("id,v\n1,a\n", cases[i][0], cases[i][1]);
		const char *told = take(SIZE_MAX);

		assert_ptr_equal(
			strstr(told, "letter a.csv: member data/b.csv"), told);
		assert_contains(told, cases[i][2]);
		end();
	}
}

static void test_older_clusters_reject_archives(void **state)
{
	begin_table(FIELDS "text", "");
	the.rig.setup.level = LEVEL_FILES - 1;
	put_zip("id,v\n1,a\n", "id,v\n2,b\n", NULL);
	assert_contains(take(SIZE_MAX), "save it as CSV");
	end();
}

/* The styles 1 to 4 are a date, a time, a duration and five digits. */
static void try_cell(const char *type, const char *workbook, const char *cell,
		     const char *told)
{
	char fields[64], book[256], sheet[512];
	struct value_buf packed = {0};

	snprintf(fields, sizeof fields, FIELDS "%s", type);
	snprintf(book, sizeof book,
		 "%s<sheet name='A' r:id='r1'/><workbookPr/>", workbook);
	snprintf(sheet, sizeof sheet,
		 "<row r='3'><c r='B3' t='s'><v>0</v></c><c t='s'><v>1</v></c>"
		 "</row><row r='4'><c r='B4' s='1'/></row>"
		 "<x:row><x:c r='B5'><x:v>1</x:v></x:c>%s</x:row>",
		 cell);
	pack_xlsx(
		&(struct pack_book){
			bytes_of_text(book),
			bytes_of_text(
				"<numFmts><numFmt numFmtId='164' "
				"formatCode='00000'/></numFmts><cellStyleXfs>"
				"<xf numFmtId='14'/></cellStyleXfs><cellXfs>"
				"<xf/><xf numFmtId='14'/><xf numFmtId='21'/>"
				"<xf numFmtId='46'/><xf numFmtId='164'/>"
				"</cellXfs>"),
			bytes_of_text("<si><t>ID</t></si><si><t>V</t></si>"
				      "<si><r><t>a_x0026_</t></r><r><t>"
				      "_x005F_x0041_</t></r><rPh><t>x</t></rPh>"
				      "</si>"),
			bytes_of_text(sheet)},
		&packed);
	begin_table(fields, "");
	put_packed(&packed);
	assert_contains(take(SIZE_MAX), told);
	end();
}

static void test_cells_of_a_sheet(void **state)
{
	static const char *const cases[][3] = {
		{"text", "<c t='s'><v>2</v></c>", "put 1,a&_x0041_;"},
		{"text", "<c t='s'><v>3</v></c>", "shared string is missing"},
		{"text", "<c t='inlineStr'><is><t> a</t></is></c>", "1, a;"},
		{"text", "<c t='inlineStr'><v>a</v><is><t>a</t></is></c>",
		 "put 1,a;"},
		{"text", "<c t='inlineStr'><is><t>a</t></is><v>a</v></c>",
		 "put 1,a;"},
		{"text", "<c s='4'><v>123</v></c>", "put 1,00123;"},
		{"text", "<c s='1'><v>59</v></c>", "put 1,1900-02-28;"},
		{"text", "<c s='1'><v>60</v></c>", "does not exist"},
		{"text", "<c s='1'><v>46022.75</v></c>",
		 "2025-12-31 18:00:00;"},
		{"text", "<c s='2'><v>0.999988425925926</v></c>", ",23:59:59;"},
		{"text", "<c s='3'><v>1.5</v></c>", "put 1,36:00:00;"},
		{"text", "<c t='e'><f>1/0</f><v>#DIV/0!</v></c>", "#DIV/0!"},
		{"decimal", "<c><f>A1</f><v>19.989999999999998</v></c>",
		 "put 1,19.99;"},
		{"decimal", "<c><v>1.234</v></c>", "put 1,1.234;"},
		{"decimal", "<c><f>A1</f><v/></c>", "no saved result"},
		{"int64", "<c><v>123456789012345</v></c>", ",123456789012345;"},
		{"int64", "<c><v>4111111111111110</v></c>", "only 15 digits"},
		{"int64", "<c t='b'><v>1</v></c>", "put 1,1;"},
		{"int64", "<c r='A5'><v>1</v></c>", "out of order"}};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		try_cell(cases[i][0], "", cases[i][1], cases[i][2]);
	try_cell("date", "<workbookPr date1904='true'/>",
		 "<c s='1'><v>0</v></c>", "put 1,1904-01-01;");
	try_cell("int64", "<calcPr fullCalcOnLoad='1'/>",
		 "<c><f>1+1</f><v>0</v></c>", "no saved result");
	try_cell("int64", "<calcPr fullCalcOnLoad='1'/>",
		 "<c><f>1-1</f><v>0</v></c><c><f>1+1</f><v>2</v></c>",
		 "put 1,0;");
}

#define CELL(text) "<c t='str'><v>" text "</v></c>"
#define ROW(a, b) "<row>" CELL(a) CELL(b) "</row>"

static void try_layout(const char *options, const char *told)
{
	static const char *const parts[][2] = {
		{"xl/_rels/workbook.xml.rels",
		 "<Relationship Id='r' Type='a/worksheet' Target='s/a.xml'/>"},
		{"xl/workbook.xml", "<sheet name='A' r:id='r'/>"},
		{"xl/s/_rels/a.xml.rels",
		 "<Relationship Type='a/table' Target='../t.xml'/>"},
		{"xl/t.xml", "<table ref='A1:B6' totalsRowCount='1'/>"},
		/* clang-format off */
		{"xl/s/a.xml",
		 "<s>" ROW("v", "id") ROW("x", "a") ROW("", "b") ROW("", "")
		 ROW("", "vid") ROW("9", "Ergebnis")
		 "<mergeCell ref='A2:A4'/></s>"}};
	/* clang-format on */
	struct pack_member members[5];
	struct value_buf packed = {0};

	for (size_t i = 0; i < 5; i++)
		members[i] = (struct pack_member){
			parts[i][0], bytes_of_text(parts[i][1]), NULL};
	pack_zip(members, 5, &packed);
	begin_table("*id text|v text", options);
	put_packed(&packed);
	assert_string_equal(take(SIZE_MAX), told);
	end();
}

static void test_merged_cells_and_total_rows(void **state)
{
	try_layout("", "put a,x;put b,x;put vid,NULL;");
	try_layout("totals=read",
		   "put a,x;put b,x;put vid,NULL;put Ergebnis,9;");
}

static void test_parts_with_unusual_paths(void **state)
{
	static const char *const names[][3] = {
		{"xl\\_rels\\workbook.xml.rels", "xl\\workbook.xml", "xl\\a"},
		{"_rels/workbook.xml.rels", "workbook.xml", "a"}};
	static const char *const parts[] = {
		"<Relationship Id='r' Type='a/worksheet' Target='a'/>",
		"<sheet name='A' r:id='r'/>",
		("<s>" ROW("id", "v") ROW("a", "x") "</s>")};

	for (size_t i = 0; i < 2; i++) {
		struct pack_member members[3];
		struct value_buf packed = {0};

		for (size_t j = 0; j < 3; j++)
			members[j] = (struct pack_member){
				names[i][j], bytes_of_text(parts[j]), NULL};
		pack_zip(members, 3, &packed);
		begin_table("*id text|v text", "");
		put_packed(&packed);
		assert_string_equal(take(SIZE_MAX), "put a,x;");
		end();
	}
}

static void test_other_documents_are_named(void **state)
{
	static const char *const cases[][2] = {
		{"xl/workbook.bin", ".xlsb format"},
		{"[Content_Types].xml", "without the part xl/workbook.xml"}};

	for (size_t i = 0; i < 2; i++) {
		struct value_buf packed = {0};

		pack_zip(&(struct pack_member){cases[i][0], bytes_of_text("x"),
					       NULL},
			 1, &packed);
		begin_table(FIELDS "text", "");
		put_packed(&packed);
		assert_contains(take(SIZE_MAX), cases[i][1]);
		end();
	}
}

static void test_codes_keep_their_leading_zeros(void **state)
{
	static const char *const cases[][3] = {
		{"000\\-00\\-0000", "2345678", "002345678"},
		{"0#\" \"##\" \"##", "12345", "012345"},
		{"[<=99999]00000;00000\\-0000", "501", "00501"},
		{"[<=99999]00000;00000\\-0000", "5011234", "005011234"},
		{"[>=1000]000000;000", "1000", "001000"},
		{"###\\-####", "12", "12"},
		{"00.00", "1", "1"}};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct value_buf out = {0};

		xlsx_write_number(bytes_of_text(cases[i][1]),
				  xlsx_format_of_code(cases[i][0]), false,
				  &out);
		value_buf_put(&out, "", 1);
		assert_string_equal((const char *)out.data, cases[i][2]);
		value_buf_free(&out);
	}
}

static void test_number_formats(void **state)
{
	static const struct {
		const char *code;
		enum xlsx_style style;
	} cases[] = {{"General", XLSX_GENERAL},
		     {"#,##0.00\\ \"days\";[Red]\\-0", XLSX_GENERAL},
		     {"0.00E+00", XLSX_GENERAL},
		     {"[Magenta]0_s\\m", XLSX_GENERAL},
		     {"[$-409]mmmm", XLSX_DATE},
		     {"DD\\.MM\\.YYYY\\ HH:MM", XLSX_DATE},
		     {"[$-F400]h:mm:ss\\ AM/PM", XLSX_TIME},
		     {"mm:ss.0", XLSX_TIME},
		     {"[HH]:MM", XLSX_DURATION}};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		assert_int_equal(xlsx_style_of_code(cases[i].code),
				 cases[i].style);
}

static void test_files_without_a_header(void **state)
{
	static const struct sample samples[] = {
		{"columns=unit_name,-,id,price,day", "a;x;1;2,5;31.12.2026\r\n",
		 "put 1,a,2.5,2026-12-31;"},
		{"columns=id,unit_name,price,day",
		 "Price,Unit Name,ID,Day\n2,\"a,b\",1,2026-12-31\n",
		 "put 1,a,b,2,2026-12-31;"},
		{"columns=id,unit_name,price,day",
		 "1\t\"a\t2\t2026-12-31\n2\tb\t\\N\t\\N\n",
		 "~put 1,\"a,2,2026-12-31;put 2,b"},
		{"columns=id,unit_name,price,day", "1,a\n", "~the 4 cells"},
		{"columns=unit_name,price,day", "a,1,\n",
		 "~`columns`, column id"}};

	try_all(samples, sizeof samples / sizeof *samples);
}

static void put_aged(const char *name, const char *text, time_t written_s)
{
	const struct timespec times[2] = {{written_s, 0}, {written_s, 0}};

	put_file(name, text);
	assert_int_equal(utimensat(AT_FDCWD, path_of(name), times, 0), 0);
}

static void test_an_older_export_is_not_read(void **state)
{
	begin_table(FIELDS "text", "export=full");
	put_aged("a.csv", "id,v\n1,old\n", 1000);
	put_aged("b.csv", "id,v\n1,new\n", 3000);
	assert_string_equal(take(SIZE_MAX), "read 1,new;");
	/* The next one waits for the deletes, unless the file is gone. */
	put_aged("c.csv", "id,v\n1,late\n", 2000);
	assert_string_equal(take(SIZE_MAX), "");
	assert_int_equal(unlink(path_of("b.csv")), 0);
	const char *told = take(SIZE_MAX);

	assert_contains(told, "letter c.csv: the export is older than b.csv");
	assert_null(strstr(told, "read "));
	end();
}

#define OLD_EXPORT "id,v\n1,old\n"

/* Also finishes the export's deletes, for which the next one would wait. */
static const char *take_export(void)
{
	const char *told = take(SIZE_MAX);
	struct rig *r = &the.rig;

	assert_int_equal(drop_open(&r->setup, &the.h, NULL), 0);
	assert_int_equal(drop_start(the.h, value_buf_view(&the.position), NULL),
			 0);
	drop_full_exports.finish(the.h, r->setup.tables->table->id);
	the.position.len = 0;
	assert_int_equal(drop_poll(the.h, 0, 0, &r->w, &the.position, NULL), 0);
	drop_close(the.h);
	return told;
}

/* b.csv has superseded a.csv before the cluster reached the level. */
static void begin_superseded(uint32_t level)
{
	begin_table(FIELDS "text", "export=full");
	put_aged("a.csv", OLD_EXPORT, 1000);
	assert_string_equal(take_export(), "read 1,old;");
	put_aged("b.csv", "id,v\n1,new\n", 2000);
	assert_string_equal(take_export(), "read 1,new;");
	the.rig.setup.level = level;
	pass_time();
}

static const char *take_touched(const char *name)
{
	assert_int_equal(utimensat(AT_FDCWD, path_of(name), NULL, 0), 0);
	return take_export();
}

static void test_a_touched_old_export_is_refused(void **state)
{
	struct statx s;

	assert_int_equal(statx(AT_FDCWD, "/tmp", 0, STATX_BTIME, &s), 0);
	if (!(s.stx_mask & STATX_BTIME))
		skip();
	begin_superseded(LEVEL_COMPLETE_LOG);
	for (int i = 0; i < 2; i++) {
		const char *told = take_touched("a.csv");

		assert_contains(told, "a.csv: the export was superseded by b");
		assert_null(strstr(told, "read "));
		assert_string_equal(take_export(), "");
	}
	assert_string_equal(take_touched("b.csv"), "read 1,new;");
	put_file("copy.csv", OLD_EXPORT);
	assert_string_equal(take_export(), "read 1,old;");
	/* It now equals the newest export, and so undoes nothing. */
	assert_string_equal(take_touched("a.csv"), "read 1,old;");
	end();

	begin_superseded(LEVEL_FILES);
	assert_string_equal(take_touched("a.csv"), "read 1,old;");
	end();
}

static void test_rotating_names_may_repeat_an_export(void **state)
{
	for (int is_replaced = 0; is_replaced < 2; is_replaced++) {
		begin_superseded(LEVEL_COMPLETE_LOG);
		if (is_replaced)
			assert_int_equal(unlink(path_of("a.csv")), 0);
		put_file("a.csv", OLD_EXPORT);
		assert_string_equal(take_export(), "read 1,old;");
		end();
	}
}

static void test_dates_in_names_order_exports(void **state)
{
	static const char *const pairs[][2] = {
		{"o-2026-12-31.csv", "o-2027-01-01.csv"},
		{"o_31.12.2026.csv", "o_01.01.2027.csv"},
		{"9_20261231.csv", "1_20270101.csv"},
		{"o20261231090000.csv", "o20261231100000.csv"},
		{"2026-12-31T00-00.csv", "2026-12-31T00-01.csv"}};

	for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
		struct drop_entry old = {.written_ns = 2},
				  new = {.written_ns = 1};

		snprintf(old.name, sizeof old.name, "%s", pairs[i][0]);
		snprintf(new.name, sizeof new.name, "%s", pairs[i][1]);
		assert_true(drop_age_compare(drop_export_age(&old),
					     drop_export_age(&new)) < 0);
	}
	assert_int_equal(
		drop_export_age(&(struct drop_entry){.name = "202612319.csv"})
			.date,
		0);
	assert_int_equal(
		drop_export_age(
			&(struct drop_entry){.name = "a_4711_05.12.2026.csv"})
			.date,
		20261205);
	assert_int_equal(
		drop_export_age(
			&(struct drop_entry){.name = "a_2001_05.12.2026.csv"})
			.date,
		20261205);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_members_resume_after_any_row),
		cmocka_unit_test(test_one_bad_member_rejects_the_archive),
		cmocka_unit_test(test_older_clusters_reject_archives),
		cmocka_unit_test(test_cells_of_a_sheet),
		cmocka_unit_test(test_merged_cells_and_total_rows),
		cmocka_unit_test(test_other_documents_are_named),
		cmocka_unit_test(test_parts_with_unusual_paths),
		cmocka_unit_test(test_codes_keep_their_leading_zeros),
		cmocka_unit_test(test_number_formats),
		cmocka_unit_test(test_files_without_a_header),
		cmocka_unit_test(test_an_older_export_is_not_read),
		cmocka_unit_test(test_a_touched_old_export_is_refused),
		cmocka_unit_test(test_rotating_names_may_repeat_an_export),
		cmocka_unit_test(test_dates_in_names_order_exports),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
