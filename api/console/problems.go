package console

import "github.com/cpnode/cpnode/store"

// ClientProblems lists what has held clients up in the last five to ten minutes, highest count first.
type ClientProblems struct {
	Rejected  []Rejection     `json:"rejected,omitempty"`
	Throttled []Throttling    `json:"throttled,omitempty"`
	Failed    []FailedRecords `json:"failed,omitempty"`
	// Incomplete marks the lists that omit some counts. Their counts are lower bounds, and a missing row does not mean zero.
	Incomplete IncompleteProblems `json:"incomplete,omitzero"`
	// RecentStart is set in a sum if a broker has run for less than five minutes. The counts from before its start are lost.
	RecentStart bool `json:"recent_start,omitzero"`
}

// IncompleteProblems has a flag for each list of ClientProblems.
type IncompleteProblems struct {
	Rejected  bool `json:"rejected,omitempty"`
	Throttled bool `json:"throttled,omitempty"`
	Failed    bool `json:"failed,omitempty"`
}

// Add appends the rows of another broker.
func (p *ClientProblems) Add(more *ClientProblems) {
	p.Rejected = append(p.Rejected, more.Rejected...)
	p.Throttled = append(p.Throttled, more.Throttled...)
	p.Failed = append(p.Failed, more.Failed...)
	p.Incomplete.Rejected = p.Incomplete.Rejected || more.Incomplete.Rejected
	p.Incomplete.Throttled = p.Incomplete.Throttled || more.Incomplete.Throttled
	p.Incomplete.Failed = p.Incomplete.Failed || more.Incomplete.Failed
}

// Shorten drops the lower half of the longest list, and marks that list as incomplete. It returns false if all lists are empty.
func (p *ClientProblems) Shorten() bool {
	switch longest := max(len(p.Rejected), len(p.Throttled), len(p.Failed)); longest {
	case 0:
		return false
	case len(p.Throttled):
		p.Throttled = p.Throttled[:longest/2]
		p.Incomplete.Throttled = true
	case len(p.Rejected):
		p.Rejected = p.Rejected[:longest/2]
		p.Incomplete.Rejected = true
	default:
		p.Failed = p.Failed[:longest/2]
		p.Incomplete.Failed = true
	}
	return true
}

// FailedRecords counts the records of one topic that a share group has failed to process.
type FailedRecords struct {
	GroupID string `json:"group_id"`
	// TopicID is zero in a sum over the topics that a user may see.
	TopicID store.TopicID `json:"topic_id,omitzero"`
	// Event is rejected, exhausted (at the delivery limit), or dead_lettered, which follows one of the others.
	Event   string `json:"event"`
	Records int64  `json:"records"`
}

// Rejection counts the record batches of a topic that were rejected for one reason. Topic is empty if it is not known.
type Rejection struct {
	Topic   string `json:"topic"`
	Reason  string `json:"reason"`
	Batches int64  `json:"batches"`
}

// Throttling sums the throttle times of a user's connections. Request is Produce or Fetch. User is empty if it is not known.
type Throttling struct {
	User    string `json:"user"`
	Request string `json:"request"`
	Ms      int64  `json:"ms"`
}
