/* The inventory that a backup takes: which rows all sides of each two-way table
 * have (docs/internals/design/restore.md). It is read on the definer, and goes
 * into the log piece by piece. Nothing of it stands in the way of the backup.
 */
#include <stdlib.h>

#include "base/log.h"
#include "node/admin/admin.h"
#include "node/admin/inventory_scan.h"
#include "proto/level.h"

struct inventory_job {
	struct job job; /* first */
	struct admin *admin;
	struct submission submission;
	char cluster[2 * CONTROL_ID_BYTES + 1];
	Synod__Definition__Definition *definition;
	struct inventory_scan *inventory_scan;
	size_t n_lacking;
	struct err why; /* of the first table that has none */
};

static void end_inventory_job(struct inventory_job *j, int code, uint64_t index)
{
	struct err *note = &j->admin->inventory_note;

	*note = (struct err){0};
	if (j->why.code)
		err_set(note, j->why.code,
			"could not record the row inventory%s%.250s; "
			"a restore from this backup may bring back deleted rows, so %s",
			j->n_lacking > 1 ? " of several tables, such as "
			: j->n_lacking   ? " of table "
					 : ": ",
			j->why.text,
			j->why.code == ERR_LIMIT
				? "check for such rows after a restore"
				: "fix the cause and back up again");
	if (note->code)
		log_event(LOG_WARN, "stock_not_taken", "why=%s",
			  LOG_Q(note->text));
	j->submission.done(j->submission.room, j->submission.ctx, code, index);
	if (j->definition)
		protobuf_c_message_free_unpacked(&j->definition->base, NULL);
	inventory_scan_free(j->inventory_scan);
	free(j);
}

static void run_inventory_job(struct job *job)
{
	struct inventory_job *j = (struct inventory_job *)job;

	j->n_lacking = inventory_scan_for_backup(j->inventory_scan,
						 j->definition, &j->why);
}

static void propose_backup_inventory(void *room, void *ctx, int code,
				     uint64_t index)
{
	struct inventory_job *j = ctx;
	Synod__Command__Inventory piece;

	if (code == 0 && inventory_scan_next(j->inventory_scan, &piece)) {
		code = admin_propose(
			j->admin, &piece.base,
			(struct submission){propose_backup_inventory, room, j},
			NULL);
		if (code == 0)
			return;
	}
	if (code) {
		j->n_lacking = 0;
		err_set(&j->why, code,
			"it could not be committed to the change log (%s)",
			err_sentence(code));
	}
	end_inventory_job(j, 0, index);
}

static void inventory_was_read(struct job *job)
{
	struct inventory_job *j = (struct inventory_job *)job;

	propose_backup_inventory(j->admin, j, 0, 0);
}

static void drop_inventory_job(struct job *job)
{
	struct inventory_job *j = (struct inventory_job *)job;

	if (j->definition)
		protobuf_c_message_free_unpacked(&j->definition->base, NULL);
	inventory_scan_free(j->inventory_scan);
	free(j);
}

static bool has_two_ways(const struct catalog *c)
{
	const struct catalog_table *t;

	for (size_t i = 0; catalog_revision(c) && (t = catalog_at(c, i)); i++)
		if (t->is_current && t->is_two_way)
			return true;
	return false;
}

void admin_take_inventory(struct admin *admin, struct submission submission)
{
	const struct catalog *c = runner_catalog(admin->run);
	struct inventory_job *j = mem_zero(1, sizeof *j);
	const uint32_t level = admin->ground->members.level;

	j->job = (struct job){.run = run_inventory_job,
			      .done = inventory_was_read,
			      .drop = drop_inventory_job};
	j->admin = admin;
	j->submission = submission;
	if (has_two_ways(c) && level < LEVEL_SITES)
		err_set(&j->why, ERR_REFUSED,
			"the cluster stays at feature version %u until all nodes are upgraded",
			level);
	if (!has_two_ways(c) || j->why.code) {
		end_inventory_job(j, 0, 0);
		return;
	}
	ground_cluster_hex(admin->ground, j->cluster);
	j->definition = admin_copy_message(&catalog_definition(c)->base);
	j->inventory_scan = inventory_scan_new(admin, j->cluster, level);
	worker_give(&admin->ground->definer, &j->job);
}
