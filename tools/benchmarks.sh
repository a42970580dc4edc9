#!/usr/bin/env bash
# Usage: benchmarks.sh [SOURCE]
# Repeats the measurements of docs/reference/benchmarks.md, and writes them to out/benchmarks. SOURCE is the directory
# of an earlier release to compare with. SECTIONS selects some of the sections below, and ROWS some rows of the clients.
set -euo pipefail
source=${1:+$(realpath "$1")}
cd "$(dirname "$0")/.."
out=$PWD/out/benchmarks
mkdir -p "$out"
go build -o "$out/" ./cmd/spoolraft
baseline=${source:+$out/baseline/spoolraft}
[ -z "$source" ] || go -C "$source" build -o "$baseline" ./cmd/spoolraft
go -C test/compare build -o "$out/" . github.com/nats-io/nats-server/v2
rabbitmq=$(go run ./test/support/testtool/need rabbitmq-server)
ours=spoolraft${baseline:+,baseline}
others=nats${rabbitmq:+,rabbitmq}

compare() {
  "$out/compare" -spoolraft "$out/spoolraft" -nats "$out/nats-server" -rabbitmq "$rabbitmq" -baseline "$baseline" \
    -rounds 3 -duration 10s -systems "$@"
}

build_drivers() {
  test/compare/drivers/build.sh . "$out"
  [ -z "$source" ] || test/compare/drivers/build.sh "$source" "$out/baseline"
}

measure() {
  case $1 in
  clients)
    build_drivers
    compare "$ours,nats" -rows "${ROWS:-main/*}" -rounds 5 -warmup 400ms -duration 1.5s
    ;;
  more-clients)
    build_drivers
    compare "$ours,nats" -rows "${ROWS:-more/*}" -warmup 400ms -duration 1s
    ;;
  django) test/compare/django/run.sh "$out/spoolraft" ;;
  bulk) compare "$ours,$others" -rows neighbor -rounds 2 -chart "$out/throughput.svg" ;;
  latency) compare "$ours,$others" -rows jobs -duration 5s ;;
  singles) compare "$ours,nats" -rows loopback,lazy -warmup 400ms -duration 2s ;;
  short-rounds)
    small=workload=drain,batch=100,batches=2000,size=1024,json=true,clients=16,memory=512MiB
    large=workload=drain,batch=50,batches=1310,size=16384,clients=16,memory=512MiB
    compare "$ours" -rounds 10 -duration 3s -rows loopback
    compare "$ours" -rounds 10 -warmup 500ms -custom "$small" -custom "$small,neighbors=20"
    compare "$ours" -rounds 5 -warmup 500ms -custom "$small,rtt=2ms" -custom "$small,neighbors=20,rtt=2ms"
    compare "$ours" -rounds 5 -custom "$large,neighbors=20"
    ;;
  failover) compare spoolraft,nats -rows kill,freeze -duration 30s ;;
  restarts)
    for kind in keyed group; do
      echo "$kind:"
      rm -rf "$out/data"
      test/restart/restart.py "$out/spoolraft" "$out/data" --memory 2GiB --messages 1000000 --kind $kind
    done
    rm -r "$out/data"
    ;;
  *)
    echo "There is no section \"$1\". tools/benchmarks.sh lists them." >&2
    return 2
    ;;
  esac
}

for section in ${SECTIONS:-clients more-clients django bulk latency singles failover restarts}; do
  measure "$section" | tee "$out/$section.txt"
done
