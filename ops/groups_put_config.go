package ops

import (
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/store"
)

// The keys of a group's config.
const (
	GroupAssignmentInterval = "consumer.assignment.interval.ms"
	GroupHeartbeatInterval  = "consumer.heartbeat.interval.ms"
	GroupSessionTimeout     = "consumer.session.timeout.ms"
)

var groupConfigKeys = append([]string{GroupAssignmentInterval, GroupHeartbeatInterval, GroupSessionTimeout}, shareConfigKeys...)

// PutGroupConfigRequest sets and unsets keys of a group's config. The group need not exist. Coordinators keep the values
// within their own bounds.
type PutGroupConfigRequest struct {
	GroupID string            `json:"group_id" maxlen:"1024"`
	Config  map[string]string `json:"config" default:"{}" doc:"Keys to set; others are unchanged. Those of share groups require feature level 8."`
	Unset   []string          `json:"unset" default:"[]" doc:"Keys that return to their defaults."`
}

// PutGroupConfigResponse is the config that results.
type PutGroupConfigResponse struct {
	Config map[string]string `json:"config"`
}

// Validate refuses unknown keys, and values of the wrong form.
func (r *PutGroupConfigRequest) Validate(Limits) error {
	for _, key := range append(slices.Sorted(maps.Keys(r.Config)), r.Unset...) {
		if !slices.Contains(groupConfigKeys, key) {
			return invalid("config", "unknown key %.100q; the keys are %s", key, strings.Join(groupConfigKeys, ", "))
		}
		if value, set := r.Config[key]; set {
			if err := CheckGroupConfig(key, value); err != nil {
				return invalid("config", "%v", err)
			}
		}
	}
	if r.GroupID == "" {
		return invalid("group_id", "must not be empty")
	}
	return atMost("unset", len(r.Unset), len(groupConfigKeys))
}

// Begin logs one entry.
func (r *PutGroupConfigRequest) Begin(Settings) Steps {
	for _, key := range shareConfigKeys {
		if _, set := r.Config[key]; set {
			return gate(logWhole(r), ShareGroupsLevel, key)
		}
	}
	return logWhole(r)
}

func (r *PutGroupConfigRequest) decide(tx *store.ReadTx, _ int64) (change[*PutGroupConfigResponse], error) {
	present, err := tx.GroupConfig(r.GroupID)
	becomes := map[string]string{}
	maps.Copy(becomes, present)
	for _, key := range r.Unset {
		delete(becomes, key)
	}
	maps.Copy(becomes, r.Config)
	decided := change[*PutGroupConfigResponse]{answer: &PutGroupConfigResponse{becomes}}
	if !maps.Equal(present, becomes) {
		decided.write = func(tx *store.WriteTx) error { return tx.PutGroupConfig(r.GroupID, becomes) }
	}
	return decided, err
}
