# The whole product over a simulated log and simulated databases.
synod_program(synod-sim-product
  SOURCES api.c api_judge.c apply.c capture.c connector.c database.c judge.c log.c main.c member.c people.c runner.c service.c world.c
    breaker.c
    excuse.c
    graph.c
    quota.c
    speculation.c
    migration/client.c
    migration/client_apply.c
    migration/client_capture.c
    migration/client_read.c
    migration/entries.c
    migration/ingredient.c
    migration/migration.c
    migration/revisions.c
    migration/schema.c
    migration/site.c
    migration/targets.c
    migration/verdict.c
    migration/writers.c
    reconcile/alarm.c
    reconcile/backup.c
    reconcile/decision.c
    reconcile/declaration.c
    reconcile/fault.c
    reconcile/modes.c
    reconcile/flags.c
    reconcile/oracle.c
    reconcile/place.c
    reconcile/ports.c
    reconcile/progress.c
    reconcile/promise.c
    reconcile/reader.c
    reconcile/scenario.c
    reconcile/server.c
    reconcile/session.c
    reconcile/source.c
    reconcile/source_gap.c
    reconcile/target.c
    reconcile/target_rows.c
    reconcile/trace.c
    reconcile/users.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/declare.c
    ${PROJECT_SOURCE_DIR}/tests/unit/core/depot_audit.c
  NEEDS synod_evolution synod_task synod_adapter synod_core m)
target_include_directories(synod-sim-product
  PRIVATE ${PROJECT_SOURCE_DIR}/tests/unit/core)

set(sim_cores 1)
synod_runs(unit synod-sim-product)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
sim_test(sim.product_smoke LABEL unit
  COMMAND synod-sim-product --seeds 100 --covered)
sim_test(sim.product_seeds LABEL unit
  COMMAND sh ${here}/seeds.sh $<TARGET_FILE:synod-sim-product> ${here}/seeds.txt)
sim_test(sim.product LABEL sim
  COMMAND synod-sim-product --seeds 2500 --covered)
sim_test(sim.product_rules LABEL sim
  COMMAND sh ${here}/rules.sh $<TARGET_FILE:synod-sim-product> ${here}/rules.txt)
sim_test(sim.product_api_smoke LABEL unit
  COMMAND synod-sim-product --api --seeds 60 --covered)
sim_test(sim.product_api_seeds LABEL unit
  COMMAND sh ${here}/seeds.sh $<TARGET_FILE:synod-sim-product>
    ${here}/api_seeds.txt --api)
sim_test(sim.product_breaker_smoke LABEL unit
  COMMAND synod-sim-product --breaker --seeds 20 --covered)
sim_test(sim.product_breaker LABEL sim
  COMMAND synod-sim-product --breaker --seeds 1000 --covered)
sim_test(sim.product_api_breaker LABEL sim
  COMMAND synod-sim-product --api --breaker --seeds 200 --covered)
sim_test(sim.product_speculate_smoke LABEL unit
  COMMAND synod-sim-product --speculate --seeds 10 --covered)
sim_test(sim.product_speculate LABEL sim
  COMMAND synod-sim-product --speculate --seeds 1500 --covered)
sim_test(sim.product_speculate_breaker LABEL sim
  COMMAND synod-sim-product --speculate --breaker --seeds 200 --covered)
sim_test(sim.product_speculate_reconcile LABEL sim
  COMMAND synod-sim-product --speculate --reconcile --seeds 450 --covered)
sim_test(sim.product_speculate_night LABEL nightly
  COMMAND synod-sim-product --speculate --seeds 50000 --from 1000000 --covered)
sim_test(sim.product_quota_smoke LABEL unit
  COMMAND synod-sim-product --quota --seeds 32 --covered)
sim_test(sim.product_quota LABEL sim
  COMMAND synod-sim-product --quota --seeds 1000 --covered)
sim_test(sim.product_graph_smoke LABEL unit
  COMMAND synod-sim-product --graph --seeds 15 --covered)
# A forwarded change is older than the load that it follows.
foreach(seed 790 2983 3289)
  sim_test(sim.product_graph_${seed} LABEL unit
    COMMAND synod-sim-product --graph --seed ${seed})
endforeach()
sim_test(sim.product_graph LABEL sim
  COMMAND synod-sim-product --graph --seeds 10000 --covered)
sim_test(sim.product_veil LABEL unit
  COMMAND synod-sim-product --veil --seeds 30)
sim_test(sim.product_api_veil LABEL unit
  COMMAND synod-sim-product --api --veil --seeds 10)
sim_test(sim.product_reconcile LABEL unit
  COMMAND synod-sim-product --reconcile --seeds 450 --covered)
sim_test(sim.product_ask LABEL sim
  COMMAND synod-sim-product --reconcile --ask --seeds 450 --covered)
sim_test(sim.product_reconcile_seeds LABEL unit
  COMMAND sh ${here}/seeds.sh $<TARGET_FILE:synod-sim-product>
    ${here}/reconcile/seeds.txt --reconcile)
sim_test(sim.product_ask_seeds LABEL unit
  COMMAND sh ${here}/seeds.sh $<TARGET_FILE:synod-sim-product>
    ${here}/reconcile/ask_seeds.txt --reconcile --ask)
# A skip can leave stale values in columns that other sides lack (limits.md).
set(same_columns all,-one-way,-add,-drop,-readd,-evolve)
sim_test(sim.product_skip_smoke LABEL unit
  COMMAND synod-sim-product --skip --migrate ${same_columns} --seeds 60 --covered)
sim_test(sim.product_skip LABEL sim
  COMMAND synod-sim-product --skip --veil --seeds 300 --covered)
sim_test(sim.product_skip_migrate LABEL sim
  COMMAND synod-sim-product --skip --migrate ${same_columns} --seeds 600 --covered)
foreach(seed 392 512 808 1209)
  sim_test(sim.product_skip_backfill_${seed} LABEL sim
    COMMAND synod-sim-product --skip --migrate all,-one-way --seed ${seed})
endforeach()
sim_test(sim.product_migrate_smoke LABEL unit
  COMMAND synod-sim-product --migrate all --seeds 40)
sim_test(sim.product_migrate_seeds LABEL unit
  COMMAND sh ${here}/seeds.sh $<TARGET_FILE:synod-sim-product>
    ${here}/migration/seeds.txt --migrate=all)
sim_test(sim.product_migrate LABEL sim
  COMMAND synod-sim-product --migrate all --seeds 1000 --covered)
sim_test(sim.product_mirror_smoke LABEL unit
  COMMAND synod-sim-product --migrate all,mirror --seeds 40)
sim_test(sim.product_mirror_seeds LABEL unit
  COMMAND sh ${here}/seeds.sh $<TARGET_FILE:synod-sim-product>
    ${here}/migration/mirror_seeds.txt --migrate=all,mirror)
sim_test(sim.product_mirror LABEL sim
  COMMAND synod-sim-product --migrate all,mirror --seeds 2000)
sim_test(sim.product_objects_smoke LABEL unit
  COMMAND synod-sim-product --migrate all,constraints,joins --seeds 20)
sim_test(sim.product_objects LABEL sim
  COMMAND synod-sim-product --migrate all,constraints,joins --seeds 300 --covered)
sim_test(sim.product_migrate_night LABEL nightly
  COMMAND synod-sim-product --migrate all --seeds 20000 --covered)
sim_test(sim.product_ceilings LABEL unit
  COMMAND sh ${here}/ceilings.sh $<TARGET_FILE:synod-sim-product>)
foreach(promise lagging refilled alternating planned)
  sim_test(sim.product_promise_${promise} LABEL unit
    COMMAND synod-sim-product --promise ${promise} --seeds 50 --covered)
endforeach()
sim_test(sim.product_snapshot LABEL sim
  COMMAND synod-sim-product --promise snapshot --seeds 300 --covered)
sim_test(sim.product_switched LABEL sim
  COMMAND synod-sim-product --promise switched --seeds 1000 --covered)
sim_test(sim.product_switched_smoke LABEL unit
  COMMAND synod-sim-product --promise switched --seeds 20 --covered)
sim_test(sim.product_flags LABEL sim
  COMMAND synod-sim-product --promise flags --seeds 400 --covered)
foreach(promise lagging switched flags)
  sim_test(sim.product_${promise}_seeds LABEL unit
    COMMAND sh ${here}/seeds.sh $<TARGET_FILE:synod-sim-product>
      ${here}/reconcile/${promise}_seeds.txt --promise=${promise})
endforeach()
sim_test(sim.product_unexcused_seeds LABEL unit
  COMMAND sh ${here}/seeds.sh $<TARGET_FILE:synod-sim-product>
    ${here}/reconcile/unexcused_seeds.txt --reconcile --ceilings=0)
set_tests_properties(sim.product PROPERTIES COST 120)
sim_test(sim.product_night LABEL nightly
  COMMAND synod-sim-product --seeds 500000 --from 1000000
    --covered)
sim_test(sim.product_reconcile_night LABEL nightly
  COMMAND synod-sim-product --reconcile --seeds 20000 --covered)
sim_test(sim.product_api_night LABEL nightly
  COMMAND synod-sim-product --api --seeds 50000 --from 1000000 --covered)
