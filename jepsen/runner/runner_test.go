package runner

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/test/framework/must"
)

// diary is a target that notes what it meets.
type diary struct{ met []string }

func (d *diary) Meet(_ context.Context, fault string) { d.met = append(d.met, fault) }

func own(name string) Fault {
	return Own(name, func(d *diary, ctx context.Context) { d.Meet(ctx, name) })
}

var table = []Workload{
	{
		Name: "one", Faults: []Fault{own("end").AtEnd(), own("hold").OnS3()}, Shared: []string{"kill"}, Quick: []string{"end"},
		Bucket: true, Flags: []string{"store"},
	},
	{Name: "two", Faults: []Fault{own("churn")}, Flags: []string{"old"}},
}

func parsed(t *testing.T, args string) (o Options, plans []plan, err error) {
	err = must.Try(func() { o, plans, _ = parse(table, append(strings.Fields(args), filepath.Join(t.TempDir(), "run"))) })
	return o, plans, err
}

func TestSelection(t *testing.T) {
	for args, want := range map[string]string{
		"":                               "one: end hold kill",
		"--store directory":              "one: end kill",
		"--workloads all --faults quick": "one: end; two: churn",
		"--faults all":                   "one: end hold " + strings.Join(nemesis.Names(), " "),
		"--workloads all --faults no-bucket,hung-disk":       "one: no-bucket hung-disk; two: hung-disk",
		"--workloads two,one --faults cut,churn,cut --old x": "two: cut churn cut; one: cut cut",
	} {
		_, plans, err := parsed(t, args)
		require.NoError(t, err, args)
		var got []string
		for _, p := range plans {
			got = append(got, p.Name+": "+strings.Join(names(p.faults), " "))
		}
		require.Equal(t, want, strings.Join(got, "; "), args)
	}
}

func TestRejectedSelection(t *testing.T) {
	for args, want := range map[string]string{
		"--workloads three":               `no workload is called "three"; there are one, two`,
		"--workloads one,one":             "named twice",
		"--faults churn":                  `no fault is called "churn"`,
		"--workloads all --faults churn":  "workload one has none of the faults churn",
		"--store directory --faults hold": "fault hold needs --store s3",
		"--store tape":                    "store must be s3 or directory",
		"--old x":                         "--old needs the workload two",
	} {
		_, _, err := parsed(t, args)
		require.ErrorContains(t, err, want, args)
	}
}

// injected returns what a target meets, on a clock that advances a second with each fault.
func injected(t *testing.T, args string) []string {
	o, plans, err := parsed(t, args)
	require.NoError(t, err)
	bed, d := newTestbed(plans[0], o, t.TempDir(), io.Discard), &diary{}
	bed.clock = func() int64 { return int64(len(d.met)) * int64(time.Second) }
	bed.InjectAll(t.Context(), d)
	return d.met
}

func TestLoop(t *testing.T) {
	met := injected(t, "--faults all")
	require.ElementsMatch(t, append(nemesis.Names(), "end", "hold"), met)
	require.Equal(t, "end", met[len(met)-1])
	require.Equal(t, injected(t, "--faults all --seed 7"), injected(t, "--faults all --seed 7"))
	require.Empty(t, injected(t, "--count 0"))
	require.Len(t, injected(t, "--faults kill,cut --count 5"), 5)
	require.Len(t, injected(t, "--faults kill,cut --count 1 --for 3s"), 3)
	require.Equal(t, []string{"kill", "end"}, injected(t, "--faults end,kill,kill,kill --for 1s"), "a round that is cut short still ends")
	require.ElementsMatch(t, met, injected(t, "--workloads all --faults all --for 1s"), "each of several workloads meets all its faults")
}
