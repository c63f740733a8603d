package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api/sessions"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// A stateless broker is no member of Raft, and applies only the rules that its release knows. The feature level is therefore not raised
// while an older broker is in service, and afterwards the nodes reject such a broker.

// checkBrokerLevel rejects a stateless broker that supports less than the cluster's feature level. header has the highest level that
// the broker supports. Early releases send no level.
func (e *Embedded) checkBrokerLevel(header string) *ops.Error {
	supported, _ := strconv.ParseUint(header, 10, 64)
	if level := e.node.FeatureLevel(); supported < level {
		return ops.Errorf(ops.UnsupportedFeatureLevel,
			"the cluster is at feature level %d, which this broker's release does not support; upgrade the broker", level)
	}
	return nil
}

// OlderBroker is a broker without disks that does not support the newest feature level of the nodes.
type OlderBroker struct {
	BrokerID     int32  `json:"broker_id"`
	Name         string `json:"name"`
	Release      string `json:"release" doc:"Empty before release 0.7.0."`
	FeatureLevel int64  `json:"feature_level" doc:"The highest feature level that the broker supports; -1 if it reports none, which means below 11."`
}

// describeOlderBrokers names a bounded number of brokers, with their releases.
func describeOlderBrokers(brokers []OlderBroker) string {
	const shown = 10
	var names []string
	for _, b := range brokers[:min(len(brokers), shown)] {
		names = append(names, fmt.Sprintf("%s (%s)", b.Name, cmp.Or(b.Release, "unknown release")))
	}
	if len(brokers) > shown {
		names = append(names, fmt.Sprintf("and %d more", len(brokers)-shown))
	}
	return strings.Join(names, ", ")
}

func (s *ClusterStatusResponse) olderBrokersFinding() Finding {
	code := problem.OlderBrokers
	if s.FeatureLevel >= ops.FeatureLevel {
		code = problem.BrokersBelowLevel
	}
	return newFinding(code, "", describeOlderBrokers(s.OlderBrokers))
}

// brokersBelow returns the brokers without disks that are in service and do not support a level, by id. isComplete is false while this
// leader has yet to hear from one of the brokers.
func (e *Embedded) brokersBelow(level uint64) (older []OlderBroker, isComplete bool) {
	releases, isComplete := e.sessions.Releases()
	for _, r := range releases {
		if r.FeatureLevel < level {
			older = append(older, OlderBroker{r.BrokerID, r.Name, r.Release, cmp.Or(int64(r.FeatureLevel), -1)})
		}
	}
	return older, isComplete
}

// addReleases fills in the release of each broker, and returns those that are older than this node.
func (e *Embedded) addReleases(brokers []BrokerStatus, members []raftnode.MemberStatus) []OlderBroker {
	releases, _ := e.sessions.Releases()
	for i := range brokers {
		b := &brokers[i]
		if at, found := slices.BinarySearchFunc(releases, b.BrokerID, compareBrokerID); found {
			b.Release = releases[at].Release
			b.FeatureLevel = int64(releases[at].FeatureLevel)
		} else if at := slices.IndexFunc(members, func(m raftnode.MemberStatus) bool { return m.ID == b.Name }); at >= 0 {
			b.Release = members[at].Release
			b.FeatureLevel = int64(members[at].FeatureLevel)
		}
	}
	older, _ := e.brokersBelow(ops.FeatureLevel)
	return older
}

func compareBrokerID(r sessions.BrokerRelease, id int32) int { return cmp.Compare(r.BrokerID, id) }

func clusterUpgrade(ctx context.Context, e *Embedded, r *ClusterUpgradeRequest) (*ClusterUpgradeResponse, error) {
	level := cmp.Or(uint64(r.Level), ops.FeatureLevel)
	if level > e.node.FeatureLevel() && level <= ops.FeatureLevel {
		if err := e.checkBrokersSupport(ctx, level); err != nil {
			return nil, err
		}
	}
	from, to, err := e.node.Upgrade(ctx, uint64(r.Level))
	return &ClusterUpgradeResponse{int64(from), int64(to)}, err
}

// checkBrokersSupport waits a few seconds, until a new leader has heard from each broker that is running.
func (e *Embedded) checkBrokersSupport(ctx context.Context, level uint64) error {
	const poll = 50 * time.Millisecond
	for {
		if e.node.LeaderID() != e.id {
			return raftnode.ErrNotLeader
		}
		older, isComplete := e.brokersBelow(level)
		if isComplete && len(older) > 0 {
			return ops.Errorf(ops.UnsupportedFeatureLevel, "level %d: these brokers run an older release: %s; upgrade or stop them first",
				level, describeOlderBrokers(older))
		}
		if isComplete {
			return nil
		}
		if sleep.For(ctx, poll) != nil {
			return ops.Errorf(ops.NoLeader, "the leader has not heard from all brokers yet")
		}
	}
}
