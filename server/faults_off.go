//go:build !faults

package server

import (
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
)

// injectFaults does nothing: only a build with the tag faults has fault injection.
func injectFaults(_ *raftnode.Config, objects *objectstore.Lazy) (*objectstore.Lazy, error) {
	return objects, nil
}

func brokerPlane(plane *api.Embedded) broker.ControlPlane { return plane }

func faultSnapshotRetention() time.Duration { return 0 }
