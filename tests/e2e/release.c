#include "tests/e2e/release.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/level.h"
#include "tests/e2e/acts.h"

enum { FILLER_BYTES = 64 << 10 };

void release_find(struct release *r)
{
	const char *dir = getenv("SYNOD_RELEASED");

	if (!dir)
		fail_msg("run it by released.sh, which says where they are");
	(void)snprintf(r->dir, sizeof r->dir, "%s", dir);
	(void)snprintf(r->synodd, sizeof r->synodd, "%s/build/demo/node/synodd",
		       dir);
	(void)snprintf(r->synodctl, sizeof r->synodctl,
		       "%s/build/demo/node/ctl/synodctl", dir);
}

bool release_has_current_level(const struct release *r)
{
	char path[sizeof r->dir + 32], current[32];

	(void)snprintf(path, sizeof path, "%s/proto/level.h", r->dir);
	(void)snprintf(current, sizeof current, "LEVEL_NOW = %d ",
		       (int)LEVEL_NOW);
	char *header = acts_read_file(path);
	const bool has = strstr(header, current) != NULL;

	free(header);
	return has;
}

void release_end(struct stage *s, unsigned i, enum release_end end)
{
	static unsigned n_lost;
	struct fleet *f = s->fleet;
	char lost[FLEET_PATH_MAX + 32];
	struct err e = {0};
	int status = 0;

	if (end == RELEASE_STOPPED) {
		if (work_drain(f, i, true, &e))
			stage_fail(s, "%s", e.text);
		fleet_term(f, i);
		if (fleet_wait_end(f, i, STAGE_WAIT_MS, &status) || status)
			stage_fail(s, "n%u ends with %x", i + 1,
				   (unsigned)status);
	} else {
		fleet_kill(f, i);
	}
	if (end != RELEASE_LOST)
		return;
	(void)snprintf(lost, sizeof lost, "%s.lost.%u", fleet_data(f, i),
		       n_lost++);
	assert_int_equal(rename(fleet_data(f, i), lost), 0);
}

static bool is_whole(struct fleet *f, unsigned i)
{
	Synod__Admin__Response *answer;
	struct err e = {0};

	if (fleet_status(f, i, &answer, &e))
		return false;
	const Synod__Admin__NodeStatus *self = answer->status->self;
	bool is = self->log_missing == 0 &&
		  (strcmp(self->state, "follower") == 0 ||
		   strcmp(self->state, "leader") == 0);
	answer_free(answer);
	return is;
}

void release_start(struct stage *s, unsigned i, const char *synodd)
{
	struct err e = {0};

	fleet_set_program(s->fleet, i, synodd ? synodd : SYNODD_PATH);
	stage_start(s, i);
	stage_wait_ready(s);
	if (work_drain(s->fleet, i, false, &e))
		stage_fail(s, "%s", e.text);
	for (int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	     !is_whole(s->fleet, i);)
		stage_nap_until(s, until, "n%u does not get whole", i + 1);
}

void release_replace(struct stage *s, unsigned i, const char *synodd,
		     enum release_end end)
{
	release_end(s, i, end);
	release_start(s, i, synodd);
}

void release_lead(struct stage *s, unsigned i)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct err e = {0};

	for (unsigned now; (now = stage_leader(s)) != i;) {
		struct door_client *door = NULL;
		if (fleet_dial(s->fleet, now, 1, &door, &e) ||
		    ask_transfer(door, fleet_name(s->fleet, i), FLEET_ASK_MS,
				 &e))
			stage_nap_until(s, until, "%s", e.text);
		door_hang_up(door);
	}
}

static bool has_forgotten(struct stage *s, unsigned i)
{
	Synod__Admin__Response *answer = NULL;
	struct err e = {0};
	const bool has = !fleet_status(s->fleet, i, &answer, &e) &&
			 answer->status->self->first_index > 1;

	answer_free(answer);
	return has;
}

void release_fill_logs(struct stage *s)
{
	static const uint8_t filler[FILLER_BYTES];
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct door_client *door = NULL;
	struct err e = {0};
	uint64_t index;

	if (fleet_dial(s->fleet, 0, 1, &door, &e))
		stage_fail(s, "%s", e.text);
	for (unsigned i = 0; i < STAGE_NODES;) {
		if (has_forgotten(s, i))
			i++;
		else if (ask_append(door, (struct bytes){filler, sizeof filler},
				    FLEET_ASK_MS, &index, &e) ||
			 stage_now_ms() > until)
			stage_nap_until(s, until,
					"the log of n%u keeps everything: %s",
					i + 1, e.text);
	}
	door_hang_up(door);
}
