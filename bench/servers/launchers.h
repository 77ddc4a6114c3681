/* The text of the launcher scripts in this directory. The build embeds them, so
 * that synod-bench needs no other files. Each script documents its arguments,
 * and must not source another file. */
#ifndef BENCH_SERVERS_LAUNCHERS_H
#define BENCH_SERVERS_LAUNCHERS_H

enum { LAUNCHER_NOT_INSTALLED = 77 }; /* An exit status. */

extern const char launcher_kafka[], launcher_mongodb[], launcher_mosquitto[],
	launcher_moto[], launcher_mysql[], launcher_nats[], launcher_postgres[],
	launcher_redis[], launcher_seaweedfs[], launcher_slapd[];

/* The first elements of an argv: {LAUNCHER(postgres), "init", dir, NULL}. */
#define LAUNCHER(name) "sh", "-c", launcher_##name, #name

#endif
