package storehealth

import (
	"context"
	"encoding/json"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// This file is the leader's side of the look-up-object operation. The cluster's store is the store that a majority of the nodes uses.
//
// Only a listing proves that an object is in a node's bucket, because MinIO forwards GET and HEAD to its replica. A listing costs as much
// as twelve GETs, so there are two kinds of look-ups:
//
//   - With CheckClaim, every node that can read the object also lists the object. These look-ups are rare.
//   - Otherwise every node sends a HEAD, and then one node, the witness, lists the object. Upload samples use this kind. Such a look-up
//     reports Missing only if a majority cannot read the object at all; `files give-up` relies on that guarantee.

const (
	// lookUpTimeout allows for the five requests with which a node confirms a miss, on a store that is slow but passes the probes.
	lookUpTimeout = 2 * outlier.Limit
	// maxWitnessHistory bounds the directories for which the leader remembers the last witness.
	maxWitnessHistory = 4096
	// archiveWitnessPause is the minimum time between listings for archive objects. Listing each sample would double the cost of the
	// archive, whose objects can be replaced.
	archiveWitnessPause = time.Minute
)

// question is the look-up request that the leader sends to the nodes. Nodes of different releases exchange it as JSON.
type question struct {
	api.LookUpObjectRequest
	// Witness, if set, is the only node that performs the look-up, using a listing.
	Witness string `json:"witness,omitempty"`
}

// lookUpResult is one node's response to a look-up. Nodes of different releases exchange it as JSON.
type lookUpResult struct {
	Node string `json:"-"`
	// Abstains means that the node has no vote, because the node has no store or was rejected at startup.
	Abstains bool `json:"abstains,omitempty"`
	// Neither Found nor Missed is set if the node could not perform the look-up.
	Found  bool `json:"found,omitempty"`
	Missed bool `json:"missed,omitempty"`

	LacksClaim bool `json:"lacks_claim,omitempty"`
	// IsUploader means that the node uploaded the object itself, so the node's listing would prove nothing.
	IsUploader bool `json:"is_uploader,omitempty"`
}

// LookUps serves look-up-object on the leader. It is safe for concurrent use.
type LookUps struct {
	ask func(context.Context, json.RawMessage) (members int, _ <-chan raftnode.Reply)

	mu               sync.Mutex
	lastWitness      map[string]string // by the directory of the key, which identifies the uploading process
	archiveWitnessAt time.Time
}

// NewLookUps returns the look-up service of a node.
func NewLookUps(node *raftnode.Node) *LookUps {
	return &LookUps{ask: node.Ask, lastWitness: map[string]string{}}
}

// LookUp queries all nodes for an object, and waits only for a majority, so a node whose store hangs causes no delay. If the majority can
// read the object, a witness confirms with a listing, because a read may have been forwarded to a replica.
func (l *LookUps) LookUp(ctx context.Context, r *api.LookUpObjectRequest) *api.LookUpObjectResponse {
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	var response *api.LookUpObjectResponse
	results := l.collect(ctx, question{LookUpObjectRequest: *r}, func(members int, results []lookUpResult) bool {
		response = countResults(members, results)
		return response.Found || response.Missing
	})
	// With CheckClaim, the nodes have already listed the object, so no witness is needed.
	if !response.Found || r.CheckClaim {
		return response
	}
	if witness := l.chooseWitness(r.ObjectKey, results); witness != "" && l.isMissedBy(ctx, witness, r) {
		response.Found = false
		response.MissedBy = slices.Sorted(slices.Values(append(response.MissedBy, witness)))
	}
	return response
}

// collect sends q to all nodes, and returns their responses as soon as isEnough is satisfied or all nodes have responded. A node that
// replies without content abstains from the vote.
func (l *LookUps) collect(ctx context.Context, q question, isEnough func(members int, _ []lookUpResult) bool) (results []lookUpResult) {
	encoded, _ := json.Marshal(q) // strings and a flag
	members, replies := l.ask(ctx, encoded)
	for {
		reply := <-replies
		s := lookUpResult{Abstains: reply.Err == nil && reply.Content == nil}
		_ = json.Unmarshal(reply.Content, &s) // empty content means that the node did not perform the look-up
		s.Node = reply.NodeID
		results = append(results, s)
		if isEnough(members, results) || len(results) == members {
			return results
		}
	}
}

// chooseWitness picks the witness from the nodes that have found the object, or returns "" if no node should list. The uploader is never
// chosen. Consecutive samples of a process, whose keys share a directory, get different witnesses if possible, because a single witness may
// use the same replica as the process.
func (l *LookUps) chooseWitness(key string, results []lookUpResult) (witness string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	directory := path.Dir(key)
	// Objects of the archive (the cluster's backup of the state), unlike data objects, are listed only once per archiveWitnessPause.
	if !ops.IsBrokerKey(key) {
		if time.Since(l.archiveWitnessAt) < archiveWitnessPause {
			return ""
		}
		l.archiveWitnessAt = time.Now()
	}
	for _, s := range results {
		isBetter := witness == "" || witness == l.lastWitness[directory]
		if s.Found && !s.IsUploader && isBetter {
			witness = s.Node
		}
	}
	if len(l.lastWitness) == maxWitnessHistory {
		clear(l.lastWitness)
	}
	l.lastWitness[directory] = witness
	return witness
}

// isMissedBy has the witness list the object, and reports whether the object was missing. A failed look-up yields false. The request goes
// to all nodes, but only the witness performs the look-up, so isMissedBy waits only until the witness has responded.
func (l *LookUps) isMissedBy(ctx context.Context, witness string, r *api.LookUpObjectRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, outlier.Limit)
	defer cancel()
	results := l.collect(ctx, question{*r, witness}, func(_ int, results []lookUpResult) bool {
		return results[len(results)-1].Node == witness
	})
	return slices.ContainsFunc(results, func(s lookUpResult) bool { return s.Node == witness && s.Missed })
}

// countResults determines from the responses so far whether a majority found or missed the object. A node abstains, and is not counted as a
// voter, if the node has no store, or if the store was rejected at startup. A node whose look-up failed, or that has not responded yet, is
// still a voter, but supports neither result.
func countResults(members int, results []lookUpResult) *api.LookUpObjectResponse {
	// A store without the cluster's claim is the wrong store, however many nodes use the store. If no store has the claim, the claim was
	// deleted.
	mayHaveClaim := func(s lookUpResult) bool { return !s.LacksClaim && !s.Abstains }
	isClaimDeleted := len(results) == members && !slices.ContainsFunc(results, mayHaveClaim)
	response := &api.LookUpObjectResponse{MissedBy: []string{}}
	voters := members
	found := 0
	for _, s := range results {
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
