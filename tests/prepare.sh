#!/bin/sh
# sh tests/prepare.sh TIER: installs the packages and servers that a tier of
# tests/run.sh needs, and builds the release preset.
set -eu
cd "$(dirname "$0")/.."
. tests/packages.sh
. tests/servers.sh
tier=$1

install_servers() {
	mariadb_install
	duckdb_install
	[ "$tier" != quick ] || return 0
	pyyaml_install
	couchdb_install
	kafka_install
	confluent_install
	playwright_install
	mongodb_install
	openapi_install
	[ "$tier" != push ] || return 0
	mariadb11_install
	mysql_install 8.0 mysql80
	mysql_install 8.4 mysql
	mysql_install 9 mysql9
	postgres_install 13 18
	writers_install
	crm_clients_install
	apicurio_install
	kubernetes_install
	opensearch_install
	kinesis_install
	elasticsearch_install
	s3_install
	iceberg_install
	applications_install calibre davical libawl-php pdns-backend-pgsql \
		roundcube-core wordpress zoneminder
	django_install django
	trackers_install
	older_kafka_install 2.8.2
	keycloak_install
	vault_install
	dbt_install
	[ "$tier" != ci ] || return 0
	postgres_install 14 15 16 17
	pgvector_install
	rt_install
	scripting_install
	older_kafka_install 3.9.1
	mongosh_install
	debezium_mongodb_install
	applications_install cacti icinga2-ido-pgsql mediawiki request-tracker5 \
		zabbix-server-pgsql
	synapse_install
	django_install wagtail wagtail==7.0
	django_install oscar django-oscar==4.0 sorl-thumbnail
	iceberg_engines_install
	[ "$tier" != full ] || return 0
	postgres_install 17.4
}

install_test_packages() {
	case $tier in
	quick | push) packages_install test java ;;
	ci) packages_install test java ci ;;
	full) packages_install test java ci full ;;
	nightly) packages_install test java ci full nightly ;;
	esac
	# Debian's package would conflict with a Node.js from elsewhere.
	command -v npm >/dev/null || packages_install node
}

# The installations use one CPU at most, so they get it first.
build() {
	nice cmake --preset release && nice cmake --build --preset release
}

packages_install build test-build

# Everything else is installed during the build. A pipeline, unlike a background
# job, ends on Ctrl-C. It has the status of its last command, hence the file.
mkdir -p build
log=build/release.build.log
rm -f build/installed
{ install_test_packages && install_servers && touch build/installed; } >&2 |
	build >$log 2>&1 || { tail -n 60 $log; exit 1; }
[ -e build/installed ]
