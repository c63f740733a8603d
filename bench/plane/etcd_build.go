package plane

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
)

// BuildEtcd builds tools/etcdpeer in dir, and returns the binary's path. The working directory must be the root of a checkout.
func BuildEtcd(ctx context.Context, dir string) (string, error) {
	binary, err := filepath.Abs(filepath.Join(dir, "etcdpeer"))
	if err != nil {
		return "", err
	}
	if out, err := exec.CommandContext(ctx, "go", "build", "-C", "tools/etcdpeer", "-o", binary).CombinedOutput(); err != nil {
		return "", fmt.Errorf("building etcd, which needs the root of a checkout as the working directory: %w: %s", err, out)
	}
	return binary, nil
}
