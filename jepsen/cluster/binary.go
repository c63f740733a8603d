// Package cluster injects faults into a localcluster.Cluster: proxies between the nodes, clock skew,
// delays and blocked log pipes. Most of them need a binary that is built with FaultsTag.
package cluster

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// FaultsTag is the build tag of a cpnode whose clock and network can be changed from
// outside.
const FaultsTag = "faults"

// Judged are flags of nodes whose history is judged. A delete of records stays in one entry: one
// that is split lets readers see the log starts between, and the checker takes it for one effect.
// What deletes by time begins within a run.
var Judged = []string{"--delete.records.max.batches.per.entry", "100000", "--clock.settle.ms", "5000"}

// ModuleRoot is where the source of this module lies.
func ModuleRoot(ctx context.Context) (string, error) {
	root, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return "", fmt.Errorf("the module's root: %w", err)
	}
	return strings.TrimSpace(string(root)), nil
}

// HasFaults says whether a binary was built with the tag faults.
func HasFaults(binary string) (bool, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return false, err
	}
	for _, s := range info.Settings {
		if s.Key == "-tags" {
			return slices.Contains(strings.Split(s.Value, ","), FaultsTag), nil
		}
	}
	return false, nil
}
