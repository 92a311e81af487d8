# Fastpaca Context Store. `make help` lists the targets.
#
# Two commands do it all on a fresh machine with Go and make: `make run` and `make test`.

GO      ?= go
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -s -w -X main.version=$(VERSION)
BIN     ?= bin/fastpaca
PREFIX  ?= /usr/local
DESTDIR ?=
DATA    ?= priv/raft
# Only this machine. LISTEN=:4000 serves others, too: set FASTPACA_API_KEY then.
LISTEN  ?= 127.0.0.1:4000
# How long each fuzz target runs under `make fuzz`. Go would spend most of that on making new inputs shorter.
FUZZTIME ?= 30s

.DEFAULT_GOAL := help
.PHONY: help build install dist sdk run clean
.PHONY: test test-all test-deps precompile check vet-darwin unit race race-few race-clusters race-others sweeps untimed skips slowest
.PHONY: integration test-archive test-sdk test-model test-browser test-packages e2e sim
.PHONY: sim-long planted jepsen jepsen-long jepsen-short build-faults build-older jepsen-plant perturb upgrade-all
.PHONY: archive-outage silence proxies bench bench-quick bench-peers fuzz
# The suites have deadlines, and share bin/.
.NOTPARALLEL:

help: ## list the targets
	@awk -F':.*## ' '/^[a-z0-9-]+:.*## /{printf "  %-15s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# Without the history's stamp a checkout, an archive of it and deploy/Dockerfile give the same bytes.
build: ## build the static binary bin/fastpaca
	CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=false -ldflags '$(LDFLAGS)' -o '$(BIN)' ./cmd/fastpaca

# Builds only where there is no binary: root, who installs, often has no Go.
$(BIN):
	$(MAKE) build

# systemd reads units below /usr and /usr/local only. A configuration that is there stays.
install: $(BIN) ## install what make build built, below PREFIX (/usr/local), with the systemd unit
	install -d '$(DESTDIR)$(PREFIX)/bin'
	install -m 0755 '$(BIN)' '$(DESTDIR)$(PREFIX)/bin/fastpaca'
ifneq ($(and $(filter Linux,$(shell uname)),$(filter /usr /usr/local,$(PREFIX))),)
	install -d '$(DESTDIR)$(PREFIX)/lib/systemd/system' '$(DESTDIR)/etc/fastpaca'
	for unit in fastpaca.service fastpaca-backup.service fastpaca-backup.timer; do \
		sed 's|/usr/local/bin/|$(PREFIX)/bin/|' deploy/$$unit >'$(DESTDIR)$(PREFIX)/lib/systemd/system/'$$unit && \
		chmod 0644 '$(DESTDIR)$(PREFIX)/lib/systemd/system/'$$unit || exit 1; \
	done
	test -e '$(DESTDIR)/etc/fastpaca/fastpaca.env' || install -m 0640 deploy/fastpaca.env '$(DESTDIR)/etc/fastpaca/fastpaca.env'
endif

DIST_TARGETS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
dist: ## archives, .deb, .rpm and Helm chart of a release, with checksums, in dist/
	rm -rf dist
	GO='$(GO)' MAKE='$(MAKE)' deploy/dist.sh dist '$(VERSION)' $(DIST_TARGETS)

sdk: ## the clients as packages for npm and pip, in dist/
	mkdir -p dist
	cd sdk/typescript && npm ci --ignore-scripts --no-audit --no-fund && npm pack --pack-destination ../../dist
	if python=$$(sdk/python/test-envs.sh path oldest 2>/dev/null); then "$$python" -m build --no-isolation --outdir dist sdk/python; \
	  else python3 -m build --outdir dist sdk/python; fi

run: build ## build, then serve one node on 127.0.0.1:4000 with its data in priv/raft
	./bin/fastpaca server --listen '$(LISTEN)' --raft-data-dir '$(DATA)'

test: check unit ## everything that needs only Go, in about 10 minutes once compiled
	@$(RUNNER) others bin/ci/unit.jsonl

test-all: test race integration e2e untimed sim jepsen-short vet-darwin ## every suite; needs make test-deps

test-deps: ## install what make test-all needs: Debian packages (as root or by sudo), Python environments, Helm, llama-server
	.ci/install-packages
	sdk/python/test-envs.sh
	deploy/tools/helm.sh install
	e2e/gateway/llama/server.sh install

# The compiler, the linker and the linters take a seventh less time if they collect less often.
LAZY_GC := GOGC=400
# The flags of `make build`, so that the binary, the linters and the tests share compiled packages.
# Any other flag, also in a build that a test starts, compiles the standard library once more.
TRIMPATH := GOFLAGS="$$($(GO) env GOFLAGS) -trimpath -buildvcs=false"
STATIC := CGO_ENABLED=0 $(TRIMPATH)
RUNNER := $(STATIC) $(GO) run ./internal/suite/runner
# Prints a line for each package, then the output of the failed tests. Each target's events go to a file.
REPORTER := bin/gotestsum
REPORT = $(REPORTER) --no-color --format-hide-empty-pkg --format-icons text --hide-summary skipped --jsonfile bin/ci/$@.jsonl --
# `make check` has vetted the tests. Go's test cache does not notice a new server binary.
TEST = FASTPACA_BIN='$(abspath $(BIN))' $(LAZY_GC) $(REPORT) -exec 'env -u GOGC' -vet=off -count=1 $(TESTFLAGS)
# FASTPACA_TEST_ALL enables the tests that call suite.Need.
# SUITE is for tests that drive other processes, which the race detector cannot see into.
SUITE = FASTPACA_TEST_ALL=1 $(STATIC) $(TEST) -p 2 -timeout 14m
# By default, a program with the race detector sleeps for a second before it exits.
RACE = FASTPACA_TEST_ALL=1 CGO_ENABLED=1 $(TRIMPATH) GORACE="atexit_sleep_ms=0 $$GORACE" $(TEST) -race -p 2 -timeout 20m

# e2e/script, e2e/surface and e2e/transport need only Go, so `make test` runs all their tests.
SDK_PKGS = $(shell $(GO) list ./e2e/... ./sdk/... | grep -vE '/e2e/(browser|script|surface|transport)$$') \
  ./cmd/lint/scripts ./jepsen/released/clients
# Every package runs under the race detector unless it is named here, because it only drives other
# processes or has no concurrency. `make test`, `make integration` or `make e2e` runs those.
NO_RACE := /(jepsen|cmd/lint|deploy|sdk|e2e)(/|$$)|/(raft|cluster/place|cluster/found|internal/suite/(runner|typecheck))$$
NO_RACE := $(NO_RACE)|/(store/body|bench/chart|bench/hist|internal/(backoff|bitfix|sse|utf))$$
NO_RACE := $(NO_RACE)|/(window|window/selector|shard/state/legacy|store/edit|transfer/chatfile|internal/jsonscan|feature/markdown)$$
# The first two lists run whole clusters in one process, and the detector makes each idle Raft group
# costly. In all lists the longest packages come first, so that none is left to run alone at the end.
RACE_FEW := ./cmd/fastpaca/node ./cluster ./shard
RACE_CLUSTERS := ./archive ./cmd/fastpaca
RACE_OTHERS = ./httpd ./archive/s3 ./wal ./e2e/transport \
  $(filter-out $(shell $(GO) list $(RACE_FEW) $(RACE_CLUSTERS)),$(shell $(GO) list ./... | grep -vE '$(NO_RACE)'))
# $(call callers,Sweep) is a regular expression for the tests that call suite.Sweep, and
# $(call caller-pkgs,Sweep) lists their packages.
caller-files = $(shell grep -rlw --include='*_test.go' --exclude-dir=bin 'suite\.$(1)' .)
caller-pkgs = $(sort $(dir $(caller-files)))
callers = '^($(shell awk -F '[^A-Za-z0-9_]' '/^func Test/ { name = $$2 } $$2 == "suite" && $$3 == "$(1)" { print name }' \
  $(caller-files) | paste -s -d '|' -))$$'
# $(call tests-of,./archive) is a regular expression for all tests of the packages.
tests-of = '^($(shell awk -F '[^A-Za-z0-9_]' '/^func (Test|Fuzz|Example)/ { print $$2 }' $(addsuffix /*_test.go,$(1)) | paste -s -d '|' -))$$'

$(REPORTER): deploy/tools/gotestsum/go.mod
	$(STATIC) $(GO) build -modfile=$< -o $@ gotest.tools/gotestsum

# .ci/run ends with this: a test that every suite skipped must be listed.
skips:
	$(RUNNER) skips .ci/skips.txt bin/ci/*.jsonl

slowest: ## list the 20 slowest tests of the suites that have run
	$(RUNNER) slowest bin/ci/*.jsonl

check: ## gofmt, vet and staticcheck
	@out="$$(find . \( -name bin -o -name node_modules \) -prune -o -name '*.go' -print | xargs "$$($(GO) env GOROOT)/bin/gofmt" -l)" && \
	  if [ -n "$$out" ]; then echo "gofmt wants to change:"; echo "$$out"; exit 1; fi
	$(STATIC) $(LAZY_GC) $(GO) vet ./...
	$(STATIC) $(LAZY_GC) $(GO) tool staticcheck ./...

vet-darwin: ## check that the product, the tests and their helpers compile for macOS
	$(STATIC) $(GO) run ./internal/suite/typecheck darwin

# The longest packages come first, so that none is left to run alone at the end. Tests of servers
# often wait, so four packages run at a time.
unit: build $(REPORTER) ## the tests of make test, without the linters
	$(STATIC) $(TEST) -p 4 ./httpd ./shard ./cluster ./jepsen ./e2e/gateway ./shard/state ./window ./tokenize ./wal ./...

race: race-few race-clusters race-others sweeps ## all concurrent code under the race detector, with the long tests and test-archive

# With 16 shards. `make unit` and `make sweeps` run these tests with 256, without the detector.
race-few: build $(REPORTER)
	$(RACE) -p 3 -tags fewshards $(RACE_FEW)

# With 256 shards on two cores, tests miss their deadlines if more than two packages run at a time.
race-clusters: build $(REPORTER)
	$(RACE) -run $(call callers,AllShards)'|'$(call tests-of,$(RACE_CLUSTERS)) $(call caller-pkgs,AllShards) $(RACE_CLUSTERS)

race-others: build $(REPORTER)
	$(RACE) -p 3 $(RACE_OTHERS)

sweeps: build $(REPORTER)
	$(SUITE) -p 4 -run $(call callers,Sweep) $(call caller-pkgs,Sweep)

# The timeout allows for .ci/run, which runs this at low priority.
untimed: $(REPORTER) ## long searches and checkers that have no deadline
	$(SUITE) -timeout 40m -run $(call callers,Untimed) $(call caller-pkgs,Untimed)

test-archive: build $(REPORTER) ## Postgres, PgBouncer and S3
	$(RACE) ./archive/... ./cmd/fastpaca/node

integration: build $(REPORTER) ## the next three suites at once, except what make untimed runs
	FASTPACA_TEST_REST=1 $(SUITE) -skip $(call callers,Untimed) ./e2e/conformance ./e2e/browser ./sdk/python ./deploy $(SDK_PKGS)

test-sdk: build $(REPORTER) ## the TypeScript and Python clients, and their linters
	$(SUITE) $(SDK_PKGS)

test-model: build $(REPORTER) ## conversations with llama-server, or with the provider in FASTPACA_TEST_MODEL_URL; part of test-sdk
	$(SUITE) ./e2e/gateway -run '^TestModel$$'

test-browser: build $(REPORTER) ## the console and the examples in Chromium
	$(SUITE) ./e2e/browser

test-packages: build $(REPORTER) ## deb, rpm, Helm chart, Dockerfile, Prometheus rules, workflows; needs root
	$(SUITE) ./deploy

e2e: build $(REPORTER) ## the real binary: upgrades, faults, a full disk (needs root), the manual's commands
	FASTPACA_TEST_REST=1 $(SUITE) -p 1 -parallel 4 ./jepsen ./jepsen/released

# .ci/run runs this at low priority, while tests that mostly wait leave the processors idle.
precompile: $(REPORTER) ## fill the caches with the tools and packages that the suites would otherwise build or install
	-$(SUITE) -timeout 40m -run '^TestInstall$$' ./e2e/script
	$(STATIC) $(LAZY_GC) $(GO) run ./archive/testserver/install
	CGO_ENABLED=1 $(TRIMPATH) $(LAZY_GC) $(GO) list -race -test -deps -export -tags fewshards $(RACE_FEW) >/dev/null
	CGO_ENABLED=1 $(TRIMPATH) $(LAZY_GC) $(GO) list -race -test -deps -export $(call caller-pkgs,AllShards) $(RACE_CLUSTERS) $(RACE_OTHERS) >/dev/null
	$(STATIC) $(LAZY_GC) $(GO) tool -modfile=deploy/tools/go.mod -n nfpm

# The timeout allows for .ci/run, which runs this at low priority.
sim: $(REPORTER) ## whole clusters in one goroutine each, 100 seeds; a failing one prints the line that replays it
	$(STATIC) $(TEST) -timeout 80m -run 'Test(Unusual)?Seeds$$' ./jepsen/sim -seeds=100

SEEDS ?= 20000
FIRST ?= 1
sim-long: ## the same, SEEDS seeds from FIRST on
	$(GO) test -count=1 -timeout 48h ./jepsen/sim -run 'Test(Unusual)?Seeds$$' -v -first=$(FIRST) -seeds=$(SEEDS)

planted: ## bugs built in on purpose: the simulation must find each
	$(GO) test -count=1 -timeout 30m -tags planted ./raft ./jepsen/sim -run 'Planted' -v

# The server with a disk and a clock that can be broken; with the tag planted it has bugs built in (jepsen/README.md).
build-faults:
	$(STATIC) $(GO) build -tags '$(TAGS)' -ldflags '$(LDFLAGS)' -o $(FAULTS_BIN) ./jepsen/faulty
TAGS :=
FAULTS_BIN := bin/fastpaca-faults

# The same of the newest release (jepsen/released), for clusters of mixed versions.
build-older:
	$(GO) run ./jepsen/released/older bin/fastpaca-older

JEPSEN_SEED ?= 0
jepsen: build-faults build-older ## real processes through every fault, 3 and then 5 nodes, about 12 minutes; jepsen/out has the report
	nice -n 5 $(GO) run ./jepsen/run -nodes 3 -duration 5m -archive -seed $(JEPSEN_SEED)
	nice -n 5 $(GO) run ./jepsen/run -nodes 5 -older= -duration 6m -archive -seed $(JEPSEN_SEED)

jepsen-long: build-faults build-older ## the same, an hour each
	nice -n 5 $(GO) run ./jepsen/run -nodes 3 -duration 1h -archive -seed $(JEPSEN_SEED)
	nice -n 5 $(GO) run ./jepsen/run -nodes 5 -older= -duration 1h -archive -seed $(JEPSEN_SEED)

jepsen-short: build-faults $(REPORTER) ## thirteen faults in a fixed order on 3 nodes, about 90 s; first the harness' own tests
	$(RACE) ./jepsen/run/... ./jepsen/faults ./jepsen/perturb/...
	$(STATIC) nice -n 5 $(GO) run ./jepsen/run -short -seed 1

PLANT ?= guard_ignored
jepsen-plant: TAGS := planted
jepsen-plant: FAULTS_BIN := bin/fastpaca-planted
jepsen-plant: build-faults ## hunt for a bug that is built in: PLANT=name of internal/planted/names.go, ten minutes at most
	nice -n 5 $(GO) run ./jepsen/run -plant $(PLANT) -bin bin/fastpaca-planted -seed 1

PERTURB ?= 100
PERTURB_PKGS ?= ./shard/... ./cluster/... ./httpd/... ./wal/... ./archive/... ./cmd/fastpaca
perturb: ## tests of a copy of the product with pauses between its statements, at odds of 1 in PERTURB; about half an hour
	$(GO) run ./jepsen/perturb -out bin/perturbed
	cd bin/perturbed && $(GO) build ./... && FASTPACA_TEST_ALL=1 PERTURB=$(PERTURB) CGO_ENABLED=1 nice -n 5 $(GO) test -race -count=1 -timeout 60m $(PERTURB_PKGS)

upgrade-all: build ## clusters of each release to this build and back, node by node under load; about 12 minutes
	FASTPACA_TEST_ALL=1 FASTPACA_BIN=$(CURDIR)/bin/fastpaca $(GO) test -count=1 -timeout 30m -v -run 'TestReleases|TestClusterUpgrade' ./jepsen -releases

archive-outage: build ## Postgres stops for a minute under load, frozen and killed; about 6 minutes
	FASTPACA_TEST_ALL=1 FASTPACA_BIN=$(CURDIR)/bin/fastpaca $(GO) test -count=1 -timeout 30m -v -run TestArchiveOutage ./cmd/fastpaca/node -outage 1m

proxies: build ## Chromium behind nginx, haproxy and Caddy with the files of deploy/proxy; about 5 minutes
	FASTPACA_TEST_ALL=1 FASTPACA_BIN=$(CURDIR)/bin/fastpaca $(GO) test -count=1 -timeout 30m -v -run TestProxies ./e2e/browser -proxies

silence: build ## streams of the usual client libraries, over 100 s in which nobody writes
	FASTPACA_TEST_ALL=1 FASTPACA_BIN=$(CURDIR)/bin/fastpaca $(GO) test -count=1 -timeout 15m -v ./e2e/streams -silence 100s

bench: build ## speed as ratios to baselines measured in the same run; writes bench/out/result.json
	$(GO) run ./bench

bench-quick: build ## the same, shorter and coarser
	$(GO) run ./bench -quick

# PEERS=-quick takes three minutes.
bench-peers: ## turns beside Redis and Postgres, appends beside Redis and NATS; nine minutes, writes bench/out/
	cd bench/peers/nats && CGO_ENABLED=0 $(GO) build -o $(CURDIR)/bin/nats-server github.com/nats-io/nats-server/v2
	$(GO) run ./bench -only turns,peers -out bench/out/peers.json $(PEERS)
PEERS ?=

fuzz: ## every fuzz target in turn, FUZZTIME each
	@set -e; for p in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz' || true); do \
	    echo "== $$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x $$p; done; done

clean: ## remove what was built (not the data)
	rm -rf bin dist bench/out
