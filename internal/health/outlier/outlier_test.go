package outlier

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// rounds makes one round a second from letters, the newest first. A capital is a large round, and a dot is no round.
func rounds(letters ...string) (e Evidence) {
	results := map[rune]string{'p': Passed, 'i': Impaired, 'f': Failed, '?': Pending}
	for _, row := range letters {
		for age, letter := range row {
			if result := results[letter|0x20]; result != "" {
				e.Rounds = append(e.Rounds, Round{AgeMs: int64(age) * 1000, Large: letter >= 'A' && letter <= 'Z', Result: result})
			}
		}
	}
	slices.SortStableFunc(e.Rounds, func(a, b Round) int { return int(a.AgeMs - b.AgeMs) })
	return e
}

func stuck(e Evidence, seconds time.Duration) Evidence {
	e.Stuck = seconds * time.Second
	return e
}

var (
	failing = rounds("ffffff")
	passing = rounds("ppp", ".P")
)

func serving(e Evidence) Process { return Process{Evidence: e, Serves: true, HasListeners: true} }

func TestResultOfARound(t *testing.T) {
	for tally, want := range map[Tally]string{
		{Attempts: 16, Quick: 15}:                                    Passed,
		{Attempts: 16, Quick: 14, Failed: 1}:                         Pending,
		{Attempts: 16, Quick: 14, Slow: 2}:                           Impaired,
		{Attempts: 16, Slow: 16}:                                     Impaired,
		{Attempts: 16, Quick: 9, Failed: 7}:                          Impaired,
		{Attempts: 16, Failed: 8}:                                    Failed,
		{Attempts: 16, Quick: 4, ThrottledPuts: 8, ThrottledGets: 4}: Impaired,
		{Attempts: 16, ThrottledGets: 12}:                            Failed,
		{Attempts: 1}:                                                Pending,
		{Attempts: 1, Quick: 1}:                                      Passed,
		{Attempts: 1, Slow: 1}:                                       Impaired,
		{Attempts: 1, Failed: 1}:                                     Failed,
	} {
		require.Equal(t, want, tally.Result(), "%+v", tally)
	}
}

func TestWorkMovesOnlyToAProcessThatPassedWhatTheSickOneFailed(t *testing.T) {
	failingLarge := stuck(rounds("ppp", "....F"), 10)
	for name, test := range map[string]struct {
		sick, other Evidence
		moves       bool
	}{
		"the other passes":                       {failing, passing, true},
		"the latest rounds of the sick one hang": {rounds("????fff"), passing, true},
		"the failure is too young":               {rounds("fff"), passing, false},
		"the sick one has just passed":           {rounds("p???fffff"), passing, false},
		"both fail":                              {failing, failing, false},
		"the other has no evidence":              {failing, Evidence{}, false},
		"the other was lucky twice":              {failing, rounds("ppi", "P"), false},
		"the other passed before the fault":      {failing, rounds("......ppp", "......P"), false},
		"the other's round hangs":                {failing, rounds("???ppp", "P"), false},
		"the other is the first to recover":      {failing, rounds("pppff", "P"), false},
		"the other is idle on a narrow link":     {failing, rounds("ppp", "....F"), false},
		"a size limit of one":                    {failingLarge, rounds("ppp", "...PPP"), true},
		"the other passed one large round":       {failingLarge, rounds("ppp", ".....P"), false},
		"one lucky round ends no failure":        {rounds("ifffif"), passing, true},
		"two do":                                 {rounds("fiifff"), passing, false},
		"the other passed only afterwards":       {failingLarge, rounds("ppp", "PPP"), false},
		"no real transfer is stuck":              {stuck(failingLarge, 0), rounds("ppp", "...PPP"), false},
	} {
		other := serving(test.other)
		other.Node = "b"
		v := Decide(Process{Evidence: test.sick, HandsOver: true}, []Process{other})
		require.Equal(t, test.moves, v.HasSuccessor, name)
		require.Equal(t, test.moves, v.NextLeader == "b", name)
		require.False(t, v.OverLimit || v.Needed, name)
	}
}

func TestAtMostHalfOfTheBrokersLeave(t *testing.T) {
	for brokers := 2; brokers <= 12; brokers++ {
		for sick := 1; sick < brokers; sick++ {
			for out := range sick {
				others := slices.Concat(
					slices.Repeat([]Process{serving(passing)}, brokers-sick),
					slices.Repeat([]Process{serving(failing)}, sick-out-1),
					slices.Repeat([]Process{{Evidence: passing, Out: true}}, out),
				)
				v := Decide(Process{Evidence: failing, HandsOver: true}, others)
				require.Equal(t, 2*sick <= brokers, v.HasSuccessor, "%d of %d are sick, and %d out", sick, brokers, out)
				require.Equal(t, !v.HasSuccessor, v.OverLimit)
			}
		}
	}
}

func TestWhoElseCanTakeOver(t *testing.T) {
	stale := Process{Stale: true, HandsOver: true}
	require.True(t, Decide(stale, []Process{serving(failing), {Out: true}, {Out: true}}).HasSuccessor, "staleness is never shared")
	require.False(t, Decide(stale, []Process{{Serves: true, HasListeners: true, Stale: true}}).HasSuccessor)
	require.False(t, Decide(stale, []Process{{Serves: true, HasListeners: true, Unknown: true}}).HasSuccessor)
	require.False(t, Decide(Process{}, []Process{stale}).Probe)

	sick := Process{Evidence: failing, HandsOver: true}
	lacksListener := Process{Evidence: passing, Serves: true, Node: "b"}
	require.Equal(t, Verdict{Needed: true, NextLeader: "b"}, Decide(sick, []Process{lacksListener}))
}

func TestALargeRoundIsAskedOnlyOfALinkThatMayPassIt(t *testing.T) {
	suspect := Process{Evidence: stuck(Evidence{}, 5), HandsOver: true}
	asks := func(e Evidence) bool { return Decide(serving(e), []Process{suspect}).ProbeLarge }
	require.True(t, asks(rounds("p")))
	require.False(t, asks(rounds("i")))
	require.False(t, asks(stuck(rounds("p"), 2)))
	require.False(t, asks(rounds("p", ".....F")))
	slow := Process{Evidence: rounds("p"), Slow: true}
	require.False(t, Decide(slow, []Process{suspect}).ProbeLarge)
	require.True(t, Decide(slow, []Process{{Evidence: failing, HandsOver: true}}).ProbeLarge, "that is no overload")
	require.False(t, Decide(suspect, []Process{suspect}).ProbeLarge, "all may be overloaded")
	require.True(t, Decide(suspect, []Process{serving(passing)}).ProbeLarge)
}

// Two brokers are the worst case, since one witness is enough.
func TestRandomFailuresThatAllShareMoveNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for percentage := 5; percentage < 100; percentage += 5 {
		var both [2]Evidence
		for range time.Hour / RoundEvery {
			for i, e := range both {
				tally := Tally{Attempts: Attempts}
				for range Attempts {
					if random.IntN(100) < percentage {
						tally.Failed++
					}
				}
				tally.Quick = Attempts - tally.Failed
				e = e.Later(RoundEvery)
				newest := []Round{{Result: tally.Result()}, {Large: true, Result: Passed}}
				both[i].Rounds = append(newest, e.Rounds[:min(len(e.Rounds), 20)]...)
			}
			if Decide(Process{Evidence: both[0], HandsOver: true}, []Process{serving(both[1])}).HasSuccessor {
				t.Fatalf("a broker leaves while %d %% of all attempts fail", percentage)
			}
		}
	}
}

func TestTransitions(t *testing.T) {
	sick := Condition{InDoubt: true, Sick: true}
	busy := Condition{InDoubt: true, Sick: true, HasJobs: true}
	well := Condition{Recovered: true}
	leave := &Verdict{HasSuccessor: true}
	var s Standing
	now := time.Unix(0, 0)
	for i, step := range []struct {
		after time.Duration
		c     Condition
		v     *Verdict
		want  State
	}{
		{0, Condition{InDoubt: true}, leave, Suspect},
		{0, well, nil, Serving},
		{0, sick, nil, Suspect},
		{0, sick, &Verdict{}, Suspect},
		{0, busy, leave, Leaving},
		{time.Second, busy, &Verdict{}, Leaving},
		{SickAfter, busy, &Verdict{}, Suspect},
		{0, busy, leave, Leaving},
		{0, well, nil, Suspect},
		{0, busy, leave, Leaving},
		{time.Second, busy, leave, Leaving},
		{3 * time.Second, busy, leave, Out}, // LeaveWithin after the first doubt
		{time.Hour, sick, leave, Out},
		{0, well, nil, Probation},
		{MinProbation - 1, sick, nil, Out},
		{0, well, nil, Probation},
		{MinProbation - 1, well, nil, Probation},
		{1, well, nil, Serving},
		{time.Second, Condition{WrongStore: true}, nil, Out},
		{0, Condition{WrongStore: true}, &Verdict{Needed: true}, Out},
		{0, well, nil, Probation},
		{MinProbation, well, nil, Probation}, // it has relapsed
		{MinProbation, well, nil, Serving},
		{0, sick, leave, Suspect},
		{0, sick, leave, Leaving},
		{0, sick, leave, Out},
		{0, sick, &Verdict{Needed: true}, Serving},
	} {
		now = now.Add(step.after)
		s = s.Next(now, step.c, step.v)
		require.Equal(t, step.want, s.State, "step %d", i)
	}
}
