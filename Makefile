# Everything a developer does has a target here; CI runs `make test` and `make check`.
GO     ?= go
SEED   ?= 1
SEEDS  ?= 2
BUDGET ?= 60s
TIME   ?= 60s
NODES  ?= 3
PORT   ?= 7000
DATA   ?= understudy-data
MODULE  = github.com/understudy-kv/understudy

# Much of a first `make test` is spent in the compiler. These flags omit debug information, and let the compiler, the
# linker and vet collect garbage only at a memory limit. They are passed in GOFLAGS, so that every stage, and every test
# that runs the go command, finds the same packages in the build cache. Without inlining (-l) or optimization (-N), a
# package compiles much faster, which pays for code that is large but barely runs. The last -gcflags that matches a package
# applies.
CLIENT_FLAGS = '-gcflags=github.com/redis/...=-dwarf=false -N -l'
TEST_GOFLAGS = -gcflags=all=-dwarf=false $(CLIENT_FLAGS) -ldflags=-w '-toolexec=env GOGC=off GOMEMLIMIT=1500MiB'
RACE_FLAGS   = -gcflags='all=-dwarf=false -l' -gcflags=runtime=-dwarf=false $(CLIENT_FLAGS)
SCHEMA_FLAGS = -gcflags='all=-dwarf=false -N -l' -gcflags=std=-dwarf=false

# `go tool` would ignore the compiler flags, and compile the standard library a second time.
TOOL        = $(GO) run -modfile=$(CURDIR)/go.mod
STATICCHECK = $(TOOL) honnef.co/go/tools/cmd/staticcheck

# Staticcheck, vet, tests that read compiler output and the strict build of simtest depend on the release of Go.
# With another release than CI uses, the go command downloads this one.
CI_TOOLCHAIN = go1.27.5
ifeq ($(filter go1.27%,$(shell $(GO) env GOVERSION)),)
test check static tracing interop libraries apps frontend commands coverage mutants fastmutants: export GOTOOLCHAIN = $(CI_TOOLCHAIN)
endif

.PHONY: cross-check helm systemd manual pictures everyday queues growth placement latency help build release dev test check foreground background fmt vet static unit long schemas tracing interop race sim frontend commands coverage mutants fastmutants zoo fastzoo fuzz suite hosts libraries apps switches jobs redisshake record bench bench-client bench-etcd bench-mirrors bench-rivals bench-memory chart

##@ Build and run

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / {printf "%s%s\n", gap, substr($$0, 5); gap = "\n"} \
		/^[a-z-]+:.*## / {printf "  %-12s %s\n", $$1, $$2}' Makefile

build: ## build bin/understudy
	$(GO) build -o bin/understudy ./cmd/understudy

release: ## build archives, deb and rpm packages and checksums in bin/release; TARGETS=linux/amd64 builds only that one
	GO='$(GO)' GOGC=400 cmd/release/release.sh bin/release $(TARGETS)

# The default ports of Redis and Sentinel, unless something answers there.
if-free = $(shell bash -c ': </dev/tcp/127.0.0.1/$(1)' 2>/dev/null || echo $(1))
FREE_REDIS_PORT = $(call if-free,6379)
FREE_SENTINEL_PORT = $(call if-free,26379)

dev: build ## start NODES nodes in one process; applications connect to 6379 or 26379 if they are free, and cluster clients to PORT
	@echo "Port 6379 is $(if $(FREE_REDIS_PORT),free: applications can keep their default Redis address,taken: give applications the address below)."
	bin/understudy dev --nodes $(NODES) --port $(PORT) --data-dir $(DATA) $(addprefix --standalone-port ,$(FREE_REDIS_PORT)) \
		$(addprefix --sentinel-port ,$(FREE_SENTINEL_PORT))

##@ Before a commit

# The tests have small heaps and make much garbage, so they too run faster with fewer collections.
test check: export GOGC = 400
test check: export GOFLAGS := $(shell $(GO) env GOFLAGS) $(TEST_GOFLAGS)

test: build ## the quick tests of every package, and a few seeds; needs only Go and make
	$(GO) test -short -vet=off ./...
	bin/understudy sim run calm leader-crash everything --seeds 2

check: fmt build ## the rest of CI: linters, the longest tests, the race detector, the front end, mutants and other Raft libraries
	@$(MAKE) --no-print-directory -j2 foreground background

# Many tests wait for timers. The stages without deadlines use that idle time, at a low priority, and
# print their output when they end. Emptying MAKEFLAGS keeps the stages of each group in sequence.
# There is no stage for sim, because TestCampaignDeterminism checks seed 1 of every scenario. The front end runs the same seeds.
foreground:
	@MAKEFLAGS= $(MAKE) --no-print-directory -o build long frontend commands race CONCURRENT='$(SERVING)' RACE_SKIP='$(SEQUENTIAL)' \
		SEED=1 SEEDS=1

background:
	@output=$$(MAKEFLAGS= nice -n 15 $(MAKE) --no-print-directory -o build fastmutants schemas vet static tracing interop 2>&1); \
		status=$$?; printf '%s\n' "$$output"; exit $$status

manual: ## regenerate the lists of flags, metrics, commands and checks in docs
	$(GO) test ./cmd/internal/manual -count=1 -rewrite

CHROMIUM ?= chromium

# Chromium refuses to run as root with its sandbox. The page is a local file.
pictures: build ## run the README's replay command, and save a screenshot of its page in docs/images; needs Chromium and pngquant
	dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && ln -s "$(CURDIR)/bin" "$$dir" && \
		replay=$$(grep -m 1 -o 'bin/understudy sim replay .* --html run.html' README.md) && cd "$$dir" && $$replay && \
		$(CHROMIUM) --headless $$(test "$$(id -u)" != 0 || echo --no-sandbox) --user-data-dir=profile --disable-background-networking \
			--log-level=3 --hide-scrollbars --window-size=1300,812 --virtual-time-budget=20000 \
			--screenshot="$(CURDIR)/docs/images/space-time.png" "file://$$dir/run.html"
	pngquant --force --strip --nofs --ext .png docs/images/space-time.png

record: ## record golden traces and summaries anew; read the diff before committing
	$(GO) test ./raft ./sim/campaign -rewrite

##@ Single stages of the tests

fmt: ## fail if a file is not formatted
	@files=$$(gofmt -l .); test -z "$$files" || { echo "not formatted: $$files"; exit 1; }

vet:
	$(GO) vet ./...

static: ## run staticcheck
	GOGC=400 $(STATICCHECK) ./...

# Unlike go test, gotestsum says which tests were skipped, and why. The vet target has its own run.
TESTSUM = $(TOOL) gotest.tools/gotestsum --format pkgname --format-hide-empty-pkg -- -vet=off

unit: ## all tests, including those that make test skips or shortens
	$(TESTSUM) ./...

long: ## the tests that make test skips or shortens
	tests=$$($(GO) run ./cmd/internal/longtests $$($(GO) list ./... | sed 's|^$(MODULE)|.|')) && \
		$(TESTSUM) -timeout 20m $$tests

schemas: ## check the Kubernetes manifests against the API types
	cd docs/schemas && $(GO) test -count=1 -vet=off $(SCHEMA_FLAGS) .

tracing: ## check the OpenTelemetry example
	cd docs/tracing && $(GO) vet . && $(STATICCHECK) . && $(GO) test -vet=off .

interop: ## simulate other Raft libraries, and groups that mix them with ours
	@for module in sim/interop sim/interop/etcd36; do \
		echo "$$module"; (cd $$module && $(GO) vet ./... && \
			$(STATICCHECK) ./... && $(GO) test -vet=off ./...) || exit 1; done

# The deterministic packages hold no goroutine, which cmd/internal/lint enforces, so there is nothing
# in them for the race detector to find.
# CI has time only for the packages of a server, whose tests also use the router and the client.
# The detector multiplies the memory that a heap needs, so garbage is collected at the default rate.
# The slowest package comes first, so that it does not run alone at the end.
SERVING    = ./kv/server/resp ./actors/... ./kv/server/...
# It also skips the slow tests that simulate or model a cluster on one thread, or that compare replies with Redis one at a time.
SEQUENTIAL = Simulated|WhileLeadersChange|Differential|MostDemandingLosses|SizingRule
CONCURRENT = $(SERVING) ./client/... ./kv/router/... ./cmd/...

race: ## the packages that have goroutines under the race detector, which needs a C compiler
	@if [ "$$($(GO) env CGO_ENABLED)" = 1 ]; then GOGC=100 $(TESTSUM) -race -short -skip '$(RACE_SKIP)' $(RACE_FLAGS) $(CONCURRENT); \
	else echo "race: skipped, because the race detector needs a C compiler and there is none"; fi

##@ Simulation and fuzzing

sim: build ## SEEDS seeds of every scenario; SEEDS=5000 make sim for a long run
	bin/understudy sim run --seed $(SEED) --seeds $(SEEDS)

# The strict build of simtest reaches into the Go runtime. The last -ldflags applies, so it repeats -w.
STRICT   = -tags simtest_strict '-ldflags=-w -checklinkname=0' -vet=off
FRONTEND = ./cmd/internal/blackbox/frontend

frontend: ## SEEDS seeds of every scenario, or of SCENARIOS, with Redis clients and the real front end
	$(GO) test -c $(STRICT) -o bin/frontend $(FRONTEND)
	bin/frontend -campaign -seed $(SEED) -seeds $(SEEDS) -workloads '$(WORKLOADS)' $(FLAGS) $(SCENARIOS)

commands: ## fail if the Redis clients never send some command of the table, or a Sentinel client does not fail over
	$(GO) test -count=1 $(STRICT) -run 'TestEveryCommandIsSent|TestSimulatedSentinel' $(FRONTEND)

# The counters of both campaigns are merged. Only the packages that a node runs are instrumented.
SERVER_PACKAGES = ./kv/store,./kv/collection,./kv/controller,./kv/directory,./kv/internal/...,./kv/node,./kv/pubsub,./kv/redis,./kv/router,./kv/server/resp,./raft/...
COUNTERS        = bin/coverage/counters

coverage: ## report which statements of the server SEEDS seeds of both campaigns execute
	rm -rf bin/coverage && mkdir -p $(COUNTERS)
	$(GO) build -cover -coverpkg=./cmd/understudy,$(SERVER_PACKAGES) -o bin/coverage/understudy ./cmd/understudy
	$(GO) test -c $(STRICT) -cover -coverpkg=$(SERVER_PACKAGES) -o bin/coverage/frontend $(FRONTEND)
	GOCOVERDIR=$(COUNTERS) bin/coverage/understudy sim run --repeat 0 --seed $(SEED) --seeds $(SEEDS) $(SCENARIOS)
	GOCOVERDIR=$(COUNTERS) bin/coverage/frontend -campaign -repeat 0 -seed $(SEED) -seeds $(SEEDS) $(SCENARIOS)
	$(GO) tool covdata textfmt -i=$(COUNTERS) -pkg=$(MODULE)/kv/...,$(MODULE)/raft/... -o bin/coverage/profile.txt
	$(GO) tool cover -html=bin/coverage/profile.txt -o bin/coverage/coverage.html
	@$(GO) tool covdata percent -i=$(COUNTERS) -pkg=$(MODULE)/kv/...,$(MODULE)/raft/... | \
		awk '{sub("$(MODULE)/", "", $$1); printf "%-28s %7s\n", $$1, $$3}'
	@echo "bin/coverage/coverage.html shows the statements that were missed"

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

##@ Deployment tests

hosts: build ## nodes in network namespaces, with cuts and limited links, or only the tests RUN; needs root, iproute2 and nftables
	$(GO) test -c -o bin/hosts ./cmd/internal/hosts
	bin/hosts -test.v -test.timeout 1h -test.run '$(RUN)' -program $(CURDIR)/bin/understudy -seed $(SEED) $(FLAGS)

helm: ## install, upgrade and scale the chart; needs root, the Git history, iproute2, helm, kubectl, etcd and the servers of Kubernetes
	CGO_ENABLED=0 $(GO) build -trimpath -o bin/understudy-static ./cmd/understudy
	dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && git archive 33dee11 | tar -x -C "$$dir" && \
		CGO_ENABLED=0 $(GO) build -C "$$dir" -trimpath -o $(CURDIR)/bin/understudy-released ./cmd/understudy
	$(GO) test -c -o bin/deployment ./cmd/internal/deployment
	unshare --net --pid --fork --mount-proc --kill-child bin/deployment -test.v -test.timeout 40m -test.run '^TestChart$$/$(RUN)' \
		-program $(CURDIR)/bin/understudy-static -released $(CURDIR)/bin/understudy-released

systemd: ## boot the deb package under systemd; needs root on Debian 12 for amd64, debootstrap, qemu-system-x86 and e2fsprogs
	cmd/internal/deployment/systemd.sh

##@ Redis compatibility

suite: build ## the test suite of Redis in the directory SUITE, or UNITS of it, against three nodes on PORT with PARTITIONS (1 and 16)
	@kv/internal/compat/suite/run.sh bin/understudy "$(SUITE)" $(PORT) bin/suite $(UNITS)

libraries: build ## client libraries through the kill of a leader and a rolling restart; needs what make apps needs
	$(APPS)/install.sh
	cd kv/internal/compat/libraries && npm ci --ignore-scripts --no-audit --no-fund && $(GO) vet . && \
		$(STATICCHECK) . && $(GO) test -count=1 -timeout 30m -v -run '$(RUN)' .

# How many runs of Sentinel clients share the machine. They mostly wait.
PARALLEL ?= 10

apps: build ## real applications, or only APP, against three processes whose leader is killed; see kv/internal/compat/apps/doc.go
	kv/internal/compat/apps/install.sh
	cd kv/internal/compat/apps && $(GO) vet ./... && $(STATICCHECK) ./... && \
		$(GO) build -o $(CURDIR)/bin/apps/driver ./drivers && \
		$(GO) test -count=1 -timeout 90m -parallel $(PARALLEL) -v -run 'TestApps/$(APP)' . $(if $(PARTITIONS),-partitions '$(PARTITIONS)')

SWITCHES ?= 20

switches: build ## SWITCHES restarts and failovers, and other changes of the master, or only the case RUN, under three real libraries
	$(APPS)/install.sh
	cd $(APPS) && $(GO) test -count=1 -timeout 0 -v -run 'TestSwitches/$(RUN)' . \
		-switches $(SWITCHES) -partitions '$(or $(PARTITIONS),1)' $(FLAGS)

jobs: build ## Sidekiq and Celery with redelivery through 30 kills, freezes and cuts of the master, or only the case RUN
	$(APPS)/install.sh
	cd $(APPS) && $(GO) test -count=1 -timeout 0 -parallel 4 -v -run 'TestJobs/$(RUN)' . $(FLAGS)

redisshake: build ## the steps of docs/operate/back-to-redis.md, or only the tests RUN, with the binaries SHAKE and REDIS8; needs Redis 7.0
	cd kv/internal/compat/apps/redisshake && $(GO) test -count=1 -timeout 1h -v -run '$(RUN)' . \
		-shake '$(abspath $(SHAKE))' -redis8 '$(abspath $(REDIS8))' $(FLAGS)

##@ Benchmarks

BESIDE_REDIS = $(if $(shell command -v redis-server),--redis-server redis-server)
FILL = --mix fill --keys 3000000 --connections 16 --pipeline 64 --value-bytes 200 --rounds 1
FACTORS = 1,3,5
BY_REDIS_BENCHMARK = bin/understudy bench --redis-server redis-server --redis-benchmark redis-benchmark $(FLAGS)

IDLE_KEYS = 1000000
AT_THE_LEADER = --replication-factor $(FACTORS) --partitions 1 --routing leader --idle-keys $(IDLE_KEYS) --rounds 2
# Each turn is long enough for the servers to replace their logs.
EVERYDAY = $(BY_REDIS_BENCHMARK) $(AT_THE_LEADER) --keys 20000 --duration 12s

everyday: build ## measure the commands of queues, locks and counters with redis-benchmark, beside IDLE_KEYS keys
	$(EVERYDAY) --connections 50 --value-bytes 100 --pipeline 16 \
		--mix put,counters,hashes,fields,members,push,pop,move,range,scores,ranks,events,limiter
	$(EVERYDAY) --connections 50 --value-bytes 100 --mix jobs,format
	$(EVERYDAY) --connections 20 --value-bytes 100000 --mix put --keys 500

APPS = kv/internal/compat/apps

$(APPS)/node_modules: $(APPS)/package-lock.json
	cd $(APPS) && npm ci --ignore-scripts --no-audit --no-fund

queues: build $(APPS)/node_modules ## measure BullMQ and Sidekiq beside IDLE_KEYS keys; needs npm and Sidekiq, which make apps installs
	bin/understudy bench --redis-server redis-server $(AT_THE_LEADER) \
		--connections 50 --keys 60000 --driver $(APPS)/queues/bullmq.js,$(APPS)/queues/sidekiq.rb $(FLAGS)

growth: build $(APPS)/node_modules ## measure 3, 4, 6 and 12 nodes, also with BullMQ, and draw a chart in bin/growth.svg; needs npm
	bin/understudy bench growth --driver $(APPS)/queues/bullmq.js --chart bin/growth.svg $(FLAGS)

placement: build $(APPS)/node_modules ## measure how six nodes spread uneven data and calls; needs npm and Celery, which make apps installs
	PATH="$(CURDIR)/bin/apps/python/bin:$$PATH" bin/understudy bench growth --placement all \
		--driver $(APPS)/queues/bullmq.js,$(APPS)/queues/celery_queues.py $(FLAGS)

latency: build ## measure latency with one and ten million keys (needs 10 GiB), and draw charts in bin
	for keys in 1000000 10000000; do \
		bin/understudy bench latency --keys $$keys --chart bin/latency-$$keys.svg $(BESIDE_REDIS) $(FLAGS) || exit; done

cross-check: build everyday ## measure GET and SET with redis-benchmark, for the replication factors FACTORS, everyday commands and queues
	for cluster in '1 --routing leader,follower' '16 --routing any'; do for load in '1,64' '50 --pipeline 16'; do \
		$(BY_REDIS_BENCHMARK) --replication-factor $(FACTORS) --partitions $$cluster --connections $$load \
			--mix get,put --keys 20000 --duration 4s || exit; done; done
	$(BY_REDIS_BENCHMARK) --partitions 1 --routing leader $(FILL)
	@if command -v npm >/dev/null && command -v sidekiq >/dev/null; then $(MAKE) --no-print-directory -o build queues; \
	else echo "queues: skipped, because npm or Sidekiq is not installed"; fi

CLIENT_LOAD = --reads linearizable,sequential --instances one,many --partitions 1 --mix put,95/5,get --connections 1,64 \
	--keys 20000 --duration 2s

bench-client: build ## measure the Go client beside the Redis protocol, for the replication factors FACTORS
	bin/understudy bench --client redis,go --replication-factor $(FACTORS) $(CLIENT_LOAD) $(FLAGS)
	bin/understudy bench replicas

bench-rivals:
	$(GO) build -C cmd/internal/bench/etcd -o $(CURDIR)/bin/etcd go.etcd.io/etcd/server/v3
	$(GO) build -C cmd/internal/bench/etcd -o $(CURDIR)/bin/bench-etcd .

bench-etcd: build bench-rivals ## run the same load on three nodes of etcd, which it builds, in turns with the Go client and go-redis
	bin/bench-etcd --program bin/understudy --etcd bin/etcd --client go,go-redis $(CLIENT_LOAD) $(FLAGS)

bench-mirrors: build bench-rivals ## measure the Go client's mirrors, in turns with etcd and with the client-side cache of rueidis
	bin/bench-etcd mirrors --program bin/understudy --etcd bin/etcd $(FLAGS)

bench: build bench-client ## drive clusters of three processes, in turns with redis-server if there is one
	bin/understudy bench --partitions 1,16 --routing any,leader,follower,replica $(BESIDE_REDIS)
	bin/understudy bench --partitions 1,16 --routing leader --mix put,worker --connections 1 $(BESIDE_REDIS)
	bin/understudy bench --partitions 1 --routing leader $(FILL) $(BESIDE_REDIS)
	$(if $(BESIDE_REDIS),$(MAKE) cross-check FACTORS=3)
	$(if $(shell command -v npm),$(MAKE) growth,bin/understudy bench growth)
	bin/understudy bench commands $(BESIDE_REDIS)
	bin/understudy bench latency $(BESIDE_REDIS)
	bin/understudy bench latency --compare

bench-memory: build ## measure peak memory at budgets of 512 MiB and 4 GiB (needs 14 GiB), and eviction
	bin/understudy bench budget --loads all
	bin/understudy bench budget --budget 4GiB
	bin/understudy bench eviction $(BESIDE_REDIS)
	bin/understudy bench memory --types hash --elements 5000000 --sizes 5 $(BESIDE_REDIS)
	bin/understudy bench --partitions 1 --mix script,function,xadd,publish --connections 64 --value-bytes 16 $(BESIDE_REDIS)
	bin/understudy bench keyspace
	bin/understudy bench archive --partitions 1
	$(if $(BESIDE_REDIS),bin/understudy bench migration)

chart: build ## measure replication factors 1, 3 and 5 against redis-server, and draw a chart in bin/throughput.svg
	bin/understudy bench --redis-server redis-server --replication-factor 1,3,5 --routing leader,replica --duration 2s \
		--chart bin/throughput.svg
