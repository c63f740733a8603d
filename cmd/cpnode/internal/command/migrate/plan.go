package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/lists"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/permission"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

func planCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "plan PATTERN...",
		Short: "Check what migrating some topics involves",
		Long: `Lists the matching topics of the source, their groups, and what is not copied: users,
quotas, ACLs and configs without an effect. The command changes nothing in either
cluster, and exits with 1 if it finds a problem. In a pattern, * matches any
characters.`,
		Example: "  cpnode migrate plan '*' --access-file access.yaml",
	}
	path := c.Flags().String("access-file", "", "write the source's users, ACLs and quotas to this new `file`, for cpnode apply")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		plan, err := s.PlanMigration(ctx, &api.PlanMigrationRequest{Patterns: args})
		if err := s.Report(plan, err, func(p *output.Printer) { printMigrationPlan(p, plan, *path == "") }); err != nil {
			return err
		}
		if *path != "" {
			note, err := WriteAccessFile(*path, plan)
			if err != nil {
				return err
			}
			fmt.Fprintln(s.Cmd.ErrOrStderr(), note)
		}
		if len(plan.Problems) > 0 {
			return fmt.Errorf("the plan has %s", output.Counted(len(plan.Problems), "problem"))
		}
		return nil
	})
}

func printMigrationPlan(p *output.Printer, plan *api.PlanMigrationResponse, withAccess bool) {
	p.Linef("source cluster %s\n", plan.SourceClusterID)
	for _, t := range plan.Topics {
		p.Row(t.TopicName, t.Partitions, output.Known(t.Records), output.KnownAs(t.Bytes, output.Size(t.Bytes)),
			namesCell(t.SkippedConfigs))
	}
	p.Table("TOPIC", "PARTITIONS", "RECORDS", "SIZE", "CONFIGS NOT COPIED")
	printSection(p, "Source broker defaults that the copies keep:", inheritedLines(plan.Topics))
	printMigratingGroups(p, plan.Groups)
	if slices.ContainsFunc(plan.Groups, func(g api.MigratingGroup) bool { return len(g.OtherTopics) > 0 }) {
		p.Line("Some groups also read other topics: start migrating those topics before you move their consumers.")
	}
	printGroupConfigs(p, plan.GroupConfigs)
	printSection(p, "Internal topics of Streams or Connect that the patterns omit; an application that moves without them loses its state:",
		plan.OmittedTopics)
	if slices.ContainsFunc(plan.WorkerGroups, func(g api.WorkerGroup) bool { return g.ProtocolType == "sr" }) {
		p.Line("The source runs a schema registry: migrate its topic _schemas before any client uses this cluster's registry.")
	}
	printSection(p, "Share groups continue here at their start offsets, so records that were "+
		"already completed above those offsets are delivered again:",
		lists.Map(plan.ShareGroups, safetext.Name))
	printSection(p, "Groups without offsets: include the topics that hold their state. Their "+
		"members here wait for the members at the source:",
		lists.Map(plan.WorkerGroups, func(g api.WorkerGroup) string {
			return fmt.Sprintf("%s (%s, %s)", safetext.Name(g.GroupID),
				safetext.Name(g.ProtocolType), output.Counted(int(g.Members), "member"))
		}))
	printSection(p, "Subjects in contexts, which the schema registry does not serve:", lists.Map(plan.ContextSubjects, safetext.Name))
	printSection(p, "Subjects whose latest version has rules, which the schema registry does not support:",
		lists.Map(plan.RuleSubjects, safetext.Name))
	if withAccess {
		printSection(p, "Users are not copied; create them with `"+cli.Program+" user add`:", lists.Map(plan.Users, safetext.Name))
		printSection(p, "Quotas are not copied; set them with `"+cli.Program+" quota set`:", plan.Quotas)
		printSection(p, "ACLs are not copied; these commands add them:", ACLCommands(plan.ACLs))
		if len(plan.Users)+len(plan.Quotas)+len(plan.ACLs) > 0 {
			p.Linef("\n--access-file writes users, ACLs and quotas as a file for `%s apply`.", cli.Program)
		}
	}
	printSection(p, "Check before the applications move:", plan.Checks)
	printSection(p, "Unknown:", plan.Unknown)
	printSection(p, "Problems:", plan.Problems)
}

func printGroupConfigs(p *output.Printer, groups []api.PlannedGroupConfig) {
	var copied, skipped []string
	for _, g := range groups {
		name := safetext.Name(g.GroupID)
		if len(g.Config) > 0 {
			copied = append(copied, name+": "+strings.Join(groupconfig.Pairs(g.Config), ", "))
		}
		for _, line := range g.Skipped {
			skipped = append(skipped, name+": "+line)
		}
	}
	printSection(p, "Group configs that are copied:", copied)
	printSection(p, "Group configs that are not copied:", skipped)
}

// inheritedLines names each inherited value once, since most topics of a cluster have the same ones.
func inheritedLines(topics []api.PlannedTopic) (lines []string) {
	inheritors := map[string][]string{}
	for _, t := range topics {
		for _, key := range t.InheritedConfigs {
			setting := key + "=" + t.Config[key]
			inheritors[setting] = append(inheritors[setting], t.TopicName)
		}
	}
	for _, setting := range slices.Sorted(maps.Keys(inheritors)) {
		names := inheritors[setting]
		who := names[0]
		if len(names) > 1 {
			who = output.Counted(len(names), "topic")
		}
		lines = append(lines, fmt.Sprintf("%s (%s)", output.Printable(setting), who))
	}
	return lines
}

// ACLCommands returns lines for a shell. ACLs that differ only in their operation share one, and those that `acl add` cannot
// express are comments.
func ACLCommands(acls []ops.ACL) (lines []string) {
	operations := map[ops.ACL][]string{}
	for _, acl := range acls {
		if !isExpressible(acl) {
			lines = append(lines, fmt.Sprintf("# needs kafka-acls: %s %s for %q from %q on %s %s %q",
				acl.Permission, acl.Operation, acl.Principal, acl.Host, acl.PatternType, acl.ResourceType, acl.ResourceName))
			continue
		}
		shared := acl
		shared.Operation = ""
		operations[shared] = append(operations[shared], strings.ToLower(acl.Operation))
	}
	for acl, words := range operations {
		slices.Sort(words)
		lines = append(lines, aclAddLine(acl, words))
	}
	slices.Sort(lines)
	return lines
}

func isExpressible(acl ops.ACL) bool {
	_, err := permission.OperationOf(acl.Operation, acl.ResourceType)
	name, text := acl.ResourceName, acl.Principal+acl.ResourceName+acl.Host
	looksPrefixed := acl.PatternType == ops.PatternLiteral && name != ops.Wildcard && strings.HasSuffix(name, "*")
	looksLikeList := acl.ResourceType == ops.ResourceTopic && strings.ContainsAny(name, `,"`)
	hasPrincipal := strings.HasPrefix(acl.Principal, "User:") || (acl.NamesGroup() && acl.Principal != ops.GroupPrefix+ops.Wildcard)
	return err == nil && hasPrincipal && output.Printable(text) == text && !looksPrefixed && !looksLikeList
}

// aclUser is how commands and files name the principal of an ACL.
func aclUser(acl ops.ACL) string {
	user := permission.ShortPrincipal(acl.Principal)
	if user == "" || strings.HasPrefix(user, "-") {
		return acl.Principal
	}
	return user
}

// aclName is how they name its resource.
func aclName(acl ops.ACL) string {
	if acl.PatternType == ops.PatternPrefixed {
		return acl.ResourceName + "*"
	}
	return acl.ResourceName
}

func aclAddLine(acl ops.ACL, operations []string) string {
	user := aclUser(acl)
	flag := func(word string) string { return "--" + strings.ReplaceAll(strings.ToLower(word), "_", "-") }
	words := []string{cli.Program, "acl add", cli.ShellWord(user),
		flag(acl.Permission), strings.Join(operations, ","), flag(acl.ResourceType)}
	if acl.ResourceType != ops.ResourceCluster {
		words = append(words, cli.ShellWord(aclName(acl)))
	}
	if acl.Host != ops.Wildcard {
		words = append(words, "--host", cli.ShellWord(acl.Host))
	}
	return strings.Join(words, " ")
}
