package raftnode

import (
	"context"
	"encoding/json"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// AwaitEverywhere waits, on the leader, until readers on every member see all that this node has answered. It returns
// the members that do not answer, or are still behind after two seconds.
func (n *Node) AwaitEverywhere(ctx context.Context) (behind []string) {
	index := n.fsm.Answered()
	own, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	n.members.askNow(ctx, askTimeout, func(since time.Time) (settled bool) {
		behind = nil
		settled = true
		for _, s := range n.servers() {
			p := n.members.polls.of(s.ID)
			if s.ID != n.id() && (p.report == nil || p.report.AppliedIndex < index) {
				behind = append(behind, peer.NameOf(s.ID))
				settled = settled && p.asked.After(since) && p.problem != ""
			}
		}
		return settled
	})
	if n.fsm.Wait(own, index) != nil {
		behind = append(behind, n.config.NodeID)
	}
	return behind
}

// HandleNotes sets what this node answers to Notes: JSON of under 200 KiB.
func (n *Node) HandleNotes(note func() json.RawMessage) { n.note.Store(&note) }

func (n *Node) ownNote() json.RawMessage {
	if note := n.note.Load(); note != nil {
		return (*note)()
	}
	return nil
}

// Notes gathers what each member knows that is not in the state, by its name; nil of one that does not answer.
func (n *Node) Notes(ctx context.Context) map[string]json.RawMessage {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	notes := map[string]json.RawMessage{n.config.NodeID: n.ownNote()}
	others := n.others(n.servers())
	answers := inParallel(others, func(s raft.Server) json.RawMessage {
		said, _ := n.members.askMember(ctx, s.ID, controlRequest{Verb: verbNote}) // without an answer there is no note
		return said.Note
	})
	for i, s := range others {
		notes[peer.NameOf(s.ID)] = answers[i]
	}
	return notes
}
