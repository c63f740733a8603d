package access

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/oidc"
)

type auditEvents []AuditEvent

func (a *auditEvents) Record(event AuditEvent) { *a = append(*a, event) }

func (w *world) audited() *auditEvents {
	events := &auditEvents{}
	w.audit = events
	return events
}

var noon = time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)

func TestFirstUseOfATopicIsRecordedEachHour(t *testing.T) {
	w := newWorld(t)
	ada := &Identity{Kind: ByPassword, Name: "ada", Port: PortKafka, Host: client.Host}
	repeat := func() { w.RecordTopicUse(ada, AuditRead, "orders", "Fetch") }
	require.Zero(t, testing.AllocsPerRun(100, repeat))
	require.Nil(t, w.topicUses.seen, "without an audit log nothing is kept")

	events := w.audited()
	elsewhere := *ada
	elsewhere.Host = netip.MustParseAddr("10.0.0.2")
	bob := *ada
	bob.Name = "bob"
	for _, after := range []time.Duration{0, 59 * time.Minute} {
		w.recordTopicUse(ada, AuditRead, "orders", "Fetch", noon.Add(after))
		w.recordTopicUse(ada, AuditWrite, "orders", "Produce", noon.Add(after))
		w.recordTopicUse(ada, AuditRead, "payments", "Fetch", noon.Add(after))
		w.recordTopicUse(&elsewhere, AuditRead, "orders", "Fetch", noon.Add(after))
		w.recordTopicUse(&bob, AuditRead, "orders", "Fetch", noon.Add(after))
		require.Len(t, *events, 5)
	}
	// The second is a request that has read the clock just before the hour ended.
	for _, after := range []time.Duration{time.Hour, time.Hour - time.Millisecond, time.Hour} {
		w.recordTopicUse(ada, AuditRead, "orders", "Fetch", noon.Add(after))
	}
	require.Equal(t, auditEvents{{
		Kind: AuditRead, User: "User:ada", Address: "10.0.0.1", Port: PortKafka,
		Action: "Fetch", Resource: `TOPIC "orders"`, Outcome: AuditOK,
	}}, (*events)[5:])
	require.Zero(t, testing.AllocsPerRun(100, repeat))
}

func TestUsesOfTopicsAreBounded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	events := w.audited()
	flood := func(user string, at time.Time) (lines int, notices []string) {
		*events = nil
		for topic := range maxTopicUsesOfPrincipal + 10 {
			w.recordTopicUse(&Identity{Kind: ByPassword, Name: user}, AuditRead, fmt.Sprint(topic), "Fetch", at)
		}
		for _, event := range *events {
			if event.Kind == AuditDropped {
				notices = append(notices, event.User)
			}
		}
		return len(*events) - len(notices), notices
	}
	const users = maxTopicUses / maxTopicUsesOfPrincipal
	for user := range users {
		lines, notices := flood(fmt.Sprint(user), noon)
		require.Equal(t, maxTopicUsesOfPrincipal, lines)
		if user < users-1 {
			require.Equal(t, []string{fmt.Sprint("User:", user)}, notices)
		} else {
			require.Equal(t, []string{""}, notices, "the notice for all users")
		}
	}
	flood("late", noon)
	require.Empty(t, *events)
	lines, _ := flood("0", noon.Add(time.Hour))
	require.Equal(t, maxTopicUsesOfPrincipal, lines)
}

func TestOnlyAGenuineExpiredTokenIsLoggedWithItsName(t *testing.T) {
	t.Parallel()
	w, p := oauthWorld(t, "", 9)
	_, err := w.Token(t.Context(), client, p.Token("ada", nil)) // it waits for the keys
	require.NoError(t, err)
	events := w.audited()
	past := time.Now().Add(-2 * time.Hour).Unix()
	expired := oidc.Claims{"exp": past, "iat": past - 60, "nbf": past - 60}
	forged := oidc.Start(t).Token("ada", oidc.Claims{"exp": past, "iat": past - 60, "nbf": past - 60, "iss": p.Config().Issuer})
	var got []string
	for _, token := range []string{p.Token("ada", expired), forged} {
		_, err := w.Token(t.Context(), client, token)
		require.EqualError(t, err, "UNAUTHENTICATED: invalid or expired credentials")
	}
	for _, event := range *events {
		got = append(got, event.User+" | "+event.Outcome)
	}
	require.Equal(t, []string{"User:ada | the token has expired", " | the token has expired"}, got)
}

func BenchmarkRecordTopicUse(b *testing.B) {
	w := newWorld(b)
	w.audited()
	ada := &Identity{Kind: ByPassword, Name: "ada", Port: PortKafka, Host: client.Host}
	for b.Loop() {
		w.RecordTopicUse(ada, AuditWrite, "orders", "Produce")
	}
}
