#include "node/admin/backup/backup.h"

#include <stdlib.h>

#include "base/endian.h"
#include "base/log.h"
#include "base/rng.h"
#include "cluster/core/control/command.h"
#include "cluster/store/file.h"
#include "node/admin/admin.h"
#include "node/admin/backup/source.h"
#include "proto/codec.h"

/* A u64 checksum, and the time in microseconds since the Unix epoch. */
#define LAST_BACKUP_FILE "last-backup"
enum { LAST_BACKUP_BYTES = 16, LAST_BACKUP_TIME_AT = 8 };

enum backup_phase {
	BACKUP_INVENTORY,
	BACKUP_IMAGE,
	BACKUP_SENDING,
	BACKUP_SENT
};

struct backup {
	struct job job;
	struct admin *admin;
	uint64_t id;
	enum backup_phase phase;
	int64_t asked_us;
	bool is_at_work;  /* the imager has it */
	bool is_given_up; /* it goes when inventory or job are done */
	bool may_be_stale;
	char caveat[ERR_TEXT_MAX];
	struct door_request *request; /* waits for the piece */
	/* The imager's while a job is out. */
	struct backup_source source;
	struct blob *piece;
	struct err e;
};

static void free_backup(struct backup *b)
{
	backup_source_close(&b->source);
	blob_unref(b->piece);
	free(b);
}

void backup_close(struct admin *admin)
{
	struct backup *b = admin->backup;

	if (!b)
		return;
	admin->backup = NULL;
	if (b->request)
		admin_refuse(b->request, ERR_CLOSED,
			     "the backup was aborted; create it again", NULL);
	b->request = NULL;
	b->is_given_up = true;
	if (!b->is_at_work)
		free_backup(b);
}

/* An inventory that is being taken cannot be called off. */
static void give_up(struct admin *admin)
{
	if (admin->backup->phase == BACKUP_INVENTORY)
		admin->backup->is_given_up = true;
	else
		backup_close(admin);
}

void backup_turn(struct admin *admin, int64_t now_us)
{
	const struct backup *b = admin->backup;

	if (!b || b->request || b->is_given_up || b->phase == BACKUP_SENT ||
	    now_us - b->asked_us < (int64_t)LIMIT_BACKUP_IDLE_MS * 1000)
		return;
	log_event(LOG_WARN, "backup_given_up",
		  "why=%s next=\"the backup is incomplete; take it again\"",
		  LOG_Q("the client stopped downloading it"));
	give_up(admin);
}

/* False: it is gone. */
static bool come_back(struct backup *b)
{
	b->is_at_work = false;
	if (!b->is_given_up)
		return true;
	free_backup(b);
	return false;
}

static void drop_job(struct job *job)
{
	free_backup((struct backup *)job);
}

static void give_job(struct backup *b, void (*run)(struct job *),
		     void (*done)(struct job *))
{
	b->job = (struct job){.run = run, .done = done, .drop = drop_job};
	b->is_at_work = true;
	worker_give(&b->admin->ground->imager, &b->job);
}

/* -- pieces ---------------------------------------------------------------- */

static void answer(struct backup *b, struct door_request *request)
{
	Synod__Admin__BackupResponse body;

	if (b->phase == BACKUP_SENDING && b->e.code) {
		admin_refuse(request, b->e.code, b->e.text, NULL);
		backup_close(b->admin);
		return;
	}
	synod__admin__backup_response__init(&body);
	body.id = b->id;
	body.is_taking_stock = b->phase == BACKUP_INVENTORY;
	if (b->phase == BACKUP_SENDING && b->piece) {
		body.about = &b->source.about;
		body.data = codec_lend(blob_bytes(b->piece));
		body.is_last = b->source.is_ended;
	}
	admin_reply(request, &body.base);
	b->asked_us = ground_now_us(b->admin->ground);
	if (!body.is_last)
		return;
	log_event(LOG_INFO, "backup_made", "index=%" PRIu64, body.about->index);
	backup_source_close(&b->source);
	b->phase = BACKUP_SENT;
}

static void run_piece(struct job *job)
{
	struct backup *b = (struct backup *)job;

	blob_unref(b->piece);
	b->piece = backup_source_next(&b->source, &b->e);
}

static void piece_done(struct job *job)
{
	struct backup *b = (struct backup *)job;
	struct door_request *request = b->request;

	if (!come_back(b))
		return;
	b->request = NULL;
	answer(b, request);
}

/* -- the time of the last backup ------------------------------------------- */

static void show_backup_time(struct admin *admin, int64_t time_us)
{
	metric_set(stats_series(&admin->ground->stats,
				"synod_backup_last_success_timestamp_seconds",
				""),
		   time_us / 1000000);
}

/* A missing or damaged file counts as no backup, which raises the alert. */
void backup_open(struct admin *admin)
{
	char path[FILE_PATH_MAX];
	uint8_t record[LAST_BACKUP_BYTES];
	size_t len = 0;
	struct err e = {0};
	const bool is_known =
		!file_path(path, admin->ground->config.data, LAST_BACKUP_FILE,
			   &e) &&
		!file_read(path, record, sizeof record, &len, &e) &&
		len == sizeof record && file_seal_is_right(record, len);

	show_backup_time(
		admin,
		is_known ? (int64_t)get_u64(record + LAST_BACKUP_TIME_AT) : 0);
}

static void run_time_record(struct job *job)
{
	struct backup *b = (struct backup *)job;
	uint8_t record[LAST_BACKUP_BYTES];

	put_u64(record + LAST_BACKUP_TIME_AT,
		(uint64_t)b->source.about.time_us);
	file_seal(record, sizeof record);
	(void)file_replace(b->source.ground->config.data, LAST_BACKUP_FILE,
			   (struct bytes){record, sizeof record}, &b->e);
}

static void time_record_done(struct job *job)
{
	struct backup *b = (struct backup *)job;

	if (!come_back(b))
		return;
	if (b->e.code)
		log_event(LOG_WARN, "backup_unrecorded", "why=%s next=%s",
			  LOG_Q(b->e.text),
			  LOG_Q("the backup is complete, "
				"but a restart will lose its time"));
	admin_reply_done(b->request, 0, "");
	b->request = NULL;
	backup_close(b->admin);
}

static void confirm_backup(struct backup *b, struct door_request *request)
{
	if (b->may_be_stale) {
		admin_reply_done(request, 0, "");
		backup_close(b->admin);
		return;
	}
	show_backup_time(b->admin, b->source.about.time_us);
	b->request = request;
	give_job(b, run_time_record, time_record_done);
}

/* -- inventory and image --------------------------------------------------- */

static void run_image(struct job *job)
{
	struct backup *b = (struct backup *)job;

	(void)backup_source_open(&b->source, b->admin->ground, b->caveat,
				 &b->e);
}

static void image_done(struct job *job)
{
	struct backup *b = (struct backup *)job;

	if (come_back(b))
		b->phase = BACKUP_SENDING;
}

/* Whatever came of it: a backup is most wanted when something is wrong. */
static void inventory_done(void *room, void *ctx, int code, uint64_t index)
{
	struct admin *admin = room;
	struct backup *b = admin->backup;

	if (!b || b->is_given_up) {
		backup_close(admin);
		return;
	}
	if (admin->inventory_note.code)
		snprintf(b->caveat, sizeof b->caveat, "%s",
			 admin->inventory_note.text);
	b->phase = BACKUP_IMAGE;
	give_job(b, run_image, image_done);
}

/* -- requests -------------------------------------------------------------- */

static void begin_backup(struct admin *admin, struct door_request *request,
			 bool may_be_stale)
{
	struct ground *ground = admin->ground;

	/* An older client never confirms its backup. */
	if (admin->backup && admin->backup->phase == BACKUP_SENT)
		backup_close(admin);
	if (admin->backup) {
		admin_refuse(request, ERR_BUSY,
			     "this node is already creating a backup",
			     "wait for it, or connect to another node; "
			     "an abandoned backup ends within a minute");
		return;
	}
	if (ground->phase != NODE_RUNNING || !ground->members.has_cluster) {
		admin_decline(request, ERR_BUSY,
			      "this node has no cluster data yet",
			      "connect to another node");
		return;
	}
	struct backup *b = admin->backup = mem_zero(1, sizeof *b);
	b->admin = admin;
	b->may_be_stale = may_be_stale;
	rng_entropy(&b->id, sizeof b->id);
	b->id |= 1;
	answer(b, request);
	admin_take_inventory(admin,
			     (struct submission){inventory_done, admin, NULL});
}

static void admin_backup(struct admin *admin, struct door_request *request,
			 const Synod__Admin__Request *asked)
{
	const Synod__Admin__BackupRequest *body = asked->backup;
	struct backup *b = admin->backup;

	if (!body->id) {
		begin_backup(admin, request, body->may_be_stale);
	} else if (!b || b->id != body->id || b->is_given_up || b->request) {
		admin_refuse(
			request, ERR_NOTFOUND,
			"the node has aborted this backup or has restarted",
			"create a new backup");
	} else if (body->is_cancel) {
		give_up(admin);
		admin_reply_done(request, 0, "");
	} else if (b->phase == BACKUP_SENT) {
		confirm_backup(b, request);
	} else if (b->phase != BACKUP_SENDING || b->e.code) {
		answer(b, request);
	} else {
		b->request = request;
		give_job(b, run_piece, piece_done);
	}
}

/* Only the first request is recorded. Nobody but its caller knows the ID. Once
 * the record is in the state, so is everything that was committed before. */
const struct request_type request_backup = {
	.body = SYNOD__ADMIN__REQUEST__BODY_BACKUP,
	.handle = admin_backup,
	.rules = {{.when = "id", .role = ROLE_ADMIN, .audit = AUDIT_NONE},
		  {.when = "may_be_stale",
		   .role = ROLE_ADMIN,
		   .audit = AUDIT_BEFORE_OR_LATER},
		  {.role = ROLE_ADMIN, .audit = AUDIT_BEFORE}},
};
