package kafka

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/cpnode/cpnode/server/localcluster"
)

const relayPackage = "github.com/cpnode/cpnode/bench/internal/relay"

// onRelay measures a new process of the bare relay, on a new bucket.
func (r *run) onRelay(ctx context.Context, m measure) error {
	p, err := r.newPeer("relay")
	if err != nil {
		return err
	}
	defer p.close()
	if err := p.startBucket(); err != nil {
		return err
	}
	if err := p.startRelay(ctx); err != nil {
		return err
	}
	return m(ctx, p)
}

func (p *peer) startRelay(ctx context.Context) error {
	binary := filepath.Join(p.dir, "relay")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", binary, relayPackage).CombinedOutput(); err != nil {
		return fmt.Errorf("building the relay, which needs a checkout of cpnode: %w: %s", err, out)
	}
	config, err := json.Marshal(p.bucket.S3Config())
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, binary)
	cmd.Stdin = bytes.NewReader(config)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = localcluster.DiesWithUs()
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	p.onClose(func() {
		_ = cmd.Process.Kill() // it may be gone already
		_ = cmd.Wait()         // reports the kill
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		return fmt.Errorf("the relay printed no addresses: %w", err)
	}
	addrs := strings.Fields(line)
	p.pids = []int{cmd.Process.Pid}
	p.pprofAddrs = addrs[:1]
	p.addrs = addrs[1:]
	return nil
}
