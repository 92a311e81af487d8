# Fastpaca Context Store. `make help` lists the targets.
#
# Two commands do it all on a fresh machine with Go and make: `make run` and `make test`.

GO      ?= go
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
LDFLAGS := -s -w -X main.version=$(VERSION)
# The linker drops the debug information, so our packages compile faster without. deploy/Dockerfile has the same flag.
NODWARF := -gcflags=github.com/fastpaca/context-store/...=-dwarf=false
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
.PHONY: test test-mac lint test-full test-race test-e2e test-all test-long test-deps vet-darwin vulncheck searches skips slowest
.PHONY: race-most race-few race-all-shards race-window integration test-archive test-sdk test-kinds test-model test-browser test-packages e2e sim
.PHONY: sim-long planted jepsen jepsen-long jepsen-short build-faults build-older jepsen-plant perturb upgrade-all
.PHONY: test-programs test-latest test-sizes
.PHONY: test-earlier test-image test-image-deps test-nomad test-nomad-deps archive-outage silence proxies bench bench-peers fuzz
# The suites have deadlines, and share bin/.
.NOTPARALLEL:

# make help lists each target that has a description after two hashes, in the group that names it.
DAILY_TARGETS   := build|run|test|lint|clean|help
TIER_TARGETS    := test-(mac|full|race|e2e|all|deps)|slowest
PART_TARGETS    := e2e|integration|test-(archive|sdk|kinds|model|browser|packages)|jepsen-short
RELEASE_TARGETS := install|dist|sdk|vulncheck
BENCH_TARGETS   := bench.*
GROUPED_TARGETS := $(DAILY_TARGETS)|$(TIER_TARGETS)|$(PART_TARGETS)|$(RELEASE_TARGETS)|$(BENCH_TARGETS)
# $(call list-targets,PATTERN) prints the matching targets, and $(call list-targets,PATTERN,!) all others.
list-targets = awk -F':.*\#\# ' '/^[a-z0-9-]+:.*\#\# / && $(2)/^($(1)):/ {printf "  %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
help: ## list the targets
	@echo 'Every day:'
	@$(call list-targets,$(DAILY_TARGETS))
	@echo 'The other tiers of CI (docs/developing.md):'
	@$(call list-targets,$(TIER_TARGETS))
	@echo 'Parts of test-e2e:'
	@$(call list-targets,$(PART_TARGETS))
	@echo 'Longer suites:'
	@$(call list-targets,$(GROUPED_TARGETS),!)
	@echo 'Benchmarks (PERF.md):'
	@$(call list-targets,$(BENCH_TARGETS))
	@echo 'Installing and releasing:'
	@$(call list-targets,$(RELEASE_TARGETS))

# Without the history's stamp a checkout, an archive of it and deploy/Dockerfile give the same bytes.
build: ## build the static binary bin/fastpaca
	CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=false $(NODWARF) -ldflags '$(LDFLAGS)' -o '$(BIN)' ./cmd/fastpaca

# Builds only where there is no binary: root, who installs, often has no Go.
$(BIN):
	$(MAKE) build

# systemd reads units below /usr and /usr/local only. A configuration that is there stays.
install: $(BIN) ## install what make build built, below PREFIX (/usr/local), with the manual and the systemd units
	install -d '$(DESTDIR)$(PREFIX)/bin'
	install -m 0755 '$(BIN)' '$(DESTDIR)$(PREFIX)/bin/fastpaca'
	install -d '$(DESTDIR)$(PREFIX)/share/doc/fastpaca/docs'
	install -m 0644 README.md CHANGELOG.md PERF.md '$(DESTDIR)$(PREFIX)/share/doc/fastpaca'
	install -m 0644 docs/* '$(DESTDIR)$(PREFIX)/share/doc/fastpaca/docs'
ifneq ($(and $(filter Linux,$(shell uname)),$(filter /usr /usr/local,$(PREFIX))),)
	install -d '$(DESTDIR)$(PREFIX)/lib/systemd/system' '$(DESTDIR)/etc/fastpaca'
	for unit in fastpaca.service fastpaca-backup.service fastpaca-backup.timer; do \
		sed 's|/usr/local/|$(PREFIX)/|' deploy/$$unit >'$(DESTDIR)$(PREFIX)/lib/systemd/system/'$$unit && \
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
	if python=$$(sdk/python/test-envs.sh path newest 2>/dev/null); then "$$python" -m build --no-isolation --outdir dist sdk/python; \
	  else python3 -m build --outdir dist sdk/python; fi

run: build ## build, then serve one node on 127.0.0.1:4000 with its data in priv/raft
	./bin/fastpaca server --listen '$(LISTEN)' --raft-data-dir '$(DATA)'

# The flags of `make build`, so that the binary, the linters and the tests share compiled packages.
# Any other flag, also in a build that a test starts, compiles the standard library once more.
TRIMPATH := GOFLAGS="$$($(GO) env GOFLAGS) -trimpath -buildvcs=false $(NODWARF)"
STATIC := CGO_ENABLED=0 $(TRIMPATH)
RUNNER := $(STATIC) $(GO) run ./internal/testkit/suite/runner
# $(call go-test,NAME) is go test. It prints a line for each package, then the output of the failed
# tests, and keeps all events in bin/ci/NAME.jsonl. `make lint` vets the tests.
REPORTER := bin/gotestsum
go-test = $(REPORTER) --no-color --format-hide-empty-pkg --format-icons text --hide-summary skipped \
  --jsonfile bin/ci/$(1).jsonl -- -vet=off -timeout 45m $(TESTFLAGS)
WITH_BINARY := FASTPACA_BIN='$(abspath $(BIN))'
# FASTPACA_TEST_ALL enables the tests that call suite.Need. Go's test cache does not notice when their programs change.
SUITE = FASTPACA_TEST_ALL=1 $(WITH_BINARY) $(STATIC) $(call go-test,$@) -count=1 -p 2
# By default, a program with the race detector sleeps for a second before it exits.
race-test = FASTPACA_TEST_ALL=1 $(WITH_BINARY) CGO_ENABLED=1 $(TRIMPATH) GORACE="atexit_sleep_ms=0 $$GORACE" \
  $(call go-test,$(1)) -count=1 -race -short

# $(call except,PACKAGES) lists all other packages.
except = $(filter-out $(shell $(GO) list $(1)),$(shell $(GO) list ./...))
# The tests of these directories drive the binary or other programs. In each list the longest
# packages come first, so that none is left to run alone at the end.
CLIENT_PKGS := ./e2e/conformance ./sdk/... ./e2e/... ./cmd/lint/scripts ./jepsen/released/clients
BINARY_PKGS := ./jepsen ./jepsen/released ./client/...
E2E_PKGS := $(CLIENT_PKGS) $(BINARY_PKGS) ./deploy
# The project's own tools are no part of the server, so their tests wait for test-full.
TOOL_PKGS := ./bench/... ./jepsen/... ./internal/testkit/suite/... ./tokenize/internal/vocabgen ./cmd/lint
# Some tests of these need Postgres or S3.
ARCHIVE_PKGS := ./cmd/fastpaca/node ./archive/...
# These run whole clusters in one process, and have 16 shards also in test-mac. The first
# mostly waits, which the others make use of.
FEW_SHARDS := ./cmd/fastpaca/node/... ./cluster ./shard ./feature/gateway/tests ./feature/gateway ./feature/owners
# These test what a chat holds, which is the same in every shard. They have 16 shards in every tier:
# in fake time, 256 idle ones take most of the CPU.
CHAT_PKGS := ./feature/gateway/tests ./feature/gateway/chatsim ./feature/owners ./store/...
# Adds the tests that compare the tokenizer with a library that is slow to compile.
ORACLE := -tags oracle
# Every package runs under the race detector unless it is named here, because it only drives other
# processes or has no concurrency. test-race adds the Go client and the concurrent tests of window,
# and jepsen-short the fault harness.
NO_RACE := $(E2E_PKGS) ./jepsen/... ./cmd/lint ./raft ./cluster/place ./cluster/found ./window/... \
  ./shard/state/legacy ./store/body ./feature/gateway/chatsim ./feature/markdown ./cmd/fastpaca/transfer/chatfile ./bench/chart ./bench/hist \
  $(addprefix ./internal/,backoff bitfix jsonscan sse utf testkit/suite/runner testkit/suite/typecheck)

$(REPORTER): deploy/tools/gotestsum/go.mod
	$(STATIC) $(GO) build -modfile=$< -o $@ gotest.tools/gotestsum

# Tests of servers often wait, so six packages run at a time. One set of tags compiles each package once.
# ./cmd/fastpaca does not compile with fewshards, so its tests wait for test-full.
test: $(REPORTER) ## the short tests; needs only Go, and reruns only what a change affects
	@$(STATIC) $(call go-test,$@) -short -p 6 -tags fewshards ./httpd $(FEW_SHARDS) ./window ./wal ./e2e/kinds \
	  $(call except,$(E2E_PKGS) $(TOOL_PKGS) ./cmd/fastpaca)

# The linters take a seventh less time if they collect less often.
lint: vet-darwin ## gofmt, vet, staticcheck, our own rules, and a type check for macOS
	@out="$$(find . \( -name bin -o -name node_modules \) -prune -o -name '*.go' -print | xargs "$$($(GO) env GOROOT)/bin/gofmt" -l)" && \
	  if [ -n "$$out" ]; then echo "gofmt wants to change:"; echo "$$out"; exit 1; fi
	$(STATIC) GOGC=400 $(GO) vet $(ORACLE) ./...
	$(STATIC) GOGC=400 $(GO) tool staticcheck $(ORACLE) ./...
	$(STATIC) $(GO) test -vet=off ./cmd/lint

vet-darwin:
	$(STATIC) $(GO) run ./internal/testkit/suite/typecheck darwin

# httpd has no files for macOS, but serves its connections in another way there, so those tests run too.
mac-test = $(STATIC) $(call go-test,$(1)) -short -p 4 -overlay bin/as-mac/overlay.json
test-mac: $(REPORTER) ## on Linux, the short tests of the packages that differ on macOS, with its source files
	$(STATIC) GOOS=darwin GOARCH=arm64 $(GO) build ./internal/macos
	@mkdir -p bin/as-mac && $(GO) list -f '{{.Dir}}' $(FEW_SHARDS) >bin/as-mac/few
	@$(RUNNER) as-mac bin/as-mac $$($(GO) list -f '{{.Dir}}' ./...) >bin/as-mac/changed
	@failed=0; $(call mac-test,$@-httpd) -run 'Quick|Conn|Shutdown|Leave' ./httpd || failed=1; \
	  $(call mac-test,$@) $$(grep -vxFf bin/as-mac/few bin/as-mac/changed) || failed=1; \
	  $(call mac-test,$@-few) -tags fewshards $$(grep -xFf bin/as-mac/few bin/as-mac/changed) && exit $$failed

# test-e2e also runs these at full size, so .ci/run sets E2E_FOLLOWS to run them only there.
FULL_IN_E2E := $(ARCHIVE_PKGS) ./bench ./bench/scale ./cmd/fastpaca
test-full: $(REPORTER) ## the tests of make test at full size, with 256 shards, and those of the command line, the tokenizer's oracle and our tools
	@failed=0; $(STATIC) $(call go-test,$@-chats) -p 3 -tags fewshards $(CHAT_PKGS) || failed=1; \
	  $(STATIC) $(call go-test,$@) -p 4 $(ORACLE) ./cluster ./httpd ./shard ./jepsen/inputs \
	    $(call except,$(E2E_PKGS) $(CHAT_PKGS) $(if $(E2E_FOLLOWS),$(FULL_IN_E2E))) && exit $$failed

test-race: race-most race-few race-all-shards race-window ## the short tests under the race detector, with those of the archive; needs make test-deps

# The detector slows idle shards most, so each package with nodes in its own process has 16. The longest comes first.
RACE_FEW := ./feature/gateway/tests $(FEW_SHARDS) ./httpd ./archive/tests ./cluster/backup ./store/tests ./store/turn/tests ./feature/fork
race-most: build $(REPORTER)
	@$(call race-test,$@) -p 3 $(ORACLE) ./bench ./client/... ./e2e/transport $(call except,$(NO_RACE) $(RACE_FEW))

race-few: build $(REPORTER)
	@$(call race-test,$@) -p 3 -tags fewshards $(RACE_FEW)

# The tests that the last race-few has skipped because they need 256 shards, also if it failed.
race-all-shards: build $(REPORTER)
	@skipped="$$($(RUNNER) all-shards bin/ci/race-few.jsonl)" && \
	  if [ -n "$$skipped" ]; then $(call race-test,$@) -p 2 $$skipped; fi

race-window: build $(REPORTER)
	@$(call race-test,$@) -run Concurrent ./window

test-e2e: e2e integration jepsen-short ## all that needs the binary or another program; needs make test-deps and root

test-all: test lint test-mac test-full test-race test-e2e ## test, lint, test-mac, test-full, test-race and test-e2e, as CI runs them

test-long: upgrade-all jepsen planted sim searches test-sizes test-earlier test-programs test-image test-nomad ## before a release: more seeds, upgrades from every release, all faults, earlier SDKs, real programs, the image, Nomad

test-deps: ## install what make test-all needs: Debian packages (as root or by sudo), Python environments, Helm, llama-server
	.ci/install-packages
	sdk/python/test-envs.sh
	deploy/tools/helm.sh install
	e2e/gateway/llama/server.sh install

# It reads Go's vulnerability database from the internet, so no tier runs it. VULNDB=file:///DIR reads a copy.
VULNDB ?= https://vuln.go.dev
vulncheck: ## known vulnerabilities that the binary or the Go client can reach; needs the internet
	$(STATIC) $(GO) tool -modfile=deploy/tools/govulncheck/go.mod govulncheck -db '$(VULNDB)' ./cmd/fastpaca ./client

# .ci/run ends with this: a test that every tier skipped must be listed.
skips:
	$(RUNNER) skips .ci/skips.txt bin/ci/*.jsonl

slowest: ## list the 20 slowest tests of the tiers that have run
	$(RUNNER) slowest bin/ci/*.jsonl

# The archive's tests run beside those of ./jepsen, which outlast the rest by minutes.
e2e: build $(REPORTER) ## the real binary: upgrades, faults, a full disk (needs root), the manual's commands, the archive
	$(SUITE) -parallel 4 $(BINARY_PKGS) $(FULL_IN_E2E)

integration: build $(REPORTER) ## test-sdk, test-browser and test-packages at once
	$(SUITE) ./deploy $(CLIENT_PKGS)

test-archive: build $(REPORTER) ## Postgres, PgBouncer and S3
	$(SUITE) $(ARCHIVE_PKGS)

test-sdk: build $(REPORTER) ## the TypeScript and Python clients, and their linters
	$(SUITE) $(filter-out %/e2e/browser,$(shell $(GO) list $(CLIENT_PKGS)))

# Only go test -v shows the table of a test that passes.
test-kinds: $(if $(FASTPACA_BIN),,build) ## the table of default windows in each kind of chat; FASTPACA_BIN=FILE measures another build
	FASTPACA_TEST_ALL=1 FASTPACA_BIN='$(abspath $(or $(FASTPACA_BIN),$(BIN)))' $(STATIC) \
	  $(GO) test -vet=off -count=1 -timeout 30m -v ./e2e/kinds -run TestTable $(TESTFLAGS)

test-sizes: build $(REPORTER) ## chats at every limit of size through backups, exports and both archives, on a small node and a large one
	$(SUITE) ./e2e/sizes -all-sizes

test-earlier: build $(REPORTER) ## the adapters and the gateway with earlier versions of the frameworks and SDKs
	FASTPACA_TEST_EARLIER=1 $(SUITE) ./e2e/conformance ./e2e/gateway ./e2e/agents ./e2e/gosdk

test-programs: build $(REPORTER) ## LiteLLM, Open WebUI and frameworks through the gateway, and a long run of schemathesis; needs Java 25, Maven and 3 GB
	sdk/python/test-envs.sh install frameworks
	sdk/python/test-envs.sh install open-webui
	FASTPACA_TEST_PROGRAMS=1 $(SUITE) ./e2e/programs ./e2e/generated

test-latest: ## test-sdk and test-programs with the latest releases of npm's and PyPI's packages, instead of the locked ones
	export FASTPACA_TEST_LATEST="$$(date +%s)" && sdk/python/test-envs.sh upgrade && sdk/python/test-envs.sh && \
	  $(MAKE) -k test-sdk test-programs

test-model: build $(REPORTER) ## conversations with llama-server, or with the provider in FASTPACA_TEST_MODEL_URL; part of integration
	$(SUITE) ./e2e/gateway $(if $(FASTPACA_TEST_MODEL_URL),,./e2e/browser) -run '^TestModel(Bill)?$$'

test-browser: build $(REPORTER) ## the console and the examples in Chromium, and the main views in Firefox
	$(SUITE) ./e2e/browser

test-packages: build $(REPORTER) ## deb, rpm, Helm chart, Dockerfile, Prometheus rules, workflows; needs root
	$(SUITE) ./deploy

test-image: build $(REPORTER) ## the image and the Compose file under Podman; needs make test-image-deps and root
	$(GO) mod download
	compose="$$(deploy/tools/compose.sh path)" && FASTPACA_TEST_COMPOSE="$$compose" $(SUITE) ./deploy -run '^TestImageUnderAnEngine$$'

test-image-deps: ## install Podman and Docker Compose
	.ci/install-packages image
	deploy/tools/compose.sh install

test-nomad: build $(REPORTER) ## the job of deploy/nomad under a real Nomad; needs make test-nomad-deps and root
	nomad="$$(deploy/tools/nomad.sh path)" && FASTPACA_TEST_NOMAD="$$nomad" $(SUITE) ./deploy -run '^TestNomad$$'

test-nomad-deps: ## install Nomad
	deploy/tools/nomad.sh install

SEARCH = $(STATIC) $(GO) test -count=1 -timeout 1h
searches: ## property tests with more seeds than make test-full
	$(SEARCH) ./jepsen/inputs -run '^TestSequences$$' -sequences 200
	$(SEARCH) ./feature/gateway/tests -run '^Test(Differential|RolesAlternate|OneBadTurn.*)$$' -seeds 5 -seam-seeds 300 -accident-seeds 3000
	$(SEARCH) -tags fewshards ./feature/gateway/chatsim -seeds 4320
	$(SEARCH) ./feature/gateway/tests -run '^TestPurgeByAgeLosesNoNewerChat$$' -retention-seeds 40
	$(SEARCH) ./window -run '^TestContract$$' -seeds 42
	$(SEARCH) ./httpd -run '^TestPurgesFollowMoves$$' -move-seeds 2000
	$(SEARCH) -tags fewshards ./archive/tests -run '^TestIdleChatsAreNotRead$$' -quiet-for 1h
	FASTPACA_TEST_ALL=1 $(SEARCH) ./e2e/conformance -run '^TestNothingErasedReturns$$' -all-erasures
	FASTPACA_TEST_ALL=1 TASK_STEPS=300 $(SEARCH) ./e2e/conformance -run '^Test(SameAsOwnMemory|AITask)$$' -differential-seeds 100

sim: ## whole clusters in one goroutine each, 100 seeds; a failing one prints the line that replays it
	$(SEARCH) ./jepsen/sim -run 'Seeds' -seeds=100

SEEDS ?= 20000
FIRST ?= 1
sim-long: ## the same, SEEDS seeds from FIRST on
	$(GO) test -count=1 -timeout 48h ./jepsen/sim -run 'Test(Unusual)?Seeds$$' -v -first=$(FIRST) -seeds=$(SEEDS)

planted: ## bugs built in on purpose: a simulation or a directed test must find each
	$(SEARCH) -tags planted ./raft ./shard ./jepsen/sim -run 'Planted' -v

# The server with a disk and a clock that can be broken; with the tag planted it has bugs built in (jepsen/README.md).
build-faults:
	$(STATIC) $(GO) build -tags '$(TAGS)' -ldflags '$(LDFLAGS)' -o $(FAULTS_BIN) ./jepsen/faulty
TAGS :=
FAULTS_BIN := bin/fastpaca-faults

# The same of the newest release (jepsen/released), for clusters of mixed versions.
build-older:
	$(STATIC) $(GO) run ./jepsen/released/older bin/fastpaca-older

JEPSEN_SEED ?= 0
jepsen: build-faults build-older ## real processes through every fault, 3 and then 5 nodes, about 15 minutes; jepsen/out has the report
	$(STATIC) nice -n 5 $(GO) run ./jepsen/run -nodes 3 -duration 5m -archive -seed $(JEPSEN_SEED)
	$(STATIC) nice -n 5 $(GO) run ./jepsen/run -nodes 5 -older= -duration 6m -archive -seed $(JEPSEN_SEED)
	$(STATIC) nice -n 5 $(GO) run ./jepsen/run -short -faults rotate,rolling-restarts -duration 15m -seed $(JEPSEN_SEED)
	$(STATIC) $(GO) run ./jepsen/run -short -faults full-packets,flood -duration 15m -seed $(JEPSEN_SEED)

jepsen-long: build-faults build-older ## the same, an hour each
	nice -n 5 $(GO) run ./jepsen/run -nodes 3 -duration 1h -archive -seed $(JEPSEN_SEED)
	nice -n 5 $(GO) run ./jepsen/run -nodes 5 -older= -duration 1h -archive -seed $(JEPSEN_SEED)

jepsen-short: build-faults $(REPORTER) ## thirteen faults in a fixed order on 3 nodes, about 90 s; first the harness' own tests
	$(call race-test,$@) ./jepsen/run/... ./jepsen/faults ./jepsen/perturb/...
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

upgrade-all: build ## a cluster of each release to this build: the previous one node by node and back, earlier ones after a full stop
	FASTPACA_TEST_ALL=1 $(WITH_BINARY) $(SEARCH) -v -run 'TestReleases|TestClusterUpgrade|TestUpgradeAfterFullStop' ./jepsen -releases

archive-outage: build ## Postgres stops for a minute under load, frozen and killed; about 6 minutes
	FASTPACA_TEST_ALL=1 FASTPACA_BIN=$(CURDIR)/bin/fastpaca $(GO) test -count=1 -timeout 30m -v -run TestArchiveOutage ./cmd/fastpaca/node -outage 1m

proxies: build ## Chromium behind nginx, haproxy and Caddy with the files of deploy/proxy; about 5 minutes
	FASTPACA_TEST_ALL=1 FASTPACA_BIN=$(CURDIR)/bin/fastpaca $(GO) test -count=1 -timeout 30m -v -run TestProxies ./e2e/browser -proxies

silence: build ## streams of the usual client libraries, over 100 s in which nobody writes
	FASTPACA_TEST_ALL=1 FASTPACA_BIN=$(CURDIR)/bin/fastpaca $(GO) test -count=1 -timeout 15m -v ./e2e/streams -silence 100s

bench: build ## speed as ratios to baselines measured in the same run; needs Redis, Postgres, Node.js and Python (PERF.md)
	$(GO) run ./bench

# PEERS=-quick is shorter and coarser.
bench-peers: ## appends and reads beside Redis and NATS; five minutes, writes bench/out/
	cd bench/peers/nats && CGO_ENABLED=0 $(GO) build -o $(CURDIR)/bin/nats-server github.com/nats-io/nats-server/v2
	$(GO) run ./bench -only peers -out bench/out/peers.json $(PEERS)
PEERS ?=

fuzz: ## every fuzz target in turn, FUZZTIME each
	@set -e; for p in $$($(GO) list ./...); do \
	  for f in $$($(GO) test $(ORACLE) -list '^Fuzz' $$p | grep '^Fuzz' || true); do \
	    echo "== $$p $$f"; $(GO) test $(ORACLE) -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x $$p; done; done

clean: ## remove what was built (not the data)
	rm -rf bin dist bench/out
