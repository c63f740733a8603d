package api

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// auditTrail keeps the latest events of a node.
type auditTrail struct {
	mu     sync.Mutex
	events []access.AuditEvent
}

func (a *auditTrail) Record(event access.AuditEvent) {
	a.mu.Lock()
	defer a.mu.Unlock()
	const kept = 100 // benchmarks have millions
	if len(a.events) == kept {
		a.events = slices.Delete(a.events, 0, kept/2)
	}
	a.events = append(a.events, event)
}

// takeEvents returns and forgets the events of all nodes.
func takeEvents(nodes ...*served) (events []access.AuditEvent) {
	for _, s := range nodes {
		s.audit.mu.Lock()
		events = append(events, s.audit.events...)
		s.audit.events = nil
		s.audit.mu.Unlock()
	}
	return events
}

// threeAtNewestLevel returns nodes that have had no events.
func threeAtNewestLevel(t *testing.T) []*served {
	nodes := three(t, nil)
	eventually(t, "a follower is at the newest feature level", func() bool {
		_, _ = nodes[0].embedded.ClusterUpgrade(t.Context(), &ClusterUpgradeRequest{})
		return nodes[1].node.FeatureLevel() == ops.FeatureLevel
	})
	takeEvents(nodes...)
	return nodes
}

func TestEveryWriteOverHTTPIsAuditedOnce(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := threeAtNewestLevel(t)
		examples := readExamples()
		// These would end the test's own access, or its cluster.
		harmless := map[string]string{
			"set-access":       `{"on":false}`,
			"cluster-remove":   `{"node_id":"unknown"}`,
			"cluster-transfer": `{"node_id":"unknown"}`,
			"cluster-join":     `{"node_id":"n1","raft_addr":"` + nodes[1].config.RaftAddr + `"}`,
		}
		for _, v := range allVerbs() {
			if !v.write {
				continue
			}
			body, replaced := harmless[v.name]
			if !replaced {
				body = string(examples[v.name].Request)
			}
			body = strings.Replace(body, `"dry_run":true`, `"dry_run":false`, 1)
			response := nodes[1].post(t, v.name, body)
			events := takeEvents(nodes...)
			require.Len(t, events, 1, "%s: %s", v.name, response.body)
			event := events[0]
			action := strings.Replace(v.name, commitFilesName, commitFileName, 1)
			require.Equal(t, []any{access.AuditChange, action, "User:ANONYMOUS", "127.0.0.1", !v.audited},
				[]any{event.Kind, event.Action, event.User, event.Address, event.Routine})
			storesOffsets := slices.Contains([]string{"commit-offsets", "copy-offsets", "alter-share-partitions"}, v.name)
			require.Equal(t, v.audited || storesOffsets, event.Details != "", v.name)
			if response.status != http.StatusOK {
				require.NotEqual(t, access.AuditOK, event.Outcome, v.name)
			}
			require.NotRegexp(t, `"(salt|stored_key|server_key|hash|decoy_key)":"[^"]`, event.Details)
		}
	})
}

func TestAuditEventsNameTopicsAndFailedItems(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		const known, unknown = `"0f8fad5b-d9cb-469f-a165-70867728950e"`, `"7c9e6679-7425-40de-944b-e07fc1f90ae7"`
		s.post(t, "create-topics", `{"topics":[{"topic_id":`+known+`,"topic_name":"orders","num_partitions":1}]}`)
		truncate := func(ids ...string) string {
			const each = `{"partition":0,"offset":0,"topic_id":`
			return `{"requests":[` + each + strings.Join(ids, `},`+each) + `}]}`
		}
		s.post(t, "delete-records", truncate(known, unknown))
		s.post(t, "delete-records", truncate(unknown))
		s.post(t, "trash-topics", `{"topic_ids":[`+known+`],"dry_run":true}`)
		s.post(t, "delete-topics", `{"topic_ids":[`+known+`]}`)
		var got [][2]string
		for _, event := range takeEvents(s) {
			got = append(got, [2]string{event.Resource, event.Outcome})
		}
		require.Equal(t, [][2]string{
			{`TOPIC "orders"`, "OK"},
			{`TOPIC "orders"`, "OK, except for 1 of 2: UNKNOWN_TOPIC_OR_PARTITION"},
			{"", "UNKNOWN_TOPIC_OR_PARTITION"},
			{`TOPIC "orders"`, "OK"},
		}, got)
	})
}

func TestAuditEventsNameEveryTopicWhoseIDTheyHave(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		const id = "0f8fad5b-d9cb-469f-a165-70867728950e"
		s.post(t, "create-topics", `{"topics":[{"topic_id":"`+id+`","topic_name":"orders","num_partitions":1}]}`)
		topicID := regexp.MustCompile(`"topic_id":"[^"]+"`)
		examples := readExamples()
		names := []string{"elect-leader", "begin-switch", "override-switch", "repair-diskless-log", "commit-offsets", "delete-offsets"}
		for _, name := range names {
			takeEvents(s)
			body := strings.Replace(string(examples[name].Request), `"dry_run":true`, `"dry_run":false`, 1)
			s.post(t, name, topicID.ReplaceAllString(body, `"topic_id":"`+id+`"`))
			events := takeEvents(s)
			require.Len(t, events, 1, name)
			require.Contains(t, events[0].Details, id, name)
			require.Equal(t, `TOPIC "orders"`, events[0].Resource, name)
		}
	})
}

func TestCallsOfBrokersAreAuditedAsRelayed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := threeAtNewestLevel(t)
		for _, s := range nodes[:2] {
			s.send(t, http.MethodPost, protocol.OperationPath+"delete-user", []byte(`{"name":"nobody"}`), protocol.HeaderBroker, fmt.Sprint(ops.FeatureLevel))
			events := takeEvents(nodes...)
			require.Len(t, events, 1)
			require.Equal(t, access.AuditRelay, events[0].Kind)
		}
	})
}

// orphan is a follower whose leader dies while it has a call.
type orphan struct{ *raftnode.Node }

func (orphan) LeaderID() string { return "another" }

func (orphan) Forward(context.Context, []byte) ([]byte, error) {
	return nil, ops.Errorf(ops.OutcomeUnknown, "the leader is gone")
}

func TestFollowerAuditsAChangeWithoutAResponse(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := &served{node: single(t, nil).node, registry: prometheus.NewRegistry()}
		s.listen(t, orphan{s.node})
		s.post(t, "delete-user", `{"name":"bob"}`)
		events := takeEvents(s)
		require.Len(t, events, 1)
		require.Contains(t, events[0].Details, `"bob"`)
		require.Contains(t, events[0].Outcome, "the leader is gone")
	})
}
