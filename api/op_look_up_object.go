package api

import (
	"context"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
)

// LookUpObjectRequest asks all nodes whether their object stores have an object, and returns the majority's result. cpnode's
// own processes send this request for objects that they have just written, to detect an endpoint that leads to another bucket
// or to a replica.
type LookUpObjectRequest struct {
	ObjectKey  string `json:"object_key" maxlen:"2048"`
	Content    string `json:"content" default:"" maxlen:"256" doc:"If set, only an object with this content counts."`
	CheckClaim bool   `json:"check_claim" default:"false" doc:"Omit the nodes whose store does not have the cluster's claim, unless no node's store has it."`
}

// LookUpObjectResponse has neither Found nor Missing if too few nodes could look, or they disagree.
type LookUpObjectResponse struct {
	Found    bool     `json:"found" doc:"A majority of the nodes found the object."`
	Missing  bool     `json:"missing" doc:"A majority of the nodes looked for the object and did not find it."`
	MissedBy []string `json:"missed_by" doc:"The nodes that did not find the object."`
}

// Validate requires the key.
func (r *LookUpObjectRequest) Validate(ops.Limits) error {
	return requireField("object_key", r.ObjectKey)
}

func lookUpObject(ctx context.Context, e *Embedded, r *LookUpObjectRequest) (*LookUpObjectResponse, error) {
	w, err := e.leaderWorkers()
	if err != nil {
		return nil, err
	}
	if w.LookUpObject == nil {
		return nil, ops.Errorf(ops.InvalidRequest, "the leader, %s, looks up no objects", e.id)
	}
	return w.LookUpObject(ctx, r), nil
}

// StrandedObjects are those that a process has put into another object store than the cluster's, and that records still need.
type StrandedObjects struct {
	Name   string   `json:"name" doc:"ID of the node, or the name of a stateless broker."`
	IsNode bool     `json:"is_node"`
	Keys   []string `json:"keys" doc:"Relative to the cluster's prefix."`
}

func (s *StrandedObjects) finding() Finding {
	const shown = 3
	keys := strings.Join(s.Keys[:min(len(s.Keys), shown)], ", ")
	if len(s.Keys) > shown {
		keys += fmt.Sprintf(" and %d more, which `cpnode cluster status -o json` lists", len(s.Keys)-shown)
	}
	writer := "broker " + s.Name
	if s.IsNode {
		writer = "node " + s.Name
	}
	return newFinding(problem.ObjectsInOtherStore, "", writer+" has uploaded these objects, but other brokers cannot find them: "+keys)
}
