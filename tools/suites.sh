#!/usr/bin/env bash
# Usage: suites.sh SUITE [ARGUMENT...]
# Defines the test suites, and runs one with additional arguments. test.sh calls it.
#
# No suite sets a compiler flag other than -race, so that all share the build cache of go install and of a plain go test.
# They share the server too, because go run keeps the linked program in that cache.
set -euo pipefail
cd "$(dirname "$0")/.."
suite=$1
shift

export TEST_TIER=${TEST_TIER:-all}
# A program with the race detector otherwise sleeps for a second before it exits.
export GORACE="${GORACE:-} atexit_sleep_ms=0"
faults=${FAULTS:-kill-leader pause partition hung-fsync power-all wipe clock}
pace=(--time "${FAULTTIME:-20s}" --every 4s)
results=out/$suite-$(date +%Y%m%d-%H%M%S)

need() { go run ./test/support/testtool/need "$@"; }

compiler=(-toolexec "'$PWD/tools/test-compiler.sh'")

# Building the server first keeps the tests that need it from compiling the same packages at the same time.
build_server() { go run "${compiler[@]}" -exec true ./cmd/spoolraft; }

# report prints the results of go test -json, and keeps the events for the summary.
report() { tee -a "out/test/$suite.json" | go run ./test/support/testreport -skipped out/test/skipped.txt "$@"; }

# go_test runs the tests of a module. Vet is part of lint.
go_test() { tools/hide-tools.sh go -C "$1" test -json -vet=off "${compiler[@]}" -timeout 2h "${@:2}" | report; }

# long_test is for runs whose log is part of the result. It hides no tools, because some build with whole toolchains.
long_test() { TEST_TIER=nightly go -C "$1" test -json -count=1 -timeout 2h "${@:2}" | report -v; }

# packages_of prints the packages that belong to a suite. Each package with tests belongs to exactly one, unless its
# tests need a build tag.
packages_of() {
  local all package owner
  all=$(go list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...) || return
  for package in $all; do
    package=${package#github.com/spoolraft/spoolraft/}
    case $package in
    test/readme) owner=packages ;;
    test/recovery) owner=measure-recovery ;; # It has only benchmarks.
    cmd/spoolraft) owner=processes ;;
    channel/kafka | channel/redis | test/support/kafkatest) owner=connectors ;;
    cluster/internal/sim) owner=simulator ;;
    cluster/internal/waits) owner=packages ;;
    cluster/internal/*) owner=parts ;; # They are slow to compile, and the tests of cluster run them together.
    cmd/spoolraft/internal/cli | cmd/spoolraft/internal/server) owner=packages ;;
    fsm/internal/effort | test/support/planted) owner=model ;;
    jepsen | jepsen/* | test/support/proxy | test/support/dice) owner=harness ;;
    test/disks | test/networks) owner=disks ;;
    test/workers) owner=workers ;;
    test/monitoring) owner=alerts ;;
    test/operations | cmd/spoolraft/internal/reference) owner=manual ;;
    cmd/spoolraft/internal/*) owner=parts ;; # The tests of cli and server run them together.
    test/applications | test/limits | test/proxies | docs/examples) owner=scenarios ;;
    test/*) owner=rules ;;
    *) owner=packages ;;
    esac
    [ "$owner" != "$1" ] || echo "./$package"
  done
}

# test_packages tests the packages on standard input.
test_packages() {
  local packages
  read -ra packages <<<"$(xargs)"
  go_test . "${packages[@]}" "$@"
}

# concurrent_packages prints the packages that start goroutines, but not those that only drive other processes.
concurrent_packages() {
  echo ./cluster ./httpapi ./test/support/proxy # The longest start first.
  go list ./... | grep -vE '/(fsm|snapshot|stalecopy|docs|test)(/|$)'
}

harness() {
  local command=$1
  shift
  go run ./jepsen "$command" --out "$results" "$@"
}

case $suite in
## The suite of make test
quick) ## The quick tests of the product's packages, and three real nodes that lose their leader
  build_server
  # Many tests wait, so more packages run at a time than there are cores. The longest starts first.
  product=$(packages_of packages)
  echo ./cmd/spoolraft/internal/cli "$product" | TEST_TIER=quick test_packages -p 4 "$@"
  ;;

## The suites of .ci/run and make test-all. With TEST_TIER=ci, they run only what .ci/run does
quick-packages) # Lint type-checks them for macOS.
  packages_of packages ;;
prepare) # Suites that run at the same time would otherwise install these over each other.
  need python3 -- make -s python-env
  need node npm -- make -s typescript
  build_server
  ;;
processes) ## The binary, with Kafka, Redis, TLS, backups and upgrades
  packages_of processes | test_packages "$@" ;;
connectors) ## The channels' use of Kafka and Redis
  packages_of connectors | test_packages "$@" ;;
parts) ## Each part of a node or of the command line by itself
  packages_of parts | test_packages "$@" ;;
simulator) ## The simulator's saved schedules, and generated ones for several sizes of cluster
  packages_of simulator | test_packages "$@" ;;
harness) ## The fault harness, its short runs on real processes, and the planted bugs that it finds quickly
  packages_of harness | test_packages "$@" ;;
workers) ## The scenarios that all workers must pass
  packages_of workers | test_packages ${STOPS:+-stops "$STOPS"} "$@" ;;
rules) ## The architecture, released names, our assumptions about the Raft library, and the tests' own helpers
  packages_of rules | test_packages "$@" ;;
manual) ## The manual's links, references, examples and runbooks
  packages_of manual | test_packages "$@" ;;
alerts) ## The alerts and the dashboard, with Prometheus
  packages_of alerts | test_packages "$@" ;;
python) ## The Python package
  need python3 -- sh -c 'make -s python-env && cd clients/python && ../../tools/hide-tools.sh "$@"' sh \
    "$PWD/out/python/venv/bin/python" -B -m pytest -q -p no:cacheprovider --junitxml ../../out/test/python.xml "$@" ;;
typescript) ## The TypeScript package
  export SPOOLRAFT_BINARY=$PWD/out/test/spoolraft
  go run -exec cp ./cmd/spoolraft "$SPOOLRAFT_BINARY" # Unlike go build, go run caches the linked program.
  need node npm -- sh -c 'make -s typescript && cd clients/typescript &&
    node --test --test-reporter spec --test-reporter-destination stdout \
      --test-reporter junit --test-reporter-destination ../../out/test/typescript.xml --test-timeout 600000 "$@" test/*.test.mjs' sh "$@"
  ;;
sqs) ## The SQS and SNS APIs, with the AWS SDKs for Go, Python and JavaScript
  # One case of Go CDK's suite needs two subscriptions, which a plain queue cannot have. It runs on the topics.
  go_test test/sqs -count=1 -parallel 8 -skip '^TestGoCDKConformance$/^queue$/^TestSendReceiveTwo$' . "$@" ;;
race-short) ## The Go client, the channels and a sample of a node's and its API's quick tests, with the race detector
  sample='Forward|Concurren|Dedup|Poll|Transfer'
  [ "$TEST_TIER" = ci ] || sample+='|Leader' # These take most of the time.
  export TEST_TIER=quick
  go_test . -race -p 3 ./client ./cluster/backlog ./channel ./channel/host ./cluster/internal/waits "$@"
  go_test . -race ./cluster ./httpapi -run "$sample" "$@"
  ;;
lint) ## The same as make lint
  need python3 node npm shellcheck -- make --no-print-directory lint ;;

## The samples that only .ci/run takes
browser-short) ## One tour of the console in Chromium
  go_test . -tags browser ./test/console -run '^TestConsole$' "$@" ;;
compose-short) ## The Compose cluster, through the loss of its leader
  TEST_TIER=ci go_test . -tags docker ./test/compose -run '^TestCompose$' "$@" ;;

## The suites that make test-all adds
packages) ## All tests of the product's packages, including the slow ones
  packages_of packages | test_packages "$@" ;;
scenarios) ## Example applications, proxies and full nodes, under faults
  packages_of scenarios | test_packages "$@" ;;
disks) ## Failed fsyncs, bad blocks, full volumes and late mounts, on real ext4, XFS and Btrfs, and broken networks
  packages_of disks | test_packages -parallel 4 "$@" ;;
browser) ## The console in Chromium
  go_test . -tags browser ./test/console "$@" ;;
compose) ## The image and the Compose file, through kills, pauses and partitions
  go_test . -count=1 -tags docker ./test/compose "$@" ;;
soak-short) ## One quick cycle of the soak: an operator's year under a light load, with no limit on lateness
  go_test . -count=1 -tags docker ./test/soak -cycles 1 -cycle 20s -rate 40 -backlog-mib 4 -max-wait 0 "$@" ;;
clients) ## The OpenAPI document, against a node and generated clients
  need python3 node npm java javac mvn -- test/clients/run.sh ;;
deploy) ## The Helm chart and the systemd units
  go_test test/deploy -count=1 ./... "$@" ;; # The cache would miss a change to the chart.
compare) ## The program behind make compare
  go_test test/compare ./... "$@" ;;
docs) ## The manual's site, whose build fails on a broken link
  need python3 node npm -- make --no-print-directory docs ;;

## The suites of make nightly
race) ## The quick tests of the server and the Go client, with the race detector; race-slow adds the rest
  concurrent_packages | grep -vE '/(jepsen|cluster/internal|internal/(cli|push|reference))(/|$)' |
    TEST_TIER=quick test_packages ./cluster/internal/{peer,propose,replica} -race -p 3 "$@"
  go_test . -race -run 'LikeTheModel$' ./fsm -rapid.checks=10 # These read images beside a running machine.
  ;;
model) ## The state machine's planted bugs, and the bounds on its work
  packages_of model | test_packages "$@" ;;
vulncheck) ## Go's vulnerability database
  go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./cmd/spoolraft ;;
platforms) ## Builds for macOS and Windows
  GOOS=darwin go build -o /dev/null ./cmd/spoolraft
  GOOS=windows go build -o /dev/null ./cmd/spoolraft
  GOOS=windows go vet ./internal/disk/durable ./cmd/spoolraft/internal/...
  ;;
newest-go) ## The main suites of Go code, with the newest release of Go, or with NEWEST_GO
  GOTOOLCHAIN=${NEWEST_GO:-go$(go list -m -f '{{.Version}}' go@latest)}
  export GOTOOLCHAIN TEST_TIER=ci
  go version
  for part in quick processes connectors parts simulator rules sqs; do tools/suites.sh $part "$@"; done
  ;;
reach) ## Enough simulator seeds to reach every operation, option and result
  SOAK=2h tools/suites.sh simulate -runs 300 "$@" ;;
planted-fsm) ## Planted bugs that the state machine's tests must find
  go run ./test/support/planted "$@" ;;
planted) ## Planted bugs that the fault harness or the simulator must find
  go run ./jepsen planted --out out/planted "$@" ;;
fuzz) ## Each fuzz target for FUZZTIME (10s)
  for found in $(git grep -oE '^func Fuzz[A-Za-z0-9_]*' -- '*_test.go' | sed 's/func //'); do
    echo "$found"
    go test -vet=off -run '^$' -fuzz "^${found##*:}\$" -fuzztime "${FUZZTIME:-10s}" -fuzzminimizetime 20x "./${found%/*}"
  done
  ;;
crashpoints) ## A power loss after each disk operation of a node
  CRASHPOINTS=all long_test . -run TestCrashPoints ./cluster "$@" ;;
faults) ## Each of FAULTS for FAULTTIME (20s), and a mass expiry with killed leaders
  harness matrix --workloads mixed,delivery,revocation,results --faults "$faults" -- "${pace[@]}" "$@"
  results=$results-expiries
  harness run --workload expiries --faults kill-leader "${pace[@]}" "$@" | tee "$results.log"
  grep -q 'sends were proposed again' "$results.log" || { echo "No send met the mass expiry, so the run proves nothing." && exit 1; }
  ;;
faults-delayed) ## FAULTS and more power losses, with LINKDELAY (5ms) between nodes and slow fsyncs
  harness matrix --workloads mixed,delivery --faults "$faults power-majority power-hung power-one,kill-leader lossy,transfer" -- \
    "${pace[@]}" --link-delay "${LINKDELAY:-5ms}" --fsync-delay 20ms "$@" ;;
race-slow) ## The slow tests with the race detector, which also watches the servers of cmd/spoolraft
  concurrent_packages | test_packages ./test/workers -race -p 3 -count=1 "$@"
  go_test . -race ./test/applications -run TestEachQueueGetsEachPublishOnce "$@"
  ;;
upgrades) ## Upgrades from the latest release through every mix of old and new nodes, with rollbacks and changed certificates
  long_test . ./cmd/spoolraft -run TestUpgrade -every-mix "$@"
  long_test . ./test/operations -run 'TestSafeguardsComeLater|TestOutsideCertificates' "$@"
  ;;
runbooks) ## The runbooks under systemd, in long random sequences and after an operator's mistakes
  long_test . ./test/operations -run TestSequences -seed "$(date +%s)" -sequences 6 -rounds 3 -parallel 3 "$@"
  long_test . ./test/operations -run TestOrdinaryMistakes "$@"
  ;;
mistakes) ## The cases of "faults test" and "faults test-consumer" that need further clusters
  long_test . ./cmd/spoolraft -run 'TestFaultsTestKillsTheProducersNode|TestFaultsTestRemovesTheQuorum|TestConsumerTestNamesEachMistake' "$@" ;;
histories) ## Longer histories of two clusters that meet
  long_test . ./cluster/internal/meeting -run TestEveryHistory "$@" ;;
schedules) ## A schedule through 20 leader kills, 20 partitions and a full restart
  long_test . ./cmd/spoolraft -run TestScheduleThroughFaults -schedule-kills 20 "$@" ;;
webhooks) ## 5,000 webhooks without retries, through HAProxy, ten rolling restarts and ten killed leaders
  long_test . ./test/proxies -run TestWebhooks -webhooks 5000 -rounds 10 "$@" ;;
sqs-clients) ## The SQS and SNS clients of every language, with their linters
  test/sqs/clients/lint.sh
  long_test test/sqs -run 'TestClients|TestTheDeathOfALeader' . -all-clients "$@"
  ;;
workers-long) ## The scenarios for all workers, with STOPS (100) stops under load
  long_test . ./test/workers -stops "${STOPS:-100}" "$@" ;;
installs) ## Each way to install a client, with the two latest versions of npm
  long_test . ./test/operations -run TestClientsInstall "$@" ;;
limits) ## Requests at several limits at once, small queues beside those that fill a cluster, and ten minutes of batches, on small nodes
  long_test . ./test/limits -run Together -seed "$(date +%s)" -seeds 30 -rounds 8 "$@"
  long_test . ./test/limits -run BesideLargeOnes -beside 5m -parallel 2 "$@"
  long_test . ./test/limits -run KeepUpWith -flow 10m "$@"
  ;;
generated) ## Every generated scenario for the rules on failures
  long_test . ./fsm ./cmd/spoolraft/internal/push -run TestGenerated "$@" ;;
overload) ## Overloaded tenants with 200 seeds, and an overloaded cluster with requests of every shape
  long_test . ./fsm -run TestOverload -overload-seeds 200 "$@"
  long_test . ./cluster -run TestThreeTimesTheCapacity "$@"
  ;;
fanout) ## 20,000 keyed publishes, with dropped responses and killed leaders
  long_test . ./test/applications -run TestEachQueueGetsEachPublishOnce -publishes 20000 -kills 10 "$@" ;;
applications) ## 10,000 orders through an outbox and an inbox, 100,000 coalescing edits and 1,000 Django tasks, with faults
  long_test . ./test/applications -skip TestEachQueueGetsEachPublishOnce -parallel 1 "$@" ;;
django) ## The task backend, with Django's own task API and with the backport, on three databases
  export TEST_TIER=nightly
  set -- tests/test_django.py --junitxml ../../out/test/django.xml "$@"
  tools/suites.sh python "$@"
  BACKPORT=1 tools/suites.sh python "$@"
  ;;
traces) ## One trace through Django, Python and TypeScript with the real SDKs, and the other examples of its guide
  mkdir -p out/traces
  cp clients/python/tests/traces_project/{package.json,requirements.txt} out/traces
  need python3 node npm -- sh -c 'make -s typescript && cd out/traces && npm install --silent --no-audit --ignore-scripts && python3 -m venv --clear venv &&
    venv/bin/pip install -q --disable-pip-version-check --no-compile -r requirements.txt -r ../../clients/python/requirements-dev.txt &&
    cd ../../clients/python && "$@"' sh "$PWD/out/traces/venv/bin/python" -B -m pytest -q -p no:cacheprovider tests/traces.py "$@"
  ;;
django-outage) ## 5,000 web requests with Django's outbox, through kills and two minutes without a cluster
  tools/suites.sh python -s -o faulthandler_timeout=0 tests/outage.py "$@" ;;
kafka) ## Kafka topics for SOAK (5m), while nodes and brokers fail
  long_test . ./cmd/spoolraft -timeout 0 -run '^TestKafka$' -soak "${SOAK:-5m}" "$@" ;;
kubernetes) ## The chart and its page, on a real API server
  long_test test/deploy -tags apiserver -run TestAPIServer . "$@" ;;
pods) ## The chart's runbooks with real pods, on three kubelets of its own or on the cluster of -context
  own_cluster=(-exec "'$PWD/test/deploy/kubernetes/run.sh'")
  [[ $* != *-context* ]] || own_cluster=()
  long_test test/deploy -tags apiserver "${own_cluster[@]}" -run TestRealPods . "$@"
  ;;
restore) ## A backup and a restore of 1 GiB, in containers with 128 MiB of memory
  long_test . -tags docker ./test/compose -run '^TestRestoreInImage$' -backup-mib 1024 "$@" ;;
compose-production) ## The page on Compose in production, and its runbooks under traffic, on three Docker engines
  long_test . -tags docker ./test/compose -run '^TestProduction$' "$@" ;;
soak) ## An hour of mixed load and an operator's steps, on containers with 512 MiB of memory, with a plot in out/soak
  long_test . -tags docker ./test/soak -timeout 0 "$@" ;;

## Suites that run only on request
simulate) ## New simulator seeds for SOAK (5m)
  go run ./cluster/internal/sim/simulate -source fsm -time "${SOAK:-5m}" "$@" ;;
elections) ## A saturated cluster must keep its leader for 30 minutes
  harness elections "$@" ;;
faults-backlog) ## Replaced nodes and damaged payloads under a large backlog on full disks; needs 4 GiB
  harness matrix --workloads backlog --faults "replace kill lag partition power-one power-all" -- --time 2m --every 4s --patience 5m "$@" ;;
faults-sqs) ## FAULTS against standard and FIFO queues of the SQS API
  harness matrix --workloads sqs-standard,sqs-fifo --faults "$faults drop-answers lossy,lag" -- "${pace[@]}" "$@" ;;
faults-all) ## Every workload with every fault: about 10 hours, divided by PARALLEL (2)
  harness matrix --parallel "${PARALLEL:-2}" -- --time 60s --rate 50 "$@" ;;

help) awk -F '[) ]*## ' '/^## / { print $2 ":" } /^[a-z-]+\) ## / { printf "  make test-%-15s %s\n", $1, $2 }' tools/suites.sh ;;
*)
  echo "There is no suite \"$suite\". \"make test-help\" lists them." >&2
  exit 2
  ;;
esac
