package ops

import (
	"maps"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/store"
)

// PutGroupConfigRequest sets and unsets keys of a group's config. The group need not exist. Coordinators keep the values
// within their own bounds.
type PutGroupConfigRequest struct {
	GroupID string            `json:"group_id" maxlen:"1024"`
	Config  map[string]string `json:"config" default:"{}" doc:"Keys to set; others are unchanged."`
	Unset   []string          `json:"unset" default:"[]" doc:"Keys that return to their defaults."`
}

// PutGroupConfigResponse has the group's resulting config.
type PutGroupConfigResponse struct {
	Config map[string]string `json:"config"`
}

// Validate rejects unknown keys and malformed values.
func (r *PutGroupConfigRequest) Validate(Limits) error {
	if err := groupconfig.Validate(r.Config, r.Unset); err != nil {
		return invalid("config", "%v", err)
	}
	if r.GroupID == "" {
		return invalid("group_id", "must not be empty")
	}
	return atMost("unset", len(r.Unset), groupConfigKeys)
}

// groupConfigKeys is the number of keys that a group can have.
var groupConfigKeys = len(groupconfig.Names())

// Begin returns steps that log one entry, or none if nothing would change.
func (r *PutGroupConfigRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide removes the unset keys, sets the given ones, and stores the config if that has changed it.
func (r *PutGroupConfigRequest) decide(tx *store.ReadTx, _ int64) (decision[*PutGroupConfigResponse], error) {
	present, err := tx.GroupConfig(r.GroupID)
	updated := map[string]string{}
	maps.Copy(updated, present)
	for _, key := range r.Unset {
		delete(updated, key)
	}
	maps.Copy(updated, r.Config)
	d := decision[*PutGroupConfigResponse]{result: &PutGroupConfigResponse{updated}}
	if !maps.Equal(present, updated) {
		d.write = func(tx *store.WriteTx) error { return tx.PutGroupConfig(r.GroupID, updated) }
	}
	return d, err
}
