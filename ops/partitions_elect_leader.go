package ops

import (
	"slices"

	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// ElectLeaderRequest elects another leader of a partition.
//
//   - `preferred` elects the first replica, which must be live and in the ISR (`PREFERRED_LEADER_NOT_AVAILABLE`). If it is
//     already the leader, the result is `ELECTION_NOT_NEEDED`.
//   - `unclean` applies only to a partition without a leader (otherwise `ELECTION_NOT_NEEDED`). It elects a live ISR member
//     if there is one. Otherwise it elects the first live replica, which becomes the only ISR member unless the partition
//     is diskless. It returns `ELIGIBLE_LEADERS_NOT_AVAILABLE` if no replica is live, the prefix is only on local disks, or
//     a classic topic does not allow unclean election.
type ElectLeaderRequest struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
	Election  string        `json:"election" oneof:"preferred,unclean" doc:"preferred: the first replica. unclean: a live replica that may lack records, as a last resort."`
}

// ElectLeaderResponse says whether the partition has another leader now.
type ElectLeaderResponse struct {
	Error Code `json:"error"`
}

// The values of ElectLeaderRequest.Election.
const (
	ElectionPreferred = "preferred"
	ElectionUnclean   = "unclean"
)

// Validate has nothing to check beyond the fields' bounds.
func (*ElectLeaderRequest) Validate(Limits) error { return nil }

// Begin logs one entry.
func (r *ElectLeaderRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *ElectLeaderRequest) decide(tx *store.ReadTx, _ int64) (change[*ElectLeaderResponse], error) {
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	reg := p.reg
	code := p.problem
	switch {
	case err != nil || code != None:
	case r.Election == ElectionUnclean:
		code, err = p.electUnclean(tx, &reg)
	default:
		code, err = p.electPreferred(tx, &reg)
	}
	answer := &ElectLeaderResponse{Error: code}
	if err != nil || code != None {
		return change[*ElectLeaderResponse]{answer: answer}, err
	}
	return change[*ElectLeaderResponse]{answer, func(tx *store.WriteTx) error { return p.put(tx, reg, false) }}, nil
}

// electPreferred makes the first replica the leader.
func (p *partition) electPreferred(tx *store.ReadTx, r *store.Registration) (Code, error) {
	preferred := r.Replicas[0]
	if r.Leader == preferred {
		return ElectionNotNeeded, nil
	}
	live, err := liveOf(tx, r.ISR)
	if err != nil || !slices.Contains(live, preferred) {
		return PreferredLeaderNotAvailable, err
	}
	r.Leader = preferred
	return None, nil
}

// electUnclean makes the first live replica the leader, and the ISR of a partition
// that it may lack records of, where no member of the ISR lives. While nothing but local
// disks holds the prefix it never does, and of a classic partition only where the topic
// allows it.
func (p *partition) electUnclean(tx *store.ReadTx, r *store.Registration) (Code, error) {
	if r.Leader != store.NoLeader {
		return ElectionNotNeeded, nil
	}
	live, err := liveOf(tx, r.Replicas)
	if err != nil || len(live) == 0 || !p.mayElectUnclean() {
		return EligibleLeadersNotAvailable, err
	}
	if p.state().Diskless() {
		r.ISR = live
		r.Leader = live[0]
		return None, nil
	}
	// Of the ISR, one may live that the walk of its broker has not come by yet.
	if err := elect(tx, r); err != nil || r.Leader != store.NoLeader {
		return None, err
	}
	r.ISR = live[:1]
	r.Leader = live[0]
	r.TwoLineages = knowsTiers(tx)
	return None, nil
}

func (p *partition) mayElectUnclean() bool {
	if p.state().ClassicPrefixOnlyOnLocalDisks() {
		return false
	}
	return p.state().Diskless() || topicconfig.UncleanLeaderElection.Of(p.topic.Config)
}
