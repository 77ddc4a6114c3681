#!/bin/sh
# A campaign without a violation must still fail if it exceeds the ceiling of
# an excuse.
# usage: ceilings.sh SYNOD-SIM-PRODUCT
set -eu
sim=$1

campaign() {
	"$sim" --reconcile --fault restore --seeds 360 "$@" 2>&1
}

campaign
code=0
out=$(campaign --ceilings 5) || code=$?
echo "$out"
[ $code -eq 1 ]
echo "$out" | grep -q '"violations":0,'
echo "$out" | grep -q 'ceiling exceeded: lost_with_server'
