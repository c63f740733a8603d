package share

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/group"
)

// The sessions of a broker, and the partitions in them, are limited. One client may use all of them while nobody else needs any.
// At a limit, a session that needs room takes it from whoever has the least right to it: first from ids that have not joined
// their group, then from the client that has most, and then from that client's largest group. If that is the session's own
// side, the session is rejected instead. Every eviction thus makes the division more even, so two sides never take turns.

// tenant is a client as far as limits go: a user at an address. A client id would be free to choose.
type tenant struct {
	user group.Viewer
	host string
}

func (m *member) tenant() tenant { return tenant{m.peer.User, m.peer.Client.Host} }

// learnMembersIfCrowded refreshes the roster before a request that may reach a limit.
func (h *Holder) learnMembersIfCrowded(ctx context.Context, opens, addsPartitions bool) {
	if !opens && !addsPartitions {
		return
	}
	h.mu.Lock()
	crowded := (opens && h.sessions >= h.config.MaxSessions) || h.sessionEntries+maxSessionEntries > maxEntries
	h.mu.Unlock()
	if crowded {
		h.members(ctx)
	}
}

// admit brings the broker within its limits after a session was opened or has grown. If it returns an error, the session has ended.
func (m *member) admit() requestError {
	h := m.group.holder
	for h.sessions > h.config.MaxSessions {
		if !m.evictAnother(func(*member) int { return 1 }) {
			m.end()
			return errorf(kerr.ShareSessionLimitReached,
				"this broker has %d share sessions; raise group.share.max.share.sessions", h.sessions)
		}
	}
	for h.sessionEntries > maxEntries {
		if !m.evictAnother(func(other *member) int { return len(other.entries) }) {
			m.end()
			return errorf(kerr.ShareSessionLimitReached, "all share sessions of a broker have at most %d partitions", maxEntries)
		}
	}
	return requestError{}
}

// evictAnother reports whether it has ended a session in favor of this one. It visits all sessions, so a connection that was
// rejected has to wait before it may try again.
func (m *member) evictAnother(weigh func(*member) int) bool {
	if time.Since(m.connection.rejectedAt) < retryAfter {
		return false
	}
	victim := m.chooseVictim(weigh)
	if victim == nil {
		m.connection.rejectedAt = time.Now()
		return false
	}
	m.group.holder.metrics.evicted.Inc()
	victim.end()
	return true
}

// chooseVictim returns nil if no session has less right to its room than this one.
func (m *member) chooseVictim(weigh func(*member) int) *member {
	candidates := m.group.holder.weakestSessions(weigh)
	candidates = heaviest(candidates, m, (*member).tenant, weigh)
	candidates = heaviest(candidates, m, func(other *member) *shareGroup { return other.group }, weigh)
	var victim *member
	for _, other := range candidates {
		if other == m {
			return nil
		}
		if victim == nil || len(other.locked) < len(victim.locked) { // one that never got records loses no work
			victim = other
		}
	}
	return victim
}

// weakestSessions returns the sessions of ids that have not joined, or all if there are none. It leaves out those that take no room.
func (h *Holder) weakestSessions(weigh func(*member) int) []*member {
	var joined, strangers []*member
	known := h.roster.known.Load()
	for _, g := range h.groups {
		for _, m := range g.members {
			switch {
			case weigh(m) == 0:
			case known.has(g.id, m.id):
				joined = append(joined, m)
			default:
				strangers = append(strangers, m)
			}
		}
	}
	if len(strangers) > 0 {
		return strangers
	}
	return joined
}

// heaviest returns the sessions of the side that weighs most. In a tie that is the side of own, if own is among them.
func heaviest[Side comparable](sessions []*member, own *member, sideOf func(*member) Side, weigh func(*member) int) []*member {
	weights := map[Side]int{}
	for _, m := range sessions {
		weights[sideOf(m)] += weigh(m)
	}
	most := sideOf(own)
	for side, weight := range weights {
		if weight > weights[most] {
			most = side
		}
	}
	var chosen []*member
	for _, m := range sessions {
		if sideOf(m) == most {
			chosen = append(chosen, m)
		}
	}
	return chosen
}
