package server_test

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// failingObject is a store in which each download of one object fails. So does its look-up, if the error is ErrNotFound.
type failingObject struct {
	objectstore.Store
	key string
	err error
}

func (s failingObject) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if key == s.key {
		return nil, s.err
	}
	return s.Store.Get(ctx, key)
}

func (s failingObject) Stat(ctx context.Context, key string) (objectstore.Object, error) {
	if key == s.key && errors.Is(s.err, objectstore.ErrNotFound) {
		return objectstore.Object{}, s.err
	}
	return s.Store.Stat(ctx, key)
}

func TestGivingUpRefusesRecordsThatMayStillExist(t *testing.T) {
	failWith := func(err *objectstore.Error) func(*mirroredNode, *scrub.GiveUp, string) {
		return func(_ *mirroredNode, g *scrub.GiveUp, key string) {
			g.Place.Objects = failingObject{g.Place.Objects, key, err}
		}
	}
	failInCopy := func(cause objectstore.Cause) func(*mirroredNode, *scrub.GiveUp, string) {
		return func(n *mirroredNode, _ *scrub.GiveUp, key string) {
			n.access.beforeGet.Store(new(func(requested string) error {
				if requested != key {
					return nil
				}
				return &objectstore.Error{Cause: cause, Err: errors.New("rejected")}
			}))
		}
	}
	cases := map[string]struct {
		isInCopy, isInStore bool
		arrange             func(n *mirroredNode, g *scrub.GiveUp, key string)
		refusal             string
		ignoresForce        bool
	}{
		"lost everywhere": {},
		"in the copy":     {isInCopy: true, refusal: "is intact in the copy"},
		"the copy is unavailable": {refusal: "which the leader cannot use", arrange: func(n *mirroredNode, _ *scrub.GiveUp, _ string) {
			n.access.beforeGet.Store(new(func(string) error { return errors.New("no route") }))
		}},
		"archived in the copy": {isInCopy: true, refusal: "make it readable there", arrange: failInCopy(objectstore.CauseArchived)},
		"denied in the copy":   {isInCopy: true, refusal: "make it readable there", arrange: failInCopy(objectstore.CauseDenied)},
		"only the command has a copy": {refusal: "the leader does not have", arrange: func(n *mirroredNode, g *scrub.GiveUp, _ string) {
			n.config.RepairCopy = nil
			n.restart()
			g.Plane = n.Plane()
			g.Mover = n.Plane()
			g.ExpectsCopy = true
		}},
		"in a replica": {refusal: "such as a replica", arrange: func(_ *mirroredNode, g *scrub.GiveUp, key string) {
			g.Stranded = []api.StrandedObjects{{Name: "b", Keys: []string{key}}}
		}},
		"a delete marker": {refusal: "has a delete marker",
			arrange: failWith(&objectstore.Error{Cause: objectstore.CauseNotFound, Err: objectstore.ErrNotFound, HasDeleteMarker: true})},
		"failing downloads": {isInStore: true, refusal: "may still be able to heal it",
			arrange: failWith(&objectstore.Error{Cause: objectstore.CauseInterrupted, Err: io.ErrUnexpectedEOF})},
		"an unavailable key": {isInStore: true, refusal: "make it readable first", ignoresForce: true,
			arrange: failWith(&objectstore.Error{Cause: objectstore.CauseEncryption, Err: errors.New("KMS.DisabledException")})},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startMirroredNode(t)
				key := n.keyOf("second")
				n.keyOf("third") // uploads it again, because only an object that is at least as new shows that the store's key works
				if !c.isInStore {
					n.delete(key)
				}
				if !c.isInCopy {
					require.NoError(t, n.copied.Delete(t.Context(), []string{key})[0])
				}
				giveUp := &scrub.GiveUp{Cluster: n.cluster, Mover: n.Plane(), ClusterID: n.status().ClusterID}
				if c.arrange != nil {
					c.arrange(n, giveUp, key)
				}
				survey := scrub.Survey{Cluster: giveUp.Cluster, ClusterID: giveUp.ClusterID, Keys: []string{key}}
				findings, err := survey.RunOnObjects(t.Context())
				require.NoError(t, err)
				require.Len(t, findings, 1)

				if c.refusal != "" {
					_, err = giveUp.Plan(t.Context(), findings[0])
					require.ErrorContains(t, err, c.refusal)
					giveUp.Force = true
				}
				loss, err := giveUp.Plan(t.Context(), findings[0])
				if c.ignoresForce {
					require.ErrorContains(t, err, c.refusal)
					return
				}
				require.NoError(t, err)
				require.Contains(t, loss.Overridden, c.refusal)
				_, err = giveUp.Run(t.Context(), loss)
				require.NoError(t, err)
				require.Equal(t, []string{"first", "third"}, n.readThrough("third"))
			})
		})
	}
}
