package assignor

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// newApplication has unassigned tasks with state, and processes with equal numbers of threads.
func newApplication(tasks, processes, threads, replicas int) *Application {
	a := &Application{
		Stateful: slices.Repeat([]bool{true}, tasks),
		Replicas: replicas,
		Active:   slices.Repeat([]int32{Nobody}, tasks),
		Standbys: make([][]int32, tasks),
	}
	for m := range processes * threads {
		a.Processes = append(a.Processes, m/threads)
	}
	return a
}

// dropLast removes the last members.
func (a *Application) dropLast(members int) {
	a.Processes = a.Processes[:len(a.Processes)-members]
	isGone := func(m int32) bool { return int(m) >= len(a.Processes) }
	for task, m := range a.Active {
		if isGone(m) {
			a.Active[task] = Nobody
		}
		a.Standbys[task] = slices.DeleteFunc(a.Standbys[task], isGone)
	}
}

func (a *Application) activeLoads() []int {
	loads := make([]int, len(a.Processes))
	for _, m := range a.Active {
		if m != Nobody {
			loads[m]++
		}
	}
	return loads
}

// fewestMoves is how many tasks must leave their members for a balanced assignment.
func (a *Application) fewestMoves() (moves int) {
	loads := a.activeLoads()
	share := len(a.Active) / len(loads)
	spare := len(a.Active) % len(loads)
	for _, load := range loads {
		moves += max(0, load-share)
		if load > share && spare > 0 {
			moves--
			spare--
		}
	}
	return moves
}

func TestStickyIsBalancedStickyAndStable(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		a := newApplication(1+r.IntN(60), 1+r.IntN(5), 1+r.IntN(3), r.IntN(3))
		for task := range a.Stateful {
			a.Stateful[task] = r.IntN(4) > 0
		}
		for range 6 {
			before := slices.Clone(a.Active)
			fewest := a.fewestMoves()
			Sticky(a)
			loads := a.activeLoads()
			moves := 0
			require.LessOrEqual(t, slices.Max(loads)-slices.Min(loads), 1, "seed %d", seed)
			for task, m := range a.Active {
				if before[task] != Nobody && before[task] != m {
					moves++
				}
				hosts := []int{a.Processes[m]}
				copies := 1
				for _, standby := range a.Standbys[task] {
					hosts = append(hosts, a.Processes[standby])
				}
				if a.Stateful[task] {
					copies = min(1+a.Replicas, distinct(a.Processes))
				}
				require.Equal(t, [2]int{copies, copies}, [2]int{len(hosts), distinct(hosts)}, "seed %d", seed)
			}
			require.Equal(t, fewest, moves, "seed %d", seed)

			again := *a
			again.Active = slices.Clone(a.Active)
			again.Standbys = slices.Clone(a.Standbys)
			Sticky(&again)
			require.Equal(t, a, &again, "seed %d", seed)

			a.dropLast(r.IntN(len(a.Processes)))
			if r.IntN(2) == 0 {
				a.Processes = append(a.Processes, r.IntN(6), r.IntN(6))
			}
		}
	}
}

func TestStickySpreadsFewTasksOverProcesses(t *testing.T) {
	a := newApplication(6, 3, 8, 0)
	Sticky(a)
	perProcess := make([]int, 3)
	for _, m := range a.Active {
		perProcess[a.Processes[m]]++
	}
	require.Equal(t, []int{2, 2, 2}, perProcess)
}

func TestStickyShedsTheLastTaskOfTheOnlyOwner(t *testing.T) {
	for owner := range int32(2) {
		a := newApplication(2, 1, 2, 0)
		a.Stateful = []bool{false, false}
		a.Active = []int32{owner, owner}
		Sticky(a)
		require.Equal(t, []int32{owner, 1 - owner}, a.Active)
	}
}

func TestStickyFailsOverToStandbys(t *testing.T) {
	a := newApplication(2000, 200, 1, 1)
	Sticky(a)
	a.dropLast(1)
	before := slices.Clone(a.Active)
	standbys := slices.Clone(a.Standbys)
	Sticky(a)
	warm := 0
	for task, m := range a.Active {
		if before[task] == Nobody && slices.Contains(standbys[task], m) {
			warm++
		}
	}
	require.GreaterOrEqual(t, warm, 9, "of the 10 tasks of the failed member")
}

func TestStickyReturnsTasksToTheirStateAfterARestart(t *testing.T) {
	a := newApplication(6, 3, 1, 0)
	a.Cached = [][]int32{{2}, {2}, {0}, {1}, {0}, {1}}
	Sticky(a)
	require.Equal(t, []int32{2, 2, 0, 1, 0, 1}, a.Active)
}

// Each instance keeps the state of all tasks that it has ever had, including tasks taken over during another instance's restart.
func TestStickyKeepsStateBalancedThroughARollingRestart(t *testing.T) {
	for replicas := range 2 {
		const instances = 3
		a := newApplication(12, instances, 1, replicas)
		copy(a.Stateful, make([]bool, 6))
		onDisk := make([][instances]bool, len(a.Active))
		assign := func() (stateful []int) {
			a.Cached = make([][]int32, len(a.Active))
			for task := range a.Active {
				for m, process := range a.Processes {
					if onDisk[task][process] {
						a.Cached[task] = append(a.Cached[task], int32(m))
					}
				}
			}
			Sticky(a)
			stateful = make([]int, len(a.Processes))
			for task, m := range a.Active {
				if a.Stateful[task] {
					stateful[m]++
					onDisk[task][a.Processes[m]] = true
				}
			}
			return stateful
		}
		require.Equal(t, []int{2, 2, 2}, assign())
		for range 2 * instances {
			a.rotate()
			restarted := a.Processes[instances-1]
			a.dropLast(1)
			assign()
			a.Processes = append(a.Processes, restarted)
			require.Equal(t, []int{2, 2, 2}, assign(), "%d standby tasks", replicas)
		}
	}
}

func TestStickySpreadsStateWhenInstancesAreAddedOneByOne(t *testing.T) {
	for partitions := 1; partitions <= 24; partitions++ {
		a := newApplication(2*partitions, 1, 1, 0)
		copy(a.Stateful, make([]bool, partitions))
		for process := 1; process <= 12; process++ {
			Sticky(a)
			stateful := make([]int, len(a.Processes))
			for _, m := range a.Active[partitions:] {
				stateful[m]++
			}
			require.LessOrEqual(t, slices.Max(stateful)-slices.Min(stateful), 1, "%d partitions: %v", partitions, stateful)
			a.Processes = append(a.Processes, process)
		}
	}
}

// rotate makes the first member the last one.
func (a *Application) rotate() {
	members := int32(len(a.Processes))
	a.Processes = append(a.Processes[1:], a.Processes[0])
	for task, m := range a.Active {
		a.Active[task] = (m + members - 1) % members
		for i, standby := range a.Standbys[task] {
			a.Standbys[task][i] = (standby + members - 1) % members
		}
	}
}

func TestStickyPutsStandbysInOtherZones(t *testing.T) {
	a := newApplication(24, 6, 2, 2)
	a.Zones = []int{0, 0, 1, 1, 2, 2}
	Sticky(a)
	for task, m := range a.Active {
		zone := func(m int32) int { return a.Zones[a.Processes[m]] }
		require.ElementsMatch(t, []int{0, 1, 2}, []int{zone(m), zone(a.Standbys[task][0]), zone(a.Standbys[task][1])})
	}
}

func BenchmarkStickyAtTheLimits(b *testing.B) {
	for b.Loop() {
		a := newApplication(100_000, 1250, 8, 2)
		Sticky(a)
	}
}
