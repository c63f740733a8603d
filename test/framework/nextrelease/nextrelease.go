// Package nextrelease builds what a later release might be, for tests of rolling upgrades: this module with the next
// feature level, and with one more operation, fence-object. All tests share it, because it compiles nearly every package
// again.
package nextrelease

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/overlay"
)

// Build puts the binary at target. It has the hooks of the fault runner, which do nothing unless they are asked to.
func Build(ctx context.Context, target string) error {
	root, err := cluster.ModuleRoot(ctx)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "next-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	added, err := overlay.Replace(dir, map[string]string{
		filepath.Join(root, "ops", "fence_object.go"): filepath.Join(root, "test", "framework", "nextrelease", "testdata", "fence_object.go"),
	})
	if err != nil {
		return err
	}
	const line = "const FeatureLevel = %d\n"
	raised, err := overlay.Write(dir, added, overlay.Change{
		File: filepath.Join(root, "ops", "feature_level.go"),
		Old:  fmt.Sprintf(line, ops.FeatureLevel),
		New:  fmt.Sprintf(line, ops.FeatureLevel+1),
	})
	if err != nil {
		return err
	}
	return localcluster.Provide(ctx, "", target, "-tags", cluster.FaultsTag, "-overlay", raised)
}
