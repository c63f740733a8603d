package checker

import (
	"context"
	"path/filepath"

	"github.com/cpnode/cpnode/server/localcluster"
)

// checkFiles has the run's own binary check every node's directory, and compares the
// digests of those that ended at the same index.
func (v *Verdict) checkFiles(ctx context.Context, dir string, nodes []string) error {
	digests := map[uint64]string{}
	for _, node := range nodes {
		s, err := localcluster.CheckDir(ctx, filepath.Join(dir, BinaryFile), filepath.Join(dir, node))
		if err != nil {
			return err
		}
		if !s.Clean {
			v.fail(CheckFiles, nil, "node %s: %s", node, s.Answer)
			continue
		}
		if other, ok := digests[s.AppliedIndex]; ok && other != s.Digest {
			v.fail(CheckReplicas, nil, "node %s has digest %s at index %d, another one %s", node, s.Digest, s.AppliedIndex, other)
		}
		digests[s.AppliedIndex] = s.Digest
	}
	if len(digests) > 1 {
		v.unknown("the nodes stopped at different indexes: %v", digests)
	}
	return nil
}
