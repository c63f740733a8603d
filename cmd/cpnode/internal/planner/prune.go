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
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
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
		p.ownLogin = permission.LimitedCaller(ctx, p.Session)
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
	return acl.Principal == p.ownLogin.User && acl.Permission == ops.Allow && !slices.ContainsFunc(declared, p.letsCallerChangeACLs)
}

// keepsForCallersGroup is keepsForCaller for the ACL of a group. Others are in that group too, so it keeps only the
// permission to change ACLs, and only if the caller's user lacks it.
func (p *plan) keepsForCallersGroup(acl ops.ACL, have, declared []ops.ACL) bool {
	if !acl.NamesGroup() || !p.letsCallerChangeACLs(acl) || slices.ContainsFunc(declared, p.letsCallerChangeACLs) {
		return false
	}
	return !slices.ContainsFunc(have, func(a ops.ACL) bool {
		return !a.NamesGroup() && a.Host == ops.Wildcard && p.letsCallerChangeACLs(a)
	})
}

func (p *plan) letsCallerChangeACLs(acl ops.ACL) bool {
	return p.ownLogin.IsNamedBy(acl) && acl.Permission == ops.Allow && acladmin.GovernsACLs(acl)
}

// keepsForBrokers reports whether to keep an ACL that brokers may need. A group that is allowed all is one of
// administrators, which must not outlast its declaration, so a group counts only if it has cluster-action by name.
func (p *plan) keepsForBrokers(acl ops.ACL, have, declared []ops.ACL) bool {
	marksBrokers := func(a ops.ACL) bool {
		return a.Principal == acl.Principal && acladmin.AllowsOnCluster(a, access.ClusterAction)
	}
	return p.brokersMayNeed(acl, declared) && (!acl.NamesGroup() || slices.ContainsFunc(have, marksBrokers))
}

// warnIfGroupOfBrokers precedes the deletion of an ACL.
func (p *plan) warnIfGroupOfBrokers(acl ops.ACL, declared []ops.ACL) {
	if acl.NamesGroup() && acladmin.AllowsOnCluster(acl, access.All) && p.brokersMayNeed(acl, declared) {
		output.Warn(p.Cmd, fmt.Sprintf("%s loses all permissions on the cluster: if stateless brokers authenticate with its OAuth "+
			"tokens, declare cluster-action and alter for it, or they stop serving", acl.Principal))
	}
}

// brokersMayNeed reports whether brokers may need an ACL that the file lacks. They do not if the file gives their
// principal the same permissions in another form.
func (p *plan) brokersMayNeed(acl ops.ACL, declared []ops.ACL) bool {
	if !p.brokerLogins[acl.Principal] || !acladmin.NeededByBrokers(acl) {
		return false
	}
	declares := func(operation access.Operation) bool {
		return slices.ContainsFunc(declared, func(a ops.ACL) bool {
			return a.Principal == acl.Principal && acladmin.AllowsOnCluster(a, operation, access.All)
		})
	}
	return !declares(access.ClusterAction) || !declares(access.Alter)
}

func (p *plan) pruneTopics(ctx context.Context, all []ops.TopicInfo) error {
	declared := map[string]bool{}
	for _, t := range p.want.Topics {
		declared[t.Name] = true
	}
	ofConnect := ConnectTopics(all)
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
			if err := p.pruneTopic(ctx, t); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *plan) pruneTopic(ctx context.Context, t ops.TopicInfo) error {
	outlook, err := topicadmin.DeletionOutlook(ctx, p.Client, t.TopicID, false)
	if err != nil {
		return err
	}
	if _, isSet := t.Config[topicconfig.TableEnable.Name]; isSet {
		warnings, _ := topicadmin.TableStaysWarnings(ctx, p.Client, &t, outlook)
		output.WarnOfEach(p.Cmd, warnings)
	}
	p.add(actionDelete, "topic", t.TopicName, []string{outlook}, func() error { return topicadmin.Prune(ctx, p.Client, t.TopicID) })
	return nil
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
