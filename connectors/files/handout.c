#include "connectors/files/handout.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/advice.h"
#include "connectors/common/value/text.h"
#include "connectors/common/warehouse/warehouse.h"

/* A record: this line, four of a number each, and one for each name. */
#define RECORD_HEAD "synod files 1"
enum { NUMBER_DIGITS = 20, HEAD_BYTES = 128 };

struct handout_record {
	uint64_t number, epoch;
	struct handout_state state;
	struct bytes names;
};

struct name {
	char text[STORE_NAME_BYTES];
};

static struct name folder_name(const struct handout *j, const char *folder)
{
	struct name n;

	snprintf(n.text, sizeof n.text, "_synod/%s/%s", j->writer, folder);
	return n;
}

static struct name record_name(const struct handout *j, uint64_t number)
{
	struct name n;

	snprintf(n.text, sizeof n.text, "_synod/%s/records/%020" PRIu64,
		 j->writer, number);
	return n;
}

/* The draft of the record itself is the part 0. */
static struct name part_name(const struct handout *j, uint64_t number,
			     uint64_t epoch, size_t nth)
{
	struct name n;

	snprintf(n.text, sizeof n.text,
		 "_synod/%s/parts/%020" PRIu64 "-%" PRIu64 "-%zu.part",
		 j->writer, number, epoch, nth);
	return n;
}

/* The task opens it anew, and then learns who that was. */
static int was_overtaken(const struct handout *j, struct err *e)
{
	return err_set(
		e, ERR_BUSY,
		"another owner of the task has written to %.300s" ADVICE_RETRY,
		j->store->path);
}

/* -- records --------------------------------------------------------------- */
static bool next_line(struct bytes *rest, struct bytes *line)
{
	const uint8_t *end =
		rest->len ? memchr(rest->data, '\n', rest->len) : NULL;

	if (!end)
		return false;
	*line = (struct bytes){rest->data, (size_t)(end - rest->data)};
	*rest = (struct bytes){end + 1, rest->len - line->len - 1};
	return true;
}

/* Whoever may write a record must not have us write outside of the folder. */
static bool is_name(struct bytes name)
{
	return name.len && name.len < STORE_NAME_BYTES &&
	       !strchr("/.", name.data[0]) && !memchr(name.data, 0, name.len) &&
	       !memmem(name.data, name.len, "/.", 2);
}

static bool decode(struct bytes text, struct handout_record *r)
{
	uint64_t *const numbers[] = {&r->epoch, &r->state.index,
				     &r->state.n_manifests,
				     &r->state.n_changes};
	struct bytes line;

	if (!next_line(&text, &line) ||
	    bytes_compare(line, bytes_of_text(RECORD_HEAD)))
		return false;
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
		if (!next_line(&text, &line) || text_read_u64(line, numbers[i]))
			return false;
	r->names = text;
	while (next_line(&text, &line))
		if (!is_name(line))
			return false;
	return text.len == 0;
}

static void encode(const struct handout_record *r, struct value_buf *out)
{
	char head[HEAD_BYTES];

	snprintf(head, sizeof head,
		 RECORD_HEAD "\n%" PRIu64 "\n%" PRIu64 "\n%" PRIu64 "\n%" PRIu64
			     "\n",
		 r->epoch, r->state.index, r->state.n_manifests,
		 r->state.n_changes);
	value_buf_put(out, head, strlen(head));
	if (r->names.len)
		value_buf_put(out, r->names.data, r->names.len);
}

/* Removes what has a number below this one. *last: the highest that is there.
 */
static int sweep(struct handout *j, const char *folder, uint64_t below,
		 uint64_t *last, struct err *e)
{
	const struct name in = folder_name(j, folder);
	struct map *names = map_new();
	struct bytes name = bytes_of_text(""), nothing;
	int rc = j->store->calls->list(j->store, in.text, names, e);

	*last = 0;
	while (rc == 0 && map_seek(names, name, true, &name, &nothing)) {
		char whole[2 * STORE_NAME_BYTES];
		uint64_t number;

		if (name.len < NUMBER_DIGITS || name.len > HEAD_BYTES ||
		    text_read_u64((struct bytes){name.data, NUMBER_DIGITS},
				  &number))
			continue;
		*last = number;
		snprintf(whole, sizeof whole, "%s/%.*s", in.text, (int)name.len,
			 (const char *)name.data);
		if (number < below)
			rc = j->store->calls->remove(j->store, whole, e);
	}
	map_free(names);
	return rc;
}

static int publish(struct handout *j, const struct handout_record *r,
		   struct err *e)
{
	struct bytes rest = r->names, line;
	int rc = 0;

	for (size_t nth = 1; rc == 0 && next_line(&rest, &line); nth++) {
		const struct name from = part_name(j, r->number, r->epoch, nth);
		struct name to;

		snprintf(to.text, sizeof to.text, "%.*s", (int)line.len,
			 (const char *)line.data);
		rc = j->store->calls->move(j->store, from.text, to.text, e);
	}
	return rc;
}

static int claim(struct handout *j, const struct handout_record *r,
		 struct err *e)
{
	const struct name name = record_name(j, r->number);
	const struct name draft = part_name(j, r->number, r->epoch, 0);
	struct value_buf text = {0};

	encode(r, &text);
	const int rc = j->store->calls->claim(j->store, name.text, draft.text,
					      value_buf_view(&text), e);

	value_buf_free(&text);
	return rc;
}

/* All that the record before names has to be in its place. */
static int append(struct handout *j, const struct handout_record *r,
		  struct err *e)
{
	uint64_t last = 0;
	int rc = claim(j, r, e);

	if (rc == 0)
		rc = sweep(j, "records", r->number, &last, e);
	if (rc == ERR_EXISTS || (rc == 0 && last != r->number))
		return was_overtaken(j, e);
	if (rc)
		return rc;
	j->number = r->number;
	j->state = r->state;
	return publish(j, r, e);
}

/* -- taking over ----------------------------------------------------------- */
static int read_last(struct handout *j, struct value_buf *text,
		     struct handout_record *r, struct err *e)
{
	int rc = sweep(j, "records", 0, &r->number, e);

	if (rc || r->number == 0)
		return rc;
	const struct name name = record_name(j, r->number);

	rc = j->store->calls->get(j->store, name.text, text, e);
	if (rc)
		return rc == ERR_NOTFOUND ? was_overtaken(j, e) : rc;
	if (!decode(value_buf_view(text), r))
		return err_set(
			e, ERR_CORRUPT,
			"%.200s/%.100s was modified after Synod wrote it; "
			"restore it, or remove the sync and that file and apply the sync again",
			j->store->path, name.text);
	return 0;
}

/* A server that does not heed If-None-Match says nothing of it. */
static int try_fence(struct handout *j, const struct handout_record *r,
		     struct err *e)
{
	const int rc = claim(j, r, e);

	if (rc)
		return rc == ERR_EXISTS ? 0 : rc;
	return err_set(
		e, ERR_INVALID,
		"%.300s ignores If-None-Match and overwrites existing files, "
		"so changes could be duplicated; use a newer server",
		j->store->path);
}

static int take_over(struct handout *j, const struct handout_record *last,
		     uint64_t known_index, struct err *e)
{
	const struct handout_record ours = {last->number + 1, j->epoch,
					    last->state, bytes_of_text("")};
	uint64_t ignored;
	int rc;

	if (last->epoch > j->epoch)
		return err_set(
			e, ERR_FENCED,
			"a newer owner of the task is writing to %.300s" ADVICE_FENCED,
			j->store->path);
	if (last->state.index < known_index)
		return warehouse_is_elsewhere(j->store->path, e);
	if ((rc = publish(j, last, e)) || (rc = append(j, &ours, e)) ||
	    (j->store->aws && (rc = try_fence(j, &ours, e))))
		return rc;
	return sweep(j, "parts", ours.number + 1, &ignored, e);
}

int handout_open(struct handout *j, struct store *store,
		 const struct apply_setup *setup, struct err *e)
{
	struct value_buf text = {0};
	struct handout_record last = {0};

	*j = (struct handout){.store = store, .epoch = setup->epoch};
	snprintf(j->writer, sizeof j->writer, "%.8s-%" PRIu32,
		 setup->target.cluster, setup->task_id);
	int rc = read_last(j, &text, &last, e);

	if (rc == 0)
		rc = take_over(j, &last, setup->known_index, e);
	value_buf_free(&text);
	return rc;
}

void handout_close(struct handout *j)
{
	/* A bucket may be silent; its parts go when it is opened again. */
	if (j->store && !j->store->aws)
		handout_abort(j);
	value_buf_free(&j->names);
	*j = (struct handout){0};
}

/* -- transactions ---------------------------------------------------------- */
int handout_add(struct handout *j, const char *name, struct bytes data,
		struct err *e)
{
	const struct name part =
		part_name(j, j->number + 1, j->epoch, ++j->n_parts);

	value_buf_put(&j->names, name, strlen(name));
	value_buf_put(&j->names, "\n", 1);
	if (j->names.len > STORE_GET_BYTES_MAX - HEAD_BYTES)
		return err_set(
			e, ERR_LIMIT,
			"a single transaction would produce more than %zu files; "
			"use a coarser `partition`, or split the sync",
			j->n_parts);
	return j->store->calls->put(j->store, part.text, data, e);
}

void handout_abort(struct handout *j)
{
	for (struct err e = {0}; j->n_parts; j->n_parts--) {
		const struct name part =
			part_name(j, j->number + 1, j->epoch, j->n_parts);

		if (j->store->calls->remove(j->store, part.text, &e))
			break;
	}
	j->n_parts = j->names.len = 0;
}

int handout_commit(struct handout *j, const struct handout_state *state,
		   struct err *e)
{
	const struct handout_record r = {j->number + 1, j->epoch, *state,
					 value_buf_view(&j->names)};
	const struct name ours = record_name(j, j->number);
	struct value_buf text = {0};
	/* Whoever has deleted it may have deleted the parts, too. */
	int rc = j->store->calls->get(j->store, ours.text, &text, e);

	value_buf_free(&text);
	if (rc)
		return rc == ERR_NOTFOUND ? was_overtaken(j, e) : rc;
	/* They may be committed from here on, and are not ours to remove. */
	j->n_parts = 0;
	rc = append(j, &r, e);
	j->names.len = 0;
	return rc;
}
