package console

import "github.com/cpnode/cpnode/store"

// Flows are the bytes of records that one broker has moved within Ms, by what they cost.
type Flows struct {
	Ms    int64 `json:"ms"`
	Total Flow  `json:"total"`
	// Topics and Clients are only those that cost most.
	Topics  []TopicFlow  `json:"topics,omitempty"`
	Clients []ClientFlow `json:"clients,omitempty"`
}

// Flow is bytes.
type Flow struct {
	// Bucket went into objects, and Log through the log, after compression.
	Bucket int64 `json:"bucket,omitempty"`
	Log    int64 `json:"log,omitempty"`
	// CrossZone and UnknownZone were produced or fetched by clients in another zone, or in one that is not known.
	CrossZone   int64 `json:"cross,omitempty"`
	UnknownZone int64 `json:"unknown,omitempty"`
}

// Add sums two flows.
func (f *Flow) Add(more Flow) {
	f.Bucket += more.Bucket
	f.Log += more.Log
	f.CrossZone += more.CrossZone
	f.UnknownZone += more.UnknownZone
}

// TopicFlow is the flow of one topic.
type TopicFlow struct {
	TopicID store.TopicID `json:"id"`
	Flow
}

// ClientFlow is the bytes of a client ID that was not in the broker's zone, or may not have been.
type ClientFlow struct {
	ClientID string `json:"id"`
	Zone     string `json:"zone,omitempty"` // empty: unknown
	Produced int64  `json:"produced,omitempty"`
	Fetched  int64  `json:"fetched,omitempty"`
}
