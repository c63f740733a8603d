package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
)

// statusPatience is how long status waits for a leader before it asks each node for
// itself: longer than an election takes.
const statusPatience = 3 * time.Second

func statusCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "status",

		SuggestFor: []string{"status", "members", "nodes", "health"},
		Short:      "Show the cluster's nodes and Kafka brokers",
		Long: `Queries the leader, which polls all members. If there is no leader, the command
shows the local view of each endpoint instead and exits 1.`,
		Example: `  cpnode cluster status
  cpnode cluster status --endpoints http://10.0.0.1:7480,http://10.0.0.2:7480 -o json`,
	}
	f := connection.AddFlags(c)
	f.Patience = statusPatience
	return f.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		status, err := s.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if errors.Is(err, &ops.Error{Code: ops.NoLeader}) && !connection.IsProviderOutage(err) {
			return statusOfEach(f, s.Cmd, err)
		}
		if err != nil {
			return err
		}
		return s.Print(&statusWithFindings{*status, status.Findings()}, func(p *output.Printer) { printCluster(p, status) })
	})
}

// statusWithFindings is the output of `cpnode cluster status -o json`.
type statusWithFindings struct {
	api.ClusterStatusResponse
	Findings []api.Finding `json:"findings"`
}

func printCluster(p *output.Printer, s *api.ClusterStatusResponse) {
	p.Linef("cluster %s, term %d\nfeature level %d, %s", s.ClusterID, s.Term, s.FeatureLevel, tolerates(s.FailuresTolerated))
	var end int64
	for _, m := range s.Members {
		if m.Leader {
			end = m.LastIndex
		}
	}
	for _, m := range s.Members {
		memberRow(p, m, end)
	}
	p.Table("NAME", "ROLE", "UP", "LAG", "RAFT ADDRESS", "HTTP", "CLOCK", "DISK FREE", "LEVEL")
	if s.Archive.State != "" {
		printArchiveStatus(p, s.Archive)
	}
	printBrokers(p, s.Brokers)
	for _, f := range s.Findings() {
		if f.NodeID != "" {
			p.Line(f.NodeID + ": " + f.Cause)
		} else {
			p.Line(f.Title + ":")
			for line := range strings.SplitSeq(f.Cause, "\n") {
				p.Line("  " + line)
			}
		}
		printRemedy(p, f)
	}
}

// printBrokers has a row for each listener.
func printBrokers(p *output.Printer, brokers []api.BrokerStatus) {
	for _, b := range brokers {
		up := "yes"
		if b.Fenced {
			up = "NO"
		}
		level := output.Known(cmp.Or(b.FeatureLevel, -1))
		for _, l := range b.Listeners {
			listener := l.Name
			if l.Name != l.Protocol {
				listener += " (" + l.Protocol + ")"
			}
			p.Row(b.BrokerID, b.Name, up, output.OrDash(b.Rack), l.Addr, listener, output.OrDash(b.Release), level)
		}
	}
	if len(p.Rows) > 0 {
		p.Line("")
		p.Table("BROKER", "NAME", "UP", "ZONE", "KAFKA ADDRESS", "LISTENER", "RELEASE", "LEVEL")
	}
}

// printRemedy prints the remedy and the code of a finding. Each sentence has its own line, so that no command is split.
func printRemedy(p *output.Printer, f api.Finding) {
	for sentence := range strings.SplitAfterSeq(f.Cure, ". ") {
		p.Line("  " + strings.TrimSuffix(sentence, " "))
	}
	p.Line("  Problem code: " + f.Code)
}

func tolerates(failures int64) string {
	if failures == 0 {
		return "tolerates NO further failure"
	}
	return "tolerates " + output.Counted(failures, "more failure")
}

// memberRow adds a line of the table, which fits 80 columns; end is the end of the leader's log.
func memberRow(p *output.Printer, m api.MemberStatus, end int64) {
	role, answers, clock := m.Role, "yes", "-"
	if m.Leader {
		role = "leader"
	}
	if !m.Reachable {
		answers = "NO"
		if m.LastContactMs >= 0 {
			answers = "NO, " + (time.Duration(m.LastContactMs) * time.Millisecond).Truncate(time.Second).String()
		}
	} else if !m.Leader {
		clock = fmt.Sprintf("%+d ms", m.ClockOffsetMs)
	}
	p.Row(m.NodeID, output.OrDash(role), answers, output.KnownAs(m.LastIndex, max(0, end-m.LastIndex)),
		output.OrDash(m.RaftAddr), output.OrDash(besides(m.HTTPAddr, m.RaftAddr)), clock,
		output.KnownAs(m.DiskFreeBytes, output.Size(m.DiskFreeBytes)), output.Known(m.FeatureLevel))
}

// besides is an address without its host where other has the same.
func besides(addr, other string) string {
	host, port, err := net.SplitHostPort(addr)
	if same, _, _ := net.SplitHostPort(other); err == nil && host == same {
		return ":" + port
	}
	return addr
}

// nodeStatus is what one endpoint said for itself.
type nodeStatus struct {
	Endpoint string                     `json:"endpoint"`
	Error    string                     `json:"error,omitempty"`
	Status   *api.ClusterStatusResponse `json:"status,omitempty"`
}

// noLeaderStatus is the output of `cpnode cluster status -o json` without a leader.
type noLeaderStatus struct {
	Complete bool         `json:"complete"` // false
	Nodes    []nodeStatus `json:"nodes"`
	// Findings has the findings of all nodes that have responded.
	Findings []api.Finding `json:"findings"`
}

// statusOfEach shows what each endpoint knows. It fails when none answers.
func statusOfEach(f *connection.Flags, cmd *cobra.Command, reason error) error {
	var out noLeaderStatus
	answered, unready := false, false
	endpoints := f.Endpoints
	if f.Login.DataDir != "" { // every request goes to the node of that directory
		endpoints = endpoints[:min(1, len(endpoints))]
	}
	for _, endpoint := range endpoints {
		n := nodeStatus{Endpoint: cmp.Or(f.Login.DataDir, safetext.WithoutCredentials(endpoint))}
		status, err := ownStatus(cmd.Context(), f, endpoint)
		if err != nil {
			n.Error = safetext.WithoutCredentials(connection.ExplainNoAnswer(err).Error())
			unready = unready || strings.Contains(n.Error, problem.CannotVerifyCredentials)
		} else {
			n.Status, answered = status, true
			out.Findings = append(out.Findings, status.Findings()...)
		}
		out.Nodes = append(out.Nodes, n)
	}
	if !answered && unready {
		return out.failure(fmt.Sprintf("no node is ready; on a node's machine, `%s cluster "+
			"status --data-dir DIR` reports why", cli.Program))
	}
	if !answered {
		return out.silence(reason)
	}
	return cli.Verdict(false, f.Output.Print(cmd, out, out.print))
}

// silence is the error when no endpoint answers. reason tells of one alone.
func (s *noLeaderStatus) silence(reason error) error {
	if len(s.Nodes) < 2 {
		return reason
	}
	return s.failure(fmt.Sprintf("none of the %d endpoints is reachable", len(s.Nodes)))
}

func (s *noLeaderStatus) failure(summary string) error {
	problems := []error{errors.New(summary)}
	for _, n := range s.Nodes {
		problems = append(problems, fmt.Errorf("  %s: %s", n.Endpoint, n.Error))
	}
	return errors.Join(problems...)
}

func ownStatus(ctx context.Context, f *connection.Flags, endpoint string) (*api.ClusterStatusResponse, error) {
	one := *f
	one.Endpoints, one.Attempt = []string{endpoint}, attemptTimeout
	client, err := one.Connect(0)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.ClusterStatus(ctx, &api.ClusterStatusRequest{}, api.Stale())
}

func (s *noLeaderStatus) print(p *output.Printer) {
	p.Line("NO LEADER. Local view of each reachable node; the others may be down or not listed in --endpoints:")
	for _, n := range s.Nodes {
		if n.Status == nil {
			p.Row(n.Endpoint, "-", "-", "-", "-", n.Error)
			continue
		}
		for _, m := range n.Status.Members {
			if m.Reachable { // the node itself
				p.Row(n.Endpoint, m.NodeID, n.Status.Term, m.LastIndex, m.AppliedIndex, output.OrDash(m.Problem))
			}
		}
	}
	p.Table("ENDPOINT", "NODE", "TERM", "LOG END", "APPLIED", "PROBLEM")
	said := map[string]bool{}
	for _, f := range s.Findings {
		if !said[f.Title] {
			said[f.Title] = true
			p.Line(f.Title + ":")
			printRemedy(p, f)
		}
	}
}

// attemptTimeout is how long one node may take to respond.
const attemptTimeout = 2 * time.Second

// printArchiveStatus adds the archive's line to cluster status.
func printArchiveStatus(p *output.Printer, a api.ArchiveStatus) {
	switch {
	case a.State == "read-only" && a.Forked:
		p.Line("archive: read-only; the archive has writes that this cluster is missing")
	case a.State != "owner" && a.Forked:
		p.Linef("archive: %s; deletion waits", a.State)
	case a.State != "owner":
		p.Line("archive: " + cmp.Or(a.State, "none"))
	case a.ArchivedIndex == 0 && a.Problem != "":
		p.Line("archive: failing, at an unknown position")
	case a.LagMs == 0 && a.Problem != "":
		p.Linef("archive: at index %d, failing", a.ArchivedIndex)
	case a.LagMs == 0:
		p.Linef("archive: up to date at index %d", a.ArchivedIndex)
	default:
		p.Linef("archive: at index %d, oldest unarchived change %s ago",
			a.ArchivedIndex, (time.Duration(a.LagMs) * time.Millisecond).Round(100*time.Millisecond))
	}
}
