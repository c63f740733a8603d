version: "2"

run:
  build-tags: [long]

linters:
  default: none
  enable:
    - depguard
    - errcheck
    - errorlint
    - exhaustruct_v5
    - forbidigo
    - govet
    - ineffassign
    - nolintlint
    - revive
    - staticcheck
    - unused
  settings:
    depguard:
      # The arrows of docs/design.md: cmd -> api -> raftnode -> fsm -> ops -> store.
      rules:
        store:
          files: ["${base-path}/store/**.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/ops, desc: store is below ops}
            - {pkg: github.com/cpnode/cpnode/fsm, desc: it is further up}
            - {pkg: github.com/cpnode/cpnode/raftnode, desc: it is further up}
            - {pkg: github.com/cpnode/cpnode/api, desc: it is further up}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
            - {pkg: github.com/hashicorp/raft, desc: the state does not know how entries come}
            - {pkg: math/rand, desc: all nodes must come to the same state}
            - {pkg: github.com/cpnode/cpnode/internal/base/backoff, desc: all nodes must come to the same state}
        engine:
          files: ["${base-path}/store/internal/**.go"]
          list-mode: lax
          allow: [github.com/cpnode/cpnode/store/internal, github.com/cpnode/cpnode/internal/base/durable]
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: the storage engine does not know the tables}
        product:
          files: ["$all", "!${base-path}/jepsen/**", "!${base-path}/test/**", "!${base-path}/examples/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/jepsen, desc: the product does not link its fault harness}
            - {pkg: github.com/cpnode/cpnode/test, desc: the product does not link test code}
            - {pkg: github.com/cpnode/cpnode/broker/merge/internal/mergetest, desc: the product does not link test code}
        examples:
          files: ["${base-path}/examples/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/jepsen, desc: examples do not depend on the fault harness}
        ops:
          files: ["${base-path}/ops/**.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/fsm, desc: it is further up}
            - {pkg: github.com/cpnode/cpnode/raftnode, desc: it is further up}
            - {pkg: github.com/cpnode/cpnode/api, desc: it is further up}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
            - {pkg: github.com/hashicorp/raft, desc: an operation does not know how entries come}
            - {pkg: go.etcd.io/bbolt, desc: only store touches the file}
            - {pkg: math/rand, desc: all nodes must come to the same state}
            - {pkg: github.com/cpnode/cpnode/internal/base/backoff, desc: all nodes must come to the same state}
        fsm:
          files: ["${base-path}/fsm/**.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/raftnode, desc: it is further up}
            - {pkg: github.com/cpnode/cpnode/api, desc: it is further up}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
            - {pkg: go.etcd.io/bbolt, desc: only store touches the file}
            - {pkg: math/rand, desc: all nodes must come to the same state}
            - {pkg: github.com/cpnode/cpnode/internal/base/backoff, desc: all nodes must come to the same state}
        raftnode:
          files: ["${base-path}/raftnode/**.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/api, desc: it is further up}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
        peer:
          files: ["${base-path}/raftnode/peer/*.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/store, desc: how nodes speak does not depend on what they keep}
            - {pkg: github.com/cpnode/cpnode/fsm, desc: how nodes speak does not depend on what they keep}
            - {pkg: github.com/cpnode/cpnode/ops, desc: how nodes speak does not depend on what they keep}
        raftlog:
          files: ["${base-path}/raftnode/raftlog/*.go", "${base-path}/raftnode/wal/*.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/fsm, desc: the log does not know what entries mean}
            - {pkg: github.com/cpnode/cpnode/ops, desc: the log does not know what entries mean}
        api:
          files: ["${base-path}/api/**.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/fsm, desc: raftnode is in between}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
        access:
          files: ["${base-path}/access/*.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/api, desc: it is further up}
            - {pkg: math/rand, desc: secrets come from crypto/rand}
        workers:
          files: ["${base-path}/worker/**.go", "${base-path}/pruner/**.go", "${base-path}/purger/*.go", "${base-path}/switch/**.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/fsm, desc: a worker is a client of the api}
            - {pkg: github.com/cpnode/cpnode/raftnode, desc: a worker is a client of the api}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
        broker:
          files: ["${base-path}/broker/*.go", "${base-path}/broker/internal/**.go", "${base-path}/broker/merge/**.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/fsm, desc: a broker is a client of the api}
            - {pkg: github.com/cpnode/cpnode/raftnode, desc: a broker is a client of the api}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
        handlers:
          files: ["${base-path}/broker/*.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/broker/internal/migration/, desc: handlers use the interface in migration.go}
        connections:
          files: ["${base-path}/broker/internal/clientconn/**", "${base-path}/broker/internal/link/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/api, desc: a connection carries requests and does not serve them}
            - {pkg: github.com/cpnode/cpnode/ops, desc: a connection carries requests and does not serve them}
            - {pkg: github.com/cpnode/cpnode/broker/group, desc: a connection carries requests and does not serve them}
            - {pkg: github.com/cpnode/cpnode/broker/internal/read, desc: a connection carries requests and does not serve them}
            - {pkg: github.com/cpnode/cpnode/broker/internal/write, desc: a connection carries requests and does not serve them}
        server:
          files: ["${base-path}/server/**.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/fsm, desc: raftnode is in between}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
            - {pkg: github.com/spf13, desc: flags and commands belong to cmd}
        registry:
          files: ["${base-path}/registry/*.go", "${base-path}/registry/internal/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/broker, desc: the registry is a Kafka client of its broker}
            - {pkg: github.com/cpnode/cpnode/fsm, desc: the registry is a client of the api}
            - {pkg: github.com/cpnode/cpnode/raftnode, desc: the registry is a client of the api}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
        notregistry:
          files: ["$all", "!${base-path}/server/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/registry$, desc: only server runs the registry; readers use its REST API}
        archive:
          files: ["${base-path}/archive/**.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/broker, desc: the archive holds log entries and knows nothing of Kafka}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it is further up}
        objectstore:
          files: ["${base-path}/objectstore/*.go", "!$test"]
          list-mode: lax
          allow: [github.com/cpnode/cpnode/objectstore/internal, github.com/cpnode/cpnode/internal/base/textfile, github.com/cpnode/cpnode/internal/base/configerr, github.com/cpnode/cpnode/internal/base/durable, github.com/cpnode/cpnode/internal/base/owner, github.com/cpnode/cpnode/internal/storeio/storestall, github.com/cpnode/cpnode/internal/storeio/downlink, github.com/cpnode/cpnode/internal/storeio/suspect]
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: object stores know nothing of the control plane}
        leaves:
          files: ["${base-path}/internal/**", "!${base-path}/server/localcluster/**", "!${base-path}/archive/storeprobe/**",
            "!${base-path}/archive/highwater/**", "!${base-path}/admin/topicadmin/**", "!${base-path}/archive/filecheck/**",
            "!${base-path}/internal/{walk,scrub,storelocation,acladmin,groupadmin}/**", "!$test"]
          list-mode: lax
          allow: [github.com/cpnode/cpnode/internal]
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: internal holds leaves; a library belongs below its user}
        # Not a part of leaves: depguard overlooks a prefix if a longer one is in the same list.
        notleaves:
          files: ["${base-path}/internal/**", "!${base-path}/internal/{filecheck,scrub}/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/archive/walk, desc: it is not a leaf}
            - {pkg: github.com/cpnode/cpnode/scrub, desc: it is not a leaf}
            - {pkg: github.com/cpnode/cpnode/objectstore/storelocation, desc: it is not a leaf}
            - {pkg: github.com/cpnode/cpnode/archive/storeprobe, desc: it is not a leaf}
            - {pkg: github.com/cpnode/cpnode/archive/highwater, desc: it is not a leaf}
            - {pkg: github.com/cpnode/cpnode/admin/topicadmin, desc: it is not a leaf}
            - {pkg: github.com/cpnode/cpnode/admin/acladmin, desc: it is not a leaf}
            - {pkg: github.com/cpnode/cpnode/admin/groupadmin, desc: it is not a leaf}
            - {pkg: github.com/cpnode/cpnode/archive/filecheck, desc: it is not a leaf}
        tables:
          files: ["$all", "!${base-path}/tables/**", "!${base-path}/server/**", "!${base-path}/cmd/**", "!${base-path}/jepsen/**",
            "!${base-path}/test/**", "!${base-path}/bench/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/tables, desc: only server and the commands know of tables}
        tableparts:
          files: ["${base-path}/tables/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/broker, desc: it reads topics as a consumer does}
            - {pkg: github.com/cpnode/cpnode/server, desc: it is further up}
        topicadmin:
          files: ["${base-path}/admin/topicadmin/**", "!$test"]
          list-mode: lax
          allow: [github.com/cpnode/cpnode/api, github.com/cpnode/cpnode/internal, github.com/cpnode/cpnode/ops, github.com/cpnode/cpnode/store]
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: it is a client of the api}
        highwater:
          files: ["${base-path}/archive/highwater/**", "!$test"]
          list-mode: lax
          allow: [github.com/cpnode/cpnode/internal/base/longlock, github.com/cpnode/cpnode/objectstore, github.com/cpnode/cpnode/ops,
            github.com/cpnode/cpnode/store]
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: the mark needs only the object store and the state}
        storeprobe:
          files: ["${base-path}/archive/storeprobe/**", "!$test"]
          list-mode: lax
          allow: [github.com/cpnode/cpnode/objectstore, github.com/cpnode/cpnode/ops]
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: a probe needs only the object store and its key prefix}
        localcluster:
          files: ["${base-path}/server/localcluster/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/broker, desc: it runs the binary and is a client of the api}
            - {pkg: github.com/cpnode/cpnode/server, desc: it runs the binary and is a client of the api}
            - {pkg: github.com/cpnode/cpnode/cmd, desc: it runs the binary and is a client of the api}
        processes:
          files: ["$all", "!${base-path}/cmd/**", "!${base-path}/bench/**", "!${base-path}/jepsen/**", "!${base-path}/test/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/server/localcluster, desc: only commands and harnesses start processes}
        families:
          files: ["${base-path}/cmd/cpnode/*/**"]
          deny:
            - {pkg: github.com/cpnode/cpnode/cmd/cpnode/internal/command/, desc: only main imports a family; move what is shared below them}
        commandlibraries:
          files:
            - ${base-path}/cmd/cpnode/internal/**
            - ${base-path}/cmd/cpnode/objectcheck/**
            - ${base-path}/cmd/cpnode/restore/**
            - "!${base-path}/cmd/cpnode/internal/{command,cli,connection,console,damage,guard,input,output}/**"
            - "!${base-path}/cmd/cpnode/internal/{nodefiles,permission,quotas,settings}/**"
            - "!$test"
          deny:
            - {pkg: github.com/spf13, desc: flags belong to the commands and to the packages that they are built from}
        kafkaclient:
          files: ["${base-path}/admin/kafkaclient/**", "!$test"]
          list-mode: lax
          allow: [github.com/cpnode/cpnode/internal]
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: it uses the Kafka protocol alone}
        raftparts:
          files: ["${base-path}/raftnode/internal/**", "!$test"]
          list-mode: lax
          allow: [github.com/cpnode/cpnode/internal]
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: these parts need nothing of a node}
        rewriters:
          files: ["${base-path}/broker/merge/internal/compact/**", "${base-path}/broker/merge/internal/gather/**", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode/broker/merge/internal/compact, desc: the workers share only package rewrite}
            - {pkg: github.com/cpnode/cpnode/broker/merge/internal/gather, desc: the workers share only package rewrite}
        independent:
          files: ["${base-path}/test/checks/model/*.go", "!$test"]
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: the model stands alone}
        wire:
          files: ["${base-path}/api/wire/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/cpnode/cpnode/api/internal/direct$
            - github.com/cpnode/cpnode/internal/base/packedint
            - github.com/cpnode/cpnode/internal/base/spelling
          deny:
            - {pkg: github.com/cpnode/cpnode, desc: the codec stands alone}
    errcheck:
      exclude-functions:
        - github.com/cpnode/cpnode/internal/base/sleep.For # a loop that looks at its context
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (net.Conn).Close
        - (io.Closer).Close
        - (io.ReadCloser).Close
        - (*github.com/zeebo/xxh3.Hasher).Write
        - (*github.com/cpnode/cpnode/raftnode.core).fail
        - os.RemoveAll
        - (net.Conn).SetDeadline
        - (net.Conn).SetReadDeadline
        - (net.Conn).SetWriteDeadline
    exhaustruct_v5:
      # A field left out would say producer 0, sequence 0: begin with ops.PlainBatch.
      explicit-mode: true
      enforce-patterns: ['^github\.com/cpnode/cpnode/ops\.CommitBatch$']
    forbidigo:
      analyze-types: true
      forbid:
        # Applying an entry depends on the state and the entry alone; workers have a clock of their own.
        - {pattern: '^time\.(Now|Since|Until|After|AfterFunc|Tick|NewTimer|NewTicker|Sleep)$', msg: the clock is in the entry or a worker's own}
        - {pattern: '^os\.(Getenv|LookupEnv|Environ|ExpandEnv)$', msg: what changes a result is in the entry}
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
          arguments: [disableStutteringCheck]
        - name: package-comments
        - name: error-strings
        - name: receiver-naming
        - name: unreachable-code
        - name: unused-parameter
    staticcheck:
      # An error may begin with the name of the field that is wrong.
      checks: [all, -ST1005, -QF1001, -QF1008]
  exclusions:
    rules:
      - path-except: ^(ops|store|fsm|worker|pruner)/|^(purger|switch)/[^/]*$
        linters: [forbidigo]
      - path: _test\.go
        linters: [forbidigo, errcheck, errorlint]
      # Every error in the codec is its own, and of one type.
      - {path: ^api/wire/, linters: [errorlint]}
      # Sentinel errors: `// ErrX: what happened.`
      - {linters: [revive, staticcheck], text: comment on exported var Err}
      - {path: store/child_test\.go, linters: [staticcheck], text: SA5007}

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
