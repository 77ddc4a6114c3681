#include "node/rescue/restore.h"

#include <unistd.h>

#include "cluster/store/file.h"
#include "node/backup/archive.h"
#include "node/rescue/offline_directory.h"
#include "node/rescue/recover_cluster.h"
#include "proto/level.h"

enum { PROGRESS_BYTES = 256 << 20 };

struct unpacking {
	struct stopped *stopped;
	FILE *say, *image;
	char path[FILE_PATH_MAX]; /* of the image */
	uint64_t index, term, bytes, bytes_all;
};

static int take_about(void *ctx, const Synod__Admin__Backup *about,
		      struct err *e)
{
	struct unpacking *u = ctx;
	const char *cluster = u->stopped->cfg->cluster;
	char when[STOPPED_TIME_BYTES];

	if (strcmp(about->cluster, cluster) != 0)
		return err_set(
			e, ERR_IDENTITY,
			"the backup is from cluster %.64s, but the node file specifies %s; "
			"use another backup, or correct `cluster`",
			about->cluster, cluster);
	if (about->level > LEVEL_NOW)
		return err_set(
			e, ERR_FORMAT,
			"the backup was created by the newer version %.32s; "
			"install that version",
			about->version);
	(void)fprintf(u->say, "Backup of cluster %s, created %s by %.64s.\n",
		      cluster, stopped_time(about->time_us, when), about->node);
	if (about->caveat[0])
		(void)fprintf(u->say, "Its row inventory is incomplete: %s\n",
			      about->caveat);
	u->index = about->index;
	u->term = about->term;
	u->bytes_all = about->state_bytes;
	return 0;
}

static int take_state(void *ctx, struct bytes piece, struct err *e)
{
	struct unpacking *u = ctx;

	if (fwrite(piece.data, 1, piece.len, u->image) != piece.len)
		return file_error(e, "write", u->path);
	u->bytes += piece.len;
	if (u->bytes % PROGRESS_BYTES < piece.len)
		(void)fprintf(u->say, "%" PRIu64 " of %" PRIu64 " MiB\n",
			      u->bytes >> 20, u->bytes_all >> 20);
	return 0;
}

static int unpack_image(struct unpacking *u, FILE *backup, struct err *e)
{
	const struct archive_sink sink = {u, take_about, take_state};
	struct stopped *s = u->stopped;

	u->image = fopen(u->path, "wbe");
	if (!u->image)
		return file_error(e, "create", u->path);
	int rc = archive_read(backup, s->keyring, &sink, e);
	if (fclose(u->image) && rc == 0)
		rc = file_error(e, "write", u->path);
	if (rc == 0)
		rc = state_image_check(u->path, u->index, u->term, e);
	return rc ? rc : state_image_fit(s->state, u->path, e);
}

static void read_cluster(const struct kv *kv, void *ctx)
{
	control_cluster(kv, ctx);
}

/* Afterwards it is as a node of the old cluster would have left it. */
static int adopt_image(struct unpacking *u, struct err *e)
{
	struct stopped *s = u->stopped;
	struct control_cluster cluster = {0};

	if (refound_mark(s->cfg->data, REFOUND_RESTORE, e) ||
	    state_image_adopt(s->state, u->path, u->index, u->term, e))
		return e->code;
	state_read(s->state, read_cluster, &cluster);
	const int rc = store_dir_begin_anew(s->dir, cluster.id, e);
	return rc ? rc : store_dir_set_in_use(s->dir, e);
}

static int open_empty(struct stopped *s, const struct node_config *cfg,
		      struct err *e)
{
	if (stopped_open_dir(s, cfg, STOPPED_MAY_BE_NEW, e))
		return e->code;
	if (!store_dir_identity(s->dir)->is_blank &&
	    !refound_is_marked(cfg->data, REFOUND_RESTORE))
		return err_set(
			e, ERR_IDENTITY,
			"%s contains cluster data that may be newer than the backup; "
			"continue from it with --recover, or move it away",
			cfg->data);
	return stopped_open_stores(s, e);
}

int restore(const struct node_config *cfg, FILE *backup,
	    const struct refound_order *order, FILE *say, struct err *e)
{
	struct stopped s;
	struct unpacking u = {.stopped = &s, .say = say};
	int rc = open_empty(&s, cfg, e);

	if (rc == 0)
		rc = file_path(u.path, cfg->data, "incoming/image", e);
	if (rc == 0 && (rc = unpack_image(&u, backup, e)) != 0)
		unlink(u.path);
	if (rc == 0)
		rc = adopt_image(&u, e);
	stopped_close(&s);
	return rc ? rc : refound(cfg, order, say, e);
}
