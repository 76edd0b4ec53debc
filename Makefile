# Everything a developer does has a target here; CI runs `make test` and nothing else.
GO     ?= go
SEEDS  ?= 2
BUDGET ?= 60s
TIME   ?= 60s
NODES  ?= 3
PORT   ?= 7000
DATA   ?= understudy-data

# The compiler and the analyzers run faster when they collect garbage less often.
TOOL_GC = GOGC=400

.PHONY: help build release dev test foreground background fmt vet static unit schemas interop race sim mutants fastmutants zoo fastzoo fuzz suite libraries apps record bench chart

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z]+:.*## / {printf "  %-11s %s\n", $$1, $$2}' Makefile

# The tests and the mutants use the same build flags, so that each package is compiled only once.
build: ## build bin/understudy
	$(TOOL_GC) $(GO) build -o bin/understudy ./cmd/understudy

release: ## build archives, deb and rpm packages and checksums in bin/release; TARGETS=linux/amd64 builds only that one
	GO='$(GO)' $(TOOL_GC) cmd/release/release.sh bin/release $(TARGETS)

dev: build ## start NODES nodes in one process; Redis clients connect to PORT
	bin/understudy dev --nodes $(NODES) --port $(PORT) --data-dir $(DATA)

test: fmt build ## everything CI checks
	@$(MAKE) --no-print-directory -j2 foreground background

# Many tests wait for timers. The stages without deadlines use that idle time, at a low priority, and
# print their output when they end. Emptying MAKEFLAGS keeps the stages of each group in sequence.
foreground:
	@MAKEFLAGS= $(MAKE) --no-print-directory -o build unit interop race sim CONCURRENT='$(SERVING)'

background:
	@output=$$(MAKEFLAGS= nice -n 15 $(MAKE) --no-print-directory -o build vet static schemas fastmutants 2>&1); \
		status=$$?; printf '%s\n' "$$output"; exit $$status

fmt: ## fail if a file is not formatted
	@files=$$(gofmt -l .); test -z "$$files" || { echo "not formatted: $$files"; exit 1; }

vet:
	$(TOOL_GC) $(GO) vet ./...

static: ## run staticcheck
	$(TOOL_GC) $(GO) tool staticcheck ./...

# Unlike go test, gotestsum says which tests were skipped, and why. The vet target has its own run.
TESTSUM = $(GO) tool gotestsum --format pkgname --format-hide-empty-pkg -- -vet=off

unit: ## all tests
	$(TESTSUM) ./...

# Without optimisation the types of Kubernetes compile faster.
schemas: ## check the Kubernetes manifests against the API types
	cd docs/schemas && $(GO) test -count=1 -vet=off -gcflags='k8s.io/...=-N -l' .

interop: ## simulate other Raft libraries, and groups that mix them with ours
	@for module in sim/interop sim/interop/etcd36; do \
		echo "$$module"; (cd $$module && $(GO) vet ./... && \
			$(GO) tool -modfile=$(CURDIR)/go.mod staticcheck ./... && $(GO) test -vet=off ./...) || exit 1; done

# The deterministic packages hold no goroutine, as a test in docs sees to, so there is nothing
# in them for the race detector to find.
# CI has time only for the packages of a server, whose tests also use the router and the client.
SERVING    = ./actors/... ./kv/server/...
CONCURRENT = $(SERVING) ./client/... ./kv/router/... ./cmd/...

race: ## the packages that have goroutines under the race detector, which needs a C compiler
	@if [ "$$($(GO) env CGO_ENABLED)" = 1 ]; then $(TESTSUM) -race -short $(CONCURRENT); \
	else echo "race: skipped, because the race detector needs a C compiler and there is none"; fi

sim: build ## SEEDS seeds of every scenario; SEEDS=5000 make sim for a long run
	bin/understudy sim run --seeds $(SEEDS)

mutants: build ## plant known bugs one by one and hunt each for BUDGET of CPU time
	bin/understudy sim mutants --budget $(BUDGET)

fastmutants: build ## hunt the known bugs that are caught soon
	bin/understudy sim mutants --fast --budget $(BUDGET)

zoo: mutants
fastzoo: fastmutants

fuzz: ## run every fuzz target for TIME
	@for package in $$($(GO) list ./...); do \
		for target in $$($(GO) test -list '^Fuzz' $$package | grep '^Fuzz'); do \
			echo "$$package $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime $(TIME) $$package || exit 1; done; done

suite: build ## the test suite of Redis in the directory SUITE, or UNITS of it, against three nodes on PORT
	@kv/server/resp/suite.sh bin/understudy "$(SUITE)" $(PORT) bin/suite $(UNITS)

libraries: build ## client libraries against three processes whose leader is killed; needs redis-cli and npm
	cd kv/server/resp/libraries && npm ci --ignore-scripts --no-audit --no-fund && $(GO) vet . && \
		$(GO) tool -modfile=$(CURDIR)/go.mod staticcheck . && $(GO) test -count=1 -v .

apps: build ## real applications, or only APP, against three processes whose leader is killed; see docs/applications.md
	kv/server/resp/apps/install.sh
	cd kv/server/resp/apps && $(GO) vet ./... && $(GO) tool -modfile=$(CURDIR)/go.mod staticcheck ./... && \
		$(GO) build -o $(CURDIR)/bin/apps/driver ./drivers && $(GO) test -count=1 -timeout 60m -v -run 'TestApps/$(APP)' .

record: ## record golden traces and summaries anew; read the diff before committing
	$(GO) test ./raft ./sim/campaign -rewrite

BESIDE_REDIS = $(if $(shell command -v redis-server),--redis-server redis-server)

bench: build ## drive clusters of three processes, in turns with redis-server if there is one
	bin/understudy bench --partitions 16,64 $(BESIDE_REDIS)
	bin/understudy bench --partitions 1 --mix script,xadd,publish --connections 64 --value-bytes 16 $(BESIDE_REDIS)
	bin/understudy bench keyspace
	$(if $(BESIDE_REDIS),bin/understudy bench migration)

chart: build ## measure replication factors 1, 3 and 5 against redis-server, and redraw the chart in docs/benchmarks.md
	bin/understudy bench --redis-server redis-server --replication-factor 1,3,5 --routing leader,replica --duration 2s \
		--chart docs/images/throughput.svg
