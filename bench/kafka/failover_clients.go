package kafka

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/cpnode/cpnode/server/localcluster"
)

const (
	// failoverScript runs the clients, and describes its commands and events. The path is relative to the root of a checkout.
	failoverScript = "test/e2e/clients/failover"

	// failoverPartitions gives each of three brokers one partition of a topic, where zones do not decide.
	failoverPartitions = 3
	// failoverInterval is the time between two records of a partition, and so the least pause that can be measured.
	failoverInterval = 50 * time.Millisecond
)

// clientRole is a ROLE of failoverScript, or tableRole.
type clientRole string

const (
	producerRole     clientRole = "producer"
	transactionsRole clientRole = "transactions"
	classicRole      clientRole = "classic"
	consumerRole     clientRole = "consumer"
	shareRole        clientRole = "share"
	streamsRole      clientRole = "streams"
	// tableRole is no client: its events are the commits of a table.
	tableRole clientRole = "table"
)

func (role clientRole) writes() bool { return role == producerRole || role == transactionsRole }

// failoverLibrary is a client library of failoverScript.
type failoverLibrary struct {
	name    string
	program string
	roles   []clientRole
	// timeouts bound the pause when a broker falls silent. docs/guide/connecting.md recommends them.
	timeouts []string
}

func failoverLibraries() []failoverLibrary {
	return []failoverLibrary{
		{
			name: "java", program: java,
			roles:    []clientRole{producerRole, transactionsRole, classicRole, consumerRole, shareRole, streamsRole},
			timeouts: []string{"request.timeout.ms=10000", "socket.connection.setup.timeout.ms=3000"},
		},
		{
			name: "librdkafka", program: librdkafka,
			roles:    []clientRole{producerRole, transactionsRole, classicRole, consumerRole},
			timeouts: []string{"socket.timeout.ms=10000", "enable.idempotence=true"},
		},
		{
			name: "franz-go", program: franzGo,
			roles:    []clientRole{producerRole, transactionsRole, classicRole, consumerRole, shareRole},
			timeouts: []string{"RequestTimeoutOverhead=3s", "DialTimeout=1s", "MetadataMinAge=1s", "MetadataMaxAge=5s"},
		},
		{
			name: "sarama", program: sarama,
			roles:    []clientRole{producerRole, classicRole},
			timeouts: []string{"Net.ReadTimeout=10s", "Net.DialTimeout=3s", "Producer.Idempotent=true"},
		},
	}
}

// install downloads and builds the library, unless it is cached.
func (l failoverLibrary) install(ctx context.Context) error {
	if out, err := exec.CommandContext(ctx, failoverScript, l.program).CombinedOutput(); err != nil {
		return fmt.Errorf("installing %s with %s, from the root of a checkout: %w\n%s", l.name, failoverScript, err, out)
	}
	return nil
}

// libraryProcess is a process of failoverScript. It serves all trials of a cluster, because a JVM is slow to start.
type libraryProcess struct {
	failoverLibrary
	commands io.Writer
	exited   chan struct{}
	failure  error // set before exited is closed
}

// startLibrary passes each event to record, until the peer is closed. The library's log goes to the peer's directory.
func (p *peer) startLibrary(library failoverLibrary, record func(event string)) (*libraryProcess, error) {
	log, err := os.Create(filepath.Join(p.dir, library.name+".log"))
	if err != nil {
		return nil, err
	}
	p.onClose(func() { _ = log.Close() })
	cmd := exec.Command(failoverScript, library.program, strings.Join(p.addrs, ","),
		fmt.Sprint(failoverPartitions), fmt.Sprint(failoverInterval.Milliseconds()))
	cmd.Stderr, cmd.SysProcAttr = log, localcluster.DiesWithUs()
	commands, inErr := cmd.StdinPipe()
	events, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	process := &libraryProcess{failoverLibrary: library, commands: commands, exited: make(chan struct{})}
	go func() {
		defer close(process.exited)
		var last string
		for lines := bufio.NewScanner(events); lines.Scan(); {
			last = lines.Text()
			record(last)
		}
		process.failure = errors.Join(fmt.Errorf("%s has exited after %q; --keep preserves %s", library.name, last, log.Name()), cmd.Wait())
	}()
	p.onClose(func() {
		_ = cmd.Process.Kill() // it may have exited
		<-process.exited
	})
	return process, nil
}

func (l *libraryProcess) send(fields ...string) error {
	_, err := fmt.Fprintln(l.commands, strings.Join(fields, "\t"))
	return errors.Join(err, l.checkRunning())
}

func (l *libraryProcess) checkRunning() error {
	select {
	case <-l.exited:
		return l.failure
	default:
		return nil
	}
}
