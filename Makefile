# What a checkout needs: Go, make and git. The linter is built from tools/go.mod.
.PHONY: help all build test test-all race race-some precompile lint vet-darwin lint-backlog lint-proof golden mutants bench bench-kafka fuzz cover sim sim-long jepsen jepsen-long jepsen-recovery jepsen-reclaim jepsen-transactions jepsen-compaction jepsen-schemas jepsen-tables jepsen-groups jepsen-shares jepsen-scaling jepsen-migration jepsen-progress jepsen-matrix clients stores page docs rules release release-check reproducible vulncheck manifests chart-test package-test tutorial-test guide-test deploy-test clean

PACKAGES ?= ./...
FUZZTIME ?= 10000x
SHARE    ?= 0/1
LINTER   := bin/golangci-lint
RULES    := bin/linerules

help:
	@echo "make all = build lint test; alone: build test test-all race lint vet-darwin lint-backlog lint-proof golden mutants bench bench-kafka fuzz cover sim sim-long jepsen jepsen-long jepsen-recovery jepsen-reclaim jepsen-transactions jepsen-compaction jepsen-schemas jepsen-tables jepsen-groups jepsen-shares jepsen-scaling jepsen-migration jepsen-progress jepsen-matrix clients stores page docs rules release release-check reproducible vulncheck manifests chart-test package-test tutorial-test guide-test deploy-test clean"

all: build lint test

build:
	go build -o bin/cpnode ./cmd/cpnode

# The tests without the long ones: those that say so to testing.Short(), or have the build tag long.
SHORT ?= -short

test:
	go run ./test/suite $(SHORT) $(PACKAGES)

test-all:
	@$(MAKE) --no-print-directory test SHORT=-tags=long

# make lint does the vetting.
RACE := go test -race -short -vet=off -ldflags=-w

race:
	$(RACE) $(PACKAGES)

# Where goroutines meet and a run is short: what the gate takes.
RACY := ./api ./archive ./broker ./broker/group ./broker/internal/clientconn ./broker/internal/link \
	./broker/internal/read ./broker/internal/write ./broker/merge/... ./fsm ./pruner ./purger \
	./raftnode/peer ./server ./sessions ./switch ./worker

race-some:
	$(RACE) $(RACY)
	$(RACE) -run 'Reads|Close|Overload|Answer|SameState' ./raftnode
	$(RACE) -run 'Stream|Snapshot|Close|Received|Readers' ./store

# Fills the build cache for race-some and test.
precompile:
	go list -race -export -test $(RACY) ./raftnode ./store >/dev/null
	go list -tags=long -export -test ./... >/dev/null

# The linter includes the analyzers of go vet.
lint: $(LINTER) $(RULES)
	$(LINTER) run --allow-parallel-runners ./...
	$(RULES)

# Vets the packages that the binary links as macOS builds them; the fault harness needs Linux.
DARWIN := CGO_ENABLED=0 GOOS=darwin GOARCH=arm64

vet-darwin:
	go build -C tools -o ../bin/vet ./vet
	packages=$$($(DARWIN) go list -deps -f '{{if and .Module .Module.Main}}{{.ImportPath}}{{end}}' ./cmd/cpnode) && \
		$(DARWIN) bin/vet -test=false $$packages

# Records the long lines and if headers that older files still have. Run it after moving or cleaning up files.
lint-backlog: $(RULES)
	$(RULES) -update

# Shows that the linter refuses what it is to refuse.
lint-proof: $(LINTER) $(RULES)
	tools/lint-proof $(LINTER) $(RULES)

# tools/ is a module of its own, which make test does not reach.
$(RULES): $(wildcard tools/linerules/*.go)
	go test -C tools ./linerules
	go build -C tools -o ../$@ ./linerules

$(LINTER): tools/go.sum
	go build -C tools -o ../$@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint

# Replays the recorded traces with the built binary.
golden: build
	bin/cpnode replay --verify --feature-level 2 testdata/golden/*.jsonl
	bin/cpnode replay --verify --feature-level 3 testdata/golden/level-3/*.jsonl testdata/golden/datapath-*.jsonl
	bin/cpnode replay --verify --feature-level 4 testdata/golden/level-3/*.jsonl testdata/golden/level-4/*.jsonl testdata/golden/datapath-*.jsonl
	bin/cpnode replay --verify --feature-level 5 testdata/golden/level-5/*.jsonl
	bin/cpnode replay --verify --feature-level 6 testdata/golden/level-5/*.jsonl testdata/golden/level-6/*.jsonl
	bin/cpnode replay --verify --feature-level 7 testdata/golden/level-3/maintenance-*.jsonl testdata/golden/level-6/*.jsonl testdata/golden/level-7/*.jsonl
	bin/cpnode replay --verify --feature-level 8 testdata/golden/level-8/*.jsonl
	bin/cpnode replay --verify --feature-level 9 testdata/golden/level-9/*.jsonl

# Breaks the code in one place after the other; a named test must notice each time.
mutants:
	go run ./test/mutants -share $(SHARE)

bench:
	go test -run '^$$' -bench . -benchmem $(PACKAGES)

# Three brokers on a bucket as slow as S3, against their targets. It takes BENCH="--kafka SCRIPT --only tail".
bench-kafka:
	go run ./bench $(BENCH)

# Runs every fuzz target so many times: bounded by time, one would end red now and then though
# nothing was found.
fuzz:
	@git grep -h -o -E '^func Fuzz\w+' -- '*_test.go' | cut -c6- | while read -r target; do \
		package=./$$(dirname "$$(git grep -l "^func $$target(" -- '*_test.go')"); \
		echo "== $$package $$target"; \
		go test -vet=off -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 100x "$$package" || exit 1; \
	done

cover:
	go test -coverprofile bin/cover.out $(PACKAGES)
	go tool cover -func bin/cover.out | tail -1

# Simulates clusters under faults, seed after seed, for a minute or for a night's half hour.
sim:
	go run ./jepsen/sim/run --for 60s

sim-long:
	go run ./jepsen/sim/run --for 30m

# Breaks real processes in every way for five minutes, or for a night's half hour. The
# run and its verdict are left in RUN.
RUN ?= $(shell mktemp -u -d -t jepsen-XXXXXX)

jepsen:
	go run ./jepsen --faults all --for 5m $(RUN)

jepsen-long:
	go run ./jepsen --faults all --for 30m $(RUN)

# Deletes all disks after each fault and restores from the bucket: on S3, then on a directory.
jepsen-recovery:
	go run ./jepsen --workloads recovery $(RUN)-s3
	go run ./jepsen --workloads recovery --store directory $(RUN)-directory

# Reclaims dead bytes and deletes orphans beside retention, compaction, transactions and restores, for a quarter of an hour.
jepsen-reclaim:
	go run ./jepsen --workloads recovery --for 15m $(RUN)

# Java, librdkafka and franz-go copy records in transactions under faults, for half an hour.
jepsen-transactions:
	go run ./jepsen --workloads transactions --for 30m $(RUN)

# Keys are updated, deleted and compacted under faults, for half an hour.
jepsen-compaction:
	go run ./jepsen --workloads compaction --for 30m $(RUN)

# Three brokers register schemas at once under all faults and restores, for ten minutes.
jepsen-schemas:
	go run ./jepsen --workloads schemas --for 10m $(RUN)

# An Iceberg table follows a topic with transactions under all faults and restores, for fifteen minutes.
jepsen-tables:
	go run ./jepsen --workloads tables --for 15m $(RUN)

# Members of both protocols come and go under faults, for half an hour.
jepsen-groups:
	go run ./jepsen --workloads groups --for 30m $(RUN)

# Members of a share group accept, release and stall under faults, for half an hour.
jepsen-shares:
	go run ./jepsen --workloads shares --for 30m $(RUN)

# Brokers without disks go from 1 to 8 to 2 under load and faults, for a quarter of an hour. OLD=BINARY mixes in an earlier release.
jepsen-scaling:
	go run ./jepsen --workloads scaling --for 15m $(if $(OLD),--old "$(OLD)") $(RUN)

# Topics move from Apache Kafka and back, once under each fault.
jepsen-migration:
	go run ./jepsen --workloads migration $(RUN)

# Five client libraries must go on while one process is sick in each way, for half an hour.
jepsen-progress:
	go run ./jepsen --workloads progress $(RUN)

# Every workload meets every fault that it can at least once, which takes hours. The run ends with the matrix.
jepsen-matrix:
	go run ./jepsen --workloads all --faults all $(RUN)

# Kafka clients that others wrote take the same steps against a node, or the broker at ADDR; Kafka Streams and
# Connect follow. Without ADDR they also meet crashes, brokers that come and go, a restore and compaction, franz-go runs
# its own tests of the consumer protocol, and responses are compared with those of Apache Kafka.
clients: build
	test/clients/run "$(ADDR)"
	test/clients/applications "$(ADDR)"
	$(if $(ADDR),,BROKERS=3 KILL_EVERY=60 test/clients/applications)
	$(if $(ADDR),,test/clients/scaling)
	$(if $(ADDR),,test/clients/zones)
	$(if $(ADDR),,test/clients/restore)
	$(if $(ADDR),,test/clients/compacted)
	$(if $(ADDR),,test/clients/copied)
	$(if $(ADDR),,test/clients/upgrade)
	$(if $(ADDR),,test/clients/rolling)
	$(if $(ADDR),,test/clients/groups)
	$(if $(ADDR),,test/clients/shares)
	$(if $(ADDR),,test/clients/franz-go-suite)
	$(if $(ADDR),,test/clients/librdkafka-suite)
	$(if $(ADDR),,test/clients/latency)
	$(if $(ADDR),,test/clients/listeners)
	$(if $(ADDR),,test/clients/quotas)
	$(if $(ADDR),,test/clients/oauth)
	$(if $(ADDR),,test/clients/logins)
	$(if $(ADDR),,test/clients/schemas)
	$(if $(ADDR),,test/clients/tables)
	$(if $(ADDR),,test/clients/avro-compatibility)
	$(if $(ADDR),,test/clients/connect)
	$(if $(ADDR),,test/clients/migration)
	$(if $(ADDR),,test/clients/rehearsal)
	$(if $(ADDR),,test/clients/schemas-migration)
	$(if $(ADDR),,test/clients/sr-suite)
	$(if $(ADDR),,test/clients/wordcount 60 3)
	$(if $(ADDR),,test/differential/run)

# The object stores' acceptance suite, and a node, on SeaweedFS, Azurite and fake-gcs-server.
stores: build
	test/stores/run

# Checks the types of the page, and has Chromium use it on three nodes. It needs npm and chromium,
# and leaves its pictures in bin/page.
page: build
	cd test/browser && npm ci --silent --ignore-scripts && npx --no tsc
	go run ./test/browser

# Writes the pages that are made from code.
docs:
	go generate ./api
	go run ./cmd/cpnode config reference > docs/configuration.md
	go test ./cmd/cpnode -count=1 -run '^TestMonitoring$$/^reference$$' -update
	go test ./broker -count=1 -run '^TestAPIVersionsPage$$' -update-page
	go test ./api -count=1 -run '^TestExamplesPage$$' -update

# Checks what is under deploy/; promtool is in Debian's package prometheus.
rules:
	promtool check config --syntax-only deploy/prometheus/prometheus.yml
	promtool check rules deploy/prometheus/rules.yml
	promtool test rules deploy/prometheus/rules_test.yml

# Binaries, SBOMs, notices, packages, images, chart and manifests in dist/; docs/releasing.md lists the variables.
release:
	tools/release/build

# Builds the release twice, in different surroundings, and compares the checksums. The second build has an empty cache.
reproducible:
	go test -C tools ./release/...
	REQUIRE_TOOLS=1 tools/release/build
	tools/release/reproduce

# Looks for known vulnerabilities in the code that the released binaries call; needs Go's database on the internet.
vulncheck:
	go build -C tools -o ../bin/govulncheck golang.org/x/vuln/cmd/govulncheck
	CGO_ENABLED=0 GOOS=linux GOARCH=amd64 bin/govulncheck ./cmd/cpnode
	$(DARWIN) bin/govulncheck ./cmd/cpnode

# What the gate leaves out, to run before a release: half an hour or more, or a part of the mutations with SHARE=3/64.
release-check: reproducible lint-proof package-test mutants
	go test -run '^TestExact$$' ./jepsen/sim/run

# Runs the chart under Kubernetes' controllers; needs root, helm, Kubernetes' programs, etcd and Python. It takes SCENARIOS=zones.
chart-test:
	deploy/test/chart/run $(SCENARIOS)

# Renders the manifests from the chart, and holds them against the schemas that Kubernetes publishes; needs helm and Python.
manifests: bin/venv/bin/kubernetes-validate
	deploy/helm/render
	$< --strict deploy/kubernetes/*.yaml

bin/venv/bin/kubernetes-validate:
	python3 -m venv bin/venv
	bin/venv/bin/pip install --quiet kubernetes-validate==1.37.0

# Installs, starts, upgrades and removes the package in a container; needs root and systemd-nspawn.
package-test: build
	deploy/test/package deb

# Runs the commands of README's quick start and of the tutorial, on cpnode's default ports; needs kcat and curl.
tutorial-test: build
	test/manual/run

# Follows the rest of the guide on containers with systemd; docs/failure-testing.md says what it needs.
guide-test:
	ARCHS=amd64 tools/release/build
	go build -o bin/deploy-load ./deploy/test/load
	go build -o bin/slow-bucket test/clients/slow_bucket.go
	deploy/test/guide
	deploy/test/migration

# That, and the .rpm and the image.
deploy-test: build manifests guide-test
	deploy/test/package rpm
	deploy/test/image

clean:
	rm -rf bin dist
