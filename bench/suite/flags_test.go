package suite

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func resolve(t *testing.T, args string) (*Benchmark, error) {
	b, flags := &Benchmark{Default: Kafka}, pflag.NewFlagSet("bench", pflag.ContinueOnError)
	b.AddFlags(flags)
	require.NoError(t, flags.Parse(strings.Fields(args)))
	return b, b.Resolve(flags.Args())
}

func TestFlagsSelectSuites(t *testing.T) {
	for args, want := range map[string]string{
		"--quick": Kafka, "--work disk": Plane, "--only tail": Kafka, "--work disk --only tail": All, "--suite all --only tail": All,
		"--peer etcd --peer-binary etcdpeer": Plane, "--peer etcd --peer-work mixes": Plane,
	} {
		b, err := resolve(t, args)
		require.NoError(t, err)
		require.Equal(t, want, b.suite, args)
	}
}

func TestBadArguments(t *testing.T) {
	for args, want := range map[string]string{
		"--only tail,nothing":       `unknown work "nothing"; choose from tail,`,
		"--only bill":               `unknown work "bill"`, // it belongs to a checkout
		"--only tail,tail":          "named twice",
		"--for 1ms":                 "at least 1s",
		"tail":                      "select workloads with --work or --only",
		"--suite both":              "choose from plane, kafka, all",
		"--suite plane --only tail": "--only does not apply to --suite plane",
		"--baseline ./missing":      "--baseline must name a cpnode binary",
		"--peer-work all":           `--peer-work: "all" is not known; allowed are commits, reads,`,
		"--peer-work commits":       "need --peer etcd",
		"--peer etcd":               "needs --peer-binary",
	} {
		_, err := resolve(t, args)
		require.ErrorContains(t, err, want)
	}
}
