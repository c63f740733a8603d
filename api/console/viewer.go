package console

import "slices"

// ViewerRequest asks what the caller sees and may do. It may name resources, for the actions on them.
type ViewerRequest struct {
	Topic string `json:"topic,omitempty"`
	// GroupID is a pointer because the empty string is a valid group id.
	GroupID *string `json:"group_id,omitempty"`
	// Subject is one of the schema registry.
	Subject string `json:"subject,omitempty"`
}

// Viewer tells the web UI and the command line about their user, so that they ask for nothing that would be denied, and can say that a
// list is partial. It follows from the user's ACLs alone, and so reveals nothing about hidden resources.
type Viewer struct {
	// User is the principal.
	User string `json:"user"`
	// SeesCluster covers what belongs to no topic or group, such as nodes, brokers and the whole bill.
	SeesCluster bool `json:"sees_cluster"`
	// SeesAllTopics, SeesAllGroups and SeesAllSubjects are false if a list may be partial.
	SeesAllTopics   bool `json:"sees_all_topics"`
	SeesAllGroups   bool `json:"sees_all_groups"`
	SeesAllSubjects bool `json:"sees_all_subjects"`
	// DiffersFromKafka is true if Kafka's requests may describe other groups, or other topics of a group, than the user sees.
	DiffersFromKafka bool `json:"differs_from_kafka"`
	// Actions has the names of the web UI's actions for which the user has the permissions.
	Actions []string `json:"actions"`
	// ClusterID is empty while the node is not part of a cluster.
	ClusterID string `json:"cluster_id"`
}

// MayRestoreTopics reports whether the user may bring a topic back from the trash.
func (v *Viewer) MayRestoreTopics() bool { return slices.Contains(v.Actions, "undelete-topic") }

// GroupIDsRequest asks for the next groups that the caller sees, in the order of their ids.
type GroupIDsRequest struct {
	After string `json:"after"`
}

// GroupIDs is one page of them.
type GroupIDs struct {
	IDs  []string `json:"ids"`
	More bool     `json:"more"`
}
