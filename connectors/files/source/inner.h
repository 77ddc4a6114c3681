/* The inside of source.h, from the bytes of a file up to its folder. All of it
 * belongs to the thread of the capture. ERR_DATA means here that a file is
 * refused, and says why; any other error is one of the disk. */
#ifndef CONNECTORS_FILES_SOURCE_INNER_H
#define CONNECTORS_FILES_SOURCE_INNER_H

#include <iconv.h>
#include <limits.h>
#include <sys/stat.h>

#include "connectors/common/ingest/row.h"
#include "connectors/files/source/columns.h"
#include "connectors/files/source/input.h"
#include "connectors/interface/export.h"

enum {
	DROP_CHUNK_BYTES = 65536,
	/* A file that has a longer row, or more cells in one, is refused. */
	DROP_ROW_BYTES = 2 << 20,
	/* Of the files target: the largest row of the log, in base64. */
	DROP_OWN_ROW_BYTES = 128 << 20,
	DROP_CELLS_MAX = 16384,
	/* The header, or the first object, is among so many rows. */
	DROP_TITLE_ROWS_MAX = 100,
	/* So many files of a table have a record. All tables of a connection
	 * share DROP_KNOWN_ALL records, so that the position stays small. */
	DROP_KNOWN_MIN = 16,
	DROP_KNOWN_MAX = 1024,
	DROP_KNOWN_ALL = 8192,
	DROP_KNOWN_V1 = 128,
	/* So many files are taken from one listing of a folder. */
	DROP_WAITING_MAX = 128,
	DROP_WHY_BYTES = 200,
	/* Of a column's name, and of a cell that a message quotes. */
	DROP_NAME_BYTES = 256,
	DROP_QUOTE_BYTES = 40,
};

#define DROP_NONE SIZE_MAX
/* The first number with more digits than a spreadsheet keeps. */
#define DROP_SHEET_DIGITS_END 1e15
#define DROP_OWN_PREFIX "_synod_"
#define DROP_OWN_OP "_synod_op"
#define DROP_OWN_UNCHANGED "_synod_unchanged"

/* In the order of their words; the first is "auto". */
enum drop_mark { DROP_NO_MARK, DROP_POINT, DROP_COMMA };
enum drop_order { DROP_NO_ORDER, DROP_DAY_FIRST, DROP_MONTH_FIRST };
enum drop_total { DROP_TOTAL_AUTO, DROP_TOTAL_SKIP, DROP_TOTAL_READ };
/* From DROP_COPY on they have backslash escapes. */
enum drop_dialect {
	DROP_AUTO,
	DROP_CSV,
	DROP_PLAIN,
	DROP_COPY,
	DROP_OUTFILE,
	DROP_MYSQL
};

struct drop_manner {
	const char *encoding; /* NULL: as the bytes show */
	char separator;       /* 0: as the header shows */
	enum drop_mark mark;
	enum drop_order order;
	enum drop_total totals;
	enum drop_dialect dialect;
	bool keeps_formulas;
	int64_t settle_us;
	const char *columns; /* NULL: files have a header */
	bool is_full;        /* each file is a full export */
	uint32_t deletes_max_percent;
	bool is_text_only; /* older nodes could not go on with other files */
	char library[PATH_MAX];
};

/* -- options.c: the options of the connection -------------------- */
/* root has PATH_MAX. */
int drop_manner_read(const struct option_source *o, struct drop_manner *m,
		     char *root, struct err *e);
bool drop_manner_is_full(const Synod__Definition__Connection *connection);

/* -- encoding.c: bytes become lines and cells ----------------------- */
/* What all bytes of a file are like; begin with a zeroed one. */
struct drop_bytes {
	uint8_t head[8];
	uint64_t n, n_even_zeros, n_odd_zeros;
	uint64_t n_wide, n_stray; /* characters of UTF-8; bytes of none */
	unsigned n_due, n_high;
	bool has_run, has_control;
	bool ends_line; /* its last character is a line break */
	bool is_own;    /* it has the columns of the files target */
};
void drop_bytes_add(struct drop_bytes *b, struct bytes more);
/* Once the first have been added: is it a kind of file that is no text? */
int drop_bytes_check(const struct drop_bytes *b, struct err *e);
/* Once all have: what iconv calls it; NULL for UTF-8. */
int drop_bytes_encoding(const struct drop_bytes *b, const char *said,
			const char **out, struct err *e);

/* A cell of CSV is always a string. */
enum drop_kind {
	DROP_STRING,
	DROP_EXACT,        /* a number, date or time in its standard form */
	DROP_SHEET_NUMBER, /* a double that is shown with 15 digits */
	DROP_JSON,
	DROP_BINARY,
	DROP_FLAW /* the text says why it has no value */
};

struct drop_cell {
	size_t at, len;
	enum drop_kind kind;
	bool is_quoted;
	bool is_null; /* it is \N */
};

struct drop_text {
	int fd;                   /* borrowed */
	struct drop_input *input; /* likewise; NULL: fd is read as it is */
	bool is_typed;            /* the input gives rows, not bytes */
	size_t n_cells_min;       /* of such a row; the rest is empty */
	iconv_t codec;
	bool has_codec;
	uint64_t offset, line;
	uint8_t raw[DROP_CHUNK_BYTES / 4], ready[DROP_CHUNK_BYTES];
	size_t at, len;
	struct err failure;
	char separator;   /* 0: a row is a line, and has one cell */
	bool has_blanks;  /* one stands behind each separator */
	bool is_unquoted; /* a quote is a character like any other */
	bool has_escapes; /* a backslash begins one */
	bool keeps_cr;    /* only LF ends a row */
	bool was_cr;      /* the last line ended in CR or CR LF */
	size_t row_bytes_max;
	/* A row is an object of JSON over any number of lines, alone or in a
	 * list. */
	bool has_objects, is_in_list;
	/* The row at hand, and the line where it begins. */
	struct value_buf row;
	struct drop_cell cells[DROP_CELLS_MAX];
	size_t n_cells;
	uint64_t row_line;
};
/* Of a zeroed one. */
int drop_text_open(struct drop_text *t, int fd, const char *encoding,
		   struct err *e);
void drop_text_close(struct drop_text *t);
void drop_text_rewind(struct drop_text *t, char separator);
/* 1: the next row; 0: the end. */
int drop_text_next(struct drop_text *t, struct err *e);
struct bytes drop_text_cell(const struct drop_text *t, size_t i);
/* Adds a cell after those of the row at hand. False: it does not fit. */
bool drop_text_put(struct drop_text *t, size_t column, enum drop_kind kind,
		   struct bytes text);
/* Are its first row the header, all others data, and strings only strings? */
bool drop_text_has_schema(const struct drop_text *t);
/* Is the row at hand a code fence of Markdown? */
bool drop_text_is_fence(const struct drop_text *t);

/* -- cell.c: numbers and dates as people write them ------------- */
/* How they are to be read, and what the cells so far have shown of that. */
struct drop_habits {
	enum drop_mark mark;
	enum drop_order order;
	unsigned marks_seen, orders_seen; /* a bit for each */
	bool is_mark_needed, is_order_needed;
};
/* Without blanks around it. */
struct bytes drop_cell_trim(struct bytes text);
bool drop_cell_is_number(struct bytes text);
/* Rewrites the text as cell_read takes it; one of no known form stays. False:
 * it can be read in two ways, and the habits say what is needed. */
bool drop_cell_plain(struct bytes *text, enum value_type type,
		     struct drop_habits *h, struct arena *arena);

/* -- csv_rows.c: the rows of CSV ----------------------------------- */
/* What a row can show of the dialect of its file. "Typed" is a column whose
 * values are not free text. */
enum drop_sign {
	SIGN_NULL_ESCAPE,    /* \N */
	SIGN_ESCAPE,         /* a backslash that may begin an escape */
	SIGN_NO_ESCAPE,      /* one that cannot */
	SIGN_LAST_BACKSLASH, /* one before a separator or a line break */
	SIGN_BYTEA,          /* \\x in a column of bytes */
	SIGN_BARE_BYTES,
	SIGN_NULL_TEXT, /* the word NULL */
	SIGN_NULL_TYPED,
	SIGN_EMPTY_TEXT,
	SIGN_EMPTY_TYPED,
	SIGN_QUOTED,
	SIGN_QUOTED_TYPED,
	SIGN_DOUBLED_QUOTE,
	SIGN_OPEN_QUOTE,  /* not closed before the next separator */
	SIGN_STRAY_QUOTE, /* closed before the end of the cell */
	SIGN_CR,
	SIGN_RAGGED, /* more or fewer cells than the header has */
	SIGN_FOOTER,
	SIGN__N
};

struct drop_sheet {
	struct ingest *in;
	struct row_table *table;
	struct drop_text *text;
	const struct drop_manner *manner;
	const char *selector;              /* as in drop_input */
	size_t columns[CHANGE_VALUES_MAX]; /* of each field; SIZE_MAX: none */
	size_t n_columns;
	struct drop_counts *counts; /* NULL: rows are not counted */
	uint64_t header_line, header_digest;
	struct drop_habits habits;
	/* It has "" for a number or a date, so its quotes do not tell an empty
	 * text from NULL. */
	bool quotes_nulls;
	/* The first cell that needs a mark, and an order. */
	char doubts[2][DROP_WHY_BYTES];

	enum drop_dialect dialect;
	uint64_t signs[SIGN__N]; /* the first line that has each; 0: none */
	bool has_lf;             /* the header ends in LF alone */
	bool has_quoted_header;
	/* Nothing is quoted, so a short row may be the rest of a value. */
	bool refuses_short;
	uint64_t n_counted; /* rows since the header, or the last footer */

	/* Columns of the files target; DROP_NONE: there is none. */
	size_t op_column, unchanged_column;
	bool is_own;     /* it is as that target wrote it */
	bool has_guards; /* against formulas */
	/* A delete, until the next row shows whether its key only changed. */
	struct change_writer held;
	bool has_held;

	struct value_buf line; /* of drop_json_plain */
};
/* Each row is looked at before any is told: one may show how all are meant. */
int drop_sheet_look(struct drop_sheet *s, struct err *e);
int drop_sheet_decide(struct drop_sheet *s, struct err *e);
void drop_sheet_tell(struct drop_sheet *s, const struct ingest_message *m,
		     struct change_writer *w);

/* As drop_cell_plain, and notes the first cell that can be read in two ways. */
void drop_sheet_plain(struct drop_sheet *s, const struct row_field *f,
		      struct bytes *text);

/* -- typed.c ---------------------------------------------------- */
/* Fills the field from a cell that is no string. NULL, or why it cannot. */
const char *drop_typed_fill(struct drop_sheet *s, size_t field);

/* -- json.c ----------------------------------------------------- */
/* The object with its dates in ISO 8601; it lives until the next call. */
struct bytes drop_json_plain(struct drop_sheet *s, struct bytes line);

/* -- csv_header.c: which column is which field ---------------------- */
/* Finds separator and header; the text stands at its beginning again. */
int drop_header_find(struct drop_sheet *s, struct err *e);
/* Letters and digits, small ones: "Unit Price" is unit_price. */
void drop_header_fold(struct bytes name, char out[DROP_NAME_BYTES]);
/* Of the row at hand, to know the header when it is repeated. */
uint64_t drop_header_digest(const struct drop_text *t);

/* -- csv_escapes.c: which program wrote it -------------------------- */
/* After the header was found. True: each row must be given to
 * drop_dialect_look, and then drop_dialect_decide sets the dialect. */
bool drop_dialect_begin(struct drop_sheet *s);
void drop_dialect_look(struct drop_sheet *s);
int drop_dialect_decide(struct drop_sheet *s, struct err *e);
/* Refuses CSV whose rows look like those of INTO OUTFILE or psql -A. */
int drop_dialect_check(const struct drop_sheet *s, struct err *e);
/* Is the row at hand psql's "(7 rows)"; or a line of a drawn table? */
bool drop_dialect_footer(const struct drop_text *t, int64_t *n_rows);
bool drop_dialect_is_rule(const struct drop_text *t);

/* -- scratch.c: changes that are inspected first ---------------- */
/* It accepts the rows that w accepts. */
void drop_scratch_init(struct change_writer *scratch,
		       const struct change_writer *w);
void drop_scratch_clear(struct change_writer *scratch);
/* Ends its one transaction, whose changes change_next then gives. */
void drop_scratch_read(struct change_writer *scratch, struct change_reader *r);
void drop_scratch_pass(const struct change *c, struct change_writer *w);

/* -- exported_rows.c: rows of the files target ---------------------------- */
struct drop_own_line {
	struct bytes op, unchanged;
};
/* The cells of the table are filled. A delete is held back. */
void drop_own_tell(struct drop_sheet *s, const struct drop_own_line *line,
		   const struct ingest_message *m, struct change_writer *w);
/* False: that line of NDJSON is none of the files target. */
bool drop_own_tell_json(struct drop_sheet *s, const struct ingest_message *m,
			struct change_writer *w);
/* Emits the delete that is held back, if any. */
void drop_own_flush(struct drop_sheet *s, struct change_writer *w);

/* -- position.c: which files of a table were read ------------------ */
/* Version 1 is written below LEVEL_FILES. It knows a file by name and ctime
 * only, and its digests include the mtime. Version 3, from LEVEL_COMPLETE_LOG
 * on, adds drop_columns. */
enum drop_version { DROP_V1 = 1, DROP_V2, DROP_V3 };

struct drop_entry {
	/* ctime, mtime and birth time; 0: not known. */
	int64_t changed_ns, written_ns, created_ns;
	uint64_t size;
	/* In a name that the files target made, the first index; else 0. */
	uint64_t index;
	char name[NAME_MAX + 1];
};
/* The order of reading: files of the files target by their index, then others
 * by the time when their content got there, and by name. */
int drop_entry_compare(const struct drop_entry *a, const struct drop_entry *b);
/* The digest of a name. */
uint64_t drop_entry_key(const char *name);
/* A name without its partition folders. */
const char *drop_entry_base(const char *name);

struct drop_known {
	/* Version 2 stores the key in place of the name, which stays empty
	 * until a listing shows it. */
	struct drop_entry entry;
	uint64_t key;
	uint64_t digest; /* of its bytes; 0: they were not read */
	uint64_t n_rows;
	uint64_t refused_under; /* the digest of the options; 0: it was read */
	bool is_overtaken; /* refused, and a newer file has lost its record */
	bool is_present;   /* unchanged at the last listing; not stored */
	/* The same file had its name then, changed or not; not stored. */
	bool has_its_name;
};
bool drop_known_has_rows(const struct drop_known *k);

/* The files that are too old to have a record. */
struct drop_below {
	uint64_t n;
	uint64_t sum;       /* of digests that a rename or chmod keeps */
	int64_t changed_ns; /* the latest ctime */
};
void drop_below_add(struct drop_below *b, const struct drop_entry *a);

/* When an export was made. 0: its name has no date, or no time of day. */
struct drop_age {
	uint64_t date, time;
	int64_t written_ns;
};

/*   READING --> DUE --> FINISHED
 *               | ^
 *               GONE    the file was removed before its deletes */
enum drop_stage { DROP_READING, DROP_DUE, DROP_GONE, DROP_FINISHED };

/* The newest full export of which any row was emitted. */
struct drop_export {
	uint64_t id; /* 0: there is none */
	uint64_t digest;
	struct drop_age age;
	int64_t arrived_ns;
	enum drop_stage stage;
	uint64_t n_deleted; /* so that each batch of deletes has a position */
	char name[EXPORT_NAME_BYTES];
	bool is_held; /* a newer one may be read; not stored */
};

struct drop_place {
	uint32_t table_id, load;
	struct drop_export export;
	struct drop_columns columns;
	/* A file without a record is not read if it is at or below a floor. */
	struct drop_entry floor, index_floor;
	int64_t created_floor_ns, written_floor_ns;
	struct drop_below below;
	struct drop_known *known; /* its own; in the order of first reading */
	size_t n_known, n_room;
	struct drop_known begun; /* without a name: none is told in part */
	uint64_t n_told;         /* its rows */
};
void drop_place_clear(struct drop_place *p);
bool drop_place_is_below(const struct drop_place *p,
			 const struct drop_entry *a);
/* These two give the number of a record, or DROP_NONE: the one of that name;
 * the one of the same file, which may be touched, renamed or linked since. */
size_t drop_place_find(const struct drop_place *p, const char *name);
size_t drop_place_match(const struct drop_place *p, const struct drop_known *k,
			uint64_t v1_digest);
/* The record of what a file may have been before it grew, also under another
 * name; or DROP_NONE. */
size_t drop_place_find_earlier(const struct drop_place *p,
			       const struct drop_entry *a);
/* same: what drop_place_match gave. */
void drop_place_add(struct drop_place *p, const struct drop_known *k,
		    size_t same);
/* Replaces the oldest records by floors, which stay below the birth of the
 * oldest file that waits. */
void drop_place_trim(struct drop_place *p, size_t n_max,
		     int64_t unread_created_ns);
void drop_place_write(const struct drop_place *p, enum drop_version version,
		      struct value_buf *out);
/* False: that is none. Clear *out in either case. */
bool drop_place_read(struct value_reader *r, enum drop_version version,
		     struct drop_place *out);

/* -- folder.c: which files wait --------------------------------- */
struct drop_folder {
	char path[PATH_MAX];
	char pattern[PATH_MAX];
	const char *selector; /* what follows .xlsx# or .zip#; or NULL */
	bool is_newest_first; /* full exports, which replace each other */
	uint64_t options_digest;
	enum drop_version version;
	/* By the last look: the first ones that wait, in their order. */
	struct drop_entry waiting[DROP_WAITING_MAX];
	size_t n_waiting, next;
	uint64_t n_unread; /* all of them, also those that have to settle */
	int64_t unread_created_ns; /* the earliest birth among the new ones */
	struct drop_below below;
	bool has_begun; /* drop_place.begun is there */
};
/* Borrows the name of the table. ERR_INVALID: it names no files of the root. */
int drop_folder_init(struct drop_folder *f, const char *root, const char *name,
		     struct err *e);
/* What programs call a file while they write it, and what they put beside. */
bool drop_name_is_ignored(const char *name);
/* Finds out whether a name with a dot is a folder's. A look does so, too. */
void drop_folder_enter(struct drop_folder *f);
/* A file that changed after until_ns does not wait yet, nor do those that
 * follow it. Notes in the records which files are there. */
int drop_folder_look(struct drop_folder *f, struct drop_place *p,
		     int64_t until_ns, struct err *e);
/* Its descriptor. ERR_CHANGED: it is gone, or is being written. */
int drop_folder_open(const struct drop_folder *f, const char *name,
		     struct stat *out, struct err *e);

/* -- file.c: one file, step by step ----------------------------- */
/*   WEIGH --> OPEN --> (UNPACK) --> FORM --> (SNIFF) --> SURVEY --> TELL -->
 * DONE
 *                         ^-------- the next part ---------'---------'
 * All but OPEN and FORM read to the end, and every part is surveyed before the
 * first is emitted, so that no file is rejected after some of its rows. */
enum drop_phase {
	DROP_WEIGH,
	DROP_OPEN,
	DROP_UNPACK,
	DROP_FORM,
	DROP_SNIFF,
	DROP_SURVEY,
	DROP_TELL,
	DROP_DONE
};
struct drop_file {
	int fd; /* its own */
	struct stat stat;
	struct drop_known known; /* the digest, behind WEIGH */
	struct digest *hash;
	uint64_t v1_digest;
	/* Set prefix_bytes before the first step to learn whether it grew. */
	uint64_t prefix_bytes, prefix_digest;
	bool is_prefix_whole; /* it ends with a line */
	size_t same;          /* its record, by drop_place_match */
	enum drop_phase phase;
	uint64_t n_weighed;
	const struct drop_format *format; /* NULL: it is text */
	struct drop_input *input;         /* its own; from OPEN on */
	bool is_checking;                 /* the first round of several parts */
	struct drop_counts counts;        /* of all parts */
	struct export_baseline baseline;
	bool is_compared; /* by drop_columns_compare */
	/* Of the part at hand, down to has_object. */
	struct drop_bytes bytes;
	struct drop_text text;
	struct drop_sheet sheet;
	bool is_json, has_object;
	uint64_t n_rows, n_to_skip; /* of TELL */
	bool needs_room;            /* the row at hand is for the next batch */
};
/* Takes fd. Of `like` it uses the ingest, table, manner and selector. */
struct drop_file *drop_file_new(int fd, const struct stat *s,
				const struct drop_entry *entry,
				const struct drop_sheet *like);
/* Some more of it. ERR_CHANGED: somebody writes into it. */
int drop_file_step(struct drop_file *f, struct change_writer *w, struct err *e);
/* In either version; after WEIGH. */
bool drop_file_has_digest(const struct drop_file *f, uint64_t digest);
void drop_file_free(struct drop_file *f); /* NULL is allowed */

/* -- export.c: full exports ------------------------------------- */
struct drop_age drop_export_age(const struct drop_entry *a);
/* By the dates in both names, or else by the modification times. */
int drop_age_compare(struct drop_age a, struct drop_age b);
uint64_t drop_export_id(const struct drop_known *k);
void drop_export_begin(struct drop_export *x, const struct drop_known *k);
/* ERR_DATA: its date or mtime is too far in the future. */
int drop_export_check_age(const struct drop_entry *a, struct err *e);
/* ERR_DATA: only a touch makes the file newer than the export that superseded
 * it. The file must have a record, f->same. */
int drop_export_check_touch(const struct drop_place *p,
			    const struct drop_file *f, struct err *e);
/* ERR_DATA: the export seems to be truncated. Call it before the first row. */
int drop_export_check_end(const struct drop_place *p, const struct drop_file *f,
			  struct err *e);
/* Has the export read again, with the clearings that were held. */
void drop_export_release(struct drop_place *p);
/* Was its file unchanged at the last look? */
bool drop_export_is_present(const struct drop_place *p);
/* As connector_exports.keys. */
int drop_keys_open(const struct connector_target *t,
		   const struct connector_table *table,
		   struct reader_handle **out, struct err *e);
int drop_keys_next(struct reader_handle *h, size_t max,
		   const struct reader_sink *sink, struct err *e);
int drop_keys_find(struct reader_handle *h, const struct bytes *keys, size_t n,
		   const struct reader_sink *sink, struct err *e);
uint64_t drop_keys_estimate(struct reader_handle *h);
void drop_keys_interrupt(struct reader_handle *h);
void drop_keys_close(struct reader_handle *h);

/* -- mask.c: an old file must not undo newer ones --------------- */
/* first: the first record that is newer. */
struct drop_mask *drop_mask_new(size_t first, const struct change_writer *w);
void drop_mask_free(struct drop_mask *m); /* NULL is allowed */
/* 1: it has read some more of the newer files; 0: it has read them all. */
int drop_mask_scan(struct drop_mask *m, const struct drop_file *f,
		   const struct drop_folder *folder, const struct drop_place *p,
		   struct err *e);
/* Then this replaces drop_file_step. */
int drop_mask_step(struct drop_mask *m, struct drop_file *f,
		   struct change_writer *w, struct err *e);

#endif
