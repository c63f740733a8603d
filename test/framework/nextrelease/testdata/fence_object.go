package ops

import (
	"github.com/cpnode/cpnode/ops/policy"
	"github.com/cpnode/cpnode/store"
)

// What a release of the next feature level might add.

type FenceObjectRequest struct {
	ObjectKey string `json:"object_key"`
}

type FenceObjectResponse struct {
	FencedUntil int64 `json:"fenced_until"`
}

func init() {
	write[FenceObjectRequest, FenceObjectResponse, fenceObject](
		"fence-object", "Fence an object key.",
		FeatureLevel, policy.Write(policy.Administrators, policy.Audited, policy.NotIdempotent),
		needsSpace, changesObjects, ignoresAges)
}

func (*FenceObjectRequest) Validate(Limits) error { return nil }

func (r *FenceObjectRequest) Begin(Settings) Steps {
	return &singleEntrySteps[*FenceObjectResponse]{command: &fenceObject{key: r.ObjectKey}}
}

type fenceObject struct{ key string }

func (*fenceObject) Op() string { return "fence-object" }

func (c *fenceObject) fields() []any { return []any{&c.key} }

func (c *fenceObject) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

func (c *fenceObject) decide(_ *store.ReadTx, nowMs int64) (decision[*FenceObjectResponse], error) {
	until := nowMs + 60_000
	return decision[*FenceObjectResponse]{&FenceObjectResponse{until}, func(tx *store.WriteTx) error { return tx.PutFence(c.key, until) }}, nil
}
