#!/bin/sh
# Becomes a temporary OpenLDAP server, whose data is in the current directory.
#
#   slapd.sh SLAPD URLS SUFFIX ROOTDN PASSWORD [DIRECTIVE...]
#
# The directory must have a certificate in server.pem and server.key. The
# directives follow the ppolicy overlay of the database SUFFIX, which starts
# empty. Only the first start writes slapd.conf, so that a test can edit it.
set -eu
slapd=$1 urls=$2 suffix=$3 rootdn=$4 password=$5
shift 5
[ -e slapd.conf ] || cat >slapd.conf <<END
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
TLSCertificateFile server.pem
TLSCertificateKeyFile server.key
database mdb
suffix $suffix
directory .
dbnosync
maxsize 200000000
rootdn $rootdn
rootpw $password
index objectClass,employeeNumber,manager,member eq
overlay ppolicy
$(printf '%s\n' "$@")
END
exec "$slapd" -d 0 -f slapd.conf -h "$urls"
