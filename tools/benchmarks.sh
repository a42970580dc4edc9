#!/usr/bin/env bash
# Usage: benchmarks.sh [SOURCE]
# Repeats the measurements of docs/reference/benchmarks.md, and writes them to out/benchmarks. SOURCE is the directory
# of an earlier release to compare with. SECTIONS selects some of the sections below, and ROWS some rows of "clients".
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

measure() {
  case $1 in
  clients)
    test/compare/drivers/build.sh . "$out"
    [ -z "$source" ] || test/compare/drivers/build.sh "$source" "$out/baseline"
    compare "$ours,nats" -rows "${ROWS:-*/*}" -rounds 5 -warmup 400ms -duration 1.5s
    ;;
  batches) compare "$ours,$others" -rows batch1k,batch16k -chart "$out/throughput.svg" ;;
  singles)
    compare "$ours,nats" -rows loopback
    compare spoolraft,nats -rows lazy
    ;;
  latency) compare "spoolraft,$others" -rows jobs ;;
  neighbor) compare "$ours,$others" -rows neighbor,neighbor-2ms ;;
  neighbor-cost) compare spoolraft -rows neighbor-cost ;;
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
    for kind in keyed plain priority time group; do
      echo "$kind:"
      rm -rf "$out/data"
      test/restart/restart.py "$out/spoolraft" "$out/data" --memory 2GiB --messages 1000000 --kind $kind
    done
    rm -r "$out/data"
    make -s measure-recovery ARGS='-count 3'
    ;;
  *)
    echo "There is no section \"$1\". tools/benchmarks.sh lists them." >&2
    return 2
    ;;
  esac
}

for section in ${SECTIONS:-clients batches singles latency neighbor neighbor-cost short-rounds failover restarts}; do
  measure "$section" | tee "$out/$section.txt"
done
