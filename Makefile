# Build, test and release targets. Run `make` to list them.

GO        ?= go
IMAGE     ?= spoolraft:latest
FUZZTIME  ?= 10s
BENCHTIME ?= 1s
FAULTS    ?= kill-leader pause partition hung-fsync power-all wipe clock
FAULTTIME ?= 20s
LINKDELAY ?= 5ms
SOAK      ?= 5m
PARALLEL  ?= 2
PYTHON    ?= python3
STOPS     ?= 100
RUN       := $(shell date +%Y%m%d-%H%M%S)
STATIC     = CGO_ENABLED=0 $(GO) build -trimpath -ldflags='-s -w'
# The analyzers have a module of their own, so that their dependencies stay out
# of ours.
TOOL       = $(GO) tool -modfile=tools/go.mod
# HIDE runs tests without the programs that they must ask for. NEED asks on behalf of a script.
HIDE       = $(CURDIR)/tools/hide-tools.sh
NEED       = $(GO) run ./internal/testtool/need
# $(call GOTEST,NAME) runs go test and keeps its events for the list of skipped tests. Vet is part of lint.
GOTEST     = $(TOOL) gotestsum --format standard-quiet --hide-summary skipped --jsonfile out/test/$(1).json --raw-command -- $(HIDE) $(GO) -C $(or $(2),.) test -json -vet=off
COMPOSE    = $(shell docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose)
VENV       = out/python/venv
TS         = clients/typescript
PYTHON_SRC = $$(git ls-files --cached --others --exclude-standard '*.py')
MODULES    = $(dir $(shell git ls-files '*go.mod' ':!tools'))
# These packages start no goroutines, and the race detector makes their tests several times slower.
SEQUENTIAL    = ./fsm ./snapshot ./cluster/internal/stalecopy ./test/arch
# The tests of these packages drive servers that are built without the race detector, so it would only watch the tests.
DRIVERS       = ./test/console ./test/limits ./test/monitoring ./test/operations ./test/proxies ./test/readme ./docs/examples ./fsm/internal/planted
# The race detector makes these take minutes, so only make nightly runs them with it.
SIMULATOR     = ./cluster/internal/sim
EXHAUSTIVE    = SQSReachesEveryMessage|CrashPoints.*|EveryCorruptedByte.*|$(BULKY)
BULKY         = OverloadedHardwareStillCompletesSends|OnlyTheLargestHolderOfKeysIsRefused|RequestsAreChargedBeforeTheyAreProposed
RACE_PACKAGES = $$($(GO) list ./... | grep -vFx "$$($(GO) list $(SEQUENTIAL) $(DRIVERS) $(SIMULATOR))")
# go test starts packages in the order given. These go first, so that none of them ends up running alone.
SLOWEST       = ./cluster ./cmd/spoolraft ./httpapi ./channel/kafka ./test/workers ./cmd/spoolraft/internal/cli
# These are the parts of make test, and each can run alone. A large stage keeps two cores busy. The small
# ones mostly wait or use one core, so three run at a time. Docker must not run beside the console's tests,
# because Chromium drops its requests when a network interface appears.
LARGE_STAGES = test-norace test-race
SMALL_STAGES = test-containers test-clients test-deploy test-python test-typescript test-sqs test-race-fsm test-exhaustive test-compare
NIGHTLY      = vulncheck simulate planted-fsm planted fuzz crashpoints faults faults-delayed test-race-slow test-upgrades test-runbooks test-schedules \
               test-sqs-clients test-workers test-npm-git test-limits test-overload test-fanout test-kafka test-kubernetes test-restore

# Tests build releases and planted bugs in temporary directories. Without paths in the
# object files, all of these builds share one cache. Without debug information, they compile and link faster.
export GOFLAGS += -trimpath -ldflags=-w -gcflags=github.com/spoolraft/spoolraft/...=-dwarf=false
# A program with the race detector otherwise sleeps for a second before it exits.
export GORACE += atexit_sleep_ms=0

.DEFAULT_GOAL := help
.PHONY: help build dev up down test nightly vulncheck check test-race test-norace test-exhaustive test-race-slow test-upgrades test-race-fsm test-deploy test-compare test-containers lint-python test-clients test-python pytest test-sqs test-sqs-clients test-workers python-env test-short test-limits test-overload test-fanout test-kafka test-compose test-kubernetes manifest test-restore crashpoints pictures faults faults-delayed faults-backlog faults-sqs faults-all elections simulate planted planted-fsm lint fmt fuzz bench bench-sqs measure-recovery compare cover image release clean

help: ## List the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@echo
	@echo "Every target needs Go. lint needs Python and Node, and test a C compiler; up, image and test-compose need Docker with Compose."

build: ## Build bin/spoolraft
	$(STATIC) -o bin/spoolraft ./cmd/spoolraft

dev: build ## Build and run a local three-node cluster with temporary data, until Ctrl-C
	bin/spoolraft dev --nodes 3 --faults

up: image ## Build the image and start the three-node Compose cluster
	SPOOLRAFT_IMAGE=$(IMAGE) $(COMPOSE) up -d

down: ## Stop the Compose cluster and keep its volumes
	$(COMPOSE) down

test: ## Run every test that this machine can run, and list the ones that were skipped
	@rm -rf out/test && mkdir -p out/test
	echo $(SMALL_STAGES) | xargs -n 1 -P 3 $(MAKE) --no-print-directory
	$(MAKE) --no-print-directory -j1 $(LARGE_STAGES)
	@tools/list-skipped.sh

nightly: ## Run the checks that are too slow for CI, and continue after a failure; takes hours, and needs root and Docker
	$(MAKE) --no-print-directory --keep-going -j1 $(NIGHTLY)

vulncheck: ## Look up the code that the server calls in Go's vulnerability database
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./cmd/spoolraft

check: ## Lint and test what has changed since BASE (where the branch left main), and its dependents for up to LIMIT (115) seconds
	@tools/check.sh $(BASE)

# Tests of real processes mostly wait, so more of them run at a time than there are cores.
test-race: out/test
	$(GO) test ./channel/kafka/kafkatest # downloads Kafka before the tests that need it
	$(call GOTEST,race) -race -p 3 -timeout 1h -skip '^Test(Compose|RestoreInImage|RealServer|$(EXHAUSTIVE))$$' $(SLOWEST) $(RACE_PACKAGES)

# Without the race detector, httpapi also validates every response against the OpenAPI document, and jepsen runs real servers.
test-norace: out/test
	$(call GOTEST,norace) -p 4 -timeout 1h ./jepsen $(DRIVERS) $(SIMULATOR) $(SEQUENTIAL) ./httpapi

test-exhaustive: out/test
	$(call GOTEST,exhaustive) -timeout 1h -run '^Test($(EXHAUSTIVE))$$' ./cluster

test-race-slow:
	$(GO) test -race -count=1 -timeout 1h $(SIMULATOR) ./cluster ./httpapi

.PHONY: test-runbooks
test-runbooks: ## Run the systemd runbooks in long random sequences, with new seeds
	$(GO) test -count=1 -timeout 2h ./test/operations -run TestSequences -seed $$(date +%s) -sequences 6 -rounds 3

test-upgrades: ## Upgrade from each release through every mix of old and new nodes, with rollbacks
	$(GO) test -count=1 -timeout 20m ./cmd/spoolraft -run TestUpgrade -every-mix

test-race-fsm: out/test
	$(call GOTEST,race-fsm) -race -run 'LikeTheModel$$' ./fsm -rapid.checks=10 # these read images beside a running machine

test-deploy: out/test
	$(call GOTEST,deploy,test/deploy) -count=1 ./... # the cache would miss a change to the chart or the server

test-compare: out/test
	$(call GOTEST,compare,test/compare) ./...

test-containers: out/test
	SPOOLRAFT_TEST_COMPOSE=1 $(call GOTEST,compose) -count=1 -timeout 1h ./test/compose

out/test:
	@mkdir -p $@

test-clients: ## Check the OpenAPI document against a node and generated clients; needs Python, Node and a JDK with Maven
	$(NEED) python3 node npm java javac mvn -- test/clients/run.sh

test-python: ## Test the Python package against a real cluster, and its installation; needs Python
	$(NEED) python3 -- $(MAKE) --no-print-directory pytest

pytest: python-env
	cd clients/python && $(HIDE) ../../$(VENV)/bin/python -B -m pytest -q -p no:cacheprovider

test-sqs: out/test ## Test the SQS and SNS APIs with the AWS SDKs for Go, Python and JavaScript; needs Python and Node
	$(call GOTEST,sqs,test/sqs) -count=1 -parallel 8 -timeout 1h . # these tests mostly wait

test-sqs-clients: ## Lint and run the SQS and SNS clients in every language; also needs Rust, a JDK with Maven, micromamba and Debian 12's AWS clients
	test/sqs/clients/lint.sh
	$(GO) -C test/sqs test -count=1 -v -timeout 1h -run 'TestClients|TestTheDeathOfALeader' . -all-clients

test-workers: ## Run the scenarios for all workers, with STOPS (100) stops under load; needs Python and Node
	$(GO) test -count=1 -v -timeout 20m ./test/workers -stops $(STOPS)

python-env: $(VENV)/installed

$(VENV)/installed: clients/python/requirements-dev.txt
	$(PYTHON) -m venv --clear $(VENV)
	$(VENV)/bin/pip install -q --disable-pip-version-check -r $<
	@touch $@

.PHONY: typescript test-typescript test-npm-git compare-bullmq
typescript: $(TS)/dist/index.js ## Check and compile the TypeScript package; needs Node

$(TS)/dist/index.js: $(TS)/node_modules/.package-lock.json $(TS)/tsconfig.json $(wildcard $(TS)/src/*.ts $(TS)/src/*/*.ts)
	rm -rf $(TS)/dist
	$(TS)/node_modules/.bin/tsc --project $(TS) --strict --noEmitOnError

%/node_modules/.package-lock.json: %/package-lock.json
	cd $* && npm ci --ignore-scripts --no-audit --no-fund --loglevel error >&2

test-typescript: ## Test the TypeScript package against a real server, and its installation; needs Node
	mkdir -p out/typescript && $(GO) run -exec cp ./cmd/spoolraft out/typescript/spoolraft # unlike build, run caches the linked program
	SPOOLRAFT_BINARY="$(CURDIR)/out/typescript/spoolraft" $(NEED) node npm -- sh -c 'make -s typescript && cd $(TS) && node --test --test-reporter spec --test-timeout 600000 test/*.test.mjs'

test-npm-git: ## Run the tutorial with the TypeScript package installed from a Git URL
	FROM_GIT=1 $(GO) test -count=1 ./test/operations -run TestPages/tutorial

compare-bullmq: build typescript test/compare/bullmq/node_modules/.package-lock.json ## Compare the TypeScript worker with BullMQ; needs Node and Redis
	$(NEED) node redis-server -- node test/compare/bullmq/compare.mjs bin/spoolraft $(ARGS)

test-short: ## Run the tests that start no processes or containers
	$(GO) test -short ./...

test-limits: ## Send requests at several limits at once to small nodes, with new seeds; needs root
	$(GO) test -count=1 -timeout 2h ./test/limits -run Together -seed $$(date +%s) -seeds 30 -rounds 8 $(ARGS)

test-overload: ## Overload tenants with 200 seeds, and print the worst wait and share
	$(GO) test -count=1 -v -timeout 1h ./fsm -run TestOverload -overload-seeds 200

.PHONY: test-schedules
test-schedules: ## Run a one-second schedule through 20 leader kills, 20 partitions and a full restart
	$(GO) test -count=1 -v -timeout 30m ./cmd/spoolraft -run TestScheduleThroughFaults -schedule-kills 20

test-fanout: ## Publish 20,000 keyed messages to three queues while responses are dropped and leaders are killed
	$(GO) test -count=1 -v -timeout 30m ./test/fanout -publishes 20000 -kills 10

test-kafka: ## Consume Kafka topics into queues for SOAK (5m), while nodes and brokers fail, and after a recreation, truncation, isolation and restore; needs a JDK with Maven
	$(GO) test -count=1 -v -timeout 0 -run '^TestKafka$$' ./cmd/spoolraft -soak $(SOAK)

test-compose: ## Run three containers through kills, pauses and partitions; needs Docker with Compose
	SPOOLRAFT_TEST_COMPOSE=1 $(GO) test -count=1 -v -timeout 20m ./test/compose

test-kubernetes: ## Give the chart and its page to a real Kubernetes API server on loopback; needs micromamba, or Helm and Kubernetes' programs
	$(GO) -C test/deploy test -count=1 -v -timeout 30m -tags apiserver -run TestAPIServer .

manifest: ## Generate deploy/kubernetes.yaml from the Helm chart; needs Helm or micromamba
	@mkdir -p out
	helm=$$($(NEED) helm) && [ -n "$$helm" ] && HELM=$$helm tools/render-manifest.sh > out/kubernetes.yaml
	mv out/kubernetes.yaml deploy/kubernetes.yaml

test-restore: ## Back up, verify and restore 1 GiB inside the image, in containers with 128 MiB of memory; needs Docker
	SPOOLRAFT_TEST_COMPOSE=1 $(GO) test -count=1 -v -timeout 20m -run '^TestRestoreInImage$$' ./test/compose -backup-mib 1024

pictures: ## Save screenshots of the console and the dashboard in out/pictures
	@rm -rf out/pictures && mkdir -p out/pictures
	$(GO) test -count=1 -artifacts -outputdir out/pictures ./test/console
	$(GO) test -count=1 -run TestEveryPanel -artifacts -outputdir out/pictures ./test/monitoring
	@find out/pictures -type f -exec mv {} out/pictures \; && rm -r out/pictures/_artifacts

crashpoints: ## Simulate a power loss after each disk operation of a node; needs /dev/fuse and root
	CRASHPOINTS=all $(GO) test -count=1 -v -timeout 2h -run TestCrashPoints ./cluster

faults: build ## Run the fault harness on real processes: each of FAULTS for FAULTTIME (20s); needs /dev/fuse and root
	$(GO) run ./jepsen matrix --binary bin/spoolraft --workloads mixed,delivery --faults "$(FAULTS)" --out out/faults-$(RUN) -- --time $(FAULTTIME) --every 4s

faults-delayed: build ## Run FAULTS and more power losses with LINKDELAY (5ms) between nodes and slow fsyncs; needs /dev/fuse and root
	$(GO) run ./jepsen matrix --binary bin/spoolraft --workloads mixed,delivery --faults "$(FAULTS) power-majority power-hung power-one,kill-leader lossy,transfer" --out out/faults-delayed-$(RUN) -- --time $(FAULTTIME) --every 4s --link-delay $(LINKDELAY) --fsync-delay 20ms

faults-backlog: build ## Replace nodes and damage payloads under a large backlog on full disks, for 2 minutes per further fault; needs /dev/fuse, root and 4 GiB
	$(GO) run ./jepsen matrix --binary bin/spoolraft --workloads backlog --faults "replace kill lag partition power-one power-all" --out out/faults-backlog-$(RUN) -- --time 2m --every 4s --patience 5m

faults-sqs: build ## Run FAULTS against standard and FIFO queues through the SQS API; needs /dev/fuse and root
	$(GO) run ./jepsen matrix --binary bin/spoolraft --workloads sqs-standard,sqs-fifo --faults "$(FAULTS) drop-answers lossy,lag" --out out/faults-sqs-$(RUN) -- --time $(FAULTTIME) --every 4s

faults-all: build ## Run every workload with every fault for a minute each: about 10 hours, divided by PARALLEL (2)
	$(GO) run ./jepsen matrix --binary bin/spoolraft --parallel $(PARALLEL) --out out/faults-all-$(RUN) -- --time 60s --rate 50

elections: build ## Saturate a cluster with 10 ms links and slow fsyncs for 30 minutes (ARGS='--time 1m'), and fail on any election; needs /dev/fuse and root
	$(GO) run ./jepsen elections --binary bin/spoolraft --out out/elections-$(RUN) $(ARGS)

simulate: ## Simulate clusters under faults with new seeds for SOAK (5m); ARGS=-help lists the options
	$(GO) run ./cluster/internal/sim/simulate -time $(SOAK) $(ARGS)

planted-fsm: ## Plant bugs in the state machine, one at a time, and check that its tests find each
	$(GO) run ./fsm/internal/planted

planted: ## Plant bugs in the server, one at a time, and check that the fault harness or the simulator finds each; needs /dev/fuse and root
	$(GO) run ./jepsen planted --out out/planted

lint: lint-python typescript ## Check the Go modules, Python, TypeScript, JavaScript, shell scripts and workflows, the architecture and the exported Go API
	@files=$$(gofmt -l $$(git ls-files '*.go')); [ -z "$$files" ] || { echo "not formatted, run make fmt:"; echo "$$files"; exit 1; }
	tools/lint-scripts.sh
	$(GO) -C tools mod tidy -diff
	@set -e; staticcheck=$$($(TOOL) -n staticcheck); export GOOS=linux; for module in $(MODULES); do \
	  (set -x; cd $$module; $(GO) mod tidy -diff; $(GO) vet -tags apiserver ./...; $$staticcheck -tags apiserver ./...); \
	done
	GOOS=darwin $(GO) build -o /dev/null ./cmd/spoolraft # used for development
	GOOS=windows $(GO) build -o /dev/null ./cmd/spoolraft # used for development
	GOOS=windows $(GO) vet ./durable ./cmd/spoolraft/internal/...
	$(GO) test ./test/arch
	tools/check-api.sh

lint-python: python-env
	$(VENV)/bin/ruff format --check $(PYTHON_SRC)
	$(VENV)/bin/ruff check $(PYTHON_SRC)
	$(VENV)/bin/mypy --strict --config-file clients/python/pyproject.toml --cache-dir out/python/mypy clients/python/src clients/server

fmt: python-env ## Format the code
	$(VENV)/bin/ruff format $(PYTHON_SRC)
	gofmt -w $$(git ls-files '*.go')

fuzz: ## Run each fuzz target for FUZZTIME (10s)
	@set -e; for dir in $$(git grep -lE '^func Fuzz' -- '*_test.go' | xargs -n1 dirname | sort -u); do \
	  for target in $$(cat $$dir/*_test.go | sed -n 's/^func \(Fuzz[A-Za-z0-9_]*\)(.*/\1/p'); do \
	    echo "$$dir $$target"; $(GO) test -vet=off -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 20x ./$$dir; \
	  done; \
	done

bench: ## Run the benchmarks, BENCHTIME (1s) each
	$(GO) test -run '^$$' -bench . -benchmem -benchtime $(BENCHTIME) ./...

bench-sqs: ## Compare the throughput of the SQS API, with signatures, to that of /v1, and SNS to SQS
	$(GO) test -run '^$$' -bench . -benchtime 1x ./test/sqsspeed

measure-recovery: ## Measure replacement, catch-up, repair and scrubbing with a large backlog; ARGS='-size 256 -binary PATH' varies it; needs Linux and root
	$(GO) test -run '^$$' -bench . -benchtime 1x -timeout 0 ./test/recovery -disk 1024 $(ARGS)

compare: ## Compare with NATS JetStream, RabbitMQ and Kafka, and print Markdown tables; ARGS=-help lists the options; needs Linux, for RabbitMQ micromamba, and for Kafka a JDK and Maven
	@$(GO) test -count=1 -v -run TestKafkaIsInstalled ./channel/kafka/kafkatest >&2 # downloads Kafka, or says why it cannot
	@$(STATIC) -o out/compare/spoolraft ./cmd/spoolraft
	@CGO_ENABLED=0 $(GO) -C test/compare build -o ../../out/compare/ . github.com/nats-io/nats-server/v2
	@out/compare/compare -spoolraft out/compare/spoolraft -nats out/compare/nats-server -rabbitmq "$$($(NEED) rabbitmq-server)" $(ARGS)

cover: ## Write out/cover.html: which lines the tests run
	@mkdir -p out
	$(GO) test -short -coverprofile out/cover.out -coverpkg ./... ./...
	$(GO) tool cover -html out/cover.out -o out/cover.html
	@$(GO) tool cover -func out/cover.out | tail -n 1

image: ## Build the image (IMAGE, spoolraft:latest) from a binary built here
	@rm -rf out/image && mkdir -p out/image/data
	$(STATIC) -o out/image/spoolraft ./cmd/spoolraft
	docker build --target host --tag $(IMAGE) .

release: ## Build dist/: binaries for Linux and macOS with SBOMs, images, the chart, wheels and npm packages; VERSION checks their versions, and PLATFORMS selects some
	tools/release.sh $(VERSION)

clean: ## Remove what was built here
	rm -rf bin out dist $(TS)/dist $(TS)/node_modules test/compare/bullmq/node_modules
