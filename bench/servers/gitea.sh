#!/bin/sh
# Becomes a temporary Gitea server on 127.0.0.1. It creates the directory DIR,
# and writes the token of the administrator "synod" to DIR.secret before it
# listens. Both paths must be absolute.
#
#   gitea.sh INSTALLATION DIR PORT [PUBLIC_URL [MORE_OF_APP_INI]]
set -eu
installation=$1 dir=$2 port=$3 url=${4:-http://127.0.0.1:$3}
mkdir "$dir"
cd "$dir"
cat >app.ini <<END
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = $port
ROOT_URL = $url/
OFFLINE_MODE = true
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 20000
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
[webhook]
ALLOWED_HOST_LIST = loopback
[indexer]
ISSUE_INDEXER_TYPE = db
[attachment]
ALLOWED_TYPES = */*
[log]
LEVEL = warn
${5:-}
END
# Gitea refuses to run as root, and another user may not reach the checkout.
cp "$installation/bin/gitea" .
set -- env -i PATH="$PATH" HOME="$dir" ./gitea -w "$dir" -c "$dir/app.ini"
if [ "$(id -u)" -eq 0 ]; then
	chown -R nobody .
	set -- setpriv --reuid nobody --regid nogroup --clear-groups "$@"
fi
"$@" migrate
"$@" admin user create --admin --username synod --random-password \
	--email synod@example.org --must-change-password=false
"$@" admin user generate-access-token --username synod --scopes all --raw |
	tail -n 1 | tr -d '\n' >"$dir.secret"
exec "$@" web
