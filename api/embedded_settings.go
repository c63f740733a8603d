package api

import "github.com/cpnode/cpnode/ops"

// FeatureLevel is that of this node's state.
func (e *Embedded) FeatureLevel() uint64 { return e.node.FeatureLevel() }

// Settings are what this node's writes go by while it leads.
func (e *Embedded) Settings() ops.Settings { return e.node.Settings() }
