package migrate

import (
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
)

// What a switch means for the groups that are still at the source. Their members get no error, so only the command can tell.

const moveMembersCure = "stop those members, or restart them with this cluster's address"

func groupsBeforeSwitch(status *api.MigrationStatusResponse) (warnings []string) {
	if groups := groupsAtSource(status, false); len(groups) > 0 {
		warnings = append(warnings, "these groups have members at the source, which will get no records after the switch, and "+
			"the groups' members on this cluster wait until those members leave: "+output.FirstNames(groups)+"; "+
			moveMembersCure)
	}
	if status.Problem != "" {
		warnings = append(warnings, status.Problem)
	}
	return append(warnings, deniedGroupNotes(status)...)
}

func starvedGroupNotes(status *api.MigrationStatusResponse) []string {
	groups := groupsAtSource(status, true)
	if len(groups) == 0 {
		return nil
	}
	return []string{"these groups still have members at the source, which get no more records of the switched topics, and the " +
		"groups' members on this cluster wait until those members leave: " + output.FirstNames(groups) + "; " + moveMembersCure}
}

// splitGroupNotes names the groups that were started at the source again after they had moved here. Kafka does not know the
// members here, so nothing keeps the two sides from processing the same records.
func splitGroupNotes(status *api.MigrationStatusResponse) []string {
	moved := *status
	moved.Groups = slices.DeleteFunc(slices.Clone(status.Groups), func(g api.MigratingGroup) bool { return !g.Moved })
	groups := groupsAtSource(&moved, false)
	if len(groups) == 0 {
		return nil
	}
	return []string{"these groups commit here and also have members at the source, so they process records twice: " +
		output.FirstNames(groups) + "; " + moveMembersCure + ", or stop all members and run `" + cli.Program + " migrate revert-group`"}
}

// groupsAtSource returns those that have members there, and read a topic that is sealed, or one that is not.
func groupsAtSource(status *api.MigrationStatusResponse, sealed bool) (names []string) {
	topics := map[string]bool{}
	for _, t := range status.Topics {
		topics[t.TopicName] = t.Sealed() == sealed
	}
	for _, g := range status.Groups {
		if g.Members > 0 && slices.ContainsFunc(g.Topics, func(name string) bool { return topics[name] }) {
			names = append(names, safetext.Name(g.GroupID))
		}
	}
	return names
}

func deniedGroupNotes(status *api.MigrationStatusResponse) []string {
	var names []string
	for _, g := range status.Groups {
		if g.Denied {
			names = append(names, safetext.Name(g.GroupID))
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{"the offsets of these groups are not copied, so they cannot move, and finish will fail: " +
		output.FirstNames(names) + "; give the user of migration.source.file the permission read on those groups at the source"}
}
