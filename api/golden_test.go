package api

import (
	"bytes"
	"encoding/json"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

var update = flag.Bool("update", false, "write the answers into examples.jsonl")

// replay sends a trace to one node, whose clock it sets, and calls check with each
// answer.
func replay(t *testing.T, lines []traceLine, check func(i int, line *traceLine, r reply)) {
	t.Helper()
	var now clock
	s := single(t, func(c *raftnode.Config) { c.Now = now.now })
	for i := range lines {
		line := &lines[i]
		now.ms.Store(line.NowMs)
		check(i, line, s.post(t, line.Op, string(line.Request)))
	}
}

// matches holds an answer against the recorded one.
func (line *traceLine) matches(t *testing.T, i int, r reply) {
	t.Helper()
	if line.Error != nil {
		code, _ := r.code(t)
		require.Equal(t, line.Error.Code, code, "line %d: %s %s", i+1, line.Op, line.Request)
		require.Equal(t, Status(code), r.status)
		return
	}
	require.Equal(t, http.StatusOK, r.status, "line %d: %s %s: %s", i+1, line.Op, line.Request, r.body)
	words := regexp.MustCompile(`,"message":"[^"]*"`) // for people
	require.Equal(t, canonical(t, words.ReplaceAll(line.Response, nil)), canonical(t, words.ReplaceAll(r.body, nil)), "line %d: %s %s",
		i+1, line.Op, line.Request)
}

// goldenOfRelease is the traces whose answers are those of a new cluster.
var goldenOfRelease = []string{"level-3/*", "level-7/groups-*", "level-7/merge-*", "datapath-*"}

// untilEpochIsRetired ends a trace of node brokers at its first fencing, which gives a broker another epoch from ops.FastFencingLevel on.
// Package ops replays the whole trace at its own level.
func untilEpochIsRetired(lines []traceLine) []traceLine {
	hasNodeBrokers := false
	for i, line := range lines {
		hasNodeBrokers = hasNodeBrokers || line.Op == "register-node-broker"
		if hasNodeBrokers && line.Op == "fence-broker" {
			return lines[:i]
		}
	}
	return lines
}

func TestGoldenTracesOverHTTP(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: sends each recorded operation over HTTP")
	}
	var files []string
	for _, pattern := range goldenOfRelease {
		found, err := filepath.Glob("../test/testdata/golden/" + pattern + ".jsonl")
		require.NoError(t, err)
		require.NotEmpty(t, found)
		files = append(files, found...)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				validate := answerValidator(t)
				replay(t, untilEpochIsRetired(readTrace(t, file)), func(i int, line *traceLine, r reply) {
					line.matches(t, i, r)
					validate(line.Op, r)
				})
			})
		})
	}
}

// released parts a trace where the operations begin that need a higher feature level than a
// new cluster has.
func released(lines []traceLine) (now, later []traceLine) {
	i := slices.IndexFunc(lines, func(line traceLine) bool {
		op, ok := ops.Lookup(line.Op)
		return ok && op.FeatureLevel > ops.FeatureLevel
	})
	if i < 0 {
		return lines, nil
	}
	return lines[:i], lines[i:]
}

// TestExamples replays the examples of the reference. With -update it writes the
// answers that it got.
func TestExamples(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const file = "examples.jsonl"
		lines, later := released(readTrace(t, file))
		var out bytes.Buffer
		validate := answerValidator(t)
		replay(t, lines, func(i int, line *traceLine, r reply) {
			require.Equal(t, http.StatusOK, r.status, "line %d: %s", i+1, r.body)
			validate(line.Op, r)
			if !*update {
				line.matches(t, i, r)
				return
			}
			line.Response = r.body
			text, err := json.Marshal(line)
			require.NoError(t, err)
			out.Write(append(text, '\n'))
		})
		for i := range later {
			text, err := json.Marshal(&later[i])
			require.NoError(t, err)
			out.Write(append(text, '\n'))
		}
		if *update {
			require.NoError(t, os.WriteFile(file, out.Bytes(), 0o644))
		}
	})
}
