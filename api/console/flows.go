package console

import "github.com/cpnode/cpnode/store"

// Flows reports the record bytes that one broker has moved in a period of Ms milliseconds, by the kind of cost that they
// cause.
type Flows struct {
	Ms    int64 `json:"ms"`
	Total Flow  `json:"total"`
	// Topics and Clients list only the most expensive ones.
	Topics  []TopicFlow  `json:"topics,omitempty"`
	Clients []ClientFlow `json:"clients,omitempty"`
	// MoreClients reports that Clients omits some clients.
	MoreClients bool `json:"more_clients,omitempty"`
	// Problems has the records that were rejected, and the clients that were throttled.
	Problems ClientProblems `json:"problems,omitzero"`
}

// Flow counts record bytes by the path that they took.
type Flow struct {
	// Bucket counts the bytes written to objects, and Log those sent through the Raft log, both after compression.
	Bucket int64 `json:"bucket,omitempty"`
	Log    int64 `json:"log,omitempty"`
	// CrossZone counts the bytes that clients in another zone produced or fetched, and UnknownZone those of clients whose
	// zone is unknown.
	CrossZone   int64 `json:"cross,omitempty"`
	UnknownZone int64 `json:"unknown,omitempty"`
	// Batches counts the record batches that were stored.
	Batches int64 `json:"batches,omitempty"`
}

// Add adds the counts of more to f.
func (f *Flow) Add(more Flow) {
	f.Bucket += more.Bucket
	f.Log += more.Log
	f.CrossZone += more.CrossZone
	f.UnknownZone += more.UnknownZone
	f.Batches += more.Batches
}

// TopicFlow is the flow of one topic.
type TopicFlow struct {
	TopicID store.TopicID `json:"id"`
	Flow
}

// ClientFlow counts the bytes of one client ID whose zone is unknown or differs from the broker's.
type ClientFlow struct {
	ClientID string `json:"id"`
	Zone     string `json:"zone,omitempty"` // empty if unknown
	Produced int64  `json:"produced,omitempty"`
	Fetched  int64  `json:"fetched,omitempty"`
}
