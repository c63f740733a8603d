// Package largecluster fills a node with topics, groups, ACLs, tables and schemas, and measures the CPU time of each of its
// administrative interfaces. The workload large-cluster of package kafka runs the nodes, and compares two sizes.
//
// [Probes] lists what is measured. A [Cluster] is for one goroutine at a time.
package largecluster

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/api"
)

// Size is the number of topics, from which all other numbers follow. It must be a multiple of 100.
type Size int

const (
	partitionsPerTopic = 5
	// recordsPerPartition leaves a lag of more than 32 offsets. The node would read the records of a smaller lag once, because they
	// might all be transaction markers, and those reads would be counted for the probes.
	recordsPerPartition = 40
	topicsPerGroup      = 2
	versionsPerSubject  = 5
	// teams own equal shares of all names, each under its own prefix.
	teams = 10
)

func (s Size) topics() int       { return int(s) }
func (s Size) groups() int       { return int(s) / topicsPerGroup }
func (s Size) acls() int         { return int(s) / 4 }
func (s Size) tables() int       { return int(s) / 20 }
func (s Size) subjects() int     { return int(s) / 2 }
func (s Size) transactions() int { return int(s) / 20 }
func (s Size) services() int     { return int(s) / 100 }

// String lists the main numbers.
func (s Size) String() string {
	return fmt.Sprintf("%d topics, %d partitions, %d groups, %d ACLs, %d tables and %d schema versions",
		s.topics(), s.topics()*partitionsPerTopic, s.groups(), s.acls(), s.tables(), s.subjects()*versionsPerSubject)
}

func topicName(i int) string       { return fmt.Sprintf("team-%d.topic-%05d", i%teams, i) }
func groupName(i int) string       { return fmt.Sprintf("team-%d.group-%05d", i%teams, i) }
func transactionName(i int) string { return fmt.Sprintf("team-%d.producer-%05d", i%teams, i) }
func subjectName(i int) string     { return topicName(i) + "-value" }
func serviceName(i int) string     { return fmt.Sprintf("service-%03d", i) }

// topicsOfGroup returns topics of the group's own team. Each topic has one group.
func topicsOfGroup(s Size, i int) [topicsPerGroup]string {
	return [...]string{topicName(i), topicName(i + s.groups())}
}

// names returns the first count names.
func names(count int, name func(int) string) []string {
	all := make([]string, count)
	for i := range all {
		all[i] = name(i)
	}
	return all
}

// The users who run the probes. The ACLs let teamUser see one team's share of the cluster.
const (
	adminUser = "admin"
	teamUser  = "team"
	password  = "password-of-the-benchmark"
)

// Node locates a running node that has a Kafka listener and a schema registry.
type Node struct {
	Binary    string // runs the commands
	PID       int
	URL       string
	KafkaAddr string
	// Dir is the working directory of the commands, which holds their input files.
	Dir string
}

// Cluster is a single node with the clients that fill and probe it.
type Cluster struct {
	Node
	size  Size
	http  *http.Client
	kafka map[string]*kgo.Client // by user
}

// Open writes the input files of the commands. It does not contact the node.
func Open(node Node, size Size) (*Cluster, error) {
	c := &Cluster{Node: node, size: size, http: &http.Client{Transport: &http.Transport{}}, kafka: map[string]*kgo.Client{}}
	files := map[string]string{
		passwordFile: password, "cluster.yaml": declaration(size), "schema.avsc": avroSchema(0, versionsPerSubject+1),
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(node.Dir, name), []byte(content), 0o600); err != nil {
			return nil, err
		}
	}
	for _, user := range []string{adminUser, teamUser} {
		login := scram.Auth{User: user, Pass: password}
		patient := kgo.RequestTimeoutOverhead(2 * time.Minute) // for large requests on a busy machine
		client, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr), kgo.SASL(login.AsSha512Mechanism()), patient)
		if err != nil {
			c.Close()
			return nil, err
		}
		c.kafka[user] = client
	}
	return c, nil
}

const passwordFile = "password"

// Close ends the connections.
func (c *Cluster) Close() {
	c.http.CloseIdleConnections()
	for _, client := range c.kafka {
		client.Close()
	}
}

// plane returns a client of the control plane. The empty user is anonymous.
func (c *Cluster) plane(user string) (*api.Client, error) {
	config := api.DefaultClientConfig(c.URL)
	if user != "" {
		config.User = user
		config.Password = password
	}
	return api.NewClient(config)
}
