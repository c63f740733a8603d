package server_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/tablerows"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// commit returns the table once it has these values too.
func (n *tableNode) commit(values ...string) *ops.DescribeTableResponse {
	for _, value := range values {
		produce(n.Bed, n.Server, value)
		n.rows()
	}
	n.rows()
	return n.await(func(*ops.DescribeTableResponse) bool { return true })
}

// loseCommits deletes what was written after one version and up to another.
func (n *tableNode) loseCommits(kept, last *ops.DescribeTableResponse) {
	folder := n.folderOf(kept)
	var lost []string
	require.NoError(n, folder.List(n.Context(), "", "", func(o objectstore.Object) bool {
		if version := tablerows.VersionOf(o.Key); version > kept.Version && version <= last.Version {
			lost = append(lost, o.Key)
		}
		return true
	}))
	require.NoError(n, errors.Join(folder.Delete(n.Context(), lost)...))
}

func (n *tableNode) findDamage() {
	totals, err := runWorker(n.Bed, n.Server, "table-sweeper")
	require.NoError(n, err)
	require.Positive(n, totals["files_damaged"])
}

func TestATableConvertsItsRecordsAgainAfterCommitsAreLost(t *testing.T) {
	for name, later := range map[string][]string{"the last commits": nil, "earlier commits": {"four"}} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startTableNode(t, nil)
				kept := n.commit("one")
				lost := n.commit("two", "three")
				current := n.commit(later...)
				n.loseCommits(kept, lost)
				n.findDamage()
				n.await(func(t *ops.DescribeTableResponse) bool { return t.Version > current.Version && t.Damage == "" })
				require.ElementsMatch(t, append([]string{"one", "two", "three"}, later...), column(n.rows(), "value"))
			})
		})
	}
}

func TestNoCommitBuildsOnALostOne(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		kept := n.commit("one")
		n.loseCommits(kept, n.commit("two"))
		produce(t, n.Server, "three")
		require.ElementsMatch(t, []string{"one", "two", "three"}, column(n.rows(), "value"))
	})
}

func TestATableDoesNotGoBackOverDeletedRecords(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		kept := n.commit()
		lost := n.commit("one")
		admin := kadm.NewClient(kafkaClient(t, n.Server))
		ends, err := admin.ListEndOffsets(t.Context(), "orders")
		require.NoError(t, err)
		_, err = admin.DeleteRecords(t.Context(), ends.Offsets())
		require.NoError(t, err)
		n.loseCommits(kept, lost)
		n.findDamage()
		stopped := n.await(func(t *ops.DescribeTableResponse) bool { return t.Problem != "" })
		require.Contains(t, stopped.Problem, "its topic has deleted or compacted later records")
		require.EqualValues(t, 1, stopped.Totals.Rows)
	})
}
