"""Replication between two MariaDB or two MySQL servers."""

from .story import wait_until

# MySQL writes GTIDs only on request. The small redo log saves disk space.
MYSQL_SETTINGS = {"gtid_mode": "ON", "enforce_gtid_consistency": "ON",
                  "innodb_redo_log_capacity": "16M"}


def start_server(story, kind, **settings):
    """Returns a server of the class Mariadb or Mysql that can be a primary or a replica."""
    defaults = MYSQL_SETTINGS if kind.TYPE == "mysql" else {"log_slave_updates": "ON"}
    return kind(story, **{"sync_binlog": 0, "innodb_flush_log_at_trx_commit": 2,
                          **defaults, **settings})


def follow(replica, primary, delay_s=0):
    """Makes a server replicate the primary's whole binlog, and waits until it has caught up."""
    statement = ("CHANGE REPLICATION SOURCE TO source_host = '127.0.0.1', source_port = {},"
                 " source_user = 'root', source_delay = {}, source_auto_position = 1,"
                 " get_source_public_key = 1" if replica.TYPE == "mysql" else
                 "CHANGE MASTER TO master_host = '127.0.0.1', master_port = {},"
                 " master_user = 'root', master_delay = {}, master_use_gtid = slave_pos")
    replica.admin.sql(f"SET GLOBAL read_only = ON; {statement.format(primary.port, delay_s)};"
                      "START REPLICA")
    catch_up(replica, primary)


def catch_up(replica, primary):
    position, wait = (("@@gtid_executed", "WAIT_FOR_EXECUTED_GTID_SET")
                      if replica.TYPE == "mysql" else ("@@gtid_binlog_pos", "MASTER_GTID_WAIT"))
    gtids = primary.admin.value(f"SELECT {position}")
    wait_until(lambda: replica.admin.value(f"SELECT {wait}('{gtids}', 1)") == "0",
               "the replica to catch up")


def promote(replica):
    replica.admin.sql("STOP REPLICA; RESET REPLICA ALL; SET GLOBAL read_only = OFF")
