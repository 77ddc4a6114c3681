#include "node/loop/port_snapshot.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "base/rng.h"
#include "node/loop/purger.h"
#include "node/node.h"

static void image_path(const struct node *n, uint64_t id, char *out,
		       size_t size)
{
	int len = snprintf(out, size, "%s/%016llx.image", n->images.made_dir,
			   (unsigned long long)id);

	CHECK(len > 0 && (size_t)len < size); /* images_open left room */
}

static int make_folder(const char *path, struct err *e)
{
	if (mkdir(path, 0700) == 0 || errno == EEXIST)
		return 0;
	bool is_full = errno == ENOSPC || errno == EDQUOT;
	int code = errno == EACCES ? ERR_PERMISSION : ERR_IO;
	return err_set(e, is_full ? ERR_FULL : code,
		       "could not create %s: %s; "
		       "check the data directory's permissions and free space",
		       path, strerror(errno));
}

static void empty_folder(const char *path)
{
	char file[IMAGES_PATH_MAX + 300];
	DIR *d = opendir(path);
	struct dirent *entry;

	if (!d)
		return;
	while ((entry = readdir(d)) != NULL) {
		if (entry->d_name[0] == '.')
			continue;
		snprintf(file, sizeof(file), "%s/%s", path, entry->d_name);
		unlink(file);
	}
	closedir(d);
}

int images_open(struct node *n, struct err *e)
{
	struct images *im = &n->images;
	const char *dir = n->ground.config.data;
	char incoming[IMAGES_PATH_MAX];

	if (strlen(dir) + 32 > IMAGES_PATH_MAX)
		return err_set(
			e, ERR_LIMIT,
			"data: path is too long (%zu bytes, the limit is %d); "
			"shorten it in the node file",
			strlen(dir), IMAGES_PATH_MAX - 32);
	snprintf(im->made_dir, sizeof(im->made_dir), "%s/images", dir);
	snprintf(incoming, sizeof(incoming), "%s/incoming", dir);
	snprintf(im->incoming_path, sizeof(im->incoming_path),
		 "%s/incoming/image", dir);
	if (make_folder(im->made_dir, e) || make_folder(incoming, e))
		return e->code;
	empty_folder(im->made_dir);
	empty_folder(incoming);
	return 0;
}

/* One struct for every step: which fields count, its functions say. */
struct image_job {
	struct job job;
	struct node *node;
	uint64_t id, offset, peer;
	int64_t from_us;
	char path[IMAGES_PATH_MAX], old_path[IMAGES_PATH_MAX];
	struct blob *data;
	struct replica_image image;
	struct key_ids keys;
	bool is_good;
	struct err e;
};

static void job_drop(struct job *job)
{
	struct image_job *j = (struct image_job *)job;

	blob_unref(j->data);
	blob_unref(j->image.conf);
	free(j);
}

static struct image_job *job_new(struct node *n, void (*run)(struct job *),
				 void (*done)(struct job *))
{
	struct image_job *j = mem_zero(1, sizeof(*j));

	j->job = (struct job){.run = run, .done = done, .drop = job_drop};
	j->node = n;
	return j;
}

/* -- make ------------------------------------------------------------------ */
static void make_run(struct job *job)
{
	struct image_job *j = (struct image_job *)job;
	struct state_point point = {0};

	if (j->old_path[0])
		unlink(j->old_path); /* a newer one takes its place */
	if (state_image_write(j->node->ground.state, j->path, &point, &j->e) ||
	    state_image_keys(j->path, &j->keys, &j->e) ||
	    state_image_digest(j->path, &j->image.size, &j->image.digest,
			       &j->e)) {
		blob_unref(point.conf);
		unlink(j->path);
		return;
	}
	j->image.id = j->id;
	j->image.index = point.index;
	j->image.term = point.term;
	j->image.conf_index = point.conf_index;
	j->image.conf = point.conf;
	j->is_good = point.index > 0 && point.conf != NULL;
}

static void make_done(struct job *job)
{
	struct image_job *j = (struct image_job *)job;
	struct node *n = j->node;

	n->images.is_making = false;
	if (j->is_good) {
		n->images.made_id = j->id;
		n->images.made_index = j->image.index;
		n->images.keys = j->keys;
		n->images.used_us = ground_now_us(&n->ground);
		log_event(LOG_INFO, "image_made", "index=%llu bytes=%llu",
			  (unsigned long long)j->image.index,
			  (unsigned long long)j->image.size);
		metric_set(n->ground.stats.image_bytes, (int64_t)j->image.size);
		histogram_add(n->ground.stats.image_us,
			      (uint64_t)(n->images.used_us - j->from_us));
		replica_image_made(n->ground.replica, &j->image);
		j->image.conf = NULL; /* taken */
	} else {
		n->images.made_id = 0;
		if (j->e.code)
			log_event(
				LOG_WARN, "image_failed",
				"why=%s next=\"a peer cannot catch up without this state snapshot; "
				"Synod retries, so fix the cause if this recurs\"",
				LOG_Q(j->e.text));
		replica_image_made(n->ground.replica, NULL);
	}
	job_drop(job);
}

bool images_suit(void *ctx, uint64_t peer)
{
	const struct node *n = ctx;

	return sealing_may_send_image(n->sealing, peer);
}

void images_make(void *ctx)
{
	struct node *n = ctx;
	struct images *im = &n->images;
	struct image_job *j = job_new(n, make_run, make_done);

	if (im->made_id)
		image_path(n, im->made_id, j->old_path, sizeof(j->old_path));
	j->from_us = ground_now_us(&n->ground);
	rng_entropy(&j->id, sizeof(j->id));
	j->id |= 1; /* never 0 */
	image_path(n, j->id, j->path, sizeof(j->path));
	im->made_id = 0;
	im->is_making = true;
	worker_give(&n->ground.imager, &j->job);
}

/* -- read ------------------------------------------------------------------ */
static void read_run(struct job *job)
{
	struct image_job *j = (struct image_job *)job;
	int fd = open(j->path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	j->data = blob_new(LIMIT_CHUNK_BYTES);
	ssize_t got =
		pread(fd, j->data->data, LIMIT_CHUNK_BYTES, (off_t)j->offset);
	close(fd);
	if (got > 0) {
		j->data->len = (size_t)got;
		return;
	}
	blob_unref(j->data);
	j->data = NULL;
}

static void read_done(struct job *job)
{
	struct image_job *j = (struct image_job *)job;

	replica_image_read(j->node->ground.replica, j->id, j->offset, j->peer,
			   j->data);
	j->data = NULL; /* taken */
	job_drop(job);
}

void images_read(void *ctx, uint64_t image_id, uint64_t offset, uint64_t peer)
{
	struct node *n = ctx;
	struct image_job *j = job_new(n, read_run, read_done);

	j->id = image_id;
	j->offset = offset;
	j->peer = peer;
	if (image_id == n->images.made_id)
		n->images.used_us = ground_now_us(&n->ground);
	image_path(n, image_id, j->path, sizeof(j->path));
	worker_give(&n->ground.imager, &j->job);
}

/* -- write ----------------------------------------------------------------- */
/* Gigabytes that wait for one sync would hold up every other on that disk. The
 * first chunk is synced too: a disk that fails says so at once. */
static bool is_sync_due(const struct image_job *j)
{
	return j->offset % LIMIT_IMAGE_UNSYNCED_BYTES < j->data->len;
}

static void write_run(struct job *job)
{
	struct image_job *j = (struct image_job *)job;
	int flags = O_WRONLY | O_CREAT | O_CLOEXEC | (j->offset ? 0 : O_TRUNC);
	int fd = open(j->path, flags, 0600);
	size_t at = 0;

	while (fd >= 0 && at < j->data->len) {
		ssize_t put = pwrite(fd, j->data->data + at, j->data->len - at,
				     (off_t)(j->offset + at));
		if (put <= 0 && errno != EINTR)
			break;
		if (put > 0)
			at += (size_t)put;
	}
	if (fd < 0 || at < j->data->len || (is_sync_due(j) && fdatasync(fd)))
		err_set(&j->e, ERR_IO,
			"could not write %s: %s; check the disk of the data directory",
			j->path, strerror(errno));
	if (fd >= 0)
		close(fd);
}

static void write_done(struct job *job)
{
	struct image_job *j = (struct image_job *)job;
	struct node *n = j->node;

	if (j->e.code)
		ground_fail(&n->ground, &j->e);
	else
		replica_image_written(n->ground.replica, j->offset);
	job_drop(job);
}

void images_write(void *ctx, uint64_t offset, struct blob *data)
{
	struct node *n = ctx;
	struct image_job *j = job_new(n, write_run, write_done);

	j->offset = offset;
	j->data = data;
	n->images.received_us = ground_now_us(&n->ground);
	snprintf(j->path, sizeof(j->path), "%s", n->images.incoming_path);
	worker_give(&n->ground.imager, &j->job);
}

/* -- install --------------------------------------------------------------- */
/* All that takes as long as the image is large, before anything is replaced and
 * while the loop turns: the watchdog would end a loop that waited for it. */
static void check_run(struct job *job)
{
	struct image_job *j = (struct image_job *)job;
	uint64_t size, digest;

	j->is_good = !state_image_digest(j->path, &size, &digest, &j->e) &&
		     size == j->image.size && digest == j->image.digest;
	if (j->is_good &&
	    !state_image_check(j->path, j->image.index, j->image.term, &j->e) &&
	    !state_image_fit(j->node->ground.state, j->path, &j->e))
		state_image_keys(j->path, &j->keys, &j->e);
}

/* Nothing else may touch the stores: their threads are idle (ports.h), the
 * helpers are made to wait. The loop blocks for a few renames and syncs: this
 * node is of no use to anybody before they are done. */
static int install_image(struct node *n, const struct image_job *j,
			 struct err *e)
{
	/* The ring may have been replaced since the image was made to fit. */
	if (keyring_check(n->ground.keyring, &j->keys, "the state snapshot", e))
		return e->code;
	worker_pause(&n->ground.reader);
	worker_pause(&n->ground.imager);
	runner_pause(&n->run);
	int rc = state_image_adopt(n->ground.state, j->path, j->image.index,
				   j->image.term, e);
	if (!rc)
		machine_replaced(&n->ground.machine, n->ground.state);
	runner_resume(&n->run);
	worker_resume(&n->ground.imager);
	worker_resume(&n->ground.reader);
	return rc;
}

static void finish_install(struct node *n, struct image_job *j)
{
	bool has_failed =
		j->is_good && (j->e.code || install_image(n, j, &j->e));

	n->images.is_installing = false;
	if (j->is_good && !j->e.code)
		n->images.received_us = 0;
	/* A key is missing: no start would bring it, and a reload may. */
	if (j->e.code == ERR_IDENTITY)
		has_failed = j->is_good = false;
	sealing_note_image(n->sealing,
			   j->e.code == ERR_IDENTITY ? &j->e : NULL);
	if (has_failed) {
		/* Half an install is finished at the next start. */
		ground_fail(&n->ground, &j->e);
	} else {
		if (j->is_good) {
			n->state_wanted = n->ground.state_done = j->image.index;
			peers_read_state(n);
		}
		replica_installed(n->ground.replica, j->is_good);
		peers_refresh(n);
	}
	job_drop(&j->job);
}

/* Not while the state still works on what was committed before: the image would
 * be replaced by it. Raft stands still until the install has ended, so nothing
 * new is committed meanwhile. */
void images_try_install(struct node *n)
{
	struct image_job *j = n->images.checked;

	if (!j || n->ground.state_done < n->state_wanted ||
	    !purger_yield(n->purger))
		return;
	n->images.checked = NULL;
	finish_install(n, j);
}

static void check_done(struct job *job)
{
	struct image_job *j = (struct image_job *)job;

	CHECK(!j->node->images.checked);
	j->node->images.checked = j;
	images_try_install(j->node);
}

void images_close(struct images *im)
{
	if (im->checked)
		job_drop(&im->checked->job);
	im->checked = NULL;
}

void images_install(void *ctx, const struct replica_image *image)
{
	struct node *n = ctx;
	struct image_job *j = job_new(n, check_run, check_done);

	n->images.is_installing = true;
	j->image = *image;
	j->image.conf = NULL; /* it stands in the state that comes */
	snprintf(j->path, sizeof(j->path), "%s", n->images.incoming_path);
	worker_give(&n->ground.imager, &j->job);
}

/* -- keep ------------------------------------------------------------------ */
static void remove_run(struct job *job)
{
	unlink(((struct image_job *)job)->path);
}

/* Others are told that they may drop a key when no state needs it. */
static bool has_old_key(const struct node *n)
{
	struct key_ids keys = state_keys(n->ground.state);

	for (size_t i = 0; i < n->images.keys.n; i++)
		if (!key_ids_has(&keys, n->images.keys.id[i]))
			return true;
	return false;
}

static void remove_made(struct node *n)
{
	struct images *im = &n->images;
	struct image_job *j = job_new(n, remove_run, job_drop);
	image_path(n, im->made_id, j->path, sizeof(j->path));
	im->made_id = 0;
	worker_give(&n->ground.imager, &j->job);
	/* An empty image: the replica asks for a new one when it needs it. */
	struct replica_image none = {0};
	replica_image_made(n->ground.replica, &none);
}

void images_turn(struct node *n)
{
	const struct images *im = &n->images;

	if (im->made_id && !im->is_making &&
	    (ground_now_us(&n->ground) - im->used_us >=
		     (int64_t)IMAGES_RETAIN_S * 1000000 ||
	     has_old_key(n)))
		remove_made(n);
}

/* A peer could not continue from an older snapshot anyway, if the log after it
 * is purged. An incoming one is left alone until the replica has given up. */
bool images_discard(struct node *n, uint64_t index)
{
	const struct images *im = &n->images;

	if (im->is_making || im->is_installing ||
	    (im->received_us &&
	     ground_now_us(&n->ground) - im->received_us <
		     (int64_t)2 * LIMIT_IMAGE_GIVE_UP_MS * 1000))
		return false;
	if (im->made_id && im->made_index < index)
		remove_made(n);
	struct image_job *j = job_new(n, remove_run, job_drop);
	snprintf(j->path, sizeof(j->path), "%s", im->incoming_path);
	worker_give(&n->ground.imager, &j->job);
	return true;
}
