package api

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// AccessStatusRequest asks whether access is on, and whom it would shut out.
type AccessStatusRequest struct{}

// AccessStatusResponse has the clients without a user that the nodes have let in since their starts.
type AccessStatusResponse struct {
	On        bool              `json:"on"`
	Users     int64             `json:"users"`
	ACLs      int64             `json:"acls"`
	Anonymous []access.Stranger `json:"anonymous" doc:"By address and permission."`
	More      bool              `json:"more" doc:"A node has seen more clients than it can track."`
	Silent    []string          `json:"silent" doc:"Nodes that did not report their clients."`
}

// Validate has nothing to check.
func (*AccessStatusRequest) Validate(ops.Limits) error { return nil }

// note is what one node tells the others that is not in the state.
type note struct {
	Strangers []access.Stranger `json:"strangers"`
	More      bool              `json:"more"`
}

func (e *Embedded) note() json.RawMessage {
	var n note
	n.Strangers, n.More = e.guard.Strangers()
	e.strangers.addTo(&n)
	text, _ := json.Marshal(struct {
		note
		usageNote
	}{n, e.usageNote()}) // strings and numbers
	return text
}

func accessStatus(
	ctx context.Context, e *Embedded, _ *AccessStatusRequest, _ raftnode.ReadOptions,
) (*AccessStatusResponse, raftnode.ReadInfo, error) {
	answer := &AccessStatusResponse{}
	answer.On, answer.Users, answer.ACLs = e.guard.Summary()
	for node, text := range e.node.Notes(ctx) {
		var n note
		if json.Unmarshal(text, &n) != nil {
			answer.Silent = append(answer.Silent, node)
		}
		answer.Anonymous = append(answer.Anonymous, n.Strangers...)
		answer.More = answer.More || n.More
	}
	slices.Sort(answer.Silent)
	answer.Anonymous = sumStrangers(answer.Anonymous)
	return answer, raftnode.ReadInfo{AppliedIndex: e.node.Status().AppliedIndex}, nil
}

// sumStrangers sorts them, and makes one of those that several nodes have seen.
func sumStrangers(all []access.Stranger) (sums []access.Stranger) {
	order := func(a, b access.Stranger) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.Port, b.Port), cmp.Compare(a.Right, b.Right))
	}
	slices.SortFunc(all, order)
	for _, s := range all {
		if last := len(sums) - 1; last >= 0 && order(sums[last], s) == 0 {
			sums[last].Requests += s.Requests
			sums[last].LastSeenAt = max(sums[last].LastSeenAt, s.LastSeenAt)
		} else {
			sums = append(sums, s)
		}
	}
	return sums
}
