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
      # test/checks/layers checks the imports within the module.
      rules:
        deterministic:
          files: ["${base-path}/{store,ops,fsm}/**.go", "!$test"]
          deny:
            - {pkg: math/rand, desc: all nodes must reach the same state}
            - {pkg: github.com/cpnode/cpnode/internal/base/backoff, desc: all nodes must reach the same state}
        secrets:
          files: ["${base-path}/access/*.go", "!$test"]
          deny:
            - {pkg: math/rand, desc: secrets come from crypto/rand}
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
