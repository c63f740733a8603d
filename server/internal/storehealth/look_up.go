package storehealth

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/outlier"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
)

// This file is the nodes' side of look-up-object. The cluster's store is the one that most nodes have.

// lookUpTimeout allows for the five requests with which a node confirms a miss, on a store that is slow but passes the rounds.
const lookUpTimeout = 2 * outlier.Limit

// sighting is one node's reply. Nodes of different releases exchange it as JSON.
type sighting struct {
	Node string `json:"-"`
	// Abstains says that the node has no say, because it has no store or was rejected at its start.
	Abstains bool `json:"abstains,omitempty"`
	// Neither is set if it could not look.
	Found  bool `json:"found,omitempty"`
	Missed bool `json:"missed,omitempty"`

	LacksClaim bool `json:"lacks_claim,omitempty"`
}

// LookUp asks all nodes for an object. It returns as soon as a majority agrees, so a node whose store hangs delays nobody.
func LookUp(ctx context.Context, node *raftnode.Node, r *api.LookUpObjectRequest) *api.LookUpObjectResponse {
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	question, _ := json.Marshal(r) // strings and a flag
	members, replies := node.Ask(ctx, question)
	var sightings []sighting
	for {
		reply := <-replies
		s := sighting{Abstains: reply.Err == nil && reply.Content == nil}
		_ = json.Unmarshal(reply.Content, &s) // without content, the node has not looked
		s.Node = reply.NodeID
		sightings = append(sightings, s)
		if response := countSightings(members, sightings); response.Found || response.Missing || len(sightings) == members {
			return response
		}
	}
}

// countSightings takes the replies so far. A node that has not looked counts against both results.
func countSightings(members int, sightings []sighting) *api.LookUpObjectResponse {
	// A store without the cluster's claim is the wrong one however many nodes have it. If all lack the claim, it has been deleted.
	mayHaveClaim := func(s sighting) bool { return !s.LacksClaim && !s.Abstains }
	isClaimDeleted := len(sightings) == members && !slices.ContainsFunc(sightings, mayHaveClaim)
	response := &api.LookUpObjectResponse{MissedBy: []string{}}
	voters := members
	found := 0
	for _, s := range sightings {
		switch {
		case s.Abstains, s.LacksClaim && !isClaimDeleted:
			voters--
		case s.Found:
			found++
		case s.Missed:
			response.MissedBy = append(response.MissedBy, s.Node)
		}
	}
	slices.Sort(response.MissedBy)
	response.Found = 2*found > voters
	response.Missing = 2*len(response.MissedBy) > voters
	return response
}

// lookUpResponder looks into a node's store for the others.
type lookUpResponder struct {
	*Monitor
	node *raftnode.Node
}

func (l *lookUpResponder) respond(ctx context.Context, question json.RawMessage) json.RawMessage {
	var r api.LookUpObjectRequest
	if json.Unmarshal(question, &r) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	reply, _ := json.Marshal(l.look(ctx, &r)) // flags
	return reply
}

func (l *lookUpResponder) look(ctx context.Context, r *api.LookUpObjectRequest) (s sighting) {
	if l.node.StoreReport().Mismatch {
		return sighting{Abstains: true}
	}
	if !l.Compared() || l.checkAdmitted() != nil {
		return sighting{}
	}
	found, err := l.find(ctx, r)
	if err == nil && r.CheckClaim && l.node.Lineage().Claim > 0 {
		var hasClaim bool
		hasClaim, err = l.hasClaim(ctx, l.node.Status().ClusterID)
		s.LacksClaim = !hasClaim
	}
	// A proxy's error page, or a store whose new objects appear late, hides this node's own objects too. Its miss then proves nothing.
	if err == nil && !found && r.Content != "" {
		err = l.path.checkReadBack(ctx)
	}
	if err != nil {
		return sighting{}
	}
	s.Found = found
	s.Missed = !found
	return s
}

func (l *lookUpResponder) find(ctx context.Context, r *api.LookUpObjectRequest) (found bool, err error) {
	var content string
	if r.Content == "" {
		_, err = l.Objects.Stat(ctx, r.ObjectKey)
	} else {
		content, err = storeprobe.Read(ctx, l.Objects, r.ObjectKey)
	}
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	return err == nil && content == r.Content, err
}
