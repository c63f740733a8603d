package sessions

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// liveWithin is how long a new leader waits for a broker's first heartbeat. A registered broker that stays silent for longer counts as not
// running, however long its session lasts.
const liveWithin = 5 * time.Second

// BrokerRelease is what a broker without disks runs.
type BrokerRelease struct {
	BrokerID int32
	Name     string
	// Release and FeatureLevel are zero for a broker before release 0.7.0, which reports neither.
	Release      string
	FeatureLevel uint64
}

// reportedRelease is the part of a heartbeat's usage that names the broker's release.
type reportedRelease struct {
	Release      string `json:"release"`
	FeatureLevel uint64 `json:"feature_level"`
}

func releaseIn(usage string) *reportedRelease {
	var r reportedRelease
	_ = json.Unmarshal([]byte(usage), &r) // an older broker may send no usage
	return &r
}

// transientName returns "" unless the state has a broker without disks under that id. If it cannot be read, the next check of the sessions
// fills the name in.
func (s *Sessions) transientName(ctx context.Context, id int32) (name string) {
	_, _ = s.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		b, _, err := tx.Broker(id)
		if b.Transient {
			name = b.NodeID
		}
		return err
	})
	return name
}

// Releases returns the brokers without disks that this leader has heard from, by id. isComplete is false while others may still be live,
// and unless this node is the leader.
func (s *Sessions) Releases() (all []BrokerRelease, isComplete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isComplete = s.isReconciled
	for id, known := range s.brokers {
		switch {
		case known.transientName == "":
		case known.release == nil:
			isComplete = isComplete && s.config.Clock.Since(known.lastHeartbeat) >= liveWithin
		default:
			all = append(all, BrokerRelease{id, known.transientName, known.release.Release, known.release.FeatureLevel})
		}
	}
	slices.SortFunc(all, func(x, y BrokerRelease) int { return cmp.Compare(x.BrokerID, y.BrokerID) })
	return all, isComplete
}
