# Pure machines: no clock, no random numbers, no I/O, no threads.
synod_room(synod_core
  SOURCES
    admission.c
    catalog.c
    command.c
    control.c
    control_event.c
    control_ledger.c
    control_member.c
    control_read.c
    control_task.c
    definition.c
    definition_grow.c
    definition_rule.c
    depot.c
    ledger.c
    ledger_authority.c
    ledger_base.c
    ledger_batch.c
    ledger_cargo.c
    ledger_chain.c
    ledger_clash.c
    ledger_difference.c
    ledger_doubt.c
    ledger_copy.c control_copy.c
    ledger_elder.c
    ledger_emptied.c
    ledger_hold.c
    ledger_image.c
    ledger_inventory.c
    ledger_journal.c
    ledger_kept.c
    ledger_letter.c
    ledger_lost.c
    ledger_memory.c
    ledger_merge.c
    ledger_refuge.c ledger_replay.c
    ledger_resolve.c
    ledger_row.c
    ledger_row_key.c
    ledger_row_sides.c
    ledger_tidy.c
    ledger_turn.c
    ledger_unread.c
    ledger_verdict.c
    merge.c
    merge_object.c merge_value.c
    outcome.c
    planner.c
    policy.c
    revision.c
    tasks.c
    tasks_obstacle.c
    vvec.c
  NEEDS synod_base synod_proto)
