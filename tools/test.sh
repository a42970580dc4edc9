#!/usr/bin/env bash
# Usage: test.sh STAGE... [-- ARGUMENT...]
# Runs stages in order, even after a failure. Then it prints their times, and the tests that lacked a tool.
# A stage is a suite of suites.sh, or several with commas, of which three run at a time. Each suite gets the
# arguments. The names in stages_of stand for several stages.
set -euo pipefail
cd "$(dirname "$0")/.."
[ -z "${GO:-}" ] || PATH=$("$GO" env GOROOT)/bin:$PATH

# Within a stage, the longest suites start first, so that none ends up alone. Docker must not run beside the browser, because
# Chromium drops its requests when a network interface appears. The soak runs alone, because compilers starve its load balancer.
# Each part of nightly is a job in .github/workflows/nightly.yml.
stages_of() {
  case $1 in
  ci) echo quick prepare processes,python,race-short,workers,sqs,connectors,simulator,typescript,browser-short,harness,parts,rules,manual,alerts lint,compose-short ;;
  slow) echo prepare manual,processes,alerts,packages,harness,browser,workers,disks,scenarios,connectors,simulator,parts,rules ;;
  all) echo "$(stages_of slow)" soak-short lint,compose,python,race-short,clients,deploy,sqs,typescript,compare,docs ;;
  nightly) for part in builds simulator planted faults upgrades operations pods clients loads soak; do stages_of nightly-$part; done ;;
  nightly-builds) echo vulncheck platforms newest-go fuzz race ;;
  nightly-simulator) echo reach crashpoints histories ;;
  nightly-planted) echo model planted-fsm planted ;;
  nightly-faults) echo faults faults-delayed race-slow schedules webhooks ;;
  nightly-upgrades) echo upgrades installs ;;
  nightly-operations) echo runbooks kubernetes restore compose-production limits kafka ;;
  nightly-pods) echo pods ;;
  nightly-clients) echo sqs-clients workers-long django traces mistakes ;;
  nightly-loads) echo generated overload fanout applications django-outage ;;
  nightly-soak) echo soak ;;
  *) echo "${1#test-}" ;;
  esac
}

requested=${1:-help} stages=
case $requested in
help)
  tools/suites.sh help
  echo "make test-slow runs these suites of make test-all: $(stages_of slow | tr , ' ')"
  echo "The parts of make nightly:"
  exec awk -F '\\) echo | ;;' 'sub(/^  nightly-/, "") { printf "  make test-nightly-%-11s %s\n", $1, $2 }' tools/test.sh
  ;;
ci | all | nightly*) export TEST_TIER=${requested/nightly*/all} ;; # A nightly suite raises the tier itself where it needs to.
esac
while [ $# -gt 0 ] && [ "$1" != -- ]; do
  stages+=" $(stages_of "$1")"
  shift
done
[ $# = 0 ] || shift

# shellcheck disable=SC2317 # xargs calls it.
run_suite() {
  local result=FAILED TIMEFORMAT='%0R %0U %0S' wall user system
  printf '\n== %s\n' "$1"
  { time tools/suites.sh "$@" 2>&3 3>&- && result=passed; } 3>&2 2>"out/test/$1.time"
  read -r wall user system < <(tail -n 1 "out/test/$1.time")
  printf '%-16s %s in %4d s, with %4d s of CPU time\n' "$1" "$result" "$wall" $((user + system)) | tee -a out/test/times.txt
  [ "$result" = passed ]
}
export -f run_suite

# slowest_tests prints a suite's five slowest tests, from Go's events or from the JUnit report of pytest or Node.
slowest_tests() {
  {
    grep -hsE '"Action":"(pass|fail)".*"Test":.*"Elapsed":' "out/test/$1.json" |
      sed -E 's|.*"Package":"github.com/spoolraft/spoolraft/([^"]*)","Test":"(.*)","Elapsed":([0-9.]+).*|\3 \1 \2|' || true
    grep -hso '<testcase [^>]*' "out/test/$1.xml" | sed -E 's/.* name="([^"]*)".* time="([0-9.]+)".*/\2 \1/' || true
  } | LC_ALL=C sort -rn | LC_ALL=C awk 'NR <= 5 { seconds = $1; $1 = ""; printf "  %6.1f s %s\n", seconds, $0 }'
}

rm -rf out/test && mkdir -p out/test
status=0
for stage in $stages; do
  tr , '\n' <<<"$stage" | xargs -P 3 -I @SUITE@ bash -c 'run_suite "$@"' bash @SUITE@ "$@" || status=1
done

printf '\n== summary, after %d s, with %d s of CPU time\n' $SECONDS "$(awk '{ sum += $7 } END { print sum }' out/test/times.txt)"
while read -r line; do
  echo "$line"
  slowest_tests "${line%% *}"
done <out/test/times.txt
if [ -s out/test/skipped.txt ]; then
  printf '\nThese tests could not run here:\n'
  cat out/test/skipped.txt
  if [ -n "${TEST_REQUIRE_TOOLS:-}" ]; then
    echo "No test may lack a tool in .ci/run."
    status=1
  fi
fi
case $requested in
quick) printf '\n%s\n' 'This leaves out lint, races, the internal parts of cluster and cmd, most tests of real processes, the simulator, Kafka and the other clients, which .ci/run adds.' ;;
ci) printf '\n%s\n' 'This leaves out the slow tests, examples, live alerts and Helm, which make test-all adds.' ;;
*) [ "${TEST_TIER:-all}" = all ] || printf '\nThese suites ran with TEST_TIER=%s.\n' "$TEST_TIER" ;;
esac
exit $status
