package kubernetes

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFewerNodesMustStopNoMember(t *testing.T) {
	r := Release{Client: &Client{namespace: "kafka"}, Name: "n"}
	for members, surplus := range map[string]string{
		"n-0 n-1 n-2":           "",
		"n-0 n-1 n-2 elsewhere": "",
		"n-0 n-1 n-10":          "n-10",
		"n-0 n-1 n-2 n-3 n-4":   "n-3 and n-4",
	} {
		err := r.checkSurplus(strings.Fields(members), 3)
		if surplus == "" {
			require.NoError(t, err, members)
			continue
		}
		require.ErrorContains(t, err, "3 would stop the members "+surplus+": first remove each with `kubectl -n kafka exec n-0")
	}
}

func TestFewerNodesNeedTheClustersStatus(t *testing.T) {
	r := Release{Client: &Client{}, Name: "n"} // it has no files to log in with
	nodes := rolloutOf("", "", "").set
	require.NoError(t, r.checkNodeCount(t.Context(), nil, 1))
	require.NoError(t, r.checkNodeCount(t.Context(), nodes, 3))
	require.NoError(t, r.checkNodeCount(t.Context(), nodes, 5))
	require.ErrorContains(t, r.checkNodeCount(t.Context(), nodes, 1), "while the members are unknown")
}

func TestQuantities(t *testing.T) {
	for text, want := range map[string]float64{
		"20Gi": 20 << 30, "1.5T": 1.5e12, "1Ki": 1024, "1k": 1000, "2e9": 2e9, "20GB": 0, "": 0,
	} {
		require.InDelta(t, want, parseQuantity(text), 0, text)
	}
}
