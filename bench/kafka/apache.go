package kafka

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/server/localcluster"
)

// onKafka measures a cluster of Apache Kafka: the one that the previous work left, or a new one, whose script gets more
// environment.
func (r *run) onKafka(ctx context.Context, m measure, env ...string) (err error) {
	p := r.warmKafka
	if r.warmKafka = nil; p == nil {
		if p, err = r.newPeer(kafkaName); err != nil {
			return err
		}
		err = p.startKafka(ctx, len(zones), env)
	}
	if p.run = r; err == nil {
		err = m(ctx, p)
	}
	if err == nil && r.leaveKafka {
		r.warmKafka = p
	} else {
		p.close()
	}
	return err
}

func (p *peer) startKafka(ctx context.Context, brokers int, env []string) error {
	port, err := freePorts(2 * brokers)
	if err != nil {
		return err
	}
	p.onClose(p.stopKafka) // also after a start that failed halfway
	addrs, err := p.run.script(ctx, env, "start", p.dir, strconv.Itoa(port), strconv.Itoa(brokers))
	if err != nil {
		return err
	}
	p.addrs = strings.Split(strings.TrimSpace(addrs), ",")
	if p.pids, err = readPIDs(p.dir); err != nil {
		return err
	}
	return p.awaitMetadata(ctx)
}

func (p *peer) stopKafka() {
	ctx, cancel := context.WithTimeout(context.Background(), localcluster.Patience)
	defer cancel()
	if _, err := p.run.script(ctx, nil, "stop", p.dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	entries, _ := os.ReadDir(p.dir)
	for _, entry := range entries {
		if entry.IsDir() { // records; --keep is for logs
			os.RemoveAll(filepath.Join(p.dir, entry.Name()))
		}
	}
}

// script runs the script of --kafka with more environment, and returns its standard output.
func (r *run) script(ctx context.Context, env []string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, r.kafka, args...)
	cmd.Env, cmd.Stderr, cmd.WaitDelay = append(os.Environ(), env...), &stderr, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // its JVM too
	out, err := cmd.Output()
	if err != nil {
		const keep = 2000
		return "", fmt.Errorf("%s %s: %w\n%s", r.kafka, args[0], err, stderr.String()[max(0, stderr.Len()-keep):])
	}
	return string(out), nil
}

// freePorts is the first of n consecutive ports that nobody listens on.
func freePorts(n int) (first int, err error) {
	const attempts = 20
	for range attempts {
		var addr string
		if addr, err = loopback.FreeAddr(); err != nil {
			return 0, err
		}
		first = int(netip.MustParseAddrPort(addr).Port())
		for port := first + 1; port < first+n && err == nil; port++ {
			var listener net.Listener
			if listener, err = net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
				err = listener.Close()
			}
		}
		if err == nil {
			break
		}
	}
	return first, err
}

func readPIDs(dir string) (pids []int, _ error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.pid"))
	if err != nil || len(files) == 0 {
		return nil, fmt.Errorf("the script of --kafka left no process ids in %s/*.pid", dir)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		pids = append(pids, pid)
	}
	return pids, nil
}
