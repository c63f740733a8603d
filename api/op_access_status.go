package api

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/health/nodenote"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// AccessStatusRequest returns whether access control is on, and which anonymous clients it would lock out.
type AccessStatusRequest struct{}

// AccessStatusResponse lists the anonymous clients that the nodes have admitted since they started.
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

// anonymousClients is the part of a node's note that lists its anonymous clients. A note is what a node tells the others about itself
// outside the Raft log.
type anonymousClients struct {
	Strangers []access.Stranger `json:"strangers"`
	More      bool              `json:"more"`
}

// encodeNote returns this node's note.
func (e *Embedded) encodeNote() json.RawMessage {
	var n anonymousClients
	n.Strangers, n.More = e.guard.Strangers()
	e.feedClients.addTo(&n)
	text, _ := json.Marshal(struct {
		anonymousClients
		usageNote
		nodenote.OAuth
	}{n, e.usageNote(), nodenote.WithKeys(e.oauthKeys())}) // strings, numbers and bytes
	return text
}

// accessStatus collects the anonymous clients from the notes of all nodes.
func accessStatus(
	ctx context.Context, e *Embedded, _ *AccessStatusRequest, _ raftnode.ReadOptions,
) (*AccessStatusResponse, raftnode.ReadInfo, error) {
	response := &AccessStatusResponse{}
	response.On, response.Users, response.ACLs = e.guard.Summary()
	for node, text := range e.node.Notes(ctx) {
		var n anonymousClients
		if json.Unmarshal(text, &n) != nil {
			response.Silent = append(response.Silent, node)
		}
		response.Anonymous = append(response.Anonymous, n.Strangers...)
		response.More = response.More || n.More
	}
	slices.Sort(response.Silent)
	response.Anonymous = mergeAnonymousClients(response.Anonymous)
	return response, raftnode.ReadInfo{AppliedIndex: e.node.Status().AppliedIndex}, nil
}

// mergeAnonymousClients sorts the entries, and merges those for the same client and permission, as different nodes report them.
func mergeAnonymousClients(all []access.Stranger) (sums []access.Stranger) {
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
