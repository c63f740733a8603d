package model

import (
	"fmt"
	"maps"
	"slices"
)

// shareGroupsLevel is the feature level that added share groups.
const shareGroupsLevel = 8

// sharePinLevel is the feature level that added pins.
const sharePinLevel = 9

// deadLettersLevel is the feature level that added the field dead_letter.
const deadLettersLevel = 11

const shareType, unknownShare = "share", "UNKNOWN_TOPIC_OR_PARTITION"

// shareRow is never changed in place.
type shareRow struct {
	HolderEpoch int64      `json:"holder_epoch"`
	Sequence    int64      `json:"sequence"`
	Start       int64      `json:"start_offset"`
	Runs        []shareRun `json:"runs,omitzero"`
	pin         *sharePin
}

type sharePin struct {
	Broker int32 `json:"broker_id"`
	Epoch  int64 `json:"broker_epoch"`
}

// livePin is nil unless the pin's broker is in service.
func (m *Model) livePin(row shareRow) *sharePin {
	if row.pin == nil || m.serves(row.pin.Broker, row.pin.Epoch) != noError {
		return nil
	}
	return row.pin
}

type shareRun struct {
	First    int64 `json:"first_offset"`
	Last     int64 `json:"last_offset"`
	Count    int16 `json:"delivery_count"`
	Finished bool  `json:"finished"`
	Letter   int8  `json:"dead_letter,omitzero"`
}

// shareItem names a row.
type shareItem struct {
	ID string `json:"group_id"`
	target
}

type partitionsOf[T any] struct {
	Partitions []T `json:"partitions"`
}

// admitsType reports whether put-group may give a group that type.
func (g *group) admitsType(kind string) bool {
	if g.Type == shareType || kind != shareType {
		return (g.Type == shareType) == (kind == shareType)
	}
	return g.Members == 0 && g.sequence == 0 && g.Protocol == "" && len(g.offsets)+len(g.pending) == 0
}

func (m *Model) hasPartition(at target) bool {
	t := m.topics[at.TopicID]
	return t != nil && t.deletedAt == live && (t.logs[at.Partition] != nil || t.parts[at.Partition] != nil)
}

func (m *Model) share(p shareItem) (row shareRow, ok bool) {
	if g := m.groups[p.ID]; g != nil && m.hasPartition(p.target) {
		row, ok = g.shares[p.target]
	}
	return row, ok
}

func (m *Model) setShare(p shareItem, row shareRow) {
	g := m.groups[p.ID]
	shares := map[target]shareRow{} // a clone of the model has the old one
	maps.Copy(shares, g.shares)
	shares[p.target], g.shares, m.changed = row, shares, true
}

func (g *group) dropShares(drops func(target) bool) (dropped int) {
	before := len(g.shares)
	g.shares = maps.Clone(g.shares)
	maps.DeleteFunc(g.shares, func(at target, _ shareRow) bool { return drops(at) })
	return before - len(g.shares)
}

type shareStart struct {
	target
	Start int64 `json:"start_offset"`
}

type alterShares struct {
	ID         string       `json:"group_id"`
	Epoch      int64        `json:"group_epoch"`
	Action     string       `json:"action"`
	Partitions []shareStart `json:"partitions"`
}

func (m *Model) alterShares(r alterShares) (any, string) {
	return errorsAnswer{mapped(r.Partitions, func(p shareStart) string { return m.alterShare(&r, p) })}, ""
}

func (m *Model) alterShare(r *alterShares, p shareStart) string {
	g, item := m.groups[r.ID], shareItem{r.ID, p.target}
	switch _, exists := m.share(item); {
	case g == nil || g.Epoch != r.Epoch:
		return notCoordinator
	case g.Type != shareType:
		return groupNotFound
	case g.Members > 0 && r.Action != "create":
		return nonEmptyGroup
	case !m.hasPartition(p.target):
		return unknownShare
	case r.Action == "delete":
		m.changed = g.dropShares(func(at target) bool { return at == p.target }) > 0 || m.changed
	case r.Action == "reset" || !exists:
		m.lastEpoch++
		m.setShare(item, shareRow{HolderEpoch: m.lastEpoch, Start: p.Start})
	}
	return noError
}

type claimShare struct {
	shareItem
	Start int64 `json:"start_offset"`
}

type claimShares struct {
	Broker      natural      `json:"broker_id"`
	BrokerEpoch int64        `json:"broker_epoch"`
	Partitions  []claimShare `json:"partitions"`
	Pin         bool         `json:"pin,omitzero"`
}

type claimedShare struct {
	Error       string     `json:"error"`
	HolderEpoch int64      `json:"holder_epoch"`
	LeaderEpoch int32      `json:"leader_epoch"`
	Start       int64      `json:"start_offset"`
	Runs        []shareRun `json:"runs"`
}

func (m *Model) claimShares(r claimShares) (any, string) {
	var pin *sharePin
	if r.Pin {
		pin = &sharePin{int32(r.Broker), r.BrokerEpoch}
	}
	return partitionsOf[claimedShare]{mapped(r.Partitions, func(p claimShare) claimedShare {
		problem := m.serves(int32(r.Broker), r.BrokerEpoch)
		row, ok := m.share(p.shareItem)
		if row.Start == none {
			row.Start = p.Start
		}
		switch {
		case problem != noError:
		case !ok:
			problem = unknownShare
		case m.livePin(row) != nil && row.pin.Broker != int32(r.Broker):
			problem = "FENCED_STATE_EPOCH"
		case row.Start == none:
			problem = invalidRequest
		default:
			m.lastEpoch++
			m.setShare(p.shareItem, shareRow{m.lastEpoch, 0, row.Start, row.Runs, pin})
			return claimedShare{noError, m.lastEpoch, 0, row.Start, append([]shareRun{}, row.Runs...)}
		}
		return claimedShare{problem, none, none, none, []shareRun{}}
	})}, ""
}

type putShare struct {
	shareItem
	shareRow
	LeaderEpoch int32 `json:"leader_epoch"`
}

func (m *Model) putShares(r partitionsOf[putShare]) (any, string) {
	return partitionsOf[plainAnswer]{mapped(r.Partitions, func(p putShare) plainAnswer { return plainAnswer{m.putShare(p)} })}, ""
}

func (m *Model) putShare(p putShare) string {
	switch row, ok := m.share(p.shareItem); {
	case !ok:
		return unknownShare
	case p.LeaderEpoch != 0: // the model is never restored
		return "FENCED_LEADER_EPOCH"
	case p.HolderEpoch != row.HolderEpoch:
		return "FENCED_STATE_EPOCH"
	case p.Sequence > 0 && p.Sequence == row.Sequence:
	case p.Sequence != row.Sequence+1 || p.Start < max(0, row.Start) || !p.ordered():
		return invalidRequest
	default:
		p.pin = row.pin
		m.setShare(p.shareItem, p.shareRow)
	}
	return noError
}

func (r shareRow) ordered() bool {
	last := r.Start - 1
	for _, run := range r.Runs {
		if run.First <= last || run.Last < run.First || run.Count < 0 {
			return false
		}
		if run.Letter != 0 && (run.Letter > 2 || run.Finished || run.Count == 0) {
			return false
		}
		last = run.Last
	}
	return true
}

type getShares struct {
	Partitions []shareItem `json:"partitions"`
	WithRuns   bool        `json:"with_runs"`
}

type shareState struct {
	Error string `json:"error"`
	shareRow
	Pin *sharePin `json:"pin,omitzero"`
}

func (m *Model) getShares(r getShares) (any, string) {
	return partitionsOf[shareState]{mapped(r.Partitions, func(p shareItem) shareState {
		row, ok := m.share(p)
		if !ok {
			return shareState{unknownShare, shareRow{none, none, none, nil, nil}, nil}
		}
		row.Runs = append([]shareRun{}, row.Runs...)
		if !r.WithRuns {
			row.Runs = nil
		}
		return shareState{noError, row, m.livePin(row)}
	})}, ""
}

type listShares struct {
	ID    string `json:"group_id"`
	Limit int    `json:"limit"`
}

type shareOffset struct {
	shareStart
	Name string `json:"topic_name"`
	Lag  int64  `json:"lag"`
}

// listShares has only the first page.
func (m *Model) listShares(r listShares) (any, string) {
	g, found, next := m.groups[r.ID], []shareOffset{}, ""
	if g == nil || g.Type != shareType {
		return map[string]any{"error": groupNotFound, "partitions": found, "next": next}, ""
	}
	for _, at := range slices.SortedFunc(maps.Keys(g.shares), target.compare) {
		if len(found) == r.Limit {
			next = fmt.Sprintf("%s:%d:", at.TopicID, at.Partition)
			break
		}
		if l := m.log(at); l != nil {
			start, lag := g.shares[at].progress(l)
			found = append(found, shareOffset{shareStart{at, start}, m.topics[at.TopicID].name, lag})
		}
	}
	return map[string]any{"error": noError, "partitions": found, "next": next}, ""
}

// progress counts the finished offsets one by one.
func (r shareRow) progress(l *log) (start, lag int64) {
	if r.Start == none {
		return none, none
	}
	start = max(r.Start, l.start)
	lag = max(0, l.highWatermark-start)
	for _, run := range r.Runs {
		for offset := max(start, run.First); run.Finished && offset <= run.Last && offset < l.highWatermark; offset++ {
			lag--
		}
	}
	return start, lag
}

// shareClients are the client ids of the members of share groups, sorted.
func (m *Model) shareClients() []string {
	ids := []string{}
	for _, g := range m.groups {
		ids = slices.AppendSeq(ids, maps.Values(g.clients))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// setClient gives a member of a share group a client id, or none.
func (m *Model) setClient(g *group, member string, client *string) {
	for _, next := range []*string{nil, client} {
		before := m.shareClients()
		if old, had := g.clients[member]; had && client != nil && old == *client {
			return
		}
		clients := map[string]string{} // a clone of the model has the old one
		maps.Copy(clients, g.clients)
		delete(clients, member)
		if next != nil {
			clients[member] = *next
		}
		g.clients = clients
		if !slices.Equal(before, m.shareClients()) {
			m.shareClientsVersion++
		}
	}
}

func (m *Model) dropGroup(id string) {
	g := m.groups[id]
	for member := range g.clients {
		m.setClient(g, member, nil)
	}
	delete(m.groups, id)
}

func (m *Model) listShareClients(struct{}) (any, string) {
	return map[string]any{"client_ids": m.shareClients(), "version": m.shareClientsVersion, "next": ""}, ""
}
