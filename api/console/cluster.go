package console

import (
	"time"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

// GroupRequest asks for the members of a consumer group.
type GroupRequest struct {
	GroupID string `json:"group_id"`
	// AllMembers asks for more than the first 1,000.
	AllMembers bool `json:"all_members,omitempty"`
}

// Group describes a consumer group as the replicated state has it. State is empty if the group does not exist.
type Group struct {
	Type         string `json:"type"`
	State        string `json:"state"`
	ProtocolType string `json:"protocol_type"`
	Assignor     string `json:"assignor"`
	Epoch        int32  `json:"epoch"`
	BrokerID     int32  `json:"broker_id"`
	// Members may list fewer members than MemberCount.
	Members     []Member `json:"members"`
	MemberCount int      `json:"member_count"`
	// NotReady explains why the tasks of a streams group cannot be assigned. It may mention any of TopologyTopics.
	NotReady       string   `json:"not_ready,omitempty"`
	TopologyTopics []string `json:"-"`
	// DeadLetters is nil unless the group is a share group with a dead-letter topic.
	DeadLetters *DeadLetters `json:"dead_letters,omitempty"`
}

// DeadLetters is the status of a share group's dead-letter topic.
type DeadLetters struct {
	Topic string `json:"topic"`
	// Waiting counts the failed records whose dead-letter records are not stored yet. It is the sum of WaitingByTopic over the topics
	// that the user may see.
	Waiting        int64            `json:"waiting"`
	WaitingByTopic map[string]int64 `json:"waiting_by_topic,omitempty"`
	// Incomplete means that Waiting is a lower bound, because the group has too many partitions to read.
	Incomplete bool `json:"incomplete,omitempty"`
	// Problem explains why records wait, or would wait. Delay takes its place if records wait although the topic accepts them.
	Problem string `json:"problem,omitempty"`
	Delay   string `json:"-"`
}

// GroupTypes has what a plan needs to know about the type of a group.
type GroupTypes struct {
	// Actual is empty if the group does not exist.
	Actual groupconfig.GroupType `json:"actual"`
	// Configured has the types to which the keys of the group's config apply.
	Configured []groupconfig.GroupType `json:"configured"`
}

// GroupConfigCheck asks whether a broker would accept new values for some keys of a group's config.
type GroupConfigCheck struct {
	Current map[string]string `json:"current"`
	Set     map[string]string `json:"set"`
}

// Member describes one consumer of a group, with its assigned partitions by topic.
type Member struct {
	ID         string       `json:"id"`
	InstanceID string       `json:"instance_id"`
	ClientID   string       `json:"client_id"`
	ClientHost string       `json:"client_host"`
	Assigned   []Assignment `json:"assigned"`
	// Tasks is set for a member of a streams group. Assigned then has the partitions that its active tasks read.
	Tasks *MemberTasks `json:"tasks,omitzero"`
}

// MemberTasks lists what a member of a streams group runs.
type MemberTasks struct {
	Active  []Tasks `json:"active"`
	Standby []Tasks `json:"standby"`
	// ProcessID is the same for the threads of one instance.
	ProcessID string `json:"process_id,omitempty"`
}

// Tasks lists a member's tasks of one subtopology.
type Tasks struct {
	Subtopology string  `json:"subtopology"`
	Partitions  []int32 `json:"partitions"`
}

// Assignment lists a member's partitions of one topic.
type Assignment struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// Cluster lists the brokers and nodes, with the recent activity of each.
type Cluster struct {
	Brokers []Broker `json:"brokers"`
	Nodes   []Node   `json:"nodes"`
}

// Broker is a registered broker.
type Broker struct {
	ID int32 `json:"id"`
	// Name is the id of the broker's node, or the name of a broker without disks. It is empty for a broker of another
	// program.
	Name      string         `json:"name"`
	Diskless  bool           `json:"diskless"`
	Zone      string         `json:"zone"`
	Fenced    bool           `json:"fenced"`
	Listeners []ops.Listener `json:"listeners"`
	// Usage is the activity of the broker's process, or nil if it has not reported.
	Usage *Usage `json:"usage"`
}

// Node is a member of the control plane. Usage is nil if it has not reported.
type Node struct {
	ID    string `json:"id"`
	Zone  string `json:"zone"`
	Usage *Usage `json:"usage"`
}

// Usage reports the activity of one process.
type Usage struct {
	// Store is the kind of the process's object store, such as "s3", or "none".
	Store        string `json:"store"`
	StoreProblem string `json:"store_problem,omitempty"`
	Connections  int64  `json:"connections"`
	// StoreIsOtherS3 means that Store is "s3", but the endpoint does not belong to AWS.
	StoreIsOtherS3 bool `json:"store_is_other_s3,omitempty"`
	// Recent covers about 10 s. Long covers up to LongPeriod.
	Recent Counts `json:"recent"`
	Long   Counts `json:"long"`
	// Flows is nil for a process without a broker.
	Flows *Flows `json:"flows,omitempty"`
	// Metadata covers the period of Long.
	Metadata *MetadataTraffic `json:"metadata,omitempty"`
	// Source is nil for a process without migration.source.file.
	Source *Source `json:"source,omitempty"`
}

// MetadataTraffic counts what one process has exchanged with the nodes, without inline records.
type MetadataTraffic struct {
	// ByNode has the bytes in both directions of the connections that the process has opened, by node ID. An unknown ID is empty.
	ByNode map[string]int64 `json:"by_node,omitempty"`
}

// Source identifies the cluster that a process migrates from, or says why it is unreachable. It is empty before the first
// attempt.
type Source struct {
	ClusterID string `json:"cluster_id,omitempty"`
	Problem   string `json:"problem,omitempty"`
}

// Counts holds the bytes and object store requests of a period of Ms milliseconds.
type Counts struct {
	Ms            int64    `json:"ms"`
	ProducedBytes int64    `json:"produced_bytes"`
	InlineBytes   int64    `json:"inline_bytes"`
	FetchedBytes  int64    `json:"fetched_bytes"`
	Put           Requests `json:"put"`
	Get           Requests `json:"get"`
	List          Requests `json:"list"`
	Delete        Requests `json:"delete"`
}

// Requests counts the object store requests of one kind. Micros is the sum of their durations.
type Requests struct {
	Count  int64 `json:"count"`
	Failed int64 `json:"failed"`
	Micros int64 `json:"micros"`
}

// LongPeriod is the longest time that Usage.Long covers. It is long enough to average out the bursts of merging and
// archiving.
const LongPeriod = 15 * time.Minute
