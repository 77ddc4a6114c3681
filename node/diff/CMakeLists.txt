# Comparisons that a person waits for, in a node or in synodctl.
synod_module(synod_diff SOURCES answer.c diff.c differ.c impact.c unenforced_key.c
  asof.c cascade_count.c past.c shadow.c shadow_table.c unlogged.c job_time_estimate.c
  link_change.c link_check.c link_job.c link_pairs.c link_report.c
  link_direct.c recheck.c structure.c
  NEEDS synod_define synod_kinds synod_task)
