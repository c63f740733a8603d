package ops

import (
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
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
	Election  string        `json:"election" oneof:"preferred,unclean" doc:"preferred: the first replica. unclean: a live replica that may be missing records, as a last resort."`
}

// ElectLeaderResponse has the error NONE if the partition now has a new leader.
type ElectLeaderResponse struct {
	Error Code `json:"error"`
}

// The values of ElectLeaderRequest.Election.
const (
	ElectionPreferred = "preferred"
	ElectionUnclean   = "unclean"
)

// Validate returns nil, because the struct tags express all rules of the request.
func (*ElectLeaderRequest) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *ElectLeaderRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide runs the requested kind of election, and stores the registration if it succeeds.
func (r *ElectLeaderRequest) decide(tx *store.ReadTx, _ int64) (decision[*ElectLeaderResponse], error) {
	p, err := findPartition(tx, LogRef{r.TopicID, r.Partition})
	reg := p.reg
	code := p.lookupError
	switch {
	case err != nil || code != None:
	case r.Election == ElectionUnclean:
		code, err = p.electUnclean(tx, &reg)
	default:
		code, err = p.electPreferred(tx, &reg)
	}
	response := &ElectLeaderResponse{Error: code}
	if err != nil || code != None {
		return decision[*ElectLeaderResponse]{result: response}, err
	}
	return decision[*ElectLeaderResponse]{response, func(tx *store.WriteTx) error { return p.put(tx, reg, false) }}, nil
}

// electPreferred makes the first replica the leader in r, provided that it is live and in the ISR. It returns None if it did, and
// otherwise Kafka's error code for the reason.
func (p *partition) electPreferred(tx *store.ReadTx, r *store.Registration) (Code, error) {
	preferred := r.Replicas[0]
	if r.Leader == preferred {
		return ElectionNotNeeded, nil
	}
	live, err := filterLive(tx, r.ISR)
	if err != nil || !slices.Contains(live, preferred) {
		return PreferredLeaderNotAvailable, err
	}
	r.Leader = preferred
	return None, nil
}

// electUnclean finds a leader for a partition that has none, and updates r. If no member of the ISR is live, it takes the first
// live replica, which may lack records, and makes that the only member.
func (p *partition) electUnclean(tx *store.ReadTx, r *store.Registration) (Code, error) {
	if r.Leader != store.NoLeader {
		return ElectionNotNeeded, nil
	}
	live, err := filterLive(tx, r.Replicas)
	if err != nil || len(live) == 0 || !p.mayElectUnclean() {
		return EligibleLeadersNotAvailable, err
	}
	if p.state().Diskless() {
		r.ISR = live
		r.Leader = live[0]
		return None, nil
	}
	// Prefer a clean election. A member of the ISR may have been unfenced, while the walk that updates its partitions
	// (brokers_partition_scan.go) has not reached this one.
	if err := electLeader(tx, r); err != nil || r.Leader != store.NoLeader {
		return None, err
	}
	r.ISR = live[:1]
	r.Leader = live[0]
	// The new leader may reuse offsets that remote storage already lists with other records. This mark keeps the partition from
	// being switched until an operator has cleaned those up.
	r.TwoLineages = rulesOf(tx).checksTiers()
	return None, nil
}

// mayElectUnclean reports whether a replica outside the ISR may become the leader. That is never allowed while only local disks
// hold the prefix of a switching partition, and always for a diskless one. For a classic partition, the topic's config decides.
func (p *partition) mayElectUnclean() bool {
	if p.state().ClassicPrefixOnlyOnLocalDisks() {
		return false
	}
	return p.state().Diskless() || topicconfig.UncleanLeaderElection.Of(p.topic.Config)
}
