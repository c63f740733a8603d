package planner

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/admin/acladmin"
	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
)

// The names of topics that frameworks create for their own state. No file declares them.
var (
	streamsTopic     = regexp.MustCompile(`^.+-.+-(changelog|repartition|subscription-(registration|response)(-\d+)?-topic)$`)
	connectTopic     = regexp.MustCompile(`^(.*)[-._](config|offset|status)(?:s|es)?(?:[-._]storage)?(?:[-._]topic)?$`)
	mirrorMakerTopic = regexp.MustCompile(`^mm2-.+\.internal$|\.checkpoints\.internal$|(^|\.)heartbeats$`)
)

// keptItem is something that the file lacks, and that --prune does not delete.
type keptItem struct {
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

func (p *plan) keep(kind, name, reason string) {
	p.kept = append(p.kept, keptItem{kind, name, reason})
}

func (k keptItem) String() string {
	if k.Kind == groupConfigKind { // no command deletes a config that a migration copies
		return fmt.Sprintf("keeping the undeclared config of group %s: %s", safetext.Name(k.Name), k.Reason)
	}
	return fmt.Sprintf("keeping the undeclared %s %s: %s; `%s %s delete` deletes it", k.Kind, k.Name, k.Reason, cli.Program, k.Kind)
}

func (p *plan) findLogins(ctx context.Context) (err error) {
	if p.prunes("users") || p.prunes("acls") {
		if caller := permission.CallerOf(ctx, p.Session); caller.IsLimited(ctx, p.Client) {
			p.ownLogin = caller
		}
		p.brokerLogins, err = acladmin.BrokerPrincipals(ctx, p.Client)
	}
	return err
}

const (
	ownLoginReason = "this command is logged in as this user"
	ownGroupReason = "this command's token is in this group, and may have no other permission to change ACLs"
)

// keepsForCaller reports whether the next apply may need an ACL of the caller's user that the file lacks. It does not if the
// file lets the caller change ACLs, since the caller can then get the others back.
func (p *plan) keepsForCaller(acl ops.ACL, declared []ops.ACL) bool {
	return acl.Principal == p.ownLogin.User && acl.Permission == ops.Allow && !slices.ContainsFunc(declared, p.ownLogin.MayChangeACLsBy)
}

// keepsForCallersGroup is keepsForCaller for the ACL of a group. Others are in that group too, so it keeps only the
// permission to change ACLs, and only if the caller's user lacks it.
func (p *plan) keepsForCallersGroup(acl ops.ACL, have, declared []ops.ACL) bool {
	if !acl.NamesGroup() || !p.ownLogin.MayChangeACLsBy(acl) || slices.ContainsFunc(declared, p.ownLogin.MayChangeACLsBy) {
		return false
	}
	return !slices.ContainsFunc(have, func(a ops.ACL) bool {
		return !a.NamesGroup() && a.Host == ops.Wildcard && p.ownLogin.MayChangeACLsBy(a)
	})
}

// keepsForBrokers reports whether to keep an ACL that brokers may need. A group that is allowed all is one of
// administrators, which must not outlast its declaration, so a group counts only if it has cluster-action by name.
func (p *plan) keepsForBrokers(acl ops.ACL, have, declared []ops.ACL) bool {
	marksBrokers := func(a ops.ACL) bool {
		return a.Principal == acl.Principal && acladmin.AllowsOnCluster(a, access.ClusterAction)
	}
	mayBeNeeded := p.brokerLogins[acl.Principal] && acladmin.BrokersMayNeed(acl, declared)
	return mayBeNeeded && (!acl.NamesGroup() || slices.ContainsFunc(have, marksBrokers))
}

func (p *plan) pruneTopics(ctx context.Context, all []ops.TopicInfo) error {
	declared := map[string]bool{}
	for _, t := range p.want.Topics {
		declared[t.Name] = true
	}
	ofConnect := ConnectTopics(all)
	var pruned []ops.TopicInfo
	for _, t := range all {
		switch name := t.TopicName; {
		case declared[name] || t.DeletedAt >= 0 || strings.HasPrefix(name, "__") || name == topicname.Schemas:
		case t.Migration.SourceClusterID != "":
			p.keep("topic", name, "it is being migrated")
		case streamsTopic.MatchString(name):
			p.keep("topic", name, "it is named like an internal topic of Kafka Streams")
		case ofConnect[name]:
			p.keep("topic", name, "it is named like an internal topic of Kafka Connect")
		case mirrorMakerTopic.MatchString(name) || strings.HasPrefix(name, "_confluent"):
			p.keep("topic", name, "it is named like an internal topic of MirrorMaker or ksqlDB")
		default:
			pruned = append(pruned, t)
		}
	}
	slices.SortFunc(pruned, func(a, b ops.TopicInfo) int { return strings.Compare(a.TopicName, b.TopicName) })
	return p.addPrunedTopics(ctx, pruned)
}

func (p *plan) addPrunedTopics(ctx context.Context, topics []ops.TopicInfo) error {
	deletions, err := p.topics.PlanDeletions(ctx, topicadmin.Prune, topics...)
	var lines []plannedChange
	for _, d := range deletions {
		remedy.Warn(p.Cmd, d.Warnings)
		applied := func() bool { return d.Applied }
		lines = append(lines, plannedChange{actionDelete, "topic", d.Topic.TopicName, []string{d.Outlook}, applied})
	}
	p.addBatch(lines, func() error { return p.topics.Delete(ctx, deletions...) })
	return err
}

// ConnectTopics finds the topics in which Connect keeps configs, offsets and status. Its users choose the names, so
// order-status counts only beside order-configs and order-offsets.
func ConnectTopics(all []ops.TopicInfo) map[string]bool {
	byStem := map[string]map[string][]string{} // names by stem and purpose
	for _, t := range all {
		parts := connectTopic.FindStringSubmatch(strings.ToLower(t.TopicName))
		if parts == nil || t.DeletedAt >= 0 {
			continue
		}
		stem, purpose := parts[1], parts[2]
		if byStem[stem] == nil {
			byStem[stem] = map[string][]string{}
		}
		byStem[stem][purpose] = append(byStem[stem][purpose], t.TopicName)
	}
	found := map[string]bool{}
	for stem, purposes := range byStem {
		words := strings.FieldsFunc(stem, func(r rune) bool { return strings.ContainsRune("-._", r) })
		if !slices.Contains(words, "connect") && (purposes["config"] == nil || purposes["offset"] == nil) {
			continue
		}
		for _, name := range slices.Concat(purposes["config"], purposes["offset"], purposes["status"]) {
			found[name] = true
		}
	}
	return found
}

const brokerLoginReason = "stateless brokers may log in as this user"
