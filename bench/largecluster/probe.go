package largecluster

import (
	"context"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Probe is one use of an interface. It leaves the cluster as it was, so it can be repeated.
type Probe struct {
	Name string
	// Covers lists the command lines or the path that the probe calls. It is empty for a Kafka request.
	Covers []string

	user string
	// alsoAsTeam makes Probes add a copy for teamUser.
	alsoAsTeam bool
	// call returns the CPU time of the commands that it has run.
	call func(ctx context.Context, c *Cluster, user string) (time.Duration, error)
}

// filtered marks a probe that is also measured for a user whose ACLs hide most of the cluster.
func (p Probe) filtered() Probe {
	p.alsoAsTeam = true
	return p
}

// named replaces the name, to tell apart two probes of one route.
func (p Probe) named(name string) Probe {
	p.Name = name
	return p
}

// expand replaces the placeholders in a probe with the names of resources that every cluster has, and that teamUser may see.
var expand = strings.NewReplacer(
	"$TOPIC", topicName(0), "$GROUP", groupName(0), "$SHARE_GROUP", shareGroup, "$SUBJECT", subjectName(0),
	"$TRANSACTION", transactionName(0), "$TABLE", "team_0_topic_00000",
).Replace

// commands returns a probe that runs cpnode once for each line.
func commands(lines ...string) Probe {
	call := func(ctx context.Context, c *Cluster, user string) (sum time.Duration, _ error) {
		for _, line := range lines {
			used, err := c.command(ctx, user, expand(line))
			if err != nil {
				return 0, err
			}
			sum += used
		}
		return sum, nil
	}
	return Probe{Name: "cpnode " + strings.Join(lines, "; "), Covers: lines, call: call}
}

func httpProbe(method, path, body string) Probe {
	call := func(ctx context.Context, c *Cluster, user string) (time.Duration, error) {
		return 0, c.request(ctx, user, method, expand(path), expand(body))
	}
	return Probe{Name: method + " " + path, Covers: []string{path}, call: call}
}

func get(path string) Probe { return httpProbe(http.MethodGet, path, "") }

// ui returns a probe of a route of the web UI.
func ui(route, body string) Probe { return httpProbe(http.MethodPost, "/ui/api/"+route, body) }

// preview returns a probe of an action of the web UI that requires a confirmation, and so changes nothing.
func preview(action, input string) Probe { return ui("actions/"+action, `{"input":`+input+`}`) }

// kafka returns a probe that sends the requests of build in order. Their responses may have the expected error codes.
func kafka(name string, build func(Size) []kmsg.Request, expected ...*kerr.Error) Probe {
	call := func(ctx context.Context, c *Cluster, user string) (time.Duration, error) {
		for _, request := range build(c.size) {
			response, err := c.send(ctx, user, request)
			if err == nil {
				err = firstError(reflect.ValueOf(response), expected)
			}
			if err != nil {
				return 0, err
			}
		}
		return 0, nil
	}
	return Probe{Name: "Kafka " + name, call: call}
}

// fixed is the build function of requests that do not depend on the cluster's size.
func fixed(requests ...kmsg.Request) func(Size) []kmsg.Request {
	return func(Size) []kmsg.Request { return requests }
}

// ofAll is the build function of one request about all topics or all groups.
func ofAll(count func(Size) int, build func(count int) kmsg.Request) func(Size) []kmsg.Request {
	return func(s Size) []kmsg.Request { return []kmsg.Request{build(count(s))} }
}
