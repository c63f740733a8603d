package peer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type leaderAt struct{ term, commit uint64 }

func (l leaderAt) CurrentTerm() uint64 { return l.term }
func (l leaderAt) CommitIndex() uint64 { return l.commit }

func TestNoticeOfACommit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		transport, _ := overLink(t, 100_000_000)
		p, err := transport.AppendEntriesPipeline("b", "")
		require.NoError(t, err)
		defer p.Close()
		_, err = p.AppendEntries(requestOf(0, 5, 10), nil)
		require.NoError(t, err)
		<-p.Consumer()
		told := func(l leaderAt) uint64 {
			transport.CommittedForReaders(l)
			select {
			case f := <-p.Consumer():
				require.True(t, f.Response().Success)
				return f.Request().LeaderCommitIndex
			case <-time.After(time.Second):
				return 0
			}
		}
		require.Zero(t, told(leaderAt{8, 5}), "another leader may have committed other entries there")
		require.Zero(t, told(leaderAt{7, 6}), "the follower may hold another entry 6")
		transport.SetUnread("b", true)
		require.Zero(t, told(leaderAt{7, 5}), "nobody reads there")
		transport.SetUnread("b", false)
		require.EqualValues(t, 5, told(leaderAt{7, 5}))
		require.Zero(t, told(leaderAt{7, 5}), "it knows")
	})
}
