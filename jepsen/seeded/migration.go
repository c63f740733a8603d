package main

import (
	"github.com/cpnode/cpnode/jepsen/migration"
	"github.com/cpnode/cpnode/test/framework/mutation"
	"github.com/cpnode/cpnode/test/framework/overlay"
)

var migrationBugs = []mutation.Row{
	{"migration: gap not filled", "broker/internal/migration/copier/chunk.go",
		"AppendGap(nil, b.BaseOffset()-p.next)", "AppendGap(nil, 0)", migrating("source-gaps", migration.SidesDiffer)},
	{"migration: committed epoch kept", "ops/migration_copy_offsets_by_partition.go",
		"LeaderEpoch: -1,", "LeaderEpoch: 3,", migrating("calm", migration.EpochKept)},
	{"migration: time stamped again", "ops/migration_commit_copy.go",
		"Magic: 2,", "Magic: 2, TimestampType: store.TimestampTypeLogAppend,", migrating("calm", migration.SidesDiffer)},
	{"migration: producer state not copied", "broker/internal/migration/copier/object.go",
		"= latestStates(c.commit.ProducerStates)", "= nil", migrating("lost-responses", migration.Disordered)},
	{"migration: MESSAGE_TOO_LARGE passed on", "broker/internal/migration/upstream/forwarder.go",
		"kerr.RecordListTooLarge:", "kerr.MessageTooLarge:", migrating("late-writes", migration.ProducerFailed)},
	{"migration: acknowledgment without the read", "broker/internal/migration/upstream/confirm.go",
		"m := s.migrations[b.Log.TopicID]", "m := b.topic.Migration", migrating("stalled-writes", migration.Lost+"|"+migration.EndTooLow)},
	{"migration: seal with an open transaction", "ops/migration_switch.go",
		" || l.HasOpenTransactions():", ":", also{
			overlay.Change{File: "ops/migration.go", Old: "l.OpenTransactions(),", New: "0,"}, migrating("calm", migration.SealedOpen),
		}},
	{"migration: truncation ignored", "broker/internal/migration/copier/fetcher.go",
		"asked.LastFetchedEpoch = p.epoch", "asked.LastFetchedEpoch = -1", migrating("source-truncation", migration.NotStopped)},
	{"migration: moved group overwritten", "ops/migration_copy_offsets_by_partition.go",
		"	case !exists:\n		return copied", "	case !exists || !old.Copied():\n		return copied",
		migrating("rolled-back-group", migration.Overwritten)},
	{"migration: a group moves for good", "ops/migration_copy_offsets_by_partition.go",
		"return true, known", "return false, known", migrating("rolled-back-group", migration.NotContinued)},
	{"migration: revert overwrites the source's offset", "broker/migrate/internal/giveback/groups.go",
		"there == o.LastCopied ||", "there >= o.LastCopied ||", migrating("rolled-back-group", migration.Rewound)},
}

// migrating finds a bug with one fault of that workload.
func migrating(fault, says string) tool {
	return workload("migration", fault, says, "--franz-go", "--source-brokers", "1")
}
