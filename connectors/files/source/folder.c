/* The folder of a table: which of its files wait, and whether one is whole. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/advice.h"
#include "connectors/common/value/text.h"
#include "connectors/files/source/inner.h"
#include "connectors/files/target_plan.h"

enum { SLOTS = 2 * DROP_KNOWN_MAX, INDEX_DIGITS = 20, PARTITION_DEPTH = 2 };

/* One listing of a folder. */
struct folder_listing {
	struct drop_folder *folder;
	struct drop_place *place;
	uint16_t slots[SLOTS]; /* by key, the number of a record plus 1 */
	/* Records whose file has its mtime, and another birth time. */
	size_t n_copied;
};

/* The # before a sheet or a pattern of members; NULL: there is none. */
static const char *find_selector(const char *table)
{
	static const char *const marks[] = {".xlsx#", ".xlsm#", ".zip#"};

	for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++) {
		const char *at = strcasestr(table, marks[i]);

		if (at)
			return strchr(at, '#');
	}
	return NULL;
}

int drop_folder_init(struct drop_folder *f, const char *root, const char *name,
		     struct err *e)
{
	const char *mark = find_selector(name);
	char table[PATH_MAX];

	snprintf(table, sizeof table, "%.*s",
		 (int)(mark ? (size_t)(mark - name) : strlen(name)), name);
	f->selector = mark && mark[1] ? mark + 1 : NULL;
	const char *slash = strrchr(table, '/');
	const char *last = slash ? slash + 1 : table;
	bool is_pattern =
		strpbrk(last, "*?[") || strchr(last + (*last != 0), '.');
	size_t len = is_pattern ? (size_t)(last - table) : strlen(table);
	struct bytes level;

	for (size_t i = 0; topic_level(table, '/', i, &level); i++)
		if (table[0] == '/' ||
		    bytes_compare(level, bytes_of_text("..")) == 0)
			return err_set(
				e, ERR_INVALID,
				"table path '%.200s' is outside the connection's directory; "
				"use a relative path without ..",
				table);
	if (strcspn(table, "*?[") < len)
		return err_set(
			e, ERR_INVALID,
			"table path '%.200s': a pattern can match only files, "
			"not directories; use one table per directory",
			table);
	memcpy(f->pattern, is_pattern ? last : "*",
	       is_pattern ? strlen(last) + 1 : sizeof "*");
	int n = snprintf(f->path, sizeof f->path, "%s/%.*s", root, (int)len,
			 table);
	return n < (int)sizeof f->path
		       ? 0
		       : err_set(e, ERR_INVALID,
				 "the path has %d bytes, and the limit is %zu; "
				 "use a shorter `path` or table name",
				 n, sizeof f->path - 1);
}

bool drop_name_is_ignored(const char *name)
{
	static const char *const others[] = {
		".*",        "~*",         "*~",           "*.part",
		"*.partial", "*.filepart", "*.crdownload", "*.tmp",
		"_SUCCESS",  "Thumbs.db",  "desktop.ini"};

	for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
		if (fnmatch(others[i], name, FNM_CASEFOLD) == 0)
			return true;
	return false;
}

static bool is_meant(const struct drop_folder *f, const char *name)
{
	return !drop_name_is_ignored(name) &&
	       fnmatch(f->pattern, name, FNM_CASEFOLD) == 0;
}

static int64_t ns_of(struct statx_timestamp t)
{
	const int64_t max = INT64_MAX / 1000000000 - 1;

	if (t.tv_sec < 0)
		return 0;
	return (t.tv_sec < max ? t.tv_sec : max) * 1000000000 + t.tv_nsec;
}

/* The files target names a file FIRST-LAST-CLUSTER-TASK-PART.FORMAT. */
static uint64_t index_of(const char *name)
{
	static const char digits[] = "0123456789";
	uint64_t index = 0;

	if (strspn(name, digits) == INDEX_DIGITS && name[INDEX_DIGITS] == '-' &&
	    strspn(name + INDEX_DIGITS + 1, digits) == INDEX_DIGITS &&
	    fnmatch("*-*-*-*-*.*", name, 0) == 0)
		(void)text_read_u64(
			(struct bytes){(const uint8_t *)name, INDEX_DIGITS},
			&index);
	return index;
}

static void describe(const struct drop_folder *f, const struct statx *s,
		     struct drop_entry *a)
{
	a->changed_ns = ns_of(s->stx_ctime);
	if (f->version == DROP_V1)
		return;
	a->written_ns = ns_of(s->stx_mtime) ? ns_of(s->stx_mtime) : 1;
	a->created_ns = s->stx_mask & STATX_BTIME ? ns_of(s->stx_btime) : 0;
	a->size = s->stx_size;
	a->index = index_of(drop_entry_base(a->name));
}

static uint16_t *slot_of(struct folder_listing *l, uint64_t key)
{
	size_t at = key % SLOTS;

	while (l->slots[at] && l->place->known[l->slots[at] - 1].key != key)
		at = (at + 1) % SLOTS;
	return &l->slots[at];
}

/* A file that was told in part is finished first. */
static bool is_before(const struct folder_listing *l,
		      const struct drop_entry *a, const struct drop_entry *b)
{
	const char *begun = l->place->begun.entry.name;

	if (strcmp(a->name, begun) == 0 || strcmp(b->name, begun) == 0)
		return strcmp(b->name, begun) != 0;
	const int age = l->folder->is_newest_first
				? drop_age_compare(drop_export_age(a),
						   drop_export_age(b))
				: 0;

	return age ? age > 0 : drop_entry_compare(a, b) < 0;
}

static void add_waiting(struct folder_listing *l, const struct drop_entry *a)
{
	struct drop_folder *f = l->folder;
	size_t at = f->n_waiting;

	while (at > 0 && is_before(l, a, &f->waiting[at - 1]))
		at--;
	if (at == DROP_WAITING_MAX)
		return;
	f->n_waiting += f->n_waiting < DROP_WAITING_MAX;
	memmove(&f->waiting[at + 1], &f->waiting[at],
		(f->n_waiting - at - 1) * sizeof *a);
	f->waiting[at] = *a;
}

/* False: it must be opened. So must a file that has a record of version 1, to
 * get a digest that survives a touch. */
static bool see_known(struct folder_listing *l, struct drop_known *k,
		      const struct drop_entry *a)
{
	memcpy(k->entry.name, a->name, sizeof a->name);
	k->is_present = k->entry.changed_ns == a->changed_ns;
	k->has_its_name = a->created_ns && k->entry.created_ns == a->created_ns;
	l->n_copied += k->entry.written_ns == a->written_ns &&
		       k->entry.created_ns != a->created_ns;
	if (k->refused_under)
		return k->is_present &&
		       k->refused_under == l->folder->options_digest;
	return k->is_present && (k->entry.written_ns || !a->written_ns);
}

static void see_file(struct folder_listing *l, const struct drop_entry *a)
{
	struct drop_folder *f = l->folder;
	struct drop_place *p = l->place;
	size_t slot = *slot_of(l, drop_entry_key(a->name));
	bool is_begun = strcmp(a->name, p->begun.entry.name) == 0;

	f->has_begun |= is_begun;
	if (slot && see_known(l, &p->known[slot - 1], a))
		return;
	if (!slot && !is_begun && drop_place_is_below(p, a)) {
		drop_below_add(&f->below, a);
		return;
	}
	if (!slot && a->created_ns < f->unread_created_ns)
		f->unread_created_ns = a->created_ns;
	f->n_unread++;
	add_waiting(l, a);
}

static bool is_partition(const struct drop_folder *f, const char *name,
			 int depth)
{
	return f->version != DROP_V1 && depth < PARTITION_DEPTH &&
	       fnmatch(depth ? LAKE_HOUR "=*" : LAKE_DATE "=*", name, 0) == 0;
}

/* Returns an errno. below: "", or a partition folder with a slash at its end.
 * NOLINTNEXTLINE(misc-no-recursion): PARTITION_DEPTH limits it. */
static int list_folder(struct folder_listing *l, const char *below, int depth)
{
	char path[PATH_MAX + NAME_MAX + 2];

	snprintf(path, sizeof path, "%s/%s", l->folder->path, below);
	DIR *dir = opendir(path);
	int code = 0;

	if (!dir)
		return depth && (errno == ENOENT || errno == ENOTDIR) ? 0
								      : errno;
	while (!code) {
		struct drop_entry a = {0};
		struct statx s;

		errno = 0;
		const struct dirent *d = readdir(dir);
		code = errno;
		if (!d)
			break;
		bool is_folder = is_partition(l->folder, d->d_name, depth);

		if (!is_folder && !is_meant(l->folder, d->d_name))
			continue;
		if (snprintf(a.name, sizeof a.name, "%s%s%s", below, d->d_name,
			     is_folder ? "/" : "") >= (int)sizeof a.name) {
			code = ENAMETOOLONG;
		} else if (is_folder) {
			code = list_folder(l, a.name, depth + 1);
		} else if (statx(dirfd(dir), d->d_name, 0,
				 STATX_BASIC_STATS | STATX_BTIME, &s)) {
			code = errno == ENOENT || errno == ELOOP ? 0 : errno;
		} else if (S_ISREG(s.stx_mode)) {
			describe(l->folder, &s, &a);
			see_file(l, &a);
		}
	}
	closedir(dir);
	return code;
}

static int list_all(struct folder_listing *l)
{
	struct drop_folder *f = l->folder;

	f->n_waiting = f->next = f->n_unread = 0;
	f->below = (struct drop_below){0};
	f->unread_created_ns = INT64_MAX;
	f->has_begun = false;
	for (size_t i = 0; i < l->place->n_known; i++) {
		l->place->known[i].is_present = false;
		l->place->known[i].has_its_name = false;
		*slot_of(l, l->place->known[i].key) = (uint16_t)(i + 1);
	}
	return list_folder(l, "", 0);
}

/* After a restore or a move to another disk all files are born anew, and only
 * the mtime tells which ones are older than the records. */
static bool raise_written_floor(struct drop_place *p)
{
	int64_t oldest_ns = INT64_MAX;

	for (size_t i = 0; i < p->n_known; i++)
		if (p->known[i].entry.written_ns < oldest_ns)
			oldest_ns = p->known[i].entry.written_ns;
	if (!p->below.n || oldest_ns <= p->written_floor_ns)
		return false;
	p->written_floor_ns = oldest_ns;
	return true;
}

/* A name with a dot is taken for a file's until a folder of that name is there.
 * The files target makes such folders, as public.orders, with the first row. */
void drop_folder_enter(struct drop_folder *f)
{
	char path[sizeof f->path];
	struct stat s;

	if (f->version == DROP_V1 || strpbrk(f->pattern, "*?[") ||
	    snprintf(path, sizeof path, "%s%s", f->path, f->pattern) >=
		    (int)sizeof path ||
	    stat(path, &s) || !S_ISDIR(s.st_mode))
		return;
	memcpy(f->path, path, sizeof path);
	memcpy(f->pattern, "*", sizeof "*");
}

int drop_folder_look(struct drop_folder *f, struct drop_place *p,
		     int64_t until_ns, struct err *e)
{
	struct folder_listing l = {.folder = f, .place = p};
	bool is_held[2] = {0}; /* in each of the two orders */
	size_t n = 0;

	drop_folder_enter(f);
	int code = list_all(&l);

	if (!code && l.n_copied > p->n_known / 2 && raise_written_floor(p))
		code = list_all(&l);
	for (size_t i = 0; !code && i < f->n_waiting; i++) {
		const struct drop_entry *a = &f->waiting[i];

		is_held[a->index != 0] |= a->changed_ns > until_ns;
		if (!is_held[a->index != 0])
			memmove(&f->waiting[n++], a, sizeof *a);
	}
	f->n_waiting = n;
	if (!code)
		return 0;
	return err_set(
		e, code == EACCES ? ERR_PERMISSION : ERR_IO,
		"could not read directory %.300s: %s; "
		"check that it exists and that synodd's user can read it",
		f->path, strerror(code));
}

/* Linux gives no lease on a file that is open for writing. It gives one only to
 * the file's owner, and a share refuses it for other reasons, too: there the
 * time without a change is all that says so. Who opens the file in this moment
 * makes a signal, which has to be one that is ignored. */
static bool is_being_written(int fd)
{
	struct statfs fs;

	if (fstatfs(fd, &fs) || fs.f_type == NFS_SUPER_MAGIC ||
	    fs.f_type == CIFS_SUPER_MAGIC || fs.f_type == SMB2_SUPER_MAGIC ||
	    fcntl(fd, F_SETSIG, SIGURG))
		return false;
	if (fcntl(fd, F_SETLEASE, F_RDLCK))
		return errno == EAGAIN;
	(void)fcntl(fd, F_SETLEASE, F_UNLCK);
	return false;
}

int drop_folder_open(const struct drop_folder *f, const char *name,
		     struct stat *out, struct err *e)
{
	char path[PATH_MAX + NAME_MAX + 2];

	snprintf(path, sizeof path, "%s/%s", f->path, name);
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	if (fd < 0 && errno == EACCES)
		return err_set(
			e, ERR_DATA,
			"the user that runs synodd lacks permission to read the file; "
			"grant it with chmod or chown");
	if (fd < 0)
		return err_set(e,
			       errno == ENOENT || errno == EAGAIN ? ERR_CHANGED
								  : ERR_IO,
			       "%s", strerror(errno));
	if (fstat(fd, out) == 0 && !is_being_written(fd))
		return fd;
	close(fd);
	return err_set(e, ERR_CHANGED,
		       "the file is still being written" ADVICE_RETRY);
}
