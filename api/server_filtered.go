package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// filteredRead is the handler of a verb that leaves out what its caller may not see.
type filteredRead func(context.Context, *Embedded, ops.Request, raftnode.ReadOptions) (any, Info, error)

// filteredReads are the operations that the web UI and the command line call below consolePath, where they need no permission and
// respond with only what the user may see. Under /v1 they need a permission on the cluster, and omit only what a deny ACL hides.
var filteredReads = map[string]filteredRead{
	"cluster-health":   filtered(visibleHealth),
	"get-overview":     filtered(visibleOverview),
	"get-group-lag":    filtered(visibleGroupLag),
	"get-cost":         filtered(visibleCost),
	"migration-status": filtered(visibleMigrations),
	"list-topics":      runVisibleTopics,
	"describe-topic":   runVisibleTopic,
	"describe-table":   runVisibleTable,
	"list-tables":      runVisibleTables,

	"list-transactions":     runVisibleTransactions,
	"describe-transactions": runVisibleTransactionDetails,
}

// filtered turns a function into the handler of a verb, as adminQuery does.
func filtered[R ops.Request, Resp any](
	call func(context.Context, *Embedded, R, raftnode.ReadOptions) (*Resp, raftnode.ReadInfo, error),
) filteredRead {
	return func(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
		response, readInfo, err := call(ctx, e, req.(R), read)
		return response, Info{AppliedIndex: readInfo.AppliedIndex, Staleness: readInfo.Staleness}, err
	}
}

// addFilteredRoutes adds the routes of filteredReads, and that of the metrics which the web UI shows.
func (s *Server) addFilteredRoutes(routes map[string]route) {
	for name, run := range filteredReads {
		stale := s.filteredOperation(name, run)
		linearizable := s.filteredOperation(name, run.afterCatchUp)
		routes[consolePath+name] = route{[]string{http.MethodPost}, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Cache-Control", "no-store")
			op := stale
			if asksForLinearizable(r) {
				op = linearizable
			}
			// Only a stale read is never forwarded. The leader would execute the operation of that name, without the filter.
			r = r.Clone(r.Context())
			r.URL.RawQuery = consoleQuery(raftnode.Stale)
			s.serveOperation(w, r, op)
		}}
	}
	if s.config.Gatherer != nil {
		routes[consolePath+"metrics"] = route{[]string{http.MethodPost}, s.showUnnamedMetrics}
	}
}

// filteredOperation returns a copy of the named operation that has another handler.
func (s *Server) filteredOperation(name string, run filteredRead) *operation {
	op := *s.embedded.operations[name]
	v := *op.verb
	v.run = run
	v.filters = true
	op.verb = &v
	return &op
}

// showUnnamedMetrics is /metrics without those that name a topic, a table or a group.
func (s *Server) showUnnamedMetrics(w http.ResponseWriter, r *http.Request) {
	if s.admit(w, r, forObservers) == nil {
		return
	}
	unnamed := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := s.config.Gatherer.Gather()
		return slices.DeleteFunc(families, namesResources), err
	})
	promhttp.HandlerFor(unnamed, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

func namesResources(family *dto.MetricFamily) bool {
	isName := func(label *dto.LabelPair) bool {
		return slices.Contains([]string{"topic", "table", "group"}, label.GetName())
	}
	return slices.ContainsFunc(family.GetMetric(), func(m *dto.Metric) bool { return slices.ContainsFunc(m.GetLabel(), isName) })
}

// runVisibleTopics lists the topics that the user may see, including those in the trash.
func runVisibleTopics(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	return listTopicsExcept(ctx, e, req.(*ops.ListTopicsRequest), read, e.visibilityOfCaller(ctx).hidesTopic)
}

// runVisibleTopic describes a topic. It goes only by the name, which is what it has checked.
func runVisibleTopic(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	name := req.(*ops.DescribeTopicRequest).TopicName
	return queryTopic(ctx, e, name, "describe-topic", &ops.DescribeTopicRequest{TopicName: name}, read)
}

// runVisibleTable is runVisibleTopic for the table of a topic.
func runVisibleTable(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	name := req.(*ops.DescribeTableRequest).TopicName
	return queryTopic(ctx, e, name, "describe-table", &ops.DescribeTableRequest{TopicName: name}, read)
}

// runVisibleTables lists the tables of the topics that the user may see, including those in the trash.
func runVisibleTables(ctx context.Context, e *Embedded, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	response, info, err := runQuery(ctx, e, req, read)
	if err != nil {
		return nil, info, err
	}
	v := e.visibilityOfCaller(ctx)
	all := response.(*ops.ListTablesResponse).Tables
	visible := slices.DeleteFunc(all, func(t ops.TableInfo) bool { return v.hidesTable(&t) })
	return &ops.ListTablesResponse{Tables: visible, Brokers: []string{}}, info, nil
}

func queryTopic(ctx context.Context, e *Embedded, topic, verb string, req ops.Request, read raftnode.ReadOptions) (any, Info, error) {
	if err := requireField("topic_name", topic); err != nil {
		return nil, Info{}, err
	}
	response, info, err := runQuery(ctx, e, req, read)
	if err == nil { // after the read, which may have waited for a state with other ACLs
		err = e.visibilityOfCaller(ctx).require(access.Describe.Topic(topic), verb)
	}
	return response, info, err
}
