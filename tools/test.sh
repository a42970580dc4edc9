#!/usr/bin/env bash
# Usage: test.sh STAGE... [-- ARGUMENT...]
# Runs stages in order, even after a failure. Then it prints their times, and the tests that lacked a tool.
# A stage is a suite of suites.sh, or several with commas, of which three run at a time. Each suite gets the
# arguments. The names all, ci and nightly stand for the lists below.
set -euo pipefail
cd "$(dirname "$0")/.."
[ -z "${GO:-}" ] || PATH=$("$GO" env GOROOT)/bin:$PATH

# The suites of the last stage mostly wait. Docker must not run beside the browser of the suite "slow", because
# Chromium drops its requests when a network interface appears. The soak runs alone, because compilers starve its load balancer.
all=(quick slow race soak-short "compose,clients,deploy,python,sqs,typescript,compare,docs")
nightly=(vulncheck platforms reach planted-fsm planted fuzz crashpoints faults faults-delayed race-slow releases upgrades runbooks
  schedules webhooks sqs-clients workers npm-git limits generated overload fanout applications django django-outage kafka kubernetes restore soak)

stages=()
while [ $# -gt 0 ] && [ "$1" != -- ]; do
  case $1 in
  all) stages+=("${all[@]}") ;;
  ci) stages+=("${all[@]}" lint) ;;
  nightly) stages+=("${nightly[@]}") ;;
  help) exec tools/suites.sh help ;;
  *) stages+=("${1#test-}") ;;
  esac
  shift
done
[ $# = 0 ] || shift

# shellcheck disable=SC2317 # xargs calls it.
run_suite() {
  local result=passed
  printf '\n== %s\n' "$1"
  tools/suites.sh "$@" || result=FAILED
  printf '%-16s %s in %d s\n' "$1" "$result" "$SECONDS" | tee -a out/test/times.txt
  [ "$result" = passed ]
}
export -f run_suite

# skipped_go_tests prints each reason for a skip, other than the tier, with the tests that gave it.
skipped_go_tests() {
  go tool -modfile=tools/go.mod gotestsum --format none --no-color --hide-summary failed,errors --raw-command -- cat out/test/*.json | awk '
    function finish() { if (test && reason !~ /^needs TEST_TIER=/ && !seen[test]++) tests[reason] = tests[reason] "\n    " test }
    /^=== SKIP/ { finish(); test = $3 " " $4; reason = "no reason was given" }
    sub(/^ +[^ ]+\.go:[0-9]+: /, "") { reason = $0 }
    END { finish(); for (reason in tests) print reason tests[reason] }'
}

rm -rf out/test && mkdir -p out/test
status=0
for stage in "${stages[@]}"; do
  tr , '\n' <<<"$stage" | xargs -P 3 -I @SUITE@ bash -c 'run_suite "$@"' bash @SUITE@ "$@" || status=1
done

printf '\n== summary, after %d s\n' $SECONDS
cat out/test/times.txt
# Test scripts have already added their own lines.
! compgen -G 'out/test/*.json' >/dev/null || skipped_go_tests >>out/test/skipped.txt
if [ -s out/test/skipped.txt ]; then
  printf '\nThese tests could not run here:\n'
  cat out/test/skipped.txt
fi
if [ "${stages[*]}" = quick ]; then
  echo
  echo 'Left to "make test-all": the slow tests of real processes, the simulator, the race detector, the manual,'
  echo 'Compose, Helm, the browser, Kafka, Redis, the Python and TypeScript clients, and the AWS SDKs.'
fi
exit $status
