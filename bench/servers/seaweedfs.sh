#!/bin/sh
# Becomes a temporary S3 server on 127.0.0.1, whose data is in the current
# directory.
#
#   seaweedfs.sh WEED PORT [OPTION...]
#
# It takes eight ports: S3 is on PORT, and the filer on PORT + 3. The access key
# "tester" may do everything and "reader" may only read. Both have the secret
# key "s3cret". The options override those below.
set -eu
weed=$1 port=$2
shift 2
cat >s3.json <<END
{"identities": [
  {"name": "t", "actions": ["Admin"],
   "credentials": [{"accessKey": "tester", "secretKey": "s3cret"}]},
  {"name": "r", "actions": ["Read", "List"],
   "credentials": [{"accessKey": "reader", "secretKey": "s3cret"}]}]}
END
exec "$weed" server -ip=127.0.0.1 -ip.bind=127.0.0.1 -dir=. -filer -s3 \
	-s3.port="$port" -s3.port.grpc=$((port + 4)) \
	-master.port=$((port + 1)) -master.port.grpc=$((port + 5)) \
	-volume.port=$((port + 2)) -volume.port.grpc=$((port + 6)) \
	-filer.port=$((port + 3)) -filer.port.grpc=$((port + 7)) \
	-s3.config=s3.json -s3.port.iceberg=0 -s3.localSocket=s3.sock \
	-filer.localSocket=filer.sock -master.telemetry=false \
	-master.volumeSizeLimitMB=64 -volume.max=32 -volume.preStopSeconds=0 "$@"
