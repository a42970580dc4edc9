# Build, test and release targets. Run `make` to list them.

GO        ?= go
IMAGE     ?= spoolraft:latest
GOARCH    ?= $(shell $(GO) env GOARCH)
BENCHTIME ?= 1s
PYTHON    ?= python3
STATIC     = CGO_ENABLED=0 $(GO) build -trimpath -ldflags='-s -w'
NEED       = $(GO) run ./test/support/testtool/need
COMPOSE    = $(shell docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose)
VENV       = out/python/venv
TS         = clients/typescript
SITE       = out/docs
PYTHON_SRC = $$(git ls-files --cached --others --exclude-standard '*.py')
MODULES    = $(dir $(shell git ls-files '*go.mod' ':!tools'))
# The analyzers have a module of their own, so that their dependencies stay out of ours.
TOOL       = $(GO) tool -modfile=tools/go.mod
# These suites of tools/suites.sh also run without the prefix "test-".
SHORTHANDS = simulate faults planted elections fuzz faults-delayed faults-backlog faults-sqs faults-all planted-fsm crashpoints

.DEFAULT_GOAL := help
.PHONY: help build dev up down image packages release clean test test-all nightly $(SHORTHANDS) lint fmt cover docs manifest pictures \
        bench benchmarks compare bench-sqs measure-recovery measure-catch-up compare-bullmq compare-celery python-env typescript

help:
	@awk -F ':.*## ' '/^[a-z%-]+:.*## / { sub("%", "SUITE", $$1); printf "  make %-11s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## Build bin/spoolraft
	$(STATIC) -o bin/spoolraft ./cmd/spoolraft

dev: build ## Run a local three-node cluster with temporary data, until Ctrl-C
	bin/spoolraft dev --nodes 3 --faults

up: image ## Build the image and start the three-node Compose cluster; needs Docker
	SPOOLRAFT_IMAGE=$(IMAGE) $(COMPOSE) up -d

down: ## Stop the Compose cluster and keep its volumes
	$(COMPOSE) down

image: ## Build the Linux image (IMAGE, spoolraft:latest) for this processor, or for GOARCH; needs Docker
	@rm -rf out/image && mkdir -p out/image/data
	GOTOOLCHAIN=$$(GO=$(GO) tools/patched-go.sh || echo local) GOOS=linux GOARCH=$(GOARCH) $(STATIC) -o out/image/spoolraft ./cmd/spoolraft
	docker build --platform linux/$(GOARCH) --file tools/prebuilt.Dockerfile --tag $(IMAGE) out/image

test: ## Run the quick tests, which need only Go
	@tools/test.sh quick

test-all: ## Run lint and all tests but the nightly ones, and name those that lack a tool
	@tools/test.sh all

test-%: ## Run one suite with ARGS, as in make test-python; make test-help lists the suites
	@tools/test.sh $* -- $(ARGS)

nightly: ## Run what is too slow for test-all; takes hours, and needs root and Docker
	@tools/test.sh $(or $(NIGHTLY),nightly)

simulate: ## Simulate clusters under faults with new seeds for SOAK (5m); ARGS=-help lists the options
faults: ## Run the fault harness on real processes; needs /dev/fuse and root
$(SHORTHANDS): %: test-%

lint: python-env typescript ## Run the linters, the type checkers and the check of the Go client's names; needs Python, Node and ShellCheck
	@files=$$(gofmt -l $$(git ls-files '*.go')); [ -z "$$files" ] || { echo "not formatted, run make fmt:"; echo "$$files"; exit 1; }
	$(VENV)/bin/ruff format --check $(PYTHON_SRC)
	$(VENV)/bin/ruff check $(PYTHON_SRC)
	$(VENV)/bin/mypy --strict --config-file clients/python/pyproject.toml --cache-dir out/python/mypy clients/python/src clients/python/tools clients/server
	tools/lint-scripts.sh
	$(TS)/node_modules/.bin/tsc --allowJs --noEmit --strict --target esnext --module esnext --lib esnext,dom \
	  $$(grep -lx '// @ts-check' httpapi/console/files/*.js)
	$(GO) -C tools mod tidy -diff
	@set -e; staticcheck=$$($(TOOL) -n staticcheck); export GOOS=linux GOGC=400; for module in $(MODULES); do \
	  (set -x; cd $$module; $(GO) mod tidy -diff; $(GO) vet -tags apiserver,browser,docker ./...; $$staticcheck -tags apiserver,browser,docker ./...); \
	done
	GOOS=darwin GOARCH=arm64 $(GO) vet $$(tools/suites.sh quick-packages) ./cmd/spoolraft ./test/support/testreport ./test/support/testtool/need
	tools/check-api.sh

fmt: python-env ## Format the code
	$(VENV)/bin/ruff format $(PYTHON_SRC)
	gofmt -w $$(git ls-files '*.go')

cover: ## Print the share of the server's statements that the quick tests run, and write out/cover.html
	@mkdir -p out
	$(GO) test -vet=off -coverprofile out/cover.out -coverpkg "$$($(GO) list -deps ./cmd/spoolraft | grep "^$$($(GO) list -m)/" | paste -sd , -)" ./... \
	  >out/cover.log || { sed 's/coverage: .*//' out/cover.log; exit 1; }
	$(GO) tool cover -html out/cover.out -o out/cover.html
	@$(GO) tool cover -func out/cover.out | tail -n 1

bench: ## Run the Go benchmarks, BENCHTIME (1s) each
	$(GO) test -run '^$$' -bench . -benchmem -benchtime $(BENCHTIME) ./...

benchmarks: ## Repeat the manual's benchmarks, beside the release whose source is in BASELINE if that is set; needs Linux
	tools/benchmarks.sh $(BASELINE)

compare: ## Compare with NATS JetStream, RabbitMQ and Kafka; ARGS=-help lists the options; needs Linux
	@TEST_TIER=all $(GO) test -count=1 -v -run TestKafkaIsInstalled ./test/support/kafkatest >&2 # downloads Kafka, or says why it cannot
	@$(STATIC) -o out/compare/spoolraft ./cmd/spoolraft
	@CGO_ENABLED=0 $(GO) -C test/compare build -o ../../out/compare/ . github.com/nats-io/nats-server/v2
	@out/compare/compare -spoolraft out/compare/spoolraft -nats out/compare/nats-server -rabbitmq "$$($(NEED) rabbitmq-server)" $(ARGS)

docs: $(SITE)/venv/installed tools/site/node_modules/.package-lock.json ## Build the manual's site in out/docs/site; needs Python and Node
	@rm -rf $(SITE)/pages $(SITE)/site && cp tools/site/zensical.toml $(SITE)
	$(PYTHON) tools/site/prepare.py $(SITE)/pages
	$(SITE)/venv/bin/zensical build --clean --config-file $(SITE)/zensical.toml
	@echo "Open $(SITE)/site/index.html in a browser."

manifest: ## Generate deploy/kubernetes.yaml from the chart; needs Helm
	@mkdir -p out
	cp deploy/monitoring/alerts.yml deploy/helm
	helm=$$($(NEED) helm) && [ -n "$$helm" ] && HELM=$$helm tools/render-manifest.sh > out/kubernetes.yaml
	mv out/kubernetes.yaml deploy/kubernetes.yaml

pictures: ## Save screenshots of the console and the dashboard in out/pictures
	@rm -rf out/pictures && mkdir -p out/pictures
	TEST_TIER=all $(GO) test -count=1 -tags browser -artifacts -outputdir out/pictures ./test/console
	TEST_TIER=all $(GO) test -count=1 -run TestEveryPanel -artifacts -outputdir out/pictures ./test/monitoring
	@find out/pictures -type f -exec mv {} out/pictures \; && rm -r out/pictures/_artifacts

packages: ## Build the binaries, wheels and npm packages in dist/; PLATFORMS selects some
	tools/packages.sh

release: ## Build the binaries, images, chart and packages in dist/; VERSION checks their versions, and PLATFORMS selects some
	tools/release.sh $(VERSION)

clean: ## Remove what was built here
	rm -rf bin out dist $(TS)/dist $(TS)/node_modules test/compare/bullmq/node_modules tools/site/node_modules

# docs/contributing/performance.md describes these measurements.

bench-sqs:
	$(GO) -C test/sqs test -run '^$$' -bench . -benchtime 1x -timeout 0 . $(ARGS)

measure-recovery:
	$(GO) test -run '^$$' -bench NewNode -benchtime 1x -timeout 0 ./test/recovery -backlog 1024 $(ARGS)

measure-catch-up:
	$(GO) test -run '^$$' -bench LongLog -benchtime 1x -timeout 0 ./test/recovery -entries 300000 $(ARGS)

compare-bullmq: build typescript test/compare/bullmq/node_modules/.package-lock.json
	$(NEED) node redis-server -- node test/compare/bullmq/compare.mjs bin/spoolraft $(ARGS)

compare-celery: build out/compare/venv/installed
	PYTHONPATH=$(CURDIR)/clients/python/src $(NEED) redis-server -- out/compare/venv/bin/python test/compare/python/compare.py bin/spoolraft $(ARGS)

# The development packages of the clients and the site are installed inside the checkout.

python-env: $(VENV)/installed

$(VENV)/installed: clients/python/requirements-dev.txt
$(SITE)/venv/installed: tools/site/requirements.txt
out/compare/venv/installed: test/compare/python/requirements.txt
$(VENV)/installed $(SITE)/venv/installed out/compare/venv/installed:
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/pip install -q --disable-pip-version-check --no-compile -r $^
	@touch $@

typescript: $(TS)/dist/index.js

$(TS)/dist/index.js: $(TS)/node_modules/.package-lock.json $(TS)/tsconfig.json $(wildcard $(TS)/src/*.ts $(TS)/src/*/*.ts)
	rm -rf $(TS)/dist
	$(TS)/node_modules/.bin/tsc --project $(TS) --strict --noEmitOnError

%/node_modules/.package-lock.json: %/package-lock.json
	cd $* && npm ci --ignore-scripts --no-audit --no-fund --loglevel error >&2
