/* synodctl backup: the cluster in one file, and whether that file is whole. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "node/backup/archive.h"
#include "node/cert/folder.h"
#include "node/ctl/command.h"
#include "node/ctl/stop.h"

enum { LOOK_MS = 20, PIECE_MS = 60 * 1000, PROGRESS_US = 2 * 1000 * 1000 };

/* The place of the flag in ctl_options.own. */
enum { BACKUP_KEEP };

/* With --keep, the names sort by age. No other file is ever deleted. */
#define SERIES_FORMAT "synod-%Y%m%dT%H%M%SZ.backup"
#define SERIES_PATTERN "synod-2???????T??????Z.backup"

static const struct column columns[] = {
	{"file", "FILE", COLUMN_TEXT, 0},
	{"cluster", "CLUSTER", COLUMN_TEXT, 0},
	{"cluster_id", "ID", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"node", "NODE", COLUMN_TEXT, 0},
	{"time", "TIME", COLUMN_TIME, 0},
	{"index", "INDEX", COLUMN_NUMBER, 0},
	{"state_bytes", "STATE", COLUMN_BYTES, 0},
	{"key", "KEY", COLUMN_TEXT, 0},
	{"version", "VERSION", COLUMN_TEXT, COLUMN_IS_WIDE},
	{"caveat", NULL, COLUMN_TEXT, COLUMN_IS_HIDDEN},
};

static void note_caveat(struct ctl *c, const Synod__Admin__Backup *about)
{
	if (about->caveat[0])
		ctl_note(
			c,
			"warning: the backup's list of row keys is incomplete, "
			"so a restore may bring back deleted rows: %s",
			about->caveat);
}

static void show_backup(struct ctl *c, const char *file,
			const Synod__Admin__Backup *about)
{
	char key[KEY_IDS_TEXT_BYTES];

	snprintf(key, sizeof key, KEY_ID, about->key_id);
	const struct cell cells[] = {
		cell_text(file),
		cell_text(about->cluster),
		cell_text(about->cluster_id),
		cell_text(about->node),
		cell_time(about->time_us),
		cell_number(about->index),
		cell_number(about->state_bytes),
		cell_text(about->key_id ? key : NULL),
		cell_text(about->version),
		cell_filled(about->caveat),
	};
	output_begin(&c->output, columns, N_OF(columns));
	output_row(&c->output, cells);
	note_caveat(c, about);
}

static int fail_file(struct ctl *c, const char *path)
{
	return ctl_error(c, ERR_IO, NULL, "%.300s: %s", path, strerror(errno));
}

/* -- create ---------------------------------------------------------------- */

struct backup_fetch {
	struct ctl *c;
	const char *path;
	FILE *out;
	bool is_stream;
	struct stop stop;
	size_t end; /* the node that makes it */
	uint64_t id, bytes;
	int64_t noted_us;
};

static void note_progress(struct backup_fetch *f,
			  const Synod__Admin__BackupResponse *got)
{
	const int64_t now_us = ctl_now_us(f->c);
	char bytes[OUTPUT_TEXT_MAX];

	if (now_us - f->noted_us < PROGRESS_US)
		return;
	f->noted_us = now_us;
	output_put_bytes(f->bytes, bytes);
	if (got->is_taking_stock)
		ctl_note(f->c, "reading the row keys from the databases");
	else if (!got->about)
		ctl_note(f->c, "copying the node's state");
	else
		ctl_note(f->c, "%s written", bytes);
}

/* Leaves the answer in c->response. No other node knows of this backup. */
static int ask_for_piece(struct backup_fetch *f, bool is_cancel)
{
	struct ctl *c = f->c;
	Synod__Admin__BackupRequest body;
	struct link_answer answer = {0};

	synod__admin__backup_request__init(&body);
	body.id = f->id;
	body.is_cancel = is_cancel;
	const int rc =
		link_call(&c->link, f->end, &body.base,
			  ctl_timeout_ms(c, is_cancel ? 0 : PIECE_MS), &answer);
	synod__admin__response__free_unpacked(c->response, NULL);
	c->response = answer.response;
	if (is_cancel)
		return 0;
	if (rc)
		return ctl_fail(c, &answer.e, answer.hint);
	return c->response->body_case == SYNOD__ADMIN__RESPONSE__BODY_BACKUP
		       ? 0
		       : ctl_fail_answer(c, "a backup");
}

static int fetch_pieces(struct backup_fetch *f)
{
	for (;;) {
		const Synod__Admin__BackupResponse *got =
			f->c->response->backup;

		/* Before the data, so that an HTTP header can carry it. */
		if (f->is_stream && got->about && got->data.len && !f->bytes)
			note_caveat(f->c, got->about);
		if (got->data.len &&
		    fwrite(got->data.data, got->data.len, 1, f->out) != 1)
			return fail_file(f->c, f->path);
		if (got->is_last)
			return fflush(f->out) ? fail_file(f->c, f->path) : 0;
		f->bytes += got->data.len;
		note_progress(f, got);
		if (stop_wait(&f->stop, got->about ? 0 : LOOK_MS))
			return ctl_error(f->c, ERR_REFUSED, NULL,
					 "interrupted; no backup was created; "
					 "run the command again");
		const int rc = ask_for_piece(f, false);
		if (rc)
			return rc;
	}
}

/* Afterwards c->response has the last piece. */
static int fetch_backup(struct backup_fetch *f)
{
	static const struct ctl_due due = {
		.body_case = SYNOD__ADMIN__RESPONSE__BODY_BACKUP,
		.otherwise = "not a backup"};
	Synod__Admin__BackupRequest body;

	synod__admin__backup_request__init(&body);
	body.may_be_stale = f->c->options.allows_stale;
	f->c->link.refuses_stale = !body.may_be_stale;
	int rc = ctl_ask(f->c, &body.base, &due);
	if (rc == EXIT_ENVIRONMENT &&
	    strcmp(f->c->failure.code, err_name(ERR_NO_LEADER)) == 0)
		(void)snprintf(
			f->c->failure.hint, sizeof f->c->failure.hint,
			"add the other nodes to --endpoint, "
			"or use --stale to save this node's state although it may be out of date");
	if (rc)
		return rc;
	f->id = f->c->response->backup->id;
	f->end = f->c->link.current;
	f->noted_us = ctl_now_us(f->c);
	rc = fetch_pieces(f);
	if (rc)
		(void)ask_for_piece(f, true);
	return rc;
}

/* Lets the node record the time. The backup is good whatever the answer is, and
 * an older node refuses the request. */
static void confirm_stored(struct backup_fetch *f)
{
	struct ctl *c = f->c;
	Synod__Admin__BackupRequest body;
	struct link_answer answer = {0};

	synod__admin__backup_request__init(&body);
	body.id = f->id;
	(void)link_call(&c->link, f->end, &body.base, ctl_timeout_ms(c, 0),
			&answer);
	link_answer_clear(&answer);
}

/* Only a whole backup gets the name: an older one stays until then. */
static int finish_file(struct backup_fetch *f, const char *partial)
{
	struct err e = {0};

	if (fsync(fileno(f->out)) || fseek(f->out, 0, SEEK_SET))
		return fail_file(f->c, f->path);
	if (archive_read(f->out, NULL, &(struct archive_sink){0}, &e))
		return ctl_error(
			f->c, e.code,
			"check the disk, then run the command again",
			"no backup was created, "
			"because the file failed verification after it was written: %.*s",
			(int)strcspn(e.text, ";"), e.text);
	if (rename(partial, f->path))
		return fail_file(f->c, f->path);
	return folder_sync_above(f->path, &e) ? ctl_fail(f->c, &e, NULL) : 0;
}

static int create_file(struct backup_fetch *f)
{
	char partial[PATH_MAX];

	snprintf(partial, sizeof partial, "%s.partial-XXXXXX", f->path);
	const int fd = mkostemp(partial, O_CLOEXEC);
	if (fd < 0)
		return fail_file(f->c, f->path);
	f->out = fdopen(fd, "w+");
	int rc = f->out ? fetch_backup(f) : fail_file(f->c, f->path);
	if (rc == 0)
		rc = finish_file(f, partial);
	if (rc) {
		unlink(partial);
	} else {
		confirm_stored(f);
		show_backup(f->c, f->path, f->c->response->backup->about);
	}
	if (f->out)
		fclose(f->out);
	else
		close(fd);
	return rc;
}

static int create_stream(struct backup_fetch *f)
{
	f->path = "standard output";
	f->out = f->c->world->out;
	output_finish(&f->c->output);
	f->is_stream = true;
	const int rc = fetch_backup(f);

	if (rc == 0)
		confirm_stored(f);
	return rc;
}

/* Deletes the files of the directory that match, except for `spared` and the
 * n_kept last others. The spared one is not the last if the clock went back. */
static int prune_series(struct ctl *c, const char *pattern, const char *spared,
			uint64_t n_kept)
{
	struct dirent **all = NULL;
	int n = scandir(c->args[0], &all, NULL, alphasort);
	int rc = n < 0 ? fail_file(c, c->args[0]) : 0;

	while (n-- > 0) {
		const char *name = all[n]->d_name;
		const struct folder_path path = folder_path(c->args[0], name);
		const bool is_candidate = rc == 0 &&
					  fnmatch(pattern, name, 0) == 0 &&
					  strcmp(name, spared) != 0;

		if (is_candidate && n_kept > 0)
			n_kept--;
		else if (is_candidate && unlink(path.text))
			rc = fail_file(c, path.text);
		free(all[n]);
	}
	free((void *)all);
	return rc;
}

/* No older backup is deleted before the new one is verified and durable. */
static int create_in_series(struct backup_fetch *f)
{
	struct ctl *c = f->c;
	const time_t now_s = (time_t)(ctl_now_us(c) / 1000000);
	char name[NAME_MAX];
	struct err e = {0};
	struct tm utc;
	int lock_fd = -1;

	CHECK(gmtime_r(&now_s, &utc));
	CHECK(strftime(name, sizeof name, SERIES_FORMAT, &utc));
	const struct folder_path path = folder_path(c->args[0], name);

	if (folder_make(c->args[0], (struct folder_rights){.mode = 0700}, &e) ||
	    folder_lock(c->args[0], &lock_fd, &e))
		return ctl_fail(c, &e, NULL);
	f->path = path.text;
	int rc = prune_series(c, SERIES_PATTERN ".partial-??????", "", 0);

	if (rc == 0)
		rc = create_file(f);
	if (rc == 0)
		rc = prune_series(c, SERIES_PATTERN, name,
				  c->options.own[BACKUP_KEEP].number - 1);
	f->path = NULL;
	close(lock_fd);
	return rc;
}

static int run_create(struct ctl *c)
{
	struct backup_fetch f = {.c = c, .path = c->args[0]};
	const bool is_stream = strcmp(f.path, "-") == 0;
	const bool is_series = c->options.own[BACKUP_KEEP].number > 0;
	struct err e = {0};
	struct stat st;

	if (is_series && (is_stream || c->options.allows_stale))
		return ctl_usage(
			c,
			"--keep needs a directory, and cannot be combined with --stale");
	if (is_stream && c->world->is_out_tty)
		return ctl_usage(
			c,
			"cannot write a backup to a terminal: name a file or redirect the output");
	if (!is_stream && !is_series && stat(f.path, &st) == 0) {
		if (!S_ISREG(st.st_mode))
			return ctl_usage(
				c,
				"%.300s is not a regular file: name a file, or - for standard output; a directory needs --keep",
				f.path);
		if (!c->options.is_force)
			return ctl_error(
				c, ERR_EXISTS,
				"choose another name, or use --force to replace it",
				"%.300s already exists", f.path);
	}
	if (stop_begin(&f.stop, &e))
		return ctl_fail(c, &e, NULL);
	const int rc = is_stream   ? create_stream(&f)
		       : is_series ? create_in_series(&f)
				   : create_file(&f);
	stop_end(&f.stop);
	return rc;
}

static const struct ctl_flag create_flags[] = {
	OPTION_SWITCH(
		"force", 0, is_force,
		"replace FILE if it exists, once the new backup is complete"),
	OPTION_SWITCH(
		"stale", 0, allows_stale,
		"accept a node without a quorum, whose state may be out of date"),
	OPTION_NUMBER(
		"keep", 0, "N", own[BACKUP_KEEP].number,
		"treat FILE as a directory: add a backup that is named after the time, "
		"and then delete all but the newest N"),
	{0},
};

const struct ctl_command command_backup_create = {
	.noun = "backup",
	.verb = "create",
	.args = "FILE",
	.summary = "back up a running cluster to one file",
	.detail =
		"The backup contains the definitions, the conflict journal, "
		"the audit log and the keys of the rows in the databases. "
		"It contains no secrets in clear text, "
		"and it is encrypted if the node has an encryption key. "
		"Use - as FILE for standard output. "
		"`synodd --restore FILE` creates a new cluster from the backup.",
	.flags = create_flags,
	.examples = {"synodctl backup create prod.backup",
		     "synodctl backup create - | zstd > prod.backup.zst"},
	.risk = RISK_SAFE,
	.args_max = 1,
	.without_args =
		"missing argument FILE: the file to write the backup to",
	.role = ROLE_ADMIN,
	.route = {.method = "POST",
		  .path = "/backup",
		  .args = "-",
		  .without = "force keep",
		  .media_type = API_BYTES,
		  .file_name = "synod.backup"},
	.group = GROUP_CLUSTER,
	.task = "Back up the cluster",
	.order = 880,
	.run = run_create,
};

/* -- verify ---------------------------------------------------------------- */

static int show_about(void *ctx, const Synod__Admin__Backup *about,
		      struct err *e)
{
	struct ctl *c = ctx;

	show_backup(c, c->args[0], about);
	if (about->key_id && !c->options.ring)
		ctl_note(
			c,
			"the backup is encrypted: without --ring this command detects corruption, "
			"but does not check that you have the key");
	return 0;
}

static int verify_file(struct ctl *c, const struct keyring *ring)
{
	const struct archive_sink sink = {.ctx = c, .about = show_about};
	const char *path = c->args[0];
	FILE *in = strcmp(path, "-") == 0 ? fdopen(dup(c->world->in_fd), "rb")
					  : fopen(path, "rbe");
	struct err e = {0};

	if (!in)
		return fail_file(c, path);
	const int rc = archive_read(in, ring, &sink, &e);
	fclose(in);
	if (rc == 0) {
		ctl_note(c, "the backup is intact");
		return 0;
	}
	/* Whatever the code: it is the file, and not the surroundings. */
	(void)ctl_error(c, rc, NULL, "%.200s: %.300s", path, e.text);
	return EXIT_FAILED;
}

static int run_verify(struct ctl *c)
{
	const struct keyring_source source = {.file = c->options.ring};
	struct keyring *ring = NULL;
	struct err e = {0};

	if (source.file && keyring_load(&ring, &source, &e))
		return ctl_fail(c, &e, NULL);
	const int rc = verify_file(c, ring);
	keyring_free(ring);
	return rc;
}

static const struct ctl_flag verify_flags[] = {
	OPTION_TEXT(
		"ring", 0, "FILE", ring,
		"also decrypt the backup with this key ring (same format as `encryption.key`)"),
	{0},
};

const struct ctl_command command_backup_verify = {
	.noun = "backup",
	.verb = "verify",
	.args = "FILE",
	.summary = "check the integrity of a backup file",
	.detail =
		"Reads the whole backup and prints its cluster, time and log index. "
		"Exits with 1 if the file is truncated or corrupt. "
		"Use - as FILE for standard input.",
	.flags = verify_flags,
	.examples = {"synodctl backup verify prod.backup",
		     "synodctl backup verify prod.backup --ring keys"},
	.risk = RISK_READ,
	.args_max = 1,
	.without_args = "missing argument FILE: the backup to verify",
	.is_offline = true,
	.without_route = "reads a backup file on the caller's machine",
	.group = GROUP_CLUSTER,
	.order = 890,
	.run = run_verify,
};
