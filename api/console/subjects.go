package console

// Subject selects whose history or configuration is requested: a topic's or a group's. If it names neither, it selects the
// cluster's history, or the configuration of this node's broker.
type Subject struct {
	Topic string `json:"topic"`
	// GroupID is a pointer because the empty string is a valid group id.
	GroupID *string `json:"group_id"`
}

// History holds the time series of the last hour, as this node has recorded them.
type History struct {
	// EndMs is when the last step ended, in Unix ms; 0 before the first.
	EndMs  int64 `json:"end_ms"`
	StepMs int64 `json:"step_ms"`
	// Series has a value for each step, oldest first. Rates are per second, and unknown values are negative.
	Series map[string][]float32 `json:"series"`
	// Omitted reports that the node keeps no history for this subject, because it has reached its limit of histories.
	Omitted bool `json:"omitted"`
}

// Config is a configuration key with its effective value.
type Config struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	// Source is where the value comes from: topic, group, broker or default.
	Source string `json:"source"`
	// NoEffect explains why a key that is set has no effect, or is empty.
	NoEffect string `json:"no_effect,omitempty"`
}
