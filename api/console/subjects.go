package console

// Subject is what a history or a config is asked of: a topic, a group, or else the cluster or this node's broker.
type Subject struct {
	Topic string `json:"topic"`
	// GroupID is a pointer because the empty id is that of a group.
	GroupID *string `json:"group_id"`
}

// History is the last hour as this node has recorded it.
type History struct {
	// EndMs is when the last step ended, in Unix ms; 0 before the first.
	EndMs  int64 `json:"end_ms"`
	StepMs int64 `json:"step_ms"`
	// Series has a value for each step, oldest first. Rates are per second, and unknown values are negative.
	Series map[string][]float32 `json:"series"`
	// Omitted says that the node has no room for the history of this subject.
	Omitted bool `json:"omitted"`
}

// Config is a key with the value that is in effect.
type Config struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	// Source is where the value comes from: topic, group, broker or default.
	Source string `json:"source"`
}
