# Capture and apply as step functions: told the time, one thread each.
synod_room(synod_task
  SOURCES
    alike.c
    apply.c
    apply_announce.c
    apply_arrange.c
    apply_await.c
    apply_convert.c
    apply_copy.c
    apply_emptied.c
    apply_event.c
    apply_group.c
    apply_omit.c apply_overwrite.c apply_pair.c apply_slice.c
    apply_keyless.c
    apply_large.c
    apply_latch.c
    apply_letter.c
    apply_numbers.c
    apply_older.c
    apply_open.c
    apply_past.c apply_period.c apply_proposal.c
    apply_rebuild.c apply_refill.c apply_kin.c apply_scout.c apply_sweep.c
    apply_replay.c apply_safe.c
    apply_span.c apply_traces.c apply_wait.c apply_whole.c apply_write.c
    backoff.c
    capture.c
    capture_batch.c
    capture_clock.c
    capture_desk.c
    capture_estate.c
    capture_altered.c
    capture_form.c capture_full.c
    capture_gap.c
    capture_healed.c
    capture_halt.c
    capture_mend.c
    capture_pause.c
    capture_refused.c
    capture_retell.c
    capture_review.c
    capture_sift.c
    capture_span.c
    capture_stall.c
    capture_turn.c
    compare.c
    compare_keyless.c
    compare_part.c compare_row.c
    compare_sides.c
    condition.c
    convert.c
    family.c
    quality.c
    heal.c
    inventory.c
    spool.c
    sweep.c
    tail.c
    tail_again.c
    tail_find.c
    tail_judge.c
    task.c
    task_hint.c
    task_tables.c
    window.c
    trace.c
    witness.c
  NEEDS synod_base synod_proto synod_core synod_connectors synod_script
    synod_seal)
