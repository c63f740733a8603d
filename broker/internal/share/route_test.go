package share

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/group"
)

func TestClientIDAloneMakesNoMember(t *testing.T) {
	ada := group.Viewer{Name: "ada"}
	one := func(host string, user group.Viewer, topic string) *groupMembers {
		m := &group.ShareMember{ID: "m", Client: at(host).Client, User: user, Topics: []string{topic}}
		return &groupMembers{byID: map[string]*group.ShareMember{m.ID: m}}
	}
	h := idleHolder(1)
	known := indexMembers(map[string]*groupMembers{
		"on a": one("a", group.Viewer{}, "jobs"), "on b": one("b", group.Viewer{}, "jobs"), "of ada": one("a", ada, "mail"),
	})
	known.expires = time.Now().Add(time.Hour)
	h.roster.known.Store(known)
	type groups = map[string][]string
	require.Equal(t, groups{"jobs": {"on a"}}, h.GroupsOf(t.Context(), at("a")))
	require.Equal(t, groups{"jobs": {"on a"}, "mail": {"of ada"}}, h.GroupsOf(t.Context(), Peer{Client: at("a").Client, User: ada}))
	require.Equal(t, groups{"jobs": {"on a", "on b"}}, h.GroupsOf(t.Context(), at("proxy")))
	require.Empty(t, h.GroupsOf(t.Context(), Peer{Client: group.Client{ID: "other", Host: "a"}}))

	stranger := Peer{Client: at("c").Client, OwnAddress: true}
	require.Empty(t, h.GroupsOf(t.Context(), stranger))
	h.NewConnection(nil).open("on b", "m", stranger)
	require.Equal(t, groups{"jobs": {"on b"}}, h.GroupsOf(t.Context(), stranger), "the member has a second address")
}
