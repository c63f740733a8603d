package checker

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// overriddenHistory is a switch whose seal an operator moves, after an unclean election:
// lines 1 to 10.
func overriddenHistory() *script {
	s := &script{}
	see := func(index uint64, p ops.DescribedPartition) {
		r := s.group(history.GroupSwitch, "describe-partitions",
			&ops.DescribePartitionsRequest{Requests: []ops.LogRef{{TopicID: switchTopic}}},
			&ops.DescribePartitionsResponse{Responses: []ops.DescribedPartition{p}})
		r.AppliedIndex = index
	}
	override := func(index uint64, seal int64, cleaned bool) {
		s.group(history.GroupSwitch, "override-switch",
			&ops.OverrideSwitchRequest{TopicID: switchTopic, SealOffset: seal, RemoteCleaned: cleaned},
			&ops.OverrideSwitchResponse{Error: ops.None}).Index = index
	}
	left := described(ops.StateClassic, 0, 0, -1)
	left.ISR, left.Leader = []int32{1}, store.NoLeader
	see(1, left) // 1
	s.group(history.GroupSwitch, "elect-leader", &ops.ElectLeaderRequest{TopicID: switchTopic, Election: ops.ElectionUnclean},
		&ops.ElectLeaderResponse{Error: ops.None}).Index = 2
	see(2, described(ops.StateClassic, 1, 1, -1))               // 3
	override(3, store.NoSwitch, true)                           // 4
	see(4, described(ops.StateSwitchPending, 2, 3, -2))         // 5
	override(5, 7, false)                                       // 6
	see(5, described(ops.StatePrefixWaitingForUpload, 2, 4, 7)) // 7
	override(6, 5, false)                                       // 8
	see(6, described(ops.StatePrefixWaitingForUpload, 2, 5, 5)) // 9
	see(6, described(ops.StatePrefixWaitingForUpload, 2, 5, 5)) // 10
	return s
}

func TestOverridden(t *testing.T) {
	see := func(line int, fn func(*ops.DescribedPartition)) func(*script) {
		return func(s *script) {
			change(s.records[line-1], func(a *ops.DescribePartitionsResponse) { fn(&a.Responses[0]) })
		}
	}
	refuse := func(line int) func(*script) {
		return func(s *script) {
			change(s.records[line-1], func(a *ops.OverrideSwitchResponse) { a.Error = ops.InvalidRequest })
		}
	}
	for name, test := range map[string]struct {
		wrong func(*script)
		check string
		lines []int
	}{
		"holds": {func(*script) {}, "", nil},
		"an answer that is lost": {
			func(s *script) { outcome(s.records[7], history.Unknown, ops.OutcomeUnknown) }, "", nil,
		},
		"the seal moves though that was refused": {refuse(8), CheckSwitch, []int{7, 9}},
		"the seal moves elsewhere": {
			see(10, func(p *ops.DescribedPartition) { p.ClassicToDisklessStartOffset, p.PartitionEpoch = 4, 6 }), CheckSwitch, []int{9, 10},
		},
		"the seal moves up": {
			see(7, func(p *ops.DescribedPartition) { p.ClassicToDisklessStartOffset = 3 }), CheckSwitch, []int{7, 9},
		},
		"the seal moves below the flag": {
			see(7, func(p *ops.DescribedPartition) { p.ClassicPrefixInRemoteStorage = true }), CheckSwitch, []int{7, 9},
		},
		"the seal is answered and not done": {
			see(9, func(p *ops.DescribedPartition) { p.ClassicToDisklessStartOffset = 7 }), CheckSwitch, []int{8, 9},
		},
		"lost records are in remote storage still": {refuse(4), CheckLineage, []int{2, 5}},
	} {
		t.Run(name, func(t *testing.T) {
			s := overriddenHistory()
			test.wrong(s)
			v := &Verdict{}
			require.NoError(t, checkSwitched(v, s.records, DefaultConfig()))
			if test.check == "" {
				require.Empty(t, v.Violations)
				return
			}
			require.True(t, slices.ContainsFunc(v.Violations, func(f Violation) bool {
				return f.Check == test.check && slices.Equal(f.Lines, test.lines)
			}),
				"want %s %v, got %v", test.check, test.lines, v.Violations)
		})
	}
}
