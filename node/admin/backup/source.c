#include "node/admin/backup/source.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/core/control/command.h"
#include "cluster/core/expiry/removal.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/store/file.h"
#include "node/ground/ground.h"

static void read_facts(const struct kv *kv, void *ctx)
{
	struct backup_source *s = ctx;
	struct control_cluster cluster = {0};

	control_cluster(kv, &cluster);
	for (size_t i = 0; i < CONTROL_ID_BYTES; i++)
		snprintf(s->cluster_id + 2 * i, 3, "%02x", cluster.id[i]);
	s->about.level = control_level(kv);
}

static void read_is_deleting(const struct kv *kv, void *ctx)
{
	*(bool *)ctx = removal_is_unfinished(kv) || erasure_is_sweeping(kv);
}

/* A backup must not preserve what the state is deleting on request. */
static int await_deletions(struct ground *ground, struct err *e)
{
	enum { PAUSE_MS = 20, PAUSES = 1500 };
	bool is_deleting = false;

	for (int i = 0; i < PAUSES && !worker_is_closing(&ground->imager);
	     i++) {
		state_read(ground->state, read_is_deleting, &is_deleting);
		if (!is_deleting)
			return 0;
		poll(NULL, 0, PAUSE_MS);
	}
	return err_set(
		e, ERR_BUSY,
		"the cluster is still deleting data that a backup must not contain; "
		"try again later");
}

/* The folder is emptied at each start, so a crash leaves nothing. */
static int make_image(struct backup_source *s, struct err *e)
{
	struct state_point point = {0};
	char path[FILE_PATH_MAX];
	struct stat st;

	if (file_path(path, s->ground->config.data, "images/backup", e) ||
	    state_image_write(s->ground->state, path, &point, e))
		return e->code;
	blob_unref(point.conf);
	s->image = fopen(path, "rbe");
	const bool is_open = s->image && fstat(fileno(s->image), &st) == 0;
	const int rc = is_open ? 0 : file_error(e, "open", path);
	unlink(path);
	s->about.index = point.index;
	s->about.term = point.term;
	s->about.state_bytes = is_open ? (uint64_t)st.st_size : 0;
	return rc;
}

int backup_source_open(struct backup_source *s, struct ground *ground,
		       const char *caveat, struct err *e)
{
	Synod__Admin__Backup *about = &s->about;

	*s = (struct backup_source){.ground = ground};
	synod__admin__backup__init(about);
	about->cluster = command_text(ground->config.cluster);
	about->cluster_id = s->cluster_id;
	about->node = command_text(ground->config.name);
	about->version = command_text(SYNOD_VERSION);
	about->caveat = command_text(caveat);
	about->time_us = clock_wall_us(&ground->clock);
	about->key_id = ground->keyring ? keyring_first(ground->keyring) : 0;
	if (await_deletions(ground, e))
		return e->code;
	state_read(ground->state, read_facts, s);
	return make_image(s, e);
}

void backup_source_close(struct backup_source *s)
{
	if (s->image)
		fclose(s->image);
	s->image = NULL;
}

struct blob *backup_source_next(struct backup_source *s, struct err *e)
{
	if (!s->is_begun) {
		s->is_begun = true;
		return archive_begin(&s->writer, &s->about, s->ground->keyring);
	}
	s->is_ended = s->state_bytes == s->about.state_bytes;
	if (s->is_ended)
		return archive_pack(&s->writer, ARCHIVE_END, (struct bytes){0});
	uint8_t *buf = mem_alloc(ARCHIVE_PIECE_BYTES);
	const size_t len = fread(buf, 1, ARCHIVE_PIECE_BYTES, s->image);
	struct blob *piece = NULL;

	s->state_bytes += len;
	if (len)
		piece = archive_pack(&s->writer, ARCHIVE_STATE,
				     (struct bytes){buf, len});
	else
		file_error(e, "read", "the state snapshot");
	free(buf);
	return piece;
}
