"""A black-box soak test of Synod. See docs/operations/soak-test.md.

cli.py turns each seed into a Plan, which runner.py carries out on a Testbed.

lab/        processes, databases and network links on loopback
workload/   the application, and its record of what it committed
steps/      faults, operator actions and planted defects
oracle/     compares what Synod delivered and reported with that record
"""
