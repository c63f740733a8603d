package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/bench/largecluster"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestEveryListingCommandHasAProbe(t *testing.T) {
	covered := map[*cobra.Command]bool{}
	root := rootCommand()
	for _, p := range largecluster.Probes() {
		for _, line := range p.Covers {
			if command, _, err := root.Find(strings.Fields(line)); err == nil {
				covered[command] = true
			}
		}
	}
	for _, family := range root.Commands() {
		for _, command := range family.Commands() {
			if slices.Contains([]string{"list", "describe", "status", "get"}, command.Name()) {
				name := family.Name() + " " + command.Name()
				hasReason := largecluster.Unprobed()[name] != ""
				assert.NotEqual(t, covered[command], hasReason, "%s needs either a probe or a reason in bench/largecluster", name)
			}
		}
	}
}

// countingProxy passes HTTP requests to a node, and counts them by the last element of their paths.
type countingProxy struct {
	url string

	mu       sync.Mutex
	requests map[string]int
}

// startCountingProxy returns a proxy behind which the node seems not to have the route at missingPath.
func startCountingProxy(t *testbed.Bed, node *server.Server, missingPath string) *countingProxy {
	target, err := url.Parse(testbed.URL(node))
	require.NoError(t, err)
	p := &countingProxy{requests: map[string]int{}}
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		if r.In.URL.Path == missingPath {
			r.Out.URL.Path += "-missing"
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.requests[r.In.URL.Path[strings.LastIndex(r.In.URL.Path, "/")+1:]]++
	}})
	t.Cleanup(proxy.Close)
	p.url = proxy.URL
	return p
}

func (p *countingProxy) count(name string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests[name]
}

func TestGroupListReadsTheLagInBulk(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: the command line runs on real time")
	}
	testbed.RunReal(t, func(t *testbed.Bed) {
		const groups = 120
		node := t.StartReadyNode(t.NodeConfig())
		at := " --endpoints " + testbed.URL(node)
		typing(t.T, exitOK, "", "topic create narrow --partitions 50"+at)
		typing(t.T, exitOK, "", fmt.Sprint("topic create wide --partitions ", survey.MaxRows+1, at))
		typing(t.T, exitOK, "a\nb\nc\n", "topic produce narrow --partition 0"+at)
		admin := kadm.NewClient(t.Kafka(node.Addresses().Kafka.Advertised))
		var commits errgroup.Group
		for i := range groups {
			offset := kadm.Offset{Topic: "narrow", At: int64(i % 4), LeaderEpoch: -1}
			if i == 0 {
				offset.Topic = "wide"
			}
			commits.Go(func() error {
				return admin.CommitAllOffsets(t.Context(), fmt.Sprint("g", i), kadm.OffsetsList{offset}.Offsets())
			})
		}
		require.NoError(t, commits.Wait())
		list := func(flags string) []*kafkaclient.Group {
			printed := cpnode(t.T, strings.Fields("group list -o json "+flags)...)
			require.Equal(t, exitOK, printed.code, printed.stderr)
			var listed kafkaclient.GroupList
			require.NoError(t, json.Unmarshal([]byte(printed.stdout), &listed))
			for _, g := range listed.Groups {
				g.SetTimeLag(func(string, int32) int64 { return 0 }) // it grows between the commands
			}
			return listed.Groups
		}
		want := list("-b " + node.Addresses().Kafka.Advertised)
		require.Len(t, want, groups)

		describeRequests := func() string {
			_, metrics := t.Get(testbed.URL(node) + "/metrics")
			return regexp.MustCompile(`cpnode_kafka_request_duration_seconds_count\{request="DescribeGroups"\} \d+`).FindString(metrics)
		}
		described := describeRequests()
		require.NotEmpty(t, described)

		current := startCountingProxy(t, node, "")
		require.Equal(t, want, list("--endpoints "+current.url))
		require.Equal(t, described, describeRequests(), "empty groups are not described")
		require.Equal(t, 2, current.count("groups"))
		require.Equal(t, 2, current.count("get-group-lag"), "the pages of the group that reads the wide topic")
		require.Regexp(t, `\ng1 +Empty +0 +2 +\d+s +narrow +classic\n`, typing(t.T, exitOK, "", "group list --endpoints "+current.url))

		older := startCountingProxy(t, node, "/ui/api/groups")
		require.Equal(t, want, list("--endpoints "+older.url))
		require.Equal(t, groups, older.count("group"))
	})
}

func TestSchemaListReadsTheVersionsInBulk(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: the command line runs on real time")
	}
	testbed.RunReal(t, func(t *testbed.Bed) {
		const subjects = 101
		config := t.NodeConfig()
		config.SchemaRegistry.Addr = "127.0.0.1:0"
		node := t.StartReadyNode(config)
		registry, err := sr.NewClient(sr.URLs(testbed.URL(node)+api.SchemaRegistryPath), sr.HTTPClient(http.DefaultClient))
		require.NoError(t, err)
		for i := range subjects + 1 {
			schema := sr.Schema{Schema: []string{`"int"`, `"long"`}[i/subjects]}
			_, err := registry.CreateSchema(t.Context(), fmt.Sprint("s", i%subjects), schema)
			require.NoError(t, err)
		}

		whole := startCountingProxy(t, node, "")
		listed := typing(t.T, exitOK, "", "schema list --endpoints "+whole.url)
		require.Regexp(t, `\ns0 +2 +2 +AVRO\ns1 +1 +1 +AVRO\n`, listed)
		require.Zero(t, whole.count("latest"))

		withoutListing := startCountingProxy(t, node, api.SchemaRegistryPath+"/schemas")
		require.Equal(t, listed, typing(t.T, exitOK, "", "schema list --endpoints "+withoutListing.url))
		require.Equal(t, subjects, withoutListing.count("latest"))
	})
}
