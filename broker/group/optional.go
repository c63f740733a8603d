package group

import (
	"cmp"

	"github.com/cpnode/cpnode/ops"
)

// versionedPlane is a Plane that tells what it accepts.
type versionedPlane interface {
	FeatureLevel() uint64
	Settings() ops.Settings
}

// optionalParts is what a Plane may have beyond its interface, or else the fallback for each.
type optionalParts struct {
	limits        ops.Limits
	featureLevel  func() uint64
	clusterEpoch  func() int32  // the leader epoch of all partitions
	consumerPlane ConsumerPlane // nil unless the plane is one
	sharePlane    SharePlane    // likewise
}

// optionalPartsOf is the one place where a coordinator asks what its plane can do. A bare Plane is taken to have the
// default limits, the lowest feature level with groups, and no restore behind it. broker.New logs what is missing.
func optionalPartsOf(plane Plane) *optionalParts {
	parts := &optionalParts{
		limits:       ops.DefaultLimits(),
		featureLevel: func() uint64 { return ops.GroupsLevel },
		clusterEpoch: func() int32 { return 0 },
	}
	if p, ok := plane.(versionedPlane); ok {
		parts.limits = cmp.Or(p.Settings().Limits, parts.limits)
		parts.featureLevel = p.FeatureLevel
	}
	if p, ok := plane.(interface{ LeaderEpoch() int32 }); ok {
		parts.clusterEpoch = p.LeaderEpoch
	}
	parts.consumerPlane, _ = plane.(ConsumerPlane)
	parts.sharePlane, _ = plane.(SharePlane)
	return parts
}
