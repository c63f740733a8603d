package storehealth

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
)

// lookUpResponder serves the leader's look-ups from a node's own store.
type lookUpResponder struct {
	*Monitor
	node     *raftnode.Node
	listings *listings
}

// respond decodes a look-up from the leader, performs the look-up in this node's store, and returns the encoded result.
func (l *lookUpResponder) respond(ctx context.Context, encoded json.RawMessage) json.RawMessage {
	var q question
	if json.Unmarshal(encoded, &q) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookUpTimeout)
	defer cancel()
	response, _ := json.Marshal(l.look(ctx, &q)) // flags
	return response
}

// look performs a look-up in this node's store. The result is empty if another node is the witness, if this node is not admitted, or if a
// request fails. A node whose store was rejected at startup (Mismatch) abstains. With q.CheckClaim, the result also reports whether the
// store is missing the cluster's claim.
func (l *lookUpResponder) look(ctx context.Context, q *question) lookUpResult {
	if l.node.StoreReport().Mismatch {
		return lookUpResult{Abstains: true}
	}
	isAsked := q.Witness == "" || q.Witness == l.node.Status().NodeID
	if !isAsked || !l.Compared() || l.checkAdmitted() != nil {
		return lookUpResult{}
	}
	s := lookUpResult{IsUploader: l.path.isSampling(q.ObjectKey)}
	found, err := l.find(ctx, q)
	if err == nil && q.CheckClaim && l.node.Lineage().Claim > 0 {
		var hasClaim bool
		hasClaim, err = l.hasClaim(ctx, l.node.Status().ClusterID)
		s.LacksClaim = !hasClaim
	}
	if err != nil {
		return lookUpResult{}
	}
	s.Found = found
	s.Missed = !found
	return s
}

// find reports whether the object is in this node's store. The witness uses a listing, and other nodes use a read. With q.CheckClaim, a
// listing confirms a successful read, which may have been forwarded to a replica. q.Content is set only by a sharing test. An error means
// that the result is unknown.
func (l *lookUpResponder) find(ctx context.Context, q *question) (bool, error) {
	if q.Witness != "" { // this node has just read the object
		return l.listings.isInBucket(ctx, q.ObjectKey)
	}
	isReadable, err := l.isReadable(ctx, q)
	switch {
	case err != nil:
		return false, err
	case isReadable && q.CheckClaim:
		return l.listings.isInBucket(ctx, q.ObjectKey)
	case !isReadable && q.Content != "":
		// A proxy's error page, or a store whose new objects appear late, would hide this node's own objects too. A miss counts only if the
		// node can read back a new object of its own.
		return false, l.path.checkReadBack(ctx)
	}
	return isReadable, nil
}

// isReadable reports whether this node can read the object. The request is a HEAD, or a GET if q specifies the content that the object must
// have.
func (l *lookUpResponder) isReadable(ctx context.Context, q *question) (_ bool, err error) {
	var content string
	if q.Content == "" {
		_, err = l.Metered.Stat(ctx, q.ObjectKey)
	} else {
		content, err = storeprobe.Read(ctx, l.Metered, q.ObjectKey)
	}
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	return err == nil && content == q.Content, err
}
