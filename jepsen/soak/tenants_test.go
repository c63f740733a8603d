//go:build long

package soak

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// tenantInterval is the time between two tenants. The kinds of tenants repeat after tenantKinds, which is half an hour.
	tenantInterval = 5 * time.Minute
	tenantKinds    = 6
	// tenantsAlive is how many tenants have a topic at a time.
	tenantsAlive = 3
)

// tenant is a short-lived application. Its topic, group, transactional id and client ids have a name that is never used again.
type tenant struct {
	*cluster
	name string
	kind int
}

// The kinds of tenants differ in how they read their topic.
const (
	classicTenant = iota
	staticTenant
	consumerTenant
	shareTenant
	streamsTenant
	tableTenant
)

func (c *cluster) tenant(number int) tenant {
	return tenant{c, fmt.Sprint("tenant", number), number % tenantKinds}
}

// replaceTenant runs a new tenant, and removes the oldest.
func (c *cluster) replaceTenant(ctx context.Context, number int) {
	t := c.tenant(number)
	t.produce(ctx)
	switch t.kind {
	case classicTenant:
		t.consume(ctx)
	case staticTenant: // it does not leave its group
		t.consume(ctx, kgo.InstanceID(t.name))
	case consumerTenant:
		t.consume(ctx, kgo.ServerSideBalancer())
	case shareTenant:
		t.share(ctx)
	case streamsTenant:
		t.joinStreamsGroup(ctx)
	case tableTenant:
		t.registerAndDeleteSchema(ctx)
	}
	if number >= tenantsAlive {
		c.tenant(number - tenantsAlive).remove(ctx)
	}
}

// produce also writes to a lasting topic, in which only an expiry removes the state of its producers.
func (t tenant) produce(ctx context.Context) {
	t.createTopic(ctx, t.name, 2, map[int]configs{classicTenant: compacted, tableTenant: table}[t.kind])
	idempotent := t.connect(t.name + "-producer")
	defer idempotent.Close()
	must.Do(idempotent.ProduceSync(ctx, record(t.name, 1), record(t.name, 2), record("events", 0)).FirstErr())
	transactional := t.connect(t.name+"-transactional", kgo.TransactionalID(t.name))
	defer transactional.Close()
	transact(ctx, transactional, t.kind%2 == 0, record(t.name, 1), record("events", 0))
	if t.kind == staticTenant { // it leaves a transaction to time out
		must.Do(transactional.BeginTransaction())
		must.Do(transactional.ProduceSync(ctx, record(t.name, 3)).FirstErr())
	}
}

// consume leaves a group behind that has offsets in a lasting topic.
func (t tenant) consume(ctx context.Context, options ...kgo.Opt) {
	options = append(options, kgo.ConsumerGroup(t.name), kgo.ConsumeTopics(t.name, "events"), kgo.DisableAutoCommit())
	client := t.connect(t.name+"-consumer", options...)
	defer client.Close()
	for hasEvents := false; !hasEvents; {
		fetches := client.PollFetches(ctx)
		must.Do(fetches.Err())
		must.Do(client.CommitRecords(ctx, fetches.Records()...))
		fetches.EachRecord(func(r *kgo.Record) { hasEvents = hasEvents || r.Topic == "events" })
	}
}

func (t tenant) share(ctx context.Context) {
	config := map[string]string{groupconfig.ShareAutoOffsetReset.Name: "earliest"}
	must.Get(t.node.Plane().PutGroupConfig(ctx, &ops.PutGroupConfigRequest{GroupID: t.name, Config: config}))
	client := t.connect(t.name+"-share", kgo.ShareGroup(t.name), kgo.ConsumeTopics(t.name), kgo.FetchMaxWait(2*time.Second))
	defer client.Close()
	must.Do(client.PollFetches(ctx).Err())
}

// joinStreamsGroup sends heartbeats until the member has tasks. The member does not leave.
func (t tenant) joinStreamsGroup(ctx context.Context) {
	client := t.connect(t.name + "-streams")
	defer client.Close()
	coordinator := kadm.NewClient(client).FindGroupCoordinators(ctx, t.name)[t.name]
	must.Do(coordinator.Err)
	none := []kmsg.TaskIDs{}
	request := &kmsg.StreamsGroupHeartbeatRequest{
		Group: t.name, MemberID: t.name, ProcessID: &t.name, RebalanceTimeoutMillis: 60_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
			SubtopologyID: "0", SourceTopics: []string{t.name}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: t.name + "-changelog"}},
		}}},
	}
	for {
		response := must.Get(request.RequestWith(ctx, client.Broker(int(coordinator.NodeID))))
		must.Do(kerr.ErrorForCode(response.ErrorCode))
		if len(response.ActiveTasks) > 0 {
			return
		}
		request = &kmsg.StreamsGroupHeartbeatRequest{
			Group: t.name, MemberID: t.name, MemberEpoch: response.MemberEpoch, RebalanceTimeoutMillis: -1,
		}
		must.Sleep(ctx, 3*time.Second)
	}
}

func (t tenant) registerAndDeleteSchema(ctx context.Context) {
	subject := "http://" + t.node.SchemaRegistryAddresses().HTTP.Advertised + "/subjects/" + t.name + "-other"
	schema := fmt.Sprintf(`{"schema":"{\"type\":\"record\",\"name\":\"%s\",\"fields\":[]}"}`, t.name)
	t.request(ctx, http.MethodPost, subject+"/versions", schema)
	t.request(ctx, http.MethodDelete, subject, "")
	t.request(ctx, http.MethodDelete, subject+"?permanent=true", "")
}

// request returns the body of a successful HTTP response.
func (c *cluster) request(ctx context.Context, method, url, body string) string {
	request := must.Get(http.NewRequestWithContext(ctx, method, url, strings.NewReader(body)))
	request.Header.Set("Content-Type", "application/json")
	response := must.Get(c.HTTP.Do(request))
	defer response.Body.Close()
	content := must.Get(io.ReadAll(response.Body))
	must.Hold(response.StatusCode == http.StatusOK, "%s %s: %s: %s", method, url, response.Status, content)
	return string(content)
}

// remove deletes what never expires: topics, tables, share groups and group configs.
func (t tenant) remove(ctx context.Context) {
	must.Get(t.admin.DeleteTopic(ctx, t.name))
	switch t.kind {
	case shareTenant:
		must.Get(t.admin.DeleteGroup(ctx, t.name))
		must.Get(t.node.Plane().PutGroupConfig(ctx, &ops.PutGroupConfigRequest{GroupID: t.name,
			Unset: []string{groupconfig.ShareAutoOffsetReset.Name}}))
	case streamsTenant:
		must.Get(t.admin.DeleteTopic(ctx, t.name+"-changelog"))
	case tableTenant:
		for _, listed := range must.Get(t.node.Plane().ListTables(ctx, &ops.ListTablesRequest{})).Tables {
			if listed.Name == t.name {
				must.Get(t.node.Plane().DropTable(ctx, &ops.DropTableRequest{TableID: listed.TableID}))
			}
		}
	}
}
