# What a checkout needs: Go, make and git. The linter is built from tools/go.mod. CONTRIBUTING.md says what to run when.
# make help prints the text after ## on a target's line, under the headings that begin with ##@.

# Debug information takes an eighth of the time to compile. Every target has the same flags, so that all share the build
# cache. For a debugger, build with the go command itself.
export GOFLAGS := -gcflags=all=-dwarf=false -ldflags=-w $(shell go env GOFLAGS)

# The compiler needs a fifth less CPU if it collects garbage only when its heap is large.
GO := GOGC=off GOMEMLIMIT=1GiB go

PACKAGES ?= ./...
FUZZTIME ?= 10000x
SHARE    ?= 0/1
LINTER   := bin/golangci-lint

# Every target but those in bin/ is a command.
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*\#\# .*/\1/p' Makefile)

##@ Every day

help: ## List the targets.
	@awk -F ':.*## ' '/^##@/ { print "\n" substr($$0, 5) } /^[a-z-]+:.*## / { printf "  %-14s %s\n", $$1, $$2 }' Makefile

build: ## Build bin/cpnode.
	$(GO) build -o bin/cpnode ./cmd/cpnode

# The product is every folder with Go packages but the harness and the benchmark. Of test/, three packages check the product.
HARNESS := bench deploy jepsen test tools
FOLDERS := $(sort $(foreach file,$(wildcard */*.go */*/*.go),$(firstword $(subst /, ,$(file)))))
PRODUCT := $(patsubst %,./%/...,$(filter-out $(HARNESS),$(FOLDERS))) ./test/checks/layers ./test/checks/model ./test/e2e/manual

# The long tests are those that ask testing.Short(), or have the build tag long. The value of TESTFLAGS is not expanded, so that
# a pattern can end in $.
SHORT ?= -short

test: ## Run the product's short tests. PACKAGES=./store selects others, and TESTFLAGS=-run=NAME goes to go test.
	go run ./test/framework/suite $(SHORT) $(value TESTFLAGS) $(if $(filter file,$(origin PACKAGES)),$(PRODUCT),$(PACKAGES))

test-all: ## Run the long tests too, and those of the fault harness and the benchmark.
	go run ./test/framework/suite -tags=long $(value TESTFLAGS) $(PACKAGES)

lint: $(LINTER) ## Run the linter, which includes go vet.
	$(LINTER) run --allow-parallel-runners ./...

all: build lint test ## Build, lint and test.

docs: ## Write the pages that are made from code.
	go generate ./api
	go run ./cmd/cpnode config reference > docs/configuration.md
	go run ./cmd/cpnode config reference --tuning > docs/tuning.md
	go test ./cmd/cpnode -count=1 -run '^TestMonitoring$$/^reference$$' -update
	go test ./broker -count=1 -run '^TestAPIVersionsPage$$' -update-page
	go test ./internal/kafka/groupconfig -count=1 -run '^TestTheManualShowsTheTable$$' -update

clean: ## Remove bin/ and dist/.
	rm -rf bin dist

##@ Deeper tests

# make lint does the vetting. On a busy machine, the largest packages need more than Go's default timeout of 10 minutes.
RACE := go test -race -short -vet=off -count=1 -timeout=20m

race: ## Run the short tests of PACKAGES with the race detector.
	$(RACE) $(PACKAGES)

# The tests on simulated time use one core each, so the longest come first.
RACY_CORE := ./broker ./broker/internal/write ./broker/internal/read ./broker/group ./broker/internal/clientconn ./broker/internal/link \
	./fsm ./pruner ./purger ./raftnode/peer ./api/sessions ./switch ./worker
RACY_REST := ./server ./broker/merge/... ./api ./archive ./broker/brokertest

race-core: ## Run the race detector on Raft, and on the broker's writes, reads and groups.
	$(RACE) $(RACY_CORE)
	$(RACE) -run 'Reads|Close|Overload|Answer|SameState' ./raftnode
	$(RACE) -run 'Stream|Snapshot|Close|Received|Readers' ./store

# The short seed has both kinds of tables, the mirror and the scrub. With the race detector, a seed takes half a minute of CPU or more.
# In the long seed the leader loses the bucket, so the health checks must withdraw its broker and move the leadership.
RACE_SIM      := go run -race -tags synctests ./jepsen/sim/run --brokers --tries 0 --limit 20m
RACE_FEATURES := tables,upserts,rewrites,erasures,mirror,damage

race-brokers: ## Run the race detector on simulated clusters with tables, the mirror, the scrub and a broker that becomes unhealthy.
	$(RACE_SIM) --with $(RACE_FEATURES) --seed 2
	$(RACE_SIM) --long --seed 477

race-some: race-core ## Run race-core, and the tests of whole servers, merging, the HTTP API and the archive.
	$(RACE) $(RACY_REST)

golden: build ## Replay the recorded traces with the built binary.
	bin/cpnode replay --verify --feature-level 2 test/testdata/golden/*.jsonl
	bin/cpnode replay --verify --feature-level 3 test/testdata/golden/level-3/*.jsonl test/testdata/golden/datapath-*.jsonl
	bin/cpnode replay --verify --feature-level 4 test/testdata/golden/level-3/*.jsonl test/testdata/golden/level-4/*.jsonl test/testdata/golden/datapath-*.jsonl
	bin/cpnode replay --verify --feature-level 5 test/testdata/golden/level-5/*.jsonl
	bin/cpnode replay --verify --feature-level 6 test/testdata/golden/level-5/*.jsonl test/testdata/golden/level-6/*.jsonl
	bin/cpnode replay --verify --feature-level 7 test/testdata/golden/level-3/maintenance-*.jsonl test/testdata/golden/level-6/*.jsonl test/testdata/golden/level-7/*.jsonl
	bin/cpnode replay --verify --feature-level 8 test/testdata/golden/level-8/*.jsonl
	bin/cpnode replay --verify --feature-level 9 test/testdata/golden/level-9/*.jsonl
	bin/cpnode replay --verify --feature-level 10 test/testdata/golden/level-10/*.jsonl

# A run that is bounded by time would end red now and then, though nothing was found.
fuzz: ## Run every fuzz target FUZZTIME times.
	@git grep -o -E '^func Fuzz\w+' -- '*_test.go' | sed 's/:func / /' | while read -r file target; do \
		package=./$$(dirname "$$file"); \
		echo "== $$package $$target"; \
		go test -vet=off -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 100x "$$package" || exit 1; \
	done

fuzz-long: ## Run every fuzz target ten times as often.
	@$(MAKE) --no-print-directory fuzz FUZZTIME=100000x

cover: ## Measure the test coverage of PACKAGES.
	mkdir -p bin
	go test -coverprofile bin/cover.out $(PACKAGES)
	go tool cover -func bin/cover.out | tail -1

mutants: ## Break the code in one place after the other; a named test must notice each. SHARE=3/64 runs a part.
	go run ./test/checks/mutants -share $(SHARE)

##@ Faults (docs/failure-testing.md)

sim: ## Simulate the control plane under faults for a minute.
	go run ./jepsen/sim/run --for 60s

sim-long: ## Simulate it for half an hour.
	go run ./jepsen/sim/run --for 30m

sim-brokers: ## Simulate whole clusters with Kafka clients for three minutes.
	go run -tags synctests ./jepsen/sim/run --brokers --for 3m

sim-reach: ## Report the packages and the named situations that ten minutes of those seeds reach on one core.
	mkdir -p bin
	go run -tags synctests ./jepsen/sim/run --brokers --seed 1 --for 10m --parallel 1 --reach bin/reach.out

# The gate repeats the same seeds. Without --seed, each of these commands begins at a random seed, and prints it.
sim-new: ## Simulate the control plane and whole clusters for 45 minutes from new seeds, some with the race detector.
	go run ./jepsen/sim/run --for 5m
	go run -tags synctests ./jepsen/sim/run --brokers --for 30m
	$(RACE_SIM) --for 10m

sim-exact: ## Check that --exact repeats a seed exactly. It compiles everything again with a patched runtime.
	go test -run '^TestExact$$' ./jepsen/sim/run

sim-seeded: ## Check that the simulator finds its seeded bugs.
	go run ./jepsen/seeded -only simulated:

# The run and its verdict are left in RUN. OLD names the binary of the previous release for the workload scaling.
WORKLOAD ?= general
FAULTS   ?= $(if $(filter general all,$(WORKLOAD)),all)
FOR      ?= $(duration.$(WORKLOAD))
RUN      ?= $(shell mktemp -u -d -t jepsen-XXXXXX)

# A workload that is not listed here meets each of its faults once.
duration.general      := 5m
duration.schemas      := 10m
duration.mirror       := 15m
duration.scaling      := 15m
duration.tables       := 15m
duration.upserts      := 15m
duration.compaction   := 30m
duration.groups       := 30m
duration.shares       := 30m
duration.transactions := 30m

jepsen: ## Run real processes under faults. It takes WORKLOAD=transactions, FAULTS=kill,cut, FOR=10m, STORE=directory and RUN=DIR.
	go run ./jepsen $(strip --workloads $(WORKLOAD) $(if $(FAULTS),--faults $(FAULTS)) $(if $(FOR),--for $(FOR)) \
		$(if $(STORE),--store $(STORE)) $(if $(OLD),--old "$(OLD)")) $(RUN)

# The gate leaves these workloads to the simulator, which finds the bugs that their quick faults find.
jepsen-quick: ## Run the quick faults of the workloads tables and progress, for a minute each.
	go run ./jepsen --workloads tables --faults quick $(RUN)-tables
	go run ./jepsen --workloads progress --franz-go --faults quick $(RUN)-progress

##@ With other programs (docs/failure-testing.md says what each needs)

# Kafka clients that others wrote take the same steps against a node, or the broker at ADDR; Kafka Streams and
# Connect follow. Without ADDR they also meet crashes, brokers that come and go, a restore and compaction, franz-go runs
# its own tests of the consumer protocol, and responses are compared with those of Apache Kafka.
clients: build ## Run Kafka clients, applications and query engines against a node, or against the broker at ADDR.
	test/e2e/clients/run "$(ADDR)"
	test/e2e/clients/applications "$(ADDR)"
	$(if $(ADDR),,BROKERS=3 KILL_EVERY=60 test/e2e/clients/applications)
	$(if $(ADDR),,test/e2e/clients/scaling)
	$(if $(ADDR),,test/e2e/clients/zones)
	$(if $(ADDR),,test/e2e/clients/restore)
	$(if $(ADDR),,test/e2e/clients/flink-restore)
	$(if $(ADDR),,test/e2e/clients/spark-restore)
	$(if $(ADDR),,test/e2e/clients/compacted)
	$(if $(ADDR),,test/e2e/clients/copied)
	$(if $(ADDR),,test/e2e/clients/upgrade)
	$(if $(ADDR),,test/e2e/clients/rolling)
	$(if $(ADDR),,test/e2e/clients/groups)
	$(if $(ADDR),,test/e2e/clients/tools)
	$(if $(ADDR),,test/e2e/clients/collector)
	$(if $(ADDR),,test/e2e/clients/shares)
	$(if $(ADDR),,test/e2e/clients/streams-groups)
	$(if $(ADDR),,test/e2e/clients/franz-go-suite)
	$(if $(ADDR),,test/e2e/clients/librdkafka-suite)
	$(if $(ADDR),,test/e2e/clients/latency)
	$(if $(ADDR),,test/e2e/clients/listeners)
	$(if $(ADDR),,test/e2e/clients/quotas)
	$(if $(ADDR),,test/e2e/clients/errors)
	$(if $(ADDR),,test/e2e/clients/oauth)
	$(if $(ADDR),,test/e2e/clients/logins)
	$(if $(ADDR),,test/e2e/clients/connecting)
	$(if $(ADDR),,test/e2e/clients/schemas)
	$(if $(ADDR),,test/e2e/clients/tables)
	$(if $(ADDR),,test/e2e/clients/glue)
	$(if $(ADDR),,test/e2e/clients/copies)
	$(if $(ADDR),,test/e2e/clients/avro-compatibility)
	$(if $(ADDR),,test/e2e/clients/connect)
	$(if $(ADDR),,test/e2e/clients/migration)
	$(if $(ADDR),,test/e2e/clients/rehearsal)
	$(if $(ADDR),,test/e2e/clients/schemas-migration)
	$(if $(ADDR),,test/e2e/clients/sr-suite)
	$(if $(ADDR),,test/e2e/clients/wordcount 60 3)
	$(if $(ADDR),,test/e2e/differential/run)

conformance: build ## Run Apache Kafka's own integration tests. ONLY=Transactions selects by name, and SHARE=1/4 runs a part.
	SHARE=$(SHARE) test/e2e/conformance/run '$(value ONLY)'

stores: build ## Run the object stores' acceptance suite, and a node, on MinIO, Garage, Ceph, SeaweedFS, Azurite and fake-gcs-server.
	test/e2e/stores/run
	STORES_ONLY='minio azurite fake-gcs-server' test/e2e/stores/run test/e2e/stores/acceptance

page: build ## Check the web UI's types, and use it in Chromium. It needs npm, and leaves its pictures in bin/page.
	cd test/e2e/browser && npm ci --silent --ignore-scripts && npx --no tsc
	go run ./test/e2e/browser

rules: ## Check and test the alert rules; promtool is in Debian's package prometheus.
	promtool check config --syntax-only deploy/prometheus/prometheus.yml
	promtool check rules deploy/prometheus/rules.yml
	promtool test rules deploy/prometheus/rules_test.yml

tutorial-test: build ## Run the commands of README and the tutorial, on cpnode's default ports.
	test/e2e/manual/run

guide-test: build ## Follow the rest of the guide, mostly on containers with systemd. It needs rsyslog-kafka.
	test/e2e/manual/logs
	ARCHS=amd64 tools/release/build
	go build -o bin/deploy-load ./deploy/test/load
	go build -o bin/deploy-buckets ./deploy/test/buckets
	deploy/test/guide
	deploy/test/migration

package-test: build ## Install, start, upgrade and remove the package in a container; needs root and systemd-nspawn.
	deploy/test/package deb

deploy-test: build manifests guide-test ## Test the guide, the manifests, the .rpm and the image.
	deploy/test/package rpm
	deploy/test/image

container-test: ## Build the Dockerfile, and run the manual's containers in Docker, or else in Podman.
	deploy/test/container

# It needs root, helm, Kubernetes' programs, etcd and Python.
chart-test: ## Run the Helm chart under Kubernetes' controllers. It takes SCENARIOS=zones.
	deploy/test/chart/run $(SCENARIOS)

manifests: bin/venv/bin/kubernetes-validate ## Render the manifests from the chart, and validate them; needs helm and Python.
	deploy/helm/render
	$< --strict deploy/kubernetes/*.yaml

bin/venv/bin/kubernetes-validate:
	python3 -m venv bin/venv
	bin/venv/bin/pip install --quiet kubernetes-validate==1.37.0

##@ Benchmarks (BENCHMARKS.md)

bench: ## Run the Go benchmarks of PACKAGES.
	go test -run '^$$' -bench . -benchmem $(PACKAGES)

bench-kafka: ## Measure three brokers on a bucket as slow as S3. It takes BENCH="--kafka test/e2e/kafka/peer --only tail".
	go run ./bench $(BENCH)

benchmarks: ## Measure every figure of BENCHMARKS.md on this commit, and write its tables. It takes about an hour.
	go run ./bench/publish

##@ Releases (docs/releasing.md)

release: ## Build binaries, SBOMs, notices, packages, images, the chart and the manifests in dist/.
	tools/release/build

# The workflow release-check.yml runs each part as a job of its own.
RELEASE_PARTS := reproducible lint-proof package-test race-some race-brokers mutants conformance sim-exact sim-seeded sim-new jepsen-quick fuzz-long

release-check: $(RELEASE_PARTS) ## Run what the gate leaves out, which takes hours.

release-parts: ## Print the targets that release-check consists of.
	@echo $(RELEASE_PARTS)

reproducible: ## Build the release twice, in different surroundings, and compare the checksums.
	go test -C tools ./release/...
	REQUIRE_TOOLS=1 tools/release/build
	tools/release/reproduce

vulncheck: ## Look for known vulnerabilities in what the binaries call; needs Go's database on the internet.
	go build -C tools -o ../bin/govulncheck golang.org/x/vuln/cmd/govulncheck
	CGO_ENABLED=0 GOOS=linux GOARCH=amd64 bin/govulncheck ./cmd/cpnode
	$(DARWIN) bin/govulncheck ./cmd/cpnode

##@ For .ci/run and the linter

goflags: ## Print the flags with which a go command shares the build cache with these targets.
	@echo "$$GOFLAGS"

precompile: ## Fill the build cache for race-core and test-all.
	$(GO) list -tags=long -export -test ./... >/dev/null
	$(GO) list -race -export -test $(RACY_CORE) ./raftnode ./store >/dev/null
	$(GO) tool -C objectstore/s3server/versitygw -n versitygw >/dev/null

DARWIN := CGO_ENABLED=0 GOOS=darwin GOARCH=arm64

# The fault harness needs Linux.
vet-darwin: ## Vet the packages that the binary links as macOS builds them.
	$(GO) build -C tools -o ../bin/vet ./vet
	packages=$$($(DARWIN) go list -deps -f '{{if and .Module .Module.Main}}{{.ImportPath}}{{end}}' ./cmd/cpnode) && \
		$(DARWIN) bin/vet -test=false $$packages

lint-proof: $(LINTER) ## Show that the linter rejects a clock, randomness and the environment below the log.
	tools/lint-proof $(LINTER)

$(LINTER): tools/go.sum
	$(GO) build -C tools -o ../$@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint
