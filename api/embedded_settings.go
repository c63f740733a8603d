package api

import "github.com/cpnode/cpnode/ops"

// FeatureLevel returns the feature level of this node's state.
func (e *Embedded) FeatureLevel() uint64 { return e.node.FeatureLevel() }

// Settings returns the settings that this node applies to writes while it is the leader.
func (e *Embedded) Settings() ops.Settings { return e.node.Settings() }
